//! The cluster directory (group 0): the cluster's current and desired layout. It holds the nodes, the shards
//! and their replicas, the assignment of slots to shards, the products and the closed days. The payment file
//! registry is stored alongside it.
//!
//! It is small and rarely changes, and every node has a full copy. Its commands and snapshot are versioned
//! JSON, so that operators can read them and an older node can reject what it does not support.
//!
//! **Reconciliation.** An operator changes only the *desired* state: which nodes should be a group's voters.
//! The leader of this group compares the desired state with the actual state and takes the next step (see
//! `reconciler`). There is no progress to resume after a failover: the next leader simply compares again.

mod balancer;
pub mod batch_split;
mod change;
mod change_authorisation;
pub mod closed_day;
pub mod command_content;
mod daily_limits;
mod description;
mod error;
mod followed_split;
mod grant_requests;
mod initialisation;
mod machine;
mod membership;
mod node_removal;
pub(crate) mod placement;
mod recovery;
mod shard_split;
mod site;
mod skipped;
mod split_abort;

pub use balancer::BalancerChange;
pub use change::DirectoryChange;
pub(crate) use followed_split::{SHARD_COPY_LOG_INDEX, SplitEvent};
pub use grant_requests::GrantRequest;
pub use machine::DirectoryMachine;
pub(crate) use machine::install_directory_state;
pub use machine::{
    DIRECTORY_STATE_DIR, DirectoryBackup, IDLE_ENTRY_TAG, idle_entry_batch, log_time_of,
    registry_batch_with_log_time, registry_batch_with_requester,
};
pub use site::{PrimarySiteEntry, SiteChange, SiteFence, SplitCopyOrigin, Standby, Takeover};
pub use skipped::{ReportedCommandFailure, SkippedCommand};
pub use split_abort::SplitChange;

use balancer::BalancerState;
use fen_access::AccessControl;
use fen_book::home::{SLOTS, Slot, Slots};
use fen_net::{INITIAL_BEHAVIOUR, NodeId, PeerRecords};
use fen_raft::GroupId;
use fen_shard::request_table::RequestTable;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const DIRECTORY_FORMAT_VERSION: u32 = 1;
/// Maximum number of shards in a cluster.
pub const SHARDS_MAX: u32 = 256;
/// The maximum number of nodes in a cluster, not counting replacements for lost ones that are still being removed.
pub const NODES_MAX: usize = 256;
/// Default number of replicas per shard, if the cluster has enough nodes.
pub const DEFAULT_REPLICAS: usize = 3;
/// The supported replica counts per shard. An even count tolerates no more node failures than the odd count
/// below it.
pub const SUPPORTED_REPLICA_COUNTS: [u32; 2] = [3, 5];
/// Number of voters in the cluster directory's group, if the cluster has enough nodes.
pub const DIRECTORY_VOTERS: usize = 5;

/// The addresses of a node.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct NodeEntry {
    /// The host and port at which peers reach the node.
    pub peer_address: String,
    /// The host and port at which clients reach the node.
    pub client_address: String,
}

/// The replica group of a shard.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ShardEntry {
    /// The group's number, from 1.
    pub group: u32,
    /// The nodes that bootstrapped the group. Its current membership is stored in the group itself.
    #[serde(rename = "founders")]
    pub bootstrap_nodes: Vec<u64>,
    /// All nodes that have a replica or are about to get one.
    #[serde(rename = "holders")]
    pub replica_nodes: Vec<u64>,
    /// The desired voters.
    #[serde(default)]
    #[serde(rename = "wanted")]
    pub desired_voters: Vec<u64>,
    /// The number of the cluster directory's products, counted from the first, that are registered in the
    /// shard's product catalog.
    #[serde(default, rename = "shelved")]
    pub registered_product_count: usize,
    /// Whether the shard started from a copy of another shard's ledger. Its group is then never bootstrapped,
    /// but grows from that copy.
    #[serde(default)]
    #[serde(rename = "is_copy")]
    pub is_copied_from_parent: bool,
    /// The shard's behaviour version, as recorded in its log.
    #[serde(default = "first_behaviour")]
    #[serde(rename = "behaviour")]
    pub behaviour_version: u16,
    /// The number of grant changes in the shard's log.
    #[serde(default)]
    #[serde(rename = "grants")]
    pub grants_version: u32,
}

