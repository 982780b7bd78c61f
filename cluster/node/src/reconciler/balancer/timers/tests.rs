//! The states that the balancer derives from the nodes' health over time.

use super::*;
use crate::disk_reports::DiskUsage;
use tokio::time::advance;

const NODE: u64 = 2;
const SECOND: Duration = Duration::from_secs(1);

/// Records the health of [`NODE`] in a round, and returns its state.
fn observe(timers: &mut BalancerTimers, health: NodeHealth) -> NodeState {
    timers.update_node_health([(NODE, health)].into(), Instant::now());
    timers.node_state(NODE, &BTreeMap::new())
}

fn writing_for(seconds: u64) -> NodeHealth {
    NodeHealth::Responsive(DiskReport::new(Duration::from_secs(seconds), None))
}

#[tokio::test(start_paused = true)]
async fn node_with_a_stalled_disk_is_down_and_then_lost() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    assert_eq!(observe(&mut timers, writing_for(4)), NodeState::Up);
    assert_eq!(observe(&mut timers, writing_for(5)), NodeState::Down);
    advance(SECOND * 894).await;
    assert_eq!(observe(&mut timers, writing_for(899)), NodeState::Down);
    advance(SECOND).await;
    assert_eq!(observe(&mut timers, writing_for(900)), NodeState::Lost);
    let mut next_leader = BalancerTimers::new(BalancerConfig::default());
    assert_eq!(observe(&mut next_leader, writing_for(900)), NodeState::Lost);
    assert_eq!(
        observe(&mut timers, NodeHealth::Unresponsive),
        NodeState::Lost,
        "stopping the node restarts no period"
    );
    assert_eq!(observe(&mut timers, writing_for(0)), NodeState::Up);
    assert_eq!(observe(&mut timers, writing_for(5)), NodeState::Down);
}

#[tokio::test(start_paused = true)]
async fn node_with_a_full_disk_is_down_and_then_lost() {
    let with_free = |free_bytes: u64| {
        let usage = Some(DiskUsage { total_bytes: 1_000, free_bytes, ..DiskUsage::default() });
        NodeHealth::Responsive(DiskReport { is_full: free_bytes == 0, usage, ..DiskReport::default() })
    };
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    assert_eq!(observe(&mut timers, with_free(100)), NodeState::Up);
    assert_eq!(observe(&mut timers, with_free(99)), NodeState::Unschedulable);
    assert_eq!(observe(&mut timers, with_free(0)), NodeState::Down);
    advance(SECOND * 890).await;
    assert_eq!(observe(&mut timers, with_free(0)), NodeState::Down);
    assert_eq!(
        [false, true].map(|blocks_customers| timers.has_stalled_split(NODE, blocks_customers)),
        [false, true]
    );
    advance(SECOND * 10).await;
    assert_eq!(observe(&mut timers, with_free(0)), NodeState::Lost);
    assert_eq!(observe(&mut timers, with_free(1)), NodeState::Unschedulable);
}

#[tokio::test(start_paused = true)]
async fn working_quorum_excludes_unresponsive_nodes_and_failed_replicas() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    let failed = NodeHealth::Responsive(DiskReport { failed_groups: vec![2], ..DiskReport::default() });
    let healthy = NodeHealth::Responsive(DiskReport::default());
    timers.update_node_health(
        [(1, healthy), (2, failed), (3, NodeHealth::Unresponsive)].into(),
        Instant::now(),
    );
    assert_eq!([1, 2].map(|group| timers.has_working_quorum(group, &[1, 2, 3])), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn replica_is_lost_only_after_a_continuous_failure() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    let mut lost_with = |failed_groups: Vec<u32>| {
        observe(&mut timers, NodeHealth::Responsive(DiskReport { failed_groups, ..DiskReport::default() }));
        [1, 2].map(|group| timers.is_replica_lost(group, NODE))
    };
    assert_eq!(lost_with(vec![1, 2]), [false, false]);
    advance(SECOND * 899).await;
    assert_eq!(lost_with(vec![1]), [false, false]);
    advance(SECOND).await;
    assert_eq!(lost_with(vec![1, 2]), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn split_waits_for_a_stalled_disk_unless_it_blocks_customers() {
    let restarts = |timers: &BalancerTimers| {
        [false, true].map(|blocks_customers| timers.has_stalled_split(NODE, blocks_customers))
    };
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    observe(&mut timers, writing_for(14));
    assert_eq!(restarts(&timers), [false, false]);
    advance(SECOND).await;
    assert_eq!(restarts(&timers), [false, true]);
    observe(&mut timers, NodeHealth::Unresponsive);
    assert_eq!(restarts(&timers), [true, true]);
    advance(SECOND * 885).await;
    assert_eq!(observe(&mut timers, writing_for(900)), NodeState::Lost);
    assert_eq!(restarts(&timers), [true, true]);
}

#[tokio::test(start_paused = true)]
async fn relayed_node_is_neither_down_nor_lost() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    assert_eq!(observe(&mut timers, NodeHealth::Relayed), NodeState::Relayed);
    advance(SECOND * 2_000).await;
    assert_eq!(observe(&mut timers, NodeHealth::Relayed), NodeState::Relayed);
    assert_eq!(observe(&mut timers, NodeHealth::Unresponsive), NodeState::Down);
    advance(SECOND * 900).await;
    assert_eq!(observe(&mut timers, NodeHealth::Unresponsive), NodeState::Lost);
}

#[tokio::test(start_paused = true)]
async fn relayed_voter_is_replaced_only_after_a_continuous_lag() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    assert!(!timers.record_relayed_voter_check(1, NODE, false));
    advance(RELAYED_VOTER_LAG_MAX).await;
    assert!(!timers.record_relayed_voter_check(1, NODE, true));
    assert!(!timers.record_relayed_voter_check(1, NODE, false));
    advance(RELAYED_VOTER_LAG_MAX).await;
    assert!(!timers.record_relayed_voter_check(2, NODE, false));
    assert!(timers.record_relayed_voter_check(1, NODE, false));
}

#[tokio::test(start_paused = true)]
async fn split_that_blocks_customers_does_not_wait_for_an_unresponsive_node() {
    let mut timers = BalancerTimers::new(BalancerConfig::default());
    observe(&mut timers, NodeHealth::Unresponsive);
    assert!(timers.has_stalled_split(NODE, true));
    assert!(!timers.has_stalled_split(NODE, false));
}
