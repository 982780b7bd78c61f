//! Replaces a node's replicas with the recovered groups, across a restart.
//!
//! ```text
//! recovery/STAGED       everything is rebuilt; the next start copies it into place, before any group runs
//! recovery/INSTALLED    the same file afterwards; the running node removes the lost nodes from the cluster directory
//! RECOVERED             the report of the last recovery
//! ```
//! Each stage is idempotent, and ends by renaming or removing its file, so a crash at any point only repeats it.

use super::SCRATCH_DIR;
use super::rebuild::Rebuilt;
use super::report::{RecoveryReport, RecoveryState};
use crate::NodeContext;
use crate::backup::history::{Sources, remove_files, unless_damaged};
use crate::backup::point_in_time::open_shard_machine;
use crate::backup::{BackupError, file_error, given_up, rejection_error};
use crate::customers::key_archive::for_each_archived_file;
use crate::customers::key_backup::{KeyInstaller, KnownErasures, rows_in_slots};
use crate::directory::{Directory, DirectoryChange, install_directory_state};
use crate::log_archive::{list_directory, read_file};
use fen_base::config::Config;
use fen_base::environment::NodeEnvironment;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_raft::{GroupId, LogPosition, LogWriter, StateMachine as _};
use fen_shard::shard_dir;
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::install::unpack_snapshot;
use fen_store::disk::Disk;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const STAGED_FILE: &str = "STAGED";
const INSTALLED_FILE: &str = "INSTALLED";
const DIRECTORY_FILE: &str = "directory";
const KEYS_DIR: &str = "keys";
const REPORT_FILE: &str = "RECOVERED";
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
struct Staged {
    report: RecoveryReport,
    request_id: u64,
    /// The new logs continue after this term and index.
    position: (u64, u64),
    ledgers: Vec<(u32, PathBuf)>,
    /// `None` if the staged cluster directory has the change already.
    change: Option<DirectoryChange>,
    directory: Directory,
}

fn scratch(name: &str) -> PathBuf {
    Path::new(SCRATCH_DIR).join(name)
}

fn write(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    disk.replace(path, &path.with_extension("draft"), bytes).map(drop)
}

fn read_json<T: DeserializeOwned>(disk: &dyn Disk, path: &Path) -> io::Result<Option<T>> {
    let bytes = read_file(disk, path).map_err(io::Error::other)?;
    Ok(bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose()?)
}

/// Returns whether a data directory has recovered groups that the cluster directory may not know of yet.
pub fn has_unfinished_recovery(disk: &dyn Disk) -> bool {
    [STAGED_FILE, INSTALLED_FILE].iter().any(|name| disk.open(&scratch(name)).is_ok())
}

pub(super) fn discard_scratch(disk: &dyn Disk) -> io::Result<()> {
    remove_files(disk, Path::new(SCRATCH_DIR))
}

pub(super) fn read_last_report(disk: &dyn Disk) -> Result<Option<RecoveryReport>, BackupError> {
    read_json(disk, Path::new(REPORT_FILE)).map_err(file_error(Path::new(REPORT_FILE)))
}

/// Commits a recovery.
pub(super) fn stage(sources: &Sources, rebuilt: Rebuilt) -> Result<(), BackupError> {
    let Rebuilt { report, request_id, mark, ledgers, change, directory, directory_state } = rebuilt;
    let (disk, position) = (&*sources.disk, mark.position.unwrap_or_default());
    disk.create_dir(&scratch(KEYS_DIR)).map_err(sources.io_error())?;
    stage_keys(sources, &directory, &ledgers)?;
    if let Some(state) = &directory_state {
        let bytes = state.encode_at(&mark).map_err(sources.io_error())?;
        write(disk, &scratch(DIRECTORY_FILE), &bytes).map_err(sources.io_error())?;
    }
    let staged = Staged {
        report: RecoveryReport { is_carried_out: true, ..report },
        request_id,
        position: (position.term, position.index),
        ledgers: ledgers.iter().map(|(group, ledger)| (*group, ledger.path().to_owned())).collect(),
        change: directory_state.is_none().then_some(change),
        directory,
    };
    write(disk, &scratch(STAGED_FILE), &serde_json::to_vec(&staged).map_err(rejection_error)?)
        .map_err(sources.io_error())
}

/// Copies the keys and erasures of the lost shards from the newest backup and from the log archive. The running shard
/// fetches the other keys from surviving nodes.
fn stage_keys(
    sources: &Sources,
    directory: &Directory,
    ledgers: &[(u32, ShardDir)],
) -> Result<(), BackupError> {
    let is_lost =
        |slot| ledgers.iter().any(|(group, _)| directory.shard_of_slot(slot) == Some(GroupId(*group)));
    let mut count = 0_u64;
    let mut add = |rows: &[u8]| {
        let rows = rows_in_slots(rows, is_lost);
        count += 1;
        if rows.is_empty() {
            Ok(())
        } else {
            write(&*sources.disk, &scratch(KEYS_DIR).join(count.to_string()), &rows)
        }
    };
    if let Some(backup_dir) = &sources.backup_dir {
        for (_, manifest) in &sources.backups {
            if unless_damaged(backup_dir.for_each_key_chunk(manifest, &mut add))?.is_some() {
                break;
            }
        }
    }
    let Some(archive) = &sources.archive else { return Ok(()) };
    let added = for_each_archived_file(&**archive, &format!("{:032x}", sources.cluster), &mut add);
    unless_damaged(added.map_err(sources.io_error())).map(drop)
}

