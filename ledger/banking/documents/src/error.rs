//! Errors from generating and sending documents.

use crate::script::needs_shaping;
use fen_connection::ConnectionError;
use fen_messages::{LocalizableMessage, message};
use std::fmt;

/// An error from generating or sending a document.
#[derive(Clone, Debug)]
pub enum DocumentError {
    /// A ledger query failed.
    Ledger(ConnectionError),
    /// The account, loan or payment does not exist.
    NotFound(LocalizableMessage),
    /// There is nothing to report, for example because the loan is not past due or no rate is known.
    NothingToReport(LocalizableMessage),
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

impl DocumentError {
    /// Returns the description of the error, which can be rendered in any language.
    pub fn message(&self) -> LocalizableMessage {
        match self {
            Self::Ledger(error) => error.to_string().into(),
            Self::NotFound(message) | Self::NothingToReport(message) => message.clone(),
            Self::Settings(message) => message.into(),
            Self::NoFont(character) if needs_shaping(*character) => {
                message!("error-script-is-not-supported", character)
            }
            Self::NoFont(character) => message!("error-no-installed-font-has-character", character),
            Self::Render(reason) => message!("error-cannot-render-document", reason),
            Self::Send(reason) => message!("error-cannot-send-mail", reason),
        }
    }
}

impl fmt::Display for DocumentError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message())
    }
}

impl std::error::Error for DocumentError {}
