//! The payment file workflow: check, submit, maker-checker approval, execute, report and erase.
//!
//! Processing resumes where it stopped, however often it is requested. The ledger records what has been
//! executed. The file's content is stored next to the ledger, and its remittance texts also on the nodes of a
//! cluster. **Limits.** One submission at a time per process, because the directory holds a single draft.

mod error;
mod parties;
mod payee_names;
mod remaining_work;
mod standing;

pub use error::PaymentFilesError;
pub use fen_payments::standing::{Recurrence, RegistrationSummary};
pub use parties::{FileParties, PartyTotal};
pub use payee_names::{NAMED_PAYEES_MAX, NamedPayees, named_payees};
pub use remaining_work::is_runnable;

use crate::first_day;
use fen_book::payment_files::{
    BatchAcceptanceMode, BatchEntry, BatchFile, BatchOperation, BatchProgress, BatchState, BatchStatus,
};
use fen_book::{AccountId, BusinessDate, EVENTS_MAX};
use fen_connection::RemittanceNodes;
use fen_payments::booking_dates::RescheduledItems;
use fen_payments::file_store::{
    FileInspection, FileStore, FileStoreError, Submission, erase_texts_on_all_nodes, format_registry_total,
    inspect_file, new_payments_content_hash,
};
use fen_payments::item::{ItemSource, PaymentItem};
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _, known_accounts};
use fen_payments::legacy_accounts::AccountResolvingSource;
use fen_payments::preview::{PredictedRejections, preview_items};
use fen_payments::reason::{FileError, Reason};
use fen_payments::repeats::{self, DuplicateReport};
use fen_payments::report::{lines, status_report};
use fen_payments::rules::{PaymentFileRules, RulesError};
use fen_payments::run::RunResult;
use fen_payments::texts::{RemittanceInfo, RemittanceStore};
use fen_payments::uploads;
use fen_terms::Day;
use remaining_work::needs_outcome_fetch;
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// A ledger connection and the directory that stores its payment files.
pub struct PaymentFiles<'b> {
    ledger: ConnectedLedger<&'b (dyn fen_connection::Connection + 'b)>,
    store: FileStore,
    /// The cluster nodes that store remittance texts.
    remittance_nodes: Option<Arc<dyn RemittanceNodes>>,
    on_progress: Option<&'b dyn Fn(FileProgressEvent<'_>)>,
}

/// A payment file or standing instructions that are due on the business date.
#[derive(Debug)]
pub enum DuePaymentWork<'e> {
    /// A file with items to execute.
    File(&'e BatchEntry),
    /// Standing instructions that the caller is not authorised to run.
    UnauthorisedInstructions(PaymentFilesError),
}

/// A progress event during file processing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileProgressEvent<'s> {
    /// The number of bytes read from the file since the previous event.
    BytesRead(u64),
    /// The file that is being executed, and its progress so far.
    Progress(&'s BatchFile, &'s BatchProgress),
    /// The remittance texts are missing on some nodes. Lists those nodes and the reasons.
    NotReplicated(&'s str),
}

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
    pub rules: &'s LoadedPaymentFileRules,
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

/// The result of erasing remittance texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EraseRemittanceTextsResult {
    /// Whether there were any remittance texts to erase.
    pub had_texts: bool,
    /// The nodes that still have the texts, each with the reason.
    pub unerased_nodes: Vec<String>,
}

/// The rules for accepting a file, and their source text, which is stored with the file.
#[derive(Clone, Debug, Default)]
pub struct LoadedPaymentFileRules {
    rules: PaymentFileRules,
    source_text: String,
}

impl LoadedPaymentFileRules {
    /// Parses the rules for accepting payment files, and keeps their source text.
    ///
    /// # Errors
    /// Returns an error with its location in the text if the rules are invalid.
    pub fn parse_rules(bytes: &[u8]) -> Result<Self, RulesError> {
        let source_text = PaymentFileRules::decode(bytes)?;
        Ok(Self { rules: PaymentFileRules::parse(&source_text)?, source_text })
    }

    /// Returns the parsed rules.
    pub fn rules(&self) -> &PaymentFileRules {
        &self.rules
    }

    /// Returns the wall-clock date and minute of the day in the bank's time zone.
    fn local_day_and_minute(&self) -> (Day, u16) {
        current_local_day_and_minute(&self.rules)
    }
}

