//! On which day items are booked that can't be booked on the one that they state, and on which day new books begin.
//!
//! Books know no business date before their first loan or day-end: the first loan gives it. Under rules that take past days
//! as stated this is the day of the file's earliest loan, so that later ones wait for theirs instead of lying in the future.

use crate::rules::{PastDates, Rules};
use crate::submission::{FileInspection, Submission};
use fen_book::BusinessDate;
use fen_book::batches::BatchFile;
use fen_terms::Day;

/// Items that are not booked on the day that they state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MovedItems {
    /// What they state.
    pub requested_on: Day,
    /// When they are booked; `None` where they are refused, as the rules ask.
    pub booked_on: Option<Day>,
    /// How many.
    pub items: u64,
    /// Why.
    pub reason: MoveReason,
}

/// Why a day moves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveReason {
    /// It is past.
    Past,
    /// The cut-off of that day has passed.
    CutOff,
    /// The bank does no business on it.
    NonBusinessDay,
}

impl MoveReason {
    /// For people.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Past => "that day is past",
            Self::CutOff => "the cut-off of that day has passed",
            Self::NonBusinessDay => "that day is not a business day",
        }
    }

    /// For machines.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Past => "past",
            Self::CutOff => "cut_off",
            Self::NonBusinessDay => "day_off",
        }
    }
}

impl FileInspection {
    /// The same file, for books that know no business date yet.
    #[must_use]
    pub fn for_new_ledger(mut self, rules: &Rules) -> Self {
        let loans = |(day, [_, loans]): (&Day, &[u64; 2])| (*loans > 0).then_some(*day);
        let first = self.checked.days.iter().find_map(loans);
        let first =
            first.filter(|day| rules.dates.past == PastDates::AsStated && is_before(*day, &self.file));
        if let Some(day) = first {
            self.file.first_on = BusinessDate::new(day.number());
            self.starts_on = Some(day);
        }
        self
    }

    /// What of the file is booked on another day than it states.
    pub fn moved_items(&self, rules: &Rules, submission: &Submission<'_>) -> Vec<MovedItems> {
        let today = self.starts_on.unwrap_or(submission.today);
        let earliest = self.starts_on.unwrap_or_else(|| rules.earliest_business_day(submission.today, submission.now));
        let holidays = rules.holidays().unwrap_or_default();
        let mut moved_items = Vec::new();
        for (&requested_on, &[transfers, loans]) in &self.checked.days {
            let rolled = holidays.rolled(requested_on);
            let booked_on = rolled.max(earliest);
            let is_past = rolled < today;
            let reason = if is_past {
                MoveReason::Past
            } else if rolled > requested_on {
                MoveReason::NonBusinessDay
            } else {
                MoveReason::CutOff
            };
            // A loan that counts from its own day is not moved, whenever it is entered.
            let keeps_day = is_past && rules.dates.past == PastDates::AsStated;
            let items = if keeps_day { transfers } else { transfers + loans };
            if booked_on != requested_on && items > 0 {
                let is_rejected = is_past && rules.dates.past == PastDates::Refuse;
                moved_items.push(MovedItems { requested_on, booked_on: (!is_rejected).then_some(booked_on), items, reason });
            }
        }
        moved_items
    }
}

fn is_before(day: Day, file: &BatchFile) -> bool {
    day.number() < file.first_on.get()
}

/// The bank's day while its books know none: the calendar's, or the one on which a file's loans begin.
pub(crate) fn initial_business_date(file: &BatchFile, rules: &Rules, calendar: Day) -> Day {
    let first_on = Day::from_number(file.first_on.get()).filter(|_| !file.first_on.is_zero());
    match (rules.dates.past, first_on) {
        (PastDates::AsStated, Some(first_on)) => first_on.min(calendar),
        (PastDates::AsStated | PastDates::Today | PastDates::Refuse, _) => calendar,
    }
}
