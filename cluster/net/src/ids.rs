//! Node and cluster identifiers.

/// The permanent id of a node. A wiped node must rejoin under a new id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, derive_more::Display)]
#[display("node {_0}")]
pub struct NodeId(pub u64);

/// A cluster id, generated randomly at bootstrap so that nodes of different clusters never mix.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, derive_more::Display)]
#[display("cluster {_0:032x}")]
pub struct ClusterId(pub u128);
