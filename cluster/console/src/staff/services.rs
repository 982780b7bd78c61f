//! The staff workflows that the REST API shares with the console's pages: documents, payment files, and
//! erasing a customer.
//!
//! Every method blocks, and sends its requests as the user, so they are authorised where they are executed.
//! The exception is [`UserWorkflows::build_file_status_report`], which reads the node's own copy of a file: its caller checks
//! the permission to read files.

mod decisions;
pub mod general_ledger;

use super::background_jobs::{lock_file_registration, sequential_connection};
use super::details::{erase_payment_texts, truncate_erased_documents};
use super::files::{load_payment_file_rules, with_upload};
use crate::host::User;
use fen_access::role::Permission;
use fen_book::payment_files::{BatchEntry, BatchOperation, BatchState};
use fen_book::{AccountId, TransferId};
use fen_connection::{Connection, ConnectionError, ErrorCause, ErrorCode};
use fen_paper::{DocumentError, DocumentSettings, DocumentSource, Fonts, StatementDateRange};
use fen_payments::file_store::FileStoreError;
use fen_payments::ledger::LedgerError;
use fen_payments::run::RunError;
use fen_payments::run_at_low_priority;
use fen_workflows::customer;
use fen_workflows::files::{FileSubmission, PaymentFiles, PaymentFilesError};
use fen_workflows::order::new_id;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

pub use fen_paper::{DocumentFormat, Language};
pub use fen_workflows::credit::request::DecideRequest;
pub use fen_workflows::files::{DuplicatePolicy, ReportFormat};

/// Held while a file is executed, so that a retried request waits for the first.
static FILE_EXECUTION_LOCK: Mutex<()> = Mutex::new(());

/// The reason why a workflow failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceError {
    /// The stable code.
    pub code: ErrorCode,
    /// The cause, if a node reported one.
    pub cause: Option<ErrorCause>,
    /// The explanation for a person.
    pub message: String,
    /// Whether the request was rejected although an earlier attempt or a part of it may have been executed.
    pub is_outcome_unknown: bool,
}

impl ServiceError {
    fn new(code: ErrorCode, message: String) -> Self {
        Self { code, cause: None, message, is_outcome_unknown: false }
    }

    fn invalid_request(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message.into())
    }
}

impl From<ConnectionError> for ServiceError {
    fn from(error: ConnectionError) -> Self {
        let is_outcome_unknown = matches!(
            &error,
            ConnectionError::Rejected(rejected) | ConnectionError::DiskFull(rejected) if rejected.is_outcome_unknown
        );
        Self {
            code: error.code(),
            cause: error.cause().cloned(),
            message: error.to_string(),
            is_outcome_unknown,
        }
    }
}

impl From<DocumentError> for ServiceError {
    fn from(error: DocumentError) -> Self {
        let (code, cause) = if let DocumentError::Ledger(error) = &error {
            (error.code(), error.cause().cloned())
        } else if matches!(error, DocumentError::NotFound(_)) {
            (ErrorCode::NotFound, None)
        } else {
            (ErrorCode::InvalidRequest, None)
        };
        Self { cause, ..Self::new(code, error.to_string()) }
    }
}

impl From<PaymentFilesError> for ServiceError {
    fn from(error: PaymentFilesError) -> Self {
        let code = match &error {
            PaymentFilesError::FileNotFound => ErrorCode::NotFound,
            PaymentFilesError::Ledger(LedgerError::Rejected(rejected))
            | PaymentFilesError::RunInterrupted(RunError::Ledger(LedgerError::Rejected(rejected))) => {
                return Self {
                    code: rejected.code,
                    cause: rejected.cause.as_deref().cloned(),
                    message: error.to_string(),
                    is_outcome_unknown: rejected.is_outcome_unknown,
                };
            }
            PaymentFilesError::Store(FileStoreError::Io(_, cause))
                if cause.kind() == std::io::ErrorKind::StorageFull =>
            {
                ErrorCode::DiskFull
            }
            PaymentFilesError::Ledger(_) | PaymentFilesError::RunInterrupted(_) => ErrorCode::Unavailable,
            PaymentFilesError::Store(_)
            | PaymentFilesError::DuplicatePayments(_)
            | PaymentFilesError::Rejected(_)
            | PaymentFilesError::Write(_) => ErrorCode::InvalidRequest,
        };
        Self::new(code, error.to_string())
    }
}

/// A document to render.
#[derive(Clone, Copy, Debug)]
pub enum DocumentSubject {
    /// The statement of an account for a range of days.
    Statement(u128, StatementDateRange),
    /// The schedule of a loan.
    LoanSchedule(u128),
    /// The reminder for a loan that is past due.
    OverdueLoanReminder(u128),
    /// The receipt for a payment.
    Receipt(u128),
}

