//! The audit stream of a node: one JSON object a line for each call, with who asked, for what, from where, and how it ended.
//!
//! A thread of its own writes it, so that no call waits for the disk; lines that do not fit its queue are counted, and their
//! number is the next line. A file that has grown to [`AuditFileLimits::file_bytes`] is closed and another one begun, named by the
//! moment of its first line; the oldest go when there are more than [`AuditFileLimits::files`]. A closed file gets an [`index`] beside it, by
//! which what concerns one customer or one person is found without reading all lines.
//!
//! ```json
//! {"at":"2026-12-01T09:30:00.123Z","node":1,"who":"person/clerk-1","by":"certificate","from":"10.0.0.7","op":"write_off","call":"Ledger/Loans","ended":"refused","why":"..."}
//! ```

pub mod index;

use crate::operation::Operation;
use index::IndexEntry;
use jiff::Timestamp;
use memchr::memmem;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt as _, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

/// Lines that wait for the disk.
const QUEUE_CAPACITY: usize = 16_384;
const PREFIX: &str = "audit-";
const SUFFIX: &str = ".jsonl";

/// How much of it is kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AuditFileLimits {
    /// A file is closed when it is so long.
    pub file_bytes: u64,
    /// So many files are kept, the open one among them.
    pub files: usize,
}

impl Default for AuditFileLimits {
    fn default() -> Self {
        Self { file_bytes: 64 << 20, files: 64 }
    }
}

/// One line.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditEntry {
    /// When, in UTC.
    pub at: String,
    /// On which node.
    pub node: u64,
    /// The principal; empty where nobody was named.
    pub who: String,
    /// The second person, where something was done that needed one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub released_by: String,
    /// How the principal is known: `certificate`, `token`, `proposal`, or nothing.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub by: String,
    /// The address that the call came from.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub from: String,
    /// The operation, by the names of the table.
    pub op: String,
    /// What it was about, such as a loan.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// The call that asked for it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub call: String,
    /// `answered`, `refused`, `busy`, `unavailable`, or `would_be_refused` while grants are only watched.
    pub ended: String,
    /// Why, where it was refused.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// How many lines are missing before this one.
    #[serde(skip_serializing_if = "is_zero")]
    pub lost: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// The moment as lines have it, from milliseconds since 1970.
pub fn format_timestamp(milliseconds: u64) -> String {
    let at = i64::try_from(milliseconds).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
    format!("{:.3}", at.unwrap_or(Timestamp::MAX))
}

/// Which lines somebody wants to see; what is empty is no test.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditQuery {
    /// The principal, who asked or released.
    pub who: String,
    /// The operation.
    pub op: String,
    /// The first moment, as lines have it, or the beginning of one: a day.
    pub from: String,
    /// The last one; of a day all.
    pub to: String,
    /// At most so many, the latest.
    pub limit: usize,
    /// Whom or what it was about: a customer, an account, a loan, a file, a certificate, by the number alone or with its word, `loan 17`; or
    /// somebody whose roles were changed, by the name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// Only what changed something, or was to; not what was looked at.
    #[serde(skip_serializing_if = "is_false")]
    pub changes: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
fn is_false(flag: &bool) -> bool {
    !*flag
}

impl AuditEntry {
    /// Whether it changed something, or was to.
    pub fn is_change(&self) -> bool {
        Operation::from_name(&self.op).is_none_or(Operation::is_change)
    }

    /// Whether it was about this.
    fn is_about(&self, search_key: &str) -> bool {
        let (entry_subjects, queried) = (index::subjects(&self.about), index::query_subject(search_key));
        let is_one_word = !search_key.trim().contains(char::is_whitespace);
        queried.is_some_and(|queried| entry_subjects.contains(&queried))
            && (is_one_word || self.about.contains(search_key.trim()))
    }
}

