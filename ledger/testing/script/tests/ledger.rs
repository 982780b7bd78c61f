//! Runs every script on the full ledger, both in memory and on disk. On disk, the ledger checkpoints at every
//! opportunity and is closed, killed or loses power between lines as the seed dictates.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::deposit::view::DepositView;
use fen_book::microfinance::view::{LoanSecurityView, TakingsLoanView};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, Book, Command,
    QueryFilter, Reply, Timestamp, Transfer, TransferId,
};
use fen_json::report::{Report, ReportResults};
use fen_ledger::past::HistorySource;
use fen_ledger::{Body, Clock, Ledger, LoanNumber, LoanView, Options};
use fen_script::Subject;
use fen_script::golden::{self, MismatchAction};
use fen_store::disk::{Disk, MemoryDisk};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A manually advanced clock.
#[derive(Default)]
struct ManualClock(AtomicU64);

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        Timestamp::new(self.0.load(Ordering::SeqCst))
    }
}

/// A ledger on an in-memory disk, with fault injection.
struct CrashingLedgerSubject {
    ledger: Option<Ledger>,
    disk: MemoryDisk,
    manual_clock: Arc<ManualClock>,
    /// The timestamp of the last event or tick. The manual clock exposes it to readers.
    clock: Timestamp,
    rng: u64,
}

impl CrashingLedgerSubject {
    fn new(start: Timestamp, seed: u64) -> Self {
        let rng = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1;
        let manual_clock = Arc::new(ManualClock(AtomicU64::new(start.get())));
        let mut fresh = Self { ledger: None, disk: MemoryDisk::new(), manual_clock, clock: start, rng };
        fresh.open();
        fresh
    }

    fn open(&mut self) {
        // A checkpoint is due as soon as anything was logged.
        let options = Options { checkpoint_bytes: 1, ..Options::default() };
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let clock: Arc<dyn Clock> = self.manual_clock.clone();
        fen_ledger::allow_future_days();
        let ledger = Ledger::open_on(&disk, clock, &options);
        self.ledger = Some(ledger.unwrap_or_else(|error| panic!("the ledger failed to reopen: {error}")));
    }

    fn ledger(&self) -> &Ledger {
        self.ledger.as_ref().expect("the ledger is open")
    }

    fn random_below(&mut self, n: u64) -> u64 {
        self.rng ^= self.rng << 13;
        self.rng ^= self.rng >> 7;
        self.rng ^= self.rng << 17;
        (self.rng.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 16) % n
    }
}

impl Subject for CrashingLedgerSubject {
    fn between_lines(&mut self) {
        match self.random_below(12) {
            0 => {}
            1 => self.disk.simulate_process_kill(),
            2 => {
                let seed = self.random_below(1 << 40);
                self.disk.simulate_power_loss(seed);
            }
            _ => return,
        }
        drop(self.ledger.take());
        self.open();
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock = Timestamp::new(self.clock.get() + command.timestamp_count() as u64);
        self.manual_clock.0.store(self.clock.get(), Ordering::SeqCst);
        execute(self.ledger(), command)
    }
    fn tick(&mut self, nanoseconds: u64) {
        self.clock = Timestamp::new(self.clock.get() + nanoseconds);
        self.manual_clock.0.store(self.clock.get(), Ordering::SeqCst);
    }
    fn clock(&self) -> Timestamp {
        self.clock
    }
    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        self.ledger().lookup_accounts(ids).unwrap()
    }
    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        self.ledger().lookup_transfers(ids).unwrap()
    }
    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations> {
        self.ledger().lookup_positions(&[id]).unwrap().remove(0)
    }
    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        self.ledger().account_transfers(filter).unwrap()
    }
    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        self.ledger().account_balances(filter).unwrap()
    }
    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        self.ledger().query_accounts(filter).unwrap()
    }
    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        self.ledger().query_transfers(filter).unwrap()
    }
    fn loan(&mut self, id: u128) -> Option<LoanView> {
        self.ledger().lookup_loans(&[LoanNumber(id)]).unwrap().remove(0)
    }
    fn loan_query(&mut self, query: fen_script::LoanQuery) -> fen_script::LoanQueryResult {
        self.ledger().look(move |book| query.run(book)).unwrap()
    }
    fn spending_rules(&mut self, account: AccountId) -> Option<AccountRestrictions> {
        let query =
            move |book: &Book| book.account_restrictions().get(book.accounts().slot_of(account)?).cloned();
        self.ledger().look(query).unwrap()
    }
    fn receivable(&mut self, id: u128) -> Option<ReceivableView> {
        self.ledger().look(move |book| book.receivable(id)).unwrap()
    }
    fn takings_loan(&mut self, id: u128) -> Option<TakingsLoanView> {
        self.ledger().look(move |book| book.takings_loan(LoanNumber(id))).unwrap()
    }
    fn loan_security(&mut self, id: u128) -> Option<LoanSecurityView> {
        self.ledger().look(move |book| book.loan_security(LoanNumber(id))).unwrap()
    }
    fn report(&mut self, report: Report) -> ReportResults {
        self.ledger().look(move |book| report.compute_results(book)).unwrap()
    }
    fn deposit(&mut self, account: AccountId) -> Option<DepositView> {
        self.ledger().look(move |book| book.deposit(account)).unwrap()
    }
    fn loan_discrepancies(&mut self) -> Vec<String> {
        self.ledger().audit().unwrap().faults
    }
}

