//! Access to a cluster's customer records (the customer file), through the same interface as for a standalone ledger.

use crate::connection::ClusterConnection;
use crate::request_id::RequestId;
use fen_connection::ConnectionError;
use fen_customers::{
    ClusterCustomerRequest, CustomerDetails, CustomerFile, CustomerMatches, CustomerReply, CustomerRequest,
    EntryPage, ErasureGuard,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

impl ClusterConnection {
    /// Sends a request to the customer file. All attempts of a change have the same id.
    fn send_customer_request<T: DeserializeOwned>(
        &self,
        request: &Value,
        is_change: bool,
    ) -> Result<T, ConnectionError> {
        let (client, command) = (self.client(), json!({ "customers": request }).to_string());
        let reply = if is_change {
            self.block_on(client.send_access_command_once(&command, RequestId::current()))?
        } else {
            self.block_on(client.send_access_command(&command))?
        };
        let reply = serde_json::from_str(&reply)
            .and_then(|mut reply: Value| serde_json::from_value(reply["customers"].take()));
        reply.map_err(|error| ConnectionError::Unreachable(error.to_string()))
    }
}

impl CustomerFile for ClusterConnection {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        self.send_customer_request(&json!(request), request.is_update())
    }

    fn change_unless_erased(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
        guard: ErasureGuard,
    ) -> Result<CustomerReply, ConnectionError> {
        self.send_customer_request(
            &json!(ClusterCustomerRequest::ChangeUnlessErased { changes, guard }),
            true,
        )
    }

    fn search(&self, text: &str, limit: usize) -> Result<CustomerMatches, ConnectionError> {
        let request = ClusterCustomerRequest::Search { text: text.to_owned(), limit };
        self.send_customer_request(&json!(request), false)
    }

    fn available_names(&self, customers: Vec<u64>) -> Result<CustomerReply, ConnectionError> {
        self.send_customer_request(&json!(ClusterCustomerRequest::AvailableNames(customers)), false)
    }

    fn export(&self, cursor: usize) -> Result<EntryPage, ConnectionError> {
        self.send_customer_request(&json!(ClusterCustomerRequest::Export(cursor)), false)
    }
}
