//! Serves requests about customer records on a shard's leader. Reads are linearizable.

use super::payee_keys::{payee_of, stored_text};
use super::protocol::{self, CustomerLeaderRequest, RECORD_BYTES_PER_MESSAGE};
use super::run_blocking;
use crate::NodeContext;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_customers::{CustomerDetails, CustomerReply, CustomerRequest, DetailField, EntryPage, SealedEntry};
use fen_raft::GroupId;
use fen_shard::books::CustomerRecordsView;
use fen_shard::customer_records::{CustomerRecordId, CustomerRecords, all_slots, slot_of_customer};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Returns whether a shard serves what a query's sender expects. If not, a split is ending and the sender retries.
fn serves_expected_slots(view: &CustomerRecordsView, request: &CustomerRequest, expected_slots: u32) -> bool {
    if let CustomerRequest::Names(customers) = request {
        return customers.iter().all(|customer| view.serves_slot(slot_of_customer(*customer)));
    }
    if let CustomerRequest::Read(customer) = request {
        return view.serves_slot(slot_of_customer(*customer));
    }
    let served = all_slots().iter().filter(|slot| view.serves_slot(**slot)).count();
    // A shard that was never split has no record of its slots.
    served == all_slots().len() || u32::try_from(served) == Ok(expected_slots)
}

async fn decrypt(
    mut entries: BTreeMap<CustomerRecordId, SealedEntry>,
) -> Result<BTreeMap<CustomerRecordId, CustomerDetails>, ServeError> {
    entries.retain(|_, entry| entry.content().len() > SealedEntry::EMPTY_CONTENT_BYTES);
    run_blocking(move || entries.into_iter().map(|(id, entry)| Ok((id, entry.open()?))).collect()).await
}

impl NodeContext {
    pub(super) async fn serve_as_leader(
        self: &Arc<Self>,
        group: GroupId,
        request: CustomerLeaderRequest,
    ) -> Result<Bytes, ServeError> {
        Ok(match request {
            CustomerLeaderRequest::Query { request, slots } => {
                protocol::encode(&self.query_records(group, request, slots).await?)
            }
            CustomerLeaderRequest::Change(part) => {
                self.check_site_is_writable()?;
                protocol::encode(&self.change_records(group, &part).await?)
            }
            CustomerLeaderRequest::Export { from, to } => {
                protocol::encode(&self.export_slots(group, from, to).await?)
            }
            CustomerLeaderRequest::Keys { after, has_rows } => {
                protocol::encode(&self.read_key_page(group, after, has_rows).await?)
            }
            CustomerLeaderRequest::Seal(texts) => {
                protocol::encode(&self.seal_on_replica(group, &texts).await?)
            }
            CustomerLeaderRequest::ApplyPayeeKeys { texts, seals } => {
                protocol::encode(&self.apply_payee_keys_on_replica(group, texts, seals).await?)
            }
            CustomerLeaderRequest::ReadParts(ids) => protocol::encode(&self.read_parts(group, &ids).await?),
            CustomerLeaderRequest::StoreParts(parts) => {
                protocol::encode(&self.store_parts(group, parts).await?)
            }
            CustomerLeaderRequest::EraseTexts(erasures) => {
                protocol::encode(&self.erase_texts_as_leader(group, erasures).await?)
            }
            CustomerLeaderRequest::FindMentions { payments, customer, details, slots } => {
                protocol::encode(&self.find_mentions(group, payments, (customer, &details), slots).await?)
            }
            CustomerLeaderRequest::Import(entries) => {
                self.check_site_is_writable()?;
                protocol::encode(&self.import_as_leader(group, &protocol::decode_entries(&entries)?).await?)
            }
            CustomerLeaderRequest::CheckKeyArchive => {
                self.read_records_as_leader(group).await?;
                let state = self.customer_record_state.leader_state(group);
                state.is_archive_check_requested.store(true, Ordering::Release);
                protocol::encode(&())
            }
        })
    }

