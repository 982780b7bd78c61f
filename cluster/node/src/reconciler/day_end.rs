//! Resumes a shard's day-end once it has stalled, because the shard is new or the day-end's caller has abandoned it.
//!
//! **Limits.** Progress is detected by business date, so the reconciler also joins a caller if no shard finishes a day
//! within [`DAY_END_TIMEOUT`]. A resumed chunk that times out but is applied counts as a caller's progress, and delays the next by a round.

use super::ReconcilerRound;
use crate::directory::{DirectoryChange, ShardEntry};
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_book::BusinessDate;
use fen_book::loan::command::LoanCommand;
use fen_raft::GroupId;
use fen_shard::reads::decode_business_date;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a day-end may make no progress on any shard before the reconciler resumes it.
const DAY_END_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for preparing a round's resumed chunks. It includes 2 to 4 s, depending on the election timeout, for finding that another shard is down.
const DAY_END_PREPARATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Makes the cross-shard payments that must precede some shards' next chunks of a day-end through a given day, within a
/// timeout. Returns one result for each shard, in order. The gateway implements it.
pub type PrepareDayEndChunks =
    Box<dyn Fn(Vec<GroupId>, BusinessDate, Duration) -> PreparedDayEndChunks + Send + Sync>;
type PreparedDayEndChunks = BoxFuture<'static, Result<Vec<PreparedDayEndChunk>, ServeError>>;
/// The last day that a chunk may close, or `None` if the shard must wait for others.
type PreparedDayEndChunk = Result<Option<BusinessDate>, ServeError>;

/// The business date of each shard that is closing a day, and the time since which no caller has made progress. The
/// caller that requested the day-end drives it; the reconciler only resumes abandoned work.
#[derive(Default)]
pub(super) struct DayEndTimersByShard(BTreeMap<u32, (Option<i32>, Instant)>);

impl DayEndTimersByShard {
    /// Records a shard's business date during a day-end through `through`, and returns whether a caller has advanced it.
    /// That restarts every shard's timer, because a caller drives all shards: the others are slow or wait in lockstep.
    fn observe(&mut self, group: u32, date: Option<i32>, through: i32, now: Instant) -> bool {
        let (known_date, _) = self.0.entry(group).or_insert((date, now));
        let has_progressed = std::mem::replace(known_date, date) != date;
        if has_progressed {
            for (_, since) in self.0.values_mut() {
                *since = now;
            }
        }
        if has_closed(date, through) {
            self.0.remove(&group);
        }
        has_progressed
    }

    /// Records the business date after a chunk that the reconciler sent. Its own progress does not end the stall, so the
    /// next chunk follows without a new wait.
    fn record_resumed_chunk(&mut self, group: u32, date: i32) {
        if let Some((known_date, _)) = self.0.get_mut(&group) {
            *known_date = Some(date);
        }
    }

    fn is_stalled(&self, group: u32, now: Instant) -> bool {
        self.0.get(&group).is_some_and(|(_, since)| now.duration_since(*since) >= DAY_END_TIMEOUT)
    }
}

fn has_closed(business_date: Option<i32>, day: i32) -> bool {
    business_date.is_some_and(|date| date > day)
}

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
        let now = Instant::now();
        if self.day_end_timers_by_shard.observe(shard.group, date, through, now) {
            // The shards that this round has already queued were only slow.
            for queued in std::mem::take(&mut self.stalled_day_ends) {
                self.record_running_day_end(queued);
            }
        }
        if has_closed(date, through) {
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
        if self.day_end_timers_by_shard.is_stalled(shard.group, now) {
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
        if let Some(step) = reply.day_end {
            self.day_end_timers_by_shard.record_resumed_chunk(group.0, step.business_date);
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THROUGH: i32 = 7;

    /// Returns the timers after a round at `start` has found shards 1 and 2 on day 5.
    fn start_day_end(start: Instant) -> DayEndTimersByShard {
        let mut timers = DayEndTimersByShard::default();
        for group in [1, 2] {
            assert!(!timers.observe(group, Some(5), THROUGH, start));
            assert!(!timers.is_stalled(group, start));
        }
        timers
    }

    #[test]
    fn slow_shard_stalls_only_after_the_last_progress_on_any_shard() {
        for date in [6, THROUGH + 1] {
            let start = Instant::now();
            let mut timers = start_day_end(start);
            let [second_round, third_round] = [1_u32, 2].map(|count| start + DAY_END_TIMEOUT * count);
            assert!(timers.observe(1, Some(date), THROUGH, second_round));
            assert!(!timers.observe(2, Some(5), THROUGH, second_round));
            assert!(!timers.is_stalled(2, second_round));

            assert!(!timers.observe(1, Some(date), THROUGH, third_round));
            assert!(!timers.observe(2, Some(5), THROUGH, third_round));
            assert!(timers.is_stalled(2, third_round));
        }
    }

    #[test]
    fn resumed_chunks_do_not_restart_the_timers() {
        let start = Instant::now();
        let (mut timers, now) = (start_day_end(start), start + DAY_END_TIMEOUT);
        for (group, date) in [(1, THROUGH + 1), (2, 6)] {
            timers.record_resumed_chunk(group, date);
            assert!(!timers.observe(group, Some(date), THROUGH, now));
        }
        assert!(!timers.is_stalled(1, now));
        assert!(timers.is_stalled(2, now));
    }

    #[test]
    fn next_day_end_starts_a_new_timer() {
        let start = Instant::now();
        let (mut timers, now) = (start_day_end(start), start + DAY_END_TIMEOUT);
        assert!(timers.observe(1, Some(THROUGH + 1), THROUGH, start));
        assert!(!timers.observe(1, Some(THROUGH + 1), THROUGH + 1, now));
        assert!(!timers.is_stalled(1, now));
    }
}
