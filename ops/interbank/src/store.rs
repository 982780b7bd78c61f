//! The state directory: a key-value store for messages and payments.
//!
//! `journal` holds the data, with [encrypted](crate::cipher) values. Keys are only ids and hashes. `index` maps each
//! key to the location of its latest value, and is rebuilt from the journal unless it is known to be intact. Recent
//! changes are looked up in memory until a background thread has moved them to the index, so memory use does not grow with the number of
//! payments.
//!
//! **Invariants.** The writes of one commit are atomic. Commits become durable, and then visible, in the order of
//! their calls; concurrent ones share a flush. After a failed write, every later commit fails.

mod index;
mod journal;
mod segments;

use crate::cipher::StateCipher;
use crate::error::InterbankError;
use crate::payment::now_ms;
use crate::private_files;
use fen_encryption::Keys;
use journal::{KeyChange, ValueLocation};
use parking_lot::Mutex;
use segments::JournalSegments;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::sync::oneshot;

/// The size at which a frame takes no further commits.
const FRAME_BYTES_MAX: usize = 8 << 20;
const INDEX_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The key under which the index records how much of the journal it covers. No table has the number 0.
const INDEXED_POSITION_KEY: &[u8] = b"\0";
/// The number of values that are copied out of expired segments while commits wait.
const COMPACTION_BATCH_VALUES_MAX: usize = 256;

/// The key in [`StoreTable::Settings`] of the settings that must not change.
pub(crate) const SCHEME_SETTINGS_KEY: &[u8] = b"scheme";

/// A key space. The discriminants are stored on disk.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StoreTable {
    /// Messages by hash.
    Messages = 1,
    /// Payments by id.
    Payments = 2,
    /// The ids of payments that have a timer or are on a work list.
    TrackedPaymentIds = 3,
    /// The transaction id or message id of an incoming payment, followed by a zero and the payment's id.
    TransactionIds = 4,
    /// The hashes of messages that have not been processed.
    Inbox = 5,
    /// The hashes of messages that have not been delivered.
    Outbox = 6,
    /// The ids of posted payments that no statement has listed.
    UnreconciledPaymentIds = 7,
    /// Reconciliation reports by date and statement id.
    Reconciliations = 8,
    /// Messages that were rejected or matched nothing, by time and hash.
    RejectedMessages = 9,
    /// The settings that must not change, and the hashes of payment files by file id.
    Settings = 10,
}

impl StoreTable {
    fn prefixed_key(self, key: &[u8]) -> Vec<u8> {
        [&[self as u8], key].concat()
    }

    pub(crate) fn build_put(self, key: &[u8], value: Vec<u8>) -> StoreWrite {
        StoreWrite { key: self.prefixed_key(key), value: Some(value) }
    }

    pub(crate) fn delete(self, key: &[u8]) -> StoreWrite {
        StoreWrite { key: self.prefixed_key(key), value: None }
    }
}

/// A change of one key.
#[derive(Debug)]
pub(crate) struct StoreWrite {
    key: Vec<u8>,
    value: Option<Vec<u8>>,
}

/// A commit in flight. It proceeds whether or not anybody waits for it.
pub(crate) struct PendingCommit(oneshot::Receiver<()>);

impl PendingCommit {
    pub(crate) async fn wait_until_durable(self) -> Result<(), InterbankError> {
        self.0
            .await
            .map_err(|_| InterbankError::unavailable("state directory", "the journal cannot be written"))
    }
}

type QueuedCommit = (Vec<StoreWrite>, oneshot::Sender<()>);
type KeyChanges = BTreeMap<Vec<u8>, Option<ValueLocation>>;

/// The changes that the index does not have yet.
#[derive(Default)]
struct UnindexedChanges {
    newest_changes: KeyChanges,
    /// The changes that are being moved to the index.
    changes_being_indexed: Arc<KeyChanges>,
    journal_end: u64,
}

