//! Repairs a shard's files from its other replicas. A continuous scrub finds corrupt segments, which are
//! replaced individually; if the ledger state cannot be opened at all, it is replaced entirely. The id index
//! is rebuilt from the segments. A segment in an unavailable archive is not replaced, because copies of all
//! archived history could fill the data disk.
//!
//! The Raft log is not modified: it holds this node's votes and entries, and a snapshot contains only what a
//! quorum has applied. A repaired replica can therefore keep voting. `backup/log_repair.rs` repairs a corrupt log.
//!
//! **Invariants.** A segment from a peer is accepted only if its hash is the one that this replica agreed on.
//! A snapshot is accepted only if all its pages and segments verify and it reaches the start of this
//! replica's log. Segments that are intact locally are not fetched. Every detected and every repaired
//! corruption is logged and counted.

pub(super) mod remote_snapshot;

use crate::router::ShardRouter;
use crate::router::backoff::RetryBackoff;
use crate::wait_log::WaitLog;
use bytes::{Buf, Bytes};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_ledger::shard::Repairer;
use fen_net::NodeId;
use fen_raft::{Executor, GroupId, SnapshotInbox, SnapshotPart, StateSnapshotContent};
use fen_shard::copy_start::CopiedShardLogStart;
use fen_shard::proposer::Proposer;
use fen_shard::reads::SEGMENT_HEAD_BYTES;
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::{ShardSnapshot, install};
use fen_store::journal::{Journal, JournalError};
use fen_store::segment::{SegmentHash, parse_file_name};
use remote_snapshot::fetch_snapshot_contents;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use std::{io, iter};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// The interval between scrubbing two segments on a node. Its shards share this rate, so the cost of scrubbing and the
/// duration of a pass depend on the amount of history and not on how it is divided.
const SCRUB_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest time between the starts of two passes, so that a short history is not read over and over.
const SCRUB_PASS_MIN: Duration = Duration::from_secs(20);
/// Timeout for fetching one chunk from a peer.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// The shortest delay between two attempts to read a segment or a snapshot.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The longest delay between two attempts to read a segment that a command needs.
const SEGMENT_RETRY_DELAY_MAX: Duration = Duration::from_secs(5);

/// The result of reopening a segment after a failed read.
enum SegmentState {
    Readable,
    ArchiveUnavailable(JournalError),
    NeedsRepair(JournalError),
}

fn io_error(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(error.to_string())
}

fn record_corruption_metric(kind: &'static str, status: &'static str) {
    metrics::counter!("fen_damage_total", "what" => kind, "mended" => status).increment(1);
}

/// Returns a shard's other replicas according to the cluster directory.
fn other_replicas(router: &ShardRouter, group: GroupId) -> Vec<NodeId> {
    let directory = router.directory();
    let shard = directory.shard_entry(group);
    let holders = shard.map_or(&[][..], |shard| &shard.replica_nodes);
    holders.iter().copied().map(NodeId).filter(|holder| *holder != router.node()).collect()
}

