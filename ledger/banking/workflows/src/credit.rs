//! Credit decisions, as a lender's system asks for them: read a case, decide it by a policy, record that, and pay out what is
//! approved, in one call.
//!
//! ```text
//! line of JSON -> case::read -> Desk::decide -> the decision, what the books say to it, and the loan
//! ```
//!
//! The policy and its models are read once, and `fen-credit` decides in this process. What is approved is recorded and paid out by
//! one command, so the caller waits for the log once.

pub mod case;
pub mod record;

use crate::order::OrderError;
use case::Case;
use fen_credit::{Decider, Decision, Request, Scratch};
use record::{DecisionRecorder, RecordedDecision};
use std::path::{Path, PathBuf};

/// What decides cases.
pub struct DecisionService<'b> {
    decider: Decider,
    stop_file: Option<PathBuf>,
    recorder: Option<DecisionRecorder<'b>>,
}

impl<'b> DecisionService<'b> {
    /// With a policy, the folder that it lies in, and the books, if decisions are recorded.
    pub fn new(decider: Decider, directory: &Path, recorder: Option<DecisionRecorder<'b>>) -> Self {
        let stop_file = decider.policy().stop_file.as_ref().map(|name| directory.join(name));
        Self { decider, stop_file, recorder }
    }

    /// The policy with its models.
    pub fn decider(&self) -> &Decider {
        &self.decider
    }

    /// Where decisions are recorded.
    pub fn recorder(&self) -> Option<DecisionRecorder<'b>> {
        self.recorder
    }

    /// What must be known of a case before it is decided: its field, and what is wrong.
    pub fn missing_field(&self, case: &Case) -> Option<(&'static str, &'static str)> {
        let recorder = self.recorder.as_ref()?;
        if case.id.is_none() {
            return Some(("id", "is missing: it sees to it that a case is decided once"));
        }
        // Withdrawn consents are on the customer's shard.
        let is_sharded = || recorder.connection.shards().is_some_and(|shards| shards > 1);
        if case.account.is_none() && !case.shared.is_empty() && is_sharded() {
            return Some(("account", "is missing: by it the books find out whether a consent was withdrawn"));
        }
        recorder.missing_field(case)
    }

    /// Decides a case, and has the books record it and pay out.
    ///
    /// # Errors
    /// Where the books give no answer; sent again, a case is decided and paid out once.
    pub fn decide(
        &self,
        case: &Case,
        scratch: &mut Scratch,
    ) -> Result<(Decision<'_>, RecordedDecision), OrderError> {
        let request = Request {
            subject: case.subject(),
            amount: case.amount,
            is_stopped: self.stop_file.as_deref().is_some_and(Path::exists),
            shared: &case.shared,
            ..Request::new(&case.features)
        };
        match (&self.recorder, &case.id) {
            (Some(recorder), Some(id)) => recorder.decide((case, id), &self.decider, &request, scratch),
            _ => Ok((self.decider.decide(&request, scratch), RecordedDecision::default())),
        }
    }
}
