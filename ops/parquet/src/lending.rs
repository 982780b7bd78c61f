//! Rows for loans, instalments, deposits and customers: the same columns as `fen export` writes, with
//! database types.

use crate::table::{ParquetRow, RowGroupColumnWriter};
use fen_export::ExportError;
use fen_export::holders::{CUSTOMER_COLUMNS, DEPOSIT_COLUMNS};
use fen_export::lending::{ColumnKind, INSTALMENT_COLUMNS, LOAN_COLUMNS, TableCell, cell_kinds};

/// A loan.
pub(crate) struct LoanRow(pub(crate) Vec<TableCell>);

/// An instalment.
pub(crate) struct InstalmentRow(pub(crate) Vec<TableCell>);

/// An interest-bearing account.
pub(crate) struct DepositRow(pub(crate) Vec<TableCell>);

/// A customer.
pub(crate) struct CustomerRow(pub(crate) Vec<TableCell>);

fn row_label_and_amounts(cells: &[TableCell]) -> (String, Vec<u128>) {
    let amount = |cell: &TableCell| if let TableCell::Amount(amount) = cell { Some(*amount) } else { None };
    let loan = cells.first().map(ToString::to_string).unwrap_or_default();
    (format!("row {loan}"), cells.iter().filter_map(amount).collect())
}

/// Writes all columns. Their types are the same in every row.
fn write_columns<R>(
    group: &mut RowGroupColumnWriter<'_, R>,
    cells: impl Fn(&R) -> &[TableCell],
) -> Result<(), ExportError> {
    let column_kinds: Vec<ColumnKind> =
        group.first_row().map(|row| cell_kinds(cells(row)).collect()).unwrap_or_default();
    for (index, kind) in column_kinds.into_iter().enumerate() {
        let cell = |row: &R| cells(row)[index].clone();
        match kind {
            ColumnKind::Text => group.string_column(|row| cell(row).to_string())?,
            ColumnKind::Amount => {
                group.amount_column(
                    |row| if let TableCell::Amount(amount) = cell(row) { amount } else { 0 },
                )?;
            }
            ColumnKind::Integer => {
                group
                    .u32_column(|row| if let TableCell::Integer(number) = cell(row) { number } else { 0 })?;
            }
            ColumnKind::Date => {
                group
                    .date_column(|row| if let TableCell::Date(day) = cell(row) { day.number() } else { 0 })?;
            }
        }
    }
    Ok(())
}

impl ParquetRow for LoanRow {
    const SCHEMA: &'static str = "message loans {
        REQUIRED BYTE_ARRAY id (STRING);
        REQUIRED BYTE_ARRAY account_id (STRING);
        REQUIRED BYTE_ARRAY product_id (STRING);
        REQUIRED INT32 product_version (INTEGER(32, false));
        REQUIRED INT32 ledger (INTEGER(32, false));
        REQUIRED INT32 as_of (DATE);
        REQUIRED INT32 first_drawn_on (DATE);
        REQUIRED INT32 matures_on (DATE);
        REQUIRED BYTE_ARRAY state (STRING);
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) drawn (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) fees (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) penalties (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdue_principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdue_interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdue_fees (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdue_penalties (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overpaid (DECIMAL(38, 0));
        REQUIRED INT32 days_past_due (INTEGER(32, false));
        REQUIRED BYTE_ARRAY class (STRING);
        REQUIRED INT32 stage (INTEGER(32, false));
        REQUIRED INT32 non_accrual (INTEGER(32, false));
        REQUIRED BYTE_ARRAY rate (STRING);
        REQUIRED BYTE_ARRAY rate_per (STRING);
        REQUIRED BYTE_ARRAY annual_cost (STRING);
        REQUIRED INT32 region (INTEGER(32, false));
        REQUIRED INT32 first_time_borrower (INTEGER(32, false));
        REQUIRED INT32 score (INTEGER(32, false));
        REQUIRED BYTE_ARRAY decision (STRING);
        REQUIRED BYTE_ARRAY collateral (STRING);
        REQUIRED BYTE_ARRAY owner (STRING);
    }";
    const COLUMNS: &'static [&'static str] = &LOAN_COLUMNS;

    fn amounts(&self) -> (String, Vec<u128>) {
        row_label_and_amounts(&self.0)
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        write_columns(group, |row| &row.0)
    }
}

