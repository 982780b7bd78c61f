//! Writing a checkpoint: changed pages into free slots, then the manifest that names them.
//!
//! A full disk is no end: the call that met it may be made again when there is room, and the draft is still whole. That
//! matters to a caller that tracks which pages have changed: pages handed to a draft need not be asked for twice.

use super::manifest::{Manifest, SLOTS_PER_LEGACY_SLOT, name_of, number_of};
use super::{
    CheckpointError, Generation, HEADER_BYTES_MAX, PAGE_BYTES, PAGES_NAME, PageId, PageStore, PageLocation,
    SLOT_BYTES,
};
use crate::background::WRITE_CHUNK_BYTES;
use crate::disk::Blocks;
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// By how many slots the file grows: 4 MiB.
const GROWTH_SLOTS: u64 = 1024;

/// A checkpoint being written, beside the one that stands. Dropped before [`Draft::finish`] succeeds it leaves nothing.
pub struct Draft<'s> {
    store: &'s mut PageStore,
    manifest: Manifest,
    used: Vec<bool>,
    /// Below it no slots are taken any more.
    lowest: usize,
    /// How many slots the file has room for.
    slots: u64,
    run: Run,
    /// Where pages are compressed to; empty where they are written whole.
    compressed: Vec<u8>,
    written: u64,
    finished: bool,
}

/// Pages that lie side by side, to be written together.
struct Run {
    blocks: Blocks,
    first: u32,
    slots: usize,
}

impl<'s> Draft<'s> {
    pub(super) fn begin(store: &'s mut PageStore) -> Result<Self, CheckpointError> {
        let size = store.current.file().size().map_err(CheckpointError::disk(PAGES_NAME, "reading"))?;
        let (used, manifest) = (store.slots_in_use(), store.current.manifest().clone());
        let run = Run { blocks: Blocks::zeroed(WRITE_CHUNK_BYTES), first: 0, slots: 0 };
        Ok(Self {
            store,
            manifest,
            used,
            lowest: 0,
            slots: size / SLOT_BYTES as u64,
            run,
            compressed: vec![0; lz4_flex::block::get_maximum_output_size(PAGE_BYTES)],
            written: 0,
            finished: false,
        })
    }

    /// Puts a page, new or in the place of what the checkpoint before had. Pages of consecutive calls are written in
    /// pieces of up to [`PIECE_BYTES`], each durable at once, so that the disk is never asked to sync much at a time.
    ///
    /// # Errors
    /// After [`CheckpointFault::Full`] the same page may be put again; any other fault stops all checkpoints.
    ///
    /// # Panics
    /// If `page` has not [`PAGE_BYTES`] bytes, or the draft is finished.
    pub fn put(&mut self, id: PageId, page: &[u8]) -> Result<(), CheckpointError> {
        assert!(page.len() == PAGE_BYTES, "a page has {PAGE_BYTES} bytes");
        assert!(!self.finished, "a finished draft takes no more pages");
        let mut location = self.pack(page);
        location.slot = self.allocate_slots(location.slots())?;
        let is_contiguous = to_usize(self.run.first) + self.run.slots == to_usize(location.slot);
        let start = self.run.slots * SLOT_BYTES;
        let fits = start + location.slots() * SLOT_BYTES <= WRITE_CHUNK_BYTES;
        if !is_contiguous || !fits {
            if let Err(error) = self.write_run() {
                self.release_slots(&location);
                return Err(error);
            }
            self.run.first = location.slot;
        }
        self.run.add(if location.bytes == PAGE_BYTES { page } else { &self.compressed[..location.bytes] });
        self.written += 1;
        self.manifest.pages.insert(id, location);
        Ok(())
    }

    pub(super) fn disable_compression(&mut self) {
        self.compressed = Vec::new();
    }

    /// Compresses a page, where that saves a slot, and says what it will be known by.
    fn pack(&mut self, page: &[u8]) -> PageLocation {
        // Into no room nothing is compressed.
        let compressed = lz4_flex::block::compress_into(page, &mut self.compressed).unwrap_or(PAGE_BYTES);
        let saves_a_slot = compressed <= PAGE_BYTES - SLOT_BYTES;
        let stored = if saves_a_slot { &self.compressed[..compressed] } else { page };
        let mut hash = [0; 16];
        hash.copy_from_slice(&Sha256::digest(page)[..16]);
        PageLocation { slot: 0, bytes: stored.len(), checksum: crc32c::crc32c(stored), hash }
    }

    /// Leaves a page out from now on.
    pub fn remove(&mut self, id: PageId) {
        self.manifest.pages.remove(&id);
    }

    /// How many pages were put.
    pub fn written(&self) -> u64 {
        self.written
    }

