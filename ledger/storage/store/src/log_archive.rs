//! Files of a log archive: stretches of one group's log that can no longer change, kept where the nodes' disks are not.
//!
//! ```text
//! <first entry>-<last entry>.log     a header of 80 bytes, then for each entry 48 bytes and its body
//! ```
//! **Invariants.** A file's bytes follow from the entries in its name and the entry before them, so every writer of a stretch writes
//! the same file, and two writers do no harm. It is in its place whole or not at all. Every byte is under a checksum, and each entry knows its
//! place: a file that is cut, changed or misnamed is refused by name.
//!
//! Deliberately absent: where stretches end, and what entries mean; `fen-cluster` says both.

use crate::disk::Disk;
use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use thiserror::Error;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

const MAGIC: [u8; 8] = *b"FENLOGAR";
const VERSION: u32 = 1;
/// What a file begins with.
pub const HEADER_BYTES: usize = size_of::<Header>();
const ENTRY_BYTES: usize = size_of::<EntryHeader>();
/// The longest file that is read.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// Whose log it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogOwner {
    /// The cluster's id.
    pub cluster: u128,
    /// The group's number in it.
    pub group: u32,
}

/// A file, by what is in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LogRange {
    /// The first entry.
    pub first: u64,
    /// The last one.
    pub last: u64,
    /// The latest time that any of them bears; 0 where none bears one.
    pub time: u64,
    /// The file's length.
    pub bytes: u64,
}

impl LogRange {
    /// The file's name.
    pub fn name(&self) -> String {
        format!("{:016}-{:016}.log", self.first, self.last)
    }

    /// The first and the last entry in a file of this name; `None` where it is no file of an archive.
    pub fn parse_name(name: &str) -> Option<(u64, u64)> {
        let (first, last) = name.strip_suffix(".log")?.split_once('-')?;
        let (first, last) = (first.parse().ok()?, last.parse().ok()?);
        (first <= last).then_some((first, last))
    }
}

/// An entry of a group's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry<'a> {
    /// Its place.
    pub index: u64,
    /// The term that it was proposed in.
    pub term: u64,
    /// What kind of entry, as the replication counts them.
    pub kind: u16,
    /// The leader's clock when it was proposed.
    pub timestamp: u64,
    /// The time by which logs of several groups are cut at one moment; 0 where the entry bears none.
    pub time: u64,
    /// Its bytes.
    pub body: &'a [u8],
}

/// Why a file of an archive cannot be written or read.
#[derive(Debug, Error)]
pub enum ArchiveError {
    /// The disk's word.
    #[error("{file}: {source}")]
    Io {
        /// Which file.
        file: String,
        /// The operating system's word.
        source: io::Error,
    },
    /// Its bytes are not those that were written.
    #[error("{file} is damaged: {reason}; copy it anew from where the archive is kept twice")]
    Corrupt {
        /// Which file.
        file: String,
        /// What does not hold.
        reason: &'static str,
    },
    /// A newer release has written it.
    #[error("{file} has format {version}; this release knows {VERSION}: install the newer release")]
    NewerFormat {
        /// Which file.
        file: String,
        /// Its format.
        version: u32,
    },
}

#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct Header {
    magic: [u8; 8],
    version: u32,
    /// Over this header, with nought in this place.
    checksum: u32,
    cluster: [u8; 16],
    first: u64,
    last: u64,
    time: u64,
    bytes: u64,
    group: u32,
    /// Over all entries' checksums.
    entries: u32,
    /// The digest of the entry before `first`; 0 if the writer did not record it.
    previous: u64,
}

const _: () = assert!(HEADER_BYTES == 80);

/// What stands before an entry's body.
#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct EntryHeader {
    /// Over the rest of this head and the body.
    checksum: u32,
    length: u32,
    index: u64,
    term: u64,
    timestamp: u64,
    time: u64,
    kind: u16,
    reserved: [u8; 6],
}

const _: () = assert!(ENTRY_BYTES == 48);

impl Header {
    fn calculate_checksum(self) -> u32 {
        crc32c::crc32c(Self { checksum: 0, ..self }.as_bytes())
    }

    fn range(&self) -> LogRange {
        LogRange { first: self.first, last: self.last, time: self.time, bytes: self.bytes }
    }

