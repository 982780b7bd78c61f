//! The online benchmark: single requests of random customers, on a cluster of node processes with default settings.
//!
//! Operations arrive as a Poisson process, whatever the cluster does, and their latency counts from the scheduled
//! arrival. Each takes a connection that has no other request in flight, so the client library merges nothing. Unless
//! the rate is given, trials search for the highest rate within the p99 limit. The baseline, three nodes with one
//! shard, then runs the same plan. Several shards are measured twice, with each [`IdChoice`].
//!
//! **Invariants.** Accounts are chosen without regard to their shards. A rejected operation is counted by its status,
//! and adds its CPU time but no throughput. A run that fails verification has no figures.
//!
//! Not measured: a real network, separate disks and TLS.

mod books;
mod report;
mod workload;

pub use super::pace::{ShardCommand, execute_shard_command};
pub use books::ExpectedBooks;
pub use report::{OnlineFigures, OnlineReport, OnlineRun, OperationCounts};
pub use workload::{IdChoice, OnlineWorkload, Operation, OperationGenerator, OperationKind};

use super::capped::next_trial_rate;
use super::counters::{MeteredWindow, measure_duration_and_cpu};
use super::nodes::ScaleCluster;
use super::pace::{OpenLoop, ScheduledSendResult, SendSchedule};
use super::report::CappedTrial;
use crate::ProgressObserver;
use crate::error::{LoadError, LoadResult};
use crate::machine::Machine;
use crate::measure::{ProcessUsage, ratio_or_zero, to_f64, wait_for_background_work};
use crate::workload::WorkloadRng;
use clap::builder::TypedValueParser as _;
use clap::{Args, value_parser};
use fen_api::Client;
use fen_ledger::CreateTransferStatus;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// The nodes and shards of the baseline, which is what a bank would run without sharding.
const BASELINE_SIZE: (u16, u32) = (3, 1);
/// The operations per second at which the search for the highest rate starts.
const FIRST_RATE: f64 = if cfg!(debug_assertions) { 200.0 } else { 4_000.0 };
/// A trial is abandoned once its backlog amounts to twice this time, or to twice the p99 limit if that is longer.
const BACKLOG_TIME_MIN: Duration = Duration::from_secs(1);
const WARM_UP_TIME_MIN: Duration = Duration::from_secs(1);
const DEFAULT_CUSTOMERS: u64 = if cfg!(debug_assertions) { 1_000 } else { 100_000 };

/// The parameters of `fen bench online`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:
  fen bench online
  fen bench online --nodes 9 --shards 9 --workload smallbank --json
  fen bench online --shards 3 --workload microloans --rate 500

