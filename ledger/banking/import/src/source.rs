//! Reads the rows of a bank's CSV file one at a time, according to its mapping.
//!
//! This module does not access a ledger. A row is read, validated against the mapping and parsed, or rejected
//! with its line, column and cell content.

use crate::accounts::ImportedAccounts;
use crate::columns::{AcceptedValues, AmountColumns, CellValue, ColumnIndexes};
use crate::date::read_date;
use crate::error::{ImportError, InputError};
use crate::key::KEY_SEPARATOR;
use crate::key::{KeyFormat, derive_legacy_keys};
use crate::mapping::{AccountNaming, ImportedKind, Mapping};
use crate::row::{DirectionIndicator, ImportRow};
use crate::row_checks::RowChecks;
use crate::row_error::{BadRow, CellError, CellLocation, RowError};
use crate::summary_rows::{SummaryLabel, summary_kind};
use fen_payments::values::lenient_iban_account_id;
use fen_tabular::{
    AmountFormat, HeaderRow, SeparatorDetector, Separators, TableConfig, TableError, TableReader, TableRow,
    canonical_name, is_scientific_notation, is_total_label, normalize_preserving_case,
    parse_formatted_integer, strip_leading_zeros,
};
use fen_terms::Currency;
use std::borrow::Cow;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};
use uuid::Uuid;

/// A row dated more than this many days in the future is assumed to have a mistyped year.
const ROW_DATE_DAYS_AHEAD_MAX: u64 = 366;

/// A successfully parsed row.
pub(crate) struct ParsedRow {
    pub(crate) entry: ImportRow,
    /// The row's label, if it may be a summary line instead of a payment.
    pub(crate) summary: Option<SummaryLabel>,
}

/// A reader of one file's rows.
pub(crate) struct SourceFile<'m> {
    table: TableReader<ObservedFile<'m>>,
    parser: RowParser<'m>,
    row_count: u64,
    skipped_row_count: u64,
    checks: RowChecks,
}

/// A file that shows its bytes to a callback as they are read.
struct ObservedFile<'a> {
    file: File,
    on_read: &'a mut dyn FnMut(&[u8]),
}

impl Read for ObservedFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let size = self.file.read(buffer)?;
        (self.on_read)(&buffer[..size]);
        Ok(size)
    }
}

/// Parses cells into values.
struct RowParser<'m> {
    mapping: &'m Mapping,
    amount_format: AmountFormat,
    key_format: KeyFormat,
    namespace: Uuid,
    column_indices: ColumnIndexes,
    column_names: Vec<String>,
    credit_indicators: AcceptedValues,
    debit_indicators: AcceptedValues,
    ledgers: Vec<(AcceptedValues, u32)>,
    /// The latest date that a row may have.
    latest_allowed_day: u32,
}

