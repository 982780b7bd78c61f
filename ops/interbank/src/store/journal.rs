//! The append-only log that holds every message and every version of every payment.
//!
//! ```text
//! frame   "FENJ"  position u64  length u32  crc32c of the entries u32  entries
//! entry   key length u16  value length u32 (all ones: a deletion)  key  value
//! ```
//!
//! Each file, or segment, is named by the position of its first frame and by the time of its creation, so the oldest can
//! be deleted when the retention period ends.
//!
//! **Invariants.** The segments are contiguous, and only the last one is written. One frame is one sync, so a crash can
//! tear only the last frame, which has had no effect yet. An invalid frame that is followed by a valid one is
//! corruption, and the journal does not open.

use fen_store::disk::{Disk, File};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(super) const DIRECTORY: &str = "journal";
const MAGIC: &[u8; 4] = b"FENJ";
const HEADER_BYTES: usize = 20;
const TOMBSTONE_LENGTH: u32 = u32::MAX;
/// The size and the age at which a segment takes no further frames.
const SEGMENT_BYTES_MAX: u64 = 256 << 20;
const SEGMENT_AGE_MS_MAX: i64 = 24 * 3_600_000;

/// The location of a value in the journal: its position, length and checksum.
pub(super) type Location = [u8; 16];

/// A key with the location of its new value, or with `None` if it was deleted.
pub(super) type KeyChange = (Vec<u8>, Option<Location>);

/// A callback that receives the changes of each frame in turn, and the position after it.
pub(super) type FrameVisitor<'a> = &'a mut dyn FnMut(Vec<KeyChange>, u64) -> io::Result<()>;

