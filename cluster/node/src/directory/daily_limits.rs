//! Enforces daily limits on submissions without approval, in the order of the directory log. A payment file
//! counts on the day it is registered, and a standing instruction on each day it pays.
//!
//! A file that exceeds the limit awaits approval and no longer counts, because the approver takes
//! responsibility for it. An instruction cannot await approval and is rejected.
//!
//! **Invariant.** Each command is checked against the total of those before it in the log, so concurrent
//! submissions get no more allowance than sequential ones. **Limits.** A cancelled file still counts towards
//! its day. An instruction is checked against the others on its payment days for one year from its first
//! payment, and for one year from the latest start among them. Future amounts due on a loan are unknown here
//! and count as zero.

use super::Directory;
use super::change_authorisation::find_standing_instruction;
use fen_access::day_sums::{DailyTotalKind, DailyTotals};
use fen_access::shard_grants::RequesterAndApprover;
use fen_access::{AccessDenial, Operation, Principal};
use fen_book::payment_files::{BatchOperation, Batches, Instruction, InstructionFilter};
use fen_book::{Behaviour, BusinessDate, LedgerCode};
use fen_shard::books::grants::NANOSECONDS_PER_DAY;
use fen_shard::command_subjects::{is_standing_instruction_file, needs_approval};

const DAYS_PER_YEAR_MAX: i32 = 366;

/// The end of the message that rejects a standing instruction. It is appended to "the role of NAME does not reach".
const DAILY_LIMIT_MESSAGE: &str = "the total of all payments on one of this instruction's due dates: submit each \
     payment as a payment file, for approval by a second user";

/// The part of its submitter's daily limit that a file uses once it is registered.
pub(super) struct FileDailyLimitUsage {
    submitter: Principal,
    business_day: i32,
    ledger: u32,
    amount: u128,
}

impl FileDailyLimitUsage {
    pub(super) fn add_to_daily_totals(&self, sums: &mut DailyTotals) {
        sums.add(&self.submitter, self.business_day, (self.ledger, DailyTotalKind::Paid), self.amount);
    }
}

/// A submitter and their earlier submissions.
struct SubmitterHistory<'a> {
    submitter: &'a Principal,
    payment_file_registry: &'a Batches,
    daily_file_totals: &'a DailyTotals,
    today: BusinessDate,
}

fn instruction_amount(candidate: &Instruction) -> u128 {
    candidate.amount.unwrap_or_default().get()
}

/// Returns an instruction's payment days within one year from a date.
fn payment_days_within_year(
    candidate: &Instruction,
    from: BusinessDate,
) -> impl Iterator<Item = BusinessDate> {
    let first = candidate.next_after(BusinessDate::new(from.get().saturating_sub(1)));
    let days = std::iter::successors(first, move |day| candidate.next_after(*day));
    days.take_while(move |day| day.get() < from.get().saturating_add(DAYS_PER_YEAR_MAX))
}

impl SubmitterHistory<'_> {
    /// Returns the submitter's active instructions.
    fn active_instructions(&self, ledger: LedgerCode) -> Vec<&Instruction> {
        let yesterday = BusinessDate::new(self.today.get().saturating_sub(1));
        let all = self.payment_file_registry.standing_instructions().after("", InstructionFilter::All);
        all.filter(|candidate| candidate.ledger == ledger && self.submitter.matches_name(&candidate.given_by))
            .filter(|candidate| candidate.next_after(yesterday).is_some())
            .collect()
    }

    /// Returns the total of the files and these instructions on a day.
    fn total_for_day(&self, day: BusinessDate, ledger: LedgerCode, instructions: &[&Instruction]) -> u128 {
        let files =
            self.daily_file_totals.total_for(self.submitter, day.get(), ledger.get(), DailyTotalKind::Paid);
        let paying = instructions.iter().filter(|candidate| candidate.is_due_on(day));
        paying.fold(files, |sum, candidate| sum.saturating_add(instruction_amount(candidate)))
    }

    /// Returns the highest daily total on any of an instruction's payment days, including the instruction
    /// itself.
    fn peak_daily_total(&self, candidate: &Instruction) -> u128 {
        let others = self.active_instructions(candidate.ledger);
        let latest_start = others.iter().map(|other| other.first_on).fold(candidate.first_on, Ord::max);
        let days = [candidate.first_on, latest_start]
            .into_iter()
            .flat_map(|from| payment_days_within_year(candidate, from));
        let peak = days.map(|day| self.total_for_day(day, candidate.ledger, &others)).max();
        peak.unwrap_or(0).saturating_add(instruction_amount(candidate))
    }
}

