//! `fen pay`, `reserve`, `post`, `void` and `reverse`: manual payments between accounts.
//!
//! Tested by `ops/fen/tests/teller.rs`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure};
use crate::ids::{parse_id_or_iban, parse_typed_id};
use crate::order::{
    accept, accept_with_id, format_money, new_id_for, next_step, parse_amount, print_outcome,
    require_account_ledger, require_response, require_success, reverse_hint,
};
use crate::print;
use clap::Args;
use fen_book::{LoanNumber, Transfer, TransferFlags};
use fen_connection::Connection;
use fen_workflows::order::{self, CommandError};
use fen_workflows::payment;

/// Pay an amount from one account to another.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen pay 1001 1002 250.00 --data ./books
  fen pay 1001 1002 250.00 --id 0198b1f0-7a4e-7000-8000-000000000005 --endpoint 127.0.0.1:7001 --certificates fen-dev

With --id the command is safe to repeat. Exit codes: 0 paid, 1 rejected.")]
pub(crate) struct PayArguments {
    #[command(flatten)]
    payment: PaymentArguments,
}

/// Reserve an amount for a payment that `fen post` makes or `fen void` cancels later.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen reserve 1001 1002 250.00 --data ./books
  fen reserve 1001 1002 250.00 --hours 48 --data ./books

Exit codes: 0 reserved, 1 rejected.")]
pub(crate) struct ReserveArguments {
    #[command(flatten)]
    payment: PaymentArguments,
    /// Release the reservation after this many hours [default: never].
    #[arg(long, value_name = "HOURS", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    hours: Option<u32>,
}

