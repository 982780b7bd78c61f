//! Checks of the import flag and timestamp, which run before an event's own validation: whether its timestamp is
//! assigned by the ledger or imported.

use super::BatchTimestamps;
use crate::quantity::Timestamp;

/// Whether an event and its batch are imported. The first event decides for the batch.
#[derive(Clone, Copy)]
pub(crate) struct ImportFlagsAndTimestamp {
    pub(crate) batch_imported: bool,
    pub(crate) event_imported: bool,
    pub(crate) timestamp: Timestamp,
}

/// A command's statuses for an invalid import flag or timestamp, in the order they are checked.
pub(crate) struct ImportCheckStatuses<S> {
    pub(crate) imported_expected: S,
    pub(crate) imported_not_expected: S,
    pub(crate) timestamp_must_be_zero: S,
    pub(crate) timestamp_out_of_range: S,
    pub(crate) timestamp_must_not_advance: S,
}

impl ImportFlagsAndTimestamp {
    /// Returns the status of the first violated rule, if any.
    #[inline]
    pub(crate) fn first_violation<S: Copy>(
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
