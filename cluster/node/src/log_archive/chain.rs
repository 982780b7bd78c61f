//! Verifies that consecutive archive files belong to one history.
//!
//! A group's log forks when a quorum of its replicas is restored from older disks: indexes and terms are reused for
//! other entries. Each file therefore records the digest of the entry before it. Entries carry nanosecond
//! timestamps, so that digest identifies the history.
//!
//! A backup or a standby has no digest of its last entry, but it has the latest log time up to there. An archived
//! entry at or before that index with a later time was written after a fork.
//!
//! **Limits.** Files of releases up to 0.3.0 have no link. A fork between two of them is detected only if they
//! overlap or the term decreases.

use super::log_time_of;
use fen_raft::{CommittedEntry, GroupId, LogPosition};
use sha2::{Digest, Sha256};
use std::num::NonZeroU64;
use thiserror::Error;

/// The entries of an archive file, and its link to the entry before them.
pub(crate) struct HashLinkedEntries {
    /// The digest of the entry before the first one, if recorded.
    pub(crate) previous_entry_digest: Option<NonZeroU64>,
    /// Contiguous entries.
    pub(crate) entries: Vec<CommittedEntry>,
}

/// A file does not continue the entries before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("entry {log_index} in the log archive belongs to a different history")]
pub(crate) struct DivergedHistoryError {
    log_index: u64,
}

/// Identifies an entry. It is stored in archive files, so it must never change.
pub(super) fn entry_digest(entry: &CommittedEntry) -> NonZeroU64 {
    let mut hasher = Sha256::new();
    for number in [entry.position.index, entry.position.term, entry.timestamp] {
        hasher.update(number.to_le_bytes());
    }
    // The encoding of Raft's own entries may differ between releases.
    if let Some(batch) = entry.entry_batch() {
        hasher.update(&batch.body);
    }
    let mut prefix = [0; 8];
    prefix.copy_from_slice(&hasher.finalize()[..8]);
    NonZeroU64::new(u64::from_le_bytes(prefix)).unwrap_or(NonZeroU64::MIN)
}

/// The state that a reader starts from.
#[derive(Clone, Copy)]
struct ChainStartState {
    group: GroupId,
    log_index: u64,
    latest_log_time: u64,
}

/// The part of one group's log that a reader has verified.
#[derive(Default)]
pub(crate) struct VerifiedLogChain {
    start_state: Option<ChainStartState>,
    /// The last verified entry and its digest.
    last_verified_entry: Option<(LogPosition, NonZeroU64)>,
}

impl VerifiedLogChain {
    /// Starts from a state that contains the log up to `log_index`, with no log time later than `latest_log_time`.
    pub(crate) fn starting_after(group: GroupId, log_index: u64, latest_log_time: u64) -> Self {
        Self {
            start_state: Some(ChainStartState { group, log_index, latest_log_time }),
            last_verified_entry: None,
        }
    }

    /// Verifies the next file, which may overlap the one before. After an error the chain is unchanged.
    pub(crate) fn extend(&mut self, file: &HashLinkedEntries) -> Result<(), DivergedHistoryError> {
        let (Some(first), Some(last)) = (file.entries.first(), file.entries.last()) else { return Ok(()) };
        if let Some((tip, tip_digest)) = self.last_verified_entry
            && first.position.index == tip.index + 1
            && (first.position.term < tip.term
                || file.previous_entry_digest.is_some_and(|previous| previous != tip_digest))
        {
            return Err(DivergedHistoryError { log_index: first.position.index });
        }
        if let Some(entry) = file.entries.iter().find(|entry| self.has_conflicting_entry(entry)) {
            return Err(DivergedHistoryError { log_index: entry.position.index });
        }
        if self.last_verified_entry.is_none_or(|(tip, _)| tip.index < last.position.index) {
            self.last_verified_entry = Some((last.position, entry_digest(last)));
        }
        Ok(())
    }

    /// Whether the reader already has another entry at this index.
    fn has_conflicting_entry(&self, entry: &CommittedEntry) -> bool {
        let index = entry.position.index;
        let is_too_late = |base: ChainStartState| {
            index <= base.log_index
                && entry
                    .entry_batch()
                    .is_some_and(|batch| log_time_of(base.group, &batch) > base.latest_log_time)
        };
        self.start_state.is_some_and(is_too_late)
            || self
                .last_verified_entry
                .is_some_and(|(tip, tip_digest)| tip.index == index && tip_digest != entry_digest(entry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_base::entry_batch::EntryBatchPacker;

    fn sample_entry(index: u64, term: u64, time: u64) -> CommittedEntry {
        let body = EntryBatchPacker::default().finish_with_log_time(time);
        CommittedEntry { position: LogPosition { term, index }, kind: 2, timestamp: time, body }
    }

    fn sample_linked_entries(
        previous: Option<&CommittedEntry>,
        entries: &[CommittedEntry],
    ) -> HashLinkedEntries {
        HashLinkedEntries { previous_entry_digest: previous.map(entry_digest), entries: entries.to_vec() }
    }

    #[test]
    fn a_fork_with_the_same_indexes_and_terms_is_detected() {
        let (old, new) = (sample_entry(2, 1, 20), sample_entry(2, 1, 70));
        let mut chain = VerifiedLogChain::default();
        chain.extend(&sample_linked_entries(None, &[sample_entry(1, 1, 10), old.clone()])).unwrap();
        assert_eq!(
            chain.extend(&sample_linked_entries(Some(&new), &[sample_entry(3, 1, 80)])),
            Err(DivergedHistoryError { log_index: 3 })
        );
        assert_eq!(
            chain.extend(&sample_linked_entries(None, &[new, sample_entry(3, 1, 80)])),
            Err(DivergedHistoryError { log_index: 2 })
        );
        assert_eq!(chain.extend(&sample_linked_entries(Some(&old), &[sample_entry(3, 1, 30)])), Ok(()));
    }

    #[test]
    fn files_without_a_link_are_accepted_unless_the_term_decreases() {
        let mut chain = VerifiedLogChain::default();
        chain.extend(&sample_linked_entries(None, &[sample_entry(1, 2, 10)])).unwrap();
        chain.extend(&sample_linked_entries(None, &[sample_entry(2, 3, 20)])).unwrap();
        assert_eq!(
            chain.extend(&sample_linked_entries(None, &[sample_entry(3, 2, 30)])),
            Err(DivergedHistoryError { log_index: 3 })
        );
    }

    #[test]
    fn a_backup_of_another_history_is_detected() {
        let archived = sample_linked_entries(
            None,
            &[sample_entry(1, 1, 10), sample_entry(2, 1, 70), sample_entry(3, 1, 80)],
        );
        assert_eq!(
            VerifiedLogChain::starting_after(GroupId(1), 2, 20).extend(&archived),
            Err(DivergedHistoryError { log_index: 2 })
        );
        assert_eq!(VerifiedLogChain::starting_after(GroupId(1), 2, 70).extend(&archived), Ok(()));
    }
}
