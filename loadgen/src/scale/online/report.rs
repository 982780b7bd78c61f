//! The report of the online benchmark, as JSON and as text.

use super::OnlinePlan;
use super::workload::{IdChoice, OnlineWorkload, OperationKind};
use crate::machine::Machine;
use crate::measure::ratio_or_zero;
use crate::report::{format_machine_description, format_thousands};
use crate::scale::report::CappedTrial;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// What a reader must know to interpret the figures.
const NOTES: [&str; 2] = [
    "All nodes and the client share one machine and one disk, on loopback without TLS, so the rate is that of the machine.",
    "The busiest node's CPU time stands in for separate machines. It includes idle time and background work.",
];

/// The result of `fen bench online`.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct OnlineReport {
    /// Whether the books of every cluster were correct. If not, the report has no figures.
    pub verified: bool,
    /// The mix of operations.
    pub workload: OnlineWorkload,
    /// The cluster of the requested size.
    #[serde(flatten)]
    pub run: OnlineRun,
    /// The same cluster with arbitrary ids, if it has several shards.
    pub arbitrary_ids: Option<OnlineRun>,
    /// Three nodes with one shard, unless that is the requested size.
    pub baseline: Option<OnlineRun>,
    /// The baseline's CPU time per operation on its busiest node, divided by this cluster's. `None` unless both
    /// were within the latency limit and accepted every funded operation, because they otherwise did different work.
    pub capacity_ratio: Option<f64>,
    /// The p99 latency limit.
    pub p99_ms_max: f64,
    /// The length of each trial.
    pub trial_seconds: u64,
    /// The number of customers.
    pub customers: u64,
    /// The number of connections.
    pub connections: u32,
    /// The workload seed.
    pub seed: u64,
    /// The commit that the program was built from.
    pub commit: &'static str,
    /// The Cargo profile of the build.
    pub build: &'static str,
    /// What a reader must know to interpret the figures.
    pub notes: Vec<&'static str>,
}

/// The result of one cluster.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct OnlineRun {
    /// The number of nodes.
    pub nodes: u16,
    /// The number of shards.
    pub shards: u32,
    /// The kind of id.
    pub ids: IdChoice,
    /// The fastest trial within the latency limit or, if there is none, the slowest.
    #[serde(flatten)]
    pub figures: Option<OnlineFigures>,
    /// The differences between the books and the acknowledged operations, and the findings of the audit.
    pub verification_errors: Vec<String>,
    /// The machine of all nodes and the client.
    pub machine: Machine,
}

/// The measurements of one trial. Rates, latencies and CPU times are for the operations that succeeded.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct OnlineFigures {
    /// The mean rate of arrivals.
    pub offered_per_second: f64,
    /// The operations per second, until the last response.
    pub per_second: f64,
    /// The median latency, from the scheduled arrival.
    pub p50_ms: f64,
    /// The 99th percentile of the latency.
    pub p99_ms: f64,
    /// The highest latency.
    pub max_ms: f64,
    /// Whether all scheduled operations were sent and the p99 latency was within the limit.
    #[serde(rename = "within_limit")]
    pub is_within_limit: bool,
    /// The CPU time of all nodes per operation.
    pub cpu_us: f64,
    /// The highest CPU time of any node, per operation of the whole cluster.
    pub busiest_node_cpu_us: f64,
    /// The CPU time of each node, per operation of the whole cluster.
    pub node_cpu_us: Vec<f64>,
    /// Whether any Raft group held an election.
    pub had_election: bool,
    /// The results of each kind of operation.
    pub operations: BTreeMap<OperationKind, OperationCounts>,
    /// All trials of the run, in order.
    pub trials: Vec<CappedTrial>,
}

/// The results of one kind of operation.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize)]
pub struct OperationCounts {
    /// The number of operations sent.
    pub sent: u64,
    /// The number that succeeded.
    pub succeeded: u64,
    /// The number of the others, by status.
    pub rejected: BTreeMap<String, u64>,
}

impl OnlineRun {
    /// Returns the busiest node's CPU time, if the cluster did the whole workload within the latency limit.
    fn comparable_cpu_us(&self) -> Option<f64> {
        let figures = self.figures.as_ref().filter(|figures| figures.is_within_limit)?;
        let mut funded =
            figures.operations.iter().filter(|(kind, _)| **kind != OperationKind::UnfundedPayment);
        funded.all(|(_, counts)| counts.rejected.is_empty()).then_some(figures.busiest_node_cpu_us)
    }
}

