//! Joins the two records of a cross-shard transfer, so that the journal has one entry from payer to payee.
//!
//! Each shard ends a day at its own instant. A transfer that is in flight then has its records on different days,
//! and each of them is an entry against the clearing account.

use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::{AccountId, TransferFlags, TransferId};
use fen_ledger::Transfer;
use std::collections::BTreeMap;

/// The postings of cross-shard transfers whose other side has not been seen yet.
#[derive(Default)]
pub(super) struct UnpairedLegs {
    /// Keyed by clearing account and the id of the transfer on the payee's shard.
    legs: BTreeMap<(AccountId, TransferId), Transfer>,
    /// Whether any posting had a clearing account.
    pub(super) has_seen_clearing_posting: bool,
}

impl UnpairedLegs {
    /// Adds a posting, and returns the posting that is ready for the journal, if any.
    pub(super) fn pair_cross_shard_leg(&mut self, record: Transfer) -> Option<Transfer> {
        let is_post = record.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
            && !record.flags.intersects(TransferFlags::CROSS_SHARD);
        let key = if is_clearing(record.credit_account_id) {
            (
                record.credit_account_id,
                if is_post { step_id(record.pending_id, Step::Leg) } else { record.id },
            )
        } else if is_clearing(record.debit_account_id) {
            (record.debit_account_id, if is_post { record.pending_id } else { record.id })
        } else {
            return Some(record);
        };
        self.has_seen_clearing_posting = true;
        let other = self.legs.insert(key, record)?;
        let (sent, received) =
            if record.credit_account_id == key.0 { (record, other) } else { (other, record) };
        if sent.credit_account_id != received.debit_account_id || sent.amount != received.amount {
            return Some(other);
        }
        self.legs.remove(&key);
        Some(Transfer { credit_account_id: received.credit_account_id, ..sent })
    }

    /// Returns the postings whose other side belongs to another day.
    pub(super) fn into_unpaired_legs(self) -> Vec<Transfer> {
        self.legs.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::clearing::{clearing_account, incoming_leg, outgoing_reservation};
    use fen_book::{Amount, LedgerCode};

    #[test]
    fn paired_legs_are_merged_and_an_unpaired_leg_is_kept() {
        let clearing = clearing_account(1, 2, LedgerCode::new(156)).unwrap_or(AccountId::ZERO);
        let (payer, payee) = (AccountId::new(1), AccountId::new(2));
        let payment = |id| Transfer {
            id: TransferId::new(id),
            debit_account_id: payer,
            credit_account_id: payee,
            amount: Amount::new(5),
            ..Transfer::default()
        };
        let post =
            |pending_id| Transfer { pending_id, flags: TransferFlags::POST_PENDING_TRANSFER, ..payment(9) };
        let reservation = TransferId::new(3);
        let records = [
            incoming_leg(&payment(1), clearing),
            Transfer { credit_account_id: clearing, ..post(reservation) },
            incoming_leg(&payment(2), clearing),
            outgoing_reservation(&payment(1), clearing),
            Transfer { debit_account_id: clearing, ..post(step_id(reservation, Step::Leg)) },
        ];
        let mut legs = UnpairedLegs::default();
        let paired = records.into_iter().filter_map(|record| legs.pair_cross_shard_leg(record));
        let sides: Vec<_> =
            paired.map(|record| (record.debit_account_id, record.credit_account_id)).collect();
        assert_eq!(sides, [(payer, payee); 2]);
        assert_eq!(legs.into_unpaired_legs(), [records[2]]);
    }
}
