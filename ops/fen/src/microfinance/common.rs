//! Arguments, lookups and output that the commands for takings loans and security share.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::i18n;
use crate::ids::parse_typed_id;
use crate::order::{
    CommandOutcome, print_outcome_with_details, require_account, require_response, require_response_for_id,
    require_success,
};
use crate::print::{self, Table};
use clap::Args;
use fen_book::agreement::command::AgreementAction;
use fen_book::microfinance::{MicrofinanceAction, MicrofinanceStatus};
use fen_book::{AccountId, LoanNumber};
use fen_connection::{Connection, report_query};
use fen_json::microfinance::{
    AccountSecurityResponse, GuaranteeResponse, LoanSecurityResponse, PledgeResponse,
};
use fen_json::responses::MinorUnits;
use fen_terms::Percent;
use fen_workflows::order::change_agreement;

// A loan and its ledger. A doc comment would replace the summary of each command that uses it.
#[derive(Args, Debug)]
pub(super) struct LoanArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    pub(super) loan: LoanNumber,
    #[command(flatten)]
    pub(super) books: LedgerArguments,
}

pub(super) fn parse_percent(text: &str) -> Result<Percent, ArgumentError> {
    Percent::parse(text).ok_or_else(|| ArgumentError::Percent { text: text.to_owned() })
}

/// Formats an amount without its currency.
pub(super) fn format_amount(ledger: u32, amount: MinorUnits) -> String {
    print::unsigned_money(ledger, amount.0.unsigned_abs())
}

pub(super) fn unknown_loan(loan: LoanNumber) -> Failure {
    Failure::not_found(translate!("cli-microfinance-unknown-loan", loan = print::format_id(loan.get())))
}

/// Looks up the borrower, the currency and the security of a loan of either kind.
pub(super) fn fetch_loan_security(
    connection: &dyn Connection,
    loan: LoanNumber,
) -> Result<LoanSecurityResponse, Failure> {
    let found = connection.run_report(report_query::LoanSecurity(vec![loan]))?.pop().flatten();
    found.ok_or_else(|| unknown_loan(loan))
}

pub(super) fn fetch_account_loan_security(
    connection: &dyn Connection,
    id: u128,
) -> Result<AccountSecurityResponse, Failure> {
    require_account(connection, id)?;
    let found = connection.run_report(report_query::AccountSecurity(AccountId::new(id)))?.pop().flatten();
    let missing = || translate!("cli-common-account-does-not-exist", account = print::format_id(id));
    found.ok_or_else(|| Failure::not_found(missing()))
}

/// Sends an operation. A rejection becomes a failure that names the field and the reason.
pub(super) fn send(
    connection: &dyn Connection,
    account: u128,
    action: MicrofinanceAction,
) -> Result<CommandOutcome, Failure> {
    // A disbursement's `--id` is the id of its loan.
    let id = if let MicrofinanceAction::Disburse { loan_id, .. } = &action {
        Some(loan_id.get())
    } else {
        action.payment_id()
    };
    let sent = change_agreement(connection, account, None, AgreementAction::Microfinance(action));
    let outcome = match id {
        Some(id) => require_response_for_id(sent, id)?,
        None => require_response(sent, None)?,
    };
    let Some(status) = MicrofinanceStatus::from_name(&outcome.status) else {
        return require_success(outcome);
    };
    let rejection =
        format!("{}: {}", status.field(), i18n::rejection_message(status.name()).unwrap_or(status.reason()));
    Err(Failure::rejected(translate!("cli-common-rejected-rejection", rejection)).with_status(status.name()))
}

/// Sends an operation on a loan's security, and prints the resulting security.
pub(super) fn change_loan_security(
    arguments: &LoanArguments,
    action: &dyn Fn(&LoanSecurityResponse) -> Result<MicrofinanceAction, Failure>,
    json: bool,
) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let before = fetch_loan_security(connection.as_ref(), arguments.loan)?;
    let action = action(&before)?;
    let ids: Vec<(&str, u128)> = action.payment_id().map(|id| ("id", id)).into_iter().collect();
    let outcome = send(connection.as_ref(), before.account_id.0, action)?;
    let read_message = || {
        fetch_loan_security(connection.as_ref(), arguments.loan)
            .map(|after| describe_loan_security(&after).trim_end().to_owned())
    };
    print_outcome_with_details(&outcome, &ids, read_message, json)
}

pub(super) fn show_loan_security(arguments: &LoanArguments, json: bool) -> Result<Exit, Failure> {
    let security = fetch_loan_security(arguments.books.open()?.as_ref(), arguments.loan)?;
    print_result(json, &security, &describe_loan_security(&security))
}

fn describe_loan_security(security: &LoanSecurityResponse) -> String {
    let ledger = security.ledger;
    let mut text = translate_line!(
        "cli-microfinance-security",
        loan = print::format_id(security.loan_id.0),
        principal = format_amount(ledger, security.principal),
        currency = print::currency(ledger),
        overdue = format_amount(ledger, security.overdue),
        secured = format_amount(ledger, security.secured),
        coverage = security.coverage.as_deref().unwrap_or("-"),
        relief = format_amount(ledger, security.provision_relief)
    );
    if let Some(leader) = security.group_leader_account_id {
        let (leader, called) = (print::format_id(leader.0), format_amount(ledger, security.group_called));
        text += &translate_line!("cli-microfinance-group-is-liable", leader, called);
    }
    text + &guarantee_table(ledger, &security.guarantees) + &pledge_table(ledger, &security.pledges)
}

/// Formats guarantees as a table, which is empty if there are none.
pub(super) fn guarantee_table(ledger: u32, guarantees: &[GuaranteeResponse]) -> String {
    Table::of(guarantees)
        .text(text!("cli-microfinance-loan"), |row| print::format_id(row.loan_id.0))
        .text(text!("cli-microfinance-guarantor"), |row| print::format_id(row.guarantor_account_id.0))
        .number(text!("cli-common-amount"), |row| format_amount(ledger, row.amount))
        .number(text!("cli-microfinance-held"), |row| format_amount(ledger, row.held))
        .number(text!("cli-microfinance-called"), |row| format_amount(ledger, row.called))
        .render_or("")
}

/// Formats pledges as a table, which is empty if there are none.
pub(super) fn pledge_table(ledger: u32, pledges: &[PledgeResponse]) -> String {
    Table::of(pledges)
        .text(text!("cli-microfinance-loan"), |row| print::format_id(row.loan_id.0))
        .text(text!("cli-microfinance-owner"), |row| print::format_id(row.owner_account_id.0))
        .text(text!("cli-microfinance-item"), |row| print::format_id(row.collateral_id.0))
        .number(text!("cli-microfinance-pledged"), |row| format_amount(ledger, row.amount))
        .number(text!("cli-microfinance-cover"), |row| format_amount(ledger, row.cover))
        .render_or("")
}
