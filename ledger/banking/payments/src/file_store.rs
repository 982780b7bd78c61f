//! Where files lie while they are done: each in a folder of its own, with the rules it was taken under and the outcomes
//! of its items.
//!
//! A file is durable here before the registry knows it, so a file that the registry of these books knows is found
//! here, to go on with or to answer about. The folder's name is the file's key and the beginning of its hash.

use crate::ledger::{LedgerError, PaymentLedger, known_accounts};
use crate::check::{CheckedFile, check};
use crate::encrypted::{self, PaymentFilePart};
use crate::extract::{Extract, ExtractWriter};
use crate::legacy_accounts::{KnownAccounts, ResolvingSource};
use crate::ids::FileIds;
use crate::item::{FileElement, Item, ItemSource, Sum, Texts};
use crate::item_outcomes::{RECORD_BYTES, Spool};
use crate::open::open;
use crate::throttle::ThrottledSource;
use crate::payment_index::{self, IndexingSource};
use crate::reason::{FileError, Reason};
use crate::rules::Rules;
use crate::run::{RunResult, FileRun, RunError, run};
use crate::shared_ids::{SharedIds, Disambiguator};
pub use crate::submission::{FileInspection, Submission};
use crate::texts::{self, RegistrationSummary, RecordWriter, TextNodes, RemittanceStore, erase_on_nodes};
use crate::uploads;
use data_encoding::HEXLOWER;
use fen_book::batches::{Acceptance, BatchEntry, BatchFile, BatchProgress, TEXT_BYTES_MAX};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode};
use fen_terms::Day;
use sha2::{Digest as _, Sha256};
use std::cell::RefCell;
use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

/// The file of ids that several items have.
const SHARED_IDS_FILE: &str = "twice";

/// The file of those that are the same items once more. Releases before 0.3.0 wrote none, and took all of them for that.
const DUPLICATES_FILE: &str = "twice.alike";

/// The file of what it comes to, as [`totals`] writes that. Releases before 0.3.0 wrote none.
const TOTALS_FILE: &str = "totals";

/// See the module's words.
#[derive(Clone, Debug)]
pub struct FileStore {
    directory: PathBuf,
}

/// A file that lies on the desk.
#[derive(Debug)]
pub struct StoredFile {
    pub(crate) directory: PathBuf,
    /// The rules it was taken under.
    pub rules: Rules,
    /// The names of its items.
    pub(crate) ids: FileIds,
}

/// Why a file could not be looked at or laid down.
#[derive(Debug)]
pub enum FileStoreError {
    /// The file is refused.
    Rejected(FileError),
    /// The disk.
    Io(PathBuf, io::Error),
}

impl std::fmt::Display for FileStoreError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Rejected(error) => error.fmt(f),
            Self::Io(path, error) => write!(f, "{}: {error}", path.display()),
        }
    }
}

impl std::error::Error for FileStoreError {}

impl From<FileError> for FileStoreError {
    fn from(error: FileError) -> Self {
        Self::Rejected(error)
    }
}

impl From<FileStoreError> for RunError {
    fn from(error: FileStoreError) -> Self {
        match error {
            FileStoreError::Rejected(error) => Self::File(error),
            FileStoreError::Io(path, error) => {
                Self::Spool(io::Error::new(error.kind(), format!("{}: {error}", path.display())))
            }
        }
    }
}

pub(crate) fn io_error_at(path: &Path) -> impl Fn(io::Error) -> FileStoreError + use<> {
    let path = path.to_owned();
    move |error| FileStoreError::Io(path.clone(), error)
}

/// Reads through, into a hash and if it is to be kept a copy, and tells how far it is.
struct HashingReader<'a> {
    from: Box<dyn Read>,
    copy: Option<PaymentFilePart>,
    hash: Rc<RefCell<Sha256>>,
    on_progress: &'a mut dyn FnMut(u64),
}

impl Read for HashingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.from.read(buffer)?;
        let chunk = buffer.get(..size).unwrap_or_default();
        self.hash.borrow_mut().update(chunk);
        if let Some(copy) = &mut self.copy {
            copy.write_all(chunk)?;
        }
        (self.on_progress)(u64::try_from(size).unwrap_or(0));
        Ok(size)
    }
}

