//! Feature schemas and feature sets. Every validation error names the feature that caused it.
//!
//! A [`FeatureSchema`] lists the features that one or more models require. **Feature hash:** BLAKE3 over the
//! schema's BLAKE3 hash and the eight little-endian bytes of each feature's double, in name order. A missing
//! value is `0x7ff8000000000000`, zero has no sign, and a text is encoded as its index (also a double) among
//! its feature's texts. The schema is hashed as text: each name and its texts in order, each followed by a
//! zero byte, with a line feed after each feature. The hash therefore depends only on names and values, not
//! on input order.
//!
//! **Limits.** At most [`FEATURES_MAX`] features.

use crate::hash::FeaturesHash;
use crate::value::{FeatureValue, NotANumber};
use core::fmt;
use std::collections::{BTreeMap, HashMap};

/// The maximum number of features in a model, and in all models of a policy combined.
pub const FEATURES_MAX: usize = 2_000;

/// The type of a feature's values.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeatureKind {
    /// A number.
    Number,
    /// A category code: an integer, where a negative value means "none".
    CategoryCode,
    /// One of these named values.
    OneOf(Vec<String>),
}

/// A feature that a model requires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Feature {
    /// The feature's name.
    pub name: String,
    /// The type of its values.
    pub kind: FeatureKind,
    /// The minimum and maximum values in the training data, if the model file records them.
    pub training_range: Option<(FeatureValue, FeatureValue)>,
    /// Whether the model accepts a missing value.
    pub may_be_missing: bool,
}

/// A raw input value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FeatureInput<'a> {
    /// The value is explicitly unknown.
    Missing,
    /// A number, as written in the input.
    Number(&'a str),
    /// A string, which includes a quoted number.
    Text(&'a str),
    /// A boolean, treated as 1 or 0.
    Boolean(bool),
    /// A list or an object.
    ListOrObject,
}

/// The reason why a feature is invalid.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeatureErrorKind {
    /// No model uses the feature.
    Unknown,
    /// The feature was not provided.
    NotProvided,
    /// The value is marked as unknown, but the model requires one.
    ValueRequired,
    /// The feature was provided more than once.
    Duplicate,
    /// The value is not a number.
    NotANumber(String),
    /// The value exceeds the range of a double.
    TooLarge(String),
    /// The value is not an integer, as a category code must be.
    NotACategoryCode(String),
    /// The value is not one of the listed values.
    NotListed(String, Vec<String>),
    /// The feature must come from this source, in a signed record.
    RequiresSignedRecord(String),
}

impl fmt::Display for FeatureErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("no model uses this feature"),
            Self::NotProvided => f.write_str("is missing; use null if the value is unknown"),
            Self::ValueRequired => f.write_str("the scorecard has no points for a missing value"),
            Self::Duplicate => f.write_str("is specified twice"),
            Self::NotANumber(text) => {
                write!(f, "'{text}' is not a number; use digits and a decimal point, as in 1234.5")
            }
            Self::TooLarge(text) => write!(f, "'{text}' is out of range"),
            Self::NotACategoryCode(text) => {
                write!(f, "'{text}' is not a category code, which must be an integer")
            }
            Self::NotListed(text, allowed) => {
                let first: Vec<&str> = allowed.iter().take(8).map(String::as_str).collect();
                let ellipsis = if allowed.len() > first.len() { ", ..." } else { "" };
                write!(f, "'{text}' is not one of {}{ellipsis}", first.join(", "))
            }
            Self::RequiresSignedRecord(source) => {
                write!(f, "must come in a record signed by '{source}'; use null if nothing is shared")
            }
        }
    }
}

/// A validation error for a named feature.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
#[display("{feature}: {kind}")]
pub struct InvalidFeature {
    /// The feature's name.
    pub feature: String,
    /// The reason.
    pub kind: FeatureErrorKind,
}

/// The features that one or more models require, sorted by name.
#[derive(Clone, Debug)]
pub struct FeatureSchema {
    features: Vec<Feature>,
    indices: HashMap<String, usize>,
    hash: [u8; 32],
}

/// An error from combining the features of several models.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
pub enum SchemaError {
    /// The feature is a number in one model and a category in another.
    #[display("{_0}: is a number for one model and a category for another")]
    KindMismatch(String),
    /// The models require more than [`FEATURES_MAX`] features in total.
    #[display("the models require {_0} features in total; at most {FEATURES_MAX} are supported")]
    TooManyFeatures(usize),
}

