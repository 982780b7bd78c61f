//! REST endpoints for journal vouchers, financial statements and the daily journal.

use super::body::parse_body_fields;
use super::ok_json;
use super::reports::{invalid_field, parse_id};
use super::workflows::{WorkflowRequest, WorkflowResult};
use crate::ExecuteError;
use fen_book::AccountId;
use fen_console::services::general_ledger::{PostingSide, Voucher, VoucherLine};
use fen_json::responses::Date;
use fen_json::terms::ObjectFields;
use fen_json::{FieldError, FieldPath, Json, expect_list, id, parse_integer, parse_string};
use fen_terms::Day;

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

fn parse_posting_side(json: &Json, path: &FieldPath) -> Result<PostingSide, FieldError> {
    match parse_string(json, path)? {
        "debit" => Ok(PostingSide::Debit),
        "credit" => Ok(PostingSide::Credit),
        _ => Err(path.field_error("must be debit or credit")),
    }
}

fn parse_voucher_line(json: &Json, path: &FieldPath) -> Result<VoucherLine, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["account_id", "side", "amount"])?;
    Ok(VoucherLine {
        account: AccountId::new(fields.parse_required("account_id", id)?),
        side: fields.parse_required("side", parse_posting_side)?,
        amount: fields.parse_required("amount", parse_integer)?,
    })
}

fn parse_voucher_lines(json: &Json, path: &FieldPath) -> Result<Vec<VoucherLine>, FieldError> {
    expect_list(json, path)?
        .iter()
        .enumerate()
        .map(|(index, json)| parse_voucher_line(json, &path.element(index)))
        .collect()
}

fn parse_voucher(fields: &ObjectFields) -> Result<Voucher, FieldError> {
    let voucher = Voucher {
        id: fields.parse_required("id", id)?,
        ledger: fields.parse_required("ledger", parse_integer)?,
        lines: fields.parse_required("lines", parse_voucher_lines)?,
        narrative: fields
            .parse_required("narrative", |json, path| parse_string(json, path).map(str::to_owned))?,
    };
    match voucher.build_legs() {
        Ok(_) => Ok(voucher),
        Err(error) => {
            let (field, reason) = error.field_and_reason();
            Err(FieldError { field, reason })
        }
    }
}

pub(super) fn post_voucher(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let voucher = parse_body_fields(request.body, &["id", "ledger", "narrative", "lines"], parse_voucher);
    let voucher = voucher.map_err(ExecuteError::Invalid)?;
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