/// Reads a file to its end and says what it holds, without keeping anything. `watch` is told of every piece's bytes.
///
/// # Errors
/// Why it is refused.
pub fn inspect(
    path: &Path,
    rules: &Rules,
    submission: &Submission<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let books = LedgerQueries { commands: &|| 0, known: &|_| Ok(HashSet::new()) };
    inspect_and_copy(path, rules, submission, None, &books, on_progress)
}

/// What books are asked for while a file is read.
struct LedgerQueries<'b> {
    /// How many commands they have had, for others to go first.
    commands: &'b dyn Fn() -> u64,
    /// Which accounts they have.
    known: &'b KnownAccounts<'b>,
}

/// `kept` takes a copy of the file, an extract of it, what payers wrote, and an index of the payments.
fn inspect_and_copy(
    path: &Path,
    rules: &Rules,
    submission: &Submission<'_>,
    outputs: Option<[PaymentFilePart; 4]>,
    books: &LedgerQueries<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let from = uploads::open(path).map_err(io_error_at(path))?;
    let (copy, outputs) = match outputs {
        Some([copy, extract, texts, index]) => (Some(copy), Some((extract, texts, index))),
        None => (None, None),
    };
    let hash = Rc::new(RefCell::new(Sha256::new()));
    let reader = HashingReader { from, copy, hash: Rc::clone(&hash), on_progress };
    let source = ResolvingSource::new(open(BufReader::with_capacity(1 << 20, reader), rules)?, books.known);
    let mut source = ThrottledSource::new(source, books.commands);
    let checked = match outputs {
        Some((extract, texts, index)) => {
            let extracting = ExtractWriter::new(source, extract, texts);
            let mut indexing = IndexingSource::new(extracting, index).map_err(io_error_at(path))?;
            let checked = check(&mut indexing, &mut |_| {})?;
            indexing.finish().and_then(ExtractWriter::finish).map_err(io_error_at(path))?;
            checked
        }
        None => check(&mut source, &mut |_| {})?,
    };
    let content: [u8; 32] = hash.borrow_mut().finalize_reset().into();
    let file = describe(&checked, content, rules, submission)?;
    Ok(FileInspection { checked, file, starts_on: None })
}

/// How the registry is to know a file.
fn describe(
    checked: &CheckedFile,
    content: [u8; 32],
    rules: &Rules,
    submission: &Submission<'_>,
) -> Result<BatchFile, FileError> {
    let head = &checked.head;
    let header_id = Some(head.message_id.as_str()).filter(|id| !id.is_empty());
    let message_id = match header_id.or(submission.message_id) {
        Some(id) => id.to_owned(),
        None => HEXLOWER.encode(&content[..16]),
    };
    let acceptance = match head.acceptance {
        Acceptance::Items => Acceptance::Items,
        Acceptance::Whole | Acceptance::Held => check_all_or_nothing(checked, submission.chain_max)?,
    };
    let earliest = rules.earliest_business_day(submission.today, submission.now);
    // What is for a day off is done on the next business day.
    let rolled = |day| rules.holidays().map_or(day, |holidays| holidays.rolled(day));
    let first_on = checked.first_on.map_or(earliest, |requested| rolled(requested).max(earliest));
    Ok(BatchFile {
        key: FileIds::new(&head.initiator, &message_id).key(),
        message_id,
        // The key is of the whole name; the registry shows as much of it as it takes.
        initiator: head.initiator[..head.initiator.floor_char_boundary(TEXT_BYTES_MAX)].to_owned(),
        format: checked.format.name().to_owned(),
        content: if submission.only_new { content_of_new(content) } else { content },
        acceptance,
        items: checked.items,
        sum: sum_of(checked),
        ledger: LedgerCode::new(checked.ledger),
        first_on: BusinessDate::new(first_on.number()),
        submitted_by: submission.by.to_owned(),
        needs_release: rules.needs_approval(checked.sum),
    })
}

