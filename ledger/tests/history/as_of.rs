//! Compares all accounts as of a past day with each account's statement, before and after sealing.

use crate::history::world::{CASH_ACCOUNT, DORMANT_ACCOUNT, HistoryFixture, Posting, posting, world};
use fen_ledger::{AccountId, Balances, BusinessDate, Direction, LoanCommand, Period, StatementQuery};
use std::collections::BTreeMap;

fn close_day(world: &HistoryFixture, day: i32) {
    world.ledger.loans(&LoanCommand::DayEnd { through: BusinessDate::new(day), loans_max: 0 }).unwrap();
}

fn balances(account: &fen_ledger::Account) -> Balances {
    Balances {
        debits_pending: account.debits_pending,
        debits_posted: account.debits_posted,
        credits_pending: account.credits_pending,
        credits_posted: account.credits_posted,
    }
}

fn postings(world: &mut HistoryFixture, first_id: u128, count: u128) {
    let mut seed = u64::try_from(first_id).unwrap();
    let postings: Vec<Posting> =
        (first_id..first_id + count).filter(|id| id % 10 != 7).map(|id| posting(id, &mut seed)).collect();
    world.post(&postings);
}

fn check(world: &HistoryFixture, days: &[(i32, usize)]) {
    // Each account's closing balances on the previously checked day.
    let mut before: BTreeMap<u128, (i32, Balances)> = BTreeMap::new();
    for (day, posted) in days {
        let accounts = world.ledger.accounts_as_of(BusinessDate::new(*day)).unwrap();
        assert_eq!(accounts.len(), usize::try_from(DORMANT_ACCOUNT).unwrap());
        for id in [CASH_ACCOUNT, 9, DORMANT_ACCOUNT] {
            let number = u64::try_from(*posted).unwrap();
            let last = world.entries(id).into_iter().rev().find(|(at, ..)| *at < number);
            let expected = last.map_or_default(|(_, _, balances)| balances);
            let account = accounts.iter().find(|account| account.id == AccountId::new(id)).unwrap();
            assert_eq!(balances(account), expected, "account {id} on day {day}");
            let period = Period::Booked { first: BusinessDate::new(*day), last: BusinessDate::new(*day) };
            let request = StatementQuery {
                account_id: AccountId::new(id),
                period,
                direction: Direction::OldestFirst,
                after: None,
                limit: 0,
            };
            let statement = world.ledger.statement(&request).unwrap().unwrap();
            assert_eq!(statement.closing, Some(expected), "account {id} at the end of day {day}");
            if let Some((previous_day, closing)) = before.insert(id, (*day, expected)) {
                // When several days are closed at once, the entries belong to the first.
                let opening = if previous_day + 1 == *day { closing } else { expected };
                assert_eq!(statement.opening, Some(opening), "account {id} at the beginning of day {day}");
            }
        }
        let sum = |side: fn(&fen_ledger::Account) -> u128| accounts.iter().map(side).sum::<u128>();
        assert_eq!(sum(|account| account.debits_posted.get()), sum(|account| account.credits_posted.get()));
        assert_eq!(sum(|account| account.debits_pending.get()), sum(|account| account.credits_pending.get()));
    }
}

#[test]
fn past_day_balances_match_statements() {
    let mut world = world();
    let mut days = Vec::new();
    for (day, count) in [(20_000, 0u128), (20_001, 300), (20_002, 70_000), (20_005, 500)] {
        postings(&mut world, 1_000_000 * u128::try_from(day).unwrap(), count);
        days.push((day, world.posted_transfers.len()));
        close_day(&world, day);
    }
    postings(&mut world, 5_000_000, 2_000);
    // The current day and a future day.
    days.extend([20_006, 20_009].map(|day| (day, world.posted_transfers.len())));
    check(&world, &days);
    let world = world.reopen();
    check(&world, &days);
    // After old segments are archived, every day still has the same balances.
    let old = world.ledger.start_of_day(BusinessDate::new(20_002)).unwrap();
    assert!(world.ledger.archive_sealed_segments_before(old, |_| {}).unwrap() > 3);
    check(&world, &days);
    let world = world.reopen();
    check(&world, &days);
}
