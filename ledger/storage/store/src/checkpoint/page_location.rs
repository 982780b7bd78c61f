//! The location of a page in the files of a checkpoint.

use super::{PAGE_BYTES, SLOT_BYTES};
use fen_book::pages::ColumnPage;

/// The location of a page and the data needed to verify it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PageLocation {
    /// The first of its contiguous slots of [`SLOT_BYTES`].
    pub first_slot: u32,
    /// The stored size in bytes. A size below [`PAGE_BYTES`] means an LZ4 block or a [`ColumnPage`].
    pub stored_bytes: usize,
    /// The CRC-32C of the stored bytes, verified on every read.
    pub checksum: u32,
    /// The first half of the page's SHA-256. Pages with the same hash are identical, on any node.
    pub hash: [u8; 16],
}

impl PageLocation {
    /// Returns the page's byte offset in the file.
    pub fn offset(&self) -> u64 {
        u64::from(self.first_slot) * SLOT_BYTES as u64
    }

    /// Returns the number of slots that the page occupies.
    pub(super) fn slot_count(&self) -> usize {
        self.stored_bytes.div_ceil(SLOT_BYTES)
    }

    /// Returns the slot after the page's last one.
    pub(super) fn end_slot(&self) -> Option<u32> {
        self.first_slot.checked_add(u32::try_from(self.slot_count()).ok()?)
    }

    /// Verifies and decodes a stored page. Returns `None` if it is corrupt.
    pub(super) fn verify_and_decode(&self, stored: &[u8], buffer: &mut [u8]) -> Option<DecodedPage> {
        if crc32c::crc32c(stored) != self.checksum {
            return None;
        }
        if stored.len() == PAGE_BYTES {
            buffer.copy_from_slice(stored);
            return Some(DecodedPage::InBuffer);
        }
        if ColumnPage::is_column_encoded(stored) {
            return ColumnPage::decode(stored).map(DecodedPage::Columns);
        }
        let bytes = lz4_flex::block::decompress_into(stored, buffer).ok()?;
        (bytes == PAGE_BYTES).then_some(DecodedPage::InBuffer)
    }
}

/// The result of [`PageLocation::verify_and_decode`].
pub(super) enum DecodedPage {
    /// The caller's buffer holds the plain page.
    InBuffer,
    /// The buffer was not written.
    Columns(ColumnPage),
}
