//! Client calls for remittance texts: the names, accounts and remittance information that payers supply in payment
//! files. The texts are sent in chunks and stored on every node of a cluster, under the payment file's key.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::payment_files::new_payment_files_client;
use crate::records::{u128_from_wire, u128_to_wire};
use crate::wire;
use fen_connection::{ConnectionError, RemittanceNodes, RemittanceUploadChunk};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use tokio::runtime::{Handle, Runtime};
use tonic::Response;

/// Maximum size of one chunk of a payment file's remittance texts, in bytes.
pub const TEXTS_CHUNK_BYTES_MAX: usize = 256 << 10;

/// The response metadata of `ReadTexts` and `ListTexts`: one entry with the id of each node that did not respond and may
/// therefore have texts that the response omits.
pub const UNREACHABLE_NODES_METADATA_KEY: &str = "fen-unreachable-nodes";

/// Adds to a response's message the nodes that did not respond, each with the consequence for an erasure.
fn with_unconfirmed_nodes<T>(response: Response<T>) -> Response<(T, Vec<String>)> {
    let ids = response.metadata().get_all(UNREACHABLE_NODES_METADATA_KEY);
    let nodes: Vec<String> = ids
        .iter()
        .map(|id| {
            let id = id.to_str().unwrap_or_default();
            format!("node {id}: did not respond and may have the only copy, so the erasure must be repeated")
        })
        .collect();
    response.map(|message| (message, nodes))
}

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
        Ok(self.list_texts_and_unconfirmed_nodes(loans_only).await?.0)
    }

    /// Returns the total size of a file's texts and, if it is zero, the nodes that did not respond.
    async fn texts_size_and_unconfirmed_nodes(&self, key: u128) -> Result<(u64, Vec<String>), ClientError> {
        let query =
            wire::RemittanceTextQuery { key: u128_to_wire(key), of_loans: false, offset: 0, length: 0 };
        let read = self.call_with_retry(move |channel| async move {
            new_payment_files_client(channel).read_texts(query).await.map(with_unconfirmed_nodes)
        });
        let (chunk, unconfirmed) = read.await?;
        Ok((chunk.size, unconfirmed))
    }

    async fn list_texts_and_unconfirmed_nodes(
        &self,
        loans_only: bool,
    ) -> Result<(Vec<u128>, Vec<String>), ClientError> {
        let (mut keys, mut unconfirmed) = (Vec::new(), BTreeSet::new());
        loop {
            let after = keys.last().copied().unwrap_or_default();
            let query = wire::RemittanceTextQuery {
                key: u128_to_wire(after),
                of_loans: loans_only,
                offset: 0,
                length: 0,
            };
            let list = self.call_with_retry(move |channel| async move {
                new_payment_files_client(channel).list_texts(query).await.map(with_unconfirmed_nodes)
            });
            let (page, nodes) = list.await?;
            unconfirmed.extend(nodes);
            if page.ids.is_empty() {
                return Ok((keys, unconfirmed.into_iter().collect()));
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
        Ok(self.runtime.block_on(self.client.store_remittance_texts(&chunk))?.missing)
    }

    fn read(&self, key: u128, offset: u64, length: u64) -> Result<(Vec<u8>, u64), ConnectionError> {
        Ok(self.runtime.block_on(self.client.read_remittance_texts(key, offset, length))?)
    }

    fn list_file_keys(&self, loans_only: bool) -> Result<Vec<u128>, ConnectionError> {
        Ok(self.runtime.block_on(self.client.list_remittance_texts(loans_only))?)
    }

    fn size_for_erasure(&self, key: u128) -> Result<(u64, Vec<String>), ConnectionError> {
        Ok(self.runtime.block_on(self.client.texts_size_and_unconfirmed_nodes(key))?)
    }

    fn list_file_keys_for_erasure(&self) -> Result<(Vec<u128>, Vec<String>), ConnectionError> {
        Ok(self.runtime.block_on(self.client.list_texts_and_unconfirmed_nodes(false))?)
    }

    fn erase(&self, key: u128, part: Option<(u64, u64)>) -> Result<Vec<String>, ConnectionError> {
        Ok(self.runtime.block_on(self.client.erase_remittance_texts(key, part.unwrap_or_default()))?.missing)
    }
}
