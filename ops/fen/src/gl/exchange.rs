//! `fen gl positions`, `revalue` and `exchange`: foreign currency commands.

use super::{ChartArguments, format_net_balance, minor_net_balance};
use crate::argument_error::ArgumentError;
use crate::exit::{Exit, Failure, print_json, print_stdout, print_text, to_json_line};
use crate::ids::parse_id_or_iban;
use crate::order;
use crate::print::{self, Table};
use clap::Args;
use fen_accounting::exchange::{
    self, CurrencyPosition, ExchangeOrder, PositionRevaluation, current_rate_date,
};
use fen_accounting::{DebitsAndCredits, PostingSide};
use fen_book::TransferId;
use fen_terms::Day;
use fen_workflows::period::plan_revaluation;
use serde_json::json;
use std::path::PathBuf;

/// Show the bank's position in each foreign currency, and its cost.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl positions --data ./books
  fen gl positions --endpoint 127.0.0.1:7001 --certificates fen-dev

A position is the bank's assets minus its liabilities in a currency. This year's income and expense in that currency are shown separately
and added to the position when the year is closed. `fen gl revalue --preview` shows the value of both.")]
pub(super) struct PositionsArguments {
    #[command(flatten)]
    charted: ChartArguments,
}

/// Revalue all foreign currency positions at today's rates, and post the gain or loss.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl revalue --rates rates.csv --data ./books --preview
  fen gl revalue --rates rates.csv --data ./books
  fen gl revalue --rates rates.csv --on 2026-12-31 --data ./books

A line of the rates file looks like USD,7.1054. The optional column `per` gives the number of units that the rate is for, and `date` the day
from which it applies: the latest rate up to the business date is used. Entries are booked on the business date, so revalue before day-end.
Foreign currency income is converted at the rate of its day; any later change in value is a gain or a loss. Safe to repeat.
Exit codes: 0 done, 1 a rate is missing.")]
pub(super) struct RevalueArguments {
    #[command(flatten)]
    charted: ChartArguments,
    /// Exchange rates: a CSV with the columns currency and rate [default: those of `fen gl rates`].
    #[arg(long, value_name = "FILE")]
    rates: Option<PathBuf>,
    /// Revalue as of the end of this closed day, by late entries: see `fen gl adjust` [default: the business date].
    #[arg(long, value_name = "DATE", value_parser = crate::ids::parse_day)]
    on: Option<Day>,
    /// Show what would be posted, and post nothing.
    #[arg(long)]
    preview: bool,
}

/// Exchange currency: pay from an account in one currency to an account in another.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl exchange 1001 1002 1000.00 --rates rates.csv --margin 0.5 --data ./books
  fen gl exchange 1001 1002 1000.00 --rates rates.csv --preview --data ./books

Like `fen pay`, it debits FROM and credits TO. So to buy dollars with the bank's own cash, FROM is its dollar account, and the amount is in dollars.
The margin is shown and booked to a separate account. All entries are booked atomically. With --id the command is safe to repeat.
Exit codes: 0 done, 1 rejected.")]
pub(super) struct CurrencyExchangeArguments {
    /// The account that pays.
    #[arg(value_name = "FROM", value_parser = parse_id_or_iban)]
    from: u128,
    /// The account that is paid, in the other currency.
    #[arg(value_name = "TO", value_parser = parse_id_or_iban)]
    to: u128,
    /// The amount in the paying account's currency, such as 250.00.
    amount: String,
    #[command(flatten)]
    charted: ChartArguments,
    /// Exchange rates: a CSV with the columns currency and rate [default: those of `fen gl rates`].
    #[arg(long, value_name = "FILE")]
    rates: Option<PathBuf>,
    /// The bank's margin, in per cent [default: that of the rates, which is 0 in a file].
    #[arg(long, value_name = "PERCENT", value_parser = parse_margin)]
    margin: Option<u32>,
    /// An id for this exchange, which makes it safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    /// Show the amount received, and post nothing.
    #[arg(long)]
    preview: bool,
}

/// Parses a percentage into parts per million.
pub(super) fn parse_margin(text: &str) -> Result<u32, ArgumentError> {
    fen_json::exchange::parse_margin(text)
        .ok_or_else(|| ArgumentError::InvalidExchangeMargin { text: text.to_owned() })
}

/// Runs `fen gl positions`.
pub(super) fn show_currency_positions(arguments: &PositionsArguments, json: bool) -> Result<Exit, Failure> {
    let chart = arguments.charted.read()?;
    let base_currency = chart.currency;
    let connection = arguments.charted.books.open()?;
    let positions = exchange::positions_with_unclosed_income(connection.as_ref(), &chart)?;
    for omitted in exchange::unmapped_foreign_balances(connection.as_ref(), &chart)? {
        eprintln!("fen: {}", translate!("cli-gl-not-included-run-fen-gl-chart-file", omitted));
    }
    if json {
        let line = |(position, result): &(CurrencyPosition, DebitsAndCredits)| {
            let ledger = position.ledger;
            json!({"currency": print::currency(ledger), "ledger": ledger,
                "position": minor_net_balance(&position.foreign_amount, PostingSide::Credit),
                "cost": minor_net_balance(&position.base_currency_cost, PostingSide::Debit),
                "result_not_closed": minor_net_balance(result, PostingSide::Credit)})
        };
        let lines: Vec<_> = positions.iter().map(line).collect();
        return print_json(&json!({"currency": base_currency.code(), "positions": lines}));
    }
    if positions.is_empty() {
        return print_text(&translate_line!("cli-gl-bank-has-no-position-in-foreign-currency"));
    }
    let has_results = positions.iter().any(|(_, result)| !result.is_balanced());
    let table = Table::of(&positions)
        .text(text!("cli-common-currency"), |(row, _)| print::currency(row.ledger))
        .number(text!("cli-gl-position"), |(row, _)| {
            format_net_balance(row.ledger, &row.foreign_amount, PostingSide::Credit)
        })
        .number(text!("cli-gl-cost"), |(row, _)| {
            format_net_balance(base_currency.number(), &row.base_currency_cost, PostingSide::Debit)
        })
        .number(text!("cli-gl-result-not-closed-yet"), |(row, result)| {
            format_net_balance(row.ledger, result, PostingSide::Credit)
        })
        .only_if(has_results);
    print_text(&translate!("cli-gl-costs-in-base-currency-table", base_currency, table = table.render()))
}

