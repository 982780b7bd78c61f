//! On-disk store for payment files being processed. Each file has its own directory, which also holds the
//! rules it was accepted under and the outcomes of its items.
//!
//! A file is durable here before it is registered, so any file in this ledger's registry can be found here to
//! resume it or report on it. The directory name is the file's key followed by a prefix of its hash.

mod draft;
mod inspection;
mod stored_file;

pub use crate::submission::{FileInspection, Submission};
pub use inspection::{inspect_file, new_payments_content_hash};

use crate::booking_dates::LateSubmission;
use crate::encrypted;
use crate::ids::{FileIds, INITIATING_PARTY};
use crate::item::ControlSum;
use crate::item_outcomes::RECORD_BYTES;
use crate::ledger::{PaymentLedger, known_accounts};
use crate::reason::FileError;
use crate::rules::PaymentFileRules;
use crate::run::RunError;
use crate::texts::{self, STAGED_FILE, StagedTexts};
use data_encoding::HEXLOWER;
use draft::{write_file_durably, write_staging_directory};
use fen_book::Amount;
use fen_book::payment_files::{BatchAcceptanceMode, BatchEntry, BatchFile};
use fen_customers::CustomerFile;
use inspection::LedgerQueries;
use std::collections::HashSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// Name of the file that lists the ids shared by several items.
const REPEATED_IDS_FILE: &str = "twice";

/// Name of the file that lists the shared ids whose items are exact duplicates. Releases before 0.3.0 did not
/// write it and treated all shared ids as duplicates.
const DUPLICATES_FILE: &str = "twice.alike";

/// Name of the file that holds the totals, as formatted by `inspection::totals`. Releases before 0.3.0 did not write
/// it.
const TOTALS_FILE: &str = "totals";

/// Name of the file that holds a [`LateSubmission`]. It exists only if the file arrived late.
const LATE_ARRIVAL_FILE: &str = "late";

/// The payment file store. See the module documentation.
#[derive(Clone, Debug)]
pub struct FileStore {
    directory: PathBuf,
}

/// A payment file in the store.
#[derive(Debug)]
pub struct StoredFile {
    pub(crate) directory: PathBuf,
    /// The rules that the file was accepted under.
    pub rules: PaymentFileRules,
    /// Derives the ids of the file's items.
    pub(crate) ids: FileIds,
}

