//! The `FORMAT` file, which marks a directory as a ledger and records its format version and identity.

use crate::causes::StorageError;
use crate::error::{LedgerError, LedgerResult};
use crate::text_file;
use fen_store::disk::Disk;
use std::time::{SystemTime, UNIX_EPOCH};

/// The format version that this release writes, and the only one that it reads. Replaying an older format's
/// log would now produce a different journal, because the journal records more than it used to.
pub const DATA_FORMAT: u32 = 2;
const FORMAT_FILE_NAME: &str = "FORMAT";
const FORMAT_FILE_BYTES_MAX: u64 = 4096;

/// Checks the `FORMAT` file, or creates it if the directory has none. Returns the ledger's identity, which is written into
/// every log segment, so that another ledger's log is never mistaken for this one's.
pub(crate) fn read_or_create_identity(disk: &dyn Disk) -> LedgerResult<u64> {
    match text_file::read(disk, FORMAT_FILE_NAME, FORMAT_FILE_BYTES_MAX).map_err(LedgerError::cannot_open)? {
        Some(text) => parse_format_file(&text).map_err(LedgerError::CannotOpen),
        None => create_format_file(disk),
    }
}

fn parse_format_file(text: &str) -> Result<u64, StorageError> {
    let mut lines = text.lines();
    let mut value_after = |prefix: &str| {
        lines.next().and_then(|line| line.strip_prefix(prefix)).ok_or(StorageError::NotALedger)
    };
    let (version, ledger_identity) = (value_after("fen ledger, format ")?, value_after("identity ")?);
    let unreadable = |line| StorageError::UnreadableLine { file: FORMAT_FILE_NAME, line };
    match version.trim().parse().map_err(|_| unreadable(1))? {
        DATA_FORMAT => u64::from_str_radix(ledger_identity.trim(), 16).map_err(|_| unreadable(2)),
        found if found < DATA_FORMAT => Err(StorageError::OlderFormat { found, supported: DATA_FORMAT }),
        found => Err(StorageError::NewerFormat { found, supported: DATA_FORMAT }),
    }
}

fn create_format_file(disk: &dyn Disk) -> LedgerResult<u64> {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ledger_identity = u64::try_from(since_epoch.as_nanos() & u128::from(u64::MAX)).unwrap_or(1).max(1);
    let text = format!("fen ledger, format {DATA_FORMAT}\nidentity {ledger_identity:016x}\n");
    text_file::replace(disk, FORMAT_FILE_NAME, &text).map_err(LedgerError::cannot_open)?;
    Ok(ledger_identity)
}