impl AuditQuery {
    fn matches(&self, entry: &AuditEntry) -> bool {
        // Moments of one length and zone lie in the order of their letters; a shorter one stands for all that begin with it.
        let is_late =
            !self.to.is_empty() && entry.at.get(..self.to.len()).unwrap_or(&entry.at) > self.to.as_str();
        (self.who.is_empty() || entry.who == self.who || entry.released_by == self.who)
            && (self.op.is_empty() || entry.op == self.op)
            && entry.at.as_str() >= self.from.as_str()
            && !is_late
            && (self.about.is_empty() || entry.is_about(&self.about))
            && (!self.changes || entry.is_change())
    }

    /// What lines are looked up by: the subject, of which there are fewest lines, or the person.
    fn key(&self) -> Option<String> {
        let subject = index::query_subject(&self.about);
        subject.or_else(|| (!self.who.is_empty()).then(|| self.who.clone()))
    }
}

/// See the module. Dropped, it writes what waits.
pub struct AuditLog {
    queue: Option<SyncSender<Message>>,
    lost: Arc<AtomicU64>,
    writer: Mutex<Option<JoinHandle<()>>>,
    directory: PathBuf,
}

/// The file that is written to, and where its lines of a key are: it has no index yet.
#[derive(Default)]
struct OpenFileOffsets {
    path: PathBuf,
    offsets: Vec<u32>,
}

enum Message {
    /// A call, and when it was, in milliseconds since 1970.
    Line(u64, Box<AuditEntry>),
    /// Answered when everything before it is in the file, with the places in the open one that have this key.
    Flush(Option<u32>, SyncSender<OpenFileOffsets>),
}

impl AuditLog {
    /// Goes on in this folder; made if there is none, and for its owner alone.
    ///
    /// # Errors
    /// The folder cannot be made or written.
    pub fn open(directory: &Path, limits: AuditFileLimits) -> io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let (queue, lines) = sync_channel(QUEUE_CAPACITY);
        let lost = Arc::new(AtomicU64::new(0));
        let mut files =
            LogFiles { directory: directory.to_owned(), limits, open: None, path: PathBuf::new(), offsets: Vec::new() };
        files.resume()?;
        let lost_count = lost.clone();
        let writer = std::thread::Builder::new().name("fen-audit".to_owned());
        let writer = writer.spawn(move || write(&lines, files, &lost_count))?;
        let closed = directory.to_owned();
        // Nobody waits for it: until it is done, such files are read line by line.
        std::thread::Builder::new()
            .name("fen-audit-index".to_owned())
            .spawn(move || index_closed(&closed))?;
        Ok(Self { queue: Some(queue), lost, writer: Mutex::new(Some(writer)), directory: directory.to_owned() })
    }

    /// Adds a line for a call of this moment, in milliseconds since 1970. Never waits.
    pub fn record(&self, at_ms: u64, entry: AuditEntry) {
        let sent = self.queue.as_ref().map(|queue| queue.try_send(Message::Line(at_ms, Box::new(entry))));
        if !matches!(sent, Some(Ok(()))) {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The latest lines that a query takes, oldest first. Reads files: to be called where that may take its time.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn read(&self, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
        let (done, flushed) = sync_channel(1);
        let mut open = OpenFileOffsets::default();
        let key = query.key().map(|search_key| index::key(&search_key));
        if let Some(queue) = &self.queue
            && queue.send(Message::Flush(key, done)).is_ok()
        {
            // A writer that has ended has written what it could.
            open = flushed.recv().unwrap_or_default();
        }
        read_with_open_file(&self.directory, query, &open)
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        drop(self.queue.take());
        if let Some(writer) = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // It ends with its queue.
            let _joined = writer.join();
        }
    }
}

/// The files of a folder, oldest first.
fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if name.starts_with(PREFIX) && name.ends_with(SUFFIX) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// The latest lines in a folder that a query takes, oldest first.
///
/// # Errors
/// A file cannot be read.
pub fn read(directory: &Path, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
    read_with_open_file(directory, query, &OpenFileOffsets::default())
}

