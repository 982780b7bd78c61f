//! `fen loan`: shows one loan as of the business date with its instalments, and provides the operations that
//! staff perform on it.

mod change;
mod correct;
mod operations;
mod pricing;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::i18n;
use crate::ids::{parse_id_or_iban, parse_typed_id};
use crate::microfinance::takings::format_takings_loan;
use crate::print::{self, Table};
use clap::{Args, Subcommand};
use fen_book::{AccountId, LoanNumber};
use fen_connection::{Connection, report_query};
use fen_workflows::loan::{InstalmentView, LoanResponse, MinorUnits};

/// Show a loan: status, risk class, amount owed and instalments.
#[derive(Args, Debug)]
#[command(subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  fen loan 5 --data ./books
  fen loan list 1001 --data ./books
  fen loan disburse 1001 30000.00 --product 102 --annual-rate 12 --periods 12 --data ./books
  fen loan repay 5 2150.00 --data ./books
  fen loan write-off 5 --data ./books
  fen loan 0193b1f0-7a4e-7000-8000-000000000005 --data ./books --json
  fen loan 5 --endpoint 127.0.0.1:7001 --certificates fen-dev

Exit codes: 0 found, 1 no loan with this id, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: Option<LoanSubcommand>,
    /// The loan's id: decimal, 0x hexadecimal or a UUID.
    #[arg(value_name = "LOAN", required = true, value_parser = parse_typed_id::<LoanNumber>)]
    loan: Option<LoanNumber>,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Subcommand, Debug)]
enum LoanSubcommand {
    /// List an account's loans and lines of credit.
    #[command(after_help = "Example:
  fen loan list 1001 --data ./books")]
    List {
        /// The borrower's account.
        #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
        account: u128,
        #[command(flatten)]
        books: LedgerArguments,
    },
    Disburse(operations::DisburseLoanArguments),
    Repay(operations::RepayLoanArguments),
    Prepay(change::PrepayLoanArguments),
    Refund(operations::LoanRefundArguments),
    Charge(change::ChargeLoanArguments),
    Waive(change::WaiveDebtArguments),
    Reschedule(change::RescheduleLoanArguments),
    WriteOff(operations::WriteOffLoanArguments),
    Recover(operations::LoanRecoveryArguments),
    Sell(change::SellLoanArguments),
    Settle(change::SettleLoanArguments),
    Correct(Box<correct::CorrectLoansArguments>),
    Quote(pricing::PayoffQuoteArguments),
    Reprice(pricing::RepriceLoanArguments),
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let Some(command) = &arguments.act else {
        return show_loan(arguments.loan.unwrap_or_default().get(), &*arguments.books.open()?, json);
    };
    match command {
        LoanSubcommand::List { account, books } => list_account_loans(*account, &*books.open()?, json),
        LoanSubcommand::Disburse(disburse) => operations::disburse_loan(disburse, json),
        LoanSubcommand::Repay(repay) => operations::repay_loan(repay, json),
        LoanSubcommand::Refund(refund) => operations::refund_loan_overpayment(refund, json),
        LoanSubcommand::WriteOff(write_off) => operations::write_off(write_off, json),
        LoanSubcommand::Recover(recover) => operations::record_loan_recovery(recover, json),
        LoanSubcommand::Prepay(prepay) => change::prepay_loan(prepay, json),
        LoanSubcommand::Charge(charge) => change::charge_loan(charge, json),
        LoanSubcommand::Waive(waive) => change::run_loan_waiver(waive, json),
        LoanSubcommand::Reschedule(reschedule) => change::reschedule_loan(reschedule, json),
        LoanSubcommand::Sell(sell) => change::sell_loan(sell, json),
        LoanSubcommand::Settle(settle) => change::settle_loan(settle, json),
        LoanSubcommand::Correct(correct) => correct::correct_loans(correct, json),
        LoanSubcommand::Quote(quote) => pricing::show_payoff_quote(quote, json),
        LoanSubcommand::Reprice(reprice) => pricing::reprice_product(reprice, json),
    }
}

