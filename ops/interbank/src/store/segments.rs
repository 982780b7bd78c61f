//! The journal's files. Each is named by the position of its first frame and by the time of its creation, so the
//! oldest can be deleted when the retention period ends.
//!
//! **Invariant.** The segments are contiguous, and only the last one is written.

use super::journal::{self, FrameVisitor, JournalSegment, ValueLocation, corrupt_journal_error};
use super::open_file;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size and the age at which a segment takes no further frames.
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
const SEGMENT_AGE_MS_MAX: i64 = 24 * 3_600_000;

/// See the module documentation.
pub(super) struct JournalSegments {
    directory: PathBuf,
    /// The time of creation of each segment, by its start.
    created_ms_by_start: Mutex<BTreeMap<u64, i64>>,
    last_segment: Mutex<Arc<JournalSegment>>,
}

fn segment_path(directory: &Path, start: u64, created_ms: i64) -> PathBuf {
    directory.join(format!("{start:020}-{created_ms}"))
}

fn open_for_writing(
    directory: &Path,
    start_position: u64,
    created_ms: i64,
) -> io::Result<Arc<JournalSegment>> {
    let file = open_file(&segment_path(directory, start_position, created_ms))?;
    File::open(directory)?.sync_all()?;
    Ok(Arc::new(JournalSegment { file, start_position, created_ms }))
}

impl JournalSegments {
    pub(super) fn open(directory: PathBuf, now_ms: i64) -> io::Result<Self> {
        let parse = |name: &str| {
            let (start, created_ms) = name.split_once('-')?;
            Some((start.parse::<u64>().ok()?, created_ms.parse::<i64>().ok()?))
        };
        let mut segments = BTreeMap::<u64, i64>::new();
        for entry in fs::read_dir(&directory)? {
            segments.extend(entry?.file_name().to_str().and_then(parse));
        }
        for ((start, created_ms), next) in segments.iter().zip(segments.keys().skip(1)) {
            let end =
                start.saturating_add(fs::metadata(segment_path(&directory, *start, *created_ms))?.len());
            if end != *next {
                return Err(corrupt_journal_error(end));
            }
        }
        let (start, created_ms) = segments.pop_last().unwrap_or((0, now_ms));
        segments.insert(start, created_ms);
        let last_segment = Mutex::new(open_for_writing(&directory, start, created_ms)?);
        Ok(Self { directory, created_ms_by_start: Mutex::new(segments), last_segment })
    }

    /// Returns the time at which the oldest segment was created.
    pub(super) fn oldest_created_ms(&self) -> i64 {
        self.created_ms_by_start.lock().values().next().copied().unwrap_or(i64::MAX)
    }

    fn segment_containing(&self, position: u64) -> io::Result<Arc<JournalSegment>> {
        let last = self.last_segment.lock().clone();
        if position >= last.start_position {
            return Ok(last);
        }
        let segments = self.created_ms_by_start.lock();
        let (&start_position, &created_ms) =
            segments.range(..=position).next_back().ok_or_else(|| corrupt_journal_error(position))?;
        let file = File::open(segment_path(&self.directory, start_position, created_ms))?;
        Ok(Arc::new(JournalSegment { file, start_position, created_ms }))
    }

    pub(super) fn read(&self, location: ValueLocation) -> io::Result<Vec<u8>> {
        location.read(&*self.segment_containing(location.position)?)
    }

    /// Returns the segment for a frame at `end`, which is a new one if the last is full or old.
    pub(super) fn writable_segment(&self, end: u64, now_ms: i64) -> io::Result<Arc<JournalSegment>> {
        let last = self.last_segment.lock().clone();
        let (bytes, age_ms) = (end - last.start_position, now_ms.saturating_sub(last.created_ms));
        if bytes == 0 || (bytes < SEGMENT_BYTES_MAX && age_ms < SEGMENT_AGE_MS_MAX) {
            return Ok(last);
        }
        let next = open_for_writing(&self.directory, end, now_ms)?;
        self.created_ms_by_start.lock().insert(end, now_ms);
        *self.last_segment.lock() = next.clone();
        Ok(next)
    }

    /// Visits all frames from `position`, cuts off a torn last frame, and returns the end.
    pub(super) fn replay(&self, position: u64, visit: FrameVisitor<'_>) -> io::Result<u64> {
        let starts: Vec<u64> = self.created_ms_by_start.lock().keys().copied().collect();
        for (&start, &next) in starts.iter().zip(&starts[1..]).filter(|(_, next)| **next > position) {
            self.scan_range(position.max(start), next, visit)?;
        }
        let last = self.last_segment.lock().clone();
        let end = journal::scan_valid_frames(&last, position.max(last.start_position), visit)?;
        journal::truncate_torn_frame(&last, end)?;
        Ok(end)
    }

    /// Visits the frames from `position` to `end`, at which their segment ends.
    fn scan_range(&self, position: u64, end: u64, visit: FrameVisitor<'_>) -> io::Result<()> {
        let reached = journal::scan_valid_frames(&*self.segment_containing(position)?, position, visit)?;
        if reached == end { Ok(()) } else { Err(corrupt_journal_error(reached)) }
    }

    /// Returns the end of the leading segments that were complete at `before_ms`, if there are any.
    pub(super) fn expired_segments_end(&self, before_ms: i64) -> Option<u64> {
        let segments = self.created_ms_by_start.lock();
        let successors = segments.iter().skip(1).take_while(|(_, created_ms)| **created_ms <= before_ms);
        successors.last().map(|(start, _)| *start)
    }

    /// Visits the frames of the first segment, and then calls `finish` and deletes it. Returns the journal's new start.
    pub(super) fn delete_oldest_segment(
        &self,
        visit: FrameVisitor<'_>,
        finish: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<u64> {
        let first_two: Vec<_> =
            self.created_ms_by_start.lock().iter().take(2).map(|(start, ms)| (*start, *ms)).collect();
        let [(start, created_ms), (next, _)] = first_two[..] else {
            return Err(io::Error::other("the last segment cannot be deleted"));
        };
        self.scan_range(start, next, visit)?;
        finish()?;
        fs::remove_file(segment_path(&self.directory, start, created_ms))?;
        self.created_ms_by_start.lock().remove(&start);
        File::open(&self.directory)?.sync_all()?;
        Ok(next)
    }
}
