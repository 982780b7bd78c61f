//! Access to a cluster's customer file, through the same interface as that of a standalone ledger.

use crate::network::Network;
use fen_connection::ConnectionError;
use fen_customers::{CustomerFile, CustomerReply, CustomerRequest};
use serde_json::{Value, json};

impl CustomerFile for Network {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        let malformed = |error: serde_json::Error| ConnectionError::Unreachable(error.to_string());
        let command = json!({ "customers": request }).to_string();
        let reply = self.block_on(crate::with_code(self.client().access(&command)))?;
        let mut reply: Value = serde_json::from_str(&reply).map_err(malformed)?;
        serde_json::from_value(reply["customers"].take()).map_err(malformed)
    }
}
