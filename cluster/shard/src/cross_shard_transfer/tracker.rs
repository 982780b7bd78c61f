//! Shared state between a shard's state machine and its node's tasks: the number of transfers in flight, a
//! work notification, and the listeners that wait for transfer outcomes.

use crate::cross_shard_transfer::steps;
use crate::cross_shard_transfer::table::CrossShardTable;
use fen_api::records::PackedResult;
use fen_book::{Transfer, TransferId};
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

pub use crate::cross_shard_transfer::milestone::TransferMilestone;

/// The results delivered to a listener, each with its index in the listener's list.
type DeliveredResults = Vec<(usize, PackedResult)>;

/// Waits for all in-flight transfers of a batch. Dropping it cancels the wait.
pub struct TransferOutcomeWaiter {
    all_waiting_listeners: Arc<Mutex<WaitingListeners>>,
    listener_id: u64,
    milestones: Vec<(TransferId, TransferMilestone)>,
    inbox: Arc<OutcomeInbox>,
}

#[derive(Default)]
struct OutcomeInbox {
    delivered_results: Mutex<DeliveredResults>,
    notify: Notify,
}

/// All waiting listeners.
#[derive(Default)]
struct WaitingListeners {
    /// Each listener's inbox, and the number of results that it still waits for.
    inboxes: HashMap<u64, (Arc<OutcomeInbox>, usize)>,
    last_listener_id: u64,
    /// Each awaited event, with its listener and its index in that listener's list.
    awaited: BTreeSet<(TransferId, TransferMilestone, u64, usize)>,
}

impl WaitingListeners {
    /// Passes results to a listener, and clears them.
    fn deliver_to_listener(&mut self, listener: u64, results: &mut DeliveredResults) {
        if let Some((inbox, remaining)) = self.inboxes.get_mut(&listener) {
            *remaining -= results.len();
            inbox.push_results(results);
        }
        results.clear();
    }
}

/// Shared state between a shard's state machine and its node's tasks. See the module documentation.
#[derive(Default)]
pub struct CrossShardTracker {
    open_transfer_count: AtomicUsize,
    last_step_queue_sequence: AtomicU64,
    /// Increases when a split moves customers away. Their listeners receive no result.
    split_count: AtomicUsize,
    /// The target shards to which no new transfer is admitted.
    congested_target_shards: Mutex<Vec<u32>>,
    work_available: Notify,
    waiting_listeners: Arc<Mutex<WaitingListeners>>,
}

fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl CrossShardTracker {
    /// Publishes the state of the machine's cross-shard transfers.
    pub fn publish_table_state(&self, table: &CrossShardTable) {
        self.open_transfer_count.store(table.len(), Ordering::Relaxed);
        *lock_ignoring_poison(&self.congested_target_shards) = table.congested_targets().collect();
        if self.last_step_queue_sequence.swap(table.last_sequence(), Ordering::Relaxed)
            != table.last_sequence()
        {
            self.work_available.notify_one();
        }
    }

    pub(crate) fn publish_split_count(&self, count: usize) {
        self.split_count.store(count, Ordering::Relaxed);
    }

    pub(crate) fn split_count(&self) -> usize {
        self.split_count.load(Ordering::Relaxed)
    }

    /// Returns the table's [last sequence number](CrossShardTable::last_sequence).
    pub fn last_sequence(&self) -> u64 {
        self.last_step_queue_sequence.load(Ordering::Relaxed)
    }

    /// Returns whether a batch of `out` may be submitted: none of its events starts a transfer to a congested
    /// shard. Posts and voids start none.
    pub fn can_admit_batch(&self, events: &[Transfer]) -> bool {
        let congested = lock_ignoring_poison(&self.congested_target_shards).clone();
        let mut targets = events.iter().filter_map(steps::unmark_cross_shard).map(|(_, target)| target);
        congested.is_empty() || !targets.any(|target| congested.contains(&target))
    }

    /// Returns the number of open cross-shard transfers.
    pub fn open_transfer_count(&self) -> usize {
        self.open_transfer_count.load(Ordering::Relaxed)
    }

    /// Waits until a cross-shard transfer is ready for its next step.
    pub async fn wait_for_due_step(&self) {
        self.work_available.notified().await;
    }

    /// Registers a listener that is notified when this node settles any of these events.
    pub fn register_listener(&self, milestones: &[(TransferId, TransferMilestone)]) -> TransferOutcomeWaiter {
        let inbox = Arc::new(OutcomeInbox::default());
        let mut waiting = lock_ignoring_poison(&self.waiting_listeners);
        waiting.last_listener_id += 1;
        let listener_id = waiting.last_listener_id;
        waiting.inboxes.insert(listener_id, (inbox.clone(), milestones.len()));
        let awaited = milestones.iter().enumerate();
        waiting.awaited.extend(awaited.map(|(index, (id, milestone))| (*id, *milestone, listener_id, index)));
        TransferOutcomeWaiter {
            all_waiting_listeners: self.waiting_listeners.clone(),
            listener_id,
            milestones: milestones.to_vec(),
            inbox,
        }
    }

    /// Delivers results to all listeners that wait for them.
    pub fn deliver_results(&self, results: Vec<(TransferMilestone, TransferId, PackedResult)>) {
        if results.is_empty() {
            return;
        }
        let mut waiting = lock_ignoring_poison(&self.waiting_listeners);
        if waiting.inboxes.is_empty() {
            return;
        }
        // Transfers that settle together were usually submitted together.
        let (mut listener, mut batch) = (0, DeliveredResults::with_capacity(results.len()));
        let mut matches = Vec::new();
        for (milestone, id, result) in results {
            let event = (id, milestone, 0, 0)..=(id, milestone, u64::MAX, usize::MAX);
            matches.extend(waiting.awaited.extract_if(event, |_| true));
            for (_, _, listener_id, index) in matches.drain(..) {
                if listener_id != listener {
                    waiting.deliver_to_listener(std::mem::replace(&mut listener, listener_id), &mut batch);
                }
                batch.push((index, result));
            }
        }
        waiting.deliver_to_listener(listener, &mut batch);
    }
}

impl OutcomeInbox {
    fn push_results(&self, results: &[(usize, PackedResult)]) {
        lock_ignoring_poison(&self.delivered_results).extend_from_slice(results);
        self.notify.notify_one();
    }
}

impl TransferOutcomeWaiter {
    /// Waits for new results and returns all that arrived since the last call.
    pub async fn recv(&self) -> DeliveredResults {
        loop {
            let results = std::mem::take(&mut *lock_ignoring_poison(&self.inbox.delivered_results));
            if !results.is_empty() {
                return results;
            }
            self.inbox.notify.notified().await;
        }
    }

    /// Returns the results that have already arrived, without waiting.
    #[cfg(test)]
    pub fn try_recv(&self) -> DeliveredResults {
        std::mem::take(&mut *lock_ignoring_poison(&self.inbox.delivered_results))
    }
}

