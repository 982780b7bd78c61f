//! What the shards' logs said, written down as their members were about to apply it.
//!
//! **Invariant.** At one place of a log all members apply the same. What a second book makes of it, `oracle::second_book` says.

use crate::story::Story;
use bytes::Bytes;
use fen_cluster::environment::Witness;
use fen_raft::{EntryBatch, LogPlace};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Mutex, PoisonError};

/// What a log has at each place, by its index.
pub(crate) type ShardLog = BTreeMap<u64, (u64, EntryBatch)>;

/// See the module.
pub struct Chronicle {
    pub(crate) logs: Mutex<BTreeMap<u32, ShardLog>>,
    /// By shard, its parent, and how much that had applied.
    pub(crate) copies: Mutex<BTreeMap<u32, (u32, u64)>>,
    pub(crate) story: Story,
}

impl Witness for Chronicle {
    fn applies(&self, shard: u32, place: LogPlace, entry_batch: &EntryBatch) {
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        match logs.entry(shard).or_default().entry(place.index) {
            Entry::Vacant(new) => {
                // What is kept must not hold on to the buffer that it came in.
                let body = Bytes::copy_from_slice(&entry_batch.body);
                new.insert((place.term, EntryBatch { stamp: entry_batch.stamp, body }));
            }
            Entry::Occupied(known) => {
                let (term, known) = known.get();
                if (*term, known.stamp, &known.body) != (place.term, entry_batch.stamp, &entry_batch.body) {
                    self.story.fail(&format!("shard {shard}: two members apply different entries {place:?}"));
                }
            }
        }
    }

    fn copies(&self, shard: u32, parent: u32, applied: u64) {
        let mut copies = self.copies.lock().unwrap_or_else(PoisonError::into_inner);
        if *copies.entry(shard).or_insert((parent, applied)) != (parent, applied) {
            self.story.fail(&format!("shard {shard}: its members begin with different copies"));
        }
    }
}

impl Chronicle {
    /// Nothing has happened yet.
    pub fn new(story: Story) -> Self {
        Self { logs: Mutex::default(), copies: Mutex::default(), story }
    }

    /// Most disks have gone back in time: what they held since is nowhere any more.
    pub(crate) fn forget(&self) {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}
