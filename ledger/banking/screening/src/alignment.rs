//! Aligns the words of two names: finds all pairs of words that can stand for each other, and chooses the best
//! ones that do not overlap. The order of the words does not matter.
//!
//! ```text
//! NOTOSSHIPPING   INTL            WETROW   DUBAI
//!   |      \        |               |        (added)
//! Notos  Shipping  International  Vetrov   Ltd (missing)
//! ```

use crate::dictionary::SynonymGroup;
use crate::name::{PreparedName, Role, Term, WordSet, positions};
use crate::spelling::{IDENTICAL_WORD_SIMILARITY, is_vowel};
use std::cmp::Reverse;

/// The similarity of a name and its nickname or national variant.
const VARIANT_SIMILARITY: u32 = 860;
/// The similarity of a business word and its usual abbreviation or translation.
const TRANSLATION_SIMILARITY: u32 = 950;
/// The similarity of a word and what is left of it at the end of a field.
const CUT_SIMILARITY: u32 = 980;
/// The similarity of a word and another abbreviation of it.
const ABBREVIATION_SIMILARITY: u32 = 880;
/// The similarity of a name and its initial.
const INITIAL_SIMILARITY: u32 = 700;
/// The deduction for words that one name writes apart and the other together.
const JOINED_WORDS_PENALTY: u32 = 15;
/// The lowest similarity of joined words. A long string allows many edits, so it must be closer than a word.
const JOINED_WORDS_SIMILARITY_MIN: u32 = 860;
/// The length of the shortest field that cuts names: that of an ACH entry, less a final space.
const FIELD_LENGTH_MIN: usize = 21;
/// The lengths of the name fields of Fedwire and SWIFT MT, of SEPA and of ISO 20022.
const FIELD_LENGTHS: [usize; 3] = [35, 70, 140];

/// The two names of a comparison. In screening, the screened name comes first and the listed one second.
pub(crate) type Names<'a> = [&'a PreparedName; 2];

/// Words of one name that stand for words of the other.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pair {
    pub(crate) words: [WordSet; 2],
    pub(crate) similarity: u32,
    /// Whether the last word of one name is the start of the other's word.
    pub(crate) is_cut: bool,
}

impl Pair {
    /// Creates a pair of the words `own` of the name `side`, and the words `other` of the other name.
    fn new(side: usize, own: WordSet, other: WordSet, similarity: u32) -> Self {
        Self { words: if side == 0 { [own, other] } else { [other, own] }, similarity, is_cut: false }
    }

    /// Returns the weight of the lighter side: an initial or a misspelling tells no more than the other word does.
    pub(crate) fn weight(&self, names: Names<'_>) -> u32 {
        names[0].weight(self.words[0]).min(names[1].weight(self.words[1]))
    }
}

/// Returns whether a field's length may have cut a name.
pub(crate) fn may_be_cut(name: &PreparedName) -> bool {
    name.length >= FIELD_LENGTH_MIN
}

/// Returns whether a name is as long as a usual field, which may end with a space.
pub(crate) fn fills_field(name: &PreparedName) -> bool {
    FIELD_LENGTHS.iter().any(|length| (length - 1..=*length).contains(&name.length))
}

/// Returns whether a name fills a field with the first letters of another.
pub(crate) fn is_cut_from([own, other]: Names<'_>) -> bool {
    let mut letters = other.letters();
    fills_field(own) && own.letters().all(|letter| letters.next() == Some(letter))
}

/// Returns the similarity of two terms by their spelling and their meaning, unless they are different words.
pub(crate) fn term_similarity(one: &Term, other: &Term) -> Option<u32> {
    let is_equal = || one.spelling.text == other.spelling.text;
    if one.is_joined() && other.is_joined() {
        return is_equal().then_some(IDENTICAL_WORD_SIMILARITY - JOINED_WORDS_PENALTY);
    }
    let as_synonyms =
        one.synonym_group.filter(|_| one.synonym_group == other.synonym_group).map(|group| match group {
            SynonymGroup::PersonalName(_) => VARIANT_SIMILARITY,
            SynonymGroup::BusinessTerm(_) => TRANSLATION_SIMILARITY,
            SynonymGroup::Number(_) => IDENTICAL_WORD_SIMILARITY,
        });
    let is_number = |term: &Term| {
        matches!(term.synonym_group, Some(SynonymGroup::Number(_)))
            || term.spelling.text.bytes().any(|byte| byte.is_ascii_digit())
    };
    let as_spellings = one.spelling.similarity(&other.spelling, !(one.is_well_known && other.is_well_known));
    let similarity =
        as_spellings.filter(|_| is_equal() || !(is_number(one) || is_number(other))).max(as_synonyms)?;
    if one.is_joined() || other.is_joined() {
        return (similarity >= JOINED_WORDS_SIMILARITY_MIN).then(|| similarity - JOINED_WORDS_PENALTY);
    }
    Some(similarity)
}