/// Returns the position with which a stored [`Location`] begins.
pub(super) fn position_of(location: &[u8]) -> u64 {
    location.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

fn corrupt(position: u64) -> io::Error {
    let message = format!("the journal is corrupt at byte {position}; restore it from a backup");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Appends an entry to the entries of a frame.
pub(super) fn encode(entries: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
    let length = value.map_or(Ok(TOMBSTONE_LENGTH), |value| u32::try_from(value.len()));
    entries.extend(u16::try_from(key.len()).map_err(io::Error::other)?.to_le_bytes());
    entries.extend(length.map_err(io::Error::other)?.to_le_bytes());
    entries.extend_from_slice(key);
    entries.extend_from_slice(value.unwrap_or_default());
    Ok(())
}

/// Lists the changes of the frame that ends at `end`.
fn decode(mut entries: &[u8], end: u64) -> Option<Vec<KeyChange>> {
    let mut changes = Vec::new();
    while !entries.is_empty() {
        let key_length = u16::from_le_bytes(take(&mut entries)?);
        let length = u32::from_le_bytes(take(&mut entries)?);
        let key = entries.split_off(..usize::from(key_length))?;
        let (position, mut location) = (u128::from(end - entries.len() as u64), None);
        if length != TOMBSTONE_LENGTH {
            let crc = crc32c::crc32c(entries.split_off(..length as usize)?);
            location = Some((position | u128::from(length) << 64 | u128::from(crc) << 96).to_le_bytes());
        }
        changes.push((key.to_vec(), location));
    }
    Some(changes)
}

fn segment_path(start: u64, created_ms: i64) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{start:020}-{created_ms}"))
}

#[derive(Clone)]
struct Segment {
    file: Arc<dyn File>,
    /// The position in the journal of the file's first byte.
    start: u64,
    created_ms: i64,
}

impl Segment {
    fn open(disk: &dyn Disk, start: u64, created_ms: i64) -> io::Result<Self> {
        Ok(Self { file: disk.open(&segment_path(start, created_ms))?, start, created_ms })
    }

    /// Creates a segment, or replaces its content.
    fn write(disk: &dyn Disk, start: u64, created_ms: i64, content: &[u8]) -> io::Result<Self> {
        let file =
            disk.replace(&segment_path(start, created_ms), &Path::new(DIRECTORY).join("draft"), content)?;
        Ok(Self { file, start, created_ms })
    }

    fn end(&self) -> io::Result<u64> {
        Ok(self.start.saturating_add(self.file.size()?))
    }

    fn read(&self, position: u64, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        self.file.read_at(&mut bytes, position - self.start).map(|()| bytes)
    }

    /// Returns the entries of the frame at `position`, or `None` if there is no valid frame.
    fn read_frame(&self, position: u64) -> io::Result<Option<Vec<u8>>> {
        let (first_entry, end) = (position + HEADER_BYTES as u64, self.end()?);
        if first_entry > end {
            return Ok(None);
        }
        let header = self.read(position, HEADER_BYTES as u64)?;
        let mut rest = &header[..];
        let is_here = take(&mut rest) == Some(*MAGIC) && take(&mut rest) == Some(position.to_le_bytes());
        let [length, crc] = [(); 2].map(|()| take(&mut rest).map_or(0, u32::from_le_bytes));
        if !is_here || first_entry + u64::from(length) > end {
            return Ok(None);
        }
        Ok(Some(self.read(first_entry, length.into())?).filter(|entries| crc32c::crc32c(entries) == crc))
    }

    /// Visits the valid frames from `position`, and returns the position after them.
    fn scan(&self, mut position: u64, visit: FrameVisitor<'_>) -> io::Result<u64> {
        while let Some(entries) = self.read_frame(position)? {
            position += (HEADER_BYTES + entries.len()) as u64;
            visit(decode(&entries, position).ok_or_else(|| corrupt(position))?, position)?;
        }
        Ok(position)
    }

    /// Returns the segment without the torn frame, if any, that follows the last valid one, which ends at `end`.
    fn cut_at(self, disk: &dyn Disk, end: u64) -> io::Result<Self> {
        let tail = self.read(end, self.end()?.checked_sub(end).ok_or_else(|| corrupt(end))?)?;
        for (position, bytes) in (end..).zip(tail.windows(MAGIC.len())) {
            if bytes == MAGIC && self.read_frame(position)?.is_some() {
                return Err(corrupt(end));
            }
        }
        if tail.is_empty() {
            // The last frame, or the file's name, may have been written but not synced before a kill.
            return self.file.sync().and_then(|()| disk.sync_dir(DIRECTORY.as_ref())).map(|()| self);
        }
        Self::write(disk, self.start, self.created_ms, &self.read(self.start, end - self.start)?)
    }
}

/// See the module documentation.
pub(super) struct Journal {
    disk: Arc<dyn Disk>,
    /// The time of creation of each segment, by its start.
    segments: Mutex<BTreeMap<u64, i64>>,
    last_segment: Mutex<Segment>,
}

impl Journal {
    /// Opens the journal, and visits its frames from `position`. Returns it with its end.
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        position: u64,
        now_ms: i64,
        visit: FrameVisitor<'_>,
    ) -> io::Result<(Self, u64)> {
        disk.create_dir(DIRECTORY.as_ref())?;
        let parse = |name: &String| {
            let (start, created_ms) = name.split_once('-')?;
            Some((start.parse().ok()?, created_ms.parse().ok()?))
        };
        let mut segments: BTreeMap<u64, i64> =
            disk.list(DIRECTORY.as_ref())?.iter().filter_map(parse).collect();
        for ((&start, &created_ms), &next) in segments.iter().zip(segments.keys().skip(1)) {
            let segment = Segment::open(&*disk, start, created_ms)?;
            let reached = segment.scan(position.clamp(start, next), visit)?.min(segment.end()?);
            if reached != next {
                return Err(corrupt(reached));
            }
        }
        let last = match segments.last_key_value() {
            Some((&start, &created_ms)) => Segment::open(&*disk, start, created_ms)?,
            None => Segment::write(&*disk, 0, now_ms, &[])?,
        };
        segments.insert(last.start, last.created_ms);
        let end = last.scan(position.max(last.start), visit)?;
        let last_segment = Mutex::new(last.cut_at(&*disk, end)?);
        Ok((Self { disk, segments: Mutex::new(segments), last_segment }, end))
    }

    /// Returns the position and the time at which the oldest segment begins.
    pub(super) fn start(&self) -> (u64, i64) {
        self.segments.lock().first_key_value().map_or_default(|(start, created_ms)| (*start, *created_ms))
    }

    fn segment_at(&self, position: u64) -> io::Result<Segment> {
        let last = self.last_segment.lock().clone();
        if position >= last.start {
            return Ok(last);
        }
        let segments = self.segments.lock();
        let (start, created_ms) = segments.range(..=position).next_back().ok_or_else(|| corrupt(position))?;
        Segment::open(&*self.disk, *start, *created_ms)
    }

    /// Reads the value at a stored [`Location`], and verifies its checksum.
    pub(super) fn read(&self, mut location: &[u8]) -> io::Result<Vec<u8>> {
        let position = take(&mut location).map_or(0, u64::from_le_bytes);
        let [length, crc] = [(); 2].map(|()| take(&mut location).map_or(0, u32::from_le_bytes));
        let value = self.segment_at(position)?.read(position, length.into())?;
        if crc32c::crc32c(&value) == crc { Ok(value) } else { Err(corrupt(position)) }
    }

    /// Makes a frame durable at `end`, advances `end`, and returns the frame's changes. It first starts a new segment if
    /// the last is full or old, even if there are no entries.
    pub(super) fn append(&self, end: &mut u64, entries: &[u8], now_ms: i64) -> io::Result<Vec<KeyChange>> {
        let mut last = self.last_segment.lock().clone();
        let (bytes, age_ms) = (*end - last.start, now_ms.saturating_sub(last.created_ms));
        if bytes >= SEGMENT_BYTES_MAX || (bytes > 0 && age_ms >= SEGMENT_AGE_MS_MAX) {
            last = Segment::write(&*self.disk, *end, now_ms, &[])?;
            self.segments.lock().insert(*end, now_ms);
            *self.last_segment.lock() = last.clone();
        }
        if !entries.is_empty() {
            let (length, crc) =
                (u32::try_from(entries.len()).map_err(io::Error::other)?, crc32c::crc32c(entries));
            let frame =
                [&MAGIC[..], &end.to_le_bytes(), &length.to_le_bytes(), &crc.to_le_bytes(), entries].concat();
            last.file.write_at(&frame, *end - last.start).and_then(|()| last.file.sync())?;
            *end += frame.len() as u64;
        }
        decode(entries, *end).ok_or_else(|| corrupt(*end))
    }

    /// Returns the end of the leading segments that were complete at `before_ms`, if there are any.
    pub(super) fn expired_end(&self, before_ms: i64) -> Option<u64> {
        let segments = self.segments.lock();
        let successors = segments.iter().skip(1).take_while(|(_, created_ms)| **created_ms <= before_ms);
        successors.last().map(|(start, _)| *start)
    }

    /// Deletes the segments before an [`Self::expired_end`], each after visiting its frames.
    pub(super) fn delete_before(&self, end: u64, visit: FrameVisitor<'_>) -> io::Result<()> {
        while let (start, created_ms) = self.start()
            && start < end
        {
            self.segment_at(start)?.scan(start, visit)?;
            self.segments.lock().remove(&start);
            self.disk.remove(&segment_path(start, created_ms))?;
            self.disk.sync_dir(DIRECTORY.as_ref())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::{InjectedFault, InjectedFaultEffect, MemoryDisk};

    /// Opens the journal, and returns it with its end and the first byte of each frame's keys.
    fn open(disk: &MemoryDisk) -> io::Result<(Journal, u64, Vec<Vec<u8>>)> {
        let mut frames = Vec::new();
        let (journal, end) = Journal::open(Arc::new(disk.clone()), 0, 0, &mut |changes, _| {
            frames.push(changes.iter().map(|(key, _)| key[0]).collect());
            Ok(())
        })?;
        Ok((journal, end, frames))
    }

    /// Appends frames of two keys and several sectors, two on each day, and counts those that are acknowledged.
    fn append_frames(disk: &MemoryDisk, acknowledged: &mut u8, count: u8) -> io::Result<()> {
        let (journal, mut end, frames) = open(disk)?;
        for number in u8::try_from(frames.len()).unwrap()..count {
            let mut entries = Vec::new();
            encode(&mut entries, &[number], Some(&[number; 3_000]))?;
            encode(&mut entries, &[number], None)?;
            let changes = journal.append(&mut end, &entries, i64::from(number / 2) * SEGMENT_AGE_MS_MAX)?;
            *acknowledged = number + 1;
            assert_eq!(journal.read(&changes[0].1.unwrap())?, [number; 3_000]);
        }
        Ok(())
    }

    #[test]
    fn power_failure_at_any_call_loses_no_acknowledged_frame() {
        let whole = MemoryDisk::new();
        append_frames(&whole, &mut 0, 5).unwrap();
        for (calls_before_fault, seed) in
            (0..whole.call_count()).flat_map(|call| (0..8).map(move |seed| (call, seed)))
        {
            let (disk, mut acknowledged) = (MemoryDisk::new(), 0);
            disk.inject_fault(InjectedFault {
                call_kind: None,
                calls_before_fault,
                effect: InjectedFaultEffect::Halt,
            });
            assert!(append_frames(&disk, &mut acknowledged, 5).is_err());
            disk.simulate_power_loss(seed);
            let found = open(&disk).unwrap().2.len();
            assert!(found >= acknowledged.into(), "call {calls_before_fault}, seed {seed}");
            append_frames(&disk, &mut acknowledged, 6).unwrap();
            assert_eq!(open(&disk).unwrap().2, (0..6).map(|number| vec![number; 2]).collect::<Vec<_>>());
        }
    }

    #[test]
    fn corruption_before_the_last_frame_and_a_missing_segment_are_reported() {
        let damages: [fn(&MemoryDisk, &[PathBuf]); 3] = [
            |disk, paths| assert!(disk.flip_bit(&paths[0], 4_000, 0)),
            |disk, paths| assert!(disk.flip_bit(&paths[2], 100, 0)),
            |disk, paths| disk.remove(&paths[1]).unwrap(),
        ];
        for damage in damages {
            let disk = MemoryDisk::new();
            append_frames(&disk, &mut 0, 6).unwrap();
            let names = disk.list(DIRECTORY.as_ref()).unwrap();
            damage(&disk, &names.iter().map(|name| Path::new(DIRECTORY).join(name)).collect::<Vec<_>>());
            assert_eq!(open(&disk).err().unwrap().kind(), io::ErrorKind::InvalidData);
        }
    }
}
