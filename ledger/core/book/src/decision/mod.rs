//! Credit decisions in the log: which model decided what, from which features, by hash.
//!
//! A decision moves no money. The lender keeps the features, the books keep their hash, the model's, the policy's, and the result; so an
//! auditor who has the files decides again and holds the hashes against each other. What model, policy and features are,
//! `fen-credit` knows; to the book they are 32 bytes each.
//!
//! **Invariants.** A case is decided once: its id answers `exists` ever after. A consent that was withdrawn covers no later decision.
//! While a model is tried out, it approves no more than its [`Sandbox`] lets it. **Limits.** [`FILES_MAX`] models and as many policies;
//! a decision takes 128 bytes of memory, and about a kilobyte of history.

mod codec;
pub mod order;
pub mod performance;
pub mod register;
pub mod score;

pub use order::{CreditDecision, DecisionCause, DecisionOutcome, Sandbox, SharedRecord};
pub use score::{Score, ScoreScale};

/// SHA-256 of a file or a record, or BLAKE3 of features or a decision.
pub type Hash = [u8; 32];

/// The most models, and the most policies, that one book knows.
pub const FILES_MAX: usize = 65_536;
/// The most signed records that one decision was made from.
pub const SHARED_MAX: usize = 32;
