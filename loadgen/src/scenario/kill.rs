//! Kills nodes of a local cluster under load.
//!
//! `failover` kills the first shard's leader with SIGKILL halfway through and reports how long no response
//! arrived. `restart` kills all nodes, restarts them and reports the time to the first response. Both
//! continue the load, so requests in flight at the kill are retried with the same ids, and verification
//! proves that each was applied once.

use super::{BenchmarkPlan, Scenario};
use crate::ProgressObserver;
use crate::drive::{DriveResult, LoadConfig, drive_load, join};
use crate::error::{LoadError, LoadResult};
use crate::report::RunReport;
use crate::target::ClusterTarget;
use fen_cluster::local::LocalCluster;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The first shard's group; group 0 is the cluster directory.
const FIRST_SHARD_GROUP: u32 = 1;

/// Tracks the longest gap between responses, and signals when half of the load is complete so that a node can
/// be killed.
pub(super) struct ResponseGapTracker<'a> {
    progress: &'a dyn ProgressObserver,
    start: Instant,
    /// The time of the last response, in microseconds since the start.
    last_response_us: AtomicU64,
    /// The longest gap between responses since the kill.
    longest_gap_us: AtomicU64,
    completed_count: AtomicU64,
    halfway_count: u64,
    /// Set when half of the load is complete, or the load has ended.
    halfway: OnceLock<()>,
}

impl<'a> ResponseGapTracker<'a> {
    /// Creates a tracker for a load that is halfway once `halfway_count` items are done.
    pub(super) fn new(halfway_count: u64, progress: &'a dyn ProgressObserver) -> Self {
        Self {
            progress,
            start: Instant::now(),
            last_response_us: AtomicU64::new(0),
            longest_gap_us: AtomicU64::new(0),
            completed_count: AtomicU64::new(0),
            halfway_count,
            halfway: OnceLock::new(),
        }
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

    fn elapsed_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Resets the longest gap between responses to zero.
    fn reset_longest_response_gap(&self) {
        self.longest_gap_us.store(0, Ordering::Relaxed);
    }

    /// Returns the longest gap between responses since the last reset, in milliseconds.
    pub(super) fn longest_gap_ms(&self) -> f64 {
        Duration::from_micros(self.longest_gap_us.load(Ordering::Relaxed)).as_secs_f64() * 1_000.0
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
        let now = self.elapsed_us();
        let gap = now.saturating_sub(self.last_response_us.swap(now, Ordering::Relaxed));
        self.longest_gap_us.fetch_max(gap, Ordering::Relaxed);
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
        || kill_leader_or_all_nodes(plan, processes, cluster, &tracker),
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

fn kill_leader_or_all_nodes(
    plan: &BenchmarkPlan,
    processes: &mut LocalCluster,
    cluster: &ClusterTarget,
    tracker: &ResponseGapTracker<'_>,
) -> LoadResult<()> {
    if plan.scenario == Scenario::Restart {
        tracker.reset_longest_response_gap();
        (0..processes.node_count()).for_each(|index| processes.kill_node(index));
        return (0..processes.node_count()).try_for_each(|index| Ok(processes.start_node(index)?));
    }
    kill_leader(processes, cluster, tracker).map(|_| ())
}

/// Kills the first shard's leader and returns its index.
pub(super) fn kill_leader(
    processes: &mut LocalCluster,
    cluster: &ClusterTarget,
    tracker: &ResponseGapTracker<'_>,
) -> LoadResult<usize> {
    let leader = cluster.wait_for_leader(FIRST_SHARD_GROUP)?;
    let index = (0..processes.node_count()).find(|index| processes.node_details(*index).0 == leader);
    let index = index.ok_or_else(|| {
        LoadError::ChildProcess(format!("leader node {leader} was not started by this run"))
    })?;
    tracker.reset_longest_response_gap();
    processes.kill_node(index);
    Ok(index)
}
