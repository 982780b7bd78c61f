//! Scorecards: a base, and points for each characteristic. The form is TOML:
//!
//! ```toml
//! [scorecard]
//! name = "Instalment loans"
//! base = 300
//!
//! [[characteristic]]
//! feature = "months_employed"
//! missing = 10                       # where it is not known; without this line it must be known
//! bands = [ { below = 6, points = 5 }, { below = 24, points = 20 }, { points = 35 } ]
//!
//! [[characteristic]]
//! feature = "home"
//! values = { own = 40, rent = 20, parents = 25 }
//! ```
//!
//! A band takes what is below its end and not in a band before it; the last one has no end. `values` lists every value there is:
//! another one is refused. What a characteristic contributes is told against its `neutral` points (the middle of its least and
//! most, where that line is left out).

use crate::fault::FileFault;
use crate::schema::{FEATURES_MAX, Feature, FeatureKind};
use crate::value::{FeatureValue, Points};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScorecardFile {
    scorecard: ScorecardHead,
    #[serde(default)]
    characteristic: Vec<CharacteristicFields>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScorecardHead {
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

/// A scorecard that was read.
pub(crate) struct ScorecardRead {
    pub(crate) name: Option<String>,
    pub(crate) features: Vec<Feature>,
    pub(crate) card: Scorecard,
}

/// Points by characteristic; each belongs to the feature in its place.
#[derive(Clone, Debug)]
pub(crate) struct Scorecard {
    base: i64,
    characteristics: Vec<Characteristic>,
}

#[derive(Clone, Debug)]
struct Characteristic {
    /// Where bands end, rising; a listed value is the band of its place.
    ends: Vec<i64>,
    points: Vec<i64>,
    missing: i64,
    neutral: i64,
}

impl Scorecard {
    /// The sum for a row of keys, and what each characteristic contributes.
    pub(crate) fn sum(&self, row: &[i64], contributions: &mut [i64]) -> i64 {
        let mut sum = self.base;
        for ((one, key), contribution) in self.characteristics.iter().zip(row).zip(contributions) {
            let points = if *key == i64::MIN {
                one.missing
            } else {
                let band = one.ends.partition_point(|end| end <= key);
                one.points.get(band).copied().unwrap_or(one.missing)
            };
            sum += points;
            *contribution = points - one.neutral;
        }
        sum
    }
}

/// Reads a file.
pub(crate) fn read(text: &str) -> Result<ScorecardRead, FileFault> {
    let file: ScorecardFile = toml::from_str(text).map_err(|error| FileFault::toml(text, &error))?;
    if file.characteristic.is_empty() {
        return Err(FileFault::field("characteristic", "the scorecard has none"));
    }
    if file.characteristic.len() > FEATURES_MAX {
        let what = format!("there are {}; at most {FEATURES_MAX} are read", file.characteristic.len());
        return Err(FileFault::field("characteristic", what));
    }
    let base = points("scorecard.base", file.scorecard.base)?.get();
    let mut features: Vec<Feature> = Vec::with_capacity(file.characteristic.len());
    let mut characteristics = Vec::with_capacity(features.capacity());
    for lines in &file.characteristic {
        if lines.feature.is_empty() || features.iter().any(|feature| feature.name == lines.feature) {
            let what = format!("'{}' is empty or stands there twice", lines.feature);
            return Err(FileFault::field("characteristic.feature", what));
        }
        let (kind, characteristic) = lines.read()?;
        let (name, may_be_missing) = (lines.feature.clone(), lines.missing.is_some());
        features.push(Feature { name, kind, seen: None, may_be_missing });
        characteristics.push(characteristic);
    }
    Ok(ScorecardRead { name: file.scorecard.name, features, card: Scorecard { base, characteristics } })
}

fn points(field: &str, double: f64) -> Result<Points, FileFault> {
    Points::of(double).ok_or_else(|| {
        FileFault::field(field, format!("{double} points are out of range (at most {})", Points::PART_MAX))
    })
}

impl CharacteristicFields {
    fn read(&self) -> Result<(FeatureKind, Characteristic), FileFault> {
        let field = |name: &str| format!("{}.{name}", self.feature);
        let (kind, ends, list) = match (&self.bands, &self.values) {
            (Some(bands), None) => {
                let (ends, list) = self.bands(bands)?;
                (FeatureKind::Number, ends, list)
            }
            (None, Some(values)) if !values.is_empty() => {
                let points = values.values().map(|value| points(&field("values"), *value));
                // The value in place n ends before n + 1.
                let ends = (1..values.len()).map(|end| i64::try_from(end).unwrap_or(i64::MAX)).collect();
                (
                    FeatureKind::OneOf(values.keys().cloned().collect()),
                    ends,
                    points.collect::<Result<_, _>>()?,
                )
            }
            (_, _) => {
                let what = "must have either bands or values, and some of them";
                return Err(FileFault::field(&self.feature, what));
            }
        };
        let units: Vec<i64> = list.iter().map(|points: &Points| points.get()).collect();
        let missing = self.missing.map(|double| points(&field("missing"), double)).transpose()?;
        let (least, most) = (units.iter().min(), units.iter().max());
        let middle = i64::midpoint(least.copied().unwrap_or_default(), most.copied().unwrap_or_default());
        let neutral = self.neutral.map(|double| points(&field("neutral"), double)).transpose()?;
        Ok((
            kind,
            Characteristic {
                ends,
                points: units,
                missing: missing.unwrap_or_default().get(),
                neutral: neutral.map_or(middle, Points::get),
            },
        ))
    }

    fn bands(&self, bands: &[Band]) -> Result<(Vec<i64>, Vec<Points>), FileFault> {
        let field = format!("{}.bands", self.feature);
        let Some((last, before)) = bands.split_last() else {
            return Err(FileFault::field(field, "there are none"));
        };
        if last.below.is_some() {
            let what = "the last band must have no 'below', so that every number is in one";
            return Err(FileFault::field(field, what));
        }
        let ends: Option<Vec<f64>> = before.iter().map(|band| band.below).collect();
        let Some(ends) = ends.filter(|ends| ends.iter().all(|end| end.is_finite())) else {
            return Err(FileFault::field(field, "every band but the last must have 'below', a number"));
        };
        let ends: Vec<i64> = ends.into_iter().map(|end| FeatureValue::ordered(end).key()).collect();
        if !ends.is_sorted_by(|one, next| one < next) {
            return Err(FileFault::field(field, "the ends of the bands must rise"));
        }
        let points = bands.iter().map(|band| points(&field, band.points));
        Ok((ends, points.collect::<Result<_, _>>()?))
    }
}
