//! CSV payment files: a header that names the columns, then one item per row. [`fen_tabular`] handles the
//! variations that banks, users and spreadsheets produce: encoding, delimiter, title rows and empty rows.
//!
//! A totals row is not a payment. It is recognised by naming no account or loan and matching the sum of the
//! preceding rows. A row labelled as a total with a different amount rejects the file. Spreadsheets also add
//! up account numbers, so a row that is labelled as a total and names accounts is rejected on its own.
//!
//! Dates such as `04/11/2026` and long numbers are interpreted using the other values in their column
//! (`csv/column.rs`).
//!
//! **Limits.** A row is at most 64 KiB. A column that is not a field, and is neither mapped nor ignored by
//! the rules, rejects the file, because a misspelt column would otherwise have no effect.

mod column;

pub(crate) use column::unwrap_formula_cell;

use crate::item::{ControlSum, FileElement, ItemSource, PaymentBlock, PaymentFileFormat, PaymentItem};
use crate::reason::{FileError, ItemError, Reason};
use crate::rows::{self, FieldRow, ITEM_FIELDS};
use crate::rules::PaymentFileRules;
use crate::values::{AmountSeparators, excerpt};
use column::ColumnHints;
use fen_messages::{LocalizableMessage, message};
use fen_tabular::{
    EncodingError, SeparatorDetector, TableConfig, TableError, TableReader, is_total_label, same_name,
};
use std::collections::VecDeque;
use std::io::Read;

/// The maximum row length.
const ROW_BYTES_MAX: usize = 64 << 10;

/// The number of rows sampled to detect the decimal separator, the order of day and month, and rounded
/// numbers.
const LOOKAHEAD_ROWS: usize = 1_024;

/// The kind of record to return next.
enum NextCsvElement {
    Header,
    Block,
    Rows,
}

/// The line on which a row starts, and its cell for each field.
type NumberedRow = (u64, [String; ITEM_FIELDS.len()]);

/// A reader of CSV payment files. See the module documentation.
pub struct CsvFile<'a, R> {
    table: TableReader<R>,
    rules: &'a PaymentFileRules,
    /// The column index of each field.
    columns: [Option<usize>; ITEM_FIELDS.len()],
    /// The default values for empty cells.
    defaults: FieldRow<'a>,
    separators: AmountSeparators,
    column_hints: ColumnHints,
    /// Rows that were read ahead.
    lookahead: VecDeque<NumberedRow>,
    /// The sum of the rows so far.
    sum: ControlSum,
    next_element: NextCsvElement,
}

impl<'a, R: Read> CsvFile<'a, R> {
    /// Reads the header.
    ///
    /// # Errors
    /// Returns an error if the header has a duplicate or unknown column, or lacks a column that every item
    /// needs.
    pub fn open(file: R, rules: &'a PaymentFileRules) -> Result<Self, FileError> {
        let byte = |character: char| u8::try_from(character).unwrap_or(b',');
        let names = ITEM_FIELDS.iter().flat_map(|field| [(*field).to_owned(), field.replace('_', " ")]);
        let table_format = TableConfig {
            encoding: rules.encoding(),
            // A comma is the default in the rules, so in that case the delimiter is detected from the file.
            delimiter: Some(byte(rules.csv.delimiter)).filter(|delimiter| *delimiter != b','),
            quote: byte(rules.csv.quote),
            expected_column_names: names.chain(rules.csv.columns.values().cloned()).collect(),
            row_bytes_max: ROW_BYTES_MAX,
            ..TableConfig::default()
        };
        let table = TableReader::open(file, &table_format).map_err(|error| file_error(&error))?;
        let columns = map_fields_to_columns(table.header(), table.header_line().max(1), rules)?;
        let mut file = Self {
            table,
            rules,
            columns,
            defaults: rows::default_field_values(rules),
            separators: rules.csv.separators(),
            column_hints: ColumnHints::with_date_order(rules.csv.date_order),
            lookahead: VecDeque::new(),
            sum: ControlSum::default(),
            next_element: NextCsvElement::Header,
        };
        file.look_ahead()?;
        Ok(file)
    }

