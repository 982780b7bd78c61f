//! Collection of repayments that an account cannot pay in full. The available funds are collected if the
//! rules require it and the loan's product allows it. The remainder is retried on later business days.
//!
//! **Invariants.** Each attempt's id is derived from the item id, a date and the attempt number, so a
//! restarted run can query the loan for the amounts that earlier attempts collected. Each day adds ids, but a
//! fixed amount is always collected under the earliest unused one. Overlapping runs, even of different days,
//! therefore compete for the same id, and only one of them collects. A repayment of the amount due needs no such
//! order, because the loan determines its amount.

use super::{InFlightItem, RunContext, RunError};
use crate::ids::FileIds;
use crate::item::{AMOUNT_DUE_SENTINEL, ItemOperation, PaymentItem};
use crate::ledger::{ItemEventBatch, PaymentLedger};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use fen_book::Timestamp;
use fen_book::loan::status::LoanStatus;
use fen_terms::Day;

/// The number of attempt ids that each day adds. Several are needed if the account is being debited
/// concurrently.
const COLLECTION_ATTEMPTS_MAX: u32 = 3;

fn collection_attempt_id(item: u128, on: Day, attempt: u32) -> u128 {
    FileIds::derive_id(item, &format!("{on} {attempt}"))
}

/// Returns an item's own id, and the ids of its collection attempts on the given days.
fn event_ids(item: u128, days: impl Iterator<Item = Day>) -> Vec<u128> {
    let attempts =
        |on| (0..COLLECTION_ATTEMPTS_MAX).map(move |attempt| collection_attempt_id(item, on, attempt));
    std::iter::once(item).chain(days.flat_map(attempts)).collect()
}

fn days_through(first: Day, last: Day) -> impl Iterator<Item = Day> {
    (first.number()..=last.number()).filter_map(Day::from_number)
}

/// Returns whether a loan event is a collection attempt for an item under an id of the given date.
pub(crate) fn is_collection_attempt(event: u128, item: u128, on: Day) -> bool {
    (0..COLLECTION_ATTEMPTS_MAX).any(|attempt| collection_attempt_id(item, on, attempt) == event)
}

