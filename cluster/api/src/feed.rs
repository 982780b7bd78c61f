//! Wire format of the change feed: conversions between pages and messages, and a reader that resumes after
//! interruptions.

use crate::client::{Client, is_retryable};
use crate::error::{ClientError, error_code_from_status};
use crate::mapping::{FieldError, MessageField as _, message_mappings};
use crate::services::new_ledger_client;
use crate::{records, wire};
use fen_book::non_money::NonMoneyRecord;
use fen_ledger::feed::Gap;
use fen_ledger::{Change, FeedPage, FeedPosition, FeedRequest, LedgerError, ProductNumber};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status, Streaming};

/// The request metadata key and HTTP header with which a reader requests errors that it would otherwise not receive. With `true`,
/// a gRPC feed that follows ends with `shard_unavailable` after it has waited 10 s for a shard, and the reader resumes from its
/// last position. A REST feed lists the missing shards without ending, and sends any error as its last line.
pub const FEED_ERRORS_METADATA_KEY: &str = "fen-feed-errors";
/// The gRPC status metadata key that lists all shards that a feed with `follow` was waiting for when it ended with
/// `shard_unavailable`, for example `2,5`.
pub const MISSING_SHARDS_METADATA_KEY: &str = "fen-feed-missing-shards";

/// Default and maximum number of changes per page of the change feed.
const CHANGES_PER_PAGE_MAX: u32 = 1_024;
/// The pause before an interrupted stream is reopened, so that one that fails at once does not cause a busy loop.
const REOPEN_DELAY: Duration = Duration::from_millis(50);

message_mappings! {
    NonMoneyRecord as AppliedCommand { code, ledger, about, product_id, day } and { stamp: timestamp, body: command };
}

/// The reason why a change feed request is invalid.
#[derive(Debug, thiserror::Error)]
pub enum FeedRequestError {
    /// The start position cannot be parsed.
    #[error(transparent)]
    InvalidPosition(#[from] LedgerError),
    /// The filter's code does not fit in 16 bits.
    #[error("code must be at most 65535")]
    CodeOutOfRange,
}

/// Decodes the change feed request for one shard. The start position refers to that shard only.
pub fn decode_feed_request(message: &wire::FeedRequest) -> Result<FeedRequest, FeedRequestError> {
    let from = if message.from.is_empty() { Ok(FeedPosition::BEGIN) } else { message.from.parse() };
    let code = message.code.map(u16::try_from).transpose();
    Ok(FeedRequest {
        from: from?,
        limit: if message.limit == 0 {
            CHANGES_PER_PAGE_MAX
        } else {
            message.limit.min(CHANGES_PER_PAGE_MAX)
        },
        ledger: message.ledger,
        code: code.map_err(|_| FeedRequestError::CodeOutOfRange)?,
        product: message.product_id.map(|id| ProductNumber(id.into())),
    })
}

/// Encodes a page of one shard's change feed. The feed positions refer to that shard only.
pub fn encode_feed_page(shard: u32, page: &FeedPage) -> wire::FeedPage {
    use wire::change::ChangePayload;
    let change = |(position, change): &(FeedPosition, Change)| wire::FeedChange {
        position: position.to_string(),
        shard,
        what: Some(match change {
            Change::Opened(account) => ChangePayload::Opened(records::encode_account(account)),
            Change::Transfer(record) => ChangePayload::Transfer(records::encode_transfer(record)),
            Change::Expired(record) => ChangePayload::Expired(records::encode_transfer(record)),
            Change::Burned(record) => ChangePayload::Burned(records::encode_transfer(record)),
            Change::Applied(record) => ChangePayload::Applied(record.to_wire()),
        }),
    };
    let gap = |gap: &Gap| wire::HistoryGap {
        shard,
        first_record: gap.records.start.get(),
        last_record: gap.records.end.get().saturating_sub(1),
        reason: gap.reason.to_string(),
    };
    wire::FeedPage {
        changes: page.changes.iter().map(change).collect(),
        position: page.next.to_string(),
        gaps: page.gaps.iter().map(gap).collect(),
        is_end: page.is_end,
    }
}

/// Decodes one entry of the change feed. Returns `None` for a kind of change added in a newer release.
pub fn decode_feed_change(message: &wire::FeedChange) -> Result<Option<Change>, FieldError> {
    use wire::change::ChangePayload;
    let Some(kind) = &message.what else { return Ok(None) };
    Ok(Some(match kind {
        ChangePayload::Opened(account) => Change::Opened(records::decode_account(account)?),
        ChangePayload::Transfer(record) => Change::Transfer(records::decode_transfer(record)?),
        ChangePayload::Expired(record) => Change::Expired(records::decode_transfer(record)?),
        ChangePayload::Burned(record) => Change::Burned(records::decode_transfer(record)?),
        ChangePayload::Applied(record) => Change::Applied(NonMoneyRecord::from_wire(record)?),
    }))
}

/// The shards that a feed with `follow` is waiting for.
#[derive(Default)]
struct UnavailableShards(BTreeSet<u32>);

impl UnavailableShards {
    /// Adopts the list of missing shards in a stream's error. An error without a list changes nothing.
    fn record_error(&mut self, status: &Status) {
        let list = status.metadata().get(MISSING_SHARDS_METADATA_KEY).and_then(|list| list.to_str().ok());
        if let Some(list) = list {
            self.0 = list.split(',').filter_map(|shard| shard.parse().ok()).collect();
        }
    }

