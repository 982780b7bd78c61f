//! Retires records in short steps between commands. See [`retirement`](crate::retirement).
//!
//! A sweep first moves the ids of old records into the stored indexes, and then visits the resident pages that
//! those indexes cover: loans, then the facts, collection cases and events of the loans that have left memory, then
//! decisions and receivables.

use crate::Book;
use crate::retirement::{
    LOAN_EVICTION_AFTER_DAYS, PageSource, RetirementSweepStage, TieredTables, encode_layouts,
};
use crate::tables::Table;
use fen_terms::Day;
use std::sync::Arc;

/// The number of pages that one step visits.
const PAGES_PER_RETIREMENT_STEP: usize = 8;

/// A sweep defers further ids to the next checkpoint once this many index pages wait for it: 1 GiB.
const UNSTORED_PAGES_MAX: usize = 16_384;

impl Book {
    fn tiered_tables(&mut self) -> (TieredTables<'_>, &mut crate::retirement::RecordRetirementState) {
        let [loans, facts, events, orders] = self.loans.register.tiered_tables();
        let [claims, assignments] = self.receivables.tiered_tables();
        let tables: TieredTables<'_> = [
            loans,
            facts,
            events,
            orders,
            (Table::DecisionRecords, &mut self.credit_decisions.records),
            claims,
            assignments,
            self.collections.tiered_table(),
        ];
        (tables, &mut self.record_retirement)
    }

    /// Declares that `source` is the durable checkpoint of the last [`Book::freeze`]. Retired records are read
    /// from it from now on, and [`Book::run_retirement_step`] may retire more until the next freeze.
    ///
    /// # Panics
    /// Panics if pages of that freeze have not been taken.
    pub fn attach_checkpoint(&mut self, source: Arc<dyn PageSource>) {
        assert!(!self.has_frozen(), "a durable checkpoint has all of its pages");
        let (tables, retirement) = self.tiered_tables();
        retirement.switch_to_checkpoint(source, tables);
    }

    /// Returns the reason why a retired or spilled record could not be read, if that has happened.
    pub fn storage_failure(&self) -> Option<&str> {
        let retired =
            self.record_retirement.checkpoint_pages.as_ref().and_then(|pages| pages.first_read_error());
        retired.or_else(|| self.spill_area.as_ref()?.first_read_error())
    }

    /// Ends the sweep, and returns the list of retired records for the checkpoint that is starting.
    pub(crate) fn finish_sweep_and_encode_layouts(&mut self) -> Vec<u8> {
        let (tables, retirement) = self.tiered_tables();
        retirement.sweep_stage = None;
        encode_layouts(&tables)
    }

    /// Retires a few pages of records. Returns `false` once there is nothing to do until the next
    /// [`Book::attach_checkpoint`]. Commands may be applied between two steps.
    pub fn run_retirement_step(&mut self) -> bool {
        let is_due = |today: &Day| {
            self.behaviour().retires_closed_loans()
                && self.record_retirement.last_sweep_completed_on != Some(*today)
        };
        let today = self.loans.business_date.filter(is_due);
        let horizon = today.and_then(|today| today.plus_days(LOAN_EVICTION_AFTER_DAYS.saturating_neg()));
        let Some(horizon) = horizon else {
            self.record_retirement.sweep_stage = None;
            return false;
        };
        for _ in 0..PAGES_PER_RETIREMENT_STEP {
            let Some(stage) = self.record_retirement.sweep_stage else { return false };
            self.record_retirement.sweep_stage = self.advance_retirement_sweep(stage, horizon);
            if self.record_retirement.sweep_stage.is_none() {
                self.record_retirement.last_sweep_completed_on = self.record_retirement.indexing_finished_on;
            }
            if stage == RetirementSweepStage::UpdateStoredIndexes {
                break;
            }
        }
        self.record_retirement.sweep_stage.is_some()
    }

    fn advance_retirement_sweep(
        &mut self,
        stage: RetirementSweepStage,
        horizon: Day,
    ) -> Option<RetirementSweepStage> {
        let register = &mut self.loans.register;
        match stage {
            RetirementSweepStage::UpdateStoredIndexes => Some(if self.advance_stored_indexes(horizon) {
                RetirementSweepStage::UpdateStoredIndexes
            } else {
                RetirementSweepStage::Loans(0)
            }),
            RetirementSweepStage::Loans(page) => {
                let month_ends_recorded_through = self.collections.month_ends_recorded_through();
                Some(
                    self.loans
                        .retire_page(page, horizon, month_ends_recorded_through, &self.accounts)
                        .map_or(RetirementSweepStage::OriginationRecords(0), RetirementSweepStage::Loans),
                )
            }
            RetirementSweepStage::OriginationRecords(page) => {
                Some(register.retire_origination_records(page).map_or(
                    RetirementSweepStage::CollectionCases(0),
                    RetirementSweepStage::OriginationRecords,
                ))
            }
            RetirementSweepStage::CollectionCases(page) => Some(
                self.collections
                    .retire_cases(&self.loans, page)
                    .map_or(RetirementSweepStage::LoanEvents(0), RetirementSweepStage::CollectionCases),
            ),
            RetirementSweepStage::LoanEvents(page) => Some(
                register
                    .retire_events(page)
                    .map_or(RetirementSweepStage::Decisions(0), RetirementSweepStage::LoanEvents),
            ),
            RetirementSweepStage::Decisions(page) => Some(
                self.credit_decisions
                    .retire_page(page)
                    .map_or(RetirementSweepStage::Claims(0), RetirementSweepStage::Decisions),
            ),
            RetirementSweepStage::Claims(page) => Some(
                self.receivables
                    .retire_claims(page)
                    .map_or(RetirementSweepStage::Assignments(0), RetirementSweepStage::Claims),
            ),
            RetirementSweepStage::Assignments(page) => {
                self.receivables.retire_assignments(page).map(RetirementSweepStage::Assignments)
            }
        }
    }

    /// Compacts a stored index or adds a batch of ids to one. Returns `false` if there is no such work.
    fn advance_stored_indexes(&mut self, horizon: Day) -> bool {
        let mut unstored = 0_usize;
        for (_, table) in self.tiered_tables().0 {
            for index in table.stored_indexes() {
                if index.compact_step() {
                    return true;
                }
                unstored = unstored.saturating_add(index.unstored_page_count());
            }
        }
        if unstored >= UNSTORED_PAGES_MAX {
            return false;
        }
        let has_indexed = self.loans.register.move_old_event_ids_to_stored_index(horizon)
            || self.credit_decisions.move_old_ids_to_stored_index(horizon)
            || self.receivables.move_old_ids_to_stored_index(horizon);
        if !has_indexed {
            self.record_retirement.indexing_finished_on = self.loans.business_date;
        }
        has_indexed
    }
}