impl FeatureSchema {
    /// Merges the features of several models. Names must be unique within each model.
    pub fn merge_features<'f>(
        models: impl IntoIterator<Item = &'f [Feature]>,
    ) -> Result<FeatureSchema, SchemaError> {
        let mut by_name: BTreeMap<&str, Feature> = BTreeMap::new();
        for feature in models.into_iter().flatten() {
            match by_name.entry(&feature.name) {
                std::collections::btree_map::Entry::Vacant(entry) => {
                    entry.insert(feature.clone());
                }
                std::collections::btree_map::Entry::Occupied(mut entry) => {
                    merge_feature(entry.get_mut(), feature)?;
                }
            }
        }
        if by_name.len() > FEATURES_MAX {
            return Err(SchemaError::TooManyFeatures(by_name.len()));
        }
        let mut features: Vec<Feature> = by_name.into_values().collect();
        let mut hasher = blake3::Hasher::new();
        for feature in &mut features {
            if let FeatureKind::OneOf(texts) = &mut feature.kind {
                texts.sort();
            }
            let texts = if let FeatureKind::OneOf(texts) = &feature.kind { texts.as_slice() } else { &[] };
            for text in std::iter::once(&feature.name).chain(texts) {
                hasher.update(text.as_bytes()).update(&[0]);
            }
            hasher.update(b"\n");
        }
        let indices =
            features.iter().enumerate().map(|(position, feature)| (feature.name.clone(), position)).collect();
        Ok(FeatureSchema { features, indices, hash: hasher.finalize().into() })
    }

    /// Returns the features, sorted by name.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Returns the index of a feature.
    pub fn index_of(&self, name: &str) -> Option<usize> {
        self.indices.get(name).copied()
    }

    fn read(&self, position: usize, input: FeatureInput) -> Result<FeatureValue, FeatureErrorKind> {
        let feature = &self.features[position];
        let value = match (&feature.kind, input) {
            (_, FeatureInput::Missing) => FeatureValue::MISSING,
            (FeatureKind::OneOf(texts), input) => category_index(texts, input)?,
            (
                FeatureKind::Number | FeatureKind::CategoryCode,
                FeatureInput::Number(text) | FeatureInput::Text(text),
            ) => parse_number(text)?,
            (FeatureKind::Number | FeatureKind::CategoryCode, FeatureInput::Boolean(flag)) => {
                FeatureValue::from_integer(u32::from(flag))
            }
            (FeatureKind::Number | FeatureKind::CategoryCode, FeatureInput::ListOrObject) => {
                return Err(FeatureErrorKind::NotANumber("a list or an object".into()));
            }
        };
        if value.is_missing() && !feature.may_be_missing {
            return Err(FeatureErrorKind::ValueRequired);
        }
        if feature.kind == FeatureKind::CategoryCode
            && value >= FeatureValue::ZERO
            && value.category_code().is_none()
        {
            return Err(FeatureErrorKind::NotACategoryCode(value.to_string()));
        }
        Ok(value)
    }
}

/// Merges two models' definitions of the same feature.
fn merge_feature(merged: &mut Feature, other: &Feature) -> Result<(), SchemaError> {
    match (&mut merged.kind, &other.kind) {
        (FeatureKind::Number, FeatureKind::Number)
        | (FeatureKind::CategoryCode, FeatureKind::CategoryCode) => {}
        (FeatureKind::OneOf(texts), FeatureKind::OneOf(other_texts)) => {
            let new: Vec<String> = other_texts.iter().filter(|text| !texts.contains(text)).cloned().collect();
            texts.extend(new);
        }
        (FeatureKind::Number | FeatureKind::CategoryCode | FeatureKind::OneOf(_), _) => {
            return Err(SchemaError::KindMismatch(merged.name.clone()));
        }
    }
    merged.training_range = match (merged.training_range, other.training_range) {
        (Some(one), Some(other)) => Some((one.0.max(other.0), one.1.min(other.1))),
        (one, other) => one.or(other),
    };
    merged.may_be_missing &= other.may_be_missing;
    Ok(())
}

fn parse_number(text: &str) -> Result<FeatureValue, FeatureErrorKind> {
    FeatureValue::parse(text).map_err(|error| match error {
        NotANumber::Malformed => FeatureErrorKind::NotANumber(text.to_owned()),
        NotANumber::TooLarge => FeatureErrorKind::TooLarge(text.to_owned()),
    })
}

