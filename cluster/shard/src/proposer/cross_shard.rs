//! Submits batches with cross-shard transfers: appends them to the source's log and waits until they are
//! decided. Runs on the source's leader; the caller retries if it is interrupted.

use crate::cross_shard_transfer::steps::{self, EventDisposition};
use crate::cross_shard_transfer::tracker::{CrossShardTracker, TransferMilestone, TransferOutcomeWaiter};
use crate::kind;
use crate::proposer::Proposer;
use crate::slot_check::{unwrap_batch, wrap_command};
use bytes::{Bytes, BytesMut};
use fen_api::records::{PackedResult, RESULT_BYTES};
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_book::clearing::{Step, step_id};
use fen_book::{CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

/// How long one call waits while this node is the leader. Equal to the timeout of a call without a deadline.
const CROSS_SHARD_SUBMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to check that this node is still the leader.
const LEADERSHIP_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The node's knowledge of lost shards, for a batch that fails fast.
pub trait OutageMonitor: Sync {
    /// Returns once any shard is known to be lost.
    fn wait_for_any_outage(&self) -> BoxFuture<'_, ()>;

    /// Returns once a batch must stop waiting for the payee's shard of one of these events. The error names that shard.
    /// `batch_event_count` is the size of the whole batch, which a retry submits again.
    fn wait_for_rejection<'a>(
        &'a self,
        proposer: &'a Proposer,
        events: Vec<Transfer>,
        batch_event_count: usize,
    ) -> BoxFuture<'a, ServeError>;
}

/// Reports the milestones that an event may have to wait for.
fn visit_milestones(event: &Transfer, mut visit: impl FnMut(TransferId, TransferMilestone)) {
    let ends = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    if steps::unmark_cross_shard(event).is_some() {
        visit(event.id, TransferMilestone::TargetShardDecided);
    } else if event.flags.intersects(ends) {
        visit(event.pending_id, TransferMilestone::TargetShardDecided);
        visit(event.pending_id, TransferMilestone::PostedOrVoided);
        // A reservation made before its payer or payee moved to another shard has a different id.
        visit(step_id(event.pending_id, Step::Hold), TransferMilestone::PostedOrVoided);
    }
}

/// The outcomes received for the submitted events: one result per milestone, of which the first delivery
/// counts.
struct AwaitedOutcomes {
    listener: TransferOutcomeWaiter,
    /// The event and milestone for each position in the listener's list.
    event_milestones: Vec<(usize, TransferMilestone)>,
    /// The decision and the end of each event.
    results_by_event: Vec<[Option<PackedResult>; 2]>,
}

impl AwaitedOutcomes {
    fn listen(tracker: &CrossShardTracker, events: &[Transfer], submitted: &[usize]) -> Self {
        let (mut event_milestones, mut all) =
            (Vec::with_capacity(submitted.len()), Vec::with_capacity(submitted.len()));
        for index in submitted {
            visit_milestones(&events[*index], |id, milestone| {
                event_milestones.push((*index, milestone));
                all.push((id, milestone));
            });
        }
        Self {
            listener: tracker.register_listener(&all),
            event_milestones,
            results_by_event: vec![[None; 2]; events.len()],
        }
    }

    /// Waits for an event to reach a milestone and returns the result.
    async fn wait_for(&mut self, event: usize, milestone: TransferMilestone) -> PackedResult {
        loop {
            if let Some(result) = self.results_by_event[event][milestone as usize] {
                return result;
            }
            for (position, result) in self.listener.recv().await {
                let (event, milestone) = self.event_milestones[position];
                self.results_by_event[event][milestone as usize].get_or_insert(result);
            }
        }
    }
}

