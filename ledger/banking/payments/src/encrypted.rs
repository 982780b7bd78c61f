//! Payment files that nobody reads without the bank's key, where it asked for that.
//!
//! A file beside the payment files, `encryption.toml`, names where the key comes from; so every command that reads them finds it, and none has to
//! be told. Encrypted is what has personal data: the copy of a file, its extract, and what payers wrote. Outcomes are in the clear, as
//! they have amounts and statuses only.
//!
//! **Invariants.** The key itself is never written here. Plain files are read as before; what is new is encrypted from then on, and
//! [`encrypt_all`] takes what was there.

use crate::paced_write::Stream;
use fen_encryption::chunked::OwnedReader;
use fen_encryption::{EncryptedWriter, FileContent, Keys};
use serde::Deserialize;
use std::cell::RefCell;
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read as _, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

/// Names where the key comes from.
const SETTINGS: &str = "encryption.toml";

/// The folder of files that were sent and not submitted yet.
pub(crate) const UPLOADS: &str = "uploads";

/// What of a payment file's folder is encrypted.
const ENCRYPTED_PARTS: [&str; 5] = ["file", "extract", "texts", "texts.index", "payments.index"];

/// Where the key comes from: a file, or a command that prints it.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum KeySource {
    /// The file with the key, 64 hexadecimal digits; older ones may stand below.
    Key(PathBuf),
    /// The same from a command, as a key store's own program.
    KeyCommand(String),
}

impl KeySource {
    /// As it stands in the file that names it.
    fn settings(&self) -> String {
        let (name, value) = match self {
            Self::Key(file) => ("key", file.display().to_string()),
            Self::KeyCommand(command) => ("key_command", command.clone()),
        };
        // TOML quotes a text as JSON does.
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

/// What sources said: a command may take its time, or want somebody's hand.
static KEY_CACHE: Mutex<Option<HashMap<String, Arc<Keys>>>> = Mutex::new(None);

/// The keys of the payment files in a folder; nothing where they are not encrypted. Those that were read before are `fresh` once more.
fn keys(files: &Path, fresh: bool) -> io::Result<Option<Arc<Keys>>> {
    let settings = match fs::read_to_string(files.join(SETTINGS)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let mut cache = KEY_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let cache = cache.get_or_insert_default();
    if let Some(keys) = cache.get(&settings).filter(|_| !fresh) {
        return Ok(Some(keys.clone()));
    }
    let source = fen_tabular::from_toml::<KeySource>(&settings);
    let source = source.map_err(|error| io::Error::other(format!("{SETTINGS}: {error}")))?;
    let keys = source.read()?;
    cache.insert(settings, keys.clone());
    Ok(Some(keys))
}

/// The folder of all payment files, from the path of one's part.
fn root_directory(part: &Path) -> &Path {
    part.parent().and_then(Path::parent).unwrap_or(Path::new(""))
}

/// Opens a part of a payment file, encrypted or not.
pub(crate) fn open(path: &Path) -> io::Result<FileContent> {
    // The key may have changed since it was read.
    FileContent::open(path, || keys(root_directory(path), false)).or_else(|error| {
        if error.kind() == io::ErrorKind::NotFound {
            return Err(error);
        }
        FileContent::open(path, || keys(root_directory(path), true))
    })
}

/// The same, to be read from its beginning.
pub(crate) fn read(path: &Path) -> io::Result<OwnedReader> {
    open(path).map(OwnedReader::from)
}

/// A new part of a payment file; clones write the same one.
#[derive(Clone)]
pub(crate) struct PaymentFilePart {
    stream: Stream,
    encryptor: Option<Rc<RefCell<Option<EncryptedWriter<Stream>>>>>,
}

impl PaymentFilePart {
    /// Makes it, encrypted if the folder's files are.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let keys = keys(root_directory(path), false)?;
        let stream = Stream::new(File::create(path)?);
        let encryptor = keys.map(|keys| EncryptedWriter::new(stream.clone(), keys)).transpose()?;
        Ok(Self { stream, encryptor: encryptor.map(|writer| Rc::new(RefCell::new(Some(writer)))) })
    }

    /// Makes all of it durable.
    pub(crate) fn finish(&self) -> io::Result<()> {
        if let Some(writer) = self.encryptor.as_ref().and_then(|encryptor| encryptor.borrow_mut().take()) {
            writer.finish()?;
        }
        self.stream.finish()
    }
}

impl Write for PaymentFilePart {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &self.encryptor {
            None => self.stream.write(bytes),
            Some(encryptor) => match encryptor.borrow_mut().as_mut() {
                Some(writer) => writer.write(bytes),
                None => Err(io::Error::other("the file has ended")),
            },
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a part anew, under the newest key, with some bytes of it overwritten by zeros. It is there whole at any moment.
fn rewrite(path: &Path, keys: Arc<Keys>, (offset, size): (u64, u64)) -> io::Result<()> {
    let temp_path = path.with_extension("draft");
    let mut reader = read(path)?;
    let mut writer = EncryptedWriter::new(BufWriter::new(File::create(&temp_path)?), keys)?;
    io::copy(&mut reader.by_ref().take(offset), &mut writer)?;
    let skipped = io::copy(&mut reader.by_ref().take(size), &mut io::sink())?;
    io::copy(&mut io::repeat(0).take(skipped), &mut writer)?;
    io::copy(&mut reader, &mut writer)?;
    writer.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
    fs::rename(&temp_path, path)?;
    File::open(path.parent().unwrap_or(Path::new("")))?.sync_all()
}

/// Overwrites some bytes of a part, so that nobody reads them again.
pub(crate) fn overwrite(path: &Path, offset: u64, size: u64) -> io::Result<()> {
    use std::os::unix::fs::FileExt as _;
    let file = File::options().read(true).write(true).open(path)?;
    if fen_encryption::chunked::is_encrypted(&file)? {
        let keys = keys(root_directory(path), false)?;
        let keys = keys.ok_or_else(|| io::Error::other("it is encrypted, and no key is named"))?;
        return rewrite(path, keys, (offset, size));
    }
    file.write_all_at(&vec![0; usize::try_from(size).map_err(io::Error::other)?], offset)?;
    file.sync_all()
}

/// Has all payment files of a folder encrypted under this key from now on, those that are there too. Said again it goes on; with a new key in front
/// of the old ones, all are encrypted anew. How many files of how many had to be written.
///
/// # Errors
/// The key cannot be read, or the disk fails.
pub fn encrypt_all(files: &Path, source: &KeySource) -> io::Result<(u64, u64)> {
    let keys = source.read()?;
    fs::create_dir_all(files)?;
    let temp_path = files.join(format!("{SETTINGS}.draft"));
    let mut file = File::create(&temp_path)?;
    file.write_all(source.settings().as_bytes()).and_then(|()| file.sync_all())?;
    fs::rename(&temp_path, files.join(SETTINGS))?;
    let _refreshed = self::keys(files, true)?;
    // A person who still looks at one of them sends it again.
    match fs::remove_dir_all(files.join(UPLOADS)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let (mut written, mut total) = (0, 0);
    for directory in fs::read_dir(files)? {
        let directory = directory?.path();
        let parts = ENCRYPTED_PARTS.iter().map(|name| directory.join(name)).filter(|part| part.is_file());
        let mut was_rewritten = false;
        let mut has_parts = false;
        for part in parts {
            has_parts = true;
            if !open(&part)?.is_under_newest_key()? {
                rewrite(&part, keys.clone(), (0, 0))?;
                was_rewritten = true;
            }
        }
        written += u64::from(was_rewritten);
        total += u64::from(has_parts);
    }
    Ok((written, total))
}
