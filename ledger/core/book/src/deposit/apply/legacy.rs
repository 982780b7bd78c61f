//! Deposit rules that only the replay of an old log uses. See [`behaviour`](crate::behaviour).

use super::interest::DepositAmountsToPost;
use super::periods::UnpostedInterestPeriod;
use crate::Book;
use crate::deposit::product::{ChargedOverdraftDays, Charges};
use crate::deposit::register::day_from_number;
use crate::quantity::Amount;
use fen_deposits::DepositStatus;
use fen_terms::{Day, Money};

impl Charges {
    /// Returns the number of chargeable payments in a period under the rules before behaviour version 5,
    /// which pool the allowance of all its months.
    pub(super) fn chargeable_payments(&self, months: u32, payments: u32) -> u32 {
        // An account closed before another month begins still gets one month's free payments.
        payments.saturating_sub(u32::from(self.free_payments).saturating_mul(months.max(1)))
    }
}

impl Book {
    /// Calculates only the charges of a savings period. Under the older rules, a balance that is too large
    /// earns no interest but is still charged.
    pub(super) fn calculate_charges_without_interest(
        &self,
        index: u32,
        period: &UnpostedInterestPeriod,
        balances: &[(Day, i128)],
    ) -> (DepositAmountsToPost, Amount) {
        let product = self.deposits.product_version_by_index(period.product_version_index);
        let free = product.terms.overdraft.map_or(Money::ZERO, |overdraft| overdraft.free);
        let days = (period.from, period.to);
        let overdrawn =
            product.charges.overdraft_charges(free, balances, days, &mut ChargedOverdraftDays::default());
        (
            DepositAmountsToPost::default(),
            self.periodic_charges(index, product, days).saturating_add(overdrawn),
        )
    }

    /// Returns the rest of a closed account's time as one period. In version 4 it earns under the newest version of
    /// the product, and before that under the version of the last posting.
    pub(super) fn closing_period_before_v5(
        &self,
        remainder: UnpostedInterestPeriod,
    ) -> UnpostedInterestPeriod {
        let product = self.deposits.product_version_by_index(remainder.product_version_index);
        let newest = self.deposits.current_product_version(product.id);
        let newest = newest.filter(|_| self.behaviour().closes_under_newest_product_version());
        newest.map_or(remainder, |(newest, _)| UnpostedInterestPeriod {
            product_version_index: newest,
            ..remainder
        })
    }

    /// Takes a withdrawal from paid interest at once, instead of tracking that interest by day.
    pub(super) fn withdraw_paid_interest_before_v5(&mut self, index: u32, amount: i128) {
        let paid_interest = self.deposits.record(index).non_earning_interest;
        if paid_interest > 0 && self.withdraws_paid_interest_first(index) {
            self.deposits.record_mut(index).non_earning_interest =
                paid_interest.saturating_sub(paid_interest.min(amount));
        }
    }

    /// Returns the interest of a period as one posting, in which overdraft interest offsets credit interest.
    pub(super) fn net_interest_before_v5(
        &self,
        index: u32,
        period: &UnpostedInterestPeriod,
        balances: &[(Day, i128)],
    ) -> Result<DepositAmountsToPost, DepositStatus> {
        let terms = &self.deposits.product_version_by_index(period.product_version_index).terms;
        let running = self.savings_calculator(terms, day_from_number(self.deposits.record(index).opened_on));
        let earned = running.earned(period.from, period.to, period.scheduled_end.is_some(), balances)?;
        let (interest, tax) = (earned.interest, earned.tax.saturating_neg());
        Ok(DepositAmountsToPost { interest, tax, ..DepositAmountsToPost::default() })
    }
}
