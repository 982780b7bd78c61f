//! Scores two names by pairing their words in any order.
//!
//! The score is the mean similarity of the pairs, less a penalty for each word without a partner, for different
//! numbers and for incompatible legal forms. A word that only one name has is a middle name or a patronymic and
//! costs little. If both names have such a word, they contradict each other.

use crate::dictionary::{LegalForm, SynonymGroup};
use crate::name::{PreparedName, WordRole, WordSpan};
use crate::spelling::IDENTICAL_WORD_SIMILARITY;
use serde::Serialize;
use std::cmp::Reverse;

/// The score of names that are equal apart from case, accents, punctuation, titles and word order.
pub const SCORE_MAX: u32 = IDENTICAL_WORD_SIMILARITY;
/// The lowest score at which two names match.
pub const MATCH_SCORE_MIN: u32 = 750;

/// The similarity of a name and its nickname or national variant.
const VARIANT_SIMILARITY: u32 = 860;
/// The similarity of a business word and its abbreviation or translation.
const TRANSLATION_SIMILARITY: u32 = 950;
/// The similarity of a name and its initial.
const INITIAL_LETTER_SIMILARITY: u32 = 700;
/// The similarity of words that differ by any one edit, if the rest of the names is strong evidence.
const TYPO_SIMILARITY: u32 = 650;
/// The similarity below which two names of one short word each are different.
const SHORT_NAME_SIMILARITY_MIN: u32 = 930;
/// The deduction for words that one name writes apart and the other together.
const JOINED_WORDS_PENALTY: u32 = 15;
/// The penalty if each name has a word or a number that the other lacks.
const CONFLICTING_WORDS_PENALTY: u32 = 450;
/// The penalty for a difference that makes a match unlikely by itself.
const MAJOR_PENALTY: u32 = 300;
/// The penalty for a middle name, an optional word or a generational suffix such as "Jr" that only one name has.
const MINOR_PENALTY: u32 = 80;
/// The penalty for an initial, a particle or a legal form that only one name has.
const SLIGHT_PENALTY: u32 = 20;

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

fn are_synonyms(one: &WordSpan, other: &WordSpan) -> bool {
    one.synonym_group.is_some() && one.synonym_group == other.synonym_group
}

/// Returns whether one word can be a typing error for the other, which is unlikely if both are well known.
fn may_be_mistyped(one: &WordSpan, other: &WordSpan) -> bool {
    let is_known = |span: &WordSpan| {
        span.is_common_name || matches!(span.synonym_group, Some(SynonymGroup::BusinessTerm(_)))
    };
    !(is_known(one) && is_known(other))
}

/// Returns the similarity of two spans, unless they are different words. Initials are not considered.
pub(crate) fn span_similarity(one: &WordSpan, other: &WordSpan) -> Option<u32> {
    if !one.word_mask.is_power_of_two() && !other.word_mask.is_power_of_two() {
        return (one.spelling.text == other.spelling.text)
            .then_some(IDENTICAL_WORD_SIMILARITY - JOINED_WORDS_PENALTY);
    }
    let as_variants = one.synonym_group.filter(|_| are_synonyms(one, other)).map(|group| match group {
        SynonymGroup::PersonalName(_) => VARIANT_SIMILARITY,
        SynonymGroup::BusinessTerm(_) => TRANSLATION_SIMILARITY,
    });
    let similarity =
        one.spelling.similarity(&other.spelling, may_be_mistyped(one, other)).max(as_variants)?;
    if one.word_mask.is_power_of_two() && other.word_mask.is_power_of_two() {
        return Some(similarity);
    }
    // A long string allows many edits, so joined words must be closer.
    (similarity >= 880).then_some(similarity - JOINED_WORDS_PENALTY)
}

/// The similarity of two word spans, and the spans, one from each of the compared names.
type SpanPair<'a> = (u32, [&'a WordSpan; 2]);

/// Returns whether two spans are Chinese syllables. Pinyin is a standard, so these have no spelling variants.
fn are_pinyin(names: [&PreparedName; 2], spans: [&WordSpan; 2]) -> bool {
    (0..2).all(|side| names[side].is_chinese && spans[side].spelling.is_pinyin)
}

