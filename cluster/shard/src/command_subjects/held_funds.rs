//! Finds reversals that take held funds. The ledger lets a reversal override a hold, so it has the effect of
//! releasing that hold.

use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, Amount, Transfer};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the first account whose unheld funds do not cover the total of its debits. `funds_free_of_holds` returns
/// `None` for an account without holds.
pub(super) fn first_account_short_of_funds(
    debits: impl Iterator<Item = (AccountId, Amount)>,
    funds_free_of_holds: impl Fn(AccountId) -> Option<u128>,
) -> Option<AccountId> {
    let mut totals: BTreeMap<AccountId, u128> = BTreeMap::new();
    for (account, amount) in debits {
        let total = totals.entry(account).or_default();
        *total = total.saturating_add(amount.get());
    }
    let exceeds = |(account, total): &(AccountId, u128)| {
        funds_free_of_holds(*account).is_some_and(|free| *total > free)
    };
    totals.into_iter().find(exceeds).map(|(account, _)| account)
}

/// Returns an account from which a reversal among the transfers takes held funds. The command's other debits of
/// that account count too, because they can use up its unheld funds first.
pub(super) fn find_account_losing_held_funds<I: Iterator<Item = Transfer>>(
    transfers: impl Fn() -> I,
    funds_free_of_holds: impl Fn(AccountId) -> Option<u128>,
) -> Option<AccountId> {
    let reversals = transfers().filter(|transfer| reversed_payment_id(transfer).is_some());
    let accounts: BTreeSet<AccountId> = reversals.map(|reversal| reversal.debit_account_id).collect();
    if accounts.is_empty() {
        return None;
    }
    let debits = transfers().map(|transfer| (transfer.debit_account_id, transfer.amount));
    first_account_short_of_funds(
        debits.filter(|(account, _)| accounts.contains(account)),
        funds_free_of_holds,
    )
}
