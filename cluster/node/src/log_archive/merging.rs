//! Merges small files. A lightly used log gets a file for each window with activity, which is thousands per
//! day.
//!
//! Files end at every index that is a multiple of [`ENTRIES_PER_ARCHIVE_BLOCK`]. At such a boundary the files before it
//! are merged, and once a bucket is full all its files are, into files of up to [`ARCHIVE_FILE_BYTES_MAX`].
//!
//! **Invariants.** A merged file is complete and durable before the files that it replaces are removed, and a
//! reader of one of those finds its entries in the merged file ([`read`]). Several nodes may perform the same
//! merge, because a file's name determines its contents. A corrupt file and its neighbours are left
//! unchanged. Merges run concurrently with each other and with the archiver, so each has its own temporary files.
//! The merge of a full bucket removes those that crashes have left.

use super::boundaries::{ARCHIVE_FILE_BYTES_MAX, ENTRIES_PER_ARCHIVE_BLOCK};
use super::chain::{HashLinkedEntries, VerifiedLogChain, entry_digest};
use super::file_ops::{list_directory, read_file, remove};
use super::{LogArchiveCatalogue, from_archive_entry, group_dir, range_file_path};
use fen_store::disk::Disk;
use fen_store::log_archive::{
    self as files, ArchiveError, ArchivedLogEntry, LogOwner, LogRange, range_directory,
};
use std::path::Path;

pub(super) fn completes_block(file: &LogRange) -> bool {
    (file.last_index + 1).is_multiple_of(ENTRIES_PER_ARCHIVE_BLOCK)
}

pub(super) fn completes_bucket(file: &LogRange) -> bool {
    range_directory(file.last_index + 1) != range_directory(file.first_index)
}

/// Merges the block or bucket that the last file completes.
pub(super) fn merge_completed_block_or_bucket(
    disk: &dyn Disk,
    owner: LogOwner,
    last: &LogRange,
    node: u64,
) -> Result<(), ArchiveError> {
    if !completes_block(last) {
        return Ok(());
    }
    let (next, bucket) = (last.last_index + 1, range_directory(last.first_index));
    let first = if completes_bucket(last) { 0 } else { next - ENTRIES_PER_ARCHIVE_BLOCK };
    if completes_bucket(last) {
        remove_temporary_files(disk, &group_dir(owner).join(&bucket))?;
    }
    // The merges of a block and of its bucket can write the same file at the same time.
    let writer = node.wrapping_add(next << 32);
    let catalogue = LogArchiveCatalogue::open(disk, owner)?;
    let is_candidate = |range: &&LogRange| {
        range_directory(range.first_index) == bucket && range.first_index >= first && range.last_index < next
    };
    let Some(first_index) = catalogue.ranges().iter().find(is_candidate).map(|range| range.first_index)
    else {
        return Ok(());
    };
    let chain: Vec<LogRange> = catalogue
        .contiguous_ranges_from(first_index)
        .into_iter()
        .take_while(|file| is_candidate(&file))
        .collect();
    for run in mergeable_file_runs(&chain) {
        let Some(merged) = merge(disk, owner, run, writer)? else { continue };
        let is_replaced = |range: &&LogRange| {
            **range != merged
                && range.first_index >= merged.first_index
                && range.last_index <= merged.last_index
        };
        for range in catalogue.ranges().iter().filter(is_replaced) {
            remove(disk, &range_file_path(owner, range))?;
        }
    }
    Ok(())
}

/// Removes the temporary files of a full bucket. A write that is still in progress fails, which is harmless because
/// its entries are already in the bucket.
fn remove_temporary_files(disk: &dyn Disk, bucket: &Path) -> Result<(), ArchiveError> {
    for name in list_directory(disk, bucket)? {
        if name.starts_with("draft-") {
            remove(disk, &bucket.join(name))?;
        }
    }
    Ok(())
}

