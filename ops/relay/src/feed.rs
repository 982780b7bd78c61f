//! Reads the feed of a cluster for one target, for as long as it takes: pages of events, each with the position behind it.
//!
//! A connection that is lost, a node that says nothing and a refusal are told within seconds, in the log and by `fen relay status`; then it is
//! tried again. A slow target makes its reader wait, and nobody else.

use crate::config::EventFilter;
use crate::event::{EventWriter, RelayEvent};
use crate::error::RelayError;
use crate::thresholds::ThresholdTracker;
use crate::status::TargetStatus;
use fen_api::{Client, ClientError, records, wire};
use fen_ledger::Change;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::mpsc;

/// A cluster that tells nothing for so long is taken for lost: one that is well shows a sign of life every second.
const IDLE_TIMEOUT: Duration = Duration::from_secs(8);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// No account and no transfer bears both: such a feed tells positions alone.
const MATCH_NOTHING: (u32, u32) = (u32::MAX, 65_535);

/// Some events, and how far the feed is with them.
#[derive(Debug)]
pub(crate) struct EventPage {
    pub(crate) events: Vec<RelayEvent>,
    /// Behind them.
    pub(crate) position: String,
    /// Whether they are all that there was.
    pub(crate) is_end: bool,
    pub(crate) received_at: SystemTime,
}

/// See the module.
#[derive(Clone)]
pub(crate) struct EventReader {
    pub(crate) client: Client,
    pub(crate) request: wire::FeedRequest,
    pub(crate) writer: EventWriter,
    pub(crate) marks: ThresholdTracker,
    pub(crate) status: Arc<TargetStatus>,
}

/// What is asked of the cluster for a target; the rest is chosen here.
pub(crate) fn request(event_filter: &EventFilter, from: &str, follow: bool) -> wire::FeedRequest {
    let product = event_filter.product.as_deref().and_then(|product| fen_json::parse_id(product).ok());
    wire::FeedRequest {
        from: if from == "beginning" { String::new() } else { from.to_owned() },
        ledger: event_filter.ledger,
        code: None,
        product_id: product.map(|id| records::halves(id).unwrap_or_default()),
        follow,
        limit: 0,
    }
}

/// The position behind all that has happened.
pub(crate) async fn end_position(client: &Client, event_filter: &EventFilter) -> Result<String, ClientError> {
    let (ledger, code) = MATCH_NOTHING;
    let ledger = Some(event_filter.ledger.unwrap_or(ledger));
    let mut feed =
        client.feed(wire::FeedRequest { ledger, code: Some(code), ..wire::FeedRequest::default() });
    let mut position = String::new();
    while let Some(page) = feed.page().await? {
        position = page.position;
    }
    Ok(position)
}

/// Where a target begins the first time.
pub(crate) async fn start_position(client: &Client, event_filter: &EventFilter, from: &str) -> Result<String, ClientError> {
    match from {
        "now" => end_position(client, event_filter).await,
        "beginning" => Ok(String::new()),
        position => Ok(position.to_owned()),
    }
}

/// Whether the feed may be read: what the grants do not allow is said before anything begins.
pub(crate) async fn check_access(client: &Client, event_filter: &EventFilter, from: &str) -> Result<(), RelayError> {
    let from = if from == "now" { "" } else { from };
    let request = wire::FeedRequest { limit: 1, ..request(event_filter, from, false) };
    client.feed(request).page().await?;
    Ok(())
}

impl EventReader {
    /// Begins to read. It ends when nobody takes the pages any more.
    pub(crate) fn start(self) -> mpsc::Receiver<EventPage> {
        let (pages, receiver) = mpsc::channel(4);
        tokio::spawn(self.read(pages));
        receiver
    }

    async fn read(mut self, pages: mpsc::Sender<EventPage>) {
        let mut feed = self.client.feed(self.request.clone());
        loop {
            let page = tokio::select! {
                page = tokio::time::timeout(IDLE_TIMEOUT, feed.page()) => page,
                () = pages.closed() => return,
            };
            let problem = match page {
                Ok(Ok(Some(page))) => {
                    self.request.from.clone_from(&page.position);
                    self.status.set_cluster_error(None);
                    let page = self.events(page).await;
                    if pages.send(page).await.is_err() {
                        return;
                    }
                    continue;
                }
                Ok(Ok(None)) => "the cluster ended the feed".to_owned(),
                Ok(Err(error)) => error.to_string(),
                Err(_elapsed) => format!("no word from the cluster for {} s", IDLE_TIMEOUT.as_secs()),
            };
            self.status.set_cluster_error(Some(problem));
            tokio::time::sleep(RETRY_DELAY).await;
            feed = self.client.feed(self.request.clone());
        }
    }

    /// The events of a page, for this target.
    pub(crate) async fn events(&mut self, page: wire::FeedPage) -> EventPage {
        let received_at = SystemTime::now();
        let mut events = Vec::with_capacity(page.changes.len());
        for message in &page.changes {
            match fen_api::feed::change(message) {
                Ok(Some(change)) => {
                    events.extend(self.writer.event(message.shard, &message.position, &change));
                    if let Change::Transfer(record) = &change {
                        self.check_thresholds(message, record, &mut events).await;
                    }
                }
                // What a newer release tells of, a newer relay can say.
                Ok(None) => tracing::warn!(
                    position = message.position,
                    "a change of a kind that this release does not know"
                ),
                Err(reason) => {
                    tracing::error!(position = message.position, reason, "a change cannot be read");
                }
            }
        }
        for gap in &page.gaps {
            tracing::error!(
                shard = gap.shard,
                first = gap.first_record,
                last = gap.last_record,
                reason = gap.reason,
                "a piece of history is missing"
            );
            events.push(self.writer.gap_event(gap, &page.position));
        }
        if let Some(first) = events.first() {
            self.status.record_pending(first.time);
        }
        EventPage { events, position: page.position, is_end: page.is_end, received_at }
    }

    async fn check_thresholds(
        &mut self,
        message: &wire::Change,
        record: &fen_ledger::Transfer,
        events: &mut Vec<RelayEvent>,
    ) {
        let crossed = loop {
            match self.marks.apply_transfer(message.shard, record).await {
                Ok(crossed) => break crossed,
                Err(error) => {
                    self.status.set_cluster_error(Some(format!("a marked account cannot be read: {error}")));
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        };
        let transfer = (message.shard, message.position.as_str(), record);
        events.extend(
            crossed
                .iter()
                .filter_map(|mark| self.writer.threshold_event(transfer, (&mark.name, &mark.level), mark.balance)),
        );
    }
}
