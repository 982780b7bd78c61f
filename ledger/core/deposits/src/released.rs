//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::{Accruing, BalancesByTier, DepositStatus, DepositTerms, EarnedInPeriod, RunningDeposit};
use fen_terms::Day;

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
impl Accruing<'_> {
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
        self.earned_separately(from, to, is_full_period, balances)
    }
}

#[doc(hidden)]
impl DepositTerms {
    pub fn has_later_fields(&self) -> bool {
        self.has_extended_fields()
    }

    pub fn has_first_rates(&self, opened_on: Day, today: Day) -> bool {
        self.has_introductory_rates(opened_on, today)
    }
}
