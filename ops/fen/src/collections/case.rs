//! `fen collections show`, `assign`, `note` and `promise`: the commands on one loan's case.

use super::selection::{borrower_details, case_json, format_amount, format_next_due};
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result, to_json_line};
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id, user_name_parser};
use crate::order::{
    self, accept_with_id, print_confirmation, print_outcome, require_response_for_id, require_success,
};
use crate::print;
use crate::{customer, i18n};
use clap::{ArgGroup, Args};
use fen_connection::Connection;
use fen_customers::{ContactNote, CustomerDetails, DetailField};
use fen_json::collections::{CollectionCase, PaymentPromise};
use fen_ledger::LoanNumber;
use fen_terms::Day;
use fen_workflows::collections;
use serde_json::{Value, json};

/// Show a loan's arrears, its borrower's contact details, the promises to pay and the contact notes.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections show 100 --data ./books")]
pub(super) struct ShowCaseArguments {
    /// The loan.
    #[arg(value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Assign loans to an officer and a branch.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("team").args(["officer", "branch"]).required(true).multiple(true))]
#[command(after_help = "Examples:
  fen collections assign 100 101 --officer anna --branch north --data ./books")]
pub(super) struct AssignCaseArguments {
    /// The loans.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>, required = true)]
    loans: Vec<LoanNumber>,
    /// The loan officer; "" removes the current one.
    #[arg(long, value_name = "NAME")]
    officer: Option<String>,
    /// The branch; "" removes the current one.
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Record a contact with a borrower. The note is personal data, and is erased with the customer.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections note 100 \"Stall closed for a week; will pay on Friday\" --author anna --data ./books")]
pub(super) struct CaseNoteArguments {
    /// The loan.
    #[arg(value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The text of the note.
    text: String,
    /// The collector who made the contact.
    #[arg(long, value_name = "NAME", value_parser = user_name_parser())]
    author: String,
    /// An id for this note, which makes it safe to repeat [default: a new one].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Record a borrower's promise to pay. The day-end of its date marks it as kept or broken.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections promise 100 300.00 2026-04-10 --data ./books")]
pub(super) struct PaymentPromiseArguments {
    /// The loan.
    #[arg(value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The amount, such as 300.00.
    amount: String,
    /// The last day for the payment.
    #[arg(value_parser = parse_day)]
    date: Day,
    /// An id for this promise, which makes it safe to repeat [default: a new one].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

fn require_collection_case(books: &dyn Connection, loan: LoanNumber) -> Result<CollectionCase, Failure> {
    collections::find_collection_case(books, loan)?.ok_or_else(|| {
        Failure::not_found(translate!("cli-collections-unknown-loan", loan = print::format_id(loan.get())))
    })
}

fn format_case_details(case: &CollectionCase, details: &CustomerDetails) -> String {
    let detail = |field| details.get(field).replace('\n', ", ");
    let rows = [
        (text!("cli-collections-loan"), print::format_id(case.loan_id.0)),
        (text!("cli-collections-borrower"), detail(DetailField::Name)),
        (text!("cli-collections-phone"), detail(DetailField::Phone)),
        (text!("cli-collections-email"), detail(DetailField::Email)),
        (text!("cli-collections-address"), detail(DetailField::Address)),
        (text!("cli-collections-days-past-due"), case.days_past_due.to_string()),
        (text!("cli-collections-overdue"), format_amount(case.ledger, case.overdue)),
        (text!("cli-collections-principal"), format_amount(case.ledger, case.principal)),
        (text!("cli-collections-next-due"), format_next_due(case)),
        (text!("cli-collections-officer"), case.officer.clone()),
        (text!("cli-collections-branch"), case.branch.clone()),
        (text!("cli-collections-last-reminder"), case.reminded_on.map_or_default(|day| day.0.to_string())),
    ];
    print::labelled_texts(rows.into_iter().filter(|(_, value)| !value.is_empty()))
}

fn format_payment_promise(ledger: u32, promise: &PaymentPromise) -> String {
    translate_line!(
        "cli-collections-promise-line",
        amount = format_amount(ledger, promise.amount),
        date = promise.due_on.0,
        state = i18n::translate_name(&promise.state),
        paid = format_amount(ledger, promise.paid)
    )
}

/// Runs `fen collections show`.
pub(super) fn show_case(arguments: &ShowCaseArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let case = require_collection_case(books.as_ref(), arguments.loan)?;
    let details = borrower_details(customer::open_customer_file(&arguments.books)?.as_ref(), &case)?;
    let mut notes = details.contact_notes();
    notes.retain(|note| note.loan_id == arguments.loan.get());
    let mut document = case_json(&case, &details);
    document["notes"] = notes.iter().map(ContactNote::to_json).collect::<Value>();
    let mut text = format_case_details(&case, &details);
    text.extend(case.promises.iter().map(|promise| format_payment_promise(case.ledger, promise)));
    text.extend(notes.iter().map(|note| format!("{} {}: {}\n", note.contacted_on, note.author, note.text)));
    print_result(json, &document, &text)
}

/// Runs `fen collections assign`.
pub(super) fn assign_cases(arguments: &AssignCaseArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let cases = arguments.loans.iter().map(|loan| require_collection_case(books.as_ref(), *loan));
    let (officer, branch) = (arguments.officer.as_deref(), arguments.branch.as_deref());
    for case in cases.collect::<Result<Vec<_>, Failure>>()? {
        let outcome =
            require_success(collections::assign_loan_officer(books.as_ref(), &case, officer, branch)?)?;
        let message = translate!("cli-collections-assigned", loan = print::format_id(case.loan_id.0));
        print_outcome(&outcome, &[("loan_id", case.loan_id.0)], &message, json)?;
    }
    Ok(Exit::Success)
}

/// Runs `fen collections note`.
pub(super) fn add_case_note(arguments: &CaseNoteArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let case = require_collection_case(books.as_ref(), arguments.loan)?;
    let id = arguments.id.unwrap_or_else(order::new_id);
    let change =
        collections::contact_note_change(books.as_ref(), &case, id, &arguments.author, &arguments.text)?;
    let sent = customer::open_customer_file(&arguments.books)?.upsert_customers(vec![change]);
    let missing = require_response_for_id(sent, id)?;
    let document = json!({"id": id.to_string(), "missing": missing});
    let message = translate_line!("cli-collections-noted", loan = print::format_id(arguments.loan.get()));
    print_confirmation(&if json { to_json_line(&document)? } else { message }, &[("id", id)])?;
    Ok(Exit::Success)
}

/// Runs `fen collections promise`.
pub(super) fn add_payment_promise(arguments: &PaymentPromiseArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let case = require_collection_case(books.as_ref(), arguments.loan)?;
    let (id, minor) =
        (arguments.id.unwrap_or_else(order::new_id), order::parse_amount(&arguments.amount, case.ledger)?);
    let sent = collections::record_payment_promise(books.as_ref(), &case, id, minor, arguments.date);
    let outcome = accept_with_id(sent, id)?;
    let message = translate!(
        "cli-collections-promised",
        amount = order::format_money(case.ledger, minor),
        date = arguments.date
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}
