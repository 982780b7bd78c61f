//! Tests of the library API: typed commands, async use, and the handling of the caller's own mistakes.

use fen_ledger::agreements::{
    AgreementAction, AgreementCommand, AgreementOperation, AgreementStatus, AnnualRate, Charges,
    DepositProduct, DepositTerms,
};
use fen_ledger::lending::{Day, LoanCommand};
use fen_ledger::past::HistorySource as _;
use fen_ledger::{
    Account, AccountId, AllCreated as _, Amount, AsyncLedger, BusinessDate, Code, Ledger, LedgerCode,
    LedgerError, Remedy, Timestamp, Transfer, TransferId,
};
use std::collections::HashSet;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake};
use std::thread::{self, Thread};

const CNY: LedgerCode = LedgerCode::new(156);

struct ThreadWaker(Thread);

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// A minimal async executor.
fn block_on<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    let waker = Arc::new(ThreadWaker(thread::current())).into();
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => thread::park(),
        }
    }
}

fn account(id: u128) -> Account {
    Account { id: AccountId::new(id), ledger: CNY, code: Code::new(1), ..Account::default() }
}

fn payment(id: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(1),
        ledger: CNY,
        code: Code::new(10),
        ..Transfer::default()
    }
}

#[test]
fn async_api_offers_the_same_calls() {
    let directory = tempfile::tempdir().unwrap();
    let ledger = AsyncLedger::new(Ledger::open(directory.path()).unwrap());
    block_on(async {
        ledger.create_accounts(&[account(1), account(2)]).await.unwrap().all_created().unwrap();
        ledger.create_transfers(&[payment(7)]).await.unwrap().all_created().unwrap();
        let found = ledger.spawn_query(|ledger| ledger.lookup_accounts(&[AccountId::new(2)])).await.unwrap();
        assert_eq!(found[0].unwrap().credits_posted, Amount::new(1));
    });
}

#[test]
fn queries_share_a_bounded_thread_pool() {
    let ledger = AsyncLedger::new(Ledger::in_memory(Timestamp::new(1)));
    let futures: Vec<_> = (0..200).map(|_| ledger.spawn_query(|_| Ok(thread::current().id()))).collect();
    let threads: HashSet<_> = futures.into_iter().map(|future| block_on(future).unwrap()).collect();
    assert!((1..=8).contains(&threads.len()), "{} threads", threads.len());
    assert!(!threads.contains(&thread::current().id()));
}

#[test]
fn query_panic_affects_only_its_caller() {
    let directory = tempfile::tempdir().unwrap();
    let ledger = Arc::new(Ledger::open(directory.path()).unwrap());
    let assert_reported = |error: LedgerError| {
        assert!(error.to_string().contains("the query panicked: no such row"), "{error}");
        assert_eq!(error.remedy(), Remedy::CorrectTheRequest);
    };
    assert_reported(ledger.look(|_| -> u8 { panic!("no such row") }).unwrap_err());
    for _ in 0..20 {
        assert_reported(
            block_on(ledger.spawn_query(|_| -> Result<u8, LedgerError> { panic!("no such {}", "row") }))
                .unwrap_err(),
        );
    }
    ledger.create_accounts(&[account(1), account(2)]).unwrap().all_created().unwrap();
    assert_eq!(ledger.create_transfers(&[payment(7)]).unwrap()[0].status.name(), "created");
}

#[test]
fn deposits_have_a_typed_api() {
    let ledger = Ledger::in_memory(Timestamp::new(1));
    let savings = AccountId::new(2);
    ledger.create_accounts(&[account(1), account(2)]).unwrap().all_created().unwrap();
    let through = BusinessDate::new(Day::parse("2026-01-10").unwrap().number());
    ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 }).unwrap();
    let product = DepositProduct {
        id: 201,
        ledger: CNY,
        terms: DepositTerms::simple(AnnualRate::parse("3.65").unwrap()),
        charges: Charges::default(),
        dormant_after: 0,
    };
    let zero_id = DepositProduct { id: 0, ..product.clone() };
    let put = |product| ledger.agreements(&AgreementCommand::PutProduct(Box::new(product))).unwrap();
    assert_eq!(put(zero_id)[0].status, AgreementStatus::IdMustNotBeZero);
    put(product).all_created().unwrap();
    let action = AgreementAction::OpenDeposit { product_id: 201, renews: false };
    let order = AgreementOperation { account_id: savings, effective_on: BusinessDate::new(0), act: action };
    ledger.agreements(&AgreementCommand::Orders(vec![order])).unwrap().all_created().unwrap();
    let found = ledger.lookup_deposits(&[savings, AccountId::new(1)]).unwrap();
    assert_eq!(found[0].as_ref().map(|deposit| deposit.product_id), Some(201));
    assert!(found[1].is_none() && ledger.receivables_of(savings).unwrap().is_empty());
}

