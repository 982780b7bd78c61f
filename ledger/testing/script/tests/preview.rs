//! Previews every command of every golden script before it is executed, in memory and on disk. The expected effects come
//! from queries before and after the execution.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::deposit::view::DepositView;
use fen_book::loan::command::LoanCommand;
use fen_book::microfinance::view::{LoanSecurityView, TakingsLoanView};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, Command, QueryFilter,
    Reply, Timestamp, Transfer, TransferId,
};
use fen_json::report::{Report, ReportResults};
use fen_ledger::{Body, Clock, Ledger, LoanView, Options};
use fen_script::golden::{self, MismatchAction};
use fen_script::{BookSubject, LoanQuery, LoanQueryResult, Subject};
use fen_store::disk::{Disk, MemoryDisk};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

static POSTINGS_CHECKED: AtomicUsize = AtomicUsize::new(0);
static LOANS_CHECKED: AtomicUsize = AtomicUsize::new(0);

struct ManualClock(AtomicU64);

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        Timestamp::new(self.0.load(Ordering::SeqCst))
    }
}

/// Runs a script on a book, and repeats its commands on two ledgers.
struct PreviewingSubject {
    book: BookSubject,
    in_memory: Ledger,
    on_disk: Ledger,
    disk_clock: Arc<ManualClock>,
}

impl PreviewingSubject {
    fn new(start: Timestamp) -> Self {
        let disk_clock = Arc::new(ManualClock(start.get().into()));
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        // A checkpoint is nearly always running.
        let options = Options { checkpoint_bytes: 1, ..Options::default() };
        let on_disk = Ledger::open_on(&disk, disk_clock.clone(), &options).unwrap();
        Self { book: BookSubject::new(start), in_memory: Ledger::in_memory(start), on_disk, disk_clock }
    }
}

fn to_body(command: &Command<'_>) -> Body {
    match command {
        Command::CreateAccounts(events) => Body::Accounts(events.to_vec()),
        Command::CreateTransfers(events) => Body::Transfers(events.to_vec()),
        Command::CreateTransfersWithBalances(events) => Body::TransfersWithBalances(events.to_vec()),
        Command::OpenAccounts(events) => Body::Openings(events.to_vec()),
        Command::SetLimits(events) => Body::Limits(events.to_vec()),
        Command::EndChains(events) => Body::ChainEnds(events.to_vec()),
        Command::Loans(body) => Body::Loans(body.to_vec()),
        Command::Batch(body) => Body::Batch(body.to_vec()),
        Command::Agreements(body) => Body::Agreements(body.to_vec()),
        Command::Behave(_) | Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => {
            panic!("a script has no such command: {command:?}")
        }
    }
}

fn preview_and_execute(ledger: &Ledger, body: &Body) {
    let execute = |body: Body| ledger.submit(body).unwrap().wait().unwrap();
    let all = QueryFilter { limit: u32::MAX, ..QueryFilter::default() };
    execute(Body::Pulse);
    let (accounts_before, transfers_before) =
        (ledger.query_accounts(&all).unwrap(), ledger.query_transfers(&all).unwrap());
    let digest = ledger.digest().unwrap();
    let preview = ledger.preview(body.clone());
    assert_eq!(ledger.digest().unwrap(), digest, "{body:?}");

    let reply = execute(body.clone());
    // A query releases expired reservations by the ledger's clock, which on disk is behind the command's timestamps.
    execute(Body::Pulse);
    let loan_command = if let Body::Loans(body) = body { LoanCommand::decode(body).ok() } else { None };
    let preview = preview.unwrap();
    assert_eq!(preview.reply, reply);
    assert_eq!(preview.postings, ledger.query_transfers(&all).unwrap()[transfers_before.len()..]);
    let accounts = ledger.query_accounts(&all).unwrap();
    for account in &accounts {
        assert!(
            accounts_before.contains(account) || preview.accounts.contains(account),
            "{account:?} is missing"
        );
    }
    for account in &preview.accounts {
        assert!(accounts.contains(account), "{account:?} is wrong");
    }
    for loan in &preview.loans {
        assert_eq!(ledger.lookup_loans(&[loan.id]).unwrap()[0].as_ref(), Some(loan));
    }
    if let Some(LoanCommand::Orders(events)) = loan_command {
        let ids: Vec<_> = events.iter().map(|event| event.loan_id).collect();
        assert!(ledger.lookup_loans(&ids).unwrap().iter().flatten().all(|loan| preview.loans.contains(loan)));
    }
    POSTINGS_CHECKED.fetch_add(preview.postings.len(), Ordering::Relaxed);
    LOANS_CHECKED.fetch_add(preview.loans.len(), Ordering::Relaxed);
}

/// Forwards queries to the book.
macro_rules! forward {
    ($($method:ident($argument:ty) -> $result:ty;)*) => {$(
        fn $method(&mut self, argument: $argument) -> $result {
            self.book.$method(argument)
        }
    )*};
}

impl Subject for PreviewingSubject {
    fn apply(&mut self, command: &Command<'_>) -> Reply {
        preview_and_execute(&self.in_memory, &to_body(command));
        preview_and_execute(&self.on_disk, &to_body(command));
        self.book.apply(command)
    }
    fn tick(&mut self, nanoseconds: u64) {
        self.book.tick(nanoseconds);
        self.in_memory.tick(nanoseconds).unwrap();
        self.disk_clock.0.store(self.book.clock().get(), Ordering::SeqCst);
    }
    fn clock(&self) -> Timestamp {
        self.book.clock()
    }
    forward! {
        lookup_accounts(&[AccountId]) -> Vec<Option<Account>>;
        lookup_transfers(&[TransferId]) -> Vec<Option<Transfer>>;
        position(AccountId) -> Option<AccountWithReservations>;
        account_transfers(&AccountFilter) -> Vec<Transfer>;
        account_balances(&AccountFilter) -> Vec<BalancesAfterEntry>;
        query_accounts(&QueryFilter) -> Vec<Account>;
        query_transfers(&QueryFilter) -> Vec<Transfer>;
        loan(u128) -> Option<LoanView>;
        loan_query(LoanQuery) -> LoanQueryResult;
        spending_rules(AccountId) -> Option<AccountRestrictions>;
        receivable(u128) -> Option<ReceivableView>;
        takings_loan(u128) -> Option<TakingsLoanView>;
        loan_security(u128) -> Option<LoanSecurityView>;
        report(Report) -> ReportResults;
        deposit(AccountId) -> Option<DepositView>;
    }
}

#[test]
fn preview_shows_what_the_execution_does_and_changes_nothing() {
    fen_ledger::allow_future_days();
    let scripts = [
        golden::transfer_script_paths(),
        golden::loan_script_paths(),
        golden::agreement_script_paths(),
        golden::deposit_script_paths(),
    ];
    for path in scripts.into_iter().flat_map(Result::unwrap) {
        println!("{}", path.display());
        golden::run_script(&path, MismatchAction::ReportError, |start| {
            Box::new(PreviewingSubject::new(start))
        })
        .unwrap_or_else(|error| panic!("{error}"));
    }
    let (postings, loans) = (POSTINGS_CHECKED.load(Ordering::Relaxed), LOANS_CHECKED.load(Ordering::Relaxed));
    assert!(postings > 1_000 && loans > 200, "{postings} postings, {loans} loans");
}
