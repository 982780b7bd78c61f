//! Opening accounts, with or without a limit and an opening balance, and changing their limits.

mod create;
mod limits;
pub(crate) mod open;
pub(crate) mod plan;

use crate::account::{Account, AccountFlags};
use crate::quantity::{AccountId, Amount, Timestamp, TransferId};
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A request to open an account with a limit, an opening balance, or both. 256 bytes.
///
/// An opening balance is an ordinary transfer with its own id, posted against a contra account, so debits
/// equal credits from the start. The account and the transfer are created atomically. Each event uses two
/// consecutive timestamps: the account's, then the transfer's.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct AccountOpening {
    /// The account to open, as in [`Command::CreateAccounts`](crate::Command::CreateAccounts).
    pub account: Account,
    /// The amount by which the account may exceed its flag's balance constraint, or zero for none.
    pub limit: Amount,
    /// The opening debit balance, or zero.
    pub opening_debit: Amount,
    /// The opening credit balance, or zero.
    pub opening_credit: Amount,
    /// The contra account for the opening balance.
    pub contra_account_id: AccountId,
    /// The id of the opening balance transfer.
    pub transfer_id: TransferId,
    /// Reserved space, which must be zero. Any other value is rejected with `reserved_field`.
    pub reserved: [u128; 3],
}

const _: () = assert!(size_of::<AccountOpening>() == 256);

impl AccountOpening {
    /// Returns whether there is an opening balance to post.
    pub const fn has_balance(&self) -> bool {
        !self.opening_debit.is_zero() || !self.opening_credit.is_zero()
    }

    /// Returns whether both a debit and a credit balance are specified, which is rejected.
    pub const fn has_debit_and_credit_balance(&self) -> bool {
        !self.opening_debit.is_zero() && !self.opening_credit.is_zero()
    }

    /// Builds the transfer that posts the opening balance to the newly opened account.
    pub fn opening_balance_transfer(&self, opened: &Account) -> Transfer {
        let is_debit = !self.opening_debit.is_zero();
        let (debit, credit) =
            if is_debit { (opened.id, self.contra_account_id) } else { (self.contra_account_id, opened.id) };
        let is_imported = opened.flags.contains(AccountFlags::IMPORTED);
        Transfer {
            id: self.transfer_id,
            debit_account_id: debit,
            credit_account_id: credit,
            amount: if is_debit { self.opening_debit } else { self.opening_credit },
            ledger: opened.ledger,
            code: opened.code,
            flags: if is_imported { TransferFlags::IMPORTED } else { TransferFlags::NONE },
            timestamp: if is_imported {
                opening_transfer_timestamp(opened.timestamp)
            } else {
                Timestamp::ZERO
            },
            ..Transfer::default()
        }
    }
}

/// Returns the transfer's timestamp, which directly follows the account's.
pub(crate) fn opening_transfer_timestamp(timestamp: Timestamp) -> Timestamp {
    timestamp.plus(1)
}

/// A change to an account's limit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LimitChange {
    /// The account whose limit changes.
    pub account_id: AccountId,
    /// The account's new limit. Zero removes it.
    pub limit: Amount,
}
