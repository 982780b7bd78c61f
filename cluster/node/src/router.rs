//! Routes a request to the leader of a shard, on whichever node it is, and retries until there is a response
//! or the deadline passes.

pub mod backoff;
mod closed_payees;
mod directory;
mod directory_leader;
mod directory_requests;
pub mod fail_fast;
pub mod gather;
mod id_claims;
mod id_homes;
mod leader_wait;
mod peers;
mod quota_rounds;
mod read_authorisation;
mod relay;
mod replica_reads;
mod sites;
pub mod timing;

use super::access::attach_caller;
use super::clocks::PeerClockMonitor;
use super::last_hour::RecentActivity;
use super::plan::ReconcilerPlan;
use crate::directory::{Directory, DirectoryMachine};
use crate::site_state::SiteFailoverState;
use backoff::RetryBackoff;
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::ErrorCause;
use fen_base::clock::ProposalClock;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_base::traces;
use fen_net::{Link, LinkPool, NetError, NodeId, StreamKind};
use fen_raft::{GroupId, Replica, ReplicationGroup};
use fen_shard::caller::Caller;
use fen_shard::proposer::Proposer;
use fen_shard::setting_order::SettingOrder;
use fen_shard::skipped::FailureRegistry;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use peers::late_commands::{delay_setting_after_pause, needs_ordering_token};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use timing::RequestTiming;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::Instrument as _;

/// How long to wait for leadership to move to a replica with free disk space, if enough replicas have some.
const DISK_FULL_FAILOVER_TIMEOUT: Duration = Duration::from_secs(6);
/// Timeout for a request to a peer, after which another one is tried. For commands, see `leader_wait.rs`.
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// The delay before a command is sent again after its leader found another shard unavailable. Each attempt may be logged.
const OTHER_SHARD_RETRY_DELAY: Duration = Duration::from_millis(500);
/// The interval at which a call waiting for a leader checks for a leadership change.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A replica serves no follower reads while a log write has been waiting for the disk this long.
const FOLLOWER_READ_DISK_WAIT_MAX: Duration = Duration::from_secs(1);
/// Timeout for queries that scan all of a large book.
const SLOW_QUERY_TIMEOUT: Duration = Duration::from_mins(1);

/// Routes requests to shard leaders; see the module documentation. Cheap to clone.
#[derive(Clone)]
pub struct ShardRouter(Arc<RouterState>);

impl std::ops::Deref for ShardRouter {
    type Target = RouterState;

    fn deref(&self) -> &RouterState {
        &self.0
    }
}

/// The state that the clones of a [`ShardRouter`] share. Every request clones the router, so it has one reference count.
pub struct RouterState {
    node: NodeId,
    peer_connections: LinkPool,
    cluster_directory: watch::Receiver<Arc<Directory>>,
    proposers: Arc<RwLock<HashMap<GroupId, Proposer>>>,
    cluster_directory_group: Arc<RwLock<Option<ReplicationGroup<DirectoryMachine>>>>,
    reconciler_plan: Arc<Mutex<ReconcilerPlan>>,
    /// The node's clocks, which also timestamp entries of the payment file registry.
    peer_clock_monitor: PeerClockMonitor,
    /// The time at which this node was last caught up on each shard.
    last_caught_up_at: Arc<Mutex<HashMap<GroupId, Instant>>>,
    /// This node's record of the last hour.
    recent_activity: Arc<RecentActivity>,
    /// The commands on which this node's shard replicas fail.
    failed_commands: FailureRegistry,
    /// This node's two-site state: the fence, replication errors and the standbys' progress.
    site_failover_state: Arc<SiteFailoverState>,
    recent_shard_outages: gather::RecentShardOutages,
    fail_fast_limiter: fail_fast::FailFastLimiter,
    relays: relay::RelayTable,
    /// Orders the changes of the cluster directory while this node is its leader.
    directory_setting_order: Arc<SettingOrder>,
    /// Held while this node divides the limits of a loan product, so that its own shards do not compete.
    lending_quota_lock: Arc<tokio::sync::Mutex<()>>,
    /// For each shard that exceeds a lending quota, the time after which responses do not wait for the correction.
    quota_correction_deadlines: Mutex<HashMap<GroupId, Instant>>,
}

