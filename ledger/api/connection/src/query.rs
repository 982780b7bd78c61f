//! All ledger queries and their response types.

use crate::preview::Preview;
use crate::products::StoredProduct;
use crate::{Connection, ConnectionError, response_mismatch};
use fen_book::payment_files::{BatchEntry, InstructionFilter, StandingInstructionListing};
use fen_book::{
    AccountFilter, AccountId, AccountWithReservations, BusinessDate, Timestamp, Transfer, TransferId,
};
use fen_json::loan_reply::LoanResponse;
use fen_json::report::{Report, ReportResults, TypedReportQuery, report_query};
use fen_ledger::export::{ExportLine, ExportRequest};
use fen_ledger::reports::{DayEndStatus, Portfolio, TrialBalanceLine};
use fen_ledger::{
    Account, AccountSearch, Body, Direction, FoundTransfers, LoanNumber, Period, ProductNumber, Statement,
    StatementQuery, TransferSearch, TurnoverQuery, Turnovers,
};

/// Declares the queries. Each line gives the variant, its typed method, the parameters and the response type.
macro_rules! queries {
    ($($(#[$doc:meta])* $name:ident $call:ident($($part:ident: $type:ty),*) -> $found:ty;)*) => {
        /// A read-only query to the ledger.
        #[allow(clippy::large_enum_variant, reason = "a query is short-lived and never stored")]
        #[derive(Clone, PartialEq, Debug)]
        pub enum Query {
            $($(#[$doc])* $name {
                $(#[allow(missing_docs, reason = "the field's name and type are self-explanatory")] $part: $type,)*
            },)*
        }

        /// The response to a [`Query`]. Each variant has the same name as its query.
        #[allow(clippy::large_enum_variant, reason = "a response is destructured on arrival")]
        #[derive(Clone, PartialEq, Debug)]
        pub enum QueryResponse {
            $($(#[$doc])* $name($found),)*
        }

        impl dyn Connection + '_ {
            $($(#[$doc])*
            ///
            /// # Errors
            /// See [`Connection::read`].
            pub fn $call(&self, $($part: $type),*) -> Result<$found, ConnectionError> {
                let QueryResponse::$name(found) = self.read(Query::$name { $($part),* })? else {
                    return Err(response_mismatch());
                };
                Ok(found)
            })*
        }
    };
}

queries! {
    /// What a command would do if it were executed now. Nothing is logged or changed.
    Preview preview(command: Body) -> Preview;
    /// Accounts, in the order of the ids. An unknown id yields `None`.
    Accounts accounts(ids: Vec<AccountId>) -> Vec<Option<Account>>;
    /// Accounts with their limits and open reservations, in the order of the ids.
    Positions positions(ids: Vec<AccountId>) -> Vec<Option<AccountWithReservations>>;
    /// Transfers of any age, in the order of the ids.
    Transfers transfers(ids: Vec<TransferId>) -> Vec<Option<Transfer>>;
    /// The results of a [`Report`]. [`run_report`](#method.run_report) returns them typed.
    Report report(request: Report) -> ReportResults;
    /// The amounts moved by the given events of a loan.
    Moved moved(loan: LoanNumber, events: Vec<u128>) -> LoanEventAmounts;
    /// An account's transfers that match a filter.
    AccountTransfers account_transfers(filter: AccountFilter) -> Vec<Transfer>;
    /// One page of an account statement, and the cursor of the next page. `after` is the cursor of the
    /// requested page.
    Statement statement(request: StatementQuery, after: Option<String>) -> Option<(Statement, Option<String>)>;
    /// The transfers posted by a loan's events.
    LoanPostings loan_postings(loan: LoanNumber, direction: Direction, limit: u32) -> Vec<Transfer>;
    /// The initiator and approver of each transfer, as recorded in history, or `None` if not recorded.
    RequestedBy requested_by(ids: Vec<TransferId>) -> Vec<Option<String>>;
    /// The initiator and approver of each account opening, or `None` if not recorded.
    OpenedBy opened_by(ids: Vec<AccountId>) -> Vec<Option<String>>;
    /// One page of the transfers that match a search, and the cursor of the next page.
    FindTransfers find_transfers(search: TransferSearch, period: Period, after: Option<String>) -> (FoundTransfers, Option<String>);
    /// One page of the accounts that match a search, and the cursor of the next page.
    FindAccounts find_accounts(search: AccountSearch, period: Period, after: Option<String>) -> (Vec<Account>, Option<String>);
    /// Turnover: sums and counts by ledger and code.
    Turnover turnover(request: TurnoverQuery) -> Turnovers;
    /// Account totals by ledger and code, either current or as of the end of a business date.
    TrialBalance trial_balance(as_of: Option<BusinessDate>) -> Vec<TrialBalanceLine>;
    /// The loan portfolio.
    Portfolio portfolio() -> Portfolio;
    /// Returns the current version of each loan product, or `None` for an unknown id.
    Products products(ids: Vec<ProductNumber>) -> Vec<Option<StoredProduct>>;
    /// The progress of day-end.
    DayEnd day_end_status() -> DayEndStatus;
    /// The first timestamp of a business date that has started, or `None` if each shard has its own.
    BeginOfDay begin_of_day(date: BusinessDate) -> Option<Timestamp>;
    /// The digest of the entire ledger, or `None` if each shard has its own.
    Digest digest_of_all() -> Option<[u8; 32]>;
    /// Submitted payment files, optionally filtered by message id.
    Batches batches(message_id: Option<String>) -> Vec<BatchEntry>;
    /// Standing instructions.
    Standing standing(which: InstructionFilter) -> StandingInstructionListing;
    /// One page of all records in a range. `after` is the cursor returned with the previous page.
    Export export(request: ExportRequest, after: Option<String>) -> ExportResponse;
}

/// The amounts moved by selected events of a loan.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LoanEventAmounts {
    /// The account from which the loan is repaid, or `None` if the loan does not exist.
    pub account: Option<AccountId>,
    /// One amount per event, or `None` if the event was not applied.
    pub amounts: Vec<Option<u128>>,
    /// Whether the loan's product makes collections all-or-nothing.
    pub collects_in_full: bool,
}

/// A page of an export.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportResponse {
    /// The exported lines, each with the shard that booked it. A local ledger is shard 0.
    pub lines: Vec<(u32, ExportLine)>,
    /// The cursor of the next page, or `None` on the last page.
    pub next_cursor: Option<String>,
    /// An error message for each part of history that could not be read.
    pub errors: Vec<String>,
}

/// Single-item versions of the list queries.
impl dyn Connection + '_ {
    /// Looks up an account.
    ///
    /// # Errors
    /// See [`Connection::read`].
    pub fn account(&self, id: AccountId) -> Result<Option<Account>, ConnectionError> {
        Ok(self.accounts(vec![id])?.pop().flatten())
    }

    /// Looks up an account with its limit and open reservations.
    ///
    /// # Errors
    /// See [`Connection::read`].
    pub fn account_position(
        &self,
        id: AccountId,
    ) -> Result<Option<AccountWithReservations>, ConnectionError> {
        Ok(self.positions(vec![id])?.pop().flatten())
    }

    /// Looks up a transfer of any age.
    ///
    /// # Errors
    /// See [`Connection::read`].
    pub fn transfer(&self, id: TransferId) -> Result<Option<Transfer>, ConnectionError> {
        Ok(self.transfers(vec![id])?.pop().flatten())
    }

    /// Runs a typed report, such as `report_query::Deposits(ids)`. Results are in the order of the ids, with
    /// `None` for an unknown id.
    ///
    /// # Errors
    /// See [`Connection::read`].
    pub fn run_report<Q: TypedReportQuery>(
        &self,
        typed_report: Q,
    ) -> Result<Vec<Option<Q::Output>>, ConnectionError> {
        Q::extract_results(self.report(typed_report.into_untyped_request())?).ok_or_else(response_mismatch)
    }

    /// Looks up a loan as of the business date.
    ///
    /// # Errors
    /// See [`Connection::read`].
    pub fn loan(&self, id: LoanNumber) -> Result<Option<LoanResponse>, ConnectionError> {
        Ok(self.run_report(report_query::Loans(vec![id]))?.pop().flatten())
    }
}
