//! The customer records of one shard, as ciphertext. They are part of the replicated state, so they follow
//! the shard into checkpoints, snapshots, backups, splits and standby sites. The keys never do; see
//! `node/customers.rs`.
//!
//! **Invariants.** A write names the version that it replaces, and a command is applied completely or not at
//! all. A record's version only grows. An erased customer stays as a tombstone, so that no older copy can
//! replace them. Erasing a customer removes their payment texts, and no text with an earlier version is stored afterwards.
//! A client's request is applied at most once; see `customer_records/requests.rs`.
//!
//! **Limits.** Details and tombstones are *resident*: they are held in memory. Payment texts are *paged*: memory holds only an
//! index, and the checkpoint their ciphertext; see `customer_records/payment_texts.rs`. A clone shares the slots with
//! the original, so it costs nothing and shows which slots have changed since.

mod codec;
mod compact_map;
mod description_index;
mod descriptions;
mod payment_texts;
mod requests;
#[cfg(test)]
mod retirement_tests;
mod slot_map;
#[cfg(test)]
mod tests;

pub(crate) use codec::RecordPages;
pub use compact_map::CompactMap;
pub(crate) use descriptions::DescribedBody;
pub use descriptions::SealedDescription;
pub use requests::{ItemStatus, RecentRequests, Rejection, RejectionReason, RequestReceipt};

use bytes::Bytes;
use fen_book::AccountId;
use fen_book::home::{Home, SLOTS, Slot, home};
use fen_store::checkpoint::{CheckpointError, Generation, PageId};
use payment_texts::PaymentTexts;
use serde::{Deserialize, Serialize};
use slot_map::SlotMap;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, LazyLock};

/// The checkpoint table of the resident records. Present from behaviour version 6, once the shard has any.
pub(crate) const CUSTOMER_RECORDS_TABLE_ID: u16 = 285;
/// The checkpoint table of the paged payment texts. It is restored after that of the resident records.
pub(crate) const PAYMENT_TEXTS_TABLE_ID: u16 = 286;

/// Returns a customer's slot. Customer 0 does not exist, but can be named as a payer.
pub fn slot_of_customer(customer: u64) -> Slot {
    match home(AccountId::new(customer.max(1).into())) {
        Home::Slot(slot) => slot,
        Home::Everywhere | Home::Inherited => unreachable!("an id from 1 to 2^64 - 1 names a customer"),
    }
}

/// Returns all slots, in order.
pub fn all_slots() -> &'static [Slot] {
    static ALL: LazyLock<Vec<Slot>> = LazyLock::new(|| {
        let (mut slots, mut customer) = (BTreeSet::new(), 0);
        while slots.len() < usize::from(SLOTS) {
            customer += 1;
            slots.insert(slot_of_customer(customer));
        }
        slots.into_iter().collect()
    });
    &ALL
}

/// Converts a time to a record version, in the format that local customer files and their backups use.
pub fn record_version_at(time_ns: u64) -> u64 {
    (time_ns / 1_000) << 8
}

/// Identifies a customer's details or the text of one of their payments.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct CustomerRecordId {
    /// The customer whom the record belongs to.
    #[serde(rename = "customer")]
    pub customer_id: u64,
    /// The payment's [key](fen_api::payment_purpose_key), or `None` for the customer's details.
    #[serde(rename = "payment")]
    pub payment_id_low_bits: Option<u64>,
}

impl CustomerRecordId {
    /// The customer whom the record belongs to.
    pub fn for_customer_details(customer_id: u64) -> Self {
        Self { customer_id, payment_id_low_bits: None }
    }

    /// Returns the slot that holds the record.
    pub fn slot(self) -> Slot {
        slot_of_customer(self.customer_id)
    }
}

/// An encrypted record, or the tombstone of an erased one.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EncryptedCustomerRecord {
    /// The record's version, which every write raises.
    pub version: u64,
    /// The first version that was encrypted under the current key.
    pub key_first_used_version: u64,
    /// The version of the latest erasure, or 0 if there was none.
    pub last_erasure_version: u64,
    /// The fingerprint of the key.
    pub key_id: u64,
    /// The ciphertext; empty in a tombstone.
    pub ciphertext: Bytes,
}

impl EncryptedCustomerRecord {
    /// Creates the record that an erasure leaves.
    pub fn tombstone(version: u64) -> Self {
        Self { version, last_erasure_version: version, ..Self::default() }
    }

    pub(crate) fn is_erased(&self) -> bool {
        self.ciphertext.is_empty()
    }

