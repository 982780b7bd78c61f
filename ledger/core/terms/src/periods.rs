//! The periods of a loan: their start and end dates, and how each is counted.
//!
//! Due dates are the anchor + k periods, clamped to the end of the month and never chained. The anchor is
//! `first_due_on` if specified, otherwise `disbursed_on`. A first period that is then longer or shorter than
//! a regular one is not charged as a full period: it accrues the day count's fraction of a year.

use crate::day::{Day, DueDays, Period, PeriodUnit};
use crate::day_count::{Share, actual_days, days_in_thirty_day_months, whole_months};
use crate::terms::{PERIODS_MAX, Terms, TermsStatus, Timing};

/// One period: the days for which an instalment charges interest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Span {
    /// The first day that accrues interest.
    pub from: Day,
    /// The due date, which accrues interest in the next period.
    pub due: Day,
    /// The regular period that it is charged as under per-period accrual; `None` if it is longer or shorter.
    pub charged: Option<Period>,
    /// Its length in days when months count as 30 days.
    pub thirty_days: Share,
}

impl Span {
    /// Returns the actual number of days.
    pub fn days(&self) -> u64 {
        actual_days(self.from, self.due)
    }

    /// Creates a regular period.
    fn regular_period(from: Day, due: Day, period: Period) -> Span {
        let thirty_days = match period.unit {
            PeriodUnit::Month => Share { numerator: u64::from(period.every) * 30, denominator: 1 },
            PeriodUnit::Day | PeriodUnit::Week => Share { numerator: actual_days(from, due), denominator: 1 },
        };
        Span { from, due, charged: Some(period), thirty_days }
    }

    /// Creates an irregular period, longer or shorter than a regular one.
    fn irregular_period(from: Day, due: Day, unit: Option<PeriodUnit>) -> Span {
        let thirty_days = match unit {
            Some(PeriodUnit::Month) | None => days_in_thirty_day_months(from, due),
            Some(PeriodUnit::Day | PeriodUnit::Week) => {
                Share { numerator: actual_days(from, due), denominator: 1 }
            }
        };
        Span { from, due, charged: None, thirty_days }
    }

    /// Creates the first period of a loan. It is regular if it is exactly one period long, measured from
    /// either end.
    fn first_period(from: Day, due: Day, period: Period) -> Span {
        let backwards = match period.unit {
            PeriodUnit::Month => due.plus_months(i32::from(period.every).saturating_neg()),
            PeriodUnit::Day => due.plus_days(-i64::from(period.every)),
            PeriodUnit::Week => due.plus_days(-7 * i64::from(period.every)),
        };
        if from.plus_periods(period, 1) == Some(due) || backwards == Some(from) {
            Span::regular_period(from, due, period)
        } else {
            Span::irregular_period(from, due, Some(period.unit))
        }
    }

    /// Creates a period between explicit due dates. If no period is specified, a whole number of months is
    /// charged as such.
    fn between_due_dates(from: Day, due: Day, period: Option<Period>) -> Span {
        let irregular_period = Span::irregular_period(from, due, period.map(|period| period.unit));
        let charged_as = period.or_else(|| match whole_months(from, due) {
            (months, 0, _) if months > 0 => {
                Some(Period { unit: PeriodUnit::Month, every: u16::try_from(months).ok()? })
            }
            _ => None,
        });
        Span { charged: charged_as, ..irregular_period }
    }
}

/// Returns all periods of a loan in order; there is at least one.
///
/// # Errors
/// Returns the first applicable status if there are no due dates or they are out of order.
pub fn spans(terms: &Terms) -> Result<Vec<Span>, TermsStatus> {
    match &terms.timing {
        Timing::Regular { periods, period, first_due_on } => {
            regular_spans(terms.disbursed_on, *periods, *period, *first_due_on)
        }
        Timing::Dates { due_dates, period } => spans_from_due_dates(terms.disbursed_on, due_dates, *period),
    }
}

fn regular_spans(
    disbursed_on: Day,
    periods: u16,
    period: Period,
    first_due_on: Option<Day>,
) -> Result<Vec<Span>, TermsStatus> {
    if periods == 0 || periods > PERIODS_MAX {
        return Err(TermsStatus::PeriodsOutOfRange);
    }
    if period.every == 0 {
        return Err(TermsStatus::PeriodMustNotBeZero);
    }
    if first_due_on.is_some_and(|first| first <= disbursed_on) {
        return Err(TermsStatus::FirstDueMustFollowDisbursement);
    }
    let mut from = disbursed_on;
    let mut due_days =
        first_due_on.into_iter().chain(DueDays::after(first_due_on.unwrap_or(disbursed_on), period));
    let mut spans = Vec::with_capacity(periods.into());
    for index in 0..periods {
        let due = due_days.next().ok_or(TermsStatus::DueDateOutOfRange)?;
        spans.push(if index == 0 {
            Span::first_period(from, due, period)
        } else {
            Span::regular_period(from, due, period)
        });
        from = due;
    }
    Ok(spans)
}

