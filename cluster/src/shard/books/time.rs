//! Which time a shard's books have, from what its leaders propose.
//!
//! Stamps rise along the log whatever the leaders' clocks say, so a leader whose clock was ahead leaves its time to the books. What
//! then? If the books waited until real time has come so far, a reservation of five seconds would be held for an hour. If they
//! went on as fast as real time, they would be ahead for ever, and statements would name the wrong hour.
//!
//! **The choice.** While the books are ahead, their time goes half as fast as the leaders' clocks. So it never stands still and never
//! goes back, an hour is made up for within two, and a reservation lapses late, by its own length at most, and never early: the one who
//! reserved money keeps it for as long as he was promised.
//!
//! The time that was proposed last is state of the books, since it takes two proposals to know how much time has passed.

/// The behaviour from which on this holds; before, time stood still until the leaders' clocks had come so far.
pub(super) const SINCE: u16 = 2;

/// The behaviour from which on the digest of the books leaves their time out. All members have to know it, or their digests differ.
pub(super) const NOT_IN_DIGEST_SINCE: u16 = 5;

/// See the module.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ClockSlew {
    /// What was proposed last, in nanoseconds since 1970; nought before the first.
    pub(crate) proposed: u64,
}

impl ClockSlew {
    /// The books' next time, where they have `clock` and a leader proposes its own.
    pub(super) fn next(&mut self, clock: u64, proposal: u64) -> u64 {
        // Before the first proposal nobody knows how much time has passed. One that goes back is another leader's.
        let elapsed = if self.proposed == 0 { 0 } else { proposal.saturating_sub(self.proposed) };
        self.proposed = proposal;
        proposal.max(clock.saturating_add(elapsed / 2))
    }

    /// What a leader's clock shows when the books, which have `clock` now, come to `then`.
    pub(super) fn wall_time_at(self, clock: u64, target: u64) -> u64 {
        let ahead = if self.proposed == 0 { 0 } else { clock.saturating_sub(self.proposed) };
        let remaining = target.saturating_sub(clock);
        // Where they meet before, time goes on as it does everywhere.
        if remaining >= ahead { target } else { self.proposed.saturating_add(remaining.saturating_mul(2)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;
    const HOUR: u64 = 3_600 * SECOND;

    #[test]
    fn ledger_time_converges_without_stopping() {
        let start = 1_000 * HOUR;
        let mut slew = ClockSlew::default();
        let mut clock = slew.next(start, start);
        // For a moment somebody leads whose clock is an hour ahead.
        clock = slew.next(clock, start + HOUR + SECOND);
        assert_eq!(clock, start + HOUR + SECOND);
        let mut now = start + 2 * SECOND;
        clock = slew.next(clock, now);
        let reserved_at = clock;
        let expires_at = slew.wall_time_at(clock, reserved_at + 5 * SECOND);
        assert_eq!(expires_at, now + 10 * SECOND, "late by its own length, and not by an hour");
        while clock > now {
            now += SECOND;
            let next = slew.next(clock, now);
            assert!(next > clock, "it never stands still");
            clock = next;
        }
        assert!(now - start < 2 * HOUR + 10 * SECOND, "an hour is made up for within two");
        assert_eq!(slew.next(clock, now + SECOND), now + SECOND, "from then on it is real time");
        assert_eq!(slew.wall_time_at(now, now + SECOND), now + SECOND);
    }

    #[test]
    fn lagging_leader_clock_does_not_move_time_backwards() {
        let mut slew = ClockSlew::default();
        let clock = slew.next(0, 100 * SECOND);
        assert_eq!(slew.next(clock, 40 * SECOND), clock);
        assert_eq!(slew.next(clock, 42 * SECOND), clock + SECOND);
        assert_eq!(slew.wall_time_at(clock, clock + 90 * SECOND), clock + 90 * SECOND, "met before then");
    }
}
