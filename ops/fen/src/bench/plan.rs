//! The options of the scenarios that make a single run, in groups. A scenario accepts only the groups that it uses.
//!
//! The groups have no doc comments, because one would replace the summary of the scenario.

use clap::{Args, ValueEnum};
use fen_loadgen::plan::{BalanceRule, LedgerHosting};
use fen_loadgen::scenario::BenchmarkPlan;
use fen_loadgen::scenario::files::GeneratedPaymentFileKind;
use fen_loadgen::workload::{AccountDistribution, IdScheme, RecordFields};
use std::path::PathBuf;
use std::time::Duration;

/// The highest number of clients that get their own connections by default. More could exceed the limits on a
/// node's connections and on open files.
const DEDICATED_CONNECTIONS_MAX: u32 = 256;

/// A group of options.
pub(super) trait PlanOptions: Args {
    /// Replaces the scenario's defaults with the options that were given.
    fn apply_to(&self, plan: &mut BenchmarkPlan);

    /// Returns the options that name an existing cluster, if the group has them.
    fn endpoint(&self) -> Option<&EndpointOptions> {
        None
    }
}

// The deployment and the clients of every scenario.
#[derive(Args, Debug)]
pub(super) struct CommonOptions {
    /// Replicas, each a process on this machine [default: 1; failover and shards 3].
    #[arg(long)]
    replicas: Option<u16>,
    /// Run even a single replica as a server process, reached over TCP.
    #[arg(long)]
    server: bool,
    /// Run servers with mutual TLS, for clients and between nodes.
    #[arg(long)]
    tls: bool,
    /// The number of shards, all on the same nodes. To add nodes with the shards, use `fen bench scale`.
    #[arg(long)]
    shards: Option<u32>,
    /// The percentage of transfers between two shards [default: as accounts are chosen].
    #[arg(long, value_name = "PERCENT")]
    cross_shard: Option<u8>,
    /// Transfers per command [default: 8189; singles and decisions 1, loans and receivables 1024].
    #[arg(long)]
    batch: Option<u32>,
    /// Concurrent clients [default: 4; singles 32, decisions 8, mixed 2].
    #[arg(long)]
    clients: Option<u32>,
    /// Commands that each client has in flight [default: 4; singles and decisions 1, mixed 2].
    #[arg(long)]
    in_flight: Option<u32>,
    /// Send this many commands per second instead of as many as possible. Latency counts from when a command was due.
    #[arg(long)]
    rate: Option<u64>,
    /// Stop sending after this many seconds.
    #[arg(long)]
    seconds: Option<u64>,
    /// The workload's random seed: the same seed sends the same transfers.
    #[arg(long, default_value_t = 42)]
    seed: u64,
}

impl PlanOptions for CommonOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        plan.hosting = match (self.tls, self.server) {
            (true, _) => LedgerHosting::TlsServers,
            (false, true) => LedgerHosting::Servers,
            (false, false) => LedgerHosting::Embedded,
        };
        plan.replicas = self.replicas.unwrap_or(plan.replicas);
        plan.shards = self.shards.unwrap_or(plan.shards);
        plan.cross_shard_percent = self.cross_shard;
        plan.batch_size = self.batch.unwrap_or(plan.batch_size);
        plan.clients = self.clients.unwrap_or(plan.clients);
        plan.in_flight = self.in_flight.unwrap_or(plan.in_flight);
        plan.commands_per_second = self.rate;
        plan.duration_max = self.seconds.map(Duration::from_secs);
        plan.seed = self.seed;
    }
}

#[derive(Args, Debug)]
pub(super) struct EndpointOptions {
    /// Test a running cluster, by its nodes' client addresses. The test's transfers remain in the ledger; use another --seed for each test.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["replicas", "shards", "data", "server", "tls", "cross_shard"])]
    pub(super) endpoint: Vec<String>,
    /// With --endpoint: the directory with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR", requires = "endpoint")]
    pub(super) certificates: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(super) struct AccountOptions {
    /// How many accounts [default: 10000; interest 1000000].
    #[arg(long)]
    accounts: Option<u64>,
}

impl PlanOptions for AccountOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        plan.accounts = self.accounts.unwrap_or(plan.accounts);
    }
}

#[derive(Args, Debug)]
pub(super) struct SizeOptions {
    #[command(flatten)]
    accounts: AccountOptions,
    /// How many transfers are measured [default: 10000000; singles 200000, mixed 2000000, receivables 1000000, decisions 20000].
    #[arg(long)]
    transfers: Option<u64>,
}

