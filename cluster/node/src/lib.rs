//! A node's work outside its shards: routing to every shard's leader, and reconciling the cluster with the
//! desired state in the directory.
//!
//! | module | purpose |
//! |---|---|
//! | [`directory`] | the replicated record of nodes, shards, products and grants |
//! | [`router`] | finds a shard's leader on any node and sends it requests |
//! | `reconciler` | applies the directory's desired state: replicas, products, day-ends, shard splits; balances replicas and leaders |
//! | `founding`, `zone` | appoints a cluster's first administrator; records this node's zone in the directory |
//! | `repair`, `indexes` | replaces corrupt history from another replica; feeds secondary indexes |
//! | [`backup`], `log_archive` | backups, restores and recoveries; continuous archiving of all logs |
//! | `restorable`, `rolling_scrub` | checks the last backup and the log archive, and fills the archive's gaps |
//! | `standby` | replicates another site's log archive, performs failover, and fences the old primary |
//! | `customers` | customer records: their keys, and the requests to their shards |
//! | `consoles` | console logins and audit streams, shared between nodes |
//! | `last_hour`, `payment_latency` | records the last hour's metrics for the console |
//! | `clocks`, `log_notices`, `health`, `certificate_renewal` | monitors clocks, peers, groups and certificates |
//! | `readiness` | decides whether this node should receive traffic |
//! | `disk_space`, `disk_monitor`, `disk_reports` | transfers leadership away while the disk is full; measures the disk's usage; reports the disk's condition and failed replicas to the balancer |
//! | `identity`, `stale_disk` | identifies the data directory and the current start; rejects a node that runs on a stale copy of its disk |
//! | `files` | serves the audit trail to a backup |
//! | `failed_commands` | reports to the directory the commands on which this node's replicas fail |
//! | `upgrade` | takes data of an earlier release to the rules of this one, and activates later versions |
//! | `member_check`, `access` | preconditions for changing replicas and grants |

pub mod access;
pub mod backup;
pub mod certificate_renewal;
pub mod clock_monitor;
pub mod clocks;
pub(crate) mod consoles;
pub mod customers;
pub mod directory;
mod disk_fit;
mod disk_monitor;
pub mod disk_reports;
pub mod disk_space;
pub mod failed_commands;
pub mod files;
mod founding;
pub mod health;
pub mod identity;
pub mod indexes;
pub mod last_hour;
pub mod leadership_transfer;
pub mod log_archive;
pub mod log_notices;
pub mod member_check;
mod memory;
pub mod page_scrubber;
pub mod payment_latency;
mod plan;
pub mod poll_interval;
pub mod readiness;
pub mod reconciler;
pub mod repair;
pub mod restorable;
mod rolling_scrub;
pub mod router;
mod site_state;
pub mod stale_disk;
pub mod standby;
pub mod upgrade;
pub mod wait_log;
pub mod write_ahead_log;
pub mod zone;

use crate::directory::{
    BalancerChange, Directory, DirectoryChange, NodeEntry, SHARDS_MAX, SUPPORTED_REPLICA_COUNTS,
};
use access::NodeAccess;
use customers::NodeCustomerRecordState;
use fen_api::{ErrorCause, wire};
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_console::LoginStore;
use fen_net::NodeId;
use fen_raft::{GroupId, Members, Peer};
use fen_shard::membership::group_status_to_wire;
use health::HealthProbeState;
use log_archive::LogArchiver;
use router::ShardRouter;
use standby::status::failover_status;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// How long a leadership transfer waits for the directory to record it.
const PLACEMENT_HOLD_TIMEOUT: Duration = Duration::from_secs(1);

/// The state shared by a node's listeners.
pub struct NodeContext {
    /// This node's id.
    pub node_id: NodeId,
    /// The router to every shard's leader.
    pub shard_router: ShardRouter,
    /// The cluster id as 32 hexadecimal digits.
    pub cluster_id: String,
    /// The addresses with which this node was started. `None` for a wildcard address without an advertised one.
    pub advertised_addresses: Option<wire::Node>,
    /// The state behind the node's health report.
    pub health_probe: HealthProbeState,
    /// The log archiver, if archiving is configured.
    pub log_archiver: Option<LogArchiver>,
    /// Authenticates callers and writes the audit log.
    pub access_control: NodeAccess,
    /// The users who logged in to the console with a link.
    pub console_logins: Arc<LoginStore>,
    /// The console's URL, once the listener is running.
    pub console_url: OnceLock<String>,
    /// The keys and indexes of customer records.
    pub customer_record_state: NodeCustomerRecordState,
    /// Recovers groups that have lost their quorum.
    pub recovery: backup::recovery::NodeRecovery,
    /// The node's own files that a backup copies.
    pub files: files::NodeFiles,
    /// The directory for payment files that are submitted in the console.
    pub payment_files_dir: PathBuf,
    /// The size of a shard's log between two checkpoints.
    pub replay_bytes_max: u64,
    /// Whether the gateway registers the ids of events on their home shards.
    pub registers_ids: bool,
    /// Notified when an operator requests a restart.
    pub restart_requested: tokio::sync::Notify,
    /// The configuration file that a restart would read.
    pub config_file: OnceLock<PathBuf>,
}

