//! The TOML mapping file, which describes the format of a bank's CSV and the meaning of its columns.
//!
//! Unknown keys are rejected, so a misspelt rule is never silently ignored. A mapping contains no code: rules
//! are lists of column values, and the first match applies.

use crate::error::{ImportError, MappingError, UsageError};
use fen_tabular::{TextEncoding, from_toml, read_document_file};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use uuid::Uuid;

/// A mapping as written in the file. The bundled example, `ops/examples/berka.toml`, explains every key.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mapping {
    /// The kind of record that each row represents.
    #[serde(default)]
    #[serde(rename = "records")]
    pub(crate) record_kind: ImportedKind,
    /// A UUID, or any text chosen by the bank. Transfer ids are derived from it and the row's key.
    pub(crate) namespace: String,
    /// The columns that together identify a row permanently.
    pub(crate) key: Vec<ColumnRef>,
    /// The order of one account's rows within a day.
    #[serde(default)]
    pub(crate) order: RowOrder,
    /// The file format.
    #[serde(default)]
    pub(crate) file: FileFormat,
    /// The currency.
    pub(crate) ledger: LedgerRule,
    /// The date of a row.
    pub(crate) date: DateRule,
    /// The amount and its direction, for transfers.
    pub(crate) amount: Option<AmountRule>,
    /// The customer's account.
    pub(crate) account: AccountRule,
    /// The bank's own accounts. They are the other side of transfers, or are opened before a list of
    /// accounts.
    #[serde(default)]
    pub(crate) contra: Vec<ContraRule>,
    /// The transfer's reason code. For accounts, the account's code, if it is not the same for all.
    #[serde(default)]
    pub(crate) code: Vec<CodeRule>,
    /// Values stored with the transfer for lookups.
    #[serde(default)]
    pub(crate) user_data: UserDataRule,
    /// The running balance that the source printed after the row.
    pub(crate) balance: Option<BalanceRule>,
    /// The bank's fee for the row, in a separate column.
    pub(crate) fee: Option<FeeRule>,
    /// Rows that moved no money: reversed, declined or still pending.
    #[serde(default)]
    pub(crate) skip: Vec<SkipRule>,
    /// Columns that are not checked for a pending status, another currency, rounded numbers, the label of a
    /// balance or total, or single running balances that differ.
    #[serde(default)]
    pub(crate) unchecked: Vec<ColumnRef>,
    /// Whether rows with the same key are separate payments.
    #[serde(rename = "equal_rows")]
    pub(crate) duplicate_key_policy: Option<EqualRows>,
}

/// The bank's fee for a row, posted as a separate transfer that debits the account.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct FeeRule {
    /// The fee's column. An empty cell or 0 means no fee.
    pub(crate) column: ColumnRef,
    /// The name of the `[[contra]]` rule that receives the fee. Defaults to the row's own.
    pub(crate) contra: Option<String>,
    /// The fee's code. Defaults to the row's own.
    pub(crate) code: Option<u16>,
}

/// A rule for rows to skip.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct SkipRule {
    /// The column values that such a row has.
    pub(crate) when: RowCondition,
}

/// Whether rows with the same key are separate payments.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EqualRows {
    /// They are separate payments, such as two coffees on one day.
    #[serde(rename = "are several payments")]
    SeparatePayments,
    /// They are duplicates of one bank reference. The second row is omitted and reported.
    #[serde(rename = "are one payment")]
    SamePayment,
}

/// The meaning of a minus sign when a word or a column already gives the direction.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MinusMeaning {
    /// It repeats the direction: a withdrawal is printed as -400.00 in the debit column.
    #[serde(rename = "repeats the direction")]
    ConfirmsDirection,
    /// It reverses the direction: -400.00 in the debit column is a refund.
    #[serde(rename = "reverses the row")]
    ReversesDirection,
}

/// The kind of record that each row represents.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
#[serde(rename_all = "lowercase")]
pub enum ImportedKind {
    /// A debit or credit of a customer's account.
    #[default]
    Transfers,
    /// An account, opened on its date.
    Accounts,
}

/// A column, identified by its header name or its 1-based number.
#[derive(Deserialize, Clone, PartialEq, Eq, Debug, derive_more::Display)]
#[serde(untagged)]
pub(crate) enum ColumnRef {
    /// The 1-based column number.
    #[display("{_0}")]
    Number(usize),
    /// The name in the header.
    #[display("\"{_0}\"")]
    Name(String),
}

/// The order of one account's rows within a day.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum RowOrder {
    /// File order.
    #[default]
    #[serde(rename = "as in the file")]
    AsInTheFile,
    /// The order that is consistent with the printed running balance.
    #[serde(rename = "by running balance")]
    ByRunningBalance,
}

