//! The cluster client: starts from a few known nodes, finds the leader, and retries until it gets a response.
//!
//! Ids make the retry of an event idempotent: an event that was posted by the first attempt
//! returns `exists` on the second, with the original timestamp. A caller of [`Client::create_transfers`]
//! should therefore treat `exists` as success.
//!
//! A change to customer records through [`ClusterConnection`](crate::ClusterConnection) obtains an id from a node. Settings such as limits and
//! holds have no id. Each of their attempts can take effect, even after the call has returned; see `docs/concepts/consistency.md`.

mod admin;
mod ledger_calls;
mod retry;

pub(crate) use ledger_calls::{decode_found_accounts, decode_found_transfers, require_one_result_per_event};
pub(crate) use retry::is_retryable;

use crate::batching::Batcher;
use crate::error::ClientError;
use crate::liveness::FirstContactTimeout;
use crate::nodes::NodePool;
use crate::security::ClientSecurity;
use crate::token::Token;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tonic::codegen::http::HeaderValue;
use tonic::transport::Channel;

/// Calls a service method, retrying until a node responds.
macro_rules! call {
    ($client:ident.$ask:ident, $service:ident.$method:ident($message:expr)) => {
        $client.$ask(|channel| {
            let message = Clone::clone(&$message);
            async move { $service(channel).$method(message).await }
        })
    };
}
pub(crate) use call;

/// A boxed response future.
pub type ClientFuture<'a, T> = BoxFuture<'a, Result<T, ClientError>>;

/// The client's timeouts and credentials.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// Overall timeout: a call fails after this long without a response.
    #[doc(alias = "timeout")]
    pub patience: Duration,
    /// Timeout per attempt, after which the client tries another node even if the current node still responds to pings.
    /// It exceeds the node's own timeout, because a duplicate request duplicates the work. Doubled on each retry.
    pub attempt: Duration,
    /// TLS settings. Without them the connection is plaintext, which nodes accept on loopback only.
    pub security: Option<ClientSecurity>,
}

impl ClientOptions {
    /// Creates options from the timeout of a call, the timeout of each of its attempts, and the TLS settings.
    pub const fn new(timeout: Duration, attempt_timeout: Duration, security: Option<ClientSecurity>) -> Self {
        Self { patience: timeout, attempt: attempt_timeout, security }
    }

    /// Sets the overall timeout of a call, [`patience`](Self::patience).
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { patience: timeout, ..self }
    }

    /// Sets the timeout of each attempt, [`attempt`](Self::attempt).
    #[must_use]
    pub fn with_attempt_timeout(self, timeout: Duration) -> Self {
        Self { attempt: timeout, ..self }
    }
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self { patience: Duration::from_secs(30), attempt: Duration::from_secs(12), security: None }
    }
}

/// A cluster client. It starts from a few known nodes, finds the leader, and retries until it gets a
/// response. The retry of an event is safe, because one that already succeeded returns `exists`. Cheap to clone;
/// all clones share the connections.
#[derive(Clone)]
pub struct Client {
    shared: Arc<SharedClientState>,
}

struct SharedClientState {
    options: ClientOptions,
    token: Option<Token>,
    approval_reason: Option<HeaderValue>,
    uses_snapshot_reads: bool,
    /// Whether the client switches to the leader that a node's response names. If not, the client stays on the single
    /// connection that it was given.
    follows_leader_hints: bool,
    nodes: Mutex<NodePool>,
    batcher: Batcher,
    first_contact_timeout: FirstContactTimeout,
    /// Timeout for retrying a call while its shard is unavailable.
    unavailable_shard_timeout: Option<Duration>,
    on_stale_response: Option<fn(Duration)>,
}

impl Client {
    /// Creates a client for these nodes (each as host and port). Connects on first use.
    pub fn new(addresses: &[String], options: ClientOptions) -> Result<Self, ClientError> {
        Self::with_token(None, addresses, options)
    }

    /// Creates a client that sends a bearer token with each call. A client certificate is then optional. Without
    /// TLS, it rejects addresses other than loopback, and ignores leader hints to them.
    pub fn with_token(
        token: Option<Token>,
        addresses: &[String],
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        if addresses.is_empty() {
            return Err(ClientError::Setup("no node address specified".to_owned()));
        }
        let nodes = NodePool::from_addresses(addresses, options.security.as_ref(), token.is_some())?;
        Ok(Self::from_parts(nodes, options, token, true))
    }

    /// Creates a client over an existing connection to one node, which forwards each request to the responsible leader.
    pub fn from_channel(channel: Channel, options: ClientOptions) -> Self {
        Self::from_parts(NodePool::from_channel(channel), options, None, false)
    }

    fn from_parts(
        nodes: NodePool,
        options: ClientOptions,
        token: Option<Token>,
        follows_leader_hints: bool,
    ) -> Self {
        let shared = SharedClientState {
            options,
            token,
            approval_reason: None,
            uses_snapshot_reads: false,
            follows_leader_hints,
            nodes: Mutex::new(nodes),
            batcher: Batcher::default(),
            first_contact_timeout: FirstContactTimeout::default(),
            unavailable_shard_timeout: None,
            on_stale_response: None,
        };
        Self { shared: Arc::new(shared) }
    }

    /// Attaches a reason to every call, for the approver if maker-checker approval is required. Must be
    /// called before the client is cloned.
    ///
    /// # Errors
    /// Returns an error if the text contains a line break or another control character.
    pub fn with_approval_reason(mut self, reason: &str) -> Result<Self, ClientError> {
        let reason = HeaderValue::from_bytes(reason.as_bytes())
            .map_err(|_| ClientError::Setup("the reason must be a single line of text".to_owned()))?;
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.approval_reason = Some(reason);
        }
        Ok(self)
    }

    /// Makes reads of accounts and totals fail where they cannot show one point in time across shards: on a standby site,
    /// on a fenced site and with full disks. Must be called before the client is cloned.
    #[must_use]
    pub fn with_snapshot_reads(mut self) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.uses_snapshot_reads = true;
        }
        self
    }

    /// Sets a shorter timeout that applies while no node has ever responded to this client. Once a node has responded,
    /// the full timeout applies. Must be called before the client is cloned.
    #[must_use]
    pub fn with_first_contact_timeout(mut self, timeout: Duration) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.first_contact_timeout = FirstContactTimeout::with_timeout(timeout);
        }
        self
    }

    /// Sets a shorter timeout that applies when a node reports an unavailable shard. The attempt in progress is
    /// completed, and a slow query keeps the full timeout. Must be called before the client is cloned.
    #[must_use]
    pub fn with_unavailable_shard_timeout(mut self, timeout: Duration) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.unavailable_shard_timeout = Some(timeout);
        }
        self
    }

    /// Sets a callback that receives the maximum age of a stale response, such as one from a standby site.
    /// Must be called before the client is cloned.
    #[must_use]
    pub fn with_stale_callback(mut self, on_stale_response: fn(Duration)) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.on_stale_response = Some(on_stale_response);
        }
        self
    }
}
