//! REST endpoints for statements and reports. They parse the query string and return the same JSON as
//! `fen ... --json`.

mod details;

use super::parameters::RestQueryParameter;
use super::{
    JsonEndpointRequest, JsonEndpointResponse, Place, error_response, error_response_for_status,
    json_response_with_status, to_json,
};
use crate::{CallContext, ExecuteError, Gateway};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use fen_api::{RESPONSE_AGE_METADATA_KEY, records, reports, statements, wire};
use fen_base::error::ServeError;
use fen_book::BusinessDate;
use fen_json::schema::StringKind;
use fen_json::{FieldError, Json, report};
use fen_ledger::{LoanNumber, Period, Timestamp};
use fen_terms::Day;
use percent_encoding::percent_decode_str;
use schemars::JsonSchema;
use serde::Serialize;
use std::borrow::Cow;
use std::fmt::Display;
use std::num::NonZeroU64;

/// The default number of lines in a statement.
const STATEMENT_LINES_DEFAULT: u32 = 100;

/// A parsed query string. Each parameter is read once, and unknown parameters are reported as errors.
pub(super) struct ParsedQueryString<'a> {
    pairs: Vec<(&'a str, Cow<'a, str>)>,
}

/// Splits a query string into names and values. The separators in a position (`1:5.2.77`) may be literal or
/// percent-encoded (`%3A`), as most languages send them.
pub(super) fn split_query_string(query: &str) -> Vec<(&str, Cow<'_, str>)> {
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (name, percent_decode_str(value).decode_utf8_lossy())
        })
        .collect()
}

pub(super) fn invalid_field(field: &str, reason: impl Display) -> ExecuteError {
    ExecuteError::Invalid(FieldError { field: field.to_owned(), reason: reason.to_string() })
}

impl<'a> ParsedQueryString<'a> {
    pub(super) fn from_query_string(
        text: Option<&'a str>,
        known: &[RestQueryParameter],
    ) -> Result<Self, ExecuteError> {
        let pairs = split_query_string(text.unwrap_or_default());
        let known: Vec<&str> = known.iter().map(|parameter| parameter.name).collect();
        match pairs.iter().find(|(name, _)| !known.contains(name)) {
            Some((name, _)) if known.is_empty() => {
                Err(invalid_field(name, "is not a known parameter: this path takes none"))
            }
            Some((name, _)) => Err(invalid_field(
                name,
                format!("is not a known parameter; expected one of {}", known.join(", ")),
            )),
            None => Ok(Self { pairs }),
        }
    }

    pub(super) fn parameter_text(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(given, _)| *given == name).map(|(_, value)| &**value)
    }

    pub(super) fn parse_date(&self, name: &str) -> Result<Option<BusinessDate>, ExecuteError> {
        let Some(text) = self.parameter_text(name) else { return Ok(None) };
        let day = Day::parse(text)
            .ok_or_else(|| invalid_field(name, format!("'{text}' is not a date like 2026-03-02")))?;
        Ok(Some(BusinessDate::from(day)))
    }

    pub(super) fn parse_boolean_parameter(&self, name: &str) -> Result<bool, ExecuteError> {
        match self.parameter_text(name) {
            None | Some("false") => Ok(false),
            Some("true" | "") => Ok(true),
            Some(_) => Err(invalid_field(name, "must be true or false")),
        }
    }

    pub(super) fn parse_limit(&self) -> Result<u32, ExecuteError> {
        parse_limit(self.parameter_text("limit"))
    }

    pub(super) fn parse_period(&self) -> Result<Period, ExecuteError> {
        let (from, to) = (self.parse_date("from")?, self.parse_date("to")?);
        let is_by_value = match self.parameter_text("by") {
            None | Some("booked") => false,
            Some("value") => true,
            Some(_) => return Err(invalid_field("by", "must be booked or value")),
        };
        match self.parameter_text("timestamp_max").map(str::parse::<NonZeroU64>) {
            None if from.is_none() && to.is_none() => return Ok(Period::All),
            None => {}
            Some(Ok(max)) if from.is_none() && to.is_none() && !is_by_value => {
                return Ok(Period::Stamps { min: Timestamp::ZERO, max: Timestamp::new(max.get()) });
            }
            Some(_) => {
                let reason = "must be a positive number of nanoseconds, without `from`, `to` or `by`";
                return Err(invalid_field("timestamp_max", reason));
            }
        }
        let first = from.unwrap_or(BusinessDate::new(Day::MIN.number()));
        let last = to.unwrap_or(BusinessDate::new(Day::MAX.number()));
        if first > last {
            return Err(invalid_field("from", "is later than `to`"));
        }
        Ok(if is_by_value { Period::Valued { first, last } } else { Period::Booked { first, last } })
    }
}

