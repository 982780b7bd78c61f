//! `fen suspense`: received money that belongs to no loan yet.

use crate::batch::PaymentFilesLocation;
use crate::exit::{Exit, Failure, print_result};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::{print_outcome, require_response, require_success};
use crate::print::{Table, format_id};
use clap::{Args, Subcommand};
use fen_book::{AccountId, LoanNumber};
use fen_terms::Day;
use fen_workflows::files::{PaymentFiles, Receipt, to_single_line};
use fen_workflows::formatting::format_money;
use serde_json::{Value, json};

/// List the received money that belongs to no loan yet, with suggestions, and assign or return it.
#[derive(Args, Debug)]
#[command(subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  fen suspense --data ./books
  fen suspense assign TX-77 --loan 100 --data ./books

Money arrives here through the items of a payment file whose act is receive.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    location: PaymentFilesLocation,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Assign each receipt whose reference or telephone number now fits exactly one loan
    #[command(after_help = "Example:
  fen suspense match --data ./books")]
    Match {
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
    /// Book a receipt as a repayment, or as a recovery if the loan was written off
    #[command(after_help = "Example:
  fen suspense assign TX-77 --loan 100 --data ./books")]
    Assign {
        /// The receipt, by the sender's id or its payment id.
        receipt: String,
        /// The loan.
        #[arg(long, value_name = "LOAN", value_parser = parse_id_or_iban)]
        loan: u128,
        /// The value date [default: the day on which the money was received].
        #[arg(long, value_name = "DATE", value_parser = parse_day)]
        on: Option<Day>,
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
    /// Pay a receipt back, or to another account
    #[command(after_help = "Example:
  fen suspense return TX-77 --data ./books")]
    Return {
        /// The receipt, by the sender's id or its payment id.
        receipt: String,
        /// The account to pay [default: the one that the money came from].
        #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
        to: Option<u128>,
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let location = match &arguments.command {
        None => &arguments.location,
        Some(
            Command::Match { location } | Command::Assign { location, .. } | Command::Return { location, .. },
        ) => location,
    };
    let bank = location.open_existing()?;
    let files = bank.payment_files();
    let (receipt, sent, message) = match &arguments.command {
        None => return print_work_list(&files, json),
        Some(Command::Match { .. }) => {
            let count = files.match_receipts(None)?;
            return print_result(
                json,
                &json!({"assigned": count}),
                &translate_line!("cli-batch-receipts-assigned", count),
            );
        }
        Some(Command::Assign { receipt, loan, on, .. }) => {
            let receipt = find_receipt(&files, receipt)?;
            let on = on.unwrap_or(receipt.value_date);
            let sent = files.assign_receipt(&receipt, LoanNumber(*loan), on);
            (receipt, sent, translate!("cli-batch-receipt-assigned", loan = format_id(*loan), on))
        }
        Some(Command::Return { receipt, to, .. }) => {
            let receipt = find_receipt(&files, receipt)?;
            let sent = files.return_receipt(&receipt, to.map(AccountId::new));
            let account = format_id(to.unwrap_or(receipt.transfer.debit_account_id.get()));
            (receipt, sent, translate!("cli-batch-receipt-returned", account))
        }
    };
    let outcome = require_success(require_response(sent, None)?)?;
    print_outcome(&outcome, &[("receipt", receipt.transfer.id.get())], &message, json)
}

fn find_receipt(files: &PaymentFiles<'_>, name: &str) -> Result<Receipt, Failure> {
    let (id, mut receipts) = (parse_id_or_iban(name).ok(), files.open_receipts()?);
    receipts.retain(|receipt| id == Some(receipt.transfer.id.get()) || receipt.texts.end_to_end_id == name);
    let count = receipts.len();
    let found = receipts.pop().filter(|_| count == 1);
    found.ok_or_else(|| Failure::not_found(translate!("cli-batch-receipts-have-this-id", count, name)))
}

fn print_work_list(files: &PaymentFiles<'_>, json: bool) -> Result<Exit, Failure> {
    let mut rows = Vec::new();
    for receipt in files.open_receipts()? {
        let suggestions = files.suggest_loans(&receipt)?;
        rows.push((receipt, suggestions));
    }
    let documents = rows.iter().map(|(Receipt { transfer, value_date, texts }, suggestions)| {
        let suggestions =
            suggestions.iter().map(|(loan, clue)| json!({"loan_id": loan.to_string(), "by": clue.name()}));
        json!({
            "id": transfer.id.to_string(),
            "sender_id": texts.end_to_end_id,
            "value_date": value_date.to_string(),
            "amount": transfer.amount.to_string(),
            "ledger": transfer.ledger.get(),
            "payer": texts.payer_texts.debtor.name,
            "reference": texts.payer_texts.reference,
            "remittance": texts.payer_texts.remittance.concat(),
            "suggestions": suggestions.collect::<Value>(),
        })
    });
    let table = Table::of(&rows)
        .text(text!("cli-batch-payment-id"), |(receipt, _)| format_id(receipt.transfer.id.get()))
        .text(text!("cli-batch-sender-id"), |(receipt, _)| to_single_line(&receipt.texts.end_to_end_id))
        .text(text!("cli-common-date"), |(receipt, _)| receipt.value_date)
        .number(text!("cli-common-amount"), |(receipt, _)| {
            format_money(receipt.transfer.ledger.get(), receipt.transfer.amount.get())
        })
        .text(text!("cli-common-from"), |(receipt, _)| to_single_line(&receipt.texts.payer_texts.debtor.name))
        .text(text!("cli-common-reference"), |(receipt, _)| {
            let texts = &receipt.texts.payer_texts;
            to_single_line(&format!("{} {}", texts.reference, texts.remittance.concat()))
        })
        .text(text!("cli-batch-suggested-loans"), |(_, suggestions)| {
            suggestions.iter().map(|(loan, _)| format_id(loan.get())).collect::<Vec<_>>().join(", ")
        });
    let text = table.render_or(&translate_line!("cli-batch-nothing-is-in-suspense"));
    print_result(json, &json!({"receipts": documents.collect::<Value>()}), &text)
}
