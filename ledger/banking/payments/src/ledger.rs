//! The ledger interface that receives a file's items. It accepts full commands and responds to them in order.
//!
//! [`ConnectedLedger`] adapts the common connection interface to any bank's ledger. Tests and the simulator
//! have their own implementations.

use crate::outcome::ItemStatus;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_book::loan::order::LoanOperation;
use fen_book::loan::product::Product;
use fen_book::payment_files::{
    BatchEntry, BatchOperation, BatchReply, InstructionFilter, StandingInstructionListing,
};
use fen_book::{
    Account, AccountFlags, AccountId, AccountWithReservations, BusinessDate, EVENTS_MAX, Reply, Timestamp,
    TimestampedStatus, Transfer, TransferId,
};
use fen_connection::report_query;
use fen_json::loan_reply::LoanResponse;
use fen_ledger::{Body, LoanCommand, LoanNumber, LoanReply, ProductNumber};
use std::collections::HashSet;
use std::ops::Deref;

/// An error from a request to the ledger.
#[derive(Debug, thiserror::Error)]
pub enum LedgerError {
    /// The request is invalid or the caller is not authorised. A retry is rejected again.
    #[error("{}", .0.message)]
    Rejected(fen_connection::RejectedRequest),
    /// The request failed without being rejected.
    #[error("{0}")]
    Connection(Box<fen_connection::ConnectionError>),
    /// The response is of another kind than the request.
    #[error("the ledger's response does not match the request")]
    UnexpectedResponse,
}

impl From<fen_connection::ConnectionError> for LedgerError {
    fn from(error: fen_connection::ConnectionError) -> Self {
        if let fen_connection::ConnectionError::Rejected(reason) = error {
            Self::Rejected(reason)
        } else {
            Self::Connection(Box::new(error))
        }
    }
}

/// Events of one kind, no more than fit in one command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ItemEventBatch {
    /// Plain transfers.
    Transfers(Vec<Transfer>),
    /// Loan events.
    LoanEvents(Vec<LoanOperation>),
}

/// The results of [`ItemEventBatch`], in the same order.
pub type ItemOutcomes = Vec<TimestampedStatus<ItemStatus>>;

/// Limits on how many of a file's items are sent at a time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchLimits {
    /// Transfers per command.
    pub transfers_max: usize,
    /// Loan events per command.
    pub loan_events_max: usize,
    /// The maximum number of transfers that can be linked atomically. Zero if atomicity cannot be guaranteed.
    pub linked_transfers_max: usize,
    /// The maximum number of commands being prepared or in flight at once.
    pub commands_in_flight_max: usize,
}

/// The amounts collected on a loan, and its collection policy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanCollectionState {
    /// The amount that each event moved, if it was accepted.
    pub collected_amounts: Vec<Option<u128>>,
    /// Whether the loan's product requires a collection to take the full requested amount or nothing.
    pub requires_full_amount: bool,
}

/// The details of a loan that a repayment needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanSummary {
    /// The borrower's account.
    pub account: u128,
    /// The display name of the loan's state.
    pub state: String,
    /// The amount that settles the loan today.
    pub payoff: u128,
}

/// A handle that waits for the results of a command in flight.
pub type PendingOutcomes<'a> = Box<dyn FnOnce() -> Result<ItemOutcomes, LedgerError> + 'a>;

/// The ledger that executes payment items.
pub trait PaymentLedger {
    /// Returns the business date, or `None` before the first loan or day-end.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError>;

    /// Sends a command to the file registry.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn registry(&self, order: &BatchOperation) -> Result<BatchReply, LedgerError>;

    /// Returns the files in the registry, optionally only those with the given message id.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn batches(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError>;

