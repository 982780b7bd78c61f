//! `fen restore`.
//!
//! The ledger is unpacked into a subdirectory, where the erasures are repeated, and then moved up. Meanwhile the data
//! directory has a `FORMAT` file that no release accepts, so it is neither opened nor taken for a new ledger.

use super::file::{BackupName, BackupReader, Header, ReadError};
use super::{EXCLUDED_ENTRIES, TextErasure, file_failure, missing_key_failure, sync_directory};
use crate::cluster::BackupKeyArguments;
use crate::customer::CUSTOMER_FILE_DIR;
use crate::errors::{LEDGER_MARKER_FILE, open_existing};
use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_cluster::config::BACKUP_KEY_FILE_NAME;
use fen_customers::CustomerStore;
use fen_encryption::Keys;
use fen_store::disk::RealDisk;
use serde_json::json;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const DRAFT_DIRECTORY: &str = "restore.draft";
const INCOMPLETE_MARKER: &str = "an incomplete restore: run fen restore again\n";
const KEY_HELP: &str =
    "specify the key with --key: it is your copy of backup.key from the ledger's data directory";

/// Restore a backup of an embedded ledger into an empty directory.
#[derive(Args, Debug)]
#[command(
    mut_arg("key", |key| key.help("The file with the backup key [default: backup.key in the data directory]. Older keys can follow on further lines")),
    after_help = "Examples:
  fen restore /backup/books --key /safe/backup.key --data ./books
  fen restore /backup/books --backup 000007_2026-12-20T22-00-00Z_18f2eea629b8d1c1.backup --key /safe/backup.key --data ./last-week

Customers and payment texts stay erased if any backup in FOLDER records their erasure. If the command is interrupted, run it again.
Exit codes: 0 restored, 1 the backup is corrupt or the directory is not empty, 2 a missing or wrong key, 3 a file cannot be read or written."
)]
pub(crate) struct RestoreArguments {
    /// The directory with the backups.
    folder: PathBuf,
    /// The new data directory. It must be empty, or not exist.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// The backup's file name in the directory [default: the latest].
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    #[command(flatten)]
    keys: BackupKeyArguments,
}

fn read_failure(backup: &BackupName, error: &ReadError) -> Failure {
    let message = format!("cannot restore {}: {error}", backup.file_name);
    match error {
        ReadError::UnknownKey => missing_key_failure(backup).with_help(KEY_HELP),
        ReadError::NewerFormat => Failure::rejected(message).with_help("use that release"),
        ReadError::Corrupt => Failure::rejected(message)
            .with_help("use another copy of it, or choose an earlier one with --backup"),
        ReadError::Io(_) => Failure::unreachable(message),
    }
}

/// Runs `fen restore`.
pub(crate) fn restore(arguments: &RestoreArguments, json: bool) -> Result<Exit, Failure> {
    let RestoreArguments { folder, data, .. } = arguments;
    let names = BackupName::list(folder).map_err(file_failure(folder))?;
    let name = choose_backup(arguments, &names)?;
    require_empty(data)?;
    let keys = arguments.keys.load(Some(&data.join(BACKUP_KEY_FILE_NAME)))?;
    let keys = Arc::new(keys.ok_or_else(|| read_failure(name, &ReadError::UnknownKey))?);
    let mut backup = BackupReader::open(&folder.join(&name.file_name), &keys)
        .map_err(|error| read_failure(name, &error))?;
    let (known, mut lacks) = read_other_erasures(folder, &names, name, &keys)?;
    lacks.extend(backup.header.faults.iter().map(|fault| format!("what the ledger had lost: {fault}")));

    let _lock = RealDisk::open(data).map_err(file_failure(data))?;
    require_empty(data)?;
    let draft = data.join(DRAFT_DIRECTORY);
    begin(data, &draft).map_err(file_failure(data))?;
    let unpacked = backup.unpack(&draft).map_err(|error| read_failure(name, &error));
    let (records, texts) = unpacked.and_then(|()| repeat_erasures(&known, &draft)).inspect_err(|_| {
        // If this fails, the next restore removes them.
        drop(fs::remove_dir_all(&draft).and_then(|()| fs::remove_file(data.join(LEDGER_MARKER_FILE))));
    })?;
    publish(data, &draft).map_err(file_failure(data))?;

    for lack in &lacks {
        eprintln!("fen: the restored ledger lacks {lack}");
    }
    let output =
        json!({"backup": name.file_name, "erased_records": records, "erased_texts": texts, "lacks": lacks});
    let text = format!(
        "Restored {} into {}. Erasures repeated: {}.\n",
        name.file_name,
        data.display(),
        records + texts
    );
    print_result(json, &output, &text)
}

