//! A scratch file for the records of customers that have moved to another shard.
//!
//! The file is created at the first write and unlinked at once, so it disappears with the process. It is never
//! flushed. Each block is followed by a CRC-32C of its offset and its bytes. After a failed write, as on a full disk,
//! no further block is accepted and the book keeps the rest in memory.

use fen_book::SpillStorage;
use fen_book::pages::PageSourceError;
use fen_store::disk::{Disk, File};
use std::io;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// A [`SpillStorage`] on a disk. See the module documentation.
pub struct SpillFile {
    disk: AssertUnwindSafe<Arc<dyn Disk>>,
    path: PathBuf,
    file: AssertUnwindSafe<OnceLock<Arc<dyn File>>>,
    /// The offset of the next block, or `None` after a failed write.
    next_offset: Mutex<Option<u64>>,
}

fn checksum(offset: u64, block: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(&offset.to_le_bytes()), block).to_le_bytes()
}

impl SpillFile {
    /// Returns a storage whose file will briefly have the name `path`. Any file of that name is then removed.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Self {
        let file = AssertUnwindSafe(OnceLock::new());
        Self { disk: AssertUnwindSafe(disk), path, file, next_offset: Mutex::new(Some(0)) }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if let Some(file) = self.file.get() {
            return file.write_at(bytes, offset);
        }
        // A crash may have left the name behind. If it cannot be removed, creating the file fails too.
        drop(self.disk.remove(&self.path));
        let file = self.disk.create(&self.path)?;
        self.disk.remove(&self.path)?;
        self.file.get_or_init(|| file).write_at(bytes, offset)
    }
}

impl SpillStorage for SpillFile {
    fn append(&self, block: &[u8]) -> Option<u64> {
        let mut next_offset = self.next_offset.lock().unwrap_or_else(PoisonError::into_inner);
        let offset = next_offset.take()?;
        let bytes = [block, &checksum(offset, block)].concat();
        if let Err(error) = self.write_at(&bytes, offset) {
            tracing::warn!(
                %error,
                file = %self.path.display(),
                "cannot write a scratch file; the records of customers that moved to another shard stay in memory"
            );
            return None;
        }
        *next_offset = offset.checked_add(u64::try_from(bytes.len()).ok()?);
        Some(offset)
    }

    fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, PageSourceError> {
        let mut bytes = vec![0; len.saturating_add(size_of::<u32>())];
        self.file.get().ok_or(io::Error::from(io::ErrorKind::NotFound))?.read_at(&mut bytes, offset)?;
        let stored_checksum = bytes.split_off(len);
        if stored_checksum != checksum(offset, &bytes) {
            let file = self.path.display();
            return Err(format!("checksum mismatch at offset {offset} of the scratch file {file}").into());
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;
    use std::path::Path;

    #[test]
    fn blocks_are_read_back_from_an_unlinked_file_and_corruption_is_detected() {
        let disk = Arc::new(MemoryDisk::new());
        disk.create_dir(Path::new("shard")).unwrap();
        disk.create(Path::new("shard/spill")).unwrap();
        let spill = SpillFile::new(disk.clone(), "shard/spill".into());
        let offsets = [spill.append(b"first").unwrap(), spill.append(b"second").unwrap()];
        assert_eq!(disk.list(Path::new("shard")).unwrap(), Vec::<String>::new());
        assert_eq!(spill.read(offsets[0], 5).unwrap(), b"first");
        assert_eq!(spill.read(offsets[1], 6).unwrap(), b"second");
        spill.file.get().unwrap().write_at(b"S", offsets[1]).unwrap();
        assert!(spill.read(offsets[1], 6).is_err());
    }

    #[test]
    fn no_block_is_accepted_after_a_failed_write() {
        let disk = Arc::new(MemoryDisk::new());
        let spill = SpillFile::new(disk.clone(), "missing/spill".into());
        assert_eq!(spill.append(b"block"), None);
        disk.create_dir(Path::new("missing")).unwrap();
        assert_eq!(spill.append(b"block"), None);
    }
}
