//! Applies the log's commands to the book: this is where each command finds the code that carries it out.
//!
//! Follow one transfer: [`Book::apply`] ends what has lapsed, gives the event its stamp and its place in a chain
//! (`command_batch`), plans it against a view of the book (`plan`), and posts the plan (`post`).
//!
//! Loan commands and day-end are in `loans`; what is agreed on accounts is shared out by `agreements`.

mod agreements;
mod chain_ends;
mod customers;
mod decisions;
mod deposits;
mod limits;
mod loans;
mod purposes;
mod receivables;
mod set_aside;

use crate::book::Book;
use crate::command::{Command, Reply};
use crate::command_batch::{AccountBatch, OpeningBatch, ReceiptBatch, TransferBatch, run};
use crate::payment_files::{BatchOrder, BatchReply, BatchStatus};
use crate::prefetch::Prefetch;
use crate::purpose::PaymentStep;
use crate::quantity::Stamp;
use crate::status::CreateTransferStatus;

impl Book {
    /// Applies one entry of the log. `stamp` is that of its last event; see [`Command`].
    ///
    /// # Panics
    /// When the log breaks its promises: a stamp not above the last one's, or more events than
    /// [`EVENTS_MAX`](crate::EVENTS_MAX). Both are checked where commands enter the log.
    pub fn apply(&mut self, command: &Command<'_>, stamp: Stamp, prefetch: &Prefetch) -> Reply {
        let stamps = u64::try_from(command.stamp_count()).expect("a command's stamps are counted in 64 bits");
        let now = Stamp::new(stamp.get().checked_sub(stamps).expect("a stamp leaves room for its events"));
        assert!(now >= self.clock, "stamps rise from command to command");
        assert!(command.event_count() <= command.event_count_max(), "a command's events fit the log");
        self.ended_now.clear();
        self.day_end_item = None;
        #[cfg(feature = "planted")]
        crate::planted::fail_if_planted(command);
        self.expire(now);
        // Nobody asks for time to pass.
        if !matches!(command, Command::Pulse | Command::Behave(_) | Command::Caller(_)) {
            self.tell_caller();
        }
        let reply = match command {
            Command::CreateAccounts(events) => {
                Reply::Accounts(run::<AccountBatch>(self, events, stamp, prefetch))
            }
            Command::CreateTransfers(events) => {
                Reply::Transfers(run::<TransferBatch>(self, events, stamp, prefetch))
            }
            Command::CreateTransfersWithBalances(events) => {
                Reply::Receipts(run::<ReceiptBatch>(self, events, stamp, prefetch))
            }
            Command::OpenAccounts(events) => {
                Reply::Openings(run::<OpeningBatch>(self, events, stamp, prefetch))
            }
            Command::SetLimits(events) => Reply::Limits(self.set_limits(events, stamp)),
            Command::EndChains(events) => Reply::ChainEnds(self.end_chains(events, stamp, prefetch)),
            Command::Loans(body) => Reply::Loans(self.apply_loans(body, stamp, prefetch)),
            Command::Agreements(body) => Reply::Agreements(self.apply_agreements(body, stamp, prefetch)),
            Command::Batch(body) => Reply::Batch(self.take_batch(body, stamp)),
            Command::Behave(version) => {
                self.behave(**version);
                Reply::Done
            }
            Command::Caller(name) => {
                self.asked_by(name);
                Reply::Done
            }
            Command::Pulse => {
                self.give_up_steps();
                Reply::Done
            }
            Command::Unreadable { .. } => Reply::Done,
        };
        self.clock = stamp;
        self.payees_elsewhere.clear();
        self.payment_steps.clear();
        self.is_between_shards = false;
        reply
    }

    /// Marks the ids of payments from other shards that fail each time.
    fn give_up_steps(&mut self) {
        let steps = core::mem::take(&mut self.payment_steps).into_iter();
        for (id, _) in steps.filter(|(_, step)| *step == PaymentStep::GivenUp) {
            self.burn_leg(id, CreateTransferStatus::IdAlreadyFailed);
        }
    }

    /// Takes an order to the registry.
    fn take_batch(&mut self, body: &[u8], stamp: Stamp) -> BatchReply {
        let order = BatchOrder::decode(body).expect("the log takes orders to the registry that decode");
        let version = self.behaviour();
        let reply = self.batches.take_under(version, &order, stamp);
        if reply.outcome.status == BatchStatus::Created {
            self.tell_file(&order, stamp);
        }
        reply
    }

    /// Ends every pending transfer that has lapsed at `now`.
    fn expire(&mut self, now: Stamp) {
        while let Some(pending) = self.pendings.first_lapsed(now) {
            self.post_expiry(&pending, now);
        }
    }
}
