//! The keys of the customer records that this node's replicas hold.
//!
//! ```text
//! keys   64 bytes per key: record id 17, version 8, key 32, checksum 7; a free row is all zeros
//! ```
//! **Invariants.** A key is durable before [`KeyRing::insert`] returns. A destroyed key is overwritten in place.
//! A corrupt row is cleared, and the key is fetched from another replica. A read creates no file.
//!
//! **Limits.** The keys stay in the file. Memory holds a hash and an offset for each, in about 13 bytes, so that keys and
//! records are compared without reading the file.

use bytes::Buf as _;
use fen_book::home::Slot;
use fen_customers::{EntryEncryptionKey, EntryKind};
use fen_shard::customer_records::{CompactMap, CustomerRecordId, CustomerRecords, RecordHeader};
use rustix::io::{ReadWriteFlags, preadv2};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File, OpenOptions};
use std::hash::BuildHasher as _;
use std::io::{self, BufReader, IoSliceMut, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const KEY_RING_FILE_NAME: &str = "keys";
pub(super) const KEY_ROW_BYTES: usize = 64;
const KEY_ROW_PAYLOAD_BYTES: usize = 57;
/// The number of keys that are in memory at a time while keys are selected for destruction.
const ROWS_PER_DESTROY_BATCH: usize = 4_096;

/// Names a key without revealing it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct KeyRef {
    pub(super) record: CustomerRecordId,
    key_id: u64,
}

impl KeyRef {
    pub(super) fn for_record(id: CustomerRecordId, record: RecordHeader) -> Self {
        Self { record: id, key_id: record.key_id }
    }

    /// Returns the key that decrypts a live record.
    pub(super) fn needed_by(records: &CustomerRecords, id: CustomerRecordId) -> Option<Self> {
        Some(Self::for_record(id, records.live_record(id)?))
    }

    /// Returns the hash under which the key is indexed. It is never stored.
    fn index_hash(self) -> u64 {
        let fields = (self.record.customer_id, self.record.payment_id_low_bits, self.key_id);
        foldhash::quality::FixedState::default().hash_one(fields)
    }
}

/// Returns the keys that the live records of a slot need.
fn needed_keys(records: &CustomerRecords, slot: Slot) -> impl Iterator<Item = KeyRef> {
    let live = records.records_in_slot(slot).filter(|(_, record)| !record.is_erased());
    live.map(|(id, record)| KeyRef::for_record(id, record))
}

/// A record's key. It has no `Debug` implementation, so that it cannot be logged.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredKey {
    pub(super) record: CustomerRecordId,
    /// The version of the record for which the key was introduced.
    #[serde(rename = "version")]
    pub(super) first_record_version: u64,
    pub(super) key: EntryEncryptionKey,
}

/// Returns the kind and number to which a record's ciphertext is bound.
pub(super) fn entry_kind_and_number(id: CustomerRecordId) -> (EntryKind, u64) {
    id.payment_id_low_bits
        .map_or((EntryKind::Customer, id.customer_id), |payment| (EntryKind::Payment, payment))
}

/// Returns a row for each of a slot's customers and texts that was ever erased.
pub(super) fn erasure_rows(records: &CustomerRecords, slot: Slot) -> impl Iterator<Item = StoredKey> {
    records.records_in_slot(slot).filter_map(|(id, record)| StoredKey::for_erasure(id, record))
}

impl StoredKey {
    /// Returns the row by which the archive and a backup record the latest erasure of a customer or a text, if there was one. It has the
    /// erasure's version and no key.
    pub(super) fn for_erasure(record: CustomerRecordId, header: RecordHeader) -> Option<Self> {
        (header.last_erasure_version != 0).then_some(Self {
            record,
            first_record_version: header.last_erasure_version,
            key: [0; 32],
        })
    }

    pub(super) fn is_erasure(&self) -> bool {
        self.key == [0; 32]
    }

    /// Returns the fingerprint by which a record names this key.
    pub(super) fn id(&self) -> u64 {
        Sha256::digest(self.key).first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
    }

    pub(super) fn key_ref(&self) -> KeyRef {
        KeyRef { record: self.record, key_id: self.id() }
    }

