//! The commands that the log delivers to the book, and the book's replies.

pub use crate::outcome::{
    CHAIN_ENDS_MAX, ChainOutcome, EVENTS_MAX, OpeningStatus, TimestampedStatus, TransferOutcomeWithBalances,
};

use crate::account::{Account, Balances};
use crate::account_opening::{AccountOpening, LimitChange};
use crate::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementCommand};
use crate::behaviour::Behaviour;
use crate::error::DecodeError;
use crate::history::callers::CALLER_NAME_BYTES_MAX;
use crate::loan::command::{LOAN_OPERATIONS_MAX, LoanCommand, LoanReply};
use crate::payment::ChainEnd;
use crate::payment_files::{BatchOperation, BatchReply};
use crate::quantity::{AccountId, Amount, Timestamp, TransferId};
use crate::status::agreement::AgreementStatus;
use crate::status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
use crate::transfer::Transfer;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A decoded log entry. The accompanying `stamp` is the timestamp of its last event: event `i` of `n` has
/// `stamp - n + 1 + i`, so timestamps are unique and increase in event order. Commands whose events create
/// several records use several timestamps per event; see [`Command::timestamp_count`].
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    /// Opens accounts. The reply is [`Reply::Accounts`].
    CreateAccounts(&'a [Account]),
    /// Posts transfers. The reply is [`Reply::Transfers`].
    CreateTransfers(&'a [Transfer]),
    /// Like [`Command::CreateTransfers`], but the reply is [`Reply::Receipts`], with the balances after each
    /// transfer.
    CreateTransfersWithBalances(&'a [Transfer]),
    /// Opens accounts with limits and opening balances. The reply is [`Reply::Openings`].
    OpenAccounts(&'a [AccountOpening]),
    /// Changes account limits. The reply is [`Reply::Limits`].
    SetLimits(&'a [LimitChange]),
    /// Posts or voids entire chains of pending transfers. The reply is [`Reply::ChainEnds`].
    EndChains(&'a [ChainEnd]),
    /// Products, loan events and day-end, encoded by [`LoanCommand`] because their terms vary in size. The
    /// reply is [`Reply::Loans`].
    Loans(&'a [u8]),
    /// A command for the payment file registry, encoded by [`BatchOperation`]. The reply is [`Reply::Batch`].
    Batch(&'a [u8]),
    /// Account agreements and deposit products, encoded by [`AgreementCommand`]. The reply is
    /// [`Reply::Agreements`].
    Agreements(&'a [u8]),
    /// Activates a behaviour version; see [`Behaviour`]. The reply is [`Reply::Done`].
    Behave(&'a Behaviour),
    /// Names the caller of the following commands, to be recorded in history; see
    /// [`callers`](crate::callers). The reply is [`Reply::Done`].
    Caller(&'a str),
    /// An entry of a known kind with a malformed body. It has no effect. Current releases never append such a
    /// command to the log, but 0.1.0 did. The reply is [`Reply::Done`].
    Unreadable {
        /// The entry's command kind, one of [`kind`].
        kind: u16,
        /// The raw body from the log.
        body: &'a [u8],
    },
    /// Only advances time, which expires pending transfers. The reply is [`Reply::Done`].
    Pulse,
}

/// The numbers of the command kinds in the log. They must never change. The book never uses numbers from 256
/// upwards.
pub mod kind {
    /// The kind number of the command that only advances time.
    pub const PULSE: u16 = 0;
    /// The kind number of the command that opens accounts.
    pub const CREATE_ACCOUNTS: u16 = 1;
    /// The kind number of the command that posts transfers.
    pub const CREATE_TRANSFERS: u16 = 2;
    /// The kind number of the command that posts transfers and returns balances.
    pub const CREATE_TRANSFERS_WITH_BALANCES: u16 = 3;
    /// The kind number of the command that opens accounts with limits and opening balances.
    pub const OPEN_ACCOUNTS: u16 = 4;
    /// The kind number of the command that changes account limits.
    pub const SET_LIMITS: u16 = 5;
    /// The kind number of the command that posts or voids entire chains.
    pub const END_CHAINS: u16 = 6;
    /// The kind number of the commands for products, loans and day-end.
    pub const LOANS: u16 = 7;
    /// The kind number of the commands for payment and loan files.
    pub const PAYMENT_FILE_COMMAND: u16 = 8;
    /// The kind number of the command that activates a behaviour version.
    pub const SET_BEHAVIOUR_VERSION: u16 = 9;
    /// The kind number of the commands for deposit products and account agreements.
    pub const AGREEMENTS: u16 = 10;
    /// The kind number of the command that names the caller of the following commands.
    pub const CALLER: u16 = 200;
}

impl<'a> Command<'a> {
    /// Encodes the command for the log as its kind and the unchanged bytes of its events.
    pub fn encode(&self) -> (u16, &'a [u8]) {
        match self {
            Command::Pulse => (kind::PULSE, &[]),
            Command::CreateAccounts(events) => (kind::CREATE_ACCOUNTS, events.as_bytes()),
            Command::CreateTransfers(events) => (kind::CREATE_TRANSFERS, events.as_bytes()),
            Command::CreateTransfersWithBalances(events) => {
                (kind::CREATE_TRANSFERS_WITH_BALANCES, events.as_bytes())
            }
            Command::OpenAccounts(events) => (kind::OPEN_ACCOUNTS, events.as_bytes()),
            Command::SetLimits(events) => (kind::SET_LIMITS, events.as_bytes()),
            Command::EndChains(events) => (kind::END_CHAINS, events.as_bytes()),
            Command::Loans(body) => (kind::LOANS, body),
            Command::Batch(body) => (kind::PAYMENT_FILE_COMMAND, body),
            Command::Agreements(body) => (kind::AGREEMENTS, body),
            Command::Behave(version) => (kind::SET_BEHAVIOUR_VERSION, version.as_bytes()),
            Command::Caller(name) => (kind::CALLER, name.as_bytes()),
            Command::Unreadable { kind, body } => (*kind, body),
        }
    }

    /// Like [`Command::decode`], for entries that are already in a log. A malformed entry of a known kind
    /// becomes [`Command::Unreadable`], so that a ledger containing one still opens.
    ///
    /// # Errors
    /// Returns an error if this release does not know the kind, which means that a newer release
    /// wrote it.
    pub fn decode_log_entry(number: u16, body: &'a [u8]) -> Result<Self, DecodeError> {
        match Self::decode(number, body) {
            Err(_)
                if (kind::CREATE_ACCOUNTS..=kind::PAYMENT_FILE_COMMAND).contains(&number)
                    || number == kind::AGREEMENTS =>
            {
                Ok(Command::Unreadable { kind: number, body })
            }
            decoded => decoded,
        }
    }

    /// Decodes a command produced by [`Command::encode`]. `body` must be aligned to 16 bytes.
    ///
    /// # Errors
    /// Returns an error if the kind and body are not a valid command in this release.
    pub fn decode(number: u16, body: &'a [u8]) -> Result<Self, DecodeError> {
        let bytes = body.len();
        let command = match number {
            kind::PULSE if body.is_empty() => Command::Pulse,
            kind::CREATE_ACCOUNTS => Command::CreateAccounts(decode_events(body)?),
            kind::CREATE_TRANSFERS => Command::CreateTransfers(decode_events(body)?),
            kind::CREATE_TRANSFERS_WITH_BALANCES => {
                Command::CreateTransfersWithBalances(decode_events(body)?)
            }
            kind::OPEN_ACCOUNTS => Command::OpenAccounts(decode_events(body)?),
            kind::SET_LIMITS => Command::SetLimits(decode_events(body)?),
            kind::END_CHAINS => Command::EndChains(decode_events(body)?),
            kind::LOANS => {
                LoanCommand::check(body)?;
                Command::Loans(body)
            }
            kind::PAYMENT_FILE_COMMAND => {
                BatchOperation::decode(body)?;
                Command::Batch(body)
            }
            kind::AGREEMENTS => {
                AgreementCommand::decode(body)?;
                Command::Agreements(body)
            }
            kind::SET_BEHAVIOUR_VERSION => Command::Behave(
                Behaviour::ref_from_bytes(body)
                    .map_err(|_| DecodeError::InvalidBehaviourVersion { bytes })?,
            ),
            kind::CALLER => {
                let name = core::str::from_utf8(body).ok().filter(|name| name.len() <= CALLER_NAME_BYTES_MAX);
                Command::Caller(name.ok_or(DecodeError::InvalidCallerName { bytes })?)
            }
            _ => return Err(DecodeError::UnknownKind { kind: number, bytes }),
        };
        let (count, max) = (command.event_count(), command.event_count_max());
        if count > max {
            return Err(DecodeError::TooManyEvents { count, max });
        }
        Ok(command)
    }

    /// Returns the number of events in the command.
    pub fn event_count(&self) -> usize {
        match self {
            Command::CreateAccounts(events) => events.len(),
            Command::CreateTransfers(events) | Command::CreateTransfersWithBalances(events) => events.len(),
            Command::OpenAccounts(events) => events.len(),
            Command::SetLimits(events) => events.len(),
            Command::EndChains(events) => events.len(),
            Command::Loans(body) => LoanCommand::event_and_timestamp_counts(body).0,
            Command::Agreements(body) => AgreementCommand::event_and_timestamp_counts(body).0,
            Command::Batch(_) => 1,
            Command::Behave(_) | Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => 0,
        }
    }

    /// Returns the maximum number of events, so that the command fits in a log entry and its timestamps span
    /// only a very short time.
    pub const fn event_count_max(&self) -> usize {
        match self {
            Command::OpenAccounts(_) => EVENTS_MAX / 2,
            Command::EndChains(_) => CHAIN_ENDS_MAX,
            Command::Loans(_) => LOAN_OPERATIONS_MAX,
            Command::Agreements(_) => AGREEMENT_OPERATIONS_MAX,
            Command::Batch(_) => 1,
            Command::CreateAccounts(_)
            | Command::CreateTransfers(_)
            | Command::CreateTransfersWithBalances(_)
            | Command::SetLimits(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => EVENTS_MAX,
        }
    }

    /// Returns the number of timestamps that the command uses: one for each record that it can create.
    pub fn timestamp_count(&self) -> usize {
        match self {
            Command::OpenAccounts(events) => events.len().saturating_mul(2),
            Command::EndChains(events) => events.len().saturating_mul(EVENTS_MAX),
            Command::Loans(body) => LoanCommand::event_and_timestamp_counts(body).1,
            Command::Agreements(body) => AgreementCommand::event_and_timestamp_counts(body).1,
            Command::CreateAccounts(_)
            | Command::CreateTransfers(_)
            | Command::CreateTransfersWithBalances(_)
            | Command::SetLimits(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => self.event_count(),
        }
    }
}

fn decode_events<T: FromBytes + Immutable + KnownLayout>(body: &[u8]) -> Result<&[T], DecodeError> {
    <[T]>::ref_from_bytes(body)
        .map_err(|_| DecodeError::MisalignedRecords { bytes: body.len(), record_bytes: size_of::<T>() })
}

/// The results of a command, in the order of its events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The reply to [`Command::CreateAccounts`].
    Accounts(Vec<TimestampedStatus<CreateAccountStatus>>),
    /// The reply to [`Command::CreateTransfers`].
    Transfers(Vec<TimestampedStatus<CreateTransferStatus>>),
    /// The reply to [`Command::CreateTransfersWithBalances`].
    Receipts(Vec<TransferOutcomeWithBalances>),
    /// The reply to [`Command::OpenAccounts`].
    Openings(Vec<TimestampedStatus<OpeningStatus>>),
    /// The reply to [`Command::SetLimits`].
    Limits(Vec<TimestampedStatus<SetLimitStatus>>),
    /// The reply to [`Command::EndChains`].
    ChainEnds(Vec<ChainOutcome>),
    /// The reply to [`Command::Loans`].
    Loans(LoanReply),
    /// The reply to [`Command::Agreements`].
    Agreements(Vec<TimestampedStatus<AgreementStatus>>),
    /// The reply to [`Command::Batch`].
    Batch(BatchReply),
    /// The reply to a command that has no result.
    Done,
}

/// Selects entries of one account. A zero field is ignored; all other conditions must match.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AccountFilter {
    /// The account whose entries are selected. Zero and the maximum id match nothing.
    pub account_id: AccountId,
    /// The client-defined `user_data_128` that a transfer must have.
    pub user_data_128: u128,
    /// The client-defined `user_data_64` that a transfer must have.
    pub user_data_64: u64,
    /// The client-defined `user_data_32` that a transfer must have.
    pub user_data_32: u32,
    /// The transfer's code.
    pub code: u16,
    /// The inclusive lower bound on an entry's timestamp; zero for none.
    pub timestamp_min: Timestamp,
    /// The inclusive upper bound on an entry's timestamp; zero for none.
    pub timestamp_max: Timestamp,
    /// The maximum number of results; zero returns nothing.
    pub limit: u32,
    /// Whether to include entries that debit the account.
    pub debits: bool,
    /// Whether to include entries that credit the account.
    pub credits: bool,
    /// Whether to return the newest entries first.
    pub reversed: bool,
}

impl AccountFilter {
    /// Selects all entries of an account, oldest first, up to the capacity of one reply.
    pub fn of(account_id: AccountId) -> Self {
        let limit = u32::try_from(crate::EVENTS_MAX).unwrap_or(u32::MAX);
        Self { account_id, limit, debits: true, credits: true, ..Self::default() }
    }
}

/// Selects accounts or transfers. A zero field is ignored; all other conditions must match.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct QueryFilter {
    /// The client-defined `user_data_128` that a record must have.
    pub user_data_128: u128,
    /// The client-defined `user_data_64` that a record must have.
    pub user_data_64: u64,
    /// The client-defined `user_data_32` that a record must have.
    pub user_data_32: u32,
    /// The record's currency or asset.
    pub ledger: u32,
    /// The record's code.
    pub code: u16,
    /// The inclusive lower bound on a record's timestamp; zero for none.
    pub timestamp_min: Timestamp,
    /// The inclusive upper bound on a record's timestamp; zero for none.
    pub timestamp_max: Timestamp,
    /// The maximum number of results; zero returns nothing.
    pub limit: u32,
    /// Whether to return the newest records first.
    pub reversed: bool,
}

/// The balances of an account immediately after one of its entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BalancesAfterEntry {
    /// The entry's timestamp.
    pub timestamp: Timestamp,
    /// The balances after the entry.
    pub balances: Balances,
}

/// An open pending transfer, as seen by the account holder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenPending {
    /// The id of the pending transfer.
    pub id: TransferId,
    /// The reserved amount.
    pub amount: Amount,
    /// The pending transfer's expiry time; zero means never.
    pub expires_at: Timestamp,
}

impl Command<'_> {
    /// Returns the number of timestamps that the command uses in a book that gives each transfer this many.
    pub fn timestamp_count_with(&self, per_transfer: u64) -> usize {
        let has_transfers = matches!(
            self,
            Self::CreateTransfers(_) | Self::CreateTransfersWithBalances(_) | Self::EndChains(_)
        );
        self.timestamp_count().saturating_mul(if has_transfers {
            usize::try_from(per_transfer).unwrap_or(usize::MAX)
        } else {
            1
        })
    }
}