    /// Removes the shards that a page shows to be available. A stream reaches the end only after every shard has responded to it.
    fn record_page(&mut self, page: &wire::FeedPage) {
        let has_responded = |shard: u32| {
            page.is_end
                || page.changes.iter().any(|change| change.shard == shard)
                || page.gaps.iter().any(|gap| gap.shard == shard)
        };
        self.0.retain(|shard| !has_responded(*shard));
    }
}

/// A change feed reader. If a node fails mid-stream, the reader resumes after the last page on the next node.
/// A consumer that processes each page before requesting the next therefore sees every change at least once.
pub struct Feed {
    client: Client,
    request: wire::FeedRequest,
    stream: Option<Streaming<wire::FeedPage>>,
    /// The shard that has kept the feed from reaching its end, and the time at which a node first reported it.
    outage: Option<(u32, Instant)>,
    unavailable_shards: UnavailableShards,
    tracks_unavailable_shards: bool,
}

impl Client {
    /// Creates a change feed reader that starts at the position in `request`. No request is sent yet.
    pub fn feed(&self, request: wire::FeedRequest) -> Feed {
        Feed {
            client: self.clone(),
            request,
            stream: None,
            outage: None,
            unavailable_shards: UnavailableShards::default(),
            tracks_unavailable_shards: false,
        }
    }
}

impl Feed {
    /// Makes a feed with `follow` maintain [`Feed::unavailable_shards`]. `known` is the list of the reader that this one
    /// replaces, or empty.
    ///
    /// During an outage, such a feed reconnects every 10 to 20 s, which fails if its credentials have expired.
    #[must_use]
    pub fn track_unavailable_shards(self, known: BTreeSet<u32>) -> Self {
        Self { unavailable_shards: UnavailableShards(known), tracks_unavailable_shards: true, ..self }
    }

    /// Returns the shards that the feed is waiting for, as of the last call to [`Feed::next_page`]. Their changes are
    /// delayed, not lost. Requires [`Feed::track_unavailable_shards`].
    ///
    /// A shard is listed after it has been unavailable for 10 to 20 s, and until its feed has resumed.
    pub fn unavailable_shards(&self) -> &BTreeSet<u32> {
        &self.unavailable_shards.0
    }

