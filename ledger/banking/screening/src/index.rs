//! Finds the listed names that can match a name, without scoring the others.
//!
//! The index maps each key of a spelling to the listed spans that have it, and each span to the names in which it
//! occurs. A search marks the words of both names that have a similar word in the other. A listed name is a candidate if
//! one side has two marked significant words, if neither has an unmarked one, if their words begin with the same letters,
//! or if an initial can stand for a word. No other pair reaches [`MATCH_SCORE_MIN`](crate::MATCH_SCORE_MIN).

use crate::dictionary::SynonymGroup;
use crate::matcher::span_similarity;
use crate::name::{PreparedName, WordSpan};
use crate::spelling::{PhoneticPrefilter, hash_letters};
use std::collections::HashMap;

/// The number of cached words at which a map of a [`NameSearchCache`] is cleared, which bounds its size.
const CACHED_WORDS_MAX: usize = 250_000;
/// The maximum length of joined words whose search results are cached. Longer ones rarely recur, and few listed
/// spans have their keys.
const CACHED_JOINED_WORD_LENGTH_MAX: usize = 10;

/// A word, or several joined words, that occurs in the sanctions lists.
struct IndexedWordSpan {
    span: WordSpan,
    /// The position of each listed name that contains the span, with a bit mask of the words that it covers there.
    occurrences: Vec<(usize, u32)>,
}

/// Positions in the table of spans, by spelling key. The phonetic prefilters rule out most spans without reading
/// the table.
type WordSpansByKey = HashMap<u64, Vec<(usize, PhoneticPrefilter)>>;

/// The features of a name that select candidates. It is small, so that a search stays in the CPU's cache.
#[derive(Clone, Copy)]
struct NameCandidateFeatures {
    significant_words_mask: u32,
    /// A bit mask of the significant words that are neither in brackets nor after the legal form.
    required_words_mask: u32,
    /// A bit set of the first letters of the name's words.
    first_letters_set: u32,
    /// A bit set of the first letters of the words that can be initials.
    initial_letters_set: u32,
}

impl NameCandidateFeatures {
    fn from_name(name: &PreparedName) -> Self {
        let add = |set: u32, word: &WordSpan| {
            set | word.spelling.text.bytes().next().map_or(0, |letter| 1 << (letter % 32))
        };
        Self {
            significant_words_mask: name.significant_words_mask,
            required_words_mask: name.significant_words_mask & !name.remark_words_mask,
            first_letters_set: name.words().iter().fold(0, add),
            initial_letters_set: name.words().iter().filter(|word| word.is_initials()).fold(0, add),
        }
    }

    /// Returns whether two names can match, given for each a bit mask of the words that have a similar word in the
    /// other name.
    fn can_match(self, marked: u32, other: Self, other_marked: u32) -> bool {
        let has_two = |words: u32| words & words.wrapping_sub(1) != 0;
        has_two(self.significant_words_mask & marked)
            || has_two(other.significant_words_mask & other_marked)
            || (self.required_words_mask & !marked) | (other.required_words_mask & !other_marked) == 0
            || self.first_letters_set == other.first_letters_set
            || (self.initial_letters_set & other.first_letters_set)
                | (other.initial_letters_set & self.first_letters_set)
                != 0
    }
}

/// Cached word lookups and scratch buffers that consecutive searches of one name index share.
#[derive(Default)]
pub(crate) struct NameSearchCache {
    /// The listed spans that are similar to each span seen so far, by whether it is a single word and lacks vowels.
    similar_spans: [[HashMap<String, Vec<usize>>; 2]; 2],
    /// For each sanctions-list name, bit masks of the words that have a similar word in the other name: first those
    /// of the name being screened, then those of the listed name. All are zero between searches.
    matched_word_masks: Vec<[u32; 2]>,
    /// The positions of the sanctions-list names that have a word similar to one in the name being screened.
    names_with_matches: Vec<usize>,
}

/// An index of sanctions-list names by the spellings of their words.
#[derive(Default)]
pub(crate) struct NameIndex {
    candidate_features: Vec<NameCandidateFeatures>,
    spans: Vec<IndexedWordSpan>,
    spans_by_synonym_group: HashMap<SynonymGroup, Vec<usize>>,
    single_words_by_key: WordSpansByKey,
    joined_words_by_key: WordSpansByKey,
    joined_words_by_text: HashMap<u64, Vec<usize>>,
}

