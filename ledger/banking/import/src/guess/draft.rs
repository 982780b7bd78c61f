//! A draft mapping, inferred from the beginning of a file.

use crate::column_names::{self, ColumnRole, currency_column};
use crate::date::read_date;
use crate::error::{ImportError, InputError, UsageError};
use crate::summary_rows::{SummaryRowKind, summary_kind};
use fen_tabular::{
    AmountFormat, SeparatorDetector, Separators, TableConfig, TableError, TableReader, TextEncoding,
    same_name,
};
use fen_terms::Currency;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::File;
use std::path::Path;

/// The number of rows that are sampled.
const SAMPLE_ROWS_MAX: usize = 20_000;

/// The number of columns that are read even if the header does not name them.
const UNNAMED_COLUMNS_MAX: usize = 64;

/// The date formats that banks use.
const DATE_FORMATS: [&str; 15] = [
    "%Y-%m-%d",
    "%d.%m.%Y",
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d-%m-%Y",
    "%m-%d-%Y",
    "%Y%m%d",
    "%d.%m.%y",
    "%d/%m/%y",
    "%m/%d/%y",
    "%y%m%d",
    "%d %b %Y",
    "%d-%b-%Y",
    "%b %d, %Y",
    "%d %B %Y",
];

/// A mapping inferred from a sample of a file.
pub struct MappingDraft {
    header: Vec<String>,
    sample_rows: Vec<Vec<String>>,
    delimiter: char,
    encoding: Option<TextEncoding>,
    namespace: String,
    date_column: (usize, &'static str),
    amount_columns: AmountColumns,
    separators: Option<Separators>,
    currency: Option<Currency>,
    /// The currency column and its currencies, if it has several.
    currency_column: Option<(usize, BTreeMap<String, Currency>)>,
    warnings: Vec<String>,
}

/// The columns that hold the amounts.
enum AmountColumns {
    Signed(usize),
    /// An amount column and a direction column. `other` holds values that mean neither credit nor debit: such
    /// rows moved no money or need the user's decision.
    WithDirectionColumn {
        amount: usize,
        sign: usize,
        credit: BTreeSet<String>,
        debit: BTreeSet<String>,
        other: BTreeSet<String>,
    },
    TwoColumns {
        credit: usize,
        debit: usize,
    },
}

impl MappingDraft {
    /// Infers a draft from a file. `display_path` is its display name.
    pub fn infer(
        path: &Path,
        display_path: &Path,
        encoding: Option<TextEncoding>,
    ) -> Result<Self, ImportError> {
        let rejection = |cause: InputError| ImportError::in_file(display_path, cause);
        let (table, sample_rows) = read_sample(path, encoding).map_err(|error| {
            let help = matches!(error, TableError::Encoding(_))
                .then(|| "specify its encoding with --encoding".to_owned());
            ImportError { help, ..rejection(InputError::Table(error)) }
        })?;
        let header = table.header().to_vec();
        if header.iter().all(String::is_empty) {
            return Err(rejection(InputError::Empty));
        }
        let missing = |detail: &'static str| {
            rejection(InputError::ColumnNotRecognised(detail)).with_help(format!(
                "write the mapping by hand, following ops/examples/berka.toml; the columns are {}",
                header.join(", ")
            ))
        };
        let mut warnings = Vec::new();
        let date_column =
            detect_date(&header, &sample_rows, &mut warnings).ok_or_else(|| missing("the date"))?;
        let amount =
            AmountColumns::infer_from_rows(&header, &sample_rows).ok_or_else(|| missing("the amount"))?;
        let mut seen = SeparatorDetector::default();
        let amount_columns = amount.columns();
        for cell in sample_rows.iter().flat_map(|row| amount_columns.iter().map(|column| &row[*column])) {
            seen.observe(cell);
        }
        let separators = seen.separators().unwrap_or_default();
        let stem = display_path.file_stem().map_or_default(|stem| stem.to_string_lossy().into_owned());
        warnings.extend(amount.ambiguous_sign_warning(&header, &sample_rows));
        warnings.extend(amount.duplicate_name_warning(&header));
        let mut draft = Self {
            delimiter: char::from(table.delimiter()),
            encoding,
            namespace: stem,
            currency: None,
            currency_column: None,
            header,
            sample_rows,
            date_column,
            amount_columns: amount,
            separators,
            warnings,
        };
        draft.currency = draft.detect_currency();
        draft.detect_currency_column();
        if let (None, Some(column)) =
            (draft.own_account_column(), draft.find_fully_populated_column(ColumnRole::Account))
        {
            let name = &draft.header[column];
            draft.warnings.push(format!(
                "the accounts in column {name} may be those of payers and payees: set the customer's \
                 own account under [account]"
            ));
        }
        Ok(draft)
    }

