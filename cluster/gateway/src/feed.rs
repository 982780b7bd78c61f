//! The change feed across all shards: a single stream that preserves each shard's own order.
//!
//! One task per shard requests pages from the shard's leader, waiting there for new changes. The pages go
//! into a shared queue and from there to the reader. A position lists the position of every shard:
//! `1:POSITION,2:POSITION`.
//!
//! **Invariants.** Each change is delivered once per stream, with the position after it, so a reader that
//! resumes from the last position it processed misses nothing. A slow reader applies backpressure: at most
//! one page per shard plus two more are buffered for it. If a shard rejects the position, that error is
//! delivered before anything else. An idle stream sends empty pages as keep-alives. The reader is
//! authorised again for each page, so a stream ends when its role is revoked or narrowed. A stream that does not
//! follow reports its end only after confirming that a split has not added a shard.
//!
//! **A lost shard** does not hold up the others, and its position stays unchanged. A stream that follows applies its
//! [`OutagePolicy`]. Any other stream delivers all changes of the healthy shards, and then ends with an error that names
//! the lost ones.

#[cfg(test)]
mod tests;

use super::{CallContext, Gateway, as_current_caller};
use fen_access::Operation;
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_ledger::FeedPosition;
use fen_node::directory::Directory;
use fen_node::router::backoff::RetryBackoff;
use fen_node::router::fail_fast::without_fail_fast;
use fen_node::router::gather::require_all_shard_results;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// Minimum interval between empty pages, which advance the position.
const EMPTY_FEED_PAGE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time that a stream stays silent, even if no shard is reachable. Also the time to wait for each
/// shard's first page, unless the shard is down.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a read may take before its shard stops counting as caught up. An idle shard responds within a second.
const STALLED_READ_DELAY: Duration = Duration::from_secs(2);
/// Minimum delay before retrying a busy or unavailable shard.
const FEED_RETRY_DELAY_MIN: Duration = Duration::from_millis(50);
/// The interval at which a slow read checks its shard for an outage, if the reader fails fast.
const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a stream that does not follow retries a busy shard.
const BUSY_SHARD_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a stream that follows waits for a shard before it reports an outage. The other shards make progress in this time.
const OUTAGE_REPORT_DELAY: Duration = Duration::from_secs(10);
/// How long a stream waits for the shards, or for the directory, to confirm the list of shards.
const SHARD_LIST_TIMEOUT: Duration = Duration::from_secs(2);

type ShardFeedPage = Result<wire::FeedPage, ServeError>;

/// The behaviour of a stream that follows while a shard is unavailable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OutagePolicy {
    /// Wait without an error. This is the default.
    Wait,
    /// End with an error that names the shard, after [`OUTAGE_REPORT_DELAY`]. Used for gRPC, whose pages cannot list shards.
    Report,
    /// Keep waiting, and add the shard to [`ChangeFeed::missing_shards`] after [`OUTAGE_REPORT_DELAY`]. Used for REST.
    Track,
}

impl OutagePolicy {
    /// Returns this policy if a request's [`FEED_ERRORS_METADATA_KEY`](fen_api::feed::FEED_ERRORS_METADATA_KEY) is `true`, and
    /// [`Self::Wait`] otherwise.
    pub(crate) fn if_requested(self, header: Option<&[u8]>) -> Self {
        if matches!(header, Some(b"true")) { self } else { Self::Wait }
    }
}

/// A running feed.
pub(crate) struct ChangeFeed {
    pub(crate) pages: mpsc::Receiver<ShardFeedPage>,
    /// The current state, which may be ahead of the pages that the reader has received.
    pub(crate) missing_shards: watch::Receiver<MissingShards>,
}

/// The shards that a stream is waiting for.
pub(crate) struct MissingShards {
    /// The shards that have sent no page since the stream was opened, or since their outage was detected.
    pub(crate) shards: BTreeSet<u32>,
    /// Whether the stream has detected an outage. It has then run for long enough that a shard without a first page is missing too.
    pub(crate) has_detected_outage: bool,
}

impl MissingShards {
    /// Returns the missing shards, or `None` while a new stream is still waiting for first pages.
    pub(crate) fn list(&self) -> Option<&BTreeSet<u32>> {
        (self.has_detected_outage || self.shards.is_empty()).then_some(&self.shards)
    }

    /// Returns the missing shards for the error that ends a stream, if it names a shard.
    pub(crate) fn list_for_error(&self, error: &ServeError) -> Option<BTreeSet<u32>> {
        let named = error.code().shard().filter(|shard| *shard != GroupId::DIRECTORY.0)?;
        Some(self.shards.iter().copied().chain([named]).collect())
    }
}

