//! Limits the amount of one cross-shard transfer, so that no customer can exhaust a clearing account.
//!
//! All transfers between two shards add to the 128-bit totals of one clearing account, which never decrease.
//! With at most 2^80 each, it takes 2^48 transfers to fill them: nine years at a million per second.

use super::ShardLedger;
use crate::cross_shard_transfer::steps;
use fen_book::{Amount, Transfer, TransferFlags};
use std::borrow::Cow;
use std::io;

/// The maximum amount of one cross-shard transfer, from behaviour version 6.
pub(crate) const CROSS_SHARD_AMOUNT_MAX: Amount = Amount::new(1 << 80);

const _: () =
    assert!(fen_book::loan::money::MONEY_MAX < 1 << 80, "the ledger's own payments are never limited");

impl ShardLedger {
    /// Returns whether an amount is too large to pass through a clearing account.
    #[inline]
    pub(super) fn exceeds_clearing_limit(&self, amount: Amount) -> bool {
        amount > CROSS_SHARD_AMOUNT_MAX && self.storage.book().behaviour().limits_cross_shard_amounts()
    }

    /// Returns whether a transfer is too large and new. For an id in use, the book compares the two transfers.
    pub(super) fn is_new_transfer_over_limit(&self, requested: &Transfer) -> io::Result<bool> {
        Ok(self.exceeds_clearing_limit(requested.amount)
            && self.amount_of_existing_transfer(requested)?.is_none())
    }

    /// Lowers the amounts of balancing transfers to the limit. Their amount is only an upper bound, and
    /// usually the largest possible one.
    pub(super) fn cap_balancing_amounts<'a>(
        &self,
        events: &'a [Transfer],
    ) -> io::Result<Cow<'a, [Transfer]>> {
        let balancing = TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);
        let mut limited = Cow::Borrowed(events);
        for (index, event) in events.iter().enumerate() {
            if event.flags.intersects(balancing)
                && event.flags.contains(steps::CROSS_SHARD_FLAG)
                && self.exceeds_clearing_limit(event.amount)
                // The retry of a transfer that predates the limit must still match it.
                && self.amount_of_existing_transfer(event)?.is_none_or(|amount| amount <= CROSS_SHARD_AMOUNT_MAX)
            {
                limited.to_mut()[index].amount = CROSS_SHARD_AMOUNT_MAX;
            }
        }
        Ok(limited)
    }

    /// Returns the amount of the transfer that already has this one's id.
    fn amount_of_existing_transfer(&self, requested: &Transfer) -> io::Result<Option<Amount>> {
        if let Some(open) = self.cross_shard_transfers().get(requested.id) {
            return Ok(Some(open.transfer.amount));
        }
        Ok(self.find_transfer_record(requested.id)?.map(|record| record.amount))
    }
}
