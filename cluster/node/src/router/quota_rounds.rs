//! Divides a loan product's limits among the shards, on the leader of a shard whose quota is too small for a
//! command. `shard/lending_quotas.rs` describes the protocol.
//!
//! The leader of a shard that exceeds its quota runs a round too: a *correction*. The responses to loan, agreement and
//! product commands wait for it, so that a later disbursement on any shard counts their effect. They wait for a limited
//! time and never fail because of it. A background task retries corrections, including those that a previous leader left
//! undone.

use super::ShardRouter;
use crate::directory::Directory;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::PeerRequest;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::kind;
use fen_shard::lending_quotas::{self, NEEDS_QUOTA_RESPONSE_TAG, QuotaCommand, QuotaDemand, QuotaResponse};
use fen_shard::proposer::Proposer;
use fen_shard::slot_check::unwrap_command;
use futures_util::future::{join_all, try_join_all};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for one round.
const LENDING_QUOTA_ROUND_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of rounds after which the client is asked to retry.
const LENDING_QUOTA_ROUNDS_MAX: u32 = 6;
/// The base delay before a retry, after another node's round has superseded this node's.
const LENDING_QUOTA_ROUND_BACKOFF: Duration = Duration::from_millis(3);
/// The timeout for a correction. It also limits the total time for which an outage delays a shard's responses.
const QUOTA_CORRECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a leader checks whether its shard exceeds a quota.
const QUOTA_CORRECTION_INTERVAL: Duration = Duration::from_secs(1);
/// The start of the message for a round that cannot be completed.
const QUOTA_ROUND_FAILURE: &str = "cannot check the limits of the loan product or the sandbox";

/// Returns the demands if a response asks for larger quotas.
fn parse_unmet_quota_demands(response: &[u8]) -> Option<Vec<QuotaDemand>> {
    serde_json::from_slice(response.strip_prefix(&[NEEDS_QUOTA_RESPONSE_TAG])?).ok()
}

/// Returns the delay before another round. Competing shards wait for different times.
fn round_backoff(group: GroupId, attempt: u32) -> Duration {
    LENDING_QUOTA_ROUND_BACKOFF * ((1 + (group.0 + attempt) % 8) << attempt.min(LENDING_QUOTA_ROUNDS_MAX))
}

impl ShardRouter {
    /// Appends a command to the log of a shard that this node leads.
    pub(super) async fn submit_locally(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
    ) -> Result<Bytes, ServeError> {
        if !lending_quotas::may_use_quotas(unwrap_command(&command).0) {
            return self.submit_claiming_ids(proposer, command).await;
        }
        let response = self.submit_claiming_ids(proposer, command.clone()).await?;
        let response = match parse_unmet_quota_demands(&response) {
            None => response,
            Some(demands) => Box::pin(self.submit_with_quota_rounds(proposer, command, demands)).await?,
        };
        if proposer.exceeds_lending_quota() {
            let deadline = *self
                .quota_correction_deadlines
                .lock()
                .entry(proposer.group().id())
                .or_insert_with(|| Instant::now() + QUOTA_CORRECTION_TIMEOUT);
            Box::pin(self.correct_quotas(proposer, deadline)).await;
        }
        Ok(response)
    }

    /// Corrects the quotas that the shards led by this node exceed. Runs until the node stops.
    pub async fn run_quota_corrections(self) {
        loop {
            self.clocks().poll_tick().sleep_at_most(QUOTA_CORRECTION_INTERVAL).await;
            let mut proposers = self.proposers();
            proposers
                .retain(|proposer| proposer.exceeds_lending_quota() && proposer.group().status().is_leader);
            proposers.sort_by_key(|proposer| proposer.group().id());
            self.quota_correction_deadlines
                .lock()
                .retain(|group, _| proposers.iter().any(|proposer| proposer.group().id() == *group));
            if self.read_only_reason().is_none() {
                let deadline = Instant::now() + QUOTA_CORRECTION_TIMEOUT;
                join_all(proposers.iter().map(|proposer| self.correct_quotas(proposer, deadline))).await;
            }
        }
    }

    /// Retries a correction until it succeeds or the deadline passes.
    async fn correct_quotas(&self, proposer: &Proposer, deadline: Instant) {
        if Instant::now() >= deadline {
            return;
        }
        let group = proposer.group().id();
        let attempts = async {
            let mut attempt = 0;
            while let Err(error) = self.try_correct_quotas(proposer).await {
                tracing::debug!(shard = group.0, %error, "cannot correct the lending quotas");
                tokio::time::sleep(round_backoff(group, attempt)).await;
                attempt += 1;
            }
        };
        let attempts = Arc::new(Caller::cluster_internal()).run_in_scope(attempts);
        if tokio::time::timeout_at(deadline, attempts).await.is_ok() {
            self.quota_correction_deadlines.lock().remove(&group);
        }
    }

    /// Runs a round for each product whose quota the shard exceeds. Returns `Busy` if another round supersedes one.
    async fn try_correct_quotas(&self, proposer: &Proposer) -> Result<(), ServeError> {
        let _turn = self.lending_quota_lock.lock().await;
        let demands: Vec<QuotaDemand> = proposer
            .group()
            .read_local(|machine| machine.books().exceeded_quotas().collect::<Vec<_>>())
            .await?;
        for demand in &demands {
            // No command is waiting, so an exclusive grant would be outdated by the time that one uses it.
            if !self.run_lending_quota_round(None, demand).await? {
                return Err(ServeError::Busy);
            }
        }
        Ok(())
    }

