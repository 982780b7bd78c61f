//! The state directory: a key-value store for messages, payments and screening cases, on the disk of `fen-store`.
//!
//! `journal` holds the data, with [encrypted](cipher) values. Keys are only ids and hashes. `index` maps each key to the
//! location of its latest value, so memory use does not grow with the number of payments. It is never the only copy, and
//! nothing waits for it to be durable: it names the end of the frames that it has, and a start adds the later ones.
//!
//! **Invariants.** The writes of one commit are atomic. Queued commits become durable, and then visible, in the order of
//! their calls; concurrent ones share a sync. After a failed write, every later commit fails.

mod backup;
mod cipher;
mod index;
mod journal;

pub(crate) use backup::back_up;

use crate::error::{InterbankError, Unavailable};
use crate::payment::now_ms;
use crate::private_files;
use cipher::StateCipher;
use fen_encryption::Keys;
use fen_store::disk::{OpenError, RealDisk};
use journal::{Journal, KeyChange, position_of};
use parking_lot::Mutex;
use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread::{self, JoinHandle};
use tokio::sync::oneshot;

/// The size at which a frame takes no further commits.
const FRAME_BYTES_MAX: usize = 8 << 20;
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
    /// The events of screening cases, by their number.
    CaseEvents = 11,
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
        self.0.await.map_err(|_| Unavailable::JournalFailed.into())
    }
}

type QueuedCommit = (Vec<StoreWrite>, oneshot::Sender<()>);

struct StoreFiles {
    journal: Journal,
    cipher: StateCipher,
    /// The end of the journal. It is locked while the journal or the index changes.
    journal_end: Mutex<u64>,
    index: sled::Db,
    first_write_error: OnceLock<String>,
}

/// An open state directory. See the module documentation.
pub(crate) struct PaymentStore {
    files: Arc<StoreFiles>,
    /// The queue of commits, and the thread that writes them.
    writer: Option<(mpsc::Sender<QueuedCommit>, JoinHandle<()>)>,
    _lock: File,
}

/// Adds the changes of the frame that ends at `end` to the index, all at once.
fn index_frame(index: &sled::Db, changes: Vec<KeyChange>, end: u64) -> io::Result<()> {
    let mut batch = sled::Batch::default();
    for (key, location) in changes {
        match location {
            Some(location) => batch.insert(key, &location[..]),
            None => batch.remove(key),
        }
    }
    batch.insert(INDEXED_POSITION_KEY, &end.to_le_bytes()[..]);
    Ok(index.apply_batch(batch)?)
}

