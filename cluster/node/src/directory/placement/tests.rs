//! Properties of the planner on random clusters. The checks recount everything from the replica lists.

use super::*;
use proptest::prelude::*;
use proptest::sample::{Index, select};

fn sample_shard(group: u32, replicas: &[u64]) -> PlacedShard {
    PlacedShard {
        group,
        replica_nodes: replicas.to_vec(),
        current_voters: replicas.to_vec(),
        leader: replicas.first().copied(),
        is_pinned: false,
        size_bytes: 0,
        lost_voters: Vec::new(),
    }
}

fn healthy_node(zone: Option<&str>) -> PlacedNode {
    PlacedNode {
        zone: zone.map(str::to_owned),
        availability: NodeState::Up,
        is_in_leadership_cooldown: false,
        is_disk_full: false,
        disk: None,
        failed_groups: Vec::new(),
        halted_groups: Vec::new(),
    }
}

fn healthy_placement(zones: &[Option<&str>], shards: Vec<PlacedShard>) -> ClusterPlacement {
    ClusterPlacement { nodes: (1..).zip(zones.iter().copied().map(healthy_node)).collect(), shards }
}

/// Generates clusters whose replicas are crowded onto the first nodes, as after nodes have joined.
fn placement_strategy(is_healthy: bool) -> impl Strategy<Value = ClusterPlacement> {
    use NodeState::{Down, Lost, Relayed, Unschedulable, Up};
    let states =
        if is_healthy { vec![Up] } else { vec![Up, Up, Up, Up, Up, Up, Unschedulable, Relayed, Down, Lost] };
    let nodes = prop::collection::vec((select(states), any::<Index>(), 0..5_u8), 1..12);
    let shards = prop::collection::vec((any::<[Index; 5]>(), 0..12_u8), 1..20);
    (nodes, shards, 0..5_usize, select(vec![3_usize, 5]), 3..12_usize).prop_map(
        move |(nodes, shards, zones, replica_nodes, used)| {
            let node = |(availability, zone, flaw): (NodeState, Index, u8)| PlacedNode {
                zone: (zones > 0).then(|| zone.index(zones).to_string()),
                availability,
                is_in_leadership_cooldown: !is_healthy && flaw == 0,
                ..healthy_node(None)
            };
            let nodes: BTreeMap<u64, PlacedNode> = (1..).zip(nodes.into_iter().map(node)).collect();
            let place = |(group, (picks, flaw)): (u32, ([Index; 5], u8))| {
                let mut free: Vec<u64> = nodes.keys().copied().take(used.max(replica_nodes)).collect();
                let picks = picks.into_iter().take(replica_nodes.min(free.len()));
                let replica_nodes: Vec<u64> = picks.map(|pick| free.remove(pick.index(free.len()))).collect();
                let leader =
                    replica_nodes.iter().copied().find(|node| nodes[node].availability.is_responsive());
                let leader = leader.filter(|_| is_healthy || flaw != 0);
                PlacedShard {
                    leader,
                    is_pinned: !is_healthy && flaw == 1,
                    ..sample_shard(group, &replica_nodes)
                }
            };
            let shards = (1..).zip(shards).map(place).collect();
            ClusterPlacement { nodes, shards }
        },
    )
}

/// Returns the number of a shard's replicas in each of its zones.
fn replicas_per_zone(placement: &ClusterPlacement, shard: &PlacedShard) -> Vec<usize> {
    let mut zones: Vec<_> = shard.replica_nodes.iter().map(|node| &placement.nodes[node].zone).collect();
    zones.sort_unstable();
    zones.chunk_by(|left, right| left == right).map(<[_]>::len).collect()
}

