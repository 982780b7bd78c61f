//! Scores an [alignment](crate::alignment) of two names.
//!
//! The score is [`SCORE_MAX`] less a *loss*: the mean dissimilarity of the pairs, and the share of the weight that
//! is in no pair. A word that only one name has costs little in a person's name, which has middle names, and more in
//! an organisation's. If both names have such a word, they contradict each other.
//!
//! Screening differs from a comparison in two ways. A payment's name field may hold more than the name, so the words
//! around a listed name cost little. And some name of a long list resembles any name by chance, so the loss is
//! multiplied if the paired words are too common to single out one party.

use crate::alignment::{Alignment, Names, fills_field, is_cut_from, may_be_cut};
use crate::dictionary::{self, LegalForm};
use crate::name::{PreparedName, Role, Word, WordSet, positions, word_set};
use crate::spelling::IDENTICAL_WORD_SIMILARITY;
use serde::Serialize;

/// The score of names that are equal apart from case, accents, punctuation, titles and word order.
pub const SCORE_MAX: u32 = IDENTICAL_WORD_SIMILARITY;
/// The lowest score at which two names match.
pub const MATCH_SCORE_MIN: u32 = 750;

/// The loss if all of the weight were in words that only one name has, for a person with two paired words.
const MIDDLE_NAME_LOSS: u32 = 260;
/// The same for any other name.
const OMISSION_LOSS: u32 = 1_300;
/// The further loss if all of the weight were in words that contradict each other.
const CONTRADICTION_LOSS: u32 = 2_000;
/// The loss for legal forms that cannot both be right.
const MAJOR_LOSS: u32 = 300;
/// The loss for words around a listed name that no separator sets apart.
const ADDED_WORDS_LOSS: u32 = 80;
/// The same if the listed name is one word, which is part of many other names.
const LONE_WORD_LOSS: u32 = 160;
/// The loss for the missing end of a name that shows no sign of having been cut.
const POSSIBLE_CUT_LOSS: u32 = 120;
/// The loss for remarks, and for different Chinese characters with the same reading.
const MINOR_LOSS: u32 = 80;
/// The loss for particles or a legal form that only one name has, for words that a field's length has cut off, and
/// for words that a separator such as "c/o" sets apart.
const SLIGHT_LOSS: u32 = 20;
/// The bits by which the paired words must outweigh the size of the lists for a loss to count only once.
const EVIDENCE_MARGIN: u32 = 8;
/// The missing bits of evidence for which a loss counts once more.
const SHORTFALL_PER_LOSS: u32 = 4;
/// The weight of the paired words from which a weak alias matches although it is spelled differently.
const WEAK_ALIAS_EVIDENCE_MIN: u32 = 26;

/// The result of Verification of Payee.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum PayeeMatch {
    /// The names are equal apart from case, accents, punctuation, titles and word order.
    Match,
    /// The names probably denote the same payee. Schemes show the account's name to the payer.
    CloseMatch,
    /// The names differ. The account's name must not be disclosed.
    NoMatch,
}

impl PayeeMatch {
    /// Classifies a [`match_score`].
    pub fn from_score(score: u32) -> Self {
        match score {
            SCORE_MAX => Self::Match,
            MATCH_SCORE_MIN.. => Self::CloseMatch,
            _ => Self::NoMatch,
        }
    }
}

/// Compares the name that a payer entered with the name of the account holder.
pub fn verify_payee(entered: &str, account_holder: &str) -> PayeeMatch {
    PayeeMatch::from_score(match_score(&PreparedName::new(entered), &PreparedName::new(account_holder)))
}

/// Returns the loss for different legal forms and Chinese characters.
fn attribute_loss([one, other]: Names<'_>, unpaired: [WordSet; 2]) -> u32 {
    let is_form = |name: &PreparedName, words| name.select(words, |word| word.role == Role::LegalForm) != 0;
    let is_compatible = |form: &LegalForm| other.legal_forms.iter().any(|other| form.is_compatible(*other));
    let forms = match [is_form(one, unpaired[0]), is_form(other, unpaired[1])] {
        [false, false] => 0,
        _ if one.legal_forms == other.legal_forms => 0,
        [true, true] if !one.legal_forms.iter().any(is_compatible) => MAJOR_LOSS,
        _ => SLIGHT_LOSS,
    };
    // Different characters may be the traditional and the simplified form, so they only rule out equality.
    let are_homophones =
        !one.ideographs.is_empty() && !other.ideographs.is_empty() && one.ideographs != other.ideographs;
    forms + if are_homophones { MINOR_LOSS } else { 0 }
}

