//! The files in which a large ledger stores its id indexes when it is closed, so that it opens sooner.
//!
//! The files are a cache. The book compares each with the checkpoint, so a stale file is harmless, and one that is
//! missing or corrupt is rebuilt. They are therefore neither synced nor replaced atomically, and no error in them fails
//! the ledger.

use fen_book::Book;
use fen_book::snapshot::{IdIndexKind, StoredIndex, StoredIndexSource};
use fen_store::disk::Disk;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes};

const ID_INDEX_DIRECTORY: &str = "ids";
/// The file signature. Its last digit is the format version.
const MAGIC: [u8; 8] = *b"FENIDS01";
/// The number of entries that are read or written at a time. They stay in the CPU cache for the checksum.
const ENTRIES_PER_IO: usize = 1 << 15;
const ENTRY_BYTES: u64 = 8;

/// The header of an id index file. The buckets and the repeated entries follow.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct IdIndexFileHeader {
    magic: [u8; 8],
    bucket_count: u64,
    duplicate_hash_count: u64,
    /// The CRC-32C of everything after the header.
    checksum: u64,
}

const HEADER_BYTES: u64 = size_of::<IdIndexFileHeader>() as u64;

/// The index files of a data directory. See the module documentation.
pub(crate) struct IdIndexFiles(pub(crate) Arc<dyn Disk>);

fn id_index_path(kind: IdIndexKind) -> PathBuf {
    Path::new(ID_INDEX_DIRECTORY).join(kind.name())
}

impl IdIndexFiles {
    /// Writes the book's large indexes that have no file, or all of them if `replace` is set.
    pub(crate) fn store(&self, book: &Book, replace: bool) {
        for kind in IdIndexKind::ALL.into_iter().filter(|kind| book.has_large_index(*kind)) {
            let path = id_index_path(kind);
            if (replace || self.0.open(&path).is_err())
                && let Err(error) = self.write(&path, &book.stored_index(kind))
            {
                tracing::warn!(path = %path.display(), %error, "cannot store an id index; the next start will rebuild it");
                let _may_not_exist = self.0.remove(&path);
            }
        }
    }

    fn write(&self, path: &Path, index: &StoredIndex<'_>) -> io::Result<()> {
        self.0.create_dir(Path::new(ID_INDEX_DIRECTORY))?;
        let _may_not_exist = self.0.remove(path);
        let file = self.0.create(path)?;
        let (mut offset, mut checksum) = (HEADER_BYTES, 0);
        for chunk in
            index.buckets.chunks(ENTRIES_PER_IO).chain(index.duplicate_hash_entries.chunks(ENTRIES_PER_IO))
        {
            checksum = crc32c::crc32c_append(checksum, chunk.as_bytes());
            file.write_at(chunk.as_bytes(), offset)?;
            offset += size_of_val(chunk) as u64;
        }
        let (bucket_count, duplicate_hash_count) =
            (index.buckets.len() as u64, index.duplicate_hash_entries.len() as u64);
        file.write_at(
            IdIndexFileHeader { magic: MAGIC, bucket_count, duplicate_hash_count, checksum: checksum.into() }
                .as_bytes(),
            0,
        )
    }

    fn read(&self, path: &Path) -> io::Result<StoredIndex<'static>> {
        let (file, mut header) = (self.0.open(path)?, IdIndexFileHeader::new_zeroed());
        file.read_at(header.as_mut_bytes(), 0)?;
        let entries = file.size()?.saturating_sub(HEADER_BYTES) / ENTRY_BYTES;
        if header.magic != MAGIC
            || header.bucket_count.checked_add(header.duplicate_hash_count) != Some(entries)
        {
            return Err(io::Error::new(ErrorKind::InvalidData, "the header does not match the file"));
        }
        let zeros =
            |count: u64| usize::try_from(count).map(|count| vec![0_u64; count]).map_err(io::Error::other);
        let (mut buckets, mut duplicate_hash_entries) =
            (zeros(header.bucket_count)?, zeros(header.duplicate_hash_count)?);
        let (mut offset, mut checksum) = (HEADER_BYTES, 0);
        for chunk in
            buckets.chunks_mut(ENTRIES_PER_IO).chain(duplicate_hash_entries.chunks_mut(ENTRIES_PER_IO))
        {
            file.read_at(chunk.as_mut_bytes(), offset)?;
            checksum = crc32c::crc32c_append(checksum, chunk.as_bytes());
            offset += size_of_val(chunk) as u64;
        }
        if u64::from(checksum) != header.checksum {
            return Err(io::Error::new(ErrorKind::InvalidData, "checksum mismatch"));
        }
        Ok(StoredIndex { buckets: buckets.into(), duplicate_hash_entries })
    }
}

impl StoredIndexSource for IdIndexFiles {
    /// Loads a stored index. Removes an unreadable file, so that it is written again when the ledger is closed.
    fn load(&self, kind: IdIndexKind) -> Option<StoredIndex<'static>> {
        let path = id_index_path(kind);
        let result = self.read(&path);
        if let Some(error) = result.as_ref().err().filter(|error| error.kind() != ErrorKind::NotFound) {
            tracing::warn!(path = %path.display(), %error, "cannot read a stored id index; rebuilding it");
            let _best_effort = self.0.remove(&path);
        }
        result.ok()
    }
}