fn show_loan(id: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let loan = fetch_loan(connection, LoanNumber(id))?;
    if json {
        return print_json(&loan);
    }
    let account =
        parse_id_or_iban(&loan.account_id).map_err(|error| Failure::unreachable(error.to_string()))?;
    let account = connection.account(AccountId::new(account))?;
    print_text(&format_loan(&loan, account.map_or(0, |account| account.ledger.get())))
}

fn list_account_loans(account: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let ledger = crate::order::require_account(connection, account)?.ledger.get();
    let loans = connection.run_report(report_query::AccountLoans(AccountId::new(account)))?;
    if json {
        return print_json(&loans);
    }
    if loans.is_empty() {
        return print_text(&translate_line!(
            "cli-loan-account-has-no-loans",
            account = print::format_id(account)
        ));
    }
    let money = |minor: MinorUnits| print::money(ledger, minor.0);
    let table = Table::of(loans.iter().flatten())
        .text(text!("cli-common-loan"), |loan| print::display_id(&loan.id))
        .text(text!("cli-common-product"), |loan| &loan.product_id)
        .text(text!("cli-common-state"), |loan| i18n::display_name(&loan.state))
        .number(text!("cli-common-drawn"), |loan| money(loan.drawn))
        .number(text!("cli-common-principal-owed"), |loan| money(loan.balances.principal))
        .number(text!("cli-common-past-due"), |loan| money(loan.overdue))
        .text(text!("cli-common-next-due"), |loan| loan.next_due_on.as_deref().unwrap_or_default())
        .number(text!("cli-common-amount"), |loan| loan.next_due.map_or_default(money));
    print_text(&table.render())
}

/// Returns a loan's current state.
fn fetch_loan(connection: &dyn Connection, loan: LoanNumber) -> Result<LoanResponse, Failure> {
    connection.loan(loan)?.ok_or_else(|| not_found(loan))
}

fn not_found(loan: LoanNumber) -> Failure {
    Failure::not_found(translate!("cli-common-loan-does-not-exist", loan = print::format_id(loan.get())))
        .with_help(text!("cli-loan-fen-customer-lists-loans-of-customer"))
}

fn format_loan(loan: &LoanResponse, ledger: u32) -> String {
    let money = |minor: MinorUnits| print::money(ledger, minor.0);
    if let Some(takings) = &loan.takings {
        return format_takings_loan(takings) + "\n" + &format_instalments(loan, money);
    }
    let head = translate_line!(
        "cli-loan-loan-of-product-version",
        loan = loan.id,
        product = loan.product_id,
        version = loan.product_version,
        account = loan.account_id,
        as_of = loan.as_of
    );
    let price = print::format_rate_and_annual_cost(loan).map_or_default(|price| price + "\n");
    let state = translate_line!(
        "cli-loan-status-amounts-in-currency-price",
        status = format_status(loan),
        currency = print::currency(ledger),
        price
    );
    let sums = labelled_loan_amounts(loan).into_iter().map(|(name, amount)| (name, money(amount)));
    head + &state + &print::labelled_numbers(sums) + "\n" + &format_instalments(loan, money)
}

