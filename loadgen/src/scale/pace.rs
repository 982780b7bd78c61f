//! Sends commands to all shard leaders on a fixed schedule.
//!
//! Each shard receives one command per interval. The shards are staggered within it, unless the commands are
//! [collected into rounds](SendSchedule::collected_into_rounds). Latency is measured from a command's scheduled time, which avoids coordinated omission.

use super::nodes::ScaleCluster;
use crate::error::{LoadError, LoadResult};
use crate::timing::ResponseTimings;
use fen_api::{Client, wire};
use fen_book::loan::order::LoanId;
use fen_book::loan::status::LoanStatus;
use fen_ledger::{Account, CreateAccountStatus, CreateTransferStatus, EVENTS_MAX, LoanCommand, Transfer};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// A command for one shard.
pub(super) enum ShardCommand {
    CreateAccounts(Vec<Account>),
    CreateTransfers(Vec<Transfer>),
    Loans(LoanCommand),
    LookUpLoans(Vec<LoanId>),
}

/// The number of commands to send to each shard, the interval between them, and the limits that indicate overload.
#[derive(Clone, Copy, Debug)]
pub(super) struct SendSchedule {
    pub(super) interval: Duration,
    /// The number of commands per shard.
    pub(super) commands_per_shard: u32,
    /// The number of commands in flight per shard at which sending is abandoned.
    backlog_max: u32,
    /// The queueing time that does not count as falling behind, because commands wait by design to be batched.
    queue_wait_max: Duration,
    /// The number of transfers in each command, if the commands of all shards are sent together in rounds.
    pub(super) transfers_per_round: Option<u32>,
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
            queue_wait_max: Duration::ZERO,
            transfers_per_round: None,
        }
    }

    /// Schedules one command per shard, all at once.
    pub(super) const fn one_command_per_shard() -> Self {
        Self {
            interval: Duration::ZERO,
            commands_per_shard: 1,
            backlog_max: u32::MAX,
            queue_wait_max: Duration::ZERO,
            transfers_per_round: None,
        }
    }

    /// Returns the same schedule with another number of commands.
    pub(super) const fn with_commands_per_shard(self, commands_per_shard: u32) -> Self {
        Self { commands_per_shard, ..self }
    }

    /// Returns the same schedule, but this much queueing time does not count as falling behind.
    pub(super) const fn allowing_queue_wait(self, queue_wait_max: Duration) -> Self {
        Self { queue_wait_max, ..self }
    }

    /// Returns a schedule with the same load, in which all shards receive their transfers at the same instants, as one command for
    /// each `round`. This gives local transfers the batching that the nodes give to cross-shard ones. A zero `round` changes nothing.
    pub(super) fn collected_into_rounds(self, round: Duration, batch_size: u32) -> Self {
        let length = self.interval * self.commands_per_shard;
        if round.is_zero() || length.is_zero() {
            return self;
        }
        let transfers = u128::from(self.commands_per_shard) * u128::from(batch_size);
        let rounds = length.as_nanos().div_ceil(round.as_nanos()).max(transfers.div_ceil(EVENTS_MAX as u128));
        let commands_per_shard = u32::try_from(rounds).unwrap_or(u32::MAX).min(self.commands_per_shard);
        Self {
            interval: length / commands_per_shard,
            commands_per_shard,
            transfers_per_round: u32::try_from(transfers / u128::from(commands_per_shard)).ok(),
            ..self
        }
    }

    /// Returns the time from the start of the schedule until a shard's command is sent.
    fn offset(self, number: u32, shard: u32, shard_count: u32) -> Duration {
        let position = if self.transfers_per_round.is_some() { 0 } else { shard };
        self.interval * number + self.interval * position / shard_count
    }
}

/// The operation counts, latencies and overload indicators from sending commands on a [`SendSchedule`].
#[derive(Default)]
pub(super) struct ScheduledSendResult {
    /// The number of commands sent to each shard.
    pub(super) commands_per_shard: u32,
    /// Whether sending stopped early because of the backlog.
    pub(super) was_abandoned: bool,
    /// Whether the last response came more than a tenth of the schedule's length after its end, not counting
    /// the time for which cross-shard transfers may wait for their round.
    pub(super) fell_behind: bool,
    /// The number of operations on all shards.
    pub(super) operations: u64,
    pub(super) timing: ResponseTimings,
    /// The number of operations that failed, by status.
    pub(super) failures: BTreeMap<String, u64>,
}

/// The number of operations in a command, the statuses of those that failed, and the command's latency.
type CompletedCommand = (usize, Vec<String>, Duration);

