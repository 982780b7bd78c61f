//! Descriptions that are logged in the command of their transfers, and stored only if those are created.
//!
//! ```text
//! description   transfer id 16, customer 8, key id 8, length 4, ciphertext
//! command       the wrapped body, descriptions, their length 4, the wrapped kind 2
//! ```
//! A description is encrypted under its customer's key, so storing it needs no new key and no further log entry. It is
//! readable for as long as it exists, because the erasure that destroys that key also removes the customer's texts.

use super::{CustomerRecordId, CustomerRecords, EncryptedCustomerRecord};
use bytes::{Buf as _, BufMut as _, Bytes};
use fen_api::payment_purpose_key;
use fen_book::{AccountId, TransferId};
use fen_ledger::lookup::customer_of;
use std::collections::BTreeMap;

/// The `key_id` of a text that has no key of its own.
pub(super) const CUSTOMERS_KEY_ID: u64 = 0;

/// The encrypted description of a transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SealedDescription<'a> {
    /// The transfer that it describes.
    pub transfer_id: TransferId,
    /// The customer whose key encrypts it.
    pub customer_id: u64,
    /// The fingerprint of that key.
    pub key_id: u64,
    /// The ciphertext.
    pub ciphertext: &'a [u8],
}

impl<'a> SealedDescription<'a> {
    /// Appends the encoding to a buffer.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.put_u128_le(self.transfer_id.get());
        out.put_u64_le(self.customer_id);
        out.put_u64_le(self.key_id);
        out.put_u32_le(u32::try_from(self.ciphertext.len()).expect("a description is short"));
        out.put_slice(self.ciphertext);
    }

    /// Decodes consecutive descriptions, or returns `None` if one is malformed.
    pub(crate) fn decode_all(mut bytes: &'a [u8]) -> Option<BTreeMap<TransferId, Self>> {
        let mut all = BTreeMap::new();
        while !bytes.is_empty() {
            let transfer_id = TransferId::new(bytes.try_get_u128_le().ok()?);
            let (customer_id, key_id) = (bytes.try_get_u64_le().ok()?, bytes.try_get_u64_le().ok()?);
            let length = usize::try_from(bytes.try_get_u32_le().ok()?).ok().filter(|length| *length > 0)?;
            let (ciphertext, rest) = bytes.split_at_checked(length)?;
            bytes = rest;
            all.insert(transfer_id, Self { transfer_id, customer_id, key_id, ciphertext });
        }
        Some(all)
    }
}

/// The decoded body of a command with descriptions.
pub(crate) struct DescribedBody<'a> {
    pub(crate) kind: u16,
    /// Starts with the transfers.
    pub(crate) body: &'a [u8],
    pub(crate) descriptions: BTreeMap<TransferId, SealedDescription<'a>>,
}

impl<'a> DescribedBody<'a> {
    pub(crate) fn encode(kind: u16, body: &[u8], descriptions: &[u8]) -> Bytes {
        let length = u32::try_from(descriptions.len()).expect("a request is shorter than 4 GiB");
        [body, descriptions, &length.to_le_bytes()[..], &kind.to_le_bytes()[..]].concat().into()
    }

    /// Returns `None` if the body is malformed or wraps another one with descriptions.
    pub(crate) fn decode(encoded: &'a [u8]) -> Option<Self> {
        let (rest, kind) = encoded.split_last_chunk::<2>()?;
        let (rest, length) = rest.split_last_chunk::<4>()?;
        let (kind, length) = (u16::from_le_bytes(*kind), usize::try_from(u32::from_le_bytes(*length)).ok()?);
        let (body, descriptions) = rest.split_at(rest.len().checked_sub(length)?);
        let descriptions = SealedDescription::decode_all(descriptions)?;
        (kind != crate::kind::DESCRIBED_TRANSFERS).then_some(Self { kind, body, descriptions })
    }
}

fn text_id(customer_id: u64, transfer_id: TransferId) -> CustomerRecordId {
    CustomerRecordId { customer_id, payment_id_low_bits: Some(payment_purpose_key(transfer_id.get())) }
}

impl CustomerRecords {
    /// Returns whether a description's customer was erased after it was encrypted.
    pub(crate) fn is_key_outdated(&self, description: &SealedDescription<'_>) -> bool {
        let details = self.get(CustomerRecordId::for_customer_details(description.customer_id));
        details.is_some_and(|details| details.key_id != description.key_id)
    }

    /// Stores the description of a transfer that was created at this time. Its key must not be outdated. Does nothing if
    /// the customer is on another shard, as the bank can be in a linked chain.
    pub(crate) fn store_description(&mut self, description: &SealedDescription<'_>, now_ns: u64) {
        let id = text_id(description.customer_id, description.transfer_id);
        let Some(details) = self.get(CustomerRecordId::for_customer_details(id.customer_id)) else { return };
        let latest = self.record_version(id).max(details.version);
        let version = super::record_version_at(now_ns).max(latest.saturating_add(1));
        let record = EncryptedCustomerRecord {
            version,
            key_first_used_version: version,
            last_erasure_version: 0,
            key_id: CUSTOMERS_KEY_ID,
            ciphertext: Bytes::copy_from_slice(description.ciphertext),
        };
        self.insert(id, record);
    }

    /// Removes the description of a transfer that the payee's shard has rejected.
    pub(crate) fn discard_description(&mut self, payer: AccountId, transfer_id: TransferId) {
        if let Some(id) = customer_of(payer).map(|payer| text_id(payer, transfer_id))
            && self.live_record(id).is_some_and(|text| !text.has_own_key())
        {
            self.remove(id);
        }
    }
}
