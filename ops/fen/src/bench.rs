//! `fen bench`: the command-line interface to the load generator's scenarios, which are implemented in
//! `fen-loadgen`.
//!
//! **Invariants.** Throughput is printed only if the ledger holds exactly what was acknowledged; otherwise
//! the exit code is 1. Missing prerequisites are reported before anything runs.

mod plan;
mod scale;

use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, current_program, print_result, print_text};
use crate::progress;
use clap::{Args, Subcommand};
use fen_api::Client;
use fen_loadgen::aging::{self, AgingPlan};
use fen_loadgen::deployment::{ExternalCluster, RunEnvironment};
use fen_loadgen::overload::{self, OverloadPlan};
use fen_loadgen::scale::online::{OnlinePlan, run_online_benchmark};
use fen_loadgen::scenario::restart;
use fen_loadgen::scenario::{self, BenchmarkPlan, Scenario};
use fen_loadgen::{LoadError, ProgressObserver, compare, cost, html};
use indicatif::ProgressBar;
use parking_lot::Mutex;
use plan::{
    AccountOptions, CommonOptions, DayEndOptions, LoanOptions, PaymentFileOptions, PlanOptions,
    ReceivableOptions, SizeOptions, ThroughputOptions, TransferOptions,
};
use serde::Serialize;
use std::fmt::Display;
use std::path::{Path, PathBuf};

/// Run a load test: measure a ledger, then verify its contents.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen bench transfers --accounts 1000000 --report transfers.html
  fen bench transfers --server --duration 30 --in-flight 1
  fen bench online --nodes 9 --shards 9 --workload smallbank
  fen bench scale --nodes 3,6,12,24 --workload loans --report scale.html
  fen bench singles --clients 32 --replicas 3
  fen bench restart --transfers 10000000 --json
  fen bench transfers --replicas 3 --shards 4 --cross-shard 10
  fen bench day-end --loans 1000000
  fen bench aging --years 5 --loans 200000
  fen bench interest --accounts 1000000
  fen bench decisions --replicas 3
  fen bench batch --kind pain.001 --replicas 3
  fen bench shenzhen --loans 116794 --replicas 3 --report city.html
  fen bench compare before.json after.json --report both.html

With one replica the ledger runs in this process, unless --server is given; with more, each node is a process on this machine. The ledger
is durable, in a temporary directory that is deleted afterwards unless --data names one.
Exit codes: 0 the ledger holds exactly what was acknowledged, 1 it does not, and no results are printed.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: BenchCommand,
}

#[derive(Subcommand, Debug)]
enum BenchCommand {
    /// Large batches, as fast as possible.
    Transfers(RunArguments<ThroughputOptions>),
    /// Many clients, each with one transfer at a time.
    Singles(RunArguments<ThroughputOptions>),
    /// Transfers, reservations with their posts and voids, look-ups and statements together.
    Mixed(RunArguments<ThroughputOptions>),
    /// Kill a process under load, and measure how soon another one serves its ledger.
    Restart(RunArguments<TransferOptions>),
    /// Kill the leader of three nodes under load.
    Failover(RunArguments<TransferOptions>),
    /// Disburse microloans, one to each borrower.
    Disburse(RunArguments<LoanOptions>),
    /// Every borrower pays the first instalment when it is due.
    Repay(RunArguments<LoanOptions>),
    /// Close half a month day by day, with a thirtieth of the loans due each day, while transfers run.
    DayEnd(RunArguments<DayEndOptions>),
    /// Post a quarter's interest to every account while transfers run; change the rate before and after.
    Interest(RunArguments<AccountOptions>),
    /// Process a payment file, then another one beside single transfers.
    Batch(RunArguments<PaymentFileOptions>),
    /// A month of a city, scaled by --loans.
    ///
    /// It has a salary day, evenings of shopping, 900,000 loans disbursed a day among 11,679,400 borrowers, day-ends, and with
    /// --replicas 3 a leader killed on salary day.
    Shenzhen(RunArguments<LoanOptions>),
    /// Assign parts of the receivables on 1,000 buyers.
    Receivables(RunArguments<ReceivableOptions>),
    /// Decide loans by a model of 1,200 features and 300 trees, and disburse each in the same call.
    Decisions(RunArguments<SizeOptions>),
    /// Single requests of random customers on a cluster, compared with three nodes and one shard.
    Online(OnlinePlan),
    /// The same load per shard on clusters of --nodes processes, one shard each.
    Scale(scale::ScaleArguments),
    /// The CPU time of disbursements and repayments on 1 shard and on --shards (8), with the same number of nodes.
    Shards {
        #[command(flatten)]
        common: CommonOptions,
        #[command(flatten)]
        loans: LoanOptions,
    },
    /// Years of a microloan bank with a constant open portfolio: memory, throughput and restart time per year.
    Aging(AgingPlan),
    /// Offer a leader three times its capacity.
    Overload(OverloadPlan),
    /// Compare two reports.
    Compare {
        /// A report printed by --json.
        #[arg(value_name = "FIRST.json")]
        first: PathBuf,
        /// The report to compare it with.
        #[arg(value_name = "SECOND.json")]
        second: PathBuf,
        /// Write a self-contained HTML page with charts.
        #[arg(long, value_name = "FILE.html")]
        report: Option<PathBuf>,
    },
    /// Hold the ledger that `restart` kills or reopens.
    #[command(hide = true)]
    RestartProcess,
}

