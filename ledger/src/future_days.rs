//! Keeps day-end from closing days after today, and a new ledger's first loan or deposit from starting it on such a day.
//! The business date never moves back, so a mistyped year would be permanent.
//!
//! The book has no clock, so the check runs where a request is admitted, before it is logged. Replay never runs it.
//! Today is the date in the time zone of the process: `TZ`, or else the machine's.

use crate::error::InvalidRequest;
use fen_book::BusinessDate;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_terms::Day;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The environment variable whose value `1` has the effect of [`allow_future_days`].
pub const ALLOW_FUTURE_VARIABLE: &str = "FEN_ALLOW_FUTURE";

static IS_ALLOWED: LazyLock<AtomicBool> =
    LazyLock::new(|| std::env::var_os(ALLOW_FUTURE_VARIABLE).is_some_and(|value| value == "1").into());

/// Permits this process to close days after today, in its own ledgers and through its cluster clients. It is meant
/// for tests and simulations.
pub fn allow_future_days() {
    IS_ALLOWED.store(true, Ordering::Relaxed);
}

/// Returns whether this process may close days after today.
pub fn are_future_days_allowed() -> bool {
    IS_ALLOWED.load(Ordering::Relaxed)
}

/// Checks that this process may close the days up to and including `through`.
///
/// # Errors
/// Returns [`InvalidRequest::FutureDay`] for a day after today, unless future days are allowed.
pub fn check_day_to_close(through: BusinessDate) -> Result<(), InvalidRequest> {
    if are_future_days_allowed() { Ok(()) } else { check_day_at(through, &jiff::ZonedDateTime::now()) }
}

/// Checks the dates of operations, any of which would become the business date of a ledger that has none.
///
/// # Errors
/// Returns [`InvalidRequest::FutureFirstDate`] for a day after today, unless future days are allowed. The caller ignores
/// it if the ledger has a business date, because the book then checks the operations against that.
pub fn check_first_date(dates: impl Iterator<Item = BusinessDate>) -> Result<(), InvalidRequest> {
    match dates.filter(|date| !date.is_zero()).max().map(check_day_to_close) {
        Some(Err(InvalidRequest::FutureDay { through, today })) => {
            Err(InvalidRequest::FutureFirstDate { first: through, today })
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the dates of the deposit openings. No other agreement operation sets a business date.
pub fn deposit_opening_dates(operations: &[AgreementOperation]) -> impl Iterator<Item = BusinessDate> {
    let openings =
        operations.iter().filter(|operation| matches!(operation.act, AgreementAction::OpenDeposit { .. }));
    openings.map(|operation| operation.effective_on)
}

fn check_day_at(through: BusinessDate, now: &jiff::ZonedDateTime) -> Result<(), InvalidRequest> {
    let (month, day) = (now.month().cast_unsigned(), now.day().cast_unsigned());
    let today = Day::from_ymd(now.year().into(), month.into(), day.into()).unwrap_or(Day::MAX);
    if through.get() <= today.number() {
        return Ok(());
    }
    Err(InvalidRequest::FutureDay { through: through.day().unwrap_or(Day::MAX), today })
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::tz::{TimeZone, offset};

    #[test]
    fn today_is_the_local_date() {
        // 23:00 UTC on 2026-01-04 is 07:00 on the next day in Shanghai.
        let now = jiff::Timestamp::from_second(1_767_567_600).unwrap();
        let may_close = |day, hours| {
            let through = BusinessDate::new(Day::parse(day).unwrap().number());
            check_day_at(through, &now.to_zoned_datetime(TimeZone::fixed(offset(hours)))).is_ok()
        };
        assert!(may_close("2026-01-04", 0) && !may_close("2026-01-05", 0));
        assert!(may_close("2026-01-05", 8) && !may_close("2026-01-06", 8));
    }
}
