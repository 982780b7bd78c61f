//! `fen gl reconcile`: reconciles another bank's statement with our nostro account.

use crate::books::LedgerArguments;
use crate::encoding::{parse_encoding, with_encoding_remedy};
use crate::exit::{Exit, Failure, file_failure, print_stdout};
use crate::ids::parse_id_or_iban;
use crate::order;
use crate::print::{self, Table, count};
use clap::Args;
use fen_accounting::bank_statement::{
    self, BankStatement, BankStatementEntry, BankStatementError, StatementGap, UnbookedReason,
    find_statement_gaps,
};
use fen_accounting::reconcile::{LedgerEntry, Reconciliation, reconcile};
use fen_book::AccountId;
use fen_tabular::TextEncoding;
use serde_json::json;
use std::path::{Path, PathBuf};

/// Reconcile a nostro account: match the other bank's statement with ours, and list open entries on either side.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl reconcile 1101 statement.xml --data ./books
  fen gl reconcile 1101 december/*.sta --days 3 --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen gl reconcile 1101 all-accounts.sta --statement-of DE89370400440532013000 --data ./books
  fen gl reconcile 1101 statement.csv --map bank.toml --data ./books

If the files contain statements of several accounts, select one with --statement-of. A CSV needs a mapping, as for `fen import`.
Entries match by reference and amount, or else by amount within --days days. The open entries explain the difference between the two balances.
Exit codes: 0 no open entries, 1 there are open entries or a statement is incomplete.")]
pub(super) struct Arguments {
    /// Our nostro account: the one for the money that we have at the other bank.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// The other bank's statements (camt.053 or MT940; CSV with --map).
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The account at the other bank, as its statements name it, where the files have several.
    #[arg(long, value_name = "ACCOUNT")]
    statement_of: Option<String>,
    /// The mapping for statements in CSV, as for `fen import`.
    #[arg(long = "map", value_name = "MAP.toml")]
    map: Option<PathBuf>,
    /// The encoding of camt.053 and MT940 files, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
    /// How many days apart two entries of the same amount may be booked.
    #[arg(long, value_name = "DAYS", default_value_t = 5, value_parser = clap::value_parser!(u16).range(..=366))]
    days: u16,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let mut statements = Vec::new();
    for path in &arguments.files {
        add_unique_statements(&mut statements, read(path, arguments)?);
    }
    let connection = arguments.books.open()?;
    let ledger = order::require_account(connection.as_ref(), arguments.account)?.ledger.get();
    let statements = select_account(statements, arguments.statement_of.as_deref(), ledger)?;
    if let Some(currency) = statements
        .iter()
        .filter_map(|statement| statement.currency)
        .find(|currency| currency.number() != ledger)
    {
        let message = translate!(
            "cli-gl-statement-is-in",
            currency,
            account = print::format_id(arguments.account),
            ledger = print::currency(ledger)
        );
        return Err(
            Failure::rejected(message).with_help(text!("cli-gl-specify-nostro-account-for-that-currency"))
        );
    }
    let reconciled =
        reconcile(connection.as_ref(), AccountId::new(arguments.account), &statements, arguments.days)?;
    let unbooked_entries: Vec<&(UnbookedReason, BankStatementEntry)> =
        statements.iter().flat_map(|statement| &statement.unbooked_entries).collect();
    let missing_parts: Vec<String> = find_statement_gaps(&statements)
        .into_iter()
        .map(|part| describe_missing_statement_part(ledger, part))
        .collect();
    let findings = BankStatementFindings { unbooked_entries, missing_parts };
    print_stdout(&if json {
        format_json(&reconciled, &findings)
    } else {
        format_text(ledger, &reconciled, &findings)
    })?;
    Ok(if reconciled.is_reconciled() && findings.missing_parts.is_empty() {
        Exit::Success
    } else {
        Exit::Rejected
    })
}

/// Findings about the statements themselves.
struct BankStatementFindings<'s> {
    /// Entries in the statements that the other bank has not booked.
    unbooked_entries: Vec<&'s (UnbookedReason, BankStatementEntry)>,
    /// Descriptions of the missing parts.
    missing_parts: Vec<String>,
}

fn describe_missing_statement_part(ledger: u32, part: StatementGap) -> String {
    match part {
        StatementGap::Truncated((day, balance)) => format!(
            "the statement that begins on {day} with {} is truncated: it has no closing balance; \
             download it again",
            print::money(ledger, balance)
        ),
        StatementGap::MissingNextPage(day) => format!(
            "a page is missing: the statement{} says that another page follows; supply all its pages",
            day.map_or_default(|day| format!(" up to {day}"))
        ),
        StatementGap::BetweenStatements((closed_on, closing), (opened_on, opening)) => format!(
            "a statement is missing: the one up to {closed_on} closes with {}, and the next, from {opened_on}, opens with {}",
            print::money(ledger, closing),
            print::money(ledger, opening)
        ),
    }
}

/// Adds statements, skipping duplicates. A daily statement recurs in the monthly one and in concatenated
/// files.
fn add_unique_statements(statements: &mut Vec<BankStatement>, incoming: Vec<BankStatement>) {
    for statement in incoming {
        if !statements.contains(&statement) {
            statements.push(statement);
        }
    }
}

/// Reads the statements in a file of any supported format.
fn read(path: &Path, arguments: &Arguments) -> Result<Vec<BankStatement>, Failure> {
    let bytes = std::fs::read(path).map_err(file_failure(path))?;
    match (bank_statement::read(&bytes, arguments.encoding), &arguments.map) {
        (Ok(parsed), _) => Ok(parsed),
        (Err(_no_statement), Some(map)) if !bank_statement::has_known_format(&bytes) => {
            Ok(fen_import::read_statements(path, map, &crate::progress::import_progress_callback())?)
        }
        (Err(BankStatementError::Decode(error)), _) if bank_statement::has_known_format(&bytes) => {
            Err(super::rejected_file(path, &[with_encoding_remedy(error)]))
        }
        (Err(message), _) => {
            let failure = Failure::rejected(format!("{}: {message}", path.display()));
            let is_other = !bank_statement::has_known_format(&bytes);
            let help = text!("cli-gl-for-csv-add-map-map-toml");
            Err(if is_other { failure.with_help(help) } else { failure })
        }
    }
}

/// Selects the statements of the requested account. If none is specified, all must be for one account. A
/// multi-currency account has a statement per currency, and the one in our account's currency is selected.
fn select_account(
    all: Vec<BankStatement>,
    requested: Option<&str>,
    ledger: u32,
) -> Result<Vec<BankStatement>, Failure> {
    if all.is_empty() {
        return Err(Failure::usage(text!("cli-gl-files-have-no-entries")));
    }
    let mut names: Vec<String> = all.iter().map(|statement| statement.account.clone()).collect();
    names.sort_unstable();
    names.dedup();
    let mut selected = all;
    let first = selected.first().map_or_default(|statement| statement.account.clone());
    let is_other =
        |statement: &BankStatement| !statement.belongs_to_account(&first) && statement.account != first;
    if let Some(name) = requested {
        selected.retain(|statement| statement.belongs_to_account(name));
    } else if selected.iter().any(is_other) {
        let message = translate!("cli-gl-statements-are-for-several-accounts", names = names.join(", "));
        let last = print::shell_quote(names.last().map_or("ACCOUNT", String::as_str));
        return Err(Failure::usage(message).with_help(translate!("cli-gl-select-one-statement-of", last)));
    }
    if selected.is_empty() {
        let message =
            translate!("cli-gl-there-is-no-statement-for-account", account = requested.unwrap_or_default());
        return Err(Failure::usage(message)
            .with_help(translate!("cli-gl-statements-are-for", names = names.join(", "))));
    }
    let is_ours =
        |statement: &BankStatement| statement.currency.is_none_or(|currency| currency.number() == ledger);
    if selected.iter().any(is_ours) {
        selected.retain(is_ours);
    }
    Ok(selected)
}

fn format_text(
    ledger: u32,
    reconciled: &Reconciliation,
    BankStatementFindings { unbooked_entries, missing_parts }: &BankStatementFindings<'_>,
) -> String {
    let money = |amount| print::money(ledger, amount);
    let our_reference = |entry: &LedgerEntry| {
        let transfer =
            translate!("cli-gl-transfer-transfer", transfer = print::format_id(entry.transfer.id.get()));
        match entry.transfer.user_data_128 {
            0 => transfer,
            own => format!("{}, {transfer}", print::format_id(own)),
        }
    };
    let (first, last) = reconciled.period;
    let (currency, matched) = (print::currency(ledger), count(reconciled.matched_count as u64));
    let mut out = translate_line!("cli-gl-from-to-in", first, last, currency, matched);
    if !reconciled.only_in_statements.is_empty() {
        out += &(translate_paragraph!("cli-gl-only-on-other-bank-statement") + "\n");
        out += &Table::of(&reconciled.only_in_statements)
            .text(text!("cli-common-date"), |entry| entry.booked_on)
            .number(text!("cli-common-amount"), |entry| money(entry.amount))
            .text(text!("cli-common-reference"), |entry| entry.references.join(" "))
            .text(text!("cli-gl-text"), |entry| &entry.text)
            .render();
    }
    if !reconciled.only_in_ledger.is_empty() {
        out += &(translate_paragraph!("cli-gl-only-in-our-ledger") + "\n");
        out += &Table::of(&reconciled.only_in_ledger)
            .text(text!("cli-common-date"), |entry| entry.booked_on)
            .number(text!("cli-common-amount"), |entry| money(entry.amount))
            .text(text!("cli-common-reference"), our_reference)
            .render();
    }
    if !unbooked_entries.is_empty() {
        out += &(translate_paragraph!("cli-gl-skipped-these-are-listed-in-files") + "\n");
        out += &Table::of(unbooked_entries)
            .text(text!("cli-common-date"), |(_, entry)| entry.booked_on)
            .number(text!("cli-common-amount"), |(_, entry)| money(entry.amount))
            .text(text!("cli-gl-why"), |(reason, _)| match reason {
                UnbookedReason::Expected => text!("cli-gl-expected-or-pending"),
                UnbookedReason::Interim => text!("cli-gl-in-interim-report"),
            })
            .text(text!("cli-gl-text"), |(_, entry)| &entry.text)
            .render();
    }
    let (theirs, carried) = reconciled.their_balance.zip(reconciled.carried_forward()).unzip();
    let balances = [
        (text!("cli-gl-our-balance"), Some(reconciled.our_balance)),
        (
            text!("cli-gl-booked-here-later"),
            Some(reconciled.amount_booked_after_period).filter(|amount| *amount != 0),
        ),
        (text!("cli-gl-their-balance"), theirs),
        (text!("cli-gl-open-before-this-period"), carried),
    ];
    out.push('\n');
    out += &print::labelled_numbers(balances.map(|(label, amount)| (label, amount.map(money))));
    for message in missing_parts {
        out.extend(["\n", message, "\n"]);
    }
    if reconciled.is_reconciled() && missing_parts.is_empty() {
        out += &translate_paragraph!("cli-gl-there-are-no-open-entries");
    }
    out
}

fn format_json(
    reconciled: &Reconciliation,
    BankStatementFindings { unbooked_entries, missing_parts }: &BankStatementFindings<'_>,
) -> String {
    let theirs = |entry: &BankStatementEntry| json!({"date": entry.booked_on.to_string(), "amount": entry.amount.to_string(), "references": entry.references, "text": entry.text});
    let ours = |entry: &LedgerEntry| {
        json!({"date": entry.booked_on.to_string(), "amount": entry.amount.to_string(), "transfer_id": entry.transfer.id.get().to_string(),
        "reference": entry.transfer.user_data_128.to_string()})
    };
    let report = json!({
        "from": reconciled.period.0.to_string(), "to": reconciled.period.1.to_string(), "matched": reconciled.matched_count,
        "only_theirs": reconciled.only_in_statements.iter().map(theirs).collect::<Vec<_>>(),
        "only_ours": reconciled.only_in_ledger.iter().map(ours).collect::<Vec<_>>(),
        "left_out": unbooked_entries.iter().map(|(reason, entry)| json!({"date": entry.booked_on.to_string(), "amount": entry.amount.to_string(), "why": reason.to_string(), "text": entry.text})).collect::<Vec<_>>(),
        "our_balance": reconciled.our_balance.to_string(), "booked_later": reconciled.amount_booked_after_period.to_string(),
        "their_balance": reconciled.their_balance.map(|balance| balance.to_string()),
        "open_before": reconciled.carried_forward().map(|carried| carried.to_string()), "missing": missing_parts, "agrees": reconciled.is_reconciled() && missing_parts.is_empty(),
    });
    report.to_string() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_statements_count_once() {
        let statement_for =
            |account: &str| BankStatement { account: account.to_owned(), ..BankStatement::default() };
        let mut statements = Vec::new();
        add_unique_statements(
            &mut statements,
            vec![statement_for("1"), statement_for("1"), statement_for("2")],
        );
        add_unique_statements(&mut statements, vec![statement_for("2")]);
        assert_eq!(statements, [statement_for("1"), statement_for("2")]);
    }
}
