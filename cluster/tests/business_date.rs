//! Every gateway reports the business date of the shard that is furthest behind, although it usually reads only one.

use crate::test_cluster::{CLIENT_OPTIONS, TestCluster};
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

#[tokio::test(flavor = "multi_thread")]
async fn business_date_advances_when_the_last_shard_closes_the_day() {
    let cluster = TestCluster::bootstrap(3, None).await;
    let connect = |address: String| Client::new(&[address], CLIENT_OPTIONS).unwrap();
    let clients: Vec<Client> =
        cluster.configs.iter().map(|config| connect(config.client_address.to_string())).collect();
    assert_business_date(&clients, None).await;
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
