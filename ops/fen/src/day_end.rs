//! `fen day-end`: closes business days in chunks, and shows the last closed day.

use crate::batch::{self, LedgerWithPaymentFiles, PaymentFilesLocation, execute_due_payment_files};
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_stdout, print_text};
use crate::i18n;
use crate::ids::parse_day;
use crate::{preview, progress};
use clap::{Args, Subcommand};
use fen_book::BusinessDate;
use fen_book::loan::day_end::{DAYS_PER_DAY_END_MAX, DayEndReply};
use fen_book::loan::status::LoanStatus;
use fen_connection::Connection;
use fen_json::report;
use fen_json::report::format_business_date;
use fen_ledger::BatchEntry;
use fen_ledger::reports::DayEndStatus;
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use fen_workflows::day_end::close_days;
use fen_workflows::files::is_runnable;
use serde::Serialize;
use std::path::PathBuf;

/// Close the business date, or show which day is open.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen day-end status --data ./books
  fen day-end run --data ./books
  fen day-end run --through 2026-03-31 --data ./books
  fen day-end run --endpoint 127.0.0.1:7001 --certificates fen-dev

Day-end first carries out the day's payment files and standing instructions. Then it collects and bills what is due on loans, updates arrears, risk
classes and provisions, posts deposit interest, and moves the business date on.

It can be interrupted and repeated. A closed day cannot be reopened: a day after today, in the local time zone, is rejected.
Exit codes: 0 closed, 1 cannot be closed (already closed, or too far ahead), 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: DayEndCommand,
}

#[derive(Subcommand, Debug)]
enum DayEndCommand {
    /// Close the business date, or all days up to one
    #[command(after_help = "Examples:
  fen day-end run --data ./books
  fen day-end run --through 2026-03-31 --data ./books")]
    Run {
        /// The last day to close [default: the business date].
        #[arg(long, value_name = "DATE", value_parser = parse_day)]
        through: Option<Day>,
        /// Permit days after today, for tests and simulations. `FEN_ALLOW_FUTURE=1` does so for any command or server.
        #[arg(long)]
        allow_future: bool,
        #[command(flatten)]
        books: LedgerArguments,
        /// The directory with payment files and their results [default: batches in the data directory; with --endpoint ./batches].
        #[arg(long, value_name = "DIR")]
        files: Option<PathBuf>,
        /// Processing rules for standing instructions, in TOML; ops/examples/batch.toml explains them.
        #[arg(long, value_name = "RULES.toml")]
        rules: Option<PathBuf>,
    },
    /// Show the business date and the last closed day
    #[command(after_help = "Example:
  fen day-end status --data ./books")]
    Status {
        #[command(flatten)]
        books: LedgerArguments,
    },
}

#[derive(Serialize)]
struct DayEndResultJson<'a> {
    status: &'a str,
    business_date: String,
    loans: u64,
    chunks: u64,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        DayEndCommand::Run { through, allow_future, books, files, rules } => {
            if *allow_future {
                fen_ledger::allow_future_days();
            }
            if preview::is_requested() {
                return preview_day_end(&*books.open()?, *through);
            }
            let rules = batch::load_processing_rules(rules.as_deref())?;
            let location = PaymentFilesLocation::from(books.clone()).with_files_directory(files.clone());
            // With an explicit date, this may be the first command on a new ledger.
            let bank = if through.is_some() { location.open() } else { location.open_existing() };
            close_business_days(&bank?, &rules, *through, json)
        }
        DayEndCommand::Status { books } => {
            let status = books.open()?.day_end_status()?;
            print_text(&if json {
                report::format_day_end_status(&status) + "\n"
            } else {
                format_status(&status)
            })
        }
    }
}

fn last_day_to_close(through: Option<Day>, status: &DayEndStatus) -> Result<BusinessDate, Failure> {
    through.map(BusinessDate::from).or(status.business_date).ok_or_else(|| {
        Failure::rejected(text!("cli-common-ledger-has-no-business-date-yet"))
            .with_help(text!("cli-day-end-specify-day-to-close"))
    })
}

