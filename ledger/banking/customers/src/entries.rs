//! A directory of entries of one kind, with operations to read, search and update them.
//!
//! [`EntryFileIndex`] manages the files and [`NameIndex`] maps names to entries. Both are loaded on first use.
//! **Limits.** Memory use is about 80 bytes per customer, including names.

use crate::details::{CustomerDetails, DetailField};
use crate::entry_table::EntryFileIndex;
use crate::names::{NameIndex, NameQuery};
use crate::sealed::{EntryKind, SealedEntry};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::path::PathBuf;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

/// The entries of one kind. See the module documentation.
pub(crate) struct EncryptedEntryStore {
    kind: EntryKind,
    dir: PathBuf,
    /// Loaded on the first request.
    file_index: RwLock<Option<EntryFileIndex>>,
    /// Built by the first search. Lock order: after `file_index`.
    name_index: RwLock<Option<NameIndex>>,
    /// Distinguishes versions created by different nodes.
    node_id: u8,
}

impl EncryptedEntryStore {
    /// Creates a store for a directory, which need not exist yet. `node_id` is 0 for a single-machine ledger.
    pub(crate) fn new(kind: EntryKind, dir: PathBuf, node_id: u64) -> Self {
        let node_id = u8::try_from(node_id & 0xff).unwrap_or(0);
        Self { kind, dir, file_index: RwLock::default(), name_index: RwLock::default(), node_id }
    }

    fn with_loaded_table<T>(
        &self,
        operation: impl FnOnce(&EntryFileIndex) -> io::Result<T>,
    ) -> io::Result<T> {
        let is_loaded = |table: &RwLockReadGuard<'_, Option<EntryFileIndex>>| table.is_some();
        let mut table = self.file_index.read().unwrap_or_else(PoisonError::into_inner);
        if !is_loaded(&table) {
            drop(table);
            let mut write_guard = self.file_index.write().unwrap_or_else(PoisonError::into_inner);
            if write_guard.is_none() {
                *write_guard = Some(EntryFileIndex::load(&self.dir)?);
            }
            drop(write_guard);
            table = self.file_index.read().unwrap_or_else(PoisonError::into_inner);
        }
        operation(table.as_ref().ok_or_else(|| io::Error::other("the customer file is not loaded"))?)
    }

    /// Returns the details of an entry, or `None` if it does not exist or was erased.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read. The same applies to the methods below.
    pub(crate) fn read(&self, number: u64) -> io::Result<Option<CustomerDetails>> {
        let encrypted = self.with_loaded_table(|table| table.encrypted_entry(self.kind, number))?;
        encrypted.filter(|encrypted| !encrypted.is_erased()).map(SealedEntry::open).transpose()
    }

    /// Checks that every entry can be decrypted.
    pub(crate) fn verify(&self) -> io::Result<()> {
        self.with_loaded_table(|table| {
            let has_records = self.dir.join("records").metadata().is_ok_and(|records| records.len() > 0);
            let keys = self.dir.join("keys");
            if table.corrupt_row_count > 0 || has_records && !keys.exists() {
                return Err(io::Error::other(format!("{} is missing or corrupt", keys.display())));
            }
            let mut numbers =
                table.entry_versions.iter().map(|(number, _)| *number).filter(|number| *number != 0);
            numbers.try_for_each(|number| {
                table.encrypted_entry(self.kind, number)?.map(SealedEntry::open).transpose().map(drop)
            })
        })
    }

    /// Returns a limited number of entries whose names contain the words of `text`, or whose identity or
    /// telephone number equals it.
    pub(crate) fn find_matching_entries(
        &self,
        text: &str,
        limit: usize,
    ) -> io::Result<Vec<(u64, CustomerDetails)>> {
        let Some(query) = NameQuery::parse(text) else { return Ok(Vec::new()) };
        self.with_loaded_table(|table| {
            let mut names = self.name_index.read().unwrap_or_else(PoisonError::into_inner);
            if names.is_none() {
                drop(names);
                let mut write_guard = self.name_index.write().unwrap_or_else(PoisonError::into_inner);
                if write_guard.is_none() {
                    *write_guard = Some(table.index_all_names(self.kind)?);
                }
                drop(write_guard);
                names = self.name_index.read().unwrap_or_else(PoisonError::into_inner);
            }
            let rows = names.as_ref().map_or_default(|names| names.find(&query, limit));
            let candidates =
                rows.iter().filter_map(|row| table.entry_versions.get(usize::try_from(*row).ok()?));
            let mut found = Vec::new();
            for (number, _) in candidates {
                let details =
                    table.encrypted_entry(self.kind, *number)?.map(SealedEntry::open).transpose()?;
                // Two numbers can have the same hash.
                found.extend(
                    details
                        .filter(|details| query.matches(*number, details))
                        .map(|details| (*number, details)),
                );
            }
            Ok(found)
        })
    }

