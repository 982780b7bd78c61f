//! `fen loan disburse`, `repay`, `refund`, `write-off` and `recover`: staff operations on a loan.

use super::LoanResponse;
use super::fetch_loan;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::order::{
    accept_with_id, format_money, new_id, new_id_for, next_step, parse_amount, print_outcome,
    print_outcome_with_details, require_account, require_response, require_response_for_id, require_success,
    reverse_hint, view_hint,
};
use crate::print;
use clap::Args;
use fen_book::loan::order::LoanAction;
use fen_book::{Amount, LoanNumber, ProductNumber};
use fen_connection::Connection;
use fen_terms::Day;
use fen_workflows::disbursement::{Disbursement, DisbursementLoanId};
use fen_workflows::first_day::{FirstDateProblem, check_first_date};
use fen_workflows::input;
use fen_workflows::loan::repayment_allocation;
use fen_workflows::order::submit_loan_event;
use fen_workflows::repayment::{Repayment, RepaymentAmount, full_refund_amount};
use std::sync::Arc;

/// Disburse a loan, or a further draw on one.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan disburse 1001 30000.00 --product 102 --annual-rate 12 --periods 12 --data ./books
  fen loan disburse 1001 500.00 --product 102 --loan 5 --data ./books             a further draw

State only terms that the product leaves open. Exit codes: 0 disbursed, 1 rejected.")]
pub(crate) struct DisburseLoanArguments {
    /// The borrower's account.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// The amount, such as 30000.00.
    amount: String,
    /// The loan product's id.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: ProductNumber,
    /// The loan's id [default: a new one, which is printed].
    #[arg(long, value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: Option<LoanNumber>,
    /// The interest rate, in per cent per year.
    #[arg(long, value_name = "PERCENT", conflicts_with = "daily_rate")]
    annual_rate: Option<String>,
    /// The interest rate, in per cent per day.
    #[arg(long, value_name = "PERCENT")]
    daily_rate: Option<String>,
    /// The number of instalments.
    #[arg(long, value_name = "N")]
    periods: Option<u16>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Repay a loan: first what is past due, then what is due, then later instalments.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan repay 5 2150.00 --data ./books
  fen loan repay 5 due --data ./books             whatever is due today
  fen loan repay 5 all --data ./books             settles the loan early
  fen loan repay 5 2150.00 --from 1002 --data ./books

Without --from the borrower's account pays. Paying all that is owed today settles the loan. Exit codes: 0 repaid, 1 rejected.")]
pub(crate) struct RepayLoanArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The amount, such as 2150.00; `due` for what is due today; `all` to settle the loan.
    amount: String,
    /// The account that pays.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    from: Option<u128>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Write off a loan: what is still owed becomes a loss.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen loan write-off 5 --data ./books
  fen loan write-off 5 --reason \"bankrupt, file 2026/118\" --endpoint 127.0.0.1:7001 --certificates li

Later payments on the loan are recoveries: `fen loan recover`. Exit codes: 0 written off, 1 rejected.")]
pub(crate) struct WriteOffLoanArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Book a recovery: a payment on a loan that was written off.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan recover 5 300.00 --data ./books
  fen loan recover 5 300.00 --from 1002 --data ./books

Without --from the borrower's account pays. Exit codes: 0 booked, 1 rejected.")]
pub(crate) struct LoanRecoveryArguments {
    #[command(flatten)]
    sum: LoanAndAmountArguments,
    /// The account that pays.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    from: Option<u128>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Refund what the customer overpaid on a loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan refund 5 --data ./books
  fen loan refund 5 10.00 --data ./books

It is credited to the borrower's account. Exit codes: 0 refunded, 1 rejected.")]
pub(crate) struct LoanRefundArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The amount, such as 10.00 [default: all that was overpaid].
    amount: Option<String>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// A loan, and an amount paid or charged on it.
#[derive(Args, Debug)]
pub(super) struct LoanAndAmountArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The amount, such as 300.00.
    amount: String,
}

impl LoanAndAmountArguments {
    /// Sends a loan event that `action` builds from this amount. `message` builds the confirmation message from
    /// the amount and the loan id.
    pub(super) fn send(
        &self,
        options: &LoanEventOptions,
        action: impl FnOnce(Amount) -> LoanAction,
        message: impl FnOnce(&str, &str) -> String,
        json: bool,
    ) -> Result<Exit, Failure> {
        let loan = OpenedLoan::open(&options.books, self.loan.get())?;
        let minor = parse_amount(&self.amount, loan.ledger)?;
        let message = message(&format_money(loan.ledger, minor), &print::format_id(self.loan.get()));
        loan.send_event(options, action(Amount::new(minor)), &message, json)
    }
}

/// The options of every loan event.
#[derive(Args, Debug)]
pub(super) struct LoanEventOptions {
    /// The value date [default: the business date].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    pub(super) on: Option<Day>,
    /// An id for this event, which makes it safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    pub(super) books: LedgerArguments,
}

/// A loan as it was when the command began, and the connection to its ledger.
pub(super) struct OpenedLoan {
    pub(super) connection: Arc<dyn Connection>,
    id: u128,
    before: LoanResponse,
    /// The currency of the borrower's account.
    pub(super) ledger: u32,
    /// The id for an event that the user has given none.
    new_event_id: u128,
}

impl OpenedLoan {
    pub(super) fn open(books: &LedgerArguments, id: u128) -> Result<Self, Failure> {
        let connection = books.open()?;
        let before = fetch_loan(connection.as_ref(), LoanNumber(id))?;
        let account =
            parse_id_or_iban(&before.account_id).map_err(|error| Failure::unreachable(error.to_string()))?;
        let ledger = require_account(connection.as_ref(), account)?.ledger.get();
        Ok(Self { connection, id, before, ledger, new_event_id: new_id_for(&[account]) })
    }

