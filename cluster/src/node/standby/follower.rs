//! Follows another cluster's log archive, and takes over when two people want it: a task on every node of a standby, at work where the node leads the
//! directory.
//!
//! Each round reads what has come of every group's log, finds the latest moment up to which all are known, has each shard's leader enter its part,
//! and last the directory. It keeps nothing that is not in the shards, the directory or the archive, so the next leader goes on.
//!
//! **Taking over.** The standby writes a fence into the primary's archive, unless it already knows that data would be lost. It keeps applying
//! the archive until `promotion.rs` allows the takeover. Then the shards accept writes, and last the directory records the takeover.

use super::progress::{self, Progress};
use super::promotion::{Decision, Evidence};
use super::source_log::SourceLog;
use super::{SiteState, fence};
use crate::ask::Ask;
use crate::directory::{Directory, DirectoryChange, FollowedEntry, IDLE, SiteChange, SiteFence, Standby};
use crate::entry_batch::followed;
use crate::fault::ServeFault;
use crate::node::log_archive;
use crate::node::router::Router;
use crate::shard::machine::followed::FollowedEntries;
use data_encoding::HEXLOWER;
use fen_api::standing::name;
use fen_raft::{Committed, EntryBatch, Executor, GroupId};
use fen_store::disk::{Disk, RealDisk};
use fen_store::log_archive::{ArchiveFault, Owner};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Between two rounds.
const ROUND: Duration = Duration::from_millis(300);
/// After a round that has failed.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a shard may take over its part of a round.
const ROUND_PATIENCE: Duration = Duration::from_secs(30);
/// So much log time is followed in one round, so that a standby that is far behind shows how it comes nearer.
const ROUND_NS: u64 = 60_000_000_000;
/// Entries are sent to a shard's leader in pieces of about this size.
const PIECE_BYTES: usize = 512 << 10;
/// Changes of the directory in one entry of its log.
const CHANGES_BYTES: usize = 256 << 10;
/// So long a file that is missing may be on its way.
const HOLE_PATIENCE: Duration = Duration::from_secs(30);
/// The time between two progress reports to the primary.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// All logs that are followed, by group.
type SourceLogs = BTreeMap<u32, SourceLog>;

/// See the module.
pub(crate) struct Follower {
    router: Router,
    executor: Executor,
    /// See [`crate::Environment::followed_archive`].
    archive: Option<Arc<dyn Disk>>,
    /// Without any, everything is looked up anew.
    logs: SourceLogs,
    /// When something new came last.
    moved_at: Instant,
    /// When this node wrote the fence, or failed to.
    fenced_at: Option<Instant>,
    /// Why the fence could not be written.
    fence_fault: String,
    /// The latest log time seen in the archive, and when it last advanced.
    newest: (u64, Instant),
    /// Why the archive cannot be applied to its end, according to the last read.
    obstacle: Option<String>,
    /// Why the promotion in progress cannot complete.
    promotion_blocked: Option<String>,
    /// When progress was last reported to the primary.
    reported_at: Instant,
}

/// What all groups have up to a moment.
struct Round {
    until: u64,
    parts: BTreeMap<u32, Vec<Committed>>,
}

impl Follower {
    pub(crate) fn new(router: Router, executor: Executor, archive: Option<Arc<dyn Disk>>) -> Self {
        Self {
            router,
            executor,
            archive,
            logs: SourceLogs::new(),
            moved_at: Instant::now(),
            fenced_at: None,
            fence_fault: String::new(),
            newest: (0, Instant::now()),
            obstacle: None,
            promotion_blocked: None,
            reported_at: Instant::now(),
        }
    }

    fn state(&self) -> &SiteState {
        self.router.sites()
    }

