//! `fen takings`: loans that are repaid by a share of each sale.

use super::common::{LoanArguments, format_amount, parse_percent, send, unknown_loan};
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::order::{
    AccountArguments, new_id, new_short_id_in_account_slot, parse_amount, print_outcome_with_details,
    require_account,
};
use crate::print;
use clap::{Args, Subcommand};
use fen_book::microfinance::{MicrofinanceAction, TakingsTerms};
use fen_book::{AccountId, Amount, LoanNumber, ProductNumber};
use fen_connection::{Connection, report_query};
use fen_json::microfinance::TakingsLoanResponse;
use fen_terms::{Day, Percent};

/// Loans repaid from takings: a fixed fee, and a share of each sale.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen takings disburse 1001 10000.00 --product 120 --fee 1400.00 --share 13 --final 2027-09-01 --id 400 --data ./books
  fen takings show 400 --data ./books
  fen takings repay 400 500.00 --data ./books

See docs/takings-loans.md.
Exit codes: 0 done, 1 rejected or not found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: TakingsLoanCommand,
}

#[derive(Subcommand, Debug)]
enum TakingsLoanCommand {
    /// Disburse a loan to the account whose sales repay it.
    #[command(after_help = "Example:
  fen takings disburse 1001 10000.00 --product 120 --fee 1400.00 --share 13 --final 2027-09-01 --data ./books")]
    Disburse(Box<DisburseTakingsLoanArguments>),
    /// Repay a part or the rest from the borrower's balance.
    #[command(after_help = "Example:
  fen takings repay 400 500.00 --data ./books")]
    Repay {
        #[command(flatten)]
        target: LoanArguments,
        /// The amount, such as 500.00.
        amount: String,
        /// An idempotency key [default: a new one].
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        id: Option<u128>,
    },
    /// Write off a loan. The borrower still owes it, and later sales are recoveries.
    #[command(after_help = "Example:
  fen takings write-off 400 --data ./books")]
    WriteOff(LoanArguments),
    /// Show a loan's balance, arrears and effective annual cost.
    #[command(after_help = "Example:
  fen takings show 400 --data ./books")]
    Show(LoanArguments),
    /// List an account's takings loans.
    #[command(after_help = "Example:
  fen takings list 1001 --data ./books")]
    List(AccountArguments),
}

#[derive(Args, Debug)]
struct DisburseTakingsLoanArguments {
    /// The borrower's account.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// The amount, such as 10000.00.
    amount: String,
    /// The loan product, which provides the limits, classes and provision rates.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: ProductNumber,
    /// The fixed fee.
    #[arg(long, value_name = "AMOUNT")]
    fee: String,
    /// The share of each sale, in percent.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    share: Percent,
    /// The day on which the rest falls due.
    #[arg(long = "final", value_name = "DATE", value_parser = parse_day)]
    final_on: Day,
    /// The minimum repayment per period [default: none].
    #[arg(long, value_name = "AMOUNT", conflicts_with = "minimum_divisor")]
    minimum: Option<String>,
    /// The minimum as a fraction of the total owed: 18 is one eighteenth.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    minimum_divisor: Option<u16>,
    /// The length of a period.
    #[arg(long, value_name = "DAYS", default_value_t = 30)]
    period_days: u16,
    /// The expected takings per year [default: enough to repay by the final date].
    #[arg(long, value_name = "AMOUNT")]
    yearly_takings: Option<String>,
    /// The number of days over which the yearly takings are spread: 360 or 365.
    #[arg(long, value_name = "DAYS", default_value_t = 365)]
    year_days: u16,
    /// The transfer code of sales [default: every credit from another customer].
    #[arg(long, value_name = "CODE")]
    sale_code: Option<u16>,
    /// The loan's id [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.action {
        TakingsLoanCommand::Disburse(options) => disburse_takings_loan(options, json),
        TakingsLoanCommand::Repay { target, amount: text, id } => {
            let connection = target.books.open()?;
            let loan = require_loan(connection.as_ref(), target.loan)?;
            let (id, amount) = (id.unwrap_or_else(new_id), Amount::new(parse_amount(text, loan.ledger)?));
            let action = MicrofinanceAction::Repay { id, loan_id: target.loan, amount };
            submit_and_print_loan(connection.as_ref(), loan.account_id.0, target.loan, action, json)
        }
        TakingsLoanCommand::WriteOff(target) => {
            let connection = target.books.open()?;
            let borrower = require_loan(connection.as_ref(), target.loan)?.account_id.0;
            let action = MicrofinanceAction::WriteOff { loan_id: target.loan };
            submit_and_print_loan(connection.as_ref(), borrower, target.loan, action, json)
        }
        TakingsLoanCommand::Show(target) => {
            let loan = require_loan(target.books.open()?.as_ref(), target.loan)?;
            print_result(json, &loan, &format_takings_loan(&loan))
        }
        TakingsLoanCommand::List(target) => list_takings_loans(target, json),
    }
}

