//! Looks up loans that are repaid from takings, wherever staff work with loans of any kind.

use fen_book::AccountId;
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::microfinance::TakingsLoanResponse;

/// Returns the loans found. A rejected query counts as no loans: nodes of an earlier release have no takings
/// loans and reject it.
fn empty_if_unsupported(
    found: Result<Vec<Option<TakingsLoanResponse>>, ConnectionError>,
) -> Result<Vec<TakingsLoanResponse>, ConnectionError> {
    match found {
        Err(ConnectionError::Rejected(_)) => Ok(Vec::new()),
        found => Ok(found?.into_iter().flatten().collect()),
    }
}

/// Returns a takings loan, or `None` if there is none with this id.
///
/// # Errors
/// Returns an error if the ledger is unavailable.
pub fn find_takings_loan(
    connection: &dyn Connection,
    loan: u128,
) -> Result<Option<TakingsLoanResponse>, ConnectionError> {
    Ok(empty_if_unsupported(connection.run_report(report_query::TakingsLoans(vec![loan])))?.pop())
}

/// Returns the takings loans of accounts, each account's oldest first.
///
/// # Errors
/// Returns an error if the ledger is unavailable.
pub fn takings_loans_of_accounts(
    connection: &dyn Connection,
    accounts: &[AccountId],
) -> Result<Vec<TakingsLoanResponse>, ConnectionError> {
    let mut loans = Vec::new();
    for account in accounts {
        loans.extend(empty_if_unsupported(
            connection.run_report(report_query::AccountTakingsLoans(*account)),
        )?);
    }
    Ok(loans)
}
