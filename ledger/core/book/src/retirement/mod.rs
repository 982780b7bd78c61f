//! Retirement: loans that have been inactive for [`LOAN_EVICTION_AFTER_DAYS`], their events, and credit decisions
//! and settled receivables of that age leave memory. They stay in the pages of the checkpoint, and their ids move
//! into indexes that the checkpoint stores as well.
//!
//! ```text
//! freeze -> checkpoint is durable -> Book::attach_checkpoint -> Book::run_retirement_step, until false -> freeze
//! ```
//!
//! A retired record is read from the checkpoint whenever a command or query needs it, and a write brings it back
//! into memory. The next checkpoint lists the retired records, so that a restart skips them. Backups, snapshots
//! and splits copy every page of a checkpoint and therefore need no special case.
//!
//! **Invariants.** Retirement changes no status, view or digest. It is not in the log, and replicas need not agree
//! on it. If a retired record cannot be read, the stack unwinds and
//! [`Book::storage_failure`](crate::Book::storage_failure) returns the reason. If that happens during a command,
//! the book is partly changed: the owner must discard it, and must not skip the command.

mod sweep;

pub use crate::pages::{PageSource, PageSourceError};

use crate::behaviour::Behaviour;
use crate::codec::{FieldReader, FieldWriter};
use crate::pages::{AnyTieredTable, CachedPageSource};
use crate::tables::Table;
use fen_terms::Day;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of days after its last change on which a loan without outstanding amounts may be retired. Decisions
/// and the ids of loan events leave memory at the same age.
pub const LOAN_EVICTION_AFTER_DAYS: i64 = 90;

/// The version of the layout in [`Table::Retirement`].
const LAYOUT_VERSION: u8 = 1;

/// An array of references to the tables with records that can be retired, in the order in which the checkpoint lists them.
pub(crate) type TieredTables<'a> = [(Table, &'a mut dyn AnyTieredTable); 8];

/// The next stage of a retirement sweep. Each number is the page at which the stage continues.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RetirementSweepStage {
    UpdateStoredIndexes,
    Loans(usize),
    OriginationRecords(usize),
    CollectionCases(usize),
    LoanEvents(usize),
    Decisions(usize),
    Claims(usize),
    Assignments(usize),
}

/// A book's checkpoint, and the progress of retiring records to it.
#[derive(Clone, Default)]
pub(crate) struct RecordRetirementState {
    pub(crate) checkpoint_pages: Option<Arc<CachedPageSource>>,
    /// `None` unless a sweep is running, which requires the checkpoint of the last freeze.
    pub(crate) sweep_stage: Option<RetirementSweepStage>,
    /// The business date on which a sweep last left nothing to retire.
    pub(crate) last_sweep_completed_on: Option<Day>,
    /// The business date on which the running sweep finished moving ids to the stored indexes. `None` before that,
    /// or if it has deferred ids to the next checkpoint.
    pub(crate) indexing_finished_on: Option<Day>,
}

/// An error from reading a checkpoint's list of retired records.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RetiredRecordListError {
    /// A page of the list of retired records cannot be read.
    #[error(transparent)]
    Read(PageSourceError),
    /// The list cannot be decoded.
    #[error("the list of retired records in the checkpoint is corrupt")]
    Corrupt,
    /// A newer release wrote the list of retired records.
    #[error("the list of retired records has format {version}, from a newer release")]
    NewerFormat {
        /// The list's format version.
        version: u8,
    },
}

/// The pages of a checkpoint that a restore does not need.
#[derive(Clone, Default, Debug)]
pub struct SkippedPages {
    is_page_absent_by_table: BTreeMap<u16, Vec<bool>>,
}

impl SkippedPages {
    /// Returns whether a page must be left out of the restore.
    pub fn contains(&self, table: u16, page: u32) -> bool {
        let flag = |flags: &Vec<bool>| flags.get(usize::try_from(page).ok()?).copied();
        is_retirement_metadata_table(table)
            || self.is_page_absent_by_table.get(&table).and_then(flag).unwrap_or(false)
    }
}

/// Returns whether a table only describes retired records. A restore that loads every record ignores it.
pub(crate) fn is_retirement_metadata_table(table: u16) -> bool {
    matches!(Table::from_number(table), Some(Table::Retirement | Table::RetiredIds))
}

/// Returns the first page of a table that a digest covers through the page's hash instead of its records, so that
/// retired pages need not be read. A table below 16 MiB has the same digest under every behaviour version.
pub(crate) fn first_hashed_page(behaviour: Behaviour) -> usize {
    if behaviour.retires_closed_loans() { 256 } else { usize::MAX }
}

/// Returns the content of [`Table::Retirement`], which is empty until the first ids have left memory.
pub(crate) fn encode_layouts(tables: &TieredTables<'_>) -> Vec<u8> {
    let mut writer = FieldWriter::default();
    if tables.iter().any(|(_, table)| table.indexed() > 0) {
        writer.u8(LAYOUT_VERSION);
        for (_, table) in tables {
            table.encode_layout(&mut writer);
        }
    }
    writer.bytes
}

impl RecordRetirementState {
    /// Switches to the durable checkpoint of the last freeze and starts a sweep.
    pub(crate) fn switch_to_checkpoint(&mut self, source: Arc<dyn PageSource>, tables: TieredTables<'_>) {
        let storage = Arc::new(CachedPageSource::new(source));
        for (number, table) in tables {
            table.attach(&storage, number);
        }
        (self.checkpoint_pages, self.sweep_stage, self.indexing_finished_on) =
            (Some(storage), Some(RetirementSweepStage::UpdateStoredIndexes), None);
    }

    /// Prepares empty tables to be restored from a checkpoint without its retired records.
    pub(crate) fn prepare_restore(
        &mut self,
        source: Arc<dyn PageSource>,
        mut tables: TieredTables<'_>,
    ) -> Result<SkippedPages, RetiredRecordListError> {
        let (mut bytes, mut skipped) = (Vec::new(), SkippedPages::default());
        for page in 0..u32::MAX {
            let more = source.read(Table::Retirement.number(), page).map_err(RetiredRecordListError::Read)?;
            let Some(more) = more else { break };
            bytes.extend(more);
        }
        let mut reader = FieldReader::new(&bytes);
        match reader.u8() {
            None => {}
            Some(LAYOUT_VERSION) => {
                for (number, table) in &mut tables {
                    let absent = table.decode_layout(&mut reader);
                    let absent = absent.ok_or(RetiredRecordListError::Corrupt)?;
                    skipped.is_page_absent_by_table.insert(number.number(), absent);
                }
            }
            Some(version) => return Err(RetiredRecordListError::NewerFormat { version }),
        }
        self.switch_to_checkpoint(source, tables);
        Ok(skipped)
    }
}
