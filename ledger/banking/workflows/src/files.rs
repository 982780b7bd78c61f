//! The payment file workflow: check, submit, maker-checker approval, execute, report and erase.
//!
//! Processing resumes where it stopped, however often it is requested. The ledger records what has been
//! executed. The file's content is stored next to the ledger, and its remittance texts in the customer
//! file. **Limits.** One submission at a time per process, because the directory holds a single draft.

mod check;
mod error;
mod execute;
mod parties;
mod payee_names;
mod report;
mod standing;
mod submit;
mod suspense;
mod texts;

pub use check::{FileCheckResult, check_offline};
pub use error::PaymentFilesError;
pub use execute::{DuePaymentWork, is_runnable};
pub use fen_payments::standing::{Recurrence, RegistrationSummary};
pub use fen_payments::texts::RemittanceStore;
pub use parties::{FileParties, PartyTotal};
pub use payee_names::{NAMED_PAYEES_MAX, NamedPayees, named_payees};
pub use report::{ReportFormat, utc_now};
pub use submit::{DuplicatePolicy, FileSubmission, SubmittedFile};
pub use suspense::{Clue, Receipt};
pub use texts::{
    EraseRemittanceTextsResult, RetainedPayments, payment_narrative, to_narrative, to_single_line,
};

use fen_book::payment_files::{BatchEntry, BatchFile, BatchOperation, BatchProgress, BatchStatus};
use fen_connection::ConnectionError;
use fen_customers::CustomerFile;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{AccountId, BusinessDate, Direction, Period, StatementLine, StatementQuery};
use fen_payments::file_store::FileStore;
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _};
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use jiff::Timestamp;
use std::path::PathBuf;
use std::sync::Arc;

/// A ledger connection and the directory that stores its payment files.
pub struct PaymentFiles<'b> {
    ledger: ConnectedLedger<&'b (dyn fen_connection::Connection + 'b)>,
    store: FileStore,
    /// Stores the remittance texts. Its names and telephone numbers also identify receipts.
    customers: Option<Arc<dyn CustomerFile>>,
    on_progress: Option<&'b dyn Fn(FileProgressEvent<'_>)>,
}

/// A progress event during file processing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileProgressEvent<'s> {
    /// The number of bytes read from the file since the previous event.
    BytesRead(u64),
    /// The file that is being executed, and its progress so far.
    Progress(&'s BatchFile, &'s BatchProgress),
    /// The remittance texts are not in the customer file yet, for this reason.
    TextsNotStored(&'s str),
}

/// Returns the current date and minute in the time zone of `rules`.
pub fn current_local_day_and_minute(rules: &PaymentFileRules) -> (Day, u16) {
    rules.local_time(Timestamp::now().as_second())
}

impl<'b> PaymentFiles<'b> {
    /// Creates a handle for a ledger and the directory of its files. Without a customer file, files are executed but their
    /// remittance texts stay staged.
    pub fn new(
        books: &'b (dyn fen_connection::Connection + 'b),
        dir: impl Into<PathBuf>,
        customers: Option<Arc<dyn CustomerFile>>,
    ) -> Self {
        Self { ledger: ConnectedLedger(books), store: FileStore::new(dir), customers, on_progress: None }
    }

    /// Sets a callback for progress events.
    #[must_use]
    pub fn with_progress_callback(self, on_progress: &'b dyn Fn(FileProgressEvent<'_>)) -> Self {
        Self { on_progress: Some(on_progress), ..self }
    }

    /// Passes an account's statement to `visit` page by page, newest first, for as long as it returns `true`.
    fn visit_statement(
        &self,
        account_id: AccountId,
        mut visit: impl FnMut(&[StatementLine]) -> Result<bool, PaymentFilesError>,
    ) -> Result<(), PaymentFilesError> {
        let (direction, mut after) = (Direction::NewestFirst, None);
        loop {
            let query =
                StatementQuery { account_id, period: Period::All, direction, after: None, limit: LINES_MAX };
            let Some((page, next)) = self.ledger.0.statement(query, after)? else { return Ok(()) };
            if let Some(fault) = page.faults.first() {
                return Err(ConnectionError::Unreachable(fault.to_string()).into());
            }
            if !visit(&page.lines)? || next.is_none() {
                return Ok(());
            }
            after = next;
        }
    }

    fn report_progress(&self, event: FileProgressEvent<'_>) {
        if let Some(on_progress) = self.on_progress {
            on_progress(event);
        }
    }

    /// Returns the business date, or `None` if there is none yet.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn business_date(&self) -> Result<Option<Day>, PaymentFilesError> {
        Ok(self.ledger.business_date()?.and_then(BusinessDate::day))
    }

    fn find_registry_entry(&self, file: &BatchFile) -> Result<Option<BatchEntry>, PaymentFilesError> {
        let entries = self.files_by_message_id(Some(&file.message_id))?;
        Ok(entries.into_iter().find(|entry| entry.file.key == file.key))
    }

    /// Returns the registry entries of all submitted payment files, newest first.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn list_files(&self) -> Result<Vec<BatchEntry>, PaymentFilesError> {
        let mut entries = self.files_by_message_id(None)?;
        entries.reverse();
        Ok(entries)
    }

    /// Returns the files with this message id, or all files, in submission order.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn files_by_message_id(
        &self,
        message_id: Option<&str>,
    ) -> Result<Vec<BatchEntry>, PaymentFilesError> {
        let mut entries = self.ledger.batches(message_id)?;
        entries.sort_by_key(|entry| entry.submitted_at);
        Ok(entries)
    }

    /// Looks up a payment file's registry entry by the file's key.
    ///
    /// # Errors
    /// Returns an error if there is no such file.
    pub fn find_by_key(&self, key: u128) -> Result<BatchEntry, PaymentFilesError> {
        self.files_by_message_id(None)?
            .into_iter()
            .find(|entry| entry.file.key == key)
            .ok_or(PaymentFilesError::FileNotFound)
    }

    /// Returns a file's current registry entry.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn reload_entry(&self, entry: &BatchEntry) -> Result<BatchEntry, PaymentFilesError> {
        self.find_registry_entry(&entry.file)?.ok_or(PaymentFilesError::FileNotFound)
    }

    /// Sends a command about a file to the registry.
    ///
    /// # Errors
    /// Returns an error if the registry rejects it.
    pub fn send_command(&self, command: &BatchOperation) -> Result<BatchEntry, PaymentFilesError> {
        let reply = self.ledger.registry(command)?;
        match (reply.outcome.status, reply.entry) {
            (BatchStatus::Created | BatchStatus::Exists, Some(entry)) => Ok(*entry),
            (status, _) => Err(PaymentFilesError::Rejected(status)),
        }
    }

    /// Returns whether the file is stored locally, so that it can be resumed and reported on.
    pub fn is_stored_locally(&self, entry: &BatchEntry) -> bool {
        self.store.open_entry(entry).is_ok()
    }
}
