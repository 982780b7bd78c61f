//! Determines the feed position from which a target starts on its first run.
//!
//! `now` is normally the end of the feed. While a shard is down the feed has no end, so `now` becomes a time, which is
//! converted to a position once all shards are available. No later event of any shard is skipped.

use crate::config::EventFilter;
use crate::event::shard_position;
use crate::feed::{RETRY_DELAY, build_feed_request};
use crate::status::TargetStatus;
use fen_api::{Client, ClientError, wire, with_error_code};
use fen_ledger::Change;
use std::collections::{BTreeMap, BTreeSet};

/// A ledger and code that no account or transfer has, so that a feed filtered by them returns only positions.
const MATCH_NOTHING_FILTER: (u32, u32) = (u32::MAX, 65_535);
/// The prefix of a start that is a time, in nanoseconds since 1970.
const TIME_PREFIX: &str = "time:";

/// Converts a target's `from` to a start that does not change any more: a position, or a time. `client` must not retry
/// an unavailable shard, because the other shards would advance meanwhile.
pub(crate) async fn pin(
    client: &Client,
    event_filter: &EventFilter,
    from: &str,
) -> Result<String, ClientError> {
    if from != "now" {
        return Ok(build_feed_request(event_filter, from, false).from);
    }
    let now_ns = jiff::Timestamp::now().as_nanosecond();
    let (ledger, code) = MATCH_NOTHING_FILTER;
    let ledger = Some(event_filter.ledger.unwrap_or(ledger));
    let mut feed =
        client.feed(wire::FeedRequest { ledger, code: Some(code), ..wire::FeedRequest::default() });
    let mut position = String::new();
    loop {
        match Box::pin(with_error_code(feed.next_page())).await {
            Ok(Some(page)) => position = page.position,
            Ok(None) => return Ok(position),
            Err(coded) if coded.code.shard().is_some() => return Ok(format!("{TIME_PREFIX}{now_ns}")),
            Err(coded) => return Err(coded.error),
        }
    }
}

/// Converts the result of [`pin`] to a position. For a time, it reads the feed from the beginning, waits for any shard
/// that is down, and names it in `status`.
pub(crate) async fn resolve(
    client: &Client,
    event_filter: &EventFilter,
    start: &str,
    status: &TargetStatus,
) -> Result<String, ClientError> {
    let Some(time_ns) = start.strip_prefix(TIME_PREFIX).and_then(|time| time.parse().ok()) else {
        return Ok(start.to_owned());
    };
    let mut search = PositionSearch { time_ns, ..PositionSearch::default() };
    let mut feed = client.feed(build_feed_request(event_filter, "", false));
    loop {
        match Box::pin(with_error_code(feed.next_page())).await {
            Ok(Some(page)) => page.changes.iter().for_each(|change| search.observe(change)),
            Ok(None) => return Ok(search.position()),
            Err(coded) => {
                let Some(shard) = coded.code.shard() else { return Err(coded.error) };
                status.set_cluster_error(Some(format!(
                    "waiting for shard {shard} to determine the start position"
                )));
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Finds each shard's position before its first change at or after a time.
#[derive(Default)]
struct PositionSearch {
    time_ns: u64,
    positions: BTreeMap<u32, String>,
    finished_shards: BTreeSet<u32>,
}

impl PositionSearch {
    fn observe(&mut self, message: &wire::FeedChange) {
        let timestamp = match fen_api::feed::decode_feed_change(message) {
            Ok(Some(Change::Opened(account))) => account.timestamp,
            Ok(Some(Change::Transfer(record) | Change::Expired(record) | Change::Burned(record))) => {
                record.timestamp
            }
            Ok(Some(Change::Applied(record))) => record.stamp,
            Ok(None) | Err(_) => return,
        };
        if timestamp.get() >= self.time_ns {
            self.finished_shards.insert(message.shard);
        } else if !self.finished_shards.contains(&message.shard) {
            self.positions.insert(message.shard, shard_position(message.shard, &message.position).to_owned());
        }
    }

    fn position(&self) -> String {
        let parts = self.positions.iter().map(|(shard, position)| format!("{shard}:{position}"));
        parts.collect::<Vec<_>>().join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Timestamp, Transfer};

    #[test]
    fn each_shard_starts_before_its_first_later_change() {
        let mut search = PositionSearch { time_ns: 100, ..PositionSearch::default() };
        // Shard 2 is read after its outage, when shard 1 has advanced. Shard 3 has only later changes.
        for (shard, time_ns, position) in [
            (1, 99, "1:1.0.0"),
            (1, 100, "1:2.0.0"),
            (1, 50, "1:3.0.0"),
            (3, 120, "1:3.0.0,3:1.0.0"),
            (2, 40, "1:3.0.0,2:1.0.0,3:1.0.0"),
            (2, 60, "1:3.0.0,2:2.0.0,3:1.0.0"),
            (2, 130, "1:3.0.0,2:3.0.0,3:1.0.0"),
        ] {
            let record = Transfer { timestamp: Timestamp::new(time_ns), ..Transfer::default() };
            let what =
                Some(wire::change::ChangePayload::Transfer(fen_api::records::encode_transfer(&record)));
            search.observe(&wire::FeedChange { position: position.to_owned(), shard, what });
        }
        assert_eq!(search.position(), "1:1.0.0,2:2.0.0");
    }
}