fn require_loan(connection: &dyn Connection, loan: LoanNumber) -> Result<TakingsLoanResponse, Failure> {
    connection
        .run_report(report_query::TakingsLoans(vec![loan]))?
        .pop()
        .flatten()
        .ok_or_else(|| unknown_loan(loan))
}

/// Sends an operation and prints the resulting state of the loan.
fn submit_and_print_loan(
    connection: &dyn Connection,
    borrower: u128,
    loan: LoanNumber,
    action: MicrofinanceAction,
    json: bool,
) -> Result<Exit, Failure> {
    let ids = [("id", action.payment_id().unwrap_or(loan.get())), ("loan_id", loan.get())];
    let outcome = send(connection, borrower, action)?;
    let read_message =
        || require_loan(connection, loan).map(|after| format_takings_loan(&after).trim_end().to_owned());
    print_outcome_with_details(&outcome, &ids, read_message, json)
}

fn disburse_takings_loan(options: &DisburseTakingsLoanArguments, json: bool) -> Result<Exit, Failure> {
    let connection = options.books.open()?;
    let ledger = require_account(connection.as_ref(), options.account)?.ledger.get();
    let parse =
        |text: Option<&String>| text.map_or(Ok(0), |text| parse_amount(text, ledger)).map(Amount::new);
    let terms = TakingsTerms {
        amount: parse(Some(&options.amount))?,
        fee: parse(Some(&options.fee))?,
        share: options.share,
        final_due_date: options.final_on,
        minimum: parse(options.minimum.as_ref())?,
        period_days: options.period_days,
        yearly_takings: parse(options.yearly_takings.as_ref())?,
        year_days: options.year_days,
        sale_transfer_code: options.sale_code.unwrap_or(0),
    };
    let terms = options.minimum_divisor.map_or(terms, |divisor| terms.with_minimum_payment_divisor(divisor));
    let loan_id = match options.id {
        Some(id) => id,
        None => new_short_id_in_account_slot(options.account, |id| {
            Ok(connection.loan(LoanNumber(id))?.is_some())
        })?,
    };
    let action =
        MicrofinanceAction::Disburse { loan_id: LoanNumber(loan_id), product_id: options.product, terms };
    submit_and_print_loan(connection.as_ref(), options.account, LoanNumber(loan_id), action, json)
}

fn list_takings_loans(target: &AccountArguments, json: bool) -> Result<Exit, Failure> {
    let connection = target.books.open()?;
    require_account(connection.as_ref(), target.account)?;
    let loans = connection.run_report(report_query::AccountTakingsLoans(AccountId::new(target.account)))?;
    let text = if loans.is_empty() {
        translate_line!("cli-microfinance-no-loans", account = print::format_id(target.account))
    } else {
        loans.iter().flatten().map(format_takings_loan).collect::<Vec<_>>().join("\n")
    };
    print_result(json, &loans, &text)
}

pub(crate) fn format_takings_loan(loan: &TakingsLoanResponse) -> String {
    let ledger = loan.ledger;
    let mut text = translate_line!(
        "cli-microfinance-takings-loan",
        loan = print::format_id(loan.id.0),
        account = print::format_id(loan.account_id.0),
        state = i18n::display_name(&loan.state),
        amount = format_amount(ledger, loan.amount),
        currency = print::currency(ledger),
        fee = format_amount(ledger, loan.fee),
        share = loan.share,
        final_on = loan.final_on.0,
        repaid = format_amount(ledger, loan.repaid),
        owed = format_amount(ledger, loan.owed),
        principal = format_amount(ledger, loan.principal),
        earned = format_amount(ledger, loan.fee_earned)
    );
    if loan.overdue.0 > 0 {
        let (overdue, days) = (format_amount(ledger, loan.overdue), loan.days_past_due);
        text += &translate_line!(
            "cli-microfinance-overdue",
            overdue,
            days,
            class = i18n::display_name(&loan.class)
        );
    }
    if let Some(on) = loan.next_due_on {
        text += &translate_line!(
            "cli-microfinance-next-due",
            amount = format_amount(ledger, loan.next_due),
            on = on.0
        );
    }
    if let Some(cost) = &loan.expected_annual_cost {
        text += &translate_line!("cli-microfinance-expected-cost", cost);
    }
    if let Some(cost) = &loan.annual_cost {
        text += &translate_line!("cli-microfinance-actual-cost", cost);
    }
    text
}
