//! `fen schedule`: reads loan terms as JSON from standard input and writes the instalment schedule to
//! standard output.
//!
//! `fen-terms` does the calculation; this module only handles input and output. The result is one line of
//! JSON, or a table with `--table`.

use crate::exit::{Exit, Failure, print_text};
use crate::i18n;
use crate::print::{self, Table};
use clap::Args;
use fen_json::terms::parse_loan_terms;
use fen_json::{FieldError, parse};
use fen_tabular::read_document;
use fen_terms::{AnnualCost, Currency, Money, Schedule};
use fen_workflows::loan::{LoanEstimate, estimate_loan};
use std::io::Read as _;

/// The maximum input size. A loan with 1,200 dates and 10,000 fees needs a tenth of it.
const INPUT_SIZE_MAX: u64 = 4 << 20;

/// Calculate a loan's instalment schedule from terms, read as JSON.
#[derive(Args, Debug)]
#[command(after_help = r#"Example:
  fen schedule <<'END'
  {"principal": "10000.00", "currency": "CNY", "annual_rate": "7.2", "periods": 12,
   "period": {"unit": "month", "every": 1}, "amortisation": "equal_instalment", "interest": "declining",
   "interest_accrual": "daily", "day_count": "act/365", "disbursed_on": "2026-03-02",
   "rounding": {"mode": "half_even", "to": "0.01"}}
  END

Amounts (in major units) and rates (in per cent) are strings. daily_rate can replace annual_rate, and due_dates can replace periods and period.

Optional fields: first_due_on, rounding.instalment_to, down_payment_percent, flat_base (financed|drawn),
grace {principal, interest, interest_free}, disbursements [{on, amount}], later_draws (remaining_term|whole_term), fees [{on, amount}].

In the output, annual_cost is the effective annual cost of the loan with all fees (internal rate of return, compound, over 365 days), in per cent;
null if less is repaid than was lent."#)]
pub(crate) struct Arguments {
    /// Print a table instead of JSON.
    #[arg(long, conflicts_with = "json")]
    table: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let text = read_terms()?;
    let json = parse(&text).map_err(|malformed| {
        Failure::rejected(translate!("cli-common-terms-are", malformed = malformed.display_with_line(&text)))
            .with_help(text!("cli-schedule-fen-schedule-help-shows-example-terms"))
    })?;
    let (terms, currency) = parse_loan_terms(&json).map_err(|invalid| {
        invalid_terms(&invalid, text!("cli-schedule-fen-schedule-help-lists-all-fields"))
    })?;
    let LoanEstimate { schedule, annual_cost: cost } = estimate_loan(&terms).map_err(|status| {
        Failure::rejected(format!("{}: {status}", status.field()))
            .with_status(status.name())
            .with_help(i18n::remedy_for_invalid_terms("loan", status.name(), status.help()))
    })?;
    print_text(&if arguments.table {
        render_schedule_table(&schedule, currency, cost)
    } else {
        json_line(&schedule, currency, cost)
    })
}

/// Reads the terms from standard input, up to the size limit.
pub(crate) fn read_terms() -> Result<String, Failure> {
    let mut input = Vec::new();
    std::io::stdin()
        .lock()
        .take(INPUT_SIZE_MAX + 1)
        .read_to_end(&mut input)
        .map_err(|error| Failure::unreachable(translate!("cli-common-cannot-read-standard-input", error)))?;
    if u64::try_from(input.len()).is_ok_and(|size| size > INPUT_SIZE_MAX) {
        return Err(Failure::rejected(translate!(
            "cli-schedule-terms-are-longer-than-bytes",
            input_size_max = INPUT_SIZE_MAX
        )));
    }
    read_document(&input[..])
        .map_err(|error| Failure::rejected(translate!("cli-schedule-terms-error", error)))
}

pub(crate) fn invalid_terms(invalid: &FieldError, help: &str) -> Failure {
    let location = if invalid.field.is_empty() { text!("cli-common-terms") } else { invalid.field.as_str() };
    Failure::rejected(format!("{location}: {}", invalid.reason)).with_help(help)
}

fn json_line(schedule: &Schedule, currency: Currency, cost: Option<AnnualCost>) -> String {
    let money = |money: Money| money.display(currency.decimals());
    let rows = schedule.instalments.iter().map(|row| {
        let [principal, interest, fees, total, outstanding] =
            [row.principal, row.interest, row.fees, row.total, row.outstanding].map(money);
        format!(
            "{{\"n\":{},\"due\":\"{}\",\"principal\":\"{principal}\",\"interest\":\"{interest}\",\"fees\":\"{fees}\",\
             \"total\":\"{total}\",\"outstanding\":\"{outstanding}\"}}",
            row.n, row.due
        )
    });
    let (rows, [interest, total]) =
        (rows.collect::<Vec<_>>().join(","), [schedule.total_interest, schedule.total].map(money));
    let cost = serde_json::Value::from(cost.map(|cost| cost.to_string()));
    format!(
        "{{\"instalments\":[{rows}],\"total_interest\":\"{interest}\",\"total\":\"{total}\",\"annual_cost\":{cost}}}\n"
    )
}

fn render_schedule_table(schedule: &Schedule, currency: Currency, cost: Option<AnnualCost>) -> String {
    let money = |money: Money| print::unsigned_money(currency.number(), money.get());
    let table = Table::of(&schedule.instalments)
        .number(text!("cli-common-n"), |row| row.n)
        .text(text!("cli-common-due"), |row| row.due)
        .number(text!("cli-common-principal"), |row| money(row.principal))
        .number(text!("cli-common-interest"), |row| money(row.interest))
        .number(text!("cli-common-fees"), |row| money(row.fees))
        .number(text!("cli-schedule-total"), |row| money(row.total))
        .number(text!("cli-common-outstanding"), |row| money(row.outstanding));
    let cost = cost.map_or_default(|cost| translate!("cli-schedule-annualised-cost-cost", cost));
    let totals = translate_paragraph!(
        "cli-schedule-interest-total-payable",
        currency,
        total_interest = money(schedule.total_interest),
        total = money(schedule.total),
        cost
    );
    table.render() + &totals
}
