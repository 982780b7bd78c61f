//! The nodes that a client knows: its connections to them, and which one it asks next.

use crate::fault::ClientFault;
use crate::security::ClientSecurity;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

/// A node that cannot be reached within this is given up.
const CONNECT_PATIENCE: Duration = Duration::from_secs(1);
/// A node with calls under way is pinged so often, and given up when it does not answer that in time: one that has
/// stopped is told from one that has much to do.
const PING_EVERY: Duration = Duration::from_secs(1);
const PONG_PATIENCE: Duration = Duration::from_secs(2);
/// How long leader hints are ignored that name a node which this client could not reach.
const HINT_PAUSE: Duration = Duration::from_secs(30);
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// Whom to ask.
pub(crate) struct Nodes {
    addresses: Vec<String>,
    channels: Vec<Channel>,
    preferred: usize,
    /// Those that have said something since they were given up last.
    known: BTreeSet<usize>,
    /// The nodes whose last response announced that they accept merged batches, with the number of shards that it gave.
    accepting_merged: BTreeMap<usize, u32>,
    /// When each node was last found unreachable.
    unreachable: BTreeMap<usize, Instant>,
}

impl Nodes {
    /// These nodes; each is connected to when it is first asked.
    pub(crate) fn at(addresses: &[String], security: Option<&ClientSecurity>) -> Result<Self, ClientFault> {
        let channels =
            addresses.iter().map(|address| channel(address, security)).collect::<Result<_, _>>()?;
        Ok(Self::new(addresses.to_vec(), channels))
    }

    /// One node, over a connection that is there already.
    pub(crate) fn over(channel: Channel) -> Self {
        Self::new(vec!["this node".to_owned()], vec![channel])
    }

    fn new(addresses: Vec<String>, channels: Vec<Channel>) -> Self {
        let (known, accepting_merged, unreachable) = Default::default();
        Self { addresses, channels, preferred: 0, known, accepting_merged, unreachable }
    }

    pub(crate) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    pub(crate) fn preferred_address(&self) -> Option<String> {
        self.addresses.get(self.preferred).cloned()
    }

    pub(crate) fn choose(&mut self) -> (usize, Channel) {
        (self.preferred, self.channels[self.preferred].clone())
    }

    pub(crate) fn next_to(&self, index: usize) -> Channel {
        self.channels[(index + 1) % self.channels.len()].clone()
    }

    /// Whether a node is there as far as anybody knows; where no other one could be asked, it is taken for granted.
    pub(crate) fn is_known(&self, index: usize) -> bool {
        self.channels.len() < 2 || self.known.contains(&index)
    }

    pub(crate) fn note_known(&mut self, index: usize) {
        self.known.insert(index);
    }

    /// `None` unless the node accepts merged batches.
    pub(crate) fn announced_shards(&self, index: usize) -> Option<u32> {
        self.accepting_merged.get(&index).copied()
    }

    /// Records a successful response.
    pub(crate) fn note_response(&mut self, index: usize, announced_shards: Option<u32>) {
        self.unreachable.remove(&index);
        if let Some(shards) = announced_shards {
            self.accepting_merged.insert(index, shards);
        } else {
            self.accepting_merged.remove(&index);
        }
    }

    /// Records a timeout or a connection error. The node may come back as another release.
    pub(crate) fn note_unreachable(&mut self, index: usize) {
        self.accepting_merged.remove(&index);
        self.unreachable.insert(index, Instant::now());
    }

    /// The next one's turn, unless somebody else has already moved on.
    pub(crate) fn give_up(&mut self, index: usize) {
        self.known.remove(&index);
        if self.preferred == index {
            self.preferred = (index + 1) % self.channels.len();
        }
    }

    pub(crate) fn prefer(&mut self, leader: &str, security: Option<&ClientSecurity>) {
        if let Some(index) = self.addresses.iter().position(|address| address == leader) {
            if self.unreachable.get(&index).is_none_or(|since| since.elapsed() >= HINT_PAUSE) {
                self.preferred = index;
            }
        } else if let Ok(channel) = channel(leader, security) {
            self.addresses.push(leader.to_owned());
            self.channels.push(channel);
            self.preferred = self.channels.len() - 1;
        }
    }
}

fn channel(address: &str, security: Option<&ClientSecurity>) -> Result<Channel, ClientFault> {
    let setup = |error: &dyn std::fmt::Display| ClientFault::Setup(format!("{address}: {error}"));
    let scheme = if security.is_some() { "https" } else { "http" };
    let mut endpoint =
        Endpoint::from_shared(format!("{scheme}://{address}")).map_err(|error| setup(&error))?;
    if let Some(security) = security {
        let mut tls = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(&security.authority))
            .domain_name(&security.server_name);
        // Who shows a token may do without.
        if !security.certificate.is_empty() {
            tls = tls.identity(Identity::from_pem(&security.certificate, &security.key));
        }
        endpoint = endpoint.tls_config(tls).map_err(|error| setup(&error))?;
    }
    Ok(endpoint
        .connect_timeout(CONNECT_PATIENCE)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PONG_PATIENCE)
        .tcp_nodelay(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .connect_lazy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn hints_to_an_unreachable_leader_are_ignored_until_it_responds() {
        // Channels connect lazily, so nothing is sent to these addresses.
        let mut nodes = Nodes::at(&["127.0.0.1:1".to_owned()], None).unwrap();
        nodes.prefer("127.0.0.1:2", None);
        assert_eq!(nodes.choose().0, 1);
        nodes.note_unreachable(1);
        nodes.give_up(1);
        nodes.prefer("127.0.0.1:2", None);
        assert_eq!(nodes.choose().0, 0);
        nodes.note_response(1, None);
        nodes.prefer("127.0.0.1:2", None);
        assert_eq!(nodes.choose().0, 1);
    }
}
