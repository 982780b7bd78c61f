//! Identifies the general ledger's own entries and accounts, so that access control can reserve them for accountants.
//! A voucher is a linked chain of ordinary transfers with a code and a marker.

use crate::home::{Home, home};
use crate::quantity::AccountId;
use crate::transfer::Transfer;

/// The code of the transfers that close a year, and of the accounts that offset closed control accounts.
pub const YEAR_END_CLOSING_CODE: u16 = 9_900;
/// The code of the transfers that revalue a currency position.
pub const REVALUATION_TRANSFER_CODE: u16 = 9_901;
/// The code of a voucher's transfers and of their reversals.
pub const VOUCHER_CODE: u16 = 9_904;

/// The `user_data_32` that distinguishes those transfers from a client's own with the same code.
pub const VOUCHER_USER_DATA_MARKER: u32 = 0x6665_6e76;

/// The code of the bank's positions in foreign currencies.
pub const POSITION_ACCOUNT_CODE: u16 = 9_910;
/// The code of the accounts for the cost of those positions in the base currency.
pub const EQUIVALENT_ACCOUNT_CODE: u16 = 9_911;
/// The code of the accounts for the bank's exchange margin.
pub const MARGIN_ACCOUNT_CODE: u16 = 9_913;

/// The lowest byte of the ids of the accounts that the general ledger opens.
pub const GENERAL_LEDGER_ID_MARKER: u128 = 0xfe;

/// The purposes of the accounts that the general ledger opens. These numbers are embedded in ids and must never change.
pub mod purpose {
    /// A position in a foreign currency.
    pub const FX_POSITION_ACCOUNT: u128 = 1;
    /// Its cost in the base currency.
    pub const FX_EQUIVALENT_ACCOUNT: u128 = 2;
    /// Revaluation gains and losses.
    pub const FX_REVALUATION_ACCOUNT: u128 = 3;
    /// The exchange margin.
    pub const FX_MARGIN_ACCOUNT: u128 = 4;
    /// Retained earnings.
    pub const RETAINED_EARNINGS_ACCOUNT: u128 = 5;
    /// The offset of a control account in a year-end close.
    pub const YEAR_END_CLOSING_ACCOUNT: u128 = 6;
}

/// Returns the id of an account that the general ledger opens. The lower 52 `bits` tell those of one purpose apart.
pub fn general_ledger_account_id(purpose: u128, bits: u128) -> AccountId {
    AccountId::new(u128::MAX << 64 | bits << 12 | purpose << 8 | GENERAL_LEDGER_ID_MARKER)
}

/// Whether the value of the bank's currency positions on a period's last day was checked. The check needs exchange
/// rates and the totals of all shards, so a book cannot make it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PositionValuation {
    /// Nothing was checked. A bank with currency positions rejects the close.
    Unchecked,
    /// There was no position on that day, or each is carried at its value.
    Checked,
}

/// Returns whether a transfer is a leg of a voucher, or the reversal of one.
pub fn is_voucher(transfer: &Transfer) -> bool {
    transfer.code.get() == VOUCHER_CODE && transfer.user_data_32 == VOUCHER_USER_DATA_MARKER
}

/// Returns whether a transfer belongs to a voucher, a year-end close or a revaluation.
pub fn is_general_ledger_entry(transfer: &Transfer) -> bool {
    is_voucher(transfer) || matches!(transfer.code.get(), YEAR_END_CLOSING_CODE | REVALUATION_TRANSFER_CODE)
}

/// Returns whether an id is that of an account that the general ledger opens, such as a currency position.
pub fn is_general_ledger_account(id: AccountId) -> bool {
    home(id) == Home::Everywhere && id.get() & 0xff == GENERAL_LEDGER_ID_MARKER
}
