//! Compares searches with a full scan of the records.

use crate::history::world::{CASH_ACCOUNT, DORMANT_ACCOUNT, HistoryFixture, world};
use fen_ledger::search::Bounds;
use fen_ledger::{
    Account, AccountId, AccountSearch, Amount, Code, Direction, LedgerCode, Timestamp, Transfer,
    TransferFlags, TransferId, TransferSearch,
};

fn check(world: &HistoryFixture, search: &TransferSearch) {
    let all = world.posted_transfers.iter().map(|(transfer, _)| transfer);
    let mut matching: Vec<&Transfer> = all.filter(|transfer| search.matches(transfer)).collect();
    for direction in [Direction::OldestFirst, Direction::NewestFirst] {
        if direction == Direction::NewestFirst {
            matching.reverse();
        }
        for limit in [3, 8_189] {
            let search = TransferSearch { direction, limit, ..search.clone() };
            let expected: Vec<Transfer> =
                matching.iter().take(usize::try_from(limit).unwrap()).map(|transfer| **transfer).collect();
            let found = world.ledger.search_transfers(&search).unwrap();
            assert!(found.transfers == expected && found.faults.is_empty(), "{search:?}");
        }
    }
}

fn check_all(world: &HistoryFixture) {
    let all = TransferSearch::default();
    let big: Bounds<Amount> = (Amount::new(990)..=Amount::MAX).into();
    let middle: Bounds<Timestamp> = (world.timestamp(60_000)..=world.timestamp(140_000)).into();
    check(world, &all);
    check(world, &TransferSearch { amount: big.clone(), ..all.clone() });
    check(world, &TransferSearch { timestamp: middle.clone(), amount: big.clone(), ..all.clone() });
    check(
        world,
        &TransferSearch { id: (TransferId::new(65_000)..=TransferId::new(66_000)).into(), ..all.clone() },
    );
    check(world, &TransferSearch { code: (Code::new(2)..=Code::new(2)).into(), amount: big, ..all.clone() });
    check(
        world,
        &TransferSearch { ledger: (LedgerCode::new(157)..=LedgerCode::new(999)).into(), ..all.clone() },
    );
    check(world, &TransferSearch { flags: TransferFlags::POST_PENDING_TRANSFER, ..all.clone() });
    check(
        world,
        &TransferSearch {
            flags_without: TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER),
            timestamp: middle,
            ..all.clone()
        },
    );
    for id in [CASH_ACCOUNT, 9, DORMANT_ACCOUNT].map(AccountId::new) {
        check(world, &TransferSearch { account_id: Some(id), ..all.clone() });
        check(
            world,
            &TransferSearch {
                debit_account_id: Some(id),
                code: (Code::new(1)..=Code::new(2)).into(),
                ..all.clone()
            },
        );
        check(
            world,
            &TransferSearch {
                credit_account_id: Some(id),
                debit_account_id: Some(AccountId::new(CASH_ACCOUNT)),
                ..all.clone()
            },
        );
    }
    let none = TransferSearch { timestamp: (Timestamp::new(9)..=Timestamp::new(5)).into(), limit: 5, ..all };
    assert_eq!(world.ledger.search_transfers(&none).unwrap().transfers, []);
}

#[test]
fn searches_match_a_full_scan() {
    let world = world();
    check_all(&world);
    let world = world.reopen();
    check_all(&world);

    let ids: Vec<AccountId> = (1..=DORMANT_ACCOUNT).map(AccountId::new).collect();
    let accounts: Vec<Account> = world.ledger.lookup_accounts(&ids).unwrap().into_iter().flatten().collect();
    let busy: Bounds<Amount> = (Amount::new(350_000)..=Amount::MAX).into();
    let search = AccountSearch { credits_posted: busy, limit: 50, ..AccountSearch::default() };
    let expected: Vec<Account> =
        accounts.iter().filter(|account| search.matches(account)).take(50).copied().collect();
    assert_eq!(world.ledger.search_accounts(&search).unwrap(), expected);
    let search = AccountSearch {
        id: (AccountId::new(100)..=AccountId::new(120)).into(),
        direction: Direction::NewestFirst,
        limit: 3,
        ..AccountSearch::default()
    };
    let found: Vec<u128> =
        world.ledger.search_accounts(&search).unwrap().iter().map(|account| account.id.get()).collect();
    assert_eq!(found, [120, 119, 118]);
}
