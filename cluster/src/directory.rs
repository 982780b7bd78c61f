//! Group 0: who holds what, and what shall become of it. Nodes, shards and their members, which slot lies on which
//! shard, the products, the days that are closed, and beside them the registry of payment files.
//!
//! It is small, and changes seldom; every node holds all of it. Its commands and its snapshot are JSON with a version,
//! so that a person can read them and an older node can refuse what it does not know.
//!
//! **The plan.** An operator changes only what is *wanted*: which nodes shall be a group's voters. The node that leads
//! this group compares what is wanted with what is, and takes the next step (see `reconciler`). So
//! there is nothing to resume: the next leader compares again.

pub mod batch_split;
mod change;
mod change_authorisation;
pub(crate) mod command_content;
mod description;
mod machine;
mod node_removal;
mod skipped;
mod shard_split;
mod site;
mod daily_limits;

pub use change::DirectoryChange;
pub use machine::DirectoryMachine;
pub(crate) use machine::{
    SUBDIRECTORY, IDLE, DirectoryBackup, idle_entry_batch, log_time_of, registry_entry_batch,
    registry_entry_batch_at, registry_entry_batch_by,
};
pub(crate) use node_removal::SINCE as LEAVING_SINCE;
pub(crate) use skipped::SINCE as PASSED_OVER_SINCE;
pub use skipped::{Failure, SkippedCommand};
pub use site::{FollowedEntry, SiteChange, SiteFence, Standby, Takeover};

use fen_access::Access;
use fen_book::home::{SLOTS, Slot, Slots};
use fen_net::{INITIAL_BEHAVIOUR, NodeId, Peers};
use fen_raft::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const VERSION: u32 = 1;
/// Shards of one cluster, at most.
pub const SHARDS_MAX: u32 = 256;
/// Members of one shard's group, where there are so many nodes and the founders wanted no others.
pub const DEFAULT_REPLICAS: usize = 3;
/// Members of one shard's group that can be wanted: an even number outlives no more lost nodes than the one below it.
pub const SUPPORTED_REPLICA_COUNTS: [u32; 2] = [3, 5];
/// Voters of the directory's own group, where there are so many nodes.
pub const DIRECTORY_VOTERS: usize = 5;

/// A node as others reach it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct NodeEntry {
    /// Where its peers reach it, host and port.
    pub peer_address: String,
    /// Where clients reach it, host and port.
    pub client_address: String,
}

/// A shard's group.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ShardEntry {
    /// The group's number, from 1.
    pub group: u32,
    /// The nodes that founded it. Who belongs to it now, the group itself knows.
    pub founders: Vec<u64>,
    /// All nodes that hold it or are about to.
    pub holders: Vec<u64>,
    /// The nodes that shall be its voters.
    #[serde(default)]
    pub wanted: Vec<u64>,
    /// How many of the directory's products, from the first on, lie on its shelf.
    #[serde(default)]
    pub shelved: usize,
    /// Whether it began with a copy of another one's books: its group is never founded, but grows from that copy.
    #[serde(default)]
    pub is_copy: bool,
    /// As which version it behaves: from its log.
    #[serde(default = "initial_behaviour")]
    pub behaviour: u16,
    /// How many changes of who may do what are in its log.
    #[serde(default)]
    pub grants: u32,
}

/// A shard that takes over a part of another one's customers; see `directory/shard_split.rs`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ShardSplit {
    /// The shard to be. Its first founder makes the copy.
    pub shard: ShardEntry,
    /// Whose customers.
    pub parent: u32,
    /// Which slots.
    slots: Vec<u16>,
    /// Where in the parent's log those customers were let go: the copy has to reach so far.
    #[serde(default)]
    pub let_go_at: Option<u64>,
    /// Whether its members are complete, so that it outlives any of them.
    #[serde(default)]
    pub is_whole: bool,
    /// Whether it serves its customers, or is given up since its first founder was lost with the only copy; what is left to
    /// do is the parent's.
    #[serde(default)]
    pub end: Option<SplitOutcome>,
}

/// How a shard split ended.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub enum SplitOutcome {
    /// The shard is there.
    Open,
    /// There is no such shard, and its customers are the parent's again.
    GivenUp,
}

/// A product as it was put, for the shards to take in this order.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ProductEntry {
    /// The product's id, in decimal.
    pub id: String,
    /// Its currency.
    pub ledger: u32,
    /// The book's command, in hex.
    pub command: String,
}

/// A run of slots on one shard.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct SlotRange {
    first: u16,
    group: u32,
}

