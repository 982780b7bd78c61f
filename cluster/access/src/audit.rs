//! A node's audit log: one JSON object per line for each call, with the caller, the operation, the source
//! address and the outcome.
//!
//! A dedicated thread writes the log, so no call waits for the disk. Lines that overflow its queue are
//! dropped, and their count is recorded in the next line. When a file reaches
//! [`AuditFileLimits::file_bytes_max`], the log rotates to a new file named after the time of its first line. The
//! oldest files are deleted when there are more than [`AuditFileLimits::retained_files_max`], but only if a backup
//! has them, which an empty `.saved` file records. Each closed file gets an [`index`], so that the lines about
//! one customer or user can be found without a full scan.
//!
//! ```json
//! {"at":"2026-12-01T09:30:00.123Z","node":1,"who":"person/clerk-1","by":"certificate","from":"10.0.0.7","op":"write_off","call":"Ledger/Loans","ended":"refused","why":"..."}
//! ```

pub mod index;

use crate::operation::Operation;
use index::IndexEntry;
use jiff::Timestamp;
use memchr::memmem;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt as _, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

/// The capacity of the queue of lines waiting to be written.
const AUDIT_QUEUE_CAPACITY: usize = 16_384;
const LOG_FILE_PREFIX: &str = "audit-";
const LOG_FILE_SUFFIX: &str = ".jsonl";
const BACKED_UP_EXTENSION: &str = "saved";

/// The retention limits of the audit log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AuditFileLimits {
    /// The size at which a file is rotated.
    pub file_bytes_max: u64,
    /// The number of files to retain, including the open one. Files that no backup has are retained as well.
    pub retained_files_max: usize,
}

impl Default for AuditFileLimits {
    fn default() -> Self {
        Self { file_bytes_max: 64 << 20, retained_files_max: 64 }
    }
}

/// One line of the audit log.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditEntry {
    /// The time of the call, in UTC.
    #[serde(rename = "at")]
    pub timestamp: String,
    /// The node that handled the call.
    pub node: u64,
    /// The principal, or empty for an anonymous caller.
    #[serde(rename = "who")]
    pub principal: String,
    /// The approver, if the operation needed maker-checker approval.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "released_by")]
    pub approved_by: String,
    /// The authentication method: `certificate`, `token`, `proposal`, or empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "by")]
    pub authentication_method: String,
    /// The source address of the call.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "from")]
    pub source_address: String,
    /// The operation, as named in the operation table.
    #[serde(rename = "op")]
    pub operation: String,
    /// The subject of the operation, such as a loan.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "about")]
    pub subject: String,
    /// The API call that requested the operation.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "call")]
    pub api_call: String,
    /// The outcome: `answered`, `refused`, `busy` or `unavailable`.
    #[serde(rename = "ended")]
    pub outcome: String,
    /// The reason, if the call was rejected.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "why")]
    pub rejection_reason: String,
    /// The number of audit log lines dropped before this one.
    #[serde(skip_serializing_if = "is_zero")]
    #[serde(rename = "lost")]
    pub dropped_line_count: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Formats milliseconds since 1970 as an audit log timestamp.
pub fn format_timestamp(milliseconds: u64) -> String {
    let at = i64::try_from(milliseconds).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
    format!("{:.3}", at.unwrap_or(Timestamp::MAX))
}

/// A filter for audit log lines. Empty fields match everything.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditQuery {
    /// The principal, as either caller or approver.
    #[serde(rename = "who")]
    pub principal: String,
    /// The operation.
    #[serde(rename = "op")]
    pub operation: String,
    /// The earliest time, as a log timestamp or a prefix of one, such as a date.
    #[serde(rename = "from")]
    pub earliest_time: String,
    /// The latest time. A date includes the whole day.
    #[serde(rename = "to")]
    pub latest_time: String,
    /// The maximum number of lines. The most recent are returned.
    pub limit: usize,
    /// The subject: a customer, account, loan, file or certificate, given by number alone or with its type,
    /// as in `loan 17`; or the name of a principal whose roles were changed.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "about")]
    pub subject: String,
    /// Whether to return only attempted or completed changes, excluding reads.
    #[serde(skip_serializing_if = "is_false")]
    #[serde(rename = "changes")]
    pub excludes_reads: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
