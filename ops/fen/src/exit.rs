//! Exit codes of `fen` commands, and the error message written to stderr.

use fen_connection::{ErrorCause, ErrorCode};
use fen_json::abbreviate;
use serde::Serialize;
use std::fmt;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

/// The exit codes, which are the same for every command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exit {
    /// The command succeeded and found no problems.
    Success = 0,
    /// The input was rejected, or a problem was found.
    Rejected = 1,
    /// The command was invoked incorrectly.
    Usage = 2,
    /// A required resource cannot be reached or opened.
    Unreachable = 3,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit as u8)
    }
}

/// Commands that need no arguments other than the ledger's location.
const COMMANDS_WITH_ONLY_LEDGER_ARGS: [&str; 10] = [
    "batch run",
    "batch standing list",
    "batch status",
    "day-end status",
    "portfolio",
    "proposals",
    "search accounts",
    "search transfers --flag pending",
    "trial-balance",
    "verify",
];

/// The state of a write that was sent before its command failed.
#[derive(Clone, PartialEq, Eq, Debug)]
enum WriteOutcome {
    /// The write may have taken effect. The arguments, if any, make a retry idempotent.
    Unknown { retry_arguments: Option<Box<str>> },
    /// The request was rejected as a whole, and no possible execution was reported.
    LastAttemptRejected { retry_arguments: Box<str> },
    /// The write took effect, and a later step failed.
    Succeeded,
}

/// A command failure: what went wrong and where, and the remedy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Failure {
    exit_code: Exit,
    message: String,
    help: Option<String>,
    /// The code, if a request to the ledger failed or a record does not exist.
    error_code: Option<ErrorCode>,
    /// The cause, if a node reported one.
    error_cause: Option<Box<ErrorCause>>,
    /// The stable name of the status, if the ledger rejected an event.
    rejection_status: Option<Box<str>>,
    /// The state of the write, if one was sent and may have taken effect.
    write_outcome: Option<Box<WriteOutcome>>,
}

impl Failure {
    fn new(exit_code: Exit, message: &str) -> Self {
        Self {
            exit_code,
            message: abbreviate(message).into(),
            help: None,
            error_code: None,
            error_cause: None,
            rejection_status: None,
            write_outcome: None,
        }
    }

    /// Creates a failure for invalid or rejected input.
    pub(crate) fn rejected(message: impl std::fmt::Display) -> Self {
        Self::new(Exit::Rejected, &message.to_string())
    }

    /// Creates a failure for a record or node that does not exist. The exit code is that of a rejection.
    pub(crate) fn not_found(message: impl std::fmt::Display) -> Self {
        Self::rejected(message).with_code(ErrorCode::NotFound)
    }

    /// Creates a failure for an invalid command line, configuration or mapping.
    pub(crate) fn usage(message: impl std::fmt::Display) -> Self {
        Self::new(Exit::Usage, &message.to_string())
    }

