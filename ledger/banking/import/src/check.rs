//! The first pass of an import: every row must be valid for the mapping, and the file must be
//! self-consistent. Nothing is posted before this pass succeeds.

use crate::accounts::ImportedAccounts;
use crate::error::{ImportError, InputError};
use crate::mapping::Mapping;
use crate::progress::{ImportProgress, ProgressEvent};
use crate::report::SkippedLine;
use crate::row::{DirectionIndicator, FileConventions, ImportRow, MinusSignInference};
use crate::row_error::BadRow;
use crate::row_order::RowOrderDetector;
use crate::source::{ParsedRow, SourceFile, configured_decimal_separator};
use crate::spool::RowSpool;
use crate::summary_rows::SummaryRowDetector;
use data_encoding::HEXLOWER;
use fen_tabular::{SeparatorDetector, Separators};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::path::{Path, PathBuf};

/// The number of invalid rows that are listed. The rest are only counted.
const BAD_ROWS_LISTED_MAX: usize = 20;

/// The maximum number of consecutive lines treated as titles, totals or notes. A longer run counts as rows
/// that do not fit the mapping.
const NON_DATA_LINES_MAX: usize = 20;

/// The result of the first pass.
pub(crate) struct FirstPassResult {
    /// The rows, ready to be iterated by day.
    pub(crate) spool: RowSpool,
    /// How the rows are to be interpreted.
    pub(crate) convention: FileConventions,
    /// The accounts that the rows refer to.
    pub(crate) accounts: ImportedAccounts,
    /// A hash of the files and the mapping.
    pub(crate) fingerprint: String,
    /// The number of rows.
    pub(crate) row_count: u64,
    /// The number of rows that the mapping's `[[skip]]` rules matched.
    pub(crate) skipped_row_count: u64,
    /// Lines that are not data rows.
    pub(crate) ignored_lines: Vec<SkippedLine>,
    /// Whether single running balances may differ from the rows.
    pub(crate) is_balance_unchecked: bool,
}

/// Reads and validates all files. `spool_directory` is the directory in which rows may be spooled for
/// sorting.
pub(crate) fn check_files(
    files: &[PathBuf],
    mapping: &Mapping,
    mapping_text: &str,
    spool_directory: Option<&Path>,
    progress: &ImportProgress,
) -> Result<FirstPassResult, ImportError> {
    let size = files.iter().filter_map(|path| fs::metadata(path).ok()).map(|metadata| metadata.len()).sum();
    let signs = detect_separators(files, mapping)?;
    progress(ProgressEvent::Checking { bytes: size });
    let (mut hash, mut pass) = (Sha256::new(), FirstPass::new(mapping, spool_directory));
    let mut on_read = |bytes: &[u8]| {
        hash.update(bytes);
        progress(ProgressEvent::Advanced(bytes.len() as u64));
    };
    for path in files {
        pass.read_file(path, SourceFile::open(path, mapping, signs, pass.row_count, &mut on_read)?)?;
    }
    progress(ProgressEvent::Finished);
    let mut fingerprint = Sha256::new();
    fingerprint.update(hash.finalize());
    fingerprint.update(mapping_text.as_bytes());
    pass.finish(mapping, HEXLOWER.encode(&fingerprint.finalize()[..8]))
}

/// Detects the decimal separator from the files, unless the mapping specifies it.
fn detect_separators(files: &[PathBuf], mapping: &Mapping) -> Result<Option<Separators>, ImportError> {
    if mapping.amount.is_none() || configured_decimal_separator(mapping).is_some() {
        return Ok(None);
    }
    let mut seen = SeparatorDetector::default();
    for path in files {
        SourceFile::open(path, mapping, None, 0, &mut |_| {})?.scan_separators(&mut seen);
    }
    seen.separators().map_err(|[point, comma]| {
        ImportError::new(InputError::MixedSeparators(point.to_owned(), comma.to_owned()))
            .with_help("set amount.decimal in the mapping, or correct the file")
    })
}

/// The state accumulated while the files are read.
struct FirstPass {
    spool: RowSpool,
    accounts: ImportedAccounts,
    row_order_detector: RowOrderDetector,
    debit_sign_inference: MinusSignInference,
    fee_sign_inference: MinusSignInference,
    row_count: u64,
    section_count: u32,
    skipped_row_count: u64,
    listed_bad_rows: Vec<BadRow>,
    bad_row_count: u64,
    ignored_lines: Vec<SkippedLine>,
    is_balance_unchecked: bool,
}

impl FirstPass {
    fn new(mapping: &Mapping, spool_directory: Option<&Path>) -> Self {
        let minus = mapping.amount.as_ref().and_then(|amount| amount.minus);
        Self {
            spool: RowSpool::new(spool_directory),
            accounts: ImportedAccounts::default(),
            row_order_detector: RowOrderDetector::default(),
            debit_sign_inference: MinusSignInference::new(minus),
            fee_sign_inference: MinusSignInference::new(minus),
            row_count: 0,
            section_count: 0,
            skipped_row_count: 0,
            listed_bad_rows: Vec::new(),
            bad_row_count: 0,
            ignored_lines: Vec::new(),
            is_balance_unchecked: false,
        }
    }

