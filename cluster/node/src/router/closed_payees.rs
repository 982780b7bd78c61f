//! Checks the payees of cross-shard reservations just before they are posted. The payer's shard decides how such
//! a reservation ends, so its leader reads the payees' accounts and marks the posts to closed ones in the command.
//!
//! **Limit.** The read and the post are not atomic: a post that is concurrent with the closing succeeds. So does
//! one whose payee's shard does not respond in time, because a reservation must not expire over an outage.

use super::ShardRouter;
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_book::clearing::{Step, step_id};
use fen_book::home::{Home, home};
use fen_book::{AccountFlags, AccountId, Timestamp, Transfer, TransferFlags, TransferId};
use fen_raft::GroupId;
use fen_shard::books::ShardLedger;
use fen_shard::caller::Caller;
use fen_shard::cross_shard_transfer::steps::{self, PAYEE_CLOSED_MARKER};
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_shard::proposer::Proposer;
use fen_shard::slot_check::{unwrap_batch, wrap_batch};
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

/// How long the payees' shards have to respond.
const PAYEE_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

fn is_post(event: &Transfer) -> bool {
    event.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
}

/// Returns the open cross-shard reservation that a pending id names. One that became cross-shard in a split has a derived id.
pub(super) fn find_reservation(books: &ShardLedger, pending_id: TransferId) -> Option<CrossShardTransfer> {
    let table = books.cross_shard_transfers();
    let carried_over = || books.slot_ownership().and_then(|_| table.get(step_id(pending_id, Step::Hold)));
    table.get(pending_id).or_else(carried_over)
}

/// Returns the payee of each pending id that names a cross-shard reservation which can still be posted. The retry of a post
/// therefore does not wait for the payee's shard here.
fn remote_payees(books: &ShardLedger, pending_ids: &[TransferId]) -> BTreeMap<TransferId, AccountId> {
    let payee = |id: &TransferId| {
        let open = find_reservation(books, *id)?;
        let has_ended = matches!(open.stage(), CrossShardStage::Posting | CrossShardStage::Voiding);
        (!has_ended).then_some((*id, open.transfer.credit_account_id))
    };
    pending_ids.iter().filter_map(payee).collect()
}

impl ShardRouter {
    /// Returns a batch for the source shard (the `out` step) in which the posts to closed payees are marked with
    /// [`PAYEE_CLOSED_MARKER`].
    pub(super) async fn mark_closed_payees(
        &self,
        proposer: &Proposer,
        batch: Bytes,
    ) -> Result<Bytes, ServeError> {
        let (packed_events, slot_count) = unwrap_batch(&batch);
        if !steps::iter_unaligned_records::<Transfer>(&packed_events)
            .is_some_and(|mut events| events.any(|event| is_post(&event)))
        {
            return Ok(batch);
        }
        let events = steps::copy_unaligned_records(&packed_events).unwrap_or_default();
        let marked = Box::pin(self.mark_posts_to_closed_payees(proposer, events)).await?;
        Ok(wrap_batch(marked, slot_count))
    }

    async fn mark_posts_to_closed_payees(
        &self,
        proposer: &Proposer,
        mut events: Vec<Transfer>,
    ) -> Result<Bytes, ServeError> {
        let (group, status) = (proposer.group(), proposer.group().status());
        if !status.is_leader {
            return Err(ServeError::NotLeader(status.leader));
        }
        // A new leader may not have applied the reservation yet.
        if status.last_applied.is_none_or(|applied| applied.term < status.term) {
            group.read_index().await?;
        }
        let ids: Vec<TransferId> =
            events.iter().filter(|event| is_post(event)).map(|post| post.pending_id).collect();
        let payees = group.read_local(move |machine| remote_payees(machine.books(), &ids)).await?;
        let closed = Arc::new(Caller::cluster_internal())
            .run_in_scope(self.find_closed_accounts(payees.values().copied().collect()))
            .await;
        for post in events.iter_mut().filter(|event| is_post(event)) {
            if post.timestamp == PAYEE_CLOSED_MARKER {
                // A client must not set the marker. The book rejects the replacement timestamp with the same status
                // as the original one.
                post.timestamp = Timestamp::new(PAYEE_CLOSED_MARKER.get() - 1);
            } else if post.timestamp.is_zero()
                && payees.get(&post.pending_id).is_some_and(|payee| closed.contains(payee))
            {
                post.timestamp = PAYEE_CLOSED_MARKER;
            }
        }
        Ok(Bytes::copy_from_slice(events.as_bytes()))
    }

    /// Returns the accounts that their shards report as closed. Shards that do not respond in time are ignored.
    async fn find_closed_accounts(&self, accounts: BTreeSet<AccountId>) -> BTreeSet<AccountId> {
        let (directory, deadline) = (self.directory(), Instant::now() + PAYEE_LOOKUP_TIMEOUT);
        let mut by_shard: BTreeMap<GroupId, wire::Ids> = BTreeMap::new();
        for account in accounts {
            if let Home::Slot(slot) = home(account)
                && let Some(group) = directory.shard_of_slot(slot)
            {
                by_shard.entry(group).or_default().ids.extend(records::u128_to_wire(account.get()));
            }
        }
        let reads = by_shard.into_iter().map(|(group, ids)| async move {
            let request = PeerRequest::Read(ShardQuery::Accounts(ids));
            let response = self.request_from_leader(group, &request, deadline).await.ok()?;
            peer_request::decode_message::<wire::Accounts>(response.bytes).ok()
        });
        let found = join_all(reads).await.into_iter().flatten().flat_map(|part| part.found);
        let found = found.filter_map(|entry| records::decode_account(&entry.account?).ok());
        found
            .filter(|account| account.flags.contains(AccountFlags::CLOSED))
            .map(|account| account.id)
            .collect()
    }
}
