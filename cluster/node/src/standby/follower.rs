//! Replicates another cluster's log archive, and takes over once two operators request it. The task runs on
//! every node of a standby site but is active only on the directory leader.
//!
//! Each round reads the new entries of every group's log, finds the latest time up to which all logs are
//! complete, has each shard's leader append its part, and updates the cluster directory last. All state lives
//! in the shards, the cluster directory or the archive, so the next leader can resume. `takeover.rs` ends replication.
//!
//! **Deposed leaders.** A round outlives its node's leadership. So shards receive entries only after the directory
//! has accepted the start of the round, and stop following only after it has accepted the cut. See
//! `directory/site.rs`.

mod shard_copy;
mod takeover;

use super::error::{SplitReplicationBlocker, StandbyError};
use super::progress;
use super::source_log::ArchivedLogReader;
use super::splits::StandbySplitConstraints;
use crate::directory::{
    Directory, DirectoryChange, IDLE_ENTRY_TAG, PrimarySiteEntry, SiteChange, SplitCopyOrigin, Standby,
};
use crate::router::ShardRouter;
use crate::site_state::SiteFailoverState;
use crate::site_state::position::StandbyProgressReport;
use data_encoding::HEXLOWER;
use fen_api::cluster_status::group_display_name;
use fen_base::entry_batch::to_standby_entry;
use fen_base::environment::open_archive_with_key_file;
use fen_base::peer_request::PeerRequest;
use fen_raft::{CommittedEntry, EntryBatch, Executor, GroupId};
use fen_shard::proposer::followed::PrimarySiteEntries;
use fen_store::disk::Disk;
use fen_store::log_archive::{ArchiveError, LogOwner};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between two rounds.
const REPLICATION_ROUND_INTERVAL: Duration = Duration::from_millis(300);
/// The delay after a failed round.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Timeout for a shard to apply its part of a round.
const ROUND_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum log time replicated per round, so that a standby that is far behind shows progress.
const LOG_TIME_PER_ROUND_NS_MAX: u64 = 60_000_000_000;
/// The approximate size of the chunks in which entries are sent to a shard's leader.
const CHUNK_BYTES: usize = 512 << 10;
/// Maximum size of the directory changes in one entry of the directory's log.
const DIRECTORY_CHANGES_BYTES_MAX: usize = 256 << 10;
/// How long a missing file is assumed to be in transit.
const MISSING_ARCHIVE_FILE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time between two progress reports to the primary.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// All replicated logs, by group.
type PrimarySiteLogs = BTreeMap<u32, ArchivedLogReader>;

/// The replication task of a standby site. See the module documentation.
pub(crate) struct StandbyReplicator {
    router: ShardRouter,
    executor: Executor,
    /// See [`fen_base::environment::NodeEnvironment::primary_site_archive`].
    primary_site_archive: Option<Arc<dyn Disk>>,
    backup_key_path: Option<PathBuf>,
    /// The readers of the primary's logs. If the map is empty, their positions are reloaded.
    primary_log_readers: PrimarySiteLogs,
    /// The time at which new entries last arrived.
    last_progress_at: Instant,
    /// When this node first tried to write the fence.
    fence_attempted_at: Option<Instant>,
    /// Why the fence could not be written.
    fence_error: String,
    /// The latest log time seen in the archive, and when it last advanced.
    newest_archived_log_time: (u64, Instant),
    /// Why the archive cannot be applied to its end, according to the last read.
    replication_blocked_reason: Option<String>,
    /// Why the promotion in progress cannot complete.
    promotion_blocked_reason: Option<String>,
    /// When progress was last reported to the primary.
    progress_reported_at: Instant,
    /// The shard copy that the standby must make next to follow a split of the primary, according to the last read.
    next_split_to_copy: Option<SplitCopyOrigin>,
    /// The new shard of the split whose outcome the standby is waiting for, and the log time before which all logs are
    /// complete.
    awaited_split: Option<(u32, u64)>,
    /// The new shard of a split that the primary will never finish.
    abandoned_split_shard: Option<u32>,
}

/// The entries of all groups up to one point in time.
#[derive(Default)]
struct ReplicationRound {
    until_log_time: u64,
    entries_by_group: BTreeMap<u32, Vec<CommittedEntry>>,
}

