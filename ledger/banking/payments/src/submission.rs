//! The submission of a payment file, and the result of validating it.

use crate::check::CheckedFile;
use fen_book::payment_files::BatchFile;
use fen_terms::Day;

/// The submitter of a file and the time of submission.
#[derive(Clone, Debug)]
pub struct Submission<'a> {
    /// The submitting user.
    pub submitted_by: &'a str,
    /// The message id to use if the file has none.
    pub default_message_id: Option<&'a str>,
    /// The business date.
    pub today: Day,
    /// The calendar date and the minute of the day, in the bank's time zone.
    pub local_time: (Day, u16),
    /// The maximum number of transfers in one atomic linked chain. See [`crate::ledger::BatchLimits`].
    pub linked_transfers_max: usize,
    /// Whether to make only the payments that no earlier file has made.
    pub skips_duplicates: bool,
}

/// The result of inspecting a file, whether or not it is accepted.
#[derive(Clone, Debug)]
pub struct FileInspection {
    /// The validated contents.
    pub validation_summary: CheckedFile,
    /// The file's description for the registry.
    pub registry_record: BatchFile,
    /// The initial business date that the file sets, if the ledger has none yet.
    pub initial_business_date: Option<Day>,
}
