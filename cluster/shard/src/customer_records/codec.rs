//! The encoding of customer records in the log and in checkpoints. All numbers are little-endian.
//!
//! ```text
//! id          customer 8, is a payment text 1, payment 8
//! record      version 8, key version 8, erased version 8, key id 8, length 8, ciphertext
//! request     time of issue 8, nonce 8
//! rejection   reason 1, or 0 for none; with a reason: item 2
//! receipt     request, rejection, count 8, items 2 each, count 8; for each unchanged record: id, version 8
//! command     has receipt 1, receipt, completes migration 1; for each write: id, expected version 8, record
//! result      request, rejection, length 2, bitmap of applied items
//! checkpoint  is migrated 1, floor request, count 8, results; for each resident record: id, record
//! text page   for each paged text: id, record
//! ```
//! The table of resident records has a group of pages for the header, and one for each bucket of slots. Only the buckets that have
//! changed are encoded, and only the pages that have changed are written. A bucket is ordered by version, so a new record
//! changes only its last page. The number of buckets doubles with the number of records, which rewrites all of them once.

use super::{
    CUSTOMER_RECORDS_TABLE_ID, CustomerRecordId, CustomerRecords, CustomerRecordsCommand,
    CustomerRecordsState, EncryptedCustomerRecord, RecentRequests, RecordWrite, RequestReceipt,
};
use crate::error::CheckpointTableError;
use crate::slot_ownership::split_into_pages;
use bytes::{Buf as _, BufMut as _, Bytes};
use fen_book::home::{SLOTS, Slot};
use fen_store::checkpoint::PageId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The average number of records up to which a bucket is not divided. They fill about one page.
const BUCKET_RECORDS_MAX: usize = 256;
/// The low bits of a page number, which count the pages of its group.
const PAGE_GROUP_SHIFT: u32 = 19;

/// The records' pages in a new checkpoint. Those that are neither written nor kept are removed.
#[derive(Default)]
pub(crate) struct RecordPageChanges {
    pub(crate) pages_to_write: Vec<(PageId, Vec<u8>)>,
    unchanged_groups: BTreeSet<u32>,
    /// The unchanged pages of the other groups.
    unchanged_pages: BTreeSet<u32>,
}

impl RecordPageChanges {
    /// Returns whether a page of the previous checkpoint is kept.
    pub(crate) fn keeps_page(&self, page: u32) -> bool {
        self.unchanged_groups.contains(&(page >> PAGE_GROUP_SHIFT)) || self.unchanged_pages.contains(&page)
    }
}

fn decode_bool(bytes: &mut &[u8]) -> Option<bool> {
    bytes.try_get_u8().ok().filter(|flag| *flag <= 1).map(|flag| flag == 1)
}

impl CustomerRecordId {
    /// Appends the encoding to a buffer.
    pub fn encode(self, out: &mut Vec<u8>) {
        out.put_u64_le(self.customer_id);
        out.put_u8(self.payment_id_low_bits.is_some().into());
        out.put_u64_le(self.payment_id_low_bits.unwrap_or(0));
    }

    /// Takes a value from the start of the bytes.
    pub fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let customer_id = bytes.try_get_u64_le().ok()?;
        let is_payment = decode_bool(bytes)?;
        Some(Self { customer_id, payment_id_low_bits: is_payment.then_some(bytes.try_get_u64_le().ok()?) })
    }
}

impl EncryptedCustomerRecord {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        for number in [self.version, self.key_first_used_version, self.last_erasure_version, self.key_id] {
            out.put_u64_le(number);
        }
        out.put_u64_le(self.ciphertext.len() as u64);
        out.put_slice(&self.ciphertext);
    }

    /// Advances past a record.
    pub(super) fn skip(bytes: &mut &[u8]) -> Option<()> {
        let mut rest = bytes.get(4 * size_of::<u64>()..)?;
        let length = usize::try_from(rest.try_get_u64_le().ok()?).ok()?;
        *bytes = rest.get(length..)?;
        Some(())
    }

    pub(super) fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let mut number = || bytes.try_get_u64_le().ok();
        let (version, key_first_used_version, last_erasure_version, key_id) =
            (number()?, number()?, number()?, number()?);
        let length = usize::try_from(number()?).ok()?;
        let (content, rest) = bytes.split_at_checked(length)?;
        *bytes = rest;
        Some(Self {
            version,
            key_first_used_version,
            last_erasure_version,
            key_id,
            ciphertext: Bytes::copy_from_slice(content),
        })
    }
}

