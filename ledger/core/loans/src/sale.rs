//! Accounting for a loan sale: its price, and the resulting gain or loss.
//!
//! The buyer owes the price instead of the loan's carrying amount. The difference is posted to the bank's account
//! for gains and losses on loan sales, and no third party shares it. That account belongs to no product, so it is
//! not part of a loan's [`Position`](crate::control::Position).

use fen_primitives::bank_ids::LOW_64_BITS_MASK;
use fen_primitives::quantity::{AccountId, LedgerCode};

/// The code of the accounts for gains and losses on loan sales.
pub const SALE_RESULT_CODE: u16 = 9_057;

/// A role number that no control account uses.
const SALE_RESULT_ROLE: u128 = 0xfa;

/// Returns the account for gains (credits) and losses (debits) on loan sales in a ledger. The first such sale
/// opens it, and every shard stores its own part of it.
pub fn sale_result_account(ledger: LedgerCode) -> AccountId {
    AccountId::new(LOW_64_BITS_MASK << 64 | u128::from(ledger.get()) << 8 | SALE_RESULT_ROLE)
}

/// Returns whether an account is the [`sale_result_account`] of a ledger.
pub fn is_sale_result_account(account: AccountId) -> bool {
    let ledger = u32::try_from((account.get() & LOW_64_BITS_MASK) >> 8);
    ledger.is_ok_and(|ledger| ledger != 0 && account == sale_result_account(LedgerCode::new(ledger)))
}
