//! Why something was not done with a payment file.

use fen_book::batches::BatchStatus;
use fen_payments::books::BooksFault;
use fen_payments::file_folder::DeskFault;
use fen_payments::repeats::Repeats;
use fen_payments::report::ReportFault;
use fen_payments::run::RunFault;
use thiserror::Error;

/// Why something was not done with a file.
#[derive(Debug, Error)]
pub enum FilesFault {
    /// The file is refused as a whole, or does not lie here.
    #[error(transparent)]
    Desk(#[from] DeskFault),
    /// It pays again what earlier files paid, and nobody has confirmed that yet.
    #[error("{} items were paid by an earlier file", .0.count)]
    Repeats(Repeats),
    /// The registry refuses.
    #[error("{0}")]
    NotDone(BatchStatus),
    /// No such file was submitted.
    #[error("no such file was submitted")]
    Unknown,
    /// The books gave no answer.
    #[error(transparent)]
    Books(#[from] BooksFault),
    /// It was stopped on its way; the same call goes on.
    #[error(transparent)]
    Stopped(#[from] RunFault),
    /// The answer could not be written.
    #[error("the answer cannot be written: {0}")]
    Written(std::io::Error),
}

impl FilesFault {
    /// Whether somebody else may do it: who asked lacks a role, or theirs does not reach so far.
    pub fn is_about_a_role(&self) -> bool {
        let words = self.to_string();
        words.contains("lacks the role") || words.contains("does not reach")
    }
}

impl From<fen_connection::BooksFault> for FilesFault {
    fn from(fault: fen_connection::BooksFault) -> Self {
        Self::Books(fault.into())
    }
}

impl From<ReportFault> for FilesFault {
    fn from(fault: ReportFault) -> Self {
        match fault {
            ReportFault::Desk(fault) => Self::Desk(fault),
            ReportFault::Written(error) => Self::Written(error),
        }
    }
}