#[test]
fn holds_are_returned_with_the_account() {
    let ledger = Ledger::in_memory(Timestamp::new(1));
    ledger.create_accounts(&[account(2)]).unwrap().all_created().unwrap();
    let action = AgreementAction::Hold { reference: 7, amount: Amount::new(500), released_by: Vec::new() };
    let order =
        AgreementOperation { account_id: AccountId::new(2), effective_on: BusinessDate::new(0), act: action };
    ledger.agreements(&AgreementCommand::Orders(vec![order])).unwrap().all_created().unwrap();
    let rules = ledger.lookup_rules(&[AccountId::new(2)]).unwrap().remove(0).unwrap();
    assert_eq!(rules.standing.holds[&7].amount, Amount::new(500));
    assert!(rules.customer.is_none());
}

#[test]
fn errors_indicate_whether_to_retry() {
    let ledger = Ledger::in_memory(Timestamp::new(1));
    let too_many = ledger.create_accounts(&vec![account(1); 10_000]).unwrap_err();
    assert_eq!((too_many.remedy(), too_many.is_retryable()), (Remedy::SendLess, false));
    assert!(LedgerError::DiskFull(fen_ledger::StorageError::HistoryAwaitsSpace).is_retryable());
}

#[test]
fn typed_lending_methods_report_retries_and_rejections() {
    use fen_ledger::lending::{
        Amortisation, ChargeKind, Day, LendingError, LoanNumber, LoanRequest, LoanState, LoanStatus, NewLoan,
        Percent, Period, PeriodUnit, Product, Rate, SpecifiedTerms,
    };
    let ledger = Ledger::in_memory(fen_ledger::Timestamp::new(1));
    let (cny, borrower, loan) = (LedgerCode::new(156), AccountId::new(2), LoanNumber(5));
    ledger
        .create_accounts(&[Account { id: borrower, ledger: cny, code: Code::new(1), ..Account::default() }])
        .unwrap();
    let terms = SpecifiedTerms {
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        periods: Some(5),
        amortisation: Some(Amortisation::EqualPrincipal),
        rate: Percent::parse("0.05").map(Rate::daily),
        ..SpecifiedTerms::default()
    };
    assert!(matches!(ledger.register_product(Product::default()), Err(LendingError::InvalidProduct(_))));
    let product =
        ledger.register_product(Product { id: 101, ledger: cny, terms, ..Product::default() }).unwrap();
    let (day, request) = (|text| Day::parse(text).unwrap(), |id| LoanRequest::new(TransferId::new(id), loan));
    let officer = ledger.actor("person/li").unwrap();
    for status in [LoanStatus::Created, LoanStatus::Exists] {
        let new_loan = NewLoan::new(product, borrower, Amount::new(1_000_000));
        assert_eq!(officer.disburse(request(1).on(day("2026-03-02")), new_loan).unwrap().status, status);
        assert_eq!(ledger.close_day(day("2026-04-01")).unwrap(), day("2026-04-02"));
    }
    assert_eq!(ledger.requested_by(&[TransferId::new(1)]).unwrap(), [Some("person/li".to_owned())]);
    ledger.charge(request(2), ChargeKind::Fee, Amount::new(300), day("2026-04-02")).unwrap();
    ledger.waive_charge(request(3), TransferId::new(2)).unwrap();
    ledger.repay_due(request(4)).unwrap();
    let view = || ledger.lookup_loan(loan).unwrap().unwrap();
    assert_eq!((view().outstanding.principal.get(), view().paid.fees.get()), (800_000, 0));
    let early = ledger.recover(request(5), Amount::new(1));
    assert!(matches!(early, Err(LendingError::Rejected(LoanStatus::LoanNotWrittenOff))), "{early:?}");
    ledger.write_off(request(6)).unwrap();
    assert_eq!(view().state, LoanState::WrittenOff);
}
