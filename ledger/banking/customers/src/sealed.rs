//! A customer's details or a payment's text, encrypted under its own key. The same format is used on disk and
//! between nodes.
//!
//! ```text
//! kind 1 byte, number 8, version 8, key 32, length of the rest 4; then nonce 12, AES-256-GCM ciphertext of the JSON, tag 16
//! ```
//! **Invariants.** Each entry has a unique key, generated once, and each version has its own nonce. An entry
//! cannot be decrypted under another entry's kind or number. An erased entry has neither key nor content.

use crate::details::CustomerDetails;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};
use serde::{Deserialize, Serialize};
use std::io;

/// An entry's encryption key.
pub type EntryEncryptionKey = [u8; 32];

/// The number of buckets into which entries are partitioned: the first half for customers, the second for
/// payments.
pub const TOTAL_BUCKET_COUNT: usize = 8_192;

/// The size of the header that precedes the content.
pub(crate) const HEADER_BYTES: usize = 53;

/// The subject of an entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EntryKind {
    /// A customer, keyed by customer number.
    Customer,
    /// A payment's purpose, keyed by a hash of the payment's id.
    Payment,
}

impl EntryKind {
    /// Converts from the kind byte stored in an entry.
    pub fn from_byte(number: u8) -> Option<Self> {
        [Self::Customer, Self::Payment].into_iter().find(|kind| *kind as u8 == number)
    }
}

/// An encrypted entry. See the module documentation for the format.
#[derive(Clone, PartialEq, Eq)]
pub struct SealedEntry {
    /// The subject of the entry.
    pub kind: EntryKind,
    /// The customer number, or the payment's key.
    pub subject_id: u64,
    /// The version, which increases with each update.
    pub version: u64,
    pub(crate) key: EntryEncryptionKey,
    pub(crate) content: Vec<u8>,
}

/// Omits the key, so that it never appears in logs.
impl std::fmt::Debug for SealedEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} {} version {}", self.kind, self.subject_id, self.version)
    }
}

fn rng_error<E>(_error: E) -> io::Error {
    io::Error::other("the system random number generator failed")
}

/// Returns the associated data that binds an entry to its kind and number.
fn associated_data(kind: EntryKind, number: u64) -> Aad<[u8; 9]> {
    let mut bytes = [kind as u8; 9];
    bytes[1..].copy_from_slice(&number.to_le_bytes());
    Aad::from(bytes)
}

fn build_cipher(key: &EntryEncryptionKey) -> io::Result<LessSafeKey> {
    let key = UnboundKey::new(&AES_256_GCM, key).map_err(|_| io::Error::other("invalid encryption key"))?;
    Ok(LessSafeKey::new(key))
}

impl SealedEntry {
    /// The size of the ciphertext of details without any field: the nonce, `{}` and the tag.
    pub const EMPTY_CONTENT_BYTES: usize = NONCE_LEN + 2 + 16;

