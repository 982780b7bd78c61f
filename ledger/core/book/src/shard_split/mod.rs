//! Splits a book of which another shard has a copy. After the shard split, each copy serves only its own
//! customers.
//!
//! The other shard's data is frozen: its accounts are not found, its reservations do not expire, and its
//! loans are excluded from the calendar, limits and accrual totals. The book thus stays internally
//! consistent, and reports omit the other shard's customers. `packing` reduces the memory that it takes.
//!
//! **Invariants.** A product's accrued but unbilled interest on both shards together equals the amount before
//! the split. The interest that the moving loans have accrued by the business date is rounded once and moves
//! with them. The same holds for deposits.
//!
//! Shard identity is deliberately not handled here. See the cluster's `slot_ownership`.

mod packing;

use crate::account::AccountFlags;
use crate::home::{Home, ShardSplitSide, Slots, home};
use crate::index::to_usize;
use crate::quantity::{AccountId, AccountSlot};
use crate::{Book, ProductNumber};
use fen_deposits::{AccrualCalculator, Accrued};
use fen_loans::money::Money;
use fen_loans::unbilled::{ProductUnbilledInterest, UnbilledAccrual};
use std::collections::BTreeMap;

impl Book {
    /// Exposes only the accounts in the first set of slots, and expires only the reservations decided by the
    /// second set. Both sets are derived from the shard's state and are set again after a restart.
    pub fn set_visible_and_owned_slots(&mut self, visible: &Slots, deciding: &Slots) {
        self.accounts.served_hash_slots = Some(Box::new(*visible));
        self.pendings.set_owned_slots(deciding);
    }

    /// Returns whether this book posts the interest, charges and sweep of an account's deposit.
    ///
    /// Every shard has a copy of a deposit on one of the bank's own accounts. It belongs to the same shard as the
    /// account's debts, and only that shard's part of the balance earns interest.
    pub(crate) fn serves_deposit_of(&self, account_id: AccountId) -> bool {
        if home(account_id) == Home::Everywhere && self.behaviour().runs_bank_deposits_on_one_shard() {
            return self.serves_claims_of(account_id);
        }
        self.accounts.serves(account_id)
    }

    /// Returns whether an account has a hold, or a spending rule that transfers its remainder. Both depend on the
    /// balance, so only one shard may keep that balance after a split.
    pub fn has_restriction_on_balance(&self, slot: AccountSlot) -> bool {
        self.account_restrictions.get(slot).is_some_and(|restrictions| {
            !restrictions.holds.is_empty()
                || restrictions.rule.as_ref().is_some_and(|rule| rule.rest_to.is_some())
        })
    }

    /// Adjusts the holds and spending rules of the bank's own accounts in the new shard's copy, before their
    /// balances are drained.
    ///
    /// Holds that the parent's funds cover stay with those funds only. Other holds also apply to the new shard's
    /// part: they block future credits, or the account could be overdrawn there. The allowance of a rule with a
    /// cumulative limit stays with the parent, so the copy of such a rule allows no payment. Queued remainders
    /// stay with the parent, too.
    pub fn split_bank_account_restrictions(&mut self) {
        let accounts = &self.accounts;
        self.account_restrictions
            .cross_shard_remainders
            .retain(|_, payment| home(accounts.get_copy(payment.from).id) != Home::Everywhere);
        for slot in (0..u32::try_from(self.accounts.len()).unwrap_or(u32::MAX)).map(AccountSlot::new) {
            let Some(restrictions) = self.account_restrictions.get(slot) else { continue };
            let account = self.accounts.get_copy(slot);
            if home(account.id) != Home::Everywhere {
                continue;
            }
            let funds = account
                .credits_posted
                .saturating_sub(account.debits_posted)
                .saturating_sub(account.debits_pending);
            let held = restrictions.total_held();
            let are_holds_covered = account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
                && !account.flags.contains(AccountFlags::CLOSED)
                && held != u128::MAX
                && held <= funds.get();
            self.update_account_restrictions(slot, |restrictions| {
                if are_holds_covered {
                    restrictions.holds.clear();
                }
                if let Some(rule) = &mut restrictions.rule
                    && (rule.day_max.is_some() || rule.total_max.is_some() || rule.payments_max.is_some())
                {
                    rule.payments_max = Some(0);
                }
            });
        }
    }

    /// Leaves the remainder of a bank account without a debit limit to the first shard. A split before behaviour
    /// version 6 copies the balance of such an account with its rule, so every shard would pay the same funds.
    pub(crate) fn discard_copied_bank_account_remainders(&mut self) {
        for slot in (0..u32::try_from(self.accounts.len()).unwrap_or(u32::MAX)).map(AccountSlot::new) {
            if self.account_restrictions.get(slot).is_some() && self.has_copied_bank_balance(slot) {
                self.account_restrictions.update_restrictions(slot, |restrictions| {
                    if let Some(rule) = &mut restrictions.rule {
                        rule.rest_to = None;
                    }
                });
            }
        }
        let mut queued = core::mem::take(&mut self.account_restrictions.cross_shard_remainders);
        queued.retain(|_, payment| !self.has_copied_bank_balance(payment.from));
        self.account_restrictions.cross_shard_remainders = queued;
    }

