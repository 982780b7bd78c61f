//! Reads and validates a payment file, and derives the record under which it is registered.

use super::{FileStoreError, io_error_at};
use crate::check::{CheckedFile, validate_file};
use crate::encrypted::StorePartWriter;
use crate::extract::ParseCacheWriter;
use crate::ids::FileIds;
use crate::legacy_accounts::{AccountResolvingSource, ExistingAccountsLookup};
use crate::open::open;
use crate::payment_index::{INDEX_FILE_NAME, IndexWritingSource};
use crate::reason::{FileError, Reason};
use crate::rules::PaymentFileRules;
use crate::submission::{FileInspection, Submission};
use crate::throttle::ThrottledSource;
use crate::{texts, uploads};
use data_encoding::HEXLOWER;
use fen_book::payment_files::{BatchAcceptanceMode, BatchFile, TEXT_BYTES_MAX};
use fen_book::{Amount, BusinessDate, LedgerCode};
use sha2::{Digest as _, Sha256};
use std::collections::HashSet;
use std::io::{self, BufReader, Read, Write as _};
use std::path::Path;

/// A reader that hashes its input, optionally copies it, and reports progress.
struct HashingReader<'a> {
    reader: Box<dyn Read>,
    copy_writer: Option<&'a mut StorePartWriter>,
    hasher: &'a mut Sha256,
    on_progress: &'a mut dyn FnMut(u64),
}

impl Read for HashingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.reader.read(buffer)?;
        let chunk = buffer.get(..size).unwrap_or_default();
        self.hasher.update(chunk);
        if let Some(copy) = &mut self.copy_writer {
            copy.write_all(chunk)?;
        }
        (self.on_progress)(u64::try_from(size).unwrap_or(0));
        Ok(size)
    }
}

/// Reads a file to the end and summarises its contents without storing anything. `on_progress` is called with
/// the size in bytes of each chunk.
///
/// # Errors
/// Returns an error if the file is rejected.
pub fn inspect_file(
    path: &Path,
    rules: &PaymentFileRules,
    submission: &Submission<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let books = LedgerQueries { read_command_count: &|| 0, existing_accounts: &|_| Ok(HashSet::new()) };
    inspect_and_copy(path, rules, submission, None, &books, on_progress)
}

/// The ledger queries that are needed while a file is read.
pub(super) struct LedgerQueries<'b> {
    /// Returns the number of commands the ledger has received, so that reading can yield to other clients.
    pub(super) read_command_count: &'b dyn Fn() -> u64,
    /// Looks up which accounts exist.
    pub(super) existing_accounts: &'b ExistingAccountsLookup<'b>,
}

/// The parts of a file's directory that are written while the file is read.
pub(super) struct DraftParts {
    copy: StorePartWriter,
    parse_cache: StorePartWriter,
    texts: StorePartWriter,
    payment_index: StorePartWriter,
}

impl DraftParts {
    pub(super) fn create(directory: &Path) -> io::Result<Self> {
        let create = |name| StorePartWriter::create(&directory.join(name));
        Ok(Self {
            copy: create("file")?,
            parse_cache: create("extract")?,
            texts: create(texts::STAGED_FILE)?,
            payment_index: create(INDEX_FILE_NAME)?,
        })
    }

    pub(super) fn finish(self) -> io::Result<()> {
        [self.copy, self.parse_cache, self.texts, self.payment_index]
            .into_iter()
            .try_for_each(StorePartWriter::finish)
    }
}

/// Inspects a file, and writes `outputs` if there are any.
pub(super) fn inspect_and_copy(
    path: &Path,
    rules: &PaymentFileRules,
    submission: &Submission<'_>,
    outputs: Option<&mut DraftParts>,
    books: &LedgerQueries<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let from = uploads::open(path).map_err(io_error_at(path))?;
    let (copy_writer, outputs) = outputs
        .map(|DraftParts { copy, parse_cache, texts, payment_index }| {
            (copy, (parse_cache, texts, payment_index))
        })
        .unzip();
    let mut hash = Sha256::new();
    let reader = HashingReader { reader: from, copy_writer, hasher: &mut hash, on_progress };
    let source = AccountResolvingSource::new(
        open(BufReader::with_capacity(1 << 20, reader), rules)?,
        books.existing_accounts,
    );
    let source = ThrottledSource::new(source, books.read_command_count);
    let validation_summary = match outputs {
        Some((extract, texts, index)) => {
            let extracting = ParseCacheWriter::new(source, extract, texts);
            let mut indexing = IndexWritingSource::new(extracting, index).map_err(io_error_at(path))?;
            let validation_summary = validate_file(&mut indexing, &mut |_| {})?;
            indexing.finish().and_then(ParseCacheWriter::finish).map_err(io_error_at(path))?;
            validation_summary
        }
        None => validate_file(&mut { source }, &mut |_| {})?,
    };
    let content: [u8; 32] = hash.finalize().into();
    let registry_record = build_registry_record(&validation_summary, content, rules, submission)?;
    Ok(FileInspection { validation_summary, registry_record, initial_business_date: None })
}

