//! Client calls for remittance texts: the names, accounts and remittance information that payers supply in payment
//! files. The texts are sent in chunks and stored on every node of a cluster, under the payment file's key.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::payment_files::new_payment_files_client;
use crate::records::{u128_from_wire, u128_to_wire};
use crate::wire;
use fen_connection::{ConnectionError, RemittanceNodes, RemittanceUploadChunk};
use std::fmt;
use std::sync::Arc;
use tokio::runtime::{Handle, Runtime};

/// Maximum size of one chunk of a payment file's remittance texts, in bytes.
pub const TEXTS_CHUNK_BYTES_MAX: usize = 256 << 10;

impl Client {
    /// Stores a chunk of a payment file's remittance texts on every node. The response lists each node that failed,
    /// with the reason.
    pub async fn store_remittance_texts(
        &self,
        chunk: &wire::RemittanceTextChunk,
    ) -> Result<wire::RemittanceTextWriteResult, ClientError> {
        call!(self.call_with_retry, new_payment_files_client.keep_texts(*chunk)).await
    }

    /// Reads `length` bytes of a payment file's remittance texts from `offset`, and returns them with the texts' total
    /// size. The size is zero if no node has the texts.
    pub async fn read_remittance_texts(
        &self,
        key: u128,
        offset: u64,
        length: u64,
    ) -> Result<(Vec<u8>, u64), ClientError> {
        let query = wire::RemittanceTextQuery { key: u128_to_wire(key), of_loans: false, offset, length };
        let chunk = call!(self.call_with_retry, new_payment_files_client.read_texts(query)).await?;
        Ok((chunk.content, chunk.size))
    }

    /// Returns the keys of all payment files with stored remittance texts or, with `loans_only`, of those that disburse
    /// or repay loans.
    pub async fn list_remittance_texts(&self, loans_only: bool) -> Result<Vec<u128>, ClientError> {
        let mut keys = Vec::new();
        loop {
            let after = keys.last().copied().unwrap_or_default();
            let query = wire::RemittanceTextQuery {
                key: u128_to_wire(after),
                of_loans: loans_only,
                offset: 0,
                length: 0,
            };
            let page = call!(self.call_with_retry, new_payment_files_client.list_texts(query)).await?;
            if page.ids.is_empty() {
                return Ok(keys);
            }
            keys.extend(page.ids.into_iter().map(|key| u128_from_wire(Some(key))));
        }
    }

    /// Erases a payment file's remittance texts on every node: the given byte range, or everything if `length` is zero.
    pub async fn erase_remittance_texts(
        &self,
        key: u128,
        (offset, length): (u64, u64),
    ) -> Result<wire::RemittanceTextWriteResult, ClientError> {
        let query = wire::RemittanceTextQuery { key: u128_to_wire(key), of_loans: false, offset, length };
        call!(self.call_with_retry, new_payment_files_client.erase_texts(query)).await
    }
}

/// Blocking access, through a [`Client`], to the remittance texts that the cluster's nodes store.
pub(crate) struct BlockingRemittanceTextClient {
    pub(crate) runtime: Handle,
    /// Keeps the runtime alive while requests can be made.
    pub(crate) _owned_runtime: Option<Arc<Runtime>>,
    pub(crate) client: Client,
}

impl fmt::Debug for BlockingRemittanceTextClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BlockingRemittanceTextClient")
    }
}

impl RemittanceNodes for BlockingRemittanceTextClient {
    fn store(&self, chunk: RemittanceUploadChunk) -> Result<Vec<String>, ConnectionError> {
        debug_assert!(
            chunk.content.len() <= TEXTS_CHUNK_BYTES_MAX,
            "chunks must not exceed the nodes' size limit"
        );
        let RemittanceUploadChunk {
            payment_file_key,
            is_loan_file: has_loans,
            offset,
            content,
            total_bytes: size,
        } = chunk;
        let chunk = wire::RemittanceTextChunk {
            key: u128_to_wire(payment_file_key),
            has_loans,
            offset,
            content,
            size,
        };
        Ok(self.runtime.block_on(crate::with_error_code(self.client.store_remittance_texts(&chunk)))?.missing)
    }

    fn read(&self, key: u128, offset: u64, length: u64) -> Result<(Vec<u8>, u64), ConnectionError> {
        Ok(self
            .runtime
            .block_on(crate::with_error_code(self.client.read_remittance_texts(key, offset, length)))?)
    }

    fn list_file_keys(&self, loans_only: bool) -> Result<Vec<u128>, ConnectionError> {
        Ok(self.runtime.block_on(crate::with_error_code(self.client.list_remittance_texts(loans_only)))?)
    }

    fn erase(&self, key: u128, part: Option<(u64, u64)>) -> Result<Vec<String>, ConnectionError> {
        Ok(self
            .runtime
            .block_on(crate::with_error_code(
                self.client.erase_remittance_texts(key, part.unwrap_or_default()),
            ))?
            .missing)
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::TEXTS_CHUNK_BYTES_MAX as TEXTS_PIECE_BYTES_MAX;