    /// Returns the points that the user must review.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns whether the file gives no indication of its currency.
    pub fn is_currency_unknown(&self) -> bool {
        self.currency.is_none() && self.currency_column.is_none()
    }

    /// Uses the currency column, if it contains several currencies.
    fn detect_currency_column(&mut self) {
        let Some(column) = currency_column(&self.header).filter(|_| self.currency.is_none()) else {
            return;
        };
        let values: BTreeSet<&str> =
            self.sample_rows.iter().map(|row| row[column].as_str()).filter(|code| !code.is_empty()).collect();
        if values.is_empty() {
            return;
        }
        let (name, list) = (&self.header[column], values.iter().copied().collect::<Vec<_>>().join(", "));
        let code = |value: &&str| Some(((*value).to_owned(), Currency::from_code(&value.to_uppercase())?));
        let known: Option<BTreeMap<String, Currency>> = values.iter().map(code).collect();
        let decimals = |known: &BTreeMap<String, Currency>| {
            known.values().map(|currency| currency.decimals()).collect::<BTreeSet<_>>().len()
        };
        let Some(known) = known.filter(|known| decimals(known) == 1) else {
            self.warnings.push(format!(
                "column {name} contains {list}: import each currency with its own mapping, and \
                 exclude the others with [[skip]]"
            ));
            return;
        };
        if self.own_account_column().is_none() {
            self.warnings.push(format!(
                "column {name} contains {list}, but an account has one currency: exclude the other \
                 currencies with [[skip]], and import them with a mapping for a separate account"
            ));
        }
        self.currency_column = Some((column, known));
    }

    /// Sets the currency from its alphabetic code.
    pub fn set_currency(&mut self, code: &str) -> Result<(), ImportError> {
        self.currency = Currency::from_code(&code.to_ascii_uppercase());
        let unknown_currency = || ImportError::new(UsageError::Currency(code.to_owned()));
        self.currency.map(|_| ()).ok_or_else(unknown_currency)
    }

    /// Returns the currency that all rows share, or the one in the amount column's heading.
    fn detect_currency(&self) -> Option<Currency> {
        let in_heading = || {
            let names = self.amount_columns.columns().into_iter().map(|column| &self.header[column]);
            let mut tokens =
                names.flat_map(|name| name.split(|character: char| !character.is_ascii_alphabetic()));
            tokens.find_map(Currency::from_code)
        };
        let column = column_names::candidate_columns(ColumnRole::Currency, &self.header).into_iter().next();
        let Some(column) = column else { return in_heading() };
        let codes: BTreeSet<&str> =
            self.sample_rows.iter().map(|row| row[column].as_str()).filter(|code| !code.is_empty()).collect();
        let mut codes = codes.into_iter().map(Currency::from_code);
        codes.next().flatten().filter(|_| codes.next().is_none())
    }

    /// Returns how the mapping refers to a column: by name, or by number if the name is empty or duplicated.
    fn column_reference(&self, column: usize) -> String {
        let name = &self.header[column];
        if name.is_empty() || self.header.iter().filter(|other| *other == name).count() > 1 {
            return (column + 1).to_string();
        }
        toml::Value::String(name.clone()).to_string()
    }

