//! The two-site status that a node reports.

use super::position::StandbyProgressReport;
use crate::directory::{Directory, Takeover};
use crate::node::NodeContext;
use fen_api::wire;

impl NodeContext {
    /// Returns the standby status, if this site replicates another one.
    pub(crate) fn standby_status(&self, directory: &Directory) -> Option<wire::StandbyStatus> {
        let standby = directory.standby.as_ref()?;
        Some(wire::StandbyStatus {
            site: standby.site.clone(),
            cluster: standby.cluster.clone(),
            behind_ms: self.router.clocks().system_time().saturating_sub(standby.reached) / 1_000_000,
            fault: self.router.sites().replication_error(),
            is_taking_over: standby.promoted_at.is_some(),
            reached: standby.reached,
            data_loss: self.router.sites().data_loss_reason(),
        })
    }

    /// The standbys that report their progress through this site's archive.
    pub(crate) fn standby_reports(&self) -> Vec<wire::StandbyStatus> {
        let now = self.router.clocks().system_time();
        let status = |progress: StandbyProgressReport| wire::StandbyStatus {
            site: progress.site,
            cluster: self.cluster.clone(),
            behind_ms: now.saturating_sub(progress.reached) / 1_000_000,
            fault: progress.error,
            is_taking_over: false,
            reached: progress.reached,
            data_loss: progress.data_loss,
        };
        self.router
            .sites()
            .standby_reports()
            .into_iter()
            .filter(|progress| progress.is_recent(now))
            .map(status)
            .collect()
    }

    /// Returns the fence status, if another site has taken over from this one.
    pub(crate) fn fence_status(&self) -> Option<wire::FenceStatus> {
        let fence = self.router.site_fence()?;
        Some(wire::FenceStatus {
            site: fence.site,
            term: fence.term,
            stopped_at: self.router.sites().last_change_log_time(),
            is_confirmed: self.router.sites().is_fence_confirmed(),
        })
    }
}

/// Returns the status of a site that has taken over from another one.
pub(crate) fn failover_status(failover: &Takeover, term: u64) -> wire::TakeoverStatus {
    let Takeover { site, cluster, at, feed, fence_fault: fence_error, stopped_at } = failover.clone();
    let (is_fence_confirmed, is_lossless) = (stopped_at.is_some(), stopped_at.is_some_and(|stop| at >= stop));
    wire::TakeoverStatus {
        site,
        cluster,
        at,
        feed,
        term,
        fence_fault: fence_error,
        is_fence_confirmed,
        is_lossless,
    }
}