/// What a file comes to, as the registry has it.
fn sum_of(checked: &CheckedFile) -> Amount {
    let sum = if checked.ledger == 0 { checked.sum.0 } else { checked.minor };
    Amount::new(if checked.requests_amount_due { 0 } else { sum })
}

/// How many items a file has, what they come to, and the number of their currency.
fn totals(items: u64, sum: Amount, ledger: LedgerCode) -> String {
    format!("{items} {} {}", sum.get(), ledger.get())
}

/// What names a file of which only those payments are made that are new: given whole under the same message id, it is another file.
pub fn content_of_new(content: [u8; 32]) -> [u8; 32] {
    Sha256::new().chain_update(content).chain_update(b"only new payments").finalize().into()
}

/// All items or none, of transfers of one day: in one linked command where that holds them, else by reservations.
fn check_all_or_nothing(checked: &CheckedFile, chain_max: usize) -> Result<Acceptance, FileError> {
    let rejected = |reason, message: String| Err(FileError::of(reason, "group header", message));
    if let Some((position, id, error)) = checked.listed_errors.first() {
        return rejected(
            error.reason,
            format!("item {position} '{id}': {}, and all or none are asked for", error.message),
        );
    }
    if !checked.duplicates.is_empty() {
        return rejected(
            Reason::EndToEndDuplicate,
            "an id stands there twice, and all or none are asked for".into(),
        );
    }
    let [_, disbursements, repayments] = checked.action_counts;
    if disbursements + repayments > 0 {
        let message = "all or none can be asked for of transfers, and not of loans".to_owned();
        return rejected(Reason::OperationInvalid, message);
    }
    if !checked.is_one_day {
        let message = "all or none are asked for of items for different days".to_owned();
        return rejected(Reason::DateInvalid, message);
    }
    let is_linked = usize::try_from(checked.items).is_ok_and(|items| items <= chain_max);
    Ok(if is_linked { Acceptance::Whole } else { Acceptance::Held })
}

