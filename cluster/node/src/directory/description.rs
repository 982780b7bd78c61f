//! Human-readable descriptions of operator requests, for approvers and for the console's event list.

use super::{DirectoryChange, SplitChange};
use fen_api::cluster_status::group_display_name;

impl DirectoryChange {
    /// Returns a human-readable description of the change.
    pub fn describe(&self) -> String {
        match self {
            Self::WithCaller { change, .. } => change.describe(),
            Self::Join { node, entry } => format!("node {node} joins, at {}", entry.peer_address),
            Self::Replace { lost, node, entry } => {
                format!("node {node}, at {}, takes the place of node {lost}", entry.peer_address)
            }
            Self::Remove { node } | Self::RemoveWithReplacements { node, .. } => {
                format!("node {node} leaves")
            }
            Self::Recover { lost, .. } => format!("a recovery gives up nodes {lost:?}"),
            Self::Readdress { node, entry } => format!("node {node} is at {}", entry.peer_address),
            Self::Move { group, from, to } => {
                format!("{}: its member on node {from} moves to node {to}", group_display_name(*group))
            }
            Self::AddShard { group, nodes, .. } => {
                format!("shard {group} is added on nodes {nodes:?}")
            }
            Self::Split { group, change: SplitChange::Cancel } => {
                format!("the split that adds shard {group} is cancelled")
            }
            Self::Balancer(change) => change.describe().to_owned(),
            Self::Found { .. }
            | Self::FoundAtVersion { .. }
            | Self::Split { .. }
            | Self::ParentReleasedSlots { .. }
            | Self::NewShardReplicasReady { .. }
            | Self::OpenNewShard { .. }
            | Self::SplitDone { .. }
            | Self::DepartingReplicasRemoved { .. }
            | Self::NodeRemovalCompleted { .. }
            | Self::RecordDataDirectoryId { .. }
            | Self::PutProduct(_)
            | Self::ProductsRegistered { .. }
            | Self::RaiseBehaviour { .. }
            | Self::ShardBehaviourVersionReached { .. }
            | Self::UpgradeCompleted { .. }
            | Self::CloseDay { .. }
            | Self::ShardGrantsVersionReached { .. }
            | Self::CommandFailed { .. }
            | Self::Site(_)
            | Self::GrantWithRequestId(_)
            | Self::Access(_) => "the directory changes".to_owned(),
        }
    }
}
