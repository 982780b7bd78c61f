//! Third parties that cover part of the interest (a subsidy) or of a loss (risk compensation), subject to
//! caps.
//!
//! A subsidy reduces what the borrower owes: the party is billed its share of each instalment's interest,
//! rounded down to the fen, until the borrower's cap is exhausted. A compensation is a share of the amount
//! written off, net of recoveries. The parties pay through the bank's internal accounts; the control accounts
//! show what they were billed.

use super::accrual;
use super::lifecycle::LoanLifecycle;
use super::money::Money;
use super::row::RowKind;
use super::share::share_of;
use crate::behaviour::Behaviour;
use fen_terms::{Day, Percent, Rate, RateBasis};
use num_rational::BigRational;

/// A share of interest that a third party pays.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Subsidy {
    /// The client-defined id of the paying party.
    pub party: u128,
    /// The subsidy in percentage points per year.
    pub points: Percent,
    /// The maximum share of the contractual interest, in per cent.
    pub share_max: Percent,
    /// The cap per borrower across all loans of the product; `None` for no cap.
    pub borrower_max: Option<Money>,
}

/// A share of a loss that a third party compensates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compensation {
    /// The client-defined id of the paying party.
    pub party: u128,
    /// The share, in per cent.
    pub share: Percent,
    /// The cap per loan; `None` for no cap.
    pub loan_max: Option<Money>,
}

impl Subsidy {
    /// Returns the fraction of interest that the party pays at a given rate.
    pub(super) fn fraction(&self, rate: Rate, year_days: u64) -> BigRational {
        let percent = |percent: Percent| accrual::ratio(percent.numerator(), percent.denominator());
        let days = match rate.basis {
            RateBasis::Annual => 1,
            RateBasis::Daily => year_days,
        };
        let annual = percent(rate.percent) * accrual::ratio(days, 1);
        if rate.percent.is_zero() {
            return accrual::ratio(0, 1);
        }
        (percent(self.points) / annual).min(percent(self.share_max) / accrual::ratio(100, 1))
    }
}

impl Compensation {
    /// Returns the amount billed for a loss.
    pub(super) fn of(&self, loss: Money) -> Money {
        let part = share_of(loss.or_zero(), self.share);
        self.loan_max.map_or(part, |cap| part.min(cap))
    }
}

impl LoanLifecycle<'_> {
    /// Assigns each row the subsidised part of its interest, in due date order, up to the loan's allowance.
    /// Interest that the borrower has already paid stays paid.
    pub(super) fn subsidise(&mut self) {
        let Some(subsidy) = self.contract.subsidy else { return };
        let fraction = subsidy.fraction(self.terms.rate, self.contract.terms.day_count.year_days());
        let mut remaining_cap = self.contract.subsidy_room;
        for row in &mut self.rows {
            if row.kind != RowKind::Prepayment {
                let unpaid_interest =
                    row.due.interest - row.paid.interest - row.waived.interest - row.written_off.interest;
                row.subsidised =
                    part_of(row.due.interest, &fraction).min(remaining_cap).min(unpaid_interest).or_zero();
            }
            remaining_cap -= row.subsidised;
        }
    }

    /// Returns the part of the borrower's cap that this loan reserves: its scheduled subsidy up to any
    /// write-off. Under earlier behaviour versions, a loan reserves the maximum that it could ever claim.
    pub(super) fn subsidy_reserved(&self) -> Money {
        let is_capped = self.contract.subsidy.is_some_and(|subsidy| subsidy.borrower_max.is_some());
        if !is_capped || self.contract.behaviour < Behaviour::FIFTH {
            return self.contract.subsidy_room;
        }
        let until = self.written_off_on.unwrap_or(Day::MAX);
        self.rows.iter().filter(|row| row.due_on <= until).map(|row| row.subsidised).sum()
    }

    /// Returns the subsidy on interest that is about to be paid, given the subsidy already used by earlier
    /// rows.
    pub(super) fn subsidy_on(&self, interest: Money, rows_before: usize) -> Money {
        let Some(subsidy) = self.contract.subsidy else { return Money::ZERO };
        let fraction = subsidy.fraction(self.terms.rate, self.contract.terms.day_count.year_days());
        let used: Money = self.rows.iter().take(rows_before).map(|row| row.subsidised).sum();
        part_of(interest, &fraction).min(self.contract.subsidy_room - used).or_zero()
    }
}

fn part_of(interest: Money, fraction: &BigRational) -> Money {
    accrual::round_down(&(accrual::exact(interest.or_zero()) * fraction))
}