fn spans_from_due_dates(
    disbursed_on: Day,
    due_dates: &[Day],
    period: Option<Period>,
) -> Result<Vec<Span>, TermsStatus> {
    if due_dates.is_empty() || due_dates.len() > usize::from(PERIODS_MAX) {
        return Err(TermsStatus::PeriodsOutOfRange);
    }
    if period.is_some_and(|period| period.every == 0) {
        return Err(TermsStatus::PeriodMustNotBeZero);
    }
    let mut from = disbursed_on;
    let mut spans = Vec::with_capacity(due_dates.len());
    for (index, due) in due_dates.iter().enumerate() {
        if *due <= from {
            return Err(TermsStatus::DueDatesMustRise);
        }
        let mut span = Span::between_due_dates(from, *due, period);
        if let (0, Some(period)) = (index, period) {
            span.charged = Span::first_period(from, *due, period).charged;
        }
        spans.push(span);
        from = *due;
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MONTHLY: Period = Period { unit: PeriodUnit::Month, every: 1 };

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    fn due_days(spans: &[Span]) -> Vec<String> {
        spans.iter().map(|span| span.due.to_string()).collect()
    }

    #[test]
    fn due_dates_are_calculated_from_the_anchor() {
        let spans = regular_spans(parse_day("2024-01-31"), 3, MONTHLY, None).unwrap();
        assert_eq!(due_days(&spans), ["2024-02-29", "2024-03-31", "2024-04-30"]);
        assert!(spans.iter().all(|span| span.charged == Some(MONTHLY)));
        assert!(
            spans.iter().all(|span| (span.thirty_days.numerator, span.thirty_days.denominator) == (30, 1))
        );
    }

    #[test]
    fn first_due_on_is_the_new_anchor() {
        let spans =
            regular_spans(parse_day("2024-01-31"), 3, MONTHLY, Some(parse_day("2024-02-29"))).unwrap();
        assert_eq!(due_days(&spans), ["2024-02-29", "2024-03-29", "2024-04-29"]);
        assert_eq!(spans[0].charged, Some(MONTHLY), "one month, clamped");
        let spans =
            regular_spans(parse_day("2023-02-28"), 2, MONTHLY, Some(parse_day("2023-03-31"))).unwrap();
        assert_eq!(spans[0].charged, Some(MONTHLY), "one month back from the anchor, clamped");
        let spans =
            regular_spans(parse_day("2024-01-01"), 2, MONTHLY, Some(parse_day("2024-02-15"))).unwrap();
        assert_eq!(due_days(&spans), ["2024-02-15", "2024-03-15"]);
        assert_eq!((spans[0].charged, spans[1].charged), (None, Some(MONTHLY)));
        assert_eq!(
            (spans[0].thirty_days.numerator, spans[0].thirty_days.denominator),
            (30 * 29 + 14 * 30, 29)
        );
    }

    #[test]
    fn periods_of_days_and_weeks_count_actual_days() {
        let thirty = Period { unit: PeriodUnit::Day, every: 30 };
        let spans = regular_spans(parse_day("2024-02-01"), 1, thirty, None).unwrap();
        assert_eq!((spans[0].days(), spans[0].thirty_days.numerator), (30, 30));
    }

    #[test]
    fn explicit_due_dates_are_charged_as_whole_months() {
        let spans = spans_from_due_dates(
            parse_day("2024-01-31"),
            &[parse_day("2024-02-29"), parse_day("2024-04-30")],
            None,
        )
        .unwrap();
        assert_eq!(spans[0].charged, Some(MONTHLY));
        // 29 February to 30 April is not a whole number of months.
        assert_eq!(spans[1].charged, None);
        let spans = spans_from_due_dates(
            parse_day("2024-01-01"),
            &[parse_day("2024-02-03"), parse_day("2024-03-01")],
            Some(MONTHLY),
        )
        .unwrap();
        assert_eq!((spans[0].charged, spans[1].charged), (None, Some(MONTHLY)));
    }

    #[test]
    fn invalid_periods_are_rejected() {
        let start = parse_day("2024-01-01");
        let zero = Period { unit: PeriodUnit::Day, every: 0 };
        assert_eq!(regular_spans(start, 0, MONTHLY, None), Err(TermsStatus::PeriodsOutOfRange));
        assert_eq!(regular_spans(start, 1_201, MONTHLY, None), Err(TermsStatus::PeriodsOutOfRange));
        assert_eq!(regular_spans(start, 1, zero, None), Err(TermsStatus::PeriodMustNotBeZero));
        assert_eq!(
            regular_spans(start, 1, MONTHLY, Some(start)),
            Err(TermsStatus::FirstDueMustFollowDisbursement)
        );
        assert_eq!(
            regular_spans(parse_day("2200-12-01"), 1, MONTHLY, None),
            Err(TermsStatus::DueDateOutOfRange)
        );
        let huge = Period { unit: PeriodUnit::Month, every: u16::MAX };
        assert_eq!(regular_spans(start, 1_200, huge, None), Err(TermsStatus::DueDateOutOfRange));
        assert_eq!(spans_from_due_dates(start, &[], None), Err(TermsStatus::PeriodsOutOfRange));
        assert_eq!(spans_from_due_dates(start, &[start], None), Err(TermsStatus::DueDatesMustRise));
    }
}
