//! Compresses a command's 128-byte records by omitting the bytes that all of them share.
//!
//! The records of a batch mostly have the same ledger and flags, small amounts, no pending id, and ids with a common
//! prefix. Omitting those bytes halves what is replicated and logged, at a few nanoseconds per record. A
//! general-purpose compressor takes ten times as long, because the rest is random.
//!
//! ```text
//! first record   unchanged                                                              128 bytes
//! layout         for each 8-byte word of a record: first varying byte << 4 | their number   16 bytes
//! records        for each record and word: those bytes, XORed with the first record's
//! remainder      the bytes after the last complete record, then 8 zeros
//! ```
//!
//! **Invariant.** A compressed body starts with the same 128 bytes as the original.

use bytes::{BufMut, BytesMut};
use fen_api::records::RECORD_BYTES;

const WORD_BYTES: usize = 8;
const RECORD_WORDS: usize = RECORD_BYTES / WORD_BYTES;
const COMPRESSED_HEADER_BYTES: usize = RECORD_BYTES + RECORD_WORDS;
/// Smaller bodies fit into one disk block and a few packets anyway.
const COMPRESSIBLE_RECORDS_MIN: usize = 32;

type Record = [u8; RECORD_BYTES];
type RecordWords = [u64; RECORD_WORDS];

/// The bytes of one word that differ between records.
#[derive(Clone, Copy)]
struct VaryingBytes {
    word_index: usize,
    shift_bits: u32,
    mask: u64,
    /// The position of these bytes in a compressed record.
    compressed_offset: usize,
}

/// The layout of the compressed records.
struct RecordLayout {
    varying_bytes: Vec<VaryingBytes>,
    compressed_record_bytes: usize,
}

impl RecordLayout {
    /// Returns `None` if a range exceeds its word.
    fn decode(ranges: &[u8; RECORD_WORDS]) -> Option<Self> {
        let mut layout = Self { varying_bytes: Vec::with_capacity(RECORD_WORDS), compressed_record_bytes: 0 };
        for (word_index, range) in ranges.iter().enumerate().filter(|(_, range)| **range != 0) {
            let (first, count) = (range >> 4, range & 15);
            if count == 0 || usize::from(first + count) > WORD_BYTES {
                return None;
            }
            let (shift_bits, mask) = (8 * u32::from(first), u64::MAX >> (64 - 8 * count));
            layout.varying_bytes.push(VaryingBytes {
                word_index,
                shift_bits,
                mask,
                compressed_offset: layout.compressed_record_bytes,
            });
            layout.compressed_record_bytes += usize::from(count);
        }
        Some(layout)
    }

    fn compressed_size_bytes(&self, original_bytes: usize) -> usize {
        let (records, remainder) = (original_bytes / RECORD_BYTES, original_bytes % RECORD_BYTES);
        COMPRESSED_HEADER_BYTES + records * self.compressed_record_bytes + remainder + WORD_BYTES
    }
}

#[inline]
fn word_at(record: &Record, word: usize) -> u64 {
    u64::from_le_bytes(record.as_chunks().0[word % RECORD_WORDS])
}

fn words_of(record: &Record) -> RecordWords {
    std::array::from_fn(|word| word_at(record, word))
}

/// Returns, for each word, the range of bytes in which a record differs from the first.
fn varying_ranges(first: &RecordWords, records: &[Record]) -> [u8; RECORD_WORDS] {
    let mut differences: RecordWords = [0; RECORD_WORDS];
    for record in records {
        for (word, difference) in differences.iter_mut().enumerate() {
            *difference |= word_at(record, word) ^ first[word];
        }
    }
    differences.map(|bits| {
        let (first, end) = (bits.trailing_zeros() / 8, 8 - bits.leading_zeros() / 8);
        if bits == 0 { 0 } else { (first << 4 | (end - first)).to_le_bytes()[0] }
    })
}

/// Appends the compressed body and returns `true`, unless that would save less than a quarter.
pub(super) fn append_compressed(body: &[u8], out: &mut BytesMut) -> bool {
    let (records, remainder) = body.as_chunks::<RECORD_BYTES>();
    if records.len() < COMPRESSIBLE_RECORDS_MIN {
        return false;
    }
    let first = words_of(&records[0]);
    let ranges = varying_ranges(&first, records);
    let layout = RecordLayout::decode(&ranges).expect("a range of differing bytes is within its word");
    let compressed_bytes = layout.compressed_size_bytes(body.len());
    if compressed_bytes > body.len() / 4 * 3 {
        return false;
    }
    out.reserve(compressed_bytes + 2 * WORD_BYTES);
    out.put_slice(&records[0]);
    out.put_slice(&ranges);
    // Each write copies a whole word. Writes are in ascending order, so each overwrites the unused bytes of the
    // previous one.
    let mut compressed = [0; RECORD_BYTES + WORD_BYTES];
    for record in records {
        for field in &layout.varying_bytes {
            let varying = (word_at(record, field.word_index) ^ first[field.word_index % RECORD_WORDS])
                >> field.shift_bits;
            compressed[field.compressed_offset % RECORD_BYTES..][..WORD_BYTES]
                .copy_from_slice(&varying.to_le_bytes());
        }
        out.extend_from_slice(&compressed[..layout.compressed_record_bytes]);
    }
    out.put_slice(remainder);
    out.put_bytes(0, WORD_BYTES);
    true
}

