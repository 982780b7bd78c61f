//! Gives a command's bytes the alignment that the book needs to read them as records.

use zerocopy::IntoBytes;

/// A reusable buffer for the commands that are not aligned already.
#[derive(Default)]
pub(super) struct AlignedBuffer(Vec<u128>);

impl AlignedBuffer {
    /// Returns the bytes themselves if they are aligned, and otherwise a copy.
    pub(super) fn align<'a>(&'a mut self, bytes: &'a [u8]) -> &'a [u8] {
        if bytes.as_ptr().addr().is_multiple_of(align_of::<u128>()) {
            return bytes;
        }
        let word_count = bytes.len().div_ceil(size_of::<u128>());
        if self.0.len() < word_count {
            self.0.resize(word_count, 0);
        }
        let copy = &mut self.0.as_mut_bytes()[..bytes.len()];
        copy.copy_from_slice(bytes);
        copy
    }
}
