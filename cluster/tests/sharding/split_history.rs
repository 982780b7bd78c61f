//! Searches, turnover, statements and past trial balances after a split, which leaves the earlier records on both
//! shards.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use crate::test_cluster::{BANK, CNY, pay};
use fen_api::Client;
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, BusinessDate, Code, QueryFilter, Timestamp, Transfer,
    TransferFlags,
};
use fen_ledger::{AccountSearch, Direction, Period, StatementQuery, TransferSearch, TurnoverQuery};

const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// Returns a customer of each quarter of the slots. The first split moves the last two, and the next one the second.
fn customers() -> [AccountId; 4] {
    [1, 2, 3, 4].map(|quarter| customer_on_shard(quarter, 4, 0))
}

/// Returns the matches from all pages, without timestamps and ordered by id.
async fn search_all(client: &Client, search: &TransferSearch) -> Vec<Transfer> {
    let (mut found, mut after) = (Vec::new(), Some(String::new()));
    while let Some(cursor) = after {
        let (page, next) = client.search_transfers(search, &Period::All, &cursor).await.unwrap();
        found.extend(page.transfers.iter().map(|one| Transfer { timestamp: Timestamp::ZERO, ..*one }));
        after = next;
    }
    found.sort_by_key(|transfer| transfer.id);
    found
}

/// Compares the searches for every account and pair of accounts.
async fn assert_same_searches(clusters: &SingleAndShardedClusters) {
    let (single, sharded) = (&clusters.single_shard_cluster.client, &clusters.sharded_cluster.client);
    let accounts: Vec<_> = customers().map(Some).into_iter().chain([Some(BANK), None]).collect();
    for &first in &accounts {
        for &credit_account_id in &accounts {
            let all = TransferSearch { credit_account_id, limit: 3, ..TransferSearch::default() };
            let by_payer = TransferSearch { debit_account_id: first, ..all.clone() };
            let by_party = TransferSearch { account_id: first, direction: Direction::NewestFirst, ..all };
            for search in [by_payer, by_party] {
                assert_eq!(
                    search_all(sharded, &search).await,
                    search_all(single, &search).await,
                    "{search:?}"
                );
            }
        }
    }
    for account in customers() {
        let customer = u64::try_from(account.get() >> 64).ok();
        let search = AccountSearch { customer, limit: 10, ..AccountSearch::default() };
        let (found, _next) = sharded.search_accounts(&search, &Period::All, "").await.unwrap();
        assert_eq!(found.iter().map(|one| one.id).collect::<Vec<_>>(), [account]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_by_account_return_each_transfer_once_after_two_splits() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers(), 1_000).await;
    let parties =
        [(anna, carl), (carl, anna), (carl, dora), (bea, anna), (dora, bea), (BANK, carl), (bea, BANK)];
    for shards in 1..=3_u32 {
        if shards > 1 {
            clusters.add_shard(shards).await;
        }
        for (id, (payer, payee)) in (u128::from(shards) * 100..).zip(parties) {
            clusters.expect(Request::Transfers(vec![pay(id, payer, payee, 10)]), &["created"]).await;
        }
        assert_same_searches(&clusters).await;
    }
    clusters.finish().await;
}

fn timestamp_on(day: u64, nanoseconds: u64) -> Timestamp {
    Timestamp::new(day * NANOSECONDS_PER_DAY + nanoseconds)
}

/// Describes the reports about the bank's account and all transfers, with their timestamps.
async fn reports(client: &Client) -> Vec<String> {
    let mut reports = Vec::new();
    let days = [20_405, 20_410, 20_415, 20_420, 20_430, 20_440].map(BusinessDate::new);
    for day in days {
        reports.push(format!("{day:?}: {:?}", client.general_ledger(Some(day)).await.unwrap()));
    }
    let periods = days.map(|day| Period::Booked { first: day, last: day });
    for period in periods.into_iter().chain([Period::All]) {
        let turnover = client.turnover(&TurnoverQuery { period, ..TurnoverQuery::default() }).await.unwrap();
        let search = TransferSearch { limit: 100, ..TransferSearch::default() };
        let (found, _next) = client.search_transfers(&search, &period, "").await.unwrap();
        let direction = Direction::OldestFirst;
        let query = StatementQuery { account_id: BANK, period, direction, after: None, limit: 100 };
        let (page, _next) = client.statement(&query, "").await.unwrap().unwrap();
        let lines: Vec<_> = page.lines.iter().map(|line| (line.transfer, line.balances)).collect();
        reports.push(format!("{period:?}: {turnover:?}"));
        reports.push(format!("{period:?}: {found:?}"));
        reports.push(format!("{period:?}: {:?}, {lines:?}, {:?}", page.opening, page.closing));
    }
    let filter = AccountFilter {
        account_id: BANK,
        debits: true,
        credits: true,
        limit: 100,
        ..AccountFilter::default()
    };
    reports.push(format!("{:?}", client.account_transfers(&filter).await.unwrap()));
    let filter = QueryFilter { limit: 100, ..QueryFilter::default() };
    reports.push(format!("{:?}", client.query_transfers(&filter).await.unwrap()));
    reports
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_imported_after_a_split_are_reported_as_on_one_shard() {
    let mut clusters = SingleAndShardedClusters::start(1, timestamp_on(20_573, 0).get()).await;
    let [anna, bea, carl, dora] = customers();
    for (index, (id, code)) in (1..).zip([(BANK, 3), (anna, 2), (bea, 2), (carl, 2), (dora, 2)]) {
        let (code, flags, timestamp) = (Code::new(code), AccountFlags::IMPORTED, timestamp_on(20_400, index));
        let account = Account { id, ledger: CNY, code, flags, timestamp, ..Account::default() };
        clusters.expect(Request::Accounts(vec![account]), &["created"]).await;
    }
    for (shards, day) in [(1_u32, 20_410), (2, 20_420), (3, 20_430)] {
        if shards > 1 {
            clusters.add_shard(shards).await;
        }
        // The first transfer after a split has the timestamp that follows the last inherited one.
        let first = timestamp_on(day - 10, 105);
        let timestamps = [first, timestamp_on(day, 102), timestamp_on(day, 103), timestamp_on(day, 104)];
        let payments = timestamps.into_iter().zip([carl, anna, carl, bea]);
        for (id, (timestamp, payee)) in (u128::from(shards) * 100..).zip(payments) {
            let imported = Transfer { flags: TransferFlags::IMPORTED, timestamp, ..pay(id, BANK, payee, id) };
            clusters.expect(Request::Transfers(vec![imported]), &["created"]).await;
        }
        let single = reports(&clusters.single_shard_cluster.client).await;
        let sharded = reports(&clusters.sharded_cluster.client).await;
        for (sharded, single) in sharded.iter().zip(&single) {
            assert_eq!(sharded, single, "{shards} shards");
        }
    }
    assert_same_searches(&clusters).await;
    clusters.finish().await;
}
