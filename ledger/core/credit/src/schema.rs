//! Which features are asked for, and a set of them: everything that is wrong with one is told by the feature's name.
//!
//! A [`Schema`] is what one or several models ask for. **Features' hash:** BLAKE3 over the BLAKE3 of the schema and the eight bytes
//! (little endian) of each feature's double, in the order of names; missing is `0x7ff8000000000000`, zero has no sign, a text is its
//! place (a double too) among the texts of its feature. The schema is hashed as text: each name and its texts, in order, every one
//! followed by a zero byte, and a line feed behind each feature. So the hash depends on the names and values alone, not on the order
//! in which they came.
//!
//! **Limits.** [`FEATURES_MAX`] features.

use crate::hash::FeaturesHash;
use crate::value::{FeatureValue, NotANumber};
use core::fmt;
use std::collections::{BTreeMap, HashMap};

/// The most features of a model, and of all models of a policy together.
pub const FEATURES_MAX: usize = 2_000;

/// What a feature's values are.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeatureKind {
    /// A number.
    Number,
    /// The code of a category: a whole number, or a negative one for "none".
    Code,
    /// One of these, by its name.
    OneOf(Vec<String>),
}

/// A feature that a model asks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Feature {
    /// Its name.
    pub name: String,
    /// What its values are.
    pub kind: FeatureKind,
    /// The least and the largest number that the model was trained on, where the file says so.
    pub training_range: Option<(FeatureValue, FeatureValue)>,
    /// Whether the model can do without a value.
    pub may_be_missing: bool,
}

/// A value as it came.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FeatureInput<'a> {
    /// Said to be unknown.
    Missing,
    /// A number as written.
    Number(&'a str),
    /// A text; a number in quotes is one.
    Text(&'a str),
    /// True or false, which is 1 or 0.
    Boolean(bool),
    /// A list or an object.
    Other,
}

/// What is wrong with a feature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeatureErrorKind {
    /// No model asks for it.
    Unknown,
    /// It was not given.
    Absent,
    /// It was said to be unknown, and the model cannot do without it.
    Required,
    /// It was given more than once.
    Duplicate,
    /// This is no number.
    NotANumber(String),
    /// It is beyond the largest double.
    TooLarge(String),
    /// The code of a category is a whole number.
    NotACode(String),
    /// It is none of these.
    NotListed(String, Vec<String>),
    /// Only this source may tell it, in a record that it signs.
    MustBeShared(String),
}

/// A feature, and what is wrong with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InvalidFeature {
    /// The feature's name.
    pub feature: String,
    /// What is wrong.
    pub kind: FeatureErrorKind,
}

impl fmt::Display for InvalidFeature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.feature)?;
        match &self.kind {
            FeatureErrorKind::Unknown => f.write_str("no model asks for this feature"),
            FeatureErrorKind::Absent => f.write_str("is not given; give null where it is not known"),
            FeatureErrorKind::Required => f.write_str("the scorecard has no points for a missing value"),
            FeatureErrorKind::Duplicate => f.write_str("is given twice"),
            FeatureErrorKind::NotANumber(text) => {
                write!(f, "'{text}' is not a number; write it with digits and a point, as 1234.5")
            }
            FeatureErrorKind::TooLarge(text) => write!(f, "'{text}' is out of range"),
            FeatureErrorKind::NotACode(text) => {
                write!(f, "'{text}' is not a code of a category, which is a whole number")
            }
            FeatureErrorKind::NotListed(text, allowed) => {
                let first: Vec<&str> = allowed.iter().take(8).map(String::as_str).collect();
                let ellipsis = if allowed.len() > first.len() { ", ..." } else { "" };
                write!(f, "'{text}' is none of {}{ellipsis}", first.join(", "))
            }
            FeatureErrorKind::MustBeShared(source) => {
                write!(f, "comes in a record that '{source}' signed; give null where nothing is shared")
            }
        }
    }
}

/// What one or several models ask for, in the order of names.
#[derive(Clone, Debug)]
pub struct Schema {
    features: Vec<Feature>,
    indices: HashMap<String, usize>,
    hash: [u8; 32],
}

/// Two models do not mean the same by a feature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SchemaError {
    /// It is a number for one and a category for the other.
    KindMismatch(String),
    /// They ask for more than [`FEATURES_MAX`] together.
    TooMany(usize),
}