    fn header(&self) -> RecordHeader {
        RecordHeader {
            version: self.version,
            key_first_used_version: self.key_first_used_version,
            last_erasure_version: self.last_erasure_version,
            key_id: self.key_id,
            ciphertext_bytes: self.ciphertext.len(),
        }
    }
}

/// An [`EncryptedCustomerRecord`] without its ciphertext. It is always in memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordHeader {
    /// The record's version, which every write raises.
    pub version: u64,
    /// The first version that was encrypted under the current key.
    pub key_first_used_version: u64,
    /// The version of the latest erasure, or 0 if there was none.
    pub last_erasure_version: u64,
    /// The fingerprint of the key.
    pub key_id: u64,
    /// The length of the ciphertext.
    pub ciphertext_bytes: usize,
}

impl RecordHeader {
    /// Returns whether the record is a tombstone.
    pub fn is_erased(&self) -> bool {
        self.ciphertext_bytes == 0
    }
}

/// Replaces a record if it still has the expected version, which is 0 for a record that does not exist.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordWrite {
    /// The record to write.
    pub id: CustomerRecordId,
    /// The version that the record must have for the write to apply.
    pub expected_version: u64,
    /// The new content.
    pub record: EncryptedCustomerRecord,
}

/// A log command that changes customer records.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct CustomerRecordsCommand {
    /// The result of the client's request. An import of local files has none.
    pub receipt: Option<RequestReceipt>,
    /// Whether the records count as used from now on. Only imports by behaviour version 6 leave it unset.
    pub completes_migration: bool,
    /// The records to write.
    pub writes: Vec<RecordWrite>,
}

impl CustomerRecordsCommand {
    /// Returns whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.receipt.is_none() && self.writes.is_empty() && !self.completes_migration
    }

    /// Returns the records that the command depends on, each with the version that it expects.
    pub fn expected_versions(&self) -> impl Iterator<Item = (CustomerRecordId, u64)> {
        let unchanged = self.receipt.iter().flat_map(|receipt| receipt.unchanged_records.iter().copied());
        self.writes.iter().map(|write| (write.id, write.expected_version)).chain(unchanged)
    }
}

/// A persistent map in chunks of 16. Some clone is always in use, so every write copies, but only one chunk.
type SlotCustomerRecords = immutable_chunkmap::map::Map<CustomerRecordId, EncryptedCustomerRecord, 16>;
/// Pairs of a payment and its payer.
type PaymentPayerPairs = CompactMap<2>;

#[derive(Clone, Default)]
struct CustomerRecordsState {
    /// The resident records. No id is both here and in `paged_texts`.
    records_by_slot: SlotMap<Arc<SlotCustomerRecords>>,
    paged_texts: PaymentTexts,
    /// The payers of the texts other than descriptions, partitioned by a hash of the payment to keep each copy on write small.
    payers_by_payment: SlotMap<Arc<PaymentPayerPairs>>,
    recent_requests: RecentRequests,
    has_migrated_local_files: bool,
}

impl CustomerRecordsState {
    fn add_payer(&mut self, id: CustomerRecordId) {
        if let Some(payment) = id.payment_id_low_bits {
            Arc::make_mut(self.payers_by_payment.get_or_insert_default(slot_of_customer(payment)))
                .insert([payment, id.customer_id]);
        }
    }

    fn remove_resident_record(&mut self, id: CustomerRecordId) {
        if self.records_by_slot.get(id.slot()).is_some_and(|records| records.get(&id).is_some())
            && let Some(records) = self.records_by_slot.get_mut(id.slot())
        {
            *records = Arc::new(records.remove(&id).0);
        }
    }
}

/// The records of a shard; see the module documentation. Cheap to clone.
#[derive(Clone, Default)]
pub struct CustomerRecords(Arc<CustomerRecordsState>);

impl CustomerRecords {
    /// Returns whether no command has been applied yet.
    pub fn has_no_applied_commands(&self) -> bool {
        !self.is_migrated()
            && self.0.records_by_slot.is_empty()
            && self.0.paged_texts.slots().next().is_none()
            && self.0.recent_requests.is_unused()
    }

    /// Returns whether a command has set [`CustomerRecordsCommand::completes_migration`].
    fn is_migrated(&self) -> bool {
        self.0.has_migrated_local_files
    }

    /// Returns the results of recent requests.
    pub fn recent_requests(&self) -> &RecentRequests {
        &self.0.recent_requests
    }

