//! Entries of one kind in a folder: read, found, changed and compared with those of other nodes.
//!
//! What lies in the files is [`EntryTable`]'s matter, and who has which name [`NameIndex`]'s: both are read at the first question.
//! **Limits.** Memory is some 80 bytes a customer, names included.

use crate::details::{CustomerDetails, DetailField};
use crate::entry_table::EntryTable;
use crate::names::{NameIndex, NameQuery};
use crate::sealed::{EntryKind, SealedEntry};
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::PathBuf;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

/// See the module.
pub(crate) struct EntryStore {
    kind: EntryKind,
    dir: PathBuf,
    /// Read at the first question.
    table: RwLock<Option<EntryTable>>,
    /// Made by the first search. Locked after the table.
    names: RwLock<Option<NameIndex>>,
    /// Tells versions of two nodes apart.
    node: u8,
}

impl EntryStore {
    /// The entries in a folder, there or not yet; `node` is 0 beside a ledger of one machine.
    pub(crate) fn new(kind: EntryKind, dir: PathBuf, node: u64) -> Self {
        let node = u8::try_from(node & 0xff).unwrap_or(0);
        Self { kind, dir, table: RwLock::default(), names: RwLock::default(), node }
    }

    fn with_table<T>(&self, operation: impl FnOnce(&EntryTable) -> io::Result<T>) -> io::Result<T> {
        let is_loaded = |table: &RwLockReadGuard<'_, Option<EntryTable>>| table.is_some();
        let mut table = self.table.read().unwrap_or_else(PoisonError::into_inner);
        if !is_loaded(&table) {
            drop(table);
            let mut write_guard = self.table.write().unwrap_or_else(PoisonError::into_inner);
            if write_guard.is_none() {
                *write_guard = Some(EntryTable::load(&self.dir)?);
            }
            drop(write_guard);
            table = self.table.read().unwrap_or_else(PoisonError::into_inner);
        }
        operation(table.as_ref().ok_or_else(|| io::Error::other("the customer file is not read"))?)
    }

    /// What an entry says; `None` where there is none, or none any more.
    ///
    /// # Errors
    /// It cannot be read; so with all that follow.
    pub(crate) fn read(&self, number: u64) -> io::Result<Option<CustomerDetails>> {
        let encrypted_entries = self.with_table(|table| table.encrypted_entry(self.kind, number))?;
        encrypted_entries.filter(|encrypted_entries| !encrypted_entries.is_erased()).map(SealedEntry::open).transpose()
    }

    /// The entries with these words in their names, or with this identity or telephone number, at most so many.
    pub(crate) fn find(&self, text: &str, limit: usize) -> io::Result<Vec<(u64, CustomerDetails)>> {
        let Some(query) = NameQuery::parse(text) else { return Ok(Vec::new()) };
        self.with_table(|table| {
            let mut names = self.names.read().unwrap_or_else(PoisonError::into_inner);
            if names.is_none() {
                drop(names);
                let mut write_guard = self.names.write().unwrap_or_else(PoisonError::into_inner);
                if write_guard.is_none() {
                    *write_guard = Some(table.all_names(self.kind)?);
                }
                drop(write_guard);
                names = self.names.read().unwrap_or_else(PoisonError::into_inner);
            }
            let rows = names.as_ref().map(|names| names.find(&query, limit)).unwrap_or_default();
            let candidates = rows.iter().filter_map(|row| table.rows.get(usize::try_from(*row).ok()?));
            let mut found = Vec::new();
            for (number, _) in candidates {
                let details = table.encrypted_entry(self.kind, *number)?.map(SealedEntry::open).transpose()?;
                // Two numbers may have one hash.
                found
                    .extend(details.filter(|details| query.matches(details)).map(|details| (*number, details)));
            }
            Ok(found)
        })
    }

    /// A version behind the one that is known; `now` is in microseconds since 1970.
    fn next_version(&self, existing: Option<&SealedEntry>, now: u64) -> u64 {
        (now << 8 | u64::from(self.node)).max(existing.map_or(0, |existing| existing.version + 1))
    }

