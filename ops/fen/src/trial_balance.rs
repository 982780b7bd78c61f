//! `fen trial-balance`: prints the totals of all accounts by kind, and checks that debits equal credits.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids;
use crate::print::{self, Table, count, format_total};
use clap::Args;
use fen_json::report;
use fen_ledger::reports::TrialBalanceLine;
use fen_ledger::{BusinessDate, Total};
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use fen_workflows::files::current_local_day_and_minute;

/// Print the trial balance, and check that debits equal credits.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen trial-balance --data ./books
  fen trial-balance --data ./books --as-of 2026-03-31
  fen trial-balance --endpoint 127.0.0.1:7001 --certificates fen-dev

Accounts are grouped by ledger and code, control accounts of loans by purpose.
Exit codes: 0 debits equal credits in every ledger, 1 they do not, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    books: LedgerArguments,
    /// As of the end of this business date [default: now].
    #[arg(long, value_name = "DATE", value_parser = ids::parse_day)]
    as_of: Option<Day>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let as_of = arguments.as_of.map(BusinessDate::from);
    let connection = arguments.books.open()?;
    let business_date = connection.day_end_status()?.business_date;
    // Until the ledger has a business date, it uses the UTC calendar date.
    let today = business_date.unwrap_or_else(|| {
        BusinessDate::new(current_local_day_and_minute(&PaymentFileRules::default()).0.number())
    });
    let date_label = if business_date.is_some() {
        text!("cli-trial-balance-business-date")
    } else {
        text!("cli-trial-balance-calendar-date")
    };
    if let Some(requested) = as_of.filter(|requested| *requested > today) {
        let (requested, today) =
            (report::format_business_date(requested), report::format_business_date(today));
        return Err(Failure::rejected(translate!(
            "cli-trial-balance-is-in-future",
            requested,
            date_label,
            today
        ))
        .with_help(translate!("cli-trial-balance-specify-date-up", today)));
    }
    let lines = connection.trial_balance(as_of)?;
    let sums = report::totals_by_ledger(&lines);
    let is_balanced = sums.iter().all(|(_, debits, credits)| debits == credits);
    if json {
        print_stdout(&(report::format_trial_balance_as_of(&lines, Some(as_of.unwrap_or(today))) + "\n"))?;
    } else {
        print_stdout(&(format_heading(as_of, date_label, today) + &format_text(&lines, &sums, is_balanced)))?;
    }
    Ok(if is_balanced { Exit::Success } else { Exit::Rejected })
}

/// Returns the heading with the date of the trial balance.
fn format_heading(as_of: Option<BusinessDate>, date_label: &str, today: BusinessDate) -> String {
    match as_of.filter(|day| *day < today) {
        Some(day) => {
            translate_line!(
                "cli-trial-balance-trial-balance-at-end-of",
                day = report::format_business_date(day)
            ) + "\n"
        }
        None => {
            translate_line!(
                "cli-trial-balance-current-trial-balance",
                date_label,
                today = report::format_business_date(today)
            ) + "\n"
        }
    }
}

fn format_text(lines: &[TrialBalanceLine], sums: &[(u32, Total, Total)], is_balanced: bool) -> String {
    // Each ledger's lines are followed by its totals, which have no line.
    let mut rows: Vec<(u32, Total, Total, Option<&TrialBalanceLine>)> = Vec::new();
    for &(ledger, debits, credits) in sums {
        let is_visible = |line: &&TrialBalanceLine| {
            let is_unused = line.debits == Total::default() && line.credits == Total::default();
            line.ledger == ledger && !(line.role.is_some() && is_unused)
        };
        rows.extend(
            lines.iter().filter(is_visible).map(|line| (ledger, line.debits, line.credits, Some(line))),
        );
        rows.push((ledger, debits, credits, None));
    }
    if rows.is_empty() {
        return translate_line!("cli-trial-balance-there-are-no-accounts");
    }
    let name = |line: &TrialBalanceLine| match line.role {
        Some(role) => translate!("cli-trial-balance-loans-role", role = i18n::display_name(role)),
        None => translate!("cli-common-code-code", code = line.code),
    };
    let table = Table::of(rows)
        .text(text!("cli-common-ledger"), |(ledger, ..)| print::currency(ledger))
        .text(text!("cli-trial-balance-accounts"), |(.., line)| {
            line.map_or_else(|| translate!("cli-common-all"), name)
        })
        .number(text!("cli-trial-balance-count"), |(.., line)| {
            line.map_or_default(|line| count(line.accounts))
        })
        .number(text!("cli-common-debits"), |(ledger, debits, ..)| format_total(ledger, debits))
        .number(text!("cli-common-credits"), |(ledger, _, credits, _)| format_total(ledger, credits))
        .number(text!("cli-trial-balance-debit-balances"), |(ledger, .., line)| {
            line.map_or_default(|line| format_total(ledger, line.debit_balances))
        })
        .number(text!("cli-trial-balance-credit-balances"), |(ledger, .., line)| {
            line.map_or_default(|line| format_total(ledger, line.credit_balances))
        });
    let summary = if is_balanced {
        text!("cli-trial-balance-debits-equal-credits")
    } else {
        text!("cli-trial-balance-debits-do-not-equal-credits")
    };
    format!("{}\n{summary}\n", table.render())
}
