//! Converts I/O, storage and connection errors to command failures.

use crate::exit::{Failure, file_failure};
use crate::i18n;
use fen_cluster::certificates::CertificateError;
use fen_cluster::local::LocalError;
use fen_connection::{ConnectionError, ErrorCode};
use fen_import::{ImportError, ImportErrorCause};
use fen_ledger::{InvalidRequest, Ledger, LedgerError};
use fen_store::disk::{OpenError, RealDisk};
use fen_workflows::order::CommandError;
use std::path::Path;

/// The file that marks a directory as a ledger's data directory.
pub(crate) const LEDGER_MARKER_FILE: &str = "FORMAT";
/// Entries found in a node's data directory or in one of its shard directories.
const NODE_DIRECTORY_ENTRIES: [&str; 4] = ["shards", "journal", "log", "checkpoint"];

/// Opens the ledger in a data directory, creating it if necessary.
pub(crate) fn open(directory: &Path) -> Result<Ledger, Failure> {
    let has = |name: &str| directory.join(name).exists();
    if !has(LEDGER_MARKER_FILE) && NODE_DIRECTORY_ENTRIES.into_iter().any(has) {
        let failure = file_failure(directory)(text!("cli-common-is-node-data-directory"));
        return Err(failure.with_help(text!("cli-common-connect-to-node-instead")));
    }
    Ledger::open(directory).map_err(|error| {
        let message = match unusable_directory(directory) {
            Some(reason) => translate!("cli-common-cannot-open-ledger", reason),
            None => translate_ledger_error(&error),
        };
        Failure::unreachable(i18n::join_subject_and_reason(&directory.display().to_string(), &message))
    })
}

/// Returns the reason if a path is locked or is not a directory. [`LedgerError::CannotOpen`] has only English text, so
/// this repeats the failed step to get a typed error.
fn unusable_directory(path: &Path) -> Option<String> {
    match RealDisk::open(path).err()? {
        OpenError::Locked { directory, holder_pid } => Some(translate!(
            "cli-common-directory-is-locked",
            path = directory.display(),
            process = holder_pid
        )),
        OpenError::NotADirectory { directory } => {
            Some(translate!("cli-common-is-not-directory", path = directory.display()))
        }
        OpenError::ReadOnly { .. } | OpenError::Other { .. } => None,
    }
}

/// Renders a ledger error in the user's language. The details stay in English.
fn translate_ledger_error(error: &LedgerError) -> String {
    match error {
        LedgerError::CannotOpen(reason) => translate!("cli-common-cannot-open-ledger", reason),
        LedgerError::DiskFull(reason) => translate!("cli-common-disk-is-full", reason),
        LedgerError::CorruptHistory(reason) => translate!("cli-common-history-is-corrupt", reason),
        LedgerError::InvalidCursor(reason) => translate!("cli-common-invalid-cursor", reason),
        LedgerError::Invalid(InvalidRequest::FutureDay { through, today }) => {
            translate!("cli-common-day-is-after-today", through, today)
        }
        LedgerError::Invalid(_)
        | LedgerError::Stopped(_)
        | LedgerError::TooManyEvents { .. }
        | LedgerError::TooLarge { .. }
        | LedgerError::MalformedCommand(_)
        | LedgerError::ClockNotManual
        | LedgerError::ClockOverflow => error.to_string(),
    }
}

/// Opens an existing ledger in a data directory.
pub(crate) fn open_existing(directory: &Path) -> Result<Ledger, Failure> {
    require_ledger(directory)?;
    open(directory)
}

/// Checks that a directory holds a ledger. Opening would create one, which read-only commands must not do.
fn require_ledger(directory: &Path) -> Result<(), Failure> {
    let is_ledger = std::fs::read_dir(directory).map(|_| directory.join(LEDGER_MARKER_FILE).exists());
    let reason = match is_ledger {
        Err(error) => translate!("cli-common-cannot-be-read", error),
        Ok(false) => translate!("cli-common-does-not-contain-ledger"),
        Ok(true) => return Ok(()),
    };
    Err(file_failure(directory)(reason).with_help(text!("cli-common-specify-ledger-data-directory")))
}

