//! The mapping file: what a bank's CSV looks like and what its columns mean, in TOML.
//!
//! Every key that is not known is refused, so a misspelt rule is never silently without effect.
//! A mapping holds no code: rules are lists of column values, the first that fits decides.

use crate::exit::Failure;
use fen_tabular::{TextEncoding, from_toml};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use uuid::Uuid;

/// A mapping as it is written. The example that comes with Fen, `ops/examples/berka.toml`, has each key explained.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mapping {
    /// What a row is.
    #[serde(default)]
    pub(crate) records: ImportedKind,
    /// Ids of transfers are derived from this and the row's key; a UUID, or any text of the bank's own.
    pub(crate) namespace: String,
    /// The columns that together name a row for ever.
    pub(crate) key: Vec<Column>,
    /// How the rows of one account follow each other within a day.
    #[serde(default)]
    pub(crate) order: RowOrder,
    /// The file's outer form.
    #[serde(default)]
    pub(crate) file: FileFormat,
    /// Currency.
    pub(crate) ledger: LedgerRule,
    /// The day of a row.
    pub(crate) date: DateRule,
    /// How much, and in which direction; for transfers.
    pub(crate) amount: Option<AmountRule>,
    /// The customer's account.
    pub(crate) account: AccountRule,
    /// The bank's own accounts: on the other side of transfers; with a list of accounts, opened before it.
    #[serde(default)]
    pub(crate) contra: Vec<ContraRule>,
    /// The reason of the transfer; for accounts, the account's code where it is not the same for all.
    #[serde(default)]
    pub(crate) code: Vec<CodeRule>,
    /// What is kept beside the transfer for look-ups.
    #[serde(default)]
    pub(crate) user_data: UserDataRule,
    /// The balance that the source printed after the row.
    pub(crate) balance: Option<BalanceRule>,
    /// What the bank took for the row, in a column of its own.
    pub(crate) fee: Option<FeeRule>,
    /// Rows that moved no money: reverted, declined, still pending.
    #[serde(default)]
    pub(crate) skip: Vec<SkipRule>,
    /// Whether rows with the same key are several payments.
    pub(crate) equal_rows: Option<EqualRows>,
}

/// What the bank took for a row: a transfer of its own, which debits the account.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct FeeRule {
    /// Where it stands; empty and 0 are none.
    pub(crate) column: Column,
    /// The name of the `[[contra]]` rule that it goes to; the row's own where none is stated.
    pub(crate) contra: Option<String>,
    /// Its code; the row's own where none is stated.
    pub(crate) code: Option<u16>,
}

/// Rows that are passed over.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct SkipRule {
    /// Column values that such a row has.
    pub(crate) when: Condition,
}

/// Whether rows with the same key are several payments.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EqualRows {
    /// Two coffees on one day: the first, the second.
    #[serde(rename = "are several payments")]
    Several,
    /// A number of the bank's own came twice: the second row is left out and named.
    #[serde(rename = "are one payment")]
    One,
}

/// What a minus means beside a word or a column that tells the direction.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MinusMeaning {
    /// The same again: a withdrawal is printed as -400.00 in the column of debits.
    #[serde(rename = "repeats the direction")]
    Repeats,
    /// The contrary: -400.00 in the column of debits gives money back.
    #[serde(rename = "reverses the row")]
    Reverses,
}

/// What a row is.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ImportedKind {
    /// A debit or credit of a customer's account.
    #[default]
    Transfers,
    /// An account, opened on its date.
    Accounts,
}

/// A column, by its name in the header or by its number, counted from 1.
#[derive(Deserialize, Clone, PartialEq, Eq, Debug)]
#[serde(untagged)]
pub(crate) enum Column {
    /// Counted from 1.
    Number(usize),
    /// As in the header.
    Name(String),
}

impl std::fmt::Display for Column {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Name(name) => write!(f, "\"{name}\""),
        }
    }
}

/// How the rows of one account follow each other within a day.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum RowOrder {
    /// As they stand in the file.
    #[default]
    #[serde(rename = "as in the file")]
    AsInTheFile,
    /// In the order that keeps the printed balance running.
    #[serde(rename = "by running balance")]
    ByRunningBalance,
}

/// The file's outer form; what is not stated is told from the file.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct FileFormat {
    /// Between columns; one character.
    pub(crate) delimiter: Option<char>,
    /// Around texts; one character.
    pub(crate) quote: char,
    /// How bytes are letters, by any name that the encoding has.
    pub(crate) encoding: Option<String>,
    /// Whether the first line names the columns.
    pub(crate) header: bool,
}

