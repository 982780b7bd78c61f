//! Errors in a chart file.

use super::kind::AccountKind;
use fen_book::loan::control::Role;
use fen_tabular::{AmbiguousColumnError, TableError, TomlError};
use std::fmt;
use thiserror::Error;

/// An error in a chart file.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ChartError {
    /// The file is not a valid TOML chart.
    #[error(transparent)]
    Toml(#[from] TomlError),
    /// The file is not valid CSV.
    #[error(transparent)]
    Csv(#[from] TableError),
    /// A name matches several CSV columns.
    #[error(transparent)]
    AmbiguousColumn(#[from] AmbiguousColumnError),
    /// A required CSV column is missing.
    #[error("missing column '{column}': a chart has the columns {}", .expected.join(", "))]
    MissingColumn {
        /// The missing column.
        column: &'static str,
        /// All columns of a chart.
        expected: &'static [&'static str],
    },
    /// A CSV chart has no row for this required setting.
    #[error("{0} is missing: add the row {0},VALUE,setting")]
    MissingSetting(&'static str),
    /// This currency code is unknown.
    #[error("currency: '{0}' is not an ISO 4217 code such as CNY")]
    UnknownCurrency(String),
    /// The start of the fiscal year is not a month.
    #[error("year_begins: specify the first month of the fiscal year, from 1 to 12")]
    InvalidYearStart,
    /// A setting names an account that is not in the chart.
    #[error("{key}: account '{number}' does not exist: specify the number of an account in the chart")]
    UnknownAccount {
        /// The setting.
        key: &'static str,
        /// The account's number.
        number: String,
    },
    /// The account for retained earnings is not an equity account.
    #[error("retained_earnings: account {number} is of kind {}: specify an equity account", .kind.name())]
    RetainedEarningsNotEquity {
        /// The account's number.
        number: String,
        /// The account's kind.
        kind: AccountKind,
    },
    /// The account for retained earnings, which has this number, has no code.
    #[error(
        "retained_earnings: account {0} needs a code that identifies its ledger account: add `codes = [...]`"
    )]
    RetainedEarningsWithoutCode(String),
    /// An account's definition is invalid.
    #[error("line {line}: {error}")]
    InvalidAccount {
        /// The 1-based line of the definition.
        line: usize,
        /// The cause.
        error: ChartAccountError,
    },
}

/// An error in the definition of one chart account.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ChartAccountError {
    /// The number or the name is empty.
    #[error("an account must have a number and a name")]
    Unnamed,
    /// This account kind is unknown.
    #[error(
        "'{0}' is not an account kind: expected one of {kinds}",
        kinds = AccountKind::ALL.map(AccountKind::name).join(", ")
    )]
    UnknownKind(String),
    /// A control role is unknown.
    #[error("'{name}' is not a control role: expected one of {}", .expected.join(", "))]
    UnknownRole {
        /// The name as written.
        name: String,
        /// The valid names.
        expected: Vec<&'static str>,
    },
    /// A product id is malformed.
    #[error("invalid product id: write it as in the product's own file")]
    InvalidProductId,
    /// A CSV cell is not a list of numbers.
    #[error("'{text}' is not a list of {column}: separate numbers with spaces")]
    InvalidList {
        /// The cell's content.
        text: String,
        /// The column's name.
        column: &'static str,
    },
    /// A code is out of range.
    #[error("a code exceeds {}", u16::MAX)]
    CodeTooLarge,
    /// The account lists products but no roles.
    #[error("products are specified without `roles`: list the roles that map to this account")]
    ProductsWithoutRoles,
    /// A role belongs on the income statement and the account on the balance sheet, or the reverse.
    #[error(
        "role {} is of kind {}, but account {number} is of kind {}: map the role to another account",
        .role.name(),
        AccountKind::for_role(*.role).name(),
        .kind.name()
    )]
    RoleKindMismatch {
        /// The role.
        role: Role,
        /// The account's number.
        number: String,
        /// The account's kind.
        kind: AccountKind,
    },
    /// This number, given for overdrawn balances, is not that of a balance sheet account.
    #[error("overdrawn: '{0}' is not a balance sheet account")]
    InvalidOverdraftAccount(String),
    /// The account is defined twice in one branch.
    #[error("account {number} is also defined on line {other_line}: merge them, or specify `branch`")]
    Duplicate {
        /// The account's number.
        number: String,
        /// The line of the other definition.
        other_line: usize,
    },
    /// The account has another name or kind in an earlier definition.
    #[error(
        "account {number} is '{name}', {}, on line {other_line}: name and kind must be the same in all \
         branches",
        .kind.name()
    )]
    BranchMismatch {
        /// The account's number.
        number: String,
        /// The name in the earlier definition.
        name: String,
        /// The kind in the earlier definition.
        kind: AccountKind,
        /// The line of the earlier definition.
        other_line: usize,
    },
    /// A code or role is mapped twice.
    #[error(
        "{key} is already mapped to {other_account} (line {other_line}); remove it from one of the two accounts"
    )]
    AlreadyMapped {
        /// The code or role.
        key: MappingKey,
        /// The title of the other account.
        other_account: String,
        /// The line of the other account.
        other_line: usize,
    },
}

impl ChartAccountError {
    pub(super) fn at_line(self, line: usize) -> ChartError {
        ChartError::InvalidAccount { line, error: self }
    }
}

/// A code or role that a chart maps to an account, as written in the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MappingKey {
    /// An account code.
    Code(u16),
    /// A control role, and the product if the mapping applies to only one.
    Role(Role, Option<u128>),
}

impl fmt::Display for MappingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "code {code}"),
            Self::Role(role, None) => write!(f, "role {}", role.name()),
            Self::Role(role, Some(product)) => write!(f, "role {} of product {product}", role.name()),
        }
    }
}
