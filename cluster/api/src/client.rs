//! The cluster client: starts from a few known nodes, finds the leader, and retries until it gets a response.
//!
//! Retries are safe because ids make every command idempotent: an event that was posted by the first attempt
//! returns `exists` on the second, with the original timestamp. A caller of [`Client::create_transfers`]
//! should therefore treat `exists` as success.

use crate::batching::{self, BatchSender, Batcher, MergedAttempt, Submitted};
use crate::error::{ClientError, ErrorCode, code_of};
use crate::liveness::{FirstContact, PROBE_TIMEOUT, PROBE_TIMEOUT_MAX, detect_hang, message, responds};
use crate::nodes::Nodes;
use crate::records::{self, PackedResult};
use crate::retried_chains;
use crate::security::ClientSecurity;
use crate::services::{cluster, ledger};
use crate::tls_diagnosis::{detect_tls_required, diagnose_tls};
use crate::token::{AuthChannel, Token};
use crate::{
    ACCEPTS_MERGED_KEY, AGE_KEY, LEADER_KEY, MERGED_KEY, MESSAGE_BYTES_MAX, RETRIED_KEY, RETRY_KEY, wire,
};
use bytes::Bytes;
use fen_book::{
    Account, AccountFilter, AccountId, BalanceLine, BusinessDate, CreateAccountStatus, CreateTransferStatus,
    OpenPending, Outcome, Transfer, TransferId,
};
use futures_util::future::{BoxFuture, join_all};
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::codegen::http::HeaderValue;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

/// Attempt timeout for calls that total or copy an entire ledger. A node itself times out after one minute.
const LONG_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(65);
const LONG_TIMEOUT: Duration = Duration::from_mins(3);
/// Timeout for verification. Replicas read their entire history, which takes a few minutes for a few hundred
/// million transfers, regardless of retries.
const VERIFY_TIMEOUT: Duration = Duration::from_hours(2);
/// The timeout of a merged request if the cluster may have several shards, one of which could be down. At
/// most a third of the client's timeout.
const MERGED_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF_INITIAL: Duration = Duration::from_millis(5);
const BACKOFF_MAX: Duration = Duration::from_millis(200);

/// Calls a service method, retrying until a node responds.
macro_rules! call {
    (move $client:ident.$ask:ident, $service:ident.$method:ident($message:expr)) => {
        $client.$ask(move |channel| {
            let message = Clone::clone(&$message);
            async move { $service(channel).$method(message).await }
        })
    };
    ($client:ident.$ask:ident, $service:ident.$method:ident($message:expr)) => {
        $client.$ask(|channel| {
            let message = Clone::clone(&$message);
            async move { $service(channel).$method(message).await }
        })
    };
}
pub(crate) use call;

/// A boxed response future, used for infrequent calls. A crate that awaits an unboxed future compiles all of
/// its code again.
pub type ClientFuture<'a, T> = BoxFuture<'a, Result<T, ClientError>>;

/// The client's timeouts and credentials.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// Overall timeout: a call fails after this long without a response.
    #[doc(alias = "timeout")]
    pub patience: Duration,
    /// Timeout per attempt, after which the client tries another node even if this one still responds to
    /// pings. It exceeds the node's own timeout, because a duplicate request duplicates the work. Doubled on
    /// each retry.
    pub attempt: Duration,
    /// TLS settings. Without them the connection is plaintext, which nodes accept on loopback only.
    pub security: Option<ClientSecurity>,
}

impl ClientOptions {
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
/// response. Retries are safe, because an operation that already succeeded returns `exists`. Cheap to clone;
/// all clones share the connections.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

struct Shared {
    options: ClientOptions,
    token: Option<Token>,
    reason: Option<HeaderValue>,
    reads_snapshots: bool,
    /// Whether the client follows a node's leader hint, or stays on the single connection that it was given.
    follows_leader: bool,
    nodes: Mutex<Nodes>,
    batcher: Batcher,
    first_response: FirstContact,
    on_stale_response: Option<fn(Duration)>,
}

impl Client {
    /// Creates a client for these nodes (each as host and port). Connects on first use.
    pub fn new(addresses: &[String], options: ClientOptions) -> Result<Self, ClientError> {
        Self::bearing(None, addresses, options)
    }