    /// A file's header, where it holds and is the one of `file`.
    fn read(bytes: &[u8], owner: LogOwner, file: &str) -> Result<Self, ArchiveError> {
        let corrupt = |reason| ArchiveError::Corrupt { file: file.to_owned(), reason };
        let (header, _) = Self::read_from_prefix(bytes).map_err(|_| corrupt("it ends within its header"))?;
        if header.magic != MAGIC {
            return Err(corrupt("it does not begin as such a file does"));
        }
        if header.version > VERSION {
            return Err(ArchiveError::NewerFormat { file: file.to_owned(), version: header.version });
        }
        if header.checksum != header.calculate_checksum() {
            return Err(corrupt("its header does not hold"));
        }
        if (header.cluster, header.group) != (owner.cluster.to_be_bytes(), owner.group) {
            return Err(corrupt("it is of another group's log"));
        }
        Ok(header)
    }
}

impl EntryHeader {
    fn calculate_checksum(self, body: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c(&self.as_bytes()[4..]), body)
    }
}

/// A stretch of a log as a file: these entries, which follow each other and are at least one.
///
/// # Panics
/// Where they are none, or have a hole.
pub fn encode(owner: LogOwner, entries: &[Entry<'_>]) -> (LogRange, Vec<u8>) {
    encode_after(owner, None, entries)
}

/// Like [`encode`], and links the file to the entry before it by that entry's digest.
///
/// # Panics
/// If `entries` is empty or not contiguous.
pub fn encode_after(owner: LogOwner, previous: Option<NonZeroU64>, entries: &[Entry<'_>]) -> (LogRange, Vec<u8>) {
    let first = entries.first().expect("a stretch has an entry").index;
    let mut bytes = vec![0; HEADER_BYTES];
    let (mut checksums, mut time) = (0, 0);
    for (index, entry) in (first..).zip(entries) {
        assert_eq!(entry.index, index, "a stretch has no hole");
        let entry_header = EntryHeader {
            checksum: 0,
            length: u32::try_from(entry.body.len()).expect("an entry is shorter than 4 GiB"),
            index,
            term: entry.term,
            timestamp: entry.timestamp,
            time: entry.time,
            kind: entry.kind,
            reserved: [0; 6],
        };
        let entry_header = EntryHeader { checksum: entry_header.calculate_checksum(entry.body), ..entry_header };
        checksums = crc32c::crc32c_append(checksums, &entry_header.checksum.to_le_bytes());
        time = time.max(entry.time);
        bytes.extend_from_slice(entry_header.as_bytes());
        bytes.extend_from_slice(entry.body);
    }
    let header = Header {
        magic: MAGIC,
        version: VERSION,
        checksum: 0,
        cluster: owner.cluster.to_be_bytes(),
        first,
        last: first + entries.len() as u64 - 1,
        time,
        bytes: bytes.len() as u64,
        group: owner.group,
        entries: checksums,
        previous: previous.map_or(0, NonZeroU64::get),
    };
    let header = Header { checksum: header.calculate_checksum(), ..header };
    bytes[..HEADER_BYTES].copy_from_slice(header.as_bytes());
    (header.range(), bytes)
}

/// The entries in a file's bytes; `file` is its name, for people.
///
/// # Errors
/// Whatever is not as it was written.
pub fn decode<'a>(
    owner: LogOwner,
    bytes: &'a [u8],
    file: &str,
) -> Result<(LogRange, Vec<Entry<'a>>), ArchiveError> {
    let corrupt = |reason| ArchiveError::Corrupt { file: file.to_owned(), reason };
    let header = Header::read(bytes, owner, file)?;
    if header.bytes != bytes.len() as u64 {
        return Err(corrupt("it has another length than it says"));
    }
    let (mut rest, mut entries, mut checksums) = (&bytes[HEADER_BYTES..], Vec::new(), 0);
    for index in header.first..=header.last {
        let truncated = || corrupt("it ends within an entry");
        let (entry_header, remaining) = EntryHeader::read_from_prefix(rest).map_err(|_| truncated())?;
        let length = usize::try_from(entry_header.length).map_err(|_| truncated())?;
        let (body, remaining) = remaining.split_at_checked(length).ok_or_else(truncated)?;
        if entry_header.checksum != entry_header.calculate_checksum(body) || entry_header.index != index {
            return Err(corrupt("an entry does not hold"));
        }
        checksums = crc32c::crc32c_append(checksums, &entry_header.checksum.to_le_bytes());
        let EntryHeader { term, timestamp, time, kind, .. } = entry_header;
        entries.push(Entry { index, term, kind, timestamp, time, body });
        rest = remaining;
    }
    if !rest.is_empty() || checksums != header.entries {
        return Err(corrupt("it has other entries than it says"));
    }
    Ok((header.range(), entries))
}

/// The digest that [`encode_after`] recorded; `None` if the file has no link, as in releases up to 0.3.0.
///
/// # Errors
/// The header is corrupt.
pub fn previous(owner: LogOwner, bytes: &[u8], file: &str) -> Result<Option<NonZeroU64>, ArchiveError> {
    Ok(NonZeroU64::new(Header::read(bytes, owner, file)?.previous))
}

fn io_error_at(path: &Path) -> impl Fn(io::Error) -> ArchiveError {
    let file = path.display().to_string();
    move |source| ArchiveError::Io { file: file.clone(), source }
}

/// Puts a file in its place, whole and durable, or not at all. `writer` keeps the drafts of several nodes apart.
///
/// Mounted object storage cannot rename: there it is written under its own name, which such storage shows once the file is whole.
///
/// # Errors
/// The disk's.
pub fn put(disk: &dyn Disk, path: &Path, bytes: &[u8], writer: u64) -> Result<(), ArchiveError> {
    let fault = io_error_at(path);
    let directory = path.parent().unwrap_or(Path::new(""));
    let temp_path = directory.join(format!("draft-{writer}"));
    match disk.remove(&temp_path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(fault(error)),
        Ok(()) | Err(_) => {}
    }
    let write = || {
        let file = disk.create(&temp_path)?;
        file.write_at(bytes, 0)?;
        file.sync()?;
        drop(file);
        match disk.rename(&temp_path, path) {
            Ok(()) => disk.sync_dir(directory),
            Err(rename_error) => {
                // What cannot be written either has another reason, which the renaming has met first.
                write_in_place(disk, path, bytes).map_err(|_| rename_error)?;
                drop(disk.remove(&temp_path));
                Ok(())
            }
        }
    };
    write().map_err(fault)
}

/// Writes a file under its own name, in the place of one that is cut short.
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
        // Such storage has no folders that could be made durable.
        Err(error) if matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput) => {
            Ok(())
        }
        synced => synced,
    }
}

