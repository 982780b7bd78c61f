//! `fen import`: imports a bank's CSV into the ledger using a mapping.
//!
//! The files are read once (`check`): every row is validated against the mapping and spooled in date order.
//! Nothing is posted at this stage, so an invalid file leaves the ledger untouched. The rows of each day are
//! then ordered and compared with the balances printed in the source; if those show that the file is being
//! misread, nothing is posted either. Only then are the rows posted, with timestamps on their own dates.
//!
//! **Invariants.** Imports are idempotent: a row is posted once, however often it is imported. An
//! interruption leaves no trace in the ledger. Nothing is rounded and no discrepancy is corrected;
//! discrepancies are reported. If any rows were omitted, the exit code is 1.
//!
//! **Limits.** Dates must be in the past and no earlier than 1970-01-02. All accounts and one day's rows are
//! held in memory. **Deliberately not implemented.** An expression language for mappings: a rule is a list of
//! column values.

mod accounts;
mod balance_check;
mod check;
mod checkpoint;
mod column_names;
mod columns;
mod date;
mod days;
mod exported;
mod guess;
mod key;
mod loans;
mod mapping;
mod misread;
mod posting;
mod report;
mod row;
mod row_ids;
mod row_order;
mod running_balance;
mod source;
mod spool;
mod statement;
mod summary_rows;
mod target;
mod timestamps;

pub(crate) use statement::statements;

use crate::books::{cluster_for_long_work, reach};
use crate::errors::open;
use crate::exit::{Exit, Failure};
use crate::progress;
use balance_check::{BalanceChecker, CheckedRow};
use check::{Checked, check};
use checkpoint::CheckpointFile;
use clap::Args;
use days::Days;
use fen_book::{AccountId, EVENTS_MAX};
use fen_export::Address;
use fen_ledger::{Clock as _, Ledger, SystemClock};
use fen_tabular::{AmountFormat, read_document_file};
use loans::{LoanMapping, is_loan_mapping};
use mapping::{AccountNaming, ImportedKind, Mapping, OpeningRule};
use misread::Evidence;
use posting::{BatchPoster, contra_id};
use report::{LedgerTotals, Report, Summary};
use row_ids::{IdAssigner, RowId};
use source::derived_account;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use target::ImportTarget;
use tempfile::TempDir;

/// The maximum number of rows that a dry run holds in memory, about 40 MB.
const ROWS_IN_MEMORY_MAX: u64 = 250_000;

/// Import CSV files from a bank. Can be interrupted and repeated: no row is posted twice.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:
  fen import ../shared/data/berka/trans.asc --map ops/examples/berka.toml --data ./books
  fen import --guess account.csv
  fen import trans.csv --map bank.toml --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen import account-1.csv account-2.csv --map bank.toml --data ./books
  fen import accounts.csv all.csv loans.ndjson --data ./new-books     # what `fen export` wrote

Interrupted, the same command resumes. Without --data or --endpoint the file is only checked. A mapping can read transfers, accounts or loans
(records = \"accounts\", \"loans\"); ops/examples/berka.toml explains every key.
Exits 1 if a row was left out, unless it had been imported before.")]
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
    #[command(flatten)]
    books: Address,
    /// List rows whose balance in the file differs from the books' here [default: in DIR/imports].
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Rows per batch. Each batch is durable before the next; smaller batches are slower.
    #[arg(long, value_name = "N", default_value_t = EVENTS_MAX, value_parser = batch_size)]
    batch: usize,
}

fn batch_size(text: &str) -> Result<usize, String> {
    let size = text.parse().ok().filter(|size| (1..=EVENTS_MAX).contains(size));
    size.ok_or_else(|| format!("must be a number from 1 to {EVENTS_MAX}"))
}

impl Arguments {
    /// Opens the target ledger, or an in-memory one for a dry run.
    fn books(&self) -> Result<ImportTarget, Failure> {
        match &self.books.data {
            Some(directory) => Ok(ImportTarget(Arc::new(open(directory)?))),
            None if self.books.endpoint.is_empty() => {
                Ok(ImportTarget(Arc::new(Ledger::in_memory(SystemClock.now()))))
            }
            None => Ok(ImportTarget(Arc::new(cluster_for_long_work(&reach(&self.books))?))),
        }
    }