/// Groups consecutive files into runs that fit the maximum file size. Runs of a single file are omitted.
fn mergeable_file_runs(chain: &[LogRange]) -> Vec<&[LogRange]> {
    let (mut runs, mut start, mut bytes) = (Vec::new(), 0, 0);
    for (index, file) in chain.iter().enumerate() {
        if index > start && bytes + file.file_bytes > ARCHIVE_FILE_BYTES_MAX {
            runs.push(&chain[start..index]);
            (start, bytes) = (index, 0);
        }
        bytes += file.file_bytes;
    }
    runs.push(&chain[start..]);
    runs.retain(|run| run.len() > 1);
    runs
}

/// Writes one file with the entries of `run`. Returns `None` if one of the files is corrupt or another node
/// has merged it.
fn merge(
    disk: &dyn Disk,
    owner: LogOwner,
    run: &[LogRange],
    writer: u64,
) -> Result<Option<LogRange>, ArchiveError> {
    let mut parts = Vec::with_capacity(run.len());
    for file in run {
        let Some(bytes) = read_file(disk, &range_file_path(owner, file))? else { return Ok(None) };
        parts.push(bytes);
    }
    let mut entries: Vec<ArchivedLogEntry<'_>> = Vec::new();
    let (mut chain, mut link) = (VerifiedLogChain::default(), None);
    for (file, bytes) in run.iter().zip(&parts) {
        let next = entries.last().map_or(file.first_index, |entry| entry.index + 1);
        match files::decode(owner, bytes, &file.name()) {
            Ok((_, decoded)) => {
                let previous_entry_digest = files::read_previous_digest(owner, bytes, &file.name())?;
                // Merging drops the hash links between the merged files, so it must not hide a broken link.
                let linked = HashLinkedEntries {
                    previous_entry_digest,
                    entries: decoded.iter().map(from_archive_entry).collect(),
                };
                if let Err(error) = chain.extend(&linked) {
                    tracing::warn!(%error, "log archive files are not merged");
                    return Ok(None);
                }
                if entries.is_empty() {
                    link = previous_entry_digest;
                }
                // Files from different writers may overlap if archiving was restarted.
                entries.extend(decoded.into_iter().filter(|entry| entry.index >= next));
            }
            Err(error) => {
                tracing::warn!(fault = %error, "skipping the merge of an unreadable log archive file");
                return Ok(None);
            }
        }
    }
    let (merged, bytes) = files::encode_with_previous_digest(owner, link, &entries);
    files::write_file_atomically(disk, &range_file_path(owner, &merged), &bytes, writer)?;
    Ok(Some(merged))
}

