//! The overload benchmark: offers a node three times its capacity, and measures what it still completes.
//!
//! Three node processes run one shard with the default Raft timing. A closed loop finds the leader's capacity.
//! An open loop then sends at three times that rate, whatever the responses, and retries nothing. Goodput
//! counts the transfers that are acknowledged within two seconds of their scheduled time. The two loops alternate,
//! because both the size of the ledger and the speed of a shared machine change during a run.
//!
//! **Invariant.** The ledger must hold every acknowledged transfer and no rejected one, and pass the audit.

mod affinity;

use crate::ProgressObserver;
use crate::error::{LoadError, LoadResult};
use crate::measure::{ProcessUsage, to_f64};
use crate::run_dir::RunDir;
use crate::target::{ClusterTarget, Target as _};
use crate::workload::{CNY_LEDGER, account_id, build_account, uuid_v7_from_sequence};
use affinity::CpuAffinityGuard;
use clap::builder::TypedValueParser as _;
use clap::{Args, value_parser};
use fen_api::error::error_code_for_grpc_code;
use fen_api::wire::ledger_client::LedgerClient;
use fen_api::{ErrorCode, records, wire};
use fen_cluster::local::{LocalCluster, LocalClusterLayout};
use fen_ledger::{AccountId, Amount, Code, CreateTransferStatus, EVENTS_MAX, Transfer, TransferId};
use serde::Serialize;
use std::fmt;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The offered load, as a multiple of the capacity.
const OVERLOAD_FACTOR: f64 = 3.0;
/// The share of the capacity that goodput must exceed.
const GOODPUT_SHARE_MIN: f64 = 0.8;
/// An acknowledgement that takes longer than this is not goodput.
const GOODPUT_DEADLINE: Duration = Duration::from_secs(2);
/// A command without a response after this long is abandoned.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// The number of times that the capacity measurement (closed loop) and the overload (open loop) each run.
const ROUNDS_PER_LOAD_MODE: u32 = 3;
const ACCOUNT_COUNT: u64 = 1_000;
const CONNECTION_COUNT: usize = 8;
/// The number of transfers kept in flight while capacity is measured.
const CLOSED_LOOP_TRANSFERS_IN_FLIGHT: u32 = 65_536;
/// The maximum number of commands in flight while capacity is measured.
const CLOSED_LOOP_COMMANDS_MAX: u32 = 256;
/// The maximum number of transfers in flight under overload. The generator skips a command that would exceed it.
const BACKLOG_TRANSFERS_MAX: u32 = 4_000_000;
/// The maximum number of commands in flight under overload. The generator skips a command that would exceed it.
const BACKLOG_COMMANDS_MAX: u32 = 65_536;

