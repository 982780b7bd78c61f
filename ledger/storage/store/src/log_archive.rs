//! Log archive files: immutable ranges of one group's log, stored separately from the nodes' disks.
//!
//! ```text
//! <first entry>-<last entry>.log     a header of 80 bytes, then for each entry 48 bytes and its body
//! ```
//! **Invariants.** A file's bytes depend only on the entries in its range and the entry before them, so every
//! writer of a range produces the same file and concurrent writers are harmless. A file appears atomically.
//! Every byte is checksummed and each entry records its position, so a truncated, modified or misnamed file
//! is rejected with an error that names it.
//!
//! Out of scope: choosing range boundaries and interpreting entries. `fen-node` does both.

use crate::disk::Disk;
use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use thiserror::Error;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

const MAGIC: [u8; 8] = *b"FENLOGAR";
const FORMAT_VERSION: u32 = 1;
/// The size of the file header.
pub const HEADER_BYTES: usize = size_of::<ArchiveFileHeader>();
const ENTRY_BYTES: usize = size_of::<EntryHeader>();
/// The maximum size of a file that is read.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// Identifies the group that a log belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogOwner {
    /// The cluster's id.
    pub cluster: u128,
    /// The group's number within the cluster.
    pub group: u32,
}

/// A summary of an archive file's contents.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LogRange {
    /// The index of the first entry.
    pub first_index: u64,
    /// The index of the last entry.
    pub last_index: u64,
    /// The latest time of any entry; 0 if no entry has a time.
    pub latest_log_time: u64,
    /// The file's length.
    pub file_bytes: u64,
}

impl LogRange {
    /// Returns the file's name.
    pub fn name(&self) -> String {
        format!("{:016}-{:016}.log", self.first_index, self.last_index)
    }

    /// Parses the first and last index from a file name. Returns `None` if it is not the name of an archive
    /// file.
    pub fn parse_name(name: &str) -> Option<(u64, u64)> {
        let (first, last) = name.strip_suffix(".log")?.split_once('-')?;
        let (first, last) = (first.parse().ok()?, last.parse().ok()?);
        (first <= last).then_some((first, last))
    }
}

/// An entry of a group's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ArchivedLogEntry<'a> {
    /// The entry's log index.
    pub index: u64,
    /// The term in which it was proposed.
    pub term: u64,
    /// The entry kind, as numbered by the replication layer.
    pub kind: u16,
    /// The leader's clock when it was proposed.
    pub timestamp: u64,
    /// The time used to cut the logs of several groups at a consistent point; 0 if the entry has none.
    pub log_time: u64,
    /// The entry's payload.
    pub body: &'a [u8],
}

/// An error from reading or writing an archive file.
#[derive(Debug, Error)]
pub enum ArchiveError {
    /// An I/O error.
    #[error("{file}: {source}")]
    Io {
        /// The file's path.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is corrupt.
    #[error("{file} is corrupt: {reason}; restore it from a second copy of the archive")]
    Corrupt {
        /// The file's path.
        file: String,
        /// The check that failed.
        reason: &'static str,
    },
    /// The file was written by a newer release.
    #[error(
        "{file} has format {version}, but this release supports {FORMAT_VERSION}: install the newer release"
    )]
    NewerFormat {
        /// The file's path.
        file: String,
        /// The file's format version.
        version: u32,
    },
}

#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct ArchiveFileHeader {
    magic: [u8; 8],
    version: u32,
    /// The checksum of this header, calculated with this field set to zero.
    checksum: u32,
    cluster_id: [u8; 16],
    first_index: u64,
    last_index: u64,
    latest_log_time: u64,
    file_bytes: u64,
    group: u32,
    /// The checksum over all entries' checksums.
    entries_checksum: u32,
    /// The digest of the entry before `first_index`; 0 if the writer did not record it.
    previous_entry_digest: u64,
}

const _: () = assert!(HEADER_BYTES == 80);

/// The header that precedes an entry's body.
#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct EntryHeader {
    /// The checksum of the rest of this header and the body.
    checksum: u32,
    length: u32,
    index: u64,
    term: u64,
    timestamp: u64,
    log_time: u64,
    kind: u16,
    reserved: [u8; 6],
}

const _: () = assert!(ENTRY_BYTES == 48);

impl ArchiveFileHeader {
    fn calculate_checksum(self) -> u32 {
        crc32c::crc32c(Self { checksum: 0, ..self }.as_bytes())
    }

