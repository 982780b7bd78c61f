//! The nodes known to a client: its connections to them and the choice of which to try next.

use crate::error::ClientError;
use crate::security::ClientSecurity;
use std::collections::BTreeSet;
use std::time::Duration;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

/// Timeout for connecting to a node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Ping interval for a node with calls in flight. A node that misses the ping timeout is abandoned, which
/// distinguishes a stalled node from a busy one.
const PING_INTERVAL: Duration = Duration::from_secs(1);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// The nodes that a client can send requests to.
pub(crate) struct Nodes {
    addresses: Vec<String>,
    channels: Vec<Channel>,
    preferred: usize,
    /// The nodes that have responded since they last failed.
    responsive: BTreeSet<usize>,
}

impl Nodes {
    /// Creates the set for these addresses. Each connection is opened on first use.
    pub(crate) fn from_addresses(
        addresses: &[String],
        security: Option<&ClientSecurity>,
    ) -> Result<Self, ClientError> {
        let channels =
            addresses.iter().map(|address| channel(address, security)).collect::<Result<_, _>>()?;
        Ok(Self { addresses: addresses.to_vec(), channels, preferred: 0, responsive: BTreeSet::new() })
    }

    /// Creates a set of one node from an existing connection.
    pub(crate) fn from_channel(channel: Channel) -> Self {
        let (addresses, channels) = (vec!["this node".to_owned()], vec![channel]);
        Self { addresses, channels, preferred: 0, responsive: BTreeSet::new() }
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

    pub(crate) fn channel_after(&self, index: usize) -> Channel {
        self.channels[(index + 1) % self.channels.len()].clone()
    }

    /// Returns whether a node is known to be responsive. If it is the only node, it is assumed to be.
    pub(crate) fn is_responsive(&self, index: usize) -> bool {
        self.channels.len() < 2 || self.responsive.contains(&index)
    }

    pub(crate) fn mark_responsive(&mut self, index: usize) {
        self.responsive.insert(index);
    }

    /// Marks a node as failed and moves on to the next one, unless another call already has.
    pub(crate) fn mark_failed(&mut self, index: usize) {
        self.responsive.remove(&index);
        if self.preferred == index {
            self.preferred = (index + 1) % self.channels.len();
        }
    }

    pub(crate) fn prefer(&mut self, leader: &str, security: Option<&ClientSecurity>) {
        if let Some(index) = self.addresses.iter().position(|address| address == leader) {
            self.preferred = index;
        } else if let Ok(channel) = channel(leader, security) {
            self.addresses.push(leader.to_owned());
            self.channels.push(channel);
            self.preferred = self.channels.len() - 1;
        }
    }
}

fn channel(address: &str, security: Option<&ClientSecurity>) -> Result<Channel, ClientError> {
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