/// Scrubs a shard's segments in turn, each with its share of the index, for as long as this node serves the
/// shard, and repairs any corruption. Reading the whole index at once would use up a CPU quota and stall payments.
/// After an audit finds a problem, the whole index is checked first, and one full pass runs without pauses and
/// verifies every hash.
pub async fn run_shard_scrubber(router: ShardRouter, proposer: Proposer, node_started_at: Instant) {
    let (group, executor, mut next) = (proposer.group().id(), proposer.executor().clone(), 0);
    let (mut unthrottled, mut pass_started_at) = (0, Instant::now());
    let mut has_reported_archive = false;
    while router.is_current_proposer(&proposer) {
        let Ok(journal) = proposer.group().read_local(|machine| machine.shard().journal().clone()).await
        else {
            return;
        };
        if next >= journal.sealed_chunk_count() {
            next = 0;
        }
        let (for_thread, checks_whole_index) = (journal.clone(), next == 0 && unthrottled > 0);
        let scrub_index = move || {
            if checks_whole_index { for_thread.repair_index() } else { for_thread.scrub_index_share(next) }
        };
        if let Ok(Err(error)) = executor.run_blocking(scrub_index).await {
            tracing::error!(group = group.0, fault = %error, "index repair failed");
        }
        for error in journal.take_repaired_errors() {
            tracing::warn!(group = group.0, fault = %error, "index repaired");
            record_corruption_metric("index", "found");
            record_corruption_metric("index", "mended");
        }
        if next < journal.sealed_chunk_count() {
            let (number, for_thread) = (next, journal.clone());
            if number == 0 {
                (pass_started_at, has_reported_archive) = (Instant::now(), false);
            }
            next += 1;
            let check = if unthrottled > 0 { Journal::verify_segment } else { Journal::scrub_segment };
            let verified = executor.run_blocking(move || check(&for_thread, number)).await;
            if let Ok(Err(error)) = verified {
                let repair = SegmentRepair { router: &router, executor: &executor, group, journal: &journal };
                let state = if error.is_corruption() {
                    SegmentState::NeedsRepair(error)
                } else {
                    repair.reopen(number, &error).await
                };
                match state {
                    SegmentState::Readable => {}
                    SegmentState::ArchiveUnavailable(error) => {
                        if !std::mem::replace(&mut has_reported_archive, true) {
                            tracing::error!(group = group.0, segment = number, fault = %error, "archive unavailable");
                        }
                    }
                    SegmentState::NeedsRepair(error) => {
                        repair.try_repair(number, &error).await;
                    }
                }
            }
        }
        if unthrottled > 0 {
            unthrottled -= 1;
            continue;
        }
        let has_ended_pass = next > 0 && next >= journal.sealed_chunk_count();
        let rest_of_pass = SCRUB_PASS_MIN.saturating_sub(pass_started_at.elapsed());
        let pause_min = if has_ended_pass { rest_of_pass } else { Duration::ZERO };
        let groups: Vec<GroupId> = router.proposers().iter().map(|other| other.group().id()).collect();
        let turn = next_scrub_turn(group, &groups, node_started_at.elapsed() + pause_min);
        let pause = tokio::time::timeout_at(node_started_at + turn, proposer.repair_signal().notified());
        if pause.await.is_ok() {
            (next, unthrottled) = (journal.sealed_chunk_count(), journal.sealed_chunk_count());
        }
    }
}

/// Returns the time of a shard's first turn to scrub that is later than `after`. Both count from the node's start.
///
/// The node's shards, given in any order, take turns in the order of their ids. With pauses of a fixed length, shards
/// that start or are suspended together would stay in phase, and their combined work could use up a CPU quota.
fn next_scrub_turn(group: GroupId, groups: &[GroupId], after: Duration) -> Duration {
    let intervals = |count: usize| SCRUB_INTERVAL * u32::try_from(count).unwrap_or(1);
    let offset = intervals(groups.iter().filter(|other| **other < group).count());
    let Some(since_first_turn) = after.checked_sub(offset) else { return offset };
    let period = intervals(groups.len().max(1));
    let completed_periods = since_first_turn.as_nanos() / period.as_nanos();
    offset + period * u32::try_from(completed_periods + 1).unwrap_or(u32::MAX)
}

/// Creates the callback that a shard's state machine uses when its next command needs an unreadable segment: it
/// blocks until an intact copy arrives or the archive returns. In a simulation blocking is not allowed, so the
/// state machine stops instead.
///
/// The state machine holds only one end of a channel. It ends once the node's router drops it, and it does
/// not keep the router alive.
pub fn build_segment_repairer(
    router: ShardRouter,
    executor: Executor,
    group: GroupId,
    journal: Arc<Journal>,
) -> Option<Repairer> {
    executor.may_block_on_workers().then(|| -> Repairer {
        // Each caller blocks until its reply arrives, so one slot is enough.
        let (requests, mut request_receiver) = mpsc::channel::<(u32, JournalError, oneshot::Sender<bool>)>(1);
        tokio::spawn(async move {
            let repair = SegmentRepair { router: &router, executor: &executor, group, journal: &journal };
            while let Some((number, error, reply)) = request_receiver.recv().await {
                let is_readable = repair.provide(number, &error).await;
                router.failed_command_registry().for_shard(group.0).set_blocked_reason(None);
                // There is no receiver if the state machine has been stopped.
                let _ignored = reply.send(is_readable);
            }
        });
        Arc::new(move |error| {
            let Some(number) = unreadable_segment(error) else { return false };
            let (reply_sender, reply) = oneshot::channel();
            requests.blocking_send((number, error.clone(), reply_sender)).is_ok()
                && reply.blocking_recv().unwrap_or(false)
        })
    })
}

