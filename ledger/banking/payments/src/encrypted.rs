//! Payment files that nobody reads without the bank's key, where it asked for that.
//!
//! A file beside the payment files, `encryption.toml`, names where the key comes from; so every command that reads them finds it, and none has to
//! be told. Encrypted is what has personal data: the copy of a file, its extract, and what payers wrote. Outcomes are in the clear, as
//! they have amounts and statuses only.
//!
//! **Invariants.** The key itself is never written here. Plain files are read as before; what is new is encrypted from then on, and
//! [`encrypt_all`] takes what was there.

use crate::paced_write::Stream;
use fen_encryption::pieces::OwnReader;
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
const NAMES: [&str; 5] = ["file", "extract", "texts", "texts.index", "payments.index"];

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
            Self::Key(file) => Keys::in_file(file),
            Self::KeyCommand(command) => Keys::of_command(command),
        };
        keys.map(Arc::new).map_err(|reason| io::Error::other(format!("key: {reason}")))
    }
}

/// What sources said: a command may take its time, or want somebody's hand.
static READ: Mutex<Option<HashMap<String, Arc<Keys>>>> = Mutex::new(None);

/// The keys of the payment files in a folder; nothing where they are not encrypted. Those that were read before are `fresh` once more.
fn keys(files: &Path, fresh: bool) -> io::Result<Option<Arc<Keys>>> {
    let settings = match fs::read_to_string(files.join(SETTINGS)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let mut known = READ.lock().unwrap_or_else(PoisonError::into_inner);
    let known = known.get_or_insert_default();
    if let Some(keys) = known.get(&settings).filter(|_| !fresh) {
        return Ok(Some(keys.clone()));
    }
    let source = fen_tabular::from_toml::<KeySource>(&settings);
    let source = source.map_err(|fault| io::Error::other(format!("{SETTINGS}: {fault}")))?;
    let keys = source.read()?;
    known.insert(settings, keys.clone());
    Ok(Some(keys))
}

/// The folder of all payment files, from the path of one's part.
fn files_of(part: &Path) -> &Path {
    part.parent().and_then(Path::parent).unwrap_or(Path::new(""))
}

/// Opens a part of a payment file, encrypted or not.
pub(crate) fn open(path: &Path) -> io::Result<FileContent> {
    // The key may have changed since it was read.
    FileContent::open(path, || keys(files_of(path), false)).or_else(|error| {
        if error.kind() == io::ErrorKind::NotFound {
            return Err(error);
        }
        FileContent::open(path, || keys(files_of(path), true))
    })
}

/// The same, to be read from its beginning.
pub(crate) fn read(path: &Path) -> io::Result<OwnReader> {
    open(path).map(OwnReader::from)
}

/// A new part of a payment file; clones write the same one.
#[derive(Clone)]
pub(crate) struct PaymentFilePart {
    stream: Stream,
    sealing: Option<Rc<RefCell<Option<EncryptedWriter<Stream>>>>>,
}

impl PaymentFilePart {
    /// Makes it, encrypted if the folder's files are.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let keys = keys(files_of(path), false)?;
        let stream = Stream::new(File::create(path)?);
        let sealing = keys.map(|keys| EncryptedWriter::new(stream.clone(), keys)).transpose()?;
        Ok(Self { stream, sealing: sealing.map(|writer| Rc::new(RefCell::new(Some(writer)))) })
    }

    /// Makes all of it durable.
    pub(crate) fn finish(&self) -> io::Result<()> {
        if let Some(writer) = self.sealing.as_ref().and_then(|sealing| sealing.borrow_mut().take()) {
            writer.finish()?;
        }
        self.stream.finish()
    }
}

impl Write for PaymentFilePart {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &self.sealing {
            None => self.stream.write(bytes),
            Some(sealing) => match sealing.borrow_mut().as_mut() {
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
fn write_anew(path: &Path, keys: Arc<Keys>, (at, size): (u64, u64)) -> io::Result<()> {
    let draft = path.with_extension("draft");
    let mut reader = read(path)?;
    let mut writer = EncryptedWriter::new(BufWriter::new(File::create(&draft)?), keys)?;
    io::copy(&mut reader.by_ref().take(at), &mut writer)?;
    let passed = io::copy(&mut reader.by_ref().take(size), &mut io::sink())?;
    io::copy(&mut io::repeat(0).take(passed), &mut writer)?;
    io::copy(&mut reader, &mut writer)?;
    writer.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
    fs::rename(&draft, path)?;
    File::open(path.parent().unwrap_or(Path::new("")))?.sync_all()
}

/// Overwrites some bytes of a part, so that nobody reads them again.
pub(crate) fn overwrite(path: &Path, at: u64, size: u64) -> io::Result<()> {
    use std::os::unix::fs::FileExt as _;
    let file = File::options().read(true).write(true).open(path)?;
    if fen_encryption::pieces::is_encrypted(&file)? {
        let keys = keys(files_of(path), false)?;
        let keys = keys.ok_or_else(|| io::Error::other("it is encrypted, and no key is named"))?;
        return write_anew(path, keys, (at, size));
    }
    file.write_all_at(&vec![0; usize::try_from(size).map_err(io::Error::other)?], at)?;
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
    let draft = files.join(format!("{SETTINGS}.draft"));
    let mut file = File::create(&draft)?;
    file.write_all(source.settings().as_bytes()).and_then(|()| file.sync_all())?;
    fs::rename(&draft, files.join(SETTINGS))?;
    let _read_anew = self::keys(files, true)?;
    // A person who still looks at one of them sends it again.
    match fs::remove_dir_all(files.join(UPLOADS)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let (mut written, mut all) = (0, 0);
    for folder in fs::read_dir(files)? {
        let folder = folder?.path();
        let parts = NAMES.iter().map(|name| folder.join(name)).filter(|part| part.is_file());
        let mut is_new = false;
        let mut is_one = false;
        for part in parts {
            is_one = true;
            if !open(&part)?.is_under_newest_key()? {
                write_anew(&part, keys.clone(), (0, 0))?;
                is_new = true;
            }
        }
        written += u64::from(is_new);
        all += u64::from(is_one);
    }
    Ok((written, all))
}
