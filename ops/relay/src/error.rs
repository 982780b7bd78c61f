//! Fatal errors of `fen-relay`: an exit code, using the same codes as `fen`, and a message for standard
//! error.

use fen_api::ClientError;
use std::process::ExitCode;

/// The reason the relay stopped.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct RelayError {
    exit_code: u8,
    message: String,
}

impl RelayError {
    /// Creates the error for a request that the cluster or an endpoint rejected.
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self { exit_code: 1, message: message.into() }
    }

    /// Creates the error for an invalid configuration or argument.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self { exit_code: 2, message: message.into() }
    }

    /// Creates the error for something that cannot be reached, read or written.
    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        Self { exit_code: 3, message: message.into() }
    }

    /// Returns the process exit code.
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(self.exit_code)
    }
}

impl From<ClientError> for RelayError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused(rejected) => {
                Self::rejected(format!("the cluster rejected the request: {}", rejected.message))
            }
            ClientError::Setup(reason) => Self::usage(reason),
            ClientError::Unreachable { .. } | ClientError::NoRoom(_) | ClientError::Garbled(_) => {
                Self::unreachable(error.to_string())
            }
        }
    }
}
