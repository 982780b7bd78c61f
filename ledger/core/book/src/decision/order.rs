//! This module defines the types that make up a credit decision as it is stored in the log.

use super::score::{Score, ScoreScale};
use super::{Hash, SIGNED_FEATURE_SOURCES_MAX};
use crate::codec::AtMost;
use crate::layout;
use crate::quantity::{Amount, LedgerCode};
use fen_terms::{Day, Percent, named};
use sha2::{Digest, Sha256};

named! {
    /// The outcome of a credit decision.
    DecisionOutcome {
        /// The loan is approved.
        Approve = 0, "approve";
        /// The application is referred for manual review.
        Refer = 1, "refer";
        /// The loan is declined.
        Refuse = 2, "refuse";
    }
}

named! {
    /// The reason for a decision's outcome.
    DecisionCause {
        /// The score band determined the outcome.
        Score = 0, "score";
        /// The stop switch was on.
        Stopped = 1, "stopped";
        /// A feature had a value that the model did not encounter in training.
        Unseen = 2, "unseen";
        /// The requested amount exceeds the band's limit.
        AboveLimit = 3, "above_limit";
        /// The requested amount exceeds the limit for automatic approval.
        AboveAutomatic = 4, "above_automatic";
        /// The model is on trial and has reached its approval limit.
        Sandbox = 5, "sandbox";
    }
}

/// A signed record that supplied features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SignedFeatureSource {
    /// The id of the customer's consent.
    pub consent: u128,
    /// The SHA-256 hash of the record.
    pub record: Hash,
}

/// The approval limits of a model on trial, over all its decisions in one currency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ModelTrialLimits {
    /// The maximum number of approvals.
    pub approvals: u32,
    /// The maximum total amount approved.
    pub amount: Amount,
    /// The last day of the trial, inclusive.
    pub last_day: Option<Day>,
}

/// A credit decision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreditDecision {
    /// The application's id. A loan disbursed on this decision references it as its `decision`.
    pub id: u128,
    /// The SHA-256 hash of the model file.
    pub model: Hash,
    /// The SHA-256 hash of the policy file.
    pub policy: Hash,
    /// The BLAKE3 hash of the features.
    pub features: Hash,
    /// The BLAKE3 hash of the entire decision.
    pub hash: Hash,
    /// The decision's outcome.
    pub outcome: DecisionOutcome,
    /// The reason for the outcome.
    pub cause: DecisionCause,
    /// The scale of the model's scores.
    pub scale: ScoreScale,
    /// The application's credit score.
    pub score: Score,
    /// The currency of the decision's amounts.
    pub ledger: LedgerCode,
    /// The requested amount, or zero if none was specified.
    pub amount: Amount,
    /// The maximum amount that may be lent.
    pub limit: Amount,
    /// The interest rate in percent per year.
    pub annual_rate: Option<Percent>,
    /// The number of repayment periods.
    pub periods: Option<u32>,
    /// The signed records that supplied features.
    pub shared: Vec<SignedFeatureSource>,
    /// The approval limits, while the model is on trial.
    pub sandbox: Option<ModelTrialLimits>,
}

impl CreditDecision {
    /// Returns whether the decision approves a loan.
    pub fn is_approval(&self) -> bool {
        self.outcome == DecisionOutcome::Approve
    }

    /// Returns the id under which the shards of a cluster share the sandbox limits of the decision's model. See
    /// [`other_shards`](crate::other_shards).
    pub fn sandbox_id(&self) -> u128 {
        derive_sandbox_id(&self.model, self.ledger)
    }

    /// Returns the amount that an approval counts against [`ModelTrialLimits`]: the requested amount, or the limit if
    /// none was specified.
    pub fn approved_amount(&self) -> Amount {
        if self.amount.is_zero() { self.limit } else { self.amount }
    }
}

/// Derives [`CreditDecision::sandbox_id`].
pub(super) fn derive_sandbox_id(model: &Hash, ledger: LedgerCode) -> u128 {
    let mut hasher = Sha256::new();
    hasher.update(b"fen sandbox 1");
    hasher.update(model);
    hasher.update(ledger.get().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    u128::from_le_bytes(first)
}

layout!(numbered DecisionOutcome, DecisionCause);
layout!(CreditDecision {
    id, model, policy, features, hash, outcome, cause, scale, score, ledger, amount, limit, annual_rate,
    periods, shared as AtMost<SIGNED_FEATURE_SOURCES_MAX>, sandbox,
});
layout!(SignedFeatureSource { consent, record });
layout!(ModelTrialLimits { approvals, amount, last_day });
