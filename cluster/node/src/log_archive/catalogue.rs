//! The ranges of a group's log that an archive contains, and the position up to which the log is known.
//!
//! Range files are grouped into bucket directories by their first entry. A bucket is full once a later one
//! exists. The catalogue lists the contents of full buckets, so a search by time reads one file instead of
//! thousands of headers. It is only a cache: if it is missing or invalid, the buckets are scanned.

use super::file_ops::{list_directory, read_file, remove, wrap_io_error};
use super::group_dir;
use fen_lookup::cold;
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError, LogOwner, LogRange};
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};

const POSITION_FORMAT_VERSION: u8 = 1;

/// The position up to which a group's log is archived.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ArchivePosition {
    /// The first entry that is not in any file.
    pub(crate) next_log_index: u64,
    /// The latest log time of any entry so far; nothing before it is missing. Entries after the last file
    /// only advance time.
    pub(crate) latest_log_time: u64,
}

/// The archived ranges of one group, ordered by first entry.
#[derive(Clone, Default, Debug)]
pub(crate) struct LogArchiveCatalogue {
    archived_ranges: Vec<LogRange>,
    /// The last bucket that existed before the scan. Only the earlier ones were full when they were scanned.
    open_bucket: u64,
    /// Error messages for the files that cannot be read.
    pub(crate) corrupt_file_errors: Vec<String>,
}

pub(super) fn checksum(bytes: &[u8]) -> [u8; 4] {
    let digest = Sha256::digest(bytes);
    [digest[0], digest[1], digest[2], digest[3]]
}

impl ArchivePosition {
    /// Reads the last recorded position. Returns `None` if it is missing or invalid.
    pub(crate) fn read(disk: &dyn Disk, owner: LogOwner) -> Result<Option<Self>, ArchiveError> {
        let bytes = read_file(disk, &group_dir(owner).join("reached"))?;
        let fields: Option<(u64, u64)> =
            bytes.and_then(|bytes| cold::decode_checksummed(POSITION_FORMAT_VERSION, &bytes, checksum));
        Ok(fields.map(|(next_log_index, latest_log_time)| Self { next_log_index, latest_log_time }))
    }

    /// Returns whether `latest_log_time` is valid for a reader whose next entry is `next`. A position that precedes the end of
    /// the reader's last file adds no information, and may describe another history.
    pub(crate) fn is_valid_for_reader(self, next: u64, has_read_files: bool) -> bool {
        self.next_log_index == next || (self.next_log_index < next && !has_read_files)
    }

    /// Records the position for other nodes.
    pub(crate) fn write(self, disk: &dyn Disk, owner: LogOwner, writer: u64) -> Result<(), ArchiveError> {
        let bytes = cold::encode_checksummed(
            POSITION_FORMAT_VERSION,
            &(self.next_log_index, self.latest_log_time),
            checksum,
        );
        files::write_file_atomically(disk, &group_dir(owner).join("reached"), &bytes, writer)
    }
}

/// The first bucket that is not full, and the ranges in the full buckets.
type FullArchiveBuckets = (u64, Vec<(u64, u64, u64, u64)>);

impl LogArchiveCatalogue {
    /// Lists all of a group's ranges in an archive. The result is empty for an unknown group.
    pub(crate) fn open(disk: &dyn Disk, owner: LogOwner) -> Result<Self, ArchiveError> {
        let directory = group_dir(owner);
        let stored = read_file(disk, &directory.join("catalogue"))?;
        let (open_bucket, full): FullArchiveBuckets = stored
            .and_then(|file_bytes| cold::decode_checksummed(POSITION_FORMAT_VERSION, &file_bytes, checksum))
            .unwrap_or_default();
        let to_range = |(first_index, last_index, latest_log_time, file_bytes)| LogRange {
            first_index,
            last_index,
            latest_log_time,
            file_bytes,
        };
        let buckets = list_bucket_names(disk, &directory)?;
        let mut catalogue = Self {
            archived_ranges: full.into_iter().map(to_range).collect(),
            open_bucket: buckets.iter().filter_map(|bucket| bucket.parse::<u64>().ok()).max().unwrap_or(0),
            corrupt_file_errors: Vec::new(),
        };
        for bucket in buckets {
            if bucket.parse().is_ok_and(|number: u64| number >= open_bucket) {
                catalogue.scan_bucket(disk, &directory.join(bucket), owner)?;
            }
        }
        catalogue.archived_ranges.sort_unstable();
        Ok(catalogue)
    }

