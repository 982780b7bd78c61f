//! `fen cluster backup` and `fen cluster restore`.

use super::Config;
use super::read_configs;
use super::status::fetch_cluster_status;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, file_failure, print_result, print_stdout};
use crate::print::plural;
use crate::progress;
use clap::Args;
use fen_api::wire;
use fen_cluster::backup::{
    self, BackupDirectory, BackupError, BackupOutcome, BackupProgress, Keys, RestorePoint,
};
use fen_cluster::config::{BACKUP_KEY_FILE_NAME, backup_key_path_from_environment};
use futures_util::future::join_all;
use indicatif::ProgressBar;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A backup fails if it makes no progress in [`OUTAGE_CHECKS_MAX`] consecutive intervals, and a group cannot commit
/// after each of them.
const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const OUTAGE_CHECKS_MAX: u32 = 3;

/// The keys of encrypted backups.
#[derive(Args, Debug)]
pub(crate) struct BackupKeyArguments {
    /// The file with the backup key [default: backup.key next to the certificates]. Older keys can follow on further lines.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Get the key from the output of this command, such as a key store's client.
    #[arg(long, value_name = "COMMAND", conflicts_with = "key")]
    key_command: Option<String>,
}

impl BackupKeyArguments {
    /// Loads the keys that were specified and those that the environment names, or else those in `default_file`.
    pub(crate) fn load(&self, default_file: Option<&Path>) -> Result<Option<Keys>, Failure> {
        let specified = self.key.as_deref().map(Keys::from_file);
        let specified = specified.or_else(|| self.key_command.as_deref().map(Keys::from_command));
        let environment = backup_key_path_from_environment().map(|file| Keys::from_file(&file));
        let mut keys: Vec<_> = specified.into_iter().chain(environment).collect();
        if keys.is_empty() {
            keys.extend(default_file.filter(|file| file.exists()).map(Keys::from_file));
        }
        let keys = keys.into_iter().collect::<Result<Vec<_>, _>>();
        Ok(keys
            .map_err(|reason| Failure::usage(format!("key: {reason}")))?
            .into_iter()
            .reduce(Keys::followed_by))
    }

    /// Opens backups for reading, by default with the backup key of one of these nodes.
    pub(super) fn backup_dir(&self, path: &Path, nodes: &[Config]) -> Result<BackupDirectory, Failure> {
        let default_file = nodes.iter().filter_map(Config::backup_key_path).find(|file| file.exists());
        Ok(BackupDirectory::from(path).with_encryption_keys(self.load(default_file.as_deref())?))
    }

    /// Opens a directory for a new backup, by default with the key next to the client's certificate. Only a plaintext cluster
    /// needs none.
    fn writable_backup_dir(&self, path: &Path, reach: &ClusterArgs) -> Result<BackupDirectory, Failure> {
        let default_file = reach.certificates().map(|dir| dir.join(BACKUP_KEY_FILE_NAME));
        let keys = self.load(default_file.as_deref())?;
        if let (None, Some(file)) = (&keys, &default_file) {
            let reason =
                format!("a backup must be encrypted, but the backup key {} does not exist", file.display());
            return Err(Failure::usage(reason).with_help(
                "specify the cluster's key with --key: it is backup.key in the CA's directory, where `fen cluster issue` creates it",
            ));
        }
        self.key_files_outside(path, default_file.as_deref())?;
        Ok(BackupDirectory::from(path).with_encryption_keys(keys))
    }

    /// Returns the canonical paths of the key files, none of which may be inside the backup directory.
    pub(crate) fn key_files_outside(
        &self,
        folder: &Path,
        default_file: Option<&Path>,
    ) -> Result<Vec<PathBuf>, Failure> {
        let files = [self.key.clone(), backup_key_path_from_environment(), default_file.map(Path::to_owned)];
        let files: Vec<PathBuf> =
            files.into_iter().flatten().filter_map(|file| file.canonicalize().ok()).collect();
        match folder
            .canonicalize()
            .ok()
            .and_then(|folder| files.iter().find(|file| file.starts_with(&folder)))
        {
            Some(file) => Err(Failure::usage(format!(
                "the backup key {} is inside the backup directory",
                file.display()
            ))
            .with_help("back up to another directory, or move the key")),
            None => Ok(files),
        }
    }
}

