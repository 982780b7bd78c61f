//! The format of the append-only log that holds every message and every version of every payment.
//!
//! ```text
//! frame   "FENJ"  position u64  length u32  crc32c of the entries u32  entries
//! entry   key length u16  value length u32 (all ones: a deletion)  key  value
//! ```
//!
//! One frame is one flush, so a crash can tear only the last frame, which has had no effect yet. An invalid frame
//! that is followed by a valid one is corruption, and the journal does not open.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

const MAGIC: &[u8; 4] = b"FENJ";
const HEADER_BYTES: usize = 20;
const TOMBSTONE_LENGTH: u32 = u32::MAX;
/// The number of bytes that are read at once in the search for a valid frame.
const FRAME_SCAN_CHUNK_BYTES: usize = 1 << 20;

/// An open file of the journal.
pub(super) struct JournalSegment {
    pub(super) file: File,
    /// The position in the journal of the file's first byte.
    pub(super) start_position: u64,
    pub(super) created_ms: i64,
}

/// A callback that receives the changes of each frame in turn.
pub(super) type FrameVisitor<'a> = &'a mut dyn FnMut(Vec<KeyChange>) -> io::Result<()>;

/// The location of a value in the journal.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValueLocation {
    pub(super) position: u64,
    length: u32,
    crc: u32,
}

impl ValueLocation {
    pub(super) fn to_bytes(self) -> [u8; 16] {
        (u128::from(self.position) | u128::from(self.length) << 64 | u128::from(self.crc) << 96).to_le_bytes()
    }

    pub(super) fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let position = u64::from_le_bytes(take_bytes(&mut bytes)?);
        let length = u32::from_le_bytes(take_bytes(&mut bytes)?);
        Some(Self { position, length, crc: u32::from_le_bytes(take_bytes(&mut bytes)?) })
    }

    /// Reads the value and verifies its checksum.
    pub(super) fn read(self, segment: &JournalSegment) -> io::Result<Vec<u8>> {
        let mut value = vec![0; self.length as usize];
        segment.file.read_exact_at(&mut value, self.position - segment.start_position)?;
        if crc32c::crc32c(&value) == self.crc { Ok(value) } else { Err(corrupt_journal_error(self.position)) }
    }
}

/// A key with the location of its new value, or with `None` if it was deleted.
pub(super) type KeyChange = (Vec<u8>, Option<ValueLocation>);

fn take_bytes<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*first)
}

pub(super) fn corrupt_journal_error(position: u64) -> io::Error {
    let message = format!("the journal is corrupt at byte {position}; restore it from a backup");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Appends an entry to the entries of a frame.
pub(super) fn encode(entries: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
    let key_length = u16::try_from(key.len()).map_err(io::Error::other)?;
    let length =
        value.map_or(Ok(TOMBSTONE_LENGTH), |value| u32::try_from(value.len())).map_err(io::Error::other)?;
    entries.extend(key_length.to_le_bytes());
    entries.extend(length.to_le_bytes());
    entries.extend_from_slice(key);
    entries.extend_from_slice(value.unwrap_or_default());
    Ok(())
}

/// Lists the changes of the frame at `position`.
fn decode(entries: &[u8], position: u64) -> Option<Vec<KeyChange>> {
    let (mut rest, mut changes) = (entries, Vec::new());
    while !rest.is_empty() {
        let key_length = u16::from_le_bytes(take_bytes(&mut rest)?);
        let length = u32::from_le_bytes(take_bytes(&mut rest)?);
        let key = rest.split_off(..usize::from(key_length))?;
        let position = position + (HEADER_BYTES + entries.len() - rest.len()) as u64;
        let location = if length == TOMBSTONE_LENGTH {
            None
        } else {
            Some(ValueLocation { position, length, crc: crc32c::crc32c(rest.split_off(..length as usize)?) })
        };
        changes.push((key.to_vec(), location));
    }
    Some(changes)
}

/// Writes and flushes a frame at `end`, advances `end`, and returns the frame's changes.
pub(super) fn append(segment: &JournalSegment, end: &mut u64, entries: &[u8]) -> io::Result<Vec<KeyChange>> {
    let length = u32::try_from(entries.len()).map_err(io::Error::other)?;
    let crc = crc32c::crc32c(entries);
    let frame = [&MAGIC[..], &end.to_le_bytes(), &length.to_le_bytes(), &crc.to_le_bytes(), entries].concat();
    segment.file.write_all_at(&frame, *end - segment.start_position)?;
    segment.file.sync_data()?;
    let changes = decode(entries, *end).ok_or_else(|| corrupt_journal_error(*end))?;
    *end += frame.len() as u64;
    Ok(changes)
}

/// Returns the entries of the frame at `position`, or `None` if there is no valid frame.
fn read_frame(segment: &JournalSegment, position: u64, size: u64) -> io::Result<Option<Vec<u8>>> {
    let (mut header, start) = ([0; HEADER_BYTES], position + HEADER_BYTES as u64);
    if start > size {
        return Ok(None);
    }
    segment.file.read_exact_at(&mut header, position - segment.start_position)?;
    let mut rest = &header[..];
    if take_bytes(&mut rest) != Some(*MAGIC) || take_bytes(&mut rest) != Some(position.to_le_bytes()) {
        return Ok(None);
    }
    let mut number = || take_bytes(&mut rest).map_or(0, u32::from_le_bytes);
    let (length, crc) = (number(), number());
    if start + u64::from(length) > size {
        return Ok(None);
    }
    let mut entries = vec![0; length as usize];
    segment.file.read_exact_at(&mut entries, start - segment.start_position)?;
    Ok(Some(entries).filter(|entries| crc32c::crc32c(entries) == crc))
}

fn has_frame_after(segment: &JournalSegment, position: u64, size: u64) -> io::Result<bool> {
    let mut chunk = vec![0; FRAME_SCAN_CHUNK_BYTES];
    for start in (position + 1..size).step_by(FRAME_SCAN_CHUNK_BYTES) {
        let length =
            usize::try_from(size - start).unwrap_or(FRAME_SCAN_CHUNK_BYTES).min(FRAME_SCAN_CHUNK_BYTES);
        segment.file.read_exact_at(&mut chunk[..length], start - segment.start_position)?;
        for (offset, byte) in chunk[..length].iter().enumerate() {
            if *byte == MAGIC[0] && read_frame(segment, start + offset as u64, size)?.is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Visits a segment's valid frames from `position`, and returns the position after them.
pub(super) fn scan_valid_frames(
    segment: &JournalSegment,
    mut position: u64,
    visit: FrameVisitor<'_>,
) -> io::Result<u64> {
    let size = segment.start_position + segment.file.metadata()?.len();
    while let Some(entries) = read_frame(segment, position, size)? {
        visit(decode(&entries, position).ok_or_else(|| corrupt_journal_error(position))?)?;
        position += (HEADER_BYTES + entries.len()) as u64;
    }
    Ok(position)
}

/// Removes what follows the last valid frame, which ends at `end`.
pub(super) fn truncate_torn_frame(segment: &JournalSegment, end: u64) -> io::Result<()> {
    let size = segment.start_position + segment.file.metadata()?.len();
    if end > size || has_frame_after(segment, end, size)? {
        return Err(corrupt_journal_error(end.min(size)));
    }
    segment.file.set_len(end - segment.start_position)?;
    // The last frame may have been written but not flushed before a kill.
    segment.file.sync_all()
}
