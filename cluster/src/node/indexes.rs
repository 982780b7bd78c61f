//! Feeds the secondary indexes of the shards that this node holds, each from the node's own books.
//!
//! Nobody on a transfer's way waits for it: it looks at the book between two entry batches, a stretch of accounts at a time,
//! and reads what is sealed on a thread of its own.

use crate::node::router::Router;
use crate::shard::proposer::Proposer;
use fen_lookup::BrokenIndex;
use std::time::Duration;

/// How often it is asked whether there is something new for the secondary indexes, or one to make again.
const UPDATE_INTERVAL: Duration = Duration::from_secs(2);

/// Feeds a shard's secondary indexes for as long as the shard is served here.
pub(crate) async fn maintain_indexes(router: Router, proposer: Proposer) {
    let Some(index) = proposer.lookup() else { return };
    let shard = proposer.group().id();
    let mut last_reported: Option<BrokenIndex> = None;
    while router.serves(&proposer) {
        let (serving, served) = (router.clone(), proposer.clone());
        if let Ok(broken) = proposer.feed_indexes(index.clone(), move || serving.serves(&served)).await {
            if let Some(error) = broken.as_ref().filter(|_| broken != last_reported) {
                tracing::warn!(shard = shard.0, fault = %error, "a secondary index");
            }
            last_reported = broken;
        }
        tokio::time::sleep(UPDATE_INTERVAL).await;
    }
}