/// A response and the node that sent it.
pub struct RoutedResponse {
    /// The response body, as documented on [`PeerRequest`].
    pub bytes: Bytes,
    /// The shard's leader.
    pub leader: NodeId,
}

impl ShardRouter {
    /// Creates the router of a node that observes the cluster through `cluster_directory`.
    pub fn new(
        node: NodeId,
        peer_connections: LinkPool,
        cluster_directory: watch::Receiver<Arc<Directory>>,
        clock: Arc<dyn ProposalClock>,
    ) -> Self {
        Self::with_timing(node, peer_connections, cluster_directory, clock, RequestTiming::default())
    }

    /// Like [`ShardRouter::new`], but with timeouts that follow the node's Raft timing.
    pub fn with_timing(
        node: NodeId,
        peer_connections: LinkPool,
        cluster_directory: watch::Receiver<Arc<Directory>>,
        clock: Arc<dyn ProposalClock>,
        timing: RequestTiming,
    ) -> Self {
        Self(Arc::new(RouterState {
            node,
            peer_connections,
            cluster_directory,
            proposers: Arc::default(),
            cluster_directory_group: Arc::default(),
            reconciler_plan: Arc::default(),
            peer_clock_monitor: PeerClockMonitor::new(clock),
            last_caught_up_at: Arc::default(),
            recent_activity: Arc::default(),
            failed_commands: FailureRegistry::default(),
            site_failover_state: Arc::default(),
            recent_shard_outages: gather::RecentShardOutages::default(),
            fail_fast_limiter: fail_fast::FailFastLimiter::new(timing),
            relays: relay::RelayTable::default(),
            directory_setting_order: Arc::default(),
            lending_quota_lock: Arc::default(),
            quota_correction_deadlines: Mutex::default(),
        }))
    }

    /// Returns this node's id.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the timeouts that depend on the election timeout.
    pub(crate) fn timing(&self) -> RequestTiming {
        self.fail_fast_limiter.timing()
    }

    /// Returns this node's record of the last hour.
    pub fn recent_activity(&self) -> &RecentActivity {
        &self.recent_activity
    }

    /// Returns the commands on which this node's shard replicas fail.
    pub fn failed_command_registry(&self) -> &FailureRegistry {
        &self.failed_commands
    }

    /// Returns this node's clock and its view of its peers' clocks.
    pub fn clocks(&self) -> &PeerClockMonitor {
        &self.peer_clock_monitor
    }

    /// Returns this node's copy of the cluster directory.
    pub fn directory(&self) -> Arc<Directory> {
        self.cluster_directory.borrow().clone()
    }

    /// Returns whether the cluster's data follows the rules of this release; see `upgrade.rs`.
    pub fn is_upgraded(&self) -> bool {
        self.cluster_directory.borrow().is_upgraded()
    }

    /// Subscribes to changes of this node's copy of the cluster directory.
    pub fn subscribe_to_directory(&self) -> watch::Receiver<Arc<Directory>> {
        self.cluster_directory.clone()
    }

    /// Returns the actions planned by the directory leader on this node, as computed by the
    /// [`reconciler`](crate::reconciler).
    pub fn plan(&self) -> Arc<Mutex<ReconcilerPlan>> {
        self.reconciler_plan.clone()
    }

    /// Waits until this node's copy of the cluster directory satisfies `predicate`. Returns `false` on
    /// timeout.
    pub async fn wait_for_directory(
        &self,
        predicate: impl Fn(&Directory) -> bool,
        deadline: Instant,
    ) -> bool {
        let mut changes = self.cluster_directory.clone();
        let waiting = changes.wait_for(|directory| predicate(directory));
        tokio::time::timeout_at(deadline, waiting).await.is_ok_and(|result| result.is_ok())
    }

    /// Stops serving a shard on this node. Its log and ledger files stay on disk.
    pub fn stop_serving_shard(&self, group: GroupId) -> Option<Proposer> {
        self.proposers.write().remove(&group)
    }

    /// Starts serving a shard on this node.
    pub fn start_serving_shard(&self, group: GroupId, proposer: Proposer) {
        self.proposers.write().insert(group, proposer);
    }

