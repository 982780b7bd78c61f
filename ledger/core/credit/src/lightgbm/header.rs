//! The first lines: what the trees ask for, and what their sum means.

use super::lines::{NamedFields, NumberedLines};
use crate::fault::FileFault;
use crate::forest::Output;
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use crate::value::{FeatureValue, Points, double};
use std::collections::HashSet;

/// What stands above the trees.
pub(super) struct LightGbmHeader<'t> {
    fields: NamedFields<'t>,
    pub(super) version: String,
    pub(super) output: Output,
    pub(super) is_mean: bool,
    /// How many trees there must be, where the file says so.
    pub(super) trees: Option<usize>,
}

impl<'t> LightGbmHeader<'t> {
    pub(super) fn read(lines: &mut NumberedLines<'t>) -> Result<Self, FileFault> {
        let fields = lines.fields();
        lines.skip_empty();
        let version = fields.get("version").map_or("", |line| line.text);
        if !matches!(version, "v2" | "v3" | "v4") {
            let what = if version.is_empty() {
                "is missing: the model was saved by a LightGBM before 2.0.12; train it with a newer one"
                    .to_owned()
            } else {
                format!("'{}' is not known; v2, v3 and v4 are read", super::short(version))
            };
            return Err(FileFault::field("version", what));
        }
        for name in ["num_class", "num_tree_per_iteration"] {
            if fields.get(name).is_some_and(|line| line.text != "1") {
                let line = fields.must(name)?;
                let what = "only models with one score are read, not those of several classes";
                return Err(FileFault::at(line.number, name, what));
            }
        }
        let is_mean = fields.get("average_output").is_some();
        if is_mean && version == "v2" {
            let what = "random forests of format v2 mean two different things, by the release that saved them; \
                        train it with LightGBM 2.3 or newer";
            return Err(FileFault::field("average_output", what));
        }
        let output = output(&fields)?;
        let trees = fields.get("tree_sizes").map(|line| line.text.split_whitespace().count());
        Ok(Self { version: version.to_owned(), output, is_mean, trees, fields })
    }

    /// The features in their order, with what was seen of each in training.
    pub(super) fn features(&self) -> Result<Vec<Feature>, FileFault> {
        let names = self.fields.must("feature_names")?;
        let infos = self.fields.must("feature_infos")?;
        let count = self.fields.whole("max_feature_idx")?.saturating_add(1);
        if count > FEATURES_MAX {
            let what = format!("the model has {count} features; at most {FEATURES_MAX} are read");
            return Err(FileFault::at(names.number, "feature_names", what));
        }
        for (field, line) in [("feature_names", names), ("feature_infos", infos)] {
            let found = line.text.split(' ').filter(|text| !text.is_empty()).count();
            if found != count {
                let what = format!("has {found} entries, not {count}; the file is cut off or changed");
                return Err(FileFault::at(line.number, field, what));
            }
        }
        let mut seen = HashSet::new();
        let entries = |text: &'t str| text.split(' ').filter(|text| !text.is_empty());
        let mut features = Vec::with_capacity(count);
        for (name, info) in entries(names.text).zip(entries(infos.text)) {
            if !seen.insert(name) {
                return Err(FileFault::at(
                    names.number,
                    "feature_names",
                    format!("'{name}' stands there twice"),
                ));
            }
            let range = range(info);
            let is_code = !info.starts_with('[') && info != "none";
            let kind = if is_code { FeatureKind::Code } else { FeatureKind::Number };
            features.push(Feature { name: name.to_owned(), kind, seen: range, may_be_missing: true });
        }
        Ok(features)
    }
}

/// The range of a numerical feature, as in `[0.5:17]`.
fn range(info: &str) -> Option<(FeatureValue, FeatureValue)> {
    let (low, high) = info.strip_prefix('[')?.strip_suffix(']')?.split_once(':')?;
    Some((FeatureValue::parse(low).ok()?, FeatureValue::parse(high).ok()?))
}

fn output(fields: &NamedFields) -> Result<Output, FileFault> {
    let Some(line) = fields.get("objective") else { return Ok(Output::Sum) };
    let mut words = line.text.split(' ').filter(|word| !word.is_empty());
    let name = words.next().unwrap_or_default();
    let refused = |what: String| Err(FileFault::at(line.number, "objective", what));
    match name {
        "binary" => {
            let steepness = words.find_map(|word| word.strip_prefix("sigmoid:")).unwrap_or("1");
            match double(steepness).ok().and_then(Points::of) {
                Some(steepness) if steepness > Points::ZERO => Ok(Output::Probability(steepness)),
                Some(_) | None => refused(format!("sigmoid '{steepness}' is out of range")),
            }
        }
        "cross_entropy" | "xentropy" => Ok(Output::Probability(Points::ONE)),
        "" | "custom" | "none" => Ok(Output::Sum),
        // With "sqrt" behind it, the sum is squared.
        "regression" | "regression_l1" if words.next().is_none() => Ok(Output::Sum),
        _ => refused(format!(
            "'{}' is not read; binary, cross_entropy and regression are, or an objective of one's own",
            super::short(line.text)
        )),
    }
}