    /// Returns whether the key's record has reached the key's version and is erased or uses another key, or cannot
    /// reach it because the customer was erased. Versions only increase, so stale `records` never make a key that a
    /// later log entry uses appear obsolete.
    pub(super) fn is_obsolete(&self, records: &CustomerRecords) -> bool {
        match records.get(self.record).filter(|record| record.version >= self.first_record_version) {
            Some(record) => record.is_erased() || record.key_id != self.id(),
            None => self.first_record_version <= records.last_erasure_version(self.record.customer_id),
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut row = Vec::with_capacity(KEY_ROW_BYTES);
        self.record.encode(&mut row);
        row.extend_from_slice(&self.first_record_version.to_le_bytes());
        row.extend_from_slice(&self.key);
        let checksum = Sha256::digest(&row);
        row.extend_from_slice(&checksum[..KEY_ROW_BYTES - KEY_ROW_PAYLOAD_BYTES]);
        row
    }

    /// Decodes a row. Returns `None` if it is free or corrupt.
    pub(super) fn decode(row: &[u8]) -> Option<Self> {
        let (mut payload, checksum) = row.split_at_checked(KEY_ROW_PAYLOAD_BYTES)?;
        if Sha256::digest(payload)[..KEY_ROW_BYTES - KEY_ROW_PAYLOAD_BYTES] != *checksum {
            return None;
        }
        let (record, first_record_version) =
            (CustomerRecordId::decode(&mut payload)?, payload.try_get_u64_le().ok()?);
        Some(Self { record, first_record_version, key: payload.try_into().ok()? })
    }
}

/// A row of the key file that holds a key.
#[derive(Clone, Copy)]
struct KeyRow {
    slot: Slot,
    hash: u64,
    offset: u64,
}

/// The key file and its index. After an error, it must be loaded again.
#[derive(Default)]
pub(super) struct KeyRing {
    dir: PathBuf,
    /// The file, once it exists.
    reader: Option<File>,
    /// The [hash](KeyRef::index_hash) and the file offset of each key. No index is empty.
    index_by_slot: BTreeMap<Slot, CompactMap<2>>,
    free_file_offsets: Vec<u64>,
    file_end_offset: u64,
    /// The slots that have gained keys, or lost one to corruption, since [`KeyRing::take_changed_slots`].
    changed_slots: BTreeSet<Slot>,
    /// Whether the node is leaving the cluster. Its replicas may still run, and would fetch their keys again.
    is_closed: bool,
}

impl KeyRing {
    pub(super) fn load(dir: &Path) -> io::Result<Self> {
        let mut ring = Self { dir: dir.to_owned(), ..Self::default() };
        let mut file = match File::open(dir.join(KEY_RING_FILE_NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(ring),
            opened => BufReader::new(opened?),
        };
        let (mut row, mut unusable) = (Vec::new(), Vec::new());
        while file.by_ref().take(KEY_ROW_BYTES as u64).read_to_end(&mut row)? > 0 {
            let offset = ring.file_end_offset;
            ring.file_end_offset += KEY_ROW_BYTES as u64;
            if row.iter().all(|byte| *byte == 0) {
                ring.free_file_offsets.push(offset);
            } else if let Some(reference) = StoredKey::decode(&row).map(|key| key.key_ref())
                && ring.find_rows(&[reference])?.is_empty()
            {
                ring.add_to_index(offset, reference);
            } else {
                unusable.push(offset);
            }
            row.clear();
        }
        ring.clear_rows(unusable)?;
        ring.reader = Some(file.into_inner());
        Ok(ring)
    }

    fn add_to_index(&mut self, offset: u64, key: KeyRef) {
        self.index_by_slot.entry(key.record.slot()).or_default().insert([key.index_hash(), offset]);
        self.changed_slots.insert(key.record.slot());
    }

    /// Returns whether the row was in the index.
    fn remove_from_index(&mut self, row: KeyRow) -> bool {
        let Some(index) = self.index_by_slot.get_mut(&row.slot) else { return false };
        let was_indexed = index.remove((row.hash, row.offset)).is_some();
        if index.is_empty() {
            self.index_by_slot.remove(&row.slot);
        }
        was_indexed
    }

    fn open(&self) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(self.dir.join(KEY_RING_FILE_NAME))
    }

    /// Returns the rows of a slot, ordered by hash.
    fn rows_in_slot(&self, slot: Slot) -> impl Iterator<Item = KeyRow> {
        let entries = self.index_by_slot.get(&slot).into_iter().flat_map(CompactMap::rows);
        entries.map(move |[hash, offset]| KeyRow { slot, hash, offset })
    }

    /// Returns the rows that have a key's hash.
    fn candidate_rows(&self, key: KeyRef) -> impl Iterator<Item = KeyRow> {
        let (slot, hash) = (key.record.slot(), key.index_hash());
        let index = self.index_by_slot.get(&slot).into_iter();
        let entries = index.flat_map(move |index| index.rows_with_prefix(hash));
        entries.map(move |[_, offset]| KeyRow { slot, hash, offset })
    }

