//! Tests a rolling upgrade from this release to the next under load. Once the new behaviour version is
//! activated, a node of the old release can no longer run.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster;

use fen_api::Client;
use fen_book::CreateTransferStatus as Status;
use fen_cluster::{Config, Node, NodeEnvironment, NodeResourceLimits, backup};
use fen_net::ReleaseVersions;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use test_cluster::{BANK, CLIENT_OPTIONS, TestCluster, customer, pay, post, wait_until};

const CUSTOMERS: u64 = 8;

/// Sends mostly cross-shard payments between customers until stopped, and counts them.
async fn send_payments(client: Client, stop: Arc<AtomicBool>, paid: Arc<AtomicU64>) {
    while !stop.load(Ordering::Relaxed) {
        let number = paid.load(Ordering::Relaxed);
        let (debit, credit) = (customer(number % CUSTOMERS + 1), customer((number + 1) % CUSTOMERS + 1));
        let status = post(&client, pay(u128::from(1_000 + number), debit, credit, 1)).await;
        assert!(matches!(status, Status::Created | Status::Exists), "{status}");
        paid.fetch_add(1, Ordering::Relaxed);
    }
}

async fn assert_verifies(client: &Client) {
    wait_until("timed out waiting for verification to pass", async || {
        let reply = client.verify(&|_loans| {}).await.unwrap();
        let replica_errors = reply.members.iter().flat_map(|member| &member.faults);
        reply.faults.iter().chain(replica_errors).all(|error| {
            assert!(!error.contains("different books"), "{error}");
            false
        })
    })
    .await;
}

/// Checks that the old release rejects this data with an explanation, at startup or after reading its log.
async fn assert_old_release_fails(config: &Config) {
    wait_until("timed out waiting for the old release to reject the data", async || {
        // The previous node may not have released all its resources yet.
        let Ok(environment) = NodeEnvironment::from_host_machine(config) else { return false };
        let reason = match Node::start_in_environment(environment, config.clone()).await {
            Err(error) => error.to_string(),
            Ok(node) => node.wait_until_failed().await.to_string(),
        };
        reason.contains("install the newer release")
    })
    .await;
}

