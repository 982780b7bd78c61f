//! The two files that store a directory's entries, and their in-memory index.
//!
//! ```text
//! keys      "FEN CUSTOMERS 1\n", padded to 64 bytes, then 64 bytes per entry: number, version, offset and
//!           length in `records`, key, crc32c
//! records   the encrypted records; a change is appended, and its entry then points to it
//! ```
//! **Invariants.** A key entry points only to durable content. Erasure overwrites both key and content. The
//! files are created by the first write, never by a read. **Limits.** The space of superseded records is not
//! reclaimed: about 300 bytes per update.

use crate::names::NameIndex;
use crate::sealed::{EntryKind, SealedEntry};
use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::thread;

/// Number of buckets that entries are hashed into by number. An export reads one at a time.
pub(crate) const BUCKET_COUNT: usize = 4_096;

const MAGIC: &[u8; 16] = b"FEN CUSTOMERS 1\n";
const KEY_ENTRY_BYTES: usize = 64;

/// Read-ahead size for scans of all customers.
const READ_AHEAD_BYTES: usize = 1 << 20;

/// Minimum number of customers that one thread reads.
const ROWS_PER_THREAD_MIN: usize = 10_000;

/// An entry's key and the location of its content.
#[derive(Clone, Copy)]
struct KeyFileEntry {
    entry_number: u64,
    version: u64,
    content_offset: u64,
    content_length: u32,
    key: [u8; 32],
}

impl KeyFileEntry {
    fn encode(&self) -> [u8; KEY_ENTRY_BYTES] {
        let mut bytes = [0; KEY_ENTRY_BYTES];
        bytes[..8].copy_from_slice(&self.entry_number.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.version.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.content_offset.to_le_bytes());
        bytes[24..28].copy_from_slice(&self.content_length.to_le_bytes());
        bytes[28..60].copy_from_slice(&self.key);
        let checksum = crc32c::crc32c(&bytes[..60]);
        bytes[60..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes an entry. Returns `None` if it was only partially written.
    fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; KEY_ENTRY_BYTES] = bytes.try_into().ok()?;
        let read_u64 = |from: usize| bytes[from..from + 8].try_into().map_or(0, u64::from_le_bytes);
        let read_u32 = |from: usize| bytes[from..from + 4].try_into().map_or(0, u32::from_le_bytes);
        let key = bytes[28..60].try_into().ok()?;
        (read_u32(60) == crc32c::crc32c(&bytes[..60])).then(|| Self {
            entry_number: read_u64(0),
            version: read_u64(8),
            content_offset: read_u64(16),
            content_length: read_u32(24),
            key,
        })
    }

    fn end_offset(&self) -> u64 {
        self.content_offset + u64::from(self.content_length)
    }
}

/// Returns the offset of a row in the `keys` file.
fn key_offset(row: usize) -> u64 {
    (row as u64 + 1) * KEY_ENTRY_BYTES as u64
}

/// Reads a file sequentially with a large read-ahead buffer.
struct ReadAheadReader<'a> {
    file: &'a File,
    buffer_offset: u64,
    bytes: Vec<u8>,
}

impl<'a> ReadAheadReader<'a> {
    fn new(file: &'a File) -> Self {
        Self { file, buffer_offset: 0, bytes: Vec::new() }
    }

