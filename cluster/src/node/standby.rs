//! Two sites: a standby that follows another cluster's log archive, and what becomes of the first site when the standby takes over.
//!
//! ```text
//! <archive>/<cluster>/fence      which site takes the cluster's place: from then on its nodes serve nobody
//! <archive>/<cluster>/stopped    up to which log time that cluster has done anything, once it serves nobody
//! <archive>/<cluster>/standbys/  each standby's progress, see `progress.rs`
//! ```
//! | module | does |
//! |---|---|
//! | `follower` | on the node that leads a standby's directory: enters what was archived into the standby's own logs, and takes over |
//! | `source_log` | reads one group's archived log, and cuts it at a moment |
//! | `promotion` | decides when a promoted standby may take over |
//! | `progress` | reports a standby's progress to the primary |
//! | `status` | tells of both |
//! | `fence` | on every node: looks whether another site takes this one's place |
//!
//! **The cut.** All logs are followed up to one log time, then to the next. So the standby stands at moments that the first site was at, with no half of
//! a payment, and can take over at any of them (`log_time.rs`).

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

/// What a node knows of two sites beside its directory.
#[derive(Default)]
pub(crate) struct SiteState {
    /// The fence in the archive: it counts before the directory has it.
    archive_fence: Mutex<Option<SiteFence>>,
    /// Why this node cannot follow the other site, where it is for it to do so.
    error: Mutex<String>,
    /// Up to which log time this site has done anything, once it serves nobody.
    stopped_at: AtomicU64,
    /// Whether this node has verified that every shard rejects writes.
    is_fence_confirmed: AtomicBool,
    /// Why a promotion would have to accept data loss; empty if there is no known reason.
    data_loss: Mutex<String>,
    /// The latest reports of this site's standbys.
    standbys: Mutex<Vec<Progress>>,
}

impl SiteState {
    /// The site that takes this one's place, as far as the archive says.
    pub(crate) fn fence(&self) -> Option<SiteFence> {
        self.archive_fence.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_fence(&self, fence: SiteFence) {
        *self.archive_fence.lock().unwrap_or_else(PoisonError::into_inner) = Some(fence);
    }

    /// Why the other site is not followed.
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

/// Looks whether this node may serve anybody; what it gives back is the node's part in all this, until it stops.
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

/// A cluster's folder in an archive.
fn cluster_dir(cluster: u128) -> PathBuf {
    PathBuf::from(format!("{cluster:032x}"))
}
