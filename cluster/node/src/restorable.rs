//! Checks to which time the bank can be restored, from the files of the last backup and of the log archive as they
//! are now. `fen_api` combines the nodes' results.
//!
//! Every round lists all files that a restore needs, and rereads a share of them (`rolling_scrub.rs`). Each replica
//! checks its own group's archive, and writes missing entries and key files again if it still has them.
//!
//! **Limits.** A node learns of a backup from the program that took it. It checks the backup's own files only if it
//! could read them then, because the directory may be on another machine.

use crate::NodeContext;
use crate::backup::{BackupDirectory, BackupError};
use crate::directory::SHARD_COPY_LOG_INDEX;
use crate::log_archive::{ArchiveCheck, ArchiveStatus, LogArchiver};
use crate::rolling_scrub::RollingScrub;
use data_encoding::HEXLOWER;
use fen_api::wire;
use fen_base::certificates::write_owner_only_file;
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_raft::{GroupId, Replica};
use futures_util::future::join_all;
use parking_lot::Mutex;
use prost::Message as _;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// The pause between rounds, to which [`PAUSE_PER_ROUND_TIME`] times the duration of the last round is added.
const ROUND_PAUSE: Duration = Duration::from_secs(5);
const PAUSE_PER_ROUND_TIME: u32 = 4;
/// The file in the data directory that has the report of the last backup.
const LAST_BACKUP_FILE: &str = "BACKUP";

/// The last backup, and the results of the last round.
#[derive(Default)]
pub(crate) struct Restorability {
    /// Absent in a simulation.
    last_backup_file: Option<PathBuf>,
    findings: Mutex<Findings>,
    /// Held while a backup is recorded.
    recording: tokio::sync::Mutex<()>,
    backup_recorded: Notify,
    schedule_fault: Mutex<String>,
}

#[derive(Default)]
struct Findings {
    /// Its `manifest` is empty if this node cannot read it.
    backup: Option<wire::BackupCompletedRequest>,
    backup_fault: String,
    /// Each group's result, and when its first check began.
    archives: BTreeMap<u32, (Instant, ArchiveCheck)>,
}

impl Restorability {
    pub(crate) fn open(data_dir: Option<&Path>) -> Self {
        let last_backup_file = data_dir.map(|dir| dir.join(LAST_BACKUP_FILE));
        let read = |file: &PathBuf| {
            let bytes = HEXLOWER.decode(&std::fs::read(file).ok()?).ok()?;
            wire::BackupCompletedRequest::decode(&bytes[..]).ok()
        };
        let findings = Findings { backup: last_backup_file.as_ref().and_then(read), ..Findings::default() };
        Self { last_backup_file, findings: Mutex::new(findings), ..Self::default() }
    }

    /// Stores the result of a check, unless it is about a backup that has been superseded meanwhile.
    fn update(&self, checked: Option<&wire::BackupCompletedRequest>, change: impl FnOnce(&mut Findings)) {
        let mut findings = self.findings.lock();
        if findings.backup.as_ref() == checked {
            change(&mut findings);
        }
    }

    async fn store_backup(&self, mut backup: wire::BackupCompletedRequest) -> Result<(), ServeError> {
        let _recording = self.recording.lock().await;
        if self.findings.lock().backup.as_ref().is_some_and(|last| last.at_ms > backup.at_ms) {
            return Ok(());
        }
        let earlier_trial = self.findings.lock().backup.as_ref().and_then(|last| last.trial_restore.clone());
        backup.trial_restore = backup.trial_restore.or(earlier_trial);
        let text = HEXLOWER.encode(&backup.encode_to_vec());
        {
            let mut findings = self.findings.lock();
            let archives = findings.archives.keys().map(|group| (*group, unchecked())).collect();
            *findings = Findings { backup: Some(backup), backup_fault: String::new(), archives };
        }
        self.backup_recorded.notify_one();
        let Some(file) = self.last_backup_file.clone() else { return Ok(()) };
        let written = spawn_blocking(move || write_owner_only_file(&file, &text)).await;
        written
            .map_err(|_stopping| ServeError::not_ready("the node is shutting down"))?
            .map_err(|error| ServeError::storage_failure(format!("{LAST_BACKUP_FILE}: {error}")))
    }
}

