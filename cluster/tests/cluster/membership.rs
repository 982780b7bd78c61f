//! Node removal, leadership transfer and address changes that involve a failed or unreachable node.

use super::TIMEOUT;
use crate::test_cluster::{self, BANK, CLIENT_OPTIONS, TestCluster, customer, pay, post};
use fen_api::{Client, wire};
use fen_book::CreateTransferStatus;
use fen_cluster::directory::DirectoryChange;
use std::time::Duration;

/// Stores a node's removal without the gateway's checks, as if another node had failed just after them.
async fn commit_removal(test_cluster: &TestCluster, node: u64) {
    let context = test_cluster.nodes[0].as_ref().unwrap().context();
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    context.commit_directory_change(&DirectoryChange::Remove { node }, deadline).await.unwrap();
}

/// Returns a client that calls only one node.
fn single_node_client(test_cluster: &TestCluster, index: usize) -> Client {
    Client::new(&[test_cluster.configs[index].client_address.to_string()], CLIENT_OPTIONS).unwrap()
}

/// Nodes 2 and 3 alone have no quorum while node 3 is down.
#[tokio::test(flavor = "multi_thread")]
async fn removal_waits_until_the_remaining_voters_have_a_quorum() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    test_cluster.stop(2).await;
    commit_removal(&test_cluster, 1).await;
    let both_groups_wait = async {
        loop {
            let steps = test_cluster.client.pending_cluster_changes().await.unwrap();
            if steps.iter().filter(|step| step.ends_with("[2, 3]: node 3 does not respond")).count() == 2 {
                break;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(3), both_groups_wait).await.expect("the removal waits");
    let status = post(&test_cluster.client, pay(1, BANK, customer(1), 100)).await;
    assert_eq!(status, CreateTransferStatus::Created);

    test_cluster.start(2).await;
    let router = &test_cluster.nodes[1].as_ref().unwrap().context().shard_router;
    let deadline = tokio::time::Instant::now() + Duration::from_mins(3);
    assert!(router.wait_for_directory(|directory| !directory.nodes.contains_key(&1), deadline).await);
    assert_eq!(test_cluster.balance(customer(1)).await, 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn running_node_is_not_removed_in_place_of_the_failed_one() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.stop(2).await;
    let client = single_node_client(&test_cluster, 0);
    let error = client.remove_node(1).await.unwrap_err().to_string();
    assert!(error.contains("no quorum without it, because node 3 does not respond"), "{error}");

    client.remove_node(3).await.unwrap();
    let router = &test_cluster.nodes[0].as_ref().unwrap().context().shard_router;
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    assert!(router.wait_for_directory(|directory| !directory.nodes.contains_key(&3), deadline).await);
    assert_eq!(router.directory().shards[0].desired_voters.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn departing_leader_does_not_hand_over_to_a_failed_node() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    test_cluster.stop(2).await;
    for node in [2, 1] {
        commit_removal(&test_cluster, node).await;
    }
    let both_groups_wait = async {
        loop {
            let steps = test_cluster.client.pending_cluster_changes().await.unwrap();
            let waiting = steps.iter().filter(|step| step.ends_with("to node 3: node 3 does not respond"));
            if waiting.count() == 2 {
                break;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, both_groups_wait).await.expect("the leaders wait for node 3");
    let status = post(&test_cluster.client, pay(1, BANK, customer(1), 100)).await;
    assert_eq!(status, CreateTransferStatus::Created);
}

#[tokio::test(flavor = "multi_thread")]
async fn transfer_to_a_failed_node_is_rejected_and_drain_chooses_another() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    let leader = test_cluster.leader_of(1).unwrap();
    let (failed, healthy) = ((leader + 1) % 3, (leader + 2) % 3);
    let [failed_id, healthy_id] = [failed, healthy].map(|index| test_cluster.configs[index].node_id);
    test_cluster.stop(failed).await;
    let client = single_node_client(&test_cluster, leader);
    let error = client.transfer_leader(1, failed_id).await.unwrap_err().to_string();
    assert!(error.contains(&format!("node {failed_id} does not respond")), "{error}");

    // The leader's status just after the failure, in which the failed replica looks best.
    let mut status = client.status().await.unwrap();
    status.groups.retain(|group| group.group == 1);
    let lag = |node, entries| wire::ReplicationLag { node, entries, is_unheard: false, is_silent: false };
    status.groups[0].lags = vec![lag(failed_id, 0), lag(healthy_id, 1)];
    status.groups[0].leader = status.node;
    assert_eq!(client.drain_leadership(&status).await.unwrap(), [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_rejects_an_address_at_which_it_is_not_running() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    let client = single_node_client(&test_cluster, 0);
    let running = test_cluster.configs[0].node_entry().unwrap();
    let unused = test_cluster::addresses()[0];
    let wrong = wire::Node { peer_address: unused.to_string(), ..running.clone() };
    let error = client.change_node_addresses(wrong).await.unwrap_err().to_string();
    assert!(error.contains("restart the node with the new configuration"), "{error}");
    client.change_node_addresses(running).await.unwrap();

    // A client address is checked both by the node itself and by a peer.
    for config in &test_cluster.configs[..2] {
        let running = config.node_entry().unwrap();
        let wrong = wire::Node { client_address: unused.to_string(), ..running.clone() };
        let error = client.change_node_addresses(wrong).await.unwrap_err().to_string();
        assert!(error.contains(&format!("the client address {}, not", running.client_address)), "{error}");
        client.change_node_addresses(running).await.unwrap();
    }
}
