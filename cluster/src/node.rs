//! What a node does beside its shards: finds the way to every shard's leader, and keeps the cluster as the directory wants it.
//!
//! | module | does |
//! |---|---|
//! | [`router`] | finds a shard's leader and asks it, wherever it is |
//! | `reconciler` | carries out what the directory wants: members, products, day-ends, shard splits |
//! | `crossing_driver` | takes the next step of transfers between shards |
//! | `repair`, `indexes` | replaces damaged history from another member; feeds secondary indexes |
//! | [`backup`], `log_archive` | backups and their way back; the continuous copy of all logs |
//! | `standby` | follows another site's log archive, takes over from it, and shuts out the one whose place was taken |
//! | `payer_texts` | what payers wrote in payment files, on every node until it is erased |
//! | `customers` | the customer file, on every node |
//! | `consoles` | who has logged in to the console, and the audit streams, told between nodes |
//! | `last_hour`, `payment_latency` | remembers the last hour, for the console |
//! | `clocks`, `log_notices`, `health`, `certificate_renewal` | watches clocks, peers, groups and certificates |
//! | `readiness` | decides whether this node should receive traffic |
//! | `disk_room` | gives leaderships away while the disk is full |
//! | `identity`, `stale_disk` | which folder and which start this is; keeps a node out that runs on an older copy of its disk |
//! | `failed_commands` | tells the directory at which commands this node's members fail |
//! | `member_check`, `upgrade`, `access` | what has to hold before members, versions and grants change |

pub(crate) mod access;
pub mod backup;
pub(crate) mod certificate_renewal;
pub(crate) mod clock_monitor;
pub(crate) mod clocks;
pub(crate) mod consoles;
pub(crate) mod cross_shard_driver;
pub(crate) mod customers;
pub(crate) mod disk_space;
pub(crate) mod failed_commands;
pub(crate) mod leadership_transfer;
pub(crate) mod health;
pub(crate) mod identity;
pub(crate) mod indexes;
pub(crate) mod last_hour;
pub(crate) mod log_archive;
pub(crate) mod log_notices;
mod member_check;
pub(crate) mod payer_texts;
pub(crate) mod payment_latency;
mod plan;
pub(crate) mod readiness;
pub(crate) mod reconciler;
pub(crate) mod repair;
pub mod router;
pub(crate) mod stale_disk;
pub(crate) mod standby;
pub(crate) mod upgrade;

use crate::peer_request::{self, PeerRequest};
use crate::directory::{Directory, DirectoryChange, NodeEntry, SUPPORTED_REPLICA_COUNTS, SHARDS_MAX};
use crate::error::ServeError;
use crate::shard::membership::status_message;
use access::NodeAccess;
use fen_api::wire;
use fen_console::Logins;
use fen_customers::CustomerStore;
use fen_net::NodeId;
use fen_raft::{GroupId, Members, Peer};
use health::Health;
use log_archive::Archiver;
use router::Router;
use standby::status::failover_status;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// How long founding waits for nodes that are only just starting, and how often it asks them.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(5);
const BOOTSTRAP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What the node's doors share.
pub struct NodeContext {
    /// This node.
    pub node: NodeId,
    /// The way to every shard's leader.
    pub router: Router,
    pub(crate) cluster: String,
    pub(crate) health: Health,
    /// Who archives its logs, if anybody does.
    pub(crate) archiver: Option<Archiver>,
    pub(crate) access: NodeAccess,
    /// Who has logged in to the console by a link.
    pub(crate) logins: Arc<Logins>,
    /// Where browsers find the console, once the door is open.
    pub(crate) console: OnceLock<String>,
    /// Names, addresses and contacts.
    pub(crate) customers: Arc<CustomerStore>,
    /// Where payment files lie that are submitted in the console.
    pub(crate) files: PathBuf,
    /// Rung when an operator wants it to start again.
    pub(crate) restart: tokio::sync::Notify,
    /// The configuration that it would read then.
    pub(crate) config_file: OnceLock<PathBuf>,
}

impl NodeContext {
    /// How the node and its groups stand.
    pub fn status(&self) -> wire::StatusReply {
        let directory = self.router.directory();
        let proposers = self.router.proposers();
        let shards = proposers
            .iter()
            .map(|proposer| status_message(proposer.group().id(), &proposer.group().status()));
        let directory_status = self.router.directory_group().map(|group| status_message(group.id(), &group.status()));
        let mut groups: Vec<wire::GroupStatus> = directory_status.into_iter().chain(shards).collect();
        groups.sort_by_key(|group| group.group);
        for group in &mut groups {
            let shard = directory.shard(GroupId(group.group));
            group.wanted = shard.map_or_else(|| directory.keepers.clone(), |shard| shard.wanted.clone());
            group.slots = directory.slot_count(GroupId(group.group));
            for lag in &mut group.lags {
                lag.is_silent = self.router.clocks().is_unresponsive(lag.node);
            }
        }
        let node = |(id, entry): (&u64, &NodeEntry)| wire::Node {
            id: *id,
            peer_address: entry.peer_address.clone(),
            client_address: entry.client_address.clone(),
        };
        let nodes = directory.nodes.iter().map(node).collect();
        let shards_last = directory.next_shard() - 1;
        wire::StatusReply {
            cluster_id: self.cluster.clone(),
            node: self.node.0,
            groups,
            nodes,
            shards_last,
            behaviour: u32::from(directory.behaviour),
            clock_ahead_ms: self.router.clocks().ahead_ms(),
            access: directory.access.mode().name().to_owned(),
            standby: self.standby_status(&directory),
            fence: self.fence_status(),
            takeover: directory.takeover.as_ref().map(|takeover| failover_status(takeover, directory.term)),
            log_time: self.router.clocks().log_time().latest().max(self.router.clocks().system_time()),
            standbys: self.standby_reports(),
            split: directory.shard_split.as_ref().map(|split| wire::SplitStatus {
                shard: split.shard.group,
                parent: split.parent,
                blocks_customers: split.let_go_at.is_some(),
            }),
        }
    }

