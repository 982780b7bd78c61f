//! Archive file boundaries. They depend only on the entries, so every replica ends files at the same indexes,
//! whichever replica wrote the earlier ones.
//!
//! A file ends before the first entry that
//! - was proposed in a different time window from the last entry that was not idle, so that changes are
//!   archived promptly; or
//! - would make the file larger than [`ARCHIVE_FILE_BYTES_MAX`]; or
//! - has an index that is a multiple of [`ENTRIES_PER_ARCHIVE_BLOCK`], so that all replicas share these boundaries
//!   wherever archiving started.
//!
//! An inactive log gets one idle entry per window, which only advances time. A file of idle entries alone ends before a
//! multiple of [`IDLE_ENTRIES_PER_FILE`], because unarchived entries keep the node's shared log from being reused.
//! Earlier releases lack this rule, which is harmless: readers accept overlapping files.

/// The maximum file size, except for a file with a single large entry.
pub(super) const ARCHIVE_FILE_BYTES_MAX: u64 = 32 << 20;
/// Files end at every index that is a multiple of this.
pub(super) const ENTRIES_PER_ARCHIVE_BLOCK: u64 = 4_096;
/// Files of idle entries end at every index that is a multiple of this.
const IDLE_ENTRIES_PER_FILE: u64 = 4;

/// The properties of an entry that determine file boundaries.
#[derive(Clone, Copy, Debug)]
pub(super) struct EntryBoundaryInfo {
    /// The entry's log index.
    pub(super) log_index: u64,
    /// The leader's clock when the entry was proposed, or 0 if the clock was not read.
    pub(super) timestamp: u64,
    /// The entry's length.
    pub(super) size_bytes: u64,
    /// Whether the entry only advances time.
    pub(super) only_advances_time: bool,
}

/// Given the entries after the last file, returns how many form the next file, or `None` if that is not
/// complete yet. `window` is in the unit of the entries' timestamps.
pub(super) fn next_file_entry_count(
    entries: impl IntoIterator<Item = EntryBoundaryInfo>,
    window: u64,
) -> Option<usize> {
    let (mut bytes, mut active_window) = (0, None);
    for (count, entry) in entries.into_iter().enumerate() {
        let is_later = entry.timestamp != 0
            && active_window.is_some_and(|active_window| entry.timestamp / window != active_window);
        let is_full = entry.log_index.is_multiple_of(ENTRIES_PER_ARCHIVE_BLOCK)
            || (active_window.is_none() && entry.log_index.is_multiple_of(IDLE_ENTRIES_PER_FILE))
            || bytes + entry.size_bytes > ARCHIVE_FILE_BYTES_MAX;
        if count > 0 && (is_later || is_full) {
            return Some(count);
        }
        bytes += entry.size_bytes;
        if !entry.only_advances_time {
            active_window = Some(if entry.timestamp == 0 {
                active_window.unwrap_or(0)
            } else {
                entry.timestamp / window
            });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds entries from index `first` on, given their timestamps and idle flags.
    fn sample_log_entries(first: u64, timestamps: &[(u64, bool)]) -> Vec<EntryBoundaryInfo> {
        let info = |(log_index, (timestamp, is_idle)): (u64, &(u64, bool))| EntryBoundaryInfo {
            log_index,
            timestamp: *timestamp,
            size_bytes: 1_000,
            only_advances_time: *is_idle,
        };
        (first..).zip(timestamps).map(info).collect()
    }

    /// Returns the first index of every complete file.
    fn complete_file_start_indexes(log: &[EntryBoundaryInfo]) -> Vec<u64> {
        let (mut firsts, mut rest) = (Vec::new(), log);
        while let Some(count) = next_file_entry_count(rest.iter().copied(), 10) {
            firsts.push(rest[0].log_index);
            rest = &rest[count..];
        }
        firsts
    }

    #[test]
    fn archive_file_ends_at_time_window_or_after_a_few_idle_entries() {
        let busy = |timestamp| (timestamp, false);
        let idle = |timestamp| (timestamp, true);
        assert_eq!(
            complete_file_start_indexes(&sample_log_entries(1, &[busy(1), busy(9), busy(12), busy(13)])),
            [1]
        );
        assert_eq!(
            complete_file_start_indexes(&sample_log_entries(
                1,
                &[busy(1), idle(11), idle(21), busy(35), idle(41)]
            )),
            [1, 2, 4]
        );
        assert_eq!(
            complete_file_start_indexes(&sample_log_entries(1, &[idle(1), idle(11), idle(21)])),
            [0; 0]
        );
        let inactive: Vec<(u64, bool)> = (0..9).map(|window| idle(window * 10 + 1)).collect();
        assert_eq!(complete_file_start_indexes(&sample_log_entries(1, &inactive)), [1, 4]);
        // An entry without a timestamp, such as a new leader's first, does not end a file.
        assert_eq!(
            complete_file_start_indexes(&sample_log_entries(1, &[busy(1), idle(0), busy(2), idle(11)])),
            [1]
        );
    }

    #[test]
    fn boundaries_are_independent_of_the_start_index() {
        let timestamps: Vec<(u64, bool)> = (0..9_000).map(|index| (index / 7, index % 50 == 3)).collect();
        let all = complete_file_start_indexes(&sample_log_entries(1, &timestamps));
        for skipped in [1, 5, 68, 69, 70, 71, 500, 4_094, 4_095, 4_096] {
            let later =
                complete_file_start_indexes(&sample_log_entries(1 + skipped as u64, &timestamps[skipped..]));
            let same = all.iter().filter(|first| later.contains(first)).count();
            assert!(later.len() - same <= 1, "only the first file differs: {skipped}");
        }
    }

    #[test]
    fn archive_file_ends_at_its_size_limit() {
        let entry = |log_index| EntryBoundaryInfo {
            log_index,
            timestamp: 5,
            size_bytes: 20 << 20,
            only_advances_time: false,
        };
        assert_eq!(next_file_entry_count([entry(1)], 10), None);
        assert_eq!(next_file_entry_count([entry(1), entry(2)], 10), Some(1));
    }
}