    fn read(&mut self, offset: u64, length: usize) -> io::Result<&[u8]> {
        let is_buffered = offset >= self.buffer_offset
            && offset + length as u64 <= self.buffer_offset + self.bytes.len() as u64;
        if !is_buffered {
            self.bytes.resize(READ_AHEAD_BYTES.max(length), 0);
            let mut read = 0;
            while read < self.bytes.len() {
                match self.file.read_at(&mut self.bytes[read..], offset + read as u64)? {
                    0 => break,
                    count => read += count,
                }
            }
            self.bytes.truncate(read);
            self.buffer_offset = offset;
        }
        let start = usize::try_from(offset - self.buffer_offset).map_err(io::Error::other)?;
        self.bytes.get(start..start + length).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

/// A customer's number and the locally stored version.
pub(crate) type EntryVersion = (u64, u64);

/// The in-memory index of the files.
pub(crate) struct EntryFileIndex {
    /// The `keys` and `records` files; `None` until the first customer is written.
    files: Option<(File, File)>,
    /// Number and version of each entry, indexed by row.
    pub(crate) entry_versions: Vec<EntryVersion>,
    /// The rows of each bucket, sorted by entry number.
    buckets: Vec<Vec<u32>>,
    /// The offset in `records` at which the next content is written.
    records_end_offset: u64,
    /// The number of rows that were neither valid nor empty when the file was loaded.
    pub(crate) corrupt_row_count: usize,
}

/// Hashes a number so that similar numbers are spread apart, using the splitmix64 finaliser.
fn hash_customer_number(number: u64) -> u64 {
    let hash = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}

fn bucket_of(customer: u64) -> usize {
    usize::try_from(hash_customer_number(customer) % BUCKET_COUNT as u64).unwrap_or(0)
}

fn open_file(path: &Path, is_new: bool) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create_new(is_new).mode(0o600).open(path)
}

impl Default for EntryFileIndex {
    fn default() -> Self {
        Self {
            files: None,
            entry_versions: Vec::new(),
            buckets: vec![Vec::new(); BUCKET_COUNT],
            records_end_offset: 0,
            corrupt_row_count: 0,
        }
    }
}

fn to_index(row: u32) -> usize {
    usize::try_from(row).unwrap_or(usize::MAX)
}

impl EntryFileIndex {
    pub(crate) fn load(dir: &Path) -> io::Result<Self> {
        let keys = match open_file(&dir.join("keys"), false) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Self::default());
            }
            opened => opened?,
        };
        let mut header = [0; MAGIC.len()];
        keys.read_exact_at(&mut header, 0)?;
        if header != *MAGIC {
            return Err(io::Error::other(format!(
                "{}: not a customer file, or written by a newer release",
                dir.join("keys").display()
            )));
        }
        let records = open_file(&dir.join("records"), false)?;
        let count = usize::try_from(keys.metadata()?.len()).map_err(io::Error::other)? / KEY_ENTRY_BYTES;
        let count = count.saturating_sub(1);
        let records_end_offset = records.metadata()?.len();
        let mut table =
            Self { entry_versions: Vec::with_capacity(count), records_end_offset, ..Self::default() };
        let mut reader = ReadAheadReader::new(&keys);
        for row in 0..count {
            // A partially written entry belongs to no customer. Other nodes still have that customer.
            let bytes = reader.read(key_offset(row), KEY_ENTRY_BYTES)?;
            let entry = KeyFileEntry::decode(bytes);
            table.corrupt_row_count += usize::from(entry.is_none() && bytes.iter().any(|byte| *byte != 0));
            let entry_version = entry.map_or((0, 0), |entry| (entry.entry_number, entry.version));
            table.entry_versions.push(entry_version);
            if entry_version.0 != 0 {
                let bucket = bucket_of(entry_version.0);
                table.buckets[bucket].push(u32::try_from(row).map_err(io::Error::other)?);
            }
        }
        for bucket in &mut table.buckets {
            bucket.sort_by_cached_key(|row| table.entry_versions[to_index(*row)].0);
            bucket.shrink_to_fit();
        }
        table.files = Some((keys, records));
        Ok(table)
    }

    /// Creates the two files if they do not exist.
    pub(crate) fn create(&mut self, dir: &Path) -> io::Result<()> {
        if self.files.is_none() {
            DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
            let temp_path = dir.join("keys.draft");
            // Without a `keys` file, leftovers of an interrupted creation can be discarded.
            for leftover in [&temp_path, &dir.join("records")] {
                let _ignored = std::fs::remove_file(leftover);
            }
            let records = open_file(&dir.join("records"), true)?;
            let keys = open_file(&temp_path, true)?;
            let mut header = [0; KEY_ENTRY_BYTES];
            header[..MAGIC.len()].copy_from_slice(MAGIC);
            keys.write_all_at(&header, 0)?;
            keys.sync_all()?;
            std::fs::rename(&temp_path, dir.join("keys"))?;
            File::open(dir)?.sync_all()?;
            self.files = Some((keys, records));
        }
        Ok(())
    }

    /// Returns the position of an entry's row in its bucket, or the position at which to insert it.
    fn find_in_bucket(&self, number: u64) -> Result<usize, usize> {
        self.buckets[bucket_of(number)]
            .binary_search_by_key(&number, |row| self.entry_versions[to_index(*row)].0)
    }

    pub(crate) fn row_of_customer(&self, number: u64) -> Option<usize> {
        self.find_in_bucket(number).ok().map(|position| to_index(self.buckets[bucket_of(number)][position]))
    }

    /// Returns the numbers of the entries in a bucket, in order.
    pub(crate) fn numbers_in_bucket(&self, bucket: usize) -> Vec<u64> {
        self.buckets
            .get(bucket)
            .into_iter()
            .flatten()
            .map(|row| self.entry_versions[to_index(*row)].0)
            .collect()
    }

    fn read_key_entry(&self, row: usize) -> io::Result<Option<KeyFileEntry>> {
        let Some((keys, _)) = &self.files else { return Ok(None) };
        let mut bytes = [0; KEY_ENTRY_BYTES];
        keys.read_exact_at(&mut bytes, key_offset(row))?;
        Ok(KeyFileEntry::decode(&bytes))
    }

    pub(crate) fn encrypted_entry(
        &self,
        kind: EntryKind,
        subject_id: u64,
    ) -> io::Result<Option<SealedEntry>> {
        let Some((row, (_, records))) = self.row_of_customer(subject_id).zip(self.files.as_ref()) else {
            return Ok(None);
        };
        let Some(KeyFileEntry { version, content_offset, content_length, key, .. }) =
            self.read_key_entry(row)?
        else {
            return Ok(None);
        };
        let mut content = vec![0; usize::try_from(content_length).map_err(io::Error::other)?];
        records.read_exact_at(&mut content, content_offset)?;
        Ok(Some(SealedEntry { kind, subject_id, version, key, content }))
    }

    /// Indexes the names of a range of rows. Corrupt entries are skipped: a lookup by customer number reports
    /// the corruption.
    fn index_names(&self, kind: EntryKind, rows: Range<usize>) -> io::Result<NameIndex> {
        let mut index = NameIndex::default();
        let Some((keys, records)) = &self.files else { return Ok(index) };
        let (mut keys, mut records) = (ReadAheadReader::new(keys), ReadAheadReader::new(records));
        for row in rows {
            let Some(entry) = KeyFileEntry::decode(keys.read(key_offset(row), KEY_ENTRY_BYTES)?) else {
                continue;
            };
            let KeyFileEntry { entry_number: number, version, content_offset, content_length, key } = entry;
            let content = records
                .read(content_offset, usize::try_from(content_length).map_err(io::Error::other)?)?
                .to_vec();
            if let (false, Ok(details)) =
                (content.is_empty(), SealedEntry { kind, subject_id: number, version, key, content }.open())
            {
                index.add(u32::try_from(row).map_err(io::Error::other)?, number, &details);
            }
        }
        Ok(index)
    }

    pub(crate) fn index_all_names(&self, kind: EntryKind) -> io::Result<NameIndex> {
        let threads = thread::available_parallelism().map_or(1, usize::from);
        let rows_per_thread = self.entry_versions.len().div_ceil(threads).max(ROWS_PER_THREAD_MIN);
        let parts = (0..self.entry_versions.len())
            .step_by(rows_per_thread)
            .map(|from| from..(from + rows_per_thread).min(self.entry_versions.len()));
        thread::scope(|scope| {
            let handles: Vec<_> =
                parts.map(|part| scope.spawn(move || self.index_names(kind, part))).collect();
            let mut merged = NameIndex::default();
            for part in handles {
                merged.merge(part.join().expect("the name indexing thread does not panic")?);
            }
            Ok(merged)
        })
    }
}

