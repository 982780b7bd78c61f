//! `fen gl balance-sheet` and `fen gl income`: the financial statements, and the accounts that make up each
//! amount.

use super::{ChartArguments, format_net_balance, minor_net_balance, normal_side};
use crate::exit::{Exit, Failure, print_json, print_stdout, print_text};
use crate::ids;
use crate::print::{self, Table, format_total};
use clap::Args;
use fen_accounting::foreign_currency;
use fen_accounting::statements::{self, BalanceSheetReport, ChartTotals, DrillDownAccount};
use fen_accounting::{AccountKind, Chart, DebitsAndCredits, PostingSide};
use fen_connection::Connection;
use fen_ledger::Total;
use fen_terms::Day;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The options of both financial statements.
#[derive(Args, Debug)]
struct FinancialStatementOptions {
    #[command(flatten)]
    charted: ChartArguments,
    /// Convert everything to the bank's own currency at these rates: a CSV with the columns currency and rate.
    #[arg(long, value_name = "FILE")]
    rates: Option<PathBuf>,
    /// List the ledger accounts behind this account of the chart, each with a command that shows its transfers.
    #[arg(long, value_name = "ACCOUNT", conflicts_with = "rates")]
    detail: Option<String>,
    /// Show the previous year's figure beside each amount.
    #[arg(long, conflicts_with = "detail")]
    previous: bool,
    /// With --detail: list at most this many accounts.
    #[arg(long, value_name = "COUNT", default_value_t = 50)]
    limit: usize,
}

/// Print the balance sheet as of the end of a day, or as of now on the business date.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl balance-sheet 2026-12-31 --data ./books
  fen gl balance-sheet 2026-12-31 --previous --data ./books
  fen gl balance-sheet 2026-12-31 --detail 1310 --data ./books
  fen gl balance-sheet 2026-12-31 --rates rates.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

Each currency balances separately. The result of a year that is not closed is shown under equity. Overdrawn customer accounts are assets: if
the chart specifies no account for them (`overdrawn`), they get a separate line.
Exit codes: 0 the balance sheet balances, 1 it does not, or the chart is incomplete.")]
pub(super) struct BalanceSheetArguments {
    /// The business date.
    #[arg(value_name = "DATE", value_parser = ids::parse_day)]
    date: Day,
    #[command(flatten)]
    shared: FinancialStatementOptions,
}

/// Print the income statement of a period.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl income 2026-01-01 2026-12-31 --data ./books
  fen gl income 2026-01-01 2026-12-31 --previous --data ./books
  fen gl income 2026-12-01 2026-12-31 --detail 4010 --data ./books

Both dates are inclusive. Year-end closing entries are excluded, so the statement is the same before and after the close.
Exit codes: 0 printed, 1 something is missing in the chart.")]
pub(super) struct IncomeStatementArguments {
    /// From this business date.
    #[arg(value_name = "FROM", value_parser = ids::parse_day)]
    from: Day,
    /// Up to and including this business date.
    #[arg(value_name = "TO", value_parser = ids::parse_day)]
    to: Day,
    #[command(flatten)]
    shared: FinancialStatementOptions,
}