impl CustomerRecordsCommand {
    /// Encodes the command for a shard's log.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u8(self.receipt.is_some().into());
        if let Some(receipt) = &self.receipt {
            receipt.encode(&mut out);
        }
        out.put_u8(self.completes_migration.into());
        for write in &self.writes {
            write.id.encode(&mut out);
            out.put_u64_le(write.expected_version);
            write.record.encode(&mut out);
        }
        out.into()
    }

    /// Decodes the bytes, or returns `None` if they are malformed.
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let receipt = if decode_bool(&mut bytes)? { Some(RequestReceipt::decode(&mut bytes)?) } else { None };
        let completes_migration = decode_bool(&mut bytes)?;
        let mut writes = Vec::new();
        while !bytes.is_empty() {
            let (id, expected_version) =
                (CustomerRecordId::decode(&mut bytes)?, bytes.try_get_u64_le().ok()?);
            writes.push(RecordWrite {
                id,
                expected_version,
                record: EncryptedCustomerRecord::decode(&mut bytes)?,
            });
        }
        Some(Self { receipt, completes_migration, writes })
    }
}

impl CustomerRecords {
    /// Encodes the resident records and a hash of each slot's paged texts. The result is identical on all replicas, and empty for
    /// unused records.
    pub(crate) fn encode_for_digest(&self) -> Vec<u8> {
        let mut out = self.encode_resident_records();
        self.0.paged_texts.encode_hash_sums(&mut out);
        out
    }

    /// Encodes the whole state for [`Self::decode`].
    #[cfg(any(test, feature = "testing"))]
    pub fn encode(&self) -> Vec<u8> {
        let (mut out, texts) = (self.encode_resident_records(), &self.0.paged_texts);
        let ids: Vec<CustomerRecordId> =
            texts.slots().flat_map(|slot| texts.headers_in_slot(slot)).map(|(id, _)| id).collect();
        let read = [texts.read(&ids), texts.read_all_descriptions()];
        for (id, record) in read.into_iter().flat_map(|read| read.expect("the texts are readable")) {
            id.encode(&mut out);
            record.encode(&mut out);
        }
        out
    }

    fn encode_resident_records(&self) -> Vec<u8> {
        let mut out = self.encode_header();
        for slot in self.resident_slots() {
            self.encode_records_in_slots(&[slot], &mut out);
        }
        out
    }

    fn encode_header(&self) -> Vec<u8> {
        let mut out = Vec::new();
        if self.has_no_applied_commands() {
            return out;
        }
        out.put_u8(self.is_migrated().into());
        self.0.recent_requests.encode(&mut out);
        out
    }

    fn encode_records_in_slots(&self, slots: &[Slot], out: &mut Vec<u8>) {
        let mut records: Vec<_> =
            slots.iter().flat_map(|slot| self.resident_records_in_slot(*slot)).collect();
        records.sort_unstable_by_key(|(id, record)| (record.version, *id));
        for (id, record) in records {
            id.encode(out);
            record.encode(out);
        }
    }