/// An alignment, with what its scores have in common.
struct Comparison<'a> {
    names: Names<'a>,
    alignment: &'a Alignment,
    unpaired: [WordSet; 2],
    /// The weight of the pairs.
    weight: u32,
    /// The weighted mean of what the pairs lack to be identical.
    spelling_loss: u32,
}

impl<'a> Comparison<'a> {
    /// Returns `None` if only initials, particles and the like are paired, unless they are the whole name.
    fn new(names: Names<'a>, alignment: &'a Alignment) -> Option<Self> {
        let unpaired = [0, 1].map(|side| names[side].all_words() & !alignment.paired[side]);
        let (mut weight, mut loss) = (0, 0);
        for pair in &alignment.pairs {
            weight += pair.weight(names);
            loss += pair.weight(names) * (SCORE_MAX - pair.similarity);
        }
        let significant = |side: usize, words| names[side].select(words, |word| word.role.is_significant());
        let has_evidence = |side: usize| {
            significant(side, alignment.paired[side]) != 0 || significant(side, unpaired[side]) == 0
        };
        (weight > 0 && (has_evidence(0) && has_evidence(1) || unpaired[0] == 0 && may_be_cut(names[0])))
            .then(|| Self { names, alignment, unpaired, weight, spelling_loss: loss.div_ceil(weight) })
    }

    /// Returns the smaller of the numbers of paired words in the two names, without fillers.
    fn paired_count(&self) -> u32 {
        let count = |side: usize| {
            self.names[side].select(self.alignment.paired[side], |word| !word.role.is_filler()).count_ones()
        };
        count(0).min(count(1))
    }

    /// Returns the loss if these words are in no pair. `omission_loss` is that for words that only one name has.
    fn loss(&self, unpaired: [WordSet; 2], omission_loss: u32) -> u32 {
        let select = |side: usize, has_property: fn(&Word) -> bool| {
            self.names[side].select(unpaired[side], has_property)
        };
        let weights = |has_property| [0, 1].map(|side| self.names[side].weight(select(side, has_property)));
        let share = |weight: u32, loss: u32| (loss * weight).div_ceil(self.weight + weight);
        let flat = |has_property, loss: u32| if weights(has_property) == [0, 0] { 0 } else { loss };
        let [one, other] = weights(|word| !word.role.is_filler());
        let omitted = weights(|word| !word.role.is_filler() && !word.is_remark);
        self.spelling_loss
            + share(omitted[0].max(omitted[1]), omission_loss)
            + share(one.min(other), CONTRADICTION_LOSS)
            + flat(|word| word.is_remark && !word.role.is_filler(), MINOR_LOSS)
            + flat(|word| word.role == Role::Particle, SLIGHT_LOSS)
            + attribute_loss(self.names, unpaired)
    }

    /// Returns the loss if these words are in no pair, and each text is one whole name.
    fn loss_as_whole_names(&self, unpaired: [WordSet; 2], is_organisation: bool) -> u32 {
        let names = self.names;
        // A Chinese name has no middle name: another syllable makes it another name.
        let has_other_syllable = names.iter().all(|name| name.is_chinese)
            && (0..2)
                .any(|side| positions(unpaired[side]).any(|at| names[side].terms[at].spelling.is_pinyin));
        let has_middle_names = !is_organisation && !has_other_syllable && self.paired_count() >= 2;
        self.loss(unpaired, if has_middle_names { MIDDLE_NAME_LOSS } else { OMISSION_LOSS })
    }

    /// Returns the loss if nothing is cut off or added.
    fn plain_loss(&self) -> u32 {
        self.loss_as_whole_names(self.unpaired, self.names.iter().any(|name| name.is_organisation))
    }

    /// Returns whether the name `side` is as long as a field, or ends within a word.
    fn shows_cut(&self, side: usize) -> bool {
        let name = self.names[side];
        fills_field(name)
            || self
                .alignment
                .pairs
                .iter()
                .any(|pair| pair.is_cut && pair.words[side] >> (name.words.len() - 1) == 1)
    }

    /// Returns the loss if the name `side` is the start of the other one.
    fn loss_as_cut_name(&self, side: usize) -> Option<u32> {
        let (own, other) = (self.names[side], self.names[1 - side]);
        // The legal form, or a person's given names, may have come first, although the other name has them last.
        let paired = other.select(self.alignment.paired[1 - side], |word| word.role != Role::LegalForm);
        let first = if other.is_organisation { 0 } else { paired.trailing_zeros() };
        let kept = word_set(first as usize..paired.checked_ilog2().unwrap_or(0) as usize);
        let mut unpaired = self.unpaired;
        unpaired[1 - side] &= kept;
        let cut_loss = if self.shows_cut(side) { SLIGHT_LOSS } else { POSSIBLE_CUT_LOSS };
        (may_be_cut(own) && own.length < other.length).then(|| self.loss(unpaired, OMISSION_LOSS) + cut_loss)
    }

