//! Keeps new ids unique by querying every other shard. This is needed only until all existing objects have
//! forwarding records; see `id_claims.rs` and `id_backfill.rs`.
//!
//! ```text
//! announce   the shard's leader records the new ids
//! query      every other shard's leader checks its announced ids, then its ledger, for any of them
//! submit     if none has one, the command is logged; the ids stay announced until it is applied
//! ```
//! If two leaders do this concurrently, at least one sees the other's announcement. The shard with the lower
//! number waits, and the other returns `Busy`. So does a shard that finds an id taken: on the retry, the
//! gateway locates the shard that holds the id, and the command is rejected with a specific status.
//!
//! **Limit.** Only the shards in this node's copy of the cluster directory are queried. A shard that the node
//! does not know yet holds only its parent's ids during that short time.

use super::ShardRouter;
use fen_api::{records, wire};
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_raft::GroupId;
use fen_shard::new_ids::{IdAvailability, IdKind, IdWithOwner};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for the other shards to respond and to resolve their own announcements.
const ID_UNIQUENESS_CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between two rounds of queries.
const RETRY_DELAY: Duration = Duration::from_millis(2);

impl ShardRouter {
    /// Succeeds once all other shards report that the ids are free.
    pub(super) async fn wait_until_ids_are_free(
        &self,
        local_group: GroupId,
        ids: &[IdWithOwner],
    ) -> Result<(), ServeError> {
        let (queries, deadline) = (build_id_queries(ids), Instant::now() + ID_UNIQUENESS_CHECK_TIMEOUT);
        loop {
            let directory = self.directory();
            let others = directory.shards.iter().filter(|shard| shard.group != local_group.0);
            let mut checks = Vec::new();
            for other in others {
                checks.extend(queries.iter().map(|query| {
                    self.are_ids_free_on_shard(local_group, GroupId(other.group), query, deadline)
                }));
            }
            let are_free = try_join_all(checks).await?;
            if !are_free.contains(&false) && self.directory().shards.len() == directory.shards.len() {
                return Ok(());
            }
            if Instant::now() + RETRY_DELAY >= deadline {
                return Err(ServeError::Busy);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns `false` if this shard should wait for the other one.
    async fn are_ids_free_on_shard(
        &self,
        local_group: GroupId,
        other: GroupId,
        query: &PeerRequest,
        deadline: Instant,
    ) -> Result<bool, ServeError> {
        match IdAvailability::decode(&self.request_from_leader(other, query, deadline).await?.bytes) {
            Some(IdAvailability::Free) => Ok(true),
            Some(IdAvailability::PendingCreation) if local_group.0 < other.0 => Ok(false),
            Some(IdAvailability::PendingCreation | IdAvailability::Taken) => Err(ServeError::Busy),
            None => Err(malformed_response()),
        }
    }
}

/// Builds one query for each kind of id present.
fn build_id_queries(ids: &[IdWithOwner]) -> Vec<PeerRequest> {
    let mut by_kind: BTreeMap<IdKind, wire::Ids> = BTreeMap::new();
    for object in ids {
        by_kind
            .entry(object.kind)
            .or_default()
            .ids
            .push(records::u128_to_wire(object.id).unwrap_or_default());
    }
    let query = |(id_kind, ids)| match id_kind {
        IdKind::Loan => ShardQuery::LoanIdState(ids),
        IdKind::Receivable => ShardQuery::ReceivableIdState(ids),
        IdKind::CreditDecision => ShardQuery::DecisionIdState(ids),
    };
    by_kind.into_iter().map(query).map(PeerRequest::Read).collect()
}
