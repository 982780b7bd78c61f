//! Third parties that cover part of the interest (a subsidy) or of a loss (risk compensation), subject to
//! caps.
//!
//! A subsidy reduces what the borrower owes: the party is billed its share of each instalment's interest,
//! rounded down to the fen, until the borrower's cap is exhausted. A compensation is a share of the amount
//! written off, net of recoveries. The parties pay through the bank's internal accounts; the control accounts
//! show what they were billed.

use crate::money::Money;
use crate::rational::share_of;
use fen_terms::{Day, Percent, Rate, RateBasis};
use num_rational::BigRational;

/// A share of interest that a third party pays.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Subsidy {
    /// The client-defined id of the party that pays the subsidy.
    pub party: u128,
    /// The subsidy in percentage points per year.
    pub points: Percent,
    /// The subsidy's maximum share of the contractual interest, in per cent.
    pub share_max: Percent,
    /// The subsidy cap per borrower across all loans of the product; `None` for no cap.
    pub borrower_max: Option<Money>,
}

/// A share of a loss that a third party compensates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compensation {
    /// The client-defined id of the party that pays the compensation.
    pub party: u128,
    /// The share, in per cent.
    pub share: Percent,
    /// The compensation cap per loan; `None` for no cap.
    pub loan_max: Option<Money>,
}

/// The days of a period for which interest is charged.
#[derive(Clone, Copy)]
pub(crate) enum ChargedDays {
    /// Interest is charged for the whole period, on the scheduled principal.
    All,
    /// Interest is charged for the days before this one. Principal that was paid in advance bears no interest.
    Before(Day),
}

impl Subsidy {
    /// Returns the fraction of interest that the party pays at a given rate.
    pub(crate) fn subsidised_fraction(&self, rate: Rate, year_days: u64) -> BigRational {
        let percent = |percent: Percent| crate::rational::ratio(percent.numerator(), percent.denominator());
        let days = match rate.basis {
            RateBasis::Annual => 1,
            RateBasis::Daily => year_days,
        };
        let annual = percent(rate.percent) * crate::rational::ratio(days, 1);
        if rate.percent.is_zero() {
            return crate::rational::ratio(0, 1);
        }
        (percent(self.points) / annual).min(percent(self.share_max) / crate::rational::ratio(100, 1))
    }
}

impl Compensation {
    /// Returns the amount billed for a loss.
    pub(crate) fn amount_for_loss(&self, loss: Money) -> Money {
        let part = share_of(loss.clamp_to_non_negative(), self.share);
        self.loan_max.map_or(part, |cap| part.min(cap))
    }
}
