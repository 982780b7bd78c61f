//! Numbers from a seed, the same on every machine (`SplitMix64`).

use std::time::Duration;

pub(crate) const STEP: u64 = 0x9E37_79B9_7F4A_7C15;

pub(crate) fn mix(state: u64) -> u64 {
    let mut mix = state.wrapping_add(STEP);
    mix = (mix ^ (mix >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mix = (mix ^ (mix >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mix ^ (mix >> 31)
}

/// See the module.
pub struct Rng(u64);

impl Rng {
    /// One purpose, one set of dice: what one draws more does not change what another draws.
    pub fn new(seed: u64, purpose: &str) -> Self {
        let purpose = crc32c::crc32c(purpose.as_bytes());
        Self(mix(seed ^ u64::from(purpose).rotate_left(32)))
    }

    /// Any number.
    pub fn next_u64(&mut self) -> u64 {
        let state = self.0;
        self.0 = self.0.wrapping_add(STEP);
        mix(state)
    }

    /// From zero to before the limit.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.next_u64() % limit.max(1)
    }

    /// From the first to the second, both included.
    pub fn between(&mut self, from: u64, to: u64) -> u64 {
        from + self.below(to - from + 1)
    }

    /// An index into something of that length.
    pub fn index(&mut self, length: usize) -> usize {
        let value = self.below(length as u64);
        usize::try_from(value).expect("an index was drawn below a length")
    }

    /// So many times in a million.
    pub fn chance(&mut self, probability_ppm: u64) -> bool {
        probability_ppm > 0 && self.below(1_000_000) < probability_ppm
    }

    /// Milliseconds from the first to the second.
    pub fn delay(&mut self, from_ms: u64, to_ms: u64) -> Duration {
        Duration::from_millis(self.between(from_ms, to_ms))
    }
}
