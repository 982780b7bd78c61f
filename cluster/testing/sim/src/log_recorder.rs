//! What the shards' logs said, written down as their members were about to apply it.
//!
//! **Invariant.** At one place of a log all members apply the same. What a second book makes of it, `oracle::second_book` says.

use crate::trace::Trace;
use bytes::Bytes;
use fen_cluster::environment::ApplyObserver;
use fen_raft::{EntryBatch, LogPosition};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Mutex, PoisonError};

/// What a log has at each place, by its index.
pub(crate) type ShardLog = BTreeMap<u64, (u64, EntryBatch)>;

/// See the module.
pub struct LogRecorder {
    pub(crate) logs: Mutex<BTreeMap<u32, ShardLog>>,
    /// By shard, its parent, and how much that had applied.
    pub(crate) copies: Mutex<BTreeMap<u32, (u32, u64)>>,
    pub(crate) trace: Trace,
}

impl ApplyObserver for LogRecorder {
    fn on_apply(&self, shard: u32, position: LogPosition, entry_batch: &EntryBatch) {
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        match logs.entry(shard).or_default().entry(position.index) {
            Entry::Vacant(vacant) => {
                // What is kept must not hold on to the buffer that it came in.
                let body = Bytes::copy_from_slice(&entry_batch.body);
                vacant.insert((position.term, EntryBatch { timestamp: entry_batch.timestamp, body }));
            }
            Entry::Occupied(recorded) => {
                let (term, recorded) = recorded.get();
                if (*term, recorded.timestamp, &recorded.body) != (position.term, entry_batch.timestamp, &entry_batch.body) {
                    self.trace.fail(&format!("shard {shard}: two members apply different entries {position:?}"));
                }
            }
        }
    }

    fn on_copy(&self, shard: u32, parent: u32, applied: u64) {
        let mut copies = self.copies.lock().unwrap_or_else(PoisonError::into_inner);
        if *copies.entry(shard).or_insert((parent, applied)) != (parent, applied) {
            self.trace.fail(&format!("shard {shard}: its members begin with different copies"));
        }
    }
}

impl LogRecorder {
    /// Nothing has happened yet.
    pub fn new(trace: Trace) -> Self {
        Self { logs: Mutex::default(), copies: Mutex::default(), trace }
    }

    /// Most disks have gone back in time: what they held since is nowhere any more.
    pub(crate) fn clear(&self) {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}