fn read_with_open_file(directory: &Path, query: &AuditQuery, open: &OpenFileOffsets) -> io::Result<Vec<AuditEntry>> {
    let limit = if query.limit == 0 { usize::MAX } else { query.limit };
    let (files, mut found) = (files(directory)?, Vec::new());
    for (position, path) in files.iter().enumerate().rev() {
        // Names tell when files begin, and so when the one before has ended.
        if files.get(position + 1).is_some_and(|next| start_time(next) < query.from.replace(':', "")) {
            break;
        }
        let to = query.to.replace(':', "");
        let starts_at = start_time(path);
        if !to.is_empty() && starts_at.get(..to.len()).unwrap_or(&starts_at) > to.as_str() {
            continue;
        }
        let search_key = query.key();
        let offsets = match &search_key {
            Some(_) if open.path == *path => Some(open.offsets.clone()),
            Some(search_key) => index::find(path, index::key(search_key))?,
            None => None,
        };
        let mut file_entries = match offsets {
            Some(offsets) => lines_at(path, &offsets, query, limit - found.len())?,
            None => scan(path, query, search_key.as_deref())?,
        };
        file_entries.append(&mut found);
        found = file_entries;
        if found.len() >= limit {
            break;
        }
    }
    Ok(found.split_off(found.len().saturating_sub(limit)))
}

/// When the first line of a file was written, without colons.
fn start_time(path: &Path) -> String {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let at = name.strip_prefix(PREFIX).unwrap_or(name);
    at.rsplit_once('-').map_or(at, |(at, _)| at).to_owned()
}

/// All lines of a file that a query takes. Those without the wanted text are not even read as JSON.
fn scan(path: &Path, query: &AuditQuery, search_key: Option<&str>) -> io::Result<Vec<AuditEntry>> {
    // A customer's number does not stand in the ids of his accounts.
    let text =
        search_key.filter(|_| query.about.is_empty()).map(|search_key| memmem::Finder::new(search_key).into_owned());
    let mut found = Vec::new();
    for line in BufReader::new(File::open(path)?).split(b'\n') {
        let line = line?;
        if text.as_ref().is_some_and(|text| text.find(&line).is_none()) {
            continue;
        }
        // A line that was torn by a power cut is no line.
        let entry = serde_json::from_slice::<AuditEntry>(&line).ok();
        found.extend(entry.filter(|entry| query.matches(entry)));
    }
    Ok(found)
}

/// The latest lines among those at these places that a query takes, oldest first.
fn lines_at(path: &Path, offsets: &[u32], query: &AuditQuery, limit: usize) -> io::Result<Vec<AuditEntry>> {
    let (file, mut found) = (File::open(path)?, Vec::new());
    for offset in offsets.iter().rev() {
        if found.len() >= limit {
            break;
        }
        let entry = line_at(&file, u64::from(*offset))?;
        found.extend(entry.filter(|entry| query.matches(entry)));
    }
    found.reverse();
    Ok(found)
}

fn line_at(file: &File, mut offset: u64) -> io::Result<Option<AuditEntry>> {
    let (mut line, mut buffer) = (Vec::new(), [0; 1_024]);
    loop {
        let length = file.read_at(&mut buffer, offset)?;
        let end = buffer[..length].iter().position(|byte| *byte == b'\n');
        line.extend_from_slice(&buffer[..end.unwrap_or(length)]);
        if end.is_some() || length == 0 {
            return Ok(serde_json::from_slice(&line).ok());
        }
        offset += length as u64;
    }
}

/// Makes what is missing of indexes: an earlier release has written files without them.
fn index_closed(directory: &Path) -> io::Result<()> {
    let mut files = files(directory)?;
    // The last one is open.
    files.pop();
    for lines in files.iter().filter(|lines| !index::path_of(lines).exists()) {
        index::write(lines, index::build_entries(lines)?)?;
    }
    Ok(())
}

