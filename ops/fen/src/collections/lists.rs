//! `fen collections list`, `due` and `remind`.

use super::selection::{LoanSelection, borrower_details, case_json, format_amount, format_next_due};
use crate::books::LedgerArguments;
use crate::customer;
use crate::document::{self, DocumentOptions};
use crate::exit::{Exit, Failure, print_result};
use crate::order;
use crate::print::{self, Table};
use clap::Args;
use fen_connection::Connection;
use fen_customers::DetailField;
use fen_json::collections::{
    LOANS_PER_PAGE_MAX, ListCursor, LoansDueSoonQuery, WorkList, WorkListQuery, WorkListSortOrder,
};
use fen_workflows::collections;
use serde_json::{Value, json};
use std::path::PathBuf;

/// List the overdue loans with their borrowers' contact details, most days past due first.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections list --data ./books
  fen collections list --branch north --days-min 31 --days-max 90 --by-amount --data ./books")]
pub(super) struct WorkListArguments {
    #[command(flatten)]
    overdue: OverdueSelection,
    /// Only loans with at least this much outstanding principal, such as 500.00.
    #[arg(long, value_name = "AMOUNT")]
    amount_min: Option<String>,
    /// The currency of --amount-min, as an ISO 4217 code [default: that of the loans].
    #[arg(long, value_name = "CODE", value_parser = crate::ids::parse_currency)]
    currency: Option<fen_terms::Currency>,
    /// Put the largest outstanding principal first.
    #[arg(long)]
    by_amount: bool,
    /// List the written-off and charged-off loans that are still owed, instead of the open ones.
    #[arg(long)]
    written_off: bool,
    #[command(flatten)]
    page: PageArguments,
    #[command(flatten)]
    books: LedgerArguments,
}