impl ScheduledSendResult {
    fn record_completion(
        &mut self,
        joined: Result<LoadResult<CompletedCommand>, tokio::task::JoinError>,
    ) -> LoadResult<()> {
        let (operations, failures, latency) =
            joined.map_err(|error| LoadError::ChildProcess(error.to_string()))??;
        self.operations += operations as u64;
        self.timing.record_response(Duration::ZERO, latency, operations as u64);
        for status in failures {
            *self.failures.entry(status).or_default() += 1;
        }
        Ok(())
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
    cluster.admin_client.block_on(async {
        let (start, mut in_flight, mut result) =
            (Instant::now(), JoinSet::new(), ScheduledSendResult::default());
        for number in 0..schedule.commands_per_shard {
            while let Some(joined) = in_flight.try_join_next() {
                result.record_completion(joined)?;
            }
            if in_flight.len() as u64 > u64::from(schedule.backlog_max) * u64::from(shards) {
                result.was_abandoned = true;
                break;
            }
            for (position, (shard, client)) in (0_u32..).zip(cluster.leader_clients.iter().enumerate()) {
                let due = start + schedule.offset(number, position, shards);
                let (client, command) = (client.clone(), command(shard, number));
                tokio::time::sleep_until(due).await;
                in_flight.spawn(async move {
                    let (operations, failures) = Box::pin(execute_shard_command(&client, command)).await?;
                    Ok((operations, failures, due.elapsed()))
                });
            }
            result.commands_per_shard += 1;
        }
        while let Some(joined) = in_flight.join_next().await {
            result.record_completion(joined)?;
        }
        let length = schedule.interval * result.commands_per_shard;
        result.fell_behind = start.elapsed() > length + length / 10 + schedule.queue_wait_max;
        tokio::time::sleep_until(start + length).await;
        Ok(result)
    })
}

/// Executes a command. Returns its number of operations and the statuses of those that failed. `exists` is a
/// success, because it is the response to a retry.
async fn execute_shard_command(client: &Client, command: ShardCommand) -> LoadResult<(usize, Vec<String>)> {
    fn count_and_failed_statuses<'a>(
        statuses: impl ExactSizeIterator<Item = &'a str>,
        successes: [&str; 2],
    ) -> (usize, Vec<String>) {
        (statuses.len(), statuses.filter(|status| !successes.contains(status)).map(str::to_owned).collect())
    }
    Ok(match command {
        ShardCommand::CreateAccounts(accounts) => count_and_failed_statuses(
            client.create_accounts(&accounts).await?.iter().map(|outcome| outcome.status.name()),
            [CreateAccountStatus::Created.name(), CreateAccountStatus::Exists.name()],
        ),
        ShardCommand::CreateTransfers(transfers) if transfers.is_empty() => (0, Vec::new()),
        ShardCommand::CreateTransfers(transfers) => count_and_failed_statuses(
            client.create_transfers(&transfers).await?.iter().map(|outcome| outcome.status.name()),
            [CreateTransferStatus::Created.name(), CreateTransferStatus::Exists.name()],
        ),
        ShardCommand::Loans(command) => {
            let wire::LoanCommandReply { results, .. } = client.submit_loan_command(&command).await?;
            count_and_failed_statuses(
                results.iter().map(|result| result.name.as_str()),
                [LoanStatus::Created.name(), LoanStatus::Exists.name()],
            )
        }
        ShardCommand::LookUpLoans(ids) => {
            let found = client.lookup_loans(&ids).await?;
            let missing = found.iter().filter(|loan| loan.is_none());
            (found.len(), missing.map(|_| "loan_not_found".to_owned()).collect())
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_keep_the_load_and_reach_all_shards_at_once() {
        let collected = |rate, batch_size, round_ms| {
            let schedule = SendSchedule::at_rate(rate, Duration::from_secs(6), Duration::from_secs(5))
                .collected_into_rounds(Duration::from_millis(round_ms), batch_size);
            let is_staggered = schedule.offset(1, 0, 3) != schedule.offset(1, 2, 3);
            (schedule.commands_per_shard, schedule.transfers_per_round, is_staggered)
        };
        assert_eq!(collected(3.0, 1_000, 512), (12, Some(1_500), false));
        assert_eq!(collected(1.0, 1_000, 512), (6, Some(1_000), false), "a command is never divided");
        assert_eq!(collected(30.0, 1_000, 512), (22, Some(8_181), false), "a command has a maximum size");
        assert_eq!(collected(3.0, 100, 0), (18, None, true));
    }
}
