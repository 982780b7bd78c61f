//! Boosted trees, evaluated in integers.
//!
//! Every node knows what an average case gets below it. A step from a node to its child moves the score by the difference, and that is
//! what the feature asked there contributes: base and contributions add up to the score exactly, and no leaf is looked up.
//!
//! **Invariants.** A child stands behind its parent, so every walk ends. The rules for missing values are `LightGBM`'s, worked
//! out for each node when the file is read.

use crate::logistic::logistic;
use crate::value::Points;

/// What the sum of the trees is turned into.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Output {
    /// The sum itself.
    Sum,
    /// A probability, by the logistic function with this steepness.
    Probability(Points),
}

/// Where a child of a node is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Child {
    /// Another node, by its place.
    Node(u32),
    /// A leaf.
    Leaf,
}

/// What a node asks of its feature.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SplitCondition {
    /// Whether it is at most this; and where a missing value and zero go.
    AtMost { threshold: i64, missing_left: bool, zero_left: bool },
    /// Whether it is among these categories: so many words of bits, from this one on.
    InSet { first: u32, words: u32 },
}

/// Moved in one step: the answer "yes" is the first of each pair.
#[derive(Clone, Copy, Debug)]
struct TreeNode {
    threshold: i64,
    deltas: [i64; 2],
    next: [u32; 2],
    feature: u16,
    rule: u8,
}

const MISSING_LEFT: u8 = 1;
const ZERO_LEFT: u8 = 2;
const IN_SET: u8 = 4;
/// Set in `next` where a leaf is reached.
const END: u32 = 1 << 31;

/// Trees that add up to a score.
#[derive(Clone, Default, Debug)]
pub(crate) struct Forest {
    nodes: Vec<TreeNode>,
    roots: Vec<u32>,
    categories: Vec<u32>,
    base: i64,
}

/// The most nodes of all trees: what a model of the largest size with 4,096 leaves a tree has.
pub(crate) const NODES_MAX: usize = 1 << 22;

impl Forest {
    /// Adds what an average case gets.
    pub(crate) fn add_to_base(&mut self, delta: Points) {
        self.base += delta.get();
    }

    /// Where the next node will stand.
    pub(crate) fn size(&self) -> usize {
        self.nodes.len()
    }

    /// The tree that begins with the next node.
    pub(crate) fn begin_tree(&mut self) {
        self.roots.push(to_u32(self.nodes.len()));
    }

    /// Keeps a set of categories, as words of bits.
    pub(crate) fn store_categories(&mut self, words: &[u32]) -> SplitCondition {
        let first = to_u32(self.categories.len());
        self.categories.extend(words);
        SplitCondition::InSet { first, words: to_u32(words.len()) }
    }

    /// Adds a node: the feature that it asks, and for "yes" and "no" the child and how the score moves.
    pub(crate) fn push(&mut self, feature: u16, condition: SplitCondition, children: [(Child, Points); 2]) {
        let (threshold, rule) = match condition {
            SplitCondition::AtMost { threshold, missing_left, zero_left } => {
                let missing = if missing_left { MISSING_LEFT } else { 0 };
                (threshold, missing | if zero_left { ZERO_LEFT } else { 0 })
            }
            SplitCondition::InSet { first, words } => ((i64::from(first) << 32) | i64::from(words), IN_SET),
        };
        let next = children.map(|(child, _)| match child {
            Child::Node(node_index) => node_index,
            Child::Leaf => END,
        });
        self.nodes.push(TreeNode { threshold, deltas: children.map(|(_, delta)| delta.get()), next, feature, rule });
    }

    /// Adds up the trees for a row of keys, and each feature's contributions into `contributions`.
    pub(crate) fn sum(&self, row: &[i64], contributions: &mut [i64]) -> i64 {
        let mut sum = self.base;
        for root in &self.roots {
            let mut position = *root;
            while position & END == 0 {
                let node = &self.nodes[index(position)];
                let feature = usize::from(node.feature);
                let side = usize::from(!self.goes_left(node, row[feature]));
                let delta = node.deltas[side];
                contributions[feature] = contributions[feature].saturating_add(delta);
                sum += delta;
                position = node.next[side];
            }
        }
        sum
    }

    #[inline]
    fn goes_left(&self, node: &TreeNode, key: i64) -> bool {
        if node.rule & IN_SET != 0 {
            return self.is_in_set(node.threshold, key);
        }
        let special = if key == i64::MIN { MISSING_LEFT } else { ZERO_LEFT };
        if key == i64::MIN || key == 0 { node.rule & special != 0 } else { key <= node.threshold }
    }

    fn is_in_set(&self, set: i64, code: i64) -> bool {
        let (first, words) = (set >> 32, set & i64::from(u32::MAX));
        let word = code >> 5;
        if code < 0 || word >= words {
            return false;
        }
        let word = usize::try_from(first + word).ok().and_then(|position| self.categories.get(position));
        word.is_some_and(|word| word >> (code & 31) & 1 == 1)
    }
}

/// The score of a sum.
pub(crate) fn output(sum: Points, output: Output) -> Points {
    match output {
        Output::Sum => sum,
        Output::Probability(steepness) => logistic(sum, steepness),
    }
}

/// Places are below [`NODES_MAX`], which the reader of files sees to.
fn to_u32(size: usize) -> u32 {
    u32::try_from(size).unwrap_or(END)
}

#[allow(clippy::as_conversions, reason = "a u32 fits a usize wherever Fen runs")]
const fn index(node_index: u32) -> usize {
    node_index as usize
}