impl NodeContext {
    /// Records a backup, against which the log archive is checked from now on.
    pub async fn record_backup(&self, backup: wire::BackupCompletedRequest) -> Result<(), ServeError> {
        let state = &self.health_probe.restorability;
        if let Some(audit) = self.access_control.audit().filter(|_| backup.is_checked) {
            audit.complete_backup();
        }
        // The storage may hang, so the backup is first recorded as unreadable.
        state
            .store_backup(wire::BackupCompletedRequest { manifest: String::new(), ..backup.clone() })
            .await?;
        let is_readable = self.read_backup_files(&backup, BackupDirectory::check_readable).await;
        if is_readable.is_ok() { state.store_backup(backup).await } else { Ok(()) }
    }

    /// Returns the directory of the last backup, if this node could read it.
    pub(crate) fn last_backup_directory(&self) -> Option<PathBuf> {
        let findings = self.health_probe.restorability.findings.lock();
        Some(PathBuf::from(findings.backup.as_ref()?.manifest.rsplit_once('/')?.0))
    }

    pub(crate) fn set_backup_schedule_fault(&self, fault: String) {
        *self.health_probe.restorability.schedule_fault.lock() = fault;
    }

    /// Calls `read` on a blocking thread, with a backup's directory and its name there.
    async fn read_backup_files<T: Send + 'static>(
        &self,
        backup: &wire::BackupCompletedRequest,
        read: impl FnOnce(&BackupDirectory, &str) -> Result<T, BackupError> + Send + 'static,
    ) -> Result<T, BackupError> {
        let (manifest, key_file) =
            (backup.manifest.clone(), self.customer_record_state.backup_key_path.clone());
        let job = move || {
            let (directory, name) =
                manifest.rsplit_once('/').ok_or_else(|| invalid(&"it has no location"))?;
            let keys = fen_objects::load_backup_key(key_file.as_deref()).map_err(|error| invalid(&error))?;
            read(&BackupDirectory::from(Path::new(directory)).with_encryption_keys(keys), name)
        };
        self.recovery.run_blocking(job).await
    }

    /// Returns a health reply with only the fields that describe the backup and the archive.
    pub(crate) fn restorability_health(&self) -> wire::HealthReply {
        let statuses = self.log_archiver.as_ref().map_or_default(LogArchiver::statuses_by_group);
        let (now_ms, findings) =
            (self.shard_router.clocks().now() / 1_000_000, self.health_probe.restorability.findings.lock());
        let logs = statuses.into_iter().filter(|(group, _)| self.needs_archive(GroupId(*group)));
        let backup = findings.backup.as_ref();
        let backup_end = backup.iter().flat_map(|backup| &backup.logs).map(|log| log.last_time).max();
        let logs = logs.map(|(group, status)| {
            let mut health = log_health(group, status, findings.archives.get(&group), now_ms);
            // No restore stops between the start and the end of the backup.
            if Some(health.restorable_until_ms * 1_000_000) < backup_end {
                health.restorable_until_ms =
                    health.restorable_until_ms.min(backup.map_or(0, |backup| backup.at_ms));
            }
            health
        });
        let keys = self.key_archive_errors().into_iter().map(|(group, error)| wire::LogArchiveHealth {
            group: group.0,
            fault: format!("{} cannot archive its customer keys: {error}", self.node_id),
            is_broken: true,
            is_keys: true,
            ..Default::default()
        });
        wire::HealthReply {
            backup_at_ms: backup.map(|backup| backup.at_ms),
            backup_is_checked: backup.is_some_and(|backup| backup.is_checked),
            checks_backup: backup.is_some_and(|backup| !backup.manifest.is_empty()),
            backup_fault: findings.backup_fault.clone(),
            archives: logs.chain(keys).collect(),
            backup_every_hours: self
                .recovery
                .backup_schedule()
                .map_or(0, |schedule| schedule.every_hours.get().into()),
            backup_schedule_fault: self.health_probe.restorability.schedule_fault.lock().clone(),
            trial_restore: backup.and_then(|backup| backup.trial_restore.clone()),
            ..Default::default()
        }
    }

    /// A restore does not need the log of a shard that a split is still creating.
    fn needs_archive(&self, group: GroupId) -> bool {
        group == GroupId::DIRECTORY || self.shard_router.directory().slot_count(group) > 0
    }

    async fn check_backup(
        &self,
        backup: Option<&wire::BackupCompletedRequest>,
        scrub: &Arc<Mutex<RollingScrub<PathBuf>>>,
    ) {
        let Some(readable) = backup.filter(|backup| !backup.manifest.is_empty()) else { return };
        let scrub = scrub.clone();
        let checked =
            self.read_backup_files(readable, move |dir, name| dir.check_restorable(name, &mut scrub.lock()));
        let fault = checked.await.err().map_or_default(|error| error.to_string());
        self.health_probe.restorability.update(backup, |findings| {
            if !fault.is_empty() && fault != findings.backup_fault {
                tracing::error!(%fault, "the latest backup cannot be restored");
            }
            findings.backup_fault = fault;
        });
    }

    async fn check_archive(&self, backup: Option<&wire::BackupCompletedRequest>, replica: &Replica) {
        let (group, state) = (replica.id(), &self.health_probe.restorability);
        let Some(archiver) = self.log_archiver.as_ref().filter(|_| self.needs_archive(group)) else { return };
        let (since, previous) =
            state.findings.lock().archives.entry(group.0).or_insert_with(unchecked).clone();
        // The log of a shard that the backup lacks starts at its split.
        let last_backed_up = backup.map(|backup| {
            let log = backup.logs.iter().find(|log| log.group == group.0);
            log.map_or(SHARD_COPY_LOG_INDEX, |log| log.last_index)
        });
        let check = archiver.check_and_heal(replica, last_backed_up, previous).await;
        state.update(backup, |findings| drop(findings.archives.insert(group.0, (since, check))));
        if replica.status().is_leader && group != GroupId::DIRECTORY {
            // The update of the key archive reports any lasting error itself.
            let _unavailable = self.heal_key_archive(group).await;
        }
    }
}

