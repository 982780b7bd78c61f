//! `fen batch erase`: erases the payer-supplied text of one payment or all payments in a file.
//!
//! The data that proves that each payment was executed once is retained, here and in the ledger: ids,
//! accounts and amounts.

use super::location::PaymentFilesLocation;
use super::text_erasure::TextErasure;
use super::{find_batch_entry, registered_file_failure};
use crate::exit::{Exit, Failure, print_stdout};
use clap::Args;
use fen_workflows::files::EraseRemittanceTextsResult;

/// Erase names, IBANs and remittance information of a finished file.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch erase SALARIES-2026-03 --data ./books
  fen batch erase SALARIES-2026-03 --item E2E-77 --data ./books

Also deletes the stored copy of the payment file. Statements then show its payments without these texts; `fen batch result` still shows all
results. The payments themselves stay in the ledger. On a cluster, also run this on the machine that submitted the file, for its copy.")]
pub(super) struct Arguments {
    /// The file's message id.
    message_id: String,
    /// Erase only this payment, by its end-to-end id.
    #[arg(long, value_name = "ID")]
    item: Option<String>,
    /// The initiating party, if several have a file with this message id.
    #[arg(long, value_name = "NAME")]
    initiator: Option<String>,
    #[command(flatten)]
    location: PaymentFilesLocation,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let bank = arguments.location.open_existing()?;
    let entry = find_batch_entry(&bank, &arguments.message_id, arguments.initiator.as_deref())?;
    if !entry.state.has_ended() {
        return Err(Failure::rejected(translate!(
            "cli-batch-is-not-finished",
            message_id = arguments.message_id
        ))
        .with_help(text!("cli-batch-erase-it-once-fen-batch-status-shows")));
    }
    let erased = bank.payment_files().erase_remittance_texts(&entry, arguments.item.as_deref());
    let erased = erased.map_err(|error| registered_file_failure(&entry, error))?;
    if erased.had_texts {
        TextErasure::of_file(&entry.file, arguments.item.clone())
            .record(arguments.location.data_directory())?;
    }
    print_erasure_result(
        &erased,
        "message_id",
        &arguments.message_id,
        text!("cli-batch-file-has-no-such-payment"),
        json,
    )
}

/// Prints the result of erasing the texts of the named file or instruction.
pub(super) fn print_erasure_result(
    erased: &EraseRemittanceTextsResult,
    field: &str,
    name: &str,
    not_found_message: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let text = match (json, erased.had_texts) {
        (true, _) => format!("{}\n", serde_json::json!({field: name, "erased": erased.had_texts})),
        (false, true) => translate_line!("cli-batch-erased"),
        (false, false) => not_found_message.to_owned() + "\n",
    };
    print_stdout(&text)?;
    Ok(if erased.had_texts { Exit::Success } else { Exit::Rejected })
}
