//! Executes the items of payment files that are due.

use super::{FileProgressEvent, PaymentFiles, PaymentFilesError, current_local_day_and_minute};
use fen_book::BusinessDate;
use fen_book::payment_files::{BatchAcceptanceMode, BatchEntry, BatchProgress, BatchState};
use fen_payments::file_store::{FileStore, FileStoreError};
use fen_payments::ledger::PaymentLedger as _;
use fen_payments::rules::PaymentFileRules;
use fen_payments::run::RunResult;

/// A payment file or standing instructions that are due on the business date.
#[derive(Debug)]
pub enum DuePaymentWork<'e> {
    /// A file with items to execute.
    File(&'e BatchEntry),
    /// Standing instructions that the caller is not authorised to run.
    UnauthorisedInstructions(PaymentFilesError),
}

/// Returns whether the file has work to execute once its date arrives.
pub fn is_runnable(entry: &BatchEntry) -> bool {
    match entry.state {
        BatchState::GoesOn | BatchState::Waits | BatchState::Posts | BatchState::Voids => true,
        BatchState::AwaitsRelease | BatchState::Done | BatchState::Cancelled => false,
    }
}

/// Returns whether the item outcomes must be fetched from the ledger. That is the case if another process
/// executed the file, or if it was cancelled and the executing process may have exited before storing every
/// outcome. A cancelled file that only reserved funds has executed nothing.
///
/// # Errors
/// Returns an error if the file is not stored locally.
pub(super) fn needs_outcome_fetch(store: &FileStore, entry: &BatchEntry) -> Result<bool, FileStoreError> {
    match entry.state {
        BatchState::Cancelled => Ok(entry.file.acceptance != BatchAcceptanceMode::Held),
        BatchState::Done => Ok(!store.open_entry(entry)?.has_outcomes(entry)?),
        BatchState::AwaitsRelease
        | BatchState::GoesOn
        | BatchState::Waits
        | BatchState::Posts
        | BatchState::Voids => Ok(false),
    }
}

impl PaymentFiles<'_> {
    /// Executes the items that are due, or returns `None` if none are. Stores the remittance texts
    /// meanwhile, and assigns the file's receipts to their loans.
    ///
    /// # Errors
    /// After an error, completed work is kept and a retry resumes.
    pub fn execute_due_items(&self, entry: &BatchEntry) -> Result<Option<RunResult>, PaymentFilesError> {
        let execute = || -> Result<_, PaymentFilesError> {
            if !is_runnable(entry) && !needs_outcome_fetch(&self.store, entry)? {
                return Ok(None);
            }
            let stored = self.store.open_entry(entry)?;
            let (day, _) = current_local_day_and_minute(&stored.rules);
            let mut on_progress = |progress: &BatchProgress| {
                self.report_progress(FileProgressEvent::Progress(&entry.file, progress));
            };
            Ok(Some(stored.execute(&self.ledger, entry, day, &mut on_progress)?))
        };
        // The payments do not wait for their texts.
        let (store, customers) = (&self.store, self.customers.as_deref());
        let (finished, stored) = std::thread::scope(|scope| {
            let storing =
                scope.spawn(|| customers.map_or(Ok(()), |file| store.store_texts(&entry.file, file)));
            (execute(), storing.join().expect("storing texts does not panic"))
        });
        let finished = finished?;
        if let Err(error) = stored {
            self.report_progress(FileProgressEvent::TextsNotStored(&error.to_string()));
        }
        if finished.is_some_and(|run| run.has_receipts) {
            self.match_receipts(Some(entry.file.key))?;
        }
        Ok(finished)
    }

    /// Returns the files that may have work to execute, in submission order.
    fn runnable_files(&self) -> Result<Vec<BatchEntry>, PaymentFilesError> {
        let mut entries = self.files_by_message_id(None)?;
        entries.retain(is_runnable);
        Ok(entries)
    }

    /// Registers the standing instruction files up to the business date, then calls `each` for every file
    /// with items due on that date, in submission order. Returns the next date on which anything is due. If
    /// the user who closes the day may not register those files, `each` receives the error instead. The day
    /// can then be closed only after an authorised user has run them.
    ///
    /// # Errors
    /// After an error, a retry resumes.
    pub fn for_each_due_file(
        &self,
        rules: &PaymentFileRules,
        mut each: impl FnMut(DuePaymentWork<'_>),
    ) -> Result<Option<BusinessDate>, PaymentFilesError> {
        let next_standing = match self.register_instruction_files(rules) {
            Err(error) if error.is_permission_denied() => {
                each(DuePaymentWork::UnauthorisedInstructions(error));
                None
            }
            entered => entered?.map(BusinessDate::from),
        };
        let business_date = self.ledger.business_date()?;
        let is_due = |entry: &BatchEntry| business_date.is_none_or(|today| entry.next_on <= today);
        self.runnable_files()?
            .iter()
            .filter(|entry| is_due(entry))
            .for_each(|entry| each(DuePaymentWork::File(entry)));
        let is_later = |entry: &BatchEntry| business_date.is_some_and(|today| entry.next_on > today);
        let later = self.runnable_files()?.into_iter().filter(is_later).map(|entry| entry.next_on);
        Ok(later.chain(next_standing).min())
    }
}
