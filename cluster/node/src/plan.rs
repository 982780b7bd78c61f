//! The reconciler's pending steps, which show the progress of a cluster change.

use crate::directory::Directory;
use crate::directory::placement::{ClusterPlacement, MovePurpose};
use fen_api::wire;
use std::sync::Arc;

/// The maximum number of moves that the balancer's plan lists.
const LISTED_MOVES_MAX: usize = 100;

/// Descriptions of the remaining steps, shared with status requests.
#[derive(Default)]
pub struct ReconcilerPlan {
    /// The cluster directory that was compared with the actual state.
    pub(crate) compared_cluster_directory: Option<Arc<Directory>>,
    pub(crate) remaining_steps: Vec<String>,
    pub(crate) balancer_view: BalancerView,
    /// Whether a status request has read this plan, which brings the next round forward.
    pub(crate) was_read_by_status_request: bool,
}

/// The cluster state that the balancer observed in its last round.
#[derive(Clone, Default)]
pub(crate) struct BalancerView {
    pub(crate) placement: ClusterPlacement,
    /// The reason why the balancer is postponing moves, if it is.
    pub(crate) postponement_reason: Option<String>,
    /// Explanations of the nodes that respond, but are relayed, have a failed replica or have a slow or full disk,
    /// and of the shards without a quorum.
    pub(crate) health_notes: Vec<String>,
}

impl ReconcilerPlan {
    /// Returns the steps for `directory`, which may be newer than the one that was compared.
    pub(crate) fn pending_reconciler_steps(&mut self, directory: &Arc<Directory>) -> Vec<String> {
        self.was_read_by_status_request = true;
        if self.compared_cluster_directory.as_ref().is_some_and(|compared| Arc::ptr_eq(compared, directory)) {
            return self.remaining_steps.clone();
        }
        vec!["the latest change is being planned".to_owned()]
    }

    /// Returns the balancer's view, or `None` if it is older than `directory`.
    pub(crate) fn current_balancer_view(&mut self, directory: &Arc<Directory>) -> Option<BalancerView> {
        self.was_read_by_status_request = true;
        let is_current =
            self.compared_cluster_directory.as_ref().is_some_and(|compared| Arc::ptr_eq(compared, directory));
        is_current.then(|| self.balancer_view.clone())
    }
}

impl BalancerView {
    /// Returns the current placement, and the moves that a rebalance would make if an operator requested one now.
    pub(crate) fn into_rebalance_plan(self, is_automatic: bool) -> wire::RebalancePlan {
        let Self { mut placement, postponement_reason, health_notes } = self;
        let (replicas, leaders) = (placement.replica_counts(), placement.leader_counts());
        let nodes = placement.nodes.iter().map(|(id, node)| wire::NodePlacement {
            node: *id,
            zone: node.zone.clone().unwrap_or_default(),
            state: node.availability.name().to_owned(),
            replicas: replicas[id] as u64,
            leaders: leaders[id] as u64,
        });
        let shards = placement.shards.iter().map(|shard| wire::ShardPlacement {
            shard: shard.group,
            replicas: shard.replica_nodes.clone(),
            leader: shard.leader.unwrap_or(0),
        });
        let (nodes, shards) = (nodes.collect(), shards.collect());
        let without_zone = placement.node_without_zone().map(|node| {
            format!("node {node} has no zone although others have one, so only lost replicas move")
        });
        for shard in &mut placement.shards {
            shard.is_pinned = false;
        }
        let blocked_repairs = placement.blocked_repairs();
        let planned = placement.plan_moves(LISTED_MOVES_MAX + 1);
        let moves = planned.iter().take(LISTED_MOVES_MAX).map(|planned| wire::RebalanceMove {
            shard: planned.group,
            from: planned.source_node,
            to: planned.target_node,
            is_leadership: planned.reason == MovePurpose::BalanceLeaderCounts,
            reason: planned.reason.name().to_owned(),
            description: planned.to_string(),
        });
        wire::RebalancePlan {
            is_automatic,
            nodes,
            shards,
            moves: moves.collect(),
            has_more_moves: planned.len() > LISTED_MOVES_MAX,
            notes: postponement_reason
                .filter(|_| !planned.is_empty())
                .into_iter()
                .chain(without_zone)
                .chain(health_notes)
                .chain(blocked_repairs)
                .collect(),
        }
    }
}
