//! Credit models, which map features to a score and per-feature contributions.

use crate::error::FileError;
use crate::forest::{Forest, OutputTransform, sum_to_score};
use crate::hash::FileHash;
use crate::schema::{Feature, FeatureKind, FeatureSchema, FeatureValues};
use crate::scorecard::Scorecard;
use crate::value::{FeatureValue, Points};
use crate::{lightgbm, scorecard};

/// The maximum file size, enough for 1,000 trees of 4,096 leaves.
pub const FILE_BYTES_MAX: usize = 512 << 20;

fen_terms::named! {
    /// The scale of a model's scores.
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    pub enum ModelScale {
        /// A probability from 0 to 1.
        Probability = "probability",
        /// The points of a scorecard.
        Points = "points",
        /// The sum of the trees.
        Sum = "sum",
    }
}

/// The implementation of a model.
#[derive(Clone, Debug)]
enum ModelBody {
    Trees { forest: Forest, output: OutputTransform, trees: usize, is_mean: bool, version: String },
    Scorecard(Scorecard),
}

/// A model loaded from a file and identified by the file's hash.
#[derive(Clone, Debug)]
pub struct Model {
    hash: FileHash,
    name: Option<String>,
    features: Vec<Feature>,
    body: ModelBody,
}

impl Model {
    /// Parses a scorecard (TOML) or the text format that `LightGBM` saves.
    pub fn read(bytes: &[u8]) -> Result<Model, FileError> {
        if bytes.len() > FILE_BYTES_MAX {
            let message = format!("the file has {} bytes; the limit is {FILE_BYTES_MAX}", bytes.len());
            return Err(FileError::for_whole_file(message));
        }
        let hash = FileHash::of_bytes(bytes);
        let text = &*decode_text(bytes)?;
        if lightgbm::is_lightgbm(text) {
            let lightgbm::LightGbmFile {
                features,
                forest,
                output_transform: output,
                tree_count: trees,
                averages_trees: is_mean,
                version,
            } = lightgbm::read(text)?;
            let body = ModelBody::Trees { forest, output, trees, is_mean, version };
            return Ok(Model { hash, name: None, features, body });
        }
        if text.trim_start().starts_with('{') {
            let message = "this file is JSON; expected a LightGBM model saved as text by save_model, or a \
                 scorecard in TOML";
            return Err(FileError::for_whole_file(message));
        }
        if text.trim().is_empty() {
            return Err(FileError::for_whole_file("the file is empty"));
        }
        let scorecard::ParsedScorecard { name, features, card } = scorecard::read(text)?;
        Ok(Model { hash, name, features, body: ModelBody::Scorecard(card) })
    }

    /// Returns the SHA-256 hash of the model's file.
    pub fn hash(&self) -> FileHash {
        self.hash
    }

    /// Returns the model's name, if the file has one.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns the model's input features, in file order.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Returns the model's format: a scorecard, or `LightGBM` trees with their format version.
    pub fn format_name(&self) -> String {
        match &self.body {
            ModelBody::Trees { version, .. } => format!("LightGBM {version}"),
            ModelBody::Scorecard(_) => "scorecard".to_owned(),
        }
    }

    /// Returns the number of trees, which is zero for a scorecard.
    pub fn tree_count(&self) -> usize {
        match &self.body {
            ModelBody::Trees { trees, .. } => *trees,
            ModelBody::Scorecard(_) => 0,
        }
    }

    /// Returns the scale of the model's scores.
    pub fn score_scale(&self) -> ModelScale {
        match &self.body {
            ModelBody::Trees { output: OutputTransform::Probability(_), .. } => ModelScale::Probability,
            ModelBody::Trees { output: OutputTransform::Sum, .. } => ModelScale::Sum,
            ModelBody::Scorecard(_) => ModelScale::Points,
        }
    }

    /// Returns whether the scores are probabilities from 0 to 1.
    pub fn is_probability(&self) -> bool {
        self.score_scale() == ModelScale::Probability
    }
}

/// Decodes a file as saved by any editor: with a byte-order mark, in UTF-16, or with any line endings.
pub(crate) fn decode_text(bytes: &[u8]) -> Result<String, FileError> {
    fen_tabular::read_document(bytes).map_err(|error| {
        let (line, message) = match fen_tabular::EncodingError::from_io_error(&error) {
            Some(error) => (usize::try_from(error.line).unwrap_or(usize::MAX), error.message()),
            None => (1, error.to_string()),
        };
        let is_text = !bytes.iter().take(512).any(|byte| matches!(byte, 0..9 | 14..32));
        let pickled = "this is not UTF-8 text; a pickled model must be saved with save_model";
        FileError::at_line(line, "", if is_text { message.as_str() } else { pickled })
    })
}

/// A model bound to the features of a schema.
#[derive(Clone, Debug)]
pub struct Scorer {
    model: Model,
    feature_mappings: Vec<FeatureMapping>,
    /// The minimum and maximum key of each feature in training.
    training_range: Vec<(i64, i64)>,
}

