//! Every gateway reports the business date of the shard that is furthest behind, although it usually reads only one.

use crate::test_cluster::{CLIENT_OPTIONS, PRODUCT, TestCluster, customer, execute_status};
use fen_api::Client;
use fen_book::BusinessDate;
use fen_book::command::kind;
use fen_book::loan::command::LoanCommand;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::PeerRequest;
use fen_raft::GroupId;
use std::time::Duration;
use tokio::time::Instant;

fn day_end(through: i32) -> LoanCommand {
    LoanCommand::DayEnd { through: BusinessDate::new(through), loans_max: 0 }
}

/// Closes a day on one shard only. The cluster directory does not change, so it invalidates no gateway's cache.
async fn close_day_on_shard(cluster: &TestCluster, shard: u32, through: i32) {
    let request = PeerRequest::SubmitCommand(PackedCommand {
        kind: kind::LOANS,
        body: day_end(through).encode().into(),
    });
    let router = &cluster.nodes[0].as_ref().unwrap().context().shard_router;
    router
        .request_from_leader(GroupId(shard), &request, Instant::now() + Duration::from_mins(1))
        .await
        .unwrap();
}

/// Reads twice through each node, so that the second read can use the node's cache.
async fn assert_business_date(clients: &[Client], expected: Option<i32>) {
    for client in clients.iter().chain(clients) {
        let status = client.day_end_status().await.unwrap();
        assert_eq!(status.business_date.map(BusinessDate::get), expected);
    }
}

/// A first loan before the first split sets a date that every shard inherits and the directory does not record. The next
/// loan must not close the days up to its own effective date.
async fn first_loan_keeps_the_date_of_the_shards(cluster: &TestCluster, clients: &[Client]) {
    let borrower = customer(1);
    cluster.open_accounts(&[borrower]).await;
    assert_eq!(execute_status(&cluster.client, PRODUCT).await, "created");
    for shard in 1..=3 {
        close_day_on_shard(cluster, shard, 19_990).await;
    }
    // The loan is effective on day 19,997. Its status does not matter, because the date is set before it is submitted.
    let loan = format!(
        r#"{{"op":"disburse","id":"1","loan_id":"2","product_id":"7","account_id":"{borrower}","amount":1000,"effective_on":"2024-10-01"}}"#
    );
    execute_status(&cluster.client, &loan).await;
    assert_business_date(clients, Some(19_991)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn business_date_advances_when_the_last_shard_closes_the_day() {
    let cluster = TestCluster::bootstrap(3, None).await;
    let connect = |address: String| Client::new(&[address], CLIENT_OPTIONS).unwrap();
    let clients: Vec<Client> =
        cluster.configs.iter().map(|config| connect(config.client_address.to_string())).collect();
    assert_business_date(&clients, None).await;
    first_loan_keeps_the_date_of_the_shards(&cluster, &clients).await;
    for through in [20_000, 20_001] {
        while !cluster.client.submit_loan_command(&day_end(through)).await.unwrap().day_end.unwrap().is_done {
        }
        assert_business_date(&clients, Some(through + 1)).await;
    }
    for (through, shards) in [(20_002, [1, 2, 3]), (20_003, [3, 2, 1])] {
        for shard in shards {
            assert_business_date(&clients, Some(through)).await;
            close_day_on_shard(&cluster, shard, through).await;
        }
        assert_business_date(&clients, Some(through + 1)).await;
    }
}
