//! Updates the secondary indexes of this node's shards from the node's own copy of the ledger.
//!
//! The transfer path never waits for this task. It reads the book between entry batches, one range of
//! accounts at a time, and reads sealed history on a separate thread.

use crate::node::router::ShardRouter;
use crate::shard::proposer::Proposer;
use fen_lookup::BrokenIndex;
use std::time::Duration;

/// How often to check whether the secondary indexes have new data or need a rebuild.
const INDEX_UPDATE_INTERVAL: Duration = Duration::from_secs(2);
/// The number of different times within that interval at which a node's shards check.
const PHASES: u32 = 4;

/// Keeps a shard's secondary indexes up to date for as long as this node serves the shard.
pub(crate) async fn maintain_indexes(router: ShardRouter, proposer: Proposer) {
    let Some(index) = proposer.lookup() else { return };
    let shard = proposer.group().id();
    let mut last_reported: Option<BrokenIndex> = None;
    // Shards under the same load seal together. The first pause differs by shard, so that they do not index together.
    let mut pause = INDEX_UPDATE_INTERVAL / PHASES * (1 + shard.0 % PHASES);
    while router.is_current_proposer(&proposer) {
        let (serving, served) = (router.clone(), proposer.clone());
        if let Ok(broken) =
            proposer.update_secondary_index(index.clone(), move || serving.is_current_proposer(&served)).await
        {
            if let Some(error) = broken.as_ref().filter(|_| broken != last_reported) {
                tracing::warn!(shard = shard.0, fault = %error, "a secondary index is broken");
            }
            last_reported = broken;
        }
        tokio::time::sleep(std::mem::replace(&mut pause, INDEX_UPDATE_INTERVAL)).await;
    }
}
