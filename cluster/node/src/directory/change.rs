//! Changes to the cluster directory and their validation rules. They apply identically on every node, and a
//! rejection carries a reason.

use super::error::{ChangeError, UndecodableChange};
use super::grant_requests::GrantRequest;
use super::{
    BalancerChange, Directory, NodeEntry, ProductEntry, ShardEntry, SiteChange, SplitChange, is_default,
};
use bytes::Bytes;
use fen_access::AccessChange;
use fen_api::request_id::RequestId;
use fen_book::Behaviour;
use fen_shard::request_table::StoredRequestId;
use fen_shard::skipped::FailedCommand;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of products in a cluster, counting each version.
const PRODUCTS_MAX: usize = 4_096;

/// A change to the cluster directory. Changes are idempotent.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum DirectoryChange {
    /// Initialises a cluster at the first behaviour version. Only replay reads it.
    Found {
        /// The nodes, by id.
        nodes: BTreeMap<u64, NodeEntry>,
        /// The number of shards, from 1 to [`SHARDS_MAX`](super::SHARDS_MAX).
        shards: u32,
        /// The number of replicas per shard, one of
        /// [`SUPPORTED_REPLICA_COUNTS`](super::SUPPORTED_REPLICA_COUNTS). Zero means 3.
        #[serde(default, skip_serializing_if = "is_default")]
        replicas: u32,
    },
    /// The first change: initialises the cluster with these nodes and shards, and activates a behaviour version and the
    /// balancer.
    FoundAtVersion {
        /// The nodes, by id.
        nodes: BTreeMap<u64, NodeEntry>,
        /// The number of shards.
        shards: u32,
        /// The number of replicas per shard. Zero means 3.
        replicas: u32,
        /// The behaviour version.
        version: u16,
        /// The zone of each node that has one.
        #[serde(default, skip_serializing_if = "is_default")]
        zones: BTreeMap<u64, String>,
    },
    /// Adds a node. It becomes a desired replica of every shard that has fewer than
    /// [`Directory::desired_replica_count`].
    Join {
        /// The node's id, which must never have been used.
        node: u64,
        /// The node's addresses.
        entry: NodeEntry,
    },
    /// Replaces a lost node with a new one in every group.
    Replace {
        /// The lost node.
        lost: u64,
        /// The new node's id, which must never have been used.
        node: u64,
        /// The new node's addresses.
        entry: NodeEntry,
    },
    /// Moves a shard's replica to another node.
    Move {
        /// The shard.
        group: u32,
        /// The source node.
        from: u64,
        /// The target node.
        to: u64,
    },
    /// Adds a shard that takes over half of another shard's slots.
    AddShard {
        /// The new shard's number, which must be the next one.
        group: u32,
        /// Its nodes. The first one makes the initial copy.
        nodes: Vec<u64>,
        /// The shard to split. 0 selects the one with the most slots.
        #[serde(default)]
        from: u32,
    },
    /// Records that the parent of the new shard has released its customers.
    #[serde(rename = "let_go")]
    ParentReleasedSlots {
        /// The new shard.
        group: u32,
        /// The position of the release in the parent's log.
        #[serde(rename = "at")]
        parent_log_index: u64,
    },
    /// Records that all replicas of the new shard are in place.
    #[serde(rename = "whole")]
    NewShardReplicasReady {
        /// The new shard.
        group: u32,
    },
    /// Opens the new shard, which then serves its customers.
    #[serde(rename = "open")]
    OpenNewShard {
        /// The new shard.
        group: u32,
    },
    /// Records that the parent of a split has resumed, with or without the affected customers.
    #[serde(rename = "born")]
    SplitDone {
        /// The new or aborted shard.
        group: u32,
    },
    /// Advances or aborts the split in progress.
    Split {
        /// The new shard.
        group: u32,
        /// The change.
        change: SplitChange,
    },
    /// A change to the balancer's state, or a move by the balancer.
    Balancer(BalancerChange),
    /// Records that all departing replicas have left a shard.
    #[serde(rename = "settled")]
    DepartingReplicasRemoved {
        /// The shard.
        group: u32,
        /// The voters that the shard was found to have. The change has no effect if others are desired by now. Empty
        /// in logs before `Behaviour::balances_replicas`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        voters: Vec<u64>,
    },
    /// Records that a departing node no longer belongs to any group.
    #[serde(rename = "retire")]
    NodeRemovalCompleted {
        /// The node's id.
        node: u64,
    },
    /// Starts removing a running node, whose replicas move to other nodes.
    Remove {
        /// The node's id.
        node: u64,
    },
    /// Like [`Self::Remove`], with replacements that were chosen by disk space. Available from
    /// `Behaviour::balances_replicas`.
    RemoveWithReplacements {
        /// The node's id.
        node: u64,
        /// The node that takes the replica, by shard. An entry is ignored if that node cannot take it.
        replacements: BTreeMap<u32, u64>,
    },
    /// Continues without the nodes that a recovery has given up.
    Recover {
        /// Those nodes.
        lost: BTreeSet<u64>,
        /// The node that has the recovered shards.
        node: u64,
        /// The recovered shards.
        shards: Vec<u32>,
    },
    /// Changes a node's addresses.
    Readdress {
        /// The node's id.
        node: u64,
        /// The new addresses.
        entry: NodeEntry,
    },
    /// Records the data directory on which a node was seen. It identifies the node from then on.
    #[serde(rename = "identify")]
    RecordDataDirectoryId {
        /// The node's id.
        node: u64,
        /// See [`fen_net::Incarnation`].
        #[serde(rename = "folder")]
        data_dir_id: u64,
    },
    /// Stores a product for all current and future shards.
    PutProduct(ProductEntry),
    /// Records how many of the products a shard has registered in its catalog.
    #[serde(rename = "shelved")]
    ProductsRegistered {
        /// The shard.
        group: u32,
        /// The number of products, counted from the first.
        count: usize,
    },
    /// Raises the cluster's behaviour version to at least this one.
    #[serde(rename = "behave")]
    RaiseBehaviour {
        /// See [`fen_net::ReleaseVersions`].
        version: u16,
    },
    /// Records that a shard has reached this behaviour version.
    #[serde(rename = "behaves")]
    ShardBehaviourVersionReached {
        /// The shard.
        group: u32,
        /// The version.
        version: u16,
    },
    /// Records that the data has been converted for this behaviour version, so that clients are served.
    UpgradeCompleted {
        /// The version.
        version: u16,
    },
    /// Records the number of grant changes in a shard's log.
    #[serde(rename = "granted")]
    ShardGrantsVersionReached {
        /// The shard.
        group: u32,
        /// See [`fen_access::AccessControl::grants_version`].
        version: u32,
    },
    /// Records that a command failed on one replica of a shard.
    CommandFailed {
        /// The shard.
        group: u32,
        /// The node of the replica.
        node: u64,
        /// The command and the cause of the failure.
        #[serde(rename = "failed")]
        failed_command: Box<FailedCommand>,
    },
    /// Requests that a day and all earlier days be closed on every shard. From behaviour version 6, it replaces a
    /// recorded day that is further ahead than one day-end can close.
    CloseDay {
        /// The day, in days since 1970-01-01.
        through: i32,
    },
    /// A change to access control or to proposals awaiting maker-checker approval.
    Access(Box<AccessChange>),
    /// A grant or revocation that is applied at most once.
    GrantWithRequestId(Box<GrantRequest>),
    /// A change to the relationship between this site and another.
    Site(Box<SiteChange>),
    /// Another change together with its caller.
    #[serde(rename = "asked")]
    WithCaller {
        /// The caller as recorded in history, including the approver.
        #[serde(rename = "by")]
        caller: String,
        /// The requested change.
        change: Box<DirectoryChange>,
    },
}