    /// Returns the proposer of a shard, if this node holds it.
    pub fn proposer(&self, group: GroupId) -> Option<Proposer> {
        self.proposers.read().get(&group).cloned()
    }

    /// Returns whether this proposer still serves its shard. It does not after the node stops, or the shard
    /// moves away or restarts.
    pub fn is_current_proposer(&self, proposer: &Proposer) -> bool {
        self.proposer(proposer.group().id()).is_some_and(|serving| serving.is_same_instance(proposer))
    }

    /// Registers the directory group that now runs on this node.
    pub fn set_directory_group(&self, group: ReplicationGroup<DirectoryMachine>) {
        *self.cluster_directory_group.write() = Some(group);
    }

    /// Returns the directory group, if it is running on this node.
    pub fn directory_group(&self) -> Option<ReplicationGroup<DirectoryMachine>> {
        self.cluster_directory_group.read().clone()
    }

    /// Stops all groups of this node.
    pub async fn close(&self) {
        let proposers = std::mem::take(&mut *self.proposers.write());
        for proposer in proposers.into_values() {
            proposer.page_scrub_signal().notify_one();
            proposer.group().stop().await;
        }
        let directory = self.cluster_directory_group.write().take();
        if let Some(directory) = directory {
            directory.stop().await;
        }
    }

    /// Returns the id of a node's data directory, if the node was seen recently.
    pub(crate) fn data_dir_id_of(&self, node: u64) -> Option<u64> {
        let local_id = self.peer_connections.handshake_context().identity().data_dir_id;
        if node == self.node.0 { Some(local_id) } else { self.peer_clock_monitor.peer_data_dir_id(node) }
    }

    /// Returns all proposers on this node.
    pub fn proposers(&self) -> Vec<Proposer> {
        self.proposers.read().values().cloned().collect()
    }

    /// Returns this node's replicas: the cluster directory's, then those of the shards.
    pub fn replicas(&self) -> Vec<Replica> {
        let directory = self.directory_group().map(|group| Replica::clone(&group));
        let shards = self.proposers().into_iter().map(|proposer| Replica::clone(proposer.group()));
        directory.into_iter().chain(shards).collect()
    }

