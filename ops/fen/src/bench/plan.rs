//! The options of the scenarios that make a single run, and the plan that they describe.

use clap::{Args, ValueEnum};
use fen_loadgen::plan::{BalanceRule, LedgerHosting};
use fen_loadgen::scenario::BenchmarkPlan;
use fen_loadgen::scenario::files::GeneratedPaymentFileKind;
use fen_loadgen::workload::{AccountDistribution, IdScheme};
use std::time::Duration;

// The deployment and the load. A doc comment would replace the summary of each scenario.
#[derive(Args, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "each is an independent command-line flag")]
pub(super) struct LoadArguments {
    /// Replicas, each a process on this machine [default: 1; failover and shards 3].
    #[arg(long)]
    replicas: Option<u16>,
    /// Run even a single replica as a server process, reached over TCP.
    #[arg(long)]
    server: bool,
    /// Run servers with mutual TLS, for clients and between nodes.
    #[arg(long)]
    tls: bool,
    /// Give every account an overdraft limit, against which each debit is checked.
    #[arg(long)]
    balance_limits: bool,
    /// With `day-end`: all loans fall due on one day. That day and the one before it are measured.
    #[arg(long)]
    all_due: bool,
    /// Measure for this long instead of for a number of transfers.
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["transfers", "seconds"], value_parser = clap::value_parser!(u64).range(1..=86_400))]
    duration: Option<u64>,
    /// The number of shards, all on the same nodes. To add nodes with the shards, use `fen bench scale`.
    #[arg(long)]
    shards: Option<u32>,
    /// How many accounts [default: 10000; interest 1000000].
    #[arg(long)]
    accounts: Option<u64>,
    /// How many borrowers, each with an account and a loan [default: 1000000; shenzhen 116794, a hundredth of the city].
    #[arg(long)]
    loans: Option<u64>,
    /// How many transfers are measured [default: 10000000; singles 200000, mixed 2000000, receivables 1000000, decisions 20000].
    #[arg(long)]
    transfers: Option<u64>,
    /// Transfers per command [default: 8189; singles and decisions 1, loans and receivables 1024].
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
    /// Send this many commands per second instead of as many as possible. Latency counts from when a command was due.
    #[arg(long)]
    rate: Option<u64>,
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
    #[arg(long, value_name = "PERCENT")]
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
pub(super) enum TransferIdScheme {
    Time,
    Random,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum AccountSelectionMode {
    Uniform,
    Zipf,
}

/// The highest number of clients that get their own connections by default. More could exceed the limits on a
/// node's connections and on open files.
const DEDICATED_CONNECTIONS_MAX: u32 = 256;

impl LoadArguments {
    /// Returns a scenario's default plan with these options applied.
    pub(super) fn apply_to(&self, defaults: BenchmarkPlan) -> BenchmarkPlan {
        let clients = self.clients.unwrap_or(defaults.clients);
        let plan = BenchmarkPlan {
            hosting: match (self.tls, self.server) {
                (true, _) => LedgerHosting::TlsServers,
                (false, true) => LedgerHosting::Servers,
                (false, false) => LedgerHosting::Embedded,
            },
            has_connection_per_client: defaults.has_connection_per_client
                && clients.saturating_mul(self.processes) <= DEDICATED_CONNECTIONS_MAX,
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
            clients,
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
            commands_per_second: self.rate,
            payment_file_kind: match self.kind {
                PaymentFileKind::Csv => GeneratedPaymentFileKind::DisbursementCsv,
                PaymentFileKind::CreditTransfer => GeneratedPaymentFileKind::DisbursementPain001,
                PaymentFileKind::Collection => GeneratedPaymentFileKind::CollectionCsv,
                PaymentFileKind::DirectDebit => GeneratedPaymentFileKind::CollectionPain008,
            },
            duration_max: self.seconds.map(Duration::from_secs),
            seed: self.seed,
            ..defaults
        };
        match self.duration {
            Some(seconds) => plan.with_fixed_duration(Duration::from_secs(seconds)),
            None => plan,
        }
    }
}
