//! `fen bench`: the command-line interface to the load generator's scenarios, which are implemented in
//! `fen-loadgen`.
//!
//! **Invariants.** Throughput is printed only if the ledger holds exactly what was acknowledged; otherwise
//! the exit code is 1. Missing prerequisites are reported before anything runs.

mod aging;
mod overload;
mod scale;
mod shards;

use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, print_stdout};
use crate::progress;
use clap::{Args, ValueEnum};
use fen_api::Client;
use fen_loadgen::clients::ClientTask;
use fen_loadgen::deployment::{ExternalCluster, RunEnvironment};
use fen_loadgen::plan::{BalanceRule, LedgerHosting};
use fen_loadgen::scenario::files::GeneratedPaymentFileKind;
use fen_loadgen::scenario::restart::{self, RestartRole};
use fen_loadgen::scenario::{self, BenchmarkPlan, Scenario};
use fen_loadgen::workload::{AccountDistribution, IdScheme, RecordFields};
use fen_loadgen::{LoadError, ProgressObserver, RunReport, clients, compare, html};
use indicatif::ProgressBar;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The highest number of clients that get their own connections by default. More could exceed the limits on a
/// node's connections and on open files.
const DEDICATED_CONNECTIONS_MAX: u32 = 256;

/// Run a load test: measure a ledger, then verify its contents.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen bench transfers --accounts 1000000 --report transfers.html
  fen bench transfers --server --duration 30 --in-flight 1
  fen bench scale --nodes 3,6,12,24 --workload loans --report scale.html
  fen bench singles --clients 32 --replicas 3
  fen bench restart --transfers 10000000 --json
  fen bench transfers --replicas 3 --shards 4 --cross-shard 10 --processes 2
  fen bench day-end --loans 1000000
  fen bench aging --years 5 --loans 200000
  fen bench interest --accounts 1000000
  fen bench decisions --replicas 3
  fen bench batch --kind pain.001 --replicas 3
  fen bench shenzhen --loans 116794 --replicas 3 --report city.html
  fen bench compare before.json after.json --report both.html

transfers    large batches, as fast as possible
singles      many clients, each with one transfer at a time
mixed        transfers, reservations with their posts and voids, look-ups and statements together
restart      kill a process under load, and measure how soon another one serves its ledger
disburse     disburse microloans, one to each borrower
repay        every borrower pays the first instalment when it is due
day-end      close half a month day by day, with a thirtieth of the loans due each day, while transfers run
interest     post a quarter's interest to every account while transfers run; change the rate before and after
batch        process a payment file, then another one beside single transfers
failover     kill the leader of three nodes under load
shenzhen     a month of a city: a salary day, evenings of shopping, 900,000 loans disbursed a day among 11,679,400
             borrowers, day-ends, and with --replicas 3 a leader killed on salary day; scaled by --loans
receivables  assign parts of the receivables on 1,000 buyers
decisions    decide loans by a model of 1,200 features and 300 trees, and disburse each in the same call
scale        the same load per shard on clusters of --nodes processes, one shard each; --accounts and --rate
             are per shard, and --duration is the time spent at each rate
shards       the CPU time of disbursements and repayments on 1 shard and on --shards (8), with the same number of nodes
overload     offer a leader three times its capacity, in commands of --batch transfers (100), for --duration (10)
aging        years of a microloan bank with a constant open portfolio: memory, throughput and restart time per year
compare      compare two reports

