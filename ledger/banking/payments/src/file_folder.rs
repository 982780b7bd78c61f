//! Where files lie while they are done: each in a folder of its own, with the rules it was taken under and the outcomes
//! of its items.
//!
//! A file is durable here before the registry knows it, so a file that the registry of these books knows is found
//! here, to go on with or to answer about. The folder's name is the file's key and the beginning of its hash.

use crate::books::{BooksFault, PaymentBooks, known_accounts};
use crate::check::{CheckedFile, check};
use crate::encrypted::{self, PaymentFilePart};
use crate::extract::{Extract, Extracting};
use crate::former_accounts::{KnownAccounts, Resolving};
use crate::ids::FileIds;
use crate::item::{FilePiece, Item, ItemSource, Sum, Texts};
use crate::item_outcomes::{RECORD_BYTES, Spool};
use crate::open::open;
use crate::pace::Paced;
use crate::payment_index::{self, Indexing};
use crate::reason::{FileFault, Reason};
use crate::rules::Rules;
use crate::run::{Ended, FileRun, RunFault, run};
use crate::shared_ids::{SharedIds, TellingApart};
pub use crate::submission::{Looked, Submission};
use crate::texts::{self, Given, Recording, TextNodes, Writings, erase_on_nodes};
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
const SHARED: &str = "twice";

/// The file of those that are the same items once more. Releases before 0.3.0 wrote none, and took all of them for that.
const ALIKE: &str = "twice.alike";

/// The file of what it comes to, as [`totals`] writes that. Releases before 0.3.0 wrote none.
const TOTALS: &str = "totals";

/// See the module's words.
#[derive(Clone, Debug)]
pub struct FileFolder {
    folder: PathBuf,
}

/// A file that lies on the desk.
#[derive(Debug)]
pub struct Filed {
    pub(crate) folder: PathBuf,
    /// The rules it was taken under.
    pub rules: Rules,
    /// The names of its items.
    pub(crate) names: FileIds,
}

/// Why a file could not be looked at or laid down.
#[derive(Debug)]
pub enum DeskFault {
    /// The file is refused.
    Refused(FileFault),
    /// The disk.
    Disk(PathBuf, io::Error),
}

impl std::fmt::Display for DeskFault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(fault) => fault.fmt(f),
            Self::Disk(path, error) => write!(f, "{}: {error}", path.display()),
        }
    }
}

impl std::error::Error for DeskFault {}

impl From<FileFault> for DeskFault {
    fn from(fault: FileFault) -> Self {
        Self::Refused(fault)
    }
}

impl From<DeskFault> for RunFault {
    fn from(fault: DeskFault) -> Self {
        match fault {
            DeskFault::Refused(fault) => Self::File(fault),
            DeskFault::Disk(path, error) => {
                Self::Spool(io::Error::new(error.kind(), format!("{}: {error}", path.display())))
            }
        }
    }
}

pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> DeskFault + use<> {
    let path = path.to_owned();
    move |error| DeskFault::Disk(path.clone(), error)
}

/// Reads through, into a hash and if it is to be kept a copy, and tells how far it is.
struct Copying<'a> {
    from: Box<dyn Read>,
    copy: Option<PaymentFilePart>,
    hash: Rc<RefCell<Sha256>>,
    watch: &'a mut dyn FnMut(u64),
}

impl Read for Copying<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.from.read(buffer)?;
        let piece = buffer.get(..size).unwrap_or_default();
        self.hash.borrow_mut().update(piece);
        if let Some(copy) = &mut self.copy {
            copy.write_all(piece)?;
        }
        (self.watch)(u64::try_from(size).unwrap_or(0));
        Ok(size)
    }
}

/// Reads a file to its end and says what it holds, without keeping anything. `watch` is told of every piece's bytes.
///
/// # Errors
/// Why it is refused.
pub fn look(
    path: &Path,
    rules: &Rules,
    submission: &Submission<'_>,
    watch: &mut dyn FnMut(u64),
) -> Result<Looked, DeskFault> {
    let books = AskedBooks { commands: &|| 0, known: &|_| Ok(HashSet::new()) };
    look_and_copy(path, rules, submission, None, &books, watch)
}

/// What books are asked for while a file is read.
struct AskedBooks<'b> {
    /// How many commands they have had, for others to go first.
    commands: &'b dyn Fn() -> u64,
    /// Which accounts they have.
    known: &'b KnownAccounts<'b>,
}

