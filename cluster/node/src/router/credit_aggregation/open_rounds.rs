//! The credits that an aggregator has received but not yet delivered.
//!
//! A round ends when all expected sources have sent theirs, or after the longest wait that any of its sources allows. One congested
//! source thus extends the wait of all, because others are probably late too.

use super::messages::{AddressedCredits, AggregationRequest, CreditDestination};
use bytes::Bytes;
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::pacing::{BATCH_PAUSE_MS_MAX, CONGESTED_WAIT_EIGHTHS};
use fen_shard::cross_shard_transfer::steps::RoundHint;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A round ends early once it has this many bytes for one shard, so that each delivery fits into a frame.
const DELIVERY_BYTES_MAX: usize = 512 << 10;
/// The longest wait for other sources, whatever a source allows.
const COLLECTION_DELAY_MAX: Duration = Duration::from_millis(BATCH_PAUSE_MS_MAX / 8 * CONGESTED_WAIT_EIGHTHS);

/// Returns how long a source lets its round wait for other sources.
pub(super) fn collection_delay(hint: RoundHint) -> Duration {
    Duration::from_millis(hint.delay_ms_max.into()).min(COLLECTION_DELAY_MAX)
}

/// The credits from all sources for one shard.
#[derive(Default)]
pub(super) struct Delivery {
    pub(super) steps: Vec<Bytes>,
    /// The receiver of each step's decisions.
    pub(super) replies: Vec<oneshot::Sender<Bytes>>,
    size_bytes: usize,
}

/// The deliveries of a round.
pub(super) type CollectedRound = BTreeMap<CreditDestination, Delivery>;

/// The state of a round after a source's credits were added.
pub(super) enum RoundProgress {
    /// They are the first. The caller must [take](OpenRounds::take_at_deadline) the round with this number.
    Started(u64),
    Collecting,
    /// No more are expected, or no more fit. The caller must deliver the round.
    Complete(CollectedRound),
}

struct OpenRound {
    number: u64,
    started_at: Instant,
    delay: Duration,
    source_count: usize,
    expected_source_count: usize,
    deliveries: CollectedRound,
}

#[derive(Default)]
struct Rounds {
    last_number: u64,
    by_shard: BTreeMap<GroupId, OpenRound>,
}

/// The open round of each shard for which this node acts as an aggregator.
#[derive(Default)]
pub(crate) struct OpenRounds(Mutex<Rounds>);

impl OpenRounds {
    /// Adds a source's credits. Returns the receiver of the decisions for each of them.
    pub(super) fn add(
        &self,
        shard: GroupId,
        request: AggregationRequest,
    ) -> (Vec<oneshot::Receiver<Bytes>>, RoundProgress) {
        let Rounds { last_number, by_shard } = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut round = by_shard.remove(&shard).unwrap_or_else(|| {
            *last_number += 1;
            OpenRound {
                number: *last_number,
                started_at: Instant::now(),
                delay: Duration::ZERO,
                source_count: 0,
                expected_source_count: 0,
                deliveries: BTreeMap::new(),
            }
        });
        round.source_count += 1;
        round.delay = round.delay.max(collection_delay(request.hint));
        // If all shards have similar traffic, this source and each of its targets send credits.
        round.expected_source_count =
            round.expected_source_count.max(1 + usize::from(request.hint.request_count));
        let (mut receivers, mut is_full) = (Vec::with_capacity(request.credits.len()), false);
        for AddressedCredits { destination, step } in request.credits {
            let (delivery, (reply, receiver)) =
                (round.deliveries.entry(destination).or_default(), oneshot::channel());
            delivery.size_bytes += step.len();
            delivery.steps.push(step);
            delivery.replies.push(reply);
            is_full |= delivery.size_bytes >= DELIVERY_BYTES_MAX;
            receivers.push(receiver);
        }
        if is_full || round.source_count >= round.expected_source_count {
            return (receivers, RoundProgress::Complete(round.deliveries));
        }
        let progress = if round.source_count == 1 {
            RoundProgress::Started(round.number)
        } else {
            RoundProgress::Collecting
        };
        by_shard.insert(shard, round);
        (receivers, progress)
    }

