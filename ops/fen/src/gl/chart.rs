//! `fen gl chart`: validates a chart of accounts, on its own or against a ledger.

use crate::books::LedgerArguments;
use crate::encoding::parse_encoding;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::print::{self, Table, count};
use clap::Args;
use fen_accounting::balances::{accounts_with_code, balances_by_mapping_key};
use fen_accounting::chart::UnmappedBalance;
use fen_accounting::{Chart, ChartAccount, ChartMappingKey};
use fen_book::loan::codes::CONTROL_CODE;
use fen_connection::Connection;
use fen_export::LedgerAddress;
use fen_tabular::TextEncoding;
use serde_json::json;
use std::path::PathBuf;

/// Check a chart of accounts: everything in the ledger must belong to exactly one of its accounts.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl chart ops/examples/gl/small-bank.toml
  fen gl chart chart.toml --data ./books
  fen gl chart chart.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

Each account of the chart has a number, a name and a kind (asset, liability, equity, income, expense), and lists what it contains: account codes,
and control accounts of loan products. Without --data or --endpoint only the file itself is checked.
Exit codes: 0 everything belongs to exactly one account, 1 something belongs to none or several, and is listed.")]
pub(super) struct Arguments {
    /// The chart of accounts, in TOML or CSV.
    #[arg(value_name = "FILE", default_value = "chart.toml")]
    chart: PathBuf,
    /// The encoding of a CSV chart, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
    #[command(flatten)]
    books: LedgerAddress,
}

/// The result of comparing a chart with a ledger.
#[derive(Default)]
struct ChartComparison {
    unmapped_balances: Vec<UnmappedBalance>,
    unknown_products: Vec<String>,
    unused_account_codes: Vec<u16>,
}

fn compare_chart_with_ledger(chart: &Chart, books: &dyn Connection) -> Result<ChartComparison, Failure> {
    let all = balances_by_mapping_key(books, None, &|role| chart.splits_by_product(role))?;
    // Every product has an account for every role, so the accounts of one role are enough to list the
    // products.
    let mut products = Vec::new();
    for ledger in all.iter().map(|balance| balance.ledger).collect::<std::collections::BTreeSet<_>>() {
        for account in accounts_with_code(books, ledger, CONTROL_CODE)? {
            if let ChartMappingKey::LoanControlAccount { product: Some(product), .. } =
                ChartMappingKey::from_account(&account)
            {
                products.push(product);
            }
        }
    }
    Ok(ChartComparison {
        unmapped_balances: chart.unmapped_balances(&all),
        unknown_products: chart.unknown_products(&products),
        unused_account_codes: chart.unused_codes(&all),
    })
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let Arguments { chart: path, encoding, books } = arguments;
    let chart = super::read_chart(path, *encoding)?;
    let is_standalone = books.is_missing();
    let comparison = if is_standalone {
        ChartComparison::default()
    } else {
        compare_chart_with_ledger(&chart, LedgerArguments::from(books.clone()).open()?.as_ref())?
    };
    let is_complete = comparison.unmapped_balances.is_empty() && comparison.unknown_products.is_empty();
    print_stdout(&if json {
        chart_report_json(&chart, &comparison)
    } else {
        format_chart_report(&chart, &comparison, is_standalone)
    })?;
    if is_complete {
        return Ok(Exit::Success);
    }
    let missing = comparison.unmapped_balances.iter().map(|missing| {
        translate!(
            "cli-gl-is-not-mapped-to-chart",
            missing = missing.description(),
            accounts = count(missing.account_count)
        )
    });
    let errors: Vec<String> = missing
        .chain(comparison.unknown_products)
        .map(|problem| format!("{}: {problem}", path.display()))
        .collect();
    let failure = Failure::rejected(errors.join("\n"));
    let remedies: Vec<String> =
        comparison.unmapped_balances.iter().map(UnmappedBalance::suggested_toml).collect();
    if remedies.is_empty() {
        return Err(failure);
    }
    let advice = text!("cli-gl-add-codes-and-roles-to-accounts");
    Err(failure.with_help(format!("{advice}:\n\n{}", remedies.join("\n\n"))))
}

/// Returns the accounts specified in the file. The balance sheet adds further ones for overdrawn balances.
fn declared_accounts(chart: &Chart) -> impl Iterator<Item = &ChartAccount> {
    chart.accounts.iter().filter(|account| account.source_line > 0)
}

/// Formats the codes and roles that map to an account.
fn format_mapped_codes_and_roles(account: &ChartAccount) -> String {
    let codes = account.ledger_account_codes.iter().map(ToString::to_string);
    let roles = account.control_account_roles.iter().map(|role| i18n::display_name(role.name()));
    let mut all = codes.chain(roles).collect::<Vec<_>>().join(", ");
    if !account.products.is_empty() {
        let products: Vec<String> =
            account.products.iter().map(|product| print::format_id(*product)).collect();
        all += &translate!("cli-gl-of-products", count = products.len(), products = products.join(", "));
    }
    all
}

fn format_chart_report(chart: &Chart, comparison: &ChartComparison, is_standalone: bool) -> String {
    let table = Table::of(declared_accounts(chart))
        .text(text!("cli-gl-account-of-chart"), |account| &account.number)
        .text(text!("cli-common-name"), |account| &account.name)
        .text(text!("cli-common-kind"), |account| i18n::translate_name(account.kind.name()))
        .text(text!("cli-gl-branch"), |account| &account.branch)
        .text(text!("cli-gl-codes-and-control-roles"), format_mapped_codes_and_roles);
    let mut out = translate_line!(
        "cli-gl-chart-in-currency-table",
        chart = chart.name,
        currency = chart.currency,
        table = table.render()
    );
    if !comparison.unused_account_codes.is_empty() {
        let codes: Vec<String> = comparison.unused_account_codes.iter().map(ToString::to_string).collect();
        out += &translate_line!("cli-gl-no-account-in-ledger-has-code-yet", code = codes.join(", "));
    }
    out += &match (
        is_standalone,
        comparison.unmapped_balances.is_empty() && comparison.unknown_products.is_empty(),
    ) {
        (true, _) => {
            translate_line!("cli-gl-no-code-or-role-is-mapped-twice")
        }
        (false, true) => translate_line!("cli-gl-everything-in-ledger-maps-to-exactly-one"),
        (false, false) => String::new(),
    };
    out
}

fn chart_report_json(chart: &Chart, comparison: &ChartComparison) -> String {
    let account = |account: &ChartAccount| {
        let roles: Vec<&str> = account.control_account_roles.iter().map(|role| role.name()).collect();
        let products: Vec<String> = account.products.iter().map(ToString::to_string).collect();
        json!({"number": account.number, "name": account.name, "kind": account.kind.name(), "branch": account.branch,
            "codes": account.ledger_account_codes, "roles": roles, "products": products})
    };
    let missing = |missing: &UnmappedBalance| json!({"what": missing.description(), "accounts": missing.account_count, "add": missing.suggested_toml()});
    let object = json!({
        "name": chart.name, "currency": chart.currency.code(),
        "accounts": declared_accounts(chart).map(account).collect::<Vec<_>>(),
        "missing": comparison.unmapped_balances.iter().map(missing).collect::<Vec<_>>(),
        "unknown": comparison.unknown_products, "unused_codes": comparison.unused_account_codes,
    });
    object.to_string() + "\n"
}