/// What the directory says.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Directory {
    version: u32,
    /// By id.
    pub nodes: BTreeMap<u64, NodeEntry>,
    /// In order of their groups.
    pub shards: Vec<ShardEntry>,
    slots: Vec<SlotRange>,
    /// How many members each shard's group is to have; nought is [`REPLICAS`].
    #[serde(default, skip_serializing_if = "is_default")]
    replicas: u32,
    /// The shard that is being made, one at a time. Nobody asks it for anything before it is open.
    #[serde(default, rename = "birth")]
    pub shard_split: Option<ShardSplit>,
    /// The highest number of a shard that was given up; it is never given again.
    #[serde(default)]
    given_up: u32,
    /// The nodes that shall vote on the directory itself.
    #[serde(default)]
    pub keepers: Vec<u64>,
    /// Nodes that are on their way out.
    #[serde(default)]
    pub leaving: BTreeSet<u64>,
    /// Nodes that are gone; their ids are never given again.
    #[serde(default)]
    retired: BTreeSet<u64>,
    /// The data folder that each node runs on, as far as it is known: see [`fen_net::Who`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) folders: BTreeMap<u64, u64>,
    /// All products, in the order in which they were put.
    #[serde(default)]
    pub products: Vec<ProductEntry>,
    /// The last day that is closed, or is being closed, on every shard.
    #[serde(default)]
    pub closed_through: Option<i32>,
    /// Who may do what.
    #[serde(default, skip_serializing_if = "Access::is_empty")]
    pub access: Access,
    /// Commands that failed on a majority of a shard's members: every reader of its log passes them over.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<SkippedCommand>,
    /// Commands that have failed on fewer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Failure>,
    /// Where this site follows another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// Where another site has taken its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<SiteFence>,
    /// Where it has taken another one's place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Takeover>,
    /// How many sites have taken over since the first one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) term: u64,
    /// As which version the cluster behaves, see [`fen_net::Release`]; its shards follow.
    #[serde(default = "initial_behaviour")]
    pub behaviour: u16,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn initial_behaviour() -> u16 {
    INITIAL_BEHAVIOUR
}

impl Directory {
    /// What an earlier release did not write is as it was then: all holders are voters, all nodes keep the directory.
    fn fill_legacy_defaults(&mut self) {
        for shard in &mut self.shards {
            if shard.wanted.is_empty() {
                shard.wanted.clone_from(&shard.holders);
            }
        }
        if self.keepers.is_empty() {
            self.keepers = self.nodes.keys().copied().collect();
        }
    }

    /// How many members each shard's group is to have, where there are so many nodes.
    pub fn replicas(&self) -> usize {
        usize::try_from(self.replicas).ok().filter(|replicas| *replicas > 0).unwrap_or(DEFAULT_REPLICAS)
    }

    /// Whether the cluster has been founded.
    pub fn is_initialised(&self) -> bool {
        !self.shards.is_empty()
    }

    /// The shard that holds a slot; `None` before the founding.
    pub fn shard_of(&self, slot: Slot) -> Option<GroupId> {
        let after = self.slots.partition_point(|range| range.first <= slot.number());
        self.slots.get(after.checked_sub(1)?).map(|range| GroupId(range.group))
    }

    /// A shard's entry, also while it is being made.
    pub fn shard(&self, group: GroupId) -> Option<&ShardEntry> {
        self.groups().find(|shard| shard.group == group.0)
    }

    /// The number of the next shard.
    pub fn next_shard(&self) -> u32 {
        self.groups().last().map_or(0, |shard| shard.group).max(self.given_up) + 1
    }

    /// All shards, the one that is being made among them.
    pub fn groups(&self) -> impl Iterator<Item = &ShardEntry> {
        self.shards.iter().chain(self.active_split().map(|shard_split| &shard_split.shard))
    }

    /// The shard split that is not over yet for customers.
    pub fn active_split(&self) -> Option<&ShardSplit> {
        self.shard_split.as_ref().filter(|shard_split| shard_split.end.is_none())
    }

    /// Whether a slot is on its way to another shard.
    pub fn is_moving(&self, slot: Slot) -> bool {
        self.active_split().is_some_and(|shard_split| shard_split.slots.binary_search(&slot.number()).is_ok())
    }

    /// The slots of a shard split's parent: those that stay, and those that move.
    pub fn slots_after_split(&self, shard_split: &ShardSplit) -> (Slots, Slots) {
        let (mut staying, mut moving) = (Slots::NONE, Slots::NONE);
        for slot in &shard_split.slots {
            moving.add(*slot);
        }
        for slot in self.slots_in(shard_split.parent) {
            staying.add(slot);
        }
        (staying.without(&moving), moving)
    }

    /// The slots of a shard, in order.
    fn slots_in(&self, group: u32) -> impl Iterator<Item = u16> {
        let ends = self.slots.iter().skip(1).map(|range| range.first).chain([SLOTS]);
        let ranges = self.slots.iter().zip(ends).filter(move |(range, _)| range.group == group);
        ranges.flat_map(|(range, end)| range.first..end)
    }

    /// Whether a node would be told from one that comes with another disk under its id.
    pub fn is_identified(&self, node: NodeId) -> bool {
        self.folders.contains_key(&node.0)
    }

    /// By what nodes know each other.
    pub(crate) fn peers(&self) -> Peers {
        let addresses = self.nodes.iter().map(|(id, entry)| (*id, entry.peer_address.clone()));
        Peers { data_dir_ids: self.folders.clone(), addresses: addresses.collect(), removed: self.retired.clone() }
    }

    /// A node's entry.
    pub fn node(&self, node: NodeId) -> Option<&NodeEntry> {
        self.nodes.get(&node.0)
    }

    /// How many slots a shard holds.
    pub fn slot_count(&self, group: GroupId) -> u32 {
        self.slots_in(group.0).map(|_| 1).sum()
    }

    /// The version of a product that was put last.
    pub fn product(&self, id: u128) -> Option<&ProductEntry> {
        let id = id.to_string();
        self.products.iter().rev().find(|product| product.id == id)
    }
}
