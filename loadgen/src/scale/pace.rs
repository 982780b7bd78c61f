//! Sends commands to all shard leaders on a fixed schedule.
//!
//! Each shard receives one command per interval. The shards are staggered within it. Latency
//! is measured from a command's scheduled time, which avoids coordinated omission.

use super::nodes::ScaleCluster;
use crate::error::{LoadError, LoadResult};
use crate::timing::ResponseTimings;
use fen_api::{Client, wire};
use fen_book::loan::status::LoanStatus;
use fen_ledger::{
    Account, AccountId, CreateAccountStatus, CreateTransferStatus, LoanCommand, LoanNumber, Transfer,
};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinSet};

/// One request. In the scale-out benchmark, it is sent to the leader of the shard that owns its data.
pub enum ShardCommand {
    /// Opens accounts.
    CreateAccounts(Vec<Account>),
    /// Posts transfers.
    CreateTransfers(Vec<Transfer>),
    /// Creates a payment with this one leg and this description.
    Pay(Transfer, String),
    /// Applies loan events.
    Loans(LoanCommand),
    /// Reads accounts.
    LookUpAccounts(Vec<AccountId>),
    /// Reads loans.
    LookUpLoans(Vec<LoanNumber>),
}

/// The number of commands to send to each shard, the interval between them, and the limits that indicate overload.
#[derive(Clone, Copy, Debug)]
pub(super) struct SendSchedule {
    pub(super) interval: Duration,
    /// The number of commands per shard.
    pub(super) commands_per_shard: u32,
    /// The number of commands in flight per shard at which sending is abandoned.
    pub(super) backlog_max: u32,
}

impl SendSchedule {
    /// Schedules `rate` commands per second for at least `duration`. Sending is abandoned once the backlog
    /// amounts to twice `latency_max`.
    pub(super) fn at_rate(rate: f64, duration: Duration, latency_max: Duration) -> Self {
        let interval = Duration::from_secs_f64(rate.recip());
        // The extra nanosecond keeps the rounding of the interval from adding a command.
        let intervals = |time: Duration| {
            u32::try_from(time.as_nanos().div_ceil(interval.as_nanos() + 1)).unwrap_or(u32::MAX)
        };
        Self {
            interval,
            commands_per_shard: intervals(duration),
            backlog_max: intervals(2 * latency_max).saturating_add(2),
        }
    }

    /// Schedules one command per shard, all at once.
    pub(super) const fn one_command_per_shard() -> Self {
        Self { interval: Duration::ZERO, commands_per_shard: 1, backlog_max: u32::MAX }
    }

    /// Returns the same schedule with another number of commands.
    pub(super) const fn with_commands_per_shard(self, commands_per_shard: u32) -> Self {
        Self { commands_per_shard, ..self }
    }

    /// Returns the time from the start of the schedule until a shard's command is sent.
    fn offset(self, number: u32, shard: u32, shard_count: u32) -> Duration {
        self.interval * number + self.interval * shard / shard_count
    }
}

/// The operation counts, latencies and overload indicators from sending commands on a [`SendSchedule`].
#[derive(Default)]
pub(super) struct ScheduledSendResult {
    /// The number of commands sent to each shard.
    pub(super) commands_per_shard: u32,
    /// Whether sending stopped early because of the backlog.
    pub(super) was_abandoned: bool,
    /// Whether the last response came more than a tenth of the schedule's length after its end.
    pub(super) fell_behind: bool,
    /// The number of operations on all shards.
    pub(super) operations: u64,
    pub(super) timing: ResponseTimings,
    /// The number of operations that failed, by status.
    pub(super) failures: BTreeMap<String, u64>,
}

/// Starts requests at their scheduled times, whether or not earlier ones have a response.
pub(super) struct OpenLoop<T> {
    start: Instant,
    runtime: Handle,
    in_flight: JoinSet<LoadResult<(T, Duration)>>,
}

impl<T: Send + 'static> OpenLoop<T> {
    /// Starts the schedule's clock.
    pub(super) fn start(cluster: &ScaleCluster) -> Self {
        Self {
            runtime: cluster.admin_client.runtime_handle(),
            in_flight: JoinSet::new(),
            start: Instant::now(),
        }
    }

    /// Blocks until `offset` after the start. Tokio's timer would add up to a millisecond, and send requests in bursts.
    fn sleep_until(&self, offset: Duration) {
        std::thread::sleep(offset.saturating_sub(self.start.elapsed()));
    }

    /// Starts a request at `offset` after the start. Its latency counts from then, even if this thread is late.
    pub(super) fn send_at(
        &mut self,
        offset: Duration,
        request: impl Future<Output = LoadResult<T>> + Send + 'static,
    ) {
        self.sleep_until(offset);
        let due = self.start + offset;
        self.in_flight.spawn_on(async move { Ok((request.await?, due.elapsed())) }, &self.runtime);
    }

    /// Returns the number of requests whose response has not been collected.
    pub(super) fn in_flight(&self) -> u64 {
        self.in_flight.len() as u64
    }

    /// Returns a response and its latency, if one has arrived.
    pub(super) fn try_next_response(&mut self) -> LoadResult<Option<(T, Duration)>> {
        self.in_flight.try_join_next().map(task_result).transpose()
    }

    /// Waits for a response and returns it with its latency, or `None` if no request is in flight.
    pub(super) fn next_response(&mut self) -> LoadResult<Option<(T, Duration)>> {
        self.runtime.block_on(self.in_flight.join_next()).map(task_result).transpose()
    }
}