impl Directory {
    /// Returns the day to which limits apply: the business date or, before the first day-end, the date of the
    /// log time.
    fn date_for_daily_limits(&self, now: u64) -> BusinessDate {
        let by_clock = || i32::try_from(now / NANOSECONDS_PER_DAY).unwrap_or(i32::MAX);
        BusinessDate::new(self.last_closed_day.map_or_else(by_clock, |closed| closed.saturating_add(1)))
    }

    /// Checks a command against its submitter's daily limit. A file over the limit is marked as needing
    /// approval; for any other file, returns the amount that it uses.
    pub(super) fn check_daily_limit(
        &self,
        by: &str,
        command: &mut BatchOperation,
        payment_file_registry: &Batches,
        daily_file_totals: &DailyTotals,
        now: u64,
    ) -> Result<Option<FileDailyLimitUsage>, AccessDenial> {
        let requesters = RequesterAndApprover::parse(by);
        let is_enforced = self.access_control.are_grants_enforced()
            && Behaviour::new(self.behaviour_version).enforces_daily_limits();
        let Some(principal) = requesters.requester.filter(|_| is_enforced) else { return Ok(None) };
        let permissions = self
            .access_control
            .permission_table()
            .get(&principal)
            .filter(|permissions| permissions.has_daily_limit());
        let Some(permissions) = permissions else { return Ok(None) };
        let (person, today) =
            (self.access_control.resolve_person_alias(&principal), self.date_for_daily_limits(now));
        let submitter =
            SubmitterHistory { submitter: person, payment_file_registry, daily_file_totals, today };
        match command {
            BatchOperation::Enter(file)
                if !file.needs_release
                    && !is_standing_instruction_file(file)
                    && payment_file_registry.get(file.key).is_none() =>
            {
                // A file in several currencies has no meaningful total.
                let amount = if file.ledger.is_zero() { u128::MAX } else { file.sum.get() };
                let before =
                    submitter.total_for_day(today, file.ledger, &submitter.active_instructions(file.ledger));
                file.needs_release =
                    needs_approval(permissions, file.ledger, amount, before.saturating_add(amount));
                let (person, ledger) = (person.clone(), file.ledger.get());
                let usage =
                    FileDailyLimitUsage { submitter: person, business_day: today.get(), ledger, amount };
                Ok((!file.needs_release).then_some(usage))
            }
            // Invalid and already registered instructions are not checked here: the registry handles them.
            BatchOperation::Instruct(candidate)
                if candidate.violated_invariant(&candidate.name).is_none()
                    && find_standing_instruction(payment_file_registry, &candidate.name).is_none() =>
            {
                if needs_approval(
                    permissions,
                    candidate.ledger,
                    instruction_amount(candidate),
                    submitter.peak_daily_total(candidate),
                ) {
                    let detail = DAILY_LIMIT_MESSAGE.to_owned();
                    return Err(AccessDenial::OutOfScope {
                        principal,
                        operation: Operation::Instruct,
                        subject: detail,
                    });
                }
                Ok(None)
            }
            BatchOperation::Enter(_)
            | BatchOperation::Instruct(_)
            | BatchOperation::Release { .. }
            | BatchOperation::Cancel { .. }
            | BatchOperation::Withdraw { .. }
            | BatchOperation::Report { .. }
            | BatchOperation::Decide { .. }
            | BatchOperation::Begin { .. } => Ok(None),
        }
    }
}
