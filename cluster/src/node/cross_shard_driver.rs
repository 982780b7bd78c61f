//! Drives cross-shard transfers through their steps. The task runs on every replica but is active only on the
//! leader.
//!
//! There is one stream for each target shard. Transfers waiting for the same step on that shard are sent as
//! one batch, and those that arrive in the meantime go in the next. The busier the shards, the fewer steps
//! per payment.
//!
//! The driver keeps no state beyond the shard's own. A step whose response was lost is retried, and after a
//! leader change all due transfers are rescanned. Callers receive the outcome from the state machine, because
//! an earlier leader may have performed the step.
//!
//! **A payment that fails an assertion.** The payee's shard skips the step (`shard/passed_over.rs`). The
//! driver then sends each payment individually, and the shard permanently rejects the one that fails: the
//! payer's funds are returned, and the payer receives a status saying that the id is used up. A payment that
//! has been credited but cannot be recorded on the payer's shard stays open, without blocking other payments.

use crate::directory::Directory;
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::node::router::Router;
use crate::peer_request::PeerRequest;
use crate::shard::cross_shard_transfer::outcome_board::OutcomeBoard;
use crate::shard::cross_shard_transfer::steps::{self, LegDecision, LegEnd, STEP_MAX, kind};
use crate::shard::cross_shard_transfer::table::{CrossShardTransfer, Stage};
use crate::shard::proposer::Proposer;
use bytes::{Bytes, BytesMut};
use fen_api::records;
use fen_book::home::{Home, home};
use fen_book::{CreateTransferStatus as Status, Transfer};
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;
use zerocopy::{Immutable, IntoBytes};

/// Poll interval in the absence of notifications.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for one attempt on the other shard.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The cross-shard transfer driver. See the module documentation.
#[derive(Clone)]
pub(crate) struct Driver {
    router: Router,
    proposer: Proposer,
    board: Arc<OutcomeBoard>,
    source: u32,
    /// Set when a step has failed, to trigger a rescan of all due transfers.
    needs_rescan: Arc<AtomicBool>,
}

/// The queues of waiting transfers, by target shard and kind of step.
type Streams = BTreeMap<(TransferStep, bool), mpsc::UnboundedSender<Vec<CrossShardTransfer>>>;

/// The destination of a step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TransferStep {
    /// The payee's shard.
    to: GroupId,
    /// Whether the payee is about to move to another shard. Such steps wait separately, so that they block no
    /// others.
    is_payee_moving: bool,
    /// The source and target shards when the transfer started, which determine the clearing account.
    pair: (u32, u32),
}

impl TransferStep {
    fn of(transfer: &CrossShardTransfer, local_shard: u32, directory: &Directory) -> Self {
        let pair = (transfer.source(local_shard), transfer.target);
        let slot = match home(transfer.transfer.credit_account_id) {
            Home::Slot(slot) => Some(slot),
            Home::Everywhere | Home::Inherited => None,
        };
        let to = slot.and_then(|slot| directory.shard_of(slot)).unwrap_or(GroupId(transfer.target));
        Self { to, is_payee_moving: slot.is_some_and(|slot| directory.is_moving(slot)), pair }
    }
}

impl Driver {
    /// Spawns the task, which ends when the group stops.
    pub(crate) fn start(router: Router, proposer: Proposer, board: Arc<OutcomeBoard>) {
        let source = proposer.group().id().0;
        let driver = Self { router, proposer, board, source, needs_rescan: Arc::default() };
        tokio::spawn(driver.run());
    }

    fn is_leader(&self) -> bool {
        self.proposer.group().status().is_leader
    }

    async fn run(self) {
        let (mut term, mut cursor) = (0, 0);
        let mut streams = Streams::new();
        while self.router.serves(&self.proposer) {
            // Scan whether notified or not.
            let _notified = tokio::time::timeout(POLL_INTERVAL, self.board.work()).await;
            let status = self.proposer.group().status();
            if !status.is_leader || self.router.read_only_reason().is_some() {
                streams.clear();
                continue;
            }
            if status.term != term || self.needs_rescan.swap(false, Ordering::Relaxed) {
                (term, cursor) = (status.term, 0);
                streams.clear();
            }
            loop {
                let due = self
                    .proposer
                    .group()
                    .read_local(move |machine| machine.books().due_after(cursor, STEP_MAX));
                let Ok(due) = due.await else { return };
                let Some((last, _)) = due.last() else { break };
                cursor = *last;
                self.dispatch(due.into_iter().map(|(_, transfer)| transfer), &mut streams);
            }
        }
    }

