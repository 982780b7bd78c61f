//! `fen batch`: payment and loan files, validated as a whole and executed item by item, each exactly once.
//!
//! **Invariants.** A file is accepted or rejected as a whole before any item is executed. Every command is
//! idempotent and may be interrupted and rerun: completed items return their original result.
//!
//! **Deliberately absent.** Formats, validation and execution, which are in `fen-payments`.

mod check;
mod check_output;
mod encrypt;
mod erase;
mod item;
mod location;
mod output;
mod standing;
mod statement;
mod submit;
mod text_erasure;

pub(crate) use location::store_staged_texts;
pub(crate) use location::{CUSTOMER_FILE_DIR, LedgerWithPaymentFiles, PaymentFilesLocation};
pub(crate) use text_erasure::TextErasure;

use crate::argument_error::ArgumentError;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::user_name_parser;
use crate::progress;
use clap::{Args, Subcommand, ValueEnum};
use fen_book::BusinessDate;
use fen_book::payment_files::{BatchEntry, BatchOperation, BatchStatus};
use fen_export::temp_path;
use fen_ledger::{Clock as _, SystemClock};
use fen_payments::file_store::FileStoreError;
use fen_payments::ids::FileIds;
use fen_payments::ledger::LedgerError;
use fen_payments::rules::PaymentFileRules;
use fen_workflows::files::{DuePaymentWork, FileProgressEvent, PaymentFilesError, ReportFormat};
use indicatif::ProgressBar;
use serde_json::Value;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

/// Payment and loan files: check, submit, track, report.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch check salaries.xml
  fen batch submit loans.csv --rules ops/examples/batch.toml --data ./books --by anna
  fen batch release LOANS-2026-03 --data ./books --by bo
  fen batch status --data ./books
  fen batch result LOANS-2026-03 --data ./books --format pain.002 --out answer.xml
  fen batch item LOANS-2026-03 E2E-77 --data ./books
  fen batch statement 1001 --from 2026-03-02 --data ./books
  fen batch statement 1001 --from 2026-03-02 --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen batch submit salaries.xml --endpoint 127.0.0.1:7001 --certificates fen-dev

Formats: pain.001.001.03/.09/.11, pain.008.001.02/.08/.10, CSV and NDJSON, recognised by content. ops/examples/batch.toml explains the fields
of CSV and NDJSON. Submitting a file again resumes it: no item is carried out twice.

All or nothing: a pain file requests it with the authorisation ALL-OR-NOTHING in its group header (Authstn/Prtry), NDJSON by the first line
{\"message_id\": \"M-1\", \"all_or_nothing\": true}. CSV cannot.

Loans in pain files: the purpose (Purp/Cd) LOAN disburses, LOAR repays. RmtInf/Strd/CdtrRefInf/Ref is the loan's id,
PmtTpInf/LclInstrm/Prtry a new loan's product, and RmtInf/Strd/AddtlRmtInf its terms: periods=12 annual_rate=7.2.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Check(check::Arguments),
    Submit(submit::Arguments),
    Status(BatchStatusArguments),
    Result(BatchResultArguments),
    /// Approve a file that awaits approval, and execute it
    #[command(after_help = "Example:
  fen batch release SALARIES-2026-03 --data ./books --by bo")]
    Release(ApproveOrCancelFileArguments),
    /// Cancel the items of a file that are not done yet, and show where it stopped
    #[command(after_help = "Example:
  fen batch cancel SALARIES-2026-03 --data ./books --by bo")]
    Cancel(ApproveOrCancelFileArguments),
    Run(RunDueFilesArguments),
    Statement(statement::Arguments),
    Item(item::Arguments),
    Erase(erase::Arguments),
    Encrypt(encrypt::Arguments),
    Standing(standing::Arguments),
}

#[derive(Args, Debug)]
struct FileArguments {
    /// The payment file; see `fen batch --help` for formats.
    file: PathBuf,
    /// Processing rules, in TOML; ops/examples/batch.toml explains them.
    #[arg(long, value_name = "RULES.toml")]
    rules: Option<PathBuf>,
    /// The message id, if the file has none [default: the beginning of its hash].
    #[arg(long, value_name = "ID", value_parser = parse_message_id)]
    message_id: Option<String>,
}

