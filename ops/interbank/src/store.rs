//! The state directory: a key-value store for messages and payments.
//!
//! `journal` holds the data. `index` maps each key to the place of its latest value, and is rebuilt from the
//! journal if it is missing. Recent changes are looked up in memory until a background thread has moved them to
//! the index, so memory use does not grow with the number of payments.
//!
//! **Invariants.** The writes of one commit are atomic. Commits become durable, and then visible, in the order of
//! their calls; concurrent ones share a flush. After a failed write, every later commit fails.

mod journal;

use crate::error::InterbankError;
use journal::{KeyChange, ValueLocation};
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::sync::oneshot;

/// The size at which a frame takes no further commits.
const FRAME_BYTES_MAX: usize = 8 << 20;
const INDEX_INTERVAL: Duration = Duration::from_secs(1);
const INDEX_CACHE_BYTES: u64 = 256 << 20;
/// The key under which the index records how much of the journal it covers. No table has the number 0.
const INDEXED_KEY: &[u8] = b"\0";

/// Locks a mutex whose data stays consistent if a holder panics.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A key space. The numbers are stored.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StoreTable {
    /// Messages by hash.
    Messages = 1,
    /// Payments by id.
    Payments = 2,
    /// The ids of payments that have a timer or are on a work list.
    Watched = 3,
    /// The transaction id of an incoming payment, followed by a zero and the payment's id.
    TransactionIds = 4,
    /// The hashes of messages that have not been processed.
    Inbox = 5,
    /// The hashes of messages that have not been delivered.
    Outbox = 6,
    /// The ids of posted payments that no statement has listed.
    Unreconciled = 7,
    /// Reconciliation reports by date and statement id.
    Reconciliations = 8,
    /// Messages that were rejected or matched nothing, by time and hash.
    RejectedMessages = 9,
    /// The settings that must not change, and the hashes of payment files by file id.
    Settings = 10,
}

impl StoreTable {
    fn key(self, key: &[u8]) -> Vec<u8> {
        [&[self as u8], key].concat()
    }

    pub(crate) fn put(self, key: &[u8], value: Vec<u8>) -> StoreWrite {
        StoreWrite { key: self.key(key), value: Some(value) }
    }

