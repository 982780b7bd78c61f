//! Parses one tree, converting its lists of splits and leaves to nodes with score deltas.

use super::lines::{NamedFields, NumberedLines};
use crate::error::FileError;
use crate::forest::{Forest, NODES_MAX, NodeChild, SplitCondition};
use crate::value::{FeatureValue, Points, parse_finite_double};

const IS_CATEGORICAL: u8 = 1;
const DEFAULT_LEFT: u8 = 2;

/// How a tree handles a missing value: bits 2 and 3 of its decision type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MissingValueRule {
    /// A missing value is treated as zero.
    AsZero,
    /// Both a missing value and zero take the default direction.
    DefaultWithZero,
    /// Only a missing value takes the default direction.
    DefaultOnly,
}

/// The splits of a tree, as listed in the file.
struct TreeSplits {
    features: Vec<u16>,
    thresholds: Vec<f64>,
    decision_types: Vec<u8>,
    /// The left and right children: a split's index, or a leaf's index encoded as `-1 - index`.
    children: [Vec<i32>; 2],
    categories: Vec<Vec<u32>>,
}

/// Reads a tree and records for each feature whether it is used as a category.
pub(super) fn read(
    lines: &mut NumberedLines,
    forest: &mut Forest,
    categorical_use: &mut [Option<bool>],
) -> Result<(), FileError> {
    let Some(title) = lines.next() else { return Ok(()) };
    let fields = lines.read_fields();
    let leaves = fields.parse_integer("num_leaves")?;
    if fields.get("is_linear").is_some_and(|line| line.text != "0") {
        return Err(FileError::at_line(
            title.number,
            "is_linear",
            "trees with linear leaves are not supported",
        ));
    }
    if leaves == 0 || forest.node_count().saturating_add(leaves) > NODES_MAX {
        let message = format!("a tree has no leaves, or the trees have more than {NODES_MAX} in total");
        return Err(FileError::at_line(title.number, "num_leaves", message));
    }
    let values = fields
        .parse_list("leaf_value", leaves, |text| parse_finite_double(text).ok().and_then(Points::from_f64))?;
    if leaves == 1 {
        forest.add_to_base(values[0]);
        return Ok(());
    }
    let weights = match fields.get("leaf_count") {
        Some(_) => fields.parse_list("leaf_count", leaves, |text| text.parse::<u32>().ok())?,
        None => vec![1; leaves],
    };
    let splits = TreeSplits::read(&fields, leaves)?;
    let resolved = splits.resolve_children(title.number)?;
    let means = splits.expected_values(&values, &weights);
    forest.add_to_base(means[0]);
    let root = forest.node_count();
    forest.begin_tree();
    for (split, mean) in means.iter().enumerate() {
        let feature = splits.features[split];
        let is_category = splits.decision_types[split] & IS_CATEGORICAL != 0;
        let used = categorical_use.get_mut(usize::from(feature)).ok_or_else(|| {
            FileError::at_line(title.number, "split_feature", format!("feature {feature} does not exist"))
        })?;
        if used.is_some_and(|used| used != is_category) {
            let message = format!("feature {feature} is a category in one split and a number in another");
            return Err(FileError::at_line(title.number, "decision_type", message));
        }
        *used = Some(is_category);
        let condition = splits.build_condition(split, forest, title.number)?;
        let children = [0, 1].map(|side: usize| {
            let (child, value) = match resolved[side][split] {
                SplitChild::Split(index) => {
                    (NodeChild::Node(u32::try_from(root + index).unwrap_or(u32::MAX)), means[index])
                }
                SplitChild::Leaf(index) => (NodeChild::Leaf, values[index]),
            };
            (child, Points::new(value.get() - mean.get()))
        });
        forest.push(feature, condition, children);
    }
    Ok(())
}

/// A reference to a split's child.
#[derive(Clone, Copy)]
enum SplitChild {
    Split(usize),
    Leaf(usize),
}

impl SplitChild {
    fn from_child_number(child: i32) -> Option<Self> {
        match usize::try_from(child) {
            Ok(index) => Some(Self::Split(index)),
            Err(_) => usize::try_from(-1 - i64::from(child)).ok().map(Self::Leaf),
        }
    }
}

impl TreeSplits {
    fn read(fields: &NamedFields, leaves: usize) -> Result<Self, FileError> {
        let splits = leaves - 1;
        let children = |name| fields.parse_list(name, splits, |text| text.parse().ok());
        Ok(Self {
            features: fields.parse_list("split_feature", splits, |text| text.parse().ok())?,
            thresholds: fields.parse_list("threshold", splits, parse_threshold)?,
            decision_types: fields.parse_list("decision_type", splits, |text| text.parse().ok())?,
            children: [children("left_child")?, children("right_child")?],
            categories: parse_category_sets(fields)?,
        })
    }

