//! Compares the change feed with a reference list of all posted transfers.

use crate::history::world::{DORMANT_ACCOUNT, HistoryFixture, open, segment, world};
use fen_book::LimitChange;
use fen_book::non_money::LIMIT_CODE;
use fen_ledger::agreements::{AgreementAction, AgreementCommand, AgreementOperation, AgreementStatus};
use fen_ledger::{
    Account, AccountFlags, AccountId, Amount, Change, Code, FeedPage, FeedPosition, FeedRequest, Ledger,
    LedgerCode, LedgerError, ProductNumber, Timestamp, Transfer, TransferId,
};
use fen_store::disk::{Disk as _, MemoryDisk};

fn pages(ledger: &Ledger, request: FeedRequest) -> Vec<FeedPage> {
    let mut pages = Vec::new();
    let mut request = request;
    loop {
        let page = ledger.feed(&request).unwrap();
        assert!(page.is_end || page.next > request.from, "every page but the last advances the position");
        request.from = page.next;
        let is_end = page.is_end;
        pages.push(page);
        if is_end {
            return pages;
        }
    }
}

fn transfers(pages: &[FeedPage]) -> Vec<Transfer> {
    let transfer = |(_, change): &(FeedPosition, Change)| match change {
        Change::Transfer(transfer) => Some(*transfer),
        Change::Opened(_) | Change::Expired(_) | Change::Burned(_) | Change::Applied(_) => None,
    };
    pages.iter().flat_map(|page| page.changes.iter().filter_map(transfer)).collect()
}

fn check(world: &HistoryFixture) {
    let all: Vec<Transfer> = world.posted_transfers.iter().map(|(transfer, _)| *transfer).collect();
    let request = FeedRequest { limit: 5_000, ..FeedRequest::default() };
    let received = pages(&world.ledger, request);
    assert_eq!(transfers(&received), all);
    let changes: Vec<_> = received.iter().flat_map(|page| &page.changes).collect();
    let accounts = usize::try_from(DORMANT_ACCOUNT).unwrap();
    assert_eq!(changes.len(), accounts + all.len());
    assert!(changes[..accounts].iter().all(|(_, change)| matches!(change, Change::Opened(_))));
    // Resuming after any change returns the remaining changes.
    for at in [0, 400, 401, 66_000, changes.len() - 2] {
        let from = changes[at].0.to_string().parse().unwrap();
        let rest = pages(&world.ledger, FeedRequest { from, limit: 8_189, ..FeedRequest::default() });
        let rest: Vec<_> = rest.into_iter().flat_map(|page| page.changes).collect();
        assert!(rest.iter().eq(changes[at + 1..].iter().copied()), "from {at}");
    }
    let code_pages =
        pages(&world.ledger, FeedRequest { code: Some(2), limit: 100_000, ..FeedRequest::default() });
    let expected: Vec<Transfer> = all.iter().filter(|transfer| transfer.code.get() == 2).copied().collect();
    assert_eq!(transfers(&code_pages), expected);
    let none = pages(
        &world.ledger,
        FeedRequest { product: Some(ProductNumber(7)), limit: 100, ..FeedRequest::default() },
    );
    assert!(none.iter().all(|page| page.changes.is_empty()));
}

#[test]
fn feed_returns_every_change_once_in_order() {
    let world = world();
    check(&world);
    let world = world.reopen();
    check(&world);
    let end =
        pages(&world.ledger, FeedRequest { limit: 8_189, ..FeedRequest::default() }).pop().unwrap().next;
    let other_ledger = Ledger::in_memory(Timestamp::new(1));
    match other_ledger.feed(&FeedRequest { from: end, limit: 1, ..FeedRequest::default() }) {
        Err(LedgerError::InvalidCursor(message)) => {
            assert!(message.to_string().contains("another ledger or shard"), "{message}");
        }
        other => panic!("{other:?}"),
    }
    let mut parts: Vec<String> = end.to_string().split('.').map(str::to_owned).collect();
    parts[0] = "70000".to_owned();
    let forged = FeedRequest { from: parts.join(".").parse().unwrap(), limit: 1, ..FeedRequest::default() };
    match world.ledger.feed(&forged) {
        Err(LedgerError::InvalidCursor(message)) => {
            assert!(
                message.to_string().contains("the preceding entry in this ledger is different"),
                "{message}"
            );
        }
        other => panic!("{other:?}"),
    }
    assert!(matches!("1.2".parse::<FeedPosition>(), Err(LedgerError::InvalidCursor(_))));
    // Before the first transfer, accounts distinguish one ledger from another.
    let first = FeedRequest { limit: 1, ..FeedRequest::default() };
    let from = world.ledger.feed(&first).unwrap().next;
    assert_eq!(from.to_string().split('.').take(2).collect::<Vec<_>>(), ["0", "1"]);
    world.ledger.feed(&FeedRequest { from, ..first }).unwrap();
    let account = Account {
        id: AccountId::new(1),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    other_ledger.create_accounts(&[account]).unwrap();
    assert!(matches!(other_ledger.feed(&FeedRequest { from, ..first }), Err(LedgerError::InvalidCursor(_))));

    // A corrupt block is reported as a gap, and everything else is returned.
    let corrupt = segment(&world.disk, 1);
    assert!(world.disk.flip_bit(&corrupt, 200_000, 3));
    let received = pages(&world.ledger, FeedRequest { limit: 8_189, ..FeedRequest::default() });
    let gaps: Vec<_> = received.iter().flat_map(|page| &page.gaps).collect();
    assert_eq!(gaps.len(), 1, "{gaps:?}");
    assert!(gaps[0].reason.contains(&*corrupt.display().to_string()), "{}", gaps[0].reason);
    let missing = gaps[0].records.start.get()..gaps[0].records.end.get();
    assert_eq!(missing.end - missing.start, 256);
    let rest: Vec<Transfer> = (0u64..)
        .zip(&world.posted_transfers)
        .filter(|(number, _)| !missing.contains(number))
        .map(|(_, (transfer, _))| *transfer)
        .collect();
    assert_eq!(transfers(&received), rest);
}

/// Posts transfers with these ids between accounts 1 and 2.
fn post(ledger: &Ledger, ids: std::ops::RangeInclusive<u128>) {
    let transfer = |id| Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(1),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Transfer::default()
    };
    for batch in ids.map(transfer).collect::<Vec<_>>().chunks(8_000) {
        ledger.create_transfers(batch).unwrap();
    }
}

