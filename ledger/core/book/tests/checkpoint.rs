//! Tests that a book restored from checkpoint pages behaves exactly like the book that was frozen.

use fen_book::snapshot::{Header, Restore, SNAPSHOT_VERSION, TablePage};
use fen_book::{
    Account, AccountId, Amount, Book, Code, Command, LedgerCode, Prefetch, Reply, Timestamp, Transfer,
    TransferFlags, TransferId,
};
use std::collections::BTreeMap;

fn account(id: u128) -> Account {
    Account { id: AccountId::new(id), ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() }
}

fn transfer(id: u128, flags: TransferFlags) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1 + id % 3),
        credit_account_id: AccountId::new(1 + (id + 1) % 3),
        amount: Amount::new(10 + id),
        ledger: LedgerCode::new(156),
        code: Code::new(9),
        flags,
        ..Transfer::default()
    }
}

fn apply(book: &mut Book, events: &[Transfer]) -> Reply {
    let timestamp = Timestamp::new(book.clock().get() + events.len() as u64);
    book.apply(&Command::CreateTransfers(events), timestamp, &Prefetch::empty())
}

#[test]
fn checkpoint_excludes_concurrent_writes() {
    let mut book = Book::new();
    let accounts = [account(1), account(2), account(3)];
    book.apply(&Command::CreateAccounts(&accounts), Timestamp::new(100), &Prefetch::empty());
    apply(&mut book, &[transfer(1, TransferFlags::NONE), transfer(2, TransferFlags::PENDING)]);
    let frozen = book.freeze();
    let balances_at_freeze = book.account(AccountId::new(2));
    apply(&mut book, &[transfer(3, TransferFlags::NONE), transfer(4, TransferFlags::PENDING)]);

    let mut pages: BTreeMap<(u16, u32), TablePage> = BTreeMap::new();
    let mut add = |page: TablePage| pages.insert((page.table.number(), page.page), page);
    frozen.pages.into_iter().for_each(|page| assert!(add(page).is_none()));
    while book.has_frozen() {
        book.take_frozen(1).into_iter().for_each(|page| assert!(add(page).is_none()));
    }
    let restore_error_for =
        |version| Restore::for_header(&Header { version, ..frozen.header }).err().unwrap().to_string();
    assert!(restore_error_for(SNAPSHOT_VERSION - 1).contains("older"));
    assert!(restore_error_for(SNAPSHOT_VERSION + 1).contains("newer"));
    let mut restore = Restore::for_header(&frozen.header).unwrap();
    for ((table, page), image) in &pages {
        restore.add_page_bytes(*table, *page, &image.bytes).unwrap();
    }
    let mut restored = restore.finish().unwrap();

    assert_eq!(restored.account(AccountId::new(2)), balances_at_freeze);
    assert_eq!(restored.pendings().len(), 1);
    let replayed =
        apply(&mut restored, &[transfer(3, TransferFlags::NONE), transfer(4, TransferFlags::PENDING)]);
    assert!(matches!(replayed, Reply::Transfers(_)));
    for id in 1..=3 {
        assert_eq!(restored.account(AccountId::new(id)), book.account(AccountId::new(id)));
    }
    assert_eq!(restored.journal_tail().open_chunk(), book.journal_tail().open_chunk());
}