impl OnlineReport {
    pub(super) fn new(
        plan: &OnlinePlan,
        mut run: OnlineRun,
        mut arbitrary_ids: Option<OnlineRun>,
        mut baseline: Option<OnlineRun>,
    ) -> Self {
        let verified =
            baseline.iter().chain(&arbitrary_ids).chain([&run]).all(|run| run.verification_errors.is_empty());
        if !verified {
            baseline
                .iter_mut()
                .chain(&mut arbitrary_ids)
                .chain([&mut run])
                .for_each(|run| run.figures = None);
        }
        let cpu_times = baseline.as_ref().and_then(OnlineRun::comparable_cpu_us).zip(run.comparable_cpu_us());
        let mut notes = NOTES.to_vec();
        if cfg!(debug_assertions) {
            notes.push("This is a debug build, so its figures are meaningless; build with --release.");
        }
        Self {
            verified,
            workload: plan.workload,
            run,
            arbitrary_ids,
            baseline,
            capacity_ratio: cpu_times.map(|(baseline, run)| ratio_or_zero(baseline, run)),
            p99_ms_max: plan.p99_max.as_secs_f64() * 1e3,
            trial_seconds: plan.duration.as_secs(),
            customers: plan.customers,
            connections: plan.connections,
            seed: plan.seed,
            commit: crate::commit(),
            build: crate::build_profile(),
            notes,
        }
    }
}

/// Returns the name that a unit variant has in JSON.
fn json_name(variant: impl Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().to_owned()
}

impl fmt::Display for OnlineRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} nodes, {} shard{}",
            self.nodes,
            self.shards,
            if self.shards == 1 { "" } else { "s" }
        )?;
        for error in &self.verification_errors {
            writeln!(f, "  {error}")?;
        }
        let Some(figures) = &self.figures else { return Ok(()) };
        let OnlineFigures { per_second, offered_per_second, p50_ms, p99_ms, max_ms, .. } = figures;
        let limit = if figures.is_within_limit { "" } else { "; OVER THE LATENCY LIMIT" };
        let election = if figures.had_election { "; an election was held" } else { "" };
        writeln!(f, "  {per_second:.0} operations/s succeeded, of {offered_per_second:.0} offered")?;
        writeln!(
            f,
            "  latency: p50 {p50_ms:.2} ms, p99 {p99_ms:.2} ms, max {max_ms:.2} ms{limit}{election}"
        )?;
        let (all, busiest) = (figures.cpu_us, figures.busiest_node_cpu_us);
        writeln!(f, "  CPU per operation: {all:.1} us on all nodes, {busiest:.1} us on the busiest")?;
        for (kind, counts) in &figures.operations {
            let [sent, succeeded] = [counts.sent, counts.succeeded].map(format_thousands);
            write!(f, "  {}: {succeeded} of {sent} succeeded", json_name(kind))?;
            for (status, count) in &counts.rejected {
                write!(f, ", {} rejected with {status}", format_thousands(*count))?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

impl fmt::Display for OnlineReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { connections, trial_seconds, p99_ms_max, seed, commit, build, .. } = self;
        let (workload, customers) = (json_name(self.workload), format_thousands(self.customers));
        writeln!(
            f,
            "{workload}: {customers} customers, {connections} connections, trials of {trial_seconds} s, \
             p99 limit {p99_ms_max} ms, seed {seed}"
        )?;
        writeln!(f, "{}; commit {commit} ({build} build)", format_machine_description(&self.run.machine))?;
        writeln!(f, "\n{}", self.run)?;
        if let Some(run) = &self.arbitrary_ids {
            writeln!(f, "With arbitrary ids: {run}")?;
        }
        if let Some(baseline) = &self.baseline {
            writeln!(f, "Baseline: {baseline}")?;
        }
        if !self.verified {
            return write!(f, "NOT VERIFIED, so there are no figures.");
        }
        if let Some(ratio) = self.capacity_ratio {
            writeln!(f, "Capacity: {ratio:.2} times the baseline's, by the CPU time of the busiest node.")?;
        } else if self.baseline.is_some() {
            writeln!(
                f,
                "Capacity: not comparable, because a cluster rejected funded operations or was over the limit."
            )?;
        }
        writeln!(
            f,
            "Verified: every account and loan matches the acknowledged operations, and all replicas pass the audit."
        )?;
        write!(f, "{}", self.notes.join("\n"))
    }
}
