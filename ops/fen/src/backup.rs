//! `fen backup` and `fen restore`: encrypted backups of an embedded ledger.
//!
//! A backup is one file with the whole data directory ([`mod@file`]). Its header lists the ledger's erasures, and a restore
//! repeats those of the ledger's other backups in the same directory.
//!
//! **Invariants.** A backup has its name only once it is complete and durable. No backup contains its key.

mod file;
mod restore;

use crate::batch::TextErasure;
pub(crate) use restore::{RestoreArguments, restore};

use crate::cluster::{BackupKeyArguments, backup_key_notice};
use crate::customer::CUSTOMER_FILE_DIR;
use crate::errors::{LEDGER_MARKER_FILE, ledger_stopped_failure, open_existing};
use crate::exit::{Exit, Failure, file_failure, print_stdout};
use crate::proof::check_stored_digests;
use clap::Args;
use fen_cluster::config::BACKUP_KEY_FILE_NAME;
use fen_customers::CustomerStore;
use fen_encryption::Keys;
use fen_store::disk::RealDisk;
use file::{BackupName, BackupReader, Header, ReadError};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The entries of a data directory that are not part of the bank.
const EXCLUDED_ENTRIES: [&str; 3] = [BACKUP_KEY_FILE_NAME, "LOCK", "lost+found"];

/// The number of verification failures that a backup records.
const RECORDED_FAULTS_MAX: usize = 10;

/// Back up an embedded ledger, with its customers and payment files, into one encrypted file.
#[derive(Args, Debug)]
#[command(
    mut_arg("key", |key| key.help("The file with the backup key [default: backup.key in the data directory, created by the first backup]")),
    after_help = "Examples:
  fen backup /backup/books --data ./books
  fen backup /backup/books --data ./books --key-command 'vault kv get -field=key bank/backup'

Stop the process that has the ledger open first. Keep a copy of the key apart from the backups: `fen restore` needs it. For a cluster, use
`fen cluster backup`.
Exit codes: 0 the backup restores the whole bank, 1 rejected or the ledger fails verification, 2 a missing or wrong key, 3 a file cannot be
read or written."
)]
pub(crate) struct BackupArguments {
    /// The directory for the backup; it may have earlier ones of this ledger.
    folder: PathBuf,
    /// The ledger's data directory.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    #[command(flatten)]
    keys: BackupKeyArguments,
}

fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Runs `fen backup`.
pub(crate) fn back_up(arguments: &BackupArguments, json: bool) -> Result<Exit, Failure> {
    let BackupArguments { folder, data, .. } = arguments;
    if fen_objects::is_url(folder) {
        return Err(
            Failure::usage("only a cluster can back up to an s3:// URL").with_help("specify a directory")
        );
    }
    fen_objects::reject_mounted_bucket(folder).map_err(Failure::rejected)?;
    let faults = verify(data)?;
    // An open ledger writes in the background, so the files are copied under the lock alone.
    let _lock = RealDisk::open(data).map_err(file_failure(data))?;
    RealDisk::create_dir_durably(folder).map_err(file_failure(folder))?;
    let default_key = data.join(BACKUP_KEY_FILE_NAME);
    let mut entries = Vec::new();
    let source = Source {
        data,
        folder: folder.canonicalize().map_err(file_failure(folder))?,
        key_files: arguments.keys.key_files_outside(folder, Some(&default_key))?,
    };
    source.list(Path::new(""), &mut entries)?;
    if data.canonicalize().is_ok_and(|data| data.starts_with(&source.folder)) {
        return Err(Failure::usage(format!("{} is inside the backup directory", data.display()))
            .with_help("back up to another directory, preferably on another disk"));
    }
    let earlier = BackupName::list(folder).map_err(file_failure(folder))?;
    let name = next_name(data, earlier.last())?;
    let (keys, is_key_new) = load_or_create_key(arguments, earlier.last())?;
    let header = Header {
        erased_records: CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0)
            .erasures()
            .map_err(file_failure(data))?,
        erased_texts: TextErasure::list(data).read().map_err(file_failure(data))?,
        faults,
    };
    let path = folder.join(&name.file_name);
    let bytes = file::write(&path, keys, &header, data, &entries).map_err(file_failure(&path))?;
    print_stdout(&if json {
        let created_key = is_key_new.then(|| default_key.display().to_string());
        let output = json!({"backup": name.file_name, "bytes": bytes, "created_key": created_key, "faults": header.faults});
        format!("{output}\n")
    } else {
        format!("{}: {} MiB, encrypted\n", name.file_name, bytes.div_ceil(1 << 20))
    })?;
    if header.faults.is_empty() {
        return Ok(Exit::Success);
    }
    Err(Failure::rejected(format!(
        "the backup was written, but the ledger fails verification:\n  {}",
        header.faults.join("\n  ")
    ))
    .with_help("fix what `fen verify` reports, and back up again; keep the earlier backups until then"))
}

