//! Makes the cross-shard payments that a day-end's last chunks have ordered and its caller has abandoned.
//!
//! The caller makes these payments once every shard has responded. If it disconnects or fails first, the cluster
//! directory's leader makes them, in the same order.
//!
//! **Invariant.** The leader never makes such a payment in place of a call that is still running, however slow it is:
//!
//! - It waits until every shard has closed the day, even a lost one. The payee's day-end could otherwise use the funds
//!   a day early.
//! - It then waits until the payments have been unchanged for the longest duration of a call. A remainder leaves its
//!   shard's list before it arrives, so the caller would return without waiting for one that the leader is paying.

use super::{decode_payments, retain_day_end_payments, retain_ordered_through};
use crate::{CALL_TIMEOUT_MAX, CallContext, Gateway};
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::{Transfer, TransferId};
use fen_node::poll_interval::ShardPollInterval;
use fen_raft::GroupId;
use fen_shard::reads::decode_business_date;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between checks. The shards are queried only until a day-end is found to be complete.
const PAYMENT_POLL_INTERVAL: ShardPollInterval = ShardPollInterval {
    per_shard: Duration::from_millis(500),
    min: Duration::from_secs(2),
    max: CALL_TIMEOUT_MAX,
};

/// The state of the latest day-end on a set of shards.
#[derive(Clone, PartialEq, Eq, Debug)]
enum DayEndState {
    /// A shard has not closed the day, or may not have.
    Open,
    /// Every shard has closed the day, and these payments are outstanding.
    Closed(Vec<TransferId>),
}

/// Tracks for how long the same payments have been outstanding after every shard closed the day.
#[derive(Default)]
struct AbandonmentTimer(Option<(Vec<TransferId>, Instant)>);

impl AbandonmentTimer {
    /// Records the result of a check, and returns whether the payments are abandoned.
    fn observe(&mut self, state: DayEndState, now: Instant) -> bool {
        let previous = self.0.take();
        let DayEndState::Closed(payments) = state else { return false };
        let since = previous.filter(|(before, _)| *before == payments).map_or(now, |(_, since)| since);
        self.0 = Some((payments, since));
        now.duration_since(since) >= CALL_TIMEOUT_MAX
    }
}

/// Returns whether a response to [`ShardQuery::BusinessDate`] shows that `day` is closed.
fn has_closed_day(response: &[u8], day: i32) -> bool {
    matches!(decode_business_date(response), Ok(Some(date)) if date.get() > day)
}

