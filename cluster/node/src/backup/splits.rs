//! Finds the shards that splits created after a backup. See `directory/followed_split.rs`.

use super::BackupError;
use crate::directory::{DirectoryChange, SplitCopyOrigin, SplitEvent};
use crate::log_archive::{self, log_time_of};
use fen_raft::GroupId;
use fen_store::disk::Disk;
use fen_store::log_archive::{LogOwner, LogRange};

/// A split's step in the directory's log.
#[derive(Clone, Copy)]
pub(super) struct LoggedSplit {
    pub(super) log_index: u64,
    /// The latest log time in its file up to this entry.
    pub(super) log_time: u64,
    pub(super) event: SplitEvent,
}

impl LoggedSplit {
    /// Returns the origin of the new shard, if this entry records one with the parent's log index, which is needed
    /// to reproduce the copy.
    pub(super) fn reproducible_split_origin(&self) -> Option<SplitCopyOrigin> {
        if let SplitEvent::ParentCopied(copy) = self.event {
            Some(copy).filter(|copy| copy.copied_parent_log_index > 0)
        } else {
            None
        }
    }
}

/// Returns the steps of splits in one file of the directory's log.
pub(super) fn read_logged_splits(
    disk: &dyn Disk,
    cluster: u128,
    file: &LogRange,
) -> Result<Vec<LoggedSplit>, BackupError> {
    let (mut log_time, mut splits) = (0, Vec::new());
    for entry in log_archive::read(disk, LogOwner { cluster, group: GroupId::DIRECTORY.0 }, file)?.entries {
        let Some(batch) = entry.entry_batch() else { continue };
        log_time = log_time_of(GroupId::DIRECTORY, &batch).max(log_time);
        let event = DirectoryChange::decode(&batch.body).ok().as_ref().and_then(SplitEvent::from_change);
        splits.extend(event.map(|event| LoggedSplit { log_index: entry.position.index, log_time, event }));
    }
    Ok(splits)
}
