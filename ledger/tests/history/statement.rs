//! Compares statements with a naive recomputation from all posted transfers. Covers every page, balance and
//! period, for accounts in every block and for rarely used ones, before and after sealing, and with corrupt
//! or missing history.

use crate::history::world::{
    CASH_ACCOUNT, DORMANT_ACCOUNT, HistoryFixture, Posting, fixture_without_transfers, open, posting,
    segment, world,
};
use fen_ledger::{
    Account, AccountId, Amount, Balances, BusinessDate, Code, CreateTransferStatus, Cursor, Direction,
    Ledger, LedgerCode, LedgerError, LoanCommand, Period, Statement, StatementLine, StatementQuery,
    Timestamp, Transfer, TransferId,
};
use fen_store::disk::Disk;

impl HistoryFixture {
    fn check(&self, id: u128, period: Period, limit: u32) {
        let all = self.entries(id);
        let (min, max) = match period {
            Period::Stamps { min, max } => (min, if max.is_zero() { Timestamp::MAX } else { max }),
            Period::All | Period::Booked { .. } | Period::Valued { .. } => (Timestamp::ZERO, Timestamp::MAX),
        };
        let before = |timestamp: Timestamp| {
            let last = all.iter().rev().find(|(_, transfer, _)| transfer.timestamp < timestamp);
            last.map_or_default(|(_, _, balances)| *balances)
        };
        let expected: Vec<_> = all
            .iter()
            .filter(|(_, transfer, _)| min <= transfer.timestamp && transfer.timestamp <= max)
            .copied()
            .collect();
        for direction in [Direction::OldestFirst, Direction::NewestFirst] {
            let request =
                StatementQuery { account_id: AccountId::new(id), period, direction, after: None, limit };
            let pages = self.pages(&request);
            for page in &pages {
                assert_eq!(page.opening, Some(before(min)), "account {id}");
                assert_eq!(
                    page.closing,
                    Some(before(Timestamp::new(max.get().saturating_add(1)))),
                    "account {id}"
                );
                assert_eq!(page.faults, []);
            }
            let mut lines: Vec<_> = pages.iter().flat_map(|page| page.lines.iter().map(line_tuple)).collect();
            if direction == Direction::NewestFirst {
                lines.reverse();
            }
            assert_eq!(lines.len(), expected.len(), "account {id}, {period:?}, {direction:?}");
            assert!(lines == expected, "account {id}, {period:?}, {direction:?}");
        }
    }

    fn pages(&self, request: &StatementQuery) -> Vec<Statement> {
        let mut pages = Vec::new();
        let mut request = *request;
        loop {
            let page = self.ledger.statement(&request).unwrap().unwrap();
            request.after = page.next;
            pages.push(page);
            if request.after.is_none() {
                return pages;
            }
        }
    }
}

fn line_tuple(line: &StatementLine) -> (u64, Transfer, Balances) {
    (line.number.get(), line.transfer, line.balances)
}

fn statement_query(id: u128, direction: Direction, limit: u32) -> StatementQuery {
    StatementQuery { account_id: AccountId::new(id), period: Period::All, direction, after: None, limit }
}

fn check_all(world: &HistoryFixture) {
    let timestamps =
        |min: usize, max: usize| Period::Stamps { min: world.timestamp(min), max: world.timestamp(max) };
    for id in [CASH_ACCOUNT, 7, 399, DORMANT_ACCOUNT] {
        world.check(id, Period::All, 8_189);
    }
    world.check(9, Period::All, 37);
    world.check(DORMANT_ACCOUNT, Period::All, 1);
    for id in [CASH_ACCOUNT, 8, DORMANT_ACCOUNT] {
        world.check(id, timestamps(10, 70_000), 2_000);
        world.check(id, timestamps(65_536, 65_536 + 255), 100);
        world.check(id, timestamps(150_001, 270_000), 5_000);
        world.check(id, Period::Stamps { min: Timestamp::ZERO, max: world.timestamp(5) }, 3);
        world.check(id, Period::Stamps { min: world.timestamp(271_000), max: Timestamp::ZERO }, 1_000);
    }
}

#[test]
fn statements_match_the_reference_records() {
    let mut world = world();
    check_all(&world);
    world = world.reopen();
    check_all(&world);
    assert_eq!(world.ledger.statement(&statement_query(9_999, Direction::OldestFirst, 5)).unwrap(), None);
    check_cursors_are_stable(&mut world);
}

