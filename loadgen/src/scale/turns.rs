//! Lets clusters that run side by side take turns on the machine, so that a change in its speed affects all of them.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// A lock that is granted in the order of the requests. With a plain mutex, one cluster could take every turn.
#[derive(Default)]
pub(super) struct MeasurementTurns {
    counts: Mutex<TurnCounts>,
    turn_ended: Condvar,
}

#[derive(Default)]
struct TurnCounts {
    requested: u64,
    ended: u64,
}

/// The exclusive right to load the machine, until it is dropped.
pub(super) struct MeasurementTurn<'a>(&'a MeasurementTurns);

impl MeasurementTurns {
    fn lock_counts(&self) -> MutexGuard<'_, TurnCounts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Blocks until all turns that were requested earlier have ended.
    pub(super) fn wait_for_turn(&self) -> MeasurementTurn<'_> {
        let mut counts = self.lock_counts();
        let earlier_turns = counts.requested;
        counts.requested += 1;
        drop(self.turn_ended.wait_while(counts, |counts| counts.ended < earlier_turns));
        MeasurementTurn(self)
    }
}

impl Drop for MeasurementTurn<'_> {
    fn drop(&mut self) {
        self.0.lock_counts().ended += 1;
        self.0.turn_ended.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_cluster_goes_before_a_repeated_request() {
        let (turns, order) = (MeasurementTurns::default(), Mutex::new(Vec::new()));
        let take_turn = |name| {
            let _turn = turns.wait_for_turn();
            order.lock().unwrap().push(name);
        };
        std::thread::scope(|scope| {
            let first_turn = turns.wait_for_turn();
            scope.spawn(|| take_turn("waiting"));
            while turns.lock_counts().requested < 2 {
                std::thread::yield_now();
            }
            drop(first_turn);
            take_turn("repeated");
        });
        assert_eq!(order.into_inner().unwrap(), ["waiting", "repeated"]);
    }
}
