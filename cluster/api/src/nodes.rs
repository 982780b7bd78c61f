//! A client's connections to the nodes that it knows, and the choice of the node to try next.

use crate::error::ClientError;
use crate::security::ClientSecurity;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

/// Timeout for connecting to a node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Ping interval for a node with calls in flight. A node that misses the ping timeout is abandoned, which
/// distinguishes a stalled node from a busy one.
const PING_INTERVAL: Duration = Duration::from_secs(1);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// After this client fails to reach a node, how long it ignores responses that name that node as the leader.
const LEADER_HINT_IGNORE_PERIOD: Duration = Duration::from_secs(30);
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// The nodes that a client can send requests to.
pub(crate) struct NodePool {
    addresses: Vec<String>,
    channels: Vec<Channel>,
    preferred_node_index: usize,
    /// The nodes that have responded since they last failed.
    responsive_nodes: BTreeSet<usize>,
    /// The nodes whose last response announced support for merged batches, each with the shard count that it announced.
    nodes_accepting_merged: BTreeMap<usize, u32>,
    /// When each node was last found unreachable.
    last_unreachable_at: BTreeMap<usize, Instant>,
}

impl NodePool {
    /// Creates a pool of the nodes at these addresses. Each connection is opened on first use.
    pub(crate) fn from_addresses(
        addresses: &[String],
        security: Option<&ClientSecurity>,
        has_token: bool,
    ) -> Result<Self, ClientError> {
        let channels = addresses
            .iter()
            .map(|address| create_channel(address, security, has_token))
            .collect::<Result<_, _>>()?;
        Ok(Self::new(addresses.to_vec(), channels))
    }

    /// Creates a pool of one node from an existing connection.
    pub(crate) fn from_channel(channel: Channel) -> Self {
        Self::new(vec!["this node".to_owned()], vec![channel])
    }

    fn new(addresses: Vec<String>, channels: Vec<Channel>) -> Self {
        Self {
            addresses,
            channels,
            preferred_node_index: 0,
            responsive_nodes: BTreeSet::new(),
            nodes_accepting_merged: BTreeMap::new(),
            last_unreachable_at: BTreeMap::new(),
        }
    }

    pub(crate) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    pub(crate) fn preferred_address(&self) -> Option<String> {
        self.addresses.get(self.preferred_node_index).cloned()
    }

    pub(crate) fn preferred_channel(&self) -> (usize, Channel) {
        self.channel(self.preferred_node_index)
    }

    /// Returns a node's index, modulo the number of nodes, and its connection.
    pub(crate) fn channel(&self, index: usize) -> (usize, Channel) {
        let index = index % self.channels.len();
        (index, self.channels[index].clone())
    }

    pub(crate) fn prefer(&mut self, index: usize) {
        self.preferred_node_index = index;
    }

    pub(crate) fn next_node_channel(&self, index: usize) -> Channel {
        self.channel(index + 1).1
    }

    /// Returns whether a node is known to be responsive. The only node of a pool is always assumed to be responsive.
    pub(crate) fn is_responsive(&self, index: usize) -> bool {
        self.channels.len() < 2 || self.responsive_nodes.contains(&index)
    }

    /// Returns the nodes to probe before a request is sent to the node at `index`, beginning with that node. The others
    /// are included only if no node is known to be responsive, so that a leader is not abandoned for a closer follower.
    pub(crate) fn probe_candidates(&self, index: usize) -> Vec<(usize, Channel)> {
        let count = if self.responsive_nodes.is_empty() { self.channels.len() } else { 1 };
        (index..index + count).map(|index| self.channel(index)).collect()
    }

    pub(crate) fn mark_responsive(&mut self, index: usize) {
        self.responsive_nodes.insert(index);
    }

    /// Returns the shard count that a node announced, or `None` if the node has not announced support for merged
    /// batches.
    pub(crate) fn announced_shard_count(&self, index: usize) -> Option<u32> {
        self.nodes_accepting_merged.get(&index).copied()
    }

    /// Records a node's successful response: the node is reachable, and accepts merged batches if it sent a shard
    /// count.
    pub(crate) fn record_response(&mut self, index: usize, announced_shard_count: Option<u32>) {
        self.last_unreachable_at.remove(&index);
        if let Some(shards) = announced_shard_count {
            self.nodes_accepting_merged.insert(index, shards);
        } else {
            self.nodes_accepting_merged.remove(&index);
        }
    }

