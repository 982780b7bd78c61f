//! A blocked Bloom filter. Each fingerprint maps to one 64-byte line and sets one bit in each of its eight
//! words.
//!
//! At 12 bits per key, the false positive rate is about 1 in 200. A probe costs one cache miss, and the
//! probes of a batch are independent, so the CPU overlaps them.

use super::key::{FINGERPRINT_BITS, IndexKey};
use crate::segment::high_half;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The number of bits per key.
const BLOOM_BITS_PER_KEY: u64 = 12;
/// The size of a line, in bytes.
pub(crate) const CACHE_LINE_BYTES: usize = 64;

/// The number of lines prefetched together. They stay in the L1 cache until they are tested.
const CACHE_LINES_PER_PREFETCH: usize = 128;

/// One cache line.
#[derive(Clone, Copy, Default, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C, align(64))]
struct FilterCacheLine {
    words: [u64; 8],
}

const _: () = assert!(size_of::<FilterCacheLine>() == CACHE_LINE_BYTES);

/// A blocked Bloom filter. See the module documentation.
pub(crate) struct RunBloomFilter {
    cache_lines: Vec<FilterCacheLine>,
}

/// Derives a fingerprint's bit positions within its line, using 6 bits per word.
#[inline]
fn bit_positions(fingerprint: u64) -> u64 {
    let mixed = fingerprint.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    (mixed ^ (mixed >> 32)).wrapping_mul(0xff51_afd7_ed55_8ccd)
}

#[inline]
fn cache_line_mask(fingerprint: u64) -> FilterCacheLine {
    let bits = bit_positions(fingerprint);
    let mut line = FilterCacheLine::default();
    for (index, word) in (0u32..).zip(&mut line.words) {
        *word = 1 << (bits >> (16 + 6 * index) & 63);
    }
    line
}

impl RunBloomFilter {
    /// Creates an empty filter sized for `count` keys.
    pub(crate) fn sized_for_keys(count: u64) -> Self {
        Self::zeroed(cache_lines_for_keys(count))
    }

    fn zeroed(lines: usize) -> Self {
        Self { cache_lines: vec![FilterCacheLine::default(); lines.max(1)] }
    }

    /// Creates a filter of `bytes` bytes and fills it using `read`.
    pub(crate) fn read_with<E>(
        bytes: usize,
        read: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<Self, E> {
        let mut filter = Self::zeroed(bytes / CACHE_LINE_BYTES);
        read(filter.cache_lines.as_mut_slice().as_mut_bytes())?;
        Ok(filter)
    }

    /// Returns all lines as bytes.
    pub(crate) fn bytes(&self) -> &[u8] {
        self.cache_lines.as_slice().as_bytes()
    }

    /// Returns the line index of a fingerprint. It increases with the fingerprint, so a run, which is written
    /// in fingerprint order, fills its filter sequentially.
    #[inline]
    fn cache_line_index(&self, fingerprint: u64) -> usize {
        let choice = fingerprint << (64 - FINGERPRINT_BITS);
        let count = self.cache_lines.len() as u64;
        usize::try_from(high_half(u128::from(choice) * u128::from(count))).unwrap_or(0)
    }

    /// Adds a fingerprint.
    #[inline]
    pub(crate) fn insert(&mut self, fingerprint: u64) {
        let cache_line_index = self.cache_line_index(fingerprint);
        for (word, bit) in
            self.cache_lines[cache_line_index].words.iter_mut().zip(cache_line_mask(fingerprint).words)
        {
            *word |= bit;
        }
    }

    /// Returns whether a fingerprint may have been added. `false` is definitive.
    #[inline]
    pub(crate) fn may_contain(&self, fingerprint: u64) -> bool {
        let line = &self.cache_lines[self.cache_line_index(fingerprint)];
        // Test all eight words without branching, since most probes fail at an unpredictable word.
        let missing = line
            .words
            .iter()
            .zip(cache_line_mask(fingerprint).words)
            .fold(0, |missing, (word, bit)| missing | (!word & bit));
        missing == 0
    }

    /// Retains the indices whose keys may have been added.
    ///
    /// A group's lines are prefetched before any is tested, so that the memory accesses overlap.
    pub(crate) fn retain_candidates(&self, keys: &[IndexKey], indices: &mut Vec<usize>) {
        let mut retained = 0;
        for begin in (0..indices.len()).step_by(CACHE_LINES_PER_PREFETCH) {
            let end = indices.len().min(begin + CACHE_LINES_PER_PREFETCH);
            let group = indices[begin..end].iter();
            let lines = group.map(|key_index| {
                self.cache_lines[self.cache_line_index(keys[*key_index].fingerprint())].words[0]
            });
            core::hint::black_box(lines.fold(0, |seen, word| seen ^ word));
            for position in begin..end {
                // Avoid a branch, since it is unpredictable whether a key passes.
                indices[retained] = indices[position];
                retained += usize::from(self.may_contain(keys[indices[position]].fingerprint()));
            }
        }
        indices.truncate(retained);
    }
}

/// Returns the number of lines for `count` keys.
pub(crate) fn cache_lines_for_keys(count: u64) -> usize {
    usize::try_from((count * BLOOM_BITS_PER_KEY).div_ceil(512)).unwrap_or(usize::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_false_negatives_and_few_false_positives() {
        let mut filter = RunBloomFilter::sized_for_keys(100_000);
        let fingerprint = |n: u64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24;
        (0..100_000).for_each(|n| filter.insert(fingerprint(n)));
        assert!((0..100_000).all(|n| filter.may_contain(fingerprint(n))));
        let false_positives = (100_000..200_000).filter(|n| filter.may_contain(fingerprint(*n))).count();
        assert!(false_positives < 1_000, "{false_positives} of 100,000 absent keys pass");
        filter.insert(u64::MAX);
        assert!(filter.may_contain(u64::MAX), "a forged run may contain fingerprints of any width");
    }
}
