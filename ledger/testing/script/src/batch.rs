//! The events that a script has put together and not sent yet.

use fen_book::{AccountOpening, Transfer};

/// How an event's outcome is told.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum OutputFormat {
    /// A line of words; for accounts nothing where all is well.
    Text(String),
    /// The same, with what the accounts hold after it.
    Receipt(String),
    /// The bare status behind the changed fields.
    Fields(String),
}

/// What the last event of a chain is linked to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChainTermination {
    /// It is not linked: the chain ends with it.
    End,
    /// It is linked, but nothing follows.
    Dangling,
}

/// The events that the lines since `batch` or `chain` have put together.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) accounts: Vec<(AccountOpening, OutputFormat)>,
    pub(crate) transfers: Vec<(Transfer, OutputFormat)>,
    /// Within `chain`.
    pub(crate) chain: Option<ChainTermination>,
    /// Whether `chain` stands within `batch`, so that its end is not yet the end of the batch.
    pub(crate) nested: bool,
}
