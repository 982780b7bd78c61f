//! Reads that any replica can serve: stale reads with a bound on their age, and linearizable reads for which a
//! follower first catches up with the leader.

use super::backoff::RetryBackoff;
use super::{PEER_TIMEOUT, ShardRouter};
use crate::directory::Directory;
use bytes::{Buf, Bytes};
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_net::NodeId;
use fen_raft::{GroupId, ReplicationGroup, StateMachine};
use fen_shard::proposer::Proposer;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A replica that synchronised with the leader within this time serves stale reads immediately.
const STALE_READ_SYNC_TTL: Duration = Duration::from_secs(1);
/// Timeout for a replica to synchronise with the leader.
const SYNC_TIMEOUT: Duration = Duration::from_millis(500);

/// Waits until this replica has applied the leader's index, given the response to [`PeerRequest::ReadIndex`].
async fn wait_for_read_index<M: StateMachine>(
    group: &ReplicationGroup<M>,
    response: &[u8],
    timeout: Duration,
) -> Result<(), ServeError> {
    let index = <[u8; 8]>::try_from(response).map_or(u64::MAX, u64::from_le_bytes);
    let is_caught_up = |status: &fen_raft::GroupStatus| {
        index == 0 || status.last_applied.is_some_and(|position| position.index >= index)
    };
    group.wait_for_status(timeout, is_caught_up).await?;
    Ok(())
}

/// Returns the responsive follower with the least lag. Lag alone is not enough: a frozen follower of an idle shard has none.
fn least_lagging_follower(
    lag_entries_by_replica: &BTreeMap<NodeId, u64>,
    replicas_without_ack: &BTreeSet<NodeId>,
    has_missed_probe: impl Fn(NodeId) -> bool,
) -> Option<NodeId> {
    let responsive = lag_entries_by_replica
        .iter()
        .filter(|(replica, _)| !replicas_without_ack.contains(*replica) && !has_missed_probe(**replica));
    responsive.min_by_key(|(_, entries)| **entries).map(|(replica, _)| *replica)
}

impl ShardRouter {
    /// Performs a linearizable read of the cluster directory.
    pub async fn read_latest_directory(&self, deadline: Instant) -> Result<Arc<Directory>, ServeError> {
        let response = self.request_from_directory_leader(&PeerRequest::ReadIndex, deadline).await?;
        let group = self
            .directory_group()
            .ok_or_else(|| ServeError::not_ready("the cluster directory is not running on this node"))?;
        let remaining = || deadline.saturating_duration_since(Instant::now());
        if self.check_directory_link().is_err()
            && wait_for_read_index(&group, &response, remaining().min(PEER_TIMEOUT)).await.is_err()
        {
            // The copy is stale, and cannot catch up unless the link has just been repaired.
            self.check_directory_link()?;
        }
        wait_for_read_index(&group, &response, remaining()).await?;
        Ok(self.directory())
    }

    /// Returns a retryable error if this node reaches the directory's leader only through a relay. Replication is not
    /// relayed, so its copy of the directory receives no changes.
    pub fn check_directory_link(&self) -> Result<(), ServeError> {
        let leader = self.directory_group().and_then(|group| group.status().leader);
        let Some(leader) = leader.filter(|leader| self.relay_to(*leader).is_some()) else { return Ok(()) };
        Err(ServeError::peer_unreachable(format!(
            "the link from {} to the cluster directory's leader, {leader}, is down: send the request to another node",
            self.node
        )))
    }

    /// Waits until this node's replica of a group has applied everything that the leader has committed by
    /// now. The cluster directory's replica may still lack the latest entries of the payment file registry.
    pub(crate) async fn await_local_replica(
        &self,
        group: GroupId,
        timeout: Duration,
    ) -> Result<(), ServeError> {
        let deadline = Instant::now() + timeout;
        if group == GroupId::DIRECTORY {
            return self.read_latest_directory(deadline).await.map(drop);
        }
        let proposer = self.proposer(group).ok_or_else(|| ServeError::not_ready("it is not open yet"))?;
        let response = self.request_from_leader(group, &PeerRequest::ReadIndex, deadline).await?;
        wait_for_read_index(
            proposer.group(),
            &response.bytes,
            deadline.saturating_duration_since(Instant::now()),
        )
        .await
    }

