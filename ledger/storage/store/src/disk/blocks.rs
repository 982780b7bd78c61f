//! Block-aligned buffers for direct I/O without copying.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The block size for direct writes. Offsets, lengths and addresses must be multiples of it.
pub const BLOCK_BYTES: usize = 4096;

#[derive(Clone, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C, align(4096))]
struct AlignedBlock([u8; BLOCK_BYTES]);

/// A byte buffer whose address is a multiple of [`BLOCK_BYTES`], so records in it can be viewed in place.
#[derive(Clone)]
pub struct BlockAlignedBuffer {
    blocks: Vec<AlignedBlock>,
    length: usize,
}

impl BlockAlignedBuffer {
    /// Creates a buffer of `length` zero bytes.
    pub fn zeroed(length: usize) -> Self {
        Self { blocks: vec![AlignedBlock([0; BLOCK_BYTES]); length.div_ceil(BLOCK_BYTES)], length }
    }

    /// Returns the bytes.
    pub fn as_slice(&self) -> &[u8] {
        &self.blocks.as_bytes()[..self.length]
    }

    /// Returns the bytes as a mutable slice.
    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        &mut self.blocks.as_mut_slice().as_mut_bytes()[..self.length]
    }

    /// Returns the length in bytes.
    pub fn len(&self) -> usize {
        self.length
    }

    /// Returns whether the buffer is empty.
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }
}

impl AsRef<[u8]> for BlockAlignedBuffer {
    fn as_ref(&self) -> &[u8] {
        self.as_slice()
    }
}

impl core::fmt::Debug for BlockAlignedBuffer {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "Blocks({} bytes)", self.length)
    }
}

/// Returns whether a buffer and offset are aligned for direct I/O without a copy.
pub(super) fn is_block_aligned(buffer: &[u8], offset: u64) -> bool {
    let block = BLOCK_BYTES as u64;
    !buffer.is_empty()
        && buffer.as_ptr().addr().is_multiple_of(BLOCK_BYTES)
        && buffer.len().is_multiple_of(BLOCK_BYTES)
        && offset.is_multiple_of(block)
}