    /// Returns the first column with this role that has a value in every row.
    fn find_fully_populated_column(&self, role: ColumnRole) -> Option<usize> {
        let is_filled = |column: &usize| self.sample_rows.iter().all(|row| !row[*column].is_empty());
        column_names::candidate_columns(role, &self.header).into_iter().find(is_filled)
    }

    /// Returns the column with the customer's own account. If the file names payers and payees, accounts that
    /// vary by row are theirs.
    fn own_account_column(&self) -> Option<usize> {
        let column = self.find_fully_populated_column(ColumnRole::Account)?;
        let accounts: BTreeSet<&str> = self.sample_rows.iter().map(|row| row[column].as_str()).collect();
        let has_party_columns = self.header.iter().any(|name| column_names::is_counterparty_column(name));
        // A file with a different account in every row is unlikely to be one customer's statement.
        let is_varied = accounts.len() * 2 > self.sample_rows.len() && self.sample_rows.len() > 1;
        let is_own = column_names::is_own_account_column(&self.header[column])
            || !has_party_columns && !is_varied
            || accounts.len() == 1 && self.sample_rows.len() > 1;
        is_own.then_some(column)
    }

    /// Returns the key columns: the bank's reference number if it is unique, otherwise the columns that
    /// distinguish most payments.
    fn key_columns(&self) -> Vec<usize> {
        let is_unique = |column: &usize| {
            let values: BTreeSet<&str> = self.sample_rows.iter().map(|row| row[*column].as_str()).collect();
            values.len() == self.sample_rows.len() && !values.contains("")
        };
        if let Some(reference) =
            column_names::candidate_columns(ColumnRole::RowKey, &self.header).into_iter().find(is_unique)
        {
            return vec![reference];
        }
        let account = self.own_account_column();
        let text = column_names::candidate_columns(ColumnRole::Description, &self.header).into_iter();
        [self.date_column.0]
            .into_iter()
            .chain(account)
            .chain(self.amount_columns.columns())
            .chain(text)
            .collect()
    }

    /// Renders the mapping, with a comment on each part that may need changing.
    pub fn render_mapping(&self) -> String {
        let mut out = String::new();
        self.write(&mut out).expect("writing to a string cannot fail");
        out
    }

    fn write(&self, out: &mut String) -> std::fmt::Result {
        let quoted = |text: &str| toml::Value::String(text.to_owned()).to_string();
        let key: Vec<String> =
            self.key_columns().into_iter().map(|column| self.column_reference(column)).collect();
        writeln!(out, "# Proposed by `fen import --guess`. Every key is explained in docs/import.md.")?;
        writeln!(
            out,
            "# Keep the same for all exports of this bank: rows are identified by it and by the key \
             columns."
        )?;
        writeln!(out, "namespace = {}\nkey = [{}]", quoted(&self.namespace), key.join(", "))?;
        let balance = column_names::candidate_columns(ColumnRole::Balance, &self.header).into_iter().next();
        if balance.is_some() {
            writeln!(out, "order = \"by running balance\"")?;
        }
        writeln!(out, "\n[file]\ndelimiter = {}", quoted(&self.delimiter.to_string()))?;
        if let Some(encoding) = self.encoding {
            writeln!(out, "encoding = {}", quoted(&encoding.name().to_lowercase()))?;
        }
        match (self.currency, &self.currency_column) {
            (Some(currency), _) => writeln!(out, "\n[ledger]\nnumber = {} # {currency}", currency.number())?,
            (None, Some((column, known))) => {
                let values = known
                    .iter()
                    .map(|(value, currency)| format!("{} = {}", quoted(value), currency.number()));
                let values = values.collect::<Vec<_>>().join(", ");
                writeln!(
                    out,
                    "\n[ledger]\ncolumn = {}\nvalues = {{ {values} }}",
                    self.column_reference(*column)
                )?;
            }
            (None, None) => {
                writeln!(out, "\n[ledger]\nnumber = 0 # CHECK: the ISO 4217 number of the currency")?;
            }
        }
        writeln!(
            out,
            "\n[date]\ncolumn = {}\nformat = {}",
            self.column_reference(self.date_column.0),
            quoted(self.date_column.1)
        )?;
        self.write_amount(out)?;
        match self.own_account_column() {
            Some(column) => writeln!(out, "\n[account]\ncolumn = {}", self.column_reference(column))?,
            None => writeln!(
                out,
                "\n[account]\nname = {} # CHECK: the account's number",
                quoted(&self.namespace)
            )?,
        }
        writeln!(
            out,
            "id = \"derived\" # or \"number\", if the number is the account's id in the ledger\ncode = 1"
        )?;
        writeln!(out, "\n# The other side of every row: an internal account of the bank.")?;
        writeln!(out, "[[contra]]\nname = \"other banks\"\nnumber = 1\ncode = 100\n\n[[code]]\nnumber = 1")?;
        if let Some(column) = balance {
            writeln!(
                out,
                "\n[balance]\ncolumn = {}\nopening = \"from the first row\"",
                self.column_reference(column)
            )?;
        }
        if let Some(column) =
            column_names::candidate_columns(ColumnRole::Fee, &self.header).into_iter().next()
        {
            writeln!(out, "\n[fee]\ncolumn = {}", self.column_reference(column))?;
        }
        self.write_skip_rules(out)
    }

