//! Detects that every shard that the node leads has a long queue, so that payments can be rejected on arrival.
//!
//! A shard rejects a command when its queue is full, but by then the call has been routed, authenticated and
//! decoded. This gate runs before the router, so it cannot know a call's shard. It therefore rejects calls only
//! if the node has no shard with spare capacity, and ignores a shard that is stalled: calls for the other
//! shards must still get through.

use crate::Gateway;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A queue counts as long once it reaches this size, including the four entry batches in flight, or holds
/// `BACKLOG_THRESHOLD_COMMANDS` commands, including requests that are being merged. Both thresholds are below the
/// shard's own limits, and leave it enough work to stay busy.
const BACKLOG_THRESHOLD_KIB: u64 = 8 << 10;
const BACKLOG_THRESHOLD_COMMANDS: u64 = 896;
/// How long a sample of the queues is used.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(5);
/// A shard that has applied nothing for this long is stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of a shard that this node leads.
#[derive(Clone, Copy)]
struct LeaderShardBacklog {
    group: u32,
    applied_log_index: u64,
    has_long_queue: bool,
}

/// The latest sample of the queues.
#[derive(Default)]
struct BacklogSample {
    taken_at: Option<Instant>,
    is_backlogged: bool,
    /// Each shard's applied index, and when it was first seen.
    applied_index_by_shard: BTreeMap<u32, (u64, Instant)>,
}

impl BacklogSample {
    fn update(&mut self, shards: &[LeaderShardBacklog], now: Instant) {
        let seen = |shard: &LeaderShardBacklog| {
            let earlier = self
                .applied_index_by_shard
                .get(&shard.group)
                .filter(|(applied, _)| *applied == shard.applied_log_index);
            (shard.group, earlier.copied().unwrap_or((shard.applied_log_index, now)))
        };
        self.applied_index_by_shard = shards.iter().map(seen).collect();
        let is_progressing =
            self.applied_index_by_shard.values().any(|(_, since)| now.duration_since(*since) < STALL_TIMEOUT);
        self.is_backlogged = is_progressing && shards.iter().all(|shard| shard.has_long_queue);
        self.taken_at = Some(now);
    }
}

/// See the module documentation.
pub(super) struct BacklogGate {
    gateway: Gateway,
    latest_sample: Mutex<BacklogSample>,
}

impl BacklogGate {
    pub(super) fn new(gateway: Gateway) -> Self {
        Self { gateway, latest_sample: Mutex::default() }
    }

    /// Returns whether payments should be rejected.
    pub(super) fn is_backlogged(&self) -> bool {
        let (mut sample, now) =
            (self.latest_sample.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        if sample.taken_at.is_none_or(|at| now.duration_since(at) >= SAMPLE_INTERVAL) {
            sample.update(&self.leader_shard_backlogs(), now);
        }
        sample.is_backlogged
    }

    fn leader_shard_backlogs(&self) -> Vec<LeaderShardBacklog> {
        let mut shards = Vec::new();
        for proposer in self.gateway.router().proposers() {
            let status = proposer.group().status();
            if status.is_leader {
                let group = proposer.group().id();
                let merging = self.gateway.transfer_merger.unfinished_request_count(group);
                shards.push(LeaderShardBacklog {
                    group: group.0,
                    applied_log_index: status.last_applied.map_or(0, |position| position.index),
                    has_long_queue: proposer.pending_command_memory_kib() >= BACKLOG_THRESHOLD_KIB
                        || proposer.queued_command_count() + merging >= BACKLOG_THRESHOLD_COMMANDS,
                });
            }
        }
        shards
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_is_shed_only_if_all_shards_are_backlogged_and_one_progresses() {
        let (mut sample, start) = (BacklogSample::default(), Instant::now());
        let mut is_closed = |seconds: u64, shards: &[(u32, u64, bool)]| {
            let shards: Vec<LeaderShardBacklog> = shards
                .iter()
                .map(|&(group, applied_log_index, has_long_queue)| LeaderShardBacklog {
                    group,
                    applied_log_index,
                    has_long_queue,
                })
                .collect();
            sample.update(&shards, start + Duration::from_secs(seconds));
            sample.is_backlogged
        };
        assert!(!is_closed(0, &[]), "a node that only forwards calls");
        assert!(!is_closed(1, &[(1, 10, true), (2, 10, false)]), "a shard has spare capacity");
        assert!(is_closed(2, &[(1, 11, true), (2, 10, true)]));
        assert!(!is_closed(3, &[(1, 11, true), (2, 10, true)]), "both shards are stalled");
        assert!(is_closed(4, &[(1, 12, true)]));
    }
}
