//! `fen turnover`: prints the amounts booked and reserved by ledger and code, for a period or per day.
//!
//! Tested by `ops/fen/tests/feed.rs`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::ids;
use crate::print::{self, Column, count};
use clap::Args;
use fen_json::report;
use fen_ledger::{AccountId, BusinessDate, Period, Total, TurnoverGranularity, TurnoverQuery, Turnovers};
use fen_terms::Day;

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
    let bound = |day: Option<Day>, fallback: Day| BusinessDate::new(day.unwrap_or(fallback).number());
    let period = if arguments.from.is_none() && arguments.to.is_none() {
        Period::All
    } else {
        Period::Booked { first: bound(arguments.from, Day::MIN), last: bound(arguments.to, Day::MAX) }
    };
    let request = TurnoverQuery {
        account_id: arguments.account.map(AccountId::new),
        ledger: arguments.ledger,
        code: arguments.code,
        period,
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
    let columns = [
        Column::Text(text!("cli-common-date")),
        Column::Text(text!("cli-common-ledger")),
        Column::Text(text!("cli-common-code")),
        Column::Number(text!("cli-turnover-transfers")),
        Column::Number(text!("cli-turnover-booked-sum")),
        Column::Number(text!("cli-turnover-reservations")),
        Column::Number(text!("cli-turnover-reserved-sum")),
    ];
    let money = |ledger: u32, total: Total| {
        total.get().map_or_else(|| total.to_string(), |minor| print::unsigned_money(ledger, minor))
    };
    let rows = turnovers.lines.iter().map(|line| {
        vec![
            line.date.map(report::format_business_date).unwrap_or_default(),
            print::currency(line.ledger),
            line.code.to_string(),
            count(line.posted_count),
            money(line.ledger, line.posted),
            count(line.reserved_count),
            money(line.ledger, line.reserved),
        ]
    });
    if turnovers.lines.is_empty() {
        translate_line!("cli-common-nothing-was-booked")
    } else {
        print::render_table(&columns, rows)
    }
}
