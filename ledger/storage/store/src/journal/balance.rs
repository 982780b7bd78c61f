//! How a row of a block moves the balances of one of its accounts.

use crate::segment::Block;
use fen_book::movement::{AccountSide, Movement};
use fen_book::{Amount, Balances, TransferFlags};

/// The side of the account with that reference in a row, or `None` where the row is not its.
pub(super) fn side_of(block: &Block, row: usize, reference: u32) -> Option<AccountSide> {
    let [debit, credit] = block.references(row);
    if debit == reference {
        Some(AccountSide::Debit)
    } else if credit == reference {
        Some(AccountSide::Credit)
    } else {
        None
    }
}

fn movement(block: &Block, row: usize) -> Movement {
    let (flags, amount) = (block.flags(row), block.amount(row));
    let is_post = flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    let reserved =
        if is_post { Amount::new(amount.get().wrapping_add(block.released(row).get())) } else { amount };
    Movement::of(flags, amount, reserved)
}

/// Moves the balances of the account on that side of a row. Forged bytes may say anything: then balances wrap.
pub(super) fn post(balances: &mut Balances, block: &Block, row: usize, side: AccountSide) {
    let _is_consistent = movement(block, row).post(balances, side);
}

/// The reverse of [`post`]: what the balances were before that row.
pub(super) fn undo(balances: &mut Balances, block: &Block, row: usize, side: AccountSide) {
    let _is_consistent = movement(block, row).take_back(balances, side);
}
