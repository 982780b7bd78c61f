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
    pub seen: Option<(FeatureValue, FeatureValue)>,
    /// Whether the model can do without a value.
    pub may_be_missing: bool,
}

/// A value as it came.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Given<'a> {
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
pub enum FeatureError {
    /// No model asks for it.
    Unknown,
    /// It was not given.
    Absent,
    /// It was said to be unknown, and the model cannot do without it.
    Needed,
    /// It was given more than once.
    Twice,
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
pub struct FeatureFault {
    /// The feature's name.
    pub feature: String,
    /// What is wrong.
    pub wrong: FeatureError,
}

impl fmt::Display for FeatureFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.feature)?;
        match &self.wrong {
            FeatureError::Unknown => f.write_str("no model asks for this feature"),
            FeatureError::Absent => f.write_str("is not given; give null where it is not known"),
            FeatureError::Needed => f.write_str("the scorecard has no points for a missing value"),
            FeatureError::Twice => f.write_str("is given twice"),
            FeatureError::NotANumber(text) => {
                write!(f, "'{text}' is not a number; write it with digits and a point, as 1234.5")
            }
            FeatureError::TooLarge(text) => write!(f, "'{text}' is out of range"),
            FeatureError::NotACode(text) => {
                write!(f, "'{text}' is not a code of a category, which is a whole number")
            }
            FeatureError::NotListed(text, listed) => {
                let first: Vec<&str> = listed.iter().take(8).map(String::as_str).collect();
                let more = if listed.len() > first.len() { ", ..." } else { "" };
                write!(f, "'{text}' is none of {}{more}", first.join(", "))
            }
            FeatureError::MustBeShared(source) => {
                write!(f, "comes in a record that '{source}' signed; give null where nothing is shared")
            }
        }
    }
}

/// What one or several models ask for, in the order of names.
#[derive(Clone, Debug)]
pub struct Schema {
    features: Vec<Feature>,
    places: HashMap<String, usize>,
    hash: [u8; 32],
}

/// Two models do not mean the same by a feature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SchemaFault {
    /// It is a number for one and a category for the other.
    Kinds(String),
    /// They ask for more than [`FEATURES_MAX`] together.
    TooMany(usize),
}

impl fmt::Display for SchemaFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kinds(name) => write!(f, "{name}: is a number for one model and a category for another"),
            Self::TooMany(count) => {
                write!(f, "the models ask for {count} features together; at most {FEATURES_MAX} are read")
            }
        }
    }
}

impl Schema {
    /// What these features are together. Each model's features have different names.
    pub fn of<'f>(models: impl IntoIterator<Item = &'f [Feature]>) -> Result<Schema, SchemaFault> {
        let mut named: BTreeMap<&str, Feature> = BTreeMap::new();
        for feature in models.into_iter().flatten() {
            match named.entry(&feature.name) {
                std::collections::btree_map::Entry::Vacant(entry) => {
                    entry.insert(feature.clone());
                }
                std::collections::btree_map::Entry::Occupied(mut entry) => join(entry.get_mut(), feature)?,
            }
        }
        if named.len() > FEATURES_MAX {
            return Err(SchemaFault::TooMany(named.len()));
        }
        let mut features: Vec<Feature> = named.into_values().collect();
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
        let places = features.iter().enumerate().map(|(at, feature)| (feature.name.clone(), at)).collect();
        Ok(Schema { features, places, hash: hasher.finalize().into() })
    }

    /// The features, in the order of names.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Where a feature stands.
    pub fn place(&self, name: &str) -> Option<usize> {
        self.places.get(name).copied()
    }

    fn read(&self, at: usize, given: Given) -> Result<FeatureValue, FeatureError> {
        let feature = &self.features[at];
        let value = match (&feature.kind, given) {
            (_, Given::Missing) => FeatureValue::MISSING,
            (FeatureKind::OneOf(texts), given) => listed(texts, given)?,
            (FeatureKind::Number | FeatureKind::Code, Given::Number(text) | Given::Text(text)) => {
                number(text)?
            }
            (FeatureKind::Number | FeatureKind::Code, Given::Boolean(is)) => {
                FeatureValue::whole(u32::from(is))
            }
            (FeatureKind::Number | FeatureKind::Code, Given::Other) => {
                return Err(FeatureError::NotANumber("a list or an object".into()));
            }
        };
        if value.is_missing() && !feature.may_be_missing {
            return Err(FeatureError::Needed);
        }
        if feature.kind == FeatureKind::Code && value >= FeatureValue::ZERO && value.code().is_none() {
            return Err(FeatureError::NotACode(value.to_string()));
        }
        Ok(value)
    }
}

