//! Resumes a shard's day-end once it has stalled, because the shard is new or the day-end's caller has abandoned it.

use super::ReconcilerRound;
use crate::directory::{DirectoryChange, ShardEntry};
use crate::error::ServeError;
use crate::peer_request::{PeerRequest, ShardQuery};
use crate::shard::reads::decode_business_date;
use fen_book::BusinessDate;
use fen_book::loan::command::LoanCommand;
use fen_raft::GroupId;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a shard's day-end may stall before the reconciler resumes it.
const DAY_END_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for preparing a round's resumed chunks. It includes about 2 s for finding that another shard is down.
const DAY_END_PREPARATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Makes the cross-shard payments that must precede some shards' next chunks of a day-end through a given day, within a
/// timeout. Returns one result for each shard, in order. The gateway implements it.
pub(crate) type PrepareDayEndChunks =
    Box<dyn Fn(Vec<GroupId>, BusinessDate, Duration) -> PreparedDayEndChunks + Send + Sync>;
type PreparedDayEndChunks = BoxFuture<'static, Result<Vec<PreparedDayEndChunk>, ServeError>>;
/// The last day that a chunk may close, or `None` if the shard must wait for others.
type PreparedDayEndChunk = Result<Option<BusinessDate>, ServeError>;

/// Each shard's business date and the time since which it is unchanged, while a day is being closed. The
/// caller that requested the day-end drives it; the reconciler only resumes abandoned work.
pub(super) type DayEndTimersByShard = BTreeMap<u32, (Option<i32>, Instant)>;

impl ReconcilerRound<'_> {
    /// Checks whether a shard's day-end lags behind the others because it is new or was interrupted, and queues it once it has stalled.
    pub(super) async fn check_day_end(&mut self, shard: &ShardEntry) {
        let Some(through) = self.cluster_directory.last_closed_day else { return };
        let group = GroupId(shard.group);
        let response = self.request_from_leader(group, &PeerRequest::Read(ShardQuery::BusinessDate)).await;
        let date = match response.and_then(|response| decode_business_date(&response)) {
            Ok(date) => date.map(BusinessDate::get),
            Err(error) => {
                self.pending_steps.push(format!("shard {}: {error}", shard.group));
                return;
            }
        };
        if date.is_some_and(|date| date > through) {
            self.day_end_timers_by_shard.remove(&shard.group);
            return;
        }
        if let Some(closed) = date.map(|date| date.saturating_sub(1))
            && self.cluster_directory.replaces_rejected_closed_day(closed)
        {
            self.pending_steps
                .push(format!("shard {}: cancelling a day-end that is too far ahead", shard.group));
            self.try_change_directory(&DirectoryChange::CloseDay { through: closed }).await;
            return;
        }
        let now = Instant::now();
        let progress = self.day_end_timers_by_shard.entry(shard.group).or_insert((date, now));
        if progress.0 != date {
            *progress = (date, now);
        }
        if progress.1.elapsed() >= DAY_END_TIMEOUT {
            self.stalled_day_ends.push(group);
        } else {
            self.record_running_day_end(group);
        }
    }

    fn record_running_day_end(&mut self, group: GroupId) {
        self.running_day_ends += 1;
        self.pending_steps.push(format!("shard {}: day-end is in progress", group.0));
    }

    /// Resumes the stalled day-ends. Their chunks are prepared together, because that queries every shard.
    pub(super) async fn resume_day_ends(&mut self) {
        let Some(through) = self.cluster_directory.last_closed_day else { return };
        let groups = std::mem::take(&mut self.stalled_day_ends);
        if groups.is_empty() {
            return;
        }
        let through = BusinessDate::new(through);
        let prepared = (self.prepare_day_end_chunks)(groups.clone(), through, DAY_END_PREPARATION_TIMEOUT);
        let chunks = match prepared.await {
            Ok(chunks) => chunks,
            Err(error) => {
                for group in groups {
                    self.pending_steps.push(format!("shard {}: day-end: {error}", group.0));
                }
                return;
            }
        };
        for (group, chunk) in groups.into_iter().zip(chunks) {
            match self.resume_day_end(group, chunk).await {
                Ok(true) => {
                    self.has_advanced = true;
                    self.pending_steps.push(format!("shard {}: resuming day-end", group.0));
                }
                Ok(false) => self.record_running_day_end(group),
                Err(error) => self.pending_steps.push(format!("shard {}: day-end: {error}", group.0)),
            }
        }
    }

    /// Sends the next chunk of a stalled day-end, unless the shard must wait for others. Returns whether it was sent.
    async fn resume_day_end(
        &mut self,
        group: GroupId,
        chunk: PreparedDayEndChunk,
    ) -> Result<bool, ServeError> {
        let Some(through) = chunk? else { return Ok(false) };
        let command = LoanCommand::DayEnd { through, loans_max: 0 }.encode();
        let reply = self.submit_loan_command(group, command).await?;
        // The reconciler's own progress does not end the stall, so the next chunk follows without a new wait.
        if let (Some(step), Some(progress)) = (reply.day_end, self.day_end_timers_by_shard.get_mut(&group.0))
        {
            progress.0 = Some(step.business_date);
        }
        Ok(true)
    }
}