/// Runs `fen gl balance-sheet`.
pub(super) fn balance_sheet(arguments: &BalanceSheetArguments, json: bool) -> Result<Exit, Failure> {
    let BalanceSheetArguments { date, shared } = arguments;
    let chart = shared.charted.read()?;
    let connection = shared.charted.books.open()?;
    if let Some(number) = &shared.detail {
        return print_chart_account_detail(connection.as_ref(), &chart, shared, number, (None, *date), json);
    }
    let rates = shared.charted.read_optional_rates(&chart, shared.rates.as_deref())?;
    let sheets_of = |day: Day| -> Result<Vec<BalanceSheetReport>, Failure> {
        let balances = match &rates {
            None => statements::balance_sheet_totals(connection.as_ref(), &chart, day)?,
            Some(rates) => {
                foreign_currency::balances_in_functional_currency(connection.as_ref(), &chart, rates, day)?
            }
        };
        Ok(statements::build_balance_sheets(&balances, &chart))
    };
    let sheets = sheets_of(*date)?;
    let before = same_day_last_year(*date);
    let previous = if shared.previous { sheets_of(before)? } else { Vec::new() };
    let previous_sheet = |ledger: u32| previous.iter().find(|sheet| sheet.ledger == ledger);
    // After conversion to one currency, a sheet may be off by revaluation differences that have not been
    // posted yet.
    let is_balanced = shared.rates.is_some() || sheets.iter().all(|sheet| sheet.total().is_balanced());
    let title = translate_line!("cli-gl-balance-sheet-of", date, chart = chart.name);
    print_stdout(&if json {
        let to_json = |sheets: &[BalanceSheetReport]| -> Vec<Value> {
            sheets.iter().map(|sheet| balance_sheet_json(&chart, sheet)).collect()
        };
        let mut all = json!({"date": date.to_string(), "chart": chart.name, "balanced": is_balanced, "sheets": to_json(&sheets)});
        if shared.previous {
            all["previous"] = json!({"date": before.to_string(), "sheets": to_json(&previous)});
        }
        all.to_string() + "\n"
    } else if sheets.is_empty() {
        title + &translate_paragraph!("cli-gl-nothing-is-booked")
    } else {
        let headings = (shared.previous).then(|| [date.to_string(), before.to_string()]);
        let none = |ledger| BalanceSheetReport {
            ledger,
            totals: Vec::new(),
            unclosed_profit_or_loss: DebitsAndCredits::default(),
        };
        let format_one = |sheet: &BalanceSheetReport| {
            let previous = headings
                .as_ref()
                .map(|_| previous_sheet(sheet.ledger).cloned().unwrap_or(none(sheet.ledger)));
            let all: Vec<&BalanceSheetReport> = [sheet].into_iter().chain(previous.as_ref()).collect();
            format_balance_sheet(&chart, &all, headings.as_ref())
        };
        let sheets: String = sheets.iter().map(format_one).collect();
        let help = translate_paragraph!(
            "cli-gl-to-break-down-amount-fen",
            date,
            charted = shared.charted.to_command_line()
        );
        title + &sheets + &help
    })?;
    Ok(if is_balanced { Exit::Success } else { Exit::Rejected })
}

/// Returns the same day one year earlier. The last day of a month maps to that month's last day.
fn same_day_last_year(day: Day) -> Day {
    let next = day.plus_days(1).filter(|next| next.ymd().2 == 1);
    let before = match next {
        Some(first) => first.plus_months(-12).and_then(|first| first.plus_days(-1)),
        None => day.plus_months(-12),
    };
    before.unwrap_or(day)
}

/// Formats a table of account numbers, names and one amount per column, with optional column headings.
fn format_table(mut rows: Vec<Vec<String>>, headings: Option<&[String; 2]>) -> String {
    let amount_columns = headings.map_or(1, |headings| headings.len());
    if let Some(headings) = headings {
        rows.insert(0, total_row("", headings.iter().cloned()));
    }
    let names = Table::of(&rows).text("", |row| &row[0]).text("", |row| &row[1]);
    (0..amount_columns).fold(names, |table, column| table.number("", |row| &row[2 + column])).render()
}

fn format_amount(ledger: u32, kind: AccountKind, sum: &DebitsAndCredits) -> String {
    format_net_balance(ledger, sum, normal_side(kind))
}

/// The amounts of one column, keyed by index in the chart.
type ColumnAmounts<'a> = &'a [(usize, DebitsAndCredits)];

fn column_amount(balances: ColumnAmounts<'_>, index: usize) -> DebitsAndCredits {
    balances.iter().find(|(candidate, _)| *candidate == index).map_or_default(|(_, sum)| *sum)
}

