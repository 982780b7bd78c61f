//! Updates the secondary indexes of this node's shards from the node's own copy of the ledger.
//!
//! The transfer path never waits for this task. It reads the book between entry batches, one range of
//! accounts at a time, and reads sealed history on a separate thread.
//!
//! The task owns the indexes, and queries only borrow them. Closing them waits for the disk, so it must not happen on
//! an async worker, where a hung disk would stop the node from responding.

use crate::router::ShardRouter;
use fen_lookup::{BrokenIndex, Lookup};
use fen_raft::Executor;
use fen_shard::proposer::Proposer;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// How often to check whether the secondary indexes have new data or need a rebuild.
const INDEX_UPDATE_INTERVAL: Duration = Duration::from_secs(2);
/// The number of different times within that interval at which a node's shards check.
const PHASES: u32 = 4;
/// How often to check whether the last query of a stopped shard's indexes has ended.
const CLOSE_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Keeps a shard's secondary indexes up to date for as long as this node serves the shard, then closes them.
/// The first update opens their directory, so it waits for `previous`, the task of the shard's previous instance.
pub async fn maintain_indexes(
    router: ShardRouter,
    proposer: Proposer,
    index: Arc<Lookup>,
    previous: Option<JoinHandle<()>>,
) {
    if let Some(previous) = previous {
        // A task that panicked has also ended.
        let _ended = previous.await;
    }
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
        router.clocks().poll_tick().sleep_at_most(std::mem::replace(&mut pause, INDEX_UPDATE_INTERVAL)).await;
    }
    let executor = proposer.executor().clone();
    drop(proposer);
    close_when_unused(&executor, index).await;
}

/// Waits until no other reference to a store remains, then drops it on a thread that may block.
async fn close_when_unused<T: Send + Sync + 'static>(executor: &Executor, mut shared: Arc<T>) {
    let store = loop {
        match Arc::try_unwrap(shared) {
            Ok(store) => break store,
            Err(in_use) => shared = in_use,
        }
        tokio::time::sleep(CLOSE_RETRY_INTERVAL).await;
    };
    if let Err(error) = executor.run_blocking(move || drop(store)).await {
        tracing::warn!(fault = %error, "cannot close a secondary index");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::OnceLock;
    use std::thread::{self, ThreadId};

    /// Records the thread on which it is dropped.
    struct Store(Arc<OnceLock<ThreadId>>);

    impl Drop for Store {
        fn drop(&mut self) {
            self.0.get_or_init(|| thread::current().id());
        }
    }

    #[tokio::test]
    async fn store_is_closed_off_the_runtime_after_its_last_query() {
        let closed_on = Arc::new(OnceLock::new());
        let store = Arc::new(Store(closed_on.clone()));
        let query = store.clone();
        let end_query = async move {
            tokio::task::yield_now().await;
            drop(query);
        };
        let executor = Executor::Threads;
        tokio::join!(close_when_unused(&executor, store), end_query);
        assert_ne!(*closed_on.get().expect("the store is closed"), thread::current().id());
    }
}
