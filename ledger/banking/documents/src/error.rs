//! Why there is no paper.

use fen_connection::ConnectionError;
use std::fmt;

/// Why there is no paper.
#[derive(Clone, Debug)]
pub enum DocumentError {
    /// The books do not answer.
    Ledger(ConnectionError),
    /// There is no such account, loan or payment.
    NotFound(String),
    /// There is nothing to write about: no loan is late, no rate is known.
    NothingToReport(String),
    /// A letter of a name that no font of this machine has.
    NoFont(char),
    /// The bank's settings are wrong.
    Settings(String),
    /// The paper cannot be written.
    Render(String),
    /// It is written, and cannot be sent.
    Send(String),
}

impl From<ConnectionError> for DocumentError {
    fn from(error: ConnectionError) -> Self {
        Self::Ledger(error)
    }
}

impl fmt::Display for DocumentError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ledger(error) => error.fmt(out),
            Self::NotFound(message) | Self::NothingToReport(message) | Self::Settings(message) => out.write_str(message),
            Self::NoFont(character) => write!(
                out,
                "no font of this machine has the letter {character}: install one, such as Debian's fonts-noto-cjk, or name it in paper.toml: \
                 font = \"/path/to/font.ttf\""
            ),
            Self::Render(message) => write!(out, "the paper cannot be written: {message}"),
            Self::Send(message) => write!(out, "the mail cannot be sent: {message}"),
        }
    }
}

impl std::error::Error for DocumentError {}
