//! The destination of a file: the ledger that receives its items, and the directory in which it is stored.

use crate::books::{LedgerArguments, connect_for_long_job};
use crate::errors::{open, open_existing};
use crate::exit::Failure;
use crate::print::shell_quote;
use clap::Args;
use fen_connection::Connection;
use fen_customers::{CustomerFile, CustomerStore};
use fen_ledger::Ledger;
use fen_payments::texts::RemittanceStore;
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
    customers: Option<Arc<dyn CustomerFile>>,
    /// The command-line arguments that identify the ledger, for commands printed for copy and paste.
    pub(crate) ledger_cli_arguments: String,
}

impl LedgerWithPaymentFiles {
    /// Pairs a ledger with the payment files in its data directory, or in the default directory.
    pub(crate) fn with_default_directory(ledger: Arc<dyn Connection>, data: Option<&Path>) -> Self {
        let directory = data.map_or_else(
            || PathBuf::from(DEFAULT_PAYMENT_FILES_DIR),
            |data| data.join(DEFAULT_PAYMENT_FILES_DIR),
        );
        Self { ledger, directory, customers: None, ledger_cli_arguments: String::new() }
    }

    /// Returns the directory of payment files.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the interface for operations on the payment files.
    pub(crate) fn payment_files(&self) -> files::PaymentFiles<'_> {
        files::PaymentFiles::new(&*self.ledger, &self.directory).with_customers(self.customers.clone())
    }
}

impl LedgerArguments {
    /// Opens an existing ledger and the payer-supplied texts of its payment files.
    pub(crate) fn open_with_remittance_store(
        &self,
    ) -> Result<(Arc<dyn Connection>, RemittanceStore), Failure> {
        let bank = LedgerWithPaymentFiles::with_default_directory(self.open()?, self.data_directory());
        let texts = bank.payment_files().remittance_store();
        Ok((bank.ledger, texts))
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
        self.connect(open)
    }

    /// Opens an existing ledger.
    pub(crate) fn open_existing(&self) -> Result<LedgerWithPaymentFiles, Failure> {
        self.connect(open_existing)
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
    ) -> Result<LedgerWithPaymentFiles, Failure> {
        let (books, customers): (Arc<dyn Connection>, Arc<dyn CustomerFile>) = match self.at.location() {
            crate::books::LedgerLocation::Directory(data) => {
                (Arc::new(open(data)?), Arc::new(CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0)))
            }
            crate::books::LedgerLocation::Cluster(connect) => {
                let cluster = Arc::new(connect_for_long_job(&connect)?.with_sequential_commands());
                (cluster.clone(), cluster)
            }
        };
        let default_bank = LedgerWithPaymentFiles::with_default_directory(books, self.at.data_directory());
        let files_argument = self
            .files
            .as_ref()
            .map(|files| format!(" --files {}", shell_quote(&files.display().to_string())));
        Ok(LedgerWithPaymentFiles {
            directory: self.files.clone().unwrap_or(default_bank.directory),
            ledger_cli_arguments: self.at.to_shell_arguments() + &files_argument.unwrap_or_default(),
            ledger: default_bank.ledger,
            customers: Some(customers),
        })
    }
}