/// Returns whether a span of several words resembles `other` only because an initial or a short word disappears in it.
fn match_absorbs_short_word(name: &PreparedName, span: &WordSpan, other: &WordSpan) -> bool {
    let mut parts = name.words().iter().filter(|word| word.word_mask & span.word_mask != 0);
    !span.word_mask.is_power_of_two()
        && parts.any(|word| word.spelling.text.len() == 1 || word.spelling.text == other.spelling.text)
}

/// Returns all pairs of similar spans.
fn similar_pairs(names: [&PreparedName; 2]) -> Vec<SpanPair<'_>> {
    let mut pairs = Vec::new();
    for one in &names[0].spans {
        for other in &names[1].spans {
            // Without its vowels, nearly any word resembles some Chinese syllables.
            let is_unreadable = |span: &WordSpan, other: &PreparedName| {
                span.spelling.lacks_vowels && !other.ideographs.is_empty()
            };
            if one.spelling.lacks_vowels != other.spelling.lacks_vowels
                && (is_unreadable(one, names[1]) || is_unreadable(other, names[0]))
            {
                continue;
            }
            let Some(mut similarity) = span_similarity(one, other) else { continue };
            if one.spelling.text != other.spelling.text
                && (match_absorbs_short_word(names[0], one, other)
                    || match_absorbs_short_word(names[1], other, one))
            {
                continue;
            }
            if are_pinyin(names, [one, other]) && one.spelling.text != other.spelling.text {
                if !are_synonyms(one, other) {
                    continue;
                }
                similarity = similarity.min(VARIANT_SIMILARITY);
            }
            pairs.push((similarity, [one, other]));
        }
    }
    pairs
}

/// The words of two names that are paired so far, as a bit mask for each name, and the sums for their mean
/// similarity.
#[derive(Default)]
struct WordPairing {
    paired_word_masks: [u32; 2],
    weighted_similarity: u32,
    total_weight: u32,
}

impl WordPairing {
    /// Pairs two spans, unless one of their words is already paired.
    fn pair_if_unpaired(&mut self, spans: [&WordSpan; 2], similarity: u32, weight: u32) {
        if self.paired_word_masks[0] & spans[0].word_mask == 0
            && self.paired_word_masks[1] & spans[1].word_mask == 0
        {
            self.paired_word_masks = [
                self.paired_word_masks[0] | spans[0].word_mask,
                self.paired_word_masks[1] | spans[1].word_mask,
            ];
            self.weighted_similarity += similarity * weight;
            self.total_weight += weight;
        }
    }

    /// Pairs similar words greedily: the most similar first, or the longest first.
    fn pair_greedily(
        names: [&PreparedName; 2],
        mut candidates: Vec<SpanPair<'_>>,
        longest_first: bool,
    ) -> Self {
        let length =
            |spans: &[&WordSpan; 2]| spans[0].word_mask.count_ones() + spans[1].word_mask.count_ones();
        candidates.sort_by_key(|(similarity, spans)| {
            Reverse((if longest_first { length(spans) } else { 0 }, *similarity))
        });
        let mut pairing = Self::default();
        for (similarity, spans) in candidates {
            let is_significant =
                (0..2).any(|side| names[side].significant_word_count(spans[side].word_mask) > 0);
            pairing.pair_if_unpaired(spans, similarity, if is_significant { 2 * length(&spans) } else { 1 });
        }
        pairing
    }

