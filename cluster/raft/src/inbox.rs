//! Receives snapshots part by part. Only missing parts are transferred: not those in this replica's own
//! snapshot, nor those received earlier.
//!
//! ```text
//! <directory>/<group>-<32 hex>      a complete part and its checksum
//! <directory>/<group>-<32 hex>.<n>  a part that is being written
//! ```
//! Parts are retained until a snapshot of their group takes effect. An interrupted transfer therefore
//! resumes, even after a restart, and regardless of which leader sends next or whether it sends the same
//! snapshot or a later one.
//!
//! **Invariants.** A stored part is verified against its checksum before it is relied on. None of a group's
//! parts is removed while one of its snapshots is being received or read.

use crate::codec::malformed_message_error;
use crate::executor::{Executor, block_outside_runtime};
use crate::state_machine::StateSnapshotContent;
use crate::types::{GroupId, SnapshotPart};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_store::disk::{Disk, File};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

/// The maximum size of an accepted snapshot.
const STATE_SNAPSHOT_BYTES_MAX: u64 = 1 << 40;
/// The size of the checksum appended to each part.
const CHECKSUM_BYTES: usize = 4;
/// The read size used when verifying a part.
const VERIFY_CHUNK_BYTES: u64 = 1 << 20;

/// On-disk storage for incoming snapshots. Cheap to clone.
#[derive(Clone)]
pub struct SnapshotInbox {
    store: Arc<ReceivedSnapshotPartStore>,
    executor: Executor,
}

struct ReceivedSnapshotPartStore {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    /// A counter that distinguishes temporary files for the same part.
    temp_file_counter: AtomicU64,
    cleanup_guards_by_group: Mutex<HashMap<GroupId, Weak<SnapshotPartsCleanupGuard>>>,
}

/// A guard shared by all users of a group's parts. Dropping the last reference removes the parts if they are
/// obsolete.
struct SnapshotPartsCleanupGuard {
    store: Arc<ReceivedSnapshotPartStore>,
    group: GroupId,
    is_obsolete: AtomicBool,
    /// Held while a new transfer removes the parts that it does not need.
    cleanup_lock: Mutex<()>,
}

impl Drop for SnapshotPartsCleanupGuard {
    fn drop(&mut self) {
        if !self.is_obsolete.load(Ordering::Relaxed) {
            return;
        }
        // The last reference may be dropped on an async worker. Taking the lock can block too, because the removal of
        // another group's parts holds it.
        block_outside_runtime(|| {
            let guards = self.store.cleanup_guards_by_group.lock();
            let has_successor = guards.get(&self.group).is_some_and(|guard| guard.strong_count() > 0);
            if !has_successor {
                // Files that cannot be removed now are removed before the next snapshot.
                let _result = self.store.remove(self.group, |_part| true);
            }
        });
    }
}

fn part_file_name(group: GroupId, hash: [u8; 16]) -> String {
    format!("{}-{}", group.0, HEXLOWER.encode(&hash))
}

impl ReceivedSnapshotPartStore {
    /// Removes the group's files whose names match the predicate.
    fn remove(&self, group: GroupId, predicate: impl Fn(&str) -> bool) -> io::Result<()> {
        let prefix = format!("{}-", group.0);
        for name in self.disk.list(&self.directory)? {
            if name.starts_with(&prefix) && predicate(&name) {
                self.disk.remove(&self.directory.join(name))?;
            }
        }
        Ok(())
    }

    /// Returns whether the part is stored here and intact.
    fn has_intact_part(&self, group: GroupId, part: &SnapshotPart) -> bool {
        let verify = || -> io::Result<bool> {
            let file = self.disk.open(&self.directory.join(part_file_name(group, part.hash)))?;
            if file.size()? != part.size_bytes + CHECKSUM_BYTES as u64 {
                return Ok(false);
            }
            let mut checksum = 0;
            let mut start = 0;
            while start < part.size_bytes {
                let bytes = (part.size_bytes - start).min(VERIFY_CHUNK_BYTES);
                let mut chunk = vec![0; usize::try_from(bytes).map_err(io::Error::other)?];
                file.read_at(&mut chunk, start)?;
                checksum = crc32c::crc32c_append(checksum, &chunk);
                start += bytes;
            }
            let mut stored = [0; CHECKSUM_BYTES];
            file.read_at(&mut stored, part.size_bytes)?;
            Ok(u32::from_le_bytes(stored) == checksum)
        };
        verify().unwrap_or(false)
    }
}

