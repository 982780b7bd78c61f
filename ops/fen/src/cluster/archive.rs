//! `fen cluster archive`: shows which points in time the log archive can restore, and which of its files can
//! be deleted.

use super::backup::BackupKeyArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::print::{count, plural};
use clap::Args;
use fen_cluster::backup;
use serde_json::json;
use std::path::PathBuf;

/// Show to which points in time a cluster can be restored, and which archived logs are no longer needed.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster archive /backup/fen --archive /mnt/archive/fen --key backup.key
  fen cluster archive /backup/fen --archive /mnt/archive/fen --key backup.key --remove

The cluster need not run. Logs are kept back to the oldest backup, so delete old backups first (ops/runbooks/Backup.md).")]
pub(super) struct LogArchiveArguments {
    /// The directory or s3:// URL with the backups.
    folder: PathBuf,
    /// The directory or s3:// URL with the log archive: `directory` under `[archive]` in the nodes' configuration.
    #[arg(long = "archive", value_name = "DIR")]
    logs: PathBuf,
    /// Delete archived logs that are older than every backup.
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    keys: BackupKeyArguments,
}

/// Runs the command.
pub(super) fn show_restorable_time_range(options: &LogArchiveArguments, json: bool) -> Result<Exit, Failure> {
    let span = backup::find_restorable_span(
        options.keys.backup_dir(&options.folder, &[])?,
        &options.logs,
        options.remove,
    )?;
    let ranges = span.formatted_ranges();
    let output = json!({
        "moments": ranges.iter().map(|(from, until)| json!({"from": from, "until": until})).collect::<Vec<_>>(),
        "files": span.archive_file_count,
        "bytes": span.archive_bytes,
        "old_files": span.obsolete_file_count,
        "old_bytes": span.obsolete_bytes,
        "removed": span.removed_obsolete_files,
        "damaged": span.corrupt_files,
        "diverged": span.diverged_groups,
    });
    let restorable = |(from, until): &_| format!("restorable to any point in time from {from} to {until}");
    let mut lines: Vec<String> = ranges.iter().map(restorable).collect();
    let files = |files: u64| format!("{} {}", count(files), plural(files, "file", "files"));
    let [total, old] = [span.archive_bytes, span.obsolete_bytes].map(|bytes| count(bytes.div_ceil(1 << 20)));
    lines.push(format!("{} of archived logs, {total} MiB", files(span.archive_file_count)));
    let disposition = match (options.remove, span.removed_obsolete_files) {
        (_, true) => "were removed",
        (true, false) => "were kept, because the archive fails verification",
        (false, false) => "can be deleted with --remove",
    };
    if span.obsolete_file_count > 0 {
        let files = files(span.obsolete_file_count);
        lines.push(format!("  {files}, {old} MiB, older than every backup, {disposition}"));
    }
    print_result(json, &output, &(lines.join("\n") + "\n"))?;
    if let Some(group) = span.diverged_groups.first() {
        return Err(Failure::rejected(format!(
            "{}: the cluster's log has diverged from this archive, so its later changes are not archived",
            fen_api::cluster_status::group_display_name(*group)
        ))
        .with_help("start a new archive and take a backup: ops/runbooks/FenNotRestorable.md"));
    }
    match span.corrupt_files.first() {
        None => Ok(Exit::Success),
        Some(first) => Err(Failure::rejected(format!(
            "corrupt files: {}; the first is {first}",
            count(span.corrupt_files.len() as u64)
        ))
        .with_help("take a backup now: every point in time after it will be restorable again")),
    }
}
