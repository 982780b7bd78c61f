//! `fen search`: finds transfers and accounts by any combination of field values and ranges.
//!
//! Tested by `ops/fen/tests/search.rs`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout, print_text};
use crate::ids;
use crate::print::{self, Table};
use clap::{Args, Subcommand};
use fen_json::{ranges, report};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{
    Account, AccountFlags, AccountId, AccountSearch, Amount, Code, Direction, LedgerCode, Period,
    TimeoutSeconds, TransferFlags, TransferId, TransferSearch,
};
use fen_terms::Day;
use fen_workflows::calendar::booking_period;

/// Search transfers or accounts by their fields. All conditions must match.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen search transfers --data ./books --reference 0xab12
  fen search transfers --data ./books --account 1001 --amount 100000.. --from 2026-03-01 --newest
  fen search transfers --data ./books --code 9100..9199 --flag pending --limit 20
  fen search accounts --data ./books --customer 77
  fen search accounts --data ./books --credits-posted 1.. --flag closed
  fen search transfers --endpoint 127.0.0.1:7001 --certificates fen-dev --reference 0xab12

A range is LOW..HIGH (both inclusive), LOW.., ..HIGH or one value. Amounts are in minor units. If there are more results, the page ends with a cursor
for --after.

On a cluster a cross-shard payment is shown once, from payer to payee. Exits 1 if part of the history is corrupt: that part is reported, and the
rest is searched.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: SearchCommand,
}

#[derive(Subcommand, Debug)]
enum SearchCommand {
    /// Search transfers, in order of booking
    #[command(after_help = "Examples:
  fen search transfers --data ./books --account 1001 --amount 100000.. --from 2026-03-01 --newest
  fen search transfers --data ./books --reference 4711")]
    Transfers(Box<TransferSearchArguments>),
    /// Search accounts as they are now, in order of opening
    #[command(after_help = "Examples:
  fen search accounts --data ./books --customer 77
  fen search accounts --data ./books --credits-posted 1.. --flag closed")]
    Accounts(Box<AccountSearchArguments>),
}

/// The page of results, and the ledger to search.
#[derive(Args, Debug)]
struct SearchPage {
    #[command(flatten)]
    books: LedgerArguments,
    /// Show the newest first.
    #[arg(long)]
    newest: bool,
    /// Show at most this many.
    #[arg(
        long,
        default_value_t = 1_000,
        value_parser = clap::value_parser!(u32).range(1..=i64::from(SEARCH_LIMIT_MAX))
    )]
    limit: u32,
    /// Show the next page: the cursor that the previous page ended with.
    #[arg(long, value_name = "CURSOR")]
    after: Option<String>,
    /// Booked or opened from this business date.
    #[arg(long, value_name = "DATE", value_parser = ids::parse_day)]
    from: Option<Day>,
    /// Up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = ids::parse_day)]
    to: Option<Day>,
}

/// The fields that transfers and accounts share.
#[derive(Args, Debug)]
struct CommonSearchFilters {
    /// The id.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_id_range)]
    id: Option<Bounds<u128>>,
    /// The reference (`user_data_128`): the client's own, or the loan that a transfer belongs to.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_id_range)]
    reference: Option<Bounds<u128>>,
    /// The client's own.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u64>)]
    user_data_64: Option<Bounds<u64>>,
    /// The client's own.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u32>)]
    user_data_32: Option<Bounds<u32>>,
    /// The ledger: a currency's ISO 4217 number, such as 156.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u32>)]
    ledger: Option<Bounds<u32>>,
    /// The code.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u16>)]
    code: Option<Bounds<u16>>,
    /// Must have this flag. Can be repeated.
    #[arg(long, value_name = "FLAG")]
    flag: Vec<String>,
    /// Must not have this flag. Can be repeated.
    #[arg(long, value_name = "FLAG")]
    without: Vec<String>,
}