impl NodeContext {
    /// Returns the status of the node and its groups.
    pub fn status(&self) -> wire::StatusReply {
        let directory = self.shard_router.directory();
        let replicas = self.shard_router.replicas().into_iter();
        let mut groups: Vec<wire::RaftGroupStatus> =
            replicas.map(|replica| group_status_to_wire(replica.id(), &replica.status())).collect();
        groups.sort_by_key(|group| group.group);
        for group in &mut groups {
            let shard = directory.shard_entry(GroupId(group.group));
            group.wanted = shard
                .map_or_else(|| directory.directory_voters.clone(), |shard| shard.desired_voters.clone());
            group.slots = directory.slot_count(GroupId(group.group));
            for lag in &mut group.lags {
                lag.is_silent = self.shard_router.clocks().is_unresponsive(lag.node);
            }
        }
        let node = |(id, entry): (&u64, &NodeEntry)| wire::Node {
            id: *id,
            peer_address: entry.peer_address.clone(),
            client_address: entry.client_address.clone(),
        };
        let nodes = directory.nodes.iter().map(node).collect();
        let shards_last = directory.next_shard_number() - 1;
        wire::StatusReply {
            cluster_id: self.cluster_id.clone(),
            node: self.node_id.0,
            groups,
            nodes,
            zones: directory
                .nodes
                .keys()
                .map(|id| directory.zone_of(*id).unwrap_or_default().to_owned())
                .collect(),
            departing_nodes: directory.departing_nodes.iter().copied().collect(),
            under_replicated_shards: directory.under_replicated_shards(),
            shards_last,
            behaviour: u32::from(directory.behaviour_version),
            clock_ahead_ms: self.shard_router.clocks().offset_from_median_ms(),
            access: directory.access_control.mode_name().to_owned(),
            standby: self.standby_status(&directory),
            fence: self.fence_status(),
            takeover: directory
                .site_takeover
                .as_ref()
                .map(|takeover| failover_status(takeover, directory.site_failover_count)),
            log_time: self.shard_router.clocks().log_time().latest().max(self.shard_router.clocks().now()),
            standbys: self.standby_reports(),
            split: directory.split_in_progress.as_ref().map(|split| wire::ShardSplitStatus {
                shard: split.new_shard.group,
                parent: split.parent_shard,
                blocks_customers: split.parent_release_log_index.is_some(),
            }),
        }
    }

    /// Returns the cluster id as 32 hexadecimal digits.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Bootstraps the cluster: forms the directory group from all nodes, then writes the directory's initial
    /// state.
    pub async fn bootstrap(
        &self,
        request: wire::InitClusterRequest,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let reject =
            |field: &str, reason: &str| Err(ServeError::invalid(ErrorCause::for_field_path(field), reason));
        if !request.nodes.iter().any(|node| node.id == self.node_id.0) {
            return reject(
                "nodes",
                &format!(
                    "the node list does not include node {}, which received the bootstrap request: add it",
                    self.node_id
                ),
            );
        }
        if request.nodes.len() > crate::directory::NODES_MAX {
            return Err(member_check::too_many_nodes_error());
        }
        if request.shards == 0 || request.shards > SHARDS_MAX {
            return reject("shards", &format!("shards must be 1 to {SHARDS_MAX}"));
        }
        if request.replicas != 0 && !SUPPORTED_REPLICA_COUNTS.contains(&request.replicas) {
            return reject(
                "replicas",
                "replicas must be 3, or 5 for each shard to survive the loss of two nodes",
            );
        }
        // The directory stores the default as zero.
        let replicas = if request.replicas == SUPPORTED_REPLICA_COUNTS[0] { 0 } else { request.replicas };
        let members: Members = request
            .nodes
            .iter()
            .map(|node| (NodeId(node.id), Peer { address: node.peer_address.clone() }))
            .collect();
        if members.len() != request.nodes.len() {
            return reject("nodes", "a node is listed twice");
        }
        let current = self.shard_router.directory();
        if !current.is_initialised() && !self.shard_router.rejections_by_peers().is_empty() {
            return Err(ServeError::conflict(self.uninitialised_reason()));
        }
        if current.standby.is_some() {
            return Err(ServeError::conflict(
                "this site is a standby: fen cluster follow initialised it, so it needs no init",
            ));
        }
        if current.is_initialised() {
            let shards = current.shards.len();
            let is_same_cluster =
                request.nodes.iter().all(|node| current.node_entry(NodeId(node.id)).is_some())
                    && usize::try_from(request.shards).is_ok_and(|requested| requested <= shards);
            let reason = format!(
                "the cluster is already bootstrapped, with {} nodes and {shards} shards: use fen \
                 cluster add-node or add-shard",
                current.nodes.len()
            );
            return if is_same_cluster {
                self.wait_until_founded(deadline).await
            } else {
                Err(ServeError::conflict(reason))
            };
        }
        let group = self.shard_router.directory_group().ok_or(ServeError::NotLeader(None))?;
        group.bootstrap(&members).await?;
        let zones = request.nodes.iter().map(|node| node.id).zip(request.zones);
        let zones: BTreeMap<u64, String> = zones.filter(|(_, zone)| !zone.is_empty()).collect();
        let entry = |wire::Node { id, peer_address, client_address }| {
            (id, NodeEntry { peer_address, client_address })
        };
        let nodes = request.nodes.into_iter().map(entry).collect();
        // A node that starts later must support this version, or its peers reject it.
        let version = self.shard_router.supported_versions().behaviour_version_max;
        let change =
            DirectoryChange::FoundAtVersion { nodes, shards: request.shards, replicas, version, zones };
        self.shard_router.submit_directory_change(&change, deadline).await?;
        self.wait_until_founded(deadline).await
    }

