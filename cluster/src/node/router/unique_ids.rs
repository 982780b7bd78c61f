//! Keeps the ids of loans, receivables and credit decisions unique across shards, even if two customers
//! request the same id concurrently.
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
//! **Leader changes.** A new leader has no announcements and needs none: its predecessor's proposals are
//! either applied before it responds or never. Commands not yet proposed are dropped, because a command is
//! submitted only in the term in which it was announced.
//!
//! **Limit.** Only the shards in this node's copy of the cluster directory are queried. A shard that the node
//! does not know yet holds only its parent's ids during that short time.

use super::Router;
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::peer_request::{PeerRequest, ShardQuestion};
use crate::shard::new_ids::{self, IdKind, IdState, NewId};
use crate::shard::proposer::Proposer;
use bytes::Bytes;
use fen_api::{records, wire};
use fen_book::Behaviour;
use fen_raft::GroupId;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for the other shards to respond and to resolve their own announcements.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between two rounds of queries.
const RETRY_DELAY: Duration = Duration::from_millis(2);

impl Router {
    /// Appends a command to the log of a shard that this node leads.
    pub(super) async fn submit_locally(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
    ) -> Result<Bytes, ServeError> {
        let directory = self.directory();
        let needs_check = directory.shards.len() > 1
            && Behaviour::new(directory.behaviour).keeps_ids_unique_across_shards();
        let mut ids = if needs_check { new_ids::created_by(&command) } else { Vec::new() };
        if ids.is_empty() {
            return proposer.submit(command).await;
        }
        let group = proposer.group();
        let initial_status = group.status();
        if !initial_status.is_leader {
            return Err(ServeError::NotLeader(initial_status.leader));
        }
        let unused_ids = group.read_local(move |machine| {
            ids.retain(|(id_kind, id)| !id_kind.exists_in(machine.shard().book(), *id));
            ids
        });
        let ids = unused_ids.await?;
        if ids.is_empty() {
            return proposer.submit(command).await;
        }
        let queries = id_queries(&ids);
        let announcement = proposer.announced().announce(ids);
        self.wait_until_free(group.id(), &queries).await?;
        let status = group.status();
        if !status.is_leader || status.term != initial_status.term {
            return Err(ServeError::NotLeader(status.leader));
        }
        proposer.submit_announced(command, Some(announcement)).await
    }

    /// Succeeds once all other shards report that the ids are free.
    async fn wait_until_free(&self, local_group: GroupId, queries: &[PeerRequest]) -> Result<(), ServeError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let directory = self.directory();
            let others = directory.shards.iter().filter(|shard| shard.group != local_group.0);
            let mut checks = Vec::new();
            for other in others {
                checks.extend(
                    queries
                        .iter()
                        .map(|query| self.is_free(local_group, GroupId(other.group), query, deadline)),
                );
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
    async fn is_free(
        &self,
        local_group: GroupId,
        other: GroupId,
        query: &PeerRequest,
        deadline: Instant,
    ) -> Result<bool, ServeError> {
        match IdState::decode(&self.request(other, query, deadline).await?.bytes) {
            Some(IdState::Free) => Ok(true),
            Some(IdState::Announced) if local_group.0 < other.0 => Ok(false),
            Some(IdState::Announced | IdState::Taken) => Err(ServeError::Busy),
            None => Err(ServeError::Unavailable("malformed response from a shard".to_owned())),
        }
    }
}

/// Builds one query for each kind of id present.
fn id_queries(ids: &[NewId]) -> Vec<PeerRequest> {
    let mut by_kind: BTreeMap<IdKind, wire::Ids> = BTreeMap::new();
    for (id_kind, id) in ids {
        by_kind.entry(*id_kind).or_default().ids.push(records::halves(*id).unwrap_or_default());
    }
    let query = |(id_kind, ids)| match id_kind {
        IdKind::Loan => ShardQuestion::LoanIdState(ids),
        IdKind::Receivable => ShardQuestion::ReceivableIdState(ids),
        IdKind::Decision => ShardQuestion::DecisionIdState(ids),
    };
    by_kind.into_iter().map(query).map(PeerRequest::Read).collect()
}