impl Gateway {
    /// Makes abandoned payments while this node leads the cluster directory. Runs until the node stops.
    pub async fn resume_day_end_payments(self) {
        let router = self.router();
        let (mut completed_day, mut timer) = (None, AbandonmentTimer::default());
        loop {
            let interval = PAYMENT_POLL_INTERVAL.for_shards(router.directory().shards.len());
            tokio::time::sleep(interval).await;
            let directory = router.directory();
            let is_responsible = directory.shards.len() > 1
                && router.read_only_reason().is_none()
                && router.directory_group().is_some_and(|group| group.status().is_leader);
            let day = directory.last_closed_day.filter(|day| is_responsible && completed_day != Some(*day));
            let state = match day {
                Some(day) => Box::pin(self.read_day_end_state(day)).await.unwrap_or(DayEndState::Open),
                None => DayEndState::Open,
            };
            if state == DayEndState::Closed(Vec::new()) {
                completed_day = day;
            } else if timer.observe(state, Instant::now())
                && let Some(day) = day
            {
                // The next day-end may start meanwhile, and its payments must wait for the other shards.
                let select = move |due: &mut Vec<Transfer>| {
                    retain_day_end_payments(due);
                    retain_ordered_through(due, day);
                };
                let call = CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false);
                let payments = self.pay_for_receivables_on_shards(None, &select, &call);
                if let Err(error) = Box::pin(payments).await {
                    tracing::debug!(%error, "day-end payments will be retried");
                }
            }
        }
    }

    /// Makes the payments that must precede a chunk that the reconciler sends to a shard that is not in lockstep. Those of
    /// its last chunk are left to the caller or to [`Self::resume_day_end_payments`], because another shard may only be slow.
    pub(super) async fn pay_before_resumed_chunk(
        &self,
        group: GroupId,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        // The date is read second, because the last chunk may be applied between the reads.
        if self.read_day_end_payments(vec![group], call).await?.is_empty() {
            return Ok(());
        }
        let Some(day) = self.directory().last_closed_day else { return Ok(()) };
        if self.have_closed_day(vec![group], day, call).await? {
            return Ok(());
        }
        self.pay_for_receivables_of_shard(group, call).await
    }

    /// Reads the state of the day-end through `day` on all shards.
    async fn read_day_end_state(&self, day: i32) -> Result<DayEndState, ServeError> {
        let call = CallContext::with_timeout(None, false);
        let shards = self.all_shards()?;
        let shard_count = shards.len();
        if !self.have_closed_day(shards.clone(), day, &call).await? {
            return Ok(DayEndState::Open);
        }
        let payments = self.read_day_end_payments(shards, &call).await?;
        // The next day-end may have ordered these payments, or a split may have moved others.
        let latest = self.latest_directory(&call).await?;
        let is_current = latest.last_closed_day == Some(day) && latest.shards.len() == shard_count;
        Ok(if is_current { DayEndState::Closed(payments) } else { DayEndState::Open })
    }

    async fn have_closed_day(
        &self,
        shards: Vec<GroupId>,
        day: i32,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let dates = self.query_shards(shards, &ShardQuery::BusinessDate, call).await?;
        Ok(dates.into_iter().all(|(_group, date)| has_closed_day(&date, day)))
    }

    /// Returns the ids of the outstanding payments that day-end has ordered on these shards.
    async fn read_day_end_payments(
        &self,
        shards: Vec<GroupId>,
        call: &CallContext,
    ) -> Result<Vec<TransferId>, ServeError> {
        let mut ids = Vec::new();
        for (_group, response) in self.query_shards(shards, &ShardQuery::ReceivablePayments, call).await? {
            let mut due = decode_payments(response)?;
            retain_day_end_payments(&mut due);
            ids.extend(due.iter().map(|payment| payment.id));
        }
        Ok(ids)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn closed(ids: &[u128]) -> DayEndState {
        DayEndState::Closed(ids.iter().copied().map(TransferId::new).collect())
    }

    #[test]
    fn payments_wait_for_the_last_shard_and_then_for_its_caller() {
        let (mut timer, start) = (AbandonmentTimer::default(), Instant::now());
        let closed_at = start + CALL_TIMEOUT_MAX * 10;
        assert!(!timer.observe(DayEndState::Open, start));
        assert!(!timer.observe(DayEndState::Open, closed_at));
        assert!(!timer.observe(closed(&[1]), closed_at));
        assert!(!timer.observe(closed(&[1]), closed_at + CALL_TIMEOUT_MAX / 2));
        assert!(timer.observe(closed(&[1]), closed_at + CALL_TIMEOUT_MAX));
    }

    #[test]
    fn progress_or_an_open_shard_restarts_the_wait() {
        for interruption in [closed(&[1, 2]), DayEndState::Open] {
            let (mut timer, start) = (AbandonmentTimer::default(), Instant::now());
            assert!(!timer.observe(closed(&[2]), start));
            assert!(!timer.observe(interruption, start + CALL_TIMEOUT_MAX));
            assert!(!timer.observe(closed(&[2]), start + CALL_TIMEOUT_MAX * 2));
            assert!(timer.observe(closed(&[2]), start + CALL_TIMEOUT_MAX * 3));
        }
    }

    #[test]
    fn day_is_closed_only_by_a_later_business_date() {
        assert!(!has_closed_day(&[], 7));
        assert!(!has_closed_day(&7_i32.to_le_bytes(), 7));
        assert!(has_closed_day(&8_i32.to_le_bytes(), 7));
    }
}