impl FileStore {
    /// A desk in a folder, which is made when something is laid down.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    /// Looks at a file and, unless it is refused, lays it down, durable. One that the registry knows lies here already, and
    /// goes on under the rules that it was taken under.
    ///
    /// # Errors
    /// Why it is refused, or what the disk says.
    pub fn store<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        path: &Path,
        (rules, rules_text): (&Rules, &str),
        submission: &Submission<'_>,
        on_progress: &mut dyn FnMut(u64),
    ) -> Result<FileInspection, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        let draft = self.directory.join(format!("draft-{}", std::process::id()));
        if draft.exists() {
            fs::remove_dir_all(&draft).map_err(io_error_at(&draft))?;
        }
        fs::create_dir(&draft).map_err(io_error_at(&draft))?;
        let queries = LedgerQueries { commands: &|| books.command_count(), known: &|ids| known_accounts(books, ids) };
        let inspected = write_draft(&draft, path, (rules, rules_text), submission, &queries, on_progress);
        let has_no_day = books.business_date().is_ok_and(|known| known.is_none());
        let inspected = inspected.map(|inspected| if has_no_day { inspected.for_new_ledger(rules) } else { inspected });
        let result = inspected.and_then(|inspected| self.commit_draft(books, &draft, &inspected.file).map(|()| inspected));
        if result.is_err() {
            // What is refused is not kept; what can't be removed is overwritten by the next one.
            drop(fs::remove_dir_all(&draft));
        }
        result
    }

    /// The draft takes the file's place, unless the file was taken before.
    fn commit_draft<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        draft: &Path,
        file: &BatchFile,
    ) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        if directory.exists() {
            // Where the registry can't be asked, what lies here stays.
            let is_file =
                |entry: &BatchEntry| entry.file.key == file.key && entry.file.content == file.content;
            if books.batches(Some(&file.message_id)).map_or(true, |known| known.iter().any(is_file)) {
                return fs::remove_dir_all(draft).map_err(io_error_at(draft));
            }
            fs::remove_dir_all(&directory).map_err(io_error_at(&directory))?;
        }
        fs::rename(draft, &directory).map_err(io_error_at(&directory))?;
        File::open(&self.directory).and_then(|directory| directory.sync_all()).map_err(io_error_at(&self.directory))
    }

    /// Where all files lie.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// A place beside the files for one that is still being made.
    pub(crate) fn draft(&self, name: &str) -> Result<PathBuf, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        Ok(self.directory.join(name))
    }

    /// Gives what payers wrote about standing instructions to all nodes of a cluster; names those that don't take it.
    ///
    /// # Errors
    /// As [`Filed::share`].
    pub fn replicate_instruction_texts(&self, given: &RegistrationSummary, nodes: &dyn TextNodes) -> Result<Vec<String>, RunError> {
        let Some((directory, key)) = &given.texts else { return Ok(Vec::new()) };
        Ok(texts::replicate(directory, *key, nodes).map_err(io_error_at(directory))??)
    }

    /// Erases what was written about a standing instruction, here and on the nodes; names those that can't be asked, and says whether
    /// there was something. What the payments tell that it has made goes with their files.
    ///
    /// # Errors
    /// Where the disk fails, or no node can be asked.
    pub fn erase_instruction(
        &self,
        name: &str,
        nodes: Option<&Arc<dyn TextNodes>>,
    ) -> Result<(Vec<String>, bool), RunError> {
        let item = Item { end_to_end_id: name.to_owned(), ..Item::default() };
        let (mut missing, mut existed) = (Vec::new(), false);
        for (key, directory) in self.directories().filter(|(key, _)| texts::is_instruction_key(*key)) {
            let names = FileIds::from_key(key);
            existed |= texts::erase(&directory, names, names.item(&item, 0)).map_err(io_error_at(&directory))?;
        }
        let Some(nodes) = nodes else { return Ok((missing, existed)) };
        let keys = nodes.keys(false).map_err(LedgerError::from)?;
        for key in keys.into_iter().filter(|key| texts::is_instruction_key(*key)) {
            let names = FileIds::from_key(key);
            let (unreachable_nodes, existed_on_nodes) = erase_on_nodes(nodes, names, Some(names.item(&item, 0)))?;
            missing.extend(unreachable_nodes);
            existed |= existed_on_nodes;
        }
        Ok((missing, existed))
    }

    /// What lies here in folders that begin with a key.
    fn directories(&self) -> impl Iterator<Item = (u128, PathBuf)> {
        let directories = fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        directories.filter_map(|directory| {
            let (key, _) = directory.file_name()?.to_str()?.split_once('-')?;
            Some((u128::from_str_radix(key, 16).ok()?, directory))
        })
    }

    /// What payers wrote in the files that lie here.
    pub fn payer_texts(&self) -> RemittanceStore {
        RemittanceStore::new(self.directories().collect())
    }

    pub(crate) fn directory_of(&self, key: u128, content: &[u8; 32]) -> PathBuf {
        self.directory.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])))
    }

    /// A file of the registry, as it lies here.
    ///
    /// # Errors
    /// Where it doesn't lie here, or its rules can't be read.
    pub fn find(&self, entry: &BatchEntry) -> Result<StoredFile, FileStoreError> {
        self.open_stored(&entry.file)
    }

    /// A file that was laid down, whether the registry knows it or not.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub fn open_stored(&self, file: &BatchFile) -> Result<StoredFile, FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        let path = directory.join("rules.toml");
        let text = fs::read_to_string(&path).map_err(io_error_at(&path))?;
        let rules =
            Rules::parse(&text).map_err(|message| FileError::format(path.display().to_string(), message))?;
        Ok(StoredFile { directory, rules, ids: FileIds::from_key(file.key) })
    }

    /// Removes a file that was laid down and is not entered in the registry.
    ///
    /// # Errors
    /// Where the disk does not let go of it.
    pub fn remove(&self, file: &BatchFile) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        fs::remove_dir_all(&directory).map_err(io_error_at(&directory))
    }
}