    /// Pairs one word of each name that may be a typing error, if the rest of the names is strong evidence.
    fn pair_mistyped_word(&mut self, names: [&PreparedName; 2]) {
        // One equal word is enough for a misspelling of a known name.
        let is_half_equal = names.iter().all(|name| name.word_roles.len() == 2)
            && self.weighted_similarity == IDENTICAL_WORD_SIMILARITY * self.total_weight;
        let is_known = |span: &WordSpan| span.is_common_name || span.synonym_group.is_some();
        let shared = |side: usize| names[side].significant_word_count(self.paired_word_masks[side]);
        let only_unpaired = |side: usize| {
            let unpaired = names[side].significant_words_mask & !self.paired_word_masks[side];
            let is_only = unpaired.is_power_of_two() && (shared(side) >= 2 || is_half_equal);
            is_only.then(|| &names[side].spans[unpaired.trailing_zeros() as usize])
        };
        if let (Some(one), Some(other)) = (only_unpaired(0), only_unpaired(1))
            && !are_pinyin(names, [one, other])
            && may_be_mistyped(one, other)
            && (shared(0).min(shared(1)) >= 2 || is_known(one) != is_known(other))
            && one.spelling.is_one_edit_from(&other.spelling)
        {
            self.pair_if_unpaired([one, other], TYPO_SIMILARITY, 4);
        }
    }

    /// Pairs the initials of one name with words of the other. "JF" counts as two initials.
    fn pair_initials(&mut self, names: [&PreparedName; 2], side: usize) {
        let words = |side: usize| names[side].words();
        for short in words(side).iter().filter(|span| span.is_initials()) {
            let letters = short.spelling.text.as_bytes();
            let full = names[1 - side].spans.iter().find(|span| {
                let covered = words(1 - side).iter().filter(|word| word.word_mask & span.word_mask != 0);
                span.word_mask & self.paired_word_masks[1 - side] == 0
                    && covered
                        .filter_map(|word| word.spelling.text.bytes().next())
                        .eq(letters.iter().copied())
            });
            if let Some(full) = full {
                self.pair_if_unpaired(
                    if side == 0 { [short, full] } else { [full, short] },
                    INITIAL_LETTER_SIMILARITY,
                    2,
                );
            }
        }
    }
}

/// Returns the score penalty for the words that are not paired with a word of the other name.
fn unpaired_word_penalty(names: [&PreparedName; 2], paired: [u32; 2]) -> u32 {
    let is_organisation = names[0].is_organisation || names[1].is_organisation;
    let shared = (0..2).map(|side| names[side].significant_word_count(paired[side])).min().unwrap_or(0);
    let has_more =
        |side: usize| names[side].selected_word_roles(!paired[side]).any(|role| role != WordRole::Particle);
    // An initial with a partner is evidence too.
    let pairs = (0..2).map(|side| {
        names[side].selected_word_roles(paired[side]).filter(|role| *role != WordRole::Particle).count()
    });
    let is_identified = !is_organisation && pairs.min() >= Some(2);
    let cost = |role: WordRole| match role {
        WordRole::Particle => SLIGHT_PENALTY,
        WordRole::Initial if is_organisation => MAJOR_PENALTY,
        WordRole::Initial if shared >= 2 => SLIGHT_PENALTY,
        WordRole::OptionalBusinessTerm => MINOR_PENALTY,
        WordRole::Distinctive if is_identified => MINOR_PENALTY,
        WordRole::Distinctive if shared >= 4 => 2 * MINOR_PENALTY,
        WordRole::CommonBusinessTerm if shared >= 3 => 2 * MINOR_PENALTY,
        WordRole::Initial | WordRole::Distinctive | WordRole::CommonBusinessTerm => MAJOR_PENALTY,
    };
    let missing = |side: usize| !paired[side] & !names[side].remark_words_mask;
    let has_remark = (0..2).any(|side| names[side].remark_words_mask & !paired[side] != 0);
    let unpaired =
        (0..2).flat_map(|side| names[side].selected_word_roles(missing(side))).map(cost).sum::<u32>()
            + if has_remark { MINOR_PENALTY } else { 0 };
    // A long personal name is often shortened by several words at once.
    let omitted = (0..2).map(|side| names[side].significant_word_count(missing(side))).sum::<u32>();
    let discount =
        if shared >= 2 && !is_organisation { omitted.saturating_sub(1) * MINOR_PENALTY / 2 } else { 0 };
    // A Chinese name has no middle name: another syllable makes it another name.
    let has_other_syllable = |side: usize| {
        let is_other = |word: &WordSpan| word.word_mask & paired[side] == 0 && word.spelling.is_pinyin;
        !is_organisation
            && names[0].is_chinese
            && names[1].is_chinese
            && names[side].words().iter().any(is_other)
    };
    let is_contradiction = (has_more(0) && has_more(1)) || has_other_syllable(0) || has_other_syllable(1);
    unpaired - discount + if is_contradiction { CONFLICTING_WORDS_PENALTY } else { 0 }
}

