//! Keeps day-end from passing a cross-shard payment that it has ordered for a receivable.
//!
//! The sender of a chunk makes the outstanding payments first, but a concurrent or resent chunk can order more in
//! between. Only the shard can therefore prevent a later day from taking their funds.

use super::ShardLedger;
use bytes::Bytes;
use fen_api::replies;
use fen_book::command::kind;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::status::LoanStatus;
use fen_book::{Reply, TimestampedStatus};

impl ShardLedger {
    /// Returns the response to a day-end chunk that must wait for such a payment. The chunk changes nothing and is
    /// reported as unfinished, so its sender makes the payments and sends it again.
    pub(super) fn deferred_day_end_response(&self, number: u16, body: &[u8]) -> Option<Bytes> {
        let book = self.storage.book();
        if number != kind::LOANS
            || !book.behaviour().pays_remote_holders_on_the_due_date()
            || !book.awaits_day_end_payments()
        {
            return None;
        }
        let Ok(LoanCommand::DayEnd { through, .. }) = LoanCommand::decode(body) else { return None };
        let business_date = book.loans().business_date().filter(|today| *today <= through)?;
        let outcome = TimestampedStatus { timestamp: book.clock(), status: LoanStatus::Created };
        let reply = DayEndReply { outcome, is_done: false, business_date, loans: 0 };
        Some(replies::encode_reply(&Reply::Loans(LoanReply::DayEnd(reply))))
    }
}
