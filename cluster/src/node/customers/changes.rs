//! Changes and erases customer records on a shard's leader.
//!
//! The leader applies only the fields that a request names to the current record, and proposes the result on the
//! condition that the record has not changed since. Concurrent changes of different fields are therefore both
//! kept, and a change that races with an erasure cannot bring back the other fields.

use super::key_ring::{StoredKey, entry_kind_and_number};
use super::protocol;
use crate::clock::ProposalClock as _;
use crate::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use crate::error::ServeError;
use crate::node::NodeContext;
use crate::peer_request::PeerRequest;
use crate::shard::books::CustomerRecordsView;
use crate::shard::customer_records::{
    CustomerRecordId, CustomerRecords, CustomerRecordsCommand, EncryptedCustomerRecord, RECORDS_COMMAND_KIND,
    RecordWrite, VERSION_CONFLICT_RESPONSE,
};
use crate::shard::setting_order::OrderingToken;
use bytes::Bytes;
use fen_customers::{
    CustomerDetails, CustomerReply, CustomerRequest, DetailField, SealedEntry, build_payment_purpose_entry,
};
use fen_raft::GroupId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for committing a command.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Writes, and the keys that must be on a quorum before they are proposed.
#[derive(Default)]
pub(super) struct CustomerWritePlan {
    pub(super) command: CustomerRecordsCommand,
    pub(super) keys_to_replicate: Vec<StoredKey>,
}

impl CustomerWritePlan {
    /// Replaces a record with an entry that has a later version.
    pub(super) fn replace_record(
        &mut self,
        records: &CustomerRecords,
        id: CustomerRecordId,
        entry: &SealedEntry,
    ) {
        let key = StoredKey { record: id, first_record_version: entry.version, key: entry.key() };
        let same_key = records.live_record(id).filter(|current| current.key_id == key.id());
        if same_key.is_none() {
            self.keys_to_replicate.push(key);
        }
        let record = EncryptedCustomerRecord {
            version: entry.version,
            key_first_used_version: same_key.map_or(entry.version, |current| current.key_first_used_version),
            last_erasure_version: records.get(id).map_or(0, |current| current.last_erasure_version),
            key_id: key.id(),
            ciphertext: Bytes::copy_from_slice(entry.content()),
        };
        self.command.writes.push(RecordWrite { id, expected_version: records.record_version(id), record });
    }

    /// Erases a customer, with at least this version.
    pub(super) fn erase_customer(&mut self, records: &CustomerRecords, customer: u64, version_min: u64) {
        let latest =
            records.records_of_customer(customer).map(|(_, record)| record.version).max().unwrap_or(0);
        let (id, version) =
            (CustomerRecordId::for_customer_details(customer), version_min.max(latest.saturating_add(1)));
        let record = EncryptedCustomerRecord::tombstone(version);
        self.command.writes.push(RecordWrite { id, expected_version: records.record_version(id), record });
    }
}

pub(super) fn missing_name_error(customer: u64) -> ServeError {
    ServeError::invalid_field("name", format!("customer {customer} has no name"))
}

/// Returns the customers or the payment whose records a request overwrites; see `shard/setting_order.rs`.
fn change_subjects(request: &CustomerRequest) -> Vec<u128> {
    match request {
        CustomerRequest::Change(changes) => {
            changes.iter().map(|(customer, _)| u128::from(*customer)).collect()
        }
        CustomerRequest::Erase(customer) => vec![u128::from(*customer)],
        CustomerRequest::SetPaymentPurpose { payment, .. } => vec![u128::from(*payment)],
        CustomerRequest::Names(_)
        | CustomerRequest::ReadPaymentPurposes(_)
        | CustomerRequest::Find { .. }
        | CustomerRequest::Read(_)
        | CustomerRequest::ExportBucket(_) => Vec::new(),
    }
}

impl NodeContext {
    /// Serves a `CustomerLeaderRequest::Change`.
    pub(super) async fn change_records(
        self: &Arc<Self>,
        group: GroupId,
        id: u128,
        request: &CustomerRequest,
    ) -> Result<Option<CustomerReply>, ServeError> {
        let state = self.customer_record_state.leader_state(group);
        let token = self.wait_for_change_turn(group).await?;
        let changing = state.record_change_lock.lock().await;
        let view = self.read_records_as_leader(group).await?;
        if !view.records.has_applied_command(id) {
            // The lock and the condition on the records' versions keep this order until the change is applied.
            let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
            proposer.admit_setting(token, &change_subjects(request))?;
            let mut plan = match request {
                CustomerRequest::Change(changes) => {
                    let changes = changes.iter().map(|(customer, fields)| {
                        (CustomerRecordId::for_customer_details(*customer), fields.clone())
                    });
                    let changes = changes.collect();
                    self.plan_changes(group, &view, changes).await?
                }
                CustomerRequest::SetPaymentPurpose { payment, payer, text } => {
                    let id = CustomerRecordId { customer_id: *payer, payment_id_low_bits: Some(*payment) };
                    self.plan_changes(group, &view, vec![(id, build_payment_purpose_entry(*payer, text))])
                        .await?
                }
                CustomerRequest::Erase(customer) => self.plan_erasure(&view, *customer)?,
                CustomerRequest::Names(_)
                | CustomerRequest::ReadPaymentPurposes(_)
                | CustomerRequest::Find { .. }
                | CustomerRequest::Read(_)
                | CustomerRequest::ExportBucket(_) => return Err(protocol::malformed_message_error()),
            };
            if plan.command.writes.len() > 1 && plan.command.encode().len() > BODY_BYTES_MAX {
                return Ok(None);
            }
            plan.command.idempotency_key = id;
            self.commit_records(group, plan).await?;
        }
        drop(changing);
        let CustomerRequest::Erase(customer) = request else {
            return Ok(Some(CustomerReply::Done { missing: Vec::new() }));
        };
        let records = self.read_local_replica_records(group).await?.records;
        let version = records.last_erasure_version(*customer);
        Ok(Some(CustomerReply::Done {
            missing: self.destroy_keys_on_replicas(group, *customer, version).await,
        }))
    }

