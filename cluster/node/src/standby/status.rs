//! The two-site status that a node reports.

use crate::NodeContext;
use crate::directory::{Directory, Takeover};
use crate::site_state::position::StandbyProgressReport;
use fen_api::wire;

impl NodeContext {
    /// Returns the standby status, if this site replicates another one.
    pub fn standby_status(&self, directory: &Directory) -> Option<wire::StandbyStatus> {
        let standby = directory.standby.as_ref()?;
        Some(wire::StandbyStatus {
            site: standby.site_name.clone(),
            cluster: standby.primary_cluster_id.clone(),
            behind_ms: self.shard_router.clocks().system_time().saturating_sub(standby.replicated_log_time)
                / 1_000_000,
            fault: self.shard_router.sites().replication_error(),
            is_taking_over: standby.promotion_started_at.is_some(),
            reached: standby.replicated_log_time,
            data_loss: self.shard_router.sites().data_loss_reason(),
        })
    }

    /// The standbys that report their progress through this site's archive.
    pub(crate) fn standby_reports(&self) -> Vec<wire::StandbyStatus> {
        let now = self.shard_router.clocks().system_time();
        let status = |progress: StandbyProgressReport| wire::StandbyStatus {
            site: progress.standby_site_name,
            cluster: self.cluster_id.clone(),
            behind_ms: now.saturating_sub(progress.replicated_log_time) / 1_000_000,
            fault: progress.last_error,
            is_taking_over: false,
            reached: progress.replicated_log_time,
            data_loss: progress.data_loss_reason,
        };
        self.shard_router
            .sites()
            .standby_reports()
            .into_iter()
            .filter(|progress| progress.is_recent(now))
            .map(status)
            .collect()
    }

    /// Returns the fence status, if another site has taken over from this one.
    pub(crate) fn fence_status(&self) -> Option<wire::SiteFenceStatus> {
        let fence = self.shard_router.site_fence()?;
        Some(wire::SiteFenceStatus {
            site: fence.new_primary_site,
            term: fence.site_failover_count,
            stopped_at: self.shard_router.sites().last_change_log_time(),
            is_confirmed: self.shard_router.sites().is_fence_confirmed(),
        })
    }
}

/// Returns the status of a site that has taken over from another one.
pub(crate) fn failover_status(failover: &Takeover, term: u64) -> wire::SiteTakeoverStatus {
    let Takeover {
        new_primary_site: site,
        former_primary_cluster_id: cluster,
        replicated_log_time: at,
        change_feed_resume_cursor: feed,
        unconfirmed_fence_reason: fence_error,
        primary_stopped_log_time,
    } = failover.clone();
    let (is_fence_confirmed, is_lossless) =
        (primary_stopped_log_time.is_some(), primary_stopped_log_time.is_some_and(|stop| at >= stop));
    wire::SiteTakeoverStatus {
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
