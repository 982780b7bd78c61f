//! Query filters. An omitted field does not restrict the result: by default a filter matches both debits and
//! credits and returns as many results as fit in one reply.

use crate::FieldError;
use crate::read::Object;
use crate::values::{Id, UserData, not_null};
use fen_book::{AccountFilter, EVENTS_MAX, QueryFilter};
use schemars::JsonSchema;
use serde::Deserialize;

/// The maximum number of results in one reply, used when `limit` is omitted.
#[allow(clippy::cast_possible_truncation, reason = "the value is only a few thousand")]
const RESULTS_MAX: u32 = EVENTS_MAX as u32;

#[derive(Deserialize, JsonSchema)]
struct Filtered<F> {
    filter: F,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct AccountEntries {
    account_id: Id,
    user_data_128: UserData,
    user_data_64: u64,
    user_data_32: u32,
    code: u16,
    timestamp_min: u64,
    timestamp_max: u64,
    #[serde(deserialize_with = "not_null")]
    limit: Option<u32>,
    #[serde(deserialize_with = "not_null")]
    debits: Option<bool>,
    #[serde(deserialize_with = "not_null")]
    credits: Option<bool>,
    reversed: bool,
}

/// Reads the filter of `get_account_transfers` and `get_account_balances`.
pub(crate) fn read_account_filter(line: Object) -> Result<AccountFilter, FieldError> {
    let filter = line.read::<Filtered<AccountEntries>>()?.filter;
    let both_sides = filter.debits.is_none() && filter.credits.is_none();
    Ok(AccountFilter {
        account_id: filter.account_id.into(),
        user_data_128: filter.user_data_128.0,
        user_data_64: filter.user_data_64,
        user_data_32: filter.user_data_32,
        code: filter.code,
        timestamp_min: filter.timestamp_min.into(),
        timestamp_max: filter.timestamp_max.into(),
        limit: filter.limit.unwrap_or(RESULTS_MAX),
        debits: filter.debits.unwrap_or(both_sides),
        credits: filter.credits.unwrap_or(both_sides),
        reversed: filter.reversed,
    })
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Records {
    user_data_128: UserData,
    user_data_64: u64,
    user_data_32: u32,
    ledger: u32,
    code: u16,
    timestamp_min: u64,
    timestamp_max: u64,
    #[serde(deserialize_with = "not_null")]
    limit: Option<u32>,
    reversed: bool,
}

/// Reads the filter of `query_accounts` and `query_transfers`.
pub(crate) fn read_query_filter(line: Object) -> Result<QueryFilter, FieldError> {
    let filter = line.read::<Filtered<Records>>()?.filter;
    Ok(QueryFilter {
        user_data_128: filter.user_data_128.0,
        user_data_64: filter.user_data_64,
        user_data_32: filter.user_data_32,
        ledger: filter.ledger,
        code: filter.code,
        timestamp_min: filter.timestamp_min.into(),
        timestamp_max: filter.timestamp_max.into(),
        limit: filter.limit.unwrap_or(RESULTS_MAX),
        reversed: filter.reversed,
    })
}
