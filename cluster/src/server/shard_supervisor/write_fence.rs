//! Keeps a stopped replica from writing to its shard's files.
//!
//! The threads and jobs of a replica outlive its Raft group: the sealer, the index merger, the checkpoint writer, a
//! snapshot install, repairs and reads. They all use a disk behind the replica's fence. Closing the fence fails their
//! next write, which ends them and leaves the files as if the process had been killed. Reads and syncs keep working.
//!
//! **Invariants.** Once a fence is closed and has no writes in flight, nothing changes a file through it. Only a disk
//! call that has already started can delay that; an idle handle cannot. No method waits for the disk.

use fen_store::disk::{Disk, File};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The fence of one instance of a replica. Clones share their state.
#[derive(Clone)]
pub(super) struct WriteFence {
    /// The token that each write holds while it runs, or `None` once the fence is closed.
    token: Arc<Mutex<Option<Arc<()>>>>,
    token_holders: Weak<()>,
}

impl WriteFence {
    pub(super) fn open() -> Self {
        let token = Arc::new(());
        Self { token_holders: Arc::downgrade(&token), token: Arc::new(Mutex::new(Some(token))) }
    }

    /// Returns a disk whose writes, including those to its files, pass this fence.
    pub(super) fn wrap(&self, disk: Arc<dyn Disk>) -> Arc<dyn Disk> {
        Arc::new(FencedDisk { disk, fence: self.clone() })
    }

    /// Rejects all later writes.
    pub(super) fn close(&self) {
        *self.token.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Returns whether the fence is closed and no write is in flight.
    pub(super) fn is_drained(&self) -> bool {
        self.token_holders.strong_count() == 0
    }

    fn run_write<T>(&self, write: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let token = self.token.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let _token = token.ok_or_else(|| io::Error::other("the replica has stopped"))?;
        write()
    }
}

struct FencedDisk {
    disk: Arc<dyn Disk>,
    fence: WriteFence,
}

impl FencedDisk {
    fn wrap_file(&self, file: Arc<dyn File>) -> Arc<dyn File> {
        Arc::new(FencedFile { file, fence: self.fence.clone() })
    }
}

impl Disk for FencedDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.disk.open(path).map(|file| self.wrap_file(file))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.fence.run_write(|| self.disk.create(path)).map(|file| self.wrap_file(file))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.fence.run_write(|| self.disk.create_dir(path))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        self.disk.list(directory)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.fence.run_write(|| self.disk.rename(from, to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.fence.run_write(|| self.disk.remove(path))
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.disk.sync_dir(directory)
    }
}

struct FencedFile {
    file: Arc<dyn File>,
    fence: WriteFence,
}

impl File for FencedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_at(buffer, offset)
    }

    fn read_once_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_once_at(buffer, offset)
    }

    fn next_data_offset(&self, offset: u64) -> Option<u64> {
        self.file.next_data_offset(offset)
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.fence.run_write(|| self.file.write_at(buffer, offset))
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn write_durable_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.fence.run_write(|| self.file.write_durable_at(buffer, offset))
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        self.fence.run_write(|| self.file.allocate(size))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::checkpoint::{PAGE_BYTES, PageId, PageStore};
    use fen_store::disk::MemoryDisk;

    #[test]
    fn stopped_replica_cannot_overwrite_the_checkpoint_of_its_successor() {
        let (disk, fence): (Arc<dyn Disk>, _) = (Arc::new(MemoryDisk::new()), WriteFence::open());
        let open = |disk| PageStore::open(disk, Path::new("shard/checkpoint")).unwrap();
        let (id, old_page, new_page) =
            (PageId { table: 1, page: 0 }, vec![1_u8; PAGE_BYTES], vec![2_u8; PAGE_BYTES]);
        let mut stopped = open(fence.wrap(disk.clone()));
        fence.close();
        open(disk.clone()).write_checkpoint([(id, &new_page[..])], b"new").unwrap();
        assert!(stopped.write_checkpoint([(id, &old_page[..])], b"old").is_err());
        let mut page = vec![0; PAGE_BYTES];
        assert!(open(disk).current().read(id, &mut page).unwrap());
        assert_eq!(page, new_page);
    }

    #[test]
    fn closed_fence_rejects_every_write_and_allows_reads() {
        let (fence, path, other) = (WriteFence::open(), Path::new("shard/file"), Path::new("shard/other"));
        let disk = fence.wrap(Arc::new(MemoryDisk::new()));
        disk.create_dir(Path::new("shard")).unwrap();
        let created = disk.create(path).unwrap();
        created.write_at(&[7], 0).unwrap();
        fence.close();
        assert!(fence.is_drained(), "open handles do not delay a reopening");
        assert!(disk.create(other).is_err());
        assert!(disk.create_dir(other).is_err());
        assert!(disk.rename(path, other).is_err());
        assert!(disk.remove(path).is_err());
        for file in [created, disk.open(path).unwrap()] {
            assert!(file.write_at(&[8], 0).is_err());
            assert!(file.write_durable_at(&[8], 0).is_err());
            assert!(file.allocate(100).is_err());
            let mut byte = [0];
            file.read_at(&mut byte, 0).unwrap();
            assert_eq!(byte, [7]);
        }
    }

    #[test]
    fn fence_is_drained_only_after_the_write_in_flight() {
        let fence = WriteFence::open();
        assert!(!fence.is_drained());
        let was_drained_during_write = fence.run_write(|| {
            fence.close();
            Ok(fence.is_drained())
        });
        assert!(!was_drained_during_write.unwrap());
        assert!(fence.is_drained());
    }
}