/// Restores a body of `body_bytes`, of which the first `prefix_bytes` are not compressed. Returns `None` if the stored bytes do not
/// describe one.
pub(super) fn decompress(stored: &[u8], prefix_bytes: usize, body_bytes: usize) -> Option<Vec<u8>> {
    let (prefix, compressed) = stored.split_at_checked(prefix_bytes)?;
    let original_bytes = body_bytes.checked_sub(prefix_bytes)?;
    let (first, rest) = compressed.split_first_chunk::<RECORD_BYTES>()?;
    let (ranges, mut rest) = rest.split_first_chunk::<RECORD_WORDS>()?;
    let layout = RecordLayout::decode(ranges)?;
    if layout.compressed_size_bytes(original_bytes) != compressed.len() {
        return None;
    }
    let (first_words, mut body) = (words_of(first), Vec::with_capacity(body_bytes));
    body.extend_from_slice(prefix);
    for _ in 0..original_bytes / RECORD_BYTES {
        let start = body.len();
        body.extend_from_slice(first);
        let (words, _) = body[start..].first_chunk_mut::<RECORD_BYTES>()?.as_chunks_mut::<WORD_BYTES>();
        for field in &layout.varying_bytes {
            let varying =
                u64::from_le_bytes(*rest.get(field.compressed_offset..)?.first_chunk()?) & field.mask;
            let word = field.word_index % RECORD_WORDS;
            words[word] = (first_words[word] ^ varying << field.shift_bits).to_le_bytes();
        }
        rest = &rest[layout.compressed_record_bytes..];
    }
    body.extend_from_slice(&rest[..original_bytes % RECORD_BYTES]);
    Some(body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::slots::hash_of;

    fn pseudo_random_from_seed(seed: usize) -> usize {
        hash_of(seed as u128) as usize
    }

    /// Returns records in which a random set of byte positions varies.
    fn sample_body(seed: usize) -> Vec<u8> {
        let length = (COMPRESSIBLE_RECORDS_MIN + seed % 9) * RECORD_BYTES + seed % 3 * 47;
        let byte = |index: usize| {
            let column = seed << 8 | (index % RECORD_BYTES);
            let varies = pseudo_random_from_seed(column) % 64 < seed % 40;
            pseudo_random_from_seed(if varies { column << 16 | index } else { !column }).to_le_bytes()[0]
        };
        (0..length).map(byte).collect()
    }

    #[test]
    fn any_set_of_varying_bytes_round_trips() {
        let mut compressed_count = 0;
        for seed in 0..400 {
            let (body, mut out) = (sample_body(seed), BytesMut::new());
            if !append_compressed(&body, &mut out) {
                assert!(out.is_empty(), "seed {seed}");
                continue;
            }
            compressed_count += 1;
            assert!(out.len() <= body.len() / 4 * 3, "seed {seed}");
            assert_eq!(out[..RECORD_BYTES], body[..RECORD_BYTES], "seed {seed}");
            assert_eq!(decompress(&out, 0, body.len()), Some(body), "seed {seed}");
        }
        assert!((100..400).contains(&compressed_count), "{compressed_count}");
    }

    /// The format must not change, because existing logs and archives contain it.
    #[test]
    fn format_is_stable() {
        let mut body = vec![7; COMPRESSIBLE_RECORDS_MIN * RECORD_BYTES + 1];
        (body[RECORD_BYTES + 9], body[RECORD_BYTES + 11]) = (6, 4);
        let mut expected = vec![7; RECORD_BYTES];
        expected.extend([0, 0x13].into_iter().chain([0; 14]));
        expected.extend([0, 0, 0, 1, 0, 3].into_iter().chain([0; 3 * (COMPRESSIBLE_RECORDS_MIN - 2)]));
        expected.extend([7].into_iter().chain([0; 8]));
        let mut out = BytesMut::new();
        assert!(append_compressed(&body, &mut out));
        assert_eq!(out[..], expected[..]);
    }

    #[test]
    fn corrupt_layouts_and_lengths_are_rejected() {
        let (body, mut out) = (sample_body(5), BytesMut::new());
        assert!(append_compressed(&body, &mut out));
        for length in 0..out.len() {
            assert_eq!(decompress(&out[..length], 0, body.len()), None);
        }
        assert_eq!(decompress(&out, 0, body.len() + 1), None);
        for range in 0..=u8::MAX {
            let mut changed = out.clone();
            changed[COMPRESSED_HEADER_BYTES - 1] = range;
            assert!(decompress(&changed, 0, body.len()).is_none_or(|other| other.len() == body.len()));
        }
    }
}
