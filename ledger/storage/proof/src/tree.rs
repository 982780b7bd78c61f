//! The Merkle tree of RFC 6962, section 2 (unchanged in RFC 9162): its hashes, its proofs and their
//! verification.
//!
//! ```text
//! leaf = SHA-256(0x00 || data)      node = SHA-256(0x01 || left || right)      empty tree = SHA-256("")
//! ```
//!
//! A tree of n leaves splits at the largest power of two below n. Every run of 2^k leaves that starts at a
//! multiple of 2^k is therefore permanently a perfect subtree, whatever is appended later. Storing the hashes
//! of some of these ([`Subtrees`]) is enough to compute all others.
//!
//! **Invariants.** Proof generation and verification follow the two different descriptions in the RFCs
//! (recursive and bitwise), and tests check them against each other.

use crate::error::ProofError;
pub use crate::hash::TreeHash;
use std::ops::Range;

/// The exclusive upper bound on the number of leaves in a tree.
pub const LEAVES_MAX: u64 = 1 << 63;

/// The maximum number of leaves covered by one proof.
pub const NEIGHBOURS_MAX: usize = 1 << 15;

/// A source of the hashes of perfect subtrees.
pub trait Subtrees {
    /// The error returned when a hash is unavailable.
    type Fault;

    /// Returns the hash of the 2^`level` leaves that start at leaf `index` * 2^`level`.
    fn whole(&mut self, level: u32, index: u64) -> Result<TreeHash, Self::Fault>;
}

/// Returns the largest power of two below `length`, which must be at least 2.
fn split_point(length: u64) -> u64 {
    assert!(length >= 2, "only a range of at least two leaves can be split");
    1 << (length - 1).ilog2()
}

/// Returns the hash of the leaves from `first` up to `end`. The range must result from the tree's own splits.
fn range_hash<S: Subtrees>(trees: &mut S, first: u64, end: u64) -> Result<TreeHash, S::Fault> {
    let length = end - first;
    if length.is_power_of_two() {
        assert!(first.is_multiple_of(length), "a perfect subtree must start at a multiple of its length");
        return trees.whole(length.ilog2(), first >> length.ilog2());
    }
    let middle = first + split_point(length);
    let left = range_hash(trees, first, middle)?;
    Ok(TreeHash::node(&left, &range_hash(trees, middle, end)?))
}

/// Returns the root of the tree of the first `size` leaves.
pub fn root<S: Subtrees>(trees: &mut S, size: u64) -> Result<TreeHash, S::Fault> {
    if size == 0 { Ok(TreeHash::empty()) } else { range_hash(trees, 0, size) }
}

/// Returns the inclusion proof of leaf `index` in the tree of `size` leaves, from its sibling up to a child
/// of the root.
///
/// # Panics
/// Panics if the tree has no such leaf.
pub fn inclusion<S: Subtrees>(trees: &mut S, index: u64, size: u64) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(index < size, "the leaf must be in the tree");
    let (mut first, mut end, mut path) = (0, size, Vec::new());
    while end - first > 1 {
        let middle = first + split_point(end - first);
        if index < middle {
            path.push(range_hash(trees, middle, end)?);
            end = middle;
        } else {
            path.push(range_hash(trees, first, middle)?);
            first = middle;
        }
    }
    path.reverse();
    Ok(path)
}

/// Returns the proof for a range of adjacent leaves in the tree of `size` leaves. For each level from the
/// leaves up, it has the hash to their left and then the hash to their right, if these exist. For a single
/// leaf, it equals the inclusion proof.
///
/// # Panics
/// Panics if the range is empty or extends beyond the tree.
pub fn neighbours<S: Subtrees>(
    trees: &mut S,
    leaves: &Range<u64>,
    size: u64,
) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(
        leaves.start < leaves.end && leaves.end <= size,
        "the range of leaves must be non-empty and within the tree"
    );
    let (mut first, mut last, mut end, mut path) = (leaves.start, leaves.end - 1, size - 1, Vec::new());
    for level in 0_u32.. {
        if end == 0 {
            break;
        }
        let mut node =
            |position: u64| range_hash(trees, position << level, ((position + 1) << level).min(size));
        if first & 1 == 1 {
            path.push(node(first - 1)?);
        }
        if last & 1 == 0 && last < end {
            path.push(node(last + 1)?);
        }
        (first, last, end) = (first >> 1, last >> 1, end >> 1);
    }
    Ok(path)
}

