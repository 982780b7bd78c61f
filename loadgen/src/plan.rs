//! The plan of a run: the named scenarios and their default parameters.

use crate::error::{LoadError, LoadResult};
use crate::machine::Machine;
use crate::report::RunReport;
use crate::workload::{AccountDistribution, CrossShardMix, IdScheme, RecordFields, TransferMix, Workload};
use fen_book::agreement::command::AGREEMENT_OPERATIONS_MAX;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_ledger::EVENTS_MAX;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The city's population without local household registration in 2024.
pub(crate) const SHENZHEN_MIGRANT_POPULATION: u64 = 11_679_400;

/// The maximum number of transfers in a run.
const TRANSFERS_MAX: u64 = 100_000_000_000;

/// The type of payment file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileKind {
    /// Loan disbursements, as CSV.
    Csv,
    /// Loan disbursements, as pain.001.001.09.
    CreditTransfer,
    /// Instalment collections, as CSV.
    Collection,
    /// Instalment collections, as pain.008.001.08.
    DirectDebit,
}

impl FileKind {
    /// Returns the name of the file type.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::CreditTransfer => "pain.001",
            Self::Collection => "collection",
            Self::DirectDebit => "pain.008",
        }
    }
}

/// A benchmark scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scenario {
    /// Large batches at maximum throughput.
    Transfers,
    /// Many clients, each sending one transfer at a time.
    Singles,
    /// Concurrent transfers, two-phase transfers, lookups and statements.
    Mixed,
    /// Kills a process under load and reopens its ledger in another.
    Restart,
    /// Disburses loans.
    Disburse,
    /// Borrowers pay an instalment.
    Repay,
    /// Closes business days while transfers run.
    DayEnd,
    /// Processes one payment file, then another concurrently with single transfers.
    Batch,
    /// Posts a quarter's interest to every account while transfers run.
    Interest,
    /// Kills a cluster's leader under load.
    Failover,
    /// Simulates one month of a city's activity.
    Shenzhen,
    /// Assigns parts of receivables between holders.
    Receivables,
    /// Decides and disburses loans, one per call.
    Decisions,
}

impl Scenario {
    /// Returns the name used on the command line and in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Transfers => "transfers",
            Self::Singles => "singles",
            Self::Mixed => "mixed",
            Self::Restart => "restart",
            Self::Disburse => "disburse",
            Self::Repay => "repay",
            Self::DayEnd => "day-end",
            Self::Batch => "batch",
            Self::Interest => "interest",
            Self::Failover => "failover",
            Self::Shenzhen => "shenzhen",
            Self::Receivables => "receivables",
            Self::Decisions => "decisions",
        }
    }

    /// Returns whether the scenario measures the transfers of a [`Workload`].
    pub const fn posts_transfers(self) -> bool {
        matches!(self, Self::Transfers | Self::Singles | Self::Mixed | Self::Restart | Self::Failover)
    }

    /// Returns whether the scenario involves loans.
    pub const fn has_loans(self) -> bool {
        matches!(self, Self::Disburse | Self::Repay | Self::DayEnd | Self::Batch | Self::Shenzhen)
    }
}

/// The processes that hold the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LedgerHosting {
    /// One replica is a library in the client's process. Several are servers.
    Embedded,
    /// Servers, even for one replica.
    Servers,
    /// Servers with mutual TLS, for clients and between nodes.
    TlsServers,
}

/// The constraint on the balances of a transfer workload's accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BalanceRule {
    /// Balances may have any sign and size, as in TigerBeetle's benchmark.
    Unlimited,
    /// Every debit is checked against an overdraft limit, which is too large to be reached.
    OverdraftLimit,
}