/// Parses the requested number of lines.
pub(super) fn parse_limit(text: Option<&str>) -> Result<u32, ExecuteError> {
    let max = fen_ledger::statement::LINES_MAX;
    let limit =
        text.map_or(Ok(STATEMENT_LINES_DEFAULT), str::parse).ok().filter(|limit| (1..=max).contains(limit));
    limit.ok_or_else(|| invalid_field("limit", format!("must be a number from 1 to {max}")))
}

pub(super) fn parse_id(text: &str) -> Result<u128, ExecuteError> {
    fen_json::id(&Json::Text(Cow::Borrowed(text)), &Place::Root.field("id")).map_err(ExecuteError::Invalid)
}

pub(super) fn malformed_reply(reason: impl Display) -> ExecuteError {
    ExecuteError::Serve(ServeError::malformed(reason))
}

pub(super) fn json_response(result: Result<Option<String>, ExecuteError>, call: &CallContext) -> Response {
    match result {
        Err(reason) => error_response(&reason),
        Ok(None) => error_response_for_status(StatusCode::NOT_FOUND, "id", "no record has this id"),
        Ok(Some(body)) => {
            let mut response = json_response_with_status(StatusCode::OK, body);
            if let Some(age) = call.staleness_ms() {
                response.headers_mut().insert(RESPONSE_AGE_METADATA_KEY, HeaderValue::from(age));
            }
            response
        }
    }
}

/// Returns the caller that submitted each transfer, if the query requests it.
async fn look_up_submitters(
    gateway: &Gateway,
    query: &ParsedQueryString<'_>,
    ids: Vec<u128>,
    call: &CallContext,
) -> Result<Vec<Option<String>>, ExecuteError> {
    if query.parse_boolean_parameter("who")? {
        Ok(gateway.transfer_initiators(&ids, call).await?)
    } else {
        Ok(Vec::new())
    }
}

pub(super) fn serve_account_statement(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, path_id: account, query, .. } = page;
    Box::pin(async move {
        let request = wire::StatementRequest {
            account_id: records::u128_to_wire(parse_id(account)?),
            period: statements::encode_period(&query.parse_period()?),
            newest_first: query.parse_boolean_parameter("newest")?,
            after: query.parameter_text("after").unwrap_or_default().to_owned(),
            limit: query.parse_limit()?,
        };
        let reply = gateway.read_statement_page(request, call_context).await?;
        let Some((statement, next)) = statements::decode_statement(&reply).map_err(malformed_reply)? else {
            return Ok(None);
        };
        let ids = statement.lines.iter().map(|line| line.transfer.id.get()).collect();
        let submitted_by = look_up_submitters(gateway, query, ids, call_context).await?;
        let mut response = report::StatementResponse::new(&statement, next, &submitted_by);
        if query.parse_boolean_parameter("details")? {
            Box::pin(details::add_details(gateway, &statement, &mut response.lines, call_context)).await?;
        }
        Ok(Some(response.to_json()))
    })
}

pub(super) fn serve_loan_statement(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, path_id: loan, query, .. } = page;
    Box::pin(async move {
        let loan = parse_id(loan)?;
        let request = wire::LoanStatementRequest {
            loan_id: records::u128_to_wire(loan),
            newest_first: query.parse_boolean_parameter("newest")?,
            limit: query.parse_limit()?,
        };
        let reply = gateway.loan_statement(request, call_context).await?;
        let Some(postings) = reply.map(|reply| statements::decode_loan_postings(&reply)) else {
            return Ok(None);
        };
        let postings = postings.map_err(malformed_reply)?;
        let ids = postings.iter().map(|posting| posting.id.get()).collect();
        let submitted_by = look_up_submitters(gateway, query, ids, call_context).await?;
        Ok(Some(report::loan_postings_with_requesters(LoanNumber(loan), &postings, &submitted_by)))
    })
}

