//! Retires the case records of retired loans, and lets a month-end skip those loans without reading them. See
//! [`retirement`](crate::retirement).
//!
//! **Invariants.** A case record leaves memory only if its loan has left the portfolio, and a loan leaves memory
//! only if it has not changed since [`CollectionCaseRegister::month_ends_recorded_through`]. So
//! [`CollectionCaseRegister::next_loan_for_month_end`] returns the same loan whatever is retired.

use super::lending::LoanLocation;
use super::register::CollectionCaseRegister;
use crate::index::to_usize;
use crate::loan::loans::Loans;
use crate::loan::register::LoanSlot;
use crate::pages::AnyTieredTable;
use crate::quantity::Timestamp;
use crate::tables::Table;

impl CollectionCaseRegister {
    pub(crate) fn tiered_table(&mut self) -> (Table, &mut dyn AnyTieredTable) {
        (Table::CollectionCases, &mut self.records)
    }

    /// Returns the time up to which month-ends have recorded all changes. No unfinished or future month-end needs a
    /// loan that has left the portfolio and has not changed since then.
    pub(crate) fn month_ends_recorded_through(&self) -> Timestamp {
        let began_at = self.month_end_in_progress.as_ref().and_then(|pass| pass.month.began_at);
        began_at.or(self.last_month_ended_at).unwrap_or(Timestamp::MAX)
    }

    /// Returns the first loan from a slot on that was in the portfolio at the last month-end, or has changed since
    /// `began_at`, the start of the month that is being measured.
    pub(super) fn next_loan_for_month_end(
        &self,
        loans: &Loans,
        from: LoanSlot,
        began_at: Option<Timestamp>,
    ) -> Option<LoanSlot> {
        let (records, mut index) = (&loans.register.records, to_usize(from));
        loop {
            if index < records.len() && !records.is_resident(index) {
                let case = self.records.next_resident_slot(index, usize::MAX);
                index = records.next_resident_slot(index, case);
            }
            let slot = LoanSlot::try_from(index).ok().filter(|_| index < records.len())?;
            let has_changed =
                |began_at| records.is_resident(index) && loans.last_command_timestamp(slot) > began_at;
            if !self.case_record(LoanLocation::InstalmentLoan(slot)).needs_no_month_end_reporting()
                || began_at.is_some_and(has_changed)
            {
                return Some(slot);
            }
            index = index.saturating_add(1);
        }
    }

    /// Iterates over the served loans that [`CollectionCaseRegister::next_loan_for_month_end`] returns.
    pub(super) fn loan_slots_for_month_end(
        &self,
        loans: &Loans,
        began_at: Option<Timestamp>,
    ) -> impl Iterator<Item = LoanSlot> {
        let next = move |from| self.next_loan_for_month_end(loans, from, began_at);
        let slots = core::iter::successors(next(0), move |slot| next(slot.checked_add(1)?));
        slots.filter(move |slot| !loans.register.has_moved_to_other_shard(*slot))
    }

    /// Evicts the case records of retired loans in the next resident page. Returns the page after it.
    pub(crate) fn retire_cases(&mut self, loans: &Loans, from: usize) -> Option<usize> {
        let records = &loans.register.records;
        let page = self.records.next_resident_page(from, records.indexed_slot_count)?;
        let slots = self.records.select_cold_slots(page, &|slot, case| {
            case.needs_no_month_end_reporting() && !records.is_resident(slot)
        });
        self.records.evict(&slots);
        Some(page.saturating_add(1))
    }
}
