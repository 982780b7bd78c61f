//! Moves packed records out of memory into scratch storage, and reads them back through a cache of fixed size.
//!
//! Packing alone saves little if the records hold random ids or user data. The storage need not be durable, because a
//! restored book packs its records again.
//!
//! **Invariant.** A read returns the rows that the book itself wrote, or does not return. A failed read is recorded
//! and unwinds the stack, so that it can never become a status or a missing record.

use super::columns::PackedRows;
use std::error::Error;
use std::panic::{RefUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The number of cached blocks. A block is smaller than a page, so they take less than 16 MiB.
const CACHED_BLOCKS_MAX: usize = 251;

/// Append-only scratch storage for the records of customers that a shard no longer serves.
pub trait SpillStorage: Send + Sync + RefUnwindSafe {
    /// Stores a block and returns its offset, or `None` if it cannot be stored. The block then stays in memory.
    fn append(&self, block: &[u8]) -> Option<u64>;

    /// Reads and verifies the block of `len` bytes that [`SpillStorage::append`] stored at `offset`.
    ///
    /// # Errors
    /// Returns an error if the block is corrupt or cannot be read.
    fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, Box<dyn Error + Send + Sync>>;
}

/// The rows of the block at an offset.
type CachedBlock = Option<(u64, Arc<PackedRows>)>;

/// A [`SpillStorage`] with a direct-mapped cache.
pub(crate) struct SpillArea {
    storage: Box<dyn SpillStorage>,
    cache: OnceLock<Box<[Mutex<CachedBlock>]>>,
    failure: OnceLock<String>,
}

impl SpillArea {
    pub(crate) fn new(storage: Box<dyn SpillStorage>) -> Self {
        Self { storage, cache: OnceLock::new(), failure: OnceLock::new() }
    }

    /// Returns the first read error.
    pub(crate) fn first_read_error(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    fn cache_entry(&self, offset: u64) -> &Mutex<CachedBlock> {
        let cache = self.cache.get_or_init(|| (0..CACHED_BLOCKS_MAX).map(|_| Mutex::default()).collect());
        &cache[usize::try_from(offset).unwrap_or(0) % CACHED_BLOCKS_MAX]
    }
}

/// The packed cold records of one page.
#[derive(Clone)]
pub(super) enum ColdRows {
    InMemory(PackedRows),
    Spilled(SpilledRows),
}

/// The location and layout of a block in a [`SpillArea`].
#[derive(Clone)]
pub(super) struct SpilledRows {
    area: Arc<SpillArea>,
    offset: u64,
    block_bytes: usize,
    row_bytes: usize,
    row_count: usize,
}

impl SpilledRows {
    fn load(&self) -> Arc<PackedRows> {
        let mut entry = self.area.cache_entry(self.offset).lock().unwrap_or_else(PoisonError::into_inner);
        match &*entry {
            Some((offset, rows)) if *offset == self.offset => Arc::clone(rows),
            Some(_) | None => Arc::clone(&entry.insert((self.offset, Arc::new(self.read_block()))).1),
        }
    }

    fn read_block(&self) -> PackedRows {
        let block = self.area.storage.read(self.offset, self.block_bytes);
        let reason = match block.map(|block| PackedRows::decode(&block, self.row_bytes, self.row_count)) {
            Ok(Some(rows)) => return rows,
            Ok(None) => format!("the block at offset {} has an invalid layout", self.offset),
            Err(error) => error.to_string(),
        };
        let message = format!("cannot read the records of customers that moved to another shard: {reason}");
        self.area.failure.get_or_init(|| message.clone());
        resume_unwind(Box::new(message))
    }
}

impl ColdRows {
    /// Moves `row_count` rows to `area`, or keeps them in memory if there is none or it rejects them.
    pub(super) fn new(rows: PackedRows, row_count: usize, area: Option<&Arc<SpillArea>>) -> Self {
        let spill = |area: &Arc<SpillArea>| {
            let mut block = Vec::new();
            rows.encode(&mut block);
            let (offset, row_bytes) = (area.storage.append(&block)?, rows.row_bytes());
            Some(SpilledRows {
                area: Arc::clone(area),
                offset,
                block_bytes: block.len(),
                row_bytes,
                row_count,
            })
        };
        area.and_then(spill).map_or(Self::InMemory(rows), Self::Spilled)
    }

    /// Calls `read` with the rows, which are loaded if necessary.
    pub(super) fn with_rows<R>(&self, read: impl FnOnce(&PackedRows) -> R) -> R {
        match self {
            Self::InMemory(rows) => read(rows),
            Self::Spilled(spilled) => read(&spilled.load()),
        }
    }

    /// Returns the bytes allocated for the cold rows, without the spill area's shared cache. Spilled rows count as zero.
    pub(super) fn allocated_bytes(&self) -> usize {
        match self {
            Self::InMemory(rows) => rows.allocated_bytes(),
            Self::Spilled(_) => 0,
        }
    }
}