    fn log_range(&self) -> LogRange {
        LogRange {
            first_index: self.first_index,
            last_index: self.last_index,
            latest_log_time: self.latest_log_time,
            file_bytes: self.file_bytes,
        }
    }

    /// Parses and validates a file's header, and checks that it belongs to `owner`.
    fn read(bytes: &[u8], owner: LogOwner, file: &str) -> Result<Self, ArchiveError> {
        let corrupt = |reason| ArchiveError::Corrupt { file: file.to_owned(), reason };
        let (header, _) =
            Self::read_from_prefix(bytes).map_err(|_| corrupt("it is truncated within its header"))?;
        if header.magic != MAGIC {
            return Err(corrupt("it does not start with the log archive magic number"));
        }
        if header.version > FORMAT_VERSION {
            return Err(ArchiveError::NewerFormat { file: file.to_owned(), version: header.version });
        }
        if header.checksum != header.calculate_checksum() {
            return Err(corrupt("its header checksum does not match"));
        }
        if (header.cluster_id, header.group) != (owner.cluster.to_be_bytes(), owner.group) {
            return Err(corrupt("it belongs to another group's log"));
        }
        Ok(header)
    }
}

impl EntryHeader {
    fn calculate_checksum(self, body: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c(&self.as_bytes()[4..]), body)
    }
}

