//! Client calls for access control: permissions, and the principals (users or programs) that made past requests.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::request_id::RequestId;
use crate::services::new_cluster_client;
use crate::wire;
use fen_book::{AccountId, TransferId};

/// Returns whether a command grants or revokes a role. It reads only the command's name, which is its single key.
fn changes_roles(command: &str) -> bool {
    command.trim_start().strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with("\"order\""))
}

impl Client {
    /// Sends an access-control command in the JSON format of `fen_access::request` and returns the JSON response.
    pub async fn send_access_command(&self, command: &str) -> Result<String, ClientError> {
        if changes_roles(command) {
            return self.send_access_command_once(command, None).await;
        }
        let message = wire::AccessCommandRequest { json: command.to_owned() };
        Ok(call!(self.submit_with_retry, new_cluster_client.access(message)).await?.json)
    }

    /// Like [`Self::send_access_command`], but all attempts have the same id: this one, or one from a node.
    pub(crate) async fn send_access_command_once(
        &self,
        command: &str,
        id: Option<RequestId>,
    ) -> Result<String, ClientError> {
        let message = wire::AccessCommandRequest { json: command.to_owned() };
        let send = |channel, request| async move { new_cluster_client(channel).access(request).await };
        Ok(self.submit_with_request_id(message, id, send).await?.json)
    }

    /// Returns the requester and approver of each transfer, as recorded in history. An entry is empty if no
    /// principal was named, and `None` if it was not recorded.
    pub async fn lookup_transfer_requesters(
        &self,
        ids: &[TransferId],
    ) -> Result<Vec<Option<String>>, ClientError> {
        self.fetch_requester_names("asked_by", ids.iter().map(ToString::to_string).collect()).await
    }

    /// Returns the principal that opened each account, in the same format as [`Client::lookup_transfer_requesters`].
    pub async fn lookup_account_openers(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<String>>, ClientError> {
        self.fetch_requester_names("opened_by", ids.iter().map(ToString::to_string).collect()).await
    }

    async fn fetch_requester_names(
        &self,
        query: &str,
        ids: Vec<String>,
    ) -> Result<Vec<Option<String>>, ClientError> {
        let reply = self.send_access_command(&serde_json::json!({ query: ids }).to_string()).await?;
        let mut reply: serde_json::Value = serde_json::from_str(&reply).unwrap_or_default();
        let names: Option<Vec<Option<String>>> = serde_json::from_value(reply["asked_by"].take()).ok();
        names
            .filter(|names| names.len() == ids.len())
            .ok_or(ClientError::Garbled("expected one name for each id"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_grants_and_revocations_obtain_a_request_id() {
        assert!(changes_roles(r#" { "order": {"revoke": {"principal": "li"}}}"#));
        for other in [r#""close""#, r#"{"customers":{"search":"order"}}"#, ""] {
            assert!(!changes_roles(other), "{other}");
        }
    }
}