    /// Makes this the current checkpoint, durably, and gives its number. The one before is kept; the slots of the
    /// one before that are free.
    ///
    /// # Errors
    /// As [`Self::put`]; [`CheckpointFault::TooLarge`] for a header beyond the limit.
    ///
    /// # Panics
    /// If the draft is finished.
    pub fn finish(&mut self, header: &[u8]) -> Result<u64, CheckpointError> {
        if header.len() > HEADER_BYTES_MAX {
            return Err(CheckpointError::TooLarge { bytes: header.len(), limit: HEADER_BYTES_MAX });
        }
        assert!(!self.finished, "a draft is finished once");
        self.write_run()?;
        let pages = Arc::clone(self.store.current.file());
        let number = self.store.last_number + 1;
        self.manifest.generation = number;
        header.clone_into(&mut self.manifest.header);

        let store = &mut *self.store;
        let synced = pages.sync().map_err(CheckpointError::uncertain(PAGES_NAME, "syncing"));
        store.poison_on_error(synced)?;
        let written = self.manifest.write(store.disk.as_ref(), &store.directory);
        store.poison_on_error(written)?;
        self.finished = true;
        let manifest = core::mem::take(&mut self.manifest);
        let previous = core::mem::replace(&mut store.current, Arc::new(Generation::new(manifest, pages)));
        store.previous = (previous.number() > 0).then_some(previous);
        store.last_number = number;
        let removed = store.remove_old_manifests();
        store.poison_on_error(removed)?;
        Ok(number)
    }

    /// The first of so many slots side by side that nothing kept lies in, the lowest behind those taken before.
    fn allocate_slots(&mut self, count: usize) -> Result<u32, CheckpointError> {
        // Whole pages begin where release 0.1.0 looks for them.
        let step = if self.compressed.is_empty() { SLOTS_PER_LEGACY_SLOT } else { 1 };
        let mut first = self.lowest.next_multiple_of(step);
        while let Some(used) = self.used.iter().skip(first).take(count).rposition(|used| *used) {
            first = (first + used + 1).next_multiple_of(step);
        }
        let end = first + count;
        if end as u64 > self.slots {
            let slots = (end as u64).next_multiple_of(GROWTH_SLOTS);
            let grown = self.store.current.file().allocate(slots * SLOT_BYTES as u64);
            let grown = grown.map_err(CheckpointError::disk(PAGES_NAME, "growing"));
            self.store.poison_on_error(grown)?;
            self.slots = slots;
        }
        if self.used.len() < end {
            self.used.resize(end, false);
        }
        self.used[first..end].fill(true);
        self.lowest = end;
        let source = std::io::ErrorKind::FileTooLarge;
        u32::try_from(first).map_err(|_| CheckpointError::disk(PAGES_NAME, "growing")(source.into()))
    }

    /// Takes back what [`Self::take_slots`] gave last.
    fn release_slots(&mut self, location: &PageLocation) {
        self.lowest = to_usize(location.slot);
        self.used[self.lowest..][..location.slots()].fill(false);
    }

    fn write_run(&mut self) -> Result<(), CheckpointError> {
        if self.run.slots == 0 {
            return Ok(());
        }
        let bytes = &self.run.blocks.as_slice()[..self.run.slots * SLOT_BYTES];
        let offset = u64::from(self.run.first) * SLOT_BYTES as u64;
        let written = self.store.current.file().write_durable_at(bytes, offset);
        self.store.poison_on_error(written.map_err(CheckpointError::disk(PAGES_NAME, "writing")))?;
        self.run.slots = 0;
        Ok(())
    }
}

fn to_usize(slot: u32) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

impl Run {
    /// Adds a page as it is stored, zeros behind it.
    fn add(&mut self, stored: &[u8]) {
        let slots = stored.len().div_ceil(SLOT_BYTES);
        let buffer = &mut self.blocks.as_mut_slice()[self.slots * SLOT_BYTES..][..slots * SLOT_BYTES];
        let (page, rest) = buffer.split_at_mut(stored.len());
        page.copy_from_slice(stored);
        rest.fill(0);
        self.slots += slots;
    }
}

impl PageStore {
    /// Removes the manifests of all but the two kept generations. It need not be durable: what comes back after a
    /// power cut is older than both and removed again.
    fn remove_old_manifests(&self) -> Result<(), CheckpointError> {
        let directory_name = self.directory.display().to_string();
        let names = self.disk.list(&self.directory).map_err(CheckpointError::disk(&directory_name, "listing"))?;
        let retained = [Some(self.current.number()), self.previous_generation()];
        for number in names.iter().filter_map(|name| number_of(name)) {
            if !retained.contains(&Some(number)) {
                let name = name_of(number);
                let removed = self.disk.remove(&self.directory.join(&name));
                removed.map_err(CheckpointError::disk(&name, "removing"))?;
            }
        }
        Ok(())
    }
}