#[derive(Args, Debug)]
struct TransferSearchArguments {
    #[command(flatten)]
    page: SearchPage,
    #[command(flatten)]
    shared: CommonSearchFilters,
    /// The debited or credited account.
    #[arg(long, value_parser = ids::parse_id_or_iban)]
    account: Option<u128>,
    /// The debited account.
    #[arg(long, value_parser = ids::parse_id_or_iban)]
    debit: Option<u128>,
    /// The credited account.
    #[arg(long, value_parser = ids::parse_id_or_iban)]
    credit: Option<u128>,
    /// The amount, in minor units.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u128>)]
    amount: Option<Bounds<u128>>,
    /// The reservation that the transfer posts or voids.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_id_range)]
    pending: Option<Bounds<u128>>,
    /// The reservation's timeout, in seconds.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u32>)]
    timeout: Option<Bounds<u32>>,
}

#[derive(Args, Debug)]
struct AccountSearchArguments {
    #[command(flatten)]
    page: SearchPage,
    #[command(flatten)]
    shared: CommonSearchFilters,
    /// The customer's number: the upper half of an account's id, or all of a short id.
    #[arg(long)]
    customer: Option<u64>,
    /// Reserved debits.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u128>)]
    debits_pending: Option<Bounds<u128>>,
    /// Posted debits.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u128>)]
    debits_posted: Option<Bounds<u128>>,
    /// Reserved credits.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u128>)]
    credits_pending: Option<Bounds<u128>>,
    /// Posted credits.
    #[arg(long, value_name = "RANGE", value_parser = ranges::parse_integer_range::<u128>)]
    credits_posted: Option<Bounds<u128>>,
}