    fn write_amount(&self, out: &mut String) -> std::fmt::Result {
        writeln!(out, "\n[amount]")?;
        match &self.amount_columns {
            AmountColumns::Signed(column) | AmountColumns::WithDirectionColumn { amount: column, .. } => {
                writeln!(out, "column = {}", self.column_reference(*column))?;
            }
            AmountColumns::TwoColumns { credit, debit } => {
                writeln!(
                    out,
                    "credit_column = {}\ndebit_column = {}",
                    self.column_reference(*credit),
                    self.column_reference(*debit)
                )?;
            }
        }
        let currencies = self.currency_column.iter().flat_map(|(_, known)| known.values());
        let decimals = self.currency.iter().chain(currencies).map(|currency| currency.decimals()).next();
        writeln!(out, "decimals = {}", decimals.unwrap_or(2))?;
        if let Some(Separators { decimal, thousands }) = self.separators {
            writeln!(out, "decimal = \"{decimal}\"\nthousands = \"{thousands}\"")?;
        }
        if let AmountColumns::WithDirectionColumn { sign, credit, debit, other, .. } = &self.amount_columns {
            let list = |values: &BTreeSet<String>| {
                let values: Vec<String> =
                    values.iter().map(|value| toml::Value::String(value.clone()).to_string()).collect();
                values.join(", ")
            };
            writeln!(out, "\n[amount.sign]\ncolumn = {}", self.column_reference(*sign))?;
            let lists: Vec<String> = [credit, debit].map(list).into();
            let check = if credit.is_empty()
                || debit.is_empty()
                || other.iter().any(|word| !column_names::is_neutral_indicator(word))
            {
                " # CHECK: which values mean credit and which debit"
            } else {
                ""
            };
            writeln!(out, "credit = [{}]\ndebit = [{}]{check}", lists[0], lists[1])?;
        }
        Ok(())
    }