    /// Waits until the shards serve requests. A cluster that lacks its administrator waits for that at the appointment.
    async fn wait_until_founded(&self, deadline: Instant) -> Result<(), ServeError> {
        let is_ready = |directory: &Directory| {
            directory.is_upgraded() || directory.is_initialised() && self.lacks_administrator(directory)
        };
        if self.shard_router.wait_for_directory(is_ready, deadline).await {
            return Ok(());
        }
        Err(ServeError::incomplete("the cluster is bootstrapped, but not all shards have started yet: retry"))
    }

    /// Transfers a group's leadership at an operator's request, and keeps the balancer from undoing it.
    pub async fn transfer_leader(
        &self,
        group: GroupId,
        to: NodeId,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let request =
            PeerRequest::Membership(peer_request::MembershipRequest::TransferLeadership(wire::NodeIds {
                ids: vec![to.0],
            }));
        if group == GroupId::DIRECTORY {
            return self.shard_router.request_from_directory_leader(&request, deadline).await.map(|_| ());
        }
        let directory = self.shard_router.directory();
        if directory.shard_entry(group).is_none() {
            return Err(ServeError::invalid(
                ErrorCause::UnknownShard { shard: group.0 },
                format!("there is no shard {}", group.0),
            ));
        }
        self.shard_router.request_from_leader(group, &request, deadline).await?;
        // The transfer must also work while the directory has no quorum, so the hold is best effort.
        let hold = DirectoryChange::Balancer(BalancerChange::Hold { group: group.0 });
        let deadline = deadline.min(Instant::now() + PLACEMENT_HOLD_TIMEOUT);
        let held =
            tokio::time::timeout_at(deadline, self.shard_router.submit_directory_change(&hold, deadline))
                .await;
        if !matches!(held, Ok(Ok(()))) {
            tracing::warn!(shard = group.0, "cannot record the transfer: the balancer may undo it");
        }
        Ok(())
    }

    /// Commits a directory change. Its effects are applied asynchronously.
    pub async fn commit_directory_change(
        &self,
        change: &DirectoryChange,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        if matches!(change, DirectoryChange::AddShard { .. }) {
            self.wait_until_upgraded(deadline).await?;
        }
        self.shard_router.submit_directory_change(change, deadline).await?;
        tracing::info!(?change, "an operator changed the desired cluster state");
        Ok(())
    }

    /// Returns the balancer's plan, from the directory's leader.
    pub async fn rebalance_plan(&self, deadline: Instant) -> Result<wire::RebalancePlan, ServeError> {
        let response =
            self.shard_router.request_from_directory_leader(&PeerRequest::RebalancePlan, deadline).await?;
        peer_request::decode_message(response)
    }

    /// Returns the steps that remain until the cluster reaches its desired state.
    pub async fn remaining_plan_steps(
        &self,
        deadline: Instant,
    ) -> Result<wire::PendingClusterChanges, ServeError> {
        let response = self
            .shard_router
            .request_from_directory_leader(&PeerRequest::GetReconcilerPlan, deadline)
            .await?;
        peer_request::decode_message(response)
    }
}