    fn resident_record(&self, id: CustomerRecordId) -> Option<&EncryptedCustomerRecord> {
        self.0.records_by_slot.get(id.slot())?.get(&id)
    }

    /// Returns the header of a record or of its tombstone. A description has none.
    pub fn get(&self, id: CustomerRecordId) -> Option<RecordHeader> {
        self.resident_record(id)
            .map(EncryptedCustomerRecord::header)
            .or_else(|| self.0.paged_texts.header(id))
    }

    /// Returns the header of a record that has not been erased.
    pub fn live_record(&self, id: CustomerRecordId) -> Option<RecordHeader> {
        self.get(id).filter(|record| !record.is_erased())
    }

    /// Returns those of the records that exist and have not been erased. Blocks while it reads payment texts from disk.
    pub fn read_live_records(
        &self,
        ids: &[CustomerRecordId],
    ) -> io::Result<BTreeMap<CustomerRecordId, EncryptedCustomerRecord>> {
        let mut records = self.0.paged_texts.read(ids)?;
        for id in ids {
            if let Some(record) = self.resident_record(*id).filter(|record| !record.is_erased()) {
                records.insert(*id, record.clone());
            }
        }
        Ok(records)
    }

    /// Returns whether any payment text is in a page, or will be with the next checkpoint.
    pub(crate) fn has_paged_texts(&self) -> bool {
        self.0.paged_texts.slots().next().is_some()
    }

    /// Checks that the checkpoint's payment texts are readable, which a digest does not show. Blocks while it reads all of them.
    pub(crate) fn verify_text_pages(&self) -> Result<(), CheckpointError> {
        self.scrub_text_pages(0, usize::MAX).map(drop)
    }

    /// Reads up to `count` of the checkpoint's pages of payment texts, starting at page number `first`. Returns the number of
    /// the next page, or 0 after the last one.
    pub fn scrub_text_pages(&self, first: u32, count: usize) -> Result<u32, CheckpointError> {
        self.0.paged_texts.verify_stored_pages(first, count)
    }

    /// Returns a record's version, or 0 if the shard has neither the record nor its tombstone.
    pub fn record_version(&self, id: CustomerRecordId) -> u64 {
        self.get(id).map_or(0, |record| record.version)
    }

    /// Returns the version of a customer's latest erasure, or 0 if there was none.
    pub fn last_erasure_version(&self, customer_id: u64) -> u64 {
        self.get(CustomerRecordId::for_customer_details(customer_id))
            .map_or(0, |record| record.last_erasure_version)
    }

    /// Returns the slots that have records, in order.
    pub fn occupied_slots(&self) -> impl Iterator<Item = Slot> {
        let slots: BTreeSet<Slot> = self.resident_slots().chain(self.0.paged_texts.slots()).collect();
        slots.into_iter()
    }

    fn resident_slots(&self) -> impl Iterator<Item = Slot> {
        self.0.records_by_slot.slots()
    }

    /// Returns the headers of a slot's records and tombstones, in no particular order.
    pub fn records_in_slot(&self, slot: Slot) -> impl Iterator<Item = (CustomerRecordId, RecordHeader)> {
        let resident = self.resident_records_in_slot(slot).map(|(id, record)| (id, record.header()));
        resident.chain(self.0.paged_texts.headers_in_slot(slot))
    }

    fn resident_records_in_slot(
        &self,
        slot: Slot,
    ) -> impl Iterator<Item = (CustomerRecordId, &EncryptedCustomerRecord)> {
        self.0
            .records_by_slot
            .get(slot)
            .into_iter()
            .flat_map(|records| &**records)
            .map(|(id, record)| (*id, record))
    }

    /// Returns the headers of a customer's details and payment texts, including tombstones.
    pub fn records_of_customer(
        &self,
        customer_id: u64,
    ) -> impl Iterator<Item = (CustomerRecordId, RecordHeader)> {
        let range = CustomerRecordId::for_customer_details(customer_id)..=CustomerRecordId {
            customer_id,
            payment_id_low_bits: Some(u64::MAX),
        };
        let records = self.0.records_by_slot.get(slot_of_customer(customer_id)).into_iter();
        let resident = records.flat_map(move |records| records.range(range.clone()));
        resident
            .map(|(id, record)| (*id, record.header()))
            .chain(self.0.paged_texts.headers_of_payer(customer_id))
    }

    /// Returns `false` if a payment certainly has no text.
    pub fn may_have_text(&self, payment: u64) -> bool {
        self.0.paged_texts.may_have_description(payment) || self.payment_text_record_id(payment).is_some()
    }

