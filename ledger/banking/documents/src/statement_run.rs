//! The statements of all customers for one period: written to a folder, and optionally mailed.
//!
//! **Invariant.** A mailed statement moves to the folder `sent`, and is never written or sent again. An interrupted run
//! therefore resumes, and only a period that has ended can be mailed.

use crate::error::DocumentError;
use crate::fonts::Fonts;
use crate::format::DocumentFormat;
use crate::mail::first_email_address;
use crate::outbox::SentStatementDirectory;
use crate::source::DocumentSource;
use fen_book::{AccountFlags, AccountId};
use fen_connection::ConnectionError;
use fen_customers::DetailField;
use fen_ledger::{AccountSearch, Direction, Period};
use fen_messages::message;
use fen_terms::Day;
use fen_workflows::{calendar, customer};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Number of accounts looked up per request.
const ACCOUNTS_PER_PAGE: u32 = 1_000;

/// A run over all customers' accounts. See the module documentation.
#[derive(Clone, Copy)]
pub struct StatementRun<'a> {
    /// The data sources.
    pub source: DocumentSource<'a>,
    /// The fonts for rendering.
    pub fonts: &'a Fonts,
    /// The first day of the statements.
    pub first_day: Day,
    /// The last day of the statements.
    pub last_day: Day,
    /// The folder that receives the files.
    pub folder: &'a Path,
    /// The format of the files.
    pub format: DocumentFormat,
    /// Whether statements are mailed to the customers who have an e-mail address.
    pub is_mailed: bool,
}

/// Something that a run reports and passes over.
#[derive(Debug)]
pub enum StatementRunWarning {
    /// This account has no statement, for a reason that concerns only it.
    Skipped(AccountId, DocumentError),
    /// The bank's files directory does not list the sent statements, so only the next run erases any.
    NotRegistered(io::Error),
}

/// The reason why a run stopped.
#[derive(Debug)]
pub enum StatementRunError {
    /// The statements are to be mailed, and their last day is not closed.
    PeriodIsOpen(Day),
    /// This file or directory cannot be written.
    File(PathBuf, io::Error),
    /// A failure that would also affect the other accounts.
    Document(DocumentError),
}

impl From<DocumentError> for StatementRunError {
    fn from(error: DocumentError) -> Self {
        Self::Document(error)
    }
}

impl From<ConnectionError> for StatementRunError {
    fn from(error: ConnectionError) -> Self {
        Self::Document(error.into())
    }
}

fn file_error(path: &Path) -> impl Fn(io::Error) -> StatementRunError {
    move |error| StatementRunError::File(path.to_owned(), error)
}

/// The number of statements of a run.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct StatementCounts {
    /// Those that were written, including the mailed ones.
    pub written: u64,
    /// Those that were mailed.
    pub mailed: u64,
}

impl StatementRun<'_> {
    /// Writes and mails the statements.
    ///
    /// # Errors
    /// May return any [`StatementRunError`]. A retry resumes.
    pub fn execute(
        &self,
        warn: &mut dyn FnMut(StatementRunWarning),
    ) -> Result<StatementCounts, StatementRunError> {
        let outbox = if self.is_mailed { Some(self.open_outbox(warn)?) } else { None };
        fs::create_dir_all(self.folder).map_err(file_error(self.folder))?;
        let search = AccountSearch {
            flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            limit: ACCOUNTS_PER_PAGE,
            direction: Direction::OldestFirst,
            ..AccountSearch::default()
        };
        let (mut counts, mut after) = (StatementCounts::default(), None);
        loop {
            let (accounts, next) =
                self.source.connection.find_accounts(search.clone(), Period::All, after)?;
            for account in accounts {
                match self.write_and_mail(account.id, outbox.as_ref(), &mut counts) {
                    // An error that concerns one account must not stop the statements of the others.
                    Err(StatementRunError::Document(
                        error @ (DocumentError::NotFound(_)
                        | DocumentError::NothingToReport(_)
                        | DocumentError::NoFont(_)
                        | DocumentError::Render(_)),
                    )) => warn(StatementRunWarning::Skipped(account.id, error)),
                    result => result?,
                }
            }
            after = next;
            if after.is_none() {
                return Ok(counts);
            }
        }
    }

    /// Prepares the folder of sent statements, and empties those of erased customers.
    fn open_outbox(
        &self,
        warn: &mut dyn FnMut(StatementRunWarning),
    ) -> Result<SentStatementDirectory, StatementRunError> {
        if self.last_day.number() >= calendar::business_date_or_today(self.source.connection)?.get() {
            return Err(StatementRunError::PeriodIsOpen(self.last_day));
        }
        let outbox = SentStatementDirectory(self.folder.join("sent"));
        fs::create_dir_all(&outbox.0).map_err(file_error(&outbox.0))?;
        // The files directory may be read-only.
        if let Some(Err(error)) = self.source.payment_files_dir.map(|files| outbox.register(files)) {
            warn(StatementRunWarning::NotRegistered(error));
        }
        if let Some(customers) = self.source.customers {
            outbox.truncate_erased_customer_files(customers).map_err(file_error(&outbox.0))?;
        }
        Ok(outbox)
    }

    fn write_and_mail(
        &self,
        account: AccountId,
        outbox: Option<&SentStatementDirectory>,
        counts: &mut StatementCounts,
    ) -> Result<(), StatementRunError> {
        let document = self.source.build_statement(account, (Some(self.first_day), Some(self.last_day)))?;
        let name = format!("{}.{}", document.file_name, self.format.extension());
        // For a customer without entries, the previous statement is still current.
        if document.table.is_none() || outbox.is_some_and(|outbox| outbox.0.join(&name).exists()) {
            return Ok(());
        }
        let bytes = document.render(self.format, self.source.settings, self.fonts)?;
        // The file is renamed into place only once it is complete.
        let (path, draft) = (self.folder.join(&name), self.folder.join(format!("{name}.part")));
        fs::write(&draft, &bytes).and_then(|()| fs::rename(&draft, &path)).map_err(file_error(&path))?;
        counts.written += 1;
        if let Some(outbox) = outbox
            && let Some(address) = self.email_address(account)?
        {
            outbox
                .record_customers_in_file(&name, &document.named_customers)
                .map_err(file_error(&outbox.0))?;
            document.send(&address, self.format, &bytes, self.source.settings)?;
            fs::rename(&path, outbox.0.join(&name)).map_err(file_error(&outbox.0))?;
            counts.mailed += 1;
        }
        Ok(())
    }

    /// Returns the first e-mail address of an account's holder, or `None` if the field is empty.
    fn email_address(&self, account: AccountId) -> Result<Option<String>, DocumentError> {
        let Some(customers) = self.source.customers else { return Ok(None) };
        let details = customers.lookup_details(customer::customer_number(account.get()))?.unwrap_or_default();
        let text = details.get(DetailField::Email).trim();
        match first_email_address(text) {
            None if !text.is_empty() => {
                Err(DocumentError::NotFound(message!("error-no-usable-email-address")))
            }
            address => Ok(address.map(str::to_owned)),
        }
    }
}
