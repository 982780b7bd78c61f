//! `fen exec`: reads one JSON command per line from standard input and writes one result per line to standard
//! output.
//!
//! **Invariants.** Every input line gets exactly one reply line, flushed before the next line is read. An
//! invalid line changes nothing, gets an error with its position, reason and code, and does not end the session. A
//! rejection by the book is a result, not an error.
//!
//! **Limits.** At most 16 MiB per line and 8,189 events per command. Tested in the submodules, and through
//! the binary in `ops/fen/tests/exec.rs`.

mod arguments;
mod help;

use crate::books::{cluster_args, connect_with_snapshot_reads, connect_with_timeout};
use crate::connect::DEFAULT_TIMEOUT;
use crate::customer::CUSTOMER_FILE_DIR;
use crate::decide::line::{self, PolicyCache};
use crate::errors::{ledger_stopped_failure, open};
use crate::exit::{Exit, Failure};
use crate::lines::{LINE_SIZE_MAX, ReadLineOutcome, next_line};
use clap::{Args, ValueEnum};
use fen_book::Timestamp;
use fen_connection::{Connection, ConnectionError, ErrorCause, ErrorCode, PreviewLine, take_preview_flag};
use fen_customers::CustomerStore;
use fen_export::LedgerAddress;
use fen_json::command::{ExecCommand, parse_command};
use fen_json::reply::{error_reply, format_response};
use fen_json::{FieldError, FieldPath, Json, parse, quote_large_numbers};
use fen_ledger::future_days::check_day_to_close;
use fen_ledger::{Ledger, LedgerError};
use fen_tabular::TextReader;
use fen_workflows::credit::case::JsonField;
use fen_workflows::description::create_described_transfers;
use fen_workflows::payment_texts;
use help::ExecHelp as _;
use std::borrow::Cow;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::sync::Arc;

/// The initial clock of an in-memory ledger: 2020-01-01T00:00Z, which leaves room for importing past events.
pub(crate) const IN_MEMORY_CLOCK_START: Timestamp = Timestamp::new(1_577_836_800_000_000_000);

/// Run JSON commands from standard input, one per line, and print one result per line.
#[derive(Args, Debug)]
#[command(with_exec_help())]
pub(crate) struct Arguments {
    #[command(flatten)]
    location: ExecLedgerArguments,
    /// Print whole numbers that can pass 2^53 as strings, for JavaScript and other languages whose numbers are doubles
    #[arg(long, value_name = "FORM")]
    numbers: Option<LargeIntegerFormat>,
    /// Fail a read that cannot show one point in time across shards, as on a standby site
    #[arg(long)]
    snapshot: bool,
    /// Run one write operation instead, with its fields as options. `fen exec OPERATION --help` lists them
    #[arg(value_name = "OPERATION", trailing_var_arg = true)]
    operation: Vec<String>,
}

/// How integers that can exceed 2^53 are printed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum LargeIntegerFormat {
    /// As strings
    Text,
}

/// Writes replies in the selected number format. Each reply must arrive in a single write.
struct ReplyWriter<W>(W, Option<LargeIntegerFormat>);

impl<W: Write> Write for ReplyWriter<W> {
    fn write(&mut self, reply: &[u8]) -> std::io::Result<usize> {
        match (self.1, std::str::from_utf8(reply)) {
            (Some(LargeIntegerFormat::Text), Ok(text)) => {
                self.0.write_all(quote_large_numbers(text).as_bytes())?;
            }
            (None, _) | (_, Err(_)) => self.0.write_all(reply)?,
        }
        Ok(reply.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.flush()
    }
}

/// The ledger on which the commands run.
#[derive(Args, Debug)]
#[command(mut_arg("data", |data| data.help(
    "The ledger's data directory. Created if missing. Without it the ledger is in memory"
)))]
pub(crate) struct ExecLedgerArguments {
    #[command(flatten)]
    books: LedgerAddress,
}

