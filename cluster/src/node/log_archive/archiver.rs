//! Copies the logs of a node's groups into the archive: a task beside everything else, for which nobody waits.
//!
//! **Who writes.** The leader, as soon as a file is whole; any other member, when the leader has not for [`OVERDUE`] windows: its archive
//! may be away, or it may not know of any. Nobody has to be told: a file's place and bytes follow from the log.
//!
//! **Invariants.** It keeps nothing that is not in the log or the archive, so it begins anew after every start and every election. What
//! fails is noted, counted, and tried again in the next round; logs are kept meanwhile, up to their limit.

use super::chain::digest;
use super::continuity::{self, ArchiveEnd, Continuity};
use super::interval;
use super::merging::merge_behind;
use super::stretches::{Seen, next_file};
use super::{Catalogue, Reached, filed, folder_of, path_of};
use crate::ask::Ask;
use crate::clock::ProposalClock;
use crate::config::ArchiveConfig;
use crate::directory::{IDLE, idle_entry_batch};
use crate::entry_batch::{self, PackedCommand};
use crate::node::router::Router;
use crate::shard::kind::PULSE;
use crate::shard::proposer::Proposer;
use bytes::Bytes;
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_raft::{Committed, Executor, GroupId, ReplicationGroup, StateMachine};
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveFault, Owner, Stretch};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Between two rounds.
const ROUND: Duration = Duration::from_secs(1);
/// After so many windows others write what the leader does not.
const OVERDUE: u64 = 3;
/// After so many a leader whose log begins too late goes on without what is missing: nobody else has it either.
const GIVEN_UP: u64 = 10;
/// A disk of which less than this part is free keeps no log for the archive.
const FREE_PART: u64 = 20;
/// How long the entry that ends a quiet window may take.
const PATIENCE: Duration = Duration::from_secs(2);

/// How the archive of one group stands, as this node knows it.
#[derive(Clone, Default, Debug)]
pub(crate) struct ArchiveStatus {
    /// Since when something is not archived that was done; none where everything is.
    since: Option<Instant>,
    /// Why the last round failed; empty where it did not.
    pub(crate) fault: String,
    /// Whether the archive holds a different history than the log.
    pub(crate) is_diverged: bool,
}

impl ArchiveStatus {
    /// How far the archive is behind: what a lost site would cost.
    pub(crate) fn behind(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| since.elapsed())
    }
}

/// What is known of one group's archive.
#[derive(Default)]
struct Log {
    /// In which term the archive was looked at last, and when.
    looked: Option<(u64, Instant)>,
    reached: Reached,
    /// Whether the archive up to `reached` was compared with this node's log, and matches it.
    is_verified: bool,
    /// Whether the last comparison found a different history.
    is_diverged: bool,
    /// The digest of the entry before `reached.next`, if known.
    previous: Option<NonZeroU64>,
    /// Since when nobody has noted anything new.
    still_since: Option<Instant>,
    /// Whether the archive has anything of it.
    has_begun: bool,
    /// Since when the node's log begins behind what is archived.
    gap_since: Option<Instant>,
    /// The last entry of the log, and since when it is.
    last: Option<(u64, Instant)>,
    /// The first entry that did something and is not archived, and since when it is known.
    open: Option<(u64, Instant)>,
    /// Since when every round has failed.
    failing_since: Option<Instant>,
    standing: ArchiveStatus,
}

/// Keeps the moment at which something was first seen.
fn first_seen(place: u64, known: Option<(u64, Instant)>) -> (u64, Instant) {
    known.filter(|(index, _)| *index == place).unwrap_or_else(|| (place, Instant::now()))
}

/// See the module. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Archiver {
    disk: Arc<dyn Disk>,
    executor: Executor,
    cluster: u128,
    router: Router,
    /// The node's own folder, on the disk that its log fills.
    data: PathBuf,
    /// The archive's, for people.
    directory: PathBuf,
    /// In nanoseconds.
    window: u64,
    standing: Arc<Mutex<BTreeMap<u32, ArchiveStatus>>>,
}

impl Archiver {
    pub(crate) fn new(
        config: &ArchiveConfig,
        (disk, executor): (Arc<dyn Disk>, Executor),
        (cluster, data): (u128, PathBuf),
        router: Router,
    ) -> Self {
        let window = config.every_seconds.max(1).saturating_mul(NANOSECONDS_PER_SECOND);
        let (directory, standing) = (config.directory.clone(), Arc::default());
        Self { disk, executor, cluster, router, data, directory, window, standing }
    }