    /// Encrypts details under the given key, or under a new one.
    pub fn seal(
        (kind, subject_id): (EntryKind, u64),
        version: u64,
        key: Option<EntryEncryptionKey>,
        details: &CustomerDetails,
    ) -> io::Result<Self> {
        let random = SystemRandom::new();
        let mut generated = [0; 32];
        let key = match key {
            Some(key) => key,
            None => random.fill(&mut generated).map(|()| generated).map_err(rng_error)?,
        };
        let mut nonce = [0; NONCE_LEN];
        random.fill(&mut nonce).map_err(rng_error)?;
        let mut content = nonce.to_vec();
        serde_json::to_writer(&mut content, details)?;
        let aad = associated_data(kind, subject_id);
        let tag = build_cipher(&key)?
            .seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), aad, &mut content[NONCE_LEN..])
            .map_err(rng_error)?;
        content.extend_from_slice(tag.as_ref());
        Ok(Self { kind, subject_id, version, key, content })
    }

    /// Combines a key and a ciphertext that were stored separately.
    pub fn from_parts(
        (kind, subject_id): (EntryKind, u64),
        version: u64,
        key: EntryEncryptionKey,
        content: Vec<u8>,
    ) -> Self {
        Self { kind, subject_id, version, key, content }
    }

    /// Returns the key.
    pub fn key(&self) -> EntryEncryptionKey {
        self.key
    }

    /// Returns the ciphertext.
    pub fn content(&self) -> &[u8] {
        &self.content
    }

    /// Creates the tombstone of an erased entry.
    pub(crate) fn tombstone((kind, subject_id): (EntryKind, u64), version: u64) -> Self {
        Self { kind, subject_id, version, key: [0; 32], content: Vec::new() }
    }

    /// Returns whether the entry has been erased.
    pub fn is_erased(&self) -> bool {
        self.content.is_empty()
    }

    /// Decrypts the entry.
    pub fn open(mut self) -> io::Result<CustomerDetails> {
        if self.is_erased() {
            return Ok(CustomerDetails::default());
        }
        let (kind, number) = (self.kind, self.subject_id);
        let corrupt = || io::Error::other(format!("{kind:?} {number}: the stored entry is corrupt"));
        let (nonce, sealed) = self.content.split_first_chunk_mut::<NONCE_LEN>().ok_or_else(corrupt)?;
        let aad = associated_data(self.kind, self.subject_id);
        let plaintext =
            build_cipher(&self.key)?.open_in_place(Nonce::assume_unique_for_key(*nonce), aad, sealed);
        serde_json::from_slice(plaintext.map_err(|_| corrupt())?).map_err(io::Error::other)
    }

    /// Appends the encoded entry to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.kind as u8);
        out.extend_from_slice(&self.subject_id.to_le_bytes());
        out.extend_from_slice(&self.version.to_le_bytes());
        out.extend_from_slice(&self.key);
        out.extend_from_slice(&u32::try_from(self.content.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(&self.content);
    }

    /// Decodes the first entry and advances `bytes` past it. Returns `None` if there is no complete entry.
    pub fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let (header, rest) = bytes.split_first_chunk::<HEADER_BYTES>()?;
        let number = |from: usize| header[from..from + 8].try_into().map_or(0, u64::from_le_bytes);
        let length = u32::from_le_bytes(header[49..].try_into().ok()?);
        let (content, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        let (kind, key) = (EntryKind::from_byte(header[0])?, header[17..49].try_into().ok()?);
        *bytes = rest;
        Some(Self { kind, subject_id: number(1), version: number(9), key, content: content.to_vec() })
    }

    /// Decodes all entries in `bytes`.
    ///
    /// # Errors
    /// Returns an error if the bytes end in the middle of an entry.
    pub fn decode_all(mut bytes: &[u8]) -> io::Result<Vec<Self>> {
        let mut entries = Vec::new();
        while !bytes.is_empty() {
            let next = Self::decode(&mut bytes);
            entries.push(next.ok_or_else(|| io::Error::other("customer details are truncated"))?);
        }
        Ok(entries)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use crate::details::DetailField;

    #[test]
    fn decryption_requires_matching_key_identity_and_content() {
        let details = CustomerDetails::default().with(DetailField::Name, "王伟");
        let sealed = SealedEntry::seal((EntryKind::Customer, 7), 1, None, &details).unwrap();
        assert_eq!(sealed.clone().open().unwrap(), details);
        let empty =
            SealedEntry::seal((EntryKind::Customer, 7), 1, None, &CustomerDetails::default()).unwrap();
        assert_eq!(empty.content.len(), SealedEntry::EMPTY_CONTENT_BYTES);
        let resealed = SealedEntry::seal((EntryKind::Customer, 7), 2, Some(sealed.key), &details).unwrap();
        assert!(resealed.key == sealed.key && resealed.content != sealed.content);
        assert!(SealedEntry { subject_id: 8, ..sealed.clone() }.open().is_err());
        assert!(SealedEntry { kind: EntryKind::Payment, ..sealed.clone() }.open().is_err());
        assert!(SealedEntry { key: [1; 32], ..sealed.clone() }.open().is_err());
        for offset in 0..sealed.content.len() {
            let mut changed = sealed.clone();
            changed.content[offset] ^= 1;
            assert!(changed.open().is_err(), "bit flipped at offset {offset}");
        }
        let mut bytes = Vec::new();
        sealed.encode(&mut bytes);
        SealedEntry::tombstone((EntryKind::Payment, 9), 3).encode(&mut bytes);
        assert_eq!(
            SealedEntry::decode_all(&bytes).unwrap(),
            [sealed, SealedEntry::tombstone((EntryKind::Payment, 9), 3)]
        );
        for end in 1..bytes.len() {
            let read = SealedEntry::decode_all(&bytes[..end]);
            assert!(read.is_err() || read.unwrap().len() == 1, "truncated at {end}");
        }
    }
}
