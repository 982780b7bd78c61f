//! Credit decisions for a lender's system. One call parses an application, decides it under a policy, records
//! the decision and disburses an approved loan.
//!
//! ```text
//! JSON line -> case::read -> DecisionService::decide -> the decision, its ledger status, and the loan
//! ```
//!
//! The policy and its models are loaded once, and `fen-credit` decides in this process. A single command
//! records and disburses an approval, so the caller waits for the log only once.

pub mod case;
pub mod record;

use crate::order::CommandError;
use case::CreditApplication;
use fen_credit::{Decider, Decision, DecisionRequest, ScorerScratch};
use record::{DecisionRecorder, RecordedDecision};
use std::path::{Path, PathBuf};

/// A service that decides credit applications.
pub struct DecisionService<'b> {
    decider: Decider,
    kill_switch_file: Option<PathBuf>,
    recorder: Option<DecisionRecorder<'b>>,
}

impl<'b> DecisionService<'b> {
    /// Creates a service from a policy, the directory that contains it, and a recorder if decisions are to be
    /// recorded.
    pub fn new(decider: Decider, directory: &Path, recorder: Option<DecisionRecorder<'b>>) -> Self {
        let kill_switch_file = decider.policy().stop_file.as_ref().map(|name| directory.join(name));
        Self { decider, kill_switch_file, recorder }
    }

    /// Returns the policy with its models.
    pub fn decider(&self) -> &Decider {
        &self.decider
    }

    /// Returns the recorder for decisions, if any.
    pub fn recorder(&self) -> Option<DecisionRecorder<'b>> {
        self.recorder
    }

    /// Returns the name and error message of a missing field that is required to decide the application.
    pub fn missing_field(&self, case: &CreditApplication) -> Option<(&'static str, &'static str)> {
        let recorder = self.recorder.as_ref()?;
        if case.id.is_none() {
            return Some(("id", "is missing: it ensures that a case is decided only once"));
        }
        // Only the customer's shard has their opt-out, and the withdrawals from before behaviour version 6.
        let is_sharded = || recorder.connection.may_have_several_shards();
        if case.account.is_none() && !case.consented_records.is_empty() && is_sharded() {
            return Some((
                "account",
                "is missing: the ledger needs it to check whether consent was withdrawn",
            ));
        }
        recorder.missing_field(case)
    }

    /// Decides an application, records the decision in the ledger and disburses an approved loan.
    ///
    /// # Errors
    /// Returns an error if the ledger does not respond. A retry is idempotent: the application is decided and
    /// disbursed only once.
    pub fn decide(
        &self,
        case: &CreditApplication,
        scratch: &mut ScorerScratch,
    ) -> Result<(Decision<'_>, RecordedDecision), CommandError> {
        let request = DecisionRequest {
            applicant_id: case.subject(),
            amount: case.amount,
            is_auto_decision_stopped: self.kill_switch_file.as_deref().is_some_and(Path::exists),
            consented_records: &case.consented_records,
            ..DecisionRequest::new(&case.features)
        };
        match (&self.recorder, &case.id) {
            (Some(recorder), Some(id)) => {
                recorder.decide_and_record(case, id, &self.decider, &request, scratch)
            }
            _ => Ok((self.decider.decide(&request, scratch), RecordedDecision::default())),
        }
    }
}
