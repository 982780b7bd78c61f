//! The load driver: clients that send commands in a closed loop or at a fixed rate.
//!
//! Command numbers come from one shared counter, so the commands sent do not depend on the number of clients.
//!
//! **Closed loop.** Each client keeps a few commands in flight. Latency is measured from submission until the
//! client has the response. A client that is busy building the next command sees a response late, never
//! early. Building a command does not count towards latency, but it does reduce throughput, because the
//! clients share the machine with the ledger.
//!
//! **Fixed rate.** Each command has a scheduled time, and its latency is measured from that time even if it
//! was submitted later. This avoids coordinated omission: a stall counts against every request that would
//! have arrived during it.

use crate::error::{LoadError, LoadResult};
use crate::measure::thread_cpu;
use crate::rejections::{RejectionsByBatch, split_reply};
use crate::stream::CommandStream;
use crate::target::Target;
use crate::timing::ResponseTimings;
use crate::workload::{Workload, batches_of};
use crate::{NoProgress, ProgressObserver};
use fen_connection::PendingReply;
use fen_ledger::{Account, AccountFilter, Body, EVENTS_MAX, Reply};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

/// Maximum number of client threads. Additional clients share threads, so that the machine under test wakes
/// one thread for several responses rather than one thread for each.
const CLIENT_THREADS_MAX: u32 = 4;

/// The commands that [`drive_load`] sends, with their concurrency, rate and stop conditions.
#[derive(Clone, Copy)]
pub struct LoadConfig<'a> {
    /// The source of commands.
    pub command_stream: &'a dyn CommandStream,
    /// The number of clients.
    pub clients: u32,
    /// The number of commands that each client keeps in flight. Unlimited at a fixed rate.
    pub in_flight: u32,
    /// The number of the first command.
    pub first_command_number: u64,
    /// The command number at which to stop (exclusive).
    pub end_command_number: u64,
    /// Commands per second, or `None` for as many as possible.
    pub commands_per_second: Option<u64>,
    /// The time limit after which no more commands are submitted.
    pub duration_max: Option<Duration>,
    /// A flag that stops submission when set.
    pub stop_flag: Option<&'a AtomicBool>,
    /// Whether each client looks up accounts and reads a statement after every command.
    pub sends_read_requests: bool,
}

impl<'a> LoadConfig<'a> {
    /// Returns a load in which one client sends these commands, each after the response to the previous one.
    pub fn new(command_stream: &'a dyn CommandStream, numbers: Range<u64>) -> Self {
        Self {
            command_stream,
            clients: 1,
            in_flight: 1,
            first_command_number: numbers.start,
            end_command_number: numbers.end,
            commands_per_second: None,
            duration_max: None,
            stop_flag: None,
            sends_read_requests: false,
        }
    }
}

/// The batches that [`drive_load`] sent, with their rejections, latencies and the clients' CPU time.
#[derive(Clone, Default, Debug)]
pub struct DriveResult {
    /// The rejected events of each batch. All other events succeeded.
    pub rejections: RejectionsByBatch,
    /// The latency and throughput of the batches.
    pub timing: ResponseTimings,
    /// The latency of the account lookups and statement queries.
    pub read_timing: ResponseTimings,
    /// The time from the first batch to the last response.
    pub elapsed: Duration,
    /// The batches that were sent.
    pub sent_batches: Vec<Range<u64>>,
    /// The number of accepted events: transfers, or the operations of a loan or agreement workload.
    pub created_transfer_count: u64,
    /// CPU time used by the client threads.
    pub client_cpu: Duration,
}

impl DriveResult {
    /// Merges the result of another driver that ran concurrently.
    pub fn merge(&mut self, other: Self) {
        self.rejections.merge(other.rejections);
        self.timing.merge(&other.timing);
        self.read_timing.merge(&other.read_timing);
        self.created_transfer_count += other.created_transfer_count;
        self.client_cpu += other.client_cpu;
        self.sent_batches.extend(other.sent_batches);
        self.elapsed = self.elapsed.max(other.elapsed);
    }

    /// Returns the numbers of all batches sent.
    pub fn sent_batch_numbers(&self) -> impl Iterator<Item = u64> + '_ {
        self.sent_batches.iter().cloned().flatten()
    }
}

