//! The Merkle tree of RFC 6962, section 2 (the same in RFC 9162): its hashes, its proofs, and their checks.
//!
//! ```text
//! leaf = SHA-256(0x00 || data)      node = SHA-256(0x01 || left || right)      empty tree = SHA-256("")
//! ```
//!
//! A tree of n leaves splits at the largest power of two below n. So every run of 2^k leaves that begins at a
//! multiple of 2^k is a whole subtree for ever, whatever comes after it: who keeps the hashes of some of these
//! ([`Subtrees`]) can answer for all.
//!
//! **Invariants.** Makers and checkers are written from the two different descriptions that the RFCs give of them
//! (recursive and by bits) and are held against each other by tests.

use crate::error::ProofError;
pub use crate::hash::TreeHash;
#[allow(deprecated, reason = "programs written for release 0.2.0 know it by this name")]
pub use crate::released::Head;
use std::ops::Range;

/// A tree has fewer leaves than this.
pub const LEAVES_MAX: u64 = 1 << 63;

/// The most leaves that one proof is made for at once.
pub const NEIGHBOURS_MAX: usize = 1 << 15;

/// Who knows the hashes of whole subtrees.
pub trait Subtrees {
    /// Why a hash could not be had.
    type Fault;

    /// The hash over the 2^`level` leaves that begin with leaf `index` * 2^`level`.
    fn whole(&mut self, level: u32, index: u64) -> Result<TreeHash, Self::Fault>;
}

/// The largest power of two below `length`, which is at least 2.
fn split(length: u64) -> u64 {
    assert!(length >= 2, "only what has two leaves is split");
    1 << (length - 1).ilog2()
}

/// The hash over the leaves from `first` up to `end`, a range that the tree's own splits lead to.
fn range_hash<S: Subtrees>(trees: &mut S, first: u64, end: u64) -> Result<TreeHash, S::Fault> {
    let length = end - first;
    if length.is_power_of_two() {
        assert!(first.is_multiple_of(length), "splits lead to whole subtrees at multiples of their length");
        return trees.whole(length.ilog2(), first >> length.ilog2());
    }
    let middle = first + split(length);
    let left = range_hash(trees, first, middle)?;
    Ok(TreeHash::node(&left, &range_hash(trees, middle, end)?))
}

/// The root of the tree of the first `size` leaves.
pub fn root<S: Subtrees>(trees: &mut S, size: u64) -> Result<TreeHash, S::Fault> {
    if size == 0 { Ok(TreeHash::empty()) } else { range_hash(trees, 0, size) }
}