/// The file format. Anything not specified is detected from the file.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct FileFormat {
    /// The column delimiter, one character.
    pub(crate) delimiter: Option<char>,
    /// The quote character.
    pub(crate) quote: char,
    /// The text encoding, under any of its labels.
    pub(crate) encoding: Option<String>,
    /// Whether the first line contains the column names.
    pub(crate) header: bool,
}

impl Default for FileFormat {
    fn default() -> Self {
        Self { delimiter: None, quote: '"', encoding: None, header: true }
    }
}

impl FileFormat {
    /// Returns the specified encoding, if any.
    pub(crate) fn encoding(&self) -> Option<TextEncoding> {
        self.encoding.as_deref().and_then(TextEncoding::from_label)
    }
}

/// The ledger of a row: either fixed for the entire file or selected by the values of a column.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct LedgerRule {
    /// The ISO 4217 number of the file's only currency.
    pub(crate) number: Option<u32>,
    /// The column that contains the row's currency.
    pub(crate) column: Option<ColumnRef>,
    /// The ISO 4217 number for each value of that column.
    #[serde(default)]
    pub(crate) values: BTreeMap<String, u32>,
}

/// The date of a row.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct DateRule {
    /// The date column.
    pub(crate) column: ColumnRef,
    /// The format, as in `strftime`: `%Y-%m-%d`, `%d.%m.%Y`, `%y%m%d` (69-99 are in the last century).
    pub(crate) format: String,
}

/// The format and direction of amounts.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct AmountRule {
    /// The amount column.
    pub(crate) column: Option<ColumnRef>,
    /// Instead of `column`: the column of amounts that credit the account.
    pub(crate) credit_column: Option<ColumnRef>,
    /// Instead of `column`: the column of amounts that debit the account.
    pub(crate) debit_column: Option<ColumnRef>,
    /// The number of decimal places of the minor unit.
    pub(crate) decimals: u8,
    /// The decimal separator, `.` or `,`. Detected from the file if not specified.
    pub(crate) decimal: Option<char>,
    /// The optional thousands separator.
    pub(crate) thousands: Option<char>,
    /// Whether CR and DR next to an amount give its direction.
    #[serde(default)]
    #[serde(rename = "marks")]
    pub(crate) has_cr_dr_suffix: bool,
    /// The meaning of a minus sign when a word or a column gives the direction. Detected from the file if not
    /// specified.
    pub(crate) minus: Option<MinusMeaning>,
    /// The direction, for amounts that have no sign of their own.
    pub(crate) sign: Option<SignRule>,
}

/// The direction of an amount, selected by the values of a column.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignRule {
    /// The column that gives the direction.
    pub(crate) column: ColumnRef,
    /// Values that credit the account.
    pub(crate) credit: Vec<String>,
    /// Values that debit the account.
    pub(crate) debit: Vec<String>,
}

/// The customer's account.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct AccountRule {
    /// The column that contains the account's name.
    pub(crate) column: Option<ColumnRef>,
    /// The account's name, if all rows belong to one account and no column identifies it.
    pub(crate) name: Option<String>,
    /// How the name is converted to an id. Defaults to a derived id, unless the name looks like a reformatted
    /// number.
    pub(crate) id: Option<AccountNaming>,
    /// The account's code in the chart of accounts.
    pub(crate) code: u16,
    /// Account flags, under their names in `fen exec`. Without any, the balance may be negative.
    #[serde(default)]
    pub(crate) flags: Vec<String>,
}

/// How an account's name is converted to an id.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AccountNaming {
    /// The name is a number and is used as the id.
    Number,
    /// The id is derived from the name and the namespace.
    Derived,
}

/// One of the bank's own accounts, and the rows for which it is the other side.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct ContraRule {
    /// A human-readable name.
    pub(crate) name: String,
    /// The account's number among the bank's own accounts in the ledger.
    pub(crate) number: u32,
    /// The account's code in the chart of accounts.
    pub(crate) code: u16,
    /// The column values that the rule matches. Empty matches every row.
    #[serde(default)]
    pub(crate) when: RowCondition,
}

/// A reason code and the rows to which it applies.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct CodeRule {
    /// The transfer's code.
    pub(crate) number: u16,
    /// The column values that the rule matches. Empty matches every row.
    #[serde(default)]
    pub(crate) when: RowCondition,
}

/// A row condition: each listed column must contain one of the given values.
pub(crate) type RowCondition = BTreeMap<String, Vec<String>>;