/// Returns the line by which set-up tells the operator to keep the backup key.
pub(crate) fn backup_key_notice(file: &Path) -> String {
    format!("keep a copy of {} apart from the backups: without it they cannot be restored", file.display())
}

/// Back up a running cluster: the ledger as of one point in time, names, texts, roles and the audit trail. Only what changed since the last backup is copied.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster backup /backup/fen --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen cluster backup /backup/fen --key backup.key --endpoint 127.0.0.1:7001 --certificates auditor

The shards are reconciled: all money that left one shard must have arrived on another. Rerun the same command to resume an interrupted backup.
The backup is encrypted with the cluster's backup key; only a plaintext cluster needs none. ops/runbooks/Backup.md explains how to test a restore.")]
pub(super) struct ClusterBackupArguments {
    /// The directory or s3:// URL for the backup; it may have earlier ones.
    folder: PathBuf,
    /// Read all files in the directory, and copy corrupt ones again. By default each run reads a seventh, so a week of nightly runs covers all files.
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    keys: BackupKeyArguments,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Restore a backup into a new cluster. Start its nodes afterwards; `fen cluster init` is not needed.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster restore /backup/fen node-1.toml node-2.toml node-3.toml
  fen start --config node-1.toml        (and so on; then fen verify --endpoint ...)

If the nodes are on different machines, run the same command on each with --node ID. The configurations need a new cluster id and empty data
directories.

To a point in time after the last backup, if the old nodes archived their logs:
  fen cluster restore /backup/fen --until 2026-12-20T14:30:05+08:00 --archive /mnt/archive/fen node-1.toml node-2.toml node-3.toml

`fen cluster archive` shows the possible points in time.")]
pub(super) struct ClusterRestoreArguments {
    /// The directory or s3:// URL with the backups.
    folder: PathBuf,
    /// The configuration files of all nodes of the new cluster.
    #[arg(value_name = "CONFIG", required = true)]
    configs: Vec<PathBuf>,
    /// The backup's file name in the directory [default: the latest].
    #[arg(long, value_name = "NAME.json")]
    backup: Option<String>,
    /// Restore to this point in time, from the latest complete backup before it and the archived logs.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// The directory or s3:// URL with the log archive, whose erasures are repeated [default: from the configuration].
    #[arg(long, value_name = "DIR")]
    archive: Option<PathBuf>,
    /// Write only this node's data.
    #[arg(long, value_name = "ID")]
    node: Option<u64>,
    #[command(flatten)]
    keys: BackupKeyArguments,
}

/// Returns the requested point in time and the location of the log archive.
fn restore_target(until: &str, archive: Option<&Path>, configs: &[Config]) -> Result<RestorePoint, Failure> {
    let target_time_ns =
        RestorePoint::parse_time(until).map_err(|reason| Failure::usage(format!("--until: {reason}")))?;
    let configured = configs.iter().find_map(|config| config.archive.as_ref());
    let archive = archive.or(configured.map(|archive| archive.directory.as_path()));
    let archive = archive.ok_or_else(|| {
        Failure::usage("--until needs the log archive: name its directory with --archive".to_owned())
    })?;
    Ok(RestorePoint { target_time_ns, log_archive_path: archive.to_owned() })
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Self {
        match error {
            BackupError::Client(error) => error.into(),
            BackupError::File { .. } => Self::unreachable(error.to_string()),
            BackupError::InvalidRequest(reason) => Self::rejected(reason),
            BackupError::Corrupt(_) => Self::rejected(error).with_help(
                "fen cluster backup --check copies it again while the cluster runs; otherwise use another \
                 backup or copy",
            ),
        }
    }
}

/// Returns a callback that shows the progress of a backup or a restore.
pub(super) fn show_progress(bar: &ProgressBar) -> impl Fn(BackupProgress) {
    |progress| {
        bar.set_length(progress.bytes_total);
        bar.set_position(progress.bytes_done);
    }
}

/// Returns the outage that keeps a backup from making progress, once there is one. The backup's own calls would wait for
/// minutes, because a large snapshot takes that long.
async fn wait_for_outage(reach: ClusterArgs, bar: ProgressBar) -> Failure {
    let mut failed_checks = 0;
    loop {
        let position = bar.position();
        tokio::time::sleep(OUTAGE_CHECK_INTERVAL).await;
        let outage = if bar.position() == position { find_outage(&reach).await } else { None };
        failed_checks = if outage.is_some() { failed_checks + 1 } else { 0 };
        if let Some(outage) = outage.filter(|_| failed_checks >= OUTAGE_CHECKS_MAX) {
            return outage;
        }
    }
}

async fn find_outage(reach: &ClusterArgs) -> Option<Failure> {
    let diagnoses = match Box::pin(fetch_cluster_status(reach)).await {
        Ok(status) => status.diagnoses(),
        Err(error) => return (error.exit() != Exit::Rejected).then_some(error),
    };
    let problem = diagnoses.into_iter().find(|diagnosis| diagnosis.code == "cannot_commit")?.problem;
    Some(Failure::unreachable(format!("no backup was taken: {}", problem.what)).with_help(problem.help))
}

/// Notifies every node of a backup, so that they check it and the log archive after it. The backup is valid
/// regardless: a node that is down learns of the next one.
async fn notify_nodes_of_backup(
    reach: &ClusterArgs,
    report: &wire::BackupCompletedRequest,
) -> Result<(), Failure> {
    let nodes = reach.create_client()?.status().await?.nodes;
    let notifications = nodes.iter().map(|node| async move {
        reach.probe_client(&node.client_address)?.report_backup(report.clone()).await
    });
    let _results = join_all(notifications).await;
    Ok(())
}

/// Runs `fen cluster backup`.
pub(super) fn back_up(options: &ClusterBackupArguments, json: bool) -> Result<Exit, Failure> {
    let bar = progress::bytes_progress_bar("backup", 0);
    let on_progress = show_progress(&bar);
    let backup_dir = options.keys.writable_backup_dir(&options.folder, &options.reach)?;
    let location = fen_objects::absolute_location(&options.folder).map_err(file_failure(&options.folder))?;
    // The backup has everything that was acknowledged by now.
    let at_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0);
    let result = block_on(async {
        let client = options.reach.create_client()?;
        // A task of its own, because the backup blocks this one while it accesses files.
        let outage = tokio::spawn(wait_for_outage(options.reach.clone(), bar.clone()));
        tokio::select! {
            biased;
            result = backup::take_and_verify_backup(&client, backup_dir, options.check, &on_progress) => Ok(result?),
            Ok(outage) = outage => Err(outage),
        }
    })?;
    bar.finish_and_clear();
    let report = result.report(&location, at_ms);
    let notified = block_on(notify_nodes_of_backup(&options.reach, &report));
    if let Err(error) = notified {
        eprintln!("fen: the backup is complete, but no node could be notified: {error}");
    }
    print_stdout(&format_outcome(&result, json))?;
    check_outcome(&result)
}