    /// Sends a request to a shard's leader, retrying if the leader is lost. Command ids make retries
    /// idempotent.
    ///
    /// The future is boxed because nearly everything a node does awaits it; otherwise each of those futures
    /// would embed it and be compiled with it.
    pub fn request_from_leader<'a>(
        &'a self,
        group: GroupId,
        request: &'a PeerRequest,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<RoutedResponse, ServeError>> {
        self.request_with_leader_hint(None, group, request, deadline)
    }

    /// Like [`ShardRouter::request_from_leader`], but tries the presumed leader first, if there is one.
    pub fn request_with_leader_hint<'a>(
        &'a self,
        leader: Option<NodeId>,
        group: GroupId,
        request: &'a PeerRequest,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<RoutedResponse, ServeError>> {
        let response = self
            .request_with_retry(leader, group, request, deadline)
            .instrument(traces::leader_request_span(group))
            .boxed();
        // The caller is checked again when the future runs, which may be in another caller's scope.
        if Caller::current_fails_fast() { self.run_or_fail_fast(group, response).boxed() } else { response }
    }

    async fn request_with_retry(
        &self,
        mut hint: Option<NodeId>,
        group: GroupId,
        request: &PeerRequest,
        deadline: Instant,
    ) -> Result<RoutedResponse, ServeError> {
        delay_setting_after_pause(request).await;
        let mut disk_full_nodes = BTreeSet::new();
        let mut leader_error = None;
        let mut has_retried_on_leader = false;
        let mut attempt = 0_usize;
        let is_command =
            matches!(request, PeerRequest::SubmitCommand(_) | PeerRequest::SubmitCrossShardBatch(..));
        if hint.is_none()
            && matches!(request, PeerRequest::SubmitCommand(_))
            && self.check_writable(request).is_ok()
        {
            // Start with the leader. Otherwise the first attempt would go to the local follower, which would queue
            // and pack the command only to redirect it.
            hint = self.remote_leader_of_local_replica(group);
            attempt = usize::from(hint.is_some());
        }
        let (failover_deadline, backoff) =
            (Instant::now() + DISK_FULL_FAILOVER_TIMEOUT, RetryBackoff::start());
        loop {
            let target = hint.take().unwrap_or_else(|| self.next_replica(group, &mut attempt));
            let sent_at = Instant::now();
            let pending =
                tokio::time::timeout_at(deadline, self.send_to_presumed_leader(target, group, request));
            let error = match pending.await {
                Ok(Ok(bytes)) => {
                    traces::record_leader(target.0);
                    self.recent_shard_outages.record_response(group);
                    return Ok(RoutedResponse { bytes, leader: target });
                }
                Ok(Err(error)) => {
                    // The other shard may have recovered, and this one may have failed since.
                    leader_error = None;
                    error
                }
                Err(_elapsed) => ServeError::timed_out(),
            };
            if matches!(error, ServeError::DiskFull(_)) {
                disk_full_nodes.insert(target.0);
            }
            let delay = match &error {
                // One full disk must not block payments, so wait for the leader to transfer leadership.
                ServeError::DiskFull(_)
                    if Instant::now() < failover_deadline
                        && self.has_quorum_without_nodes(group, &disk_full_nodes) =>
                {
                    backoff.next_delay()
                }
                ServeError::Busy
                | ServeError::DiskFull(_)
                | ServeError::InvalidRequest(_)
                | ServeError::Forbidden(_)
                | ServeError::NeedsApproval(_)
                | ServeError::AwaitingApproval { .. } => return Err(error),
                ServeError::Unavailable(_) | ServeError::ShardUnavailable { .. }
                    if is_final_storage_failure(request, &error) =>
                {
                    return Err(error.attribute_to_shard(group));
                }
                // The leader has stopped waiting for another shard that the command needs.
                ServeError::ShardUnavailable { shard, .. } if is_command && *shard != group.0 => {
                    if Caller::current_fails_fast() {
                        return Err(error);
                    }
                    // Return to the leader, because a redirect or a stopped follower would replace its error.
                    hint = Some(target);
                    leader_error = Some(error.clone());
                    OTHER_SHARD_RETRY_DELAY
                }
                ServeError::NotLeader(Some(leader)) if *leader != target => {
                    hint = Some(*leader);
                    Duration::ZERO
                }
                // The leader admits the retry in token order.
                ServeError::Unavailable(_) if is_overtaken_setting(request, &error) => {
                    (hint, leader_error) = (Some(target), Some(error.clone()));
                    backoff.next_delay()
                }
                // A re-elected leader names itself for a command of its previous term. Return to it only once, because a
                // replica that has stopped can also name itself.
                ServeError::NotLeader(Some(_)) if !has_retried_on_leader => {
                    has_retried_on_leader = true;
                    hint = Some(target);
                    Duration::ZERO
                }
                ServeError::NotLeader(_)
                | ServeError::Unavailable(_)
                | ServeError::ShardUnavailable { .. } => match self.quorum_rejection_error(group) {
                    Some(rejected) => return Err(rejected.attribute_to_shard(group)),
                    None => backoff.next_delay(),
                },
            };
            if Instant::now() + delay >= deadline {
                // The deadline may have cut short an attempt that the leader would have rejected in the same way.
                return Err(leader_error.unwrap_or_else(|| self.shard_failure_error(group, error)));
            }
            // A follower redirects at once. A late `NotLeader` comes from a deposed leader, which may have
            // replicated the command.
            let may_be_applied =
                matches!(error, ServeError::Unavailable(_) | ServeError::ShardUnavailable { .. })
                    || sent_at.elapsed() >= LEADER_POLL_INTERVAL;
            if may_be_applied && is_command && !is_overtaken_setting(request, &error) {
                Caller::record_retry();
            }
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
    }

    /// Returns whether a node reports within `timeout` that it hosts the shard.
    pub(crate) async fn hosts_shard(&self, node: NodeId, group: GroupId, timeout: Duration) -> bool {
        self.request_node_with_timeout(node, group, &PeerRequest::HostsShard, timeout).await.is_ok()
    }

    /// Submits a command to a replica on this node, unless the site is read-only. It is never forwarded.
    pub async fn submit_if_writable(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
    ) -> Result<Bytes, ServeError> {
        self.check_writable(&PeerRequest::SubmitCommand(command.clone()))?;
        self.submit_locally(proposer, command).await
    }

    /// Serves a request on this node. The response to a stale read is prefixed with its staleness.
    async fn serve_locally(&self, group: GroupId, request: PeerRequest) -> Result<Bytes, ServeError> {
        let proposer = self.proposer(group).ok_or_else(|| self.missing_replica_error(group, &request))?;
        if let PeerRequest::SubmitCommand(command) = request {
            return self.submit_if_writable(&proposer, command).await;
        }
        self.check_writable(&request).inspect_err(|error| self.fence_proposer_if_fenced(&proposer, error))?;
        // Boxed so that the future of a plain command stays small, and separately so that the future of a read does too.
        if let PeerRequest::SubmitCrossShardBatch(batch) = request {
            return Box::pin(self.serve_cross_shard_batch(&proposer, batch)).await;
        }
        Box::pin(self.serve_other_request(proposer, request)).await
    }

    /// Serves a request other than a plain command or a cross-shard batch on this node.
    async fn serve_other_request(
        &self,
        proposer: Proposer,
        request: PeerRequest,
    ) -> Result<Bytes, ServeError> {
        let group = proposer.group().id();
        if let PeerRequest::CustomerRecords(request) = request {
            return self.serve_customers(group, request).await;
        }
        if let PeerRequest::Membership(peer_request::MembershipRequest::SetVoters(voters)) = &request {
            self.check_customer_keys(group, voters.ids.clone()).await?;
        }
        if let PeerRequest::FollowerRead(read) = request {
            // A replica applies entries before it has written them, so it can catch up although its disk hangs. The
            // balancer would then choose it as a leader.
            if proposer.group().pending_log_write_time() >= FOLLOWER_READ_DISK_WAIT_MAX {
                return Err(ServeError::not_ready("this node's disk does not respond"));
            }
            let leader = self.catch_up_with_leader(group, &proposer).await?;
            // Raft messages are not relayed, so this replica has caught up only because the shard is idle. It would not
            // receive a leadership transfer.
            if self.relay_to(leader).is_some() {
                return Err(ServeError::not_ready("this node is cut off from the shard's leader"));
            }
            return proposer.serve(PeerRequest::StaleRead(read)).await;
        }
        if !matches!(request, PeerRequest::StaleRead(_)) {
            return proposer.serve(request).await;
        }
        let (synced_at, extra_age) = self.sync_and_bound_staleness(group, &proposer).await?;
        let response = proposer.serve(request).await?;
        let age = u64::try_from((synced_at.elapsed() + extra_age).as_millis()).unwrap_or(u64::MAX);
        let mut with_age = BytesMut::with_capacity(8 + response.len());
        with_age.put_u64_le(age);
        with_age.put_slice(&response);
        Ok(with_age.freeze())
    }

    /// Returns whether a quorum of a shard's replicas remains once those with full disks are excluded.
    fn has_quorum_without_nodes(&self, group: GroupId, disk_full_nodes: &BTreeSet<u64>) -> bool {
        let directory = self.directory();
        let has_disk_space = |holder: &&u64| !disk_full_nodes.contains(holder);
        directory.shard_entry(group).is_some_and(|shard| {
            shard.replica_nodes.iter().filter(has_disk_space).count() * 2 > shard.replica_nodes.len()
        })
    }

    /// Returns the leader that this node's replica follows. A replica with a full disk does not learn of new leaders.
    fn remote_leader_of_local_replica(&self, group: GroupId) -> Option<NodeId> {
        let proposer = self.proposer(group).filter(|proposer| !proposer.is_disk_full())?;
        proposer.group().term_and_leader().1.filter(|leader| *leader != self.node)
    }

    /// Picks the next replica to try: this node first, if it holds the shard and can write, then the others
    /// in turn.
    fn next_replica(&self, group: GroupId, attempt: &mut usize) -> NodeId {
        let directory = self.directory();
        let shard = directory.shard_entry(group);
        let holders = shard.map_or(&[][..], |shard| &shard.replica_nodes);
        // Leaving and unresponsive nodes come last. A frozen node keeps its connections open, so every request that
        // tried it first would wait for `PEER_TIMEOUT`.
        let is_last = |holder: &u64| {
            *holder != self.node.0
                && (directory.departing_nodes.contains(holder)
                    || self.peer_clock_monitor.has_missed_probe(*holder))
        };
        let staying = holders.iter().copied().filter(|holder| !is_last(holder));
        let start_index = staying.clone().position(|holder| holder == self.node.0).unwrap_or(0);
        // A replica with a full disk does not learn who the leader is. If it is still the leader itself, the
        // others will redirect to it.
        let start_index =
            start_index + usize::from(self.proposer(group).is_some_and(|proposer| proposer.is_disk_full()));
        let rotated = staying.clone().skip(start_index).chain(staying.take(start_index));
        let mut ordered = rotated.chain(holders.iter().copied().filter(is_last));
        let holder = ordered.nth(*attempt % holders.len().max(1));
        *attempt += 1;
        holder.map_or(self.node, NodeId)
    }

    /// Returns the link for requests to a node, unless it is not in the cluster directory.
    fn link_to_member(&self, node: NodeId) -> Option<Link> {
        let directory = self.directory();
        let address = &directory.node_entry(node)?.peer_address;
        Some(self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests))
    }

    async fn send_to_node(
        &self,
        target: NodeId,
        group: GroupId,
        request: &PeerRequest,
    ) -> Result<Bytes, ServeError> {
        self.request_node_with_timeout(target, group, request, peer_timeout(request)).await
    }

    fn request_node_with_timeout<'a>(
        &'a self,
        target: NodeId,
        group: GroupId,
        request: &'a PeerRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, ServeError>> {
        Box::pin(async move {
            let read = self.authorised_read(request)?;
            if target == self.node {
                // Boxed because of recursion: a replica's read in turn queries the leader.
                let response = Box::pin(self.serve_locally(group, request.clone())).await?;
                if let Some(read) = read {
                    Box::pin(self.check_read_against_grants(group, read)).await?;
                }
                return Ok(response);
            }
            let link = self.link_to_member(target).ok_or(ServeError::NotLeader(None))?;
            let mut encoded = match read {
                Some(read) => self.encode_request(&read.attach_to_request(request)),
                None => self.encode_request(&attach_caller(request)),
            };
            if needs_ordering_token(request) {
                // Boxed so that the future of a payment stays small.
                encoded =
                    Box::pin(self.attach_ordering_token(target, &link, group, encoded, timeout)).await?;
            }
            match self.forward_to_peer(target, &link, group, encoded, timeout).await {
                Ok(response) => self.decode_response(response),
                Err(NetError::Overloaded) => Err(ServeError::Busy),
                Err(error) => Err(ServeError::peer_unreachable(error)),
            }
        })
    }
}

