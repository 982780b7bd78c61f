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
use crate::ids::FileIds;
use crate::item::{ControlSum, PaymentItem};
use crate::item_outcomes::RECORD_BYTES;
use crate::ledger::{LedgerError, PaymentLedger, known_accounts};
use crate::reason::FileError;
use crate::rules::PaymentFileRules;
use crate::run::RunError;
use crate::texts::{
    self, ErasedPayment, RegistrationSummary, RemittanceNodes, RemittanceStore, erase_texts_on_nodes,
};
use data_encoding::HEXLOWER;
use draft::{write_file_durably, write_staging_directory};
use fen_book::Amount;
use fen_book::payment_files::{BatchEntry, BatchFile};
use inspection::LedgerQueries;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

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

    /// Returns the store's root directory.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns a path in the store for a file that is still being written.
    pub(crate) fn draft_path(&self, name: &str) -> Result<PathBuf, FileStoreError> {
        fs::create_dir_all(&self.directory).map_err(io_error_at(&self.directory))?;
        Ok(self.directory.join(name))
    }

    /// Replicates the payer texts of standing instructions to all cluster nodes. Returns the nodes that did
    /// not accept them.
    ///
    /// # Errors
    /// Same as [`StoredFile::replicate_remittance_texts`].
    pub fn replicate_instruction_texts(
        &self,
        given: &RegistrationSummary,
        nodes: &dyn RemittanceNodes,
    ) -> Result<Vec<String>, RunError> {
        let Some((directory, key)) = &given.remittance_location else { return Ok(Vec::new()) };
        Ok(texts::replicate_texts(directory, *key, nodes).map_err(io_error_at(directory))??)
    }

    /// Erases the texts of a standing instruction, locally and on the nodes. Returns the unreachable nodes
    /// and whether any text existed. The texts of payments that the instruction made are erased with their
    /// files.
    ///
    /// # Errors
    /// Returns an error if an I/O operation fails or no node is reachable.
    pub fn erase_instruction(
        &self,
        name: &str,
        includes_block: bool,
        nodes: Option<&Arc<dyn RemittanceNodes>>,
    ) -> Result<(Vec<String>, bool), RunError> {
        let item = PaymentItem { end_to_end_id: name.to_owned(), ..PaymentItem::default() };
        let payment = |ids: FileIds| ErasedPayment::exactly(ids.item_id(&item, 0), includes_block);
        let (mut missing, mut existed) = (Vec::new(), false);
        for (key, directory) in
            self.payment_file_directories().filter(|(key, _)| texts::is_instruction_key(*key))
        {
            let names = FileIds::from_key(key);
            existed |= texts::erase_payment_texts(&directory, names, payment(names))
                .map_err(io_error_at(&directory))?;
        }
        let Some(nodes) = nodes else { return Ok((missing, existed)) };
        let (keys, unconfirmed_nodes) = nodes.list_file_keys_for_erasure().map_err(LedgerError::from)?;
        missing.extend(unconfirmed_nodes);
        for key in keys.into_iter().filter(|key| texts::is_instruction_key(*key)) {
            let names = FileIds::from_key(key);
            let (unreachable_nodes, existed_on_nodes) =
                erase_texts_on_nodes(nodes, names, Some(payment(names)))?;
            missing.extend(unreachable_nodes);
            existed |= existed_on_nodes;
        }
        missing.sort_unstable();
        missing.dedup();
        Ok((missing, existed))
    }

    /// Lists the subdirectories whose names start with a file key.
    fn payment_file_directories(&self) -> impl Iterator<Item = (u128, PathBuf)> {
        let directories =
            fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        directories.filter_map(|directory| {
            let (key, _) = directory.file_name()?.to_str()?.split_once('-')?;
            Some((u128::from_str_radix(key, 16).ok()?, directory))
        })
    }

    /// Returns the payer texts of the stored files.
    pub fn payer_texts(&self) -> RemittanceStore {
        RemittanceStore::new(self.payment_file_directories().collect())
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
