//! Rejects rows that can be parsed but must not be posted: those that the bank has not booked, those in another
//! currency than the mapping's, and those whose account or key a spreadsheet has rounded.
//!
//! The checks rely on the usual column names and values, so the mapping can exempt columns with `unchecked`.

use crate::column_names::{ColumnRole, candidate_columns, is_pending};
use crate::columns::{AmountColumns, ColumnIndexes};
use crate::mapping::{ImportedKind, Mapping};
use crate::row_error::CellError;
use fen_tabular::{TableRow, parse_formatted_integer, same_name};
use fen_terms::Currency;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The significant digits that a spreadsheet retains. It replaces the rest with zeros.
const SPREADSHEET_PRECISION_DIGITS: usize = 15;

/// This many zeros occur by chance in one file in a thousand.
const ROUNDING_EVIDENCE_ZEROS_MIN: usize = 3;

/// The checks of one file's rows.
pub(crate) struct RowChecks {
    unchecked_columns: Vec<usize>,
    rejects_pending_rows: bool,
    currency_column: Option<CurrencyColumn>,
    /// The account and key columns, by index.
    number_columns: BTreeMap<usize, LongNumbers>,
}

/// A currency column that the mapping does not use.
struct CurrencyColumn {
    index: usize,
    /// The mapping's currency.
    expected: Currency,
    /// The first value, which shows how the file names that currency.
    first_value: Option<String>,
}

/// A column's numbers that have more digits than a spreadsheet retains.
#[derive(Default)]
struct LongNumbers {
    /// The first distinct numbers that look rounded, with their lines.
    rounded: Vec<(u64, String)>,
    has_unrounded_number: bool,
}

impl RowChecks {
    pub(crate) fn new(mapping: &Mapping, columns: &ColumnIndexes, header: &[String]) -> Self {
        let is_checked = |column: &usize| !columns.unchecked.contains(column);
        let currency_column = amount_currency_column(columns, header);
        let expected = mapping.ledger.number.and_then(Currency::from_number);
        let amounts = columns.amount.iter().flat_map(AmountColumns::columns);
        let parsed: Vec<usize> =
            amounts.chain(columns.balance).chain(columns.fee).chain([columns.date]).collect();
        let names = columns.key.iter().copied().chain(columns.account);
        Self {
            unchecked_columns: columns.unchecked.clone(),
            rejects_pending_rows: mapping.record_kind == ImportedKind::Transfers,
            currency_column: currency_column
                .filter(is_checked)
                .zip(expected)
                .map(|(index, expected)| CurrencyColumn { index, expected, first_value: None }),
            number_columns: names
                .filter(|column| is_checked(column) && !parsed.contains(column))
                .map(|column| (column, LongNumbers::default()))
                .collect(),
        }
    }

    /// Checks a row, and returns the column and the error if it must not be posted. `is_summary` is set if the row
    /// may be a balance or a total.
    pub(crate) fn check_row(
        &mut self,
        row: TableRow<'_>,
        is_summary: bool,
    ) -> Result<(), (usize, CellError)> {
        for (column, numbers) in &mut self.number_columns {
            numbers.observe(row.line(), row.cell(*column));
        }
        if self.rejects_pending_rows
            && !is_summary
            && let Some((column, cell)) = row
                .cells()
                .enumerate()
                .find(|(column, cell)| is_pending(cell) && !self.unchecked_columns.contains(column))
        {
            return Err((column, CellError::NotBooked(cell.to_owned())));
        }
        let Some(column) = &mut self.currency_column else { return Ok(()) };
        column.check(row.cell(column.index), is_summary).map_err(|error| (column.index, error))
    }

    /// Returns the line, column and error of the first rounded number. Only the whole file can show the rounding.
    pub(crate) fn rounded_number(&self) -> Option<(u64, usize, CellError)> {
        self.number_columns.iter().find_map(|(column, numbers)| {
            let (line, number) = numbers.first_rounded()?;
            Some((*line, *column, CellError::Rounded(number.clone())))
        })
    }
}

/// Returns the column with the currency of the mapped amount. If both names are repeated, as for the original and the
/// booked amount of a card payment, the second amount has the second currency.
fn amount_currency_column(columns: &ColumnIndexes, header: &[String]) -> Option<usize> {
    let amount = columns.amount.iter().flat_map(AmountColumns::columns).next();
    let earlier_amount_count = amount
        .and_then(|amount| header.get(..=amount)?.split_last())
        .map_or(0, |(name, before)| before.iter().filter(|other| same_name(other, name)).count());
    let candidates = candidate_columns(ColumnRole::Currency, header);
    candidates.get(earlier_amount_count).or(candidates.first()).copied()
}

impl CurrencyColumn {
    fn check(&mut self, cell: &str, is_summary: bool) -> Result<(), CellError> {
        if cell.is_empty() {
            return Ok(());
        }
        let currency = Currency::from_code(&cell.to_uppercase());
        if currency.is_some_and(|currency| currency != self.expected) {
            return Err(CellError::OtherCurrency { found: cell.to_owned(), expected: self.expected.code() });
        }
        if is_summary {
            return Ok(());
        }
        let first = self.first_value.get_or_insert_with(|| cell.to_owned());
        if first == cell || same_name(first, cell) {
            return Ok(());
        }
        Err(CellError::MixedCurrencies { found: cell.to_owned(), first: first.clone() })
    }
}

impl LongNumbers {
    fn observe(&mut self, line: u64, cell: &str) {
        if self.has_unrounded_number || cell.len() <= SPREADSHEET_PRECISION_DIGITS {
            return;
        }
        let digits = parse_formatted_integer(cell).map_or(Cow::Borrowed(cell), |(digits, _)| digits);
        if digits.len() <= SPREADSHEET_PRECISION_DIGITS || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return;
        }
        // A spreadsheet that reads the text as a number also drops its leading zeros.
        if digits.starts_with('0')
            || digits.bytes().skip(SPREADSHEET_PRECISION_DIGITS).any(|byte| byte != b'0')
        {
            self.has_unrounded_number = true;
        } else if self.rounded.len() < ROUNDING_EVIDENCE_ZEROS_MIN
            && self.rounded.iter().all(|(_, number)| *number != digits)
        {
            self.rounded.push((line, digits.into_owned()));
        }
    }

    fn first_rounded(&self) -> Option<&(u64, String)> {
        let zeros = self.rounded.iter().map(|(_, number)| number.len() - SPREADSHEET_PRECISION_DIGITS);
        let is_rounded = !self.has_unrounded_number && zeros.sum::<usize>() >= ROUNDING_EVIDENCE_ZEROS_MIN;
        self.rounded.first().filter(|_| is_rounded)
    }
}