/// The parameters of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BenchmarkPlan {
    /// The scenario to run.
    pub scenario: Scenario,
    /// The number of replicas.
    pub replicas: u16,
    /// The processes that hold the ledger.
    pub hosting: LedgerHosting,
    /// Whether each client has its own connection. Otherwise they share four, and small requests are merged.
    pub own_connections: bool,
    /// The contents of the user-data fields and the code.
    pub fields: RecordFields,
    /// In the day-end scenario, whether all loans fall due on one day instead of a thirtieth on each.
    pub all_due: bool,
    /// The constraint on the accounts' balances.
    pub balances: BalanceRule,
    /// The number of shards.
    pub shards: u32,
    /// The number of accounts.
    pub accounts: u64,
    /// The number of loans, in loan scenarios.
    pub loans: u64,
    /// The number of transfers in the measured phase.
    pub transfers: u64,
    /// The number of transfers per command.
    pub batch: u32,
    /// The number of clients per client process.
    pub clients: u32,
    /// The number of client processes. With one, the client threads run in the supervising process.
    pub processes: u32,
    /// The number of commands that each client keeps in flight.
    pub in_flight: u32,
    /// The id generation scheme.
    pub ids: IdScheme,
    /// The distribution from which accounts are selected.
    pub hot: AccountDistribution,
    /// The percentage of cross-shard transfers. If `None`, it follows from the account selection.
    pub cross_shard_percent: Option<u8>,
    /// The percentage of transfers that are rejected for insufficient funds.
    pub rejected_percent: u8,
    /// Commands per second, with latency measured from each command's scheduled time. `None` for as many as
    /// possible.
    pub rate: Option<u64>,
    /// The time limit after which sending stops, even if commands remain.
    pub duration_max: Option<Duration>,
    /// The type of payment file, in the file scenario.
    pub file: FileKind,
    /// The workload seed.
    pub seed: u64,
    /// The data directory, which is retained after the run. `None` uses a temporary directory.
    pub data: Option<PathBuf>,
}

impl BenchmarkPlan {
    /// Returns the default plan for a scenario.
    pub fn for_scenario(scenario: Scenario) -> Self {
        let (transfers, batch, clients, in_flight) = match scenario {
            Scenario::Transfers | Scenario::Restart => (10_000_000, events_per_batch_max(), 4, 4),
            Scenario::Singles => (200_000, 1, 32, 1),
            Scenario::Failover => (100_000, 1, 32, 1),
            Scenario::Mixed => (2_000_000, events_per_batch_max(), 2, 2),
            Scenario::Disburse | Scenario::Repay | Scenario::DayEnd | Scenario::Shenzhen => {
                (0, loan_operations_max(), 2, 4)
            }
            Scenario::Batch => (0, loan_operations_max(), 1, 1),
            Scenario::Receivables => (1_000_000, agreement_operations_max(), 4, 4),
            Scenario::Interest => (0, events_per_batch_max(), 2, 4),
            Scenario::Decisions => (20_000, 1, 8, 1),
        };
        let loans = if scenario == Scenario::Shenzhen {
            SHENZHEN_MIGRANT_POPULATION / 100
        } else if scenario.has_loans() {
            1_000_000
        } else {
            0
        };
        Self {
            scenario,
            replicas: if scenario == Scenario::Failover { 3 } else { 1 },
            hosting: LedgerHosting::Embedded,
            own_connections: scenario.posts_transfers(),
            fields: if scenario.posts_transfers() { RecordFields::Filled } else { RecordFields::Zero },
            all_due: false,
            balances: BalanceRule::Unlimited,
            shards: 1,
            accounts: if scenario == Scenario::Interest { 1_000_000 } else { 10_000 },
            loans,
            transfers,
            batch,
            clients,
            processes: 1,
            in_flight,
            ids: IdScheme::Time,
            hot: AccountDistribution::Uniform,
            cross_shard_percent: None,
            rejected_percent: 0,
            rate: None,
            duration_max: None,
            file: FileKind::Csv,
            seed: 42,
            data: None,
        }
    }

    /// Returns the same plan with a measured phase of fixed duration instead of a fixed number of transfers.
    pub fn with_fixed_duration(self, duration: Duration) -> Self {
        Self { transfers: TRANSFERS_MAX, duration_max: Some(duration), ..self }
    }

