//! Amortisation of disbursement fees.
//!
//! The fee of a draw is held in suspense and becomes income at each month-end, in proportion to the
//! principal-days of the schedule at the time of the draw. It therefore raises the loan's yield evenly. Later
//! changes to the schedule do not change the amortisation.
//!
//! | event | the unearned part |
//! |---|---|
//! | full repayment, negotiated settlement, sale | becomes income |
//! | non-accrual | is earned no faster than the principal is repaid |
//! | charge-off, write-off | reduces the loss |

mod lifecycle;

use super::money::Money;
use super::rational::{integer_to_rational, money_to_rational, round_down};
use fen_terms::Day;
use num_rational::BigRational;
use num_traits::Zero;

/// The fee of one draw, and the scheduled principal over which it is earned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct FeeAmortisation {
    fee: Money,
    drawn_on: Day,
    /// The principal of each instalment after the draw, with its due date.
    instalments: Vec<(Day, Money)>,
}

impl FeeAmortisation {
    /// Returns the part of the fee that is not earned by the start of a day.
    fn unearned_fee_on(&self, day: Day) -> Money {
        let principal_days = |from: Day| -> BigRational {
            let weight = |(due_on, principal): &(Day, Money)| {
                money_to_rational(*principal) * integer_to_rational(from.days_until(*due_on).max(0))
            };
            self.instalments.iter().map(weight).sum()
        };
        let total = principal_days(self.drawn_on);
        if total.is_zero() {
            return Money::ZERO;
        }
        round_down(&(money_to_rational(self.fee) * principal_days(day.max(self.drawn_on)) / total))
    }
}