/// Checks that a backup preserves the behaviour version: the old release does not start from it, but the next
/// one does.
async fn assert_restore_preserves_version(test_cluster: &TestCluster) {
    let directory = tempfile::tempdir().unwrap();
    backup::take_backup(&test_cluster.client, &directory.path().join("backup"), false, &|_progress| {})
        .await
        .unwrap();
    let config = Config {
        cluster_id: "feed".to_owned(),
        data_dir: directory.path().join("data"),
        peer_address: "127.0.0.1:0".parse().unwrap(),
        client_address: "127.0.0.1:0".parse().unwrap(),
        ..test_cluster.configs[0].clone()
    };
    let configs = [config.clone()];
    backup::restore(&directory.path().join("backup"), None, &configs, None, &|_progress| {}).unwrap();
    assert_old_release_fails(&config).await;
    let mut started = None;
    wait_until("timed out waiting for the next release to start from the backup", async || {
        let Ok(environment) = NodeEnvironment::from_host_machine(&config) else { return false };
        let environment =
            NodeEnvironment { supported_versions: ReleaseVersions::NEXT_RELEASE, ..environment };
        started = Node::start_in_environment(environment, config.clone()).await.ok();
        started.is_some()
    })
    .await;
    let node = started.unwrap();
    let client = Client::new(&[node.client_address().unwrap().to_string()], CLIENT_OPTIONS).unwrap();
    assert_verifies(&client).await;
    assert_eq!(
        client.status().await.unwrap().behaviour,
        u32::from(ReleaseVersions::NEXT_RELEASE.behaviour_version_max)
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_starts_on_the_newest_behaviour() {
    let test_cluster = TestCluster::bootstrap(4, None).await;
    // The node that bootstrapped the cluster knows the version; the others may learn it slightly later.
    let directories = test_cluster.nodes.iter().flatten().map(|node| node.context().shard_router.directory());
    let oldest = directories
        .filter_map(|directory| directory.shards.iter().map(|shard| shard.behaviour_version).min());
    assert_eq!(oldest.max(), Some(ReleaseVersions::CURRENT.behaviour_version_max));
}

#[tokio::test(flavor = "multi_thread")]
async fn rolling_upgrade_activates_new_behaviour() {
    let limits = NodeResourceLimits { checkpoint_after_log_mb: 1, ..NodeResourceLimits::default() };
    let mut test_cluster = TestCluster::bootstrap_with(2, None, &limits).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    test_cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    for (number, customer) in (1..).zip(&customers) {
        assert_eq!(
            post(&test_cluster.client, pay(number, BANK, *customer, 1_000_000)).await,
            Status::Created
        );
    }
    let (stop, paid) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let payer = tokio::spawn(send_payments(test_cluster.client.clone(), stop.clone(), paid.clone()));
    let next = ReleaseVersions::NEXT_RELEASE.behaviour_version_max;
    for index in 0..3 {
        test_cluster.stop(index).await;
        test_cluster.versions_by_node[index] = ReleaseVersions::NEXT_RELEASE;
        test_cluster.start(index).await;
        let target = paid.load(Ordering::Relaxed) + 20;
        wait_until("timed out waiting for payments to resume", async || {
            paid.load(Ordering::Relaxed) >= target
        })
        .await;
        if index < 2 {
            wait_until("timed out waiting for the error to name the outdated node", async || {
                let rejected = test_cluster.client.upgrade(None).await.unwrap_err().to_string();
                // Node 1 is already upgraded, but is also named while it is slow to respond.
                rejected.contains("node 3 (release") && !rejected.contains("node 1 (")
            })
            .await;
        }
    }
    assert_eq!(
        test_cluster.client.status().await.unwrap().behaviour,
        u32::from(ReleaseVersions::CURRENT.behaviour_version_max)
    );
    let unknown = test_cluster.client.upgrade(Some(next + 1)).await.unwrap_err().to_string();
    assert!(unknown.contains("not supported by all nodes"), "{unknown}");
    wait_until("timed out waiting for all nodes to support the version", async || {
        test_cluster.client.upgrade(None).await.is_ok()
    })
    .await;
    wait_until("timed out waiting for the shards to activate the version", async || {
        test_cluster.client.pending_cluster_changes().await.is_ok_and(|plan| plan.is_empty())
    })
    .await;
    let target = paid.load(Ordering::Relaxed) + 20;
    wait_until("timed out waiting for payments to resume", async || paid.load(Ordering::Relaxed) >= target)
        .await;
    stop.store(true, Ordering::Relaxed);
    payer.await.unwrap();

    // All replicas switch behaviour at the same log entry, so they have the same digest, which includes the
    // version. This also holds for a shard created from a copy and for a cluster restored from a backup.
    assert_verifies(&test_cluster.client).await;
    assert_eq!(test_cluster.client.status().await.unwrap().behaviour, u32::from(next));
    test_cluster.client.add_shard(3, vec![2, 3, 1], 0).await.unwrap();
    wait_until("timed out waiting for the new shard", async || {
        test_cluster.client.pending_cluster_changes().await.is_ok_and(|plan| plan.is_empty())
    })
    .await;
    assert_verifies(&test_cluster.client).await;
    assert_restore_preserves_version(&test_cluster).await;

    // Downgrade: the old release stops with an explanation, at startup or when it learns of the version.
    test_cluster.stop(0).await;
    assert_old_release_fails(&test_cluster.configs[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_nodes_accept_terms_of_the_active_behaviour() {
    let mut test_cluster = TestCluster::bootstrap(1, None).await;
    test_cluster.open_accounts(&[BANK, customer(1)]).await;
    let execute_status = async |client: &Client, json: &str| {
        let reply: serde_json::Value = serde_json::from_str(&client.execute(json).await.unwrap()).unwrap();
        reply["results"][0]["status"].as_str().unwrap_or_else(|| panic!("{json}: {reply}")).to_owned()
    };
    let product = r#"{"op":"put_product","id":"7","ledger":156,"annual_rate":"12","periods":5,"period":{"unit":"month","every":1}}"#;
    assert_eq!(execute_status(&test_cluster.client, product).await, "created");
    for index in 0..3 {
        test_cluster.stop(index).await;
    }
    for index in 0..3 {
        test_cluster.start(index).await;
    }
    // Send the request before the nodes have received the cluster directory again.
    let loan = format!(
        r#"{{"op":"disburse","id":"8","loan_id":"9","product_id":"7","account_id":"{}","amount":"5000","effective_on":"2026-01-05",
        "day_count":"30e/360"}}"#,
        customer(1)
    );
    assert_eq!(execute_status(&test_cluster.client, &loan).await, "created");
}