    /// Lists the files that exist now and may have entries from `first` on, by name alone: their times and sizes are zero.
    pub(super) fn list_from(disk: &dyn Disk, owner: LogOwner, first: u64) -> Result<Self, ArchiveError> {
        let (directory, mut catalogue) = (group_dir(owner), Self::default());
        for bucket in list_bucket_names(disk, &directory)? {
            if bucket.parse().is_ok_and(|number: u64| number >= bucket_number(first)) {
                catalogue.archived_ranges.extend(list_ranges(disk, &directory.join(bucket))?);
            }
        }
        catalogue.archived_ranges.sort_unstable();
        Ok(catalogue)
    }

    /// Removes the stored catalogue, after the files of a full bucket have changed.
    pub(super) fn discard(disk: &dyn Disk, owner: LogOwner) -> Result<(), ArchiveError> {
        remove(disk, &group_dir(owner).join("catalogue"))
    }

    fn scan_bucket(&mut self, disk: &dyn Disk, bucket: &Path, owner: LogOwner) -> Result<(), ArchiveError> {
        for name in disk.list(bucket).map_err(wrap_io_error(bucket))? {
            let Some((first, last)) = LogRange::parse_name(&name) else { continue };
            let path = bucket.join(&name);
            match files::read_summary(disk, &path, owner) {
                Ok(range) if (range.first_index, range.last_index) == (first, last) => {
                    self.archived_ranges.push(range);
                }
                Ok(_other) => {
                    self.corrupt_file_errors
                        .push(format!("{}: the file name does not match its content", path.display()));
                }
                Err(error @ ArchiveError::Io { .. }) => return Err(error),
                Err(error) => self.corrupt_file_errors.push(error.to_string()),
            }
        }
        Ok(())
    }

    /// Writes the catalogue of the buckets that were full when it was opened.
    pub(crate) fn write(&self, disk: &dyn Disk, owner: LogOwner, writer: u64) -> Result<(), ArchiveError> {
        let directory = group_dir(owner);
        let is_full = |range: &&LogRange| bucket_number(range.first_index) < self.open_bucket;
        let full = self.archived_ranges.iter().filter(is_full);
        let full: FullArchiveBuckets = (
            self.open_bucket,
            full.map(|range| (range.first_index, range.last_index, range.latest_log_time, range.file_bytes))
                .collect(),
        );
        files::write_file_atomically(
            disk,
            &directory.join("catalogue"),
            &cold::encode_checksummed(POSITION_FORMAT_VERSION, &full, checksum),
            writer,
        )
    }

    /// Returns all ranges.
    pub(crate) fn ranges(&self) -> &[LogRange] {
        &self.archived_ranges
    }

    /// Returns the files that hold the log from entry `first` up to the next gap. Of overlapping files, the
    /// one that extends furthest is chosen.
    pub(crate) fn contiguous_ranges_from(&self, first: u64) -> Vec<LogRange> {
        let (mut chain, mut next): (Vec<LogRange>, u64) = (Vec::new(), first);
        let mut best: Option<LogRange> = None;
        for range in &self.archived_ranges {
            if range.first_index > next {
                let Some(chosen) = best.take() else { break };
                next = chosen.last_index + 1;
                chain.push(chosen);
                if range.first_index > next {
                    break;
                }
            }
            if range.last_index >= next && best.is_none_or(|best| range.last_index > best.last_index) {
                best = Some(*range);
            }
        }
        chain.extend(best.filter(|best| best.first_index <= next));
        chain
    }