impl fmt::Display for SchemaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KindMismatch(name) => write!(f, "{name}: is a number for one model and a category for another"),
            Self::TooMany(count) => {
                write!(f, "the models ask for {count} features together; at most {FEATURES_MAX} are read")
            }
        }
    }
}

impl Schema {
    /// What these features are together. Each model's features have different names.
    pub fn of<'f>(models: impl IntoIterator<Item = &'f [Feature]>) -> Result<Schema, SchemaError> {
        let mut by_name: BTreeMap<&str, Feature> = BTreeMap::new();
        for feature in models.into_iter().flatten() {
            match by_name.entry(&feature.name) {
                std::collections::btree_map::Entry::Vacant(entry) => {
                    entry.insert(feature.clone());
                }
                std::collections::btree_map::Entry::Occupied(mut entry) => merge_feature(entry.get_mut(), feature)?,
            }
        }
        if by_name.len() > FEATURES_MAX {
            return Err(SchemaError::TooMany(by_name.len()));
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
        let indices = features.iter().enumerate().map(|(position, feature)| (feature.name.clone(), position)).collect();
        Ok(Schema { features, indices, hash: hasher.finalize().into() })
    }

    /// The features, in the order of names.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Where a feature stands.
    pub fn index_of(&self, name: &str) -> Option<usize> {
        self.indices.get(name).copied()
    }

    fn read(&self, position: usize, input: FeatureInput) -> Result<FeatureValue, FeatureErrorKind> {
        let feature = &self.features[position];
        let value = match (&feature.kind, input) {
            (_, FeatureInput::Missing) => FeatureValue::MISSING,
            (FeatureKind::OneOf(texts), input) => category_index(texts, input)?,
            (FeatureKind::Number | FeatureKind::Code, FeatureInput::Number(text) | FeatureInput::Text(text)) => {
                number(text)?
            }
            (FeatureKind::Number | FeatureKind::Code, FeatureInput::Boolean(flag)) => {
                FeatureValue::from_integer(u32::from(flag))
            }
            (FeatureKind::Number | FeatureKind::Code, FeatureInput::Other) => {
                return Err(FeatureErrorKind::NotANumber("a list or an object".into()));
            }
        };
        if value.is_missing() && !feature.may_be_missing {
            return Err(FeatureErrorKind::Required);
        }
        if feature.kind == FeatureKind::Code && value >= FeatureValue::ZERO && value.code().is_none() {
            return Err(FeatureErrorKind::NotACode(value.to_string()));
        }
        Ok(value)
    }
}

