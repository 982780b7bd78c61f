//! Measures the free space on a node's disk and the size of its replicas, for the node's disk report.
//!
//! A report never waits for the file system. It contains the last measurement, and starts the next one when that is due.

use super::disk_reports::DiskUsage;
use crate::directory::Directory;
use fen_shard::shard_dir;
use parking_lot::Mutex;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

const MEASUREMENT_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// The interval is at least this multiple of a measurement's duration, which grows with the number of files.
const MEASUREMENT_INTERVAL_FACTOR: u32 = 200;
/// The interval after a measurement that a stalled file system has delayed.
const MEASUREMENT_INTERVAL_MAX: Duration = Duration::from_mins(1);
/// The unit in which the file system counts a file's allocated blocks.
const BLOCK_BYTES: u64 = 512;

/// The last measurement of a node's disk.
#[derive(Default)]
pub(crate) struct DiskMonitor(Arc<Mutex<MonitorState>>);

#[derive(Default)]
struct MonitorState {
    usage: Option<DiskUsage>,
    due_at: Option<Instant>,
    /// Whether a measurement is running, so that a hung file system occupies only one thread.
    is_measuring: bool,
}

impl DiskMonitor {
    /// Returns the last measurement of the disk of `node`, and starts the next one if it is due.
    pub(crate) fn usage(&self, data_dir: &Path, directory: &Directory, node: u64) -> Option<DiskUsage> {
        let mut state = self.0.lock();
        if !state.is_measuring && state.due_at.is_none_or(|at| at <= Instant::now()) {
            state.is_measuring = true;
            let assigned = directory.all_shard_entries().filter(|shard| shard.replica_nodes.contains(&node));
            let groups: Vec<u32> = assigned.map(|shard| shard.group).collect();
            let (shared, data_dir) = (self.0.clone(), data_dir.to_owned());
            drop(tokio::task::spawn_blocking(move || {
                let started = Instant::now();
                let usage = measure(&data_dir, &groups);
                let interval = started.elapsed().saturating_mul(MEASUREMENT_INTERVAL_FACTOR);
                let interval = interval.clamp(MEASUREMENT_INTERVAL_MIN, MEASUREMENT_INTERVAL_MAX);
                *shared.lock() =
                    MonitorState { usage, due_at: Some(Instant::now() + interval), is_measuring: false };
            }));
        }
        state.usage.clone()
    }
}

/// The free space is read last, so that it accounts for all the data in the replicas' sizes.
fn measure(data_dir: &Path, groups: &[u32]) -> Option<DiskUsage> {
    let size = |group: &u32| (*group, allocated_bytes(&data_dir.join(shard_dir(*group))));
    let bytes_by_shard = groups.iter().map(size).collect();
    let (free_bytes, total_bytes) = read_disk_usage(data_dir).filter(|(_, total_bytes)| *total_bytes > 0)?;
    Some(DiskUsage { total_bytes, free_bytes, bytes_by_shard })
}

/// Returns the disk space of the files in a directory and its subdirectories. Symbolic links in them are not followed.
fn allocated_bytes(directory: &Path) -> u64 {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path()),
        Ok(metadata) => metadata.blocks().saturating_mul(BLOCK_BYTES),
        Err(_removed) => 0,
    });
    sizes.sum()
}

/// Returns the free and total bytes of a directory's file system. This blocks while a network file system hangs.
pub(super) fn read_disk_usage(directory: &Path) -> Option<(u64, u64)> {
    let stats = rustix::fs::statvfs(directory).ok()?;
    Some((stats.f_bavail.saturating_mul(stats.f_frsize), stats.f_blocks.saturating_mul(stats.f_frsize)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_size_includes_subdirectories() {
        let data_dir = tempfile::tempdir().unwrap();
        let journal = data_dir.path().join(shard_dir(1)).join("journal");
        std::fs::create_dir_all(&journal).unwrap();
        std::fs::write(journal.join("segment"), [1_u8; 10_000]).unwrap();
        let usage = measure(data_dir.path(), &[1, 2]).unwrap();
        assert!(usage.bytes_by_shard[&1] > 0);
        assert_eq!(usage.bytes_by_shard[&2], 0);
    }
}
