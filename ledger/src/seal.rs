//! The seal thread, which turns full chunks into segments.

use crate::error::LedgerError;
use crate::notification::ApplyNotification;
use crate::shard::touched_ids;
use crossbeam_channel::{Receiver, Sender};
use fen_book::Chunk;
use fen_store::background::lower_priority;
use fen_store::disk_space::DiskSpace;
use fen_store::journal::{Journal, JournalError};
use std::sync::Arc;

/// The state of the seal thread.
pub(crate) struct SealThread {
    pub(crate) journal: Arc<Journal>,
    pub(crate) notifications: Sender<ApplyNotification>,
    pub(crate) sealed_chunk_sender: Sender<u32>,
    /// Wakes the maintenance thread.
    pub(crate) wake_maintenance: Sender<()>,
    /// Wakes the thread that feeds the secondary indexes.
    pub(crate) wake_indexer: Sender<()>,
    /// The disk space monitor, which is closed together with the ledger.
    pub(crate) disk_space: DiskSpace,
}

impl SealThread {
    /// Runs until the apply thread exits or a segment cannot be written.
    pub(crate) fn run(self, chunks: &Receiver<Arc<Chunk>>) {
        lower_priority();
        while let Ok(chunk) = chunks.recv() {
            let number = chunk.number;
            let sealed = self
                .disk_space
                .retry_while_full(JournalError::is_full, || self.journal.seal(&chunk, &touched_ids(&chunk)));
            // Drop the chunk here so that the book can reuse its memory.
            drop(chunk);
            let Some(sealed) = sealed else { return };
            if let Err(error) = sealed {
                let _disconnected =
                    self.notifications.send(ApplyNotification::StorageFailed(LedgerError::stopped(error)));
                return;
            }
            let _disconnected = self.notifications.send(ApplyNotification::ChunkSealed(number));
            let _no_waiter = self.sealed_chunk_sender.try_send(number);
            let _already_awake = self.wake_maintenance.try_send(());
            let _already_awake = self.wake_indexer.try_send(());
        }
    }
}
