//! Submits a payment file to the ledger's registry, and decides about payments that earlier files already made.

use super::check::{check_first_business_date, content_mismatch_error};
use super::{FileProgressEvent, PaymentFiles, PaymentFilesError};
use fen_book::payment_files::{BatchAcceptanceMode, BatchEntry, BatchOperation, BatchStatus};
use fen_payments::booking_dates::RescheduledItems;
use fen_payments::file_store::{FileInspection, FileStoreError, Submission};
use fen_payments::reason::{FileError, Reason};
use fen_payments::repeats::{self, DuplicateReport};
use fen_payments::rules::PaymentFileRules;
use std::path::Path;

/// How to handle payments that an earlier file already made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DuplicatePolicy {
    /// Hold the file and list the duplicates.
    Hold,
    /// Pay the duplicates again.
    PayAgain,
    /// Skip the duplicates and pay the rest.
    PayOnlyNew,
}

/// A payment file to submit, and how to treat it.
#[derive(Clone, Copy, Debug)]
pub struct FileSubmission<'s> {
    /// The file.
    pub path: &'s Path,
    /// The rules for accepting it.
    pub rules: &'s PaymentFileRules,
    /// The person who submits it.
    pub submitted_by: &'s str,
    /// The message id, if the file has none.
    pub message_id: Option<&'s str>,
    /// What to do with payments that repeat an earlier file.
    pub duplicates: DuplicatePolicy,
}

/// A submitted payment file, with the findings from checking it.
#[derive(Debug)]
pub struct SubmittedFile {
    /// The file's entry in the ledger's registry of payment files.
    pub registry_entry: BatchEntry,
    /// Findings from checking the file.
    pub inspection: FileInspection,
    /// Items that are booked on a date other than the requested one.
    pub rescheduled_items: Vec<RescheduledItems>,
    /// Whether the file was new to the registry.
    pub is_new: bool,
    /// Items skipped because earlier files already paid them.
    pub skipped_duplicates: DuplicateReport,
}

impl PaymentFiles<'_> {
    /// Accepts a file and records it in the registry, without executing anything yet. A known file resumes
    /// where it stopped.
    ///
    /// # Errors
    /// Returns an error if the file is rejected, or held because it repeats payments of an earlier file.
    pub fn submit(&self, file: &FileSubmission<'_>) -> Result<SubmittedFile, PaymentFilesError> {
        let FileSubmission { path, rules, submitted_by, message_id, duplicates: duplicate_policy } = *file;
        let skips_duplicates = duplicate_policy == DuplicatePolicy::PayOnlyNew;
        let submission =
            Submission { skips_duplicates, ..self.build_submission(rules, submitted_by, message_id)? };
        let mut on_progress = |bytes| self.report_progress(FileProgressEvent::BytesRead(bytes));
        let inspection =
            self.store.validate_and_store(&self.ledger, path, rules, &submission, &mut on_progress)?;
        let known = self.find_registry_entry(&inspection.registry_record)?;
        let is_new = known.is_none();
        if let (true, Err(error)) = (is_new, check_first_business_date(&inspection, submission.local_time.0))
        {
            self.store.remove(&inspection.registry_record)?;
            return Err(error);
        }
        let skipped_duplicates = match duplicate_policy {
            DuplicatePolicy::Hold if is_new => {
                self.reject_file_with_duplicates(&inspection)?;
                DuplicateReport::default()
            }
            // Duplicates are skipped for any unfinished file, not only a new one: if the file is resumed from
            // another directory, its skipped items are not recorded there yet.
            DuplicatePolicy::PayOnlyNew if known.is_none_or(|known| !known.state.has_ended()) => {
                self.skip_duplicates(&inspection, is_new)?
            }
            DuplicatePolicy::PayOnlyNew => {
                let count = self
                    .store
                    .open_stored(&inspection.registry_record)?
                    .count_duplicates(inspection.registry_record.items)?;
                DuplicateReport { count, ..DuplicateReport::default() }
            }
            DuplicatePolicy::Hold | DuplicatePolicy::PayAgain => DuplicateReport::default(),
        };
        match self.send_command(&BatchOperation::Enter(Box::new(inspection.registry_record.clone()))) {
            Ok(registry_entry) => {
                let rescheduled_items = inspection.rescheduled_items(rules, &submission);
                Ok(SubmittedFile {
                    registry_entry,
                    inspection,
                    rescheduled_items,
                    is_new,
                    skipped_duplicates,
                })
            }
            Err(PaymentFilesError::Rejected(BatchStatus::ExistsWithDifferentContent)) => {
                let known = self
                    .find_registry_entry(&inspection.registry_record)?
                    .ok_or(PaymentFilesError::FileNotFound)?;
                Err(FileStoreError::Rejected(content_mismatch_error(&inspection, &known)).into())
            }
            Err(error) => Err(error),
        }
    }

    /// Rejects a file that repeats earlier payments, and deletes its stored copy.
    fn reject_file_with_duplicates(&self, inspection: &FileInspection) -> Result<(), PaymentFilesError> {
        let stored = self.store.open_stored(&inspection.registry_record)?;
        let found =
            repeats::find_duplicate_payments(&self.ledger, &self.store, inspection, &|| stored.open_items());
        if found.as_ref().is_ok_and(|found| found.count == 0) {
            return Ok(());
        }
        self.store.remove(&inspection.registry_record)?;
        Err(PaymentFilesError::DuplicatePayments(found?))
    }

    /// Rejects the items that earlier files already paid, so that only the rest are executed.
    fn skip_duplicates(
        &self,
        inspection: &FileInspection,
        is_new: bool,
    ) -> Result<DuplicateReport, PaymentFilesError> {
        let stored = self.store.open_stored(&inspection.registry_record)?;
        let found =
            repeats::find_duplicate_payments(&self.ledger, &self.store, inspection, &|| stored.open_items());
        let error = match &found {
            Ok(found) if found.count == 0 => return Ok(DuplicateReport::default()),
            Ok(found) if found.new_count == 0 => {
                let message = "the file has no new items: earlier files already paid all of them";
                Some(
                    FileError::with_reason(Reason::Duplicate, "", message)
                        .with_help("nothing was executed, and no action is needed"),
                )
            }
            Ok(_) if inspection.registry_record.acceptance != BatchAcceptanceMode::Items => {
                let message = "the file is all-or-nothing, and earlier files already paid some of its items";
                Some(
                    FileError::with_reason(Reason::Duplicate, "group header", message)
                        .with_help("send the new payments in a separate file"),
                )
            }
            Ok(_) | Err(_) => None,
        };
        if is_new && (error.is_some() || found.is_err()) {
            self.store.remove(&inspection.registry_record)?;
        }
        let found = found?;
        if let Some(error) = error {
            // Even if no item is new, an amount may differ from the one already paid, which must be reported.
            let has_changed_amounts = is_new && found.changed_amount_count > 0;
            return Err(if has_changed_amounts {
                PaymentFilesError::DuplicatePayments(found)
            } else {
                FileStoreError::Rejected(error).into()
            });
        }
        stored.reject_duplicates(&found.positions)?;
        Ok(found)
    }
}