/// An error from inspecting or storing a payment file.
#[derive(Debug, thiserror::Error)]
pub enum FileStoreError {
    /// The file was rejected.
    #[error(transparent)]
    Rejected(#[from] FileError),
    /// An I/O error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
}

impl From<FileStoreError> for RunError {
    fn from(error: FileStoreError) -> Self {
        match error {
            FileStoreError::Rejected(error) => Self::InvalidFile(error),
            FileStoreError::Io(path, error) => {
                Self::OutcomeStorage(io::Error::new(error.kind(), format!("{}: {error}", path.display())))
            }
        }
    }
}

pub(crate) fn io_error_at(path: &Path) -> impl Fn(io::Error) -> FileStoreError + use<> {
    let path = path.to_owned();
    move |error| FileStoreError::Io(path.clone(), error)
}

impl FileStore {
    /// Creates a store in a directory. The directory is created when the first file is stored.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    /// Validates a file and stores it durably unless it is rejected. A file that is already registered is
    /// already stored, and resumes under the rules it was originally accepted under.
    ///
    /// # Errors
    /// Returns an error if the file is rejected or an I/O operation fails.
    pub fn validate_and_store<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        path: &Path,
        rules: &PaymentFileRules,
        submission: &Submission<'_>,
        on_progress: &mut dyn FnMut(u64),
    ) -> Result<FileInspection, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        let draft = self.directory.join(format!("draft-{}", std::process::id()));
        if draft.exists() {
            fs::remove_dir_all(&draft).map_err(io_error_at(&draft))?;
        }
        fs::create_dir(&draft).map_err(io_error_at(&draft))?;
        let queries = LedgerQueries {
            read_command_count: &|| books.command_count(),
            existing_accounts: &|ids| known_accounts(books, ids),
        };
        let inspected = write_staging_directory(&draft, path, rules, submission, &queries, on_progress);
        let has_no_day = books.business_date().is_ok_and(|known| known.is_none());
        let inspected =
            inspected.map(|inspected| if has_no_day { inspected.for_new_ledger(rules) } else { inspected });
        let result = inspected.and_then(|inspected| {
            // A file that sets the ledger's first business date is not bound by today's cut-off.
            if let Some(arrival) = LateSubmission::from_submission(rules, submission)
                .filter(|_| inspected.initial_business_date.is_none())
            {
                write_file_durably(&draft.join(LATE_ARRIVAL_FILE), arrival.encode().as_bytes())?;
            }
            self.commit_staging_directory(books, &draft, &inspected.registry_record).map(|()| inspected)
        });
        if result.is_err() {
            // Discard a rejected file. If removal fails, the next draft overwrites it.
            drop(fs::remove_dir_all(&draft));
        }
        result
    }

    /// Moves the draft to the file's final path, unless the file was already accepted.
    fn commit_staging_directory<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        draft: &Path,
        file: &BatchFile,
    ) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        if directory.exists() {
            // If the registry cannot be queried, keep the stored file.
            let is_file =
                |entry: &BatchEntry| entry.file.key == file.key && entry.file.content == file.content;
            if books.batches(Some(&file.message_id)).map_or(true, |known| known.iter().any(is_file)) {
                return fs::remove_dir_all(draft).map_err(io_error_at(draft));
            }
            fs::remove_dir_all(&directory).map_err(io_error_at(&directory))?;
        }
        fs::rename(draft, &directory).map_err(io_error_at(&directory))?;
        File::open(&self.directory)
            .and_then(|directory| directory.sync_all())
            .map_err(io_error_at(&self.directory))
    }

    /// Returns a path in the store for a file that is still being written.
    pub(crate) fn draft_path(&self, name: &str) -> Result<PathBuf, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        Ok(self.directory.join(name))
    }

    /// Moves the staged texts of all files into the customer file: those of an earlier release, and those whose
    /// submission was interrupted.
    ///
    /// # Errors
    /// Returns the first error, after it has tried every file. A retry resumes.
    pub fn store_all_texts(
        &self,
        books: &dyn PaymentLedger,
        customers: &dyn CustomerFile,
    ) -> Result<(), RunError> {
        let directories =
            fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        let staged = directories.filter(|directory| directory.join(STAGED_FILE).exists());
        let (mut result, mut files) = (Ok(()), HashSet::new());
        for directory in staged {
            let name = directory.file_name().and_then(|name| name.to_str()?.split_once('-'));
            match name.and_then(|(key, _)| u128::from_str_radix(key, 16).ok()) {
                Some(key) if texts::is_instruction_key(key) => {
                    let staged = encrypted::read(&directory.join(STAGED_FILE))?;
                    texts::store_instruction_texts(customers, staged)?;
                    fs::remove_dir_all(&directory)?;
                }
                Some(_) => drop(files.insert(directory)),
                None => {}
            }
        }
        // A directory can also belong to a file that the registry has rejected, or to another ledger.
        for BatchEntry { file, .. } in if files.is_empty() { Vec::new() } else { books.batches(None)? } {
            if files.contains(&self.directory_of(file.key, &file.content)) {
                result = result.and(self.store_texts(&file, customers));
            }
        }
        result
    }

    /// Moves the staged texts of a registered file into the customer file, if there are any.
    ///
    /// # Errors
    /// Returns an error if they cannot be read or a request fails. They then stay staged.
    pub fn store_texts(&self, file: &BatchFile, customers: &dyn CustomerFile) -> Result<(), RunError> {
        let directory = self.directory_of(file.key, &file.content);
        let staged = match encrypted::read(&directory.join(STAGED_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            opened => opened?,
        };
        let texts = StagedTexts {
            key: file.key,
            has_loans: directory.join(texts::HAS_LOANS_MARKER_FILE).exists(),
            is_held: file.acceptance == BatchAcceptanceMode::Held,
            is_of_instructions: file.initiator == INITIATING_PARTY,
        };
        texts.store(customers, staged)?;
        // Releases up to 0.4.0 wrote the first two.
        Ok(remove_parts(&directory, &["texts.index", "texts.shared", STAGED_FILE])?)
    }

    pub(crate) fn directory_of(&self, key: u128, content: &[u8; 32]) -> PathBuf {
        self.directory.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])))
    }

    /// Opens the stored file for a registry entry.
    ///
    /// # Errors
    /// Returns an error if the file is not in the store or its rules cannot be read.
    pub fn open_entry(&self, entry: &BatchEntry) -> Result<StoredFile, FileStoreError> {
        self.open_stored(&entry.file)
    }

    /// Opens a stored file, whether or not it is registered.
    ///
    /// # Errors
    /// Same as [`Self::open_entry`].
    pub fn open_stored(&self, file: &BatchFile) -> Result<StoredFile, FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        let path = directory.join("rules.toml");
        let text = fs::read_to_string(&path).map_err(io_error_at(&path))?;
        let rules = PaymentFileRules::parse(&text)
            .map_err(|error| FileError::malformed(path.display().to_string(), error.to_string()))?;
        Ok(StoredFile { directory, rules, ids: FileIds::from_key(file.key) })
    }

    /// Removes a file that was stored but not registered.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be removed.
    pub fn remove(&self, file: &BatchFile) -> Result<(), FileStoreError> {
        let directory = self.directory_of(file.key, &file.content);
        fs::remove_dir_all(&directory).map_err(io_error_at(&directory))
    }
}

/// Durably removes those of a file's parts that exist.
fn remove_parts(directory: &Path, names: &[&str]) -> Result<(), FileStoreError> {
    for path in names.iter().map(|name| directory.join(name)) {
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(io_error_at(&path)(error)),
            Ok(()) | Err(_) => {}
        }
    }
    File::open(directory).and_then(|directory| directory.sync_all()).map_err(io_error_at(directory))
}

pub(crate) fn has_outcomes(directory: &Path, entry: &BatchEntry) -> Result<bool, FileStoreError> {
    let path = directory.join("outcomes");
    match fs::metadata(&path) {
        Ok(metadata) => Ok(metadata.len() >= entry.file.items * RECORD_BYTES as u64),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(io_error_at(&path)(error)),
    }
}

/// Formats a file's registry sum in major units. The registry stores minor units for a single currency and a
/// control sum for several.
pub fn format_registry_total(file: &BatchFile, sum: Amount) -> String {
    if file.ledger.is_zero() {
        ControlSum(sum.get()).to_string()
    } else {
        crate::values::format_money(sum.get(), file.ledger.get())
    }
}
