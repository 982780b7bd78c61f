//! The accounting method: a node's cost per operation of its own shard, without its idle cost.
//!
//! A node's usage per second is modelled as `idle + cost * operations per second`. Two windows at different
//! rates give both unknowns. The cost includes the node's work as a follower of two other shards, and any work
//! that other shards' operations cause on it.
//!
//! The speed of a shared machine drifts, so each rate is measured in several short windows, which alternate with those
//! of the other rate and of the workload that it is compared with.

use super::counters::{self, DRAIN_TIME, MeteredWindow};
use super::generator::ClusterLoadGenerator;
use super::nodes::MeasurementTurns;
use super::pace::{ScheduledSendResult, SendSchedule};
use super::plan::{ScalePlan, ScaleWorkload};
use super::report::{FixedRateWindow, NodeCost};
use super::sealing::SealingUsage;
use crate::error::LoadResult;
use crate::measure::{ratio_or_zero, to_f64};
use crate::timing::ResponseTimings;
use fen_book::CHUNK_RECORDS;
use std::time::Duration;

/// The latency limit of a measurement window. The window is abandoned as overloaded once its backlog amounts
/// to twice this time.
const WINDOW_LATENCY_MAX: Duration = Duration::from_secs(5);
/// The minimum duration of a measurement window, unless the whole measurement is shorter.
const WINDOW_DURATION_MIN: Duration = Duration::from_secs(6);
/// The minimum number of commands per shard in a measurement window: one for each of the loan workload's
/// three kinds of command.
const WINDOW_COMMANDS_MIN: f64 = 3.0;

/// A function that sends a workload on a schedule, for one measurement window.
pub(super) type SendWorkloadFn<'a> = dyn Fn(&mut ClusterLoadGenerator<'_>, ScaleWorkload, SendSchedule) -> LoadResult<ScheduledSendResult>
    + 'a;

/// Each node's resource usage per second under one workload at one command rate.
struct UsagePerSecondAtRate {
    summary: FixedRateWindow,
    /// Operations per second of one shard.
    shard_ops_per_second: f64,
    /// For each node, per second: CPU seconds, bytes sent to peers, messages sent to peers and log flushes.
    usage_rate_by_node: Vec<[f64; 4]>,
}

/// The nodes' resource usage, summed over the measurement windows of one workload at one command rate.
#[derive(Default)]
struct UsageTotalsAtRate {
    window_count: u32,
    seconds: f64,
    operations: u64,
    timing: ResponseTimings,
    is_overloaded: bool,
    generator_cpu_seconds: f64,
    /// For each node: CPU seconds, bytes sent to peers, messages sent to peers and log flushes.
    usage_by_node: Vec<[f64; 4]>,
}

/// Returns the busiest node's cost for the plan's workload and, if that is cross-shard, for local transfers.
///
/// Cross-shard requests grow with the load, so much of their cost does not depend on the rate. The difference between
/// two rates would hide that cost, so both kinds of transfer are then compared with the idle cluster.
pub(super) fn measure_node_costs(
    plan: &ScalePlan,
    load: &mut ClusterLoadGenerator<'_>,
    turns: &MeasurementTurns,
    send: &SendWorkloadFn<'_>,
) -> LoadResult<(NodeCost, Option<NodeCost>)> {
    let (workload, rate) = (plan.workload, plan.shard_commands_per_second);
    if workload != ScaleWorkload::CrossShard {
        let loads = [(workload, plan.lower_accounting_rate()), (workload, rate)];
        let ([low, high], _) = measure_alternating_load_windows(plan, load, turns, loads, send)?;
        return Ok((fit_node_cost(&low, &high), None));
    }
    let loads = [(ScaleWorkload::Transfers, rate), (workload, 0.0), (workload, rate)];
    let ([local, idle, cross_shard], sealing) =
        measure_alternating_load_windows(plan, load, turns, loads, send)?;
    let idle_cpus =
        idle.usage_rate_by_node.iter().map(|[cpu, ..]| cpu).sum::<f64>() / f64::from(load.cluster.size());
    let cost = |usage, records_per_transfer: f64| NodeCost {
        sealing_cpu_us: Some(records_per_transfer * sealing.cpu_us_per_record(idle_cpus)),
        ..fit_node_cost(&idle, usage)
    };
    Ok((cost(&cross_shard, 2.0), Some(cost(&local, 1.0))))
}