/// An action on a submitted payment file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentFileAction {
    /// Approves the file as the checker.
    Approve,
    /// Cancels the remaining items.
    Cancel,
    /// Executes the items that are due.
    Resume,
}

/// A rendered document or report.
#[derive(Clone, Debug)]
pub struct Download {
    /// The suggested file name.
    pub name: String,
    /// The MIME type.
    pub media_type: &'static str,
    /// The bytes.
    pub content: Vec<u8>,
}

/// The workflows, on behalf of one user.
pub struct UserWorkflows {
    user: User,
    payment_files_directory: Option<PathBuf>,
}

impl UserWorkflows {
    /// Creates the workflows for a user and the directory of payment files and document settings.
    pub fn new(user: User, payment_files_directory: Option<PathBuf>) -> Self {
        Self { user, payment_files_directory }
    }

    /// Erases a customer who has no balance and no open loan. Returns the nodes that have not erased them yet.
    pub fn erase_customer(&self, number: u64) -> Result<Vec<String>, ServiceError> {
        let file = self.user.customer_file.as_deref();
        let file = file.ok_or_else(|| ServiceError::invalid_request("there is no customer file"))?;
        if let Some(obstacle) = customer::erasure_obstacle(&*self.user.ledger_connection, file, number)? {
            return Err(ServiceError::invalid_request(format!(
                "customer {number} cannot be erased: {obstacle}"
            )));
        }
        let directory = self.payment_files_directory.clone().unwrap_or_default();
        let files =
            PaymentFiles::new(&*self.user.ledger_connection, directory, self.user.customer_file.clone());
        let erased = erase_payment_texts(self.user.permissions, &files, number)?;
        let lagging_nodes = erased.erase_record(file, number)?;
        truncate_erased_documents(self.payment_files_directory.as_deref(), file)?;
        Ok(lagging_nodes)
    }

    /// Renders a document.
    pub fn render_document(
        &self,
        subject: DocumentSubject,
        format: DocumentFormat,
        language: Language,
    ) -> Result<Download, ServiceError> {
        let settings = self.document_settings()?;
        let source = self.document_source(&settings, language);
        let document = match subject {
            DocumentSubject::Statement(account, days) => {
                source.build_statement(AccountId::new(account), days)
            }
            DocumentSubject::LoanSchedule(loan) => source.build_schedule(loan),
            DocumentSubject::OverdueLoanReminder(loan) => source.build_reminder(loan),
            DocumentSubject::Receipt(payment) => source.build_receipt(TransferId::new(payment)),
        }?;
        Ok(Download {
            name: format!("{}.{}", document.file_name, format.extension()),
            media_type: format.media_type(),
            content: document.render(format, &settings, &Fonts::cached(&settings))?,
        })
    }

    /// Renders the reminders of one or more loans as one PDF. It leaves out loans that are no longer past due.
    pub(super) fn render_reminders(
        &self,
        loans: &[u128],
        language: Language,
    ) -> Result<Download, ServiceError> {
        let settings = self.document_settings()?;
        let source = self.document_source(&settings, language);
        let letters = loans.iter().map(|loan| source.build_reminder(*loan));
        let due = letters.filter(|letter| !matches!(letter, Err(DocumentError::NothingToReport(_))));
        let mut letters = due.collect::<Result<Vec<_>, _>>()?;
        // Without any letter, the first loan's error explains why.
        let first = if letters.is_empty() { source.build_reminder(loans[0])? } else { letters.remove(0) };
        let content = first.render_combined_pdf(&letters, &settings, &Fonts::cached(&settings))?;
        Ok(Download {
            name: "reminders.pdf".to_owned(),
            media_type: DocumentFormat::Pdf.media_type(),
            content,
        })
    }

    fn document_settings(&self) -> Result<DocumentSettings, DocumentError> {
        let directory = self.payment_files_directory.as_deref();
        directory.map_or_else(|| Ok(DocumentSettings::default()), DocumentSettings::read_from_dir)
    }