    /// How the archives of this node's groups stand.
    pub(crate) fn standing(&self) -> BTreeMap<u32, ArchiveStatus> {
        self.standing.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Works until the node stops.
    pub(crate) async fn work(self) {
        let mut logs: BTreeMap<u32, Log> = BTreeMap::new();
        loop {
            tokio::time::sleep(ROUND).await;
            let proposers = self.router.proposers();
            let directory = self.router.directory_group();
            if !self.router.tells_log_time() {
                // Such logs restore to backups only: nothing is kept for an archive that cannot be used.
                directory.iter().for_each(let_go);
                for proposer in &proposers {
                    let_go(proposer.group());
                }
                continue;
            }
            let mut of = |group: GroupId| logs.remove(&group.0).unwrap_or_default();
            let directory = join_all(directory.iter().map(|group| self.look_after(of(group.id()), group)));
            let shards = proposers.iter().map(Proposer::group);
            let shards = join_all(shards.map(|group| self.look_after(of(group.id()), group)));
            let (directory, shards) = tokio::join!(directory, shards);
            logs = directory.into_iter().chain(shards).collect();
            let standing = logs.iter().map(|(group, log)| (*group, log.standing.clone())).collect();
            *self.standing.lock().unwrap_or_else(PoisonError::into_inner) = standing;
        }
    }

    async fn look_after<M: StateMachine>(&self, mut log: Log, group: &ReplicationGroup<M>) -> (u32, Log) {
        if self.is_tight() {
            // Payments go before the archive: the next cut of the log takes what the group itself does not need.
            let_go(group);
        }
        let fault = self.round(&mut log, group).await.err().unwrap_or_default();
        if fault != log.standing.fault {
            if fault.is_empty() {
                tracing::info!(group = group.id().0, "its log is archived again");
            } else {
                tracing::error!(group = group.id().0, %fault, "its log cannot be archived; payments go on");
            }
        }
        if !fault.is_empty() {
            metrics::counter!("fen_archive_faults_total").increment(1);
        }
        log.failing_since = (!fault.is_empty()).then(|| log.failing_since.unwrap_or_else(Instant::now));
        let open_since = log.open.map(|(_, since)| since);
        // Who does not write sees only whether others do.
        let others = log.still_since.filter(|since| since.elapsed() > self.windows(OVERDUE));
        let since = if group.status().leads { open_since } else { others };
        // Where the archive cannot even be looked at, nobody knows what it lacks.
        log.standing =
            ArchiveStatus { since: since.or(log.failing_since), fault, is_diverged: log.is_diverged };
        (group.id().0, log)
    }

    /// Whether so little of the node's disk is free that no log can be kept for the archive's sake.
    fn is_tight(&self) -> bool {
        let found = rustix::fs::statvfs(&self.data);
        found.is_ok_and(|disk| disk.f_bavail.saturating_mul(FREE_PART) < disk.f_blocks)
    }

    fn windows(&self, count: u64) -> Duration {
        Duration::from_nanos(self.window.saturating_mul(count))
    }

    /// One round for one group; in words, why it failed.
    async fn round<M: StateMachine>(&self, log: &mut Log, group: &ReplicationGroup<M>) -> Result<(), String> {
        let status = group.status();
        // The leader checks in every round: a clone of the cluster may be writing to the same archive.
        let is_known = log.looked.is_some_and(|(term, at)| {
            term == status.term && log.gap_since.is_none() && !status.leads && at.elapsed() < self.windows(1)
        });
        if !is_known {
            self.look_up(log, group.id()).await?;
            log.looked = Some((status.term, Instant::now()));
        }
        let writes = status.leads
            || log.is_diverged
            || log.still_since.is_some_and(|since| since.elapsed() > self.windows(OVERDUE));
        if writes {
            if !log.is_verified {
                self.verify(log, group).await?;
            }
            if !log.is_verified {
                return Ok(());
            }
            self.write_files(log, group).await?;
        }
        // The last archived entry stays in the log, so that the next writer can compare it.
        if let Some(released) = log.reached.next.checked_sub(2) {
            group.archived(released);
        }
        // A log that stands still gets an entry that ends the last file, and by which others see that nothing is missing.
        if status.leads && log.last.is_none_or(|(_, since)| since.elapsed() >= self.windows(1)) {
            // Where the group commits nothing, or another node has come to lead it, the archive is none the worse: the next round asks again.
            drop(tokio::time::timeout(PATIENCE, self.let_time_pass(group.id())).await);
            // At once: a standby follows no further than the quietest log is known.
            self.write_files(log, group).await?;
        }
        Ok(())
    }

    /// Compares the end of the archive with the log. A different history is an error; a replica that lags stays unverified.
    async fn verify<M: StateMachine>(
        &self,
        log: &mut Log,
        group: &ReplicationGroup<M>,
    ) -> Result<(), String> {
        let (disk, owner, next) = (self.disk.clone(), self.owner(group.id()), log.reached.next);
        let end = self.aside(move || ArchiveEnd::read(&*disk, owner, next)).await?;
        match end.compare(group).await.map_err(|error| error.to_string())? {
            Continuity::Same { previous } => {
                if group.id() == GroupId::DIRECTORY {
                    let (disk, writer, window) = (self.disk.clone(), self.router.node().0, self.windows(1));
                    self.aside(move || interval::publish(&*disk, owner.cluster, window, writer)).await?;
                }
                (log.is_verified, log.is_diverged, log.previous) = (true, false, previous);
                Ok(())
            }
            Continuity::Unknown => {
                log.is_diverged = false;
                Ok(())
            }
            Continuity::Diverged => {
                // Forget this archive, so that an empty one in its place is used without a restart.
                (log.is_diverged, log.reached, log.has_begun, log.looked) =
                    (true, Reached::default(), false, None);
                if !end.is_marked() {
                    let (disk, writer, next) = (self.disk.clone(), self.router.node().0, end.next());
                    self.aside(move || continuity::mark_diverged(&*disk, owner, next, writer)).await?;
                }
                Err(format!(
                    "the archive holds a different history up to entry {}: the nodes were restored from older disks, or a copy \
                     of the cluster writes to it",
                    end.next().saturating_sub(1)
                ))
            }
        }
    }

    fn owner(&self, group: GroupId) -> Owner {
        Owner { cluster: self.cluster, group: group.0 }
    }

    /// How far the archive is, by this node and others.
    async fn look_up(&self, log: &mut Log, group: GroupId) -> Result<(), String> {
        let (disk, owner, has_begun) = (self.disk.clone(), self.owner(group), log.has_begun);
        let directory = self.directory.display().to_string();
        let look = move || {
            let away = |source| ArchiveFault::Disk { file: directory, source };
            disk.create_dir(&folder_of(owner)).map_err(away)?;
            let noted = Reached::read(&*disk, owner)?;
            if noted.is_some() || has_begun {
                return Ok(noted);
            }
            // Its note is lost: the files say where the log goes on.
            let last = Catalogue::open(&*disk, owner)?
                .stretches()
                .iter()
                .map(|stretch| (stretch.last, stretch.time))
                .max();
            Ok::<_, ArchiveFault>(last.map(|(last, time)| Reached { next: last + 1, time }))
        };
        let found = self.aside(look).await?;
        log.has_begun |= found.is_some();
        log.still_since.get_or_insert_with(Instant::now);
        // An earlier leader's note may come late: what was true then is true now.
        let is_newer = |found: &Reached| (found.next, found.time) > (log.reached.next, log.reached.time);
        if let Some(found) = found.filter(is_newer) {
            (log.reached, log.gap_since, log.still_since) = (found, None, Some(Instant::now()));
            log.is_verified = false;
        }
        Ok(())
    }

    /// Writes the files that are whole by now, and how far the log is known.
    async fn write_files<M: StateMachine>(
        &self,
        log: &mut Log,
        group: &ReplicationGroup<M>,
    ) -> Result<(), String> {
        let (id, before) = (group.id(), log.reached);
        self.begin(log, group)?;
        let mut open: Vec<Committed> = Vec::new();
        let mut next = log.reached.next;
        loop {
            let some = group.committed(next).await.map_err(|fault| fault.to_string())?;
            let Some(last) = some.last() else { break };
            next = last.place.index + 1;
            log.last = Some(first_seen(last.place.index, log.last));
            open.extend(some);
            Self::note_open(log, id, &open);
            while let Some(count) = next_file(open.iter().map(|entry| seen(id, entry)), self.window) {
                let file: Vec<Committed> = open.drain(..count).collect();
                let last = file.last().map(digest);
                let written = self.write_file(id, log.previous, file).await?;
                log.previous = last;
                log.reached = Reached { next: written.last + 1, time: written.time.max(log.reached.time) };
                log.has_begun = true;
                Self::note_open(log, id, &open);
            }
        }
        let idle = open.iter().take_while(|entry| seen(id, entry).is_idle);
        log.reached.time = idle.map(|entry| filed(id, entry).time).fold(log.reached.time, u64::max);
        if log.reached != before {
            log.still_since = Some(Instant::now());
            let (disk, owner, writer, reached) =
                (self.disk.clone(), self.owner(id), self.router.node().0, log.reached);
            self.aside(move || reached.write(&*disk, owner, writer)).await?;
        }
        Ok(())
    }

    fn note_open(log: &mut Log, group: GroupId, open: &[Committed]) {
        let first = open.iter().find(|entry| !seen(group, entry).is_idle);
        log.open = first.map(|entry| first_seen(entry.place.index, log.open));
    }

    /// Finds the entry with which the next file begins. What this node's log lacks, another member's may have.
    fn begin<M: StateMachine>(&self, log: &mut Log, group: &ReplicationGroup<M>) -> Result<(), String> {
        let begins = group.log_begins();
        if begins <= log.reached.next {
            log.gap_since = None;
            return Ok(());
        }
        if log.has_begun {
            let missing =
                format!("entries {} to {} are not in the log any more", log.reached.next, begins - 1);
            let since = log.gap_since.get_or_insert_with(Instant::now);
            if since.elapsed() < self.windows(GIVEN_UP) {
                return Err(format!("{missing} of this node"));
            }
            metrics::counter!("fen_archive_gaps_total").increment(1);
            tracing::error!(
                group = group.id().0,
                %missing,
                "the archive has a gap: take a backup now, from which on any moment can be restored again"
            );
        }
        (log.reached.next, log.gap_since, log.previous) = (begins, None, None);
        Ok(())
    }

    async fn write_file(
        &self,
        group: GroupId,
        previous: Option<NonZeroU64>,
        entries: Vec<Committed>,
    ) -> Result<Stretch, String> {
        let (disk, owner, writer) = (self.disk.clone(), self.owner(group), self.router.node().0);
        let write = move || {
            let entries: Vec<files::Entry<'_>> = entries.iter().map(|entry| filed(group, entry)).collect();
            let (stretch, bytes) = files::encode_after(owner, previous, &entries);
            let path = path_of(owner, &stretch);
            let shelf = folder_of(owner).join(files::shelf_of(stretch.first));
            let is_new_shelf = disk.list(&shelf).is_err();
            disk.create_dir(&shelf)
                .map_err(|source| ArchiveFault::Disk { file: shelf.display().to_string(), source })?;
            files::put(&*disk, &path, &bytes, writer)?;
            // Files that stay small do no harm: only what is not archived does.
            if let Err(fault) = merge_behind(&*disk, owner, &stretch, writer) {
                tracing::warn!(group = group.0, %fault, "files of its log archive are not merged");
            }
            if is_new_shelf {
                Catalogue::open(&*disk, owner)?.write(&*disk, owner, writer)?;
            }
            Ok::<_, ArchiveFault>(stretch)
        };
        let stretch = self.aside(write).await?;
        metrics::counter!("fen_archive_bytes_total").increment(stretch.bytes);
        Ok(stretch)
    }

    /// Work on the archive, which may be slow, or hang: only this task waits for it.
    async fn aside<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, ArchiveFault> + Send + 'static,
    ) -> Result<T, String> {
        let done = self.executor.aside(work).await.map_err(|error| error.to_string())?;
        done.map_err(|fault| fault.to_string())
    }

    async fn let_time_pass(&self, group: GroupId) {
        if group == GroupId::DIRECTORY {
            if let Some(directory) = self.router.directory_group() {
                let clocks = self.router.clocks();
                let entry_batch = idle_entry_batch(clocks.next_log_time(), clocks.now());
                drop(directory.propose(entry_batch).await);
            }
        } else if let Some(proposer) = self.router.proposer(group) {
            let pulse = Ask::Submit(PackedCommand { kind: PULSE, body: Bytes::new() });
            drop(proposer.serve(pulse).await);
        }
    }
}

fn let_go<M: StateMachine>(group: &ReplicationGroup<M>) {
    if let Some(applied) = group.status().applied {
        group.archived(applied.index);
    }
}

/// What of an entry decides where files end.
fn seen(group: GroupId, entry: &Committed) -> Seen {
    let is_idle = entry.entry_batch().is_none_or(|entry_batch| match group {
        GroupId::DIRECTORY => entry_batch.body.first() == Some(&IDLE),
        _shard => entry_batch::is_idle(&entry_batch.body),
    });
    Seen { index: entry.place.index, stamp: entry.stamp, bytes: entry.body.len() as u64, is_idle }
}
