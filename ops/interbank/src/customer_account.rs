//! Tells customers' accounts from the bank's own. Payments, cards and Verification of Payee serve only the former.

use fen_book::home::home;
use fen_book::{Account, AccountFlags, AccountId};

/// Returns whether an id can be that of a customer's account. Looking up any other needs every shard.
pub(crate) fn is_customer_account_id(id: AccountId) -> bool {
    home(id).slot().is_some()
}

/// Returns whether an account is a customer's. The bank's own have no limit on debits, or a part on every shard.
pub(crate) fn is_customer_account(account: &Account) -> bool {
    is_customer_account_id(account.id) && account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
}