/// Returns whether a leader has rejected a setting because a later one overtook it; see `shard/setting_order.rs`.
fn is_overtaken_setting(request: &PeerRequest, error: &ServeError) -> bool {
    matches!(request, PeerRequest::SubmitCommand(_) | PeerRequest::CustomerRecords(_))
        && matches!(error, ServeError::Unavailable(_))
        && error.cause() == Some(&ErrorCause::ConcurrentChange)
}

/// Returns whether a leader cannot read its storage and the request is not retried. Retries of a command would delay the
/// requests that were merged with it, and a lookup on all shards would stop waiting and omit this shard's customer records.
fn is_final_storage_failure(request: &PeerRequest, error: &ServeError) -> bool {
    matches!(
        request,
        PeerRequest::SubmitCommand(_)
            | PeerRequest::SubmitCrossShardBatch(..)
            | PeerRequest::CustomerRecords(_)
    ) && error.cause() == Some(&ErrorCause::StorageFailure)
}

/// Returns the time within which a healthy peer responds to a request.
fn peer_timeout(request: &PeerRequest) -> Duration {
    if matches!(request, PeerRequest::Read(read) | PeerRequest::StaleRead(read) if read.is_slow_query()) {
        SLOW_QUERY_TIMEOUT
    } else {
        PEER_TIMEOUT
    }
}

#[cfg(test)]
mod tests;
