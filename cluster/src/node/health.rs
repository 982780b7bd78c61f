//! Whether the cluster can do its work now, as this node finds it: each group is asked to commit something.
//!
//! That one question is behind `/readyz` (`readiness.rs`), the figures that alerts ask for, and `fen cluster status`. What a node has heard of a leader
//! says little: a leader may have lost its majority a moment ago, or wait for room on a disk. So a shard commits an entry that only lets
//! time pass, and the directory confirms its leader with a majority. Asked by many, it is done once a second.

use crate::ask::Ask;
use crate::certificates::write_private;
use crate::entry_batch::PackedCommand;
use crate::fault::ServeFault;
use crate::node::NodeContext;
use crate::node::log_archive::{ArchiveStatus, Archiver};
use crate::shard::kind;
use bytes::Bytes;
use fen_api::standing::has_stopped;
use fen_api::wire;
use fen_net::Credentials;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// What was found so lately is told again.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// A group that has not committed within this is told as one that cannot.
const PATIENCE: Duration = Duration::from_millis(1_500);
/// In `/proc/self/statm`, which has no smaller unit.
const PAGE_BYTES: u64 = 4_096;

/// What was found last, and where this node keeps its data and certificate.
#[derive(Default)]
pub(crate) struct Health {
    found: Mutex<Option<(Instant, Vec<wire::GroupHealth>)>>,
    /// The last backup that this node was told of.
    backup: Mutex<Option<wire::BackupTakenRequest>>,
    machine: Option<Host>,
}

/// Beside the books: when the last backup was taken, in milliseconds since 1970, and whether it was found right.
const BACKUP: &str = "BACKUP";

/// What belongs to the machine that a node runs on; a simulation has none.
pub(crate) struct Host {
    pub(crate) data: PathBuf,
    /// The node's certificate, as it is at the moment.
    pub(crate) credentials: Option<Credentials>,
}

impl Health {
    /// The node's certificate and whom it trusts; nothing where it speaks plaintext.
    pub(crate) fn credentials(&self) -> Option<&Credentials> {
        self.machine.as_ref()?.credentials.as_ref()
    }

    pub(crate) fn of(machine: Option<Host>) -> Self {
        let backup =
            machine.as_ref().and_then(|machine| std::fs::read_to_string(machine.data.join(BACKUP)).ok());
        let backup = backup.as_deref().and_then(|text| {
            let (at_ms, is_checked) = text.trim().split_once(' ')?;
            Some(wire::BackupTakenRequest { at_ms: at_ms.parse().ok()?, is_checked: is_checked == "right" })
        });
        Self { found: Mutex::default(), backup: Mutex::new(backup), machine }
    }

    /// Remembers a backup for figures and status.
    pub(crate) async fn note_backup(&self, taken: wire::BackupTakenRequest) -> Result<(), ServeFault> {
        let mut last = self.backup.lock().await;
        if last.is_some_and(|last| last.at_ms > taken.at_ms) {
            return Ok(());
        }
        *last = Some(taken);
        let Some(machine) = &self.machine else { return Ok(()) };
        let (path, state) = (machine.data.join(BACKUP), if taken.is_checked { "right" } else { "unchecked" });
        let text = format!("{} {state}\n", taken.at_ms);
        let written = tokio::task::spawn_blocking(move || write_private(&path, &text)).await;
        match written {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(ServeFault::Unavailable(format!("{BACKUP}: {error}"))),
            Err(_stopping) => Err(ServeFault::Unavailable("the node stops".to_owned())),
        }
    }
}

impl NodeContext {
    /// Which groups can commit, and how this node's machine is.
    pub(crate) async fn health(&self) -> wire::HealthReply {
        let groups = {
            // Callers that come meanwhile wait, and get the same answer.
            let mut found = self.health.found.lock().await;
            match &*found {
                Some((at, groups)) if at.elapsed() < FRESH_FOR => groups.clone(),
                Some(_) | None => {
                    let groups = self.try_groups().await;
                    *found = Some((Instant::now(), groups.clone()));
                    groups
                }
            }
        };
        let (disk_free_bytes, disk_bytes) = self.disk().unwrap_or_default();
        let machine = self.health.machine.as_ref();
        let now = jiff::Timestamp::now().as_second();
        let backup = *self.health.backup.lock().await;
        let ends = machine.and_then(|machine| machine.credentials.as_ref()?.ends());
        let is_founded = self.router.directory().is_founded();
        wire::HealthReply {
            node: self.node.0,
            groups,
            disk_free_bytes,
            disk_bytes,
            clock_ahead_ms: self.router.clocks().ahead_ms(),
            certificate_days: ends.map(|ends| i32::try_from((ends - now) / 86_400).unwrap_or(i32::MAX)),
            refusals: self
                .router
                .refusals()
                .into_iter()
                // A node of another cluster may have been asked whether it joins. One that has lost its disk knows no nodes,
                // or has been founded anew.
                .filter(|(node, reason)| {
                    !is_founded
                        || self.router.directory().nodes.contains_key(node)
                        || *reason == fen_net::another_folder(self.node)
                })
                .map(|(node, reason)| format!("node {node} refuses it: {reason}"))
                .chain(
                    self.stopped()
                        .into_iter()
                        .map(|(group, reason)| format!("{}: {reason}", has_stopped(group))),
                )
                .collect(),
            memory_bytes: memory_bytes(),
            refused: self.router.refused().into_iter().map(|(_, reason)| reason).collect(),
            backup_at_ms: backup.map(|backup| backup.at_ms),
            backup_is_checked: backup.is_some_and(|backup| backup.is_checked),
            archives: self.archives(),
        }
    }

