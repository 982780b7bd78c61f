//! An in-memory index of the location of each group's log entries. It is built during recovery and maintained
//! alongside the log.

use super::{FramePosition, GroupId, LogIndex, RecoveredFrame, SegmentNumber, WalControl, WalEntry};
use std::collections::{BTreeMap, VecDeque};
use thiserror::Error;

/// The position and term of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EntryLocation {
    /// The entry's position in the log.
    pub position: FramePosition,
    /// The term in which the entry was proposed.
    pub term: u64,
}

/// An error for an entry that does not directly follow the previous entry of its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("group {group}: found entry {found}, expected entry {expected}")]
pub struct LogGapError {
    /// The group whose log has the gap.
    pub group: GroupId,
    /// The index that was expected next.
    pub expected: LogIndex,
    /// The index that was found.
    pub found: LogIndex,
}

/// The contiguous entries of one group.
#[derive(Default)]
struct GroupEntries {
    /// The log index of the first element of `locations`.
    first_index: u64,
    locations: VecDeque<EntryLocation>,
    last_purged: Option<(LogIndex, u64)>,
}

impl GroupEntries {
    /// Returns the index that the next entry must have, or `None` if any index is allowed.
    fn next(&self) -> Option<u64> {
        if self.locations.is_empty() {
            return self.last_purged.map(|(index, _)| index.get() + 1);
        }
        Some(self.first_index + self.locations.len() as u64)
    }

    fn offset_of(&self, index: LogIndex) -> Option<usize> {
        let offset = usize::try_from(index.get().checked_sub(self.first_index)?).ok()?;
        (offset < self.locations.len()).then_some(offset)
    }

    fn index_at(&self, offset: usize) -> LogIndex {
        LogIndex::new(self.first_index + offset as u64)
    }
}

/// The index of the entries of all groups.
#[derive(Default)]
pub struct GroupIndex {
    groups: BTreeMap<GroupId, GroupEntries>,
}

impl GroupIndex {
    /// Creates an empty index.
    pub fn new() -> Self {
        Self::default()
    }

    /// Applies a frame reported by recovery.
    pub fn apply_recovered_frame(
        &mut self,
        position: FramePosition,
        found: &RecoveredFrame<'_>,
    ) -> Result<(), LogGapError> {
        match *found {
            RecoveredFrame::Entry(WalEntry { group, index, term, .. }) => {
                self.insert(group, index, EntryLocation { position, term })?;
            }
            RecoveredFrame::Control(WalControl::Truncate { group, from_index }) => {
                self.truncate(group, from_index);
            }
            RecoveredFrame::Control(WalControl::Purge { group, up_to_index, term }) => {
                self.purge(group, up_to_index, term);
            }
            RecoveredFrame::Control(WalControl::RemoveGroup { group }) => self.remove_group(group),
            RecoveredFrame::Control(WalControl::PersistBlob { .. }) => {}
        }
        Ok(())
    }

    /// Adds a group's next entry. The first entry of an unknown group may have any index. Entries that were
    /// already purged are skipped, because they can reappear when older segments are read.
    pub fn insert(
        &mut self,
        group: GroupId,
        index: LogIndex,
        location: EntryLocation,
    ) -> Result<(), LogGapError> {
        let entries = self.groups.entry(group).or_default();
        if entries.last_purged.is_some_and(|(up_to, _)| index <= up_to) {
            return Ok(());
        }
        match entries.next() {
            Some(expected) if expected != index.get() => {
                return Err(LogGapError { group, expected: LogIndex::new(expected), found: index });
            }
            Some(_) | None => {}
        }
        if entries.locations.is_empty() {
            entries.first_index = index.get();
        }
        entries.locations.push_back(location);
        Ok(())
    }

    /// Returns the location of an entry.
    pub fn get(&self, group: GroupId, index: LogIndex) -> Option<EntryLocation> {
        let entries = self.groups.get(&group)?;
        entries.locations.get(entries.offset_of(index)?).copied()
    }

    /// Returns the first entry of a group.
    pub fn first_entry(&self, group: GroupId) -> Option<(LogIndex, EntryLocation)> {
        let entries = self.groups.get(&group)?;
        Some((entries.index_at(0), *entries.locations.front()?))
    }

    /// Returns the last entry of a group.
    pub fn last_entry(&self, group: GroupId) -> Option<(LogIndex, EntryLocation)> {
        let entries = self.groups.get(&group)?;
        Some((entries.index_at(entries.locations.len().checked_sub(1)?), *entries.locations.back()?))
    }

    /// Returns the index and term up to which a group was purged.
    pub fn purge_point(&self, group: GroupId) -> Option<(LogIndex, u64)> {
        self.groups.get(&group)?.last_purged
    }

