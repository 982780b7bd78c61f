//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::accruing::Accrued;
use crate::terms::ReversedPayment;
use crate::{AccrualCalculator, BalancesByTier, DepositStatus, DepositTerms, EarnedInPeriod, RunningDeposit};
use fen_terms::Day;
use std::borrow::Cow;

#[doc(hidden)]
impl crate::ReversedPayment {
    pub fn moved(&self, on: Day) -> i128 {
        self.net_amount_on(on)
    }
}

#[doc(hidden)]
impl BalancesByTier {
    pub fn is_nothing(&self) -> bool {
        self.is_zero()
    }
}

#[doc(hidden)]
impl AccrualCalculator<'_> {
    pub fn shares(&self, balance: i128, day: Day) -> BalancesByTier {
        self.split_by_tier(balance, day)
    }

    pub fn earned_by(&self, balances: &[(Day, i128)], from: Day, to: Day) -> Accrued {
        self.earned_by_account(balances, from, to)
    }

    pub fn goes_on_as(&self, later: &DepositTerms, today: Day) -> bool {
        self.is_unaffected_by(later, today)
    }

    pub fn goes_on_from(&self, posted_on: Day) -> Day {
        self.first_unposted_day(posted_on)
    }
}

#[doc(hidden)]
impl RunningDeposit<'_> {
    pub fn earned_apart(
        &self,
        from: Day,
        to: Day,
        is_full_period: bool,
        balances: &[(Day, i128)],
    ) -> Result<EarnedInPeriod, DepositStatus> {
        self.credit_and_overdraft_interest(from, to, is_full_period, balances)
    }
}

#[doc(hidden)]
impl DepositTerms {
    pub fn since_opening(&self, opened_on: Day) -> Cow<'_, DepositTerms> {
        self.with_dated_introductory_rates(opened_on)
    }

    pub fn check_end(&self) -> Result<(), DepositStatus> {
        self.check_withdrawal_and_maturity_terms()
    }

    pub fn has_later_fields(&self) -> bool {
        self.has_extended_fields()
    }

    pub fn has_first_rates(&self, opened_on: Day, today: Day) -> bool {
        self.is_in_introductory_period(opened_on, today)
    }
}

#[doc(hidden)]
impl ReversedPayment {
    pub fn since(&self) -> Day {
        self.disregarded_from()
    }
}
