//! Imports the output of `fen export` into a new ledger, without a mapping: the accounts, transfers and loans
//! of one ledger.
//!
//! Everything is replayed in order (`replay`), so every record keeps its id, date and timestamp,
//! reservations expire at their original time, and loans keep their schedules. Finally the new ledger is
//! compared with the export.
//!
//! Without the loans file, only the loans' money is imported: their postings become plain transfers between
//! the same accounts.
//!
//! **Limits.** The source must be the complete export of one embedded ledger, and the target must have no
//! newer records. Payment files and standing instructions are not imported. A cluster only accepts accounts
//! and transfers, and reservations stay open there until they are posted or voided.

mod commands;
mod comparison;
mod first_pass;
mod limits;
mod replay;
mod rows;

use crate::error::{AccessError, ImportError, InputError, UsageError};
use crate::target::ImportTarget;
use commands::is_loans_export;
use fen_book::home::{SlotRoute, slot_route};
use fen_book::{EVENTS_MAX, TransferId};
use fen_json::report::export::{ACCOUNT_COLUMNS, TRANSFER_COLUMNS};
use fen_ledger::{Clock, Ledger, Options, Timestamp};
use fen_store::disk::{Disk, RealDisk};
use limits::{LimitChangeCounts, count_limit_changes};
use replay::Replay;
use rows::ExportedRows;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of rejected records that are listed. The rest are only counted.
const LISTED_REJECTIONS_MAX: usize = 20;

/// The kind of data in an export file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ExportKind {
    /// Accounts.
    Accounts,
    /// Journal records.
    Transfers,
    /// Loans and the commands that shaped them.
    Loans,
}

/// Detects which kind of `fen export` output a file contains. Returns `None` for any other file.
pub fn detect_export_kind(path: &Path) -> Result<Option<ExportKind>, ImportError> {
    if is_loans_export(path)? {
        return Ok(Some(ExportKind::Loans));
    }
    let rows = ExportedRows::open(path)?;
    let has_all = |names: &[&str]| names.iter().all(|name| rows.has_column(name));
    Ok(match () {
        () if has_all(&TRANSFER_COLUMNS) => Some(ExportKind::Transfers),
        () if has_all(&ACCOUNT_COLUMNS) => Some(ExportKind::Accounts),
        () => None,
    })
}

/// The outcome of a replay.
#[derive(Default)]
pub struct ImportSummary {
    /// Accounts created.
    pub accounts_created: u64,
    /// Journal records created.
    pub transfers_created: u64,
    /// Loan events applied.
    pub loan_events_applied: u64,
    /// Records that the ledger already had.
    pub existing_count: u64,
    /// Records that the ledger rejected.
    pub rejected_count: u64,
    /// The line and reason of the first rejections.
    pub rejections: Vec<String>,
}

impl ImportSummary {
    fn record_rejection(&mut self, line: u64, reason: &str) {
        self.rejected_count += 1;
        if self.rejections.len() < LISTED_REJECTIONS_MAX {
            self.rejections.push(format!("line {line}: {reason}"));
        }
    }
}

/// A clock that is set to the original time of each replayed record.
#[derive(Default, Debug)]
struct ReplayClock(AtomicU64);

impl ReplayClock {
    fn set(&self, timestamp: u64) {
        self.0.store(timestamp, Ordering::SeqCst);
    }
}

impl Clock for ReplayClock {
    fn now(&self) -> Timestamp {
        Timestamp::new(self.0.load(Ordering::SeqCst))
    }
}

/// Imports exports into a directory or, without one, into a temporary ledger as a dry run.
pub fn replay_into_directory(
    files: &[(ExportKind, PathBuf)],
    data: Option<&Path>,
) -> Result<ImportSummary, ImportError> {
    let scratch = tempfile::tempdir()
        .map_err(|error| ImportError::in_file(&std::env::temp_dir(), AccessError::CreateDirectory(error)))?;
    let directory = data.unwrap_or(scratch.path());
    let open_failure = |error: Box<dyn std::error::Error + Send + Sync>| {
        ImportError::in_file(directory, AccessError::OpenLedger(error))
            .with_help("check the directory, and whether another process uses it")
    };
    let disk: Arc<dyn Disk> =
        Arc::new(RealDisk::open(directory).map_err(|error| open_failure(error.into()))?);
    let clock = Arc::new(ReplayClock::default());
    let ledger = Ledger::open_on(&disk, Arc::<ReplayClock>::clone(&clock), &Options::default());
    let ledger = ledger.map_err(|error| open_failure(error.into()))?;
    let has_loans = files.iter().any(|(kind, _)| *kind == ExportKind::Loans);
    let limit_changes = if has_loans { count_limit_changes(&ledger)? } else { LimitChangeCounts::new() };
    let books = ImportTarget(Arc::new(ledger));
    Replay::new(&books, Some(&clock), limit_changes).run(files)
}

/// Imports exports into a cluster.
pub fn replay_into_cluster(
    files: &[(ExportKind, PathBuf)],
    books: &ImportTarget,
) -> Result<ImportSummary, ImportError> {
    if files.iter().any(|(kind, _)| *kind == ExportKind::Loans) {
        return Err(ImportError::new(UsageError::LoanExportIntoCluster).with_help(
            "import into --data DIR and then move the ledger into the cluster, or omit the loans file",
        ));
    }
    if books.shard_count().is_some_and(|shards| shards > 1) {
        for (_, path) in files.iter().filter(|(kind, _)| *kind == ExportKind::Transfers) {
            reject_new_transfers_between_customers(path, books)?;
        }
    }
    Replay::new(books, None, LimitChangeCounts::new()).run(files)
}

/// Rejects an export with a transfer that can cross shards, which an imported transfer must not, unless the ledger has
/// it from an import before a split. Clients do not know which slots share a shard, so this applies to any two slots.
fn reject_new_transfers_between_customers(path: &Path, books: &ImportTarget) -> Result<(), ImportError> {
    let mut rows = ExportedRows::open(path)?;
    loop {
        let (mut lines, mut ids): (Vec<u64>, Vec<TransferId>) = (Vec::new(), Vec::new());
        while ids.len() < EVENTS_MAX
            && let Some(record) = rows.next()?
        {
            let row = rows.parse_transfer(&record)?;
            if matches!(slot_route(&row.transfer), SlotRoute::Between(..)) {
                lines.push(row.line);
                ids.push(row.transfer.id);
            }
        }
        if ids.is_empty() {
            return Ok(());
        }
        let found = books.transfers(ids)?;
        if let Some((line, _)) = lines.iter().zip(&found).find(|(_, transfer)| transfer.is_none()) {
            return Err(ImportError::at_line(path, *line, InputError::TransferBetweenCustomers).with_help(
                "nothing was imported; import into a cluster with one shard, and add shards afterwards",
            ));
        }
    }
}
