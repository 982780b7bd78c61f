//! Client calls for the balancer, which spreads replicas and leaders over the nodes, and for cancelling a shard split.
//! These calls need behaviour version 6.

use crate::client::{Client, ClientFuture, call};
use crate::services::new_cluster_client;
use crate::wire;

impl Client {
    /// Returns the placement of replicas and leaders, and the moves that would balance it.
    pub fn rebalance_plan(&self) -> ClientFuture<'_, wire::RebalancePlan> {
        let message = wire::RebalancePlanRequest {};
        Box::pin(
            async move { call!(self.call_with_retry, new_cluster_client.get_rebalance_plan(message)).await },
        )
    }

    /// Runs, pauses or resumes the balancing of replicas and leaders across nodes. [`Client::pending_cluster_changes`]
    /// reports the progress of a run.
    pub fn rebalance(&self, action: wire::RebalanceAction) -> ClientFuture<'_, ()> {
        let message = wire::RebalanceRequest { action: action.into() };
        Box::pin(
            async move { call!(self.call_with_retry, new_cluster_client.rebalance(message)).await.map(drop) },
        )
    }

    /// Cancels the shard split that is creating `shard`. The call is rejected once the split has taken effect.
    pub fn cancel_split(&self, shard: u32) -> ClientFuture<'_, ()> {
        let message = wire::CancelShardSplitRequest { shard };
        Box::pin(async move {
            call!(self.call_with_retry, new_cluster_client.cancel_split(message)).await.map(drop)
        })
    }
}
