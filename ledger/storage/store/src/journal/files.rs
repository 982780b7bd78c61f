//! The journal's files. Each is written in full under a temporary name and then renamed, and is opened on
//! demand.

use super::{JournalError, SegmentMeta};
use crate::background::WRITE_CHUNK_BYTES;
use crate::disk::Disk;
use crate::index::{JournalIndexRun, SegmentEntries, parse_run_name, run_name};
use crate::segment::{Segment, SegmentHash, file_name, parse_file_name, u32_to_usize};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum number of open segments. Beyond that, the least recently used one is closed.
pub const OPEN_SEGMENTS_MAX: usize = 256;

/// The suffix of a file that is still being written.
const TEMP_SUFFIX: &str = ".draft";
/// The subdirectory for archived segments.
const ARCHIVE_DIRECTORY: &str = "archive";
/// The file that holds the number of the last segment that was moved to the archive, as a little-endian `u32`.
const LAST_ARCHIVED_FILE_NAME: &str = "last-archived";

/// The journal's directory.
pub(super) struct JournalFiles {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
}

/// The contents of the directory.
#[derive(Default)]
pub(super) struct JournalListing {
    segments: BTreeMap<u32, Vec<(SegmentHash, PathBuf)>>,
    /// The runs in order of first segment. None is contained in another's range.
    pub(super) index_runs: Vec<RangeInclusive<u32>>,
    /// The highest segment number in the archive.
    pub(super) last_archived_segment: Option<u32>,
}

impl JournalFiles {
    pub(super) fn open(disk: Arc<dyn Disk>, directory: &Path) -> Result<Self, JournalError> {
        disk.create_dir(directory)
            .map_err(|source| JournalError::from_io(directory, "creating the directory", source))?;
        Ok(Self { disk, directory: directory.to_path_buf() })
    }

    fn list_file_names(&self, directory: &Path) -> Result<Vec<String>, JournalError> {
        match self.disk.list(directory) {
            Ok(names) => Ok(names),
            Err(absent) if absent.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(source) => Err(JournalError::from_io(directory, "listing", source)),
        }
    }

    /// Removes temporary files and runs that a longer run has replaced. Returns the remaining files.
    pub(super) fn clean_up_and_list(&self) -> Result<JournalListing, JournalError> {
        let mut listing = JournalListing::default();
        for directory in [self.directory.clone(), self.directory.join(ARCHIVE_DIRECTORY)] {
            for name in self.list_file_names(&directory)? {
                let path = directory.join(&name);
                if let Some((number, hash)) = parse_file_name(&name) {
                    listing.add_segment(number, hash, path);
                    if directory != self.directory {
                        listing.last_archived_segment = listing.last_archived_segment.max(Some(number));
                    }
                } else if let Some(segments) = parse_run_name(&name) {
                    listing.index_runs.push(segments);
                } else if name.ends_with(TEMP_SUFFIX) {
                    self.remove(&path)?;
                }
            }
        }
        // Sort longest first, so that a contained run comes after the run that contains it.
        listing.index_runs.sort_by_key(|run| (*run.start(), std::cmp::Reverse(*run.end())));
        let mut retained: Vec<RangeInclusive<u32>> = Vec::new();
        for run in std::mem::take(&mut listing.index_runs) {
            if retained.last().is_some_and(|longer| longer.contains(run.start())) {
                self.remove(&self.directory.join(run_name(&run)))?;
            } else {
                retained.push(run);
            }
        }
        listing.index_runs = retained;
        Ok(listing)
    }

    /// Lists only the segments. It removes nothing, so it may run while files are being written.
    pub(super) fn list_segments(&self) -> Result<JournalListing, JournalError> {
        let mut listing = JournalListing::default();
        for directory in [self.directory.clone(), self.directory.join(ARCHIVE_DIRECTORY)] {
            for name in self.list_file_names(&directory)? {
                if let Some((number, hash)) = parse_file_name(&name) {
                    listing.add_segment(number, hash, directory.join(&name));
                }
            }
        }
        Ok(listing)
    }