/// Installs the groups that a recovery has staged, if any. No group may be running.
pub async fn install_recovered_groups(
    environment: &NodeEnvironment,
    config: &Config,
    log: &LogWriter,
) -> io::Result<()> {
    let (disk, executor) = (environment.disk.clone(), &environment.executor);
    if !has_unfinished_recovery(&*disk) {
        return discard_scratch(&*disk);
    }
    let Some(staged) = read_json::<Staged>(&*disk, &scratch(STAGED_FILE))? else { return Ok(()) };
    let (term, index) = staged.position;
    for group in staged.report.groups.iter().map(|group| GroupId(group.group)) {
        log.restart_stopped_group_log(group, LogPosition { term, index }, (term, config.node_id())).await?;
    }
    let data_dir = config.data_dir.clone();
    let install = move || {
        for (group, path) in &staged.ledgers {
            let snapshot =
                open_shard_machine(*group, &ShardDir::open(disk.clone(), path.clone())?)?.state_snapshot()?;
            let snapshot =
                snapshot.ok_or_else(|| io::Error::other(format!("{}: no checkpoint", path.display())))?;
            let current = ShardDir::open(disk.clone(), shard_dir(*group))?;
            let next = current.next_checkpoint_dir()?;
            unpack_snapshot(&*snapshot.content, &next, &next.open_journal()?, None)?;
            next.activate(&current)?;
        }
        if staged.change.is_none() {
            install_directory_state(disk.clone(), &disk.open(&scratch(DIRECTORY_FILE))?.read_all()?)?;
        }
        install_keys(&*disk, &data_dir, &staged)?;
        disk.rename(&scratch(STAGED_FILE), &scratch(INSTALLED_FILE))?;
        disk.sync_dir(Path::new(SCRATCH_DIR))
    };
    executor.run_blocking(install).await.flatten()
}

fn install_keys(disk: &dyn Disk, data_dir: &Path, staged: &Staged) -> io::Result<()> {
    let names = list_directory(disk, &scratch(KEYS_DIR)).map_err(io::Error::other)?;
    if names.is_empty() {
        return Ok(());
    }
    let (read, mut erasures) =
        (|name| disk.open(&scratch(KEYS_DIR).join(name))?.read_all(), KnownErasures::default());
    for name in &names {
        erasures.add_rows(&read(name)?);
    }
    let mut installer = KeyInstaller::new(data_dir, staged.report.node, &staged.directory, &erasures)?;
    names.iter().try_for_each(|name| installer.add_rows(&read(name)?))?;
    installer.finish()
}

/// Completes the recovery that this start has installed, if any.
pub async fn finish_recovery(context: Arc<NodeContext>) {
    while context.recovery.is_carrying_out() && has_unfinished_recovery(&*context.recovery.environment.disk) {
        if let Err(error) = try_finish(&context).await {
            context
                .recovery
                .set_state(RecoveryState::Running(format!("starting the recovered groups: {error}")));
            sleep(RETRY_INTERVAL).await;
        }
    }
}

async fn try_finish(context: &NodeContext) -> Result<(), ServeError> {
    let (router, environment) = (&context.shard_router, &context.recovery.environment);
    let (disk, archive) = (environment.disk.clone(), environment.log_archive_disk.clone());
    let staged =
        read_json::<Staged>(&*disk, &scratch(INSTALLED_FILE)).map_err(ServeError::storage_failure)?;
    let Staged { report, request_id, change, .. } = staged.ok_or_else(ServeError::still_starting)?;
    if let Some(change) = change {
        router.submit_directory_change(&change, Instant::now() + ATTEMPT_TIMEOUT).await?;
    }
    for group in report.groups.iter().filter(|group| group.group > 0).map(|group| GroupId(group.group)) {
        router.request_from_leader(group, &PeerRequest::ReadIndex, Instant::now() + ATTEMPT_TIMEOUT).await?;
    }
    let (bytes, node) = (serde_json::to_vec(&report).map_err(ServeError::internal)?, report.node);
    let cluster = context.recovery.config.cluster_id().map_err(ServeError::internal)?.0;
    let store = move || {
        if let Some(Err(error)) = archive.map(|archive| given_up::publish(&*disk, &*archive, cluster, node)) {
            tracing::warn!(fault = %error, "the log archive does not list the nodes that were given up");
        }
        write(&*disk, Path::new(REPORT_FILE), &bytes)?;
        // The marker goes first. Without it, the next start removes the other files.
        disk.remove(&scratch(INSTALLED_FILE))?;
        disk.sync_dir(Path::new(SCRATCH_DIR)).and_then(|()| discard_scratch(&*disk))
    };
    let stored = environment.executor.run_blocking(store).await.flatten();
    if has_unfinished_recovery(&*environment.disk) {
        return stored.map_err(ServeError::storage_failure);
    }
    tracing::warn!(lost_nodes = ?report.lost_nodes, "the recovery is complete");
    if let Some(job) = &mut *context.recovery.job.lock() {
        (job.request_id, job.state) = (request_id, RecoveryState::Finished(report));
    }
    Ok(())
}
