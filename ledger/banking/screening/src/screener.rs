//! Screens names against sanctions lists.

use crate::index::{NameIndex, NameSearchCache};
use crate::lists::{ListError, SanctionsList};
use crate::matcher::{MATCH_SCORE_MIN, SCORE_MAX, match_score};
use crate::name::PreparedName;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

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

/// A sanctions-list entry that matches the screened name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ListHit {
    /// The SHA-256 hash of the list's file.
    #[serde(rename = "list")]
    pub list_hash: String,
    /// The entry's id in its sanctions list.
    #[serde(rename = "entry")]
    pub entry_id: String,
    /// The entry's best-matching name or alias.
    pub name: String,
    /// The match score of the screened name and the listed name, from 0 to 1,000.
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
    name: PreparedName,
    /// The positions of the list, of the entry in it, and of the name in the entry.
    position: (usize, usize, usize),
}

/// An index of sanctions lists. It can be shared between threads.
pub struct Screener {
    lists: Vec<SanctionsList>,
    names: Vec<IndexedName>,
    index: NameIndex,
    /// Idle search caches, kept for reuse: a new cache must zero a table with a row for each listed name.
    search_cache_pool: Mutex<Vec<NameSearchCache>>,
}

impl Screener {
    /// Creates a screener by indexing sanctions lists.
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
                    name: PreparedName::new(&listed.text),
                    position: (list_index, entry_index, name_index),
                }));
            }
        }
        let index = NameIndex::new(names.iter().map(|indexed| &indexed.name));
        Ok(Self { lists, names, index, search_cache_pool: Mutex::default() })
    }

    /// Returns the lists. Their hashes identify the input of every decision.
    pub fn lists(&self) -> &[SanctionsList] {
        &self.lists
    }

    /// Screens a name.
    pub fn screen(&self, text: &str) -> ScreeningResult {
        let idle = || self.search_cache_pool.lock().unwrap_or_else(PoisonError::into_inner);
        let mut memory = idle().pop().unwrap_or_default();
        let result = self.screen_with_cache(text, &mut memory);
        idle().push(memory);
        result
    }

    /// Screens many names, with a cache of their words that is freed at the end.
    pub fn screen_all<'a>(
        &self,
        texts: impl IntoIterator<Item = &'a str>,
    ) -> impl Iterator<Item = ScreeningResult> {
        let mut memory = NameSearchCache::default();
        texts.into_iter().map(move |text| self.screen_with_cache(text, &mut memory))
    }

    fn screen_with_cache(&self, text: &str, memory: &mut NameSearchCache) -> ScreeningResult {
        let name = PreparedName::new(text);
        if name.is_empty() {
            return ScreeningResult { outcome: ScreeningOutcome::Review, hits: Vec::new() };
        }
        self.evaluate_candidates(
            &name,
            self.index.candidates(&name, memory).into_iter().map(|position| &self.names[position]),
        )
    }

    /// Screens a name without the index.
    #[cfg(test)]
    pub(crate) fn screen_exhaustively(&self, text: &str) -> ScreeningResult {
        self.evaluate_candidates(&PreparedName::new(text), self.names.iter())
    }

    fn evaluate_candidates<'a>(
        &self,
        name: &PreparedName,
        candidates: impl Iterator<Item = &'a IndexedName>,
    ) -> ScreeningResult {
        let mut best_by_entry = BTreeMap::<(usize, usize), ListHit>::new();
        for candidate in candidates {
            let (list_index, entry_index, name_index) = candidate.position;
            let list = &self.lists[list_index];
            let entry = &list.entries[entry_index];
            let listed = &entry.names[name_index];
            let score = match_score(name, &candidate.name);
            let outcome = match (score, listed.is_weak_alias) {
                (SCORE_MAX, false) => ScreeningOutcome::Block,
                (SCORE_MAX, true) | (MATCH_SCORE_MIN.., false) => ScreeningOutcome::Review,
                _ => continue,
            };
            let best = best_by_entry.get(&(list_index, entry_index));
            if best.is_none_or(|best| (best.outcome, best.score) < (outcome, score)) {
                let hit = ListHit {
                    list_hash: list.hash.clone(),
                    entry_id: entry.id.clone(),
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