/// The files as they are written.
struct LogFiles {
    directory: PathBuf,
    limits: AuditFileLimits,
    open: Option<(BufWriter<File>, u64)>,
    /// Which it is, and where its lines are, for its index.
    path: PathBuf,
    offsets: Vec<IndexEntry>,
}

impl LogFiles {
    /// The last file is gone on with.
    fn resume(&mut self) -> io::Result<()> {
        if let Some(last) = files(&self.directory)?.pop() {
            let file = OpenOptions::new().append(true).open(&last)?;
            let mut length = file.metadata()?.len();
            let mut file = BufWriter::new(file);
            (self.offsets, self.path) = (index::build_entries(&last)?, last);
            if length > 0 {
                length += 1;
                // Behind a line that a power cut may have torn; an empty one is passed over.
                file.write_all(b"\n")?;
            }
            self.open = Some((file, length));
        }
        Ok(())
    }

    fn add(&mut self, entry: &AuditEntry) -> io::Result<()> {
        if self.open.as_ref().is_none_or(|(_, length)| *length >= self.limits.file_bytes) {
            self.rotate(&entry.at)?;
        }
        let Some((file, length)) = &mut self.open else { return Ok(()) };
        let mut line = serde_json::to_vec(entry)?;
        line.push(b'\n');
        if let Ok(offset) = u32::try_from(*length) {
            self.offsets.extend(index::keys(entry).map(|key| (key, offset)));
        }
        *length += line.len() as u64;
        file.write_all(&line)
    }

    fn rotate(&mut self, at: &str) -> io::Result<()> {
        self.flush()?;
        let offsets = std::mem::take(&mut self.offsets);
        if self.open.take().is_some() && index::write(&self.path, offsets).is_err() {
            // Its lines are read one by one until a later start makes it.
            self.path = PathBuf::new();
        }
        let existing = files(&self.directory)?;
        let name =
            |sequence: usize| self.directory.join(format!("{PREFIX}{}-{sequence:03}{SUFFIX}", at.replace(':', "")));
        // Several may begin in one millisecond.
        let path = (0..usize::MAX).map(name).find(|path| !path.exists()).unwrap_or_default();
        let file = OpenOptions::new().append(true).create_new(true).mode(0o600).open(&path)?;
        self.path = path;
        self.open = Some((BufWriter::new(file), 0));
        let excess = (existing.len() + 1).saturating_sub(self.limits.files.max(1));
        for file in existing.iter().take(excess) {
            // One of an earlier release may have none.
            let _missing = std::fs::remove_file(index::path_of(file));
            std::fs::remove_file(file)?;
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.open.as_mut().map_or(Ok(()), |(file, _)| file.flush())
    }
}

fn write(lines: &Receiver<Message>, mut files: LogFiles, lost: &AtomicU64) {
    let mut next = lines.recv().ok();
    while let Some(message) = next {
        match message {
            Message::Line(at_ms, mut entry) => {
                entry.at = format_timestamp(at_ms);
                entry.lost = lost.swap(0, Ordering::Relaxed);
                if files.add(&entry).is_err() {
                    // The disk takes nothing now: what is missing is told by the first line that it takes again.
                    lost.fetch_add(entry.lost + 1, Ordering::Relaxed);
                    files.open = None;
                }
            }
            Message::Flush(key, done) => {
                let _unwritten = files.flush();
                let matching = files.offsets.iter().filter(|(line_key, _)| Some(*line_key) == key);
                let offsets = matching.map(|(_, offset)| *offset).collect();
                let _disconnected = done.send(OpenFileOffsets { path: files.path.clone(), offsets });
            }
        }
        next = lines.try_recv().ok().or_else(|| {
            // Nothing waits: what there is may be read.
            let _unwritten = files.flush();
            lines.recv().ok()
        });
    }
    let _unwritten = files.flush();
}
