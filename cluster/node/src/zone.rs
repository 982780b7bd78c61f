//! Records the zone from this node's configuration in the cluster directory, where the balancer reads it.

use crate::directory::{BalancerChange, Directory, DirectoryChange};
use crate::router::ShardRouter;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for one attempt.
const ZONE_CHANGE_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum interval between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs until the node stops. A node without a zone proposes nothing, unless it used to have one.
pub async fn report_node_zone(router: ShardRouter, zone: Option<String>) {
    let node = router.node().0;
    let is_outdated = |directory: &Directory| {
        directory.nodes.contains_key(&node)
            && !directory.departing_nodes.contains(&node)
            && directory.zone_of(node) != zone.as_deref()
    };
    let mut changes = router.subscribe_to_directory();
    while changes.wait_for(|directory| is_outdated(directory)).await.is_ok() {
        let change = DirectoryChange::Balancer(BalancerChange::Zone { node, zone: zone.clone() });
        if let Err(error) =
            router.submit_directory_change(&change, Instant::now() + ZONE_CHANGE_TIMEOUT).await
        {
            tracing::debug!(fault = %error, "cannot record this node's zone yet");
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
