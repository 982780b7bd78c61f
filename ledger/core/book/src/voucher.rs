//! Identifies manual journal vouchers by their code and marker. A voucher is a linked chain of ordinary transfers, which the
//! general ledger builds. Access control recognises vouchers in this way, and requires maker-checker approval.

use crate::transfer::Transfer;

/// The code of a voucher's transfers and of their reversals.
pub const VOUCHER_CODE: u16 = 9_904;

/// The `user_data_32` that distinguishes those transfers from a client's own with the same code.
pub const VOUCHER_USER_DATA_MARKER: u32 = 0x6665_6e76;

/// Returns whether a transfer is a leg of a voucher, or the reversal of one.
pub fn is_voucher(transfer: &Transfer) -> bool {
    transfer.code.get() == VOUCHER_CODE && transfer.user_data_32 == VOUCHER_USER_DATA_MARKER
}
