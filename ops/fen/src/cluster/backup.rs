//! `fen cluster backup` and `fen cluster restore`.

use super::Config;
use crate::connect::{ClusterArgs, block_on, client_failure};
use crate::exit::{Failure, print_stdout};
use crate::print::plural;
use crate::progress;
use clap::Args;
use fen_cluster::backup::{
    self, BackupDirectory, BackupError, BackupOutcome, BackupProgress, Keys, RestorePoint,
};
use futures_util::future::join_all;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// The keys of encrypted backups.
#[derive(Args, Debug)]
pub(super) struct BackupKeyArguments {
    /// Encrypt or decrypt the backup with the key in this file: 64 hexadecimal digits. Older keys can follow on further lines.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Get the key from the output of this command, such as a key store's client.
    #[arg(long, value_name = "COMMAND", conflicts_with = "key")]
    key_command: Option<String>,
}

impl BackupKeyArguments {
    /// Returns the backup directory with the specified encryption keys.
    pub(super) fn backup_dir(&self, path: &Path) -> Result<BackupDirectory, Failure> {
        let keys = match (&self.key, &self.key_command) {
            (Some(file), _) => Some(Keys::from_file(file)),
            (None, Some(command)) => Some(Keys::from_command(command)),
            (None, None) if fen_objects::is_url(path) => {
                let keys =
                    fen_objects::open_bucket(path).and_then(|_bucket| fen_objects::required_archive_keys());
                Some(Ok(keys.map_err(|error| Failure::usage(format!("{}: {error}", path.display())))?))
            }
            (None, None) => None,
        };
        let keys = keys.transpose().map_err(|reason| Failure::usage(format!("key: {reason}")))?;
        Ok(BackupDirectory::from(path).with_encryption_keys(keys))
    }
}

/// Back up a running cluster: all shards as of one point in time. Only what changed since the last backup is copied.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster backup /backup/fen --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen cluster backup /backup/fen --key backup.key --endpoint 127.0.0.1:7001 --certificates fen-dev    (encrypted)

The shards are reconciled: all money that left one shard must have arrived on another. Rerun the same command to resume an interrupted backup.
Without --key, anyone with access to the directory can read the backup. ops/runbooks/Backup.md explains what else to back up and how to test a restore.")]
pub(super) struct ClusterBackupArguments {
    /// The directory or s3:// URL for the backup; it may have earlier ones.
    #[arg(value_name = "FOLDER")]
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
    #[arg(value_name = "FOLDER")]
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
    /// The directory or s3:// URL with the log archive [default: from the configuration].
    #[arg(long, value_name = "DIR", requires = "until")]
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

pub(super) fn backup_error(error: BackupError) -> Failure {
    match error {
        BackupError::Client(error) => client_failure(error),
        BackupError::File { .. } => Failure::unreachable(error.to_string()),
        BackupError::InvalidRequest(reason) => Failure::rejected(reason),
        BackupError::Corrupt(_) => Failure::rejected(error).with_help(
            "fen cluster backup --check copies it again while the cluster runs; otherwise use another backup or copy",
        ),
    }
}

/// Notifies every node of a backup, so that alerts can track its age. The backup is valid regardless: a node
/// that is down learns of the next one.
async fn notify_nodes_of_backup(reach: &ClusterArgs, is_checked: bool) -> Result<(), Failure> {
    let at_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since_epoch| since_epoch.as_millis());
    let at_ms = u64::try_from(at_ms).unwrap_or(u64::MAX);
    let nodes = reach.create_client()?.status().await.map_err(client_failure)?.nodes;
    let notifications = nodes.iter().map(|node| async move {
        reach.probe_client(&node.client_address)?.report_backup(at_ms, is_checked).await
    });
    let _results = join_all(notifications).await;
    Ok(())
}