    /// Creates a failure for a resource that cannot be opened, read, written or reached.
    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        Self::new(Exit::Unreachable, &message.into())
    }

    /// Adds a remedy.
    #[must_use]
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(abbreviate(&help.into()).into()), ..self }
    }

    /// Appends the ledger arguments to each otherwise complete command in the help text, so that it can be
    /// pasted.
    #[must_use]
    pub(crate) fn with_ledger_arguments(self, books: &str) -> Self {
        let complete = |help: String, command: &&str| {
            help.replace(&format!("`fen {command}`"), &format!("`fen {command}{books}`"))
        };
        Self {
            help: self.help.map(|help| COMMANDS_WITH_ONLY_LEDGER_ARGS.iter().fold(help, complete)),
            ..self
        }
    }

    /// Adds the code of the failed request.
    #[must_use]
    pub(crate) fn with_code(self, code: ErrorCode) -> Self {
        Self { error_code: Some(code), ..self }
    }

    /// Adds the cause that a node reported for the failed request.
    #[must_use]
    pub(crate) fn with_cause(self, error_cause: Option<Box<ErrorCause>>) -> Self {
        Self { error_cause, ..self }
    }

    /// Adds the name of the status that rejected an event. A status such as `product_not_found` also sets the
    /// code, so that a missing record has the same code whether the command or the ledger detects it.
    #[must_use]
    pub(crate) fn with_status(self, status: &str) -> Self {
        let error_code =
            if status.ends_with("not_found") { Some(ErrorCode::NotFound) } else { self.error_code };
        Self { error_code, rejection_status: Some(status.into()), ..self }
    }

    /// Returns whether the ledger rejected an event with a status.
    pub(crate) fn is_rejected_event(&self) -> bool {
        self.rejection_status.is_some()
    }

    /// Records whether a rejected request may have been executed in whole or in part.
    #[must_use]
    pub(crate) fn with_unknown_outcome(self, is_outcome_unknown: bool) -> Self {
        let outcome = is_outcome_unknown.then_some(WriteOutcome::Unknown { retry_arguments: None });
        Self { write_outcome: outcome.map(Box::new), ..self }
    }

    /// Marks the failure of a write that was sent. If the write may have taken effect, the failure reports the
    /// arguments, if any, that make a retry idempotent.
    #[must_use]
    pub(crate) fn after_sending(self, retry_arguments: Option<&str>) -> Self {
        let is_reported_as_unknown =
            matches!(self.write_outcome.as_deref(), Some(WriteOutcome::Unknown { .. }));
        let is_unknown = match self.error_code {
            Some(ErrorCode::DiskFull | ErrorCode::InvalidRequest) => false,
            Some(ErrorCode::Unavailable) => true,
            // This includes an overloaded node, because an earlier attempt may have timed out.
            Some(_) | None => self.exit_code == Exit::Unreachable,
        };
        let is_request_rejected = self.rejection_status.is_none()
            && !matches!(self.error_code, None | Some(ErrorCode::AwaitingApproval { .. }));
        let retry_arguments = retry_arguments.map(Box::<str>::from);
        let outcome = if is_unknown || is_reported_as_unknown {
            Some(WriteOutcome::Unknown { retry_arguments })
        } else {
            retry_arguments
                .filter(|_| is_request_rejected)
                .map(|retry_arguments| WriteOutcome::LastAttemptRejected { retry_arguments })
        };
        Self { write_outcome: outcome.map(Box::new), ..self }
    }

    /// Marks a failure that followed a successful write.
    #[must_use]
    pub(crate) fn after_success(self) -> Self {
        Self { write_outcome: Some(Box::new(WriteOutcome::Succeeded)), ..self }
    }

    /// Returns the line that `FEN_JSON_ERRORS` adds to standard error. Without an error code, the exit code is
    /// named.
    pub(crate) fn to_json(&self) -> serde_json::Value {
        let by_exit = match self.exit_code {
            Exit::Success | Exit::Rejected => "rejected",
            Exit::Usage => "usage",
            Exit::Unreachable => "unreachable",
        };
        let mut error = serde_json::json!({"code": self.error_code.map_or(by_exit, ErrorCode::name), "reason": self.message});
        if let Some((name, value)) = self.error_code.and_then(ErrorCode::field) {
            error[name] = value.into();
        }
        if let Some(cause) = &self.error_cause {
            error["cause"] = cause.to_json();
        }
        if let Some(status) = self.rejection_status.as_deref() {
            error["status"] = status.into();
        }
        match self.write_outcome.as_deref() {
            Some(WriteOutcome::Unknown { retry_arguments }) => {
                error["outcome"] = "unknown".into();
                if let Some(arguments) = retry_arguments {
                    error["retry_arguments"] = arguments.split(' ').collect();
                }
            }
            Some(WriteOutcome::LastAttemptRejected { retry_arguments }) => {
                error["retry_arguments"] = retry_arguments.split(' ').collect();
            }
            Some(WriteOutcome::Succeeded) => error["outcome"] = "succeeded".into(),
            None => {}
        }
        if let Some(help) = &self.help {
            error["help"] = help.as_str().into();
        }
        serde_json::json!({"error": error})
    }

    /// Returns the exit code for this failure.
    pub(crate) fn exit(&self) -> Exit {
        self.exit_code
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        f.write_str(&match self.write_outcome.as_deref() {
            Some(WriteOutcome::Unknown { retry_arguments: Some(options) }) => {
                translate_on_new_line!("cli-common-outcome-is-unknown-repeat-with", options)
            }
            Some(WriteOutcome::Unknown { retry_arguments: None }) => {
                translate_on_new_line!("cli-common-outcome-is-unknown")
            }
            Some(WriteOutcome::LastAttemptRejected { retry_arguments: options }) => {
                translate_on_new_line!("cli-common-to-retry-use", options)
            }
            Some(WriteOutcome::Succeeded) | None => String::new(),
        })?;
        match &self.help {
            Some(help) => f.write_str(&translate_on_new_line!("cli-common-help-help", help)),
            None => Ok(()),
        }
    }
}

static IS_MUTED: AtomicBool = AtomicBool::new(false);

/// Starts or stops discarding all output.
pub(crate) fn set_muted(is_muted: bool) {
    IS_MUTED.store(is_muted, Ordering::Relaxed);
}

/// Prints to standard output. If the reader has closed it, the command exits silently.
pub(crate) fn print_stdout(text: &str) -> Result<(), Failure> {
    use std::io::Write as _;
    if IS_MUTED.load(Ordering::Relaxed) {
        return Ok(());
    }
    let mut out = fen_export::lock_stdout();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(|error| Failure::unreachable(translate!("cli-common-cannot-write-standard-output", error)))
}

/// Prints the result of a successful command.
pub(crate) fn print_text(text: &str) -> Result<Exit, Failure> {
    print_stdout(text).map(|()| Exit::Success)
}

/// Prints the result of a successful command as one line of JSON.
pub(crate) fn print_json(value: &impl Serialize) -> Result<Exit, Failure> {
    print_text(&to_json_line(value)?)
}

/// Prints the result of a successful command: `value` with `--json`, and otherwise `text`.
pub(crate) fn print_result(json: bool, value: &impl Serialize, text: &str) -> Result<Exit, Failure> {
    if json { print_json(value) } else { print_text(text) }
}

/// Serializes a value as one line of JSON.
pub(crate) fn to_json_line(value: &impl Serialize) -> Result<String, Failure> {
    let text = serde_json::to_string(value);
    text.map(|text| text + "\n").map_err(|error| Failure::unreachable(error.to_string()))
}

/// Prints to standard error, ignoring write errors.
pub(crate) fn print_stderr(message: fmt::Arguments<'_>) {
    use std::io::Write as _;
    if !IS_MUTED.load(Ordering::Relaxed) {
        // There is nowhere left to report a failure.
        std::io::stderr().write_fmt(message).unwrap_or_default();
    }
}

/// Returns the conversion for errors in reading or writing a file.
pub(crate) fn file_failure<E: fmt::Display>(path: &std::path::Path) -> impl Fn(E) -> Failure + Copy {
    move |error| Failure::unreachable(format!("{}: {error}", path.display()))
}

/// Returns the path of this executable, for starting further processes of it.
pub(crate) fn current_program() -> Result<std::path::PathBuf, Failure> {
    std::env::current_exe()
        .map_err(|error| Failure::unreachable(format!("cannot locate this executable: {error}")))
}