/// Opens the accounts of a workload.
///
/// # Errors
/// Returns an error if the ledger fails or rejects an account.
pub fn open_accounts(
    target: &dyn Target,
    workload: &Workload,
    progress: &dyn ProgressObserver,
) -> LoadResult<()> {
    progress.step("accounts", workload.accounts);
    let batches = batches_of(workload.account_count(), EVENTS_MAX);
    open_account_batches(
        target,
        batches.map(|numbers| numbers.map(|number| workload.account(number)).collect()),
        progress,
    )
}

/// Opens accounts, batch by batch.
pub(crate) fn open_account_batches(
    target: &dyn Target,
    batches: impl Iterator<Item = Vec<Account>>,
    progress: &dyn ProgressObserver,
) -> LoadResult<()> {
    send_setup_commands(target, batches.map(Body::Accounts), progress)
}

/// Sends independent commands, a few at a time. Every event must be accepted.
pub(crate) fn send_setup_commands(
    target: &dyn Target,
    commands: impl Iterator<Item = Body>,
    progress: &dyn ProgressObserver,
) -> LoadResult<()> {
    let check = |pending: PendingReply| {
        let (accepted, rejected) = split_reply(&pending.wait()?)?;
        if let Some((_, status)) = rejected.first() {
            return Err(LoadError::AccountCreation(format!("an event was rejected with status {status}")));
        }
        progress.done(accepted);
        Ok(())
    };
    let mut in_flight = VecDeque::new();
    for command in commands {
        in_flight.push_back(target.connection().submit(command)?);
        if in_flight.len() > 4 {
            in_flight.drain(..1).try_for_each(check)?;
        }
    }
    in_flight.into_iter().try_for_each(check)
}

/// Sends a load and waits for all responses.
///
/// # Errors
/// Returns an error if the ledger fails.
pub fn drive_load(
    target: &dyn Target,
    config: &LoadConfig<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<DriveResult> {
    assert!(
        config.clients > 0 && config.in_flight > 0,
        "the client count and the in-flight limit must be positive"
    );
    let drive = &LoadDriver {
        target,
        config,
        progress,
        next_command_number: AtomicU64::new(config.first_command_number),
        start: Instant::now(),
    };
    let thread_count = config.clients.min(CLIENT_THREADS_MAX);
    let mut total = drive_on_threads(thread_count, |thread| {
        let clients: Vec<u32> =
            (0..config.clients).filter(|client| client % thread_count == thread).collect();
        drive.run_clients(&clients)
    })?;
    total.elapsed = drive.start.elapsed();
    let end = drive.next_command_number.load(Ordering::Relaxed).min(config.end_command_number);
    total.sent_batches.push(config.first_command_number..end.max(config.first_command_number));
    Ok(total)
}

/// Runs `drive` on each of `count` numbered threads, and merges the results.
pub(crate) fn drive_on_threads(
    count: u32,
    drive: impl Fn(u32) -> LoadResult<DriveResult> + Sync,
) -> LoadResult<DriveResult> {
    std::thread::scope(|scope| {
        let drive = &drive;
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || drive(number))).collect();
        let mut total = DriveResult::default();
        for thread in threads {
            total.merge(join(thread)?);
        }
        Ok(total)
    })
}

/// Waits for a thread. Its panic continues in the caller.
pub(crate) fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs `work` while `load` is sent in the background.
pub(crate) fn with_background_load<T>(
    target: &dyn Target,
    load: LoadConfig<'_>,
    work: impl FnOnce() -> LoadResult<T>,
) -> LoadResult<(T, DriveResult)> {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let background =
            scope.spawn(|| drive_load(target, &LoadConfig { stop_flag: Some(&stop), ..load }, &NoProgress));
        let output = work();
        stop.store(true, Ordering::Relaxed);
        Ok((output?, join(background)?))
    })
}

struct LoadDriver<'a> {
    target: &'a dyn Target,
    config: &'a LoadConfig<'a>,
    progress: &'a dyn ProgressObserver,
    next_command_number: AtomicU64,
    start: Instant,
}

struct PendingBatch {
    /// The number of the client that sent the batch.
    client: u32,
    batch_number: u64,
    /// The submission time or, at a fixed rate, the scheduled time.
    started: Instant,
    pending_reply: PendingReply,
}

