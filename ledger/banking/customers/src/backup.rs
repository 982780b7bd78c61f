//! Copies of the customer file: what the keys open in one folder, the keys in another, where they stay for a stated time.
//!
//! Who was erased stands in older copies still, and can be read for as long as a copy of the key is there: so long, and no longer, as copies
//! of keys are kept. Keep the two folders in different places, with different people.
//!
//! ```text
//! customers-2026-12-22T07-00-00Z.records, ....keys    "FEN CUSTOMERS 1\n", then customers without keys, or keys without content
//! ```

use crate::request::{CustomerFile, CustomerReply, CustomerRequest};
use crate::sealed::{EntryKind, HEAD_BYTES, SealedEntry};
use crate::store::{BUCKETS, CustomerStore};
use data_encoding::BASE64;
use fen_connection::BooksFault;
pub use fen_encryption::Keys;
use fen_encryption::{EncryptedWriter, FileContent};
use jiff::{SignedDuration, Timestamp};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// For how many days copies of keys stay, where nobody says otherwise.
pub const KEY_DAYS: u32 = 30;

const MAGIC: &[u8; 16] = b"FEN CUSTOMERS 1\n";
const NAME: &str = "customers-";
const TIME: &str = "%Y-%m-%dT%H-%M-%SZ";

/// Customers that are put back at once.
const RESTORED_AT_ONCE: usize = 10_000;

/// Where copies lie.
#[derive(Clone, Debug)]
pub struct BackupFolders {
    /// Of what the keys open.
    pub records: PathBuf,
    /// Of the keys.
    pub keys: PathBuf,
    /// Under which copies of keys are encrypted, if they are.
    pub sealed_by: Option<Arc<Keys>>,
}

/// What a backup has done.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct CustomersCopied {
    /// Customers in it.
    pub customers: u64,
    /// Older copies of keys that were destroyed.
    pub expired: u64,
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> BooksFault {
    let path = path.display().to_string();
    move |error| BooksFault::Unreachable(format!("{path}: {error}"))
}

/// The copies in a folder with the time at which each was begun, the oldest first.
fn copies(folder: &Path, kind: &str) -> io::Result<Vec<(Timestamp, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let time = name.strip_prefix(NAME).and_then(|rest| rest.strip_suffix(kind));
        let time = time.and_then(|time| jiff::fmt::strtime::parse(TIME, time).ok()?.to_datetime().ok());
        let time = time.and_then(|time| time.to_zoned(jiff::tz::TimeZone::UTC).ok());
        found.extend(time.map(|time| (time.timestamp(), path)));
    }
    found.sort();
    Ok(found)
}

/// Copies all customers, and destroys copies of keys that are older than so many days.
///
/// # Errors
/// The file does not answer, or a folder cannot be written.
pub fn back_up(
    file: &dyn CustomerFile,
    to: &BackupFolders,
    days: u32,
) -> Result<CustomersCopied, BooksFault> {
    if to.records == to.keys {
        return Err(BooksFault::Setup(
            "keys lie apart from the rest: name another folder for them".to_owned(),
        ));
    }
    let now = Timestamp::now();
    let name = |kind: &str| format!("{NAME}{}{kind}", now.strftime(TIME));
    let [records, keys] =
        [(&to.records, ".records"), (&to.keys, ".keys")].map(|(folder, kind)| folder.join(name(kind)));
    let mut done = CustomersCopied::default();
    {
        let mut records = BackupDraft::create(&records, None).map_err(at(&records))?;
        let mut keys = BackupDraft::create(&keys, to.sealed_by.clone()).map_err(at(&keys))?;
        for bucket in 0..BUCKETS {
            let CustomerReply::Copied(text) = file.ask(CustomerRequest::Copy(bucket))? else {
                return Err(BooksFault::Unreachable("the customer file answers something else".to_owned()));
            };
            let bytes =
                BASE64.decode(text.as_bytes()).map_err(|error| BooksFault::Unreachable(error.to_string()))?;
            let all = SealedEntry::decode_all(&bytes).map_err(at(&to.records))?;
            for customer in all.into_iter().filter(|customer| !customer.is_erased()) {
                let key = SealedEntry { content: Vec::new(), ..customer.clone() };
                keys.write(&key).map_err(at(&to.keys))?;
                records.write(&SealedEntry { key: [0; 32], ..customer }).map_err(at(&to.records))?;
                done.customers += u64::from(key.kind == EntryKind::Customer);
            }
        }
        records.finish().map_err(at(&to.records))?;
        keys.finish().map_err(at(&to.keys))?;
    }
    let oldest = now - SignedDuration::from_hours(24 * i64::from(days));
    for (time, path) in copies(&to.keys, ".keys").map_err(at(&to.keys))? {
        if time < oldest {
            fs::remove_file(&path).map_err(at(&path))?;
            done.expired += 1;
        }
    }
    Ok(done)
}

