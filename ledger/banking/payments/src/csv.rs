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

use crate::figure::{AmountSigns, shown};
use crate::item::{Block, FilePiece, Format, Item, ItemSource, Sum};
use crate::reason::{FileFault, ItemFault, Reason};
use crate::rows::{self, FIELDS, FieldRow};
use crate::rules::Rules;
use column::ColumnSigns;
use fen_tabular::{
    EncodingFault, SignsSeen, Table, TableFault, TableForm, TextEncoding, is_called_total, same_name,
};
use std::collections::VecDeque;
use std::io::Read;

/// The longest row.
const ROW_BYTES_MAX: usize = 64 << 10;

/// Rows that are looked at for what they show of the others: the decimal sign, the order of day and month, rounded numbers.
const ROWS_AHEAD: usize = 1_024;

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
    signs: AmountSigns,
    column: ColumnSigns,
    /// Rows that were read already.
    ahead: VecDeque<Cells>,
    /// What the rows so far come to.
    sum: Sum,
    next: CsvNext,
}

impl<'a, R: Read> CsvFile<'a, R> {
    /// Reads the header.
    ///
    /// # Errors
    /// Where it names a column twice, or one that means nothing, or leaves out what every item needs.
    pub fn open(file: R, rules: &'a Rules) -> Result<Self, FileFault> {
        let byte = |character: char| u8::try_from(character).unwrap_or(b',');
        let names = FIELDS.iter().flat_map(|field| [(*field).to_owned(), field.replace('_', " ")]);
        let form = TableForm {
            encoding: rules.encoding(),
            // A comma is what rules have that say nothing: the file tells another.
            delimiter: Some(byte(rules.csv.delimiter)).filter(|delimiter| *delimiter != b','),
            quote: byte(rules.csv.quote),
            columns: names.chain(rules.csv.columns.values().cloned()).collect(),
            row_bytes_max: ROW_BYTES_MAX,
            ..TableForm::default()
        };
        let table = Table::open(file, &form).map_err(|fault| file_fault(&fault))?;
        let columns = columns(table.header(), table.header_line().max(1), rules)?;
        let mut file = Self {
            table,
            rules,
            columns,
            defaults: rows::defaults(rules),
            signs: rules.csv.signs(),
            column: ColumnSigns::stated(rules.csv.dates),
            ahead: VecDeque::new(),
            sum: Sum::default(),
            next: CsvNext::Head,
        };
        file.look_ahead()?;
        Ok(file)
    }

    /// Tells from the first rows what the rules don't state: beside `12,50`, `1.250` is more than a thousand.
    fn look_ahead(&mut self) -> Result<(), FileFault> {
        let amount = FIELDS.iter().position(|field| *field == "amount").unwrap_or_default();
        let mut seen = SignsSeen::default();
        while self.ahead.len() < ROWS_AHEAD
            && let Some(cells) = self.read()?
        {
            seen.look(unquoted(&cells.1[amount]));
            self.column.look(&cells.1);
            self.ahead.push_back(cells);
        }
        // Where some have a point and others a comma, each is read by itself, and what is doubtful is refused.
        if let (true, Ok(Some(signs))) = (self.signs == AmountSigns::default(), seen.signs()) {
            self.signs = AmountSigns { decimal: Some(signs.decimal), thousands: Some(signs.thousands) };
        }
        Ok(())
    }

    fn read(&mut self) -> Result<Option<Cells>, FileFault> {
        let Some(row) = self.table.next_row().map_err(|fault| file_fault(&fault))? else { return Ok(None) };
        let cell = |column: Option<usize>| column.map_or("", |column| row.cell(column)).to_owned();
        Ok(Some((row.line(), self.columns.map(cell))))
    }

    fn row(&mut self) -> Result<Option<FilePiece>, FileFault> {
        loop {
            let cells = match self.ahead.pop_front() {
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
            if let Some(fault) = self.column.doubt(&cells, line) {
                return Err(fault);
            }
            let mut item = rows::item(&row, self.rules, self.signs, self.column.order());
            if let Some(fault) = self.column.rounded(&cells) {
                item.fault = Some(Box::new(fault));
            }
            if is_called_total(&cells[0]) {
                let what = "it calls itself a total: give it another id if it is a payment";
                item.note(ItemFault::new(Reason::Narrative, what));
            }
            if !self.is_total(&cells, &item, line)? {
                self.sum = self.sum.plus(item.control()).unwrap_or(self.sum);
                return Ok(Some(FilePiece::Item(item)));
            }
        }
    }

    /// Whether a row has the sum of those before it instead of a payment.
    fn is_total(&self, cells: &[String; FIELDS.len()], item: &Item, line: u64) -> Result<bool, FileFault> {
        let [id, _, _, loan_id, product_id, debit, credit, amount, ..] = cells;
        if [loan_id, product_id, debit, credit].into_iter().any(|cell| !cell.is_empty()) {
            return Ok(false);
        }
        let is_called_so = is_called_total(id);
        if !is_called_so && !id.is_empty() {
            return Ok(false);
        }
        let total = self.signs.sum(amount).unwrap_or_else(|| item.control());
        if total == self.sum {
            return Ok(true);
        }
        if is_called_so && !amount.is_empty() {
            let what = format!("the total says {}, the rows above come to {}", shown(amount), self.sum);
            return Err(FileFault::of(Reason::ControlSumWrong, format!("line {line}"), what));
        }
        Ok(is_called_so)
    }
}

impl<R: Read> ItemSource for CsvFile<'_, R> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        match self.next {
            CsvNext::Head => {
                self.next = CsvNext::Block;
                Ok(Some(FilePiece::Head(Box::default())))
            }
            CsvNext::Block => {
                self.next = CsvNext::Rows;
                Ok(Some(FilePiece::Block(Box::<Block>::default())))
            }
            CsvNext::Rows => self.row(),
        }
    }

    fn format(&self) -> Format {
        Format::Csv
    }
}

