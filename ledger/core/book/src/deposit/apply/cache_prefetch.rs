//! Prefetches, as for transfers, the memory that the next deposits of a day-end will need. This does not
//! affect any result.

use crate::Book;
use crate::quantity::AccountSlot;
use crate::slots::hash_of;
use fen_terms::Day;

/// The number of deposits prefetched together.
const DEPOSITS_PER_PREFETCH: usize = 32;

impl Book {
    /// Prefetches the data needed to settle the next deposits that are due by a day, and returns their
    /// number.
    pub(super) fn prefetch_deposits(&self, due_by: Day) -> usize {
        let mut slots = [AccountSlot::ZERO; DEPOSITS_PER_PREFETCH];
        let mut count = 0_usize;
        for (index, slot) in self.deposits.deposits_due_by(due_by).zip(&mut slots) {
            *slot = self.deposits.record(index).account;
            count = count.saturating_add(1);
        }
        let next = slots.iter().take(count);
        // Prefetch the deposits' accounts first, then the accounts' entries in the id index.
        next.clone().for_each(|slot| self.accounts.prefetch(*slot));
        next.for_each(|slot| self.accounts.prefetch_index_entry(hash_of(self.accounts.get(*slot).id.get())));
        count
    }
}