impl<'m> SourceFile<'m> {
    /// Opens a file and locates the mapping's columns. `on_read` observes the bytes as they are read, and
    /// `row_count` is the number of rows read from earlier files.
    pub(crate) fn open(
        path: &Path,
        mapping: &'m Mapping,
        signs: Option<Separators>,
        row_count: u64,
        on_read: &'m mut dyn FnMut(&[u8]),
    ) -> Result<Self, ImportError> {
        let file = File::open(path).map_err(|error| ImportError::unreadable(path, error))?;
        let table = TableReader::open(ObservedFile { file, on_read }, &table_config(mapping))
            .map_err(|error| ImportError::in_file(path, InputError::MappedTable(error)))?;
        if mapping.file.header && table.header().is_empty() {
            return Err(ImportError::in_file(path, InputError::Empty)
                .with_help("save the file again, or download it from the bank again"));
        }
        let column_indices = ColumnIndexes::resolve_columns(mapping, &table).map_err(|error| {
            ImportError::in_file(path, error)
                .with_help(format!("the file's columns are {}", table.header().join(", ")))
        })?;
        let none = Vec::new();
        let sign = mapping.amount.as_ref().and_then(|amount| amount.sign.as_ref());
        let ledgers = mapping.ledger.values.iter();
        let checks = RowChecks::new(mapping, &column_indices, table.header());
        let today = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs() / 86_400);
        let parser = RowParser {
            mapping,
            amount_format: amount_format(mapping, signs),
            key_format: key_format(mapping, signs, &column_indices),
            namespace: mapping.id_namespace(),
            column_indices,
            column_names: table.header().to_vec(),
            credit_indicators: AcceptedValues::new(sign.map_or(&none, |sign| &sign.credit)),
            debit_indicators: AcceptedValues::new(sign.map_or(&none, |sign| &sign.debit)),
            ledgers: ledgers
                .map(|(name, number)| (AcceptedValues::new(std::slice::from_ref(name)), *number))
                .collect(),
            latest_allowed_day: u32::try_from(today + ROW_DATE_DAYS_AHEAD_MAX).unwrap_or(u32::MAX),
        };
        Ok(Self { table, parser, row_count, skipped_row_count: 0, checks })
    }

    /// Returns the next row or its error, or `None` at the end of the file.
    pub(crate) fn next(&mut self, accounts: &mut ImportedAccounts) -> Option<Result<ParsedRow, BadRow>> {
        loop {
            let row = match self.table.next_row() {
                Ok(None) => return None,
                Ok(Some(row)) => row,
                Err(error) => {
                    self.row_count += 1;
                    return Some(Err(BadRow {
                        line: error.line(),
                        error: RowError::Csv(error),
                        non_transaction_text: None,
                    }));
                }
            };
            if self.parser.column_indices.skip_rules.first_match(row).is_some() {
                self.skipped_row_count += 1;
                continue;
            }
            self.row_count += 1;
            let parsed = self.parser.parse_row(row, self.row_count, accounts);
            let cells = || row.cells().filter(|cell| !cell.is_empty()).collect::<Vec<_>>().join(" ");
            let kind = row.cells().enumerate().find_map(|(column, cell)| Some((column, summary_kind(cell)?)));
            if parsed.is_ok()
                && let Err((column, error)) = self.checks.check_row(row, kind.is_some())
            {
                return Some(Err(self.parser.rejected_row(row.line(), column, error)));
            }
            let label = |(column, kind)| {
                let is_checked = self.parser.mapping.record_kind == ImportedKind::Transfers
                    && !self.parser.column_indices.unchecked.contains(&column);
                let error = CellError::MayBeSummary(row.cell(column).to_owned());
                let rejection = is_checked.then(|| self.parser.rejected_row(row.line(), column, error));
                SummaryLabel { kind, text: cells(), rejection }
            };
            return Some(match parsed {
                Ok(entry) => Ok(ParsedRow { entry, summary: kind.map(label) }),
                Err(error) => {
                    let non_transaction_text =
                        (kind.is_some() || self.parser.is_non_transaction(row)).then(cells);
                    Err(BadRow { line: row.line(), error, non_transaction_text })
                }
            });
        }
    }

    /// Returns a row whose account or key a spreadsheet has rounded. All rows must have been read.
    pub(crate) fn rounded_row(&self) -> Option<BadRow> {
        let (line, column, error) = self.checks.rounded_number()?;
        Some(self.parser.rejected_row(line, column, error))
    }

    /// Returns whether the mapping lists the running balance's column under `unchecked`.
    pub(crate) fn is_balance_unchecked(&self) -> bool {
        let columns = &self.parser.column_indices;
        columns.balance.is_some_and(|column| columns.unchecked.contains(&column))
    }

    /// Returns the number of rows that the mapping's `[[skip]]` rules excluded.
    pub(crate) fn skipped(&self) -> u64 {
        self.skipped_row_count
    }

    /// Passes every amount in the file to `seen`.
    pub(crate) fn scan_separators(mut self, seen: &mut SeparatorDetector) {
        let column_indices = &self.parser.column_indices;
        let columns = column_indices.amount.iter().flat_map(AmountColumns::columns);
        let columns: Vec<usize> = columns.chain(column_indices.balance).chain(column_indices.fee).collect();
        loop {
            match self.table.next_row() {
                Ok(Some(row)) => {
                    for column in &columns {
                        seen.observe(row.cell(*column));
                    }
                }
                // This error is reported in the main pass.
                Err(TableError::TooManyCells { .. }) => {}
                Ok(None) | Err(_) => return,
            }
        }
    }
}

