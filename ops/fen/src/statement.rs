//! `fen statement`: prints an account's entries in a period with the running balance, or one loan's events
//! and postings.
//!
//! Tested by `ops/fen/tests/statement.rs`.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout, print_text};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::print::{self, Table};
use clap::{Args, ValueEnum};
use fen_connection::report_query;
use fen_connection::{Connection, ConnectionError, ErrorCode};
use fen_customers::CustomerFile;
use fen_json::report;
use fen_json::report::format_business_date;
use fen_ledger::loan_postings::{loan_statement_date, loan_statement_entry};
use fen_ledger::{
    Account, AccountId, Balances, Direction, EntryKind, LedgerCode, LoanNumber, Period, Statement,
    StatementLine, StatementQuery, Transfer, TransferFlags, TransferId,
};
use fen_terms::Day;
use fen_workflows::calendar;
use fen_workflows::files::{RemittanceStore, payment_narrative, to_narrative};
use fen_workflows::formatting::is_user_visible_id;
use fen_workflows::loan::LoanComponent;
use std::collections::HashSet;

/// Print the statement of an account or a loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen statement 1001 --data ./books --from 2026-03-01 --to 2026-03-31
  fen statement 1001 --data ./books --newest --limit 20
  fen statement 1001 --data ./books --limit 100 --after CURSOR    the next page
  fen statement --loan 77 --data ./books
  fen statement --loan 77 --who --endpoint 127.0.0.1:7001 --certificates fen-dev

A balance is credits minus debits, marked Cr or Dr. Amounts in brackets are reserved or released, and do not change it. Payments are shown with their
description, and those from payment files with the payee's name and remittance information. For one of the bank's own accounts, a cluster shows all shards together.
Exits 1 if part of the history is corrupt: that part is reported, and the rest is printed.")]
pub(crate) struct Arguments {
    /// The account: decimal, 0x hexadecimal or a UUID.
    #[arg(required_unless_present = "loan", conflicts_with = "loan", value_parser = parse_id_or_iban)]
    account: Option<u128>,
    /// Print a loan's statement instead.
    #[arg(long, value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: Option<LoanNumber>,
    #[command(flatten)]
    books: LedgerArguments,
    /// From this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Option<Day>,
    /// Up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    to: Option<Day>,
    /// Which date --from and --to select by.
    #[arg(long, value_enum, default_value_t = DateBasis::Booked)]
    by: DateBasis,
    /// Show the newest first.
    #[arg(long)]
    newest: bool,
    /// Also show who requested and who approved each transfer.
    #[arg(long)]
    who: bool,
    /// Lines per page, up to 8,189.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=8_189))]
    limit: u32,
    /// Show the next page: the cursor that the previous page ended with.
    #[arg(long, value_name = "CURSOR", conflicts_with = "loan")]
    after: Option<String>,
}

/// An entry's dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum DateBasis {
    /// The business date on which it was booked.
    Booked,
    /// The value date.
    Value,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let period = requested_period(arguments)?;
    let direction = if arguments.newest { Direction::NewestFirst } else { Direction::OldestFirst };
    if let Some(loan) = arguments.loan {
        return loan_statement(arguments, loan, direction, json);
    }
    let account_id = AccountId::new(arguments.account.unwrap_or_default());
    let mut request = StatementQuery { account_id, period, direction, after: None, limit: arguments.limit };
    let bank = arguments.books.open_with_texts()?;
    let connection = &bank.ledger;
    // Until the ledger has a business date, dates follow the local calendar.
    let is_by_calendar = connection.day_end_status()?.business_date.is_none();
    if is_by_calendar && let Period::Booked { first, last } | Period::Valued { first, last } = period {
        let (min, max) = calendar::timestamp_range(first, last);
        request.period = Period::Stamps { min, max };
    }
    let Some((mut statement, next)) = connection.statement(request, arguments.after.clone())? else {
        return Err(Failure::not_found(translate!(
            "cli-common-account-does-not-exist",
            account = account_id
        )));
    };
    for line in statement.lines.iter_mut().filter(|_| is_by_calendar) {
        line.booked_on = calendar::local_date_of(line.transfer.timestamp);
        line.value_on = line.booked_on;
    }
    let requester_names = arguments
        .fetch_requesters(connection.as_ref(), statement.lines.iter().map(|line| line.transfer.id))?;
    for error in &statement.faults {
        eprintln!("fen: {error}");
    }
    print_stdout(&if json {
        report::StatementResponse::new(&statement, next, &requester_names).to_json() + "\n"
    } else {
        let more = next.map(|next| translate_paragraph!("cli-statement-more-after-next", next));
        let narratives = narratives(&*bank.customers, &statement).into_iter();
        format_statement(&statement, &requester_names, direction, narratives) + &more.unwrap_or_default()
    })?;
    Ok(if statement.faults.is_empty() { Exit::Success } else { Exit::Rejected })
}