    /// Queues each transfer on the stream for its shard and step.
    fn dispatch(&self, due: impl Iterator<Item = CrossShardTransfer>, streams: &mut Streams) {
        let directory = self.router.directory();
        let mut steps: BTreeMap<(TransferStep, bool), Vec<CrossShardTransfer>> = BTreeMap::new();
        for transfer in due {
            let step = TransferStep::of(&transfer, self.source, &directory);
            steps.entry((step, transfer.stage() == Stage::Out)).or_default().push(transfer);
        }
        for ((step, is_out), transfers) in steps {
            let stream = streams.entry((step, is_out)).or_insert_with(|| {
                let (stream, waiting) = mpsc::unbounded_channel();
                tokio::spawn(self.clone().serve(step, is_out, waiting));
                stream
            });
            // A stream that has ended has already requested a rescan.
            let _send_result = stream.send(transfers);
        }
    }

    /// Runs steps one after another, each batching all transfers waiting by then. Ends when the stream closes
    /// or a step fails.
    async fn serve(
        self,
        step: TransferStep,
        is_out: bool,
        mut queue: mpsc::UnboundedReceiver<Vec<CrossShardTransfer>>,
    ) {
        let mut waiting: Vec<CrossShardTransfer> = Vec::new();
        loop {
            if waiting.is_empty() {
                let Some(first) = queue.recv().await else { return };
                waiting = first;
            }
            while let Ok(more) = queue.try_recv() {
                waiting.extend(more);
            }
            if queue.is_closed() {
                return;
            }
            let rest = waiting.split_off(waiting.len().min(STEP_MAX));
            let transfers = std::mem::replace(&mut waiting, rest);
            let result = if is_out {
                self.deliver(step, &transfers).await
            } else {
                self.resolve_legs(step, &transfers).await
            };
            if let Err(error) = result {
                return self.request_rescan(step, &error);
            }
        }
    }

    fn request_rescan(&self, step: TransferStep, error: &ServeError) {
        self.needs_rescan.store(true, Ordering::Relaxed);
        tracing::debug!(source = self.source, target = step.to.0, fault = %error, "cross-shard step failed; it will be retried");
    }