/// Parses a message id, for `value_parser`.
fn parse_message_id(text: &str) -> Result<String, ArgumentError> {
    if (1..=35).contains(&text.chars().count()) {
        return Ok(text.to_owned());
    }
    Err(ArgumentError::MessageId)
}

/// Show submitted files, or one of them.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen batch status SALARIES-2026-03 --data ./books")]
struct BatchStatusArguments {
    /// The file's message id [default: all files].
    message_id: Option<String>,
    #[command(flatten)]
    location: PaymentFilesLocation,
}

/// Report the result of each item of a file.
#[derive(Args, Debug)]
#[command(
    name = "result",
    after_help = "Example:
  fen batch result SALARIES-2026-03 --data ./books --format csv --out outcomes.csv"
)]
struct BatchResultArguments {
    /// The file's message id.
    message_id: String,
    /// The initiating party, if several have a file with this message id.
    #[arg(long, value_name = "NAME")]
    initiator: Option<String>,
    #[command(flatten)]
    location: PaymentFilesLocation,
    /// The format.
    #[arg(long, value_enum, default_value_t = ResultFormat::Csv)]
    format: ResultFormat,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum, Debug)]
enum ResultFormat {
    /// One line per item.
    Csv,
    /// One JSON object per item.
    Ndjson,
    /// An ISO 20022 payment status report.
    #[value(name = "pain.002")]
    StatusReport,
}

impl From<ResultFormat> for ReportFormat {
    fn from(format: ResultFormat) -> Self {
        match format {
            ResultFormat::Csv => Self::Csv,
            ResultFormat::Ndjson => Self::Ndjson,
            ResultFormat::StatusReport => Self::StatusReport,
        }
    }
}

/// Release a file that awaits maker-checker approval, or cancel its remaining items.
#[derive(Args, Debug)]
struct ApproveOrCancelFileArguments {
    /// The file's message id.
    message_id: String,
    /// The initiating party, if several have a file with this message id.
    #[arg(long, value_name = "NAME")]
    initiator: Option<String>,
    #[command(flatten)]
    location: PaymentFilesLocation,
    /// The person who releases or cancels it.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true, value_parser = user_name_parser())]
    by: String,
}

/// Execute everything that is due: files for this day, interrupted files, collections to retry.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen batch run --data ./books")]
struct RunDueFilesArguments {
    /// Processing rules for standing instructions, in TOML; ops/examples/batch.toml explains them.
    #[arg(long, value_name = "RULES.toml")]
    rules: Option<PathBuf>,
    #[command(flatten)]
    location: PaymentFilesLocation,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        Command::Check(arguments) => check::run(arguments, json),
        Command::Submit(arguments) => submit::run(arguments, json),
        Command::Status(arguments) => {
            let bank = arguments.location.open_existing()?;
            let entries = bank.payment_files().files_by_message_id(arguments.message_id.as_deref())?;
            if let (Some(id), true) = (&arguments.message_id, entries.is_empty()) {
                return Err(unknown_payment_file_failure(id));
            }
            let now = arguments.location.allows_concurrent_runs().then(|| SystemClock.now());
            output::print_files(&entries, now, json)
        }
        Command::Result(arguments) => run_result_command(arguments),
        Command::Release(arguments) => {
            let bank = arguments.location.open_existing()?;
            let entry = find_batch_entry(&bank, &arguments.message_id, arguments.initiator.as_deref())?;
            let command = BatchOperation::Release { key: entry.file.key, by: arguments.by.clone() };
            resume_file(&bank, &bank.payment_files().send_command(&command)?, json)
        }
        Command::Cancel(arguments) => {
            let bank = arguments.location.open_existing()?;
            let entry = find_batch_entry(&bank, &arguments.message_id, arguments.initiator.as_deref())?;
            let command = BatchOperation::Cancel { key: entry.file.key, by: arguments.by.clone() };
            let entry = bank.payment_files().send_command(&command)?;
            // If the file is stored locally, release its reservations and collect the results so far.
            if bank.payment_files().is_stored_locally(&entry) {
                return resume_file(&bank, &entry, json).map(|_rejected_items| Exit::Success);
            }
            output::print_files(&[entry], None, json)
        }
        Command::Run(arguments) => run_due_files_command(arguments, json),
        Command::Statement(arguments) => statement::run(arguments),
        Command::Item(arguments) => item::run(arguments, json),
        Command::Erase(arguments) => erase::run(arguments, json),
        Command::Encrypt(arguments) => encrypt::run(arguments, json),
        Command::Standing(arguments) => standing::run(arguments, json),
    }
}