impl Default for FileFormat {
    fn default() -> Self {
        Self { delimiter: None, quote: '"', encoding: None, header: true }
    }
}

impl FileFormat {
    /// The encoding that is stated.
    pub(crate) fn encoding(&self) -> Option<TextEncoding> {
        self.encoding.as_deref().and_then(TextEncoding::from_label)
    }
}

/// Which ledger a row belongs to: one for the whole file, or by the values of a column.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct LedgerRule {
    /// The ISO 4217 number of the file's only currency.
    pub(crate) number: Option<u32>,
    /// Where the row's currency stands.
    pub(crate) column: Option<Column>,
    /// What stands there, and its ISO 4217 number.
    #[serde(default)]
    pub(crate) values: BTreeMap<String, u32>,
}

/// The day of a row.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct DateRule {
    /// Where it stands.
    pub(crate) column: Column,
    /// As in `strftime`: `%Y-%m-%d`, `%d.%m.%Y`, `%y%m%d` (69-99 are of the last century).
    pub(crate) format: String,
}

/// How figures are written, and which way they move.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct AmountRule {
    /// Where the amount stands.
    pub(crate) column: Option<Column>,
    /// Instead of `column`: where amounts stand that credit the account.
    pub(crate) credit_column: Option<Column>,
    /// Instead of `column`: where amounts stand that debit the account.
    pub(crate) debit_column: Option<Column>,
    /// How many digits of the minor unit there are.
    pub(crate) decimals: u8,
    /// `.` or `,`; told from the file where it is not stated.
    pub(crate) decimal: Option<char>,
    /// What may stand between thousands.
    pub(crate) thousands: Option<char>,
    /// Whether CR and DR beside an amount tell its direction.
    #[serde(default)]
    pub(crate) marks: bool,
    /// What a minus means where a word or a column tells the direction; told from the file where it is not stated.
    pub(crate) minus: Option<MinusMeaning>,
    /// Which way, where the amount does not say it by its own sign.
    pub(crate) sign: Option<SignRule>,
}

/// Which way an amount moves, by the values of a column.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignRule {
    /// Where to look.
    pub(crate) column: Column,
    /// Values that credit the account.
    pub(crate) credit: Vec<String>,
    /// Values that debit the account.
    pub(crate) debit: Vec<String>,
}

/// The customer's account.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct AccountRule {
    /// Where its name stands.
    pub(crate) column: Option<Column>,
    /// Its name, where all rows of the file are of one account and no column says so.
    pub(crate) name: Option<String>,
    /// How its name becomes an id; derived where it is not stated, unless the name looks like a number that was spelt anew.
    pub(crate) id: Option<AccountNaming>,
    /// Its code in the bank's chart.
    pub(crate) code: u16,
    /// Account flags, by their names in `fen exec`; none lets the balance be negative.
    #[serde(default)]
    pub(crate) flags: Vec<String>,
}

/// How an account's name becomes an id.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AccountNaming {
    /// It is a number, and the id.
    Number,
    /// The id is derived from it and the namespace.
    Derived,
}

/// One of the bank's own accounts, and the rows whose other side it is.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct ContraRule {
    /// For people.
    pub(crate) name: String,
    /// Its number among the bank's own accounts of the ledger.
    pub(crate) number: u32,
    /// Its code in the bank's chart.
    pub(crate) code: u16,
    /// Column values that it takes; empty takes every row.
    #[serde(default)]
    pub(crate) when: Condition,
}

/// A reason, and the rows that have it.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct CodeRule {
    /// The transfer's code.
    pub(crate) number: u16,
    /// Column values that it takes; empty takes every row.
    #[serde(default)]
    pub(crate) when: Condition,
}

/// For each column named, the values of which one must stand there.
pub(crate) type Condition = BTreeMap<String, Vec<String>>;

/// What is kept beside the transfer for look-ups.
#[derive(Deserialize, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct UserDataRule {
    /// A column of whole numbers, kept in `user_data_128`.
    #[serde(rename = "number_128")]
    pub(crate) wide: Option<Column>,
    /// A column of whole numbers, kept in `user_data_64`.
    #[serde(rename = "number_64")]
    pub(crate) long: Option<Column>,
    /// A column of whole numbers, kept in `user_data_32`.
    #[serde(rename = "number_32")]
    pub(crate) short: Option<Column>,
}