/// The mapping from a schema feature to a model feature.
#[derive(Clone, Debug)]
struct FeatureMapping {
    schema_index: usize,
    conversion: FeatureConversion,
}

#[derive(Clone, Debug)]
enum FeatureConversion {
    Number,
    CategoryCode,
    /// The model's own code for each value in the schema. A value that only another model knows is treated as
    /// missing.
    MappedCategories(Vec<i64>),
}

/// Reusable working memory for a [`Scorer`].
#[derive(Clone, Default, Debug)]
pub struct ScorerScratch {
    feature_values: Vec<i64>,
    contributions: Vec<i64>,
}

/// A feature's contribution to the score, before the logistic function.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Contribution {
    /// The feature's index in the schema.
    pub feature: usize,
    /// The size of the contribution.
    pub points: Points,
}

impl Scorer {
    /// Binds a model to a schema built from it. Returns `None` if the model uses a feature that the schema
    /// lacks.
    pub fn new(model: Model, schema: &FeatureSchema) -> Option<Scorer> {
        let source = |feature: &Feature| {
            let schema_index = schema.index_of(&feature.name)?;
            let conversion = match (&feature.kind, &schema.features().get(schema_index)?.kind) {
                (FeatureKind::Number, _) => FeatureConversion::Number,
                (FeatureKind::CategoryCode, _) => FeatureConversion::CategoryCode,
                (FeatureKind::OneOf(model_values), FeatureKind::OneOf(schema_values)) => {
                    let code = |text: &String| model_values.iter().position(|value| value == text);
                    let code = |text| code(text).and_then(|code| i64::try_from(code).ok());
                    FeatureConversion::MappedCategories(
                        schema_values.iter().map(|text| code(text).unwrap_or(i64::MIN)).collect(),
                    )
                }
                (FeatureKind::OneOf(_), FeatureKind::Number | FeatureKind::CategoryCode) => return None,
            };
            Some(FeatureMapping { schema_index, conversion })
        };
        let feature_mappings = model.features.iter().map(source).collect::<Option<_>>()?;
        let training_range = model.features.iter().map(|feature| match feature.training_range {
            Some((low, high)) => (low.comparison_key(), high.comparison_key()),
            None => (i64::MIN, i64::MAX),
        });
        let training_range = training_range.collect();
        Some(Scorer { model, feature_mappings, training_range })
    }

    /// Returns the model.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Computes the score. Each feature's value and contribution remain in `scratch` for [`Self::strongest_contributions`]
    /// and [`Self::out_of_range_features`].
    pub fn score(&self, features: &FeatureValues, scratch: &mut ScorerScratch) -> Points {
        let values = features.values();
        scratch.feature_values.clear();
        scratch.feature_values.extend(self.feature_mappings.iter().map(|source| {
            let value = values.get(source.schema_index).copied().unwrap_or(FeatureValue::MISSING);
            match &source.conversion {
                FeatureConversion::Number => value.comparison_key(),
                FeatureConversion::CategoryCode => value.category_code().map_or(i64::MIN, i64::from),
                FeatureConversion::MappedCategories(codes) => {
                    let code = value.category_code().and_then(|code| codes.get(usize::try_from(code).ok()?));
                    code.copied().unwrap_or(i64::MIN)
                }
            }
        }));
        scratch.contributions.clear();
        scratch.contributions.resize(self.feature_mappings.len(), 0);
        match &self.model.body {
            ModelBody::Scorecard(card) => {
                Points::new(card.total_score(&scratch.feature_values, &mut scratch.contributions))
            }
            ModelBody::Trees { forest, output: transform, trees, is_mean, .. } => {
                let sum = forest.sum_trees(&scratch.feature_values, &mut scratch.contributions);
                let count = i64::try_from(*trees).unwrap_or(1).max(1);
                sum_to_score(Points::new(if *is_mean { sum / count } else { sum }), *transform)
            }
        }
    }

    /// Returns at most `count` of the largest contributions to the last score, strongest first. They may be
    /// upwards, downwards or, with `None`, in either direction.
    pub fn strongest_contributions(
        &self,
        scratch: &ScorerScratch,
        upwards: Option<bool>,
        count: usize,
    ) -> Vec<Contribution> {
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
            Some(Contribution { feature: self.feature_mappings.get(index)?.schema_index, points })
        };
        found.into_iter().filter_map(to_contribution).collect()
    }

    /// Returns the schema indices of the features whose value in the last scored row was outside the training
    /// range.
    pub fn out_of_range_features(&self, scratch: &ScorerScratch) -> Vec<usize> {
        let is_outside = |key: i64, (low, high): (i64, i64)| key != i64::MIN && (key < low || key > high);
        let pairs = scratch.feature_values.iter().zip(&self.training_range).enumerate();
        let outside = pairs.filter(|(_, (key, training_range))| is_outside(**key, **training_range));
        outside.filter_map(|(index, _)| Some(self.feature_mappings.get(index)?.schema_index)).collect()
    }
}