    /// Returns standing instructions.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn standing_instructions(
        &self,
        filter: InstructionFilter,
    ) -> Result<StandingInstructionListing, LedgerError>;

    /// Returns the limits on how many items are sent at a time.
    fn batch_limits(&self) -> BatchLimits;

    /// Returns whether the ledger may have several shards, between which the events of a command keep no order.
    fn is_sharded(&self) -> bool {
        false
    }

    /// Returns the number of commands that the ledger has received from all callers, so that a file can yield
    /// to other payments. Constant if commands are sent sequentially, because other callers then get a turn
    /// between any two.
    fn command_count(&self) -> u64 {
        0
    }

    /// Opens accounts, leaving existing ones unchanged, then sends `work` without waiting for its results.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn send(&self, openings: Vec<Account>, work: ItemEventBatch) -> Result<PendingOutcomes<'_>, LedgerError>;

    /// Returns the timestamp of each given transfer or loan event, if it was executed.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn execution_timestamps(&self, ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError>;

    /// Looks up transfers by id. The first transfer of a loan event has the event's id. A ledger without this
    /// lookup finds none.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn transfers(&self, ids: &[u128]) -> Result<Vec<Option<Transfer>>, LedgerError> {
        Ok(vec![None; ids.len()])
    }

    /// Returns accounts with their available funds, or `None` if the ledger does not support this lookup.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn positions(&self, _ids: &[u128]) -> Result<Option<Vec<Option<AccountWithReservations>>>, LedgerError> {
        Ok(None)
    }

    /// Looks up loans by id.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn loans(&self, ids: &[u128]) -> Result<Vec<Option<LoanSummary>>, LedgerError> {
        Ok(vec![None; ids.len()])
    }

    /// Returns the current version of a product, or `None` if the ledger does not support this lookup.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn product(&self, _id: u128) -> Result<Option<Product>, LedgerError> {
        Ok(None)
    }

    /// Returns the amounts collected on a loan under the given event ids, and its collection policy.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn collected(&self, loan: u128, events: &[u128]) -> Result<LoanCollectionState, LedgerError>;

    /// Returns the funds currently available in `account`, or in the loan's account if `account` is zero.
    /// Returns `None` if the account has no limit or does not exist.
    ///
    /// # Errors
    /// Returns an error if the request to the ledger fails.
    fn available(&self, account: u128, loan: u128) -> Result<Option<u128>, LedgerError>;
}

/// Returns the given accounts that exist in the ledger.
///
/// # Errors
/// Returns an error if the request to the ledger fails.
pub fn known_accounts<B: PaymentLedger + ?Sized>(
    ledger: &B,
    ids: &[AccountId],
) -> Result<HashSet<AccountId>, LedgerError> {
    let ids: Vec<u128> = ids.iter().map(|id| id.get()).collect();
    let mut known = HashSet::new();
    for ids in ids.chunks(EVENTS_MAX) {
        let found = ledger.positions(ids)?;
        known.extend(found.into_iter().flatten().flatten().map(|position| position.account.id));
    }
    Ok(known)
}

/// A bank's ledger: either local in a directory, or a cluster that receives commands sequentially
/// (`ClusterConnection::with_sequential_commands`), so that commands execute in file order.
pub struct ConnectedLedger<B>(pub B);

impl<'b, B: Deref<Target = dyn fen_connection::Connection + 'b>> PaymentLedger for ConnectedLedger<B> {
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError> {
        Ok(self.0.day_end_status()?.business_date)
    }

    fn registry(&self, order: &BatchOperation) -> Result<BatchReply, LedgerError> {
        let Reply::Batch(reply) = self.0.execute(Body::Batch(order.encode()))? else {
            return Err(LedgerError::UnexpectedResponse);
        };
        Ok(reply)
    }

    fn batches(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError> {
        Ok(self.0.batches(message_id.map(str::to_owned))?)
    }

    fn standing_instructions(
        &self,
        filter: InstructionFilter,
    ) -> Result<StandingInstructionListing, LedgerError> {
        Ok(self.0.standing(filter)?)
    }

    fn batch_limits(&self) -> BatchLimits {
        match self.0.shard_count() {
            // Each command takes a few hundred microseconds.
            None => BatchLimits {
                transfers_max: 512,
                loan_events_max: 64,
                linked_transfers_max: EVENTS_MAX,
                commands_in_flight_max: 12,
            },
            Some(shards) => BatchLimits {
                // A quarter of the maximum command size per shard, so that other callers get a turn between
                // commands.
                transfers_max: (EVENTS_MAX / 4 * shards).min(EVENTS_MAX),
                // Each command waits for its replicas. Half the maximum size barely slows the file and halves
                // the wait of other callers.
                loan_events_max: LOAN_OPERATIONS_MAX / 2,
                // A chain cannot span shards.
                linked_transfers_max: 0,
                commands_in_flight_max: 3,
            },
        }
    }

    fn is_sharded(&self) -> bool {
        self.0.may_have_several_shards()
    }

    fn command_count(&self) -> u64 {
        self.0.received_command_count()
    }

    fn send(&self, openings: Vec<Account>, work: ItemEventBatch) -> Result<PendingOutcomes<'_>, LedgerError> {
        let opened: Result<Vec<_>, _> =
            openings.chunks(EVENTS_MAX).map(|part| self.0.submit(Body::Accounts(part.to_vec()))).collect();
        let opened = opened?;
        let pending = self.0.submit(match work {
            ItemEventBatch::Transfers(events) => Body::Transfers(events),
            ItemEventBatch::LoanEvents(orders) => Body::Loans(LoanCommand::Orders(orders).encode()),
        })?;
        Ok(Box::new(move || {
            for opened in opened {
                // Existing accounts are left unchanged. Any other failure shows up in the results of the
                // items.
                opened.wait()?;
            }
            let reply = pending.wait()?;
            if let Reply::Transfers(outcomes) = reply {
                return Ok(to_item_outcomes(outcomes, ItemStatus::Transfer));
            }
            let Reply::Loans(LoanReply::Orders(outcomes)) = reply else {
                return Err(LedgerError::UnexpectedResponse);
            };
            Ok(to_item_outcomes(outcomes, |status| ItemStatus::Loan(status.number())))
        }))
    }

