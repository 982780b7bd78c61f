//! Optional encryption of payment files under the bank's key.
//!
//! `encryption.toml`, stored next to the payment files, names the key source, so every command that reads
//! them finds the key without configuration. The parts with personal data are encrypted: the copy of a file,
//! its parse cache, and the staged remittance texts. Outcomes are plaintext, because they contain only amounts
//! and statuses.
//!
//! **Invariants.** The key itself is never written here. Plaintext files remain readable. New files are
//! encrypted once a key is set, and [`encrypt_all`] encrypts the existing ones.

use crate::paced_write::SequentialFileWriter;
use fen_encryption::chunked::OwnedDecryptingReader;
use fen_encryption::{EncryptedWriter, FileContentReader, Keys};
use serde::Deserialize;
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// The file that names the key source.
const KEY_SETTINGS_FILE: &str = "encryption.toml";

/// The directory of files that were uploaded but not yet submitted.
pub(crate) const UPLOADS_DIR: &str = "uploads";

/// The parts of a payment file's directory that are encrypted.
const ENCRYPTED_FILE_NAMES: [&str; 4] = ["file", "extract", "texts", "payments.index"];

/// The source of the key: a file, or a command that prints it.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum KeySource {
    /// A file with the key as 64 hexadecimal digits. Older keys may follow on later lines.
    Key(PathBuf),
    /// A command that prints the keys in the same format, such as a key store's client.
    KeyCommand(String),
}

impl KeySource {
    /// Formats the source as the contents of the settings file.
    fn to_settings_text(&self) -> String {
        let (name, value) = match self {
            Self::Key(file) => ("key", file.display().to_string()),
            Self::KeyCommand(command) => ("key_command", command.clone()),
        };
        // TOML quotes strings the same way as JSON.
        format!("{name} = {}\n", serde_json::Value::from(value))
    }

    fn read(&self) -> io::Result<Arc<Keys>> {
        let keys = match self {
            Self::Key(file) => Keys::from_file(file),
            Self::KeyCommand(command) => Keys::from_command(command),
        };
        keys.map(Arc::new).map_err(|reason| io::Error::other(format!("key: {reason}")))
    }
}

/// A cache of keys by source. A key command may be slow or require user interaction.
static KEY_CACHE: Mutex<Option<HashMap<String, Arc<Keys>>>> = Mutex::new(None);

/// Returns the keys for the payment files in a directory, or `None` if they are not encrypted. `fresh`
/// bypasses the cache and reads the keys again.
fn load_keys(files: &Path, fresh: bool) -> io::Result<Option<Arc<Keys>>> {
    let settings = match fs::read_to_string(files.join(KEY_SETTINGS_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let mut cache = KEY_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let cache = cache.get_or_insert_default();
    if let Some(keys) = cache.get(&settings).filter(|_| !fresh) {
        return Ok(Some(keys.clone()));
    }
    let source = fen_tabular::from_toml::<KeySource>(&settings);
    let source = source.map_err(|error| io::Error::other(format!("{KEY_SETTINGS_FILE}: {error}")))?;
    let keys = source.read()?;
    cache.insert(settings, keys.clone());
    Ok(Some(keys))
}

/// Returns the root directory of all payment files, given the path of a part of one.
fn root_directory(part: &Path) -> &Path {
    part.parent().and_then(Path::parent).unwrap_or(Path::new(""))
}

/// Opens a part of a payment file, whether or not it is encrypted.
pub(crate) fn open(path: &Path) -> io::Result<FileContentReader> {
    // The key may have been rotated since it was cached.
    FileContentReader::open(path, || load_keys(root_directory(path), false)).or_else(|error| {
        if error.kind() == io::ErrorKind::NotFound {
            return Err(error);
        }
        FileContentReader::open(path, || load_keys(root_directory(path), true))
    })
}

/// Opens a part of a payment file for sequential reading.
pub(crate) fn read(path: &Path) -> io::Result<OwnedDecryptingReader> {
    open(path).map(OwnedDecryptingReader::from)
}

/// A writer for a new part of a payment file.
pub(crate) enum StorePartWriter {
    Plaintext(SequentialFileWriter),
    Encrypted(EncryptedWriter<SequentialFileWriter>),
}

impl StorePartWriter {
    /// Creates the part, encrypted if the directory has encryption enabled.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let keys = load_keys(root_directory(path), false)?;
        let file = SequentialFileWriter::new(File::create(path)?);
        Ok(match keys {
            None => Self::Plaintext(file),
            Some(keys) => Self::Encrypted(EncryptedWriter::new(file, keys)?),
        })
    }

    /// Finishes the part and makes it durable.
    pub(crate) fn finish(self) -> io::Result<()> {
        match self {
            Self::Plaintext(file) => file.finish(),
            Self::Encrypted(writer) => writer.finish()?.finish(),
        }
    }
}

impl Write for StorePartWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plaintext(file) => file.write(bytes),
            Self::Encrypted(writer) => writer.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Atomically rewrites a part under the newest key.
fn rewrite(path: &Path, keys: Arc<Keys>) -> io::Result<()> {
    let temp_path = path.with_extension("draft");
    let mut reader = read(path)?;
    let mut writer = EncryptedWriter::new(BufWriter::new(File::create(&temp_path)?), keys)?;
    io::copy(&mut reader, &mut writer)?;
    writer.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
    fs::rename(&temp_path, path)?;
    File::open(path.parent().unwrap_or(Path::new("")))?.sync_all()
}

/// Encrypts all existing and future payment files in a directory under this key. A repeated call resumes the
/// work. If a new key is listed before the old ones, all files are re-encrypted. Returns the number of files
/// rewritten and the total number of files.
///
/// # Errors
/// Returns an error if the key cannot be read or disk I/O fails.
pub fn encrypt_all(files: &Path, source: &KeySource) -> io::Result<(u64, u64)> {
    let keys = source.read()?;
    fs::create_dir_all(files)?;
    let temp_path = files.join(format!("{KEY_SETTINGS_FILE}.draft"));
    let mut file = File::create(&temp_path)?;
    file.write_all(source.to_settings_text().as_bytes()).and_then(|()| file.sync_all())?;
    fs::rename(&temp_path, files.join(KEY_SETTINGS_FILE))?;
    let _refreshed = self::load_keys(files, true)?;
    // A user who is still reviewing one of these uploads has to upload it again.
    match fs::remove_dir_all(files.join(UPLOADS_DIR)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let (mut written, mut total) = (0, 0);
    for directory in fs::read_dir(files)? {
        let directory = directory?.path();
        let parts =
            ENCRYPTED_FILE_NAMES.iter().map(|name| directory.join(name)).filter(|part| part.is_file());
        let mut was_rewritten = false;
        let mut has_parts = false;
        for part in parts {
            has_parts = true;
            if !open(&part)?.is_under_newest_key()? {
                rewrite(&part, keys.clone())?;
                was_rewritten = true;
            }
        }
        written += u64::from(was_rewritten);
        total += u64::from(has_parts);
    }
    Ok((written, total))
}