impl Drop for TransferOutcomeWaiter {
    fn drop(&mut self) {
        let mut waiting = lock_ignoring_poison(&self.all_waiting_listeners);
        if waiting.inboxes.remove(&self.listener_id).is_some_and(|(_, remaining)| remaining > 0) {
            for (index, (id, milestone)) in self.milestones.iter().enumerate() {
                waiting.awaited.remove(&(*id, *milestone, self.listener_id, index));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Timestamp;

    fn sample_result(status: u16) -> PackedResult {
        PackedResult { timestamp: Timestamp::new(1), status }
    }

    fn received_outcomes(listener: &TransferOutcomeWaiter) -> Vec<(usize, u16)> {
        listener.try_recv().into_iter().map(|(position, result)| (position, result.status)).collect()
    }

    #[test]
    fn results_reach_exactly_their_listeners() {
        let (tracker, id) = (CrossShardTracker::default(), TransferId::new);
        let decision = |number| (id(number), TransferMilestone::TargetShardDecided);
        let first = tracker.register_listener(&[
            decision(1),
            decision(2),
            (id(2), TransferMilestone::PostedOrVoided),
            decision(1),
        ]);
        let second = tracker.register_listener(&[decision(2), decision(3)]);
        tracker.deliver_results(vec![
            (TransferMilestone::TargetShardDecided, id(2), sample_result(7)),
            (TransferMilestone::TargetShardDecided, id(9), sample_result(8)),
        ]);
        assert_eq!((received_outcomes(&first), received_outcomes(&second)), (vec![(1, 7)], vec![(0, 7)]));
        // Dropping the first listener does not affect another that waits for the same events.
        let third = tracker.register_listener(&[decision(2), decision(1)]);
        drop(first);
        let deliver_one = |milestone, number, status| {
            tracker.deliver_results(vec![(milestone, id(number), sample_result(status))]);
        };
        deliver_one(TransferMilestone::TargetShardDecided, 1, 5);
        deliver_one(TransferMilestone::PostedOrVoided, 2, 6);
        deliver_one(TransferMilestone::TargetShardDecided, 2, 0);
        assert_eq!((received_outcomes(&second), received_outcomes(&third)), (vec![], vec![(1, 5), (0, 0)]));
        drop((second, third));
        let waiting = lock_ignoring_poison(&tracker.waiting_listeners);
        assert!(waiting.awaited.is_empty() && waiting.inboxes.is_empty(), "no listener remains");
    }

    proptest::proptest! {
        /// The batches ascend or descend, and may overlap or repeat each other. Some listeners have been dropped.
        #[test]
        fn every_listener_of_a_batch_receives_its_decisions(
            batches in proptest::collection::vec((1..12_u128, 1..=2_usize, 60..70_usize, 0..8_u8), 1..8),
            decided in proptest::collection::btree_set(1..900_u128, 0..600),
        ) {
            let (tracker, decision) = (CrossShardTracker::default(), TransferMilestone::TargetShardDecided);
            let mut listeners = Vec::new();
            for (start, step, count, kind) in batches {
                let mut ids: Vec<u128> = (start * 64..).step_by(step).take(count).collect();
                if kind == 0 {
                    ids.reverse();
                }
                let milestones: Vec<_> = ids.iter().map(|id| (TransferId::new(*id), decision)).collect();
                let listener = tracker.register_listener(&milestones);
                listeners.extend((kind != 1).then_some((listener, ids)));
            }
            let results = |milestone| {
                decided.iter().map(move |id| (milestone, TransferId::new(*id), sample_result(u16::try_from(*id).unwrap())))
            };
            tracker.deliver_results(results(TransferMilestone::PostedOrVoided).chain(results(decision)).collect());
            for (listener, ids) in listeners {
                let mut received = received_outcomes(&listener);
                received.sort_unstable();
                let expected = ids.iter().enumerate().filter(|(_, id)| decided.contains(id));
                proptest::prop_assert!(expected.map(|(index, id)| (index, u16::try_from(*id).unwrap())).eq(received));
            }
        }
    }

    #[test]
    fn all_listeners_for_one_event_receive_it() {
        let (tracker, hold) = (CrossShardTracker::default(), TransferId::new(5));
        let milestones = vec![(hold, TransferMilestone::TargetShardDecided); 8_189];
        let listeners = [
            tracker.register_listener(&milestones),
            tracker.register_listener(&milestones[..3]),
            tracker.register_listener(&milestones),
        ];
        // Drop the first listener; the middle and last ones still receive the result.
        let [first, second, third] = listeners;
        drop(first);
        tracker.deliver_results(vec![
            (TransferMilestone::PostedOrVoided, hold, sample_result(1)),
            (TransferMilestone::TargetShardDecided, hold, sample_result(7)),
        ]);
        let sorted_results = |listener| {
            let mut results = received_outcomes(listener);
            results.sort_unstable();
            results
        };
        assert_eq!(sorted_results(&second), [(0, 7), (1, 7), (2, 7)]);
        assert_eq!(sorted_results(&third), (0..8_189).map(|position| (position, 7)).collect::<Vec<_>>());
        assert!(lock_ignoring_poison(&tracker.waiting_listeners).awaited.is_empty());
    }
}