impl StandbyReplicator {
    pub(crate) fn new(
        router: ShardRouter,
        executor: Executor,
        primary_site_archive: Option<Arc<dyn Disk>>,
        backup_key_path: Option<PathBuf>,
    ) -> Self {
        Self {
            router,
            executor,
            primary_site_archive,
            backup_key_path,
            primary_log_readers: PrimarySiteLogs::new(),
            last_progress_at: Instant::now(),
            fence_attempted_at: None,
            fence_error: String::new(),
            newest_archived_log_time: (0, Instant::now()),
            replication_blocked_reason: None,
            promotion_blocked_reason: None,
            progress_reported_at: Instant::now(),
            next_split_to_copy: None,
            awaited_split: None,
            abandoned_split_shard: None,
        }
    }

    fn site_state(&self) -> &SiteFailoverState {
        self.router.sites()
    }

    /// Runs until the node stops.
    pub(crate) async fn run(mut self) {
        let mut changes = self.router.subscribe_to_directory();
        loop {
            let directory = changes.borrow_and_update().clone();
            let leads = self.router.directory_group().is_some_and(|group| group.status().is_leader);
            let error = if let Some(standby) = directory.standby.as_ref().filter(|_| leads) {
                let result = self.run_round(standby, &directory).await;
                let error = result.err().map_or_default(|error| error.to_string());
                self.report_progress(standby, &error).await;
                error
            } else {
                self.primary_log_readers.clear();
                (self.fence_attempted_at, self.replication_blocked_reason, self.promotion_blocked_reason) =
                    (None, None, None);
                String::new()
            };
            if !error.is_empty() {
                self.primary_log_readers.clear();
                if error != self.site_state().replication_error() {
                    tracing::error!(fault = %error, "replication from the other site failed");
                }
            }
            let delay = if error.is_empty() { REPLICATION_ROUND_INTERVAL } else { RETRY_DELAY };
            self.site_state().set_replication_error(error);
            let is_accepted = directory.standby.as_ref().is_some_and(|standby| standby.is_data_loss_approved);
            let data_loss =
                self.replication_blocked_reason.as_ref().or(self.promotion_blocked_reason.as_ref());
            self.site_state().set_data_loss(data_loss.filter(|_| !is_accepted).cloned().unwrap_or_default());
            if directory.standby.is_some() {
                tokio::time::sleep(delay).await;
            } else if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// The followed cluster's archive and id.
    async fn open_source_archive(
        &mut self,
        standby: &Standby,
    ) -> Result<(Arc<dyn Disk>, u128), StandbyError> {
        let cluster =
            u128::from_str_radix(&standby.primary_cluster_id, 16).map_err(StandbyError::InvalidClusterId)?;
        if let Some(disk) = &self.primary_site_archive {
            return Ok((disk.clone(), cluster));
        }
        let (path, key_file) = (standby.primary_archive_path.clone(), self.backup_key_path.clone());
        let open = move || open_archive_with_key_file(&path, key_file.as_deref());
        let opened = self.executor.run_blocking(open).await.flatten();
        let opened = opened.map_err(|source| StandbyError::OpenArchive {
            archive: standby.primary_archive_path.clone(),
            source,
        });
        self.replication_blocked_reason = opened.as_ref().err().map(ToString::to_string);
        Ok((self.primary_site_archive.insert(opened?).clone(), cluster))
    }

    /// Runs one round.
    async fn run_round(&mut self, standby: &Standby, directory: &Arc<Directory>) -> Result<(), StandbyError> {
        let (disk, cluster) = self.open_source_archive(standby).await?;
        if let Some(split) = directory.active_split().filter(|split| !split.is_fully_replicated) {
            return self.finish_copy(split.new_shard.group).await;
        }
        let (is_promoted, term) = (standby.promotion_started_at.is_some(), directory.site_failover_count + 1);
        // A previous leader has already started the final step of the failover.
        if standby.has_replication_ended
            || (is_promoted
                && self.fetch_shard_positions(directory).await?.values().any(|(position, _)| *position == 0))
        {
            self.fence_other_site(&disk, cluster, standby, term).await?;
            let stopped_at = self.read_primary_stop_time(&disk, cluster).await;
            return self.take_over(standby, directory, stopped_at).await;
        }
        if !self.primary_log_readers.keys().eq(standby.primary_log_indexes.keys()) {
            let log = |(group, position): (&u32, &u64)| {
                (
                    *group,
                    ArchivedLogReader::starting_after(
                        LogOwner { cluster, group: *group },
                        *position,
                        standby.replicated_log_time,
                    ),
                )
            };
            self.primary_log_readers = standby.primary_log_indexes.iter().map(log).collect();
        }
        let read = self.read_round(&disk, standby, directory).await;
        if let Some(copy) = self.next_split_to_copy.take()
            && self.primary_log_readers.get(&copy.parent_shard).is_some_and(|parent| {
                parent.last_consumed_index() > copy.copied_parent_log_index
                    || standby.primary_log_indexes.get(&copy.parent_shard)
                        == Some(&copy.copied_parent_log_index)
            })
        {
            self.primary_log_readers.clear();
            let round = read.ok().flatten().unwrap_or_default();
            return self.start_copy(copy, &round).await;
        }
        // Fencing the primary is irreversible, so it is postponed while the takeover is known to lose data, unless
        // the operators have accepted the loss.
        if is_promoted && (self.replication_blocked_reason.is_none() || standby.is_data_loss_approved) {
            self.fence_other_site(&disk, cluster, standby, term).await?;
        }
        let entered = if let Ok(Some(round)) = &read {
            self.record_round_start(round).await?;
            self.apply_round(round, standby).await?;
            self.last_progress_at = Instant::now();
            true
        } else {
            false
        };
        if is_promoted || self.awaited_split.is_some() {
            self.take_over_if_allowed(disk, cluster, standby, directory, entered).await?;
        }
        read.map(drop)
    }

    /// Reports progress to the primary through its archive.
    async fn report_progress(&mut self, standby: &Standby, error: &str) {
        let Ok((disk, cluster)) = self.open_source_archive(standby).await else { return };
        if self.progress_reported_at.elapsed() < REPORT_INTERVAL {
            return;
        }
        self.progress_reported_at = Instant::now();
        let progress = StandbyProgressReport {
            standby_site_name: standby.site_name.clone(),
            written_at: self.router.clocks().system_time(),
            replicated_log_time: standby.replicated_log_time,
            last_error: error.to_owned(),
            data_loss_reason: self.replication_blocked_reason.clone().unwrap_or_default(),
        };
        let writer = self.router.node().0;
        // A read-only archive can still be followed; `fen cluster fence` then needs the standby's address.
        if let Err(error) =
            self.run_blocking(move || progress::write(&*disk, cluster, &progress, writer)).await
        {
            tracing::debug!(%error, "cannot report the standby's progress to the primary");
        }
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        run: impl FnOnce() -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, StandbyError> {
        Ok(self.executor.run_blocking(run).await??)
    }

    /// Has a shard's leader append entries. Returns the shard's new position in the replicated log, and the end
    /// position of its change feed.
    async fn append(&self, group: u32, entries: PrimarySiteEntries) -> Result<(u64, String), StandbyError> {
        let request = PeerRequest::ApplyPrimarySiteEntries(entries.encode());
        let response =
            self.router.request_from_leader(GroupId(group), &request, Instant::now() + ROUND_TIMEOUT).await;
        let response = response.map_err(|source| StandbyError::Shard { group, source })?;
        let (position, feed) = response.bytes.split_first_chunk().ok_or(StandbyError::MalformedResponse)?;
        Ok((u64::from_le_bytes(*position), String::from_utf8_lossy(feed).into_owned()))
    }

    /// Reads the new entries of all logs up to a common point in time, or returns `None` if that point has
    /// not advanced.
    async fn read_round(
        &mut self,
        disk: &Arc<dyn Disk>,
        standby: &Standby,
        directory: &Arc<Directory>,
    ) -> Result<Option<ReplicationRound>, StandbyError> {
        let (mut logs, disk, directory) =
            (std::mem::take(&mut self.primary_log_readers), disk.clone(), directory.clone());
        let (reached, abandoned) = (standby.replicated_log_time, self.abandoned_split_shard);
        (self.next_split_to_copy, self.awaited_split) = (None, None);
        let read = move || {
            for log in logs.values_mut() {
                log.read_new_entries(&*disk)?;
            }
            let splits = StandbySplitConstraints::from_logs(&directory, &logs, abandoned);
            let complete = |(group, log): (&u32, &ArchivedLogReader)| {
                log.complete_until().max(splits.new_shards_idle_until.get(group).map_or(0, |time| time + 1))
            };
            let complete_until = logs.iter().map(complete).min().unwrap_or(0);
            let until =
                complete_until.saturating_sub(1).min(reached.saturating_add(LOG_TIME_PER_ROUND_NS_MAX));
            let until = until.min(splits.log_time_max.unwrap_or(u64::MAX));
            let entries_by_group = if until > reached {
                logs.iter_mut().map(|(group, log)| (*group, log.take_entries_until(until))).collect()
            } else {
                BTreeMap::new()
            };
            // List the directories only if no entries arrived.
            let has_any =
                !entries_by_group.is_empty() || logs.values().any(|log| log.has_archived_files(&*disk));
            Ok((logs, (until, complete_until), entries_by_group, splits, has_any))
        };
        let read = self.run_blocking(read).await;
        self.replication_blocked_reason =
            read.as_ref().err().map(|error| format!("the archive cannot be read: {error}"));
        let (logs, (until, complete_until), entries_by_group, splits, has_any) = read?;
        (self.primary_log_readers, self.next_split_to_copy) = (logs, splits.pending_shard_copy);
        self.awaited_split = splits.pending_child_shard.map(|group| (group, complete_until));
        let newest =
            self.primary_log_readers.values().map(ArchivedLogReader::newest_log_time).max().unwrap_or(0);
        if newest > self.newest_archived_log_time.0 {
            self.newest_archived_log_time = (newest, Instant::now());
        }
        if !has_any {
            // Otherwise an unmounted directory would look like an idle site.
            let error = StandbyError::EmptyArchive { archive: standby.primary_archive_path.clone() };
            self.replication_blocked_reason = Some(error.to_string());
            return Err(error);
        }
        let split =
            splits.blocker.map(|reason| (reason, splits.log_time_max.is_some_and(|limit| until >= limit)));
        self.check_replication_blockers(split, entries_by_group.is_empty())?;
        Ok((!entries_by_group.is_empty())
            .then_some(ReplicationRound { until_log_time: until, entries_by_group }))
    }

    /// Records why the archive cannot be applied to its end, and returns an error if that has stopped the standby.
    /// `split` describes a split that cannot be followed, and whether the standby has reached it.
    fn check_replication_blockers(
        &mut self,
        split: Option<(SplitReplicationBlocker, bool)>,
        is_stopped: bool,
    ) -> Result<(), StandbyError> {
        let blocked = self.primary_log_readers.iter().find_map(|(group, log)| {
            Some(StandbyError::LogBlocked { group: *group, reason: log.blocked_reason()?.to_owned() })
        });
        let gap = self.primary_log_readers.iter().find_map(|(group, log)| {
            Some(format!(
                "entry {} of {} is missing in the archive, and later ones are there",
                log.gap_before_later_file()?,
                group_display_name(*group)
            ))
        });
        let split_reason = split.map(|(reason, _)| reason.to_string());
        self.replication_blocked_reason =
            split_reason.or_else(|| blocked.as_ref().map(ToString::to_string)).or(gap);
        let reached_split = split
            .and_then(|(reason, is_reached)| is_reached.then_some(StandbyError::CannotFollowSplit(reason)));
        if let Some(error) = reached_split.or(blocked).filter(|_| is_stopped) {
            return Err(error);
        }
        let is_stalled = is_stopped && self.last_progress_at.elapsed() > MISSING_ARCHIVE_FILE_TIMEOUT;
        let missing = self
            .primary_log_readers
            .iter()
            .find_map(|(group, log)| Some((*group, log.missing_entry_index()?)));
        if let Some((group, entry)) = missing.filter(|_| is_stalled) {
            return Err(StandbyError::MissingEntry { group, entry });
        }
        match self.awaited_split.filter(|_| is_stalled) {
            Some((group, _)) => Err(StandbyError::AwaitingSplit { group }),
            None => Ok(()),
        }
    }

    /// Records a round in the cluster directory. This must succeed before any shard receives the round's entries.
    async fn record_round_start(&self, round: &ReplicationRound) -> Result<(), StandbyError> {
        self.submit_site_change(SiteChange::StartRound { until_log_time: round.until_log_time }).await
    }

    /// Applies a round: each shard's part first, then the cluster directory's.
    async fn apply_round(&self, round: &ReplicationRound, standby: &Standby) -> Result<(), StandbyError> {
        let shards = standby.primary_log_indexes.keys().copied().filter(|group| *group != 0);
        let appends = shards.map(async |group| {
            let part = round.entries_by_group.get(&group).map_or(&[][..], Vec::as_slice);
            let expected =
                self.primary_log_readers.get(&group).map_or(0, ArchivedLogReader::last_consumed_index);
            let mut position = 0;
            for chunk in split_into_chunks(part) {
                (position, _) = self.append(group, chunk).await?;
            }
            if position == expected {
                return Ok((group, position));
            }
            Err(StandbyError::UnexpectedLogPosition { group, position, expected })
        });
        let shard_positions = try_join_all(appends).await?.into_iter().collect();
        let part = round.entries_by_group.get(&0).map_or(&[][..], Vec::as_slice);
        self.apply_directory_entries(part, round.until_log_time, shard_positions, standby).await
    }

    /// Updates the cluster directory. This comes last, so its replicated time implies that all shards have
    /// reached it.
    async fn apply_directory_entries(
        &self,
        part: &[CommittedEntry],
        until: u64,
        shard_positions: BTreeMap<u32, u64>,
        standby: &Standby,
    ) -> Result<(), StandbyError> {
        let (mut after, mut rest) = (standby.primary_log_indexes.get(&0).copied().unwrap_or(0), part);
        loop {
            let mut bytes = 0;
            let fits = |entry: &&CommittedEntry| {
                bytes += 2 * entry.body.len();
                bytes <= DIRECTORY_CHANGES_BYTES_MAX
            };
            let count = rest.iter().take_while(fits).count().max(1).min(rest.len());
            let (batch, remaining) = rest.split_at(count);
            let changes = batch.iter().filter_map(CommittedEntry::entry_batch);
            let changes = changes.filter(|entry_batch| entry_batch.body.first() != Some(&IDLE_ENTRY_TAG));
            let entry = |entry_batch: EntryBatch| PrimarySiteEntry {
                timestamp: entry_batch.timestamp,
                body_hex: HEXLOWER.encode(&entry_batch.body),
            };
            let entries = changes.map(entry).collect();
            let through = batch.last().map_or(after, |entry| entry.position.index);
            let is_last = remaining.is_empty();
            let (reached, mut shard_positions) = if is_last {
                (until, shard_positions.clone())
            } else {
                (standby.replicated_log_time, BTreeMap::new())
            };
            shard_positions.insert(0, through);
            self.submit_site_change(SiteChange::PrimaryEntriesReplicated {
                after_log_index: after,
                primary_log_indexes: shard_positions,
                replicated_log_time: reached,
                entries,
            })
            .await?;
            if is_last {
                return Ok(());
            }
            (after, rest) = (through, remaining);
        }
    }

    async fn submit_site_change(&self, change: SiteChange) -> Result<(), StandbyError> {
        let change = DirectoryChange::Site(Box::new(change));
        let changed = self.router.submit_directory_change(&change, Instant::now() + ROUND_TIMEOUT).await;
        changed.map_err(StandbyError::ClusterDirectory)
    }
}

/// Splits a shard's part into chunks for its leader. There is always at least one, which also fetches the
/// shard's position.
fn split_into_chunks(part: &[CommittedEntry]) -> Vec<PrimarySiteEntries> {
    let (mut chunks, mut bytes) = (vec![PrimarySiteEntries::default()], 0);
    for entry in part {
        let entry_batch = entry.entry_batch();
        let body = to_standby_entry(
            entry_batch.as_ref().map(|entry_batch| &entry_batch.body[..]),
            entry.position.index,
        );
        if bytes + body.len() > CHUNK_BYTES && bytes > 0 {
            chunks.push(PrimarySiteEntries::default());
            bytes = 0;
        }
        bytes += body.len();
        if let Some(chunk) = chunks.last_mut() {
            chunk.entries.push(EntryBatch { timestamp: entry.timestamp, body });
        }
    }
    chunks
}
