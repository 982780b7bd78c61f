//! A compact record of a run's results: only rejections are stored, and every other event succeeded.

use crate::stream::RejectedEvent;
use std::collections::BTreeMap;

/// The index and status of each rejected event of a run, by batch number. All other events succeeded.
#[derive(Clone, Default, Debug)]
pub struct RejectionsByBatch {
    rejections: BTreeMap<u64, Vec<RejectedEvent>>,
}

impl RejectionsByBatch {
    /// Records the rejected events of a batch.
    pub fn record_batch(&mut self, batch: u64, rejected_events: Vec<RejectedEvent>) {
        if !rejected_events.is_empty() {
            self.rejections.insert(batch, rejected_events);
        }
    }

    /// Adds the rejections that another client recorded.
    pub fn merge(&mut self, mut other: Self) {
        self.rejections.append(&mut other.rejections);
    }

    /// Returns the number of rejections for each status.
    pub fn counts_by_status(&self) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for (_, status) in self.rejections.values().flatten() {
            *counts.entry((*status).to_owned()).or_insert(0) += 1;
        }
        counts
    }

    /// Iterates over the batches with rejections, and their rejected events.
    pub fn rejections_by_batch(&self) -> impl Iterator<Item = (u64, &[RejectedEvent])> {
        self.rejections.iter().map(|(batch, rejected_events)| (*batch, rejected_events.as_slice()))
    }

    /// Returns the indices of a batch's rejected events, in ascending order.
    pub fn rejected_indices(&self, batch: u64) -> impl Iterator<Item = u32> + '_ {
        self.rejections.get(&batch).map_or(&[][..], Vec::as_slice).iter().map(|(index, _)| *index)
    }
}