impl SnapshotInbox {
    /// Creates an inbox in a dedicated directory. Removes files that were partly written when the node
    /// stopped.
    pub fn new(disk: Arc<dyn Disk>, directory: &Path, executor: Executor) -> io::Result<Self> {
        disk.create_dir(directory)?;
        for name in disk.list(directory)? {
            if name.contains('.') {
                disk.remove(&directory.join(name))?;
            }
        }
        let (temp_file_counter, cleanup_guards_by_group) = Default::default();
        Ok(Self {
            store: Arc::new(ReceivedSnapshotPartStore {
                disk,
                directory: directory.to_owned(),
                temp_file_counter,
                cleanup_guards_by_group,
            }),
            executor,
        })
    }

    pub(crate) fn executor(&self) -> &Executor {
        &self.executor
    }

    /// Starts receiving a group's snapshot made up of `parts`. Parts that `local` also contains are read from
    /// there.
    pub async fn begin_receiving(
        &self,
        group: GroupId,
        parts: Vec<SnapshotPart>,
        local: Option<Arc<dyn StateSnapshotContent>>,
    ) -> io::Result<IncomingSnapshot> {
        if is_too_large(&parts) {
            return Err(malformed_message_error("snapshot exceeds the maximum size"));
        }
        let store = self.store.clone();
        self.executor
            .run_blocking(move || IncomingSnapshot::plan_snapshot_transfer(store, group, parts, local))
            .await
            .flatten()
    }

    /// Returns the groups that have received parts, in ascending order.
    pub async fn groups_with_parts(&self) -> io::Result<BTreeSet<GroupId>> {
        let store = self.store.clone();
        let names = self.executor.run_blocking(move || store.disk.list(&store.directory)).await.flatten()?;
        Ok(names.iter().filter_map(|name| name.split_once('-')?.0.parse().ok().map(GroupId)).collect())
    }

    /// Discards the received parts, because a snapshot of the group has taken effect or the replica has
    /// caught up by other means.
    pub async fn clear(&self, group: GroupId) -> io::Result<()> {
        let store = self.store.clone();
        let clear = move || {
            let guard = SnapshotPartsCleanupGuard::acquire(&store, group);
            guard.is_obsolete.store(true, Ordering::Relaxed);
        };
        self.executor.run_blocking(clear).await
    }
}

impl SnapshotPartsCleanupGuard {
    fn acquire(store: &Arc<ReceivedSnapshotPartStore>, group: GroupId) -> Arc<Self> {
        let mut guards = store.cleanup_guards_by_group.lock();
        if let Some(guard) = guards.get(&group).and_then(Weak::upgrade) {
            return guard;
        }
        let (is_obsolete, cleanup_lock) = Default::default();
        let guard = Arc::new(Self { store: store.clone(), group, is_obsolete, cleanup_lock });
        guards.insert(group, Arc::downgrade(&guard));
        guard
    }
}

/// The location from which a part is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SnapshotPartSource {
    /// The replica's own snapshot, at this offset.
    LocalSnapshot(u64),
    ReceivedFromPeer,
}

/// A part and its start offset in the snapshot.
struct SnapshotPartWithOffset {
    start_offset: u64,
    part: SnapshotPart,
    source: SnapshotPartSource,
}

/// The temporary file of a part that is being written.
struct PartialSnapshotPartFile {
    part_index: usize,
    path: PathBuf,
    file: Arc<dyn File>,
    bytes_written: u64,
    checksum: u32,
}

/// A snapshot that is being received.
pub struct IncomingSnapshot {
    part_store: Arc<ReceivedSnapshotPartStore>,
    cleanup_guard: Arc<SnapshotPartsCleanupGuard>,
    parts: Vec<SnapshotPartWithOffset>,
    missing_parts: Vec<bool>,
    local_snapshot: Option<Arc<dyn StateSnapshotContent>>,
    partial_file: Option<PartialSnapshotPartFile>,
}

