//! Descriptions that are logged in the command of their transfers, and stored only if those are created.
//!
//! ```text
//! description   transfer id 16, customer 8, key id 8, length 4, ciphertext
//! command       the wrapped body, descriptions, their length 4, the wrapped kind 2
//! ```
//! A description is encrypted under its customer's key, so storing it needs no new key and no further log entry. Erasing
//! the customer destroys that key, and leaves the ciphertext. A description is not among the records that a command can
//! expect: a write with its id, or a tombstone, removes it.

use super::payment_texts::CIPHERTEXT_BYTES_MAX;
use super::{CustomerRecordId, CustomerRecords, EncryptedCustomerRecord};
use bytes::{Buf as _, BufMut as _, Bytes};
use fen_api::payment_purpose_key;
use fen_api::records::RECORD_BYTES;
use fen_book::{AccountId, Transfer, TransferId};
use fen_ledger::lookup::customer_of;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use zerocopy::FromBytes as _;

/// The `key_id` of a text that has no key of its own.
const CUSTOMERS_KEY_ID: u64 = 0;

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

    /// Returns those of some encoded descriptions that belong to these packed transfers.
    pub fn select(encoded: &[u8], transfers: &[u8]) -> Vec<u8> {
        let (mut all, mut selected) =
            (SealedDescription::decode_all(encoded).unwrap_or_default(), Vec::new());
        let transfers =
            transfers.chunks(RECORD_BYTES).filter_map(|record| Transfer::read_from_bytes(record).ok());
        for description in transfers.filter_map(|transfer| all.remove(&transfer.id)) {
            description.encode(&mut selected);
        }
        selected
    }

    /// Decodes consecutive descriptions, or returns `None` if one is malformed.
    pub(crate) fn decode_all(mut bytes: &'a [u8]) -> Option<BTreeMap<TransferId, Self>> {
        let mut all = BTreeMap::new();
        while !bytes.is_empty() {
            let transfer_id = TransferId::new(bytes.try_get_u128_le().ok()?);
            let (customer_id, key_id) = (bytes.try_get_u64_le().ok()?, bytes.try_get_u64_le().ok()?);
            let length = usize::try_from(bytes.try_get_u32_le().ok()?)
                .ok()
                .filter(|length| (1..=CIPHERTEXT_BYTES_MAX).contains(length))?;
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

impl EncryptedCustomerRecord {
    /// Returns whether a payment's text is under its customer's key.
    pub fn is_description(&self) -> bool {
        self.key_id == CUSTOMERS_KEY_ID && !self.is_erased()
    }
}

impl CustomerRecords {
    /// Returns whether a description's customer has not been erased since it was stored.
    pub(super) fn is_description_live(
        &self,
        id: CustomerRecordId,
        description: &EncryptedCustomerRecord,
    ) -> bool {
        let details = self.live_record(CustomerRecordId::for_customer_details(id.customer_id));
        details.is_some_and(|details| details.key_first_used_version <= description.key_first_used_version)
    }

    /// Returns whether a description's customer was erased after it was encrypted.
    pub(crate) fn is_key_outdated(&self, description: &SealedDescription<'_>) -> bool {
        let details = self.get(CustomerRecordId::for_customer_details(description.customer_id));
        details.is_some_and(|details| details.key_id != description.key_id)
    }

    /// Stores the description of a transfer that was created at this time. Its key must not be outdated. Does nothing if
    /// the customer is on another shard, as the bank can be in a linked chain.
    pub(crate) fn store_description(
        &mut self,
        description: &SealedDescription<'_>,
        now_ns: u64,
    ) -> io::Result<()> {
        let id = text_id(description.customer_id, description.transfer_id);
        let Some(details) = self.get(CustomerRecordId::for_customer_details(id.customer_id)) else {
            return Ok(());
        };
        let latest = self.record_version(id).max(details.version);
        let record = EncryptedCustomerRecord {
            version: super::record_version_at(now_ns).max(latest.saturating_add(1)),
            key_first_used_version: details.key_first_used_version,
            last_erasure_version: 0,
            key_id: CUSTOMERS_KEY_ID,
            ciphertext: Bytes::copy_from_slice(description.ciphertext),
        };
        self.remove_description(id)?;
        self.insert(id, record);
        Ok(())
    }

    /// Removes the description of a transfer that the payee's shard has rejected.
    pub(crate) fn discard_description(
        &mut self,
        payer: AccountId,
        transfer_id: TransferId,
    ) -> io::Result<()> {
        customer_of(payer).map_or(Ok(()), |payer| self.remove_description(text_id(payer, transfer_id)))
    }

    /// Removes the description with this id, if there is one. Blocks while it reads that description's page.
    pub(super) fn remove_description(&mut self, id: CustomerRecordId) -> io::Result<()> {
        if self.0.paged_texts.description_locations(id).next().is_none() {
            return Ok(());
        }
        Arc::make_mut(&mut self.0).paged_texts.remove_description(id)
    }
}
