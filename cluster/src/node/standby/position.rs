//! How far a standby site has followed the primary.

use serde::{Deserialize, Serialize};

/// The age at which a progress report expires. An older report is from a standby that is down or was decommissioned.
const PROGRESS_REPORT_TTL_NS: u64 = 60_000_000_000;

/// One standby's report. Times are in nanoseconds since 1970.
#[derive(Clone, Serialize, Deserialize, Debug)]
pub(super) struct StandbyProgressReport {
    pub(super) site: String,
    pub(super) written_at: u64,
    /// The log time up to which the standby has applied everything.
    pub(super) reached: u64,
    /// Why its last round failed; empty if it succeeded.
    pub(super) error: String,
    /// Why it cannot apply the archive to its end; empty if it can.
    pub(super) data_loss: String,
}

impl StandbyProgressReport {
    pub(super) fn is_recent(&self, now: u64) -> bool {
        now.saturating_sub(self.written_at) < PROGRESS_REPORT_TTL_NS
    }
}
