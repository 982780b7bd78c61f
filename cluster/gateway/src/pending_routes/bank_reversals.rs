//! Routes the reversal of a payment between two of the bank's own accounts.
//!
//! Such a reversal names no customer, so it has no slot. It goes to the shard that posted the
//! payment, whose parts of the two accounts hold the amount. A split copies the payment to the new shard but leaves the
//! bank's funds with the parent, so that is the oldest shard with the payment.
//!
//! **Invariant.** Shards are never removed, so all attempts to reverse a payment go to one shard, before and after any
//! split.
//!
//! Imports route each attempt by its own id, and so did earlier releases. All attempt ids are therefore searched on
//! all shards, and the gateway itself responds if another shard has reversed the payment.
//!
//! **Limits.** The search needs every shard. It does not find an attempt that another shard rejected.

use crate::placement::shard_ids;
use crate::transfer_search::{TransferMatchesByShard, search_transfers};
use crate::{CallContext, Gateway};
use fen_base::error::{ServeError, malformed_response};
use fen_book::home::{is_between_bank_accounts, owning_slot};
use fen_book::reversal::{REVERSAL_ATTEMPTS_MAX, reversal_id_after_rejections, reversed_bank_payment_id};
use fen_book::{CreateTransferStatus as Status, Transfer, TransferId, first_difference};
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::command_subjects::iter_packed_records;
use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::time::Duration;

/// The number of payments in one search. With their attempt ids, they fit in one lookup.
const PAYMENTS_PER_SEARCH_MAX: usize = 64;

/// The outcome of the search for the payments that a batch reverses.
#[derive(Default)]
pub(super) struct BankReversalRoutes {
    /// The shard of each payment.
    pub(super) shard_by_payment_id: BTreeMap<TransferId, GroupId>,
    /// The statuses of the events whose payment was reversed on another shard than its own, by index.
    pub(super) status_by_event_index: BTreeMap<usize, Status>,
}

/// The stored records of a payment and of the attempts to reverse it.
struct PaymentHistory {
    /// The shard that posted the payment, if any has.
    shard: Option<GroupId>,
    /// The attempts that were accepted, by attempt number.
    accepted_attempts: BTreeMap<u64, TransferMatchesByShard>,
}

impl PaymentHistory {
    /// `shards` is ordered by age. The matches of each attempt id are the next [`REVERSAL_ATTEMPTS_MAX`] of `attempts`.
    fn new(
        shards: &[GroupId],
        payment: &TransferMatchesByShard,
        attempts: impl Iterator<Item = TransferMatchesByShard>,
    ) -> Self {
        // A customer's payment on another shard may have the same id, and then so does its reversal.
        let has_bank_payment = |shard: &&GroupId| payment.get(*shard).is_some_and(is_between_bank_accounts);
        let has_any_record = |shard: &&GroupId| payment.contains_key(*shard);
        let shard = shards.iter().find(has_bank_payment).or_else(|| shards.iter().find(has_any_record));
        let mut accepted_attempts = BTreeMap::new();
        for (number, mut matches) in (0..REVERSAL_ATTEMPTS_MAX).zip(attempts) {
            matches.retain(|_, record| is_between_bank_accounts(record));
            if !matches.is_empty() {
                accepted_attempts.insert(number, matches);
            }
        }
        Self { shard: shard.copied(), accepted_attempts }
    }

    /// Returns the status of an attempt if it depends on a record that the payment's shard does not have.
    fn status_from_other_shards(&self, attempt: &Transfer) -> Option<Status> {
        let is_elsewhere =
            |matches: &TransferMatchesByShard| self.shard.is_none_or(|shard| !matches.contains_key(&shard));
        if let Some(matches) = self.accepted_attempts.get(&attempt.user_data_64) {
            let record = matches.values().next().filter(|_| is_elsewhere(matches))?;
            return Some(first_difference(attempt, record).unwrap_or(Status::Exists));
        }
        let (accepted, _) = self.accepted_attempts.iter().rfind(|(_, matches)| is_elsewhere(matches))?;
        // A client moves on to the next attempt id after `id_already_failed`, and so reaches the accepted one.
        Some(if attempt.user_data_64 < *accepted {
            Status::IdAlreadyFailed
        } else {
            Status::TakesBackNothing
        })
    }
}

/// Returns the shard that will post a payment which no shard has yet. It may be an event of the same batch.
fn shard_of_new_payment(
    directory: &Directory,
    payment: TransferId,
    events_by_id: &BTreeMap<TransferId, Transfer>,
    shard_by_pending_id: &BTreeMap<TransferId, GroupId>,
) -> Option<GroupId> {
    let event =
        events_by_id.get(&payment).copied().unwrap_or(Transfer { id: payment, ..Transfer::default() });
    match owning_slot(&event).or_else(|| events_by_id.get(&event.pending_id).and_then(owning_slot)) {
        Some(slot) => directory.shard_of_slot(slot),
        None => shard_by_pending_id.get(&event.pending_id).copied(),
    }
}