    /// Returns the duration of the measured phase, if it is fixed.
    pub(crate) fn fixed_duration(&self) -> Option<Duration> {
        self.duration_max.filter(|_| self.transfers == TRANSFERS_MAX)
    }

    /// Returns whether the ledger runs in the client's process.
    pub fn is_embedded(&self) -> bool {
        self.replicas == 1 && self.hosting == LedgerHosting::Embedded
    }

    /// Returns the number of connections that are each reserved for one client of a client process.
    pub(crate) fn reserved_connections(&self) -> u32 {
        if self.own_connections { self.clients } else { 0 }
    }

    /// Returns the workload to send.
    pub fn workload(&self) -> Workload {
        let kinds = if self.scenario == Scenario::Mixed { TransferMix::TwoPhase } else { TransferMix::Plain };
        let Self { seed, accounts, batch, ids, hot, rejected_percent, shards, .. } = *self;
        let cross_shard =
            self.cross_shard_percent.filter(|_| shards > 1).map(|percent| CrossShardMix { shards, percent });
        Workload {
            seed,
            accounts,
            batch,
            ids,
            hot,
            kinds,
            base: self.account_number_offset(),
            crossing: cross_shard,
            refused_percent: rejected_percent,
            fields: self.fields,
        }
    }

    /// Returns the offset of the account numbers, so that runs with different seeds on one cluster do not
    /// collide.
    pub fn account_number_offset(&self) -> u64 {
        (self.seed & 0xf_ffff) << 40
    }

    /// Returns the number of batches in the measured phase.
    pub fn batch_count(&self) -> u64 {
        self.transfers.div_ceil(u64::from(self.batch))
    }

    /// Returns the number of warm-up batches: a tenth of the measured ones, capped at 500,000 transfers.
    pub(crate) fn warm_up_batches(&self) -> u64 {
        (self.batch_count() / 10).min(500_000 / u64::from(self.batch))
    }

    /// Validates that every parameter is in range.
    ///
    /// # Errors
    /// Returns [`LoadError::Parameter`] naming the parameter that is out of range.
    pub fn validate(&self) -> LoadResult<()> {
        let invalid = |message: String| Err(LoadError::Parameter(message));
        let has_loans = self.scenario.has_loans();
        let (batch, item_name) = if self.scenario == Scenario::Decisions {
            (1, "decision")
        } else if self.scenario == Scenario::Receivables {
            (agreement_operations_max(), "receivable operations")
        } else if has_loans {
            (loan_operations_max(), "loan operations")
        } else {
            (events_per_batch_max(), "transfers")
        };
        if self.batch == 0 || self.batch > batch {
            return invalid(format!("--batch {}: must be 1 to {batch} {item_name} per command", self.batch));
        }
        if has_loans && self.loans < 30 {
            return invalid(format!(
                "--loans {}: must be at least 30, one for each of 30 due days",
                self.loans
            ));
        }
        if self.loans > 1_000_000_000 {
            return invalid(format!("--loans {}: must be at most 1,000,000,000", self.loans));
        }
        if !(2..=100_000_000).contains(&self.accounts) {
            return invalid(format!("--accounts {}: must be 2 to 100,000,000", self.accounts));
        }
        let generates_own_load = has_loans || self.scenario == Scenario::Interest;
        if (self.transfers == 0 && !generates_own_load) || self.transfers > TRANSFERS_MAX {
            return invalid(format!("--transfers {}: must be 1 to 100,000,000,000", self.transfers));
        }
        if self.rejected_percent > 100 || self.cross_shard_percent.is_some_and(|percent| percent > 100) {
            return invalid("--rejected and --cross-shard must be percentages from 0 to 100".to_owned());
        }
        if !(1..=1_024).contains(&self.clients) || !(1..=64).contains(&self.in_flight) {
            return invalid("--clients must be 1 to 1,024, and --in-flight 1 to 64".to_owned());
        }
        if self.scenario == Scenario::Receivables && (!self.batch.is_multiple_of(2) || self.accounts < 30) {
            return invalid(
                "receivables are assigned in pairs: --batch must be even, and --accounts at least 30"
                    .to_owned(),
            );
        }
        if self.scenario == Scenario::Decisions && self.in_flight != 1 {
            return invalid(
                "in the decisions scenario each client waits for every response: omit --in-flight".to_owned(),
            );
        }
        if self.all_due && self.scenario != Scenario::DayEnd {
            return invalid("--all-due applies only to day-end".to_owned());
        }
        self.validate_cluster_parameters()?;
        if self.rate.is_some_and(|rate| !(1..=10_000_000).contains(&rate)) {
            return invalid("--rate must be 1 to 10,000,000 commands per second".to_owned());
        }
        if self.seed == 0 {
            return invalid("--seed must not be 0".to_owned());
        }
        Ok(())
    }

