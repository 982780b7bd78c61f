//! A node without room on its disk leads nothing that a member with room can lead: it takes no writes.
//!
//! Where nobody has any, it goes on leading, and answers reads. To hand over would end them: a leader that hands over answers nothing until another one
//! is elected, and a vote is written down before it is given. Who has handed over and leads again keeps it for a while: nobody takes turns.

use crate::node::leadership_transfer::leader_candidates;
use crate::node::router::Router;
use fen_net::NodeId;
use fen_raft::{GroupId, ReplicationGroup, StateMachine};
use fen_store::disk_space::DiskSpace;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How often a node looks whether its disk is full.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a member that was asked to lead has, before another one is asked.
const TRANSFER_INTERVAL: Duration = Duration::from_secs(1);
/// Who gets a leadership back within this was the last to have no room.
const RETAIN_PERIOD: Duration = Duration::from_mins(5);

/// When this node handed each group over last, since its disk is full.
type TransferTimes = BTreeMap<GroupId, Instant>;
/// Which peers have room, as far as they were asked just now.
type PeerDiskSpace = BTreeMap<NodeId, bool>;

/// Hands over what this node leads while its disk is full, until the node stops.
pub(crate) async fn watch(router: Router, disk_space: DiskSpace) {
    let mut transferred_at = TransferTimes::new();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if !disk_space.has_waiters() {
            transferred_at.clear();
            continue;
        }
        let (mut has_transferred, mut peer_space) = (false, PeerDiskSpace::new());
        if let Some(group) = router.directory_group() {
            has_transferred |= transfer_leadership(&group, &router, (&mut transferred_at, &mut peer_space)).await;
        }
        for proposer in router.proposers() {
            has_transferred |= transfer_leadership(proposer.group(), &router, (&mut transferred_at, &mut peer_space)).await;
        }
        if has_transferred {
            tokio::time::sleep(TRANSFER_INTERVAL).await;
        }
    }
}

/// Asks the voter with room that lacks least to lead, if this node leads and there is one.
async fn transfer_leadership<M: StateMachine>(
    group: &ReplicationGroup<M>,
    router: &Router,
    (transferred_at, peer_space): (&mut TransferTimes, &mut PeerDiskSpace),
) -> bool {
    let status = group.status();
    let has_regained = transferred_at.get(&group.id()).is_some_and(|at| {
        let since = at.elapsed();
        since > TRANSFER_INTERVAL && since < RETAIN_PERIOD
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
                "no room on the disk: another member is asked to lead"
            );
            transferred_at.insert(group.id(), Instant::now());
            return group.transfer_leadership(to).await.is_ok();
        }
    }
    false
}
