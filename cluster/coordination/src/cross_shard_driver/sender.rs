//! Submits the steps of cross-shard transfers to the target shard, and their responses to the source shard.
//!
//! **A payment that fails an assertion.** The payee's shard skips the step (`shard/skipped.rs`). Each payment
//! is then sent individually, and the shard permanently rejects the one that fails: the payer's funds are
//! returned, and the payer receives a status saying that the id is used up. A payment that has been credited
//! but cannot be recorded on the payer's shard stays open, without blocking other payments.

use super::responses::TargetShardResponses;
use super::streams::CrossShardStreamKey;
use bytes::{Bytes, BytesMut};
use fen_api::records;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_book::{CreateTransferStatus as Status, Transfer, TransferId};
use fen_net::NodeId;
use fen_node::directory::Directory;
use fen_node::router::ShardRouter;
use fen_node::router::backoff::RetryBackoff;
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::decisions::decode_decisions;
use fen_shard::cross_shard_transfer::ranges::{self, RANGES_ACCEPTED_RESPONSE};
use fen_shard::cross_shard_transfer::steps::{self, LegDecision, LegEnd, TRANSFERS_PER_STEP_MAX};
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_shard::kind;
use fen_shard::proposer::Proposer;
use futures_util::future::{join_all, join3};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::{Immutable, IntoBytes};

/// Timeout for one attempt on the other shard. It is long because a second copy would only slow down a busy shard. The
/// router retries sooner if the leader fails.
const STEP_ATTEMPT_TIMEOUT: Duration = Duration::from_mins(1);
/// The interval at which an attempt without a response is checked for whether it is still needed.
const ATTEMPT_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for recording ranges, after which individual decisions are recorded instead.
const RANGES_TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest delay between attempts.
const STEP_RETRY_DELAY_MIN: Duration = Duration::from_millis(10);

/// The shard that a command is for.
#[derive(Clone, Copy)]
enum StepDestination<'a> {
    SourceShard,
    /// The shard of these transfers' payees.
    TargetShard(CrossShardStreamKey, &'a [CrossShardTransfer]),
}

/// Submits the steps of one source shard.
pub(super) struct CrossShardStepSender {
    router: ShardRouter,
    proposer: Proposer,
    source_shard: u32,
    /// The leader that responded to each shard's last request, so that the next needs no redirect by a follower.
    known_leaders: Mutex<BTreeMap<GroupId, NodeId>>,
}

impl CrossShardStepSender {
    pub(super) fn new(router: ShardRouter, proposer: Proposer) -> Self {
        let source_shard = proposer.group().id().0;
        Self { router, proposer, source_shard, known_leaders: Mutex::default() }
    }

    /// Runs the next step of these transfers on their target shard. Returns `Busy` if a payee has moved.
    pub(super) async fn send(
        &self,
        key: CrossShardStreamKey,
        transfers: Vec<CrossShardTransfer>,
    ) -> Result<TargetShardResponses, ServeError> {
        // Pinned here, so that the step's large future is not moved into each enclosing one.
        let step = pin!(self.run_target_step(key, transfers));
        self.router.run_step_with_probes(key.payee_shard, step).await
    }

    async fn run_target_step(
        &self,
        key: CrossShardStreamKey,
        transfers: Vec<CrossShardTransfer>,
    ) -> Result<TargetShardResponses, ServeError> {
        let target = StepDestination::TargetShard(key, &transfers);
        if !key.awaits_target_decision {
            let ids = Box::pin(self.resolve_legs(target, &transfers)).await?;
            return Ok(TargetShardResponses::from_ended_legs(ids));
        }
        let requested = transfers.iter().map(requested_transfer);
        let (response, failing) = self.run_step(target, kind::APPLY_LEG_ON_TARGET, requested).await?;
        if failing.is_empty() {
            return TargetShardResponses::decode(transfers, &response)
                .map_err(|_| malformed_decisions_error());
        }
        let decisions =
            Box::pin(self.abort_failing_payments(target, &transfers, (response, failing))).await?;
        Ok(TargetShardResponses::from_decisions(&transfers, decisions))
    }

    /// Records responses in the source shard's log. The commands are submitted together, so that they share a
    /// log entry.
    pub(super) async fn record_responses(&self, responses: &TargetShardResponses) -> Result<(), ServeError> {
        let accepted: Vec<_> = responses.accepted_groups().map(|group| self.record_accepted(group)).collect();
        let decided = responses
            .other_decisions
            .chunks(TRANSFERS_PER_STEP_MAX)
            .map(|chunk| self.record_decisions(chunk));
        let ended = responses
            .posted_or_voided_ids
            .chunks(TRANSFERS_PER_STEP_MAX)
            .map(|chunk| self.record_leg_ends(chunk));
        let (accepted, decided, ended) = join3(join_all(accepted), join_all(decided), join_all(ended)).await;
        accepted.into_iter().chain(decided).chain(ended).collect()
    }

