//! Standing instructions: what customers asked to be paid again and again.
//!
//! An instruction says from whom to whom, how much or whatever is due of a loan, from when, how often and until when. On
//! its days it is an item of that day's payment file, which the day-end makes of this register. So it is done
//! exactly once, and answered for, as every item of a file.
//!
//! **Invariants.** A name is one instruction for ever. Once a day has begun, what falls on it stands: a new instruction
//! starts on a later day, and one that is cancelled ends with it. So anybody can make the day's file anew, byte for byte.
//! **Limits.** [`INSTRUCTIONS_MAX`] instructions. Deliberately absent: days off (an instruction falls on the calendar's
//! days), and what became of it on each day, which that day's file tells.

use super::{BatchOrder, BatchStatus};
use crate::quantity::{AccountId, Amount, BusinessDate, LedgerCode};
use fen_terms::{Day, Period, PeriodUnit};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The most instructions that a register keeps, cancelled ones included: at about 200 bytes each, some 200 MB.
pub const INSTRUCTIONS_MAX: usize = 1 << 20;

/// What a customer asked for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Instruction {
    /// Names it for ever.
    pub name: String,
    /// Who pays; zero in a repayment is the loan's own account.
    pub debit_account_id: AccountId,
    /// Who is paid; zero where a loan is repaid.
    pub credit_account_id: AccountId,
    /// The loan that is repaid; zero in a transfer.
    pub loan_id: u128,
    /// How much; nothing is whatever is due of the loan.
    pub amount: Option<Amount>,
    /// The currency.
    pub ledger: LedgerCode,
    /// The first day.
    pub first_on: BusinessDate,
    /// How often.
    pub every: Period,
    /// No day behind this one; nothing is until it is cancelled.
    pub last_on: Option<BusinessDate>,
    /// Who gave it.
    pub given_by: String,
    /// Who cancelled it; nobody, in what is asked.
    pub cancelled_by: String,
}

impl Instruction {
    /// The first of its days behind one.
    pub fn next_after(&self, after: BusinessDate) -> Option<BusinessDate> {
        let first = Day::from_number(self.first_on.get())?;
        let every = u32::from(self.every.every.max(1));
        let unit_days_max = match self.every.unit {
            PeriodUnit::Day => 1,
            PeriodUnit::Week => 7,
            PeriodUnit::Month => 31,
        };
        // No fewer periods have passed than there would be were each as long as can be.
        let elapsed_days = u32::try_from(after.get().saturating_sub(self.first_on.get())).unwrap_or(0);
        let periods_min = elapsed_days.checked_div(every.saturating_mul(unit_days_max)).unwrap_or(0);
        let days = (periods_min..).map_while(|count| first.plus_periods(self.every, count));
        let next = days.map(|day| BusinessDate::new(day.number())).find(|day| *day > after)?;
        self.last_on.is_none_or(|last| next <= last).then_some(next)
    }

    /// Whether it is to be done on a day.
    pub fn falls_on(&self, day: BusinessDate) -> bool {
        self.next_after(BusinessDate::new(day.get().saturating_sub(1))) == Some(day)
    }

    /// Whether it says what to do: a transfer of an amount, or a repayment.
    fn is_complete(&self) -> bool {
        let is_transfer = !self.debit_account_id.is_zero() && !self.credit_account_id.is_zero();
        let has_parties = if self.loan_id == 0 {
            is_transfer && self.amount.is_some()
        } else {
            self.credit_account_id.is_zero()
        };
        has_parties
            && self.every.every > 0
            && self.amount.is_none_or(|amount| !amount.is_zero())
            && Day::from_number(self.first_on.get()).is_some()
    }

    /// Which rule the instruction under a name breaks, if any.
    pub fn fault(&self, name: &str) -> Option<String> {
        let is_valid = self.name == name && !name.is_empty() && self.is_complete();
        (!is_valid)
            .then(|| format!("standing instruction '{name}': it is another's, or does not say what to do"))
    }
}

/// Which instructions are asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Which {
    /// All there are.
    All,
    /// Those that fall on the last day that has begun.
    OfDay,
}