impl RowParser<'_> {
    fn parse_row(
        &self,
        row: TableRow<'_>,
        number: u64,
        accounts: &mut ImportedAccounts,
    ) -> Result<ImportRow, RowError> {
        let day = read_date(row.cell(self.column_indices.date), &self.mapping.date.format)
            .map_err(|error| self.column_error(self.column_indices.date, CellError::Date(error)))?;
        if day > self.latest_allowed_day {
            return Err(self.column_error(self.column_indices.date, CellError::FutureDate(day)));
        }
        let ledger = self.parse_ledger(row)?;
        let name = self.account_name(row);
        if name.is_empty() {
            return Err(self.account_error(CellError::MissingAccount));
        }
        let contra = match self.mapping.record_kind {
            ImportedKind::Transfers => {
                self.column_indices.contra_rules.first_match(row).ok_or(RowError::NoContraRule)?
            }
            ImportedKind::Accounts => 0,
        };
        let form = AmountFormat {
            currency: Currency::from_number(ledger).map(Currency::code),
            ..self.amount_format
        };
        let (amount, side) = self.parse_amount_and_side(row, &form)?;
        self.reject_truncated_key(row)?;
        let parsed = ImportRow {
            number,
            line: row.line(),
            export_index: row.section(),
            day,
            account_index: 0,
            amount,
            side,
            fee: self.parse_optional_amount(row, self.column_indices.fee, &form)?.unwrap_or_default(),
            balance: self.parse_optional_amount(row, self.column_indices.balance, &form)?,
            contra_rule_index: u32::try_from(contra).map_err(|_| RowError::TooManyContraRules)?,
            code: self.resolve_record_code(row)?,
            user_data: (
                self.parse_user_data(row, 0)?,
                self.parse_user_data(row, 1)?,
                self.parse_user_data(row, 2)?,
            ),
            key: self.key_format.build_key(row, day),
        };
        // Do this last, so that a title above the rows does not create an account.
        let account_index =
            accounts.find_or_add(&normalize_preserving_case(name), ledger, || self.account_ids(name))?;
        Ok(ImportRow { account_index, ..parsed })
    }

    /// Rejects a row if a spreadsheet has truncated a value in one of its key columns.
    fn reject_truncated_key(&self, row: TableRow<'_>) -> Result<(), RowError> {
        let is_text_column = |column: &&usize| {
            **column != self.key_format.date_column.0 && !self.key_format.amount_columns.contains(column)
        };
        match self
            .key_format
            .columns
            .iter()
            .filter(is_text_column)
            .find(|column| is_scientific_notation(row.cell(**column)))
        {
            Some(column) => {
                Err(self.column_error(*column, CellError::Truncated(row.cell(*column).to_owned())))
            }
            None => Ok(()),
        }
    }

    fn rejected_row(&self, line: u64, column: usize, error: CellError) -> BadRow {
        BadRow { line, error: self.column_error(column, error), non_transaction_text: None }
    }

    /// Locates an error by its column's name or number.
    fn column_error(&self, index: usize, error: CellError) -> RowError {
        let location = match self.column_names.get(index) {
            Some(name) => CellLocation::Named(name.clone()),
            None => CellLocation::Numbered(index + 1),
        };
        RowError::Cell { location, error }
    }

    fn account_error(&self, error: CellError) -> RowError {
        match self.column_indices.account {
            Some(index) => self.column_error(index, error),
            None => RowError::Cell { location: CellLocation::AccountName, error },
        }
    }

    fn account_name<'r>(&'r self, row: TableRow<'r>) -> &'r str {
        match self.column_indices.account {
            Some(column) => row.cell(column),
            None => self.mapping.account.name.as_deref().unwrap_or_default().trim(),
        }
    }

    /// Returns whether the row may be a title, total or note. That is the case if its date cell contains no
    /// digit and, when that cell is empty or a null marker, the account or amount is also missing or the row
    /// is labelled as a total.
    fn is_non_transaction(&self, row: TableRow<'_>) -> bool {
        let date = row.cell(self.column_indices.date);
        let has_amount = match &self.column_indices.amount {
            Some(amount_columns) => {
                amount_columns.columns().into_iter().any(|column| !row.cell(column).is_empty())
            }
            None => true,
        };
        let is_complete = has_amount && !self.account_name(row).is_empty();
        let is_total = || row.cells().find(|cell| !cell.is_empty()).is_some_and(is_total_label);
        !(date.chars().any(char::is_numeric) || is_null_marker(date) && is_complete && !is_total())
    }

    fn parse_ledger(&self, row: TableRow<'_>) -> Result<u32, RowError> {
        let Some(index) = self.column_indices.ledger else {
            return Ok(self.mapping.ledger.number.unwrap_or_default());
        };
        let cell = row.cell(index);
        let value = CellValue::normalized_for_matching(cell, self.ledgers.iter().map(|(values, _)| values));
        let found = self.ledgers.iter().find(|(values, _)| values.contains(&value));
        found
            .map(|(_, number)| *number)
            .ok_or_else(|| self.column_error(index, CellError::UnknownLedger(cell.to_owned())))
    }

    /// Returns an account's id, and the ids under which earlier releases may have opened it.
    fn account_ids(&self, name: &str) -> Result<(u128, Vec<u128>), RowError> {
        let invalid = |error| Err(self.account_error(error));
        if is_scientific_notation(name) {
            return invalid(CellError::Truncated(name.to_owned()));
        }
        match (self.mapping.account.id, parse_formatted_integer(name)) {
            // In a numeric account, thousands separators and a zero after the decimal point are formatting
            // artefacts.
            (Some(AccountNaming::Number), numeric) => {
                match numeric.map_or(Cow::Borrowed(name), |(digits, _)| digits).parse::<u64>() {
                    Ok(number) if number > 0 => Ok((u128::from(number), Vec::new())),
                    Ok(_) | Err(_) => invalid(CellError::InvalidAccountNumber(name.to_owned())),
                }
            }
            (None, Some((digits, _))) => {
                invalid(CellError::ReformattedAccount { name: name.to_owned(), digits: digits.into_owned() })
            }
            (None, None) | (Some(AccountNaming::Derived), _) => {
                let derived = |name: &str| derive_account_id(self.namespace, name);
                // An IBAN maps to the same account in payment files and everywhere else.
                let iban = lenient_iban_account_id(name);
                let current_id = iban.unwrap_or_else(|| derived(&normalize_preserving_case(name)));
                let spellings = derive_legacy_keys(name)
                    .into_iter()
                    .chain([normalize_preserving_case(name).into_owned()]);
                let spellings = spellings.chain(strip_leading_zeros(name).map(str::to_owned));
                let spellings = spellings.chain(iban.into_iter().flat_map(|_| iban_spellings(name)));
                let mut legacy_ids: Vec<u128> = spellings.map(|name| derived(&name)).collect();
                legacy_ids.retain(|legacy_ids| *legacy_ids != current_id);
                legacy_ids.dedup();
                Ok((current_id, legacy_ids))
            }
        }
    }

    fn resolve_record_code(&self, row: TableRow<'_>) -> Result<u16, RowError> {
        match (self.column_indices.code_rules.first_match(row), self.mapping.record_kind) {
            (Some(rule), ImportedKind::Transfers | ImportedKind::Accounts) => {
                Ok(self.mapping.code[rule].number)
            }
            (None, ImportedKind::Accounts) => Ok(self.mapping.account.code),
            (None, ImportedKind::Transfers) => Err(RowError::NoCodeRule),
        }
    }

    fn parse_amount(&self, row: TableRow<'_>, index: usize, form: &AmountFormat) -> Result<i128, RowError> {
        let parsed = form.read(row.cell(index));
        parsed.map_err(|error| self.column_error(index, CellError::Amount(error)))
    }

    fn parse_optional_amount(
        &self,
        row: TableRow<'_>,
        index: Option<usize>,
        form: &AmountFormat,
    ) -> Result<Option<i128>, RowError> {
        let index = index.filter(|index| !row.cell(*index).is_empty());
        index.map(|index| self.parse_amount(row, index, form)).transpose()
    }

    fn parse_amount_and_side(
        &self,
        row: TableRow<'_>,
        form: &AmountFormat,
    ) -> Result<(i128, DirectionIndicator), RowError> {
        match &self.column_indices.amount {
            None => Ok((0, DirectionIndicator::Signed)),
            Some(AmountColumns::Signed(column)) => {
                Ok((self.parse_amount(row, *column, form)?, DirectionIndicator::Signed))
            }
            Some(AmountColumns::WithDirectionColumn(column, sign)) => {
                let amount = self.parse_amount(row, *column, form)?;
                let cell = row.cell(*sign);
                let value = CellValue::normalized_for_matching(
                    cell,
                    [&self.credit_indicators, &self.debit_indicators].into_iter(),
                );
                match (self.credit_indicators.contains(&value), self.debit_indicators.contains(&value)) {
                    (true, _) => Ok((amount, DirectionIndicator::Credit)),
                    (false, true) => Ok((amount, DirectionIndicator::Debit)),
                    (false, false) => Err(self.column_error(*sign, CellError::UnknownSign(cell.to_owned()))),
                }
            }
            Some(AmountColumns::TwoColumns { credit, debit }) => {
                let amounts = [
                    self.parse_optional_amount(row, Some(*credit), form)?,
                    self.parse_optional_amount(row, Some(*debit), form)?,
                ];
                // Many banks fill the unused column with zero.
                match amounts {
                    [Some(amount), None | Some(0)] => Ok((amount, DirectionIndicator::Credit)),
                    [None | Some(0), Some(amount)] => Ok((amount, DirectionIndicator::Debit)),
                    [Some(_), Some(_)] | [None, None] => {
                        Err(self.column_error(*credit, CellError::NotExactlyOneAmount))
                    }
                }
            }
        }
    }

    /// Parses the integer for one of the three user data fields. An empty cell is 0.
    fn parse_user_data<T: std::str::FromStr + Default>(
        &self,
        row: TableRow<'_>,
        field: usize,
    ) -> Result<T, RowError> {
        let Some(index) = self.column_indices.user_data[field] else { return Ok(T::default()) };
        let text = row.cell(index);
        if text.is_empty() {
            return Ok(T::default());
        }
        text.parse().map_err(|_| self.column_error(index, CellError::InvalidUserData(text.to_owned())))
    }
}