/// Encodes a non-empty range of consecutive entries as a file.
///
/// # Panics
/// Panics if `entries` is empty or has a gap.
pub fn encode(owner: LogOwner, entries: &[ArchivedLogEntry<'_>]) -> (LogRange, Vec<u8>) {
    encode_with_previous_digest(owner, None, entries)
}

/// Like [`encode`], and links the file to the entry before it by that entry's digest.
///
/// # Panics
/// If `entries` is empty or not contiguous.
pub fn encode_with_previous_digest(
    owner: LogOwner,
    previous: Option<NonZeroU64>,
    entries: &[ArchivedLogEntry<'_>],
) -> (LogRange, Vec<u8>) {
    let first_index = entries.first().expect("a log range must not be empty").index;
    let mut bytes = vec![0; HEADER_BYTES];
    let (mut checksums, mut latest_log_time) = (0, 0);
    for (index, entry) in (first_index..).zip(entries) {
        assert_eq!(entry.index, index, "a log range must have no gaps");
        let entry_header = EntryHeader {
            checksum: 0,
            length: u32::try_from(entry.body.len()).expect("an entry is shorter than 4 GiB"),
            index,
            term: entry.term,
            timestamp: entry.timestamp,
            log_time: entry.log_time,
            kind: entry.kind,
            reserved: [0; 6],
        };
        let entry_header =
            EntryHeader { checksum: entry_header.calculate_checksum(entry.body), ..entry_header };
        checksums = crc32c::crc32c_append(checksums, &entry_header.checksum.to_le_bytes());
        latest_log_time = latest_log_time.max(entry.log_time);
        bytes.extend_from_slice(entry_header.as_bytes());
        bytes.extend_from_slice(entry.body);
    }
    let header = ArchiveFileHeader {
        magic: MAGIC,
        version: FORMAT_VERSION,
        checksum: 0,
        cluster_id: owner.cluster.to_be_bytes(),
        first_index,
        last_index: first_index + entries.len() as u64 - 1,
        latest_log_time,
        file_bytes: bytes.len() as u64,
        group: owner.group,
        entries_checksum: checksums,
        previous_entry_digest: previous.map_or(0, NonZeroU64::get),
    };
    let header = ArchiveFileHeader { checksum: header.calculate_checksum(), ..header };
    bytes[..HEADER_BYTES].copy_from_slice(header.as_bytes());
    (header.log_range(), bytes)
}

/// Decodes the entries of a file. `file` is its name, for error messages.
///
/// # Errors
/// Returns an error if the bytes differ in any way from those that were written.
pub fn decode<'a>(
    owner: LogOwner,
    bytes: &'a [u8],
    file: &str,
) -> Result<(LogRange, Vec<ArchivedLogEntry<'a>>), ArchiveError> {
    let corrupt = |reason| ArchiveError::Corrupt { file: file.to_owned(), reason };
    let header = ArchiveFileHeader::read(bytes, owner, file)?;
    if header.file_bytes != bytes.len() as u64 {
        return Err(corrupt("its length does not match its header"));
    }
    let (mut rest, mut entries, mut checksums) = (&bytes[HEADER_BYTES..], Vec::new(), 0);
    for index in header.first_index..=header.last_index {
        let truncated = || corrupt("it is truncated within an entry");
        let (entry_header, remaining) = EntryHeader::read_from_prefix(rest).map_err(|_| truncated())?;
        let length = usize::try_from(entry_header.length).map_err(|_| truncated())?;
        let (body, remaining) = remaining.split_at_checked(length).ok_or_else(truncated)?;
        if entry_header.checksum != entry_header.calculate_checksum(body) || entry_header.index != index {
            return Err(corrupt("an entry has the wrong checksum or index"));
        }
        checksums = crc32c::crc32c_append(checksums, &entry_header.checksum.to_le_bytes());
        let EntryHeader { term, timestamp, log_time, kind, .. } = entry_header;
        entries.push(ArchivedLogEntry { index, term, kind, timestamp, log_time, body });
        rest = remaining;
    }
    if !rest.is_empty() || checksums != header.entries_checksum {
        return Err(corrupt("its entries do not match its header"));
    }
    Ok((header.log_range(), entries))
}

/// The digest that [`encode_with_previous_digest`] recorded; `None` if the file has no link, as in releases up to 0.3.0.
///
/// # Errors
/// The header is corrupt.
pub fn read_previous_digest(
    owner: LogOwner,
    bytes: &[u8],
    file: &str,
) -> Result<Option<NonZeroU64>, ArchiveError> {
    Ok(NonZeroU64::new(ArchiveFileHeader::read(bytes, owner, file)?.previous_entry_digest))
}

fn io_error_at(path: &Path) -> impl Fn(io::Error) -> ArchiveError {
    let file = path.display().to_string();
    move |source| ArchiveError::Io { file: file.clone(), source }
}

/// Writes a file atomically and durably, through a temporary file `draft-<number>` in the same directory. The number
/// depends on the file's name and on `writer`, so only concurrent writers of the same file need different `writer`
/// numbers. Repeating an interrupted write removes its temporary file.
///
/// Mounted object storage cannot rename. There the file is written under its final name, which such storage
/// exposes only once the file is complete.
///
/// # Errors
/// Returns an error if an I/O operation fails, or if the temporary file is removed during the write.
pub fn write_file_atomically(
    disk: &dyn Disk,
    path: &Path,
    bytes: &[u8],
    writer: u64,
) -> Result<(), ArchiveError> {
    let to_error = io_error_at(path);
    let directory = path.parent().unwrap_or(Path::new(""));
    let name_hash = crc32c::crc32c(path.file_name().unwrap_or_default().as_encoded_bytes());
    let writer = writer.wrapping_add(u64::from(name_hash) << 32);
    let temp_path = directory.join(format!("draft-{writer}"));
    disk.remove_if_present(&temp_path).map_err(&to_error)?;
    let write = || {
        let file = disk.create(&temp_path)?;
        file.write_at(bytes, 0)?;
        file.sync()?;
        drop(file);
        match disk.rename(&temp_path, path) {
            Ok(()) => disk.sync_dir(directory),
            // A cleanup has removed the temporary file. This storage can rename, so a write in place is not atomic.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(error),
            Err(rename_error) => {
                // If writing in place fails too, the cause is something else, and the rename hit it first.
                write_in_place(disk, path, bytes).map_err(|_| rename_error)?;
                drop(disk.remove(&temp_path));
                Ok(())
            }
        }
    };
    write().inspect_err(|_| drop(disk.remove(&temp_path))).map_err(to_error)
}

/// Writes a file under its final name, replacing a truncated one.
fn write_in_place(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = match disk.create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            if read(disk, path).is_ok_and(|existing| existing == bytes) {
                return Ok(());
            }
            disk.remove(path)?;
            disk.create(path)?
        }
        created => created?,
    };
    file.write_at(bytes, 0)?;
    file.sync()?;
    drop(file);
    match disk.sync_dir(path.parent().unwrap_or(Path::new(""))) {
        // Object storage has no directories to sync.
        Err(error) if matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput) => {
            Ok(())
        }
        synced => synced,
    }
}

/// Reads an entire file.
///
/// # Errors
/// Returns an error if an I/O operation fails or the file is larger than any valid archive file.
pub fn read(disk: &dyn Disk, path: &Path) -> Result<Vec<u8>, ArchiveError> {
    let read = || {
        let file = disk.open(path)?;
        if file.size()? > FILE_BYTES_MAX {
            return Err(io::Error::other("it is too large to be a log archive file"));
        }
        file.read_all()
    };
    read().map_err(io_error_at(path))
}

