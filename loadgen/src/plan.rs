//! The plan of a run: the named scenarios and their default parameters.

use crate::drive::LoadConfig;
use crate::error::{LoadError, LoadResult};
use crate::machine::Machine;
use crate::report::RunReport;
use crate::stream::CommandStream;
use crate::workload::{AccountDistribution, CrossShardMix, IdScheme, RecordFields, TransferMix, Workload};
use clap::ValueEnum;
use fen_book::agreement::command::AGREEMENT_OPERATIONS_MAX;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_ledger::EVENTS_MAX;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The number of people who lived in Shenzhen without local household registration in 2024.
pub(crate) const SHENZHEN_MIGRANT_POPULATION: u64 = 11_679_400;

/// The maximum number of transfers in a run.
const TRANSFERS_MAX: u64 = 100_000_000_000;

/// The contents and format of the file that the payment file scenario generates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize, Deserialize)]
pub enum GeneratedPaymentFileKind {
    /// Loan disbursements, as CSV.
    #[value(name = "csv")]
    DisbursementCsv,
    /// Loan disbursements, as pain.001.001.09.
    #[value(name = "pain.001")]
    DisbursementPain001,
    /// Instalment collections, as CSV.
    #[value(name = "collection")]
    CollectionCsv,
    /// Instalment collections, as pain.008.001.08.
    #[value(name = "pain.008")]
    CollectionPain008,
}

fen_terms::named! {
    /// A benchmark scenario.
    #[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
    pub enum Scenario {
        /// Large batches of transfers at maximum throughput.
        Transfers = "transfers",
        /// Many clients, each sending one transfer at a time.
        SingleTransfers = "singles",
        /// Concurrent transfers, two-phase transfers, lookups and statements.
        Mixed = "mixed",
        /// Kills a process under load and reopens its ledger in another.
        Restart = "restart",
        /// Disburses loans.
        Disburse = "disburse",
        /// Borrowers pay an instalment.
        Repay = "repay",
        /// Closes business days while transfers run.
        DayEnd = "day-end",
        /// Processes one payment file, then another concurrently with single transfers.
        PaymentFile = "batch",
        /// Posts a quarter's interest to every account while transfers run.
        InterestPosting = "interest",
        /// Kills a cluster's leader under load.
        Failover = "failover",
        /// Simulates one month of salaries, loans, purchases and day-ends for Shenzhen's migrant population.
        CityMonth = "shenzhen",
        /// Assigns parts of receivables between holders.
        Receivables = "receivables",
        /// Makes a credit decision on a loan application and disburses the loan, one per call.
        LoanDecisions = "decisions",
    }
}

impl Scenario {
    /// Returns whether the scenario measures the transfers of a [`Workload`].
    pub const fn posts_transfers(self) -> bool {
        matches!(self, Self::Transfers | Self::SingleTransfers | Self::Mixed | Self::Restart | Self::Failover)
    }

    /// Returns whether the scenario can run on an existing cluster: it kills no process and closes no business day.
    pub(crate) const fn can_share_a_cluster(self) -> bool {
        matches!(self, Self::Transfers | Self::SingleTransfers | Self::Mixed | Self::Receivables)
    }

    /// Returns whether the scenario involves loans.
    pub const fn has_loans(self) -> bool {
        matches!(self, Self::Disburse | Self::Repay | Self::DayEnd | Self::PaymentFile | Self::CityMonth)
    }
}

/// Whether the ledger under test runs in the client's process or in server processes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LedgerHosting {
    /// The ledger runs in the client's process if it has one replica, and in server processes otherwise.
    Embedded,
    /// The ledger runs in server processes without TLS, even if it has one replica.
    Servers,
    /// The ledger runs in server processes with mutual TLS, for clients and between nodes.
    TlsServers,
}

/// The constraint on the balances of a transfer workload's accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum BalanceRule {
    /// Balances may have any sign and size, as in TigerBeetle's benchmark.
    Unlimited,
    /// Every debit is checked against an overdraft limit, which is too large to be reached.
    OverdraftLimit,
}