/// `kept` takes a copy of the file, an extract of it, what payers wrote, and an index of the payments.
fn look_and_copy(
    path: &Path,
    rules: &Rules,
    submission: &Submission<'_>,
    kept: Option<[PaymentFilePart; 4]>,
    books: &AskedBooks<'_>,
    watch: &mut dyn FnMut(u64),
) -> Result<Looked, DeskFault> {
    let from = uploads::open(path).map_err(at(path))?;
    let (copy, kept) = match kept {
        Some([copy, extract, texts, index]) => (Some(copy), Some((extract, texts, index))),
        None => (None, None),
    };
    let hash = Rc::new(RefCell::new(Sha256::new()));
    let copying = Copying { from, copy, hash: Rc::clone(&hash), watch };
    let source = Resolving::new(open(BufReader::with_capacity(1 << 20, copying), rules)?, books.known);
    let mut source = Paced::new(source, books.commands);
    let checked = match kept {
        Some((extract, texts, index)) => {
            let extracting = Extracting::new(source, extract, texts);
            let mut indexing = Indexing::new(extracting, index).map_err(at(path))?;
            let checked = check(&mut indexing, &mut |_| {})?;
            indexing.finish().and_then(Extracting::finish).map_err(at(path))?;
            checked
        }
        None => check(&mut source, &mut |_| {})?,
    };
    let content: [u8; 32] = hash.borrow_mut().finalize_reset().into();
    let file = describe(&checked, content, rules, submission)?;
    Ok(Looked { checked, file, begins_on: None })
}

/// How the registry is to know a file.
fn describe(
    checked: &CheckedFile,
    content: [u8; 32],
    rules: &Rules,
    submission: &Submission<'_>,
) -> Result<BatchFile, FileFault> {
    let head = &checked.head;
    let own = Some(head.message_id.as_str()).filter(|id| !id.is_empty());
    let message_id = match own.or(submission.message_id) {
        Some(id) => id.to_owned(),
        None => HEXLOWER.encode(&content[..16]),
    };
    let acceptance = match head.acceptance {
        Acceptance::Items => Acceptance::Items,
        Acceptance::Whole | Acceptance::Held => check_whole(checked, submission.chain_max)?,
    };
    let earliest = rules.earliest(submission.today, submission.now);
    // What is for a day off is done on the next business day.
    let rolled = |day| rules.holidays().map_or(day, |holidays| holidays.rolled(day));
    let first_on = checked.first_on.map_or(earliest, |stated| rolled(stated).max(earliest));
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
        needs_release: rules.needs_release(checked.sum),
    })
}

