//! Resolves a mapping's columns against a file's header, and evaluates the rules that depend on their values.

use crate::error::{ColumnError, UsageError};
use crate::mapping::{ColumnRef, Mapping, RowCondition};
use fen_tabular::{TableReader, TableRow, canonical_name};
use std::borrow::Cow;
use std::io::Read;

/// The resolved column indexes and rules.
pub(super) struct ColumnIndexes {
    pub(super) key: Vec<usize>,
    pub(super) date: usize,
    pub(super) amount: Option<AmountColumns>,
    pub(super) account: Option<usize>,
    pub(super) ledger: Option<usize>,
    pub(super) contra_rules: RuleMatcher,
    pub(super) code_rules: RuleMatcher,
    pub(super) skip_rules: RuleMatcher,
    pub(super) user_data: [Option<usize>; 3],
    pub(super) balance: Option<usize>,
    pub(super) fee: Option<usize>,
    pub(super) unchecked: Vec<usize>,
}

/// The amount's column and the source of its direction.
pub(super) enum AmountColumns {
    Signed(usize),
    WithDirectionColumn(usize, usize),
    TwoColumns { credit: usize, debit: usize },
}

impl AmountColumns {
    /// Returns the columns that contain amounts.
    pub(super) fn columns(&self) -> Vec<usize> {
        match self {
            Self::Signed(column) | Self::WithDirectionColumn(column, _) => vec![*column],
            Self::TwoColumns { credit, debit } => vec![*credit, *debit],
        }
    }
}

/// Rules given as lists of column values; the first match applies. Values are compared in normalised form,
/// but if some differ only in spelling, each matches the rows that have exactly that spelling.
pub(super) struct RuleMatcher {
    columns: Vec<usize>,
    /// The conditions of each rule, with columns given as indexes into `columns`.
    conditions: Vec<Vec<(usize, AcceptedValues)>>,
}

impl RuleMatcher {
    fn new(rules: Vec<Vec<(usize, AcceptedValues)>>) -> Self {
        let mut columns: Vec<usize> = rules.iter().flatten().map(|(column, _)| *column).collect();
        columns.sort_unstable();
        columns.dedup();
        let index_of = |column: usize| columns.binary_search(&column).unwrap_or_default();
        let conditions = rules.into_iter();
        let conditions = conditions.map(|conditions| {
            conditions.into_iter().map(|(column, values)| (index_of(column), values)).collect()
        });
        Self { conditions: conditions.collect(), columns }
    }

    /// Returns the first rule whose conditions all match the row.
    pub(super) fn first_match(&self, row: TableRow<'_>) -> Option<usize> {
        let value = |(index, column): (usize, &usize)| {
            let lists = self
                .conditions
                .iter()
                .flatten()
                .filter(move |(condition_index, _)| *condition_index == index);
            CellValue::normalized_for_matching(row.cell(*column), lists.map(|(_, values)| values))
        };
        let cells: Vec<CellValue<'_>> = self.columns.iter().enumerate().map(value).collect();
        self.conditions
            .iter()
            .position(|conditions| conditions.iter().all(|(index, values)| values.contains(&cells[*index])))
    }
}

/// The values that a condition accepts in a column.
pub(super) struct AcceptedValues {
    exact: Vec<String>,
    canonical: Vec<String>,
}

impl AcceptedValues {
    pub(super) fn new(values: &[String]) -> Self {
        Self {
            exact: values.iter().map(|value| value.trim().to_owned()).collect(),
            canonical: values.iter().map(|value| canonical_name(value).into_owned()).collect(),
        }
    }

    pub(super) fn contains(&self, value: &CellValue<'_>) -> bool {
        match value {
            CellValue::Exact(cell) => self.exact.iter().any(|candidate| candidate == cell),
            CellValue::Canonical(cell) => self.canonical.iter().any(|candidate| candidate == cell),
        }
    }
}

/// A cell's content, in the form used for matching.
pub(super) enum CellValue<'r> {
    Exact(&'r str),
    Canonical(Cow<'r, str>),
}

impl<'r> CellValue<'r> {
    /// Prepares a cell for matching against all of these lists.
    pub(super) fn normalized_for_matching<'v>(
        cell: &'r str,
        mut lists: impl Iterator<Item = &'v AcceptedValues>,
    ) -> Self {
        let is_exact = lists.any(|list| list.exact.iter().any(|candidate| candidate == cell));
        if is_exact { Self::Exact(cell) } else { Self::Canonical(canonical_name(cell)) }
    }
}