/// Runs the command on standard input and output.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let mut input = std::io::stdin().lock();
    let mut output = ReplyWriter(fen_export::lock_stdout(), arguments.numbers);
    if !arguments.operation.is_empty() {
        let line = arguments::to_line(&arguments.operation).unwrap_or_else(|usage| usage.exit());
        return execute_lines(arguments, InputMode::File, &mut line.as_bytes(), &mut output);
    }
    let input_mode =
        if is_regular_file(std::io::stdin().as_fd()) { InputMode::File } else { InputMode::Interactive };
    if is_utf16(&mut input)? {
        let mut input = BufReader::new(TextReader::interactive(input));
        return execute_lines(arguments, input_mode, &mut input, &mut output);
    }
    execute_lines(arguments, input_mode, &mut input, &mut output)
}

/// The source of the input lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InputMode {
    /// An interactive caller, who may wait for each reply before sending the next line.
    Interactive,
    /// A file, whose trailing empty lines are ignored.
    File,
}

fn is_regular_file(input: BorrowedFd<'_>) -> bool {
    let file = input.try_clone_to_owned().map(File::from);
    file.and_then(|file| file.metadata()).is_ok_and(|metadata| metadata.is_file())
}

/// Returns whether the input is UTF-16, which some shells write. Consumes a leading UTF-8 byte order mark.
fn is_utf16(input: &mut impl BufRead) -> Result<bool, Failure> {
    let prefix = input.fill_buf().map_err(stdin_failure)?;
    if prefix.starts_with(b"\xef\xbb\xbf") {
        input.consume(3);
        return Ok(false);
    }
    Ok(prefix.starts_with(b"\xff\xfe")
        || prefix.starts_with(b"\xfe\xff")
        || prefix.iter().take(2).any(|byte| *byte == 0))
}

#[allow(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
fn stdin_failure(error: std::io::Error) -> Failure {
    Failure::unreachable(format!("cannot read standard input: {error}"))
}

/// Executes each line and writes its reply.
fn execute_lines(
    arguments: &Arguments,
    input_mode: InputMode,
    input: &mut impl BufRead,
    output: &mut impl Write,
) -> Result<Exit, Failure> {
    let location = &arguments.location;
    // Every read of an embedded ledger is a snapshot.
    let books: Arc<dyn Connection> = if arguments.snapshot && !location.books.endpoint.is_empty() {
        Arc::new(connect_with_snapshot_reads(&cluster_args(&location.books), DEFAULT_TIMEOUT)?)
    } else {
        location.open()?
    };
    let clock = if location.is_in_memory() { ClockMode::Simulated } else { ClockMode::Wall };
    let mut decision_services = PolicyCache::default();
    let data = location.books.data.as_ref().filter(|_| !crate::preview::is_requested());
    let customer_file = data.map(|data| CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0));
    let mut handle = |line: &str, request: LineRequest<'_>| match request {
        LineRequest::Decision(fields) => {
            let result = decision_services.decide_application_line(books.as_ref(), fields);
            result.map(|reply| reply.map_err(LineError::from))
        }
        LineRequest::Command(command) => to_line_result(match (*command, &customer_file) {
            (ExecCommand::CreateDescribedTransfers(transfers, texts), Some(file)) => {
                let outcomes = create_described_transfers(books.as_ref(), file, &transfers, &texts);
                outcomes.map(|outcomes| format_response("create_transfers", &outcomes))
            }
            (ref command @ ExecCommand::Payment(ref payment, ref texts), Some(file)) => {
                let outcome = payment_texts::execute_with_texts(books.as_ref(), file, payment, texts);
                outcome.map(|outcome| format_response(command.operation_name(), &[outcome]))
            }
            (ExecCommand::LookupPayments(ids), Some(file)) => {
                let lookup = |id| payment_texts::lookup_payment(books.as_ref(), Some(file), id);
                let payments: Result<Vec<_>, _> = ids.into_iter().map(lookup).collect();
                payments.map(|payments| format_response("lookup_payments", &payments))
            }
            (ExecCommand::PutLabel(label, texts), Some(file)) => {
                let outcome = payment_texts::put_label(books.as_ref(), file, &label, &texts);
                outcome.map(|outcome| format_response("put_label", &[outcome]))
            }
            (ExecCommand::LookupLabel(subject), Some(file)) => {
                let label = payment_texts::lookup_label(books.as_ref(), Some(file), subject, None);
                label.map(|label| format_response("lookup_label", &[label]))
            }
            (command, _) => books.execute_parsed(line, command),
        }),
        LineRequest::Preview => to_line_result(books.execute_line(line)),
    };
    run_session((clock, input_mode), input, output, &mut handle)
}

