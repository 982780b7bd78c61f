//! The accounting method: a node's cost per operation of its own shard, without its idle cost.
//!
//! A node's usage per second is modelled as `idle + cost * operations per second`. Two windows at different
//! rates give both unknowns. The cost includes the node's work as a follower of two other shards, and any work
//! that other shards' operations cause on it.

use super::counters::{self, MeteredWindow};
use super::nodes::ScaleCluster;
use super::pace::{PacedResult, SendSchedule};
use super::plan::ScalePlan;
use super::report::{FixedRateWindow, NodeCost};
use crate::error::LoadResult;
use crate::measure::{ratio_or_zero, to_f64};
use std::time::Duration;

/// The lower rate, as a fraction of the higher one.
const LOWER_RATE_FRACTION: f64 = 0.25;
/// The time after a window during which followers and background threads complete its work.
const DRAIN_TIME: Duration = Duration::from_millis(500);
/// The latency at which a window is abandoned as an overload.
const LATENCY_MAX: Duration = Duration::from_secs(5);

/// The usage during one window.
struct RateSample {
    summary: FixedRateWindow,
    /// Operations per second of one shard.
    shard_rate: f64,
    /// For each node, per second: CPU seconds, bytes, messages and flushes.
    nodes: Vec<[f64; 4]>,
}

/// Sends a load at two rates and returns the busiest node's cost.
pub(super) fn measure_node_cost(
    plan: &ScalePlan,
    cluster: &ScaleCluster,
    send: &mut dyn FnMut(SendSchedule) -> LoadResult<PacedResult>,
) -> LoadResult<NodeCost> {
    let mut sample = |rate: f64| -> LoadResult<RateSample> {
        // A scrape probes every shard, so it stays outside the interval in which CPU time is measured. Its
        // messages are the same in both windows and cancel out.
        let before = counters::scrape_node_counters(cluster)?;
        let window = counters::meter_load(cluster, || {
            let result = send(SendSchedule::at_rate(rate, plan.duration, LATENCY_MAX))?;
            std::thread::sleep(DRAIN_TIME);
            Ok(result)
        })?;
        Ok(RateSample::from_window(&window, &before, &counters::scrape_node_counters(cluster)?))
    };
    let low = sample(plan.rate * LOWER_RATE_FRACTION)?;
    Ok(fit_node_cost(&low, &sample(plan.rate)?))
}

impl RateSample {
    fn from_window(window: &MeteredWindow, before: &[[f64; 3]], after: &[[f64; 3]]) -> Self {
        let MeteredWindow { result, seconds, node_cpu, generator_cpu } = window;
        let usage = |(node, cpu): (usize, &f64)| {
            let counted = |metric: usize| after[node][metric] - before[node][metric];
            [*cpu, counted(0), counted(1), counted(2)].map(|total| total / seconds)
        };
        let operations = to_f64(result.operations);
        let summary = FixedRateWindow {
            operations: result.operations,
            seconds: *seconds,
            per_second: ratio_or_zero(operations, seconds - DRAIN_TIME.as_secs_f64()),
            p99_ms: result.timing.latency_percentiles().p99,
            overloaded: result.was_abandoned || result.fell_behind,
            cpus_used: (node_cpu.iter().sum::<f64>() + generator_cpu) / seconds,
        };
        let shard_rate = operations / seconds / to_f64(node_cpu.len() as u64);
        Self { summary, shard_rate, nodes: node_cpu.iter().enumerate().map(usage).collect() }
    }
}

fn fit_node_cost(low: &RateSample, high: &RateSample) -> NodeCost {
    let cost = |node: usize, metric: usize| {
        ratio_or_zero(high.nodes[node][metric] - low.nodes[node][metric], high.shard_rate - low.shard_rate)
    };
    let nodes = 0..high.nodes.len();
    let busiest = nodes.clone().max_by(|one, other| cost(*one, 0).total_cmp(&cost(*other, 0))).unwrap_or(0);
    let node_cpu_us: Vec<f64> = nodes.clone().map(|node| cost(node, 0) * 1e6).collect();
    let idle = nodes.map(|node| low.nodes[node][0] - cost(node, 0) * low.shard_rate);
    NodeCost {
        busiest_node: busiest + 1,
        cpu_us: node_cpu_us[busiest],
        cpu_us_with_idle: ratio_or_zero(high.nodes[busiest][0], high.shard_rate) * 1e6,
        bytes: cost(busiest, 1),
        messages: cost(busiest, 2),
        flushes: cost(busiest, 3),
        mean_cpu_us: node_cpu_us.iter().sum::<f64>() / to_f64(node_cpu_us.len() as u64),
        idle_cpu_percent_max: idle.fold(0.0, f64::max) * 100.0,
        node_cpu_us,
        rates: [low.summary, high.summary],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 has the highest total at both rates because of its idle cost, but node 2 costs more per operation.
    #[test]
    fn idle_cost_drops_out() {
        let sample = |shard_rate: f64| RateSample {
            summary: FixedRateWindow::default(),
            shard_rate,
            nodes: vec![
                [0.05 + 4e-6 * shard_rate, 0.0, 0.0, 0.0],
                [
                    0.01 + 6e-6 * shard_rate,
                    900.0 + 256.0 * shard_rate,
                    8.0 + 0.01 * shard_rate,
                    0.003 * shard_rate,
                ],
            ],
        };
        let cost = fit_node_cost(&sample(1_000.0), &sample(4_000.0));
        assert_eq!(cost.busiest_node, 2);
        let actual = [
            cost.cpu_us,
            cost.mean_cpu_us,
            cost.bytes,
            cost.messages,
            cost.flushes,
            cost.idle_cpu_percent_max,
        ];
        for (actual, expected) in actual.into_iter().zip([6.0, 5.0, 256.0, 0.01, 0.003, 5.0]) {
            assert!((actual - expected).abs() < 1e-9, "{actual} is not {expected}");
        }
    }
}
