//! The destination of a file: the ledger that receives its items, and the directory in which it is stored.

use crate::books::{LedgerArguments, connect_for_long_job, connect_to_cluster};
use crate::errors::{open, open_existing};
use crate::exit::Failure;
use crate::print::shell_quote;
use clap::Args;
use fen_connection::Connection;
use fen_customers::{CustomerFile, CustomerStore};
use fen_ledger::Ledger;
use fen_workflows::files;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The default directory for files that are submitted to a cluster.
pub(crate) const DEFAULT_PAYMENT_FILES_DIR: &str = "batches";

/// The customer file's subdirectory within a data directory.
pub(crate) const CUSTOMER_FILE_DIR: &str = "customers";

/// The location of the ledger and its payment files.
#[derive(Args, Clone, Debug)]
pub(crate) struct PaymentFilesLocation {
    #[command(flatten)]
    at: LedgerArguments,
    /// The directory with payment files and their results [default: batches in the data directory; with --endpoint ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
}

/// A ledger connection and its directory of payment files.
pub(crate) struct LedgerWithPaymentFiles {
    pub(crate) ledger: Arc<dyn Connection>,
    directory: PathBuf,
    pub(crate) customers: Arc<dyn CustomerFile>,
    /// The command-line arguments that identify the ledger, for commands printed for copy and paste.
    pub(crate) ledger_cli_arguments: String,
}

impl LedgerWithPaymentFiles {
    /// Returns the directory of payment files.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the interface for operations on the payment files.
    pub(crate) fn payment_files(&self) -> files::PaymentFiles<'_> {
        files::PaymentFiles::new(&*self.ledger, &self.directory, Some(self.customers.clone()))
    }
}

impl LedgerArguments {
    /// Opens an existing ledger with its customer file and its default directory of payment files, for a short command.
    pub(crate) fn open_with_texts(&self) -> Result<LedgerWithPaymentFiles, Failure> {
        PaymentFilesLocation::from(self.clone()).connect(open_existing, false)
    }

    /// Opens an existing ledger with its payment files.
    pub(crate) fn open_with_payment_files(
        &self,
        files: Option<PathBuf>,
    ) -> Result<LedgerWithPaymentFiles, Failure> {
        PaymentFilesLocation::from(self.clone()).with_files_directory(files).open_existing()
    }
}

impl From<LedgerArguments> for PaymentFilesLocation {
    fn from(at: LedgerArguments) -> Self {
        Self { at, files: None }
    }
}

impl PaymentFilesLocation {
    /// Overrides the directory of payment files.
    pub(crate) fn with_files_directory(self, files: Option<PathBuf>) -> Self {
        Self { files, ..self }
    }

    /// Opens the ledger, creating its data directory if necessary.
    pub(crate) fn open(&self) -> Result<LedgerWithPaymentFiles, Failure> {
        self.connect(open, true)
    }

    /// Opens an existing ledger.
    pub(crate) fn open_existing(&self) -> Result<LedgerWithPaymentFiles, Failure> {
        self.connect(open_existing, true)
    }

    /// Returns the data directory of an embedded ledger.
    pub(super) fn data_directory(&self) -> Option<&Path> {
        self.at.data_directory()
    }

    /// Returns whether other processes may execute files concurrently. A data directory is opened
    /// exclusively.
    pub(crate) fn allows_concurrent_runs(&self) -> bool {
        self.at.data_directory().is_none()
    }

    fn connect(
        &self,
        open: impl FnOnce(&Path) -> Result<Ledger, Failure>,
        is_long_job: bool,
    ) -> Result<LedgerWithPaymentFiles, Failure> {
        let (books, customers): (Arc<dyn Connection>, Arc<dyn CustomerFile>) = match self.at.location() {
            crate::books::LedgerLocation::Directory(data) => {
                (Arc::new(open(data)?), Arc::new(CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0)))
            }
            crate::books::LedgerLocation::Cluster(connect) => {
                let cluster = Arc::new(if is_long_job {
                    connect_for_long_job(&connect)?.with_sequential_commands()
                } else {
                    connect_to_cluster(&connect)?
                });
                (cluster.clone(), cluster)
            }
        };
        let default_directory =
            self.at.data_directory().unwrap_or(Path::new("")).join(DEFAULT_PAYMENT_FILES_DIR);
        let files_argument = self
            .files
            .as_ref()
            .map(|files| format!(" --files {}", shell_quote(&files.display().to_string())));
        let bank = LedgerWithPaymentFiles {
            directory: self.files.clone().unwrap_or(default_directory),
            ledger_cli_arguments: self.at.to_shell_arguments() + &files_argument.unwrap_or_default(),
            ledger: books,
            customers,
        };
        store_staged_texts(&bank.payment_files());
        Ok(bank)
    }
}

/// Moves the texts that an earlier release or an interrupted command has left in a directory into the customer file.
pub(crate) fn store_staged_texts(files: &files::PaymentFiles<'_>) {
    if let Some(error) = files.store_all_texts().err().filter(|error| !error.is_permission_denied()) {
        eprintln!("fen: {}", translate!("cli-batch-texts-were-not-stored", reason = error));
    }
}
