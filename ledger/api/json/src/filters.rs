//! Query filters. An omitted field does not restrict the result: by default a filter matches both debits and
//! credits and returns as many results as fit in one reply.

use crate::fields::read_fields;
use crate::{FieldError, FieldPath, Json, expect_object};
use fen_book::{AccountFilter, EVENTS_MAX, QueryFilter};

/// The maximum number of results in one reply, used when `limit` is omitted.
#[allow(clippy::cast_possible_truncation, reason = "the value is only a few thousand")]
const RESULTS_MAX: u32 = EVENTS_MAX as u32;

/// Parses the filter of `get_account_transfers` and `get_account_balances`.
pub fn parse_account_filter(json: &Json) -> Result<AccountFilter, FieldError> {
    let path = FieldPath::Root.field("filter");
    let fields = expect_object(json, &path)?;
    let is_absent = |field: &str| fields.iter().all(|(name, _)| name != field);
    let both_sides = is_absent("debits") && is_absent("credits");
    let mut filter = AccountFilter {
        debits: both_sides,
        credits: both_sides,
        limit: RESULTS_MAX,
        ..AccountFilter::default()
    };
    read_fields!(json, &path, {
        "account_id" => filter.account_id,
        "user_data_128" => filter.user_data_128,
        "user_data_64" => filter.user_data_64,
        "user_data_32" => filter.user_data_32,
        "code" => filter.code,
        "timestamp_min" => filter.timestamp_min,
        "timestamp_max" => filter.timestamp_max,
        "limit" => filter.limit,
        "debits" => filter.debits,
        "credits" => filter.credits,
        "reversed" => filter.reversed,
    });
    Ok(filter)
}

/// Parses the filter of `query_accounts` and `query_transfers`.
pub fn parse_query_filter(json: &Json) -> Result<QueryFilter, FieldError> {
    let path = FieldPath::Root.field("filter");
    let mut filter = QueryFilter { limit: RESULTS_MAX, ..QueryFilter::default() };
    read_fields!(json, &path, {
        "user_data_128" => filter.user_data_128,
        "user_data_64" => filter.user_data_64,
        "user_data_32" => filter.user_data_32,
        "ledger" => filter.ledger,
        "code" => filter.code,
        "timestamp_min" => filter.timestamp_min,
        "timestamp_max" => filter.timestamp_max,
        "limit" => filter.limit,
        "reversed" => filter.reversed,
    });
    Ok(filter)
}