    async fn query_records(
        &self,
        group: GroupId,
        request: CustomerRequest,
        expected_slots: u32,
    ) -> Result<CustomerReply, ServeError> {
        let view = self.read_records_as_leader(group).await?;
        if !serves_expected_slots(&view, &request, expected_slots) {
            return Err(ServeError::Busy);
        }
        let records = &view.records;
        match request {
            CustomerRequest::Names(customers) => {
                let ids: Vec<_> = customers.into_iter().map(CustomerRecordId::for_customer_details).collect();
                let details = self.read_records(group, records, &ids).await?;
                let name = |id| Some(details.get(id)?.get(DetailField::Name).to_owned());
                Ok(CustomerReply::Names(ids.iter().map(name).collect()))
            }
            CustomerRequest::ReadPaymentPurposes(payments) => {
                let texts = decrypt(self.payment_texts_with_keys(group, &view, &payments).await?).await?;
                let texts: BTreeMap<_, _> =
                    texts.iter().map(|(id, text)| (id.payment_id_low_bits, text)).collect();
                let text = |payment| texts.get(&Some(payment)).copied().map(stored_text);
                Ok(CustomerReply::Names(payments.into_iter().map(text).collect()))
            }
            CustomerRequest::Read(customer) => {
                let details = self
                    .read_records(group, records, &[CustomerRecordId::for_customer_details(customer)])
                    .await?;
                Ok(CustomerReply::Details(details.into_values().next()))
            }
            CustomerRequest::Find { text, limit } => {
                let mut found = self.search_shard(group, records, &text, limit).await?;
                found.retain(|found| view.serves_slot(slot_of_customer(found.customer)));
                Ok(CustomerReply::Found(found))
            }
            CustomerRequest::Change(_)
            | CustomerRequest::Texts(_)
            | CustomerRequest::Erase(_)
            | CustomerRequest::SetPaymentPurpose { .. } => Err(protocol::malformed_message_error()),
        }
    }

    /// Serves a `CustomerLeaderRequest::FindMentions`.
    async fn find_mentions(
        &self,
        group: GroupId,
        payments: Vec<u64>,
        (customer, details): (u64, &CustomerDetails),
        expected_slots: u32,
    ) -> Result<Vec<CustomerRecordId>, ServeError> {
        let view = self.read_records_as_leader(group).await?;
        if !serves_expected_slots(&view, &CustomerRequest::ReadPaymentPurposes(Vec::new()), expected_slots) {
            return Err(ServeError::Busy);
        }
        let mut texts = decrypt(self.payment_texts_with_keys(group, &view, &payments).await?).await?;
        texts.retain(|_, text| {
            payee_of(text).map_or_else(
                || details.is_named_in(text.get(DetailField::OtherName)),
                |payee| payee == customer,
            )
        });
        Ok(texts.into_keys().collect())
    }

    /// Decrypts records. Those that are erased, that only hold a key or whose keys are gone are omitted.
    pub(super) async fn read_records(
        &self,
        group: GroupId,
        records: &CustomerRecords,
        ids: &[CustomerRecordId],
    ) -> Result<BTreeMap<CustomerRecordId, CustomerDetails>, ServeError> {
        decrypt(self.encrypted_entries_with_keys(group, records, ids).await?).await
    }

    async fn export_slots(
        self: &Arc<Self>,
        group: GroupId,
        from: usize,
        to: usize,
    ) -> Result<EntryPage, ServeError> {
        let view = self.read_records_as_leader(group).await?;
        let (mut ids, mut bytes, mut next) = (Vec::new(), 0, from);
        for slot in all_slots().get(from..to).ok_or_else(protocol::malformed_message_error)? {
            if !view.serves_slot(*slot) {
                return Err(ServeError::Busy);
            }
            for (id, record) in
                view.records.records_in_slot(*slot).filter(|(id, _)| id.payment_id_low_bits.is_none())
            {
                ids.push(id);
                bytes += record.ciphertext_bytes;
            }
            next += 1;
            if bytes >= RECORD_BYTES_PER_MESSAGE {
                break;
            }
        }
        let entries: Vec<SealedEntry> =
            self.encrypted_entries_with_keys(group, &view.records, &ids).await?.into_values().collect();
        Ok(EntryPage { entries: protocol::encode_entries(&entries), next: Some(next) })
    }
}
