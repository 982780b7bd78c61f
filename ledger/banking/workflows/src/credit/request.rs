//! The request `decide` of `fen exec` and of the REST API: an application, with the policy that decides it.

use super::DecisionService;
use super::case::{ApplicationLineErrors, JsonField, from_fields};
use super::output::DecisionJson;
use super::record::DecisionRecorder;
use crate::order::CommandError;
use fen_book::ProductNumber;
use fen_connection::Connection;
use fen_credit::{FeatureReader, ScorerScratch};
use fen_json::{FieldError, FieldPath, id, parse_string};
use std::path::Path;

/// A request to decide an application.
pub struct DecideRequest<'j> {
    /// The policy's name or path.
    pub policy: String,
    /// The product under which an approved loan is disbursed.
    pub disburse: Option<u128>,
    application: Vec<JsonField<'j>>,
}

impl<'j> DecideRequest<'j> {
    /// Reads a request from the fields of an object.
    ///
    /// # Errors
    /// Returns an error if `policy` or `disburse` is invalid.
    pub fn read(mut fields: Vec<JsonField<'j>>) -> Result<Self, FieldError> {
        let root = FieldPath::Root;
        let find = |name: &str| fields.iter().find(|(field, _)| field == name).map(|(_, value)| value);
        let field = root.field("policy");
        let policy =
            parse_string(find("policy").ok_or_else(|| field.field_error("is missing"))?, &field)?.to_owned();
        let disburse = find("disburse").map(|value| id(value, &root.field("disburse"))).transpose()?;
        fields.retain(|(name, _)| !["op", "policy", "disburse"].contains(&name.as_ref()));
        Ok(Self { policy, disburse, application: fields })
    }

    /// Loads the request's policy from `path`, and checks its product.
    ///
    /// # Errors
    /// Returns an error if either is unusable, or the ledger does not respond.
    pub fn open_service<'b>(
        &self,
        books: &'b dyn Connection,
        path: &Path,
    ) -> Result<DecisionService<'b>, CommandError> {
        let recorder = DecisionRecorder { connection: books, product: self.disburse.map(ProductNumber) };
        let service =
            DecisionService::open(path, Some(recorder)).map_err(|error| CommandError::InvalidField {
                field: "policy".to_owned(),
                reason: format!("{}: {error}", self.policy),
            })?;
        service.check_product()?;
        Ok(service)
    }

    /// Decides and records the application, and returns the response as JSON.
    ///
    /// # Errors
    /// Returns an error if the application is invalid, or as [`DecisionService::decide`] does.
    pub fn execute(&self, service: &DecisionService<'_>) -> Result<String, CommandError> {
        let mut reader = FeatureReader::new(service.decider().schema());
        let case = from_fields(&self.application, 0, &mut reader, &service.parse_context()).map_err(
            |ApplicationLineErrors { field, reason, .. }| CommandError::InvalidField { field, reason },
        )?;
        if let Some((field, reason)) = service.missing_field(&case) {
            return Err(CommandError::InvalidField { field: field.to_owned(), reason: reason.to_owned() });
        }
        let (decision, recorded) = service.decide(&case, &mut ScorerScratch::default())?;
        let result = serde_json::to_string(&DecisionJson::new(&decision, &case, &recorded));
        let result = result.map_err(|error| CommandError::InvalidResponse(error.to_string()))?;
        Ok(format!("{{\"op\":\"decide\",\"results\":[{result}]}}"))
    }
}
