//! A loan's instalments, calculated lazily: the settled ones, and later ones on demand.
//!
//! A loan in the third of twenty instalments needs only four of them. They are derived in sequence from the
//! contract, the principal and the disbursement date, so the rest are never calculated.

use super::eligibility::CompactLoanTerms;
use crate::conversion::{from_schedule_money, to_schedule_money};
use crate::money::Money;
use fen_terms::{Day, Instalment, plain::InstalmentCursor};

/// Number of rows stored inline. Longer loans spill the rest to the heap as they near their end.
const INLINE_INSTALMENTS_MAX: usize = 12;

/// The fields of an instalment that the compact state uses.
#[derive(Clone, Copy, Debug)]
pub(super) struct CompactInstalment {
    /// The first day of the instalment's period.
    pub(super) period_start: Day,
    pub(super) due_on: Day,
    pub(super) principal: Money,
    pub(super) interest: Money,
    /// The outstanding principal after this instalment, if everything is paid as scheduled.
    pub(super) outstanding: Money,
}

impl CompactInstalment {
    const EMPTY: Self = Self {
        period_start: Day::MIN,
        due_on: Day::MIN,
        principal: Money::ZERO,
        interest: Money::ZERO,
        outstanding: Money::ZERO,
    };

    /// Converts the row to a schedule instalment.
    pub(super) fn build_instalment(&self) -> Instalment {
        Instalment {
            from: self.period_start,
            due: self.due_on,
            principal: to_schedule_money(self.principal),
            interest: to_schedule_money(self.interest),
            outstanding: to_schedule_money(self.outstanding),
            ..Instalment::EMPTY
        }
    }
}

impl From<Instalment> for CompactInstalment {
    #[inline]
    fn from(row: Instalment) -> Self {
        Self {
            period_start: row.from,
            due_on: row.due,
            principal: from_schedule_money(row.principal),
            interest: from_schedule_money(row.interest),
            outstanding: from_schedule_money(row.outstanding),
        }
    }
}

/// The lazily calculated instalments. See the module documentation.
#[derive(Clone)]
pub(super) struct LazyInstalments<'a> {
    cursor: InstalmentCursor<'a>,
    inline_rows: [CompactInstalment; INLINE_INSTALMENTS_MAX],
    heap_rows: Vec<CompactInstalment>,
    /// Number of rows calculated so far.
    calculated_count: usize,
    /// Total number of rows.
    total_count: usize,
}

impl<'a> LazyInstalments<'a> {
    /// Creates the rows of a loan whose contract is known to be eligible, without calculating any yet.
    pub(super) fn for_loan(compact_terms: &'a CompactLoanTerms, principal: Money, disbursed_on: Day) -> Self {
        let walk = compact_terms.schedule_terms.walk(to_schedule_money(principal), disbursed_on);
        Self {
            cursor: walk.expect("the schedule was validated when the compact state was created"),
            inline_rows: [CompactInstalment::EMPTY; INLINE_INSTALMENTS_MAX],
            heap_rows: Vec::new(),
            calculated_count: 0,
            total_count: compact_terms.schedule_terms.row_count(),
        }
    }

    /// Calculates the rows up to `index`, and up to the first one due after `day`.
    pub(super) fn calculate_through(&mut self, index: usize, day: Day) {
        while self.calculated_count < self.total_count
            && (self.calculated_count <= index
                || self.last_calculated().is_none_or(|last| last.due_on <= day))
        {
            let row =
                self.cursor.step().expect("the schedule was validated when the compact state was created");
            match self.inline_rows.get_mut(self.calculated_count) {
                Some(slot) => *slot = row.into(),
                None => self.heap_rows.push(row.into()),
            }
            self.calculated_count = self.calculated_count.saturating_add(1);
        }
    }

    fn last_calculated(&self) -> Option<&CompactInstalment> {
        self.get(self.calculated_count.checked_sub(1)?)
    }

    /// Returns a calculated row, or `None` past the end of the schedule.
    pub(super) fn get(&self, index: usize) -> Option<&CompactInstalment> {
        if index >= self.calculated_count {
            assert!(
                self.calculated_count == self.total_count,
                "a row must be calculated before it is accessed"
            );
            return None;
        }
        match self.inline_rows.get(index) {
            Some(row) => Some(row),
            None => self.heap_rows.get(index.checked_sub(INLINE_INSTALMENTS_MAX)?),
        }
    }

    /// Returns the calculated rows in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &CompactInstalment> {
        self.inline_rows.iter().take(self.calculated_count).chain(&self.heap_rows)
    }
}
