//! Decides whether the journal's index can be trusted.
//!
//! sled never calls `fsync` on Linux. After a kill it recovers an earlier state, but after a power failure its files may
//! hold any mixture of old and new pages. A mark in the directory therefore names the boot of the machine in which the index is open, or
//! says that it was synced and closed. An index with any other mark, or none, is deleted and rebuilt.

use std::fs::{self, File};
use std::io;
use std::path::Path;

const CACHE_BYTES: u64 = 256 << 20;
const BOOT_ID_FILE: &str = "/proc/sys/kernel/random/boot_id";
const MARK_FILE: &str = "mark";
const CLOSED_MARK: &[u8] = b"closed";

pub(super) fn sync_tree(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| sync_tree(&entry?.path()))?;
    }
    File::open(path)?.sync_all()
}

fn write_mark(directory: &Path, mark: &[u8]) -> io::Result<()> {
    fs::write(directory.join(MARK_FILE), mark)?;
    sync_tree(&directory.join(MARK_FILE))
}

/// Opens the index, or an empty one in its place.
pub(super) fn open(directory: &Path) -> io::Result<sled::Db> {
    let (boot, mark) = (fs::read(BOOT_ID_FILE).ok(), fs::read(directory.join(MARK_FILE)));
    let open = || -> io::Result<sled::Db> {
        fs::create_dir_all(directory)?;
        write_mark(directory, boot.as_deref().unwrap_or_default())?;
        Ok(sled::Config::new().path(directory).cache_capacity(CACHE_BYTES).flush_every_ms(None).open()?)
    };
    if mark.is_ok_and(|mark| mark == CLOSED_MARK || Some(&mark) == boot.as_ref())
        && let Ok(index) = open()
    {
        return Ok(index);
    }
    if directory.exists() {
        tracing::warn!("rebuilding the index from the journal");
        fs::remove_dir_all(directory)?;
    }
    open()
}

/// Makes the index durable, so that it outlasts a reboot. It must not be changed afterwards.
pub(super) fn close(index: &sled::Db, directory: &Path) -> io::Result<()> {
    index.flush()?;
    sync_tree(directory)?;
    write_mark(directory, CLOSED_MARK)
}
