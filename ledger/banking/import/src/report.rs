//! The results of an import. Every row whose printed balance differs is written to a report file with both
//! amounts, and the totals are returned.

use crate::accounts::ImportedAccounts;
use crate::balance_check::{BalanceCheckCounts, BalanceCheckedRow};
use crate::date::format_day_number;
use crate::error::{AccessError, ImportError};
use crate::mapping::ImportedKind;
use crate::posting::PostingCounts;
use crate::running_balance::RunningBalanceMatch;
use fen_tabular::{AmountFormat, escape_formula_cell};
use serde::Serialize;
use std::fs::File;
use std::path::PathBuf;

/// Maximum number of breaks listed in the output and the JSON. The report file has all of them.
const LISTED_BALANCE_MISMATCHES_MAX: usize = 1_000;

/// A row whose printed balance differs.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    /// The 1-based row number, excluding the header.
    pub row: u64,
    /// The line on which the row starts.
    pub line: u64,
    /// The cells of the row's key.
    pub key: Box<str>,
    /// The account's name as written in the file.
    pub account: Box<str>,
    /// The row's date.
    pub date: String,
    /// The amount. Positive values credit the account.
    pub amount: String,
    /// The previous printed balance plus the amount.
    #[serde(rename = "expected")]
    pub expected_balance: String,
    /// The balance that the source printed.
    #[serde(rename = "printed")]
    pub printed_balance: String,
    /// The printed balance minus the expected one.
    pub differs_by: String,
    /// `rounding` or `break`.
    pub kind: &'static str,
    /// The sum of the account's rows up to this one, as held in the ledger.
    pub ledger_balance: String,
}

/// Writes differences as they are found.
pub(crate) struct BalanceMismatchReport {
    amount_format: AmountFormat,
    file: ReportFile,
    mismatches: Vec<Difference>,
}

impl BalanceMismatchReport {
    /// Starts a report. Without a path no file is written, but breaks are still collected.
    pub(crate) fn new(path: Option<PathBuf>, amount_format: AmountFormat) -> Result<Self, ImportError> {
        Ok(Self { amount_format, file: ReportFile::create(path)?, mismatches: Vec::new() })
    }

    /// Records a row if its balance differs.
    pub(crate) fn record_row(
        &mut self,
        checked: &BalanceCheckedRow,
        accounts: &ImportedAccounts,
    ) -> Result<(), ImportError> {
        let kind = match checked.balance_match {
            Some(RunningBalanceMatch::WithinTolerance) => "rounding",
            Some(RunningBalanceMatch::Mismatch) => "break",
            Some(RunningBalanceMatch::Exact) | None => return Ok(()),
        };
        let row = &checked.row;
        let printed = row.balance.unwrap_or_default();
        let difference = Difference {
            row: row.number,
            line: row.line,
            key: row.display_key(),
            account: accounts.get(row.account_index).name.clone(),
            date: format_day_number(row.day),
            amount: self.amount_format.write(row.amount),
            expected_balance: self.amount_format.write(checked.expected_balance),
            printed_balance: self.amount_format.write(printed),
            differs_by: self.amount_format.write(printed - checked.expected_balance),
            kind,
            ledger_balance: self.amount_format.write(checked.running_sum),
        };
        let text = |text: &str| escape_formula_cell(text).into();
        self.file.write(&Difference {
            key: text(&difference.key),
            account: text(&difference.account),
            ..difference.clone()
        })?;
        if kind == "break" && self.mismatches.len() < LISTED_BALANCE_MISMATCHES_MAX {
            self.mismatches.push(difference);
        }
        Ok(())
    }

    /// Closes the file. Returns the collected breaks and the path of the full report.
    pub(crate) fn close(self) -> Result<(Vec<Difference>, Option<PathBuf>), ImportError> {
        Ok((self.mismatches, self.file.finish()?))
    }
}

/// A CSV file of differences, if one was asked for.
pub(crate) struct ReportFile(Option<(PathBuf, csv::Writer<File>)>);

impl ReportFile {
    pub(crate) fn create(path: Option<PathBuf>) -> Result<Self, ImportError> {
        let Some(path) = path else { return Ok(Self(None)) };
        let writer = csv::Writer::from_path(&path).map_err(|error| {
            ImportError::in_file(&path, AccessError::WriteReport(error))
                .with_help("specify another file with --report")
        })?;
        Ok(Self(Some((path, writer))))
    }

    pub(crate) fn write(&mut self, row: &impl Serialize) -> Result<(), ImportError> {
        let Some((path, writer)) = &mut self.0 else { return Ok(()) };
        writer.serialize(row).map_err(|error| ImportError::in_file(path, AccessError::WriteReport(error)))
    }

    /// Completes the file and returns its path.
    pub(crate) fn finish(self) -> Result<Option<PathBuf>, ImportError> {
        let Some((path, mut writer)) = self.0 else { return Ok(None) };
        writer
            .flush()
            .map_err(|error| ImportError::in_file(&path, AccessError::WriteReport(error.into())))?;
        Ok(Some(path))
    }
}

/// Debits and credits of one ledger, over the accounts of the import.
#[derive(Serialize, Clone, Copy, PartialEq, Eq, Debug)]
pub struct LedgerTotals {
    /// The ledger's number.
    pub ledger: u32,
    /// The number of this import's accounts in the ledger, including the bank's own.
    pub accounts: u64,
    /// The total debits of those accounts, as held in the ledger.
    #[serde(serialize_with = "as_text")]
    pub debits: u128,
    /// Their total credits.
    #[serde(serialize_with = "as_text")]
    pub credits: u128,
}

impl LedgerTotals {
    /// Creates empty totals for a ledger.
    pub(crate) fn for_ledger(ledger: u32) -> Self {
        Self { ledger, accounts: 0, debits: 0, credits: 0 }
    }

    /// Adds an account. Sums of 128-bit balances may wrap by design: equal sums stay equal.
    pub(crate) fn add_account(&mut self, debits: u128, credits: u128) {
        self.accounts += 1;
        self.debits = self.debits.wrapping_add(debits);
        self.credits = self.credits.wrapping_add(credits);
    }
}

fn as_text<S: serde::Serializer>(value: &u128, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

/// A line that is not a data row: a title, a total or a note.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub struct SkippedLine {
    /// The line number in its file.
    pub line: u64,
    /// The line's text.
    pub text: String,
}

/// The result of an import.
pub struct ImportOutcome {
    /// The kind of record that the rows represent.
    pub record_kind: ImportedKind,
    /// The results of checking the printed balances.
    pub balance_counts: BalanceCheckCounts,
    /// The outcome counts of the rows.
    pub posting_counts: PostingCounts,
    /// Lines that are not data rows.
    pub skipped_lines: Vec<SkippedLine>,
    /// The number of rows matched by the mapping's `[[skip]]` rules.
    pub skipped_row_count: u64,
    /// The number of rows that appear in several files and were imported once.
    pub overlapping_row_count: u64,
    /// The number of customer accounts in the file.
    pub account_count: u64,
    /// The number of those whose ledger balance equals the sum of their rows.
    pub reconciled_account_count: u64,
    /// The totals of each ledger.
    pub totals: Vec<LedgerTotals>,
    /// Rows that break the running balance.
    pub balance_mismatches: Vec<Difference>,
    /// The report file that lists every differing row.
    pub report_path: Option<PathBuf>,
    /// The digest of the entire ledger. Not available from a cluster.
    pub ledger_digest: Option<String>,
}
