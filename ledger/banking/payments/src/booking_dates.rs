//! Determines the booking date of items that cannot be booked on their requested date, and the first business
//! date of a new ledger.
//!
//! A ledger has no business date before its first loan or day-end: the first loan sets it. If the rules
//! accept past dates as specified, it is the date of the file's earliest loan, so that later loans wait for
//! their dates instead of being future-dated.

use crate::rules::{PastDatePolicy, PaymentFileRules};
use crate::submission::{FileInspection, Submission};
use fen_book::BusinessDate;
use fen_book::payment_files::BatchFile;
use fen_terms::Day;

/// Items that are not booked on their requested date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RescheduledItems {
    /// The requested date.
    pub requested_on: Day,
    /// The booking date, or `None` if the rules require the items to be rejected.
    pub booked_on: Option<Day>,
    /// The number of items.
    pub item_count: u64,
    /// The reason for the change.
    pub reason: DateShiftReason,
}

fen_terms::named! {
    /// The reason why a booking date is moved.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum DateShiftReason {
        /// The date is in the past.
        Past = "past",
        /// The cut-off time of that day has passed.
        CutOff = "cut_off",
        /// The date is not a business day.
        NonBusinessDay = "day_off",
    }
}

impl DateShiftReason {
    /// Returns a human-readable description.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Past => "that day is in the past",
            Self::CutOff => "the cut-off of that day has passed",
            Self::NonBusinessDay => "that day is not a business day",
        }
    }
}

/// The arrival of a file after the cut-off time or on a non-business day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LateSubmission {
    /// The business date on which the file arrived.
    pub(crate) received_on: Day,
    /// The first day on which items other than instant transfers are executed.
    pub(crate) executes_from: Day,
}

impl LateSubmission {
    /// Returns the arrival of a submitted file, unless all its due items can be executed at once.
    pub(crate) fn from_submission(rules: &PaymentFileRules, submission: &Submission<'_>) -> Option<Self> {
        let executes_from = rules.earliest_business_day(submission.today, submission.local_time);
        (executes_from > submission.today).then_some(Self { received_on: submission.today, executes_from })
    }

    pub(crate) fn encode(self) -> String {
        format!("{} {}", self.received_on, self.executes_from)
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (received_on, executes_from) = text.split_once(' ')?;
        Some(Self { received_on: Day::parse(received_on)?, executes_from: Day::parse(executes_from)? })
    }
}

impl FileInspection {
    /// Adjusts the file for a ledger that has no business date yet.
    #[must_use]
    pub fn for_new_ledger(mut self, rules: &PaymentFileRules) -> Self {
        let loans = |(day, [_, loans]): (&Day, &[u64; 2])| (*loans > 0).then_some(*day);
        let first = self.validation_summary.item_counts_by_date.iter().find_map(loans);
        let first = first.filter(|day| {
            rules.dates.past_date_policy == PastDatePolicy::AsStated
                && is_before_first_item_date(*day, &self.registry_record)
        });
        if let Some(day) = first {
            self.registry_record.first_on = BusinessDate::from(day);
            self.initial_business_date = Some(day);
        }
        self
    }

    /// Returns the groups of items that are not booked on their requested date.
    pub fn rescheduled_items(
        &self,
        rules: &PaymentFileRules,
        submission: &Submission<'_>,
    ) -> Vec<RescheduledItems> {
        let today = self.initial_business_date.unwrap_or(submission.today);
        let earliest = self
            .initial_business_date
            .unwrap_or_else(|| rules.earliest_business_day(submission.today, submission.local_time));
        let holidays = rules.holiday_calendar().unwrap_or_default();
        let mut rescheduled_items = Vec::new();
        for (&requested_on, &[transfers, loans]) in &self.validation_summary.item_counts_by_date {
            let rolled = holidays.rolled(requested_on);
            let booked_on = rolled.max(earliest);
            let is_past = rolled < today;
            let reason = if is_past {
                DateShiftReason::Past
            } else if rolled > requested_on {
                DateShiftReason::NonBusinessDay
            } else {
                DateShiftReason::CutOff
            };
            // A loan that is valued from its own date is never moved, regardless of when it is entered.
            let keeps_day = is_past && rules.dates.past_date_policy == PastDatePolicy::AsStated;
            let item_count = if keeps_day { transfers } else { transfers + loans };
            let instant =
                self.validation_summary.instant_counts_by_date.get(&requested_on).copied().unwrap_or(0);
            let instant = if self.validation_summary.executes_instantly() { instant } else { 0 };
            let is_rejected = is_past && rules.dates.past_date_policy == PastDatePolicy::Refuse;
            let groups = [
                (instant, requested_on.max(today), DateShiftReason::Past),
                (item_count - instant, booked_on, reason),
            ];
            for (item_count, booked_on, reason) in groups {
                if booked_on != requested_on && item_count > 0 {
                    let booked_on = (!is_rejected).then_some(booked_on);
                    rescheduled_items.push(RescheduledItems { requested_on, booked_on, item_count, reason });
                }
            }
        }
        rescheduled_items
    }
}

fn is_before_first_item_date(day: Day, file: &BatchFile) -> bool {
    day.number() < file.first_on.get()
}

/// Returns the business date for a ledger that has none yet: the calendar date, or the date on which the
/// file's loans start.
pub(crate) fn initial_business_date(file: &BatchFile, rules: &PaymentFileRules, calendar: Day) -> Day {
    let first_on = file.first_on.day().filter(|_| !file.first_on.is_zero());
    match (rules.dates.past_date_policy, first_on) {
        (PastDatePolicy::AsStated, Some(first_on)) => first_on.min(calendar),
        (PastDatePolicy::AsStated | PastDatePolicy::Today | PastDatePolicy::Refuse, _) => calendar,
    }
}