    /// Works until the node stops.
    pub(crate) async fn work(mut self) {
        let mut changes = self.router.directory_changes();
        loop {
            let directory = changes.borrow_and_update().clone();
            let leads = self.router.directory_group().is_some_and(|group| group.status().leads);
            let fault = if let Some(standby) = directory.standby.as_ref().filter(|_| leads) {
                let fault = self.round(standby, &directory).await.err().unwrap_or_default();
                self.report(standby, &fault).await;
                fault
            } else {
                self.logs.clear();
                (self.fenced_at, self.obstacle, self.promotion_blocked) = (None, None, None);
                String::new()
            };
            if !fault.is_empty() {
                self.logs.clear();
                if fault != self.state().fault() {
                    tracing::error!(%fault, "the other site cannot be followed");
                }
            }
            let pause = if fault.is_empty() { ROUND } else { PAUSE };
            self.state().set_fault(fault);
            let is_accepted = directory.standby.as_ref().is_some_and(|standby| standby.accepts_data_loss);
            let data_loss = self.obstacle.as_ref().or(self.promotion_blocked.as_ref());
            self.state().set_data_loss(data_loss.filter(|_| !is_accepted).cloned().unwrap_or_default());
            if directory.standby.is_some() {
                tokio::time::sleep(pause).await;
            } else if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// The followed cluster's archive and id.
    fn source(&self, standby: &Standby) -> Result<(Arc<dyn Disk>, u128), String> {
        let cluster = u128::from_str_radix(&standby.cluster, 16).map_err(|error| error.to_string())?;
        Ok((self.archive.clone().unwrap_or_else(|| Arc::new(RealDisk::shared(&standby.archive))), cluster))
    }

    /// One round; in words, why it failed.
    async fn round(&mut self, standby: &Standby, directory: &Directory) -> Result<(), String> {
        let (disk, cluster) = self.source(standby)?;
        let (is_promoted, term) = (standby.promoted_at.is_some(), directory.term + 1);
        // Who was taking over before has come so far.
        if is_promoted && self.places(directory).await?.values().any(|(place, _)| *place == 0) {
            self.shut_out(&disk, cluster, standby, term).await?;
            let stopped_at = self.stopped_at(&disk, cluster).await;
            return self.take_over(standby, directory, stopped_at).await;
        }
        if self.logs.is_empty() {
            let log = |(group, place): (&u32, &u64)| {
                (*group, SourceLog::behind(Owner { cluster, group: *group }, *place, standby.reached))
            };
            self.logs = standby.places.iter().map(log).collect();
        }
        let read = self.read(&disk, standby).await;
        // The fence is irreversible, so it waits while the takeover is known to lose data.
        if is_promoted && (self.obstacle.is_none() || standby.accepts_data_loss) {
            self.shut_out(&disk, cluster, standby, term).await?;
        }
        let entered = if let Ok(Some(round)) = &read {
            self.enter(round, standby, directory).await?;
            self.moved_at = Instant::now();
            true
        } else {
            false
        };
        if !is_promoted {
            return read.map(drop);
        }
        let stopped_at = self.stopped_at(&disk, cluster).await;
        let interval = self.aside(move || log_archive::interval(&*disk, cluster)).await.ok().flatten();
        let evidence = Evidence {
            reached: standby.reached,
            newest: self.newest.0,
            stopped_at,
            obstacle: self.obstacle.as_deref(),
            archive_interval: interval,
            since_fence: self.fenced_at.map_or(Duration::ZERO, |at| at.elapsed()),
            since_activity: self.newest.1.elapsed(),
            since_progress: self.moved_at.elapsed(),
        };
        let decision = evidence.decide(standby.accepts_data_loss);
        self.promotion_blocked = None;
        match decision {
            // After new entries `standby` is out of date; the next round decides again.
            Decision::TakeOver if !entered => {
                self.shut_out(&self.source(standby)?.0, cluster, standby, term).await?;
                return self.take_over(standby, directory, stopped_at).await;
            }
            Decision::Blocked(reason) => self.promotion_blocked = Some(reason),
            Decision::TakeOver | Decision::Wait => {}
        }
        read.map(drop)
    }

    /// The primary's confirmation of the fence, if it has arrived.
    async fn stopped_at(&self, disk: &Arc<dyn Disk>, cluster: u128) -> Option<u64> {
        let disk = disk.clone();
        self.aside(move || fence::stopped_at(&*disk, cluster)).await.ok().flatten()
    }

    /// Reports progress to the primary through its archive.
    async fn report(&mut self, standby: &Standby, error: &str) {
        let Ok((disk, cluster)) = self.source(standby) else { return };
        if self.reported_at.elapsed() < REPORT_INTERVAL {
            return;
        }
        self.reported_at = Instant::now();
        let progress = Progress {
            site: standby.site.clone(),
            written_at: self.router.clocks().shown(),
            reached: standby.reached,
            error: error.to_owned(),
            data_loss: self.obstacle.clone().unwrap_or_default(),
        };
        let writer = self.router.node().0;
        // A read-only archive can still be followed; `fen cluster fence` then needs the standby's address.
        if let Err(error) = self.aside(move || progress::write(&*disk, cluster, &progress, writer)).await {
            tracing::debug!(%error, "cannot report the standby's progress to the primary");
        }
    }

    async fn aside<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, ArchiveFault> + Send + 'static,
    ) -> Result<T, String> {
        let done = self.executor.aside(work).await.map_err(|error| error.to_string())?;
        done.map_err(|fault| fault.to_string())
    }

    /// The other site's nodes read in their archive that they serve nobody any more.
    async fn shut_out(
        &mut self,
        disk: &Arc<dyn Disk>,
        cluster: u128,
        standby: &Standby,
        term: u64,
    ) -> Result<(), String> {
        if self.fenced_at.is_some() {
            return Ok(());
        }
        let own = SiteFence { site: standby.site.clone(), term };
        let (disk, fence, writer) = (disk.clone(), own.clone(), self.router.node().0);
        match self.aside(move || fence::put(&*disk, cluster, &fence, writer)).await {
            Ok(known) if known.site != own.site => {
                return Err(format!("site {} has taken over already: this one stays as it is", known.site));
            }
            Ok(_own) => self.fence_fault.clear(),
            Err(fault) => {
                tracing::error!(%fault, "the other site cannot be shut out by its archive: fen cluster fence, there");
                self.fence_fault = fault;
            }
        }
        self.fenced_at = Some(Instant::now());
        Ok(())
    }

    /// Where every shard is in the log that it follows, and where its feed ends.
    async fn places(&self, directory: &Directory) -> Result<BTreeMap<u32, (u64, String)>, String> {
        let asking = directory.shards.iter().map(async |shard| {
            Ok::<_, String>((shard.group, self.tell(shard.group, FollowedEntries::default()).await?))
        });
        Ok(try_join_all(asking).await?.into_iter().collect())
    }

    /// Has a shard's leader enter something; where the shard is then, and its feed.
    async fn tell(&self, group: u32, entries: FollowedEntries) -> Result<(u64, String), String> {
        let question = Ask::Follow(entries.encode());
        let answered = self.router.ask(GroupId(group), &question, Instant::now() + ROUND_PATIENCE).await;
        let answered = answered.map_err(|fault| format!("shard {group}: {fault}"))?;
        let (place, feed) = answered.bytes.split_first_chunk().ok_or("a shard's answer cannot be read")?;
        Ok((u64::from_le_bytes(*place), String::from_utf8_lossy(feed).into_owned()))
    }

    /// What has come of all logs up to one moment; nothing where none is later than before.
    async fn read(&mut self, disk: &Arc<dyn Disk>, standby: &Standby) -> Result<Option<Round>, String> {
        let (mut logs, disk) = (std::mem::take(&mut self.logs), disk.clone());
        let reached = standby.reached;
        let read = move || {
            for log in logs.values_mut() {
                log.read_on(&*disk)?;
            }
            let known = logs.values().map(SourceLog::known).min().unwrap_or(0);
            let mut until = known.saturating_sub(1).min(reached.saturating_add(ROUND_NS));
            let adds_shard = |entry: &Committed| {
                let change =
                    entry.entry_batch().map(|entry_batch| DirectoryChange::decode(&entry_batch.body));
                change.is_some_and(|change| change.is_ok_and(|change| change.adds_shard()))
            };
            let split = logs.get(&0).and_then(|log| log.first_time(adds_shard));
            let is_split = split.is_some();
            let is_at_split = split.is_some_and(|at| until >= at);
            until = split.map_or(until, |at| until.min(at - 1));
            let parts = if until > reached {
                logs.iter_mut().map(|(group, log)| (*group, log.take(until))).collect()
            } else {
                BTreeMap::new()
            };
            // Only where nothing came is it worth a look at the folders.
            let has_any = !parts.is_empty() || logs.values().any(|log| log.is_in(&*disk));
            Ok((logs, until, parts, (is_split, is_at_split), has_any))
        };
        let read = self.aside(read).await;
        self.obstacle = read.as_ref().err().map(|error| format!("the archive cannot be read: {error}"));
        let (logs, until, parts, (is_split, is_at_split), has_any) = read?;
        self.logs = logs;
        let newest = self.logs.values().map(SourceLog::newest).max().unwrap_or(0);
        if newest > self.newest.0 {
            self.newest = (newest, Instant::now());
        }
        if !has_any {
            // Else a folder that is not mounted would pass for a site where nothing happens.
            let error = format!(
                "{} has none of the other site's logs: is it mounted, and do copies come?",
                standby.archive.display()
            );
            self.obstacle = Some(error.clone());
            return Err(error);
        }
        let split = "the other site has added a shard: follow it anew, from a backup taken after that (fen cluster follow)";
        let blocked =
            self.logs.iter().find_map(|(group, log)| Some(format!("{}: {}", name(*group), log.blocked()?)));
        let gap = self.logs.iter().find_map(|(group, log)| {
            Some(format!(
                "entry {} of {} is missing in the archive, and later ones are there",
                log.gap()?,
                name(*group)
            ))
        });
        self.obstacle = is_split.then(|| split.to_owned()).or_else(|| blocked.clone()).or(gap);
        if let Some(error) = is_at_split.then(|| split.to_owned()).or(blocked).filter(|_| parts.is_empty()) {
            return Err(error);
        }
        let missing = self.logs.iter().find_map(|(group, log)| Some((*group, log.missing()?)));
        if let Some((group, entry)) =
            missing.filter(|_| parts.is_empty() && self.moved_at.elapsed() > HOLE_PATIENCE)
        {
            return Err(format!(
                "entry {entry} of {} is missing in the archive, and later ones are there. Unless its copy is late, the other site's \
                 archive has a gap: follow it anew, from a backup taken after that (fen cluster follow)",
                name(group)
            ));
        }
        Ok((!parts.is_empty()).then_some(Round { until, parts }))
    }

    /// Enters a round: every shard's part, then the directory's.
    async fn enter(&self, round: &Round, standby: &Standby, directory: &Directory) -> Result<(), String> {
        let shards = directory.shards.iter().map(|shard| shard.group);
        let entering = shards.map(async |group| {
            let part = round.parts.get(&group).map_or(&[][..], Vec::as_slice);
            let wanted = self.logs.get(&group).map_or(0, SourceLog::given_out);
            let mut place = 0;
            for piece in pieces(part) {
                (place, _) = self.tell(group, piece).await?;
            }
            if place == wanted {
                return Ok((group, place));
            }
            Err(format!(
                "shard {group}: it has entry {place} of the log that it follows, and is to have {wanted}"
            ))
        });
        let places = try_join_all(entering).await?.into_iter().collect();
        let part = round.parts.get(&0).map_or(&[][..], Vec::as_slice);
        self.change_directory(part, (round.until, places), standby).await
    }

    /// The directory is last: that it has reached a moment means that all have.
    async fn change_directory(
        &self,
        part: &[Committed],
        (until, places): (u64, BTreeMap<u32, u64>),
        standby: &Standby,
    ) -> Result<(), String> {
        let (mut after, mut rest) = (standby.places.get(&0).copied().unwrap_or(0), part);
        loop {
            let mut bytes = 0;
            let fits = |entry: &&Committed| {
                bytes += 2 * entry.body.len();
                bytes <= CHANGES_BYTES
            };
            let count = rest.iter().take_while(fits).count().max(1).min(rest.len());
            let (some, later) = rest.split_at(count);
            let changes = some.iter().filter_map(Committed::entry_batch);
            let changes = changes.filter(|entry_batch| entry_batch.body.first() != Some(&IDLE));
            let entry = |entry_batch: EntryBatch| FollowedEntry {
                stamp: entry_batch.stamp,
                body: HEXLOWER.encode(&entry_batch.body),
            };
            let entries = changes.map(entry).collect();
            let through = some.last().map_or(after, |entry| entry.place.index);
            let is_last = later.is_empty();
            let (reached, mut places) =
                if is_last { (until, places.clone()) } else { (standby.reached, BTreeMap::new()) };
            places.insert(0, through);
            self.change(SiteChange::Followed { after, places, reached, entries }).await?;
            if is_last {
                return Ok(());
            }
            (after, rest) = (through, later);
        }
    }

    async fn change(&self, change: SiteChange) -> Result<(), String> {
        let change = DirectoryChange::Site(Box::new(change));
        let changed: Result<(), ServeFault> =
            self.router.change(&change, Instant::now() + ROUND_PATIENCE).await;
        changed.map_err(|fault| format!("directory: {fault}"))
    }

    /// All shards serve from now on, and then the directory says so.
    async fn take_over(
        &self,
        standby: &Standby,
        directory: &Directory,
        stopped_at: Option<u64>,
    ) -> Result<(), String> {
        let places = self.places(directory).await?;
        for (group, (place, _)) in &places {
            if *place != 0 && standby.places.get(group) != Some(place) {
                return Err(format!(
                    "shard {group} has more of the other site's log than the others: its archive has to be there for a moment longer"
                ));
            }
        }
        let end = || FollowedEntries { entries: Vec::new(), is_end: true };
        try_join_all(directory.shards.iter().map(|shard| self.tell(shard.group, end()))).await?;
        let feeds = places.iter().map(|(group, (_, feed))| format!("{group}:{feed}"));
        let feed = feeds.collect::<Vec<_>>().join(",");
        let fence_fault = match stopped_at {
            Some(_) => String::new(),
            None if self.fence_fault.is_empty() => "it has not confirmed the fence".to_owned(),
            None => format!("the fence could not be written to its log archive: {}", self.fence_fault),
        };
        self.change(SiteChange::TakenOver { feed, fence_fault, stopped_at }).await?;
        tracing::warn!(site = standby.site, "this site has taken over");
        Ok(())
    }
}

/// A shard's part in pieces for the way to its leader; at least one, which finds out where the shard is.
fn pieces(part: &[Committed]) -> Vec<FollowedEntries> {
    let (mut pieces, mut bytes) = (vec![FollowedEntries::default()], 0);
    for entry in part {
        let entry_batch = entry.entry_batch();
        let body = followed(entry_batch.as_ref().map(|entry_batch| &entry_batch.body[..]), entry.place.index);
        if bytes + body.len() > PIECE_BYTES && bytes > 0 {
            pieces.push(FollowedEntries::default());
            bytes = 0;
        }
        bytes += body.len();
        if let Some(piece) = pieces.last_mut() {
            piece.entries.push(EntryBatch { stamp: entry.stamp, body });
        }
    }
    pieces
}
