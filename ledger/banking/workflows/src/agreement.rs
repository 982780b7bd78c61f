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
