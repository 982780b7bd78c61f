//! Ensures that an item that is reported as unpaid never posts.
//!
//! Cancelling a file leaves its items' ids unused, and so do most rejections of a loan event, so another run or a
//! delayed request could still post the item. The run therefore consumes the item's ids, each with a void of a
//! reservation that does not exist. If an id is in use by then, the ledger determines the outcome.
//!
//! **Limits.** No id is consumed for an item without a customer's account, whose void would need every shard.

use super::collect::is_insufficient_funds;
use super::{InFlightItem, RunContext, RunError};
use crate::item::{AMOUNT_DUE_SENTINEL, ItemOperation, PaymentItem};
use crate::ledger::{ItemEventBatch, PaymentLedger};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use fen_book::home::{Home, home};
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, CreateTransferStatus};
use std::collections::BTreeMap;

/// The maximum number of loans in one lookup.
const LOANS_PER_LOOKUP_MAX: usize = 256;

fn is_customer_account(account: u128) -> bool {
    account != 0 && matches!(home(AccountId::new(account)), Home::Slot(_))
}

/// Returns the account whose shard stores an item's id, or zero for the loan's own account.
fn specified_account(item: &PaymentItem) -> u128 {
    match item.operation {
        ItemOperation::Transfer if !is_customer_account(item.debit_account_id) => item.credit_account_id,
        ItemOperation::Transfer | ItemOperation::Repay => item.debit_account_id,
        ItemOperation::Disburse => item.credit_account_id,
    }
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether an outcome ends a loan item that is not paid in full, so that the run must consume its ids.
    pub(super) fn may_post_later(&self, item: &PaymentItem, outcome: &ItemOutcome) -> bool {
        let is_rejected = matches!(outcome.status, ItemStatus::Loan(_))
            && outcome.status.iso_status() == IsoStatus::Rejected
            // Insufficient funds consume only the id that was sent.
            && (!is_insufficient_funds(outcome.status) || self.has_collection_attempts(item));
        (is_rejected || matches!(outcome.status, ItemStatus::NothingDue | ItemStatus::PartiallyCollected))
            && !self.has_ended()
    }

    /// Consumes the ids of unpaid loan items, and corrects the outcomes of those that were posted in the meantime.
    pub(super) fn finalise_loan_outcomes(
        &self,
        items: &mut [(InFlightItem, ItemOutcome)],
    ) -> Result<(), RunError> {
        let sent_items: Vec<&InFlightItem> = items.iter().map(|(sent_item, _)| sent_item).collect();
        for (index, _) in self.consume_ids(&sent_items)?.into_iter().filter(|(_, is_in_use)| *is_in_use) {
            let (sent_item, outcome) = &mut items[index];
            *outcome = if self.has_collection_attempts(&sent_item.item) {
                self.collected_outcome(sent_item, *outcome)?
            } else {
                self.posted_outcome(sent_item)?.unwrap_or(*outcome)
            };
        }
        Ok(())
    }

    /// Consumes the items' unused ids. Returns the indexes of the items that can no longer post, each with whether one of
    /// its ids is in use.
    pub(super) fn consume_ids(&self, items: &[&InFlightItem]) -> Result<BTreeMap<usize, bool>, RunError> {
        let loan_accounts = self.look_up_loan_accounts(items)?;
        let mut voids = Vec::new();
        let mut item_indexes = Vec::new();
        for (index, sent_item) in items.iter().enumerate() {
            let item = &sent_item.item;
            let account = match specified_account(item) {
                0 => loan_accounts.get(&item.loan_id).copied().unwrap_or_default(),
                specified => specified,
            };
            if is_customer_account(account) {
                for id in self.usable_event_ids(sent_item) {
                    voids.push(ItemCommandBuilder::build_id_consuming_void(id, account, item.ledger));
                    item_indexes.push(index);
                }
            }
        }
        let mut results = Vec::with_capacity(voids.len());
        for chunk in voids.chunks(self.limits.transfers_max) {
            results.extend(self.ledger.send(Vec::new(), ItemEventBatch::Transfers(chunk.to_vec()))?()?);
        }
        let consumed = [CreateTransferStatus::PendingTransferNotFound, CreateTransferStatus::IdAlreadyFailed]
            .map(ItemStatus::Transfer);
        let mut is_in_use = BTreeMap::new();
        for (index, result) in item_indexes.into_iter().zip(results) {
            *is_in_use.entry(index).or_default() |= !consumed.contains(&result.status);
        }
        Ok(is_in_use)
    }

    /// Adds to a repayment's outcome what other runs collected before its ids were consumed.
    fn collected_outcome(
        &self,
        sent_item: &InFlightItem,
        outcome: ItemOutcome,
    ) -> Result<ItemOutcome, RunError> {
        let item = &sent_item.item;
        let collected = self.ledger.collected(item.loan_id, &self.usable_event_ids(sent_item))?;
        let transferred_amount: u128 = collected.collected_amounts.into_iter().flatten().sum();
        if transferred_amount <= outcome.transferred_amount {
            return Ok(outcome);
        }
        let is_paid = if item.amount == AMOUNT_DUE_SENTINEL {
            outcome.status == ItemStatus::NothingDue
        } else {
            transferred_amount >= item.amount
        };
        let status = if is_paid {
            ItemStatus::Loan(LoanStatus::Created.number())
        } else {
            ItemStatus::PartiallyCollected
        };
        Ok(ItemOutcome { status, transferred_amount, ..outcome })
    }

    /// Returns the accounts of the existing loans whose items specify no account, by loan id.
    fn look_up_loan_accounts(&self, items: &[&InFlightItem]) -> Result<BTreeMap<u128, u128>, RunError> {
        let loan_ids: Vec<u128> = items
            .iter()
            .map(|sent_item| &sent_item.item)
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