/// What a file comes to, as the registry has it.
fn sum_of(checked: &CheckedFile) -> Amount {
    let sum = if checked.ledger == 0 { checked.sum.0 } else { checked.minor };
    Amount::new(if checked.asks_for_due { 0 } else { sum })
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
fn check_whole(checked: &CheckedFile, chain_max: usize) -> Result<Acceptance, FileFault> {
    let refused = |reason, what: String| Err(FileFault::of(reason, "group header", what));
    if let Some((place, id, fault)) = checked.named.first() {
        return refused(
            fault.reason,
            format!("item {place} '{id}': {}, and all or none are asked for", fault.what),
        );
    }
    if !checked.twice.is_empty() {
        return refused(
            Reason::EndToEndDuplicate,
            "an id stands there twice, and all or none are asked for".into(),
        );
    }
    let [_, disbursements, repayments] = checked.acts;
    if disbursements + repayments > 0 {
        let what = "all or none can be asked for of transfers, and not of loans".to_owned();
        return refused(Reason::OperationInvalid, what);
    }
    if !checked.is_one_day {
        let what = "all or none are asked for of items for different days".to_owned();
        return refused(Reason::DateInvalid, what);
    }
    let is_linked = usize::try_from(checked.items).is_ok_and(|items| items <= chain_max);
    Ok(if is_linked { Acceptance::Whole } else { Acceptance::Held })
}

impl FileFolder {
    /// A desk in a folder, which is made when something is laid down.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into() }
    }

    /// Looks at a file and, unless it is refused, lays it down, durable. One that the registry knows lies here already, and
    /// goes on under the rules that it was taken under.
    ///
    /// # Errors
    /// Why it is refused, or what the disk says.
    pub fn lay_down<B: PaymentBooks + ?Sized>(
        &self,
        books: &B,
        path: &Path,
        (rules, rules_text): (&Rules, &str),
        submission: &Submission<'_>,
        watch: &mut dyn FnMut(u64),
    ) -> Result<Looked, DeskFault> {
        fs::create_dir_all(&self.folder).map_err(at(&self.folder))?;
        let draft = self.folder.join(format!("draft-{}", std::process::id()));
        if draft.exists() {
            fs::remove_dir_all(&draft).map_err(at(&draft))?;
        }
        fs::create_dir(&draft).map_err(at(&draft))?;
        let asked = AskedBooks { commands: &|| books.commands(), known: &|ids| known_accounts(books, ids) };
        let looked = lay_in(&draft, path, (rules, rules_text), submission, &asked, watch);
        let has_no_day = books.business_date().is_ok_and(|known| known.is_none());
        let looked = looked.map(|looked| if has_no_day { looked.on_new_books(rules) } else { looked });
        let laid = looked.and_then(|looked| self.put_in_place(books, &draft, &looked.file).map(|()| looked));
        if laid.is_err() {
            // What is refused is not kept; what can't be removed is overwritten by the next one.
            drop(fs::remove_dir_all(&draft));
        }
        laid
    }

    /// The draft takes the file's place, unless the file was taken before.
    fn put_in_place<B: PaymentBooks + ?Sized>(
        &self,
        books: &B,
        draft: &Path,
        file: &BatchFile,
    ) -> Result<(), DeskFault> {
        let folder = self.folder_of(file.key, &file.content);
        if folder.exists() {
            // Where the registry can't be asked, what lies here stays.
            let is_file =
                |entry: &BatchEntry| entry.file.key == file.key && entry.file.content == file.content;
            if books.batches(Some(&file.message_id)).map_or(true, |known| known.iter().any(is_file)) {
                return fs::remove_dir_all(draft).map_err(at(draft));
            }
            fs::remove_dir_all(&folder).map_err(at(&folder))?;
        }
        fs::rename(draft, &folder).map_err(at(&folder))?;
        File::open(&self.folder).and_then(|folder| folder.sync_all()).map_err(at(&self.folder))
    }

    /// Where all files lie.
    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// A place beside the files for one that is still being made.
    pub(crate) fn draft(&self, name: &str) -> Result<PathBuf, DeskFault> {
        fs::create_dir_all(&self.folder).map_err(at(&self.folder))?;
        Ok(self.folder.join(name))
    }

    /// Gives what payers wrote about standing instructions to all nodes of a cluster; names those that don't take it.
    ///
    /// # Errors
    /// As [`Filed::share`].
    pub fn share_given(&self, given: &Given, nodes: &dyn TextNodes) -> Result<Vec<String>, RunFault> {
        let Some((folder, key)) = &given.texts else { return Ok(Vec::new()) };
        Ok(texts::share(folder, *key, nodes).map_err(at(folder))??)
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
    ) -> Result<(Vec<String>, bool), RunFault> {
        let item = Item { end_to_end_id: name.to_owned(), ..Item::default() };
        let (mut missing, mut was_there) = (Vec::new(), false);
        for (key, folder) in self.folders().filter(|(key, _)| texts::is_given(*key)) {
            let names = FileIds::of_key(key);
            was_there |= texts::erase(&folder, names, names.item(&item, 0)).map_err(at(&folder))?;
        }
        let Some(nodes) = nodes else { return Ok((missing, was_there)) };
        let keys = nodes.keys(false).map_err(BooksFault::from)?;
        for key in keys.into_iter().filter(|key| texts::is_given(*key)) {
            let names = FileIds::of_key(key);
            let (silent, was_on_nodes) = erase_on_nodes(nodes, names, Some(names.item(&item, 0)))?;
            missing.extend(silent);
            was_there |= was_on_nodes;
        }
        Ok((missing, was_there))
    }

    /// What lies here in folders that begin with a key.
    fn folders(&self) -> impl Iterator<Item = (u128, PathBuf)> {
        let folders = fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        folders.filter_map(|folder| {
            let (key, _) = folder.file_name()?.to_str()?.split_once('-')?;
            Some((u128::from_str_radix(key, 16).ok()?, folder))
        })
    }

    /// What payers wrote in the files that lie here.
    pub fn writings(&self) -> Writings {
        Writings::new(self.folders().collect())
    }

    pub(crate) fn folder_of(&self, key: u128, content: &[u8; 32]) -> PathBuf {
        self.folder.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])))
    }

    /// A file of the registry, as it lies here.
    ///
    /// # Errors
    /// Where it doesn't lie here, or its rules can't be read.
    pub fn find(&self, entry: &BatchEntry) -> Result<Filed, DeskFault> {
        self.laid(&entry.file)
    }

    /// A file that was laid down, whether the registry knows it or not.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub fn laid(&self, file: &BatchFile) -> Result<Filed, DeskFault> {
        let folder = self.folder_of(file.key, &file.content);
        let path = folder.join("rules.toml");
        let text = fs::read_to_string(&path).map_err(at(&path))?;
        let rules =
            Rules::parse(&text).map_err(|what| FileFault::format(path.display().to_string(), what))?;
        Ok(Filed { folder, rules, names: FileIds::of_key(file.key) })
    }

    /// Removes a file that was laid down and is not entered in the registry.
    ///
    /// # Errors
    /// Where the disk does not let go of it.
    pub fn take_back(&self, file: &BatchFile) -> Result<(), DeskFault> {
        let folder = self.folder_of(file.key, &file.content);
        fs::remove_dir_all(&folder).map_err(at(&folder))
    }
}

