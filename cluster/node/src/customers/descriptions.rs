//! Encrypts the descriptions of new transfers under their customers' keys; see `shard/customer_records/descriptions.rs`.
//!
//! Any replica that has the keys can do so, without a consensus round: the shard rejects a command whose key is outdated.
//! A customer who has no record first gets one without any field, which only holds the key and which no query returns.

use super::changes::{CustomerWritePlan, missing_key_error};
use super::key_ring::{KeyRef, StoredKey};
use super::payee_keys::description_record;
use super::protocol::PlainDescription;
use crate::NodeContext;
use data_encoding::BASE64;
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_book::TransferId;
use fen_customers::{CustomerDetails, EntryKind, SealedEntry, payment_purpose_key};
use fen_raft::GroupId;
use fen_shard::customer_records::{CustomerRecordId, SealedDescription, record_version_at};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of customers up to which concurrent requests create their keys in one round of consensus.
const SHARED_KEYS_MAX: usize = 256;

impl NodeContext {
    /// Serves a `CustomerLeaderRequest::Seal`.
    pub(super) async fn seal_on_replica(
        self: &Arc<Self>,
        group: GroupId,
        descriptions: &[PlainDescription],
    ) -> Result<String, ServeError> {
        let ids: BTreeSet<CustomerRecordId> =
            descriptions.iter().map(|text| CustomerRecordId::for_customer_details(text.customer)).collect();
        let mut keys = self.keys_on_replica(group, &ids).await?;
        if keys.len() < ids.len() {
            keys = Box::pin(self.obtain_keys_as_leader(group, &ids)).await?;
        }
        let keys: BTreeMap<u64, StoredKey> =
            keys.into_iter().map(|key| (key.record.customer_id, key)).collect();
        let mut encoded = Vec::new();
        for description @ PlainDescription { transfer_id, customer, .. } in descriptions {
            let key = keys.get(customer).ok_or_else(|| missing_key_error(*customer))?;
            let subject = (EntryKind::Payment, payment_purpose_key(*transfer_id));
            let entry = SealedEntry::seal(subject, 0, Some(key.key), &description_record(description))
                .map_err(ServeError::internal)?;
            let (transfer_id, ciphertext) = (TransferId::new(*transfer_id), entry.content());
            SealedDescription { transfer_id, customer_id: *customer, key_id: key.id(), ciphertext }
                .encode(&mut encoded);
        }
        Ok(BASE64.encode(&encoded))
    }

    /// Returns those keys of customers that this replica has.
    async fn keys_on_replica(
        &self,
        group: GroupId,
        ids: &BTreeSet<CustomerRecordId>,
    ) -> Result<Vec<StoredKey>, ServeError> {
        let view = self.local_customer_details(group)?;
        self.local_keys(ids.iter().filter_map(|id| KeyRef::needed_by(&view.records, *id)).collect()).await
    }

    /// Returns the keys of customers, and creates those of the customers who have no record. A key that is lost is omitted.
    async fn obtain_keys_as_leader(
        self: &Arc<Self>,
        group: GroupId,
        ids: &BTreeSet<CustomerRecordId>,
    ) -> Result<Vec<StoredKey>, ServeError> {
        self.check_site_is_writable()?;
        let state = self.customer_record_state.leader_state(group);
        state.customers_awaiting_keys.lock().extend(ids);
        let mut changing = state.record_change_lock.lock().await;
        if state.customers_awaiting_keys.lock().is_disjoint(ids) {
            drop(changing);
            let keys = self.keys_on_replica(group, ids).await?;
            if keys.len() == ids.len() {
                return Ok(keys);
            }
            // The request that took them over has failed.
            changing = state.record_change_lock.lock().await;
        }
        let others: Vec<CustomerRecordId> = {
            let mut awaiting = state.customers_awaiting_keys.lock();
            awaiting.retain(|id| !ids.contains(id));
            std::iter::from_fn(|| awaiting.pop_first())
                .take(SHARED_KEYS_MAX.saturating_sub(ids.len()))
                .collect()
        };
        let (view, mut plan) = (self.read_records_as_leader(group).await?, CustomerWritePlan::default());
        if !ids.iter().all(|id| view.serves_slot(id.slot())) {
            return Err(ServeError::Busy);
        }
        let (records, now) = (&view.records, record_version_at(self.shard_router.clocks().now()));
        let others = others.iter().filter(|id| view.serves_slot(id.slot()));
        for id in ids.iter().chain(others).filter(|id| records.live_record(**id).is_none()) {
            let (subject, version) = (
                (EntryKind::Customer, id.customer_id),
                now.max(records.record_version(*id).saturating_add(1)),
            );
            let entry = SealedEntry::seal(subject, version, None, &CustomerDetails::default());
            plan.replace_record(records, *id, &entry.map_err(ServeError::internal)?);
        }
        let wanted = ids.iter().filter_map(|id| KeyRef::needed_by(records, *id)).collect();
        let mut keys = self.obtain_keys(group, wanted).await?;
        keys.extend_from_slice(&plan.keys_to_replicate);
        self.commit_records(group, plan).await?;
        drop(changing);
        Ok(keys)
    }
}