impl NameIndex {
    pub(crate) fn new<'a>(names: impl Iterator<Item = &'a PreparedName>) -> Self {
        let (mut index, mut known) = (Self::default(), HashMap::new());
        for (position, name) in names.enumerate() {
            index.candidate_features.push(NameCandidateFeatures::from_name(name));
            for span in &name.spans {
                let identity =
                    (&span.spelling.text, span.spelling.lacks_vowels, span.word_mask.is_power_of_two());
                let span_position = *known.entry(identity).or_insert_with(|| index.add_span(span));
                index.spans[span_position].occurrences.push((position, span.word_mask));
            }
        }
        index
    }

    fn add_span(&mut self, span: &WordSpan) -> usize {
        let position = self.spans.len();
        let by_key = if span.word_mask.is_power_of_two() {
            &mut self.single_words_by_key
        } else {
            self.joined_words_by_text
                .entry(hash_letters(span.spelling.text.as_bytes()))
                .or_default()
                .push(position);
            &mut self.joined_words_by_key
        };
        for key in span.spelling.keys() {
            by_key.entry(*key).or_default().push((position, span.spelling.phonetic_prefilter()));
        }
        if let Some(group) = span.synonym_group {
            self.spans_by_synonym_group.entry(group).or_default().push(position);
        }
        self.spans.push(IndexedWordSpan { span: span.clone(), occurrences: Vec::new() });
        position
    }

    fn similar_spans(&self, span: &WordSpan) -> Vec<usize> {
        let variants = span.synonym_group.and_then(|group| self.spans_by_synonym_group.get(&group));
        let mut found = variants.cloned().unwrap_or_default();
        let tables = [&self.single_words_by_key, &self.joined_words_by_key];
        for table in &tables[..=usize::from(span.word_mask.is_power_of_two())] {
            for key in span.spelling.keys() {
                let listed = table.get(key).into_iter().flatten();
                let may_be_similar = listed.filter(|(_, sketch)| span.spelling.may_be_similar(*key, sketch));
                found.extend(may_be_similar.map(|(position, _)| position));
            }
        }
        if !span.word_mask.is_power_of_two() {
            found.extend(
                self.joined_words_by_text
                    .get(&hash_letters(span.spelling.text.as_bytes()))
                    .into_iter()
                    .flatten(),
            );
        }
        found.sort_unstable();
        found.dedup();
        found.retain(|position| span_similarity(span, &self.spans[*position].span).is_some());
        found
    }

    /// Returns the positions of the listed names that can match `name`, in ascending order.
    pub(crate) fn candidates(&self, name: &PreparedName, memory: &mut NameSearchCache) -> Vec<usize> {
        let NameSearchCache { similar_spans, matched_word_masks, names_with_matches } = memory;
        matched_word_masks.resize(self.candidate_features.len(), [0; 2]);
        for span in &name.spans {
            let is_single = span.word_mask.is_power_of_two();
            let remembered =
                &mut similar_spans[usize::from(is_single)][usize::from(span.spelling.lacks_vowels)];
            let mut mark = |similar: &[usize]| {
                for (listed, words) in similar.iter().flat_map(|position| &self.spans[*position].occurrences)
                {
                    let [own, theirs] = &mut matched_word_masks[*listed];
                    if *own == 0 {
                        names_with_matches.push(*listed);
                    }
                    (*own, *theirs) = (*own | span.word_mask, *theirs | words);
                }
            };
            if !is_single && span.spelling.text.len() > CACHED_JOINED_WORD_LENGTH_MAX {
                mark(&self.similar_spans(span));
            } else if let Some(similar) = remembered.get(&span.spelling.text) {
                mark(similar);
            } else {
                if remembered.len() == CACHED_WORDS_MAX {
                    remembered.clear();
                }
                mark(remembered.entry(span.spelling.text.clone()).or_insert(self.similar_spans(span)));
            }
        }
        let outline = NameCandidateFeatures::from_name(name);
        let can_match = |listed: &usize| {
            let [own, theirs] = std::mem::take(&mut matched_word_masks[*listed]);
            outline.can_match(own, self.candidate_features[*listed], theirs)
        };
        let mut candidates: Vec<usize> = names_with_matches.drain(..).filter(can_match).collect();
        candidates.sort_unstable();
        candidates
    }
}
