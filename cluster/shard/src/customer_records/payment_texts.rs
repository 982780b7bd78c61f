//! Payment texts whose ciphertext is in the pages of the checkpoint.
//!
//! ```text
//! append to an open page -> freeze -> changed pages are written -> attach the checkpoint -> full pages leave memory
//! ```
//! A text is appended to the open page of its *partition*, a range of slots, and stays in that page. The next checkpoint
//! rewrites a page that has lost a text, or removes it if it has none left.
//!
//! A text with a key of its own has an entry of about 30 bytes in memory, with all that a command or the key ring needs. A
//! description has only a row in the [`DescriptionIndex`], because there is one for most payments. Removing it reads its page.
//!
//! **Invariants.** The last record with a text's id in the page that its entry names is that text. A page that is not in
//! memory is in the attached checkpoint. A checkpoint holds exactly the texts that were in the indexes when it was frozen.
//! Page numbers differ between replicas, and affect neither a result nor the digest.
//!
//! **Limits.** Pages are not merged, so a split can leave them half full. A read decodes each page that it needs, without a cache.

use super::compact_map::CompactMap;
use super::description_index::{DescriptionIndex, Location, have_same_hash};
use super::slot_map::SlotMap;
use super::{CustomerRecordId, EncryptedCustomerRecord, PAYMENT_TEXTS_TABLE_ID, RecordHeader};
use crate::error::CheckpointTableError;
use crate::slot_ownership::split_into_pages;
use fen_book::home::{SLOTS, Slot};
use fen_store::checkpoint::{CheckpointError, Generation, PAGE_BYTES, PageId};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// More partitions make an export, which proceeds by slot, read fewer pages. Each keeps one page in memory.
const PARTITIONS: u16 = 64;
/// The low bits of a page number, which count the pages of its partition.
const PARTITION_SHIFT: u32 = 26;
/// The capacity of a page after its length prefix.
const PAGE_PAYLOAD_BYTES_MAX: usize = PAGE_BYTES - size_of::<u64>();
/// The largest ciphertext that is stored in a page. A larger one stays in memory.
pub(super) const CIPHERTEXT_BYTES_MAX: usize = PAGE_BYTES - 1_024;

type RecordsById = BTreeMap<CustomerRecordId, EncryptedCustomerRecord>;

/// A payer, a payment and their [`TextEntry`].
type TextRow = [u64; 8];

/// The part of a text that stays in memory.
#[derive(Clone, Copy)]
struct TextEntry {
    version: u64,
    key_first_used_version: u64,
    key_id: u64,
    page: u32,
    ciphertext_bytes: u16,
    /// The lower half of the ciphertext's CRC-32C, for the digest. Pages have their own checksums.
    ciphertext_checksum: u16,
}

impl TextEntry {
    fn new(record: &EncryptedCustomerRecord, page: u32) -> Self {
        let [low, high, ..] = crc32c::crc32c(&record.ciphertext).to_le_bytes();
        Self {
            version: record.version,
            key_first_used_version: record.key_first_used_version,
            key_id: record.key_id,
            page,
            ciphertext_bytes: u16::try_from(record.ciphertext.len()).expect("the text fits in a page"),
            ciphertext_checksum: u16::from_le_bytes([low, high]),
        }
    }

    fn to_row(self, (payer, payment): (u64, u64)) -> TextRow {
        [
            payer,
            payment,
            self.version,
            // Zero unless the text has been changed, so this column usually takes no memory.
            self.version ^ self.key_first_used_version,
            self.key_id,
            u64::from(self.page),
            u64::from(self.ciphertext_bytes),
            u64::from(self.ciphertext_checksum),
        ]
    }

    fn from_row(row: TextRow) -> Self {
        let [_, _, version, version_difference, key_id, page, ciphertext_bytes, checksum] = row;
        Self {
            version,
            key_first_used_version: version ^ version_difference,
            key_id,
            page: u32::try_from(page).expect("the column holds a u32"),
            ciphertext_bytes: u16::try_from(ciphertext_bytes).expect("the column holds a u16"),
            ciphertext_checksum: u16::try_from(checksum).expect("the column holds a u16"),
        }
    }

    fn header(self) -> RecordHeader {
        RecordHeader {
            version: self.version,
            key_first_used_version: self.key_first_used_version,
            last_erasure_version: 0,
            key_id: self.key_id,
            ciphertext_bytes: self.ciphertext_bytes.into(),
        }
    }

