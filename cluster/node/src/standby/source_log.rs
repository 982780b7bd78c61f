//! Reads one group's log from an archive as it grows, and releases its entries up to successive points in
//! time.
//!
//! **Invariants.** Entries are released in order and without gaps, including no-op entries. The log is
//! complete up to the log time reported as known. Files may arrive late or out of order, or be merged
//! concurrently; they are then read in a later round.

use crate::log_archive::{self, ArchivePosition, VerifiedLogChain, group_dir, log_time_of};
use fen_base::log_time::LogPrefixScanner;
use fen_raft::{CommittedEntry, GroupId};
use fen_store::disk::Disk;
use fen_store::log_archive::{ArchiveError, LogOwner, LogRange, range_directory};
use std::collections::VecDeque;
use std::io;

/// Maximum number of bytes to read ahead of the other groups' logs.
const READ_AHEAD_BYTES_MAX: usize = 64 << 20;

/// A reader of one group's archived log. See the module documentation.
pub(super) struct ArchivedLogReader {
    cluster_and_group: LogOwner,
    /// Entries that have been read but not yet released.
    buffered_entries: VecDeque<CommittedEntry>,
    buffered_bytes: usize,
    /// The index of the next entry to read.
    next_log_index: u64,
    /// The latest log time among the released entries.
    latest_consumed_log_time: u64,
    /// The log time up to which no entry is missing.
    complete_until_log_time: u64,
    /// Whether the archive reports entries beyond those that it holds contiguously.
    has_gap: bool,
    /// Verifies that the files continue what the standby has applied.
    hash_chain_verifier: VerifiedLogChain,
    /// Whether the file with the entry before `next_log_index` has been read.
    has_read_preceding_file: bool,
    /// The latest log time that the archive shows, including entries that cannot be read yet.
    newest_archived_log_time: u64,
    /// Why the log cannot be read past `next_log_index`, unless the reason is a missing file.
    blocked_reason: Option<String>,
    /// Whether a file after the missing entry exists.
    has_file_after_gap: bool,
}

impl ArchivedLogReader {
    /// Creates a reader positioned after entry `last`, at which all logs have reached the log time `reached`.
    pub(super) fn starting_after(cluster_and_group: LogOwner, last: u64, reached: u64) -> Self {
        Self {
            cluster_and_group,
            buffered_entries: VecDeque::new(),
            buffered_bytes: 0,
            next_log_index: last + 1,
            latest_consumed_log_time: reached,
            complete_until_log_time: 0,
            has_gap: false,
            hash_chain_verifier: VerifiedLogChain::starting_after(
                GroupId(cluster_and_group.group),
                last,
                reached,
            ),
            has_read_preceding_file: false,
            newest_archived_log_time: 0,
            blocked_reason: None,
            has_file_after_gap: false,
        }
    }

    /// Returns the index of the last released entry.
    pub(super) fn last_consumed_index(&self) -> u64 {
        self.next_log_index - 1 - self.buffered_entries.len() as u64
    }

    /// Returns the log time before which every entry has been read.
    pub(super) fn complete_until(&self) -> u64 {
        self.complete_until_log_time
    }

    /// Returns the entry that was missing at the last read although the other site had archived later ones.
    pub(super) fn missing_entry_index(&self) -> Option<u64> {
        self.has_gap.then_some(self.next_log_index)
    }

    /// Returns the index of the missing entry, if a later file exists. Without a later file there is no gap: the
    /// end of the log has not arrived yet.
    pub(super) fn gap_before_later_file(&self) -> Option<u64> {
        self.has_file_after_gap.then_some(self.next_log_index)
    }

    /// Why reading has stopped: a corrupt or unreadable file, or a different history.
    pub(super) fn blocked_reason(&self) -> Option<&str> {
        self.blocked_reason.as_deref()
    }

