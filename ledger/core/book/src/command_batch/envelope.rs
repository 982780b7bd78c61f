//! Checks of the import flag and timestamp, which run before an event's own validation: whether its timestamp is
//! assigned by the ledger or imported.

use super::BatchTimestamps;
use crate::quantity::Timestamp;

/// Whether an event and its batch are imported. The first event decides for the batch.
#[derive(Clone, Copy)]
pub(super) struct ImportFlagsAndTimestamp {
    pub(super) batch_imported: bool,
    pub(super) event_imported: bool,
    pub(super) timestamp: Timestamp,
}

/// A command's statuses for an invalid import flag or timestamp, in the order they are checked.
pub(super) struct ImportCheckStatuses<S> {
    pub(super) imported_expected: S,
    pub(super) imported_not_expected: S,
    pub(super) timestamp_must_be_zero: S,
    pub(super) timestamp_out_of_range: S,
    pub(super) timestamp_must_not_advance: S,
}

impl ImportFlagsAndTimestamp {
    /// Returns the status of the first violated rule, if any.
    #[inline]
    pub(super) fn first_violation<S: Copy>(
        self,
        timestamps: BatchTimestamps,
        statuses: &ImportCheckStatuses<S>,
    ) -> Option<S> {
        match (self.batch_imported, self.event_imported) {
            (true, false) => Some(statuses.imported_expected),
            (false, true) => Some(statuses.imported_not_expected),
            (false, false) if self.timestamp.is_zero() => None,
            (false, false) => Some(statuses.timestamp_must_be_zero),
            (true, true) if !self.timestamp.is_in_range() => Some(statuses.timestamp_out_of_range),
            (true, true) if self.timestamp >= timestamps.last => Some(statuses.timestamp_must_not_advance),
            (true, true) => None,
        }
    }
}