impl DirectoryChange {
    /// Wraps a change to access control. The request id is used only for a grant or revocation without a proposal.
    pub fn for_access_change(change: AccessChange, request_id: Option<RequestId>) -> Self {
        match (change, request_id.map(StoredRequestId)) {
            (AccessChange::GrantOrRevokeRole { command, by, at, proposal: None }, Some(id)) => {
                Self::GrantWithRequestId(Box::new(GrantRequest {
                    id,
                    command,
                    requester: by,
                    received_at_ms: at,
                }))
            }
            (change, _unused_id) => Self::Access(Box::new(change)),
        }
    }

    /// Encodes the change for the log.
    pub fn encode(&self) -> Bytes {
        Bytes::from(serde_json::to_vec(self).expect("a change is always serializable"))
    }

    /// Encodes a grant with a request id for the log, with the leader's time. Returns `None` for other changes.
    ///
    /// The request table would mistake the gateway's time in a delayed copy for a clock that was set back, and apply the
    /// copy again. Log time is unsuitable, because it stays ahead after a wrong clock and could block revocations.
    pub(crate) fn encode_with_leader_time(self, now_ns: u64) -> Option<Bytes> {
        let Self::GrantWithRequestId(mut request) = self else { return None };
        request.received_at_ms = now_ns / 1_000_000;
        Some(Self::GrantWithRequestId(request).encode())
    }