/// The scenario, deployment and load parameters of one `fen bench` run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BenchmarkPlan {
    /// The scenario to run.
    pub scenario: Scenario,
    /// The number of replicas per shard, which is also the number of nodes.
    pub replicas: u16,
    /// Whether the ledger under test runs in the client's process or in server processes.
    pub hosting: LedgerHosting,
    /// Whether each client has its own connection. Otherwise the clients share four connections, and small
    /// requests are merged.
    pub has_connection_per_client: bool,
    /// Whether the user data and transfer codes of generated records are random or constant.
    pub record_fields: RecordFields,
    /// In the day-end scenario, whether all loans fall due on one day instead of being spread over 30 days.
    pub all_loans_due_same_day: bool,
    /// The constraint on the accounts' balances.
    pub balance_rule: BalanceRule,
    /// The number of shards.
    pub shards: u32,
    /// The number of accounts.
    pub accounts: u64,
    /// The number of loans, in loan scenarios.
    pub loans: u64,
    /// The number of transfers in the measured phase.
    pub transfers: u64,
    /// The number of transfers per command.
    pub batch_size: u32,
    /// The number of clients.
    pub clients: u32,
    /// The number of commands that each client keeps in flight.
    pub in_flight: u32,
    /// Whether transfer ids are time-ordered or random.
    pub id_scheme: IdScheme,
    /// The distribution from which accounts are selected.
    pub account_distribution: AccountDistribution,
    /// The percentage of cross-shard transfers. If `None`, it follows from the account selection.
    pub cross_shard_percent: Option<u8>,
    /// The percentage of transfers that are rejected for insufficient funds.
    pub rejected_percent: u8,
    /// Commands per second, with latency measured from each command's scheduled time. `None` for as many as
    /// possible.
    pub commands_per_second: Option<u64>,
    /// The time limit after which sending stops, even if commands remain.
    pub duration_max: Option<Duration>,
    /// The type of payment file, in the file scenario.
    pub payment_file_kind: GeneratedPaymentFileKind,
    /// The workload seed.
    pub seed: u64,
    /// The data directory, which is retained after the run. `None` uses a temporary directory.
    pub data_dir: Option<PathBuf>,
}

impl BenchmarkPlan {
    /// Returns the default plan for a scenario.
    pub fn for_scenario(scenario: Scenario) -> Self {
        let (transfers, batch_size, clients, in_flight) = match scenario {
            Scenario::Transfers | Scenario::Restart => (10_000_000, events_per_batch_max(), 4, 4),
            Scenario::SingleTransfers => (200_000, 1, 32, 1),
            Scenario::Failover => (100_000, 1, 32, 1),
            Scenario::Mixed => (2_000_000, events_per_batch_max(), 2, 2),
            Scenario::Disburse | Scenario::Repay | Scenario::DayEnd | Scenario::CityMonth => {
                (0, loan_operations_max(), 2, 4)
            }
            Scenario::PaymentFile => (0, loan_operations_max(), 1, 1),
            Scenario::Receivables => (1_000_000, agreement_operations_max(), 4, 4),
            Scenario::InterestPosting => (0, events_per_batch_max(), 2, 4),
            Scenario::LoanDecisions => (20_000, 1, 8, 1),
        };
        let loans = if scenario == Scenario::CityMonth {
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
            has_connection_per_client: scenario.posts_transfers(),
            record_fields: if scenario.posts_transfers() { RecordFields::Filled } else { RecordFields::Zero },
            all_loans_due_same_day: false,
            balance_rule: BalanceRule::Unlimited,
            shards: 1,
            accounts: if scenario == Scenario::InterestPosting { 1_000_000 } else { 10_000 },
            loans,
            transfers,
            batch_size,
            clients,
            in_flight,
            id_scheme: IdScheme::Time,
            account_distribution: AccountDistribution::Uniform,
            cross_shard_percent: None,
            rejected_percent: 0,
            commands_per_second: None,
            duration_max: None,
            payment_file_kind: GeneratedPaymentFileKind::DisbursementCsv,
            seed: 42,
            data_dir: None,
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

    /// Returns the number of dedicated connections: one per client, or 0 if they share.
    pub(crate) fn dedicated_connection_count(&self) -> u32 {
        if self.has_connection_per_client { self.clients } else { 0 }
    }

    /// Returns the transfer workload that the plan's parameters define.
    pub fn workload(&self) -> Workload {
        let transfer_mix =
            if self.scenario == Scenario::Mixed { TransferMix::TwoPhase } else { TransferMix::Plain };
        let Self {
            seed,
            accounts,
            batch_size,
            id_scheme,
            account_distribution,
            rejected_percent,
            shards,
            ..
        } = *self;
        let cross_shard =
            self.cross_shard_percent.filter(|_| shards > 1).map(|percent| CrossShardMix { shards, percent });
        Workload {
            seed,
            accounts,
            batch_size,
            id_scheme,
            account_distribution,
            transfer_mix,
            account_offset: self.account_number_offset(),
            cross_shard_mix: cross_shard,
            rejected_percent,
            record_fields: self.record_fields,
        }
    }

    /// Returns the load in which the plan's clients send these commands.
    pub(crate) fn load<'a>(&self, commands: &'a dyn CommandStream, numbers: Range<u64>) -> LoadConfig<'a> {
        LoadConfig {
            clients: self.clients,
            in_flight: self.in_flight,
            commands_per_second: self.commands_per_second,
            sends_read_requests: self.scenario == Scenario::Mixed,
            ..LoadConfig::new(commands, numbers)
        }
    }

