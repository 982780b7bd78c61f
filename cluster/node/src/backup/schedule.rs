//! Takes the backups that `[backup]` schedules, on the leader of the cluster directory. After each one it deletes what has
//! expired (`retention.rs`) and, if one is due, runs a trial restore.
//!
//! A backup is also due at once if the last one is damaged, or if the log archive has a hole after it that no replica can
//! fill, as after a recovery.
//!
//! **Invariants.** The schedule has no state of its own: every round asks the nodes what they have found in the files.

use super::history::{Sources, remove_files};
use super::peers::{Peers, Request};
use super::{BackupError, SnapshotSource, rejection_error, take_and_verify_backup};
use crate::NodeContext;
use fen_api::cluster_status::group_display_name;
use fen_api::wire;
use fen_base::config::BackupConfig;
use fen_base::peer_request;
use jiff::{SignedDuration, Timestamp};
use prost::Message as _;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a backup doubles from the first of these to the second, for as long as another one is due at once.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_hours(1);
/// The scratch directory of a trial restore, within the node's data directory.
const TRIAL_DIR: &str = "trial";
const MS_PER_HOUR: u64 = 3_600_000;

/// What has to be done now.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
struct Due {
    backup: bool,
    /// The backup reads all existing files, and replaces the damaged ones.
    repair: bool,
    trial: bool,
}

fn find_due(config: &BackupConfig, healths: &[wire::HealthReply], now_ms: u64) -> Due {
    let is_older = |at_ms: u64, hours: u64| now_ms.saturating_sub(at_ms) >= hours * MS_PER_HOUR;
    let latest_ms = healths.iter().filter_map(|health| health.backup_at_ms).max();
    let informed = healths.iter().filter(|health| health.backup_at_ms == latest_ms);
    let mut has_hole: BTreeMap<u32, bool> = BTreeMap::new();
    for archive in informed.clone().flat_map(|health| &health.archives).filter(|archive| !archive.is_keys) {
        *has_hole.entry(archive.group).or_insert(true) &= archive.is_broken && !archive.is_diverged;
    }
    let last_trial =
        healths.iter().filter_map(|health| health.trial_restore.as_ref()).max_by_key(|trial| trial.at_ms);
    let has_failed = last_trial.is_some_and(|trial| !trial.fault.is_empty());
    let trial_hours = if has_failed { 1 } else { u64::from(config.trial_every_days.get()) * 24 };
    let trial = last_trial.is_none_or(|trial| is_older(trial.at_ms, trial_hours));
    let repair = has_failed && trial || informed.clone().any(|health| !health.backup_fault.is_empty());
    let is_old = latest_ms.is_none_or(|at_ms| is_older(at_ms, config.every_hours.get().into()));
    Due { backup: is_old || repair || trial || has_hole.values().any(|has_hole| *has_hole), repair, trial }
}

fn now_ms() -> u64 {
    u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0)
}

/// Runs until the node stops.
pub async fn run_schedule(context: Arc<NodeContext>, source: impl SnapshotSource + Clone + Send + 'static) {
    let (router, Some(config)) = (&context.shard_router, context.recovery.config.backup.clone()) else {
        return;
    };
    let (mut pause, mut not_before) = (PAUSE_MIN, Instant::now());
    loop {
        sleep(ROUND_INTERVAL).await;
        if !router.directory_group().is_some_and(|group| group.status().is_leader)
            || router.read_only_reason().is_some()
        {
            context.set_backup_schedule_fault(String::new());
            continue;
        }
        if Instant::now() < not_before {
            continue;
        }
        let responses =
            Peers { router, directory: &router.directory() }.send_to_all(&Request::Restorability).await;
        let healths: Vec<_> = responses
            .into_values()
            .filter_map(|bytes| peer_request::decode_message(bytes.ok()?).ok())
            .collect();
        let due = find_due(&config, &healths, now_ms());
        if !due.backup {
            (pause, not_before) = (PAUSE_MIN, Instant::now() + PAUSE_MIN);
            continue;
        }
        let (node, source, config) = (context.clone(), source.clone(), config.clone());
        let result = on_own_thread(async move || back_up(&node, &source, &config, due).await).await;
        if let Err(error) = &result {
            tracing::error!(fault = %error, "the scheduled backup has failed");
        }
        context.set_backup_schedule_fault(result.err().map_or_default(|error| error.to_string()));
        (not_before, pause) = (Instant::now() + pause, PAUSE_MAX.min(pause * 2));
    }
}

/// Runs work that blocks between its awaits. It ends at the next one if the caller is dropped, and does not delay the exit.
async fn on_own_thread(
    work: impl AsyncFnOnce() -> Result<(), BackupError> + Send + 'static,
) -> Result<(), BackupError> {
    let ((mut sender, receiver), runtime) = (oneshot::channel(), Handle::current());
    let run = move || {
        let result = runtime.block_on(async {
            tokio::select! {
                biased;
                () = sender.closed() => Ok(()),
                result = work() => result,
            }
        });
        let _cancelled = sender.send(result);
    };
    std::thread::Builder::new().name("fen-backup".to_owned()).spawn(run).map_err(rejection_error)?;
    receiver.await.map_err(rejection_error)?
}