/// Values stored with the transfer for lookups.
#[derive(Deserialize, Default, Debug)]
#[serde(deny_unknown_fields, default)]
#[allow(clippy::struct_field_names, reason = "the fields are named after the keys of the mapping file")]
pub(crate) struct UserDataRule {
    /// A column of integers, stored in `user_data_128`.
    pub(crate) number_128: Option<ColumnRef>,
    /// A column of integers, stored in `user_data_64`.
    pub(crate) number_64: Option<ColumnRef>,
    /// A column of integers, stored in `user_data_32`.
    pub(crate) number_32: Option<ColumnRef>,
}

/// The running balance that the source printed after the row.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct BalanceRule {
    /// The balance column. Empty cells are not checked.
    pub(crate) column: ColumnRef,
    /// The source's rounding tolerance, as an amount. Differences up to it are counted separately.
    pub(crate) rounding: Option<String>,
    /// An account's balance before its first row.
    #[serde(default)]
    pub(crate) opening: OpeningRule,
}

/// An account's balance before its first row.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum OpeningRule {
    /// Zero: the file covers the account from its opening.
    #[default]
    #[serde(rename = "zero")]
    Zero,
    /// The balance implied by its first row: the file starts later.
    #[serde(rename = "from the first row")]
    FromTheFirstRow,
}

impl AmountRule {
    fn validate(&self) -> Result<(), MappingError> {
        match (&self.column, &self.credit_column, &self.debit_column) {
            (Some(_), None, None) => {}
            (None, Some(_), Some(_)) if self.sign.is_none() => {}
            _ => {
                return Err(MappingError::InvalidAmountColumns);
            }
        }
        if self.decimals > 18 {
            return Err(MappingError::TooManyDecimals);
        }
        if self.decimal.is_some_and(|decimal| !matches!(decimal, '.' | ',')) {
            return Err(MappingError::InvalidDecimalSeparator);
        }
        if self
            .thousands
            .is_some_and(|thousands| thousands.is_alphanumeric() || Some(thousands) == self.decimal)
        {
            return Err(MappingError::InvalidThousandsSeparator);
        }
        Ok(())
    }
}

impl Mapping {
    /// Parses a mapping file. The caller passes `text` because it also needs it for the import's fingerprint.
    pub(crate) fn read(path: &Path, text: &str) -> Result<Self, ImportError> {
        let mapping: Self = from_toml(text).map_err(|error| {
            ImportError::in_file(path, UsageError::Toml(error))
                .with_help("ops/examples/berka.toml explains every key of a mapping")
        })?;
        mapping.check().map_err(|error| ImportError::in_file(path, UsageError::Mapping(error)))?;
        Ok(mapping)
    }

    /// Validates the constraints that the types cannot express.
    fn check(&self) -> Result<(), MappingError> {
        if self.key.is_empty() {
            return Err(MappingError::EmptyKey);
        }
        if !self.file.delimiter.unwrap_or(',').is_ascii() || !self.file.quote.is_ascii() {
            return Err(MappingError::NonAsciiDelimiter);
        }
        if let (Some(label), None) = (&self.file.encoding, self.file.encoding()) {
            return Err(MappingError::UnknownEncoding(label.clone()));
        }
        let ledger = &self.ledger;
        match (ledger.number, &ledger.column) {
            (Some(0), _) => return Err(MappingError::ZeroLedger),
            (Some(_), None) if ledger.values.is_empty() => {}
            (None, Some(_))
                if !ledger.values.is_empty() && ledger.values.values().all(|number| *number > 0) => {}
            _ => return Err(MappingError::InvalidLedger),
        }
        if self.account.column.is_some()
            == self.account.name.as_ref().is_some_and(|name| !name.trim().is_empty())
        {
            return Err(MappingError::InvalidAccount);
        }
        if self.skip.iter().any(|rule| rule.when.is_empty()) {
            return Err(MappingError::EmptySkipRule);
        }
        let fee_code = self.fee.as_ref().and_then(|fee| fee.code);
        if self.account.code == 0 || fee_code == Some(0) || self.code.iter().any(|rule| rule.number == 0) {
            return Err(MappingError::ZeroCode);
        }
        match (self.record_kind, &self.amount) {
            (ImportedKind::Transfers, Some(amount)) => {
                amount.validate()?;
                self.check_transfers()
            }
            (ImportedKind::Transfers, None) => Err(MappingError::MissingAmount),
            (ImportedKind::Accounts, None) if self.balance.is_none() => self.check_contra_rules(),
            (ImportedKind::Accounts, _) => Err(MappingError::AmountForAccounts),
        }
    }