/// Returns whether a status means insufficient funds. An id that has already failed had insufficient funds on
/// its first use.
pub(crate) fn is_insufficient_funds(status: ItemStatus) -> bool {
    [LoanStatus::ExceedsCredits, LoanStatus::IdAlreadyFailed]
        .iter()
        .any(|candidate| status == ItemStatus::Loan(candidate.number()))
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether an item can also be collected under other ids than its own.
    pub(super) fn has_collection_attempts(&self, item: &PaymentItem) -> bool {
        item.operation == ItemOperation::Repay && self.file_run.rules.collect.allows_partial_or_retry()
    }

    /// Returns every id under which a run may have collected a repayment so far.
    pub(super) fn past_event_ids(&self, item: &PaymentItem, id: u128) -> Vec<u128> {
        let today = self.planner.today;
        event_ids(id, days_through(self.due_day(item.execution_date).min(today), today))
    }

    /// Returns the ids under which a run can post an item, today or during its retry period.
    pub(super) fn usable_event_ids(&self, sent_item: &InFlightItem) -> Vec<u128> {
        if !self.has_collection_attempts(&sent_item.item) {
            return vec![sent_item.id];
        }
        let (first, today) = (self.due_day(sent_item.item.execution_date), self.planner.today);
        let last = self.last_retry_day(self.holidays.rolled(first));
        event_ids(sent_item.id, days_through(first, last).filter(|on| *on != today).chain([today]))
    }

    /// Collects the available funds for an underfunded repayment. Amounts collected by earlier attempts are
    /// read from the loan.
    pub(crate) fn collect_available_funds(
        &mut self,
        sent_item: &InFlightItem,
    ) -> Result<ItemOutcome, RunError> {
        let rule = self.file_run.rules.collect;
        let item = &sent_item.item;
        let (ids, last) = self.collection_attempt_ids(sent_item);
        if item.amount == AMOUNT_DUE_SENTINEL {
            return self.collect_full_amount_due(sent_item, &ids, last);
        }
        let is_finished = self.has_ended();
        let events: Vec<u128> = ids.iter().map(|(_, id)| *id).collect();
        let collected = self.ledger.collected(item.loan_id, &events)?;
        let allows_partial = rule.allows_partial_collection && !collected.requires_full_amount;
        let collected_amounts = collected.collected_amounts;
        let mut moved: u128 = collected_amounts.iter().flatten().sum();
        let mut timestamp = sent_item.previous_outcome.timestamp;
        for (id, collected_amounts) in events.into_iter().zip(collected_amounts) {
            if collected_amounts.is_some() || moved >= item.amount || is_finished {
                continue;
            }
            match self.attempt_collection(sent_item, id, item.amount - moved, allows_partial)? {
                CollectionAttemptResult::NoFunds => break,
                CollectionAttemptResult::Retry => {}
                CollectionAttemptResult::Collected(amount, collected_at) => {
                    (moved, timestamp) = (moved + amount, collected_at);
                }
                CollectionAttemptResult::Rejected(status) => {
                    let status = if moved > 0 { ItemStatus::PartiallyCollected } else { status };
                    return Ok(ItemOutcome { status, timestamp, transferred_amount: moved });
                }
            }
        }
        let status = if moved >= item.amount {
            ItemStatus::Loan(LoanStatus::Created.number())
        } else {
            self.shortfall_status(moved, last)
        };
        Ok(ItemOutcome { status, timestamp, transferred_amount: moved })
    }

    /// Collects for a repayment of the full amount due. The loan determines that amount on each attempt,
    /// until nothing is due.
    fn collect_full_amount_due(
        &mut self,
        sent_item: &InFlightItem,
        ids: &[(Day, u128)],
        last: Day,
    ) -> Result<ItemOutcome, RunError> {
        let (item, today, is_finished) = (&sent_item.item, self.planner.today, self.has_ended());
        let events: Vec<u128> = [sent_item.id].into_iter().chain(ids.iter().map(|(_, id)| *id)).collect();
        let collected_amounts = self.ledger.collected(item.loan_id, &events)?.collected_amounts;
        let mut moved: u128 = collected_amounts.iter().flatten().sum();
        let mut timestamp = sent_item.previous_outcome.timestamp;
        for ((on, id), collected_amounts) in ids.iter().zip(collected_amounts.into_iter().skip(1)) {
            if *on < today || collected_amounts.is_some() || is_finished {
                continue;
            }
            // After a collection, an empty account may mean that everything due was paid, which only the loan
            // can confirm.
            if moved == 0 && self.ledger.available(item.debit_account_id, item.loan_id)? == Some(0) {
                break;
            }
            let operation = self.planner.loan_command(item, *id, AMOUNT_DUE_SENTINEL);
            let outcomes = self.ledger.send(Vec::new(), ItemEventBatch::LoanEvents(vec![operation]))?()?;
            let outcome = outcomes.first().expect("a reply has one result per event");
            let status = outcome.status;
            if status == ItemStatus::Loan(LoanStatus::AmountMustNotBeZero.number()) {
                let paid_in_full = ItemStatus::Loan(LoanStatus::Created.number());
                let status = if moved > 0 { paid_in_full } else { ItemStatus::NothingDue };
                return Ok(ItemOutcome { status, timestamp, transferred_amount: moved });
            }
            if status.iso_status() == IsoStatus::Settled {
                moved += self
                    .ledger
                    .collected(item.loan_id, &[*id])?
                    .collected_amounts
                    .into_iter()
                    .flatten()
                    .sum::<u128>();
                timestamp = outcome.timestamp;
            } else if !is_insufficient_funds(status) {
                let status = if moved > 0 { ItemStatus::PartiallyCollected } else { status };
                return Ok(ItemOutcome { status, timestamp, transferred_amount: moved });
            } else if status == ItemStatus::Loan(LoanStatus::ExceedsCredits.number()) {
                break;
            }
        }
        Ok(ItemOutcome { status: self.shortfall_status(moved, last), timestamp, transferred_amount: moved })
    }

    /// Returns the ids of all collection attempts for an item, each with its date, and the last retry date.
    fn collection_attempt_ids(&self, sent_item: &InFlightItem) -> (Vec<(Day, u128)>, Day) {
        let today = self.planner.today;
        let first_day = self.holidays.rolled(self.due_day(sent_item.item.execution_date)).min(today);
        let last = self.last_retry_day(first_day);
        // A run that starts after the last retry date tries once more. A run of a finished file only rebuilds
        // outcomes.
        let end = if self.has_ended() { last.min(today) } else { today };
        let mut ids = Vec::new();
        let mut day = Some(first_day);
        while let Some(on) = day {
            if on <= last || on == today {
                ids.extend(
                    (0..COLLECTION_ATTEMPTS_MAX)
                        .map(|attempt| (on, collection_attempt_id(sent_item.id, on, attempt))),
                );
            }
            day = if on < last { on.plus_days(1) } else { Some(today) };
            day = day.filter(|next| *next > on && *next <= end);
        }
        (ids, last)
    }

    /// Returns the status of an item with a shortfall, and schedules a retry if one remains.
    fn shortfall_status(&mut self, moved: u128, last: Day) -> ItemStatus {
        let today = self.planner.today;
        if today < last && !self.has_ended() {
            let next = self.business_day_after(today);
            self.next_due_on = Some(self.next_due_on.map_or(next, |later| later.min(next)));
            ItemStatus::ShortfallToRetry
        } else if moved > 0 {
            ItemStatus::PartiallyCollected
        } else if self.was_cancelled() {
            ItemStatus::Unprocessed
        } else {
            ItemStatus::Loan(LoanStatus::ExceedsCredits.number())
        }
    }

    /// Returns the date from which an item with the given requested date is due, which may be a holiday.
    fn due_day(&self, on: Option<Day>) -> Day {
        let entry = self.file_run.registry_entry;
        let first_on = entry.file.first_on.day().filter(|_| entry.file.first_on.get() != 0);
        let first = first_on.unwrap_or_else(|| utc_day(entry.submitted_at));
        on.map_or(first, |on| on.max(first))
    }

    fn last_retry_day(&self, first_day: Day) -> Day {
        (0..self.file_run.rules.collect.retry_days)
            .fold(first_day, |day, _retry| self.business_day_after(day))
    }

    fn business_day_after(&self, day: Day) -> Day {
        self.holidays.rolled(day.plus_days(1).unwrap_or(day))
    }

    /// Attempts to collect the shortfall, or the available funds.
    fn attempt_collection(
        &mut self,
        sent_item: &InFlightItem,
        id: u128,
        shortfall: u128,
        allows_partial: bool,
    ) -> Result<CollectionAttemptResult, RunError> {
        let available = self
            .ledger
            .available(sent_item.item.debit_account_id, sent_item.item.loan_id)?
            .unwrap_or(shortfall);
        let amount = if available >= shortfall || allows_partial { shortfall.min(available) } else { 0 };
        if amount == 0 {
            return Ok(CollectionAttemptResult::NoFunds);
        }
        let operation = self.planner.loan_command(&sent_item.item, id, amount);
        let outcomes = self.ledger.send(Vec::new(), ItemEventBatch::LoanEvents(vec![operation]))?()?;
        let outcome = outcomes.first().expect("a reply has one result per event");
        let status = outcome.status;
        Ok(if status.iso_status() == IsoStatus::Settled {
            CollectionAttemptResult::Collected(amount, outcome.timestamp)
        } else if is_insufficient_funds(status) {
            CollectionAttemptResult::Retry
        } else {
            // Another run may have used the id for a different amount or date.
            match self.ledger.collected(sent_item.item.loan_id, &[id])?.collected_amounts.pop().flatten() {
                Some(collected) => CollectionAttemptResult::Collected(collected, outcome.timestamp),
                None => CollectionAttemptResult::Rejected(status),
            }
        })
    }
}

/// The result of a collection attempt.
enum CollectionAttemptResult {
    /// No funds can be collected.
    NoFunds,
    /// A concurrent debit used the funds first.
    Retry,
    /// The amount collected and its timestamp.
    Collected(u128, Timestamp),
    /// The loan rejected the repayment.
    Rejected(ItemStatus),
}

/// Returns the UTC date of a timestamp.
fn utc_day(timestamp: Timestamp) -> Day {
    let days = timestamp.get() / (fen_book::quantity::NANOSECONDS_PER_SECOND * 86_400);
    i32::try_from(days).ok().and_then(Day::from_number).unwrap_or(Day::MIN)
}