/// Puts the newest copies back beside books, where later entries stay; how many customers could be read. Who was erased since has no key
/// among them.
///
/// # Errors
/// There are none, or they cannot be read.
pub fn restore(from: &BackupFolders, into: &CustomerStore) -> Result<u64, BooksFault> {
    let newest = |folder: &Path, kind: &str| {
        let found = copies(folder, kind).map_err(at(folder))?.pop().map(|(_, path)| path);
        found.ok_or_else(|| {
            BooksFault::Setup(format!("{}: there is no copy of {kind} in it", folder.display()))
        })
    };
    let (records, keys) = (newest(&from.records, ".records")?, newest(&from.keys, ".keys")?);
    let mut known = HashMap::new();
    each(&keys, from.sealed_by.clone(), &mut |customer| {
        known.insert((customer.kind as u8, customer.number), customer.key);
        Ok(())
    })
    .map_err(at(&keys))?;
    let (mut some, mut restored) = (Vec::new(), 0);
    let put = |some: &mut Vec<SealedEntry>| into.put(std::mem::take(some)).map(|_| ());
    each(&records, None, &mut |customer| {
        let key = known.get(&(customer.kind as u8, customer.number)).copied();
        let customer = key.map(|key| SealedEntry { key, ..customer });
        // Who was entered anew has another key by now.
        if let Some(customer) = customer.filter(|customer| customer.clone().open().is_ok()) {
            restored += u64::from(customer.kind == EntryKind::Customer);
            some.push(customer);
        }
        if some.len() >= RESTORED_AT_ONCE { put(&mut some) } else { Ok(()) }
    })
    .map_err(at(&records))?;
    put(&mut some).map_err(at(&records))?;
    Ok(restored)
}

/// A copy that is being written; it has its name once it is whole.
struct BackupDraft {
    path: PathBuf,
    to: DraftWriter,
    bytes: Vec<u8>,
}

enum DraftWriter {
    Plain(BufWriter<File>),
    Sealed(EncryptedWriter<BufWriter<File>>),
}

impl BackupDraft {
    fn create(path: &Path, keys: Option<Arc<Keys>>) -> io::Result<Self> {
        fs::create_dir_all(path.parent().unwrap_or(Path::new(".")))?;
        let file = BufWriter::new(File::create(path.with_extension("draft"))?);
        let to = match keys {
            Some(keys) => DraftWriter::Sealed(EncryptedWriter::new(file, keys)?),
            None => DraftWriter::Plain(file),
        };
        let mut draft = Self { path: path.to_owned(), to, bytes: MAGIC.to_vec() };
        draft.send()?;
        Ok(draft)
    }

    fn send(&mut self) -> io::Result<()> {
        match &mut self.to {
            DraftWriter::Plain(to) => to.write_all(&self.bytes)?,
            DraftWriter::Sealed(to) => to.write_all(&self.bytes)?,
        }
        self.bytes.clear();
        Ok(())
    }

