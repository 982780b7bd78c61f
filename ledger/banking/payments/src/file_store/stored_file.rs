//! Operations on one stored file: executing it, reading it, and deleting its copy.

use super::inspection::{file_total_for_registry, format_totals};
use super::{
    DUPLICATES_FILE, FileStoreError, LATE_ARRIVAL_FILE, REPEATED_IDS_FILE, StoredFile, TOTALS_FILE,
    has_outcomes, io_error_at, remove_parts,
};
use crate::booking_dates::LateSubmission;
use crate::check::validate_file;
use crate::encrypted::{self, StorePartWriter};
use crate::extract::ParseCacheReader;
use crate::item::{FileElement, ItemSource, PaymentItem};
use crate::item_outcomes::OutcomeFile;
use crate::ledger::{PaymentLedger, known_accounts};
use crate::legacy_accounts::AccountResolvingSource;
use crate::open::open_stored;
use crate::reason::{FileError, Reason};
use crate::run::{FileRun, RunError, RunResult, discard_lost_outcomes, run};
use crate::shared_ids::{RepeatedIdHashes, RepeatedIdMarkingSource};
use crate::texts::{RecordWriter, STAGED_FILE};
use fen_book::payment_files::{BatchEntry, BatchFile, BatchProgress, BatchState};
use fen_book::{AccountId, LedgerCode};
use fen_terms::Day;
use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, BufReader};