/// Measures the nodes' resource usage for each pair of a workload and its commands per second and shard. In a cross-shard
/// run, no window includes sealing, and its usage is returned separately.
fn measure_alternating_load_windows<const LOADS: usize>(
    plan: &ScalePlan,
    load: &mut ClusterLoadGenerator<'_>,
    turns: &MeasurementTurns,
    loads: [(ScaleWorkload, f64); LOADS],
    send: &SendWorkloadFn<'_>,
) -> LoadResult<([UsagePerSecondAtRate; LOADS], SealingUsage)> {
    let cluster = load.cluster;
    let mut totals = loads.map(|_| UsageTotalsAtRate::default());
    let (rounds, mut sealing) = (windows_per_rate(plan), SealingUsage::default());
    let duration = plan.duration / rounds;
    for round in 0..rounds {
        let _turn = turns.blocking_lock();
        // A scrape probes every shard, so it stays outside the interval in which CPU time is measured. Its
        // messages are the same in all windows and cancel out.
        let mut before = counters::scrape_node_counters(cluster)?;
        for step in 0..totals.len() {
            // Every other round is in reverse order, which cancels a steady drift.
            let index = if round % 2 == 0 { step } else { totals.len() - 1 - step };
            let (workload, rate) = loads[index];
            let schedule = (rate > 0.0).then(|| SendSchedule::at_rate(rate, duration, WINDOW_LATENCY_MAX));
            if let Some(schedule) = schedule.filter(|_| plan.workload == ScaleWorkload::CrossShard)
                && sealing.ensure_segment_space(load, window_records_max(plan, workload, schedule))?
            {
                before = counters::scrape_node_counters(cluster)?;
            }
            let window = counters::measure_duration_and_cpu(cluster, || {
                let result = if let Some(schedule) = schedule {
                    send(load, workload, schedule)?
                } else {
                    std::thread::sleep(duration);
                    ScheduledSendResult::default()
                };
                counters::wait_for_deferred_work();
                Ok(result)
            })?;
            let earlier = std::mem::replace(&mut before, counters::scrape_node_counters(cluster)?);
            totals[index].add_window(&window, &earlier, &before);
        }
    }
    Ok((totals.each_ref().map(UsageTotalsAtRate::per_second), sealing))
}

/// Returns the number of records that a window of transfers may add to one shard. Payees are random, so a shard can
/// get somewhat more credits than the mean.
fn window_records_max(plan: &ScalePlan, workload: ScaleWorkload, schedule: SendSchedule) -> usize {
    let transfers = u64::from(schedule.commands_per_shard) * u64::from(plan.batch_size);
    let credits = if workload == ScaleWorkload::CrossShard { transfers + 6 * transfers.isqrt() } else { 0 };
    usize::try_from(transfers + credits).unwrap_or(usize::MAX)
}

/// Returns the number of windows into which the time at each rate is divided. A window of cross-shard transfers fits
/// into one journal segment.
fn windows_per_rate(plan: &ScalePlan) -> u32 {
    let count =
        |window: Duration| u32::try_from(plan.duration.as_millis() / window.as_millis()).unwrap_or(1).max(1);
    if plan.workload != ScaleWorkload::CrossShard {
        return count(
            WINDOW_DURATION_MIN
                .max(Duration::from_secs_f64(WINDOW_COMMANDS_MIN / plan.lower_accounting_rate())),
        );
    }
    let fits = |count: &u32| {
        let schedule =
            SendSchedule::at_rate(plan.shard_commands_per_second, plan.duration / *count, WINDOW_LATENCY_MAX);
        window_records_max(plan, plan.workload, schedule) < CHUNK_RECORDS
    };
    (count(WINDOW_DURATION_MIN)..u32::MAX).find(fits).unwrap_or(1)
}

impl UsageTotalsAtRate {
    /// Adds a window, given the nodes' counters before and after it.
    fn add_window(&mut self, window: &MeteredWindow, before: &[[f64; 3]], after: &[[f64; 3]]) {
        self.usage_by_node.resize(after.len(), [0.0; 4]);
        self.window_count += 1;
        self.seconds += window.seconds;
        self.operations += window.result.operations;
        self.timing.merge(&window.result.timing);
        self.is_overloaded |= window.result.was_abandoned || window.result.fell_behind;
        self.generator_cpu_seconds += window.generator_cpu_seconds;
        for (node, [cpu, counted @ ..]) in self.usage_by_node.iter_mut().enumerate() {
            *cpu += window.node_cpu_seconds[node];
            for (metric, total) in counted.iter_mut().enumerate() {
                *total += after[node][metric] - before[node][metric];
            }
        }
    }

