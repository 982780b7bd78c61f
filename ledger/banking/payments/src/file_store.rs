//! On-disk store for payment files being processed. Each file has its own directory, which also holds the
//! rules it was accepted under and the outcomes of its items.
//!
//! A file is durable here before it is registered, so any file in this ledger's registry can be found here to
//! resume it or report on it. The directory name is the file's key followed by a prefix of its hash.

use crate::check::{CheckedFile, check};
use crate::encrypted::{self, PaymentFilePart};
use crate::extract::{Extract, ExtractWriter};
use crate::ids::FileIds;
use crate::item::{FileElement, Item, ItemSource, Sum, Texts};
use crate::item_outcomes::{RECORD_BYTES, Spool};
use crate::ledger::{LedgerError, PaymentLedger, known_accounts};
use crate::legacy_accounts::{KnownAccounts, ResolvingSource};
use crate::open::open;
use crate::payment_index::{self, IndexingSource};
use crate::reason::{FileError, Reason};
use crate::rules::Rules;
use crate::run::{FileRun, RunError, RunResult, run};
use crate::shared_ids::{Disambiguator, SharedIds};
pub use crate::submission::{FileInspection, Submission};
use crate::texts::{self, RecordWriter, RegistrationSummary, RemittanceStore, TextNodes, erase_on_nodes};
use crate::throttle::ThrottledSource;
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

/// Name of the file that lists the ids shared by several items.
const SHARED_IDS_FILE: &str = "twice";

/// Name of the file that lists the shared ids whose items are exact duplicates. Releases before 0.3.0 did not
/// write it and treated all shared ids as duplicates.
const DUPLICATES_FILE: &str = "twice.alike";

/// Name of the file that holds the totals, in the format of [`totals`]. Releases before 0.3.0 did not write
/// it.
const TOTALS_FILE: &str = "totals";

/// The payment file store. See the module documentation.
#[derive(Clone, Debug)]
pub struct FileStore {
    directory: PathBuf,
}

/// A payment file in the store.
#[derive(Debug)]
pub struct StoredFile {
    pub(crate) directory: PathBuf,
    /// The rules that the file was accepted under.
    pub rules: Rules,
    /// Derives the ids of the file's items.
    pub(crate) ids: FileIds,
}

/// An error from inspecting or storing a payment file.
#[derive(Debug)]
pub enum FileStoreError {
    /// The file was rejected.
    Rejected(FileError),
    /// An I/O error.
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

/// A reader that hashes its input, optionally copies it, and reports progress.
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

/// Reads a file to the end and summarises its contents without storing anything. `on_progress` is called with
/// the size in bytes of each chunk.
///
/// # Errors
/// Returns an error if the file is rejected.
pub fn inspect(
    path: &Path,
    rules: &Rules,
    submission: &Submission<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let books = LedgerQueries { commands: &|| 0, known: &|_| Ok(HashSet::new()) };
    inspect_and_copy(path, rules, submission, None, &books, on_progress)
}

/// The ledger queries that are needed while a file is read.
struct LedgerQueries<'b> {
    /// Returns the number of commands the ledger has received, so that reading can yield to other clients.
    commands: &'b dyn Fn() -> u64,
    /// Looks up which accounts exist.
    known: &'b KnownAccounts<'b>,
}

/// Inspects a file. `outputs` receives a copy of the file, its extract, the payer texts and a payment index.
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

