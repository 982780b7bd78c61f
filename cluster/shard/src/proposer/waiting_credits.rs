//! Decides how long the credits of a paced round wait for those from other shards.
//!
//! All source shards send their paced requests at the same instant, but busy nodes deliver them over a longer time than a commit takes.
//! Each would then need a log entry of its own. They wait until the round is complete instead, or for as long as their sources allow.

use crate::cross_shard_transfer::steps::RoundHint;
use std::time::Duration;
use tokio::time::Instant;

/// The longest wait, whatever a source allows.
const DELAY_MAX: Duration = Duration::from_millis(128);
/// A credit belongs to the next round if it arrives this many delays after the current round's first.
const DELAYS_PER_ROUND: u32 = 3;

/// The credits in an entry batch that may wait for others.
#[derive(Clone, Copy)]
pub(super) struct WaitingCredits {
    first_queued_at: Instant,
    delay_max: Duration,
    /// The number of commands in the entry batch, and in the whole round.
    count: usize,
    expected_count: usize,
}

impl WaitingCredits {
    /// Returns `credits` with one more command.
    pub(super) fn add(credits: Option<Self>, hint: RoundHint, queued_at: Instant) -> Self {
        let none = Self { first_queued_at: queued_at, delay_max: DELAY_MAX, count: 0, expected_count: 0 };
        let credits = credits.unwrap_or(none);
        Self {
            first_queued_at: credits.first_queued_at,
            delay_max: credits.delay_max.min(Duration::from_millis(hint.delay_ms_max.into())),
            count: credits.count + 1,
            expected_count: credits.expected_count.max(hint.request_count.into()),
        }
    }

    pub(super) fn count(self) -> usize {
        self.count
    }
}

/// The credits of the current round that earlier entry batches have taken.
#[derive(Default)]
pub(super) struct CreditRoundProgress {
    /// The first credits of the round.
    first_credits: Option<WaitingCredits>,
    proposed_count: usize,
}

impl CreditRoundProgress {
    /// Returns the time until which these credits wait for others, or `None` if they complete their round.
    pub(super) fn deadline(&self, credits: WaitingCredits) -> Option<Instant> {
        let earlier_count = if self.includes(credits) { self.proposed_count } else { 0 };
        (earlier_count + credits.count < credits.expected_count)
            .then(|| credits.first_queued_at + credits.delay_max)
    }

    pub(super) fn record_proposed(&mut self, credits: WaitingCredits) {
        if !self.includes(credits) {
            *self = Self { first_credits: Some(credits), proposed_count: 0 };
        }
        self.proposed_count += credits.count;
    }

    fn includes(&self, credits: WaitingCredits) -> bool {
        self.first_credits.is_some_and(|first| {
            let round_length = first.delay_max.min(credits.delay_max) * DELAYS_PER_ROUND;
            credits.first_queued_at < first.first_queued_at + round_length
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_millis(100);

    /// Returns `count` credits of a round of five.
    fn credits(count: usize, queued_at: Instant) -> WaitingCredits {
        let hint = RoundHint { delay_ms_max: 100, request_count: 5 };
        (0..count).fold(None, |credits, _| Some(WaitingCredits::add(credits, hint, queued_at))).unwrap()
    }

    #[test]
    fn late_credits_wait_only_for_the_rest_of_their_round() {
        let (mut round, start) = (CreditRoundProgress::default(), Instant::now());
        assert_eq!(round.deadline(credits(3, start)), Some(start + DELAY));
        assert_eq!(round.deadline(credits(5, start)), None);
        round.record_proposed(credits(3, start));

        let (late, next_round) = (start + DELAY * 2, start + DELAY * 4);
        assert_eq!(round.deadline(credits(1, late)), Some(late + DELAY));
        assert_eq!(round.deadline(credits(2, late)), None);
        assert_eq!(round.deadline(credits(2, next_round)), Some(next_round + DELAY));
    }

    #[test]
    fn bulk_and_normal_rounds_do_not_count_towards_each_other() {
        let (mut round, start) = (CreditRoundProgress::default(), Instant::now());
        round.record_proposed(credits(5, start));
        let normal =
            WaitingCredits::add(None, RoundHint { delay_ms_max: 4, request_count: 5 }, start + DELAY);
        assert_eq!(round.deadline(normal), Some(start + DELAY + Duration::from_millis(4)));
        round.record_proposed(normal);
        assert_eq!(round.deadline(credits(4, start + DELAY * 2)), Some(start + DELAY * 3));
    }
}