    /// Why a node without a directory serves nobody. One that has lost its disk must not found a second cluster.
    pub(crate) fn not_founded(&self) -> String {
        match self.router.refusals().into_iter().next() {
            Some((peer, reason)) => format!("node {peer} refuses this node: {reason}"),
            None => "this node knows of no cluster. If it was a member, its folder is lost or not mounted: start its peers, they say what to \
                     do. Only a cluster that has never run is founded: fen cluster init"
                .to_owned(),
        }
    }

    /// Groups whose member on this node has stopped, and why.
    pub(crate) fn stopped(&self) -> Vec<(u32, String)> {
        let of_directory = self.router.directory_group().map(|group| (0, group.status().stopped));
        let shards = self.router.proposers().into_iter().map(|proposer| {
            let group = proposer.group();
            (group.id().0, group.status().stopped)
        });
        let mut stopped: Vec<(u32, String)> = of_directory
            .into_iter()
            .chain(shards)
            .filter_map(|(group, reason)| Some((group, reason?)))
            .collect();
        stopped.sort();
        stopped
    }

    /// How far this node sees the archives of its groups' logs.
    fn archives(&self) -> Vec<wire::ArchiveHealth> {
        let standing = self.archiver.as_ref().map(Archiver::standing).unwrap_or_default();
        let health = |(group, standing): (u32, ArchiveStatus)| wire::ArchiveHealth {
            group,
            behind_ms: u64::try_from(standing.behind().as_millis()).unwrap_or(u64::MAX),
            fault: standing.fault,
            is_diverged: standing.is_diverged,
        };
        standing.into_iter().map(health).collect()
    }

    async fn try_groups(&self) -> Vec<wire::GroupHealth> {
        let directory = self.router.directory();
        let deadline = Instant::now() + PATIENCE;
        let asking = directory.shards.iter().map(|shard| async move {
            let question = Ask::Submit(PackedCommand { kind: kind::PULSE, body: Bytes::new() });
            let asked = self.router.ask(GroupId(shard.group), &question, deadline).await;
            let time_ahead_ms = self.time_ahead_ms(GroupId(shard.group), deadline).await;
            wire::GroupHealth { time_ahead_ms, ..health_of(shard.group, asked.map(|_| ())) }
        });
        let of_directory = async {
            if !directory.is_founded() {
                return None;
            }
            Some(health_of(0, self.router.ask_directory(&Ask::ReadIndex, deadline).await.map(|_| ())))
        };
        let (of_directory, mut groups) = tokio::join!(of_directory, join_all(asking));
        groups.splice(0..0, of_directory);
        groups
    }

    /// How far the time in a shard's books is ahead of this node's clock; nought where it does not hold the shard.
    async fn time_ahead_ms(&self, group: GroupId, deadline: Instant) -> u64 {
        let Some(proposer) = self.router.proposer(group) else { return 0 };
        let clock = proposer.group().peek(|machine| machine.shard().book().clock().get());
        let Ok(Ok(clock)) = tokio::time::timeout_at(deadline, clock).await else { return 0 };
        clock.saturating_sub(self.router.clocks().shown()) / 1_000_000
    }

    /// Free bytes on the disk with the node's data, and all.
    pub(crate) fn disk(&self) -> Option<(u64, u64)> {
        let found = rustix::fs::statvfs(&self.health.machine.as_ref()?.data).ok()?;
        Some((found.f_bavail.saturating_mul(found.f_frsize), found.f_blocks.saturating_mul(found.f_frsize)))
    }
}

fn health_of(group: u32, tried: Result<(), ServeFault>) -> wire::GroupHealth {
    let fault = match tried {
        // One that has much to do does it.
        Ok(()) | Err(ServeFault::Busy) => String::new(),
        Err(
            fault @ (ServeFault::NoRoom(_)
            | ServeFault::NotLeader(_)
            | ServeFault::Refused(_)
            | ServeFault::Forbidden(_)
            | ServeFault::Unavailable(_)),
        ) => fault.to_string(),
    };
    wire::GroupHealth { group, fault, time_ahead_ms: 0 }
}

/// What the process holds in memory; nought where the system does not say.
pub(crate) fn memory_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages = text.split_whitespace().nth(1).and_then(|pages| pages.parse::<u64>().ok());
    pages.unwrap_or(0).saturating_mul(PAGE_BYTES)
}
