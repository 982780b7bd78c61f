//! Serves a [`TextRequest`]: the parts of payment files' texts, and the erasure of single texts.
//!
//! A part is a payment text with a key of its own, and belongs to the customer number that stands for its file. Erasing a
//! description leaves a tombstone in its place. Erasing a line leaves one under the line's number, and replaces the line's
//! part and key. Backups and the key archive list these tombstones, so a restore repeats them like a customer's.
//!
//! **Invariants.** Every request is idempotent, so none needs a request id.

use super::changes::CustomerWritePlan;
use super::key_ring::entry_kind_and_number;
use super::protocol::{CustomerLeaderRequest, RECORD_BYTES_PER_MESSAGE};
use super::require_shard_of_slot;
use super::routing::retry_while_busy;
use crate::NodeContext;
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::BODY_BYTES_MAX;
use fen_base::error::ServeError;
use fen_customers::{
    CustomerDetails, CustomerReply, CustomerRequest, SealedEntry, TextPart, TextRequest, part_key,
    part_of_line,
};
use fen_raft::GroupId;
use fen_shard::customer_records::{
    CustomerRecordId, CustomerRecords, EncryptedCustomerRecord, RecordWrite, record_version_at,
};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The version of an erasure that is new. A restore repeats one under the version that it had.
const NEW_ERASURE: u64 = u64::MAX;

fn text_id(customer_id: u64, key: u64) -> CustomerRecordId {
    CustomerRecordId { customer_id, payment_id_low_bits: Some(key) }
}

fn part_id((file, number): TextPart) -> CustomerRecordId {
    text_id(file.owner(), part_key(file.owner(), number))
}

impl NodeContext {
    /// Makes one attempt, with the current slot map.
    pub(super) async fn route_text_request(
        &self,
        request: TextRequest,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let erased = match request {
            TextRequest::Read(parts) => return self.route_read_of_parts(&parts, deadline).await,
            TextRequest::Store(parts) => {
                for (group, parts) in
                    self.group_by_shard(parts.into_iter().map(|(part, text)| (part_id(part), text)))?
                {
                    self.request_customer_shard::<()>(
                        group,
                        &CustomerLeaderRequest::StoreParts(parts),
                        deadline,
                    )
                    .await?;
                }
                Vec::new()
            }
            TextRequest::EraseFile(file) => vec![CustomerRecordId::for_customer_details(file.owner())],
            TextRequest::EraseLines(file, lines) => {
                lines.iter().map(|line| text_id(file.owner(), *line)).collect()
            }
            TextRequest::EraseMentions { customer, payments } => {
                self.find_mentions_everywhere(customer, &payments, deadline).await?
            }
        };
        let erasures: Vec<_> = erased.into_iter().map(|id| (id, NEW_ERASURE)).collect();
        self.erase_texts(&erasures, deadline).await?;
        Ok(CustomerReply::Done { missing: Vec::new() })
    }

    fn group_by_shard<T>(
        &self,
        items: impl Iterator<Item = (CustomerRecordId, T)>,
    ) -> Result<BTreeMap<GroupId, Vec<(CustomerRecordId, T)>>, ServeError> {
        let (directory, mut by_shard) = (self.shard_router.directory(), BTreeMap::<_, Vec<_>>::new());
        for item in items {
            by_shard.entry(require_shard_of_slot(&directory, item.0.slot())?).or_default().push(item);
        }
        Ok(by_shard)
    }

    async fn route_read_of_parts(
        &self,
        parts: &[TextPart],
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let mut texts = vec![None; parts.len()];
        for (group, wanted) in self.group_by_shard(parts.iter().copied().map(part_id).zip(0..))? {
            let (ids, indexes): (_, Vec<usize>) = wanted.into_iter().unzip();
            let request = CustomerLeaderRequest::ReadParts(ids);
            let found: Vec<Option<String>> = tokio::select! {
                biased;
                found = self.request_customer_shard(group, &request, deadline) => found?,
                () = self.shard_router.wait_until_shard_is_down(group) => return Ok(CustomerReply::ShardDown(group.0)),
            };
            indexes.into_iter().zip(found).for_each(|(index, text)| texts[index] = text);
        }
        Ok(CustomerReply::Names(texts))
    }

    /// Returns the descriptions that name a customer. No shard may be omitted, because a key does not tell its shard.
    async fn find_mentions_everywhere(
        &self,
        customer: u64,
        payments: &[u64],
        deadline: Instant,
    ) -> Result<Vec<CustomerRecordId>, ServeError> {
        let directory = &*self.shard_router.directory();
        let home = require_shard_of_slot(directory, CustomerRecordId::for_customer_details(customer).slot())?;
        let reply =
            self.query_customers_on_shard(directory, home, CustomerRequest::Read(customer), deadline).await?;
        let CustomerReply::Details(Some(details)) = &reply else { return Ok(Vec::new()) };
        let searches = directory.shards.iter().map(|shard| GroupId(shard.group)).map(|group| async move {
            let (payments, details, slots) =
                (payments.to_vec(), details.clone(), directory.slot_count(group));
            let request = CustomerLeaderRequest::FindMentions { payments, customer, details, slots };
            self.request_customer_shard::<Vec<CustomerRecordId>>(group, &request, deadline).await
        });
        Ok(try_join_all(searches).await?.concat())
    }

