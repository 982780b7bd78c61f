//! `fen gl post` and `fen gl vouchers`: manual journal vouchers.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::customer;
use crate::exit::{Exit, Failure, print_result};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::{self, accept_with_id, print_outcome};
use crate::print::{self, Table};
use clap::Args;
use fen_accounting::PostingSide;
use fen_accounting::voucher::{Voucher, VoucherLine, side_total};
use fen_book::AccountId;
use fen_terms::Day;
use fen_workflows::voucher::{self, PostedVoucher};
use serde_json::{Value, json};

/// Post a manual journal voucher with several lines and a narrative.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl post --debit 53=800.00 --debit 54=200.00 --credit 1=1000.00 --narrative \"Rent and power for March\" --id 700 --data ./books
  fen reverse 700 --data ./books

All lines are posted on the business date, or none. `fen reverse` with the voucher's id reverses all of them. If roles are enforced, both need
maker-checker approval.
Exit codes: 0 posted, 1 rejected.")]
pub(super) struct PostVoucherArguments {
    /// An account to debit and the amount, such as 53=800.00; repeat it for each line.
    #[arg(long, value_name = "ACCOUNT=AMOUNT", value_parser = parse_voucher_line, required = true)]
    debit: Vec<(u128, String)>,
    /// An account to credit and the amount; repeat it for each line.
    #[arg(long, value_name = "ACCOUNT=AMOUNT", value_parser = parse_voucher_line, required = true)]
    credit: Vec<(u128, String)>,
    /// The reason for the entry, at most 140 characters.
    #[arg(long, value_name = "TEXT")]
    narrative: String,
    /// An id for this voucher, which makes it safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// List the manual journal vouchers of a period.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl vouchers 2026-03-01 2026-03-31 --data ./books")]
pub(super) struct ListVouchersArguments {
    /// The first business date.
    #[arg(value_name = "FROM", value_parser = parse_day)]
    first: Day,
    /// The last business date.
    #[arg(value_name = "TO", value_parser = parse_day)]
    last: Day,
    #[command(flatten)]
    books: LedgerArguments,
}

fn parse_voucher_line(text: &str) -> Result<(u128, String), ArgumentError> {
    let (account, amount) =
        text.split_once('=').ok_or_else(|| ArgumentError::VoucherLine { text: text.to_owned() })?;
    Ok((parse_id_or_iban(account)?, amount.to_owned()))
}

/// Runs `fen gl post`.
pub(super) fn post_voucher(arguments: &PostVoucherArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let (mut lines, mut currency) = (Vec::new(), None);
    for (side, entered) in [(PostingSide::Debit, &arguments.debit), (PostingSide::Credit, &arguments.credit)]
    {
        for (account, amount) in entered {
            let ledger = order::require_account(books.as_ref(), *account)?.ledger.get();
            if *currency.get_or_insert(ledger) != ledger {
                let account = print::format_id(*account);
                return Err(Failure::rejected(translate!("cli-voucher-other-currency", account)));
            }
            lines.push(VoucherLine {
                account: AccountId::new(*account),
                side,
                amount: order::parse_amount(amount, ledger)?,
            });
        }
    }
    let accounts: Vec<u128> = lines.iter().map(|line| line.account.get()).collect();
    let (id, ledger) =
        (arguments.id.unwrap_or_else(|| order::new_id_for(&accounts)), currency.unwrap_or_default());
    let (debits, credits) = (side_total(&lines, PostingSide::Debit), side_total(&lines, PostingSide::Credit));
    let amount = order::format_money(ledger, debits);
    if debits != credits {
        let credits = order::format_money(ledger, credits);
        return Err(Failure::rejected(translate!("cli-voucher-unbalanced", debits = amount, credits)));
    }
    let message = translate!("cli-voucher-posted", id = print::format_id(id), lines = lines.len(), amount);
    let entry = Voucher { id, ledger, lines, narrative: arguments.narrative.clone() };
    let file = customer::open_customer_file(&arguments.books)?;
    let sent = voucher::post_voucher(books.as_ref(), Some(file.as_ref()), &entry);
    let outcome = accept_with_id(sent, id)?;
    print_outcome(&outcome, &[("id", id)], &message, json)
}

fn format_posted_voucher(posted: &PostedVoucher) -> String {
    let Voucher { id, ledger, lines, narrative } = &posted.voucher;
    let on = |side, line: &VoucherLine| {
        if line.side == side { order::format_money(*ledger, line.amount) } else { String::new() }
    };
    let table = Table::of(lines)
        .text(text!("cli-voucher-account"), |line| print::account_name(line.account))
        .number(text!("cli-voucher-debit"), |line| on(PostingSide::Debit, line))
        .number(text!("cli-voucher-credit"), |line| on(PostingSide::Credit, line));
    let (id, date) = (print::format_id(*id), posted.booked_on);
    let heading = if posted.is_reversed {
        translate_line!("cli-voucher-heading-reversed", id, date, narrative)
    } else {
        translate_line!("cli-voucher-heading", id, date, narrative)
    };
    heading + &table.render()
}

/// Runs `fen gl vouchers`.
pub(super) fn list_vouchers(arguments: &ListVouchersArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let file = customer::open_customer_file(&arguments.books)?;
    let vouchers =
        voucher::list_vouchers(books.as_ref(), Some(file.as_ref()), arguments.first, arguments.last)?;
    let output = json!({"vouchers": vouchers.iter().map(PostedVoucher::to_json).collect::<Vec<Value>>()});
    let text = if vouchers.is_empty() {
        translate_line!("cli-voucher-none")
    } else {
        vouchers.iter().map(format_posted_voucher).collect::<Vec<_>>().join("\n")
    };
    print_result(json, &output, &text)
}