    /// Returns the numbers of the segments that the archive lists.
    pub(super) fn list_archived_segments(&self) -> Result<Vec<u32>, JournalError> {
        let names = self.list_file_names(&self.directory.join(ARCHIVE_DIRECTORY))?;
        Ok(names.iter().filter_map(|name| parse_file_name(name)).map(|(number, _)| number).collect())
    }

    /// Returns the last segment that is recorded as archived. Segments are archived in order.
    pub(super) fn last_archived(&self) -> Result<Option<u32>, JournalError> {
        let bytes = self.read(LAST_ARCHIVED_FILE_NAME)?;
        Ok(bytes.and_then(|bytes| <[u8; 4]>::try_from(bytes).ok()).map(u32::from_le_bytes))
    }

    /// Records that a segment is in the archive.
    pub(super) fn record_archived(&self, number: u32) -> Result<(), JournalError> {
        if self.last_archived()? < Some(number) {
            self.write(LAST_ARCHIVED_FILE_NAME, |write| write(&number.to_le_bytes()))?;
        }
        Ok(())
    }

    pub(super) fn hash_in_file_name(&self, number: u32) -> Option<SegmentHash> {
        let names = self.disk.list(&self.directory).ok()?;
        let mut parsed = names.iter().filter_map(|name| parse_file_name(name));
        parsed.find(|(file_number, _)| *file_number == number).map(|(_, hash)| hash)
    }

    pub(super) fn remove(&self, path: &Path) -> Result<(), JournalError> {
        self.disk.remove(path).map_err(|source| JournalError::from_io(path, "removing", source))
    }

