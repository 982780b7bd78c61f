//! Posts cross-shard payments that their payees' shards have accepted in full.
//!
//! **Invariant.** The effect is that of a `create_transfers` command with a [full post](build_full_reservation_post) for each
//! payment. This path only omits the command's events, their validation and their results, which a batch of thousands would
//! have to write to memory and read back on every replica.

use crate::Book;
use crate::bank_ids::Originator;
use crate::outcome::EVENTS_MAX;
use crate::payment::clearing::build_full_reservation_post;
use crate::payment::plan::{TransferRequest, plan_payment_resolution};
use crate::quantity::{Timestamp, TransferId};

impl Book {
    /// Returns whether [`Book::post_accepted_payments`] may be used. With takings loans, a payment can cause further postings.
    pub fn can_post_accepted_payments(&self) -> bool {
        !self.microfinance.has_takings_loans()
    }

    /// Applies a log entry that posts these reserved payments in full. They get consecutive timestamps that end at `last`.
    /// Returns the first of these timestamps.
    ///
    /// # Panics
    /// Panics if a payment is not reserved, if the book [has takings loans](Book::can_post_accepted_payments), or if the log
    /// violates the contract of [`Book::apply`].
    pub fn post_accepted_payments(&mut self, ids: &[TransferId], last: Timestamp) -> Timestamp {
        assert!(self.can_post_accepted_payments(), "a book with takings loans posts payments as events");
        assert!(ids.len() <= EVENTS_MAX, "a command's event count is within the log's limit");
        let now = self.begin_command(ids.len(), last);
        #[cfg(feature = "fault-injection")]
        crate::fault_injection::fail_if_any_injected(ids);
        self.expire_pending_transfers(now);
        self.record_caller();
        let first = now.plus(1);
        let positions = self.pendings.payment_positions(ids).expect("only a reserved payment is accepted");
        let removal = self.pendings.choose_removal(positions.len());
        for (index, (position, timestamp)) in positions.iter().zip(first.get()..).enumerate() {
            self.prefetch_accepted_payment(ids, &positions, index);
            let reservation = self.pendings.table.get(*position);
            assert!(!reservation.is_recorded(), "a payment is accepted only once");
            let request = TransferRequest {
                transfer: &build_full_reservation_post(reservation.transfer.id),
                timestamp: Timestamp::new(timestamp),
                chain_start_timestamp: Timestamp::ZERO,
                initiator: Originator::Client,
            };
            let plan =
                plan_payment_resolution(request, reservation).expect("a full post is within the reservation");
            self.post_accepted_payment(&plan, *position, removal);
        }
        self.pendings.finish_removal(removal);
        self.end_command(last);
        first
    }
}
