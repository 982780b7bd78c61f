//! Loads a loan for its page and its forms.

use fen_book::{AccountId, LoanNumber};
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
    let Some(loan) = connection.loan(LoanNumber(number))? else { return Ok(None) };
    let account = AccountId::new(parse_id(&loan.account_id).unwrap_or_default());
    let ledger = connection.account(account)?.map_or(0, |account| account.ledger.get());
    Ok(Some(LoanWithCurrency { loan, ledger }))
}
