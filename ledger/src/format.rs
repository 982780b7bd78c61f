//! The `FORMAT` file, which marks a directory as a ledger and records its format version and identity.

use crate::error::{LedgerError, LedgerResult, error_message};
use fen_store::disk::Disk;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// The format version that this release writes, and the only one that it reads. Replaying an older format's
/// log would now produce a different journal, because the journal records more than it used to.
pub const LEDGER_FORMAT_VERSION: u32 = 2;
const FORMAT_FILE_NAME: &str = "FORMAT";
const FORMAT_FILE_BYTES_MAX: u64 = 4096;

/// The parsed contents of the `FORMAT` file.
pub(crate) struct FormatFile {
    /// Written into every log segment, so that another ledger's log is never mistaken for this one's.
    pub(crate) ledger_identity: u64,
}

fn open_error(error: &dyn std::fmt::Display) -> LedgerError {
    LedgerError::CannotOpen(error_message(error))
}

/// Reads and checks the `FORMAT` file, or creates it if the directory has none.
pub(crate) fn read_or_create_format_file(disk: &Arc<dyn Disk>) -> LedgerResult<FormatFile> {
    match disk.open(Path::new(FORMAT_FILE_NAME)) {
        Ok(file) => {
            let size = file.size().map_err(|error| open_error(&error))?;
            let mut text = vec![0; usize::try_from(size.min(FORMAT_FILE_BYTES_MAX)).unwrap_or_default()];
            file.read_at(&mut text, 0).map_err(|error| open_error(&error))?;
            parse_format_file(&String::from_utf8_lossy(&text))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => create_format_file(disk),
        Err(error) => Err(open_error(&error)),
    }
}

fn parse_format_file(text: &str) -> LedgerResult<FormatFile> {
    let mut lines = text.lines();
    let version = lines.next().and_then(|line| line.strip_prefix("fen ledger, format "));
    let ledger_identity = lines.next().and_then(|line| line.strip_prefix("identity "));
    let (Some(version), Some(ledger_identity)) = (version, ledger_identity) else {
        return Err(open_error(&"its FORMAT file was not written by Fen: is this the right directory?"));
    };
    match version.trim().parse::<u32>() {
        Ok(LEDGER_FORMAT_VERSION) => {}
        Ok(version) if version < LEDGER_FORMAT_VERSION => {
            let text = format!(
                "it has format {version} from an older release, but this release reads format \
                 {LEDGER_FORMAT_VERSION}: export it with the release that wrote it (fen export), and import the \
                 result"
            );
            return Err(open_error(&text));
        }
        Ok(version) => {
            let text = format!(
                "it has format {version}, but this release supports up to {LEDGER_FORMAT_VERSION}: use a newer release"
            );
            return Err(open_error(&text));
        }
        Err(_) => return Err(open_error(&format!("its FORMAT file has an invalid version: {version:?}"))),
    }
    let ledger_identity = u64::from_str_radix(ledger_identity.trim(), 16)
        .map_err(|_| open_error(&format!("its FORMAT file has an invalid identity: {ledger_identity:?}")))?;
    Ok(FormatFile { ledger_identity })
}

fn create_format_file(disk: &Arc<dyn Disk>) -> LedgerResult<FormatFile> {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ledger_identity = u64::try_from(since_epoch.as_nanos() & u128::from(u64::MAX)).unwrap_or(1).max(1);
    let text = format!("fen ledger, format {LEDGER_FORMAT_VERSION}\nidentity {ledger_identity:016x}\n");
    let write = || -> std::io::Result<()> {
        let temp_path = Path::new("FORMAT.new");
        match disk.remove(temp_path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let file = disk.create(temp_path)?;
        file.write_at(text.as_bytes(), 0)?;
        file.sync()?;
        disk.rename(temp_path, Path::new(FORMAT_FILE_NAME))?;
        disk.sync_dir(Path::new(""))
    };
    write().map_err(|error| open_error(&error))?;
    Ok(FormatFile { ledger_identity })
}
