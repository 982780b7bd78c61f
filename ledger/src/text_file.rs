//! The small text files of a data directory, which are replaced as a whole.

use fen_store::disk::Disk;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Returns a file's first `bytes_max` bytes, or `None` if it does not exist.
pub(crate) fn read(disk: &dyn Disk, name: &str, bytes_max: u64) -> io::Result<Option<String>> {
    let file = match disk.open(Path::new(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let mut text = vec![0; usize::try_from(file.size()?.min(bytes_max)).unwrap_or_default()];
    file.read_at(&mut text, 0)?;
    Ok(Some(String::from_utf8_lossy(&text).into_owned()))
}

/// Creates or replaces a file, atomically and durably.
pub(crate) fn replace(disk: &dyn Disk, name: &str, text: &str) -> io::Result<()> {
    disk.replace(Path::new(name), &Path::new(name).with_extension("new"), text.as_bytes()).map(drop)
}
