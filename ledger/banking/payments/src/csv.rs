//! CSV files: a header that names the columns, and an item in each row; as banks, people and spreadsheets save them, which is
//! [`fen_tabular`]'s part: encoding, delimiter, titles and empty rows.
//!
//! A row of totals is no payment. It is told by naming no account and no loan and coming to the sum of the rows before it; one that
//! calls itself a total and comes to something else refuses the file. Spreadsheets add up account numbers, too: a row that calls
//! itself a total and names accounts is refused by itself.
//!
//! Days such as `04/11/2026` and long numbers are read by what the other rows show of their column (`csv/column.rs`).
//!
//! **Limits.** A row of 64 KiB. A column that is neither a field's, nor mapped, nor ignored by the rules refuses the
//! file: a misspelt one would be without effect.

mod column;

pub(crate) use column::unquoted;

use crate::values::{AmountSeparators, excerpt};
use crate::item::{Block, FileElement, Format, Item, ItemSource, Sum};
use crate::reason::{FileError, ItemError, Reason};
use crate::rows::{self, FIELDS, FieldRow};
use crate::rules::Rules;
use column::ColumnHints;
use fen_tabular::{
    EncodingError, SeparatorDetector, Table, TableError, TableConfig, TextEncoding, is_total_label, same_name,
};
use std::collections::VecDeque;
use std::io::Read;

/// The longest row.
const ROW_BYTES_MAX: usize = 64 << 10;

/// Rows that are looked at for what they show of the others: the decimal sign, the order of day and month, rounded numbers.
const LOOKAHEAD_ROWS: usize = 1_024;

/// What comes next.
enum CsvNext {
    Head,
    Block,
    Rows,
}

/// The cells of the fields, and the line on which they begin.
type Cells = (u64, [String; FIELDS.len()]);

/// See the module's words.
pub struct CsvFile<'a, R> {
    table: Table<R>,
    rules: &'a Rules,
    /// For each field, its column.
    columns: [Option<usize>; FIELDS.len()],
    /// What empty cells stand for.
    defaults: FieldRow<'a>,
    separators: AmountSeparators,
    column_hints: ColumnHints,
    /// Rows that were read already.
    lookahead: VecDeque<Cells>,
    /// What the rows so far come to.
    sum: Sum,
    next: CsvNext,
}

impl<'a, R: Read> CsvFile<'a, R> {
    /// Reads the header.
    ///
    /// # Errors
    /// Where it names a column twice, or one that means nothing, or leaves out what every item needs.
    pub fn open(file: R, rules: &'a Rules) -> Result<Self, FileError> {
        let byte = |character: char| u8::try_from(character).unwrap_or(b',');
        let names = FIELDS.iter().flat_map(|field| [(*field).to_owned(), field.replace('_', " ")]);
        let table_format = TableConfig {
            encoding: rules.encoding(),
            // A comma is what rules have that say nothing: the file tells another.
            delimiter: Some(byte(rules.csv.delimiter)).filter(|delimiter| *delimiter != b','),
            quote: byte(rules.csv.quote),
            columns: names.chain(rules.csv.columns.values().cloned()).collect(),
            row_bytes_max: ROW_BYTES_MAX,
            ..TableConfig::default()
        };
        let table = Table::open(file, &table_format).map_err(|error| file_error(&error))?;
        let columns = columns(table.header(), table.header_line().max(1), rules)?;
        let mut file = Self {
            table,
            rules,
            columns,
            defaults: rows::defaults(rules),
            separators: rules.csv.separators(),
            column_hints: ColumnHints::with_order(rules.csv.dates),
            lookahead: VecDeque::new(),
            sum: Sum::default(),
            next: CsvNext::Head,
        };
        file.look_ahead()?;
        Ok(file)
    }

