//! Queries of several shards that can finish without one of them.
//!
//! A shard that fails to respond is remembered for a few seconds, so that most requests during an outage do
//! not wait for it. It is still queried, and its first response to any request clears the mark.

use super::fail_fast::without_fail_fast;
use super::{PEER_TIMEOUT, ShardRouter};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a query waits for a shard before it tries to do without it.
const SHARD_RESPONSE_GRACE: Duration = Duration::from_millis(200);
/// The same timeout for a shard that recently failed to respond.
const SLOW_SHARD_RESPONSE_GRACE: Duration = Duration::from_millis(10);
/// How long a failure to respond is remembered.
const SLOW_SHARD_RECORD_TTL: Duration = Duration::from_secs(3);
/// A shard is considered down if no leader confirms its quorum within this time.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a search by id waits for a duplicate on another shard before it does without that shard. Ids that were
/// not registered are unique only within a shard.
pub const DUPLICATE_ID_SEARCH_WAIT: Duration = Duration::from_secs(1);

/// A read of one shard that has not finished.
pub type PendingShardRead<'a> = (GroupId, BoxFuture<'a, Result<Bytes, ServeError>>);
/// The responses of several shards, ordered by shard.
pub type ShardResponses = Vec<(GroupId, Bytes)>;
/// Decides whether some responses determine a query's result.
pub type IsResultDetermined<'a> = &'a (dyn Fn(&ShardResponses) -> bool + Sync);

/// The way in which a shard failed to respond.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ShardOutageKind {
    Slow,
    Down,
}

/// The shards that recently failed to respond to this node. Cheap to clone.
#[derive(Clone, Default)]
pub struct RecentShardOutages(Arc<Mutex<BTreeMap<(GroupId, ShardOutageKind), Instant>>>);

impl RecentShardOutages {
    fn has_recent_outage(&self, group: GroupId, failure: ShardOutageKind) -> bool {
        self.0.lock().get(&(group, failure)).is_some_and(|at| at.elapsed() < SLOW_SHARD_RECORD_TTL)
    }

    /// Records a failure. It is not renewed before it expires, so that a shard that has recovered regularly
    /// gets the full grace period.
    fn record_outage(&self, group: GroupId, failure: ShardOutageKind) {
        if !self.has_recent_outage(group, failure) {
            self.0.lock().insert((group, failure), Instant::now());
        }
    }

    /// Records that a shard did not respond in time.
    pub fn record_slow_shard(&self, group: GroupId) {
        self.record_outage(group, ShardOutageKind::Slow);
    }

    /// Records that a shard responded.
    pub fn record_response(&self, group: GroupId) {
        self.0.lock().retain(|(shard, _), _| *shard != group);
    }

    /// Returns how long to wait for a shard before trying to do without it.
    pub fn grace_period(&self, group: GroupId) -> Duration {
        if self.has_recent_outage(group, ShardOutageKind::Slow)
            || self.has_recent_outage(group, ShardOutageKind::Down)
        {
            SLOW_SHARD_RESPONSE_GRACE
        } else {
            SHARD_RESPONSE_GRACE
        }
    }

    /// Returns how long to wait for a shard before checking its quorum, which is normally `usual`. The wait stays short from an
    /// outage until the shard's next response, because a shard that has recovered passes the check.
    fn quorum_check_delay(&self, group: GroupId, usual: Duration) -> Duration {
        let was_down = self.0.lock().contains_key(&(group, ShardOutageKind::Down));
        let is_suspected = was_down || self.has_recent_outage(group, ShardOutageKind::Slow);
        if is_suspected { SLOW_SHARD_RESPONSE_GRACE } else { usual }
    }
}

/// Returns all parts of a result, or an error that names every unavailable shard.
pub fn require_all_shard_results<T>(parts: Vec<Result<T, ServeError>>) -> Result<Vec<T>, ServeError> {
    let missing: Vec<u32> = parts.iter().filter_map(|part| part.as_ref().err()?.code().shard()).collect();
    let mut result: Result<Vec<T>, ServeError> = parts.into_iter().collect();
    if let (Err(ServeError::ShardUnavailable { reason, .. }), [_first, others @ ..]) =
        (&mut result, &missing[..])
    {
        reason.message.extend(others.iter().map(|shard| format!("; shard {shard} is unavailable too")));
    }
    result
}

impl ShardRouter {
    /// Returns the shards that recently did not respond in time.
    pub fn slow_shards(&self) -> &RecentShardOutages {
        &self.recent_shard_outages
    }

