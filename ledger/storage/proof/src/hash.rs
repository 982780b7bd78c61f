//! The hashes of a Merkle tree, as computed by [`tree`](crate::tree).

use crate::sha256::sha256;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The hash of a leaf, a node or a tree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TreeHash([u8; 32]);

impl TreeHash {
    /// Wraps 32 bytes.
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the 32 bytes.
    pub const fn bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns the hash of the empty tree.
    pub fn empty() -> Self {
        Self(sha256(&[]))
    }

    /// Returns the hash of a leaf.
    pub fn leaf(data: &[u8]) -> Self {
        Self(sha256(&[&[0], data]))
    }

    /// Returns the hash of an interior node from its two children.
    pub fn node(left: &Self, right: &Self) -> Self {
        Self(sha256(&[&[1], &left.0, &right.0]))
    }
}

impl std::fmt::Display for TreeHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&STANDARD.encode(self.0))
    }
}

impl std::fmt::Debug for TreeHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TreeHash({self})")
    }
}