/// Instructions that were asked for, with the days that the day-end needs.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Instructions {
    /// By name.
    pub found: Vec<Instruction>,
    /// The last day that has begun; zero is none.
    pub begun: BusinessDate,
    /// The first day behind it on which something falls.
    pub next_on: Option<BusinessDate>,
}

/// See the module's words.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct StandingInstructions {
    pub(super) by_name: BTreeMap<String, Instruction>,
    pub(super) started_through: BusinessDate,
}

impl StandingInstructions {
    /// The last day that has begun.
    pub fn begun(&self) -> BusinessDate {
        self.started_through
    }

    /// The first day behind it on which something falls.
    pub fn next_on(&self) -> Option<BusinessDate> {
        self.by_name.values().filter_map(|instruction| instruction.next_after(self.started_through)).min()
    }

    /// Those asked for behind a name, by name.
    pub fn after(&self, name: &str, filter: Which) -> impl Iterator<Item = &Instruction> {
        let existing = self.by_name.range::<str, _>((Bound::Excluded(name), Bound::Unbounded));
        existing.map(|(_, existing)| existing).filter(move |existing| filter == Which::All || existing.falls_on(self.started_through))
    }

    /// All of those asked for.
    pub fn find(&self, filter: Which) -> Instructions {
        let found = self.after("", filter).cloned().collect();
        Instructions { found, begun: self.started_through, next_on: self.next_on() }
    }

    /// What is wrong with the register, in words.
    pub(super) fn audit(&self) -> impl Iterator<Item = String> {
        self.by_name.iter().filter_map(|(name, instruction)| instruction.fault(name))
    }

    /// The first rule that an order about instructions breaks, in the order of [`BatchStatus`].
    pub(super) fn validate(&self, command: &BatchOrder) -> Option<BatchStatus> {
        match command {
            BatchOrder::Instruct(requested) => self.validate_instruction(requested),
            BatchOrder::Withdraw { name, by } => match self.by_name.get(name) {
                None => Some(BatchStatus::NotFound),
                Some(existing) if existing.cancelled_by.is_empty() => {
                    by.is_empty().then_some(BatchStatus::ReleaserMustBeNamed)
                }
                Some(existing) if existing.cancelled_by == *by => Some(BatchStatus::Exists),
                Some(_) => Some(BatchStatus::AlreadyEnded),
            },
            BatchOrder::Begin { day } => (*day <= self.started_through).then_some(BatchStatus::Exists),
            BatchOrder::Enter(_)
            | BatchOrder::Release { .. }
            | BatchOrder::Cancel { .. }
            | BatchOrder::Report { .. }
            | BatchOrder::Decide { .. } => None,
        }
    }

    fn validate_instruction(&self, requested: &Instruction) -> Option<BatchStatus> {
        if requested.name.is_empty() {
            return Some(BatchStatus::KeyMustNotBeZero);
        }
        if let Some(existing) = self.by_name.get(&requested.name) {
            let is_same = existing == requested;
            return Some(if is_same { BatchStatus::Exists } else { BatchStatus::ExistsWithDifferentContent });
        }
        if !requested.is_complete() || !requested.cancelled_by.is_empty() {
            return Some(BatchStatus::InstructionIncomplete);
        }
        if requested.first_on <= self.started_through {
            return Some(BatchStatus::DayHasBegun);
        }
        (self.by_name.len() >= INSTRUCTIONS_MAX).then_some(BatchStatus::TooManyBatches)
    }

