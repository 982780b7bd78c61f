//! The income that a loan has earned by a date: interest once it is billed or paid, and fees and penalties once
//! they are charged.

use super::LoanLifecycle;
use crate::money::{Money, Parts};
use crate::row::ScheduleRow;
use fen_terms::Day;

/// The recognised interest of a row, and the parts of it that are unpaid, waived and written off.
pub(crate) struct RecognisedInterest {
    pub(crate) earned: Money,
    pub(crate) unpaid: Money,
    pub(crate) waived: Money,
    pub(crate) written_off: Money,
}

/// Returns a row's recognised interest; see [`RecognisedInterest`].
pub(crate) fn recognised_interest(row: &ScheduleRow, until: Day) -> RecognisedInterest {
    let (paid, waived) = (row.paid.interest, row.waived.interest);
    if row.due_on <= until {
        RecognisedInterest {
            earned: row.due.interest,
            unpaid: row.outstanding().interest,
            waived,
            written_off: row.written_off.interest,
        }
    } else {
        RecognisedInterest { earned: paid + waived, unpaid: Money::ZERO, waived, written_off: Money::ZERO }
    }
}

/// Returns a loan's income up to a date: interest billed or paid, and fees and penalties charged.
pub(crate) fn income_earned_until(state: &LoanLifecycle<'_>, until: Day) -> Parts {
    let interest = state.rows.iter().map(|row| recognised_interest(row, until).earned).sum();
    let due: Parts = state.rows.iter().map(|row| row.due).sum();
    let deferred = fees_deferred(state, until);
    Parts {
        principal: Money::ZERO,
        interest,
        fees: due.fees - deferred.0 - deferred.1,
        penalties: due.penalties,
    }
}

pub(crate) fn fees_deferred(state: &LoanLifecycle<'_>, until: Day) -> (Money, Money) {
    state
        .rows
        .iter()
        .map(|row| row.fees_deferred(until))
        .fold((Money::ZERO, Money::ZERO), |sum, row| (sum.0 + row.0, sum.1 + row.1))
}

/// Returns the amount billed to the subsidy provider for the interest of rows due by a date.
pub(crate) fn subsidy_billed_until(state: &LoanLifecycle<'_>, until: Day) -> Money {
    state.rows.iter().filter(|row| row.due_on <= until).map(|row| row.subsidised).sum()
}