    /// Writes rules that skip rows which were reversed, are still pending or moved no money.
    fn write_skip_rules(&self, out: &mut String) -> std::fmt::Result {
        if let AmountColumns::WithDirectionColumn { sign, other, .. } = &self.amount_columns {
            let neutral = other.iter().filter(|word| column_names::is_neutral_indicator(word));
            let neutral: Vec<String> =
                neutral.map(|word| toml::Value::String(word.clone()).to_string()).collect();
            if !neutral.is_empty() {
                let name = self.column_reference(*sign);
                let key = if name.starts_with(|first: char| first.is_ascii_digit()) {
                    format!("\"{name}\"")
                } else {
                    name
                };
                writeln!(out, "\n[[skip]] # CHECK: rows that moved no money in this account")?;
                writeln!(out, "when = {{ {key} = [{}] }}", neutral.join(", "))?;
            }
        }
        let states = column_names::candidate_columns(ColumnRole::TransactionStatus, &self.header);
        for column in 0..self.header.len() {
            let values: BTreeSet<&str> = self.sample_rows.iter().map(|row| row[column].as_str()).collect();
            let is_skipped = |value: &&str| {
                column_names::is_pending(value)
                    || states.contains(&column) && column_names::is_not_executed(value)
            };
            let mut skipped: Vec<&str> = values.iter().copied().filter(is_skipped).collect();
            // The next export may have pending rows even if this one has none.
            skipped.extend(values.iter().filter_map(|value| column_names::pending_status_for_booked(value)));
            skipped.sort_unstable();
            skipped.dedup_by_key(|value| value.to_lowercase());
            if !skipped.is_empty() {
                let values: Vec<String> = skipped
                    .into_iter()
                    .map(|value| toml::Value::String(value.to_owned()).to_string())
                    .collect();
                writeln!(
                    out,
                    "\n[[skip]]\nwhen = {{ {} = [{}] }}",
                    self.column_reference(column),
                    values.join(", ")
                )?;
            }
        }
        Ok(())
    }
}

impl AmountColumns {
    fn infer_from_rows(header: &[String], rows: &[Vec<String>]) -> Option<Self> {
        let first = |role| column_names::candidate_columns(role, header).into_iter().next();
        if let (Some(credit), Some(debit)) = (first(ColumnRole::Credit), first(ColumnRole::Debit)) {
            return Some(Self::TwoColumns { credit, debit });
        }
        let amount = first(ColumnRole::Amount)?;
        // Signed amounts need no direction column.
        if rows.iter().any(|row| is_negative(&row[amount])) {
            return Some(Self::Signed(amount));
        }
        let by_sign = |sign: usize| {
            let values: BTreeSet<String> = rows.iter().map(|row| row[sign].clone()).collect();
            let (direction_count, other): (BTreeSet<String>, _) =
                values.into_iter().partition(|value| column_names::is_credit(value).is_some());
            let (credit, debit) =
                direction_count.into_iter().partition(|value| column_names::is_credit(value) == Some(true));
            Self::WithDirectionColumn { amount, sign, credit, debit, other }
        };
        let candidates = column_names::candidate_columns(ColumnRole::DebitCreditIndicator, header)
            .into_iter()
            .chain(0..header.len());
        // Choose the column with the most direction values, even if it has no header.
        let direction_count =
            |sign: &usize| rows.iter().filter(|row| column_names::is_credit(&row[*sign]).is_some()).count();
        let sign_columns = column_names::candidate_columns(ColumnRole::DebitCreditIndicator, header);
        let is_confident = |sign: &usize| {
            let direction_count = direction_count(sign);
            direction_count > 0 && (direction_count == rows.len() || sign_columns.contains(sign))
        };
        candidates
            .filter(is_confident)
            .max_by_key(|sign| (direction_count(sign), std::cmp::Reverse(*sign)))
            .map(by_sign)
            .or(Some(Self::Signed(amount)))
    }

    /// Returns a warning if another column has the same name as an amount column.
    fn duplicate_name_warning(&self, header: &[String]) -> Option<String> {
        let duplicate = self
            .columns()
            .into_iter()
            .find(|column| header.iter().filter(|name| same_name(name, &header[*column])).count() > 1)?;
        let positions = (0..header.len()).filter(|index| same_name(&header[*index], &header[duplicate]));
        let positions: Vec<String> = positions.map(|index| (index + 1).to_string()).collect();
        let (name, positions) = (&header[duplicate], positions.join(" and "));
        Some(format!("columns {positions} are both named {name}: check which one has the booked amount"))
    }

