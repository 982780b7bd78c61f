//! Who brings a payment file, and what was found in it.

use crate::check::CheckedFile;
use fen_book::batches::BatchFile;
use fen_terms::Day;

/// Who brings a file, and when.
#[derive(Clone, Debug)]
pub struct Submission<'a> {
    /// Who.
    pub by: &'a str,
    /// The file's name, where it tells none itself.
    pub message_id: Option<&'a str>,
    /// The bank's day.
    pub today: Day,
    /// The calendar's day and its minute, in the bank's zone.
    pub now: (Day, u16),
    /// How many transfers the books link, all or none; see [`crate::books::Room`].
    pub chain_max: usize,
    /// Whether only those payments are made that no earlier file has made.
    pub only_new: bool,
}

/// What was found of a file, whether it is taken or not.
#[derive(Clone, Debug)]
pub struct FileInspection {
    /// What it holds.
    pub checked: CheckedFile,
    /// How the registry is to know it.
    pub file: BatchFile,
    /// The day on which books that know none yet begin with it.
    pub starts_on: Option<Day>,
}
