//! Posts changes of takings loans and of provision relief to a product's control accounts.

use crate::account::AccountFlags;
use crate::bank_ids::bank_generated_transfer_id;
use crate::loan::loans::Loans;
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::takings::TakingsLoan;
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::quantity::{AccountSlot, Code, Timestamp};
use crate::restriction::register::AccountRestrictions;
use crate::transfer::{Transfer, TransferFlags};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::{Position, Role, write_legs_for_change};
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_terms::Day;

/// Totals below this value cannot overflow from any posting.
pub(super) const OVERFLOW_SAFE_TOTAL_MAX: u128 = 1 << 120;

/// The details of a posting other than its change to the control accounts.
#[derive(Clone, Copy)]
pub(crate) struct PostingDetails {
    /// The customer's account and the amount debited (positive) or credited (negative).
    pub(crate) external_account_change: Option<(AccountSlot, Money)>,
    /// The part of the debit that was counted as the customer's spending. The first transfer records it for a reversal.
    pub(crate) counted_spending: u64,
    pub(crate) transfer_code: u16,
    /// The day as of which the loan is evaluated.
    pub(crate) evaluation_date: Day,
    /// The timestamp that immediately precedes the posting's first transfer.
    pub(crate) preceding_timestamp: Timestamp,
}

impl Loans {
    /// Returns a takings loan's own product version, and the one whose provision rates apply to it.
    pub(crate) fn own_and_current_product(&self, loan: &TakingsLoan) -> (&Product, &Product) {
        let own = self.product_at_version(loan.product_id, loan.product_version);
        (own, self.product(loan.product_id).filter(|_| self.behaviour.dates_product_rates()).unwrap_or(own))
    }
}

impl Book {
    /// Returns whether an account's totals are too far from overflow for any microfinance posting to reach it.
    pub(super) fn has_overflow_safe_totals(&self, slot: AccountSlot) -> bool {
        let account = self.accounts.get(slot);
        [account.debits_posted, account.debits_pending, account.credits_posted, account.credits_pending]
            .iter()
            .all(|total| total.get() < OVERFLOW_SAFE_TOTAL_MAX)
    }

    /// Returns the balance that is neither reserved nor held, treating the amount `released` as no longer held. The
    /// overdraft limit and a remainder that is queued for another shard are not included, and a closed account has no free funds.
    pub(crate) fn unencumbered_balance(&self, slot: AccountSlot, released: Money) -> Money {
        let account = self.accounts.get(slot);
        if account.flags.contains(AccountFlags::CLOSED) || !self.has_overflow_safe_totals(slot) {
            return Money::ZERO;
        }
        let held = self.account_restrictions.get(slot).map_or(0, AccountRestrictions::total_held);
        let held = held.saturating_sub(released.to_amount().get());
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let debits = debits.saturating_add(self.queued_remainder_amount(slot));
        Money::from_minor(account.credits_posted.get().saturating_sub(debits).saturating_sub(held))
    }

    /// Posts a change as one linked chain and returns the last timestamp used. The caller has checked that
    /// the customer's account can take it.
    pub(crate) fn post_to_control_accounts(
        &mut self,
        (product_id, loan_id): (ProductNumber, LoanNumber),
        change: &Position,
        details: PostingDetails,
    ) -> Timestamp {
        // Day-end evaluates a loan as of the next day, but posts on the day that it closes.
        let is_booking_date = self.behaviour().dates_microfinance_postings_when_booked();
        let value_date =
            details.evaluation_date.min(if is_booking_date { self.loans.today() } else { Day::MAX });
        let versions = self.loans.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        // Add the change to `settled`, so that the audit of the loan register expects it in the control accounts.
        versions.third_party_settlements.add(change);
        let ledger = versions.current().ledger;
        let mut buffer = core::mem::take(&mut self.leg_buffer);
        write_legs_for_change(
            &versions.control_account_slots,
            change,
            details.external_account_change,
            &mut buffer,
        );
        let chain_start_timestamp = details.preceding_timestamp.plus(1);
        let mut timestamp = details.preceding_timestamp;
        for (index, leg) in buffer.iter().enumerate() {
            timestamp = timestamp.plus(1);
            let is_last = index.saturating_add(1) == buffer.len();
            let record = Transfer {
                id: bank_generated_transfer_id(timestamp),
                debit_account_id: self.accounts.get(leg.debit).id,
                credit_account_id: self.accounts.get(leg.credit).id,
                amount: leg.amount.to_amount(),
                user_data_128: loan_id.get(),
                user_data_64: if index == 0 { details.counted_spending } else { 0 },
                user_data_32: value_date.number().cast_unsigned(),
                ledger,
                code: Code::new(details.transfer_code),
                flags: if is_last { TransferFlags::NONE } else { TransferFlags::LINKED },
                timestamp,
                ..Transfer::default()
            };
            let (debit, credit, spending_kind) =
                (leg.debit, leg.credit, SpendingKind::Exempt(Timestamp::ZERO));
            self.post_transfer(&TransferPlan {
                record,
                debit,
                credit,
                chain_start_timestamp,
                effect: BalanceEffect::Post,
                spending_kind,
            });
        }
        self.leg_buffer = buffer;
        timestamp
    }

