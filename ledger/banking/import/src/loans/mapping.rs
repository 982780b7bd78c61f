//! The TOML mapping for a list of loans. Unknown keys are rejected.

use crate::error::{ImportError, MappingError, UsageError};
use crate::mapping::{ContraRule, FileFormat};
use fen_tabular::{AmountFormat, from_toml};
use fen_terms::{Currency, Day};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use uuid::Uuid;

/// A loan mapping as written in the file. Columns are identified by their header names.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(super) struct LoanMapping {
    /// Always `loans`.
    #[serde(rename = "records")]
    _records: String,
    /// Any text chosen by the bank. Event ids are derived from it and the loan's id.
    namespace: String,
    /// The currency's ISO 4217 number.
    pub(super) ledger: u32,
    /// The id of the product in the ledger.
    pub(super) product: u64,
    /// The cut-over: the day at whose end the file was produced.
    #[serde(deserialize_with = "deserialize_day")]
    pub(super) as_of: Day,
    /// The date format, as in `strftime`.
    pub(super) date_format: String,
    /// The decimal separator, for amounts from which it cannot be inferred.
    decimal: Option<char>,
    /// The thousands separator.
    thousands: Option<char>,
    /// The code for borrower accounts that do not exist yet.
    pub(super) account_code: u16,
    /// The format of all files.
    #[serde(default)]
    pub(super) file: FileFormat,
    pub(super) columns: Columns,
    /// The migration account.
    pub(super) contra: ContraRule,
    /// The old system's number of loans.
    pub(super) loan_count: Option<u32>,
    /// The old system's totals of amount columns.
    #[serde(default)]
    pub(super) totals: Columns,
    pub(super) instalments: Option<DetailFile>,
    pub(super) guarantors: Option<DetailFile>,
    pub(super) collateral: Option<DetailFile>,
}

/// A text for each key: the name of its column, or its total.
pub(super) type Columns = BTreeMap<Column, String>;

/// A file with any number of rows for each loan, in the order of the loans.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(super) struct DetailFile {
    /// The path, relative to the mapping.
    pub(super) path: PathBuf,
    pub(super) columns: Columns,
}

/// The key of a column in any of the files. `docs/import.md` describes them.
#[derive(Deserialize, Serialize, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[serde(rename_all = "snake_case")]
pub(super) enum Column {
    Id,
    Account,
    Periods,
    Item,
    PaidOutOn,
    FirstDueOn,
    DueOn,
    OverdueSince,
    AnnualRate,
    Kind,
    // All further columns are amounts.
    Principal,
    Interest,
    Fees,
    Penalties,
    Amount,
    Value,
    Paid,
    OutstandingPrincipal,
    AccruedInterest,
    OverduePrincipal,
    OverdueInterest,
    OverdueFees,
    OverduePenalties,
    PrincipalPaid,
    InterestPaid,
    FeesPaid,
    PenaltiesPaid,
}

impl Column {
    pub(super) const DUE: [Self; 4] = [Self::Principal, Self::Interest, Self::Fees, Self::Penalties];
    pub(super) const PAID: [Self; 4] =
        [Self::PrincipalPaid, Self::InterestPaid, Self::FeesPaid, Self::PenaltiesPaid];
    pub(super) const OVERDUE: [Self; 4] =
        [Self::OverduePrincipal, Self::OverdueInterest, Self::OverdueFees, Self::OverduePenalties];

    pub(super) fn is_amount(self) -> bool {
        self >= Self::Principal
    }

    pub(super) fn is_date(self) -> bool {
        matches!(self, Self::PaidOutOn | Self::FirstDueOn | Self::DueOn | Self::OverdueSince)
    }

