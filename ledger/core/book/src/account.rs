//! The account record: 128 bytes, with the same layout in requests, in memory, in checkpoints and in lookup
//! responses.

use crate::quantity::{AccountId, Amount, Code, LedgerCode, Timestamp};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Bit flags for an account's type and constraints.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(transparent)]
pub struct AccountFlags(u16);

impl AccountFlags {
    /// No flag.
    pub const NONE: Self = Self(0);
    /// The account is created atomically with the next event.
    pub const LINKED: Self = Self(1 << 0);
    /// Enforces `debits_pending + debits_posted <= credits_posted (+ limit)` at all times.
    pub const DEBITS_MUST_NOT_EXCEED_CREDITS: Self = Self(1 << 1);
    /// Enforces `credits_pending + credits_posted <= debits_posted (+ limit)` at all times.
    pub const CREDITS_MUST_NOT_EXCEED_DEBITS: Self = Self(1 << 2);
    /// The balances after each transfer can be queried with `get_account_balances`.
    pub const HISTORY: Self = Self(1 << 3);
    /// The account carries its own timestamp, which is in the past.
    pub const IMPORTED: Self = Self(1 << 4);
    /// The account accepts no transfers except voids of pending ones.
    pub const CLOSED: Self = Self(1 << 5);

    /// Internal: the account has a spending restriction, or some of its funds are held.
    pub const RESTRICTED: Self = Self(1 << 13);
    /// Internal: the account is a deposit, so its end-of-day balance matters.
    pub const INTEREST_BEARING: Self = Self(1 << 14);
    /// Internal: the account has a limit record.
    pub const HAS_LIMIT: Self = Self(1 << 15);

    /// All internal flags.
    pub(crate) const ALL_INTERNAL: Self = Self::RESTRICTED.with(Self::INTEREST_BEARING).with(Self::HAS_LIMIT);

    /// All flags with their names in `fen exec`, in bit order.
    pub const NAMES: [(&'static str, Self); 6] = [
        ("linked", Self::LINKED),
        ("debits_must_not_exceed_credits", Self::DEBITS_MUST_NOT_EXCEED_CREDITS),
        ("credits_must_not_exceed_debits", Self::CREDITS_MUST_NOT_EXCEED_DEBITS),
        ("history", Self::HISTORY),
        ("imported", Self::IMPORTED),
        ("closed", Self::CLOSED),
    ];
}

impl_flags!(AccountFlags, 6);

/// An account. `reserved` must be zero in requests. The book uses it internally and returns zero.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Account {
    /// The account's id.
    pub id: AccountId,
    /// The amount reserved by open pending transfers that debit this account.
    pub debits_pending: Amount,
    /// All posted debits.
    pub debits_posted: Amount,
    /// The amount reserved by open pending transfers that credit this account.
    pub credits_pending: Amount,
    /// All posted credits.
    pub credits_posted: Amount,
    /// The account's 128 bits of client data, opaque to the book.
    pub user_data_128: u128,
    /// The account's 64 bits of client data, opaque to the book.
    pub user_data_64: u64,
    /// The account's 32 bits of client data, opaque to the book.
    pub user_data_32: u32,
    /// Zero in requests and responses. Internally, one plus the number of the last journal segment with an
    /// entry for this account.
    pub reserved: u32,
    /// Currency or asset.
    pub ledger: LedgerCode,
    /// The account type in the bank's own chart of accounts.
    pub code: Code,
    /// The account's flags.
    pub flags: AccountFlags,
    /// The time the account was opened.
    pub timestamp: Timestamp,
}

const _: () = assert!(size_of::<Account>() == 128 && align_of::<Account>() == 16);

/// The four balances of an account at a point in time.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Balances {
    /// Pending debits.
    pub debits_pending: Amount,
    /// Posted debits.
    pub debits_posted: Amount,
    /// Pending credits.
    pub credits_pending: Amount,
    /// Posted credits.
    pub credits_posted: Amount,
}

impl Account {
    /// Returns the four balances.
    pub const fn balances(&self) -> Balances {
        Balances {
            debits_pending: self.debits_pending,
            debits_posted: self.debits_posted,
            credits_pending: self.credits_pending,
            credits_posted: self.credits_posted,
        }
    }
}