/// Returns the index of a category among its feature's names. Numeric names match regardless of notation.
fn category_index(texts: &[String], input: FeatureInput) -> Result<FeatureValue, FeatureErrorKind> {
    let text = match input {
        FeatureInput::Number(text) | FeatureInput::Text(text) => text,
        FeatureInput::Boolean(flag) => ["false", "true"][usize::from(flag)],
        FeatureInput::Missing | FeatureInput::ListOrObject => "a list or an object",
    };
    let index = texts.binary_search_by(|one| one.as_str().cmp(text)).ok().or_else(|| match input {
        FeatureInput::Boolean(_) => texts.iter().position(|one| one.eq_ignore_ascii_case(text)),
        FeatureInput::Missing
        | FeatureInput::Number(_)
        | FeatureInput::Text(_)
        | FeatureInput::ListOrObject => {
            let value = FeatureValue::parse(text).ok()?;
            texts.iter().position(|one| FeatureValue::parse(one) == Ok(value))
        }
    });
    match index.and_then(|index| u32::try_from(index).ok()) {
        Some(index) => Ok(FeatureValue::from_integer(index)),
        None => Err(FeatureErrorKind::NotListed(text.to_owned(), texts.to_vec())),
    }
}

/// A complete set of feature values, in schema order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeatureValues {
    values: Vec<FeatureValue>,
}

impl FeatureValues {
    /// Returns the values in schema order.
    pub fn values(&self) -> &[FeatureValue] {
        &self.values
    }

    /// Returns the hash that identifies the set. See the module documentation.
    pub fn hash(&self, schema: &FeatureSchema) -> FeaturesHash {
        let mut bytes = Vec::with_capacity(32 + self.values.len() * 8);
        bytes.extend(schema.hash);
        for value in &self.values {
            bytes.extend_from_slice(&value.canonical_bits().to_le_bytes());
        }
        FeaturesHash::new(blake3::hash(&bytes).into())
    }
}

/// Reads successive feature sets. It remembers the previous input order, so names rarely need to be looked
/// up.
#[derive(Debug)]
pub struct FeatureReader<'s> {
    schema: &'s FeatureSchema,
    previous_input_order: Vec<usize>,
    provided_count: usize,
    values: Vec<Option<FeatureValue>>,
    errors: Vec<InvalidFeature>,
}

/// The maximum number of errors reported for one set.
const ERRORS_MAX: usize = 20;

impl<'s> FeatureReader<'s> {
    /// Creates a reader for a schema.
    pub fn new(schema: &'s FeatureSchema) -> FeatureReader<'s> {
        let count = schema.features.len();
        FeatureReader {
            schema,
            previous_input_order: (0..count).collect(),
            provided_count: 0,
            values: vec![None; count],
            errors: Vec::new(),
        }
    }

    /// Returns the reader's schema.
    pub fn schema(&self) -> &'s FeatureSchema {
        self.schema
    }

    /// Adds one feature to the current set.
    pub fn add_feature(&mut self, name: &str, input: FeatureInput) {
        let expected = self.previous_input_order.get(self.provided_count).copied();
        let index = match expected {
            Some(index) if self.schema.features[index].name == name => Some(index),
            Some(_) | None => self.schema.index_of(name),
        };
        let Some(index) = index else { return self.record_error(name, FeatureErrorKind::Unknown) };
        if let Some(slot) = self.previous_input_order.get_mut(self.provided_count) {
            *slot = index;
        }
        self.provided_count += 1;
        if self.values[index].is_some() {
            return self.record_error(name, FeatureErrorKind::Duplicate);
        }
        match self.schema.read(index, input) {
            Ok(value) => self.values[index] = Some(value),
            Err(kind) => {
                self.values[index] = Some(FeatureValue::MISSING);
                self.record_error(name, kind);
            }
        }
    }

    /// Returns whether a feature has been provided for the current set.
    pub fn has_feature(&self, name: &str) -> bool {
        self.schema.index_of(name).is_some_and(|index| self.values[index].is_some())
    }

    /// Records an error for a feature.
    pub fn record_error(&mut self, name: &str, kind: FeatureErrorKind) {
        if self.errors.len() < ERRORS_MAX {
            self.errors.push(InvalidFeature { feature: name.to_owned(), kind });
        }
    }

    /// Returns the completed set, or its first twenty errors, and resets the reader for the next set.
    pub fn finish(&mut self) -> Result<FeatureValues, Vec<InvalidFeature>> {
        let schema = self.schema;
        for (position, feature) in schema.features.iter().enumerate() {
            if self.values[position].is_none() {
                self.record_error(&feature.name, FeatureErrorKind::NotProvided);
            }
        }
        self.provided_count = 0;
        let values =
            self.values.iter_mut().map(|value| value.take().unwrap_or(FeatureValue::MISSING)).collect();
        let errors = std::mem::take(&mut self.errors);
        if errors.is_empty() { Ok(FeatureValues { values }) } else { Err(errors) }
    }
}