    /// Returns a hash of the text, without its page number.
    fn content_hash(self, (payer, payment): (u64, u64)) -> u128 {
        let mut hasher = Sha256::new();
        for number in [payer, payment, self.version, self.key_first_used_version, self.key_id] {
            hasher.update(number.to_le_bytes());
        }
        hasher.update(self.ciphertext_bytes.to_le_bytes());
        hasher.update(self.ciphertext_checksum.to_le_bytes());
        let hash: [u8; 32] = hasher.finalize().into();
        hash.first_chunk().map_or(0, |bytes| u128::from_le_bytes(*bytes))
    }
}

#[derive(Clone, Default)]
struct SlotTexts {
    /// The [rows](TextRow) by payer and payment.
    entries: CompactMap<8>,
    /// The wrapping sum of their key ids.
    key_id_sum: u64,
    description_count: u64,
    /// The wrapping sum of the [hashes](TextEntry::content_hash) of the entries and the descriptions.
    hash_sum: u128,
}

/// See the module documentation. A clone keeps its checkpoint readable.
#[derive(Clone, Default)]
pub(super) struct PaymentTexts {
    /// No slot is empty.
    index_by_slot: SlotMap<Arc<SlotTexts>>,
    descriptions: DescriptionIndex,
    /// The payloads of the pages that are not retired. The last one of each partition is its open page.
    pages_in_memory: BTreeMap<u32, Arc<Vec<u8>>>,
    /// The pages that have gained or lost a text since the last freeze.
    changed_pages: BTreeSet<u32>,
    checkpoint: Option<Arc<Generation>>,
}

fn key_of(id: CustomerRecordId) -> Option<(u64, u64)> {
    id.payment_id_low_bits.map(|payment| (id.customer_id, payment))
}

fn id_and_header(row: TextRow) -> (CustomerRecordId, RecordHeader) {
    let [customer_id, payment, ..] = row;
    (CustomerRecordId { customer_id, payment_id_low_bits: Some(payment) }, TextEntry::from_row(row).header())
}

/// Returns the page numbers of a partition.
fn pages_of_partition(partition: u32) -> RangeInclusive<u32> {
    let first = partition << PARTITION_SHIFT;
    first..=first + ((1 << PARTITION_SHIFT) - 1)
}

fn pages_of_slot(slot: Slot) -> RangeInclusive<u32> {
    pages_of_partition(u32::from(slot.number() / (SLOTS / PARTITIONS)))
}

fn location(slot: Slot, page: u32) -> Location {
    Location { slot, page_in_partition: page - pages_of_slot(slot).start() }
}

fn page_at(location: Location) -> u32 {
    pages_of_slot(location.slot).start() + location.page_in_partition
}