/// Runs the planner to its end and checks every move. `successor` picks the leader that follows one whose
/// replica moves, which the planner does not control.
fn run_planner_to_completion(mut placement: ClusterPlacement, successor: usize) -> ClusterPlacement {
    let mut earlier = Vec::new();
    while let Some(planned) = placement.next_move() {
        assert!(!earlier.contains(&placement.shards), "the planner oscillates at {planned}");
        assert!(earlier.len() < 400, "the planner does not converge");
        earlier.push(placement.shards.clone());
        let index = placement.shards.iter().position(|shard| shard.group == planned.group).unwrap();
        let before = placement.shards[index].clone();
        placement.apply(&planned);
        let after = placement.shards[index].clone();
        assert_eq!(placement.nodes[&planned.target_node].availability, NodeState::Up);
        let is_transfer = planned.reason == MovePurpose::BalanceLeaderCounts;
        assert!(!is_transfer || !placement.nodes[&planned.target_node].is_in_leadership_cooldown);
        assert!(before.leader.is_some() && before.replica_nodes.contains(&planned.source_node));
        assert!(after.replica_nodes.contains(&after.leader.unwrap()));
        assert_eq!(after.replica_nodes.iter().collect::<BTreeSet<_>>().len(), before.replica_nodes.len());
        let (zones_before, zones_after) =
            (replicas_per_zone(&placement, &before), replicas_per_zone(&placement, &after));
        assert!(zones_after.len() >= zones_before.len(), "{planned} reduces the number of zones");
        assert!(zones_after.iter().max() <= zones_before.iter().max(), "{planned} crowds a zone");
        assert!(!before.is_pinned || placement.nodes[&planned.source_node].availability == NodeState::Lost);
        if planned.reason != MovePurpose::BalanceLeaderCounts && before.leader == Some(planned.source_node) {
            placement.shards[index].leader = Some(after.replica_nodes[successor % after.replica_nodes.len()]);
        }
    }
    placement
}

/// Returns the difference between the highest and the lowest count among the nodes.
fn node_count_imbalance(nodes: impl Iterator<Item = u64>, count: impl Fn(u64) -> usize) -> usize {
    let counts: Vec<usize> = nodes.map(count).collect();
    counts.iter().max().unwrap() - counts.iter().min().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn planner_converges_safely_despite_failures(placement in placement_strategy(false), successor in 0..5_usize) {
        run_planner_to_completion(placement, successor);
    }

    #[test]
    fn healthy_cluster_ends_balanced(placement in placement_strategy(true), successor in 0..5_usize) {
        let end = run_planner_to_completion(placement, successor);
        let zones: BTreeSet<_> = end.nodes.values().map(|node| &node.zone).collect();
        for shard in &end.shards {
            prop_assert_eq!(replicas_per_zone(&end, shard).len(), zones.len().min(shard.replica_nodes.len()));
        }
        let replicas = |node| end.shards.iter().filter(|shard| shard.replica_nodes.contains(&node)).count();
        for zone in &zones {
            let nodes = end.nodes.iter().filter(|(_, node)| node.zone == **zone).map(|(id, _)| *id);
            prop_assert!(node_count_imbalance(nodes, replicas) <= 1);
        }
        let leaders = |node| end.shards.iter().filter(|shard| shard.leader == Some(node)).count();
        prop_assert!(zones.len() > 1 || node_count_imbalance(end.nodes.keys().copied(), leaders) <= 1);
    }
}

#[test]
fn doubling_the_nodes_moves_half_of_the_replicas() {
    let shards = (1..=6).map(|group| sample_shard(group, &[1, 2, 3])).collect();
    let zones = ["a", "b", "c", "a", "b", "c"].map(Some);
    let moves = healthy_placement(&zones, shards).plan_moves(100);
    let copies: Vec<_> =
        moves.iter().filter(|planned| planned.reason != MovePurpose::BalanceLeaderCounts).collect();
    assert_eq!(copies.len(), 9);
    assert!(
        copies.iter().all(|planned| planned.target_node == planned.source_node + 3),
        "a replica stays in its zone"
    );
}

#[test]
fn lost_replica_is_replaced_in_its_zone_only() {
    let mut placement =
        healthy_placement(&["a", "b", "c", "a", "c"].map(Some), vec![sample_shard(1, &[1, 2, 3])]);
    let mut next_with = |node: u64, state| {
        placement.nodes.get_mut(&node).unwrap().availability = state;
        placement.next_move()
    };
    assert_eq!(next_with(3, NodeState::Down), None, "the node may come back");
    let repair =
        PlannedMove { group: 1, source_node: 3, target_node: 5, reason: MovePurpose::ReplaceLostNode };
    assert_eq!(next_with(3, NodeState::Lost), Some(repair));
    assert_eq!(next_with(5, NodeState::Lost), None, "zone a must not get a quorum of the replicas");
}