/// The balance that the source printed after the row.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct BalanceRule {
    /// Where it stands; an empty cell is not checked.
    pub(crate) column: Column,
    /// The source's own rounding of what it prints, as an amount: differences up to it are counted apart.
    pub(crate) rounding: Option<String>,
    /// What an account has before its first row.
    #[serde(default)]
    pub(crate) opening: OpeningRule,
}

/// What an account has before its first row.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum OpeningRule {
    /// Nothing: the file begins with the account.
    #[default]
    #[serde(rename = "zero")]
    Zero,
    /// What its first row leads one to think: the file begins later.
    #[serde(rename = "from the first row")]
    FromTheFirstRow,
}

impl AmountRule {
    fn check(&self) -> Result<(), String> {
        match (&self.column, &self.credit_column, &self.debit_column) {
            (Some(_), None, None) => {}
            (None, Some(_), Some(_)) if self.sign.is_none() => {}
            _ => {
                return Err("amount: give either column (and sign), or credit_column and debit_column".into());
            }
        }
        if self.decimals > 18 {
            return Err("amount.decimals: at most 18".into());
        }
        if self.decimal.is_some_and(|decimal| !matches!(decimal, '.' | ',')) {
            return Err("amount.decimal: must be \".\" or \",\"".into());
        }
        if self
            .thousands
            .is_some_and(|thousands| thousands.is_alphanumeric() || Some(thousands) == self.decimal)
        {
            return Err("amount: decimal and thousands must be different characters and no digits".into());
        }
        Ok(())
    }
}

impl Mapping {
    /// Reads a mapping file; `text` is also needed by the caller, for the import's fingerprint.
    pub(crate) fn read(path: &Path, text: &str) -> Result<Self, Failure> {
        let mapping: Self = from_toml(text).map_err(|error| {
            Failure::usage(format!("{}: {error}", path.display()))
                .help("ops/examples/berka.toml explains every key of a mapping")
        })?;
        mapping.check().map_err(|message| Failure::usage(format!("{}: {message}", path.display())))?;
        Ok(mapping)
    }

    /// What the types cannot say.
    fn check(&self) -> Result<(), String> {
        if self.key.is_empty() {
            return Err("key: names no column; name the columns that tell a row from every other".into());
        }
        if !self.file.delimiter.unwrap_or(',').is_ascii() || !self.file.quote.is_ascii() {
            return Err("file: delimiter and quote must be ASCII characters".into());
        }
        if let (Some(label), None) = (&self.file.encoding, self.file.encoding()) {
            return Err(format!(
                "file.encoding: unknown encoding '{label}': use utf-8, windows-1252, gb18030 or another name of the WHATWG's list"
            ));
        }
        let ledger = &self.ledger;
        match (ledger.number, &ledger.column) {
            (Some(0), _) => return Err("ledger.number: must not be 0".into()),
            (Some(_), None) if ledger.values.is_empty() => {}
            (None, Some(_))
                if !ledger.values.is_empty() && ledger.values.values().all(|number| *number > 0) => {}
            _ => return Err("ledger: give either number, or column and values (none of them 0)".into()),
        }
        if self.account.column.is_some()
            == self.account.name.as_ref().is_some_and(|name| !name.trim().is_empty())
        {
            return Err("account: give either column or name".into());
        }
        if self.skip.iter().any(|rule| rule.when.is_empty()) {
            return Err("skip.when: names no column, and would pass over every row".into());
        }
        let fee_code = self.fee.as_ref().and_then(|fee| fee.code);
        if self.account.code == 0 || fee_code == Some(0) || self.code.iter().any(|rule| rule.number == 0) {
            return Err("code, account.code: no code may be 0".into());
        }
        match (self.records, &self.amount) {
            (ImportedKind::Transfers, Some(amount)) => {
                amount.check()?;
                self.check_transfers()
            }
            (ImportedKind::Transfers, None) => Err("amount: is missing".into()),
            (ImportedKind::Accounts, None) if self.balance.is_none() => self.check_contra(),
            (ImportedKind::Accounts, _) => Err("amount, balance: rows that are accounts have none".into()),
        }
    }

    fn check_transfers(&self) -> Result<(), String> {
        self.check_contra()?;
        if self.contra.is_empty() {
            return Err("contra: needs at least one rule".into());
        }
        if self.code.is_empty() {
            return Err("code: needs at least one rule".into());
        }
        if let Some(name) = self.fee.as_ref().and_then(|fee| fee.contra.as_ref())
            && !self.contra.iter().any(|rule| rule.name == *name)
        {
            return Err(format!("fee.contra: no `[[contra]]` rule is named '{name}'"));
        }
        if self.order == RowOrder::ByRunningBalance && self.balance.is_none() {
            return Err("order: \"by running balance\" needs a [balance] column".into());
        }
        Ok(())
    }

