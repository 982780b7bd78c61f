//! The state that planning reads: the book, overlaid with the effects of the earlier events of an open chain.
//!
//! A chain is atomic. Its events are planned in order against a [`PlannedChainChanges`] that holds the effects of
//! the preceding ones, and are posted only after the last one is planned. Nothing is therefore ever rolled back.

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::accounts::index_to_slot;
use crate::context::CommandContext;
use crate::customer::Customer;
use crate::home::{Home, customer_id_of, home};
use crate::payment::pendings::Pending;
use crate::payment::plan::{AccountPlan, BalanceEffect, TransferPlan};
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp, TransferId};
use crate::restriction::register::AccountRestrictions;
use crate::transfer::{Transfer, TransferFlags};
use fen_loans::money::Money;
use std::collections::BTreeMap;

/// The changes that the planned events of the open chain would make.
#[derive(Clone, Default)]
pub(crate) struct PlannedChainChanges {
    accounts: BTreeMap<AccountSlot, Account>,
    opened_accounts: BTreeMap<AccountId, AccountSlot>,
    limits: BTreeMap<AccountSlot, Amount>,
    pub(in crate::payment) journal_records: BTreeMap<TransferId, Transfer>,
    pendings: BTreeMap<TransferId, Pending>,
    resolving_transfers: BTreeMap<TransferId, Transfer>,
    /// Account restrictions, including the spending of the planned events.
    restrictions: BTreeMap<AccountSlot, AccountRestrictions>,
    customers: BTreeMap<u128, Customer>,
    /// The net amount that the planned events repay on each account's takings loans, and whether any is a refund.
    takings_loan_repayments: BTreeMap<AccountSlot, (Money, bool)>,
    last_account_timestamp: Timestamp,
    last_transfer_timestamp: Timestamp,
}

impl PlannedChainChanges {
    /// Makes a planned account visible to later events of the chain.
    pub(crate) fn add_planned_account(&mut self, book: &Book, plan: &AccountPlan) -> AccountSlot {
        let slot = index_to_slot(book.accounts.len().saturating_add(self.opened_accounts.len()));
        self.opened_accounts.insert(plan.account.id, slot);
        let mut account = plan.account;
        if !plan.limit.is_zero() {
            account.flags = account.flags.with(AccountFlags::HAS_LIMIT);
        }
        let customers = &book.account_restrictions.customers;
        if book.behaviour().applies_customer_record_to_new_accounts()
            && home(account.id) != Home::Everywhere
            && let Some(existing) = customers.owner_of(account.id)
        {
            account.flags = account.flags.with(AccountFlags::RESTRICTED);
            let planned =
                self.customers.entry(customer_id_of(account.id)).or_insert_with(|| existing.clone());
            planned.accounts.insert(slot);
        }
        self.accounts.insert(slot, account);
        self.limits.insert(slot, plan.limit);
        self.last_account_timestamp = plan.account.timestamp;
        slot
    }

    /// Counts a planned transfer's spending in the same way as posting will.
    fn add_planned_spending(&mut self, book: &Book, plan: &TransferPlan) {
        let pending_id = plan.record.ended_pending_id();
        let reserved = self.pendings.get(&pending_id).or_else(|| book.pendings.get(pending_id));
        let Some(change) = book.spending_change(plan, reserved) else { return };
        if let Some(account_restrictions) = book.account_restrictions.get(change.account_slot) {
            self.restrictions
                .entry(change.account_slot)
                .or_insert_with(|| account_restrictions.clone())
                .record_spending(&change);
        }
        if change.is_to_other_customer
            && let Some(existing) = book.account_restrictions.customers.owner_of(change.account)
        {
            let number = customer_id_of(change.account);
            self.customers.entry(number).or_insert_with(|| existing.clone()).record_spending_change(&change);
        }
    }

    /// Makes a repayment from a sale, or its refund if negative, visible to later events of the chain.
    pub(crate) fn record_takings_repayment(&mut self, book: &Book, slot: AccountSlot, amount: Money) {
        let account = self.accounts.entry(slot).or_insert_with(|| *book.accounts.get(slot));
        BalanceEffect::Post.apply_to_debit_account(account, amount.clamp_to_non_negative().to_amount());
        BalanceEffect::Post.apply_to_credit_account(account, (-amount).clamp_to_non_negative().to_amount());
        let (repaid, has_refund) = self.takings_loan_repayments.entry(slot).or_default();
        *repaid += amount;
        *has_refund |= amount < Money::ZERO;
    }