/// Returns the rows for one kind of account, with an amount per column, and adds their totals to `totals`.
fn account_rows_of_kind(
    chart: &Chart,
    ledger: u32,
    kind: AccountKind,
    all: &[ColumnAmounts<'_>],
    totals: &mut [DebitsAndCredits],
) -> Vec<Vec<String>> {
    let indexes: BTreeSet<usize> =
        all.iter().flat_map(|balances| balances.iter().map(|(index, _)| *index)).collect();
    let of_kind = indexes.into_iter().filter(|index| chart.accounts[*index].kind == kind);
    of_kind
        .map(|index| {
            let account = &chart.accounts[index];
            let branch =
                if account.branch.is_empty() { String::new() } else { format!(" ({})", account.branch) };
            let mut row = vec![account.number.clone(), account.name.clone() + &branch];
            for (balances, totals) in all.iter().zip(totals.iter_mut()) {
                let sum = column_amount(balances, index);
                totals.add_totals(&sum);
                row.push(format_amount(ledger, kind, &sum));
            }
            row
        })
        .collect()
}

fn total_row(name: &str, amounts: impl IntoIterator<Item = String>) -> Vec<String> {
    [String::new(), name.to_owned()].into_iter().chain(amounts).collect()
}

/// Formats a balance sheet, optionally alongside the previous year's.
fn format_balance_sheet(
    chart: &Chart,
    sheets: &[&BalanceSheetReport],
    headings: Option<&[String; 2]>,
) -> String {
    let ledger = sheets[0].ledger;
    let all: Vec<ColumnAmounts<'_>> = sheets.iter().map(|sheet| &sheet.totals[..]).collect();
    let none = vec![DebitsAndCredits::default(); sheets.len()];
    let blank = || vec![String::new(); sheets.len() + 2];
    let amounts = |kind: AccountKind, sums: &[DebitsAndCredits]| -> Vec<String> {
        sums.iter().map(|sum| format_amount(ledger, kind, sum)).collect()
    };
    let (mut assets, mut liabilities, mut equity) = (none.clone(), none.clone(), none);
    let mut table = account_rows_of_kind(chart, ledger, AccountKind::Asset, &all, &mut assets);
    table.push(total_row(text!("cli-gl-assets"), amounts(AccountKind::Asset, &assets)));
    table.push(blank());
    table.extend(account_rows_of_kind(chart, ledger, AccountKind::Liability, &all, &mut liabilities));
    table.push(total_row(text!("cli-gl-liabilities"), amounts(AccountKind::Liability, &liabilities)));
    table.push(blank());
    table.extend(account_rows_of_kind(chart, ledger, AccountKind::Equity, &all, &mut equity));
    if sheets.iter().any(|sheet| !sheet.unclosed_profit_or_loss.is_balanced()) {
        let results: Vec<DebitsAndCredits> =
            sheets.iter().map(|sheet| sheet.unclosed_profit_or_loss).collect();
        equity.iter_mut().zip(&results).for_each(|(equity, result)| equity.add_totals(result));
        table.push(total_row(text!("cli-gl-result-not-closed-yet"), amounts(AccountKind::Equity, &results)));
    }
    table.push(total_row(text!("cli-gl-equity"), amounts(AccountKind::Equity, &equity)));
    table.push(blank());
    liabilities.iter_mut().zip(&equity).for_each(|(liabilities, equity)| liabilities.add_totals(equity));
    table.push(total_row(text!("cli-gl-liabilities-and-equity"), amounts(AccountKind::Equity, &liabilities)));
    let net_total = sheets[0].total();
    let summary = if net_total.is_balanced() {
        translate!("cli-gl-assets-equal-liabilities-and-equity")
    } else {
        translate!("cli-gl-they-differ-by", net_total = format_total(ledger, net_total.net_balance().1))
    };
    format!("\n{}\n\n{}\n{summary}\n", print::currency(ledger), format_table(table, headings))
}

fn amount_json(chart: &Chart, index: usize, sum: &DebitsAndCredits) -> Value {
    let account = &chart.accounts[index];
    json!({"account": account.number, "name": account.name, "kind": account.kind.name(), "branch": account.branch,
        "balance": minor_net_balance(sum, normal_side(account.kind)), "debits": sum.debits.to_string(), "credits": sum.credits.to_string()})
}

fn balance_sheet_json(chart: &Chart, sheet: &BalanceSheetReport) -> Value {
    let balances: Vec<Value> =
        sheet.totals.iter().map(|(index, sum)| amount_json(chart, *index, sum)).collect();
    json!({"currency": print::currency(sheet.ledger), "ledger": sheet.ledger, "figures": balances,
        "result_not_closed": minor_net_balance(&sheet.unclosed_profit_or_loss, PostingSide::Credit)})
}

/// Runs `fen gl income`.
pub(super) fn show_income_statement(
    arguments: &IncomeStatementArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let IncomeStatementArguments { from, to, shared } = arguments;
    if from > to {
        return Err(Failure::usage(translate!("cli-gl-from-is-after-to", from, to))
            .with_help(text!("cli-gl-specify-first-day")));
    }
    let chart = shared.charted.read()?;
    let connection = shared.charted.books.open()?;
    if let Some(number) = &shared.detail {
        return print_chart_account_detail(
            connection.as_ref(),
            &chart,
            shared,
            number,
            (Some(*from), *to),
            json,
        );
    }
    let rates = shared.charted.read_optional_rates(&chart, shared.rates.as_deref())?;
    let balances_for = |days: (Day, Day)| -> Result<ChartTotals, Failure> {
        Ok(match &rates {
            None => statements::income_statement_totals(connection.as_ref(), &chart, days.0, days.1)?,
            Some(rates) => {
                foreign_currency::income_in_functional_currency(connection.as_ref(), &chart, rates, days)?
            }
        })
    };
    let days = (*from, *to);
    let before = (same_day_last_year(*from), same_day_last_year(*to));
    let balances = balances_for(days)?;
    let previous = if shared.previous { balances_for(before)? } else { ChartTotals::new() };
    let ledgers: BTreeSet<u32> = balances.keys().chain(previous.keys()).map(|(ledger, _)| *ledger).collect();
    let for_ledger = |balances: &ChartTotals, ledger: u32| -> Vec<(usize, DebitsAndCredits)> {
        balances.range((ledger, 0)..=(ledger, usize::MAX)).map(|((_, index), sum)| (*index, *sum)).collect()
    };
    if json {
        let to_json = |balances: &ChartTotals| -> Vec<Value> {
            ledgers
                .iter()
                .map(|ledger| income_statement_json(&chart, *ledger, &for_ledger(balances, *ledger)))
                .collect()
        };
        let mut all = json!({"from": from.to_string(), "to": to.to_string(), "chart": chart.name, "statements": to_json(&balances)});
        if shared.previous {
            all["previous"] = json!({"from": before.0.to_string(), "to": before.1.to_string(), "statements": to_json(&previous)});
        }
        return print_json(&all);
    }
    let mut out = translate_line!("cli-gl-income-statement-from-to", from, to, chart = chart.name);
    let headings = shared
        .previous
        .then(|| [days, before].map(|(first, last)| translate!("cli-common-first-to-last", first, last)));
    for ledger in &ledgers {
        let (current, prior) = (for_ledger(&balances, *ledger), for_ledger(&previous, *ledger));
        let all: &[ColumnAmounts<'_>] = if shared.previous { &[&current, &prior] } else { &[&current] };
        out += &format_income_statement(&chart, *ledger, all, headings.as_ref());
    }
    let footer = if ledgers.is_empty() {
        translate_paragraph!("cli-gl-there-was-no-income-and-no-expense")
    } else {
        translate_paragraph!(
            "cli-gl-to-break-down-amount",
            from,
            to,
            charted = shared.charted.to_command_line()
        )
    };
    print_text(&(out + &footer))
}

/// Returns whether the result is a loss, and its amount.
fn net_profit_or_loss(balances: &[(usize, DebitsAndCredits)]) -> (bool, Total) {
    let mut net_total = DebitsAndCredits::default();
    for (_, sum) in balances {
        net_total.add_totals(sum);
    }
    let (side, amount) = net_total.net_balance();
    (side != PostingSide::Credit && amount != Total::default(), amount)
}

/// Formats an income statement, optionally alongside the previous year's.
fn format_income_statement(
    chart: &Chart,
    ledger: u32,
    all: &[ColumnAmounts<'_>],
    headings: Option<&[String; 2]>,
) -> String {
    let mut table = Vec::new();
    for (kind, name) in
        [(AccountKind::Income, text!("cli-gl-income")), (AccountKind::Expense, text!("cli-gl-expense"))]
    {
        let mut totals = vec![DebitsAndCredits::default(); all.len()];
        table.extend(account_rows_of_kind(chart, ledger, kind, all, &mut totals));
        table.push(total_row(name, totals.iter().map(|sum| format_amount(ledger, kind, sum))));
        table.push(vec![String::new(); all.len() + 2]);
    }
    let results: Vec<(bool, Total)> = all.iter().map(|balances| net_profit_or_loss(balances)).collect();
    let is_loss_row = results[0].0;
    let name = if is_loss_row { text!("cli-gl-loss") } else { text!("cli-gl-profit-heading") };
    // A loss in a profit row, or vice versa, gets a minus sign.
    let amount = |(is_loss, amount): &(bool, Total)| {
        let is_other = *is_loss != is_loss_row && *amount != Total::default();
        format!("{}{}", if is_other { "-" } else { "" }, format_total(ledger, *amount))
    };
    table.push(total_row(name, results.iter().map(amount)));
    format!("\n{}\n\n{}", print::currency(ledger), format_table(table, headings))
}

fn income_statement_json(chart: &Chart, ledger: u32, balances: &[(usize, DebitsAndCredits)]) -> Value {
    let lines: Vec<Value> = balances.iter().map(|(index, sum)| amount_json(chart, *index, sum)).collect();
    let (is_loss, amount) = net_profit_or_loss(balances);
    let sign = if is_loss { "-" } else { "" };
    json!({"currency": print::currency(ledger), "ledger": ledger, "figures": lines, "result": format!("{sign}{amount}")})
}

/// Prints the ledger accounts that make up an account of the chart.
fn print_chart_account_detail(
    connection: &dyn Connection,
    chart: &Chart,
    shared: &FinancialStatementOptions,
    number: &str,
    period: (Option<Day>, Day),
    json: bool,
) -> Result<Exit, Failure> {
    let (first, last) = period;
    let (found, has_more) = statements::drill_down(connection, chart, number, period, shared.limit)?;
    let from = first.map_or_default(|first| format!(" --from {first}"));
    let location_arguments = shared.charted.books.to_shell_arguments();
    let command = |source_account: &DrillDownAccount| {
        let by_value = if source_account.has_backdated_entries { " --by value" } else { "" };
        format!(
            "fen statement {}{from} --to {last}{by_value}{location_arguments}",
            print::format_id(source_account.account.id.get())
        )
    };
    let index = chart.accounts_with_number(number).next().map_or_default(|(index, _)| index);
    let kind = chart.accounts[index].kind;
    if json {
        let line = |source_account: &DrillDownAccount| {
            json!({"account_id": source_account.account.id.get().to_string(), "ledger": source_account.account.ledger.get(),
                "code": source_account.account.code.get(), "balance": minor_net_balance(&source_account.sum, normal_side(kind)),
                "transfers": command(source_account)})
        };
        let lines: Vec<Value> = found.iter().map(line).collect();
        return print_json(&json!({"account": number, "accounts": lines, "has_more": has_more}));
    }
    let table = Table::of(&found)
        .text(text!("cli-common-account"), |row| print::account_name(row.account.id).replace('_', " "))
        .text(text!("cli-common-currency"), |row| print::currency(row.account.ledger.get()))
        .number(text!("cli-common-balance"), |row| format_amount(row.account.ledger.get(), kind, &row.sum))
        .text(text!("cli-gl-its-transfers"), command);
    let mut out = format!(
        "{}, {}\n\n",
        chart.accounts[index].title(),
        first.map_or_else(
            || translate!("cli-gl-at-end-of", last),
            |first| translate!("cli-gl-from-first-to-last", first, last)
        )
    );
    out += &table.render_or(&translate_line!("cli-common-nothing-was-booked"));
    if found.iter().any(|source_account| source_account.has_year_end_postings) {
        out += &translate_line!("cli-gl-year-was-closed-in-this-period");
    }
    if has_more {
        out += &translate_line!("cli-gl-there-are-more-accounts");
    }
    print_text(&out)
}
