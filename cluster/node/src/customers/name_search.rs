//! A shard's name index. Only the leader has one, in memory, and brings it up to date before each search.
//!
//! A new leader indexes every customer on the runtime that also sends Raft's heartbeats. It does so in short steps,
//! because a pause would cause another election.

use super::NodeCustomerRecordState;
use super::key_ring::KeyRef;
use crate::NodeContext;
use fen_base::error::ServeError;
use fen_book::home::Slot;
use fen_customers::{CustomerSearchHit, SearchIndex};
use fen_raft::GroupId;
use fen_shard::customer_records::{CustomerRecordId, CustomerRecords};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The number of customers that are decrypted at a time.
const CUSTOMERS_PER_DECRYPT_BATCH: usize = 200;
/// The delay before customers without a key are looked at again.
const MISSING_KEY_RETRY_DELAY: Duration = Duration::from_secs(2);

/// The index of one shard's names.
#[derive(Default)]
pub(super) struct CustomerNameIndex {
    names: SearchIndex,
    /// The records that the index reflects, apart from `customers_to_index` and `customers_missing_key`.
    indexed_records: CustomerRecords,
    /// The customers whose changes have not been indexed yet. A cancelled refresh resumes with them.
    customers_to_index: BTreeSet<u64>,
    customers_missing_key: BTreeSet<u64>,
    missing_keys_retried_at: Option<Instant>,
}

impl CustomerNameIndex {
    fn queue_changed_customers(&mut self, records: &CustomerRecords, slot: Slot) {
        let changed = records.changed_record_ids(&self.indexed_records, slot).into_iter();
        self.customers_to_index
            .extend(changed.filter(|id| id.payment_id_low_bits.is_none()).map(|id| id.customer_id));
    }

    async fn refresh(
        &mut self,
        context: &NodeContext,
        group: GroupId,
        records: &CustomerRecords,
    ) -> Result<(), ServeError> {
        for slot in records.changed_slots(&self.indexed_records) {
            self.queue_changed_customers(records, slot);
            tokio::task::yield_now().await;
        }
        self.indexed_records = records.clone();
        if !self.customers_missing_key.is_empty()
            && self.missing_keys_retried_at.is_none_or(|time| time.elapsed() > MISSING_KEY_RETRY_DELAY)
        {
            self.missing_keys_retried_at = Some(Instant::now());
            let ids = self
                .customers_missing_key
                .iter()
                .map(|customer| CustomerRecordId::for_customer_details(*customer));
            let wanted = ids.filter_map(|id| KeyRef::needed_by(records, id)).collect();
            let arrived = context.local_keys(wanted).await?;
            self.customers_to_index.extend(arrived.iter().map(|key| key.record.customer_id));
        }
        while !self.customers_to_index.is_empty() {
            let ids: Vec<CustomerRecordId> = self
                .customers_to_index
                .iter()
                .copied()
                .take(CUSTOMERS_PER_DECRYPT_BATCH)
                .map(CustomerRecordId::for_customer_details)
                .collect();
            let mut entries = context.encrypted_entries_with_keys(group, records, &ids).await?;
            let mut changes = Vec::new();
            for id in ids {
                let entry = entries.remove(&id);
                self.customers_to_index.remove(&id.customer_id);
                if entry.is_none() && records.live_record(id).is_some() {
                    self.customers_missing_key.insert(id.customer_id);
                } else {
                    self.customers_missing_key.remove(&id.customer_id);
                }
                changes.push((
                    id.customer_id,
                    entry.and_then(|entry| entry.open().ok()).filter(|details| !details.is_empty()),
                ));
            }
            self.names.update(&changes);
        }
        Ok(())
    }
}

impl NodeCustomerRecordState {
    /// Drops the name indexes of the shards that this node no longer holds.
    pub(super) fn drop_leader_state_except(&self, groups: &[GroupId]) {
        self.leader_state_by_shard.lock().retain(|group, _| groups.contains(group));
    }
}

impl NodeContext {
    /// Refreshes a leader's index ahead of the next search, and drops that of any other replica.
    pub(super) async fn maintain_name_index(
        &self,
        group: GroupId,
        records: &CustomerRecords,
    ) -> Result<(), ServeError> {
        let is_leader =
            self.shard_router.proposer(group).is_some_and(|proposer| proposer.group().status().is_leader);
        // A shard that a split is creating has records of customers who stay. Indexing would fetch their keys.
        let is_serving = self.shard_router.directory().slot_count(group) > 0;
        let state = self.customer_record_state.leader_state(group);
        let mut index = state.name_index.lock().await;
        if is_leader && is_serving {
            return index.refresh(self, group, records).await;
        }
        let dropped = std::mem::take(&mut *index);
        if !dropped.indexed_records.has_no_applied_commands() {
            drop(tokio::task::spawn_blocking(move || drop(dropped)));
        }
        Ok(())
    }

    pub(super) async fn search_shard(
        &self,
        group: GroupId,
        records: &CustomerRecords,
        text: &str,
        limit: usize,
    ) -> Result<Vec<CustomerSearchHit>, ServeError> {
        let state = self.customer_record_state.leader_state(group);
        let mut index = state.name_index.lock().await;
        index.refresh(self, group, records).await?;
        let ids: Vec<CustomerRecordId> = index
            .names
            .candidates(text, limit)
            .into_iter()
            .map(CustomerRecordId::for_customer_details)
            .collect();
        drop(index);
        let candidates = self.read_records(group, records, &ids).await?.into_iter();
        let candidates =
            candidates.map(|(id, details)| CustomerSearchHit { customer: id.customer_id, details });
        Ok(SearchIndex::best_matches(candidates.collect(), text, limit))
    }
}