/// Returns the number of the segment that an error refers to, if any.
fn unreadable_segment(error: &JournalError) -> Option<u32> {
    if let JournalError::Missing { segment_number, .. } = error {
        return Some(*segment_number);
    }
    let JournalError::Disk { file, .. } = error else { return error.corrupt_segment() };
    parse_file_name(file.file_name()?.to_str()?).map(|(number, _hash)| number)
}

/// Repairs the segments of one replica's history.
struct SegmentRepair<'a> {
    router: &'a ShardRouter,
    executor: &'a Executor,
    group: GroupId,
    journal: &'a Arc<Journal>,
}

impl SegmentRepair<'_> {
    /// Reopens a segment after a read failed with `error`, and classifies the result.
    async fn reopen(&self, number: u32, error: &JournalError) -> SegmentState {
        let journal = self.journal.clone();
        let reopen = move || match journal.reopen_segment(number) {
            Ok(()) => SegmentState::Readable,
            Err(error) if journal.is_archive_unavailable(number, &error) => {
                SegmentState::ArchiveUnavailable(error)
            }
            Err(error) => SegmentState::NeedsRepair(error),
        };
        self.executor.run_blocking(reopen).await.unwrap_or_else(|_| SegmentState::NeedsRepair(error.clone()))
    }

    /// Makes a segment readable for a command that needs it, and returns whether that succeeded.
    async fn provide(&self, number: u32, error: &JournalError) -> bool {
        if error.is_corruption() {
            return self.try_repair(number, error).await;
        }
        let mut wait_log = WaitLog::default();
        let is_readable = self.wait_until_readable(number, error, &mut wait_log).await;
        if let Some(waited_seconds) = wait_log.waited_seconds() {
            tracing::info!(
                group = self.group.0,
                segment = number,
                waited_seconds,
                is_readable,
                "wait for the archive ended"
            );
        }
        is_readable
    }

    /// Retries a missing or unreadable segment with backoff until it can be read. Returns `false` once this node does not
    /// serve the shard. That includes the replay during the shard's start, which would block the start of other shards
    /// and is retried by the shard supervisor. Records the reason for the wait, which the caller clears.
    async fn wait_until_readable(&self, number: u32, error: &JournalError, wait_log: &mut WaitLog) -> bool {
        let (router, group) = (self.router, self.group);
        let mut proposer = router.proposer(group);
        let backoff = RetryBackoff::start_with_limits(RETRY_DELAY, SEGMENT_RETRY_DELAY_MAX);
        loop {
            let reason = match self.reopen(number, error).await {
                SegmentState::Readable => return true,
                SegmentState::ArchiveUnavailable(error) => {
                    // The shard supervisor logs the failures during a start.
                    if proposer.is_some()
                        && let Some(waited_seconds) = wait_log.record_failure()
                    {
                        tracing::error!(group = group.0, segment = number, waited_seconds, fault = %error, "archive unavailable; the replica is waiting for it");
                    }
                    format!(
                        "is paused until the bucket or directory with its old history is available: {error}"
                    )
                }
                SegmentState::NeedsRepair(error) => {
                    if self.try_repair(number, &error).await {
                        return true;
                    }
                    format!("is paused until another replica supplies a segment of its history: {error}")
                }
            };
            router.failed_command_registry().for_shard(group.0).set_blocked_reason(Some(reason));
            let retry_at = Instant::now() + backoff.next_delay();
            loop {
                tokio::time::sleep(RETRY_DELAY).await;
                // A group applies entries shortly before its proposer is registered.
                proposer = proposer.or_else(|| router.proposer(group));
                if !proposer.as_ref().is_some_and(|proposer| router.is_current_proposer(proposer)) {
                    return false;
                }
                if Instant::now() >= retry_at {
                    break;
                }
            }
        }
    }

    /// Repairs a corrupt segment, logs the result and returns whether it succeeded.
    async fn try_repair(&self, number: u32, error: &JournalError) -> bool {
        let group = self.group;
        tracing::error!(group = group.0, segment = number, fault = %error, "corrupt segment detected");
        record_corruption_metric("segment", "found");
        let repaired = self.replace(number).await;
        match &repaired {
            Ok(from) => {
                tracing::warn!(group = group.0, segment = number, %from, "a segment is repaired");
                record_corruption_metric("segment", "mended");
            }
            Err(error) => {
                tracing::error!(group = group.0, segment = number, fault = %error, "segment repair failed");
            }
        }
        repaired.is_ok()
    }

    /// Fetches a segment from the first replica that has an intact copy, and installs it.
    async fn replace(&self, number: u32) -> io::Result<NodeId> {
        let mut last_error = io_error("no other replica holds this shard");
        for replica in other_replicas(self.router, self.group) {
            let (hash, bytes) = match fetch_segment(self.router, self.group, replica, number).await {
                Ok(fetched) => fetched,
                Err(error) => {
                    last_error = io_error(error);
                    continue;
                }
            };
            let journal = self.journal.clone();
            let install = move || {
                let agreed = journal.segment_hash(number).or_else(|| journal.hash_in_file_name(number));
                // The name of the local file records the hash that the replicas agreed on.
                if agreed.is_some_and(|agreed| agreed != hash) {
                    return Err(io_error("the peer's segment with this number has a different hash"));
                }
                journal.install_segment(number, &hash, &bytes).map_err(|error: JournalError| io_error(error))
            };
            match self.executor.run_blocking(install).await.flatten() {
                Ok(()) => return Ok(replica),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }
}

async fn fetch_segment(
    router: &ShardRouter,
    group: GroupId,
    replica: NodeId,
    number: u32,
) -> Result<(SegmentHash, Vec<u8>), ServeError> {
    let malformed = || ServeError::malformed("malformed segment from a peer");
    let mut segment = Vec::new();
    loop {
        let request = wire::SegmentChunkRequest { number, offset: segment.len() as u64 };
        let query = ShardQuery::SegmentPiece(request);
        let mut chunk = router.query_replica(replica, group, &query, Instant::now() + CHUNK_TIMEOUT).await?;
        if chunk.len() <= SEGMENT_HEAD_BYTES {
            return Err(malformed());
        }
        let mut hash = [0; 32];
        chunk.copy_to_slice(&mut hash);
        let size = chunk.get_u64_le();
        segment.extend_from_slice(&chunk);
        if size > install::SEGMENT_BYTES_MAX || segment.len() as u64 > size {
            return Err(malformed());
        }
        if segment.len() as u64 == size {
            return Ok((SegmentHash::new(hash), segment));
        }
    }
}

/// Fetches shard snapshots from replicas that have them.
pub struct SnapshotFetcher<'a> {
    /// Reaches the other replicas.
    pub router: &'a ShardRouter,
    /// Receives the files that they send.
    pub snapshot_inbox: &'a SnapshotInbox,
    /// Runs the disk work.
    pub executor: &'a Executor,
}

