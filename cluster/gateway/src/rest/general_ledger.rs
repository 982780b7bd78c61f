//! REST endpoints for journal vouchers, financial statements and the daily journal.

use super::body::{Parsed, read_body};
use super::ok_json;
use super::reports::{invalid_field, parse_id};
use super::workflows::{WorkflowRequest, WorkflowResult};
use crate::ExecuteError;
use fen_console::services::general_ledger::{self, PostingSide, Voucher};
use fen_json::responses::{Date, Id};
use fen_json::schema::StringKind;
use fen_json::{ExactMoney, FieldError};
use fen_terms::Day;
use schemars::JsonSchema;
use serde::Deserialize;
use std::str::FromStr;
use thiserror::Error;

fn parse_required_day(request: &WorkflowRequest<'_>, name: &str) -> Result<Day, ExecuteError> {
    request
        .query
        .parse_date(name)?
        .map(|date| Date::from(date).0)
        .ok_or_else(|| invalid_field(name, "is missing"))
}

fn parse_required_period(request: &WorkflowRequest<'_>) -> Result<(Day, Day), ExecuteError> {
    // Rejects a range that ends before it starts.
    request.query.parse_period()?;
    Ok((parse_required_day(request, "from")?, parse_required_day(request, "to")?))
}

/// A posting side, by its name.
struct Side(PostingSide);

#[derive(Debug, Error)]
#[error("must be debit or credit")]
struct UnknownSide;

impl FromStr for Side {
    type Err = UnknownSide;

    fn from_str(name: &str) -> Result<Self, UnknownSide> {
        match name {
            "debit" => Ok(Self(PostingSide::Debit)),
            "credit" => Ok(Self(PostingSide::Credit)),
            _ => Err(UnknownSide),
        }
    }
}

/// One line of a journal voucher.
#[derive(Deserialize, JsonSchema)]
struct VoucherLine {
    /// An account has at most one line
    account_id: Id,
    #[schemars(transform = StringKind("Side"))]
    side: Parsed<Side>,
    amount: ExactMoney,
}

/// A manual journal voucher. Its debits must equal its credits.
#[derive(Deserialize, JsonSchema)]
pub(super) struct PostVoucherRequest {
    /// The idempotency key, and the id of the voucher's first transfer
    id: Id,
    /// The currency of all lines
    ledger: u32,
    /// The reason for the entry, 1 to 140 characters
    narrative: String,
    #[schemars(length(max = 100))]
    lines: Vec<VoucherLine>,
}

fn parse_voucher(body: &[u8]) -> Result<Voucher, ExecuteError> {
    let PostVoucherRequest { id, ledger, narrative, lines } = read_body(body)?;
    let lines = lines.into_iter().map(|VoucherLine { account_id, side: Parsed(Side(side)), amount }| {
        general_ledger::VoucherLine { account: account_id.into(), side, amount: amount.0.get() }
    });
    let voucher = Voucher { id: id.0, ledger, lines: lines.collect(), narrative };
    match voucher.build_legs() {
        Ok(_) => Ok(voucher),
        Err(error) => {
            let (field, reason) = error.field_and_reason();
            Err(FieldError { field, reason }.into())
        }
    }
}

pub(super) fn post_voucher(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let voucher = parse_voucher(request.body)?;
    Ok(ok_json(request.user_workflows.post_voucher(&voucher)?.to_string()))
}

pub(super) fn reverse_voucher(request: &WorkflowRequest<'_>) -> WorkflowResult {
    Ok(ok_json(request.user_workflows.reverse_voucher(parse_id(request.path_id)?)?.to_string()))
}

pub(super) fn list_vouchers(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let (first, last) = parse_required_period(request)?;
    Ok(ok_json(request.user_workflows.list_vouchers(first, last)?.to_string()))
}

pub(super) fn serve_balance_sheet(request: &WorkflowRequest<'_>) -> WorkflowResult {
    Ok(ok_json(request.user_workflows.balance_sheet(parse_required_day(request, "date")?)?.to_string()))
}

pub(super) fn serve_income_statement(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let (first, last) = parse_required_period(request)?;
    Ok(ok_json(request.user_workflows.income_statement(first, last)?.to_string()))
}

pub(super) fn serve_journal(request: &WorkflowRequest<'_>) -> WorkflowResult {
    Ok(ok_json(request.user_workflows.daily_journal(parse_required_day(request, "date")?)?.to_string()))
}