    fn validate_cluster_parameters(&self) -> LoadResult<()> {
        let invalid = |message: &str| Err(LoadError::Parameter(message.to_owned()));
        if ![1, 3, 5].contains(&self.replicas) {
            return invalid("--replicas must be 1, 3 or 5");
        }
        if !(1..=64).contains(&self.shards) {
            return invalid("--shards must be 1 to 64");
        }
        if (self.is_embedded() && self.shards > 1)
            || (self.replicas == 1 && self.scenario == Scenario::Failover)
        {
            return invalid("shards and failover require a cluster: pass --replicas 3");
        }
        if self.cross_shard_percent.is_some_and(|percent| percent > 0) && self.shards < 2 {
            return invalid("--cross-shard requires at least two shards: pass --replicas 3 --shards 2");
        }
        if !(1..=64).contains(&self.processes) {
            return invalid("--processes must be 1 to 64");
        }
        let is_transfer_scenario =
            matches!(self.scenario, Scenario::Transfers | Scenario::Singles | Scenario::Mixed);
        if self.fixed_duration().is_some() && !is_transfer_scenario {
            return invalid("--duration applies only to transfers, singles, mixed and scale");
        }
        if self.balances == BalanceRule::OverdraftLimit && !is_transfer_scenario {
            return invalid("--balance-limits applies only to transfers, singles and mixed");
        }
        if self.processes > 1 && !is_transfer_scenario {
            return invalid(
                "multiple client processes are supported only for transfers, singles and mixed: omit \
                 --processes",
            );
        }
        Ok(())
    }

    /// Returns a report with the parameters and the machine filled in, but no results.
    pub(crate) fn initial_report(&self, data_dir: &Path) -> RunReport {
        let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        RunReport {
            scenario: self.scenario.name().to_owned(),
            commit: crate::commit().to_owned(),
            build: crate::build_profile().to_owned(),
            began: started.as_secs(),
            seed: self.seed,
            replicas: u32::from(self.replicas),
            shards: self.shards,
            accounts: self.accounts,
            loans: self.loans,
            clients: self.clients,
            processes: self.processes,
            crossing_percent: self.cross_shard_percent,
            refused_percent: self.rejected_percent,
            batch: self.batch,
            under_way: self.in_flight,
            rate: self.rate,
            ids: self.ids.name().to_owned(),
            hot: self.hot.name().to_owned(),
            filled_fields: self.fields == RecordFields::Filled,
            all_due: self.all_due,
            machine: Machine::detect(data_dir),
            ..RunReport::default()
        }
    }
}

pub(crate) fn events_per_batch_max() -> u32 {
    u32::try_from(EVENTS_MAX).unwrap_or(u32::MAX)
}

fn agreement_operations_max() -> u32 {
    u32::try_from(AGREEMENT_OPERATIONS_MAX).unwrap_or(u32::MAX)
}

fn loan_operations_max() -> u32 {
    u32::try_from(LOAN_OPERATIONS_MAX).unwrap_or(u32::MAX)
}