fn page_payload(page: &[u8]) -> Option<&[u8]> {
    let (length, rest) = page.split_first_chunk::<8>()?;
    rest.get(..usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

/// Decodes the wanted records in the payload of a page. A later record replaces an earlier one with the same id.
fn decode_payload(mut payload: &[u8], is_wanted: impl Fn(CustomerRecordId) -> bool) -> Option<RecordsById> {
    let mut records = RecordsById::new();
    while !payload.is_empty() {
        let id = CustomerRecordId::decode(&mut payload)?;
        if is_wanted(id) {
            records.insert(id, EncryptedCustomerRecord::decode(&mut payload)?);
        } else {
            EncryptedCustomerRecord::skip(&mut payload)?;
        }
    }
    Some(records)
}

fn encode_payload(records: &RecordsById) -> Vec<u8> {
    let mut payload = Vec::new();
    for (id, record) in records {
        id.encode(&mut payload);
        record.encode(&mut payload);
    }
    assert!(payload.len() <= PAGE_PAYLOAD_BYTES_MAX, "a rewritten page does not grow");
    payload
}

fn malformed_page_error() -> io::Error {
    io::Error::other(CheckpointTableError::MalformedCustomerRecords)
}

impl PaymentTexts {
    /// Returns whether a record belongs here. This depends only on the record, so all replicas agree. The others are details,
    /// tombstones and the rare texts that replaced a tombstone.
    pub(super) fn accepts(id: CustomerRecordId, record: &EncryptedCustomerRecord) -> bool {
        id.payment_id_low_bits.is_some()
            && record.last_erasure_version == 0
            && (1..=CIPHERTEXT_BYTES_MAX).contains(&record.ciphertext.len())
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.index_by_slot.slots()
    }

    /// Returns the slots whose texts with keys of their own may differ from those of another clone. A slot may be repeated.
    pub(super) fn changed_slots(&self, other: &Self) -> impl Iterator<Item = Slot> {
        self.slots().chain(other.slots()).filter(move |slot| {
            let sum = |texts: &Self| texts.index_by_slot.get(*slot).map(|texts| texts.key_id_sum);
            sum(self) != sum(other)
        })
    }

    fn entry(&self, id: CustomerRecordId) -> Option<TextEntry> {
        let key = key_of(id)?;
        self.index_by_slot.get(id.slot())?.entries.get(key).map(TextEntry::from_row)
    }

    pub(super) fn header(&self, id: CustomerRecordId) -> Option<RecordHeader> {
        self.entry(id).map(TextEntry::header)
    }

    pub(super) fn headers_in_slot(
        &self,
        slot: Slot,
    ) -> impl Iterator<Item = (CustomerRecordId, RecordHeader)> {
        self.index_by_slot.get(slot).into_iter().flat_map(|texts| texts.entries.rows()).map(id_and_header)
    }

    pub(super) fn headers_of_payer(
        &self,
        payer: u64,
    ) -> impl Iterator<Item = (CustomerRecordId, RecordHeader)> {
        let texts = self.index_by_slot.get(CustomerRecordId::for_customer_details(payer).slot());
        texts.into_iter().flat_map(move |texts| texts.entries.rows_with_prefix(payer)).map(id_and_header)
    }

    /// Adds a text that is [accepted](Self::accepts). It replaces one with the same id if both have keys of their own.
    pub(super) fn insert(&mut self, id: CustomerRecordId, record: &EncryptedCustomerRecord) {
        let mut bytes = Vec::new();
        id.encode(&mut bytes);
        record.encode(&mut bytes);
        let numbers = pages_of_slot(id.slot());
        let page = match self.pages_in_memory.range(numbers.clone()).next_back() {
            Some((open, payload)) if payload.len() + bytes.len() <= PAGE_PAYLOAD_BYTES_MAX => *open,
            Some((full, _)) => *full + 1,
            None => *numbers.start(),
        };
        assert!(numbers.contains(&page), "a partition has at most 2^26 pages");
        let payload = Arc::make_mut(self.pages_in_memory.entry(page).or_default());
        payload.reserve_exact(bytes.len());
        payload.extend_from_slice(&bytes);
        self.changed_pages.insert(page);
        self.add_to_index(id, record, page);
    }

    fn add_to_index(&mut self, id: CustomerRecordId, record: &EncryptedCustomerRecord, page: u32) {
        let (key, entry) =
            (key_of(id).expect("only payment texts are accepted"), TextEntry::new(record, page));
        let texts = Arc::make_mut(self.index_by_slot.get_or_insert_default(id.slot()));
        texts.hash_sum = texts.hash_sum.wrapping_add(entry.content_hash(key));
        if record.is_description() {
            texts.description_count += 1;
            return self.descriptions.insert(key.1, location(id.slot(), page));
        }
        texts.key_id_sum = texts.key_id_sum.wrapping_add(entry.key_id);
        if let Some(replaced) = texts.entries.insert(entry.to_row(key)).map(TextEntry::from_row) {
            texts.key_id_sum = texts.key_id_sum.wrapping_sub(replaced.key_id);
            texts.hash_sum = texts.hash_sum.wrapping_sub(replaced.content_hash(key));
            self.changed_pages.insert(replaced.page);
        }
    }

    /// Removes a text that has a key of its own.
    pub(super) fn remove(&mut self, id: CustomerRecordId) {
        if let Some((key, entry)) = key_of(id).zip(self.entry(id)) {
            self.forget(id, entry, |texts| {
                texts.entries.remove(key);
                texts.key_id_sum = texts.key_id_sum.wrapping_sub(entry.key_id);
            });
        }
    }

    /// Takes a text out of its slot, with the help of `remove`.
    fn forget(&mut self, id: CustomerRecordId, entry: TextEntry, remove: impl FnOnce(&mut SlotTexts)) {
        let key = key_of(id).expect("only payment texts are accepted");
        let texts = Arc::make_mut(self.index_by_slot.get_or_insert_default(id.slot()));
        remove(texts);
        texts.hash_sum = texts.hash_sum.wrapping_sub(entry.content_hash(key));
        if texts.entries.is_empty() && texts.description_count == 0 {
            self.index_by_slot.remove(id.slot());
        }
        self.changed_pages.insert(entry.page);
    }

    /// Removes a description. Blocks while it reads the page, if there is such a description.
    pub(super) fn remove_description(&mut self, id: CustomerRecordId) -> io::Result<()> {
        for location in self.description_locations(id).collect::<Vec<_>>() {
            let (page, payment) = (page_at(location), id.payment_id_low_bits.unwrap_or_default());
            let mut records = self.read_page(page, |_| true)?;
            let Some(removed) = records.remove(&id).filter(EncryptedCustomerRecord::is_description) else {
                continue;
            };
            self.forget(id, TextEntry::new(&removed, page), |texts| texts.description_count -= 1);
            self.pages_in_memory.insert(page, Arc::new(encode_payload(&records)));
            let shares_row = |(other, record): (&CustomerRecordId, &EncryptedCustomerRecord)| {
                other.payment_id_low_bits.is_some_and(|other| have_same_hash(other, payment))
                    && other.slot() == id.slot()
                    && record.is_description()
            };
            if !records.iter().any(shares_row) {
                self.descriptions.remove(payment, location);
            }
        }
        Ok(())
    }

    /// Returns the locations that may have the description with this id.
    pub(super) fn description_locations(&self, id: CustomerRecordId) -> impl Iterator<Item = Location> {
        let candidates =
            id.payment_id_low_bits.into_iter().flat_map(|payment| self.descriptions.candidates(payment));
        candidates.filter(move |location| location.slot == id.slot())
    }

    pub(super) fn may_have_description(&self, payment: u64) -> bool {
        self.descriptions.candidates(payment).next().is_some()
    }

    /// Reads the descriptions of payments, whoever has paid them. Each page is read once.
    pub(super) fn read_descriptions(&self, payments: &BTreeSet<u64>) -> io::Result<RecordsById> {
        let locations = payments.iter().flat_map(|payment| self.descriptions.candidates(*payment));
        self.read_descriptions_at(locations, |payment| payments.contains(&payment))
    }

    fn read_descriptions_at(
        &self,
        locations: impl Iterator<Item = Location>,
        is_wanted: impl Fn(u64) -> bool,
    ) -> io::Result<RecordsById> {
        let mut found = RecordsById::new();
        for page in locations.map(page_at).collect::<BTreeSet<u32>>() {
            let records = self.read_page(page, |id| id.payment_id_low_bits.is_some_and(&is_wanted))?;
            found.extend(records.into_iter().filter(|(id, record)| self.has_description(page, *id, record)));
        }
        Ok(found)
    }

    #[cfg(any(test, feature = "testing"))]
    pub(super) fn read_all_descriptions(&self) -> io::Result<RecordsById> {
        self.read_descriptions_at(self.descriptions.locations(), |_| true)
    }

    /// Returns whether a record of a page is a description. Those of slots that have left stay until the next checkpoint.
    fn has_description(&self, page: u32, id: CustomerRecordId, record: &EncryptedCustomerRecord) -> bool {
        record.is_description() && self.description_locations(id).any(|location| page_at(location) == page)
    }

    pub(super) fn retain_slots(&mut self, is_served: impl Fn(Slot) -> bool) {
        let changed_pages = &mut self.changed_pages;
        self.index_by_slot.retain(|slot, texts| {
            let is_kept = is_served(slot);
            if !is_kept {
                changed_pages.extend(texts.entries.rows().map(|row| TextEntry::from_row(row).page));
            }
            is_kept
        });
        changed_pages.extend(self.descriptions.locations().filter(|at| !is_served(at.slot)).map(page_at));
        self.descriptions.retain_slots(is_served);
    }

    /// Appends the hash sum of each slot.
    pub(super) fn encode_hash_sums(&self, out: &mut Vec<u8>) {
        for (slot, texts) in self.index_by_slot.entries() {
            out.extend_from_slice(&slot.number().to_le_bytes());
            out.extend_from_slice(&texts.hash_sum.to_le_bytes());
        }
    }

    /// Returns the wanted records in a page, including those that have since been removed or replaced.
    fn read_page(&self, page: u32, is_wanted: impl Fn(CustomerRecordId) -> bool) -> io::Result<RecordsById> {
        if let Some(payload) = self.pages_in_memory.get(&page) {
            return decode_payload(payload, is_wanted).ok_or_else(malformed_page_error);
        }
        let checkpoint = self.checkpoint.as_ref().ok_or_else(malformed_page_error)?;
        let (id, mut bytes) = (PageId { table: PAYMENT_TEXTS_TABLE_ID, page }, vec![0; PAGE_BYTES]);
        if !checkpoint.read(id, &mut bytes).map_err(io::Error::other)? {
            return Err(malformed_page_error());
        }
        page_payload(&bytes)
            .and_then(|payload| decode_payload(payload, is_wanted))
            .ok_or_else(malformed_page_error)
    }

    /// Reads those of `ids` that have entries. Each page is read once.
    pub(super) fn read(&self, ids: &[CustomerRecordId]) -> io::Result<RecordsById> {
        let mut wanted_by_page = BTreeMap::<u32, BTreeMap<CustomerRecordId, RecordHeader>>::new();
        for id in ids {
            if let Some(entry) = self.entry(*id) {
                wanted_by_page.entry(entry.page).or_default().insert(*id, entry.header());
            }
        }
        let mut found = RecordsById::new();
        for (page, wanted) in wanted_by_page {
            let mut records = self.read_page(page, |id| wanted.contains_key(&id))?;
            for (id, header) in wanted {
                let record = records.remove(&id).filter(|record| record.header() == header);
                found.insert(id, record.ok_or_else(malformed_page_error)?);
            }
        }
        Ok(found)
    }

    /// Reads up to `count` pages of texts in the attached checkpoint, starting at `first`. Returns the next page, or 0 if there is none.
    pub(super) fn verify_stored_pages(&self, first: u32, count: usize) -> Result<u32, CheckpointError> {
        let Some(checkpoint) = &self.checkpoint else { return Ok(0) };
        let mut bytes = vec![0; PAGE_BYTES];
        let mut pages =
            checkpoint.pages().filter(|(id, _)| id.table == PAYMENT_TEXTS_TABLE_ID && id.page >= first);
        for (id, _) in pages.by_ref().take(count) {
            checkpoint.read(id, &mut bytes)?;
        }
        Ok(pages.next().map_or(0, |(id, _)| id.page))
    }

    pub(super) fn has_changed_pages(&self) -> bool {
        !self.changed_pages.is_empty()
    }

    pub(super) fn is_page_changed(&self, page: u32) -> bool {
        self.changed_pages.contains(&page)
    }

    /// Records that a frozen clone is responsible for writing the changed pages.
    pub(super) fn clear_changed_pages(&mut self) {
        self.changed_pages.clear();
    }

    /// Encodes the changed pages that still have a text.
    pub(super) fn encode_changed_pages(&self) -> io::Result<Vec<(PageId, Vec<u8>)>> {
        let mut pages = Vec::new();
        for &page in &self.changed_pages {
            let mut records = self.read_page(page, |_| true)?;
            records.retain(|id, record| {
                self.has_description(page, *id, record)
                    || self.entry(*id).is_some_and(|entry| entry.page == page)
            });
            let payload = encode_payload(&records);
            let id = PageId { table: PAYMENT_TEXTS_TABLE_ID, page };
            pages.extend(split_into_pages(&payload).into_iter().map(|bytes| (id, bytes)));
        }
        Ok(pages)
    }

    /// Directs reads to the checkpoint of the last freeze, and retires the full pages that have not changed since.
    pub(super) fn attach_checkpoint(&mut self, checkpoint: Arc<Generation>) {
        let open_pages: Vec<u32> = (0..u32::from(PARTITIONS))
            .filter_map(|partition| self.pages_in_memory.range(pages_of_partition(partition)).next_back())
            .map(|(page, _)| *page)
            .collect();
        let changed_pages = &self.changed_pages;
        self.pages_in_memory.retain(|page, _| open_pages.contains(page) || changed_pages.contains(page));
        self.checkpoint = Some(checkpoint);
    }

    /// Indexes the next page of a checkpoint, and returns the ids of its entries, or `None` if it is malformed.
    pub(super) fn restore_page(&mut self, page: u32, bytes: &[u8]) -> Option<Vec<CustomerRecordId>> {
        let payload = page_payload(bytes)?;
        let mut records = decode_payload(payload, |_| true)?;
        for (id, record) in &records {
            if !Self::accepts(*id, record)
                || !pages_of_slot(id.slot()).contains(&page)
                || self.entry(*id).is_some()
            {
                return None;
            }
            self.add_to_index(*id, record, page);
        }
        // Pages are restored in order, so this one replaces the open page of its partition.
        self.pages_in_memory.retain(|other, _| *other >> PARTITION_SHIFT != page >> PARTITION_SHIFT);
        self.pages_in_memory.insert(page, Arc::new(payload.to_vec()));
        records.retain(|_, record| !record.is_description());
        Some(records.into_keys().collect())
    }

    #[cfg(test)]
    pub(super) fn page_count_in_memory(&self) -> usize {
        self.pages_in_memory.len()
    }
}