/// All bytes of a file.
///
/// # Errors
/// The disk's; also where it is longer than any that is written.
pub fn read(disk: &dyn Disk, path: &Path) -> Result<Vec<u8>, ArchiveError> {
    let read = || {
        let file = disk.open(path)?;
        let size = file.size()?;
        if size > FILE_BYTES_MAX {
            return Err(io::Error::other("it is too long for a file of an archive"));
        }
        let mut bytes = vec![0; usize::try_from(size).map_err(io::Error::other)?];
        file.read_at(&mut bytes, 0)?;
        Ok(bytes)
    };
    read().map_err(io_error_at(path))
}

/// What a file says that it holds: its header alone is read.
///
/// # Errors
/// The disk's, or the header does not hold.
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
    let range = Header::read(&bytes, owner, &name)?.range();
    if range.bytes != size {
        let reason = "it has another length than it says";
        return Err(ArchiveError::Corrupt { file: name, reason });
    }
    Ok(range)
}

/// The folder in which a stretch lies: with those that begin near it, so that no folder grows for ever.
pub fn directory_of(first: u64) -> PathBuf {
    PathBuf::from(format!("{:012}", first >> DIRECTORY_BITS))
}

/// Entries that begin in one folder: 2 to this power.
const DIRECTORY_BITS: u32 = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Call, InjectedFault, Effect, MemoryDisk};

    const OWNER: LogOwner = LogOwner { cluster: 0x00c0_ffee, group: 3 };

    fn entries(bodies: &[Vec<u8>]) -> Vec<Entry<'_>> {
        let entry =
            |(index, body)| Entry { index, term: 2, kind: 2, timestamp: 70 + index, time: 90 - index, body };
        (7..).zip(bodies.iter().map(Vec::as_slice)).map(entry).collect()
    }

    fn bodies() -> Vec<Vec<u8>> {
        vec![b"a payment".to_vec(), Vec::new(), vec![9; 70]]
    }

    #[test]
    fn files_round_trip_and_are_identical_for_all_writers() {
        let bodies = bodies();
        let entries = entries(&bodies);
        let (range, bytes) = encode(OWNER, &entries);
        assert_eq!(range, LogRange { first: 7, last: 9, time: 83, bytes: 80 + 3 * 48 + 79 });
        assert_eq!(range.name(), "0000000000000007-0000000000000009.log");
        assert_eq!(LogRange::parse_name(&range.name()), Some((7, 9)));
        for invalid_name in ["draft-1", "7-6.log", "a-9.log", "7.log", "7-9"] {
            assert_eq!(LogRange::parse_name(invalid_name), None, "{invalid_name}");
        }
        assert_eq!(decode(OWNER, &bytes, "file").unwrap(), (range, entries.clone()));

        let (disk, path) = (MemoryDisk::new(), Path::new("file"));
        for writer in 1..=2 {
            put(&disk, path, &encode(OWNER, &entries).1, writer).unwrap();
            assert_eq!(read(&disk, path).unwrap(), bytes);
        }
        assert_eq!(read_summary(&disk, path, OWNER).unwrap(), range);
        let other_group = LogOwner { group: 4, ..OWNER };
        assert!(read_summary(&disk, path, other_group).unwrap_err().to_string().contains("another group's log"));
        assert!(read_summary(&disk, Path::new("none"), OWNER).unwrap_err().to_string().starts_with("none: "));
    }

    #[test]
    fn a_link_changes_neither_the_format_version_nor_the_entries() {
        let bodies = bodies();
        let (entries, link) = (entries(&bodies), NonZeroU64::new(77));
        let ((_, plain), (_, linked)) = (encode(OWNER, &entries), encode_after(OWNER, link, &entries));
        assert_eq!(previous(OWNER, &plain, "file").unwrap(), None);
        assert_eq!(previous(OWNER, &linked, "file").unwrap(), link);
        assert_eq!(plain[..12], linked[..12]);
        assert_eq!(decode(OWNER, &linked, "file").unwrap(), decode(OWNER, &plain, "file").unwrap());
    }

    #[test]
    fn every_truncation_and_bit_flip_is_detected() {
        let bodies = bodies();
        let (_, bytes) = encode(OWNER, &entries(&bodies));
        for length in 0..bytes.len() {
            assert!(decode(OWNER, &bytes[..length], "file").is_err(), "cut at {length}");
        }
        let extended = [&bytes[..], &[0]].concat();
        assert!(decode(OWNER, &extended, "file").is_err());
        for offset in 0..bytes.len() {
            for bit in 0..8 {
                let mut changed = bytes.clone();
                changed[offset] ^= 1 << bit;
                let error = decode(OWNER, &changed, "file").unwrap_err().to_string();
                assert!(error.starts_with("file "), "byte {offset}, bit {bit}: {error}");
            }
        }
    }

    #[test]
    fn newer_format_is_not_reported_as_corruption() {
        let bodies = bodies();
        let (_, mut bytes) = encode(OWNER, &entries(&bodies));
        bytes[8] = 2;
        let error = decode(OWNER, &bytes, "file").unwrap_err().to_string();
        assert!(error.contains("install the newer release"), "{error}");
    }

    /// Mounted object storage refuses every renaming.
    #[test]
    fn file_is_written_in_place_if_rename_fails() {
        let bodies = bodies();
        let (range, bytes) = encode(OWNER, &entries(&bodies));
        let (disk, path) = (MemoryDisk::new(), Path::new("file"));
        for writer in 1..=2 {
            // The draft is created, and not renamed.
            disk.fail(InjectedFault { call: Some(Call::Name), after: 1, effect: Effect::Fail });
            put(&disk, path, &bytes, writer).unwrap();
            disk.crash(writer);
            assert_eq!(read_summary(&disk, path, OWNER).unwrap(), range);
        }
    }

    /// Whatever fails while a file is put in its place, it is there whole or not at all, and may be put again.
    #[test]
    fn put_is_atomic() {
        let bodies = bodies();
        let (range, bytes) = encode(OWNER, &entries(&bodies));
        for after in 0..8 {
            for effect in [Effect::Fail, Effect::Tear(after), Effect::Halt] {
                let (disk, path) = (MemoryDisk::new(), Path::new("file"));
                disk.fail(InjectedFault { call: None, after, effect });
                let succeeded = put(&disk, path, &bytes, 1).is_ok();
                disk.crash(after * 31);
                match read_summary(&disk, path, OWNER) {
                    Ok(found) => assert_eq!((found, read(&disk, path).unwrap()), (range, bytes.clone())),
                    Err(error) => assert!(!succeeded, "after {after}, {effect:?}: {error}"),
                }
                put(&disk, path, &bytes, 1).unwrap();
                assert_eq!(decode(OWNER, &read(&disk, path).unwrap(), "file").unwrap().0, range);
            }
        }
    }
}
