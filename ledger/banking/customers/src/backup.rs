//! Restores the backups of the customer file that earlier releases wrote: encrypted records in one directory and their keys
//! in another. `ops/fen/tests/kept/customers.rs` restores those of each release.
//!
//! ```text
//! customers-2026-12-22T07-00-00Z.records, ....keys    "FEN CUSTOMERS 1\n", then customers without keys, or keys without content
//! ```

use crate::sealed::{EntryKind, HEADER_BYTES, SealedEntry};
use crate::store::CustomerStore;
use fen_connection::ConnectionError;
use fen_encryption::FileContentReader;
pub use fen_encryption::Keys;
use jiff::Timestamp;
use std::collections::HashMap;
use std::fs;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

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

fn path_error(path: &Path) -> impl FnOnce(io::Error) -> ConnectionError {
    let path = path.display().to_string();
    move |error| ConnectionError::Unreachable(format!("{path}: {error}"))
}

/// Lists the backups in a directory with their start times, oldest first.
fn list_backups(dir: &Path, extension: &str) -> io::Result<Vec<(Timestamp, PathBuf)>> {
    let mut backups = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
        let time = name.strip_prefix(FILE_PREFIX).and_then(|rest| rest.strip_suffix(extension));
        let time =
            time.and_then(|time| jiff::fmt::strtime::parse(TIME_FORMAT, time).ok()?.to_datetime().ok());
        let time = time.and_then(|time| time.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok());
        backups.extend(time.map(|time| (time.timestamp(), path)));
    }
    backups.sort();
    Ok(backups)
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
