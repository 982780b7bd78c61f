//! Queries for an account's deposit terms and spending restrictions.

pub use fen_json::agreement_reply::{DepositResponse, HoldResponse, RuleResponse};

use fen_book::AccountId;
use fen_connection::{Connection, ConnectionError, report_query};

/// The spending rule and holds of an account.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct SpendingRestrictions {
    /// The spending rule. Without one, funds may be spent on anything.
    pub rule: Option<RuleResponse>,
    /// The holds, ordered by reference.
    pub holds: Vec<HoldResponse>,
}

/// Returns the account's current or most recent deposit. Returns `None` from a ledger of an earlier release.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn latest_deposit(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<Option<DepositResponse>, ConnectionError> {
    match connection.run_report(report_query::Deposits(vec![account])) {
        Err(ConnectionError::Rejected(_)) => Ok(None),
        result => Ok(result?.pop().flatten()),
    }
}

/// Returns the account's spending rule and holds. A ledger of an earlier release has neither.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn spending_restrictions(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<SpendingRestrictions, ConnectionError> {
    let agreement = match connection.run_report(report_query::Rules(vec![account])) {
        Err(ConnectionError::Rejected(_)) => None,
        result => result?.pop().flatten(),
    };
    Ok(agreement.map_or_else(SpendingRestrictions::default, |agreement| SpendingRestrictions {
        rule: agreement.rule,
        holds: agreement.holds,
    }))
}