    /// Tells from the first rows what the rules don't state: beside `12,50`, `1.250` is more than a thousand.
    fn look_ahead(&mut self) -> Result<(), FileError> {
        let amount = FIELDS.iter().position(|field| *field == "amount").unwrap_or_default();
        let mut seen = SeparatorDetector::default();
        while self.lookahead.len() < LOOKAHEAD_ROWS
            && let Some(cells) = self.read()?
        {
            seen.observe(unquoted(&cells.1[amount]));
            self.column_hints.observe(&cells.1);
            self.lookahead.push_back(cells);
        }
        // Where some have a point and others a comma, each is read by itself, and what is doubtful is refused.
        if let (true, Ok(Some(separators))) = (self.separators == AmountSeparators::default(), seen.separators()) {
            self.separators = AmountSeparators { decimal: Some(separators.decimal), thousands: Some(separators.thousands) };
        }
        Ok(())
    }

    fn read(&mut self) -> Result<Option<Cells>, FileError> {
        let Some(row) = self.table.next_row().map_err(|error| file_error(&error))? else { return Ok(None) };
        let cell = |column_hints: Option<usize>| column_hints.map_or("", |column_hints| row.cell(column_hints)).to_owned();
        Ok(Some((row.line(), self.columns.map(cell))))
    }

    fn row(&mut self) -> Result<Option<FileElement>, FileError> {
        loop {
            let cells = match self.lookahead.pop_front() {
                Some(cells) => Some(cells),
                None => self.read()?,
            };
            let Some((line, cells)) = cells else { return Ok(None) };
            let mut row = self.defaults;
            for ((value, cell), field) in row.iter_mut().zip(&cells).zip(FIELDS) {
                if !cell.is_empty() {
                    // By its id as it came, a payment is known for good.
                    *value = if field == "id" { cell } else { unquoted(cell) };
                }
            }
            if let Some(error) = self.column_hints.ambiguous_date_error(&cells, line) {
                return Err(error);
            }
            let mut item = rows::item(&row, self.rules, self.separators, self.column_hints.order());
            if let Some(error) = self.column_hints.rounded_number_error(&cells) {
                item.error = Some(Box::new(error));
            }
            if is_total_label(&cells[0]) {
                let message = "it calls itself a total: give it another id if it is a payment";
                item.record_error(ItemError::new(Reason::Narrative, message));
            }
            if !self.is_total(&cells, &item, line)? {
                self.sum = self.sum.checked_add(item.control_sum()).unwrap_or(self.sum);
                return Ok(Some(FileElement::Item(item)));
            }
        }
    }

    /// Whether a row has the sum of those before it instead of a payment.
    fn is_total(&self, cells: &[String; FIELDS.len()], item: &Item, line: u64) -> Result<bool, FileError> {
        let [id, _, _, loan_id, product_id, debit, credit, amount, ..] = cells;
        if [loan_id, product_id, debit, credit].into_iter().any(|cell| !cell.is_empty()) {
            return Ok(false);
        }
        let is_labelled_total = is_total_label(id);
        if !is_labelled_total && !id.is_empty() {
            return Ok(false);
        }
        let total = self.separators.sum(amount).unwrap_or_else(|| item.control_sum());
        if total == self.sum {
            return Ok(true);
        }
        if is_labelled_total && !amount.is_empty() {
            let message = format!("the total says {}, the rows above come to {}", excerpt(amount), self.sum);
            return Err(FileError::of(Reason::ControlSumWrong, format!("line {line}"), message));
        }
        Ok(is_labelled_total)
    }
}

impl<R: Read> ItemSource for CsvFile<'_, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        match self.next {
            CsvNext::Head => {
                self.next = CsvNext::Block;
                Ok(Some(FileElement::Header(Box::default())))
            }
            CsvNext::Block => {
                self.next = CsvNext::Rows;
                Ok(Some(FileElement::Block(Box::<Block>::default())))
            }
            CsvNext::Rows => self.row(),
        }
    }

    fn format(&self) -> Format {
        Format::Csv
    }
}

/// What people call the columns of a list of payments, folded; the field of each.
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

/// What stands above rules that are proposed.
const RULES_TEMPLATE_INTRO: &str = "rules say what every item has in common, and what the columns mean: save these lines as rules.toml, correct them, and add --rules rules.toml";