    /// Runs reads concurrently and returns their responses. Shards that exceed their grace period are omitted
    /// if the other responses make the result certain.
    pub async fn gather_shard_reads(
        &self,
        reads: Vec<PendingShardRead<'_>>,
        is_certain: IsResultDetermined<'_>,
    ) -> Result<ShardResponses, ServeError> {
        let started = Instant::now();
        let (mut waiting, mut pending) = (Vec::new(), FuturesUnordered::new());
        for (group, read) in reads {
            waiting.push(group);
            pending.push(async move { (group, read.await) });
        }
        let (mut responses, mut errors) = (ShardResponses::new(), Vec::new());
        while let Some(grace) =
            waiting.iter().map(|group| self.recent_shard_outages.grace_period(*group)).max()
        {
            let next = match tokio::time::timeout_at(started + grace, pending.next()).await {
                Ok(next) => next,
                Err(_elapsed) if !responses.is_empty() && is_certain(&responses) => {
                    for group in waiting {
                        self.recent_shard_outages.record_slow_shard(group);
                    }
                    return Ok(responses);
                }
                Err(_elapsed) => pending.next().await,
            };
            let Some((group, result)) = next else { break };
            waiting.retain(|other| *other != group);
            match result {
                Ok(response) => {
                    self.recent_shard_outages.record_response(group);
                    let position = responses.partition_point(|(other, _)| *other < group);
                    responses.insert(position, (group, response));
                }
                Err(error) if error.is_outcome_unknown() => errors.push(Err::<(), ServeError>(error)),
                Err(error) => return Err(error),
            }
        }
        if errors.is_empty() || (!responses.is_empty() && is_certain(&responses)) {
            return Ok(responses);
        }
        require_all_shard_results(errors).map(|_none| responses)
    }

    /// Runs a read, or returns `None` if its shard turns out to be down. A shard that is only slow is waited for.
    pub async fn read_unless_shard_down(
        &self,
        (group, read): PendingShardRead<'_>,
    ) -> Option<Result<Bytes, ServeError>> {
        tokio::select! {
            biased;
            result = without_fail_fast(read) => {
                if result.is_ok() {
                    self.recent_shard_outages.record_response(group);
                } else if result.as_ref().is_err_and(ServeError::is_outcome_unknown)
                    && self.isolation_error(group).is_some()
                {
                    // An isolated node fails the read before the quorum check ends.
                    return None;
                }
                Some(result)
            }
            () = self.wait_until_shard_is_down(group) => None,
        }
    }

    /// Returns once a shard is found to have no quorum. Run it beside a read of the shard: it sends nothing at first, so a
    /// prompt response costs no probe.
    pub fn wait_until_shard_is_down(&self, group: GroupId) -> BoxFuture<'_, ()> {
        let is_down = async move {
            // A check costs several times as much as the read.
            let usual_delay = self.timing().slow_response_timeout(SHARD_RESPONSE_GRACE);
            tokio::time::sleep(self.recent_shard_outages.quorum_check_delay(group, usual_delay)).await;
            while !self.recent_shard_outages.has_recent_outage(group, ShardOutageKind::Down)
                && self.has_quorum(group).await
            {
                tokio::time::sleep(PROBE_TIMEOUT).await;
            }
            self.recent_shard_outages.record_outage(group, ShardOutageKind::Down);
        };
        is_down.boxed()
    }

    /// Queries all replicas of a shard at once, so that an unresponsive one does not hide the leader. Returns an error
    /// that names the shard unless a leader confirms its quorum, or is busy, before the deadline.
    pub async fn probe_shard(&self, group: GroupId, deadline: Instant) -> Result<(), ServeError> {
        let (directory, request) = (self.directory(), PeerRequest::ReadIndex);
        let holders = directory.shard_entry(group).map_or(&[][..], |shard| &shard.replica_nodes);
        let mut probes = FuturesUnordered::new();
        for holder in holders {
            probes.push(self.send_to_node(NodeId(*holder), group, &request));
        }
        while let Ok(Some(response)) = tokio::time::timeout_at(deadline, probes.next()).await {
            if matches!(response, Ok(_) | Err(ServeError::Busy)) {
                return Ok(());
            }
        }
        Err(ServeError::no_quorum("it has no leader with a quorum").attribute_to_shard(group))
    }

    /// Returns whether a shard has a leader with a quorum. Counting its replicas first is faster if they are down.
    async fn has_quorum(&self, group: GroupId) -> bool {
        let directory = self.directory();
        let holders = directory.shard_entry(group).map_or(&[][..], |shard| &shard.replica_nodes);
        let timeout = self.timing().slow_response_timeout(PEER_TIMEOUT);
        let mut probes = Vec::with_capacity(holders.len());
        for holder in holders {
            // The probe of a frozen node would take a full timeout.
            if !self.clocks().is_frozen(*holder) {
                probes.push(self.hosts_shard(NodeId(*holder), group, timeout));
            }
        }
        let running = join_all(probes).await.into_iter().filter(|is_running| *is_running).count();
        running * 2 >= holders.len()
            && self
                .request_from_leader(group, &PeerRequest::ReadIndex, Instant::now() + PROBE_TIMEOUT)
                .await
                .is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn quorum_is_checked_early_until_a_lost_shard_responds() {
        let (outages, group) = (RecentShardOutages::default(), GroupId(1));
        outages.record_outage(group, ShardOutageKind::Down);
        tokio::time::advance(SLOW_SHARD_RECORD_TTL * 2).await;
        assert_eq!(outages.quorum_check_delay(group, PROBE_TIMEOUT), SLOW_SHARD_RESPONSE_GRACE);
        // A shard whose mark has expired is omitted only after a new check.
        assert!(!outages.has_recent_outage(group, ShardOutageKind::Down));
        assert_eq!(outages.grace_period(group), SHARD_RESPONSE_GRACE);
        outages.record_response(group);
        assert_eq!(outages.quorum_check_delay(group, PROBE_TIMEOUT), PROBE_TIMEOUT);
    }
}