fn parse_flags<T: Copy>(
    names: &[String],
    known: &[(&'static str, T)],
    none: T,
    with: impl Fn(T, T) -> T,
) -> Result<T, Failure> {
    ranges::parse_flag_names(names.iter().map(String::as_str), known, none, with).map_err(Failure::usage)
}

fn convert_bounds<T: PartialOrd + Copy, U: PartialOrd + Copy>(
    request: Option<&Bounds<T>>,
    convert: impl Fn(T) -> U,
) -> Bounds<U> {
    request.map_or_default(|request| request.map(convert))
}

impl SearchPage {
    fn direction(&self) -> Direction {
        if self.newest { Direction::NewestFirst } else { Direction::OldestFirst }
    }

    /// Returns the requested date range.
    fn period(&self) -> Period {
        booking_period(self.from, self.to)
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        SearchCommand::Transfers(request) => search_transfers(request, json),
        SearchCommand::Accounts(request) => search_accounts(request, json),
    }
}

fn search_transfers(request: &TransferSearchArguments, json: bool) -> Result<Exit, Failure> {
    let TransferSearchArguments { page, shared, .. } = request;
    let flags = |names: &[String]| {
        parse_flags(names, &TransferFlags::NAMES, TransferFlags::NONE, TransferFlags::with)
    };
    let (with, without) = (flags(&shared.flag)?, flags(&shared.without)?);
    let search = TransferSearch {
        id: convert_bounds(shared.id.as_ref(), TransferId::new),
        debit_account_id: request.debit.map(AccountId::new),
        credit_account_id: request.credit.map(AccountId::new),
        account_id: request.account.map(AccountId::new),
        amount: convert_bounds(request.amount.as_ref(), Amount::new),
        pending_id: convert_bounds(request.pending.as_ref(), TransferId::new),
        user_data_128: shared.reference.clone().unwrap_or_default(),
        user_data_64: shared.user_data_64.clone().unwrap_or_default(),
        user_data_32: shared.user_data_32.clone().unwrap_or_default(),
        timeout: convert_bounds(request.timeout.as_ref(), TimeoutSeconds::new),
        ledger: convert_bounds(shared.ledger.as_ref(), LedgerCode::new),
        code: convert_bounds(shared.code.as_ref(), Code::new),
        flags: with,
        flags_without: without,
        direction: page.direction(),
        limit: page.limit,
        ..TransferSearch::default()
    };
    let connection = page.books.open()?;
    let (found, next) = connection.find_transfers(search, page.period(), page.after.clone())?;
    for error in &found.faults {
        eprintln!("fen: {error}");
    }
    let exit = if found.faults.is_empty() { Exit::Success } else { Exit::Rejected };
    if json {
        print_stdout(&(report::format_transfer_page(&found, next.as_deref()) + "\n"))?;
        return Ok(exit);
    }
    let table = Table::of(&found.transfers)
        .number(text!("cli-search-stamp"), |row| row.timestamp)
        .text(text!("cli-common-transfer"), |row| row.id)
        .text(text!("cli-common-debit"), |row| row.debit_account_id)
        .text(text!("cli-common-credit"), |row| row.credit_account_id)
        .number(text!("cli-common-amount"), |row| print::unsigned_money(row.ledger.get(), row.amount.get()))
        .text(text!("cli-common-currency"), |row| print::currency(row.ledger.get()))
        .number(text!("cli-common-code"), |row| row.code.get())
        .text(text!("cli-search-flags"), |row| {
            flag_names(&TransferFlags::NAMES, |flag| row.flags.contains(flag))
        });
    print_page(&table, next)?;
    Ok(exit)
}

fn search_accounts(request: &AccountSearchArguments, json: bool) -> Result<Exit, Failure> {
    let AccountSearchArguments { page, shared, .. } = request;
    let flags =
        |names: &[String]| parse_flags(names, &AccountFlags::NAMES, AccountFlags::NONE, AccountFlags::with);
    let (with, without) = (flags(&shared.flag)?, flags(&shared.without)?);
    let search = AccountSearch {
        id: convert_bounds(shared.id.as_ref(), AccountId::new),
        customer: request.customer,
        debits_pending: convert_bounds(request.debits_pending.as_ref(), Amount::new),
        debits_posted: convert_bounds(request.debits_posted.as_ref(), Amount::new),
        credits_pending: convert_bounds(request.credits_pending.as_ref(), Amount::new),
        credits_posted: convert_bounds(request.credits_posted.as_ref(), Amount::new),
        user_data_128: shared.reference.clone().unwrap_or_default(),
        user_data_64: shared.user_data_64.clone().unwrap_or_default(),
        user_data_32: shared.user_data_32.clone().unwrap_or_default(),
        ledger: convert_bounds(shared.ledger.as_ref(), LedgerCode::new),
        code: convert_bounds(shared.code.as_ref(), Code::new),
        flags: with,
        flags_without: without,
        direction: page.direction(),
        limit: page.limit,
        ..AccountSearch::default()
    };
    let connection = page.books.open()?;
    let (found, next) = connection.find_accounts(search, page.period(), page.after.clone())?;
    if json {
        return print_text(&(report::format_account_page(&found, next.as_deref()) + "\n"));
    }
    let money = |account: &Account, minor| print::unsigned_money(account.ledger.get(), minor);
    let table = Table::of(&found)
        .number(text!("cli-search-stamp"), |row| row.timestamp)
        .text(text!("cli-common-account"), |row| row.id)
        .number(text!("cli-common-debits"), |row| money(row, row.debits_posted.get()))
        .number(text!("cli-common-credits"), |row| money(row, row.credits_posted.get()))
        .number(text!("cli-common-balance"), |row| {
            let (debits, credits) = (row.debits_posted.get(), row.credits_posted.get());
            let side = if debits > credits { text!("cli-common-dr") } else { text!("cli-common-cr") };
            format!("{} {side}", money(row, debits.abs_diff(credits)))
        })
        .text(text!("cli-common-currency"), |row| print::currency(row.ledger.get()))
        .number(text!("cli-common-code"), |row| row.code.get())
        .text(text!("cli-search-flags"), |row| {
            flag_names(&AccountFlags::NAMES, |flag| row.flags.contains(flag))
        });
    print_page(&table, next)
}

fn flag_names<T: Copy>(names: &[(&'static str, T)], has: impl Fn(T) -> bool) -> String {
    let names: Vec<&str> = names.iter().filter(|(_, flag)| has(*flag)).map(|(name, _)| *name).collect();
    names.join(" ")
}

fn print_page<T: Copy>(table: &Table<T>, next: Option<String>) -> Result<Exit, Failure> {
    let more = next.map(|next| translate_line!("cli-search-next-page-after", next));
    print_text(&(table.render_or(&translate_line!("cli-search-nothing-found")) + &more.unwrap_or_default()))
}