/// What people call the columns of a list of payments, folded; the field of each.
const WORDS: [(&str, &[&str]); 6] = [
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
const TEMPLATE: &str = "rules say what every item has in common, and what the columns mean: save these lines as rules.toml, correct them, and add --rules rules.toml";

/// Why a header that means little here is refused: all that is missing, all that is not known, and rules to begin with.
fn unmapped(
    header: &[String],
    columns: &[Option<usize>; FIELDS.len()],
    unknown: &[&str],
    line: u64,
    rules: &Rules,
) -> FileFault {
    let is_missing = |field: &&&str| {
        let place = FIELDS.iter().position(|known| known == *field).unwrap_or_default();
        columns[place].is_none() && rules.default_of(field).is_empty()
    };
    let has_loans = columns[3].is_some() || columns[4].is_some();
    let needed = ["id", "act", "debit_account", "credit_account", "amount", "currency"];
    let missing: Vec<&str> = needed
        .iter()
        .filter(is_missing)
        .filter(|field| !has_loans || !field.ends_with("account"))
        .copied()
        .collect();
    let mut told = Vec::new();
    if !missing.is_empty() {
        let names: Vec<String> = missing.iter().map(|field| format!("'{field}'")).collect();
        told.push(format!("no column is {}", names.join(", ")));
    }
    if !unknown.is_empty() {
        let names: Vec<String> = unknown.iter().take(10).map(|name| format!("'{}'", shown(name))).collect();
        told.push(format!(
            "{} {} not a field",
            names.join(", "),
            if names.len() == 1 { "is" } else { "are" }
        ));
    }
    let fault = FileFault::format(format!("line {line}"), told.join("; "));
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let (mut named, mut left) = (Vec::new(), missing);
    let mut ignored: Vec<&str> = unknown.to_vec();
    for (field, words) in WORDS {
        let is_it = |name: &&str| words.iter().any(|word| same_name(word, name));
        let wanted = left.contains(&field) || ["creditor_name", "remittance"].contains(&field);
        if let Some(name) = header
            .iter()
            .map(String::as_str)
            .find(|name| ignored.contains(name) && is_it(name))
            .filter(|_| wanted)
        {
            named.push(format!("\n{field} = {}", quoted(name)));
            left.retain(|missing| *missing != field);
            ignored.retain(|other| *other != name);
        }
    }
    let mut template = vec![TEMPLATE.to_owned()];
    let every = |field: &&str| {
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
    let all: Vec<String> = left.iter().filter_map(every).collect();
    left.retain(|field| every(field).is_none());
    if !all.is_empty() {
        template.push(format!("[every]{}", all.concat()));
    }
    let ignored: Vec<String> = ignored.iter().map(|name| quoted(name)).collect();
    if !ignored.is_empty() {
        template.push(format!("[csv]\nignore = [{}]", ignored.join(", ")));
    }
    named.extend(left.iter().map(|field| format!("\n{field} = \"the name of its column\"")));
    if !named.is_empty() {
        template.push(format!("[csv.columns]{}", named.concat()));
    }
    fault.help(template.join("\n\n"))
}

/// Where each field stands.
fn columns(header: &[String], line: u64, rules: &Rules) -> Result<[Option<usize>; FIELDS.len()], FileFault> {
    let mut columns = [None; FIELDS.len()];
    let mut unknown: Vec<&str> = Vec::new();
    let wrong = |what: String| FileFault::format(format!("line {line}"), what);
    for (place, name) in header.iter().enumerate() {
        let mapped = |exact: bool| {
            let is_it = |column: &str| if exact { column == name } else { same_name(column, name) };
            rules.csv.columns.iter().find(|(_, column)| is_it(column)).map(|(field, _)| field.as_str())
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
        if columns[field].replace(place).is_some() {
            return Err(wrong(format!("'{}' stands there twice", FIELDS[field]))
                .help("leave one of the two columns out, or give it another name and list that under csv.ignore in the rules"));
        }
    }
    let is_missing = |(needed, field): (usize, &&str)| {
        let is_needed = ["id", "act", "amount", "currency"].contains(field);
        is_needed && columns[needed].is_none() && rules.default_of(field).is_empty()
    };
    if !unknown.is_empty() || FIELDS.iter().enumerate().any(is_missing) {
        return Err(unmapped(header, &columns, &unknown, line, rules));
    }
    Ok(columns)
}

/// What is wrong with the table, with its line, and what to do where the rules can help.
fn file_fault(fault: &TableFault) -> FileFault {
    match fault {
        TableFault::Encoding(encoding) => encoding_fault(encoding),
        TableFault::Columns { .. }
        | TableFault::CutOff { .. }
        | TableFault::TooLong { .. }
        | TableFault::Unreadable { .. } => FileFault::format(format!("line {}", fault.line()), fault.what()),
    }
}

/// A text that is in another encoding than it is read in.
pub(crate) fn encoding_fault(fault: &EncodingFault) -> FileFault {
    let (line, likely) = (fault.line, fault.likely);
    let told = FileFault::format(format!("line {line}"), TableFault::Encoding(*fault).what());
    if likely == TextEncoding::UTF_8 {
        return told.help("save the file as UTF-8");
    }
    let label = likely.name().to_ascii_lowercase();
    told.help(format!("state it in the rules: [csv] encoding = \"{label}\"; or save the file as UTF-8"))
}
