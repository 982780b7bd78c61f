//! `fen loan prepay`, `charge`, `waive`, `settle`, `reschedule` and `sell`: operations that change a loan's schedule or
//! the amount owed.

use super::operations::{LoanAndAmountArguments, LoanEventOptions, OpenedLoan};
use super::pricing::require_accepted_status;
use crate::exit::{Exit, Failure, print_result};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::order::parse_amount;
use crate::print;
use clap::{Args, ValueEnum};
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{self, LoanAction};
use fen_book::{Amount, BusinessDate, LoanNumber};
use fen_connection::report_query;
use fen_json::loan_queries::ReschedulePreviewRequest;
use fen_terms::Day;
use fen_workflows::input;

/// Repay a loan early: depending on the product, its instalments are kept, dropped or reduced.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan prepay 5 5000.00 --data ./books
  fen loan prepay 5 5000.00 --from 1002 --data ./books

Without --from the borrower's account pays. `fen loan repay 5 all` settles the loan. Exit codes: 0 repaid, 1 rejected.")]
pub(crate) struct PrepayLoanArguments {
    #[command(flatten)]
    sum: LoanAndAmountArguments,
    /// The account that pays.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    from: Option<u128>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// A charge other than interest.
#[derive(Clone, Copy, ValueEnum, Debug)]
enum LoanChargeKind {
    /// For a service.
    Fee,
    /// For being late.
    Penalty,
}

impl LoanChargeKind {
    const fn to_charge_kind(self) -> ChargeKind {
        match self {
            Self::Fee => ChargeKind::Fee,
            Self::Penalty => ChargeKind::Penalty,
        }
    }
}

/// Charge a fee or a penalty on a loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan charge 5 20.00 --data ./books
  fen loan charge 5 20.00 --kind penalty --due-on 2026-04-01 --data ./books

`fen loan waive` forgives it. Exit codes: 0 charged, 1 rejected.")]
pub(crate) struct ChargeLoanArguments {
    #[command(flatten)]
    sum: LoanAndAmountArguments,
    /// For what.
    #[arg(long, value_enum, default_value = "fee")]
    kind: LoanChargeKind,
    /// The day on which it is due [default: the value date].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    due_on: Option<Day>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// The part of a debt that is waived.
#[derive(Clone, Copy, ValueEnum, Debug)]
enum WaivedKind {
    /// For a service.
    Fee,
    /// For being late.
    Penalty,
    /// Interest that was billed and is unpaid.
    Interest,
    /// Principal: first what is due, then the rest.
    Principal,
}

/// Waive fees, penalties, interest or principal of a loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan waive 5 20.00 --data ./books
  fen loan waive 5 3.10 --kind penalty --data ./books
  fen loan waive 5 500.00 --kind principal --data ./books

With access control, waiving interest or principal needs approval. Exit codes: 0 waived, 1 rejected.")]
pub(crate) struct WaiveDebtArguments {
    #[command(flatten)]
    sum: LoanAndAmountArguments,
    /// The part of the debt to waive.
    #[arg(long, value_enum, default_value = "fee")]
    kind: WaivedKind,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Close a loan for an agreed payment, and waive the rest.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan settle 5 6000.00 --data ./books
  fen loan settle 5 6000.00 --from 1002 --data ./books

With access control, this needs approval. Exit codes: 0 settled, 1 rejected.")]
pub(crate) struct SettleLoanArguments {
    #[command(flatten)]
    sum: LoanAndAmountArguments,
    /// The account that pays.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    from: Option<u128>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Reschedule a loan: move a due day, change the rate or the number of instalments, or re-amortise the debt.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan reschedule 5 --due 2026-04-01 --to 2026-04-15 --data ./books
  fen loan reschedule 5 --rate 9.5 --data ./books
  fen loan reschedule 5 --periods 24 --data ./books
  fen loan reschedule 5 --first-due-on 2026-06-01 --periods 24 --data ./books     all that is owed, over 24 instalments
  fen loan reschedule 5 --spread-overdue --data ./books
  fen loan reschedule 5 --periods 24 --preview --data ./books

A restructured loan is put on the watch list: docs/loans.md. Exit codes: 0 rescheduled, 1 rejected.")]
#[command(group = clap::ArgGroup::new("what").required(true).multiple(true)
    .args(["due", "rate", "periods", "first_due_on", "spread_overdue"]))]
pub(crate) struct RescheduleLoanArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The due date to move. All later due dates move with it.
    #[arg(long, value_name = "DATE", value_parser = parse_day, requires = "to")]
    due: Option<Day>,
    /// The new due date.
    #[arg(long, value_name = "DATE", value_parser = parse_day, requires = "due")]
    to: Option<Day>,
    /// The new rate in per cent, per year or per day, like the loan's current rate.
    #[arg(long, value_name = "PERCENT")]
    rate: Option<String>,
    /// The new number of instalments.
    #[arg(long, value_name = "N")]
    periods: Option<u16>,
    /// Restructure the entire debt, with the first instalment due on this day.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    first_due_on: Option<Day>,
    /// Spread the past-due amount over the remaining instalments.
    #[arg(long)]
    spread_overdue: bool,
    /// Show the new schedule, and change nothing.
    #[arg(long)]
    preview: bool,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Sell a loan: the buyer owes its price, and this bank keeps collecting the repayments.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan sell 5 7001 --data ./books
  fen loan sell 5 7001 --price 28000.00 --data ./books

`fen gl balance-sheet` shows what buyers owe. Exit codes: 0 sold, 1 rejected.")]
pub(crate) struct SellLoanArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The bank's number for the buyer.
    #[arg(value_name = "BUYER", value_parser = parse_id_or_iban)]
    buyer: u128,
    /// The price. Its difference from the carrying amount is a gain or loss [default: the carrying amount].
    #[arg(long, value_name = "AMOUNT")]
    price: Option<String>,
    #[command(flatten)]
    event: LoanEventOptions,
}

/// Runs `fen loan prepay`.
pub(crate) fn prepay_loan(arguments: &PrepayLoanArguments, json: bool) -> Result<Exit, Failure> {
    let PrepayLoanArguments { sum, from, event } = arguments;
    let action = |amount| LoanAction::Prepay { account_id: input::payer_account_id(*from), amount };
    sum.send(event, action, |sum, loan| translate!("cli-loan-repaid-of-loan-early", sum, loan), json)
}

/// Runs `fen loan charge`.
pub(crate) fn charge_loan(arguments: &ChargeLoanArguments, json: bool) -> Result<Exit, Failure> {
    let ChargeLoanArguments { sum, kind, due_on, event } = arguments;
    let kind = kind.to_charge_kind();
    let action = |amount| input::build_charge_action(kind, amount, *due_on, event.on);
    sum.send(
        event,
        action,
        |sum, loan| {
            translate!("cli-loan-charged-of-on-loan", kind = i18n::translate_name(kind.name()), sum, loan)
        },
        json,
    )
}

/// Runs `fen loan waive`.
pub(crate) fn run_loan_waiver(arguments: &WaiveDebtArguments, json: bool) -> Result<Exit, Failure> {
    let kind = match arguments.kind {
        WaivedKind::Fee => ChargeKind::Fee,
        WaivedKind::Penalty => ChargeKind::Penalty,
        WaivedKind::Interest => return waive_debt(arguments, WaivedDebtKind::Interest, json),
        WaivedKind::Principal => return waive_debt(arguments, WaivedDebtKind::Principal, json),
    };
    let action = |amount| LoanAction::Waive { event_id: 0, forgive: Some((kind, amount)) };
    let message = |sum: &str, loan: &str| {
        translate!("cli-loan-waived-of-on-loan", kind = i18n::translate_name(kind.name()), sum, loan)
    };
    arguments.sum.send(&arguments.event, action, message, json)
}

fn waive_debt(arguments: &WaiveDebtArguments, kind: WaivedDebtKind, json: bool) -> Result<Exit, Failure> {
    let message = |sum: &str, loan: &str| {
        translate!("cli-loan-waived-debt", kind = i18n::translate_name(kind.name()), sum, loan)
    };
    arguments.sum.send(&arguments.event, |amount| LoanAction::WaiveDebt { kind, amount }, message, json)
}

/// Runs `fen loan settle`.
pub(crate) fn settle_loan(arguments: &SettleLoanArguments, json: bool) -> Result<Exit, Failure> {
    let SettleLoanArguments { sum, from, event } = arguments;
    let action = |amount| LoanAction::Settle { account_id: input::payer_account_id(*from), amount };
    sum.send(event, action, |sum, loan| translate!("cli-loan-settled", sum, loan), json)
}

/// Prints a loan as a rescheduling would leave it.
fn print_reschedule_preview(
    current: &OpenedLoan,
    request: ReschedulePreviewRequest,
    json: bool,
) -> Result<Exit, Failure> {
    let preview = current.connection.run_report(report_query::LoanPreview(request))?.pop().flatten();
    let preview = preview.ok_or_else(|| super::not_found(request.loan_id))?;
    require_accepted_status(&preview.status)?;
    let loan = preview.loan.ok_or_else(|| super::not_found(request.loan_id))?;
    let table = super::format_loan(&loan, current.ledger);
    print_result(json, &loan, &format!("{}\n{table}", text!("cli-loan-preview")))
}

/// Runs `fen loan reschedule`.
pub(crate) fn reschedule_loan(arguments: &RescheduleLoanArguments, json: bool) -> Result<Exit, Failure> {
    let loan = OpenedLoan::open(&arguments.event.books, arguments.loan.get())?;
    let change = order::Reschedule {
        shift: input::due_date_shift(arguments.due, arguments.to)?,
        rate: arguments.rate.as_deref().map(|rate| input::parse_percent_field("rate", rate)).transpose()?,
        periods: arguments.periods,
        first_due_on: arguments.first_due_on.map(BusinessDate::from),
        period: None,
        is_reamortisation: arguments.spread_overdue,
    };
    if arguments.preview {
        let request =
            ReschedulePreviewRequest { loan_id: arguments.loan, effective_on: arguments.event.on, change };
        return print_reschedule_preview(&loan, request, json);
    }
    let action = LoanAction::Reschedule(change);
    let name = print::format_id(arguments.loan.get());
    let message = translate!("cli-loan-rescheduled-loan-fen-loan-lists-its-instalments", loan = name, name);
    loan.send_event(&arguments.event, action, &message, json)
}

/// Runs `fen loan sell`.
pub(crate) fn sell_loan(arguments: &SellLoanArguments, json: bool) -> Result<Exit, Failure> {
    let (loan, owner) = (OpenedLoan::open(&arguments.event.books, arguments.loan.get())?, arguments.buyer);
    let action = match &arguments.price {
        Some(price) => LoanAction::SellAt { owner, price: Amount::new(parse_amount(price, loan.ledger)?) },
        None => LoanAction::Sell { owner },
    };
    let message = translate!(
        "cli-loan-sold-loan-to",
        loan = print::format_id(arguments.loan.get()),
        buyer = print::format_id(arguments.buyer)
    );
    loan.send_event(&arguments.event, action, &message, json)
}
