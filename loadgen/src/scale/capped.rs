//! The capped method: the highest rate within a p99 limit, with the same CPU quota for every node.
//!
//! The search raises or lowers the rate until one trial has passed and one has failed, and then bisects. A
//! trial's throughput is its operations divided by the time until the last response, so a backlog never counts.
//! A trial starts only when the nodes have finished the deferred work of the previous one.

use super::counters;
use super::nodes::ScaleCluster;
use super::pace::{ScheduledSendResult, SendSchedule};
use super::plan::ScalePlan;
use super::quota::CpuQuota;
use super::report::{CappedTrial, CpuCappedRate};
use super::turns::MeasurementTurns;
use crate::error::LoadResult;
use crate::measure::{ratio_or_zero, to_f64};
use std::time::Duration;

/// The search for the highest sustainable rate ends when the lowest failed rate is within this factor of the
/// highest passed rate.
const SEARCH_PRECISION_FACTOR: f64 = 1.1;
/// The lowest rate that the search tries, as a fraction of its first rate.
const RATE_FRACTION_MIN: f64 = 0.125;
const TRIALS_MAX: usize = 14;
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
    cluster: &ScaleCluster,
    turns: &MeasurementTurns,
    send: &mut dyn FnMut(SendSchedule) -> LoadResult<ScheduledSendResult>,
) -> LoadResult<CpuCappedRate> {
    let quota =
        CpuQuota::apply(&cluster.processes.process_ids(), plan.cpu_quota_percent, plan.cpu_cap_mechanism)?;
    let (terms, mut trials) = (cluster.raft_terms()?, Vec::new());
    while let Some(rate) = next_trial_rate(plan.first_capped_rate(), &trials) {
        let _turn = turns.wait_for_turn();
        wait_until_nodes_idle(plan, cluster)?;
        let window = counters::measure_duration_and_cpu(cluster, || {
            send(SendSchedule::at_rate(rate, plan.duration, plan.p99_max))
        })?;
        let p99_ms = window.result.timing.latency_percentiles().p99;
        trials.push(CappedTrial {
            commands_per_second: rate,
            per_second: ratio_or_zero(to_f64(window.result.operations), window.seconds),
            p99_ms,
            passed: !window.result.was_abandoned && p99_ms <= plan.p99_max.as_secs_f64() * 1e3,
            busiest_node_cpu_percent: window.node_cpu_seconds.iter().copied().fold(0.0, f64::max)
                / window.seconds
                * 100.0,
            cpus_used: (window.node_cpu_seconds.iter().sum::<f64>() + window.generator_cpu_seconds)
                / window.seconds,
        });
        // An election fails the run, so further trials would be wasted.
        if cluster.raft_terms()? != terms {
            break;
        }
    }
    let passed = trials.iter().filter(|trial| trial.passed);
    let best_trial = passed.max_by(|one, other| one.per_second.total_cmp(&other.per_second)).copied();
    Ok(CpuCappedRate { mechanism: quota.mechanism_name().to_owned(), best_trial, trials })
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

/// Returns the rate of the next trial, or `None` if the search is over.
fn next_trial_rate(first: f64, trials: &[CappedTrial]) -> Option<f64> {
    let rates = |passed: bool| {
        trials.iter().filter(move |trial| trial.passed == passed).map(|trial| trial.commands_per_second)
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
    next.filter(|_| trials.len() < TRIALS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the highest rate that passes on a system with this capacity.
    fn search_highest_rate(capacity: f64) -> Option<f64> {
        let mut trials = Vec::new();
        while let Some(rate) = next_trial_rate(4.0, &trials) {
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
}