impl ParquetRow for InstalmentRow {
    const SCHEMA: &'static str = "message instalments {
        REQUIRED BYTE_ARRAY loan_id (STRING);
        REQUIRED INT32 ledger (INTEGER(32, false));
        REQUIRED INT32 as_of (DATE);
        REQUIRED INT32 n (INTEGER(32, false));
        REQUIRED BYTE_ARRAY kind (STRING);
        REQUIRED INT32 due_on (DATE);
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) due_principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) due_interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) due_fees (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) due_penalties (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_fees (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) paid_penalties (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) outstanding_principal (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) outstanding_interest (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) outstanding_fees (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) outstanding_penalties (DECIMAL(38, 0));
    }";
    const COLUMNS: &'static [&'static str] = &INSTALMENT_COLUMNS;

    fn amounts(&self) -> (String, Vec<u128>) {
        row_label_and_amounts(&self.0)
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        write_columns(group, |row| &row.0)
    }
}

impl ParquetRow for DepositRow {
    const SCHEMA: &'static str = "message deposits {
        REQUIRED BYTE_ARRAY account_id (STRING);
        REQUIRED INT32 ledger (INTEGER(32, false));
        REQUIRED INT32 code (INTEGER(32, false));
        REQUIRED INT32 as_of (DATE);
        REQUIRED BYTE_ARRAY product_id (STRING);
        REQUIRED INT32 product_version (INTEGER(32, false));
        REQUIRED INT32 opened_on (DATE);
        REQUIRED BYTE_ARRAY matures_on (STRING);
        REQUIRED BYTE_ARRAY next_posting_on (STRING);
        REQUIRED INT32 renews (INTEGER(32, false));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) balance (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdrawn (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) interest_paid (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) interest_charged (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) tax (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) accrued (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) accrued_charge (DECIMAL(38, 0));
        REQUIRED BYTE_ARRAY dormant_since (STRING);
    }";
    const COLUMNS: &'static [&'static str] = &DEPOSIT_COLUMNS;

    fn amounts(&self) -> (String, Vec<u128>) {
        row_label_and_amounts(&self.0)
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        write_columns(group, |row| &row.0)
    }
}

impl ParquetRow for CustomerRow {
    const SCHEMA: &'static str = "message customers {
        REQUIRED BYTE_ARRAY customer (STRING);
        REQUIRED INT32 ledger (INTEGER(32, false));
        REQUIRED INT32 code (INTEGER(32, false));
        REQUIRED INT32 as_of (DATE);
        REQUIRED INT32 accounts (INTEGER(32, false));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) balance (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) overdrawn (DECIMAL(38, 0));
        REQUIRED FIXED_LEN_BYTE_ARRAY (16) reserved (DECIMAL(38, 0));
        REQUIRED BYTE_ARRAY state (STRING);
        REQUIRED INT32 level (INTEGER(32, false));
        REQUIRED BYTE_ARRAY day_max (STRING);
        REQUIRED BYTE_ARRAY year_max (STRING);
        REQUIRED BYTE_ARRAY balance_max (STRING);
        REQUIRED BYTE_ARRAY owed_max (STRING);
        REQUIRED INT32 shares_facts (INTEGER(32, false));
        REQUIRED BYTE_ARRAY reference (STRING);
    }";
    const COLUMNS: &'static [&'static str] = &CUSTOMER_COLUMNS;

    fn amounts(&self) -> (String, Vec<u128>) {
        row_label_and_amounts(&self.0)
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        write_columns(group, |row| &row.0)
    }
}