/// A feature that several models ask for is what all of them know of it.
fn merge_feature(merged: &mut Feature, other: &Feature) -> Result<(), SchemaError> {
    match (&mut merged.kind, &other.kind) {
        (FeatureKind::Number, FeatureKind::Number) | (FeatureKind::Code, FeatureKind::Code) => {}
        (FeatureKind::OneOf(texts), FeatureKind::OneOf(other_texts)) => {
            let new: Vec<String> = other_texts.iter().filter(|text| !texts.contains(text)).cloned().collect();
            texts.extend(new);
        }
        (FeatureKind::Number | FeatureKind::Code | FeatureKind::OneOf(_), _) => {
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

fn number(text: &str) -> Result<FeatureValue, FeatureErrorKind> {
    FeatureValue::parse(text).map_err(|error| match error {
        NotANumber::Malformed => FeatureErrorKind::NotANumber(text.to_owned()),
        NotANumber::TooLarge => FeatureErrorKind::TooLarge(text.to_owned()),
    })
}

/// A category's place among the names of its feature. Names that are numbers are found however they are written.
fn category_index(texts: &[String], input: FeatureInput) -> Result<FeatureValue, FeatureErrorKind> {
    let text = match input {
        FeatureInput::Number(text) | FeatureInput::Text(text) => text,
        FeatureInput::Boolean(flag) => ["false", "true"][usize::from(flag)],
        FeatureInput::Missing | FeatureInput::Other => "a list or an object",
    };
    let index = texts.binary_search_by(|one| one.as_str().cmp(text)).ok().or_else(|| match input {
        FeatureInput::Boolean(_) => texts.iter().position(|one| one.eq_ignore_ascii_case(text)),
        FeatureInput::Missing | FeatureInput::Number(_) | FeatureInput::Text(_) | FeatureInput::Other => {
            let value = FeatureValue::parse(text).ok()?;
            texts.iter().position(|one| FeatureValue::parse(one) == Ok(value))
        }
    });
    match index.and_then(|index| u32::try_from(index).ok()) {
        Some(index) => Ok(FeatureValue::from_integer(index)),
        None => Err(FeatureErrorKind::NotListed(text.to_owned(), texts.to_vec())),
    }
}

/// A set of features, whole and in the schema's order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Features {
    values: Vec<FeatureValue>,
}

impl Features {
    /// The values, in the schema's order.
    pub fn values(&self) -> &[FeatureValue] {
        &self.values
    }

    /// What they are known by; see the module.
    pub fn hash(&self, schema: &Schema) -> FeaturesHash {
        let mut bytes = Vec::with_capacity(32 + self.values.len() * 8);
        bytes.extend(schema.hash);
        for value in &self.values {
            bytes.extend_from_slice(&value.bits().to_le_bytes());
        }
        FeaturesHash::new(blake3::hash(&bytes).into())
    }
}

/// Reads one set of features after another. It remembers the order in which they came last, so names are rarely looked up.
#[derive(Debug)]
pub struct FeatureReader<'s> {
    schema: &'s Schema,
    order: Vec<usize>,
    provided_count: usize,
    values: Vec<Option<FeatureValue>>,
    errors: Vec<InvalidFeature>,
}

/// No more faults than these are told of one set.
const ERRORS_MAX: usize = 20;

impl<'s> FeatureReader<'s> {
    /// Reads what this schema asks for.
    pub fn new(schema: &'s Schema) -> FeatureReader<'s> {
        Self::with_order(schema, Vec::new())
    }

    /// The same, where sets came before, of which the last one's reader gave this [order](FeatureReader::into_order).
    pub fn with_order(schema: &'s Schema, mut order: Vec<usize>) -> FeatureReader<'s> {
        let count = schema.features.len();
        if order.len() != count || order.iter().any(|index| *index >= count) {
            order = (0..count).collect();
        }
        FeatureReader { schema, order, provided_count: 0, values: vec![None; count], errors: Vec::new() }
    }

    /// In which order the features came last; for who cannot keep the reader.
    pub fn into_order(self) -> Vec<usize> {
        self.order
    }

    /// What it asks for.
    pub fn schema(&self) -> &'s Schema {
        self.schema
    }

    /// Takes one feature.
    pub fn put(&mut self, name: &str, provided_count: FeatureInput) {
        let expected = self.order.get(self.provided_count).copied();
        let index = match expected {
            Some(index) if self.schema.features[index].name == name => Some(index),
            Some(_) | None => self.schema.index_of(name),
        };
        let Some(index) = index else { return self.record_error(name, FeatureErrorKind::Unknown) };
        if let Some(slot) = self.order.get_mut(self.provided_count) {
            *slot = index;
        }
        self.provided_count += 1;
        if self.values[index].is_some() {
            return self.record_error(name, FeatureErrorKind::Duplicate);
        }
        match self.schema.read(index, provided_count) {
            Ok(value) => self.values[index] = Some(value),
            Err(kind) => {
                self.values[index] = Some(FeatureValue::MISSING);
                self.record_error(name, kind);
            }
        }
    }

    /// Whether a feature was given to this set.
    pub fn has(&self, name: &str) -> bool {
        self.schema.index_of(name).is_some_and(|index| self.values[index].is_some())
    }

    /// Notes what is wrong with a feature.
    pub fn record_error(&mut self, name: &str, kind: FeatureErrorKind) {
        if self.errors.len() < ERRORS_MAX {
            self.errors.push(InvalidFeature { feature: name.to_owned(), kind });
        }
    }

    /// The set, or all that is wrong with it (the first twenty faults). The reader is ready for the next one.
    pub fn finish(&mut self) -> Result<Features, Vec<InvalidFeature>> {
        let schema = self.schema;
        for (position, feature) in schema.features.iter().enumerate() {
            if self.values[position].is_none() {
                self.record_error(&feature.name, FeatureErrorKind::Absent);
            }
        }
        self.provided_count = 0;
        let values =
            self.values.iter_mut().map(|value| value.take().unwrap_or(FeatureValue::MISSING)).collect();
        let errors = std::mem::take(&mut self.errors);
        if errors.is_empty() { Ok(Features { values }) } else { Err(errors) }
    }
}
