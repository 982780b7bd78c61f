//! Batches as packed records, which any language can encode with its standard library. Accounts and transfers
//! are 128 bytes each, in the log's layout. The response has one 16-byte result per record, in order.
//!
//! A result holds the event's timestamp in its first 8 bytes and its status number in the next 2, both
//! little-endian. The status names are served as well, so clients need no list of their own. If another node
//! is the leader, `Fen-Leader` identifies it.

use super::body::FullBody;
use super::{call_from_headers, error_response, ok_json, to_json};
use crate::{CallContext, ExecuteError, Gateway};
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use fen_api::LEADER_ADDRESS_METADATA_KEY;
use fen_book::{CreateAccountStatus, CreateTransferStatus};
use fen_shard::kind;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use std::convert::Infallible;

/// Unlike the extractor of all headers, it does not copy them.
impl<S: Sync> FromRequestParts<S> for CallContext {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Infallible> {
        Ok(call_from_headers(&parts.headers))
    }
}

/// Creates accounts.
pub(super) async fn create_packed_accounts(
    State(gateway): State<Gateway>,
    call: CallContext,
    records: FullBody,
) -> Response {
    submit(&gateway, kind::CREATE_ACCOUNTS, &call, records).await
}

/// Posts transfers.
pub(super) async fn post_packed_transfers(
    State(gateway): State<Gateway>,
    call: CallContext,
    records: FullBody,
) -> Response {
    submit(&gateway, kind::CREATE_TRANSFERS, &call, records).await
}

async fn submit(gateway: &Gateway, kind: u16, call: &CallContext, FullBody(records): FullBody) -> Response {
    match gateway.submit_records(kind, records, call).await {
        Ok(results) => {
            let mut response =
                ([(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"))], results)
                    .into_response();
            let leader = gateway.leader_hint(call).and_then(|address| address.parse().ok());
            if let Some(leader) = leader {
                response.headers_mut().insert(LEADER_ADDRESS_METADATA_KEY, leader);
            }
            response
        }
        Err(error) => error_response(&ExecuteError::Serve(error)),
    }
}

/// Status names by number.
#[derive(Serialize, JsonSchema)]
pub(super) struct StatusNames {
    accounts: BTreeMap<String, &'static str>,
    transfers: BTreeMap<String, &'static str>,
}

/// Returns the status names by number.
pub(super) async fn list_status_names() -> Response {
    let accounts = CreateAccountStatus::ALL.iter().map(|status| (status.number().to_string(), status.name()));
    let transfers =
        CreateTransferStatus::ALL.iter().map(|status| (status.number().to_string(), status.name()));
    ok_json(to_json(&StatusNames { accounts: accounts.collect(), transfers: transfers.collect() }))
}