/// Returns whether two terms that are spelled differently are different words, however similar they look.
fn is_chance_resemblance(names: Names<'_>, terms: [&Term; 2]) -> bool {
    // Pinyin is a standard, so its syllables have no spelling variants.
    let are_pinyin = (0..2).all(|side| names[side].is_chinese && terms[side].spelling.is_pinyin);
    let are_synonyms = terms[0].synonym_group.is_some() && terms[0].synonym_group == terms[1].synonym_group;
    (are_pinyin && !are_synonyms)
        || [(0, 1), (1, 0)].into_iter().any(|(own, other)| {
            // Without its vowels, nearly any word resembles some Chinese syllables.
            let is_unreadable = terms[own].spelling.lacks_vowels && !names[other].ideographs.is_empty();
            // An initial or a short word must not simply disappear in a joined term.
            let disappears = |text: &str| text.len() == 1 || text == terms[other].spelling.text;
            is_unreadable
                || (terms[own].is_joined()
                    && positions(terms[own].words).map(|at| names[own].text(at)).any(disappears))
        })
}

/// Returns whether `short` is the start of `long`, or its first letter and some of its consonants.
fn abbreviates(short: &str, long: &str) -> bool {
    let mut letters = long.bytes();
    let is_contraction = short.bytes().skip(1).all(|letter| !is_vowel(letter))
        && short.bytes().all(|letter| letters.any(|other| other == letter));
    short.len() + 2 <= long.len() && (long.starts_with(short) || is_contraction)
}

/// Returns the words of `name`, in any order, that spell `text` when written together. If `is_cut`, the last of them
/// may be incomplete. `steps` bounds the search.
fn spell(text: &str, name: &PreparedName, unused: WordSet, is_cut: bool, steps: &mut u32) -> Option<WordSet> {
    if text.is_empty() {
        return Some(0);
    }
    *steps = steps.checked_sub(1)?;
    let whole = positions(unused).find_map(|position| {
        let rest = text.strip_prefix(name.text(position))?;
        Some(spell(rest, name, unused & !(1 << position), is_cut, steps)? | 1 << position)
    });
    whole
        .or_else(|| positions(unused).find(|at| is_cut && name.text(*at).starts_with(text)).map(|at| 1 << at))
}

/// Adds the pairs in which one word of the name `side` is a shorter way to write words of the other name.
fn add_shortened_words(names: Names<'_>, side: usize, pairs: &mut Vec<Pair>) {
    let (own, other) = (names[side], names[1 - side]);
    let is_organisation = own.is_organisation || other.is_organisation;
    for (position, word) in own.words.iter().enumerate() {
        let (text, set) = (own.text(position), 1 << position);
        // "Fund II" is not the start of "Fund III".
        let may_be_cut = may_be_cut(own)
            && position + 1 == own.words.len()
            && own.length < other.length + 2
            && !matches!(own.terms[position].synonym_group, Some(SynonymGroup::Number(_)) if text.len() > 1);
        let cut = |words| Pair { is_cut: true, ..Pair::new(side, set, words, CUT_SIMILARITY) };
        let joined = spell(text, other, other.all_words(), may_be_cut, &mut 300);
        if let Some(words) = joined.filter(|words| !words.is_power_of_two()) {
            let is_cut = positions(words).map(|at| other.text(at).len()).sum::<usize>() > text.len();
            let similarity = IDENTICAL_WORD_SIMILARITY - JOINED_WORDS_PENALTY;
            pairs.push(if is_cut { cut(words) } else { Pair::new(side, set, words, similarity) });
        }
        for term in other.terms.iter().filter(|term| term.spelling.text[..1] == text[..1]) {
            let initials = positions(term.words).filter_map(|at| other.text(at).bytes().next());
            let is_longer = !term.is_joined() && term.spelling.text.len() > text.len();
            if may_be_cut && is_longer && term.spelling.text.starts_with(text) {
                pairs.push(cut(term.words));
            } else if word.may_be_initials && !is_organisation && initials.eq(text.bytes()) {
                pairs.push(Pair::new(side, set, term.words, INITIAL_SIMILARITY));
            } else if is_organisation && is_longer && word.role != Role::Number {
                // A distinctive word must lose more letters to be abbreviated: "Trans" and "Transol" are two names.
                let is_generic = other.select(term.words, |word| {
                    word.role != Role::Distinctive && word.role != Role::CommonName
                }) != 0;
                let is_long = term.spelling.text.len() >= text.len() + 3 && !term.spelling.is_pinyin;
                if (text.len() >= 2 && is_generic || text.len() >= 3 && is_long)
                    && abbreviates(text, &term.spelling.text)
                {
                    pairs.push(Pair::new(side, set, term.words, ABBREVIATION_SIMILARITY));
                }
            }
        }
    }
}

