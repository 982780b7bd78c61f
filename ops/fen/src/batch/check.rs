//! `fen batch check`: reports a file's contents and what would happen to it. Nothing is executed or stored.
//!
//! Without a ledger, the file is validated on its own. With one (`--data`, `--endpoint`), its accounts and
//! loans are looked up, and its items are compared with previously submitted files.

use super::check_output::{format_check_json, format_check_text};
use super::location::LedgerWithPaymentFiles;
use super::{
    FileArguments, PaymentFilesLocation, file_failure, load_processing_rules, progress_bar_for, show_progress,
};
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use clap::Args;
use fen_export::LedgerAddress;
use fen_workflows::files::{FileProgressEvent, PaymentFilesError, check_offline};
use std::path::PathBuf;

/// Validate a file without executing it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch check loans.csv --rules ops/examples/batch.toml
  fen batch check salaries.xml --data ./books

With --data or --endpoint, also checks accounts and loans, and finds payments that an earlier file already made.")]
#[command(mut_arg("data", |data| data.help("The ledger's data directory, to check the file against the ledger")))]
pub(super) struct Arguments {
    #[command(flatten)]
    file: FileArguments,
    #[command(flatten)]
    books: LedgerAddress,
    /// The directory with earlier payment files [default: batches in the data directory; with --endpoint ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
}

impl Arguments {
    /// Opens the ledger to check against, if one is specified.
    fn open_ledger_if_given(&self) -> Result<Option<LedgerWithPaymentFiles>, Failure> {
        if self.books.is_missing() {
            return Ok(None);
        }
        let location = PaymentFilesLocation::from(LedgerArguments::from(self.books.clone()));
        location.with_files_directory(self.files.clone()).open_existing().map(Some)
    }
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, as_json: bool) -> Result<Exit, Failure> {
    let FileArguments { file: path, message_id, .. } = &arguments.file;
    let (processing_rules, bank) =
        (load_processing_rules(arguments.file.rules.as_deref())?, arguments.open_ledger_if_given()?);
    let bar = progress_bar_for(path);
    let on_step = |step: FileProgressEvent<'_>| show_progress(&bar, step);
    let check = match &bank {
        Some(bank) => bank.payment_files().with_progress_callback(&on_step).dry_run(
            path,
            &processing_rules,
            message_id.as_deref(),
        ),
        None => check_offline(path, &processing_rules, message_id.as_deref(), &mut |bytes| bar.inc(bytes)),
    };
    bar.finish_and_clear();
    let check = check.map_err(|error| {
        // A check executes nothing, so there is no run to resume.
        if let PaymentFilesError::RunInterrupted(error) = error {
            return Failure::unreachable(error.to_string());
        }
        file_failure(path, error)
    })?;
    print_stdout(&if as_json { format_check_json(&check) } else { format_check_text(path, &check) })?;
    Ok(if check.needs_review() { Exit::Rejected } else { Exit::Success })
}
