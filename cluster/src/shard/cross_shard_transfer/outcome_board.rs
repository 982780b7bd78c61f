//! The board between a shard's machine and the tasks of its node: how much is on its way, that there is work, and
//! who waits to hear what became of a transfer.

use crate::shard::cross_shard_transfer::table::CrossShardTable;
use fen_api::records::PackedResult;
use fen_book::TransferId;
use fen_book::slots::{SlotIndex, hash_of};
use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// What is waited for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Milestone {
    /// The target's word, and what the source made of it.
    Decision,
    /// That a leg which reserved has ended.
    End,
}

/// What was told to one who waits: the place of each in his list, and the result.
type DeliveredResults = Vec<(usize, PackedResult)>;

/// One who waits for all that a batch has under way. Dropped, he waits no more.
pub struct OutcomeListener {
    waiting: Arc<Mutex<WaitingListeners>>,
    number: u64,
    /// His rows among all that are waited for.
    rows: Vec<RowNumber>,
    inbox: Arc<OutcomeInbox>,
}

#[derive(Default)]
struct OutcomeInbox {
    delivered: Mutex<DeliveredResults>,
    notify: Notify,
}

/// One thing that somebody waits for.
#[derive(Clone, Copy)]
struct AwaitedMilestone {
    id: TransferId,
    milestone: Milestone,
    /// Who waits; no two listeners ever have one number. Nobody any more where it is zero.
    listener: u64,
    position: usize,
    /// Its neighbours among those who wait for the same: the index knows the first one alone.
    previous: Option<RowNumber>,
    next: Option<RowNumber>,
}

/// The number of a row, counted from one.
type RowNumber = NonZeroU32;

/// Who waits for what, found by the transfer's id: payments come in thousands, so each costs a row and no memory of its own. A batch may
/// name one reservation thousands of times, so those who wait for the same are a chain.
#[derive(Default)]
struct WaitingListeners {
    inboxes: HashMap<u64, Arc<OutcomeInbox>>,
    last_number: u64,
    index: SlotIndex,
    rows: Vec<AwaitedMilestone>,
    free: Vec<RowNumber>,
}

fn index_of(row: RowNumber) -> usize {
    usize::try_from(row.get() - 1).unwrap_or(usize::MAX)
}

impl WaitingListeners {
    fn insert(&mut self, awaited: AwaitedMilestone) -> RowNumber {
        let row = self.free.pop().unwrap_or_else(|| {
            self.rows.push(awaited);
            let row = u32::try_from(self.rows.len()).ok().and_then(RowNumber::new);
            row.expect("fewer than 2^32 payments are under way")
        });
        let first = self.first(awaited.id, awaited.milestone);
        let next = first.and_then(|first| self.rows[index_of(first)].next.replace(row));
        if let Some(next) = next {
            self.rows[index_of(next)].previous = Some(row);
        }
        if first.is_none() {
            self.index.insert(hash_of(awaited.id.get()), row.get());
        }
        self.rows[index_of(row)] = AwaitedMilestone { previous: first, next, ..awaited };
        row
    }

    fn remove(&mut self, row: RowNumber) -> AwaitedMilestone {
        let awaited = self.rows[index_of(row)];
        if let Some(next) = awaited.next {
            self.rows[index_of(next)].previous = awaited.previous;
        }
        if let Some(previous) = awaited.previous {
            self.rows[index_of(previous)].next = awaited.next;
        } else {
            let hash = hash_of(awaited.id.get());
            self.index.remove(hash, row.get());
            if let Some(next) = awaited.next {
                self.index.insert(hash, next.get());
            }
        }
        self.rows[index_of(row)].listener = 0;
        self.free.push(row);
        awaited
    }

    /// The first of those who wait for this.
    fn first(&self, id: TransferId, milestone: Milestone) -> Option<RowNumber> {
        let is_match = |row| {
            let awaited = RowNumber::new(row).map(|row| &self.rows[index_of(row)]);
            awaited.is_some_and(|awaited| awaited.id == id && awaited.milestone == milestone)
        };
        self.index.find(hash_of(id.get()), is_match).and_then(RowNumber::new)
    }

    /// Takes out one who waits for this, if there is one.
    fn take(&mut self, id: TransferId, milestone: Milestone) -> Option<AwaitedMilestone> {
        self.first(id, milestone).map(|row| self.remove(row))
    }

    fn put(&self, listener: u64, results: DeliveredResults) {
        if let Some(inbox) = self.inboxes.get(&listener) {
            inbox.put(results);
        }
    }
}

