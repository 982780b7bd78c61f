//! What a file's items are sent to: books that take full commands and answer them in order.
//!
//! [`Connected`] are any bank's, by the one interface to them. Tests and the simulator have books of their own.

use crate::outcome::ItemStatus;
use fen_book::batches::{BatchEntry, BatchOrder, BatchReply, Instructions, Which};
use fen_book::loan::command::ORDERS_MAX;
use fen_book::loan::order::LoanOrder;
use fen_book::loan::product::Product;
use fen_book::{
    Account, AccountFlags, AccountId, BusinessDate, EVENTS_MAX, Outcome, Position, Reply, Timestamp, Transfer,
    TransferId,
};
use fen_connection::question;
use fen_json::loan_reply::LoanResponse;
use fen_json::product_reply::parse_product;
use fen_ledger::{Body, LoanCommand, LoanReply};
use std::collections::HashSet;
use std::fmt;
use std::ops::Deref;

/// Why books could not be asked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LedgerError {
    /// Who asks may not: asked again, it is refused again.
    Rejected(String),
    /// Anything else.
    Other(String),
}

impl fmt::Display for LedgerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Rejected(reason) | Self::Other(reason)) = self;
        f.write_str(reason)
    }
}

impl std::error::Error for LedgerError {}

impl From<fen_connection::ConnectionError> for LedgerError {
    fn from(error: fen_connection::ConnectionError) -> Self {
        if let fen_connection::ConnectionError::Rejected(reason) = error {
            Self::Rejected(reason)
        } else {
            Self::Other(error.to_string())
        }
    }
}

/// Events of one kind, at most as many as one command takes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ItemCommands {
    /// Plain transfers.
    Transfers(Vec<Transfer>),
    /// Loan events.
    Orders(Vec<LoanOrder>),
}

/// The answers to [`ItemCommands`], in its order.
pub type ItemOutcomes = Vec<Outcome<ItemStatus>>;

/// How much of a file goes in one command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchLimits {
    /// Transfers.
    pub transfers: usize,
    /// Loan events.
    pub orders: usize,
    /// Transfers that can be linked, all or none; nought where that can't be promised.
    pub chain: usize,
    /// Commands that are made or under way at once.
    pub in_flight: usize,
}

/// What was collected from a loan, and how it may be.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Collected {
    /// How much each event moved, if it was taken.
    pub amounts: Vec<Option<u128>>,
    /// Whether the loan's product lets a collection take all it asks for or nothing.
    pub is_in_full_only: bool,
}

/// A loan as far as a repayment asks for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanSummary {
    /// The borrower's account.
    pub account: u128,
    /// Its state, by the name that people read.
    pub state: String,
}

/// Answers that are on their way.
pub type PendingOutcomes<'a> = Box<dyn FnOnce() -> Result<ItemOutcomes, LedgerError> + 'a>;

/// Where items are carried out.
pub trait PaymentLedger {
    /// The bank's day; none before the first loan or day-end.
    ///
    /// # Errors
    /// Where the books can't be asked; so with all that follow.
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError>;

    /// Asks the registry.
    ///
    /// # Errors
    /// See above.
    fn registry(&self, order: &BatchOrder) -> Result<BatchReply, LedgerError>;