With one replica the ledger runs in this process, unless --server is given; with more, each node is a process on this machine. The ledger
is durable, in a temporary directory that is deleted afterwards unless --data names one.
Exit codes: 0 the ledger holds exactly what was acknowledged, 1 it does not, and no results are printed.")]
#[allow(clippy::struct_excessive_bools, reason = "each is an independent command-line flag")]
pub(crate) struct Arguments {
    /// The workload.
    #[arg(value_enum)]
    scenario: ScenarioName,
    /// With `compare`: two reports printed by --json.
    #[arg(value_name = "REPORT.json", num_args = 0..=2)]
    reports: Vec<PathBuf>,
    /// Replicas, each a process on this machine [default: 1; failover and shards 3].
    #[arg(long)]
    replicas: Option<u16>,
    /// Run even a single replica as a server process, reached over TCP.
    #[arg(long, conflicts_with = "endpoint")]
    server: bool,
    /// Run servers with mutual TLS, for clients and between nodes.
    #[arg(long, conflicts_with = "endpoint")]
    tls: bool,
    /// Give every account an overdraft limit, against which each debit is checked.
    #[arg(long)]
    balance_limits: bool,
    /// The user-data fields and the code of transfers [default: filled].
    #[arg(long, value_enum)]
    fields: Option<TransferFieldsMode>,
    /// The clients' connections to servers [default: own; shared with more than 256 clients].
    #[arg(long, value_enum)]
    connections: Option<ConnectionSharing>,
    /// With `day-end`: all loans fall due on one day. That day and the one before it are measured.
    #[arg(long)]
    all_due: bool,
    /// With `aging`: how many years [default: 5].
    #[arg(long)]
    years: Option<u32>,
    /// Measure for this long instead of for a number of transfers [default for scale: 24].
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["transfers", "seconds"], value_parser = clap::value_parser!(u64).range(1..=86_400))]
    duration: Option<u64>,
    /// The number of shards, all on the same nodes. To add nodes with the shards, use the `scale` workload.
    #[arg(long)]
    shards: Option<u32>,
    /// How many accounts [default: 10000; interest 1000000].
    #[arg(long)]
    accounts: Option<u64>,
    /// How many borrowers, each with an account and a loan [default: 1000000; shenzhen 116794, a hundredth of the city; aging 200000, or 2000 in a debug build].
    #[arg(long)]
    loans: Option<u64>,
    /// How many transfers are measured [default: 10000000; singles 200000, mixed 2000000, receivables 1000000, decisions 20000].
    #[arg(long)]
    transfers: Option<u64>,
    /// Transfers per command [default: 8189; singles and decisions 1, loans and receivables 1024, scale 1000].
    #[arg(long)]
    batch: Option<u32>,
    /// Clients per client process [default: 4; singles 32, decisions 8, mixed 2].
    #[arg(long)]
    clients: Option<u32>,
    /// Client processes. With one, clients are threads of this process.
    #[arg(long, default_value_t = 1)]
    processes: u32,
    /// Commands that each client has in flight [default: 4; singles and decisions 1, mixed 2].
    #[arg(long)]
    in_flight: Option<u32>,
    /// Send this many commands per second instead of as many as possible. Latency counts from when a command was due. With `scale`: per shard, and it may be a fraction.
    #[arg(long)]
    rate: Option<f64>,
    /// With `batch`: the kind of payment file.
    #[arg(long, value_enum, default_value = "csv")]
    kind: PaymentFileKind,
    /// Transfer ids: rising with time, or random.
    #[arg(long, value_enum, default_value = "time")]
    ids: TransferIdScheme,
    /// How accounts are chosen: evenly, or some far more often than others.
    #[arg(long, value_enum, default_value = "uniform")]
    hot: AccountSelectionMode,
    /// The percentage of transfers between two shards [default: as accounts are chosen].
    #[arg(long, value_name = "PERCENT", conflicts_with = "endpoint")]
    cross_shard: Option<u8>,
    /// The percentage of transfers that are rejected for lack of funds.
    #[arg(long, value_name = "PERCENT", default_value_t = 0)]
    rejected: u8,
    /// Stop sending after this many seconds.
    #[arg(long)]
    seconds: Option<u64>,
    /// The workload's random seed: the same seed sends the same transfers.
    #[arg(long, default_value_t = 42)]
    seed: u64,
    /// Test a running cluster, by its nodes' client addresses. The test's transfers remain in the ledger; use another --seed for each test.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', conflicts_with_all = ["replicas", "shards", "data"])]
    endpoint: Vec<String>,
    /// With --endpoint: the directory with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR", requires = "endpoint")]
    certificates: Option<PathBuf>,
    /// Keep the ledger in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Write a self-contained HTML page with charts.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Run as one process of a multi-process scenario.
    #[arg(long, value_enum, hide = true)]
    part: Option<BenchProcessRole>,
    #[command(flatten)]
    scale: scale::ScaleArgs,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum TransferFieldsMode {
    /// Random values, as in TigerBeetle's benchmark.
    Filled,
    /// Zero user data and a constant code: the cheapest case.
    Zero,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum ConnectionSharing {
    /// One connection for each client.
    Own,
    /// Four connections for all clients, whose small requests are merged.
    Shared,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum ScenarioName {
    Transfers,
    Singles,
    Mixed,
    Restart,
    Disburse,
    Repay,
    DayEnd,
    Interest,
    Batch,
    Failover,
    Shenzhen,
    Receivables,
    Decisions,
    Scale,
    Shards,
    Aging,
    Overload,
    Compare,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum PaymentFileKind {
    /// Loan disbursements, as CSV.
    Csv,
    /// Loan disbursements, as pain.001.
    #[value(name = "pain.001")]
    CreditTransfer,
    /// Collection of first instalments, as CSV.
    Collection,
    /// Collection of first instalments, as pain.008.
    #[value(name = "pain.008")]
    DirectDebit,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum TransferIdScheme {
    Time,
    Random,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum AccountSelectionMode {
    Uniform,
    Zipf,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum BenchProcessRole {
    Load,
    Reopen,
    Client,
}

impl Arguments {
    fn selected_scenario(&self) -> Result<Scenario, Failure> {
        match self.scenario {
            ScenarioName::Transfers => Ok(Scenario::Transfers),
            ScenarioName::Singles => Ok(Scenario::SingleTransfers),
            ScenarioName::Mixed => Ok(Scenario::Mixed),
            ScenarioName::Restart => Ok(Scenario::Restart),
            ScenarioName::Disburse => Ok(Scenario::Disburse),
            ScenarioName::Repay | ScenarioName::Shards => Ok(Scenario::Repay),
            ScenarioName::DayEnd => Ok(Scenario::DayEnd),
            ScenarioName::Interest => Ok(Scenario::InterestPosting),
            ScenarioName::Batch => Ok(Scenario::PaymentFile),
            ScenarioName::Failover => Ok(Scenario::Failover),
            ScenarioName::Shenzhen => Ok(Scenario::CityMonth),
            ScenarioName::Receivables => Ok(Scenario::Receivables),
            ScenarioName::Decisions => Ok(Scenario::LoanDecisions),
            ScenarioName::Scale | ScenarioName::Aging | ScenarioName::Overload | ScenarioName::Compare => {
                Err(Failure::usage("not a single-run scenario"))
            }
        }
    }

    fn build_plan(&self) -> Result<BenchmarkPlan, Failure> {
        let mut defaults = BenchmarkPlan::for_scenario(self.selected_scenario()?);
        if self.scenario == ScenarioName::Shards {
            (defaults.replicas, defaults.shards) = (3, 8);
        }
        if self.scale != scale::ScaleArgs::default() {
            let options = "--nodes, --workload, --method, --quota, --cap, --p99-ms and --priority";
            return Err(Failure::usage(format!("{options} apply only to `scale`")));
        }
        if (self.fields.is_some() || self.connections.is_some()) && !defaults.scenario.posts_transfers() {
            return Err(Failure::usage(
                "--fields and --connections apply only to transfers, singles, mixed, restart and failover",
            ));
        }
        let rate = self.rate.map(|rate| rate.to_string().parse::<u64>()).transpose();
        let rate =
            rate.map_err(|_| Failure::usage("--rate must be a positive whole number, except with `scale`"))?;
        let all_clients = self.clients.unwrap_or(defaults.clients).saturating_mul(self.processes);
        let plan = BenchmarkPlan {
            hosting: match (self.tls, self.server) {
                (true, _) => LedgerHosting::TlsServers,
                (false, true) => LedgerHosting::Servers,
                (false, false) => LedgerHosting::Embedded,
            },
            has_connection_per_client: self.connections.map_or(
                defaults.has_connection_per_client && all_clients <= DEDICATED_CONNECTIONS_MAX,
                |name| name == ConnectionSharing::Own,
            ),
            record_fields: if self.fields == Some(TransferFieldsMode::Zero) {
                RecordFields::Zero
            } else {
                defaults.record_fields
            },
            all_loans_due_same_day: self.all_due,
            balance_rule: if self.balance_limits {
                BalanceRule::OverdraftLimit
            } else {
                BalanceRule::Unlimited
            },
            replicas: self.replicas.unwrap_or(defaults.replicas),
            shards: self.shards.unwrap_or(defaults.shards),
            accounts: self.accounts.unwrap_or(defaults.accounts),
            loans: self.loans.unwrap_or(defaults.loans),
            transfers: self.transfers.unwrap_or(defaults.transfers),
            batch_size: self.batch.unwrap_or(defaults.batch_size),
            clients: self.clients.unwrap_or(defaults.clients),
            in_flight: self.in_flight.unwrap_or(defaults.in_flight),
            id_scheme: match self.ids {
                TransferIdScheme::Time => IdScheme::Time,
                TransferIdScheme::Random => IdScheme::Random,
            },
            account_distribution: match self.hot {
                AccountSelectionMode::Uniform => AccountDistribution::Uniform,
                AccountSelectionMode::Zipf => AccountDistribution::Zipf,
            },
            client_processes: self.processes,
            cross_shard_percent: self.cross_shard,
            rejected_percent: self.rejected,
            commands_per_second: rate,
            payment_file_kind: match self.kind {
                PaymentFileKind::Csv => GeneratedPaymentFileKind::DisbursementCsv,
                PaymentFileKind::CreditTransfer => GeneratedPaymentFileKind::DisbursementPain001,
                PaymentFileKind::Collection => GeneratedPaymentFileKind::CollectionCsv,
                PaymentFileKind::DirectDebit => GeneratedPaymentFileKind::CollectionPain008,
            },
            duration_max: self.seconds.map(Duration::from_secs),
            seed: self.seed,
            data_dir: self.data.clone(),
            ..defaults
        };
        let plan = match self.duration {
            Some(seconds) => plan.with_fixed_duration(Duration::from_secs(seconds)),
            None => plan,
        };
        plan.validate().map_err(|error| load_error_to_failure(&error))?;
        Ok(plan)
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    if arguments.scenario == ScenarioName::Compare {
        return compare_two_reports(arguments);
    }
    if let Some(path) = arguments.reports.first() {
        return Err(Failure::usage(format!("{}: only `compare` reads reports", path.display()))
            .with_help("fen bench compare FIRST.json SECOND.json"));
    }
    if arguments.part == Some(BenchProcessRole::Client) {
        return clients::run_client_process(&connect_for_task)
            .map(|()| Exit::Success)
            .map_err(|error| load_error_to_failure(&error));
    }
    if arguments.scenario == ScenarioName::Aging {
        return aging::run(arguments, json);
    }
    if arguments.years.is_some() {
        return Err(Failure::usage("--years applies only to `aging`"));
    }
    let program = std::env::current_exe()
        .map_err(|error| Failure::unreachable(format!("cannot locate this executable: {error}")))?;
    if arguments.scenario == ScenarioName::Scale {
        return scale::run(arguments, &program, json);
    }
    if arguments.scenario == ScenarioName::Overload {
        return overload::run(arguments, &program, json);
    }
    if arguments.scenario == ScenarioName::Shards {
        return shards::run(arguments, &program, json);
    }
    let plan = arguments.build_plan()?;
    if let (Some(part), Some(data)) = (arguments.part, &arguments.data) {
        let part = if part == BenchProcessRole::Load { RestartRole::SendLoad } else { RestartRole::Reopen };
        return restart::run_child_process_role(part, &plan, data)
            .map(|()| Exit::Success)
            .map_err(|error| load_error_to_failure(&error));
    }
    let bar = StepProgress::default();
    let certificates = arguments.certificates.as_deref();
    let client = || connect(&arguments.endpoint, certificates);
    let external_cluster =
        ExternalCluster { addresses: &arguments.endpoint, certificates, client_factory: &client };
    let external_cluster = (!arguments.endpoint.is_empty()).then_some(external_cluster);
    let report =
        scenario::run_scenario(&plan, RunEnvironment { fen_binary: &program, external_cluster }, &bar);
    bar.clear_progress_bar();
    let report = report.map_err(|error| load_error_to_failure(&error))?;
    write_html_report(arguments.report.as_deref(), || html::render_report_page(&report))?;
    print_stdout(&format_report(&report, json)?)?;
    Ok(if report.verified { Exit::Success } else { Exit::Rejected })
}

fn write_html_report(path: Option<&Path>, page: impl FnOnce() -> String) -> Result<(), Failure> {
    let Some(path) = path else { return Ok(()) };
    std::fs::write(path, page())
        .map_err(|error| Failure::unreachable(format!("{}: cannot be written: {error}", path.display())))
}

/// Compares two reports side by side.
fn compare_two_reports(arguments: &Arguments) -> Result<Exit, Failure> {
    let [first, second] = &arguments.reports[..] else {
        return Err(Failure::usage("`compare` takes two reports").with_help(
            "fen bench transfers --json > before.json; fen bench compare before.json after.json",
        ));
    };
    let read = |path: &Path| compare::read_run_report(path).map_err(|error| load_error_to_failure(&error));
    let (first, second) = (read(first)?, read(second)?);
    compare::check_comparable(&first, &second).map_err(|error| load_error_to_failure(&error))?;
    write_html_report(arguments.report.as_deref(), || html::comparison_page(&first, &second))?;
    print_stdout(&compare::format_comparison(&first, &second))?;
    Ok(Exit::Success)
}

fn format_report(report: &RunReport, json: bool) -> Result<String, Failure> {
    if !json {
        return Ok(report.to_string());
    }
    let line = report
        .to_json()
        .map_err(|error| Failure::rejected(format!("cannot serialize the report as JSON: {error}")))?;
    Ok(line + "\n")
}

/// Creates a client for an existing cluster.
fn connect(addresses: &[String], certificates: Option<&Path>) -> Result<Client, LoadError> {
    let reach = ClusterArgs::new(addresses.to_vec(), certificates.map(Path::to_path_buf));
    let options =
        reach.options_for_long_job().map_err(|failure| LoadError::InvalidParameter(failure.to_string()))?;
    Ok(Client::new(addresses, options)?)
}

fn connect_for_task(task: &ClientTask) -> Result<Client, LoadError> {
    connect(&task.addresses, task.certificates.as_deref())
}

/// Converts a load generator error to a command failure.
pub(crate) fn load_error_to_failure(error: &LoadError) -> Failure {
    match error {
        LoadError::InvalidParameter(message) => Failure::usage(message.clone()),
        LoadError::Ledger(_)
        | LoadError::Client(_)
        | LoadError::Connection(_)
        | LoadError::ClusterStartup(_)
        | LoadError::DataDir { .. }
        | LoadError::ChildProcess(_)
        | LoadError::AccountCreation(_)
        | LoadError::File { .. } => Failure::unreachable(error.to_string()),
    }
}

/// A progress bar for each step of a run.
#[derive(Default)]
struct StepProgress(Mutex<Option<ProgressBar>>);

impl StepProgress {
    fn lock_progress_bar(&self) -> MutexGuard<'_, Option<ProgressBar>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn clear_progress_bar(&self) {
        if let Some(bar) = self.lock_progress_bar().take() {
            bar.finish_and_clear();
        }
    }
}

impl ProgressObserver for StepProgress {
    fn step(&self, name: &'static str, total: u64) {
        self.clear_progress_bar();
        *self.lock_progress_bar() = Some(progress::items_progress_bar(name, total));
    }

    fn done(&self, count: u64) {
        if let Some(bar) = &*self.lock_progress_bar() {
            bar.inc(count);
        }
    }
}