    /// The latest log time that the archive shows, including entries that cannot be read yet.
    pub(super) fn newest_log_time(&self) -> u64 {
        self.newest_archived_log_time
    }

    fn group(&self) -> GroupId {
        GroupId(self.cluster_and_group.group)
    }

    fn entry_log_time(&self, entry: &CommittedEntry) -> u64 {
        entry.entry_batch().map_or(0, |entry_batch| log_time_of(self.group(), &entry_batch))
    }

    /// Reads newly arrived entries.
    pub(super) fn read_new_entries(&mut self, disk: &dyn Disk) -> Result<(), ArchiveError> {
        // Read the progress marker before the files, so that it does not cover files that arrive in between.
        let reached = ArchivePosition::read(disk, self.cluster_and_group)?;
        self.blocked_reason = None;
        if !self.has_read_preceding_file
            && let Some(file) = self.find_file_with_entry(disk, self.next_log_index - 1)?
        {
            self.append(disk, &file)?;
        }
        while self.blocked_reason.is_none() && self.buffered_bytes < READ_AHEAD_BYTES_MAX {
            let Some(file) = self.find_file_with_entry(disk, self.next_log_index)? else { break };
            self.append(disk, &file)?;
        }
        self.newest_archived_log_time = self
            .newest_archived_log_time
            .max(self.complete_until_log_time)
            .max(reached.map_or(0, |reached| reached.latest_log_time));
        let is_at_end = self.blocked_reason.is_none() && self.buffered_bytes < READ_AHEAD_BYTES_MAX;
        self.has_gap =
            is_at_end && reached.is_some_and(|reached| reached.next_log_index > self.next_log_index);
        self.has_file_after_gap = match reached.filter(|_| self.has_gap) {
            Some(reached) => self
                .find_file_with_entry(disk, reached.next_log_index - 1)?
                .is_some_and(|file| file.first_index > self.next_log_index),
            None => false,
        };
        let applies = |reached: &ArchivePosition| {
            reached.is_valid_for_reader(self.next_log_index, self.has_read_preceding_file)
        };
        if let Some(reached) = reached.filter(applies).filter(|_| self.blocked_reason.is_none()) {
            self.complete_until_log_time = self.complete_until_log_time.max(reached.latest_log_time);
        }
        if is_at_end && log_archive::has_diverged(disk, self.cluster_and_group, self.next_log_index)? {
            self.blocked_reason = Some(
                "the primary's log has diverged from its archive, so its later changes are not there"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Queues the new entries of a file, or records why that is impossible.
    fn append(&mut self, disk: &dyn Disk, file: &LogRange) -> Result<(), ArchiveError> {
        let read = match log_archive::read(disk, self.cluster_and_group, file) {
            Ok(read) => read,
            Err(ArchiveError::Io { file, source }) if source.kind() == io::ErrorKind::NotFound => {
                return Err(ArchiveError::Io { file, source });
            }
            // A file without new entries is read only to verify the history.
            Err(_) if file.last_index < self.next_log_index => return Ok(()),
            Err(error) => {
                self.blocked_reason = Some(error.to_string());
                return Ok(());
            }
        };
        if let Err(error) = self.hash_chain_verifier.extend(&read) {
            self.blocked_reason = Some(error.to_string());
            return Ok(());
        }
        self.has_read_preceding_file = true;
        for entry in read.entries {
            if entry.position.index == self.next_log_index {
                self.complete_until_log_time = self.complete_until_log_time.max(self.entry_log_time(&entry));
                self.next_log_index += 1;
                self.buffered_bytes += entry.body.len();
                self.buffered_entries.push_back(entry);
            }
        }
        Ok(())
    }

    /// Returns whether the archive contains any file of this log, old or new.
    pub(super) fn has_archived_files(&self, disk: &dyn Disk) -> bool {
        disk.list(&group_dir(self.cluster_and_group)).is_ok_and(|names| !names.is_empty())
    }

    /// The file that holds an entry.
    fn find_file_with_entry(&self, disk: &dyn Disk, index: u64) -> Result<Option<LogRange>, ArchiveError> {
        let subdirectory = group_dir(self.cluster_and_group).join(range_directory(index));
        let names = log_archive::list_directory(disk, &subdirectory)?;
        let ranges = names.iter().filter_map(|name| LogRange::parse_name(name));
        let containing =
            ranges.filter(|(first_index, last_index)| (*first_index..=*last_index).contains(&index));
        let furthest = containing.max_by_key(|(_, last_index)| *last_index);
        Ok(furthest.map(|(first_index, last_index)| LogRange {
            first_index,
            last_index,
            latest_log_time: 0,
            file_bytes: 0,
        }))
    }

    /// Returns the entries that have not been released, each with the earliest log time at which it can be released.
    pub(super) fn buffered_entries(&self) -> impl Iterator<Item = (u64, &CommittedEntry)> {
        self.buffered_entries.iter().scan(self.latest_consumed_log_time, |latest, entry| {
            *latest = self.entry_log_time(entry).max(*latest);
            Some((*latest, entry))
        })
    }

    /// Releases the entries up to the log time `until`.
    pub(super) fn take_entries_until(&mut self, until: u64) -> Vec<CommittedEntry> {
        let mut cut = LogPrefixScanner::new(until, self.latest_consumed_log_time);
        let mut latest = self.latest_consumed_log_time;
        let taken = self.buffered_entries.iter().take_while(|entry| {
            let time = self.entry_log_time(entry);
            let is_taken = cut.next_entry_is_within_cut(time);
            if is_taken {
                latest = latest.max(time);
            }
            is_taken
        });
        let count = taken.count();
        self.latest_consumed_log_time = latest;
        let taken: Vec<CommittedEntry> = self.buffered_entries.drain(..count).collect();
        self.buffered_bytes -= taken.iter().map(|entry| entry.body.len()).sum::<usize>();
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_archive::range_file_path;
    use fen_base::entry_batch::EntryBatchPacker;
    use fen_store::disk::MemoryDisk;
    use fen_store::log_archive as files;

    const SAMPLE_LOG_OWNER: LogOwner = LogOwner { cluster: 7, group: 2 };

    /// Writes an archive file of entries with the given log times.
    fn write_file(disk: &MemoryDisk, first: u64, times: &[u64]) {
        let bodies: Vec<_> = times
            .iter()
            .map(|log_time| EntryBatchPacker::default().finish_with_log_time(*log_time))
            .collect();
        let entry = |(index, (body, log_time))| files::ArchivedLogEntry {
            index,
            term: 1,
            kind: 2,
            timestamp: 5,
            log_time,
            body,
        };
        let entries: Vec<_> = (first..)
            .zip(bodies.iter().map(|body| &body[..]).zip(times.iter().copied()))
            .map(entry)
            .collect();
        let (range, bytes) = files::encode(SAMPLE_LOG_OWNER, &entries);
        let path = range_file_path(SAMPLE_LOG_OWNER, &range);
        disk.create_dir(path.parent().unwrap()).unwrap();
        files::write_file_atomically(disk, &path, &bytes, 1).unwrap();
    }

    fn entry_indexes(entries: &[CommittedEntry]) -> Vec<u64> {
        entries.iter().map(|entry| entry.position.index).collect()
    }

    #[test]
    fn entries_are_returned_by_log_time_and_late_files_are_awaited() {
        let disk = MemoryDisk::new();
        let mut log = ArchivedLogReader::starting_after(SAMPLE_LOG_OWNER, 4, 20);
        log.read_new_entries(&disk).unwrap();
        assert_eq!(
            (log.complete_until(), log.last_consumed_index(), log.has_archived_files(&disk)),
            (0, 4, false)
        );
        write_file(&disk, 3, &[10, 20, 30, 45, 40, 50]);
        write_file(&disk, 12, &[90]);
        log.read_new_entries(&disk).unwrap();
        assert_eq!(
            (log.complete_until(), entry_indexes(&log.take_entries_until(40)), log.last_consumed_index()),
            (50, vec![5], 5)
        );
        assert!(log.has_archived_files(&disk));
        // The third entry takes the later time of the second, which precedes it.
        assert_eq!(
            (entry_indexes(&log.take_entries_until(44)), entry_indexes(&log.take_entries_until(45))),
            (vec![], vec![6, 7])
        );
        ArchivePosition { next_log_index: 12, latest_log_time: 80 }
            .write(&disk, SAMPLE_LOG_OWNER, 1)
            .unwrap();
        log.read_new_entries(&disk).unwrap();
        assert_eq!(
            (log.complete_until(), log.missing_entry_index()),
            (50, Some(9)),
            "entries 9 to 11 have not arrived"
        );
        write_file(&disk, 9, &[60, 70, 75]);
        log.read_new_entries(&disk).unwrap();
        assert_eq!(
            (log.complete_until(), entry_indexes(&log.take_entries_until(89)), log.last_consumed_index()),
            (90, vec![8, 9, 10, 11], 11)
        );
        assert_eq!(log.missing_entry_index(), None);
    }

    #[test]
    fn a_gap_is_distinguished_from_a_late_last_file() {
        let disk = MemoryDisk::new();
        let mut log = ArchivedLogReader::starting_after(SAMPLE_LOG_OWNER, 4, 20);
        write_file(&disk, 5, &[30]);
        ArchivePosition { next_log_index: 8, latest_log_time: 60 }.write(&disk, SAMPLE_LOG_OWNER, 1).unwrap();
        log.read_new_entries(&disk).unwrap();
        assert_eq!(
            (log.missing_entry_index(), log.gap_before_later_file(), log.newest_log_time()),
            (Some(6), None, 60)
        );
        write_file(&disk, 7, &[50]);
        log.read_new_entries(&disk).unwrap();
        assert_eq!(log.gap_before_later_file(), Some(6));
    }

    #[test]
    fn entries_before_a_corrupt_file_are_still_returned() {
        let disk = MemoryDisk::new();
        let mut log = ArchivedLogReader::starting_after(SAMPLE_LOG_OWNER, 4, 20);
        write_file(&disk, 5, &[30]);
        write_file(&disk, 6, &[40]);
        let path = range_file_path(
            SAMPLE_LOG_OWNER,
            &LogRange { first_index: 6, last_index: 6, latest_log_time: 0, file_bytes: 0 },
        );
        assert!(disk.flip_bit(&path, 100, 1));
        log.read_new_entries(&disk).unwrap();
        assert!(log.blocked_reason().is_some());
        assert_eq!((log.complete_until(), entry_indexes(&log.take_entries_until(99))), (30, vec![5]));
        assert!(disk.flip_bit(&path, 100, 1));
        log.read_new_entries(&disk).unwrap();
        assert_eq!((log.blocked_reason(), log.complete_until()), (None, 40));
    }

    #[test]
    fn an_archive_of_another_history_is_not_followed() {
        let disk = MemoryDisk::new();
        // The standby has entry 4 by time 20. In this archive, entry 4 was written later.
        let mut log = ArchivedLogReader::starting_after(SAMPLE_LOG_OWNER, 4, 20);
        write_file(&disk, 3, &[10, 25]);
        write_file(&disk, 5, &[30]);
        ArchivePosition { next_log_index: 6, latest_log_time: 60 }.write(&disk, SAMPLE_LOG_OWNER, 1).unwrap();
        log.read_new_entries(&disk).unwrap();
        assert!(log.blocked_reason().is_some());
        assert_eq!((log.complete_until(), entry_indexes(&log.take_entries_until(99))), (0, vec![]));
    }
}
