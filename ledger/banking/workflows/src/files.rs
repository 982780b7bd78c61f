//! Payment files as people handle them: looked at, submitted, released by a second person, carried out, answered, erased.
//!
//! A file goes on where it was, however often it is asked for. What of it is done lies in the books; what it says, beside
//! them, and what payers wrote also on the nodes of a cluster. **Limits.** One submission at a time in a process: the folder has
//! room for one draft.

mod fault;
mod left_to_do;
mod standing;

pub use fault::FilesFault;
pub use fen_payments::standing::{Given, Recurring};
pub use left_to_do::is_to_go;

use crate::first_day;
use fen_book::batches::{
    Acceptance, BatchEntry, BatchFile, BatchOrder, BatchProgress, BatchState, BatchStatus,
};
use fen_book::{AccountId, BusinessDate, EVENTS_MAX};
use fen_connection::TextNodes;
use fen_payments::books::{Connected, PaymentBooks as _, known_accounts};
use fen_payments::days::Moved;
use fen_payments::file_folder::{
    DeskFault, FileFolder, Looked, Submission, content_of_new, erase_everywhere, look as look_at, print_sum,
};
use fen_payments::former_accounts::Resolving;
use fen_payments::item::{Item, ItemSource};
use fen_payments::preview::{Refusals, preview};
use fen_payments::reason::{FileFault, Reason};
use fen_payments::repeats::{self, Repeats};
use fen_payments::report::{lines, status_report};
use fen_payments::rules::Rules;
use fen_payments::run::Ended;
use fen_payments::texts::{Writings, Written};
use fen_payments::uploads;
use fen_terms::Day;
use left_to_do::is_to_gather;
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// Books, and the folder in which their files lie.
pub struct FileBooks<'b> {
    books: Connected<&'b (dyn fen_connection::Connection + 'b)>,
    desk: FileFolder,
    /// The nodes of a cluster, which keep what payers wrote.
    nodes: Option<Arc<dyn TextNodes>>,
    watch: Option<&'b dyn Fn(FileStep<'_>)>,
}

/// Something that is due on the bank's day.
#[derive(Debug)]
pub enum Due<'e> {
    /// A file of which something is to be done.
    File(&'e BatchEntry),
    /// Standing instructions, which who asks may not have done.
    Standing(FilesFault),
}

/// What happens while something is done with a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileStep<'s> {
    /// So many further bytes of it were read.
    Read(u64),
    /// It is carried out, and so far.
    Moved(&'s BatchFile, &'s BatchProgress),
    /// What payers wrote is not on every node: on which not, and why.
    NotEverywhere(&'s str),
}

/// What a file holds, and what would become of it.
#[derive(Debug)]
pub struct Check {
    /// What was found in the file alone.
    pub looked: Looked,
    /// Items that are booked on another day than they state.
    pub moved: Vec<Moved>,
    /// Payments that earlier files made.
    pub repeats: Repeats,
    /// What the books would refuse.
    pub refusals: Refusals,
    /// Where the file stands, if it was submitted already.
    pub known: Option<BatchState>,
    /// The bank's day.
    pub today: Day,
}

/// What is done with payments that an earlier file has made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnRepeats {
    /// The file is held, and they are named.
    Hold,
    /// They are made once more.
    PayAgain,
    /// They are left out, and the others are made.
    PayOnlyNew,
}

/// A file that was submitted.
#[derive(Debug)]
pub struct Entered {
    /// As the registry has it.
    pub entry: BatchEntry,
    /// What was found in it.
    pub looked: Looked,
    /// Items that are booked on another day than they state.
    pub moved: Vec<Moved>,
    /// Whether the registry had not known it.
    pub is_new: bool,
    /// What was left out, as earlier files have paid it.
    pub left_out: Repeats,
}

/// What came of erasing texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Erased {
    /// Whether there was something.
    pub was_there: bool,
    /// The nodes that still have it, with the reason.
    pub missing: Vec<String>,
}

