//! The TOML mapping for a list of loans. Unknown keys are rejected.

use crate::error::ImportError;
use crate::mapping::{ContraRule, FileFormat};
use fen_tabular::{AmbiguousColumnError, TableReader, from_toml};
use serde::Deserialize;
use std::io::Read;
use std::path::Path;
use uuid::Uuid;

/// A loan mapping as written in the file. Columns are identified by their header names.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoanMapping {
    /// Always `loans`.
    #[serde(rename = "records")]
    _records: String,
    /// Any text chosen by the bank. Event ids are derived from it and the loan's id.
    namespace: String,
    /// The currency's ISO 4217 number.
    pub(crate) ledger: u32,
    /// The id of the product in the ledger.
    pub(crate) product: u64,
    /// The day at whose end the file was produced, such as `2026-11-30`.
    pub(crate) as_of: String,
    /// The date format, as in `strftime`.
    pub(crate) date_format: String,
    /// The decimal separator, for amounts from which it cannot be inferred.
    pub(crate) decimal: Option<char>,
    /// The thousands separator.
    pub(crate) thousands: Option<char>,
    /// The code for borrower accounts that do not exist yet.
    pub(crate) account_code: u16,
    /// The file format.
    #[serde(default)]
    pub(crate) file: FileFormat,
    /// The column of each field.
    columns: Columns,
    /// The bank's own account that absorbs the principal and funds the repayments.
    pub(crate) contra: ContraRule,
}

#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
struct Columns {
    id: String,
    account: String,
    #[serde(rename = "paid_out_on")]
    disbursed_on: String,
    principal: String,
    /// The total paid on the loan: principal, interest and fees.
    #[serde(rename = "paid")]
    total_repaid: Option<String>,
    annual_rate: Option<String>,
    periods: Option<String>,
    first_due_on: Option<String>,
}

/// The resolved column indexes.
pub(super) struct ColumnIndexes {
    pub(super) id: usize,
    pub(super) account: usize,
    pub(super) date: usize,
    pub(super) amount: usize,
    pub(super) total_repaid: Option<usize>,
    pub(super) annual_rate: Option<usize>,
    pub(super) periods: Option<usize>,
    pub(super) first_due_on: Option<usize>,
}

/// The reason why a column of the mapping cannot be found in the file.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoanColumnError {
    #[error("columns: there is no column \"{0}\"")]
    NotFound(String),
    #[error(transparent)]
    Ambiguous(AmbiguousColumnError),
}

/// Returns whether a mapping declares that its rows are loans.
pub fn is_loan_mapping(text: &str) -> bool {
    let table: Option<toml::Table> = toml::from_str(text).ok();
    table.is_some_and(|table| table.get("records").and_then(toml::Value::as_str) == Some("loans"))
}

impl LoanMapping {
    /// Reads a mapping file.
    pub(crate) fn read(path: &Path, text: &str) -> Result<Self, ImportError> {
        let invalid = |message: String| ImportError::usage(format!("{}: {message}", path.display()));
        let mapping: Self = from_toml(text).map_err(|error| {
            invalid(error.to_string()).with_help("docs/import.md explains every key of a mapping")
        })?;
        if crate::date::read_date(&mapping.as_of, "%Y-%m-%d").is_err() {
            return Err(invalid(format!("as_of: invalid date '{}': use YYYY-MM-DD", mapping.as_of)));
        }
        if mapping.account_code == 0 || mapping.contra.code == 0 || mapping.contra.number == 0 {
            return Err(invalid("account_code, contra: codes and numbers must not be 0".to_owned()));
        }
        Ok(mapping)
    }

    pub(super) fn id_namespace(&self) -> Uuid {
        Uuid::parse_str(&self.namespace)
            .unwrap_or_else(|_| Uuid::new_v5(&Uuid::NAMESPACE_OID, self.namespace.as_bytes()))
    }

    pub(super) fn column_names(&self) -> Vec<String> {
        let Columns {
            id,
            account,
            disbursed_on,
            principal,
            total_repaid,
            annual_rate,
            periods,
            first_due_on,
        } = &self.columns;
        let optional = [total_repaid, annual_rate, periods, first_due_on].into_iter().flatten();
        [id, account, disbursed_on, principal].into_iter().chain(optional).cloned().collect()
    }
}

impl ColumnIndexes {
    pub(super) fn resolve_columns<R: Read>(
        mapping: &LoanMapping,
        table: &TableReader<R>,
    ) -> Result<Self, LoanColumnError> {
        let index_of = |name: &String| {
            let found = table.find_column(name).map_err(LoanColumnError::Ambiguous)?;
            found.ok_or_else(|| LoanColumnError::NotFound(name.clone()))
        };
        let optional_index = |name: &Option<String>| name.as_ref().map(index_of).transpose();
        let columns = &mapping.columns;
        Ok(Self {
            id: index_of(&columns.id)?,
            account: index_of(&columns.account)?,
            date: index_of(&columns.disbursed_on)?,
            amount: index_of(&columns.principal)?,
            total_repaid: optional_index(&columns.total_repaid)?,
            annual_rate: optional_index(&columns.annual_rate)?,
            periods: optional_index(&columns.periods)?,
            first_due_on: optional_index(&columns.first_due_on)?,
        })
    }
}