/// See the module.
#[derive(Default)]
pub struct OutcomeBoard {
    open: AtomicUsize,
    turns: AtomicU64,
    work: Notify,
    waiting: Arc<Mutex<WaitingListeners>>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl OutcomeBoard {
    /// The machine tells how its crossings stand.
    pub fn publish(&self, crossings: &CrossShardTable) {
        self.open.store(crossings.len(), Ordering::Relaxed);
        if self.turns.swap(crossings.last_sequence(), Ordering::Relaxed) != crossings.last_sequence() {
            self.work.notify_one();
        }
    }

    /// How many crossings are open.
    pub fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    /// Waits until a crossing has come to wait for a step.
    pub async fn work(&self) {
        self.work.notified().await;
    }

    /// From now on the caller hears when this node has settled any of these.
    pub fn listen(&self, milestones: &[(TransferId, Milestone)]) -> OutcomeListener {
        let inbox = Arc::new(OutcomeInbox::default());
        let mut waiting = locked(&self.waiting);
        waiting.last_number += 1;
        let number = waiting.last_number;
        waiting.inboxes.insert(number, inbox.clone());
        let register = |(position, (id, milestone)): (usize, &(TransferId, Milestone))| {
            let (previous, next) = (None, None);
            waiting.insert(AwaitedMilestone { id: *id, milestone: *milestone, listener: number, position, previous, next })
        };
        let rows = milestones.iter().enumerate().map(register).collect();
        OutcomeListener { waiting: self.waiting.clone(), number, rows, inbox }
    }

    /// Tells all who wait.
    pub fn deliver(&self, results: Vec<(Milestone, TransferId, PackedResult)>) {
        if results.is_empty() {
            return;
        }
        let mut waiting = locked(&self.waiting);
        if waiting.inboxes.is_empty() {
            return;
        }
        // What is settled together was mostly asked for together.
        let (mut listener, mut batch) = (0, DeliveredResults::new());
        for (milestone, id, result) in results {
            while let Some(awaited) = waiting.take(id, milestone) {
                if awaited.listener != listener {
                    waiting.put(listener, std::mem::take(&mut batch));
                    listener = awaited.listener;
                }
                batch.push((awaited.position, result));
            }
        }
        waiting.put(listener, batch);
    }
}

impl OutcomeInbox {
    fn put(&self, results: DeliveredResults) {
        locked(&self.delivered).extend(results);
        self.notify.notify_one();
    }
}

impl OutcomeListener {
    /// What was told since this was asked last, as soon as there is something.
    pub async fn recv(&self) -> DeliveredResults {
        loop {
            let results = std::mem::take(&mut *locked(&self.inbox.delivered));
            if !results.is_empty() {
                return results;
            }
            self.inbox.notify.notified().await;
        }
    }

    /// The same, if there is something already.
    #[cfg(test)]
    pub fn try_recv(&self) -> DeliveredResults {
        std::mem::take(&mut *locked(&self.inbox.delivered))
    }
}

impl Drop for OutcomeListener {
    fn drop(&mut self) {
        let mut waiting = locked(&self.waiting);
        waiting.inboxes.remove(&self.number);
        for row in &self.rows {
            // Most have been told, and their rows may be somebody else's by now.
            if waiting.rows[index_of(*row)].listener == self.number {
                waiting.remove(*row);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Timestamp;

    fn result(status: u16) -> PackedResult {
        PackedResult { timestamp: Timestamp::new(1), status }
    }

    fn received(listener: &OutcomeListener) -> Vec<(usize, u16)> {
        listener.try_recv().into_iter().map(|(position, result)| (position, result.status)).collect()
    }

    #[test]
    fn results_reach_exactly_their_listeners() {
        let (board, id) = (OutcomeBoard::default(), TransferId::new);
        let decision = |number| (id(number), Milestone::Decision);
        let first = board.listen(&[decision(1), decision(2), (id(2), Milestone::End), decision(1)]);
        let second = board.listen(&[decision(2), decision(3)]);
        board.deliver(vec![(Milestone::Decision, id(2), result(7)), (Milestone::Decision, id(9), result(8))]);
        assert_eq!((received(&first), received(&second)), (vec![(1, 7)], vec![(0, 7)]));
        // The places of what was told are another's now, and he keeps them when the first one waits no more.
        let third = board.listen(&[decision(2), decision(1)]);
        drop(first);
        let deliver_one = |milestone, number, status| board.deliver(vec![(milestone, id(number), result(status))]);
        deliver_one(Milestone::Decision, 1, 5);
        deliver_one(Milestone::End, 2, 6);
        deliver_one(Milestone::Decision, 2, 0);
        assert_eq!((received(&second), received(&third)), (vec![], vec![(1, 5), (0, 0)]));
        drop((second, third));
        let waiting = locked(&board.waiting);
        assert!(waiting.index.is_empty() && waiting.inboxes.is_empty(), "nobody waits");
    }

    #[test]
    fn listeners_for_one_event_share_an_index_slot() {
        let (board, hold) = (OutcomeBoard::default(), TransferId::new(5));
        let milestones = vec![(hold, Milestone::Decision); 8_189];
        let listeners = [board.listen(&milestones), board.listen(&milestones[..3]), board.listen(&milestones)];
        assert_eq!(locked(&board.waiting).index.len(), 1);
        // The first ones go, those in the middle and the last ones hear of it.
        let [first, second, third] = listeners;
        drop(first);
        board.deliver(vec![(Milestone::End, hold, result(1)), (Milestone::Decision, hold, result(7))]);
        let sorted_results = |listener| {
            let mut results = received(listener);
            results.sort_unstable();
            results
        };
        assert_eq!(sorted_results(&second), [(0, 7), (1, 7), (2, 7)]);
        assert_eq!(sorted_results(&third), (0..8_189).map(|position| (position, 7)).collect::<Vec<_>>());
        assert!(locked(&board.waiting).index.is_empty());
    }
}