impl Filed {
    /// Carries out what of the file is due, in as many passes as it takes. `watch` is told how far each is.
    ///
    /// # Errors
    /// See [`RunFault`]; what was done is kept, and the same call goes on. Nothing is done of a file that comes to something else than the
    /// registry was told.
    pub fn carry_out<B: PaymentBooks + ?Sized>(
        &self,
        books: &B,
        entry: &BatchEntry,
        today: Day,
        watch: &mut dyn FnMut(&BatchProgress),
    ) -> Result<Ended, RunFault> {
        self.hold_against(&entry.file)?;
        let mut spool = self.spool()?;
        let mut entry = entry.clone();
        loop {
            let known = |ids: &[AccountId]| known_accounts(books, ids);
            let mut source = Resolving::new(self.source()?, &known);
            // Its source tells what stands there twice.
            let job = FileRun { entry: &entry, rules: &self.rules, twice: &HashSet::new(), today };
            let ended = run(books, &job, &mut source, &mut spool, watch)?;
            if !ended.state.is_decided() {
                return Ok(ended);
            }
            // Decided, by this run or because it was cancelled: the entry tells.
            let known = books.batches(Some(&entry.file.message_id))?;
            let key = entry.file.key;
            entry = known.into_iter().find(|known| known.file.key == key).unwrap_or(entry);
        }
    }

    /// Who enters a file says what it comes to, and whether somebody has to release it hangs on that.
    fn hold_against(&self, entered: &BatchFile) -> Result<(), RunFault> {
        if self.totals()? == totals(entered.items, entered.sum, entered.ledger) {
            return Ok(());
        }
        let what = "nothing is paid: the file was entered with another number of items, sum or currency than it has; \
                    cancel it, and submit it under another message id";
        Err(FileFault::of(Reason::ControlSumWrong, "", what).into())
    }