/// Returns what each line is for. A statement without some of these texts is still correct, so a failure only warns.
fn narratives(customers: &dyn CustomerFile, statement: &Statement) -> Vec<Option<String>> {
    let transfers: Vec<Transfer> = statement.lines.iter().map(|line| line.transfer).collect();
    let (descriptions, mut texts) =
        (customers.lookup_displayed_descriptions(&transfers), RemittanceStore::new(Some(customers)));
    let narratives = statement.lines.iter().enumerate().map(|(index, line)| {
        let is_credit = line.transfer.credit_account_id == statement.account.id;
        payment_narrative(texts.remittance_for_statement_line(line), is_credit)
            .or_else(|| to_narrative(descriptions.as_ref().ok()?[index].as_ref()?))
    });
    let narratives = narratives.collect();
    match descriptions.and_then(|_| texts.check()) {
        Err(ConnectionError::Rejected(rejected)) if rejected.code == ErrorCode::PermissionDenied => {}
        Err(reason) => eprintln!("fen: {}", translate!("cli-statement-texts-are-missing", reason)),
        Ok(()) => {}
    }
    narratives
}

impl Arguments {
    /// Returns the requester of each transfer, if `--who` was given.
    fn fetch_requesters(
        &self,
        connection: &dyn Connection,
        ids: impl Iterator<Item = TransferId>,
    ) -> Result<Vec<Option<String>>, Failure> {
        if self.who { Ok(connection.requested_by(ids.collect())?) } else { Ok(Vec::new()) }
    }
}

/// Formats a requester: the name in history, anonymous, or not recorded.
pub(crate) fn format_requester(requester: Option<&str>) -> String {
    match requester {
        None => translate!("cli-statement-not-recorded"),
        Some("") => translate!("cli-statement-anonymous"),
        Some(name) => name.to_owned(),
    }
}

fn requested_period(arguments: &Arguments) -> Result<Period, Failure> {
    match (calendar::booking_period(arguments.from, arguments.to), arguments.by) {
        (Period::Booked { first, last }, _) if first > last => {
            Err(Failure::usage(text!("cli-common-from-is-later-than-to")))
        }
        (Period::Booked { first, last }, DateBasis::Value) => Ok(Period::Valued { first, last }),
        (period, _) => Ok(period),
    }
}

/// Formats credits minus debits, marked Cr or Dr.
fn format_net_balance(ledger: LedgerCode, balances: &Balances) -> String {
    let (debits, credits) = (balances.debits_posted.get(), balances.credits_posted.get());
    let minor = debits.abs_diff(credits);
    let side = if credits >= debits { text!("cli-common-cr") } else { text!("cli-common-dr") };
    format!("{} {side}", print::unsigned_money(ledger.get(), minor))
}

/// Returns a short description of a transfer. For a loan posting, it includes the loan and the component that
/// was paid.
pub(crate) fn describe_transfer(transfer: &Transfer) -> String {
    let has = |flag| transfer.flags.contains(flag);
    let term = |name: &str| fen_workflows::language::localize_term(i18n::output_language(), name);
    let (reference, pending_id) =
        (print::format_id(transfer.user_data_128), print::format_id(transfer.pending_id.get()));
    match EntryKind::of(transfer) {
        _ if has(TransferFlags::PENDING) => translate!("cli-common-reserved"),
        _ if has(TransferFlags::VOID_PENDING_TRANSFER) => {
            translate!("cli-statement-released-pending-id", pending_id)
        }
        EntryKind::Interbank(name) => format!("{} {reference}", term(name)),
        EntryKind::Card(name) => term(name),
        _ if has(TransferFlags::POST_PENDING_TRANSFER) => {
            translate!("cli-statement-posts-reservation-reservation", reservation = pending_id)
        }
        EntryKind::Loan(event) => describe_loan_posting(transfer, i18n::translate_name(event)),
        EntryKind::Automatic(name) => i18n::translate_name(name).to_owned(),
        EntryKind::Reversal => translate!("cli-statement-reverses-reference", reference),
        EntryKind::Refund => translate!("cli-statement-refunds-payment", reference),
        EntryKind::Receivable(event) => translate!(
            "cli-statement-receivable-receivable-event",
            receivable = reference,
            event = i18n::translate_name(event)
        ),
        EntryKind::Accounting(name) => with_reference(i18n::translate_name(name).to_owned(), transfer),
        EntryKind::Payment if transfer.code.get() == 1 => {
            with_reference(translate!("cli-statement-payment"), transfer)
        }
        EntryKind::Payment => {
            with_reference(translate!("cli-common-code-code", code = transfer.code), transfer)
        }
    }
}