/// A message from a shard's task to the merged stream.
enum ShardUpdate {
    Page(ShardFeedPage),
    /// The shard is down or has stalled. The stream must not wait for its first page, or count it as caught up.
    Down,
    /// The shard has been unavailable for [`OUTAGE_REPORT_DELAY`], and its task keeps retrying.
    Missing,
}

/// A reader's position on each shard.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
struct FeedCursor(BTreeMap<u32, FeedPosition>);

impl fmt::Display for FeedCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (shard, position)) in self.0.iter().enumerate() {
            let comma = if index > 0 { "," } else { "" };
            write!(f, "{comma}{shard}:{position}")?;
        }
        Ok(())
    }
}

/// The reason why a reader's position cannot be parsed.
#[derive(Debug, Error)]
enum FeedCursorError {
    #[error("invalid feed position: missing shard number: pass the position exactly as it was returned")]
    MissingShard,
    #[error("invalid feed position: malformed shard position: pass the position exactly as it was returned")]
    MalformedPosition,
}

impl FeedCursor {
    fn parse(text: &str) -> Result<Self, FeedCursorError> {
        let mut cursor = BTreeMap::new();
        for entry in text.split(',').filter(|entry| !entry.is_empty()) {
            let (shard, position) = entry.split_once(':').ok_or(FeedCursorError::MissingShard)?;
            let shard: u32 = shard.parse().map_err(|_| FeedCursorError::MissingShard)?;
            let position = position.parse().map_err(|_| FeedCursorError::MalformedPosition)?;
            cursor.insert(shard, position);
        }
        Ok(Self(cursor))
    }

    /// Advances a shard's position.
    fn advance_shard(&mut self, shard: u32, position: &str) -> Result<(), ServeError> {
        let position = position.parse().map_err(|_| super::malformed_response())?;
        self.0.insert(shard, position);
        Ok(())
    }
}

fn shard_numbers(directory: &Directory) -> BTreeSet<u32> {
    directory.shards.iter().map(|shard| shard.group).collect()
}

fn has_content(page: &wire::FeedPage) -> bool {
    !page.changes.is_empty() || !page.gaps.is_empty()
}

fn shards_changed_error() -> ServeError {
    ServeError::concurrent_change("the cluster's set of shards has changed: resume from the last position")
}

