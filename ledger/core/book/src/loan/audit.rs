//! Reconciles loans with control accounts: each loan's posted position must match its events, the positions
//! must sum to the product's position, and that must match the product's control accounts.
//!
//! The audit has two parts, because folding a loan's events costs about ten times as much as reading its
//! summary. The sums are checked at a single point in time. Each loan is checked against its events
//! independently, so loans can be audited in batches while commands continue in between.

use super::loans::Loans;
use super::parallel::{FOLDS_PER_THREAD_MIN, map_parts};
use super::register::LoanSlot;
use crate::ProductNumber;
use crate::accounts::Accounts;
use crate::index::to_usize;
use core::ops::Range;
use fen_loans::control::{Position, Role, control_account};
use fen_loans::money::Money;
use fen_loans::unbilled::{ProductUnbilledInterest, UnbilledAccrual};
use fen_terms::Day;
use num_traits::Zero;
use std::collections::BTreeMap;

/// The fewest loans whose sum is worth a thread.
const LOANS_PER_THREAD_MIN: usize = 20_000;

/// Totals over a product's loans.
#[derive(Default)]
struct ProductLoanTotals {
    posted_position: Position,
    exposure: Money,
    /// The number of borrowers with a list of open loans. `borrower_list_principal` is the total principal of those loans.
    borrower_count: u32,
    borrower_list_principal: Money,
    unbilled_interest: ProductUnbilledInterest,
}

impl ProductLoanTotals {
    fn merge(&mut self, other: &Self) {
        self.posted_position.add(&other.posted_position);
        self.exposure += other.exposure;
        self.borrower_count = self.borrower_count.saturating_add(other.borrower_count);
        self.borrower_list_principal += other.borrower_list_principal;
        self.unbilled_interest.merge(&other.unbilled_interest);
    }
}

impl Loans {
    /// Returns a message for each discrepancy. Empty if everything reconciles.
    pub fn audit(&self, accounts: &Accounts) -> Vec<String> {
        let mut errors = self.audit_sums(accounts);
        errors.extend(self.audit_loan_states(accounts, 0, u32::MAX));
        errors
    }

    /// Returns a message for each total that does not reconcile. Commands are blocked while this runs, so it
    /// uses all CPUs.
    pub fn audit_sums(&self, accounts: &Accounts) -> Vec<String> {
        let mut errors = Vec::new();
        let mut sums = self.totals_by_product(accounts);
        for (id, shelf) in &self.products {
            let ProductLoanTotals {
                posted_position: mut sum,
                exposure,
                borrower_count,
                borrower_list_principal,
                unbilled_interest,
            } = sums.remove(id).unwrap_or_default();
            if exposure != shelf.exposure
                || borrower_list_principal != exposure
                || borrower_count != shelf.borrower_count
            {
                errors.push(format!("product {id}: exposure does not match its loans"));
            }
            let stored = &shelf.unbilled_interest;
            if (&unbilled_interest.groups_by_rate, unbilled_interest.recognised_early)
                != (&stored.groups_by_rate, stored.recognised_early)
            {
                errors
                    .push(format!("product {id}: unbilled interest of its loans does not match its totals"));
            }
            sum[Role::InterestAccrued] += stored.posted + stored.posted_for_moved_loans;
            sum[Role::InterestIncome] -= stored.posted + stored.posted_for_moved_loans;
            for role in Role::ALL {
                let control_balance = control_account_balance(accounts, *id, *role);
                if sum[*role] != shelf.posted_position[*role]
                    || control_balance
                        != Some(
                            sum[*role] + shelf.third_party_settlements[*role] + shelf.migration_offset[*role],
                        )
                {
                    let name = role.name();
                    errors.push(format!(
                        "product {id}: loans total {:?} in {name}, but the control account holds \
                         {control_balance:?}",
                        sum[*role]
                    ));
                }
            }
        }
        errors
    }

    /// Returns the loan totals for each product.
    fn totals_by_product(&self, accounts: &Accounts) -> BTreeMap<ProductNumber, ProductLoanTotals> {
        let sum = |part: Range<usize>| {
            self.totals_for_loans(self.register.slots().take(part.end).skip(part.start), accounts)
        };
        let mut sums = BTreeMap::new();
        for (id, other) in map_parts(0..self.register.len(), LOANS_PER_THREAD_MIN, sum).into_iter().flatten()
        {
            sums.entry(id).or_insert_with(ProductLoanTotals::default).merge(&other);
        }
        sums
    }

    fn totals_for_loans(
        &self,
        slots: impl Iterator<Item = LoanSlot>,
        accounts: &Accounts,
    ) -> BTreeMap<ProductNumber, ProductLoanTotals> {
        let mut sums: BTreeMap<ProductNumber, ProductLoanTotals> = BTreeMap::new();
        for slot in slots {
            let record = self.register.record(slot);
            let (posted, unbilled) = self.posted_position_and_accrual(slot, accounts);
            let sum = sums.entry(self.register.agreement(slot).product_id).or_default();
            sum.posted_position.add(&posted);
            sum.exposure += record.principal_towards_limits();
            if !record.has_moved_to_other_shard() {
                sum.unbilled_interest.replace_accrual(&UnbilledAccrual::default(), &unbilled);
            }
            // Count each borrower's list once, at its first loan.
            if record.principal_towards_limits().is_positive()
                && self.register.is_first_in_borrower_list(slot, accounts)
            {
                let borrower = self.register.borrower(slot, accounts);
                sum.borrower_count = sum.borrower_count.saturating_add(1);
                sum.borrower_list_principal +=
                    self.register.principal_owed_by(borrower, accounts).unwrap_or_default();
            }
        }
        sums
    }

