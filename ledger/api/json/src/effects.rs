//! Describes what a command would change, for the person who approves it: which balances change and by how much, which
//! limit is raised, and how much of a loan is written off.
//!
//! **Limit.** The effects are estimates from a [`KnownState`]. They do not predict a rejection, and omit the objects that
//! the state lacks.

mod agreements;
mod loans;
mod payments;
mod products;

pub use agreements::describe_customer_change;
pub use payments::{account_opening_effect, describe_reservation};
pub use products::product_effects;

use crate::agreement_reply::AgreementsResponse;
use crate::loan_reply::LoanResponse;
use crate::receivables::ReceivableResponse;
use fen_book::{Account, AccountId, AccountWithReservations, Amount, LoanNumber, Transfer};
use fen_terms::shown::{currency, money, unsigned_money};
use std::collections::BTreeMap;

/// One change that a command would make, as text with amounts in major units.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Effect {
    /// The subject, such as `account 1001` or `overdraft of account 1002`.
    pub subject: String,
    /// The subject's current value.
    pub before: String,
    /// The value after the change.
    pub after: String,
}

impl Effect {
    /// Creates an effect from its three texts.
    pub fn new(subject: impl Into<String>, before: impl Into<String>, after: impl Into<String>) -> Self {
        Self { subject: subject.into(), before: before.into(), after: after.into() }
    }
}

/// The current state of the objects that a command affects, each by its id.
#[derive(Debug)]
pub struct KnownState {
    /// Accounts with their limits.
    pub accounts: BTreeMap<u128, AccountWithReservations>,
    /// Loans.
    pub loans: BTreeMap<LoanNumber, LoanResponse>,
    /// The spending rules and holds of accounts.
    pub spending_rules_and_holds: BTreeMap<u128, AgreementsResponse>,
    /// Receivables.
    pub receivables: BTreeMap<u128, ReceivableResponse>,
    /// The reservations that the command posts or voids.
    pub reservations: BTreeMap<u128, Transfer>,
}

impl KnownState {
    fn account(&self, id: u128) -> Option<&Account> {
        self.accounts.get(&id).map(|found| &found.account)
    }

    fn ledger_of_account(&self, id: u128) -> u32 {
        self.account(id).map_or(0, |account| account.ledger.get())
    }

    /// Returns an account's balance after these changes.
    fn balance_after_changes(&self, id: u128, changes: &BTreeMap<u128, i128>) -> i128 {
        let current = self.account(id).map_or(0, balance_from_owner_view);
        current.saturating_add(changes.get(&id).copied().unwrap_or(0))
    }

    /// Returns the balances before and after these changes.
    fn balance_effects(&self, changes: &BTreeMap<u128, i128>) -> Vec<Effect> {
        let effect = |(id, change): (&u128, &i128)| {
            let account = self.account(*id)?;
            let (ledger, before) = (account.ledger.get(), balance_from_owner_view(account));
            let after = before.saturating_add(*change);
            Some(Effect::new(account_label(*id), format_amount(ledger, before), format_amount(ledger, after)))
        };
        changes.iter().filter_map(effect).collect()
    }
}

fn saturating_to_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

/// Returns an account's balance from its owner's point of view.
fn balance_from_owner_view(account: &Account) -> i128 {
    saturating_to_i128(account.credits_posted).saturating_sub(saturating_to_i128(account.debits_posted))
}

fn format_amount(ledger: u32, amount: i128) -> String {
    format!("{} {}", money(ledger, amount), currency(ledger))
}

/// Formats an amount in major units, with its currency.
pub fn format_unsigned_amount(ledger: u32, amount: Amount) -> String {
    format!("{} {}", unsigned_money(ledger, amount.get()), currency(ledger))
}

/// Returns the name of an account in an effect or a description.
pub fn account_label(account: u128) -> String {
    format!("account {}", AccountId::new(account))
}