    /// Removes the files whose last entry is before `first`.
    pub(crate) fn remove_files_before(
        &mut self,
        disk: &dyn Disk,
        owner: LogOwner,
        first: u64,
        writer: u64,
    ) -> Result<(), ArchiveError> {
        let (old, retained): (Vec<LogRange>, Vec<LogRange>) =
            self.archived_ranges.iter().partition(|range| range.last_index < first);
        self.archived_ranges = retained;
        // Update the catalogue first, so that it never lists a deleted file.
        self.write(disk, owner, writer)?;
        for range in old {
            remove(disk, &range_file_path(owner, &range))?;
        }
        Ok(())
    }
}

/// Returns the path of a range's file in an archive.
pub(crate) fn range_file_path(owner: LogOwner, range: &LogRange) -> PathBuf {
    group_dir(owner).join(files::range_directory(range.first_index)).join(range.name())
}

fn bucket_number(first: u64) -> u64 {
    files::range_directory(first).to_str().and_then(|name| name.parse().ok()).unwrap_or(0)
}

/// The file that reaches furthest, according to file names alone.
pub(super) fn find_furthest_range(
    disk: &dyn Disk,
    owner: LogOwner,
) -> Result<Option<LogRange>, ArchiveError> {
    let directory = group_dir(owner);
    for bucket in list_bucket_names(disk, &directory)?.iter().rev() {
        let ranges = list_ranges(disk, &directory.join(bucket))?;
        if let Some(range) = ranges.into_iter().max_by_key(|range| (range.last_index, range.first_index)) {
            return Ok(Some(range));
        }
    }
    Ok(None)
}

fn list_ranges(disk: &dyn Disk, bucket: &Path) -> Result<Vec<LogRange>, ArchiveError> {
    let range =
        |(first_index, last_index)| LogRange { first_index, last_index, latest_log_time: 0, file_bytes: 0 };
    Ok(list_directory(disk, bucket)?
        .iter()
        .filter_map(|name| LogRange::parse_name(name))
        .map(range)
        .collect())
}