/// Returns the loan's labelled amounts. Those owed today, less any overpayment and interest paid in
/// advance, add up to the settlement amount.
fn labelled_loan_amounts(loan: &LoanResponse) -> Vec<(&'static str, MinorUnits)> {
    let owed = loan.owed_today.as_ref().unwrap_or(&loan.balances);
    let line = loan.line.map(|line| (text!("cli-loan-line"), line));
    let mut amounts: Vec<(&str, MinorUnits)> = line.into_iter().collect();
    amounts.extend([
        (text!("cli-common-drawn"), loan.drawn),
        (text!("cli-common-principal-owed"), owed.principal),
        (text!("cli-loan-interest-owed"), owed.interest),
        (text!("cli-loan-fees-owed"), owed.fees),
        (text!("cli-loan-penalties-owed"), owed.penalties),
        (text!("cli-common-past-due"), loan.overdue.total()),
        (text!("cli-loan-paid-on-loan"), loan.paid.total()),
        (text!("cli-loan-owed-to-customer"), loan.overpaid),
    ]);
    let in_advance = Some(loan.interest_paid_in_advance()).filter(|interest| interest.0 > 0);
    amounts.extend(in_advance.map(|interest| (text!("cli-loan-interest-paid-in-advance"), interest)));
    amounts.push((text!("cli-loan-settlement-amount-today"), loan.payoff));
    let future_interest_and_fees =
        loan.future_interest_and_fees().filter(|future_interest_and_fees| future_interest_and_fees.0 != 0);
    amounts.extend(future_interest_and_fees.map(|future_interest_and_fees| {
        (text!("cli-loan-future-interest-and-fees"), future_interest_and_fees)
    }));
    if let Some(written_off) = &loan.given_up {
        amounts.extend([
            (text!("cli-common-principal-written-off"), written_off.principal),
            (text!("cli-loan-interest-written-off"), written_off.interest),
            (text!("cli-loan-fees-written-off"), written_off.fees),
            (text!("cli-loan-penalties-written-off"), written_off.penalties),
        ]);
    }
    amounts.extend(loan.recovered.map(|recovered| (text!("cli-loan-recovered-since"), recovered)));
    amounts.extend(loan.unearned_fee.map(|fee| (text!("cli-loan-unearned-fee"), fee)));
    amounts.extend(loan.sale_price.map(|price| (text!("cli-loan-sale-price"), price)));
    amounts.extend(loan.sale_gain.map(|gain| (text!("cli-loan-sale-gain"), gain)));
    amounts
}

/// Formats the loan's status, including the write-off date if it was written off.
fn format_status(loan: &LoanResponse) -> String {
    let accrual = if loan.non_accrual { text!("cli-loan-non-accrual") } else { "" };
    let is_written_off = ["written_off", "charged_off"].contains(&loan.state.as_str());
    let written_off = loan.given_up_on.as_ref().map(|on| {
        if is_written_off {
            translate!("cli-loan-on-on", on)
        } else {
            translate!("cli-loan-written-off-on", on)
        }
    });
    let written_off = written_off.unwrap_or_default();
    let days = if loan.state == "written_off" {
        text!("cli-loan-days-past-due-then")
    } else {
        text!("cli-common-days-past-due")
    };
    let watch_list = loan.watched_until.as_ref();
    let watch_list =
        watch_list.map(|until| translate!("cli-loan-on-watch-list-until-after-rescheduling", until));
    translate!(
        "cli-loan-state-written-off-days-past-due-days",
        state = i18n::display_name(&loan.state),
        written_off,
        days_past_due = loan.days_past_due,
        days,
        class = i18n::display_name(&loan.class),
        stage = loan.stage,
        accrual,
        watch_list = watch_list.unwrap_or_default()
    )
}

fn format_instalments(loan: &LoanResponse, money: impl Fn(MinorUnits) -> String) -> String {
    // The outstanding amount is the amount due less the columns that follow it. Early and late payments are
    // included in the amount paid. Less common columns are printed only if they contain a nonzero value.
    let has = |sum: fn(&InstalmentView) -> MinorUnits| loan.instalments.iter().any(|row| sum(row).0 != 0);
    Table::of(&loan.instalments)
        .number(text!("cli-common-n"), |row| row.n)
        .text(text!("cli-common-kind"), |row| i18n::display_name(&row.kind))
        .text(text!("cli-common-due"), |row| &row.due_on)
        .number(text!("cli-common-principal"), |row| money(row.due.principal))
        .number(text!("cli-common-interest"), |row| money(row.due.interest))
        .number(text!("cli-common-fees"), |row| money(row.due.fees))
        .number(text!("cli-common-penalties"), |row| money(row.due.penalties))
        .number(text!("cli-loan-subsidised"), |row| money(row.subsidised))
        .only_if(has(|row| row.subsidised))
        .number(text!("cli-loan-waived"), |row| money(row.waived.total()))
        .only_if(has(|row| row.waived.total()))
        .number(text!("cli-common-written-off"), |row| money(row.written_off.total()))
        .only_if(has(|row| row.written_off.total()))
        .number(text!("cli-loan-paid-on-loan"), |row| money(row.paid.total()))
        .number(text!("cli-loan-paid-early"), |row| money(row.paid_early.total()))
        .number(text!("cli-loan-paid-late"), |row| money(row.paid_late.total()))
        .number(text!("cli-common-outstanding"), |row| money(row.outstanding.total()))
        .render()
}
