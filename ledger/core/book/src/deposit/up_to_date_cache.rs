//! A cache of the accounts whose deposit records are up to date for the day.
//!
//! Almost always, only the first payment of a day changes a deposit's record: it stores the closing balance
//! of the preceding days and the date of the activity. Later payments would take a CPU cache miss on the
//! record for nothing. Two bytes per account in this cache avoid that.
//!
//! **Invariant.** Looking up a record despite its cache entry changes nothing. Checkpoints therefore omit the
//! cache, and a restored book starts with an empty one.

use crate::accounts::slot_to_index;
use crate::cow::CowVec;
use crate::quantity::AccountSlot;
use fen_terms::Day;

#[derive(Clone, Default)]
pub(crate) struct UpToDateDepositCache {
    /// The current generation. It advances on each new day and on anything else that invalidates the entire
    /// cache.
    generation: u16,
    day: Option<Day>,
    /// The generation in which each account was cached.
    generation_by_account: CowVec<u16>,
}

impl UpToDateDepositCache {
    /// Returns whether an account's record is up to date for `today`.
    #[inline]
    pub(crate) fn is_up_to_date(&self, slot: AccountSlot, today: Day) -> bool {
        self.day == Some(today)
            && self.generation_by_account.get(slot_to_index(slot)) == Some(&self.generation)
    }

    #[inline]
    pub(crate) fn prefetch(&self, slot: AccountSlot) {
        if let Some(generation) = self.generation_by_account.without_overlay().get(slot_to_index(slot)) {
            crate::cpu_cache::prefetch(generation);
        }
    }

    pub(crate) fn insert(&mut self, slot: AccountSlot, today: Day) {
        if self.day != Some(today) {
            self.invalidate_all();
            self.day = Some(today);
        }
        if self.generation_by_account.len() <= slot_to_index(slot) {
            self.generation_by_account.resize(slot_to_index(slot).saturating_add(1), 0);
        }
        self.generation_by_account[slot_to_index(slot)] = self.generation;
    }

    pub(crate) fn remove(&mut self, slot: AccountSlot) {
        if let Some(generation) = self.generation_by_account.get_mut(slot_to_index(slot)) {
            *generation = 0;
        }
    }

    pub(crate) fn invalidate_all(&mut self) {
        self.generation = self.generation.checked_add(1).unwrap_or_else(|| {
            self.generation_by_account = CowVec::default();
            1
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_valid_for_one_day_until_invalidated() {
        let (one, other) = (AccountSlot::new(3), AccountSlot::new(7));
        let day = |number| Day::from_number(number).unwrap();
        let mut cache = UpToDateDepositCache::default();
        assert!(!cache.is_up_to_date(one, day(1)));
        cache.insert(one, day(1));
        cache.insert(other, day(1));
        assert!(cache.is_up_to_date(one, day(1)) && !cache.is_up_to_date(one, day(2)));
        cache.remove(one);
        assert!(!cache.is_up_to_date(one, day(1)) && cache.is_up_to_date(other, day(1)));
        cache.insert(one, day(2));
        assert!(
            cache.is_up_to_date(one, day(2))
                && !cache.is_up_to_date(other, day(2))
                && !cache.is_up_to_date(other, day(1))
        );
        for _ in 0..=u16::MAX {
            cache.invalidate_all();
            assert!(
                !cache.is_up_to_date(one, day(2)),
                "entries must not become valid again when the generation wraps"
            );
        }
    }
}
