//! Why there is no paper.

use fen_connection::BooksFault;
use std::fmt;

/// Why there is no paper.
#[derive(Clone, Debug)]
pub enum PaperFault {
    /// The books do not answer.
    Books(BooksFault),
    /// There is no such account, loan or payment.
    NotFound(String),
    /// There is nothing to write about: no loan is late, no rate is known.
    NothingToSay(String),
    /// A letter of a name that no font of this machine has.
    NoFont(char),
    /// The bank's settings are wrong.
    Settings(String),
    /// The paper cannot be written.
    Unwritable(String),
    /// It is written, and cannot be sent.
    Unsent(String),
}

impl From<BooksFault> for PaperFault {
    fn from(fault: BooksFault) -> Self {
        Self::Books(fault)
    }
}

impl fmt::Display for PaperFault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Books(fault) => fault.fmt(out),
            Self::NotFound(what) | Self::NothingToSay(what) | Self::Settings(what) => out.write_str(what),
            Self::NoFont(letter) => write!(
                out,
                "no font of this machine has the letter {letter}: install one, such as Debian's fonts-noto-cjk, or name it in paper.toml: \
                 font = \"/path/to/font.ttf\""
            ),
            Self::Unwritable(what) => write!(out, "the paper cannot be written: {what}"),
            Self::Unsent(what) => write!(out, "the mail cannot be sent: {what}"),
        }
    }
}

impl std::error::Error for PaperFault {}