    /// Sends an event and prints a confirmation.
    pub(super) fn send_event(
        &self,
        options: &LoanEventOptions,
        action: LoanAction,
        message: &str,
        json: bool,
    ) -> Result<Exit, Failure> {
        let id = options.id.unwrap_or(self.new_event_id);
        let outcome = accept_with_id(
            submit_loan_event(&*self.connection, id, LoanNumber(self.id), options.on, action),
            id,
        )?;
        let (event, reverse_hint) = (print::format_id(id), reverse_hint(id, &options.books));
        let message = translate!("cli-loan-message-event-event-reverse-hint", message, event, reverse_hint);
        print_outcome(&outcome, &[("id", id)], &message, json)
    }
}

fn first_date_failure(problem: FirstDateProblem) -> Failure {
    match problem {
        FirstDateProblem::Missing => Failure::usage(text!("cli-common-ledger-has-no-business-date-yet"))
            .with_help(text!("cli-loan-specify-date-with-on-date")),
        FirstDateProblem::Implausible(on, reason) => {
            let before = on.plus_days(-1).unwrap_or(on);
            Failure::rejected(i18n::render(&reason))
                .with_help(translate!("cli-loan-check-year-if-it-is-correct-set", before))
        }
    }
}

/// Runs `fen loan disburse`.
pub(crate) fn disburse_loan(arguments: &DisburseLoanArguments, json: bool) -> Result<Exit, Failure> {
    let DisburseLoanArguments {
        account,
        product,
        periods,
        event: LoanEventOptions { on, id, ref books },
        ..
    } = *arguments;
    let connection = &*books.open()?;
    if let Some(problem) = check_first_date(connection, on)? {
        return Err(first_date_failure(problem));
    }
    let ledger = require_account(connection, account)?.ledger.get();
    let amount = parse_amount(&arguments.amount, ledger)?;
    let loan = match arguments.loan {
        Some(loan) => DisbursementLoanId::chosen(loan.get()),
        None => DisbursementLoanId::generate(connection, account, new_id())?,
    };
    let id = id.unwrap_or_else(|| new_id_for(&[account]));
    let rate = input::parse_interest_rate(arguments.annual_rate.as_deref(), arguments.daily_rate.as_deref())?;
    let mut disbursement = Disbursement { id, loan, product, account, amount, rate, periods, value_date: on };
    let sent = disbursement.send(connection);
    let loan = disbursement.loan.value;
    let (event, name) = (print::format_id(id), print::format_id(loan));
    let outcome = require_success(require_response(sent, Some(&format!("--id {event} --loan {name}")))?)?;
    let read_message = || {
        Ok(translate!(
            "cli-loan-disbursed-to-loan-event",
            amount = format_money(ledger, amount),
            account = print::format_id(account),
            loan = name,
            price = print::format_rate_and_annual_cost(&fetch_loan(connection, LoanNumber(loan))?)
                .unwrap_or_default(),
            event,
            next_step = view_hint(&format!("loan {name}"), books),
            books = reverse_hint(id, books)
        ))
    };
    print_outcome_with_details(&outcome, &[("id", id), ("loan_id", loan)], read_message, json)
}

/// Runs `fen loan repay`.
pub(crate) fn repay_loan(arguments: &RepayLoanArguments, json: bool) -> Result<Exit, Failure> {
    let OpenedLoan { connection, before, ledger, new_event_id, .. } =
        OpenedLoan::open(&arguments.event.books, arguments.loan.get())?;
    let amount = match arguments.amount.as_str() {
        "due" => RepaymentAmount::Due,
        "all" => RepaymentAmount::FullBalance,
        text => RepaymentAmount::Fixed(parse_amount(text, ledger)?),
    };
    let event = arguments.event.id.unwrap_or(new_event_id);
    let (loan, debit_account_id, value_date) = (arguments.loan, arguments.from, arguments.event.on);
    let repayment = Repayment { id: event, loan, amount, debit_account_id, value_date };
    let outcome = require_response_for_id(repayment.send(&*connection, before.payoff.0), event)?;
    if amount == RepaymentAmount::Due && outcome.status == "amount_must_not_be_zero" {
        let name = print::format_id(arguments.loan.get());
        return Err(Failure::rejected(translate!("cli-loan-nothing-is-due-on-loan", loan = name))
            .with_status(&outcome.status)
            .with_help(translate!(
                "cli-loan-fen-loan-shows-next-instalments",
                loan = name,
                books = arguments.event.books.to_shell_arguments()
            )));
    }
    let outcome = require_success(outcome)?;
    let read_message = || {
        fetch_loan(&*connection, loan)
            .map(|after| describe_repayment(arguments, event, ledger, &before, &after))
    };
    print_outcome_with_details(&outcome, &[("id", event)], read_message, json)
}

/// Describes a repayment by the difference that it made to the loan.
fn describe_repayment(
    arguments: &RepayLoanArguments,
    event: u128,
    ledger: u32,
    before: &LoanResponse,
    after: &LoanResponse,
) -> String {
    let parts = repayment_allocation(before, after);
    let breakdown: Vec<String> = parts
        .iter()
        .map(|(component, part)| {
            format!("{} {}", print::loan_component_name(*component), print::money(ledger, *part))
        })
        .collect();
    let total: i128 = parts.iter().map(|(_, part)| part).sum();
    let books = &arguments.event.books;
    let name = print::format_id(arguments.loan.get());
    let refund_hint = (after.overpaid.0 > 0).then(|| {
        let amount = format_money(ledger, after.overpaid.0.unsigned_abs());
        next_step(
            &translate!("cli-loan-is-owed-to-customer", sum = amount),
            &format!("loan refund {name}"),
            books,
        )
    });
    translate!(
        "cli-loan-repaid-of-loan",
        total = format_money(ledger, total.unsigned_abs()),
        loan = name,
        breakdown = if breakdown.is_empty() {
            translate!("cli-loan-nothing-new")
        } else {
            breakdown.join(text!("cli-common-list-separator"))
        },
        payoff = print::money(ledger, after.payoff.0),
        event = print::format_id(event),
        next_step = reverse_hint(event, books),
        refund_hint = refund_hint.map_or_default(|refund_hint| format!("\n{refund_hint}"))
    )
}

/// Runs `fen loan write-off`.
pub(crate) fn write_off(arguments: &WriteOffLoanArguments, json: bool) -> Result<Exit, Failure> {
    let OpenedLoan { connection, ledger, new_event_id, .. } =
        OpenedLoan::open(&arguments.event.books, arguments.loan.get())?;
    let connection = connection.as_ref();
    let event = arguments.event.id.unwrap_or(new_event_id);
    let sent = submit_loan_event(connection, event, arguments.loan, arguments.event.on, LoanAction::WriteOff);
    let outcome = accept_with_id(sent, event)?;
    let read_message = || -> Result<String, Failure> {
        let after = fetch_loan(connection, arguments.loan)?;
        let written_off = after.given_up.unwrap_or_default();
        Ok(translate!(
            "cli-loan-wrote-off-loan",
            loan = print::format_id(arguments.loan.get()),
            principal = print::money(ledger, written_off.principal.0),
            interest = print::money(ledger, written_off.interest.0),
            currency = print::currency(ledger),
            event = print::format_id(event),
            next_step = reverse_hint(event, &arguments.event.books)
        ))
    };
    print_outcome_with_details(&outcome, &[("id", event)], read_message, json)
}

/// Runs `fen loan recover`.
pub(crate) fn record_loan_recovery(arguments: &LoanRecoveryArguments, json: bool) -> Result<Exit, Failure> {
    let LoanRecoveryArguments { sum, from, event } = arguments;
    let action = |amount| LoanAction::Recover { account_id: input::payer_account_id(*from), amount };
    sum.send(event, action, |sum, loan| translate!("cli-loan-recovered-on-loan", sum, loan), json)
}

/// Runs `fen loan refund`.
pub(crate) fn refund_loan_overpayment(arguments: &LoanRefundArguments, json: bool) -> Result<Exit, Failure> {
    let loan = OpenedLoan::open(&arguments.event.books, arguments.loan.get())?;
    let (overpaid, name) = (loan.before.overpaid.0.unsigned_abs(), print::format_id(arguments.loan.get()));
    let minor = match &arguments.amount {
        Some(text) => parse_amount(text, loan.ledger)?,
        None => full_refund_amount(&*loan.connection, arguments.loan, arguments.event.id, overpaid)?,
    };
    if minor == 0 {
        return Err(Failure::rejected(translate!("cli-loan-loan-was-not-overpaid", loan = name)));
    }
    let message = translate!(
        "cli-loan-refunded-of-loan-to",
        amount = format_money(loan.ledger, minor),
        loan = name,
        account_id = loan.before.account_id
    );
    let action = LoanAction::Refund { account_id: input::payer_account_id(None), amount: Amount::new(minor) };
    loan.send_event(&arguments.event, action, &message, json)
}