impl StoredFile {
    /// Carries out what of the file is due, in as many passes as it takes. `watch` is told how far each is.
    ///
    /// # Errors
    /// See [`RunFault`]; what was done is kept, and the same call goes on. Nothing is done of a file that comes to something else than the
    /// registry was told.
    pub fn execute<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        entry: &BatchEntry,
        today: Day,
        on_progress: &mut dyn FnMut(&BatchProgress),
    ) -> Result<RunResult, RunError> {
        self.verify_totals(&entry.file)?;
        let mut spool = self.spool()?;
        let mut entry = entry.clone();
        loop {
            let known = |ids: &[AccountId]| known_accounts(books, ids);
            let mut source = ResolvingSource::new(self.source()?, &known);
            // Its source tells what stands there twice.
            let job = FileRun { entry: &entry, rules: &self.rules, duplicates: &HashSet::new(), today };
            let outcome = run(books, &job, &mut source, &mut spool, on_progress)?;
            if !outcome.state.is_decided() {
                return Ok(outcome);
            }
            // Decided, by this run or because it was cancelled: the entry tells.
            let known = books.batches(Some(&entry.file.message_id))?;
            let key = entry.file.key;
            entry = known.into_iter().find(|known| known.file.key == key).unwrap_or(entry);
        }
    }

    /// Who enters a file says what it comes to, and whether somebody has to release it hangs on that.
    fn verify_totals(&self, registered: &BatchFile) -> Result<(), RunError> {
        if self.totals()? == totals(registered.items, registered.sum, registered.ledger) {
            return Ok(());
        }
        let message = "nothing is paid: the file was entered with another number of items, sum or currency than it has; \
                    cancel it, and submit it under another message id";
        Err(FileError::of(Reason::ControlSumWrong, "", message).into())
    }

    /// What the file comes to, as it was found when it was laid down.
    fn totals(&self) -> Result<String, FileStoreError> {
        let path = self.directory.join(TOTALS_FILE);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let checked = check(self.source()?.as_mut(), &mut |_| {})?;
                Ok(totals(checked.items, sum_of(&checked), LedgerCode::new(checked.ledger)))
            }
            read => read.map_err(io_error_at(&path)),
        }
    }

    /// What the file says, from its beginning: out of its extract, as far as there is one.
    ///
    /// # Errors
    /// Where it can't be read.
    pub fn source(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let (source, ids) = (self.raw_source()?, self.hashes(SHARED_IDS_FILE)?);
        if ids.is_empty() {
            return Ok(source);
        }
        let duplicates = if self.directory.join(DUPLICATES_FILE).exists() { Some(self.hashes(DUPLICATES_FILE)?) } else { None };
        Ok(Box::new(Disambiguator::new(source, SharedIds { names: ids, duplicates })))
    }

    fn raw_source(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let Ok(extract) = encrypted::read(&self.directory.join("extract")) else { return self.file() };
        let file = || {
            self.file().map_err(|error| match error {
                FileStoreError::Rejected(error) => error,
                FileStoreError::Io(path, error) => {
                    FileError::format(path.display().to_string(), error.to_string())
                }
            })
        };
        Ok(Box::new(Extract::new(BufReader::with_capacity(1 << 18, extract), file)))
    }

    fn file(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let path = self.directory.join("file");
        let file = encrypted::read(&path).map_err(io_error_at(&path))?;
        Ok(open(BufReader::with_capacity(1 << 20, file), &self.rules)?)
    }

    /// Erases what payers wrote: of one payment, or of all. The sender keeps the file; here its copy goes, and of what is needed
    /// to tell what became of it the ids and amounts stay. False where the file has no such payment.
    ///
    /// # Errors
    /// Where the file can't be told without its copy, or the disk fails.
    pub fn erase(&self, item: Option<&Item>) -> Result<bool, FileStoreError> {
        if !self.verify_and_sync_extract(item)? {
            return Ok(false);
        }
        let copy = self.directory.join("file");
        let store = texts::FILE_NAMES.map(|name| self.directory.join(name));
        let has_store = store.iter().all(|path| path.exists());
        if let Some(item) = item.filter(|_| has_store) {
            texts::erase(&self.directory, self.ids, self.ids.item(item, 0)).map_err(io_error_at(&store[0]))?;
        }
        let text_files: &[PathBuf] = if item.is_none() { &store } else { &[] };
        for path in std::iter::once(&copy).chain(text_files).filter(|path| path.exists()) {
            fs::remove_file(path).map_err(io_error_at(path))?;
        }
        File::open(&self.directory).and_then(|directory| directory.sync_all()).map_err(io_error_at(&self.directory))?;
        Ok(true)
    }

    /// Writes down anew what payers wrote, for a file whose items do not say it themselves.
    ///
    /// # Errors
    /// Where the file can't be read, or the disk fails.
    pub(crate) fn rewrite_texts(&self, texts: &mut dyn FnMut(&Item) -> Option<Texts>) -> Result<(), FileStoreError> {
        self.write_texts(self.source()?.as_mut(), &mut |item| item.texts = texts(item).map(Box::new))?;
        texts::index(&self.directory, self.ids).map_err(io_error_at(&self.directory))
    }

    /// Writes what payers wrote, as a source tells it and `change` leaves it, without its index.
    fn write_texts(
        &self,
        source: &mut dyn ItemSource,
        change: &mut dyn FnMut(&mut Item),
    ) -> Result<(), FileStoreError> {
        let path = self.directory.join(texts::FILE_NAMES[0]);
        let part = PaymentFilePart::create(&path).map_err(io_error_at(&path))?;
        let mut recording = RecordWriter::new(part.clone());
        while let Some(mut record) = source.next_element()? {
            if let FileElement::Item(item) = &mut record {
                change(item);
            }
            recording.append(&record, source.format()).map_err(io_error_at(&path))?;
        }
        recording.finish().and_then(|()| part.finish()).map_err(io_error_at(&path))
    }

    /// Gives what payers wrote to all nodes of a cluster, once; names those that don't take it, with the reason.
    ///
    /// # Errors
    /// Where the texts can't be read, or no node can be asked.
    pub fn replicate(&self, nodes: &dyn TextNodes) -> Result<Vec<String>, RunError> {
        let shared = texts::replicate(&self.directory, self.ids.key(), nodes).map_err(io_error_at(&self.directory))?;
        Ok(shared?)
    }

    /// Makes sure that the extract tells the whole file, and is durable; says whether the file has the item that is asked for.
    fn verify_and_sync_extract(&self, item: Option<&Item>) -> Result<bool, FileStoreError> {
        let path = self.directory.join("extract");
        let corrupt_extract = || Err(FileError::format("", "the extract of the file is damaged"));
        let file = encrypted::read(&path).map_err(io_error_at(&path))?;
        let mut extract = Extract::new(BufReader::with_capacity(1 << 18, file), corrupt_extract);
        let mut is_known = item.is_none();
        while let Some(record) = extract.next_element()? {
            let FileElement::Item(known) = &record else { continue };
            is_known |= item.is_some_and(|item| item.name() == known.name());
        }
        File::open(&path).and_then(|file| file.sync_all()).map_err(io_error_at(&path))?;
        Ok(is_known)
    }

    /// Its items' outcomes.
    ///
    /// # Errors
    /// Where they can't be opened.
    pub fn spool(&self) -> Result<Spool, FileStoreError> {
        let path = self.directory.join("outcomes");
        Spool::open(&path).map_err(io_error_at(&path))
    }

    /// Whether what became of its items lies here too: a file that was done from elsewhere is here without it.
    ///
    /// # Errors
    /// Where the outcomes can't be looked at.
    pub fn has_outcomes(&self, entry: &BatchEntry) -> Result<bool, FileStoreError> {
        has_outcomes(&self.directory, entry)
    }

    /// Hashes of ids that were found more than once, from the file of this name.
    fn hashes(&self, name: &str) -> Result<HashSet<u64>, FileStoreError> {
        let path = self.directory.join(name);
        let bytes = fs::read(&path).map_err(io_error_at(&path))?;
        let chunks = bytes.chunks_exact(8);
        Ok(chunks.map(|chunk| u64::from_le_bytes(chunk.try_into().unwrap_or_default())).collect())
    }
}

