//! Moves the keys of customer records between nodes.
//!
//! **Invariants.** A new key is on a quorum of the shard's voters before its record is proposed, and a replica
//! becomes a voter only once it has as many keys as the leader. A key that a quorum lacks is therefore gone: it
//! was destroyed, or the cluster was restored without it.

use super::key_ring::{KeyRef, KeyRing, StoredKey, entry_kind_and_number};
use super::protocol::{self, KeyRequest};
use super::{key_archive, run_blocking};
use crate::NodeContext;
use crate::directory::Directory;
use crate::router::ShardRouter;
use bytes::Bytes;
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_book::home::Slot;
use fen_customers::SealedEntry;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::books::CustomerRecordsView;
use fen_shard::customer_records::{
    CustomerRecordId, CustomerRecords, EncryptedCustomerRecord, slot_of_customer,
};
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum number of keys in one message.
pub(super) const KEYS_PER_MESSAGE_MAX: usize = 1_000;
/// The number of keys up to which reading them from the page cache costs less than a change of threads.
const INLINE_KEYS_MAX: usize = 16;

/// Returns whether a shard serves a slot, or will once the split that creates it completes.
///
/// During a split, both shards also have records of the other's slots. No erasure reaches those records, so they
/// can name keys that were destroyed.
pub(super) fn needs_keys_of_slot(directory: &Directory, group: GroupId, slot: Slot) -> bool {
    if directory.active_split().is_some_and(|split| split.new_shard.group == group.0) {
        directory.is_slot_moving(slot)
    } else {
        directory.shard_of_slot(slot) == Some(group)
    }
}

fn missing_key_count(
    ring: &KeyRing,
    records: &CustomerRecords,
    directory: &Directory,
    group: GroupId,
) -> usize {
    let slots = records.occupied_slots().filter(|slot| needs_keys_of_slot(directory, group, *slot));
    slots.map(|slot| ring.missing_keys(records, slot).len()).sum()
}

impl NodeContext {
    pub(super) async fn serve_key_request(&self, request: KeyRequest) -> Result<Bytes, ServeError> {
        Ok(match request {
            KeyRequest::Store(keys) => protocol::encode(&self.store_keys(keys).await?),
            KeyRequest::Fetch(wanted) => protocol::encode(&self.local_keys(wanted).await?),
            KeyRequest::Destroy { customer, version } => {
                let is_erased = move |key: &StoredKey| {
                    key.record.customer_id == customer && key.first_record_version <= version
                };
                self.customer_record_state
                    .run_with_key_ring(move |ring| {
                        ring.destroy_matching_keys([slot_of_customer(customer)], is_erased)
                    })
                    .await?;
                self.customer_record_state.keys_changed.notify_one();
                protocol::encode(&())
            }
            KeyRequest::DestroyAll => {
                self.customer_record_state.run_with_key_ring(KeyRing::destroy_all_and_close).await?;
                protocol::encode(&())
            }
            KeyRequest::HasLocalFile => protocol::encode(&self.has_local_customer_file().await),
            KeyRequest::CountMissing(group) => {
                protocol::encode(&self.count_missing_keys(GroupId(group)).await?)
            }
        })
    }

    pub(super) async fn send_key_request<T: DeserializeOwned>(
        &self,
        node: u64,
        request: KeyRequest,
    ) -> Result<T, ServeError> {
        if node == self.node_id.0 {
            return protocol::decode(&self.serve_key_request(request).await?);
        }
        let directory = self.shard_router.directory();
        let unknown = || {
            ServeError::unavailable(
                ErrorCause::UnknownNode { node },
                format!("node {node} is not in the cluster"),
            )
        };
        let address = &directory.node_entry(NodeId(node)).ok_or_else(unknown)?.peer_address;
        let encoded =
            self.shard_router.encode_request(&PeerRequest::CustomerRecords(protocol::encode(&request)));
        protocol::decode(&self.shard_router.request_directory_node(NodeId(node), address, encoded).await?)
    }