impl IncomingSnapshot {
    fn plan_snapshot_transfer(
        part_store: Arc<ReceivedSnapshotPartStore>,
        group: GroupId,
        parts: Vec<SnapshotPart>,
        local_snapshot: Option<Arc<dyn StateSnapshotContent>>,
    ) -> io::Result<Self> {
        let cleanup_guard = SnapshotPartsCleanupGuard::acquire(&part_store, group);
        // A transfer that starts during the removal waits here, so that it relies on no part that is being removed.
        let cleaning = cleanup_guard.cleanup_lock.lock();
        if Arc::strong_count(&cleanup_guard) == 1 {
            let needed: HashSet<String> = parts.iter().map(|part| part_file_name(group, part.hash)).collect();
            part_store.remove(group, |name| !needed.contains(name))?;
        }
        drop(cleaning);
        let mut offset = 0;
        let mut local_offsets = HashMap::new();
        // If the local snapshot's parts cannot be listed, none is reused and all are transferred again.
        for part in
            local_snapshot.as_ref().and_then(|local_snapshot| local_snapshot.parts().ok()).unwrap_or_default()
        {
            local_offsets.insert(part, offset);
            offset += part.size_bytes;
        }
        let (mut start_offset, mut seen) = (0, HashSet::new());
        let (mut placed, mut missing_parts) =
            (Vec::with_capacity(parts.len()), Vec::with_capacity(parts.len()));
        for part in parts {
            let source = local_offsets.get(&part).map_or(SnapshotPartSource::ReceivedFromPeer, |offset| {
                SnapshotPartSource::LocalSnapshot(*offset)
            });
            // A part that occurs twice in the snapshot is transferred once.
            let is_needed =
                source == SnapshotPartSource::ReceivedFromPeer && part.size_bytes > 0 && seen.insert(part);
            missing_parts.push(is_needed && !part_store.has_intact_part(group, &part));
            placed.push(SnapshotPartWithOffset { start_offset, part, source });
            start_offset += part.size_bytes;
        }
        Ok(Self {
            part_store,
            cleanup_guard,
            parts: placed,
            missing_parts,
            local_snapshot,
            partial_file: None,
        })
    }

    /// Returns, for each part, whether it must be transferred.
    pub fn missing_parts(&self) -> &[bool] {
        &self.missing_parts
    }

    /// Returns the byte ranges of the snapshot that must be transferred, in order.
    pub fn missing_ranges(&self) -> Vec<Range<u64>> {
        byte_ranges(
            self.parts.iter().map(|placed| placed.part.size_bytes).zip(self.missing_parts.iter().copied()),
        )
    }

    /// Writes a chunk at `offset`, which must be the next missing bytes.
    pub fn write_chunk(&mut self, mut offset: u64, mut bytes: Bytes) -> io::Result<()> {
        while !bytes.is_empty() {
            let part_index =
                self.parts.partition_point(|placed| placed.start_offset <= offset).wrapping_sub(1);
            let placed = self.parts.get(part_index).filter(|_| self.missing_parts[part_index]);
            let placed = placed
                .ok_or_else(|| malformed_message_error("snapshot chunk does not belong to a missing part"))?;
            let (part_offset, length) = (offset - placed.start_offset, placed.part.size_bytes);
            let mut partial = match self.partial_file.take() {
                Some(partial) if partial.part_index == part_index && partial.bytes_written == part_offset => {
                    partial
                }
                Some(_) | None if part_offset == 0 => self.begin_part(part_index)?,
                Some(_) | None => return Err(malformed_message_error("snapshot chunk is out of order")),
            };
            let remaining = usize::try_from(length - part_offset).unwrap_or(usize::MAX);
            let chunk = bytes.split_to(remaining.min(bytes.len()));
            partial.file.write_at(&chunk, part_offset)?;
            partial.checksum = crc32c::crc32c_append(partial.checksum, &chunk);
            partial.bytes_written += chunk.len() as u64;
            offset += chunk.len() as u64;
            if partial.bytes_written < length {
                self.partial_file = Some(partial);
                continue;
            }
            partial.file.write_at(&partial.checksum.to_le_bytes(), length)?;
            let name = part_file_name(self.cleanup_guard.group, self.parts[part_index].part.hash);
            self.part_store.disk.rename(&partial.path, &self.part_store.directory.join(name))?;
            self.missing_parts[part_index] = false;
        }
        Ok(())
    }

    fn begin_part(&self, part_index: usize) -> io::Result<PartialSnapshotPartFile> {
        let number = self.part_store.temp_file_counter.fetch_add(1, Ordering::Relaxed);
        let name = format!(
            "{}.{number}",
            part_file_name(self.cleanup_guard.group, self.parts[part_index].part.hash)
        );
        let path = self.part_store.directory.join(name);
        let file = self.part_store.disk.create(&path)?;
        Ok(PartialSnapshotPartFile { part_index, path, file, bytes_written: 0, checksum: 0 })
    }

    /// Returns the snapshot if it is complete. Its parts are read from wherever they are stored.
    pub fn finish(self) -> io::Result<Arc<dyn StateSnapshotContent>> {
        if self.missing_parts.contains(&true) {
            return Err(malformed_message_error("snapshot is missing a part"));
        }
        let Self { part_store, cleanup_guard, parts, local_snapshot, .. } = self;
        Ok(Arc::new(AssembledSnapshot {
            part_store,
            cleanup_guard,
            parts,
            local_snapshot,
            open_part_file: Mutex::default(),
        }))
    }
}

