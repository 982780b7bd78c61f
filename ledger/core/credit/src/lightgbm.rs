//! Reads the text format that `LightGBM` saves (`save_model`), in versions v2, v3 and v4.
//!
//! **Preserved exactly:** thresholds, categories, default directions and the rules for missing values
//! (`use_missing`, `zero_as_missing`). **Rounded once:** leaf values, to 10^-10. Models whose scores cannot
//! be reproduced are rejected with a specific error: multiclass models, linear leaves, and objectives with a
//! different output function.
//!
//! A model trained from pandas lists the values of its categorical columns on its last line. Its features
//! then take those values rather than codes.

mod header;
mod lines;
mod tree;

use crate::error::FileError;
use crate::forest::{Forest, OutputTransform};
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use header::LightGbmHeader;
use lines::NumberedLines;
use serde_json::value::RawValue;

/// The maximum number of trees in a model.
pub const TREES_MAX: usize = 1_000;

/// A parsed model file.
pub(crate) struct LightGbmFile {
    pub(crate) features: Vec<Feature>,
    pub(crate) forest: Forest,
    pub(crate) output_transform: OutputTransform,
    pub(crate) tree_count: usize,
    /// Whether the score is the mean of the trees rather than their sum.
    pub(crate) averages_trees: bool,
    pub(crate) version: String,
}

/// Returns whether a text starts like a `LightGBM` model file.
pub(crate) fn is_lightgbm(text: &str) -> bool {
    text.lines().next().is_some_and(|line| line.trim_end() == "tree")
}

/// Parses a model file.
pub(crate) fn read(text: &str) -> Result<LightGbmFile, FileError> {
    let mut lines = NumberedLines::new(text);
    let header = LightGbmHeader::read(&mut lines)?;
    let mut features = header.parse_features()?;
    let mut forest = Forest::default();
    let mut categorical_use = vec![None; features.len()];
    let mut tree_count = 0;
    while lines.peek().is_some_and(|line| line.text.starts_with("Tree=")) {
        if tree_count == TREES_MAX {
            return Err(FileError::for_whole_file(format!(
                "the model exceeds the limit of {TREES_MAX} trees"
            )));
        }
        tree::read(&mut lines, &mut forest, &mut categorical_use)?;
        tree_count += 1;
        lines.skip_empty();
    }
    check_complete(&lines, tree_count, &header)?;
    for (feature, is_category) in features.iter_mut().zip(&categorical_use) {
        match (is_category, &feature.kind) {
            (Some(true), FeatureKind::Number) => feature.kind = FeatureKind::CategoryCode,
            (Some(false), FeatureKind::CategoryCode) => {
                let message = "is a category in feature_infos, but a tree compares it as a number";
                return Err(FileError::in_field(&feature.name, message));
            }
            (Some(_) | None, FeatureKind::Number | FeatureKind::CategoryCode | FeatureKind::OneOf(_)) => {}
        }
    }
    let pandas_categories = read_trailer(&mut lines, &header.version)?;
    if let Some((line, json)) = pandas_categories {
        assign_category_names(line, json, &mut features)?;
    }
    let LightGbmHeader { output_transform, averages_trees, version, .. } = header;
    Ok(LightGbmFile { features, forest, output_transform, tree_count, averages_trees, version })
}

/// Checks for truncation: a truncated file has fewer trees than it declares, or no end marker.
fn check_complete(lines: &NumberedLines, trees: usize, header: &LightGbmHeader) -> Result<(), FileError> {
    if header.tree_count.is_some_and(|declared| declared != trees) {
        let declared = header.tree_count.unwrap_or_default();
        let message =
            format!("the file is truncated or modified: it declares {declared} trees but contains {trees}");
        return Err(FileError::in_field("tree_sizes", message));
    }
    if trees == 0 {
        return Err(FileError::for_whole_file("the model has no trees"));
    }
    let is_end = |text: &str| text == "end of trees" || text.starts_with("feature importances");
    match lines.peek() {
        Some(line) if is_end(line.text) => Ok(()),
        Some(line) => Err(FileError::at_line(
            line.number,
            "",
            format!("'{}' is not part of a tree", excerpt(line.text)),
        )),
        None => Err(FileError::for_whole_file("the file is truncated after its last tree")),
    }
}

/// Returns the first characters of a potentially long text.
fn excerpt(text: &str) -> String {
    text.chars().take(40).collect()
}

/// Reads the section after the trees. Returns the line number and text of the pandas categories, if present.
fn read_trailer<'t>(
    lines: &mut NumberedLines<'t>,
    version: &str,
) -> Result<Option<(usize, &'t str)>, FileError> {
    const PANDAS_CATEGORICAL_PREFIX: &str = "pandas_categorical:";
    let truncated = || {
        Err(FileError::for_whole_file(
            "the file is truncated after its trees, where categories may be listed",
        ))
    };
    // Not every release that wrote v2 included the parameters.
    let (mut has_end, mut pandas_categories) = (version == "v2", None);
    while let Some(line) = lines.next() {
        match line.text {
            "parameters:" => has_end = false,
            "end of parameters" => has_end = true,
            text => match text.strip_prefix(PANDAS_CATEGORICAL_PREFIX) {
                Some(json) => pandas_categories = Some((line.number, json)),
                None if !text.is_empty() && PANDAS_CATEGORICAL_PREFIX.starts_with(text) => {
                    return truncated();
                }
                None => {}
            },
        }
    }
    if has_end { Ok(pandas_categories) } else { truncated() }
}

/// Assigns the pandas category values to the categorical features.
fn assign_category_names(line: usize, json: &str, features: &mut [Feature]) -> Result<(), FileError> {
    let lists: Option<Vec<Vec<&RawValue>>> = serde_json::from_str(json).map_err(|_| {
        FileError::at_line(
            line,
            "pandas_categorical",
            "the file is truncated, or this is not a list of lists",
        )
    })?;
    let lists = lists.unwrap_or_default();
    if lists.is_empty() {
        return Ok(());
    }
    let categorical = features.iter_mut().filter(|feature| feature.kind == FeatureKind::CategoryCode);
    let categorical: Vec<&mut Feature> = categorical.collect();
    if categorical.len() != lists.len() {
        let message = format!(
            "{} columns have categories, but {} features are categorical, so they cannot be matched; \
             train with codes instead of ordered or constant categories",
            lists.len(),
            categorical.len()
        );
        return Err(FileError::at_line(line, "pandas_categorical", message));
    }
    for (feature, list) in categorical.into_iter().zip(lists) {
        // Numbers and booleans keep their literal text.
        let name =
            |value: &RawValue| serde_json::from_str(value.get()).unwrap_or_else(|_| value.get().to_owned());
        feature.kind = FeatureKind::OneOf(list.into_iter().map(name).collect());
    }
    Ok(())
}

/// Tree nodes store feature indices in 16 bits.
const _: () = assert!(FEATURES_MAX <= 1 << 16);
