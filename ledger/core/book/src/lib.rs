//! The book: a state machine of accounts, transfers and loans that is a pure function of the log.
//!
//! **Invariants.** The same commands produce the same bytes on every replica and in every release. The crate uses
//! no clock, disk, network, randomness, hash iteration order or floating point, and uses threads only to calculate
//! pure functions in advance. Debits equal credits in every ledger after every command. Records that have left
//! memory are read back, unchanged, through a trait that the owner implements: see [`retirement`].
//!
//! **Subjects.** Each subject has its state, its rules and its queries in one module, and implements them as
//! methods of [`Book`]. A rule first plans, which only reads and may reject, and then posts, which cannot fail.
//! Rules that only the replay of an old log uses are in the subject's `legacy` module. The upper rows of this table build on the
//! lower ones.
//!
//! | modules | responsibility |
//! |---|---|
//! | `apply`, [`read`], [`snapshot`], `shard_split` | the whole book: command dispatch, queries, checkpoints, splitting |
//! | [`command`], `history`, [`operations`] | the log's commands; their non-money records; the table of write operations |
//! | `remote_security`, [`agreement`] | messages about loan security between shards; the command that carries the operations of the next row |
//! | [`collections`], [`microfinance`], [`decision`], [`deposit`], [`receivables`], [`payment_files`] | debt collection; takings loans and security; credit decisions; interest-bearing accounts; claims; files and standing instructions |
//! | [`loan`] | the loan register, loan operations and day-end, on the calculations of [`fen_loans`] |
//! | `account_opening`, `payment` | opening accounts; transfers, reservations and reversals |
//! | [`restriction`], [`customer`] | spending rules and holds; customer records and limits |
//! | [`accounts`], [`journal`], `context`, [`status`], [`pages`] and others | the tables, records and statuses that all subjects share |

#![deny(clippy::arithmetic_side_effects, clippy::as_conversions, clippy::float_arithmetic)]
#![allow(
    clippy::inline_always,
    reason = "`payment/batch/payment_steps.rs` relies on the rules being compiled for constant flags"
)]

#[cfg(target_endian = "big")]
compile_error!("Fen's records are little-endian in memory and on disk");

#[macro_use]
mod flags;

pub mod account;
mod account_opening;
pub mod accounts;
pub mod agreement;
mod apply;
mod book;
pub mod catalog;
pub mod collections;
pub mod command;
mod context;
mod cow;
mod cpu_cache;
pub mod customer;
mod day_end_task;
pub mod decision;
pub mod deposit;
mod error;
pub mod exchange;
#[cfg(feature = "fault-injection")]
pub mod fault_injection;
mod history;
pub mod home;
pub mod id_homes;
mod index;
pub mod journal;
pub mod loan;
pub mod microfinance;
pub mod operations;
pub mod other_shards;
mod outcome;
mod packed;
pub mod pages;
mod payment;
pub mod payment_files;
pub mod prefetch;
pub mod preview;
pub mod read;
pub mod receivables;
mod referenced_keys;
pub mod remote_account;
mod remote_security;
mod restored_index;
pub mod restriction;
pub mod retirement;
mod shard_split;
pub mod slots;
pub mod snapshot;
pub mod status;
mod tables;
pub mod transfer;
pub mod voucher;

pub use account::{Account, AccountFlags, Balances};
pub use account_opening::{AccountOpening, LimitChange};
pub use behaviour::Behaviour;
pub use command::{
    AccountFilter, BalancesAfterEntry, CHAIN_ENDS_MAX, ChainOutcome, Command, EVENTS_MAX, OpenPending,
    OpeningStatus, QueryFilter, Reply, TimestampedStatus, TransferOutcomeWithBalances,
};
pub use context::{CrossShardFacts, PaymentStep, ProductUsage, RemotePayee};
pub use day_end_task::DayEndTask;
pub use error::{DecodeError, RestoreError};
pub use fen_primitives::{behaviour, quantity};
pub use history::{callers, non_money};
pub use home::ShardSplitSide;
pub use journal::{CHUNK_RECORDS, Chunk, NO_SLOT, OpeningBalance, PartialPost};
pub use journal::{movement, tail};
pub use loan::bank_days::BankDays;
pub use packed::SpillStorage;
pub use payment::order::EventOrder;
pub use payment::plan::first_difference;
pub use payment::{ChainEnd, clearing, condition, mark, pendings, reversal, side};
pub use prefetch::Prefetch;
pub use preview::Preview;
pub use quantity::{
    AccountId, AccountSlot, Amount, BusinessDate, Code, LedgerCode, LoanNumber, ProductNumber, RecordNumber,
    TIMESTAMP_MAX, TimeoutSeconds, Timestamp, TransferId,
};
pub use read::{AccountJournalEntry, AccountWithReservations, TimestampRange};
pub use referenced_keys::ReferencedKeys;
pub use status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
pub use transfer::{Transfer, TransferFlags};