    async fn submit_with_quota_rounds(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
        mut demands: Vec<QuotaDemand>,
    ) -> Result<Bytes, ServeError> {
        let group = proposer.group().id();
        self.require_other_shards(group).await?;
        let _turn = if let Ok(turn) = self.lending_quota_lock.try_lock() {
            turn
        } else {
            // The round in progress may leave enough quota for this command, so retry it before starting another round.
            demands.clear();
            // If a shard is lost meanwhile, every round fails, and without a timeout the waiting commands would accumulate.
            let turn = tokio::time::timeout(LENDING_QUOTA_ROUND_TIMEOUT, self.lending_quota_lock.lock());
            let Ok(turn) = turn.await else {
                self.require_other_shards(group).await?;
                return Err(ServeError::timed_out().to_unavailable(QUOTA_ROUND_FAILURE));
            };
            turn
        };
        for attempt in 0..LENDING_QUOTA_ROUNDS_MAX {
            for demand in &demands {
                Arc::new(Caller::cluster_internal())
                    .run_in_scope(self.run_lending_quota_round(Some(group), demand))
                    .await?;
            }
            let response = self.submit_claiming_ids(proposer, command.clone()).await?;
            let Some(unmet) = parse_unmet_quota_demands(&response) else { return Ok(response) };
            demands = unmet;
            tokio::time::sleep(round_backoff(group, attempt)).await;
        }
        Err(ServeError::Busy)
    }

    /// Returns an error that names the lost shards, without which no round can succeed.
    async fn require_other_shards(&self, local: GroupId) -> Result<(), ServeError> {
        let mut shards: BTreeSet<GroupId> =
            self.directory().shards.iter().map(|shard| GroupId(shard.group)).collect();
        shards.remove(&local);
        let result =
            self.require_available_shards(shards, Instant::now() + LENDING_QUOTA_ROUND_TIMEOUT).await;
        result.map_err(|error| error.in_remote_step(QUOTA_ROUND_FAILURE))
    }

    /// Runs one round, which grants the demand to `requester`, if there is one. Returns whether it revoked the earlier
    /// grants of all shards. It grants nothing if another round supersedes it.
    async fn run_lending_quota_round(
        &self,
        requester: Option<GroupId>,
        demand: &QuotaDemand,
    ) -> Result<bool, ServeError> {
        let (directory, deadline) = (self.directory(), Instant::now() + LENDING_QUOTA_ROUND_TIMEOUT);
        // Reading first also keeps the quotas of healthy shards intact while another shard is down.
        let read = QuotaCommand { product: demand.product, round_number: 0, grant: None };
        let seen = self.send_quota_command_to_all(&directory, read, deadline).await?;
        let round_number = 1 + seen.iter().map(|response| response.highest_round_number).max().unwrap_or(0);
        let frozen = self
            .send_quota_command_to_all(&directory, QuotaCommand { round_number, ..read }, deadline)
            .await?;
        if !frozen.iter().all(|response| response.is_accepted) {
            return Ok(false);
        }
        let usages: Vec<_> = frozen.iter().map(|response| response.usage).collect();
        let (own, other) = lending_quotas::divide_remaining_limits(demand, &usages);
        let grants = directory.shards.iter().map(|shard| {
            let grant = Some(if requester == Some(GroupId(shard.group)) { own } else { other });
            self.send_quota_command(
                GroupId(shard.group),
                QuotaCommand { round_number, grant, ..read },
                deadline,
            )
        });
        // A shard that misses its grant starts a round of its own when it needs one.
        join_all(grants).await;
        Ok(true)
    }

    /// Sends a command to all shards, and checks that together they serve every customer.
    async fn send_quota_command_to_all(
        &self,
        directory: &Directory,
        command: QuotaCommand,
        deadline: Instant,
    ) -> Result<Vec<QuotaResponse>, ServeError> {
        let requests = directory.shards.iter().map(|shard| async move {
            let group = GroupId(shard.group);
            let response = self.send_quota_command(group, command, deadline).await?;
            let is_current = response.routing_slot_count == 0
                || response.routing_slot_count == directory.slot_count(group);
            if is_current { Ok(response) } else { Err(ServeError::Busy) }
        });
        try_join_all(requests).await
    }

    async fn send_quota_command(
        &self,
        group: GroupId,
        command: QuotaCommand,
        deadline: Instant,
    ) -> Result<QuotaResponse, ServeError> {
        let body = Bytes::from(serde_json::to_vec(&command).expect("a quota command always serialises"));
        let request = PeerRequest::SubmitCommand(PackedCommand { kind: kind::LENDING_QUOTA, body });
        let response = self.request_from_leader(group, &request, deadline).await;
        let response = response.map_err(|error| error.in_remote_step(QUOTA_ROUND_FAILURE))?;
        serde_json::from_slice(&response.bytes).map_err(|_| malformed_response())
    }
}
