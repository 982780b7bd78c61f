//! Kills nodes of a local cluster under load.
//!
//! `failover` kills the first shard's leader with SIGKILL halfway through and reports how long no response
//! arrived. `restart` kills all nodes, restarts them and reports the time to the first response. Both
//! continue the load, so requests in flight at the kill are retried with the same ids, and verification
//! proves that each was applied once.

use super::{BenchmarkPlan, Scenario};
use crate::ProgressObserver;
use crate::drive::{DriveResult, LoadConfig, drive_load, join};
use crate::error::LoadResult;
use crate::report::RunReport;
use crate::target::ClusterTarget;
use crate::timing::ResponseGaps;
use fen_cluster::local::LocalCluster;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The first shard's group; group 0 is the cluster directory.
const FIRST_SHARD_GROUP: u32 = 1;

/// Tracks the longest gap between responses, and signals when half of the load is complete so that a node can
/// be killed.
pub(super) struct ResponseGapTracker<'a> {
    progress: &'a dyn ProgressObserver,
    /// The gaps between responses since the kill.
    gaps: ResponseGaps,
    completed_count: AtomicU64,
    halfway_count: u64,
    /// Set when half of the load is complete, or the load has ended.
    halfway: OnceLock<()>,
}

impl<'a> ResponseGapTracker<'a> {
    /// Creates a tracker for a load that is halfway once `halfway_count` items are done.
    pub(super) fn new(halfway_count: u64, progress: &'a dyn ProgressObserver) -> Self {
        let (gaps, completed_count, halfway) = Default::default();
        Self { progress, gaps, completed_count, halfway_count, halfway }
    }

    /// Runs `load`, which reports its progress to this tracker, and runs `interruption` beside it from the halfway point.
    pub(super) fn interrupt_halfway(
        &self,
        load: impl FnOnce() -> LoadResult<DriveResult> + Send,
        interruption: impl FnOnce() -> LoadResult<()>,
    ) -> LoadResult<DriveResult> {
        std::thread::scope(|scope| {
            let driver = scope.spawn(|| {
                let result = load();
                self.halfway.get_or_init(|| ());
                result
            });
            self.halfway.wait();
            interruption()?;
            join(driver)
        })
    }

    /// Returns the longest gap between responses since the last reset, in milliseconds.
    pub(super) fn longest_gap_ms(&self) -> f64 {
        self.gaps.longest().as_secs_f64() * 1_000.0
    }
}

impl ProgressObserver for ResponseGapTracker<'_> {
    fn step(&self, name: &'static str, total: u64) {
        self.progress.step(name, total);
    }

    fn done(&self, count: u64) {
        self.progress.done(count);
        if self.completed_count.fetch_add(count, Ordering::Relaxed) + count >= self.halfway_count {
            self.halfway.get_or_init(|| ());
        }
    }

    fn batch_completed(&self, _batch: u64) {
        self.gaps.record_response();
    }
}

/// Drives the load and kills the leader, or all nodes, halfway through.
pub(super) fn kill_nodes_during_load(
    plan: &BenchmarkPlan,
    processes: &mut LocalCluster,
    cluster: &ClusterTarget,
    load: &LoadConfig<'_>,
    report: &mut RunReport,
    progress: &dyn ProgressObserver,
) -> LoadResult<DriveResult> {
    let tracker = ResponseGapTracker::new(plan.transfers / 2, progress);
    let result = tracker.interrupt_halfway(
        || drive_load(cluster, load, &tracker),
        || {
            if plan.scenario != Scenario::Restart {
                return kill_leader(processes, cluster, &tracker).map(drop);
            }
            tracker.gaps.reset();
            (0..processes.node_count()).for_each(|index| processes.kill_node(index));
            (0..processes.node_count()).try_for_each(|index| Ok(processes.start_node(index)?))
        },
    )?;
    // Verification queries every replica.
    (0..processes.node_count()).try_for_each(|index| processes.start_node(index))?;
    if plan.scenario == Scenario::Restart {
        report.startup_ms = Some(tracker.longest_gap_ms());
    } else {
        report.failover_outage_ms = Some(tracker.longest_gap_ms());
    }
    Ok(result)
}

/// Kills the first shard's leader and returns its index.
pub(super) fn kill_leader(
    processes: &mut LocalCluster,
    cluster: &ClusterTarget,
    tracker: &ResponseGapTracker<'_>,
) -> LoadResult<usize> {
    let index = cluster.wait_for_local_leader(processes, FIRST_SHARD_GROUP)?;
    tracker.gaps.reset();
    processes.kill_node(index);
    Ok(index)
}
