//! A model: features in, a score and what each feature contributed out.

use crate::error::FileError;
use crate::forest::{Forest, Output, output};
use crate::hash::FileHash;
use crate::schema::{Feature, FeatureKind, Features, Schema};
use crate::scorecard::Scorecard;
use crate::value::{FeatureValue, Points};
use crate::{lightgbm, scorecard};
use std::borrow::Cow;

/// The largest file that is read: 1,000 trees of 4,096 leaves.
pub const FILE_BYTES_MAX: usize = 512 << 20;

/// What a model's scores are.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ModelScale {
    /// A probability from 0 to 1.
    Probability,
    /// The points of a scorecard.
    Points,
    /// The sum of the trees.
    Sum,
}

impl ModelScale {
    /// As the log of decisions names it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Probability => "probability",
            Self::Points => "points",
            Self::Sum => "sum",
        }
    }
}

/// What a model is made of.
#[derive(Clone, Debug)]
enum ModelBody {
    Trees { forest: Forest, output: Output, trees: usize, is_mean: bool, version: String },
    Scorecard(Scorecard),
}

/// A model that was read from a file, and is known by the file's hash.
#[derive(Clone, Debug)]
pub struct Model {
    hash: FileHash,
    name: Option<String>,
    features: Vec<Feature>,
    body: ModelBody,
}

impl Model {
    /// Reads a scorecard (TOML), or the text that `LightGBM` saves.
    pub fn read(bytes: &[u8]) -> Result<Model, FileError> {
        if bytes.len() > FILE_BYTES_MAX {
            let message = format!("the file has {} bytes; at most {FILE_BYTES_MAX} are read", bytes.len());
            return Err(FileError::file(message));
        }
        let hash = FileHash::of(bytes);
        let text = &*text(bytes)?;
        if lightgbm::is_lightgbm(text) {
            let lightgbm::LightGbmFile { features, forest, output, trees, is_mean, version } =
                lightgbm::read(text)?;
            let body = ModelBody::Trees { forest, output, trees, is_mean, version };
            return Ok(Model { hash, name: None, features, body });
        }
        if text.trim_start().starts_with('{') {
            let message = "this is JSON; a LightGBM model is saved as text by save_model, a scorecard is TOML";
            return Err(FileError::file(message));
        }
        if text.trim().is_empty() {
            return Err(FileError::file("the file is empty"));
        }
        let scorecard::ParsedScorecard { name, features, card } = scorecard::read(text)?;
        Ok(Model { hash, name, features, body: ModelBody::Scorecard(card) })
    }

    /// The SHA-256 of its file.
    pub fn hash(&self) -> FileHash {
        self.hash
    }

    /// Its name, where the file has one.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// What it asks for, in the order of its file.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// What it is: a scorecard, or trees of a version of `LightGBM`'s format.
    pub fn format_name(&self) -> String {
        match &self.body {
            ModelBody::Trees { version, .. } => format!("LightGBM {version}"),
            ModelBody::Scorecard(_) => "scorecard".to_owned(),
        }
    }

    /// How many trees it has; a scorecard has none.
    pub fn trees(&self) -> usize {
        match &self.body {
            ModelBody::Trees { trees, .. } => *trees,
            ModelBody::Scorecard(_) => 0,
        }
    }

    /// What its scores are.
    pub fn scale(&self) -> ModelScale {
        match &self.body {
            ModelBody::Trees { output: Output::Probability(_), .. } => ModelScale::Probability,
            ModelBody::Trees { output: Output::Sum, .. } => ModelScale::Sum,
            ModelBody::Scorecard(_) => ModelScale::Points,
        }
    }

    /// Whether its scores are probabilities from 0 to 1.
    pub fn is_probability(&self) -> bool {
        self.scale() == ModelScale::Probability
    }
}

/// The text of a file however an editor saved it: with a mark, in UTF-16, with any line ends.
pub(crate) fn text(bytes: &[u8]) -> Result<Cow<'_, str>, FileError> {
    // As nearly all are, and a model may be large.
    if let Ok(text) = std::str::from_utf8(bytes)
        && !text.contains(['\0', '\r'])
    {
        return Ok(Cow::Borrowed(text.strip_prefix('\u{feff}').unwrap_or(text)));
    }
    fen_tabular::read_document(bytes).map(Cow::Owned).map_err(|error| {
        let error_text = error.to_string();
        let location = error_text.strip_prefix("line ").and_then(|rest| rest.split_once(": "));
        let location = location.and_then(|(line, message)| Some((line.parse().ok()?, message)));
        let (line, message) = location.unwrap_or((1, &error_text));
        let is_text = !bytes.iter().take(512).any(|byte| matches!(byte, 0..9 | 14..32));
        let pickled = "this is not text in UTF-8; a pickled model must be saved with save_model";
        FileError::at(line, "", if is_text { message } else { pickled })
    })
}

/// A model that reads the features of a schema.
#[derive(Clone, Debug)]
pub struct Scorer {
    model: Model,
    sources: Vec<FeatureSource>,
    /// The least and the largest key that each feature had in training.
    training_range: Vec<(i64, i64)>,
}

