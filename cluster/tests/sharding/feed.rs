//! The change feed, and the statements and positions of reservations that a split carries over.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::pay;
use fen_api::Client;
use fen_api::wire::FeedRequest;
use fen_book::clearing::is_clearing;
use fen_book::non_money::CALLER_RECORD_CODE;
use fen_book::{AccountId, Amount, TimeoutSeconds, Transfer, TransferFlags};
use fen_ledger::Change;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Returns two customers of each of two shards.
fn customers() -> [AccountId; 4] {
    [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index))
}

/// Reads the whole feed in pages of `limit` changes.
async fn read_changes(client: &Client, limit: u32) -> Vec<Change> {
    let mut feed = client.feed(FeedRequest { limit, ..FeedRequest::default() });
    let mut changes = Vec::new();
    while let Some(page) = feed.next_page().await.unwrap() {
        changes.extend(
            page.changes.iter().map(|change| fen_api::feed::decode_feed_change(change).unwrap().unwrap()),
        );
    }
    changes
}

fn describe_transfer(record: &Transfer) -> String {
    let Transfer { id, debit_account_id, amount, pending_id, flags, .. } = record;
    format!("transfer {id} of {amount} from {debit_account_id}, ends {pending_id}, {flags:?}")
}

/// Describes the changes without their order. Omits callers, clearing accounts, and the payee's side of cross-shard reservations.
fn describe_changes(changes: &[Change]) -> Vec<String> {
    let describe = |change: &Change| match change {
        Change::Opened(account) => (!is_clearing(account.id)).then(|| format!("account {}", account.id)),
        Change::Transfer(record) | Change::Expired(record) | Change::Burned(record) => {
            (!is_clearing(record.debit_account_id)).then(|| describe_transfer(record))
        }
        Change::Applied(record) => (record.code.get() != CALLER_RECORD_CODE)
            .then(|| format!("command {} on {}", record.code, record.about)),
    };
    let mut lines: Vec<String> = changes.iter().filter_map(describe).collect();
    lines.sort();
    lines
}

async fn assert_same_feed(clusters: &SingleAndShardedClusters) {
    let single = describe_changes(&read_changes(&clusters.single_shard_cluster.client, 0).await);
    for limit in [0, 1] {
        let sharded = describe_changes(&read_changes(&clusters.sharded_cluster.client, limit).await);
        assert_eq!(sharded, single, "pages of {limit}");
    }
}

/// Returns the reservations that the payees' sides of cross-shard reservations end. Zero stands for a leg.
async fn reservations_ended_for_payees(client: &Client) -> Vec<u128> {
    let mut ids = Vec::new();
    for change in read_changes(client, 1).await {
        if let Change::Transfer(record) = change
            && is_clearing(record.debit_account_id)
        {
            ids.push(record.pending_id.get());
        }
    }
    ids.sort_unstable();
    ids
}

/// Returns each customer's open reservations: their ids and amounts, and whether they expire.
async fn open_reservations(client: &Client) -> Vec<Vec<(u128, u128, bool)>> {
    let mut reservations = Vec::new();
    for customer in customers() {
        let (_account, pendings) = client.lookup_position(customer).await.unwrap().unwrap();
        let mut open: Vec<_> = pendings
            .iter()
            .map(|open| (open.id.get(), open.amount.get(), !open.expires_at.is_zero()))
            .collect();
        open.sort_unstable();
        reservations.push(open);
    }
    reservations
}

#[tokio::test(flavor = "multi_thread")]
async fn positions_list_the_original_ids_of_reservations_after_a_split() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers(), 1_000).await;
    let before_split = vec![
        reserve(10, anna, carl, 5),
        reserve(11, anna, bea, 5),
        reserve(12, carl, anna, 7),
        Transfer { timeout: TimeoutSeconds::new(60), ..reserve(13, dora, bea, 9) },
    ];
    clusters.expect(Request::Transfers(before_split), &["created"; 4]).await;
    clusters.add_shard(2).await;
    clusters.expect(Request::Transfers(vec![reserve(14, anna, carl, 5)]), &["created"]).await;
    let single = open_reservations(&clusters.single_shard_cluster.client).await;
    assert_eq!(open_reservations(&clusters.sharded_cluster.client).await, single);
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_and_statements_follow_a_reservation_across_a_split() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers(), 1_000).await;
    let void = |id, pending| Transfer {
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        amount: Amount::ZERO,
        ..post_of_reservation(id, pending)
    };
    let before_split = vec![
        reserve(10, anna, carl, 5),
        reserve(11, dora, bea, 5),
        reserve(12, carl, anna, 7),
        Transfer { timeout: TimeoutSeconds::new(60), ..reserve(13, bea, dora, 9) },
        reserve(14, anna, carl, 5),
        // The client's void directly precedes the voids of the split.
        void(24, 14),
    ];
    clusters.expect(Request::Transfers(before_split), &["created"; 6]).await;
    clusters.add_shard(2).await;
    assert_same_feed(&clusters).await;
    assert_eq!(reservations_ended_for_payees(&clusters.sharded_cluster.client).await, Vec::<u128>::new());

    for end in [post_of_reservation(20, 10), post_of_reservation(21, 11), void(22, 12)] {
        clusters.expect(Request::Transfers(vec![end]), &["created"]).await;
    }
    // This compares the statements too, and waits until the payees' shards have ended their sides.
    clusters.compare(Duration::from_mins(1)).await.unwrap();
    // Reservation 13 expires. Only a payee on another shard has a statement line for that.
    clusters.clock.0.fetch_add(120_000_000_000, Ordering::Relaxed);
    clusters.expect(Request::Transfers(vec![pay(30, anna, bea, 1)]), &["created"]).await;
    clusters.compare_balances(Duration::from_mins(1)).await.unwrap();
    assert_same_feed(&clusters).await;
    assert_eq!(reservations_ended_for_payees(&clusters.sharded_cluster.client).await, [10, 11, 12, 13]);
    clusters.stop().await;
}
