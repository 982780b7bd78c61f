//! Kills nodes of a local cluster under load.
//!
//! `failover` kills the first shard's leader with SIGKILL halfway through and reports how long no response
//! arrived. `restart` kills all nodes, restarts them and reports the time to the first response. Both
//! continue the load, so requests in flight at the kill are retried with the same ids, and verification
//! proves that each was applied once.

use super::{BenchmarkPlan, Scenario};
use crate::ProgressObserver;
use crate::drive::{DriveResult, LoadConfig, drive_load};
use crate::error::{LoadError, LoadResult};
use crate::report::RunReport;
use crate::target::ClusterTarget;
use fen_cluster::local::LocalCluster;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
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
    halfway_signal: Mutex<Option<Sender<()>>>,
}

impl<'a> ResponseGapTracker<'a> {
    /// Creates a tracker whose receiver is signalled once `halfway_count` items are done.
    pub(super) fn new(halfway_count: u64, progress: &'a dyn ProgressObserver) -> (Self, Receiver<()>) {
        let (reached, receiver) = channel();
        let tracker = Self {
            progress,
            start: Instant::now(),
            last_response_us: AtomicU64::new(0),
            longest_gap_us: AtomicU64::new(0),
            completed_count: AtomicU64::new(0),
            halfway_count,
            halfway_signal: Mutex::new(Some(reached)),
        };
        (tracker, receiver)
    }

    fn elapsed_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Resets the longest gap between responses to zero.
    pub(super) fn reset_longest_response_gap(&self) {
        self.longest_gap_us.store(0, Ordering::Relaxed);
    }

    /// Returns the longest gap between responses since the last reset, in milliseconds.
    pub(super) fn longest_gap_ms(&self) -> f64 {
        Duration::from_micros(self.longest_gap_us.load(Ordering::Relaxed)).as_secs_f64() * 1_000.0
    }

    /// Wakes the thread that waits for the halfway point.
    pub(super) fn signal_halfway(&self) {
        if let Some(sender) =
            self.halfway_signal.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take()
        {
            // The receiver is gone if the run has failed.
            let _ignored = sender.send(());
        }
    }
}

impl ProgressObserver for ResponseGapTracker<'_> {
    fn step(&self, name: &'static str, total: u64) {
        self.progress.step(name, total);
    }

    fn done(&self, count: u64) {
        self.progress.done(count);
        if self.completed_count.fetch_add(count, Ordering::Relaxed) + count >= self.halfway_count {
            self.signal_halfway();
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
    let (tracker, halfway) = ResponseGapTracker::new(plan.transfers / 2, progress);
    let result = std::thread::scope(|scope| {
        let driver = scope.spawn(|| {
            let result = drive_load(cluster, load, &tracker);
            tracker.signal_halfway();
            result
        });
        let waited = halfway.recv();
        let killed = waited
            .map_err(|_| LoadError::ChildProcess("the load ended before the kill".to_owned()))
            .and_then(|()| kill_leader_or_all_nodes(plan, processes, cluster, &tracker));
        let result =
            driver.join().map_err(|_| LoadError::ChildProcess("a client thread panicked".to_owned()));
        killed?;
        result?
    })?;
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