/// A feature that several models ask for is what all of them know of it.
fn join(known: &mut Feature, other: &Feature) -> Result<(), SchemaFault> {
    match (&mut known.kind, &other.kind) {
        (FeatureKind::Number, FeatureKind::Number) | (FeatureKind::Code, FeatureKind::Code) => {}
        (FeatureKind::OneOf(texts), FeatureKind::OneOf(more)) => {
            let new: Vec<String> = more.iter().filter(|text| !texts.contains(text)).cloned().collect();
            texts.extend(new);
        }
        (FeatureKind::Number | FeatureKind::Code | FeatureKind::OneOf(_), _) => {
            return Err(SchemaFault::Kinds(known.name.clone()));
        }
    }
    known.seen = match (known.seen, other.seen) {
        (Some(one), Some(other)) => Some((one.0.max(other.0), one.1.min(other.1))),
        (one, other) => one.or(other),
    };
    known.may_be_missing &= other.may_be_missing;
    Ok(())
}

fn number(text: &str) -> Result<FeatureValue, FeatureError> {
    FeatureValue::parse(text).map_err(|fault| match fault {
        NotANumber::Form => FeatureError::NotANumber(text.to_owned()),
        NotANumber::TooLarge => FeatureError::TooLarge(text.to_owned()),
    })
}

/// A category's place among the names of its feature. Names that are numbers are found however they are written.
fn listed(texts: &[String], given: Given) -> Result<FeatureValue, FeatureError> {
    let text = match given {
        Given::Number(text) | Given::Text(text) => text,
        Given::Boolean(is) => ["false", "true"][usize::from(is)],
        Given::Missing | Given::Other => "a list or an object",
    };
    let place = texts.binary_search_by(|one| one.as_str().cmp(text)).ok().or_else(|| match given {
        Given::Boolean(_) => texts.iter().position(|one| one.eq_ignore_ascii_case(text)),
        Given::Missing | Given::Number(_) | Given::Text(_) | Given::Other => {
            let value = FeatureValue::parse(text).ok()?;
            texts.iter().position(|one| FeatureValue::parse(one) == Ok(value))
        }
    });
    match place.and_then(|place| u32::try_from(place).ok()) {
        Some(place) => Ok(FeatureValue::whole(place)),
        None => Err(FeatureError::NotListed(text.to_owned(), texts.to_vec())),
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
    given: usize,
    values: Vec<Option<FeatureValue>>,
    faults: Vec<FeatureFault>,
}

/// No more faults than these are told of one set.
const FAULTS_MAX: usize = 20;

impl<'s> FeatureReader<'s> {
    /// Reads what this schema asks for.
    pub fn new(schema: &'s Schema) -> FeatureReader<'s> {
        Self::after(schema, Vec::new())
    }

    /// The same, where sets came before, of which the last one's reader gave this [order](FeatureReader::into_order).
    pub fn after(schema: &'s Schema, mut order: Vec<usize>) -> FeatureReader<'s> {
        let count = schema.features.len();
        if order.len() != count || order.iter().any(|place| *place >= count) {
            order = (0..count).collect();
        }
        FeatureReader { schema, order, given: 0, values: vec![None; count], faults: Vec::new() }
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
    pub fn put(&mut self, name: &str, given: Given) {
        let expected = self.order.get(self.given).copied();
        let place = match expected {
            Some(place) if self.schema.features[place].name == name => Some(place),
            Some(_) | None => self.schema.place(name),
        };
        let Some(place) = place else { return self.fault(name, FeatureError::Unknown) };
        if let Some(slot) = self.order.get_mut(self.given) {
            *slot = place;
        }
        self.given += 1;
        if self.values[place].is_some() {
            return self.fault(name, FeatureError::Twice);
        }
        match self.schema.read(place, given) {
            Ok(value) => self.values[place] = Some(value),
            Err(wrong) => {
                self.values[place] = Some(FeatureValue::MISSING);
                self.fault(name, wrong);
            }
        }
    }

    /// Whether a feature was given to this set.
    pub fn has(&self, name: &str) -> bool {
        self.schema.place(name).is_some_and(|place| self.values[place].is_some())
    }

    /// Notes what is wrong with a feature.
    pub fn fault(&mut self, name: &str, wrong: FeatureError) {
        if self.faults.len() < FAULTS_MAX {
            self.faults.push(FeatureFault { feature: name.to_owned(), wrong });
        }
    }

    /// The set, or all that is wrong with it (the first twenty faults). The reader is ready for the next one.
    pub fn finish(&mut self) -> Result<Features, Vec<FeatureFault>> {
        let schema = self.schema;
        for (at, feature) in schema.features.iter().enumerate() {
            if self.values[at].is_none() {
                self.fault(&feature.name, FeatureError::Absent);
            }
        }
        self.given = 0;
        let values =
            self.values.iter_mut().map(|value| value.take().unwrap_or(FeatureValue::MISSING)).collect();
        let faults = std::mem::take(&mut self.faults);
        if faults.is_empty() { Ok(Features { values }) } else { Err(faults) }
    }
}
