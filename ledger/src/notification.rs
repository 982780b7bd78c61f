//! Messages from background threads to the apply thread.

use crate::error::LedgerError;
use fen_store::checkpoint::Generation;
use std::sync::Arc;

/// A notification to the apply thread from a downstream thread.
pub(crate) enum ApplyNotification {
    /// The journal has stored this chunk.
    ChunkSealed(u32),
    /// The running checkpoint has ended: it is durable, or `None` if it was abandoned.
    CheckpointDone(Option<Arc<Generation>>),
    /// Storage failed, so the ledger stops.
    StorageFailed(LedgerError),
}