    /// Returns the loss if the screened text holds the listed name and other words before or after it.
    fn loss_with_added_words(&self) -> Option<u32> {
        let (field, paired) = (self.names[0], self.alignment.paired[0]);
        let (start, end) = (paired.trailing_zeros() as usize, paired.checked_ilog2()? as usize + 1);
        let is_separator = |words: std::ops::Range<usize>| {
            words.end <= field.words.len()
                && dictionary::is_field_separator(&words.map(|at| field.text(at)).collect::<String>())
        };
        let is_start = start == 0 || (1..=start.min(3)).any(|length| is_separator(start - length..start));
        // An address begins with a number, and the name of a branch ends with that word.
        let is_end = end == field.words.len()
            || (1..=3).any(|length| is_separator(end..end + length))
            || field.words[end].first_letter.is_ascii_digit()
            || (end..field.words.len())
                .any(|at| dictionary::canonical_business_word(field.text(at)) == Some("branch"));
        let unpaired = [self.unpaired[0] & word_set(start..end), self.unpaired[1]];
        // An organisation's complete name ends with its legal form, or begins with it, so it needs no separator.
        let is_complete = self.unpaired[1] == 0 && !self.names[1].legal_forms.is_empty();
        if is_complete || (is_start && is_end) {
            return Some(self.loss_as_whole_names(unpaired, self.names[1].is_organisation) + SLIGHT_LOSS);
        }
        // Without a separator, the added words may belong to the name, and so contradict any that are missing.
        let is_one_word = self.alignment.paired[1].is_power_of_two();
        Some(
            self.loss(unpaired, OMISSION_LOSS + CONTRADICTION_LOSS)
                + if is_one_word { LONE_WORD_LOSS } else { ADDED_WORDS_LOSS },
        )
    }
}

/// Returns how likely two names are to denote the same person or organisation, from 0 to [`SCORE_MAX`]. They match
/// from [`MATCH_SCORE_MIN`].
pub fn match_score(one: &PreparedName, other: &PreparedName) -> u32 {
    // A fixed order makes ties between alignments independent of the order of the arguments.
    let is_ordered = one
        .terms
        .iter()
        .map(|term| &term.spelling.text)
        .le(other.terms.iter().map(|term| &term.spelling.text));
    let names = if is_ordered { [one, other] } else { [other, one] };
    let loss = |alignment: &Alignment| {
        let comparison = Comparison::new(names, alignment)?;
        let as_cut = (0..2)
            .filter(|side| comparison.shows_cut(*side))
            .filter_map(|side| comparison.loss_as_cut_name(side));
        as_cut.chain([comparison.plain_loss()]).min()
    };
    Alignment::candidates(names)
        .iter()
        .filter_map(loss)
        .min()
        .map_or(0, |loss| SCORE_MAX.saturating_sub(loss))
}

/// Returns the score of a screened text and a listed name, and its explanation, if they match. `entry_count` is the
/// size of all lists.
pub(crate) fn screening_match(
    names: Names<'_>,
    is_weak_alias: bool,
    entry_count: usize,
) -> Option<(u32, String)> {
    let score = |alignment: &Alignment| {
        let comparison = Comparison::new(names, alignment)?;
        let shortfall = (entry_count.checked_ilog2()? + EVIDENCE_MARGIN).saturating_sub(comparison.weight);
        let readings = [comparison.loss_as_cut_name(0), comparison.loss_with_added_words()];
        let loss = readings.into_iter().flatten().fold(comparison.plain_loss(), u32::min);
        let is_enough = !is_weak_alias
            || comparison.weight >= WEAK_ALIAS_EVIDENCE_MIN
            || (loss <= SLIGHT_LOSS && comparison.unpaired[1] == 0);
        is_enough.then(|| SCORE_MAX.saturating_sub(loss + loss * shortfall / SHORTFALL_PER_LOSS))
    };
    // What is left of a name may be only its legal form, but nothing then tells it from the listed one.
    let score_min = is_cut_from(names).then_some(SCORE_MAX - POSSIBLE_CUT_LOSS);
    let alignments = Alignment::candidates(names);
    let scored =
        alignments.iter().filter_map(|alignment| Some((score(alignment).max(score_min)?, alignment)));
    let (score, alignment) = scored.max_by_key(|(score, _)| *score)?;
    (score >= MATCH_SCORE_MIN).then(|| (score, alignment.explain(names)))
}
