//! A replica's cache of the totals of its sealed history, which audits compute (`reads/audit.rs`).

use fen_ledger::SealedAudit;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum time for which the totals are cached for later audits. They use some memory per account.
const CACHE_TTL_MIN: Duration = Duration::from_mins(1);

pub(super) type SharedSealedHistoryAudit = Arc<Mutex<SealedAudit>>;

/// The totals of sealed history.
pub(super) struct SealedHistoryTotals {
    pub(super) sealed_history_audit: SharedSealedHistoryAudit,
    /// Why the checkpoint's payment texts could not be read when the totals were computed.
    pub(super) payment_text_error: Option<String>,
    pub(super) computed_at: Instant,
    pub(super) compute_time: Duration,
    /// Whether an audit has used the totals. If so, the next audit rereads every file.
    pub(super) was_used_by_audit: bool,
}

impl SealedHistoryTotals {
    /// Returns whether the totals can be reused while other replicas are still summing; a caller that waits
    /// for all replicas repeats its request.
    pub(super) fn is_reusable(&self) -> bool {
        !self.was_used_by_audit && self.is_fresh()
    }

    /// Returns whether the totals are still cached. They are cached for at least as long as they took to
    /// compute.
    pub(super) fn is_fresh(&self) -> bool {
        self.computed_at.elapsed() < self.compute_time.max(CACHE_TTL_MIN)
    }
}

/// A replica's most recently computed totals.
#[derive(Clone, Default)]
pub(crate) struct AuditCache(pub(super) Arc<tokio::sync::Mutex<Option<SealedHistoryTotals>>>);

impl AuditCache {
    /// Drops the totals once they have expired.
    pub(crate) fn evict_expired(&self) {
        if let Ok(mut cached) = self.0.try_lock() {
            cached.take_if(|sums| !sums.is_fresh());
        }
    }
}
