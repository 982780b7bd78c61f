//! Payment files as people handle them: looked at, submitted, released by a second person, carried out, answered, erased.
//!
//! A file goes on where it was, however often it is asked for. What of it is done lies in the books; what it says, beside
//! them, and what payers wrote also on the nodes of a cluster. **Limits.** One submission at a time in a process: the folder has
//! room for one draft.

mod error;
mod remaining_work;
mod standing;

pub use error::FilesError;
pub use fen_payments::standing::{RegistrationSummary, Recurrence};
pub use remaining_work::is_runnable;

use crate::first_day;
use fen_book::batches::{
    Acceptance, BatchEntry, BatchFile, BatchOrder, BatchProgress, BatchState, BatchStatus,
};
use fen_book::{AccountId, BusinessDate, EVENTS_MAX};
use fen_connection::TextNodes;
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _, known_accounts};
use fen_payments::booking_dates::MovedItems;
use fen_payments::file_store::{
    FileStoreError, FileStore, FileInspection, Submission, content_of_new, erase_everywhere, inspect as look_at, format_sum,
};
use fen_payments::legacy_accounts::ResolvingSource;
use fen_payments::item::{Item, ItemSource};
use fen_payments::preview::{Rejections, preview};
use fen_payments::reason::{FileError, Reason};
use fen_payments::repeats::{self, Duplicates};
use fen_payments::report::{lines, status_report};
use fen_payments::rules::Rules;
use fen_payments::run::RunResult;
use fen_payments::texts::{RemittanceStore, RemittanceInfo};
use fen_payments::uploads;
use fen_terms::Day;
use remaining_work::needs_outcome_fetch;
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// Books, and the folder in which their files lie.
pub struct PaymentFiles<'b> {
    books: ConnectedLedger<&'b (dyn fen_connection::Connection + 'b)>,
    store: FileStore,
    /// The nodes of a cluster, which keep what payers wrote.
    nodes: Option<Arc<dyn TextNodes>>,
    on_progress: Option<&'b dyn Fn(FileEvent<'_>)>,
}

/// Something that is due on the bank's day.
#[derive(Debug)]
pub enum Due<'e> {
    /// A file of which something is to be done.
    File(&'e BatchEntry),
    /// Standing instructions, which who asks may not have done.
    Standing(FilesError),
}

/// What happens while something is done with a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileEvent<'s> {
    /// So many further bytes of it were read.
    Read(u64),
    /// It is carried out, and so far.
    Progress(&'s BatchFile, &'s BatchProgress),
    /// What payers wrote is not on every node: on which not, and why.
    NotReplicated(&'s str),
}

/// What a file holds, and what would become of it.
#[derive(Debug)]
pub struct Check {
    /// What was found in the file alone.
    pub inspection: FileInspection,
    /// Items that are booked on another day than they state.
    pub rescheduled: Vec<MovedItems>,
    /// Payments that earlier files made.
    pub repeats: Duplicates,
    /// What the books would refuse.
    pub rejections: Rejections,
    /// Where the file stands, if it was submitted already.
    pub existing_state: Option<BatchState>,
    /// The bank's day.
    pub today: Day,
}

/// What is done with payments that an earlier file has made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DuplicatePolicy {
    /// The file is held, and they are named.
    Hold,
    /// They are made once more.
    PayAgain,
    /// They are left out, and the others are made.
    PayOnlyNew,
}

/// A file that was submitted.
#[derive(Debug)]
pub struct SubmittedFile {
    /// As the registry has it.
    pub entry: BatchEntry,
    /// What was found in it.
    pub inspection: FileInspection,
    /// Items that are booked on another day than they state.
    pub rescheduled: Vec<MovedItems>,
    /// Whether the registry had not known it.
    pub is_new: bool,
    /// What was left out, as earlier files have paid it.
    pub skipped: Duplicates,
}

/// What came of erasing texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EraseResult {
    /// Whether there was something.
    pub existed: bool,
    /// The nodes that still have it, with the reason.
    pub missing: Vec<String>,
}

/// The rules under which a file is taken, and their text, which is kept with it.
#[derive(Clone, Debug, Default)]
pub struct LoadedRules {
    rules: Rules,
    text: String,
}