    fn read_file(&mut self, path: &Path, mut source: SourceFile<'_>) -> Result<(), ImportError> {
        // Lines that may be titles, totals or notes. They are treated as such unless there are data rows both
        // above and below.
        let mut non_data_lines: Vec<BadRow> = Vec::new();
        let mut sums = SummaryRowDetector::default();
        let (mut good, bad_before, sections_before) = (0_u64, self.bad_row_count, self.section_count);
        while let Some(row) = source.next(&mut self.accounts) {
            match row {
                Ok(ParsedRow { mut entry, summary: sum }) => {
                    entry.export_index += sections_before;
                    self.section_count = entry.export_index + 1;
                    let entry = match sum {
                        Some(label) => sums.defer_possible_summary_row(label, entry),
                        None => Ok(Some(entry)),
                    };
                    let entry = entry.unwrap_or_else(|row| {
                        self.record_bad_row(&row);
                        None
                    });
                    let Some(entry) = entry else { continue };
                    if good == 0 {
                        self.ignore_lines(&mut non_data_lines);
                    }
                    non_data_lines.drain(..).for_each(|row| self.record_bad_row(&row));
                    good += 1;
                    sums.add_to_totals(&entry);
                    self.add_row(entry)?;
                }
                Err(row)
                    if row.non_transaction_text.is_some() && non_data_lines.len() < NON_DATA_LINES_MAX =>
                {
                    non_data_lines.push(row);
                }
                Err(row) => {
                    non_data_lines.drain(..).for_each(|row| self.record_bad_row(&row));
                    self.record_bad_row(&row);
                }
            }
        }
        let rows = sums.finish();
        good += rows.payments.len() as u64;
        rows.payments.into_iter().try_for_each(|entry| self.add_row(entry))?;
        for (account, row) in rows.skipped {
            self.accounts.discard_total_row_account(account);
            self.ignored_lines.push(row);
        }
        if good > 0 {
            self.ignore_lines(&mut non_data_lines);
        }
        for row in non_data_lines.iter().chain(&rows.ambiguous).chain(&source.rounded_row()) {
            self.record_bad_row(row);
        }
        self.skipped_row_count += source.skipped();
        self.is_balance_unchecked = source.is_balance_unchecked();
        let bad_count = self.bad_row_count - bad_before;
        if bad_count > 0 {
            let listed = std::mem::take(&mut self.listed_bad_rows);
            return Err(ImportError::in_file(path, InputError::Rows(bad_count, listed))
                .with_help("correct the file, or the mapping's rules for these columns"));
        }
        Ok(())
    }

    /// Adds a row that moves money.
    fn add_row(&mut self, entry: ImportRow) -> Result<(), ImportError> {
        if entry.side == DirectionIndicator::Debit {
            self.debit_sign_inference.record_debit_sign(entry.line, entry.amount);
        }
        self.fee_sign_inference.record_debit_sign(entry.line, entry.fee);
        self.row_order_detector.observe_row(&entry);
        self.row_count = self.row_count.max(entry.number);
        self.spool.push(entry)
    }

    fn ignore_lines(&mut self, non_data_lines: &mut Vec<BadRow>) {
        let lines = non_data_lines.drain(..);
        self.ignored_lines.extend(
            lines.map(|row| SkippedLine {
                line: row.line,
                text: row.non_transaction_text.unwrap_or_default(),
            }),
        );
    }

    fn record_bad_row(&mut self, row: &BadRow) {
        self.bad_row_count += 1;
        if self.listed_bad_rows.len() < BAD_ROWS_LISTED_MAX {
            self.listed_bad_rows.push(row.clone());
        }
    }

    fn finish(mut self, mapping: &Mapping, fingerprint: String) -> Result<FirstPassResult, ImportError> {
        let minus = |directions: &MinusSignInference, prefix: &'static str| {
            directions.minus_meaning().map_err(|ambiguity| {
                ImportError::new(InputError::AmbiguousMinus(prefix, ambiguity)).with_help(
                    "set amount.minus = \"repeats the direction\" or \"reverses the row\" in the mapping",
                )
            })
        };
        let fee_contra = mapping.fee.as_ref().and_then(|fee| fee.contra.as_ref());
        let fee_contra =
            fee_contra.and_then(|name| mapping.contra.iter().position(|rule| rule.name == *name));
        let convention = FileConventions {
            debit_minus_meaning: minus(&self.debit_sign_inference, "")?,
            fee_minus_meaning: minus(&self.fee_sign_inference, "fees: ")?,
            fee_contra_rule_index: fee_contra.and_then(|index| u32::try_from(index).ok()),
            fee_code: mapping.fee.as_ref().and_then(|fee| fee.code),
            is_newest_first: self.row_order_detector.is_newest_first(),
        };
        self.spool.finish()?;
        Ok(FirstPassResult {
            spool: self.spool,
            convention,
            accounts: self.accounts,
            fingerprint,
            row_count: self.row_count,
            skipped_row_count: self.skipped_row_count,
            ignored_lines: self.ignored_lines,
            is_balance_unchecked: self.is_balance_unchecked,
        })
    }
}