#[derive(Args, Debug)]
struct RunArguments<O: PlanOptions> {
    #[command(flatten)]
    common: CommonOptions,
    #[command(flatten)]
    options: O,
    /// Keep the ledger in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Write a self-contained HTML page with charts.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        BenchCommand::Transfers(options) => options.run(Scenario::Transfers, json),
        BenchCommand::Singles(options) => options.run(Scenario::SingleTransfers, json),
        BenchCommand::Mixed(options) => options.run(Scenario::Mixed, json),
        BenchCommand::Restart(options) => options.run(Scenario::Restart, json),
        BenchCommand::Failover(options) => options.run(Scenario::Failover, json),
        BenchCommand::Disburse(options) => options.run(Scenario::Disburse, json),
        BenchCommand::Repay(options) => options.run(Scenario::Repay, json),
        BenchCommand::DayEnd(options) => options.run(Scenario::DayEnd, json),
        BenchCommand::Interest(options) => options.run(Scenario::InterestPosting, json),
        BenchCommand::Batch(options) => options.run(Scenario::PaymentFile, json),
        BenchCommand::Shenzhen(options) => options.run(Scenario::CityMonth, json),
        BenchCommand::Receivables(options) => options.run(Scenario::Receivables, json),
        BenchCommand::Decisions(options) => options.run(Scenario::LoanDecisions, json),
        BenchCommand::Online(plan) => {
            let program = current_program()?;
            let report = with_progress(|bar| run_online_benchmark(plan, &program, bar))?;
            print_report(&report, report.verified, json)
        }
        BenchCommand::Scale(options) => {
            let (plan, program) = (options.plan(), current_program()?);
            let report = with_progress(|bar| fen_loadgen::scale::run_scale_benchmark(&plan, &program, bar))?;
            let exit = print_report(&report, report.verified, json)?;
            write_html_report(options.report.as_deref(), || report.render_html_page())?;
            Ok(exit)
        }
        BenchCommand::Shards { common, loans } => {
            let mut plan =
                BenchmarkPlan { replicas: 3, shards: 8, ..BenchmarkPlan::for_scenario(Scenario::Repay) };
            common.apply_to(&mut plan);
            loans.apply_to(&mut plan);
            let program = current_program()?;
            let report = with_progress(|bar| scenario::compare_shards(&plan, &program, bar))?;
            print_report(&report, report.verified, json)
        }
        BenchCommand::Aging(plan) => {
            let report = with_progress(|bar| aging::run_aging_benchmark(plan, bar))?;
            print_report(&report, report.verified, json)
        }
        BenchCommand::Overload(plan) => {
            let program = current_program()?;
            let report = with_progress(|bar| overload::run_overload_benchmark(plan, &program, bar))?;
            print_report(&report, report.verified, json)
        }
        BenchCommand::Compare { first, second, report } => compare_reports(first, second, report.as_deref()),
        BenchCommand::RestartProcess => Ok(restart::run_child_process().map(|()| Exit::Success)?),
    }
}

