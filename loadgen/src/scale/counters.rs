//! Reads the resource usage of node processes: CPU time from the kernel, the rest from their metrics.

use super::nodes::ScaleCluster;
use super::pace::ScheduledSendResult;
use crate::error::{LoadError, LoadResult};
use crate::measure::{INDEXING_INTERVAL, coarse_process_cpu_time, cpu_by_thread, process_cpu, sealing_cpu};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The maximum rounding error in the difference of two readings of a process's CPU time. The kernel reports
/// user and system time in 10 ms ticks.
const CPU_TIME_ERROR_MAX: Duration = Duration::from_millis(20);
/// The time in which followers and background threads finish the work of the last commands.
pub(super) const DRAIN_TIME: Duration = Duration::from_millis(500);
const SCRAPE_TIMEOUT: Duration = Duration::from_mins(1);

/// The metrics for bytes sent to peers, frames sent to peers and durable log writes.
const COUNTER_METRIC_NAMES: [&str; 3] =
    ["fen_peer_sent_bytes_total", "fen_peer_sent_frames_total", "fen_log_write_seconds_count"];

/// A process's CPU time at one point in time.
struct CpuSample {
    total: Duration,
    /// The CPU time of each live thread.
    time_by_thread: BTreeMap<PathBuf, Duration>,
    /// The CPU time of the threads that seal journal segments.
    segment_sealing_time: Duration,
}

impl CpuSample {
    fn read_for_process(process: u32) -> Self {
        let time_by_thread = cpu_by_thread(process);
        let segment_sealing_time = sealing_cpu(&time_by_thread);
        Self { time_by_thread, segment_sealing_time, total: coarse_process_cpu_time(process) }
    }

    /// Returns the CPU time since an earlier sample. The sum over threads is exact unless one has exited, and
    /// the process total is complete but coarse, so the better of the two lower bounds is used.
    fn cpu_time_since(&self, earlier: &Self) -> Duration {
        let used = |(thread, now): (&PathBuf, &Duration)| {
            now.saturating_sub(earlier.time_by_thread.get(thread).copied().unwrap_or_default())
        };
        let threads: Duration = self.time_by_thread.iter().map(used).sum();
        threads.max(self.total.saturating_sub(earlier.total + CPU_TIME_ERROR_MAX))
    }
}

/// The result of one load, with its duration and the CPU time that the nodes and the load generator used meanwhile.
pub(super) struct MeteredWindow {
    pub(super) result: ScheduledSendResult,
    pub(super) seconds: f64,
    /// The CPU seconds of each node.
    pub(super) node_cpu_seconds: Vec<f64>,
    /// The CPU seconds of this process.
    pub(super) generator_cpu_seconds: f64,
    /// Whether any node sealed a journal segment.
    pub(super) has_sealed_segment: bool,
}

/// Runs a load and measures its duration and CPU time.
pub(super) fn measure_duration_and_cpu(
    cluster: &ScaleCluster,
    load: impl FnOnce() -> LoadResult<ScheduledSendResult>,
) -> LoadResult<MeteredWindow> {
    let sample =
        || cluster.processes.process_ids().into_iter().map(CpuSample::read_for_process).collect::<Vec<_>>();
    let (before, generator_before, started) = (sample(), process_cpu(), Instant::now());
    let result = load()?;
    let seconds = started.elapsed().as_secs_f64();
    let generator_cpu_seconds = process_cpu().saturating_sub(generator_before).as_secs_f64();
    let after = sample();
    let has_sealed_segment = after
        .iter()
        .zip(&before)
        .any(|(after, before)| after.segment_sealing_time > before.segment_sealing_time);
    let node_cpu_seconds =
        after.iter().zip(&before).map(|(after, before)| after.cpu_time_since(before).as_secs_f64()).collect();
    Ok(MeteredWindow { result, seconds, node_cpu_seconds, generator_cpu_seconds, has_sealed_segment })
}

/// Sleeps for [`DRAIN_TIME`], so that followers and background threads finish the work of the last commands.
pub(super) fn wait_for_deferred_work() {
    std::thread::sleep(DRAIN_TIME);
}

/// Waits until no node has worked on sealing a journal segment for [`INDEXING_INTERVAL`], so that the
/// secondary indexes have caught up too.
pub(super) fn wait_until_sealed(cluster: &ScaleCluster) -> LoadResult<()> {
    let wait = || {
        std::thread::sleep(INDEXING_INTERVAL);
        Ok(ScheduledSendResult::default())
    };
    while measure_duration_and_cpu(cluster, wait)?.has_sealed_segment {}
    Ok(())
}

/// Returns each node's bytes sent, frames sent and log flushes since it started.
pub(super) fn scrape_node_counters(cluster: &ScaleCluster) -> LoadResult<Vec<[f64; 3]>> {
    let node = |index| {
        let address = cluster.processes.node_details(index).3;
        let error = |reason: String| LoadError::ChildProcess(format!("metrics of node {address}: {reason}"));
        let response =
            fen_http::get_blocking(&format!("http://{address}/metrics"), SCRAPE_TIMEOUT, usize::MAX);
        let (_, page) = response.map_err(|reason| error(reason.to_string()))?;
        let mut values = [0.0; 3];
        for (value, name) in values.iter_mut().zip(COUNTER_METRIC_NAMES) {
            *value = parse_metric_value(&page, name).ok_or_else(|| error(format!("{name} is missing")))?;
        }
        Ok(values)
    };
    (0..cluster.processes.node_count()).map(node).collect()
}

/// Returns the value of a metric that has no labels.
fn parse_metric_value(page: &str, name: &str) -> Option<f64> {
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_of_exited_threads_is_counted() {
        let sample = |total_ms, threads: &[(&str, u64)]| CpuSample {
            total: Duration::from_millis(total_ms),
            segment_sealing_time: Duration::ZERO,
            time_by_thread: threads
                .iter()
                .map(|(id, ms)| (PathBuf::from(id), Duration::from_millis(*ms)))
                .collect(),
        };
        let before = sample(100, &[("1", 60), ("2", 43)]);
        assert_eq!(
            sample(110, &[("1", 65), ("2", 44), ("3", 1)]).cpu_time_since(&before),
            Duration::from_millis(7)
        );
        assert_eq!(sample(600, &[("1", 65)]).cpu_time_since(&before), Duration::from_millis(480));
    }
}
