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
//! **Invariants.** Every operation must succeed, every account must match the operations sent, every replica
//! must pass the audit, and no group may hold an election. Otherwise the report contains no figures.
//!
//! Not measured: a real network, separate disks, TLS, and checkpoints, which the short windows rarely trigger.

mod accounting;
mod capped;
mod cost_factors;
mod counters;
mod generator;
mod goals;
mod loans;
mod nodes;
mod pace;
mod plan;
mod quota;
mod render;
mod report;

pub use plan::{CpuQuotaMechanism, ScaleMethod, ScalePlan, ScaleWorkload};
pub use report::{CappedTrial, CpuCappedRate, FixedRateWindow, NodeCost, ScaleGoal, ScaleReport, ScaleRun};

use crate::ProgressObserver;
use crate::error::LoadResult;
use crate::machine::Machine;
use generator::ClusterLoadGenerator;
use nodes::ScaleCluster;
use std::path::Path;

/// Runs the plan on each cluster size in turn, with nodes started from `program`. Stops at the first size that
/// fails verification.
///
/// # Errors
/// Returns an error if a parameter is out of range, or if a data directory, a process or the cluster fails.
pub fn run(plan: &ScalePlan, program: &Path, progress: &dyn ProgressObserver) -> LoadResult<ScaleReport> {
    plan.validate()?;
    let mut report = ScaleReport::from_plan(plan);
    for &nodes in &plan.cluster_sizes {
        progress.step("start", 1);
        let cluster = ScaleCluster::start(program, nodes, plan)?;
        report.machine = Machine::detect(cluster.data_directory());
        let (run, faults) = measure_cluster(plan, &cluster, progress)?;
        report.runs.push(run);
        report.verification_errors.extend(faults.iter().map(|fault| format!("{nodes} nodes: {fault}")));
        if !faults.is_empty() {
            break;
        }
    }
    report.verified = report.verification_errors.is_empty();
    goals::finalize_scale_report(plan, &mut report);
    Ok(report)
}

/// Measures one cluster and verifies it. Returns the measurements and the verification errors.
fn measure_cluster(
    plan: &ScalePlan,
    cluster: &ScaleCluster,
    progress: &dyn ProgressObserver,
) -> LoadResult<(ScaleRun, Vec<String>)> {
    let mut run = ScaleRun { nodes: cluster.size(), shards: cluster.size(), ..ScaleRun::default() };
    let terms = cluster.raft_terms()?;
    progress.step("accounts", 1);
    let mut load = ClusterLoadGenerator::open(plan, cluster)?;
    // Skipped in a debug build, where it would take minutes and the measurements are meaningless.
    if !cfg!(debug_assertions) {
        load.fill_first_journal_segment()?;
    }
    if plan.workload == ScaleWorkload::Loans {
        loans::prepare_loan_workload(&mut load)?;
    }
    let mut send = |workload, schedule: pace::SendSchedule| match workload {
        ScaleWorkload::CrossShard if plan.uses_bulk_priority => {
            load.send_transfers(workload, schedule.allowing_bulk_priority_delay())
        }
        ScaleWorkload::Loans => loans::send(&mut load, schedule),
        ScaleWorkload::Transfers | ScaleWorkload::CrossShard | ScaleWorkload::HotMerchant => {
            load.send_transfers(workload, schedule)
        }
    };
    progress.step("warm-up", 1);
    send(
        plan.workload,
        pace::SendSchedule::at_rate(plan.shard_commands_per_second, plan.duration / 8, plan.p99_max),
    )?;
    counters::wait_until_sealed(cluster)?;
    if plan.method != ScaleMethod::RateUnderCpuQuota {
        progress.step("accounting", 1);
        let (cost, local_cost) = accounting::measure_node_costs(plan, cluster, &mut send)?;
        (run.cost_per_operation, run.cost_per_local_transfer) = (Some(cost), local_cost);
    }
    if plan.method != ScaleMethod::UsagePerOperation {
        progress.step("capped", 1);
        run.rate_under_cpu_quota = Some(capped::measure_cpu_capped_rate(plan, cluster, &mut |schedule| {
            send(plan.workload, schedule)
        })?);
    }
    let terms_after = cluster.raft_terms()?;
    let elections = terms.iter().filter(|(group, term)| terms_after.get(group) != Some(term));
    let mut faults: Vec<String> =
        elections.map(|(group, _)| format!("group {group} held an election during the run")).collect();
    progress.step("check", 1);
    faults.extend(load.verify()?);
    Ok((run, faults))
}
