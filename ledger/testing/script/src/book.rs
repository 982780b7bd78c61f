//! The book as a test subject, in memory with its entire journal.

use crate::{LoanQuery, LoanQueryResult, Subject};
use fen_book::deposit::view::DepositView;
use fen_book::loan::view::LoanView;
use fen_book::microfinance::view::{LoanSecurityView, TakingsLoanView};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, AccountWithReservations, BalancesAfterEntry, Behaviour,
    Book, Command, LoanNumber, Prefetch, QueryFilter, Reply, Timestamp, Transfer, TransferId,
};
use fen_json::report::{Report, ReportResults};

/// A book and its clock.
pub struct BookSubject {
    book: Book,
    clock: Timestamp,
}

impl BookSubject {
    /// Creates an empty book whose first event gets the timestamp after `start`.
    pub fn new(start: Timestamp) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(Behaviour::NEWEST);
        Self { book, clock: start }
    }
}

impl Subject for BookSubject {
    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let count =
            u64::try_from(self.book.timestamp_count(command)).expect("the timestamp count fits in 64 bits");
        self.clock = Timestamp::new(self.clock.get() + count);
        let reply = self.book.apply(command, self.clock, &Prefetch::empty());
        // Readers see the current time, which this command has advanced.
        self.book.apply(&Command::Pulse, self.clock, &Prefetch::empty());
        reply
    }
    fn tick(&mut self, nanoseconds: u64) {
        self.clock = Timestamp::new(self.clock.get() + nanoseconds);
        self.book.apply(&Command::Pulse, self.clock, &Prefetch::empty());
    }
    fn clock(&self) -> Timestamp {
        self.clock
    }
    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        ids.iter().map(|id| self.book.account(*id)).collect()
    }
    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        let find = |id: &TransferId| {
            self.book.journal_tail().find(*id).filter(|record| record.is_money_transfer()).copied()
        };
        ids.iter().map(find).collect()
    }
    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations> {
        self.book.account_with_reservations(id)
    }
    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        self.book.tail_account_transfers(filter)
    }
    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        let account = self.book.account(filter.account_id);
        let keeps_history = account.is_some_and(|account| account.flags.contains(AccountFlags::HISTORY));
        if keeps_history { self.book.tail_account_balances(filter) } else { Vec::new() }
    }
    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        self.book.query_accounts(filter)
    }
    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        self.book.query_tail_transfers(filter)
    }
    fn loan(&mut self, id: u128) -> Option<LoanView> {
        self.book.loans().view(LoanNumber(id), self.book.accounts())
    }
    fn loan_query(&mut self, query: LoanQuery) -> LoanQueryResult {
        query.run(&self.book)
    }
    fn spending_rules(&mut self, account: AccountId) -> Option<AccountRestrictions> {
        self.book.account_restrictions().get(self.book.accounts().slot_of(account)?).cloned()
    }
    fn receivable(&mut self, id: u128) -> Option<ReceivableView> {
        assert_eq!(self.book.receivables().violated_invariants(), Vec::<String>::new());
        self.book.receivable(id)
    }
    fn takings_loan(&mut self, id: u128) -> Option<TakingsLoanView> {
        self.book.takings_loan(LoanNumber(id))
    }
    fn loan_security(&mut self, id: u128) -> Option<LoanSecurityView> {
        self.book.loan_security(LoanNumber(id))
    }
    fn report(&mut self, report: Report) -> ReportResults {
        report.compute_results(&self.book)
    }
    fn deposit(&mut self, account: AccountId) -> Option<DepositView> {
        self.book.deposit(account)
    }
    fn loan_discrepancies(&mut self) -> Vec<String> {
        [self.book.loans().audit(self.book.accounts()), self.book.audit_microfinance()].concat()
    }
}