    fn check_transfers(&self) -> Result<(), MappingError> {
        self.check_contra_rules()?;
        if self.contra.is_empty() {
            return Err(MappingError::NoContraRule);
        }
        if self.code.is_empty() {
            return Err(MappingError::NoCodeRule);
        }
        if let Some(name) = self.fee.as_ref().and_then(|fee| fee.contra.as_ref())
            && !self.contra.iter().any(|rule| rule.name == *name)
        {
            return Err(MappingError::UnknownFeeContra(name.clone()));
        }
        if self.order == RowOrder::ByRunningBalance && self.balance.is_none() {
            return Err(MappingError::OrderWithoutBalance);
        }
        Ok(())
    }

    fn check_contra_rules(&self) -> Result<(), MappingError> {
        let is_valid = |rule: &ContraRule| rule.code > 0 && rule.number > 0;
        if self.contra.iter().all(is_valid) { Ok(()) } else { Err(MappingError::ZeroContra) }
    }

    /// Returns whether rows with the same key are separate payments. By default they are if the key includes
    /// an amount: the row then has no bank reference, and two identical payments can be genuine.
    pub(crate) fn keeps_identical_rows(&self) -> bool {
        let Some(amount) = &self.amount else { return false };
        let balance = self.balance.as_ref().map(|rule| &rule.column);
        let amount_columns =
            [amount.column.as_ref(), amount.credit_column.as_ref(), amount.debit_column.as_ref(), balance];
        let key_has_amount = || self.key.iter().any(|column| amount_columns.contains(&Some(column)));
        self.duplicate_key_policy
            .map_or_else(key_has_amount, |specified| specified == EqualRows::SeparatePayments)
    }

    /// Returns the columns referenced by all mapping keys except the rule conditions.
    fn referenced_columns(&self) -> Vec<&ColumnRef> {
        let mut columns: Vec<&ColumnRef> = self.key.iter().chain(&self.unchecked).collect();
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
            [&self.user_data.number_128, &self.user_data.number_64, &self.user_data.number_32]
                .into_iter()
                .flatten(),
        );
        columns
    }

    /// Returns the columns referenced by rule conditions, as written.
    fn condition_columns(&self) -> impl Iterator<Item = &String> {
        let conditions =
            self.contra.iter().map(|rule| &rule.when).chain(self.code.iter().map(|rule| &rule.when));
        conditions.chain(self.skip.iter().map(|rule| &rule.when)).flat_map(BTreeMap::keys)
    }

    /// Returns the highest column that is referenced by number, or 0 if there is none.
    pub(crate) fn max_column_number(&self) -> usize {
        let numbers = self.referenced_columns().into_iter().map(|column| match column {
            ColumnRef::Number(number) => *number,
            ColumnRef::Name(_) => 0,
        });
        numbers.chain(self.condition_columns().filter_map(|name| name.parse().ok())).max().unwrap_or(0)
    }

    /// Returns all columns that are referenced by name. They are used to find the header.
    pub(crate) fn column_names(&self) -> Vec<String> {
        let named = self.referenced_columns().into_iter().filter_map(|column| match column {
            ColumnRef::Name(name) => Some(name.clone()),
            ColumnRef::Number(_) => None,
        });
        let condition_columns =
            self.condition_columns().filter(|name| name.parse::<usize>().is_err()).cloned();
        let mut names: Vec<String> = named.chain(condition_columns).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns the namespace for derived ids.
    pub(crate) fn id_namespace(&self) -> Uuid {
        Uuid::parse_str(&self.namespace)
            .unwrap_or_else(|_| Uuid::new_v5(&Uuid::NAMESPACE_OID, self.namespace.as_bytes()))
    }
}

/// Reads a mapping file.
pub fn read_mapping(map: &Path) -> Result<String, ImportError> {
    read_document_file(map).map_err(|error| ImportError::unreadable(map, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Mapping, String> {
        Mapping::read(Path::new("map.toml"), text).map_err(|failure| failure.to_string())
    }

    const EXAMPLE_MAPPING: &str = include_str!("../../../../ops/examples/berka.toml");

    #[test]
    fn bundled_example_is_valid() {
        let mapping = read(EXAMPLE_MAPPING).unwrap();
        assert_eq!(mapping.order, RowOrder::ByRunningBalance);
    }

    #[test]
    fn errors_name_the_invalid_key() {
        let without = |line: &str| EXAMPLE_MAPPING.replace(line, "");
        assert!(read(&without("namespace = \"pkdd99-berka\"")).unwrap_err().contains("namespace"));
        assert!(read(&format!("colour = 1\n{EXAMPLE_MAPPING}")).unwrap_err().contains("colour"));
        assert!(
            read(&EXAMPLE_MAPPING.replace("number = 203", "number = 0"))
                .unwrap_err()
                .contains("ledger.number")
        );
        assert!(read("namespace = ").unwrap_err().starts_with("map.toml: TOML parse error at line 1"));
    }
}