    /// Decodes a change from the log, or returns why this release cannot read it.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, UndecodableChange> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

impl Directory {
    /// Applies a change, or returns the reason for rejecting it. After a rejection, this directory value must
    /// be discarded.
    pub fn apply_change(&mut self, change: DirectoryChange) -> Result<(), ChangeError> {
        if !matches!(change, DirectoryChange::Found { .. } | DirectoryChange::FoundAtVersion { .. })
            && !self.is_initialised()
        {
            return Err(ChangeError::NotInitialised);
        }
        match change {
            DirectoryChange::Found { nodes, shards, replicas } => self.initialise(nodes, shards, replicas),
            DirectoryChange::FoundAtVersion { nodes, shards, replicas, version, zones } => {
                self.initialise_at_version(version, nodes, zones, shards, replicas)
            }
            DirectoryChange::Balancer(change) => self.change_balancer(change),
            DirectoryChange::Split { group, change } => self.change_split(group, change),
            DirectoryChange::Join { node, entry } => self.join_node(node, entry),
            DirectoryChange::Replace { lost, node, entry } => self.replace_lost_node(lost, node, entry),
            DirectoryChange::Move { group, from, to } => {
                self.record_manual_placement(group);
                self.move_replica(group, from, to)
            }
            DirectoryChange::AddShard { group, nodes, from } => self.start_shard_split(group, nodes, from),
            DirectoryChange::ParentReleasedSlots { group, parent_log_index } => {
                if let Some(shard_split) = self.active_split_mut(group) {
                    shard_split.parent_release_log_index.get_or_insert(parent_log_index);
                }
                Ok(())
            }
            DirectoryChange::NewShardReplicasReady { group } => {
                if let Some(shard_split) = self.active_split_mut(group) {
                    shard_split.is_fully_replicated = true;
                }
                Ok(())
            }
            DirectoryChange::OpenNewShard { group } => {
                self.activate_split_shard(group);
                Ok(())
            }
            DirectoryChange::SplitDone { group } => {
                self.finish_split(group);
                Ok(())
            }
            DirectoryChange::DepartingReplicasRemoved { group, voters } => {
                let shard = self.shard_mut(group)?;
                if voters.is_empty() || voters == shard.desired_voters {
                    shard.replica_nodes.clone_from(&shard.desired_voters);
                }
                Ok(())
            }
            DirectoryChange::NodeRemovalCompleted { node } => self.finish_node_removal(node),
            DirectoryChange::Remove { node } => self.start_node_removal(node, &BTreeMap::new()),
            DirectoryChange::RemoveWithReplacements { node, replacements } => {
                self.start_node_removal(node, &replacements)
            }
            DirectoryChange::Recover { lost, node, shards } => self.recover(&lost, node, &shards),
            DirectoryChange::Readdress { node, entry } => self.change_node_addresses(node, entry),
            DirectoryChange::RecordDataDirectoryId { node, data_dir_id } => {
                self.record_data_directory_id(node, data_dir_id);
                Ok(())
            }
            DirectoryChange::PutProduct(product) => self.put_product(product),
            DirectoryChange::ProductsRegistered { group, count } => {
                let product_count = self.products.len();
                let shard = self.shard_mut(group)?;
                shard.registered_product_count = shard.registered_product_count.max(count.min(product_count));
                Ok(())
            }
            DirectoryChange::RaiseBehaviour { version } => {
                self.raise_behaviour(version);
                Ok(())
            }
            DirectoryChange::ShardBehaviourVersionReached { group, version } => {
                let shard = self.shard_mut(group)?;
                shard.behaviour_version = shard.behaviour_version.max(version);
                Ok(())
            }
            DirectoryChange::UpgradeCompleted { version } => {
                self.upgraded_version = self.upgraded_version.max(version);
                Ok(())
            }
            DirectoryChange::ShardGrantsVersionReached { group, version } => {
                let shard = self.shard_mut(group)?;
                shard.grants_version = shard.grants_version.max(version);
                Ok(())
            }
            DirectoryChange::CommandFailed { group, node, failed_command } => {
                self.record_command_failure(group, node, *failed_command)
            }
            DirectoryChange::CloseDay { through } => {
                self.record_closed_day(through);
                Ok(())
            }
            DirectoryChange::Access(change) => {
                self.access_control.apply_change(*change).map_err(ChangeError::AccessChangeRejected)
            }
            DirectoryChange::GrantWithRequestId(request) => self.apply_grant_request(*request),
            DirectoryChange::Site(change) => self.apply_site_change(*change),
            DirectoryChange::WithCaller { caller, change } => {
                self.authorise_change(&caller, &change)?;
                self.apply_change(*change)
            }
        }
    }