#[test]
fn node_in_cooldown_takes_lost_replicas_but_no_leadership() {
    let shards = (1..=4).map(|group| sample_shard(group, &[1, 2, 3])).collect();
    let mut placement = healthy_placement(&[None; 4], shards);
    placement.nodes.get_mut(&4).unwrap().is_in_leadership_cooldown = true;
    mark_lost(&mut placement, 3);
    let mut end = run_planner_to_completion(placement, 0);
    assert_eq!((end.replica_counts()[&4], end.leader_counts()[&4]), (4, 0));
    end.nodes.get_mut(&4).unwrap().is_in_leadership_cooldown = false;
    assert_eq!(run_planner_to_completion(end, 0).leader_counts()[&4], 1);
}

fn mark_lost(placement: &mut ClusterPlacement, node: u64) {
    placement.nodes.get_mut(&node).unwrap().availability = NodeState::Lost;
}

fn set_disk(placement: &mut ClusterPlacement, node: u64, used_bytes: u64) {
    let disk =
        DiskCapacity { total_bytes: 1_000, free_bytes: 1_000 - used_bytes, bytes_in_replicas: used_bytes };
    placement.nodes.get_mut(&node).unwrap().disk = Some(disk);
}

#[test]
fn replicas_on_a_full_disk_are_replaced_only_while_the_target_has_space_to_grow() {
    let shard = |group| PlacedShard { size_bytes: 100, ..sample_shard(group, &[1, 2, 3]) };
    let mut placement = healthy_placement(&[None; 5], (1..=9).map(shard).collect());
    mark_lost(&mut placement, 3);
    placement.nodes.get_mut(&3).unwrap().is_disk_full = true;
    set_disk(&mut placement, 4, 700);
    set_disk(&mut placement, 5, 500);
    assert_eq!(
        placement.next_move().unwrap().to_string(),
        "shard 1: move a replica from node 3 to node 5, because its node's disk is full"
    );
    assert_eq!([4, 5].map(|node| placement.can_take_copy(node, 1)), [false, true]);
    let end = run_planner_to_completion(placement, 0);
    assert_eq!([3, 4, 5].map(|node| end.replica_counts()[&node]), [7, 0, 2]);
    let blocked = end.blocked_repairs();
    assert_eq!(blocked.len(), 7);
    assert!(blocked[0].ends_with("has enough disk space"), "{blocked:?}");
}

#[test]
fn copy_needs_twice_the_size_of_the_shard_and_the_reserve() {
    let empty = DiskCapacity { total_bytes: 1_000, free_bytes: 1_000, bytes_in_replicas: 0 };
    assert_eq!([450, 451].map(|shard_bytes| empty.has_space_for(shard_bytes)), [true, false]);
    let shared = DiskCapacity { total_bytes: 1 << 40, free_bytes: 2 << 30, bytes_in_replicas: 1 << 20 };
    assert!(shared.has_space_for(1 << 20), "small replicas need a small reserve");
    assert!(DiskCapacity { bytes_in_replicas: 3 << 30, ..shared }.is_nearly_full());
    assert!(!DiskCapacity { bytes_in_replicas: 1 << 39, free_bytes: 5 << 30, ..shared }.is_nearly_full());
}

#[test]
fn failed_replica_is_replaced_on_its_own_and_does_not_return() {
    let shards = (1..=2).map(|group| sample_shard(group, &[1, 2, 3])).collect();
    let mut placement = healthy_placement(&[None; 4], shards);
    placement.nodes.get_mut(&3).unwrap().failed_groups = vec![2];
    assert_eq!(placement.next_repair(|_| true), None, "the replica may start again");
    placement.shards[1].lost_voters = vec![3];
    let repair = placement.next_move().unwrap();
    assert_eq!(
        repair.to_string(),
        "shard 2: move a replica from node 3 to node 4, because it has stopped or cannot start"
    );

    let mut without_quorum = placement.clone();
    without_quorum.nodes.get_mut(&2).unwrap().failed_groups = vec![2];
    assert_eq!(without_quorum.next_repair(|_| true), None);
    assert!(without_quorum.blocked_repairs()[0].ends_with("lacks a quorum of working replicas"));

    placement.apply(&repair);
    assert_eq!(placement.next_repair(|_| true), None);
    mark_lost(&mut placement, 4);
    assert_eq!(placement.next_repair(|_| true), None, "node 3 is the only other node");
}

