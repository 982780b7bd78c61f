//! `fen interest`: reads a deposit's terms and movements as JSON from standard input, and writes its interest
//! postings to standard output.
//!
//! The calculation is in `fen-deposits`; this module only handles input and output. The result is one line of
//! JSON, or a table with `--table`.

use crate::exit::{Exit, Failure, print_text};
use crate::i18n;
use crate::interest_breakdown::{self, format_major_units};
use crate::print::{self, Table};
use crate::schedule::{invalid_terms, read_terms};
use clap::Args;
use fen_deposits::{DepositStatus, Interest, interest};
use fen_json::{deposits, parse};
use fen_terms::Currency;
use serde_json::Value;

/// Calculate a deposit's interest postings from terms and movements, read as JSON.
#[derive(Args, Debug)]
#[command(after_help = r#"Example:
  fen interest <<'END'
  {"currency": "CNY", "opened_on": "2026-01-05", "through": "2026-07-01",
   "movements": [{"on": "2026-01-05", "amount": "10000.00"}, {"on": "2026-04-10", "amount": "-4000.00"}],
   "annual_rate": "0.35", "day_count": "act/360",
   "posting": {"every": "quarter", "last_day": 20, "booked": "next_day"}}
  END

Amounts (in major units) and rates (in per cent) are strings. `through` is the first day that earns nothing; interest not posted by then is posted
on that day.

Optional fields: tiers [{above, annual_rate}], tier_rule (whole_balance|by_parts), changes [{on, annual_rate or tiers}],
change_rule (by_days|rate_of_posting_day), balance (end_of_day|average|lowest_from_10th|half_months),
minimum {amount, by: day|average}, day_count (act/365, ..., 30/360, months), compounding (none|daily|monthly|quarterly|
half_yearly|yearly|when_posted), rounding {mode, to, each: posting|day|tier}, whole_units,
overdraft {annual_rate, free, charged: beyond_free|all_beyond_free}, withholding {percent, rounding} or a list of them,
introductory {months, annual_rate or tiers}, backdated (rebook|correct_now).
posting {every: day|week|month|quarter|half_year|year|end, last_day, booked: last_day|next_day, year_ends_in}.
For term deposits: term {months or matures_on}, closed_on,
early {way: other_rate|lost_days|rate_cut|rate_of_time_held, annual_rate, less, days, part, held_rates [{months, annual_rate}]},
after_maturity {annual_rate, on: deposit|deposit_and_interest}. docs/deposit-terms.md explains them."#)]
pub(crate) struct Arguments {
    /// Print a table instead of JSON.
    #[arg(long, conflicts_with = "json")]
    table: bool,
    /// Also show how each posting was calculated: balances, days and rates.
    #[arg(long)]
    breakdown: bool,
    /// With --breakdown: show every day on its own line.
    #[arg(long, requires = "breakdown")]
    daily: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let text = read_terms()?;
    let json = parse(&text).map_err(|malformed| {
        Failure::rejected(translate!("cli-common-terms-are", malformed = malformed.display_with_line(&text)))
            .with_help(text!("cli-interest-fen-interest-help-shows-terms"))
    })?;
    let (deposit, currency) = deposits::parse_deposit(&json).map_err(|invalid| {
        invalid_terms(&invalid, text!("cli-interest-fen-interest-help-names-every-field"))
    })?;
    let rejected = |status: DepositStatus| {
        Failure::rejected(format!("{}: {status}", status.field()))
            .with_status(status.name())
            .with_help(i18n::remedy_for_invalid_terms("deposit", status.name(), status.help()))
    };
    let earned = interest(&deposit).map_err(rejected)?;
    let details = if arguments.breakdown {
        fen_deposits::breakdown(&deposit, arguments.daily).map_err(rejected)?.unwrap_or_default()
    } else {
        Vec::new()
    };
    if arguments.table {
        let detail_tables = details.iter().map(|detail| {
            let last = detail.to.plus_days(-1).unwrap_or(detail.to);
            translate_on_new_line!(
                "cli-interest-from-to-last-table",
                from = detail.from,
                last,
                table = interest_breakdown::render_breakdown_table(detail, currency)
            )
        });
        return print_text(&(render_interest_table(&earned, currency) + &detail_tables.collect::<String>()));
    }
    let detail: Vec<Value> =
        details.iter().map(|detail| interest_breakdown::as_json(detail, currency)).collect();
    print_text(&json_line(&earned, currency, arguments.breakdown.then_some(detail)))
}

fn json_line(earned: &Interest, currency: Currency, details: Option<Vec<Value>>) -> String {
    let amount = |minor| format_major_units(minor, currency);
    let postings = earned.postings.iter().map(|line| {
        format!(r#"{{"on":"{}","what":"{}","amount":"{}"}}"#, line.on, line.what, amount(line.amount))
    });
    let postings = postings.collect::<Vec<_>>().join(",");
    let (total, balance) = (amount(earned.total_interest), amount(earned.balance));
    let annual_yield = Value::from(earned.annual_yield.map(|rate| rate.to_string()));
    let details = details.map_or_default(|values| format!(",\"reckoned\":{}", Value::Array(values)));
    format!(
        "{{\"postings\":[{postings}],\"total_interest\":\"{total}\",\"balance\":\"{balance}\",\
         \"annual_yield\":{annual_yield}{details}}}\n"
    )
}

fn render_interest_table(earned: &Interest, currency: Currency) -> String {
    let table = Table::of(&earned.postings)
        .text(text!("cli-common-on"), |line| line.on)
        .text(text!("cli-common-what"), |line| i18n::display_name(line.what.name()))
        .number(text!("cli-common-amount"), |line| print::money(currency.number(), line.amount));
    let yield_rate = earned
        .annual_yield
        .map_or_default(|yield_rate| translate!("cli-interest-yield-rate-year", yield_rate));
    let sums = translate_paragraph!(
        "cli-interest-currency-interest-total-interest-yield-rate-balance",
        currency,
        total_interest = print::money(currency.number(), earned.total_interest),
        yield_rate,
        balance = print::money(currency.number(), earned.balance)
    );
    table.render() + &sums
}
