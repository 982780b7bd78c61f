//! Errors from generating and sending documents.

use fen_connection::ConnectionError;
use std::fmt;

/// An error from generating or sending a document.
#[derive(Clone, Debug)]
pub enum DocumentError {
    /// A ledger query failed.
    Ledger(ConnectionError),
    /// The account, loan or payment does not exist.
    NotFound(String),
    /// There is nothing to report, for example because the loan is not past due or no rate is known.
    NothingToReport(String),
    /// No installed font contains this character of a name.
    NoFont(char),
    /// The bank's settings are invalid.
    Settings(String),
    /// The document cannot be rendered.
    Render(String),
    /// The document was rendered but cannot be sent.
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
            Self::NotFound(message) | Self::NothingToReport(message) | Self::Settings(message) => {
                out.write_str(message)
            }
            Self::NoFont(character) => write!(
                out,
                "no installed font has the character {character}: install one, such as Debian's \
                 fonts-noto-cjk, or set it in paper.toml: font = \"/path/to/font.ttf\""
            ),
            Self::Render(message) => write!(out, "cannot render the document: {message}"),
            Self::Send(message) => write!(out, "cannot send the mail: {message}"),
        }
    }
}

impl std::error::Error for DocumentError {}
