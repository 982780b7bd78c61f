//! Derives a shard's ledger time from the times that its leaders propose.
//!
//! Timestamps increase along the log regardless of the leaders' clocks, so a leader whose clock was ahead
//! leaves the ledger time ahead. If ledger time then stopped until real time caught up, a five-second
//! reservation would be held for an hour. If it advanced at the rate of real time, it would stay ahead
//! forever, and statements would show the wrong hour.
//!
//! **The choice.** While ledger time is ahead, it advances at half the rate of the leaders' clocks. It
//! therefore never stops or goes backwards, and an hour of skew is recovered within two hours. Slewing makes
//! no reservation expire early, and delays it by at most its own duration while the shard has a leader.
//!
//! **Forward steps.** Ledger time is never behind a proposal. If the leaders' time steps past it, open reservations
//! expire early by that difference. This happens when most clocks jump forward, or are corrected after being behind.
//!
//! The last proposed time is part of the ledger's state, because elapsed time is the difference between two
//! proposals.
//!
//! **Long gaps.** That difference is not always elapsed time. If a clock is a day behind and is then corrected, the
//! proposals look like those of a ledger that was a day ahead and then idle for a day. From behaviour version 6, a gap
//! therefore counts as at most two seconds, and the leader proposes every second while a reservation depends on it.
//! An idle ledger catches up faster than at half rate.

use fen_book::Behaviour;

/// The most that the gap between two proposals counts as elapsed time.
const PROPOSAL_GAP_NS_MAX: u64 = 2_000_000_000;

/// The first behaviour version with this rule. Previously, ledger time stopped until the leaders' clocks
/// caught up.
pub(super) const CLOCK_SLEW_BEHAVIOUR_MIN: u16 = 2;

/// The first behaviour version whose ledger digest excludes the time. All replicas must use the same rule, or
/// their digests differ.
pub(super) const TIME_NOT_IN_DIGEST_BEHAVIOUR_MIN: u16 = 5;

/// Returns the most that the gap between two proposals counts as elapsed time under a behaviour version.
pub(super) fn proposal_gap_ns_max(behaviour: Behaviour) -> u64 {
    if behaviour.limits_clock_slew_steps() { PROPOSAL_GAP_NS_MAX } else { u64::MAX }
}

/// The state that slews ledger time. See the module documentation.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ClockSlew {
    /// The last proposed time in nanoseconds since the Unix epoch, or 0 before the first proposal.
    pub(crate) last_proposed_time_ns: u64,
}

impl ClockSlew {
    /// Returns the next ledger time, given the current ledger time `clock` and a leader's proposal.
    pub(super) fn next(&mut self, clock: u64, proposal: u64, gap_ns_max: u64) -> u64 {
        // Elapsed time is unknown before the first proposal. A proposal that goes backwards comes from
        // another leader.
        let elapsed = if self.last_proposed_time_ns == 0 {
            0
        } else {
            proposal.saturating_sub(self.last_proposed_time_ns).min(gap_ns_max)
        };
        self.last_proposed_time_ns = proposal;
        proposal.max(clock.saturating_add(elapsed / 2))
    }

    /// Returns the time on a leader's clock at which ledger time, currently `clock`, reaches `target`, or an earlier
    /// time at which it needs a proposal to keep its rate.
    pub(super) fn wall_time_at(self, clock: u64, target: u64, gap_ns_max: u64) -> u64 {
        let ahead = if self.last_proposed_time_ns == 0 {
            0
        } else {
            clock.saturating_sub(self.last_proposed_time_ns)
        };
        let remaining = target.saturating_sub(clock);
        // If the clocks converge before then, ledger time equals real time.
        if remaining >= ahead {
            target
        } else {
            // Half of the longest gap leaves room for a late proposal.
            self.last_proposed_time_ns.saturating_add(remaining.saturating_mul(2).min(gap_ns_max / 2))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;
    const HOUR_NS: u64 = 3_600 * SECOND_NS;
    /// The longest gap before behaviour version 6.
    const UNLIMITED: u64 = u64::MAX;

    #[test]
    fn ledger_time_converges_without_stopping() {
        let start = 1_000 * HOUR_NS;
        let mut slew = ClockSlew::default();
        let mut clock = slew.next(start, start, UNLIMITED);
        // A node whose clock is an hour ahead is briefly the leader.
        clock = slew.next(clock, start + HOUR_NS + SECOND_NS, UNLIMITED);
        assert_eq!(clock, start + HOUR_NS + SECOND_NS);
        let mut now = start + 2 * SECOND_NS;
        clock = slew.next(clock, now, UNLIMITED);
        let reserved_at = clock;
        let expires_at = slew.wall_time_at(clock, reserved_at + 5 * SECOND_NS, UNLIMITED);
        assert_eq!(expires_at, now + 10 * SECOND_NS, "late by its own duration, not by an hour");
        while clock > now {
            now += SECOND_NS;
            let next = slew.next(clock, now, UNLIMITED);
            assert!(next > clock, "ledger time never stops");
            clock = next;
        }
        assert!(now - start < 2 * HOUR_NS + 10 * SECOND_NS, "an hour of skew is recovered within two hours");
        assert_eq!(
            slew.next(clock, now + SECOND_NS, UNLIMITED),
            now + SECOND_NS,
            "ledger time follows real time again"
        );
        assert_eq!(slew.wall_time_at(now, now + SECOND_NS, UNLIMITED), now + SECOND_NS);
    }

    #[test]
    fn corrected_clock_does_not_push_ledger_time_ahead() {
        let start = 1_000 * HOUR_NS;
        for (behaviour, ahead) in [(Behaviour::new(5), 12 * HOUR_NS), (Behaviour::new(6), SECOND_NS)] {
            let (mut slew, gap_ns_max) = (ClockSlew::default(), proposal_gap_ns_max(behaviour));
            let proposals = [start, start - 24 * HOUR_NS, start];
            let clock = proposals.into_iter().fold(0, |clock, time| slew.next(clock, time, gap_ns_max));
            assert_eq!(clock - start, ahead);
        }
    }

    #[test]
    fn idle_ledger_that_is_ahead_expires_a_reservation_at_half_rate() {
        let start = 1_000 * HOUR_NS;
        let mut slew = ClockSlew { last_proposed_time_ns: start };
        let (mut now, mut clock) = (start, start + HOUR_NS);
        let expires_at = clock + 60 * SECOND_NS;
        while clock < expires_at {
            now = slew.wall_time_at(clock, expires_at, PROPOSAL_GAP_NS_MAX);
            clock = slew.next(clock, now, PROPOSAL_GAP_NS_MAX);
        }
        assert_eq!(now - start, 120 * SECOND_NS);
    }

    #[test]
    fn lagging_leader_clock_does_not_move_time_backwards() {
        let mut slew = ClockSlew::default();
        let clock = slew.next(0, 100 * SECOND_NS, UNLIMITED);
        assert_eq!(slew.next(clock, 40 * SECOND_NS, UNLIMITED), clock);
        assert_eq!(slew.next(clock, 42 * SECOND_NS, UNLIMITED), clock + SECOND_NS);
        assert_eq!(
            slew.wall_time_at(clock, clock + 90 * SECOND_NS, UNLIMITED),
            clock + 90 * SECOND_NS,
            "the clocks converge before then"
        );
    }
}