struct StoreFiles {
    journal: JournalSegments,
    cipher: Arc<StateCipher>,
    /// The end of the journal. It is locked from an append until the changes are in `unindexed_changes`.
    journal_end: Mutex<u64>,
    index: sled::Db,
    /// The end of the part of the journal that the index covers. It is locked while the index changes.
    indexed_journal_end: Mutex<u64>,
    unindexed_changes: Mutex<UnindexedChanges>,
    first_write_error: OnceLock<String>,
}

/// An open state directory. See the module documentation.
pub(crate) struct PaymentStore {
    files: Arc<StoreFiles>,
    /// The queue of commits, and a channel whose closing stops the index thread.
    commit_and_stop_senders: Option<(mpsc::Sender<QueuedCommit>, mpsc::Sender<()>)>,
    threads: Vec<JoinHandle<()>>,
    _lock: File,
}

fn open_file(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
}

impl PaymentStore {
    /// Opens the directory, or returns `None` while another instance holds it.
    pub(crate) fn open(directory: &Path, keys: Option<&Keys>) -> io::Result<Option<Self>> {
        fs::create_dir_all(directory)?;
        let lock = open_file(&directory.join("lock"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        private_files::restrict_directory(directory, |entry| {
            ["lock", "key", "journal", "index", "screening"].iter().any(|name| entry.ends_with(name))
        })?;
        let journal = directory.join("journal");
        let cipher = Arc::new(StateCipher::open(directory, keys, !journal.try_exists()?)?);
        fs::create_dir_all(&journal)?;
        let journal = JournalSegments::open(journal, now_ms())?;
        File::open(directory)?.sync_all()?;
        let index = index::open(&directory.join("index"))?;
        let indexed_journal_end =
            index.get(INDEXED_POSITION_KEY)?.and_then(|bytes| <[u8; 8]>::try_from(&*bytes).ok());
        let journal_end =
            journal.replay(indexed_journal_end.map_or(0, u64::from_le_bytes), &mut |changes| {
                changes.iter().try_for_each(|(key, location)| write_index_entry(&index, key, *location))
            })?;
        let unindexed_changes = Mutex::new(UnindexedChanges { journal_end, ..UnindexedChanges::default() });
        let (journal_end, indexed_journal_end) = (Mutex::new(journal_end), Mutex::new(0));
        let files = Arc::new(StoreFiles {
            journal,
            cipher,
            journal_end,
            index,
            indexed_journal_end,
            unindexed_changes,
            first_write_error: OnceLock::new(),
        });
        let ((queue, commits), (running, stopped)) = (mpsc::channel(), mpsc::channel());
        let (writer, indexer) = (files.clone(), files.clone());
        let threads = vec![
            thread::Builder::new().spawn(move || writer.record_failure(writer.write(&commits)))?,
            thread::Builder::new().spawn(move || indexer.record_failure(indexer.maintain_index(&stopped)))?,
        ];
        Ok(Some(Self { files, commit_and_stop_senders: Some((queue, running)), threads, _lock: lock }))
    }

    /// Queues an atomic set of writes.
    pub(crate) fn commit(&self, writes: Vec<StoreWrite>) -> PendingCommit {
        let (done, pending) = oneshot::channel();
        if let Some((queue, _)) = &self.commit_and_stop_senders {
            // If the writer has stopped, `done` is dropped, which fails the commit.
            let _stopped = queue.send((writes, done));
        }
        PendingCommit(pending)
    }

    /// Closes the index of the store in `directory` before the process exits. It blocks all later updates of the index.
    pub(crate) fn close_index(&self, directory: &Path) -> io::Result<()> {
        std::mem::forget(self.files.indexed_journal_end.lock());
        index::close(&self.files.index, &directory.join("index"))
    }

    /// Returns the error that stopped the store, if any.
    pub(crate) fn fatal_error(&self) -> Option<&str> {
        self.files.first_write_error.get().map(String::as_str)
    }

    pub(crate) fn get(&self, table: StoreTable, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let key = table.prefixed_key(key);
        let record = self.files.find_value_location(&key)?.map(|location| self.files.journal.read(location));
        record.map(|record| self.files.cipher.decrypt(&key, record?)).transpose()
    }

    /// Returns up to `limit` keys in order, beginning at `from`, that start with `prefix`.
    pub(crate) fn scan_keys(
        &self,
        table: StoreTable,
        prefix: &[u8],
        from: &[u8],
        limit: usize,
    ) -> io::Result<Vec<Vec<u8>>> {
        let (prefix, from) = (table.prefixed_key(prefix), table.prefixed_key(from.max(prefix)));
        let mut is_present = BTreeMap::new();
        {
            let recent = self.files.unindexed_changes.lock();
            for changes in [&*recent.changes_being_indexed, &recent.newest_changes] {
                let range = changes.range(from.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
                is_present.extend(range.map(|(key, location)| (key.clone(), location.is_some())));
            }
        }
        for key in self.files.index.range(from..).keys().take(limit.saturating_add(is_present.len())) {
            let key = key?;
            if !key.starts_with(&prefix) {
                break;
            }
            is_present.entry(key.to_vec()).or_insert(true);
        }
        let keys = is_present.into_iter().filter(|(_, is_present)| *is_present);
        Ok(keys.take(limit).map(|(key, _)| key[1..].to_vec()).collect())
    }

    pub(crate) fn all_keys(&self, table: StoreTable) -> io::Result<Vec<Vec<u8>>> {
        self.scan_keys(table, b"", b"", usize::MAX)
    }

    /// Returns the time at which the journal begins: its creation, or the end of the part that retention has deleted.
    pub(crate) fn journal_start_ms(&self) -> i64 {
        self.files.journal.oldest_created_ms()
    }

    /// Returns the directory's data key, for files other than the journal.
    pub(crate) fn cipher(&self) -> Arc<StateCipher> {
        self.files.cipher.clone()
    }

    /// Returns the end of the part of the journal that was written before `before_ms` and can be deleted, if any.
    pub(crate) fn expired_journal_end(&self, before_ms: i64, now_ms: i64) -> io::Result<Option<u64>> {
        // The empty append starts a new segment if the last one is old. Otherwise an idle service's last segment would
        // never expire.
        self.files.append(&mut self.files.journal_end.lock(), &[], now_ms)?;
        Ok(self.files.journal.expired_segments_end(before_ms))
    }

    /// Deletes the values before an [`Self::expired_journal_end`], except those with the `needed` keys. It blocks.
    pub(crate) fn delete_expired_values(
        &self,
        expired_end: u64,
        needed: &[(StoreTable, Vec<u8>)],
    ) -> io::Result<()> {
        let files = &*self.files;
        for keys in needed.chunks(COMPACTION_BATCH_VALUES_MAX) {
            let (mut end, mut entries) = (files.journal_end.lock(), Vec::new());
            for key in keys.iter().map(|(table, key)| table.prefixed_key(key)) {
                if let Some(old) =
                    files.find_value_location(&key)?.filter(|location| location.position < expired_end)
                {
                    journal::encode(&mut entries, &key, Some(&files.journal.read(old)?))?;
                }
            }
            files.append(&mut end, &entries, now_ms())?;
        }
        files.update_index()?;
        let mut forget = |changes: Vec<KeyChange>| {
            let _index = files.indexed_journal_end.lock();
            for (key, _) in changes {
                if files.indexed_location(&key)?.is_some_and(|location| location.position < expired_end) {
                    files.index.remove(key)?;
                }
            }
            Ok(())
        };
        while files.journal.delete_oldest_segment(&mut forget, &|| Ok(files.index.flush().map(drop)?))?
            < expired_end
        {}
        Ok(())
    }
}

impl Drop for PaymentStore {
    fn drop(&mut self) {
        self.commit_and_stop_senders = None;
        for thread in self.threads.drain(..) {
            let _panicked = thread.join();
        }
    }
}

fn write_index_entry(index: &sled::Db, key: &[u8], location: Option<ValueLocation>) -> io::Result<()> {
    match location {
        Some(location) => index.insert(key, &location.to_bytes()[..])?,
        None => index.remove(key)?,
    };
    Ok(())
}

impl StoreFiles {
    fn record_failure(&self, result: io::Result<()>) {
        if let Err(error) = result {
            self.first_write_error.get_or_init(|| error.to_string());
        }
    }

    fn check_not_failed(&self) -> io::Result<()> {
        self.first_write_error.get().map_or(Ok(()), |failure| Err(io::Error::other(failure.clone())))
    }

    fn indexed_location(&self, key: &[u8]) -> io::Result<Option<ValueLocation>> {
        Ok(self.index.get(key)?.and_then(|bytes| ValueLocation::from_bytes(&bytes)))
    }

    fn find_value_location(&self, key: &[u8]) -> io::Result<Option<ValueLocation>> {
        let recent = {
            let recent = self.unindexed_changes.lock();
            recent.newest_changes.get(key).or_else(|| recent.changes_being_indexed.get(key)).copied()
        };
        recent.map_or_else(|| self.indexed_location(key), Ok)
    }

    /// Makes entries durable, and then visible. An error puts the store in its failed state.
    fn append(&self, end: &mut u64, entries: &[u8], now_ms: i64) -> io::Result<()> {
        self.check_not_failed()?;
        let changes = self.journal.writable_segment(*end, now_ms).and_then(|segment| {
            if entries.is_empty() { Ok(Vec::new()) } else { journal::append(&segment, end, entries) }
        });
        let changes = changes.inspect_err(|error| drop(self.first_write_error.set(error.to_string())))?;
        let mut recent = self.unindexed_changes.lock();
        recent.newest_changes.extend(changes);
        recent.journal_end = *end;
        Ok(())
    }

    /// Appends the queued commits until the queue closes or a write fails.
    fn write(&self, commits: &mpsc::Receiver<QueuedCommit>) -> io::Result<()> {
        let mut entries = Vec::new();
        while let Ok(first) = commits.recv() {
            let mut waiting = Vec::new();
            entries.clear();
            for (writes, done) in std::iter::once(first).chain(commits.try_iter()) {
                for StoreWrite { key, value } in writes {
                    let record = value.map(|value| self.cipher.encrypt(&key, &value)).transpose()?;
                    journal::encode(&mut entries, &key, record.as_deref())?;
                }
                waiting.push(done);
                if entries.len() >= FRAME_BYTES_MAX {
                    break;
                }
            }
            self.append(&mut self.journal_end.lock(), &entries, now_ms())?;
            for done in waiting {
                let _nobody_waits = done.send(());
            }
        }
        Ok(())
    }

    fn maintain_index(&self, stopped: &mpsc::Receiver<()>) -> io::Result<()> {
        while stopped.recv_timeout(INDEX_UPDATE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            self.update_index()?;
        }
        Ok(())
    }

    /// Moves the recent changes to the index. An error puts the store in its failed state.
    fn update_index(&self) -> io::Result<()> {
        let mut indexed = self.indexed_journal_end.lock();
        self.check_not_failed()?;
        let (moving, end) = {
            let mut recent = self.unindexed_changes.lock();
            if recent.journal_end == *indexed {
                return Ok(());
            }
            recent.changes_being_indexed = Arc::new(std::mem::take(&mut recent.newest_changes));
            (recent.changes_being_indexed.clone(), recent.journal_end)
        };
        let write = || -> io::Result<()> {
            moving.iter().try_for_each(|(key, location)| write_index_entry(&self.index, key, *location))?;
            self.index.insert(INDEXED_POSITION_KEY, &end.to_le_bytes()[..])?;
            Ok(self.index.flush().map(drop)?)
        };
        write().inspect_err(|error| drop(self.first_write_error.set(error.to_string())))?;
        self.unindexed_changes.lock().changes_being_indexed = Arc::default();
        *indexed = end;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes three commits, and returns the journal and its length after the second.
    async fn sample_three_commit_journal() -> (Vec<u8>, usize) {
        let directory = tempfile::tempdir().unwrap();
        let store = PaymentStore::open(directory.path(), None).unwrap().unwrap();
        let mut segments = fs::read_dir(directory.path().join("journal")).unwrap();
        let (table, journal) = (StoreTable::Inbox, segments.next().unwrap().unwrap().path());
        store.commit(vec![table.build_put(b"a", b"1".to_vec())]).wait_until_durable().await.unwrap();
        store.commit(vec![table.build_put(b"b", b"2".to_vec())]).wait_until_durable().await.unwrap();
        let second = fs::read(&journal).unwrap().len();
        store
            .commit(vec![table.delete(b"a"), table.build_put(b"c", b"3".to_vec())])
            .wait_until_durable()
            .await
            .unwrap();
        assert_eq!(store.all_keys(table).unwrap(), [b"b", b"c"]);
        assert!(PaymentStore::open(directory.path(), None).unwrap().is_none(), "a second instance must wait");
        (fs::read(&journal).unwrap(), second)
    }

    fn keys_after_restart(journal: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let directory = tempfile::tempdir().unwrap();
        StateCipher::open(directory.path(), None, true).unwrap();
        fs::create_dir(directory.path().join("journal")).unwrap();
        fs::write(directory.path().join("journal/00000000000000000000-0"), journal).unwrap();
        PaymentStore::open(directory.path(), None)?.unwrap().all_keys(StoreTable::Inbox)
    }

    #[tokio::test]
    async fn torn_commit_is_dropped_as_a_whole() {
        let (journal, second) = sample_three_commit_journal().await;
        assert_eq!(keys_after_restart(&journal).unwrap(), [b"b", b"c"]);
        for length in [second, second + 7, second + 29, journal.len() - 1] {
            assert_eq!(keys_after_restart(&journal[..length]).unwrap(), [b"a", b"b"], "cut at {length}");
        }
    }

    #[tokio::test]
    async fn index_is_rebuilt_from_all_segments_and_a_missing_one_is_reported() {
        let (directory, table) = (tempfile::tempdir().unwrap(), StoreTable::Inbox);
        let open = || PaymentStore::open(directory.path(), None).map(Option::unwrap);
        let store = open().unwrap();
        for day in 1..=3_u8 {
            store.commit(vec![table.build_put(&[day], vec![day])]).wait_until_durable().await.unwrap();
            store.expired_journal_end(0, now_ms() + i64::from(day) * 100_000_000).unwrap();
        }
        drop(store);
        fs::remove_dir_all(directory.path().join("index")).unwrap();
        let store = open().unwrap();
        assert_eq!([1, 2, 3].map(|day| store.get(table, &[day]).unwrap().unwrap()), [[1], [2], [3]]);
        drop(store);
        let segments = fs::read_dir(directory.path().join("journal")).unwrap();
        let mut segments: Vec<_> = segments.map(|entry| entry.unwrap().path()).collect();
        segments.sort();
        fs::remove_file(&segments[1]).unwrap();
        assert_eq!(open().err().unwrap().kind(), io::ErrorKind::InvalidData);
    }

    #[tokio::test]
    async fn index_that_was_open_at_a_power_failure_is_not_trusted() {
        let (directory, table) = (tempfile::tempdir().unwrap(), StoreTable::Inbox);
        let open = || PaymentStore::open(directory.path(), None).unwrap().unwrap();
        let store = open();
        store.commit(vec![table.build_put(b"a", b"1".to_vec())]).wait_until_durable().await.unwrap();
        store.files.update_index().unwrap();
        // The indexed position reached the disk, and the key that it covers did not.
        store.files.index.remove(table.prefixed_key(b"a")).unwrap();
        store.files.index.flush().unwrap();
        drop(store);
        fs::write(directory.path().join("index/mark"), "an earlier boot").unwrap();
        assert_eq!(open().get(table, b"a").unwrap().unwrap(), b"1");
    }

    #[tokio::test]
    async fn corruption_before_the_last_commit_is_reported() {
        let (mut journal, second) = sample_three_commit_journal().await;
        journal[second - 1] ^= 1;
        assert_eq!(keys_after_restart(&journal).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