    /// Entries as changes make them, to be put here and on other nodes.
    pub(crate) fn prepare_updates(
        &self,
        changes: BTreeMap<u64, CustomerDetails>,
        now: u64,
    ) -> io::Result<Vec<SealedEntry>> {
        self.with_table(|table| {
            let encrypted_entries = changes.into_iter().map(|(number, changes)| {
                let existing = table.encrypted_entry(self.kind, number)?;
                let version = self.next_version(existing.as_ref(), now);
                // What was erased gets another key.
                let key = existing.as_ref().filter(|existing| !existing.is_erased()).map(|existing| existing.key);
                let mut details = existing.map(SealedEntry::open).transpose()?.unwrap_or_default();
                details.apply(&changes);
                if number == 0 || details.get(DetailField::Name).is_empty() {
                    let message = format!("name: customer {number} has none");
                    return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
                }
                SealedEntry::seal((self.kind, number), version, key, &details)
            });
            encrypted_entries.collect()
        })
    }

    /// An entry as it is once it is erased; `None` where there is none.
    pub(crate) fn prepare_erasure(&self, number: u64, now: u64) -> io::Result<Option<SealedEntry>> {
        let existing = self.with_table(|table| table.encrypted_entry(self.kind, number))?;
        let existing = existing.filter(|existing| !existing.is_erased());
        Ok(existing.map(|existing| SealedEntry::erased((self.kind, number), self.next_version(Some(&existing), now))))
    }

    /// Takes what is newer than what is here; how many that were.
    pub(crate) fn put(&self, customers: Vec<SealedEntry>) -> io::Result<usize> {
        if customers.is_empty() {
            // Every question comes by here: none waits for those who write.
            return Ok(0);
        }
        // It is read by then.
        self.with_table(|_| Ok(()))?;
        let mut guard = self.table.write().unwrap_or_else(PoisonError::into_inner);
        let table = guard.as_mut().ok_or_else(|| io::Error::other("the customer file is not read"))?;
        let is_newer = |customer: &SealedEntry| {
            table.row_of(customer.number).is_none_or(|row| table.rows[row].1 < customer.version)
        };
        let customers: Vec<SealedEntry> = customers.into_iter().filter(is_newer).collect();
        if customers.is_empty() {
            return Ok(0);
        }
        table.create(&self.dir)?;
        let changed_rows = match table.write(&customers) {
            Ok(changed_rows) => changed_rows,
            Err(error) => {
                // What the files have now is read anew.
                *guard = None;
                *self.names.write().unwrap_or_else(PoisonError::into_inner) = None;
                return Err(error);
            }
        };
        if let Some(names) = self.names.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            let mut stale_rows: Vec<u32> = changed_rows.clone();
            stale_rows.sort_unstable();
            names.remove(&stale_rows);
            let latest: HashMap<u32, &SealedEntry> = changed_rows.iter().copied().zip(&customers).collect();
            for (row, customer) in latest {
                if !customer.is_erased() {
                    names.add(row, &customer.clone().open()?);
                }
            }
        }
        Ok(customers.len())
    }

    /// What this file has, as one number for each bucket: equal where two have the same.
    pub(crate) fn digests(&self) -> io::Result<Vec<u64>> {
        self.with_table(|table| Ok(table.digests.clone()))
    }

    /// The entries of a bucket, each with its version.
    pub(crate) fn versions(&self, bucket: usize) -> io::Result<Vec<(u64, u64)>> {
        self.with_table(|table| Ok(table.versions(bucket)))
    }

    /// Entries as they lie here, for another node or a copy.
    pub(crate) fn encrypted_entries(&self, numbers: &[u64]) -> io::Result<Vec<SealedEntry>> {
        self.with_table(|table| {
            numbers.iter().filter_map(|number| table.encrypted_entry(self.kind, *number).transpose()).collect()
        })
    }
}