    /// Sends erasures to their shards; see `CustomerLeaderRequest::EraseTexts`.
    pub(crate) async fn erase_texts(
        &self,
        erasures: &[(CustomerRecordId, u64)],
        deadline: Instant,
    ) -> Result<(), ServeError> {
        retry_while_busy(deadline, || async move {
            for (group, erasures) in self.group_by_shard(erasures.iter().copied())? {
                self.request_customer_shard::<()>(
                    group,
                    &CustomerLeaderRequest::EraseTexts(erasures),
                    deadline,
                )
                .await?;
            }
            Ok(())
        })
        .await
    }

    /// Reads a shard's records as its leader. Returns `Busy` if it does not serve one of `ids`.
    async fn read_records_with(
        &self,
        group: GroupId,
        ids: &[CustomerRecordId],
    ) -> Result<CustomerRecords, ServeError> {
        let view = self.read_records_as_leader(group).await?;
        if ids.iter().all(|id| view.serves_slot(id.slot())) {
            Ok(view.records)
        } else {
            Err(ServeError::Busy)
        }
    }

    /// Plans to write a part under a new key.
    fn plan_part(
        &self,
        plan: &mut CustomerWritePlan,
        records: &CustomerRecords,
        id: CustomerRecordId,
        part: &CustomerDetails,
    ) -> Result<(), ServeError> {
        let entry = SealedEntry::seal(entry_kind_and_number(id), self.next_version(records, id), None, part);
        plan.replace_record(records, id, &entry.map_err(ServeError::internal)?);
        Ok(())
    }

    fn next_version(&self, records: &CustomerRecords, id: CustomerRecordId) -> u64 {
        let latest = records.record_version(id).max(records.last_erasure_version(id.customer_id));
        record_version_at(self.shard_router.clocks().now()).max(latest.saturating_add(1))
    }

    /// Serves a `CustomerLeaderRequest::ReadParts`.
    pub(super) async fn read_parts(
        &self,
        group: GroupId,
        ids: &[CustomerRecordId],
    ) -> Result<Vec<Option<String>>, ServeError> {
        let records = self.read_records_with(group, ids).await?;
        let parts = self.read_records(group, &records, ids).await?;
        Ok(ids.iter().map(|id| Some(parts.get(id)?.part()?.to_owned())).collect())
    }

    /// Serves a `CustomerLeaderRequest::StoreParts`.
    pub(super) async fn store_parts(
        self: &Arc<Self>,
        group: GroupId,
        parts: Vec<(CustomerRecordId, String)>,
    ) -> Result<(), ServeError> {
        self.check_site_is_writable()?;
        let (state, parts) = (self.customer_record_state.leader_state(group), BTreeMap::from_iter(parts));
        let _changing = state.record_change_lock.lock().await;
        let ids: Vec<CustomerRecordId> = parts.keys().copied().collect();
        let (records, mut plan) = (self.read_records_with(group, &ids).await?, CustomerWritePlan::default());
        for (id, text) in parts {
            if records.get(id).is_none() && records.last_erasure_version(id.customer_id) == 0 {
                self.plan_part(&mut plan, &records, id, &CustomerDetails::of_part(text))?;
            }
        }
        if plan.command.encode().len() > BODY_BYTES_MAX {
            return Err(ServeError::invalid_input("the texts do not fit into one log entry"));
        }
        self.commit_records(group, plan).await
    }

    /// Serves a `CustomerLeaderRequest::EraseTexts`.
    pub(super) async fn erase_texts_as_leader(
        self: &Arc<Self>,
        group: GroupId,
        erasures: Vec<(CustomerRecordId, u64)>,
    ) -> Result<(), ServeError> {
        self.check_site_is_writable()?;
        let (state, erasures) =
            (self.customer_record_state.leader_state(group), BTreeMap::from_iter(erasures));
        let _changing = state.record_change_lock.lock().await;
        let ids: Vec<CustomerRecordId> = erasures.keys().copied().collect();
        let (records, mut plan) = (self.read_records_with(group, &ids).await?, CustomerWritePlan::default());
        let mut keys_by_part = BTreeMap::<CustomerRecordId, Vec<u64>>::new();
        for (id, version) in erasures {
            if records
                .get(id)
                .is_some_and(|record| record.is_erased() || record.last_erasure_version >= version)
            {
                continue;
            }
            let owner = id.customer_id;
            match id.payment_id_low_bits {
                None => plan.erase_customer(&records, owner, self.next_version(&records, id)),
                // A description's key is the number of no line, so it leads to a part that does not exist.
                Some(key) => keys_by_part
                    .entry(text_id(owner, part_key(owner, part_of_line(key))))
                    .or_default()
                    .push(key),
            }
        }
        for (part, keys) in keys_by_part {
            if let Some(lines) = self.read_records(group, &records, &[part]).await?.remove(&part) {
                self.plan_part(&mut plan, &records, part, &lines.without_lines(&keys))?;
            }
            for id in keys.into_iter().map(|key| text_id(part.customer_id, key)) {
                let record = EncryptedCustomerRecord::tombstone(self.next_version(&records, id));
                plan.command.writes.push(RecordWrite {
                    id,
                    expected_version: records.record_version(id),
                    record,
                });
            }
            let bytes: usize = plan.command.writes.iter().map(|write| write.record.ciphertext.len()).sum();
            if bytes >= RECORD_BYTES_PER_MESSAGE {
                self.commit_records(group, std::mem::take(&mut plan)).await?;
            }
        }
        self.commit_records(group, plan).await
    }
}
