//! What the bank answers: `pain.002` about a file, its items' outcomes as CSV or NDJSON, statements and notifications.

mod entry;
pub mod lines;
pub mod statement;
pub mod status_report;

use crate::file_folder::{DeskFault, Filed};
use crate::item::{Block, FilePiece, Item};
use crate::item_outcomes::Spool;
use crate::outcome::{Outcome, Word};
use std::io;
use uuid::Uuid;

/// Why a report could not be made.
#[derive(Debug)]
pub enum ReportFault {
    /// File or outcomes can't be read.
    Desk(DeskFault),
    /// The report can't be written.
    Written(io::Error),
}

impl From<DeskFault> for ReportFault {
    fn from(fault: DeskFault) -> Self {
        Self::Desk(fault)
    }
}

impl From<crate::reason::FileFault> for ReportFault {
    fn from(fault: crate::reason::FileFault) -> Self {
        Self::Desk(fault.into())
    }
}

impl From<io::Error> for ReportFault {
    fn from(fault: io::Error) -> Self {
        Self::Written(fault)
    }
}

/// What stands in a file, beside what its items came to.
#[derive(Debug)]
pub(crate) enum ReportPiece {
    /// A block begins.
    Block(Block),
    /// An item and its outcome.
    Item(u64, Item, Outcome),
}

/// Reads file and outcomes side by side.
pub(crate) fn side_by_side(
    filed: &Filed,
    is_cancelled: bool,
    mut tell: impl FnMut(ReportPiece) -> Result<(), ReportFault>,
) -> Result<(), ReportFault> {
    let mut spool: Spool = filed.spool()?;
    let mut source = filed.source()?;
    let mut position = 0;
    while let Some(piece) = source.next_piece()? {
        match piece {
            FilePiece::Head(_) => {}
            FilePiece::Block(block) => tell(ReportPiece::Block(*block))?,
            FilePiece::Item(item) => {
                let mut outcome = spool.get(position)?;
                if is_cancelled && !outcome.is_final() {
                    outcome = Outcome::refused(crate::reason::Reason::Cancelled);
                }
                tell(ReportPiece::Item(position, item, outcome))?;
                position += 1;
            }
        }
    }
    Ok(())
}

/// How many items there are of each word, and what they come to as control sums.
pub(crate) type StatusTally = [(u64, u128); Word::ALL.len()];

/// What banks call the whole of so many items of each word, by the definitions of ISO 20022's external code sets: `PART` is
/// that some are accepted and others are not yet, or never; `ACSP` that all are accepted for execution, and not all settled.
/// `is_accepted` says that what is pending is accepted: it is reserved, and being posted.
pub(crate) fn group_word(tally: &StatusTally, is_accepted: bool) -> &'static str {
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

/// An id of 31 characters for one message: when it was made, and a hash of what it is about.
pub(crate) fn message_id(what: &str, created: &str) -> String {
    let instant: String = created.chars().filter(char::is_ascii_digit).take(14).collect();
    format!("{instant}-{}", short_hash(&format!("{what} {created}")))
}

/// Sixteen digits that follow from a text.
pub(crate) fn short_hash(what: &str) -> String {
    Uuid::new_v5(&Uuid::NAMESPACE_OID, what.as_bytes()).simple().to_string().chars().take(16).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_called_what_the_standard_calls_it() {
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
        for (counts, word) in cases {
            assert_eq!(group_word(&counts.map(|count| (count, 0)), false), word, "{counts:?}");
        }
        assert_eq!(group_word(&[2, 1, 0, 0].map(|count| (count, 0)), true), "ACSP");
    }
}
