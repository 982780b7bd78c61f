//! The column-packed form of a page, which checkpoints use for the largest tables.
//!
//! Any record can be read from this form without unpacking the others. A restart therefore keeps such pages as they
//! were stored, at about a fifth of their size, and unpacks each one when it is first borrowed from or written. Most
//! pages of loan history never are.
//!
//! | bytes | content |
//! |---|---|
//! | 1 | zero, which no LZ4 block starts with |
//! | 2 | the record size, little-endian |
//! | record size | the minimum of each 32-bit column |
//! | record size / 4 | the width of each column in bits |
//! | the rest | each record's differences from the minimums, lowest bit first, and 8 bytes of padding |

use super::PAGE_BYTES;
use crate::packed::PackedRows;

const FORMAT_MARKER: u8 = 0;

/// A page that is larger than this when packed is left to a general compressor.
const STORED_BYTES_MAX: usize = PAGE_BYTES / 4 * 3;

/// A page in the column-packed form. See the module documentation.
pub struct ColumnPage(pub(super) PackedRows);

/// A page as it is read from a checkpoint.
pub enum LoadedPage<'a> {
    /// A loaded page in the plain form: its [`PAGE_BYTES`] bytes.
    Plain(&'a [u8]),
    /// A loaded page that is still in the column-packed form in which it was stored.
    Columns(ColumnPage),
}

impl ColumnPage {
    /// Returns the stored form of a page of records. Returns `None` if that saves less than a quarter, or if the bytes
    /// after the last whole record are not zero.
    ///
    /// # Panics
    /// Panics if `page` is not [`PAGE_BYTES`] long, or `record_bytes` is not a positive multiple of 4.
    pub fn encode(page: &[u8], record_bytes: u16) -> Option<Vec<u8>> {
        assert!(page.len() == PAGE_BYTES, "a page must be {PAGE_BYTES} bytes");
        let padding = page.chunks_exact(usize::from(record_bytes)).remainder();
        let mut stored = vec![FORMAT_MARKER];
        stored.extend_from_slice(&record_bytes.to_le_bytes());
        PackedRows::pack(page, usize::from(record_bytes)).encode(&mut stored);
        (stored.len() <= STORED_BYTES_MAX && padding.iter().all(|byte| *byte == 0)).then_some(stored)
    }

    /// Returns whether a compressed page is in this form rather than LZ4.
    pub fn is_column_encoded(stored: &[u8]) -> bool {
        stored.first() == Some(&FORMAT_MARKER)
    }

    /// Reads the stored form. Returns `None` if it is malformed.
    pub fn decode(stored: &[u8]) -> Option<Self> {
        let [FORMAT_MARKER, low, high, rows @ ..] = stored else { return None };
        let record_bytes = usize::from(u16::from_le_bytes([*low, *high]));
        PackedRows::decode(rows, record_bytes, PAGE_BYTES.checked_div(record_bytes)?).map(Self)
    }

    /// Writes the page's plain form.
    ///
    /// # Panics
    /// Panics if `page` is not [`PAGE_BYTES`] long.
    pub fn unpack_into(&self, page: &mut [u8]) {
        assert!(page.len() == PAGE_BYTES, "a page must be {PAGE_BYTES} bytes");
        self.0.read_all(page);
        page.chunks_exact_mut(self.0.row_bytes()).into_remainder().fill(0);
    }

    /// Returns the page's plain form.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut page = vec![0; PAGE_BYTES];
        self.unpack_into(&mut page);
        page
    }
}

#[cfg(test)]
#[allow(clippy::arithmetic_side_effects, reason = "tests only use small numbers")]
mod tests {
    use super::*;
    use crate::pages::page_bytes;
    use crate::slots::hash_of;
    use proptest::collection::vec;
    use proptest::prelude::*;

    /// The expected bytes are derived by hand from the table in the module documentation.
    #[test]
    fn column_encoding_is_stable() {
        let records: Vec<[u32; 2]> = (0..8_192).map(|number| [0x0102_0304, 10 + number % 4]).collect();
        let header = [0, 8, 0, 4, 3, 2, 1, 10, 0, 0, 0, 0, 2];
        let expected = [&header[..], &[0b1110_0100; 2_048], &[0; 8]].concat();
        assert_eq!(ColumnPage::encode(&page_bytes(&records), 8).unwrap(), expected);
    }

    #[test]
    fn random_records_and_nonzero_padding_are_not_packed() {
        let random: Vec<u32> = (0..16_384).map(hash_of).collect();
        assert!(ColumnPage::encode(&page_bytes(&random), 128).is_none());
        let mut page = vec![0; PAGE_BYTES];
        assert!(ColumnPage::encode(&page, 96).is_some());
        page[PAGE_BYTES - 1] = 1;
        assert!(ColumnPage::encode(&page, 96).is_none());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn pages_round_trip(columns in vec((any::<u32>(), 0..22_u32), 1..40), seed in any::<u64>()) {
            let rows = PAGE_BYTES / 4 / columns.len();
            let values = (u128::from(seed)..).zip(columns.iter().cycle().take(rows * columns.len()));
            let values: Vec<u32> =
                values.map(|(number, (base, bits))| base ^ (hash_of(number) & ((1 << bits) - 1))).collect();
            let page = page_bytes(&values);
            let stored = ColumnPage::encode(&page, u16::try_from(columns.len() * 4).unwrap()).unwrap();
            let mut unpacked = vec![7; PAGE_BYTES];
            ColumnPage::decode(&stored).unwrap().unpack_into(&mut unpacked);
            prop_assert!(unpacked == page);
            prop_assert!(ColumnPage::decode(&stored[..stored.len() - 1]).is_none());
        }

        #[test]
        fn a_changed_header_is_rejected_or_unpacks_without_a_panic(index in 0..18_usize, byte in any::<u8>()) {
            let records: Vec<[u32; 3]> = (0..5_461).map(|number| [number, u32::MAX - number % 9, 3]).collect();
            let mut stored = ColumnPage::encode(&page_bytes(&records), 12).unwrap();
            stored[index] = byte;
            prop_assert!(ColumnPage::decode(&stored).is_none_or(|page| page.to_bytes().len() == PAGE_BYTES));
        }
    }
}