    /// Waits for the turn of a change, and returns its token. The token is already released, because the record lock is fair and
    /// other settings must not wait for the changes that hold it.
    async fn wait_for_change_turn(&self, group: GroupId) -> Result<OrderingToken, ServeError> {
        let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
        // A change from this node is numbered before it waits, or it would supersede the forwarded ones that queue behind it.
        let token = OrderingToken::current(group).unwrap_or_else(|| proposer.issue_ordering_token());
        drop(proposer.setting_order().wait_for_turn(token).await);
        Ok(token)
    }

    /// Returns the current time as a record version, in the format that the nodes' local customer files and their
    /// backups use.
    fn record_version_from_clock(&self) -> u64 {
        (self.shard_router.clocks().now() / 1_000) << 8
    }

    fn plan_erasure(
        &self,
        view: &CustomerRecordsView,
        customer: u64,
    ) -> Result<CustomerWritePlan, ServeError> {
        let id = CustomerRecordId::for_customer_details(customer);
        if !view.serves_slot(id.slot()) {
            return Err(ServeError::Busy);
        }
        if view.records.live_record(id).is_none() {
            return Err(ServeError::conflict(format!(
                "customer {customer} has no entry in the customer file"
            )));
        }
        let mut plan = CustomerWritePlan::default();
        plan.erase_customer(&view.records, customer, self.record_version_from_clock());
        Ok(plan)
    }

    /// Plans changes to distinct records.
    async fn plan_changes(
        &self,
        group: GroupId,
        view: &CustomerRecordsView,
        changes: Vec<(CustomerRecordId, CustomerDetails)>,
    ) -> Result<CustomerWritePlan, ServeError> {
        let (records, ids): (_, Vec<CustomerRecordId>) =
            (&view.records, changes.iter().map(|(id, _)| *id).collect());
        if !ids.iter().all(|id| view.serves_slot(id.slot())) {
            return Err(ServeError::Busy);
        }
        let mut entries = self.encrypted_entries_with_keys(group, records, &ids).await?;
        let (mut plan, failed) =
            (CustomerWritePlan::default(), |error: std::io::Error| ServeError::storage_failure(error));
        for (id, fields) in changes {
            let existing = entries.remove(&id);
            if existing.is_none() && id.payment_id_low_bits.is_none() && records.live_record(id).is_some() {
                return Err(ServeError::conflict(format!(
                    "the key of customer {} was not restored: run fen customer restore, or erase the customer and \
                     enter the details again",
                    id.customer_id
                )));
            }
            let key = existing.as_ref().map(SealedEntry::key);
            let current = existing.map(SealedEntry::open).transpose().map_err(failed)?;
            let mut details = current.clone().unwrap_or_default();
            details.apply(&fields);
            if details.get(DetailField::Name).is_empty() {
                return Err(missing_name_error(id.customer_id));
            }
            if current.as_ref() != Some(&details) {
                // A payment text must be later than any erasure of its payer, or its key would be destroyed.
                let latest = records
                    .record_version(id)
                    .max(records.record_version(CustomerRecordId::for_customer_details(id.customer_id)));
                let version = self.record_version_from_clock().max(latest.saturating_add(1));
                plan.replace_record(
                    records,
                    id,
                    &SealedEntry::seal(entry_kind_and_number(id), version, key, &details).map_err(failed)?,
                );
            }
        }
        Ok(plan)
    }

    /// Stores a plan's keys on a quorum, then commits its command. A conflict is reported as `Busy`.
    pub(super) async fn commit_records(
        self: &Arc<Self>,
        group: GroupId,
        plan: CustomerWritePlan,
    ) -> Result<(), ServeError> {
        self.replicate_keys(group, &plan.keys_to_replicate).await?;
        if plan.command.writes.is_empty() && !plan.command.completes_migration {
            return Ok(());
        }
        let request = PeerRequest::SubmitCommand(PackedCommand {
            kind: RECORDS_COMMAND_KIND,
            body: plan.command.encode(),
        });
        let response =
            self.shard_router.request_from_leader(group, &request, Instant::now() + COMMIT_TIMEOUT).await?;
        if response.bytes == VERSION_CONFLICT_RESPONSE { Err(ServeError::Busy) } else { Ok(()) }
    }
}
