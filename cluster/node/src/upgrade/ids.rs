//! Writes forwarding records for the loans, receivables and decisions that predate behaviour version 6.
//!
//! Each shard's objects are listed in pages and registered on their home shards. The shard then logs a mark, so a new
//! leader repeats at most one shard. No object is created and no slot moves meanwhile.

use super::REQUEST_TIMEOUT;
use crate::directory::Directory;
use crate::router::ShardRouter;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_raft::GroupId;
use fen_shard::id_entries::{BackfillStage, ForwardingRecordChange, SingleByteEncoding as _};
use fen_shard::kind;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;

/// The number of shards that are listed concurrently.
const CONCURRENT_SHARDS_MAX: usize = 8;

pub(super) async fn record_existing_ids(
    router: &ShardRouter,
    directory: &Directory,
) -> Result<(), ServeError> {
    let groups: Vec<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
    let record = |group| record_ids_of_shard(router, directory, group);
    stream::iter(groups).map(Ok).try_for_each_concurrent(CONCURRENT_SHARDS_MAX, record).await
}

async fn record_ids_of_shard(
    router: &ShardRouter,
    directory: &Directory,
    group: GroupId,
) -> Result<(), ServeError> {
    let deadline = || Instant::now() + REQUEST_TIMEOUT;
    for page in 0.. {
        let listing = router.query_ids(group, ShardQuery::ObjectIds(page), deadline()).await?;
        if listing.backfill_stage == BackfillStage::AllShardsComplete {
            return Ok(());
        }
        let foreign =
            listing.entries.iter().filter(|entry| directory.home_shard_of(entry.id_with_owner.id) != group);
        let records =
            foreign.map(|entry| entry.with_code(ForwardingRecordChange::RegisterExistingObject)).collect();
        router.change_forwarding_records(records, deadline()).await?;
        if !listing.has_more {
            break;
        }
    }
    let mark = Bytes::from(vec![BackfillStage::AllShardsComplete.number()]);
    router.submit_as_internal_caller(group, kind::ADVANCE_BACKFILL_STAGE, mark, deadline()).await.map(drop)
}
