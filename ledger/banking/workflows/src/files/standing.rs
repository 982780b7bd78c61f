//! Standing instructions: creation, cancellation, execution on their due dates, and their remittance texts.

use super::{EraseRemittanceTextsResult, PaymentFiles, PaymentFilesError, current_local_day_and_minute};
use fen_book::payment_files::{BatchOperation, BatchStatus, InstructionFilter, StandingInstructionListing};
use fen_customers::TextRequest;
use fen_payments::file_store::FileStoreError;
use fen_payments::ledger::PaymentLedger as _;
use fen_payments::rules::PaymentFileRules;
use fen_payments::run::RunError;
use fen_payments::standing::{Recurrence, RegistrationSummary, StandingInstructions};
use fen_payments::texts::instruction_file;
use fen_terms::Day;
use std::fs::File;
use std::path::Path;

impl PaymentFiles<'_> {
    /// Creates standing instructions from a file's items, and stores their remittance texts.
    ///
    /// # Errors
    /// Returns an error if the file is rejected or a ledger request fails. A retry resumes.
    pub fn create_standing_instructions(
        &self,
        path: &Path,
        rules: &PaymentFileRules,
        recurring: &Recurrence,
    ) -> Result<RegistrationSummary, PaymentFilesError> {
        let today = self.business_date()?.unwrap_or_else(|| current_local_day_and_minute(rules).0);
        let file = File::open(path).map_err(|error| FileStoreError::Io(path.to_owned(), error))?;
        let created = StandingInstructions { books: &self.ledger, file_store: &self.store, rules, today }
            .register(file, recurring, self.customer_file()?);
        let created = created.map_err(|error| match error {
            RunError::InvalidFile(error) => FileStoreError::Rejected(error).into(),
            RunError::Ledger(error) => PaymentFilesError::Ledger(error),
            RunError::Rules(_) | RunError::OutcomeStorage(_) | RunError::VoidRejected { .. } => {
                PaymentFilesError::RunInterrupted(error)
            }
        })?;
        Ok(created)
    }

    /// Returns all standing instructions.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn list_standing_instructions(&self) -> Result<StandingInstructionListing, PaymentFilesError> {
        Ok(self.ledger.standing_instructions(InstructionFilter::All)?)
    }

    /// Cancels the standing instruction with this name.
    ///
    /// # Errors
    /// Returns an error if the registry rejects the cancellation.
    pub fn cancel_standing_instruction(
        &self,
        name: &str,
        cancelled_by: &str,
    ) -> Result<BatchStatus, PaymentFilesError> {
        let command = BatchOperation::Withdraw { name: name.to_owned(), by: cancelled_by.to_owned() };
        let status = self.ledger.registry(&command)?.outcome.status;
        let is_done = matches!(status, BatchStatus::Created | BatchStatus::Exists);
        if is_done { Ok(status) } else { Err(PaymentFilesError::Rejected(status)) }
    }

    /// Erases an instruction's remittance texts. Payments that it already made
    /// still show them until the texts of their own files are erased.
    ///
    /// # Errors
    /// Returns an error if a request fails.
    pub fn erase_standing_instruction_texts(
        &self,
        name: &str,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let (customers, file) = (self.customer_file()?, instruction_file(name));
        self.store_all_texts()?;
        let had_texts = customers.read_parts(&[(file, 0)])?[0].is_some();
        if had_texts {
            customers.change_texts(TextRequest::EraseFile(file))?;
        }
        Ok(EraseRemittanceTextsResult { had_texts, ..EraseRemittanceTextsResult::default() })
    }

    /// Registers the standing instruction files up to the business date. Returns the next date on which an
    /// instruction is due.
    ///
    /// # Errors
    /// After an error, a retry resumes.
    pub fn register_instruction_files(
        &self,
        rules: &PaymentFileRules,
    ) -> Result<Option<Day>, PaymentFilesError> {
        let Some(today) = self.business_date()? else { return Ok(None) };
        Ok(StandingInstructions { books: &self.ledger, file_store: &self.store, rules, today }
            .register_due_files()?)
    }
}