impl EntryFileIndex {
    /// Writes customers and returns the row of each. None may be older than its stored version.
    pub(crate) fn write(&mut self, customers: &[SealedEntry]) -> io::Result<Vec<u32>> {
        let Some((keys, records)) = &self.files else { return Err(io::ErrorKind::NotFound.into()) };
        let mut content = Vec::new();
        for customer in customers {
            content.extend_from_slice(&customer.content);
        }
        records.write_all_at(&content, self.records_end_offset)?;
        records.sync_data()?;
        let (mut rows, mut appended, mut content_offset) =
            (Vec::with_capacity(customers.len()), Vec::new(), self.records_end_offset);
        let first_new = self.entry_versions.len();
        for customer in customers {
            let content_length = u32::try_from(customer.content.len()).map_err(io::Error::other)?;
            let (entry_number, version) = (customer.subject_id, customer.version);
            let entry =
                KeyFileEntry { entry_number, version, content_offset, content_length, key: customer.key }
                    .encode();
            content_offset += u64::from(content_length);
            let bucket = bucket_of(entry_number);
            let row = match self.find_in_bucket(entry_number) {
                Ok(content_offset) => self.buckets[bucket][content_offset],
                Err(content_offset) => {
                    let row = u32::try_from(self.entry_versions.len()).map_err(io::Error::other)?;
                    self.buckets[bucket].insert(content_offset, row);
                    row
                }
            };
            let row_index = to_index(row);
            if row_index == self.entry_versions.len() {
                self.entry_versions.push((entry_number, version));
                appended.extend_from_slice(&entry);
            } else {
                self.entry_versions[row_index] = (entry_number, version);
                if row_index >= first_new {
                    // This batch already added the customer, so overwrite its buffered entry.
                    let from = (row_index - first_new) * KEY_ENTRY_BYTES;
                    appended[from..from + KEY_ENTRY_BYTES].copy_from_slice(&entry);
                } else {
                    zero_erased_customer(keys, records, row_index, customer)?;
                    keys.write_all_at(&entry, key_offset(row_index))?;
                }
            }
            rows.push(row);
        }
        keys.write_all_at(&appended, key_offset(first_new))?;
        keys.sync_data()?;
        self.records_end_offset = content_offset;
        Ok(rows)
    }
}

/// Overwrites the previous content of an erased customer with zeros.
fn zero_erased_customer(keys: &File, records: &File, row: usize, customer: &SealedEntry) -> io::Result<()> {
    if !customer.is_erased() {
        return Ok(());
    }
    let mut bytes = [0; KEY_ENTRY_BYTES];
    keys.read_exact_at(&mut bytes, key_offset(row))?;
    if let Some(previous) = KeyFileEntry::decode(&bytes) {
        let length =
            usize::try_from(previous.end_offset() - previous.content_offset).map_err(io::Error::other)?;
        records.write_all_at(&vec![0; length], previous.content_offset)?;
    }
    Ok(())
}