impl LoadedRules {
    /// Reads rules.
    ///
    /// # Errors
    /// In words, with the place.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let text = Rules::decode(bytes)?;
        Ok(Self { rules: Rules::parse(&text)?, text })
    }

    /// The rules themselves.
    pub fn rules(&self) -> &Rules {
        &self.rules
    }

    /// The day and the minute in the bank's zone.
    fn now(&self) -> (Day, u16) {
        now(&self.rules)
    }
}

/// The day and the minute in the zone of these rules.
pub fn now(rules: &Rules) -> (Day, u16) {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    rules.local_time(i64::try_from(seconds).unwrap_or(0))
}

/// The form of an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportFormat {
    /// A line for each item.
    Csv,
    /// A JSON object for each item.
    Ndjson,
    /// ISO 20022's status report.
    StatusReport,
}

/// Looks at a file by itself, without any books; `watch` is told of further bytes that were read.
///
/// # Errors
/// Where it would be refused as a whole.
pub fn check_offline(
    path: &Path,
    loaded_rules: &LoadedRules,
    message_id: Option<&str>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<Check, FilesError> {
    let now = loaded_rules.now();
    let submission =
        Submission { by: "", message_id, today: now.0, now, chain_max: EVENTS_MAX, only_new: false };
    let inspection = look_at(path, &loaded_rules.rules, &submission, on_progress)?;
    Ok(Check::of(inspection, loaded_rules, &submission))
}

impl Check {
    fn of(inspection: FileInspection, loaded_rules: &LoadedRules, submission: &Submission<'_>) -> Self {
        Self {
            rescheduled: inspection.moved_items(&loaded_rules.rules, submission),
            repeats: Duplicates::default(),
            rejections: Rejections::default(),
            existing_state: None,
            today: submission.today,
            inspection,
        }
    }

    /// Whether somebody should look before the file is submitted.
    pub fn needs_review(&self) -> bool {
        let checked = &self.inspection.checked;
        let has_own_errors = checked.errors > 0 || !checked.duplicates.is_empty();
        has_own_errors || self.repeats.count > 0 || self.rejections.count > 0
    }
}

impl<'b> PaymentFiles<'b> {
    /// These books, with the files of a folder.
    pub fn new(books: &'b (dyn fen_connection::Connection + 'b), dir: impl Into<PathBuf>) -> Self {
        Self {
            books: ConnectedLedger(books),
            store: FileStore::new(dir),
            nodes: books.text_nodes(),
            on_progress: None,
        }
    }

    /// The same, which tells what happens.
    #[must_use]
    pub fn with_progress(self, on_progress: &'b dyn Fn(FileEvent<'_>)) -> Self {
        Self { on_progress: Some(on_progress), ..self }
    }

    fn notify(&self, event: FileEvent<'_>) {
        if let Some(on_progress) = self.on_progress {
            on_progress(event);
        }
    }

    /// What payers wrote, in the files that lie here or on the nodes.
    pub fn remittance_store(&self) -> RemittanceStore {
        self.store.payer_texts().with_nodes(self.nodes.clone())
    }

    /// The bank's day; none before its first one.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn business_date(&self) -> Result<Option<Day>, FilesError> {
        Ok(self.books.business_date()?.and_then(|date| Day::from_number(date.get())))
    }

    fn submission<'s>(
        &self,
        loaded_rules: &LoadedRules,
        submitted_by: &'s str,
        message_id: Option<&'s str>,
    ) -> Result<Submission<'s>, FilesError> {
        let today = self.business_date()?.unwrap_or(loaded_rules.now().0);
        let chain_max = self.books.batch_limits().chain;
        Ok(Submission { by: submitted_by, message_id, today, now: loaded_rules.now(), chain_max, only_new: false })
    }

    /// Looks at a file as if it were submitted, and does nothing.
    ///
    /// # Errors
    /// Where it would be refused as a whole, or the books cannot be asked.
    pub fn check(&self, path: &Path, loaded_rules: &LoadedRules, message_id: Option<&str>) -> Result<Check, FilesError> {
        let (rules, submission) = (&loaded_rules.rules, self.submission(loaded_rules, "", message_id)?);
        let mut inspection = look_at(path, rules, &submission, &mut |bytes| self.notify(FileEvent::Read(bytes)))?;
        if self.business_date()?.is_none() {
            inspection = inspection.for_new_ledger(rules);
            check_first_date(&inspection, submission.now.0)?;
        }
        let mut check = Check::of(inspection, loaded_rules, &submission);
        if let Some(known) = self.registered(&check.inspection.file)? {
            if !known.file.is_same_as(&check.inspection.file) {
                return Err(FileStoreError::Rejected(content_mismatch(&check.inspection, &known)).into());
            }
            check.existing_state = Some(known.state);
            return Ok(check);
        }
        let known = |ids: &[AccountId]| known_accounts(&self.books, ids);
        let reopen = || -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
            let file = uploads::open(path).map_err(|error| FileStoreError::Io(path.to_owned(), error))?;
            let source = fen_payments::open::open(BufReader::with_capacity(1 << 20, file), rules)?;
            Ok(Box::new(ResolvingSource::new(source, &known)))
        };
        check.repeats = repeats::find(&self.books, &self.store, &check.inspection, &reopen)?;
        let first_on = Day::from_number(check.inspection.file.first_on.get()).unwrap_or(Day::MIN);
        check.rejections = preview(&self.books, rules, reopen()?.as_mut(), first_on)?;
        Ok(check)
    }

    /// Takes a file, and enters it in the registry; one that is known goes on where it was. Nothing of it is carried out yet.
    ///
    /// # Errors
    /// Where it is refused. It is held where it pays again what an earlier file paid, unless that `is_confirmed`.
    pub fn submit(
        &self,
        path: &Path,
        loaded_rules: &LoadedRules,
        (submitted_by, message_id): (&str, Option<&str>),
        is_confirmed: bool,
    ) -> Result<BatchEntry, FilesError> {
        let duplicate_policy = if is_confirmed { DuplicatePolicy::PayAgain } else { DuplicatePolicy::Hold };
        Ok(self.register(path, loaded_rules, (submitted_by, message_id), duplicate_policy)?.entry)
    }

    /// As [`Self::submit`], with what was found in the file.
    ///
    /// # Errors
    /// As there.
    pub fn register(
        &self,
        path: &Path,
        loaded_rules: &LoadedRules,
        (submitted_by, message_id): (&str, Option<&str>),
        duplicate_policy: DuplicatePolicy,
    ) -> Result<SubmittedFile, FilesError> {
        let only_new = duplicate_policy == DuplicatePolicy::PayOnlyNew;
        let submission = Submission { only_new, ..self.submission(loaded_rules, submitted_by, message_id)? };
        let rules = (&loaded_rules.rules, loaded_rules.text.as_str());
        let mut on_progress = |bytes| self.notify(FileEvent::Read(bytes));
        let inspection = self.store.store(&self.books, path, rules, &submission, &mut on_progress)?;
        let known = self.registered(&inspection.file)?;
        let is_new = known.is_none();
        if let (true, Err(error)) = (is_new, check_first_date(&inspection, submission.now.0)) {
            self.store.remove(&inspection.file)?;
            return Err(error);
        }
        let skipped = match duplicate_policy {
            DuplicatePolicy::Hold if is_new => {
                self.hold_if_duplicates(&inspection)?;
                Duplicates::default()
            }
            // Also of a file that goes on from another folder, where nothing says yet what was left out.
            DuplicatePolicy::PayOnlyNew if known.is_none_or(|known| !known.state.has_ended()) => {
                self.skip_duplicates(&inspection, is_new)?
            }
            DuplicatePolicy::PayOnlyNew => {
                let count = self.store.open_stored(&inspection.file)?.count_duplicates(inspection.file.items)?;
                Duplicates { count, ..Duplicates::default() }
            }
            DuplicatePolicy::Hold | DuplicatePolicy::PayAgain => Duplicates::default(),
        };
        match self.send_command(&BatchOrder::Enter(Box::new(inspection.file.clone()))) {
            Ok(entry) => {
                let rescheduled = inspection.moved_items(&loaded_rules.rules, &submission);
                Ok(SubmittedFile { entry, inspection, rescheduled, is_new, skipped })
            }
            Err(FilesError::Rejected(BatchStatus::ExistsWithDifferentContent)) => {
                let known = self.registered(&inspection.file)?.ok_or(FilesError::Unknown)?;
                Err(FileStoreError::Rejected(content_mismatch(&inspection, &known)).into())
            }
            Err(error) => Err(error),
        }
    }

    /// Refuses a file that pays again what was paid, and lets go of its copy.
    fn hold_if_duplicates(&self, inspection: &FileInspection) -> Result<(), FilesError> {
        let stored = self.store.open_stored(&inspection.file)?;
        let found = repeats::find(&self.books, &self.store, inspection, &|| stored.source());
        if found.as_ref().is_ok_and(|found| found.count == 0) {
            return Ok(());
        }
        self.store.remove(&inspection.file)?;
        Err(FilesError::Repeats(found?))
    }

    /// Refuses the items of a file that earlier ones have paid, so that only the others are carried out.
    fn skip_duplicates(&self, inspection: &FileInspection, is_new: bool) -> Result<Duplicates, FilesError> {
        let stored = self.store.open_stored(&inspection.file)?;
        let found = repeats::find(&self.books, &self.store, inspection, &|| stored.source());
        let error = match &found {
            Ok(found) if found.count == 0 => return Ok(Duplicates::default()),
            Ok(found) if found.new_count == 0 => {
                let message = "nothing of it is new: earlier files have paid all of its items";
                Some(
                    FileError::of(Reason::Duplicate, "", message)
                        .help("nothing of it was done, and nothing is to do"),
                )
            }
            Ok(_) if inspection.file.acceptance != Acceptance::Items => {
                let message =
                    "the file asks for all or none of its items, and earlier files have paid some of them";
                Some(
                    FileError::of(Reason::Duplicate, "group header", message)
                        .help("send the new payments in a file of their own"),
                )
            }
            Ok(_) | Err(_) => None,
        };
        if is_new && (error.is_some() || found.is_err()) {
            self.store.remove(&inspection.file)?;
        }
        if let Some(error) = error {
            return Err(FileStoreError::Rejected(error).into());
        }
        let found = found?;
        stored.reject_duplicates(&found.positions)?;
        Ok(found)
    }

    fn registered(&self, file: &BatchFile) -> Result<Option<BatchEntry>, FilesError> {
        let entries = self.by_message_id(Some(&file.message_id))?;
        Ok(entries.into_iter().find(|entry| entry.file.key == file.key))
    }

    /// All files, the latest first.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn all(&self) -> Result<Vec<BatchEntry>, FilesError> {
        let mut entries = self.by_message_id(None)?;
        entries.reverse();
        Ok(entries)
    }

    /// The files with this message id, or all, in the order in which they came.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn by_message_id(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, FilesError> {
        let mut entries = self.books.batches(message_id)?;
        entries.sort_by_key(|entry| entry.submitted_at);
        Ok(entries)
    }

    /// A file by its key.
    ///
    /// # Errors
    /// Where there is none.
    pub fn find(&self, key: u128) -> Result<BatchEntry, FilesError> {
        self.by_message_id(None)?.into_iter().find(|entry| entry.file.key == key).ok_or(FilesError::Unknown)
    }

    /// A file as the registry has it by now.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn reload(&self, entry: &BatchEntry) -> Result<BatchEntry, FilesError> {
        self.registered(&entry.file)?.ok_or(FilesError::Unknown)
    }

    /// Has the registry decide something about a file.
    ///
    /// # Errors
    /// Where it refuses.
    pub fn send_command(&self, command: &BatchOrder) -> Result<BatchEntry, FilesError> {
        let reply = self.books.registry(command)?;
        match (reply.outcome.status, reply.entry) {
            (BatchStatus::Created | BatchStatus::Exists, Some(entry)) => Ok(*entry),
            (status, _) => Err(FilesError::Rejected(status)),
        }
    }

    /// Whether a file lies here, to be gone on with and answered about.
    pub fn is_stored_locally(&self, entry: &BatchEntry) -> bool {
        self.store.find(entry).is_ok()
    }

    /// Carries out what of a file is due; `None` where nothing is. What payers wrote goes to all nodes.
    ///
    /// # Errors
    /// What was done is kept, and the same call goes on.
    pub fn resume(&self, entry: &BatchEntry) -> Result<Option<RunResult>, FilesError> {
        let mut finished = None;
        if is_runnable(entry) || needs_outcome_fetch(&self.store, entry)? {
            let stored = self.store.find(entry)?;
            let (day, _) = now(&stored.rules);
            let mut on_progress = |progress: &BatchProgress| self.notify(FileEvent::Progress(&entry.file, progress));
            finished = Some(stored.execute(&self.books, entry, day, &mut on_progress)?);
        }
        if self.is_stored_locally(entry) {
            self.report_missing_nodes(self.replicate_texts(entry));
        }
        Ok(finished)
    }

    /// Gives what payers wrote in a file that lies here to all nodes of a cluster, unless they have it; names those that don't take
    /// it. Payments do not depend on it.
    ///
    /// # Errors
    /// Where the file does not lie here, or no node can be asked.
    pub fn replicate_texts(&self, entry: &BatchEntry) -> Result<Vec<String>, FilesError> {
        let Some(nodes) = &self.nodes else { return Ok(Vec::new()) };
        Ok(self.store.find(entry)?.replicate(&**nodes)?)
    }

    fn report_missing_nodes(&self, result: Result<Vec<String>, impl ToString>) {
        let missing = result.map_or_else(|error| error.to_string(), |missing| missing.join("; "));
        if !missing.is_empty() {
            self.notify(FileEvent::NotReplicated(&missing));
        }
    }

    /// What became of a file's items.
    ///
    /// # Errors
    /// Where it does not lie here, or cannot be written.
    pub fn report(&self, entry: &BatchEntry, format: ReportFormat) -> Result<Vec<u8>, FilesError> {
        let mut out = Vec::new();
        self.write_report(entry, format, &mut out)?;
        Ok(out)
    }

    /// The same, written item by item.
    ///
    /// # Errors
    /// As [`Self::answer`].
    pub fn write_report(
        &self,
        entry: &BatchEntry,
        format: ReportFormat,
        mut out: &mut dyn Write,
    ) -> Result<(), FilesError> {
        if needs_outcome_fetch(&self.store, entry)? {
            self.resume(entry)?;
        }
        let (stored, is_cancelled) = (self.store.find(entry)?, entry.state == BatchState::Cancelled);
        Ok(match format {
            ReportFormat::Csv => lines::write(&mut out, &stored, is_cancelled, lines::LineFormat::Csv),
            ReportFormat::Ndjson => lines::write(&mut out, &stored, is_cancelled, lines::LineFormat::Ndjson),
            ReportFormat::StatusReport => status_report::write(out, entry, &stored, &utc_now()),
        }?)
    }

    /// Erases what payers wrote in a file that has ended, of one payment by its end-to-end id or of all, here and on all nodes.
    ///
    /// # Errors
    /// Where the file lies neither here nor on nodes, or the disk fails.
    pub fn erase(&self, entry: &BatchEntry, payment: Option<&str>) -> Result<EraseResult, FilesError> {
        let item = payment.map(|id| Item { end_to_end_id: id.to_owned(), ..Item::default() });
        let erased_locally = match self.store.find(entry) {
            Ok(stored) => stored.erase(item.as_ref())?,
            Err(error) if self.nodes.is_none() => return Err(error.into()),
            Err(_not_local) => false,
        };
        let Some(nodes) = &self.nodes else { return Ok(EraseResult { existed: erased_locally, missing: Vec::new() }) };
        let (missing, erased_on_nodes) = erase_everywhere(nodes, entry, item.as_ref())?;
        Ok(EraseResult { existed: erased_locally || erased_on_nodes, missing })
    }

    /// The files of which something may be done, in the order in which they came.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn runnable(&self) -> Result<Vec<BatchEntry>, FilesError> {
        let mut entries = self.by_message_id(None)?;
        entries.retain(is_runnable);
        Ok(entries)
    }

    /// Enters the files of standing instructions up to the bank's day, and gives `each` file of which something is due on it, in the
    /// order in which they came; tells the first day behind it on which something is due. Where who closes the day may not enter them,
    /// `each` hears of that instead: the day is closed all the same, and they are done once somebody runs them who may.
    ///
    /// # Errors
    /// The same call goes on.
    pub fn for_each_due(
        &self,
        loaded_rules: &LoadedRules,
        mut each: impl FnMut(Due<'_>),
    ) -> Result<Option<BusinessDate>, FilesError> {
        let next_standing = match self.register_standing(loaded_rules) {
            Err(error) if error.is_permission_denied() => {
                each(Due::Standing(error));
                None
            }
            entered => entered?.map(|day| BusinessDate::new(day.number())),
        };
        let business_date = self.books.business_date()?;
        let is_due = |entry: &BatchEntry| business_date.is_none_or(|today| entry.next_on <= today);
        self.runnable()?.iter().filter(|entry| is_due(entry)).for_each(|entry| each(Due::File(entry)));
        let is_later = |entry: &BatchEntry| business_date.is_some_and(|today| entry.next_on > today);
        let later = self.runnable()?.into_iter().filter(is_later).map(|entry| entry.next_on);
        Ok(later.chain(next_standing).min())
    }
}