    /// Enters an order that no rule refused; whether it was about an instruction.
    pub(super) fn commit(&mut self, command: &BatchOrder) -> bool {
        match command {
            BatchOrder::Instruct(requested) => {
                self.by_name.insert(requested.name.clone(), Instruction::clone(requested));
            }
            BatchOrder::Withdraw { name, by } => {
                let Some(existing) = self.by_name.get_mut(name) else { return true };
                existing.cancelled_by.clone_from(by);
                existing.last_on = Some(existing.last_on.map_or(self.started_through, |last| last.min(self.started_through)));
            }
            BatchOrder::Begin { day } => self.started_through = *day,
            BatchOrder::Enter(_)
            | BatchOrder::Release { .. }
            | BatchOrder::Cancel { .. }
            | BatchOrder::Report { .. }
            | BatchOrder::Decide { .. } => return false,
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::super::Batches;
    use super::*;
    use crate::quantity::Timestamp;

    fn day(text: &str) -> BusinessDate {
        BusinessDate::new(Day::parse(text).unwrap().number())
    }

    fn rent() -> Instruction {
        Instruction {
            name: "RENT".into(),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2),
            loan_id: 0,
            amount: Some(Amount::new(500)),
            ledger: LedgerCode::new(156),
            first_on: day("2026-01-31"),
            every: Period { unit: PeriodUnit::Month, every: 1 },
            last_on: None,
            given_by: "anna".into(),
            cancelled_by: String::new(),
        }
    }

    #[test]
    fn due_dates_follow_the_frequency() {
        let days = |instruction: &Instruction| -> Vec<String> {
            let next = |day: &BusinessDate| instruction.next_after(*day);
            let days = std::iter::successors(instruction.next_after(BusinessDate::ZERO), next).take(4);
            days.map(|day| Day::from_number(day.get()).unwrap().to_string()).collect()
        };
        assert_eq!(days(&rent()), ["2026-01-31", "2026-02-28", "2026-03-31", "2026-04-30"]);
        let fortnight = Period { unit: PeriodUnit::Week, every: 2 };
        let short = Instruction { every: fortnight, last_on: Some(day("2026-02-28")), ..rent() };
        assert_eq!(days(&short), ["2026-01-31", "2026-02-14", "2026-02-28"]);
        assert!(short.falls_on(day("2026-02-14")) && !short.falls_on(day("2026-02-15")));
        // Far on, each day is found and none between.
        let late = rent().next_after(day("2120-05-30")).unwrap();
        assert_eq!(late, day("2120-05-31"));
    }

    #[test]
    fn instructions_of_started_days_are_fixed() {
        let mut batches = Batches::default();
        let mut apply = |command: BatchOrder| batches.take(&command, Timestamp::new(9)).outcome.status;
        let create = |instruction: Instruction| BatchOrder::Instruct(Box::new(instruction));
        let withdraw = |by: &str| BatchOrder::Withdraw { name: "RENT".into(), by: by.into() };
        assert_eq!(apply(create(Instruction { name: String::new(), ..rent() })), BatchStatus::KeyMustNotBeZero);
        assert_eq!(apply(create(Instruction { amount: None, ..rent() })), BatchStatus::InstructionIncomplete);
        assert_eq!(apply(create(Instruction { loan_id: 7, ..rent() })), BatchStatus::InstructionIncomplete);
        assert_eq!(apply(withdraw("bo")), BatchStatus::NotFound);
        assert_eq!(apply(create(rent())), BatchStatus::Created);
        assert_eq!(apply(create(rent())), BatchStatus::Exists);
        let more = Instruction { amount: Some(Amount::new(501)), ..rent() };
        assert_eq!(apply(create(more)), BatchStatus::ExistsWithDifferentContent);
        let begin = |on: &str| BatchOrder::Begin { day: day(on) };
        assert_eq!(apply(begin("2026-02-28")), BatchStatus::Created);
        assert_eq!(apply(begin("2026-02-28")), BatchStatus::Exists);
        let late = Instruction { name: "LATE".into(), first_on: day("2026-02-28"), ..rent() };
        assert_eq!(apply(create(late)), BatchStatus::DayHasBegun);
        assert_eq!(apply(withdraw("")), BatchStatus::ReleaserMustBeNamed);
        assert_eq!(apply(withdraw("bo")), BatchStatus::Created);
        assert_eq!(
            [apply(withdraw("bo")), apply(withdraw("cy"))],
            [BatchStatus::Exists, BatchStatus::AlreadyEnded]
        );
        let standing = batches.standing();
        assert_eq!(standing.find(Which::OfDay).found.len(), 1, "that day's file is what it was");
        assert_eq!((standing.next_on(), standing.begun()), (None, day("2026-02-28")));
        assert_eq!(batches.audit(), Vec::<String>::new());
        let decoded = Batches::from_bytes(&batches.to_bytes()).unwrap();
        assert_eq!(decoded, batches);
    }
}