    /// Returns the offset of the account numbers, so that runs with different seeds on one cluster do not
    /// collide.
    pub fn account_number_offset(&self) -> u64 {
        (self.seed & 0xf_ffff) << 40
    }

    /// Returns the number of batches in the measured phase.
    pub fn batch_count(&self) -> u64 {
        self.transfers.div_ceil(u64::from(self.batch_size))
    }

    /// Returns the number of warm-up batches: a tenth of the measured ones, capped at 500,000 transfers.
    pub(crate) fn warm_up_batches(&self) -> u64 {
        (self.batch_count() / 10).min(500_000 / u64::from(self.batch_size))
    }

    /// Validates that every parameter is in range.
    ///
    /// # Errors
    /// Returns [`LoadError::InvalidParameter`] naming the parameter that is out of range.
    pub fn validate(&self) -> LoadResult<()> {
        let invalid = |message: String| Err(LoadError::InvalidParameter(message));
        let has_loans = self.scenario.has_loans();
        let (batch, item_name) = if self.scenario == Scenario::LoanDecisions {
            (1, "decision")
        } else if self.scenario == Scenario::Receivables {
            (agreement_operations_max(), "receivable operations")
        } else if has_loans {
            (loan_operations_max(), "loan operations")
        } else {
            (events_per_batch_max(), "transfers")
        };
        if self.batch_size == 0 || self.batch_size > batch {
            return invalid(format!(
                "--batch {}: must be 1 to {batch} {item_name} per command",
                self.batch_size
            ));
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
        let generates_own_load = has_loans || self.scenario == Scenario::InterestPosting;
        if (self.transfers == 0 && !generates_own_load) || self.transfers > TRANSFERS_MAX {
            return invalid(format!("--transfers {}: must be 1 to 100,000,000,000", self.transfers));
        }
        if self.rejected_percent > 100 || self.cross_shard_percent.is_some_and(|percent| percent > 100) {
            return invalid("--rejected and --cross-shard must be percentages from 0 to 100".to_owned());
        }
        if !(1..=1_024).contains(&self.clients) || !(1..=64).contains(&self.in_flight) {
            return invalid("--clients must be 1 to 1,024, and --in-flight 1 to 64".to_owned());
        }
        if self.scenario == Scenario::Receivables
            && (!self.batch_size.is_multiple_of(2) || self.accounts < 30)
        {
            return invalid(
                "receivables are assigned in pairs: --batch must be even, and --accounts at least 30"
                    .to_owned(),
            );
        }
        if self.scenario == Scenario::LoanDecisions && self.in_flight != 1 {
            return invalid(
                "in the decisions scenario each client waits for every response: omit --in-flight".to_owned(),
            );
        }
        self.validate_cluster_parameters()?;
        if self.commands_per_second.is_some_and(|rate| !(1..=10_000_000).contains(&rate)) {
            return invalid("--rate must be 1 to 10,000,000 commands per second".to_owned());
        }
        if self.seed == 0 {
            return invalid("--seed must not be 0".to_owned());
        }
        Ok(())
    }

    fn validate_cluster_parameters(&self) -> LoadResult<()> {
        let invalid = |message: &str| Err(LoadError::InvalidParameter(message.to_owned()));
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
        Ok(())
    }

    /// Returns a report with the parameters and the machine filled in, but no results.
    pub(crate) fn initial_report(&self, data_dir: &Path) -> RunReport {
        let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        RunReport {
            scenario: self.scenario.name().to_owned(),
            commit: crate::commit().to_owned(),
            build_profile: crate::build_profile().to_owned(),
            started_at_unix_seconds: started.as_secs(),
            seed: self.seed,
            replicas: u32::from(self.replicas),
            shards: self.shards,
            accounts: self.accounts,
            loans: self.loans,
            clients: self.clients,
            cross_shard_percent: self.cross_shard_percent,
            rejected_percent: self.rejected_percent,
            batch_size: self.batch_size,
            in_flight_per_client: self.in_flight,
            commands_per_second: self.commands_per_second,
            id_scheme: crate::value_name(&self.id_scheme),
            account_distribution: crate::value_name(&self.account_distribution),
            has_random_user_data: self.record_fields == RecordFields::Filled,
            all_loans_due_same_day: self.all_loans_due_same_day,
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
