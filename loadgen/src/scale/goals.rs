//! Derives the scale-out benchmark's summary figures and the values that linear scaling would give, and
//! evaluates its goals.
//!
//! The goals are set for 24 nodes against 3. With other sizes, the largest is compared with the smallest.

use super::plan::{ScalePlan, ScaleWorkload};
use super::report::{ScaleGoal, ScaleReport, ScaleRun};

/// The goal for the busiest node's CPU time per operation: the largest cluster's is at most this multiple of
/// the smallest's.
const CPU_GROWTH_MAX: f64 = 1.25;
/// The goal for throughput under a CPU quota: at least this fraction of what linear scaling would give.
const SCALING_EFFICIENCY_MIN: f64 = 0.8;
/// The goal for the CPU time of a cross-shard transfer: at most this multiple of a single-shard transfer's.
const CROSS_SHARD_COST_MAX: f64 = 2.5;

/// How a measured ratio must compare with a goal's target value.
#[derive(Clone, Copy)]
enum GoalBound {
    AtMost,
    AtLeast,
    Above,
    Below,
}

fn evaluate_goal(name: String, times: Option<f64>, bound: GoalBound, target: f64) -> ScaleGoal {
    let (bound, met) = match bound {
        GoalBound::AtMost => ("at most", times.is_some_and(|times| times <= target)),
        GoalBound::AtLeast => ("at least", times.is_some_and(|times| times >= target)),
        GoalBound::Above => ("above", times.is_some_and(|times| times > target)),
        GoalBound::Below => ("below", times.is_some_and(|times| times < target)),
    };
    ScaleGoal { name, measured_ratio: times, comparison_operator: bound.to_owned(), target, met }
}

/// Returns the ratio of two measurements, or `None`, which meets no goal, if either is not positive. Noise,
/// an overload or a failed rate search can cause that.
fn ratio_if_both_positive(value: f64, base: f64) -> Option<f64> {
    (value > 0.0 && base > 0.0).then(|| value / base)
}

/// Adds the summary figures and goals to a report after the last run. If the report is not verified, removes
/// all measurements instead.
pub(super) fn finalize_scale_report(plan: &ScalePlan, report: &mut ScaleReport) {
    let Some(first) = report.runs.first().cloned() else { return };
    for run in &mut report.runs {
        if report.verified {
            summarize_run(run, &first);
        } else {
            *run = ScaleRun { nodes: run.nodes, shards: run.shards, ..ScaleRun::default() };
        }
    }
    if let [first, .., last] = &report.runs[..] {
        // The hot-merchant workload is a control that must not scale, so its bounds are reversed.
        let (cpu_bound, throughput_bound, note) = if plan.workload == ScaleWorkload::HotMerchant {
            (GoalBound::Above, GoalBound::Below, " (the control must not scale)")
        } else {
            (GoalBound::AtMost, GoalBound::AtLeast, "")
        };
        let sizes = format!("{} nodes against {}{note}", last.nodes, first.nodes);
        if let Some((large, small)) = last.cost_per_operation.as_ref().zip(first.cost_per_operation.as_ref())
        {
            let (large, small) = (large.cpu_us_unless_overloaded(), small.cpu_us_unless_overloaded());
            let name = format!("busiest node's CPU per operation, {sizes}");
            report.goals.push(evaluate_goal(
                name,
                ratio_if_both_positive(large, small),
                cpu_bound,
                CPU_GROWTH_MAX,
            ));
            report.scaling_efficiency = ratio_if_both_positive(small, large);
        }
        if let Some((large, small)) =
            last.throughput_under_cpu_quota().zip(first.throughput_under_cpu_quota())
        {
            let (name, growth) =
                (format!("capped throughput, {sizes}"), ratio_if_both_positive(large, small));
            let linear = f64::from(last.nodes) / f64::from(first.nodes);
            report.goals.push(evaluate_goal(name, growth, throughput_bound, SCALING_EFFICIENCY_MIN * linear));
            report.scaling_efficiency = growth.map(|growth| growth / linear);
        }
    }
    for run in &report.runs {
        if let Some((cross_shard, local)) =
            run.cost_per_operation.as_ref().zip(run.cost_per_local_transfer.as_ref())
        {
            let name = format!("CPU of a cross-shard transfer against a local one, {} nodes", run.nodes);
            let cost = ratio_if_both_positive(
                cross_shard.mean_cpu_us_unless_overloaded(),
                local.mean_cpu_us_unless_overloaded(),
            );
            report.goals.push(evaluate_goal(name, cost, GoalBound::AtMost, CROSS_SHARD_COST_MAX));
        }
    }
}