    /// Opens the target ledger for this many rows. A large dry run uses a temporary directory, which is also
    /// returned.
    fn open_ledger_for_rows(&self, rows: u64) -> Result<(ImportTarget, Option<TempDir>), Failure> {
        if !self.books.is_missing() || rows <= ROWS_IN_MEMORY_MAX {
            return Ok((self.books()?, None));
        }
        let temp_directory = tempfile::tempdir().map_err(|error| {
            Failure::unreachable(format!("cannot create a temporary directory for the dry run: {error}"))
        })?;
        Ok((ImportTarget(Arc::new(open(temp_directory.path())?)), Some(temp_directory)))
    }
}

/// Proposes a mapping, or imports files that need none. `original_name` is the original name of the first
/// file if it was copied from a pipe.
fn without_mapping(arguments: &Arguments, original_name: Option<&Path>, json: bool) -> Result<Exit, Failure> {
    if arguments.guess {
        let file = arguments.files.first();
        return file.map_or(Ok(Exit::Usage), |file| guess::run(file, original_name.unwrap_or(file), json));
    }
    let mut files = Vec::with_capacity(arguments.files.len());
    for path in &arguments.files {
        let kind = exported::detect_kind(path)?.ok_or_else(|| {
            let path = path.display();
            Failure::usage(format!("{path}: --map is required to define what the columns mean"))
                .help(format!("`fen import --guess {path}` proposes a mapping"))
        })?;
        files.push((kind, path.clone()));
    }
    if arguments.books.endpoint.is_empty() {
        return exported::run(&files, arguments.books.data.as_deref(), json);
    }
    exported::run_into(&files, &arguments.books()?, json)
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let copies = copy_pipes(&arguments.files)?;
    let Some((temp_directory, files)) = copies else { return run_on(arguments, None, json) };
    let original_name = arguments.files.first().map(PathBuf::as_path);
    let result = run_on(&Arguments { files, ..arguments.clone() }, original_name, json);
    drop(temp_directory);
    result
}

/// Copies any pipes among the inputs to a temporary directory, because files are read several times. Returns
/// that directory and the resulting paths.
fn copy_pipes(files: &[PathBuf]) -> Result<Option<(TempDir, Vec<PathBuf>)>, Failure> {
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
        let read_error = |error| Failure::unreachable(format!("{}: {error}", path.display()));
        let mut pipe = fs::File::open(path).map_err(read_error)?;
        std::io::copy(&mut pipe, &mut fs::File::create(&copy).map_err(copy_error)?).map_err(read_error)?;
        paths.push(copy);
    }
    Ok(Some((temp_directory, paths)))
}

/// Reads a mapping file.
fn read_mapping(map: &Path) -> Result<String, Failure> {
    read_document_file(map).map_err(|error| {
        let failure = Failure::unreachable(format!("{}: cannot be read: {error}", map.display()));
        if map.is_file() { failure } else { failure.help("check the path of the mapping") }
    })
}

