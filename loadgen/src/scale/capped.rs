//! The capped method: the highest rate within a p99 limit, with the same CPU quota for every node.
//!
//! The search raises or lowers the rate until one trial has passed and one has failed, and then bisects. A
//! trial's throughput is its operations divided by the time until the last response, so a backlog never counts.
//! A trial starts only when the nodes have finished the deferred work of the previous one.
//!
//! A journal segment takes about as long to fill with cross-shard transfers as a trial lasts. Each trial of that workload therefore
//! starts with full segments, which it must seal. Otherwise a rate could pass by chance although it cannot be sustained.
//!
//! One stall can fail a trial, and in the smallest cluster that would inflate the ratio between sizes. That cluster
//! therefore repeats a failed trial once if its nodes were well below their quota. Larger clusters never do, so
//! repetitions can only lower the ratio.

use super::accounting::SendWorkloadFn;
use super::counters::{self, MeteredWindow};
use super::generator::ClusterLoadGenerator;
use super::nodes::{MeasurementTurns, ScaleCluster};
use super::pace::{ScheduledSendResult, SendSchedule};
use super::plan::{ScalePlan, ScaleWorkload};
use super::quota::CpuQuota;
use super::report::{CappedTrial, CpuCappedRate};
use crate::error::LoadResult;
use crate::measure::{ratio_or_zero, to_f64};
use fen_book::CHUNK_RECORDS;
use std::time::{Duration, Instant};

/// The search for the highest sustainable rate ends when the lowest failed rate is within this factor of the
/// highest passed rate.
const SEARCH_PRECISION_FACTOR: f64 = 1.1;
/// The lowest rate that the search tries, as a fraction of its first rate.
const RATE_FRACTION_MIN: f64 = 0.125;
/// Each shard stores one record as the source of a transfer and, on average, one as the target of another.
const RECORDS_PER_CROSS_SHARD_TRANSFER: f64 = 2.0;
/// The maximum number of trials, without repetitions.
const TRIALS_MAX: usize = 14;
/// The smallest cluster repeats a failed trial if its busiest node used less than this fraction of its CPU quota.
const REPEAT_QUOTA_FRACTION: f64 = 0.8;
/// The factor by which the rate changes between trials until one trial has passed and one has failed. A far
/// higher rate would only measure an overload.
const RATE_STEP_FACTOR: f64 = 1.5;
/// The interval over which every node's CPU usage must be low before the next rate is tried.
const QUIET_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of `QUIET_INTERVAL`s to wait for low CPU usage before the next rate is tried anyway.
const QUIET_POLLS_MAX: usize = 30;
/// A node has finished its deferred work once it uses less than this fraction of its CPU quota.
const QUIET_QUOTA_FRACTION: f64 = 0.6;

/// Applies a CPU quota to every node, searches for the highest rate within the p99 limit, and removes the quota.
pub(super) fn measure_cpu_capped_rate(
    plan: &ScalePlan,
    load: &mut ClusterLoadGenerator<'_>,
    turns: &MeasurementTurns,
    send: &SendWorkloadFn<'_>,
) -> LoadResult<CpuCappedRate> {
    let cluster = load.cluster;
    let quota =
        CpuQuota::apply(&cluster.processes.process_ids(), plan.cpu_quota_percent, plan.cpu_cap_mechanism)?;
    let (terms, mut trials) = (cluster.raft_terms()?, Vec::new());
    let repeat_below_cpu_percent = repetition_threshold_percent(plan, cluster.size());
    // A debug build would take minutes.
    let starts_with_full_segments = plan.workload == ScaleWorkload::CrossShard && !cfg!(debug_assertions);
    let mut idle_since = Instant::now();
    while let Some(rate) = next_trial_rate(plan.first_capped_rate(), repeat_below_cpu_percent, &trials) {
        if starts_with_full_segments {
            std::thread::sleep(segment_age_min(plan, rate).saturating_sub(idle_since.elapsed()));
        }
        let _turn = turns.blocking_lock();
        if starts_with_full_segments {
            load.fill_open_segments()?;
        }
        wait_until_nodes_idle(plan, cluster)?;
        let window = counters::measure_duration_and_cpu(cluster, || {
            send(load, plan.workload, SendSchedule::at_rate(rate, plan.duration, plan.p99_max))
        })?;
        idle_since = Instant::now();
        trials.push(CappedTrial::from_window(rate, &window, plan.p99_max));
        // An election fails the run, so further trials would be wasted.
        if cluster.raft_terms()? != terms {
            break;
        }
    }
    let passed = trials.iter().filter(|trial| trial.passed);
    let best_trial = passed.max_by(|one, other| one.per_second.total_cmp(&other.per_second)).copied();
    Ok(CpuCappedRate { mechanism: quota.mechanism_name().to_owned(), best_trial, trials })
}

