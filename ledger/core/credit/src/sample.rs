//! Generates synthetic models of any size from a seed, for benchmarks. The trees are in `LightGBM`'s format
//! but are not trained on any data.
//!
//! The trees are grown like `LightGBM`'s, largest leaf first, over random features with values from 0 to 100.
//! The same seed produces the same text on every machine.

use std::fmt::Write as _;

/// The number of leaves per tree, which is `LightGBM`'s default.
const LEAVES_PER_TREE: usize = 31;

/// The number of training cases that each tree claims to have.
const TRAINING_CASES_PER_TREE: u64 = 100_000;

/// A deterministic pseudorandom number generator (`SplitMix64`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SampleRng(u64);

impl SampleRng {
    /// Creates a generator from a seed.
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next number below `end`, which must not be zero.
    pub fn next_below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }

    /// Returns a random feature value: a number with two decimal places or, one time in twenty, a missing
    /// value.
    pub fn random_feature_value(&mut self) -> Option<String> {
        let number = format!("{}.{:02}", self.next_below(100), self.next_below(100));
        (self.next_below(20) > 0).then_some(number)
    }
}

/// Returns the name of a feature.
pub fn feature_name(number: u64) -> String {
    format!("feature_{number:04}")
}

fn join_with_spaces<T: std::fmt::Display>(items: &[T]) -> String {
    items.iter().map(T::to_string).collect::<Vec<_>>().join(" ")
}

/// Generates a tree by repeatedly splitting the leaf with the most cases, at between 10% and 90% of them.
fn generate_tree_text(rng: &mut SampleRng, features_max: u64) -> String {
    let (mut left, mut right, mut features, mut thresholds) = (vec![], vec![], vec![], vec![]);
    let mut counts = vec![TRAINING_CASES_PER_TREE];
    // For each leaf, its parent split and whether it is the left child.
    let mut parents: Vec<Option<(usize, bool)>> = vec![None];
    while counts.len() < LEAVES_PER_TREE {
        let leaf = (0..counts.len()).max_by_key(|leaf| counts[*leaf]).unwrap_or_default();
        let (split, new) = (left.len(), counts.len());
        if let Some((parent, is_left)) = parents[leaf] {
            let side: &mut Vec<i64> = if is_left { &mut left } else { &mut right };
            side[parent] = i64::try_from(split).unwrap_or_default();
        }
        let share = 10 + rng.next_below(81);
        let left_count = counts[leaf] * share / 100;
        counts.push(counts[leaf] - left_count);
        counts[leaf] = left_count;
        left.push(-1 - i64::try_from(leaf).unwrap_or_default());
        right.push(-1 - i64::try_from(new).unwrap_or_default());
        parents[leaf] = Some((split, true));
        parents.push(Some((split, false)));
        features.push(rng.next_below(features_max));
        thresholds.push(format!("{share}.5"));
    }
    let values: Vec<String> = counts.iter().map(|_| format!("0.00{}", 100 + rng.next_below(900))).collect();
    format!(
        "num_leaves={LEAVES_PER_TREE}\nnum_cat=0\nsplit_feature={}\nthreshold={}\ndecision_type={}\nleft_child={}\nright_child={}\n\
         leaf_value={}\nleaf_count={}\nis_linear=0\nshrinkage=1\n\n\n",
        join_with_spaces(&features),
        join_with_spaces(&thresholds),
        join_with_spaces(&[10; LEAVES_PER_TREE - 1]),
        join_with_spaces(&left),
        join_with_spaces(&right),
        join_with_spaces(&values),
        join_with_spaces(&counts)
    )
}

/// Generates the text of a model with the given numbers of features and trees, both non-zero. Its scores are
/// probabilities.
pub fn generate_model_text(rng: &mut SampleRng, features: u64, trees: u64) -> String {
    let names: Vec<String> = (0..features).map(feature_name).collect();
    let mut text = format!(
        "tree\nversion=v4\nnum_class=1\nnum_tree_per_iteration=1\nlabel_index=0\nmax_feature_idx={}\n\
         objective=binary sigmoid:1\nfeature_names={}\nfeature_infos={}\n\n",
        features - 1,
        names.join(" "),
        vec!["[0:100]"; names.len()].join(" ")
    );
    for index in 0..trees {
        write!(text, "Tree={index}\n{}", generate_tree_text(rng, features))
            .expect("writing to a string cannot fail");
    }
    text + "end of trees\n\nparameters:\nend of parameters\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Model;

    #[test]
    fn generated_model_is_deterministic_and_valid() {
        let text = generate_model_text(&mut SampleRng::new(7), 40, 5);
        assert_eq!(text, generate_model_text(&mut SampleRng::new(7), 40, 5));
        let model = Model::read(text.as_bytes()).unwrap();
        assert_eq!((model.features().len(), model.tree_count(), model.is_probability()), (40, 5, true));
    }
}
