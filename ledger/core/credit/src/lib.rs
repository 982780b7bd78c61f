//! Credit decisions that are reproducible bit for bit.
//!
//! A [`Model`] is a file identified by its SHA-256 hash: a scorecard in TOML ([`mod@scorecard`]), or boosted
//! trees as saved by `LightGBM`. It is converted to integers once, so rounding never differs between
//! machines. A [`Policy`] maps scores to outcomes. [`Decider::decide`] returns the outcome, the reasons, and
//! the hashes of the model, policy and features. These three inputs are enough to reproduce the decision.
//!
//! ```
//! use fen_credit::{FeatureInput, FeatureReader, FeatureSchema, Model, Scorer, ScorerScratch};
//!
//! let card = br#"
//! [scorecard]
//! base = 300
//! [[characteristic]]
//! feature = "months_employed"
//! bands = [ { below = 24, points = 20 }, { points = 35.5 } ]
//! "#;
//! let model = Model::read(card).unwrap();
//! let schema = FeatureSchema::merge_features([model.features()]).unwrap();
//! let scorer = Scorer::new(model, &schema).unwrap();
//!
//! let mut reader = FeatureReader::new(&schema);
//! reader.add_feature("months_employed", FeatureInput::Number("24"));
//! let features = reader.finish().unwrap();
//! assert_eq!(scorer.score(&features, &mut ScorerScratch::default()).to_string(), "335.5");
//!
//! reader.add_feature("months", FeatureInput::Number("24"));
//! assert_eq!(reader.finish().unwrap_err()[0].to_string(), "months: no model uses this feature");
//! ```
//!
//! **Limits.** [`FEATURES_MAX`] features, [`TREES_MAX`] trees and [`FILE_BYTES_MAX`] bytes. Exceeding one
//! gives an error that names it. Tree scores are within 10^-6 of `LightGBM`'s on every row (in practice
//! 10^-7, because each leaf is rounded to 10^-10).
//!
//! Data shared by third parties arrives in records that they sign, and is used as long as the customer's
//! consent is valid ([`mod@shared`]).
//!
//! **Not implemented, by design.** Training and floating-point arithmetic. Doubles are parsed from text and
//! compared as integers with the same ordering.

#![deny(clippy::float_arithmetic, clippy::as_conversions)]

mod decide;
mod error;
mod files;
mod forest;
mod hash;
mod lightgbm;
mod logistic;
mod model;
mod policy;
pub mod sample;
mod schema;
pub mod scorecard;
pub mod shared;
mod value;

pub use decide::{Decider, Decision, DecisionRequest, FeatureReason, OutcomeCause, ShadowResult};
pub use error::FileError;
pub use files::{open_model, open_policy, store_model};
pub use hash::{DecisionHash, FeaturesHash, FileHash, RecordHash};
pub use lightgbm::TREES_MAX;
pub use model::{Contribution, FILE_BYTES_MAX, Model, ModelScale, Scorer, ScorerScratch};
pub use policy::{Challenger, Policy, PolicyOutcome, SCORE_BANDS_MAX, ScoreBand, TrialApprovalLimits};
pub use schema::{
    FEATURES_MAX, Feature, FeatureErrorKind, FeatureInput, FeatureKind, FeatureReader, FeatureSchema,
    FeatureValues, InvalidFeature, SchemaError,
};
pub use shared::{ConsentedRecord, TrustedDataSource};
pub use value::{FeatureValue, NotANumber, Points};