impl CappedTrial {
    /// Judges a window in which `rate` commands per second were scheduled.
    pub(super) fn from_window(rate: f64, window: &MeteredWindow, p99_max: Duration) -> Self {
        let p99_ms = window.result.timing.latency_percentiles().p99;
        Self {
            commands_per_second: rate,
            per_second: ratio_or_zero(to_f64(window.result.operations), window.seconds),
            p99_ms,
            passed: !window.result.was_abandoned && p99_ms <= p99_max.as_secs_f64() * 1e3,
            busiest_node_cpu_percent: window.node_cpu_seconds.iter().copied().fold(0.0, f64::max)
                / window.seconds
                * 100.0,
            cpus_used: (window.node_cpu_seconds.iter().sum::<f64>() + window.generator_cpu_seconds)
                / window.seconds,
        }
    }
}

/// Returns the time that a segment takes to fill with cross-shard transfers at this rate, up to the length of a trial. A node
/// seals a younger segment faster than that load would require.
fn segment_age_min(plan: &ScalePlan, rate: f64) -> Duration {
    let records_per_second = rate * f64::from(plan.batch_size) * RECORDS_PER_CROSS_SHARD_TRANSFER;
    Duration::from_secs_f64(to_f64(CHUNK_RECORDS as u64) / records_per_second).min(plan.duration)
}

/// Waits until followers have caught up and sealing and index merges have ended.
fn wait_until_nodes_idle(plan: &ScalePlan, cluster: &ScaleCluster) -> LoadResult<()> {
    let share_max = f64::from(plan.cpu_quota_percent) / 100.0 * QUIET_QUOTA_FRACTION;
    for _poll in 0..QUIET_POLLS_MAX {
        let window = counters::measure_duration_and_cpu(cluster, || {
            std::thread::sleep(QUIET_INTERVAL);
            Ok(ScheduledSendResult::default())
        })?;
        if window.node_cpu_seconds.iter().all(|cpu| cpu / window.seconds < share_max) {
            break;
        }
    }
    Ok(())
}

/// Returns the busiest node's CPU usage below which a cluster of this size repeats a failed trial, or `None` if it
/// never does. A size that runs alone never does, because it may be compared with a smaller one from another run.
fn repetition_threshold_percent(plan: &ScalePlan, nodes: u16) -> Option<f64> {
    let is_smallest = matches!(plan.cluster_sizes.as_slice(), [smallest, _, ..] if *smallest == nodes);
    is_smallest.then_some(f64::from(plan.cpu_quota_percent) * REPEAT_QUOTA_FRACTION)
}

