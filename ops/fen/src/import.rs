//! `fen import`: imports a bank's CSV into the ledger using a mapping.
//!
//! The engine is [`fen_import`]. This module has the arguments and the output. If any rows were omitted, the
//! exit code is 1.

mod guess;
mod summary;

use crate::argument_error::ArgumentError;
use crate::books::{cluster_args, connect_for_long_job};
use crate::encoding::parse_encoding;
use crate::errors::{open, open_existing};
use crate::exit::{Exit, Failure, file_failure};
use crate::progress;
use clap::Args;
use fen_book::EVENTS_MAX;
use fen_export::LedgerAddress;
use fen_import::{
    CheckedImport, ImportTarget, LoanImport, LoanImportMode, PostingOptions, detect_export_kind,
    is_loan_mapping, read_mapping, replay_into_cluster, replay_into_directory,
};
use fen_ledger::{Clock as _, Ledger, SystemClock};
use fen_tabular::TextEncoding;
use fen_terms::Day;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use summary::{MappedImportSummary, print_export_replay_summary, print_loan_import_summary};
use tempfile::TempDir;

/// The maximum number of rows that a dry run holds in memory, about 40 MB.
const ROWS_IN_MEMORY_MAX: u64 = 250_000;

/// Import CSV files from a bank. Can be interrupted and repeated: no row is posted twice.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:
  fen import berka/trans.asc --map ops/examples/berka.toml --data ./books
  fen import --guess account.csv
  fen import trans.csv --map bank.toml --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen import account-1.csv account-2.csv --map bank.toml --data ./books
  fen import loans.csv --map loans.toml --data ./books --preview
  fen import later.csv --map loans.toml --data ./books --compare 2026-04-30
  fen import accounts.csv all.csv loans.ndjson --data ./new-books     # what `fen export` wrote

Interrupted, the same command resumes. Without --data or --endpoint the file is only checked. A mapping can read transfers, accounts or loans
(records = \"accounts\", \"loans\"); ops/examples/berka.toml explains every key.
Exits 1 if a row was skipped, unless it had been imported before.")]
#[command(mut_arg("data", |data| data.help("The ledger's data directory. Created if missing")))]
pub(crate) struct Arguments {
    /// The CSV file. Several with the same columns are imported together, in order of date.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The mapping, in TOML: what the columns mean. Not needed for files from `fen export`.
    #[arg(long = "map", value_name = "MAP.toml")]
    map: Option<PathBuf>,
    /// Propose a mapping, show how the first rows would be read, and import nothing.
    #[arg(long, conflicts_with_all = ["map", "data", "endpoint"])]
    guess: bool,
    /// With --guess: the file's encoding, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding, requires = "guess")]
    #[arg(conflicts_with_all = ["map", "data", "endpoint"])]
    encoding: Option<TextEncoding>,
    #[command(flatten)]
    books: LedgerAddress,
    /// For loans: report the differences from the old system's figures, and change nothing.
    #[arg(long)]
    preview: bool,
    /// For loans: compare the ledger with a file that shows them at the end of this day, the last closed one.
    #[arg(long, value_name = "DATE", value_parser = crate::ids::parse_day, conflicts_with = "preview")]
    compare: Option<Day>,
    /// List all differences between the file and the ledger in this file [default for transfers: in DIR/imports].
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Rows per batch. Each batch is durable before the next; smaller batches are slower.
    #[arg(long, value_name = "N", default_value_t = EVENTS_MAX, value_parser = parse_batch_size)]
    batch: usize,
}

fn parse_batch_size(text: &str) -> Result<usize, ArgumentError> {
    let size = text.parse().ok().filter(|size| (1..=EVENTS_MAX).contains(size));
    size.ok_or(ArgumentError::BatchSize { max: EVENTS_MAX })
}

impl Arguments {
    /// Opens the target ledger, or an in-memory one for a dry run.
    fn open_import_target(&self) -> Result<ImportTarget, Failure> {
        match &self.books.data {
            Some(directory) => Ok(ImportTarget(Arc::new(open(directory)?))),
            None if self.books.endpoint.is_empty() => {
                Ok(ImportTarget(Arc::new(Ledger::in_memory(SystemClock.now()))))
            }
            None => Ok(ImportTarget(Arc::new(connect_for_long_job(&cluster_args(&self.books))?))),
        }
    }

    /// Opens the target ledger for this many rows. A large dry run uses a temporary directory, which is also
    /// returned.
    fn open_target_for_row_count(&self, rows: u64) -> Result<(Option<TempDir>, ImportTarget), Failure> {
        if !self.books.is_missing() || rows <= ROWS_IN_MEMORY_MAX {
            return Ok((None, self.open_import_target()?));
        }
        let temp_directory = tempfile::tempdir().map_err(|error| {
            Failure::unreachable(format!("cannot create a temporary directory for the dry run: {error}"))
        })?;
        let target = ImportTarget(Arc::new(open(temp_directory.path())?));
        Ok((Some(temp_directory), target))
    }
}

/// Proposes a mapping, or imports files that need none. `original_name` is the original name of the first
/// file if it was copied from a pipe.
fn run_without_column_mapping(
    arguments: &Arguments,
    original_name: Option<&Path>,
    json: bool,
) -> Result<Exit, Failure> {
    if arguments.guess {
        let file = arguments.files.first();
        return file.map_or(Ok(Exit::Usage), |file| {
            guess::run(file, original_name.unwrap_or(file), arguments.encoding, json)
        });
    }
    let mut files = Vec::with_capacity(arguments.files.len());
    for path in &arguments.files {
        let kind = detect_export_kind(path)?.ok_or_else(|| {
            let path = path.display();
            Failure::usage(format!("{path}: --map is required to define what the columns mean"))
                .with_help(format!("`fen import --guess {path}` proposes a mapping"))
        })?;
        files.push((kind, path.clone()));
    }
    if arguments.books.endpoint.is_empty() {
        return print_export_replay_summary(
            &replay_into_directory(&files, arguments.books.data.as_deref())?,
            json,
        );
    }
    print_export_replay_summary(&replay_into_cluster(&files, &arguments.open_import_target()?)?, json)
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let copies = copy_pipes_to_temp_files(&arguments.files)?;
    let Some((temp_directory, files)) = copies else { return import_files(arguments, None, json) };
    let original_name = arguments.files.first().map(PathBuf::as_path);
    let result = import_files(&Arguments { files, ..arguments.clone() }, original_name, json);
    drop(temp_directory);
    result
}

/// Copies any pipes among the inputs to a temporary directory, because files are read several times. Returns
/// that directory and the resulting paths.
fn copy_pipes_to_temp_files(files: &[PathBuf]) -> Result<Option<(TempDir, Vec<PathBuf>)>, Failure> {
    let is_pipe =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir());
    if !files.iter().any(is_pipe) {
        return Ok(None);
    }
    let copy_error =
        |error| Failure::unreachable(format!("cannot copy the pipe to a temporary file: {error}"));
    let temp_directory = tempfile::tempdir().map_err(copy_error)?;
    let mut paths = Vec::with_capacity(files.len());
    for (path, number) in files.iter().zip(1..) {
        if !is_pipe(path) {
            paths.push(path.clone());
            continue;
        }
        let name = path.file_name().map_or_else(|| "pipe".into(), |name| name.to_string_lossy().into_owned());
        let copy = temp_directory.path().join(format!("{number}-{name}"));
        let read_error = file_failure(path);
        let mut pipe = fs::File::open(path).map_err(read_error)?;
        std::io::copy(&mut pipe, &mut fs::File::create(&copy).map_err(copy_error)?).map_err(read_error)?;
        paths.push(copy);
    }
    Ok(Some((temp_directory, paths)))
}

