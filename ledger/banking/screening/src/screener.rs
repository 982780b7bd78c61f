//! Screens names against sanctions lists.

use crate::index::{NameIndex, NameSearchCache};
use crate::lists::{ListError, SanctionsList};
use crate::matcher::{SCORE_MAX, screening_match};
use crate::name::PreparedName;
use serde::Serialize;
use std::collections::{BTreeMap, HashMap, HashSet};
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
    /// How the words were paired, as in `boris = boris, wetrow ~ vetrov, +dubai, -ivanovich`: equal, similar, only in
    /// the screened name, and only in the listed name.
    pub explanation: String,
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

/// An index of sanctions lists. It can be shared between threads.
pub struct Screener {
    lists: Vec<SanctionsList>,
    /// For each name in the index, the positions of its list, of the entry in that, and of the name in the entry.
    positions: Vec<(usize, usize, usize)>,
    /// The number of entries in which each word occurs.
    entry_counts: HashMap<String, usize>,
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
        let (mut names, mut positions, mut entry_counts) =
            (Vec::new(), Vec::new(), HashMap::<String, usize>::new());
        for (list_index, list) in lists.iter().enumerate() {
            for (entry_index, entry) in list.entries.iter().enumerate() {
                names.extend(entry.names.iter().map(|listed| PreparedName::new(&listed.text)));
                positions
                    .extend((0..entry.names.len()).map(|name_index| (list_index, entry_index, name_index)));
            }
        }
        // OFAC spreads a party over several files and rows, which share its id.
        let mut counted = HashSet::new();
        for (name, (list_index, entry_index, _)) in names.iter().zip(&positions) {
            for word in (0..name.words.len()).map(|position| name.text(position)) {
                if counted.insert((&lists[*list_index].entries[*entry_index].id, word)) {
                    *entry_counts.entry(word.to_owned()).or_default() += 1;
                }
            }
        }
        for name in &mut names {
            name.weigh_by_rarity(|word| entry_counts[word]);
        }
        let index = NameIndex::new(names);
        Ok(Self { lists, positions, entry_counts, index, search_cache_pool: Mutex::default() })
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
        memory.forget_words();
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

    fn prepare(&self, text: &str) -> PreparedName {
        let mut name = PreparedName::new(text);
        name.weigh_by_rarity(|word| self.entry_counts.get(word).copied().unwrap_or(0));
        name
    }

    fn screen_with_cache(&self, text: &str, memory: &mut NameSearchCache) -> ScreeningResult {
        let name = self.prepare(text);
        if name.is_empty() {
            return ScreeningResult { outcome: ScreeningOutcome::Review, hits: Vec::new() };
        }
        self.evaluate_candidates(&name, self.index.candidates(&name, memory))
    }

    /// Screens a name without the index.
    #[cfg(test)]
    pub(crate) fn screen_exhaustively(&self, text: &str) -> ScreeningResult {
        self.evaluate_candidates(&self.prepare(text), (0..self.positions.len()).collect())
    }

    fn evaluate_candidates(&self, name: &PreparedName, candidates: Vec<usize>) -> ScreeningResult {
        let entry_count = self.lists.iter().map(|list| list.entries.len()).sum();
        let mut best_by_entry = BTreeMap::<(usize, usize), ListHit>::new();
        for candidate in candidates {
            let (list_index, entry_index, name_index) = self.positions[candidate];
            let list = &self.lists[list_index];
            let entry = &list.entries[entry_index];
            let listed = &entry.names[name_index];
            let names = [name, self.index.name(candidate)];
            let Some((score, explanation)) = screening_match(names, listed.is_weak_alias, entry_count) else {
                continue;
            };
            let is_certain = score == SCORE_MAX && !listed.is_weak_alias;
            let outcome = if is_certain { ScreeningOutcome::Block } else { ScreeningOutcome::Review };
            let best = best_by_entry.get(&(list_index, entry_index));
            if best.is_none_or(|best| (best.outcome, best.score) < (outcome, score)) {
                let hit = ListHit {
                    list_hash: list.hash.clone(),
                    entry_id: entry.id.clone(),
                    name: listed.text.clone(),
                    score,
                    explanation,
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
