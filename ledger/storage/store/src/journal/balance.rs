//! Applies a block row to the balances of one of its accounts.

use crate::segment::RecordBlock;
use fen_book::movement::{AccountSide, Movement};
use fen_book::{Amount, Balances, TransferFlags};

/// Returns the side on which the account with this reference appears in a row, or `None` if it does not
/// appear.
pub(super) fn account_side_in_row(block: &RecordBlock, row: usize, reference: u32) -> Option<AccountSide> {
    let [debit, credit] = block.account_references(row);
    if debit == reference {
        Some(AccountSide::Debit)
    } else if credit == reference {
        Some(AccountSide::Credit)
    } else {
        None
    }
}

fn row_movement(block: &RecordBlock, row: usize) -> Movement {
    let (flags, amount) = (block.flags(row), block.amount(row));
    let is_post = flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    let reserved = if is_post {
        Amount::new(amount.get().wrapping_add(block.released_amount(row).get()))
    } else {
        amount
    };
    Movement::from_flags_and_amounts(flags, amount, reserved)
}

/// Applies a row to the balances of the account on `side`. Forged data can cause the balances to wrap around.
pub(super) fn apply_row(balances: &mut Balances, block: &RecordBlock, row: usize, side: AccountSide) {
    let _is_consistent = row_movement(block, row).post(balances, side);
}

/// The inverse of [`apply_row`]: restores the balances from before the row.
pub(super) fn revert_row(balances: &mut Balances, block: &RecordBlock, row: usize, side: AccountSide) {
    let _is_consistent = row_movement(block, row).revert(balances, side);
}
