//! On which day items are booked that can't be booked on the one that they state, and on which day new books begin.
//!
//! Books know no business date before their first loan or day-end: the first loan gives it. Under rules that take past days
//! as stated this is the day of the file's earliest loan, so that later ones wait for theirs instead of lying in the future.

use crate::rules::{PastDates, Rules};
use crate::submission::{Looked, Submission};
use fen_book::BusinessDate;
use fen_book::batches::BatchFile;
use fen_terms::Day;

/// Items that are not booked on the day that they state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Moved {
    /// What they state.
    pub stated: Day,
    /// When they are booked; `None` where they are refused, as the rules ask.
    pub booked_on: Option<Day>,
    /// How many.
    pub items: u64,
    /// Why.
    pub why: Why,
}

/// Why a day moves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Why {
    /// It is past.
    Past,
    /// The cut-off of that day has passed.
    CutOff,
    /// The bank does no business on it.
    DayOff,
}

impl Why {
    /// For people.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Past => "that day is past",
            Self::CutOff => "the cut-off of that day has passed",
            Self::DayOff => "that day is not a business day",
        }
    }

    /// For machines.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Past => "past",
            Self::CutOff => "cut_off",
            Self::DayOff => "day_off",
        }
    }
}

impl Looked {
    /// The same file, for books that know no business date yet.
    #[must_use]
    pub fn on_new_books(mut self, rules: &Rules) -> Self {
        let loans = |(day, [_, loans]): (&Day, &[u64; 2])| (*loans > 0).then_some(*day);
        let first = self.checked.days.iter().find_map(loans);
        let first =
            first.filter(|day| rules.dates.past == PastDates::AsStated && is_before(*day, &self.file));
        if let Some(day) = first {
            self.file.first_on = BusinessDate::new(day.number());
            self.begins_on = Some(day);
        }
        self
    }

    /// What of the file is booked on another day than it states.
    pub fn moved(&self, rules: &Rules, submission: &Submission<'_>) -> Vec<Moved> {
        let today = self.begins_on.unwrap_or(submission.today);
        let earliest = self.begins_on.unwrap_or_else(|| rules.earliest(submission.today, submission.now));
        let holidays = rules.holidays().unwrap_or_default();
        let mut moved = Vec::new();
        for (&stated, &[transfers, loans]) in &self.checked.days {
            let rolled = holidays.rolled(stated);
            let booked_on = rolled.max(earliest);
            let is_past = rolled < today;
            let why = if is_past {
                Why::Past
            } else if rolled > stated {
                Why::DayOff
            } else {
                Why::CutOff
            };
            // A loan that counts from its own day is not moved, whenever it is entered.
            let keeps_day = is_past && rules.dates.past == PastDates::AsStated;
            let items = if keeps_day { transfers } else { transfers + loans };
            if booked_on != stated && items > 0 {
                let is_refused = is_past && rules.dates.past == PastDates::Refuse;
                moved.push(Moved { stated, booked_on: (!is_refused).then_some(booked_on), items, why });
            }
        }
        moved
    }
}

fn is_before(day: Day, file: &BatchFile) -> bool {
    day.number() < file.first_on.get()
}

/// The bank's day while its books know none: the calendar's, or the one on which a file's loans begin.
pub(crate) fn first_of_books(file: &BatchFile, rules: &Rules, calendar: Day) -> Day {
    let first_on = Day::from_number(file.first_on.get()).filter(|_| !file.first_on.is_zero());
    match (rules.dates.past, first_on) {
        (PastDates::AsStated, Some(first_on)) => first_on.min(calendar),
        (PastDates::AsStated | PastDates::Today | PastDates::Refuse, _) => calendar,
    }
}
