//! Derives a shard's ledger time from the times that its leaders propose.
//!
//! Timestamps increase along the log regardless of the leaders' clocks, so a leader whose clock was ahead
//! leaves the ledger time ahead. If ledger time then stopped until real time caught up, a five-second
//! reservation would be held for an hour. If it advanced at the rate of real time, it would stay ahead
//! forever, and statements would show the wrong hour.
//!
//! **The choice.** While ledger time is ahead, it advances at half the rate of the leaders' clocks. It
//! therefore never stops or goes backwards, and an hour of skew is recovered within two hours. A reservation
//! never expires early and is late by at most its own duration, so funds stay reserved for as long as was
//! promised.
//!
//! The last proposed time is part of the ledger's state, because elapsed time is the difference between two
//! proposals.

/// The first behaviour version with this rule. Previously, ledger time stopped until the leaders' clocks
/// caught up.
pub(super) const CLOCK_SLEW_BEHAVIOUR_MIN: u16 = 2;

/// The first behaviour version whose ledger digest excludes the time. All replicas must use the same rule, or
/// their digests differ.
pub(super) const TIME_NOT_IN_DIGEST_BEHAVIOUR_MIN: u16 = 5;

/// The state that slews ledger time. See the module documentation.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ClockSlew {
    /// The last proposed time in nanoseconds since the Unix epoch, or 0 before the first proposal.
    pub(crate) last_proposed_time_ns: u64,
}

impl ClockSlew {
    /// Returns the next ledger time, given the current ledger time `clock` and a leader's proposal.
    pub(super) fn next(&mut self, clock: u64, proposal: u64) -> u64 {
        // Elapsed time is unknown before the first proposal. A proposal that goes backwards comes from
        // another leader.
        let elapsed = if self.last_proposed_time_ns == 0 {
            0
        } else {
            proposal.saturating_sub(self.last_proposed_time_ns)
        };
        self.last_proposed_time_ns = proposal;
        proposal.max(clock.saturating_add(elapsed / 2))
    }

    /// Returns the time on a leader's clock at which ledger time, currently `clock`, reaches `target`.
    pub(super) fn wall_time_at(self, clock: u64, target: u64) -> u64 {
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
            self.last_proposed_time_ns.saturating_add(remaining.saturating_mul(2))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;
    const HOUR_NS: u64 = 3_600 * SECOND_NS;

    #[test]
    fn ledger_time_converges_without_stopping() {
        let start = 1_000 * HOUR_NS;
        let mut slew = ClockSlew::default();
        let mut clock = slew.next(start, start);
        // A node whose clock is an hour ahead is briefly the leader.
        clock = slew.next(clock, start + HOUR_NS + SECOND_NS);
        assert_eq!(clock, start + HOUR_NS + SECOND_NS);
        let mut now = start + 2 * SECOND_NS;
        clock = slew.next(clock, now);
        let reserved_at = clock;
        let expires_at = slew.wall_time_at(clock, reserved_at + 5 * SECOND_NS);
        assert_eq!(expires_at, now + 10 * SECOND_NS, "late by its own duration, not by an hour");
        while clock > now {
            now += SECOND_NS;
            let next = slew.next(clock, now);
            assert!(next > clock, "ledger time never stops");
            clock = next;
        }
        assert!(now - start < 2 * HOUR_NS + 10 * SECOND_NS, "an hour of skew is recovered within two hours");
        assert_eq!(slew.next(clock, now + SECOND_NS), now + SECOND_NS, "ledger time follows real time again");
        assert_eq!(slew.wall_time_at(now, now + SECOND_NS), now + SECOND_NS);
    }

    #[test]
    fn lagging_leader_clock_does_not_move_time_backwards() {
        let mut slew = ClockSlew::default();
        let clock = slew.next(0, 100 * SECOND_NS);
        assert_eq!(slew.next(clock, 40 * SECOND_NS), clock);
        assert_eq!(slew.next(clock, 42 * SECOND_NS), clock + SECOND_NS);
        assert_eq!(
            slew.wall_time_at(clock, clock + 90 * SECOND_NS),
            clock + 90 * SECOND_NS,
            "the clocks converge before then"
        );
    }
}