/// Checks that a cursor resumes at its position, regardless of later postings.
fn check_cursors_are_stable(world: &mut HistoryFixture) {
    for (direction, first_id) in
        [(Direction::OldestFirst, 1_000_000u128), (Direction::NewestFirst, 2_000_000)]
    {
        let first = world.ledger.statement(&statement_query(CASH_ACCOUNT, direction, 100)).unwrap().unwrap();
        let last = first.lines[99].number.get();
        let next = first.next.unwrap().to_string();
        let mut seed = 99;
        let more: Vec<Posting> =
            (first_id..first_id + 50).filter(|id| id % 10 != 7).map(|id| posting(id, &mut seed)).collect();
        world.post(&more);
        let after = Some(next.parse::<Cursor>().unwrap());
        let second = StatementQuery { after, ..statement_query(CASH_ACCOUNT, direction, 100) };
        let second = world.ledger.statement(&second).unwrap().unwrap();
        let lines: Vec<_> = second.lines.iter().map(line_tuple).collect();
        let all = world.entries(CASH_ACCOUNT).into_iter();
        let expected: Vec<_> = match direction {
            Direction::OldestFirst => all.filter(|(number, ..)| *number > last).take(100).collect(),
            Direction::NewestFirst => all.rev().filter(|(number, ..)| *number < last).take(100).collect(),
        };
        assert!(lines == expected, "{direction:?}");
    }
}

#[test]
fn foreign_cursor_is_rejected() {
    let ledgers = [3u128, 5].map(|amount| {
        let ledger = Ledger::in_memory(Timestamp::new(1_000 * u64::try_from(amount).unwrap()));
        let account = |id| Account {
            id: AccountId::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Account::default()
        };
        ledger.create_accounts(&[account(1), account(2), account(3)]).unwrap();
        let transfer = |id| Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2 + id % 2),
            amount: Amount::new(amount),
            ledger: LedgerCode::new(156),
            code: Code::new(9),
            ..Transfer::default()
        };
        let count = if amount == 3 { 40 } else { 20 };
        ledger.create_transfers(&(1..=count).map(transfer).collect::<Vec<_>>()).unwrap();
        ledger
    });
    let request = statement_query(1, Direction::OldestFirst, 5);
    let cursor = |ledger: &Ledger, limit| {
        ledger.statement(&StatementQuery { limit, ..request }).unwrap().unwrap().next
    };
    let rejection = |request: &StatementQuery| match ledgers[1].statement(request) {
        Err(LedgerError::InvalidCursor(message)) => message.to_string(),
        other => panic!("{other:?}"),
    };
    let local_cursor = cursor(&ledgers[1], 5);
    let foreign = StatementQuery { after: cursor(&ledgers[0], 5), ..request };
    assert!(rejection(&foreign).contains("another ledger or shard: record 4 is a different record here"));
    let beyond = StatementQuery { after: cursor(&ledgers[0], 30), ..request };
    assert!(rejection(&beyond).contains("record 29 does not exist here"));
    let other_account = StatementQuery { account_id: AccountId::new(2), after: local_cursor, ..request };
    assert!(rejection(&other_account).contains("it belongs to account 1, but the query is for account 2"));
    let backwards = StatementQuery { direction: Direction::NewestFirst, after: local_cursor, ..request };
    assert!(rejection(&backwards).contains("oldest first"));
    assert_eq!(
        ledgers[1]
            .statement(&StatementQuery { after: local_cursor, ..request })
            .unwrap()
            .unwrap()
            .lines
            .len(),
        5
    );
}

/// The closing balances of a business date stay the same after years of further postings.
#[test]
fn closed_day_balance_never_changes() {
    let ledger = Ledger::in_memory(Timestamp::new(1_000));
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    ledger.create_accounts(&[account(1), account(2)]).unwrap();
    let pay = |id: u128| {
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2),
            amount: Amount::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(9),
            ..Transfer::default()
        };
        assert_eq!(ledger.create_transfers(&[transfer]).unwrap()[0].status, CreateTransferStatus::Created);
    };
    let close_day = |day| {
        ledger.loans(&LoanCommand::DayEnd { through: BusinessDate::new(day), loans_max: 0 }).unwrap();
    };
    let statement_for = |first, last| {
        let period = Period::Booked { first: BusinessDate::new(first), last: BusinessDate::new(last) };
        let request = StatementQuery { period, ..statement_query(2, Direction::OldestFirst, 100) };
        let page = ledger.statement(&request).unwrap().unwrap();
        let ids: Vec<u128> = page.lines.iter().map(|line| line.transfer.id.get()).collect();
        let days: Vec<i32> = page.lines.iter().map(|line| line.booked_on.get()).collect();
        let credit = |balances: Option<Balances>| balances.unwrap().credits_posted.get();
        (credit(page.opening), ids, days, credit(page.closing))
    };
    close_day(20_000);
    pay(1);
    pay(2);
    close_day(20_001);
    pay(4);
    close_day(20_004);
    let day_two = (3, vec![4], vec![20_002], 7);
    assert_eq!(statement_for(20_001, 20_001), (0, vec![1, 2], vec![20_001; 2], 3));
    assert_eq!(statement_for(20_002, 20_002), day_two);
    pay(8);
    assert_eq!(statement_for(20_002, 20_002), day_two, "today's postings are not included");
    assert_eq!(statement_for(20_003, 20_004), (7, vec![], vec![], 7), "closed in a single day-end");
    assert_eq!(statement_for(20_005, 20_005), (7, vec![8], vec![20_005], 15), "today");
    assert_eq!(statement_for(20_006, 20_009), (15, vec![], vec![], 15), "future days");
    close_day(20_400);
    assert_eq!(statement_for(20_002, 20_002), day_two, "a year later");
    assert_eq!(
        statement_for(20_001, 20_400),
        (0, vec![1, 2, 4, 8], vec![20_001, 20_001, 20_002, 20_005], 15)
    );
}

