//! The ledger's commands, each answered in its own kind: what [`Ledger::submit`] carries, typed. An [`Actor`] has the same, and an
//! [`AsyncLedger`] has them to be awaited.

use crate::{Actor, LedgerResult, AsyncLedger, Body, Ledger};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::batches::{BatchOrder, BatchReply};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::{
    Account, AccountOpening, ChainEnd, ChainOutcome, CreateAccountStatus, CreateTransferStatus, LimitChange,
    OpeningStatus, Outcome, Receipt, Reply, SetLimitStatus, Timestamp, Transfer,
};

const WRONG_REPLY: &str = "a command is answered in its own kind";

/// What goes into the log, or at once the answer to a product that no log can carry.
type Prepared = Result<Body, Reply>;

#[expect(clippy::unnecessary_wraps, reason = "all rows of the table below have one form")]
fn plain(body: Body, _now: impl Fn() -> Timestamp) -> Prepared {
    Ok(body)
}

fn loans(command: &LoanCommand, now: impl Fn() -> Timestamp) -> Prepared {
    match command.refusal() {
        Some(status) => Err(Reply::Loans(LoanReply::Product(Outcome { timestamp: now(), status }))),
        None => Ok(Body::Loans(command.encode())),
    }
}

fn agreements(command: &AgreementCommand, now: impl Fn() -> Timestamp) -> Prepared {
    match command.refusal() {
        Some(status) => Err(Reply::Agreements(vec![Outcome { timestamp: now(), status }])),
        None => Ok(Body::Agreements(command.encode())),
    }
}

macro_rules! commands {
    ($(
        $(#[$words:meta])*
        $name:ident($given:ident: $events:ty, $now:ident) -> $kind:ident($reply:ty) { $prepared:expr }
    )*) => {
        commands! { @blocking Ledger, $($(#[$words])* $name($given: $events, $now) -> $kind($reply) { $prepared })* }
        commands! { @blocking Actor<'_>, $($(#[$words])* $name($given: $events, $now) -> $kind($reply) { $prepared })* }

        impl AsyncLedger { $(
            $(#[$words])*
            pub async fn $name(&self, $given: $events) -> LedgerResult<$reply> {
                let $now = || self.ledger().clock();
                let reply = match $prepared {
                    Ok(body) => self.carry_out(body).await?,
                    Err(reply) => reply,
                };
                let Reply::$kind(told) = reply else { unreachable!("{WRONG_REPLY}") };
                Ok(told)
            }
        )* }
    };
    (@blocking $owner:ty, $(
        $(#[$words:meta])*
        $name:ident($given:ident: $events:ty, $now:ident) -> $kind:ident($reply:ty) { $prepared:expr }
    )*) => {
        impl $owner { $(
            $(#[$words])*
            pub fn $name(&self, $given: $events) -> LedgerResult<$reply> {
                let $now = || self.clock();
                let reply = match $prepared {
                    Ok(body) => self.submit(body)?.wait()?,
                    Err(reply) => reply,
                };
                let Reply::$kind(told) = reply else { unreachable!("{WRONG_REPLY}") };
                Ok(told)
            }
        )* }
    };
}

commands! {
    /// Opens accounts; one outcome for each event, in order.
    ///
    /// # Errors
    /// A refused event is an outcome. [`Fault`](crate::Fault)s are for what could not be decided.
    create_accounts(events: &[Account], now) -> Accounts(Vec<Outcome<CreateAccountStatus>>) {
        plain(Body::Accounts(events.to_vec()), now)
    }

    /// Posts transfers; one outcome for each event, in order.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    create_transfers(events: &[Transfer], now) -> Transfers(Vec<Outcome<CreateTransferStatus>>) {
        plain(Body::Transfers(events.to_vec()), now)
    }

    /// As [`Ledger::create_transfers`], with the balances of both accounts right after each.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    create_transfers_with_balances(events: &[Transfer], now) -> Receipts(Vec<Receipt>) {
        plain(Body::TransfersWithBalances(events.to_vec()), now)
    }

    /// Opens accounts with limits and opening balances.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    open_accounts(events: &[AccountOpening], now) -> Openings(Vec<Outcome<OpeningStatus>>) {
        plain(Body::Openings(events.to_vec()), now)
    }

    /// Changes accounts' limits.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    set_limits(events: &[LimitChange], now) -> Limits(Vec<Outcome<SetLimitStatus>>) {
        plain(Body::Limits(events.to_vec()), now)
    }

    /// Posts or voids whole chains of pending transfers.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    end_chains(events: &[ChainEnd], now) -> ChainEnds(Vec<ChainOutcome>) {
        plain(Body::ChainEnds(events.to_vec()), now)
    }

    /// Puts a loan product in force, takes loan orders, or goes a chunk of the way to the end of a day; see
    /// [`lending`](crate::lending).
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    loans(command: &LoanCommand, now) -> Loans(LoanReply) { loans(command, now) }

    /// Puts a deposit product in force, or takes orders about deposits, rules, holds, receivables and customers; see
    /// [`agreements`](crate::agreements). One outcome for the product, or for each order.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    agreements(command: &AgreementCommand, now) -> Agreements(Vec<Outcome<AgreementStatus>>) {
        agreements(command, now)
    }

    /// Asks the registry of payment files.
    ///
    /// # Errors
    /// As [`Ledger::create_accounts`].
    batch(command: &BatchOrder, now) -> Batch(BatchReply) { plain(Body::Batch(command.encode()), now) }
}
