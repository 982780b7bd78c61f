//! `fen bench shards`: the CPU time of loan operations on one shard and on several shards, with the same number of
//! nodes.
//!
//! A shared machine's speed can change by more between two runs than the difference to be measured. Both clusters
//! therefore run side by side, and receive the same commands in alternating windows.
//!
//! **Invariants.** A cluster is charged all CPU time of its own node processes, from idle until idle again. That
//! includes replication, sealing, indexing, and its heartbeats during the other cluster's windows. Both ledgers are
//! verified, and a report with a mismatch has no figures.

use super::{DISBURSE_FIRST_LOAN, DISBURSEMENT_DAY, FIRST_INSTALMENT_DUE_DAY, LendingRun};
use crate::ProgressObserver;
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::join;
use crate::error::{LoadError, LoadResult};
use crate::loans::{BorrowerAction, BorrowerRange};
use crate::measure::{ratio_or_zero, to_f64};
use crate::plan::BenchmarkPlan;
use crate::scenario::ScenarioRun;
use serde::Serialize;
use std::fmt;
use std::path::Path;
use std::time::Duration;

/// The number of windows into which each cluster's commands are divided.
const MEASUREMENT_WINDOW_COUNT: u64 = 8;
/// The goal for the CPU time of a repayment on several shards, relative to one shard.
const REPAYMENT_CPU_RATIO_MAX: f64 = 1.25;

/// The nodes' CPU time per operation, in microseconds.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
#[non_exhaustive]
pub struct ShardingCost {
    /// The CPU time on one shard.
    pub one_shard_cpu_us: f64,
    /// The CPU time on [`ShardComparison::shards`] shards.
    pub sharded_cpu_us: f64,
    /// The sharded CPU time divided by that on one shard.
    pub ratio: f64,
}

/// The result of `fen bench shards`.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[non_exhaustive]
pub struct ShardComparison {
    /// The commit that the program was built from.
    pub commit: &'static str,
    /// The Cargo profile of the program.
    pub build: &'static str,
    /// The number of nodes in each cluster. Every node has a replica of every shard.
    pub replicas: u16,
    /// The number of shards in the sharded cluster.
    pub shards: u32,
    /// The number of loans that each cluster disburses, and of instalments that it collects.
    pub loans: u64,
    /// The CPU time per disbursement on one shard and on several. `None` if verification failed.
    pub disbursement: Option<ShardingCost>,
    /// The CPU time per repayment on one shard and on several. `None` if verification failed.
    pub repayment: Option<ShardingCost>,
    /// Whether a repayment costs at most 1.25 times as much on several shards.
    pub goal_met: bool,
    /// Whether every operation was accepted, and both ledgers hold exactly what was acknowledged.
    pub verified: bool,
    /// The errors that verification found.
    #[serde(rename = "faults")]
    pub verification_errors: Vec<String>,
}

impl fmt::Display for ShardComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { commit, build, replicas, shards, loans, .. } = self;
        writeln!(
            f,
            "{loans} loans on 1 and {shards} shards; replicas: {replicas}; {build} build of {commit}"
        )?;
        let (Some(disbursement), Some(repayment)) = (self.disbursement, self.repayment) else {
            return writeln!(f, "verification failed:\n  {}", self.verification_errors.join("\n  "));
        };
        for (name, cost) in [("disbursement", disbursement), ("repayment", repayment)] {
            let ShardingCost { one_shard_cpu_us, sharded_cpu_us, ratio } = cost;
            writeln!(
                f,
                "CPU per {name}: {one_shard_cpu_us:.1} us on 1 shard, {sharded_cpu_us:.1} us on {shards}, ratio {ratio:.2}"
            )?;
        }
        let verdict = if self.goal_met { "met" } else { "missed" };
        writeln!(
            f,
            "goal (CPU per repayment at most {REPAYMENT_CPU_RATIO_MAX} times that on 1 shard): {verdict}"
        )
    }
}

/// One of the two clusters.
struct ComparedCluster<'a> {
    lending: LendingRun<'a>,
    accepted_count: u64,
}

