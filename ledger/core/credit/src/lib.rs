//! Credit decisions that can be repeated bit for bit.
//!
//! A [`Model`] is a file, known by its SHA-256: a scorecard in TOML ([`mod@scorecard`]), or boosted trees as `LightGBM` saves them. It is turned into
//! integers once; from then on nothing is rounded differently on another machine. A [`Policy`] says what scores mean.
//! [`Decider::decide`] gives the outcome, the reasons, and the hashes of model, policy and features: who has the three repeats it.
//!
//! ```
//! use fen_credit::{FeatureReader, Given, Model, Schema, Scorer, Scratch};
//!
//! let card = br#"
//! [scorecard]
//! base = 300
//! [[characteristic]]
//! feature = "months_employed"
//! bands = [ { below = 24, points = 20 }, { points = 35.5 } ]
//! "#;
//! let model = Model::read(card).unwrap();
//! let schema = Schema::of([model.features()]).unwrap();
//! let scorer = Scorer::new(model, &schema).unwrap();
//!
//! let mut reader = FeatureReader::new(&schema);
//! reader.put("months_employed", Given::Number("24"));
//! let features = reader.finish().unwrap();
//! assert_eq!(scorer.score(&features, &mut Scratch::default()).to_string(), "335.5");
//!
//! reader.put("months", Given::Number("24"));
//! assert_eq!(reader.finish().unwrap_err()[0].to_string(), "months: no model asks for this feature");
//! ```
//!
//! **Limits.** [`FEATURES_MAX`] features, [`TREES_MAX`] trees, [`FILE_BYTES_MAX`] bytes; what is beyond is refused by name.
//! Trees' scores are within 10^-6 of `LightGBM`'s on every row (in fact 10^-7: each leaf is rounded to 10^-10).
//!
//! Facts that others share come in as records that they sign, and are used while the customer's consent stands ([`mod@shared`]).
//!
//! **Deliberately absent.** Training, and floats: doubles are read from text and compared as integers of the same order.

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

pub use decide::{Cause, Decider, Decision, ShadowResult, Reason, Request};
pub use error::FileError;
pub use files::{store_model, open_model, open_policy};
pub use hash::{DecisionHash, FeaturesHash, FileHash, RecordHash};
pub use lightgbm::TREES_MAX;
pub use model::{Contribution, FILE_BYTES_MAX, Model, ModelScale, Scorer, Scratch};
pub use policy::{BANDS_MAX, Band, Challenger, Policy, PolicyOutcome, SandboxLimits};
pub use schema::{
    FEATURES_MAX, Feature, FeatureErrorKind, InvalidFeature, FeatureKind, FeatureReader, Features, FeatureInput, Schema,
    SchemaError,
};
pub use shared::{ConsentedRecord, FactSource};
pub use value::{FeatureValue, NotANumber, Points};