    /// Adjusts the posting of a loan event for its provision relief. Returns the reduction of the
    /// relief, which [`Book::record_relief_reduction`] records once the event is posted.
    pub(crate) fn adjust_for_provision_relief(&self, id: LoanNumber, change: &mut Position) -> Money {
        let provision = || {
            if let Some(key) = self.served_takings_loan(id) {
                return self.microfinance.loan(key).provision;
            }
            let posted = self
                .loans
                .register
                .slot_of(id)
                .map(|slot| self.loans.posted_position_and_accrual(slot, &self.accounts));
            posted.map_or(Money::ZERO, |(position, _)| -position[Role::Provision])
        };
        self.microfinance.reduce_provision_release_by_relief(id, change, &provision)
    }

    pub(crate) fn record_relief_reduction(
        &mut self,
        product_id: ProductNumber,
        id: LoanNumber,
        reduction: Money,
    ) {
        if reduction.is_zero() {
            return;
        }
        self.microfinance.reduce_provision_relief(id, reduction);
        let versions = self.loans.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        versions.third_party_settlements[Role::Provision] -= reduction;
        versions.third_party_settlements[Role::ProvisionExpense] += reduction;
    }

    /// Changes a takings loan, posts the difference in its position and updates everything that depends on
    /// it. Returns the last timestamp used.
    pub(super) fn update_and_post_takings_loan(
        &mut self,
        key: TakingsLoanKey,
        details: PostingDetails,
        change: &dyn Fn(&mut TakingsLoan),
    ) -> Timestamp {
        let loan = self.microfinance.loan(key);
        let own = self.loans.product_at_version(loan.product_id, loan.product_version);
        let (before, arrears) = (loan.ledger_position(own), loan.open_arrears());
        let last = self.post_takings_loan(key, &before, details, change);
        self.record_takings_notices(key, arrears, last);
        last
    }

    /// Like [`Book::update_and_post_takings_loan`], given the position that was posted before.
    pub(super) fn post_takings_loan(
        &mut self,
        key: TakingsLoanKey,
        before: &Position,
        details: PostingDetails,
        change: &dyn Fn(&mut TakingsLoan),
    ) -> Timestamp {
        let account = self.microfinance.account_mut(key.0);
        let loan = &mut account.loans[key.1];
        let (woke_on, provision_before) = (loan.next_processing_day, loan.provision);
        change(loan);
        let (own, current) = self.loans.own_and_current_product(loan);
        loan.update_fee_and_provision(details.evaluation_date, own, current);
        let (ids, next_processing_day) = ((loan.product_id, loan.id), loan.next_processing_day);
        let mut difference = loan.ledger_position(own).since(before);
        let repaid =
            details.external_account_change.map_or(Money::ZERO, |(_, amount)| amount.clamp_to_non_negative());
        account.update_repayment_intervals(details.preceding_timestamp, repaid);
        self.microfinance.move_in_day_end_schedule(key, woke_on, next_processing_day);
        let relief = self
            .microfinance
            .reduce_provision_release_by_relief(ids.1, &mut difference, &|| provision_before);
        self.microfinance.reduce_provision_relief(ids.1, relief);
        let last = self.post_to_control_accounts(ids, &difference, details);
        self.update_security(ids.1);
        last
    }
}
