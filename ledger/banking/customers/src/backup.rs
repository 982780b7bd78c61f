//! Backups of the customer file. Encrypted records go to one directory and their keys to another, where they
//! are retained for a configured period.
//!
//! An erased customer is still present in older backups and can be read for exactly as long as a key backup
//! containing their key is retained. Store the two directories in different locations, under the control of
//! different people.
//!
//! ```text
//! customers-2026-12-22T07-00-00Z.records, ....keys    "FEN CUSTOMERS 1\n", then customers without keys, or keys without content
//! ```

use crate::request::CustomerFile;
use crate::sealed::{EntryKind, HEADER_BYTES, SealedEntry};
use crate::store::CustomerStore;
use data_encoding::BASE64;
use fen_connection::ConnectionError;
pub use fen_encryption::Keys;
use fen_encryption::{EncryptedWriter, FileContentReader};
use jiff::{SignedDuration, Timestamp};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Default retention period of key backups, in days.
pub const KEY_BACKUP_RETENTION_DAYS: u32 = 30;

const MAGIC: &[u8; 16] = b"FEN CUSTOMERS 1\n";
const FILE_PREFIX: &str = "customers-";
const TIME_FORMAT: &str = "%Y-%m-%dT%H-%M-%SZ";

/// Number of customers restored per batch.
const RESTORE_BATCH_SIZE: usize = 10_000;

/// The backup directories.
#[derive(Clone, Debug)]
pub struct BackupDirs {
    /// The directory for encrypted records.
    pub records_dir: PathBuf,
    /// The directory for keys.
    pub keys_dir: PathBuf,
    /// The keys that encrypt the key backups, if any.
    pub encryption_keys: Option<Arc<Keys>>,
}

/// The result of a backup.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct CustomerBackupSummary {
    /// Number of customers in the backup.
    pub customers: u64,
    /// Number of expired key backups that were deleted.
    pub deleted_key_backups: u64,
}

fn path_error(path: &Path) -> impl FnOnce(io::Error) -> ConnectionError {
    let path = path.display().to_string();
    move |error| ConnectionError::Unreachable(format!("{path}: {error}"))
}

/// Lists the backups in a directory with their start times, oldest first.
fn list_backups(dir: &Path, extension: &str) -> io::Result<Vec<(Timestamp, PathBuf)>> {
    let mut backups = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let time = name.strip_prefix(FILE_PREFIX).and_then(|rest| rest.strip_suffix(extension));
        let time =
            time.and_then(|time| jiff::fmt::strtime::parse(TIME_FORMAT, time).ok()?.to_datetime().ok());
        let time = time.and_then(|time| time.to_zoned(jiff::tz::TimeZone::UTC).ok());
        backups.extend(time.map(|time| (time.timestamp(), path)));
    }
    backups.sort();
    Ok(backups)
}

/// Backs up all customers and deletes key backups older than `days` days.
///
/// # Errors
/// Returns an error if the customer file is unreachable or a directory cannot be written.
pub fn back_up(
    file: &dyn CustomerFile,
    dirs: &BackupDirs,
    days: u32,
) -> Result<CustomerBackupSummary, ConnectionError> {
    if dirs.records_dir == dirs.keys_dir {
        return Err(ConnectionError::InvalidConfig(
            "keys must be stored separately from records: specify a different directory for them".to_owned(),
        ));
    }
    let now = Timestamp::now();
    let name = |extension: &str| format!("{FILE_PREFIX}{}{extension}", now.strftime(TIME_FORMAT));
    let [records, keys] = [(&dirs.records_dir, ".records"), (&dirs.keys_dir, ".keys")]
        .map(|(dir, extension)| dir.join(name(extension)));
    let mut summary = CustomerBackupSummary::default();
    for dir in [&dirs.records_dir, &dirs.keys_dir] {
        remove_abandoned_temp_files(dir).map_err(path_error(dir))?;
    }
    let mut record_backup = PartialBackupFile::create(&records, None).map_err(path_error(&records))?;
    // Keys are written last, so that a backup that is killed while it waits for a cluster leaves none behind.
    let (mut key_entries, mut cursor) = (Vec::new(), Some(0));
    while let Some(current) = cursor {
        let page = file.export(current)?;
        let bytes = BASE64
            .decode(page.entries.as_bytes())
            .map_err(|error| ConnectionError::Unreachable(error.to_string()))?;
        let entries = SealedEntry::decode_all(&bytes).map_err(path_error(&dirs.records_dir))?;
        for customer in entries.into_iter().filter(|customer| !customer.is_erased()) {
            summary.customers += u64::from(customer.kind == EntryKind::Customer);
            key_entries.push(SealedEntry { content: Vec::new(), ..customer.clone() });
            record_backup
                .write(&SealedEntry { key: [0; 32], ..customer })
                .map_err(path_error(&dirs.records_dir))?;
        }
        cursor = page.next;
    }
    let mut key_backup =
        PartialBackupFile::create(&keys, dirs.encryption_keys.clone()).map_err(path_error(&keys))?;
    key_entries.iter().try_for_each(|key| key_backup.write(key)).map_err(path_error(&dirs.keys_dir))?;
    record_backup.finish().map_err(path_error(&dirs.records_dir))?;
    key_backup.finish().map_err(path_error(&dirs.keys_dir))?;
    let cutoff = now - SignedDuration::from_hours(24 * i64::from(days));
    for (time, path) in list_backups(&dirs.keys_dir, ".keys").map_err(path_error(&dirs.keys_dir))? {
        if time < cutoff {
            fs::remove_file(&path).map_err(path_error(&path))?;
            summary.deleted_key_backups += 1;
        }
    }
    Ok(summary)
}