    fn write(&mut self, customer: &SealedEntry) -> io::Result<()> {
        customer.encode(&mut self.bytes);
        self.send()
    }

    fn finish(self) -> io::Result<()> {
        let file = match self.to {
            DraftWriter::Plain(to) => to,
            DraftWriter::Sealed(to) => to.finish()?,
        };
        file.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        fs::rename(self.path.with_extension("draft"), &self.path)?;
        File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all()
    }
}

/// Goes through a copy.
fn each(
    path: &Path,
    keys: Option<Arc<Keys>>,
    take: &mut dyn FnMut(SealedEntry) -> io::Result<()>,
) -> io::Result<()> {
    let content = FileContent::open(path, || Ok(keys))?;
    let mut reader = BufReader::with_capacity(256 << 10, content.from(0));
    let mut magic = [0; MAGIC.len()];
    reader.read_exact(&mut magic)?;
    if magic != *MAGIC {
        return Err(io::Error::other("this is no copy of a customer file, or one of a newer release"));
    }
    let mut head = [0; HEAD_BYTES];
    loop {
        match reader.read(&mut head[..1])? {
            0 => return Ok(()),
            _one => reader.read_exact(&mut head[1..])?,
        }
        let length = head[HEAD_BYTES - 4..].try_into().map_or(0, u32::from_le_bytes);
        let mut bytes = head.to_vec();
        reader.by_ref().take(length.into()).read_to_end(&mut bytes)?;
        let customer = SealedEntry::decode(&mut &*bytes);
        take(customer.ok_or_else(|| io::Error::other("it is cut off"))?)?;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;
    use crate::{CustomerDetails, DetailField};

    fn names(store: &CustomerStore) -> Vec<Option<String>> {
        let CustomerReply::Names(names) = store.answer(&CustomerRequest::Names(vec![1, 2, 3])).unwrap()
        else {
            panic!("no names")
        };
        names
    }

    #[test]
    fn who_was_erased_is_gone_from_copies_when_their_keys_have_expired() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let file = CustomerStore::new(at("customers"), 0);
        let named = |customer: u64| {
            (customer, CustomerDetails::default().with(DetailField::Name, &customer.to_string()))
        };
        let books: &dyn CustomerFile = &file;
        books.change(vec![named(1), named(2), named(3)]).unwrap();
        let keys = Keys::read(&"11".repeat(32)).unwrap();
        let to = BackupFolders { records: at("records"), keys: at("keys"), sealed_by: Some(Arc::new(keys)) };
        assert!(back_up(books, &BackupFolders { keys: at("records"), ..to.clone() }, 30).is_err());
        assert_eq!(back_up(books, &to, 30).unwrap(), CustomersCopied { customers: 3, expired: 0 });
        let rename = |folder: &Path, kind: &str, time: &str| {
            let (_, path) = copies(folder, kind).unwrap().pop().unwrap();
            fs::rename(path, folder.join(format!("{NAME}{time}{kind}"))).unwrap();
        };
        rename(&to.records, ".records", "2020-01-01T00-00-00Z");
        rename(&to.keys, ".keys", "2020-01-01T00-00-00Z");
        books.erase(2).unwrap();
        let restored = CustomerStore::new(at("restored"), 0);
        assert_eq!(restore(&to, &restored).unwrap(), 3, "the old copies have all of them");

        assert_eq!(back_up(books, &to, 30).unwrap(), CustomersCopied { customers: 2, expired: 1 });
        let restored = CustomerStore::new(at("restored again"), 0);
        // Of the old records, the new keys open what was not erased.
        fs::remove_file(copies(&to.records, ".records").unwrap().pop().unwrap().1).unwrap();
        assert_eq!(restore(&to, &restored).unwrap(), 2);
        assert_eq!(names(&restored), [Some("1".to_owned()), None, Some("3".to_owned())]);
        let without = BackupFolders { sealed_by: None, ..to };
        assert!(restore(&without, &restored).unwrap_err().to_string().contains("no key is named"));
    }
}