/// Where a model's feature comes from.
#[derive(Clone, Debug)]
struct FeatureSource {
    schema_index: usize,
    reading: FeatureReading,
}

#[derive(Clone, Debug)]
enum FeatureReading {
    Number,
    Code,
    /// The model's own code for each text of the schema; a text that only another model knows is missing to this one.
    Listed(Vec<i64>),
}

/// Working memory of a [`Scorer`], to be used again.
#[derive(Clone, Default, Debug)]
pub struct Scratch {
    row: Vec<i64>,
    contributions: Vec<i64>,
}

/// What a feature moved the score by, before the logistic function.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Contribution {
    /// Its place in the schema.
    pub feature: usize,
    /// How much it moved the score.
    pub points: Points,
}

impl Scorer {
    /// Binds a model to a schema that was made from it; `None` where it asks for what the schema does not have.
    pub fn new(model: Model, schema: &Schema) -> Option<Scorer> {
        let source = |feature: &Feature| {
            let schema_index = schema.index_of(&feature.name)?;
            let reading = match (&feature.kind, &schema.features().get(schema_index)?.kind) {
                (FeatureKind::Number, _) => FeatureReading::Number,
                (FeatureKind::Code, _) => FeatureReading::Code,
                (FeatureKind::OneOf(model_values), FeatureKind::OneOf(schema_values)) => {
                    let code = |text: &String| model_values.iter().position(|value| value == text);
                    let code = |text| code(text).and_then(|code| i64::try_from(code).ok());
                    FeatureReading::Listed(schema_values.iter().map(|text| code(text).unwrap_or(i64::MIN)).collect())
                }
                (FeatureKind::OneOf(_), FeatureKind::Number | FeatureKind::Code) => return None,
            };
            Some(FeatureSource { schema_index, reading })
        };
        let sources = model.features.iter().map(source).collect::<Option<_>>()?;
        let training_range = model.features.iter().map(|feature| match feature.training_range {
            Some((low, high)) => (low.key(), high.key()),
            None => (i64::MIN, i64::MAX),
        });
        let training_range = training_range.collect();
        Some(Scorer { model, sources, training_range })
    }

    /// The model.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// The score. What each feature had and contributed stays in `scratch`, for [`Self::strongest`] and [`Self::unseen`].
    pub fn score(&self, features: &Features, scratch: &mut Scratch) -> Points {
        let values = features.values();
        scratch.row.clear();
        scratch.row.extend(self.sources.iter().map(|source| {
            let value = values.get(source.schema_index).copied().unwrap_or(FeatureValue::MISSING);
            match &source.reading {
                FeatureReading::Number => value.key(),
                FeatureReading::Code => value.code().map_or(i64::MIN, i64::from),
                FeatureReading::Listed(codes) => {
                    let code = value.code().and_then(|code| codes.get(usize::try_from(code).ok()?));
                    code.copied().unwrap_or(i64::MIN)
                }
            }
        }));
        scratch.contributions.clear();
        scratch.contributions.resize(self.sources.len(), 0);
        match &self.model.body {
            ModelBody::Scorecard(card) => Points::new(card.sum(&scratch.row, &mut scratch.contributions)),
            ModelBody::Trees { forest, output: transform, trees, is_mean, .. } => {
                let sum = forest.sum(&scratch.row, &mut scratch.contributions);
                let count = i64::try_from(*trees).unwrap_or(1).max(1);
                output(Points::new(if *is_mean { sum / count } else { sum }), *transform)
            }
        }
    }

    /// What moved the last score most: upwards, downwards, or (with `None`) either way; at most `count`, strongest first.
    pub fn strongest(&self, scratch: &Scratch, upwards: Option<bool>, count: usize) -> Vec<Contribution> {
        let mut found: Vec<(i64, usize)> = Vec::with_capacity(count + 1);
        for (index, contribution) in scratch.contributions.iter().enumerate() {
            let strength = match upwards {
                Some(true) => *contribution,
                Some(false) => contribution.saturating_neg(),
                None => contribution.saturating_abs(),
            };
            let weakest = if found.len() < count { 0 } else { found.last().map_or(i64::MAX, |last| last.0) };
            if strength > weakest {
                let position = found.partition_point(|(other, _)| *other >= strength);
                found.insert(position, (strength, index));
                found.truncate(count);
            }
        }
        let to_contribution = |(_, index): (i64, usize)| {
            let points = Points::new(*scratch.contributions.get(index)?);
            Some(Contribution { feature: self.sources.get(index)?.schema_index, points })
        };
        found.into_iter().filter_map(to_contribution).collect()
    }

    /// Features with a number that the model never met in training, by their places in the schema; as of the last score.
    pub fn unseen(&self, scratch: &Scratch) -> Vec<usize> {
        let is_outside = |key: i64, (low, high): (i64, i64)| key != i64::MIN && (key < low || key > high);
        let pairs = scratch.row.iter().zip(&self.training_range).enumerate();
        let outside = pairs.filter(|(_, (key, training_range))| is_outside(**key, **training_range));
        outside.filter_map(|(index, _)| Some(self.sources.get(index)?.schema_index)).collect()
    }
}
