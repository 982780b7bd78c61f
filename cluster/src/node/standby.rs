//! Two-site deployment: a standby site that replicates another cluster's log archive, and the fencing of the
//! primary site when the standby takes over.
//!
//! ```text
//! <archive>/<cluster>/fence      which site takes the cluster's place: from then on its nodes serve nobody
//! <archive>/<cluster>/stopped    up to which log time that cluster has done anything, once it serves nobody
//! <archive>/<cluster>/standbys/  each standby's progress, see `progress.rs`
//! ```
//! | module | purpose |
//! |---|---|
//! | `follower` | on the standby's directory leader: appends archived entries to the standby's own logs, and performs the failover |
//! | `source_log` | reads one group's archived log and cuts it at a point in time |
//! | `promotion` | decides when a promoted standby may take over |
//! | `progress` | reports a standby's progress to the primary |
//! | `status` | reports the state of both sites |
//! | `fence` | on every node: checks whether another site has taken over |
//!
//! **Consistent cuts.** All logs are replicated up to one log time, then up to the next. The standby is
//! therefore always in a state that the primary site was in, with no partial payments, and can take over from
//! any such state (`log_time.rs`).

pub(crate) mod fence;
pub(crate) mod follower;
mod progress;
mod promotion;
mod source_log;
pub(crate) mod status;

use super::router::Router;
use crate::directory::SiteFence;
use crate::environment::Environment;
use fence::FenceWatch;
use follower::Follower;
use progress::Progress;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// A node's two-site state that is not in the cluster directory.
#[derive(Default)]
pub(crate) struct SiteState {
    /// The fence read from the archive. It takes effect before the cluster directory records it.
    archive_fence: Mutex<Option<SiteFence>>,
    /// The error that prevents replication from the other site, if this node is responsible for it.
    error: Mutex<String>,
    /// The log time of this site's last change, once it is fenced.
    stopped_at: AtomicU64,
    /// Whether this node has verified that every shard rejects writes.
    is_fence_confirmed: AtomicBool,
    /// Why a promotion would have to accept data loss; empty if there is no known reason.
    data_loss: Mutex<String>,
    /// The latest reports of this site's standbys.
    standbys: Mutex<Vec<Progress>>,
}

impl SiteState {
    /// Returns the fence found in the archive, if any.
    pub(crate) fn fence(&self) -> Option<SiteFence> {
        self.archive_fence.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_fence(&self, fence: SiteFence) {
        *self.archive_fence.lock().unwrap_or_else(PoisonError::into_inner) = Some(fence);
    }

    /// Returns the current replication error.
    pub(crate) fn error(&self) -> String {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_error(&self, error: String) {
        *self.error.lock().unwrap_or_else(PoisonError::into_inner) = error;
    }

    fn data_loss(&self) -> String {
        self.data_loss.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_data_loss(&self, reason: String) {
        *self.data_loss.lock().unwrap_or_else(PoisonError::into_inner) = reason;
    }

    fn standbys(&self) -> Vec<Progress> {
        self.standbys.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_standbys(&self, standbys: Vec<Progress>) {
        *self.standbys.lock().unwrap_or_else(PoisonError::into_inner) = standbys;
    }

    fn is_fence_confirmed(&self) -> bool {
        self.is_fence_confirmed.load(Ordering::Relaxed)
    }

    /// See [`fence`].
    pub(crate) fn stopped_at(&self) -> u64 {
        self.stopped_at.load(Ordering::Relaxed)
    }
}

/// Checks whether this site is fenced, then returns the node's two-site background task, which runs until the
/// node stops.
pub(crate) async fn start(
    router: Router,
    environment: &Environment,
    cluster: u128,
) -> impl Future<Output = ()> + Send + use<> {
    let (executor, archive) = (environment.executor.clone(), environment.archive.clone());
    let reports = progress::collect(router.clone(), executor.clone(), cluster, archive.clone());
    let fence = FenceWatch::new(router.clone(), executor.clone(), (cluster, archive));
    fence.check_at_startup().await;
    let follower = Follower::new(router, executor, environment.followed_archive.clone());
    async move {
        tokio::join!(fence.run(), follower.run(), reports);
    }
}

/// Returns a cluster's directory within an archive.
fn cluster_dir(cluster: u128) -> PathBuf {
    PathBuf::from(format!("{cluster:032x}"))
}
