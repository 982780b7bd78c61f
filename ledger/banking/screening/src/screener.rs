//! Screens names against sanctions lists.
//!
//! The index maps each key of a spelling to the listed spans that have it. A name is scored only against listed
//! names with which it shares two significant words, or all of them, or one if either name has initials.
//! No other pair can reach [`MATCH_SCORE`].

use crate::lists::{ListError, SanctionsList};
use crate::matcher::{MATCH_SCORE, SCORE_MAX, score, span_similarity};
use crate::name::{Name, WordSpan};
use serde::Serialize;
use std::collections::{BTreeMap, HashMap};

/// The decision on a name, from the least to the most severe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ScreeningOutcome {
    /// No listed name matches.
    Clear,
    /// A listed name may match, or the name has no letters. A person must decide.
    Review,
    /// The name equals a listed name that is not a weak alias.
    Block,
}

/// A list entry that matches.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ListHit {
    /// The SHA-256 hash of the list's file.
    pub list: String,
    /// The entry's id in that list.
    pub entry: String,
    /// The entry's best-matching name or alias.
    pub name: String,
    /// From 0 to 1,000.
    pub score: u32,
    /// The decision that this entry alone calls for.
    pub outcome: ScreeningOutcome,
}

/// The result of screening one name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ScreeningResult {
    /// The most severe outcome of the hits.
    pub outcome: ScreeningOutcome,
    /// The matching entries, the most severe and most similar first.
    pub hits: Vec<ListHit>,
}

struct IndexedName {
    name: Name,
    /// The positions of the list, of the entry in it, and of the name in the entry.
    position: (usize, usize, usize),
}

/// A spelling that occurs in the lists.
struct IndexedSpan {
    span: WordSpan,
    /// The index of each name that has it, with the words that it covers there.
    occurrences: Vec<(usize, u32)>,
}

/// Positions in the table of spans.
type SpanIndex = HashMap<Vec<u8>, Vec<usize>>;

/// An index of sanctions lists. It can be shared between threads.
pub struct Screener {
    lists: Vec<SanctionsList>,
    names: Vec<IndexedName>,
    spans: Vec<IndexedSpan>,
    single_by_key: SpanIndex,
    joined_by_key: SpanIndex,
    joined_by_text: SpanIndex,
}

fn keys_of(span: &WordSpan) -> impl Iterator<Item = &[u8]> {
    span.spelling.keys().iter().map(Vec::as_slice).chain(span.variant_group.map(str::as_bytes))
}

/// Returns whether two names can match if only the selected words have a similar word in the other name.
fn can_match(names: [(&Name, u32); 2]) -> bool {
    names.iter().any(|(name, words)| {
        name.significant_words(*words) >= 2 || name.spans.iter().any(WordSpan::is_initials)
    }) || names.iter().all(|(name, words)| name.significant_words(!words) == 0)
}

impl Screener {
    /// Indexes lists.
    ///
    /// # Errors
    /// Returns an error if there is no list, because every name would then be clear.
    pub fn new(lists: Vec<SanctionsList>) -> Result<Self, ListError> {
        if lists.is_empty() {
            return Err(ListError::Empty);
        }
        let mut names = Vec::new();
        for (list_index, list) in lists.iter().enumerate() {
            for (entry_index, entry) in list.entries.iter().enumerate() {
                names.extend(entry.names.iter().enumerate().map(|(name_index, listed)| IndexedName {
                    name: Name::new(&listed.text),
                    position: (list_index, entry_index, name_index),
                }));
            }
        }
        let mut spans = Vec::new();
        let [mut single_by_key, mut joined_by_key, mut joined_by_text] = <[SpanIndex; 3]>::default();
        let mut known = HashMap::new();
        for (name_index, indexed) in names.iter().enumerate() {
            for span in &indexed.name.spans {
                let identity =
                    (&span.spelling.text, span.spelling.lacks_vowels, span.words.is_power_of_two());
                let index = *known.entry(identity).or_insert_with(|| {
                    let by_key = if span.words.is_power_of_two() {
                        &mut single_by_key
                    } else {
                        joined_by_text
                            .entry(span.spelling.text.clone().into_bytes())
                            .or_default()
                            .push(spans.len());
                        &mut joined_by_key
                    };
                    for key in keys_of(span) {
                        by_key.entry(key.to_vec()).or_default().push(spans.len());
                    }
                    spans.push(IndexedSpan { span: span.clone(), occurrences: Vec::new() });
                    spans.len() - 1
                });
                spans[index].occurrences.push((name_index, span.words));
            }
        }
        Ok(Self { lists, names, spans, single_by_key, joined_by_key, joined_by_text })
    }

