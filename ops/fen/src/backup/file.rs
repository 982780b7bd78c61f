//! The file of a backup, `NUMBER_TIME_LEDGER.backup`. It is encrypted in chunks, so any damage fails authentication.
//!
//! ```text
//! "FEN BACKUP 1\n", the header as a line of JSON, then for each entry a line of JSON and, for a file, its blocks
//! block: the byte 0 for 64 KiB of zeros, or the byte 1 and the data; a file's last block may be shorter
//! ```
//! Blocks of zeros are omitted because the log's files are preallocated.

use super::{TextErasure, sync_directory};
use crate::progress;
use fen_customers::RecordErasure;
use fen_encryption::chunked::{OwnedDecryptingReader, is_encrypted, lacks_key_for};
use fen_encryption::{EncryptedWriter, FileContentReader, Keys};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

const MAGIC: &[u8; 13] = b"FEN BACKUP 1\n";
const BLOCK_BYTES: usize = 64 << 10;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// The name of a backup. Names are ordered by number, which does not depend on the clock.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct BackupName {
    pub(super) number: u64,
    /// The identity of the ledger, which a restore preserves.
    pub(super) ledger: String,
    pub(super) file_name: String,
}

impl BackupName {
    pub(super) fn new(number: u64, ledger: &str) -> Self {
        let time = jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%SZ");
        Self { number, ledger: ledger.to_owned(), file_name: format!("{number:06}_{time}_{ledger}.backup") }
    }

    fn parse(file_name: &str) -> Option<Self> {
        let (number, rest) = file_name.strip_suffix(".backup")?.split_once('_')?;
        let ledger = rest.split_once('_')?.1.to_owned();
        Some(Self { number: number.parse().ok()?, ledger, file_name: file_name.to_owned() })
    }

    /// Returns the backups in a directory, oldest first.
    pub(super) fn list(folder: &Path) -> io::Result<Vec<Self>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(folder)? {
            names.extend(entry?.file_name().to_str().and_then(Self::parse));
        }
        names.sort();
        Ok(names)
    }
}

/// What a restore can read without unpacking the backup.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) erased_records: BTreeSet<RecordErasure>,
    pub(super) erased_texts: BTreeSet<TextErasure>,
    /// The errors that verification found in the ledger.
    pub(super) faults: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    /// Relative to the data directory.
    path: PathBuf,
    /// `None` for a directory.
    bytes: Option<u64>,
}

fn block_sizes(bytes: u64) -> impl Iterator<Item = usize> {
    let size =
        move |offset| usize::try_from(bytes - offset).map_or(BLOCK_BYTES, |rest| rest.min(BLOCK_BYTES));
    (0..bytes).step_by(BLOCK_BYTES).map(size)
}

fn write_line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, value)?;
    out.write_all(b"\n")
}

fn write_entry(out: &mut impl Write, data: &Path, path: &Path) -> io::Result<()> {
    let mut file = File::open(data.join(path))?;
    let metadata = file.metadata()?;
    let bytes = metadata.is_file().then_some(metadata.len());
    write_line(out, &Entry { path: path.to_owned(), bytes })?;
    let mut buffer = vec![0; BLOCK_BYTES];
    for size in block_sizes(bytes.unwrap_or(0)) {
        file.read_exact(&mut buffer[..size])?;
        if buffer[..size] == ZEROS[..size] {
            out.write_all(&[0])?;
        } else {
            out.write_all(&[1])?;
            out.write_all(&buffer[..size])?;
        }
    }
    Ok(())
}

/// Writes a backup of these entries of a data directory, and returns its size.
pub(super) fn write(
    path: &Path,
    keys: Arc<Keys>,
    header: &Header,
    data: &Path,
    entries: &[PathBuf],
) -> io::Result<u64> {
    // The name is fixed, so that the next backup replaces the draft of an interrupted one.
    let draft = path.with_file_name("backup.draft");
    let file = File::options().create(true).write(true).truncate(false).open(&draft)?;
    file.try_lock().map_err(|error| io::Error::other(format!("cannot lock {}: {error}", draft.display())))?;
    file.set_len(0)?;
    let draft = tempfile::TempPath::try_from_path(draft)?;
    let mut out = EncryptedWriter::new(file, keys)?;
    out.write_all(MAGIC)?;
    write_line(&mut out, header)?;
    let bar = progress::items_progress_bar("backup", entries.len() as u64);
    for entry in bar.wrap_iter(entries.iter()) {
        write_entry(&mut out, data, entry)
            .map_err(|error| io::Error::other(format!("cannot copy {}: {error}", entry.display())))?;
    }
    bar.finish_and_clear();
    let file = out.finish()?;
    file.sync_all()?;
    draft.persist(path)?;
    sync_directory(&path.with_file_name("."))?;
    Ok(file.metadata()?.len())
}

/// An error from reading or unpacking a backup.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("it is encrypted with a backup key that was not given")]
    UnknownKey,
    #[error("it was written by a newer release")]
    NewerFormat,
    #[error("it is truncated or corrupt")]
    Corrupt,
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        if error.raw_os_error().is_some() { Self::Io(error) } else { Self::Corrupt }
    }
}

/// A backup whose header has been read.
pub(super) struct BackupReader {
    content: BufReader<OwnedDecryptingReader>,
    pub(super) header: Header,
}

impl BackupReader {
    pub(super) fn open(path: &Path, keys: &Arc<Keys>) -> Result<Self, ReadError> {
        let file = File::open(path)?;
        if !is_encrypted(&file)? {
            return Err(ReadError::Corrupt);
        }
        if lacks_key_for(&file, keys)? {
            return Err(ReadError::UnknownKey);
        }
        let content = FileContentReader::open(path, || Ok(Some(keys.clone())))?;
        let mut reader = Self { content: BufReader::new(content.into()), header: Header::default() };
        let mut magic = [0; MAGIC.len()];
        reader.content.read_exact(&mut magic)?;
        if magic != *MAGIC {
            return Err(ReadError::NewerFormat);
        }
        reader.header = reader.read_line()?.ok_or(ReadError::Corrupt)?;
        Ok(reader)
    }

    fn read_line<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        let mut line = Vec::new();
        if self.content.read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        serde_json::from_slice(&line).map_err(|_invalid| ReadError::Corrupt)
    }

    /// Writes the entries durably into a new directory.
    pub(super) fn unpack(&mut self, data: &Path) -> Result<(), ReadError> {
        fs::create_dir(data)?;
        let (mut directories, mut buffer) = (vec![data.to_owned()], vec![0; BLOCK_BYTES]);
        while let Some(Entry { path, bytes }) = self.read_line()? {
            if !path.components().all(|part| matches!(part, Component::Normal(_))) {
                return Err(ReadError::Corrupt);
            }
            let path = data.join(path);
            let Some(bytes) = bytes else {
                fs::create_dir(&path)?;
                directories.push(path);
                continue;
            };
            let mut file = File::create_new(path)?;
            for size in block_sizes(bytes) {
                let mut has_data = [0];
                self.content.read_exact(&mut has_data)?;
                if has_data == [0] {
                    file.write_all(&ZEROS[..size])?;
                } else {
                    self.content.read_exact(&mut buffer[..size])?;
                    file.write_all(&buffer[..size])?;
                }
            }
            file.sync_all()?;
        }
        Ok(directories.iter().try_for_each(|directory| sync_directory(directory))?)
    }
}