    /// Returns the latest live text of each payment that has one. Blocks while it reads them from disk.
    pub fn read_payment_texts(
        &self,
        payments: &BTreeSet<u64>,
    ) -> io::Result<BTreeMap<CustomerRecordId, EncryptedCustomerRecord>> {
        let ids: Vec<_> =
            payments.iter().filter_map(|payment| self.payment_text_record_id(*payment)).collect();
        let descriptions = self.0.paged_texts.read_descriptions(payments)?.into_iter();
        let descriptions = descriptions.filter(|(id, record)| self.is_description_live(*id, record));
        let mut texts: Vec<_> = self.read_live_records(&ids)?.into_iter().chain(descriptions).collect();
        texts.sort_by_key(|(id, record)| (id.payment_id_low_bits, Reverse(record.version)));
        texts.dedup_by_key(|(id, _)| id.payment_id_low_bits);
        Ok(texts.into_iter().collect())
    }

    /// Returns the latest live text of a payment that has a key of its own.
    fn payment_text_record_id(&self, payment: u64) -> Option<CustomerRecordId> {
        let payers = self.0.payers_by_payment.get(slot_of_customer(payment))?.rows_with_prefix(payment);
        let texts = payers
            .map(|[_, payer]| CustomerRecordId { customer_id: payer, payment_id_low_bits: Some(payment) });
        texts.filter(|id| self.live_record(*id).is_some()).max_by_key(|id| self.record_version(*id))
    }

    /// Returns the slots in which the records with keys of their own may differ from those of an earlier or later clone.
    pub fn changed_slots(&self, other: &Self) -> BTreeSet<Slot> {
        if Arc::ptr_eq(&self.0, &other.0) {
            return BTreeSet::new();
        }
        let mut slots = self.changed_resident_slots(other);
        slots.extend(self.0.paged_texts.changed_slots(&other.0.paged_texts));
        slots
    }

    fn changed_resident_slots(&self, other: &Self) -> BTreeSet<Slot> {
        if self.shares_resident_records(other) {
            return BTreeSet::new();
        }
        let is_shared = |slot: &Slot| {
            self.0
                .records_by_slot
                .get(*slot)
                .zip(other.0.records_by_slot.get(*slot))
                .is_some_and(|(a, b)| Arc::ptr_eq(a, b))
        };
        self.resident_slots().chain(other.resident_slots()).filter(|slot| !is_shared(slot)).collect()
    }

    /// Returns the resident records of a slot that another clone lacks, has in addition or has in another version. They include
    /// all details.
    pub fn changed_record_ids(&self, other: &Self, slot: Slot) -> Vec<CustomerRecordId> {
        let (mut changed, mut others) = (Vec::new(), other.resident_records_in_slot(slot).peekable());
        for (id, record) in self.resident_records_in_slot(slot) {
            while let Some((removed, _)) = others.next_if(|(other_id, _)| *other_id < id) {
                changed.push(removed);
            }
            let counterpart = others.next_if(|(other_id, _)| *other_id == id);
            if counterpart.is_none_or(|(_, counterpart)| counterpart.version != record.version) {
                changed.push(id);
            }
        }
        changed.extend(others.map(|(removed, _)| removed));
        changed
    }

    /// Applies a command that was proposed at `now_ns`. Returns `false` if a record has another version than the command expects,
    /// or its request is not new. Fails if it replaces a description whose page cannot be read.
    pub fn apply(&mut self, command: CustomerRecordsCommand, now_ns: u64) -> io::Result<bool> {
        let is_later = |write: &RecordWrite| {
            write.record.version > write.expected_version
                // A customer's tombstone also covers their payment texts.
                && write.record.version > self.last_erasure_version(write.id.customer_id)
        };
        let is_applicable = command
            .expected_versions()
            .all(|(id, version)| self.record_version(id) == version)
            && command.writes.iter().all(is_later)
            && command.receipt.as_ref().is_none_or(|receipt| self.recent_requests().accepts(receipt, now_ns));
        if !is_applicable {
            return Ok(false);
        }
        for RecordWrite { id, record, .. } in command.writes {
            // An import can have a payment text after the tombstone that covers it.
            if record.version <= self.last_erasure_version(id.customer_id) {
                continue;
            }
            if record.is_erased() && id.payment_id_low_bits.is_none() {
                self.erase_payment_texts(id.customer_id, record.version);
            }
            self.remove_description(id)?;
            self.insert(id, record);
        }
        let state = Arc::make_mut(&mut self.0);
        state.has_migrated_local_files |= command.completes_migration;
        if let Some(receipt) = &command.receipt {
            state.recent_requests.record(receipt, now_ns);
        }
        Ok(true)
    }

