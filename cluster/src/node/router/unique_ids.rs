//! Keeps the ids of loans, receivables and credit decisions unique over all shards, also where two customers ask for one at the same moment.
//!
//! ```text
//! announce   the shard's leader notes the new ids
//! ask        every other shard's leader says whether it has announced one of them, and then whether its books have one
//! submit     where none has, the command goes into the log; the ids stay announced until it is applied
//! ```
//! Of two leaders that do so at once, at least one hears of the other. The shard with the lower number waits, the other one answers `Busy`. So does
//! who hears that an id is taken: asked again, the gateway finds the shard that has it, and the order is refused by name.
//!
//! **Leaders may change.** A new one knows no announcement, and needs none: what its predecessor proposed is in its books before it answers, or
//! never. What was not proposed yet is dropped, as a command is submitted only in the term in which it was announced.
//!
//! **Limit.** Shards are those of this node's directory. One that it has not heard of yet has none but its parent's ids for that moment.

use super::Router;
use crate::peer_request::{PeerRequest, ShardQuestion};
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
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

/// How long other shards have to answer, and to settle what they have announced.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Between two askings.
const RETRY_DELAY: Duration = Duration::from_millis(2);

impl Router {
    /// Puts a command into the log of a shard that this node leads.
    pub(super) async fn submit_locally(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
    ) -> Result<Bytes, ServeError> {
        let directory = self.directory();
        let needs_check = directory.shards.len() > 1 && directory.behaviour >= Behaviour::FIFTH.get();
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

    /// Ends well once all shards but this one say that the ids are free.
    async fn wait_until_free(&self, local_group: GroupId, queries: &[PeerRequest]) -> Result<(), ServeError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let directory = self.directory();
            let others = directory.shards.iter().filter(|shard| shard.group != local_group.0);
            let mut checks = Vec::new();
            for other in others {
                checks.extend(
                    queries.iter().map(|query| self.is_free(local_group, GroupId(other.group), query, deadline)),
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

    /// `false` where it is worth waiting for the other shard.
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
            None => Err(ServeError::Unavailable("a shard's answer cannot be read".to_owned())),
        }
    }
}

/// One for each kind of id among them.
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