/// Runs the `repay` scenario of `plan` on its shards, and on a second cluster with one shard.
///
/// # Errors
/// Returns an error if the plan is invalid, or a data directory or a cluster fails. Mismatches between a ledger
/// and the acknowledged results are listed in the report instead.
pub fn compare_shards(
    plan: &BenchmarkPlan,
    fen_binary: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<ShardComparison> {
    plan.validate()?;
    if plan.shards < 2 {
        return Err(LoadError::InvalidParameter("--shards must be at least 2 to compare with 1".to_owned()));
    }
    let plans = [BenchmarkPlan { shards: 1, ..plan.clone() }, plan.clone()];
    let host = RunEnvironment { fen_binary, external_cluster: None };
    let deployments = [Deployment::open(&plans[0], host)?, Deployment::open(&plans[1], host)?];
    let set_up = |index: usize| {
        let run = ScenarioRun { plan: &plans[index], site: &deployments[index], progress };
        LendingRun::set_up(run).map(|lending| ComparedCluster { lending, accepted_count: 0 })
    };
    let mut clusters = [set_up(0)?, set_up(1)?];
    progress.step("disburse", 2 * plan.loans);
    let disbursement = measure_in_alternating_windows(&mut clusters, DISBURSE_FIRST_LOAN, DISBURSEMENT_DAY)?;
    progress.step("repay", 2 * plan.loans);
    let repayment =
        measure_in_alternating_windows(&mut clusters, BorrowerAction::Repay, FIRST_INSTALMENT_DUE_DAY)?;
    progress.step("check", 1);
    let mut verification_errors = Vec::new();
    for ComparedCluster { lending, accepted_count } in &clusters {
        let mut errors = lending.find_mismatches()?;
        if *accepted_count != 2 * plan.loans {
            errors.push(format!("{accepted_count} of {} operations were accepted", 2 * plan.loans));
        }
        let shards = lending.run.plan.shards;
        verification_errors.extend(errors.iter().map(|error| format!("{shards}-shard cluster: {error}")));
    }
    let verified = verification_errors.is_empty();
    Ok(ShardComparison {
        commit: crate::commit(),
        build: crate::build_profile(),
        replicas: plan.replicas,
        shards: plan.shards,
        loans: plan.loans,
        disbursement: verified.then_some(disbursement),
        repayment: verified.then_some(repayment),
        goal_met: verified && repayment.ratio > 0.0 && repayment.ratio <= REPAYMENT_CPU_RATIO_MAX,
        verified,
        verification_errors,
    })
}

/// Has every borrower of both clusters perform `action` on a business date, given in days since 1 March.
fn measure_in_alternating_windows(
    clusters: &mut [ComparedCluster<'_>; 2],
    action: BorrowerAction,
    day: u64,
) -> LoadResult<ShardingCost> {
    for cluster in &*clusters {
        cluster.lending.advance_to_business_date(day)?;
    }
    let plan = clusters[0].lending.run.plan;
    cpu_time_once_idle(clusters);
    let before = clusters.each_ref().map(|cluster| cluster.lending.run.site.resource_usage().cpu);
    for (index, window) in window_schedule(plan.loans, plan.batch_size) {
        let ComparedCluster { lending, accepted_count } = &mut clusters[index];
        let commands = lending.build_commands(action, day, window);
        *accepted_count += lending.send(&commands, lending.run.progress)?.created_transfer_count;
    }
    let after = cpu_time_once_idle(clusters);
    let [one_shard_cpu_us, sharded_cpu_us] = [0, 1]
        .map(|index| after[index].saturating_sub(before[index]).as_secs_f64() * 1e6 / to_f64(plan.loans));
    Ok(ShardingCost {
        one_shard_cpu_us,
        sharded_cpu_us,
        ratio: ratio_or_zero(sharded_cpu_us, one_shard_cpu_us),
    })
}

/// Returns the index of the cluster and the borrowers for each window. The order is 0, 1, 1, 0 and so on, so that a
/// steady drift in the machine's speed affects both clusters equally. Only a cluster's last batch can be short.
fn window_schedule(loans: u64, batch_size: u32) -> impl Iterator<Item = (usize, BorrowerRange)> {
    let window_loans = loans.div_ceil(MEASUREMENT_WINDOW_COUNT).next_multiple_of(u64::from(batch_size));
    (0..loans.div_ceil(window_loans)).flat_map(move |number| {
        let first = number * window_loans;
        let window = BorrowerRange { first, step: 1, count: window_loans.min(loans - first) };
        if number % 2 == 0 { [(0, window), (1, window)] } else { [(1, window), (0, window)] }
    })
}

/// Waits for both clusters' background work, and returns each cluster's CPU time at the end of its own
/// background work.
fn cpu_time_once_idle(clusters: &[ComparedCluster<'_>; 2]) -> [Duration; 2] {
    std::thread::scope(|scope| {
        let waits = clusters.each_ref().map(|cluster| {
            let ScenarioRun { plan, site, .. } = cluster.lending.run;
            scope.spawn(move || site.wait_for_background_work(plan).1.cpu)
        });
        waits.map(join)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cluster_receives_every_borrower_once() {
        for (loans, batch_size) in [(30, 1_024), (1_000, 7), (100_000, 1_024)] {
            for cluster in [0, 1] {
                let windows = window_schedule(loans, batch_size).filter(|(index, _)| *index == cluster);
                let borrowers = windows.flat_map(|(_, window)| window.first..window.first + window.count);
                assert!(borrowers.eq(0..loans), "{loans} loans in batches of {batch_size}");
            }
        }
    }

    #[test]
    fn neither_cluster_runs_earlier_on_average() {
        let order: Vec<usize> = window_schedule(1_000_000, 1_024).map(|(index, _)| index).collect();
        assert_eq!(order, [0, 1, 1, 0].repeat(4));
    }
}
