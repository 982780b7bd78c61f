//! Before members are changed: each node that is to have a part in it has to answer, as the node that is meant.
//!
//! A connection is made only between nodes of one cluster, under the id that is called and, with certificates, under the name of that
//! id (`fen_net`'s hello). So one answer says that the node runs, that it is that one, and that it can be reached from here.

use crate::directory::LEAVING_SINCE;
use crate::error::ServeError;
use crate::node::NodeContext;
use fen_api::wire;
use fen_net::NodeId;
use std::time::Duration;
use tokio::time::Instant;

/// How long a node may take to answer: it may have been started just now.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Between two attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

impl NodeContext {
    /// Refuses a change that gives something to a node which does not answer, or whose binary is too old.
    pub(crate) async fn check_reachable(&self, node: &wire::Node, deadline: Instant) -> Result<(), ServeError> {
        let until = deadline.min(Instant::now() + RESPONSE_TIMEOUT);
        let (id, address) = (NodeId(node.id), &node.peer_address);
        let release_info = loop {
            match self.router.release_at(id, address).await {
                Ok(release_info) => break release_info,
                Err(_error) if Instant::now() + RETRY_DELAY < until => tokio::time::sleep(RETRY_DELAY).await,
                Err(error) => return Err(ServeError::Rejected(self.unreachable_message(id, address, &error))),
            }
        };
        let active = u32::from(self.router.directory().behaviour);
        if release_info.behaviour < active {
            return Err(ServeError::Rejected(format!(
                "node {}: release {} knows version {} at most, the cluster behaves as {active}: install the newer release",
                node.id, release_info.release, release_info.behaviour
            )));
        }
        Ok(())
    }

    /// The same for a node that the directory knows.
    pub(crate) async fn check_member_reachable(&self, node: u64, deadline: Instant) -> Result<(), ServeError> {
        let directory = self.router.directory();
        // The directory itself says that there is no such node.
        let Some(entry) = directory.node(NodeId(node)) else { return Ok(()) };
        let (peer_address, client_address) = (entry.peer_address.clone(), entry.client_address.clone());
        self.check_reachable(&wire::Node { id: node, peer_address, client_address }, deadline).await
    }

    /// Whether the directory takes changes that came with a later version than the first.
    pub(crate) fn check_supports_leaving(&self) -> Result<(), ServeError> {
        let active = self.router.directory().behaviour;
        if active >= LEAVING_SINCE {
            return Ok(());
        }
        Err(ServeError::Rejected(format!(
            "this needs version {LEAVING_SINCE} in force, and {active} is: install the newer release on all nodes, then fen \
             cluster upgrade"
        )))
    }

    /// Refuses to write down a node's new addresses while it still answers at the old one, as a copy of it would.
    pub(crate) async fn check_moved(&self, node: &wire::Node, deadline: Instant) -> Result<(), ServeError> {
        self.check_reachable(node, deadline).await?;
        let directory = self.router.directory();
        let id = NodeId(node.id);
        let Some(known) = directory.node(id) else { return Ok(()) };
        if known.peer_address != node.peer_address
            && let Ok(at_old) = self.router.release_at(id, &known.peer_address).await
            && let Ok(at_new) = self.router.release_at(id, &node.peer_address).await
            && at_old.start != at_new.start
        {
            return Err(ServeError::Rejected(format!(
                "{id} runs twice: it answers at {} and at {}. Stop the one that is a copy, then ask again",
                known.peer_address, node.peer_address
            )));
        }
        Ok(())
    }

    fn unreachable_message(&self, node: NodeId, address: &str, error: &ServeError) -> String {
        let reason = self.router.last_error(node).unwrap_or_else(|| error.to_string());
        format!(
            "{node} does not answer at {address}: {reason}. Nothing was changed: start it with its configuration (fen start --config \
             FILE), see that cluster id, node id, address and certificate in it are right, and ask again"
        )
    }
}
