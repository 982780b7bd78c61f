//! One file of a [`MemoryDisk`](super::MemoryDisk): its written data, and the data that would survive a
//! crash.

use std::collections::BTreeMap;
use std::io;

/// The unit that a device writes atomically.
const SECTOR_BYTES: usize = 512;

static ZERO_SECTOR: [u8; SECTOR_BYTES] = [0; SECTOR_BYTES];

/// A seeded random number generator (`SplitMix64`) with the same output on every machine.
pub(super) struct SeededRng(u64);

impl SeededRng {
    pub(super) fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    pub(super) fn next_below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }

    fn next_bool(&mut self) -> bool {
        self.next() & 1 == 1
    }
}

/// A sector that has been written since it was last durable.
struct VolatileSector {
    /// The contents that a power loss can restore, or `None` for zeros. They are boxed because the map moves its
    /// values on every insertion.
    durable_bytes: Option<Box<[u8]>>,
    /// Whether a sync of this sector has failed. Later syncs then skip it.
    sync_failed: bool,
}

#[derive(Default)]
pub(super) struct MemoryFileContent {
    current_bytes: Vec<u8>,
    unsynced_sectors: BTreeMap<usize, VolatileSector>,
    durable_size: usize,
}

impl MemoryFileContent {
    /// Returns a copy in which all bytes are durable.
    pub(super) fn durable_copy(&self) -> Self {
        Self {
            current_bytes: self.current_bytes.clone(),
            unsynced_sectors: BTreeMap::new(),
            durable_size: self.current_bytes.len(),
        }
    }

    pub(super) fn size(&self) -> u64 {
        self.current_bytes.len() as u64
    }

    pub(super) fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let start = usize::try_from(offset).map_err(|_| io::ErrorKind::UnexpectedEof)?;
        let end = start.checked_add(buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        let bytes = self.current_bytes.get(start..end).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(bytes);
        Ok(())
    }

    pub(super) fn extend(&mut self, size: u64) -> io::Result<()> {
        let size = usize::try_from(size).map_err(|_| io::ErrorKind::FileTooLarge)?;
        if self.current_bytes.is_empty() {
            // The operating system provides zeroed pages on first use, and most of a preallocated file is never used.
            self.current_bytes = vec![0; size];
        } else if size > self.current_bytes.len() {
            self.current_bytes.extend_from_slice(&vec![0; size - self.current_bytes.len()]);
        }
        Ok(())
    }

    pub(super) fn write(&mut self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.extend(offset + buffer.len() as u64)?;
        for (start, chunk) in split_into_sectors(buffer, offset)? {
            self.write_sector(start, chunk);
        }
        Ok(())
    }

    /// Writes a seeded random subset of the sectors.
    pub(super) fn write_torn(&mut self, buffer: &[u8], offset: u64, rng: &mut SeededRng) -> io::Result<()> {
        for (start, chunk) in split_into_sectors(buffer, offset)? {
            if rng.next_bool() {
                self.extend((start + chunk.len()) as u64)?;
                self.write_sector(start, chunk);
            }
        }
        Ok(())
    }

    fn write_sector(&mut self, start: usize, chunk: &[u8]) {
        let sector = start / SECTOR_BYTES;
        let first = sector * SECTOR_BYTES;
        let last = self.current_bytes.len().min(first + SECTOR_BYTES);
        let before = &self.current_bytes[first..last];
        let volatile = self.unsynced_sectors.entry(sector).or_insert_with(|| VolatileSector {
            durable_bytes: (before != &ZERO_SECTOR[..before.len()]).then(|| before.into()),
            sync_failed: false,
        });
        volatile.sync_failed = false;
        self.current_bytes[start..start + chunk.len()].copy_from_slice(chunk);
    }

    pub(super) fn sync(&mut self) {
        self.unsynced_sectors.retain(|_, volatile| volatile.sync_failed);
        self.durable_size = self.current_bytes.len();
    }

    pub(super) fn fail_sync(&mut self) {
        for volatile in self.unsynced_sectors.values_mut() {
            volatile.sync_failed = true;
        }
    }

    pub(super) fn simulate_power_loss(&mut self, rng: &mut SeededRng) {
        for (sector, volatile) in core::mem::take(&mut self.unsynced_sectors) {
            if rng.next_bool() {
                continue;
            }
            let first = sector * SECTOR_BYTES;
            let last = self.current_bytes.len().min(first + SECTOR_BYTES);
            // The file may have grown within this sector since its contents were saved.
            let durable_bytes = volatile.durable_bytes.unwrap_or_default();
            let (saved, rest) = self.current_bytes[first..last].split_at_mut(durable_bytes.len());
            saved.copy_from_slice(&durable_bytes);
            rest.copy_from_slice(&ZERO_SECTOR[..rest.len()]);
        }
        let grown = self.current_bytes.len() - self.durable_size;
        if grown > 0 {
            let surviving = match rng.next_below(3) {
                0 => 0,
                1 => grown,
                _ => usize::try_from(rng.next_below(grown as u64)).unwrap_or(0),
            };
            self.current_bytes.truncate(self.durable_size + surviving);
        }
        self.durable_size = self.current_bytes.len();
    }

    pub(super) fn flip_bit(&mut self, offset: u64, bit: u8) -> bool {
        let byte = usize::try_from(offset).ok().and_then(|offset| self.current_bytes.get_mut(offset));
        match byte {
            Some(byte) => {
                *byte ^= 1 << (bit % 8);
                true
            }
            None => false,
        }
    }
}

/// Splits a write at sector boundaries and returns the chunks with their offsets.
fn split_into_sectors(buffer: &[u8], offset: u64) -> io::Result<Vec<(usize, &[u8])>> {
    let mut start = usize::try_from(offset).map_err(|_| io::ErrorKind::FileTooLarge)?;
    let mut rest = buffer;
    let mut chunks = Vec::with_capacity(buffer.len() / SECTOR_BYTES + 2);
    while !rest.is_empty() {
        let sector_remaining = SECTOR_BYTES - start % SECTOR_BYTES;
        let (chunk, after) = rest.split_at(sector_remaining.min(rest.len()));
        chunks.push((start, chunk));
        start += chunk.len();
        rest = after;
    }
    Ok(chunks)
}
