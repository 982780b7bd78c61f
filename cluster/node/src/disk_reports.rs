//! The condition of a node's disk and replicas, which the node appends to its response to every clock probe. The balancer
//! replaces failed replicas and those on a stalled or full disk, copies a shard only to a disk with enough space, and returns
//! no leadership to a node whose disk was recently too slow to lead.
//!
//! The node measures a stall and a leadership cooldown itself, so they survive a change of the directory's leader and end
//! when it restarts.

use crate::directory::placement::DiskCapacity;
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A disk counts as stalled when one log write has taken this long.
pub(crate) const DISK_STALL_THRESHOLD: Duration = Duration::from_secs(5);
/// How long a node is assigned no leadership after it has transferred one because of its disk.
const LEADERSHIP_COOLDOWN: Duration = Duration::from_mins(10);

/// Fields that a node appends to its version information. Their tags differ from those of the response's other parts, so
/// each decoder skips the others' fields.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct DiskReport {
    /// How long the current log write has been waiting for a disk that is not full.
    #[prost(uint64, tag = "1001")]
    pub(crate) pending_write_seconds: u64,
    /// The remaining time for which the node is to be assigned no leadership.
    #[prost(uint64, tag = "1002")]
    pub(crate) leadership_cooldown_seconds: u64,
    /// Whether a write is waiting for disk space.
    #[prost(bool, tag = "1003")]
    pub(crate) is_full: bool,
    /// `None` if the node has not measured its disk.
    #[prost(message, optional, tag = "1004")]
    pub(crate) usage: Option<DiskUsage>,
    /// The groups whose replica on the node has stopped or cannot start. They may have moved away since.
    #[prost(uint32, repeated, tag = "1005")]
    pub(crate) failed_groups: Vec<u32>,
    /// Those of the failed groups whose replica has halted because its leader lacks committed entries.
    #[prost(uint32, repeated, tag = "1006")]
    pub(crate) halted_groups: Vec<u32>,
}

/// One measurement of a node's disk.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct DiskUsage {
    #[prost(uint64, tag = "1")]
    pub(crate) total_bytes: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) free_bytes: u64,
    /// The size of each replica that is assigned to the node.
    #[prost(btree_map = "uint32, uint64", tag = "3")]
    pub(crate) bytes_by_shard: BTreeMap<u32, u64>,
}

impl DiskUsage {
    /// Returns the disk's capacity once the node holds complete replicas of `shards`, given with their sizes. Data that the
    /// measurement lacks is deducted from the free space, so an outdated one does not hide a recent copy.
    pub(crate) fn capacity_with(&self, shards: impl IntoIterator<Item = (u32, u64)>) -> DiskCapacity {
        let mut capacity =
            DiskCapacity { total_bytes: self.total_bytes, free_bytes: self.free_bytes, bytes_in_replicas: 0 };
        for (group, shard_bytes) in shards {
            capacity.add_replica(shard_bytes, self.stored_bytes(group));
        }
        capacity
    }

    /// Returns the disk's capacity as measured.
    pub(crate) fn capacity(&self) -> DiskCapacity {
        self.capacity_with(self.bytes_by_shard.iter().map(|(group, bytes)| (*group, *bytes)))
    }

    /// Returns the size of the node's replica of a shard, or zero if it has none.
    pub(crate) fn stored_bytes(&self, group: u32) -> u64 {
        self.bytes_by_shard.get(&group).copied().unwrap_or(0)
    }
}

impl DiskReport {
    /// `since_transfer` is the time since the node last transferred a leadership because of its disk.
    pub(crate) fn new(pending_write: Duration, since_transfer: Option<Duration>) -> Self {
        let cooldown =
            since_transfer.map_or(Duration::ZERO, |elapsed| LEADERSHIP_COOLDOWN.saturating_sub(elapsed));
        Self {
            pending_write_seconds: pending_write.as_secs(),
            leadership_cooldown_seconds: cooldown.as_secs(),
            ..Self::default()
        }
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.pending_write_seconds >= DISK_STALL_THRESHOLD.as_secs()
    }

    /// Returns whether the disk is neither stalled nor full.
    pub(crate) fn is_writable(&self) -> bool {
        !self.is_stalled() && !self.is_full
    }

    pub(crate) fn is_nearly_full(&self) -> bool {
        self.usage.as_ref().is_some_and(|usage| usage.capacity().is_nearly_full())
    }

    /// Returns whether the node's replica of a group can vote and acknowledge entries.
    pub(crate) fn can_replicate(&self, group: u32) -> bool {
        self.is_writable() && !self.failed_groups.contains(&group)
    }

    pub(crate) fn is_in_leadership_cooldown(&self) -> bool {
        self.leadership_cooldown_seconds > 0
    }
}

/// The latest report of each peer. Clones share them.
#[derive(Clone, Default)]
pub struct PeerDiskReports(Arc<Mutex<BTreeMap<u64, DiskReport>>>);

impl PeerDiskReports {
    pub(crate) fn record(&self, node: u64, report: DiskReport) {
        self.0.lock().insert(node, report);
    }

    /// Returns a peer's latest report, or that of a healthy disk if there is none.
    pub(crate) fn latest(&self, node: u64) -> DiskReport {
        self.0.lock().get(&node).cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::wire;

    #[test]
    fn leadership_cooldown_follows_a_transfer_and_expires() {
        let is_in_cooldown =
            |since_transfer| DiskReport::new(Duration::ZERO, since_transfer).is_in_leadership_cooldown();
        assert!(!is_in_cooldown(None));
        assert!(is_in_cooldown(Some(Duration::from_mins(9))));
        assert!(!is_in_cooldown(Some(LEADERSHIP_COOLDOWN)));
    }

    #[test]
    fn capacity_accounts_for_copies_that_the_measurement_lacks() {
        let usage =
            DiskUsage { total_bytes: 1_000, free_bytes: 700, bytes_by_shard: [(1, 200), (2, 50)].into() };
        assert_eq!(
            usage.capacity_with([(1, 200), (2, 150), (3, 100)]),
            DiskCapacity { total_bytes: 1_000, free_bytes: 500, bytes_in_replicas: 450 }
        );
    }

    #[test]
    fn disk_report_is_compatible_with_earlier_releases() {
        let release = wire::NodeVersionInfo { node: 2, clock: 7, ..wire::NodeVersionInfo::default() };
        assert_eq!(DiskReport::decode(release.encode_to_vec().as_slice()).unwrap(), DiskReport::default());
        let report = DiskReport {
            is_full: true,
            usage: Some(DiskUsage { total_bytes: 9, free_bytes: 1, bytes_by_shard: [(1, 8)].into() }),
            failed_groups: vec![0, 3],
            ..DiskReport::new(DISK_STALL_THRESHOLD, Some(Duration::ZERO))
        };
        let response = [release.encode_to_vec(), report.encode_to_vec()].concat();
        assert_eq!(wire::NodeVersionInfo::decode(response.as_slice()).unwrap(), release);
        assert_eq!(DiskReport::decode(response.as_slice()).unwrap(), report);
    }
}
