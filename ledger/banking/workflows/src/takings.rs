//! Looks up loans that are repaid from takings, wherever staff work with loans of any kind.

use fen_book::{AccountId, LoanNumber};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::microfinance::TakingsLoanResponse;

/// Returns a takings loan, or `None` if there is none with this id.
///
/// # Errors
/// Returns an error if the ledger is unavailable.
pub fn find_takings_loan(
    connection: &dyn Connection,
    loan: LoanNumber,
) -> Result<Option<TakingsLoanResponse>, ConnectionError> {
    Ok(connection.run_report(report_query::TakingsLoans(vec![loan]))?.pop().flatten())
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
        loans.extend(
            connection.run_report(report_query::AccountTakingsLoans(*account))?.into_iter().flatten(),
        );
    }
    Ok(loans)
}