/// The rules under which a file is taken, and their text, which is kept with it.
#[derive(Clone, Debug, Default)]
pub struct Taken {
    rules: Rules,
    text: String,
}

impl Taken {
    /// Reads rules.
    ///
    /// # Errors
    /// In words, with the place.
    pub fn under(bytes: &[u8]) -> Result<Self, String> {
        let text = Rules::text(bytes)?;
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
    rules.local(i64::try_from(seconds).unwrap_or(0))
}

/// The form of an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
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
pub fn look(
    path: &Path,
    taken: &Taken,
    message_id: Option<&str>,
    watch: &mut dyn FnMut(u64),
) -> Result<Check, FilesFault> {
    let now = taken.now();
    let submission =
        Submission { by: "", message_id, today: now.0, now, chain_max: EVENTS_MAX, only_new: false };
    let looked = look_at(path, &taken.rules, &submission, watch)?;
    Ok(Check::of(looked, taken, &submission))
}

impl Check {
    fn of(looked: Looked, taken: &Taken, submission: &Submission<'_>) -> Self {
        Self {
            moved: looked.moved(&taken.rules, submission),
            repeats: Repeats::default(),
            refusals: Refusals::default(),
            known: None,
            today: submission.today,
            looked,
        }
    }

    /// Whether somebody should look before the file is submitted.
    pub fn is_wrong(&self) -> bool {
        let checked = &self.looked.checked;
        let is_wrong_itself = checked.faults > 0 || !checked.twice.is_empty();
        is_wrong_itself || self.repeats.count > 0 || self.refusals.count > 0
    }
}

impl<'b> FileBooks<'b> {
    /// These books, with the files of a folder.
    pub fn new(books: &'b (dyn fen_connection::Connection + 'b), folder: impl Into<PathBuf>) -> Self {
        Self {
            books: Connected(books),
            desk: FileFolder::new(folder),
            nodes: books.text_nodes(),
            watch: None,
        }
    }