    /// The cluster's id, as 32 hexadecimal digits.
    pub(crate) fn cluster_id(&self) -> &str {
        &self.cluster
    }

    /// Founds the cluster: the directory's group among all nodes, then the directory's first words.
    pub async fn bootstrap(&self, request: wire::InitRequest, deadline: Instant) -> Result<(), ServeError> {
        let reject = |reason: String| Err(ServeError::Rejected(reason));
        if !request.nodes.iter().any(|node| node.id == self.node.0) {
            return reject(format!(
                "the nodes that are named do not include {}, which was asked to found the cluster: name it too",
                self.node
            ));
        }
        if request.shards == 0 || request.shards > SHARDS_MAX {
            return reject(format!("shards: 1 to {SHARDS_MAX}"));
        }
        if request.replicas != 0 && !SUPPORTED_REPLICA_COUNTS.contains(&request.replicas) {
            return reject(
                "replicas: 3, or 5 where each shard is to outlive the loss of two nodes".to_owned(),
            );
        }
        // An earlier release knows three, and cannot read of others.
        let replicas = if request.replicas == SUPPORTED_REPLICA_COUNTS[0] { 0 } else { request.replicas };
        let members: Members = request
            .nodes
            .iter()
            .map(|node| (NodeId(node.id), Peer { address: node.peer_address.clone() }))
            .collect();
        if members.len() != request.nodes.len() {
            return reject("a node is named twice".to_owned());
        }
        let current = self.router.directory();
        if !current.is_initialised() && !self.router.rejections_by_peers().is_empty() {
            return reject(self.uninitialised_reason());
        }
        if current.standby.is_some() {
            return reject(
                "this site is a standby: it was founded by fen cluster follow, and needs no init".to_owned(),
            );
        }
        if current.is_initialised() {
            let shards = current.shards.len();
            let is_same_cluster = request.nodes.iter().all(|node| current.node(NodeId(node.id)).is_some())
                && usize::try_from(request.shards).is_ok_and(|requested| requested <= shards);
            let reason = format!(
                "the cluster has been founded before, with {} nodes and {shards} shards: fen cluster add-node, add-shard",
                current.nodes.len()
            );
            return if is_same_cluster {
                self.wait_for_behaviour(current.behaviour, deadline).await
            } else {
                reject(reason)
            };
        }
        let group = self.router.directory_group().ok_or(ServeError::NotLeader(None))?;
        group.bootstrap(&members).await?;
        let nodes: BTreeMap<u64, NodeEntry> = request
            .nodes
            .into_iter()
            .map(|node| {
                let entry =
                    NodeEntry { peer_address: node.peer_address, client_address: node.client_address };
                (node.id, entry)
            })
            .collect();
        let change = DirectoryChange::Found { nodes, shards: request.shards, replicas };
        self.router.change(&change, deadline).await?;
        // A new cluster has no earlier ways: it begins with the newest that all its nodes know.
        if self.upgrade(None, deadline).await.is_err() {
            // One of them may only just be starting.
            let wait_deadline = deadline.min(Instant::now() + BOOTSTRAP_TIMEOUT);
            while Instant::now() < wait_deadline && self.releases().await.iter().any(|node| !node.fault.is_empty())
            {
                tokio::time::sleep(BOOTSTRAP_POLL_INTERVAL).await;
            }
            if let Err(error) = self.upgrade(None, deadline).await {
                tracing::warn!(fault = %error, "the cluster begins with its first behaviour: fen cluster upgrade");
            }
        }
        self.wait_for_behaviour(self.router.latest_directory(deadline).await?.behaviour, deadline).await
    }

    /// Waits until a version is in every shard's log: what came before that would go by the first rules, a loan for all its life.
    async fn wait_for_behaviour(&self, version: u16, deadline: Instant) -> Result<(), ServeError> {
        let is_active =
            |directory: &Directory| directory.shards.iter().all(|shard| shard.behaviour >= version);
        if self.router.wait_for_directory(is_active, deadline).await {
            return Ok(());
        }
        let reason = "the cluster is founded, and not all of its shards have begun yet: ask again";
        Err(ServeError::Unavailable(reason.to_owned()))
    }

    /// Hands a group's leadership over.
    pub async fn transfer_leader(
        &self,
        group: GroupId,
        to: NodeId,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let request = PeerRequest::Membership(peer_request::MembershipRequest::TransferLeadership(wire::NodeIds { ids: vec![to.0] }));
        if group == GroupId::DIRECTORY {
            return self.router.request_directory(&request, deadline).await.map(|_| ());
        }
        if self.router.directory().shard(group).is_none() {
            return Err(ServeError::Rejected(format!("there is no shard {}", group.0)));
        }
        self.router.request(group, &request, deadline).await.map(|_| ())
    }

    /// Keeps a change of the directory; what follows from it is done by and by.
    pub async fn change(&self, change: &DirectoryChange, deadline: Instant) -> Result<(), ServeError> {
        self.router.change(change, deadline).await?;
        tracing::info!(?change, "an operator has changed what the cluster is to be");
        Ok(())
    }

    /// What is still to be done until everything is as wanted.
    pub async fn plan(&self, deadline: Instant) -> Result<wire::PlanReply, ServeError> {
        let response = self.router.request_directory(&PeerRequest::Plan, deadline).await?;
        peer_request::decode_message(response).map_err(ServeError::Unavailable)
    }
}