    /// Reads a whole file from this directory. Returns `None` if it does not exist.
    pub(super) fn read(&self, name: &str) -> Result<Option<Vec<u8>>, JournalError> {
        let path = self.directory.join(name);
        match self.disk.open(&path).and_then(|file| file.read_all()) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(absent) if absent.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(JournalError::from_io(&path, "reading", source)),
        }
    }

    /// Writes a file from the bytes that `fill` supplies in order. On return, it is durable under its final
    /// name.
    pub(super) fn write(
        &self,
        name: &str,
        fill: impl FnOnce(&mut dyn FnMut(&[u8]) -> Result<(), JournalError>) -> Result<(), JournalError>,
    ) -> Result<PathBuf, JournalError> {
        let path = self.directory.join(name);
        let temp_path = self.directory.join(format!("{name}{TEMP_SUFFIX}"));
        let error =
            |operation| move |source| JournalError::from_io(&self.directory.join(name), operation, source);
        self.disk.remove_if_present(&temp_path).map_err(error("removing its old temporary file"))?;
        let file = self.disk.create(&temp_path).map_err(error("creating its temporary file"))?;
        let (mut end, mut unsynced) = (0, 0);
        let filled = fill(&mut |bytes| {
            for chunk in bytes.chunks(WRITE_CHUNK_BYTES) {
                file.write_at(chunk, end).map_err(error("writing"))?;
                end += chunk.len() as u64;
                unsynced += chunk.len();
                if unsynced >= WRITE_CHUNK_BYTES {
                    file.sync().map_err(error("syncing"))?;
                    unsynced = 0;
                }
            }
            Ok(())
        });
        if let Err(cause) = filled.and_then(|()| file.sync().map_err(error("syncing"))) {
            // On a full disk the temporary file only wastes space. Opening the journal removes it anyway.
            let _best_effort = self.disk.remove(&temp_path);
            return Err(cause);
        }
        self.disk.rename(&temp_path, &path).map_err(error("renaming its temporary file"))?;
        self.disk.sync_dir(&self.directory).map_err(error("syncing its directory"))?;
        Ok(path)
    }

    /// Durably copies a segment to the archive, then removes the original.
    pub(super) fn move_to_archive(
        &self,
        number: u32,
        hash: &SegmentHash,
        bytes: &[u8],
    ) -> Result<(), JournalError> {
        let name = file_name(number, hash);
        let archive =
            Self { disk: Arc::clone(&self.disk), directory: self.directory.join(ARCHIVE_DIRECTORY) };
        let error = |source| JournalError::from_io(&archive.directory, "creating the archive", source);
        self.disk.create_dir(&archive.directory).map_err(error)?;
        self.disk.sync_dir(&self.directory).map_err(error)?;
        archive.write(&name, |write| write(bytes))?;
        self.remove_segment(&name)
    }

    /// Returns whether a segment's file is in this directory, and whether it is in the archive.
    pub(super) fn segment_file_presence(
        &self,
        number: u32,
        hash: &SegmentHash,
    ) -> Result<(bool, bool), JournalError> {
        let name = file_name(number, hash);
        let is_in = |directory: &Path| {
            let path = directory.join(&name);
            match self.disk.open(&path) {
                Ok(_) => Ok(true),
                Err(absent) if absent.kind() == io::ErrorKind::NotFound => Ok(false),
                Err(source) => Err(JournalError::from_io(&path, "opening", source)),
            }
        };
        Ok((is_in(&self.directory)?, is_in(&self.directory.join(ARCHIVE_DIRECTORY))?))
    }

    fn remove_segment(&self, name: &str) -> Result<(), JournalError> {
        self.remove(&self.directory.join(name))?;
        let error = |source| JournalError::from_io(&self.directory, "syncing", source);
        self.disk.sync_dir(&self.directory).map_err(error)
    }

    /// Writes a segment, and calls `pause` before each disk write.
    pub(super) fn write_segment(
        &self,
        number: u32,
        hash: &SegmentHash,
        bytes: &[u8],
        pause: &mut dyn FnMut(),
    ) -> Result<(), JournalError> {
        self.write(&file_name(number, hash), |write| {
            bytes.chunks(WRITE_CHUNK_BYTES).try_for_each(|chunk| {
                pause();
                write(chunk)
            })
        })
        .map(drop)
    }

    pub(super) fn write_segment_run(
        &self,
        number: u32,
        entries: SegmentEntries,
    ) -> Result<Arc<JournalIndexRun>, JournalError> {
        let bytes = entries.encode();
        self.write_run(&(number..=number), |write| write(&bytes))
    }

    pub(super) fn write_run(
        &self,
        segments: &RangeInclusive<u32>,
        fill: impl FnOnce(&mut dyn FnMut(&[u8]) -> Result<(), JournalError>) -> Result<(), JournalError>,
    ) -> Result<Arc<JournalIndexRun>, JournalError> {
        self.write(&run_name(segments), fill)?;
        self.open_run(segments)
    }

    pub(super) fn open_run(
        &self,
        segments: &RangeInclusive<u32>,
    ) -> Result<Arc<JournalIndexRun>, JournalError> {
        let path = self.directory.join(run_name(segments));
        let file = self.disk.open(&path).map_err(|source| JournalError::from_io(&path, "opening", source))?;
        let run = JournalIndexRun::open(file, &path)?;
        if run.segment_range() != segments {
            return Err(run.name_mismatch_error());
        }
        Ok(Arc::new(run))
    }

    /// Opens a segment from the directory or the archive.
    pub(super) fn open_segment(&self, number: u32, hash: &SegmentHash) -> Result<Arc<Segment>, JournalError> {
        let name = file_name(number, hash);
        let candidates = [self.directory.join(&name), self.directory.join(ARCHIVE_DIRECTORY).join(&name)];
        for path in &candidates {
            match self.disk.open(path) {
                Ok(file) => {
                    let segment = Segment::open(file, path)?;
                    if segment.number() != number {
                        return Err(segment.misnamed_error());
                    }
                    return Ok(Arc::new(segment));
                }
                Err(absent) if absent.kind() == io::ErrorKind::NotFound => {}
                Err(source) => return Err(JournalError::from_io(path, "opening", source)),
            }
        }
        Err(JournalError::Missing { directory: self.directory.clone(), segment_number: number })
    }
}

