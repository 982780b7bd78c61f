//! Detects the rows that are already in the ledger, under their own id, a retry id or an alternative one, and the rows whose
//! id belongs to a transfer with other accounts.
//!
//! A row is posted under its own id or one of [`RETRIES_MAX`] retry ids, and the search reads all of them: an export omits
//! consumed ids, and a cluster does not always report them. Earlier releases used more, so the search also follows ids for as
//! long as they are consumed.

use super::{BatchPoster, QueuedTransfer, RETRIES_MAX, RowOutcome};
use crate::error::ImportError;
use crate::row_ids::RowId;
use fen_book::home::slot_route;
use fen_book::{CreateTransferStatus, EVENTS_MAX, Timestamp, Transfer, TransferFlags, TransferId};
use fen_connection::TransferIdState;
use std::collections::HashMap;

/// Number of matched transfer ids after which the set is cleared. More than any account has in one day.
const MATCHED_TRANSFER_IDS_MAX: usize = 1 << 20;

/// The position of a search among the ids of a row's attempts.
struct AttemptSearch {
    /// The id at which the search started.
    id: TransferId,
    /// The id to look up next.
    attempt_id: TransferId,
    /// The number of consecutive ids before `attempt_id` that did not extend the search.
    gap: u16,
}

impl BatchPoster<'_> {
    /// Counts the rows that are already in the ledger, or whose id is there with other accounts, and returns the others.
    pub(super) fn skip_already_posted(
        &mut self,
        requested: Vec<QueuedTransfer>,
    ) -> Result<Vec<QueuedTransfer>, ImportError> {
        let until = self.timestamps.latest_in_ledger;
        let may_exist =
            |transfer: &Transfer| until.requires_current_time || transfer.timestamp <= until.transfers;
        if self.claimed_transfer_ids.len() >= MATCHED_TRANSFER_IDS_MAX {
            self.claimed_transfer_ids.clear();
        }
        self.claimed_transfer_ids.extend(requested.iter().map(|(transfer, _)| transfer.id));
        let (mut first_ids, mut retry_ids) = (Vec::new(), Vec::new());
        for (transfer, pending) in &requested {
            if self.may_have_several_shards || self.may_have_retried_rows || may_exist(transfer) {
                let ids = if pending.retry_count == 0 { &mut first_ids } else { &mut retry_ids };
                ids.push(transfer.id);
            }
        }
        if first_ids.is_empty() && retry_ids.is_empty() {
            return Ok(requested);
        }
        // A shard that did not reject an id posts it, and so does a copy that was made from an export.
        let mut found = self.lookup_with_retry_ids(&first_ids)?;
        // The search before a row's first attempt has followed its consumed ids. Repeating that would take quadratic time.
        found.extend(self.search_attempts(&retry_ids, |_state| false)?);
        let alternatives = |(transfer, pending): &QueuedTransfer| -> Vec<TransferId> {
            let is_unmatched = may_exist(transfer) && !found.contains_key(&transfer.id);
            let alternative_ids = pending.alternative_ids.iter().filter(|_| is_unmatched);
            alternative_ids
                .flat_map(|alternative_ids| alternative_ids.all_except_zero_padded())
                .map(TransferId::new)
                .collect()
        };
        let alternatives: Vec<Vec<TransferId>> = requested.iter().map(alternatives).collect();
        let found_by_alternative = self.lookup_with_retry_ids(&alternatives.concat())?;
        let mut new = Vec::with_capacity(requested.len());
        for ((transfer, pending), alternatives) in requested.into_iter().zip(alternatives) {
            // A row that is posted under a retry id continues under that id.
            let posted = found.get(&transfer.id);
            let transfer = Transfer { id: posted.map_or(transfer.id, |existing| existing.id), ..transfer };
            let other = || {
                let ids = alternatives.iter().filter(|id| !self.claimed_transfer_ids.contains(id));
                ids.filter_map(|id| {
                    Some((*id, Transfer { id: transfer.id, ..*found_by_alternative.get(id)? }))
                })
                .find(|(_, existing)| self.is_same_transfer(existing, &transfer))
            };
            let own_match = match posted {
                Some(existing) => Some((existing.id, self.prefer_own_accounts(&transfer, existing)?)),
                None => None,
            };
            let lookup_transfers = own_match.or_else(other).map(|(id, lookup_transfers)| {
                self.claimed_transfer_ids.insert(id);
                lookup_transfers
            });
            match lookup_transfers {
                Some(lookup_transfers) if self.is_same_transfer(&lookup_transfers, &transfer) => {
                    let row_outcome = RowOutcome::for_existing_transfer(
                        self.original_date_field.belongs_to_day(&lookup_transfers, pending.day),
                    );
                    self.counts.count_outcome(row_outcome, pending, "exists");
                }
                // With other accounts, the row could go to another shard, which would post it. The ledger rejects a row
                // that differs in any other field, and names the difference.
                Some(existing) => match account_difference(&transfer, &existing) {
                    Some(status) => self.counts.count_outcome(RowOutcome::Rejected, pending, status.name()),
                    None => new.push((transfer, pending)),
                },
                None => new.push((transfer, pending)),
            }
        }
        Ok(new)
    }

    /// Returns the transfer with a row's id and accounts if there is one, and otherwise the result of the lookup. Several
    /// shards can have the id, and a lookup returns only one of the transfers.
    fn prefer_own_accounts(&self, row: &Transfer, looked_up: &Transfer) -> Result<Transfer, ImportError> {
        if !self.may_have_several_shards || slot_route(row) == slot_route(looked_up) {
            return Ok(*looked_up);
        }
        Ok(self.ledger.find_with_same_id_and_accounts(row)?.unwrap_or(*looked_up))
    }

    /// Defers each row that has the id of an earlier row of the batch and other accounts, and returns the others. The
    /// lookup of the next round finds the earlier row.
    pub(super) fn defer_conflicting_rows(&mut self, requested: Vec<QueuedTransfer>) -> Vec<QueuedTransfer> {
        if !self.may_have_several_shards {
            return requested;
        }
        let mut first_by_id: HashMap<TransferId, Transfer> = HashMap::with_capacity(requested.len());
        let (new, deferred): (Vec<_>, Vec<_>) = requested.into_iter().partition(|(transfer, _)| {
            account_difference(transfer, first_by_id.entry(transfer.id).or_insert(*transfer)).is_none()
        });
        self.retries.extend(deferred);
        new
    }

    /// Looks up rows by id, and those that were rejected by their retry ids. The result's keys are the given ids.
    pub(super) fn lookup_with_retry_ids(
        &self,
        ids: &[TransferId],
    ) -> Result<HashMap<TransferId, Transfer>, ImportError> {
        self.search_attempts(ids, |state| *state == TransferIdState::Consumed)
    }

    /// Looks up each id and its successive retry ids. A search ends at a transfer, or after more than
    /// [`RETRIES_MAX`] consecutive ids that `extends_search` does not accept.
    fn search_attempts(
        &self,
        ids: &[TransferId],
        extends_search: fn(&TransferIdState) -> bool,
    ) -> Result<HashMap<TransferId, Transfer>, ImportError> {
        let gap_max = if self.may_have_retried_rows { RETRIES_MAX } else { 0 };
        let mut found = HashMap::new();
        let mut searches: Vec<AttemptSearch> =
            ids.iter().map(|&id| AttemptSearch { id, attempt_id: id, gap: 0 }).collect();
        while !searches.is_empty() {
            for chunk in std::mem::take(&mut searches).chunks(EVENTS_MAX) {
                let attempt_ids: Vec<TransferId> = chunk.iter().map(|search| search.attempt_id).collect();
                for (search, state) in chunk.iter().zip(self.ledger.transfer_id_states(&attempt_ids)?) {
                    let gap = if extends_search(&state) { 0 } else { search.gap + 1 };
                    if let TransferIdState::Found(transfer) = state {
                        found.insert(search.id, transfer);
                    } else if gap <= gap_max {
                        let attempt_id = TransferId::new(RowId::retry_id(search.attempt_id.get()));
                        searches.push(AttemptSearch { id: search.id, attempt_id, gap });
                    }
                }
            }
        }
        Ok(found)
    }

    /// Returns whether two transfers are equal, ignoring the booking time and how the date is stored.
    pub(super) fn is_same_transfer(&self, existing: &Transfer, requested: &Transfer) -> bool {
        let plain = |transfer: &Transfer| Transfer {
            flags: transfer.flags.without(TransferFlags::IMPORTED),
            timestamp: Timestamp::ZERO,
            ..self.original_date_field.store_original_date(*transfer, 0)
        };
        plain(existing) == plain(requested)
    }
}

/// Returns the status with which one book rejects a transfer whose id exists with other accounts.
fn account_difference(transfer: &Transfer, existing: &Transfer) -> Option<CreateTransferStatus> {
    if transfer.debit_account_id == existing.debit_account_id {
        (transfer.credit_account_id != existing.credit_account_id)
            .then_some(CreateTransferStatus::ExistsWithDifferentCreditAccountId)
    } else {
        Some(CreateTransferStatus::ExistsWithDifferentDebitAccountId)
    }
}