impl<O: PlanOptions> RunArguments<O> {
    fn run(&self, scenario: Scenario, json: bool) -> Result<Exit, Failure> {
        let mut plan = BenchmarkPlan { data_dir: self.data.clone(), ..BenchmarkPlan::for_scenario(scenario) };
        self.common.apply_to(&mut plan);
        self.options.apply_to(&mut plan);
        let addresses = self.options.endpoint().map_or(&[][..], |options| &options.endpoint[..]);
        let certificates = self.options.endpoint().and_then(|options| options.certificates.as_deref());
        let (client, program) = (|| connect(addresses, certificates), current_program()?);
        let cluster = ExternalCluster { addresses, client_factory: &client };
        let environment = RunEnvironment {
            fen_binary: &program,
            external_cluster: (!addresses.is_empty()).then_some(cluster),
        };
        let report = with_progress(|bar| scenario::run_scenario(&plan, environment, bar))?;
        write_html_report(self.report.as_deref(), || html::render_report_page(&report))?;
        print_report(&report, report.verified, json)
    }
}

/// Runs a benchmark with a progress bar for each of its steps.
fn with_progress<T>(benchmark: impl FnOnce(&StepProgress) -> Result<T, LoadError>) -> Result<T, LoadError> {
    let bar = StepProgress::default();
    let result = benchmark(&bar);
    bar.clear_progress_bar();
    result
}

fn print_report(report: &(impl Serialize + Display), is_verified: bool, json: bool) -> Result<Exit, Failure> {
    print_result(json, report, &report.to_string())?;
    Ok(if is_verified { Exit::Success } else { Exit::Rejected })
}

fn write_html_report(path: Option<&Path>, page: impl FnOnce() -> String) -> Result<(), Failure> {
    let Some(path) = path else { return Ok(()) };
    std::fs::write(path, page())
        .map_err(|error| Failure::unreachable(format!("{}: cannot be written: {error}", path.display())))
}

/// Compares two reports side by side.
fn compare_reports(first: &Path, second: &Path, page: Option<&Path>) -> Result<Exit, Failure> {
    let (first, second) = (cost::read_report(first)?, cost::read_report(second)?);
    compare::check_comparable(&first, &second)?;
    write_html_report(page, || html::comparison_page(&first, &second))?;
    print_text(&compare::format_comparison(&first, &second))
}

/// Creates a client for an existing cluster.
fn connect(addresses: &[String], certificates: Option<&Path>) -> Result<Client, LoadError> {
    let reach = ClusterArgs::new(addresses.to_vec(), certificates.map(Path::to_path_buf));
    let options =
        reach.options_for_long_job().map_err(|failure| LoadError::InvalidParameter(failure.to_string()))?;
    Ok(Client::new(addresses, options)?)
}

/// Converts a load generator error to a command failure.
impl From<LoadError> for Failure {
    fn from(error: LoadError) -> Self {
        if let LoadError::InvalidParameter(message) = error {
            Self::usage(message)
        } else {
            Self::unreachable(error.to_string())
        }
    }
}

/// A progress bar for each step of a run.
#[derive(Default)]
struct StepProgress(Mutex<Option<ProgressBar>>);

impl StepProgress {
    fn clear_progress_bar(&self) {
        if let Some(bar) = self.0.lock().take() {
            bar.finish_and_clear();
        }
    }
}

impl ProgressObserver for StepProgress {
    fn step(&self, name: &'static str, total: u64) {
        self.clear_progress_bar();
        *self.0.lock() = Some(progress::items_progress_bar(name, total));
    }

    fn done(&self, count: u64) {
        if let Some(bar) = &*self.0.lock() {
            bar.inc(count);
        }
    }
}
