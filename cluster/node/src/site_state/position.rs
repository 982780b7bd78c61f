//! How far a standby site has followed the primary.

use serde::{Deserialize, Serialize};

/// The age at which a progress report expires. An older report is from a standby that is down or was decommissioned.
const PROGRESS_REPORT_TTL_NS: u64 = 60_000_000_000;

/// One standby's report. Times are in nanoseconds since 1970.
#[derive(Clone, Serialize, Deserialize, Debug)]
pub(crate) struct StandbyProgressReport {
    #[serde(rename = "site")]
    pub(crate) standby_site_name: String,
    pub(crate) written_at: u64,
    /// The log time up to which the standby has applied everything.
    #[serde(rename = "reached")]
    pub(crate) replicated_log_time: u64,
    /// Why its last round failed; empty if it succeeded.
    #[serde(rename = "error")]
    pub(crate) last_error: String,
    /// Why it cannot apply the archive to its end; empty if it can.
    #[serde(rename = "data_loss")]
    pub(crate) data_loss_reason: String,
}

impl StandbyProgressReport {
    pub(crate) fn is_recent(&self, now: u64) -> bool {
        now.saturating_sub(self.written_at) < PROGRESS_REPORT_TTL_NS
    }
}