    /// Infers from the first rows the settings that the rules omit. For example, next to `12,50`, `1.250` is
    /// more than a thousand.
    fn look_ahead(&mut self) -> Result<(), FileError> {
        let amount = ITEM_FIELDS.iter().position(|field| *field == "amount").unwrap_or_default();
        let mut seen = SeparatorDetector::default();
        while self.lookahead.len() < LOOKAHEAD_ROWS
            && let Some(cells) = self.read_numbered_row()?
        {
            seen.observe(unwrap_formula_cell(&cells.1[amount]));
            self.column_hints.observe_row(&cells.1);
            self.lookahead.push_back(cells);
        }
        // If some amounts use a point and others a comma, each is parsed separately and ambiguous ones are
        // rejected.
        if let (true, Ok(Some(separators))) =
            (self.separators == AmountSeparators::default(), seen.separators())
        {
            self.separators =
                AmountSeparators { decimal: Some(separators.decimal), thousands: Some(separators.thousands) };
        }
        Ok(())
    }

    fn read_numbered_row(&mut self) -> Result<Option<NumberedRow>, FileError> {
        let Some(row) = self.table.next_row().map_err(|error| file_error(&error))? else { return Ok(None) };
        let cell = |column_hints: Option<usize>| {
            column_hints.map_or("", |column_hints| row.cell(column_hints)).to_owned()
        };
        Ok(Some((row.line(), self.columns.map(cell))))
    }

    fn read_next_row(&mut self) -> Result<Option<FileElement>, FileError> {
        loop {
            let cells = match self.lookahead.pop_front() {
                Some(cells) => Some(cells),
                None => self.read_numbered_row()?,
            };
            let Some((line, cells)) = cells else { return Ok(None) };
            let mut row = self.defaults;
            for ((value, cell), field) in row.iter_mut().zip(&cells).zip(ITEM_FIELDS) {
                if !cell.is_empty() {
                    // The id is used verbatim, because it identifies the payment permanently.
                    *value = if field == "id" { cell } else { unwrap_formula_cell(cell) };
                }
            }
            if let Some(error) = self.column_hints.ambiguous_date_error(&cells, line) {
                return Err(error);
            }
            let mut item =
                rows::parse_item(&row, self.rules, self.separators, self.column_hints.date_order());
            if let Some(error) = self.column_hints.rounded_number_error(&cells) {
                item.error = Some(Box::new(error));
            }
            if is_total_label(&cells[0]) {
                let message = "the row is labelled as a total: give it another id if it is a payment";
                item.record_error(ItemError::new(Reason::Narrative, message));
            }
            if !self.is_total_row(&cells, &item, line)? {
                self.sum = self.sum.checked_add(item.control_sum()).unwrap_or(self.sum);
                return Ok(Some(FileElement::Item(item)));
            }
        }
    }

    /// Returns whether a row holds the sum of the preceding rows rather than a payment.
    fn is_total_row(
        &self,
        cells: &[String; ITEM_FIELDS.len()],
        item: &PaymentItem,
        line: u64,
    ) -> Result<bool, FileError> {
        let [id, _, _, loan_id, product_id, debit, credit, amount, ..] = cells;
        if [loan_id, product_id, debit, credit].into_iter().any(|cell| !cell.is_empty()) {
            return Ok(false);
        }
        let is_labelled_total = is_total_label(id);
        if !is_labelled_total && !id.is_empty() {
            return Ok(false);
        }
        let total = self.separators.parse_control_sum(amount).unwrap_or_else(|| item.control_sum());
        if total == self.sum {
            return Ok(true);
        }
        if is_labelled_total && !amount.is_empty() {
            let message = format!("the total is {}, but the rows above sum to {}", excerpt(amount), self.sum);
            return Err(FileError::with_reason(
                Reason::ControlSumWrong,
                message!("error-line", line),
                message,
            ));
        }
        Ok(is_labelled_total)
    }
}

