//! A shard's name index. Only the leader has one, in memory, and brings it up to date before each search.
//!
//! A new leader indexes every customer on the runtime that also sends Raft's heartbeats. It does so in short steps,
//! because a pause would cause another election.

use super::NodeCustomers;
use super::key_ring::KeyRef;
use crate::error::ServeError;
use crate::node::NodeContext;
use crate::shard::customer_records::{CustomerRecordId, CustomerRecords};
use fen_book::home::Slot;
use fen_customers::{CustomerSearchHit, SearchIndex};
use fen_raft::GroupId;
use std::collections::BTreeSet;
use std::sync::PoisonError;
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
    /// The records that the index reflects, apart from `pending` and `without_key`.
    records: CustomerRecords,
    /// The customers whose changes have not been indexed yet. A cancelled refresh resumes with them.
    pending: BTreeSet<u64>,
    without_key: BTreeSet<u64>,
    retried_at: Option<Instant>,
}

impl CustomerNameIndex {
    fn queue_changed_customers(&mut self, records: &CustomerRecords, slot: Slot) {
        let changed = records.changed_record_ids(&self.records, slot).into_iter();
        self.pending.extend(changed.filter(|id| id.payment.is_none()).map(|id| id.customer));
    }

    async fn refresh(
        &mut self,
        context: &NodeContext,
        group: GroupId,
        records: &CustomerRecords,
    ) -> Result<(), ServeError> {
        for slot in records.changed_slots(&self.records) {
            self.queue_changed_customers(records, slot);
            tokio::task::yield_now().await;
        }
        self.records = records.clone();
        if !self.without_key.is_empty()
            && self.retried_at.is_none_or(|time| time.elapsed() > MISSING_KEY_RETRY_DELAY)
        {
            self.retried_at = Some(Instant::now());
            let ids =
                self.without_key.iter().map(|customer| CustomerRecordId::for_customer_details(*customer));
            let wanted =
                ids.filter_map(|id| Some(KeyRef::for_record(id, records.live_record(id)?))).collect();
            let arrived = context.local_keys(wanted).await?;
            self.pending.extend(arrived.iter().map(|key| key.record.customer));
        }
        while !self.pending.is_empty() {
            let ids: Vec<CustomerRecordId> = self
                .pending
                .iter()
                .copied()
                .take(CUSTOMERS_PER_DECRYPT_BATCH)
                .map(CustomerRecordId::for_customer_details)
                .collect();
            let mut entries = context.encrypted_entries_with_keys(group, records, &ids).await?;
            let mut changes = Vec::new();
            for id in ids {
                let entry = entries.remove(&id);
                self.pending.remove(&id.customer);
                if entry.is_none() && records.live_record(id).is_some() {
                    self.without_key.insert(id.customer);
                } else {
                    self.without_key.remove(&id.customer);
                }
                changes.push((id.customer, entry.and_then(|entry| entry.open().ok())));
            }
            self.names.update(&changes);
        }
        Ok(())
    }
}

impl NodeCustomers {
    /// Drops the name indexes of the shards that this node no longer holds.
    pub(super) fn drop_leader_state_except(&self, groups: &[GroupId]) {
        self.shards.lock().unwrap_or_else(PoisonError::into_inner).retain(|group, _| groups.contains(group));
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
            self.router.proposer(group).is_some_and(|proposer| proposer.group().status().is_leader);
        let state = self.customers.leader_state(group);
        let mut index = state.index.lock().await;
        if is_leader {
            return index.refresh(self, group, records).await;
        }
        let dropped = std::mem::take(&mut *index);
        if !dropped.records.has_no_applied_commands() {
            tokio::task::spawn_blocking(move || drop(dropped));
        }
        Ok(())
    }

    pub(super) async fn search_shard(
        &self,
        group: GroupId,
        records: &CustomerRecords,
        (text, limit): (&str, usize),
    ) -> Result<Vec<CustomerSearchHit>, ServeError> {
        let state = self.customers.leader_state(group);
        let mut index = state.index.lock().await;
        index.refresh(self, group, records).await?;
        let ids: Vec<CustomerRecordId> = index
            .names
            .candidates(text, limit)
            .into_iter()
            .map(CustomerRecordId::for_customer_details)
            .collect();
        drop(index);
        let candidates = self.read_records(group, records, &ids).await?.into_iter();
        let candidates = candidates.map(|(id, details)| CustomerSearchHit { customer: id.customer, details });
        Ok(SearchIndex::best_matches(candidates.collect(), text, limit))
    }
}
