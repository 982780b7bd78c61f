//! REST endpoints for statements and reports. They parse the query string and return the same JSON as
//! `fen ... --json`.

use super::parameters::{self, RestQueryParameter};
use super::{
    JsonEndpointRequest, JsonEndpointResponse, Place, error_response, error_response_for_status,
    json_response_with_status, serve_error_response,
};
use crate::error::ServeError;
use crate::gateway::feed::{ChangeFeed, OutagePolicy};
use crate::gateway::{CallContext, ExecuteError, Gateway};
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fen_api::{RESPONSE_AGE_METADATA_KEY, feed, records, reports, statements, wire};
use fen_book::BusinessDate;
use fen_json::{FieldError, Json, report};
use fen_ledger::Period;
use fen_terms::Day;
use futures_util::stream;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json as value};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;
use tokio::time::Instant;

/// The default number of lines in a statement.
const STATEMENT_LINES_DEFAULT: u32 = 100;
/// How long a feed that does not follow withholds its status line while it has no changes to send. It exceeds the time that
/// the feed waits for a lost shard, so that the response can name the shard.
const FEED_STATUS_DELAY_MAX: Duration = Duration::from_secs(15);
/// The pause before an error aborts a feed. Aborting discards the lines that the connection has not written yet.
const FEED_ABORT_DELAY: Duration = Duration::from_millis(100);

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
        Ok(Some(BusinessDate::new(day.number())))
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
        if from.is_none() && to.is_none() {
            return Ok(Period::All);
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
        Ok(Some(report::statement_with_requesters(&statement, next.as_deref(), &submitted_by)))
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
        Ok(Some(report::loan_postings_with_requesters(loan, &postings, &submitted_by)))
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
        let ledgers: Vec<Value> = balance.ledgers.iter().map(ledger_totals_json).collect();
        Ok(Some(value!({ "ledgers": ledgers }).to_string()))
    })
}

/// Converts a ledger's totals to JSON.
pub(super) fn ledger_totals_json(ledger: &wire::LedgerTotals) -> Value {
    value!({
        "ledger": ledger.ledger, "accounts": ledger.accounts,
        "debits_posted": ledger.debits_posted, "credits_posted": ledger.credits_posted,
        "debits_pending": ledger.debits_pending, "credits_pending": ledger.credits_pending,
    })
}

/// Attributes a rejected feed request to its `from` position.
fn feed_position_error(error: ServeError) -> ExecuteError {
    if matches!(error, ServeError::InvalidRequest(_))
        && error.cause() != Some(&fen_api::ErrorCause::StorageFailure)
    {
        invalid_field("from", error)
    } else {
        error.into()
    }
}

/// Streams the change feed as one JSON object per line for as long as the client keeps reading. An invalid
/// position yields an error response instead, and so does a lost shard if the others have no changes. While
/// the stream is idle it sends spaces as a keep-alive, which JSON parsers ignore.
pub(super) async fn stream_change_feed(
    State(gateway): State<Gateway>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let requested = headers.get(feed::FEED_ERRORS_METADATA_KEY).map(HeaderValue::as_bytes);
    let outages = OutagePolicy::Track.if_requested(requested);
    let open_feed = || {
        let query = ParsedQueryString::from_query_string(query.as_deref(), parameters::FEED_PARAMETERS)?;
        let number = |name: &str| {
            let parsed = query.parameter_text(name).map(str::parse::<u32>).transpose();
            parsed.map_err(|_| invalid_field(name, "must be a number"))
        };
        let product = query.parameter_text("product").map(parse_id).transpose()?;
        let request = wire::FeedRequest {
            from: query.parameter_text("from").unwrap_or_default().to_owned(),
            ledger: number("ledger")?,
            code: number("code")?,
            product_id: product.map(|id| records::u128_to_wire(id).unwrap_or_default()),
            follow: query.parse_boolean_parameter("follow")?,
            limit: 0,
        };
        Ok((gateway.start_change_feed(&request, outages).map_err(feed_position_error)?, request.follow))
    };
    let (mut source, follows) = match open_feed() {
        Err(reason) => return error_response(&reason),
        Ok(opened) => opened,
    };
    let (started_at, mut first) = (Instant::now(), source.pages.recv().await);
    while !follows
        && started_at.elapsed() < FEED_STATUS_DELAY_MAX
        && matches!(&first, Some(Ok(page)) if page.changes.is_empty() && page.gaps.is_empty())
    {
        first = source.pages.recv().await;
    }
    match first {
        Some(Err(error)) => error_response(&feed_position_error(error)),
        first => {
            let body = feed_body(first, source, follows, outages);
            (StatusCode::OK, [(header::CONTENT_TYPE, "application/x-ndjson")], body).into_response()
        }
    }
}

/// Returns the lines of a feed. An error aborts the body. Under [`OutagePolicy::Track`], a line with the error precedes the abort, and
/// a feed that follows lists its missing shards once they are known and whenever they change.
fn feed_body(
    first: Option<Result<wire::FeedPage, ServeError>>,
    source: ChangeFeed,
    follows: bool,
    outages: OutagePolicy,
) -> Body {
    let lines = FeedLines {
        next: first,
        source,
        follows,
        sends_reports: outages == OutagePolicy::Track,
        position: None,
        reported_shards: None,
    };
    Body::from_stream(stream::unfold(lines, |mut lines: FeedLines| async move {
        let chunk = lines.next_chunk().await?;
        Some((chunk.map(Bytes::from), lines))
    }))
}

