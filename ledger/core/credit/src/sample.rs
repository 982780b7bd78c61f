//! A model of any size, made from a seed, for measurements: trees as `LightGBM` saves them, which learned from nobody.
//!
//! The trees are grown like `LightGBM`'s, the largest leaf first, over random features with numbers from 0 to 100. The same seed gives
//! the same text on every machine.

use std::fmt::Write as _;

/// Leaves of a tree: as many as `LightGBM` makes where nothing is said.
const LEAVES: usize = 31;

/// Cases that each tree was trained on, as it says.
const CASES: u64 = 100_000;

/// Numbers that look random and are the same every time (SplitMix64).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SampleRng(u64);

impl SampleRng {
    /// Those of a seed.
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next one, below an end that is not zero.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }

    /// What a feature may be: a number with two decimals, or one time in twenty nothing.
    pub fn value(&mut self) -> Option<String> {
        let number = format!("{}.{:02}", self.below(100), self.below(100));
        (self.below(20) > 0).then_some(number)
    }
}

/// The name of a feature.
pub fn feature(number: u64) -> String {
    format!("feature_{number:04}")
}

fn list<T: std::fmt::Display>(items: &[T]) -> String {
    items.iter().map(T::to_string).collect::<Vec<_>>().join(" ")
}

/// A tree: the leaf with the most cases is split, somewhere between a tenth and nine tenths of them.
fn tree(rng: &mut SampleRng, features_max: u64) -> String {
    let (mut left, mut right, mut features, mut thresholds) = (vec![], vec![], vec![], vec![]);
    let mut counts = vec![CASES];
    // For each leaf the split above it, and whether it stands on the left there.
    let mut parents: Vec<Option<(usize, bool)>> = vec![None];
    while counts.len() < LEAVES {
        let leaf = (0..counts.len()).max_by_key(|leaf| counts[*leaf]).unwrap_or_default();
        let (split, new) = (left.len(), counts.len());
        if let Some((parent, is_left)) = parents[leaf] {
            let side: &mut Vec<i64> = if is_left { &mut left } else { &mut right };
            side[parent] = i64::try_from(split).unwrap_or_default();
        }
        let share = 10 + rng.below(81);
        let left_count = counts[leaf] * share / 100;
        counts.push(counts[leaf] - left_count);
        counts[leaf] = left_count;
        left.push(-1 - i64::try_from(leaf).unwrap_or_default());
        right.push(-1 - i64::try_from(new).unwrap_or_default());
        parents[leaf] = Some((split, true));
        parents.push(Some((split, false)));
        features.push(rng.below(features_max));
        thresholds.push(format!("{share}.5"));
    }
    let values: Vec<String> = counts.iter().map(|_| format!("0.00{}", 100 + rng.below(900))).collect();
    format!(
        "num_leaves={LEAVES}\nnum_cat=0\nsplit_feature={}\nthreshold={}\ndecision_type={}\nleft_child={}\nright_child={}\n\
         leaf_value={}\nleaf_count={}\nis_linear=0\nshrinkage=1\n\n\n",
        list(&features),
        list(&thresholds),
        list(&[10; LEAVES - 1]),
        list(&left),
        list(&right),
        list(&values),
        list(&counts)
    )
}

/// The text of a model of so many features and trees, neither of them none; its scores are probabilities.
pub fn model(rng: &mut SampleRng, features: u64, trees: u64) -> String {
    let names: Vec<String> = (0..features).map(feature).collect();
    let mut text = format!(
        "tree\nversion=v4\nnum_class=1\nnum_tree_per_iteration=1\nlabel_index=0\nmax_feature_idx={}\n\
         objective=binary sigmoid:1\nfeature_names={}\nfeature_infos={}\n\n",
        features - 1,
        names.join(" "),
        vec!["[0:100]"; names.len()].join(" ")
    );
    for index in 0..trees {
        write!(text, "Tree={index}\n{}", tree(rng, features)).expect("writing to a string cannot fail");
    }
    text + "end of trees\n\nparameters:\nend of parameters\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Model;

    #[test]
    fn generated_model_is_deterministic_and_valid() {
        let text = model(&mut SampleRng::new(7), 40, 5);
        assert_eq!(text, model(&mut SampleRng::new(7), 40, 5));
        let model = Model::read(text.as_bytes()).unwrap();
        assert_eq!((model.features().len(), model.trees(), model.is_probability()), (40, 5, true));
    }
}