    /// The same, which tells what happens.
    #[must_use]
    pub fn watched(self, watch: &'b dyn Fn(FileStep<'_>)) -> Self {
        Self { watch: Some(watch), ..self }
    }

    fn tell(&self, step: FileStep<'_>) {
        if let Some(watch) = self.watch {
            watch(step);
        }
    }

    /// What payers wrote, in the files that lie here or on the nodes.
    pub fn writings(&self) -> Writings {
        self.desk.writings().with_nodes(self.nodes.clone())
    }

    /// The bank's day; none before its first one.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn known_day(&self) -> Result<Option<Day>, FilesFault> {
        Ok(self.books.business_date()?.and_then(|date| Day::from_number(date.get())))
    }

    fn submission<'s>(
        &self,
        taken: &Taken,
        by: &'s str,
        message_id: Option<&'s str>,
    ) -> Result<Submission<'s>, FilesFault> {
        let today = self.known_day()?.unwrap_or(taken.now().0);
        let chain_max = self.books.room().chain;
        Ok(Submission { by, message_id, today, now: taken.now(), chain_max, only_new: false })
    }

    /// Looks at a file as if it were submitted, and does nothing.
    ///
    /// # Errors
    /// Where it would be refused as a whole, or the books cannot be asked.
    pub fn check(&self, path: &Path, taken: &Taken, message_id: Option<&str>) -> Result<Check, FilesFault> {
        let (rules, submission) = (&taken.rules, self.submission(taken, "", message_id)?);
        let mut looked = look_at(path, rules, &submission, &mut |bytes| self.tell(FileStep::Read(bytes)))?;
        if self.known_day()?.is_none() {
            looked = looked.on_new_books(rules);
            must_begin_soon(&looked, submission.now.0)?;
        }
        let mut check = Check::of(looked, taken, &submission);
        if let Some(known) = self.registered(&check.looked.file)? {
            if !known.file.is_same_as(&check.looked.file) {
                return Err(DeskFault::Refused(other_content(&check.looked, &known)).into());
            }
            check.known = Some(known.state);
            return Ok(check);
        }
        let known = |ids: &[AccountId]| known_accounts(&self.books, ids);
        let reopen = || -> Result<Box<dyn ItemSource + '_>, DeskFault> {
            let file = uploads::open(path).map_err(|error| DeskFault::Disk(path.to_owned(), error))?;
            let source = fen_payments::open::open(BufReader::with_capacity(1 << 20, file), rules)?;
            Ok(Box::new(Resolving::new(source, &known)))
        };
        check.repeats = repeats::find(&self.books, &self.desk, &check.looked, &reopen)?;
        let first_on = Day::from_number(check.looked.file.first_on.get()).unwrap_or(Day::MIN);
        check.refusals = preview(&self.books, rules, reopen()?.as_mut(), first_on)?;
        Ok(check)
    }

    /// Takes a file, and enters it in the registry; one that is known goes on where it was. Nothing of it is carried out yet.
    ///
    /// # Errors
    /// Where it is refused. It is held where it pays again what an earlier file paid, unless that `is_confirmed`.
    pub fn submit(
        &self,
        path: &Path,
        taken: &Taken,
        (by, message_id): (&str, Option<&str>),
        is_confirmed: bool,
    ) -> Result<BatchEntry, FilesFault> {
        let on_repeats = if is_confirmed { OnRepeats::PayAgain } else { OnRepeats::Hold };
        Ok(self.enter(path, taken, (by, message_id), on_repeats)?.entry)
    }

    /// As [`Self::submit`], with what was found in the file.
    ///
    /// # Errors
    /// As there.
    pub fn enter(
        &self,
        path: &Path,
        taken: &Taken,
        (by, message_id): (&str, Option<&str>),
        on_repeats: OnRepeats,
    ) -> Result<Entered, FilesFault> {
        let only_new = on_repeats == OnRepeats::PayOnlyNew;
        let submission = Submission { only_new, ..self.submission(taken, by, message_id)? };
        let rules = (&taken.rules, taken.text.as_str());
        let mut watch = |bytes| self.tell(FileStep::Read(bytes));
        let looked = self.desk.lay_down(&self.books, path, rules, &submission, &mut watch)?;
        let known = self.registered(&looked.file)?;
        let is_new = known.is_none();
        if let (true, Err(fault)) = (is_new, must_begin_soon(&looked, submission.now.0)) {
            self.desk.take_back(&looked.file)?;
            return Err(fault);
        }
        let left_out = match on_repeats {
            OnRepeats::Hold if is_new => {
                self.hold_repeats(&looked)?;
                Repeats::default()
            }
            // Also of a file that goes on from another folder, where nothing says yet what was left out.
            OnRepeats::PayOnlyNew if known.is_none_or(|known| !known.state.has_ended()) => {
                self.leave_out_repeats(&looked, is_new)?
            }
            OnRepeats::PayOnlyNew => {
                let count = self.desk.laid(&looked.file)?.left_out(looked.file.items)?;
                Repeats { count, ..Repeats::default() }
            }
            OnRepeats::Hold | OnRepeats::PayAgain => Repeats::default(),
        };
        match self.decide(&BatchOrder::Enter(Box::new(looked.file.clone()))) {
            Ok(entry) => {
                let moved = looked.moved(&taken.rules, &submission);
                Ok(Entered { entry, looked, moved, is_new, left_out })
            }
            Err(FilesFault::NotDone(BatchStatus::ExistsWithDifferentContent)) => {
                let known = self.registered(&looked.file)?.ok_or(FilesFault::Unknown)?;
                Err(DeskFault::Refused(other_content(&looked, &known)).into())
            }
            Err(fault) => Err(fault),
        }
    }

    /// Refuses a file that pays again what was paid, and lets go of its copy.
    fn hold_repeats(&self, looked: &Looked) -> Result<(), FilesFault> {
        let filed = self.desk.laid(&looked.file)?;
        let found = repeats::find(&self.books, &self.desk, looked, &|| filed.source());
        if found.as_ref().is_ok_and(|found| found.count == 0) {
            return Ok(());
        }
        self.desk.take_back(&looked.file)?;
        Err(FilesFault::Repeats(found?))
    }

    /// Refuses the items of a file that earlier ones have paid, so that only the others are carried out.
    fn leave_out_repeats(&self, looked: &Looked, is_new: bool) -> Result<Repeats, FilesFault> {
        let filed = self.desk.laid(&looked.file)?;
        let found = repeats::find(&self.books, &self.desk, looked, &|| filed.source());
        let fault = match &found {
            Ok(found) if found.count == 0 => return Ok(Repeats::default()),
            Ok(found) if found.new_count == 0 => {
                let what = "nothing of it is new: earlier files have paid all of its items";
                Some(
                    FileFault::of(Reason::Duplicate, "", what)
                        .help("nothing of it was done, and nothing is to do"),
                )
            }
            Ok(_) if looked.file.acceptance != Acceptance::Items => {
                let what =
                    "the file asks for all or none of its items, and earlier files have paid some of them";
                Some(
                    FileFault::of(Reason::Duplicate, "group header", what)
                        .help("send the new payments in a file of their own"),
                )
            }
            Ok(_) | Err(_) => None,
        };
        if is_new && (fault.is_some() || found.is_err()) {
            self.desk.take_back(&looked.file)?;
        }
        if let Some(fault) = fault {
            return Err(DeskFault::Refused(fault).into());
        }
        let found = found?;
        filed.leave_out(&found.positions)?;
        Ok(found)
    }

    fn registered(&self, file: &BatchFile) -> Result<Option<BatchEntry>, FilesFault> {
        let entries = self.named(Some(&file.message_id))?;
        Ok(entries.into_iter().find(|entry| entry.file.key == file.key))
    }

    /// All files, the latest first.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn all(&self) -> Result<Vec<BatchEntry>, FilesFault> {
        let mut entries = self.named(None)?;
        entries.reverse();
        Ok(entries)
    }

    /// The files with this message id, or all, in the order in which they came.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn named(&self, message_id: Option<&str>) -> Result<Vec<BatchEntry>, FilesFault> {
        let mut entries = self.books.batches(message_id)?;
        entries.sort_by_key(|entry| entry.submitted_at);
        Ok(entries)
    }

    /// A file by its key.
    ///
    /// # Errors
    /// Where there is none.
    pub fn find(&self, key: u128) -> Result<BatchEntry, FilesFault> {
        self.named(None)?.into_iter().find(|entry| entry.file.key == key).ok_or(FilesFault::Unknown)
    }

    /// A file as the registry has it by now.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn again(&self, entry: &BatchEntry) -> Result<BatchEntry, FilesFault> {
        self.registered(&entry.file)?.ok_or(FilesFault::Unknown)
    }

    /// Has the registry decide something about a file.
    ///
    /// # Errors
    /// Where it refuses.
    pub fn decide(&self, order: &BatchOrder) -> Result<BatchEntry, FilesFault> {
        let reply = self.books.registry(order)?;
        match (reply.outcome.status, reply.entry) {
            (BatchStatus::Created | BatchStatus::Exists, Some(entry)) => Ok(*entry),
            (status, _) => Err(FilesFault::NotDone(status)),
        }
    }

    /// Whether a file lies here, to be gone on with and answered about.
    pub fn lies_here(&self, entry: &BatchEntry) -> bool {
        self.desk.find(entry).is_ok()
    }

    /// Carries out what of a file is due; `None` where nothing is. What payers wrote goes to all nodes.
    ///
    /// # Errors
    /// What was done is kept, and the same call goes on.
    pub fn go_on(&self, entry: &BatchEntry) -> Result<Option<Ended>, FilesFault> {
        let mut ended = None;
        if is_to_go(entry) || is_to_gather(&self.desk, entry)? {
            let filed = self.desk.find(entry)?;
            let (day, _) = now(&filed.rules);
            let mut watch = |progress: &BatchProgress| self.tell(FileStep::Moved(&entry.file, progress));
            ended = Some(filed.carry_out(&self.books, entry, day, &mut watch)?);
        }
        if self.lies_here(entry) {
            self.tell_missing(self.share(entry));
        }
        Ok(ended)
    }

    /// Gives what payers wrote in a file that lies here to all nodes of a cluster, unless they have it; names those that don't take
    /// it. Payments do not depend on it.
    ///
    /// # Errors
    /// Where the file does not lie here, or no node can be asked.
    pub fn share(&self, entry: &BatchEntry) -> Result<Vec<String>, FilesFault> {
        let Some(nodes) = &self.nodes else { return Ok(Vec::new()) };
        Ok(self.desk.find(entry)?.share(&**nodes)?)
    }

    fn tell_missing(&self, shared: Result<Vec<String>, impl ToString>) {
        let missing = shared.map_or_else(|fault| fault.to_string(), |missing| missing.join("; "));
        if !missing.is_empty() {
            self.tell(FileStep::NotEverywhere(&missing));
        }
    }

    /// What became of a file's items.
    ///
    /// # Errors
    /// Where it does not lie here, or cannot be written.
    pub fn answer(&self, entry: &BatchEntry, form: Form) -> Result<Vec<u8>, FilesFault> {
        let mut out = Vec::new();
        self.write_answer(entry, form, &mut out)?;
        Ok(out)
    }

    /// The same, written item by item.
    ///
    /// # Errors
    /// As [`Self::answer`].
    pub fn write_answer(
        &self,
        entry: &BatchEntry,
        form: Form,
        mut out: &mut dyn Write,
    ) -> Result<(), FilesFault> {
        if is_to_gather(&self.desk, entry)? {
            self.go_on(entry)?;
        }
        let (filed, is_cancelled) = (self.desk.find(entry)?, entry.state == BatchState::Cancelled);
        Ok(match form {
            Form::Csv => lines::write(&mut out, &filed, is_cancelled, lines::LineForm::Csv),
            Form::Ndjson => lines::write(&mut out, &filed, is_cancelled, lines::LineForm::Ndjson),
            Form::StatusReport => status_report::write(out, entry, &filed, &instant()),
        }?)
    }

    /// Erases what payers wrote in a file that has ended, of one payment by its end-to-end id or of all, here and on all nodes.
    ///
    /// # Errors
    /// Where the file lies neither here nor on nodes, or the disk fails.
    pub fn erase(&self, entry: &BatchEntry, payment: Option<&str>) -> Result<Erased, FilesFault> {
        let item = payment.map(|id| Item { end_to_end_id: id.to_owned(), ..Item::default() });
        let here = match self.desk.find(entry) {
            Ok(filed) => filed.erase(item.as_ref())?,
            Err(fault) if self.nodes.is_none() => return Err(fault.into()),
            Err(_elsewhere) => false,
        };
        let Some(nodes) = &self.nodes else { return Ok(Erased { was_there: here, missing: Vec::new() }) };
        let (missing, there) = erase_everywhere(nodes, entry, item.as_ref())?;
        Ok(Erased { was_there: here || there, missing })
    }

    /// The files of which something may be done, in the order in which they came.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn to_go(&self) -> Result<Vec<BatchEntry>, FilesFault> {
        let mut entries = self.named(None)?;
        entries.retain(is_to_go);
        Ok(entries)
    }

    /// Enters the files of standing instructions up to the bank's day, and gives `each` file of which something is due on it, in the
    /// order in which they came; tells the first day behind it on which something is due. Where who closes the day may not enter them,
    /// `each` hears of that instead: the day is closed all the same, and they are done once somebody runs them who may.
    ///
    /// # Errors
    /// The same call goes on.
    pub fn each_due(
        &self,
        taken: &Taken,
        mut each: impl FnMut(Due<'_>),
    ) -> Result<Option<BusinessDate>, FilesFault> {
        let standing = match self.enter_standing(taken) {
            Err(fault) if fault.is_about_a_role() => {
                each(Due::Standing(fault));
                None
            }
            entered => entered?.map(|day| BusinessDate::new(day.number())),
        };
        let known = self.books.business_date()?;
        let is_due = |entry: &BatchEntry| known.is_none_or(|today| entry.next_on <= today);
        self.to_go()?.iter().filter(|entry| is_due(entry)).for_each(|entry| each(Due::File(entry)));
        let behind = |entry: &BatchEntry| known.is_some_and(|today| entry.next_on > today);
        let later = self.to_go()?.into_iter().filter(behind).map(|entry| entry.next_on);
        Ok(later.chain(standing).min())
    }
}

