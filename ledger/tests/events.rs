//! Business events, and the place of expiries and rejections in the change feed.

use fen_ledger::lending::{
    Amortisation, Day, LoanNumber, LoanRequest, NewLoan, Percent, Period, PeriodUnit, Product, Rate,
    SpecifiedTerms,
};
use fen_ledger::{
    Account, AccountId, AllCreated, Amount, BusinessEvent, Change, Code, FeedPosition, FeedRequest, Ledger,
    LedgerCode, NewAccount, TimeoutSeconds, Timestamp, Transfer, TransferId,
};

const CNY: LedgerCode = LedgerCode::new(156);
const CASH: AccountId = AccountId::new(1);
const LOAN: LoanNumber = LoanNumber(5);

fn bank() -> (Ledger, AccountId) {
    let ledger = Ledger::in_memory(Timestamp::new(1_000));
    let cash = Account { id: CASH, ledger: CNY, code: Code::new(1), ..Account::default() };
    ledger.create_accounts(&[cash]).unwrap().all_created().unwrap();
    let anna = ledger.create_customer(NewAccount::new(1, CNY)).unwrap().account_id;
    (ledger, anna)
}

fn pay(id: u128, payer: AccountId, payee: AccountId, amount: u128) -> Transfer {
    Transfer::payment(TransferId::new(id), payer, payee, Amount::new(amount), CNY)
}

fn send(ledger: &Ledger, transfer: Transfer) {
    ledger.create_transfers(&[transfer]).unwrap().all_created().unwrap();
}

fn changes(ledger: &Ledger, from: FeedPosition) -> Vec<(FeedPosition, Change)> {
    ledger.feed(&FeedRequest { from, ..FeedRequest::default() }).unwrap().changes
}

fn events(ledger: &Ledger) -> Vec<BusinessEvent> {
    changes(ledger, FeedPosition::BEGIN).iter().filter_map(|(_, change)| BusinessEvent::of(change)).collect()
}

fn kinds_and_amounts(ledger: &Ledger) -> Vec<(&'static str, u128)> {
    events(ledger).iter().map(|event| (event.kind.name(), event.amount.unwrap_or_default().get())).collect()
}

fn request(id: u128) -> LoanRequest {
    LoanRequest::new(TransferId::new(id), LOAN)
}

/// Lends 900.00 without interest on 2 March, due in thirds on the 2nd of the next months. The borrower spends 800.00.
fn lend(collects: bool) -> (Ledger, AccountId) {
    let (ledger, anna) = bank();
    let terms = SpecifiedTerms {
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        periods: Some(3),
        amortisation: Some(Amortisation::EqualPrincipal),
        rate: Percent::parse("0").map(Rate::daily),
        ..SpecifiedTerms::default()
    };
    let product =
        ledger.register_product(Product { id: 101, ledger: CNY, terms, collects, ..Product::default() });
    let loan = NewLoan::new(product.unwrap(), anna, Amount::new(90_000));
    ledger.disburse(request(100).on(Day::parse("2026-03-02").unwrap()), loan).unwrap();
    send(&ledger, pay(1, anna, CASH, 80_000));
    (ledger, anna)
}

fn close(ledger: &Ledger, day: &str) {
    ledger.close_day(Day::parse(day).unwrap()).unwrap();
}

#[test]
fn every_end_of_a_reservation_has_its_reference() {
    let (ledger, anna) = bank();
    for id in 1..=3 {
        let payment =
            Transfer { user_data_128: 70 + id, user_data_64: 6, user_data_32: 7, ..pay(id, CASH, anna, 300) };
        send(&ledger, payment.reserved_for(TimeoutSeconds::new(60)));
    }
    send(&ledger, Transfer::post(TransferId::new(4), TransferId::new(1), Amount::new(120)));
    send(&ledger, Transfer::void(TransferId::new(5), TransferId::new(2)));
    let released_at = ledger.tick(61_000_000_000).unwrap();
    send(&ledger, pay(6, CASH, anna, 1));
    let expected = [("payment_captured", 120), ("payment_voided", 300), ("payment_expired", 300)];
    assert_eq!(kinds_and_amounts(&ledger), expected);
    for (id, event) in (1..).zip(events(&ledger)) {
        assert_eq!((event.payment_id, event.reference), (Some(TransferId::new(id)), Some(70 + id)));
    }
    let changes = changes(&ledger, FeedPosition::BEGIN);
    let [.., (_, Change::Expired(expiry)), _payment] = changes.as_slice() else { panic!("{changes:?}") };
    assert_eq!((expiry.user_data_64, expiry.user_data_32, expiry.timestamp), (6, 7, released_at));
}

