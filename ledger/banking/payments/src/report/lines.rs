//! Writes item outcomes as CSV or NDJSON, one line per item, in file order.

use super::{ReportElement, ReportError, for_each_with_outcome};
use crate::file_store::StoredFile;
use crate::ids::FileIds;
use crate::item::AMOUNT_DUE_SENTINEL;
use crate::outcome::IsoStatus;
use crate::plan::LOAN_ID_LABEL;
use crate::reason::Reason;
use crate::values::{currency_code, format_id, format_money};
use fen_tabular::escape_formula_cell;
use serde::Serialize;
use serde_json::json;
use std::borrow::Cow;
use std::io::{self, Write};

/// The output format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OutcomeReportFormat {
    /// CSV with a header row.
    Csv,
    /// One JSON object per line.
    Ndjson,
}

/// One item's outcome. The fields are the columns of the CSV report, in order.
#[derive(Serialize)]
struct OutcomeRow<'a> {
    position: u64,
    block: Cow<'a, str>,
    id: Cow<'a, str>,
    act: &'static str,
    debit_account: String,
    credit_account: String,
    loan_id: String,
    amount: String,
    currency: &'static str,
    moved: String,
    status: &'static str,
    reason: Option<&'static str>,
    /// The item's validation error, or else the ledger's status.
    answer: Cow<'a, str>,
    timestamp: u64,
}

/// Writes every item's outcome.
///
/// # Errors
/// See [`ReportError`].
pub fn write_item_outcomes(
    out: &mut impl Write,
    stored_file: &StoredFile,
    is_cancelled: bool,
    format: OutcomeReportFormat,
) -> Result<(), ReportError> {
    match format {
        OutcomeReportFormat::Csv => {
            let mut table = csv::Writer::from_writer(out);
            for_each_row(stored_file, is_cancelled, escape_formula_cell, |row| {
                // An I/O error keeps its kind, by which callers recognise a closed pipe.
                table.serialize(row).map_err(|error| {
                    let kind = if let csv::ErrorKind::Io(error) = error.kind() {
                        error.kind()
                    } else {
                        io::ErrorKind::Other
                    };
                    io::Error::new(kind, error)
                })
            })?;
            Ok(table.flush()?)
        }
        OutcomeReportFormat::Ndjson => {
            for_each_row(
                stored_file,
                is_cancelled,
                |text| text.into(),
                |row| writeln!(out, "{}", json!(row)),
            )?;
            Ok(out.flush()?)
        }
    }
}

/// Calls `write` for every item. `escape` is applied to the texts that come from the file.
fn for_each_row(
    stored_file: &StoredFile,
    is_cancelled: bool,
    escape: fn(&str) -> Cow<'_, str>,
    mut write: impl FnMut(&OutcomeRow<'_>) -> io::Result<()>,
) -> Result<(), ReportError> {
    let mut block = String::new();
    for_each_with_outcome(stored_file, is_cancelled, |element| {
        let (position, mut item, outcome) = match element {
            ReportElement::Item(position, item, outcome) => (position, item, outcome),
            ReportElement::Block(next) => {
                block = next.id;
                return Ok(());
            }
        };
        let status = outcome.status.iso_status();
        if item.opens_loan_without_id() && status == IsoStatus::Settled {
            item.loan_id = FileIds::derive_id(stored_file.ids.item_id(&item, position), LOAN_ID_LABEL);
        }
        let error = item.error.as_ref().filter(|_| outcome.is_final());
        Ok(write(&OutcomeRow {
            position: position + 1,
            block: escape(&block),
            id: escape(&item.end_to_end_id),
            act: item.operation.name(),
            debit_account: format_id(item.debit_account_id),
            credit_account: format_id(item.credit_account_id),
            loan_id: format_id(item.loan_id),
            amount: if item.amount == AMOUNT_DUE_SENTINEL {
                "due".to_owned()
            } else {
                format_money(item.amount, item.ledger)
            },
            currency: currency_code(item.ledger),
            moved: format_money(outcome.transferred_amount, item.ledger),
            status: status.code(),
            reason: outcome.status.reason().map(Reason::code),
            answer: escape(error.map_or(outcome.status.name(), |error| error.message.as_str())),
            timestamp: outcome.timestamp.get(),
        })?)
    })
}
