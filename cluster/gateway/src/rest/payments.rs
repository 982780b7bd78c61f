//! REST endpoints for payments with legs and labels that do not map to one command of `fen exec`.

use super::body::{FullBody, parse_body};
use super::reports::invalid_field;
use super::{JsonEndpointRequest, JsonEndpointResponse, execute_text, to_json};
use crate::Gateway;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::routing::{MethodRouter, post};
use fen_json::labels::parse_subject;
use fen_json::payments::parse_step;
use fen_json::{FieldPath, Json};
use fen_ledger::payment::StepKind;

/// Creates the handler of a capture, void or refund of the payment in the path.
pub(super) fn step_route(kind: StepKind) -> MethodRouter<Gateway> {
    post(
        async move |State(gateway): State<Gateway>,
                    Path(payment): Path<String>,
                    headers: HeaderMap,
                    FullBody(body): FullBody| {
            let parse = |text: &str| {
                let id =
                    fen_json::id(&Json::Text(payment.as_str().into()), &FieldPath::Root.field("payment_id"))?;
                parse_step(kind, id.into(), &parse_body(text.as_bytes())?).map(Into::into)
            };
            execute_text(&gateway, &headers, &body, parse).await
        },
    )
}

pub(super) fn find_by_reference(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let reference = query.parameter_text("reference").filter(|text| !text.is_empty());
        let reference = reference.ok_or_else(|| invalid_field("reference", "is missing".to_owned()))?;
        let after = query.parameter_text("after").unwrap_or_default();
        Ok(Some(to_json(&gateway.find_payments(reference, after, call_context).await?)))
    })
}

pub(super) fn lookup_label(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let given = |name: &'static str| Some((name.into(), Json::Text(query.parameter_text(name)?.into())));
        let fields = ["customer_id", "account_id", "loan_id"].into_iter().filter_map(given).collect();
        let subject = parse_subject(&Json::Object(fields))?;
        Ok(gateway.lookup_label(subject, call_context).await?.map(|label| to_json(&label)))
    })
}
