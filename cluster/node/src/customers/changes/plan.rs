//! Plans the effect of a change on a shard's records. It reads no clock and no file, and sends no request.

use crate::customers::key_ring::{StoredKey, entry_kind_and_number};
use crate::customers::protocol::{ChangeOutcome, ChangePart};
use bytes::Bytes;
use fen_customers::{
    CustomerDetails, CustomerRequest, DetailField, ErasureGuard, SealedEntry, build_payment_purpose_entry,
};
use fen_shard::customer_records::{
    CustomerRecordId, CustomerRecords, CustomerRecordsCommand, EncryptedCustomerRecord, ItemStatus,
    RecordWrite, Rejection, RejectionReason, RequestReceipt, record_version_at,
};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The largest difference between the clocks of two nodes that both agree with the majority.
const CLOCK_DIFFERENCE_MAX_NS: u64 = 2_000_000_000;

/// Writes, and the keys that must be on a quorum before they are proposed.
#[derive(Default)]
pub(in crate::customers) struct CustomerWritePlan {
    pub(in crate::customers) command: CustomerRecordsCommand,
    pub(in crate::customers) keys_to_replicate: Vec<StoredKey>,
}

impl CustomerWritePlan {
    /// Replaces a record with an entry that has a later version.
    pub(in crate::customers) fn replace_record(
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
    pub(in crate::customers) fn erase_customer(
        &mut self,
        records: &CustomerRecords,
        customer: u64,
        version_min: u64,
    ) {
        let latest =
            records.records_of_customer(customer).map(|(_, record)| record.version).max().unwrap_or(0);
        let (id, version) =
            (CustomerRecordId::for_customer_details(customer), version_min.max(latest.saturating_add(1)));
        let record = EncryptedCustomerRecord::tombstone(version);
        self.command.writes.push(RecordWrite { id, expected_version: records.record_version(id), record });
    }

    /// Returns the outcome of the planned request, once its command is applied.
    pub(super) fn outcome(&self) -> ChangeOutcome {
        let rejection = self.command.receipt.as_ref().and_then(|receipt| receipt.rejection);
        rejection.map_or(ChangeOutcome::Applied { missing: Vec::new() }, ChangeOutcome::Rejected)
    }

    /// Adds an erasure, or returns the reason why it is rejected.
    fn add_erasure(
        &mut self,
        records: &CustomerRecords,
        id: CustomerRecordId,
        now_ns: u64,
    ) -> Option<RejectionReason> {
        if records.records_of_customer(id.customer_id).all(|(_, record)| record.is_erased()) {
            return Some(RejectionReason::MissingRecord);
        }
        self.erase_customer(records, id.customer_id, record_version_at(now_ns));
        None
    }

    /// Adds a change of fields if it has an effect, or returns the reason why it is rejected.
    fn add_change(
        &mut self,
        records: &CustomerRecords,
        id: CustomerRecordId,
        existing: Option<SealedEntry>,
        fields: &CustomerDetails,
        now_ns: u64,
    ) -> io::Result<Option<RejectionReason>> {
        if existing.is_none() && id.payment_id_low_bits.is_none() && records.live_record(id).is_some() {
            return Ok(Some(RejectionReason::MissingKey));
        }
        let key = existing.as_ref().map(SealedEntry::key);
        let current = existing.map(SealedEntry::open).transpose()?;
        let mut details = current.clone().unwrap_or_default();
        details.apply(fields);
        if details.get(DetailField::Name).is_empty() {
            return Ok(Some(RejectionReason::MissingName));
        }
        if current.as_ref() != Some(&details) {
            // A payment text must be later than any erasure of its payer, or its key would be destroyed.
            let latest = records
                .record_version(id)
                .max(records.record_version(CustomerRecordId::for_customer_details(id.customer_id)));
            let version = record_version_at(now_ns).max(latest.saturating_add(1));
            self.replace_record(
                records,
                id,
                &SealedEntry::seal(entry_kind_and_number(id), version, key, &details)?,
            );
        }
        Ok(None)
    }
}

fn time_of_record_version(version: u64) -> u64 {
    (version >> 8).saturating_mul(1_000)
}

/// Returns whether a customer was certainly erased after a request's id was issued. Such a request has no result, so its client
/// has timed out or is still waiting. An erasure in the future was dated by a wrong clock, and must not block new requests.
fn was_erased_since(records: &CustomerRecords, customer: u64, issued_at_ns: u64, now_ns: u64) -> bool {
    let erased_at_ns = time_of_record_version(records.last_erasure_version(customer));
    let earliest_ns = erased_at_ns.saturating_sub(CLOCK_DIFFERENCE_MAX_NS);
    issued_at_ns < earliest_ns && earliest_ns <= now_ns
}

/// Returns whether a guard rejects a change of a customer, whose live record is `existing` if its key exists. The command expects
/// the record's version, so this holds at its commit.
fn is_rejected_by_guard(
    records: &CustomerRecords,
    id: CustomerRecordId,
    existing: Option<&SealedEntry>,
    guard: Option<ErasureGuard>,
) -> io::Result<bool> {
    let Some(guard) = guard else { return Ok(false) };
    Ok(match (guard, existing) {
        (ErasureGuard::NewCustomer, _) => {
            records.last_erasure_version(id.customer_id) != 0
                || records.get(id).is_some_and(|record| record.last_erasure_version != 0)
        }
        (ErasureGuard::ExistingRecord { digest }, Some(entry)) => {
            entry.clone().open()?.fields_digest() != digest
        }
        // A live record without a key is rejected for that reason instead.
        (ErasureGuard::ExistingRecord { digest }, None) => {
            digest != CustomerDetails::default().fields_digest()
                && records.live_record(CustomerRecordId::for_customer_details(id.customer_id)).is_none()
        }
    })
}

/// Returns the records that a request changes, in its order. A query has none.
pub(super) fn changed_record_ids(request: &CustomerRequest) -> Vec<CustomerRecordId> {
    match request {
        CustomerRequest::Change(changes) => {
            changes.iter().map(|(customer, _)| CustomerRecordId::for_customer_details(*customer)).collect()
        }
        CustomerRequest::Erase(customer) => vec![CustomerRecordId::for_customer_details(*customer)],
        CustomerRequest::SetPaymentPurpose { payment, payer, .. } => {
            vec![CustomerRecordId { customer_id: *payer, payment_id_low_bits: Some(*payment) }]
        }
        CustomerRequest::Names(_)
        | CustomerRequest::Texts(_)
        | CustomerRequest::ReadPaymentPurposes(_)
        | CustomerRequest::Find { .. }
        | CustomerRequest::Read(_) => Vec::new(),
    }
}

/// Returns the fields that a request sets in the record at an index of [`changed_record_ids`], or `None` for an erasure.
fn changed_fields(request: &CustomerRequest, index: usize) -> Option<CustomerDetails> {
    if let CustomerRequest::Change(changes) = request {
        Some(changes[index].1.clone())
    } else if let CustomerRequest::SetPaymentPurpose { payer, text, .. } = request {
        Some(build_payment_purpose_entry(*payer, text))
    } else {
        None
    }
}

/// Returns the outcome of a part that needs no command, because none of its items is new.
pub(super) fn recorded_outcome(
    records: &CustomerRecords,
    part: &ChangePart,
    now_ns: u64,
) -> Option<ChangeOutcome> {
    // The items that are not applied all have the same status.
    for item in &part.items {
        match records.recent_requests().item_status(part.id(), *item, now_ns) {
            ItemStatus::Applied => {}
            ItemStatus::New => return None,
            ItemStatus::Rejected(rejection) => return Some(ChangeOutcome::Rejected(rejection)),
            ItemStatus::Expired => return Some(ChangeOutcome::Expired),
        }
    }
    Some(ChangeOutcome::Applied { missing: Vec::new() })
}

/// Plans the new items of a part that has no [`recorded_outcome`]. If one of them is rejected, all are. `entries` has the part's
/// live records whose keys exist.
pub(super) fn plan_change(
    records: &CustomerRecords,
    part: &ChangePart,
    mut entries: BTreeMap<CustomerRecordId, SealedEntry>,
    now_ns: u64,
) -> io::Result<CustomerWritePlan> {
    let (mut plan, mut rejection) = (CustomerWritePlan::default(), None);
    let (mut items, mut unchanged) = (Vec::new(), BTreeSet::new());
    for (index, (&item, id)) in part.items.iter().zip(changed_record_ids(&part.request)).enumerate() {
        if records.recent_requests().item_status(part.id(), item, now_ns) != ItemStatus::New {
            continue;
        }
        items.push(item);
        unchanged.insert(id);
        if rejection.is_some() {
            continue;
        }
        let is_erased_since = was_erased_since(records, id.customer_id, part.issued_at_ns, now_ns)
            || is_rejected_by_guard(records, id, entries.get(&id), part.guard)?;
        let reason = if is_erased_since {
            Some(RejectionReason::ErasedSince)
        } else if let Some(fields) = changed_fields(&part.request, index) {
            plan.add_change(records, id, entries.remove(&id), &fields, now_ns)?
        } else {
            plan.add_erasure(records, id, now_ns)
        };
        rejection = reason.map(|reason| Rejection { item, reason });
    }
    if rejection.is_some() {
        plan = CustomerWritePlan::default();
    }
    for write in &plan.command.writes {
        unchanged.remove(&write.id);
    }
    let unchanged_records = unchanged.into_iter().map(|id| (id, records.record_version(id))).collect();
    plan.command.receipt = Some(RequestReceipt { id: part.id(), items, rejection, unchanged_records });
    Ok(plan)
}
