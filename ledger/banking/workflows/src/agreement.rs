//! An account's deposit and spending restrictions.

pub use fen_json::agreement_reply::{DepositResponse, HoldResponse, RuleResponse};

use crate::order::{CommandError, CommandOutcome, change_agreement};
use crate::{calendar, interest};
use fen_book::agreement::command::AgreementAction;
use fen_book::{AccountId, AccountWithReservations, TransferId};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_terms::Day;

/// The spending rule and holds of an account.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct SpendingRestrictions {
    /// The spending rule. Without one, funds may be spent on anything.
    pub rule: Option<RuleResponse>,
    /// The holds, ordered by reference.
    pub holds: Vec<HoldResponse>,
}

impl SpendingRestrictions {
    /// Returns what a customer's account can pay now: its balance and overdraft limit, less its reservations and holds.
    pub fn available_amount(&self, position: &AccountWithReservations) -> u128 {
        let account = &position.account;
        let funds = account.credits_posted.get().saturating_add(position.limit.get());
        let spent = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let held = self.holds.iter().map(|hold| hold.held_minor_units().unwrap_or(u128::MAX));
        funds.saturating_sub(held.fold(spent, u128::saturating_add))
    }
}

/// Returns the account's current or most recent deposit.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn latest_deposit(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<Option<DepositResponse>, ConnectionError> {
    Ok(connection.run_report(report_query::Deposits(vec![account]))?.pop().flatten())
}

/// Returns the account's spending rule and holds.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn spending_restrictions(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<SpendingRestrictions, ConnectionError> {
    let agreement = connection.run_report(report_query::Rules(vec![account]))?.pop().flatten();
    Ok(agreement.map_or_else(SpendingRestrictions::default, |agreement| SpendingRestrictions {
        rule: agreement.rule,
        holds: agreement.holds,
    }))
}

/// Starts paying interest on an account, by default from the business date. In a new ledger the default is today.
pub fn open_deposit(
    books: &dyn Connection,
    account: u128,
    product_id: u128,
    renews: bool,
    mut on: Option<Day>,
) -> Result<CommandOutcome, CommandError> {
    if on.is_none() && books.day_end_status()?.business_date.is_none() {
        on = Day::from_number(calendar::today().get());
    }
    change_agreement(books, account, on, AgreementAction::OpenDeposit { product_id, renews })
}

/// Changes a transfer's value date, with the correction to the interest that is already posted.
pub fn set_value_date(
    books: &dyn Connection,
    account: AccountId,
    transfer_id: TransferId,
    value_on: Day,
) -> Result<CommandOutcome, CommandError> {
    let send = |correction| {
        change_agreement(
            books,
            account.get(),
            None,
            AgreementAction::ValueTransfer { transfer_id, value_on, correction },
        )
    };
    if latest_deposit(books, account)?.is_some_and(|deposit| deposit.product_version > 1) {
        // Only the ledger knows the rates of earlier product versions.
        let outcome = send(None)?;
        if outcome.status != "interest_is_posted" {
            return Ok(outcome);
        }
    }
    // If interest depends on the total balance, the correction needs the account's history.
    send(interest::value_date_correction(books, account, transfer_id, value_on).ok())
}