/// Refuses a file of loans by which new books would begin on a day that somebody has mistyped.
fn must_begin_soon(looked: &Looked, today: Day) -> Result<(), FilesFault> {
    let Some(what) = looked.begins_on.and_then(|first| first_day::doubt(first, today)) else { return Ok(()) };
    let fault = FileFault::of(Reason::DateInvalid, "", what).help("look at the years of the loans' days");
    Err(DeskFault::Refused(fault).into())
}

/// Why a file is refused whose message id another one has.
fn other_content(looked: &Looked, known: &BatchEntry) -> FileFault {
    if known.file.content == looked.file.content {
        let stated = |file: &BatchFile| format!("{} items over {}", file.items, print_sum(file, file.sum));
        let (entered, found) = (stated(&known.file), stated(&looked.file));
        let what = format!("the file was entered with {entered}, and has {found}");
        return FileFault::of(Reason::ControlSumWrong, "", what)
            .help("nothing of it is paid: cancel it, and submit it under another message id");
    }
    if known.file.content == content_of_new(looked.file.content) {
        let what = "of this file only those payments were taken that were new";
        return FileFault::of(Reason::MessageDuplicate, "", what)
            .help("give --only-new again to go on with them; to pay the others once more, submit it under another --message-id");
    }
    let what = format!("message id '{}' was used for another file", looked.file.message_id);
    FileFault::of(Reason::MessageDuplicate, "", what).help("give a new file a new message id")
}