/// Reads a page, and retries for a limited time while the shard is busy. In follow mode it retries without a limit, and
/// also while the shard is unavailable, because a leader will be elected, until `outages` requires a report.
async fn read_page_with_retry<F: Future<Output = ShardFeedPage>>(
    is_following: bool,
    outages: OutagePolicy,
    read: impl Fn() -> F,
) -> ShardFeedPage {
    let started_at = Instant::now();
    let is_retryable = |error: &ServeError| {
        let is_busy = matches!(error, ServeError::Busy);
        if is_following {
            let is_report_due = outages != OutagePolicy::Wait
                && error.code().shard().is_some()
                && started_at.elapsed() >= OUTAGE_REPORT_DELAY;
            is_busy || (error.is_outcome_unknown() && !is_report_due)
        } else {
            is_busy && started_at.elapsed() < BUSY_SHARD_TIMEOUT
        }
    };
    let backoff = RetryBackoff::start_with_minimum(FEED_RETRY_DELAY_MIN);
    loop {
        let page = read().await;
        if !page.as_ref().is_err_and(is_retryable) {
            return page;
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

impl Gateway {
    /// Starts a feed. It ends when the reader drops it, when all changes have been delivered and it is not
    /// following, or on an error.
    pub(crate) fn start_change_feed(
        &self,
        request: &wire::FeedRequest,
        outages: OutagePolicy,
    ) -> Result<ChangeFeed, ServeError> {
        let mut request = request.clone();
        Self::set_audit_subject(|| {
            format!(
                "all changes, ledger {}",
                request.ledger.map_or("any".to_owned(), |ledger| ledger.to_string())
            )
        });
        if let Some(scope) = self.caller_reading_scope(Operation::ReadFeed) {
            request.ledger = scope.resolve_ledger_filter(request.ledger)?;
            scope.require_all_products(request.ledger.as_slice())?;
        }
        let cursor = FeedCursor::parse(&request.from)
            .map_err(|error| ServeError::invalid(ErrorCause::for_field_path("from"), error))?;
        let changes = self.router().subscribe_to_directory();
        let directory: Arc<Directory> = changes.borrow().clone();
        let shards = shard_numbers(&directory);
        if shards.is_empty() {
            return Err(ServeError::not_bootstrapped());
        }
        let (pages, pages_rx) = mpsc::channel(1);
        let merged = MergedFeed::new(cursor, shards, request.follow);
        let feed = ChangeFeed { pages: pages_rx, missing_shards: merged.missing_shards.subscribe() };
        if let Some(unknown) = merged.cursor.0.keys().copied().find(|shard| !merged.shards.contains(shard)) {
            tokio::spawn(self.clone().reject_unknown_shard(unknown, pages));
            return Ok(feed);
        }
        let (parts_tx, parts) = mpsc::channel(1);
        for shard in &merged.shards {
            let from = merged.cursor.0.get(shard).copied().unwrap_or(FeedPosition::BEGIN).to_string();
            let request = wire::FeedRequest { from, ..request.clone() };
            let stream = self.clone().stream_shard_changes(*shard, request, outages, parts_tx.clone());
            // The shard checks each page against its own grants.
            tokio::spawn(as_current_caller(stream));
        }
        let checks = PageChecks {
            gateway: self.clone(),
            directory,
            ledger: request.ledger,
            is_following: request.follow,
        };
        tokio::spawn(as_current_caller(merge(merged, parts, changes, pages, checks)));
        Ok(feed)
    }

    /// Ends a feed whose position names a shard that this node does not know. The error is retryable unless the latest
    /// directory lacks the shard too.
    async fn reject_unknown_shard(self, shard: u32, pages: mpsc::Sender<ShardFeedPage>) {
        let deadline = Instant::now() + SHARD_LIST_TIMEOUT;
        let error = match self.router().read_latest_directory(deadline).await {
            Ok(latest) if shard_numbers(&latest).contains(&shard) => shards_changed_error(),
            Ok(_latest) => ServeError::invalid(
                ErrorCause::for_field_path("from"),
                format!("invalid feed position: shard {shard} does not exist in this cluster"),
            ),
            Err(error) => error,
        };
        // The reader may have disconnected.
        let _send_result = pages.send(Err(error)).await;
    }

    /// Returns an error if the cluster has a shard that `started_with` lacks. It needs the directory's quorum only if the
    /// shards cannot confirm their slots.
    async fn confirm_feed_shards(&self, started_with: &Directory) -> Result<(), ServeError> {
        let call = CallContext::with_timeout(Some(SHARD_LIST_TIMEOUT), false);
        if self.confirm_no_shard_added(started_with, &call).await.is_err()
            && self.check_no_shard_added(started_with).is_ok()
        {
            self.router().read_latest_directory(Instant::now() + SHARD_LIST_TIMEOUT).await?;
        }
        self.check_no_shard_added(started_with).map_err(|_busy| shards_changed_error())
    }

    /// Checks that the current grants allow the caller to read the feed of a ledger, or of all ledgers.
    fn authorise_feed(&self, ledger: Option<u32>) -> Result<(), ServeError> {
        let directory = self.directory();
        let is_enforced = directory.access_control.are_grants_enforced();
        let Some(caller) = Caller::current().filter(|caller| is_enforced && !caller.has_second_user_approval)
        else {
            return Ok(());
        };
        directory
            .access_control
            .authorize(caller.principal.as_ref(), Operation::ReadFeed)
            .map_err(ServeError::denied)?;
        // After a change to the caller's grants, the shards are read again only once this is recorded.
        caller.record_authorisation(directory.access_control.grants_version(), None);
        let Some(scope) = self.caller_reading_scope(Operation::ReadFeed) else { return Ok(()) };
        let allowed = scope.resolve_ledger_filter(ledger)?;
        if allowed != ledger.filter(|ledger| *ledger != 0) {
            return Err(scope.out_of_scope_error("all ledgers, which this feed covers"));
        }
        scope.require_all_products(allowed.as_slice())
    }

    async fn read_shard_feed_page(&self, shard: u32, request: &wire::FeedRequest) -> ShardFeedPage {
        let (query, call) = (ShardQuery::Feed(request.clone()), CallContext::with_timeout(None, false));
        // A stream that follows must keep waiting, and `read_next_page` decides when any other fails fast.
        peer_request::decode_message(without_fail_fast(self.read_shard(GroupId(shard), &query, &call)).await?)
    }

    /// Reads a shard's next page. During an outage, a stream that does not follow fails early if its caller fails fast.
    /// Otherwise the read continues, and a shard that is down or has stalled is reported to the merged stream.
    async fn read_next_page(
        &self,
        shard: u32,
        request: &wire::FeedRequest,
        outages: OutagePolicy,
        is_first: bool,
        pages: &mpsc::Sender<(u32, ShardUpdate)>,
    ) -> ShardFeedPage {
        // No page is delivered until every shard has sent its first, so an idle shard must not wait for a change.
        let query = wire::FeedRequest { follow: request.follow && !is_first, ..request.clone() };
        let mut read =
            pin!(read_page_with_retry(request.follow, outages, || self.read_shard_feed_page(shard, &query)));
        if !request.follow && Caller::current_fails_fast() {
            return tokio::select! {
                biased;
                page = &mut read => page,
                error = self.wait_for_shard_outage(GroupId(shard)) => Err(error),
            };
        }
        if is_first || request.follow {
            let outage = async {
                if is_first {
                    self.router().wait_until_shard_is_down(GroupId(shard)).await;
                } else {
                    tokio::time::sleep(STALLED_READ_DELAY).await;
                }
            };
            tokio::select! {
                biased;
                page = &mut read => return page,
                () = outage => {}
            }
            // The reader may have disconnected.
            let _send_result = pages.send((shard, ShardUpdate::Down)).await;
        }
        read.await
    }

    /// Returns an error that names a shard once it has an outage, which a leader election does not cause.
    async fn wait_for_shard_outage(&self, group: GroupId) -> ServeError {
        let router = self.router();
        loop {
            tokio::time::sleep(OUTAGE_CHECK_INTERVAL).await;
            let deadline = CallContext::with_timeout(None, false).deadline;
            if let Err(error) = Box::pin(router.require_available_shards([group].into(), deadline)).await {
                return error;
            }
        }
    }

    /// Streams one shard's changes, page by page.
    async fn stream_shard_changes(
        self,
        shard: u32,
        mut request: wire::FeedRequest,
        outages: OutagePolicy,
        pages: mpsc::Sender<(u32, ShardUpdate)>,
    ) {
        let mut last_sent_at: Option<Instant> = None;
        loop {
            let page = tokio::select! {
                page = self.read_next_page(shard, &request, outages, last_sent_at.is_none(), &pages) => page,
                () = pages.closed() => return,
            };
            let page = match page {
                Ok(page) => page,
                Err(error)
                    if request.follow && outages == OutagePolicy::Track && error.is_outcome_unknown() =>
                {
                    if pages.send((shard, ShardUpdate::Missing)).await.is_err() {
                        return;
                    }
                    continue;
                }
                Err(error) => {
                    // The reader may have disconnected.
                    let _send_result = pages.send((shard, ShardUpdate::Page(Err(error)))).await;
                    return;
                }
            };
            request.from.clone_from(&page.position);
            let is_last = page.is_end && !request.follow;
            if has_content(&page)
                || is_last
                || last_sent_at.is_none_or(|at| at.elapsed() >= EMPTY_FEED_PAGE_INTERVAL)
            {
                last_sent_at = Some(Instant::now());
                if pages.send((shard, ShardUpdate::Page(Ok(page)))).await.is_err() {
                    return;
                }
            }
            if is_last {
                return;
            }
        }
    }
}

/// The checks that a page must pass before it is delivered.
struct PageChecks {
    gateway: Gateway,
    /// The directory from which the feed took its shards.
    directory: Arc<Directory>,
    ledger: Option<u32>,
    is_following: bool,
}

impl PageChecks {
    /// Sends a page if it passes the checks, or else the error. Returns whether the stream continues.
    async fn deliver(&self, page: ShardFeedPage, pages: &mpsc::Sender<ShardFeedPage>) -> bool {
        let mut page = self.gateway.authorise_feed(self.ledger).and(page);
        let is_last = !self.is_following && page.as_ref().is_ok_and(|page| page.is_end);
        if is_last && let Err(error) = self.gateway.confirm_feed_shards(&self.directory).await {
            // Only the end is in doubt, so the page's changes precede the error.
            if let Some(last) = page.ok().filter(has_content) {
                // The reader may have disconnected.
                let _send_result = pages.send(Ok(wire::FeedPage { is_end: false, ..last })).await;
            }
            page = Err(error);
        }
        let is_ok = page.is_ok();
        pages.send(page).await.is_ok() && is_ok
    }
}

/// The state of the merged stream.
struct MergedFeed {
    cursor: FeedCursor,
    shards: BTreeSet<u32>,
    /// The shards whose latest page reached the end of their feed, and that have not stalled since.
    caught_up_shards: BTreeSet<u32>,
    missing_shards: watch::Sender<MissingShards>,
    is_following: bool,
    /// The errors of unavailable shards, which end the stream once the other shards have finished.
    deferred_errors: BTreeMap<u32, ServeError>,
}

impl MergedFeed {
    fn new(cursor: FeedCursor, shards: BTreeSet<u32>, is_following: bool) -> Self {
        Self {
            cursor,
            missing_shards: watch::Sender::new(MissingShards {
                shards: shards.clone(),
                has_detected_outage: false,
            }),
            shards,
            caught_up_shards: BTreeSet::new(),
            is_following,
            deferred_errors: BTreeMap::new(),
        }
    }

    fn record_outage(&self, shard: u32) {
        self.missing_shards.send_modify(|missing| {
            missing.shards.insert(shard);
            missing.has_detected_outage = true;
        });
    }

    /// Returns the page or error to deliver for a shard's update, if there is one.
    fn apply_update(&mut self, shard: u32, update: ShardUpdate) -> Option<ShardFeedPage> {
        match update {
            ShardUpdate::Down => {
                self.caught_up_shards.remove(&shard);
                None
            }
            ShardUpdate::Missing => {
                self.record_outage(shard);
                None
            }
            ShardUpdate::Page(Err(error)) if !self.is_following && error.code().shard().is_some() => {
                self.record_outage(shard);
                self.deferred_errors.insert(shard, error);
                None
            }
            ShardUpdate::Page(page) => Some(page.and_then(|page| self.with_merged_cursor(shard, page))),
        }
    }

    /// Returns an error that names every unavailable shard, if there is one.
    fn take_deferred_error(&mut self) -> Option<ServeError> {
        let errors: Vec<Result<(), ServeError>> =
            std::mem::take(&mut self.deferred_errors).into_values().map(Err).collect();
        require_all_shard_results(errors).err()
    }

    /// Rewrites a shard's page to carry the positions of all shards.
    fn with_merged_cursor(&mut self, shard: u32, mut page: wire::FeedPage) -> ShardFeedPage {
        for change in &mut page.changes {
            self.cursor.advance_shard(shard, &change.position)?;
            change.position = self.cursor.to_string();
        }
        self.cursor.advance_shard(shard, &page.position)?;
        page.position = self.cursor.to_string();
        self.missing_shards.send_if_modified(|missing| missing.shards.remove(&shard));
        if page.is_end {
            self.caught_up_shards.insert(shard);
        } else {
            self.caught_up_shards.remove(&shard);
        }
        page.is_end = self.caught_up_shards == self.shards;
        Ok(page)
    }

    /// Returns an empty keep-alive page.
    fn keep_alive_page(&self) -> wire::FeedPage {
        wire::FeedPage { position: self.cursor.to_string(), ..wire::FeedPage::default() }
    }

    /// Returns the first page of each shard that is not down, or the error if a shard rejects the request.
    async fn receive_first_pages(
        &mut self,
        parts: &mut mpsc::Receiver<(u32, ShardUpdate)>,
    ) -> Vec<ShardFeedPage> {
        let deadline = Instant::now() + KEEP_ALIVE_INTERVAL;
        let (mut awaited, mut pages) = (self.shards.clone(), Vec::new());
        while !awaited.is_empty() && pages.len() < 2 * self.shards.len() {
            let Ok(Some((shard, update))) = tokio::time::timeout_at(deadline, parts.recv()).await else {
                break;
            };
            awaited.remove(&shard);
            match self.apply_update(shard, update) {
                Some(Err(error)) => return vec![Err(error)],
                page => pages.extend(page),
            }
        }
        pages
    }
}

async fn merge(
    mut merged: MergedFeed,
    mut parts: mpsc::Receiver<(u32, ShardUpdate)>,
    mut changes: watch::Receiver<Arc<Directory>>,
    pages: mpsc::Sender<ShardFeedPage>,
    checks: PageChecks,
) {
    for page in merged.receive_first_pages(&mut parts).await {
        if !checks.deliver(page, &pages).await {
            return;
        }
    }
    let mut keep_alive_at = Instant::now() + KEEP_ALIVE_INTERVAL;
    loop {
        let merged_page = tokio::select! {
            part = parts.recv() => {
                if let Some((shard, update)) = part {
                    let Some(page) = merged.apply_update(shard, update) else { continue };
                    page
                } else {
                    let Some(error) = merged.take_deferred_error() else { return };
                    Err(error)
                }
            }
            changed = changes.changed() => {
                let is_same = changed.is_ok() && shard_numbers(&changes.borrow()) == merged.shards;
                if is_same {
                    continue;
                }
                Err(shards_changed_error())
            }
            () = tokio::time::sleep_until(keep_alive_at) => Ok(merged.keep_alive_page()),
            () = pages.closed() => return,
        };
        if !checks.deliver(merged_page, &pages).await {
            return;
        }
        keep_alive_at = Instant::now() + KEEP_ALIVE_INTERVAL;
    }
}