/// Restores the newest backups into a ledger's customer store, keeping any newer entries, and returns the
/// number of customers that could be decrypted. Customers erased in the meantime have no key in the backup.
///
/// # Errors
/// Returns an error if there is no backup or it cannot be read.
pub fn restore(from: &BackupDirs, into: &CustomerStore) -> Result<u64, ConnectionError> {
    let newest = |dir: &Path, extension: &str| {
        let latest = list_backups(dir, extension).map_err(path_error(dir))?.pop().map(|(_, path)| path);
        latest.ok_or_else(|| {
            ConnectionError::InvalidConfig(format!(
                "{}: no {extension} backup in this directory",
                dir.display()
            ))
        })
    };
    let (records, keys) = (newest(&from.records_dir, ".records")?, newest(&from.keys_dir, ".keys")?);
    let mut keys_by_entry = HashMap::new();
    for_each_entry(&keys, from.encryption_keys.clone(), &mut |customer| {
        keys_by_entry.insert((customer.kind as u8, customer.subject_id), customer.key);
        Ok(())
    })
    .map_err(path_error(&keys))?;
    let (mut batch, mut restored) = (Vec::new(), 0);
    let flush = |batch: &mut Vec<SealedEntry>| into.store_if_newer(std::mem::take(batch)).map(|_| ());
    for_each_entry(&records, None, &mut |customer| {
        let key = keys_by_entry.get(&(customer.kind as u8, customer.subject_id)).copied();
        let customer = key.map(|key| SealedEntry { key, ..customer });
        // A customer who was erased and created again has a different key by now.
        if let Some(customer) = customer.filter(|customer| customer.clone().open().is_ok()) {
            restored += u64::from(customer.kind == EntryKind::Customer);
            batch.push(customer);
        }
        if batch.len() >= RESTORE_BATCH_SIZE { flush(&mut batch) } else { Ok(()) }
    })
    .map_err(path_error(&records))?;
    flush(&mut batch).map_err(path_error(&records))?;
    Ok(restored)
}