fn describe_loan_posting(transfer: &Transfer, event: &str) -> String {
    let part = [transfer.debit_account_id, transfer.credit_account_id]
        .into_iter()
        .find_map(LoanComponent::of_account)
        .map(print::loan_component_name);
    let part = part.map_or_default(|part| format!("{}{part}", text!("cli-common-list-separator")));
    // A day-end posting for all loans of a product belongs to no single loan.
    if transfer.user_data_128 == 0 {
        return translate!("cli-statement-loans-event-part", event, part);
    }
    translate!(
        "cli-statement-loan-loan-event-part",
        loan = print::format_id(transfer.user_data_128),
        event,
        part
    )
}

/// Appends the teller's reference to a description. Longer references are generated by programs for their own use and
/// are omitted.
fn with_reference(description: String, transfer: &Transfer) -> String {
    let reference = transfer.user_data_128;
    let is_late = transfer.code.get() == fen_book::restriction::BACKDATED_ENTRY_CODE;
    if reference == 0 || is_late || u64::try_from(reference).is_err() {
        return description;
    }
    description + &translate!("cli-statement-reference-reference", reference)
}

/// Returns the name of a transfer's other party. The counterparty of a loan posting is the bank.
pub(crate) fn counterparty_name(transfer: &Transfer, own: AccountId) -> String {
    let account =
        if transfer.debit_account_id == own { transfer.credit_account_id } else { transfer.debit_account_id };
    if fen_ledger::control_role(account).is_some() {
        return translate!("cli-statement-bank-loans");
    }
    if fen_ledger::deposit_role(account).is_some() {
        return translate!("cli-statement-bank");
    }
    let own = fen_ledger::bank_account(account)
        .map(|number| translate!("cli-statement-bank-account", account = number));
    own.or_else(|| print::internal_account_name(account)).unwrap_or_else(|| print::format_id(account.get()))
}

/// A row of an account's statement. Those of the opening and the closing balance have only a description and a balance.
#[derive(Default)]
struct StatementRow {
    booked_on: String,
    value_on: String,
    description: String,
    transfer: String,
    counterparty: String,
    debit: String,
    credit: String,
    balance: String,
    requester: String,
}

fn format_statement(
    statement: &Statement,
    requester_names: &[Option<String>],
    direction: Direction,
    narratives: impl Iterator<Item = Option<String>>,
) -> String {
    let account = &statement.account;
    let balance_row = |name: &str, balances: Option<Balances>| StatementRow {
        description: name.to_owned(),
        balance: balances.map_or_else(
            || translate!("cli-statement-cannot-be-read"),
            |balances| format_net_balance(account.ledger, &balances),
        ),
        ..StatementRow::default()
    };
    let opening = balance_row(text!("cli-statement-opening-balance"), statement.opening);
    let closing = balance_row(text!("cli-statement-closing-balance"), statement.closing);
    let (above, below) = match direction {
        Direction::OldestFirst => (opening, closing),
        Direction::NewestFirst => (closing, opening),
    };
    let lines =
        statement.lines.iter().zip(narratives).enumerate().map(|(index, (line, narrative))| StatementRow {
            requester: requester_at(requester_names, index),
            ..statement_row(line, account, narrative)
        });
    let rows: Vec<StatementRow> = [above].into_iter().chain(lines).chain([below]).collect();
    let table = Table::of(&rows)
        .text(text!("cli-statement-booked"), |row| &row.booked_on)
        .text(text!("cli-statement-value"), |row| &row.value_on)
        .text(text!("cli-common-what"), |row| &row.description)
        .text(text!("cli-common-transfer"), |row| &row.transfer)
        .text(text!("cli-statement-counterparty"), |row| &row.counterparty)
        .number(text!("cli-common-debit"), |row| &row.debit)
        .number(text!("cli-common-credit"), |row| &row.credit)
        .number(text!("cli-common-balance"), |row| &row.balance)
        .text(text!("cli-common-requested-by"), |row| &row.requester)
        .only_if(!requester_names.is_empty());
    let (account, currency) = (print::format_id(account.id.get()), print::currency(account.ledger.get()));
    translate_line!("cli-statement-account-account-currency", account, currency) + "\n" + &table.render()
}

