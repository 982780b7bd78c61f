//! Checks a payment file without submitting it, on its own or against a ledger.

use super::{FileProgressEvent, PaymentFiles, PaymentFilesError, current_local_day_and_minute};
use crate::first_day;
use fen_book::payment_files::{BatchEntry, BatchFile, BatchState};
use fen_book::{AccountId, EVENTS_MAX};
use fen_payments::booking_dates::RescheduledItems;
use fen_payments::file_store::{
    FileInspection, FileStoreError, Submission, format_registry_total, inspect_file,
    new_payments_content_hash,
};
use fen_payments::item::ItemSource;
use fen_payments::ledger::{PaymentLedger as _, known_accounts};
use fen_payments::legacy_accounts::AccountResolvingSource;
use fen_payments::preview::{PredictedRejections, preview_items};
use fen_payments::reason::{FileError, Reason};
use fen_payments::repeats::{self, DuplicateReport};
use fen_payments::rules::PaymentFileRules;
use fen_payments::uploads;
use fen_terms::Day;
use std::io::BufReader;
use std::path::Path;

/// A file's contents and the predicted result of submitting it.
#[derive(Debug)]
pub struct FileCheckResult {
    /// The findings from checking the file on its own, without the ledger.
    pub inspection: FileInspection,
    /// Items that are booked on a date other than the requested one.
    pub rescheduled_items: Vec<RescheduledItems>,
    /// Payments that earlier files already made.
    pub duplicates: DuplicateReport,
    /// Items that the ledger would reject.
    pub rejections: PredictedRejections,
    /// The file's state, if it has already been submitted.
    pub existing_state: Option<BatchState>,
    /// The business date.
    pub today: Day,
}

/// Checks a file on its own, without a ledger. `on_progress` is called with the number of additional bytes
/// read.
///
/// # Errors
/// Returns an error if the whole file would be rejected.
pub fn check_offline(
    path: &Path,
    rules: &PaymentFileRules,
    default_message_id: Option<&str>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileCheckResult, PaymentFilesError> {
    let local_time = current_local_day_and_minute(rules);
    let submission = Submission {
        submitted_by: "",
        default_message_id,
        today: local_time.0,
        local_time,
        linked_transfers_max: EVENTS_MAX,
        skips_duplicates: false,
    };
    let inspection = inspect_file(path, rules, &submission, on_progress)?;
    Ok(FileCheckResult::from_inspection(inspection, rules, &submission))
}

impl FileCheckResult {
    fn from_inspection(
        inspection: FileInspection,
        rules: &PaymentFileRules,
        submission: &Submission<'_>,
    ) -> Self {
        Self {
            rescheduled_items: inspection.rescheduled_items(rules, submission),
            duplicates: DuplicateReport::default(),
            rejections: PredictedRejections::default(),
            existing_state: None,
            today: submission.today,
            inspection,
        }
    }

    /// Returns whether the file should be reviewed before it is submitted.
    pub fn needs_review(&self) -> bool {
        let checked = &self.inspection.validation_summary;
        let has_own_errors = checked.invalid_item_count > 0 || !checked.duplicate_hashes.is_empty();
        let has_rejected_dates = self.rescheduled_items.iter().any(|moved| moved.booked_on.is_none());
        has_own_errors || has_rejected_dates || self.duplicates.count > 0 || self.rejections.count > 0
    }
}

impl PaymentFiles<'_> {
    pub(super) fn build_submission<'s>(
        &self,
        rules: &PaymentFileRules,
        submitted_by: &'s str,
        default_message_id: Option<&'s str>,
    ) -> Result<Submission<'s>, PaymentFilesError> {
        let today = self.business_date()?.unwrap_or(current_local_day_and_minute(rules).0);
        let linked_transfers_max = self.ledger.batch_limits().linked_transfers_max;
        Ok(Submission {
            submitted_by,
            default_message_id,
            today,
            local_time: current_local_day_and_minute(rules),
            linked_transfers_max,
            skips_duplicates: false,
        })
    }

    /// Performs a dry run of submitting a file.
    ///
    /// # Errors
    /// Returns an error if the whole file would be rejected or a ledger request fails.
    pub fn dry_run(
        &self,
        path: &Path,
        rules: &PaymentFileRules,
        message_id: Option<&str>,
    ) -> Result<FileCheckResult, PaymentFilesError> {
        let submission = self.build_submission(rules, "", message_id)?;
        let mut inspection = inspect_file(path, rules, &submission, &mut |bytes| {
            self.report_progress(FileProgressEvent::BytesRead(bytes));
        })?;
        if self.business_date()?.is_none() {
            inspection = inspection.for_new_ledger(rules);
            check_first_business_date(&inspection, submission.local_time.0)?;
        }
        let mut check = FileCheckResult::from_inspection(inspection, rules, &submission);
        if let Some(known) = self.find_registry_entry(&check.inspection.registry_record)? {
            if !known.file.is_same_as(&check.inspection.registry_record) {
                return Err(
                    FileStoreError::Rejected(content_mismatch_error(&check.inspection, &known)).into()
                );
            }
            check.existing_state = Some(known.state);
            return Ok(check);
        }
        let known = |ids: &[AccountId]| known_accounts(&self.ledger, ids);
        let reopen = || -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
            let file = uploads::open(path).map_err(|error| FileStoreError::Io(path.to_owned(), error))?;
            let source = fen_payments::open::open(BufReader::with_capacity(1 << 20, file), rules)?;
            Ok(Box::new(AccountResolvingSource::new(source, &known)))
        };
        check.duplicates =
            repeats::find_duplicate_payments(&self.ledger, &self.store, &check.inspection, &reopen)?;
        let first_on = check.inspection.registry_record.first_on.day().unwrap_or(Day::MIN);
        check.rejections = preview_items(&self.ledger, rules, reopen()?.as_mut(), first_on)?;
        Ok(check)
    }
}

/// Rejects a loan file that would give a new ledger a first business date that looks mistyped.
pub(super) fn check_first_business_date(
    inspection: &FileInspection,
    today: Day,
) -> Result<(), PaymentFilesError> {
    let Some(message) = inspection
        .initial_business_date
        .and_then(|first| first_day::implausible_first_date_reason(first, today))
    else {
        return Ok(());
    };
    let error = FileError::with_reason(Reason::DateInvalid, "", message)
        .with_help("check the years in the loans' dates");
    Err(FileStoreError::Rejected(error).into())
}

/// Builds the error for a file whose message id is already in use.
pub(super) fn content_mismatch_error(inspection: &FileInspection, known: &BatchEntry) -> FileError {
    if known.file.content == inspection.registry_record.content {
        let describe = |file: &BatchFile| {
            format!("{} items totalling {}", file.items, format_registry_total(file, file.sum))
        };
        let (registered, found) = (describe(&known.file), describe(&inspection.registry_record));
        let message = format!("the file was registered with {registered}, but now has {found}");
        return FileError::with_reason(Reason::ControlSumWrong, "", message)
            .with_help("none of it is paid: cancel it, and submit it under a different message id");
    }
    if known.file.content == new_payments_content_hash(inspection.registry_record.content) {
        let message = "only the new payments in this file were accepted";
        return FileError::with_reason(Reason::MessageDuplicate, "", message)
            .with_help("repeat with --only-new to resume them; to pay the others again, submit it under another --message-id");
    }
    let message = format!("message id '{}' was used for another file", inspection.registry_record.message_id);
    FileError::with_reason(Reason::MessageDuplicate, "", message)
        .with_help("use a new message id for each new file")
}
