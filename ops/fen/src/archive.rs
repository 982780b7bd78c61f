//! `fen archive`: moves old journal segments to another location, where they remain readable.

use crate::books::{LedgerArguments, LedgerLocation};
use crate::connect::{self, ClusterArgs};
use crate::errors::{ledger_stopped_failure, open_existing};
use crate::exit::{Exit, Failure, print_result};
use crate::print::{count, plural};
use clap::Args;
use fen_ledger::BusinessDate;
use fen_terms::Day;
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Timeout for a cluster, whose replicas must copy the segments that they move.
const CLUSTER_ARCHIVE_TIMEOUT: Duration = Duration::from_mins(4);

/// Move old history to another disk, where it can still be read.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen archive --data ./books --before 2024-01-01 --to /mnt/cold/books
  fen archive --data ./books --before 2024-01-01
  fen archive --endpoint 127.0.0.1:7001 --certificates fen-dev --before 2024-01-01 --to /mnt/cold

History is kept in segments, files that never change. Each is copied, verified and synced to disk before the original is deleted, so the
command can be interrupted and repeated. The ledger finds moved segments through the link `journal/archive` in the data directory. While the other
disk is missing, only what is on it cannot be read.

On a cluster every node moves its own segments. With --to they go below that directory, such as the mount of another disk, which must exist on
every node and be writable for its service; without it they stay on the node's disk, in `journal/archive` of each shard's ledger, and free no disk space.
Nodes that do not respond are listed: repeat the command for them.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    books: LedgerArguments,
    /// Move the journal segments whose records were all booked before this business date.
    #[arg(long, value_name = "DATE", value_parser = crate::ids::parse_day)]
    before: Day,
    /// The directory to move them to, on any file system; on a cluster it must exist on every node, or be an s3:// URL [default: journal/archive in the
    /// data directory].
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match arguments.books.location() {
        LedgerLocation::Directory(data) => archive_local_segments(arguments, data, json),
        LedgerLocation::Cluster(connection) => archive_cluster_segments(arguments, &connection, json),
    }
}

fn archive_cluster_segments(
    arguments: &Arguments,
    connection: &ClusterArgs,
    json: bool,
) -> Result<Exit, Failure> {
    let before = BusinessDate::from(arguments.before);
    let replicas = connect::block_on(async {
        let client = connection.client_with_timeout(CLUSTER_ARCHIVE_TIMEOUT)?;
        let archived = match &arguments.to {
            Some(to) => client.archive_to(before, &to.display().to_string()).await,
            None => client.archive(before).await,
        };
        archived.map_err(Failure::from)
    })?;
    let (mut members, mut text) = (Vec::new(), String::new());
    for replica in &replicas {
        let (shard, node, moved) = (replica.group, replica.node, u64::from(replica.moved));
        let fault = Some(&replica.fault).filter(|error| !error.is_empty());
        members.push(serde_json::json!({"shard": shard, "node": node, "moved": moved, "fault": fault}));
        let error = fault.map_or_default(|fault| format!(", then failed: {fault}"));
        let (segments, moved) = (plural(moved, "segment", "segments"), count(moved));
        let _infallible = writeln!(text, "shard {shard}, node {node}: {moved} {segments} moved{error}");
    }
    print_result(json, &serde_json::json!({"members": members}), &text)?;
    let all_succeeded = replicas.iter().all(|replica| replica.fault.is_empty());
    Ok(if all_succeeded { Exit::Success } else { Exit::Rejected })
}

fn archive_local_segments(arguments: &Arguments, data: &Path, json: bool) -> Result<Exit, Failure> {
    if let Some(to) = &arguments.to {
        if fen_objects::is_url(to) {
            return Err(Failure::usage("only a cluster can move its history to an s3:// URL")
                .with_help("specify a directory"));
        }
        fen_objects::reject_mounted_bucket(to).map_err(Failure::rejected)?;
    }
    let ledger = open_existing(data)?;
    if let Some(to) = &arguments.to {
        ensure_archive_symlink(&data.join("journal").join("archive"), to)?;
    }
    let before = ledger
        .start_of_day(BusinessDate::from(arguments.before))
        .map_err(|error| ledger_stopped_failure(&error))?;
    let bar = crate::progress::items_progress_bar("archive", 0);
    let moved = ledger.archive_sealed_segments_before(before, |_| bar.inc(1));
    bar.finish_and_clear();
    let moved = moved.map_err(Failure::rejected)?;
    let segments = plural(u64::from(moved), "segment", "segments");
    let message = format!("{} {segments} moved\n", count(moved));
    print_result(json, &serde_json::json!({ "moved": moved }), &message)
}

/// Makes `archive` a symbolic link to `to`, unless it already is.
fn ensure_archive_symlink(archive: &Path, to: &Path) -> Result<(), Failure> {
    let failure = |path: &Path, cause: &dyn std::fmt::Display| {
        Failure::unreachable(format!("{}: {cause}", path.display()))
            .with_help("specify an existing, writable directory")
    };
    let to = to.canonicalize().map_err(|error| failure(to, &error))?;
    if !to.is_dir() {
        return Err(failure(&to, &"is not a directory"));
    }
    match std::os::unix::fs::symlink(&to, archive) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let linked = archive.canonicalize().map_err(|error| failure(archive, &error))?;
            if linked == to {
                return Ok(());
            }
            Err(Failure::rejected(format!(
                "the archive of this ledger is {}, not {}",
                linked.display(),
                to.display()
            ))
            .with_help("omit --to, or move the existing archive and replace the link journal/archive"))
        }
        Err(error) => Err(failure(archive, &error)),
    }
}