    fn per_second(&self) -> UsagePerSecondAtRate {
        let (operations, seconds) = (to_f64(self.operations), self.seconds);
        let summary = FixedRateWindow {
            operations: self.operations,
            seconds,
            per_second: ratio_or_zero(operations, seconds - (DRAIN_TIME * self.window_count).as_secs_f64()),
            p99_ms: self.timing.latency_percentiles().p99,
            overloaded: self.is_overloaded,
            cpus_used: (self.usage_by_node.iter().map(|[cpu, ..]| cpu).sum::<f64>()
                + self.generator_cpu_seconds)
                / seconds,
        };
        let usage_rate_by_node =
            self.usage_by_node.iter().map(|totals| totals.map(|total| total / seconds)).collect();
        UsagePerSecondAtRate {
            summary,
            shard_ops_per_second: operations / seconds / to_f64(self.usage_by_node.len() as u64),
            usage_rate_by_node,
        }
    }
}

/// Derives each node's usage per operation from the difference between two rates, and reports the node with
/// the highest CPU time.
fn fit_node_cost(low: &UsagePerSecondAtRate, high: &UsagePerSecondAtRate) -> NodeCost {
    let cost = |node: usize, metric: usize| {
        ratio_or_zero(
            high.usage_rate_by_node[node][metric] - low.usage_rate_by_node[node][metric],
            high.shard_ops_per_second - low.shard_ops_per_second,
        )
    };
    let nodes = 0..high.usage_rate_by_node.len();
    let busiest = nodes.clone().max_by(|one, other| cost(*one, 0).total_cmp(&cost(*other, 0))).unwrap_or(0);
    let node_cpu_us: Vec<f64> = nodes.clone().map(|node| cost(node, 0) * 1e6).collect();
    let idle = nodes.map(|node| low.usage_rate_by_node[node][0] - cost(node, 0) * low.shard_ops_per_second);
    NodeCost {
        busiest_node: busiest + 1,
        cpu_us: node_cpu_us[busiest],
        cpu_us_with_idle: ratio_or_zero(high.usage_rate_by_node[busiest][0], high.shard_ops_per_second) * 1e6,
        peer_bytes_sent: cost(busiest, 1),
        peer_messages_sent: cost(busiest, 2),
        log_flushes: cost(busiest, 3),
        mean_cpu_us: node_cpu_us.iter().sum::<f64>() / to_f64(node_cpu_us.len() as u64),
        idle_cpu_percent_max: idle.fold(0.0, f64::max) * 100.0,
        node_cpu_us,
        sealing_cpu_us: None,
        low_and_high_rate_windows: [low.summary, high.summary],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cross_shard_window_fits_into_one_segment() {
        let windows = |batch_size, shard_commands_per_second| {
            let plan = ScalePlan::for_workload(ScaleWorkload::CrossShard, vec![3]);
            windows_per_rate(&ScalePlan { batch_size, shard_commands_per_second, ..plan })
        };
        // 24 s of these loads are 144,000, 144,000 and 1,440,000 records.
        assert_eq!([windows(1_000, 3.0), windows(8_000, 0.375), windows(1_000, 30.0)], [4, 4, 23]);
    }

    /// Node 1 has the highest total at both rates because of its idle cost, but node 2 costs more per operation.
    #[test]
    fn idle_usage_is_excluded_from_the_cost_per_operation() {
        let sample = |shard_ops_per_second: f64| UsagePerSecondAtRate {
            summary: FixedRateWindow::default(),
            shard_ops_per_second,
            usage_rate_by_node: vec![
                [0.05 + 4e-6 * shard_ops_per_second, 0.0, 0.0, 0.0],
                [
                    0.01 + 6e-6 * shard_ops_per_second,
                    900.0 + 256.0 * shard_ops_per_second,
                    8.0 + 0.01 * shard_ops_per_second,
                    0.003 * shard_ops_per_second,
                ],
            ],
        };
        let cost = fit_node_cost(&sample(1_000.0), &sample(4_000.0));
        assert_eq!(cost.busiest_node, 2);
        let actual = [
            cost.cpu_us,
            cost.mean_cpu_us,
            cost.peer_bytes_sent,
            cost.peer_messages_sent,
            cost.log_flushes,
            cost.idle_cpu_percent_max,
        ];
        for (actual, expected) in actual.into_iter().zip([6.0, 5.0, 256.0, 0.01, 0.003, 5.0]) {
            assert!((actual - expected).abs() < 1e-9, "{actual} is not {expected}");
        }
    }
}
