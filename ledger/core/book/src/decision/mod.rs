//! Credit decisions in the log: the model, its features and the outcome, recorded by hash.
//!
//! A decision moves no money. The lender stores the features; the ledger stores their hash, the hashes of the
//! model and policy, and the result. An auditor with the files can thus repeat the decision and compare the
//! hashes. Models, policies and features are defined in `fen-credit`; to the book each is 32 bytes.
//!
//! **Invariants.** A case is decided once: its id returns `exists` from then on. A withdrawn consent covers
//! no later decision. A model on trial approves no more than its [`ModelTrialLimits`] allows. The loans of a
//! customer on decisions stay within the limit of the approval that is drawn on. **Limits.**
//! [`MODELS_OR_POLICIES_MAX`] models and as many policies. A decision uses 128 bytes of memory and about a kilobyte of
//! history.

mod apply;
pub mod order;
pub mod performance;
pub mod register;
pub mod score;

pub use order::{CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, SignedFeatureSource};
pub use score::{Score, ScoreScale};

/// SHA-256 of a file or a record, or BLAKE3 of features or a decision.
pub type Hash = [u8; 32];

/// The maximum number of models, and of policies, in one book.
pub const MODELS_OR_POLICIES_MAX: usize = 65_536;
/// The maximum number of signed records used in one decision.
pub const SIGNED_FEATURE_SOURCES_MAX: usize = 32;