impl SnapshotFetcher<'_> {
    /// Replaces the ledger state in `shard_dir`, which cannot be opened, with that of another replica. The
    /// new state covers the log at least up to `at_least`.
    pub async fn repair_state(
        &self,
        group: GroupId,
        shard_dir: ShardDir,
        at_least: u64,
    ) -> io::Result<NodeId> {
        record_corruption_metric("books", "found");
        let from = self.restore_state(group, shard_dir, at_least).await?;
        record_corruption_metric("books", "mended");
        Ok(from)
    }

    /// Like [`Self::repair_state`], for state that is outdated or missing rather than corrupt.
    pub async fn restore_state(
        &self,
        group: GroupId,
        shard_dir: ShardDir,
        at_least: u64,
    ) -> io::Result<NodeId> {
        let for_thread = shard_dir.clone();
        let journal = self.executor.run_blocking(move || for_thread.open_journal()).await.flatten()?;
        let journal = Arc::new(journal);
        for number in 0..journal.sealed_chunk_count() {
            let for_thread = journal.clone();
            if self.executor.run_blocking(move || for_thread.verify_segment(number)).await?.is_err() {
                let (router, executor) = (self.router, self.executor);
                SegmentRepair { router, executor, group, journal: &journal }.replace(number).await?;
            }
        }
        // Reuse nothing from the checkpoint; the segments have been verified.
        let for_thread = (shard_dir.clone(), journal.clone());
        let local_data = move || {
            let (shard_dir, journal) = for_thread;
            let empty_checkpoint = shard_dir.next_checkpoint_dir()?.open_checkpoint_store()?.current();
            let chunks = journal.sealed_chunk_count();
            Ok::<_, io::Error>(ShardSnapshot::new(
                empty_checkpoint,
                journal,
                chunks,
                shard_dir.disk().clone(),
            ))
        };
        let local_data = self.executor.run_blocking(local_data).await.flatten()?;
        let replicas = other_replicas(self.router, group);
        let (from, state_snapshot) =
            self.fetch_from_any_replica(group, group, &replicas, at_least, Arc::new(local_data)).await?;
        self.install_snapshot(group, state_snapshot, shard_dir, journal, None).await?;
        Ok(from)
    }

    /// Copies a shard's ledger state into the directory of another shard, whose log starts at `start`. Data
    /// that an earlier copy already contains is not fetched again.
    pub async fn copy_shard_state(
        &self,
        source: GroupId,
        to: GroupId,
        shard_dir: ShardDir,
        at_least: u64,
        start: CopiedShardLogStart,
    ) -> io::Result<NodeId> {
        let mut replicas = other_replicas(self.router, source);
        if self.router.proposer(source).is_some() {
            replicas.insert(0, self.router.node());
        }
        let for_thread = shard_dir.clone();
        let existing = move || {
            let (journal, checkpoint) =
                (Arc::new(for_thread.open_journal()?), for_thread.open_checkpoint_store()?.current());
            let chunks = journal.sealed_chunk_count();
            let existing = ShardSnapshot::new(checkpoint, journal.clone(), chunks, for_thread.disk().clone());
            Ok::<_, io::Error>((journal, existing))
        };
        let (journal, existing) = self.executor.run_blocking(existing).await.flatten()?;
        let (from, state_snapshot) =
            self.fetch_from_any_replica(source, to, &replicas, at_least, Arc::new(existing)).await?;
        self.install_snapshot(to, state_snapshot, shard_dir, journal, Some(start)).await?;
        Ok(from)
    }

    /// Copies one replica's current checkpoint into an empty directory, and returns that directory.
    pub(crate) async fn copy_checkpoint_from(
        &self,
        replica: NodeId,
        group: GroupId,
        target: ShardDir,
    ) -> io::Result<ShardDir> {
        let snapshot = self.fetch_state_snapshot(replica, group, group, 0, Arc::new(Bytes::new())).await?;
        let unpack = move || {
            install::unpack_snapshot(&*snapshot, &target, &target.open_journal()?, None).map(|()| target)
        };
        let target = self.executor.run_blocking(unpack).await.flatten()?;
        self.snapshot_inbox.clear(group).await.map(|()| target)
    }

    /// Fetches the snapshot from the first replica that can provide it.
    async fn fetch_from_any_replica(
        &self,
        source: GroupId,
        to: GroupId,
        replicas: &[NodeId],
        at_least: u64,
        local: Arc<dyn StateSnapshotContent>,
    ) -> io::Result<(NodeId, Arc<dyn StateSnapshotContent>)> {
        let mut last_error = io_error("no other replica holds this shard");
        let mut candidates: VecDeque<NodeId> = replicas.iter().copied().collect();
        let deadline = Instant::now() + remote_snapshot::STATE_SNAPSHOT_TIMEOUT;
        while let Some(replica) = candidates.pop_front() {
            match self.fetch_state_snapshot(replica, source, to, at_least, local.clone()).await {
                Ok(state_snapshot) => return Ok((replica, state_snapshot)),
                Err(error) => last_error = error,
            }
            // It may be starting too, but the others come first.
            if last_error.kind() == io::ErrorKind::NotConnected
                && Instant::now() < deadline
                && !self.router.handshake_context().is_given_up(replica)
            {
                candidates.push_back(replica);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        Err(last_error)
    }

    async fn fetch_state_snapshot(
        &self,
        replica: NodeId,
        source: GroupId,
        to: GroupId,
        at_least: u64,
        local: Arc<dyn StateSnapshotContent>,
    ) -> io::Result<Arc<dyn StateSnapshotContent>> {
        let (remote, contents_bytes) =
            fetch_snapshot_contents(self.router, source, replica, at_least).await?;
        let length = contents_bytes.len();
        let contents = install::decode_snapshot_contents(contents_bytes.clone())?;
        let parts = iter::once(SnapshotPart::from_content(&contents_bytes)).chain(contents.parts()).collect();
        let mut incoming = self.snapshot_inbox.begin_receiving(to, parts, Some(local)).await?;
        for range in incoming.missing_ranges() {
            let mut offset = range.start;
            while offset < range.end {
                let remaining = range.end - offset;
                // The table of contents is the first part and has already been fetched.
                let chunk = match usize::try_from(offset) {
                    Ok(start) if start < length => {
                        contents_bytes.slice(start..length.min(usize::try_from(range.end).unwrap_or(length)))
                    }
                    Ok(_) | Err(_) => remote.fetch_chunk(offset, remaining).await?,
                };
                let (chunk_offset, bytes) = (offset, chunk.len() as u64);
                incoming = self
                    .executor
                    .run_blocking(move || incoming.write_chunk(chunk_offset, chunk).map(|()| incoming))
                    .await
                    .flatten()?;
                offset += bytes;
            }
        }
        incoming.finish()
    }

    /// Installs a snapshot, as the start of another shard if `copy` is given.
    async fn install_snapshot(
        &self,
        group: GroupId,
        state_snapshot: Arc<dyn StateSnapshotContent>,
        shard_dir: ShardDir,
        journal: Arc<Journal>,
        copy: Option<CopiedShardLogStart>,
    ) -> io::Result<()> {
        let install = move || {
            let next = shard_dir.next_checkpoint_dir()?;
            let copy = copy.as_ref().map(|copy| copy as &dyn install::SnapshotRewrite);
            install::unpack_snapshot(&*state_snapshot, &next, &journal, copy)?;
            next.activate(&shard_dir)
        };
        self.executor.run_blocking(install).await.flatten()?;
        self.snapshot_inbox.clear(group).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_take_turns_to_scrub_in_the_order_of_their_ids() {
        let groups = [7, 1, 4].map(GroupId);
        let turns_ms = |after_ms| {
            let after = Duration::from_millis(after_ms);
            [1, 4, 7].map(|id| next_scrub_turn(GroupId(id), &groups, after).as_millis())
        };
        assert_eq!(turns_ms(0), [3_000, 1_000, 2_000]);
        assert_eq!(turns_ms(1_000), [3_000, 4_000, 2_000]);
        assert_eq!(turns_ms(20_500), [21_000, 22_000, 23_000]);
    }

    #[test]
    fn the_scrubber_of_a_removed_last_shard_still_pauses() {
        assert_eq!(next_scrub_turn(GroupId(1), &[], Duration::ZERO), SCRUB_INTERVAL);
    }
}