    /// Returns a version greater than that of the existing entry. `now` is in microseconds since the Unix
    /// epoch.
    fn next_version(&self, existing: Option<&SealedEntry>, now: u64) -> u64 {
        (now << 8 | u64::from(self.node_id)).max(existing.map_or(0, |existing| existing.version + 1))
    }

    /// Returns the entries that result from `changes`, to be stored here and on other nodes.
    pub(crate) fn prepare_updates(
        &self,
        changes: BTreeMap<u64, CustomerDetails>,
        now: u64,
    ) -> io::Result<Vec<SealedEntry>> {
        self.with_loaded_table(|table| {
            let encrypted_entries = changes.into_iter().map(|(number, changes)| {
                let existing = table.encrypted_entry(self.kind, number)?;
                let version = self.next_version(existing.as_ref(), now);
                // An entry that was erased gets a new key.
                let key =
                    existing.as_ref().filter(|existing| !existing.is_erased()).map(|existing| existing.key);
                let current = existing.map(SealedEntry::open).transpose()?;
                let mut details = current.clone().unwrap_or_default();
                details.apply(&changes);
                if number == 0 || details.get(DetailField::Name).is_empty() {
                    let message = format!("name: customer {number} has no name");
                    return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
                }
                // A node's copy may be stale, so there even an unchanged entry needs a later version.
                if self.node_id == 0 && current.as_ref() == Some(&details) {
                    return Ok(None);
                }
                SealedEntry::seal((self.kind, number), version, key, &details).map(Some)
            });
            encrypted_entries.filter_map(Result::transpose).collect()
        })
    }

    /// Returns the tombstone that erases an entry, or `None` if the entry does not exist.
    pub(crate) fn prepare_erasure(&self, number: u64, now: u64) -> io::Result<Option<SealedEntry>> {
        let existing = self.with_loaded_table(|table| table.encrypted_entry(self.kind, number))?;
        let existing = existing.filter(|existing| !existing.is_erased());
        Ok(existing.map(|existing| {
            SealedEntry::tombstone((self.kind, number), self.next_version(Some(&existing), now))
        }))
    }

    /// Stores the entries that are newer than the local ones and returns their count.
    pub(crate) fn store_if_newer(&self, customers: Vec<SealedEntry>) -> io::Result<usize> {
        if customers.is_empty() {
            // Every request passes through here, so return early instead of waiting for writers.
            return Ok(0);
        }
        // Ensure that the table is loaded.
        self.with_loaded_table(|_| Ok(()))?;
        let mut guard = self.file_index.write().unwrap_or_else(PoisonError::into_inner);
        let table = guard.as_mut().ok_or_else(|| io::Error::other("the customer file is not loaded"))?;
        let is_newer = |customer: &SealedEntry| {
            table
                .row_of_customer(customer.subject_id)
                .is_none_or(|row| table.entry_versions[row].1 < customer.version)
        };
        let customers: Vec<SealedEntry> = customers.into_iter().filter(is_newer).collect();
        if customers.is_empty() {
            return Ok(0);
        }
        table.create(&self.dir)?;
        let changed_rows = match table.write(&customers) {
            Ok(changed_rows) => changed_rows,
            Err(error) => {
                // Force a reload of whatever the files now contain.
                *guard = None;
                *self.name_index.write().unwrap_or_else(PoisonError::into_inner) = None;
                return Err(error);
            }
        };
        if let Some(names) = self.name_index.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            let mut stale_rows: Vec<u32> = changed_rows.clone();
            stale_rows.sort_unstable();
            names.remove(&stale_rows);
            let latest: HashMap<u32, &SealedEntry> = changed_rows.iter().copied().zip(&customers).collect();
            for (row, customer) in latest {
                if !customer.is_erased() {
                    names.add(row, customer.subject_id, &customer.clone().open()?);
                }
            }
        }
        Ok(customers.len())
    }

    /// Returns the number and version of each entry.
    pub(crate) fn versions(&self) -> io::Result<BTreeSet<(u64, u64)>> {
        self.with_loaded_table(|table| Ok(table.entry_versions.iter().copied().collect()))
    }

    /// Returns the entries of a bucket, including tombstones.
    pub(crate) fn bucket_entries(&self, bucket: usize) -> io::Result<Vec<SealedEntry>> {
        self.encrypted_entries(&self.with_loaded_table(|table| Ok(table.numbers_in_bucket(bucket)))?)
    }

    /// Returns entries in their stored, encrypted form, for another node or a backup.
    pub(crate) fn encrypted_entries(&self, numbers: &[u64]) -> io::Result<Vec<SealedEntry>> {
        self.with_loaded_table(|table| {
            numbers
                .iter()
                .filter_map(|number| table.encrypted_entry(self.kind, *number).transpose())
                .collect()
        })
    }
}