impl<R: Read> ItemSource for CsvFile<'_, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        match self.next_element {
            NextCsvElement::Header => {
                self.next_element = NextCsvElement::Block;
                Ok(Some(FileElement::Header(Box::default())))
            }
            NextCsvElement::Block => {
                self.next_element = NextCsvElement::Rows;
                Ok(Some(FileElement::Block(Box::<PaymentBlock>::default())))
            }
            NextCsvElement::Rows => self.read_next_row(),
        }
    }

    fn format(&self) -> PaymentFileFormat {
        PaymentFileFormat::Csv
    }
}

/// Common column headings in payment lists, case-folded and grouped by the field that they mean.
const COLUMN_SYNONYMS: [(&str, &[&str]); 6] = [
    (
        "id",
        &[
            "reference",
            "ref",
            "no",
            "nr",
            "number",
            "nummer",
            "referenz",
            "personalnummer",
            "staff no",
            "employee id",
            "编号",
            "序号",
            "单号",
            "订单号",
            "流水号",
            "工号",
        ],
    ),
    (
        "credit_account",
        &[
            "iban",
            "account",
            "account number",
            "konto",
            "kontonummer",
            "compte",
            "cuenta",
            "payee account",
            "beneficiary account",
            "账号",
            "收款账号",
            "收款人账号",
            "银行账号",
            "银行卡号",
            "卡号",
        ],
    ),
    (
        "amount",
        &["betrag", "sum", "summe", "montant", "importe", "salary", "gehalt", "net pay", "netto", "金额"],
    ),
    ("currency", &["ccy", "währung", "devise", "币种"]),
    (
        "creditor_name",
        &[
            "name",
            "payee",
            "beneficiary",
            "employee",
            "empfänger",
            "mitarbeiter",
            "姓名",
            "户名",
            "收款人",
            "收款户名",
        ],
    ),
    (
        "remittance",
        &["text", "purpose", "verwendungszweck", "description", "zweck", "motif", "concepto", "用途", "摘要"],
    ),
];

/// Builds the error for a header that cannot be mapped. It lists all missing and unknown columns and suggests
/// initial rules.
fn unmapped_header_error(
    header: &[String],
    columns: &[Option<usize>; ITEM_FIELDS.len()],
    unknown: &[&str],
    line: u64,
    rules: &PaymentFileRules,
) -> FileError {
    let is_missing = |field: &&&str| {
        let index = ITEM_FIELDS.iter().position(|known| known == *field).unwrap_or_default();
        columns[index].is_none() && rules.field_default(field).is_empty()
    };
    let has_loans = columns[3].is_some() || columns[4].is_some();
    let needed = ["id", "act", "debit_account", "credit_account", "amount", "currency"];
    let missing: Vec<&str> = needed
        .iter()
        .filter(is_missing)
        .filter(|field| !has_loans || !field.ends_with("account"))
        .copied()
        .collect();
    let error = FileError::malformed(message!("error-line", line), header_error_message(&missing, unknown));
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let (mut mappings, mut remaining) = (Vec::new(), missing);
    let mut ignored: Vec<&str> = unknown.to_vec();
    for (field, synonyms) in COLUMN_SYNONYMS {
        let matches_name = |name: &&str| synonyms.iter().any(|synonym| same_name(synonym, name));
        let is_wanted = remaining.contains(&field) || ["creditor_name", "remittance"].contains(&field);
        if let Some(name) = header
            .iter()
            .map(String::as_str)
            .find(|name| ignored.contains(name) && matches_name(name))
            .filter(|_| is_wanted)
        {
            mappings.push(format!("\n{field} = {}", quoted(name)));
            remaining.retain(|missing| *missing != field);
            ignored.retain(|other| *other != name);
        }
    }
    let mut template = Vec::new();
    let default_line = |field: &&str| {
        let value = match *field {
            "act" => "transfer",
            "currency" => "EUR",
            "debit_account" => "1001",
            // If no column identifies the payments, the remaining fields together do.
            "id" => "NOTPROVIDED",
            _ => return None,
        };
        let hint = if *field == "id" {
            " # or below, [csv.columns] id = the column that names each payment"
        } else {
            ""
        };
        Some(format!("\n{field} = {}{hint}", quoted(value)))
    };
    let default_lines: Vec<String> = remaining.iter().filter_map(default_line).collect();
    remaining.retain(|field| default_line(field).is_none());
    if !default_lines.is_empty() {
        template.push(format!("[every]{}", default_lines.concat()));
    }
    let ignored: Vec<String> = ignored.iter().map(|name| quoted(name)).collect();
    if !ignored.is_empty() {
        template.push(format!("[csv]\nignore = [{}]", ignored.join(", ")));
    }
    mappings.extend(remaining.iter().map(|field| format!("\n{field} = \"the name of its column\"")));
    if !mappings.is_empty() {
        template.push(format!("[csv.columns]{}", mappings.concat()));
    }
    let rules = template.join("\n\n");
    error.with_help(message!("error-rules-define-values-common-to-all-items", rules))
}