/// List the loans with an instalment due in the next days, earliest first.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections due --days 3 --officer anna --data ./books")]
pub(super) struct DueSoonArguments {
    /// The number of days after the business date to include.
    #[arg(long, value_name = "N", default_value_t = 7, value_parser = clap::value_parser!(u32).range(..=366))]
    days: u32,
    #[command(flatten)]
    selection: LoanSelection,
    #[command(flatten)]
    page: PageArguments,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Remind the borrowers of all selected loans, by events in the change feed and optionally by letters.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections remind --days-min 7 --letters outbox --data ./books
  fen collections remind --due-within 3 --data ./books

A loan gets at most one reminder event per business day, so the command is safe to repeat.")]
pub(super) struct RemindArguments {
    #[command(flatten)]
    overdue: OverdueSelection,
    /// Remind of the instalments due in the next N days, instead of overdue ones.
    #[arg(long, value_name = "N", conflicts_with_all = ["days_min", "days_max", "letters"])]
    #[arg(value_parser = clap::value_parser!(u32).range(..=366))]
    due_within: Option<u32>,
    /// Also write a PDF letter for each loan into this directory.
    #[arg(long, value_name = "DIR")]
    letters: Option<PathBuf>,
    #[command(flatten)]
    documents: DocumentOptions,
}

#[derive(Args, Debug)]
struct OverdueSelection {
    /// Only loans at least this many days past due.
    #[arg(long, value_name = "N")]
    days_min: Option<u32>,
    /// Only loans at most this many days past due.
    #[arg(long, value_name = "N")]
    days_max: Option<u32>,
    #[command(flatten)]
    selection: LoanSelection,
}

impl OverdueSelection {
    fn to_work_list_query(&self, limit: u32, after_cursor: Option<ListCursor>) -> WorkListQuery {
        let (filter, days_past_due_min) =
            (self.selection.to_loan_filter(), self.days_min.unwrap_or_default());
        WorkListQuery {
            filter,
            days_past_due_min,
            days_past_due_max: self.days_max,
            limit,
            after_cursor,
            ..WorkListQuery::default()
        }
    }
}

#[derive(Args, Debug)]
struct PageArguments {
    /// The number of loans on a page.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=500))]
    limit: u32,
    /// Show the next page: the cursor printed at the end of the previous one.
    #[arg(long, value_name = "CURSOR")]
    after: Option<ListCursor>,
}

/// Runs `fen collections list`.
pub(super) fn list_overdue_loans(arguments: &WorkListArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let mut query = WorkListQuery {
        sort: if arguments.by_amount { WorkListSortOrder::Amount } else { WorkListSortOrder::DaysPastDue },
        is_written_off: arguments.written_off,
        ..arguments.overdue.to_work_list_query(arguments.page.limit, arguments.page.after)
    };
    if let Some(minimum) = &arguments.amount_min {
        // The ledger rejects a minimum unless all selected loans have one currency, so any of them shows it.
        let any_loan = WorkListQuery { principal_min: 1, limit: 1, after_cursor: None, ..query.clone() };
        let ledger =
            collections::overdue_loans(books.as_ref(), any_loan)?.loans.first().map(|case| case.ledger);
        if let Some(ledger) =
            ledger.filter(|ledger| arguments.currency.is_some_and(|given| given.number() != *ledger))
        {
            return Err(Failure::usage(translate!(
                "cli-collections-loans-are-in-currency",
                currency = print::currency(ledger)
            )));
        }
        let minimum = ledger.map(|ledger| order::parse_amount(minimum, ledger)).transpose()?.unwrap_or(1);
        query.principal_min = u64::try_from(minimum).unwrap_or(u64::MAX);
    }
    print_page(&collections::overdue_loans(books.as_ref(), query)?, &arguments.books, json)
}

/// Runs `fen collections due`.
pub(super) fn list_loans_due_soon(arguments: &DueSoonArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let PageArguments { limit, after } = arguments.page;
    let query = LoansDueSoonQuery {
        filter: arguments.selection.to_loan_filter(),
        days_ahead: arguments.days,
        limit,
        after_cursor: after,
    };
    print_page(&collections::loans_due_soon(books.as_ref(), query)?, &arguments.books, json)
}

fn print_page(page: &WorkList, books: &LedgerArguments, json: bool) -> Result<Exit, Failure> {
    let file = customer::open_customer_file(books)?;
    let borrowers = page.loans.iter().map(|case| borrower_details(file.as_ref(), case));
    let borrowers = borrowers.collect::<Result<Vec<_>, Failure>>()?;
    let cases = || page.loans.iter().zip(&borrowers);
    let mut document = json!(page);
    document["loans"] = cases().map(|(case, details)| case_json(case, details)).collect::<Value>();
    let table = Table::of(cases())
        .number(text!("cli-collections-loan"), |(case, _)| print::format_id(case.loan_id.0))
        .text(text!("cli-collections-borrower"), |(_, details)| details.get(DetailField::Name))
        .text(text!("cli-collections-phone"), |(_, details)| {
            details.get(DetailField::Phone).replace('\n', " ")
        })
        .number(text!("cli-collections-days-past-due"), |(case, _)| case.days_past_due)
        .number(text!("cli-collections-overdue"), |(case, _)| format_amount(case.ledger, case.overdue))
        .number(text!("cli-collections-principal"), |(case, _)| format_amount(case.ledger, case.principal))
        .text(text!("cli-collections-next-due"), |(case, _)| format_next_due(case))
        .text(text!("cli-collections-officer"), |(case, _)| &case.officer)
        .text(text!("cli-collections-branch"), |(case, _)| &case.branch)
        .text(text!("cli-collections-promise"), |(case, _)| {
            case.promises.last().map_or_default(|promise| {
                format!("{} {}", promise.due_on.0, crate::i18n::translate_name(&promise.state))
            })
        });
    let mut text = translate_line!("cli-collections-page", shown = page.loans.len(), total = page.total)
        + &table.render_or("");
    if let Some(cursor) = &page.next {
        text += &translate_line!("cli-collections-next-page", cursor);
    }
    print_result(json, &document, &text)
}

impl RemindArguments {
    fn fetch_loan_page(
        &self,
        books: &dyn Connection,
        after_cursor: Option<ListCursor>,
    ) -> Result<WorkList, Failure> {
        Ok(match self.due_within {
            Some(days_ahead) => {
                let filter = self.overdue.selection.to_loan_filter();
                collections::loans_due_soon(
                    books,
                    LoansDueSoonQuery { filter, days_ahead, limit: LOANS_PER_PAGE_MAX, after_cursor },
                )?
            }
            None => collections::overdue_loans(
                books,
                self.overdue.to_work_list_query(LOANS_PER_PAGE_MAX, after_cursor),
            )?,
        })
    }
}

/// Runs `fen collections remind`.
pub(super) fn run_reminders(arguments: &RemindArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.documents.books.open()?;
    let (mut loans, mut reminded, mut after) = (Vec::new(), 0_usize, None);
    loop {
        let page = arguments.fetch_loan_page(books.as_ref(), after)?;
        for (case, outcome) in
            page.loans.iter().zip(collections::record_reminders(books.as_ref(), &page.loans)?)
        {
            // The borrower may have repaid the loan since the page was read.
            if outcome.status != "loan_has_nothing_to_collect" {
                reminded += usize::from(!order::require_success(outcome)?.is_duplicate());
                loans.push(case.loan_id.0);
            }
        }
        after = page.next.and_then(|cursor| cursor.parse().ok());
        if after.is_none() {
            break;
        }
    }
    // The documents open the ledger themselves, and a data directory can be open only once.
    drop(books);
    let earlier = loans.len() - reminded;
    let mut text = translate_line!("cli-collections-reminded", reminded, earlier);
    if let Some(folder) = &arguments.letters {
        document::write_letters(&arguments.documents, &loans, folder, |source, loan| {
            source.build_reminder(*loan)
        })?;
        text += &translate_line!("cli-collections-letters", folder = folder.display());
    }
    let document = json!({"reminded": reminded, "already_reminded": earlier, "folder": arguments.letters});
    print_result(json, &document, &text)
}