/// Executes a batch of `out` events on the source shard. Every result is final, [`EventDisposition::AlreadyDecided`],
/// [`EventDisposition::Tentative`] or [`EventDisposition::NeedsPayeeAccountCode`]. With `outages`, the wait for a lost shard can end early, but only after the
/// batch is applied.
pub async fn submit_cross_shard(
    proposer: &Proposer,
    batch: Bytes,
    outages: Option<&dyn OutageMonitor>,
) -> Result<Bytes, ServeError> {
    let (body, slot_count) = unwrap_batch(&batch);
    let borrowed = steps::borrow_aligned_records::<Transfer>(&body).ok().map(Cow::Borrowed);
    let events =
        borrowed.or_else(|| steps::copy_unaligned_records(&body).map(Cow::Owned)).ok_or_else(|| {
            ServeError::invalid_input(format!("{} bytes are not a whole number of records", body.len()))
        })?;
    if !proposer.outcomes().can_admit_batch(&events) {
        return Err(ServeError::Busy);
    }
    let results = submit_and_await_final_results(proposer, &body, &events, slot_count, outages).await?;
    let mut packed = BytesMut::with_capacity(results.len() * RESULT_BYTES);
    for (result, disposition) in results {
        steps::put_result(&mut packed, result, disposition);
    }
    Ok(packed.freeze())
}

fn in_flight_timeout_error() -> ServeError {
    ServeError::incomplete("a cross-shard transfer is still in flight")
}

/// Completes when the wait for a round's results must end. `deadline` is set by the first round that waits.
async fn wait_until_aborted(
    proposer: &Proposer,
    deadline: &mut Option<Instant>,
    outages: Option<&dyn OutageMonitor>,
    round: AppliedRound<'_>,
) -> ServeError {
    let deadline = *deadline.get_or_insert_with(|| Instant::now() + CROSS_SHARD_SUBMIT_TIMEOUT);
    let interruption = wait_for_interruption(proposer, round.split_count, deadline);
    let Some(outages) = outages else { return interruption.await };
    let rejection = async {
        outages.wait_for_any_outage().await;
        outages.wait_for_rejection(proposer, round.waiting_events(), round.events.len()).await
    };
    tokio::select! {
        biased;
        error = interruption => error,
        error = rejection => error,
    }
}

/// Completes when this node may deliver no more results, because it has lost leadership or a split has moved payers away, or
/// when the timeout expires.
///
/// It never completes at once, because the router takes an immediate `NotLeader` to mean that nothing was applied.
async fn wait_for_interruption(proposer: &Proposer, split_count: usize, deadline: Instant) -> ServeError {
    loop {
        tokio::time::sleep(LEADERSHIP_POLL_INTERVAL).await;
        let status = proposer.group().status();
        if !status.is_leader {
            return ServeError::NotLeader(status.leader);
        }
        if proposer.outcomes().split_count() != split_count {
            return ServeError::incomplete("the shard was split while a cross-shard transfer was in flight");
        }
        if Instant::now() >= deadline {
            return in_flight_timeout_error();
        }
    }
}

/// The events of a batch that one command has submitted, with their results.
#[derive(Clone, Copy)]
struct AppliedRound<'a> {
    events: &'a [Transfer],
    /// The position in `events` for each result.
    indexes: &'a [usize],
    results: &'a [(PackedResult, EventDisposition)],
    /// The tracker's count of splits before the command was submitted.
    split_count: usize,
}

impl AppliedRound<'_> {
    /// Returns the events that wait for their payee's shard.
    fn waiting_events(self) -> Vec<Transfer> {
        let mut waiting = Vec::new();
        for (index, (_, disposition)) in self.indexes.iter().zip(self.results) {
            if matches!(
                disposition,
                EventDisposition::InFlight
                    | EventDisposition::AlreadyInFlight
                    | EventDisposition::RetryAfterDecision
            ) {
                waiting.push(self.events[*index]);
            }
        }
        waiting
    }
}

/// Encodes the selected events of a batch.
fn encode_selected_events(events: &[Transfer], indexes: &[usize]) -> Bytes {
    let mut body = BytesMut::with_capacity(indexes.len() * size_of::<Transfer>());
    for index in indexes {
        body.extend_from_slice(events[*index].as_bytes());
    }
    body.freeze()
}

