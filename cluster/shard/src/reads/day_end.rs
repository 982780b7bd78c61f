//! The responses to queries about a shard's day-end: its business date, and the progress with which a gateway keeps the
//! shards in lockstep (`gateway/receivables/lockstep.rs`).

use bytes::Bytes;
use fen_base::error::{ServeError, malformed_response};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE};
use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;
use fen_book::{Book, BusinessDate, Transfer};
use prost::Message;

/// Encodes the response to `ShardQuery::BusinessDate`, which is empty if the shard has no date.
pub(super) fn encode_business_date(date: Option<BusinessDate>) -> Bytes {
    date.map_or_else(Bytes::new, |date| Bytes::copy_from_slice(&date.get().to_le_bytes()))
}

/// Decodes the result of `encode_business_date`.
pub fn decode_business_date(response: &[u8]) -> Result<Option<BusinessDate>, ServeError> {
    if response.is_empty() {
        return Ok(None);
    }
    let bytes = <[u8; 4]>::try_from(response).map_err(|_| malformed_response())?;
    Ok(Some(BusinessDate::new(i32::from_le_bytes(bytes))))
}

/// The position of a shard's day-end. All dates are in days since 1970-01-01.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct DayEndProgress {
    /// The business date, if the shard has one.
    #[prost(int32, optional, tag = "1")]
    pub business_date: Option<i32>,
    /// The earliest day at whose end the shard has ordered a cross-shard payment that is still outstanding.
    #[prost(int32, optional, tag = "2")]
    pub unpaid_day: Option<i32>,
    /// The first open day at whose end the shard may order a cross-shard payment or change a hold on another shard.
    #[prost(int32, optional, tag = "3")]
    pub next_collection_day: Option<i32>,
    /// Whether the shard may have undelivered messages about loan security.
    #[prost(bool, tag = "4")]
    pub has_security_messages: bool,
}

impl DayEndProgress {
    /// Reads the progress of a book that is waiting for `payments`.
    pub(super) fn of_book(book: &Book, payments: &[Transfer]) -> Self {
        let business_date = book.loans().business_date().map(BusinessDate::get);
        // Payments that were ordered before behaviour version 6 have no value date.
        let last_closed_day = business_date.unwrap_or_default().saturating_sub(1);
        let unpaid_day = payments
            .iter()
            .filter(|payment| is_day_end_payment(payment))
            .map(|payment| explicit_value_date(payment).map_or(last_closed_day, fen_terms::Day::number))
            .min();
        Self {
            business_date,
            unpaid_day,
            next_collection_day: if book.has_active_security_links() {
                business_date
            } else {
                book.next_collection_day().map(BusinessDate::get)
            },
            has_security_messages: book.may_have_security_messages(),
        }
    }

    /// Returns whether the shard has closed `day`.
    pub fn has_closed(self, day: i32) -> bool {
        self.business_date.is_some_and(|date| date > day)
    }

    /// Returns whether a payment from the end of `day` or of an earlier day is outstanding.
    pub fn has_unpaid_through(self, day: i32) -> bool {
        self.unpaid_day.is_some_and(|unpaid_day| unpaid_day <= day)
    }
}

/// Returns whether day-end ordered a cross-shard payment, as opposed to a sale.
pub fn is_day_end_payment(payment: &Transfer) -> bool {
    matches!(payment.code.get(), CLAIM_DUE_PAYMENT_CODE | RECOURSE_CODE | RULE_REMAINDER_TRANSFER_CODE)
}