/// Builds the registry record for a file.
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
    // A payment due on a holiday is made on the next business day.
    let rolled = |day| rules.holidays().map_or(day, |holidays| holidays.rolled(day));
    let first_on = checked.first_on.map_or(earliest, |requested| rolled(requested).max(earliest));
    Ok(BatchFile {
        key: FileIds::new(&head.initiator, &message_id).key(),
        message_id,
        // The key is derived from the full name; the registry stores the name truncated to its limit.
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

/// Returns a file's total as the registry records it.
fn sum_of(checked: &CheckedFile) -> Amount {
    let sum = if checked.ledger == 0 { checked.sum.0 } else { checked.minor };
    Amount::new(if checked.requests_amount_due { 0 } else { sum })
}

/// Formats a file's item count, total amount and numeric currency code.
fn totals(items: u64, sum: Amount, ledger: LedgerCode) -> String {
    format!("{items} {} {}", sum.get(), ledger.get())
}

/// Derives the content hash for a submission of only the new payments in a file. Submitting the complete file
/// under the same message id therefore counts as a different file.
pub fn content_of_new(content: [u8; 32]) -> [u8; 32] {
    Sha256::new().chain_update(content).chain_update(b"only new payments").finalize().into()
}

/// Validates an all-or-nothing file, which must contain only transfers for a single day. It runs as one
/// linked command if it fits, and through reservations otherwise.
fn check_all_or_nothing(checked: &CheckedFile, chain_max: usize) -> Result<Acceptance, FileError> {
    let rejected = |reason, message: String| Err(FileError::of(reason, "group header", message));
    if let Some((position, id, error)) = checked.listed_errors.first() {
        return rejected(
            error.reason,
            format!("item {position} '{id}': {}, and the file is all-or-nothing", error.message),
        );
    }
    if !checked.duplicates.is_empty() {
        return rejected(
            Reason::EndToEndDuplicate,
            "an id occurs twice, and the file is all-or-nothing".into(),
        );
    }
    let [_, disbursements, repayments] = checked.action_counts;
    if disbursements + repayments > 0 {
        let message = "all-or-nothing is supported for transfers only, not for loans".to_owned();
        return rejected(Reason::OperationInvalid, message);
    }
    if !checked.is_one_day {
        let message = "all items of an all-or-nothing file must be for the same day".to_owned();
        return rejected(Reason::DateInvalid, message);
    }
    let is_linked = usize::try_from(checked.items).is_ok_and(|items| items <= chain_max);
    Ok(if is_linked { Acceptance::Whole } else { Acceptance::Held })
}

impl FileStore {
    /// Creates a store in a directory. The directory is created when the first file is stored.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    /// Validates a file and stores it durably unless it is rejected. A file that is already registered is
    /// already stored, and resumes under the rules it was originally accepted under.
    ///
    /// # Errors
    /// Returns an error if the file is rejected or an I/O operation fails.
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
        let queries =
            LedgerQueries { commands: &|| books.command_count(), known: &|ids| known_accounts(books, ids) };
        let inspected = write_draft(&draft, path, (rules, rules_text), submission, &queries, on_progress);
        let has_no_day = books.business_date().is_ok_and(|known| known.is_none());
        let inspected =
            inspected.map(|inspected| if has_no_day { inspected.for_new_ledger(rules) } else { inspected });
        let result = inspected
            .and_then(|inspected| self.commit_draft(books, &draft, &inspected.file).map(|()| inspected));
        if result.is_err() {
            // Discard a rejected file. If removal fails, the next draft overwrites it.
            drop(fs::remove_dir_all(&draft));
        }
        result
    }

    /// Moves the draft to the file's final path, unless the file was already accepted.
    fn commit_draft<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        draft: &Path,
        file: &BatchFile,
    ) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        if directory.exists() {
            // If the registry cannot be queried, keep the stored file.
            let is_file =
                |entry: &BatchEntry| entry.file.key == file.key && entry.file.content == file.content;
            if books.batches(Some(&file.message_id)).map_or(true, |known| known.iter().any(is_file)) {
                return fs::remove_dir_all(draft).map_err(io_error_at(draft));
            }
            fs::remove_dir_all(&directory).map_err(io_error_at(&directory))?;
        }
        fs::rename(draft, &directory).map_err(io_error_at(&directory))?;
        File::open(&self.directory)
            .and_then(|directory| directory.sync_all())
            .map_err(io_error_at(&self.directory))
    }

    /// Returns the store's root directory.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns a path in the store for a file that is still being written.
    pub(crate) fn draft(&self, name: &str) -> Result<PathBuf, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        Ok(self.directory.join(name))
    }

    /// Replicates the payer texts of standing instructions to all cluster nodes. Returns the nodes that did
    /// not accept them.
    ///
    /// # Errors
    /// Same as [`StoredFile::replicate`].
    pub fn replicate_instruction_texts(
        &self,
        given: &RegistrationSummary,
        nodes: &dyn TextNodes,
    ) -> Result<Vec<String>, RunError> {
        let Some((directory, key)) = &given.texts else { return Ok(Vec::new()) };
        Ok(texts::replicate(directory, *key, nodes).map_err(io_error_at(directory))??)
    }

    /// Erases the texts of a standing instruction, locally and on the nodes. Returns the unreachable nodes
    /// and whether any text existed. The texts of payments that the instruction made are erased with their
    /// files.
    ///
    /// # Errors
    /// Returns an error if an I/O operation fails or no node is reachable.
    pub fn erase_instruction(
        &self,
        name: &str,
        nodes: Option<&Arc<dyn TextNodes>>,
    ) -> Result<(Vec<String>, bool), RunError> {
        let item = Item { end_to_end_id: name.to_owned(), ..Item::default() };
        let (mut missing, mut existed) = (Vec::new(), false);
        for (key, directory) in self.directories().filter(|(key, _)| texts::is_instruction_key(*key)) {
            let names = FileIds::from_key(key);
            existed |=
                texts::erase(&directory, names, names.item(&item, 0)).map_err(io_error_at(&directory))?;
        }
        let Some(nodes) = nodes else { return Ok((missing, existed)) };
        let keys = nodes.keys(false).map_err(LedgerError::from)?;
        for key in keys.into_iter().filter(|key| texts::is_instruction_key(*key)) {
            let names = FileIds::from_key(key);
            let (unreachable_nodes, existed_on_nodes) =
                erase_on_nodes(nodes, names, Some(names.item(&item, 0)))?;
            missing.extend(unreachable_nodes);
            existed |= existed_on_nodes;
        }
        Ok((missing, existed))
    }

    /// Lists the subdirectories whose names start with a file key.
    fn directories(&self) -> impl Iterator<Item = (u128, PathBuf)> {
        let directories =
            fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        directories.filter_map(|directory| {
            let (key, _) = directory.file_name()?.to_str()?.split_once('-')?;
            Some((u128::from_str_radix(key, 16).ok()?, directory))
        })
    }

    /// Returns the payer texts of the stored files.
    pub fn payer_texts(&self) -> RemittanceStore {
        RemittanceStore::new(self.directories().collect())
    }

    pub(crate) fn directory_of(&self, key: u128, content: &[u8; 32]) -> PathBuf {
        self.directory.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])))
    }

    /// Opens the stored file for a registry entry.
    ///
    /// # Errors
    /// Returns an error if the file is not in the store or its rules cannot be read.
    pub fn find(&self, entry: &BatchEntry) -> Result<StoredFile, FileStoreError> {
        self.open_stored(&entry.file)
    }

    /// Opens a stored file, whether or not it is registered.
    ///
    /// # Errors
    /// Same as [`Self::find`].
    pub fn open_stored(&self, file: &BatchFile) -> Result<StoredFile, FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        let path = directory.join("rules.toml");
        let text = fs::read_to_string(&path).map_err(io_error_at(&path))?;
        let rules =
            Rules::parse(&text).map_err(|message| FileError::format(path.display().to_string(), message))?;
        Ok(StoredFile { directory, rules, ids: FileIds::from_key(file.key) })
    }

    /// Removes a file that was stored but not registered.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be removed.
    pub fn remove(&self, file: &BatchFile) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        fs::remove_dir_all(&directory).map_err(io_error_at(&directory))
    }
}