    /// Removes the texts that a customer's tombstone of this version covers. A later one, which was stored while the erasure was
    /// in flight, gets its own tombstone.
    fn erase_payment_texts(&mut self, customer: u64, version: u64) {
        let texts = self.records_of_customer(customer).filter(|(id, _)| id.payment_id_low_bits.is_some());
        let texts: Vec<_> = texts.map(|(id, text)| (id, text.version, text.is_erased())).collect();
        for (id, text_version, is_erased) in texts {
            if text_version < version {
                self.remove(id);
            } else if !is_erased {
                self.insert(id, EncryptedCustomerRecord::tombstone(text_version.saturating_add(1)));
            }
        }
    }

    fn remove(&mut self, id: CustomerRecordId) {
        let state = Arc::make_mut(&mut self.0);
        if let Some(payment) = id.payment_id_low_bits
            && let Some(payers) = state.payers_by_payment.get_mut(slot_of_customer(payment))
        {
            Arc::make_mut(payers).remove((payment, id.customer_id));
        }
        state.remove_resident_record(id);
        state.paged_texts.remove(id);
    }

    fn insert(&mut self, id: CustomerRecordId, record: EncryptedCustomerRecord) {
        let is_paged = PaymentTexts::accepts(id, &record);
        if !(is_paged && record.is_description()) {
            Arc::make_mut(&mut self.0).add_payer(id);
        } else if self.get(id).is_some() {
            self.remove(id);
        }
        let state = Arc::make_mut(&mut self.0);
        if is_paged {
            state.remove_resident_record(id);
            state.paged_texts.insert(id, &record);
        } else {
            state.paged_texts.remove(id);
            Arc::make_mut(state.records_by_slot.get_or_insert_default(id.slot())).insert_cow(id, record);
        }
    }

    /// Drops the records of the slots that another shard has taken over.
    pub fn retain_slots(&mut self, is_served: impl Fn(Slot) -> bool) {
        if self.occupied_slots().all(&is_served) {
            return;
        }
        let state = Arc::make_mut(&mut self.0);
        state.records_by_slot.retain(|slot, _| is_served(slot));
        state.paged_texts.retain_slots(&is_served);
        for payers in state.payers_by_payment.values_mut() {
            Arc::make_mut(payers).retain(|(_, payer)| is_served(slot_of_customer(payer)));
        }
    }

    /// Returns the state for a checkpoint. That checkpoint must complete before the next one starts, because no later one
    /// includes its [changed text pages](Self::changed_text_pages).
    pub(crate) fn freeze(&mut self) -> Self {
        let frozen = self.clone();
        if self.0.paged_texts.has_changed_pages() {
            Arc::make_mut(&mut self.0).paged_texts.clear_changed_pages();
        }
        frozen
    }

    /// Returns the text pages that the checkpoint of a frozen state must write. Blocks while it reads the pages that have lost a text.
    pub(crate) fn changed_text_pages(&self) -> io::Result<Vec<(PageId, Vec<u8>)>> {
        self.0.paged_texts.encode_changed_pages()
    }

    /// Returns whether the checkpoint of a frozen state keeps a text page of the previous one.
    pub(crate) fn keeps_text_page(&self, page: u32) -> bool {
        !self.0.paged_texts.is_page_changed(page)
    }

    /// Retires the payment texts that a durable checkpoint holds. It must be that of the last [freeze](Self::freeze), or the one from
    /// which these records were restored.
    pub(crate) fn attach_checkpoint(&mut self, checkpoint: Arc<Generation>) {
        Arc::make_mut(&mut self.0).paged_texts.attach_checkpoint(checkpoint);
    }

    /// Returns whether the resident records are certainly those of another clone.
    pub(crate) fn shares_resident_records(&self, other: &Self) -> bool {
        self.0.records_by_slot.is_shared_with(&other.0.records_by_slot)
    }

    /// Returns the resident records alone. Holding them keeps no checkpoint, and does not make new texts copy anything.
    pub(crate) fn without_paged_texts(&self) -> Self {
        let records_by_slot = self.0.records_by_slot.clone();
        Self(Arc::new(CustomerRecordsState { records_by_slot, ..CustomerRecordsState::default() }))
    }
}
