//! Access to a cluster's customer records (the customer file), through the same interface as for a standalone ledger.

use crate::connection::ClusterConnection;
use fen_connection::ConnectionError;
use fen_customers::{
    ClusterCustomerRequest, CustomerFile, CustomerMatches, CustomerReply, CustomerRequest, EntryPage,
    export_bucket,
};
use serde_json::{Value, json};

/// An export cursor at or above this value is this value plus a customer bucket number. Such cursors are used with
/// nodes of release 0.3.0, which have no paged export and are read bucket by bucket.
const LEGACY_EXPORT_CURSOR_BASE: usize = 1 << 24;

#[allow(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
fn malformed_json_error(error: serde_json::Error) -> ConnectionError {
    ConnectionError::Unreachable(error.to_string())
}

impl ClusterConnection {
    fn send_customer_file_request(&self, request: &Value) -> Result<Value, ConnectionError> {
        let command = json!({ "customers": request }).to_string();
        let reply = self.block_on(crate::with_error_code(self.client().send_access_command(&command)))?;
        let mut reply: Value = serde_json::from_str(&reply).map_err(malformed_json_error)?;
        Ok(reply["customers"].take())
    }
}

impl CustomerFile for ClusterConnection {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        serde_json::from_value(self.send_customer_file_request(&json!(request))?)
            .map_err(malformed_json_error)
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