    fn check_contra(&self) -> Result<(), String> {
        let is_valid = |rule: &ContraRule| rule.code > 0 && rule.number > 0;
        if self.contra.iter().all(is_valid) {
            Ok(())
        } else {
            Err("contra: number and code must not be 0".into())
        }
    }

    /// Whether rows with one key are told apart: where it has an amount in it, nothing in the row is a number of the
    /// bank's own, and two equal payments are real.
    pub(crate) fn distinguishes_equal_rows(&self) -> bool {
        let Some(amount) = &self.amount else { return false };
        let balance = self.balance.as_ref().map(|rule| &rule.column);
        let amount_columns =
            [amount.column.as_ref(), amount.credit_column.as_ref(), amount.debit_column.as_ref(), balance];
        let key_has_amount = || self.key.iter().any(|column| amount_columns.contains(&Some(column)));
        self.equal_rows.map_or_else(key_has_amount, |specified| specified == EqualRows::Several)
    }

    /// The columns of all keys but the rules'.
    fn columns(&self) -> Vec<&Column> {
        let mut columns: Vec<&Column> = self.key.iter().collect();
        columns.push(&self.date.column);
        columns.extend(self.account.column.as_ref());
        columns.extend(self.ledger.column.as_ref());
        if let Some(amount) = &self.amount {
            columns
                .extend([&amount.column, &amount.credit_column, &amount.debit_column].into_iter().flatten());
            columns.extend(amount.sign.as_ref().map(|sign| &sign.column));
        }
        columns.extend(self.balance.as_ref().map(|rule| &rule.column));
        columns.extend(self.fee.as_ref().map(|rule| &rule.column));
        columns.extend(
            [&self.user_data.wide, &self.user_data.long, &self.user_data.short].into_iter().flatten(),
        );
        columns
    }

    /// The columns that rules go by, as they are written.
    fn condition_columns(&self) -> impl Iterator<Item = &String> {
        let conditions = self.contra.iter().map(|rule| &rule.when).chain(self.code.iter().map(|rule| &rule.when));
        conditions.chain(self.skip.iter().map(|rule| &rule.when)).flat_map(BTreeMap::keys)
    }

    /// The last column that is given by its number; 0 where none is.
    pub(crate) fn max_column_number(&self) -> usize {
        let numbers = self.columns().into_iter().map(|column| match column {
            Column::Number(number) => *number,
            Column::Name(_) => 0,
        });
        numbers.chain(self.condition_columns().filter_map(|name| name.parse().ok())).max().unwrap_or(0)
    }

    /// All columns that are named, by which the header is found.
    pub(crate) fn column_names(&self) -> Vec<String> {
        let named = self.columns().into_iter().filter_map(|column| match column {
            Column::Name(name) => Some(name.clone()),
            Column::Number(_) => None,
        });
        let condition_columns = self.condition_columns().filter(|name| name.parse::<usize>().is_err()).cloned();
        let mut names: Vec<String> = named.chain(condition_columns).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// The namespace of the derived ids.
    pub(crate) fn namespace(&self) -> Uuid {
        Uuid::parse_str(&self.namespace)
            .unwrap_or_else(|_| Uuid::new_v5(&Uuid::NAMESPACE_OID, self.namespace.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Mapping, String> {
        Mapping::read(Path::new("map.toml"), text).map_err(|failure| failure.to_string())
    }

    const EXAMPLE: &str = include_str!("../../../examples/berka.toml");

    #[test]
    fn bundled_example_is_valid() {
        let mapping = read(EXAMPLE).unwrap();
        assert_eq!(mapping.order, RowOrder::ByRunningBalance);
    }

    #[test]
    fn errors_name_the_invalid_key() {
        let without = |line: &str| EXAMPLE.replace(line, "");
        assert!(read(&without("namespace = \"pkdd99-berka\"")).unwrap_err().contains("namespace"));
        assert!(read(&format!("colour = 1\n{EXAMPLE}")).unwrap_err().contains("colour"));
        assert!(read(&EXAMPLE.replace("number = 203", "number = 0")).unwrap_err().contains("ledger.number"));
        assert!(read("namespace = ").unwrap_err().starts_with("map.toml: TOML parse error at line 1"));
    }
}