/// Converts a CA error to a command failure.
impl From<CertificateError> for Failure {
    fn from(error: CertificateError) -> Self {
        match error {
            CertificateError::InvalidRequest(reason) => Self::rejected(reason),
            CertificateError::File { .. } => Self::unreachable(error.to_string()),
            CertificateError::CertificateAuthority(error) => Self::rejected(error),
        }
    }
}

/// Converts a rejected query, corrupt history or a stopped ledger to a command failure.
pub(crate) fn ledger_failure(error: &LedgerError) -> Failure {
    match error {
        LedgerError::InvalidCursor(_) => Failure::rejected(translate_ledger_error(error))
            .with_help(text!("cli-common-start-again-without-cursor")),
        LedgerError::CorruptHistory(_) | LedgerError::Invalid(_) => {
            Failure::rejected(translate_ledger_error(error))
        }
        LedgerError::CannotOpen(_)
        | LedgerError::Stopped(_)
        | LedgerError::DiskFull(_)
        | LedgerError::TooManyEvents { .. }
        | LedgerError::TooLarge { .. }
        | LedgerError::MalformedCommand(_)
        | LedgerError::ClockNotManual
        | LedgerError::ClockOverflow => ledger_stopped_failure(error),
    }
}

/// Returns the failure for a ledger that stopped while in use.
pub(crate) fn ledger_stopped_failure(error: &LedgerError) -> Failure {
    Failure::unreachable(translate!("cli-common-ledger-has-stopped", error = translate_ledger_error(error)))
        .with_help(text!("cli-common-acknowledged-writes-are-safe"))
}

/// Converts an error from a local or remote ledger.
impl From<ConnectionError> for Failure {
    fn from(error: ConnectionError) -> Self {
        let (code, cause) = (error.code(), error.cause().cloned().map(Box::new));
        let failure = match error {
            ConnectionError::Rejected(rejected) => {
                Self::rejected(i18n::render_rejected_request(rejected.code.name(), &rejected.message))
                    .with_unknown_outcome(rejected.is_outcome_unknown)
            }
            ConnectionError::InvalidCursor(reason) => Self::usage(format!("--after: {reason}"))
                .with_help(text!("cli-common-pass-cursor-that-previous-page-printed")),
            ConnectionError::InvalidConfig(reason) => Self::usage(reason),
            ConnectionError::DiskFull(rejected) => crate::connect::disk_full_failure(rejected.message)
                .with_unknown_outcome(rejected.is_outcome_unknown),
            ConnectionError::Unreachable(reason) => crate::connect::unreachable_failure(reason),
            ConnectionError::Unavailable {
                code,
                cause,
                tried_addresses: nodes,
                elapsed_seconds: seconds,
                last_error: reason,
                ..
            } => {
                let incomplete =
                    Self::unreachable(translate!("cli-connect-request-did-not-complete", seconds, reason));
                if let ErrorCode::ShardUnavailable { shard_number: shard } = code {
                    incomplete.with_help(translate!("cli-connect-restore-nodes-of-shard", shard))
                } else if code == ErrorCode::Overloaded {
                    incomplete.with_help(text!("cli-connect-cluster-is-overloaded"))
                } else if cause.is_some() {
                    // Only a node reports a cause, so the address and the certificates are correct.
                    incomplete
                } else {
                    crate::connect::unreachable_failure(translate!(
                        "cli-connect-no-node-responded",
                        nodes,
                        seconds,
                        reason
                    ))
                }
            }
            ConnectionError::Ledger(error) => ledger_failure(&error),
        };
        failure.with_code(code).with_cause(cause)
    }
}

impl From<ImportError> for Failure {
    fn from(error: ImportError) -> Self {
        let message = error.message();
        let failure = match *error.cause {
            ImportErrorCause::InvalidInput(_) => Self::rejected(message),
            ImportErrorCause::Usage(_) => Self::usage(message),
            ImportErrorCause::Unreachable(_) => Self::unreachable(message),
            ImportErrorCause::Connection(error) => error.into(),
        };
        error.help.into_iter().fold(failure, Self::with_help)
    }
}

/// Converts the error of a command that produced no outcome.
impl From<fen_json::FieldError> for Failure {
    fn from(error: fen_json::FieldError) -> Self {
        CommandError::from(error).into()
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Ledger(error) => error.into(),
            CommandError::InvalidField { .. } => Self::rejected(error.to_string()),
            CommandError::InvalidResponse(_) => Self::unreachable(error.to_string()),
        }
    }
}