/// Builds the registry record for a file.
fn build_registry_record(
    checked: &CheckedFile,
    content: [u8; 32],
    rules: &PaymentFileRules,
    submission: &Submission<'_>,
) -> Result<BatchFile, FileError> {
    let head = &checked.header;
    let header_id = Some(head.message_id.as_str()).filter(|id| !id.is_empty());
    let message_id = match header_id.or(submission.default_message_id) {
        Some(id) => id.to_owned(),
        None => HEXLOWER.encode(&content[..16]),
    };
    let acceptance = match head.acceptance_mode {
        BatchAcceptanceMode::Items => BatchAcceptanceMode::Items,
        BatchAcceptanceMode::Whole | BatchAcceptanceMode::Held => {
            check_all_or_nothing(checked, submission.linked_transfers_max)?
        }
    };
    let earliest = rules.earliest_business_day(submission.today, submission.local_time);
    // A payment due on a holiday is made on the next business day.
    let rolled = |day| rules.holiday_calendar().map_or(day, |holidays| holidays.rolled(day));
    let first_on = checked.first_execution_date.map_or(earliest, |requested| rolled(requested).max(earliest));
    let first_instant_on =
        checked.instant_counts_by_date.keys().next().filter(|_| checked.executes_instantly());
    let first_on =
        first_instant_on.map_or(first_on, |requested| first_on.min(submission.today.max(*requested)));
    Ok(BatchFile {
        key: FileIds::new(&head.initiator, &message_id).key(),
        message_id,
        // The key is derived from the full name; the registry stores the name truncated to its limit.
        initiator: head.initiator[..head.initiator.floor_char_boundary(TEXT_BYTES_MAX)].to_owned(),
        format: checked.format.name().to_owned(),
        content: if submission.skips_duplicates { new_payments_content_hash(content) } else { content },
        acceptance,
        items: checked.item_count,
        sum: file_total_for_registry(checked),
        ledger: LedgerCode::new(checked.ledger),
        first_on: BusinessDate::from(first_on),
        submitted_by: submission.submitted_by.to_owned(),
        needs_release: rules.needs_approval(checked.control_sum),
    })
}

/// Returns a file's total as the registry records it.
pub(super) fn file_total_for_registry(checked: &CheckedFile) -> Amount {
    let sum = if checked.ledger == 0 { checked.control_sum.0 } else { checked.total_minor_units };
    Amount::new(if checked.requests_amount_due { 0 } else { sum })
}

/// Formats a file's item count, total amount and numeric currency code.
pub(super) fn format_totals(items: u64, sum: Amount, ledger: LedgerCode) -> String {
    format!("{items} {} {}", sum.get(), ledger.get())
}

/// Derives the content hash for a submission of only the new payments in a file. Submitting the complete file
/// under the same message id therefore counts as a different file.
pub fn new_payments_content_hash(content: [u8; 32]) -> [u8; 32] {
    Sha256::new().chain_update(content).chain_update(b"only new payments").finalize().into()
}

/// Validates an all-or-nothing file, which must contain only transfers for a single day. It runs as one
/// linked command if it fits, and through reservations otherwise.
fn check_all_or_nothing(checked: &CheckedFile, chain_max: usize) -> Result<BatchAcceptanceMode, FileError> {
    let rejected = |reason, message: String| Err(FileError::with_reason(reason, "group header", message));
    if let Some((position, id, error)) = checked.error_samples.first() {
        return rejected(
            error.reason,
            format!("item {position} '{id}': {}, and the file is all-or-nothing", error.message),
        );
    }
    if !checked.duplicate_hashes.is_empty() {
        return rejected(
            Reason::EndToEndDuplicate,
            "an id occurs twice, and the file is all-or-nothing".into(),
        );
    }
    let [_, disbursements, repayments] = checked.action_counts;
    if disbursements + repayments > 0 {
        let message = "all-or-nothing is supported for transfers only, not for loans".to_owned();
        return rejected(Reason::OperationInvalid, message);
    }
    if !checked.has_single_execution_date {
        let message = "all items of an all-or-nothing file must be for the same day".to_owned();
        return rejected(Reason::DateInvalid, message);
    }
    let is_linked = usize::try_from(checked.item_count).is_ok_and(|items| items <= chain_max);
    Ok(if is_linked { BatchAcceptanceMode::Whole } else { BatchAcceptanceMode::Held })
}