use crate::accounts::Accounts;
use crate::collections::CollectionCaseRegister;
use crate::decision::register::Decisions;
use crate::deposit::register::Deposits;
use crate::history::callers::CallerTrackingState;
use crate::journal::tail::Tail;
use crate::loan::loans::Loans;
use crate::microfinance::MicrofinanceRegister;
use crate::packed::SpillArea;
use crate::payment::pendings::Pendings;
use crate::payment_files::Batches;
use crate::receivables::register::Receivables;
use crate::restriction::register::AccountRestrictionRegister;
use crate::retirement::RecordRetirementState;
use fen_loans::control::TransferLeg;
use fen_primitives::{bank_ids, codec, layout};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state machine. It holds the state of every subject, and each subject implements its own methods.
///
/// **Invariants.** After every command, debits equal credits in every ledger, both posted and pending. An
/// account's pending balances are the sum of its open pending transfers. A closed account stays closed until
/// the pending transfer that closed it ends. The book deliberately uses no clock, disk, thread or `Result`: a
/// rejection is a status, and a violated invariant is a panic that stops the node.
#[derive(Clone)]
pub struct Book {
    accounts: Accounts,
    pendings: Pendings,
    journal_tail: Tail,
    /// Products, loans and the business date.
    loans: Loans,
    /// Interest-bearing accounts.
    deposits: Deposits,
    /// Spending restrictions on accounts.
    account_restrictions: AccountRestrictionRegister,
    /// Credit decisions.
    credit_decisions: Decisions,
    /// Collection cases and the portfolio at each month-end.
    collections: CollectionCaseRegister,
    /// Claims against accounts, and their holders.
    receivables: Receivables,
    /// Takings loans, and the security of all loans.
    microfinance: MicrofinanceRegister,
    /// Payment files.
    payment_files: Batches,
    /// The callers of commands.
    callers: CallerTrackingState,
    /// The highest id that has a marker in the journal, or zero.
    highest_registered_id: u128,
    /// The state of record retirement: the checkpoint that holds the retired records, and the progress of the sweep.
    record_retirement: RecordRetirementState,
    /// The scratch storage that holds the records of customers that have moved to another shard, and its read cache.
    spill_area: Option<Arc<SpillArea>>,
    /// The timestamp of the last applied event.
    clock: Timestamp,
    /// A buffer for the transfers of a loan event, reused between events.
    leg_buffer: Vec<TransferLeg>,
    /// Pending transfers that ended during the current command.
    ended_pendings: BTreeMap<TransferId, Transfer>,
    /// The item that a day-end is processing.
    current_day_end_task: Option<DayEndTask>,
}

impl Default for Book {
    fn default() -> Self {
        Self::new()
    }
}

impl Book {
    /// Creates an empty book.
    pub fn new() -> Self {
        Self {
            accounts: Accounts::new(),
            pendings: Pendings::new(),
            journal_tail: Tail::new(),
            loans: Loans::default(),
            deposits: Deposits::default(),
            account_restrictions: AccountRestrictionRegister::default(),
            credit_decisions: Decisions::default(),
            collections: CollectionCaseRegister::default(),
            receivables: Receivables::default(),
            microfinance: MicrofinanceRegister::default(),
            payment_files: Batches::default(),
            callers: CallerTrackingState::default(),
            highest_registered_id: 0,
            record_retirement: RecordRetirementState::default(),
            spill_area: None,
            clock: Timestamp::ZERO,
            leg_buffer: Vec::new(),
            ended_pendings: BTreeMap::new(),
            current_day_end_task: None,
        }
    }
}
