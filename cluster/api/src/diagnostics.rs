//! Client calls that collect a node's diagnostics. They go to the first node that responds, so use a client
//! with one address.

use crate::client::Client;
use crate::error::ClientError;
use serde_json::{Value, json};

impl Client {
    /// Returns the node's recent log, configuration and metrics, without secrets or customer data:
    /// `{"log": [...], "config": {...}, "metrics": "..."}`.
    pub async fn diagnostics(&self) -> Result<Value, ClientError> {
        let reply = self.send_access_command(&json!({"diagnostics": {}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected JSON"))
    }

    /// Returns the placement of accounts: `[{"account_id": "7", "slot": 12, "shard": 1, "nodes": [1, 2, 3]}]`. The last
    /// three fields are null for an account of the bank that all shards share.
    pub async fn locate_accounts(&self, accounts: &[u128]) -> Result<Value, ClientError> {
        let accounts: Vec<String> = accounts.iter().map(u128::to_string).collect();
        let reply = self.send_access_command(&json!({"locate": {"accounts": accounts}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected JSON"))
    }

    /// Samples the node's CPU usage and returns folded stacks. The client's timeouts must exceed `seconds`.
    pub async fn cpu_profile(&self, seconds: u64) -> Result<String, ClientError> {
        let reply =
            self.send_access_command(&json!({"cpu_profile": {"seconds": seconds}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected a JSON string"))
    }
}
