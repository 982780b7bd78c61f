//! Access to a cluster's customer records (the customer file), through the same interface as for a standalone ledger.

use crate::client::{Client, ClientFuture};
use crate::connection::ClusterConnection;
use crate::request_id::RequestId;
use crate::services::new_cluster_client;
use crate::wire;
use fen_connection::{ConnectionError, ErrorCode};
use fen_customers::{
    ClusterCustomerRequest, CustomerDetails, CustomerFile, CustomerMatches, CustomerReply, CustomerRequest,
    EntryPage, ErasureGuard, export_bucket,
};
use serde_json::{Value, json};

/// An export cursor at or above this value is this value plus a customer bucket number. Such cursors are used with
/// nodes of release 0.3.0, which have no paged export and are read bucket by bucket.
const LEGACY_EXPORT_CURSOR_BASE: usize = 1 << 24;

#[allow(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
fn malformed_json_error(error: serde_json::Error) -> ConnectionError {
    ConnectionError::Unreachable(error.to_string())
}

impl Client {
    /// Sends an access command that changes customer records. All attempts have the same id: this one, or one from a node.
    fn send_customer_change(&self, json: String, id: Option<RequestId>) -> ClientFuture<'_, String> {
        let message = wire::AccessCommandRequest { json };
        let reply = self.submit_with_request_id(message, id, |channel, request| async move {
            new_cluster_client(channel).access(request).await
        });
        Box::pin(async move { Ok(reply.await?.json) })
    }
}

impl ClusterConnection {
    fn send_customer_file_request(&self, request: &Value) -> Result<Value, ConnectionError> {
        let command = json!({ "customers": request }).to_string();
        self.wait_for_customer_reply(self.client().send_access_command(&command))
    }

    fn send_customer_change(&self, request: &Value) -> Result<Value, ConnectionError> {
        let command = json!({ "customers": request }).to_string();
        self.wait_for_customer_reply(self.client().send_customer_change(command, RequestId::current()))
    }

    fn wait_for_customer_reply(&self, call: ClientFuture<'_, String>) -> Result<Value, ConnectionError> {
        let reply = self.block_on(crate::with_error_code(call))?;
        let mut reply: Value = serde_json::from_str(&reply).map_err(malformed_json_error)?;
        Ok(reply["customers"].take())
    }
}

impl CustomerFile for ClusterConnection {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        let reply = if request.is_update() {
            self.send_customer_change(&json!(request))?
        } else {
            self.send_customer_file_request(&json!(request))?
        };
        serde_json::from_value(reply).map_err(malformed_json_error)
    }

    fn change_unless_erased(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
        guard: ErasureGuard,
    ) -> Result<CustomerReply, ConnectionError> {
        let request = ClusterCustomerRequest::ChangeUnlessErased { changes, guard };
        serde_json::from_value(self.send_customer_change(&json!(request))?).map_err(malformed_json_error)
    }

    fn search(&self, text: &str, limit: usize) -> Result<CustomerMatches, ConnectionError> {
        let response = self.send_customer_file_request(&json!(ClusterCustomerRequest::Search {
            text: text.to_owned(),
            limit
        }));
        if matches!(response, Err(ConnectionError::Rejected(_))) {
            // A node of release 0.3.0 rejects the search request as unknown. It holds all customers, so a lookup by
            // name misses no shard.
            let file: &dyn CustomerFile = self;
            return Ok(CustomerMatches {
                found: file.find_by_name(text, limit)?,
                missing_shards: Vec::new(),
            });
        }
        serde_json::from_value(response?).map_err(malformed_json_error)
    }

    fn available_names(&self, customers: Vec<u64>) -> Result<CustomerReply, ConnectionError> {
        let request = json!(ClusterCustomerRequest::AvailableNames(customers.clone()));
        match self.send_customer_file_request(&request) {
            // A node of release 0.3.0 rejects the request as unknown. It holds all customers.
            Err(error) if error.code() == ErrorCode::InvalidRequest => {
                CustomerFile::execute(self, CustomerRequest::Names(customers))
            }
            response => serde_json::from_value(response?).map_err(malformed_json_error),
        }
    }

    fn export(&self, cursor: usize) -> Result<EntryPage, ConnectionError> {
        if cursor < LEGACY_EXPORT_CURSOR_BASE {
            let response = self.send_customer_file_request(&json!(ClusterCustomerRequest::Export(cursor)));
            if cursor > 0 || !matches!(response, Err(ConnectionError::Rejected(_))) {
                return serde_json::from_value(response?).map_err(malformed_json_error);
            }
        }
        let page = export_bucket(self, cursor.saturating_sub(LEGACY_EXPORT_CURSOR_BASE))?;
        Ok(EntryPage { next: page.next.map(|bucket| bucket + LEGACY_EXPORT_CURSOR_BASE), ..page })
    }
}
