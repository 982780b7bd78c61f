//! The `decide` op of `fen exec`: makes a decision as `fen decide` does and records it in the session's
//! ledger.

use super::{CreditApplicationDecider, now_unix_seconds};
use crate::exit::Failure;
use fen_connection::Connection;
use fen_credit::{FeatureReader, ScorerScratch};
use fen_json::{FieldError, FieldPath, Json, id, parse_string, require_field};
use fen_workflows::credit::case::{ApplicationLineErrors, JsonField, ParseContext, from_fields};
use std::collections::BTreeMap;

const DECIDE_OPERATION: &str = "decide";
/// The fields of a line that are not part of the case.
const NON_APPLICATION_FIELDS: [&str; 3] = ["op", "policy", "disburse"];

/// Returns whether a line requests a decision.
pub(crate) fn is_credit_decision_request(fields: &[JsonField]) -> bool {
    fields
        .iter()
        .any(|(name, value)| name == "op" && matches!(value, Json::Text(op) if op == DECIDE_OPERATION))
}

/// A previously loaded policy, with the feature order of its last case.
struct LoadedPolicy<'b> {
    line_decider: CreditApplicationDecider<'b>,
    feature_order: Vec<usize>,
}

/// The policies of a session, each loaded on first use.
#[derive(Default)]
pub(crate) struct PolicyCache<'b> {
    loaded: BTreeMap<(String, Option<u128>), LoadedPolicy<'b>>,
    scratch: ScorerScratch,
}

impl<'b> PolicyCache<'b> {
    /// Decides and records a case, and disburses the loan if requested.
    pub(crate) fn decide_application_line(
        &mut self,
        books: &'b dyn Connection,
        mut fields: Vec<JsonField>,
    ) -> Result<Result<String, FieldError>, Failure> {
        let loaded = match parse_policy_key(&fields).and_then(|policy_key| self.open(books, policy_key)) {
            Ok(loaded) => loaded,
            Err(invalid) => return Ok(Err(invalid)),
        };
        fields.retain(|(name, _)| !NON_APPLICATION_FIELDS.contains(&name.as_ref()));
        let LoadedPolicy { line_decider, feature_order } =
            self.loaded.get_mut(&loaded).expect("the policy was just loaded");
        let decider = line_decider.decision_service.decider();
        let mut reader = FeatureReader::with_input_order(decider.schema(), std::mem::take(feature_order));
        let case_context = ParseContext { policy: decider.policy(), decided_at: &|_| now_unix_seconds() };
        let case = from_fields(&fields, 0, &mut reader, &case_context);
        *feature_order = reader.into_input_order();
        let case = case.and_then(|case| match line_decider.decision_service.missing_field(&case) {
            Some((field, reason)) => Err(ApplicationLineErrors::new(0, field, reason)),
            None => Ok(case),
        });
        let outcome = match case {
            Ok(case) => line_decider.decide_application(&case, 0, &mut self.scratch)?,
            Err(errors) => Err(errors),
        };
        Ok(match outcome {
            Ok((output_text, _is_done)) => {
                Ok(format!("{{\"op\":\"{DECIDE_OPERATION}\",\"results\":[{}]}}", output_text.trim_end()))
            }
            Err(ApplicationLineErrors { field, reason, .. }) => Err(FieldError { field, reason }),
        })
    }

    /// Loads a policy on first use and returns its cache key.
    fn open(
        &mut self,
        books: &'b dyn Connection,
        policy_key: (String, Option<u128>),
    ) -> Result<(String, Option<u128>), FieldError> {
        if self.loaded.contains_key(&policy_key) {
            return Ok(policy_key);
        }
        let invalid =
            |field: &str, failure: &Failure| FieldPath::Root.field(field).field_error(failure.to_string());
        let (policy, disburse) = &policy_key;
        let line_decider = CreditApplicationDecider::open(policy.as_ref(), Some(books), *disburse, true);
        let line_decider = line_decider.map_err(|failure| invalid("policy", &failure))?;
        line_decider.check_disbursable().map_err(|failure| invalid("disburse", &failure))?;
        self.loaded.insert(policy_key.clone(), LoadedPolicy { line_decider, feature_order: Vec::new() });
        Ok(policy_key)
    }
}

/// Returns the policy that a line specifies and the product under which to disburse.
fn parse_policy_key(fields: &[JsonField]) -> Result<(String, Option<u128>), FieldError> {
    let line = FieldPath::Root;
    let find = |name: &str| fields.iter().find(|(field, _)| field == name).map(|(_, value)| value);
    let policy = parse_string(require_field(find("policy"), &line, "policy")?, &line.field("policy"))?;
    let disburse = find("disburse").map(|value| id(value, &line.field("disburse"))).transpose()?;
    Ok((policy.to_owned(), disburse))
}