impl ColumnIndexes {
    /// Resolves all columns, or returns an error that names the mapping key whose column is missing.
    pub(super) fn resolve_columns<R: Read>(
        mapping: &Mapping,
        table: &TableReader<R>,
    ) -> Result<Self, UsageError> {
        let resolve = |key: &'static str, column: &ColumnRef| {
            column_index(table, column).map_err(|error| UsageError::Column(key, error))
        };
        let resolve_optional = |key: &'static str, column: &Option<ColumnRef>| {
            column.as_ref().map(|column| resolve(key, column)).transpose()
        };
        let resolve_all = |key: &'static str, columns: &[ColumnRef]| {
            columns.iter().map(|column| resolve(key, column)).collect::<Result<Vec<_>, _>>()
        };
        let rules =
            |key: &'static str, rule_conditions: Vec<&RowCondition>| -> Result<RuleMatcher, UsageError> {
                let mut found = Vec::new();
                for when in rule_conditions {
                    let columns = when.iter().map(|(name, values)| {
                        let column =
                            name.parse().map_or_else(|_| ColumnRef::Name(name.clone()), ColumnRef::Number);
                        resolve(key, &column).map(|index| (index, AcceptedValues::new(values)))
                    });
                    found.push(columns.collect::<Result<Vec<_>, _>>()?);
                }
                Ok(RuleMatcher::new(found))
            };
        let amount = match &mapping.amount {
            None => None,
            Some(amount) => Some(match (&amount.column, &amount.sign) {
                (Some(column), None) => AmountColumns::Signed(resolve("amount.column", column)?),
                (Some(column), Some(sign)) => AmountColumns::WithDirectionColumn(
                    resolve("amount.column", column)?,
                    resolve("amount.sign.column", &sign.column)?,
                ),
                (None, _) => AmountColumns::TwoColumns {
                    credit: resolve_optional("amount.credit_column", &amount.credit_column)?
                        .unwrap_or_default(),
                    debit: resolve_optional("amount.debit_column", &amount.debit_column)?.unwrap_or_default(),
                },
            }),
        };
        Ok(Self {
            key: resolve_all("key", &mapping.key)?,
            date: resolve("date.column", &mapping.date.column)?,
            amount,
            account: resolve_optional("account.column", &mapping.account.column)?,
            ledger: resolve_optional("ledger.column", &mapping.ledger.column)?,
            contra_rules: rules("contra.when", mapping.contra.iter().map(|rule| &rule.when).collect())?,
            code_rules: rules("code.when", mapping.code.iter().map(|rule| &rule.when).collect())?,
            skip_rules: rules("skip.when", mapping.skip.iter().map(|rule| &rule.when).collect())?,
            user_data: [
                resolve_optional("user_data.number_128", &mapping.user_data.number_128)?,
                resolve_optional("user_data.number_64", &mapping.user_data.number_64)?,
                resolve_optional("user_data.number_32", &mapping.user_data.number_32)?,
            ],
            balance: mapping
                .balance
                .as_ref()
                .map(|rule| resolve("balance.column", &rule.column))
                .transpose()?,
            fee: mapping.fee.as_ref().map(|rule| resolve("fee.column", &rule.column)).transpose()?,
            unchecked: resolve_all("unchecked", &mapping.unchecked)?,
        })
    }
}

/// Returns the index of a column.
fn column_index<R: Read>(table: &TableReader<R>, column: &ColumnRef) -> Result<usize, ColumnError> {
    let width = table.header().len();
    match column {
        ColumnRef::Number(0) => Err(ColumnError::ZeroNumber),
        ColumnRef::Number(number) if width == 0 || *number <= width => Ok(number - 1),
        ColumnRef::Number(_) => Err(ColumnError::NotFound(column.to_string())),
        ColumnRef::Name(_) if width == 0 => Err(ColumnError::NoHeader(column.to_string())),
        ColumnRef::Name(name) => match table.find_column(name) {
            Ok(Some(index)) => Ok(index),
            Ok(None) => Err(ColumnError::NotFound(column.to_string())),
            Err(error) => Err(ColumnError::Ambiguous(error)),
        },
    }
}