/// Previews the day-end alone. Payment files would run before it, so none may be due.
fn preview_day_end(books: &dyn Connection, through: Option<Day>) -> Result<Exit, Failure> {
    let through = last_day_to_close(through, &books.day_end_status()?)?;
    let is_due = |file: &&BatchEntry| is_runnable(file) && file.next_on <= through;
    if let Some(due) = books.batches(None)?.iter().find(is_due) {
        return Err(Failure::rejected(translate!("cli-preview-file-is-due", file = due.file.message_id)));
    }
    let last = books.run_day_end(through)?;
    if is_day_closed(&last) { Ok(Exit::Success) } else { Err(day_end_failure(through, &last)) }
}

fn close_business_days(
    bank: &LedgerWithPaymentFiles,
    rules: &PaymentFileRules,
    through: Option<Day>,
    json: bool,
) -> Result<Exit, Failure> {
    let status = bank.ledger.day_end_status()?;
    let through = last_day_to_close(through, &status)?;
    let first = status.business_date.map_or(through.get(), BusinessDate::get);
    let days = |until: BusinessDate| u64::try_from(until.get() - first).unwrap_or(0);
    let progress = progress::items_progress_bar(text!("cli-day-end-day-end"), days(through) + 1);
    let mut totals = (0_u64, 0_u64);
    let files =
        |_: &mut _| Ok::<_, Failure>(progress.suspend(|| execute_due_payment_files(bank, rules, json))?.1);
    let last = close_days(&*bank.ledger, through, &mut totals, files, |(loans, chunks), chunk| {
        *loans += u64::from(chunk.loans);
        *chunks += 1;
        progress.set_position(days(chunk.business_date));
    })?;
    let (loans, chunks) = totals;
    progress.finish_and_clear();
    if json {
        let business_date = format_business_date(last.business_date);
        print_json(&DayEndResultJson { status: last.outcome.status.name(), business_date, loans, chunks })?;
    } else if is_day_closed(&last) {
        print_stdout(&translate_line!(
            "cli-day-end-closed-through-changed-business-date-is",
            through = format_business_date(through),
            loans,
            business_date = format_business_date(last.business_date)
        ))?;
    } else {
        return Err(day_end_failure(through, &last));
    }
    Ok(if is_day_closed(&last) { Exit::Success } else { Exit::Rejected })
}

/// Returns whether the day was closed.
fn is_day_closed(chunk: &DayEndReply) -> bool {
    chunk.outcome.status == LoanStatus::Created
}

/// Returns the error that explains why a day was not closed.
fn day_end_failure(through: BusinessDate, last: &DayEndReply) -> Failure {
    let (day, business_date) = (format_business_date(through), format_business_date(last.business_date));
    let status_name = last.outcome.status.name();
    let status = i18n::rejection_message(status_name).unwrap_or(status_name);
    if last.outcome.status == LoanStatus::DayMustFollowBusinessDate {
        let ahead = through.get() - last.business_date.get();
        return Failure::rejected(translate!(
            "cli-day-end-is-days-after-business-date",
            day,
            ahead,
            business_date,
            days_at_once_max = DAYS_PER_DAY_END_MAX,
            status
        ))
        .with_status(status_name)
        .with_help(text!("cli-day-end-check-year-if-it-is-correct-close"));
    }
    Failure::rejected(format!("{day}: {status}"))
        .with_status(status_name)
        .with_help(translate!("cli-day-end-business-date-is-business-date", business_date))
}

fn format_status(status: &DayEndStatus) -> String {
    match (status.business_date, status.last_closed) {
        (None, _) => translate_line!("cli-day-end-there-is-no-business-date-yet"),
        (Some(today), None) => {
            translate_line!("cli-day-end-business-date-is-first", today = format_business_date(today))
        }
        (Some(today), Some((closed, _))) => {
            translate_line!(
                "cli-day-end-business-date-is",
                today = format_business_date(today),
                closed = format_business_date(closed)
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_day_has_no_closed_day() {
        let today = BusinessDate::new(Day::parse("2026-12-20").unwrap().number());
        let first = format_status(&DayEndStatus { business_date: Some(today), ..DayEndStatus::default() });
        assert_eq!(first, "The business date is 2026-12-20, the first day of this ledger.\n");
    }
}
