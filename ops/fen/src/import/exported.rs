//! Imports the output of `fen export` into a new ledger, without a mapping: the accounts, transfers and loans
//! of one ledger.
//!
//! Everything is replayed in order ([`replay`]), so every record keeps its id, date and timestamp,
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
mod replay;
mod rows;

use super::target::ImportTarget;
use crate::exit::{Exit, Failure};
use crate::print::{count, plural};
use commands::is_loans_export;
use fen_export::{ACCOUNT_COLUMNS, TRANSFER_COLUMNS};
use fen_ledger::{Clock, Ledger, Options, Timestamp};
use fen_store::disk::{Disk, RealDisk};
use replay::Replay;
use rows::ExportedRows;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of rejected records that are listed. The rest are only counted.
const LISTED_MAX: usize = 20;

/// The kind of data in an export file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum ExportKind {
    /// Accounts.
    Accounts,
    /// Journal records.
    Transfers,
    /// Loans and the commands that shaped them.
    Loans,
}

/// Detects which kind of `fen export` output a file contains. Returns `None` for any other file.
pub(super) fn detect_kind(path: &Path) -> Result<Option<ExportKind>, Failure> {
    if is_loans_export(path)? {
        return Ok(Some(ExportKind::Loans));
    }
    let rows = ExportedRows::open(path)?;
    let has_all = |names: &[&str]| names.iter().all(|name| rows.has(name));
    Ok(match () {
        () if has_all(&TRANSFER_COLUMNS) => Some(ExportKind::Transfers),
        () if has_all(&ACCOUNT_COLUMNS) => Some(ExportKind::Accounts),
        () => None,
    })
}

/// The outcome of an import.
#[derive(Default)]
struct ImportSummary {
    accounts: u64,
    transfers: u64,
    loans: u64,
    present: u64,
    rejected: u64,
    rejections: Vec<String>,
}

impl ImportSummary {
    fn reject(&mut self, line: u64, reason: &str) {
        self.rejected += 1;
        if self.rejections.len() < LISTED_MAX {
            self.rejections.push(format!("line {line}: {reason}"));
        }
    }

    fn to_text(&self) -> String {
        let totals = [
            (self.accounts, "account", "accounts"),
            (self.transfers, "record", "records"),
            (self.loans, "loan event", "loan events"),
        ];
        let parts = totals.map(|(number, singular, plural_form)| {
            format!("{} {}", count(number), plural(number, singular, plural_form))
        });
        let counts = parts.join(", ");
        let (present, rejected) = (count(self.present), count(self.rejected));
        let headline = format!("{counts} imported, {present} already present, {rejected} rejected");
        std::iter::once(headline).chain(self.rejections.iter().cloned()).collect::<Vec<_>>().join("\n") + "\n"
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
pub(super) fn run(files: &[(ExportKind, PathBuf)], data: Option<&Path>, json: bool) -> Result<Exit, Failure> {
    let scratch = tempfile::tempdir().map_err(|error| {
        Failure::unreachable(format!("cannot create a temporary directory for the dry run: {error}"))
    })?;
    let directory = data.unwrap_or(scratch.path());
    let open_failure = |error: &dyn std::fmt::Display| {
        Failure::unreachable(format!("{}: {error}", directory.display()))
            .help("check the directory, and whether another process uses it")
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory).map_err(|error| open_failure(&error))?);
    let clock = Arc::new(ReplayClock::default());
    let ledger = Ledger::open_on(&disk, Arc::<ReplayClock>::clone(&clock), &Options::default());
    let books = ImportTarget(Arc::new(ledger.map_err(|error| open_failure(&error))?));
    print_summary(&Replay::new(&books, Some(&clock)).run(files)?, json)
}

/// Imports exports into a cluster.
pub(super) fn run_into(
    files: &[(ExportKind, PathBuf)],
    books: &ImportTarget,
    json: bool,
) -> Result<Exit, Failure> {
    if files.iter().any(|(kind, _)| *kind == ExportKind::Loans) {
        return Err(Failure::usage("loans can only be imported into a directory").help(
            "import into --data DIR and then move the ledger into the cluster, or omit the loans file",
        ));
    }
    print_summary(&Replay::new(books, None).run(files)?, json)
}

fn print_summary(summary: &ImportSummary, json: bool) -> Result<Exit, Failure> {
    let ImportSummary { accounts, transfers, loans, present, rejected, rejections } = summary;
    let output = if json {
        let object = serde_json::json!({ "accounts": accounts, "transfers": transfers, "loan_events": loans,
            "present": present, "refused": rejected, "not_posted": rejections });
        format!("{object}\n")
    } else {
        summary.to_text()
    };
    crate::exit::print_stdout(&output)?;
    Ok(if *rejected == 0 { Exit::Done } else { Exit::Rejected })
}
