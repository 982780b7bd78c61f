//! All answers of a run, compactly: what was refused, and everything else was done.

use crate::stream::RejectedEvent;
use std::collections::BTreeMap;

/// See the module.
#[derive(Clone, Default, Debug)]
pub struct RejectionCounts {
    rejections: BTreeMap<u64, Vec<RejectedEvent>>,
}

impl RejectionCounts {
    /// Keeps what was refused of a command.
    pub fn record(&mut self, batch: u64, counts_by_status: Vec<RejectedEvent>) {
        if !counts_by_status.is_empty() {
            self.rejections.insert(batch, counts_by_status);
        }
    }

    /// Adds what another client was answered.
    pub fn merge(&mut self, mut other: Self) {
        self.rejections.append(&mut other.rejections);
    }

    /// How often each status that refuses was answered.
    pub fn counts_by_status(&self) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for (_, status) in self.rejections.values().flatten() {
            *counts.entry((*status).to_owned()).or_insert(0) += 1;
        }
        counts
    }

    /// Each command of which something was refused, and what.
    pub fn all(&self) -> impl Iterator<Item = (u64, &[RejectedEvent])> {
        self.rejections.iter().map(|(batch, counts_by_status)| (*batch, counts_by_status.as_slice()))
    }

    /// The places in a command that were refused, rising.
    pub fn rejected_indices(&self, batch: u64) -> impl Iterator<Item = u32> + '_ {
        self.rejections.get(&batch).map_or(&[][..], Vec::as_slice).iter().map(|(index, _)| *index)
    }
}
