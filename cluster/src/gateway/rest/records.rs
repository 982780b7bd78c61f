//! Batches as packed records, which any language can write with its standard library: accounts and transfers of 128 bytes as they lie
//! in the log, answered by results of 16 bytes, one for each, in order.
//!
//! A result has the event's stamp in its first 8 bytes and the number of its status in the next 2, both little-endian. Names of all
//! statuses are served beside them, so that no client keeps a list. `Fen-Leader` names the node that leads, where that is another one.

use super::body::FullBody;
use super::{call_from_headers, json, error_response};
use crate::gateway::{ExecuteError, Gateway};
use crate::shard::kind;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fen_api::LEADER_KEY;
use fen_book::{CreateAccountStatus, CreateTransferStatus};
use serde_json::{Map, Value, json as value};

/// Opens accounts.
pub(super) async fn accounts(State(gateway): State<Gateway>, headers: HeaderMap, records: FullBody) -> Response {
    submit(&gateway, kind::CREATE_ACCOUNTS, &headers, records).await
}

/// Posts transfers.
pub(super) async fn transfers(
    State(gateway): State<Gateway>,
    headers: HeaderMap,
    records: FullBody,
) -> Response {
    submit(&gateway, kind::CREATE_TRANSFERS, &headers, records).await
}

async fn submit(gateway: &Gateway, kind: u16, headers: &HeaderMap, FullBody(records): FullBody) -> Response {
    match gateway.submit_records(kind, records, &call_from_headers(headers)).await {
        Ok((results, leader)) => {
            let mut response =
                ([(header::CONTENT_TYPE, "application/octet-stream")], results).into_response();
            let leader = gateway.remote_leader_address(leader).and_then(|address| address.parse().ok());
            if let Some(leader) = leader {
                response.headers_mut().insert(LEADER_KEY, leader);
            }
            response
        }
        Err(error) => error_response(&ExecuteError::Serve(error)),
    }
}

/// The names of statuses by their numbers.
pub(super) async fn statuses() -> Response {
    let accounts = CreateAccountStatus::ALL.iter().map(|status| (status.number(), status.name()));
    let transfers = CreateTransferStatus::ALL.iter().map(|status| (status.number(), status.name()));
    let body = value!({"accounts": by_number(accounts), "transfers": by_number(transfers)});
    json(StatusCode::OK, body.to_string())
}

fn by_number(statuses: impl Iterator<Item = (u16, &'static str)>) -> Map<String, Value> {
    statuses.map(|(number, name)| (number.to_string(), Value::from(name))).collect()
}