impl PaymentStore {
    /// Opens the directory, or returns `None` while another instance holds it.
    pub(crate) fn open(directory: &Path, keys: Option<&Keys>) -> io::Result<Option<Self>> {
        let disk = match RealDisk::open(directory) {
            Err(OpenError::Locked { .. }) => return Ok(None),
            opened => Arc::new(opened.map_err(io::Error::other)?),
        };
        // An instance of release 0.4.0 holds only this lock.
        let lock = File::create(directory.join("lock"))?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => return Ok(None),
            locked => locked?,
        }
        private_files::restrict_directory(directory)?;
        let cipher = StateCipher::open(&*disk, keys, !directory.join(journal::DIRECTORY).try_exists()?)?;
        let index = index::open(&directory.join("index"))?;
        let indexed = index.get(INDEXED_POSITION_KEY)?.map_or(0, |bytes| position_of(&bytes));
        let (journal, end) =
            Journal::open(disk, indexed, now_ms(), &mut |changes, end| index_frame(&index, changes, end))?;
        let (journal_end, first_write_error) = (Mutex::new(end), OnceLock::new());
        let files = Arc::new(StoreFiles { journal, cipher, journal_end, index, first_write_error });
        let ((queue, commits), writer) = (mpsc::channel(), files.clone());
        let thread =
            thread::Builder::new().spawn(move || drop(writer.record_failure(writer.write(&commits))))?;
        Ok(Some(Self { files, writer: Some((queue, thread)), _lock: lock }))
    }

    /// Queues an atomic set of writes.
    pub(crate) fn commit(&self, writes: Vec<StoreWrite>) -> PendingCommit {
        let (done, pending) = oneshot::channel();
        // If the writer has stopped, `done` is dropped, which fails the commit.
        let _stopped = self.writer.as_ref().map(|(queue, _)| queue.send((writes, done)));
        PendingCommit(pending)
    }

    /// Makes an atomic set of writes durable, ahead of the queue. It blocks.
    pub(crate) fn commit_blocking(&self, writes: Vec<StoreWrite>) -> io::Result<()> {
        let mut entries = Vec::new();
        self.files.encode(&mut entries, writes)?;
        self.files.append(&mut self.files.journal_end.lock(), &entries, now_ms())
    }

    /// Closes the index of the store in `directory` before the process exits. It blocks all later commits.
    pub(crate) fn close_index(&self, directory: &Path) -> io::Result<()> {
        std::mem::forget(self.files.journal_end.lock());
        index::close(&self.files.index, &directory.join("index"))
    }

    /// Returns the error that stopped the store, if any.
    pub(crate) fn check_not_failed(&self) -> io::Result<()> {
        self.files.check_not_failed()
    }

    pub(crate) fn get(&self, table: StoreTable, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let key = table.prefixed_key(key);
        let location = self.files.index.get(&key)?.filter(|location| self.files.is_retained(location));
        location.map(|location| self.decrypt(&key, self.files.journal.read(&location)?)).transpose()
    }

    /// Decrypts a record that was stored under `name`.
    pub(crate) fn decrypt(&self, name: &[u8], record: Vec<u8>) -> io::Result<Vec<u8>> {
        self.files.cipher.decrypt(name, record)
    }

    /// Returns up to `limit` keys in order, beginning at `from`, that start with `prefix`.
    pub(crate) fn scan_keys(
        &self,
        table: StoreTable,
        prefix: &[u8],
        from: &[u8],
        limit: usize,
    ) -> io::Result<Vec<Vec<u8>>> {
        let (first, prefix, mut keys) =
            (table.prefixed_key(from.max(prefix)), table.prefixed_key(prefix), Vec::new());
        for entry in self.files.index.range(first..) {
            let (key, location) = entry?;
            if keys.len() == limit || !key.starts_with(&prefix) {
                break;
            }
            keys.extend(self.files.is_retained(&location).then(|| key[1..].to_vec()));
        }
        Ok(keys)
    }

    pub(crate) fn all_keys(&self, table: StoreTable) -> io::Result<Vec<Vec<u8>>> {
        self.scan_keys(table, b"", b"", usize::MAX)
    }

    /// Returns the time at which the journal begins: its creation, or the end of the part that retention has deleted.
    pub(crate) fn journal_start_ms(&self) -> i64 {
        self.files.journal.start().1
    }

    /// Returns the end of the part of the journal that was written before `before_ms` and can be deleted, if any.
    pub(crate) fn expired_journal_end(&self, before_ms: i64, now_ms: i64) -> io::Result<Option<u64>> {
        // The empty append starts a new segment if the last one is old. Otherwise an idle service's last segment would
        // never expire.
        self.files.append(&mut self.files.journal_end.lock(), &[], now_ms)?;
        Ok(self.files.journal.expired_end(before_ms))
    }

    /// Deletes the values before an [`Self::expired_journal_end`], except those with the `needed` keys. It blocks.
    pub(crate) fn delete_expired_values(
        &self,
        expired_end: u64,
        needed: &[(StoreTable, Vec<u8>)],
    ) -> io::Result<()> {
        let files = &*self.files;
        let expired =
            |key: &[u8]| files.index.get(key).map(|found| found.filter(|at| position_of(at) < expired_end));
        for keys in needed.chunks(COMPACTION_BATCH_VALUES_MAX) {
            let (mut end, mut entries) = (files.journal_end.lock(), Vec::new());
            for key in keys.iter().map(|(table, key)| table.prefixed_key(key)) {
                if let Some(location) = expired(&key)?.filter(|location| files.is_retained(location)) {
                    journal::encode(&mut entries, &key, Some(&files.journal.read(&location)?))?;
                }
            }
            files.append(&mut end, &entries, now_ms())?;
        }
        files.journal.delete_before(expired_end, &mut |changes, _| {
            let _no_commits = files.journal_end.lock();
            for (key, _) in changes {
                expired(&key)?.map(|_| files.index.remove(key)).transpose()?;
            }
            Ok(())
        })
    }
}

impl Drop for PaymentStore {
    fn drop(&mut self) {
        if let Some((queue, thread)) = self.writer.take() {
            drop(queue);
            let _panicked = thread.join();
        }
    }
}

impl StoreFiles {
    /// Returns whether a value is still in the journal. After a kill, the index can have keys that retention removed.
    fn is_retained(&self, location: &[u8]) -> bool {
        position_of(location) >= self.journal.start().0
    }

    fn record_failure(&self, result: io::Result<()>) -> io::Result<()> {
        result.inspect_err(|error| drop(self.first_write_error.set(error.to_string())))
    }

    fn check_not_failed(&self) -> io::Result<()> {
        self.first_write_error.get().map_or(Ok(()), |failure| Err(io::Error::other(failure.clone())))
    }

    fn encode(&self, entries: &mut Vec<u8>, writes: Vec<StoreWrite>) -> io::Result<()> {
        writes.into_iter().try_for_each(|StoreWrite { key, value }| {
            let record = value.map(|value| self.cipher.encrypt(&key, &value)).transpose()?;
            journal::encode(entries, &key, record.as_deref())
        })
    }

