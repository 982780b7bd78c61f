//! The header of a model file: the features that the trees use, and the meaning of their sum.

use super::lines::{NamedFields, NumberedLines};
use crate::error::FileError;
use crate::forest::OutputTransform;
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use crate::value::{FeatureValue, Points, parse_finite_double};
use std::collections::HashSet;

/// The fields that precede the trees.
pub(super) struct LightGbmHeader<'t> {
    fields: NamedFields<'t>,
    pub(super) version: String,
    pub(super) output_transform: OutputTransform,
    pub(super) averages_trees: bool,
    /// The expected number of trees, if the file declares it.
    pub(super) tree_count: Option<usize>,
}

impl<'t> LightGbmHeader<'t> {
    pub(super) fn read(lines: &mut NumberedLines<'t>) -> Result<Self, FileError> {
        let fields = lines.read_fields();
        lines.skip_empty();
        let version = fields.get("version").map_or("", |line| line.text);
        if !matches!(version, "v2" | "v3" | "v4") {
            let message = if version.is_empty() {
                "is missing: the model was saved by LightGBM older than 2.0.12; train it with a \
                 newer version"
                    .to_owned()
            } else {
                format!("'{}' is unknown; supported versions are v2, v3 and v4", super::excerpt(version))
            };
            return Err(FileError::in_field("version", message));
        }
        for name in ["num_class", "num_tree_per_iteration"] {
            if fields.get(name).is_some_and(|line| line.text != "1") {
                let line = fields.required(name)?;
                let message = "only single-score models are supported, not multiclass models";
                return Err(FileError::at_line(line.number, name, message));
            }
        }
        let averages_trees = fields.get("average_output").is_some();
        if averages_trees && version == "v2" {
            let message = "random forests in format v2 are ambiguous, because their meaning depends on the release \
                 that saved them; train the model with LightGBM 2.3 or newer";
            return Err(FileError::in_field("average_output", message));
        }
        let output_transform = parse_output_transform(&fields)?;
        let tree_count = fields.get("tree_sizes").map(|line| line.text.split_whitespace().count());
        Ok(Self { version: version.to_owned(), output_transform, averages_trees, tree_count, fields })
    }

    /// Returns the features in order, each with the range seen in training.
    pub(super) fn parse_features(&self) -> Result<Vec<Feature>, FileError> {
        let names = self.fields.required("feature_names")?;
        let infos = self.fields.required("feature_infos")?;
        let count = self.fields.parse_integer("max_feature_idx")?.saturating_add(1);
        if count > FEATURES_MAX {
            let message = format!("the model has {count} features; the limit is {FEATURES_MAX}");
            return Err(FileError::at_line(names.number, "feature_names", message));
        }
        for (field, line) in [("feature_names", names), ("feature_infos", infos)] {
            let found = line.text.split(' ').filter(|text| !text.is_empty()).count();
            if found != count {
                let message = format!("has {found} entries, not {count}; the file is truncated or modified");
                return Err(FileError::at_line(line.number, field, message));
            }
        }
        let mut seen = HashSet::new();
        let entries = |text: &'t str| text.split(' ').filter(|text| !text.is_empty());
        let mut features = Vec::with_capacity(count);
        for (name, info) in entries(names.text).zip(entries(infos.text)) {
            if !seen.insert(name) {
                return Err(FileError::at_line(
                    names.number,
                    "feature_names",
                    format!("'{name}' appears twice"),
                ));
            }
            let range = parse_feature_range(info);
            let is_code = !info.starts_with('[') && info != "none";
            let kind = if is_code { FeatureKind::CategoryCode } else { FeatureKind::Number };
            features.push(Feature {
                name: name.to_owned(),
                kind,
                training_range: range,
                may_be_missing: true,
            });
        }
        Ok(features)
    }
}

/// Parses the range of a numerical feature, such as `[0.5:17]`.
fn parse_feature_range(info: &str) -> Option<(FeatureValue, FeatureValue)> {
    let (low, high) = info.strip_prefix('[')?.strip_suffix(']')?.split_once(':')?;
    Some((FeatureValue::parse(low).ok()?, FeatureValue::parse(high).ok()?))
}

fn parse_output_transform(fields: &NamedFields) -> Result<OutputTransform, FileError> {
    let Some(line) = fields.get("objective") else { return Ok(OutputTransform::Sum) };
    let mut tokens = line.text.split(' ').filter(|token| !token.is_empty());
    let name = tokens.next().unwrap_or_default();
    let reject = |message: String| Err(FileError::at_line(line.number, "objective", message));
    match name {
        "binary" => {
            let steepness = tokens.find_map(|token| token.strip_prefix("sigmoid:")).unwrap_or("1");
            match parse_finite_double(steepness).ok().and_then(Points::from_f64) {
                Some(steepness) if steepness > Points::ZERO => Ok(OutputTransform::Probability(steepness)),
                Some(_) | None => reject(format!("sigmoid '{steepness}' is out of range")),
            }
        }
        "cross_entropy" | "xentropy" => Ok(OutputTransform::Probability(Points::ONE)),
        "" | "custom" | "none" => Ok(OutputTransform::Sum),
        // With a trailing "sqrt", the sum would be squared.
        "regression" | "regression_l1" if tokens.next().is_none() => Ok(OutputTransform::Sum),
        _ => reject(format!(
            "'{}' is not supported; use binary, cross_entropy, regression or a custom objective",
            super::excerpt(line.text)
        )),
    }
}