    /// Returns the lists. Their hashes identify the input of every decision.
    pub fn lists(&self) -> &[SanctionsList] {
        &self.lists
    }

    /// Screens a name.
    pub fn screen(&self, text: &str) -> ScreeningResult {
        self.screen_with(text, &mut HashMap::new())
    }

    /// Screens many names. This is faster than [`screen`](Self::screen), because each word is looked up only once.
    pub fn screen_all<'a>(
        &self,
        texts: impl IntoIterator<Item = &'a str>,
    ) -> impl Iterator<Item = ScreeningResult> {
        let mut similar_spans = HashMap::new();
        texts.into_iter().map(move |text| self.screen_with(text, &mut similar_spans))
    }

    fn similar_spans(&self, span: &WordSpan) -> Vec<usize> {
        let lookup =
            |index: &SpanIndex| keys_of(span).filter_map(|key| index.get(key)).flatten().copied().collect();
        let mut found: Vec<usize> = lookup(&self.single_by_key);
        if span.words.is_power_of_two() {
            found.extend(lookup(&self.joined_by_key));
        } else {
            found.extend(self.joined_by_text.get(span.spelling.text.as_bytes()).into_iter().flatten());
        }
        found.sort_unstable();
        found.dedup();
        found.retain(|index| span_similarity(span, &self.spans[*index].span).is_some());
        found
    }

    fn screen_with(&self, text: &str, cache: &mut HashMap<(String, bool), Vec<usize>>) -> ScreeningResult {
        let name = Name::new(text);
        if name.is_empty() {
            return ScreeningResult { outcome: ScreeningOutcome::Review, hits: Vec::new() };
        }
        // For each listed name, the words of both names that have a similar word in the other.
        let mut partners: Vec<(usize, u32, u32)> = Vec::new();
        for span in &name.spans {
            let joined;
            let similar = if span.words.is_power_of_two() {
                let key = (span.spelling.text.clone(), span.spelling.lacks_vowels);
                &*cache.entry(key).or_insert_with(|| self.similar_spans(span))
            } else {
                joined = self.similar_spans(span);
                &joined
            };
            let occurrences = similar.iter().flat_map(|index| &self.spans[*index].occurrences);
            partners.extend(occurrences.map(|(listed, words)| (*listed, span.words, *words)));
        }
        // The runs are sorted already, which the stable sort exploits.
        partners.sort_by_key(|(listed, ..)| *listed);
        let candidates = partners.chunk_by(|one, other| one.0 == other.0).filter_map(|group| {
            let (own, theirs) =
                group.iter().fold((0, 0), |(own, theirs), next| (own | next.1, theirs | next.2));
            let listed = &self.names[group[0].0];
            can_match([(&name, own), (&listed.name, theirs)]).then_some(listed)
        });
        self.decide(&name, candidates)
    }

    /// Screens a name without the index.
    #[cfg(test)]
    pub(crate) fn screen_exhaustively(&self, text: &str) -> ScreeningResult {
        self.decide(&Name::new(text), self.names.iter())
    }

    fn decide<'a>(&self, name: &Name, candidates: impl Iterator<Item = &'a IndexedName>) -> ScreeningResult {
        let mut best_by_entry = BTreeMap::<(usize, usize), ListHit>::new();
        for candidate in candidates {
            let (list_index, entry_index, name_index) = candidate.position;
            let list = &self.lists[list_index];
            let entry = &list.entries[entry_index];
            let listed = &entry.names[name_index];
            let score = score(name, &candidate.name);
            let outcome = match (score, listed.is_weak) {
                (SCORE_MAX, false) => ScreeningOutcome::Block,
                (SCORE_MAX, true) | (MATCH_SCORE.., false) => ScreeningOutcome::Review,
                _ => continue,
            };
            let best = best_by_entry.get(&(list_index, entry_index));
            if best.is_none_or(|best| (best.outcome, best.score) < (outcome, score)) {
                let hit = ListHit {
                    list: list.hash.clone(),
                    entry: entry.id.clone(),
                    name: listed.text.clone(),
                    score,
                    outcome,
                };
                best_by_entry.insert((list_index, entry_index), hit);
            }
        }
        let mut hits: Vec<ListHit> = best_by_entry.into_values().collect();
        hits.sort_by_key(|hit| std::cmp::Reverse((hit.outcome, hit.score)));
        ScreeningResult { outcome: hits.first().map_or(ScreeningOutcome::Clear, |hit| hit.outcome), hits }
    }
}