fn task_result<T>(joined: Result<LoadResult<T>, JoinError>) -> LoadResult<T> {
    joined.map_err(|error| LoadError::ChildProcess(error.to_string()))?
}

impl ScheduledSendResult {
    fn record_completion(&mut self, (operations, failures): (usize, Vec<String>), latency: Duration) {
        self.operations += operations as u64;
        self.timing.record_response(Duration::ZERO, latency, operations as u64);
        for status in failures {
            *self.failures.entry(status).or_default() += 1;
        }
    }
}

/// Sends the commands that `command` builds from a shard index and a command number. Returns when all have a
/// response and the schedule has ended. Every shard gets the same number of commands.
pub(super) fn send_commands_on_schedule(
    cluster: &ScaleCluster,
    schedule: SendSchedule,
    command: &mut dyn FnMut(usize, u32) -> ShardCommand,
) -> LoadResult<ScheduledSendResult> {
    let shards = u32::from(cluster.size());
    let (mut sender, mut result) = (OpenLoop::start(cluster), ScheduledSendResult::default());
    for number in 0..schedule.commands_per_shard {
        while let Some((response, latency)) = sender.try_next_response()? {
            result.record_completion(response, latency);
        }
        if sender.in_flight() > u64::from(schedule.backlog_max) * u64::from(shards) {
            result.was_abandoned = true;
            break;
        }
        for (position, (shard, client)) in (0_u32..).zip(cluster.leader_clients.iter().enumerate()) {
            let (client, command) = (client.clone(), command(shard, number));
            let request = async move { Box::pin(execute_shard_command(&client, &command)).await };
            sender.send_at(schedule.offset(number, position, shards), request);
        }
        result.commands_per_shard += 1;
    }
    while let Some((response, latency)) = sender.next_response()? {
        result.record_completion(response, latency);
    }
    let length = schedule.interval * result.commands_per_shard;
    result.fell_behind = sender.start.elapsed() > length + length / 10;
    sender.sleep_until(length);
    Ok(result)
}

/// Executes a command. Returns its number of operations and the statuses of those that failed. `exists` is a
/// success, because it is the response to a retry.
///
/// # Errors
/// Returns an error if the request gets no response.
pub async fn execute_shard_command(
    client: &Client,
    command: &ShardCommand,
) -> LoadResult<(usize, Vec<String>)> {
    fn count_and_failed_statuses<'a>(
        statuses: impl ExactSizeIterator<Item = &'a str>,
        successes: [&str; 2],
    ) -> (usize, Vec<String>) {
        (statuses.len(), statuses.filter(|status| !successes.contains(status)).map(str::to_owned).collect())
    }
    fn count_and_missing<T>(found: &[Option<T>], status: &str) -> (usize, Vec<String>) {
        (found.len(), found.iter().filter(|item| item.is_none()).map(|_| status.to_owned()).collect())
    }
    Ok(match command {
        ShardCommand::CreateAccounts(accounts) => count_and_failed_statuses(
            client.create_accounts(accounts).await?.iter().map(|outcome| outcome.status.name()),
            [CreateAccountStatus::Created.name(), CreateAccountStatus::Exists.name()],
        ),
        ShardCommand::CreateTransfers(transfers) if transfers.is_empty() => (0, Vec::new()),
        ShardCommand::CreateTransfers(transfers) => count_and_failed_statuses(
            client.create_transfers(transfers).await?.iter().map(|outcome| outcome.status.name()),
            [CreateTransferStatus::Created.name(), CreateTransferStatus::Exists.name()],
        ),
        ShardCommand::Pay(
            Transfer { id, debit_account_id, credit_account_id, amount, ledger, .. },
            description,
        ) => {
            let (ledger, description) = (ledger.get(), serde_json::json!(description));
            let leg = format!(
                r#""debit_account_id":"{debit_account_id}","credit_account_id":"{credit_account_id}","amount":"{amount}""#
            );
            let line = format!(
                r#"{{"op":"create_payment","id":"{id}","ledger":{ledger},"description":{description},"legs":[{{{leg}}}]}}"#
            );
            let reply: serde_json::Value =
                serde_json::from_str(&client.execute(&line).await?).unwrap_or_default();
            let status = reply["results"][0]["status"].as_str().unwrap_or("malformed_response");
            count_and_failed_statuses(
                [status].into_iter(),
                [CreateTransferStatus::Created.name(), CreateTransferStatus::Exists.name()],
            )
        }
        ShardCommand::Loans(command) => {
            let wire::LoanCommandReply { results, .. } = client.submit_loan_command(command).await?;
            count_and_failed_statuses(
                results.iter().map(|result| result.name.as_str()),
                [LoanStatus::Created.name(), LoanStatus::Exists.name()],
            )
        }
        ShardCommand::LookUpAccounts(ids) => {
            count_and_missing(&client.lookup_accounts(ids).await?, "account_not_found")
        }
        ShardCommand::LookUpLoans(ids) => {
            count_and_missing(&client.lookup_loans(ids).await?, "loan_not_found")
        }
    })
}
