//! Groups that the loss of one failure zone would stop.

use super::diagnosis::Diagnosis;
use crate::cluster_status::{ClusterStatus, group_display_name};
use crate::wire;
use std::collections::BTreeSet;

/// With fewer zones, no placement survives the loss of each of them.
pub(super) const ZONES_MIN: usize = 3;

impl ClusterStatus {
    /// Returns a node's failure zone, if it has one.
    pub fn zone_of(&self, node: u64) -> Option<&str> {
        let index = self.reply.nodes.iter().position(|known| known.id == node)?;
        self.reply.zones.get(index).map(String::as_str).filter(|zone| !zone.is_empty())
    }

    pub(super) fn zones(&self) -> BTreeSet<&str> {
        self.reply.nodes.iter().filter_map(|node| self.zone_of(node.id)).collect()
    }
}

/// Reports a group that has no quorum without one zone, although the cluster has enough zones.
pub(super) fn zone_quorum_problem(
    status: &ClusterStatus,
    group: &wire::RaftGroupStatus,
) -> Option<Diagnosis> {
    let (zones, voters) = (status.zones(), &group.voters);
    if zones.len() < ZONES_MIN || voters.len() < ZONES_MIN {
        return None;
    }
    let voters_in = |zone: &str| voters.iter().filter(|node| status.zone_of(**node) == Some(zone)).count();
    let zone = zones.into_iter().find(|zone| voters_in(zone) * 2 >= voters.len())?;
    let remedy = if group.group == 0 {
        "replace one of those nodes with a node in another zone: fen cluster add-node, then remove-node"
    } else {
        "spread its replicas: fen cluster rebalance; add nodes if the other zones have too few"
    };
    let name = group_display_name(group.group);
    let what = format!(
        "{name}: the loss of zone {zone} will stop it ({} of {} voters)",
        voters_in(zone),
        voters.len()
    );
    Some(Diagnosis::new("quorum_in_one_zone", what, remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shard_that_depends_on_one_of_three_zones_is_reported() {
        let problems = |zones: [&str; 4], voters: &[u64]| {
            let nodes = (1..=4).map(|id| wire::Node { id, ..Default::default() }).collect();
            let reply =
                wire::StatusReply { nodes, zones: zones.map(str::to_owned).to_vec(), ..Default::default() };
            let shard =
                wire::RaftGroupStatus { group: 1, leader: 1, voters: voters.to_vec(), ..Default::default() };
            let status = ClusterStatus { reply, groups: vec![shard], ..Default::default() };
            status.problems().into_iter().map(|problem| problem.what).collect::<String>()
        };
        assert_eq!(
            problems(["a", "a", "b", "c"], &[1, 2, 3]),
            "shard 1: the loss of zone a will stop it (2 of 3 voters)"
        );
        assert_eq!(problems(["a", "a", "b", "c"], &[1, 3, 4]), "");
        assert_eq!(problems(["a", "a", "b", ""], &[1, 2, 3]), "", "two zones allow no better placement");
    }
}