fn run_on(arguments: &Arguments, original_name: Option<&Path>, json: bool) -> Result<Exit, Failure> {
    let started_at = Instant::now();
    let Some(map) = &arguments.map else { return without_mapping(arguments, original_name, json) };
    let text = read_mapping(map)?;
    if is_loan_mapping(&text) {
        return loans::run(&arguments.files, &LoanMapping::read(map, &text)?, || arguments.books(), json);
    }
    let mapping = Mapping::read(map, &text)?;
    let rule = BalanceRule::from_mapping(&mapping)?;
    // Sort the rows in the ledger's directory only if it already exists, so that a rejected file does not
    // create one.
    let location = arguments.books.data.as_deref().filter(|directory| directory.is_dir());
    let mut checked = check(&arguments.files, &mapping, &text, location)?;
    rule.check(&mapping, &checked)?;
    let ambiguous_name = checked.accounts.ambiguous_name_warning().filter(|_| mapping.account.id.is_none());
    for warning in ambiguous_name.iter().chain(&checked.warnings) {
        eprintln!("fen: warning: {warning}");
    }

    let cluster_address = reach(&arguments.books);
    // The ledger must be closed before its directory is removed.
    let (_dry_run_directory, ledger) = {
        let (ledger, temp_directory) = arguments.open_ledger_for_rows(checked.rows)?;
        (temp_directory, ledger)
    };
    checked.accounts.resolve_former_ids(&ledger)?;
    if mapping.account.id != Some(AccountNaming::Number) {
        let namespace = mapping.namespace();
        checked.accounts.resolve_leading_zeros(&ledger, &|name| derived_account(namespace, name))?;
    }
    let location = arguments.books.data.as_ref().map(|directory| directory.display().to_string());
    let location =
        location.or_else(|| Some(cluster_address.addresses()).filter(|addresses| !addresses.is_empty()));
    let imports = imports_directory(arguments.books.data.as_deref())?;
    let report_path = arguments
        .report
        .clone()
        .or_else(|| imports.as_ref().map(|dir| dir.join(checked.fingerprint.clone() + ".csv")));
    let mark = CheckpointFile::new(imports.as_deref(), &checked.fingerprint);
    let skip = mark.rows_present(mapping.records, &ledger);
    let posting = BatchPoster::new(&ledger, &mapping, arguments.batch, skip)?;
    let has_history = posting.has_history();
    let mut import = Import {
        posting,
        balance_checker: rule.checker(&mapping),
        report: Report::new(report_path, plain_form(&mapping))?,
        names: IdAssigner::new(mapping.namespace(), mapping.distinguishes_equal_rows(), has_history),
        mark,
    };
    let overlapping = import.post(&mapping, &checked)?;

    let (accounts_agree, totals) = import.read_back(&ledger, &mapping, &checked)?;
    let (breaks, report_path) = import.report.close()?;
    let posted = import.posting.posted();
    let files: Vec<String> = arguments.files.iter().map(|path| path.display().to_string()).collect();
    let summary = Summary {
        records: mapping.records,
        file: &files.join(", "),
        location: location.as_deref(),
        balance_counts: import.balance_checker.counts(),
        posted,
        skipped_lines: &checked.ignored_lines,
        skipped: checked.skipped,
        overlapping,
        accounts: checked.accounts.len() as u64,
        accounts_agree,
        totals: &totals,
        breaks: &breaks,
        report: report_path.as_deref(),
        digest: ledger.digest()?,
        seconds: started_at.elapsed().as_secs_f64(),
    };
    let text = if json { summary.json()? + "\n" } else { summary.to_text() };
    crate::exit::print_stdout(&text)?;
    let is_complete = posted.rejected == 0 && posted.duplicates == 0;
    Ok(if is_complete { Exit::Done } else { Exit::Rejected })
}

/// Returns the directory for progress marks and reports, which is inside the data directory of the ledger
/// that they describe.
fn imports_directory(data: Option<&Path>) -> Result<Option<PathBuf>, Failure> {
    let Some(data) = data else { return Ok(None) };
    let imports = data.join("imports");
    fs::create_dir_all(&imports).map_err(|error| {
        Failure::unreachable(format!("{}: cannot be created: {error}", imports.display()))
    })?;
    Ok(Some(imports))
}

/// A running import.
struct Import<'a> {
    posting: BatchPoster<'a>,
    balance_checker: BalanceChecker,
    report: Report,
    names: IdAssigner,
    mark: CheckpointFile,
}