#[test]
fn corrupt_block_is_reported_and_hides_only_its_lines() {
    let world = world().reopen();
    let all_entries = world.entries(CASH_ACCOUNT);
    // Corrupt a block in the middle of the second segment.
    let corrupt = segment(&world.disk, 1);
    assert!(world.disk.flip_bit(&corrupt, 200_000, 3));
    for direction in [Direction::OldestFirst, Direction::NewestFirst] {
        let pages = world.pages(&statement_query(CASH_ACCOUNT, direction, 8_189));
        let errors: Vec<_> = pages.iter().flat_map(|page| &page.faults).collect();
        assert!(!errors.is_empty(), "{direction:?}");
        for error in errors {
            assert!(error.contains(&*corrupt.display().to_string()), "{error}");
        }
        let lines: Vec<_> = pages.iter().flat_map(|page| page.lines.iter().map(line_tuple)).collect();
        assert!(lines.iter().all(|line| {
            all_entries
                .binary_search_by_key(&line.0, |entry| entry.0)
                .is_ok_and(|at| all_entries[at] == *line)
        }));
        let lost = all_entries.len() - lines.len();
        assert!(0 < lost && lost <= 256, "{lost} lines are lost, {direction:?}");
        assert_eq!(pages[0].closing, Some(all_entries.last().unwrap().2));
    }
}

#[test]
fn missing_segment_is_reported() {
    let mut world = world().reopen();
    let cursor = world
        .ledger
        .statement(&statement_query(CASH_ACCOUNT, Direction::OldestFirst, 100))
        .unwrap()
        .unwrap()
        .next;
    let segment_path = segment(&world.disk, 0);
    drop(std::mem::replace(&mut world.ledger, Ledger::in_memory(Timestamp::new(1))));
    world.disk.remove(&segment_path).unwrap();
    world.ledger = open(&world.disk);
    let pages = world.pages(&statement_query(CASH_ACCOUNT, Direction::NewestFirst, 8_189));
    let lines: usize = pages.iter().map(|page| page.lines.len()).sum();
    let entries = world.entries(CASH_ACCOUNT);
    let expected_lines = entries.iter().filter(|(number, ..)| *number >= 65_536).count();
    assert_eq!(lines, expected_lines, "all lines from the other segments");
    assert!(
        pages.last().unwrap().faults.iter().any(|error| error.contains("segment 0")),
        "{:?}",
        pages.last().unwrap().faults
    );
    let request =
        StatementQuery { after: cursor, ..statement_query(CASH_ACCOUNT, Direction::OldestFirst, 10) };
    let page = world.ledger.statement(&request).unwrap().unwrap();
    assert!(page.faults.len() == 1 && page.faults[0].contains("segment 0"), "{:?}", page.faults);
    assert_eq!(
        page.lines[0].number.get(),
        entries.iter().map(|entry| entry.0).find(|at| *at >= 65_536).unwrap()
    );
}

/// Almost all transfers go to one shop or come from one employer. A segment encodes such accounts compactly
/// and stores the exceptions separately.
#[test]
fn uncommon_counterparty_appears_on_the_statement() {
    let mut world = fixture_without_transfers();
    let (shop, employer) = (2, 3);
    let pay = |id: u128| {
        let (person, friend) = (10 + id % 300, 310 + id % 50);
        let (debit, credit) = match id {
            _ if id.is_multiple_of(97) => (person, friend),
            _ if (id / 1_000).is_multiple_of(2) => (person, shop),
            _ => (employer, person),
        };
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(debit),
            credit_account_id: AccountId::new(credit),
            amount: Amount::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        };
        Posting { transfer, balance_changes: [0, 0, id] }
    };
    world.post(&(1..=66_000).map(pay).collect::<Vec<_>>());
    let world = world.reopen();
    for id in [shop, employer, 10, 11, 107, 309, 310, 359] {
        world.check(id, Period::All, 8_189);
    }
}
