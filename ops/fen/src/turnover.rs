//! `fen turnover`: prints the amounts booked and reserved by ledger and code, for a period or per day.
//!
//! Tested by `ops/fen/tests/feed.rs`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::ids;
use crate::print::{self, Table, count, format_total};
use clap::Args;
use fen_json::report;
use fen_ledger::{AccountId, TurnoverGranularity, TurnoverQuery, Turnovers};
use fen_terms::Day;
use fen_workflows::calendar::booking_period;

/// Show sums and counts of transfers by ledger and code, in total or per day.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen turnover --data ./books --from 2026-03-01 --to 2026-03-31
  fen turnover --data ./books --by-day --code 9101
  fen turnover --data ./books --account 1001
  fen turnover --endpoint 127.0.0.1:7001 --certificates fen-dev --from 2026-03-01 --to 2026-03-31

Dates are business dates of booking. On a cluster a cross-shard transfer counts once. Exits 1 if part of the history is corrupt: that part is
reported, and the rest is counted.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    books: LedgerArguments,
    /// From this business date.
    #[arg(long, value_name = "DATE", value_parser = ids::parse_day)]
    from: Option<Day>,
    /// Up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = ids::parse_day)]
    to: Option<Day>,
    /// Show each day separately.
    #[arg(long)]
    by_day: bool,
    /// Only this account's transfers.
    #[arg(long, value_parser = ids::parse_id_or_iban)]
    account: Option<u128>,
    /// Only this ledger: a currency's ISO 4217 number, such as 156.
    #[arg(long)]
    ledger: Option<u32>,
    /// Only transfers with this code.
    #[arg(long)]
    code: Option<u16>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let request = TurnoverQuery {
        account_id: arguments.account.map(AccountId::new),
        ledger: arguments.ledger,
        code: arguments.code,
        period: booking_period(arguments.from, arguments.to),
        split: if arguments.by_day { TurnoverGranularity::Days } else { TurnoverGranularity::Whole },
    };
    let turnovers = arguments.books.open()?.turnover(request)?;
    for error in &turnovers.faults {
        eprintln!("fen: {error}");
    }
    print_stdout(&if json { report::format_turnover(&turnovers) + "\n" } else { format_text(&turnovers) })?;
    Ok(if turnovers.faults.is_empty() { Exit::Success } else { Exit::Rejected })
}

fn format_text(turnovers: &Turnovers) -> String {
    Table::of(&turnovers.lines)
        .text(text!("cli-common-date"), |line| line.date.map_or_default(report::format_business_date))
        .text(text!("cli-common-ledger"), |line| print::currency(line.ledger))
        .text(text!("cli-common-code"), |line| line.code)
        .number(text!("cli-turnover-transfers"), |line| count(line.posted_count))
        .number(text!("cli-turnover-booked-sum"), |line| format_total(line.ledger, line.posted))
        .number(text!("cli-turnover-reservations"), |line| count(line.reserved_count))
        .number(text!("cli-turnover-reserved-sum"), |line| format_total(line.ledger, line.reserved))
        .render_or(&translate_line!("cli-common-nothing-was-booked"))
}