    /// Records a timeout or a connection error. Batches are not merged for the node until it responds again.
    pub(crate) fn mark_unreachable(&mut self, index: usize) {
        self.nodes_accepting_merged.remove(&index);
        self.last_unreachable_at.insert(index, Instant::now());
    }

    /// Marks a node as failed and makes the next node the preferred one, unless another call has already switched
    /// nodes.
    pub(crate) fn mark_failed_and_prefer_next(&mut self, index: usize) {
        self.responsive_nodes.remove(&index);
        if self.preferred_node_index == index {
            self.preferred_node_index = (index + 1) % self.channels.len();
        }
    }

    pub(crate) fn prefer_leader(&mut self, leader: &str, security: Option<&ClientSecurity>, has_token: bool) {
        if let Some(index) = self.addresses.iter().position(|address| address == leader) {
            if self
                .last_unreachable_at
                .get(&index)
                .is_none_or(|since| since.elapsed() >= LEADER_HINT_IGNORE_PERIOD)
            {
                self.preferred_node_index = index;
            }
        } else if let Ok(channel) = create_channel(leader, security, has_token) {
            self.addresses.push(leader.to_owned());
            self.channels.push(channel);
            self.preferred_node_index = self.channels.len() - 1;
        }
    }
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn create_channel(
    address: &str,
    security: Option<&ClientSecurity>,
    has_token: bool,
) -> Result<Channel, ClientError> {
    let setup_error = |error: &dyn std::fmt::Display| ClientError::Setup(format!("{address}: {error}"));
    let scheme = if security.is_some() { "https" } else { "http" };
    let mut endpoint =
        Endpoint::from_shared(format!("{scheme}://{address}")).map_err(|error| setup_error(&error))?;
    if let Some(security) = security {
        let mut tls = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(&security.authority))
            .domain_name(&security.server_name);
        // A client that uses a token needs no certificate.
        if !security.certificate.is_empty() {
            tls = tls.identity(Identity::from_pem(&security.certificate, &security.key));
        }
        endpoint = endpoint.tls_config(tls).map_err(|error| setup_error(&error))?;
    } else if has_token && !endpoint.uri().host().is_some_and(is_loopback) {
        return Err(setup_error(&"a token needs TLS, except on loopback: specify the certificates"));
    }
    Ok(endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .tcp_nodelay(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .connect_lazy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn all_nodes_are_probed_only_while_none_is_responsive() {
        let addresses = [1, 2, 3].map(|port| format!("127.0.0.1:{port}"));
        let mut nodes = NodePool::from_addresses(&addresses, None, false).unwrap();
        let candidates = |nodes: &NodePool| -> Vec<usize> {
            nodes.probe_candidates(1).into_iter().map(|(index, _)| index).collect()
        };
        assert_eq!(candidates(&nodes), [1, 2, 0]);
        nodes.mark_responsive(0);
        assert_eq!(candidates(&nodes), [1]);
    }

    #[tokio::test]
    async fn hints_to_an_unreachable_leader_are_ignored_until_it_responds() {
        // Channels connect lazily, so nothing is sent to these addresses.
        let mut nodes = NodePool::from_addresses(&["127.0.0.1:1".to_owned()], None, false).unwrap();
        nodes.prefer_leader("127.0.0.1:2", None, false);
        assert_eq!(nodes.preferred_channel().0, 1);
        nodes.mark_unreachable(1);
        nodes.mark_failed_and_prefer_next(1);
        nodes.prefer_leader("127.0.0.1:2", None, false);
        assert_eq!(nodes.preferred_channel().0, 0);
        nodes.record_response(1, None);
        nodes.prefer_leader("127.0.0.1:2", None, false);
        assert_eq!(nodes.preferred_channel().0, 1);
    }

    #[tokio::test]
    async fn token_without_tls_stays_on_loopback() {
        // Channels connect lazily, so nothing is sent to these addresses.
        let pool =
            |address: &str, has_token| NodePool::from_addresses(&[address.to_owned()], None, has_token);
        let mut nodes = pool("127.0.0.1:1", true).unwrap();
        for address in ["node.invalid:1", "192.0.2.1:1", "127.0.0.1.invalid:1", "localhost:1@node.invalid:1"]
        {
            assert!(pool(address, true).is_err_and(|error| error.to_string().contains("a token needs TLS")));
            assert!(pool(address, false).is_ok());
            nodes.prefer_leader(address, None, true);
        }
        nodes.prefer_leader("localhost:2", None, true);
        nodes.prefer_leader("[::1]:3", None, true);
        assert_eq!(nodes.addresses(), ["127.0.0.1:1", "localhost:2", "[::1]:3"]);
    }
}
