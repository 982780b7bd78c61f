//! A decision as the log has it.

use super::Hash;
use super::score::{Score, ScoreScale};
use crate::quantity::{Amount, LedgerCode};
use fen_terms::{Day, Percent, named};

named! {
    /// What was decided.
    DecisionOutcome {
        /// The loan is granted.
        Approve = 0, "approve";
        /// A person decides.
        Refer = 1, "refer";
        /// The loan is not granted.
        Refuse = 2, "refuse";
    }
}

named! {
    /// Why.
    DecisionCause {
        /// By the band of the score.
        Score = 0, "score";
        /// The stop switch was on.
        Stopped = 1, "stopped";
        /// A number that the model never met in training.
        Unseen = 2, "unseen";
        /// More was asked for than the band's limit.
        AboveLimit = 3, "above_limit";
        /// More was asked for than may be approved without a person.
        AboveAutomatic = 4, "above_automatic";
        /// The model is being tried out, and had approved as much as it may.
        Sandbox = 5, "sandbox";
    }
}

/// A signed record that features came from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SharedRecord {
    /// The customer's consent.
    pub consent: u128,
    /// SHA-256 of the record.
    pub record: Hash,
}

/// How much a model may approve while it is tried out, all its decisions in a currency together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sandbox {
    /// So many approvals.
    pub approvals: u32,
    /// Of so much.
    pub amount: Amount,
    /// Until the end of this day.
    pub last_day: Option<Day>,
}

/// A decision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreditDecision {
    /// Names the case; a loan that is paid out on it names it as its `decision`.
    pub id: u128,
    /// SHA-256 of the model's file.
    pub model: Hash,
    /// SHA-256 of the policy's file.
    pub policy: Hash,
    /// BLAKE3 of the features.
    pub features: Hash,
    /// BLAKE3 of all that was decided.
    pub hash: Hash,
    /// What was decided.
    pub outcome: DecisionOutcome,
    /// Why.
    pub cause: DecisionCause,
    /// What the model's scores are.
    pub scale: ScoreScale,
    /// The score.
    pub score: Score,
    /// The currency.
    pub ledger: LedgerCode,
    /// What was asked for; zero where no amount was named.
    pub amount: Amount,
    /// The most that is lent.
    pub limit: Amount,
    /// Per cent a year.
    pub annual_rate: Option<Percent>,
    /// Over so many periods.
    pub periods: Option<u32>,
    /// The signed records that features came from.
    pub shared: Vec<SharedRecord>,
    /// While the model is tried out.
    pub sandbox: Option<Sandbox>,
}

impl CreditDecision {
    /// Whether a loan is granted on it.
    pub fn is_approval(&self) -> bool {
        self.outcome == DecisionOutcome::Approve
    }

    /// What an approval takes of a sandbox: what was asked for, or all that could be.
    pub fn approved(&self) -> Amount {
        if self.amount.is_zero() { self.limit } else { self.amount }
    }
}
