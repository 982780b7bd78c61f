//! The file of a run. It is written once, and a query reads one bucket with two reads.
//!
//! ```text
//! table     for each bucket and for the end: the number of entries before it   4 bytes each
//! buckets   crc32c                                                             4 bytes
//!           entries: the key's hash, the position within the run               7 bytes each
//! ```
//!
//! Integers are little-endian. A checksum covers the run's identity, the bucket's number and its entries, so
//! it also detects a corrupt table and the file of another run. A run without entries has no file.

use crate::run::{HashedEntry, IndexRun};
use fen_store::background::{WRITE_CHUNK_BYTES, write_throttled};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

const ENTRY_BYTES: usize = 7;
/// The size of a checksum, and of a number in the table.
const WORD_BYTES: usize = 4;
const READ_BUFFER_BYTES: usize = 64 << 10;

fn checksum(run: &IndexRun, bucket: u32, entries: &[u8]) -> [u8; WORD_BYTES] {
    let identity = crc32c::crc32c_append(bucket, &run.source_hash);
    crc32c::crc32c_append(identity, entries).to_le_bytes()
}

fn bucket_table_bytes(run: &IndexRun) -> usize {
    (run.bucket_count() as usize + 1) * WORD_BYTES
}

/// Writes a run's file bucket by bucket, in durable chunks so that the log's writes do not wait behind all of it.
pub(crate) struct RunWriter<'a> {
    path: &'a Path,
    run: &'a IndexRun,
    file: File,
    /// The bytes that are not written yet. The table is zero until the end.
    unwritten_bytes: Vec<u8>,
    /// The number of entries before each bucket so far, and before the next.
    bucket_start_table: Vec<u32>,
}

impl<'a> RunWriter<'a> {
    /// Creates the file of a run that has entries.
    pub(crate) fn create(path: &'a Path, run: &'a IndexRun) -> io::Result<Self> {
        Ok(Self {
            path,
            run,
            file: File::create(path)?,
            unwritten_bytes: vec![0; bucket_table_bytes(run)],
            bucket_start_table: vec![0],
        })
    }

    /// Appends the next bucket.
    pub(crate) fn push_bucket(&mut self, entries: &[HashedEntry]) -> io::Result<()> {
        let (bucket, start) = (self.bucket_start_table.len() - 1, self.unwritten_bytes.len());
        self.unwritten_bytes.extend_from_slice(&[0; WORD_BYTES]);
        for (hash, offset) in entries {
            let entry = u64::from(*offset) << 32 | u64::from(*hash);
            self.unwritten_bytes.extend_from_slice(&entry.to_le_bytes()[..ENTRY_BYTES]);
        }
        let to_u32 = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let crc = checksum(self.run, to_u32(bucket), &self.unwritten_bytes[start + WORD_BYTES..]);
        self.unwritten_bytes[start..start + WORD_BYTES].copy_from_slice(&crc);
        self.bucket_start_table.push(self.bucket_start_table[bucket] + to_u32(entries.len()));
        if self.unwritten_bytes.len() >= WRITE_CHUNK_BYTES {
            for chunk in self.unwritten_bytes.chunks(2 * WRITE_CHUNK_BYTES) {
                write_throttled(|| self.file.write_all(chunk).and_then(|()| self.file.sync_data()))?;
            }
            self.unwritten_bytes.clear();
        }
        Ok(())
    }

    /// Writes the bucket table and makes the file durable.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        assert!(
            self.bucket_start_table.len() * WORD_BYTES == bucket_table_bytes(self.run),
            "every bucket is written"
        );
        let table: Vec<u8> = self.bucket_start_table.iter().flat_map(|count| count.to_le_bytes()).collect();
        write_throttled(|| {
            self.file.write_all(&self.unwritten_bytes)?;
            self.file.rewind()?;
            self.file.write_all(&table)?;
            self.file.sync_data()
        })?;
        self.path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
    }
}

/// Writes a run's file durably. `entries` must be sorted.
pub(crate) fn write_run_file(path: &Path, run: &IndexRun, mut entries: &[HashedEntry]) -> io::Result<()> {
    if entries.is_empty() {
        return Ok(());
    }
    let mut writer = RunWriter::create(path, run)?;
    for bucket in 0..run.bucket_count() {
        let count = entries.iter().take_while(|(hash, _)| run.bucket_of(*hash) == Some(bucket)).count();
        writer.push_bucket(&entries[..count])?;
        entries = &entries[count..];
    }
    assert!(entries.is_empty(), "the entries of a run are sorted by hash");
    writer.finish()
}

fn corrupt_file_error() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the file is corrupt")
}

