//! The checkpoint thread: writes the pages that the apply thread hands over, and puts them in force at the end. A
//! shard of a cluster writes its own through [`write()`], with whatever it keeps beside the book.

use crate::error::{LedgerError, error_message};
use crate::notification::Notification;
use crate::shard::{CheckpointHeader, OTHER_TABLES};
use crossbeam_channel::{Receiver, Sender};
use fen_book::snapshot::{Table, TablePage};
use fen_store::background::write_with_pauses;
use fen_store::checkpoint::{CheckpointError, Draft, PageId, PageStore};
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use zerocopy::IntoBytes;

/// What the apply thread hands over, in this order.
pub enum CheckpointWork {
    /// A checkpoint begins.
    Begin(Box<CheckpointHeader>),
    /// Some of its pages.
    Pages(Vec<TablePage>),
    /// It has all its pages.
    End,
}

/// A checkpoint to be written.
pub struct Checkpoint<'a> {
    /// Its header, with what follows it.
    pub header: &'a [u8],
    /// It stands on the journal below this chunk.
    pub chunk: u32,
    /// Pages of tables beside the book's; they take the place of all that were there.
    pub beside: &'a [(PageId, Vec<u8>)],
}

/// Begins a checkpoint that has pages of these tables. Where the first rules are in force, a node may go back to release 0.1.0, and
/// must find what that can read.
///
/// # Errors
/// As [`PageStore::draft`].
pub fn draft(
    store: &mut PageStore,
    mut tables: impl Iterator<Item = u16>,
) -> Result<Draft<'_>, CheckpointError> {
    if tables.any(|table| table == Table::Behaviour.number()) {
        store.draft()
    } else {
        store.uncompressed_draft()
    }
}

/// Writes one checkpoint from the pages that come after its beginning. False where they stop coming before its end, or
/// the room is closed. A full disk is waited for: the book has forgotten that these pages changed, so no later
/// checkpoint would have them. `sealed` is rung when the journal has another chunk.
///
/// # Errors
/// A disk that fails: nothing more can be written.
pub fn write(
    store: &mut PageStore,
    checkpoint: &Checkpoint<'_>,
    work: &Receiver<CheckpointWork>,
    (journal, sealed): (&Journal, &Receiver<u32>),
    disk_space: &DiskSpace,
) -> Result<bool, CheckpointError> {
    let is_replaced = |id: &PageId| {
        id.table >= OTHER_TABLES || Table::OF_OPEN_CHUNK.iter().any(|table| table.number() == id.table)
    };
    let mut stale_pages: BTreeSet<PageId> =
        store.current().pages().map(|(id, _)| id).filter(is_replaced).collect();
    let is_full = |error: &CheckpointError| matches!(error, CheckpointError::Full { .. });
    let Ok(CheckpointWork::Pages(first)) = work.recv() else { return Ok(false) };
    let mut draft = draft(store, first.iter().map(|page| page.table.number()))?;
    let mut put = |id: PageId, bytes: &[u8]| {
        stale_pages.remove(&id);
        write_with_pauses(|| disk_space.retry_while_full(is_full, || draft.put(id, bytes)))
    };
    for (id, bytes) in checkpoint.beside {
        let Some(done) = put(*id, bytes) else { return Ok(false) };
        done?;
    }
    let mut next = Ok(CheckpointWork::Pages(first));
    loop {
        match next {
            Ok(CheckpointWork::Pages(pages)) => {
                for page in pages {
                    let id = PageId { table: page.table.number(), page: page.page };
                    let Some(done) = put(id, &page.bytes) else { return Ok(false) };
                    done?;
                }
            }
            Ok(CheckpointWork::End) => break,
            Ok(CheckpointWork::Begin(_)) | Err(_) => return Ok(false),
        }
        next = work.recv();
    }
    for id in stale_pages {
        draft.remove(id);
    }
    while journal.chunks() < checkpoint.chunk {
        if sealed.recv().is_err() {
            return Ok(false);
        }
    }
    match disk_space.retry_while_full(is_full, || draft.finish(checkpoint.header)) {
        Some(finished) => finished.map(|_| true),
        None => Ok(false),
    }
}

/// Everything that the checkpoint thread owns.
pub(crate) struct Checkpoints {
    pub(crate) store: PageStore,
    pub(crate) journal: Arc<Journal>,
    pub(crate) sealed: Receiver<u32>,
    pub(crate) notifications: Sender<Notification>,
    pub(crate) release: Arc<AtomicU64>,
    /// Closed when the ledger is.
    pub(crate) disk_space: DiskSpace,
    /// The chunk at which the checkpoint in force begins.
    pub(crate) checkpointed_chunk: Arc<AtomicU32>,
    /// Where replay starts from the checkpoint in force.
    pub(crate) replay_from: u64,
}

impl Checkpoints {
    /// Runs until the apply thread is gone, or a checkpoint cannot be written.
    pub(crate) fn run(mut self, work: &Receiver<CheckpointWork>) {
        while let Ok(next) = work.recv() {
            let CheckpointWork::Begin(header) = next else { continue };
            let checkpoint = Checkpoint { header: header.as_bytes(), chunk: header.book.chunk, beside: &[] };
            let journal = (&*self.journal, &self.sealed);
            match write(&mut self.store, &checkpoint, work, journal, &self.disk_space) {
                Ok(true) => {
                    // The log stays for the generation before as well: a damaged newest one can be repaired from it.
                    self.release.store(self.replay_from, Ordering::Release);
                    self.replay_from = header.replay_from;
                    self.checkpointed_chunk.store(header.book.chunk, Ordering::Release);
                    let _disconnected = self.notifications.send(Notification::CheckpointDone);
                }
                Ok(false) if self.disk_space.is_closing() => return,
                // Its book was thrown away; the one in its place has all that changed since the checkpoint in force.
                Ok(false) => {
                    let _disconnected = self.notifications.send(Notification::CheckpointDone);
                }
                Err(error) => {
                    let _disconnected = self.notifications.send(Notification::StorageFailed(LedgerError::Stopped(error_message(&error))));
                    return;
                }
            }
        }
    }
}