/// Returns the first errors that `fen verify` would report. History on a disk that is not mounted is one of them.
fn verify(data: &Path) -> Result<Vec<String>, Failure> {
    let ledger = open_existing(data)?;
    let mut faults = ledger.audit().map_err(|error| ledger_stopped_failure(&error))?.faults;
    faults.extend(check_stored_digests(&ledger, data)?);
    faults.extend(CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0).verify());
    faults.truncate(RECORDED_FAULTS_MAX);
    Ok(faults)
}

/// Names the backup that follows `latest`, which must be of the same ledger.
fn next_name(data: &Path, latest: Option<&BackupName>) -> Result<BackupName, Failure> {
    let format = fs::read_to_string(data.join(LEDGER_MARKER_FILE)).map_err(file_failure(data))?;
    let ledger = format.lines().find_map(|line| line.strip_prefix("identity ")).unwrap_or_default().trim();
    match latest {
        Some(latest) if latest.ledger != ledger => {
            Err(Failure::rejected(format!("{} is a backup of another ledger", latest.file_name))
                .with_help("give each ledger a backup directory of its own"))
        }
        Some(latest) => Ok(BackupName::new(latest.number.saturating_add(1), ledger)),
        None => Ok(BackupName::new(1, ledger)),
    }
}

/// Returns the keys, and whether they were created. They must open the latest backup, so that one key file restores all.
fn load_or_create_key(
    BackupArguments { folder, data, keys }: &BackupArguments,
    latest: Option<&BackupName>,
) -> Result<(Arc<Keys>, bool), Failure> {
    let default_key = data.join(BACKUP_KEY_FILE_NAME);
    let keys = keys.load(Some(&default_key))?.map(Arc::new);
    let opens = |keys: &Arc<Keys>, name: &BackupName| {
        !matches!(BackupReader::open(&folder.join(&name.file_name), keys), Err(ReadError::UnknownKey))
    };
    if let Some(latest) = latest.filter(|latest| !keys.as_ref().is_some_and(|keys| opens(keys, latest))) {
        return Err(missing_key_failure(latest).with_help(format!(
            "specify that key with --key, copy it to {}, or back up to a new directory",
            default_key.display()
        )));
    }
    if let Some(keys) = keys {
        return Ok((keys, false));
    }
    let create = || {
        let mut draft = tempfile::NamedTempFile::new_in(data)?;
        draft.write_all(Keys::generate_text().map_err(io::Error::other)?.as_bytes())?;
        draft.as_file().sync_all()?;
        draft.persist_noclobber(&default_key)?;
        sync_directory(data)?;
        Keys::from_file(&default_key).map_err(io::Error::other)
    };
    let keys = create().map_err(file_failure(&default_key))?;
    eprintln!("fen: created the backup key; {}", backup_key_notice(&default_key));
    Ok((Arc::new(keys), true))
}

fn missing_key_failure(backup: &BackupName) -> Failure {
    Failure::usage(format!("{} is encrypted with a backup key that was not given", backup.file_name))
}

/// The data directory of a backup.
struct Source<'a> {
    data: &'a Path,
    /// The canonical paths of the backup directory and the key files.
    folder: PathBuf,
    key_files: Vec<PathBuf>,
}

impl Source<'_> {
    /// Adds the relative paths of the files and directories below `directory`, parents first. Links are followed.
    fn list(&self, directory: &Path, entries: &mut Vec<PathBuf>) -> Result<(), Failure> {
        let parent = self.data.join(directory);
        if parent.canonicalize().map_err(file_failure(&parent))? == self.folder {
            return Err(Failure::usage(format!("{} is part of the data directory", self.folder.display()))
                .with_help("back up to another directory, preferably on another disk"));
        }
        for entry in fs::read_dir(&parent).map_err(file_failure(&parent))? {
            let name = entry.map_err(file_failure(&parent))?.file_name();
            if EXCLUDED_ENTRIES.iter().any(|excluded| name == *excluded) {
                continue;
            }
            let (relative, path) = (directory.join(&name), parent.join(&name));
            let target = path.canonicalize().map_err(file_failure(&path))?;
            if target.is_dir() {
                entries.push(relative.clone());
                self.list(&relative, entries)?;
            } else if target.is_file() && !self.key_files.contains(&target) {
                entries.push(relative);
            }
        }
        Ok(())
    }
}
