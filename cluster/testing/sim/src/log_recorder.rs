//! Records the entries of each shard's log just before its replicas apply them.
//!
//! **Invariant.** All replicas apply the same entry at the same log index. `oracle::shadow_book` checks the
//! result of replaying the entries on a second book.

use crate::trace::RunTrace;
use bytes::Bytes;
use fen_cluster::environment::ApplyObserver;
use fen_raft::{EntryBatch, LogPosition};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Mutex, PoisonError};

/// The term and entry batch at each index of a log.
pub(crate) type ShardLog = BTreeMap<u64, (u64, EntryBatch)>;

/// A shard, and an index of its log.
type ParentPosition = (u32, u64);

/// A record of all applied log entries. See the module documentation.
pub struct LogRecorder {
    pub(crate) logs_by_shard: Mutex<BTreeMap<u32, ShardLog>>,
    /// For each shard, its parent with the log index of the copy, and the number of commands that the parent had applied.
    pub(crate) split_origin_by_shard: Mutex<BTreeMap<u32, (ParentPosition, u64)>>,
    pub(crate) trace: RunTrace,
}

impl ApplyObserver for LogRecorder {
    fn on_apply(&self, shard: u32, position: LogPosition, entry_batch: &EntryBatch) {
        let mut logs = self.logs_by_shard.lock().unwrap_or_else(PoisonError::into_inner);
        match logs.entry(shard).or_default().entry(position.index) {
            Entry::Vacant(vacant) => {
                // Copy the body, so that the record does not keep the receive buffer alive.
                let body = Bytes::copy_from_slice(&entry_batch.body);
                vacant.insert((position.term, EntryBatch { timestamp: entry_batch.timestamp, body }));
            }
            Entry::Occupied(recorded) => {
                let (term, recorded) = recorded.get();
                if (*term, recorded.timestamp, &recorded.body)
                    != (position.term, entry_batch.timestamp, &entry_batch.body)
                {
                    self.trace.record_failure(&format!(
                        "shard {shard}: two replicas applied different entries at {position:?}"
                    ));
                }
            }
        }
    }

    fn on_shard_copy(&self, shard: u32, parent: u32, parent_log_index: u64, applied: u64) {
        let mut copies = self.split_origin_by_shard.lock().unwrap_or_else(PoisonError::into_inner);
        let origin = (parent, parent_log_index);
        if copies.entry(shard).or_insert((origin, applied)).0 != origin {
            self.trace.record_failure(&format!(
                "shard {shard}: replicas started from different copies of the parent"
            ));
        }
    }
}

impl LogRecorder {
    /// Creates an empty record.
    pub fn new(trace: RunTrace) -> Self {
        Self { logs_by_shard: Mutex::default(), split_origin_by_shard: Mutex::default(), trace }
    }

    /// Clears the record after a majority of disks has been rolled back, which loses all later entries.
    pub(crate) fn clear(&self) {
        self.logs_by_shard.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}