impl LoadDriver<'_> {
    /// Claims the next command number. The thread that claims a number must send it, so that there are no
    /// gaps.
    fn claim_next_batch_number(&self) -> Option<u64> {
        let is_past_deadline = self.config.duration_max.is_some_and(|max| self.start.elapsed() >= max);
        if is_past_deadline || self.config.stop_flag.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            return None;
        }
        let batch = self.next_command_number.fetch_add(1, Ordering::Relaxed);
        (batch < self.config.end_command_number).then_some(batch)
    }

    /// Runs the clients with these numbers on the current thread.
    fn run_clients(&self, clients: &[u32]) -> LoadResult<DriveResult> {
        let mut result = DriveResult::default();
        match self.config.commands_per_second {
            None => self.run_closed_loop(clients, &mut result)?,
            Some(rate) => self.run_open_loop(clients, rate.max(1), &mut result)?,
        }
        result.client_cpu = thread_cpu();
        Ok(result)
    }

    fn run_closed_loop(&self, clients: &[u32], result: &mut DriveResult) -> LoadResult<()> {
        let mut in_flight: VecDeque<PendingBatch> = VecDeque::new();
        // One entry for each command that a client may still send.
        let mut ready: VecDeque<u32> = (0..self.config.in_flight).flat_map(|_| clients).copied().collect();
        loop {
            while let Some(client) = ready.pop_front()
                && let Some(batch_number) = self.claim_next_batch_number()
            {
                let body = self.config.command_stream.body(batch_number);
                let started = Instant::now();
                let pending_reply = self.target.submit_for_client(client, body)?;
                in_flight.push_back(PendingBatch { client, batch_number, started, pending_reply });
            }
            let Some(PendingBatch { client, batch_number, started, pending_reply }) = in_flight.pop_front()
            else {
                return Ok(());
            };
            ready.push_back(client);
            self.record_reply(result, batch_number, started, &pending_reply.wait()?)?;
        }
    }

    fn run_open_loop(&self, clients: &[u32], rate: u64, result: &mut DriveResult) -> LoadResult<()> {
        let mut in_flight: VecDeque<PendingBatch> = VecDeque::new();
        for &client in clients.iter().cycle() {
            let Some(batch_number) = self.claim_next_batch_number() else { break };
            let started =
                self.start + scheduled_send_offset(batch_number - self.config.first_command_number, rate);
            while let Some(first) = in_flight.front()
                && let Some(reply) = first.pending_reply.wait_until(started)?
            {
                self.record_reply(result, first.batch_number, first.started, &reply)?;
                in_flight.pop_front();
            }
            std::thread::sleep(started.saturating_duration_since(Instant::now()));
            let pending_reply =
                self.target.submit_for_client(client, self.config.command_stream.body(batch_number))?;
            in_flight.push_back(PendingBatch { client, batch_number, started, pending_reply });
        }
        for PendingBatch { batch_number, started, pending_reply, .. } in in_flight {
            self.record_reply(result, batch_number, started, &pending_reply.wait()?)?;
        }
        Ok(())
    }

    fn record_reply(
        &self,
        result: &mut DriveResult,
        batch: u64,
        started: Instant,
        reply: &Reply,
    ) -> LoadResult<()> {
        let (at, latency) = (self.start.elapsed(), started.elapsed());
        let (created, rejected) = split_reply(reply)?;
        result.rejections.record_batch(batch, rejected);
        result.timing.record_response(at, latency, created);
        result.created_transfer_count += created;
        self.progress.done(created);
        self.progress.batch_completed(batch);
        if self.config.sends_read_requests {
            self.send_account_queries(batch, &mut result.read_timing)?;
        }
        Ok(())
    }

    /// Looks up the command's accounts and reads the last 100 entries of one of them.
    fn send_account_queries(&self, batch: u64, timing: &mut ResponseTimings) -> LoadResult<()> {
        let ids = self.config.command_stream.accounts_to_look_up(batch);
        let Some(first) = ids.first() else { return Ok(()) };
        let started = Instant::now();
        self.target.accounts(&ids)?;
        timing.record_response(self.start.elapsed(), started.elapsed(), 0);
        let filter = AccountFilter {
            account_id: *first,
            limit: 100,
            debits: true,
            credits: true,
            reversed: true,
            ..AccountFilter::default()
        };
        let started = Instant::now();
        self.target.connection().account_transfers(filter)?;
        timing.record_response(self.start.elapsed(), started.elapsed(), 0);
        Ok(())
    }
}

/// Returns the offset from the start at which the command with the given index is scheduled.
pub(crate) fn scheduled_send_offset(index: u64, rate: u64) -> Duration {
    let nanoseconds = u128::from(index) * 1_000_000_000 / u128::from(rate);
    Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
}
