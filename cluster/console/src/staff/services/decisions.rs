//! Credit decisions for the REST API, under the policies in the node's files directory.

use super::{ServiceError, UserWorkflows};
use fen_workflows::credit::request::DecideRequest;

impl UserWorkflows {
    /// Decides and records an application under `policies/NAME.toml`, and returns the response as JSON.
    pub fn decide(&self, request: &DecideRequest<'_>) -> Result<String, ServiceError> {
        let name = &request.policy;
        let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let directory = self.payment_files_directory.as_ref().filter(|_| is_name);
        let path = directory.map(|directory| directory.join(format!("policies/{name}.toml")));
        let path = path.filter(|path| path.is_file()).ok_or_else(|| {
            ServiceError::invalid_request("policy: must be the NAME of a file policies/NAME.toml of the node")
        })?;
        let service = request.open_service(&*self.user.ledger_connection, &path);
        service.and_then(|service| request.execute(&service)).map_err(ServiceError::from)
    }
}
