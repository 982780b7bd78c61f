//! Requests about customer records between nodes. Each is a tag followed by JSON, and so
//! is each response.

use super::key_ring::{KeyRef, StoredKey};
use bytes::Bytes;
use data_encoding::BASE64;
use fen_api::request_id::RequestId;
use fen_base::error::ServeError;
use fen_customers::{CustomerDetails, CustomerRequest, ErasureGuard, SealedEntry};
use fen_shard::customer_records::{CustomerRecordId, Rejection};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The first byte of every message.
const CUSTOMER_MESSAGE_TAG: u8 = 5;

/// The approximate size of the records in one message.
pub(super) const RECORD_BYTES_PER_MESSAGE: usize = 256 << 10;

/// A request to a shard's leader.
#[derive(Serialize, Deserialize)]
pub(super) enum CustomerLeaderRequest {
    /// Runs a query and returns a `CustomerReply`. `slots` is the number of slots that the sender expects the shard
    /// to serve.
    Query { request: CustomerRequest, slots: u32 },
    /// Applies each item of a change once, however often it is sent. Returns a `ChangeOutcome`.
    Change(ChangePart),
    /// Returns an `EntryPage` with the customers' details in the first slots in this range. Its cursor is the next slot.
    Export { from: usize, to: usize },
    /// Returns the `KeyPage` that follows a record. Without `has_rows`, it only counts.
    Keys { after: Option<CustomerRecordId>, has_rows: bool },
    /// Encrypts descriptions, and returns them encoded, in base64. A follower that has the keys also serves it.
    Seal(Vec<PlainDescription>),
    /// Encrypts the texts that name their payees, or decrypts texts. Returns an optional result for each.
    ApplyPayeeKeys { texts: Vec<(u64, String)>, seals: bool },
    /// Returns the content of each of these parts of payment files' texts.
    ReadParts(Vec<CustomerRecordId>),
    /// Stores those of the parts that do not exist. Returns nothing.
    StoreParts(Vec<(CustomerRecordId, String)>),
    /// Erases files, their lines or descriptions, unless each has an erasure of at least the given version. Returns nothing.
    EraseTexts(Vec<(CustomerRecordId, u64)>),
    /// Returns the ids of those of some descriptions that name a customer. `slots` is as in `Query`.
    FindMentions { payments: Vec<u64>, customer: u64, details: CustomerDetails, slots: u32 },
    /// Imports entries of a local file, in base64. Returns nothing.
    Import(String),
    /// Schedules a check of the shard's archived keys, which a deposed leader may have overwritten. Returns nothing.
    CheckKeyArchive,
}

/// A description to encrypt. It has no `Debug` implementation, so that it cannot be logged.
#[derive(Serialize, Deserialize)]
pub(super) struct PlainDescription {
    pub(super) transfer_id: u128,
    pub(super) customer: u64,
    pub(super) text: String,
    /// The payee, if `text` is already ciphertext under their key.
    pub(super) sealed_for_payee: Option<u64>,
}

/// Some or all items of a client's change, for one shard.
#[derive(Serialize, Deserialize)]
pub(super) struct ChangePart {
    pub(super) issued_at_ns: u64,
    pub(super) nonce: u64,
    /// The item number of each record that `request` names.
    pub(super) items: Vec<u16>,
    pub(super) request: CustomerRequest,
    pub(super) guard: Option<ErasureGuard>,
}

impl ChangePart {
    pub(super) fn id(&self) -> RequestId {
        RequestId { issued_at_ns: self.issued_at_ns, nonce: self.nonce }
    }
}

/// The response to a [`ChangePart`].
#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum ChangeOutcome {
    /// All items are applied, now or earlier. `missing` names the replicas that have not destroyed an erased key yet.
    Applied { missing: Vec<String> },
    /// The request is rejected, now or earlier.
    Rejected(Rejection),
    /// The shard does not accept the request's id.
    Expired,
    /// Nothing was changed, because the records do not fit into one log entry.
    TooLarge,
}

/// A request about one node's keys.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum KeyRequest {
    /// Stores keys durably. Returns nothing.
    Store(Vec<StoredKey>),
    /// Returns those of these keys that the node has.
    Fetch(Vec<KeyRef>),
    /// Destroys the keys that a committed erasure with this version covers. Returns nothing.
    Destroy { customer: u64, version: u64 },
    /// Returns the number of records in the node's replica of a shard whose keys it lacks.
    CountMissing(u32),
    /// Destroys all keys of a node that is about to leave the cluster. Returns nothing.
    DestroyAll,
    /// Returns whether the node has a local file that it has not imported yet.
    HasLocalFile,
}

pub(super) fn encode(message: &impl Serialize) -> Bytes {
    let mut bytes = vec![CUSTOMER_MESSAGE_TAG];
    serde_json::to_writer(&mut bytes, message).expect("plain data always serialises");
    bytes.into()
}

/// Decodes a message. The error omits the cause, which could quote personal data.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ServeError> {
    let message =
        bytes.strip_prefix(&[CUSTOMER_MESSAGE_TAG]).and_then(|json| serde_json::from_slice(json).ok());
    message.ok_or_else(malformed_message_error)
}

pub(super) fn malformed_message_error() -> ServeError {
    ServeError::invalid_input("malformed message about customer records")
}

pub(super) fn encode_entries(entries: &[SealedEntry]) -> String {
    let mut bytes = Vec::new();
    for entry in entries {
        entry.encode(&mut bytes);
    }
    BASE64.encode(&bytes)
}

pub(super) fn decode_entries(text: &str) -> Result<Vec<SealedEntry>, ServeError> {
    let bytes = BASE64.decode(text.as_bytes()).map_err(|_| malformed_message_error())?;
    SealedEntry::decode_all(&bytes).map_err(|_| malformed_message_error())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_shard::setting_order::is_customer_change;

    #[test]
    fn router_distinguishes_changes_from_queries() {
        let part = ChangePart {
            issued_at_ns: 1,
            nonce: 1,
            items: vec![0],
            request: CustomerRequest::Erase(7),
            guard: None,
        };
        assert!(is_customer_change(&encode(&CustomerLeaderRequest::Change(part))));
        let query = CustomerLeaderRequest::Query { request: CustomerRequest::Read(7), slots: 1 };
        assert!(!is_customer_change(&encode(&query)));
    }
}