/// Separates the errors of one line from those that end the session.
fn to_line_result(result: Result<String, ConnectionError>) -> LineResult {
    let error = match result {
        Ok(reply) => return Ok(Ok(reply)),
        Err(error) => error,
    };
    let (code, cause) = (error.code(), error.cause().cloned());
    let reason = match error {
        // An error for this line only, such as a denial or a command that a sharded cluster cannot execute.
        ConnectionError::Rejected(rejected) => rejected.message,
        ConnectionError::Ledger(end @ LedgerError::ClockOverflow) => {
            format!("{end}; nothing more can be posted")
        }
        // The line had no effect, and the ledger is still running.
        ConnectionError::Ledger(
            error @ (LedgerError::DiskFull(_)
            | LedgerError::TooLarge { .. }
            | LedgerError::MalformedCommand(_)
            | LedgerError::Invalid(_)),
        ) => error.to_string(),
        ConnectionError::Ledger(error) => return Err(ledger_stopped_failure(&error)),
        error @ (ConnectionError::InvalidCursor(_)
        | ConnectionError::InvalidConfig(_)
        | ConnectionError::DiskFull(_)
        | ConnectionError::Unavailable { .. }
        | ConnectionError::Unreachable(_)) => return Err(error.into()),
    };
    Ok(Err(LineError { code, cause, error: FieldPath::Root.field_error(reason) }))
}

impl ExecLedgerArguments {
    /// Returns whether the ledger is in memory only, and so discarded when the command exits.
    pub(crate) fn is_in_memory(&self) -> bool {
        self.books.is_missing()
    }

    /// Opens the ledger, which is in memory if none was specified.
    pub(crate) fn open(&self) -> Result<Arc<dyn Connection>, Failure> {
        if crate::preview::is_requested() && !self.is_in_memory() {
            return crate::books::LedgerArguments::from(self.books.clone()).open();
        }
        Ok(match &self.books.data {
            Some(directory) => Arc::new(open(directory)?),
            None if self.is_in_memory() => Arc::new(Ledger::in_memory(IN_MEMORY_CLOCK_START)),
            None => Arc::new(connect_with_timeout(&cluster_args(&self.books), DEFAULT_TIMEOUT)?),
        })
    }
}

/// The clock that the ledger uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ClockMode {
    /// A simulated clock, advanced by events and `tick`.
    Simulated,
    /// The wall clock; `tick` is rejected.
    Wall,
}

/// A line's reply, an error in the line, or a fatal error that ends the session.
type LineResult = Result<Result<String, LineError>, Failure>;

/// An error that affects one line only.
struct LineError {
    code: ErrorCode,
    /// The cause, if a node reported one.
    cause: Option<ErrorCause>,
    error: FieldError,
}

impl From<FieldError> for LineError {
    fn from(error: FieldError) -> Self {
        Self { code: ErrorCode::InvalidRequest, cause: None, error }
    }
}

impl LineError {
    /// Formats the response to the line with this number.
    fn format_reply(&self, line: u64) -> String {
        let cause = self.cause.as_ref().map(|cause| cause.to_json().to_string());
        error_reply(line, &self.error, (self.code.name(), self.code.field()), cause.as_deref())
    }
}

