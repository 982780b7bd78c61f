//! Every question that books answer, with the answer that belongs to it.

use crate::{ConnectionError, Connection, response_mismatch};
use fen_book::batches::{BatchEntry, Instructions, Which};
use fen_book::{AccountFilter, AccountId, BusinessDate, Position, Timestamp, Transfer, TransferId};
use fen_json::loan_reply::LoanResponse;
use fen_json::report::{Report, ReportAnswers, TypedReport, question};
use fen_ledger::export::{ExportRequest, ExportLine};
use fen_ledger::reports::{DayEndStatus, Portfolio, TrialBalanceLine};
use fen_ledger::{
    Account, AccountSearch, Direction, FoundTransfers, LoanId, Period, Statement, StatementQuery,
    TransferSearch, TurnoverQuery, Turnovers,
};

/// Each line is a question, its typed call, what is asked with it, and what is answered.
macro_rules! queries {
    ($($(#[$doc:meta])* $name:ident $call:ident($($part:ident: $type:ty),*) -> $found:ty;)*) => {
        /// A question to the books.
        #[allow(clippy::large_enum_variant, reason = "it is made once and answered, not kept")]
        #[derive(Clone, PartialEq, Debug)]
        pub enum Query {
            $($(#[$doc])* $name {
                $(#[allow(missing_docs, reason = "its name and type say it")] $part: $type,)*
            },)*
        }

        /// The answer to a [`Query`], under the same name.
        #[allow(clippy::large_enum_variant, reason = "it is taken apart where it arrives")]
        #[derive(Clone, PartialEq, Debug)]
        pub enum Answer {
            $($(#[$doc])* $name($found),)*
        }

        impl dyn Connection + '_ {
            $($(#[$doc])*
            ///
            /// # Errors
            /// As [`Connection::read`].
            pub fn $call(&self, $($part: $type),*) -> Result<$found, ConnectionError> {
                let Answer::$name(found) = self.read(Query::$name { $($part),* })? else {
                    return Err(response_mismatch());
                };
                Ok(found)
            })*
        }
    };
}

queries! {
    /// Accounts, in the order of the ids; `None` for an unknown one.
    Accounts accounts(ids: Vec<AccountId>) -> Vec<Option<Account>>;
    /// Accounts with their limits and open reservations, in the order of the ids.
    Positions positions(ids: Vec<AccountId>) -> Vec<Option<Position>>;
    /// Transfers, however old, in the order of the ids.
    Transfers transfers(ids: Vec<TransferId>) -> Vec<Option<Transfer>>;
    /// What a [`Report`] finds: [`ask`](#method.ask) gives it by its type.
    Report report(asked: Report) -> ReportAnswers;
    /// What some of a loan's events moved.
    Moved moved(loan: LoanId, events: Vec<u128>) -> LoanEventAmounts;
    /// An account's transfers that pass a filter.
    AccountTransfers account_transfers(filter: AccountFilter) -> Vec<Transfer>;
    /// A page of an account's statement, and the cursor of the next; `after` is the cursor of this one.
    Statement statement(asked: StatementQuery, after: Option<String>) -> Option<(Statement, Option<String>)>;
    /// What one loan's events posted.
    LoanPostings loan_postings(loan: LoanId, direction: Direction, limit: u32) -> Vec<Transfer>;
    /// Who asked for transfers, and who let them, in history's words; `None` where it was not recorded.
    AskedBy asked_by(ids: Vec<TransferId>) -> Vec<Option<String>>;
    /// The same of accounts that were opened.
    OpenedBy opened_by(ids: Vec<AccountId>) -> Vec<Option<String>>;
    /// A page of the transfers that a search finds, and the cursor of the next.
    FindTransfers find_transfers(search: TransferSearch, period: Period, after: Option<String>) -> (FoundTransfers, Option<String>);
    /// A page of the accounts that a search finds, and the cursor of the next.
    FindAccounts find_accounts(search: AccountSearch, period: Period, after: Option<String>) -> (Vec<Account>, Option<String>);
    /// Sums and counts by ledger and code.
    Turnover turnover(asked: TurnoverQuery) -> Turnovers;
    /// The sums of accounts, by ledger and code: now, or at the end of a business date.
    TrialBalance trial_balance(as_of: Option<BusinessDate>) -> Vec<TrialBalanceLine>;
    /// The loan book.
    Portfolio portfolio() -> Portfolio;
    /// How far day-end is.
    DayEnd day_end_status() -> DayEndStatus;
    /// The first stamp of a business date that has begun; `None` where each shard has its own.
    BeginOfDay begin_of_day(date: BusinessDate) -> Option<Timestamp>;
    /// The digest of all books; `None` where each shard has its own.
    Digest digest_of_all() -> Option<[u8; 32]>;
    /// Payment files that were submitted, or those of them with this message id.
    Batches batches(message_id: Option<String>) -> Vec<BatchEntry>;
    /// Standing instructions.
    Standing standing(which: Which) -> Instructions;
    /// A page of all records of a range; `after` is what the page before told.
    Export export(asked: ExportRequest, after: Option<String>) -> ExportResponse;
}

/// What some of a loan's events moved.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LoanEventAmounts {
    /// Whose account the loan is paid from; `None` where there is no such loan.
    pub account: Option<AccountId>,
    /// One for each event; `None` where it was not taken.
    pub amounts: Vec<Option<u128>>,
    /// Whether the loan's product lets a collection take all it asks for or nothing.
    pub collects_in_full: bool,
}

/// A page of an export.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportResponse {
    /// Each with the shard that booked it; a ledger in a directory is shard 0.
    pub lines: Vec<(u32, ExportLine)>,
    /// Where the next page begins; nothing at the end.
    pub next: Option<String>,
    /// Each piece of history that could not be read, in words.
    pub errors: Vec<String>,
}

/// One of what is asked for in lists.
impl dyn Connection + '_ {
    /// An account.
    ///
    /// # Errors
    /// As [`Connection::read`].
    pub fn account(&self, id: AccountId) -> Result<Option<Account>, ConnectionError> {
        Ok(self.accounts(vec![id])?.pop().flatten())
    }

    /// An account with its limit and open reservations.
    ///
    /// # Errors
    /// As [`Connection::read`].
    pub fn position(&self, id: AccountId) -> Result<Option<Position>, ConnectionError> {
        Ok(self.positions(vec![id])?.pop().flatten())
    }

    /// A transfer, however old.
    ///
    /// # Errors
    /// As [`Connection::read`].
    pub fn transfer(&self, id: TransferId) -> Result<Option<Transfer>, ConnectionError> {
        Ok(self.transfers(vec![id])?.pop().flatten())
    }

    /// What a report finds, such as `ask(question::Deposits(ids))`: of ids in their order, `None` for an unknown one.
    ///
    /// # Errors
    /// As [`Connection::read`].
    pub fn run_report<Q: TypedReport>(&self, typed_report: Q) -> Result<Vec<Option<Q::Output>>, ConnectionError> {
        Q::extract_results(self.report(typed_report.report())?).ok_or_else(response_mismatch)
    }

    /// A loan as of the business date.
    ///
    /// # Errors
    /// As [`Connection::read`].
    pub fn loan(&self, id: LoanId) -> Result<Option<LoanResponse>, ConnectionError> {
        Ok(self.run_report(question::Loans(vec![id]))?.pop().flatten())
    }
}