fn choose_backup<'a>(
    arguments: &RestoreArguments,
    names: &'a [BackupName],
) -> Result<&'a BackupName, Failure> {
    let folder = arguments.folder.display();
    match (&arguments.backup, names.last()) {
        (Some(wanted), _) => names
            .iter()
            .find(|name| name.file_name == *wanted)
            .ok_or_else(|| Failure::not_found(format!("{folder} has no backup named {wanted}"))),
        (None, Some(latest)) if names.iter().all(|name| name.ledger == latest.ledger) => Ok(latest),
        (None, Some(_)) => Err(Failure::rejected(format!("{folder} has backups of several ledgers"))
            .with_help("choose one with --backup")),
        (None, None) => Err(Failure::not_found(format!("{folder} has no backup of an embedded ledger"))
            .with_help("for a cluster's backup, use `fen cluster restore`")),
    }
}

/// Accepts a directory that is absent or empty, or has only the remains of an interrupted restore.
fn require_empty(data: &Path) -> Result<(), Failure> {
    let entries = match fs::read_dir(data) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(file_failure(data))?,
    };
    // The marker is empty if writing it was interrupted.
    let is_interrupted = fs::read_to_string(data.join(LEDGER_MARKER_FILE))
        .is_ok_and(|text| INCOMPLETE_MARKER.starts_with(&text));
    for entry in entries {
        let name = entry.map_err(file_failure(data))?.file_name();
        let is_remnant = is_interrupted && (name == LEDGER_MARKER_FILE || name == DRAFT_DIRECTORY);
        if !is_remnant && EXCLUDED_ENTRIES.iter().all(|excluded| name != *excluded) {
            return Err(Failure::rejected(format!("{} is not empty", data.display()))
                .with_help("restore into a new directory: a restore overwrites nothing"));
        }
    }
    Ok(())
}

/// Returns the erasures in the ledger's other backups, and names the later backups that are corrupt. An older backup is
/// often restored for that reason, so only a later backup that is intact but unreadable is an error.
fn read_other_erasures(
    folder: &Path,
    names: &[BackupName],
    restored: &BackupName,
    keys: &Arc<Keys>,
) -> Result<(Header, Vec<String>), Failure> {
    let (mut known, mut lacks) = (Header::default(), Vec::new());
    for name in names.iter().filter(|name| name.ledger == restored.ledger && *name != restored) {
        match BackupReader::open(&folder.join(&name.file_name), keys) {
            Ok(other) => {
                known.erased_records.extend(other.header.erased_records);
                known.erased_texts.extend(other.header.erased_texts);
            }
            Err(_) if name < restored => {}
            Err(error @ ReadError::Corrupt) => {
                lacks.push(format!("any erasures that only {} records: {error}", name.file_name));
            }
            Err(error @ (ReadError::UnknownKey | ReadError::NewerFormat | ReadError::Io(_))) => {
                let message =
                    format!("cannot read the erasures of the later backup {}: {error}", name.file_name);
                return Err(Failure::rejected(message).with_help(
                    "add its key to the key file; if it can never be read, move it away and erase that data again",
                ));
            }
        }
    }
    Ok((known, lacks))
}

/// Returns the numbers of customer records and of remittance texts that were erased.
fn repeat_erasures(known: &Header, data: &Path) -> Result<(usize, usize), Failure> {
    let ledger = open_existing(data)?;
    let customers = CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0);
    let records = customers.repeat_erasures(&known.erased_records).map_err(file_failure(data))?;
    Ok((records, TextErasure::repeat(&known.erased_texts, &ledger, data)?))
}

fn begin(data: &Path, draft: &Path) -> io::Result<()> {
    let marker = data.join(LEDGER_MARKER_FILE);
    fs::write(&marker, INCOMPLETE_MARKER)?;
    fs::File::open(marker)?.sync_all()?;
    sync_directory(data)?;
    if draft.exists() { fs::remove_dir_all(draft) } else { Ok(()) }
}

/// Moves the draft's entries into the data directory. `FORMAT` is last, and replaces the marker.
fn publish(data: &Path, draft: &Path) -> io::Result<()> {
    for entry in fs::read_dir(draft)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        if name != LEDGER_MARKER_FILE && EXCLUDED_ENTRIES.iter().all(|excluded| name != *excluded) {
            fs::rename(entry.path(), data.join(name))?;
        }
    }
    sync_directory(data)?;
    fs::rename(draft.join(LEDGER_MARKER_FILE), data.join(LEDGER_MARKER_FILE))?;
    fs::remove_dir_all(draft)?;
    sync_directory(data)
}
