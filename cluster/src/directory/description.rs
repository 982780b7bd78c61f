//! What operators ask for, in words: for who approves it, and for the console's events.

use super::DirectoryChange;
use fen_api::problems::name;

impl DirectoryChange {
    /// For people.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Asked { change, .. } => change.describe(),
            Self::Join { node, entry } => format!("node {node} joins, at {}", entry.peer_address),
            Self::Replace { lost, node, entry } => {
                format!("node {node}, at {}, takes the place of node {lost}", entry.peer_address)
            }
            Self::Remove { node } => format!("node {node} leaves"),
            Self::Readdress { node, entry } => format!("node {node} is at {}", entry.peer_address),
            Self::Move { group, from, to } => {
                format!("{}: its member on node {from} moves to node {to}", name(*group))
            }
            Self::AddShard { group, nodes, .. } => {
                format!("shard {group} is added on nodes {nodes:?}")
            }
            Self::Found { .. }
            | Self::SplitReleased { .. }
            | Self::Whole { .. }
            | Self::Open { .. }
            | Self::SplitDone { .. }
            | Self::MembersLeft { .. }
            | Self::Retire { .. }
            | Self::Identify { .. }
            | Self::PutProduct(_)
            | Self::Shelved { .. }
            | Self::Behave { .. }
            | Self::Behaves { .. }
            | Self::CloseDay { .. }
            | Self::Granted { .. }
            | Self::CommandFailed { .. }
            | Self::Site(_)
            | Self::Access(_) => "the directory changes".to_owned(),
        }
    }
}
