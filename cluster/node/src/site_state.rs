//! A node's state as part of a primary or standby site.

pub(crate) mod position;

use crate::directory::SiteFence;
use parking_lot::Mutex;
use position::StandbyProgressReport;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// A node's two-site state that is not in the cluster directory.
#[derive(Default)]
pub(crate) struct SiteFailoverState {
    /// The fence read from the archive. It takes effect before the cluster directory records it.
    fence_read_from_archive: Mutex<Option<SiteFence>>,
    /// The error that prevents replication from the other site, if this node is responsible for it.
    pub(crate) replication_error: Mutex<String>,
    /// The log time of this site's last change, once it is fenced.
    pub(crate) last_write_log_time: AtomicU64,
    /// Whether this node has verified that every shard rejects writes.
    pub(crate) is_fence_confirmed: AtomicBool,
    /// Why a promotion would have to accept data loss; empty if there is no known reason.
    pub(crate) data_loss_reason: Mutex<String>,
    /// The latest reports of this site's standbys.
    standby_reports: Mutex<Vec<StandbyProgressReport>>,
}

impl SiteFailoverState {
    /// Returns the fence found in the archive, if any.
    pub(crate) fn fence_read_from_archive(&self) -> Option<SiteFence> {
        self.fence_read_from_archive.lock().clone()
    }

    pub(crate) fn set_archive_fence(&self, fence: SiteFence) {
        *self.fence_read_from_archive.lock() = Some(fence);
    }

    /// Returns the current replication error.
    pub(crate) fn replication_error(&self) -> String {
        self.replication_error.lock().clone()
    }

    pub(crate) fn set_replication_error(&self, error: String) {
        *self.replication_error.lock() = error;
    }

    pub(crate) fn data_loss_reason(&self) -> String {
        self.data_loss_reason.lock().clone()
    }

    pub(crate) fn set_data_loss(&self, reason: String) {
        *self.data_loss_reason.lock() = reason;
    }

    pub(crate) fn standby_reports(&self) -> Vec<StandbyProgressReport> {
        self.standby_reports.lock().clone()
    }

    pub(crate) fn set_standby_reports(&self, standbys: Vec<StandbyProgressReport>) {
        *self.standby_reports.lock() = standbys;
    }

    pub(crate) fn is_fence_confirmed(&self) -> bool {
        self.is_fence_confirmed.load(Ordering::Relaxed)
    }

    /// Returns the log time of this site's last change, once it is fenced. See [`fence`].
    pub(crate) fn last_change_log_time(&self) -> u64 {
        self.last_write_log_time.load(Ordering::Relaxed)
    }
}

/// Returns a cluster's directory within an archive.
pub(crate) fn cluster_dir(cluster: u128) -> PathBuf {
    PathBuf::from(format!("{cluster:032x}"))
}
