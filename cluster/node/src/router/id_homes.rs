//! Requests to the home shards of ids and to the shards of their owners.

use super::ShardRouter;
use crate::directory::Directory;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::id_entries::{self, ForwardingRecordChange, IdEntry, IdPresence, IdQueryResponse};
use fen_shard::kind;
use fen_shard::new_ids::{OwningCustomer, home_slot_of_id};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

impl Directory {
    /// Returns the shard that serves an owner's objects. The cluster must be initialised.
    pub fn shard_of_owner(&self, owner: OwningCustomer) -> GroupId {
        owner.slot().and_then(|slot| self.shard_of_slot(slot)).unwrap_or(GroupId(1))
    }

    /// Returns the shard that serves an id's home slot. The cluster must be initialised.
    pub fn home_shard_of(&self, id: u128) -> GroupId {
        self.shard_of_slot(home_slot_of_id(id)).unwrap_or(GroupId(1))
    }

    /// Returns whether a shard served the slots that this directory assigns to it when it produced a listing.
    /// Otherwise a split is in progress, and an id that the listing lacks may be on the new shard.
    pub fn response_matches_shard_slots(&self, group: GroupId, listing: &IdQueryResponse) -> bool {
        listing.routing_slot_count == 0 || listing.routing_slot_count == self.slot_count(group)
    }
}

impl ShardRouter {
    /// Applies changes on their home shards, with one command for each shard. Returns the resulting presence
    /// of each id, in any order.
    pub(crate) async fn change_forwarding_records(
        &self,
        changes: Vec<IdEntry<ForwardingRecordChange>>,
        deadline: Instant,
    ) -> Result<Vec<IdEntry<IdPresence>>, ServeError> {
        let directory = self.directory();
        let mut by_home: BTreeMap<GroupId, Vec<IdEntry<ForwardingRecordChange>>> = BTreeMap::new();
        for change in changes {
            by_home.entry(directory.home_shard_of(change.id_with_owner.id)).or_default().push(change);
        }
        let mut commands = Vec::with_capacity(by_home.len());
        for (home, changes) in by_home {
            commands.push(self.submit_as_internal_caller(
                home,
                kind::CHANGE_FORWARDING_RECORDS,
                id_entries::encode(&changes),
                deadline,
            ));
        }
        let mut results = Vec::new();
        for response in try_join_all(commands).await? {
            results.extend(id_entries::decode::<IdPresence>(&response).ok_or_else(malformed_response)?);
        }
        Ok(results)
    }

    /// Submits a command that is not recorded under the current caller's name, but fails fast if that caller does.
    pub async fn submit_as_internal_caller(
        &self,
        group: GroupId,
        kind: u16,
        body: Bytes,
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        let request = PeerRequest::SubmitCommand(PackedCommand { kind, body });
        let response = self.request_from_leader(group, &request, deadline);
        let response = Arc::new(Caller::cluster_internal()).run_in_scope(response);
        Ok(self.run_or_fail_fast(group, response).await?.bytes)
    }

    /// Sends a query about ids to a shard's leader.
    pub(crate) async fn query_ids(
        &self,
        group: GroupId,
        query: ShardQuery,
        deadline: Instant,
    ) -> Result<IdQueryResponse, ServeError> {
        let response = self.request_from_leader(group, &PeerRequest::Read(query), deadline).await?;
        IdQueryResponse::decode(&response.bytes).ok_or_else(malformed_response)
    }
}
