//! How far an import came, kept beside the data so that the next one need not send again what is there.
//!
//! A mark is only a short cut. What makes resuming right is that every row has one id for ever; a mark that is
//! lost, torn, of another file or of other data is passed over, and the rows are sent again to answer `exists`.

use super::target::ImportTarget;
use super::mapping::ImportedKind;
use fen_book::{AccountId, TransferId};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};

/// The present order of posting: within a day as the bank did the rows, with the fee behind its row.
const POSTING_ORDER_VERSION: u8 = 2;

/// Where one file's import into one directory keeps its mark.
pub(crate) struct CheckpointFile {
    path: Option<PathBuf>,
}

/// How far an import came.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
struct ImportCheckpoint {
    /// In which order rows are posted: a mark of another order counts other rows.
    order: u8,
    /// Rows, in the order of posting, that the ledger has.
    rows: u64,
    /// The last of them, upper and lower half.
    last: (u64, u64),
}

impl CheckpointFile {
    /// The mark of the file and mapping with this fingerprint; without a directory there is none.
    pub(crate) fn new(imports: Option<&Path>, fingerprint: &str) -> Self {
        Self { path: imports.map(|directory| directory.join(format!("{fingerprint}.mark"))) }
    }

    /// How many rows need not be sent again.
    pub(crate) fn rows_present(&self, records: ImportedKind, ledger: &ImportTarget) -> u64 {
        self.read()
            .filter(|checkpoint| checkpoint.order == POSTING_ORDER_VERSION && is_in_ledger(checkpoint, records, ledger))
            .map_or(0, |checkpoint| checkpoint.rows)
    }

    /// Notes that the ledger has the first `rows` rows. A mark that cannot be written costs time, not rows.
    pub(crate) fn write(&self, rows: u64, last: u128) {
        let Some(path) = &self.path else { return };
        let checkpoint = ImportCheckpoint { order: POSTING_ORDER_VERSION, rows, last: halves(last) };
        if let Ok(text) = serde_json::to_string(&checkpoint) {
            let temp_path = path.with_extension("new");
            let written = fs::write(&temp_path, text).and_then(|()| fs::rename(&temp_path, path));
            written.unwrap_or_default();
        }
    }

    /// Forgets it, so that the next import sends, and reports on, every row.
    pub(crate) fn remove(&self) {
        if let Some(path) = &self.path {
            fs::remove_file(path).unwrap_or_default();
        }
    }

    fn read(&self) -> Option<ImportCheckpoint> {
        serde_json::from_str(&fs::read_to_string(self.path.as_ref()?).ok()?).ok()
    }
}

/// Rows are posted in order, so where the last is, all before it are.
fn is_in_ledger(checkpoint: &ImportCheckpoint, records: ImportedKind, ledger: &ImportTarget) -> bool {
    let id = u128::from(checkpoint.last.0) << 64 | u128::from(checkpoint.last.1);
    match records {
        ImportedKind::Transfers => ledger.transfer(TransferId::new(id)).is_ok_and(|found| found.is_some()),
        ImportedKind::Accounts => ledger.account(AccountId::new(id)).is_ok_and(|found| found.is_some()),
    }
}

fn halves(id: u128) -> (u64, u64) {
    let low = id & u128::from(u64::MAX);
    (u64::try_from(id >> 64).unwrap_or_default(), u64::try_from(low).unwrap_or_default())
}