fn unknown_payment_file_failure(id: &str) -> Failure {
    Failure::not_found(translate!("cli-batch-no-file-with-message-id-was-submitted", id))
        .with_help(text!("cli-batch-fen-batch-status-lists-submitted-files"))
}

/// Loads the processing rules for a file.
pub(crate) fn load_processing_rules(path: Option<&Path>) -> Result<PaymentFileRules, Failure> {
    let Some(path) = path else { return Ok(PaymentFileRules::default()) };
    let bytes = fs::read(path).map_err(|error| {
        Failure::unreachable(translate!("cli-batch-cannot-be-read", path = path.display(), error))
            .with_help(text!("cli-batch-check-path-of-rules-file"))
    })?;
    PaymentFileRules::decode(&bytes).and_then(|text| PaymentFileRules::parse(&text)).map_err(|reason| {
        Failure::usage(format!("{}: {reason}", path.display()))
            .with_help(text!("cli-batch-ops-examples-batch-toml-explains-every-key"))
    })
}

fn progress_bar_for(path: &Path) -> ProgressBar {
    progress::bytes_progress_bar(
        text!("cli-common-checking"),
        fs::metadata(path).map_or(0, |metadata| metadata.len()),
    )
}

/// Displays the progress of an operation on a file.
fn show_progress(bar: &ProgressBar, step: FileProgressEvent<'_>) {
    match step {
        FileProgressEvent::BytesRead(bytes) => bar.inc(bytes),
        FileProgressEvent::Progress(file, progress) => {
            bar.set_position(progress.position);
            bar.set_message(output::format_amount_paid(file, progress));
        }
        FileProgressEvent::TextsNotStored(reason) => {
            bar.suspend(|| eprintln!("fen: {}", translate!("cli-batch-texts-were-not-stored", reason)));
        }
    }
}

fn file_store_failure(path: &Path, error: FileStoreError) -> Failure {
    match error {
        FileStoreError::Rejected(error) => {
            let failure = Failure::rejected(translate!(
                "cli-batch-path-rejected-reason",
                path = path.display(),
                reason = i18n::render_payment_file_error(
                    &i18n::render(&error.location),
                    &error.message,
                    error.reason
                )
            ));
            match error.help {
                Some(help) => failure.with_help(i18n::render(&help)),
                None => failure.with_help(text!("cli-batch-nothing-was-executed")),
            }
        }
        FileStoreError::Io(path, error) => Failure::unreachable(format!("{}: {error}", path.display())),
    }
}

fn batch_status_failure(status: BatchStatus) -> Failure {
    let failure = Failure::rejected(translate!(
        "cli-batch-not-executed-status",
        status = i18n::rejection_message(status.name()).unwrap_or(status.name())
    ))
    .with_status(status.name());
    if matches!(status, BatchStatus::SubmitterMustBeNamed | BatchStatus::ReleaserMustBeNamed) {
        return failure.with_help(text!("cli-batch-specify-your-name-with-by"));
    }
    if status == BatchStatus::ReleaserMustNotBeSubmitter {
        return failure.with_help(text!("cli-batch-maker-checker-rule"));
    }
    failure.with_help(text!("cli-batch-fen-batch-status-shows-file-state"))
}

