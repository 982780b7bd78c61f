//! The checkpoint thread. It writes the pages that the apply thread sends and then commits the checkpoint. A
//! cluster shard writes its own checkpoints through [`write()`], including its additional state.

use crate::error::LedgerError;
use crate::notification::ApplyNotification;
use crate::shard::{CheckpointHeader, FIRST_NON_BOOK_TABLE};
use crossbeam_channel::{Receiver, Sender};
use fen_book::snapshot::{Table, TablePage};
use fen_store::background::{lower_priority, write_throttled};
use fen_store::checkpoint::{CheckpointError, PageId, PageStore};
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use zerocopy::IntoBytes;

/// The messages that the apply thread sends, in this order.
pub enum CheckpointWork {
    /// Starts a checkpoint.
    Begin(Box<CheckpointHeader>),
    /// A batch of the checkpoint's pages.
    Pages(Vec<TablePage>),
    /// All pages have been sent.
    End,
}

/// A checkpoint to be written.
pub struct Checkpoint<'a> {
    /// The header, with any data that follows it.
    pub header: &'a [u8],
    /// The checkpoint depends on all journal chunks with a lower number than this.
    pub chunk: u32,
    /// Pages of tables outside the book. They replace all existing such pages, except the unchanged ones.
    pub beside: &'a [(PageId, Vec<u8>)],
    /// Selects the existing pages outside the book that are kept.
    pub is_unchanged: &'a dyn Fn(PageId) -> bool,
}

/// Writes one checkpoint from the pages that follow its start message. Returns `false` if the pages stop
/// before the end or the ledger is closing. Waits if the disk is full, because the book has already marked
/// these pages clean and no later checkpoint would include them. `sealed` is notified when the journal gains
/// a chunk.
///
/// # Errors
/// Returns an error if the disk fails. Nothing more can be written after that.
pub fn write(
    store: &mut PageStore,
    checkpoint: &Checkpoint<'_>,
    work: &Receiver<CheckpointWork>,
    journal: &Journal,
    sealed: &Receiver<u32>,
    disk_space: &DiskSpace,
) -> Result<bool, CheckpointError> {
    let is_replaced = |id: &PageId| {
        (id.table >= FIRST_NON_BOOK_TABLE && !(checkpoint.is_unchanged)(*id))
            || Table::REWRITTEN_BY_EVERY_CHECKPOINT.iter().any(|table| table.number() == id.table)
    };
    let mut stale_pages: BTreeSet<PageId> =
        store.current().pages().map(|(id, _)| id).filter(is_replaced).collect();
    let is_full = |error: &CheckpointError| matches!(error, CheckpointError::DiskFull { .. });
    let mut draft = store.begin_draft()?;
    let mut put = |id: PageId, bytes: &[u8]| {
        stale_pages.remove(&id);
        write_throttled(|| disk_space.retry_while_full(is_full, || draft.put_page(id, bytes)))
    };
    for (id, bytes) in checkpoint.beside {
        let Some(done) = put(*id, bytes) else { return Ok(false) };
        done?;
    }
    loop {
        match work.recv() {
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
    }
    for id in stale_pages {
        draft.remove(id);
    }
    while journal.sealed_chunk_count() < checkpoint.chunk {
        if sealed.recv().is_err() {
            return Ok(false);
        }
    }
    match disk_space.retry_while_full(is_full, || draft.finish(checkpoint.header)) {
        Some(finished) => finished.map(|_| true),
        None => Ok(false),
    }
}

/// The state owned by the checkpoint thread.
pub(crate) struct CheckpointThread {
    pub(crate) store: PageStore,
    pub(crate) journal: Arc<Journal>,
    pub(crate) sealed_chunk_receiver: Receiver<u32>,
    pub(crate) notifications: Sender<ApplyNotification>,
    pub(crate) first_needed_segment: Arc<AtomicU64>,
    /// The disk space monitor, which is closed together with the ledger.
    pub(crate) disk_space: DiskSpace,
    /// The chunk at which the current checkpoint starts.
    pub(crate) checkpointed_chunk: Arc<AtomicU32>,
    /// The log position at which replay starts from the current checkpoint.
    pub(crate) replay_from: u64,
}

impl CheckpointThread {
    /// Runs until the apply thread exits or a checkpoint cannot be written.
    pub(crate) fn run(mut self, work: &Receiver<CheckpointWork>) {
        lower_priority();
        while let Ok(next) = work.recv() {
            let CheckpointWork::Begin(header) = next else { continue };
            let checkpoint = Checkpoint {
                header: header.as_bytes(),
                chunk: header.book.chunk,
                beside: &[],
                is_unchanged: &|_| false,
            };
            let sealed = &self.sealed_chunk_receiver;
            match write(&mut self.store, &checkpoint, work, &self.journal, sealed, &self.disk_space) {
                Ok(true) => {
                    // Also retain the log for the previous generation, so that a corrupt latest checkpoint
                    // can be repaired.
                    self.first_needed_segment.store(self.replay_from, Ordering::Release);
                    self.replay_from = header.replay_from;
                    self.checkpointed_chunk.store(header.book.chunk, Ordering::Release);
                    let durable = Some(self.store.current());
                    let _disconnected = self.notifications.send(ApplyNotification::CheckpointDone(durable));
                }
                Ok(false) if self.disk_space.is_closing() => return,
                // The book was discarded. Its replacement tracks every change since the current checkpoint.
                Ok(false) => {
                    let _disconnected = self.notifications.send(ApplyNotification::CheckpointDone(None));
                }
                Err(error) => {
                    let _disconnected = self
                        .notifications
                        .send(ApplyNotification::StorageFailed(LedgerError::stopped(error)));
                    return;
                }
            }
        }
    }
}