    /// Raises the behaviour version, and converts the state whose meaning the new rules change.
    fn raise_behaviour(&mut self, version: u16) {
        let (old, new) = (Behaviour::new(self.behaviour_version), Behaviour::new(version));
        if new.reads_consistent_cuts() && !old.reads_consistent_cuts() {
            // The open day may already have transfers that were reported under the old rule.
            let open_days = i32::from(new.keeps_gross_clearing_on_upgrade_day());
            self.last_gross_clearing_day = self.last_closed_day.map(|day| day.saturating_add(open_days));
        }
        if new.separates_duties() && !old.separates_duties() {
            self.access_control.convert_teller_services();
        }
        self.behaviour_version = self.behaviour_version.max(version);
    }

    pub(super) fn shard_mut(&mut self, group: u32) -> Result<&mut ShardEntry, ChangeError> {
        let unknown = ChangeError::UnknownShard { group };
        let open_split = self
            .split_in_progress
            .as_mut()
            .filter(|shard_split| shard_split.outcome.is_none())
            .map(|shard_split| &mut shard_split.new_shard);
        self.shards.iter_mut().chain(open_split).find(|shard| shard.group == group).ok_or(unknown)
    }

    fn put_product(&mut self, product: ProductEntry) -> Result<(), ChangeError> {
        let last = self.products.iter().rev().find(|other| other.id == product.id);
        if last == Some(&product) {
            return Ok(());
        }
        if last.is_some_and(|last| last.ledger != product.ledger) {
            return Err(ChangeError::ProductCurrencyChanged);
        }
        if self.products.len() >= PRODUCTS_MAX {
            return Err(ChangeError::TooManyProducts { max: PRODUCTS_MAX });
        }
        self.products.push(product);
        Ok(())
    }
}

impl DirectoryChange {
    /// Returns whether the change affects state that a standby replicates, as opposed to nodes and replicas.
    pub(super) fn is_replicated_to_standby(&self) -> bool {
        match self {
            Self::PutProduct(_)
            | Self::ProductsRegistered { .. }
            | Self::RaiseBehaviour { .. }
            | Self::ShardBehaviourVersionReached { .. }
            | Self::UpgradeCompleted { .. }
            | Self::ShardGrantsVersionReached { .. }
            | Self::CloseDay { .. }
            | Self::AddShard { .. }
            | Self::GrantWithRequestId(_)
            | Self::Access(_) => true,
            Self::WithCaller { change, .. } => change.is_replicated_to_standby(),
            Self::Found { .. }
            | Self::FoundAtVersion { .. }
            | Self::Balancer(_)
            | Self::Split { .. }
            | Self::Join { .. }
            | Self::Replace { .. }
            | Self::Move { .. }
            | Self::ParentReleasedSlots { .. }
            | Self::NewShardReplicasReady { .. }
            | Self::OpenNewShard { .. }
            | Self::SplitDone { .. }
            | Self::DepartingReplicasRemoved { .. }
            | Self::NodeRemovalCompleted { .. }
            | Self::Remove { .. }
            | Self::RemoveWithReplacements { .. }
            | Self::Recover { .. }
            | Self::Readdress { .. }
            | Self::RecordDataDirectoryId { .. }
            | Self::CommandFailed { .. }
            | Self::Site(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_node_entry(port: u16) -> NodeEntry {
        NodeEntry { peer_address: format!("h:{port}"), client_address: format!("h:{}", port + 1) }
    }

    fn initialised_directory(nodes: u64) -> Directory {
        let mut directory = Directory::default();
        let port = |node: u64| u16::try_from(node * 10).unwrap();
        let nodes = (1..=nodes).map(|node| (node, sample_node_entry(port(node)))).collect();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        directory
    }

    #[test]
    fn shards_get_five_replicas_when_configured() {
        let mut directory = Directory::default();
        let nodes = (1..=4_u16).map(|node| (u64::from(node), sample_node_entry(node * 10))).collect();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 5 }).unwrap();
        assert!(directory.shards.iter().all(|shard| shard.bootstrap_nodes.len() == 4));
        for node in 5..=6_u16 {
            let entry = sample_node_entry(node * 10);
            directory.apply_change(DirectoryChange::Join { node: u64::from(node), entry }).unwrap();
        }
        assert!(
            directory.shards.iter().all(|shard| shard.desired_voters.len() == 5),
            "the fifth node gets a replica, the sixth does not"
        );
        directory.apply_change(DirectoryChange::Remove { node: 1 }).unwrap();
        assert!(
            directory
                .shards
                .iter()
                .all(|shard| shard.desired_voters.len() == 5 && !shard.desired_voters.contains(&1))
        );
        let restored = directory
            .with_new_nodes((1..=7_u16).map(|node| (u64::from(node), sample_node_entry(node * 10))).collect())
            .unwrap();
        assert!(
            restored.shards.iter().all(|shard| shard.bootstrap_nodes.len() == 5),
            "a restored cluster has the same replica count"
        );
    }

    #[test]
    fn cluster_grows_and_changes_are_idempotent() {
        let mut directory = initialised_directory(1);
        for (node, port) in [(2, 20), (3, 30), (4, 40)] {
            let join = DirectoryChange::Join { node, entry: sample_node_entry(port) };
            directory.apply_change(join.clone()).unwrap();
            let once = directory.clone();
            directory.apply_change(join).unwrap();
            assert_eq!(directory, once);
        }
        assert_eq!(directory.directory_voters, [1, 2, 3, 4]);
        assert!(
            directory.shards.iter().all(|shard| shard.desired_voters == [1, 2, 3]),
            "no more than three replicas"
        );
        let rejected = |change| directory.clone().apply_change(change).unwrap_err();
        assert!(matches!(
            rejected(DirectoryChange::Join { node: 4, entry: sample_node_entry(50) }),
            ChangeError::NodeIdTaken { node: 4 }
        ));
        assert!(matches!(
            rejected(DirectoryChange::Join { node: 5, entry: sample_node_entry(40) }),
            ChangeError::JoinAddressTaken { node: 5, other: 4 }
        ));
        let duplicate = rejected(DirectoryChange::Move { group: 1, from: 1, to: 2 });
        assert!(matches!(duplicate, ChangeError::ReplicaExists { node: 2, group: 1 }));
        assert!(duplicate.to_string().contains("already"));
        assert!(matches!(
            rejected(DirectoryChange::Move { group: 1, from: 4, to: 4 }),
            ChangeError::NoReplica { node: 4, group: 1 }
        ));
        assert!(matches!(
            rejected(DirectoryChange::Move { group: 9, from: 1, to: 4 }),
            ChangeError::UnknownShard { group: 9 }
        ));
        let move_replica = DirectoryChange::Move { group: 1, from: 1, to: 4 };
        directory.apply_change(move_replica.clone()).unwrap();
        directory.apply_change(move_replica).unwrap();
        assert_eq!(directory.shards[0].desired_voters, [2, 3, 4]);
        assert_eq!(
            directory.shards[0].replica_nodes,
            [1, 2, 3, 4],
            "the old node stays a holder until it has left"
        );
        directory
            .apply_change(DirectoryChange::DepartingReplicasRemoved { group: 1, voters: Vec::new() })
            .unwrap();
        assert_eq!(directory.shards[0].replica_nodes, [2, 3, 4]);
    }

    #[test]
    fn replica_stays_if_its_move_began_after_the_voters_were_checked() {
        let mut directory = initialised_directory(5);
        let shard = directory.shard_mut(1).unwrap();
        (shard.replica_nodes, shard.desired_voters) = (vec![1, 2, 3, 4, 5], vec![3, 4, 5]);
        for (voters, replicas) in [(vec![2, 3, 4], vec![1, 2, 3, 4, 5]), (vec![3, 4, 5], vec![3, 4, 5])] {
            directory.apply_change(DirectoryChange::DepartingReplicasRemoved { group: 1, voters }).unwrap();
            assert_eq!(directory.shard_mut(1).unwrap().replica_nodes, replicas);
        }
    }

    #[test]
    fn lost_node_is_replaced_and_its_id_is_never_reused() {
        let mut directory = initialised_directory(3);
        let replace = DirectoryChange::Replace { lost: 2, node: 4, entry: sample_node_entry(20) };
        directory.apply_change(replace.clone()).unwrap();
        directory.apply_change(replace.clone()).unwrap();
        assert_eq!(directory.directory_voters, [1, 4, 3]);
        assert!(
            directory
                .shards
                .iter()
                .all(|shard| shard.desired_voters.contains(&4) && !shard.desired_voters.contains(&2))
        );
        assert!(
            directory.clone().apply_change(DirectoryChange::NodeRemovalCompleted { node: 2 }).is_err(),
            "the node still has shard replicas"
        );
        for group in [1, 2] {
            directory
                .apply_change(DirectoryChange::DepartingReplicasRemoved { group, voters: Vec::new() })
                .unwrap();
        }
        directory.apply_change(DirectoryChange::NodeRemovalCompleted { node: 2 }).unwrap();
        directory.apply_change(replace).unwrap();
        let rejoin = directory.apply_change(DirectoryChange::Join { node: 2, entry: sample_node_entry(90) });
        assert!(matches!(rejoin, Err(ChangeError::NodeIdTaken { node: 2 })));
    }

    #[test]
    fn split_takes_half_the_slots_or_aborts_if_only_copy_is_lost() {
        let mut directory = initialised_directory(4);
        let add = |group| DirectoryChange::AddShard { group, nodes: vec![3, 4], from: 0 };
        directory.apply_change(add(3)).unwrap();
        directory.apply_change(add(4)).unwrap();
        assert!(directory.split_in_progress.is_some(), "a retry refers to the same split");
        let other = DirectoryChange::AddShard { group: 4, nodes: vec![1], from: 2 };
        assert!(matches!(
            directory.clone().apply_change(other.clone()),
            Err(ChangeError::SplitInProgress { group: 3 })
        ));
        assert_eq!(
            (directory.shards.len(), directory.all_shard_entries().count()),
            (2, 3),
            "the new shard is not serving yet"
        );

        // The first bootstrap node is lost with the only copy.
        let mut aborted = directory.clone();
        aborted
            .apply_change(DirectoryChange::Replace { lost: 3, node: 5, entry: sample_node_entry(80) })
            .unwrap();
        assert_eq!(aborted.all_shard_entries().count(), 2);
        assert!(aborted.clone().apply_change(other).is_err(), "the parent must resume first");
        aborted.apply_change(DirectoryChange::SplitDone { group: 3 }).unwrap();
        assert!(matches!(
            aborted.clone().apply_change(add(3)),
            Err(ChangeError::InvalidShardNumber { next: 4 })
        ));
        // Once the other replicas have the copy, that node is replaced like any other.
        directory
            .apply_change(DirectoryChange::ParentReleasedSlots { group: 3, parent_log_index: 70 })
            .unwrap();
        directory.apply_change(DirectoryChange::NewShardReplicasReady { group: 3 }).unwrap();
        directory
            .apply_change(DirectoryChange::Replace { lost: 3, node: 5, entry: sample_node_entry(80) })
            .unwrap();

        for _attempt in 0..2 {
            directory.apply_change(DirectoryChange::OpenNewShard { group: 3 }).unwrap();
        }
        let slots =
            |directory: &Directory| [1, 2, 3].map(|group| directory.slot_count(fen_raft::GroupId(group)));
        assert_eq!(slots(&directory), [1_024, 2_048, 1_024]);
        assert_eq!(directory.shards[2].desired_voters, [5, 4]);
        directory.apply_change(DirectoryChange::SplitDone { group: 3 }).unwrap();
        directory.apply_change(DirectoryChange::AddShard { group: 4, nodes: vec![1], from: 3 }).unwrap();
        directory.apply_change(DirectoryChange::OpenNewShard { group: 4 }).unwrap();
        assert_eq!(slots(&directory), [1_024, 2_048, 512]);
    }

    #[test]
    fn products_are_ordered_and_cannot_change_currency() {
        let mut directory = initialised_directory(1);
        let product = |ledger, command: &str| {
            DirectoryChange::PutProduct(ProductEntry {
                id: "7".into(),
                ledger,
                encoded_command_hex: command.into(),
            })
        };
        for command in ["aa", "aa", "bb", "aa"] {
            directory.apply_change(product(156, command)).unwrap();
        }
        assert_eq!(directory.products.len(), 3, "the current version is not stored again");
        let rejection = directory.apply_change(product(840, "cc")).unwrap_err();
        assert_eq!(rejection.to_string(), "ledger_must_not_change");
        directory.apply_change(DirectoryChange::ProductsRegistered { group: 1, count: 99 }).unwrap();
        assert_eq!(directory.shards[0].registered_product_count, 3);
    }
}