/// Converts an error about a file, identified by path or message id, to a command failure.
fn file_failure(name: &Path, error: PaymentFilesError) -> Failure {
    match error {
        PaymentFilesError::Store(error) => file_store_failure(name, error),
        PaymentFilesError::DuplicatePayments(repeats) => {
            file_store_failure(name, FileStoreError::Rejected(submit::duplicate_payments_error(&repeats)))
        }
        PaymentFilesError::Rejected(status) => batch_status_failure(status),
        PaymentFilesError::FileNotFound => unknown_payment_file_failure(&name.display().to_string()),
        PaymentFilesError::Ledger(LedgerError::Rejected(rejected)) => Failure::rejected(rejected.message)
            .with_code(rejected.code)
            .with_cause(rejected.cause)
            .with_unknown_outcome(rejected.is_outcome_unknown),
        PaymentFilesError::Ledger(error) => {
            Failure::unreachable(error.to_string()).with_help(text!("cli-batch-completed-work-is-saved-run"))
        }
        PaymentFilesError::RunInterrupted(error) => Failure::unreachable(translate!(
            "cli-batch-name-was-interrupted-error",
            name = name.display(),
            error
        ))
        .with_help(text!("cli-batch-completed-work-is-saved")),
        PaymentFilesError::Write(error) => {
            Failure::unreachable(translate!("cli-batch-result-cannot-be-written", error))
        }
    }
}

/// Converts an error that concerns no particular file to a command failure.
impl From<PaymentFilesError> for Failure {
    fn from(error: PaymentFilesError) -> Self {
        file_failure(Path::new(text!("cli-batch-payment-files")), error)
    }
}

/// Converts an error about a registered file, which may be stored on another machine, to a command failure.
fn registered_file_failure(entry: &BatchEntry, error: PaymentFilesError) -> Failure {
    let is_not_stored_here = matches!(error, PaymentFilesError::Store(_));
    let failure = file_failure(Path::new(&entry.file.message_id), error);
    if !is_not_stored_here {
        return failure;
    }
    failure.with_help(text!("cli-batch-file-is-stored-where-it-was-submitted"))
}

fn find_batch_entry(
    bank: &LedgerWithPaymentFiles,
    id: &str,
    initiator: Option<&str>,
) -> Result<BatchEntry, Failure> {
    let mut entries = bank.payment_files().files_by_message_id(Some(id))?;
    let key = initiator.map(|initiator| FileIds::new(initiator, id).key());
    if let Some(index) = entries.iter().position(|entry| Some(entry.file.key) == key) {
        return Ok(entries.swap_remove(index));
    }
    // A long name is displayed truncated, and may be specified in that form.
    let mut found = entries
        .into_iter()
        .filter(|entry| initiator.is_none_or(|initiator| initiator == entry.file.initiator));
    let first = found.next().ok_or_else(|| unknown_payment_file_failure(id))?;
    match found.next() {
        None => Ok(first),
        Some(second) => Err(Failure::usage(translate!(
            "cli-batch-message-id-is-used-by-both-and",
            id,
            initiator = first.file.initiator,
            file = second.file.initiator
        ))
        .with_help(text!("cli-batch-specify-initiator-full-name-with-initiator"))),
    }
}

/// Executes the due items of a file and prints its state.
fn resume_file(bank: &LedgerWithPaymentFiles, entry: &BatchEntry, json: bool) -> Result<Exit, Failure> {
    execute_file(bank, entry, json, None)
}

/// Executes the due items of a new file. JSON output also lists the items booked on a different day than
/// requested.
fn execute_file(
    bank: &LedgerWithPaymentFiles,
    entry: &BatchEntry,
    json: bool,
    moved: Option<Value>,
) -> Result<Exit, Failure> {
    let (started, bar) =
        (Instant::now(), progress::items_progress_bar(text!("cli-batch-items"), entry.file.items));
    let on_step = |step: FileProgressEvent<'_>| show_progress(&bar, step);
    let files = bank.payment_files().with_progress_callback(&on_step);
    let outcome =
        files.execute_due_items(entry).and_then(|outcome| Ok((outcome, files.reload_entry(entry)?)));
    bar.finish_and_clear();
    let (outcome, current) = match outcome {
        // A user who may submit files is not necessarily allowed to pay.
        Err(error) if error.is_permission_denied() && moved.is_some() => {
            eprintln!("{}", translate!("cli-batch-submitted-but-not-executed-yet", error));
            eprintln!("  {}", text!("cli-batch-user-with-releaser-role-can-execute-it"));
            let current = files.reload_entry(entry).map_err(|error| registered_file_failure(entry, error))?;
            return output::print_files(&[current], None, json);
        }
        outcome => outcome.map_err(|error| registered_file_failure(entry, error))?,
    };
    let seconds = started.elapsed().as_secs_f64();
    let text = if json {
        output::format_file_run_json(&current, outcome.as_ref(), seconds, moved)
    } else {
        output::format_file_run_summary(&current, outcome.as_ref(), seconds, &bank.ledger_cli_arguments)
    };
    print_stdout(&text)?;
    Ok(if current.progress.refused > 0 { Exit::Rejected } else { Exit::Success })
}