pub(crate) fn has_outcomes(directory: &Path, entry: &BatchEntry) -> Result<bool, FileStoreError> {
    let path = directory.join("outcomes");
    match fs::metadata(&path) {
        Ok(metadata) => Ok(metadata.len() >= entry.file.items * RECORD_BYTES as u64),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(io_error_at(&path)(error)),
    }
}

/// Erases what payers wrote in a file on all nodes of a cluster, of one payment or of all, wherever the file lies. Names the nodes
/// that can't be asked, with the reason, and says whether there was something.
///
/// # Errors
/// Where no node can be asked.
pub fn erase_everywhere(
    nodes: &Arc<dyn TextNodes>,
    entry: &BatchEntry,
    item: Option<&Item>,
) -> Result<(Vec<String>, bool), LedgerError> {
    let names = FileIds::from_key(entry.file.key);
    erase_on_nodes(nodes, names, item.map(|item| names.item(item, 0)))
}

/// Writes down what a file's folder holds.
fn write_draft(
    draft: &Path,
    path: &Path,
    (rules, rules_text): (&Rules, &str),
    submission: &Submission<'_>,
    books: &LedgerQueries<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let copy_path = draft.join("file");
    let copy = PaymentFilePart::create(&copy_path).map_err(io_error_at(&copy_path))?;
    let extract_path = draft.join("extract");
    let extract = PaymentFilePart::create(&extract_path).map_err(io_error_at(&extract_path))?;
    let texts_path = draft.join(texts::FILE_NAMES[0]);
    let texts = PaymentFilePart::create(&texts_path).map_err(io_error_at(&texts_path))?;
    let index_path = draft.join(payment_index::NAME);
    let index = PaymentFilePart::create(&index_path).map_err(io_error_at(&index_path))?;
    let outputs = Some([copy.clone(), extract.clone(), texts.clone(), index.clone()]);
    let inspected = inspect_and_copy(path, rules, submission, outputs, books, on_progress)?;
    copy.finish().map_err(io_error_at(&copy_path))?;
    extract.finish().map_err(io_error_at(&extract_path))?;
    texts.finish().map_err(io_error_at(&texts_path))?;
    index.finish().map_err(io_error_at(&index_path))?;
    let names = FileIds::from_key(inspected.file.key);
    let CheckedFile { shared_ids: shared, duplicates: twice, .. } = &inspected.checked;
    if !shared.is_empty() {
        // Only now it is known which items share an id.
        let shared = SharedIds { names: shared.clone(), duplicates: Some(twice.clone()) };
        let filed = StoredFile { directory: draft.to_owned(), rules: rules.clone(), ids: names };
        filed.write_texts(&mut Disambiguator::new(filed.file()?, shared), &mut |_| {})?;
    }
    texts::index(draft, names).map_err(io_error_at(&texts_path))?;
    let (shared, duplicates) = (hash_bytes(shared), hash_bytes(twice));
    let [_, disbursements, repayments] = inspected.checked.action_counts;
    let loans = (disbursements + repayments > 0).then_some((texts::HAS_LOANS, &b""[..]));
    let BatchFile { items, sum, ledger, .. } = inspected.file;
    let totals = totals(items, sum, ledger);
    let parts = [
        ("rules.toml", rules_text.as_bytes()),
        (TOTALS_FILE, totals.as_bytes()),
        (SHARED_IDS_FILE, &shared[..]),
        (DUPLICATES_FILE, &duplicates[..]),
    ];
    for (name, bytes) in parts.into_iter().chain(loans) {
        let path = draft.join(name);
        let mut file = File::create(&path).map_err(io_error_at(&path))?;
        file.write_all(bytes).and_then(|()| file.sync_all()).map_err(io_error_at(&path))?;
    }
    Ok(inspected)
}

fn hash_bytes(hashes: &HashSet<u64>) -> Vec<u8> {
    let mut hashes: Vec<u64> = hashes.iter().copied().collect();
    hashes.sort_unstable();
    hashes.iter().flat_map(|hash| hash.to_le_bytes()).collect()
}

/// In major units, a sum of a file as the registry keeps it: of one currency in its minor units, of several as a control
/// sum.
pub fn format_sum(file: &BatchFile, sum: Amount) -> String {
    if file.ledger.is_zero() {
        Sum(sum.get()).to_string()
    } else {
        crate::values::money(sum.get(), file.ledger.get())
    }
}
