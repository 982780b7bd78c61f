//! `fen gl adjust`: posts late entries, such as audit adjustments.

use super::ChartArguments;
use crate::exit::{Exit, Failure};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::{self, accept_with_id, print_outcome};
use crate::print;
use clap::Args;
use fen_accounting::days::ensure_day_closed;
use fen_accounting::late;
use fen_book::{AccountId, TransferId};
use fen_terms::Day;
use fen_workflows::order::post_transfers;

/// Book a late entry that counts on a closed day, such as an audit adjustment.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl reopen 2026-12 --data ./books
  fen gl adjust 2026-12-31 53 2801 5000.00 --data ./books
  fen gl close 2026 --data ./books

The entry is booked on the business date, and statements of the period that has DATE include it. The period must be open to value dates: if roles
are enforced, `fen gl reopen` needs maker-checker approval. If the year was closed, close it again: what is new goes to retained earnings.
Exit codes: 0 booked, 1 rejected.")]
pub(super) struct AdjustArguments {
    /// The closed day on which the entry counts.
    #[arg(value_name = "DATE", value_parser = parse_day)]
    date: Day,
    /// The account that is debited.
    #[arg(value_name = "DEBIT", value_parser = parse_id_or_iban)]
    debit: u128,
    /// The account that is credited.
    #[arg(value_name = "CREDIT", value_parser = parse_id_or_iban)]
    credit: u128,
    /// The amount, such as 250.00.
    amount: String,
    /// An id for this entry, which makes it safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    charted: ChartArguments,
}

/// Runs the command.
pub(super) fn post_adjustment(arguments: &AdjustArguments, json: bool) -> Result<Exit, Failure> {
    let AdjustArguments { date, debit, credit, .. } = arguments;
    let books = arguments.charted.books.open()?;
    ensure_day_closed(books.as_ref(), *date)?;
    let ledger = order::require_account(books.as_ref(), *debit)?.ledger.get();
    let amount = order::parse_amount(&arguments.amount, ledger)?;
    let id = arguments.id.unwrap_or_else(|| order::new_id_for(&[*debit, *credit]));
    let accounts = (AccountId::new(*debit), AccountId::new(*credit));
    let entry = late::build_backdated_entry(TransferId::new(id), accounts, (amount, ledger), *date);
    let outcome = accept_with_id(post_transfers(books.as_ref(), &[entry]), id)?;
    let message = translate!(
        "cli-gl-debited-and-credited",
        debit = print::format_id(*debit),
        credit = print::format_id(*credit),
        amount = order::format_money(ledger, amount),
        date,
        id = print::format_id(id)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}
