//! Keeps requests from waiting on a replica whose disk is full or hung.

use super::Replica;
use crate::status::GroupError;
use crate::types::{GroupId, Peer};
use fen_net::NodeId;
use openraft::async_runtime::WatchReceiver;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The interval at which a proposal checks whether the log writer has caught up.
const LOG_BACKLOG_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Replica {
    /// Returns whether this replica's latest vote, durable or not, makes it the leader.
    fn holds_leader_vote(&self) -> bool {
        self.log.tail().vote().is_some_and(|vote| vote.committed && vote.leader_id.voted_for == self.node.0)
    }

    /// Returns whether this replica is not the leader and is blocked on its disk. The Raft library then responds to
    /// nothing, and its metrics still show the state before the vote that it is writing.
    pub(super) fn is_stalled_follower(&self) -> bool {
        let is_stalled = *self.disk_stalled.borrow();
        is_stalled && !self.holds_leader_vote()
    }

    /// Runs a request until it completes or this replica becomes a [stalled follower](Self::is_stalled_follower), which
    /// returns `None`. A leader's proposals are never abandoned: callers hold guards for as long as they can still be
    /// appended or committed in the current term.
    pub(super) async fn unless_stalled<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        let mut stalled = self.disk_stalled.clone();
        let becomes_stalled = async {
            while !self.is_stalled_follower() {
                if stalled.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        tokio::select! {
            biased;
            () = becomes_stalled => None,
            output = request => Some(output),
        }
    }

    /// Returns the rejection of a follower that cannot query the Raft library for the leader. Callers try a shard's other
    /// replicas by themselves, but find the directory's leader only by redirects. These name the other voters in turn.
    pub(super) fn unknown_leader_error(&self) -> GroupError {
        if self.group_id != GroupId::DIRECTORY {
            return GroupError::NotLeader { leader: None };
        }
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let is_other_voter =
            |node: u64| node != self.node.0 && membership.voter_ids().any(|voter| voter == node);
        let others: Vec<(&u64, &Peer)> =
            membership.nodes().filter(|(node, _)| is_other_voter(**node)).collect();
        let next = others.get(self.redirect_count.fetch_add(1, Ordering::Relaxed) % others.len().max(1));
        GroupError::NotLeader { leader: next.map(|&(node, peer)| (NodeId(*node), peer.clone())) }
    }

    /// Returns whether this replica is blocked on its disk, or more entries could soon block it.
    fn is_stalled_or_backlogged(&self) -> bool {
        *self.disk_stalled.borrow() || self.log.is_writer_backlogged()
    }

    /// Delays a leader's proposal while the log writer is far behind. A full queue would block the Raft library, which could
    /// then not transfer the leadership. A blocked library would keep the proposal even after its caller has timed out.
    pub(super) async fn wait_for_log_writer(&self) -> Result<(), GroupError> {
        while self.is_stalled_or_backlogged() {
            if !self.holds_leader_vote() {
                return Err(self.unknown_leader_error());
            }
            tokio::time::sleep(LOG_BACKLOG_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns whether a write of this node, for any group, is waiting for disk space.
    pub fn is_disk_full(&self) -> bool {
        self.disk_space.has_waiters()
    }

    /// Returns how long the node's current log write, for any group, has been waiting for the disk. It is zero if there
    /// is none, or if the disk is full.
    pub fn pending_log_write_time(&self) -> Duration {
        if self.is_disk_full() { Duration::ZERO } else { self.write_timer.elapsed() }
    }
}
