//! Writes a checkpoint: first the changed pages to free slots, then the manifest that references them.
//!
//! A full disk is recoverable: the draft stays intact, and the failed call can be retried once there is disk
//! space. A caller that tracks dirty pages therefore never has to supply a page to a draft twice.

use super::manifest::{Manifest, manifest_file_name, parse_generation_number};
use super::{
    CheckpointError, Generation, HEADER_BYTES_MAX, PAGE_BYTES, PAGES_FILE_NAME, PageId, PageLocation,
    PageStore, SLOT_BYTES,
};
use crate::background::WRITE_CHUNK_BYTES;
use crate::disk::BlockAlignedBuffer;
use fen_book::pages::ColumnPage;
use fen_book::snapshot::column_page_record_bytes;
use std::sync::Arc;

/// The number of slots by which the file grows at a time (4 MiB).
const FILE_GROWTH_SLOTS: u64 = 1024;

/// A checkpoint that is being written alongside the current one. If it is dropped before [`CheckpointDraft::finish`]
/// succeeds, it has no effect.
pub struct CheckpointDraft<'s> {
    store: &'s mut PageStore,
    manifest: Manifest,
    slots_in_use: Vec<bool>,
    /// The lowest slot that can still be allocated.
    lowest_allocatable_slot: usize,
    /// The capacity of the file in slots.
    slot_capacity: u64,
    write_buffer: PageWriteBuffer,
    /// The buffer for compressing pages.
    compression_buffer: Vec<u8>,
    pages_written: u64,
    is_finished: bool,
}

/// Contiguous pages that are written together.
struct PageWriteBuffer {
    blocks: BlockAlignedBuffer,
    first_slot: u32,
    slot_count: usize,
}

