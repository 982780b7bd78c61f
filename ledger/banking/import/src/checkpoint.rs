//! The progress of an import, stored next to the data so that the next run need not resend rows that are
//! already present.
//!
//! The checkpoint is only an optimisation. Resuming is correct because every row has a permanent id. A
//! checkpoint that is missing, torn, or belongs to another file or ledger is ignored, and the rows are resent
//! and return `exists`.

use crate::mapping::ImportedKind;
use crate::target::ImportTarget;
use fen_book::{AccountId, TransferId};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};

/// Version of the current posting order: within a day in the bank's order, with each fee after its row.
const POSTING_ORDER_VERSION: u8 = 2;

/// The checkpoint file for the import of one file into one data directory.
pub(crate) struct CheckpointFile {
    path: Option<PathBuf>,
}

/// The progress of an import.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
struct ImportCheckpoint {
    /// The version of the posting order. A checkpoint with a different order counts different rows.
    #[serde(rename = "order")]
    posting_order_version: u8,
    /// The number of rows, in posting order, that are in the ledger.
    #[serde(rename = "rows")]
    posted_row_count: u64,
    /// The id of the last of those rows, as upper and lower halves.
    #[serde(rename = "last")]
    last_row_id: (u64, u64),
}

impl CheckpointFile {
    /// Returns the checkpoint for the file and mapping with this fingerprint. Without a directory, nothing is
    /// stored.
    pub(crate) fn new(imports: Option<&Path>, fingerprint: &str) -> Self {
        Self { path: imports.map(|directory| directory.join(format!("{fingerprint}.mark"))) }
    }

    /// Returns the number of rows that need not be resent.
    pub(crate) fn rows_already_imported(&self, records: ImportedKind, ledger: &ImportTarget) -> u64 {
        self.read()
            .filter(|checkpoint| {
                checkpoint.posting_order_version == POSTING_ORDER_VERSION
                    && is_last_row_in_ledger(checkpoint, records, ledger)
            })
            .map_or(0, |checkpoint| checkpoint.posted_row_count)
    }

    /// Records that the first `posted_row_count` rows are in the ledger. A failed write only costs time, and loses no
    /// rows.
    pub(crate) fn write(&self, posted_row_count: u64, last: u128) {
        let Some(path) = &self.path else { return };
        let checkpoint = ImportCheckpoint {
            posting_order_version: POSTING_ORDER_VERSION,
            posted_row_count,
            last_row_id: split_id(last),
        };
        if let Ok(text) = serde_json::to_string(&checkpoint) {
            let temp_path = path.with_extension("new");
            let written = fs::write(&temp_path, text).and_then(|()| fs::rename(&temp_path, path));
            written.unwrap_or_default();
        }
    }

    /// Deletes the checkpoint, so that the next import sends and reports on every row.
    pub(crate) fn remove(&self) {
        if let Some(path) = &self.path {
            fs::remove_file(path).unwrap_or_default();
        }
    }

    fn read(&self) -> Option<ImportCheckpoint> {
        serde_json::from_str(&fs::read_to_string(self.path.as_ref()?).ok()?).ok()
    }
}

/// Checks that the checkpoint's last row is in the ledger. Rows are posted in order, so all earlier ones then
/// are too.
fn is_last_row_in_ledger(
    checkpoint: &ImportCheckpoint,
    records: ImportedKind,
    ledger: &ImportTarget,
) -> bool {
    let id = u128::from(checkpoint.last_row_id.0) << 64 | u128::from(checkpoint.last_row_id.1);
    match records {
        ImportedKind::Transfers => ledger.transfer(TransferId::new(id)).is_ok_and(|found| found.is_some()),
        ImportedKind::Accounts => ledger.account(AccountId::new(id)).is_ok_and(|found| found.is_some()),
    }
}

/// Returns the high and the low 64 bits of an id.
fn split_id(id: u128) -> (u64, u64) {
    let low = id & u128::from(u64::MAX);
    (u64::try_from(id >> 64).unwrap_or_default(), u64::try_from(low).unwrap_or_default())
}
