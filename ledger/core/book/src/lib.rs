//! The book: accounts and transfers (and loans) as a pure function of the log.
//!
//! **Invariants.** Same commands in, same bytes out, on every replica and release. No clock, disk, network,
//! thread, randomness, hash order or float. Debits equal credits in every ledger after every command.
//!
//! **Layers**, from the top down; a module imports only what lies below it.
//!
//! | modules | what they do |
//! |---|---|
//! | `apply` | finds for each command of the log what carries it out; [`read`], [`snapshot`] and `shard_split` stand beside it |
//! | `command_batch`, `history` | a command's stamps and linked chains; records of what moves no money |
//! | `post`, `plan` | writing, which cannot refuse; reading, which may |
//! | [`book`], [`prefetch`], [`command`] | the whole state; what storage looked up for a command; the commands |
//! | [`loan`], [`deposit`], [`purpose`], [`customer`], [`receivables`], [`decision`], [`payment_files`], [`accounts`], [`pendings`], [`tail`] | each subject's rules and its part of the state |
//! | [`account`], [`transfer`], [`status`], [`quantity`] and others | types and constants |

#![deny(clippy::arithmetic_side_effects, clippy::as_conversions, clippy::float_arithmetic)]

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
pub mod command;
mod command_batch;
pub mod customer;
mod day_end_item;
pub mod decision;
pub mod deposit;
mod history;
pub mod home;
pub mod journal;
pub mod loan;
mod look_ahead;
pub mod movement;
pub mod non_money;
pub mod opening;
mod outcome;
pub mod pages;
pub mod payment_files;
pub mod pendings;
mod plan;
#[cfg(feature = "planted")]
pub mod planted;
mod post;
pub mod prefetch;
pub mod purpose;
pub mod quantity;
pub mod read;
pub mod receivables;
mod recorded;
mod released;
mod restored_index;
pub mod reversal;
mod shard_split;
pub mod slots;
pub mod snapshot;
mod spending_change;
pub mod status;
mod tables;
pub mod tail;
pub mod transfer;

pub use account::{Account, AccountFlags, Balances};
pub use behaviour::Behaviour;
pub use book::Book;
pub use command::{
    AccountFilter, BalanceLine, CHAIN_ENDS_MAX, ChainOutcome, Command, EVENTS_MAX, OpenPending,
    OpeningStatus, Outcome, QueryFilter, Receipt, Reply,
};
pub use day_end_item::DayEndItem;
pub use home::Side;
pub use journal::{CHUNK_RECORDS, Chunk, NO_SLOT, OpeningBalance, PartPost};
pub use loan::bank_days::BankDays;
pub use opening::{AccountOpening, ChainEnd, LimitChange};
pub use plan::first_difference;
pub use prefetch::{Named, Prefetch};
pub use quantity::{
    AccountId, AccountSlot, Amount, BusinessDate, Code, LedgerCode, RecordNumber, TIMESTAMP_MAX, Timestamp,
    TimeoutSeconds, TransferId,
};
pub use read::{Entry, Position, TimestampRange};
pub use status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
pub use transfer::{Transfer, TransferFlags};

// Names of earlier releases, for programs that use them.
#[doc(hidden)]
pub use payment_files as batches;
#[doc(hidden)]
pub use snapshot as image;
#[doc(hidden)]
pub use {journal::OpeningBalance as Touch, prefetch::Prefetch as Recall};

#[doc(hidden)]
pub mod memo {
    pub use crate::non_money::*;
    pub use crate::non_money::{
        NON_MONEY_RECORDS_MAX as MEMO_RECORDS_MAX, NonMoneyReader as MemoReader, NonMoneyRecord as Memo,
    };
}

#[doc(hidden)]
pub mod recall {
    pub use crate::prefetch::Prefetch as Recall;
    pub use crate::prefetch::*;
}

#[doc(hidden)]
pub mod young {
    pub use crate::tail::Tail as Young;
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{TIMESTAMP_MAX as STAMP_MAX, Timestamp as Stamp, TimestampRange as StampRange};