    /// Removes a group's entries from `from` onwards.
    pub fn truncate(&mut self, group: GroupId, from: LogIndex) {
        if let Some(entries) = self.groups.get_mut(&group) {
            let retained = from.get().saturating_sub(entries.first_index);
            entries.locations.truncate(usize::try_from(retained).unwrap_or(usize::MAX));
        }
    }

    /// Removes a group's entries up to `up_to`. If none remains, the next entry must follow that index. The
    /// purge point never moves backwards.
    pub fn purge(&mut self, group: GroupId, up_to: LogIndex, term: u64) {
        let entries = self.groups.entry(group).or_default();
        if entries.last_purged.is_some_and(|(purged_up_to, _)| purged_up_to >= up_to) {
            return;
        }
        entries.last_purged = Some((up_to, term));
        let removed = (up_to.get() + 1).saturating_sub(entries.first_index);
        let removed = usize::try_from(removed).unwrap_or(usize::MAX).min(entries.locations.len());
        entries.locations.drain(..removed);
        entries.first_index += removed as u64;
    }

    /// Removes a group.
    pub fn remove_group(&mut self, group: GroupId) {
        self.groups.remove(&group);
    }

    /// Returns the oldest segment that holds an entry of any group. Earlier segments can be released.
    pub fn oldest_segment(&self) -> Option<SegmentNumber> {
        self.groups
            .values()
            .filter_map(|entries| entries.locations.front())
            .map(|location| location.position.segment)
            .min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEST_GROUP: GroupId = GroupId::new(4);

    fn sample_location(segment: u64) -> EntryLocation {
        EntryLocation {
            position: FramePosition { segment: SegmentNumber::new(segment), offset: 64, body_length: 1 },
            term: segment,
        }
    }

    fn log_index(value: u64) -> LogIndex {
        LogIndex::new(value)
    }

    fn filled_index() -> GroupIndex {
        let mut entries = GroupIndex::new();
        for value in 10..20 {
            entries.insert(TEST_GROUP, log_index(value), sample_location(value / 5)).unwrap();
        }
        entries
    }

    #[test]
    fn entries_must_be_contiguous() {
        let mut entries = filled_index();
        assert_eq!(entries.get(TEST_GROUP, log_index(13)), Some(sample_location(2)));
        assert_eq!(entries.get(TEST_GROUP, log_index(9)), None);
        assert_eq!(entries.get(TEST_GROUP, log_index(20)), None);
        assert_eq!(entries.first_entry(TEST_GROUP), Some((log_index(10), sample_location(2))));
        assert_eq!(entries.last_entry(TEST_GROUP), Some((log_index(19), sample_location(3))));
        let error = entries.insert(TEST_GROUP, log_index(21), sample_location(4)).unwrap_err();
        assert_eq!(error.to_string(), "group 4: found entry 21, expected entry 20");
        entries.insert(GroupId::new(1), log_index(7), sample_location(1)).unwrap();
        assert_eq!(entries.oldest_segment(), Some(SegmentNumber::new(1)));
        entries.remove_group(GroupId::new(1));
        assert_eq!(entries.oldest_segment(), Some(SegmentNumber::new(2)));
    }

    #[test]
    fn truncated_entries_can_be_replaced() {
        let mut entries = filled_index();
        entries.truncate(TEST_GROUP, log_index(15));
        assert_eq!(entries.last_entry(TEST_GROUP).unwrap().0, log_index(14));
        entries.insert(TEST_GROUP, log_index(15), sample_location(9)).unwrap();
        assert_eq!(entries.get(TEST_GROUP, log_index(15)), Some(sample_location(9)));
        entries.truncate(TEST_GROUP, log_index(3));
        assert_eq!(entries.last_entry(TEST_GROUP), None);
        entries.truncate(TEST_GROUP, log_index(99));
    }

    #[test]
    fn purge_point_only_advances() {
        let mut entries = filled_index();
        entries.purge(TEST_GROUP, log_index(14), 2);
        entries.purge(TEST_GROUP, log_index(12), 1);
        assert_eq!(entries.purge_point(TEST_GROUP), Some((log_index(14), 2)));
        assert_eq!(entries.first_entry(TEST_GROUP), Some((log_index(15), sample_location(3))));
        assert_eq!(entries.oldest_segment(), Some(SegmentNumber::new(3)));
        entries.purge(TEST_GROUP, log_index(100), 7);
        assert_eq!(entries.first_entry(TEST_GROUP), None);
        assert!(
            entries.insert(TEST_GROUP, log_index(20), sample_location(4)).is_ok(),
            "a purged entry may reappear"
        );
        assert_eq!(entries.last_entry(TEST_GROUP), None);
        assert!(entries.insert(TEST_GROUP, log_index(102), sample_location(4)).is_err());
        entries.insert(TEST_GROUP, log_index(101), sample_location(4)).unwrap();
        assert_eq!(entries.first_entry(TEST_GROUP), Some((log_index(101), sample_location(4))));
    }
}