    /// Decodes the bytes, or returns `None` if they are malformed.
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        if bytes.is_empty() {
            return Some(Self::default());
        }
        let state = CustomerRecordsState {
            has_migrated_local_files: decode_bool(&mut bytes)?,
            recent_requests: RecentRequests::decode(&mut bytes)?,
            ..CustomerRecordsState::default()
        };
        Self(Arc::new(state)).with_decoded_records(bytes)
    }

    fn with_decoded_records(mut self, mut bytes: &[u8]) -> Option<Self> {
        while !bytes.is_empty() {
            let id = CustomerRecordId::decode(&mut bytes)?;
            self.insert(id, EncryptedCustomerRecord::decode(&mut bytes)?);
        }
        Some(self)
    }

    fn bucket_count(&self) -> u32 {
        let records: usize = self.0.records_by_slot.values().map(|records| records.len()).sum();
        let buckets = u32::try_from(records.div_ceil(BUCKET_RECORDS_MAX)).unwrap_or(u32::MAX);
        buckets.min(SLOTS.into()).next_power_of_two()
    }

    /// Returns the changes to the resident records of the checkpoint that holds `previous`, which is empty if that state is unknown.
    /// `is_stored` returns whether that checkpoint has a page with these bytes.
    pub(crate) fn page_changes_since(
        &self,
        previous: &Self,
        is_stored: impl Fn(PageId, &[u8]) -> bool,
    ) -> RecordPageChanges {
        let buckets = self.bucket_count();
        let group_of = |slot: Slot| 1 + u32::from(slot.number()) % buckets;
        let changed: BTreeSet<u32> =
            self.changed_resident_slots(previous).into_iter().map(group_of).collect();
        let has_same_buckets = buckets == previous.bucket_count();
        let mut groups: BTreeMap<u32, Vec<Slot>> = BTreeMap::from([(0, Vec::new())]);
        for slot in self.resident_slots() {
            groups.entry(group_of(slot)).or_default().push(slot);
        }
        let mut changes = RecordPageChanges::default();
        for (group, slots) in groups {
            if group > 0 && has_same_buckets && !changed.contains(&group) {
                changes.unchanged_groups.insert(group);
                continue;
            }
            let mut bytes = if group == 0 { self.encode_header() } else { Vec::new() };
            self.encode_records_in_slots(&slots, &mut bytes);
            let ids =
                (group << PAGE_GROUP_SHIFT..).map(|page| PageId { table: CUSTOMER_RECORDS_TABLE_ID, page });
            for (id, page) in ids.zip(split_into_pages(&bytes)) {
                if is_stored(id, &page) {
                    changes.unchanged_pages.insert(id.page);
                } else {
                    changes.pages_to_write.push((id, page));
                }
            }
        }
        changes
    }
}

/// Decodes the pages of a checkpoint, in order and one group at a time.
#[derive(Default)]
pub(crate) struct RecordPages {
    /// The state so far, once the header is decoded.
    records: Option<CustomerRecords>,
    pending_bytes: Vec<u8>,
}

impl RecordPages {
    pub(crate) fn push_page(&mut self, mut page: &[u8]) -> Result<(), CheckpointTableError> {
        let length = page.try_get_u64_le().ok().and_then(|length| usize::try_from(length).ok());
        let payload = length.and_then(|length| page.get(..length));
        let payload = payload.ok_or(CheckpointTableError::TruncatedCustomerPage)?;
        self.pending_bytes.extend_from_slice(payload);
        // A page that is not full is the last of its group, so it ends with a complete record.
        if payload.len() < page.len() {
            self.records = Some(std::mem::take(self).decode()?);
        }
        Ok(())
    }

    /// Adds a page of payment texts. These follow all other pages, in order.
    pub(crate) fn push_text_page(&mut self, page: u32, bytes: &[u8]) -> Result<(), CheckpointTableError> {
        let mut records = std::mem::take(self).decode()?;
        let state = Arc::make_mut(&mut records.0);
        let ids = state.paged_texts.restore_page(page, bytes);
        for id in ids.ok_or(CheckpointTableError::MalformedCustomerRecords)? {
            state.add_payer(id);
        }
        self.records = Some(records);
        Ok(())
    }

    pub(crate) fn decode(self) -> Result<CustomerRecords, CheckpointTableError> {
        let records = match self.records {
            Some(records) => records.with_decoded_records(&self.pending_bytes),
            None => CustomerRecords::decode(&self.pending_bytes),
        };
        records.ok_or(CheckpointTableError::MalformedCustomerRecords)
    }
}