/// A limit change takes two records. Here they are the last of one segment and the first of the next.
#[test]
fn record_spanning_segments_is_returned_once_or_reported_as_gap() {
    let disk = MemoryDisk::new();
    let ledger = open(&disk);
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        flags: if id == 2 { AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS } else { AccountFlags::NONE },
        ..Account::default()
    };
    ledger.create_accounts(&[account(1), account(2)]).unwrap();
    post(&ledger, 1..=65_535);
    let limit = LimitChange { account_id: AccountId::new(2), limit: Amount::new(u128::MAX / 3) };
    ledger.set_limits(&[limit]).unwrap();
    ledger.create_accounts(&[account(3)]).unwrap();
    let request = |limit, code| FeedRequest { limit, code, ..FeedRequest::default() };
    let check = |ledger: &Ledger| {
        for limit in [1, 3, 8_189] {
            let mut all = pages(ledger, request(8_189, None)).into_iter().flat_map(|page| page.changes);
            let before = all.nth(65_535).unwrap().0;
            let mut request = FeedRequest { from: before, ..request(limit, None) };
            let mut received = Vec::new();
            while received.len() < 4 {
                let page = ledger.feed(&request).unwrap();
                assert!(page.gaps.is_empty());
                request.from = page.next;
                received.extend(page.changes);
                if page.is_end {
                    break;
                }
            }
            let indexes: Vec<usize> = (0..received.len())
                .filter(
                    |index| matches!(&received[*index].1, Change::Applied(non_money) if non_money.about == 2),
                )
                .collect();
            assert_eq!(indexes.len(), 1, "{limit}");
            assert!(matches!(&received[indexes[0] + 1].1, Change::Opened(account) if account.id.get() == 3));
        }
        let only = pages(ledger, request(8_189, Some(LIMIT_CODE)));
        let only: Vec<_> = only.iter().flat_map(|page| &page.changes).collect();
        assert!(
            matches!(only[..], [(_, Change::Applied(non_money))] if non_money.ledger.get() == 156),
            "{only:?}"
        );
    };
    check(&ledger);
    post(&ledger, 70_000..=70_000 + 66_000);
    drop(ledger);
    let ledger = open(&disk);
    check(&ledger);
    assert!(ledger.audit().unwrap().faults.is_empty());

    // Corrupt the last block of the first segment, which has the non-money record's header.
    let first = segment(&disk, 0);
    let size = disk.open(&first).unwrap().size().unwrap();
    let all = pages(&ledger, request(8_189, None)).into_iter().flat_map(|page| page.changes);
    let before = all.map(|change| change.0).nth(65_500).unwrap();
    let is_found = (0..size).rev().step_by(40).any(|offset| {
        assert!(disk.flip_bit(&first, offset, 1));
        let received = ledger.feed(&FeedRequest { from: before, ..request(100, None) }).unwrap();
        let Some(gap) = received.gaps.first() else { return false };
        assert_eq!(
            (received.gaps.len(), gap.records.end.get()),
            (1, 65_537),
            "its other record is missing too"
        );
        assert!(gap.reason.contains(&*first.display().to_string()), "{}", gap.reason);
        let applied = received.changes.iter().find(|(_, change)| matches!(change, Change::Applied(_)));
        assert!(applied.is_none() && received.changes.len() == 100, "{applied:?}");
        true
    });
    assert!(is_found, "one of the flipped bytes is in the last block");
}

#[test]
fn opened_accounts_have_no_internal_flags() {
    let ledger = Ledger::in_memory(Timestamp::new(1));
    let (id, flags) = (AccountId::new(1), AccountFlags::HISTORY);
    let account =
        Account { id, ledger: LedgerCode::new(156), code: Code::new(1), flags, ..Account::default() };
    ledger.create_accounts(&[account]).unwrap();
    let act = AgreementAction::Hold { reference: 7, amount: Amount::MAX, released_by: Vec::new() };
    let hold = AgreementOperation { account_id: id, effective_on: fen_book::BusinessDate::default(), act };
    assert_eq!(
        ledger.agreements(&AgreementCommand::Orders(vec![hold])).unwrap()[0].status,
        AgreementStatus::Created
    );
    let page = ledger.feed(&FeedRequest { limit: 10, ..FeedRequest::default() }).unwrap();
    let Change::Opened(opened) = &page.changes[0].1 else { panic!("the feed starts with the account") };
    assert_eq!(opened.flags, flags);
}
