//! The records that storage looks up for a command before the book applies it.
//!
//! The book holds only the in-memory tail of the journal. Before a command is applied, storage searches the
//! sealed segments for the ids and pending ids that the command refers to and passes in the records found.
//! The book therefore never reads from disk, and a disk failure is always a storage error, never a status
//! returned by the book.

use crate::quantity::{Timestamp, TransferId};
use crate::transfer::Transfer;
use std::collections::{BTreeMap, BTreeSet};

/// Records from sealed segments, complete for the command that they were fetched for: a record that is
/// neither here nor in the in-memory tail of the journal does not exist.
#[derive(Clone, Default, Debug)]
pub struct Prefetch {
    transfers: BTreeMap<TransferId, Transfer>,
    resolving_transfers: BTreeMap<TransferId, Transfer>,
    timestamps: BTreeSet<Timestamp>,
}

impl Prefetch {
    /// Returns an empty prefetch, for when nothing was found or nothing is sealed yet.
    pub fn empty() -> Self {
        Self::default()
    }

    /// Adds the record of a sealed transfer or burned id.
    pub fn add_record(&mut self, record: Transfer) {
        self.transfers.insert(record.id, record);
    }

    /// Adds the sealed post, void or expiry of a pending transfer.
    pub fn add_resolution(&mut self, record: Transfer) {
        self.resolving_transfers.insert(record.pending_id, record);
    }

    /// Records that a sealed transfer has exactly this timestamp. Only imported accounts need this.
    pub fn add_timestamp(&mut self, timestamp: Timestamp) {
        self.timestamps.insert(timestamp);
    }

    pub(crate) fn find_record(&self, id: TransferId) -> Option<&Transfer> {
        if self.transfers.is_empty() { None } else { self.transfers.get(&id) }
    }

    pub(crate) fn resolving_transfer(&self, pending_id: TransferId) -> Option<&Transfer> {
        if self.resolving_transfers.is_empty() { None } else { self.resolving_transfers.get(&pending_id) }
    }

    pub(crate) fn has_timestamp(&self, timestamp: Timestamp) -> bool {
        self.timestamps.contains(&timestamp)
    }
}