impl Import<'_> {
    /// Orders, checks and posts the rows day by day. Returns the number of rows that occur in several files.
    fn post(&mut self, mapping: &Mapping, checked: &Checked) -> Result<u64, Failure> {
        let bar = progress::items("posting", checked.rows);
        let mut days = Days::new(&checked.spool, checked.convention)?;
        let mut last = None;
        loop {
            let day = days.next_day()?;
            if day.is_empty() {
                break;
            }
            let day = self.balance_checker.check_day(day);
            let names = self.names.assign_day(&day);
            for (checked_row, name) in day.iter().zip(names) {
                self.report.record_row(checked_row, &checked.accounts)?;
                let id = id_in_ledger(checked_row, &name, mapping, checked);
                if self.posting.push(&checked_row.row, name, &checked.accounts)? {
                    self.save_progress(id);
                }
                last = Some(id);
                bar.inc(1);
            }
        }
        self.posting.flush()?;
        if let Some(last) = last {
            self.save_progress(last);
        }
        bar.finish_and_clear();
        Ok(days.overlapping())
    }

    /// Records the import's progress, unless a row was rejected, in which case every later import must
    /// encounter that row again.
    fn save_progress(&self, last: u128) {
        let posted = self.posting.posted();
        if posted.rejected + posted.duplicates == 0 {
            self.mark.write(posted.created + posted.present, last);
        } else {
            self.mark.remove();
        }
    }

    /// Reads back every imported account. Returns how many have a balance equal to the sum of their rows, and
    /// the totals.
    fn read_back(
        &self,
        ledger: &ImportTarget,
        mapping: &Mapping,
        checked: &Checked,
    ) -> Result<(u64, Vec<LedgerTotals>), Failure> {
        let mut expected: BTreeMap<u128, Option<i128>> = BTreeMap::new();
        for (account, index) in checked.accounts.iter().zip(0_u32..) {
            let bank = mapping.contra.iter().map(|rule| (contra_id(account.ledger, rule.number), None));
            expected.extend(bank);
            expected.insert(account.id, Some(self.balance_checker.sum(index)));
        }
        let ids: Vec<AccountId> = expected.keys().copied().map(AccountId::new).collect();
        let mut matching = 0;
        let mut totals: BTreeMap<u32, LedgerTotals> = BTreeMap::new();
        for ids in ids.chunks(EVENTS_MAX) {
            for account in ledger.accounts(ids.to_vec())?.into_iter().flatten() {
                let (debits, credits) = (account.debits_posted.get(), account.credits_posted.get());
                if let Some(Some(sum)) = expected.get(&account.id.get()) {
                    let same_size = credits.abs_diff(debits) == sum.unsigned_abs();
                    matching += u64::from(same_size && (credits >= debits) == (*sum >= 0));
                }
                let number = account.ledger.get();
                totals.entry(number).or_insert_with(|| LedgerTotals::of(number)).add(debits, credits);
            }
        }
        Ok((matching, totals.into_values().collect()))
    }
}

/// Returns a row's id in the ledger.
fn id_in_ledger(checked_row: &CheckedRow, name: &RowId, mapping: &Mapping, checked: &Checked) -> u128 {
    match mapping.records {
        ImportedKind::Transfers => name.id,
        ImportedKind::Accounts => checked.accounts.get(checked_row.row.account).id,
    }
}

/// Returns the amount format used in reports and in the mapping itself: the mapping's currency with a decimal
/// point.
fn plain_form(mapping: &Mapping) -> AmountFormat {
    let decimals = mapping.amount.as_ref().map_or(0, |amount| amount.decimals);
    AmountFormat { decimal: Some('.'), ..AmountFormat::of(decimals) }
}

/// The rules for comparing printed balances.
#[derive(Clone, Copy)]
struct BalanceRule {
    rounding: i128,
    opening: OpeningRule,
}

impl BalanceRule {
    fn from_mapping(mapping: &Mapping) -> Result<Self, Failure> {
        let Some(rule) = &mapping.balance else {
            return Ok(Self { rounding: 0, opening: OpeningRule::Zero });
        };
        let rounding = rule.rounding.as_ref().map_or(Ok(0), |text| plain_form(mapping).read(text));
        let rounding = rounding
            .map_err(|error| Failure::usage(format!("balance.rounding: {error}")).help(error.help()))?;
        Ok(Self { rounding, opening: rule.opening })
    }

    fn checker(self, mapping: &Mapping) -> BalanceChecker {
        BalanceChecker::new(mapping.order, self.rounding, self.opening)
    }

    /// Makes one pass over the rows without posting, to detect from the printed balances whether they are
    /// being misread.
    fn check(self, mapping: &Mapping, checked: &Checked) -> Result<(), Failure> {
        if mapping.balance.is_none() {
            return Ok(());
        }
        let mut checker = self.checker(mapping);
        let mut evidence = Evidence::default();
        let mut days = Days::new(&checked.spool, checked.convention)?;
        loop {
            let day = days.next_day()?;
            if day.is_empty() {
                break;
            }
            checker
                .check_day(day)
                .iter()
                .for_each(|checked_row| evidence.observe(checked_row, self.rounding));
        }
        match evidence.objection() {
            None => Ok(()),
            Some((message, help)) => {
                Err(Failure::rejected(format!("{message}; nothing was imported")).help(help))
            }
        }
    }
}
