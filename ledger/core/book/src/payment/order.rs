//! Lets the owner of a shard's log postpone the events whose results depend on other shards.

use crate::Book;
use crate::quantity::{AccountId, Amount};
use crate::status::CreateTransferStatus;
use core::ops::Range;

/// Decides which events of a command take effect.
pub trait EventOrder<S = CreateTransferStatus> {
    /// Receives the indexes of each planned event or linked chain, and the index and status of its rejection. Unless this
    /// returns `true`, nothing is posted and no id is consumed. Events without a rejection then get `linked_event_failed`.
    fn takes_effect(&mut self, book: &Book, chain: Range<usize>, rejection: Option<(usize, S)>) -> bool;
}

/// With `None`, every event takes effect.
pub(crate) type OptionalOrder<'a, S> = Option<&'a mut dyn EventOrder<S>>;

impl Book {
    /// Returns whether any payment or claim waits for another shard's decision.
    pub fn has_undecided_amounts(&self) -> bool {
        self.pendings.has_unrecorded()
    }

    /// Returns the parts of an account's pending debits and credits that wait for another shard's decision.
    pub fn undecided_amounts(&self, account: AccountId) -> (Amount, Amount) {
        let Some(slot) = self.accounts.slot_of(account) else { return (Amount::ZERO, Amount::ZERO) };
        let all = self.accounts.get(slot).balances();
        let recorded = self.pendings.to_journal_balances(slot, all);
        (
            all.debits_pending.saturating_sub(recorded.debits_pending),
            all.credits_pending.saturating_sub(recorded.credits_pending),
        )
    }
}
