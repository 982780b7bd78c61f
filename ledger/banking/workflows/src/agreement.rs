//! What an account earns, and what its money may be spent on.

pub use fen_json::agreement_reply::{DepositPaper, HoldPaper, RulePaper};

use fen_book::AccountId;
use fen_connection::{BooksFault, Connection, question};

/// The rule and the holds of an account.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Purpose {
    /// Without one, money may be spent on anything.
    pub rule: Option<RulePaper>,
    /// In the order of their references.
    pub holds: Vec<HoldPaper>,
}

/// The deposit that an account is, or was last. Books of an earlier release have none.
///
/// # Errors
/// As [`Connection::read`].
pub fn deposit(books: &dyn Connection, account: AccountId) -> Result<Option<DepositPaper>, BooksFault> {
    match books.ask(question::Deposits(vec![account])) {
        Err(BooksFault::Refused(_)) => Ok(None),
        told => Ok(told?.pop().flatten()),
    }
}

/// What an account's money may be spent on, and what is held of it. Books of an earlier release know neither.
///
/// # Errors
/// As [`Connection::read`].
pub fn purpose(books: &dyn Connection, account: AccountId) -> Result<Purpose, BooksFault> {
    let agreed = match books.ask(question::Rules(vec![account])) {
        Err(BooksFault::Refused(_)) => None,
        told => told?.pop().flatten(),
    };
    Ok(agreed.map_or_else(Purpose::default, |agreed| Purpose { rule: agreed.rule, holds: agreed.holds }))
}