/// Returns the consistency proof between the trees of `older` and `newer` leaves.
///
/// # Panics
/// Panics if the older tree is larger than the newer one.
pub fn consistency<S: Subtrees>(trees: &mut S, older: u64, newer: u64) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(older <= newer, "the older tree must not be larger than the newer one");
    let mut path = Vec::new();
    if older == 0 {
        return Ok(path);
    }
    let (mut first, mut end, mut rest) = (0, newer, older);
    // The verifier already has the older root. Any other perfect subtree of the older tree must be included
    // in the proof.
    let mut is_known = true;
    while rest < end - first {
        let middle = first + split_point(end - first);
        if rest <= middle - first {
            path.push(range_hash(trees, middle, end)?);
            end = middle;
        } else {
            path.push(range_hash(trees, first, middle)?);
            rest -= middle - first;
            first = middle;
            is_known = false;
        }
    }
    if !is_known {
        path.push(range_hash(trees, first, end)?);
    }
    path.reverse();
    Ok(path)
}

/// A position on a proof path: the index of a leaf or subtree, and the last index at the same level of the
/// tree.
struct ProofPathCursor {
    node_index: u64,
    last_index_at_level: u64,
}

impl ProofPathCursor {
    /// Returns whether the next hash of the path is a left sibling, after ascending to the level that
    /// determines this.
    fn next_is_left_sibling(&mut self) -> bool {
        if self.node_index & 1 == 1 {
            return true;
        }
        if self.node_index != self.last_index_at_level {
            return false;
        }
        // On the right edge, skip the levels that have no sibling.
        while self.node_index != 0 && self.node_index & 1 == 0 {
            self.move_to_parent();
        }
        true
    }

    fn move_to_parent(&mut self) {
        self.node_index >>= 1;
        self.last_index_at_level >>= 1;
    }
}

/// Verifies an inclusion proof (RFC 9162, section 2.1.3.2).
///
/// # Errors
/// Returns [`ProofError::IndexBeyondTree`], [`ProofError::PathLength`] or [`ProofError::RecordNotInTree`].
pub fn check_inclusion(
    leaf: &TreeHash,
    index: u64,
    size: u64,
    path: &[TreeHash],
    root: &TreeHash,
) -> Result<(), ProofError> {
    if index >= size {
        return Err(ProofError::IndexBeyondTree { index, size });
    }
    let mut cursor = ProofPathCursor { node_index: index, last_index_at_level: size - 1 };
    let mut hash = *leaf;
    for step in path {
        if cursor.last_index_at_level == 0 {
            return Err(ProofError::PathLength);
        }
        hash = if cursor.next_is_left_sibling() {
            TreeHash::node(step, &hash)
        } else {
            TreeHash::node(&hash, step)
        };
        cursor.move_to_parent();
    }
    if cursor.last_index_at_level != 0 {
        return Err(ProofError::PathLength);
    }
    if hash == *root { Ok(()) } else { Err(ProofError::RecordNotInTree { found: hash, stated: *root }) }
}

/// Verifies a proof from [`neighbours`] that these are the leaves starting at index `first`.
///
/// # Errors
/// Returns [`ProofError::IndexBeyondTree`], [`ProofError::PathLength`] or [`ProofError::RecordNotInTree`].
pub fn check_neighbours(
    leaves: Vec<TreeHash>,
    first: u64,
    size: u64,
    path: &[TreeHash],
    root: &TreeHash,
) -> Result<(), ProofError> {
    let range_end = u64::try_from(leaves.len()).ok().and_then(|count| first.checked_add(count));
    let range_end = range_end.filter(|range_end| *range_end <= size && first < *range_end);
    range_end.ok_or(ProofError::IndexBeyondTree { index: first, size })?;
    let (mut nodes, mut position, mut end, mut steps) = (leaves, first, size - 1, path.iter());
    while end > 0 {
        if position & 1 == 1 {
            nodes.insert(0, *steps.next().ok_or(ProofError::PathLength)?);
            position -= 1;
        }
        // Nodes at even positions are left children. The last node of a level may have no sibling and is
        // promoted unchanged.
        let is_odd = nodes.len() & 1 == 1;
        if is_odd && position.saturating_add(u64::try_from(nodes.len()).unwrap_or(u64::MAX)) <= end {
            nodes.push(*steps.next().ok_or(ProofError::PathLength)?);
        }
        let parent = |pair: &[TreeHash]| pair.get(1).map_or(pair[0], |right| TreeHash::node(&pair[0], right));
        nodes = nodes.chunks(2).map(parent).collect();
        (position, end) = (position >> 1, end >> 1);
    }
    match (&nodes[..], steps.next()) {
        ([found], None) if found == root => Ok(()),
        ([found], None) => Err(ProofError::RecordNotInTree { found: *found, stated: *root }),
        _ => Err(ProofError::PathLength),
    }
}