fn format_outcome(outcome: &BackupOutcome, json: bool) -> String {
    let BackupOutcome { manifest_name, progress, shard_inconsistencies, .. } = outcome;
    if json {
        let output = json!({
            "backup": manifest_name, "bytes": progress.bytes_total, "bytes_fetched": progress.bytes_fetched,
            "checked": shard_inconsistencies.is_empty(), "faults": shard_inconsistencies,
            "damaged": outcome.corrupt_files, "incomplete": outcome.incomplete_backups, "lacks": outcome.lacks,
        });
        return format!("{output}\n");
    }
    let [total, fetched] =
        [progress.bytes_total, progress.bytes_fetched].map(|bytes| bytes.div_ceil(1 << 20));
    format!("{manifest_name}: {total} MiB, of which {fetched} MiB were new\n")
}

/// Fails unless the new backup and the earlier ones restore the whole bank.
fn check_outcome(outcome: &BackupOutcome) -> Result<Exit, Failure> {
    let BackupOutcome { shard_inconsistencies, corrupt_files: corrupt, incomplete_backups, lacks, .. } =
        outcome;
    let (reason, help) = if !shard_inconsistencies.is_empty() {
        (
            format!(
                "the backup is complete, but the ledger is inconsistent: {}",
                shard_inconsistencies.join("; ")
            ),
            "fen verify --endpoint lists the transfers and the remedy; keep the earlier backups until then",
        )
    } else if !lacks.is_empty() {
        (
            format!("this backup can be restored, but it lacks:\n  {}", lacks.join("\n  ")),
            "fix what fen cluster status and fen verify report, and back up again; keep the earlier backups until then",
        )
    } else if let Some(first) = corrupt.first() {
        let count = corrupt.len() as u64;
        let (files, are) = (plural(count, "file", "files"), plural(count, "is", "are"));
        (
            format!(
                "this backup is complete, but {count} {files} of earlier backups {are} corrupt or missing; the first is {first}"
            ),
            "restore the files from a second copy of the backup directory, or delete the backups that need them; also check the disk",
        )
    } else if !incomplete_backups.is_empty() {
        (
            format!(
                "this backup is complete, but earlier backups omit history:\n  {}",
                incomplete_backups.join("\n  ")
            ),
            "delete those .json files, and keep the other backups",
        )
    } else {
        return Ok(Exit::Success);
    };
    Err(Failure::rejected(reason).with_help(help))
}