fn requester_at(names: &[Option<String>], index: usize) -> String {
    names.get(index).map_or_default(|name| format_requester(name.as_deref()))
}

fn statement_row(line: &StatementLine, account: &Account, narrative: Option<String>) -> StatementRow {
    let transfer = &line.transfer;
    let is_reserved_or_released =
        transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
    let money = print::unsigned_money(account.ledger.get(), transfer.amount.get());
    let amount = if is_reserved_or_released { format!("({money})") } else { money };
    let (debit, credit) = if transfer.debit_account_id == account.id {
        (amount, String::new())
    } else {
        (String::new(), amount)
    };
    StatementRow {
        booked_on: format_business_date(line.booked_on),
        value_on: format_business_date(line.value_on),
        description: match narrative {
            // The text alone would not show what the line does.
            Some(reason) if is_reserved_or_released || fen_ledger::loan_posting(transfer).is_some() => {
                format!("{}: {reason}", describe_transfer(transfer))
            }
            Some(reason) => reason,
            None => describe_transfer(transfer),
        },
        transfer: format_transfer_id(transfer.id),
        counterparty: counterparty_name(transfer, account.id),
        debit,
        credit,
        balance: format_net_balance(account.ledger, &line.balances),
        requester: String::new(),
    }
}

/// Prints one loan's statement: all postings of its events, grouped by event.
fn loan_statement(
    arguments: &Arguments,
    loan: LoanNumber,
    direction: Direction,
    json: bool,
) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let loan_view = connection
        .loan(loan)?
        .ok_or_else(|| Failure::not_found(translate!("cli-common-loan-does-not-exist", loan)))?;
    let postings = connection.loan_postings(loan, direction, arguments.limit)?;
    let requester_names =
        arguments.fetch_requesters(connection.as_ref(), postings.iter().map(|posting| posting.id))?;
    if json {
        return print_text(
            &(report::loan_postings_with_requesters(loan, &postings, &requester_names) + "\n"),
        );
    }
    let events = connection.run_report(report_query::LoanEvents(vec![loan]))?.into_iter().flatten();
    let event_ids: HashSet<u128> = events.flat_map(|found| found.events).map(|event| event.id.0).collect();
    let account_name = |account| print::account_name(account).replace('_', " ");
    let table = Table::of(postings.iter().enumerate())
        .text(text!("cli-statement-value"), |(_, posting)| {
            loan_statement_date(posting).map_or_else(String::new, |day| day.to_string())
        })
        .text(text!("cli-statement-event"), |(_, posting)| {
            i18n::translate_name(loan_statement_entry(posting).unwrap_or_default())
        })
        .text(text!("cli-common-transfer"), |(_, posting)| {
            if event_ids.contains(&posting.id.get()) {
                print::format_id(posting.id.get())
            } else {
                String::new()
            }
        })
        .text(text!("cli-common-debit"), |(_, posting)| account_name(posting.debit_account_id))
        .text(text!("cli-common-credit"), |(_, posting)| account_name(posting.credit_account_id))
        .number(text!("cli-common-amount"), |(_, posting)| {
            print::unsigned_money(posting.ledger.get(), posting.amount.get())
        })
        .text(text!("cli-common-requested-by"), |(index, _)| requester_at(&requester_names, index))
        .only_if(!requester_names.is_empty());
    let price = print::format_rate_and_annual_cost(&loan_view).map_or_default(|price| price + "\n");
    let state = i18n::display_name(&loan_view.state);
    let title = translate_line!(
        "cli-statement-loan-account-on",
        loan,
        account = loan_view.account_id,
        state,
        as_of = loan_view.as_of,
        price
    );
    print_text(&(title + &table.render()))
}

/// Formats a transfer id. The ids of the bank's own transfers mean nothing to users and are left blank.
pub(crate) fn format_transfer_id(id: TransferId) -> String {
    if is_user_visible_id(id) { print::format_id(id.get()) } else { String::new() }
}