    /// What the file comes to, as it was found when it was laid down.
    fn totals(&self) -> Result<String, DeskFault> {
        let path = self.folder.join(TOTALS);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let checked = check(self.source()?.as_mut(), &mut |_| {})?;
                Ok(totals(checked.items, sum_of(&checked), LedgerCode::new(checked.ledger)))
            }
            read => read.map_err(at(&path)),
        }
    }

    /// What the file says, from its beginning: out of its extract, as far as there is one.
    ///
    /// # Errors
    /// Where it can't be read.
    pub fn source(&self) -> Result<Box<dyn ItemSource + '_>, DeskFault> {
        let (source, names) = (self.untold()?, self.hashes(SHARED)?);
        if names.is_empty() {
            return Ok(source);
        }
        let alike = if self.folder.join(ALIKE).exists() { Some(self.hashes(ALIKE)?) } else { None };
        Ok(Box::new(TellingApart::new(source, SharedIds { names, alike })))
    }

    fn untold(&self) -> Result<Box<dyn ItemSource + '_>, DeskFault> {
        let Ok(extract) = encrypted::read(&self.folder.join("extract")) else { return self.file() };
        let file = || {
            self.file().map_err(|fault| match fault {
                DeskFault::Refused(fault) => fault,
                DeskFault::Disk(path, error) => {
                    FileFault::format(path.display().to_string(), error.to_string())
                }
            })
        };
        Ok(Box::new(Extract::new(BufReader::with_capacity(1 << 18, extract), file)))
    }

    fn file(&self) -> Result<Box<dyn ItemSource + '_>, DeskFault> {
        let path = self.folder.join("file");
        let file = encrypted::read(&path).map_err(at(&path))?;
        Ok(open(BufReader::with_capacity(1 << 20, file), &self.rules)?)
    }

    /// Erases what payers wrote: of one payment, or of all. The sender keeps the file; here its copy goes, and of what is needed
    /// to tell what became of it the ids and amounts stay. False where the file has no such payment.
    ///
    /// # Errors
    /// Where the file can't be told without its copy, or the disk fails.
    pub fn erase(&self, item: Option<&Item>) -> Result<bool, DeskFault> {
        if !self.keep_extract(item)? {
            return Ok(false);
        }
        let copy = self.folder.join("file");
        let store = texts::NAMES.map(|name| self.folder.join(name));
        let has_store = store.iter().all(|path| path.exists());
        if let Some(item) = item.filter(|_| has_store) {
            texts::erase(&self.folder, self.names, self.names.item(item, 0)).map_err(at(&store[0]))?;
        }
        let of_all: &[PathBuf] = if item.is_none() { &store } else { &[] };
        for path in std::iter::once(&copy).chain(of_all).filter(|path| path.exists()) {
            fs::remove_file(path).map_err(at(path))?;
        }
        File::open(&self.folder).and_then(|folder| folder.sync_all()).map_err(at(&self.folder))?;
        Ok(true)
    }

    /// Writes down anew what payers wrote, for a file whose items do not say it themselves.
    ///
    /// # Errors
    /// Where the file can't be read, or the disk fails.
    pub(crate) fn tell(&self, texts: &mut dyn FnMut(&Item) -> Option<Texts>) -> Result<(), DeskFault> {
        self.write_texts(self.source()?.as_mut(), &mut |item| item.texts = texts(item).map(Box::new))?;
        texts::index(&self.folder, self.names).map_err(at(&self.folder))
    }

    /// Writes what payers wrote, as a source tells it and `change` leaves it, without its index.
    fn write_texts(
        &self,
        source: &mut dyn ItemSource,
        change: &mut dyn FnMut(&mut Item),
    ) -> Result<(), DeskFault> {
        let path = self.folder.join(texts::NAMES[0]);
        let part = PaymentFilePart::create(&path).map_err(at(&path))?;
        let mut recording = Recording::new(part.clone());
        while let Some(mut piece) = source.next_piece()? {
            if let FilePiece::Item(item) = &mut piece {
                change(item);
            }
            recording.piece(&piece, source.format()).map_err(at(&path))?;
        }
        recording.finish().and_then(|()| part.finish()).map_err(at(&path))
    }

    /// Gives what payers wrote to all nodes of a cluster, once; names those that don't take it, with the reason.
    ///
    /// # Errors
    /// Where the texts can't be read, or no node can be asked.
    pub fn share(&self, nodes: &dyn TextNodes) -> Result<Vec<String>, RunFault> {
        let shared = texts::share(&self.folder, self.names.key(), nodes).map_err(at(&self.folder))?;
        Ok(shared?)
    }

    /// Makes sure that the extract tells the whole file, and is durable; says whether the file has the item that is asked for.
    fn keep_extract(&self, item: Option<&Item>) -> Result<bool, DeskFault> {
        let path = self.folder.join("extract");
        let lost = || Err(FileFault::format("", "the extract of the file is damaged"));
        let file = encrypted::read(&path).map_err(at(&path))?;
        let mut extract = Extract::new(BufReader::with_capacity(1 << 18, file), lost);
        let mut is_known = item.is_none();
        while let Some(piece) = extract.next_piece()? {
            let FilePiece::Item(known) = &piece else { continue };
            is_known |= item.is_some_and(|item| item.name() == known.name());
        }
        File::open(&path).and_then(|file| file.sync_all()).map_err(at(&path))?;
        Ok(is_known)
    }

    /// Its items' outcomes.
    ///
    /// # Errors
    /// Where they can't be opened.
    pub fn spool(&self) -> Result<Spool, DeskFault> {
        let path = self.folder.join("outcomes");
        Spool::open(&path).map_err(at(&path))
    }

    /// Whether what became of its items lies here too: a file that was done from elsewhere is here without it.
    ///
    /// # Errors
    /// Where the outcomes can't be looked at.
    pub fn is_answered(&self, entry: &BatchEntry) -> Result<bool, DeskFault> {
        is_answered(&self.folder, entry)
    }

    /// Hashes of ids that were found more than once, from the file of this name.
    fn hashes(&self, name: &str) -> Result<HashSet<u64>, DeskFault> {
        let path = self.folder.join(name);
        let bytes = fs::read(&path).map_err(at(&path))?;
        let words = bytes.chunks_exact(8);
        Ok(words.map(|word| u64::from_le_bytes(word.try_into().unwrap_or_default())).collect())
    }
}