/// A ledger in memory.
struct InMemorySubject(Ledger);

impl Subject for InMemorySubject {
    fn apply(&mut self, command: &Command<'_>) -> Reply {
        execute(&self.0, command)
    }
    fn tick(&mut self, nanoseconds: u64) {
        self.0.tick(nanoseconds).unwrap();
    }
    fn clock(&self) -> Timestamp {
        self.0.clock()
    }
    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        self.0.lookup_accounts(ids).unwrap()
    }
    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        self.0.lookup_transfers(ids).unwrap()
    }
    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations> {
        self.0.lookup_positions(&[id]).unwrap().remove(0)
    }
    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        self.0.account_transfers(filter).unwrap()
    }
    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        self.0.account_balances(filter).unwrap()
    }
    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        self.0.query_accounts(filter).unwrap()
    }
    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        self.0.query_transfers(filter).unwrap()
    }
    fn loan(&mut self, id: u128) -> Option<LoanView> {
        self.0.lookup_loans(&[LoanNumber(id)]).unwrap().remove(0)
    }
    fn loan_query(&mut self, query: fen_script::LoanQuery) -> fen_script::LoanQueryResult {
        self.0.look(move |book| query.run(book)).unwrap()
    }
    fn spending_rules(&mut self, account: AccountId) -> Option<AccountRestrictions> {
        let query =
            move |book: &Book| book.account_restrictions().get(book.accounts().slot_of(account)?).cloned();
        self.0.look(query).unwrap()
    }
    fn receivable(&mut self, id: u128) -> Option<ReceivableView> {
        self.0.look(move |book| book.receivable(id)).unwrap()
    }
    fn takings_loan(&mut self, id: u128) -> Option<TakingsLoanView> {
        self.0.look(move |book| book.takings_loan(LoanNumber(id))).unwrap()
    }
    fn loan_security(&mut self, id: u128) -> Option<LoanSecurityView> {
        self.0.look(move |book| book.loan_security(LoanNumber(id))).unwrap()
    }
    fn report(&mut self, report: Report) -> ReportResults {
        self.0.look(move |book| report.compute_results(book)).unwrap()
    }
    fn deposit(&mut self, account: AccountId) -> Option<DepositView> {
        self.0.look(move |book| book.deposit(account)).unwrap()
    }
    fn loan_discrepancies(&mut self) -> Vec<String> {
        self.0.audit().unwrap().faults
    }
}

fn execute(ledger: &Ledger, command: &Command<'_>) -> Reply {
    let body = match command {
        Command::CreateAccounts(events) => Body::Accounts(events.to_vec()),
        Command::CreateTransfers(events) => Body::Transfers(events.to_vec()),
        Command::CreateTransfersWithBalances(events) => Body::TransfersWithBalances(events.to_vec()),
        Command::OpenAccounts(events) => Body::Openings(events.to_vec()),
        Command::SetLimits(events) => Body::Limits(events.to_vec()),
        Command::EndChains(events) => Body::ChainEnds(events.to_vec()),
        Command::Loans(body) => Body::Loans(body.to_vec()),
        Command::Batch(body) => Body::Batch(body.to_vec()),
        Command::Agreements(body) => Body::Agreements(body.to_vec()),
        Command::Behave(version) => Body::Behave(**version),
        Command::Caller(name) => Body::Caller((*name).to_owned()),
        Command::Unreadable { kind, .. } => {
            panic!("a script cannot contain a malformed command (kind {kind})")
        }
        Command::Pulse => Body::Pulse,
    };
    ledger.submit(body).unwrap().wait().unwrap()
}

/// Returns all scripts: accounts and transfers, loans, agreements and deposits.
fn all_scripts() -> Vec<PathBuf> {
    let mut paths = golden::transfer_script_paths().unwrap();
    paths.extend(golden::loan_script_paths().unwrap());
    paths.extend(golden::agreement_script_paths().unwrap());
    paths.extend(golden::deposit_script_paths().unwrap());
    paths
}

#[test]
fn in_memory_ledger_matches_golden_output() {
    for path in all_scripts() {
        let open = |start| Box::new(InMemorySubject(Ledger::in_memory(start))) as Box<dyn Subject>;
        golden::run_script(&path, MismatchAction::ReportError, open)
            .unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
fn on_disk_ledger_matches_golden_output_under_crashes() {
    let from_env = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let all = 0..from_env("FEN_SEEDS").unwrap_or(1);
    let seeds = from_env("FEN_SEED").map_or(all, |seed| seed..seed + 1);
    println!("seeds {seeds:?}");
    for seed in seeds {
        for path in all_scripts() {
            let open = |start| Box::new(CrashingLedgerSubject::new(start, seed)) as Box<dyn Subject>;
            golden::run_script(&path, MismatchAction::ReportError, open)
                .unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
    }
}