    /// Ends a round when its wait is over, unless it was completed earlier.
    pub(super) async fn take_at_deadline(&self, shard: GroupId, number: u64) -> Option<CollectedRound> {
        loop {
            let deadline = {
                let by_shard = &mut self.0.lock().unwrap_or_else(PoisonError::into_inner).by_shard;
                let round = by_shard.get(&shard).filter(|round| round.number == number)?;
                let deadline = round.started_at + round.delay;
                if deadline <= Instant::now() {
                    return by_shard.remove(&shard).map(|round| round.deliveries);
                }
                deadline
            };
            tokio::time::sleep_until(deadline).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_net::NodeId;

    const SHARD: GroupId = GroupId(1);

    /// Returns a request from one of three sources, with a step of this size for each target.
    fn request(targets: &[u32], step_bytes: usize) -> AggregationRequest {
        let credits = |target: &u32| AddressedCredits {
            destination: CreditDestination { shard: GroupId(*target), leader: NodeId(7) },
            step: vec![0; step_bytes].into(),
        };
        let hint = RoundHint { delay_ms_max: 64, request_count: 2 };
        AggregationRequest { hint, credits: targets.iter().map(credits).collect() }
    }

    fn step_sizes(round: &CollectedRound) -> Vec<(u32, Vec<usize>)> {
        let sizes = |delivery: &Delivery| delivery.steps.iter().map(Bytes::len).collect();
        round.iter().map(|(destination, delivery)| (destination.shard.0, sizes(delivery))).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_source_completes_a_round_and_its_timer_does_not_end_the_next() {
        let rounds = OpenRounds::default();
        let (_, RoundProgress::Started(first)) = rounds.add(SHARD, request(&[2, 3], 1)) else { panic!() };
        assert!(matches!(rounds.add(SHARD, request(&[1, 3], 2)).1, RoundProgress::Collecting));
        let (_, RoundProgress::Complete(round)) = rounds.add(SHARD, request(&[1, 2], 3)) else { panic!() };
        assert_eq!(step_sizes(&round), [(1, vec![2, 3]), (2, vec![1, 3]), (3, vec![1, 2])]);

        let (_, RoundProgress::Started(second)) = rounds.add(SHARD, request(&[2], 4)) else { panic!() };
        assert!(rounds.take_at_deadline(SHARD, first).await.is_none());
        assert_eq!(step_sizes(&rounds.take_at_deadline(SHARD, second).await.unwrap()), [(2, vec![4])]);
    }

    /// Returns the length of a round with two of its three sources, of which the second arrives after 50 ms.
    async fn incomplete_round_ms(delays_ms_max: [u16; 2]) -> u128 {
        let (rounds, start) = (OpenRounds::default(), Instant::now());
        let [first, second] = delays_ms_max.map(|delay_ms_max| AggregationRequest {
            hint: RoundHint { delay_ms_max, request_count: 2 },
            ..request(&[2], 1)
        });
        let (_, RoundProgress::Started(number)) = rounds.add(SHARD, first) else { panic!() };
        let late_source = async {
            tokio::time::sleep(Duration::from_millis(50)).await;
            rounds.add(SHARD, second)
        };
        let (round, _) = tokio::join!(rounds.take_at_deadline(SHARD, number), late_source);
        assert_eq!(step_sizes(&round.unwrap()), [(2, vec![1, 1])]);
        start.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn an_incomplete_round_lasts_as_long_as_any_source_allows_up_to_a_limit() {
        assert_eq!(incomplete_round_ms([128, 128]).await, 128);
        assert_eq!(incomplete_round_ms([128, 270]).await, 270);
        assert_eq!(incomplete_round_ms([270, 64]).await, 270);
        assert_eq!(incomplete_round_ms([128, u16::MAX]).await, 320);
    }

    #[test]
    fn a_round_ends_when_a_delivery_is_full() {
        let rounds = OpenRounds::default();
        let add = || rounds.add(SHARD, request(&[2, 3], DELIVERY_BYTES_MAX / 2)).1;
        assert!(matches!([add(), add()], [RoundProgress::Started(_), RoundProgress::Complete(_)]));
    }
}