/// Replies to each line until the input ends.
fn run_session(
    (clock, input_mode): (ClockMode, InputMode),
    input: &mut impl BufRead,
    output: &mut impl Write,
    handle: &mut dyn FnMut(&str, LineRequest<'_>) -> LineResult,
) -> Result<Exit, Failure> {
    let stdout_failure = |error| Failure::unreachable(format!("cannot write standard output: {error}"));
    let mut exit = Exit::Success;
    let mut buffer = Vec::new();
    // An empty line in a file gets a reply only once a later line shows that it is not trailing.
    let mut empty = Vec::new();
    for number in 1_u64.. {
        let parsed = match next_line(input, &mut buffer, LINE_SIZE_MAX).map_err(stdin_failure)? {
            ReadLineOutcome::End => break,
            ReadLineOutcome::TooLong => {
                Err(FieldPath::Root.field_error(format!("the line is longer than {LINE_SIZE_MAX} bytes")))
            }
            ReadLineOutcome::Read if input_mode == InputMode::File && buffer.trim_ascii().is_empty() => {
                empty.push(number);
                continue;
            }
            ReadLineOutcome::Read => parse_line(&buffer, clock),
        };
        for number in empty.drain(..) {
            exit = Exit::Rejected;
            let reply = LineError::from(empty_line_error()).format_reply(number) + "\n";
            output.write_all(reply.as_bytes()).map_err(stdout_failure)?;
        }
        let result = match parsed {
            Ok((line, request)) => handle(line, request)?,
            Err(line_error) => Err(LineError::from(line_error)),
        };
        let mut reply = result.unwrap_or_else(|line_error| {
            exit = Exit::Rejected;
            line_error.format_reply(number)
        });
        reply.push('\n');
        output.write_all(reply.as_bytes()).and_then(|()| output.flush()).map_err(stdout_failure)?;
    }
    Ok(exit)
}

fn empty_line_error() -> FieldError {
    FieldPath::Root.field_error("the line is empty; a command is {\"op\": NAME, ...}")
}

/// The request on one line.
enum LineRequest<'l> {
    /// A ledger command.
    Command(Box<ExecCommand>),
    /// The preview of a ledger command.
    Preview,
    /// A credit decision with these fields.
    Decision(Vec<JsonField<'l>>),
}

/// Parses a line and returns its text and request.
fn parse_line(line: &[u8], clock: ClockMode) -> Result<(&str, LineRequest<'_>), FieldError> {
    let text = std::str::from_utf8(line).map_err(|error| {
        FieldPath::Root.field_error(format!("invalid UTF-8 after byte {}", error.valid_up_to()))
    })?;
    if text.trim().is_empty() {
        return Err(empty_line_error());
    }
    if let (Cow::Owned(without_flag), is_preview) = take_preview_flag(text) {
        return match parse_line(without_flag.as_bytes(), clock)?.1 {
            LineRequest::Command(command) if !is_preview => Ok((text, LineRequest::Command(command))),
            LineRequest::Command(command) if matches!(*command, ExecCommand::Payment(..)) => {
                Ok((text, LineRequest::Preview))
            }
            LineRequest::Command(command) => {
                PreviewLine::try_from(*command).map(|_| (text, LineRequest::Preview))
            }
            LineRequest::Decision(_) | LineRequest::Preview => {
                Err(FieldPath::Root.field("preview").field_error("is not available for a credit decision"))
            }
        };
    }
    let json = parse(text).map_err(|malformed| {
        let is_truncated = malformed.column > text.trim_end().len();
        let hint = if is_truncated { "; a command must be on a single line" } else { "" };
        FieldPath::Root.field_error(format!("{malformed}{hint}"))
    })?;
    let is_credit_decision_request =
        matches!(&json, Json::Object(fields) if line::is_credit_decision_request(fields));
    if is_credit_decision_request && let Json::Object(fields) = json {
        return Ok((text, LineRequest::Decision(fields)));
    }
    let command = parse_command(&json)?;
    if clock == ClockMode::Wall && matches!(command, ExecCommand::AdvanceClock(_)) {
        return Err(FieldPath::Root
            .field("op")
            .field_error("tick moves the clock of an in-memory ledger only; omit --data and --endpoint"));
    }
    // An in-memory ledger may close any day, but a script that is tried on one must fail as it would on real books.
    if let (ClockMode::Simulated, ExecCommand::DayEnd(through)) = (clock, &command) {
        check_day_to_close(*through).map_err(|error| FieldPath::Root.field_error(error.to_string()))?;
    }
    Ok((text, LineRequest::Command(Box::new(command))))
}
