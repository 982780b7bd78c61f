//! Repayments that an account can't pay in full: what is there is taken, if the rules ask for it and the
//! loan's product allows it, and the rest is asked for again on later business days.
//!
//! **Invariants.** Each attempt has an id that follows from the item's, the day and its number, so that a run that is
//! stopped and begun again finds what its attempts took by asking the loan.

use super::{RunContext, RunError, SentItem};
use crate::ledger::{ItemCommands, PaymentLedger};
use crate::ids::FileIds;
use crate::item::DUE;
use crate::outcome::{ItemStatus, Outcome, IsoStatus};
use fen_book::Timestamp;
use fen_book::loan::status::LoanStatus;
use fen_terms::Day;

/// Attempts to take what is there, where others take from the account at the same moment.
const ATTEMPTS_MAX: u32 = 3;

fn attempt_id(item: u128, on: Day, attempt: u32) -> u128 {
    FileIds::derived(item, &format!("{on} {attempt}"))
}

/// Whether a loan event took what there was of an item on a day.
pub(crate) fn is_attempt(event: u128, item: u128, on: Day) -> bool {
    (0..ATTEMPTS_MAX).any(|attempt| attempt_id(item, on, attempt) == event)
}

/// Whether there was not enough money. A burnt id is one that was short when it was first asked.
pub(crate) fn is_insufficient_funds(status: ItemStatus) -> bool {
    [LoanStatus::ExceedsCredits, LoanStatus::IdAlreadyFailed]
        .iter()
        .any(|candidate| status == ItemStatus::Loan(candidate.number()))
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Takes what is there of a repayment that was short, under an id of the day's own; what such an id took before,
    /// the loan tells.
    pub(crate) fn collect(&mut self, sent_item: &SentItem) -> Result<Outcome, RunError> {
        let rule = self.job.rules.collect;
        let (item, today) = (&sent_item.item, self.planner.today);
        let (ids, last) = self.attempts(sent_item);
        if item.amount == DUE {
            return self.collect_due(sent_item, &ids, last);
        }
        let is_finished = self.has_ended();
        let events: Vec<u128> = ids.iter().map(|(_, id)| *id).collect();
        let collected = self.books.collected(item.loan_id, &events)?;
        let allows_partial = rule.partly && !collected.is_in_full_only;
        let collected_amounts = collected.amounts;
        let mut moved: u128 = collected_amounts.iter().flatten().sum();
        let mut timestamp = sent_item.previous.timestamp;
        for ((on, id), collected_amounts) in ids.into_iter().zip(collected_amounts) {
            if on < today || collected_amounts.is_some() || moved >= item.amount || is_finished {
                continue;
            }
            match self.attempt(sent_item, id, item.amount - moved, allows_partial)? {
                Attempt::NoFunds => break,
                Attempt::Retry => {}
                Attempt::Collected(amount, collected_at) => (moved, timestamp) = (moved + amount, collected_at),
                Attempt::Rejected(status) => {
                    let status = if moved > 0 { ItemStatus::Partly } else { status };
                    return Ok(Outcome { status, timestamp, moved });
                }
            }
        }
        let status = if moved >= item.amount {
            ItemStatus::Loan(LoanStatus::Created.number())
        } else {
            self.shortfall_status(moved, last)
        };
        Ok(Outcome { status, timestamp, moved })
    }

    /// The same for whatever is due: how much that is, the loan says each time it is asked, until nothing is.
    fn collect_due(&mut self, sent_item: &SentItem, ids: &[(Day, u128)], last: Day) -> Result<Outcome, RunError> {
        let (item, today, is_finished) = (&sent_item.item, self.planner.today, self.has_ended());
        let events: Vec<u128> = [sent_item.id].into_iter().chain(ids.iter().map(|(_, id)| *id)).collect();
        let collected_amounts = self.books.collected(item.loan_id, &events)?.amounts;
        let mut moved: u128 = collected_amounts.iter().flatten().sum();
        let mut timestamp = sent_item.previous.timestamp;
        for ((on, id), collected_amounts) in ids.iter().zip(collected_amounts.into_iter().skip(1)) {
            if *on < today || collected_amounts.is_some() || is_finished {
                continue;
            }
            // Once something was taken, an empty account may have paid all that was due: the loan says so.
            if moved == 0 && self.books.available(item.debit, item.loan_id)? == Some(0) {
                break;
            }
            let operation = self.planner.loan_command(item, *id, DUE);
            let outcomes = self.books.send(Vec::new(), ItemCommands::Orders(vec![operation]))?()?;
            let outcome = outcomes.first().expect("every event of a command has its answer");
            let status = outcome.status;
            if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
                let paid_in_full = ItemStatus::Loan(LoanStatus::Created.number());
                let status = if moved > 0 { paid_in_full } else { ItemStatus::NothingDue };
                return Ok(Outcome { status, timestamp, moved });
            }
            if status.iso_status() == IsoStatus::Settled {
                moved +=
                    self.books.collected(item.loan_id, &[*id])?.amounts.into_iter().flatten().sum::<u128>();
                timestamp = outcome.timestamp;
            } else if !is_insufficient_funds(status) {
                let status = if moved > 0 { ItemStatus::Partly } else { status };
                return Ok(Outcome { status, timestamp, moved });
            } else if status == ItemStatus::Loan(LoanStatus::ExceedsCredits.number()) {
                break;
            }
        }
        Ok(Outcome { status: self.shortfall_status(moved, last), timestamp, moved })
    }

    /// The ids of all attempts to take what an item asks for, each with its day; and the last day of any.
    fn attempts(&self, sent_item: &SentItem) -> (Vec<(Day, u128)>, Day) {
        let today = self.planner.today;
        let first_day = self.first_attempt_day(sent_item.item.on).min(today);
        let retries = 0..self.job.rules.collect.retry_days;
        let last = retries.fold(first_day, |day, _retry| self.business_day_after(day));
        // A run that comes too late for its last day asks once more; one of a file that has ended only gathers.
        let end = if self.has_ended() { last.min(today) } else { today };
        let mut ids = Vec::new();
        let mut day = Some(first_day);
        while let Some(on) = day {
            if on <= last || on == today {
                ids.extend((0..ATTEMPTS_MAX).map(|attempt| (on, attempt_id(sent_item.id, on, attempt))));
            }
            day = if on < last { on.plus_days(1) } else { Some(today) };
            day = day.filter(|next| *next > on && *next <= end);
        }
        (ids, last)
    }

    /// How an item stands of which something is missing, and whether it is asked for again.
    fn shortfall_status(&mut self, moved: u128, last: Day) -> ItemStatus {
        let today = self.planner.today;
        if today < last && !self.has_ended() {
            let next = self.business_day_after(today);
            self.next_due_on = Some(self.next_due_on.map_or(next, |later| later.min(next)));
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
    fn first_attempt_day(&self, on: Option<Day>) -> Day {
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
        sent_item: &SentItem,
        id: u128,
        shortfall: u128,
        allows_partial: bool,
    ) -> Result<Attempt, RunError> {
        let available = self.books.available(sent_item.item.debit, sent_item.item.loan_id)?.unwrap_or(shortfall);
        let amount = if available >= shortfall || allows_partial { shortfall.min(available) } else { 0 };
        if amount == 0 {
            return Ok(Attempt::NoFunds);
        }
        let operation = self.planner.loan_command(&sent_item.item, id, amount);
        let outcomes = self.books.send(Vec::new(), ItemCommands::Orders(vec![operation]))?()?;
        let outcome = outcomes.first().expect("every event of a command has its answer");
        let status = outcome.status;
        Ok(if status.iso_status() == IsoStatus::Settled {
            Attempt::Collected(amount, outcome.timestamp)
        } else if is_insufficient_funds(status) {
            Attempt::Retry
        } else {
            Attempt::Rejected(status)
        })
    }
}

/// What an attempt came to.
enum Attempt {
    /// There is nothing to take.
    NoFunds,
    /// Somebody else was faster.
    Retry,
    /// So much, when.
    Collected(u128, Timestamp),
    /// The loan takes none.
    Rejected(ItemStatus),
}

/// The day of an instant, in Greenwich.
fn day_of(timestamp: Timestamp) -> Day {
    let days = timestamp.get() / (fen_book::quantity::NANOSECONDS_PER_SECOND * 86_400);
    i32::try_from(days).ok().and_then(Day::from_number).unwrap_or(Day::MIN)
}