/// Returns whether a cell is empty, or a marker that programs and spreadsheets use for a missing or
/// undisplayable value.
fn is_null_marker(cell: &str) -> bool {
    cell.is_empty()
        || cell.starts_with('#')
        || ["-", "n/a", "na", "nan", "null", "none", "nil", "inf", "infinity"]
            .contains(&&*canonical_name(cell))
}

/// Returns an IBAN without spaces and in its printed groups of four. Earlier releases derived a different id
/// from each.
fn iban_spellings(name: &str) -> [String; 2] {
    let characters: Vec<char> = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let groups: Vec<String> = characters.chunks(4).map(|group| group.iter().collect()).collect();
    [groups.concat(), groups.join(" ")]
}

/// Derives the id of an account that the mapping identifies by arbitrary text.
pub(crate) fn derive_account_id(namespace: Uuid, name: &str) -> u128 {
    Uuid::new_v5(&namespace, format!("account{KEY_SEPARATOR}{name}").as_bytes()).as_u128()
}

fn table_config(mapping: &Mapping) -> TableConfig {
    let byte = |character: char| u8::try_from(character).ok();
    TableConfig {
        encoding: mapping.file.encoding(),
        delimiter: mapping.file.delimiter.and_then(byte),
        quote: byte(mapping.file.quote).unwrap_or(b'"'),
        header: if mapping.file.header { HeaderRow::Named } else { HeaderRow::None },
        expected_column_names: mapping.column_names(),
        numbered_column_count: mapping.max_column_number(),
        allow_short_rows: true,
        ..TableConfig::default()
    }
}