/// A split in which a new shard takes over some of another shard's customers. See `directory/shard_split.rs`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ShardSplit {
    /// The new shard. Its first bootstrap node makes the copy.
    #[serde(rename = "shard")]
    pub new_shard: ShardEntry,
    /// The shard that the customers come from.
    #[serde(rename = "parent")]
    pub parent_shard: u32,
    /// The slots that move.
    #[serde(rename = "slots")]
    moving_slots: Vec<u16>,
    /// Whether the parent may have received the command to release those customers. Recorded from behaviour version 6.
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "is_releasing")]
    pub(crate) is_slot_release_requested: bool,
    /// The position in the parent's log at which it released those customers. The copy must reach this
    /// position.
    #[serde(default, rename = "let_go_at")]
    pub parent_release_log_index: Option<u64>,
    /// Whether all replicas of the new shard are in place, so that it survives the loss of any one.
    #[serde(default, rename = "is_whole")]
    pub is_fully_replicated: bool,
    /// The last entry of the parent's log that the copy contains. Recorded from behaviour version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "copied_at")]
    pub copied_parent_log_index: Option<u64>,
    /// The outcome, once it is decided: the new shard serves its customers, or the split was aborted. Any
    /// remaining steps concern only the parent.
    #[serde(default)]
    #[serde(rename = "end")]
    pub outcome: Option<SplitOutcome>,
    /// The nodes on which an aborted split is restarted. Empty if it is not restarted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "restart_on")]
    pub(crate) retry_on_nodes: Vec<u64>,
}

/// The outcome of a shard split.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub enum SplitOutcome {
    /// The new shard is serving.
    #[serde(rename = "open")]
    NewShardServing,
    /// The split was aborted, and the customers belong to the parent again.
    #[serde(rename = "given_up")]
    Aborted,
}

/// A stored version of a product. Shards register these in order.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ProductEntry {
    /// The product's id, in decimal.
    pub id: String,
    /// The product's currency.
    pub ledger: u32,
    /// The book's command, hex-encoded.
    #[serde(rename = "command")]
    pub encoded_command_hex: String,
}

/// A contiguous range of slots on one shard.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct SlotRange {
    #[serde(rename = "first")]
    first_slot: u16,
    #[serde(rename = "group")]
    owner_group: u32,
}

