//! What a node tells of two sites.

use crate::directory::{Directory, Takeover};
use crate::node::NodeContext;
use fen_api::wire;

impl NodeContext {
    /// Where this site follows another one.
    pub(crate) fn standby_status(&self, directory: &Directory) -> Option<wire::StandbyStatus> {
        let standby = directory.standby.as_ref()?;
        Some(wire::StandbyStatus {
            site: standby.site.clone(),
            cluster: standby.cluster.clone(),
            behind_ms: self.router.clocks().shown().saturating_sub(standby.reached) / 1_000_000,
            fault: self.router.sites().fault(),
            is_taking_over: standby.promoted_at.is_some(),
        })
    }

    /// Where another site takes this one's place.
    pub(crate) fn fence_status(&self) -> Option<wire::FenceStatus> {
        let fence = self.router.fence()?;
        Some(wire::FenceStatus {
            site: fence.site,
            term: fence.term,
            stopped_at: self.router.sites().stopped_at(),
        })
    }
}

/// Where this site has taken another one's place.
pub(crate) fn takeover_status(takeover: &Takeover, term: u64) -> wire::TakeoverStatus {
    let Takeover { site, cluster, at, feed, fence_fault } = takeover.clone();
    wire::TakeoverStatus { site, cluster, at, feed, term, fence_fault }
}
