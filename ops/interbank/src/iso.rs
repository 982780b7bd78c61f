//! The ISO 20022 messages that banks exchange, as typed values.
//!
//! | message | purpose | [`IsoMessageBody`] |
//! |---|---|---|
//! | pacs.008 | credit transfer | `Transfers` |
//! | pacs.002 | status of a transfer or return | `Statuses` |
//! | pacs.004 | return | `Returns` |
//! | pacs.028 | status request | `StatusRequests` |
//! | camt.056 | recall | `Recalls` |
//! | camt.029 | response to a recall | `RecallResolutions` |
//! | camt.052, camt.053 | activity report, statement (read only) | `Statements` |
//! | camt.054 | debit or credit notification (read only) | `Notifications` |
//! | admi.002 | rejection of an unreadable message | `Rejection` |
//! | admi.004 | broadcast (read only) | `Broadcast` |
//! | admi.007 | receipt acknowledgement | `Receipt` |
//!
//! **Invariants.** Amounts are exact integers of minor units and are never rounded. Every identifier that
//! [`read()`] returns can be quoted in a response. [`write()`] returns a schema-valid document or an error.
//!
//! **Limits.** The reader checks the elements that it returns, and the counts and totals of the group header.
//! It skips other elements without validating them. Signatures in the business application header (head.001)
//! are neither checked nor written. A timestamp without an offset is read as UTC.

mod error;
mod fields;
mod message;
mod read;
pub mod reason;
mod tree;
mod values;
mod write;
mod writer;

pub use error::{ReadError, ReadErrorKind, WriteError};
pub(crate) use fields::NOT_PROVIDED;
pub use message::{
    CreditTransfer, IsoMessage, IsoMessageBody, IsoMessageKind, MessageRejection, OriginalReference,
    PaymentReturn, RecallOutcome, RecallRequest, RecallResolution, Receipt, SettlementEntry,
    SettlementStatement, StatementBalance, StatusCode, StatusRequest, TransactionStatus,
};
pub use read::{IsoLimits, read};
pub use reason::Reason;
pub use values::{AccountNumber, AddressPart, Agent, CurrencyAmount, Party, currency_decimals};
pub(crate) use values::{is_bic, is_iban, is_uetr, is_valid_xml_text};
pub use write::{Guideline, WireFormat, write};
