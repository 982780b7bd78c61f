//! Shows how interest was calculated, as text or JSON: `fen deposit interest` and `fen interest --breakdown`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::print::{self, Table};
use clap::Args;
use fen_book::AccountId;
use fen_deposits::{BREAKDOWN_SCALE, BreakdownLine, InterestBreakdown};
use fen_terms::{Currency, Day, Money};
use fen_workflows::interest::{self, InterestError, InterestPosting, InterestReport};
use serde_json::{Value, json};

/// Show how an account's interest was calculated: balances, days and rates.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen deposit interest 1001 --data ./books
  fen deposit interest 1001 --daily --from 2026-10-01 --to 2026-12-31 --data ./books

Without dates: the last interest posting, and what was earned since. Each line is balance x rate x days, over the days of a year. Postings are
rounded as the product states.")]
pub(crate) struct InterestArguments {
    /// The account.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// Show every day on its own line.
    #[arg(long)]
    daily: bool,
    /// Interest posted from this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Option<Day>,
    /// Interest posted up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    to: Option<Day>,
    #[command(flatten)]
    books: LedgerArguments,
}

impl InterestArguments {
    /// Runs the command.
    pub(crate) fn run(&self, json: bool) -> Result<Exit, Failure> {
        let connection = self.books.open()?;
        let name = print::format_id(self.account);
        let report =
            interest::explain_deposit_interest(connection.as_ref(), AccountId::new(self.account), self.daily);
        let report = report.map_err(interest_failure)?;
        let postings = self.selected_postings(&report);
        if json {
            let postings: Vec<Value> = postings
                .iter()
                .map(|posting| {
                    let mut value = as_json(&posting.calculation, report.currency);
                    value["posted"] =
                        json!(posting.interest.map(|interest| format_major_units(interest, report.currency)));
                    value
                })
                .collect();
            let output = json!({"account_id": self.account.to_string(), "currency": report.currency.code(),
                "product_id": report.product_id, "day_count": report.terms.day_count.name(), "postings": postings});
            return print_json(&output);
        }
        let mut out = translate_line!(
            "cli-interest-breakdown-account-in-product-day-count",
            account = name,
            currency = report.currency,
            product = report.product_id,
            day_count = report.terms.day_count.name()
        );
        if postings.is_empty() {
            out += &translate_paragraph!("cli-interest-breakdown-nothing-was-earned-on-these-days");
        }
        for posting in postings {
            let table = render_breakdown_table(&posting.calculation, report.currency);
            out.extend(["\n", &describe_posting(posting, &report), "\n\n", &table]);
        }
        print_text(&out)
    }

    /// Returns the postings for the requested dates. Without dates, returns the last posting and the interest
    /// accrued since.
    fn selected_postings<'p>(&self, report: &'p InterestReport) -> &'p [InterestPosting] {
        let postings = &report.postings;
        if self.from.is_none() && self.to.is_none() {
            // A certificate's postings are known in advance up to its maturity date.
            let has_started =
                |posting: &InterestPosting| report.today.is_none_or(|today| posting.calculation.from < today);
            let end = postings.partition_point(has_started).max(1).min(postings.len());
            return postings.get(end.saturating_sub(2)..end).unwrap_or_default();
        }
        let first =
            postings.partition_point(|posting| self.from.is_some_and(|from| posting.calculation.to <= from));
        let end = postings.partition_point(|posting| self.to.is_none_or(|to| posting.calculation.from <= to));
        postings.get(first..end).unwrap_or_default()
    }
}

/// Describes the status of a period's interest.
fn describe_posting(posting: &InterestPosting, report: &InterestReport) -> String {
    let InterestBreakdown { from, to, on, interest, .. } = posting.calculation;
    let money = |minor| print::money(report.currency.number(), minor);
    let last = to.plus_days(-1).unwrap_or(to);
    let status = match posting.interest {
        Some(posted) if posted == interest => {
            translate!("cli-interest-breakdown-posted-posted-on-on", posted = money(posted), on)
        }
        Some(posted) => translate!(
            "cli-interest-breakdown-amount-posted-on-was-because-different-terms",
            interest = money(interest),
            on,
            posted = money(posted)
        ),
        None if interest == 0 => translate!("cli-interest-breakdown-nothing-to-post"),
        None if report.today.is_some_and(|today| on > today) => {
            translate!("cli-interest-breakdown-to-be-posted-on", interest = money(interest), on)
        }
        None => translate!("cli-interest-breakdown-interest-so-far", interest = money(interest)),
    };
    translate!("cli-interest-breakdown-from-to-last-status", from, last, status)
}

/// Formats signed minor units as major units.
pub(crate) fn format_major_units(minor: i128, currency: Currency) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    format!("{sign}{}", Money::new(minor.unsigned_abs()).display(currency.decimals()))
}

/// Number of decimals below the minor unit that are shown for a line's interest.
const EXTRA_DECIMALS: u8 = 4;

/// Formats millionths of a minor unit as major units, with four more decimals than the currency has.
fn format_with_extra_decimals(millionths: i128, currency: Currency) -> String {
    let sign = if millionths < 0 { "-" } else { "" };
    let rounded = (millionths.unsigned_abs() + 50) / 100;
    format!("{sign}{}", Money::new(rounded).display(currency.decimals() + EXTRA_DECIMALS))
}

/// Returns a line's balance, rounded to the minor unit.
fn rounded_balance(line: &BreakdownLine) -> i128 {
    let half = if line.amount < 0 { -BREAKDOWN_SCALE / 2 } else { BREAKDOWN_SCALE / 2 };
    (line.amount + half) / BREAKDOWN_SCALE
}

/// Formats a posting's lines as a table.
pub(crate) fn render_breakdown_table(calculation: &InterestBreakdown, currency: Currency) -> String {
    Table::of(&calculation.lines)
        .text(text!("cli-interest-breakdown-first-day"), |line| line.from)
        .text(text!("cli-interest-breakdown-last-day"), |line| line.to.plus_days(-1).unwrap_or(line.to))
        .number(text!("cli-interest-breakdown-days"), |line| line.days)
        .number(text!("cli-common-balance"), |line| print::money(currency.number(), rounded_balance(line)))
        .number(text!("cli-interest-breakdown-rate"), |line| line.annual_rate)
        .number(text!("cli-common-interest"), |line| format_with_extra_decimals(line.interest, currency))
        .render()
}

/// Converts a posting to JSON, with amounts in major units.
pub(crate) fn as_json(calculation: &InterestBreakdown, currency: Currency) -> Value {
    let lines = calculation.lines.iter().map(|line| {
        json!({"from": line.from.to_string(), "to": line.to.to_string(), "days": line.days,
            "balance": format_major_units(rounded_balance(line), currency), "annual_rate": line.annual_rate.to_string(),
            "interest": format_with_extra_decimals(line.interest, currency)})
    });
    json!({"from": calculation.from.to_string(), "to": calculation.to.to_string(), "on": calculation.on.to_string(),
        "interest": format_major_units(calculation.interest, currency), "tax": format_major_units(calculation.tax, currency),
        "lines": lines.collect::<Vec<_>>()})
}

/// Converts an error in reporting a deposit's interest to a command failure.
pub(crate) fn interest_failure(error: InterestError) -> Failure {
    match error {
        InterestError::Ledger(error) => Failure::from(error),
        error @ InterestError::NotADeposit => Failure::not_found(error.to_string())
            .with_help(text!("cli-common-fen-deposit-open-makes-it-deposit-account")),
        error @ InterestError::Terms(_) => Failure::rejected(error),
    }
}
