//! The tidy thread: merges index runs and makes log files ahead of need, so that nobody on a transfer's way waits for
//! either. A large merge takes half a second.

use crate::error::{LedgerError, error_message};
use crate::notification::Notification;
use crossbeam_channel::{Receiver, Sender};
use fen_store::background::lower_priority;
use fen_store::journal::{Journal, JournalError};
use fen_store::wal::Spares;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Everything that the tidy thread owns.
pub(crate) struct MaintenanceWorker {
    pub(crate) journal: Arc<Journal>,
    pub(crate) spares: Arc<Spares>,
    pub(crate) notifications: Sender<Notification>,
    /// The chunk at which the checkpoint in force begins: replay never asks for what is before it.
    pub(crate) checkpoint_chunk: Arc<AtomicU32>,
}

impl MaintenanceWorker {
    /// Runs until the seal thread is gone, or a run cannot be written.
    pub(crate) fn run(self, wakeups: &Receiver<()>) {
        lower_priority();
        while wakeups.recv().is_ok() {
            // A file that could not be made ahead of need is made when it is needed; that path reports the fault.
            let _retried_on_demand = self.spares.fill();
            if let Err(error) = self.merge() {
                let _disconnected = self.notifications.send(Notification::StorageFailed(LedgerError::Stopped(error_message(&error))));
                return;
            }
        }
    }

    /// Merging can wait until there is room; it is tried again after the next chunk.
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