/// Returns a group's bucket names in order.
fn list_bucket_names(disk: &dyn Disk, directory: &Path) -> Result<Vec<String>, ArchiveError> {
    Ok(list_directory(disk, directory)?.into_iter().filter(|name| name.parse::<u64>().is_ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    const TEST_CLUSTER_AND_GROUP: LogOwner = LogOwner { cluster: 7, group: 2 };

    fn write_range(disk: &MemoryDisk, first: u64, last: u64) {
        let entry = |index| files::ArchivedLogEntry {
            index,
            term: 1,
            kind: 2,
            timestamp: 0,
            log_time: index,
            body: b"x",
        };
        let entries: Vec<files::ArchivedLogEntry<'_>> = (first..=last).map(entry).collect();
        let (range, bytes) = files::encode(TEST_CLUSTER_AND_GROUP, &entries);
        let path = range_file_path(TEST_CLUSTER_AND_GROUP, &range);
        disk.create_dir(path.parent().unwrap()).unwrap();
        files::write_file_atomically(disk, &path, &bytes, 1).unwrap();
    }

    fn chained_ranges_from(disk: &MemoryDisk, first: u64) -> Vec<(u64, u64)> {
        let catalogue = LogArchiveCatalogue::open(disk, TEST_CLUSTER_AND_GROUP).unwrap();
        catalogue
            .contiguous_ranges_from(first)
            .iter()
            .map(|range| (range.first_index, range.last_index))
            .collect()
    }

    #[test]
    fn contiguous_log_ranges_are_found_with_and_without_catalogue() {
        let disk = MemoryDisk::new();
        assert!(chained_ranges_from(&disk, 0).is_empty());
        for (first, last) in [(1, 9), (5, 12), (10, 70_000), (70_001, 70_004), (70_010, 70_011)] {
            write_range(&disk, first, last);
        }
        let expected = [(1, 9), (10, 70_000), (70_001, 70_004)];
        assert_eq!(chained_ranges_from(&disk, 1), expected);
        assert_eq!(chained_ranges_from(&disk, 11), [(10, 70_000), (70_001, 70_004)]);
        assert!(chained_ranges_from(&disk, 0).is_empty() && chained_ranges_from(&disk, 70_005).is_empty());
        assert_eq!(chained_ranges_from(&disk, 70_010), [(70_010, 70_011)]);

        LogArchiveCatalogue::open(&disk, TEST_CLUSTER_AND_GROUP)
            .unwrap()
            .write(&disk, TEST_CLUSTER_AND_GROUP, 1)
            .unwrap();
        assert_eq!(chained_ranges_from(&disk, 1), expected);
        let path = group_dir(TEST_CLUSTER_AND_GROUP).join("catalogue");
        for offset in 0..disk.open(&path).unwrap().size().unwrap() {
            assert!(disk.flip_bit(&path, offset, 3));
            assert_eq!(chained_ranges_from(&disk, 1), expected, "rebuilt after corrupting byte {offset}");
            assert!(disk.flip_bit(&path, offset, 3));
        }

        let mut catalogue = LogArchiveCatalogue::open(&disk, TEST_CLUSTER_AND_GROUP).unwrap();
        catalogue.remove_files_before(&disk, TEST_CLUSTER_AND_GROUP, 13, 1).unwrap();
        assert!(chained_ranges_from(&disk, 1).is_empty());
        assert_eq!(chained_ranges_from(&disk, 13), expected[1..]);
        disk.remove(&path).unwrap();
        assert_eq!(chained_ranges_from(&disk, 13), expected[1..]);
    }

    #[test]
    fn position_is_recorded_and_corrupt_file_is_reported() {
        let disk = MemoryDisk::new();
        write_range(&disk, 1, 9);
        assert_eq!(ArchivePosition::read(&disk, TEST_CLUSTER_AND_GROUP).unwrap(), None);
        let position = ArchivePosition { next_log_index: 10, latest_log_time: 99 };
        position.write(&disk, TEST_CLUSTER_AND_GROUP, 1).unwrap();
        assert_eq!(ArchivePosition::read(&disk, TEST_CLUSTER_AND_GROUP).unwrap(), Some(position));
        assert!(disk.flip_bit(&group_dir(TEST_CLUSTER_AND_GROUP).join("reached"), 6, 1));
        assert_eq!(ArchivePosition::read(&disk, TEST_CLUSTER_AND_GROUP).unwrap(), None);

        let path = range_file_path(
            TEST_CLUSTER_AND_GROUP,
            &LogRange { first_index: 1, last_index: 9, latest_log_time: 0, file_bytes: 0 },
        );
        assert!(disk.flip_bit(&path, 30, 1));
        let catalogue = LogArchiveCatalogue::open(&disk, TEST_CLUSTER_AND_GROUP).unwrap();
        assert!(
            catalogue.ranges().is_empty()
                && catalogue.corrupt_file_errors[0].contains("header checksum does not match")
        );
    }

    #[test]
    fn stale_catalogue_does_not_hide_files_written_after_its_scan() {
        let disk = MemoryDisk::new();
        write_range(&disk, 65_510, 65_519);
        write_range(&disk, 65_520, 65_529);
        let mut stale = LogArchiveCatalogue::open(&disk, TEST_CLUSTER_AND_GROUP).unwrap();
        // The archiver fills the bucket and starts the next one.
        write_range(&disk, 65_530, 65_535);
        write_range(&disk, 65_536, 65_540);
        stale.remove_files_before(&disk, TEST_CLUSTER_AND_GROUP, 65_520, 2).unwrap();
        assert_eq!(
            chained_ranges_from(&disk, 65_520),
            [(65_520, 65_529), (65_530, 65_535), (65_536, 65_540)]
        );
    }
}