/// The parameters of `fen bench overload`.
#[derive(Args, Debug)]
pub struct OverloadPlan {
    /// Transfers per command.
    #[arg(long, default_value_t = 100)]
    batch: u32,
    /// Measure for this long.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = value_parser!(u64).range(1..=86_400).map(Duration::from_secs))]
    duration: Duration,
    /// Keep the ledger in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

/// The results of `fen bench overload`. Rates are transfers per second.
#[derive(Clone, Default, Serialize, Debug)]
pub struct OverloadReport {
    /// Whether the ledger matches the responses. If not, all figures are zero.
    pub verified: bool,
    /// The errors that verification found.
    #[serde(rename = "faults")]
    pub verification_errors: Vec<String>,
    /// Whether the load generator and the nodes ran on separate CPUs. If not, the generator's CPU usage
    /// lowers the goodput.
    pub has_separate_cpus: bool,
    /// The leader's capacity: transfers acknowledged per second in a closed loop, without overload.
    pub capacity_per_second: f64,
    /// Transfers sent per second under overload, whatever their outcome.
    pub offered_per_second: f64,
    /// Transfers per second that were acknowledged within two seconds of their scheduled time under overload.
    pub goodput_per_second: f64,
    /// Transfers per second that the leader rejected because it was overloaded.
    pub shed_per_second: f64,
    /// The leader's peak resident memory after the first capacity measurement, before any overload.
    pub resident_peak_bytes_at_capacity: u64,
    /// The leader's peak resident memory after the last overload phase.
    pub resident_peak_bytes: u64,
    /// The number of Raft elections since the first capacity measurement, counted as the increase of all groups' terms.
    pub elections: u64,
    /// Whether the full load was offered, goodput exceeded 80 % of the capacity, and no election was held.
    pub goal_met: bool,
}

impl fmt::Display for OverloadReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.verified {
            return writeln!(f, "VERIFICATION FAILED\n{}", self.verification_errors.join("\n"));
        }
        for (name, rate) in [
            ("capacity", self.capacity_per_second),
            ("offered", self.offered_per_second),
            ("goodput", self.goodput_per_second),
            ("shed", self.shed_per_second),
        ] {
            let percent = 100.0 * rate / self.capacity_per_second;
            writeln!(f, "{name:<10} {rate:>10.0} transfers/s {percent:>4.0} %")?;
        }
        let (before, after) = (self.resident_peak_bytes_at_capacity >> 20, self.resident_peak_bytes >> 20);
        writeln!(f, "leader's peak memory: {before} MiB at capacity, {after} MiB under overload")?;
        writeln!(f, "elections under overload: {}", self.elections)?;
        if !self.has_separate_cpus {
            writeln!(f, "warning: the load generator shared the nodes' CPUs, which lowers the goodput")?;
        }
        let verdict = if self.goal_met { "met" } else { "missed" };
        writeln!(f, "goal (300 % offered, goodput above 80 %, no election): {verdict}")
    }
}

/// The outcome of one batch of transfers in the overload benchmark.
#[derive(Clone, Copy)]
enum OverloadOutcome {
    /// Acknowledged within `GOODPUT_DEADLINE` of its scheduled time.
    WithinDeadline,
    /// Acknowledged, but too late to count as goodput.
    Late,
    /// Rejected because the node was overloaded.
    Shed,
    /// The command may or may not have been executed.
    Unknown,
}

/// The number of commands by outcome, and the time until the last response.
#[derive(Default)]
struct OutcomeCounts {
    within_deadline: u64,
    late: u64,
    shed: u64,
    unknown: u64,
    elapsed: Duration,
}

impl OutcomeCounts {
    fn add_counts(&mut self, other: &Self) {
        self.within_deadline += other.within_deadline;
        self.late += other.late;
        self.shed += other.shed;
        self.unknown += other.unknown;
        self.elapsed += other.elapsed;
    }

    fn record_outcome(&mut self, outcome: Result<OverloadOutcome, tokio::task::JoinError>) {
        match outcome.unwrap_or(OverloadOutcome::Unknown) {
            OverloadOutcome::WithinDeadline => self.within_deadline += 1,
            OverloadOutcome::Late => self.late += 1,
            OverloadOutcome::Shed => self.shed += 1,
            OverloadOutcome::Unknown => self.unknown += 1,
        }
    }
}

/// A function that sends one batch of transfers without retrying. Its argument is the batch's scheduled time.
type SendBatchFn = Box<dyn FnMut(Instant) -> Pin<Box<dyn Future<Output = OverloadOutcome> + Send>>>;