impl JournalListing {
    fn add_segment(&mut self, number: u32, hash: SegmentHash, path: PathBuf) {
        let copies = self.segments.entry(number).or_default();
        // The same file may be in both locations while it is being moved.
        if copies.iter().all(|(known_hash, _)| *known_hash != hash) {
            copies.push((hash, path));
        }
    }

    /// Returns every segment up to the last one that a file or a run refers to.
    pub(super) fn load_segment_metas(
        &self,
        files: &JournalFiles,
    ) -> Vec<Result<Arc<SegmentMeta>, JournalError>> {
        let last_segment = self.segments.last_key_value().map(|(number, _)| *number);
        let last = last_segment.max(self.index_runs.last().map(|run| *run.end()));
        let count = last.map_or(0, |last| u32_to_usize(last) + 1);
        (0u32..).take(count).map(|number| self.segment_meta(files, number)).collect()
    }

    pub(super) fn segment_meta(
        &self,
        files: &JournalFiles,
        number: u32,
    ) -> Result<Arc<SegmentMeta>, JournalError> {
        match self.segments.get(&number).map(Vec::as_slice) {
            Some([(hash, _)]) => {
                let segment = files.open_segment(number, hash)?;
                let (zone_map, checksum) = (segment.zone_map().clone(), std::sync::OnceLock::new());
                Ok(Arc::new(SegmentMeta { hash: *hash, zone_map, checksum }))
            }
            Some([(_, first), (_, second), ..]) => Err(JournalError::DuplicateSegment {
                first_path: first.clone(),
                second_path: second.clone(),
                segment_number: number,
            }),
            Some([]) | None => {
                Err(JournalError::Missing { directory: files.directory.clone(), segment_number: number })
            }
        }
    }
}

/// The cache of open segments.
#[derive(Default)]
pub(super) struct OpenSegments {
    cache: Mutex<SegmentCache>,
}

#[derive(Default)]
struct SegmentCache {
    /// The access counter.
    access_counter: u64,
    /// Each segment with the counter value of its last access.
    segments: BTreeMap<u32, (u64, Arc<Segment>)>,
}

impl OpenSegments {
    /// Returns the segment with this number, calling `open` if it is not cached.
    pub(super) fn get_or_open(
        &self,
        number: u32,
        open: impl FnOnce() -> Result<Arc<Segment>, JournalError>,
    ) -> Result<Arc<Segment>, JournalError> {
        if let Some(segment) = self.cache.lock().find(number) {
            return Ok(segment);
        }
        let segment = open()?;
        self.cache.lock().insert(number, Arc::clone(&segment));
        Ok(segment)
    }

    /// Closes a segment whose file has been replaced.
    pub(super) fn evict(&self, number: u32) {
        self.cache.lock().segments.remove(&number);
    }

    /// Closes all segments.
    pub(super) fn clear(&self) {
        self.cache.lock().segments.clear();
    }
}

impl SegmentCache {
    fn find(&mut self, number: u32) -> Option<Arc<Segment>> {
        self.access_counter += 1;
        let (last_used, segment) = self.segments.get_mut(&number)?;
        *last_used = self.access_counter;
        Some(Arc::clone(segment))
    }

    fn insert(&mut self, number: u32, segment: Arc<Segment>) {
        self.segments.insert(number, (self.access_counter, segment));
        if self.segments.len() > OPEN_SEGMENTS_MAX {
            let oldest =
                self.segments.iter().min_by_key(|(_, (last_used, _))| *last_used).map(|(number, _)| *number);
            oldest.and_then(|number| self.segments.remove(&number));
        }
    }
}
