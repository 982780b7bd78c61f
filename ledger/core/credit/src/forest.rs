//! Boosted trees, evaluated in integer arithmetic.
//!
//! Every node has the expected score of the training cases below it. A step from a node to its child changes
//! the score by the difference, which is the contribution of the feature tested at that node. The base and
//! the contributions therefore add up to the score exactly, and no leaf lookup is needed.
//!
//! **Invariants.** A child is stored after its parent, so every traversal terminates. Missing values follow
//! `LightGBM`'s rules, which are resolved for each node when the file is read.

use crate::logistic::logistic;
use crate::value::Points;

/// The transformation applied to the sum of the trees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OutputTransform {
    /// The sum itself.
    Sum,
    /// A probability, from the logistic function with this steepness.
    Probability(Points),
}

/// A reference to a node's child.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NodeChild {
    /// Another node, by its index.
    Node(u32),
    /// A leaf.
    Leaf,
}

/// The test that a node applies to its feature.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SplitCondition {
    /// Whether the value is at most the threshold, with the directions for missing values and zero.
    AtMost { threshold: i64, missing_left: bool, zero_left: bool },
    /// Whether the value is in a set of categories, stored as a bit set of `words` words starting at `first`.
    InSet { first: u32, words: u32 },
}

/// A node laid out for a single-step move. The first element of each pair applies if the test passes.
#[derive(Clone, Copy, Debug)]
struct TreeNode {
    threshold: i64,
    child_score_deltas: [i64; 2],
    child_indices: [u32; 2],
    feature_index: u16,
    split_flags: u8,
}

const MISSING_GOES_LEFT_FLAG: u8 = 1;
const ZERO_GOES_LEFT_FLAG: u8 = 2;
const CATEGORY_SPLIT_FLAG: u8 = 4;
/// The value in `child_indices` when the child is a leaf.
const LEAF_MARKER: u32 = 1 << 31;

/// An ensemble of trees whose outputs add up to a score.
#[derive(Clone, Default, Debug)]
pub(crate) struct Forest {
    nodes: Vec<TreeNode>,
    roots: Vec<u32>,
    category_bit_sets: Vec<u32>,
    base_score: i64,
}

/// The maximum number of nodes over all trees: that of a maximum-size model with 4,096 leaves per tree.
pub(crate) const NODES_MAX: usize = 1 << 22;

impl Forest {
    /// Adds an expected value to the base score.
    pub(crate) fn add_to_base(&mut self, delta: Points) {
        self.base_score += delta.get();
    }

    /// Returns the number of nodes, which is also the index of the next node to be added.
    pub(crate) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Starts a tree whose root is the next node.
    pub(crate) fn begin_tree(&mut self) {
        self.roots.push(to_u32(self.nodes.len()));
    }

    /// Stores a set of categories, given as a bit set.
    pub(crate) fn store_categories(&mut self, words: &[u32]) -> SplitCondition {
        let first = to_u32(self.category_bit_sets.len());
        self.category_bit_sets.extend(words);
        SplitCondition::InSet { first, words: to_u32(words.len()) }
    }

    /// Adds a node with the feature that it tests, and the child and score change for a passing and a failing
    /// test.
    pub(crate) fn push(
        &mut self,
        feature_index: u16,
        condition: SplitCondition,
        children: [(NodeChild, Points); 2],
    ) {
        let (threshold, split_flags) = match condition {
            SplitCondition::AtMost { threshold, missing_left, zero_left } => {
                let missing = if missing_left { MISSING_GOES_LEFT_FLAG } else { 0 };
                (threshold, missing | if zero_left { ZERO_GOES_LEFT_FLAG } else { 0 })
            }
            SplitCondition::InSet { first, words } => {
                ((i64::from(first) << 32) | i64::from(words), CATEGORY_SPLIT_FLAG)
            }
        };
        let child_indices = children.map(|(child, _)| match child {
            NodeChild::Node(node_index) => node_index,
            NodeChild::Leaf => LEAF_MARKER,
        });
        self.nodes.push(TreeNode {
            threshold,
            child_score_deltas: children.map(|(_, delta)| delta.get()),
            child_indices,
            feature_index,
            split_flags,
        });
    }

    /// Sums the trees for a row of keys, and adds each feature's contribution to `contributions`.
    pub(crate) fn sum_trees(&self, row: &[i64], contributions: &mut [i64]) -> i64 {
        let mut sum = self.base_score;
        for root in &self.roots {
            let mut position = *root;
            while position & LEAF_MARKER == 0 {
                let node = &self.nodes[to_usize(position)];
                let feature = usize::from(node.feature_index);
                let side = usize::from(!self.goes_left(node, row[feature]));
                let delta = node.child_score_deltas[side];
                contributions[feature] = contributions[feature].saturating_add(delta);
                sum += delta;
                position = node.child_indices[side];
            }
        }
        sum
    }

    #[inline]
    fn goes_left(&self, node: &TreeNode, key: i64) -> bool {
        if node.split_flags & CATEGORY_SPLIT_FLAG != 0 {
            return self.is_in_set(node.threshold, key);
        }
        let special = if key == i64::MIN { MISSING_GOES_LEFT_FLAG } else { ZERO_GOES_LEFT_FLAG };
        if key == i64::MIN || key == 0 { node.split_flags & special != 0 } else { key <= node.threshold }
    }

    fn is_in_set(&self, set: i64, code: i64) -> bool {
        let (first, words) = (set >> 32, set & i64::from(u32::MAX));
        let word = code >> 5;
        if code < 0 || word >= words {
            return false;
        }
        let word =
            usize::try_from(first + word).ok().and_then(|position| self.category_bit_sets.get(position));
        word.is_some_and(|word| word >> (code & 31) & 1 == 1)
    }
}

/// Converts a sum to a score.
pub(crate) fn sum_to_score(sum: Points, output: OutputTransform) -> Points {
    match output {
        OutputTransform::Sum => sum,
        OutputTransform::Probability(steepness) => logistic(sum, steepness),
    }
}

/// Converts an index to `u32`. The file reader ensures that indices are below [`NODES_MAX`].
fn to_u32(size: usize) -> u32 {
    u32::try_from(size).unwrap_or(LEAF_MARKER)
}

#[allow(clippy::as_conversions, reason = "a u32 fits in a usize on every platform that Fen supports")]
const fn to_usize(node_index: u32) -> usize {
    node_index as usize
}