Any other size is compared with three nodes and one shard. Rejected operations are counted by status.
Exit codes: 0 the books match what was acknowledged, 1 they do not, and no figures are printed.")]
pub struct OnlinePlan {
    /// The number of node processes, 3 to 24.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(3..=24))]
    nodes: u16,
    /// The number of shards, each with three replicas.
    #[arg(long, value_name = "M", default_value_t = 1, value_parser = value_parser!(u32).range(1..=64))]
    shards: u32,
    /// The mix of operations.
    #[arg(long, value_enum, default_value = "payments")]
    workload: OnlineWorkload,
    /// Offer this many operations per second, instead of searching for the highest rate within the latency limit.
    #[arg(long, value_parser = value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// The limit on the p99 latency.
    #[arg(id = "p99_ms", long = "p99-ms", value_name = "MS", default_value = "100", value_parser = value_parser!(u64).range(1..=60_000).map(Duration::from_millis))]
    p99_max: Duration,
    /// The time spent at each rate.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = value_parser!(u64).range(1..=3_600).map(Duration::from_secs))]
    duration: Duration,
    /// The number of customers, each with two accounts.
    #[arg(long, default_value_t = DEFAULT_CUSTOMERS, value_parser = value_parser!(u64).range(2..=10_000_000))]
    customers: u64,
    /// The number of connections, each with at most one request in flight.
    #[arg(long, default_value_t = 256, value_parser = value_parser!(u32).range(1..=1_000))]
    connections: u32,
    /// The random seed of the operations and their arrival times.
    #[arg(long, default_value_t = 42, value_parser = value_parser!(u64).range(1..))]
    seed: u64,
    /// Keep the ledgers in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

/// Runs the plan and then, unless that is the same, the baseline. The nodes are started from `program`.
///
/// # Errors
/// Returns an error if a data directory, a process or the cluster fails, or if a request gets no response.
///
/// # Panics
/// Panics if the plan has fewer than two customers, no connection or a rate of zero.
pub fn run_online_benchmark(
    plan: &OnlinePlan,
    program: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<OnlineReport> {
    let run = measure_cluster(plan, IdChoice::AtHome, program, progress)?;
    let arbitrary_ids = (run.verification_errors.is_empty() && plan.shards > 1)
        .then(|| measure_cluster(plan, IdChoice::Arbitrary, program, progress))
        .transpose()?;
    let (nodes, shards) = BASELINE_SIZE;
    let baseline =
        (run.verification_errors.is_empty() && (plan.nodes, plan.shards) != BASELINE_SIZE).then(|| {
            measure_cluster(
                &OnlinePlan { nodes, shards, ..plan.clone() },
                IdChoice::AtHome,
                program,
                progress,
            )
        });
    Ok(OnlineReport::new(plan, run, arbitrary_ids, baseline.transpose()?))
}

/// Starts one cluster, runs the trials and verifies its books.
fn measure_cluster(
    plan: &OnlinePlan,
    ids: IdChoice,
    program: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<OnlineRun> {
    let OnlinePlan { nodes, shards, .. } = *plan;
    progress.step("start", 1);
    let suffix = if ids == IdChoice::AtHome { "" } else { "-arbitrary-ids" };
    let data_dir = plan.data.as_ref().map(|data| data.join(format!("nodes-{nodes}-shards-{shards}{suffix}")));
    let cluster = ScaleCluster::start_nodes(program, nodes, shards, None, data_dir.as_deref())?;
    progress.step("accounts", 1);
    let mut load = OnlineLoad::set_up(plan, ids, &cluster)?;
    progress.step("warm-up", 1);
    let first_rate = plan.rate.map_or(FIRST_RATE, f64::from);
    // The warm-up uses every connection, so that none is opened during a trial.
    let warm_up_rate = first_rate.max(f64::from(plan.connections));
    load.run_trial(warm_up_rate, (plan.duration / 4).max(WARM_UP_TIME_MIN))?;
    let (mut trials, mut all_figures) = (Vec::new(), Vec::new());
    while let Some(rate) = next_trial_rate(first_rate, None, &trials) {
        progress.step("trial", 1);
        // An overload can have caused elections, which would leave one node with several leaders.
        cluster.spread_leaders(shards)?;
        let (trial, figures) = load.run_trial(rate, plan.duration)?;
        trials.push(trial);
        all_figures.push(figures);
        if plan.rate.is_some() {
            break;
        }
    }
    progress.step("check", 1);
    let verification_errors = load.books.find_mismatches(&cluster.admin_client)?;
    // Every trial is faster than all that have passed. Until one has, each is slower than the last.
    let reported = trials.iter().rposition(|trial| trial.passed).unwrap_or(trials.len() - 1);
    let figures = Some(OnlineFigures { trials, ..all_figures.swap_remove(reported) });
    Ok(OnlineRun {
        nodes,
        shards,
        ids,
        machine: Machine::detect(cluster.data_directory()),
        figures,
        verification_errors,
    })
}

/// Connections that each carry one request at a time.
struct ConnectionPool {
    idle: Mutex<VecDeque<Client>>,
    /// One permit for each idle connection. Waiting operations get them in order of arrival.
    permits: Semaphore,
}

/// The result of one operation.
struct Outcome {
    operation: Operation,
    /// The status with which it was rejected.
    rejection: Option<String>,
}

impl ConnectionPool {
    /// Creates the connections. They start at different nodes, as behind a load balancer.
    fn new(cluster: &ScaleCluster, count: u32) -> LoadResult<Self> {
        let mut endpoints = cluster.processes.endpoints();
        let connect = |_| {
            endpoints.rotate_left(1);
            cluster.connect(&endpoints)
        };
        let idle = (0..count).map(connect).collect::<LoadResult<VecDeque<_>>>()?;
        Ok(Self { permits: Semaphore::new(idle.len()), idle: Mutex::new(idle) })
    }

    /// Waits for an idle connection, and sends the operation.
    async fn execute(self: Arc<Self>, operation: Operation) -> LoadResult<Outcome> {
        let idle = || self.idle.lock();
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let client = idle().pop_front().expect("a permit stands for an idle connection");
        let result = Box::pin(execute_shard_command(&client, &operation.request)).await;
        idle().push_back(client);
        // One transfer of a failed chain has the cause, and the others only refer to it.
        let is_consequence = |status: &String| status == CreateTransferStatus::LinkedEventFailed.name();
        Ok(Outcome { operation, rejection: result?.1.into_iter().min_by_key(is_consequence) })
    }
}

/// The clients of one cluster, and what it has acknowledged to them.
struct OnlineLoad<'a> {
    cluster: &'a ScaleCluster,
    p99_max: Duration,
    connections: Arc<ConnectionPool>,
    generator: OperationGenerator,
    arrival_rng: WorkloadRng,
    books: ExpectedBooks,
}

impl<'a> OnlineLoad<'a> {
    /// Opens and funds the accounts and, for microloans, gives every customer a loan.
    fn set_up(plan: &OnlinePlan, ids: IdChoice, cluster: &'a ScaleCluster) -> LoadResult<Self> {
        let mut generator = OperationGenerator::new(plan.workload, plan.customers, plan.seed, ids);
        let (admin, mut books) = (&cluster.admin_client, ExpectedBooks::default());
        generator.prepare(admin)?;
        for command in generator.set_up_commands() {
            let (_, failures) =
                admin.block_on(Box::pin(execute_shard_command(admin.next_client(), &command)))?;
            if let Some(status) = failures.into_iter().next() {
                return Err(LoadError::AccountCreation(status));
            }
            books.record(&command);
        }
        let connections = Arc::new(ConnectionPool::new(cluster, plan.connections)?);
        let arrival_rng = WorkloadRng::for_item(plan.seed, 1);
        Ok(Self { cluster, p99_max: plan.p99_max, connections, generator, arrival_rng, books })
    }

    /// Offers `rate` operations per second, and measures the nodes until they have finished their background work.
    fn run_trial(&mut self, rate: f64, duration: Duration) -> LoadResult<(CappedTrial, OnlineFigures)> {
        let (cluster, mut operations, mut seconds) = (self.cluster, BTreeMap::new(), 0.0);
        let (processes, terms) = (cluster.processes.process_ids(), cluster.raft_terms()?);
        let schedule = SendSchedule::at_rate(rate, duration, self.p99_max.max(BACKLOG_TIME_MIN));
        let window = measure_duration_and_cpu(cluster, || {
            let started = Instant::now();
            let result = self.send_arrivals(schedule, &mut operations)?;
            seconds = started.elapsed().as_secs_f64();
            wait_for_background_work(cluster.size().into(), || ProcessUsage::read_for_processes(&processes));
            Ok(result)
        })?;
        let per_second = ratio_or_zero(to_f64(window.result.operations), seconds);
        let trial = CappedTrial { per_second, ..CappedTrial::from_window(rate, &window, self.p99_max) };
        let MeteredWindow { result, node_cpu_seconds, .. } = window;
        let cpu_us = |seconds: &f64| ratio_or_zero(seconds * 1e6, to_f64(result.operations));
        let node_cpu_us: Vec<f64> = node_cpu_seconds.iter().map(cpu_us).collect();
        let latency = result.timing.latency_percentiles();
        let figures = OnlineFigures {
            offered_per_second: rate,
            per_second,
            p50_ms: latency.p50,
            p99_ms: latency.p99,
            max_ms: latency.max,
            is_within_limit: trial.passed,
            cpu_us: node_cpu_us.iter().sum(),
            busiest_node_cpu_us: node_cpu_us.iter().copied().fold(0.0, f64::max),
            node_cpu_us,
            had_election: cluster.raft_terms()? != terms,
            operations,
            trials: Vec::new(),
        };
        Ok((trial, figures))
    }

    /// Sends the schedule's number of operations with exponential gaps, and waits for all responses. The result covers
    /// those that succeeded, because quick rejections would flatter the latency.
    fn send_arrivals(
        &mut self,
        schedule: SendSchedule,
        counts: &mut BTreeMap<OperationKind, OperationCounts>,
    ) -> LoadResult<ScheduledSendResult> {
        let mut result = ScheduledSendResult::default();
        let mut record = |books: &mut ExpectedBooks, (outcome, latency): (Outcome, Duration)| {
            let counts = counts.entry(outcome.operation.kind).or_default();
            counts.sent += 1;
            if let Some(status) = outcome.rejection {
                *counts.rejected.entry(status).or_default() += 1;
            } else {
                books.record(&outcome.operation.request);
                counts.succeeded += 1;
                result.operations += 1;
                result.timing.record_response(Duration::ZERO, latency, 1);
            }
        };
        let (mut sender, mut arrival) = (OpenLoop::start(self.cluster), Duration::ZERO);
        for _ in 0..schedule.commands_per_shard {
            while let Some(response) = sender.try_next_response()? {
                record(&mut self.books, response);
            }
            if sender.in_flight() > u64::from(schedule.backlog_max) {
                result.was_abandoned = true;
                break;
            }
            arrival += exponential_gap(&mut self.arrival_rng, schedule.interval);
            let operation = self.generator.next_operation(&self.books.loan_ids);
            sender.send_at(arrival, Arc::clone(&self.connections).execute(operation));
        }
        while let Some(response) = sender.next_response()? {
            record(&mut self.books, response);
        }
        Ok(result)
    }
}

/// Returns the time until the next arrival of a Poisson process.
fn exponential_gap(rng: &mut WorkloadRng, mean: Duration) -> Duration {
    const STEPS: u64 = 1 << 53;
    let uniform = to_f64(1 + rng.next_below(STEPS)) / to_f64(STEPS);
    mean.mul_f64(uniform.ln().abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_between_arrivals_are_exponential() {
        let (mut rng, mean) = (WorkloadRng::new(1), Duration::from_millis(1));
        let gaps: Vec<Duration> = (0..10_000).map(|_| exponential_gap(&mut rng, mean)).collect();
        assert!((9_700..10_300).contains(&gaps.iter().sum::<Duration>().as_millis()));
        // A fraction of 1/e exceeds the mean.
        assert!((3_530..3_830).contains(&gaps.iter().filter(|gap| **gap > mean).count()));
    }
}
