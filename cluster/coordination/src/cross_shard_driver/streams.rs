//! The queues of transfers that wait for a step on another shard.
//!
//! **Invariants.** A stream has at most one request in flight, so its transfers reach their target in order. A request
//! takes all that are waiting, up to the size of a command. Requests therefore grow with the load, and so does the number
//! of transfers that share the fixed cost of a message and a log entry.

use fen_book::home::home;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::steps::TRANSFERS_PER_STEP_MAX;
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Identifies a stream. Its transfers can be sent in one command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct CrossShardStreamKey {
    /// The payee's shard.
    pub(super) payee_shard: GroupId,
    /// Whether the payee is about to move to another shard. Such steps wait separately, so that they block no
    /// others.
    is_payee_changing_shard: bool,
    /// The source and target shards when the transfer started, which determine the clearing account.
    pub(super) source_and_target_shards: (u32, u32),
    /// Whether the next step is the target's decision on the transfer (`in`), rather than the post or void of its
    /// leg (`end`).
    pub(super) awaits_target_decision: bool,
}

impl CrossShardStreamKey {
    #[inline]
    pub(super) fn for_transfer(
        transfer: &CrossShardTransfer,
        local_shard: u32,
        directory: &Directory,
    ) -> Self {
        let slot = home(transfer.transfer.credit_account_id).slot();
        Self {
            payee_shard: slot
                .and_then(|slot| directory.shard_of_slot(slot))
                .unwrap_or(GroupId(transfer.target_shard)),
            is_payee_changing_shard: slot.is_some_and(|slot| directory.is_slot_moving(slot)),
            source_and_target_shards: (transfer.source_shard(local_shard), transfer.target_shard),
            awaits_target_decision: transfer.stage() == CrossShardStage::AwaitingTargetDecision,
        }
    }
}

/// The streams of one source shard.
#[derive(Default)]
pub(super) struct CrossShardStreams {
    /// No queue is empty.
    waiting_transfers: BTreeMap<CrossShardStreamKey, VecDeque<CrossShardTransfer>>,
    /// The streams with a request in flight.
    busy_streams: BTreeSet<CrossShardStreamKey>,
}

impl CrossShardStreams {
    pub(super) fn push(&mut self, key: CrossShardStreamKey, transfer: CrossShardTransfer) {
        self.waiting_transfers.entry(key).or_default().push_back(transfer);
    }

    pub(super) fn clear_waiting(&mut self) {
        self.waiting_transfers.clear();
    }

    /// Returns the next request of each idle stream, and records that it is in flight.
    pub(super) fn start_requests(&mut self) -> Vec<(CrossShardStreamKey, Vec<CrossShardTransfer>)> {
        let mut requests = Vec::new();
        self.waiting_transfers.retain(|key, queue| {
            if self.busy_streams.insert(*key) {
                requests.push((*key, queue.drain(..queue.len().min(TRANSFERS_PER_STEP_MAX)).collect()));
            }
            !queue.is_empty()
        });
        requests
    }

    /// Records that a stream's request has completed.
    pub(super) fn finish_request(&mut self, key: CrossShardStreamKey) {
        self.busy_streams.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Transfer, TransferId};
    use std::ops::Range;

    /// Queues transfers with these ids for a shard, and returns their stream.
    fn push(streams: &mut CrossShardStreams, target: u32, ids: Range<u128>) -> CrossShardStreamKey {
        let open = |id| {
            let transfer = Transfer { id: TransferId::new(id), ..Transfer::default() };
            CrossShardTransfer::new_reserved(transfer, target)
        };
        let key = CrossShardStreamKey::for_transfer(&open(1), 1, &Directory::default());
        for id in ids {
            streams.push(key, open(id));
        }
        key
    }

    /// Returns the target, the first id and the size of each request that starts.
    fn start(streams: &mut CrossShardStreams) -> Vec<(u32, u128, usize)> {
        let requests = streams.start_requests().into_iter();
        requests.map(|(key, open)| (key.payee_shard.0, open[0].transfer.id.get(), open.len())).collect()
    }

    #[test]
    fn idle_stream_sends_at_once_and_busy_one_collects_its_next_request() {
        let mut streams = CrossShardStreams::default();
        let slow = push(&mut streams, 2, 1..2);
        assert_eq!(start(&mut streams), [(2, 1, 1)]);
        push(&mut streams, 2, 2..5_002);
        push(&mut streams, 3, 9_000..9_002);
        assert_eq!(start(&mut streams), [(3, 9_000, 2)], "only its own stream waits for a shard");
        streams.finish_request(slow);
        assert_eq!(start(&mut streams), [(2, 2, 4_096)]);
        assert!(start(&mut streams).is_empty());
        streams.finish_request(slow);
        assert_eq!(start(&mut streams), [(2, 4_098, 904)]);
    }
}
