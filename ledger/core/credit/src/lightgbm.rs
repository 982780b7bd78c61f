//! Reads the text that `LightGBM` saves (`save_model`), of its formats v2, v3 and v4.
//!
//! **What is taken over exactly:** thresholds, categories, default directions and the rules for missing values (`use_missing`,
//! `zero_as_missing`). **What is rounded once:** leaves, to 10^-10. What a number cannot be repeated with is refused by name:
//! several classes, linear leaves, objectives whose output is another function.
//!
//! A file from pandas lists the values of its categorical columns in its last line; features then take those values, not codes.

mod header;
mod lines;
mod tree;

use crate::fault::FileFault;
use crate::forest::{Forest, Output};
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use header::LightGbmHeader;
use lines::NumberedLines;
use serde_json::value::RawValue;

/// The most trees of a model.
pub const TREES_MAX: usize = 1_000;

/// A file that was read.
pub(crate) struct LightGbmFile {
    pub(crate) features: Vec<Feature>,
    pub(crate) forest: Forest,
    pub(crate) output: Output,
    pub(crate) trees: usize,
    /// Whether the score is the trees' mean, not their sum.
    pub(crate) is_mean: bool,
    pub(crate) version: String,
}

/// Whether a text begins as such a file does.
pub(crate) fn is_one(text: &str) -> bool {
    text.lines().next().is_some_and(|line| line.trim_end() == "tree")
}

/// Reads a file.
pub(crate) fn read(text: &str) -> Result<LightGbmFile, FileFault> {
    let mut lines = NumberedLines::new(text);
    let header = LightGbmHeader::read(&mut lines)?;
    let mut features = header.features()?;
    let mut forest = Forest::default();
    let mut uses = vec![None; features.len()];
    let mut trees = 0;
    while lines.peek().is_some_and(|line| line.text.starts_with("Tree=")) {
        if trees == TREES_MAX {
            return Err(FileFault::whole(format!("it has more than {TREES_MAX} trees, which is the most")));
        }
        tree::read(&mut lines, &mut forest, &mut uses)?;
        trees += 1;
        lines.skip_empty();
    }
    ends_whole(&lines, trees, &header)?;
    for (feature, is_category) in features.iter_mut().zip(&uses) {
        match (is_category, &feature.kind) {
            (Some(true), FeatureKind::Number) => feature.kind = FeatureKind::Code,
            (Some(false), FeatureKind::Code) => {
                let what = "is a category in feature_infos, but a tree compares it as a number";
                return Err(FileFault::field(&feature.name, what));
            }
            (Some(_) | None, FeatureKind::Number | FeatureKind::Code | FeatureKind::OneOf(_)) => {}
        }
    }
    let listed = rest(&mut lines, &header.version)?;
    if let Some((line, json)) = listed {
        name_categories(line, json, &mut features)?;
    }
    let LightGbmHeader { output, is_mean, version, .. } = header;
    Ok(LightGbmFile { features, forest, output, trees, is_mean, version })
}

/// A file that was cut off has fewer trees than it says, or no end.
fn ends_whole(lines: &NumberedLines, trees: usize, header: &LightGbmHeader) -> Result<(), FileFault> {
    if header.trees.is_some_and(|stated| stated != trees) {
        let stated = header.trees.unwrap_or_default();
        let what = format!("the file is cut off or changed: {stated} trees are stated, {trees} are there");
        return Err(FileFault::field("tree_sizes", what));
    }
    if trees == 0 {
        return Err(FileFault::whole("it has no trees"));
    }
    let is_end = |text: &str| text == "end of trees" || text.starts_with("feature importances");
    match lines.peek() {
        Some(line) if is_end(line.text) => Ok(()),
        Some(line) => {
            Err(FileFault::at(line.number, "", format!("'{}' is not a part of a tree", short(line.text))))
        }
        None => Err(FileFault::whole("the file is cut off behind its last tree")),
    }
}

/// The first characters of a text that may be long.
fn short(text: &str) -> String {
    text.chars().take(40).collect()
}

/// What stands behind the trees: the line and text of the categories that pandas had, if there are any.
fn rest<'t>(lines: &mut NumberedLines<'t>, version: &str) -> Result<Option<(usize, &'t str)>, FileFault> {
    const KEY: &str = "pandas_categorical:";
    let cut_off =
        || Err(FileFault::whole("the file is cut off behind its trees, where categories may be listed"));
    // Not every release that wrote v2 told the parameters.
    let (mut has_end, mut listed) = (version == "v2", None);
    while let Some(line) = lines.next() {
        match line.text {
            "parameters:" => has_end = false,
            "end of parameters" => has_end = true,
            text => match text.strip_prefix(KEY) {
                Some(json) => listed = Some((line.number, json)),
                None if !text.is_empty() && KEY.starts_with(text) => return cut_off(),
                None => {}
            },
        }
    }
    if has_end { Ok(listed) } else { cut_off() }
}

/// Gives categorical features the values that pandas had for them.
fn name_categories(line: usize, json: &str, features: &mut [Feature]) -> Result<(), FileFault> {
    let lists: Option<Vec<Vec<&RawValue>>> = serde_json::from_str(json).map_err(|_| {
        FileFault::at(line, "pandas_categorical", "the file is cut off, or this is not a list of lists")
    })?;
    let lists = lists.unwrap_or_default();
    if lists.is_empty() {
        return Ok(());
    }
    let categorical = features.iter_mut().filter(|feature| feature.kind == FeatureKind::Code);
    let categorical: Vec<&mut Feature> = categorical.collect();
    if categorical.len() != lists.len() {
        let what = format!(
            "{} columns have categories, but {} features are categorical, so it is not known which are which; \
             train with codes in place of ordered or constant categories",
            lists.len(),
            categorical.len()
        );
        return Err(FileFault::at(line, "pandas_categorical", what));
    }
    for (feature, list) in categorical.into_iter().zip(lists) {
        // Numbers and truth values keep their text.
        let name =
            |value: &RawValue| serde_json::from_str(value.get()).unwrap_or_else(|_| value.get().to_owned());
        feature.kind = FeatureKind::OneOf(list.into_iter().map(name).collect());
    }
    Ok(())
}

/// Features have numbers of 16 bits in a tree.
const _: () = assert!(FEATURES_MAX <= 1 << 16);
