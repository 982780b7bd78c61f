//! Where a file goes: the books that its items are sent to, and the folder in which it lies meanwhile.

use crate::books::{LedgerArguments, cluster_for_long_work};
use crate::exit::Failure;
use crate::errors::{open, open_existing};
use crate::print::shell_quote;
use clap::Args;
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_payments::texts::RemittanceStore;
use fen_workflows::files;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Where files lie that go to a cluster, if nobody says otherwise.
pub(super) const FILES: &str = "batches";

/// Which books.
#[derive(Args, Clone, Debug)]
pub(crate) struct BatchLocation {
    #[command(flatten)]
    at: LedgerArguments,
    /// The folder with payment files and their results [default: batches in the data directory; with --endpoint ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
}

/// Books, and the folder of files beside them.
pub(crate) struct Bank {
    pub(crate) books: Arc<dyn Connection>,
    directory: PathBuf,
    /// What names them on a command line, for a command that is printed to be pasted.
    pub(crate) arguments: String,
}

impl Bank {
    /// Books with the files in a folder, or where they usually lie.
    pub(crate) fn with_default_directory(books: Arc<dyn Connection>, data: Option<&Path>) -> Self {
        let directory = data.map_or_else(|| PathBuf::from(FILES), |data| data.join(FILES));
        Self { books, directory, arguments: String::new() }
    }

    /// Where payment files lie.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// What is done with files there.
    pub(crate) fn files(&self) -> files::PaymentFiles<'_> {
        files::PaymentFiles::new(&*self.books, &self.directory)
    }
}

impl LedgerArguments {
    /// Books that are there, and what payers wrote in the payment files beside them.
    pub(crate) fn open_with_texts(&self) -> Result<(Arc<dyn Connection>, RemittanceStore), Failure> {
        let bank = Bank::with_default_directory(self.open()?, self.directory());
        let texts = bank.files().remittance_store();
        Ok((bank.books, texts))
    }

    /// Books that are there, and the bank's payment files beside them.
    pub(crate) fn open_with_files(&self, files: Option<PathBuf>) -> Result<Bank, Failure> {
        BatchLocation::from(self.clone()).with_files(files).open_existing()
    }
}

impl From<LedgerArguments> for BatchLocation {
    fn from(at: LedgerArguments) -> Self {
        Self { at, files: None }
    }
}

impl BatchLocation {
    /// With the files in a folder of their own.
    pub(crate) fn with_files(self, files: Option<PathBuf>) -> Self {
        Self { files, ..self }
    }

    /// A data directory that may have to be made.
    pub(crate) fn open(&self) -> Result<Bank, Failure> {
        self.connect(open)
    }

    /// Books that are there.
    pub(crate) fn open_existing(&self) -> Result<Bank, Failure> {
        self.connect(open_existing)
    }

    /// Whether others may carry out files there meanwhile: a directory is open once.
    pub(crate) fn is_shared(&self) -> bool {
        self.at.directory().is_none()
    }

    fn connect(&self, open: impl FnOnce(&Path) -> Result<Ledger, Failure>) -> Result<Bank, Failure> {
        let books: Arc<dyn Connection> = match self.at.location() {
            crate::books::LedgerLocation::Directory(data) => Arc::new(open(data)?),
            crate::books::LedgerLocation::Cluster(connect) => {
                Arc::new(cluster_for_long_work(&connect)?.in_order())
            }
        };
        let default_bank = Bank::with_default_directory(books, self.at.directory());
        let files_argument =
            self.files.as_ref().map(|files| format!(" --files {}", shell_quote(&files.display().to_string())));
        Ok(Bank {
            directory: self.files.clone().unwrap_or(default_bank.directory),
            arguments: self.at.arguments() + &files_argument.unwrap_or_default(),
            books: default_bank.books,
        })
    }
}