/// Refuses a file of loans by which new books would begin on a day that somebody has mistyped.
fn check_first_date(inspection: &FileInspection, today: Day) -> Result<(), FilesError> {
    let Some(message) = inspection.starts_on.and_then(|first| first_day::implausibility(first, today)) else { return Ok(()) };
    let error = FileError::of(Reason::DateInvalid, "", message).help("look at the years of the loans' days");
    Err(FileStoreError::Rejected(error).into())
}

/// Why a file is refused whose message id another one has.
fn content_mismatch(inspection: &FileInspection, known: &BatchEntry) -> FileError {
    if known.file.content == inspection.file.content {
        let describe = |file: &BatchFile| format!("{} items over {}", file.items, format_sum(file, file.sum));
        let (registered, found) = (describe(&known.file), describe(&inspection.file));
        let message = format!("the file was entered with {registered}, and has {found}");
        return FileError::of(Reason::ControlSumWrong, "", message)
            .help("nothing of it is paid: cancel it, and submit it under another message id");
    }
    if known.file.content == content_of_new(inspection.file.content) {
        let message = "of this file only those payments were taken that were new";
        return FileError::of(Reason::MessageDuplicate, "", message)
            .help("give --only-new again to go on with them; to pay the others once more, submit it under another --message-id");
    }
    let message = format!("message id '{}' was used for another file", inspection.file.message_id);
    FileError::of(Reason::MessageDuplicate, "", message).help("give a new file a new message id")
}

