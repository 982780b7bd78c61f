//! Delivers the messages that keep loan security (guarantees, pledges and groups) consistent across shards.
//!
//! Each book has an outbox, which it empties when the replies arrive. A gateway delivers the messages that its
//! client's operation caused, and those that are waiting before a day is closed. Each shard's leader delivers all others: those that repayments and day-end cause,
//! and those that a gateway left behind.
//!
//! **Invariant.** The delivery task has no state, and books ignore repeated and outdated messages. Any number of
//! nodes can therefore deliver the same message, and any of them can stop at any point.

use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_book::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementCommand, AgreementOperation};
use fen_node::router::ShardRouter;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::kind;
use fen_shard::new_ids::OwningCustomer;
use fen_shard::proposer::Proposer;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often a leader checks its shard's outbox.
const OUTBOX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for one delivery of an outbox. The next delivery continues with the messages that are left.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of messages in one command.
const MESSAGES_PER_COMMAND_MAX: usize = 256;
/// The number of delivery rounds needed to complete a call on a guarantee: one for a request that was already
/// in flight, one for the call itself, and one for the new hold.
pub const OUTBOX_DELIVERY_ROUNDS: usize = 3;

/// Runs until the node stops.
pub async fn run_outbox_delivery(router: ShardRouter) {
    loop {
        router.clocks().poll_tick().sleep_at_most(OUTBOX_POLL_INTERVAL).await;
        let directory = router.directory();
        if directory.shards.len() > 1 && router.read_only_reason().is_none() {
            let proposers = router.proposers();
            let led = proposers.iter().filter(|proposer| {
                proposer.may_have_security_messages() && proposer.group().status().is_leader
            });
            join_all(led.map(|proposer| deliver_outbox(&router, proposer))).await;
        }
    }
}

async fn deliver_outbox(router: &ShardRouter, proposer: &Proposer) {
    // A stale outbox is safe to deliver, so the read needs no quorum.
    let outbox = proposer.group().read_local(|machine| machine.shard().book().security_outbox());
    let Ok(messages) = outbox.await else { return };
    if let Err(error) =
        deliver_loan_security_messages(router, messages, Instant::now() + DELIVERY_TIMEOUT).await
    {
        tracing::debug!(shard = proposer.group().id().0, %error, "security messages will be sent again");
    }
}

/// Delivers messages and their replies. A shard that fails does not keep messages from reaching the others.
pub async fn deliver_loan_security_messages(
    router: &ShardRouter,
    messages: Vec<AgreementOperation>,
    deadline: Instant,
) -> Result<(), ServeError> {
    let deliveries = group_by_shard(router, messages).into_iter().map(|(group, messages)| async move {
        for chunk in messages.chunks(MESSAGES_PER_COMMAND_MAX) {
            submit_messages_to_shard(router, group, chunk, deadline).await?;
            submit(router, preview_security_on_shard(router, group, chunk, deadline).await?, deadline)
                .await?;
        }
        Ok::<(), ServeError>(())
    });
    join_all(deliveries).await.into_iter().collect()
}

/// Delivers messages without waiting for the shards that are down. Returns the number of messages for the shards that
/// have received all of theirs.
pub async fn deliver_to_available_shards(
    router: &ShardRouter,
    messages: Vec<AgreementOperation>,
    deadline: Instant,
) -> usize {
    let deliveries = group_by_shard(router, messages).into_iter().map(|(group, messages)| async move {
        let count = messages.len();
        tokio::select! {
            biased;
            result = deliver_loan_security_messages(router, messages, deadline) => result.map_or(0, |()| count),
            () = router.wait_until_shard_is_down(group) => 0,
        }
    });
    join_all(deliveries).await.into_iter().sum()
}

/// The position in an outbox that is delivered page by page. Messages for unavailable shards stay in it, and are skipped.
#[derive(Default)]
struct DrainProgress {
    offset: usize,
    delivered_in_round: usize,
    completed_rounds: usize,
}

impl DrainProgress {
    fn record_page(&mut self, page_length: usize, delivered: usize) -> ControlFlow<()> {
        self.offset += page_length - delivered;
        self.delivered_in_round += delivered;
        if page_length < AGREEMENT_OPERATIONS_MAX {
            // Clients can add messages all the time, so an empty outbox is not required.
            let completed_rounds = self.completed_rounds + 1;
            if self.delivered_in_round == 0 || completed_rounds == OUTBOX_DELIVERY_ROUNDS {
                return ControlFlow::Break(());
            }
            *self = Self { completed_rounds, ..Self::default() };
        }
        ControlFlow::Continue(())
    }
}