/// Returns the current date and minute in the time zone of `rules`.
pub fn current_local_day_and_minute(rules: &PaymentFileRules) -> (Day, u16) {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    rules.local_time(i64::try_from(seconds).unwrap_or(0))
}

/// The format of the report on the outcomes of a payment file's items.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportFormat {
    /// One line per item.
    Csv,
    /// One JSON object per item.
    Ndjson,
    /// An ISO 20022 status report.
    StatusReport,
}

/// Checks a file on its own, without a ledger. `on_progress` is called with the number of additional bytes
/// read.
///
/// # Errors
/// Returns an error if the whole file would be rejected.
pub fn check_offline(
    path: &Path,
    loaded_rules: &LoadedPaymentFileRules,
    default_message_id: Option<&str>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileCheckResult, PaymentFilesError> {
    let local_time = loaded_rules.local_day_and_minute();
    let submission = Submission {
        submitted_by: "",
        default_message_id,
        today: local_time.0,
        local_time,
        linked_transfers_max: EVENTS_MAX,
        skips_duplicates: false,
    };
    let inspection = inspect_file(path, &loaded_rules.rules, &submission, on_progress)?;
    Ok(FileCheckResult::from_inspection(inspection, loaded_rules, &submission))
}

impl FileCheckResult {
    fn from_inspection(
        inspection: FileInspection,
        loaded_rules: &LoadedPaymentFileRules,
        submission: &Submission<'_>,
    ) -> Self {
        Self {
            rescheduled_items: inspection.rescheduled_items(&loaded_rules.rules, submission),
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

impl<'b> PaymentFiles<'b> {
    /// Creates a handle for a ledger and the directory of its files.
    pub fn new(books: &'b (dyn fen_connection::Connection + 'b), dir: impl Into<PathBuf>) -> Self {
        Self {
            ledger: ConnectedLedger(books),
            store: FileStore::new(dir),
            remittance_nodes: books.remittance_nodes(),
            on_progress: None,
        }
    }

    /// Sets a callback for progress events.
    #[must_use]
    pub fn with_progress_callback(self, on_progress: &'b dyn Fn(FileProgressEvent<'_>)) -> Self {
        Self { on_progress: Some(on_progress), ..self }
    }

    fn report_progress(&self, event: FileProgressEvent<'_>) {
        if let Some(on_progress) = self.on_progress {
            on_progress(event);
        }
    }

    /// Returns the store of remittance texts, covering local files and those on the nodes.
    pub fn remittance_store(&self) -> RemittanceStore {
        self.store.payer_texts().with_nodes(self.remittance_nodes.clone())
    }

    /// Returns the business date, or `None` if there is none yet.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn business_date(&self) -> Result<Option<Day>, PaymentFilesError> {
        Ok(self.ledger.business_date()?.and_then(|date| Day::from_number(date.get())))
    }

    fn build_submission<'s>(
        &self,
        loaded_rules: &LoadedPaymentFileRules,
        submitted_by: &'s str,
        default_message_id: Option<&'s str>,
    ) -> Result<Submission<'s>, PaymentFilesError> {
        let today = self.business_date()?.unwrap_or(loaded_rules.local_day_and_minute().0);
        let linked_transfers_max = self.ledger.batch_limits().linked_transfers_max;
        Ok(Submission {
            submitted_by,
            default_message_id,
            today,
            local_time: loaded_rules.local_day_and_minute(),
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
        loaded_rules: &LoadedPaymentFileRules,
        message_id: Option<&str>,
    ) -> Result<FileCheckResult, PaymentFilesError> {
        let (rules, submission) = (&loaded_rules.rules, self.build_submission(loaded_rules, "", message_id)?);
        let mut inspection = inspect_file(path, rules, &submission, &mut |bytes| {
            self.report_progress(FileProgressEvent::BytesRead(bytes));
        })?;
        if self.business_date()?.is_none() {
            inspection = inspection.for_new_ledger(rules);
            check_first_business_date(&inspection, submission.local_time.0)?;
        }
        let mut check = FileCheckResult::from_inspection(inspection, loaded_rules, &submission);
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
        let first_on = Day::from_number(check.inspection.registry_record.first_on.get()).unwrap_or(Day::MIN);
        check.rejections = preview_items(&self.ledger, rules, reopen()?.as_mut(), first_on)?;
        Ok(check)
    }

    /// Accepts a file and records it in the registry, without executing anything yet. A known file resumes
    /// where it stopped.
    ///
    /// # Errors
    /// Returns an error if the file is rejected, or held because it repeats payments of an earlier file.
    pub fn submit(&self, file: &FileSubmission<'_>) -> Result<SubmittedFile, PaymentFilesError> {
        let FileSubmission {
            path,
            rules: loaded_rules,
            submitted_by,
            message_id,
            duplicates: duplicate_policy,
        } = *file;
        let skips_duplicates = duplicate_policy == DuplicatePolicy::PayOnlyNew;
        let submission =
            Submission { skips_duplicates, ..self.build_submission(loaded_rules, submitted_by, message_id)? };
        let rules = (&loaded_rules.rules, loaded_rules.source_text.as_str());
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
                let rescheduled_items = inspection.rescheduled_items(&loaded_rules.rules, &submission);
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
        if let Some(error) = error {
            return Err(FileStoreError::Rejected(error).into());
        }
        let found = found?;
        stored.reject_duplicates(&found.positions)?;
        Ok(found)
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

    /// Executes the items that are due, or returns `None` if none are. Replicates the remittance texts to all
    /// nodes.
    ///
    /// # Errors
    /// After an error, completed work is kept and a retry resumes.
    pub fn execute_due_items(&self, entry: &BatchEntry) -> Result<Option<RunResult>, PaymentFilesError> {
        let mut finished = None;
        if is_runnable(entry) || needs_outcome_fetch(&self.store, entry)? {
            let stored = self.store.open_entry(entry)?;
            let (day, _) = current_local_day_and_minute(&stored.rules);
            let mut on_progress = |progress: &BatchProgress| {
                self.report_progress(FileProgressEvent::Progress(&entry.file, progress));
            };
            finished = Some(stored.execute(&self.ledger, entry, day, &mut on_progress)?);
        }
        if self.is_stored_locally(entry) {
            self.report_replication_failures(self.replicate_texts(entry));
        }
        Ok(finished)
    }

    /// Replicates a local file's remittance texts to all cluster nodes that lack them, and returns the nodes
    /// that failed. Payments do not depend on this.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or no node is reachable.
    pub fn replicate_texts(&self, entry: &BatchEntry) -> Result<Vec<String>, PaymentFilesError> {
        let Some(nodes) = &self.remittance_nodes else { return Ok(Vec::new()) };
        Ok(self.store.open_entry(entry)?.replicate_remittance_texts(&**nodes)?)
    }

    fn report_replication_failures(&self, result: Result<Vec<String>, impl ToString>) {
        let missing = result.map_or_else(|error| error.to_string(), |missing| missing.join("; "));
        if !missing.is_empty() {
            self.report_progress(FileProgressEvent::NotReplicated(&missing));
        }
    }

    /// Returns a report of the outcomes of a file's items.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or the report cannot be written.
    pub fn render_report(
        &self,
        entry: &BatchEntry,
        format: ReportFormat,
    ) -> Result<Vec<u8>, PaymentFilesError> {
        let mut out = Vec::new();
        self.write_report(entry, format, &mut out)?;
        Ok(out)
    }

    /// Writes the report of the outcomes of a file's items to `out`, item by item.
    ///
    /// # Errors
    /// Same as [`Self::render_report`].
    pub fn write_report(
        &self,
        entry: &BatchEntry,
        format: ReportFormat,
        mut out: &mut dyn Write,
    ) -> Result<(), PaymentFilesError> {
        let (stored, is_cancelled) = (self.store.open_entry(entry)?, entry.state == BatchState::Cancelled);
        if needs_outcome_fetch(&self.store, entry)? {
            self.execute_due_items(entry)?;
        } else {
            stored.confirm_outcomes(&self.ledger, entry, current_local_day_and_minute(&stored.rules).0)?;
        }
        Ok(match format {
            ReportFormat::Csv => {
                lines::write_item_outcomes(&mut out, &stored, is_cancelled, lines::OutcomeReportFormat::Csv)
            }
            ReportFormat::Ndjson => lines::write_item_outcomes(
                &mut out,
                &stored,
                is_cancelled,
                lines::OutcomeReportFormat::Ndjson,
            ),
            ReportFormat::StatusReport => status_report::write(out, entry, &stored, &utc_now()),
        }?)
    }

    /// Erases the remittance texts of a finished file, locally and on all nodes: those of one payment, by
    /// end-to-end id, or all of them.
    ///
    /// # Errors
    /// Returns an error if the file is stored neither locally nor on the nodes, or the disk fails.
    pub fn erase_remittance_texts(
        &self,
        entry: &BatchEntry,
        payment: Option<&str>,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let item = payment.map(|id| PaymentItem { end_to_end_id: id.to_owned(), ..PaymentItem::default() });
        let erased_locally = match self.store.open_entry(entry) {
            Ok(stored) => stored.erase_remittance_texts(item.as_ref())?,
            Err(error) if self.remittance_nodes.is_none() => return Err(error.into()),
            Err(_not_local) => false,
        };
        let Some(nodes) = &self.remittance_nodes else {
            return Ok(EraseRemittanceTextsResult { had_texts: erased_locally, unerased_nodes: Vec::new() });
        };
        let (unerased_nodes, erased_on_nodes) = erase_texts_on_all_nodes(nodes, entry, item.as_ref())?;
        Ok(EraseRemittanceTextsResult { had_texts: erased_locally || erased_on_nodes, unerased_nodes })
    }

    /// Returns the files that may have work to execute, in submission order.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn runnable_files(&self) -> Result<Vec<BatchEntry>, PaymentFilesError> {
        let mut entries = self.files_by_message_id(None)?;
        entries.retain(is_runnable);
        Ok(entries)
    }

    /// Registers the standing instruction files up to the business date, then calls `each` for every file
    /// with items due on that date, in submission order. Returns the next date on which anything is due. If
    /// the user who closes the day may not register those files, `each` receives the error instead. The day
    /// is still closed, and the instructions execute once an authorised user runs them.
    ///
    /// # Errors
    /// After an error, a retry resumes.
    pub fn for_each_due_file(
        &self,
        loaded_rules: &LoadedPaymentFileRules,
        mut each: impl FnMut(DuePaymentWork<'_>),
    ) -> Result<Option<BusinessDate>, PaymentFilesError> {
        let next_standing = match self.register_instruction_files(loaded_rules) {
            Err(error) if error.is_permission_denied() => {
                each(DuePaymentWork::UnauthorisedInstructions(error));
                None
            }
            entered => entered?.map(|day| BusinessDate::new(day.number())),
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

/// Rejects a loan file that would give a new ledger a first business date that looks mistyped.
fn check_first_business_date(inspection: &FileInspection, today: Day) -> Result<(), PaymentFilesError> {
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
fn content_mismatch_error(inspection: &FileInspection, known: &BatchEntry) -> FileError {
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

/// Returns the current UTC time in ISO 20022 format.
pub fn utc_now() -> String {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let day = i32::try_from(seconds / 86_400).ok().and_then(Day::from_number).unwrap_or(Day::MIN);
    let seconds_of_day = seconds % 86_400;
    format!("{day}T{:02}:{:02}:{:02}Z", seconds_of_day / 3_600, seconds_of_day / 60 % 60, seconds_of_day % 60)
}

/// Maximum length of a displayed payment narrative.
const NARRATIVE_CHARACTERS_MAX: usize = 60;

/// Replaces line breaks and other control characters with a space, so that adjacent words stay separate.
pub fn to_single_line(text: &str) -> String {
    text.split(|ch: char| ch.is_control() || ch == ' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the counterparty and purpose as the payer wrote them, from the point of view of the credited or
/// the debited account.
pub fn payment_narrative(written: Option<RemittanceInfo>, is_credit: bool) -> Option<String> {
    let texts = written?.payer_texts;
    let counterparty = if is_credit { texts.debtor.name } else { texts.creditor.name };
    let parts = [counterparty, texts.remittance.join(" "), texts.reference].into_iter();
    let all = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ");
    let all = to_single_line(&all);
    let truncated: String = all.chars().take(NARRATIVE_CHARACTERS_MAX).collect();
    Some(if truncated.len() < all.len() { truncated + "..." } else { truncated })
        .filter(|reason| !reason.is_empty())
}
