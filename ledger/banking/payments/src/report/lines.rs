//! Writes item outcomes as CSV or NDJSON, one line per item, in file order.

use super::{ReportElement, ReportError, for_each_with_outcome};
use crate::file_store::StoredFile;
use crate::ids::FileIds;
use crate::item::{AMOUNT_DUE_SENTINEL, PaymentItem};
use crate::outcome::{IsoStatus, ItemOutcome};
use crate::plan::LOAN_ID_LABEL;
use crate::reason::Reason;
use crate::values::{currency_code, format_id, format_money};
use fen_tabular::escape_formula_cell;
use serde_json::json;
use std::io::Write;

/// The output format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OutcomeReportFormat {
    /// CSV with a header row.
    Csv,
    /// One JSON object per line.
    Ndjson,
}

const CSV_HEADER: &str = "position,block,id,act,debit_account,credit_account,loan_id,amount,currency,moved,status,reason,answer,timestamp\n";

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
    if format == OutcomeReportFormat::Csv {
        out.write_all(CSV_HEADER.as_bytes())?;
    }
    let mut block = String::new();
    for_each_with_outcome(stored_file, is_cancelled, |element| {
        match element {
            ReportElement::Block(next) => block = next.id,
            ReportElement::Item(position, mut item, outcome) => {
                if item.opens_loan_without_id() && outcome.status.iso_status() == IsoStatus::Settled {
                    item.loan_id =
                        FileIds::derive_id(stored_file.ids.item_id(&item, position), LOAN_ID_LABEL);
                }
                match format {
                    OutcomeReportFormat::Csv => write_csv_row(out, position + 1, &block, &item, &outcome)?,
                    OutcomeReportFormat::Ndjson => {
                        write_ndjson_line(out, position + 1, &block, &item, &outcome)?;
                    }
                }
            }
        }
        Ok(())
    })?;
    out.flush()?;
    Ok(())
}

/// Returns the text for the `result_text` column: the item's validation error, or else the ledger's status.
fn result_text<'a>(item: &'a PaymentItem, outcome: &ItemOutcome) -> &'a str {
    match &item.error {
        Some(error) if outcome.is_final() => error.message.as_str(),
        Some(_) | None => outcome.status.name(),
    }
}

fn write_csv_row(
    out: &mut impl Write,
    position: u64,
    block: &str,
    item: &PaymentItem,
    outcome: &ItemOutcome,
) -> std::io::Result<()> {
    write!(out, "{position},")?;
    write_csv_cell(out, block)?;
    out.write_all(b",")?;
    write_csv_cell(out, &item.end_to_end_id)?;
    write!(
        out,
        ",{},{},{},{},{},{},{},{},{},",
        item.operation.name(),
        format_id(item.debit_account_id),
        format_id(item.credit_account_id),
        format_id(item.loan_id),
        format_item_amount(item),
        currency_code(item.ledger),
        format_money(outcome.transferred_amount, item.ledger),
        outcome.status.iso_status().code(),
        outcome.status.reason().map_or("", |reason| reason.code()),
    )?;
    write_csv_cell(out, result_text(item, outcome))?;
    writeln!(out, ",{}", outcome.timestamp)
}

fn format_item_amount(item: &PaymentItem) -> String {
    if item.amount == AMOUNT_DUE_SENTINEL { "due".to_owned() } else { format_money(item.amount, item.ledger) }
}

/// Writes a cell, quoted if necessary. Text that a spreadsheet would interpret as a formula is escaped.
fn write_csv_cell(out: &mut impl Write, text: &str) -> std::io::Result<()> {
    let cell = escape_formula_cell(text);
    if cell.contains([',', '"', '\n', '\r']) {
        write!(out, "\"{}\"", cell.replace('"', "\"\""))
    } else {
        out.write_all(cell.as_bytes())
    }
}

fn write_ndjson_line(
    out: &mut impl Write,
    position: u64,
    block: &str,
    item: &PaymentItem,
    outcome: &ItemOutcome,
) -> std::io::Result<()> {
    let line = json!({
        "position": position,
        "block": block,
        "id": item.end_to_end_id,
        "act": item.operation.name(),
        "debit_account": format_id(item.debit_account_id),
        "credit_account": format_id(item.credit_account_id),
        "loan_id": format_id(item.loan_id),
        "amount": format_item_amount(item),
        "currency": currency_code(item.ledger),
        "moved": format_money(outcome.transferred_amount, item.ledger),
        "status": outcome.status.iso_status().code(),
        "reason": outcome.status.reason().map(Reason::code),
        "answer": result_text(item, outcome),
        "timestamp": outcome.timestamp.get(),
    });
    writeln!(out, "{line}")
}