/// Describes the fields that have no column and the columns that are not fields.
fn header_error_message(missing: &[&str], unknown: &[&str]) -> LocalizableMessage {
    let fields = missing.iter().map(|field| format!("'{field}'")).collect::<Vec<_>>().join(", ");
    let columns =
        unknown.iter().take(10).map(|name| format!("'{}'", excerpt(name))).collect::<Vec<_>>().join(", ");
    match (missing.len(), unknown.len()) {
        (_, 0) => message!("error-missing-columns", fields),
        (0, 1) => message!("error-unknown-column", columns),
        (0, _) => message!("error-unknown-columns", columns),
        (_, 1) => message!("error-missing-and-unknown-column", fields, columns),
        (_, _) => message!("error-missing-and-unknown-columns", fields, columns),
    }
}

/// Maps each field to its column index.
fn map_fields_to_columns(
    header: &[String],
    line: u64,
    rules: &PaymentFileRules,
) -> Result<[Option<usize>; ITEM_FIELDS.len()], FileError> {
    let mut columns = [None; ITEM_FIELDS.len()];
    let mut unknown: Vec<&str> = Vec::new();
    for (index, name) in header.iter().enumerate() {
        let mapped = |exact: bool| {
            let matches_name = |column: &str| if exact { column == name } else { same_name(column, name) };
            rules.csv.columns.iter().find(|(_, column)| matches_name(column)).map(|(field, _)| field.as_str())
        };
        let mapped = mapped(true).or_else(|| mapped(false));
        // Programs leave their row number column unnamed. A column mapped to a field is never ignored.
        let is_ignored = || rules.csv.ignore.iter().any(|ignored| same_name(ignored, name));
        if name.is_empty() || (mapped.is_none() && is_ignored()) {
            continue;
        }
        let Some(field) = rows::field_index(mapped.unwrap_or(name)) else {
            unknown.push(name);
            continue;
        };
        if columns[field].replace(index).is_some() {
            return Err(FileError::malformed(
                message!("error-line", line),
                message!("error-column-appears-twice", column = ITEM_FIELDS[field]),
            )
            .with_help(
                "remove one of the two columns, or rename it and list the new name under csv.ignore \
                     in the rules",
            ));
        }
    }
    let is_missing = |(needed, field): (usize, &&str)| {
        let is_needed = ["id", "act", "amount", "currency"].contains(field);
        is_needed && columns[needed].is_none() && rules.field_default(field).is_empty()
    };
    if !unknown.is_empty() || ITEM_FIELDS.iter().enumerate().any(is_missing) {
        return Err(unmapped_header_error(header, &columns, &unknown, line, rules));
    }
    Ok(columns)
}

/// Converts a table error to a file error with its line number, and a remedy if the rules can help.
fn file_error(error: &TableError) -> FileError {
    match error {
        TableError::Encoding(encoding) => encoding_error(encoding),
        TableError::TooManyCells { .. }
        | TableError::Truncated { .. }
        | TableError::RowTooLong { .. }
        | TableError::Unreadable { .. } => {
            FileError::malformed(message!("error-line", line = error.line()), error.message())
        }
    }
}

/// Builds the error for a file whose encoding differs from the one used to read it.
pub(crate) fn encoding_error(error: &EncodingError) -> FileError {
    FileError::malformed(message!("error-line", line = error.line), error.message())
        .with_help("or set its encoding in the rules, such as [csv] encoding = \"windows-1252\"")
}