/// Returns the selected parts as byte ranges of the snapshot.
pub(crate) fn byte_ranges(parts: impl Iterator<Item = (u64, bool)>) -> Vec<Range<u64>> {
    let mut byte_ranges: Vec<Range<u64>> = Vec::new();
    let mut start = 0;
    for (bytes, is_selected) in parts {
        let end = start + bytes;
        match byte_ranges.last_mut() {
            Some(last) if is_selected && last.end == start => last.end = end,
            Some(_) | None if is_selected => byte_ranges.push(start..end),
            Some(_) | None => {}
        }
        start = end;
    }
    byte_ranges
}

/// A snapshot whose parts are all available locally.
struct AssembledSnapshot {
    part_store: Arc<ReceivedSnapshotPartStore>,
    cleanup_guard: Arc<SnapshotPartsCleanupGuard>,
    parts: Vec<SnapshotPartWithOffset>,
    local_snapshot: Option<Arc<dyn StateSnapshotContent>>,
    /// The open file of the most recently read part.
    open_part_file: Mutex<Option<(usize, Arc<dyn File>)>>,
}

impl AssembledSnapshot {
    fn open_part_file(&self, part_index: usize) -> io::Result<Arc<dyn File>> {
        let mut open = self.open_part_file.lock();
        if let Some((_, file)) = open.as_ref().filter(|(open_index, _)| *open_index == part_index) {
            return Ok(file.clone());
        }
        let name = part_file_name(self.cleanup_guard.group, self.parts[part_index].part.hash);
        let file = self.part_store.disk.open(&self.part_store.directory.join(name))?;
        *open = Some((part_index, file.clone()));
        Ok(file)
    }
}

impl StateSnapshotContent for AssembledSnapshot {
    fn parts(&self) -> io::Result<Vec<SnapshotPart>> {
        Ok(self.parts.iter().map(|placed| placed.part).collect())
    }

    fn read(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        while !buffer.is_empty() {
            let eof = || io::Error::from(io::ErrorKind::UnexpectedEof);
            let part_index = self
                .parts
                .partition_point(|placed| placed.start_offset <= offset)
                .checked_sub(1)
                .ok_or_else(eof)?;
            let placed = &self.parts[part_index];
            let part_offset = offset - placed.start_offset;
            let remaining = usize::try_from(placed.part.size_bytes.saturating_sub(part_offset))
                .map_err(io::Error::other)?;
            if remaining == 0 {
                return Err(eof());
            }
            let length = remaining.min(buffer.len());
            let (head, tail) = std::mem::take(&mut buffer).split_at_mut(length);
            match (placed.source, &self.local_snapshot) {
                (SnapshotPartSource::LocalSnapshot(offset), Some(local)) => {
                    local.read(offset + part_offset, head)?;
                }
                (SnapshotPartSource::LocalSnapshot(_) | SnapshotPartSource::ReceivedFromPeer, _) => {
                    self.open_part_file(part_index)?.read_at(head, part_offset)?;
                }
            }
            offset += length as u64;
            buffer = tail;
        }
        Ok(())
    }
}