/// The state of the cluster directory.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Directory {
    #[serde(rename = "version")]
    format_version: u32,
    /// The nodes, by id.
    pub nodes: BTreeMap<u64, NodeEntry>,
    /// The shards, ordered by group number.
    pub shards: Vec<ShardEntry>,
    #[serde(rename = "slots")]
    slot_ranges: Vec<SlotRange>,
    /// The desired number of replicas per shard. Zero means [`DEFAULT_REPLICAS`].
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "replicas")]
    replicas_per_shard: u32,
    /// For a restored cluster, the id of the bank's first cluster. Clusters with the same origin have the same customers.
    #[serde(default, rename = "origin", skip_serializing_if = "Option::is_none")]
    pub(crate) origin_cluster_id: Option<String>,
    /// The split in progress, at most one at a time. The new shard receives no requests until it is open.
    #[serde(default, rename = "birth")]
    pub split_in_progress: Option<ShardSplit>,
    /// The highest number of an aborted shard. It is never reused.
    #[serde(default, rename = "given_up")]
    highest_aborted_shard: u32,
    /// The desired voters of the cluster directory's own group.
    #[serde(default, rename = "keepers")]
    pub directory_voters: Vec<u64>,
    /// Nodes that are being removed.
    #[serde(default)]
    #[serde(rename = "leaving")]
    pub departing_nodes: BTreeSet<u64>,
    /// Nodes that have been removed. Their ids are never reused.
    #[serde(default)]
    #[serde(rename = "retired")]
    removed_nodes: BTreeSet<u64>,
    /// Whether a node has been removed while the cluster had at least as many nodes as the replication factor. Recorded
    /// from behaviour version 6.
    #[serde(default, skip_serializing_if = "is_default")]
    has_had_full_replication: bool,
    /// The id of each node's data directory, where known. See [`fen_net::Incarnation`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(rename = "folders")]
    pub(crate) data_dir_ids_by_node: BTreeMap<u64, u64>,
    /// All product versions, in the order in which they were stored.
    #[serde(default)]
    pub products: Vec<ProductEntry>,
    /// The last day that is closed, or is being closed, on every shard.
    #[serde(default)]
    #[serde(rename = "closed_through")]
    pub last_closed_day: Option<i32>,
    /// The last day that began before behaviour version 6, or that was closed before it if release 0.4.0 raised the
    /// version. Up to that day, the trial balance and the journal keep the entries of the clearing accounts, because the
    /// bank may have posted them already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "gross_clearing_through")]
    pub last_gross_clearing_day: Option<i32>,
    /// The access control state.
    #[serde(default, skip_serializing_if = "AccessControl::is_empty")]
    #[serde(rename = "access")]
    pub access_control: AccessControl,
    /// The request ids of recent grants and revocations. Recorded from behaviour version 6.
    #[serde(default, skip_serializing_if = "is_default")]
    grant_requests: RequestTable<()>,
    /// Commands that failed on a quorum of a shard's replicas. Every reader of that shard's log skips them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "passed_over")]
    pub skipped_commands: Vec<SkippedCommand>,
    /// Commands that have failed on fewer replicas than a quorum.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "failures")]
    pub reported_command_failures: Vec<ReportedCommandFailure>,
    /// Set if this site is a standby for another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// Set if this site has been fenced because another site took over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "fence")]
    pub site_fence: Option<SiteFence>,
    /// Set if this site has taken over from another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "takeover")]
    pub site_takeover: Option<Takeover>,
    /// The number of site failovers so far.
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "term")]
    pub(crate) site_failover_count: u64,
    /// The balancer's mode and the nodes' zones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) balancer: BalancerState,
    /// The cluster's behaviour version, which its shards follow. See [`fen_net::ReleaseVersions`].
    #[serde(default = "first_behaviour")]
    #[serde(rename = "behaviour")]
    pub behaviour_version: u16,
    /// The behaviour version up to which `upgrade.rs` has converted the data, or zero.
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "upgraded")]
    pub(crate) upgraded_version: u16,
}

