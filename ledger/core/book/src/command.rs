//! What the log carries to the book, and what the book answers.

pub use crate::outcome::{CHAIN_ENDS_MAX, ChainOutcome, EVENTS_MAX, OpeningStatus, Outcome, Receipt};

use crate::account::{Account, Balances};
use crate::agreement::command::{AGREEMENT_ORDERS_MAX, AgreementCommand};
use crate::agreement::status::AgreementStatus;
use crate::behaviour::Behaviour;
use crate::callers::NAME_MAX;
use crate::loan::command::{LoanCommand, LoanReply, ORDERS_MAX};
use crate::opening::{AccountOpening, ChainEnd, LimitChange};
use crate::payment_files::{BatchOrder, BatchReply};
use crate::quantity::{AccountId, Amount, Timestamp, TransferId};
use crate::status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
use crate::transfer::Transfer;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// One entry of the log, decoded. `stamp` (given beside it) is that of its last event: event `i` of `n` bears
/// `stamp - n + 1 + i`, so stamps rise in event order and no two events share one. Commands whose events make
/// several records take several stamps an event; see [`Command::stamp_count`].
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    /// Opens accounts; answered by [`Reply::Accounts`].
    CreateAccounts(&'a [Account]),
    /// Posts transfers; answered by [`Reply::Transfers`].
    CreateTransfers(&'a [Transfer]),
    /// As [`Command::CreateTransfers`]; answered by [`Reply::Receipts`], with the balances after each.
    CreateTransfersWithBalances(&'a [Transfer]),
    /// Opens accounts with limits and opening balances; answered by [`Reply::Openings`].
    OpenAccounts(&'a [AccountOpening]),
    /// Changes accounts' limits; answered by [`Reply::Limits`].
    SetLimits(&'a [LimitChange]),
    /// Posts or voids whole chains of pending transfers; answered by [`Reply::ChainEnds`].
    EndChains(&'a [ChainEnd]),
    /// Products, loan events and day-end, as [`LoanCommand`] encodes them: their
    /// terms have no fixed size. Answered by [`Reply::Loans`].
    Loans(&'a [u8]),
    /// An order to the registry of payment files, as [`BatchOrder`] encodes it. Answered by [`Reply::Batch`].
    Batch(&'a [u8]),
    /// What is agreed on accounts, and deposit products, as [`AgreementCommand`] encodes them. Answered by [`Reply::Agreements`].
    Agreements(&'a [u8]),
    /// From here on the books go by these rules; see [`Behaviour`]. Answered by [`Reply::Done`].
    Behave(&'a Behaviour),
    /// Who asks for the commands behind it, for history to tell; see [`callers`](crate::callers). Answered by [`Reply::Done`].
    Caller(&'a str),
    /// An entry of a known kind whose body cannot be read: nothing of it is done. No release takes such a command into its log
    /// any more, but 0.1.0 did. Answered by [`Reply::Done`].
    Unreadable {
        /// One of [`kind`].
        kind: u16,
        /// As the log has it.
        body: &'a [u8],
    },
    /// Changes nothing but what the passing of time changes (expiries); answered by [`Reply::Done`].
    Pulse,
}

/// What a command's kind is called in the log, numbered for ever. Numbers from 256 on are never the book's.
pub mod kind {
    /// Nothing but the passing of time.
    pub const PULSE: u16 = 0;
    /// Opens accounts.
    pub const CREATE_ACCOUNTS: u16 = 1;
    /// Posts transfers.
    pub const CREATE_TRANSFERS: u16 = 2;
    /// Posts transfers, answered with balances.
    pub const CREATE_TRANSFERS_WITH_BALANCES: u16 = 3;
    /// Opens accounts with limits and opening balances.
    pub const OPEN_ACCOUNTS: u16 = 4;
    /// Changes accounts' limits.
    pub const SET_LIMITS: u16 = 5;
    /// Posts or voids whole chains.
    pub const END_CHAINS: u16 = 6;
    /// Products, loans, day-end.
    pub const LOANS: u16 = 7;
    /// Orders of files of payments and loans.
    pub const BATCH: u16 = 8;
    /// A version of the rules comes into force.
    pub const BEHAVE: u16 = 9;
    /// Deposit products, and what is agreed on accounts.
    pub const AGREEMENTS: u16 = 10;
    /// Names who asks for what follows.
    pub const CALLER: u16 = 200;
}

impl<'a> Command<'a> {
    /// The command as the log keeps it: its kind, and its events' bytes as they came.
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
            Command::Batch(body) => (kind::BATCH, body),
            Command::Agreements(body) => (kind::AGREEMENTS, body),
            Command::Behave(version) => (kind::BEHAVE, version.as_bytes()),
            Command::Caller(name) => (kind::CALLER, name.as_bytes()),
            Command::Unreadable { kind, body } => (*kind, body),
        }
    }

    /// As [`Command::decode`], for what is in a log already: an entry of a known kind that cannot be read is
    /// [`Command::Unreadable`], so that books in which one stands open all the same.
    ///
    /// # Errors
    /// In words, where the kind is none of this release: a newer one wrote it.
    pub fn of_log(number: u16, body: &'a [u8]) -> Result<Self, String> {
        match Self::decode(number, body) {
            Err(_)
                if (kind::CREATE_ACCOUNTS..=kind::BATCH).contains(&number) || number == kind::AGREEMENTS =>
            {
                Ok(Command::Unreadable { kind: number, body })
            }
            decoded => decoded,
        }
    }

    /// The command that [`Command::encode`] made. `body` must be aligned to 16 bytes.
    ///
    /// # Errors
    /// In words, where kind and body are no command of this release.
    pub fn decode(number: u16, body: &'a [u8]) -> Result<Self, String> {
        let command = match number {
            kind::PULSE if body.is_empty() => Command::Pulse,
            kind::CREATE_ACCOUNTS => Command::CreateAccounts(decode_events(body)?),
            kind::CREATE_TRANSFERS => Command::CreateTransfers(decode_events(body)?),
            kind::CREATE_TRANSFERS_WITH_BALANCES => Command::CreateTransfersWithBalances(decode_events(body)?),
            kind::OPEN_ACCOUNTS => Command::OpenAccounts(decode_events(body)?),
            kind::SET_LIMITS => Command::SetLimits(decode_events(body)?),
            kind::END_CHAINS => Command::EndChains(decode_events(body)?),
            kind::LOANS => {
                LoanCommand::check(body)?;
                Command::Loans(body)
            }
            kind::BATCH => {
                BatchOrder::decode(body)?;
                Command::Batch(body)
            }
            kind::AGREEMENTS => {
                AgreementCommand::decode(body)?;
                Command::Agreements(body)
            }
            kind::BEHAVE => Command::Behave(
                Behaviour::ref_from_bytes(body)
                    .map_err(|_| format!("{} bytes are no version", body.len()))?,
            ),
            kind::CALLER => {
                let name = core::str::from_utf8(body).ok().filter(|name| name.len() <= NAME_MAX);
                Command::Caller(name.ok_or_else(|| format!("{} bytes are no name", body.len()))?)
            }
            _ => {
                return Err(format!("kind {number} with {} bytes is no command of this release", body.len()));
            }
        };
        let (count, max) = (command.event_count(), command.event_count_max());
        if count > max {
            return Err(format!("{count} events in one command; at most {max} are allowed"));
        }
        Ok(command)
    }

    /// How many events it holds.
    pub fn event_count(&self) -> usize {
        match self {
            Command::CreateAccounts(events) => events.len(),
            Command::CreateTransfers(events) | Command::CreateTransfersWithBalances(events) => events.len(),
            Command::OpenAccounts(events) => events.len(),
            Command::SetLimits(events) => events.len(),
            Command::EndChains(events) => events.len(),
            Command::Loans(body) => LoanCommand::counts(body).0,
            Command::Agreements(body) => AgreementCommand::counts(body).0,
            Command::Batch(_) => 1,
            Command::Behave(_) | Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => 0,
        }
    }

    /// How many events it may hold, so that its bytes fit an entry of the log and its stamps a moment.
    pub const fn event_count_max(&self) -> usize {
        match self {
            Command::OpenAccounts(_) => EVENTS_MAX / 2,
            Command::EndChains(_) => CHAIN_ENDS_MAX,
            Command::Loans(_) => ORDERS_MAX,
            Command::Agreements(_) => AGREEMENT_ORDERS_MAX,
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

    /// How many stamps it takes: one for each record that it can make.
    pub fn stamp_count(&self) -> usize {
        match self {
            Command::OpenAccounts(events) => events.len().saturating_mul(2),
            Command::EndChains(events) => events.len().saturating_mul(EVENTS_MAX),
            Command::Loans(body) => LoanCommand::counts(body).1,
            Command::Agreements(body) => AgreementCommand::counts(body).1,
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

fn decode_events<T: FromBytes + Immutable + KnownLayout>(body: &[u8]) -> Result<&[T], String> {
    <[T]>::ref_from_bytes(body).map_err(|_| {
        format!("{} bytes are no whole number of aligned {}-byte records", body.len(), size_of::<T>())
    })
}

/// The answers to a command, in the order of its events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// To [`Command::CreateAccounts`].
    Accounts(Vec<Outcome<CreateAccountStatus>>),
    /// To [`Command::CreateTransfers`].
    Transfers(Vec<Outcome<CreateTransferStatus>>),
    /// To [`Command::CreateTransfersWithBalances`].
    Receipts(Vec<Receipt>),
    /// To [`Command::OpenAccounts`].
    Openings(Vec<Outcome<OpeningStatus>>),
    /// To [`Command::SetLimits`].
    Limits(Vec<Outcome<SetLimitStatus>>),
    /// To [`Command::EndChains`].
    ChainEnds(Vec<ChainOutcome>),
    /// To [`Command::Loans`].
    Loans(LoanReply),
    /// To [`Command::Agreements`].
    Agreements(Vec<Outcome<AgreementStatus>>),
    /// To [`Command::Batch`].
    Batch(BatchReply),
    /// To a command that asks for no answer.
    Done,
}

/// Which entries of one account are asked for. Zero in a field is no test; tests are joined by AND.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AccountFilter {
    /// Zero or the largest id finds nothing.
    pub account_id: AccountId,
    /// The client's own.
    pub user_data_128: u128,
    /// The client's own.
    pub user_data_64: u64,
    /// The client's own.
    pub user_data_32: u32,
    /// The transfer's code.
    pub code: u16,
    /// Inclusive; zero is none.
    pub timestamp_min: Timestamp,
    /// Inclusive; zero is none.
    pub timestamp_max: Timestamp,
    /// At most so many; zero finds nothing.
    pub limit: u32,
    /// Entries that debit the account.
    pub debits: bool,
    /// Entries that credit the account.
    pub credits: bool,
    /// Newest first.
    pub reversed: bool,
}

impl AccountFilter {
    /// All entries of an account, oldest first, as many as one answer takes.
    pub fn of(account_id: AccountId) -> Self {
        let limit = u32::try_from(crate::EVENTS_MAX).unwrap_or(u32::MAX);
        Self { account_id, limit, debits: true, credits: true, ..Self::default() }
    }
}

/// Which accounts or transfers are asked for. Zero in a field is no test; tests are joined by AND.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct QueryFilter {
    /// The client's own.
    pub user_data_128: u128,
    /// The client's own.
    pub user_data_64: u64,
    /// The client's own.
    pub user_data_32: u32,
    /// Currency or asset.
    pub ledger: u32,
    /// The record's code.
    pub code: u16,
    /// Inclusive; zero is none.
    pub timestamp_min: Timestamp,
    /// Inclusive; zero is none.
    pub timestamp_max: Timestamp,
    /// At most so many; zero finds nothing.
    pub limit: u32,
    /// Newest first.
    pub reversed: bool,
}

/// The balances of an account right after one of its entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BalanceLine {
    /// The entry's stamp.
    pub timestamp: Timestamp,
    /// After it.
    pub balances: Balances,
}

/// An open pending transfer, as an account's holder would see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenPending {
    /// The transfer that reserves.
    pub id: TransferId,
    /// How much.
    pub amount: Amount,
    /// When it expires; zero is never.
    pub expires_at: Timestamp,
}
