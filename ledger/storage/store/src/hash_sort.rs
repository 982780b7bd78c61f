//! Sorts index entries whose upper bits are a hash, in linear time.
//!
//! Two passes of a radix sort order the entries by their first 22 bits. Few entries share those, unless they have
//! the same key, and a comparison sort finishes the groups that do.

const RADIX_DIGIT_BITS: u32 = 11;
const RADIX: usize = 1 << RADIX_DIGIT_BITS;
/// The number of lower bits that the radix sort ignores.
const UNSORTED_LOW_BITS: u32 = u64::BITS - 2 * RADIX_DIGIT_BITS;

/// Sorts any values in ascending order, and is fastest if their upper bits are uniformly distributed.
pub fn sort_hashes(values: &mut [u64]) {
    if values.len() < RADIX {
        return values.sort_unstable();
    }
    let mut scratch = vec![0; values.len()];
    distribute_by_digit(values, &mut scratch, UNSORTED_LOW_BITS);
    distribute_by_digit(&scratch, values, UNSORTED_LOW_BITS + RADIX_DIGIT_BITS);
    let mut next = 1;
    while next < values.len() {
        if values[next - 1] > values[next] {
            let is_in_group =
                |value: &&u64| **value >> UNSORTED_LOW_BITS == values[next] >> UNSORTED_LOW_BITS;
            let start = next - values[..next].iter().rev().take_while(is_in_group).count();
            next += values[next..].iter().take_while(is_in_group).count();
            values[start..next].sort_unstable();
        }
        next += 1;
    }
}

/// Copies the values in the order of one digit, keeping the order of those with equal digits.
fn distribute_by_digit(source: &[u64], target: &mut [u64], shift: u32) {
    let digit = |value: &u64| usize::try_from(value >> shift & ((1 << RADIX_DIGIT_BITS) - 1)).unwrap_or(0);
    let mut positions = vec![0_usize; RADIX];
    for value in source {
        positions[digit(value)] += 1;
    }
    let mut total = 0;
    for position in &mut positions {
        total += std::mem::replace(position, total);
    }
    for value in source {
        let position = &mut positions[digit(value)];
        target[*position] = *value;
        *position += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_equals_that_of_a_comparison_sort() {
        for (count, keys, shift) in
            [(0, 1, 0), (9, 9, 0), (5_000, 3, 0), (20_000, 20_000, 0), (5_000, 900, 18)]
        {
            let hash = |key: u64| key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> shift;
            let mut values: Vec<u64> = (0..count).rev().map(|number| hash(number % keys) ^ number).collect();
            let mut expected = values.clone();
            expected.sort_unstable();
            sort_hashes(&mut values);
            assert_eq!(values, expected);
        }
    }
}