/// Tells the operator what a restored backup lacks.
pub(super) fn report_lacks(lacks: &[String]) {
    for lack in lacks {
        eprintln!("fen: the backup lacks {lack}");
    }
    if !lacks.is_empty() {
        eprintln!(
            "fen: fen verify shows whether any customer records cannot be read; see ops/runbooks/Backup.md"
        );
    }
}

/// Runs `fen cluster restore`.
pub(super) fn restore(options: &ClusterRestoreArguments, json: bool) -> Result<Exit, Failure> {
    let configs = read_configs(&options.configs)?;
    let bar = progress::bytes_progress_bar("restore", 0);
    let on_progress = show_progress(&bar);
    let target =
        options.until.as_deref().map(|until| restore_target(until, options.archive.as_deref(), &configs));
    let target = target.transpose()?;
    let backup_dir =
        options.keys.backup_dir(&options.folder, &configs)?.with_log_archive(options.archive.clone());
    let name = options.backup.as_deref();
    let restored = match &target {
        Some(target) => backup::restore_to_point_in_time(
            backup_dir,
            (name, target),
            &configs,
            options.node,
            &on_progress,
        )?,
        None => backup::restore(backup_dir, name, &configs, options.node, &on_progress)?,
    };
    let until = target.map(|target| RestorePoint::format_time(target.target_time_ns));
    bar.finish_and_clear();
    if !json {
        report_lacks(&restored.lacks);
    }
    if until.is_none() && !json && restored.restored_nodes.len() < configs.len() {
        eprintln!(
            "fen: all nodes must be restored from the same backup: restore the others with --backup {}",
            restored.backup_name
        );
    }
    let output = json!({
        "backup": restored.backup_name, "from": restored.source_cluster_id, "shards": restored.shard_count, "nodes": restored.restored_nodes, "until": until,
        "lacks": restored.lacks,
    });
    let text = format!(
        "{}{} of cluster {}: {} {}, on nodes {:?}; start them now: fen start --config ...\n",
        restored.backup_name,
        until.as_ref().map_or_default(|until| format!(", restored to {until},")),
        restored.source_cluster_id,
        restored.shard_count,
        plural(u64::try_from(restored.shard_count).unwrap_or(u64::MAX), "shard", "shards"),
        restored.restored_nodes
    );
    print_result(json, &output, &text)
}