    /// Returns the net repayment of an account's takings loans in the chain, and whether it has a refund.
    pub(crate) fn planned_takings_repayment(&self, slot: AccountSlot) -> (Money, bool) {
        self.takings_loan_repayments.get(&slot).copied().unwrap_or_default()
    }

    /// Makes a planned transfer visible to later events of the chain.
    pub(crate) fn add_planned_transfer(&mut self, book: &Book, plan: &TransferPlan) {
        let account = |overlay: &Self, slot| match overlay.accounts.get(&slot) {
            Some(account) => *account,
            None => *book.accounts.get(slot),
        };
        let has_restrictions =
            account(self, plan.spending_account()).flags.contains(AccountFlags::RESTRICTED);
        if has_restrictions && book.behaviour().counts_chain_members_sequentially() {
            self.add_planned_spending(book, plan);
        }
        let mut debit = account(self, plan.debit);
        let mut credit = account(self, plan.credit);
        plan.effect.apply_to_debit_account(&mut debit, plan.record.amount);
        plan.effect.apply_to_credit_account(&mut credit, plan.record.amount);
        self.accounts.insert(plan.debit, debit);
        self.accounts.insert(plan.credit, credit);
        self.journal_records.insert(plan.record.id, plan.record);
        self.last_transfer_timestamp = plan.record.timestamp;
        if plan.record.flags.contains(TransferFlags::PENDING) {
            self.pendings.insert(plan.record.id, plan.build_pending());
        }
        if !plan.record.ended_pending_id().is_zero() {
            self.pendings.remove(&plan.record.pending_id);
            self.resolving_transfers.insert(plan.record.pending_id, plan.record);
        }
    }
}

/// The state of a pending transfer.
pub(crate) enum PendingState<'a> {
    /// The funds are still reserved.
    Open(&'a Pending),
    /// The pending transfer was resolved by this post, void or expiry.
    Resolved(&'a Transfer),
}

/// A read view of the book, the command's context, and the open chain.
#[derive(Clone, Copy)]
pub(crate) struct PlanningView<'a> {
    pub(crate) book: &'a Book,
    pub(crate) context: &'a CommandContext<'a>,
    pub(crate) planned_chain_changes: Option<&'a PlannedChainChanges>,
}

