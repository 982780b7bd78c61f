//! What an account earns, and what its money may be spent on.

pub use fen_json::agreement_reply::{DepositResponse, HoldResponse, RuleResponse};

use fen_book::AccountId;
use fen_connection::{ConnectionError, Connection, question};

/// The rule and the holds of an account.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct SpendingRestrictions {
    /// Without one, money may be spent on anything.
    pub rule: Option<RuleResponse>,
    /// In the order of their references.
    pub holds: Vec<HoldResponse>,
}

/// The deposit that an account is, or was last. Books of an earlier release have none.
///
/// # Errors
/// As [`Connection::read`].
pub fn deposit(connection: &dyn Connection, account: AccountId) -> Result<Option<DepositResponse>, ConnectionError> {
    match connection.run_report(question::Deposits(vec![account])) {
        Err(ConnectionError::Rejected(_)) => Ok(None),
        result => Ok(result?.pop().flatten()),
    }
}

/// What an account's money may be spent on, and what is held of it. Books of an earlier release know neither.
///
/// # Errors
/// As [`Connection::read`].
pub fn spending_restrictions(connection: &dyn Connection, account: AccountId) -> Result<SpendingRestrictions, ConnectionError> {
    let agreement = match connection.run_report(question::Rules(vec![account])) {
        Err(ConnectionError::Rejected(_)) => None,
        result => result?.pop().flatten(),
    };
    Ok(agreement.map_or_else(SpendingRestrictions::default, |agreement| SpendingRestrictions { rule: agreement.rule, holds: agreement.holds }))
}