pub(crate) fn is_answered(folder: &Path, entry: &BatchEntry) -> Result<bool, DeskFault> {
    let path = folder.join("outcomes");
    match fs::metadata(&path) {
        Ok(found) => Ok(found.len() >= entry.file.items * RECORD_BYTES as u64),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(at(&path)(error)),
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
) -> Result<(Vec<String>, bool), BooksFault> {
    let names = FileIds::of_key(entry.file.key);
    erase_on_nodes(nodes, names, item.map(|item| names.item(item, 0)))
}

/// Writes down what a file's folder holds.
fn lay_in(
    draft: &Path,
    path: &Path,
    (rules, rules_text): (&Rules, &str),
    submission: &Submission<'_>,
    books: &AskedBooks<'_>,
    watch: &mut dyn FnMut(u64),
) -> Result<Looked, DeskFault> {
    let copy_path = draft.join("file");
    let copy = PaymentFilePart::create(&copy_path).map_err(at(&copy_path))?;
    let extract_path = draft.join("extract");
    let extract = PaymentFilePart::create(&extract_path).map_err(at(&extract_path))?;
    let texts_path = draft.join(texts::NAMES[0]);
    let texts = PaymentFilePart::create(&texts_path).map_err(at(&texts_path))?;
    let index_path = draft.join(payment_index::NAME);
    let index = PaymentFilePart::create(&index_path).map_err(at(&index_path))?;
    let kept = Some([copy.clone(), extract.clone(), texts.clone(), index.clone()]);
    let looked = look_and_copy(path, rules, submission, kept, books, watch)?;
    copy.finish().map_err(at(&copy_path))?;
    extract.finish().map_err(at(&extract_path))?;
    texts.finish().map_err(at(&texts_path))?;
    index.finish().map_err(at(&index_path))?;
    let names = FileIds::of_key(looked.file.key);
    let CheckedFile { shared, twice, .. } = &looked.checked;
    if !shared.is_empty() {
        // Only now it is known which items share an id.
        let shared = SharedIds { names: shared.clone(), alike: Some(twice.clone()) };
        let filed = Filed { folder: draft.to_owned(), rules: rules.clone(), names };
        filed.write_texts(&mut TellingApart::new(filed.file()?, shared), &mut |_| {})?;
    }
    texts::index(draft, names).map_err(at(&texts_path))?;
    let (shared, alike) = (hash_bytes(shared), hash_bytes(twice));
    let [_, disbursements, repayments] = looked.checked.acts;
    let loans = (disbursements + repayments > 0).then_some((texts::HAS_LOANS, &b""[..]));
    let BatchFile { items, sum, ledger, .. } = looked.file;
    let totals = totals(items, sum, ledger);
    let parts = [
        ("rules.toml", rules_text.as_bytes()),
        (TOTALS, totals.as_bytes()),
        (SHARED, &shared[..]),
        (ALIKE, &alike[..]),
    ];
    for (name, bytes) in parts.into_iter().chain(loans) {
        let path = draft.join(name);
        let mut file = File::create(&path).map_err(at(&path))?;
        file.write_all(bytes).and_then(|()| file.sync_all()).map_err(at(&path))?;
    }
    Ok(looked)
}

fn hash_bytes(hashes: &HashSet<u64>) -> Vec<u8> {
    let mut hashes: Vec<u64> = hashes.iter().copied().collect();
    hashes.sort_unstable();
    hashes.iter().flat_map(|hash| hash.to_le_bytes()).collect()
}

/// In major units, a sum of a file as the registry keeps it: of one currency in its minor units, of several as a control
/// sum.
pub fn print_sum(file: &BatchFile, sum: Amount) -> String {
    if file.ledger.is_zero() {
        Sum(sum.get()).to_string()
    } else {
        crate::figure::money(sum.get(), file.ledger.get())
    }
}