/// Returns a bucket's offset and length in the file, given the table from the bucket's own number onwards.
fn locate_bucket(run: &IndexRun, bucket: u32, table: &[u8]) -> io::Result<(u64, u64)> {
    let ([first, end, ..], _) = table.as_chunks::<WORD_BYTES>() else { return Err(corrupt_file_error()) };
    let [first, end] = [first, end].map(|count| u64::from(u32::from_le_bytes(*count)));
    let count = end.checked_sub(first).ok_or_else(corrupt_file_error)?;
    let before = bucket_table_bytes(run) as u64 + u64::from(bucket) * WORD_BYTES as u64;
    Ok((before + first * ENTRY_BYTES as u64, WORD_BYTES as u64 + count * ENTRY_BYTES as u64))
}

/// Verifies a bucket and calls `visit` for each of its entries.
fn decode_bucket(
    run: &IndexRun,
    bucket: u32,
    bytes: &[u8],
    visit: &mut impl FnMut(HashedEntry),
) -> io::Result<()> {
    let (stored, entries) = bytes.split_first_chunk::<WORD_BYTES>().ok_or_else(corrupt_file_error)?;
    if *stored != checksum(run, bucket, entries) {
        return Err(corrupt_file_error());
    }
    for entry in entries.as_chunks::<ENTRY_BYTES>().0 {
        let hash = u32::from_le_bytes([entry[0], entry[1], entry[2], entry[3]]);
        visit((hash, u32::from_le_bytes([entry[4], entry[5], entry[6], 0])));
    }
    Ok(())
}

fn read_range(file: &mut File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    // The range may come from a corrupt table, so check it before allocating.
    if offset + length > file.metadata()?.len() {
        return Err(corrupt_file_error());
    }
    let mut bytes = vec![0; usize::try_from(length).map_err(|_| corrupt_file_error())?];
    file.seek(SeekFrom::Start(offset))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// Calls `visit` for each entry of one bucket, in order.
pub(crate) fn read_bucket(
    path: &Path,
    run: &IndexRun,
    bucket: u32,
    mut visit: impl FnMut(HashedEntry),
) -> io::Result<()> {
    let mut file = File::open(path)?;
    let table = read_range(&mut file, u64::from(bucket) * WORD_BYTES as u64, 2 * WORD_BYTES as u64)?;
    let (offset, length) = locate_bucket(run, bucket, &table)?;
    decode_bucket(run, bucket, &read_range(&mut file, offset, length)?, &mut visit)
}

/// Reads a run's entries in order, one bucket at a time.
pub(crate) struct RunReader<'a> {
    run: &'a IndexRun,
    file: BufReader<File>,
    bucket_start_table: Vec<u8>,
    entry_count: usize,
    next_bucket: u32,
    bucket_bytes: Vec<u8>,
    /// The entries that have been read but not visited.
    buffered_entries: VecDeque<HashedEntry>,
}

impl<'a> RunReader<'a> {
    /// Opens the file of a run that has entries, and checks that its table agrees with its length.
    pub(crate) fn open(path: &Path, run: &'a IndexRun) -> io::Result<Self> {
        let mut file = File::open(path)?;
        let bucket_start_table = read_range(&mut file, 0, bucket_table_bytes(run) as u64)?;
        let counts = bucket_start_table
            .as_chunks::<WORD_BYTES>()
            .0
            .iter()
            .map(|count| u32::from_le_bytes(*count) as usize);
        let entry_count = counts.clone().next_back().unwrap_or(0);
        let length = 2 * bucket_table_bytes(run) - WORD_BYTES + entry_count * ENTRY_BYTES;
        if entry_count == 0 || !counts.is_sorted() || file.metadata()?.len() != length as u64 {
            return Err(corrupt_file_error());
        }
        let (file, bucket_bytes, buffered_entries) =
            (BufReader::with_capacity(READ_BUFFER_BYTES, file), Vec::new(), VecDeque::new());
        Ok(Self {
            run,
            file,
            bucket_start_table,
            entry_count,
            next_bucket: 0,
            bucket_bytes,
            buffered_entries,
        })
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.entry_count
    }

    /// Visits the next entries for as long as `is_wanted` accepts their hashes.
    pub(crate) fn visit_while(
        &mut self,
        is_wanted: impl Fn(u32) -> bool,
        mut visit: impl FnMut(HashedEntry),
    ) -> io::Result<()> {
        loop {
            while let Some(entry) = self.buffered_entries.pop_front_if(|(hash, _)| is_wanted(*hash)) {
                visit(entry);
            }
            if !self.buffered_entries.is_empty() || self.next_bucket == self.run.bucket_count() {
                return Ok(());
            }
            let table = &self.bucket_start_table[self.next_bucket as usize * WORD_BYTES..];
            let (_, length) = locate_bucket(self.run, self.next_bucket, table)?;
            self.bucket_bytes.resize(usize::try_from(length).map_err(|_| corrupt_file_error())?, 0);
            self.file.read_exact(&mut self.bucket_bytes)?;
            decode_bucket(self.run, self.next_bucket, &self.bucket_bytes, &mut |entry| {
                self.buffered_entries.push_back(entry);
            })?;
            self.next_bucket += 1;
        }
    }
}
