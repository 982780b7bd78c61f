//! Periods that are closed to value dates (a month, a quarter or a business year), and `fen gl reopen`.

use super::ChartArguments;
use crate::argument_error::ArgumentError;
use crate::exit::{Exit, Failure};
use crate::ids::parse_month;
use crate::order::{print_outcome, submit_account_action};
use clap::Args;
use fen_accounting::business_year::BusinessYear;
use fen_book::agreement::command::AgreementAction;
use fen_terms::Day;

/// A month, a quarter or a year.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ReportPeriod {
    /// The business year that begins in a calendar year.
    Year(i32),
    /// A month or a quarter.
    MonthOrQuarter {
        /// The first day.
        first: Day,
        /// The last day.
        last: Day,
    },
    /// A business year specified by its first and last month.
    BusinessYearByMonths(BusinessYear),
}

impl ReportPeriod {
    /// Parses `2026`, `2026-11`, `2026-Q4` or `2026-04..2027-03`.
    pub(super) fn parse(text: &str) -> Result<Self, ArgumentError> {
        let invalid = || ArgumentError::ReportPeriod { text: text.to_owned() };
        if let Some((from, to)) = text.split_once("..") {
            let ((first, _), (_, last)) =
                parse_month(from).ok().zip(parse_month(to).ok()).ok_or_else(invalid)?;
            return if first < last {
                Ok(Self::BusinessYearByMonths(BusinessYear { first_day: first, last_day: last }))
            } else {
                Err(invalid())
            };
        }
        let Some((year, part)) = text.split_once('-') else {
            return text.parse().map(Self::Year).map_err(|_| invalid());
        };
        if let Some(quarter) = part.strip_prefix(['Q', 'q']) {
            let quarter: u32 =
                quarter.parse().ok().filter(|quarter| (1..=4).contains(quarter)).ok_or_else(invalid)?;
            let first = year.parse().ok().and_then(|year| Day::from_ymd(year, quarter * 3 - 2, 1));
            let first = first.ok_or_else(invalid)?;
            let last = first.plus_months(3).and_then(|next| next.plus_days(-1)).ok_or_else(invalid)?;
            return Ok(Self::MonthOrQuarter { first, last });
        }
        let (first, last) = parse_month(text).map_err(|_| invalid())?;
        Ok(Self::MonthOrQuarter { first, last })
    }

    /// Returns the first and last day of the period, given the month in which business years begin.
    pub(super) fn first_and_last_day(self, year_start_month: u32) -> Result<(Day, Day), Failure> {
        match self {
            Self::Year(year) => {
                let BusinessYear { first_day: first, last_day: last } =
                    BusinessYear::starting_in(year, year_start_month)?;
                Ok((first, last))
            }
            Self::MonthOrQuarter { first, last }
            | Self::BusinessYearByMonths(BusinessYear { first_day: first, last_day: last }) => {
                Ok((first, last))
            }
        }
    }
}

/// Reopen a closed month, quarter or year, and all later ones, to backdated entries.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl reopen 2026-11 --data ./books
  fen gl reopen 2026-04..2027-03 --data ./books
  fen gl reopen 2026-Q4 --endpoint 127.0.0.1:7001 --certificates fen-dev

If roles are enforced, this needs maker-checker approval: `fen approve`. Entries do not change, and business days stay closed.
Exit codes: 0 reopened, 1 the period was not closed.")]
pub(super) struct ReopenPeriodArguments {
    /// The period, such as 2026-11, 2026-Q4 or 2026.
    #[arg(value_name = "PERIOD", value_parser = ReportPeriod::parse)]
    period: ReportPeriod,
    #[command(flatten)]
    charted: ChartArguments,
}

/// Runs `fen gl reopen`.
pub(super) fn reopen_period(arguments: &ReopenPeriodArguments, json: bool) -> Result<Exit, Failure> {
    // Only a year depends on the chart, which specifies its first month.
    let needs_chart = matches!(arguments.period, ReportPeriod::Year(_)) && arguments.charted.chart.exists();
    let year_start_month = if needs_chart { arguments.charted.read()?.fiscal_year_start_month } else { 1 };
    let (first, _) = arguments.period.first_and_last_day(year_start_month)?;
    let connection = arguments.charted.books.open()?;
    let outcome =
        submit_account_action(connection.as_ref(), 0, AgreementAction::ReopenPeriod { from: first })?;
    print_outcome(
        &outcome,
        &[],
        &translate!("cli-gl-value-dates-from-onwards-are-accepted-again", first),
        json,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn months_quarters_and_years_are_parsed() {
        let days = |text| {
            ReportPeriod::parse(text)
                .map(|period| period.first_and_last_day(1).unwrap())
                .map(|(first, last)| format!("{first} {last}"))
        };
        assert_eq!(days("2026-02").unwrap(), "2026-02-01 2026-02-28");
        assert_eq!(days("2026-Q4").unwrap(), "2026-10-01 2026-12-31");
        assert_eq!(days("2026").unwrap(), "2026-01-01 2026-12-31");
        assert_eq!(days("2026-04..2027-03").unwrap(), "2026-04-01 2027-03-31");
        let from_april = ReportPeriod::parse("2026").unwrap().first_and_last_day(4).unwrap();
        assert_eq!(from_april, ["2026-04-01", "2027-03-31"].map(|day| Day::parse(day).unwrap()).into());
        for text in ["2027-03..2026-04", "2026-13", "2026-Q5", "2026-Q0", "November", "2026-11-01", ""] {
            assert!(ReportPeriod::parse(text).unwrap_err().to_string().contains("2026-Q4"), "{text}");
        }
    }
}
