//! Writes forwarding records for the objects that were created before the cluster supported them. The
//! reconciler runs this once every shard has been upgraded, so that new objects get their records anyway.
//!
//! ```text
//! Pending    each shard's objects are listed in pages, and registered on their home shards
//! Exported   that shard is done; it is not listed again
//! Complete   all shards are done; the shard stops querying the others, and reports unknown ids as unused
//! ```
//! The stage is part of each shard's replicated state and every step is idempotent. After a failover, the next
//! directory leader repeats at most the shard that was in progress.

use super::ShardRouter;
use crate::directory::Directory;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::Behaviour;
use fen_raft::GroupId;
use fen_shard::id_entries::{BackfillStage, ForwardingRecordChange, IdQueryResponse, SingleByteEncoding};
use fen_shard::kind;
use std::time::Duration;
use tokio::time::Instant;

/// The time after which a call stops listing pages, so that the reconciler's other work is not delayed.
const BACKFILL_ROUND_TIME_MAX: Duration = Duration::from_secs(1);
/// Timeout for one request.
const STEP_TIMEOUT: Duration = Duration::from_secs(2);

/// This node's progress in the backfill of forwarding records.
#[derive(Default)]
pub(super) struct IdBackfillProgress {
    is_done: bool,
    /// The shard being listed, and the directory's next shard number at that time. A split changes that number,
    /// which restarts the listing from the first page.
    current_and_new_shard_ids: (u32, u32),
    next_page: u64,
}

/// Returns the stage at which a shard stays in this round, or `None` if the listed ids are to be registered.
fn stage_without_registering(
    directory: &Directory,
    group: GroupId,
    listing: &IdQueryResponse,
) -> Option<BackfillStage> {
    match listing.backfill_stage {
        BackfillStage::AllShardsComplete => Some(BackfillStage::AllShardsComplete),
        // The shard's stage does not cover the slots that have moved to a shard which this directory lacks.
        BackfillStage::Pending | BackfillStage::ThisShardComplete
            if !directory.response_matches_shard_slots(group, listing) =>
        {
            Some(BackfillStage::Pending)
        }
        BackfillStage::ThisShardComplete => Some(BackfillStage::ThisShardComplete),
        BackfillStage::Pending => directory.split_in_progress.is_some().then_some(BackfillStage::Pending),
    }
}

impl ShardRouter {
    /// Advances the backfill. Returns a description of the remaining work, if there is any.
    pub(crate) async fn record_existing_ids(&self) -> Option<String> {
        let mut progress = self.id_backfill_progress.lock().await;
        let directory = self.directory();
        if progress.is_done || !directory.supports_forwarding_records() {
            return None;
        }
        let step = "recording the ids of existing loans, receivables and decisions";
        if directory
            .shards
            .iter()
            .any(|shard| !Behaviour::new(shard.behaviour_version).forwards_ids_from_home_slots())
        {
            return Some(format!("{step}: waiting for all shards to be upgraded"));
        }
        match self.backfill_shards(&directory, &mut progress).await {
            Ok(None) => None,
            Ok(Some(group)) => Some(format!("shard {}: {step}", group.0)),
            Err(error) => Some(format!("{step}: {error}")),
        }
    }

    /// Returns the shard whose listing is unfinished, if any.
    async fn backfill_shards(
        &self,
        directory: &Directory,
        progress: &mut IdBackfillProgress,
    ) -> Result<Option<GroupId>, ServeError> {
        let until = Instant::now() + BACKFILL_ROUND_TIME_MAX;
        let mut incomplete = Vec::new();
        for shard in &directory.shards {
            let group = GroupId(shard.group);
            match self.register_shard_ids(directory, group, progress, until).await? {
                BackfillStage::Pending => return Ok(Some(group)),
                BackfillStage::ThisShardComplete => incomplete.push(group),
                BackfillStage::AllShardsComplete => {}
            }
        }
        for group in incomplete {
            self.submit_backfill_stage(group, BackfillStage::AllShardsComplete).await?;
        }
        // A shard that a split is creating may have been copied at an earlier backfill stage, so the backfill is
        // done only if no split is in progress or has started since.
        progress.is_done = directory.split_in_progress.is_none()
            && self.directory().next_shard_number() == directory.next_shard_number();
        Ok(None)
    }

    /// Writes the forwarding records of a shard's objects until the time limit, and returns the shard's backfill stage.
    async fn register_shard_ids(
        &self,
        directory: &Directory,
        group: GroupId,
        progress: &mut IdBackfillProgress,
        until: Instant,
    ) -> Result<BackfillStage, ServeError> {
        let listed = (group.0, directory.next_shard_number());
        loop {
            let page = if progress.current_and_new_shard_ids == listed { progress.next_page } else { 0 };
            let query = ShardQuery::UnrecordedIds(page);
            let listing = self.query_ids(group, query, Instant::now() + STEP_TIMEOUT).await?;
            if let Some(stage) = stage_without_registering(directory, group, &listing) {
                return Ok(stage);
            }
            let foreign = listing
                .entries
                .iter()
                .filter(|entry| directory.home_shard_of(entry.id_with_owner.id) != group);
            let records: Vec<_> = foreign
                .map(|entry| entry.with_code(ForwardingRecordChange::RegisterExistingObject))
                .collect();
            self.change_forwarding_records(records, Instant::now() + STEP_TIMEOUT).await?;
            if !listing.has_more {
                self.submit_backfill_stage(group, BackfillStage::ThisShardComplete).await?;
                return Ok(BackfillStage::ThisShardComplete);
            }
            (progress.current_and_new_shard_ids, progress.next_page) = (listed, page + 1);
            if Instant::now() >= until {
                return Ok(BackfillStage::Pending);
            }
        }
    }

    async fn submit_backfill_stage(&self, group: GroupId, stage: BackfillStage) -> Result<(), ServeError> {
        let body = Bytes::from(vec![stage.number()]);
        self.submit_as_internal_caller(
            group,
            kind::ADVANCE_BACKFILL_STAGE,
            body,
            Instant::now() + STEP_TIMEOUT,
        )
        .await
        .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    #[test]
    fn shard_that_was_split_after_the_directory_was_read_is_not_complete() {
        let (mut directory, group) = (Directory::default(), GroupId(1));
        let node = NodeEntry { peer_address: "h:1".into(), client_address: "h:2".into() };
        let bootstrap = DirectoryChange::Found { nodes: [(1, node)].into(), shards: 1, replicas: 0 };
        assert!(directory.apply_change(bootstrap).is_ok());
        let stage = |backfill_stage, routing_slot_count| {
            let listing =
                IdQueryResponse { backfill_stage, has_more: false, routing_slot_count, entries: Vec::new() };
            stage_without_registering(&directory, group, &listing)
        };
        let (all, half) = (directory.slot_count(group), directory.slot_count(group) / 2);
        assert_eq!(stage(BackfillStage::ThisShardComplete, half), Some(BackfillStage::Pending));
        assert_eq!(stage(BackfillStage::ThisShardComplete, all), Some(BackfillStage::ThisShardComplete));
        assert_eq!(stage(BackfillStage::AllShardsComplete, half), Some(BackfillStage::AllShardsComplete));
        assert_eq!(stage(BackfillStage::Pending, half), Some(BackfillStage::Pending));
        assert_eq!(stage(BackfillStage::Pending, all), None);
    }
}