    /// Retries a command on a shard until it responds, as long as this node is leader and the payees have not
    /// moved. Returns `None` if the command fails deterministically on the shard's replicas.
    async fn submit_with_retry(
        &self,
        group: GroupId,
        command_kind: u16,
        body: Bytes,
    ) -> Result<Option<Bytes>, ServeError> {
        let packed = PackedCommand { kind: command_kind, body };
        let request = PeerRequest::Submit(packed.clone());
        let directory = self.router.directory();
        loop {
            if self.router.directory().fails_at(group, &packed) {
                return Ok(None);
            }
            let result = self.router.request(group, &request, Instant::now() + ATTEMPT_TIMEOUT).await;
            let error = match result {
                Ok(response) if response.bytes.is_empty() && command_kind != kind::ENDED => {
                    ServeError::Unavailable("the command was skipped".to_owned())
                }
                Ok(response) => return Ok(Some(response.bytes)),
                Err(error) => error,
            };
            if matches!(error, ServeError::Rejected(_)) {
                tracing::error!(source = self.source, target = group.0, fault = %error, "cross-shard step rejected");
            }
            let has_moved = error == ServeError::Busy && !Arc::ptr_eq(&directory, &self.router.directory());
            if has_moved || !self.is_leader() {
                return Err(error);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Runs one step for a batch of payments. If the shard fails deterministically on one of them, sends each
    /// individually so that it blocks no others. Returns the concatenated responses and the indexes of the
    /// failing payments.
    async fn run_step<T: IntoBytes + Immutable>(
        &self,
        (group, command_kind): (GroupId, u16),
        pair: Option<(u32, u32)>,
        steps: &[T],
    ) -> Result<(Bytes, Vec<usize>), ServeError> {
        let body = |steps: &[T]| match pair {
            Some(pair) => steps::encode_step(pair, steps),
            None => Bytes::copy_from_slice(steps.as_bytes()),
        };
        let single_body = |step: &T| body(std::slice::from_ref(step));
        let directory = self.router.directory();
        let fails =
            |step| directory.fails_at(group, &PackedCommand { kind: command_kind, body: single_body(step) });
        let is_known_to_fail = directory.has_skipped_commands(group) && steps.iter().any(fails);
        if !is_known_to_fail
            && let Some(response) = self.submit_with_retry(group, command_kind, body(steps)).await?
        {
            return Ok((response, Vec::new()));
        }
        let (mut responses, mut failing) = (BytesMut::new(), Vec::new());
        for (index, step) in steps.iter().enumerate() {
            match self.submit_with_retry(group, command_kind, single_body(step)).await? {
                Some(response) => responses.extend_from_slice(&response),
                None => failing.push(index),
            }
        }
        Ok((responses.freeze(), failing))
    }

    /// Sends the incoming legs to the target shard and applies its decisions on the source.
    async fn deliver(&self, step: TransferStep, transfers: &[CrossShardTransfer]) -> Result<(), ServeError> {
        let mut requested: Vec<Transfer> = transfers.iter().map(|transfer| transfer.transfer).collect();
        let (mut decisions, failing) =
            self.run_step((step.to, kind::IN), Some(step.pair), &requested).await?;
        if !failing.is_empty() {
            decisions = self.abort_failing(step, &mut requested, (decisions, failing)).await?;
        }
        let decisions = steps::copy::<LegDecision>(&decisions).unwrap_or_default();
        if !decisions.iter().map(|decision| decision.id).eq(requested.iter().map(|transfer| transfer.id)) {
            return Err(ServeError::Unavailable("cannot decode the target shard's decisions".to_owned()));
        }
        // Record the decisions in the background, so that the next batch need not wait.
        let driver = self.clone();
        tokio::spawn(async move {
            match driver.run_step((GroupId(driver.source), kind::DECIDE), None, &decisions).await {
                Ok((_, failing)) => {
                    for decision in failing.into_iter().filter_map(|index| decisions.get(index)) {
                        tracing::error!(
                            transfer = decision.id.get(),
                            "cannot record the decision of the payee's shard; the payment stays open"
                        );
                    }
                }
                Err(error) => driver.request_rescan(step, &error),
            }
        });
        Ok(())
    }

    /// Has the target permanently reject the payments on which it fails deterministically, which returns the
    /// payers' funds. These payments are moved to the end of both the result and `requested`.
    async fn abort_failing(
        &self,
        step: TransferStep,
        requested: &mut Vec<Transfer>,
        (decisions, failing): (Bytes, Vec<usize>),
    ) -> Result<Bytes, ServeError> {
        let aborted: Vec<Transfer> =
            failing.iter().filter_map(|index| requested.get(*index)).copied().collect();
        let mut decisions = BytesMut::from(&decisions[..]);
        for transfer in &aborted {
            tracing::error!(transfer = transfer.id.get(), "payment fails on the payee's shard; aborting it");
            let leg = steps::encode_step(step.pair, std::slice::from_ref(transfer));
            let response = self.submit_with_retry(step.to, kind::ABANDON, leg).await?;
            let fails = || ServeError::Unavailable("aborting the payment also failed".to_owned());
            decisions.extend_from_slice(&response.ok_or_else(fails)?);
        }
        requested.retain(|transfer| aborted.iter().all(|other| other.id != transfer.id));
        requested.extend(aborted);
        Ok(decisions.freeze())
    }

    /// Posts or voids pending legs.
    async fn resolve_legs(
        &self,
        step: TransferStep,
        transfers: &[CrossShardTransfer],
    ) -> Result<(), ServeError> {
        let leg_end = |transfer: &CrossShardTransfer| match transfer.stage() {
            Stage::Posting => LegEnd::post(transfer.transfer.id, transfer.posted),
            Stage::Out | Stage::Reserved | Stage::Voiding => LegEnd::void(transfer.transfer.id),
        };
        let ends: Vec<LegEnd> = transfers.iter().map(leg_end).collect();
        let (response, failing) = self.run_step((step.to, kind::END), Some(step.pair), &ends).await?;
        let results = records::unpack_results(&response).unwrap_or_default();
        let mut resolved = Vec::new();
        let succeeded = ends.iter().enumerate().filter(|(index, _)| !failing.contains(index));
        for ((_, leg_end), result) in succeeded.zip(results) {
            match Status::from_number(result.status) {
                Some(Status::Created | Status::Exists) => resolved.push(leg_end.id),
                rejected => {
                    tracing::error!(
                        transfer = leg_end.id.get(),
                        refused = ?rejected,
                        "cannot post or void a cross-shard leg; its funds remain in the clearing account"
                    );
                }
            }
        }
        let body = Bytes::copy_from_slice(resolved.as_bytes());
        self.submit_with_retry(GroupId(self.source), kind::ENDED, body).await.map(|_| ())
    }
}