/// The inclusion proof of leaf `index` in the tree of `size` leaves: from its sibling up to a child of the root.
///
/// # Panics
/// Where the tree has no such leaf.
pub fn inclusion<S: Subtrees>(trees: &mut S, index: u64, size: u64) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(index < size, "a proof is made for a leaf of the tree");
    let (mut first, mut end, mut path) = (0, size, Vec::new());
    while end - first > 1 {
        let middle = first + split(end - first);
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

/// What leads from neighbouring leaves to the root of the tree of `size` leaves: level by level from the leaves up, the
/// hash to their left, then the one to their right, where there is one. For one leaf it is its inclusion proof.
///
/// # Panics
/// Where there is no leaf among them, or the tree has not all of them.
pub fn neighbours<S: Subtrees>(
    trees: &mut S,
    leaves: &Range<u64>,
    size: u64,
) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(leaves.start < leaves.end && leaves.end <= size, "a proof is made for leaves of the tree");
    let (mut first, mut last, mut end, mut path) = (leaves.start, leaves.end - 1, size - 1, Vec::new());
    for level in 0_u32.. {
        if end == 0 {
            break;
        }
        let mut node = |position: u64| range_hash(trees, position << level, ((position + 1) << level).min(size));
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

/// The consistency proof between the trees of `older` and of `newer` leaves.
///
/// # Panics
/// Where the older tree is the larger one.
pub fn consistency<S: Subtrees>(trees: &mut S, older: u64, newer: u64) -> Result<Vec<TreeHash>, S::Fault> {
    assert!(older <= newer, "a tree grows");
    let mut path = Vec::new();
    if older == 0 {
        return Ok(path);
    }
    let (mut first, mut end, mut rest) = (0, newer, older);
    // The checker has the older root itself; any other whole subtree of the older tree must be told.
    let mut is_known = true;
    while rest < end - first {
        let middle = first + split(end - first);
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

/// Where a path has come to: a leaf's (or subtree's) number and the last number, at one level of the tree.
struct PathCursor {
    position: u64,
    last: u64,
}

impl PathCursor {
    /// Whether the next hash of the path stands to the left; goes up to the level where that is decided.
    fn is_left(&mut self) -> bool {
        if self.position & 1 == 1 {
            return true;
        }
        if self.position != self.last {
            return false;
        }
        // The right edge: levels at which there is no sibling are passed.
        while self.position != 0 && self.position & 1 == 0 {
            self.up();
        }
        true
    }

    fn up(&mut self) {
        self.position >>= 1;
        self.last >>= 1;
    }
}

/// Checks an inclusion proof (RFC 9162, section 2.1.3.2).
///
/// # Errors
/// [`ProofFault::IndexBeyondTree`], [`ProofFault::PathLength`], [`ProofFault::RecordNotInTree`].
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
    let mut cursor = PathCursor { position: index, last: size - 1 };
    let mut hash = *leaf;
    for step in path {
        if cursor.last == 0 {
            return Err(ProofError::PathLength);
        }
        hash = if cursor.is_left() { TreeHash::node(step, &hash) } else { TreeHash::node(&hash, step) };
        cursor.up();
    }
    if cursor.last != 0 {
        return Err(ProofError::PathLength);
    }
    if hash == *root { Ok(()) } else { Err(ProofError::RecordNotInTree { found: hash, stated: *root }) }
}

/// Checks that these are the leaves from number `first` on, as [`neighbours`] proves it.
///
/// # Errors
/// [`ProofFault::IndexBeyondTree`], [`ProofFault::PathLength`], [`ProofFault::RecordNotInTree`].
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
        // Every second one is a left one; the last of a level may have no sibling, and goes up as it is.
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
    /// How many leaves.
    pub size: u64,
    /// The hash over them.
    pub root: TreeHash,
}

/// Checks a consistency proof (RFC 9162, section 2.1.4.2).
///
/// # Errors
/// [`ProofFault::OlderIsLarger`], [`ProofFault::TwoHistories`], [`ProofFault::PathLength`],
/// [`ProofFault::NotAnExtension`].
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
    let mut cursor = PathCursor { position: older.size - 1, last: newer.size - 1 };
    while cursor.position & 1 == 1 {
        cursor.up();
    }
    // Where the older tree is one whole subtree, its root is where the path begins, and is not repeated in it.
    let (start, steps) = if older.size.is_power_of_two() {
        (older.root, path)
    } else {
        let (start, steps) = path.split_first().ok_or(ProofError::PathLength)?;
        (*start, steps)
    };
    let (mut old, mut new) = (start, start);
    for step in steps {
        if cursor.last == 0 {
            return Err(ProofError::PathLength);
        }
        if cursor.is_left() {
            old = TreeHash::node(step, &old);
            new = TreeHash::node(step, &new);
        } else {
            new = TreeHash::node(&new, step);
        }
        cursor.up();
    }
    if cursor.last != 0 {
        return Err(ProofError::PathLength);
    }
    if old == older.root && new == newer.root {
        return Ok(());
    }
    Err(ProofError::NotAnExtension { older: older.size, newer: newer.size })
}

/// All hashes of one whole tree, for a number of leaves that is a power of two.
pub struct PerfectTree {
    /// The leaves, then the level above, up to the root.
    levels: Vec<Vec<TreeHash>>,
}

impl PerfectTree {
    /// Over these leaves' hashes.
    ///
    /// # Panics
    /// Where their number is no power of two.
    pub fn new(leaves: Vec<TreeHash>) -> Self {
        assert!(leaves.len().is_power_of_two(), "a whole tree has a power of two of leaves");
        let mut levels = vec![leaves];
        while let Some(below) = levels.last().filter(|level| level.len() > 1) {
            let above = below.chunks_exact(2).map(|pair| TreeHash::node(&pair[0], &pair[1])).collect();
            levels.push(above);
        }
        Self { levels }
    }

    /// The hash over 2^`level` leaves; `None` where there are not so many.
    pub fn whole(&self, level: u32, index: u64) -> Option<TreeHash> {
        let level = self.levels.get(usize::try_from(level).ok()?)?;
        level.get(usize::try_from(index).ok()?).copied()
    }

    /// The hash over all.
    pub fn root(&self) -> TreeHash {
        self.levels.last().and_then(|level| level.first()).copied().unwrap_or_else(TreeHash::empty)
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{PerfectTree as WholeTree};
