//! Loads a loan for its page and its forms.

use fen_book::AccountId;
use fen_connection::{Connection, ConnectionError};
use fen_workflows::formatting::parse_id;
use fen_workflows::loan::LoanResponse;

/// A loan with its currency.
pub(super) struct LoanWithCurrency {
    pub(super) loan: LoanResponse,
    pub(super) ledger: u32,
}

/// Fetches the current state of a loan.
pub(super) fn load_loan(
    connection: &dyn Connection,
    number: u128,
) -> Result<Option<LoanWithCurrency>, ConnectionError> {
    let Some(loan) = connection.loan(number)? else { return Ok(None) };
    let account = AccountId::new(parse_id(&loan.account_id).unwrap_or_default());
    let ledger = connection.account(account)?.map_or(0, |account| account.ledger.get());
    Ok(Some(LoanWithCurrency { loan, ledger }))
}

/// Returns the next due date from today on, and everything that falls due on it.
pub(super) fn next_due_date_and_amount(loan: &LoanResponse) -> Option<(&str, i128)> {
    let open =
        || loan.instalments.iter().filter(|row| row.due_on >= loan.as_of && row.outstanding.total().0 > 0);
    let due_on = open().map(|row| row.due_on.as_str()).min()?;
    Some((due_on, open().filter(|row| row.due_on == due_on).map(|row| row.outstanding.total().0).sum()))
}
