//! The start of a shard that a split creates from a snapshot of its parent.

use super::checkpoint_tables::CHECKPOINT_TIME_PAGE;
use super::machine::followed::{
    last_replicated_primary_index, set_replicated_primary_index, write_split_copy_index,
};
use super::meta::read_snapshot_mark;
use super::snapshot::install::SnapshotRewrite;
use fen_raft::SnapshotMetadata;
use fen_store::checkpoint::PageId;
use std::io;

/// The start of a new shard's log. For a preliminary copy, which a later one replaces, `snapshot_metadata` has no log position.
pub struct CopiedShardLogStart {
    /// The log position and members at which the copy starts.
    pub snapshot_metadata: SnapshotMetadata,
    /// On a standby: the exact index in the primary's log at which the parent must be when it is copied.
    pub primary_site_log_index: Option<u64>,
}

impl SnapshotRewrite for CopiedShardLogStart {
    fn mark(&self) -> &SnapshotMetadata {
        &self.snapshot_metadata
    }

    /// Rewrites the parent's `CHECKPOINT_TIME_PAGE` for the new shard: records the index at which the parent was copied and,
    /// on a standby, the new shard's position in the primary's log.
    fn rewrite(&self, id: PageId, page: &mut [u8], header: &[u8]) -> io::Result<()> {
        let Some(start) = self.snapshot_metadata.position.filter(|_| id == CHECKPOINT_TIME_PAGE) else {
            return Ok(());
        };
        if last_replicated_primary_index(page) != self.primary_site_log_index {
            return Err(io::Error::other(
                "the parent shard is not at the entry at which the primary copied it",
            ));
        }
        let own = read_snapshot_mark(header)?.position.map_or(0, |position| position.index);
        write_split_copy_index(page, self.primary_site_log_index.unwrap_or(own));
        set_replicated_primary_index(page, self.primary_site_log_index.map(|_| start.index));
        Ok(())
    }
}