/// Returns whether the sizes that a peer announced add up to more than the limit.
fn is_too_large(parts: &[SnapshotPart]) -> bool {
    parts.iter().fold(0_u64, |sum, part| sum.saturating_add(part.size_bytes)) > STATE_SNAPSHOT_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;
    use std::sync::Barrier;

    /// Receives the first of a snapshot's two parts, and half of the second.
    async fn receive_partly(inbox: &SnapshotInbox, group: u32) -> IncomingSnapshot {
        let parts = [1, 2].map(|byte| SnapshotPart { hash: [byte; 16], size_bytes: 4 });
        let mut incoming = inbox.begin_receiving(GroupId(group), parts.to_vec(), None).await.unwrap();
        incoming.write_chunk(0, Bytes::from_static(b"abcdef")).unwrap();
        incoming
    }

    async fn group_numbers(inbox: &SnapshotInbox) -> Vec<u32> {
        inbox.groups_with_parts().await.unwrap().into_iter().map(|group| group.0).collect()
    }

    #[tokio::test]
    async fn abandoned_parts_are_listed_and_removed_by_group() {
        let (disk, directory) = (Arc::new(MemoryDisk::new()), Path::new("inbox"));
        let open = || SnapshotInbox::new(disk.clone(), directory, Executor::Threads).unwrap();
        let inbox = open();
        for group in [1, 2, 12] {
            drop(receive_partly(&inbox, group).await);
        }
        assert_eq!(group_numbers(&inbox).await, [1, 2, 12]);
        inbox.clear(GroupId(1)).await.unwrap();
        assert_eq!(group_numbers(&inbox).await, [2, 12]);
        assert_eq!(disk.list(directory).unwrap().len(), 4, "the other groups keep both of their files");

        let restarted = open();
        assert_eq!(group_numbers(&restarted).await, [2, 12]);
        restarted.clear(GroupId(12)).await.unwrap();
        assert_eq!(disk.list(directory).unwrap(), [part_file_name(GroupId(2), [1; 16])]);
    }

    #[tokio::test]
    async fn cleared_parts_remain_until_their_last_reader_ends() {
        let disk = Arc::new(MemoryDisk::new());
        let inbox = SnapshotInbox::new(disk, Path::new("inbox"), Executor::Threads).unwrap();
        let mut incoming = receive_partly(&inbox, 1).await;
        inbox.clear(GroupId(1)).await.unwrap();
        incoming.write_chunk(6, Bytes::from_static(b"gh")).unwrap();
        let (snapshot, mut bytes) = (incoming.finish().unwrap(), [0_u8; 8]);
        snapshot.read(0, &mut bytes).unwrap();
        assert_eq!(&bytes, b"abcdefgh");
        drop(snapshot);
        assert_eq!(group_numbers(&inbox).await, Vec::<u32>::new());
    }

    /// A disk that pauses before it removes a file, from one rendezvous at the barrier until the next.
    struct PausingDisk(MemoryDisk, Barrier);

    impl Disk for PausingDisk {
        fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
            self.0.open(path)
        }
        fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
            self.0.create(path)
        }
        fn create_dir(&self, path: &Path) -> io::Result<()> {
            self.0.create_dir(path)
        }
        fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
            self.0.list(directory)
        }
        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            self.0.rename(from, to)
        }
        fn remove(&self, path: &Path) -> io::Result<()> {
            self.1.wait();
            self.1.wait();
            self.0.remove(path)
        }
        fn sync_dir(&self, directory: &Path) -> io::Result<()> {
            self.0.sync_dir(directory)
        }
    }

    #[test]
    fn transfer_waits_while_another_removes_parts() {
        let disk = Arc::new(PausingDisk(MemoryDisk::new(), Barrier::new(2)));
        let store = SnapshotInbox::new(disk.clone(), Path::new("inbox"), Executor::Threads).unwrap().store;
        let plan = |byte: u8| {
            let parts = vec![SnapshotPart { hash: [byte; 16], size_bytes: 4 }];
            IncomingSnapshot::plan_snapshot_transfer(store.clone(), GroupId(1), parts, None).unwrap()
        };
        plan(1).write_chunk(0, Bytes::from_static(b"abcd")).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| drop(plan(2)));
            disk.1.wait();
            let guard = SnapshotPartsCleanupGuard::acquire(&store, GroupId(1));
            let is_locked = guard.cleanup_lock.try_lock().is_none();
            let second = scope.spawn(|| plan(1));
            disk.1.wait();
            assert!(is_locked);
            assert_eq!(second.join().unwrap().missing_parts(), [true]);
        });
    }

    #[test]
    fn removal_by_the_last_reader_does_not_block_other_tasks() {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let disk = Arc::new(PausingDisk(MemoryDisk::new(), Barrier::new(2)));
        let inbox = SnapshotInbox::new(disk.clone(), Path::new("inbox"), Executor::Threads).unwrap();
        let parts = vec![SnapshotPart { hash: [1; 16], size_bytes: 4 }];
        let mut incoming = runtime.block_on(inbox.begin_receiving(GroupId(1), parts, None)).unwrap();
        incoming.write_chunk(0, Bytes::from_static(b"abcd")).unwrap();
        runtime.block_on(inbox.clear(GroupId(1))).unwrap();
        drop(runtime.spawn(async move { drop(incoming) }));
        disk.1.wait();
        let (done, finished) = std::sync::mpsc::channel();
        drop(runtime.spawn(async move { done.send(()).unwrap() }));
        let other_task = finished.recv_timeout(std::time::Duration::from_secs(30));
        disk.1.wait();
        other_task.unwrap();
    }

    #[test]
    fn sizes_that_overflow_are_too_large() {
        let parts = |sizes: [u64; 2]| sizes.map(|size_bytes| SnapshotPart { hash: [0; 16], size_bytes });
        assert!(!is_too_large(&parts([STATE_SNAPSHOT_BYTES_MAX - 1, 1])));
        assert!(is_too_large(&parts([STATE_SNAPSHOT_BYTES_MAX, 1])));
        assert!(is_too_large(&parts([u64::MAX, 2])));
    }
}
