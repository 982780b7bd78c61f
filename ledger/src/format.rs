//! The `FORMAT` file, which marks a directory as a ledger and records its format version and identity.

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
        Some(text) => parse_format_file(&text),
        None => create_format_file(disk),
    }
}

fn parse_format_file(text: &str) -> LedgerResult<u64> {
    let mut lines = text.lines();
    let version = lines.next().and_then(|line| line.strip_prefix("fen ledger, format "));
    let ledger_identity = lines.next().and_then(|line| line.strip_prefix("identity "));
    let (Some(version), Some(ledger_identity)) = (version, ledger_identity) else {
        return Err(LedgerError::cannot_open(
            "its FORMAT file was not written by Fen: is this the right directory?",
        ));
    };
    match version.trim().parse::<u32>() {
        Ok(DATA_FORMAT) => {}
        Ok(version) if version < DATA_FORMAT => {
            let text = format!(
                "it has format {version} from an older release, but this release reads format \
                 {DATA_FORMAT}: export it with the release that wrote it (fen export), and import the \
                 result"
            );
            return Err(LedgerError::cannot_open(text));
        }
        Ok(version) => {
            let text = format!(
                "it has format {version}, but this release supports up to {DATA_FORMAT}: use a newer release"
            );
            return Err(LedgerError::cannot_open(text));
        }
        Err(_) => {
            return Err(LedgerError::cannot_open(format!(
                "its FORMAT file has an invalid version: {version:?}"
            )));
        }
    }
    u64::from_str_radix(ledger_identity.trim(), 16).map_err(|_| {
        LedgerError::cannot_open(format!("its FORMAT file has an invalid identity: {ledger_identity:?}"))
    })
}

fn create_format_file(disk: &dyn Disk) -> LedgerResult<u64> {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ledger_identity = u64::try_from(since_epoch.as_nanos() & u128::from(u64::MAX)).unwrap_or(1).max(1);
    let text = format!("fen ledger, format {DATA_FORMAT}\nidentity {ledger_identity:016x}\n");
    text_file::replace(disk, FORMAT_FILE_NAME, &text).map_err(LedgerError::cannot_open)?;
    Ok(ledger_identity)
}
