//! Tests nodes that restart on an older copy of their own disk, such as a machine image.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::test_cluster::{BANK, TestCluster, customer, pay, post};
use fen_book::CreateTransferStatus;
use fen_cluster::NodeResourceLimits;
use fen_store::disk::MemoryDisk;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_mins(2);

/// The image lacks a payment that the node acknowledged. One peer that saw the acknowledgement is enough to
/// detect this; the other peer is down.
#[tokio::test(flavor = "multi_thread")]
async fn node_on_stale_disk_image_is_rejected_by_its_peer() {
    let disks = (0..3).map(|_| Arc::new(MemoryDisk::new())).collect();
    let mut cluster = TestCluster::bootstrap_on(disks, 1, None, &NodeResourceLimits::default()).await;
    let anna = customer(1);
    cluster.open_accounts(&[BANK, anna]).await;
    let leader = cluster.leader_of(1).unwrap();
    let (stale, offline) = ((leader + 1) % 3, (leader + 2) % 3);
    // Take the image while the node runs, like a virtual machine snapshot.
    let image = Arc::new(cluster.disks[stale].durable_copy());
    cluster.stop(offline).await;
    assert_eq!(post(&cluster.client, pay(1, BANK, anna, 100)).await, CreateTransferStatus::Created);
    let newest = cluster.disks[stale].clone();
    cluster.stop(stale).await;
    cluster.disks[stale] = image;
    let (message, node) = (cluster.startup_error(stale).await, cluster.configs[stale].node_id);
    assert!(message.starts_with(&format!("node {node} runs on an older copy of its disk")), "{message}");
    assert!(message.contains(&format!("fen cluster replace-node --lost {node}")), "{message}");
    let rejected = cluster.nodes[leader].as_ref().unwrap().context().shard_router.rejected_peers();
    assert!(
        rejected.iter().any(|(rejected, ..)| *rejected == node),
        "the peer should report the node as rejected: {rejected:?}"
    );

    // The node is accepted again on its latest disk.
    cluster.disks[stale] = newest;
    cluster.start(stale).await;
    assert_eq!(tokio::time::timeout(TIMEOUT, cluster.balance(anna)).await.unwrap(), 100);
    // The peer reports the rejection until it has checked the identity of the restarted node.
    let rejection_cleared = async {
        while !cluster.nodes[leader].as_ref().unwrap().context().shard_router.rejected_peers().is_empty() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, rejection_cleared).await.expect("no node is rejected any longer");
}
