//! Submits a payment file and executes it, as `fen batch submit` does.

use crate::error::{LoadError, LoadResult};
use fen_book::payment_files::{BatchFile, BatchOperation, BatchProgress};
use fen_payments::file_store::{FileStore, Submission};
use fen_payments::ledger::PaymentLedger;
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use std::path::Path;
use std::time::{Duration, Instant};

/// A generated payment file and the parameters of its submission.
pub(crate) struct FileSubmission<'a> {
    pub(crate) path: &'a Path,
    /// The message id, which must be unique.
    pub(crate) message_id: &'a str,
    /// The rules for validating and executing the payment file, as TOML.
    pub(crate) rules_toml: &'a str,
    pub(crate) today: Day,
    /// The directory for the file's copy and its outcomes.
    pub(crate) store_dir: &'a Path,
}

/// The timings and item counts of a payment file that has been validated and executed.
pub(crate) struct ProcessedPaymentFile {
    /// The time spent on copying and validation.
    pub(crate) validation_time: Duration,
    pub(crate) total_time: Duration,
    pub(crate) progress: BatchProgress,
}

fn payment_file_run_error(error: impl std::fmt::Display) -> LoadError {
    LoadError::ChildProcess(error.to_string())
}

impl FileSubmission<'_> {
    /// Processes the file, from reading it to its last outcome. `on_progress` receives counts of completed items.
    pub(crate) fn process_file(
        &self,
        books: &(dyn PaymentLedger + Sync),
        on_progress: &dyn Fn(u64),
    ) -> LoadResult<ProcessedPaymentFile> {
        let started = Instant::now();
        let file = self.validate(books)?;
        let validation_time = started.elapsed();
        let progress = self.execute(books, file, on_progress)?;
        Ok(ProcessedPaymentFile { validation_time, total_time: started.elapsed(), progress })
    }

    /// Copies and validates the file, and returns its record for the ledger's registry of payment files.
    pub(crate) fn validate(&self, books: &(dyn PaymentLedger + Sync)) -> LoadResult<BatchFile> {
        let Self { path, message_id: name, today, .. } = *self;
        let rules = PaymentFileRules::parse(self.rules_toml).map_err(payment_file_run_error)?;
        let submission = Submission {
            submitted_by: "bench",
            default_message_id: Some(name),
            today,
            local_time: (today, 0),
            skips_duplicates: false,
            linked_transfers_max: books.batch_limits().linked_transfers_max,
        };
        let file_store = FileStore::new(self.store_dir.to_owned());
        let validated = file_store.validate_and_store(books, path, &rules, &submission, &mut |_| {});
        Ok(validated.map_err(payment_file_run_error)?.registry_record)
    }

    /// Registers the validated file and executes its items.
    pub(crate) fn execute(
        &self,
        books: &(dyn PaymentLedger + Sync),
        file: BatchFile,
        on_progress: &dyn Fn(u64),
    ) -> LoadResult<BatchProgress> {
        let reply = books.registry(&BatchOperation::Enter(Box::new(file)));
        let entry = reply.map_err(payment_file_run_error)?.entry;
        let entry = entry
            .ok_or_else(|| LoadError::ChildProcess("the registry did not accept the file".to_owned()))?;
        let file_store = FileStore::new(self.store_dir.to_owned());
        let stored = file_store.open_entry(&entry).map_err(payment_file_run_error)?;
        let mut seen = 0;
        let finished = stored.execute(books, &entry, self.today, &mut |progress| {
            on_progress(progress.position.saturating_sub(seen));
            seen = progress.position;
        });
        Ok(finished.map_err(payment_file_run_error)?.progress)
    }
}
