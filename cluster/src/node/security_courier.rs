//! Delivers the messages that keep loan security (guarantees, pledges and groups) consistent across shards.
//!
//! Each book has an outbox, which it empties when the replies arrive. A gateway delivers the messages that its
//! client's operation caused. Each shard's leader delivers all others: those that repayments and day-end cause,
//! and those that a gateway left behind.
//!
//! **Invariant.** The delivery task has no state, and books ignore repeated and outdated messages. Any number of
//! nodes can therefore deliver the same message, and any of them can stop at any point.

use super::router::ShardRouter;
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::join::join_all;
use crate::peer_request::{PeerRequest, ShardQuery};
use crate::shard::caller::Caller;
use crate::shard::kind;
use crate::shard::new_ids::OwningCustomer;
use crate::shard::proposer::Proposer;
use bytes::Bytes;
use fen_book::Behaviour;
use fen_book::agreement::command::{AgreementCommand, AgreementOperation};
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often a leader checks its shard's outbox.
const OUTBOX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for one delivery of an outbox. The next delivery continues with the messages that are left.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of messages in one command.
const MESSAGES_PER_COMMAND_MAX: usize = 256;

/// Runs until the node stops.
pub(crate) async fn run_outbox_delivery(router: ShardRouter) {
    loop {
        router.clocks().poll_tick().sleep_at_most(OUTBOX_POLL_INTERVAL).await;
        let directory = router.directory();
        if directory.shards.len() > 1
            && Behaviour::new(directory.behaviour_version).supports_microfinance()
            && router.read_only_reason().is_none()
        {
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
pub(crate) async fn deliver_loan_security_messages(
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

/// Returns the replies of the shards that the operations are addressed to, without applying anything.
pub(crate) async fn preview_loan_security_replies(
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
pub(crate) async fn submit(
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
    let request = PeerRequest::Read(ShardQuery::SecurityReplies(encode(operations)));
    let response = Arc::new(Caller::cluster_internal())
        .run_in_scope(router.request_from_leader(group, &request, deadline))
        .await?;
    let Ok(AgreementCommand::Orders(replies)) = AgreementCommand::decode(&response.bytes) else {
        return Err(ServeError::malformed("a shard returned malformed security messages"));
    };
    Ok(replies)
}
