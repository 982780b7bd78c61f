//! The `decide` op of `fen exec`: makes a decision as `fen decide` does and records it in the session's
//! ledger.

use crate::exit::Failure;
use fen_connection::{Connection, ConnectionError};
use fen_json::{FieldError, FieldPath, Json};
use fen_workflows::credit::DecisionService;
use fen_workflows::credit::case::JsonField;
use fen_workflows::credit::request::DecideRequest;
use fen_workflows::order::CommandError;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// Returns whether a line requests a decision.
pub(crate) fn is_credit_decision_request(fields: &[JsonField]) -> bool {
    fields.iter().any(|(name, value)| name == "op" && matches!(value, Json::Text(op) if op == "decide"))
}

/// The policies of a session, by path and product. Each is loaded on first use.
#[derive(Default)]
pub(crate) struct PolicyCache<'b>(BTreeMap<(String, Option<u128>), DecisionService<'b>>);

impl<'b> PolicyCache<'b> {
    /// Decides and records a case, and disburses the loan if requested.
    pub(crate) fn decide_application_line(
        &mut self,
        books: &'b dyn Connection,
        fields: Vec<JsonField>,
    ) -> Result<Result<String, FieldError>, Failure> {
        let request = match DecideRequest::read(fields) {
            Ok(request) => request,
            Err(invalid) => return Ok(Err(invalid)),
        };
        let service = match self.0.entry((request.policy.clone(), request.disburse)) {
            Entry::Occupied(loaded) => Ok(loaded.into_mut()),
            Entry::Vacant(entry) => {
                request.open_service(books, request.policy.as_ref()).map(|service| entry.insert(service))
            }
        };
        match service.and_then(|service| request.execute(service)) {
            Ok(response) => Ok(Ok(response)),
            Err(CommandError::InvalidField { field, reason }) => Ok(Err(FieldError { field, reason })),
            Err(CommandError::Ledger(ConnectionError::Rejected(rejected))) => {
                Ok(Err(FieldPath::Root.field_error(rejected.message)))
            }
            Err(error) => Err(error.into()),
        }
    }
}