impl Gateway {
    /// Finds the shards of the payments between the bank's own accounts that a batch of transfers reverses.
    pub(super) async fn route_bank_reversals(
        &self,
        directory: &Directory,
        records: &[u8],
        shard_by_pending_id: &BTreeMap<TransferId, GroupId>,
        call: &CallContext,
    ) -> Result<BankReversalRoutes, ServeError> {
        let mut routes = BankReversalRoutes::default();
        if directory.shards.len() < 2 {
            return Ok(routes);
        }
        let payments: BTreeSet<TransferId> = iter_packed_records::<Transfer>(records)
            .filter_map(|event| reversed_bank_payment_id(&event))
            .collect();
        if payments.is_empty() {
            return Ok(routes);
        }
        // Boxed so that the future of an ordinary batch stays small.
        let histories = Box::pin(self.search_payment_histories(payments.into_iter().collect(), call)).await?;
        let events_by_id: BTreeMap<TransferId, Transfer> =
            iter_packed_records::<Transfer>(records).map(|event| (event.id, event)).collect();
        for (index, event) in iter_packed_records::<Transfer>(records).enumerate() {
            let Some(payment) = reversed_bank_payment_id(&event) else { continue };
            let Some(history) = histories.get(&payment) else { continue };
            let shard = history
                .shard
                .or_else(|| shard_of_new_payment(directory, payment, &events_by_id, shard_by_pending_id));
            if let Some(shard) = shard {
                routes.shard_by_payment_id.insert(payment, shard);
            }
            if let Some(status) = history.status_from_other_shards(&event) {
                routes.status_by_event_index.insert(index, status);
            }
        }
        Ok(routes)
    }

    /// Returns the history of each payment.
    async fn search_payment_histories(
        &self,
        payments: Vec<TransferId>,
        call: &CallContext,
    ) -> Result<BTreeMap<TransferId, PaymentHistory>, ServeError> {
        let mut histories = BTreeMap::new();
        let router = self.router();
        for chunk in payments.chunks(PAYMENTS_PER_SEARCH_MAX) {
            let ids: Vec<TransferId> = chunk.iter().copied().flat_map(payment_and_attempt_ids).collect();
            // No record ends the search early, so every shard must respond.
            let found = search_transfers(router, &ids, |_| false, Duration::ZERO, call.deadline).await?;
            let shards = shard_ids(&router.directory());
            let mut found = found.into_iter();
            for payment in chunk {
                let matches = found.next().ok_or_else(malformed_response)?;
                histories.insert(*payment, PaymentHistory::new(&shards, &matches, found.by_ref()));
            }
        }
        Ok(histories)
    }
}

fn payment_and_attempt_ids(payment: TransferId) -> impl Iterator<Item = TransferId> {
    iter::once(payment).chain(
        (0..REVERSAL_ATTEMPTS_MAX).map(move |rejected| reversal_id_after_rejections(payment, rejected)),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{AccountId, Amount};

    const PARENT: GroupId = GroupId(5);
    const CHILD: GroupId = GroupId(2);

    fn bank_transfer(attempt: u64) -> Transfer {
        Transfer {
            debit_account_id: AccountId::new(u128::MAX << 64 | 1),
            credit_account_id: AccountId::new(u128::MAX << 64 | 2),
            user_data_64: attempt,
            ..Transfer::default()
        }
    }

    /// Returns the history of a payment from before a split, whose second attempt has these records.
    fn history(second_attempt: TransferMatchesByShard) -> PaymentHistory {
        let payment = BTreeMap::from([(PARENT, bank_transfer(0)), (CHILD, bank_transfer(0))]);
        PaymentHistory::new(&[PARENT, CHILD], &payment, [BTreeMap::new(), second_attempt].into_iter())
    }

    #[test]
    fn reversal_on_another_shard_decides_every_attempt() {
        let history = history(BTreeMap::from([(CHILD, bank_transfer(1))]));
        assert_eq!(history.shard, Some(PARENT));
        assert_eq!(
            [0, 1, 2].map(|attempt| history.status_from_other_shards(&bank_transfer(attempt))),
            [Status::IdAlreadyFailed, Status::Exists, Status::TakesBackNothing].map(Some)
        );
        let different = Transfer { amount: Amount::new(1), ..bank_transfer(1) };
        assert_eq!(history.status_from_other_shards(&different), Some(Status::ExistsWithDifferentAmount));
    }

    #[test]
    fn inherited_and_unrelated_reversals_decide_nothing() {
        let inherited = BTreeMap::from([(PARENT, bank_transfer(1)), (CHILD, bank_transfer(1))]);
        let of_customer = Transfer { debit_account_id: AccountId::new(7), ..bank_transfer(1) };
        for history in [inherited, BTreeMap::from([(CHILD, of_customer)])].map(history) {
            for attempt in 0..3 {
                assert_eq!(history.status_from_other_shards(&bank_transfer(attempt)), None);
            }
        }
    }
}
