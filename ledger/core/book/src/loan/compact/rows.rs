//! A loan's instalments, calculated lazily: the settled ones, and later ones on demand.
//!
//! A loan in the third of twenty instalments needs only four of them. They are derived in sequence from the
//! contract, the principal and the disbursement date, so the rest are never calculated.

use super::super::money::Money;
use super::eligibility::CompactLoanTerms;
use crate::loan::conversion::{from_schedule_money, to_schedule_money};
use fen_terms::{Day, Instalment, plain::InstalmentCursor};

/// Number of rows stored inline. Longer loans spill the rest to the heap as they near their end.
const INLINE_INSTALMENTS_MAX: usize = 12;

/// The fields of an instalment that the compact state uses.
#[derive(Clone, Copy, Debug)]
pub(super) struct CompactInstalment {
    /// The first day of its period.
    pub(super) from: Day,
    pub(super) due: Day,
    pub(super) principal: Money,
    pub(super) interest: Money,
    /// The outstanding principal after this instalment, if everything is paid as scheduled.
    pub(super) outstanding: Money,
}

impl CompactInstalment {
    const EMPTY: Self = Self {
        from: Day::MIN,
        due: Day::MIN,
        principal: Money::ZERO,
        interest: Money::ZERO,
        outstanding: Money::ZERO,
    };

    /// Converts the row to a schedule instalment.
    pub(super) fn build_instalment(&self) -> Instalment {
        Instalment {
            from: self.from,
            due: self.due,
            principal: to_schedule_money(self.principal),
            interest: to_schedule_money(self.interest),
            outstanding: to_schedule_money(self.outstanding),
            ..Instalment::EMPTY
        }
    }
}

impl From<Instalment> for CompactInstalment {
    fn from(row: Instalment) -> Self {
        Self {
            from: row.from,
            due: row.due,
            principal: from_schedule_money(row.principal),
            interest: from_schedule_money(row.interest),
            outstanding: from_schedule_money(row.outstanding),
        }
    }
}

/// The lazily calculated instalments. See the module documentation.
#[derive(Clone)]
pub(super) struct LazyInstalments<'a> {
    walk: InstalmentCursor<'a>,
    inline: [CompactInstalment; INLINE_INSTALMENTS_MAX],
    spilled: Vec<CompactInstalment>,
    /// Number of rows calculated so far.
    calculated: usize,
    /// Total number of rows.
    count: usize,
}

impl<'a> LazyInstalments<'a> {
    /// Creates the rows of a loan whose contract is known to be eligible, without calculating any yet.
    pub(super) fn for_loan(compact_terms: &'a CompactLoanTerms, principal: Money, disbursed_on: Day) -> Self {
        let walk = compact_terms.plain.walk(to_schedule_money(principal), disbursed_on);
        Self {
            walk: walk.expect("the schedule was validated when the compact state was created"),
            inline: [CompactInstalment::EMPTY; INLINE_INSTALMENTS_MAX],
            spilled: Vec::new(),
            calculated: 0,
            count: compact_terms.plain.row_count(),
        }
    }

    /// Calculates the rows up to `index`, and up to the first one due after `day`.
    pub(super) fn calculate_through(&mut self, index: usize, day: Day) {
        while self.calculated < self.count
            && (self.calculated <= index || self.last_calculated().is_none_or(|last| last.due <= day))
        {
            let row =
                self.walk.step().expect("the schedule was validated when the compact state was created");
            match self.inline.get_mut(self.calculated) {
                Some(slot) => *slot = row.into(),
                None => self.spilled.push(row.into()),
            }
            self.calculated = self.calculated.saturating_add(1);
        }
    }

    fn last_calculated(&self) -> Option<&CompactInstalment> {
        self.get(self.calculated.checked_sub(1)?)
    }

    /// Returns a calculated row, or `None` past the end of the schedule.
    pub(super) fn get(&self, index: usize) -> Option<&CompactInstalment> {
        if index >= self.calculated {
            assert!(self.calculated == self.count, "a row must be calculated before it is accessed");
            return None;
        }
        match self.inline.get(index) {
            Some(row) => Some(row),
            None => self.spilled.get(index.checked_sub(INLINE_INSTALMENTS_MAX)?),
        }
    }

    /// Returns the calculated rows in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &CompactInstalment> {
        self.inline.iter().take(self.calculated).chain(&self.spilled)
    }
}
