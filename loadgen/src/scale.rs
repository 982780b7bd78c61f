//! The scale-out benchmark: the same load per shard on clusters of different sizes, all on one machine.
//!
//! Each size gets a new cluster of node processes with one shard per node and three replicas per shard. One
//! machine cannot run them all at full speed, so there are two methods:
//!
//! - **Accounting** measures each node's resource usage at two fixed rates. The difference, divided by the
//!   additional operations of the node's own shard, excludes the idle cost. It is constant if Fen scales.
//! - **Capped** gives every node the same small CPU quota and searches for the highest rate within a p99 limit.
//!   That rate is proportional to the number of nodes if Fen scales.
//!
//! The efficiency compares the smallest cluster with the largest. These two therefore run side by side, and take turns.
//!
//! These workloads send batches. [`online`] sends single requests to the same kind of cluster.
//!
//! **Invariants.** Every operation must succeed, every account must match the operations sent, every replica
//! must pass the audit, and no group may hold an election. Otherwise the report contains no figures.
//!
//! Not measured: a real network, separate disks, TLS, and checkpoints, which the short windows rarely trigger.

mod accounting;
mod capped;
mod cost_factors;
mod counters;
mod generator;
mod loans;
mod nodes;
pub mod online;
mod pace;
mod plan;
mod quota;
mod render;
mod report;
mod sealing;

pub use plan::{CpuQuotaMechanism, ScaleMeasurementMethod, ScalePlan, ScaleWorkload};
pub use report::{CappedTrial, CpuCappedRate, FixedRateWindow, NodeCost, ScaleReport, ScaleRun};

use crate::ProgressObserver;
use crate::drive::join;
use crate::error::LoadResult;
use crate::machine::Machine;
use generator::ClusterLoadGenerator;
use nodes::{MeasurementTurns, ScaleCluster};
use std::path::Path;

/// Runs the plan on each cluster size, with nodes started from `program`. Stops once a size has failed verification.
///
/// # Errors
/// Returns an error if a parameter is out of range, or if a data directory, a process or the cluster fails.
pub fn run_scale_benchmark(
    plan: &ScalePlan,
    program: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<ScaleReport> {
    plan.validate()?;
    let mut report = ScaleReport::from_plan(plan);
    for sizes in group_concurrent_sizes(&plan.cluster_sizes) {
        progress.step("start", 1);
        let start = |nodes| ScaleCluster::start(program, nodes, plan);
        let clusters = sizes.into_iter().map(start).collect::<LoadResult<Vec<_>>>()?;
        report.machine = Machine::detect(clusters[0].data_directory());
        for (run, errors) in measure_side_by_side(plan, &clusters, progress)? {
            report
                .verification_errors
                .extend(errors.iter().map(|error| format!("{} nodes: {error}", run.nodes)));
            report.runs.push(run);
        }
        if !report.verification_errors.is_empty() {
            break;
        }
    }
    report.runs.sort_by_key(|run| run.nodes);
    report.verified = report.verification_errors.is_empty();
    report.summarize();
    Ok(report)
}

/// Returns the cluster sizes that run together: first the smallest and the largest, then each other size alone.
/// `sizes` is in ascending order.
fn group_concurrent_sizes(sizes: &[u16]) -> Vec<Vec<u16>> {
    let [smallest, others @ .., largest] = sizes else { return vec![sizes.to_vec()] };
    std::iter::once(vec![*smallest, *largest]).chain(others.iter().map(|size| vec![*size])).collect()
}

/// Measures and verifies the clusters, of which only one is under load at a time.
fn measure_side_by_side(
    plan: &ScalePlan,
    clusters: &[ScaleCluster],
    progress: &dyn ProgressObserver,
) -> LoadResult<Vec<(ScaleRun, Vec<String>)>> {
    let turns = &MeasurementTurns::default();
    std::thread::scope(|scope| {
        let measure = |cluster| scope.spawn(move || measure_cluster_size(plan, cluster, turns, progress));
        let threads: Vec<_> = clusters.iter().map(measure).collect();
        threads.into_iter().map(join).collect()
    })
}

/// Measures one cluster and verifies it. Returns the measurements and the verification errors.
fn measure_cluster_size(
    plan: &ScalePlan,
    cluster: &ScaleCluster,
    turns: &MeasurementTurns,
    progress: &dyn ProgressObserver,
) -> LoadResult<(ScaleRun, Vec<String>)> {
    let mut run = ScaleRun { nodes: cluster.size(), shards: cluster.size(), ..ScaleRun::default() };
    let setup_turn = turns.blocking_lock();
    let terms = cluster.raft_terms()?;
    progress.step("accounts", 1);
    let mut load = ClusterLoadGenerator::open_accounts(plan, cluster)?;
    // Skipped in a debug build, where it would take minutes and the measurements are meaningless.
    if !cfg!(debug_assertions) {
        load.fill_first_journal_segment()?;
    }
    if plan.workload == ScaleWorkload::Loans {
        loans::prepare_loan_workload(&mut load)?;
    }
    let send = |load: &mut ClusterLoadGenerator<'_>, workload, schedule: pace::SendSchedule| match workload {
        ScaleWorkload::Loans => loans::run_loan_workload_window(load, schedule),
        ScaleWorkload::Transfers | ScaleWorkload::CrossShard | ScaleWorkload::HotMerchant => {
            load.send_transfers(workload, schedule)
        }
    };
    progress.step("warm-up", 1);
    send(
        &mut load,
        plan.workload,
        pace::SendSchedule::at_rate(plan.shard_commands_per_second, plan.duration / 8, plan.p99_max),
    )?;
    counters::wait_until_sealed(cluster)?;
    drop(setup_turn);
    if plan.method != ScaleMeasurementMethod::RateUnderCpuQuota {
        progress.step("accounting", 1);
        let (cost, local_cost) = accounting::measure_node_costs(plan, &mut load, turns, &send)?;
        (run.cost_per_operation, run.cost_per_local_transfer) = (Some(cost), local_cost);
    }
    if plan.method != ScaleMeasurementMethod::UsagePerOperation {
        progress.step("capped", 1);
        run.rate_under_cpu_quota = Some(capped::measure_cpu_capped_rate(plan, &mut load, turns, &send)?);
    }
    let _verification_turn = turns.blocking_lock();
    let terms_after = cluster.raft_terms()?;
    let elections = terms.iter().filter(|(group, term)| terms_after.get(group) != Some(term));
    let mut faults: Vec<String> =
        elections.map(|(group, _)| format!("group {group} held an election during the run")).collect();
    progress.step("check", 1);
    faults.extend(load.verify_balances_and_replicas()?);
    Ok((run, faults))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_and_the_largest_cluster_run_together() {
        assert_eq!(group_concurrent_sizes(&[3, 6, 12, 24]), [vec![3, 24], vec![6], vec![12]]);
        assert_eq!(group_concurrent_sizes(&[6]), [vec![6]]);
    }
}