/// Returns a file's summary, reading only its header.
///
/// # Errors
/// Returns an error if an I/O operation fails or the header is invalid.
pub fn read_summary(disk: &dyn Disk, path: &Path, owner: LogOwner) -> Result<LogRange, ArchiveError> {
    let name = path.display().to_string();
    let read = || {
        let file = disk.open(path)?;
        let size = file.size()?;
        let mut bytes = vec![0; usize::try_from(size).unwrap_or(usize::MAX).min(HEADER_BYTES)];
        file.read_at(&mut bytes, 0)?;
        Ok((size, bytes))
    };
    let (size, bytes) = read().map_err(io_error_at(path))?;
    let range = ArchiveFileHeader::read(&bytes, owner, &name)?.log_range();
    if range.file_bytes != size {
        let reason = "its length does not match its header";
        return Err(ArchiveError::Corrupt { file: name, reason });
    }
    Ok(range)
}

/// Returns the directory for a range. Ranges are grouped by their first index so that no directory grows
/// without bound.
pub fn range_directory(first: u64) -> PathBuf {
    PathBuf::from(format!("{:012}", first >> INDEXES_PER_DIRECTORY_LOG2))
}

/// The base-2 logarithm of the number of starting indexes per directory.
const INDEXES_PER_DIRECTORY_LOG2: u32 = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{DiskCallKind, InjectedFault, InjectedFaultEffect, MemoryDisk};

    const SAMPLE_OWNER: LogOwner = LogOwner { cluster: 0x00c0_ffee, group: 3 };

    fn sample_entries(bodies: &[Vec<u8>]) -> Vec<ArchivedLogEntry<'_>> {
        let entry = |(index, body)| ArchivedLogEntry {
            index,
            term: 2,
            kind: 2,
            timestamp: 70 + index,
            log_time: 90 - index,
            body,
        };
        (7..).zip(bodies.iter().map(Vec::as_slice)).map(entry).collect()
    }

    fn sample_bodies() -> Vec<Vec<u8>> {
        vec![b"a payment".to_vec(), Vec::new(), vec![9; 70]]
    }

    #[test]
    fn files_round_trip_and_are_identical_for_all_writers() {
        let bodies = sample_bodies();
        let entries = sample_entries(&bodies);
        let (range, bytes) = encode(SAMPLE_OWNER, &entries);
        assert_eq!(
            range,
            LogRange { first_index: 7, last_index: 9, latest_log_time: 83, file_bytes: 80 + 3 * 48 + 79 }
        );
        assert_eq!(range.name(), "0000000000000007-0000000000000009.log");
        assert_eq!(LogRange::parse_name(&range.name()), Some((7, 9)));
        for invalid_name in ["draft-1", "7-6.log", "a-9.log", "7.log", "7-9"] {
            assert_eq!(LogRange::parse_name(invalid_name), None, "{invalid_name}");
        }
        assert_eq!(decode(SAMPLE_OWNER, &bytes, "file").unwrap(), (range, entries.clone()));

        let (disk, path) = (MemoryDisk::new(), Path::new("file"));
        for writer in 1..=2 {
            write_file_atomically(&disk, path, &encode(SAMPLE_OWNER, &entries).1, writer).unwrap();
            assert_eq!(read(&disk, path).unwrap(), bytes);
        }
        assert_eq!(read_summary(&disk, path, SAMPLE_OWNER).unwrap(), range);
        let other_group = LogOwner { group: 4, ..SAMPLE_OWNER };
        assert!(
            read_summary(&disk, path, other_group).unwrap_err().to_string().contains("another group's log")
        );
        assert!(
            read_summary(&disk, Path::new("none"), SAMPLE_OWNER)
                .unwrap_err()
                .to_string()
                .starts_with("none: ")
        );
    }

    #[test]
    fn previous_digest_changes_neither_format_version_nor_entries() {
        let bodies = sample_bodies();
        let (entries, link) = (sample_entries(&bodies), NonZeroU64::new(77));
        let ((_, plain), (_, linked)) =
            (encode(SAMPLE_OWNER, &entries), encode_with_previous_digest(SAMPLE_OWNER, link, &entries));
        assert_eq!(read_previous_digest(SAMPLE_OWNER, &plain, "file").unwrap(), None);
        assert_eq!(read_previous_digest(SAMPLE_OWNER, &linked, "file").unwrap(), link);
        assert_eq!(plain[..12], linked[..12]);
        assert_eq!(
            decode(SAMPLE_OWNER, &linked, "file").unwrap(),
            decode(SAMPLE_OWNER, &plain, "file").unwrap()
        );
    }

    #[test]
    fn every_truncation_and_bit_flip_is_detected() {
        let bodies = sample_bodies();
        let (_, bytes) = encode(SAMPLE_OWNER, &sample_entries(&bodies));
        for length in 0..bytes.len() {
            assert!(decode(SAMPLE_OWNER, &bytes[..length], "file").is_err(), "truncated at {length}");
        }
        let extended = [&bytes[..], &[0]].concat();
        assert!(decode(SAMPLE_OWNER, &extended, "file").is_err());
        for offset in 0..bytes.len() {
            for bit in 0..8 {
                let mut changed = bytes.clone();
                changed[offset] ^= 1 << bit;
                let error = decode(SAMPLE_OWNER, &changed, "file").unwrap_err().to_string();
                assert!(error.starts_with("file "), "byte {offset}, bit {bit}: {error}");
            }
        }
    }

    #[test]
    fn newer_format_is_not_reported_as_corruption() {
        let bodies = sample_bodies();
        let (_, mut bytes) = encode(SAMPLE_OWNER, &sample_entries(&bodies));
        bytes[8] = 2;
        let error = decode(SAMPLE_OWNER, &bytes, "file").unwrap_err().to_string();
        assert!(error.contains("install the newer release"), "{error}");
    }

    /// Mounted object storage rejects every rename.
    #[test]
    fn file_is_written_in_place_if_rename_fails() {
        let bodies = sample_bodies();
        let (range, bytes) = encode(SAMPLE_OWNER, &sample_entries(&bodies));
        let (disk, path) = (MemoryDisk::new(), Path::new("file"));
        for writer in 1..=2 {
            // Creating the temporary file succeeds, and the rename fails.
            disk.inject_fault(InjectedFault {
                call_kind: Some(DiskCallKind::CreateRenameOrRemove),
                calls_before_fault: 1,
                effect: InjectedFaultEffect::Fail,
            });
            write_file_atomically(&disk, path, &bytes, writer).unwrap();
            disk.simulate_power_loss(writer);
            assert_eq!(read_summary(&disk, path, SAMPLE_OWNER).unwrap(), range);
        }
    }

    /// Whichever call fails while a file is written, the file is either complete or absent, and the write can
    /// be retried.
    #[test]
    fn archive_file_write_is_atomic() {
        let bodies = sample_bodies();
        let (range, bytes) = encode(SAMPLE_OWNER, &sample_entries(&bodies));
        for calls_before_fault in 0..8 {
            for effect in [
                InjectedFaultEffect::Fail,
                InjectedFaultEffect::TornWrite(calls_before_fault),
                InjectedFaultEffect::Halt,
            ] {
                let (disk, path) = (MemoryDisk::new(), Path::new("file"));
                disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
                let succeeded = write_file_atomically(&disk, path, &bytes, 1).is_ok();
                disk.simulate_power_loss(calls_before_fault * 31);
                match read_summary(&disk, path, SAMPLE_OWNER) {
                    Ok(found) => assert_eq!((found, read(&disk, path).unwrap()), (range, bytes.clone())),
                    Err(error) => assert!(!succeeded, "after {calls_before_fault}, {effect:?}: {error}"),
                }
                write_file_atomically(&disk, path, &bytes, 1).unwrap();
                assert_eq!(decode(SAMPLE_OWNER, &read(&disk, path).unwrap(), "file").unwrap().0, range);
            }
        }
    }

    #[test]
    fn writes_of_different_files_do_not_share_a_temporary_file() {
        let disk = MemoryDisk::new();
        let names = || disk.list(Path::new("")).unwrap();
        let fail_sync = |effect| {
            disk.inject_fault(InjectedFault {
                call_kind: Some(DiskCallKind::Sync),
                calls_before_fault: 0,
                effect,
            });
        };
        fail_sync(InjectedFaultEffect::Halt);
        write_file_atomically(&disk, Path::new("fence"), b"first", 1).unwrap_err();
        disk.simulate_process_kill();
        let draft = names().pop().unwrap();
        draft.strip_prefix("draft-").unwrap().parse::<u64>().unwrap();

        write_file_atomically(&disk, Path::new("stopped"), b"second", 1).unwrap();
        assert_eq!(read(&disk, Path::new(&draft)).unwrap(), b"first");
        write_file_atomically(&disk, Path::new("fence"), b"first", 1).unwrap();
        assert_eq!(names(), ["fence", "stopped"], "a repeated write removes the temporary file");
        fail_sync(InjectedFaultEffect::Fail);
        write_file_atomically(&disk, Path::new("other"), b"third", 1).unwrap_err();
        assert_eq!(names(), ["fence", "stopped"], "a failed write removes its temporary file");
    }
}
