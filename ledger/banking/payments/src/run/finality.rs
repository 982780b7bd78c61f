//! Makes the outcome of a loan item that was not paid in full final, before the outcome is stored.
//!
//! Most rejections of a loan event leave its id unused, so another run or a delayed request could still post the
//! item. The run therefore consumes every id of the item, with a void of a reservation that does not exist. If an id
//! is in use by then, the ledger determines the outcome.
//!
//! **Limits.** A run that starts after the last retry date of an unfinished file adds collection ids for its own date.
//! A run of a cancelled file consumes no ids.

use super::collect::is_insufficient_funds;
use super::{InFlightItem, RunContext, RunError};
use crate::item::{AMOUNT_DUE_SENTINEL, ItemOperation, PaymentItem};
use crate::ledger::{ItemEventBatch, PaymentLedger};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use fen_book::CreateTransferStatus;
use fen_book::loan::status::LoanStatus;
use std::collections::BTreeMap;

/// The maximum number of loans in one lookup.
const LOANS_PER_LOOKUP_MAX: usize = 256;

/// Returns the account that a loan item pays or collects from, or zero for the loan's own account.
fn specified_account(item: &PaymentItem) -> u128 {
    if item.operation == ItemOperation::Disburse { item.credit_account_id } else { item.debit_account_id }
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether an outcome is about to be reported as final, although the item could still move money.
    pub(super) fn may_post_later(&self, item: &PaymentItem, outcome: &ItemOutcome) -> bool {
        if item.operation == ItemOperation::Transfer || self.has_ended() {
            return false;
        }
        let status = outcome.status;
        if is_insufficient_funds(status) {
            // The ledger has consumed the item's own id.
            return self.has_collection_attempts(item);
        }
        matches!(status, ItemStatus::PartiallyCollected | ItemStatus::NothingDue)
            || (matches!(status, ItemStatus::Loan(_)) && status.iso_status() == IsoStatus::Rejected)
    }

    fn has_collection_attempts(&self, item: &PaymentItem) -> bool {
        item.operation == ItemOperation::Repay && self.file_run.rules.collect.allows_partial_or_retry()
    }

    /// Consumes the unused ids of loan items, and corrects the outcomes of those that were posted in the meantime.
    pub(super) fn finalise_loan_outcomes(
        &self,
        items: &mut [(InFlightItem, ItemOutcome)],
    ) -> Result<(), RunError> {
        let loan_accounts = self.look_up_loan_accounts(items)?;
        let mut voids = Vec::new();
        let mut item_indexes = Vec::new();
        for (index, (sent_item, _)) in items.iter().enumerate() {
            let item = &sent_item.item;
            let account = match specified_account(item) {
                0 => loan_accounts.get(&item.loan_id).copied().unwrap_or_default(),
                specified => specified,
            };
            let mut ids = vec![sent_item.id];
            if self.has_collection_attempts(item) {
                ids.extend(self.all_collection_attempt_ids(sent_item));
            }
            for id in ids {
                voids.push(ItemCommandBuilder::build_id_consuming_void(id, account, item.ledger));
                item_indexes.push(index);
            }
        }
        let mut results = Vec::with_capacity(voids.len());
        for chunk in voids.chunks(self.limits.transfers_max) {
            results.extend(self.ledger.send(Vec::new(), ItemEventBatch::Transfers(chunk.to_vec()))?()?);
        }
        let consumed = [CreateTransferStatus::PendingTransferNotFound, CreateTransferStatus::IdAlreadyFailed]
            .map(ItemStatus::Transfer);
        let mut used_ids: BTreeMap<usize, Vec<u128>> = BTreeMap::new();
        for ((index, void), result) in item_indexes.into_iter().zip(voids).zip(results) {
            if !consumed.contains(&result.status) {
                used_ids.entry(index).or_default().push(void.id.get());
            }
        }
        for (index, ids) in used_ids {
            let (sent_item, outcome) = &mut items[index];
            let posted = if sent_item.item.operation == ItemOperation::Disburse {
                self.posted_disbursement(sent_item)?
            } else {
                self.posted_repayments(&sent_item.item, &ids, outcome.transferred_amount)?
            };
            *outcome = posted.unwrap_or(*outcome);
        }
        Ok(())
    }

    /// Returns the accounts of the existing loans whose items specify no account, by loan id.
    fn look_up_loan_accounts(
        &self,
        items: &[(InFlightItem, ItemOutcome)],
    ) -> Result<BTreeMap<u128, u128>, RunError> {
        let loan_ids: Vec<u128> = items
            .iter()
            .map(|(sent_item, _)| &sent_item.item)
            .filter(|item| specified_account(item) == 0 && item.loan_id != 0)
            .map(|item| item.loan_id)
            .collect();
        let mut accounts = BTreeMap::new();
        for chunk in loan_ids.chunks(LOANS_PER_LOOKUP_MAX) {
            let found = chunk.iter().zip(self.ledger.loans(chunk)?);
            accounts.extend(found.filter_map(|(id, loan)| loan.map(|loan| (*id, loan.account))));
        }
        Ok(accounts)
    }

    /// Returns the outcome of a disbursement whose id is in use, unless a different event has that id.
    fn posted_disbursement(&self, sent_item: &InFlightItem) -> Result<Option<ItemOutcome>, RunError> {
        let item = &sent_item.item;
        let operation = self.planner.loan_command(item, sent_item.id, item.amount);
        let results = self.ledger.send(Vec::new(), ItemEventBatch::LoanEvents(vec![operation]))?()?;
        let result = results.first().expect("a reply has one result per event");
        let outcome = ItemOutcome {
            status: result.status,
            timestamp: result.timestamp,
            transferred_amount: item.amount,
        };
        Ok((result.status.iso_status() == IsoStatus::Settled).then_some(outcome))
    }

    /// Returns the outcome of a repayment if the events with these ids moved more than `known_amount`.
    fn posted_repayments(
        &self,
        item: &PaymentItem,
        ids: &[u128],
        known_amount: u128,
    ) -> Result<Option<ItemOutcome>, RunError> {
        let moved: u128 =
            self.ledger.collected(item.loan_id, ids)?.collected_amounts.into_iter().flatten().sum();
        if moved <= known_amount {
            return Ok(None);
        }
        // A single repayment of the amount due counts as paid, as it does without an overlap.
        let is_paid =
            if item.amount == AMOUNT_DUE_SENTINEL { known_amount == 0 } else { moved >= item.amount };
        let status = if is_paid {
            ItemStatus::Loan(LoanStatus::Created.number())
        } else {
            ItemStatus::PartiallyCollected
        };
        let timestamp =
            self.ledger.execution_timestamps(ids)?.into_iter().flatten().max().unwrap_or_default();
        Ok(Some(ItemOutcome { status, timestamp, transferred_amount: moved }))
    }
}
