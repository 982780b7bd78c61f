//! A node merges concurrent small requests into one command, which changes no result.

use crate::test_cluster::{BANK, TestCluster, customer, pay};
use fen_access::Principal;
use fen_api::wire::ledger_server::Ledger as _;
use fen_api::{records, wire};
use fen_book::{CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use futures_util::future::join_all;

/// Sends the requests to one node at the same time, from two callers in turn. Returns each request's statuses, and the
/// timestamp of its first event.
async fn submit_concurrently(
    test_cluster: &TestCluster,
    node: usize,
    requests: &[Vec<Transfer>],
) -> Vec<(Vec<Status>, u64)> {
    let gateway = test_cluster.nodes[node].as_ref().unwrap().gateway();
    let calls = requests.iter().enumerate().map(|(number, transfers)| async move {
        let kind = wire::PackedRecordKind::Transfers.into();
        let batch = wire::PackedBatch { kind, records: records::pack_transfers(transfers) };
        let call = gateway.submit(tonic::Request::new(batch));
        let response = gateway.run_as_principal(&caller(number), call).await.unwrap().into_inner();
        let results = records::unpack_results(&response.results).unwrap();
        let statuses = results.iter().map(|result| Status::from_number(result.status).unwrap());
        (statuses.collect(), results[0].timestamp.get())
    });
    join_all(calls).await
}

fn caller(number: usize) -> Principal {
    ["person/sun", "person/wu"][number % 2].parse().unwrap()
}

/// The runtime has one thread, so all requests are queued before the first command is sent.
#[tokio::test]
async fn merged_requests_keep_their_results_and_callers() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    let (anna, boris) = (customer(1), customer(2));
    test_cluster.open_accounts(&[BANK, anna, boris]).await;
    let linked = |transfer: Transfer| Transfer { flags: TransferFlags::LINKED, ..transfer };
    for node in 0..3 {
        let first = 100 * (node as u128 + 1);
        let deposits: Vec<Transfer> = (first..first + 20).map(|id| pay(id, BANK, anna, 1)).collect();
        let mut requests: Vec<Vec<Transfer>> = deposits.iter().map(|deposit| vec![*deposit]).collect();
        let mut expected = vec![vec![Status::Created]; deposits.len()];
        let overdraft = |id| pay(first + id, boris, anna, 1);
        // The last three have the same caller. If the open chain were merged, it would fail with the overdraft.
        for (request, statuses) in [
            (
                vec![linked(pay(first + 20, BANK, anna, 1)), overdraft(21)],
                vec![Status::LinkedEventFailed, Status::ExceedsCredits],
            ),
            (vec![linked(pay(first + 22, BANK, anna, 1))], vec![Status::LinkedEventChainOpen]),
            (vec![overdraft(23), deposits[1]], vec![Status::ExceedsCredits, Status::Exists]),
        ] {
            requests.extend([vec![deposits[0]], request]);
            expected.extend([vec![Status::Exists], statuses]);
        }
        let (statuses, timestamps): (Vec<_>, Vec<_>) =
            submit_concurrently(&test_cluster, node, &requests).await.into_iter().unzip();
        assert_eq!(statuses, expected, "node {node}");

        let mut posting_order: Vec<usize> = (0..deposits.len()).collect();
        posting_order.sort_by_key(|number| timestamps[*number]);
        let runs = posting_order.chunk_by(|one, other| caller(*one) == caller(*other));
        assert_eq!(runs.count(), 2, "each caller's requests share one command");
        let ids: Vec<TransferId> = deposits.iter().map(|deposit| deposit.id).collect();
        let recorded = test_cluster.client.lookup_transfer_requesters(&ids).await.unwrap();
        assert_eq!(
            recorded,
            (0..ids.len()).map(|number| Some(caller(number).to_string())).collect::<Vec<_>>()
        );
    }
    assert_eq!(test_cluster.balance(anna).await, 60);
}

/// Each request is split by shard, so its parts join different merged commands.
#[tokio::test]
async fn requests_that_span_shards_keep_their_results_and_are_idempotent() {
    const CUSTOMERS: u64 = 12;
    let test_cluster = TestCluster::bootstrap(3, None).await;
    let accounts: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open_accounts(&[&accounts[..], &[BANK]].concat()).await;
    // Request `n` has one event per customer. Event `n` is an overdraft, and the others are deposits.
    let request = |number: usize| -> Vec<Transfer> {
        let event = |(index, account): (usize, &_)| {
            let id = (100 * (number + 1) + index) as u128;
            if index == number { pay(id, *account, BANK, 1_000) } else { pay(id, BANK, *account, 1) }
        };
        accounts.iter().enumerate().map(event).collect()
    };
    let requests: Vec<Vec<Transfer>> = (0..accounts.len()).map(request).collect();
    for (node, deposit, overdraft) in
        [(0, Status::Created, Status::ExceedsCredits), (1, Status::Exists, Status::IdAlreadyFailed)]
    {
        let responses = submit_concurrently(&test_cluster, node, &requests).await;
        for (number, (statuses, _)) in responses.into_iter().enumerate() {
            let mut expected = vec![deposit; accounts.len()];
            expected[number] = overdraft;
            assert_eq!(statuses, expected, "request {number} to node {node}");
        }
    }
    for account in accounts {
        assert_eq!(test_cluster.balance(account).await, u128::from(CUSTOMERS - 1));
    }
}
