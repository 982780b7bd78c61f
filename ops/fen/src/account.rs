//! `fen account`: shows an account with its reservations and latest entries, or opens one.

mod limit;
mod open;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::ids::parse_id_or_iban;
use crate::print::{self, Table};
use crate::statement;
use clap::{Args, Subcommand};
use fen_book::{AccountFlags, AccountWithReservations, Transfer};
use fen_connection::Connection;
use fen_json::reply::JsonResponse as _;
use fen_ledger::actor::LOCAL_CALLER_NAME;
use fen_ledger::{AccountFilter, AccountId};
use serde_json::json;
use std::fmt::Write as _;

/// Show an account: balance, limit, reservations and latest entries.
#[derive(Args, Debug)]
#[command(subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  fen account 1 --data ./books
  fen account open --currency CNY --data ./books
  fen account 1 --entries 20 --data ./books --json
  fen account 1 --endpoint 127.0.0.1:7001 --certificates fen-dev

Exit codes: 0 found, 1 no account with this id, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: Option<AccountCommand>,
    /// The account's id: decimal, 0x hexadecimal or a UUID.
    #[arg(value_name = "ACCOUNT", required = true, value_parser = parse_id_or_iban)]
    account: Option<u128>,
    /// Show this many of the latest entries.
    #[arg(long, value_name = "N", default_value_t = 5)]
    entries: u32,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Subcommand, Debug)]
enum AccountCommand {
    Open(open::Arguments),
    Limit(limit::Arguments),
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        Some(AccountCommand::Open(open)) => return open::run(open, json),
        Some(AccountCommand::Limit(limit)) => return limit::run(limit, json),
        None => {}
    }
    let connection = arguments.books.open()?;
    let account_id = AccountId::new(arguments.account.unwrap_or_default());
    let Some(position) = connection.account_position(account_id)? else {
        return Err(Failure::not_found(translate!(
            "cli-common-account-does-not-exist",
            account = account_id
        )));
    };
    let filter = AccountFilter {
        account_id,
        limit: arguments.entries,
        debits: true,
        credits: true,
        reversed: true,
        ..AccountFilter::default()
    };
    let mut entries = connection.account_transfers(filter)?;
    entries.retain(|entry| !fen_book::mark::is_head(entry));
    let callers = AccountAndEntryRequesters::fetch(connection.as_ref(), account_id, &entries)?;
    if json {
        let mut out = String::from("{\"position\":");
        position.append_json(&mut out);
        write!(out, ",\"opened_by\":{}", json!(callers.account_opened_by))
            .expect("writing to a string cannot fail");
        out.push_str(",\"entries\":[");
        for (index, (entry, requested_by)) in entries.iter().zip(&callers.entries_requested_by).enumerate() {
            out.push_str(if index > 0 { "," } else { "" });
            entry.append_json(&mut out);
            // Reopen the JSON object to add one more field.
            out.pop();
            write!(out, ",\"asked_by\":{}}}", json!(requested_by)).expect("writing to a string cannot fail");
        }
        print_stdout(&(out + "]}\n"))?;
    } else {
        print_stdout(&render(&position, &entries, &callers))?;
    }
    Ok(Exit::Success)
}

/// The callers who opened an account and requested its entries. `None` where no caller was recorded.
struct AccountAndEntryRequesters {
    account_opened_by: Option<String>,
    entries_requested_by: Vec<Option<String>>,
}

impl AccountAndEntryRequesters {
    fn fetch(connection: &dyn Connection, account: AccountId, entries: &[Transfer]) -> Result<Self, Failure> {
        Ok(Self {
            entries_requested_by: connection.requested_by(entries.iter().map(|entry| entry.id).collect())?,
            account_opened_by: connection.opened_by(vec![account])?.pop().flatten(),
        })
    }

    /// Returns whether any caller is named. On a standalone ledger, there usually is none.
    fn has_named_requester(&self) -> bool {
        let is_name = |caller: &str| !caller.is_empty() && caller != LOCAL_CALLER_NAME;
        self.entries_requested_by
            .iter()
            .chain([&self.account_opened_by])
            .flatten()
            .any(|caller| is_name(caller))
    }
}

fn render(
    position: &AccountWithReservations,
    entries: &[Transfer],
    callers: &AccountAndEntryRequesters,
) -> String {
    let account = &position.account;
    let ledger = account.ledger.get();
    let money = |amount: u128| print::unsigned_money(ledger, amount);
    let closed = if account.flags.contains(AccountFlags::CLOSED) { text!("cli-account-closed") } else { "" };
    let mut out = translate_line!(
        "cli-account-account-in-code",
        account = print::format_id(account.id.get()),
        currency = print::currency(ledger),
        code = account.code.get(),
        closed
    );
    let show_callers = callers.has_named_requester();
    if show_callers {
        out += &translate_line!(
            "cli-account-opened-by-requester",
            requester = statement::format_requester(callers.account_opened_by.as_deref())
        );
    }
    out.push('\n');
    let facts = [
        (text!("cli-common-balance"), print::format_balance(account)),
        (text!("cli-account-debits-posted"), money(account.debits_posted.get())),
        (text!("cli-account-credits-posted"), money(account.credits_posted.get())),
        (text!("cli-account-debits-reserved"), money(account.debits_pending.get())),
        (text!("cli-account-credits-reserved"), money(account.credits_pending.get())),
        (text!("cli-account-overdraft-limit"), money(position.limit.get())),
        (text!("cli-account-open-reservations"), position.pendings.len().to_string()),
    ];
    out += &print::labelled_numbers(facts);
    if entries.is_empty() {
        return out + &translate_paragraph!("cli-account-no-entries");
    }
    let is_debit = |entry: &Transfer| entry.debit_account_id == account.id;
    let amount_if =
        |is_shown, entry: &Transfer| if is_shown { money(entry.amount.get()) } else { String::new() };
    let table = Table::of(entries.iter().zip(&callers.entries_requested_by))
        .text(text!("cli-common-what"), |(entry, _)| statement::describe_transfer(entry))
        .text(text!("cli-common-transfer"), |(entry, _)| statement::format_transfer_id(entry.id))
        .number(text!("cli-common-debit"), |(entry, _)| amount_if(is_debit(entry), entry))
        .number(text!("cli-common-credit"), |(entry, _)| amount_if(!is_debit(entry), entry))
        .text(text!("cli-account-other-account"), |(entry, _)| {
            statement::counterparty_name(entry, account.id)
        })
        .text(text!("cli-common-requested-by"), |(_, caller)| statement::format_requester(caller.as_deref()))
        .only_if(show_callers);
    out + &translate_paragraph!("cli-account-latest-entries-newest-first") + &table.render()
}