/// Connects to the leader without the Rust client, which would merge calls and retry them.
async fn connect_to_leader_without_retries(address: &str, batch: u32) -> LoadResult<SendBatchFn> {
    let mut clients = Vec::new();
    for _ in 0..CONNECTION_COUNT {
        let client = LedgerClient::connect(format!("http://{address}")).await;
        clients.push(client.map_err(|error| LoadError::ChildProcess(format!("{address}: {error}")))?);
    }
    let transfer = |number: u32| Transfer {
        debit_account_id: account_id(u64::from(number) % ACCOUNT_COUNT),
        credit_account_id: account_id(u64::from(number + 1) % ACCOUNT_COUNT),
        amount: Amount::new(1),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    };
    let (mut transfers, mut sequence) = ((0..batch).map(transfer).collect::<Vec<_>>(), 0);
    Ok(Box::new(move |due: Instant| -> Pin<Box<dyn Future<Output = OverloadOutcome> + Send>> {
        for transfer in &mut transfers {
            sequence += 1;
            transfer.id = TransferId::new(uuid_v7_from_sequence(sequence, 1));
        }
        let kind = wire::PackedRecordKind::Transfers.into();
        let message = wire::PackedBatch { kind, records: records::pack_transfers(&transfers) };
        clients.rotate_left(1);
        let mut client = clients[0].clone();
        Box::pin(async move {
            match tokio::time::timeout(RESPONSE_TIMEOUT, client.submit(message)).await {
                Ok(Ok(reply)) if !are_all_created(reply.get_ref()) => OverloadOutcome::Unknown,
                Ok(Ok(_)) if due.elapsed() <= GOODPUT_DEADLINE => OverloadOutcome::WithinDeadline,
                Ok(Ok(_)) => OverloadOutcome::Late,
                Ok(Err(status)) if error_code_for_grpc_code(status.code()) == ErrorCode::Overloaded => {
                    OverloadOutcome::Shed
                }
                Ok(Err(_)) | Err(_) => OverloadOutcome::Unknown,
            }
        })
    }))
}

fn are_all_created(reply: &wire::PackedResults) -> bool {
    let is_created = |result: &records::PackedResult| {
        CreateTransferStatus::from_number(result.status) == Some(CreateTransferStatus::Created)
    };
    records::unpack_results(&reply.results).is_some_and(|results| results.iter().all(is_created))
}

/// Sends commands for the plan's duration: one per `interval` if it is set, and otherwise whenever a response
/// arrives.
async fn offer_load(
    send: &mut SendBatchFn,
    plan: &OverloadPlan,
    interval: Option<Duration>,
) -> OutcomeCounts {
    let window = match interval {
        Some(_) => (BACKLOG_TRANSFERS_MAX / plan.batch).min(BACKLOG_COMMANDS_MAX),
        None => (CLOSED_LOOP_TRANSFERS_IN_FLIGHT / plan.batch).min(CLOSED_LOOP_COMMANDS_MAX),
    } as usize;
    let (start, mut in_flight, mut counts) = (Instant::now(), JoinSet::new(), OutcomeCounts::default());
    let mut due = start;
    while start.elapsed() < plan.duration {
        while let Some(outcome) = in_flight.try_join_next() {
            counts.record_outcome(outcome);
        }
        if let Some(interval) = interval {
            due += interval;
            if due > Instant::now() {
                tokio::time::sleep_until(due).await;
            }
        } else {
            if in_flight.len() >= window
                && let Some(outcome) = in_flight.join_next().await
            {
                counts.record_outcome(outcome);
            }
            due = Instant::now();
        }
        if in_flight.len() < window {
            in_flight.spawn(send(due));
        }
    }
    while let Some(outcome) = in_flight.join_next().await {
        counts.record_outcome(outcome);
    }
    counts.elapsed = start.elapsed();
    counts
}

/// Compares the ledger with the command outcomes of the capacity and overload phases, and audits all replicas.
fn verify_ledger_and_replicas(
    admin: &ClusterTarget,
    ids: &[AccountId],
    phases: [&OutcomeCounts; 2],
    batch: u32,
) -> LoadResult<Vec<String>> {
    let mut faults = Vec::new();
    admin.audit(&mut faults)?;
    let accounts = admin.accounts(ids)?;
    let posted: u128 = accounts.iter().flatten().map(|account| account.credits_posted.get()).sum();
    let transfers = |commands: u64| u128::from(commands) * u128::from(batch);
    let acknowledged = transfers(phases.iter().map(|counts| counts.within_deadline + counts.late).sum());
    let unknown = transfers(phases.iter().map(|counts| counts.unknown).sum());
    if acknowledged == 0 || !(acknowledged..=acknowledged + unknown).contains(&posted) {
        faults.push(format!(
            "{posted} transfers are posted; {acknowledged} were acknowledged and {unknown} have no known outcome"
        ));
    }
    Ok(faults)
}