    /// Returns the next page of changes, or `None` at the end of the feed. The feed never ends if the request sets
    /// `follow`.
    ///
    /// While a shard is down, the feed returns the changes of the other shards. Without `follow`, it then retries for the
    /// client's timeout, and fails with an error that names the shard. A later call resumes from the last page.
    pub async fn next_page(&mut self) -> Result<Option<wire::FeedPage>, ClientError> {
        loop {
            let stream = match &mut self.stream {
                Some(stream) => stream,
                none => {
                    let (request, wants_errors) = (&self.request, self.tracks_unavailable_shards);
                    let open_stream = |channel| {
                        let mut request = Request::new(request.clone());
                        if wants_errors {
                            request
                                .metadata_mut()
                                .insert(FEED_ERRORS_METADATA_KEY, MetadataValue::from_static("true"));
                        }
                        async move { new_ledger_client(channel).feed(request).await }
                    };
                    none.insert(self.client.call_with_retry(open_stream).await?)
                }
            };
            match stream.message().await {
                Ok(None) => return Ok(None),
                Ok(Some(page)) => {
                    self.request.from.clone_from(&page.position);
                    self.unavailable_shards.record_page(&page);
                    self.outage = self
                        .outage
                        .filter(|(shard, _)| page.changes.iter().all(|change| change.shard != *shard));
                    return Ok(Some(page));
                }
                Err(status) if is_retryable(status.code()) => {
                    self.stream = None;
                    let lost_shard = error_code_from_status(&status).shard();
                    if let Some(shard) = lost_shard.filter(|_| !self.request.follow) {
                        let outage = self.outage.take().filter(|(earlier, _)| *earlier == shard);
                        let since = outage.map_or_else(Instant::now, |(_, since)| since);
                        self.client.back_off_from_unavailable_shard(&status, since).await?;
                        self.outage = Some((shard, since));
                    } else {
                        self.unavailable_shards.record_error(&status);
                        tokio::time::sleep(REOPEN_DELAY).await;
                    }
                }
                Err(status) => return Err(ClientError::from_rejection(&status)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{
        AccountId, BusinessDate, Code, LedgerCode, RecordNumber, Timestamp, Transfer, TransferId,
    };
    use fen_ledger::ProductNumber;

    #[test]
    fn shard_stays_unavailable_until_its_feed_resumes() {
        let report = |list: &'static str| {
            let mut status = Status::unavailable("");
            status.metadata_mut().insert(MISSING_SHARDS_METADATA_KEY, MetadataValue::from_static(list));
            status
        };
        let change_of = |shard| wire::FeedPage {
            changes: vec![wire::FeedChange { shard, ..wire::FeedChange::default() }],
            ..wire::FeedPage::default()
        };
        let mut shards = UnavailableShards::default();
        shards.record_error(&report("2,3,4"));
        // A healthy shard's change, a keep-alive and a lost connection prove nothing about the other shards.
        shards.record_page(&change_of(1));
        shards.record_page(&wire::FeedPage::default());
        shards.record_error(&Status::unavailable("connection reset"));
        assert_eq!(shards.0, BTreeSet::from([2, 3, 4]));
        shards.record_page(&change_of(2));
        assert_eq!(shards.0, BTreeSet::from([3, 4]));
        // Shards 3 and 4 recover in turn, without any changes.
        shards.record_error(&report("4"));
        assert_eq!(shards.0, BTreeSet::from([4]));
        shards.record_page(&wire::FeedPage { is_end: true, ..wire::FeedPage::default() });
        assert!(shards.0.is_empty());
    }

    #[test]
    fn feed_pages_round_trip() {
        let account = fen_book::Account { id: AccountId::new(7), ..fen_book::Account::default() };
        let record = Transfer { id: TransferId::new(9), ..Transfer::default() };
        let changes = [
            Change::Opened(account),
            Change::Transfer(record),
            Change::Expired(record),
            Change::Burned(record),
            Change::Applied(NonMoneyRecord {
                code: Code::new(9_302),
                ledger: LedgerCode::new(156),
                about: u128::MAX,
                product_id: ProductNumber::ZERO,
                day: BusinessDate::new(-1),
                stamp: Timestamp::new(7),
                body: vec![1, 2, 3],
            }),
        ];
        let position: FeedPosition = "3.2.1".parse().unwrap();
        let gap = Gap { records: RecordNumber::new(4)..RecordNumber::new(6), reason: "gone".into() };
        let page = FeedPage {
            changes: changes.iter().map(|change| (position, change.clone())).collect(),
            next: position,
            is_end: true,
            gaps: vec![gap],
        };
        let message = encode_feed_page(3, &page);
        assert_eq!((message.position.as_str(), message.gaps[0].last_record), ("3.2.1", 5));
        for (encoded, expected) in message.changes.iter().zip(changes) {
            assert_eq!((decode_feed_change(encoded), encoded.shard), (Ok(Some(expected)), 3));
        }
        assert_eq!(decode_feed_change(&wire::FeedChange::default()), Ok(None));
        let request = |from: &str, code| wire::FeedRequest {
            from: from.to_owned(),
            code: Some(code),
            ..wire::FeedRequest::default()
        };
        assert_eq!(decode_feed_request(&request("3.2.1", 7)).unwrap().from, position);
        assert!(decode_feed_request(&request("3.2", 7)).unwrap_err().to_string().contains("position"));
        assert!(decode_feed_request(&request("", 70_000)).unwrap_err().to_string().contains("code"));
    }
}