impl StoredFile {
    /// Executes the file's due items, in as many passes as needed. `on_progress` receives the progress of
    /// each pass.
    ///
    /// # Errors
    /// See [`RunError`]. Completed work is preserved, and calling again resumes it. Nothing is executed if
    /// the file's totals differ from those in the registry.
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
            // The source itself marks duplicate items.
            let job = FileRun { entry: &entry, rules: &self.rules, duplicates: &HashSet::new(), today };
            let outcome = run(books, &job, &mut source, &mut spool, on_progress)?;
            if !outcome.state.is_decided() {
                return Ok(outcome);
            }
            // The file was decided by this run or was cancelled; reload its entry to find out which.
            let known = books.batches(Some(&entry.file.message_id))?;
            let key = entry.file.key;
            entry = known.into_iter().find(|known| known.file.key == key).unwrap_or(entry);
        }
    }

    /// Verifies the registered totals. The submitter declares them, and they determine whether the file needs
    /// approval.
    fn verify_totals(&self, registered: &BatchFile) -> Result<(), RunError> {
        if self.totals()? == totals(registered.items, registered.sum, registered.ledger) {
            return Ok(());
        }
        let message = "no payments were made: the file's item count, sum or currency differs from its registry \
             entry; cancel it and submit it under another message id";
        Err(FileError::of(Reason::ControlSumWrong, "", message).into())
    }

    /// Returns the totals that were calculated when the file was stored.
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

    /// Returns the file's contents from the beginning, read from its extract as far as one exists.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn source(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let (source, ids) = (self.raw_source()?, self.hashes(SHARED_IDS_FILE)?);
        if ids.is_empty() {
            return Ok(source);
        }
        let duplicates = if self.directory.join(DUPLICATES_FILE).exists() {
            Some(self.hashes(DUPLICATES_FILE)?)
        } else {
            None
        };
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

    /// Erases the payer texts of one payment or of all payments. The local copy of the file is deleted (the
    /// sender has the original); the ids and amounts needed for status reports are retained. Returns `false`
    /// if the file has no such payment.
    ///
    /// # Errors
    /// Returns an error if the extract cannot replace the copy of the file, or an I/O operation fails.
    pub fn erase(&self, item: Option<&Item>) -> Result<bool, FileStoreError> {
        if !self.verify_and_sync_extract(item)? {
            return Ok(false);
        }
        let copy = self.directory.join("file");
        let store = texts::FILE_NAMES.map(|name| self.directory.join(name));
        let has_store = store.iter().all(|path| path.exists());
        if let Some(item) = item.filter(|_| has_store) {
            texts::erase(&self.directory, self.ids, self.ids.item(item, 0))
                .map_err(io_error_at(&store[0]))?;
        }
        let text_files: &[PathBuf] = if item.is_none() { &store } else { &[] };
        for path in std::iter::once(&copy).chain(text_files).filter(|path| path.exists()) {
            fs::remove_file(path).map_err(io_error_at(path))?;
        }
        File::open(&self.directory)
            .and_then(|directory| directory.sync_all())
            .map_err(io_error_at(&self.directory))?;
        Ok(true)
    }

    /// Rewrites the payer texts of a file whose items do not carry them.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or an I/O operation fails.
    pub(crate) fn rewrite_texts(
        &self,
        texts: &mut dyn FnMut(&Item) -> Option<Texts>,
    ) -> Result<(), FileStoreError> {
        self.write_texts(self.source()?.as_mut(), &mut |item| item.texts = texts(item).map(Box::new))?;
        texts::index(&self.directory, self.ids).map_err(io_error_at(&self.directory))
    }

    /// Writes the payer texts from `source` after applying `change`. Does not write their index.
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

    /// Replicates the payer texts to all cluster nodes, once. Returns the nodes that did not accept them,
    /// each with the reason.
    ///
    /// # Errors
    /// Returns an error if the texts cannot be read or no node is reachable.
    pub fn replicate(&self, nodes: &dyn TextNodes) -> Result<Vec<String>, RunError> {
        let shared =
            texts::replicate(&self.directory, self.ids.key(), nodes).map_err(io_error_at(&self.directory))?;
        Ok(shared?)
    }

    /// Verifies that the extract covers the entire file and syncs it to disk. Returns whether the file
    /// contains the requested item.
    fn verify_and_sync_extract(&self, item: Option<&Item>) -> Result<bool, FileStoreError> {
        let path = self.directory.join("extract");
        let corrupt_extract = || Err(FileError::format("", "the file's extract is corrupt"));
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

    /// Opens the outcomes of the file's items.
    ///
    /// # Errors
    /// Returns an error if the outcomes cannot be opened.
    pub fn spool(&self) -> Result<Spool, FileStoreError> {
        let path = self.directory.join("outcomes");
        Spool::open(&path).map_err(io_error_at(&path))
    }

    /// Returns whether the item outcomes are stored here too. They are missing if the file was executed
    /// elsewhere.
    ///
    /// # Errors
    /// Returns an error if the outcomes file cannot be inspected.
    pub fn has_outcomes(&self, entry: &BatchEntry) -> Result<bool, FileStoreError> {
        has_outcomes(&self.directory, entry)
    }

    /// Reads the hashes of repeated ids from the named file.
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

/// Erases the payer texts of one payment or of all payments in a file on every cluster node, wherever the
/// file is stored. Returns the unreachable nodes, each with the reason, and whether any text existed.
///
/// # Errors
/// Returns an error if no node is reachable.
pub fn erase_everywhere(
    nodes: &Arc<dyn TextNodes>,
    entry: &BatchEntry,
    item: Option<&Item>,
) -> Result<(Vec<String>, bool), LedgerError> {
    let names = FileIds::from_key(entry.file.key);
    erase_on_nodes(nodes, names, item.map(|item| names.item(item, 0)))
}

/// Writes the contents of a payment file's directory.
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
        // The items that share an id are known only after the first pass.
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

/// Formats a file's registry sum in major units. The registry stores minor units for a single currency and a
/// control sum for several.
pub fn format_sum(file: &BatchFile, sum: Amount) -> String {
    if file.ledger.is_zero() {
        Sum(sum.get()).to_string()
    } else {
        crate::values::money(sum.get(), file.ledger.get())
    }
}