    fn execution_timestamps(&self, ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError> {
        // The first transfer of a loan event has the event's id.
        Ok(transfer_timestamps(&self.transfers(ids)?))
    }

    fn transfers(&self, ids: &[u128]) -> Result<Vec<Option<Transfer>>, LedgerError> {
        Ok(self.0.transfers(ids.iter().copied().map(TransferId::new).collect())?)
    }

    fn positions(&self, ids: &[u128]) -> Result<Option<Vec<Option<AccountWithReservations>>>, LedgerError> {
        Ok(Some(self.0.positions(ids.iter().copied().map(AccountId::new).collect())?))
    }

    fn loans(&self, ids: &[u128]) -> Result<Vec<Option<LoanSummary>>, LedgerError> {
        let loan = |loan: LoanResponse| {
            let payoff = u128::try_from(loan.payoff.0).unwrap_or(0);
            Some(LoanSummary { account: loan.account_id.parse().ok()?, state: loan.state, payoff })
        };
        Ok(self
            .0
            .run_report(report_query::Loans(ids.iter().copied().map(LoanNumber).collect()))?
            .into_iter()
            .map(|found| loan(found?))
            .collect())
    }

    fn product(&self, id: u128) -> Result<Option<Product>, LedgerError> {
        Ok(self.0.products(vec![ProductNumber(id)])?.pop().flatten().and_then(|stored| stored.product))
    }

    fn collected(&self, loan: u128, events: &[u128]) -> Result<LoanCollectionState, LedgerError> {
        let response = self.0.moved(LoanNumber(loan), events.to_vec())?;
        Ok(LoanCollectionState {
            collected_amounts: response.amounts,
            requires_full_amount: response.collects_in_full,
        })
    }

    fn available(&self, account: u128, loan: u128) -> Result<Option<u128>, LedgerError> {
        let account = if account == 0 {
            let Some(loan_account) = self.0.moved(LoanNumber(loan), Vec::new())?.account else {
                return Ok(None);
            };
            loan_account
        } else {
            AccountId::new(account)
        };
        Ok(self.0.account_position(account)?.as_ref().and_then(available_funds))
    }
}

fn transfer_timestamps(found: &[Option<Transfer>]) -> Vec<Option<Timestamp>> {
    found.iter().map(|transfer| transfer.as_ref().map(|transfer| transfer.timestamp)).collect()
}

/// Converts outcomes to the form stored for a file's items.
fn to_item_outcomes<S>(
    outcomes: Vec<TimestampedStatus<S>>,
    status: impl Fn(S) -> ItemStatus,
) -> ItemOutcomes {
    let to_item_outcome = |outcome: TimestampedStatus<S>| TimestampedStatus {
        timestamp: outcome.timestamp,
        status: status(outcome.status),
    };
    outcomes.into_iter().map(to_item_outcome).collect()
}

/// Returns the account's available funds, or `None` if it has no limit.
fn available_funds(position: &AccountWithReservations) -> Option<u128> {
    let account = &position.account;
    if !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        return None;
    }
    let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
    let credits = account.credits_posted.get().saturating_add(position.limit.get());
    Some(credits.saturating_sub(debits))
}