    fn document_source<'a>(
        &'a self,
        settings: &'a DocumentSettings,
        language: Language,
    ) -> DocumentSource<'a> {
        DocumentSource {
            connection: &*self.user.ledger_connection,
            customers: self.user.customer_file.as_deref(),
            payment_files_dir: self.payment_files_directory.as_deref(),
            settings,
            language,
        }
    }

    fn directory(&self) -> Result<&Path, ServiceError> {
        self.payment_files_directory
            .as_deref()
            .ok_or_else(|| ServiceError::invalid_request("this node does not store payment files"))
    }

    fn payment_files(&self) -> Result<PaymentFiles<'_>, ServiceError> {
        Ok(PaymentFiles::new(
            &*self.user.ledger_connection,
            self.directory()?,
            self.user.customer_file.clone(),
        ))
    }

    /// Returns all payment files, newest first.
    pub fn list_payment_files(&self) -> Result<Vec<BatchEntry>, ServiceError> {
        Ok(self.payment_files()?.list_files()?)
    }

    /// Returns a payment file by its key.
    pub fn find_payment_file(&self, key: u128) -> Result<BatchEntry, ServiceError> {
        Ok(self.payment_files()?.find_by_key(key)?)
    }

    /// Submits a payment file under one of the bank's rule sets, and executes it if it needs no approval and
    /// the user may execute files. A file that was submitted before resumes where it stopped.
    pub fn submit_file(
        &self,
        content: &[u8],
        rules: &str,
        message_id: Option<&str>,
        duplicates: DuplicatePolicy,
    ) -> Result<BatchEntry, ServiceError> {
        let directory = self.directory()?;
        let rules = load_payment_file_rules(directory, rules)
            .map_err(|error| ServiceError::invalid_request(error.message))?;

        let (books, by) = (&*self.user.ledger_connection, self.user.principal.as_str());
        let submitted = run_at_low_priority(|| {
            let _draft = lock_file_registration();
            with_upload(directory, (new_id(), content), false, |path| {
                let submission =
                    FileSubmission { path, rules: &rules, submitted_by: by, message_id, duplicates };
                PaymentFiles::new(books, directory, None).submit(&submission)
            })
        });
        let entry = submitted?.registry_entry;
        if entry.state != BatchState::AwaitsRelease
            && self.user.permissions.has(Permission::ReportFileProgress)
        {
            return self.execute(&entry);
        }
        // Executing a file also stores its texts. Payments do not depend on them.
        if let Err(error) = self.payment_files()?.store_texts(&entry) {
            tracing::warn!(%error, file = entry.file.message_id, "remittance texts were not stored");
        }
        Ok(entry)
    }

    /// Approves, cancels or resumes a payment file, and executes what is due if this node stores the file.
    pub fn apply_file_action(
        &self,
        key: u128,
        action: PaymentFileAction,
    ) -> Result<BatchEntry, ServiceError> {
        let (files, by) = (self.payment_files()?, self.user.principal.clone());
        let known = files.find_by_key(key)?;
        let entry = match action {
            PaymentFileAction::Approve => files.send_command(&BatchOperation::Release { key, by })?,
            PaymentFileAction::Cancel => files.send_command(&BatchOperation::Cancel { key, by })?,
            PaymentFileAction::Resume => return self.execute(&known),
        };
        if files.is_stored_locally(&entry) && self.user.permissions.has(Permission::ReportFileProgress) {
            return self.execute(&entry);
        }
        Ok(entry)
    }

    /// Executes the due items of a file and returns its new state.
    fn execute(&self, entry: &BatchEntry) -> Result<BatchEntry, ServiceError> {
        self.run_files(|_, files| {
            files.execute_due_items(&files.reload_entry(entry)?)?;
            files.reload_entry(entry)
        })
    }

    /// Closes the days before `day`, and executes the standing instructions and files that are due up to that day.
    pub fn open_day(&self, day: fen_book::BusinessDate) -> Result<(), ServiceError> {
        let rules = load_payment_file_rules(self.directory()?, "")
            .map_err(|error| ServiceError::invalid_request(error.message))?;
        let through = fen_book::BusinessDate::new(day.get() - 1);
        self.run_files(|connection, files| {
            fen_workflows::day_end::close_days_through(connection, files, &rules, through, &mut |_| {})
                .map(drop)
        })
    }

    /// Runs work that executes files, on a connection that keeps their order.
    fn run_files<T>(
        &self,
        work: impl FnOnce(&dyn Connection, &PaymentFiles<'_>) -> Result<T, PaymentFilesError> + Send,
    ) -> Result<T, ServiceError>
    where
        T: Send,
    {
        let (directory, customers) = (self.directory()?, self.user.customer_file.clone());
        let connection =
            sequential_connection(self.user.cluster_client.as_ref(), &self.user.ledger_connection);
        let executed = run_at_low_priority(|| {
            let _execution = FILE_EXECUTION_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
            work(&*connection, &PaymentFiles::new(&*connection, directory, customers))
        });
        Ok(executed?)
    }

    /// Returns the outcome of each item of a file that this node stores.
    pub fn build_file_status_report(
        &self,
        key: u128,
        format: ReportFormat,
    ) -> Result<Download, ServiceError> {
        let (extension, media_type) = match format {
            ReportFormat::Csv => ("csv", "text/csv; charset=utf-8"),
            ReportFormat::Ndjson => ("ndjson", "application/x-ndjson"),
            ReportFormat::StatusReport => ("xml", "application/xml"),
        };
        let files = self.payment_files()?;
        let content = files.render_report(&files.find_by_key(key)?, format)?;
        Ok(Download { name: format!("{key:x}-report.{extension}"), media_type, content })
    }
}