    /// Creates a client that sends a bearer token with each call. A client certificate is then optional.
    pub fn bearing(
        token: Option<Token>,
        addresses: &[String],
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        if addresses.is_empty() {
            return Err(ClientError::Setup("no node address specified".to_owned()));
        }
        let nodes = Nodes::from_addresses(addresses, options.security.as_ref())?;
        Ok(Self::from_parts(nodes, options, token, true))
    }

    /// Creates a client over an existing connection to a node that forwards requests to their leaders.
    pub fn over(channel: Channel, options: ClientOptions) -> Self {
        Self::from_parts(Nodes::from_channel(channel), options, None, false)
    }

    fn from_parts(nodes: Nodes, options: ClientOptions, token: Option<Token>, follows_leader: bool) -> Self {
        let (nodes, batcher, first_response) =
            (Mutex::new(nodes), Batcher::default(), FirstContact::default());
        let (reason, on_stale_response) = (None, None);
        let shared = Shared {
            options,
            token,
            reason,
            reads_snapshots: false,
            follows_leader,
            nodes,
            batcher,
            first_response,
            on_stale_response,
        };
        Self { shared: Arc::new(shared) }
    }

    /// Attaches a reason to every call, for the approver if maker-checker approval is required. Must be
    /// called before the client is cloned.
    ///
    /// # Errors
    /// Returns an error if the text contains a line break or another control character.
    pub fn giving_reason(mut self, reason: &str) -> Result<Self, ClientError> {
        let reason = HeaderValue::from_bytes(reason.as_bytes())
            .map_err(|_| ClientError::Setup("the reason must be a single line of text".to_owned()))?;
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.reason = Some(reason);
        }
        Ok(self)
    }

