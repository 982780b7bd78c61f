//! A node whose disk is full accepts no writes, so it transfers leadership to a replica that has free space.
//!
//! If no replica has space, the node remains leader and serves reads. A transfer would stop those: a leader
//! that is transferring serves nothing until another is elected, and a vote must be persisted before it is
//! granted. A node that regains a leadership that it transferred keeps it for a while, which prevents
//! flapping.

use crate::leadership_transfer::leader_candidates;
use crate::router::ShardRouter;
use fen_net::NodeId;
use fen_raft::{GroupId, Replica};
use fen_store::disk_space::DiskSpace;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Interval at which a node with a full disk looks for leaderships to transfer.
const DISK_FULL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time allowed for a leadership transfer before another replica is tried.
const LEADERSHIP_TRANSFER_INTERVAL: Duration = Duration::from_secs(1);
/// A node that regains leadership within this period was the last to run out of space, and keeps it.
const RETAIN_LEADERSHIP_PERIOD: Duration = Duration::from_mins(5);

/// The time of this node's last leadership transfer for each group since its disk became full.
type LeadershipTransferTimes = BTreeMap<GroupId, Instant>;
/// Whether each peer has free disk space, as queried in the current round.
type PeerDiskSpace = BTreeMap<NodeId, bool>;

/// Transfers this node's leaderships while its disk is full, until the node stops.
pub async fn yield_leadership_when_disk_full(router: ShardRouter, disk_space: DiskSpace) {
    let mut transferred_at = LeadershipTransferTimes::new();
    loop {
        tokio::time::sleep(DISK_FULL_POLL_INTERVAL).await;
        if !disk_space.has_waiters() {
            transferred_at.clear();
            disk_space.wait_until_full().await;
            continue;
        }
        let (mut has_transferred, mut peer_space) = (false, PeerDiskSpace::new());
        for replica in router.replicas() {
            has_transferred |=
                transfer_leadership(&replica, &router, &mut transferred_at, &mut peer_space).await;
        }
        if has_transferred {
            tokio::time::sleep(LEADERSHIP_TRANSFER_INTERVAL).await;
        }
    }
}

/// If this node is leader, transfers leadership to the voter with free space and the least lag, if there is
/// one.
async fn transfer_leadership(
    group: &Replica,
    router: &ShardRouter,
    transferred_at: &mut LeadershipTransferTimes,
    peer_space: &mut PeerDiskSpace,
) -> bool {
    let status = group.status();
    let has_regained = transferred_at.get(&group.id()).is_some_and(|at| {
        let since = at.elapsed();
        since > LEADERSHIP_TRANSFER_INTERVAL && since < RETAIN_LEADERSHIP_PERIOD
    });
    if has_regained {
        return false;
    }
    for to in leader_candidates(&status) {
        let has_space = match peer_space.get(&to) {
            Some(has_space) => *has_space,
            None => router.has_disk_space(to).await,
        };
        peer_space.insert(to, has_space);
        if has_space {
            tracing::warn!(
                group = group.id().0,
                to = to.0,
                "disk full: transferring leadership to another replica"
            );
            transferred_at.insert(group.id(), Instant::now());
            return group.transfer_leadership(to).await.is_ok();
        }
    }
    false
}
