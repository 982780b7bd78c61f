//! `fen batch statement`: an account's entries over a range of days, as `camt.053` or `camt.054`, from a
//! local ledger or a cluster.
//!
//! Payer-supplied texts come from the customer file.

use super::write_atomically;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure};
use crate::ids::parse_day;
use clap::{Args, ValueEnum};
use fen_ledger::{AccountId, Direction, StatementQuery};
use fen_payments::report::statement::{
    self, StatementContext, StatementError, StatementMessageType, StatementRequest,
};
use fen_payments::rules::PaymentFileRules;
use fen_payments::texts::RemittanceStore;
use fen_terms::Day;
use fen_workflows::files::{current_local_day_and_minute, utc_now};
use std::path::PathBuf;

/// Number of entries read per request.
const ENTRIES_PER_PAGE: u32 = 4_096;

/// Write an account statement (camt.053) or a debit and credit notification (camt.054).
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch statement 1001 --from 2026-03-01 --to 2026-03-31 --data ./books --out statement.xml
  fen batch statement 1001 --from 2026-03-02 --format camt.054 --endpoint 127.0.0.1:7001 --certificates fen-dev

For a business date that is still open, the statement has an interim balance (ITBD) instead of a closing balance (CLBD). End-to-end ids, names,
IBANs and remittance information come from the payment files.")]
pub(super) struct Arguments {
    /// The account: decimal, 0x hexadecimal or a UUID.
    account: String,
    /// From this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Day,
    /// Up to and including this business date [default: the same day].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    to: Option<Day>,
    /// The message type.
    #[arg(long, value_enum, default_value_t = CamtMessageKind::Statement)]
    format: CamtMessageKind,
    #[command(flatten)]
    books: LedgerArguments,
    /// The directory with payment files and their results [default: batches in the data directory; with --endpoint ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum, Debug)]
enum CamtMessageKind {
    /// Account statement, with balances.
    #[value(name = "camt.053")]
    Statement,
    /// Debit and credit notification, without balances.
    #[value(name = "camt.054")]
    Notification,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let account = fen_payments::values::parse_id(&arguments.account).ok_or_else(|| {
        Failure::usage(translate!("cli-batch-account-is-not-id", account = arguments.account))
    })?;
    let (from, to) = (arguments.from, arguments.to.unwrap_or(arguments.from));
    if to < from {
        return Err(Failure::usage(text!("cli-common-from-is-later-than-to")));
    }
    let kind = match arguments.format {
        CamtMessageKind::Statement => StatementMessageType::Statement,
        CamtMessageKind::Notification => StatementMessageType::Notification,
    };
    let request = StatementQuery {
        account_id: AccountId::new(account),
        period: statement::booking_period(from, to),
        direction: Direction::OldestFirst,
        after: None,
        limit: ENTRIES_PER_PAGE,
    };
    let bank = arguments.books.open_with_payment_files(arguments.files.clone())?;
    // Before its first business date, a ledger uses the UTC calendar date.
    let today = bank
        .payment_files()
        .business_date()?
        .unwrap_or(current_local_day_and_minute(&PaymentFileRules::default()).0);
    if from > today {
        return Err(Failure::rejected(translate!("cli-batch-from-has-not-come-bank-day-is", from, today)));
    }
    let mut context =
        StatementContext { today, payment_details: RemittanceStore::new(Some(&*bank.customers)) };
    let mut pages = |after: Option<&str>| Ok(bank.ledger.statement(request, after.map(str::to_owned))?);
    let request = StatementRequest { kind, period: (from, to), created_at: &utc_now() };
    write_atomically(arguments.out.as_deref(), |out| {
        statement::write_with_context(out, &request, &mut context, &mut pages).map_err(
            |error| match error {
                StatementError::NotFound => Failure::not_found(translate!(
                    "cli-common-account-does-not-exist",
                    account = arguments.account
                )),
                StatementError::Corrupt(reason) => Failure::rejected(reason),
                StatementError::Ledger(failure) => failure,
                StatementError::Write(error) => {
                    Failure::unreachable(translate!("cli-batch-statement-cannot-be-written", error))
                }
            },
        )?;
        Ok(context.payment_details.check_readable()?)
    })?;
    Ok(Exit::Success)
}