    /// Reads from any replica of a shard, trying this node first. Returns the response and an upper bound on
    /// its staleness in milliseconds.
    pub async fn stale_read(
        &self,
        group: GroupId,
        request: &ShardQuery,
        deadline: Instant,
    ) -> Result<(Bytes, u64), ServeError> {
        let request = PeerRequest::StaleRead(request.clone());
        let (mut attempt, backoff) = (0_usize, RetryBackoff::start());
        loop {
            let target = self.next_replica(group, &mut attempt);
            let pending = tokio::time::timeout_at(deadline, self.send_to_node(target, group, &request));
            let error = match pending.await {
                Ok(Ok(mut response)) if response.len() >= 8 => {
                    let age = response.get_u64_le();
                    return Ok((response, age));
                }
                Ok(Ok(_short)) => ServeError::malformed("malformed response from a peer"),
                Ok(Err(error)) => error,
                Err(_elapsed) => ServeError::timed_out(),
            };
            if matches!(error, ServeError::Busy | ServeError::InvalidRequest(_) | ServeError::Forbidden(_))
                || Instant::now() + backoff.next_delay() >= deadline
            {
                return Err(error.attribute_to_shard(group));
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }

    /// Runs a full-scan query on a follower, so that it does not block payments on the leader. The result
    /// includes every write acknowledged before the request. Falls back to the leader if no follower responds
    /// in time.
    pub async fn read_from_follower(
        &self,
        group: GroupId,
        request: &ShardQuery,
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        if let Some(replica) = self.pick_follower(group) {
            let timeout = deadline.saturating_duration_since(Instant::now()) / 2;
            let request = PeerRequest::FollowerRead(request.clone());
            let pending = self.request_node_with_timeout(replica, group, &request, timeout);
            if let Ok(Ok(response)) = tokio::time::timeout(timeout, pending).await {
                return Ok(response);
            }
        }
        Ok(self.request_from_leader(group, &PeerRequest::Read(request.clone()), deadline).await?.bytes)
    }

    /// Picks a follower of a shard: this node, or else the responsive one with the least lag.
    fn pick_follower(&self, group: GroupId) -> Option<NodeId> {
        let status = self.proposer(group)?.group().status();
        if !status.is_leader {
            return status.leader.map(|_leader| self.node);
        }
        least_lagging_follower(&status.lag_entries_by_replica, &status.replicas_without_ack, |replica| {
            self.clocks().has_missed_probe(replica.0)
        })
    }

    /// Queries one specific replica's local state, waiting until the deadline.
    pub async fn query_replica(
        &self,
        replica: NodeId,
        group: GroupId,
        request: &ShardQuery,
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        let request = PeerRequest::StaleRead(request.clone());
        let timeout = deadline.saturating_duration_since(Instant::now());
        let pending = self.request_node_with_timeout(replica, group, &request, timeout);
        let timeout_error = |_elapsed| {
            ServeError::unavailable(ErrorCause::Timeout, format!("{replica}: the request timed out"))
        };
        let mut response = tokio::time::timeout_at(deadline, pending).await.map_err(timeout_error)??;
        if response.len() < 8 {
            return Err(ServeError::malformed(format!("{replica}: malformed response")));
        }
        response.advance(8);
        Ok(response)
    }

    /// Returns the error for a request to a shard that is not running on this node. Only an audit gets the cause: a
    /// replica that fetches a copy includes the response in its own cause, so two that cannot start would quote each
    /// other endlessly.
    pub(super) fn missing_replica_error(&self, group: GroupId, request: &PeerRequest) -> ServeError {
        if !matches!(request, PeerRequest::StaleRead(ShardQuery::Audit | ShardQuery::AuditBehind(_))) {
            return ServeError::NotLeader(None);
        }
        let reason = self.failed_command_registry().for_shard(group.0).blocked_reason();
        ServeError::not_ready(format!("it {}", reason.as_deref().unwrap_or("is not running")))
    }

    /// Returns an instant and a duration such that this replica has every write acknowledged that long before
    /// the instant. Synchronises with the leader unless it did so recently. Without a leader, it uses the
    /// last synchronisation or else the ledger's latest timestamp.
    pub(super) async fn sync_and_bound_staleness(
        &self,
        group: GroupId,
        proposer: &Proposer,
    ) -> Result<(Instant, Duration), ServeError> {
        let cached = || self.last_caught_up_at.lock().get(&group).copied();
        if let Some(synced_at) = cached().filter(|synced_at| synced_at.elapsed() < STALE_READ_SYNC_TTL) {
            return Ok((synced_at, Duration::ZERO));
        }
        let started = Instant::now();
        match self.catch_up_with_leader(group, proposer).await {
            Ok(_leader) => {
                self.last_caught_up_at.lock().insert(group, started);
                Ok((started, Duration::ZERO))
            }
            Err(_no_leader) => {
                if let Some(synced_at) = cached() {
                    return Ok((synced_at, Duration::ZERO));
                }
                // Timestamps increase along the log, so every write acknowledged before the latest one is
                // present.
                let timestamp =
                    proposer.group().read_local(|machine| machine.shard().book().clock().get()).await?;
                Ok((
                    Instant::now(),
                    Duration::from_nanos(self.peer_clock_monitor.system_time().saturating_sub(timestamp)),
                ))
            }
        }
    }

    /// Waits until this replica has caught up with the leader's current state, and returns that leader.
    pub(super) async fn catch_up_with_leader(
        &self,
        group: GroupId,
        proposer: &Proposer,
    ) -> Result<NodeId, ServeError> {
        let response =
            self.request_from_leader(group, &PeerRequest::ReadIndex, Instant::now() + SYNC_TIMEOUT).await?;
        wait_for_read_index(proposer.group(), &response.bytes, SYNC_TIMEOUT).await?;
        Ok(response.leader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_base::clock::ProposalClock;
    use fen_net::{ClusterId, LinkPool, SecurityMode};
    use tokio::sync::watch;

    struct FixedClock;

    impl ProposalClock for FixedClock {
        fn now(&self) -> u64 {
            1
        }
    }

    #[tokio::test]
    async fn only_an_audit_gets_the_reason_why_a_replica_is_not_running() {
        let (node, group) = (NodeId(1), GroupId(1));
        let (_sender, directory) = watch::channel(Arc::new(Directory::default()));
        let links = LinkPool::new(ClusterId(1), node, SecurityMode::Plaintext);
        let router = ShardRouter::new(node, links, directory, Arc::new(FixedClock));
        let error = async |query: ShardQuery| {
            router.serve_locally(group, PeerRequest::StaleRead(query)).await.unwrap_err()
        };
        assert_eq!(error(ShardQuery::Audit).await.to_string(), "it is not running");
        let failures = router.failed_command_registry().for_shard(group.0);
        failures.set_blocked_reason(Some("cannot start: why".to_owned()));
        assert_eq!(error(ShardQuery::AuditBehind(7)).await.to_string(), "it cannot start: why");
        assert_eq!(error(ShardQuery::Totals).await, ServeError::NotLeader(None));
    }

    #[test]
    fn follower_without_lag_is_skipped_if_it_does_not_respond() {
        let lag = BTreeMap::from([(NodeId(2), 9), (NodeId(3), 0), (NodeId(4), 5)]);
        let (none, third) = (BTreeSet::new(), BTreeSet::from([NodeId(3)]));
        assert_eq!(least_lagging_follower(&lag, &none, |_| false), Some(NodeId(3)));
        assert_eq!(least_lagging_follower(&lag, &none, |node| node == NodeId(3)), Some(NodeId(4)));
        assert_eq!(least_lagging_follower(&lag, &third, |node| node == NodeId(4)), Some(NodeId(2)));
        assert_eq!(least_lagging_follower(&lag, &none, |_| true), None, "the leader serves the read");
    }
}
