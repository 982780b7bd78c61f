//! The API's routes for payments, messages and reconciliations.

use super::{build_response, decode_path_segment, json_response, parse_form_fields};
use crate::engine::{OperationRequest, OrderRequest, PaymentEngine, run_concurrently};
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::payment::{PaymentRecord, now_ms, timestamp_from_ms};
use crate::payment_file;
use crate::store::StoreTable;
use crate::tracker::WorkList;
use axum::http::request::Parts;
use axum::response::Response;
use bytes::Bytes;
use serde_json::{Value, json};

const PAGE_LIMIT_DEFAULT: usize = 100;
const REQUEST_ITEMS_MAX: usize = 10_000;

fn parse<T: serde::de::DeserializeOwned>(body: &[u8]) -> Result<T, InterbankError> {
    serde_json::from_slice(body).map_err(|error| InterbankError::invalid("body", error))
}

/// Returns the work list with this name, or `None` for all payments.
pub(super) fn parse_work_list_name(name: &str) -> Result<Option<WorkList>, InterbankError> {
    match WorkList::ALL.into_iter().find(|(_, other, _)| *other == name) {
        Some((list, ..)) => Ok(Some(list)),
        None if name == "all" => Ok(None),
        None => Err(InterbankError::field(
            "list",
            "expected open, stalled, in_doubt, held, suspense, recalls, owed or all",
        )),
    }
}

/// Handles a request of an authorised caller.
pub(super) async fn handle_payments_request(
    engine: &PaymentEngine,
    parts: &Parts,
    segments: &[&str],
    body: Bytes,
    user: &str,
) -> Result<Response, InterbankError> {
    let mut query = parse_form_fields(parts.uri.query().unwrap_or_default())?;
    let limit = query.get("limit").map_or(Some(PAGE_LIMIT_DEFAULT), |text| text.parse().ok());
    let limit = limit.filter(|limit| *limit <= REQUEST_ITEMS_MAX);
    let limit = limit.ok_or(InterbankError::field("limit", "expected a number up to 10,000"))?;
    let value = match (parts.method.as_str(), segments) {
        ("POST", ["payments"]) if body.trim_ascii_start().starts_with(b"[") => {
            let orders: Vec<OrderRequest> = parse(&body)?;
            if orders.len() > REQUEST_ITEMS_MAX {
                return Err(InterbankError::field("body", "a request has at most 10,000 orders"));
            }
            submit_orders(engine, orders, user).await.into()
        }
        ("POST", ["payments"]) => engine.submit_order(parse(&body)?, user).await?.to_json(),
        ("POST", ["payments", id, operation]) => {
            let request = if body.is_empty() { OperationRequest::default() } else { parse(&body)? };
            let id = engine.lookup_payment(&decode_path_segment(id)?)?.id;
            engine.perform_operation(id, operation, &request, user).await?.to_json()
        }
        ("POST", ["files"]) => {
            let (today, content) =
                (engine.rules.scheme_profile.calendar.local_date(timestamp_from_ms(now_ms())), body.clone());
            let task = tokio::task::spawn_blocking(move || payment_file::read(&content, today));
            let file = task.await.map_err(|error| InterbankError::unavailable("file", error))??;
            engine.register_payment_file(&file.id, &body).await?;
            json!({"file": file.id, "payments": submit_orders(engine, file.orders, user).await})
        }
        ("GET", ["payments"]) => {
            let list = parse_work_list_name(query.get("list").map_or("open", String::as_str))?;
            let after = query.remove("after").map(PaymentId::try_from).transpose();
            let payments = engine.list_payments(
                list,
                after.map_err(|cause| InterbankError::invalid("after", cause))?,
                limit,
            )?;
            json!({"payments": payments.iter().map(PaymentRecord::to_json).collect::<Vec<_>>()})
        }
        ("GET", ["payments", id]) => {
            let payment = engine.lookup_payment(&decode_path_segment(id)?)?;
            let mut value = payment.to_json();
            value["failure"] = engine.step_failure_reason(payment.id).into();
            value
        }
        ("GET", ["messages", hash]) => {
            return Ok(build_response(200, "text/plain; charset=utf-8", engine.load_message(hash)?));
        }
        ("GET", ["rejected-messages"]) => {
            json!({"messages": engine.newest_records(StoreTable::RejectedMessages, limit)?})
        }
        ("GET", ["reconciliations"]) => {
            json!({"reconciliations": engine.newest_records(StoreTable::Reconciliations, limit)?})
        }
        _ => return Err(InterbankError::NotFound("route")),
    };
    Ok(json_response(200, &value))
}

/// Places the orders concurrently, and returns a summary or an error for each.
async fn submit_orders(engine: &PaymentEngine, orders: Vec<OrderRequest>, user: &str) -> Vec<Value> {
    let work = orders.into_iter().map(|order| engine.submit_order(order, user)).collect();
    let results = run_concurrently(work).await.into_iter();
    results
        .map(|result| result.map_or_else(|error| error.to_json(), |payment| payment.summary_json()))
        .collect()
}
