//! Nodes of a cluster of this machine are killed under load.
//!
//! `failover` kills the leader of the first shard with SIGKILL when half is done, and says how long nothing was
//! answered; `restart` kills all nodes, starts them again, and says when the first command was answered. Both go on
//! with the load, so what was under way at the kill is asked again under the same ids, and the check proves that it
//! was done once.

use super::{Plan, Scenario};
use crate::ProgressWatch;
use crate::drive::{DriveResult, LoadConfig, drive};
use crate::error::{LoadError, LoadResult};
use crate::report::RunReport;
use crate::target::Cluster;
use fen_cluster::local::LocalCluster;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// The group of the first shard; group 0 is the directory.
const FIRST_SHARD: u32 = 1;

/// Notes when answers come, and tells when enough are there.
pub(super) struct ResponseTracker<'a> {
    progress: &'a dyn ProgressWatch,
    start: Instant,
    /// When the last answer came, in microseconds from the start.
    last_response_us: AtomicU64,
    /// The longest time without an answer since the kill.
    longest_gap_us: AtomicU64,
    done: AtomicU64,
    half: u64,
    reached: Mutex<Option<Sender<()>>>,
}

impl<'a> ResponseTracker<'a> {
    /// Tells when `half` things are done.
    pub(super) fn new(half: u64, progress: &'a dyn ProgressWatch) -> (Self, Receiver<()>) {
        let (reached, receiver) = channel();
        let tracker = Self {
            progress,
            start: Instant::now(),
            last_response_us: AtomicU64::new(0),
            longest_gap_us: AtomicU64::new(0),
            done: AtomicU64::new(0),
            half,
            reached: Mutex::new(Some(reached)),
        };
        (tracker, receiver)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// From here on gaps count.
    pub(super) fn reset_gap(&self) {
        self.longest_gap_us.store(0, Ordering::Relaxed);
    }

    /// The longest time without an answer since the mark, in milliseconds.
    pub(super) fn gap_ms(&self) -> f64 {
        Duration::from_micros(self.longest_gap_us.load(Ordering::Relaxed)).as_secs_f64() * 1_000.0
    }

    /// Threads that wait for the half wait no longer.
    pub(super) fn signal(&self) {
        if let Some(sender) = self.reached.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take() {
            // Nobody listens any more when the run has failed.
            let _ignored = sender.send(());
        }
    }
}

impl ProgressWatch for ResponseTracker<'_> {
    fn step(&self, name: &'static str, total: u64) {
        self.progress.step(name, total);
    }

    fn done(&self, count: u64) {
        self.progress.done(count);
        if self.done.fetch_add(count, Ordering::Relaxed) + count >= self.half {
            self.signal();
        }
    }

    fn batch_completed(&self, _batch: u64) {
        let now = self.now();
        let gap = now.saturating_sub(self.last_response_us.swap(now, Ordering::Relaxed));
        self.longest_gap_us.fetch_max(gap, Ordering::Relaxed);
    }
}

/// Drives the load, and kills the leader, or everybody, when half of it is done.
pub(super) fn kill_mid_load(
    plan: &Plan,
    processes: &mut LocalCluster,
    cluster: &Cluster,
    load: &LoadConfig<'_>,
    report: &mut RunReport,
    progress: &dyn ProgressWatch,
) -> LoadResult<DriveResult> {
    let (tracker, halfway) = ResponseTracker::new(plan.transfers / 2, progress);
    let result = std::thread::scope(|scope| {
        let driver = scope.spawn(|| {
            let result = drive(cluster, load, &tracker);
            tracker.signal();
            result
        });
        let waited = halfway.recv();
        let killed = waited
            .map_err(|_| LoadError::Process("the load ended before it was killed".to_owned()))
            .and_then(|()| kill(plan, processes, cluster, &tracker));
        let result = driver.join().map_err(|_| LoadError::Process("a client thread panicked".to_owned()));
        killed?;
        result?
    })?;
    // The check asks every member.
    (0..processes.size()).try_for_each(|index| processes.start_node(index))?;
    if plan.scenario == Scenario::Restart {
        report.ready_ms = Some(tracker.gap_ms());
    } else {
        report.gap_ms = Some(tracker.gap_ms());
    }
    Ok(result)
}

fn kill(
    plan: &Plan,
    processes: &mut LocalCluster,
    cluster: &Cluster,
    tracker: &ResponseTracker<'_>,
) -> LoadResult<()> {
    if plan.scenario == Scenario::Restart {
        tracker.reset_gap();
        (0..processes.size()).for_each(|index| processes.kill(index));
        return (0..processes.size()).try_for_each(|index| Ok(processes.start_node(index)?));
    }
    leader(processes, cluster, tracker).map(|_| ())
}

/// Kills the leader of the first shard, and says where it was.
pub(super) fn leader(
    processes: &mut LocalCluster,
    cluster: &Cluster,
    tracker: &ResponseTracker<'_>,
) -> LoadResult<usize> {
    let leader = cluster.leader(FIRST_SHARD)?;
    let index = (0..processes.size()).find(|index| processes.node(*index).0 == leader);
    let index = index.ok_or_else(|| LoadError::Process(format!("node {leader} is not one of ours")))?;
    tracker.reset_gap();
    processes.kill(index);
    Ok(index)
}
