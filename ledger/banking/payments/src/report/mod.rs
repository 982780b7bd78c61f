//! The bank's reports: `pain.002` for a file, item outcomes as CSV or NDJSON, statements and notifications.

mod entry;
pub mod lines;
pub mod statement;
pub mod status_report;

use crate::file_store::{FileStoreError, StoredFile};
use crate::item::{FileElement, PaymentBlock, PaymentItem};
use crate::item_outcomes::OutcomeFile;
use crate::outcome::{IsoStatus, ItemOutcome};
use std::io;
use uuid::Uuid;

/// An error while generating a report.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// The file or its outcomes cannot be read.
    #[error(transparent)]
    Storage(#[from] FileStoreError),
    /// The report cannot be written.
    #[error(transparent)]
    Write(#[from] io::Error),
}

impl From<crate::reason::FileError> for ReportError {
    fn from(error: crate::reason::FileError) -> Self {
        Self::Storage(error.into())
    }
}

/// An element of a file, joined with the outcome if it is an item.
#[derive(Debug)]
pub(crate) enum ReportElement {
    /// The start of a block.
    Block(PaymentBlock),
    /// An item and its outcome.
    Item(u64, PaymentItem, ItemOutcome),
}

/// Iterates over a file and its outcomes in lockstep.
pub(crate) fn for_each_with_outcome(
    stored_file: &StoredFile,
    is_cancelled: bool,
    mut visit: impl FnMut(ReportElement) -> Result<(), ReportError>,
) -> Result<(), ReportError> {
    let mut spool: OutcomeFile = stored_file.open_outcomes()?;
    let mut source = stored_file.open_items()?;
    let mut position = 0;
    while let Some(element) = source.next_element()? {
        match element {
            FileElement::Header(_) => {}
            FileElement::Block(block) => visit(ReportElement::Block(*block))?,
            FileElement::Item(item) => {
                let mut outcome = spool.get(position)?;
                if is_cancelled && !outcome.is_final() {
                    outcome = ItemOutcome::rejected(crate::reason::Reason::Cancelled);
                }
                visit(ReportElement::Item(position, item, outcome))?;
                position += 1;
            }
        }
    }
    Ok(())
}

/// The item count and control sum for each status.
pub(crate) type StatusTally = [(u64, u128); IsoStatus::ALL.len()];

/// Returns the group status for a tally, as defined in the ISO 20022 external code sets. `PART` means that
/// some items are accepted and others are pending or rejected. `ACSP` means that all are accepted for
/// execution but not all are settled. `is_accepted` means that the pending items are accepted: their funds
/// are reserved and they are being posted.
pub(crate) fn group_status(tally: &StatusTally, is_accepted: bool) -> &'static str {
    let counts = tally.map(|(count, _)| count);
    match counts {
        [0, 0, 0, _] => "RJCT",
        [0, _, 0, 0] => "ACSC",
        [0, _, _, 0] => "ACWC",
        [_, _, _, 0] if is_accepted => "ACSP",
        [_, 0, 0, _] => "PDNG",
        _ => "PART",
    }
}

/// Returns a 31-character message id, made of the creation time and a hash of the subject.
pub(crate) fn message_id(subject: &str, created: &str) -> String {
    let instant: String = created.chars().filter(char::is_ascii_digit).take(14).collect();
    format!("{instant}-{}", short_hash(&format!("{subject} {created}")))
}

/// Returns a 16-digit hash of a text.
pub(crate) fn short_hash(text: &str) -> String {
    Uuid::new_v5(&Uuid::NAMESPACE_OID, text.as_bytes()).simple().to_string().chars().take(16).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_status_follows_iso_20022() {
        // Pending, settled, changed, rejected.
        let cases = [
            ([3, 0, 0, 0], "PDNG"),
            ([1, 0, 0, 2], "PDNG"),
            ([0, 3, 0, 0], "ACSC"),
            ([0, 2, 1, 0], "ACWC"),
            ([0, 0, 3, 0], "ACWC"),
            ([0, 0, 0, 3], "RJCT"),
            ([0, 2, 0, 1], "PART"),
            ([1, 2, 0, 0], "PART"),
            ([1, 1, 0, 1], "PART"),
        ];
        for (counts, expected) in cases {
            assert_eq!(group_status(&counts.map(|count| (count, 0)), false), expected, "{counts:?}");
        }
        assert_eq!(group_status(&[2, 1, 0, 0].map(|count| (count, 0)), true), "ACSP");
    }
}
