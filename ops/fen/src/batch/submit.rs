//! `fen batch submit`: accepts a file, registers it and executes the items that are due.
//!
//! A file that repeats payments of an earlier file is held: nothing is executed until the command is rerun
//! with `--confirm-repeats`. A file that is already registered resumes without confirmation.

use super::check_output::{
    format_duplicate_payments, format_rescheduled_items, format_skipped_duplicates, rescheduled_items_json,
};
use super::{
    FileArguments, PaymentFilesLocation, ResultFormat, execute_file, file_failure, load_processing_rules,
    progress_bar_for, registered_file_failure, show_progress, write_atomically, write_result,
};
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::user_name_parser;
use clap::Args;
use fen_payments::file_store::FileStoreError;
use fen_payments::reason::{FileError, Reason};
use fen_payments::repeats::DuplicateReport;
use fen_payments::report::status_report;
use fen_workflows::files::{DuplicatePolicy, FileProgressEvent, FileSubmission, PaymentFilesError, utc_now};
use std::fs::File;
use std::path::{Path, PathBuf};

/// Submit a file and execute the items that are due. Submitting it again resumes it.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen batch submit salaries.xml --data ./books --by anna --report answer.xml

A file is held if it repeats payments of an earlier file: same initiating party, item ids and payees, but another message id. Check the
payments that it names; if they are meant, submit the file with --confirm-repeats. With --only-new the others are paid, and these are skipped.")]
pub(super) struct Arguments {
    #[command(flatten)]
    file: FileArguments,
    #[command(flatten)]
    location: PaymentFilesLocation,
    /// The person who submits it. Another person may have to approve it.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true, value_parser = user_name_parser())]
    by: String,
    /// Write a status report (pain.002) to this file, whether the payment file is accepted or rejected.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Execute payments that duplicate those of an earlier file.
    #[arg(long)]
    confirm_repeats: bool,
    /// Execute and list only the items that no earlier file has paid.
    #[arg(long, conflicts_with = "confirm_repeats")]
    only_new: bool,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let FileArguments { file: path, message_id, .. } = &arguments.file;
    let processing_rules = load_processing_rules(arguments.file.rules.as_deref())?;
    let bank = arguments.location.open()?;
    let bar = progress_bar_for(path);
    let on_step = |step: FileProgressEvent<'_>| show_progress(&bar, step);
    let files = bank.payment_files().with_progress_callback(&on_step);
    let duplicates = match (arguments.confirm_repeats, arguments.only_new) {
        (true, _) => DuplicatePolicy::PayAgain,
        (false, true) => DuplicatePolicy::PayOnlyNew,
        (false, false) => DuplicatePolicy::Hold,
    };
    let submission = FileSubmission {
        path,
        rules: &processing_rules,
        submitted_by: &arguments.by,
        message_id: message_id.as_deref(),
        duplicates,
    };
    let registered = files.submit(&submission);
    bar.finish_and_clear();
    let registered = match registered {
        Ok(registered) => registered,
        Err(error) => {
            if let Some(report) = &arguments.report {
                // The status report is machine-readable, so it is not translated.
                let rejection = i18n::in_english(|| file_rejection(&error));
                let rejection = match (&rejection, &error) {
                    (None, PaymentFilesError::Store(FileStoreError::Rejected(error))) => Some(error),
                    (rejection, _) => rejection.as_ref(),
                };
                if let Some(rejection) = rejection {
                    report_rejection(report, &submission, rejection)?;
                }
            }
            let error =
                file_rejection(&error).map_or(error, |rejection| FileStoreError::Rejected(rejection).into());
            return Err(file_failure(path, error));
        }
    };
    let (validated, moved) = (&registered.inspection, &registered.rescheduled_items);
    if registered.is_new && !json && (!moved.is_empty() || validated.initial_business_date.is_some()) {
        print_stdout(&format_rescheduled_items(validated, moved))?;
    }
    if registered.skipped_duplicates.new_count > 0 && !json {
        print_stdout(&format_skipped_duplicates(&registered.skipped_duplicates))?;
    }
    let mut exit = execute_file(
        &bank,
        &registered.registry_entry,
        json,
        registered.is_new.then(|| rescheduled_items_json(moved)),
    )?;
    // Items skipped as already paid do not count as rejections, but a changed amount needs attention.
    let only_skipped_repeats = || {
        registered.skipped_duplicates.changed_amount_count == 0
            && files
                .reload_entry(&registered.registry_entry)
                .is_ok_and(|current| current.progress.refused == registered.skipped_duplicates.count)
    };
    if exit == Exit::Rejected && registered.skipped_duplicates.count > 0 && only_skipped_repeats() {
        exit = Exit::Success;
    }
    if let Some(report) = &arguments.report {
        let entry = files
            .reload_entry(&registered.registry_entry)
            .map_err(|error| registered_file_failure(&registered.registry_entry, error))?;
        write_result(&bank, &entry, ResultFormat::StatusReport, Some(report))?;
    }
    Ok(exit)
}

/// Returns the error for a file that is held because it repeats earlier payments.
pub(super) fn duplicate_payments_error(repeats: &DuplicateReport) -> FileError {
    let remedy = if repeats.new_count == 0 {
        text!("cli-batch-nothing-was-executed-to")
    } else {
        text!("cli-batch-nothing-was-executed-resubmit")
    };
    FileError::with_reason(Reason::Duplicate, "", format_duplicate_payments(repeats)).with_help(remedy)
}

/// Returns the rejection for a file that was not registered, including when it could not be compared with
/// earlier files.
fn file_rejection(error: &PaymentFilesError) -> Option<FileError> {
    match error {
        PaymentFilesError::DuplicatePayments(repeats) => Some(duplicate_payments_error(repeats)),
        PaymentFilesError::RunInterrupted(error) => Some(
            FileError::with_reason(
                Reason::Narrative,
                "",
                translate!("cli-batch-cannot-compare-with-earlier-files", error),
            )
            .with_help(text!("cli-batch-nothing-was-executed-run")),
        ),
        PaymentFilesError::Store(_)
        | PaymentFilesError::Rejected(_)
        | PaymentFilesError::FileNotFound
        | PaymentFilesError::Ledger(_)
        | PaymentFilesError::Write(_) => None,
    }
}

/// Writes the status report for a rejected file, using the header fields read before the error.
fn report_rejection(
    report: &Path,
    submission: &FileSubmission<'_>,
    error: &FileError,
) -> Result<(), Failure> {
    let FileSubmission { path, rules: processing_rules, message_id, .. } = *submission;
    let file =
        File::open(path).map_err(|error| Failure::unreachable(format!("{}: {error}", path.display())))?;
    let (mut head, format) =
        fen_payments::open::read_header_best_effort(std::io::BufReader::new(file), processing_rules);
    if head.message_id.is_empty() {
        message_id.unwrap_or_default().clone_into(&mut head.message_id);
    }
    write_atomically(Some(report), |out| {
        status_report::write_rejection(out, &head, format, processing_rules, error, &utc_now())
            .map_err(|error| Failure::unreachable(format!("{}: {error}", report.display())))
    })
}