impl From<LocalError> for Failure {
    fn from(error: LocalError) -> Self {
        match error {
            LocalError::LayoutMismatch(_) | LocalError::SecurityMismatch { .. } | LocalError::Config(_) => {
                Self::usage(error)
            }
            LocalError::Io { .. } | LocalError::Certificates(_) => Self::unreachable(error.to_string()),
            LocalError::Client(error) => error.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::exit::{Exit, Failure};
    use fen_api::ClientError;
    use fen_ledger::{CursorError, LedgerError, StorageError};

    #[test]
    fn english_translations_match_library_error_messages() {
        for error in [
            LedgerError::CannotOpen(StorageError::NotALedger),
            LedgerError::DiskFull(StorageError::HistoryAwaitsSpace),
            LedgerError::CorruptHistory(StorageError::LogEndsEarly),
            LedgerError::InvalidCursor(CursorError::NotACursor),
        ] {
            assert_eq!(super::translate_ledger_error(&error), error.to_string());
        }
        let error = ClientError::Unreachable {
            endpoints: "a:1".into(),
            seconds: 3,
            last: "detail".into(),
            code: fen_api::ErrorCode::Unavailable,
            cause: None,
        };
        assert!(Failure::from(error.clone()).to_string().starts_with(&error.to_string()));
    }

    #[test]
    fn unavailable_shard_is_not_reported_as_a_connection_problem() {
        let last = "shard 2 is unavailable".to_owned();
        let code = fen_api::ErrorCode::ShardUnavailable { shard_number: 2 };
        let error = fen_connection::ConnectionError::from(ClientError::Unreachable {
            endpoints: "a:1".into(),
            seconds: 3,
            last,
            code,
            cause: None,
        });
        let reason = "the request did not complete within 3 s: shard 2 is unavailable";
        assert_eq!(error.to_string(), reason);
        let failure = Failure::from(error);
        assert_eq!(failure.exit(), Exit::Unreachable);
        let json = failure.to_json();
        assert_eq!(json["error"]["reason"], reason);
        assert_eq!(json["error"]["code"], "shard_unavailable");
        assert_eq!(json["error"]["shard"], 2);
        assert!(failure.to_string().contains("nodes of shard 2"), "{failure}");
    }

    #[test]
    fn reason_from_a_node_is_not_reported_as_a_connection_problem() {
        let (code, cause) =
            (fen_api::ErrorCode::Unavailable, Some(Box::new(fen_connection::ErrorCause::PeerUnreachable)));
        let error = fen_connection::ConnectionError::from(ClientError::Unreachable {
            endpoints: "a:1".into(),
            seconds: 3,
            last: "detail".into(),
            code,
            cause,
        });
        let reason = "the request did not complete within 3 s: detail";
        assert_eq!(error.to_string(), reason);
        let failure = Failure::from(error);
        assert_eq!(failure.exit(), Exit::Unreachable);
        assert_eq!(failure.to_json()["error"]["reason"], reason);
        assert!(!failure.to_string().contains("certificates"), "{failure}");
    }

    #[test]
    fn overload_is_not_reported_as_a_connection_problem() {
        let code = fen_api::ErrorCode::Overloaded;
        let error = fen_connection::ConnectionError::from(ClientError::Unreachable {
            endpoints: "a:1".into(),
            seconds: 3,
            last: "detail".into(),
            code,
            cause: None,
        });
        let reason = "the request did not complete within 3 s: detail";
        assert_eq!(error.to_string(), reason);
        let failure = Failure::from(error);
        assert_eq!(failure.exit(), Exit::Unreachable);
        assert_eq!(failure.to_json()["error"]["reason"], reason);
        assert!(failure.to_string().contains("send fewer requests"), "{failure}");
    }

    #[test]
    fn full_disk_is_reported_whatever_the_message() {
        let full = Failure::from(ClientError::NoRoom(fen_connection::RejectedRequest {
            code: fen_api::ErrorCode::DiskFull,
            cause: None,
            message: String::new(),
            is_outcome_unknown: false,
        }));
        assert_eq!(full.exit(), Exit::Unreachable);
        assert_eq!(full.to_json()["error"]["code"], "disk_full");
        assert!(full.to_string().contains("free space on the disk"), "{full}");
    }
}
