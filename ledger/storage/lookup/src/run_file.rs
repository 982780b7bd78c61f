//! The file of a run. It is written once, sequentially, and a query reads one bucket with two reads.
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
use fen_store::background::{WRITE_CHUNK_BYTES, write_with_pauses};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

const ENTRY_BYTES: usize = 7;
/// The size of a checksum, and of a number in the table.
const WORD_BYTES: usize = 4;

fn checksum(run: &IndexRun, bucket: u32, entries: &[u8]) -> [u8; WORD_BYTES] {
    let identity = crc32c::crc32c_append(bucket, &run.source);
    crc32c::crc32c_append(identity, entries).to_le_bytes()
}

fn table_bytes(run: &IndexRun) -> usize {
    (run.bucket_count() as usize + 1) * WORD_BYTES
}

/// Encodes a run. `entries` must be sorted.
fn encode(run: &IndexRun, entries: &[HashedEntry]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(2 * table_bytes(run) + entries.len() * ENTRY_BYTES);
    bytes.resize(table_bytes(run), 0);
    let mut rest = entries;
    for bucket in 0..run.bucket_count() {
        let start = bytes.len();
        bytes.extend_from_slice(&[0; WORD_BYTES]);
        let count = rest.iter().take_while(|(hash, _)| run.bucket_of(*hash) == Some(bucket)).count();
        let (own, later) = rest.split_at(count);
        for (hash, offset) in own {
            let entry = u64::from(*offset) << 32 | u64::from(*hash);
            bytes.extend_from_slice(&entry.to_le_bytes()[..ENTRY_BYTES]);
        }
        let crc = checksum(run, bucket, &bytes[start + WORD_BYTES..]);
        bytes[start..start + WORD_BYTES].copy_from_slice(&crc);
        rest = later;
        let end = u32::try_from(entries.len() - rest.len()).unwrap_or(u32::MAX);
        bytes[(bucket as usize + 1) * WORD_BYTES..][..WORD_BYTES].copy_from_slice(&end.to_le_bytes());
    }
    assert!(rest.is_empty(), "the entries of a run are sorted by hash");
    bytes
}

/// Writes a run's file durably, in chunks so that the log's writes do not wait behind all of it.
pub(crate) fn write(path: &Path, run: &IndexRun, entries: &[HashedEntry]) -> io::Result<()> {
    if entries.is_empty() {
        return Ok(());
    }
    let mut file = File::create(path)?;
    for chunk in encode(run, entries).chunks(WRITE_CHUNK_BYTES) {
        write_with_pauses(|| file.write_all(chunk).and_then(|()| file.sync_data()))?;
    }
    path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}

fn corrupt_file_error() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the file is corrupt")
}

/// Returns a bucket's offset and length in the file, given the table from the bucket's own number onwards.
fn locate_bucket(run: &IndexRun, bucket: u32, table: &[u8]) -> io::Result<(u64, u64)> {
    let ([first, end, ..], _) = table.as_chunks::<WORD_BYTES>() else { return Err(corrupt_file_error()) };
    let [first, end] = [first, end].map(|count| u64::from(u32::from_le_bytes(*count)));
    let count = end.checked_sub(first).ok_or_else(corrupt_file_error)?;
    let before = table_bytes(run) as u64 + u64::from(bucket) * WORD_BYTES as u64;
    Ok((before + first * ENTRY_BYTES as u64, WORD_BYTES as u64 + count * ENTRY_BYTES as u64))
}

/// Verifies a bucket and calls `visit` for each of its entries.
fn decode(run: &IndexRun, bucket: u32, bytes: &[u8], visit: &mut impl FnMut(HashedEntry)) -> io::Result<()> {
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
    decode(run, bucket, &read_range(&mut file, offset, length)?, &mut visit)
}

/// Calls `visit` for each entry of a run, in order.
pub(crate) fn for_each_entry(
    path: &Path,
    run: &IndexRun,
    mut visit: impl FnMut(HashedEntry),
) -> io::Result<()> {
    if run.bucket_count() == 0 {
        return Ok(());
    }
    let bytes = std::fs::read(path)?;
    for bucket in 0..run.bucket_count() {
        let table = bytes.get(bucket as usize * WORD_BYTES..).ok_or_else(corrupt_file_error)?;
        let (offset, length) = locate_bucket(run, bucket, table)?;
        let [start, end] = [offset, offset + length].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
        decode(run, bucket, bytes.get(start..end).ok_or_else(corrupt_file_error)?, &mut visit)?;
    }
    Ok(())
}