    async fn store_keys(&self, keys: Vec<StoredKey>) -> Result<(), ServeError> {
        self.customer_record_state.run_with_key_ring(move |ring| ring.insert(keys)).await?;
        self.customer_record_state.keys_changed.notify_one();
        Ok(())
    }

    pub(super) async fn local_keys(&self, wanted: Vec<KeyRef>) -> Result<Vec<StoredKey>, ServeError> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let state = &self.customer_record_state;
        if wanted.len() <= INLINE_KEYS_MAX
            && let Some(keys) =
                state.key_ring.try_lock().and_then(|ring| ring.as_ref()?.read_cached_keys(&wanted))
        {
            return Ok(keys);
        }
        state.run_with_key_ring(move |ring| ring.read_keys(&wanted)).await
    }

    async fn count_missing_keys(&self, group: GroupId) -> Result<usize, ServeError> {
        let records = self.read_local_replica_records(group).await?.records;
        let directory = self.shard_router.directory();
        self.customer_record_state
            .run_with_key_ring(move |ring| Ok(missing_key_count(ring, &records, &directory, group)))
            .await
    }

    /// Returns the nodes that have a replica of a shard or are about to get one.
    fn nodes_needing_keys(&self, group: GroupId) -> BTreeSet<u64> {
        let directory = self.shard_router.directory();
        let holders =
            directory.shard_entry(group).into_iter().flat_map(|shard| shard.replica_nodes.iter().copied());
        holders.chain(self.shard_voters(group)).collect()
    }

    /// Returns a shard's voters according to this node's replica, or else according to the directory.
    fn shard_voters(&self, group: GroupId) -> BTreeSet<u64> {
        let status = self.shard_router.proposer(group).map(|proposer| proposer.group().status());
        match status.filter(|status| !status.voters.is_empty()) {
            Some(status) => status.voters.iter().map(|voter| voter.0).collect(),
            None => self
                .shard_router
                .directory()
                .shard_entry(group)
                .into_iter()
                .flat_map(|shard| shard.replica_nodes.clone())
                .collect(),
        }
    }

    /// Sends keys to all replicas of a shard, and returns once a quorum has stored them.
    pub(super) async fn replicate_keys(
        self: &Arc<Self>,
        group: GroupId,
        keys: &[StoredKey],
    ) -> Result<(), ServeError> {
        let voters = self.shard_voters(group);
        for chunk in keys.chunks(KEYS_PER_MESSAGE_MAX) {
            let mut sends = FuturesUnordered::new();
            for node in self.nodes_needing_keys(group) {
                let (context, request) = (self.clone(), KeyRequest::Store(chunk.to_vec()));
                sends.push(tokio::spawn(async move {
                    (node, context.send_key_request::<()>(node, request).await)
                }));
            }
            let (mut stored, mut last_error) = (0, String::new());
            while stored * 2 <= voters.len() {
                match sends.next().await {
                    Some(Ok((node, Ok(())))) => stored += usize::from(voters.contains(&node)),
                    Some(Ok((node, Err(error)))) => last_error = format!("node {node}: {error}"),
                    Some(Err(error)) => last_error = error.to_string(),
                    None => {
                        let reason = format!("no quorum has stored the customer's key: {last_error}");
                        return Err(ServeError::no_quorum(reason));
                    }
                }
            }
        }
        Ok(())
    }

    /// Has all replicas destroy an erased customer's keys now. Returns those that will do so only when they
    /// apply the erasure, each with the reason.
    pub(super) async fn destroy_keys_on_replicas(
        &self,
        group: GroupId,
        customer: u64,
        version: u64,
    ) -> Vec<String> {
        let mut requests = Vec::new();
        for node in self.nodes_needing_keys(group) {
            requests.push(async move {
                let result =
                    self.send_key_request::<()>(node, KeyRequest::Destroy { customer, version }).await;
                result.err().map(|error| format!("{}: {error}", NodeId(node)))
            });
        }
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// Obtains keys from the shard's other replicas, then from the other nodes, then from the archive of the
    /// cluster that this one continues, and stores them. Fails if too few replicas respond to know that the keys
    /// that were not found are gone.
    pub(super) async fn fetch_keys(
        &self,
        group: GroupId,
        wanted: Vec<KeyRef>,
    ) -> Result<Vec<StoredKey>, ServeError> {
        let mut wanted: BTreeSet<KeyRef> = wanted.into_iter().collect();
        let (holders, voters) = (self.nodes_needing_keys(group), self.shard_voters(group));
        let (mut found, mut responded) = (Vec::new(), BTreeSet::from([self.node_id.0]));
        let others: BTreeSet<u64> = self
            .shard_router
            .directory()
            .nodes
            .keys()
            .copied()
            .filter(|node| !holders.contains(node))
            .collect();
        for nodes in [holders, others] {
            let mut requests = FuturesUnordered::new();
            for node in nodes {
                if node != self.node_id.0 && !wanted.is_empty() {
                    requests.push(self.fetch_keys_from_node(node, wanted.iter().copied().collect()));
                }
            }
            while !wanted.is_empty()
                && let Some(result) = requests.next().await
            {
                let Ok((node, keys)) = result else { continue };
                responded.insert(node);
                found.extend(keys.into_iter().filter(|key| wanted.remove(&key.key_ref())));
            }
        }
        if !wanted.is_empty() {
            let archived = self.read_keys_from_source_archive(wanted.clone()).await?;
            found.extend(archived.into_iter().filter(|key| wanted.remove(&key.key_ref())));
        }
        if !found.is_empty() {
            self.store_keys(found.clone()).await?;
        }
        if !wanted.is_empty() && voters.intersection(&responded).count() * 2 <= voters.len() {
            return Err(ServeError::no_quorum("the nodes with a customer's key do not respond"));
        }
        Ok(found)
    }

    async fn read_keys_from_source_archive(
        &self,
        wanted: BTreeSet<KeyRef>,
    ) -> Result<Vec<StoredKey>, ServeError> {
        let permits = self.customer_record_state.source_archive_read_permits.clone();
        let dir = self.customer_record_state.encryption_keys_dir.clone();
        let backup_key = self.customer_record_state.backup_key_path.clone();
        read_with_permit(permits, move || key_archive::read_from_source(&dir, backup_key.as_deref(), &wanted))
            .await
    }

    async fn fetch_keys_from_node(
        &self,
        node: u64,
        wanted: Vec<KeyRef>,
    ) -> Result<(u64, Vec<StoredKey>), ServeError> {
        let mut found = Vec::new();
        for chunk in wanted.chunks(KEYS_PER_MESSAGE_MAX) {
            found.extend(
                self.send_key_request::<Vec<StoredKey>>(node, KeyRequest::Fetch(chunk.to_vec())).await?,
            );
        }
        Ok((node, found))
    }

    /// Returns keys from this node or, failing that, from others. Those that are gone are omitted.
    pub(super) async fn obtain_keys(
        &self,
        group: GroupId,
        mut wanted: BTreeSet<KeyRef>,
    ) -> Result<Vec<StoredKey>, ServeError> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let mut keys = self.local_keys(wanted.iter().copied().collect()).await?;
        keys.retain(|key| wanted.remove(&key.key_ref()));
        if !wanted.is_empty() {
            keys.extend(self.fetch_keys(group, wanted.into_iter().collect()).await?);
        }
        Ok(keys)
    }

    /// Returns records together with their keys. Records that are erased or whose keys are gone are omitted.
    pub(super) async fn encrypted_entries_with_keys(
        &self,
        group: GroupId,
        records: &CustomerRecords,
        ids: &[CustomerRecordId],
    ) -> Result<BTreeMap<CustomerRecordId, SealedEntry>, ServeError> {
        let ids: Vec<_> = ids.iter().copied().filter(|id| records.live_record(*id).is_some()).collect();
        let is_resident = ids.iter().all(|id| id.payment_id_low_bits.is_none());
        let read = move |records: &CustomerRecords| records.read_live_records(&ids);
        self.read_entries(group, records, is_resident, read).await
    }

    /// Like [`Self::encrypted_entries_with_keys`], for the latest texts of payments whose payers the shard serves.
    pub(super) async fn payment_texts_with_keys(
        &self,
        group: GroupId,
        view: &CustomerRecordsView,
        payments: &[u64],
    ) -> Result<BTreeMap<CustomerRecordId, SealedEntry>, ServeError> {
        let payments: BTreeSet<u64> =
            payments.iter().copied().filter(|payment| view.records.may_have_text(*payment)).collect();
        let (is_resident, served) = (payments.is_empty(), view.clone());
        let read = move |records: &CustomerRecords| {
            let mut texts = records.read_payment_texts(&payments)?;
            texts.retain(|id, _| served.serves_slot(id.slot()));
            Ok(texts)
        };
        self.read_entries(group, &view.records, is_resident, read).await
    }

    /// Runs `read`, on a blocking thread unless all that it returns is in memory, and adds the keys.
    async fn read_entries(
        &self,
        group: GroupId,
        records: &CustomerRecords,
        is_resident: bool,
        read: impl FnOnce(&CustomerRecords) -> io::Result<BTreeMap<CustomerRecordId, EncryptedCustomerRecord>>
        + Send
        + 'static,
    ) -> Result<BTreeMap<CustomerRecordId, SealedEntry>, ServeError> {
        let stored = if is_resident {
            read(records).map_err(ServeError::storage_failure)
        } else {
            let records = records.clone();
            run_blocking(move || read(&records)).await
        };
        if stored.is_err()
            && let Some(proposer) = self.shard_router.proposer(group)
        {
            proposer.page_scrub_signal().notify_one();
        }
        let key_ref = |id: CustomerRecordId, record: &EncryptedCustomerRecord| {
            let holder = if record.is_description() {
                CustomerRecordId::for_customer_details(id.customer_id)
            } else {
                id
            };
            KeyRef::needed_by(records, holder)
        };
        let stored = stored?;
        let keys = self
            .obtain_keys(group, stored.iter().filter_map(|(id, record)| key_ref(*id, record)).collect())
            .await?;
        let keys: BTreeMap<KeyRef, StoredKey> = keys.into_iter().map(|key| (key.key_ref(), key)).collect();
        let entries = stored.into_iter().filter_map(|(id, record)| {
            let key = keys.get(&key_ref(id, &record)?)?.key;
            Some((
                id,
                SealedEntry::from_parts(
                    entry_kind_and_number(id),
                    record.version,
                    key,
                    record.ciphertext.into(),
                ),
            ))
        });
        Ok(entries.collect())
    }

    async fn check_new_voters_have_keys(&self, group: GroupId, voters: Vec<u64>) -> Result<(), ServeError> {
        let is_leader =
            self.shard_router.proposer(group).is_some_and(|proposer| proposer.group().status().is_leader);
        if !is_leader || self.read_local_replica_records(group).await?.records.has_no_applied_commands() {
            return Ok(());
        }
        let (current, missing_here) = (self.shard_voters(group), self.count_missing_keys(group).await?);
        for node in voters {
            if !current.contains(&node)
                && self.send_key_request::<usize>(node, KeyRequest::CountMissing(group.0)).await?
                    > missing_here
            {
                return Err(ServeError::not_ready(format!("node {node} is still receiving customer keys")));
            }
        }
        Ok(())
    }
}

