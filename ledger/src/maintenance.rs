//! The maintenance thread. It merges index runs and preallocates log files, so that no transfer waits for
//! either. A large merge takes half a second.

use crate::error::LedgerError;
use crate::notification::ApplyNotification;
use crossbeam_channel::{Receiver, Sender};
use fen_store::background::lower_priority;
use fen_store::journal::{Journal, JournalError};
use fen_store::wal::SpareFilePool;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// The state of the maintenance thread.
pub(crate) struct MaintenanceWorker {
    pub(crate) journal: Arc<Journal>,
    pub(crate) spare_files: Arc<SpareFilePool>,
    pub(crate) notifications: Sender<ApplyNotification>,
    /// The first chunk of the current checkpoint. Replay never needs anything before it.
    pub(crate) checkpoint_chunk: Arc<AtomicU32>,
}

impl MaintenanceWorker {
    /// Runs until the seal thread exits or a run cannot be written.
    pub(crate) fn run(self, wakeups: &Receiver<()>) {
        lower_priority();
        while wakeups.recv().is_ok() {
            // A file that could not be preallocated is created on demand, and that path reports the error.
            let _retried_on_demand = self.spare_files.replenish();
            if let Err(error) = self.merge() {
                let _disconnected =
                    self.notifications.send(ApplyNotification::StorageFailed(LedgerError::stopped(error)));
                return;
            }
        }
    }

    /// Merges index runs. If the disk is full, merging is deferred and retried after the next chunk.
    fn merge(&self) -> Result<(), JournalError> {
        loop {
            match self.journal.merge_once(self.checkpoint_chunk.load(Ordering::Acquire)) {
                Ok(true) => {}
                Ok(false) => return Ok(()),
                Err(error) if error.is_full() => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }
}