impl ShardEntry {
    /// Returns the entry of an empty shard whose replicas are on `nodes`.
    fn new(group: u32, nodes: Vec<u64>) -> Self {
        Self {
            group,
            bootstrap_nodes: nodes.clone(),
            replica_nodes: nodes.clone(),
            desired_voters: nodes,
            registered_product_count: 0,
            is_copied_from_parent: false,
            behaviour_version: INITIAL_BEHAVIOUR,
            grants_version: 0,
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn first_behaviour() -> u16 {
    INITIAL_BEHAVIOUR
}

impl Directory {
    /// Fills in fields that an earlier release did not write, with that release's semantics: all holders are
    /// voters, and all nodes vote in the cluster directory.
    fn fill_legacy_defaults(&mut self) {
        for shard in &mut self.shards {
            if shard.desired_voters.is_empty() {
                shard.desired_voters.clone_from(&shard.replica_nodes);
            }
        }
        if self.directory_voters.is_empty() {
            self.directory_voters = self.nodes.keys().copied().collect();
        }
    }

    /// Returns the desired number of replicas per shard, given enough nodes.
    pub fn desired_replica_count(&self) -> usize {
        usize::try_from(self.replicas_per_shard)
            .ok()
            .filter(|replicas| *replicas > 0)
            .unwrap_or(DEFAULT_REPLICAS)
    }

    /// Returns whether the cluster has been initialised.
    pub fn is_initialised(&self) -> bool {
        !self.shards.is_empty()
    }

    /// Returns the shard that owns a slot, or `None` before initialisation.
    pub fn shard_of_slot(&self, slot: Slot) -> Option<GroupId> {
        let after = self.slot_ranges.partition_point(|range| range.first_slot <= slot.number());
        self.slot_ranges.get(after.checked_sub(1)?).map(|range| GroupId(range.owner_group))
    }

    /// Returns a shard's entry, even while the shard is being created.
    pub fn shard_entry(&self, group: GroupId) -> Option<&ShardEntry> {
        self.all_shard_entries().find(|shard| shard.group == group.0)
    }

    /// Returns the number of the next shard.
    pub fn next_shard_number(&self) -> u32 {
        self.all_shard_entries().last().map_or(0, |shard| shard.group).max(self.highest_aborted_shard) + 1
    }

    /// Returns whether transfers may pass through clearing accounts. A split converts some reservations even if
    /// it is abandoned and leaves a single shard.
    pub fn may_use_clearing_accounts(&self) -> bool {
        self.next_shard_number() > 2
    }

    /// Returns all shards, including one that is being created.
    pub fn all_shard_entries(&self) -> impl Iterator<Item = &ShardEntry> {
        self.shards.iter().chain(self.active_split().map(|shard_split| &shard_split.new_shard))
    }

    /// Returns the split whose customers are still being moved, if any.
    pub fn active_split(&self) -> Option<&ShardSplit> {
        self.split_in_progress.as_ref().filter(|shard_split| shard_split.outcome.is_none())
    }

    /// Returns whether a slot is being moved to another shard.
    pub fn is_slot_moving(&self, slot: Slot) -> bool {
        self.active_split()
            .is_some_and(|shard_split| shard_split.moving_slots.binary_search(&slot.number()).is_ok())
    }

    /// Returns the slots of a split's parent: those that stay and those that move.
    pub fn slots_after_split(&self, shard_split: &ShardSplit) -> (Slots, Slots) {
        let (mut staying, mut moving) = (Slots::NONE, Slots::NONE);
        for slot in &shard_split.moving_slots {
            moving.add(*slot);
        }
        for slot in self.slots_of_shard(shard_split.parent_shard) {
            staying.add(slot);
        }
        (staying.without(&moving), moving)
    }

    /// Returns the slots of a shard, in order.
    fn slots_of_shard(&self, group: u32) -> impl Iterator<Item = u16> {
        let ends = self.slot_ranges.iter().skip(1).map(|range| range.first_slot).chain([SLOTS]);
        let ranges = self.slot_ranges.iter().zip(ends).filter(move |(range, _)| range.owner_group == group);
        ranges.flat_map(|(range, end)| range.first_slot..end)
    }

    /// Returns whether a node's data directory is known, so that a node with the same id but a different disk
    /// would be detected.
    pub fn has_known_data_directory(&self, node: NodeId) -> bool {
        self.data_dir_ids_by_node.contains_key(&node.0)
    }

    /// Returns the information by which nodes identify each other.
    pub fn peer_identities(&self) -> PeerRecords {
        let addresses = self.nodes.iter().map(|(id, entry)| (*id, entry.peer_address.clone()));
        PeerRecords {
            data_dir_ids: self.data_dir_ids_by_node.clone(),
            addresses: addresses.collect(),
            removed_node_ids: self.removed_nodes.clone(),
        }
    }

    /// Returns a node's entry.
    pub fn node_entry(&self, node: NodeId) -> Option<&NodeEntry> {
        self.nodes.get(&node.0)
    }

    /// Returns the number of slots that a shard owns.
    pub fn slot_count(&self, group: GroupId) -> u32 {
        self.slots_of_shard(group.0).map(|_| 1).sum()
    }

    /// Returns the latest version of a product.
    pub fn latest_product(&self, id: u128) -> Option<&ProductEntry> {
        let id = id.to_string();
        self.products.iter().rev().find(|product| product.id == id)
    }
}