fn run_result_command(arguments: &BatchResultArguments) -> Result<Exit, Failure> {
    let bank = arguments.location.open_existing()?;
    let entry = find_batch_entry(&bank, &arguments.message_id, arguments.initiator.as_deref())?;
    write_result(&bank, &entry, arguments.format, arguments.out.as_deref())?;
    Ok(Exit::Success)
}

fn write_result(
    bank: &LedgerWithPaymentFiles,
    entry: &BatchEntry,
    format: ResultFormat,
    out: Option<&Path>,
) -> Result<(), Failure> {
    write_atomically(out, |out| {
        bank.payment_files()
            .write_report(entry, format.into(), out)
            .map_err(|error| registered_file_failure(entry, error))
    })
}

/// Writes to standard output or to a file. The file is replaced atomically once it is complete.
pub(crate) fn write_atomically(
    out: Option<&Path>,
    write: impl FnOnce(&mut dyn Write) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let Some(path) = out else { return write(&mut BufWriter::new(fen_export::lock_stdout())) };
    let failed = |error: std::io::Error| Failure::unreachable(format!("{}: {error}", path.display()));
    // A pipe or device is written directly, without a rename.
    if path.exists() && !path.is_file() {
        return write(&mut BufWriter::new(File::create(path).map_err(failed)?));
    }
    let temp_path = temp_path(path);
    let written = write(&mut BufWriter::new(File::create(&temp_path).map_err(failed)?));
    let written = written.and_then(|()| fs::rename(&temp_path, path).map_err(failed));
    if written.is_err() {
        drop(fs::remove_file(&temp_path));
    }
    written
}

fn run_due_files_command(arguments: &RunDueFilesArguments, json: bool) -> Result<Exit, Failure> {
    let bank = arguments.location.open_existing()?;
    let (exit, _next_on) =
        execute_due_payment_files(&bank, &load_processing_rules(arguments.rules.as_deref())?, json)?;
    Ok(exit)
}

/// Executes the standing instructions and locally stored files that are due on the business date. Returns
/// whether anything was rejected or skipped, and the next day on which something is due. A file that is
/// stored on another machine or cannot be resumed is reported and skipped, so it does not block the others.
pub(crate) fn execute_due_payment_files(
    bank: &LedgerWithPaymentFiles,
    rules: &PaymentFileRules,
    json: bool,
) -> Result<(Exit, Option<BusinessDate>), Failure> {
    let mut exit = Exit::Success;
    let next_on = bank.payment_files().for_each_due_file(rules, |due| {
        let entry = match due {
            DuePaymentWork::File(entry) => entry,
            DuePaymentWork::UnauthorisedInstructions(error) => {
                eprintln!("{}", translate!("cli-batch-due-standing-instructions-were-skipped", error));
                eprintln!("  {}", text!("cli-batch-user-with-releaser-role-can-execute-them"));
                exit = Exit::Rejected;
                return;
            }
        };
        let file_exit = if bank.payment_files().is_stored_locally(entry) {
            resume_file(bank, entry, json)
        } else {
            Err(Failure::rejected(text!("cli-batch-file-is-not-stored-here"))
                .with_help(text!("cli-batch-specify-its-directory-with-files")))
        };
        let file_exit = file_exit.unwrap_or_else(|failure| {
            eprintln!(
                "{}",
                translate!("cli-batch-payment-file-was-skipped", message_id = entry.file.message_id, failure)
            );
            Exit::Rejected
        });
        exit = if file_exit == Exit::Success { exit } else { file_exit };
    });
    Ok((exit, next_on?))
}
