//! Holds what people submit alone against the sum of their day, at its place of the directory's log: payment files on the day on which they are
//! entered, standing instructions on each day on which they pay.
//!
//! A file that goes beyond the sum awaits its release, and counts no more: it is on the word of who releases it. An instruction cannot wait, and is
//! refused.
//!
//! **Invariant.** Each order is judged by what those before it in the log came to: several at once find no more room than one after another.
//! **Limits.** A file that is cancelled keeps its part of the day. An instruction is held against others on its days of a year, from its first one on,
//! and of another year from when the last of them has begun. What will be due of a loan is not known here, and counts nothing.

use super::Directory;
use super::change_authorisation::instruction;
use crate::command_subjects::{is_standing, needs_approval};
use crate::shard::books::grants::NANOSECONDS_PER_DAY;
use fen_access::day_sums::{DaySums, SumKind};
use fen_access::shard_grants::Requesters;
use fen_access::{Mode, Operation, Principal, Rejection};
use fen_book::batches::{BatchOrder, Batches, Instruction, Which};
use fen_book::{Behaviour, BusinessDate, LedgerCode};

const DAYS_PER_YEAR_MAX: i32 = 366;

/// How an instruction is refused, behind the words "does not reach".
const DAILY_LIMIT_MESSAGE: &str = "so far on one of its days, with what else is submitted for that day: submit it as a payment file each time, which a \
                          second person releases";

/// What a file takes of its submitter's day, once it is entered.
pub(super) struct SubmittedFile {
    person: Principal,
    day: i32,
    ledger: u32,
    amount: u128,
}

impl SubmittedFile {
    pub(super) fn add_to(&self, sums: &mut DaySums) {
        sums.add(&self.person, self.day, (self.ledger, SumKind::Paid), self.amount);
    }
}

/// Who submits something, and what was submitted before.
struct Submitter<'a> {
    person: &'a Principal,
    registry: &'a Batches,
    files: &'a DaySums,
    today: BusinessDate,
}

fn amount_of(candidate: &Instruction) -> u128 {
    candidate.amount.unwrap_or_default().get()
}

/// The days of an instruction within a year from one on.
fn payment_days_within_year(candidate: &Instruction, from: BusinessDate) -> impl Iterator<Item = BusinessDate> {
    let first = candidate.next_after(BusinessDate::new(from.get().saturating_sub(1)));
    let days = std::iter::successors(first, move |day| candidate.next_after(*day));
    days.take_while(move |day| day.get() < from.get().saturating_add(DAYS_PER_YEAR_MAX))
}

impl Submitter<'_> {
    /// The person's instructions that still pay.
    fn instructions(&self, ledger: LedgerCode) -> Vec<&Instruction> {
        let yesterday = BusinessDate::new(self.today.get().saturating_sub(1));
        let all = self.registry.standing().after("", Which::All);
        all.filter(|candidate| candidate.ledger == ledger && self.person.matches_name(&candidate.given_by))
            .filter(|candidate| candidate.next_after(yesterday).is_some())
            .collect()
    }

    /// What files and these instructions come to on a day.
    fn total_on(&self, day: BusinessDate, ledger: LedgerCode, instructions: &[&Instruction]) -> u128 {
        let files = self.files.of(self.person, day.get(), ledger.get(), SumKind::Paid);
        let paying = instructions.iter().filter(|candidate| candidate.falls_on(day));
        paying.fold(files, |sum, candidate| sum.saturating_add(amount_of(candidate)))
    }

    /// The most that one of an instruction's days comes to with it.
    fn peak_daily_total(&self, candidate: &Instruction) -> u128 {
        let others = self.instructions(candidate.ledger);
        let latest_start = others.iter().map(|other| other.first_on).fold(candidate.first_on, Ord::max);
        let days = [candidate.first_on, latest_start].into_iter().flat_map(|from| payment_days_within_year(candidate, from));
        let peak = days.map(|day| self.total_on(day, candidate.ledger, &others)).max();
        peak.unwrap_or(0).saturating_add(amount_of(candidate))
    }
}

impl Directory {
    /// The day that sums are of: the bank's, or before its first day-end that of the log's time.
    fn limit_day(&self, now: u64) -> BusinessDate {
        let by_clock = || i32::try_from(now / NANOSECONDS_PER_DAY).unwrap_or(i32::MAX);
        BusinessDate::new(self.closed_through.map_or_else(by_clock, |closed| closed.saturating_add(1)))
    }

    /// Has a file await its release that goes beyond its submitter's day; says what another one takes of it.
    pub(super) fn check_daily_limit(
        &self,
        by: &str,
        command: &mut BatchOrder,
        (registry, files): (&Batches, &DaySums),
        now: u64,
    ) -> Result<Option<SubmittedFile>, Rejection> {
        let requesters = Requesters::parse(by);
        let is_enforced = self.access.mode() == Mode::Closed && self.behaviour >= Behaviour::FIFTH.get();
        let Some(principal) = requesters.requester.filter(|_| is_enforced) else { return Ok(None) };
        let permissions = self.access.holders().get(&principal).filter(|permissions| permissions.has_daily_limit());
        let Some(permissions) = permissions else { return Ok(None) };
        let (person, today) = (self.access.person_of(&principal), self.limit_day(now));
        let submitter = Submitter { person, registry, files, today };
        match command {
            BatchOrder::Enter(file)
                if !file.needs_release && !is_standing(file) && registry.get(file.key).is_none() =>
            {
                // Of several currencies there is no sum.
                let amount = if file.ledger.is_zero() { u128::MAX } else { file.sum.get() };
                let before = submitter.total_on(today, file.ledger, &submitter.instructions(file.ledger));
                file.needs_release = needs_approval(permissions, file.ledger, amount, before.saturating_add(amount));
                let (person, ledger) = (person.clone(), file.ledger.get());
                let usage = SubmittedFile { person, day: today.get(), ledger, amount };
                Ok((!file.needs_release).then_some(usage))
            }
            // What is incomplete or known already, the registry answers.
            BatchOrder::Instruct(candidate)
                if candidate.fault(&candidate.name).is_none() && instruction(registry, &candidate.name).is_none() =>
            {
                if needs_approval(permissions, candidate.ledger, amount_of(candidate), submitter.peak_daily_total(candidate)) {
                    let detail = DAILY_LIMIT_MESSAGE.to_owned();
                    return Err(Rejection::OutOfScope { principal, operation: Operation::Instruct, subject: detail });
                }
                Ok(None)
            }
            BatchOrder::Enter(_)
            | BatchOrder::Instruct(_)
            | BatchOrder::Release { .. }
            | BatchOrder::Cancel { .. }
            | BatchOrder::Withdraw { .. }
            | BatchOrder::Report { .. }
            | BatchOrder::Decide { .. }
            | BatchOrder::Begin { .. } => Ok(None),
        }
    }
}