async fn submit_and_await_final_results(
    proposer: &Proposer,
    batch: &Bytes,
    events: &[Transfer],
    slot_count: Option<u32>,
    outages: Option<&dyn OutageMonitor>,
) -> Result<Vec<(PackedResult, EventDisposition)>, ServeError> {
    let mut deadline = None;
    let malformed = || ServeError::malformed("cannot decode the shard's response");
    let mut final_results: Vec<Option<(PackedResult, EventDisposition)>> = vec![None; events.len()];
    let mut remaining: Vec<usize> = (0..events.len()).collect();
    let mut is_first_round = true;
    while !remaining.is_empty() {
        // Listen before submitting, so that no result is missed.
        let mut outcomes = AwaitedOutcomes::listen(proposer.outcomes(), events, &remaining);
        let body = if remaining.len() == events.len() {
            batch.clone()
        } else {
            encode_selected_events(events, &remaining)
        };
        let command = wrap_command(PackedCommand { kind: kind::RESERVE_ON_SOURCE, body }, slot_count);
        let split_count = proposer.outcomes().split_count();
        let response = match proposer.submit(command).await {
            // An earlier round may have posted transfers. The router repeats the batch and records that it did.
            Err(error) if !is_first_round && error != ServeError::Busy && !error.is_outcome_unknown() => {
                return Err(error.to_unavailable("cannot complete the batch"));
            }
            response => response?,
        };
        is_first_round = false;
        let results = steps::decode_step_results(&response).ok_or_else(malformed)?;
        if results.len() != remaining.len() {
            return Err(malformed());
        }
        let indexes = std::mem::take(&mut remaining);
        let round = AppliedRound { events, indexes: &indexes, results: &results, split_count };
        let aborted = wait_until_aborted(proposer, &mut deadline, outages, round);
        tokio::pin!(aborted);
        for (&index, &(result, disposition)) in indexes.iter().zip(&results) {
            let is_end = steps::unmark_cross_shard(&events[index]).is_none();
            let milestone = match (disposition, is_end) {
                (
                    EventDisposition::Final
                    | EventDisposition::AlreadyDecided
                    | EventDisposition::NeedsPayeeAccountCode
                    | EventDisposition::Tentative,
                    _,
                ) => {
                    final_results[index] = Some((result, disposition));
                    continue;
                }
                (EventDisposition::RetryNow, _) => {
                    remaining.push(index);
                    continue;
                }
                (EventDisposition::InFlight | EventDisposition::AlreadyInFlight, true) => {
                    TransferMilestone::PostedOrVoided
                }
                (EventDisposition::InFlight | EventDisposition::AlreadyInFlight, false)
                | (EventDisposition::RetryAfterDecision, _) => TransferMilestone::TargetShardDecided,
            };
            let outcome = if let Some(outcome) = outcomes.results_by_event[index][milestone as usize] {
                outcome
            } else {
                tokio::select! {
                    biased;
                    outcome = outcomes.wait_for(index, milestone) => outcome,
                    error = &mut aborted => return Err(error),
                }
            };
            if disposition == EventDisposition::RetryAfterDecision {
                remaining.push(index);
            } else {
                let settled = if is_end { result } else { outcome };
                final_results[index] =
                    Some((result_for_caller(settled, disposition), EventDisposition::Final));
            }
        }
    }
    Ok(final_results.into_iter().flatten().collect())
}

/// Returns the result for the caller. If an earlier call had already reserved the transfer, the status is changed
/// to the one that a retry receives.
fn result_for_caller(result: PackedResult, disposition: EventDisposition) -> PackedResult {
    if disposition != EventDisposition::AlreadyInFlight {
        return result;
    }
    PackedResult { status: status_on_retry(result.status), ..result }
}

/// Returns the status that a retry receives.
pub fn status_on_retry(first: u16) -> u16 {
    match Status::from_number(first) {
        Some(Status::Created) => Status::Exists.number(),
        Some(rejected) if rejected.burns_id() => Status::IdAlreadyFailed.number(),
        Some(_) | None => first,
    }
}