/// Runs `fen gl revalue`.
pub(super) fn revalue_positions(arguments: &RevalueArguments, json: bool) -> Result<Exit, Failure> {
    let chart = arguments.charted.read()?;
    let connection = arguments.charted.books.open()?;
    let rates = arguments.charted.require_rates(&chart, arguments.rates.as_deref(), connection.as_ref())?;
    let revalued = plan_revaluation(connection.as_ref(), &chart, &rates, arguments.on)?;
    let posted = if arguments.preview {
        0
    } else {
        exchange::post_revaluation(connection.as_ref(), chart.currency, &revalued)?
    };
    let base_currency = chart.currency.number();
    let sign = |(side, amount): (PostingSide, u128), normal_side: PostingSide| {
        if side == normal_side || amount == 0 { "" } else { "-" }
    };
    if json {
        let line = |line: &PositionRevaluation| {
            let (worth, result) = (line.market_value, line.gain_or_loss);
            json!({"currency": print::currency(line.position.ledger), "ledger": line.position.ledger,
                "worth": format!("{}{}", sign(worth, PostingSide::Debit), worth.1),
                "result": format!("{}{}", sign(result, PostingSide::Credit), result.1),
                "transfer_id": line.entry.map(|entry| entry.id.get().to_string())})
        };
        let lines: Vec<_> = revalued.iter().map(line).collect();
        return print_json(&json!({"currency": chart.currency.code(), "positions": lines, "posted": posted}));
    }
    let signed = |amount: (PostingSide, u128), normal_side| {
        format!("{}{}", sign(amount, normal_side), print::unsigned_money(base_currency, amount.1))
    };
    let out = Table::of(&revalued)
        .text(text!("cli-common-currency"), |line| print::currency(line.position.ledger))
        .number(text!("cli-gl-position"), |line| {
            format_net_balance(line.position.ledger, &line.position.foreign_amount, PostingSide::Credit)
        })
        .number(text!("cli-gl-cost"), |line| {
            format_net_balance(base_currency, &line.position.base_currency_cost, PostingSide::Debit)
        })
        .number(text!("cli-gl-worth"), |line| signed(line.market_value, PostingSide::Debit))
        .number(text!("cli-gl-gain"), |line| signed(line.gain_or_loss, PostingSide::Credit))
        .render();
    let summary = match (arguments.preview, posted) {
        (true, _) => translate_paragraph!("cli-gl-nothing-was-posted"),
        (false, 0) => translate_paragraph!("cli-gl-every-position-is-already-at-its-current"),
        (false, posted) => translate_paragraph!("cli-gl-posted-posted", posted),
    };
    print_text(&(out + &summary))
}

/// Runs `fen gl exchange`.
pub(super) fn run_currency_exchange(
    arguments: &CurrencyExchangeArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let chart = arguments.charted.read()?;
    let connection = arguments.charted.books.open()?;
    let rates = arguments.charted.require_rates(&chart, arguments.rates.as_deref(), connection.as_ref())?;
    let [payer, payee] =
        [arguments.from, arguments.to].map(|id| order::require_account(connection.as_ref(), id));
    let (payer, payee) = (payer?, payee?);
    let (from, to, base_currency) = (payer.ledger.get(), payee.ledger.get(), chart.currency.number());
    let amount = order::parse_amount(&arguments.amount, from)?;
    let id = arguments.id.unwrap_or_else(|| order::new_id_for(&[arguments.from, arguments.to]));
    let order = ExchangeOrder { id: TransferId::new(id), payer, payee, amount, margin_ppm: arguments.margin };
    let plan = order.plan(&rates, current_rate_date(connection.as_ref())?)?;
    let is_new = if arguments.preview {
        None
    } else {
        Some(order::require_response_for_id(plan.execute(connection.as_ref()), id)?)
    };
    let print_exchange = |text: &str| {
        if arguments.preview { print_stdout(text) } else { order::print_confirmation(text, &[("id", id)]) }
    };
    if json {
        let response = json!({"id": id.to_string(), "paid": amount.to_string(), "received": plan.received_amount.to_string(),
            "margin": plan.margin.to_string(), "margin_ledger": base_currency,
            "status": match is_new { None => "preview", Some(true) => "created", Some(false) => "exists" }});
        return print_exchange(&to_json_line(&response)?).map(|()| Exit::Success);
    }
    let (paid, received) = (order::format_money(from, amount), order::format_money(to, plan.received_amount));
    let margin =
        translate_line!("cli-gl-bank-margin", margin = order::format_money(base_currency, plan.margin));
    print_exchange(&match is_new {
        None => translate!("cli-gl-would-be-exchanged-for", paid, received, margin),
        Some(true) => {
            let (payer, payee) = (print::format_id(arguments.from), print::format_id(arguments.to));
            translate_line!(
                "cli-gl-exchanged-of-for",
                paid,
                payer,
                received,
                payee,
                margin,
                id = print::format_id(id)
            )
        }
        Some(false) => translate_line!("cli-common-this-was-already-done"),
    })?;
    Ok(Exit::Success)
}
