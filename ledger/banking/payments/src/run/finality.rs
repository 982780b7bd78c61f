//! Makes the rejection of a loan item final, before it is stored.
//!
//! Most rejections of a loan event leave its id unused, so another run or a delayed request could still post the
//! item. The run therefore consumes the item's id, with a void of a reservation that does not exist. If the id is in
//! use by then, the ledger determines the outcome.
//!
//! **Limits.** No id is consumed for a cancelled file, for a repayment under `[collect]` rules, which has three ids for
//! each day of its retry period, or for an item without a customer's account, whose void would need every shard.

use super::collect::is_insufficient_funds;
use super::{InFlightItem, RunContext, RunError};
use crate::item::{ItemOperation, PaymentItem};
use crate::ledger::{ItemEventBatch, PaymentLedger};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use fen_book::home::{Home, home};
use fen_book::{AccountId, CreateTransferStatus};
use std::collections::BTreeMap;

/// The maximum number of loans in one lookup.
const LOANS_PER_LOOKUP_MAX: usize = 256;

/// Returns the account that a loan item pays or collects from, or zero for the loan's own account.
fn specified_account(item: &PaymentItem) -> u128 {
    if item.operation == ItemOperation::Disburse { item.credit_account_id } else { item.debit_account_id }
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether an outcome is the rejection of a loan item whose id the run must consume.
    pub(super) fn may_post_later(&self, item: &PaymentItem, outcome: &ItemOutcome) -> bool {
        let has_collection_attempts =
            item.operation == ItemOperation::Repay && self.file_run.rules.collect.allows_partial_or_retry();
        matches!(outcome.status, ItemStatus::Loan(_))
            && outcome.status.iso_status() == IsoStatus::Rejected
            && !is_insufficient_funds(outcome.status)
            && !has_collection_attempts
            && !self.has_ended()
    }

    /// Consumes the ids of rejected loan items, and corrects the outcomes of those that were posted in the meantime.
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
            if account != 0 && matches!(home(AccountId::new(account)), Home::Slot(_)) {
                voids.push(ItemCommandBuilder::build_id_consuming_void(sent_item.id, account, item.ledger));
                item_indexes.push(index);
            }
        }
        let mut results = Vec::with_capacity(voids.len());
        for chunk in voids.chunks(self.limits.transfers_max) {
            results.extend(self.ledger.send(Vec::new(), ItemEventBatch::Transfers(chunk.to_vec()))?()?);
        }
        let consumed = [CreateTransferStatus::PendingTransferNotFound, CreateTransferStatus::IdAlreadyFailed]
            .map(ItemStatus::Transfer);
        for (index, result) in item_indexes.into_iter().zip(results) {
            if !consumed.contains(&result.status) {
                let (sent_item, outcome) = &mut items[index];
                *outcome = self.posted_outcome(sent_item)?.unwrap_or(*outcome);
            }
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

    /// Returns the outcome of an item whose id is in use, unless a different event has that id.
    fn posted_outcome(&self, sent_item: &InFlightItem) -> Result<Option<ItemOutcome>, RunError> {
        let item = &sent_item.item;
        let operation = self.planner.loan_command(item, sent_item.id, item.amount);
        let results = self.ledger.send(Vec::new(), ItemEventBatch::LoanEvents(vec![operation]))?()?;
        let result = results.first().expect("a reply has one result per event");
        if result.status.iso_status() != IsoStatus::Settled {
            return Ok(None);
        }
        let transferred_amount = if item.operation == ItemOperation::Disburse {
            item.amount
        } else {
            self.ledger
                .collected(item.loan_id, &[sent_item.id])?
                .collected_amounts
                .into_iter()
                .flatten()
                .sum()
        };
        Ok(Some(ItemOutcome { status: result.status, timestamp: result.timestamp, transferred_amount }))
    }
}
