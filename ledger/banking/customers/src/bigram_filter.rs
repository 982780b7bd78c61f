//! A bigram filter that finds, from a few bits per customer, the customers whose names may contain a
//! substring.
//!
//! Each pair of adjacent characters is hashed into one of 128 columns, and a customer has a bit set in the
//! column of each pair in their names. A name containing `wei` sets the bits of `we` and `ei`. A search reads
//! only the names of customers who have all of the query's bits.
//!
//! **Limits.** The filter can return false positives. A single letter from `a` to `z` has no column, because
//! it occurs in most names.

/// Number of columns, each shared by several bigrams: 16 bytes per customer.
const BIGRAM_COLUMN_COUNT: usize = 128;
/// Number of words, of 64 customers each, per column and block. Together they fill one CPU cache line.
const BITMAP_WORDS_PER_COLUMN: usize = 8;
const WORD_BITS: usize = 64;

/// The bits of a block's customers in one column.
#[derive(Clone, Copy)]
#[repr(align(64))]
struct BigramColumnBitmap([u64; BITMAP_WORDS_PER_COLUMN]);

/// Returns the distinct columns of the bigrams in `text`.
pub(crate) fn bigram_columns(text: &str) -> Vec<usize> {
    let column = |first: char, second: char| {
        let pair = u64::from(u32::from(first)) << 32 | u64::from(u32::from(second));
        let hash = (pair ^ pair >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 57;
        usize::try_from(hash).unwrap_or(0) % BIGRAM_COLUMN_COUNT
    };
    let is_rare = |character: &char| !character.is_ascii_lowercase() && *character != '\n';
    let unigrams = text.chars().filter(is_rare).map(|character| column('\0', character));
    let bigrams = text.chars().zip(text.chars().skip(1)).map(|(first, second)| column(first, second));
    let mut columns: Vec<usize> = unigrams.chain(bigrams).collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}

/// The bigram filter; see the module documentation. Customers are identified by increasing indices.
#[derive(Default)]
pub(crate) struct BigramFilter(Vec<Box<[BigramColumnBitmap; BIGRAM_COLUMN_COUNT]>>);

impl BigramFilter {
    /// Adds a customer with the given names.
    pub(crate) fn add_customer(&mut self, index: usize, names: &str) {
        let (block, word, bit) = (
            index / (BITMAP_WORDS_PER_COLUMN * WORD_BITS),
            index / WORD_BITS % BITMAP_WORDS_PER_COLUMN,
            index % WORD_BITS,
        );
        while self.0.len() <= block {
            self.0.push(Box::new([BigramColumnBitmap([0; BITMAP_WORDS_PER_COLUMN]); BIGRAM_COLUMN_COUNT]));
        }
        for column in bigram_columns(names) {
            self.0[block][column].0[word] |= 1 << bit;
        }
    }

    /// Removes the customer at this index from the filter.
    pub(crate) fn remove(&mut self, index: usize) {
        if let Some(block) = self.0.get_mut(index / (BITMAP_WORDS_PER_COLUMN * WORD_BITS)) {
            for column in block.iter_mut() {
                column.0[index / WORD_BITS % BITMAP_WORDS_PER_COLUMN] &= !(1 << (index % WORD_BITS));
            }
        }
    }

    /// Returns the indices of all customers that have a bit in every given column. With no columns, returns
    /// every index of each block.
    pub(crate) fn candidates(&self, columns: &[usize]) -> impl Iterator<Item = usize> {
        self.0.iter().enumerate().flat_map(move |(block_index, block)| {
            let mut intersection = [u64::MAX; BITMAP_WORDS_PER_COLUMN];
            for column in columns {
                intersection
                    .iter_mut()
                    .zip(block[*column].0)
                    .for_each(|(intersection, bits)| *intersection &= bits);
            }
            let indices = move |(word, bits): (usize, u64)| {
                let first = (block_index * BITMAP_WORDS_PER_COLUMN + word) * WORD_BITS;
                set_bits(bits).map(move |bit| first + bit)
            };
            intersection.into_iter().enumerate().flat_map(indices)
        })
    }
}

/// Returns the positions of the set bits.
fn set_bits(bits: u64) -> impl Iterator<Item = usize> {
    let without_lowest = |bits: &u64| Some(bits & (bits - 1)).filter(|rest| *rest != 0);
    let remaining = std::iter::successors(Some(bits).filter(|bits| *bits != 0), without_lowest);
    remaining.map(|bits| usize::try_from(bits.trailing_zeros()).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_has_no_false_negatives() {
        let names = ["\nwangwei\n", "\n王伟\nwangwei\n", "\nannamüller\n", "\n李\n"];
        let mut filter = BigramFilter::default();
        for index in 0..2_000 {
            filter.add_customer(index, names[index % names.len()]);
        }
        filter.remove(1_001);
        for part in ["wei", "\nwang", "伟", "王伟", "ü", "li", "w", "\n李\n"] {
            let found: Vec<usize> = filter.candidates(&bigram_columns(part)).collect();
            for index in 0..2_000 {
                let is_match = names[index % names.len()].contains(part) && index != 1_001;
                assert!(!is_match || found.binary_search(&index).is_ok(), "{part:?} {index}");
            }
        }
        let candidate_count = filter.candidates(&bigram_columns("müller")).count();
        assert_eq!(candidate_count, 500, "the other names lack these bits");
    }
}
