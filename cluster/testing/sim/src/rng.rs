//! A seeded random number generator (`SplitMix64`) that yields the same sequence on every machine.

use std::time::Duration;

pub(crate) const SPLITMIX_INCREMENT: u64 = 0x9E37_79B9_7F4A_7C15;

pub(crate) fn splitmix64(state: u64) -> u64 {
    let mut mix = state.wrapping_add(SPLITMIX_INCREMENT);
    mix = (mix ^ (mix >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mix = (mix ^ (mix >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mix ^ (mix >> 31)
}

/// A deterministic random number generator. See the module documentation.
pub struct Rng(u64);

impl Rng {
    /// Creates an independent generator for one purpose, so that extra draws for one purpose do not affect
    /// another.
    pub fn new(seed: u64, purpose: &str) -> Self {
        let purpose = crc32c::crc32c(purpose.as_bytes());
        Self(splitmix64(seed ^ u64::from(purpose).rotate_left(32)))
    }

    /// Returns a random `u64`.
    pub fn next_u64(&mut self) -> u64 {
        let state = self.0;
        self.0 = self.0.wrapping_add(SPLITMIX_INCREMENT);
        splitmix64(state)
    }

    /// Returns a number in `0..limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.next_u64() % limit.max(1)
    }

    /// Returns a number in `from..=to`.
    pub fn between(&mut self, from: u64, to: u64) -> u64 {
        from + self.below(to - from + 1)
    }

    /// Returns a random index into a collection of the given length.
    pub fn random_index(&mut self, length: usize) -> usize {
        let value = self.below(length as u64);
        usize::try_from(value).expect("a number below a usize length fits in usize")
    }

    /// Returns `true` with the given probability, in parts per million.
    pub fn chance(&mut self, probability_ppm: u64) -> bool {
        probability_ppm > 0 && self.below(1_000_000) < probability_ppm
    }

    /// Returns a random duration of `from_ms..=to_ms` milliseconds.
    pub fn random_duration(&mut self, from_ms: u64, to_ms: u64) -> Duration {
        Duration::from_millis(self.between(from_ms, to_ms))
    }
}
