//! The book: a state machine of accounts, transfers and loans that is a pure function of the log.
//!
//! **Invariants.** The same commands produce the same bytes on every replica and in every release. The crate uses
//! no clock, disk, network, randomness, hash iteration order or floating point, and uses threads only to calculate
//! pure functions in advance. Debits equal credits in every ledger after every command. Records that have left
//! memory are read back, unchanged, through a trait that the owner implements: see [`retirement`].
//!
//! **Layers**, from top to bottom. A module imports only from lower layers.
//!
//! | modules | responsibility |
//! |---|---|
//! | `apply` | dispatches each log command to its handler; [`read`], [`snapshot`] and `shard_split` are in the same layer |
//! | `command_batch`, `history` | a command's timestamps and linked chains; non-money records |
//! | `post`, `plan` | the write phase, which cannot reject; the read phase, which may |
//! | [`book`], [`prefetch`], [`command`], [`operations`] | the complete state; data that storage prefetched for a command; the commands; the table of write operations |
//! | [`loan`], [`deposit`], [`purpose`], [`customer`], [`receivables`], [`decision`], [`payment_files`], [`accounts`], [`pendings`], [`tail`] | the rules and state of each domain |
//! | [`account`], [`transfer`], [`status`], [`quantity`] and others | types and constants |

#![deny(clippy::arithmetic_side_effects, clippy::as_conversions, clippy::float_arithmetic)]
#![allow(
    clippy::inline_always,
    reason = "`command_batch/payment_steps.rs` relies on the rules being compiled for constant flags"
)]

#[cfg(target_endian = "big")]
compile_error!("Fen's records are little-endian in memory and on disk");

#[macro_use]
mod flags;

pub mod account;
pub mod accounts;
pub mod agreement;
mod apply;
mod bank_ids;
pub mod behaviour;
pub mod book;
pub mod callers;
pub mod clearing;
mod codec;
pub mod collections;
pub mod command;
mod command_batch;
mod cpu_cache;
pub mod customer;
mod day_end_task;
pub mod decision;
pub mod deposit;
mod error;
#[cfg(feature = "fault-injection")]
pub mod fault_injection;
mod history;
pub mod home;
pub mod journal;
pub mod loan;
mod look_ahead;
pub mod microfinance;
pub mod movement;
pub mod non_money;
pub mod opening;
pub mod operations;
pub mod other_shards;
mod outcome;
mod packed;
mod packing;
pub mod pages;
pub mod payment_files;
pub mod pendings;
mod plan;
mod post;
pub mod prefetch;
pub mod purpose;
pub mod quantity;
pub mod read;
pub mod receivables;
mod recorded;
mod restored_index;
pub mod retirement;
mod retirement_sweep;
pub mod reversal;
mod shard_split;
pub mod slots;
pub mod snapshot;
mod spending_change;
pub mod status;
mod tables;
pub mod tail;
pub mod transfer;
pub mod voucher;

pub use account::{Account, AccountFlags, Balances};
pub use behaviour::Behaviour;
pub use book::Book;
pub use command::{
    AccountFilter, BalancesAfterEntry, CHAIN_ENDS_MAX, ChainOutcome, Command, EVENTS_MAX, OpenPending,
    OpeningStatus, QueryFilter, Reply, TimestampedStatus, TransferOutcomeWithBalances,
};
pub use day_end_task::DayEndTask;
pub use error::{DecodeError, RestoreError};
pub use home::ShardSplitSide;
pub use journal::{CHUNK_RECORDS, Chunk, NO_SLOT, OpeningBalance, PartialPost};
pub use loan::bank_days::BankDays;
pub use opening::{AccountOpening, ChainEnd, LimitChange};
pub use packed::SpillStorage;
pub use plan::first_difference;
pub use prefetch::{Prefetch, ReferencedKeys};
pub use quantity::{
    AccountId, AccountSlot, Amount, BusinessDate, Code, LedgerCode, RecordNumber, TIMESTAMP_MAX,
    TimeoutSeconds, Timestamp, TransferId,
};
pub use read::{AccountJournalEntry, AccountWithReservations, TimestampRange};
pub use status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
pub use transfer::{Transfer, TransferFlags};