#[test]
fn reversal_refunds_the_payer() {
    let (ledger, anna) = bank();
    send(&ledger, pay(1, CASH, anna, 300));
    // A payment that only names another is no refund.
    send(&ledger, Transfer { user_data_128: 1, ..pay(2, CASH, anna, 5) });
    let id = fen_book::reversal::reversal_id(TransferId::new(1));
    send(&ledger, Transfer { user_data_128: 1, ..pay(id.get(), anna, CASH, 300) });
    assert_eq!(kinds_and_amounts(&ledger), [("payment_refunded", 300)]);
    let event = events(&ledger)[0];
    assert_eq!((event.payment_id, event.account_id), (Some(TransferId::new(1)), CASH));
}

#[test]
fn positions_do_not_depend_on_when_the_feed_is_read() {
    let (ledger, anna) = bank();
    send(&ledger, pay(1, CASH, anna, 5).reserved_for(TimeoutSeconds::new(1)));
    let mut live = Vec::new();
    let mut read = || {
        let from = live.last().map_or(FeedPosition::BEGIN, |(position, _)| *position);
        live.extend(changes(&ledger, from));
    };
    ledger.create_customer(NewAccount::new(2, CNY)).unwrap();
    read();
    assert_eq!(
        ledger.create_transfers(&[pay(2, anna, CASH, 5)]).unwrap()[0].status.name(),
        "exceeds_credits"
    );
    ledger.create_customer(NewAccount::new(3, CNY)).unwrap();
    read();
    ledger.tick(2_000_000_000).unwrap();
    send(&ledger, pay(3, CASH, anna, 5));
    read();
    assert_eq!(live, changes(&ledger, FeedPosition::BEGIN));
}

#[test]
fn loan_reports_each_missed_collection_once_and_its_settlement() {
    let (ledger, anna) = lend(true);
    close(&ledger, "2026-05-10");
    send(&ledger, pay(2, CASH, anna, 80_000));
    close(&ledger, "2026-06-10");
    // Of the first 300.00, the account had 100.00.
    let expected = [
        ("loan_disbursed", 0),
        ("loan_collection_failed", 20_000),
        ("loan_overdue", 20_000),
        ("loan_collection_failed", 50_000),
        ("loan_settled", 0),
    ];
    assert_eq!(kinds_and_amounts(&ledger), expected);
    assert!(events(&ledger).iter().all(|event| (event.loan_id, event.account_id) == (Some(LOAN), anna)));
}

#[test]
fn reversed_repayment_makes_a_loan_overdue_and_a_write_off_settles_nothing() {
    let (ledger, anna) = lend(false);
    send(&ledger, pay(2, CASH, anna, 20_000));
    close(&ledger, "2026-04-01");
    ledger.repay_due(request(101)).unwrap();
    close(&ledger, "2026-04-10");
    ledger.reverse_loan_event(request(102), TransferId::new(101)).unwrap();
    close(&ledger, "2026-04-12");
    ledger.write_off(request(103)).unwrap();
    assert_eq!(kinds_and_amounts(&ledger), [("loan_disbursed", 0), ("loan_overdue", 30_000)]);
}

#[test]
fn payment_with_a_loan_code_is_no_event_and_no_posting_of_the_loan() {
    let (ledger, anna) = lend(false);
    let postings = || ledger.loan_postings(LOAN, fen_ledger::Direction::OldestFirst, 100).unwrap();
    let before = postings();
    send(&ledger, Transfer { code: before[0].code, user_data_128: LOAN.get(), ..pay(2, CASH, anna, 5) });
    assert_eq!((postings(), kinds_and_amounts(&ledger)), (before, vec![("loan_disbursed", 0)]));
}