    /// Reads the keys in these rows. A corrupt row is cleared and omitted.
    fn read_rows(&mut self, rows: &[KeyRow]) -> io::Result<Vec<(KeyRow, StoredKey)>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let file = File::open(self.dir.join(KEY_RING_FILE_NAME))?;
        let (mut keys, mut corrupt) = (Vec::with_capacity(rows.len()), Vec::new());
        for &row in rows {
            let mut bytes = [0_u8; KEY_ROW_BYTES];
            file.read_exact_at(&mut bytes, row.offset)?;
            if let Some(key) = StoredKey::decode(&bytes) {
                keys.push((row, key));
            } else if self.remove_from_index(row) {
                self.changed_slots.insert(row.slot);
                corrupt.push(row.offset);
            }
        }
        if !corrupt.is_empty() {
            tracing::warn!(rows = corrupt.len(), "clearing corrupt customer keys; will fetch them again");
        }
        self.clear_rows(corrupt)?;
        Ok(keys)
    }

    /// Reads those of the `wanted` keys that this node has, each with its row.
    fn find_rows(&mut self, wanted: &[KeyRef]) -> io::Result<Vec<(KeyRow, StoredKey)>> {
        let candidates: Vec<KeyRow> = wanted.iter().flat_map(|key| self.candidate_rows(*key)).collect();
        let mut found = self.read_rows(&candidates)?;
        if !found.is_empty() {
            let wanted: BTreeSet<KeyRef> = wanted.iter().copied().collect();
            found.retain(|(_, key)| wanted.contains(&key.key_ref()));
        }
        Ok(found)
    }

    /// Reads those of the `wanted` keys that this node has.
    pub(super) fn read_keys(&mut self, wanted: &[KeyRef]) -> io::Result<Vec<StoredKey>> {
        Ok(self.find_rows(wanted)?.into_iter().map(|(_, key)| key).collect())
    }

    /// Like [`Self::read_keys`], but returns `None` instead of waiting for the disk or repairing a row.
    pub(super) fn read_cached_keys(&self, wanted: &[KeyRef]) -> Option<Vec<StoredKey>> {
        let mut keys = Vec::with_capacity(wanted.len());
        for (reference, row) in
            wanted.iter().flat_map(|key| self.candidate_rows(*key).map(move |row| (key, row)))
        {
            let mut bytes = [0_u8; KEY_ROW_BYTES];
            let buffers = &mut [IoSliceMut::new(&mut bytes)];
            preadv2(self.reader.as_ref()?, buffers, row.offset, ReadWriteFlags::NOWAIT).ok()?;
            let key = StoredKey::decode(&bytes)?;
            keys.extend((key.key_ref() == *reference).then_some(key));
        }
        Some(keys)
    }