/// The state of a feed's response body.
struct FeedLines {
    /// An item that has been taken from `source` and not yet sent.
    next: Option<Result<wire::FeedPage, ServeError>>,
    source: ChangeFeed,
    follows: bool,
    sends_reports: bool,
    /// The position of the last page sent. It never passes a change that the body lacks.
    position: Option<String>,
    reported_shards: Option<BTreeSet<u32>>,
}

impl FeedLines {
    async fn next_chunk(&mut self) -> Option<Result<String, ServeError>> {
        let page = match self.next.take() {
            Some(page) => page,
            None => self.source.pages.recv().await?,
        };
        match page {
            Ok(page) => Some(self.format_page(page)),
            Err(error) if self.sends_reports => {
                let body = serve_error_response(&error).into_body();
                let json = to_bytes(body, usize::MAX).await.unwrap_or_default();
                let mut line: Value = serde_json::from_slice(&json).unwrap_or_default();
                if let Some(position) = self.position.take() {
                    line["position"] = Value::String(position);
                }
                if let Some(shards) = self.source.missing_shards.borrow().list_for_error(&error) {
                    line["missing_shards"] = value!(shards);
                }
                self.sends_reports = false;
                self.next = Some(Err(error));
                Some(Ok(format!("{line}\n")))
            }
            Err(error) => {
                tokio::time::sleep(FEED_ABORT_DELAY).await;
                Some(Err(error))
            }
        }
    }

    fn format_page(&mut self, page: wire::FeedPage) -> Result<String, ServeError> {
        let mut lines = format_feed_page(&page)?;
        self.position = Some(page.position);
        if self.follows && self.sends_reports {
            let missing = self.source.missing_shards.borrow().list().cloned();
            if missing != self.reported_shards
                && let Some(shards) = missing
            {
                lines.insert_str(0, &format!("{}\n", value!({ "missing_shards": shards })));
                self.reported_shards = Some(shards);
            }
        }
        if self.follows && lines.is_empty() {
            lines.push(' ');
        }
        Ok(lines)
    }
}

fn format_feed_page(page: &wire::FeedPage) -> Result<String, ServeError> {
    let mut out = String::new();
    for message in &page.changes {
        if let Some(change) = feed::decode_feed_change(message).map_err(ServeError::malformed)? {
            report::feed::write_change_feed_line(&mut out, &message.position, &change);
        }
    }
    for gap in &page.gaps {
        report::feed::write_feed_gap_line(
            &mut out,
            &page.position,
            (gap.first_record, gap.last_record),
            &gap.reason,
        );
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::feed::MissingShards;
    use fen_raft::GroupId;
    use futures_util::StreamExt as _;
    use tokio::sync::{mpsc, watch};

    fn empty_page(position: &str) -> wire::FeedPage {
        wire::FeedPage { position: position.to_owned(), ..wire::FeedPage::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn aborted_feed_has_an_error_line_only_on_request() {
        for outages in [OutagePolicy::Wait, OutagePolicy::Track] {
            let (sender, pages) = mpsc::channel(1);
            assert!(sender.try_send(Err(ServeError::timed_out().attribute_to_shard(GroupId(3)))).is_ok());
            let missing = MissingShards { shards: [2].into(), has_detected_outage: true };
            let source = ChangeFeed { pages, missing_shards: watch::channel(missing).1 };
            let mut chunks =
                feed_body(Some(Ok(empty_page("1:3.0.7"))), source, false, outages).into_data_stream();
            assert!(chunks.next().await.unwrap().unwrap().is_empty());
            if outages == OutagePolicy::Track {
                let line = chunks.next().await.unwrap().unwrap();
                assert_eq!(line.iter().position(|byte| *byte == b'\n'), Some(line.len() - 1));
                let line: Value = serde_json::from_slice(&line).unwrap();
                assert_eq!(line["error"]["shard"], 3);
                assert_eq!(line["position"], "1:3.0.7");
                assert_eq!(line["missing_shards"], value!([2, 3]));
            }
            assert!(chunks.next().await.unwrap().is_err());
        }
    }

    #[tokio::test]
    async fn following_feed_lists_missing_shards_only_on_request() {
        for outages in [OutagePolicy::Wait, OutagePolicy::Track] {
            let (sender, pages) = mpsc::channel(1);
            let (missing, missing_shards) =
                watch::channel(MissingShards { shards: BTreeSet::new(), has_detected_outage: false });
            let mut chunks =
                feed_body(None, ChangeFeed { pages, missing_shards }, true, outages).into_data_stream();
            for (shards, has_detected_outage, report) in [
                (BTreeSet::from([2, 3]), false, " "),
                (BTreeSet::from([2, 3]), true, "{\"missing_shards\":[2,3]}\n"),
                (BTreeSet::from([2, 3]), true, " "),
                (BTreeSet::new(), true, "{\"missing_shards\":[]}\n"),
            ] {
                missing.send_replace(MissingShards { shards, has_detected_outage });
                assert!(sender.try_send(Ok(empty_page("1:3.0.7"))).is_ok());
                let expected = if outages == OutagePolicy::Track { report } else { " " };
                assert_eq!(chunks.next().await.unwrap().unwrap(), expected);
            }
        }
    }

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
