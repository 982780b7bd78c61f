//! `fen batch item`: shows the outcome of one item of a payment file, by the file's message id and the item's
//! id.
//!
//! An item's ledger id is derived from those two ids (`fen_payments::ids`), so no index from items to
//! outcomes is needed and the query costs one lookup by id, however old the item is. **Deliberately absent.**
//! Rejection reasons and the amounts collected by later attempts: `fen batch result` reports those from the
//! file's own outcomes. Tested in `ops/fen/tests/batch.rs`.

use super::find_batch_entry;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::print::{account_name, currency, unsigned_money};
use clap::Args;
use fen_book::{Transfer, TransferId};
use fen_json::reply::JsonResponse as _;
use fen_ledger::loan_posting;
use fen_payments::ids::FileIds;
use fen_payments::item::PaymentItem;
use uuid::Uuid;

/// Show how one item was booked: its transfer, or the first transfer of its loan event.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch item SALARIES-2026-03 E2E-77 --data ./books
  fen batch item SALARIES-2026-03 E2E-77 --endpoint 127.0.0.1:7001 --certificates fen-dev

Exits 1 if nothing was booked: the item was rejected, or is not due yet.")]
pub(super) struct Arguments {
    /// The file's message id.
    message_id: String,
    /// The item's end-to-end id, or its instruction id if it has none.
    end_to_end_id: String,
    /// The initiating party, if several have a file with this message id.
    #[arg(long, value_name = "NAME")]
    initiator: Option<String>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let bank = arguments.books.open_with_payment_files(None)?;
    let entry = find_batch_entry(&bank, &arguments.message_id, arguments.initiator.as_deref())?;
    let item = PaymentItem { end_to_end_id: arguments.end_to_end_id.clone(), ..PaymentItem::default() };
    if item.id_in_file().is_none() {
        return Err(Failure::usage(text!("cli-batch-end-to-end-id-does-not-identify")));
    }
    let id = FileIds::from_key(entry.file.key).item_id(&item, 0);
    let found = bank.ledger.transfer(TransferId::new(id))?;
    let loan = found.as_ref().and_then(|transfer| Some((loan_posting(transfer)?, transfer.user_data_128)));
    let text = if json {
        let (event, loan_id) = loan.unzip();
        let head = serde_json::json!({
            "id": id.to_string(), "found": found.is_some(), "file_state": entry.state.name(),
            "event": event, "loan_id": loan_id.map(|id| id.to_string()),
        });
        let mut transfer = String::new();
        found.append_json(&mut transfer);
        format!("{},\"transfer\":{transfer}}}\n", head.to_string().trim_end_matches('}'))
    } else {
        let description = match (&found, loan) {
            (Some(transfer), Some((event, loan_id))) => {
                translate!(
                    "cli-batch-event-loan-loan-transfer",
                    event = i18n::translate_name(event),
                    loan = loan_id,
                    transfer = transfer_text(transfer)
                )
            }
            (Some(transfer), None) => {
                translate!("cli-batch-transferred-transfer", transfer = transfer_text(transfer))
            }
            (None, _) => translate_line!(
                "cli-batch-nothing-was-booked-for-this-item",
                state = i18n::translate_name(entry.state.name()),
                message_id = arguments.message_id
            ),
        };
        format!("{}  {description}", Uuid::from_u128(id))
    };
    print_stdout(&text)?;
    Ok(if found.is_some() { Exit::Success } else { Exit::Rejected })
}

fn transfer_text(transfer: &Transfer) -> String {
    let ledger = transfer.ledger.get();
    let (sum, currency) = (unsigned_money(ledger, transfer.amount.get()), currency(ledger));
    let (from, to) = (account_name(transfer.debit_account_id), account_name(transfer.credit_account_id));
    translate_line!("cli-batch-from-to-timestamp", sum, currency, from, to, timestamp = transfer.timestamp)
}
