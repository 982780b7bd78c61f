//! Compares the ledger with the final state in an export, after a replay. Each difference counts as a rejected row.

use super::ImportSummary;
use super::commands::{LoanExportLine, LoanExportReader};
use super::rows::{ExportedAccount, ExportedRows};
use crate::error::ImportError;
use crate::target::ImportTarget;
use fen_book::{AccountId, EVENTS_MAX, LoanNumber};
use fen_connection::report_query;
use serde_json::{Value, json};
use std::path::Path;

/// The number of loans compared per lookup.
const LOANS_PER_LOOKUP_MAX: usize = 500;

/// Compares the accounts' balances with the export.
pub(super) fn compare_balances(
    target: &ImportTarget,
    path: &Path,
    summary: &mut ImportSummary,
) -> Result<(), ImportError> {
    let mut rows = ExportedRows::open(path)?;
    loop {
        let mut batch = Vec::new();
        while batch.len() < EVENTS_MAX
            && let Some(record) = rows.next()?
        {
            batch.push(rows.parse_account(&record)?);
        }
        if batch.is_empty() {
            return Ok(());
        }
        compare_accounts(target, &batch, summary)?;
    }
}

fn compare_accounts(
    target: &ImportTarget,
    batch: &[ExportedAccount],
    summary: &mut ImportSummary,
) -> Result<(), ImportError> {
    let ids: Vec<AccountId> = batch.iter().map(|opened| opened.account.id).collect();
    for (opened, account) in batch.iter().zip(target.accounts(ids.clone())?) {
        let Some(account) = account else { continue };
        let actual = [
            ("debits_posted", account.debits_posted),
            ("credits_posted", account.credits_posted),
            ("debits_pending", account.debits_pending),
            ("credits_pending", account.credits_pending),
        ];
        for ((name, actual), exported) in actual.into_iter().zip(opened.balances) {
            if actual.get() != exported {
                let message =
                    format!("{name} of account {} is {actual}, but {exported} in the export", account.id);
                summary.record_rejection(opened.line, &message);
            }
        }
    }
    Ok(())
}

/// Compares each loan, including its schedule and arrears, with the export.
pub(super) fn compare_loans(
    target: &ImportTarget,
    path: &Path,
    summary: &mut ImportSummary,
) -> Result<(), ImportError> {
    let mut lines = LoanExportReader::open(path)?;
    let mut batch: Vec<(u64, Value)> = Vec::new();
    loop {
        let next = lines.next()?;
        let is_end = next.is_none();
        if let Some(LoanExportLine::Loan(line, loan)) = next {
            batch.push((line, loan));
        }
        if batch.len() == LOANS_PER_LOOKUP_MAX || (is_end && !batch.is_empty()) {
            // No loan has the id 0, so an invalid id is reported as a mismatch.
            let id = |loan: &Value| loan["id"].as_str().and_then(|id| fen_json::parse_id(id).ok());
            let ids = batch.iter().map(|(_, loan)| LoanNumber(id(loan).unwrap_or(0))).collect();
            let mut found = target.run_report(report_query::Loans(ids))?.into_iter();
            for (line, loan) in batch.drain(..) {
                if let Some(mismatch) = first_field_difference(&loan, &json!(found.next().flatten())) {
                    summary.record_rejection(line, &format!("loan {}: {mismatch}", loan["id"]));
                }
            }
        }
        if is_end {
            return Ok(());
        }
    }
}

fn first_field_difference(exported: &Value, actual: &Value) -> Option<String> {
    let mut fields = exported.as_object()?.iter();
    let (name, expected) = fields.find(|(name, value)| actual[name.as_str()] != **value)?;
    let imported = &actual[name.as_str()];
    let is_short = expected.to_string().len() + imported.to_string().len() < 200;
    Some(if is_short {
        format!("{name} is {imported}, but {expected} in the export")
    } else {
        format!("mismatch in {name}")
    })
}