/// Returns the rate of the next trial, or `None` if the search is over.
pub(super) fn next_trial_rate(
    first: f64,
    repeat_below_cpu_percent: Option<f64>,
    trials: &[CappedTrial],
) -> Option<f64> {
    let trials_by_rate: Vec<&[CappedTrial]> = trials
        .chunk_by(|one, other| one.commands_per_second.total_cmp(&other.commands_per_second).is_eq())
        .collect();
    if let Some([trial]) = trials_by_rate.last().copied()
        && !trial.passed
        && repeat_below_cpu_percent.is_some_and(|percent| trial.busiest_node_cpu_percent < percent)
    {
        return Some(trial.commands_per_second);
    }
    let rates = |passed: bool| {
        let deciding_trials = trials_by_rate.iter().filter_map(|trials| trials.last());
        deciding_trials.filter(move |trial| trial.passed == passed).map(|trial| trial.commands_per_second)
    };
    let next = match (rates(true).reduce(f64::max), rates(false).reduce(f64::min)) {
        (None, None) => Some(first),
        (Some(passed), None) => Some(passed * RATE_STEP_FACTOR),
        (None, Some(failed)) => {
            Some(failed / RATE_STEP_FACTOR).filter(|rate| *rate >= first * RATE_FRACTION_MIN)
        }
        (Some(passed), Some(failed)) => {
            (failed > passed * SEARCH_PRECISION_FACTOR).then(|| (passed * failed).sqrt())
        }
    };
    next.filter(|_| trials_by_rate.len() < TRIALS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the highest rate that passes on a system with this capacity.
    fn search_highest_rate(capacity: f64) -> Option<f64> {
        let mut trials = Vec::new();
        while let Some(rate) = next_trial_rate(4.0, None, &trials) {
            trials.push(CappedTrial {
                commands_per_second: rate,
                passed: rate <= capacity,
                ..CappedTrial::default()
            });
        }
        trials.iter().filter(|trial| trial.passed).map(|trial| trial.commands_per_second).reduce(f64::max)
    }

    #[test]
    fn rate_search_ends_within_ten_percent_of_the_capacity() {
        for capacity in [0.6, 3.9, 4.0, 5.0, 100.0] {
            let found = search_highest_rate(capacity).unwrap();
            assert!(found <= capacity && found * 1.1 > capacity, "{found} for {capacity}");
        }
        assert_eq!(search_highest_rate(0.0), None);
        assert!(search_highest_rate(f64::INFINITY).is_some());
    }

    /// Searches with a quota of 5 % and returns the rates tried. `passes` gets the number of earlier trials and the rate.
    fn tried_rates(
        sizes: &[u16],
        nodes: u16,
        busiest_node_cpu_percent: f64,
        passes: impl Fn(usize, f64) -> bool,
    ) -> Vec<f64> {
        let mut plan = ScalePlan::for_workload(ScaleWorkload::Transfers, sizes.to_vec());
        plan.cpu_quota_percent = 5;
        let mut trials = Vec::new();
        while let Some(rate) = next_trial_rate(6.0, repetition_threshold_percent(&plan, nodes), &trials) {
            trials.push(CappedTrial {
                commands_per_second: rate,
                passed: passes(trials.len(), rate),
                busiest_node_cpu_percent,
                ..CappedTrial::default()
            });
        }
        trials.iter().map(|trial| trial.commands_per_second).collect()
    }

    #[test]
    fn only_the_smallest_cluster_repeats_a_trial_and_only_if_it_failed_below_the_quota() {
        let after_a_stall = |sizes: &[u16], nodes, cpu_percent| {
            tried_rates(sizes, nodes, cpu_percent, |index, _| index > 0)[..2].to_vec()
        };
        assert_eq!(after_a_stall(&[3, 6, 24], 3, 3.75), vec![6.0, 6.0]);
        assert_eq!(after_a_stall(&[3, 6, 24], 3, 4.0), vec![6.0, 4.0]);
        assert_eq!(after_a_stall(&[3, 6, 24], 6, 3.75), vec![6.0, 4.0]);
        assert_eq!(after_a_stall(&[3, 6, 24], 24, 3.75), vec![6.0, 4.0]);
        assert_eq!(after_a_stall(&[24], 24, 3.75), vec![6.0, 4.0]);
    }

    #[test]
    fn a_passed_repetition_continues_the_search_as_if_the_first_trial_had_passed() {
        let with_stall = tried_rates(&[3, 24], 3, 3.75, |index, _| index > 0);
        let without_stall = tried_rates(&[3, 24], 3, 3.75, |_, _| true);
        assert_eq!(without_stall.len(), TRIALS_MAX);
        assert_eq!(with_stall[1..].to_vec(), without_stall);
    }

    #[test]
    fn a_rate_that_fails_twice_has_failed() {
        let rates = tried_rates(&[3, 24], 3, 3.75, |_, rate| rate < 5.0);
        assert_eq!(rates[..3].to_vec(), vec![6.0, 6.0, 4.0]);
        assert!(rates[3..].iter().all(|rate| *rate < 6.0));
    }
}