fn is_false(flag: &bool) -> bool {
    !*flag
}

impl AuditEntry {
    /// Returns whether the operation was an attempted or completed change. A preview that was answered is a read.
    pub fn is_change(&self) -> bool {
        let is_preview = self.subject.starts_with("preview only") && self.rejection_reason.is_empty();
        !is_preview && Operation::from_name(&self.operation).is_none_or(Operation::is_change)
    }

    /// Returns whether the entry is about the given subject.
    fn mentions_subject(&self, search_key: &str) -> bool {
        let (entry_subjects, queried) =
            (index::extract_search_terms(&self.subject), index::query_search_term(search_key));
        let is_one_word = !search_key.trim().contains(char::is_whitespace);
        queried.is_some_and(|queried| entry_subjects.contains(&queried))
            && (is_one_word || self.subject.contains(search_key.trim()))
    }
}

impl AuditQuery {
    fn matches(&self, entry: &AuditEntry) -> bool {
        // Timestamps of the same length and zone sort lexicographically. A shorter bound covers every
        // timestamp that starts with it.
        let is_late = !self.latest_time.is_empty()
            && entry.timestamp.get(..self.latest_time.len()).unwrap_or(&entry.timestamp)
                > self.latest_time.as_str();
        (self.principal.is_empty()
            || entry.principal == self.principal
            || entry.approved_by == self.principal)
            && (self.operation.is_empty() || entry.operation == self.operation)
            && entry.timestamp.as_str() >= self.earliest_time.as_str()
            && !is_late
            && (self.subject.is_empty() || entry.mentions_subject(&self.subject))
            && (!self.excludes_reads || entry.is_change())
    }

    /// Returns the index key for this query: the subject, which is the most selective, or else the principal.
    fn index_key(&self) -> Option<String> {
        let subject = index::query_search_term(&self.subject);
        subject.or_else(|| (!self.principal.is_empty()).then(|| self.principal.clone()))
    }
}

/// A node's audit log. See the module documentation. Dropping it writes all queued lines.
pub struct AuditLog {
    writer_queue: Option<SyncSender<AuditWriterMessage>>,
    dropped_line_count: Arc<AtomicU64>,
    writer_thread: Mutex<Option<JoinHandle<()>>>,
    directory: PathBuf,
}

/// The audit log file being written, which has no index yet, and the offsets of its lines that match an index key.
#[derive(Default)]
struct ActiveLogFileMatches {
    path: PathBuf,
    line_offsets: Vec<u32>,
}

enum AuditWriterMessage {
    /// A call and its time, in milliseconds since 1970.
    AppendEntry(u64, Box<AuditEntry>),
    /// Flushes all earlier lines, then replies with the offsets in the open file that match this key.
    Flush(Option<u32>, SyncSender<ActiveLogFileMatches>),
    /// Flushes all earlier lines and notes the closed files, then replies.
    BeginBackup(SyncSender<io::Result<()>>),
    CompleteBackup,
}

