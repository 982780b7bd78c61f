//! A collector's work and the portfolio reports: lists, cases, assignments, promises to pay and reminders.

use crate::calendar::business_date_or_today;
use crate::input::field_error;
use crate::order::{CommandError, CommandOutcome, execute_agreement_command};
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation,
};
use fen_book::collections::{CollectionAction, CollectionCaseOperation, LABEL_BYTES_MAX, is_valid_label};
use fen_book::{AccountId, Amount, BusinessDate, LoanNumber};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_customers::{ContactNote, CustomerDetails};
use fen_json::collections::{
    CollectionCase, LoansDueSoonQuery, PortfolioQuality, PortfolioQuery, RollRates, VintageCurves, WorkList,
    WorkListQuery,
};
use fen_json::report::{TypedReportQuery, format_business_date};
use fen_json::responses::Date;
use fen_terms::Day;

/// Runs a report query that has exactly one result.
fn run_single_report<Q: TypedReportQuery>(
    books: &dyn Connection,
    query: Q,
) -> Result<Q::Output, ConnectionError> {
    let result = books.run_report(query)?.pop().flatten();
    result.ok_or_else(|| ConnectionError::Unreachable("the ledger returned an empty report".to_owned()))
}

/// Returns a page of the overdue loans.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn overdue_loans(books: &dyn Connection, query: WorkListQuery) -> Result<WorkList, ConnectionError> {
    run_single_report(books, report_query::OverdueLoans(query))
}

/// Returns a page of the loans with an instalment due in the next days.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn loans_due_soon(books: &dyn Connection, query: LoansDueSoonQuery) -> Result<WorkList, ConnectionError> {
    run_single_report(books, report_query::Dues(query))
}

/// Returns a loan's collections case, if the loan exists.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn find_collection_case(
    books: &dyn Connection,
    loan: LoanNumber,
) -> Result<Option<CollectionCase>, ConnectionError> {
    Ok(books.run_report(report_query::CollectionCases(vec![loan]))?.pop().flatten())
}

/// Rejects a date that is not a month-end.
fn require_month_end(query: &PortfolioQuery) -> Result<Option<Day>, ConnectionError> {
    match query.as_of {
        Some(day) if !day.is_month_end() => {
            Err(ConnectionError::invalid_request(format!("as_of: {day} is not the last day of a month")))
        }
        as_of => Ok(as_of),
    }
}

/// Rejects a month-end that some shard has not closed.
fn require_month_closed(as_of: Option<Day>, business_date: Option<Date>) -> Result<(), ConnectionError> {
    match as_of.filter(|day| business_date.is_none_or(|today| today.0 <= *day)) {
        Some(day) => {
            Err(ConnectionError::invalid_request(format!("as_of: day-end has not closed {day} yet")))
        }
        None => Ok(()),
    }
}

/// Returns the portfolio at risk, the collection rate and the flows.
///
/// # Errors
/// Same as [`Connection::read`]. A date that is not a closed month-end is rejected.
pub fn portfolio_quality(
    books: &dyn Connection,
    query: PortfolioQuery,
) -> Result<PortfolioQuality, ConnectionError> {
    let as_of = require_month_end(&query)?;
    let report = run_single_report(books, report_query::Quality(query))?;
    require_month_closed(as_of, report.business_date).map(|()| report)
}

/// Returns the loan portfolio's roll rates.
///
/// # Errors
/// Same as [`portfolio_quality`].
pub fn roll_rates(books: &dyn Connection, query: PortfolioQuery) -> Result<RollRates, ConnectionError> {
    let as_of = require_month_end(&query)?;
    let report = run_single_report(books, report_query::Rolls(query))?;
    require_month_closed(as_of, report.business_date).map(|()| report)
}

/// Returns the loan portfolio's vintage curves.
///
/// # Errors
/// Same as [`portfolio_quality`].
pub fn vintage_curves(
    books: &dyn Connection,
    query: PortfolioQuery,
) -> Result<VintageCurves, ConnectionError> {
    let as_of = require_month_end(&query)?;
    let report = run_single_report(books, report_query::Vintages(query))?;
    require_month_closed(as_of, report.business_date).map(|()| report)
}

/// Returns the number of a loan's borrower in the customer file.
pub fn borrower_customer_number(case: &CollectionCase) -> u64 {
    crate::customer::customer_number(case.account_id.0)
}

/// Builds the change to the borrower's record that adds a contact note, dated on the business date.
///
/// # Errors
/// Returns an error if the author or the text is invalid, or the ledger request fails.
pub fn contact_note_change(
    books: &dyn Connection,
    case: &CollectionCase,
    id: u128,
    author: &str,
    text: &str,
) -> Result<(u64, CustomerDetails), CommandError> {
    let note = ContactNote {
        id,
        contacted_on: format_business_date(business_date_or_today(books)?),
        loan_id: case.loan_id.0,
        author: author.to_owned(),
        text: text.to_owned(),
    };
    match note.validation_error() {
        Some(error) => Err(field_error(error.field(), error.to_string()).into()),
        None => Ok((borrower_customer_number(case), CustomerDetails::default().with_contact_note(&note))),
    }
}

fn build_collection_command(case: &CollectionCase, act: CollectionAction) -> AgreementOperation {
    AgreementOperation {
        account_id: AccountId::new(case.account_id.0),
        effective_on: BusinessDate::default(),
        act: AgreementAction::Collections(CollectionCaseOperation {
            loan_id: LoanNumber(case.loan_id.0),
            act,
        }),
    }
}

/// Assigns a loan to an officer and a branch. `None` keeps a value, and an empty text removes it.
///
/// # Errors
/// Returns an error if a name is invalid or there is no outcome.
pub fn assign_loan_officer(
    books: &dyn Connection,
    case: &CollectionCase,
    officer: Option<&str>,
    branch: Option<&str>,
) -> Result<CommandOutcome, CommandError> {
    let label = |field: &str, text: Option<&str>| match text.map(str::trim) {
        Some(text) if !is_valid_label(text) => Err(field_error(
            field,
            format!("must be at most {LABEL_BYTES_MAX} bytes, without control characters"),
        )),
        text => Ok(text.map(str::to_owned)),
    };
    let act =
        CollectionAction::Assign { officer: label("officer", officer)?, branch: label("branch", branch)? };
    execute_agreement_command(books, build_collection_command(case, act))
}

/// Records a promise to pay `minor` units by a day.
///
/// # Errors
/// Returns an error if there is no outcome. A retry with the same id is idempotent.
pub fn record_payment_promise(
    books: &dyn Connection,
    case: &CollectionCase,
    id: u128,
    minor: u128,
    due_on: Day,
) -> Result<CommandOutcome, CommandError> {
    let act = CollectionAction::Promise { id, amount: Amount::new(minor), due_on };
    execute_agreement_command(books, build_collection_command(case, act))
}

/// Records a reminder for each loan, and returns the outcomes in order.
///
/// # Errors
/// Returns an error if there is no outcome. A retry on the same business date is idempotent.
pub fn record_reminders(
    books: &dyn Connection,
    cases: &[CollectionCase],
) -> Result<Vec<CommandOutcome>, CommandError> {
    let mut outcomes = Vec::with_capacity(cases.len());
    for chunk in cases.chunks(AGREEMENT_OPERATIONS_MAX) {
        let orders =
            chunk.iter().map(|case| build_collection_command(case, CollectionAction::Remind)).collect();
        let results = books.execute_agreement_command(&AgreementCommand::Orders(orders))?;
        outcomes.extend(results.iter().map(CommandOutcome::from));
    }
    Ok(outcomes)
}
