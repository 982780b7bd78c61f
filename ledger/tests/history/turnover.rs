//! Compares turnover sums and counts with naive sums of all posted transfers.

use crate::history::world::{CASH_ACCOUNT, DORMANT_ACCOUNT, HistoryFixture, segment, world};
use fen_ledger::{
    Account, AccountId, Amount, BusinessDate, Code, Ledger, LedgerCode, LoanCommand, Period, Timestamp,
    Transfer, TransferFlags, TransferId, TurnoverGranularity, TurnoverQuery,
};
use std::collections::BTreeMap;

/// Count and amount of posted transfers, then of pending transfers.
type TurnoverByCode = BTreeMap<u16, [u128; 4]>;

fn reference_sums(world: &HistoryFixture, predicate: impl Fn(&Transfer) -> bool) -> TurnoverByCode {
    let mut sums = TurnoverByCode::new();
    for (transfer, _) in world.posted_transfers.iter().filter(|(transfer, _)| predicate(transfer)) {
        let index = if transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            continue;
        } else if transfer.flags.contains(TransferFlags::PENDING) {
            2
        } else {
            0
        };
        let sum = sums.entry(transfer.code.get()).or_default();
        sum[index] += 1;
        sum[index + 1] += transfer.amount.get();
    }
    sums
}

fn request(world: &HistoryFixture, request: &TurnoverQuery) -> TurnoverByCode {
    let found = world.ledger.turnover(request).unwrap();
    assert_eq!(found.faults, []);
    let line = |line: &fen_ledger::Turnover| {
        assert_eq!((line.ledger, line.date), (156, None));
        let amounts = [line.posted, line.reserved].map(|total| total.get().unwrap());
        (line.code, [line.posted_count.into(), amounts[0], line.reserved_count.into(), amounts[1]])
    };
    found.lines.iter().map(line).collect()
}

fn check(world: &HistoryFixture) {
    let all = TurnoverQuery::default();
    assert_eq!(request(world, &all), reference_sums(world, |_| true));
    for (min, max) in [(0, 65_535), (65_536, 131_071), (100, 65_700), (65_000, 270_000), (200_000, 200_010)] {
        let (min, max) = (world.timestamp(min), world.timestamp(max));
        let is_in_period = |transfer: &Transfer| min <= transfer.timestamp && transfer.timestamp <= max;
        let period = Period::Stamps { min, max };
        assert_eq!(request(world, &TurnoverQuery { period, ..all }), reference_sums(world, is_in_period));
        let involves_cash = |transfer: &Transfer| {
            let accounts = [transfer.debit_account_id, transfer.credit_account_id];
            is_in_period(transfer) && accounts.contains(&AccountId::new(CASH_ACCOUNT))
        };
        let account_id = Some(AccountId::new(CASH_ACCOUNT));
        assert_eq!(
            request(world, &TurnoverQuery { account_id, period, ..all }),
            reference_sums(world, involves_cash)
        );
    }
    let has_code = |transfer: &Transfer| transfer.code.get() == 2;
    assert_eq!(request(world, &TurnoverQuery { code: Some(2), ..all }), reference_sums(world, has_code));
    assert_eq!(request(world, &TurnoverQuery { ledger: Some(840), ..all }), TurnoverByCode::new());
    let sleeper_request = TurnoverQuery { account_id: Some(AccountId::new(DORMANT_ACCOUNT)), ..all };
    assert_eq!(
        request(world, &sleeper_request).values().map(|sum| sum[0] + sum[2]).sum::<u128>(),
        20,
        "21 entries, one of them a void"
    );
}

#[test]
fn sums_match_the_reference_records() {
    let world = world();
    check(&world);
    let world = world.reopen();
    check(&world);
    // A sum that needs a corrupt block reports it and counts the rest. A sum served from the segment
    // directory never reads the block.
    let corrupt = segment(&world.disk, 1);
    assert!(world.disk.flip_bit(&corrupt, 200_000, 3));
    assert_eq!(request(&world, &TurnoverQuery::default()), reference_sums(&world, |_| true));
    let period = Period::Stamps { min: world.timestamp(65_600), max: world.timestamp(200_000) };
    let found = world.ledger.turnover(&TurnoverQuery { period, ..TurnoverQuery::default() }).unwrap();
    assert_eq!(found.faults.len(), 1);
    assert!(found.faults[0].contains(&*corrupt.display().to_string()), "{}", found.faults[0]);
    let count: u64 = found.lines.iter().map(|line| line.posted_count + line.reserved_count).sum();
    let expected = reference_sums(&world, |transfer| {
        world.timestamp(65_600) <= transfer.timestamp && transfer.timestamp <= world.timestamp(200_000)
    });
    let expected: u128 = expected.values().map(|sum| sum[0] + sum[2]).sum();
    assert!((expected - 256..expected).contains(&u128::from(count)), "{count} of {expected}");
}

#[test]
fn turnover_is_split_by_day() {
    let ledger = Ledger::in_memory(Timestamp::new(1_000));
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    ledger.create_accounts(&[account(1), account(2)]).unwrap();
    let pay = |id: u128, code| {
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2),
            amount: Amount::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(code),
            ..Transfer::default()
        };
        ledger.create_transfers(&[transfer]).unwrap();
    };
    let close_day =
        |day| ledger.loans(&LoanCommand::DayEnd { through: BusinessDate::new(day), loans_max: 0 }).unwrap();
    close_day(20_000);
    pay(1, 7);
    pay(2, 8);
    pay(4, 7);
    close_day(20_002);
    pay(8, 7);
    close_day(20_003);
    close_day(20_004);
    pay(16, 8);
    let daily_lines = |period| {
        let request = TurnoverQuery { period, split: TurnoverGranularity::Days, ..TurnoverQuery::default() };
        let found = ledger.turnover(&request).unwrap();
        let line = |line: &fen_ledger::Turnover| {
            (line.date.unwrap().get(), line.code, line.posted_count, line.posted.get().unwrap())
        };
        found.lines.iter().map(line).collect::<Vec<_>>()
    };
    let all = [(20_001, 7, 2, 5), (20_001, 8, 1, 2), (20_003, 7, 1, 8), (20_005, 8, 1, 16)];
    assert_eq!(daily_lines(Period::All), all);
    let days =
        |first, last| Period::Booked { first: BusinessDate::new(first), last: BusinessDate::new(last) };
    assert_eq!(daily_lines(days(20_002, 20_004)), all[2..3]);
    assert_eq!(daily_lines(days(20_001, 20_001)), all[..2]);
    assert_eq!(daily_lines(days(20_005, 20_100)), all[3..]);
    assert_eq!(daily_lines(days(19_000, 19_999)), []);
}
