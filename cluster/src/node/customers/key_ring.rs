//! The keys of the customer records that this node's replicas hold.
//!
//! ```text
//! keys   64 bytes per key: record id 17, version 8, key 32, checksum 7; a free row is all zeros
//! ```
//! **Invariants.** A key is durable before [`KeyRing::insert`] returns. A destroyed key is overwritten in place.
//! A corrupt row is cleared, and the key is fetched from another replica. A read creates no file.

use crate::shard::customer_records::{CustomerRecordId, CustomerRecords, EncryptedCustomerRecord};
use bytes::Buf as _;
use fen_book::home::Slot;
use fen_customers::{EntryEncryptionKey, EntryKind, SealedEntry};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const KEY_RING_FILE_NAME: &str = "keys";
pub(super) const KEY_ROW_BYTES: usize = 64;
const KEY_ROW_PAYLOAD_BYTES: usize = 57;

/// Names a key without revealing it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct KeyRef {
    pub(super) record: CustomerRecordId,
    key_id: u64,
}

impl KeyRef {
    pub(super) fn for_record(id: CustomerRecordId, record: &EncryptedCustomerRecord) -> Self {
        Self { record: id, key_id: record.key_id }
    }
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

impl StoredKey {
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

    /// Combines the key with its record.
    pub(super) fn combine_with_record(&self, record: &EncryptedCustomerRecord) -> SealedEntry {
        SealedEntry::from_parts(
            entry_kind_and_number(self.record),
            record.version,
            self.key,
            record.ciphertext.to_vec(),
        )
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

/// The key file and its contents. After an error, it must be loaded again.
#[derive(Default)]
pub(super) struct KeyRing {
    dir: PathBuf,
    /// Each key with its offset in the file.
    keys_by_slot: BTreeMap<Slot, BTreeMap<KeyRef, (u64, StoredKey)>>,
    free_file_offsets: Vec<u64>,
    file_end_offset: u64,
    /// The slots that have gained keys since [`KeyRing::take_changed_slots`].
    slots_with_new_keys: BTreeSet<Slot>,
}

impl KeyRing {
    pub(super) fn load(dir: &Path) -> io::Result<Self> {
        let mut ring = Self { dir: dir.to_owned(), ..Self::default() };
        let bytes = match fs::read(dir.join(KEY_RING_FILE_NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(ring),
            read => read?,
        };
        let mut unusable = Vec::new();
        for row in bytes.chunks(KEY_ROW_BYTES) {
            let offset = ring.file_end_offset;
            ring.file_end_offset += KEY_ROW_BYTES as u64;
            match StoredKey::decode(row).filter(|key| ring.get(key.key_ref()).is_none()) {
                Some(key) => ring.add_to_index(offset, key),
                None if row.iter().all(|byte| *byte == 0) => ring.free_file_offsets.push(offset),
                None => unusable.push(offset),
            }
        }
        ring.clear_rows(unusable)?;
        Ok(ring)
    }

    fn add_to_index(&mut self, offset: u64, key: StoredKey) {
        self.keys_by_slot.entry(key.record.slot()).or_default().insert(key.key_ref(), (offset, key));
        self.slots_with_new_keys.insert(key.record.slot());
    }

    fn open(&self) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(self.dir.join(KEY_RING_FILE_NAME))
    }

    fn offset_and_key(&self, reference: KeyRef) -> Option<(u64, StoredKey)> {
        self.keys_by_slot.get(&reference.record.slot())?.get(&reference).copied()
    }

    pub(super) fn get(&self, reference: KeyRef) -> Option<StoredKey> {
        self.offset_and_key(reference).map(|(_, key)| key)
    }

    /// Returns the slots that have keys.
    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.keys_by_slot.keys().copied()
    }

    pub(super) fn keys_in_slot(&self, slot: Slot) -> impl Iterator<Item = StoredKey> {
        self.keys_by_slot.get(&slot).into_iter().flat_map(BTreeMap::values).map(|(_, key)| *key)
    }

    /// Returns the keys that the live records of a slot need and this node lacks.
    pub(super) fn missing_keys(&self, records: &CustomerRecords, slot: Slot) -> Vec<KeyRef> {
        let live = records.records_in_slot(slot).filter(|(_, record)| !record.is_erased());
        live.map(|(id, record)| KeyRef::for_record(id, record))
            .filter(|key| self.get(*key).is_none())
            .collect()
    }

    /// Destroys the obsolete keys of these slots, and returns the slots that lack keys.
    ///
    /// An import changes every slot again and again, so records and keys are compared in one pass, without
    /// lookups or hashing.
    pub(super) fn destroy_obsolete_keys(
        &mut self,
        records: &CustomerRecords,
        slots: BTreeSet<Slot>,
    ) -> io::Result<BTreeSet<Slot>> {
        let (mut with_unused_keys, mut incomplete) = (BTreeSet::new(), BTreeSet::new());
        // A rejected payment text has no record, but its ciphertext is in the log.
        let has_erased_payer = |key: &KeyRef| {
            key.record.payment_id_low_bits.is_some()
                && records.last_erasure_version(key.record.customer_id) > 0
        };
        for slot in slots {
            let mut keys = self.keys_by_slot.get(&slot).into_iter().flat_map(BTreeMap::keys).peekable();
            for (id, record) in records.records_in_slot(slot) {
                let mut lacks_key = !record.is_erased();
                while let Some(key) = keys.next_if(|key| key.record <= id) {
                    if !record.is_erased() && *key == KeyRef::for_record(id, record) {
                        lacks_key = false;
                    } else if key.record == id || has_erased_payer(key) {
                        with_unused_keys.insert(slot);
                    }
                }
                incomplete.extend(lacks_key.then_some(slot));
            }
            with_unused_keys.extend(keys.any(has_erased_payer).then_some(slot));
        }
        self.destroy_matching_keys(with_unused_keys, |key| key.is_obsolete(records))?;
        Ok(incomplete)
    }

    pub(super) fn take_changed_slots(&mut self) -> BTreeSet<Slot> {
        std::mem::take(&mut self.slots_with_new_keys)
    }

    /// Stores keys durably. Of two versions of one key, the later is kept.
    pub(super) fn insert(&mut self, mut keys: Vec<StoredKey>) -> io::Result<()> {
        keys.retain(|key| {
            self.get(key.key_ref()).is_none_or(|known| known.first_record_version < key.first_record_version)
        });
        if keys.is_empty() {
            return Ok(());
        }
        let (file, is_new) = (self.open()?, self.file_end_offset == 0);
        for key in keys {
            let known = self.offset_and_key(key.key_ref()).map(|(offset, _)| offset);
            let offset = known.or_else(|| self.free_file_offsets.pop()).unwrap_or(self.file_end_offset);
            file.write_all_at(&key.encode(), offset)?;
            self.file_end_offset = self.file_end_offset.max(offset + KEY_ROW_BYTES as u64);
            self.add_to_index(offset, key);
        }
        file.sync_data()?;
        if is_new {
            for dir in self.dir.ancestors().take(2).filter(|dir| !dir.as_os_str().is_empty()) {
                File::open(dir)?.sync_all()?;
            }
        }
        Ok(())
    }

    /// Destroys the keys in these slots that match a predicate.
    pub(super) fn destroy_matching_keys(
        &mut self,
        slots: impl IntoIterator<Item = Slot>,
        matches: impl Fn(&StoredKey) -> bool,
    ) -> io::Result<()> {
        let mut offsets = Vec::new();
        for slot in slots {
            let Some(keys) = self.keys_by_slot.get_mut(&slot) else { continue };
            offsets.extend(keys.values().filter(|(_, key)| matches(key)).map(|(offset, _)| *offset));
            keys.retain(|_, (_, key)| !matches(key));
            if keys.is_empty() {
                self.keys_by_slot.remove(&slot);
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
    use crate::shard::customer_records::{CustomerRecordsCommand, RecordWrite};

    #[test]
    fn erasure_destroys_the_key_of_a_payment_text_that_was_never_stored() {
        let (mut records, payer) = (CustomerRecords::default(), CustomerRecordId::for_customer_details(1));
        let erasure =
            RecordWrite { id: payer, expected_version: 0, record: EncryptedCustomerRecord::tombstone(7) };
        let command =
            CustomerRecordsCommand { receipt: None, completes_migration: true, writes: vec![erasure] };
        assert!(records.apply(command, 0));
        let [earlier, later] = [7, 8].map(|version| StoredKey {
            record: CustomerRecordId { customer_id: 1, payment_id_low_bits: Some(version) },
            first_record_version: version,
            key: [1; 32],
        });
        let dir = tempfile::tempdir().unwrap();
        let mut ring = KeyRing::load(dir.path()).unwrap();
        ring.insert(vec![earlier, later]).unwrap();
        ring.destroy_obsolete_keys(&records, [payer.slot()].into()).unwrap();
        assert!(ring.get(earlier.key_ref()).is_none());
        assert!(ring.get(later.key_ref()).is_some(), "a text that follows the erasure may be in flight");
    }
}