impl PlanOptions for SizeOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.accounts.apply_to(plan);
        plan.transfers = self.transfers.unwrap_or(plan.transfers);
    }
}

#[derive(Args, Debug)]
pub(super) struct ReceivableOptions {
    #[command(flatten)]
    size: SizeOptions,
    #[command(flatten)]
    endpoint: EndpointOptions,
}

impl PlanOptions for ReceivableOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.size.apply_to(plan);
    }

    fn endpoint(&self) -> Option<&EndpointOptions> {
        Some(&self.endpoint)
    }
}

// The transfers that clients send.
#[derive(Args, Debug)]
pub(super) struct TransferOptions {
    #[command(flatten)]
    size: SizeOptions,
    /// Transfer ids: rising with time, or random.
    #[arg(long, value_enum, default_value = "time")]
    ids: IdScheme,
    /// How accounts are chosen: evenly, or some far more often than others.
    #[arg(long, value_enum, default_value = "uniform")]
    hot: AccountDistribution,
    /// The percentage of transfers that are rejected for lack of funds.
    #[arg(long, value_name = "PERCENT", default_value_t = 0)]
    rejected: u8,
    /// The user-data fields and the code of transfers.
    #[arg(long, value_enum, default_value = "filled")]
    fields: RecordFields,
    /// The clients' connections to servers [default: own; shared with more than 256 clients].
    #[arg(long, value_enum)]
    connections: Option<ConnectionSharing>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum ConnectionSharing {
    /// One connection for each client.
    Own,
    /// Four connections for all clients, whose small requests are merged.
    Shared,
}

impl PlanOptions for TransferOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.size.apply_to(plan);
        plan.id_scheme = self.ids;
        plan.account_distribution = self.hot;
        plan.rejected_percent = self.rejected;
        plan.record_fields = self.fields;
        plan.has_connection_per_client = match self.connections {
            Some(sharing) => sharing == ConnectionSharing::Own,
            None => plan.clients <= DEDICATED_CONNECTIONS_MAX,
        };
    }
}

// Transfers in a run that kills no process.
#[derive(Args, Debug)]
pub(super) struct ThroughputOptions {
    #[command(flatten)]
    load: TransferOptions,
    /// Measure for this long instead of for a number of transfers.
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["transfers", "seconds"], value_parser = clap::value_parser!(u64).range(1..=86_400))]
    duration: Option<u64>,
    /// Give every account an overdraft limit, against which each debit is checked.
    #[arg(long)]
    balance_limits: bool,
    #[command(flatten)]
    endpoint: EndpointOptions,
}

impl PlanOptions for ThroughputOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.load.apply_to(plan);
        if self.balance_limits {
            plan.balance_rule = BalanceRule::OverdraftLimit;
        }
        if let Some(seconds) = self.duration {
            *plan = plan.clone().with_fixed_duration(Duration::from_secs(seconds));
        }
    }

    fn endpoint(&self) -> Option<&EndpointOptions> {
        Some(&self.endpoint)
    }
}

#[derive(Args, Debug)]
pub(super) struct LoanOptions {
    /// How many borrowers, each with an account and a loan [default: 1000000; shenzhen 116794, a hundredth of the city].
    #[arg(long)]
    loans: Option<u64>,
}

impl PlanOptions for LoanOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        plan.loans = self.loans.unwrap_or(plan.loans);
    }
}

#[derive(Args, Debug)]
pub(super) struct DayEndOptions {
    #[command(flatten)]
    loans: LoanOptions,
    /// All loans fall due on one day. That day and the one before it are measured.
    #[arg(long)]
    all_due: bool,
}

impl PlanOptions for DayEndOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.loans.apply_to(plan);
        plan.all_loans_due_same_day = self.all_due;
    }
}

#[derive(Args, Debug)]
pub(super) struct PaymentFileOptions {
    #[command(flatten)]
    loans: LoanOptions,
    /// The kind of payment file.
    #[arg(long, value_enum, default_value = "csv")]
    kind: GeneratedPaymentFileKind,
}

impl PlanOptions for PaymentFileOptions {
    fn apply_to(&self, plan: &mut BenchmarkPlan) {
        self.loans.apply_to(plan);
        plan.payment_file_kind = self.kind;
    }
}