impl ShardRouter {
    /// Has a departing node that has handed over all its replicas destroy its keys, because no later erasure reaches it.
    /// A failure does not delay the removal, which must also work for a lost node.
    pub(crate) fn destroy_keys_of_departing_node(&self, node: u64) -> BoxFuture<'static, ()> {
        let context = self.recent_activity().node_context();
        async move {
            let Some(context) = context else { return };
            if let Err(error) = context.send_key_request::<()>(node, KeyRequest::DestroyAll).await {
                tracing::warn!(node, %error, "the removed node may still have customer keys: wipe its disk");
            }
        }
        .boxed()
    }

    /// Fails while one of a shard's future voters lacks customer keys that this node, the leader, has.
    pub(crate) fn check_customer_keys(
        &self,
        group: GroupId,
        voters: Vec<u64>,
    ) -> BoxFuture<'static, Result<(), ServeError>> {
        let context = self.recent_activity().node_context();
        async move {
            match context {
                Some(context) => context.check_new_voters_have_keys(group, voters).await,
                None => Ok(()),
            }
        }
        .boxed()
    }
}

/// Runs a blocking read once a permit is free.
async fn read_with_permit<T: Send + 'static>(
    permits: Arc<Semaphore>,
    read: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ServeError> {
    let permit = permits.acquire_owned().await.map_err(ServeError::internal)?;
    run_blocking(move || {
        let result = read();
        // A read whose caller has timed out still blocks its thread, so it keeps its permit until here.
        drop(permit);
        Ok(result)
    })
    .await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};
    use fen_shard::customer_records::{CustomerRecordsCommand, EncryptedCustomerRecord, RecordWrite};

    #[test]
    fn new_shard_needs_only_the_keys_of_moving_customers() {
        let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
        let mut directory = Directory::default();
        directory
            .apply_change(DirectoryChange::Found { nodes: [(1, entry)].into(), shards: 1, replicas: 0 })
            .unwrap();
        directory.apply_change(DirectoryChange::AddShard { group: 2, nodes: vec![1], from: 1 }).unwrap();
        let [staying, moving] = [false, true].map(|moves| {
            let customer =
                (1..100).find(|customer| directory.is_slot_moving(slot_of_customer(*customer)) == moves);
            let record = CustomerRecordId::for_customer_details(customer.unwrap());
            StoredKey { record, first_record_version: 1, key: [1; 32] }
        });
        let writes = [staying, moving].map(|key| {
            let record = EncryptedCustomerRecord {
                version: 1,
                key_id: key.id(),
                ciphertext: Bytes::from_static(b"a"),
                ..EncryptedCustomerRecord::default()
            };
            RecordWrite { id: key.record, expected_version: 0, record }
        });
        let mut records = CustomerRecords::default();
        let command =
            CustomerRecordsCommand { receipt: None, completes_migration: true, writes: writes.into() };
        assert!(records.apply(command, 0).unwrap());

        let dir = tempfile::tempdir().unwrap();
        let mut ring = KeyRing::load(dir.path()).unwrap();
        let missing_by_shard = |ring: &KeyRing| {
            [1, 2].map(|group| missing_key_count(ring, &records, &directory, GroupId(group)))
        };
        assert_eq!(missing_by_shard(&ring), [2, 1]);
        ring.insert(vec![moving]).unwrap();
        assert_eq!(missing_by_shard(&ring), [1, 0], "the parent may have erased the customer who stays");
    }

    #[tokio::test]
    async fn abandoned_archive_read_keeps_its_permit_until_it_returns() {
        let permits = Arc::new(Semaphore::new(1));
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        let hung = read_with_permit(permits.clone(), move || finished.recv());
        assert!(hung.now_or_never().is_none());
        assert_eq!(permits.available_permits(), 0);
        let mut next = Box::pin(read_with_permit(permits, || 7));
        assert!(next.as_mut().now_or_never().is_none());
        finish.send(()).unwrap();
        assert_eq!(next.await, Ok(7));
    }
}