impl<'s> CheckpointDraft<'s> {
    pub(super) fn begin(store: &'s mut PageStore) -> Result<Self, CheckpointError> {
        let size = store
            .current_generation
            .pages_file()
            .size()
            .map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "reading"))?;
        let (slots_in_use, manifest) = (store.slots_in_use(), store.current_generation.manifest().clone());
        let write_buffer = PageWriteBuffer {
            blocks: BlockAlignedBuffer::zeroed(WRITE_CHUNK_BYTES),
            first_slot: 0,
            slot_count: 0,
        };
        Ok(Self {
            store,
            manifest,
            slots_in_use,
            lowest_allocatable_slot: 0,
            slot_capacity: size / SLOT_BYTES as u64,
            write_buffer,
            compression_buffer: vec![0; lz4_flex::block::get_maximum_output_size(PAGE_BYTES)],
            pages_written: 0,
            is_finished: false,
        })
    }

    /// Adds a page, or replaces that of the previous checkpoint. Pages from consecutive calls are written in
    /// chunks of up to [`WRITE_CHUNK_BYTES`]. Each chunk is made durable immediately, so that the disk never
    /// has much to sync at once.
    ///
    /// # Errors
    /// After [`CheckpointError::DiskFull`], the same page can be retried. Any other error stops all further
    /// checkpoints.
    ///
    /// # Panics
    /// Panics if `page` is not [`PAGE_BYTES`] bytes long or the draft is finished.
    pub fn put_page(&mut self, id: PageId, page: &[u8]) -> Result<(), CheckpointError> {
        assert!(page.len() == PAGE_BYTES, "a page must be {PAGE_BYTES} bytes");
        assert!(!self.is_finished, "cannot add a page to a finished draft");
        let mut location = self.compress_and_hash(id, page);
        location.first_slot = self.allocate_slots(location.slot_count())?;
        let is_contiguous = to_usize(self.write_buffer.first_slot) + self.write_buffer.slot_count
            == to_usize(location.first_slot);
        let start = self.write_buffer.slot_count * SLOT_BYTES;
        let fits = start + location.slot_count() * SLOT_BYTES <= WRITE_CHUNK_BYTES;
        if !is_contiguous || !fits {
            if let Err(error) = self.write_buffered_pages() {
                self.release_slots(&location);
                return Err(error);
            }
            self.write_buffer.first_slot = location.first_slot;
        }
        self.write_buffer.append_page(if location.stored_bytes == PAGE_BYTES {
            page
        } else {
            &self.compression_buffer[..location.stored_bytes]
        });
        self.pages_written += 1;
        self.manifest.pages.insert(id, location);
        Ok(())
    }

    /// Compresses a page if that saves a slot, and returns its stored size, checksum and hash.
    fn compress_and_hash(&mut self, id: PageId, page: &[u8]) -> PageLocation {
        let record_bytes = column_page_record_bytes(id.table);
        let compressed = if let Some(columns) = record_bytes.and_then(|bytes| ColumnPage::encode(page, bytes))
        {
            self.compression_buffer[..columns.len()].copy_from_slice(&columns);
            columns.len()
        } else {
            lz4_flex::block::compress_into(page, &mut self.compression_buffer).unwrap_or(PAGE_BYTES)
        };
        let saves_a_slot = compressed <= PAGE_BYTES - SLOT_BYTES;
        let stored = if saves_a_slot { &self.compression_buffer[..compressed] } else { page };
        let mut hash = [0; 16];
        hash.copy_from_slice(&fen_proof::sha256(&[page])[..16]);
        PageLocation { first_slot: 0, stored_bytes: stored.len(), checksum: crc32c::crc32c(stored), hash }
    }

    /// Removes a page from this and later checkpoints.
    pub fn remove(&mut self, id: PageId) {
        self.manifest.pages.remove(&id);
    }

    /// Returns the number of pages added.
    pub fn written(&self) -> u64 {
        self.pages_written
    }

    /// Durably makes this the current checkpoint and returns its number. The previous checkpoint is retained,
    /// and the slots of the one before it are freed.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::put_page`], or [`CheckpointError::HeaderTooLarge`] if the header exceeds the
    /// limit.
    ///
    /// # Panics
    /// Panics if the draft is already finished.
    pub fn finish(&mut self, header: &[u8]) -> Result<u64, CheckpointError> {
        if header.len() > HEADER_BYTES_MAX {
            return Err(CheckpointError::HeaderTooLarge { bytes: header.len(), limit: HEADER_BYTES_MAX });
        }
        assert!(!self.is_finished, "a draft can be finished only once");
        self.write_buffered_pages()?;
        let pages = Arc::clone(self.store.current_generation.pages_file());
        let number = self.store.highest_generation + 1;
        self.manifest.generation = number;
        header.clone_into(&mut self.manifest.caller_header);

        let store = &mut *self.store;
        let synced =
            pages.sync().map_err(CheckpointError::map_sync_or_rename_error(PAGES_FILE_NAME, "syncing"));
        store.poison_on_error(synced)?;
        let written = self.manifest.write(store.disk.as_ref(), &store.directory);
        store.poison_on_error(written)?;
        self.is_finished = true;
        let manifest = core::mem::take(&mut self.manifest);
        let previous =
            core::mem::replace(&mut store.current_generation, Arc::new(Generation::new(manifest, pages)));
        store.previous_generation = (previous.number() > 0).then_some(previous);
        store.highest_generation = number;
        let removed = store.remove_old_manifests();
        store.poison_on_error(removed)?;
        Ok(number)
    }

    /// Allocates the lowest `count` contiguous slots that no retained page uses, after those allocated
    /// earlier. Returns the first.
    fn allocate_slots(&mut self, count: usize) -> Result<u32, CheckpointError> {
        let mut first = self.lowest_allocatable_slot;
        while let Some(used) = self.slots_in_use.iter().skip(first).take(count).rposition(|used| *used) {
            first += used + 1;
        }
        let end = first + count;
        if end as u64 > self.slot_capacity {
            let slots = (end as u64).next_multiple_of(FILE_GROWTH_SLOTS);
            let grown = self.store.current_generation.pages_file().allocate(slots * SLOT_BYTES as u64);
            let grown = grown.map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "growing"));
            self.store.poison_on_error(grown)?;
            self.slot_capacity = slots;
        }
        if self.slots_in_use.len() < end {
            self.slots_in_use.resize(end, false);
        }
        self.slots_in_use[first..end].fill(true);
        self.lowest_allocatable_slot = end;
        let source = std::io::ErrorKind::FileTooLarge;
        u32::try_from(first)
            .map_err(|_| CheckpointError::map_disk_error(PAGES_FILE_NAME, "growing")(source.into()))
    }

    /// Releases the slots last allocated by [`Self::allocate_slots`].
    fn release_slots(&mut self, location: &PageLocation) {
        self.lowest_allocatable_slot = to_usize(location.first_slot);
        self.slots_in_use[self.lowest_allocatable_slot..][..location.slot_count()].fill(false);
    }

    fn write_buffered_pages(&mut self) -> Result<(), CheckpointError> {
        if self.write_buffer.slot_count == 0 {
            return Ok(());
        }
        let bytes = &self.write_buffer.blocks.as_slice()[..self.write_buffer.slot_count * SLOT_BYTES];
        let offset = u64::from(self.write_buffer.first_slot) * SLOT_BYTES as u64;
        let written = self.store.current_generation.pages_file().write_durable_at(bytes, offset);
        self.store
            .poison_on_error(written.map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "writing")))?;
        self.write_buffer.slot_count = 0;
        Ok(())
    }
}

fn to_usize(slot: u32) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

impl PageWriteBuffer {
    /// Appends a page in its stored form, padded with zeros.
    fn append_page(&mut self, stored: &[u8]) {
        let slots = stored.len().div_ceil(SLOT_BYTES);
        let buffer = &mut self.blocks.as_mut_slice()[self.slot_count * SLOT_BYTES..][..slots * SLOT_BYTES];
        let (page, rest) = buffer.split_at_mut(stored.len());
        page.copy_from_slice(stored);
        rest.fill(0);
        self.slot_count += slots;
    }
}

impl PageStore {
    /// Removes the manifests of all but the two retained generations. The removal need not be durable: a
    /// manifest that reappears after a power failure is older than both and is removed again.
    fn remove_old_manifests(&self) -> Result<(), CheckpointError> {
        let directory_name = self.directory.display().to_string();
        let names = self
            .disk
            .list(&self.directory)
            .map_err(CheckpointError::map_disk_error(&directory_name, "listing"))?;
        let retained = [Some(self.current_generation.number()), self.previous_generation()];
        for number in names.iter().filter_map(|name| parse_generation_number(name)) {
            if !retained.contains(&Some(number)) {
                let name = manifest_file_name(number);
                let removed = self.disk.remove(&self.directory.join(&name));
                removed.map_err(CheckpointError::map_disk_error(&name, "removing"))?;
            }
        }
        Ok(())
    }
}