    /// Returns a loan's posted position and unbilled interest without folding its events, unless it is retired.
    pub(crate) fn posted_position_and_accrual(
        &self,
        slot: LoanSlot,
        accounts: &Accounts,
    ) -> (Position, UnbilledAccrual) {
        let Some(mut run) = self.register.compact_loan(slot) else {
            if let Some(results) = self.register.expanded_loans.get(&slot) {
                return (results.posted_position(), results.unbilled_interest.clone());
            }
            let loan = self.loan_at(slot, accounts);
            return (loan.posted_position, loan.unbilled_interest);
        };
        let posted = run.control_account_position();
        // During day-end, a loan may be ahead of the business date.
        run.advance_to(self.today().max(self.register.record(slot).position_date()));
        (posted, run.unbilled_accrual())
    }

    /// Refolds up to `count` loans, starting at `first` in creation order, and reports those that do not
    /// match their events.
    pub fn audit_loan_states(&self, accounts: &Accounts, first: u32, count: u32) -> Vec<String> {
        self.check_each(first, count, |slot| self.audit_loan(slot, accounts))
    }

    /// Returns what a check finds in up to `count` loans. Those that moved to another shard are checked there.
    pub(super) fn check_each<T: Send>(
        &self,
        first: u32,
        count: u32,
        check: impl Fn(LoanSlot) -> Option<T> + Sync,
    ) -> Vec<T> {
        let check_part = |part: Range<usize>| -> Vec<T> {
            let slots = self.register.slots().take(part.end).skip(part.start);
            slots.filter(|slot| !self.register.has_moved_to_other_shard(*slot)).filter_map(&check).collect()
        };
        let end = to_usize(first.saturating_add(count)).min(self.register.len());
        map_parts(to_usize(first)..end, FOLDS_PER_THREAD_MIN, check_part).into_iter().flatten().collect()
    }

    fn audit_loan(&self, slot: LoanSlot, accounts: &Accounts) -> Option<String> {
        let (loan, record) = (self.loan_at(slot, accounts), self.register.record(slot));
        let as_of = self.today().max(record.position_date());
        let outlook = self.evaluate_as_posted(&loan, as_of);
        let mut unbilled = loan.unbilled_interest.clone();
        let compact = self.register.compact_loan(slot).map(|mut run| {
            run.advance_to(as_of);
            unbilled = run.unbilled_accrual();
            run.state
        });
        // After a behaviour upgrade, the next day-end reposts the loan. See `schedule_funder_reallocation`.
        let is_repost_pending = compact.is_none()
            && !loan.behaviour.separates_funder_interest()
            && self.behaviour.separates_funder_interest();
        // A pending repricing brings the loan's next processing day forward. The earlier day remains even if a later
        // product version withdraws the repricing.
        let wakes_in_time = |next_processing_day| {
            let (expected, stored) = (
                self.processing_day_with_repricing(slot, next_processing_day, accounts),
                record.next_processing_day(),
            );
            let is_early = stored.is_some_and(|stored| expected.is_none_or(|expected| stored < expected));
            stored == expected || (is_early && self.may_reprice(slot))
        };
        let is_consistent = outlook.as_ref().is_ok_and(|outlook| {
            outlook.position == loan.posted_position
                && (wakes_in_time(outlook.next_processing_day) || is_repost_pending)
                && outlook.compact_state == compact
        });
        if !is_consistent {
            return Some(format!("loan {}: posted position does not match its events", loan.id));
        }
        let accrual_matches = outlook
            .is_ok_and(|outlook| are_accruals_equivalent(&outlook.unbilled_interest, &unbilled, as_of));
        let message = || {
            format!(
                "loan {}: interest accrued according to its events does not match its product's totals",
                loan.id
            )
        };
        (!accrual_matches).then(message)
    }
}

/// Returns whether two representations of a loan's unbilled interest give the same amount on two sample days.
/// They may consist of different balances and rates.
fn are_accruals_equivalent(one: &UnbilledAccrual, other: &UnbilledAccrual, as_of: Day) -> bool {
    let mut difference = ProductUnbilledInterest::default();
    difference.replace_accrual(one, other);
    let is_zero_after =
        |days| difference.exact_accrued_as_of(as_of.plus_days(days).unwrap_or(as_of)).is_zero();
    difference.is_idle() || [1, 11].into_iter().all(is_zero_after)
}

/// Returns debits minus credits of a control account, whose turnover may exceed the bounds of a single loan.
fn control_account_balance(accounts: &Accounts, product: ProductNumber, role: Role) -> Option<Money> {
    let account = accounts.get(accounts.slot_of(control_account(product, role))?);
    let debits = i128::try_from(account.debits_posted.get()).ok()?;
    let credits = i128::try_from(account.credits_posted.get()).ok()?;
    Some(Money::new(debits.checked_sub(credits)?))
}
