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
pub mod output;
pub mod record;
pub mod request;

use crate::formatting::format_id;
use crate::order::CommandError;
use case::{CreditApplication, ParseContext};
use fen_connection::ConnectionError;
use fen_credit::{Decider, Decision, DecisionRequest, FileError, ScorerScratch, open_policy};
use record::{DecisionRecorder, RecordedDecision};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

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

    /// Creates a service from a policy file.
    ///
    /// # Errors
    /// Returns an error if the policy or one of its models cannot be read.
    pub fn open(policy: &Path, recorder: Option<DecisionRecorder<'b>>) -> Result<Self, FileError> {
        Ok(Self::new(open_policy(policy)?, policy.parent().unwrap_or(Path::new("")), recorder))
    }

    /// Returns the context in which to parse an application that is decided now.
    pub fn parse_context(&self) -> ParseContext<'_> {
        let decided_at = &|_: Option<&str>| {
            SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
        };
        ParseContext { policy: self.decider.policy(), decided_at }
    }

    /// Checks that approved loans can be disbursed, if they are to be.
    ///
    /// # Errors
    /// Rejects a product that does not exist or has a different currency, and a ledger without a business date.
    pub fn check_product(&self) -> Result<(), ConnectionError> {
        let Some(DecisionRecorder { connection, product: Some(product) }) = self.recorder else {
            return Ok(());
        };
        let found = connection.products(vec![product])?.pop().flatten();
        let (product, currency) = (format_id(product.get()), self.decider.policy().currency);
        let reason = match found.and_then(|found| found.version_and_terms_json["ledger"].as_u64()) {
            None => format!("product {product} does not exist"),
            Some(ledger) if ledger != u64::from(currency.number()) => {
                format!("the policy is in {currency}, but product {product} is in a different currency")
            }
            Some(_) if connection.day_end_status()?.business_date.is_some() => return Ok(()),
            Some(_) => "the ledger has no business date yet: disburse a first loan with `fen loan disburse --on DATE`".to_owned(),
        };
        Err(ConnectionError::invalid_request(reason))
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
