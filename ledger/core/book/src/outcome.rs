//! What a command's events come to, and how many events a command may hold.

use crate::account::Balances;
use crate::quantity::Timestamp;
use crate::status::{CreateAccountStatus, CreateTransferStatus};

/// The most events in one command: 1 MiB of records less one header, as in the protocol that Fen's users know.
pub const EVENTS_MAX: usize = 8_189;

/// The most chains that one command ends: each may have as many members as a command has events.
pub const CHAIN_ENDS_MAX: usize = 64;

/// The answer to one event: when it was posted (of the first time, for `exists`), or when it was refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Outcome<S> {
    /// See above.
    pub timestamp: Timestamp,
    /// Why.
    pub status: S,
}

/// The answer to a transfer, with what its accounts held right after it; refused, what they hold is not told.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Receipt {
    /// As without balances.
    pub outcome: Outcome<CreateTransferStatus>,
    /// Of the debit account.
    pub debit: Option<Balances>,
    /// Of the credit account.
    pub credit: Option<Balances>,
}

/// The answer to an opening: the account's, and why its opening balance was refused, where it was.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpeningStatus {
    /// [`CreateAccountStatus::OpeningBalanceRefused`] where the transfer is why.
    pub account: CreateAccountStatus,
    /// Why.
    pub transfer: Option<CreateTransferStatus>,
}

/// The answer to the end of a chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChainOutcome {
    /// Created, or the first refusal among the members; then none of them was ended.
    pub outcome: Outcome<CreateTransferStatus>,
    /// How many pending transfers were ended.
    pub members: u32,
}
