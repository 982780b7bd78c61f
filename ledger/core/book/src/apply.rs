//! Applies commands from the log to the book. This module dispatches each command to its handler.
//!
//! The path of one transfer: [`Book::apply`] expires overdue pending transfers, assigns the event its
//! timestamp and its position in a chain (`payment/batch`), plans it against a view of the book (`payment/plan`),
//! and posts the plan (`payment/post`).
//!
//! Loan commands and day-end are in `loan/apply`. Operations on an account's agreements are dispatched by
//! `agreement/apply.rs`.

use crate::Book;
use crate::account_opening::open::AccountOpeningBatch;
use crate::command::{Command, Reply};
use crate::context::{CommandContext, CrossShardFacts, PaymentStep};
use crate::payment::batch::{
    TransferBatch, TransferWithReceiptBatch, has_payment_steps, run, run_payment_steps,
};
use crate::payment::order::EventOrder;
use crate::payment_files::{BatchOperation, BatchReply, BatchStatus};
use crate::prefetch::Prefetch;
use crate::quantity::Timestamp;
use crate::status::CreateTransferStatus;

impl Book {
    /// Applies one log entry. `timestamp` is that of its last event. See [`Command`].
    ///
    /// # Panics
    /// Panics if the log violates its contract: the timestamp does not exceed the previous one, or there are
    /// more than [`EVENTS_MAX`](crate::EVENTS_MAX) events. Both are checked when commands enter the log.
    pub fn apply(&mut self, command: &Command<'_>, timestamp: Timestamp, prefetch: &Prefetch) -> Reply {
        self.apply_with_facts(command, timestamp, prefetch, &CrossShardFacts::default())
    }

    /// Like [`Book::apply`], for a book that is one shard of a cluster.
    ///
    /// # Panics
    /// Panics like [`Book::apply`].
    pub fn apply_with_facts(
        &mut self,
        command: &Command<'_>,
        timestamp: Timestamp,
        prefetch: &Prefetch,
        cross_shard: &CrossShardFacts,
    ) -> Reply {
        self.apply_with_order(command, timestamp, prefetch, cross_shard, None)
    }

    /// Like [`Book::apply_with_facts`], but `order` may postpone the events of `create_transfers`.
    ///
    /// # Panics
    /// Panics like [`Book::apply`].
    pub fn apply_with_order(
        &mut self,
        command: &Command<'_>,
        timestamp: Timestamp,
        prefetch: &Prefetch,
        cross_shard: &CrossShardFacts,
        order: Option<&mut dyn EventOrder>,
    ) -> Reply {
        let context = &CommandContext { prefetch, cross_shard };
        let now = self.begin_command(self.timestamp_count(command), timestamp);
        assert!(
            command.event_count() <= command.event_count_max(),
            "a command's event count is within the log's limit"
        );
        #[cfg(feature = "fault-injection")]
        if let Command::CreateTransfers(events) = command {
            crate::fault_injection::fail_transfers_if_injected(events);
        } else if let Command::Loans(body) = command {
            crate::fault_injection::fail_if_any_injected(&crate::loan::command::LoanCommand::transfer_ids(
                body,
            ));
        }
        self.expire_pending_transfers(now);
        // The passage of time has no caller to record.
        if !matches!(command, Command::Pulse | Command::Behave(_) | Command::Caller(_)) {
            self.record_caller();
        }
        let reply = match command {
            Command::CreateAccounts(events) => {
                Reply::Accounts(self.create_accounts(events, timestamp, context))
            }
            Command::CreateTransfers(events)
                if cross_shard.allows_steps && has_payment_steps(self, events) =>
            {
                Reply::Transfers(run_payment_steps(self, events, timestamp, context, order))
            }
            Command::CreateTransfers(events) => Reply::Transfers(
                self.apply_client_transfers::<TransferBatch>(events, timestamp, context, order),
            ),
            Command::CreateTransfersWithBalances(events) => Reply::Receipts(
                self.apply_client_transfers::<TransferWithReceiptBatch>(events, timestamp, context, None),
            ),
            Command::OpenAccounts(events) => {
                Reply::Openings(run::<AccountOpeningBatch>(self, events, timestamp, context))
            }
            Command::SetLimits(events) => Reply::Limits(self.set_limits(events, timestamp)),
            Command::EndChains(events) => {
                Reply::ChainEnds(self.resolve_pending_chains(events, timestamp, context))
            }
            Command::Loans(body) => Reply::Loans(self.apply_encoded_loan_command(body, timestamp, context)),
            Command::Agreements(body) => {
                Reply::Agreements(self.apply_encoded_agreement_command(body, timestamp, context))
            }
            Command::Batch(body) => Reply::Batch(self.apply_payment_file_command(body, timestamp)),
            Command::Behave(version) => {
                self.set_behaviour_version(**version);
                Reply::Done
            }
            Command::Caller(name) => {
                self.set_caller(name);
                Reply::Done
            }
            Command::Pulse => {
                self.reject_abandoned_payment_ids(cross_shard);
                Reply::Done
            }
            Command::Unreadable { .. } => Reply::Done,
        };
        self.end_command(timestamp);
        reply
    }

    /// Returns the number of timestamps that a command uses in this book. It exceeds
    /// [`Command::timestamp_count`] for transfers once the book has a takings loan, so a log owner must reserve
    /// this number.
    pub fn timestamp_count(&self, command: &Command<'_>) -> usize {
        command.timestamp_count_with(self.timestamps_per_transfer())
    }

    /// Starts a command that uses this many timestamps, ending at `last`. Returns the time before its first event.
    pub(crate) fn begin_command(&mut self, timestamp_count: usize, last: Timestamp) -> Timestamp {
        let count = u64::try_from(timestamp_count).expect("a command's timestamp count fits in 64 bits");
        let now =
            last.get().checked_sub(count).expect("a command's timestamp is at least its timestamp count");
        assert!(Timestamp::new(now) >= self.clock, "timestamps increase from command to command");
        self.ended_pendings.clear();
        self.current_day_end_task = None;
        Timestamp::new(now)
    }

    /// Advances the clock, and frees the records that the command unpacked.
    pub(crate) fn end_command(&mut self, last: Timestamp) {
        self.clock = last;
        self.free_temporary_record_copies();
    }

    /// Marks as permanently rejected the ids of cross-shard payments that the log owner has declared to fail on every attempt.
    fn reject_abandoned_payment_ids(&mut self, facts: &CrossShardFacts) {
        for (id, _) in facts.payment_steps.iter().filter(|(_, step)| **step == PaymentStep::GivenUp) {
            self.mark_leg_id_rejected(*id, CreateTransferStatus::IdAlreadyFailed);
        }
    }

    /// Applies a command to the payment file registry.
    fn apply_payment_file_command(&mut self, body: &[u8], timestamp: Timestamp) -> BatchReply {
        let command =
            BatchOperation::decode(body).expect("the log accepts only registry commands that decode");
        let version = self.behaviour();
        let reply = self.payment_files.apply_with_behaviour(version, &command, timestamp);
        if reply.outcome.status == BatchStatus::Created {
            self.record_file_command(&command, timestamp);
        }
        reply
    }

    /// Expires every pending transfer that has timed out at `now`.
    pub(crate) fn expire_pending_transfers(&mut self, now: Timestamp) {
        while let Some(pending) = self.pendings.first_expired(now) {
            self.post_expiry(&pending, now);
        }
    }
}
