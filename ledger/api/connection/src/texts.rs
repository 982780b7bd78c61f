//! Remittance texts from payment files. Cluster nodes store them outside the ledger until they are erased.
//!
//! The texts are personal data, so they never appear in a command or query. The bytes are opaque here;
//! `fen-payments` defines their format.

use crate::ConnectionError;
use std::fmt::Debug;

/// A chunk of a payment file's remittance texts (the payers' messages to payees), to be uploaded to the nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemittanceUploadChunk {
    /// The key that identifies the payment file.
    pub payment_file_key: u128,
    /// Whether the file disburses or repays loans.
    pub is_loan_file: bool,
    /// The byte offset of the chunk.
    pub offset: u64,
    /// The chunk's bytes.
    pub content: Vec<u8>,
    /// The total size of the file's texts.
    pub total_bytes: u64,
}

/// The interface through which a cluster's nodes store, read and erase remittance texts.
pub trait RemittanceNodes: Debug + Send + Sync {
    /// Stores a chunk on all nodes. Returns the nodes that failed, each with the reason.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn store(&self, chunk: RemittanceUploadChunk) -> Result<Vec<String>, ConnectionError>;

    /// Reads a byte range of a file's texts. Also returns their total size, which is zero if no node has
    /// them.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn read(&self, key: u128, offset: u64, length: u64) -> Result<(Vec<u8>, u64), ConnectionError>;

    /// Lists the files that have stored texts, optionally only those with loans.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn list_file_keys(&self, loans_only: bool) -> Result<Vec<u128>, ConnectionError>;

    /// Returns the total size of a file's texts. If it is zero, also returns the nodes that did not respond and may have
    /// them, each with the reason. The default implementation returns no nodes.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn size_for_erasure(&self, key: u128) -> Result<(u64, Vec<String>), ConnectionError> {
        Ok((self.read(key, 0, 0)?.1, Vec::new()))
    }

    /// Lists all files that have stored texts. Also returns the nodes that did not respond and may have others, each
    /// with the reason. The default implementation returns no nodes.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn list_file_keys_for_erasure(&self) -> Result<(Vec<u128>, Vec<String>), ConnectionError> {
        Ok((self.list_file_keys(false)?, Vec::new()))
    }

    /// Erases a file's texts on all nodes, either completely or a byte range given as offset and length.
    /// Returns the nodes that failed.
    ///
    /// # Errors
    /// Returns an error if no node is reachable.
    fn erase(&self, key: u128, range: Option<(u64, u64)>) -> Result<Vec<String>, ConnectionError>;
}