    /// Returns the slots that have keys.
    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.index_by_slot.keys().copied()
    }

    pub(super) fn read_keys_in_slots(&mut self, slots: &[Slot]) -> io::Result<Vec<StoredKey>> {
        let rows: Vec<KeyRow> = slots.iter().flat_map(|slot| self.rows_in_slot(*slot)).collect();
        Ok(self.read_rows(&rows)?.into_iter().map(|(_, key)| key).collect())
    }

    /// Returns the keys that the live records of a slot need and this node lacks.
    pub(super) fn missing_keys(&self, records: &CustomerRecords, slot: Slot) -> Vec<KeyRef> {
        needed_keys(records, slot).filter(|key| self.candidate_rows(*key).next().is_none()).collect()
    }

    /// Destroys the obsolete keys of these slots, and returns the slots that lack keys.
    ///
    /// An import changes every slot again and again, so only the keys that no live record uses are read.
    pub(super) fn destroy_obsolete_keys(
        &mut self,
        records: &CustomerRecords,
        slots: BTreeSet<Slot>,
    ) -> io::Result<BTreeSet<Slot>> {
        let (mut unused, mut incomplete) = (Vec::new(), BTreeSet::new());
        for slot in slots {
            let mut hashes: Vec<u64> = needed_keys(records, slot).map(KeyRef::index_hash).collect();
            hashes.sort_unstable();
            let mut needed = hashes.into_iter().peekable();
            for row in self.rows_in_slot(slot) {
                while needed.next_if(|hash| *hash < row.hash).is_some() {
                    incomplete.insert(slot);
                }
                if needed.next_if_eq(&row.hash).is_none() {
                    unused.push(row);
                }
            }
            if needed.next().is_some() {
                incomplete.insert(slot);
            }
        }
        self.destroy_matching_rows(&unused, |key| key.is_obsolete(records))?;
        Ok(incomplete)
    }

    pub(super) fn take_changed_slots(&mut self) -> BTreeSet<Slot> {
        std::mem::take(&mut self.changed_slots)
    }

    /// Stores keys durably. Of two versions of one key, the later is kept.
    pub(super) fn insert(&mut self, mut keys: Vec<StoredKey>) -> io::Result<()> {
        if self.is_closed {
            return Err(io::Error::other("this node has left the cluster and stores no customer keys"));
        }
        // Of the duplicates in `keys`, the map keeps the last.
        keys.sort_by_key(|key| key.first_record_version);
        let mut keys: BTreeMap<KeyRef, StoredKey> =
            keys.into_iter().map(|key| (key.key_ref(), key)).collect();
        let references: Vec<KeyRef> = keys.keys().copied().collect();
        let mut known_offsets = BTreeMap::new();
        for (row, known) in self.find_rows(&references)? {
            let reference = known.key_ref();
            if keys.get(&reference).is_some_and(|key| known.first_record_version < key.first_record_version) {
                known_offsets.insert(reference, row.offset);
            } else {
                keys.remove(&reference);
            }
        }
        if keys.is_empty() {
            return Ok(());
        }
        let (file, is_new) = (self.open()?, self.file_end_offset == 0);
        for (reference, key) in keys {
            let known = known_offsets.get(&reference).copied();
            let offset = known.or_else(|| self.free_file_offsets.pop()).unwrap_or(self.file_end_offset);
            file.write_all_at(&key.encode(), offset)?;
            self.file_end_offset = self.file_end_offset.max(offset + KEY_ROW_BYTES as u64);
            self.add_to_index(offset, reference);
        }
        file.sync_data()?;
        self.reader = Some(file);
        if is_new {
            for dir in self.dir.ancestors().take(2).filter(|dir| !dir.as_os_str().is_empty()) {
                File::open(dir)?.sync_all()?;
            }
        }
        Ok(())
    }

    /// Destroys all keys, and rejects new ones.
    pub(super) fn destroy_all_and_close(&mut self) -> io::Result<()> {
        self.is_closed = true;
        let slots: Vec<Slot> = self.slots().collect();
        self.destroy_matching_keys(slots, |_| true)
    }

    /// Destroys the keys in these slots that match a predicate.
    pub(super) fn destroy_matching_keys(
        &mut self,
        slots: impl IntoIterator<Item = Slot>,
        matches: impl Fn(&StoredKey) -> bool,
    ) -> io::Result<()> {
        let rows: Vec<KeyRow> = slots.into_iter().flat_map(|slot| self.rows_in_slot(slot)).collect();
        self.destroy_matching_rows(&rows, matches)
    }

    fn destroy_matching_rows(
        &mut self,
        rows: &[KeyRow],
        matches: impl Fn(&StoredKey) -> bool,
    ) -> io::Result<()> {
        let mut offsets = Vec::new();
        for batch in rows.chunks(ROWS_PER_DESTROY_BATCH) {
            for (row, key) in self.read_rows(batch)? {
                if matches(&key) && self.remove_from_index(row) {
                    offsets.push(row.offset);
                }
            }
        }
        self.clear_rows(offsets)
    }

    fn clear_rows(&mut self, offsets: Vec<u64>) -> io::Result<()> {
        if offsets.is_empty() {
            return Ok(());
        }
        let file = self.open()?;
        for offset in &offsets {
            file.write_all_at(&[0; KEY_ROW_BYTES], *offset)?;
        }
        self.free_file_offsets.extend(offsets);
        file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use fen_shard::customer_records::{CustomerRecordsCommand, EncryptedCustomerRecord, RecordWrite};

    #[test]
    fn erasure_destroys_the_key_of_a_payment_text_that_was_never_stored() {
        let (mut records, payer) = (CustomerRecords::default(), CustomerRecordId::for_customer_details(1));
        let erasure =
            RecordWrite { id: payer, expected_version: 0, record: EncryptedCustomerRecord::tombstone(7) };
        let command =
            CustomerRecordsCommand { receipt: None, completes_migration: true, writes: vec![erasure] };
        assert!(records.apply(command, 0).unwrap());
        let [earlier, later] = [7, 8].map(|version| StoredKey {
            record: CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(version) },
            first_record_version: version,
            key: [1; 32],
        });
        let dir = tempfile::tempdir().unwrap();
        let mut ring = KeyRing::load(dir.path()).unwrap();
        ring.insert(vec![earlier, later]).unwrap();
        ring.destroy_obsolete_keys(&records, [payer.slot()].into()).unwrap();
        let remaining = ring.read_keys(&[earlier.key_ref(), later.key_ref()]).unwrap();
        assert!(remaining == [later], "a text that follows the erasure may be in flight");
    }

    fn payment_key(payment: u8) -> StoredKey {
        let record = CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(payment.into()) };
        StoredKey { record, first_record_version: 1, key: [payment; 32] }
    }

    fn records_using(keys: &[StoredKey]) -> CustomerRecords {
        let write = |key: &StoredKey| {
            let record = EncryptedCustomerRecord {
                version: 1,
                key_id: key.id(),
                ciphertext: bytes::Bytes::from_static(b"a"),
                ..EncryptedCustomerRecord::default()
            };
            RecordWrite { id: key.record, expected_version: 0, record }
        };
        let (mut records, writes) = (CustomerRecords::default(), keys.iter().map(write).collect());
        assert!(
            records
                .apply(CustomerRecordsCommand { receipt: None, completes_migration: true, writes }, 0)
                .unwrap()
        );
        records
    }

    #[test]
    fn key_is_read_from_the_file_and_a_corrupt_one_becomes_missing() {
        let (dir, keys) = (tempfile::tempdir().unwrap(), [1, 2].map(payment_key));
        let (records, slot) = (records_using(&keys), keys[0].record.slot());
        let mut ring = KeyRing::load(dir.path()).unwrap();
        ring.insert(keys.to_vec()).unwrap();
        assert_eq!(ring.take_changed_slots(), BTreeSet::from([slot]));
        assert!(ring.destroy_obsolete_keys(&records, [slot].into()).unwrap().is_empty());

        ring.open().unwrap().write_all_at(&[0xff], 30).unwrap();
        assert!(ring.read_keys(&[keys[0], keys[0], keys[1]].map(|key| key.key_ref())).unwrap() == [keys[1]]);
        assert_eq!(ring.free_file_offsets, [0]);
        assert_eq!(ring.take_changed_slots(), BTreeSet::from([slot]));
        assert_eq!(ring.destroy_obsolete_keys(&records, [slot].into()).unwrap(), BTreeSet::from([slot]));
        assert!(ring.missing_keys(&records, slot) == [keys[0].key_ref()]);
    }

    #[test]
    fn key_has_one_row_with_its_latest_version() {
        let (dir, first) = (tempfile::tempdir().unwrap(), payment_key(1));
        let [second, third] = [2, 3].map(|first_record_version| StoredKey { first_record_version, ..first });
        let mut ring = KeyRing::load(dir.path()).unwrap();
        for keys in [vec![first], vec![third, second], vec![second]] {
            ring.insert(keys).unwrap();
        }
        let path = dir.path().join(KEY_RING_FILE_NAME);
        assert_eq!(std::fs::read(&path).unwrap(), third.encode());

        // A duplicate and an incomplete row are cleared.
        std::fs::write(&path, [third.encode(), third.encode(), vec![1; 10]].concat()).unwrap();
        let mut ring = KeyRing::load(dir.path()).unwrap();
        assert!(ring.read_keys_in_slots(&[first.record.slot()]).unwrap() == [third]);
        assert_eq!(std::fs::read(&path).unwrap(), [third.encode(), vec![0; 2 * KEY_ROW_BYTES]].concat());
    }

    #[test]
    fn erasure_destroys_the_keys_of_removed_payment_texts() {
        let (dir, keys) = (tempfile::tempdir().unwrap(), [1, 2].map(payment_key));
        let (mut records, payer) = (records_using(&keys), CustomerRecordId::for_customer_details(1));
        let mut ring = KeyRing::load(dir.path()).unwrap();
        ring.insert(keys.to_vec()).unwrap();
        let writes = vec![RecordWrite {
            id: payer,
            expected_version: 0,
            record: EncryptedCustomerRecord::tombstone(2),
        }];
        assert!(
            records
                .apply(CustomerRecordsCommand { receipt: None, completes_migration: true, writes }, 0)
                .unwrap()
        );
        assert!(ring.destroy_obsolete_keys(&records, [payer.slot()].into()).unwrap().is_empty());
        assert_eq!(ring.slots().count(), 0);
        assert_eq!(std::fs::read(dir.path().join(KEY_RING_FILE_NAME)).unwrap(), [0; 2 * KEY_ROW_BYTES]);
    }
}
