//! Scorecards: a base score plus points for each characteristic. The format is TOML:
//!
//! ```toml
//! [scorecard]
//! name = "Instalment loans"
//! base = 300
//!
//! [[characteristic]]
//! feature = "months_employed"
//! missing = 10                       # the points for a missing value; without this key, the value is required
//! bands = [ { below = 6, points = 5 }, { below = 24, points = 20 }, { points = 35 } ]
//!
//! [[characteristic]]
//! feature = "home"
//! values = { own = 40, rent = 20, parents = 25 }
//! ```
//!
//! A band covers the values below its upper bound that no earlier band covers. The last band has no upper
//! bound. `values` lists all allowed values, and any other is rejected. A characteristic's contribution is
//! reported relative to its `neutral` points, which default to the midpoint of its minimum and maximum.

use crate::error::FileError;
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use crate::value::{FeatureValue, Points};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScorecardFile {
    scorecard: ScorecardHeader,
    #[serde(default)]
    characteristic: Vec<CharacteristicFields>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScorecardHeader {
    name: Option<String>,
    #[serde(default)]
    base: f64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CharacteristicFields {
    feature: String,
    missing: Option<f64>,
    neutral: Option<f64>,
    bands: Option<Vec<Band>>,
    values: Option<BTreeMap<String, f64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Band {
    below: Option<f64>,
    points: f64,
}

/// A parsed scorecard file.
pub(crate) struct ParsedScorecard {
    pub(crate) name: Option<String>,
    pub(crate) features: Vec<Feature>,
    pub(crate) card: Scorecard,
}

/// The points for each characteristic. Each one belongs to the feature at the same index.
#[derive(Clone, Debug)]
pub(crate) struct Scorecard {
    base_points: i64,
    characteristics: Vec<Characteristic>,
}

#[derive(Clone, Debug)]
struct Characteristic {
    /// The upper bounds of the bands, in ascending order. A listed value maps to the band at its index.
    upper_bounds: Vec<i64>,
    points: Vec<i64>,
    missing_value_points: i64,
    neutral_points: i64,
}

impl Scorecard {
    /// Returns the total score for a row of keys, and writes each characteristic's contribution.
    pub(crate) fn total_score(&self, row: &[i64], contributions: &mut [i64]) -> i64 {
        let mut sum = self.base_points;
        for ((characteristic, key), contribution) in self.characteristics.iter().zip(row).zip(contributions) {
            let points = if *key == i64::MIN {
                characteristic.missing_value_points
            } else {
                let band = characteristic.upper_bounds.partition_point(|end| end <= key);
                characteristic.points.get(band).copied().unwrap_or(characteristic.missing_value_points)
            };
            sum += points;
            *contribution = points - characteristic.neutral_points;
        }
        sum
    }
}

/// Parses a scorecard file.
pub(crate) fn read(text: &str) -> Result<ParsedScorecard, FileError> {
    let file: ScorecardFile =
        toml::from_str(text).map_err(|error| FileError::from_toml_error(text, &error))?;
    if file.characteristic.is_empty() {
        return Err(FileError::in_field("characteristic", "the scorecard has none"));
    }
    if file.characteristic.len() > FEATURES_MAX {
        let message =
            format!("there are {}; at most {FEATURES_MAX} are supported", file.characteristic.len());
        return Err(FileError::in_field("characteristic", message));
    }
    let base_points = points_from_f64("scorecard.base", file.scorecard.base)?.get();
    let mut features: Vec<Feature> = Vec::with_capacity(file.characteristic.len());
    let mut characteristics = Vec::with_capacity(features.capacity());
    for fields in &file.characteristic {
        if fields.feature.is_empty() || features.iter().any(|feature| feature.name == fields.feature) {
            let message = format!("'{}' is empty or duplicated", fields.feature);
            return Err(FileError::in_field("characteristic.feature", message));
        }
        let (kind, characteristic) = fields.read()?;
        let (name, may_be_missing) = (fields.feature.clone(), fields.missing.is_some());
        features.push(Feature { name, kind, training_range: None, may_be_missing });
        characteristics.push(characteristic);
    }
    Ok(ParsedScorecard {
        name: file.scorecard.name,
        features,
        card: Scorecard { base_points, characteristics },
    })
}

fn points_from_f64(field: &str, double: f64) -> Result<Points, FileError> {
    Points::from_f64(double).ok_or_else(|| {
        FileError::in_field(
            field,
            format!("{double} points are out of range (at most {})", Points::CONTRIBUTION_MAX),
        )
    })
}

impl CharacteristicFields {
    fn read(&self) -> Result<(FeatureKind, Characteristic), FileError> {
        let field = |name: &str| format!("{}.{name}", self.feature);
        let (kind, upper_bounds, list) = match (&self.bands, &self.values) {
            (Some(bands), None) => {
                let (upper_bounds, list) = self.parse_bands(bands)?;
                (FeatureKind::Number, upper_bounds, list)
            }
            (None, Some(values)) if !values.is_empty() => {
                let points = values.values().map(|value| points_from_f64(&field("values"), *value));
                // The band of the value at index n has the upper bound n + 1.
                let upper_bounds =
                    (1..values.len()).map(|end| i64::try_from(end).unwrap_or(i64::MAX)).collect();
                (
                    FeatureKind::OneOf(values.keys().cloned().collect()),
                    upper_bounds,
                    points.collect::<Result<_, _>>()?,
                )
            }
            (_, _) => {
                let message = "must have either bands or values, and they must not be empty";
                return Err(FileError::in_field(&self.feature, message));
            }
        };
        let units: Vec<i64> = list.iter().map(|points: &Points| points.get()).collect();
        let missing = self.missing.map(|double| points_from_f64(&field("missing"), double)).transpose()?;
        let (min, max) = (units.iter().min(), units.iter().max());
        let middle = i64::midpoint(min.copied().unwrap_or_default(), max.copied().unwrap_or_default());
        let neutral = self.neutral.map(|double| points_from_f64(&field("neutral"), double)).transpose()?;
        Ok((
            kind,
            Characteristic {
                upper_bounds,
                points: units,
                missing_value_points: missing.unwrap_or_default().get(),
                neutral_points: neutral.map_or(middle, Points::get),
            },
        ))
    }

    fn parse_bands(&self, bands: &[Band]) -> Result<(Vec<i64>, Vec<Points>), FileError> {
        let field = format!("{}.bands", self.feature);
        let Some((last, bounded)) = bands.split_last() else {
            return Err(FileError::in_field(field, "must not be empty"));
        };
        if last.below.is_some() {
            let message = "the last band must have no 'below', so that every number falls in a band";
            return Err(FileError::in_field(field, message));
        }
        let upper_bounds: Option<Vec<f64>> = bounded.iter().map(|band| band.below).collect();
        let Some(upper_bounds) =
            upper_bounds.filter(|upper_bounds| upper_bounds.iter().all(|end| end.is_finite()))
        else {
            return Err(FileError::in_field(field, "every band except the last must have a numeric 'below'"));
        };
        let upper_bounds: Vec<i64> =
            upper_bounds.into_iter().map(|end| FeatureValue::from_threshold(end).comparison_key()).collect();
        if !upper_bounds.is_sorted_by(|one, next| one < next) {
            return Err(FileError::in_field(field, "the band limits must be in ascending order"));
        }
        let points = bands.iter().map(|band| points_from_f64(&field, band.points));
        Ok((upper_bounds, points.collect::<Result<_, _>>()?))
    }
}
