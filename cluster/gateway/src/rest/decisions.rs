//! The REST endpoint that decides a credit application.

use super::body::parse_body;
use super::ok_json;
use super::reports::invalid_field;
use super::workflows::{WorkflowRequest, WorkflowResult};
use crate::ExecuteError;
use fen_console::services::DecideRequest;
use fen_json::Json;

pub(super) fn decide(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let Json::Object(fields) = parse_body(request.body).map_err(ExecuteError::from)? else {
        return Err(invalid_field("", "must be an object").into());
    };
    let application = DecideRequest::read(fields).map_err(ExecuteError::from)?;
    Ok(ok_json(request.user_workflows.decide(&application)?))
}
