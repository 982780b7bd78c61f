//! Identifiers. Every id that prevents a duplicate payment or posting is derived from what the payer or the clearing
//! house sent, so a restart or a second instance derives the same one. **These derivations must never change.**

use crate::machine::PaymentPosting;
use data_encoding::HEXLOWER;
use fen_book::TransferId;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use uuid::{Builder, Uuid};

/// The number of attempts that [`PaymentId::identify_transfer`] searches. A stalled posting consumes an id every 30
/// seconds, so this covers a month.
const SEARCHED_ATTEMPTS_MAX: u32 = 100_000;

/// The id of a payment: 32 hexadecimal digits. It is the id of the payment's reservation in the ledger and, for
/// an outgoing payment, the message id and transaction id.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, derive_more::Display,
)]
#[serde(into = "String", try_from = "String")]
#[display("{_0:032x}")]
pub(crate) struct PaymentId(u128);

/// The number of ids that rejections have consumed, for each transfer between the bank's own accounts.
///
/// A count grows only when the ledger reports that the current id has failed for good. A program that has lost the
/// counts therefore arrives at the same ids again, and never posts twice.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ConsumedTransferIdCounts {
    #[serde(rename = "cover")]
    bank_cover_reservation: u32,
    #[serde(rename = "book")]
    in_doubt_settlement: u32,
    #[serde(rename = "suspend")]
    suspense_credit: u32,
}

impl ConsumedTransferIdCounts {
    /// Returns the counts of an outgoing payment, from the rejected attempts of its cover and of the bank's payment.
    pub(crate) const fn after_attempts(bank_cover_reservation: u32, in_doubt_settlement: u32) -> Self {
        Self { bank_cover_reservation, in_doubt_settlement, suspense_credit: 0 }
    }

    /// Advances a posting to its next transfer id. Returns `false` if the posting has no further id.
    pub(crate) fn try_advance_transfer_id(&mut self, posting: PaymentPosting) -> bool {
        use PaymentPosting as P;
        let count = match posting {
            P::ReserveBankCover => &mut self.bank_cover_reservation,
            P::PostBankCover | P::PayFromInDoubtAccount => &mut self.in_doubt_settlement,
            P::CreditSuspense => &mut self.suspense_credit,
            P::Reserve
            | P::Post
            | P::Void
            | P::VoidBankCover
            | P::RecoverFromPayer(_)
            | P::AssignFromSuspense(_)
            | P::RepayLoan => {
                return false;
            }
        };
        count.checked_add(1).map(|next| *count = next).is_some()
    }
}

/// Hashes the parts to a version 4 UUID, which is valid as a UETR and is never an id that the ledger reserves.
fn derive_uuid(parts: &[&[u8]]) -> u128 {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&hasher.finalize()[..16]);
    Builder::from_random_bytes(bytes).into_uuid().as_u128()
}

impl PaymentId {
    /// Returns the payment id for an order. It does not depend on the scheme, so an order cannot be paid through two
    /// schemes.
    pub(crate) fn for_order(order_id: &str) -> Self {
        Self(derive_uuid(&[b"fen-interbank order", order_id.as_bytes()]))
    }

    /// Returns the id of an incoming credit transfer. `key` is the scheme's unique key: a transaction id or message id.
    pub(crate) fn for_incoming_transfer(clearing_house: &str, debtor_bank: &str, key: &str) -> Self {
        let parts = ["fen-interbank incoming", clearing_house, debtor_bank, key];
        Self(derive_uuid(&parts.map(str::as_bytes)))
    }

    /// Returns the id of an incoming return.
    pub(crate) fn for_incoming_return(clearing_house: &str, original: &str, key: &str) -> Self {
        Self(derive_uuid(&["fen-interbank returned", clearing_house, original, key].map(str::as_bytes)))
    }

    /// Returns the id of an attempt to return this payment.
    pub(crate) fn for_return_attempt(self, attempt: u32) -> Self {
        Self(derive_uuid(&[b"fen-interbank return", &self.to_bytes(), &attempt.to_le_bytes()]))
    }

