//! The condition of a node's disk, which the node appends to its response to every clock probe. The balancer replaces the
//! replicas of a node whose disk has stalled, and returns no leadership to one whose disk was recently too slow to lead.
//!
//! The node measures both periods itself, so they survive a change of the directory's leader and end when it restarts.

use prost::Message;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// A disk counts as stalled when one log write has taken this long.
pub(crate) const DISK_STALL_THRESHOLD: Duration = Duration::from_secs(5);
/// How long a node is assigned no leadership after it has transferred one because of its disk.
const LEADERSHIP_COOLDOWN: Duration = Duration::from_mins(10);

/// Fields that a node appends to its version information. Their tags differ from those of the response's other parts, so
/// each decoder skips the others' fields. A healthy disk adds no bytes, and a node of an earlier release appears to have one.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct DiskReport {
    /// How long the current log write has been waiting for a disk that is not full.
    #[prost(uint64, tag = "1001")]
    pub(crate) pending_write_seconds: u64,
    /// The remaining time for which the node is to be assigned no leadership.
    #[prost(uint64, tag = "1002")]
    pub(crate) leadership_cooldown_seconds: u64,
}

impl DiskReport {
    /// `since_transfer` is the time since the node last transferred a leadership because of its disk.
    pub(crate) fn new(pending_write: Duration, since_transfer: Option<Duration>) -> Self {
        let cooldown =
            since_transfer.map_or(Duration::ZERO, |elapsed| LEADERSHIP_COOLDOWN.saturating_sub(elapsed));
        Self {
            pending_write_seconds: pending_write.as_secs(),
            leadership_cooldown_seconds: cooldown.as_secs(),
        }
    }

    pub(crate) fn is_stalled(self) -> bool {
        self.pending_write_seconds >= DISK_STALL_THRESHOLD.as_secs()
    }

    pub(crate) fn is_in_leadership_cooldown(self) -> bool {
        self.leadership_cooldown_seconds > 0
    }
}

/// The latest report of each peer. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct PeerDiskReports(Arc<Mutex<BTreeMap<u64, DiskReport>>>);

impl PeerDiskReports {
    pub(crate) fn record(&self, node: u64, report: DiskReport) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(node, report);
    }

    /// Returns a peer's latest report, or that of a healthy disk if there is none.
    pub(crate) fn latest(&self, node: u64) -> DiskReport {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&node).copied().unwrap_or_default()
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
    fn disk_report_is_compatible_with_earlier_releases() {
        let release = wire::NodeVersionInfo { node: 2, clock: 7, ..wire::NodeVersionInfo::default() };
        assert_eq!(DiskReport::decode(release.encode_to_vec().as_slice()).unwrap(), DiskReport::default());
        let report = DiskReport::new(DISK_STALL_THRESHOLD, Some(Duration::ZERO));
        let response = [release.encode_to_vec(), report.encode_to_vec()].concat();
        assert_eq!(wire::NodeVersionInfo::decode(response.as_slice()).unwrap(), release);
        assert_eq!(DiskReport::decode(response.as_slice()).unwrap(), report);
    }
}
