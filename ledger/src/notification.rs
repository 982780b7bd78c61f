//! Messages from background threads to the apply thread.

use crate::error::LedgerError;

/// A notification to the apply thread from a downstream thread.
pub(crate) enum Notification {
    /// The journal has stored this chunk.
    ChunkSealed(u32),
    /// The running checkpoint has completed.
    CheckpointDone,
    /// Storage failed, so the ledger stops.
    StorageFailed(LedgerError),
}