    /// Returns the id of the transfer that records the time in this payment's message id.
    pub(crate) fn message_time_record_id(self) -> TransferId {
        TransferId::new(derive_uuid(&[b"message time", &self.to_bytes()]))
    }

    /// Returns the id of one of this payment's ledger transfers.
    pub(crate) fn transfer_id(
        self,
        posting: PaymentPosting,
        consumed: ConsumedTransferIdCounts,
    ) -> TransferId {
        let (name, attempt) = match posting {
            PaymentPosting::Reserve => return TransferId::new(self.0),
            PaymentPosting::Post => ("post", 0),
            PaymentPosting::Void => ("void", 0),
            PaymentPosting::ReserveBankCover => ("cover", consumed.bank_cover_reservation),
            PaymentPosting::PostBankCover | PaymentPosting::PayFromInDoubtAccount => {
                ("book", consumed.in_doubt_settlement)
            }
            PaymentPosting::VoidBankCover => ("void cover", 0),
            PaymentPosting::RecoverFromPayer(attempt) => ("collect", attempt),
            PaymentPosting::CreditSuspense => ("suspend", consumed.suspense_credit),
            PaymentPosting::AssignFromSuspense(attempt) => ("assign", attempt),
            PaymentPosting::RepayLoan => ("repay", 0),
        };
        TransferId::new(derive_uuid(&[name.as_bytes(), &self.to_bytes(), &attempt.to_le_bytes()]))
    }

    /// Returns the posting and the attempt that have a transfer id, if it is the id of this payment's cover, its void,
    /// the bank's payment, a collection or an assignment. The bank's payment is returned as `PayFromInDoubtAccount`,
    /// with or without a cover.
    pub(crate) fn identify_transfer(self, id: TransferId) -> Option<(PaymentPosting, u32)> {
        use PaymentPosting as P;
        (0..SEARCHED_ATTEMPTS_MAX).find_map(|attempt| {
            let consumed = ConsumedTransferIdCounts::after_attempts(attempt, attempt);
            [
                P::ReserveBankCover,
                P::VoidBankCover,
                P::PayFromInDoubtAccount,
                P::RecoverFromPayer(attempt),
                P::AssignFromSuspense(attempt),
            ]
            .into_iter()
            .find(|posting| self.transfer_id(*posting, consumed) == id)
            .map(|posting| (posting, attempt))
        })
    }

    /// Returns the attempt to return this payment whose reservation has a transfer id.
    pub(crate) fn identify_return(self, id: TransferId) -> Option<u32> {
        (0..SEARCHED_ATTEMPTS_MAX).find(|attempt| self.for_return_attempt(*attempt).0 == id.get())
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        u128::from_str_radix(text, 16).ok().filter(|_| is_hex).map(Self)
    }

    /// Reads the id at the end of a key of the store.
    pub(crate) fn from_store_key(key: &[u8]) -> Option<Self> {
        key.last_chunk().map(|bytes| Self(u128::from_be_bytes(*bytes)))
    }

    pub(crate) const fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    pub(crate) const fn get(self) -> u128 {
        self.0
    }

    pub(crate) fn to_uetr(self) -> String {
        Uuid::from_u128(self.0).to_string()
    }
}

impl From<PaymentId> for String {
    fn from(id: PaymentId) -> Self {
        id.to_string()
    }
}

/// A text that is not a [`PaymentId`].
#[derive(Debug, thiserror::Error)]
#[error("a payment id has 32 hexadecimal digits")]
pub(crate) struct PaymentIdError;

impl TryFrom<String> for PaymentId {
    type Error = PaymentIdError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or(PaymentIdError)
    }
}

/// Returns a new id for a message that moves no money.
pub(crate) fn fresh_message_id() -> String {
    Uuid::now_v7().simple().to_string()
}

/// Returns the SHA-256 hash in hexadecimal.
pub(crate) fn sha256_hex(bytes: &[u8]) -> String {
    // Without SHA instructions, `ring` is about twice as fast as `sha2`.
    HEXLOWER.encode(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref())
}