impl AuditLog {
    /// Opens the log in a directory, creating it with owner-only permissions if needed.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be created or written.
    pub fn open(directory: &Path, limits: AuditFileLimits) -> io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let (queue, lines) = sync_channel(AUDIT_QUEUE_CAPACITY);
        let dropped_line_count = Arc::new(AtomicU64::new(0));
        let mut files = AuditLogFiles {
            directory: directory.to_owned(),
            limits,
            open_file_and_size: None,
            open_file_path: PathBuf::new(),
            line_index_entries: Vec::new(),
            files_in_backup: Vec::new(),
        };
        files.reopen_last_file()?;
        let lost_count = dropped_line_count.clone();
        let writer = std::thread::Builder::new().name("fen-audit".to_owned());
        let writer = writer.spawn(move || run_writer(&lines, files, &lost_count))?;
        let closed = directory.to_owned();
        // Build missing indexes in the background. Until then, those files are scanned.
        std::thread::Builder::new()
            .name("fen-audit-index".to_owned())
            .spawn(move || index_closed_files(&closed))?;
        Ok(Self {
            writer_queue: Some(queue),
            dropped_line_count,
            writer_thread: Mutex::new(Some(writer)),
            directory: directory.to_owned(),
        })
    }

    /// Records a call at the given time, in milliseconds since 1970. Never blocks.
    pub fn record(&self, at_ms: u64, entry: AuditEntry) {
        let sent = self
            .writer_queue
            .as_ref()
            .map(|queue| queue.try_send(AuditWriterMessage::AppendEntry(at_ms, Box::new(entry))));
        if !matches!(sent, Some(Ok(()))) {
            self.dropped_line_count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Writes out the queued lines for a backup that is about to list the files. Blocks.
    ///
    /// # Errors
    /// Returns an error if the files cannot be listed.
    pub fn begin_backup(&self) -> io::Result<()> {
        let (done, begun) = sync_channel(1);
        let Some(queue) = &self.writer_queue else { return Ok(()) };
        let _ = queue.send(AuditWriterMessage::BeginBackup(done));
        // A writer that has exited has already written all that it could.
        begun.recv().unwrap_or(Ok(()))
    }

    /// Allows the deletion of the files that were closed at [`Self::begin_backup`]. Never blocks: if the queue is full,
    /// they stay until the next backup.
    pub fn complete_backup(&self) {
        if let Some(queue) = &self.writer_queue {
            let _full = queue.try_send(AuditWriterMessage::CompleteBackup);
        }
    }

    /// Returns the latest lines that match a query, oldest first. This reads files, so call it only where
    /// blocking is acceptable.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read.
    pub fn read(&self, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
        let (done, flushed) = sync_channel(1);
        let mut open = ActiveLogFileMatches::default();
        let key = query.index_key().map(|search_key| index::index_key(&search_key));
        if let Some(queue) = &self.writer_queue
            && queue.send(AuditWriterMessage::Flush(key, done)).is_ok()
        {
            // A writer that has exited has already written all that it could.
            open = flushed.recv().unwrap_or_default();
        }
        read_including_active_file(&self.directory, query, &open)
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        drop(self.writer_queue.take());
        if let Some(writer) = self.writer_thread.lock().take() {
            // The writer exits when its queue is closed.
            let _joined = writer.join();
        }
    }
}

/// Lists the log files in a directory, oldest first.
fn list_log_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if name.starts_with(LOG_FILE_PREFIX) && name.ends_with(LOG_FILE_SUFFIX) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Returns the latest lines in a directory that match a query, oldest first.
///
/// # Errors
/// Returns an error if a file cannot be read.
pub fn read(directory: &Path, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
    read_including_active_file(directory, query, &ActiveLogFileMatches::default())
}

fn read_including_active_file(
    directory: &Path,
    query: &AuditQuery,
    open: &ActiveLogFileMatches,
) -> io::Result<Vec<AuditEntry>> {
    let limit = if query.limit == 0 { usize::MAX } else { query.limit };
    let (files, mut found) = (list_log_files(directory)?, Vec::new());
    for (position, path) in files.iter().enumerate().rev() {
        // A file's name gives its start time, and therefore the end time of the previous file.
        if files
            .get(position + 1)
            .is_some_and(|next| log_file_start_time(next) < query.earliest_time.replace(':', ""))
        {
            break;
        }
        let to = query.latest_time.replace(':', "");
        let starts_at = log_file_start_time(path);
        if !to.is_empty() && starts_at.get(..to.len()).unwrap_or(&starts_at) > to.as_str() {
            continue;
        }
        let search_key = query.index_key();
        let offsets = match &search_key {
            Some(_) if open.path == *path => Some(open.line_offsets.clone()),
            Some(search_key) => index::find_line_offsets_for_key(path, index::index_key(search_key))?,
            None => None,
        };
        let mut file_entries = match offsets {
            Some(offsets) => matching_entries_at_offsets(path, &offsets, query, limit - found.len())?,
            None => scan_matching_entries(path, query, search_key.as_deref())?,
        };
        file_entries.append(&mut found);
        found = file_entries;
        if found.len() >= limit {
            break;
        }
    }
    Ok(found.split_off(found.len().saturating_sub(limit)))
}

/// Returns the time of a file's first line, without colons.
fn log_file_start_time(path: &Path) -> String {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let at = name.strip_prefix(LOG_FILE_PREFIX).unwrap_or(name);
    at.rsplit_once('-').map_or(at, |(at, _)| at).to_owned()
}

/// Returns all lines of a file that match a query. Lines that lack the search text are skipped without being
/// parsed.
fn scan_matching_entries(
    path: &Path,
    query: &AuditQuery,
    search_key: Option<&str>,
) -> io::Result<Vec<AuditEntry>> {
    // A subject cannot be matched as text, because a customer's number does not appear literally in their
    // account ids.
    let text = search_key
        .filter(|_| query.subject.is_empty())
        .map(|search_key| memmem::Finder::new(search_key).into_owned());
    let mut found = Vec::new();
    for line in BufReader::new(File::open(path)?).split(b'\n') {
        let line = line?;
        if text.as_ref().is_some_and(|text| text.find(&line).is_none()) {
            continue;
        }
        // Ignore a line that was torn by a power loss.
        let entry = serde_json::from_slice::<AuditEntry>(&line).ok();
        found.extend(entry.filter(|entry| query.matches(entry)));
    }
    Ok(found)
}

/// Returns the latest lines at these offsets that match a query, oldest first.
fn matching_entries_at_offsets(
    path: &Path,
    offsets: &[u32],
    query: &AuditQuery,
    limit: usize,
) -> io::Result<Vec<AuditEntry>> {
    let (file, mut found) = (File::open(path)?, Vec::new());
    for offset in offsets.iter().rev() {
        if found.len() >= limit {
            break;
        }
        let entry = read_entry_at(&file, u64::from(*offset))?;
        found.extend(entry.filter(|entry| query.matches(entry)));
    }
    found.reverse();
    Ok(found)
}

fn read_entry_at(file: &File, mut offset: u64) -> io::Result<Option<AuditEntry>> {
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

/// Builds missing indexes for files that an earlier release wrote without them.
fn index_closed_files(directory: &Path) -> io::Result<()> {
    let mut files = list_log_files(directory)?;
    // The last file is still open.
    files.pop();
    for lines in files.iter().filter(|lines| !index::index_path(lines).exists()) {
        index::write(lines, index::build_index_entries(lines)?)?;
    }
    Ok(())
}

/// The writer's state for the log files.
struct AuditLogFiles {
    directory: PathBuf,
    limits: AuditFileLimits,
    open_file_and_size: Option<(BufWriter<File>, u64)>,
    /// The path of the open file. Its line offsets are collected for its index.
    open_file_path: PathBuf,
    line_index_entries: Vec<IndexEntry>,
    /// The files that were closed when the latest backup began.
    files_in_backup: Vec<PathBuf>,
}

impl AuditLogFiles {
    /// Reopens the last file for appending.
    fn reopen_last_file(&mut self) -> io::Result<()> {
        if let Some(last) = list_log_files(&self.directory)?.pop() {
            let file = OpenOptions::new().append(true).open(&last)?;
            let mut length = file.metadata()?.len();
            let mut file = BufWriter::new(file);
            (self.line_index_entries, self.open_file_path) = (index::build_index_entries(&last)?, last);
            if length > 0 {
                length += 1;
                // Terminate a line that a power loss may have torn. Readers skip empty lines.
                file.write_all(b"\n")?;
            }
            self.open_file_and_size = Some((file, length));
        }
        Ok(())
    }

    fn append_entry(&mut self, entry: &AuditEntry) -> io::Result<()> {
        if self.open_file_and_size.as_ref().is_none_or(|(_, length)| *length >= self.limits.file_bytes_max) {
            self.rotate(&entry.timestamp)?;
        }
        let Some((file, length)) = &mut self.open_file_and_size else { return Ok(()) };
        let mut line = serde_json::to_vec(entry)?;
        line.push(b'\n');
        if let Ok(offset) = u32::try_from(*length) {
            self.line_index_entries.extend(index::entry_index_keys(entry).map(|key| (key, offset)));
        }
        *length += line.len() as u64;
        file.write_all(&line)
    }

    fn rotate(&mut self, at: &str) -> io::Result<()> {
        self.flush()?;
        let offsets = std::mem::take(&mut self.line_index_entries);
        if self.open_file_and_size.take().is_some() && index::write(&self.open_file_path, offsets).is_err() {
            // The file is scanned until a later start builds its index.
            self.open_file_path = PathBuf::new();
        }
        let existing = list_log_files(&self.directory)?;
        let name = |sequence: usize| {
            self.directory
                .join(format!("{LOG_FILE_PREFIX}{}-{sequence:03}{LOG_FILE_SUFFIX}", at.replace(':', "")))
        };
        // Several files may start in the same millisecond.
        let path = (0..usize::MAX).map(name).find(|path| !path.exists()).unwrap_or_default();
        let file = OpenOptions::new().append(true).create_new(true).mode(0o600).open(&path)?;
        self.open_file_path = path;
        self.open_file_and_size = Some((BufWriter::new(file), 0));
        let excess = (existing.len() + 1).saturating_sub(self.limits.retained_files_max.max(1));
        for file in existing.iter().take(excess) {
            if std::fs::remove_file(file.with_extension(BACKED_UP_EXTENSION)).is_err() {
                continue;
            }
            // A file from an earlier release may have no index.
            let _missing = std::fs::remove_file(index::index_path(file));
            std::fs::remove_file(file)?;
        }
        Ok(())
    }

    fn begin_backup(&mut self) -> io::Result<()> {
        let _unwritten = self.flush();
        self.files_in_backup = list_log_files(&self.directory)?;
        self.files_in_backup.retain(|file| *file != self.open_file_path);
        Ok(())
    }

    fn complete_backup(&mut self) {
        for file in self.files_in_backup.drain(..).filter(|file| file.exists()) {
            // Without the mark, the file is only retained for longer.
            let _unmarked = File::create(file.with_extension(BACKED_UP_EXTENSION));
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.open_file_and_size.as_mut().map_or(Ok(()), |(file, _)| file.flush())
    }
}

fn run_writer(lines: &Receiver<AuditWriterMessage>, mut files: AuditLogFiles, lost: &AtomicU64) {
    let mut next = lines.recv().ok();
    while let Some(message) = next {
        match message {
            AuditWriterMessage::AppendEntry(at_ms, mut entry) => {
                entry.timestamp = format_timestamp(at_ms);
                entry.dropped_line_count = lost.swap(0, Ordering::Relaxed);
                if files.append_entry(&entry).is_err() {
                    // The write failed. The next successful line reports how many were lost.
                    lost.fetch_add(entry.dropped_line_count + 1, Ordering::Relaxed);
                    files.open_file_and_size = None;
                }
            }
            AuditWriterMessage::BeginBackup(done) => _ = done.send(files.begin_backup()),
            AuditWriterMessage::CompleteBackup => files.complete_backup(),
            AuditWriterMessage::Flush(key, done) => {
                let _unwritten = files.flush();
                let matching = files.line_index_entries.iter().filter(|(line_key, _)| Some(*line_key) == key);
                let line_offsets = matching.map(|(_, offset)| *offset).collect();
                let _disconnected =
                    done.send(ActiveLogFileMatches { path: files.open_file_path.clone(), line_offsets });
            }
        }
        next = lines.try_recv().ok().or_else(|| {
            // The queue is empty, so flush to make the lines visible to readers.
            let _unwritten = files.flush();
            lines.recv().ok()
        });
    }
    let _unwritten = files.flush();
}
