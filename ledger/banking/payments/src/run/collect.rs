//! Repayments that an account can't pay in full: what is there is taken, if the rules ask for it and the
//! loan's product allows it, and the rest is asked for again on later business days.
//!
//! **Invariants.** Each attempt has an id that follows from the item's, the day and its number, so that a run that is
//! stopped and begun again finds what its attempts took by asking the loan.

use super::{RunContext, RunFault, SentItem};
use crate::books::{ItemCommands, PaymentBooks};
use crate::ids::FileIds;
use crate::item::DUE;
use crate::outcome::{ItemStatus, Outcome, Word};
use fen_book::Stamp;
use fen_book::loan::status::LoanStatus;
use fen_terms::Day;

/// Attempts to take what is there, where others take from the account at the same moment.
const ATTEMPTS_MAX: u32 = 3;

fn attempt_id(item: u128, on: Day, attempt: u32) -> u128 {
    FileIds::further(item, &format!("{on} {attempt}"))
}

/// Whether a loan event took what there was of an item on a day.
pub(crate) fn is_attempt(event: u128, item: u128, on: Day) -> bool {
    (0..ATTEMPTS_MAX).any(|attempt| attempt_id(item, on, attempt) == event)
}

/// Whether there was not enough money. A burnt id is one that was short when it was first asked.
pub(crate) fn is_short(status: ItemStatus) -> bool {
    [LoanStatus::ExceedsCredits, LoanStatus::IdAlreadyFailed]
        .iter()
        .any(|short| status == ItemStatus::Loan(short.number()))
}