    /// Returns a warning if the direction of the amounts is ambiguous.
    fn ambiguous_sign_warning(&self, header: &[String], rows: &[Vec<String>]) -> Option<String> {
        match self {
            Self::Signed(amount) if rows.len() > 1 && !rows.iter().any(|row| is_negative(&row[*amount])) => {
                Some(format!(
                    "no amount in column {} is negative: if another column gives the direction, set \
                     it under [amount.sign]",
                    header[*amount]
                ))
            }
            Self::WithDirectionColumn { sign, other, .. } if !other.is_empty() => {
                let values: Vec<&str> = other.iter().take(5).map(String::as_str).collect();
                Some(format!(
                    "column {} contains {}, which may mean neither credit nor debit: check \
                     [amount.sign] and [[skip]]",
                    header[*sign],
                    values.join(", ")
                ))
            }
            Self::Signed(_) | Self::WithDirectionColumn { .. } | Self::TwoColumns { .. } => None,
        }
    }

    fn columns(&self) -> Vec<usize> {
        match self {
            Self::Signed(column) | Self::WithDirectionColumn { amount: column, .. } => vec![*column],
            Self::TwoColumns { credit, debit } => vec![*credit, *debit],
        }
    }
}

/// Returns whether an amount is itself marked as a debit.
fn is_negative(amount: &str) -> bool {
    let marks = AmountFormat { allows_cr_dr_suffix: true, ..AmountFormat::with_decimals(2) };
    let comma = AmountFormat { decimal_separator: Some(','), thousands_separator: Some('.'), ..marks };
    marks.read(amount).or_else(|_| comma.read(amount)).is_ok_and(|minor| minor < 0)
}

/// Returns the date column and the format that matches all its rows.
fn detect_date(
    header: &[String],
    rows: &[Vec<String>],
    warnings: &mut Vec<String>,
) -> Option<(usize, &'static str)> {
    for column in column_names::candidate_columns(ColumnRole::Date, header) {
        let dates: BTreeSet<&str> = rows.iter().map(|row| row[column].as_str()).collect();
        let fits = |format: &&&str| {
            !dates.is_empty() && dates.iter().all(|detect_date| read_date(detect_date, format).is_ok())
        };
        let fitting: Vec<&&str> = DATE_FORMATS.iter().filter(fits).collect();
        if let [first, others @ ..] = &fitting[..] {
            if let Some(other) = others.first() {
                warnings.push(format!(
                    "the dates match both {first} and {other}: set the bank's format in date.format"
                ));
            }
            return Some((column, first));
        }
    }
    None
}

type ColumnSample = (TableReader<File>, Vec<Vec<String>>);

/// Returns the table and its first rows, omitting leading and trailing lines without a date.
fn read_sample(path: &Path, encoding: Option<TextEncoding>) -> Result<ColumnSample, TableError> {
    let file =
        File::open(path).map_err(|error| TableError::Unreadable { line: 1, message: error.to_string() })?;
    let form = TableConfig {
        encoding,
        expected_column_names: column_names::all_column_names(),
        numbered_column_count: UNNAMED_COLUMNS_MAX,
        allow_short_rows: true,
        ..TableConfig::default()
    };
    let mut table = TableReader::open(file, &form)?;
    let dates = column_names::candidate_columns(ColumnRole::Date, table.header());
    let width = table.header().len();
    let mut rows = Vec::new();
    while rows.len() < SAMPLE_ROWS_MAX {
        match table.next_row() {
            Ok(None) => break,
            Ok(Some(row)) => {
                let is_balance =
                    row.cells().filter_map(summary_kind).any(|kind| kind != SummaryRowKind::Total);
                let has_day = || dates.iter().any(|column| row.cell(*column).chars().any(char::is_numeric));
                if !is_balance && has_day() {
                    rows.push((0..width).map(|column| row.cell(column).to_owned()).collect());
                }
            }
            Err(TableError::TooManyCells { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok((table, rows))
}
