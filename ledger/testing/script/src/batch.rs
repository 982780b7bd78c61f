//! The events that a script has collected but not yet sent.

use fen_book::{AccountOpening, Transfer};

/// The output format for an event's outcome.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum OutputFormat {
    /// A line of text. For accounts, nothing is output on success.
    Text(String),
    /// A line of text followed by the resulting account balances.
    TextWithBalances(String),
    /// The changed fields followed by the bare status.
    ChangedFields(String),
}

/// The link flag of a chain's last event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastEventLinkFlag {
    /// The event is not linked, so it ends the chain.
    EndsChain,
    /// The event is linked, but no event follows.
    LeavesChainOpen,
}

/// The events collected since `batch` or `chain`.
#[derive(Default)]
pub(crate) struct ScriptBatch {
    pub(crate) accounts: Vec<(AccountOpening, OutputFormat)>,
    pub(crate) transfers: Vec<(Transfer, OutputFormat)>,
    /// Set while inside `chain`.
    pub(crate) chain_end_flag: Option<LastEventLinkFlag>,
    /// Whether `chain` is nested in `batch`, so that its end does not end the batch.
    pub(crate) is_chain_inside_batch: bool,
}