#[test]
fn halted_replica_is_never_moved() {
    let shards = (1..=2).map(|group| sample_shard(group, &[3, 2, 1])).collect();
    let mut placement = healthy_placement(&[None; 4], shards);
    let node = placement.nodes.get_mut(&1).unwrap();
    (node.failed_groups, node.halted_groups) = (vec![1], vec![1]);
    placement.shards[0].lost_voters = vec![1];
    for availability in [NodeState::Up, NodeState::Lost] {
        placement.nodes.get_mut(&1).unwrap().availability = availability;
        let moves = placement.clone().plan_moves(10);
        assert!(!moves.is_empty());
        for planned in moves.iter().filter(|planned| planned.group == 1) {
            assert_eq!((planned.reason, planned.target_node), (MovePurpose::BalanceLeaderCounts, 2));
        }
    }
}

#[test]
fn node_with_a_failed_replica_is_the_last_choice_for_a_repair() {
    let mut placement = healthy_placement(&[None; 5], vec![sample_shard(1, &[1, 2, 3])]);
    mark_lost(&mut placement, 3);
    placement.nodes.get_mut(&4).unwrap().failed_groups = vec![2];
    assert_eq!(placement.next_move().unwrap().target_node, 5);
    mark_lost(&mut placement, 5);
    assert_eq!(placement.next_move().unwrap().target_node, 4);
}

/// The replica on node 1 is moving to node 4.
#[test]
fn repair_requires_a_quorum_of_the_current_voters() {
    let shard = PlacedShard { current_voters: vec![1, 2, 3], ..sample_shard(1, &[2, 3, 4]) };
    let mut placement = healthy_placement(&[None; 5], vec![shard]);
    mark_lost(&mut placement, 3);
    mark_lost(&mut placement, 4);
    let mut repaired = run_planner_to_completion(placement.clone(), 0).shards.remove(0).replica_nodes;
    repaired.sort_unstable();
    assert_eq!(repaired, [1, 2, 5]);
    placement.shards[0].current_voters.push(4);
    assert_eq!(placement.next_repair(|_| true), None, "two of four voters are no quorum");
}

/// Node 1 is being removed, and node 6 is to take its place.
#[test]
fn directory_voter_that_is_lost_before_its_promotion_is_replaced() {
    let mut placement = healthy_placement(&["a", "b", "c", "b", "c", "a", "b", "a"].map(Some), Vec::new());
    placement.nodes.get_mut(&1).unwrap().availability = NodeState::Unschedulable;
    let (desired, current) = ([2, 3, 4, 5, 6], [1, 2, 3, 4, 5]);
    assert_eq!(placement.next_directory_repair(&desired, &current), None);
    mark_lost(&mut placement, 6);
    let repair = placement.next_directory_repair(&desired, &current).unwrap();
    assert_eq!(
        repair.to_string(),
        "directory: move a replica from node 6 to node 8, because its node is lost"
    );
    assert_eq!(placement.next_directory_repair(&desired, &desired), None, "a promoted voter stays");
}

#[test]
fn failed_move_avoids_its_source_zone_if_another_replica_is_moving_there() {
    let failed =
        PlannedMove { group: 1, source_node: 1, target_node: 4, reason: MovePurpose::BalanceReplicaCounts };
    let target = |zones: &[Option<&str>], desired: &[u64]| {
        let shard = PlacedShard { current_voters: vec![1, 2, 3], ..sample_shard(1, desired) };
        healthy_placement(zones, vec![shard]).target_after_failure(&failed)
    };
    let zones = ["a", "b", "a", "d", "a", "d"].map(Some);
    assert_eq!(target(&zones, &[2, 3, 4]), 1, "the earlier placement is restored");
    assert_eq!(target(&zones, &[2, 4, 5]), 6);
    assert_eq!(target(&zones[..5], &[2, 4, 5]), 1, "the shard must not wait for the failed target");
    assert_eq!(target(&[None; 6], &[2, 4, 5]), 1);
}

#[test]
fn replicas_stay_while_a_node_lacks_a_zone() {
    let shards = vec![sample_shard(1, &[1, 2, 3]), sample_shard(2, &[2, 3, 1])];
    let placement = healthy_placement(&[Some("a"), Some("a"), Some("b"), None], shards);
    assert_eq!((placement.node_without_zone(), placement.next_move()), (Some(4), None));
}