/// A payment or a reservation.
#[derive(Args, Debug)]
struct PaymentArguments {
    /// The account that pays.
    #[arg(value_name = "FROM", value_parser = parse_id_or_iban)]
    from: u128,
    /// The account that is paid.
    #[arg(value_name = "TO", value_parser = parse_id_or_iban)]
    to: u128,
    /// The amount, such as 250.00.
    #[arg(value_name = "AMOUNT")]
    amount: String,
    /// An id for this payment, which makes it safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    /// The bank's own code for this kind of payment.
    #[arg(long, value_name = "CODE", default_value_t = payment::DEFAULT_PAYMENT_CODE, value_parser = clap::value_parser!(u16).range(1..))]
    code: u16,
    /// A reference number, such as that of an invoice.
    #[arg(long, value_name = "REFERENCE", value_parser = parse_id_or_iban)]
    reference: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Make a reserved payment, in full or in part; the rest is released.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen post 0198b1f0-7a4e-7000-8000-000000000005 --data ./books
  fen post 0198b1f0-7a4e-7000-8000-000000000005 120.00 --data ./books

Exit codes: 0 paid, 1 rejected.")]
pub(crate) struct PostReservationArguments {
    /// The reservation's id.
    #[arg(value_name = "RESERVATION", value_parser = parse_id_or_iban)]
    reservation: u128,
    /// The amount, such as 120.00 [default: all that was reserved].
    #[arg(value_name = "AMOUNT")]
    amount: Option<String>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Cancel a reservation, which releases its amount.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen void 0198b1f0-7a4e-7000-8000-000000000005 --data ./books

Exit codes: 0 released, 1 rejected.")]
pub(crate) struct VoidReservationArguments {
    /// The reservation's id.
    #[arg(value_name = "RESERVATION", value_parser = parse_id_or_iban)]
    reservation: u128,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Reverse a payment, or a loan event such as a repayment, disbursement or charge.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen reverse 0198b1f0-7a4e-7000-8000-000000000005 --data ./books

A payment is reversed by a second payment; statements show both. A loan event is reversed as of its own date, as if it had never happened. Safe to
repeat. Exit codes: 0 reversed, 1 rejected.")]
pub(crate) struct ReverseArguments {
    /// The id of the payment or loan event.
    #[arg(value_name = "ID", value_parser = parse_id_or_iban)]
    id: u128,
    /// The payer's account, if payments on several shards have this id.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban, conflicts_with = "loan")]
    account: Option<u128>,
    /// The loan, if loan events on several shards have this id.
    #[arg(long, value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: Option<LoanNumber>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs `fen pay`.
pub(crate) fn run_pay(arguments: &PayArguments, json: bool) -> Result<Exit, Failure> {
    let PaymentArguments { from, to, books, .. } = &arguments.payment;
    let connection = books.open()?;
    let (id, formatted_amount, outcome) = submit_payment_transfer(
        connection.as_ref(),
        &arguments.payment,
        |payment| Ok(payment.to_transfer()),
    )?;
    let message = translate!(
        "cli-transfer-paid-from-to-payment",
        formatted_amount,
        id = print::format_id(*from),
        to = print::format_id(*to),
        payment = print::format_id(id),
        next_step = reverse_hint(id, books)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}

/// Runs `fen reserve`.
pub(crate) fn run_reserve(arguments: &ReserveArguments, json: bool) -> Result<Exit, Failure> {
    let PaymentArguments { from, to, books, .. } = &arguments.payment;
    let connection = books.open()?;
    let timeout = u64::from(arguments.hours.unwrap_or(0)) * 3_600;
    let (id, formatted_amount, outcome) =
        submit_payment_transfer(connection.as_ref(), &arguments.payment, |payment| {
            payment.to_pending_transfer(timeout)
        })?;
    let name = print::format_id(id);
    let message = translate!(
        "cli-transfer-reserved-of-for",
        formatted_amount,
        id = print::format_id(*from),
        to = print::format_id(*to),
        reservation = name,
        next_step = next_step(text!("cli-transfer-to-pay-it"), &format!("post {name}"), books),
        books = next_step(text!("cli-transfer-to-release-it"), &format!("void {name}"), books)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}

/// Submits the transfer built from a payment. Returns the payment's id, its formatted amount and the outcome.
fn submit_payment_transfer(
    connection: &dyn Connection,
    payment: &PaymentArguments,
    build_transfer: impl Fn(&payment::PaymentOrder) -> Result<Transfer, CommandError>,
) -> Result<(u128, String, crate::order::CommandOutcome), Failure> {
    let ledger = require_account_ledger(connection, payment.from)?;
    require_account_ledger(connection, payment.to)?;
    let minor = parse_amount(&payment.amount, ledger)?;
    if minor == 0 {
        return Err(Failure::usage(text!("cli-transfer-amount-is-zero"))
            .with_help(text!("cli-transfer-specify-amount-greater-than-zero")));
    }
    let id = payment.id.unwrap_or_else(|| new_id_for(&[payment.from, payment.to]));
    let payment_order = payment::PaymentOrder {
        id,
        debit_account_id: payment.from,
        credit_account_id: payment.to,
        amount: minor,
        ledger,
        code: payment.code,
        reference: payment.reference.unwrap_or(0),
    };
    let sent = order::post_transfers(connection, &[build_transfer(&payment_order)?]);
    let outcome = accept_with_id(sent, id)?;
    Ok((id, format_money(ledger, minor), outcome))
}

/// Looks up a reservation by id.
fn require_reservation(connection: &dyn Connection, id: u128) -> Result<Transfer, Failure> {
    payment::find_reservation(connection, id)?.ok_or_else(|| {
        Failure::not_found(translate!(
            "cli-transfer-there-is-no-reservation",
            reservation = print::format_id(id)
        ))
        .with_help(text!("cli-transfer-fen-search-transfers-flag-pending-lists-reservations"))
    })
}

/// The status returned for reversing an event that belongs to no loan, because the reversal then has no loan
/// id.
const UNKNOWN_LOAN_EVENT_STATUS: &str = "id_must_not_be_zero";

/// Runs `fen post`.
pub(crate) fn run_post_reservation(
    arguments: &PostReservationArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let reserved = require_reservation(connection.as_ref(), arguments.reservation)?;
    let ledger = reserved.ledger.get();
    let minor = match &arguments.amount {
        Some(text) => parse_amount(text, ledger)?,
        None => reserved.amount.get(),
    };
    if minor == 0 {
        return Err(Failure::usage(text!("cli-transfer-amount-is-zero"))
            .with_help(text!("cli-transfer-fen-void-releases-reservation")));
    }
    let (id, posting) = payment::build_post_transfer(arguments.reservation, minor);
    let outcome = accept(order::post_transfers(connection.as_ref(), &[posting]))?;
    let remainder = reserved.amount.get().saturating_sub(minor);
    let released = if remainder == 0 {
        String::new()
    } else {
        translate!("cli-transfer-released-remainder", remainder = format_money(ledger, remainder))
    };
    let message = translate!(
        "cli-transfer-paid-from-to",
        amount = format_money(ledger, minor),
        debit_account_id = print::format_id(reserved.debit_account_id.get()),
        credit_account_id = print::format_id(reserved.credit_account_id.get()),
        released,
        payment = print::format_id(id),
        next_step = reverse_hint(id, &arguments.books)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}

/// Runs `fen void`.
pub(crate) fn run_void_reservation(
    arguments: &VoidReservationArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let reserved = require_reservation(connection.as_ref(), arguments.reservation)?;
    let (id, release) = payment::build_void_transfer(arguments.reservation);
    let outcome = accept(order::post_transfers(connection.as_ref(), &[release]))?;
    let formatted_amount = format_money(reserved.ledger.get(), reserved.amount.get());
    let from = print::format_id(reserved.debit_account_id.get());
    print_outcome(
        &outcome,
        &[("id", id)],
        &translate!("cli-transfer-released-formatted-amount-of-from", formatted_amount, from),
        json,
    )
}

/// Runs `fen reverse`.
pub(crate) fn run_reverse(arguments: &ReverseArguments, json: bool) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let find = |id: u128, payer: Option<u128>| -> Result<_, Failure> {
        let (found, warnings) =
            fen_workflows::reversal::find_transfer_to_reverse(connection.as_ref(), id, payer)?;
        let name = print::format_id(id);
        for warning in warnings {
            eprintln!("fen: {}", translate!("cli-transfer-search-incomplete", name, warning));
        }
        Ok(found)
    };
    let found = if arguments.loan.is_some() { None } else { find(arguments.id, arguments.account)? };
    let name = print::format_id(arguments.id);
    let Some(mut paid) =
        found.filter(|transfer| fen_ledger::loan_postings::loan_statement_entry(transfer).is_none())
    else {
        if let Some(account) = arguments.account {
            let account = print::format_id(account);
            return Err(Failure::not_found(translate!(
                "cli-transfer-no-payment-from-account",
                name,
                account
            )));
        }
        let (id, mut reversal) = payment::build_loan_event_reversal(arguments.id);
        reversal.loan_id = arguments.loan.unwrap_or(LoanNumber::ZERO);
        let outcome = require_response(order::execute_loan_command(connection.as_ref(), reversal), None)?;
        if outcome.status == UNKNOWN_LOAN_EVENT_STATUS {
            return Err(Failure::not_found(translate!(
                "cli-transfer-there-is-no-payment-or-loan-event",
                event = name
            ))
            .with_help(text!("cli-transfer-fen-statement-account-and-fen-statement-loan")));
        }
        return print_outcome(
            &require_success(outcome)?,
            &[("id", id)],
            &translate!("cli-transfer-reversed-as-of-its-original-date", name),
            json,
        );
    };
    if paid.flags.contains(TransferFlags::PENDING) && fen_book::mark::Mark::of(&paid).is_none() {
        let (post, _) = payment::build_post_transfer(arguments.id, 0);
        paid = find(post, Some(paid.debit_account_id.get()))?.ok_or_else(|| {
            Failure::rejected(translate!("cli-transfer-is-reservation", name)).with_help(translate!(
                "cli-transfer-release-it-fen-void-if-it-has",
                name,
                books = arguments.books.to_shell_arguments()
            ))
        })?;
    }
    let (id, outcome) = require_response(payment::reverse_whole_operation(connection.as_ref(), &paid), None)?;
    let outcome = require_success(outcome)?;
    if fen_book::voucher::is_voucher(&paid) {
        let message = translate!("cli-voucher-reversed", id = print::format_id(paid.user_data_128));
        return print_outcome(&outcome, &[("id", id)], &message, json);
    }
    let formatted_amount = format_money(paid.ledger.get(), paid.amount.get());
    let message = translate!(
        "cli-transfer-paid-back-from",
        formatted_amount,
        credit_account_id = print::format_id(paid.credit_account_id.get()),
        debit_account_id = print::format_id(paid.debit_account_id.get()),
        payment = print::format_id(id)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}