    /// Records accepted payments as ranges. If that fails for any reason, falls back to individual decisions, which
    /// are retried and can isolate a payment that fails an assertion.
    async fn record_accepted(&self, accepted: &[Vec<CrossShardTransfer>]) -> Result<(), ServeError> {
        let payments = || accepted.iter().flatten().map(requested_transfer);
        if !self.router.directory().has_skipped_commands(GroupId(self.source_shard)) {
            let ranges = ranges::merge_into_ranges(payments().map(|payment| payment.timestamp).collect());
            let command = encode_step_command(
                StepDestination::SourceShard,
                kind::ACCEPT_RANGES_ON_SOURCE,
                ranges.iter(),
            );
            let response = self.router.submit_if_writable(&self.proposer, command);
            let response = tokio::time::timeout(RANGES_TIMEOUT, response).await;
            if matches!(response, Ok(Ok(response)) if response == RANGES_ACCEPTED_RESPONSE) {
                return Ok(());
            }
        }
        let decisions: Vec<LegDecision> =
            payments().map(|payment| LegDecision::new(payment.id, Status::Created, payment.amount)).collect();
        Box::pin(self.record_decisions(&decisions)).await
    }

    async fn record_decisions(&self, decisions: &[LegDecision]) -> Result<(), ServeError> {
        let (_, failing) =
            self.run_step(StepDestination::SourceShard, kind::DECIDE_ON_SOURCE, decisions.iter()).await?;
        for decision in failing.into_iter().filter_map(|index| decisions.get(index)) {
            tracing::error!(
                transfer = decision.transfer_id.get(),
                "cannot record the decision of the payee's shard; the payment stays open"
            );
        }
        Ok(())
    }

    async fn record_leg_ends(&self, ids: &[TransferId]) -> Result<(), ServeError> {
        self.submit_with_retry(
            StepDestination::SourceShard,
            &encode_step_command(StepDestination::SourceShard, kind::RECORD_LEG_END_ON_SOURCE, ids.iter()),
        )
        .await
        .map(drop)
    }

    fn destination_group(&self, destination: StepDestination<'_>) -> GroupId {
        match destination {
            StepDestination::SourceShard => GroupId(self.source_shard),
            StepDestination::TargetShard(key, ..) => key.payee_shard,
        }
    }

    /// Returns whether a transfer now belongs to another stream.
    fn has_any_transfer_changed_stream(&self, destination: StepDestination<'_>) -> bool {
        let StepDestination::TargetShard(key, transfers) = destination else { return false };
        let directory = self.router.directory();
        transfers
            .iter()
            .any(|transfer| CrossShardStreamKey::for_transfer(transfer, self.source_shard, &directory) != key)
    }

    /// Sends a request to a shard's leader, directly if it is known.
    async fn try_send_to_leader(&self, group: GroupId, request: &PeerRequest) -> Result<Bytes, ServeError> {
        // A leader that fails to respond is forgotten. A local replica has more recent knowledge, which the router uses.
        let leader =
            self.lock_known_leaders().remove(&group).filter(|_| self.router.proposer(group).is_none());
        let deadline = Instant::now() + STEP_ATTEMPT_TIMEOUT;
        let response = self.router.request_with_leader_hint(leader, group, request, deadline).await?;
        self.lock_known_leaders().insert(group, response.leader);
        Ok(response.bytes)
    }

    fn lock_known_leaders(&self) -> MutexGuard<'_, BTreeMap<GroupId, NodeId>> {
        self.known_leaders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until a command is known to fail, its payees have moved, or this node is no longer the leader.
    async fn wait_until_obsolete(&self, destination: StepDestination<'_>, command: &PackedCommand) {
        loop {
            tokio::time::sleep(ATTEMPT_CHECK_INTERVAL).await;
            if self.router.directory().is_known_to_fail(self.destination_group(destination), command)
                || self.has_any_transfer_changed_stream(destination)
                || !self.proposer.group().status().is_leader
            {
                return;
            }
        }
    }