/// Reads a file's entries. If the file has been merged since it was listed, reads them from the merged file.
pub(crate) fn read(
    disk: &dyn Disk,
    owner: LogOwner,
    file: &LogRange,
) -> Result<HashLinkedEntries, ArchiveError> {
    let path = range_file_path(owner, file);
    let (path, bytes) = if let Some(bytes) = read_file(disk, &path)? {
        (path, bytes)
    } else {
        let bucket = group_dir(owner).join(range_directory(file.first_index));
        let covers = |name: &String| {
            LogRange::parse_name(name)
                .is_some_and(|(first, last)| first <= file.first_index && last >= file.last_index)
        };
        let merged = disk.list(&bucket).unwrap_or_default().into_iter().find(covers);
        let path = merged.map_or(path, |name| bucket.join(name));
        let bytes = files::read(disk, &path)?;
        (path, bytes)
    };
    let name = path.display().to_string();
    let (_, entries) = files::decode(owner, &bytes, &name)?;
    let previous_entry_digest = match entries.iter().find(|entry| entry.index + 1 == file.first_index) {
        Some(entry) => Some(entry_digest(&from_archive_entry(entry))),
        None => files::read_previous_digest(owner, &bytes, &name)?,
    };
    let selected = entries.iter().filter(|entry| (file.first_index..=file.last_index).contains(&entry.index));
    Ok(HashLinkedEntries { previous_entry_digest, entries: selected.map(from_archive_entry).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::{DiskCallKind, File, InjectedFault, InjectedFaultEffect, MemoryDisk};
    use std::io;
    use std::sync::Arc;

    const SAMPLE_LOG_OWNER: LogOwner = LogOwner { cluster: 7, group: 2 };

    /// Writes files of `each` entries for `first..end`, as a lightly used log would.
    fn write_sample_files(disk: &MemoryDisk, (first, end): (u64, u64), each: usize) -> Vec<LogRange> {
        let indexes: Vec<u64> = (first..end).collect();
        let mut written = Vec::new();
        for part in indexes.chunks(each) {
            let bodies: Vec<[u8; 8]> = part.iter().map(|index| index.to_le_bytes()).collect();
            let entry = |(index, body)| ArchivedLogEntry {
                index,
                term: 1,
                kind: 2,
                timestamp: 5,
                log_time: index,
                body,
            };
            let entries: Vec<ArchivedLogEntry<'_>> =
                (part[0]..).zip(bodies.iter().map(<[u8; 8]>::as_slice)).map(entry).collect();
            let (range, bytes) = files::encode(SAMPLE_LOG_OWNER, &entries);
            let path = range_file_path(SAMPLE_LOG_OWNER, &range);
            disk.create_dir(path.parent().unwrap()).unwrap();
            files::write_file_atomically(disk, &path, &bytes, 1).unwrap();
            written.push(range);
        }
        written
    }

    fn index_ranges(disk: &MemoryDisk) -> Vec<(u64, u64)> {
        let catalogue = LogArchiveCatalogue::open(disk, SAMPLE_LOG_OWNER).unwrap();
        catalogue.ranges().iter().map(|file| (file.first_index, file.last_index)).collect()
    }

    #[test]
    fn small_files_are_merged_and_stay_readable() {
        let disk = MemoryDisk::new();
        // An archive that was started in the middle of a block.
        let small = write_sample_files(&disk, (4_000, 2 * ENTRIES_PER_ARCHIVE_BLOCK), 700);
        merge_completed_block_or_bucket(&disk, SAMPLE_LOG_OWNER, &small[2], 1).unwrap();
        assert_eq!(index_ranges(&disk).len(), small.len(), "no merge before a block is complete");
        merge_completed_block_or_bucket(&disk, SAMPLE_LOG_OWNER, small.last().unwrap(), 1).unwrap();
        assert_eq!(index_ranges(&disk), [(4_000, 4_699), (4_700, 2 * ENTRIES_PER_ARCHIVE_BLOCK - 1)]);
        let entries = read(&disk, SAMPLE_LOG_OWNER, &small[3]).unwrap().entries;
        let (first, last) = (entries.first().unwrap(), entries.last().unwrap());
        assert_eq!((first.position.index, last.position.index), (small[3].first_index, small[3].last_index));
        assert_eq!(first.body[..], small[3].first_index.to_le_bytes());
    }

    #[test]
    fn files_of_two_histories_are_not_merged() {
        let disk = MemoryDisk::new();
        write_sample_files(&disk, (1, ENTRIES_PER_ARCHIVE_BLOCK - 1), 2_000);
        let entry = ArchivedLogEntry {
            index: ENTRIES_PER_ARCHIVE_BLOCK - 1,
            term: 1,
            kind: 2,
            timestamp: 5,
            log_time: 0,
            body: b"other",
        };
        let (last, bytes) =
            files::encode_with_previous_digest(SAMPLE_LOG_OWNER, std::num::NonZeroU64::new(1), &[entry]);
        files::write_file_atomically(&disk, &range_file_path(SAMPLE_LOG_OWNER, &last), &bytes, 1).unwrap();
        merge_completed_block_or_bucket(&disk, SAMPLE_LOG_OWNER, &last, 1).unwrap();
        assert_eq!(index_ranges(&disk).len(), 4);
    }

    #[test]
    fn full_bucket_is_merged_unless_a_file_is_corrupt() {
        let disk = MemoryDisk::new();
        let blocks = write_sample_files(&disk, (1 << 16, 2 << 16), 4_096);
        let path = range_file_path(SAMPLE_LOG_OWNER, &blocks[3]);
        assert!(disk.flip_bit(&path, 200, 1));
        merge_completed_block_or_bucket(&disk, SAMPLE_LOG_OWNER, blocks.last().unwrap(), 1).unwrap();
        assert_eq!(index_ranges(&disk).len(), blocks.len(), "no readable data is lost");
        assert!(disk.flip_bit(&path, 200, 1));
        merge_completed_block_or_bucket(&disk, SAMPLE_LOG_OWNER, blocks.last().unwrap(), 1).unwrap();
        assert_eq!(index_ranges(&disk), [(1 << 16, (2 << 16) - 1)]);
    }

    /// A disk on which another task runs just before each rename.
    struct InterleavingDisk<'a> {
        disk: &'a MemoryDisk,
        before_rename: &'a (dyn Fn() + Sync),
    }

    impl Disk for InterleavingDisk<'_> {
        fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
            self.disk.open(path)
        }

        fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
            self.disk.create(path)
        }

        fn create_dir(&self, path: &Path) -> io::Result<()> {
            self.disk.create_dir(path)
        }

        fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
            self.disk.list(directory)
        }

        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            (self.before_rename)();
            self.disk.rename(from, to)
        }

        fn remove(&self, path: &Path) -> io::Result<()> {
            self.disk.remove(path)
        }

        fn sync_dir(&self, directory: &Path) -> io::Result<()> {
            self.disk.sync_dir(directory)
        }
    }

    /// Runs a write and stops it before it renames its temporary file.
    fn interrupt_write(disk: &MemoryDisk, write: impl FnOnce() -> Result<(), ArchiveError>) {
        disk.inject_fault(InjectedFault {
            call_kind: Some(DiskCallKind::Sync),
            calls_before_fault: 0,
            effect: InjectedFaultEffect::Halt,
        });
        write().unwrap_err();
        disk.simulate_process_kill();
    }

    #[test]
    fn merge_does_not_rename_the_temporary_file_of_another_write() {
        let end = ENTRIES_PER_ARCHIVE_BLOCK;
        // The same node writes the next file, or the merged one.
        for (first_index, last_index) in [(end, end), (1, end - 1)] {
            let disk = MemoryDisk::new();
            let small = write_sample_files(&disk, (1, end), 2_000);
            let other = LogRange { first_index, last_index, latest_log_time: 0, file_bytes: 0 };
            let path = range_file_path(SAMPLE_LOG_OWNER, &other);
            let start_write =
                || interrupt_write(&disk, || files::write_file_atomically(&disk, &path, b"partial", 1));
            let shared = InterleavingDisk { disk: &disk, before_rename: &start_write };
            merge_completed_block_or_bucket(&shared, SAMPLE_LOG_OWNER, small.last().unwrap(), 1).unwrap();
            assert_eq!(index_ranges(&disk), [(1, end - 1)]);
            assert_eq!(read(&disk, SAMPLE_LOG_OWNER, &small[0]).unwrap().entries.len(), 2_000);
        }
    }

    #[test]
    fn bucket_merge_removes_the_temporary_files_of_crashed_and_running_merges() {
        let disk = MemoryDisk::new();
        let halves = write_sample_files(&disk, (1 << 16, 2 << 16), 2_048);
        let merge_at = |disk: &dyn Disk, file: usize| {
            merge_completed_block_or_bucket(disk, SAMPLE_LOG_OWNER, &halves[file], 1)
        };
        let names = || disk.list(&group_dir(SAMPLE_LOG_OWNER).join(range_directory(1 << 16))).unwrap();
        interrupt_write(&disk, || merge_at(&disk, 1));
        assert_eq!(names().len(), halves.len() + 1);

        let merge_bucket = || merge_at(&disk, halves.len() - 1).unwrap();
        merge_at(&InterleavingDisk { disk: &disk, before_rename: &merge_bucket }, 3).unwrap_err();
        assert_eq!(index_ranges(&disk), [(1 << 16, (2 << 16) - 1)]);
        assert_eq!(names().len(), 1);
    }
}