    pub(crate) fn delete(self, key: &[u8]) -> StoreWrite {
        StoreWrite { key: self.key(key), value: None }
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
    pub(crate) async fn durable(self) -> Result<(), InterbankError> {
        self.0
            .await
            .map_err(|_| InterbankError::unavailable("state directory", "the journal cannot be written"))
    }
}

type QueuedCommit = (Vec<StoreWrite>, oneshot::Sender<()>);
type KeyChanges = BTreeMap<Vec<u8>, Option<ValueLocation>>;

/// The changes that the index does not have yet.
#[derive(Default)]
struct RecentChanges {
    newest: KeyChanges,
    /// The changes that are being moved to the index.
    moving: Arc<KeyChanges>,
    end: u64,
}

struct StoreFiles {
    journal: File,
    index: sled::Db,
    recent: Mutex<RecentChanges>,
    failure: OnceLock<String>,
}

/// An open state directory. See the module documentation.
pub(crate) struct PaymentStore {
    files: Arc<StoreFiles>,
    /// The queue of commits, and a channel whose closing stops the index thread.
    senders: Option<(mpsc::Sender<QueuedCommit>, mpsc::Sender<()>)>,
    threads: Vec<JoinHandle<()>>,
    _lock: File,
}

fn open_file(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
}

fn open_index(path: &Path) -> io::Result<sled::Db> {
    let config = sled::Config::new().path(path).cache_capacity(INDEX_CACHE_BYTES).flush_every_ms(None);
    config.open().or_else(|error| {
        tracing::warn!(%error, "rebuilding the index from the journal");
        fs::remove_dir_all(path)?;
        Ok(config.open()?)
    })
}

impl PaymentStore {
    /// Opens the directory, or returns `None` while another instance holds it.
    pub(crate) fn open(directory: &Path) -> io::Result<Option<Self>> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let lock = open_file(&directory.join("lock"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        let journal = open_file(&directory.join("journal"))?;
        File::open(directory)?.sync_all()?;
        let index = open_index(&directory.join("index"))?;
        let indexed = index.get(INDEXED_KEY)?.and_then(|bytes| <[u8; 8]>::try_from(&*bytes).ok());
        let end = journal::replay(&journal, indexed.map_or(0, u64::from_le_bytes), &mut |changes| {
            changes.iter().try_for_each(|(key, location)| write_index(&index, key, *location))
        })?;
        let recent = Mutex::new(RecentChanges { end, ..RecentChanges::default() });
        let files = Arc::new(StoreFiles { journal, index, recent, failure: OnceLock::new() });
        let ((queue, commits), (running, stopped)) = (mpsc::channel(), mpsc::channel());
        let (writer, indexer) = (files.clone(), files.clone());
        let threads = vec![
            thread::Builder::new().spawn(move || writer.record(writer.write(&commits, end)))?,
            thread::Builder::new().spawn(move || indexer.record(indexer.maintain_index(&stopped)))?,
        ];
        Ok(Some(Self { files, senders: Some((queue, running)), threads, _lock: lock }))
    }

    /// Queues an atomic set of writes.
    pub(crate) fn commit(&self, writes: Vec<StoreWrite>) -> PendingCommit {
        let (done, pending) = oneshot::channel();
        if let Some((queue, _)) = &self.senders {
            // If the writer has stopped, `done` is dropped, which fails the commit.
            let _stopped = queue.send((writes, done));
        }
        PendingCommit(pending)
    }

    /// Returns the error that stopped the store, if any.
    pub(crate) fn failure(&self) -> Option<&str> {
        self.files.failure.get().map(String::as_str)
    }

    pub(crate) fn get(&self, table: StoreTable, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let key = table.key(key);
        let recent = {
            let recent = locked(&self.files.recent);
            recent.newest.get(&key).or_else(|| recent.moving.get(&key)).copied()
        };
        let location = match recent {
            Some(location) => location,
            None => self.files.index.get(&key)?.and_then(|bytes| ValueLocation::from_bytes(&bytes)),
        };
        location.map(|location| location.read(&self.files.journal)).transpose()
    }

    /// Returns up to `limit` keys in order, beginning at `from`, that start with `prefix`.
    pub(crate) fn keys(
        &self,
        table: StoreTable,
        prefix: &[u8],
        from: &[u8],
        limit: usize,
    ) -> io::Result<Vec<Vec<u8>>> {
        let (prefix, from) = (table.key(prefix), table.key(from.max(prefix)));
        let mut is_present = BTreeMap::new();
        {
            let recent = locked(&self.files.recent);
            for changes in [&*recent.moving, &recent.newest] {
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
        self.keys(table, b"", b"", usize::MAX)
    }
}

impl Drop for PaymentStore {
    fn drop(&mut self) {
        self.senders = None;
        for thread in self.threads.drain(..) {
            let _panicked = thread.join();
        }
    }
}

fn write_index(index: &sled::Db, key: &[u8], location: Option<ValueLocation>) -> io::Result<()> {
    match location {
        Some(location) => index.insert(key, &location.to_bytes()[..])?,
        None => index.remove(key)?,
    };
    Ok(())
}

impl StoreFiles {
    fn record(&self, result: io::Result<()>) {
        if let Err(error) = result {
            self.failure.get_or_init(|| error.to_string());
        }
    }

    /// Appends the queued commits until the queue closes or a write fails.
    fn write(&self, commits: &mpsc::Receiver<QueuedCommit>, mut end: u64) -> io::Result<()> {
        while let Ok(first) = commits.recv() {
            let (mut entries, mut waiting) = (Vec::new(), Vec::new());
            for (writes, done) in std::iter::once(first).chain(commits.try_iter()) {
                for write in writes {
                    journal::encode(&mut entries, &write.key, write.value.as_deref())?;
                }
                waiting.push(done);
                if entries.len() >= FRAME_BYTES_MAX {
                    break;
                }
            }
            let changes: Vec<KeyChange> = journal::append(&self.journal, &mut end, &entries)?;
            let mut recent = locked(&self.recent);
            recent.newest.extend(changes);
            recent.end = end;
            drop(recent);
            for done in waiting {
                let _nobody_waits = done.send(());
            }
        }
        Ok(())
    }

    fn maintain_index(&self, stopped: &mpsc::Receiver<()>) -> io::Result<()> {
        let mut indexed = 0;
        while stopped.recv_timeout(INDEX_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let (moving, end) = {
                let mut recent = locked(&self.recent);
                recent.moving = Arc::new(std::mem::take(&mut recent.newest));
                (recent.moving.clone(), recent.end)
            };
            if end == indexed {
                continue;
            }
            moving.iter().try_for_each(|(key, location)| write_index(&self.index, key, *location))?;
            // The position may reach the disk only after the changes that it covers.
            self.index.flush()?;
            self.index.insert(INDEXED_KEY, &end.to_le_bytes()[..])?;
            self.index.flush()?;
            locked(&self.recent).moving = Arc::default();
            indexed = end;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes three commits, and returns the journal and its length after the second.
    async fn three_commits() -> (Vec<u8>, usize) {
        let directory = tempfile::tempdir().unwrap();
        let store = PaymentStore::open(directory.path()).unwrap().unwrap();
        let (table, journal) = (StoreTable::Inbox, directory.path().join("journal"));
        store.commit(vec![table.put(b"a", b"1".to_vec())]).durable().await.unwrap();
        store.commit(vec![table.put(b"b", b"2".to_vec())]).durable().await.unwrap();
        let second = fs::read(&journal).unwrap().len();
        store.commit(vec![table.delete(b"a"), table.put(b"c", b"3".to_vec())]).durable().await.unwrap();
        assert_eq!(store.all_keys(table).unwrap(), [b"b", b"c"]);
        assert!(PaymentStore::open(directory.path()).unwrap().is_none(), "a second instance must wait");
        (fs::read(&journal).unwrap(), second)
    }

    fn keys_after_restart(journal: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("journal"), journal).unwrap();
        PaymentStore::open(directory.path())?.unwrap().all_keys(StoreTable::Inbox)
    }

    #[tokio::test]
    async fn torn_commit_is_dropped_as_a_whole() {
        let (journal, second) = three_commits().await;
        assert_eq!(keys_after_restart(&journal).unwrap(), [b"b", b"c"]);
        for length in [second, second + 7, second + 29, journal.len() - 1] {
            assert_eq!(keys_after_restart(&journal[..length]).unwrap(), [b"a", b"b"], "cut at {length}");
        }
    }

    #[tokio::test]
    async fn corruption_before_the_last_commit_is_reported() {
        let (mut journal, second) = three_commits().await;
        journal[second - 1] ^= 1;
        assert_eq!(keys_after_restart(&journal).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
