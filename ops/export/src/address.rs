//! The location of a ledger as every tool takes it on the command line: a data directory or a running
//! cluster.

use clap::Args;
use std::path::PathBuf;

/// The location of a ledger. A command that needs one requires `data` unless `endpoint` is given.
#[derive(Args, Clone, Default, Debug)]
pub struct LedgerAddress {
    /// The ledger's data directory.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Use a cluster: a node's client address, as host:port. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', conflicts_with = "data")]
    pub endpoint: Vec<String>,
    /// With --endpoint: the directory with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR", requires = "endpoint")]
    pub certificates: Option<PathBuf>,
}

impl LedgerAddress {
    /// Returns whether neither a directory nor a cluster is specified.
    pub fn is_missing(&self) -> bool {
        self.data.is_none() && self.endpoint.is_empty()
    }
}
