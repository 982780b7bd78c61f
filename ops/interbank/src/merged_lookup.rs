//! Merges concurrent lookups into one request, as the client does for writes. Every payment looks up its customer.
//!
//! **Invariants.** A result is read after its lookup began; nothing is cached. If a merged request fails or is slow, each
//! key is looked up alone, so an unavailable shard fails only the lookups that need it.

use crate::error::InterbankError;
use crate::ledger_client::LedgerCallFuture;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::timeout;

/// The most names that a node returns for one request.
const KEYS_MAX: usize = 1_000;
/// The longest time for which keys are collected while an earlier request is in flight.
const COLLECTION_TIME_MAX: Duration = Duration::from_millis(5);
const MERGED_REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

struct Batch<K, V> {
    keys: Mutex<BTreeSet<K>>,
    /// The values, or none if the request failed.
    found: OnceCell<BTreeMap<K, Option<V>>>,
}

/// See the module documentation.
pub(crate) struct MergedLookup<K, V> {
    /// The batch that still takes keys.
    open_batch: Mutex<Option<Arc<Batch<K, V>>>>,
    in_flight: tokio::sync::Mutex<()>,
}

impl<K, V> Default for MergedLookup<K, V> {
    fn default() -> Self {
        Self { open_batch: Mutex::default(), in_flight: tokio::sync::Mutex::default() }
    }
}

impl<K: Copy + Ord, V: Clone> MergedLookup<K, V> {
    /// Returns a key's value. `fetch` returns the values of any keys, in order.
    pub(crate) async fn get<'a>(
        &self,
        key: K,
        fetch: impl Fn(Vec<K>) -> LedgerCallFuture<'a, Vec<Option<V>>>,
    ) -> Result<Option<V>, InterbankError> {
        let batch = self.join_batch(key);
        let found = batch.found.get_or_init(|| async {
            let _in_flight = timeout(COLLECTION_TIME_MAX, self.in_flight.lock()).await;
            self.open_batch.lock().take_if(|open| Arc::ptr_eq(open, &batch));
            let keys: Vec<K> = batch.keys.lock().iter().copied().collect();
            let values = timeout(MERGED_REQUEST_TIMEOUT, fetch(keys.clone())).await;
            keys.into_iter().zip(values.ok().and_then(Result::ok).unwrap_or_default()).collect()
        });
        match found.await.get(&key) {
            Some(value) => Ok(value.clone()),
            None => Ok(fetch(vec![key]).await?.pop().flatten()),
        }
    }

    fn join_batch(&self, key: K) -> Arc<Batch<K, V>> {
        let mut open = self.open_batch.lock();
        open.take_if(|batch| batch.keys.lock().len() == KEYS_MAX);
        let batch =
            open.get_or_insert_with(|| Arc::new(Batch { keys: Mutex::default(), found: OnceCell::new() }));
        batch.keys.lock().insert(key);
        batch.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::ClientError;
    use futures_util::future::join_all;

    /// Looks up the keys at once, and returns their values and the size of each request. Key 0 is unavailable.
    async fn look_up(keys: impl Iterator<Item = u32>) -> (Vec<Option<u32>>, Vec<usize>) {
        let (lookup, sizes) = (MergedLookup::default(), Mutex::new(Vec::new()));
        let fetch = |keys: Vec<u32>| -> LedgerCallFuture<'static, Vec<Option<u32>>> {
            sizes.lock().push(keys.len());
            Box::pin(async move {
                let values = keys.iter().map(|key| (*key != 0).then_some(Some(key * 2)));
                values.collect::<Option<_>>().ok_or(ClientError::Garbled("a shard is down"))
            })
        };
        let mut all = std::pin::pin!(join_all(keys.map(|key| lookup.get(key, fetch))));
        // The lookups begin while an earlier request is in flight.
        let earlier = lookup.in_flight.lock().await;
        assert!(futures_util::FutureExt::now_or_never(&mut all).is_none());
        drop(earlier);
        let values = all.await.into_iter().map(|value| value.ok().flatten()).collect();
        let sizes = sizes.lock().clone();
        (values, sizes)
    }

    #[tokio::test]
    async fn concurrent_lookups_share_requests_of_bounded_size() {
        let (values, sizes) = look_up(1..=2_500).await;
        assert_eq!(values, (1..=2_500).map(|key| Some(key * 2)).collect::<Vec<_>>());
        assert!(sizes.len() < 10 && sizes.iter().all(|size| *size <= KEYS_MAX), "{sizes:?}");
    }

    #[tokio::test]
    async fn unavailable_key_fails_alone() {
        let (values, sizes) = look_up([7, 0, 9].into_iter()).await;
        assert_eq!((values, sizes), (vec![Some(14), None, Some(18)], vec![3, 1, 1, 1]));
    }
}
