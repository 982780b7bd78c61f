//! Copies a state directory while its service runs.
//!
//! The journal only grows at its end, so its segments, copied oldest first, are the journal as it was at some moment.

use super::{PaymentStore, SCHEME_SETTINGS_KEY, StoreTable, index, journal};
use fen_encryption::Keys;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop);
    }
    fs::create_dir(to)?;
    let mut names =
        fs::read_dir(from)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.sort_unstable();
    names.iter().try_for_each(|name| copy_tree(&from.join(name), &to.join(name)))
}

/// Creates the directory `target`, which is a state directory itself. It appears only after every frame has been verified.
pub(crate) fn back_up(state: &Path, target: &Path, keys: &Keys) -> io::Result<()> {
    if target.try_exists()? {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    let draft = PathBuf::from_iter(target.components()).with_added_extension("incomplete");
    if draft.exists() {
        fs::remove_dir_all(&draft)?;
    }
    fs::create_dir_all(&draft)?;
    let screening = Some("screening").filter(|name| state.join(name).exists());
    for name in ["key", journal::DIRECTORY].into_iter().chain(screening) {
        copy_tree(&state.join(name), &draft.join(name))?;
    }
    let copy = PaymentStore::open(&draft, Some(keys))?.ok_or(io::ErrorKind::ResourceBusy)?;
    copy.get(StoreTable::Settings, SCHEME_SETTINGS_KEY)?;
    copy.close_index(&draft)?;
    index::sync_tree(&draft)?;
    fs::rename(&draft, target)?;
    File::open(target.join(".."))?.sync_all()
}