/// Runs `fen cluster backup`.
pub(super) fn back_up(options: &ClusterBackupArguments, json: bool) -> Result<(), Failure> {
    let bar = progress::bytes_progress_bar("backup", 0);
    let on_progress = |progress: BackupProgress| {
        bar.set_length(progress.bytes_total);
        bar.set_position(progress.bytes_done);
    };
    let backup_dir = options.keys.backup_dir(&options.folder)?;
    let result = block_on(async {
        let client = options.reach.create_client()?;
        backup::take_and_verify_backup(&client, backup_dir, options.check, &on_progress)
            .await
            .map_err(backup_error)
    })?;
    bar.finish_and_clear();
    // Defects of earlier backups are reported below and do not affect this backup.
    let is_verified = result.is_cross_shard_checked && result.shard_inconsistencies.is_empty();
    let notified = block_on(notify_nodes_of_backup(&options.reach, is_verified));
    if let Err(error) = notified {
        eprintln!("fen: the backup is complete, but no node could be notified: {error}");
    }
    let BackupOutcome {
        manifest_name,
        progress,
        is_cross_shard_checked,
        shard_inconsistencies,
        corrupt_files: corrupt,
        incomplete_backups,
    } = result;
    print_stdout(&if json {
        let is_consistent = is_cross_shard_checked && shard_inconsistencies.is_empty();
        format!(
            "{}\n",
            json!({
                "backup": manifest_name, "bytes": progress.bytes_total, "bytes_fetched": progress.bytes_fetched,
                "checked": is_consistent, "faults": shard_inconsistencies, "damaged": corrupt,
                "incomplete": incomplete_backups,
            })
        )
    } else {
        let mib = |bytes: u64| bytes.div_ceil(1 << 20);
        let checked = if is_cross_shard_checked {
            ""
        } else {
            "; NOT CHECKED: a node of an earlier release leads a shard"
        };
        format!(
            "{manifest_name}: {} MiB, of which {} MiB were new{checked}\n",
            mib(progress.bytes_total),
            mib(progress.bytes_fetched)
        )
    })?;
    if shard_inconsistencies.is_empty() && !corrupt.is_empty() {
        return Err(Failure::rejected(format!(
            "this backup is complete, but {} {} of earlier backups {} corrupt or missing; the first is {}",
            corrupt.len(),
            plural(corrupt.len() as u64, "file", "files"),
            plural(corrupt.len() as u64, "is", "are"),
            corrupt[0]
        ))
        .with_help(
            "restore the files from a second copy of the backup directory, or delete the backups that \
             need them; also check the disk",
        ));
    }
    if shard_inconsistencies.is_empty() && !incomplete_backups.is_empty() {
        return Err(Failure::rejected(format!(
            "this backup is complete, but earlier backups omit history:\n  {}",
            incomplete_backups.join("\n  ")
        ))
        .with_help("delete those .json files, and keep the other backups"));
    }
    if shard_inconsistencies.is_empty() {
        return Ok(());
    }
    Err(Failure::rejected(format!(
        "the backup is complete, but the ledger is inconsistent: {}",
        shard_inconsistencies.join("; ")
    ))
    .with_help(
        "fen verify --endpoint lists the transfers and the remedy; keep the earlier backups until then",
    ))
}

/// Runs `fen cluster restore`.
pub(super) fn restore(options: &ClusterRestoreArguments, json: bool) -> Result<(), Failure> {
    let configs = options.configs.iter().map(|file| Config::read(file)).collect::<Result<Vec<_>, _>>();
    let configs = configs.map_err(Failure::usage)?;
    let bar = progress::bytes_progress_bar("restore", 0);
    let on_progress = |progress: BackupProgress| {
        bar.set_length(progress.bytes_total);
        bar.set_position(progress.bytes_done);
    };
    let target =
        options.until.as_deref().map(|until| restore_target(until, options.archive.as_deref(), &configs));
    let target = target.transpose()?;
    let (backup_dir, name) = (options.keys.backup_dir(&options.folder)?, options.backup.as_deref());
    let restored = match &target {
        Some(target) => {
            backup::restore_to_point_in_time(backup_dir, (name, target), &configs, options.node, &on_progress)
        }
        None => backup::restore(backup_dir, name, &configs, options.node, &on_progress),
    };
    let restored = restored.map_err(backup_error)?;
    let until = target.map(|target| RestorePoint::format_time(target.target_time_ns));
    bar.finish_and_clear();
    if until.is_none() && !json {
        eprintln!("fen: a backup has no keys to customers' names: restore them with fen customer restore");
        if restored.restored_nodes.len() < configs.len() {
            eprintln!(
                "fen: all nodes must be restored from the same backup: restore the others with --backup {}",
                restored.backup_name
            );
        }
    }
    print_stdout(&if json {
        let (backup, from) = (restored.backup_name, restored.source_cluster_id);
        format!(
            "{}\n",
            json!({
                "backup": backup, "from": from, "shards": restored.shard_count, "nodes": restored.restored_nodes, "until": until,
            })
        )
    } else {
        format!(
            "{}{} of cluster {}: {} {}, on nodes {:?}; start them now: fen start --config ...\n",
            restored.backup_name,
            until.map_or(String::new(), |until| format!(", restored to {until},")),
            restored.source_cluster_id,
            restored.shard_count,
            plural(u64::try_from(restored.shard_count).unwrap_or(u64::MAX), "shard", "shards"),
            restored.restored_nodes
        )
    })
}