impl StoredFile {
    /// Executes the file's due items, in as many passes as needed. `on_progress` receives the progress of
    /// each pass.
    ///
    /// # Errors
    /// See [`RunError`]. Completed work is preserved, and calling again resumes it. Nothing is executed if
    /// the file's totals differ from those in the registry.
    pub fn execute<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        entry: &BatchEntry,
        today: Day,
        on_progress: &mut dyn FnMut(&BatchProgress),
    ) -> Result<RunResult, RunError> {
        self.verify_totals(&entry.file)?;
        self.confirm_outcomes(books, entry, today)?;
        let mut spool = self.open_outcomes()?;
        let (mut entry, late_arrival) = (entry.clone(), self.late_arrival()?);
        loop {
            let known = |ids: &[AccountId]| known_accounts(books, ids);
            let mut source = AccountResolvingSource::new(self.open_items()?, &known);
            let job = FileRun { registry_entry: &entry, rules: &self.rules, today, late_arrival };
            let outcome = run(books, &job, &mut source, &mut spool, on_progress)?;
            if !outcome.state.is_decided() {
                return Ok(outcome);
            }
            // The file was decided by this run or was cancelled; reload its entry to find out which.
            let known = books.batches(Some(&entry.file.message_id))?;
            let key = entry.file.key;
            entry = known.into_iter().find(|known| known.file.key == key).unwrap_or(entry);
        }
    }

    /// Discards the stored outcomes that the ledger lacks because it was restored from a backup. A file that the
    /// registry records as done has lost none.
    ///
    /// # Errors
    /// See [`RunError`].
    pub fn confirm_outcomes<B: PaymentLedger + ?Sized>(
        &self,
        books: &B,
        entry: &BatchEntry,
        today: Day,
    ) -> Result<(), RunError> {
        let mut outcomes = self.open_outcomes()?;
        if entry.state == BatchState::Done || outcomes.is_empty() {
            return Ok(());
        }
        let job = FileRun { registry_entry: entry, rules: &self.rules, today, late_arrival: None };
        discard_lost_outcomes(books, &job, self.open_items()?.as_mut(), &mut outcomes)
    }

    fn late_arrival(&self) -> Result<Option<LateSubmission>, FileStoreError> {
        let path = self.directory.join(LATE_ARRIVAL_FILE);
        match fs::read_to_string(&path) {
            Ok(text) => LateSubmission::parse(&text)
                .map(Some)
                .ok_or_else(|| io_error_at(&path)(io::ErrorKind::InvalidData.into())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io_error_at(&path)(error)),
        }
    }

    /// Verifies the registered totals. The submitter declares them, and they determine whether the file needs
    /// approval.
    fn verify_totals(&self, registered: &BatchFile) -> Result<(), RunError> {
        if self.read_totals()? == format_totals(registered.items, registered.sum, registered.ledger) {
            return Ok(());
        }
        let message = "no payments were made: the file's item count, sum or currency differs from its registry \
             entry; cancel it and submit it under another message id";
        Err(FileError::with_reason(Reason::ControlSumWrong, "", message).into())
    }

    /// Returns the totals that were calculated when the file was stored.
    fn read_totals(&self) -> Result<String, FileStoreError> {
        let path = self.directory.join(TOTALS_FILE);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let checked = validate_file(self.open_items()?.as_mut(), &mut |_| {})?;
                Ok(format_totals(
                    checked.item_count,
                    file_total_for_registry(&checked),
                    LedgerCode::new(checked.ledger),
                ))
            }
            read => read.map_err(io_error_at(&path)),
        }
    }

    /// Returns the file's contents from the beginning, read from its parse cache as far as one exists.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn open_items(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let (source, ids) =
            (self.open_cached_or_original()?, self.read_repeated_id_hashes(REPEATED_IDS_FILE)?);
        if ids.is_empty() {
            return Ok(source);
        }
        let full_keys = if self.directory.join(DUPLICATES_FILE).exists() {
            Some(self.read_repeated_id_hashes(DUPLICATES_FILE)?)
        } else {
            None
        };
        Ok(Box::new(RepeatedIdMarkingSource::new(
            source,
            RepeatedIdHashes { end_to_end_ids: ids, full_keys },
        )))
    }

    fn open_cached_or_original(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let Ok(extract) = encrypted::read(&self.directory.join("extract")) else {
            return self.open_original_file();
        };
        let file = || {
            self.open_original_file().map_err(|error| match error {
                FileStoreError::Rejected(error) => error,
                FileStoreError::Io(path, error) => {
                    FileError::malformed(path.display().to_string(), error.to_string())
                }
            })
        };
        Ok(Box::new(ParseCacheReader::new(BufReader::with_capacity(1 << 18, extract), file)))
    }

    pub(super) fn open_original_file(&self) -> Result<Box<dyn ItemSource + '_>, FileStoreError> {
        let path = self.directory.join("file");
        let file = encrypted::read(&path).map_err(io_error_at(&path))?;
        Ok(open_stored(BufReader::with_capacity(1 << 20, file), &self.rules)?)
    }

    /// Deletes the copy of the file, because it has the texts of all items. The sender has the original, and the ids and
    /// amounts that status reports need remain. Returns `false`, and deletes nothing, if the file has no such `item`.
    ///
    /// # Errors
    /// Returns an error if the parse cache cannot replace the copy of the file, or an I/O operation fails.
    pub fn delete_copy(&self, item: Option<&PaymentItem>) -> Result<bool, FileStoreError> {
        let is_known = self.verify_and_sync_parse_cache(item)?;
        if is_known {
            remove_parts(&self.directory, &["file"])?;
        }
        Ok(is_known)
    }

    /// Returns the positions of the items that match a predicate.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn find_positions(&self, matches: &dyn Fn(&PaymentItem) -> bool) -> Result<Vec<u64>, FileStoreError> {
        let (mut source, mut positions, mut position) = (self.open_items()?, Vec::new(), 0);
        while let Some(element) = source.next_element()? {
            let FileElement::Item(item) = element else { continue };
            positions.extend(matches(&item).then_some(position));
            position += 1;
        }
        Ok(positions)
    }

    /// Stages the payer texts of `source`.
    pub(super) fn write_texts(&self, source: &mut dyn ItemSource) -> Result<(), FileStoreError> {
        let path = self.directory.join(STAGED_FILE);
        let mut recording = RecordWriter::new(StorePartWriter::create(&path).map_err(io_error_at(&path))?);
        while let Some(record) = source.next_element()? {
            recording.append(&record, source.format()).map_err(io_error_at(&path))?;
        }
        recording.finish().and_then(StorePartWriter::finish).map_err(io_error_at(&path))
    }

    /// Verifies that the parse cache covers the entire file and syncs it to disk. Returns whether the file
    /// contains the requested item.
    fn verify_and_sync_parse_cache(&self, item: Option<&PaymentItem>) -> Result<bool, FileStoreError> {
        let path = self.directory.join("extract");
        let corrupt_extract = || Err(FileError::malformed("", "the file's extract is corrupt"));
        let file = encrypted::read(&path).map_err(io_error_at(&path))?;
        let mut extract = ParseCacheReader::new(BufReader::with_capacity(1 << 18, file), corrupt_extract);
        let mut is_known = item.is_none();
        while let Some(record) = extract.next_element()? {
            let FileElement::Item(known) = &record else { continue };
            is_known |= item.is_some_and(|item| item.id_in_file() == known.id_in_file());
        }
        File::open(&path).and_then(|file| file.sync_all()).map_err(io_error_at(&path))?;
        Ok(is_known)
    }

    /// Opens the outcomes of the file's items.
    ///
    /// # Errors
    /// Returns an error if the outcomes cannot be opened.
    pub fn open_outcomes(&self) -> Result<OutcomeFile, FileStoreError> {
        let path = self.directory.join("outcomes");
        OutcomeFile::open(&path).map_err(io_error_at(&path))
    }

    /// Returns whether the item outcomes are stored here too. They are missing if the file was executed
    /// elsewhere.
    ///
    /// # Errors
    /// Returns an error if the outcomes file cannot be inspected.
    pub fn has_outcomes(&self, entry: &BatchEntry) -> Result<bool, FileStoreError> {
        has_outcomes(&self.directory, entry)
    }

    /// Reads the hashes of repeated ids from the named file.
    fn read_repeated_id_hashes(&self, name: &str) -> Result<HashSet<u64>, FileStoreError> {
        let path = self.directory.join(name);
        let bytes = fs::read(&path).map_err(io_error_at(&path))?;
        Ok(bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect())
    }
}