/// Returns all pairs of words that can stand for each other.
fn possible_pairs(names: Names<'_>) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for one in &names[0].terms {
        let may_pair = |other: &&Term| {
            one.spelling.sketch.may_resemble(&other.spelling.sketch)
                || (one.synonym_group.is_some() && one.synonym_group == other.synonym_group)
        };
        for other in names[1].terms.iter().filter(may_pair) {
            if let Some(similarity) = term_similarity(one, other)
                && (one.spelling.text == other.spelling.text || !is_chance_resemblance(names, [one, other]))
            {
                pairs.push(Pair::new(0, one.words, other.words, similarity));
            }
        }
    }
    add_shortened_words(names, 0, &mut pairs);
    add_shortened_words(names, 1, &mut pairs);
    pairs
}

/// Pairs that do not overlap.
#[derive(Default)]
pub(crate) struct Alignment {
    pub(crate) pairs: Vec<Pair>,
    /// The words of each name that are in a pair.
    pub(crate) paired: [WordSet; 2],
}

impl Alignment {
    /// Returns two alignments: one that prefers the most similar pairs, and one that prefers those of most words.
    pub(crate) fn candidates(names: Names<'_>) -> [Self; 2] {
        let mut pairs = possible_pairs(names);
        // Of a word that occurs twice, take the one nearer to the most telling pair.
        let position = |pair: &Pair| pair.words[0].trailing_zeros();
        let anchor = pairs.iter().max_by_key(|pair| pair.similarity * pair.weight(names)).map_or(0, position);
        pairs.sort_by_key(|pair| (Reverse(pair.similarity), position(pair).abs_diff(anchor)));
        let most_similar = Self::choose(&pairs);
        let is_mere_regrouping = |pair: &Pair| pair.words.iter().all(|words| !words.is_power_of_two());
        let size = |pair: &Pair| pair.words[0].count_ones() + pair.words[1].count_ones();
        pairs.sort_by_key(|pair| {
            Reverse(if is_mere_regrouping(pair) || pair.similarity == INITIAL_SIMILARITY {
                0
            } else {
                size(pair)
            })
        });
        [most_similar, Self::choose(&pairs)]
    }

    /// Takes each pair whose words are still free.
    fn choose(pairs: &[Pair]) -> Self {
        let mut chosen = Self::default();
        for pair in pairs {
            if (0..2).all(|side| chosen.paired[side] & pair.words[side] == 0) {
                chosen.paired = [0, 1].map(|side| chosen.paired[side] | pair.words[side]);
                chosen.pairs.push(*pair);
            }
        }
        chosen
    }

    /// Describes the alignment, as in `boris = boris, wetrow ~ vetrov, +dubai, -ivanovich`.
    pub(crate) fn explain(&self, names: Names<'_>) -> String {
        let text = |side: usize, words| {
            positions(words).map(|at| names[side].text(at)).collect::<Vec<_>>().join(" ")
        };
        let mut pairs = self.pairs.clone();
        pairs.sort_by_key(|pair| pair.words[0]);
        let paired = pairs.iter().map(|pair| {
            let sign = if pair.similarity == IDENTICAL_WORD_SIMILARITY { '=' } else { '~' };
            format!("{} {sign} {}", text(0, pair.words[0]), text(1, pair.words[1]))
        });
        let unpaired = [(0, '+'), (1, '-')].into_iter().flat_map(|(side, sign)| {
            positions(names[side].all_words() & !self.paired[side])
                .map(move |at| format!("{sign}{}", names[side].text(at)))
        });
        paired.chain(unpaired).collect::<Vec<_>>().join(", ")
    }
}