impl<B: PaymentBooks + ?Sized> RunContext<'_, B> {
    /// Takes what is there of a repayment that was short, under an id of the day's own; what such an id took before,
    /// the loan tells.
    pub(crate) fn collect(&mut self, asked: &SentItem) -> Result<Outcome, RunFault> {
        let rule = self.job.rules.collect;
        let (item, today) = (&asked.item, self.planner.today);
        let (ids, last) = self.attempts(asked);
        if item.amount == DUE {
            return self.collect_due(asked, &ids, last);
        }
        let is_ended = self.has_ended();
        let events: Vec<u128> = ids.iter().map(|(_, id)| *id).collect();
        let collected = self.books.collected(item.loan_id, &events)?;
        let partly = rule.partly && !collected.is_in_full_only;
        let taken = collected.amounts;
        let mut moved: u128 = taken.iter().flatten().sum();
        let mut stamp = asked.before.stamp;
        for ((on, id), taken) in ids.into_iter().zip(taken) {
            if on < today || taken.is_some() || moved >= item.amount || is_ended {
                continue;
            }
            match self.attempt(asked, id, item.amount - moved, partly)? {
                Attempt::Nothing => break,
                Attempt::Again => {}
                Attempt::Took(amount, at) => (moved, stamp) = (moved + amount, at),
                Attempt::Refused(status) => {
                    let status = if moved > 0 { ItemStatus::Partly } else { status };
                    return Ok(Outcome { status, stamp, moved });
                }
            }
        }
        let status = if moved >= item.amount {
            ItemStatus::Loan(LoanStatus::Created.number())
        } else {
            self.short(moved, last)
        };
        Ok(Outcome { status, stamp, moved })
    }

    /// The same for whatever is due: how much that is, the loan says each time it is asked, until nothing is.
    fn collect_due(&mut self, asked: &SentItem, ids: &[(Day, u128)], last: Day) -> Result<Outcome, RunFault> {
        let (item, today, is_ended) = (&asked.item, self.planner.today, self.has_ended());
        let events: Vec<u128> = [asked.id].into_iter().chain(ids.iter().map(|(_, id)| *id)).collect();
        let taken = self.books.collected(item.loan_id, &events)?.amounts;
        let mut moved: u128 = taken.iter().flatten().sum();
        let mut stamp = asked.before.stamp;
        for ((on, id), taken) in ids.iter().zip(taken.into_iter().skip(1)) {
            if *on < today || taken.is_some() || is_ended {
                continue;
            }
            // Once something was taken, an empty account may have paid all that was due: the loan says so.
            if moved == 0 && self.books.available(item.debit, item.loan_id)? == Some(0) {
                break;
            }
            let order = self.planner.order(item, *id, DUE);
            let outcomes = self.books.send(Vec::new(), ItemCommands::Orders(vec![order]))?()?;
            let outcome = outcomes.first().expect("every event of a command has its answer");
            let status = outcome.status;
            if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
                let all = ItemStatus::Loan(LoanStatus::Created.number());
                let status = if moved > 0 { all } else { ItemStatus::NothingDue };
                return Ok(Outcome { status, stamp, moved });
            }
            if status.word() == Word::Settled {
                moved +=
                    self.books.collected(item.loan_id, &[*id])?.amounts.into_iter().flatten().sum::<u128>();
                stamp = outcome.timestamp;
            } else if !is_short(status) {
                let status = if moved > 0 { ItemStatus::Partly } else { status };
                return Ok(Outcome { status, stamp, moved });
            } else if status == ItemStatus::Loan(LoanStatus::ExceedsCredits.number()) {
                break;
            }
        }
        Ok(Outcome { status: self.short(moved, last), stamp, moved })
    }

    /// The ids of all attempts to take what an item asks for, each with its day; and the last day of any.
    fn attempts(&self, asked: &SentItem) -> (Vec<(Day, u128)>, Day) {
        let today = self.planner.today;
        let begun = self.begun(asked.item.on).min(today);
        let retries = 0..self.job.rules.collect.retry_days;
        let last = retries.fold(begun, |day, _retry| self.business_day_after(day));
        // A run that comes too late for its last day asks once more; one of a file that has ended only gathers.
        let end = if self.has_ended() { last.min(today) } else { today };
        let mut ids = Vec::new();
        let mut day = Some(begun);
        while let Some(on) = day {
            if on <= last || on == today {
                ids.extend((0..ATTEMPTS_MAX).map(|attempt| (on, attempt_id(asked.id, on, attempt))));
            }
            day = if on < last { on.plus_days(1) } else { Some(today) };
            day = day.filter(|next| *next > on && *next <= end);
        }
        (ids, last)
    }

    /// How an item stands of which something is missing, and whether it is asked for again.
    fn short(&mut self, moved: u128, last: Day) -> ItemStatus {
        let today = self.planner.today;
        if today < last && !self.has_ended() {
            let next = self.business_day_after(today);
            self.later = Some(self.later.map_or(next, |later| later.min(next)));
            ItemStatus::Short
        } else if moved > 0 {
            ItemStatus::Partly
        } else if self.was_cancelled() {
            ItemStatus::Open
        } else {
            ItemStatus::Loan(LoanStatus::ExceedsCredits.number())
        }
    }

    /// The first day on which an item of this day was asked for.
    fn begun(&self, on: Option<Day>) -> Day {
        let entry = self.job.entry;
        let first_on = Day::from_number(entry.file.first_on.get()).filter(|_| entry.file.first_on.get() != 0);
        let first = first_on.unwrap_or_else(|| day_of(entry.submitted_at));
        self.holidays.rolled(on.map_or(first, |on| on.max(first)))
    }

    fn business_day_after(&self, day: Day) -> Day {
        self.holidays.rolled(day.plus_days(1).unwrap_or(day))
    }

    /// Asks for what is missing, or for what is there.
    fn attempt(
        &mut self,
        asked: &SentItem,
        id: u128,
        missing: u128,
        partly: bool,
    ) -> Result<Attempt, RunFault> {
        let there = self.books.available(asked.item.debit, asked.item.loan_id)?.unwrap_or(missing);
        let amount = if there >= missing || partly { missing.min(there) } else { 0 };
        if amount == 0 {
            return Ok(Attempt::Nothing);
        }
        let order = self.planner.order(&asked.item, id, amount);
        let outcomes = self.books.send(Vec::new(), ItemCommands::Orders(vec![order]))?()?;
        let outcome = outcomes.first().expect("every event of a command has its answer");
        let status = outcome.status;
        Ok(if status.word() == Word::Settled {
            Attempt::Took(amount, outcome.timestamp)
        } else if is_short(status) {
            Attempt::Again
        } else {
            Attempt::Refused(status)
        })
    }
}

/// What an attempt came to.
enum Attempt {
    /// There is nothing to take.
    Nothing,
    /// Somebody else was faster.
    Again,
    /// So much, when.
    Took(u128, Stamp),
    /// The loan takes none.
    Refused(ItemStatus),
}

/// The day of an instant, in Greenwich.
fn day_of(stamp: Stamp) -> Day {
    let days = stamp.get() / (fen_book::quantity::NANOSECONDS_PER_SECOND * 86_400);
    i32::try_from(days).ok().and_then(Day::from_number).unwrap_or(Day::MIN)
}
