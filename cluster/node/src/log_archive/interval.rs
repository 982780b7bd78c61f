//! Publishes a cluster's `every_seconds` in its archive. From it a standby knows how long a running primary can be
//! silent.

use super::catalogue::checksum;
use super::file_ops::read_file;
use super::group_dir;
use fen_lookup::cold;
use fen_raft::GroupId;
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError, LogOwner};
use std::path::PathBuf;
use std::time::Duration;

const FORMAT_VERSION: u8 = 1;

fn path(cluster: u128) -> PathBuf {
    group_dir(LogOwner { cluster, group: GroupId::DIRECTORY.0 }).join("interval")
}

/// The published interval; `None` in an archive of a release up to 0.3.0.
pub(crate) fn read_archive_interval(
    disk: &dyn Disk,
    cluster: u128,
) -> Result<Option<Duration>, ArchiveError> {
    let bytes = read_file(disk, &path(cluster))?;
    Ok(bytes
        .and_then(|bytes| cold::decode_checksummed(FORMAT_VERSION, &bytes, checksum))
        .map(Duration::from_secs))
}

/// Writes the interval unless it is already there.
pub(super) fn publish_archive_interval(
    disk: &dyn Disk,
    cluster: u128,
    every: Duration,
    writer: u64,
) -> Result<(), ArchiveError> {
    if read_archive_interval(disk, cluster)? == Some(every) {
        return Ok(());
    }
    files::write_file_atomically(
        disk,
        &path(cluster),
        &cold::encode_checksummed(FORMAT_VERSION, &every.as_secs(), checksum),
        writer,
    )
}
