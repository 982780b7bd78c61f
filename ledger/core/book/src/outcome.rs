//! Outcomes of a command's events, and limits on the number of events per command.

use crate::account::Balances;
use crate::quantity::Timestamp;
use crate::status::{CreateAccountStatus, CreateTransferStatus};

/// Maximum events per command: 1 MiB of records minus one header, as in `TigerBeetle`'s protocol.
pub const EVENTS_MAX: usize = 8_189;

/// Maximum chains resolved by one command. Each chain may have as many transfers as a command has events.
pub const CHAIN_ENDS_MAX: usize = 64;

/// The result of one event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampedStatus<S> {
    /// The time the event was posted or rejected. For `exists`, the time of the original posting.
    pub timestamp: Timestamp,
    /// The event's status.
    pub status: S,
}

/// The result of a transfer, with its accounts' balances immediately afterwards. A rejected transfer has no
/// balances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransferOutcomeWithBalances {
    /// The transfer's timestamp and status, the same as in a result without balances.
    pub outcome: TimestampedStatus<CreateTransferStatus>,
    /// The debit account's balances.
    pub debit: Option<Balances>,
    /// The credit account's balances.
    pub credit: Option<Balances>,
}

/// The result of opening an account, with the reason if its opening balance was rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpeningStatus {
    /// The account's status. [`CreateAccountStatus::OpeningBalanceRefused`] if the transfer caused the
    /// rejection.
    pub account: CreateAccountStatus,
    /// The reason why the opening balance transfer was rejected.
    pub transfer: Option<CreateTransferStatus>,
}

/// The result of resolving a chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChainOutcome {
    /// The chain's status: created, or the first rejection in the chain, in which case no transfer was resolved.
    pub outcome: TimestampedStatus<CreateTransferStatus>,
    /// Number of pending transfers resolved.
    pub members: u32,
}

/// The number of timestamps per transfer in a book that has takings loans. The later half is for a repayment, and the
/// others are for a refund and for the transfer itself.
pub const TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS: u64 = 32;

/// The same number before behaviour version 7.
pub(crate) const TIMESTAMPS_PER_TRANSFER_WITHOUT_FUNDERS: u64 = 8;