    /// The files of the registry, or those of them with this message id.
    ///
    /// # Errors
    /// See above.
    fn batches(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError>;

    /// Standing instructions.
    ///
    /// # Errors
    /// See above.
    fn standing_instructions(&self, filter: Which) -> Result<Instructions, LedgerError>;

    /// How much of a file goes in one command.
    fn batch_limits(&self) -> BatchLimits;

    /// How many commands the books have had from anybody, for a file to step back while others pay. Always the same where
    /// one goes after the other: between two, other callers have their turn.
    fn command_count(&self) -> u64 {
        0
    }

    /// Opens accounts (those that are there stay as they are), then sends work, and does not wait for its answers.
    ///
    /// # Errors
    /// See above.
    fn send(&self, openings: Vec<Account>, work: ItemCommands) -> Result<PendingOutcomes<'_>, LedgerError>;

    /// When each of some transfers and loan events was done, if it was.
    ///
    /// # Errors
    /// See above.
    fn executed_at(&self, ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError>;

    /// Transfers by their ids; a loan event's first one bears the event's. Books that can't tell have none.
    ///
    /// # Errors
    /// See above.
    fn transfers(&self, ids: &[u128]) -> Result<Vec<Option<Transfer>>, LedgerError> {
        Ok(vec![None; ids.len()])
    }

    /// Accounts with what they can pay; nothing at all from books that can't tell.
    ///
    /// # Errors
    /// See above.
    fn positions(&self, _ids: &[u128]) -> Result<Option<Vec<Option<Position>>>, LedgerError> {
        Ok(None)
    }

    /// The loans of some ids.
    ///
    /// # Errors
    /// See above.
    fn loans(&self, ids: &[u128]) -> Result<Vec<Option<LoanSummary>>, LedgerError> {
        Ok(vec![None; ids.len()])
    }

    /// A product in force; nothing from books that can't tell.
    ///
    /// # Errors
    /// See above.
    fn product(&self, _id: u128) -> Result<Option<Product>, LedgerError> {
        Ok(None)
    }

    /// What was collected from a loan under some event ids, and how it may be.
    ///
    /// # Errors
    /// See above.
    fn collected(&self, loan: u128, events: &[u128]) -> Result<Collected, LedgerError>;

    /// What an account, or if it is zero the loan's own, can pay at this moment; `None` where there is no limit or no
    /// account.
    ///
    /// # Errors
    /// See above.
    fn available(&self, account: u128, loan: u128) -> Result<Option<u128>, LedgerError>;
}

/// Which of some accounts the books have.
///
/// # Errors
/// In words, where they can't be asked.
pub fn known_accounts<B: PaymentLedger + ?Sized>(
    ledger: &B,
    ids: &[AccountId],
) -> Result<HashSet<AccountId>, String> {
    let ids: Vec<u128> = ids.iter().map(|id| id.get()).collect();
    let mut known = HashSet::new();
    for ids in ids.chunks(EVENTS_MAX) {
        let found = ledger.positions(ids).map_err(|error| error.to_string())?;
        known.extend(found.into_iter().flatten().flatten().map(|position| position.account.id));
    }
    Ok(known)
}

/// A bank's books: a ledger in a directory, or a cluster whose commands go one after the other (`Network::in_order`), so that
/// what a file says first is done first.
pub struct ConnectedLedger<B>(pub B);

impl<'b, B: Deref<Target = dyn fen_connection::Connection + 'b>> PaymentLedger for ConnectedLedger<B> {
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError> {
        Ok(self.0.day_end_status()?.business_date)
    }

    fn registry(&self, order: &BatchOrder) -> Result<BatchReply, LedgerError> {
        let Reply::Batch(reply) = self.0.execute(Body::Batch(order.encode()))? else { return Err(unexpected_response()) };
        Ok(reply)
    }

    fn batches(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError> {
        Ok(self.0.batches(message_id.map(str::to_owned))?)
    }

    fn standing_instructions(&self, filter: Which) -> Result<Instructions, LedgerError> {
        Ok(self.0.standing(filter)?)
    }

    fn batch_limits(&self) -> BatchLimits {
        match self.0.shards() {
            // Some hundred microseconds' work each.
            None => BatchLimits { transfers: 512, orders: 64, chain: EVENTS_MAX, in_flight: 12 },
            Some(shards) => BatchLimits {
                // A quarter of what a command may hold, for each shard, so that others get a turn between two.
                transfers: (EVENTS_MAX / 4 * shards).min(EVENTS_MAX),
                // Each waits for its replicas. Half of what one may hold costs the file little, and others half of their wait.
                orders: ORDERS_MAX / 2,
                // A chain does not reach over shards.
                chain: 0,
                in_flight: 3,
            },
        }
    }

    fn command_count(&self) -> u64 {
        self.0.commands()
    }

    fn send(&self, openings: Vec<Account>, work: ItemCommands) -> Result<PendingOutcomes<'_>, LedgerError> {
        let opened: Result<Vec<_>, _> =
            openings.chunks(EVENTS_MAX).map(|part| self.0.submit(Body::Accounts(part.to_vec()))).collect();
        let opened = opened?;
        let pending = self.0.submit(match work {
            ItemCommands::Transfers(events) => Body::Transfers(events),
            ItemCommands::Orders(orders) => Body::Loans(LoanCommand::Orders(orders).encode()),
        })?;
        Ok(Box::new(move || {
            for opened in opened {
                // Accounts that are there stay as they are; whatever else is wrong, the items themselves will hear.
                opened.wait()?;
            }
            let reply = pending.wait()?;
            if let Reply::Transfers(outcomes) = reply {
                return Ok(to_item_outcomes(outcomes, ItemStatus::Transfer));
            }
            let Reply::Loans(LoanReply::Orders(outcomes)) = reply else { return Err(unexpected_response()) };
            Ok(to_item_outcomes(outcomes, |status| ItemStatus::Loan(status.number())))
        }))
    }

    fn executed_at(&self, ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError> {
        // A loan event's first transfer bears its id.
        Ok(timestamps(&self.transfers(ids)?))
    }

    fn transfers(&self, ids: &[u128]) -> Result<Vec<Option<Transfer>>, LedgerError> {
        Ok(self.0.transfers(ids.iter().copied().map(TransferId::new).collect())?)
    }

    fn positions(&self, ids: &[u128]) -> Result<Option<Vec<Option<Position>>>, LedgerError> {
        Ok(Some(self.0.positions(ids.iter().copied().map(AccountId::new).collect())?))
    }

    fn loans(&self, ids: &[u128]) -> Result<Vec<Option<LoanSummary>>, LedgerError> {
        let loan =
            |loan: LoanResponse| Some(LoanSummary { account: loan.account_id.parse().ok()?, state: loan.state });
        Ok(self.0.run_report(question::Loans(ids.to_vec()))?.into_iter().map(|found| loan(found?)).collect())
    }

    fn product(&self, id: u128) -> Result<Option<Product>, LedgerError> {
        let line = serde_json::json!({"op": "lookup_products", "ids": [id.to_string()]}).to_string();
        let response: Option<serde_json::Value> = serde_json::from_str(&self.0.execute_line(&line)?).ok();
        // A node of an earlier release does not know the question.
        Ok(response.and_then(|response| parse_product(response.get("results")?.get(0)?)))
    }

    fn collected(&self, loan: u128, events: &[u128]) -> Result<Collected, LedgerError> {
        let response = self.0.moved(loan, events.to_vec())?;
        Ok(Collected { amounts: response.amounts, is_in_full_only: response.collects_in_full })
    }

    fn available(&self, account: u128, loan: u128) -> Result<Option<u128>, LedgerError> {
        let account = if account == 0 {
            let Some(loan_account) = self.0.moved(loan, Vec::new())?.account else { return Ok(None) };
            loan_account
        } else {
            AccountId::new(account)
        };
        Ok(self.0.position(account)?.as_ref().and_then(spendable))
    }
}

fn unexpected_response() -> LedgerError {
    LedgerError::Other("the books answered something else than they were asked".to_owned())
}

fn timestamps(found: &[Option<Transfer>]) -> Vec<Option<Timestamp>> {
    found.iter().map(|transfer| transfer.as_ref().map(|transfer| transfer.timestamp)).collect()
}

/// Outcomes as a file's items keep them.
fn to_item_outcomes<S>(outcomes: Vec<Outcome<S>>, status: impl Fn(S) -> ItemStatus) -> ItemOutcomes {
    let to_item_outcomes = |outcome: Outcome<S>| Outcome { timestamp: outcome.timestamp, status: status(outcome.status) };
    outcomes.into_iter().map(to_item_outcomes).collect()
}

/// What an account can pay; `None` where nothing holds it back.
fn spendable(position: &Position) -> Option<u128> {
    let account = &position.account;
    if !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        return None;
    }
    let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
    let credits = account.credits_posted.get().saturating_add(position.limit.get());
    Some(credits.saturating_sub(debits))
}
