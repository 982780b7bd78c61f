//! Puts full nodes into states that only a failure at a particular step produces, and checks that the reconciler
//! recovers from them.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use bytes::Bytes;
use fen_api::{Client, ClientOptions};
use fen_book::CreateTransferStatus;
use fen_cluster::NodeResourceLimits;
use fen_cluster::directory::{Directory, DirectoryChange, SplitChange};
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::node::router::ShardRouter;
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::shard::books::split_command::SplitCommand;
use fen_cluster::shard::kind;
use fen_net::NodeId;
use fen_raft::{GroupId, GroupStatus};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use test_cluster::{BANK, CLIENT_OPTIONS, TestCluster, customer, pay, post};
use tokio::time::Instant;
use zerocopy::IntoBytes;

const TIMEOUT: Duration = Duration::from_mins(3);
const CUSTOMERS: u64 = 16;

pub(crate) fn router(test_cluster: &TestCluster, index: usize) -> &ShardRouter {
    &test_cluster.nodes[index].as_ref().unwrap().context().shard_router
}

/// Waits until a node runs a replica of a shard whose status satisfies the predicate.
async fn await_replica(router: &ShardRouter, shard: u32, predicate: impl Fn(&GroupStatus) -> bool) {
    let reached = async {
        while !router.proposer(GroupId(shard)).is_some_and(|proposer| predicate(&proposer.group().status())) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let status = || router.proposer(GroupId(shard)).map(|proposer| proposer.group().status());
    assert!(tokio::time::timeout(TIMEOUT, reached).await.is_ok(), "the replica stays at {:?}", status());
}

pub(crate) async fn await_directory(
    router: &ShardRouter,
    predicate: impl Fn(&Directory) -> bool,
) -> Arc<Directory> {
    assert!(router.wait_for_directory(predicate, Instant::now() + TIMEOUT).await, "{:?}", router.directory());
    router.directory()
}

/// Starts to remove both running voters from shard 1 while node 3 is down, and abandons the change after its first entry.
async fn interrupt_change_of_voters(test_cluster: &TestCluster) {
    loop {
        if let Some(leader) = test_cluster.leader_of(1).filter(|leader| *leader != 2) {
            let proposer = router(test_cluster, leader).proposer(GroupId(1)).unwrap();
            let voters = BTreeSet::from([NodeId(3)]);
            // Once both running nodes have the entry, no election can discard it.
            let replicated = async {
                for index in 0..2 {
                    await_replica(router(test_cluster, index), 1, |status| status.next_voters.is_some())
                        .await;
                }
            };
            tokio::select! {
                result = proposer.group().set_voters(voters) => assert!(result.is_err(), "committed without node 3"),
                () = replicated => return,
            }
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The two halves of the joint configuration together are the desired voters, so it can be mistaken for the result.
#[tokio::test(flavor = "multi_thread")]
async fn interrupted_change_of_voters_is_completed() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    test_cluster.stop(2).await;
    tokio::time::timeout(TIMEOUT, interrupt_change_of_voters(&test_cluster)).await.unwrap();
    test_cluster.start(2).await;

    let is_settled = |status: &GroupStatus| {
        status.is_membership_committed && status.next_voters.is_none() && status.voters.len() == 3
    };
    for index in 0..3 {
        await_replica(router(&test_cluster, index), 1, is_settled).await;
    }
    // The joint configuration has no quorum without node 3.
    test_cluster.stop(2).await;
    let status = post(&test_cluster.client, pay(1, BANK, customer(1), 100)).await;
    assert_eq!(status, CreateTransferStatus::Created);
}

/// Commits changes that start a split, and waits for its final copy. Node 3 stays down, which stalls the split.
async fn start_stalled_split(changes: [DirectoryChange; 2]) -> TestCluster {
    let limits = NodeResourceLimits::default();
    let mut test_cluster = TestCluster::start_uninitialised(Vec::new(), None, &limits, |configs| {
        for config in configs {
            config.balancer.split_node_timeout_seconds = 3_600;
        }
    })
    .await;
    let nodes = test_cluster.configs.iter().map(|config| fen_api::wire::Node {
        id: config.node_id,
        peer_address: config.peer_address.to_string(),
        client_address: config.client_address.to_string(),
    });
    test_cluster.client.init(nodes.collect(), 1).await.unwrap();
    let accounts: Vec<_> = (1..=CUSTOMERS).map(customer).chain([BANK]).collect();
    test_cluster.open_accounts(&accounts).await;
    for number in 1..=CUSTOMERS {
        let funding = pay(u128::from(number), BANK, customer(number), 1_000);
        assert_eq!(post(&test_cluster.client, funding).await, CreateTransferStatus::Created);
    }
    test_cluster.stop(2).await;
    let context = test_cluster.nodes[0].as_ref().unwrap().context().clone();
    for change in changes {
        context.commit_directory_change(&change, Instant::now() + TIMEOUT).await.unwrap();
    }
    await_replica(&context.shard_router, 2, |status| !status.voters.is_empty()).await;
    test_cluster
}

/// Starts a split whose final copy precedes the release of the slots, as after a read index that is too low.
async fn start_split_from_outdated_copy() -> TestCluster {
    start_stalled_split([
        DirectoryChange::AddShard { group: 2, nodes: vec![1, 2, 3], from: 1 },
        DirectoryChange::ParentReleasedSlots { group: 2, parent_log_index: 1 },
    ])
    .await
}

/// Lets the split end. Checks the resulting shards, and that the balances are those of one book.
async fn assert_split_ends_with_shards(mut test_cluster: TestCluster, expected: &[u32]) {
    test_cluster.start(2).await;
    let directory =
        await_directory(router(&test_cluster, 0), |directory| directory.split_in_progress.is_none()).await;
    assert_eq!(directory.shards.iter().map(|shard| shard.group).collect::<Vec<_>>(), expected);
    let mut acknowledged = Vec::new();
    for number in 2..=CUSTOMERS {
        let payment = pay(100 + u128::from(number), customer(number), customer(1), 10);
        assert_eq!(post(&test_cluster.client, payment).await, CreateTransferStatus::Created);
        acknowledged.push((payment, CreateTransferStatus::Created));
    }
    test_cluster.check_payments(CUSTOMERS, &acknowledged).await;
    let bank = test_cluster.client.lookup_accounts(&[BANK]).await.unwrap()[0].unwrap();
    assert_eq!(bank.debits_posted.get(), 1_000 * u128::from(CUSTOMERS));
}

#[tokio::test(flavor = "multi_thread")]
async fn split_restarts_if_its_copy_lacks_the_release() {
    let test_cluster = start_split_from_outdated_copy().await;
    let first = router(&test_cluster, 0);
    let directory = first.directory();
    let (kept, moved) = directory.slots_after_split(directory.active_split().unwrap());
    let body = Bytes::copy_from_slice(SplitCommand::new(2, kept, moved).as_bytes());
    let release = PeerRequest::SubmitCommand(PackedCommand { kind: kind::SPLIT_RELEASE_SLOTS, body });
    first.request_from_leader(GroupId(1), &release, Instant::now() + TIMEOUT).await.unwrap();
    assert_split_ends_with_shards(test_cluster, &[1, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn split_is_cancelled_if_the_parent_lacks_the_release_too() {
    assert_split_ends_with_shards(start_split_from_outdated_copy().await, &[1]).await;
}

/// Node 3 is a desired voter that is down and has not been promoted, like the failed target of a late move.
#[tokio::test(flavor = "multi_thread")]
async fn fully_replicated_split_does_not_wait_for_a_new_replica() {
    let test_cluster = start_stalled_split([
        DirectoryChange::AddShard { group: 2, nodes: vec![1, 3], from: 1 },
        DirectoryChange::Split { group: 2, change: SplitChange::Release { parent: 1 } },
    ])
    .await;
    let context = test_cluster.nodes[0].as_ref().unwrap().context().clone();
    let ready = DirectoryChange::NewShardReplicasReady { group: 2 };
    context.commit_directory_change(&ready, Instant::now() + TIMEOUT).await.unwrap();
    await_directory(&context.shard_router, |directory| directory.split_in_progress.is_none()).await;
    assert_split_ends_with_shards(test_cluster, &[1, 2]).await;
}

/// A removed node's directory is frozen, so it would route by the slots from before a later split.
#[tokio::test(flavor = "multi_thread")]
async fn removed_node_rejects_ledger_calls_and_clients_fail_over() {
    let test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let endpoints = [2, 0, 1].map(|index| test_cluster.configs[index].client_address.to_string());
    let operator = Client::new(&endpoints[..1], CLIENT_OPTIONS).unwrap();
    operator.remove_node(3).await.unwrap();
    await_directory(router(&test_cluster, 0), |directory| !directory.nodes.contains_key(&3)).await;

    let options = ClientOptions::new(Duration::from_secs(1), Duration::from_secs(1), None);
    let client = Client::new(&endpoints[..1], options).unwrap();
    let rejected = async {
        while !client
            .lookup_accounts(&[BANK])
            .await
            .is_err_and(|error| error.to_string().contains("has left it"))
        {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, rejected).await.expect("the removed node rejects ledger calls");
    operator.status().await.unwrap();

    let client = Client::new(&endpoints, CLIENT_OPTIONS).unwrap();
    assert_eq!(post(&client, pay(1, BANK, customer(1), 100)).await, CreateTransferStatus::Created);
    assert_eq!(test_cluster.balance(customer(1)).await, 100);
}