    /// Makes each [`Client::lookup_accounts`] show its accounts at one point in time, even if they are on
    /// several shards. Must be called before the client is cloned.
    #[must_use]
    pub fn with_snapshot_reads(mut self) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.reads_snapshots = true;
        }
        self
    }

    /// Sets a shorter timeout for the case that no node is reachable at all. Once a node has responded, the
    /// full timeout applies. Must be called before the client is cloned.
    #[must_use]
    pub fn reaching_somebody_within(mut self, timeout: Duration) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.first_response = FirstContact::within(timeout);
        }
        self
    }

    /// Sets a callback that receives the maximum age of a stale response, such as one from a standby site.
    /// Must be called before the client is cloned.
    #[must_use]
    pub fn telling_age(mut self, on_stale_response: fn(Duration)) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.on_stale_response = Some(on_stale_response);
        }
        self
    }

    /// Opens accounts and returns one outcome for each.
    pub async fn create_accounts(
        &self,
        accounts: &[Account],
    ) -> Result<Vec<Outcome<CreateAccountStatus>>, ClientError> {
        let packed = records::pack_accounts(accounts);
        let submitted =
            Box::pin(self.submit_since(Instant::now(), wire::RecordKind::Accounts, packed)).await?;
        let mut outcomes = outcomes(submitted.results, accounts.len(), CreateAccountStatus::from_number)?;
        if submitted.was_retried {
            let look_up = |events: Vec<Account>| async move {
                let ids: Vec<AccountId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_accounts(&ids).await
            };
            Box::pin(retried_chains::correct(accounts, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Posts at most 8,189 transfers and returns one outcome for each. Concurrent small calls share a request
    /// if that cannot change their results. Dropping the future cancels the call; transfers that were already
    /// sent may still be posted.
    pub async fn create_transfers(
        &self,
        transfers: &[Transfer],
    ) -> Result<Vec<Outcome<CreateTransferStatus>>, ClientError> {
        let submitted = batching::submit(self, transfers).await?;
        let mut outcomes = outcomes(submitted.results, transfers.len(), CreateTransferStatus::from_number)?;
        if submitted.was_retried {
            let look_up = |events: Vec<Transfer>| async move {
                let ids: Vec<TransferId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_transfers(&ids).await
            };
            Box::pin(retried_chains::correct(transfers, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Sends packed records, at most 8,189.
    pub async fn submit(
        &self,
        kind: wire::RecordKind,
        records: Bytes,
    ) -> Result<Vec<PackedResult>, ClientError> {
        Ok(self.submit_since(Instant::now(), kind, records).await?.results)
    }

    /// Sends packed records within the timeout that began at `started`.
    async fn submit_since(
        &self,
        started: Instant,
        kind: wire::RecordKind,
        records: Bytes,
    ) -> Result<Submitted, ClientError> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let mut attempts = 0_u32;
        let send = |connection| {
            attempts += 1;
            let (message, is_retry) = (message.clone(), attempts > 1);
            async move {
                let response = ledger(connection).submit(message).await?;
                let was_retried = is_retry || response.metadata().contains_key(RETRIED_KEY);
                Ok(response.map(|reply| (reply, was_retried)))
            }
        };
        let options = &self.shared.options;
        let timeout = options.patience.saturating_sub(started.elapsed());
        let (reply, was_retried) = self.call_with_timeouts(timeout, options.attempt, send).await?;
        let results = records::unpack_results(&reply.results)
            .ok_or(ClientError::Garbled("results have an invalid length"))?;
        Ok(Submitted { results, was_retried })
    }

    /// Returns the current state of the accounts.
    pub async fn lookup_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ClientError> {
        let message = wire::Ids { ids: ids.iter().map(|id| id_message(id.get())).collect() };
        let found = call!(self.call, ledger.lookup_accounts(message)).await?.found;
        found
            .iter()
            .map(|found| found.account.as_ref().map(records::account).transpose())
            .collect::<Result<_, _>>()
            .map_err(|_| ClientError::Garbled("invalid account record"))
    }

    /// Returns the transfers with these ids.
    pub async fn lookup_transfers(&self, ids: &[TransferId]) -> Result<Vec<Option<Transfer>>, ClientError> {
        let message = wire::Ids { ids: ids.iter().map(|id| id_message(id.get())).collect() };
        transfers(&call!(self.call, ledger.lookup_transfers(message)).await?)
    }

    /// Returns an account's transfers.
    pub async fn account_transfers(&self, filter: &AccountFilter) -> Result<Vec<Transfer>, ClientError> {
        let message = records::account_filter_message(filter);
        Ok(transfers(&call!(self.call, ledger.get_account_transfers(message)).await?)?
            .into_iter()
            .flatten()
            .collect())
    }

    /// Returns an account's balances after each of its transfers.
    pub async fn account_balances(&self, filter: &AccountFilter) -> Result<Vec<BalanceLine>, ClientError> {
        let message = records::account_filter_message(filter);
        Ok(call!(self.call, ledger.get_account_balances(message))
            .await?
            .lines
            .iter()
            .map(records::balance_line)
            .collect())
    }

    /// Returns an account and its open pending transfers, read atomically.
    pub async fn position(&self, id: AccountId) -> Result<Option<(Account, Vec<OpenPending>)>, ClientError> {
        let message = wire::PositionRequest { account_id: records::halves(id.get()) };
        let position = call!(self.call, ledger.get_position(message)).await?;
        let account = position.account.as_ref().map(records::account).transpose();
        let account = account.map_err(|_| ClientError::Garbled("invalid account record"))?;
        let pendings = position.pendings.iter().map(records::open_pending).collect();
        Ok(account.map(|account| (account, pendings)))
    }

    /// Returns the cluster status as seen by the first node that responds.
    pub async fn status(&self) -> Result<wire::StatusReply, ClientError> {
        call!(self.call, cluster.status(wire::StatusRequest {})).await
    }

    /// Returns whether each group can currently commit, as seen by the first node that responds.
    pub async fn health(&self) -> Result<wire::HealthReply, ClientError> {
        call!(self.call, cluster.health(wire::HealthRequest {})).await
    }

    /// Reports a backup to the first node that responds, for its metrics.
    pub fn note_backup(&self, at_ms: u64, is_checked: bool) -> ClientFuture<'_, ()> {
        let message = wire::BackupTakenRequest { at_ms, is_checked };
        call!(move self.admin_call, cluster.note_backup(message))
    }

    /// Initialises the cluster.
    pub fn init(&self, nodes: Vec<wire::Node>, shards: u32) -> ClientFuture<'_, ()> {
        self.init_with_replicas(nodes, shards, 0)
    }

    /// Initialises the cluster with 3 or 5 replicas per shard; 0 means 3. Five replicas tolerate the loss of
    /// two.
    pub fn init_with_replicas(
        &self,
        nodes: Vec<wire::Node>,
        shards: u32,
        replicas: u32,
    ) -> ClientFuture<'_, ()> {
        let message = wire::InitRequest { nodes, shards, replicas };
        call!(move self.admin_call, cluster.init(message))
    }

    /// Transfers the leadership of a group.
    pub fn transfer_leader(&self, group: u32, to: u64) -> ClientFuture<'_, ()> {
        let message = wire::TransferLeaderRequest { group, to };
        call!(move self.admin_call, cluster.transfer_leader(message))
    }

    /// Adds a node to the cluster.
    pub fn add_node(&self, node: wire::Node) -> ClientFuture<'_, ()> {
        call!(move self.admin_call, cluster.add_node(node))
    }

    /// Replaces a lost node with a new one.
    pub fn replace_node(&self, lost: u64, node: wire::Node) -> ClientFuture<'_, ()> {
        let message = wire::ReplaceNodeRequest { lost, node: Some(node) };
        call!(move self.admin_call, cluster.replace_node(message))
    }

    /// Moves a running node's replicas to other nodes and removes it permanently.
    pub fn remove_node(&self, node: u64) -> ClientFuture<'_, ()> {
        let message = wire::RemoveNodeRequest { node };
        call!(move self.admin_call, cluster.remove_node(message))
    }

    /// Changes a node's addresses.
    pub fn move_node(&self, node: wire::Node) -> ClientFuture<'_, ()> {
        call!(move self.admin_call, cluster.move_node(node))
    }

    /// Moves a group's replica to another node.
    pub fn move_replica(&self, group: u32, from: u64, to: u64) -> ClientFuture<'_, ()> {
        let message = wire::MoveReplicaRequest { group, from, to };
        call!(move self.admin_call, cluster.move_replica(message))
    }

    /// Adds a shard with the next number on these nodes. It takes over half of the customers of `from` or, if
    /// `from` is 0, of the shard with the most customers.
    pub fn add_shard(&self, group: u32, nodes: Vec<u64>, from: u32) -> ClientFuture<'_, ()> {
        let message = wire::AddShardRequest { group, nodes, from };
        call!(move self.admin_call, cluster.add_shard(message))
    }

    /// Returns the steps that remain until the cluster reaches its desired state. Empty once it has.
    pub async fn plan(&self) -> Result<Vec<String>, ClientError> {
        Ok(call!(self.call, cluster.get_plan(wire::PlanRequest {})).await?.steps)
    }

    /// Returns the versions that each node supports.
    pub async fn releases(&self) -> Result<Vec<wire::NodeRelease>, ClientError> {
        Ok(call!(self.call, cluster.releases(wire::ReleasesRequest {})).await?.nodes)
    }

    /// Raises the cluster's behaviour version to the given one, or to the newest that its nodes support.
    pub fn upgrade(&self, behaviour: Option<u16>) -> ClientFuture<'_, ()> {
        let message = wire::UpgradeRequest { behaviour: behaviour.map_or(0, u32::from) };
        call!(move self.admin_call, cluster.upgrade(message))
    }

    /// Has every replica of every shard recalculate its totals and check every loan. Loans are checked in
    /// chunks, and `on_progress` receives the size of each.
    pub async fn verify(&self, on_progress: &(dyn Fn(u64) + Sync)) -> Result<wire::VerifyReply, ClientError> {
        Ok(self.verify_with_notes(on_progress).await?.0)
    }

    /// Like [`Self::verify`], and also returns one note for each loan that needs review.
    pub async fn verify_with_notes(
        &self,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<(wire::VerifyReply, Vec<String>), ClientError> {
        let call = |channel| async move {
            cluster(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).verify(wire::VerifyRequest {}).await
        };
        let mut reply: wire::VerifyReply =
            self.call_with_timeouts(VERIFY_TIMEOUT, LONG_ATTEMPT_TIMEOUT, call).await?;
        let loan_checks = reply.members.iter().map(|replica| self.verify_loans(replica, on_progress));
        let found = join_all(loan_checks).await;
        let mut shard_notes = std::collections::BTreeMap::new();
        for (replica, found) in reply.members.iter_mut().zip(found) {
            match found {
                Ok(found) => {
                    replica.faults.extend(found.faults);
                    // The replicas of a shard have the same loans, but those of release 0.3.0 send no notes.
                    if !found.notes.is_empty() {
                        shard_notes.insert(replica.group, found.notes);
                    }
                }
                Err(error) => replica.faults.push(format!("not all of its loans were checked: {error}")),
            }
        }
        Ok((reply, shard_notes.into_values().flatten().collect()))
    }

    /// Checks all loans of a replica, one chunk per call.
    async fn verify_loans(
        &self,
        replica: &wire::MemberAudit,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<wire::VerifyLoansReply, ClientError> {
        let (mut found, mut first) = (wire::VerifyLoansReply::default(), 0);
        while u64::from(first) < replica.loans {
            let message = wire::VerifyLoansRequest { group: replica.group, node: replica.node, first };
            let reply = call!(self.call, cluster.verify_loans(message)).await?;
            if reply.next <= first {
                return Err(ClientError::Refused(
                    "the replica has fewer loans than it first reported".to_owned(),
                ));
            }
            on_progress(u64::from(reply.next - first));
            found.faults.extend(reply.faults);
            found.notes.extend(reply.notes);
            first = reply.next;
        }
        Ok(found)
    }

    /// Has every replica of every shard move old journal segments to its archive. Use a long timeout.
    pub async fn archive(&self, before: BusinessDate) -> Result<Vec<wire::MemberArchived>, ClientError> {
        let message = wire::ArchiveRequest { before: before.get() };
        Ok(call!(self.call_long, cluster.archive(message)).await?.members)
    }

    /// Sends an administrative command.
    fn admin_call<'a, T, F, A>(&'a self, call: F) -> ClientFuture<'a, ()>
    where
        T: Send + 'a,
        F: FnMut(AuthChannel) -> A + Send + 'a,
        A: Future<Output = Result<Response<T>, Status>> + Send + 'a,
    {
        Box::pin(async move { self.call(call).await.map(|_| ()) })
    }

    /// Like [`Client::call`], with longer timeouts for slow calls, where a retry would only double the
    /// duration.
    pub(crate) async fn call_long<T, F, A>(&self, call: F) -> Result<T, ClientError>
    where
        F: FnMut(AuthChannel) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let options = &self.shared.options;
        self.call_with_timeouts(
            options.patience.max(LONG_TIMEOUT),
            options.attempt.max(LONG_ATTEMPT_TIMEOUT),
            call,
        )
        .await
    }

    /// Sends a request until a node responds, starting with the last node that succeeded and then trying the
    /// others in turn.
    pub(crate) async fn call<T, F, A>(&self, call: F) -> Result<T, ClientError>
    where
        F: FnMut(AuthChannel) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let options = &self.shared.options;
        self.call_with_timeouts(options.patience, options.attempt, call).await
    }

    async fn call_with_timeouts<T, F, A>(
        &self,
        timeout: Duration,
        mut attempt_timeout: Duration,
        mut call: F,
    ) -> Result<T, ClientError>
    where
        F: FnMut(AuthChannel) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let started = Instant::now();
        let deadline = started + timeout;
        let (mut backoff, mut probe_timeout) = (BACKOFF_INITIAL, PROBE_TIMEOUT);
        let mut unavailable_shard = None;
        loop {
            let (index, mut connection) = self.preferred_node();
            let remaining = deadline.saturating_duration_since(Instant::now());
            connection.node_timeout = node_timeout(remaining);
            // Boxed, because callers embed this function's future in their own.
            let attempt_future = Box::pin(async {
                // A repeated request may get a different response, so first probe a node that has not
                // responded yet.
                if !self.nodes(|nodes| nodes.is_responsive(index))
                    && !responds(connection.clone(), probe_timeout).await
                {
                    return None;
                }
                self.nodes(|nodes| nodes.mark_responsive(index));
                let other = AuthChannel {
                    channel: self.nodes(|nodes| nodes.channel_after(index)),
                    ..connection.clone()
                };
                let has_other = self.nodes(|nodes| nodes.addresses().len() > 1);
                tokio::select! {
                    result = tokio::time::timeout(attempt_timeout.min(remaining), call(connection.clone())) => result.ok(),
                    () = detect_hang(connection.clone(), other), if has_other => None,
                }
            });
            let result = tokio::select! {
                biased;
                result = attempt_future => result,
                () = self.shared.first_response.wait_for_timeout(&connection, started) => None,
            };
            self.shared.first_response.record(result.as_ref());
            let (code, last_error) = match result {
                Some(Ok(response)) => {
                    self.record_response(index, response.metadata());
                    self.report_staleness(response.metadata());
                    return Ok(response.into_inner());
                }
                Some(Err(status)) => {
                    if status.code() == Code::FailedPrecondition {
                        return Err(ClientError::NoRoom(status.message().to_owned()));
                    }
                    if !is_retryable(status.code()) {
                        return Err(ClientError::from_rejection(&status));
                    }
                    let hint = self.apply_hints(status.metadata());
                    if status.code() == Code::ResourceExhausted {
                        backoff = hint.unwrap_or(backoff);
                    } else {
                        // Only a transport error has a source; any other status came from the node.
                        if std::error::Error::source(&status).is_some() {
                            self.nodes(|nodes| nodes.mark_unreachable(index));
                        }
                        self.nodes(|nodes| nodes.mark_failed(index));
                    }
                    let error = (code_of(&status), message(&status));
                    unavailable_shard = error.0.shard().map(|_| error.clone());
                    error
                }
                None => {
                    self.nodes(|nodes| nodes.mark_unreachable(index));
                    self.nodes(|nodes| nodes.mark_failed(index));
                    (attempt_timeout, probe_timeout) =
                        (attempt_timeout * 2, (probe_timeout * 2).min(PROBE_TIMEOUT_MAX));
                    // The deadline usually cuts the last attempt short, which must not hide the known cause.
                    unavailable_shard
                        .clone()
                        .unwrap_or_else(|| (ErrorCode::Unavailable, "timed out".to_owned()))
                }
            };
            if Instant::now() + backoff >= deadline || self.shared.first_response.is_timed_out(started) {
                let last_error = Box::pin(self.diagnose_rejection()).await.unwrap_or(last_error);
                let endpoints = self.nodes(|nodes| nodes.addresses().join(", "));
                let seconds = (started.elapsed() + Duration::from_millis(500)).as_secs();
                return Err(
                    ClientError::Unreachable { endpoints, seconds, last: last_error }.recorded_as(code)
                );
            }
            tokio::time::sleep(backoff).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    /// Returns why a node rejects this client, if the cause is a certificate problem.
    async fn diagnose_rejection(&self) -> Option<String> {
        if !self.shared.follows_leader {
            return None;
        }
        let address = self.nodes(|nodes| nodes.preferred_address())?;
        match &self.shared.options.security {
            Some(security) => diagnose_tls(&address, security).await,
            None => detect_tls_required(&address).await,
        }
    }

    fn nodes<T>(&self, action: impl FnOnce(&mut Nodes) -> T) -> T {
        action(&mut self.shared.nodes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn preferred_node(&self) -> (usize, AuthChannel) {
        let (index, channel) = self.nodes(Nodes::choose);
        (
            index,
            AuthChannel {
                channel,
                token: self.shared.token.clone(),
                reason: self.shared.reason.clone(),
                reads_snapshots: self.shared.reads_snapshots,
                node_timeout: None,
            },
        )
    }

    fn record_response(&self, index: usize, metadata: &tonic::metadata::MetadataMap) {
        let shards = metadata.get(ACCEPTS_MERGED_KEY).and_then(|value| value.to_str().ok()?.parse().ok());
        self.nodes(|nodes| nodes.record_response(index, shards));
        self.apply_hints(metadata);
    }

    fn report_staleness(&self, metadata: &tonic::metadata::MetadataMap) {
        if let Some(on_stale_response) = self.shared.on_stale_response
            && let Some(age_ms) = metadata.get(AGE_KEY).and_then(|value| value.to_str().ok()?.parse().ok())
        {
            on_stale_response(Duration::from_millis(age_ms));
        }
    }

    /// Directs the next attempt to the leader if the node named one. Returns the retry delay that the node
    /// requested.
    fn apply_hints(&self, metadata: &tonic::metadata::MetadataMap) -> Option<Duration> {
        let leader = metadata.get(LEADER_KEY).filter(|_| self.shared.follows_leader);
        if let Some(leader) = leader.and_then(|value| value.to_str().ok()) {
            self.nodes(|nodes| nodes.prefer(leader, self.shared.options.security.as_ref()));
        }
        let retry_delay = metadata.get(RETRY_KEY).and_then(|value| value.to_str().ok());
        retry_delay.and_then(|retry_delay| retry_delay.parse().ok()).map(Duration::from_millis)
    }
}

impl BatchSender for Client {
    fn batcher(&self) -> &Batcher {
        &self.shared.batcher
    }

    async fn send_alone(&self, transfers: &[Transfer], started: Instant) -> Result<Submitted, ClientError> {
        self.submit_since(started, wire::RecordKind::Transfers, records::pack_transfers(transfers)).await
    }

    async fn send_merged(&self, transfers: &[Transfer]) -> MergedAttempt {
        let (index, connection) = self.preferred_node();
        // Without an identity there are no approval requests, so a node of any release will do.
        let shared = &self.shared;
        let is_anonymous =
            shared.follows_leader && shared.token.is_none() && shared.options.security.is_none();
        let (shards, is_responsive) =
            self.nodes(|nodes| (nodes.announced_shards(index), nodes.is_responsive(index)));
        if shards.is_none() && !(is_anonymous && is_responsive) {
            return MergedAttempt::NotSent;
        }
        let (kind, records) = (wire::RecordKind::Transfers.into(), records::pack_transfers(transfers));
        let timeout = if shards == Some(1) { shared.options.attempt } else { MERGED_TIMEOUT };
        let timeout = timeout.min(shared.options.patience / 3);
        let mut request = Request::new(wire::PackedBatch { kind, records });
        request.metadata_mut().insert(MERGED_KEY, MetadataValue::from_static("true"));
        request.set_timeout(timeout);
        let mut service = ledger(connection);
        let Ok(Ok(response)) = tokio::time::timeout(timeout, service.submit(request)).await else {
            return MergedAttempt::Failed;
        };
        shared.first_response.record(Some(&Ok(())));
        self.record_response(index, response.metadata());
        let was_retried = response.metadata().contains_key(RETRIED_KEY);
        records::unpack_results(&response.get_ref().results).map_or(MergedAttempt::Failed, |results| {
            MergedAttempt::Succeeded(Submitted { results, was_retried })
        })
    }
}

/// Returns the timeout for the node: slightly less than the client has left, so that the node's error, which
/// names the cause, arrives in time. The last moments of a call are not shortened further.
fn node_timeout(remaining: Duration) -> Option<Duration> {
    (remaining >= Duration::from_secs(1)).then(|| remaining.mul_f64(0.95))
}

/// Returns whether a retry, on another node or later on the same one, may give a different result.
pub(crate) fn is_retryable(code: Code) -> bool {
    match code {
        Code::Unavailable
        | Code::DeadlineExceeded
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::Cancelled
        | Code::Unknown
        | Code::Internal => true,
        Code::Ok
        | Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::DataLoss
        | Code::Unauthenticated => false,
    }
}

pub(crate) fn id_message(id: u128) -> wire::Uint128 {
    records::halves(id).unwrap_or_default()
}

pub(crate) fn transfers(message: &wire::Transfers) -> Result<Vec<Option<Transfer>>, ClientError> {
    let decode = |found: &wire::FoundTransfer| found.transfer.as_ref().map(records::transfer).transpose();
    let transfers: Result<_, String> = message.found.iter().map(decode).collect();
    transfers.map_err(|_| ClientError::Garbled("invalid transfer record"))
}

fn outcomes<S>(
    results: Vec<PackedResult>,
    count: usize,
    status: impl Fn(u16) -> Option<S>,
) -> Result<Vec<Outcome<S>>, ClientError> {
    if results.len() != count {
        return Err(ClientError::Garbled("expected one result per event"));
    }
    let outcome = |result: PackedResult| {
        let status = status(result.status)?;
        Some(Outcome { timestamp: result.timestamp, status })
    };
    let outcomes: Option<_> = results.into_iter().map(outcome).collect();
    outcomes.ok_or(ClientError::Garbled("status not supported by this release"))
}
