//! Posts and voids that name no account.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, linked, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, pay, post};
use fen_book::home::id_at_home;
use fen_book::{AccountId, ChainEnd, CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use fen_ledger::{Period, TransferSearch, TurnoverQuery};
use fen_raft::GroupId;

/// Returns two customers of each of two shards.
fn customers() -> [AccountId; 4] {
    [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index))
}

fn post_chain_request(id: u128, pending: u128) -> Request {
    let (id, pending_id) = (TransferId::new(id), TransferId::new(pending));
    let flags = TransferFlags::POST_PENDING_TRANSFER;
    Request::ChainEnds(vec![ChainEnd { id, pending_id, flags, reserved: [0; 7] }])
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_post_stays_rejected_on_every_shard() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let transfer = |event| Request::Transfers(vec![event]);
    let (missing, failed) = ("pending_transfer_not_found", "id_already_failed");
    for (id, payer, payee) in [(10, anna, bea), (20, carl, dora), (30, dora, anna)] {
        let posts = [
            transfer(post_of_reservation(id + 1, id)),
            Request::TransfersWithReceipts(vec![post_of_reservation(id + 2, id)]),
            post_chain_request(id + 3, id),
        ];
        for request in &posts {
            clusters.expect(request.clone(), &[missing]).await;
        }
        let chain = vec![linked(pay(id + 4, BANK, carl, 1)), post_of_reservation(id + 5, id)];
        clusters.expect(Request::Transfers(chain), &["linked_event_failed", missing]).await;
        clusters.expect(transfer(reserve(id, payer, payee, 100)), &["created"]).await;
        for request in posts {
            clusters.expect(request, &[failed]).await;
        }
        clusters
            .expect(
                transfer(Transfer { debit_account_id: payer, ..post_of_reservation(id + 1, id) }),
                &[failed],
            )
            .await;
        clusters.expect(transfer(post_of_reservation(id + 5, id)), &[failed]).await;
        clusters.expect(transfer(post_of_reservation(id + 6, id)), &["created"]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_payer_cannot_post_a_cross_shard_reservation() {
    let [anna, bea, carl, _] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    let close = Transfer { flags, ..pay(11, anna, bea, 0) };
    let post = |id| Transfer { debit_account_id: anna, ..post_of_reservation(id, 10) };
    let reopen = Transfer {
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        amount: close.amount,
        ..post_of_reservation(13, 11)
    };
    for (events, statuses) in [
        (vec![reserve(10, anna, carl, 100)], &["created"][..]),
        (vec![close, post(12)], &["created", "debit_account_already_closed"][..]),
        (vec![reopen], &["created"][..]),
        (vec![post(12), post(14)], &["id_already_failed", "created"][..]),
    ] {
        clusters.expect(Request::Transfers(events), statuses).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_payee_receives_no_cross_shard_post() {
    let [anna, _, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    let close = Transfer { flags, ..pay(11, carl, dora, 0) };
    let reopen = Transfer {
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        amount: close.amount,
        ..post_of_reservation(13, 11)
    };
    let stamped = Transfer { timestamp: fen_book::Timestamp::new(u64::MAX), ..post_of_reservation(15, 10) };
    for (event, status) in [
        (reserve(10, anna, carl, 100), "created"),
        (stamped, "timestamp_must_be_zero"),
        (close, "created"),
        (post_of_reservation(12, 10), "credit_account_already_closed"),
        (Transfer { debit_account_id: anna, ..post_of_reservation(16, 10) }, "credit_account_already_closed"),
        (reopen, "created"),
        (post_of_reservation(12, 10), "id_already_failed"),
        (post_of_reservation(14, 10), "created"),
    ] {
        clusters.expect(Request::Transfers(vec![event]), &[status]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_keeps_payer_order_and_chain_posts_work_across_shards() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let batch = vec![
        reserve(10, anna, carl, 600),
        pay(11, anna, bea, 401),
        reserve(12, anna, bea, 300),
        pay(13, anna, dora, 101),
        pay(14, anna, dora, 100),
    ];
    let (created, short) = ("created", "exceeds_credits");
    clusters.expect(Request::Transfers(batch), &[created, short, created, short, created]).await;
    let ends = [(20, 10), (21, 12), (22, 10)].map(|(id, pending)| ChainEnd {
        id: TransferId::new(id),
        pending_id: TransferId::new(pending),
        flags: TransferFlags::POST_PENDING_TRANSFER,
        reserved: [0; 7],
    });
    let late = "pending_transfer_already_posted";
    clusters.expect(Request::ChainEnds(ends.to_vec()), &[created, created, late]).await;
    clusters.expect(Request::ChainEnds(ends.to_vec()), &["exists", "exists", late]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn post_with_ambiguous_reservation_id_moves_no_money() {
    let [anna, bea, carl, dora] = customers();
    let clusters = SingleAndShardedClusters::with_ids_unique_per_shard(2, &customers(), 1_000).await;
    let (bank, client) = (&clusters.sharded_cluster, &clusters.sharded_cluster.client);
    let ambiguous = Status::DebitAccountIdMustNotBeZero;
    for (event, status) in [
        (reserve(20, anna, bea, 100), Status::Created),
        (reserve(20, carl, dora, 700), Status::Created),
        (post_of_reservation(21, 20), ambiguous),
        (Transfer { debit_account_id: anna, ..post_of_reservation(21, 20) }, Status::Created),
        // A retry is recognised. Any other post may still mean the reservation that has ended.
        (post_of_reservation(21, 20), Status::Exists),
        (post_of_reservation(22, 20), ambiguous),
        // A payment with the same id is not a reservation.
        (reserve(30, anna, bea, 5), Status::Created),
        (pay(30, carl, dora, 7), Status::Created),
        (post_of_reservation(31, 30), Status::Created),
        // The payee can identify the reservation too.
        (reserve(40, anna, bea, 10), Status::Created),
        (reserve(40, carl, dora, 20), Status::Created),
        (Transfer { credit_account_id: dora, ..post_of_reservation(41, 40) }, Status::Created),
    ] {
        assert_eq!(post(client, event).await, status, "{event:?}");
    }
    assert_eq!(
        bank.send(&Request::TransfersWithReceipts(vec![post_of_reservation(23, 20)])).await.unwrap(),
        [ambiguous.name()]
    );
    assert!(bank.send(&post_chain_request(24, 20)).await.unwrap_err().contains("ambiguous"));
    let payers = client.lookup_accounts(&[anna, carl]).await.unwrap();
    let paid: Vec<u128> = payers.iter().flatten().map(|payer| payer.debits_posted.get()).collect();
    assert_eq!(paid, [100 + 5, 7 + 20]);
    clusters.stop().await;
}

async fn assert_same_turnover(clusters: &SingleAndShardedClusters) {
    for account_id in customers().map(Some).into_iter().chain([None]) {
        let query = TurnoverQuery { account_id, ..TurnoverQuery::default() };
        let single = clusters.single_shard_cluster.client.turnover(&query).await.unwrap();
        let sharded = clusters.sharded_cluster.client.turnover(&query).await.unwrap();
        assert_eq!(sharded, single, "{account_id:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn turnover_counts_a_reservation_once_after_a_split() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers(), 1_000).await;
    let reservations = vec![reserve(10, anna, carl, 5), reserve(11, dora, bea, 7), reserve(12, anna, bea, 9)];
    clusters.expect(Request::Transfers(reservations), &["created"; 3]).await;
    clusters.add_shard(2).await;
    assert_same_turnover(&clusters).await;
    clusters.expect(Request::Transfers(vec![reserve(13, anna, carl, 11)]), &["created"]).await;
    assert_same_turnover(&clusters).await;
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reservation_is_posted_while_another_shard_is_down() {
    let [_, _, carl, dora] = customers();
    let clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let (client, context) = (&clusters.sharded_cluster.client, clusters.sharded_cluster.node.context());
    let [early, late] = [11 << 12, 12 << 12].map(|id| post_of_reservation(id_at_home(id, carl), 10));
    assert_eq!(post(client, early).await, Status::PendingTransferNotFound);
    assert_eq!(post(client, reserve(10, carl, dora, 100)).await, Status::Created);
    let removed = context.shard_router.stop_serving_shard(GroupId(1)).unwrap();
    assert!(client.lookup_transfers(&[TransferId::new(10)]).await.unwrap()[0].is_some());
    assert_eq!(post(client, early).await, Status::IdAlreadyFailed);
    assert_eq!(post(client, late).await, Status::Created);
    context.shard_router.start_serving_shard(GroupId(1), removed);
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chain_cannot_post_a_cross_shard_reservation_of_its_own_batch() {
    let [anna, _, carl, _] = customers();
    let clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    let sharded = &clusters.sharded_cluster;
    for (id, payer) in [(10, AccountId::ZERO), (20, anna)] {
        let post = Transfer { debit_account_id: payer, ..post_of_reservation(id + 1, id) };
        let batch = [reserve(id, anna, carl, 40), linked(post), pay(id + 2, anna, BANK, 5)];
        let statuses = sharded.send(&Request::Transfers(batch.to_vec())).await.unwrap();
        assert_eq!(statuses, ["created", "linked_events_cross_shards", "linked_events_cross_shards"]);
        assert_eq!(sharded.send(&Request::Transfers(batch[1..].to_vec())).await.unwrap(), ["created"; 2]);
    }
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn search_finds_a_posted_reservation_once_from_payer_to_payee() {
    let [anna, bea, carl, dora] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers(), 1_000).await;
    for (id, payee) in [(10, carl), (20, dora), (30, bea)] {
        let reservation = Transfer { user_data_128: id, ..reserve(id, anna, payee, 120) };
        for event in [reservation, post_of_reservation(id + 1, id)] {
            clusters.expect(Request::Transfers(vec![event]), &["created"]).await;
        }
    }
    let any = TransferSearch { limit: 100, ..TransferSearch::default() };
    for search in [
        TransferSearch { user_data_128: (10..=10).into(), ..any.clone() },
        TransferSearch { debit_account_id: Some(anna), credit_account_id: Some(carl), ..any },
    ] {
        for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
            let (page, _) = cluster.client.search_transfers(&search, &Period::All, "").await.unwrap();
            let parties = |one: &Transfer| (one.id.get(), one.debit_account_id, one.credit_account_id);
            let found: Vec<_> = page.transfers.iter().map(parties).collect();
            assert_eq!(found, [(10, anna, carl), (11, anna, carl)], "{search:?}");
        }
    }
    clusters.finish().await;
}