fn key_format(mapping: &Mapping, signs: Option<Separators>, column_indices: &ColumnIndexes) -> KeyFormat {
    let amounts = column_indices.amount.iter().flat_map(AmountColumns::columns);
    KeyFormat {
        columns: column_indices.key.clone(),
        date_column: (column_indices.date, mapping.date.format.clone()),
        amount_columns: amounts.chain(column_indices.balance).chain(column_indices.fee).collect(),
        input_format: amount_format(mapping, signs),
        output_format: amount_format(mapping, None),
    }
}

/// Returns the number format of the mapping's amounts. `signs` are the separators detected in the file.
pub(crate) fn amount_format(mapping: &Mapping, signs: Option<Separators>) -> AmountFormat {
    let Some(amount) = &mapping.amount else { return AmountFormat::with_decimals(0) };
    let decimal_separator = configured_decimal_separator(mapping).or(signs.map(|signs| signs.decimal));
    let detected =
        signs.map(|signs| signs.thousands).filter(|_| configured_decimal_separator(mapping).is_none());
    AmountFormat {
        decimal_separator,
        thousands_separator: amount.thousands.or(detected),
        allows_cr_dr_suffix: amount.has_cr_dr_suffix,
        ..AmountFormat::with_decimals(amount.decimals)
    }
}

/// Returns the decimal separator that the mapping specifies, or implies by specifying the other one for
/// thousands.
pub(crate) fn configured_decimal_separator(mapping: &Mapping) -> Option<char> {
    let amount = mapping.amount.as_ref()?;
    amount.decimal.or(match amount.thousands {
        Some('.') => Some(','),
        Some(',') => Some('.'),
        Some(_) | None => None,
    })
}
