//! Transfers Raft leadership away from a node before the node is stopped. Used by `fen cluster drain` and the console.

use crate::client::call;
use crate::cluster_status::group_display_name;
use crate::services::new_cluster_client;
use crate::{Client, ClientError, wire};
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a Raft group to change its leader.
const LEADER_CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between status requests while waiting for a leader change.
const LEADER_CHANGE_POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Client {
    /// Transfers leadership away from a node, for every Raft group that the node leads according to `node_status`.
    /// Returns the numbers of those groups.
    ///
    /// # Errors
    /// Returns an error if a call fails or no other replica can lead a group.
    pub async fn drain_leadership(&self, node_status: &wire::StatusReply) -> Result<Vec<u32>, ClientError> {
        let mut groups = Vec::new();
        for group in node_status.groups.iter().filter(|group| group.leader == node_status.node) {
            self.transfer_leadership_and_wait(group, node_status.node).await?;
            groups.push(group.group);
        }
        Ok(groups)
    }

    /// Restarts a node. The request must be sent to that node.
    pub async fn restart(&self, node: u64) -> Result<(), ClientError> {
        call!(self.call_with_retry, new_cluster_client.restart(wire::RestartRequest { node })).await.map(drop)
    }

    /// Starts to transfer a Raft group's leadership to the responsive voter with the least lag, and returns that voter.
    async fn start_leadership_transfer(
        &self,
        group: &wire::RaftGroupStatus,
        node: u64,
    ) -> Result<u64, ClientError> {
        let mut candidates = group.lags.clone();
        candidates.retain(|lag| group.voters.contains(&lag.node) && !lag.is_unheard);
        candidates.sort_by_key(|lag| (lag.is_silent, lag.entries));
        let name = group_display_name(group.group);
        let mut result = Err(ClientError::invalid_request(format!(
            "{name}: no other replica can become leader, so it will be unavailable once node {node} stops"
        )));
        // In an idle group, a replica that has just failed has no lag either. The cluster rejects it as a target.
        for candidate in candidates {
            result = self.transfer_leader(group.group, candidate.node).await.map(|()| candidate.node);
            if !matches!(result, Err(ClientError::Refused(_))) {
                break;
            }
        }
        result
    }

    /// Transfers a Raft group's leadership to another voter, and waits for the leader to change.
    async fn transfer_leadership_and_wait(
        &self,
        group: &wire::RaftGroupStatus,
        node: u64,
    ) -> Result<(), ClientError> {
        let group_id = group.group;
        let to = self.start_leadership_transfer(group, node).await?;
        let deadline = Instant::now() + LEADER_CHANGE_TIMEOUT;
        loop {
            let groups = self.status().await?.groups;
            let leader = groups.iter().find(|group| group.group == group_id).map_or(to, |group| group.leader);
            if leader != 0 && leader != node {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(ClientError::invalid_request(format!(
                    "{} has not changed its leader: retry the command",
                    group_display_name(group_id)
                )));
            }
            tokio::time::sleep(LEADER_CHANGE_POLL_INTERVAL).await;
        }
    }
}