    /// Makes entries durable, and then visible. An error puts the store in its failed state.
    fn append(&self, end: &mut u64, entries: &[u8], now_ms: i64) -> io::Result<()> {
        self.check_not_failed()?;
        let changes = self.journal.append(end, entries, now_ms);
        self.record_failure(changes.and_then(|changes| index_frame(&self.index, changes, *end)))
    }

    /// Appends the queued commits until the queue closes or a write fails.
    fn write(&self, commits: &mpsc::Receiver<QueuedCommit>) -> io::Result<()> {
        while let Ok(first) = commits.recv() {
            let (mut entries, mut waiting) = (Vec::new(), Vec::new());
            for (writes, done) in std::iter::once(first).chain(commits.try_iter()) {
                self.encode(&mut entries, writes)?;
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const TABLE: StoreTable = StoreTable::Inbox;
    const DAY_MS: i64 = 100_000_000;

    fn open(directory: &Path, keys: Option<&Keys>) -> PaymentStore {
        PaymentStore::open(directory, keys).unwrap().unwrap()
    }

    /// Writes the keys 1 to 3, each to a segment of its own.
    fn write_three_days(store: &PaymentStore) {
        for day in 1..=3_u8 {
            store.commit_blocking(vec![TABLE.build_put(&[day], vec![day])]).unwrap();
            store.expired_journal_end(0, now_ms() + i64::from(day) * DAY_MS).unwrap();
        }
    }

    fn values(store: &PaymentStore) -> Vec<u8> {
        store
            .all_keys(TABLE)
            .unwrap()
            .iter()
            .flat_map(|key| store.get(TABLE, key).unwrap().unwrap())
            .collect()
    }

    #[test]
    fn second_instance_of_either_release_must_wait() {
        let directory = tempfile::tempdir().unwrap();
        let (store, old_lock) =
            (open(directory.path(), None), File::open(directory.path().join("lock")).unwrap());
        assert!(
            PaymentStore::open(directory.path(), None).unwrap().is_none() && old_lock.try_lock().is_err()
        );
        drop(store);
        old_lock.lock().unwrap();
        assert!(PaymentStore::open(directory.path(), None).unwrap().is_none());
    }

    #[test]
    fn index_that_lost_its_latest_changes_or_is_missing_catches_up() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path(), None);
        write_three_days(&store);
        let earlier: Vec<_> = store.files.index.iter().map(Result::unwrap).collect();
        store.commit_blocking(vec![TABLE.delete(&[3]), TABLE.build_put(&[4], vec![4])]).unwrap();
        let end = store.expired_journal_end(now_ms() + 2 * DAY_MS, now_ms()).unwrap().unwrap();
        store.delete_expired_values(end, &[(TABLE, vec![2])]).unwrap();
        assert_eq!(values(&store), [2, 4]);
        store.files.index.clear().unwrap();
        for (key, value) in earlier {
            store.files.index.insert(key, value).unwrap();
        }
        drop(store);
        assert_eq!(values(&open(directory.path(), None)), [2, 4]);
        fs::remove_dir_all(directory.path().join("index")).unwrap();
        assert_eq!(values(&open(directory.path(), None)), [2, 4]);
    }

    #[test]
    fn index_that_was_open_at_a_power_failure_is_not_trusted() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path(), None);
        write_three_days(&store);
        // The indexed position reached the disk, and a key that it covers did not.
        store.files.index.remove(TABLE.prefixed_key(&[2])).unwrap();
        drop(store);
        fs::write(directory.path().join("index/mark"), "an earlier boot").unwrap();
        assert_eq!(values(&open(directory.path(), None)), [1, 2, 3]);
    }

    #[test]
    fn backup_of_an_open_directory_is_a_verified_state_directory() {
        let (directory, keys) = (tempfile::tempdir().unwrap(), Keys::read(&"1".repeat(64)).unwrap());
        let path = |name: &str| directory.path().join(name);
        let store = open(&path("state"), Some(&keys));
        write_three_days(&store);
        back_up(&path("state"), &path("first"), &keys).unwrap();
        store.commit_blocking(vec![TABLE.delete(&[1])]).unwrap();
        assert!(back_up(&path("state"), &path("first"), &keys).is_err(), "a backup is never overwritten");
        assert!(PaymentStore::open(&path("first"), None).is_err(), "it needs the bank's key");
        assert_eq!(values(&open(&path("first"), Some(&keys))), [1, 2, 3]);

        let oldest =
            fs::read_dir(path("state/journal")).unwrap().map(|entry| entry.unwrap().path()).min().unwrap();
        let mut content = fs::read(&oldest).unwrap();
        content[30] ^= 1;
        fs::write(oldest, content).unwrap();
        assert!(back_up(&path("state"), &path("second"), &keys).is_err() && !path("second").exists());
    }
}