fn import_files(arguments: &Arguments, original_name: Option<&Path>, json: bool) -> Result<Exit, Failure> {
    let started_at = Instant::now();
    let mapping = arguments.map.as_ref().map(|map| read_mapping(map).map(|text| (map, text))).transpose()?;
    if let Some((map, text)) = mapping.as_ref().filter(|(_, text)| is_loan_mapping(text)) {
        let mode = if arguments.preview { LoanImportMode::DryRun } else { LoanImportMode::Migrate };
        let mode = arguments.compare.map_or(mode, LoanImportMode::SideBySide);
        let loans = LoanImport::check(&arguments.files, (map, text), mode, arguments.report.as_deref())?;
        // The loans' product must be in the ledger, so a new one would be of no use.
        let target = match &arguments.books.data {
            Some(directory) => ImportTarget(Arc::new(open_existing(directory)?)),
            None => arguments.open_import_target()?,
        };
        return print_loan_import_summary(&loans.run(&target)?, mode, json);
    }
    if arguments.preview || arguments.compare.is_some() {
        return Err(Failure::usage("--preview and --compare need a loan mapping")
            .with_help("for a dry run of other files, omit --data and --endpoint"));
    }
    let Some((map, text)) = mapping else {
        return run_without_column_mapping(arguments, original_name, json);
    };
    // Sort the rows in the ledger's directory only if it already exists, so that a rejected file does not
    // create one.
    let location = arguments.books.data.as_deref().filter(|directory| directory.is_dir());
    let progress = progress::import_progress_callback();
    let checked = CheckedImport::check(&arguments.files, map, &text, location, &progress)?;

    let cluster_address = cluster_args(&arguments.books);
    // The ledger must be closed before its directory is removed.
    let (_dry_run_directory, ledger) = arguments.open_target_for_row_count(checked.row_count())?;
    let location = arguments.books.data.as_ref().map(|directory| directory.display().to_string());
    let location = location
        .or_else(|| Some(cluster_address.format_addresses()).filter(|addresses| !addresses.is_empty()));
    let files: Vec<String> = arguments.files.iter().map(|path| path.display().to_string()).collect();
    let options = PostingOptions {
        data_directory: arguments.books.data.as_deref(),
        report_path: arguments.report.as_deref(),
        batch_size: arguments.batch,
    };
    let outcome = checked.post(&ledger, options, &progress)?;
    let summary = MappedImportSummary {
        file: &files.join(", "),
        ledger_location: location.as_deref(),
        outcome: &outcome,
        elapsed_seconds: started_at.elapsed().as_secs_f64(),
    };
    let text = if json { summary.to_json()? + "\n" } else { summary.to_text() };
    crate::exit::print_stdout(&text)?;
    let is_complete = outcome.posting_counts.rejected == 0 && outcome.posting_counts.duplicates == 0;
    Ok(if is_complete { Exit::Success } else { Exit::Rejected })
}