/// Delivers the outboxes of these shards, for at most half of the time until `deadline`. Their leaders deliver any rest.
pub async fn drain_outboxes(router: &ShardRouter, shards: Vec<GroupId>, deadline: Instant) {
    let deadline = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
    let drains = shards.into_iter().map(|group| async move {
        let mut progress = DrainProgress::default();
        while let Ok(messages) =
            query_messages(router, group, ShardQuery::SecurityOutbox(progress.offset as u64), deadline).await
        {
            let page_length = messages.len();
            let delivered = deliver_to_available_shards(router, messages, deadline).await;
            if progress.record_page(page_length, delivered).is_break() {
                break;
            }
        }
    });
    let _timed_out = tokio::time::timeout_at(deadline, join_all(drains)).await;
}

/// Returns the replies of the shards that the operations are addressed to, without applying anything.
pub async fn preview_loan_security_replies(
    router: &ShardRouter,
    operations: Vec<AgreementOperation>,
    deadline: Instant,
) -> Result<Vec<AgreementOperation>, ServeError> {
    let parts = group_by_shard(router, operations);
    let queries = parts
        .iter()
        .map(|(group, operations)| preview_security_on_shard(router, *group, operations, deadline));
    let replies: Result<Vec<Vec<AgreementOperation>>, ServeError> =
        join_all(queries).await.into_iter().collect();
    Ok(replies?.concat())
}

/// Applies messages on the shards that they are addressed to.
pub async fn submit(
    router: &ShardRouter,
    messages: Vec<AgreementOperation>,
    deadline: Instant,
) -> Result<(), ServeError> {
    for (group, messages) in group_by_shard(router, messages) {
        submit_messages_to_shard(router, group, &messages, deadline).await?;
    }
    Ok(())
}

fn group_by_shard(
    router: &ShardRouter,
    operations: Vec<AgreementOperation>,
) -> BTreeMap<GroupId, Vec<AgreementOperation>> {
    let directory = router.directory();
    let mut parts: BTreeMap<GroupId, Vec<AgreementOperation>> = BTreeMap::new();
    for operation in operations {
        parts
            .entry(directory.shard_of_owner(OwningCustomer::from_account(operation.account_id)))
            .or_default()
            .push(operation);
    }
    parts
}

fn encode(operations: &[AgreementOperation]) -> Bytes {
    Bytes::from(AgreementCommand::Orders(operations.to_vec()).encode())
}

async fn submit_messages_to_shard(
    router: &ShardRouter,
    group: GroupId,
    messages: &[AgreementOperation],
    deadline: Instant,
) -> Result<(), ServeError> {
    let request =
        PeerRequest::SubmitCommand(PackedCommand { kind: kind::AGREEMENTS, body: encode(messages) });
    Arc::new(Caller::cluster_internal())
        .run_in_scope(router.request_from_leader(group, &request, deadline))
        .await
        .map(drop)
}

async fn preview_security_on_shard(
    router: &ShardRouter,
    group: GroupId,
    operations: &[AgreementOperation],
    deadline: Instant,
) -> Result<Vec<AgreementOperation>, ServeError> {
    query_messages(router, group, ShardQuery::SecurityReplies(encode(operations)), deadline).await
}

async fn query_messages(
    router: &ShardRouter,
    group: GroupId,
    query: ShardQuery,
    deadline: Instant,
) -> Result<Vec<AgreementOperation>, ServeError> {
    let request = PeerRequest::Read(query);
    let response = Arc::new(Caller::cluster_internal())
        .run_in_scope(router.request_from_leader(group, &request, deadline))
        .await?;
    let Ok(AgreementCommand::Orders(replies)) = AgreementCommand::decode(&response.bytes) else {
        return Err(ServeError::malformed("a shard returned malformed security messages"));
    };
    Ok(replies)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_for_a_lost_shard_do_not_block_later_ones() {
        // Each link needs this many deliveries, or `None` if its shard is down.
        let mut outbox = vec![None; AGREEMENT_OPERATIONS_MAX];
        outbox.extend([Some(1), None, Some(OUTBOX_DELIVERY_ROUNDS)].repeat(AGREEMENT_OPERATIONS_MAX));
        let mut progress = DrainProgress::default();
        loop {
            let page = outbox.iter_mut().skip(progress.offset).take(AGREEMENT_OPERATIONS_MAX);
            let (page_length, mut delivered) = (page.len(), 0);
            for remaining in page.flatten() {
                *remaining -= 1;
                delivered += 1;
            }
            outbox.retain(|remaining| *remaining != Some(0));
            if progress.record_page(page_length, delivered).is_break() {
                break;
            }
        }
        assert_eq!(outbox, vec![None; 2 * AGREEMENT_OPERATIONS_MAX]);
    }
}