/// The size and root of a tree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TreeHead {
    /// The number of leaves.
    pub size: u64,
    /// The root hash.
    pub root: TreeHash,
}

/// Verifies a consistency proof (RFC 9162, section 2.1.4.2).
///
/// # Errors
/// Returns [`ProofError::OlderIsLarger`], [`ProofError::TwoHistories`], [`ProofError::PathLength`] or
/// [`ProofError::NotAnExtension`].
pub fn check_consistency(older: &TreeHead, newer: &TreeHead, path: &[TreeHash]) -> Result<(), ProofError> {
    if older.size > newer.size {
        return Err(ProofError::OlderIsLarger { older: older.size, newer: newer.size });
    }
    if older.size == newer.size && older.root != newer.root {
        return Err(ProofError::TwoHistories { size: older.size });
    }
    if older.size == newer.size || older.size == 0 {
        let is_empty_tree = older.size != 0 || older.root == TreeHash::empty();
        return match (path, is_empty_tree) {
            ([], true) => Ok(()),
            ([], false) => Err(ProofError::NotAnExtension { older: older.size, newer: newer.size }),
            ([_, ..], _) => Err(ProofError::PathLength),
        };
    }
    let mut cursor = ProofPathCursor { node_index: older.size - 1, last_index_at_level: newer.size - 1 };
    while cursor.node_index & 1 == 1 {
        cursor.move_to_parent();
    }
    // If the older tree is a perfect subtree, the path starts from its root, which the proof omits.
    let (start, steps) = if older.size.is_power_of_two() {
        (older.root, path)
    } else {
        let (start, steps) = path.split_first().ok_or(ProofError::PathLength)?;
        (*start, steps)
    };
    let (mut old, mut new) = (start, start);
    for step in steps {
        if cursor.last_index_at_level == 0 {
            return Err(ProofError::PathLength);
        }
        if cursor.next_is_left_sibling() {
            old = TreeHash::node(step, &old);
            new = TreeHash::node(step, &new);
        } else {
            new = TreeHash::node(&new, step);
        }
        cursor.move_to_parent();
    }
    if cursor.last_index_at_level != 0 {
        return Err(ProofError::PathLength);
    }
    if old == older.root && new == newer.root {
        return Ok(());
    }
    Err(ProofError::NotAnExtension { older: older.size, newer: newer.size })
}

/// All hashes of a perfect tree, whose number of leaves is a power of two.
pub struct PerfectTree {
    /// The levels from the leaves up to the root.
    levels: Vec<Vec<TreeHash>>,
}

impl PerfectTree {
    /// Builds the tree from its leaf hashes.
    ///
    /// # Panics
    /// Panics if the number of leaves is not a power of two.
    pub fn new(leaves: Vec<TreeHash>) -> Self {
        assert!(
            leaves.len().is_power_of_two(),
            "the number of leaves in a perfect tree must be a power of two"
        );
        let mut levels = vec![leaves];
        while let Some(below) = levels.last().filter(|level| level.len() > 1) {
            let above =
                below.as_chunks::<2>().0.iter().map(|pair| TreeHash::node(&pair[0], &pair[1])).collect();
            levels.push(above);
        }
        Self { levels }
    }

    /// Returns the hash of a subtree of 2^`level` leaves, or `None` if it is outside the tree.
    pub fn whole(&self, level: u32, index: u64) -> Option<TreeHash> {
        let level = self.levels.get(usize::try_from(level).ok()?)?;
        level.get(usize::try_from(index).ok()?).copied()
    }

    /// Returns the root hash.
    pub fn root(&self) -> TreeHash {
        self.levels.last().and_then(|level| level.first()).copied().unwrap_or_else(TreeHash::empty)
    }
}