/// This instant in Greenwich, as ISO 20022 writes it.
pub fn instant() -> String {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let day = i32::try_from(seconds / 86_400).ok().and_then(Day::from_number).unwrap_or(Day::MIN);
    let of_day = seconds % 86_400;
    format!("{day}T{:02}:{:02}:{:02}Z", of_day / 3_600, of_day / 60 % 60, of_day % 60)
}

/// The longest reason that is told.
const REASON_CHARACTERS_MAX: usize = 60;

/// A text without line breaks and other control characters: a blank stands for them, so that no two words become one.
pub fn on_one_line(text: &str) -> String {
    text.split(|letter: char| letter.is_control() || letter == ' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Who paid or was paid, and what for, as the payer wrote it: of the account that was credited, or of the other.
pub fn reason(written: Option<Written>, is_credit: bool) -> Option<String> {
    let texts = written?.texts;
    let other = if is_credit { texts.debtor.name } else { texts.creditor.name };
    let parts = [other, texts.remittance.join(" "), texts.reference].into_iter();
    let all = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ");
    let all = on_one_line(&all);
    let shown: String = all.chars().take(REASON_CHARACTERS_MAX).collect();
    Some(if shown.len() < all.len() { shown + "..." } else { shown }).filter(|reason| !reason.is_empty())
}