fn summarize_run(run: &mut ScaleRun, first: &ScaleRun) {
    if let Some(cost) = &run.cost_per_operation {
        let [_, higher] = cost.low_and_high_rate_windows;
        (run.per_second, run.p99_ms) = (Some(higher.per_second), Some(higher.p99_ms));
        run.busiest_node_cpu_us = Some(cost.cpu_us);
        run.ideal_cpu_us = first.cost_per_operation.as_ref().map(|cost| cost.cpu_us);
    }
    if let Some(capped) = &run.rate_under_cpu_quota {
        (run.per_second, run.p99_ms) =
            (run.throughput_under_cpu_quota(), capped.best_trial.map(|best| best.p99_ms));
        let linear = f64::from(run.nodes) / f64::from(first.nodes);
        run.ideal_per_second = first.throughput_under_cpu_quota().map(|rate| rate * linear);
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::{CappedTrial, CpuCappedRate, NodeCost};
    use super::*;

    /// Builds the final report for runs on 3 and 24 nodes, where 3 nodes cost 8 us per operation and reach
    /// 1,000 per second.
    fn sample_finalized_report(
        workload: ScaleWorkload,
        cpu_us: f64,
        per_second: f64,
        verified: bool,
    ) -> ScaleReport {
        let run = |nodes, cpu_us, per_second| {
            let best_trial = Some(CappedTrial { per_second, ..CappedTrial::default() });
            let rate_under_cpu_quota = Some(CpuCappedRate { best_trial, ..CpuCappedRate::default() });
            let cost_per_operation = Some(NodeCost { cpu_us, ..NodeCost::default() });
            ScaleRun { nodes, shards: nodes, cost_per_operation, rate_under_cpu_quota, ..ScaleRun::default() }
        };
        let runs = vec![run(3, 8.0, 1_000.0), run(24, cpu_us, per_second)];
        let mut report = ScaleReport { verified, runs, ..ScaleReport::default() };
        finalize_scale_report(&ScalePlan::for_workload(workload, vec![3, 24]), &mut report);
        report
    }

    fn goals_met(workload: ScaleWorkload, cpu_us: f64, per_second: f64) -> Vec<bool> {
        sample_finalized_report(workload, cpu_us, per_second, true)
            .goals
            .iter()
            .map(|goal| goal.met)
            .collect()
    }

    #[test]
    fn scaling_goals_are_evaluated_against_their_thresholds() {
        assert_eq!(goals_met(ScaleWorkload::Transfers, 10.0, 6_401.0), [true, true]);
        assert_eq!(goals_met(ScaleWorkload::Transfers, 10.1, 6_399.0), [false, false]);
        assert_eq!(goals_met(ScaleWorkload::Transfers, -1.0, 0.0), [false, false]);
        assert_eq!(goals_met(ScaleWorkload::HotMerchant, 40.0, 1_100.0), [true, true]);
        assert_eq!(goals_met(ScaleWorkload::HotMerchant, 8.0, 8_000.0), [false, false]);
        let report = sample_finalized_report(ScaleWorkload::Loans, 10.0, 6_000.0, true);
        assert_eq!((report.scaling_efficiency, report.runs[1].ideal_per_second), (Some(0.75), Some(8_000.0)));
        assert!(
            report.to_string().contains("MISSED") && report.render_html_page().matches("<svg").count() == 2
        );
    }

    #[test]
    fn an_overloaded_run_meets_no_accounting_goal() {
        let mut report = sample_finalized_report(ScaleWorkload::Transfers, 4.0, 8_000.0, true);
        report.runs[1].cost_per_operation.as_mut().unwrap().low_and_high_rate_windows[1].overloaded = true;
        report.goals.clear();
        finalize_scale_report(&ScalePlan::for_workload(ScaleWorkload::Transfers, vec![3, 24]), &mut report);
        assert_eq!((report.goals[0].measured_ratio, report.goals[0].met), (None, false));
    }

    #[test]
    fn an_unverified_report_has_no_figures() {
        let report = sample_finalized_report(ScaleWorkload::Transfers, 8.0, 8_000.0, false);
        assert_eq!(report.runs[1], ScaleRun { nodes: 24, shards: 24, ..ScaleRun::default() });
        assert!(report.scaling_efficiency.is_none() && report.goals.is_empty());
        assert!(report.to_string().contains("NOT VERIFIED") && !report.render_html_page().contains("<svg"));
    }
}
