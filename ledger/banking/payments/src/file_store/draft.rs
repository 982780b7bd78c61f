//! Writes the directory of a payment file while the file is being validated.

use super::inspection::{DraftParts, LedgerQueries, format_totals, inspect_and_copy};
use super::{DUPLICATES_FILE, FileStoreError, REPEATED_IDS_FILE, StoredFile, TOTALS_FILE, io_error_at};
use crate::check::CheckedFile;
use crate::ids::FileIds;
use crate::rules::PaymentFileRules;
use crate::shared_ids::{RepeatedIdHashes, RepeatedIdMarkingSource};
use crate::submission::{FileInspection, Submission};
use crate::texts;
use fen_book::payment_files::BatchFile;
use std::collections::HashSet;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;

/// Writes the contents of a payment file's directory.
pub(super) fn write_staging_directory(
    draft: &Path,
    path: &Path,
    rules: &PaymentFileRules,
    submission: &Submission<'_>,
    books: &LedgerQueries<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<FileInspection, FileStoreError> {
    let mut parts = DraftParts::create(draft).map_err(io_error_at(draft))?;
    let inspected = inspect_and_copy(path, rules, submission, Some(&mut parts), books, on_progress)?;
    parts.finish().map_err(io_error_at(draft))?;
    let names = FileIds::from_key(inspected.registry_record.key);
    let CheckedFile { repeated_id_hashes: shared, duplicate_hashes: twice, .. } =
        &inspected.validation_summary;
    if !shared.is_empty() {
        // The items that share an id are known only after the first pass.
        let shared = RepeatedIdHashes { end_to_end_ids: shared.clone(), full_keys: Some(twice.clone()) };
        let filed = StoredFile { directory: draft.to_owned(), rules: rules.clone(), ids: names };
        filed.write_texts(&mut RepeatedIdMarkingSource::new(filed.open_original_file()?, shared))?;
    }
    let (shared, duplicates) = (encode_hashes(shared), encode_hashes(twice));
    let [_, disbursements, repayments] = inspected.validation_summary.action_counts;
    let loans = (disbursements + repayments > 0).then_some((texts::HAS_LOANS_MARKER_FILE, &b""[..]));
    let BatchFile { items, sum, ledger, .. } = inspected.registry_record;
    let totals = format_totals(items, sum, ledger);
    let parts = [
        ("rules.toml", rules.source_text.as_bytes()),
        (TOTALS_FILE, totals.as_bytes()),
        (REPEATED_IDS_FILE, &shared[..]),
        (DUPLICATES_FILE, &duplicates[..]),
    ];
    for (name, bytes) in parts.into_iter().chain(loans) {
        write_file_durably(&draft.join(name), bytes)?;
    }
    Ok(inspected)
}

/// Writes a small file durably.
pub(super) fn write_file_durably(path: &Path, bytes: &[u8]) -> Result<(), FileStoreError> {
    let mut file = File::create(path).map_err(io_error_at(path))?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(io_error_at(path))
}

fn encode_hashes(hashes: &HashSet<u64>) -> Vec<u8> {
    let mut hashes: Vec<u64> = hashes.iter().copied().collect();
    hashes.sort_unstable();
    hashes.iter().flat_map(|hash| hash.to_le_bytes()).collect()
}
