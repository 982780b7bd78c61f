//! The balances with which a loan from another system starts, and their encoding.

use crate::money::{Component, Money, Parts};
use fen_primitives::codec::{Field, FieldReader, FieldWriter, Format};
use fen_primitives::layout;
use fen_terms::{Day, PERIODS_MAX};

/// The state of a loan at the start of the day on which it is migrated.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OpeningBalances {
    /// The date of the original disbursement.
    pub disbursed_on: Day,
    /// What the borrower still owes.
    pub owed: Owed,
    /// The interest that has accrued and is not billed yet. It is calculated if omitted.
    pub accrued_interest: Option<Money>,
}

/// The debt of a migrated loan, in the detail that the old system provides.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Owed {
    /// The contract's schedule less a total of principal, interest and fees, which pays the oldest amounts first.
    AfterPayments(Money),
    /// Balances, on the contract's due dates.
    Balances {
        /// All outstanding principal, overdue or not.
        principal: Money,
        /// The arrears.
        overdue: Parts,
        /// The due date of the oldest unpaid instalment, if there are arrears.
        overdue_since: Option<Day>,
    },
    /// The instalments in order of date, from the oldest unpaid one or earlier, to the last.
    Instalments(Vec<StatedInstalment>),
}

/// An instalment as the old system has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatedInstalment {
    /// The due date.
    pub due_on: Day,
    /// The amounts due.
    pub due: Parts,
    /// The part of those amounts that is paid.
    pub paid: Parts,
}

impl OpeningBalances {
    /// Returns the sum of the stated amounts, in minor units.
    pub fn stated_total(&self) -> u128 {
        self.amounts().iter().fold(0, |sum, amount| sum.saturating_add(amount.get().unsigned_abs()))
    }

    /// Returns every amount that is stated as owed or paid.
    pub(crate) fn amounts(&self) -> Vec<Money> {
        let components = |parts: Parts| Component::ALL.map(|component| parts[component]);
        let mut amounts: Vec<Money> = match &self.owed {
            Owed::AfterPayments(paid) => vec![*paid],
            Owed::Balances { principal, overdue, .. } => {
                components(Parts { principal: overdue.principal.max(*principal), ..*overdue }).to_vec()
            }
            Owed::Instalments(listed) => listed.iter().flat_map(|stated| components(stated.due)).collect(),
        };
        amounts.extend(self.accrued_interest);
        amounts
    }
}

/// An amount in eight bytes, so that the longest schedule fits in a history record. One that is out of range is
/// encoded as the largest, which is rejected too.
struct Short;

impl Format<Money> for Short {
    fn write(money: &Money, writer: &mut FieldWriter) {
        writer.u64(u64::try_from(money.get()).unwrap_or(u64::MAX));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Money> {
        reader.u64().map(|minor_units| Money::new(minor_units.into()))
    }
}

impl Format<Parts> for Short {
    fn write(parts: &Parts, writer: &mut FieldWriter) {
        for component in Component::ALL {
            Self::write(&parts[component], writer);
        }
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Parts> {
        let mut next = || <Self as Format<Money>>::read(reader);
        Some(Parts { principal: next()?, interest: next()?, fees: next()?, penalties: next()? })
    }
}

impl Format<Vec<StatedInstalment>> for Short {
    /// Too many instalments are encoded as an empty list, which is rejected too.
    fn write(listed: &Vec<StatedInstalment>, writer: &mut FieldWriter) {
        writer.list(if listed.len() > usize::from(PERIODS_MAX) { &[] } else { listed }, FieldWriter::put);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Vec<StatedInstalment>> {
        reader.list(usize::from(PERIODS_MAX), <StatedInstalment as Field>::read)
    }
}

layout!(OpeningBalances { disbursed_on, owed, accrued_interest as Option<Short> });
layout!(StatedInstalment { due_on, due as Short, paid as Short });
layout!(enum Owed: u8 {
    0 => AfterPayments(paid as Short),
    1 => Balances { principal as Short, overdue as Short, overdue_since },
    2 => Instalments(listed as Short),
});
