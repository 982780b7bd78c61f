//! Follows a cluster's change feed for one target indefinitely, producing pages of events, each with the
//! position after it.
//!
//! A lost connection, an unresponsive node or a rejection is reported within seconds, in the log and by
//! `fen relay status`, and then retried. A slow target applies backpressure only to its own reader. An unavailable
//! shard is reported in the same places, while the changes of the other shards continue.

use crate::config::{EventFilter, RelayConfig};
use crate::error::RelayError;
use crate::event::{RelayEvent, RelayEventBuilder, record_number_before};
use crate::status::TargetStatus;
use crate::thresholds::ThresholdTracker;
use fen_api::{Client, Feed, records, wire, with_error_code};
use fen_ledger::Change;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::mpsc;

/// The feed is considered lost after this long without a page. A healthy cluster sends a heartbeat every
/// second.
const FEED_IDLE_TIMEOUT: Duration = Duration::from_secs(8);
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A page of events and the feed position it reaches.
#[derive(Debug)]
pub(crate) struct EventPage {
    pub(crate) events: Vec<RelayEvent>,
    /// The position after these events.
    pub(crate) end_position: String,
    /// Whether the page reached the end of the feed.
    pub(crate) is_end_of_feed: bool,
    pub(crate) received_at: SystemTime,
}

/// Reads the change feed for one target. See the module documentation.
#[derive(Clone)]
pub(crate) struct EventReader {
    pub(crate) client: Client,
    pub(crate) request: wire::FeedRequest,
    event_builder: RelayEventBuilder,
    threshold_tracker: ThresholdTracker,
    pub(crate) status: Arc<TargetStatus>,
}

/// Builds the feed request for a target. The remaining filters are applied in the relay.
pub(crate) fn build_feed_request(event_filter: &EventFilter, from: &str, follow: bool) -> wire::FeedRequest {
    let product = event_filter.product.as_deref().and_then(|product| fen_json::parse_id(product).ok());
    wire::FeedRequest {
        from: if from == "beginning" { String::new() } else { from.to_owned() },
        ledger: event_filter.ledger,
        code: None,
        product_id: product.map(|id| records::u128_to_wire(id).unwrap_or_default()),
        follow,
        limit: 0,
    }
}

/// Checks that the feed can be read, so that missing permissions are reported before delivery starts. A shard
/// that is down is not an error, because the reader waits for it.
pub(crate) async fn check_access(
    client: &Client,
    event_filter: &EventFilter,
    from: &str,
) -> Result<(), RelayError> {
    let from = if from == "now" { "" } else { from };
    let request = wire::FeedRequest { limit: 1, ..build_feed_request(event_filter, from, false) };
    let mut feed = client.feed(request);
    match Box::pin(with_error_code(feed.next_page())).await {
        Err(coded) if coded.code.shard().is_none() => Err(coded.error.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}

impl EventReader {
    /// Creates a reader at the beginning of the feed. Its target sets the position before it starts the reader.
    pub(crate) fn new(
        config: &RelayConfig,
        client: &Client,
        event_source: &str,
        event_filter: &EventFilter,
        status: Arc<TargetStatus>,
    ) -> Self {
        Self {
            client: client.clone(),
            request: build_feed_request(event_filter, "", true),
            event_builder: RelayEventBuilder::new(event_source, event_filter.clone())
                .with_source_per_shard(config.source_per_shard),
            threshold_tracker: ThresholdTracker::new(client.clone(), &config.balance_thresholds),
            status,
        }
    }

    /// Spawns the reader task, which ends when the receiver is dropped.
    pub(crate) fn start(self) -> mpsc::Receiver<EventPage> {
        let (pages, receiver) = mpsc::channel(4);
        tokio::spawn(self.stream_feed_pages(pages));
        receiver
    }

    /// Opens the feed at the current position. A shard's outage outlasts the connection on which it was reported.
    fn open_feed(&self) -> Feed {
        self.client.feed(self.request.clone()).track_unavailable_shards(self.status.unavailable_shards())
    }

    async fn stream_feed_pages(mut self, pages: mpsc::Sender<EventPage>) {
        let mut feed = self.open_feed();
        loop {
            let page = tokio::select! {
                page = tokio::time::timeout(FEED_IDLE_TIMEOUT, feed.next_page()) => page,
                () = pages.closed() => return,
            };
            self.status.set_unavailable_shards(feed.unavailable_shards());
            let problem = match page {
                Ok(Ok(Some(page))) => {
                    self.request.from.clone_from(&page.position);
                    self.status.set_cluster_error(None);
                    let page = self.convert_feed_page(page).await;
                    if pages.send(page).await.is_err() {
                        return;
                    }
                    continue;
                }
                Ok(Ok(None)) => "the cluster ended the feed".to_owned(),
                Ok(Err(error)) => error.to_string(),
                Err(_elapsed) => format!("no data from the cluster for {} s", FEED_IDLE_TIMEOUT.as_secs()),
            };
            self.status.set_cluster_error(Some(problem));
            tokio::time::sleep(RETRY_DELAY).await;
            feed = self.open_feed();
        }
    }

    /// Converts a feed page into this target's events.
    pub(crate) async fn convert_feed_page(&mut self, page: wire::FeedPage) -> EventPage {
        let received_at = SystemTime::now();
        let mut events = Vec::with_capacity(page.changes.len());
        for message in &page.changes {
            match fen_api::feed::decode_feed_change(message) {
                Ok(Some(change)) => {
                    events.extend(self.event_builder.build_events(message.shard, &message.position, &change));
                    if let Change::Transfer(record) = &change {
                        self.check_thresholds(message, record, &mut events).await;
                    }
                }
                // A change kind from a newer release requires a newer relay.
                Ok(None) => tracing::warn!(
                    position = message.position,
                    "skipping a change of a kind unknown to this release"
                ),
                Err(reason) => {
                    tracing::error!(
                        position = message.position,
                        reason = reason.to_string(),
                        "cannot decode a change"
                    );
                }
            }
        }
        events.extend(page.gaps.iter().map(|gap| self.report_gap(gap, &page.position)));
        if let Some(first) = events.first() {
            self.status.record_pending_event_time(first.timestamp_ns);
        }
        EventPage { events, end_position: page.position, is_end_of_feed: page.is_end, received_at }
    }

    /// Logs a gap and returns its event.
    fn report_gap(&self, gap: &wire::HistoryGap, position: &str) -> RelayEvent {
        tracing::error!(
            shard = gap.shard,
            first = gap.first_record,
            last = gap.last_record,
            reason = gap.reason,
            "a range of history is missing"
        );
        self.event_builder.gap_event(gap, position)
    }

    async fn check_thresholds(
        &mut self,
        message: &wire::FeedChange,
        record: &fen_ledger::Transfer,
        events: &mut Vec<RelayEvent>,
    ) {
        let outcome = loop {
            match self.threshold_tracker.apply_transfer(record).await {
                Ok(outcome) => break outcome,
                Err(error) => {
                    self.status.set_cluster_error(Some(format!(
                        "cannot read the balance of an account with a balance threshold: {error}"
                    )));
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        };
        let crossed = outcome.crossed.iter();
        events.extend(
            crossed.filter_map(|crossed| self.event_builder.threshold_event(message, record, crossed)),
        );
        if let Some(reason) = outcome.gap_reason {
            let number = record_number_before(message.shard, &message.position);
            let gap =
                wire::HistoryGap { shard: message.shard, first_record: number, last_record: number, reason };
            events.push(self.report_gap(&gap, &message.position));
        }
    }
}
