//! `fen collections`: a collector's work list and cases, reminders, and the reports on portfolio quality.

mod case;
mod lists;
mod reports;
mod selection;

use crate::exit::{Exit, Failure};
use clap::{Args, Subcommand};

/// Collect overdue loans and report on the portfolio: work lists, notes, promises to pay, reminders, PAR, roll rates, vintages.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collections list --officer anna --days-min 31 --data ./books
  fen collections show 100 --data ./books
  fen collections promise 100 300.00 2026-04-10 --data ./books
  fen collections remind --branch north --letters outbox --data ./books
  fen collections quality --by branch --as-of 2026-03-31 --data ./books")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: CollectionsCommand,
}

#[derive(Subcommand, Debug)]
enum CollectionsCommand {
    List(lists::WorkListArguments),
    Due(lists::DueSoonArguments),
    Show(case::ShowCaseArguments),
    Assign(case::AssignCaseArguments),
    Note(case::CaseNoteArguments),
    Promise(case::PaymentPromiseArguments),
    Remind(lists::RemindArguments),
    /// Show PAR 30, PAR 90, the collection rate and the flows, now or at past month-ends.
    #[command(after_help = "Examples:
  fen collections quality --by officer --data ./books
  fen collections quality --as-of 2026-03-31 --months 11 --data ./books

PAR 30 is the outstanding principal of loans more than 30 days past due, as a share of all outstanding principal. The collection rate is the
principal and interest received in a month, as a share of what fell due in it for the first time.")]
    Quality(reports::ReportArguments),
    /// Show how loans moved between buckets of days past due within a month.
    #[command(after_help = "Examples:
  fen collections roll-rates --as-of 2026-03-31 --data ./books")]
    RollRates(reports::ReportArguments),
    /// Show arrears and write-offs of each month's new loans, by months on book.
    #[command(after_help = "Examples:
  fen collections vintages --by product --data ./books")]
    Vintages(reports::PortfolioBreakdownArguments),
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        CollectionsCommand::List(arguments) => lists::list_overdue_loans(arguments, json),
        CollectionsCommand::Due(arguments) => lists::list_loans_due_soon(arguments, json),
        CollectionsCommand::Show(arguments) => case::show_case(arguments, json),
        CollectionsCommand::Assign(arguments) => case::assign_cases(arguments, json),
        CollectionsCommand::Note(arguments) => case::add_case_note(arguments, json),
        CollectionsCommand::Promise(arguments) => case::add_payment_promise(arguments, json),
        CollectionsCommand::Remind(arguments) => lists::run_reminders(arguments, json),
        CollectionsCommand::Quality(arguments) => reports::run_quality_report(arguments, json),
        CollectionsCommand::RollRates(arguments) => reports::roll_rates(arguments, json),
        CollectionsCommand::Vintages(arguments) => reports::show_vintage_curves(arguments, json),
    }
}
