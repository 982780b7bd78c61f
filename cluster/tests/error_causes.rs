//! An error has the same cause on every node, whether that node raised it or forwarded the request to a leader.

use crate::test_cluster::{TestCluster, customer};

use fen_api::wire::cluster_client::ClusterClient;
use fen_api::wire::ledger_client::LedgerClient;
use fen_api::{ERROR_CAUSE_METADATA_KEY, ErrorCause, wire};
use tonic::transport::Endpoint;
use tonic::{Code, Status};

/// Returns the cause of a rejection, and checks that its encoding did not leak into the message.
fn cause_of(status: &Status) -> Option<ErrorCause> {
    assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    assert!(!status.message().contains('{'), "{status}");
    ErrorCause::parse(status.metadata().get(ERROR_CAUSE_METADATA_KEY)?.to_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn causes_from_a_shard_and_the_directory_reach_the_client_through_every_node() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[customer(1)]).await;
    for config in &test_cluster.configs {
        let endpoint = Endpoint::from_shared(format!("http://{}", config.client_address)).unwrap();
        let channel = endpoint.connect().await.unwrap();

        let id = customer(1).get();
        let account_id =
            Some(wire::Uint128 { high: (id >> 64) as u64, low: u64::try_from(id % (1 << 64)).unwrap() });
        let request =
            wire::StatementRequest { account_id, after: "no cursor".to_owned(), ..Default::default() };
        let status = LedgerClient::new(channel.clone()).get_statement(request).await.unwrap_err();
        assert_eq!(cause_of(&status), Some(ErrorCause::InvalidField { field: "after".to_owned() }));

        for (from, to) in [(1, 9), (9, 1)] {
            let request = wire::MoveReplicaRequest { group: 1, from, to };
            let status = ClusterClient::new(channel.clone()).move_replica(request).await.unwrap_err();
            assert_eq!(cause_of(&status), Some(ErrorCause::UnknownNode { node: 9 }));
        }
    }
}