/// This instant in Greenwich, as ISO 20022 writes it.
pub fn utc_now() -> String {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let day = i32::try_from(seconds / 86_400).ok().and_then(Day::from_number).unwrap_or(Day::MIN);
    let seconds_of_day = seconds % 86_400;
    format!("{day}T{:02}:{:02}:{:02}Z", seconds_of_day / 3_600, seconds_of_day / 60 % 60, seconds_of_day % 60)
}

/// The longest reason that is told.
const REASON_CHARACTERS_MAX: usize = 60;

/// A text without line breaks and other control characters: a blank stands for them, so that no two words become one.
pub fn on_one_line(text: &str) -> String {
    text.split(|ch: char| ch.is_control() || ch == ' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Who paid or was paid, and what for, as the payer wrote it: of the account that was credited, or of the other.
pub fn reason(written: Option<RemittanceInfo>, is_credit: bool) -> Option<String> {
    let texts = written?.texts;
    let counterparty = if is_credit { texts.debtor.name } else { texts.creditor.name };
    let parts = [counterparty, texts.remittance.join(" "), texts.reference].into_iter();
    let all = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ");
    let all = on_one_line(&all);
    let truncated: String = all.chars().take(REASON_CHARACTERS_MAX).collect();
    Some(if truncated.len() < all.len() { truncated + "..." } else { truncated }).filter(|reason| !reason.is_empty())
}
