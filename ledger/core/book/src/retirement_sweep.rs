//! Retires records in short steps between commands. See [`retirement`](crate::retirement).
//!
//! A sweep first moves the ids of old records into the stored indexes, and then visits the resident pages that
//! those cover: loans, then the facts, collection cases and events of the loans that have left memory, then decisions and
//! receivables.

use crate::book::Book;
use crate::retirement::{PageSource, RETIREMENT_DAYS, SweepStage, TieredTables, encode_layouts};
use crate::tables::Table;
use fen_terms::Day;
use std::sync::Arc;

/// The number of pages that one step visits.
const PAGES_PER_STEP: usize = 8;

/// A sweep defers further ids to the next checkpoint once this many index pages wait for it: 1 GiB.
const UNSTORED_PAGES_MAX: usize = 16_384;

impl Book {
    fn tiered_tables(&mut self) -> (TieredTables<'_>, &mut crate::retirement::Retirement) {
        let [loans, facts, events, orders] = self.loans.register.tiered_tables();
        let [claims, assignments] = self.receivables.tiered_tables();
        let tables: TieredTables<'_> = [
            loans,
            facts,
            events,
            orders,
            (Table::DecisionRecords, &mut self.decisions.records),
            claims,
            assignments,
            self.collections.tiered_table(),
        ];
        (tables, &mut self.retirement)
    }

    /// Declares that `source` is the durable checkpoint of the last [`Book::freeze`]. Retired records are read
    /// from it from now on, and [`Book::retire_step`] may retire more until the next freeze.
    ///
    /// # Panics
    /// Panics if pages of that freeze have not been taken.
    pub fn attach_checkpoint(&mut self, source: Arc<dyn PageSource>) {
        assert!(!self.has_frozen(), "a durable checkpoint has all of its pages");
        let (tables, retirement) = self.tiered_tables();
        retirement.attach(source, tables);
    }

    /// Returns the reason why a retired record could not be read, if that has happened.
    pub fn storage_failure(&self) -> Option<&str> {
        self.retirement.storage.as_ref()?.failure()
    }

    /// Ends the sweep, and returns the list of retired records for the checkpoint that is starting.
    pub(crate) fn freeze_retirement(&mut self) -> Vec<u8> {
        let (tables, retirement) = self.tiered_tables();
        retirement.stage = None;
        encode_layouts(&tables)
    }

    /// Retires a few pages of records. Returns `false` once there is nothing to do until the next
    /// [`Book::attach_checkpoint`]. Commands may be applied between two steps.
    pub fn retire_step(&mut self) -> bool {
        let is_due =
            |today: &Day| self.behaviour().retires_closed_loans() && self.retirement.swept_on != Some(*today);
        let today = self.loans.business_date.filter(is_due);
        let horizon = today.and_then(|today| today.plus_days(RETIREMENT_DAYS.saturating_neg()));
        let Some(horizon) = horizon else {
            self.retirement.stage = None;
            return false;
        };
        for _ in 0..PAGES_PER_STEP {
            let Some(stage) = self.retirement.stage else { return false };
            self.retirement.stage = self.advance_sweep(stage, horizon);
            if self.retirement.stage.is_none() {
                self.retirement.swept_on = self.retirement.sweeping_on;
            }
            if stage == SweepStage::Index {
                break;
            }
        }
        self.retirement.stage.is_some()
    }

    fn advance_sweep(&mut self, stage: SweepStage, horizon: Day) -> Option<SweepStage> {
        let register = &mut self.loans.register;
        match stage {
            SweepStage::Index => {
                Some(if self.index_step(horizon) { SweepStage::Index } else { SweepStage::Loans(0) })
            }
            SweepStage::Loans(page) => {
                let recorded_through = self.collections.recorded_through();
                Some(
                    self.loans
                        .retire_page(page, horizon, recorded_through)
                        .map_or(SweepStage::Facts(0), SweepStage::Loans),
                )
            }
            SweepStage::Facts(page) => {
                Some(register.retire_facts(page).map_or(SweepStage::Cases(0), SweepStage::Facts))
            }
            SweepStage::Cases(page) => Some(
                self.collections
                    .retire_cases(&self.loans, page)
                    .map_or(SweepStage::Events(0), SweepStage::Cases),
            ),
            SweepStage::Events(page) => {
                Some(register.retire_events(page).map_or(SweepStage::Decisions(0), SweepStage::Events))
            }
            SweepStage::Decisions(page) => {
                Some(self.decisions.retire_page(page).map_or(SweepStage::Claims(0), SweepStage::Decisions))
            }
            SweepStage::Claims(page) => Some(
                self.receivables.retire_claims(page).map_or(SweepStage::Assignments(0), SweepStage::Claims),
            ),
            SweepStage::Assignments(page) => {
                self.receivables.retire_assignments(page).map(SweepStage::Assignments)
            }
        }
    }

    /// Compacts a stored index or adds a batch of ids to one. Returns `false` if there is no such work.
    fn index_step(&mut self, horizon: Day) -> bool {
        let mut unstored = 0_usize;
        for (_, table) in self.tiered_tables().0 {
            for index in table.stored_indexes() {
                if index.compact_step() {
                    return true;
                }
                unstored = unstored.saturating_add(index.unstored_pages());
            }
        }
        if unstored >= UNSTORED_PAGES_MAX {
            return false;
        }
        let has_indexed = self.loans.register.index_old_events(horizon)
            || self.decisions.move_old_ids_to_stored_index(horizon)
            || self.receivables.move_old_ids_to_stored_index(horizon);
        if !has_indexed {
            self.retirement.sweeping_on = self.loans.business_date;
        }
        has_indexed
    }
}
