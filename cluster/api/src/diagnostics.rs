//! Client calls that collect a node's diagnostics. Each call goes to the first node that responds, so to select a node,
//! use a client with only that node's address.

use crate::client::Client;
use crate::error::ClientError;
use serde_json::{Value, json};

impl Client {
    /// Returns the node's recent log, configuration and metrics, without secrets or customer data:
    /// `{"log": [...], "config": {...}, "metrics": "..."}`.
    pub async fn node_debug_bundle(&self) -> Result<Value, ClientError> {
        let reply = self.send_access_command(&json!({"diagnostics": {}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected JSON"))
    }

    /// Returns the shard and nodes that store each account:
    /// `[{"account_id": "7", "slot": 12, "shard": 1, "nodes": [1, 2, 3]}]`. The last three fields are null for a
    /// bank-owned account that all shards share.
    pub async fn locate_accounts(&self, accounts: &[u128]) -> Result<Value, ClientError> {
        let accounts: Vec<String> = accounts.iter().map(u128::to_string).collect();
        let reply = self.send_access_command(&json!({"locate": {"accounts": accounts}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected JSON"))
    }

    /// Samples the node's CPU usage for `seconds` and returns folded stacks, the input format of flame graphs. The
    /// client's timeouts must exceed `seconds`.
    pub async fn cpu_profile(&self, seconds: u64) -> Result<String, ClientError> {
        let reply =
            self.send_access_command(&json!({"cpu_profile": {"seconds": seconds}}).to_string()).await?;
        serde_json::from_str(&reply).map_err(|_| ClientError::Garbled("expected a JSON string"))
    }
}
