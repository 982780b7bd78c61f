//! What the threads behind the apply thread tell it.

use crate::error::LedgerError;

/// What may come back to the apply thread from the threads behind it.
pub(crate) enum Notification {
    /// The journal has this chunk.
    ChunkSealed(u32),
    /// The running checkpoint is in place.
    CheckpointDone,
    /// Storage broke; the ledger stops.
    StorageFailed(LedgerError),
}