/// Returns the penalty for different numbers, legal forms and Chinese characters.
fn attribute_mismatch_penalty([one, other]: [&PreparedName; 2]) -> u32 {
    let is_person = |name: &PreparedName| {
        !name.is_organisation && name.word_roles.len() > 1 && name.words()[0].is_common_name
    };
    let is_generation =
        |number: &String| ["jr", "sr"].contains(&&**number) || (is_person(one) && is_person(other));
    let numbers = match (one.numbers.is_empty(), other.numbers.is_empty()) {
        _ if one.numbers == other.numbers => 0,
        (false, false) => CONFLICTING_WORDS_PENALTY,
        _ if one.numbers.iter().chain(&other.numbers).all(is_generation) => MINOR_PENALTY,
        _ => MAJOR_PENALTY,
    };
    let is_compatible = |form: &LegalForm| other.legal_forms.iter().any(|other| form.is_compatible(*other));
    let forms = match (one.legal_forms.is_empty(), other.legal_forms.is_empty()) {
        _ if one.legal_forms == other.legal_forms => 0,
        (false, false) if !one.legal_forms.iter().any(is_compatible) => MAJOR_PENALTY,
        _ => SLIGHT_PENALTY,
    };
    // Different characters may be the traditional and the simplified form, so they only rule out equality.
    let are_homophones =
        !one.ideographs.is_empty() && !other.ideographs.is_empty() && one.ideographs != other.ideographs;
    numbers + forms + if are_homophones { MINOR_PENALTY } else { 0 }
}

fn pairing_score(names: [&PreparedName; 2], mut pairing: WordPairing) -> u32 {
    // Initials and particles alone identify nobody, unless they are the whole name.
    let has_evidence = |side: usize| {
        names[side].significant_word_count(pairing.paired_word_masks[side]) > 0
            || names[side].selected_word_roles(!pairing.paired_word_masks[side]).next().is_none()
    };
    if pairing.total_weight == 0 || !has_evidence(0) || !has_evidence(1) {
        return 0;
    }
    pairing.pair_mistyped_word(names);
    if !names[0].is_organisation && !names[1].is_organisation {
        pairing.pair_initials(names, 0);
        pairing.pair_initials(names, 1);
    }
    let similarity = pairing.weighted_similarity / pairing.total_weight;
    let is_short = |name: &PreparedName| matches!(name.words(), [word] if word.spelling.text.len() < 8 && !word.spelling.lacks_vowels);
    let is_weak = similarity < SHORT_NAME_SIMILARITY_MIN && names.into_iter().all(is_short);
    let penalty = unpaired_word_penalty(names, pairing.paired_word_masks)
        + attribute_mismatch_penalty(names)
        + if is_weak { MAJOR_PENALTY } else { 0 };
    similarity.saturating_sub(penalty)
}

/// Returns how likely two names are to denote the same person or organisation, from 0 to [`SCORE_MAX`]. They match
/// from [`MATCH_SCORE_MIN`].
pub fn match_score(one: &PreparedName, other: &PreparedName) -> u32 {
    // A fixed order makes ties between pairings independent of the order of the arguments.
    let is_ordered = one
        .spans
        .iter()
        .map(|span| &span.spelling.text)
        .le(other.spans.iter().map(|span| &span.spelling.text));
    let names = if is_ordered { [one, other] } else { [other, one] };
    let pairs = similar_pairs(names);
    let has_joined = pairs.iter().flat_map(|(_, spans)| spans).any(|span| !span.word_mask.is_power_of_two());
    let longest_first = if has_joined {
        pairing_score(names, WordPairing::pair_greedily(names, pairs.clone(), true))
    } else {
        0
    };
    longest_first.max(pairing_score(names, WordPairing::pair_greedily(names, pairs, false)))
}