    /// Returns whether an empty cell means none. Elsewhere it is more likely a value that got lost.
    pub(super) fn may_be_empty(self) -> bool {
        self >= Self::OverduePrincipal || matches!(self, Self::OverdueSince | Self::Fees | Self::Penalties)
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn deserialize_day<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Day, D::Error> {
    crate::date::read_day(&String::deserialize(deserializer)?, "%Y-%m-%d")
        .map_err(|_| serde::de::Error::custom("as_of: invalid date: use YYYY-MM-DD"))
}

/// Returns whether a mapping declares that its rows are loans.
pub fn is_loan_mapping(text: &str) -> bool {
    let table: Option<toml::Table> = toml::from_str(text).ok();
    table.is_some_and(|table| table.get("records").and_then(toml::Value::as_str) == Some("loans"))
}

impl LoanMapping {
    /// Parses a mapping file. A comparison needs fewer columns than a migration.
    pub(super) fn read(path: &Path, text: &str, is_migration: bool) -> Result<Self, ImportError> {
        let invalid = |error| {
            ImportError::in_file(path, error).with_help("docs/import.md explains every key of a mapping")
        };
        let mut mapping: Self = from_toml(text).map_err(|error| invalid(UsageError::Toml(error)))?;
        mapping.check(is_migration).map_err(|error| invalid(UsageError::Mapping(error)))?;
        for detail in [&mut mapping.instalments, &mut mapping.guarantors, &mut mapping.collateral] {
            *detail = detail.take().filter(|_| is_migration).map(|DetailFile { path: name, columns }| {
                DetailFile { path: path.parent().unwrap_or(path).join(name), columns }
            });
        }
        Ok(mapping)
    }

    fn check(&self, is_migration: bool) -> Result<(), MappingError> {
        use Column as C;
        if self.account_code == 0 || self.contra.code == 0 || self.contra.number == 0 {
            return Err(MappingError::ZeroLoanCode);
        }
        let mut required = vec![C::Id];
        required.extend(self.totals.keys());
        if is_migration {
            required.extend([C::Account, C::PaidOutOn, C::Principal]);
            // Without it, a schedule that lacks rows would pass for that of a loan that was prepaid.
            required.extend(self.instalments.as_ref().map(|_| C::OutstandingPrincipal));
            if self.columns.contains_key(&C::OverduePrincipal) {
                required.extend([C::OutstandingPrincipal, C::OverdueInterest, C::OverdueSince]);
            }
        }
        let terms = [C::Account, C::PaidOutOn, C::Principal, C::Periods, C::AnnualRate, C::FirstDueOn];
        let balances = [C::Paid, C::OutstandingPrincipal, C::AccruedInterest, C::OverdueSince];
        check_keys("columns", &self.columns, &required, &[&terms[..], &balances, &C::OVERDUE].concat())?;
        let details: [(_, _, &[C], &[C]); 3] = [
            (
                "instalments",
                &self.instalments,
                &[C::Id, C::DueOn, C::Principal, C::Interest],
                &[C::DUE, C::PAID].concat(),
            ),
            ("guarantors", &self.guarantors, &[C::Id, C::Account, C::Amount], &[]),
            ("collateral", &self.collateral, &[C::Id, C::Item, C::Kind, C::Value], &[C::Account, C::Amount]),
        ];
        details.into_iter().try_for_each(|(table, detail, required, optional)| {
            detail.as_ref().map_or(Ok(()), |detail| check_keys(table, &detail.columns, required, optional))
        })
    }

    /// Derives the id of one of a loan's events.
    pub(super) fn event_id(&self, loan: i128, event_name: &str) -> u128 {
        let namespace = Uuid::parse_str(&self.namespace)
            .unwrap_or_else(|_| Uuid::new_v5(&Uuid::NAMESPACE_OID, self.namespace.as_bytes()));
        Uuid::new_v5(&namespace, format!("{event_name}\u{1f}{loan}").as_bytes()).as_u128()
    }

    pub(super) fn amount_format(&self) -> AmountFormat {
        let currency = Currency::from_number(self.ledger);
        AmountFormat {
            decimal_separator: self.decimal,
            thousands_separator: self.thousands,
            currency: currency.map(Currency::code),
            ..AmountFormat::with_decimals(currency.map_or(0, Currency::decimals))
        }
    }
}

fn check_keys(
    table: &'static str,
    columns: &Columns,
    required: &[Column],
    optional: &[Column],
) -> Result<(), MappingError> {
    if let Some(missing) = required.iter().find(|key| !columns.contains_key(key)) {
        return Err(MappingError::MissingColumnKey(table, missing.to_string()));
    }
    let unknown = columns.keys().find(|key| !required.contains(key) && !optional.contains(key));
    unknown.map_or(Ok(()), |key| Err(MappingError::UnknownColumnKey(table, key.to_string())))
}