pub(super) fn serve_general_ledger(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let as_of = query.parse_date("as_of")?.map(BusinessDate::get);
        let reply = gateway.general_ledger(wire::GeneralLedgerRequest { as_of }, call_context).await?;
        let lines: Option<Vec<_>> = reply.lines.iter().map(reports::decode_general_ledger_line).collect();
        let lines = lines.ok_or_else(|| malformed_reply("a sum in the reply is not a valid number"))?;
        Ok(Some(report::format_trial_balance(&lines)))
    })
}

pub(super) fn serve_portfolio(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        Ok(Some(report::format_portfolio(&page.gateway.read_loan_portfolio(page.call_context).await?)))
    })
}

pub(super) fn day_end_status(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        Ok(Some(report::format_day_end_status(&page.gateway.day_end_status(page.call_context).await?)))
    })
}

pub(super) fn serve_trial_balance(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let balance = page.gateway.trial_balance(page.call_context).await?;
        Ok(Some(to_json(&LedgerTotalsList {
            ledgers: balance.ledgers.into_iter().map(Into::into).collect(),
        })))
    })
}

/// The totals of each ledger.
#[derive(Serialize, JsonSchema)]
pub(super) struct LedgerTotalsList {
    ledgers: Vec<LedgerTotals>,
}

/// The totals of the accounts in one ledger.
#[derive(Serialize, JsonSchema)]
pub(super) struct LedgerTotals {
    ledger: u32,
    accounts: u64,
    #[schemars(transform = StringKind("sum"))]
    debits_posted: String,
    #[schemars(transform = StringKind("sum"))]
    credits_posted: String,
    #[schemars(transform = StringKind("sum"))]
    debits_pending: String,
    #[schemars(transform = StringKind("sum"))]
    credits_pending: String,
}

impl From<wire::LedgerTotals> for LedgerTotals {
    fn from(totals: wire::LedgerTotals) -> Self {
        let wire::LedgerTotals {
            ledger,
            accounts,
            debits_posted,
            credits_posted,
            debits_pending,
            credits_pending,
            ..
        } = totals;
        Self { ledger, accounts, debits_posted, credits_posted, debits_pending, credits_pending }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rest::parameters;

    fn describe_parsed_query(text: &str) -> String {
        let parse = || {
            let query = ParsedQueryString::from_query_string(Some(text), parameters::STATEMENT_PARAMETERS)?;
            Ok((query.parse_period()?, query.parse_boolean_parameter("newest")?, query.parse_limit()?))
        };
        match parse() {
            Ok((period, newest, limit)) => format!("{period:?} {newest} {limit}"),
            Err(ExecuteError::Invalid(invalid)) => format!("{}: {}", invalid.field, invalid.reason),
            Err(ExecuteError::Serve(error)) => error.to_string(),
        }
    }

    #[test]
    fn percent_encoded_positions_are_decoded() {
        let query = ParsedQueryString::from_query_string(
            Some("from=1%3A5.2.77%2C2%3A9.9.9&follow=true"),
            parameters::FEED_PARAMETERS,
        )
        .ok();
        assert_eq!(query.unwrap().parameter_text("from"), Some("1:5.2.77,2:9.9.9"));
    }

    #[test]
    fn query_string_is_parsed_and_errors_name_the_parameter() {
        assert_eq!(describe_parsed_query(""), "All false 100");
        assert!(
            describe_parsed_query("from=2026-03-01&to=2026-03-02&by=value&newest=true&limit=7")
                .starts_with("Valued")
        );
        for (text, expected_message) in [
            ("frm=2026-03-01", "frm: is not a known parameter"),
            ("from=2026-02-30", "from: '2026-02-30' is not a date"),
            ("from=2026-03-02&to=2026-03-01", "from: is later"),
            ("to=2026-03-01&by=age", "by: must be"),
            ("newest=yes", "newest: must be"),
            ("timestamp_max=0", "timestamp_max: must be"),
            ("timestamp_max=5&to=2026-03-01", "timestamp_max: must be"),
            ("limit=0", "limit: must be"),
            ("limit=9000", "limit: must be"),
        ] {
            assert!(
                describe_parsed_query(text).starts_with(expected_message),
                "{text}: {}",
                describe_parsed_query(text)
            );
        }
    }
}