/// Why a header that means little here is refused: all that is missing, all that is not known, and rules to begin with.
fn unmapped_header_error(
    header: &[String],
    columns: &[Option<usize>; FIELDS.len()],
    unknown: &[&str],
    line: u64,
    rules: &Rules,
) -> FileError {
    let is_missing = |field: &&&str| {
        let index = FIELDS.iter().position(|known| known == *field).unwrap_or_default();
        columns[index].is_none() && rules.default_of(field).is_empty()
    };
    let has_loans = columns[3].is_some() || columns[4].is_some();
    let needed = ["id", "act", "debit_account", "credit_account", "amount", "currency"];
    let missing: Vec<&str> = needed
        .iter()
        .filter(is_missing)
        .filter(|field| !has_loans || !field.ends_with("account"))
        .copied()
        .collect();
    let mut problems = Vec::new();
    if !missing.is_empty() {
        let names: Vec<String> = missing.iter().map(|field| format!("'{field}'")).collect();
        problems.push(format!("no column is {}", names.join(", ")));
    }
    if !unknown.is_empty() {
        let names: Vec<String> = unknown.iter().take(10).map(|name| format!("'{}'", excerpt(name))).collect();
        problems.push(format!(
            "{} {} not a field",
            names.join(", "),
            if names.len() == 1 { "is" } else { "are" }
        ));
    }
    let error = FileError::format(format!("line {line}"), problems.join("; "));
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
    let mut template = vec![RULES_TEMPLATE_INTRO.to_owned()];
    let default_line = |field: &&str| {
        let value = match *field {
            "act" => "transfer",
            "currency" => "EUR",
            "debit_account" => "1001",
            // Where no column tells payments apart, all the rest does.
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
    error.help(template.join("\n\n"))
}

/// Where each field stands.
fn columns(header: &[String], line: u64, rules: &Rules) -> Result<[Option<usize>; FIELDS.len()], FileError> {
    let mut columns = [None; FIELDS.len()];
    let mut unknown: Vec<&str> = Vec::new();
    let line_error = |message: String| FileError::format(format!("line {line}"), message);
    for (index, name) in header.iter().enumerate() {
        let mapped = |exact: bool| {
            let matches_name = |column: &str| if exact { column == name } else { same_name(column, name) };
            rules.csv.columns.iter().find(|(_, column)| matches_name(column)).map(|(field, _)| field.as_str())
        };
        let mapped = mapped(true).or_else(|| mapped(false));
        // Programs leave the column of their row numbers without a name. A field's column is none to be ignored.
        let is_ignored = || rules.csv.ignore.iter().any(|ignored| same_name(ignored, name));
        if name.is_empty() || (mapped.is_none() && is_ignored()) {
            continue;
        }
        let Some(field) = rows::field(mapped.unwrap_or(name)) else {
            unknown.push(name);
            continue;
        };
        if columns[field].replace(index).is_some() {
            return Err(line_error(format!("'{}' stands there twice", FIELDS[field]))
                .help("leave one of the two columns out, or give it another name and list that under csv.ignore in the rules"));
        }
    }
    let is_missing = |(needed, field): (usize, &&str)| {
        let is_needed = ["id", "act", "amount", "currency"].contains(field);
        is_needed && columns[needed].is_none() && rules.default_of(field).is_empty()
    };
    if !unknown.is_empty() || FIELDS.iter().enumerate().any(is_missing) {
        return Err(unmapped_header_error(header, &columns, &unknown, line, rules));
    }
    Ok(columns)
}

/// What is wrong with the table, with its line, and what to do where the rules can help.
fn file_error(error: &TableError) -> FileError {
    match error {
        TableError::Encoding(encoding) => encoding_error(encoding),
        TableError::Columns { .. }
        | TableError::Truncated { .. }
        | TableError::TooLong { .. }
        | TableError::Unreadable { .. } => FileError::format(format!("line {}", error.line()), error.message()),
    }
}

/// A text that is in another encoding than it is read in.
pub(crate) fn encoding_error(error: &EncodingError) -> FileError {
    let (line, likely) = (error.line, error.likely);
    let file_error = FileError::format(format!("line {line}"), TableError::Encoding(*error).message());
    if likely == TextEncoding::UTF_8 {
        return file_error.help("save the file as UTF-8");
    }
    let label = likely.name().to_ascii_lowercase();
    file_error.help(format!("state it in the rules: [csv] encoding = \"{label}\"; or save the file as UTF-8"))
}
