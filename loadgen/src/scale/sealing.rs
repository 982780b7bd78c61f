//! Separates the cost of sealing from the measurement windows of a cross-shard run.
//!
//! A journal segment takes longer to fill than a window, so its sealing would be charged to whichever workload was running.
//! Before a window whose records might not fit, every shard's open segment is therefore filled and sealed. The CPU time of
//! that sealing, and of the indexing that follows it, is measured by itself.

use super::counters;
use super::generator::ClusterLoadGenerator;
use super::pace::ScheduledSendResult;
use crate::error::LoadResult;
use crate::measure::{ratio_or_zero, to_f64};
use fen_book::CHUNK_RECORDS;

/// The nodes' CPU time while every shard sealed some segments.
#[derive(Default)]
pub(super) struct SealingUsage {
    segments_per_shard: u64,
    seconds: f64,
    /// The CPU seconds used during sealing, averaged over all nodes and including their idle usage.
    node_cpu_seconds: f64,
}

impl SealingUsage {
    /// Makes room for `record_count` records in every shard's open segment, and seals at least one segment in all.
    /// Returns whether it sealed one. Does nothing in a debug build, which would take minutes.
    pub(super) fn ensure_segment_space(
        &mut self,
        load: &mut ClusterLoadGenerator<'_>,
        record_count: usize,
    ) -> LoadResult<bool> {
        let has_room = self.segments_per_shard > 0 && load.free_segment_records_min() >= record_count;
        if has_room || cfg!(debug_assertions) {
            return Ok(false);
        }
        let cluster = load.cluster;
        load.fill_open_segments()?;
        counters::wait_for_deferred_work();
        let window = counters::measure_duration_and_cpu(cluster, || {
            load.close_full_segments()?;
            counters::wait_until_sealed(cluster)?;
            counters::wait_for_deferred_work();
            Ok(ScheduledSendResult::default())
        })?;
        self.segments_per_shard += 1;
        self.seconds += window.seconds;
        self.node_cpu_seconds += window.node_cpu_seconds.iter().sum::<f64>() / f64::from(cluster.size());
        Ok(true)
    }

    /// Returns a node's mean CPU time for each record of its own shard, given the fraction of a CPU that it uses when idle.
    pub(super) fn cpu_us_per_record(&self, idle_cpus: f64) -> f64 {
        let records = to_f64(self.segments_per_shard * CHUNK_RECORDS as u64);
        ratio_or_zero((self.node_cpu_seconds - idle_cpus * self.seconds) * 1e6, records)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_usage_is_excluded_from_the_cost_per_record() {
        let usage = SealingUsage { segments_per_shard: 2, seconds: 10.0, node_cpu_seconds: 0.1 + 0.393_216 };
        assert!((usage.cpu_us_per_record(0.01) - 3.0).abs() < 1e-9);
    }
}
