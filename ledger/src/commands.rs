//! Typed wrappers around [`Ledger::submit`], each with its own reply type. An [`Actor`] has the same methods,
//! and an [`AsyncLedger`] has async versions.

use crate::amounts::require_post_amounts;
use crate::{Actor, AsyncLedger, Body, Ledger, LedgerResult};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::payment_files::{BatchOperation, BatchReply};
use fen_book::{
    Account, AccountOpening, ChainEnd, ChainOutcome, CreateAccountStatus, CreateTransferStatus, LimitChange,
    OpeningStatus, Reply, SetLimitStatus, Timestamp, TimestampedStatus, Transfer,
    TransferOutcomeWithBalances,
};

const REPLY_MISMATCH_MESSAGE: &str = "the reply type matches the command";

/// A command for the log, or an immediate reply for a product that the log cannot encode.
type PreparedCommand = Result<Body, Reply>;

#[expect(clippy::unnecessary_wraps, reason = "all rows of the table below have the same signature")]
fn prepare_command_as_is(body: Body, _now: impl Fn() -> Timestamp) -> PreparedCommand {
    Ok(body)
}

fn prepare_loan_command(command: &LoanCommand, now: impl Fn() -> Timestamp) -> PreparedCommand {
    match command.unencodable_product_status() {
        Some(status) => Err(Reply::Loans(LoanReply::Product(TimestampedStatus { timestamp: now(), status }))),
        None => Ok(Body::Loans(command.encode())),
    }
}

fn prepare_agreement_command(command: &AgreementCommand, now: impl Fn() -> Timestamp) -> PreparedCommand {
    match command.encoding_rejection() {
        Some(status) => Err(Reply::Agreements(vec![TimestampedStatus { timestamp: now(), status }])),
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
                    Ok(body) => self.execute(body).await?,
                    Err(reply) => reply,
                };
                let Reply::$kind(payload) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
                Ok(payload)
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
                let Reply::$kind(payload) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
                Ok(payload)
            }
        )* }
    };
}

commands! {
    /// Creates accounts with the given ids and flags. Returns one outcome per event, in order. For a customer's account,
    /// use [`Ledger::create_customer`] or [`Ledger::add_account`].
    ///
    /// # Errors
    /// A rejected event is reported as an outcome. A [`LedgerError`](crate::LedgerError) means that the command as a
    /// whole produced no outcomes.
    create_accounts(events: &[Account], now) -> Accounts(Vec<TimestampedStatus<CreateAccountStatus>>) {
        prepare_command_as_is(Body::Accounts(events.to_vec()), now)
    }

    /// Posts transfers. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`]. A post of a reservation needs an amount, such as `Amount::MAX` for all of it. To
    /// post exactly zero, pass [`Body::Transfers`] to [`Ledger::submit`].
    create_transfers(events: &[Transfer], now) -> Transfers(Vec<TimestampedStatus<CreateTransferStatus>>) {
        { require_post_amounts(events)?; prepare_command_as_is(Body::Transfers(events.to_vec()), now) }
    }

    /// Like [`Ledger::create_transfers`], but also returns the balances of both accounts immediately after
    /// each transfer.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    create_transfers_with_balances(events: &[Transfer], now) -> Receipts(Vec<TransferOutcomeWithBalances>) {
        { require_post_amounts(events)?; prepare_command_as_is(Body::TransfersWithBalances(events.to_vec()), now) }
    }

    /// Opens accounts with limits and opening balances.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    open_accounts(events: &[AccountOpening], now) -> Openings(Vec<TimestampedStatus<OpeningStatus>>) {
        prepare_command_as_is(Body::Openings(events.to_vec()), now)
    }

    /// Changes the limits of accounts.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    set_limits(events: &[LimitChange], now) -> Limits(Vec<TimestampedStatus<SetLimitStatus>>) {
        prepare_command_as_is(Body::Limits(events.to_vec()), now)
    }

    /// Posts or voids entire chains of pending transfers.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    end_chains(events: &[ChainEnd], now) -> ChainEnds(Vec<ChainOutcome>) {
        prepare_command_as_is(Body::ChainEnds(events.to_vec()), now)
    }

    /// Activates a loan product, applies loan operations, or runs one chunk of day-end. See
    /// [`lending`](crate::lending).
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    loans(command: &LoanCommand, now) -> Loans(LoanReply) { prepare_loan_command(command, now) }

    /// Activates a deposit product, or applies operations on deposits, rules, holds, receivables and
    /// customers. See the [`agreements`](crate::agreements) module. Returns one outcome for the product, or one per
    /// operation.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    agreements(command: &AgreementCommand, now) -> Agreements(Vec<TimestampedStatus<AgreementStatus>>) {
        prepare_agreement_command(command, now)
    }

    /// Sends a command to the payment file registry.
    ///
    /// # Errors
    /// See [`Ledger::create_accounts`].
    batch(command: &BatchOperation, now) -> Batch(BatchReply) { prepare_command_as_is(Body::Batch(command.encode()), now) }
}