async fn back_up(
    context: &NodeContext,
    source: &impl SnapshotSource,
    config: &BackupConfig,
    due: Due,
) -> Result<(), BackupError> {
    let (recovery, path) = (&context.recovery, &config.directory);
    if let Some(group) = context.probe_health().await.groups.iter().find(|group| !group.fault.is_empty()) {
        return Err(rejection_error(format!(
            "{} cannot commit: {}",
            group_display_name(group.group),
            group.fault
        )));
    }
    if !fen_objects::is_url(path) && !path.is_dir() {
        return Err(rejection_error(format!("{} does not exist: mount it, or create it", path.display())));
    }
    let (backup_dir, at_ms) = (recovery.open_backups(path)?, now_ms());
    let outcome = take_and_verify_backup(source, backup_dir.clone(), due.repair, &|_progress| {}).await?;
    tracing::info!(backup = outcome.manifest_name, bytes = outcome.progress.bytes_fetched, "took a backup");
    let mut report = outcome.report(&fen_objects::absolute_location(path).map_err(rejection_error)?, at_ms);
    announce(context, &report).await;
    if due.trial {
        let fault =
            restore_on_trial(context, path, &outcome.manifest_name, outcome.progress.bytes_total).err();
        report.trial_restore = Some(wire::TrialRestore {
            at_ms: now_ms(),
            fault: fault.map_or_default(|fault| fault.to_string()),
        });
        announce(context, &report).await;
    }
    if let Some(defect) = outcome.shard_inconsistencies.iter().chain(&outcome.lacks).next() {
        return Err(rejection_error(format!(
            "older backups are kept, because this one has a defect: {defect}"
        )));
    }
    let health = context.restorability_health();
    if health.trial_restore.is_some_and(|trial| !trial.fault.is_empty())
        || health.archives.iter().any(|log| log.is_diverged)
    {
        return Ok(());
    }
    let oldest = Timestamp::now() - SignedDuration::from_hours(i64::from(config.keep_days.get()) * 24);
    let cluster = recovery.config.cluster_id().map_err(rejection_error)?.0;
    backup_dir.delete_expired((cluster, recovery.environment.log_archive_disk.as_deref()), oldest)
}

/// Tells every node of a backup. One that is down learns of the next.
async fn announce(context: &NodeContext, report: &wire::BackupCompletedRequest) {
    let (router, request) = (&context.shard_router, Request::BackupTaken(report.encode_to_vec()));
    Peers { router, directory: &router.directory() }.send_to_all(&request).await;
}

/// Restores one shard after another from a backup and the archived log after it, and audits its ledger. Blocks.
fn restore_on_trial(
    context: &NodeContext,
    path: &std::path::Path,
    name: &str,
    bytes: u64,
) -> Result<(), BackupError> {
    let directory = context.shard_router.directory();
    // A shard may have twice the average size.
    let needed = bytes.min(bytes * 2 / directory.shards.len() as u64);
    if context.measured_disk_usage().is_some_and(|usage| !usage.capacity().has_space_for(needed)) {
        return Err(rejection_error(format!(
            "node {} lacks {} MiB of disk space for it",
            context.node_id.0,
            needed >> 20
        )));
    }
    let mut sources = context.recovery.open_sources(Some(path), TRIAL_DIR)?;
    sources.backups.retain(|(other, _)| other == name);
    let (Some(backup_dir), [(_, manifest)]) = (&sources.backup_dir, &sources.backups[..]) else {
        return Err(rejection_error(format!("{name} cannot be read")));
    };
    backup_dir.read_by_hash(&manifest.cluster_directory_hash)?;
    backup_dir.for_each_key_chunk(manifest, &mut |_rows| Ok(()))?;
    let audit = |sources: &Sources, group: u32| {
        let history = sources.history_from_backup(manifest, group)?;
        history.replay(&directory, &mut |machine| {
            sources.apply_log(&history, None, machine)?;
            let fault = machine.shard().audit().faults.into_iter().next();
            fault.map_or(Ok(()), |fault| {
                Err(rejection_error(format!("shard {group} fails verification: {fault}")))
            })
        })
    };
    manifest.shards.iter().try_for_each(|shard| {
        let result = audit(&sources, shard.group);
        remove_files(&*sources.disk, &sources.scratch).map_err(sources.io_error()).and(result)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_is_due_by_age_damage_or_a_hole_that_no_replica_fills() {
        let config: BackupConfig = serde_json::from_str(r#"{"directory": "b"}"#).unwrap();
        let archive = |is_broken| wire::LogArchiveHealth { group: 1, is_broken, ..Default::default() };
        let node = wire::HealthReply {
            backup_at_ms: Some(0),
            trial_restore: Some(wire::TrialRestore::default()),
            archives: vec![archive(false)],
            ..Default::default()
        };
        let due = |other: wire::HealthReply, hours: u64| find_due(&config, &[other], hours * MS_PER_HOUR);
        let backup = Due { backup: true, ..Due::default() };
        assert_eq!(due(wire::HealthReply::default(), 0), Due { trial: true, ..backup });
        assert_eq!(
            [23, 24, 168].map(|hours| due(node.clone(), hours)),
            [Due::default(), backup, Due { trial: true, ..backup }]
        );
        assert_eq!(
            due(wire::HealthReply { backup_fault: "gone".to_owned(), ..node.clone() }, 1),
            Due { repair: true, ..backup }
        );
        let broken = wire::HealthReply { archives: vec![archive(true)], ..node.clone() };
        assert_eq!(due(broken.clone(), 1), backup);
        assert_eq!(find_due(&config, &[broken, node], 0), Due::default());
    }
}