/// Runs the benchmark with nodes started from `program`.
///
/// # Errors
/// Returns an error if a parameter is out of range, or if the data directory, a process or the cluster fails.
pub fn run_overload_benchmark(
    plan: &OverloadPlan,
    program: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<OverloadReport> {
    if !(1..=EVENTS_MAX).contains(&(plan.batch as usize)) {
        return Err(LoadError::InvalidParameter(format!("--batch must be 1 to {EVENTS_MAX}")));
    }
    let data_dir = RunDir::open(plan.data.as_deref())?;
    let files = LocalClusterLayout::on_free_ports(3)?.ensure_config_files(data_dir.path())?;
    let processes = LocalCluster::start_with_log_files(program, &files)?;
    let admin = ClusterTarget::connect_local(&processes)?;
    admin.block_on(processes.bootstrap(1))?;
    let ids: Vec<AccountId> = (0..ACCOUNT_COUNT).map(account_id).collect();
    admin.block_on(
        admin.next_client().create_accounts(&(0..ACCOUNT_COUNT).map(build_account).collect::<Vec<_>>()),
    )?;
    let (_, process, _, address) = processes.node_details(admin.wait_for_local_leader(&processes, 1)?);
    let mut send = admin.block_on(connect_to_leader_without_retries(&address.to_string(), plan.batch))?;
    let peak_memory = || ProcessUsage::read_for_processes(process.as_slice()).resident_peak_bytes;
    let terms = || -> LoadResult<u64> {
        Ok(admin.block_on(admin.next_client().status())?.groups.iter().map(|group| group.term).sum())
    };
    let rate = |commands: u64, time: Duration| to_f64(commands) * f64::from(plan.batch) / time.as_secs_f64();

    let separate_cpus = CpuAffinityGuard::divide_cpus_with_nodes(&processes.process_ids());
    let (mut closed, mut open) = (OutcomeCounts::default(), OutcomeCounts::default());
    let (mut memory_before, mut terms_before) = (0, 0);
    for round in 0..ROUNDS_PER_LOAD_MODE {
        progress.step("capacity", 1);
        let counts = admin.block_on(offer_load(&mut send, plan, None));
        closed.add_counts(&counts);
        if round == 0 {
            (memory_before, terms_before) = (peak_memory(), terms()?);
        }
        let capacity = rate(counts.within_deadline + counts.late, counts.elapsed);
        if capacity > 0.0 {
            progress.step("overload", 1);
            let interval = Duration::from_secs_f64(f64::from(plan.batch) / (OVERLOAD_FACTOR * capacity));
            open.add_counts(&admin.block_on(offer_load(&mut send, plan, Some(interval))));
        }
    }
    let capacity = rate(closed.within_deadline + closed.late, closed.elapsed);
    if capacity <= 0.0 {
        return Err(LoadError::ChildProcess("no command was acknowledged".to_owned()));
    }
    let (memory, elections) = (peak_memory(), terms()?.saturating_sub(terms_before));

    progress.step("verify", 1);
    let verification_errors = verify_ledger_and_replicas(&admin, &ids, [&closed, &open], plan.batch)?;
    if !verification_errors.is_empty() {
        return Ok(OverloadReport { verification_errors, ..OverloadReport::default() });
    }
    let offered = rate(
        open.within_deadline + open.late + open.shed + open.unknown,
        plan.duration * ROUNDS_PER_LOAD_MODE,
    );
    let goodput = rate(open.within_deadline, open.elapsed);
    let is_fully_offered = offered >= 0.95 * OVERLOAD_FACTOR * capacity;
    Ok(OverloadReport {
        verified: true,
        verification_errors,
        has_separate_cpus: separate_cpus.is_some(),
        capacity_per_second: capacity,
        offered_per_second: offered,
        goodput_per_second: goodput,
        shed_per_second: rate(open.shed, plan.duration * ROUNDS_PER_LOAD_MODE),
        resident_peak_bytes_at_capacity: memory_before,
        resident_peak_bytes: memory,
        elections,
        goal_met: is_fully_offered && goodput > GOODPUT_SHARE_MIN * capacity && elections == 0,
    })
}
