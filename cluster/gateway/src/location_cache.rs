//! A bounded cache of the owners of loans, receivables and credit decisions.
//!
//! An object never changes its owner, and the cluster directory maps the owner to a shard, so an entry stays
//! valid through splits. Only objects that exist are cached.

use fen_shard::new_ids::{IdKind, IdWithOwner, OwningCustomer};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The number of entries in each of the two generations. Both together take about 17 MiB.
const CACHE_GENERATION_ENTRIES_MAX: usize = 200_000;

/// The id is stored as bytes because the alignment of `u128` would make an entry half as large again. The hash is
/// cheap, so that the CPU can overlap the cache misses of several lookups.
type OwnersById = HashMap<(IdKind, [u8; 16]), OwningCustomer, foldhash::fast::RandomState>;

/// The cache. When the newer generation is full, the older one is dropped. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct LocationCache(Arc<Mutex<LocationCacheGenerations>>);

/// The locked cache.
#[derive(Default)]
pub(super) struct LocationCacheGenerations {
    newer: OwnersById,
    older: OwnersById,
}

impl LocationCache {
    pub(super) fn lock_generations(&self) -> MutexGuard<'_, LocationCacheGenerations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LocationCacheGenerations {
    pub(super) fn get(&mut self, kind: IdKind, id: u128) -> Option<OwningCustomer> {
        let key = (kind, id.to_le_bytes());
        if let Some(owner) = self.newer.get(&key) {
            return Some(*owner);
        }
        let owner = *self.older.get(&key)?;
        self.insert(IdWithOwner { kind, id, owner });
        Some(owner)
    }

    pub(super) fn insert(&mut self, object: IdWithOwner) {
        if self.newer.len() >= CACHE_GENERATION_ENTRIES_MAX {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert((object.kind, object.id.to_le_bytes()), object.owner);
    }
}