    /// Retries a command on a shard until it responds, as long as this node is leader and the payees have not
    /// moved. Returns `None` if the command fails deterministically on the shard's replicas.
    async fn submit_with_retry(
        &self,
        destination: StepDestination<'_>,
        command: &PackedCommand,
    ) -> Result<Option<Bytes>, ServeError> {
        let (group, request) =
            (self.destination_group(destination), PeerRequest::SubmitCommand(command.clone()));
        let backoff = RetryBackoff::start_with_minimum(STEP_RETRY_DELAY_MIN);
        loop {
            if self.router.directory().is_known_to_fail(group, command) {
                return Ok(None);
            }
            let response = tokio::select! {
                biased;
                response = self.try_send_to_leader(group, &request) => response,
                () = self.wait_until_obsolete(destination, command) => {
                    Err(ServeError::timed_out())
                }
            };
            let error = match response {
                Ok(response) if response.is_empty() && command.kind != kind::RECORD_LEG_END_ON_SOURCE => {
                    ServeError::internal("the command was skipped")
                }
                Ok(response) => return Ok(Some(response)),
                Err(error) => error,
            };
            if matches!(error, ServeError::InvalidRequest(_)) {
                tracing::error!(source = self.source_shard, target = group.0, fault = %error, "cross-shard step rejected");
            }
            if self.has_any_transfer_changed_stream(destination) {
                return Err(ServeError::Busy);
            }
            if !self.proposer.group().status().is_leader {
                return Err(error);
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }

    /// Runs one step for a batch of payments. If the shard fails deterministically on one of them, sends each
    /// individually so that it blocks no others. Returns the concatenated responses and the indexes of the
    /// failing payments.
    async fn run_step<'a, T: IntoBytes + Immutable + 'a>(
        &self,
        destination: StepDestination<'_>,
        command_kind: u16,
        steps: impl ExactSizeIterator<Item = &'a T> + Clone,
    ) -> Result<(Bytes, Vec<usize>), ServeError> {
        let (group, directory) = (self.destination_group(destination), self.router.directory());
        let submit =
            move |command: PackedCommand| async move { self.submit_with_retry(destination, &command).await };
        submit_isolating_failures(&directory, (group, destination), command_kind, steps, submit).await
    }

    /// Has the target permanently reject the payments on which it fails deterministically, which returns the
    /// payers' funds. Returns the decisions on all transfers, with those payments at the end.
    async fn abort_failing_payments(
        &self,
        target: StepDestination<'_>,
        transfers: &[CrossShardTransfer],
        (decisions, failing): (Bytes, Vec<usize>),
    ) -> Result<Vec<LegDecision>, ServeError> {
        let mut requested: Vec<Transfer> = transfers.iter().map(|open| open.transfer).collect();
        let aborted: Vec<Transfer> =
            failing.iter().filter_map(|index| requested.get(*index)).copied().collect();
        let mut decisions = BytesMut::from(&decisions[..]);
        for transfer in &aborted {
            tracing::error!(transfer = transfer.id.get(), "payment fails on the payee's shard; aborting it");
            let abandon = encode_step_command(target, kind::ABANDON_LEG_ON_TARGET, std::iter::once(transfer));
            let response = self.submit_with_retry(target, &abandon).await?;
            let fails = || ServeError::internal("aborting the payment also failed");
            decisions.extend_from_slice(&response.ok_or_else(fails)?);
        }
        requested.retain(|transfer| aborted.iter().all(|other| other.id != transfer.id));
        requested.extend(aborted);
        decode_decisions(&decisions, requested.iter()).ok_or_else(malformed_decisions_error)
    }

    /// Posts or voids pending legs, and returns the ids of the transfers whose legs have ended.
    async fn resolve_legs(
        &self,
        target: StepDestination<'_>,
        transfers: &[CrossShardTransfer],
    ) -> Result<Vec<TransferId>, ServeError> {
        let leg_end = |transfer: &CrossShardTransfer| match transfer.stage() {
            CrossShardStage::Posting => {
                LegEnd::post(transfer.transfer.id, transfer.posted_amount_or_initiator)
            }
            CrossShardStage::AwaitingTargetDecision
            | CrossShardStage::ReservedOnBothShards
            | CrossShardStage::Voiding => LegEnd::void(transfer.transfer.id),
        };
        let ends: Vec<LegEnd> = transfers.iter().map(leg_end).collect();
        let (response, failing) = self.run_step(target, kind::END_LEG_ON_TARGET, ends.iter()).await?;
        let results = records::unpack_results(&response).unwrap_or_default();
        let mut resolved = Vec::new();
        let succeeded = ends.iter().enumerate().filter(|(index, _)| !failing.contains(index));
        for ((_, leg_end), result) in succeeded.zip(results) {
            match Status::from_number(result.status) {
                Some(Status::Created | Status::Exists) => resolved.push(leg_end.transfer_id),
                rejected => {
                    tracing::error!(
                        transfer = leg_end.transfer_id.get(),
                        refused = ?rejected,
                        "cannot post or void a cross-shard leg; its funds remain in the clearing account"
                    );
                }
            }
        }
        Ok(resolved)
    }
}

fn requested_transfer(open: &CrossShardTransfer) -> &Transfer {
    &open.transfer
}

fn malformed_decisions_error() -> ServeError {
    ServeError::malformed("cannot decode the target shard's decisions")
}

/// Chooses the commands of [`CrossShardStepSender::run_step`]. `submit` returns `None` for one that fails deterministically.
async fn submit_isolating_failures<
    'a,
    T: IntoBytes + Immutable + 'a,
    F: Future<Output = Result<Option<Bytes>, ServeError>>,
>(
    directory: &Directory,
    (group, destination): (GroupId, StepDestination<'_>),
    command_kind: u16,
    steps: impl ExactSizeIterator<Item = &'a T> + Clone,
    submit: impl Fn(PackedCommand) -> F,
) -> Result<(Bytes, Vec<usize>), ServeError> {
    let single = |step: &T| encode_step_command(destination, command_kind, std::iter::once(step));
    let is_known_to_fail = directory.has_skipped_commands(group)
        && steps.clone().any(|step| directory.is_known_to_fail(group, &single(step)));
    if !is_known_to_fail {
        let mut batch = encode_step_command(destination, command_kind, steps.clone());
        if command_kind == kind::APPLY_LEG_ON_TARGET {
            batch.body = steps::with_short_response(batch.body, true);
        }
        if let Some(response) = submit(batch).await? {
            return Ok((response, Vec::new()));
        }
        if steps.len() == 1 {
            return Ok((Bytes::new(), vec![0]));
        }
    }
    let (mut responses, mut failing) = (BytesMut::new(), Vec::new());
    for (index, step) in steps.enumerate() {
        match submit(single(step)).await? {
            Some(response) => responses.extend_from_slice(&response),
            None => failing.push(index),
        }
    }
    Ok((responses.freeze(), failing))
}

/// Encodes a step command. A command for the target shard also names the pair of shards whose clearing account it uses.
fn encode_step_command<'a, T: IntoBytes + Immutable + 'a>(
    destination: StepDestination<'_>,
    kind: u16,
    steps: impl ExactSizeIterator<Item = &'a T>,
) -> PackedCommand {
    let body = match destination {
        StepDestination::SourceShard => {
            let mut body = BytesMut::with_capacity(steps.len() * size_of::<T>());
            steps.for_each(|step| body.extend_from_slice(step.as_bytes()));
            body.freeze()
        }
        StepDestination::TargetShard(key, ..) => {
            steps::encode_step_from_iter(key.source_and_target_shards, steps)
        }
    };
    PackedCommand { kind, body }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    /// Sends payments to a shard that fails on every command. Returns whether each command that was sent allows a
    /// short response, and the indexes of the failing payments.
    async fn send_failing_payments(payments: &[Transfer]) -> (Vec<bool>, Vec<usize>) {
        let directory = Directory::default();
        let open: Vec<_> =
            payments.iter().map(|payment| CrossShardTransfer::new_reserved(*payment, 2)).collect();
        let key = CrossShardStreamKey::for_transfer(&open[0], 1, &directory);
        let target = (key.payee_shard, StepDestination::TargetShard(key, &open));
        let sent = RefCell::new(Vec::new());
        let submit = |command: PackedCommand| {
            sent.borrow_mut().push(steps::allows_short_response(&command.body));
            std::future::ready(Ok(None))
        };
        let (responses, failing) =
            submit_isolating_failures(&directory, target, kind::APPLY_LEG_ON_TARGET, payments.iter(), submit)
                .await
                .unwrap();
        assert!(responses.is_empty());
        (sent.into_inner(), failing)
    }

    #[tokio::test]
    async fn lone_failing_payment_is_sent_once() {
        let (sent, failing) = send_failing_payments(&[Transfer::default()]).await;
        assert_eq!(sent, [true]);
        assert_eq!(failing, [0]);
    }

    #[tokio::test]
    async fn payments_of_a_failing_batch_are_sent_individually_for_their_own_decisions() {
        let (sent, failing) = send_failing_payments(&[Transfer::default(); 2]).await;
        assert_eq!(sent, [true, false, false]);
        assert_eq!(failing, [0, 1]);
    }
}
