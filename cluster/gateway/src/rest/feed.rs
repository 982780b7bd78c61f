//! The REST endpoint for the change feed, which streams one JSON object per line.

use super::reports::{ParsedQueryString, invalid_field, parse_id};
use super::{error_response, parameters, serve_error_response};
use crate::feed::{ChangeFeed, OutagePolicy};
use crate::{ExecuteError, Gateway};
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fen_api::{feed, records, wire};
use fen_base::error::ServeError;
use fen_json::report;
use futures_util::stream;
use serde_json::{Value, json as value};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// How long a feed that does not follow withholds its status line while it has no changes to send. It exceeds the time that
/// the feed waits for a lost shard, so that the response can name the shard.
const FEED_STATUS_DELAY_MAX: Duration = Duration::from_secs(15);
/// The pause before an error aborts a feed. Aborting discards the lines that the connection has not written yet.
const FEED_ABORT_DELAY: Duration = Duration::from_millis(100);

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
    use crate::feed::MissingShards;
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
}
