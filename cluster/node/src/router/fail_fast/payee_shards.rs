//! Lets a batch fail fast on its payers' leader, after it is applied there.
//!
//! Only that leader knows which events wait for which payees' shard. The batch counts towards the leader's limit on the requests
//! that wait for a lost shard. Its transfers stay in flight, and the cross-shard driver completes them without a waiting caller.
//!
//! A batch probes no shard until that shard has an outage. The driver's slow steps detect it.

use super::{FailFastLimiter, PROBE_INTERVAL};
use crate::router::ShardRouter;
use crate::router::closed_payees::find_reservation;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::CrossShardBatch;
use fen_book::home::home;
use fen_book::{AccountId, Transfer};
use fen_raft::GroupId;
use fen_shard::books::ShardLedger;
use fen_shard::cross_shard_transfer::steps;
use fen_shard::proposer::Proposer;
use fen_shard::proposer::cross_shard::{OutageMonitor, submit_cross_shard};
use futures_util::future::{BoxFuture, select_all};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// The time by which a cross-shard step may take longer than other requests, because it is large and needs a commit.
const STEP_EXTRA_LATENCY: Duration = Duration::from_millis(250);

impl FailFastLimiter {
    /// Runs a request that is never rejected, and probes its shard while it is slow.
    pub(super) async fn run_step<T, F: Future<Output = bool>>(
        &self,
        group: GroupId,
        step: impl Future<Output = Result<T, ServeError>>,
        probe: impl Fn() -> F,
    ) -> Result<T, ServeError> {
        let probes = async {
            sleep(self.timing.leader_check_delay(PROBE_INTERVAL + STEP_EXTRA_LATENCY)).await;
            loop {
                self.probe_if_due(group, &probe).await;
                self.wait_until_next_check(group).await;
            }
        };
        let response = tokio::select! {
            biased;
            result = step => result,
            never = probes => never,
        }?;
        self.record_response(group);
        Ok(response)
    }

    /// Like [`FailFastLimiter::wait_for_rejection`], but sends no probe before the shard has an outage.
    pub(super) async fn wait_for_payee_shard_rejection<F: Future<Output = bool>>(
        &self,
        group: GroupId,
        probe: impl Fn() -> F,
    ) -> ServeError {
        loop {
            let confirmed = self.outage_confirmed.notified();
            if self.has_outage(group) {
                return self.wait_for_rejection(group, probe).await;
            }
            confirmed.await;
        }
    }
}

impl ShardRouter {
    /// Runs a cross-shard step on its payees' shard, and detects an outage of that shard.
    pub async fn run_step_with_probes<T>(
        &self,
        group: GroupId,
        step: impl Future<Output = Result<T, ServeError>>,
    ) -> Result<T, ServeError> {
        self.fail_fast_limiter().run_step(group, step, || self.has_reachable_leader(group)).await
    }

    /// Serves a batch with cross-shard transfers on its payers' leader.
    pub(crate) async fn serve_cross_shard_batch(
        &self,
        proposer: &Proposer,
        batch: CrossShardBatch,
    ) -> Result<Bytes, ServeError> {
        let events = self.mark_closed_payees(proposer, batch.events).await?;
        let outages = batch.fails_fast.then_some::<&dyn OutageMonitor>(self);
        submit_cross_shard(proposer, events, outages).await
    }

    /// Returns the shards that currently own these accounts.
    fn payee_shards(&self, payees: &[AccountId]) -> BTreeSet<GroupId> {
        let directory = self.directory();
        payees.iter().filter_map(|payee| directory.shard_of_slot(home(*payee).slot()?)).collect()
    }
}

impl OutageMonitor for ShardRouter {
    fn wait_for_any_outage(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.fail_fast_limiter().wait_for_any_outage())
    }

    fn wait_for_rejection<'a>(
        &'a self,
        proposer: &'a Proposer,
        events: Vec<Transfer>,
        batch_event_count: usize,
    ) -> BoxFuture<'a, ServeError> {
        Box::pin(async move {
            let read = proposer.group().read_local(move |machine| find_payees(machine.books(), &events));
            // If the replica has stopped, the batch ends with the loss of leadership.
            let payees = read.await.unwrap_or_default();
            let mut rejections = Vec::new();
            for shard in self.payee_shards(&payees) {
                let probe = move || self.has_reachable_leader(shard);
                rejections
                    .push(Box::pin(self.fail_fast_limiter().wait_for_payee_shard_rejection(shard, probe)));
            }
            if rejections.is_empty() {
                return std::future::pending().await;
            }
            let rejection = select_all(rejections).await.0;
            self.fail_fast_limiter().pace_rejection(batch_event_count).await;
            rejection
        })
    }
}

/// Returns the payees of new cross-shard transfers, and of the open reservations that the other events post or void.
fn find_payees(books: &ShardLedger, events: &[Transfer]) -> Vec<AccountId> {
    let payee = |event: &Transfer| {
        if steps::unmark_cross_shard(event).is_some() {
            return Some(event.credit_account_id);
        }
        Some(find_reservation(books, event.pending_id)?.transfer.credit_account_id)
    };
    events.iter().filter_map(payee).collect()
}