    /// Returns whether this is a new shard's part of a bank account that a split before version 6 does not drain.
    fn has_copied_bank_balance(&self, slot: AccountSlot) -> bool {
        let account = self.accounts.get_copy(slot);
        home(account.id) == Home::Everywhere
            && !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && !self.serves_claims_of(account.id)
    }

    /// Separates the loans of the moving customers from all others, in a single pass.
    pub fn split_loans(&mut self, moving: &Slots, side: ShardSplitSide) {
        self.credit_decisions.apply_shard_split(moving, side);
        if side == ShardSplitSide::Child && self.behaviour().limits_sandboxes_across_shards() {
            self.credit_decisions.reset_approval_totals();
        }
        let Self { loans, accounts, .. } = self;
        let today = loans.today();
        let mut moved: BTreeMap<ProductNumber, ProductUnbilledInterest> = BTreeMap::new();
        for slot in loans.register.slots() {
            let record = *loans.register.record(slot);
            let moves = moving.contains_account(accounts.get(record.account).id);
            let leaves = match side {
                ShardSplitSide::Parent => moves || record.has_moved_to_other_shard(),
                ShardSplitSide::Child => !moves,
            };
            if !moves && leaves == record.has_moved_to_other_shard() {
                continue;
            }
            let (_, unbilled) = loans.posted_position_and_accrual(slot, accounts);
            let product_id = loans.register.agreement(slot).product_id;
            if moves {
                moved.entry(product_id).or_default().replace_accrual(&UnbilledAccrual::default(), &unbilled);
            }
            if leaves == record.has_moved_to_other_shard() {
                continue;
            }
            loans.register.records.get_mut(to_usize(slot)).mark_moved_to_other_shard(leaves);
            let product_entry =
                loans.products.get_mut(&product_id).expect("a loan's product must be in the catalog");
            let zero = UnbilledAccrual::default();
            let (before, after) = if leaves { (&unbilled, &zero) } else { (&zero, &unbilled) };
            product_entry.unbilled_interest.replace_accrual(before, after);
            let borrowers = loans.register.update_indexes(slot, &record, accounts);
            product_entry.exposure +=
                loans.register.record(slot).principal_towards_limits() - record.principal_towards_limits();
            let count = product_entry.borrower_count.checked_add_signed(borrowers);
            product_entry.borrower_count = count.expect("a removed borrower must have been counted");
        }
        for (id, product_entry) in &mut loans.products {
            let moved_share = moved.get(id).map_or(Money::ZERO, |accruals| accruals.accrued_as_of(today));
            let accruals = &mut product_entry.unbilled_interest;
            let total = accruals.posted + accruals.posted_for_moved_loans;
            accruals.posted = match side {
                ShardSplitSide::Parent => accruals.posted - moved_share,
                ShardSplitSide::Child => moved_share,
            };
            accruals.posted_for_moved_loans = total - accruals.posted;
        }
        self.split_deposits(moving, side);
        let is_parent = side == ShardSplitSide::Parent;
        self.adjust_collections_after_split(is_parent);
        self.receivables.divide_discounts_for_shard_split(
            |debtor| moving.contains_account(debtor),
            is_parent,
            today.number(),
        );
    }

    /// Separates the deposits of the moving customers from all others. Their accrued interest and their
    /// sweeps move with them.
    pub(crate) fn split_deposits(&mut self, moving: &Slots, side: ShardSplitSide) {
        let today = self.loans.today();
        let mut moved: BTreeMap<u32, Accrued> = BTreeMap::new();
        let indices = 0..u32::try_from(self.deposits.records.len()).unwrap_or(u32::MAX);
        for index in indices {
            let owner = self.accounts.get(self.deposits.record(index).account).id;
            if moving.contains_account(owner) && self.deposits.earns_interest_on(index, today) {
                let group = self.deposits.accrual_group_of(index);
                let (terms, from) =
                    (self.deposits.terms_since_opening(index), self.deposits.accrues_from(index));
                let earned = AccrualCalculator { terms: &terms }.earned_by_account(
                    &self.balances_earning_agreed_interest(index, today),
                    from,
                    today,
                );
                moved.entry(group).or_default().add(&earned, true);
            }
        }
        let posted = core::mem::take(&mut self.deposits.accruals.posted_by_group);
        let mut retained = BTreeMap::new();
        for (group, (payable, receivable)) in posted {
            let accruing = AccrualCalculator { terms: &self.deposits.accrual_product(group).terms };
            let moved_share = moved.get(&group).map_or((0, 0), |earned| accruing.in_minor_units(earned));
            let part = match side {
                ShardSplitSide::Parent => {
                    (payable.saturating_sub(moved_share.0), receivable.saturating_sub(moved_share.1))
                }
                ShardSplitSide::Child => moved_share,
            };
            retained.insert(group, part);
        }
        self.deposits.reset_accruals();
        self.deposits.accruals.posted_by_group = retained;
        if self.behaviour().discards_sweeps_of_other_shards() {
            let is_parent = side == ShardSplitSide::Parent;
            self.discard_sweeps_of_other_shards(|_, source| moving.contains_account(source) == is_parent);
        }
    }
}