fn unchecked() -> (Instant, ArchiveCheck) {
    (Instant::now(), ArchiveCheck::default())
}

fn invalid(reason: &dyn std::fmt::Display) -> BackupError {
    BackupError::InvalidRequest(reason.to_string())
}

/// Combines what the archiver and the last check know about a group's archive.
fn log_health(
    group: u32,
    status: ArchiveStatus,
    checked: Option<&(Instant, ArchiveCheck)>,
    now_ms: u64,
) -> wire::LogArchiveHealth {
    let is_unusable = status.is_diverged || status.has_lasting_error();
    let check = checked.map(|(_, check)| check).filter(|_| !is_unusable);
    let restorable_until_ms = check.map_or(0, |check| check.complete_before.saturating_sub(1) / 1_000_000);
    let defect = check.and_then(|check| check.defect.clone());
    let watched_ms =
        checked.map_or(0, |(since, _)| u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX));
    wire::LogArchiveHealth {
        group,
        restorable_until_ms,
        behind_ms: now_ms.saturating_sub(restorable_until_ms).min(watched_ms),
        is_broken: is_unusable || defect.is_some(),
        is_diverged: status.is_diverged,
        is_keys: false,
        fault: defect.unwrap_or(status.last_error),
    }
}

async fn check_round(context: &NodeContext, scrub: &Arc<Mutex<RollingScrub<PathBuf>>>) {
    let (state, replicas) = (&context.health_probe.restorability, context.shard_router.replicas());
    let backup = state.findings.lock().backup.clone();
    state.findings.lock().archives.retain(|group, _| replicas.iter().any(|replica| replica.id().0 == *group));
    let mut archives = Vec::new();
    for replica in &replicas {
        archives.push(context.check_archive(backup.as_ref(), replica));
    }
    tokio::join!(context.check_backup(backup.as_ref(), scrub), join_all(archives));
}

/// Runs one round, for a node that does not [`run`] them.
pub async fn check_once(context: &NodeContext) {
    check_round(context, &Arc::default()).await;
}

/// Runs until the node stops.
pub async fn run(context: Arc<NodeContext>) {
    let (state, scrub) = (&context.health_probe.restorability, Arc::default());
    loop {
        let started = Instant::now();
        check_round(&context, &scrub).await;
        let pause = ROUND_PAUSE + started.elapsed() * PAUSE_PER_ROUND_TIME;
        let _elapsed = tokio::time::timeout(pause, state.backup_recorded.notified()).await;
    }
}
