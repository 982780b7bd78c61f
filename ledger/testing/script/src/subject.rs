//! The system under test: anything that accepts the book's commands and can be queried.

use fen_book::deposit::view::DepositView;
use fen_book::loan::order::Reschedule;
use fen_book::loan::quote::PayoffQuote;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::microfinance::view::{LoanSecurityView, TakingsLoanView};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, Book, Command,
    LoanNumber, QueryFilter, Reply, Timestamp, Transfer, TransferId,
};
use fen_json::report::{Report, ReportResults};
use fen_model::ModelLedger;
use fen_terms::Day;

/// A query about what a loan event would do, with its date.
#[derive(Clone, Copy, Debug)]
pub enum LoanQuery {
    /// The amount that settles a loan.
    PayoffQuote(LoanNumber, Option<Day>),
    /// A loan after a rescheduling.
    ReschedulePreview(LoanNumber, Reschedule, Option<Day>),
}

/// The result of a [`LoanQuery`].
#[derive(Clone, Debug)]
pub enum LoanQueryResult {
    /// The quote.
    PayoffQuote(PayoffQuote),
    /// The loan as it would be after the rescheduling.
    ReschedulePreview(Box<LoanView>),
    /// The reason why there is no result.
    Rejected(LoanStatus),
}

impl LoanQuery {
    /// Evaluates the query on a book.
    pub fn run(self, book: &Book) -> LoanQueryResult {
        let result = match self {
            Self::PayoffQuote(loan, on) => {
                book.loans().quote_payoff(loan, on, book.accounts()).map(LoanQueryResult::PayoffQuote)
            }
            Self::ReschedulePreview(loan, change, on) => book
                .preview_reschedule(loan, change, on)
                .map(Box::new)
                .map(LoanQueryResult::ReschedulePreview),
        };
        result.unwrap_or_else(LoanQueryResult::Rejected)
    }
}

/// An implementation of the ledger: the naive model, the book, a ledger on disk, or a cluster.
///
/// Its clock advances only by one nanosecond per event and through [`Self::tick`], so that all
/// implementations produce the same timestamps. Errors such as a full disk or a lost node are not results: an
/// implementation panics on them.
pub trait Subject {
    /// Called before every script line. An implementation that can restart, checkpoint or change leaders does
    /// so here, as its seed dictates. This must not change any result.
    fn between_lines(&mut self) {}
    /// Executes one command at the next timestamps.
    fn apply(&mut self, command: &Command<'_>) -> Reply;
    /// Advances the clock.
    fn tick(&mut self, nanoseconds: u64);
    /// Returns the timestamp of the last event or tick.
    fn clock(&self) -> Timestamp;
    /// Looks up accounts, returning `None` for each unknown id.
    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>>;
    /// Looks up transfers, returning `None` for each unknown id.
    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>>;
    /// Returns a consistent view of an account and its open reservations.
    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations>;
    /// Returns an account's entries.
    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer>;
    /// Returns an account's balances after each of its entries.
    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry>;
    /// Returns the accounts that match a filter.
    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account>;
    /// Returns the transfers that match a filter.
    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer>;
    /// Returns a loan as of the business date.
    fn loan(&mut self, id: u128) -> Option<LoanView> {
        panic!("this ledger implementation does not support loans (loan {id})")
    }
    /// Returns a payoff quote or a preview.
    fn loan_query(&mut self, query: LoanQuery) -> LoanQueryResult {
        panic!("this ledger implementation does not support loans ({query:?})")
    }
    /// Returns an account's spending rule and holds.
    fn spending_rules(&mut self, account: AccountId) -> Option<AccountRestrictions> {
        panic!("this ledger implementation does not support spending rules (account {account})")
    }
    /// Returns a receivable as of the business date.
    fn receivable(&mut self, id: u128) -> Option<ReceivableView> {
        panic!("this ledger implementation does not support receivables (receivable {id})")
    }
    /// Returns a takings loan as of the business date.
    fn takings_loan(&mut self, id: u128) -> Option<TakingsLoanView> {
        panic!("this ledger implementation does not support takings loans (loan {id})")
    }
    /// Returns a loan's security.
    fn loan_security(&mut self, id: u128) -> Option<LoanSecurityView> {
        panic!("this ledger implementation does not support security (loan {id})")
    }
    /// Runs a report of the query table.
    fn report(&mut self, report: Report) -> ReportResults {
        panic!("this ledger implementation does not support reports ({report:?})")
    }
    /// Returns an account's deposit as of the business date.
    fn deposit(&mut self, account: AccountId) -> Option<DepositView> {
        panic!("this ledger implementation does not support deposits (account {account})")
    }
    /// Returns the discrepancies between loans and their control accounts.
    fn loan_discrepancies(&mut self) -> Vec<String> {
        Vec::new()
    }
}

impl Subject for ModelLedger {
    fn apply(&mut self, command: &Command<'_>) -> Reply {
        ModelLedger::apply(self, command)
    }
    fn tick(&mut self, nanoseconds: u64) {
        ModelLedger::advance_and_pulse(self, nanoseconds);
    }
    fn clock(&self) -> Timestamp {
        ModelLedger::clock(self)
    }
    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        self.model().lookup_accounts(ids)
    }
    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        self.model().lookup_transfers(ids)
    }
    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations> {
        self.model().account_position(id)
    }
    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        self.model().account_transfers(filter)
    }
    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        self.model().account_balances(filter)
    }
    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        self.model().query_accounts(filter)
    }
    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        self.model().query_transfers(filter)
    }
}