/// Deletes the drafts of backups that were killed. A running backup holds a lock on its drafts.
fn remove_abandoned_temp_files(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    for (_, path) in list_backups(dir, ".draft")? {
        if !matches!(File::open(&path)?.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// The temporary name of a backup file. Dropping it deletes the file, unless it has been renamed.
struct TempBackupPath(PathBuf);

impl Drop for TempBackupPath {
    fn drop(&mut self) {
        // If this fails, the next backup deletes the file.
        let _ignored = fs::remove_file(&self.0);
    }
}

/// A backup file being written. It is renamed to its final name once it is complete.
struct PartialBackupFile {
    path: PathBuf,
    temp_path: TempBackupPath,
    writer: BackupWriter,
    buffer: Vec<u8>,
}

enum BackupWriter {
    Plain(BufWriter<File>),
    Encrypted(EncryptedWriter<BufWriter<File>>),
}

impl PartialBackupFile {
    fn create(path: &Path, keys: Option<Arc<Keys>>) -> io::Result<Self> {
        let file = File::create_new(path.with_extension("draft"))?;
        let temp_path = TempBackupPath(path.with_extension("draft"));
        // Some network file systems have no locks.
        let _locked = file.try_lock();
        let file = BufWriter::new(file);
        let writer = match keys {
            Some(keys) => BackupWriter::Encrypted(EncryptedWriter::new(file, keys)?),
            None => BackupWriter::Plain(file),
        };
        let mut backup = Self { path: path.to_owned(), temp_path, writer, buffer: MAGIC.to_vec() };
        backup.write_buffer()?;
        Ok(backup)
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        match &mut self.writer {
            BackupWriter::Plain(writer) => writer.write_all(&self.buffer)?,
            BackupWriter::Encrypted(writer) => writer.write_all(&self.buffer)?,
        }
        self.buffer.clear();
        Ok(())
    }

    fn write(&mut self, customer: &SealedEntry) -> io::Result<()> {
        customer.encode(&mut self.buffer);
        self.write_buffer()
    }

    fn finish(self) -> io::Result<()> {
        let file = match self.writer {
            BackupWriter::Plain(writer) => writer,
            BackupWriter::Encrypted(writer) => writer.finish()?,
        };
        file.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        fs::rename(&self.temp_path.0, &self.path)?;
        File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all()
    }
}

/// Calls the callback for each entry of a backup file.
fn for_each_entry(
    path: &Path,
    keys: Option<Arc<Keys>>,
    visit: &mut dyn FnMut(SealedEntry) -> io::Result<()>,
) -> io::Result<()> {
    let content = FileContentReader::open(path, || Ok(keys))?;
    let mut reader = BufReader::with_capacity(256 << 10, content.reader_at(0));
    let mut magic = [0; MAGIC.len()];
    reader.read_exact(&mut magic)?;
    if magic != *MAGIC {
        return Err(io::Error::other("not a customer file backup, or written by a newer release"));
    }
    let mut header = [0; HEADER_BYTES];
    loop {
        match reader.read(&mut header[..1])? {
            0 => return Ok(()),
            _one => reader.read_exact(&mut header[1..])?,
        }
        let length = header[HEADER_BYTES - 4..].try_into().map_or(0, u32::from_le_bytes);
        let mut bytes = header.to_vec();
        reader.by_ref().take(length.into()).read_to_end(&mut bytes)?;
        let customer = SealedEntry::decode(&mut &*bytes);
        visit(customer.ok_or_else(|| io::Error::other("the backup is truncated"))?)?;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;
    use crate::{CustomerDetails, CustomerReply, CustomerRequest, DetailField};

    fn stored_names(store: &CustomerStore) -> Vec<Option<String>> {
        let CustomerReply::Names(names) = store.query(&CustomerRequest::Names(vec![1, 2, 3])).unwrap() else {
            panic!("expected a Names reply")
        };
        names
    }

    #[test]
    fn failed_backup_removes_its_own_and_abandoned_temp_files() {
        struct Unreachable;
        impl CustomerFile for Unreachable {
            fn execute(&self, _request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
                Err(ConnectionError::Unreachable("down".to_owned()))
            }
        }
        let dir = tempfile::tempdir().unwrap();
        let dirs = BackupDirs {
            records_dir: dir.path().join("records"),
            keys_dir: dir.path().join("keys"),
            encryption_keys: None,
        };
        fs::create_dir(&dirs.keys_dir).unwrap();
        fs::write(dirs.keys_dir.join("customers-2020-01-01T00-00-00Z.draft"), "keys").unwrap();
        assert!(back_up(&Unreachable, &dirs, 30).is_err());
        for dir in [&dirs.records_dir, &dirs.keys_dir] {
            assert_eq!(fs::read_dir(dir).unwrap().count(), 0);
        }
    }

    #[test]
    fn erased_customer_is_unrecoverable_after_key_backups_expire() {
        let dir = tempfile::tempdir().unwrap();
        let temp_path = |name: &str| dir.path().join(name);
        let file = CustomerStore::new(temp_path("customers"), 0);
        let named = |customer: u64| {
            (customer, CustomerDetails::default().with(DetailField::Name, &customer.to_string()))
        };
        let customer_file: &dyn CustomerFile = &file;
        customer_file.upsert_customers(vec![named(1), named(2), named(3)]).unwrap();
        let keys = Keys::read(&"11".repeat(32)).unwrap();
        let dirs = BackupDirs {
            records_dir: temp_path("records"),
            keys_dir: temp_path("keys"),
            encryption_keys: Some(Arc::new(keys)),
        };
        assert!(
            back_up(customer_file, &BackupDirs { keys_dir: temp_path("records"), ..dirs.clone() }, 30)
                .is_err()
        );
        assert_eq!(
            back_up(customer_file, &dirs, 30).unwrap(),
            CustomerBackupSummary { customers: 3, deleted_key_backups: 0 }
        );
        let rename = |dir: &Path, extension: &str, time: &str| {
            let (_, path) = list_backups(dir, extension).unwrap().pop().unwrap();
            fs::rename(path, dir.join(format!("{FILE_PREFIX}{time}{extension}"))).unwrap();
        };
        rename(&dirs.records_dir, ".records", "2020-01-01T00-00-00Z");
        rename(&dirs.keys_dir, ".keys", "2020-01-01T00-00-00Z");
        customer_file.erase(2).unwrap();
        let restored = CustomerStore::new(temp_path("restored"), 0);
        assert_eq!(restore(&dirs, &restored).unwrap(), 3, "the old backup contains all customers");

        assert_eq!(
            back_up(customer_file, &dirs, 30).unwrap(),
            CustomerBackupSummary { customers: 2, deleted_key_backups: 1 }
        );
        let restored = CustomerStore::new(temp_path("restored again"), 0);
        // The new keys decrypt only those old records that were not erased.
        fs::remove_file(list_backups(&dirs.records_dir, ".records").unwrap().pop().unwrap().1).unwrap();
        assert_eq!(restore(&dirs, &restored).unwrap(), 2);
        assert_eq!(stored_names(&restored), [Some("1".to_owned()), None, Some("3".to_owned())]);
        let without_keys = BackupDirs { encryption_keys: None, ..dirs };
        assert!(restore(&without_keys, &restored).unwrap_err().to_string().contains("no key is specified"));
    }
}
