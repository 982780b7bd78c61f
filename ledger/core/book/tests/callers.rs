//! A command's caller is recorded before its records, and again periodically.

use fen_book::callers::CALLER_RECORD_INTERVAL;
use fen_book::non_money::CALLER_RECORD_CODE;
use fen_book::{Account, AccountId, Behaviour, Book, Code, Command, LedgerCode, Prefetch, Timestamp};
use fen_book::{Transfer, TransferId};

fn pay(book: &mut Book, id: u128) {
    let timestamp = Timestamp::new(book.clock().get() + 1);
    let transfer = Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Transfer::default()
    };
    book.apply(&Command::CreateTransfers(&[transfer]), timestamp, &Prefetch::empty());
}

fn caller(book: &Book, id: u128) -> Option<String> {
    let record = book.journal_tail().find(TransferId::new(id))?;
    book.tail_caller_before(book.tail_number_at_timestamp(record.timestamp)?)
}

#[test]
fn caller_is_recorded_within_a_bounded_distance_of_each_record() {
    let mut book = Book::new();
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    book.apply(&Command::CreateAccounts(&[account(1), account(2)]), Timestamp::new(2), &Prefetch::empty());
    pay(&mut book, 1);
    assert_eq!(book.recorded_callers().since, None, "the first release records no callers");
    book.set_behaviour_version(Behaviour::V2);
    pay(&mut book, 2);
    assert_eq!(
        (book.journal_tail().next_number().get(), caller(&book, 2)),
        (2, None),
        "no caller has been named yet"
    );
    book.set_caller("person/clerk-1");
    for id in 3..=u128::from(CALLER_RECORD_INTERVAL) + 10 {
        pay(&mut book, id);
    }
    book.set_caller("");
    pay(&mut book, 1 << 20);
    assert_eq!(caller(&book, 3).as_deref(), Some("person/clerk-1"));
    assert_eq!(caller(&book, u128::from(CALLER_RECORD_INTERVAL) + 9).as_deref(), Some("person/clerk-1"));
    assert_eq!(caller(&book, 1 << 20).as_deref(), Some(""));
    let non_money_records = book
        .journal_tail()
        .open_chunk()
        .records
        .iter()
        .filter(|record| record.code.get() == CALLER_RECORD_CODE);
    assert_eq!(non_money_records.count(), 3, "recorded, repeated, and then recorded as empty");
    book.set_behaviour_version(Behaviour::V5);
    for id in 0..CALLER_RECORD_INTERVAL {
        pay(&mut book, (2 << 20) + u128::from(id));
    }
    assert_eq!(caller(&book, (2 << 20) + u128::from(CALLER_RECORD_INTERVAL) - 1).as_deref(), Some(""));
    let records_since = book.journal_tail().next_number().get() - book.recorded_callers().told_at.get();
    assert!(records_since < CALLER_RECORD_INTERVAL, "an empty caller is also repeated");
}