impl<'a> PlanningView<'a> {
    #[inline]
    pub(crate) fn slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        if let Some(overlay) = self.planned_chain_changes
            && let Some(slot) = overlay.opened_accounts.get(&id)
        {
            return Some(*slot);
        }
        self.book.accounts.slot_of(id)
    }

    #[inline]
    pub(crate) fn account(&self, slot: AccountSlot) -> &'a Account {
        if let Some(overlay) = self.planned_chain_changes
            && let Some(account) = overlay.accounts.get(&slot)
        {
            return account;
        }
        self.book.accounts.get(slot)
    }

    /// Returns an account's spending rule and holds.
    pub(crate) fn restrictions_of(&self, slot: AccountSlot) -> Option<&'a AccountRestrictions> {
        let planned = self.planned_chain_changes.and_then(|overlay| overlay.restrictions.get(&slot));
        planned.or_else(|| self.book.account_restrictions.get(slot))
    }

    /// Returns the account's customer, if the customer has a record.
    pub(crate) fn customer_of(&self, account: AccountId) -> Option<&'a Customer> {
        let planned =
            self.planned_chain_changes.and_then(|overlay| overlay.customers.get(&customer_id_of(account)));
        planned.or_else(|| self.book.account_restrictions.customers.owner_of(account))
    }

    /// Returns the limit of an account that has one.
    #[cold]
    pub(crate) fn account_limit(&self, slot: AccountSlot) -> Amount {
        match self.planned_chain_changes.and_then(|overlay| overlay.limits.get(&slot)) {
            Some(limit) => *limit,
            None => self.book.accounts.limit(slot),
        }
    }

    /// Returns whether an account is known not to have been opened with this non-zero limit.
    #[cold]
    pub(crate) fn was_not_opened_with_limit(&self, limit: Amount, slot: AccountSlot) -> bool {
        match self.planned_chain_changes.and_then(|overlay| overlay.limits.get(&slot)) {
            Some(opening_limit) => *opening_limit != limit,
            None => self.book.accounts.was_not_opened_with_limit(limit, slot),
        }
    }

    /// Returns the record with this id, however old: a transfer or a burned id marker. Also returns an
    /// in-flight cross-shard payment, which will get a record.
    #[inline(always)]
    pub(crate) fn find_record(&self, id: TransferId) -> Option<&'a Transfer> {
        if let Some(overlay) = self.planned_chain_changes
            && let Some(record) = overlay.journal_records.get(&id)
        {
            return Some(record);
        }
        match self.book.journal_tail.find(id) {
            Some(record) => Some(record),
            None => match self.book.pendings.find_in_flight_payment(id) {
                Some(outgoing) => Some(&outgoing.transfer),
                None => self.context.prefetch.find_record(id),
            },
        }
    }

    /// Returns the record that a post or void refers to. Like [`PlanningView::find_record`], but includes transfers
    /// that are pending or were pending when the command started, so that storage need not prefetch them.
    pub(crate) fn find_reservation_record(&self, id: TransferId) -> Option<&'a Transfer> {
        if let Some(open) = self.find_open_pending(id) {
            return Some(&open.transfer);
        }
        self.find_record(id)
            .or_else(|| self.book.ended_pendings.get(&id))
            .or_else(|| self.book.pendings.get(id).map(|pending| &pending.transfer))
    }

    /// Returns the open pending transfer with this id.
    pub(crate) fn find_open_pending(&self, id: TransferId) -> Option<&'a Pending> {
        let Some(overlay) = self.planned_chain_changes else { return self.book.pendings.get(id) };
        match overlay.pendings.get(&id) {
            Some(pending) => Some(pending),
            None if overlay.resolving_transfers.contains_key(&id) => None,
            None => self.book.pendings.get(id),
        }
    }

    /// Returns the state of the pending transfer with this id.
    pub(crate) fn pending_state(&self, id: TransferId) -> PendingState<'a> {
        if let Some(pending) = self.find_open_pending(id) {
            return PendingState::Open(pending);
        }
        let in_chain = self.planned_chain_changes.and_then(|overlay| overlay.resolving_transfers.get(&id));
        let resolved = in_chain
            .or_else(|| self.book.journal_tail.resolution(id))
            .or_else(|| self.context.prefetch.resolving_transfer(id));
        PendingState::Resolved(
            resolved.expect("a pending transfer is either open or has a resolution record"),
        )
    }

    /// Returns the post, void or expiry that resolved a pending transfer.
    pub(crate) fn resolving_transfer(&self, id: TransferId) -> Option<&'a Transfer> {
        let in_chain = self.planned_chain_changes.and_then(|overlay| overlay.resolving_transfers.get(&id));
        in_chain
            .or_else(|| self.book.journal_tail.resolution(id))
            .or_else(|| self.context.prefetch.resolving_transfer(id))
    }

    pub(crate) fn last_account_timestamp(&self) -> Timestamp {
        let planned =
            self.planned_chain_changes.map_or(Timestamp::ZERO, |overlay| overlay.last_account_timestamp);
        self.book.accounts.last_timestamp().max(planned)
    }

    pub(crate) fn last_transfer_timestamp(&self) -> Timestamp {
        let planned =
            self.planned_chain_changes.map_or(Timestamp::ZERO, |overlay| overlay.last_transfer_timestamp);
        self.book.journal_tail.last_transfer_timestamp().max(planned)
    }

    pub(crate) fn has_account_timestamp(&self, timestamp: Timestamp) -> bool {
        let planned = self.planned_chain_changes.is_some_and(|overlay| {
            overlay
                .opened_accounts
                .values()
                .any(|slot| overlay.accounts.get(slot).is_some_and(|a| a.timestamp == timestamp))
        });
        planned || self.book.accounts.has_timestamp(timestamp)
    }

    pub(crate) fn has_transfer_timestamp(&self, timestamp: Timestamp) -> bool {
        let planned = self.planned_chain_changes.is_some_and(|overlay| {
            overlay.journal_records.values().any(|record| record.timestamp == timestamp)
        });
        planned
            || self.book.journal_tail.has_timestamp(timestamp)
            || self.context.prefetch.has_timestamp(timestamp)
    }
}