    /// Resolves the children of every split. Verifies that the result is a tree: every leaf, and every split
    /// except the first, is the child of exactly one earlier split.
    fn resolve_children(&self, line: usize) -> Result<[Vec<SplitChild>; 2], FileError> {
        let splits = self.features.len();
        let (mut split_taken, mut leaf_taken) = (vec![false; splits], vec![false; splits + 1]);
        let mut positions = [Vec::with_capacity(splits), Vec::with_capacity(splits)];
        for split in 0..splits {
            let children = self.children.each_ref().map(|side| side[split]);
            for (side, (name, child)) in ["left_child", "right_child"].into_iter().zip(children).enumerate() {
                let index = SplitChild::from_child_number(child);
                let taken = match index {
                    Some(SplitChild::Split(index)) if index > split => split_taken.get_mut(index),
                    Some(SplitChild::Leaf(index)) => leaf_taken.get_mut(index),
                    Some(SplitChild::Split(_)) | None => None,
                };
                match (index, taken) {
                    (Some(index), Some(taken)) if !*taken => {
                        *taken = true;
                        positions[side].push(index);
                    }
                    (_, _) => {
                        let message = format!(
                            "'{child}' at split {split} does not form a valid tree; the file was modified"
                        );
                        return Err(FileError::at_line(line, name, message));
                    }
                }
            }
        }
        Ok(positions)
    }

    /// Returns the expected value at each split: the mean of the leaves below it, weighted by their training
    /// cases.
    fn expected_values(&self, values: &[Points], weights: &[u32]) -> Vec<Points> {
        let is_weighted = weights.iter().any(|weight| *weight > 0);
        let weight = |leaf: usize| if is_weighted { i128::from(weights[leaf]) } else { 1 };
        let mut sums = vec![(0_i128, 0_i128); self.features.len()];
        for split in (0..sums.len()).rev() {
            let parts =
                [0, 1].map(|side: usize| match SplitChild::from_child_number(self.children[side][split]) {
                    Some(SplitChild::Split(index)) => sums[index],
                    Some(SplitChild::Leaf(index)) => {
                        (i128::from(values[index].get()) * weight(index), weight(index))
                    }
                    None => (0, 0),
                });
            sums[split] = (parts[0].0 + parts[1].0, parts[0].1 + parts[1].1);
        }
        let mean = |(sum, weight): &(i128, i128)| i64::try_from(sum / (*weight).max(1)).unwrap_or_default();
        sums.iter().map(|sum| Points::new(mean(sum))).collect()
    }

    fn build_condition(
        &self,
        split: usize,
        forest: &mut Forest,
        line: usize,
    ) -> Result<SplitCondition, FileError> {
        let (decision, threshold) =
            (self.decision_types[split], FeatureValue::from_threshold(self.thresholds[split]));
        if decision & IS_CATEGORICAL != 0 {
            let set =
                threshold.category_code().and_then(|code| self.categories.get(usize::try_from(code).ok()?));
            let Some(set) = set else {
                let message = format!("split {split} refers to a category set that does not exist");
                return Err(FileError::at_line(line, "cat_boundaries", message));
            };
            return Ok(forest.store_categories(set));
        }
        let rule = match decision >> 2 & 3 {
            0 => MissingValueRule::AsZero,
            1 => MissingValueRule::DefaultWithZero,
            2 => MissingValueRule::DefaultOnly,
            _ => {
                let message = format!("'{decision}' is unknown");
                return Err(FileError::at_line(line, "decision_type", message));
            }
        };
        let default_left = decision & DEFAULT_LEFT != 0;
        let zero_is_left = FeatureValue::ZERO <= threshold;
        let (missing_left, zero_left) = match rule {
            MissingValueRule::AsZero => (zero_is_left, zero_is_left),
            MissingValueRule::DefaultWithZero => (default_left, default_left),
            MissingValueRule::DefaultOnly => (default_left, zero_is_left),
        };
        Ok(SplitCondition::AtMost { threshold: threshold.comparison_key(), missing_left, zero_left })
    }
}

/// Parses a threshold. It is infinite if the split only separates missing values from all others.
fn parse_threshold(text: &str) -> Option<f64> {
    match text {
        "inf" => Some(f64::INFINITY),
        "-inf" => Some(f64::NEG_INFINITY),
        _ => parse_finite_double(text).ok(),
    }
}

/// Parses the category sets, each as a bit set of 32-bit words.
fn parse_category_sets(fields: &NamedFields) -> Result<Vec<Vec<u32>>, FileError> {
    let count = fields.parse_integer("num_cat")?;
    if count == 0 {
        return Ok(Vec::new());
    }
    let boundaries =
        fields.parse_list("cat_boundaries", count.saturating_add(1), |text| text.parse::<usize>().ok())?;
    let words = fields.parse_list("cat_threshold", boundaries[count], |text| text.parse::<u32>().ok())?;
    let sets = boundaries.windows(2).map(|ends| words.get(ends[0]..ends[1]).map(<[u32]>::to_vec));
    sets.collect::<Option<_>>().ok_or_else(|| {
        let line = fields.get("cat_boundaries").map_or(0, |line| line.number);
        FileError::at_line(line, "cat_boundaries", "must be in ascending order")
    })
}
