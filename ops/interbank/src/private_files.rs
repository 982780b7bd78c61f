//! Keeps the program's files from other users: the umask covers new ones, and existing ones are restricted at start.
//!
//! **Limits.** What belongs to another user stays as it is, and so does a directory that all users share, such as
//! `/tmp`. Callers name the entries to restrict, because a configured directory can also hold unrelated files.

use rustix::fs::Mode;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

const GROUP_AND_OTHERS: u32 = 0o077;
const STICKY: u32 = 0o1000;

/// Makes everything that the process creates private, including the files of libraries.
pub(crate) fn set_private_umask() {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
}

/// Removes other users' access to a directory, and to the selected entries with all that they contain.
pub(crate) fn restrict_directory(directory: &Path, is_selected: fn(&Path) -> bool) -> io::Result<()> {
    restrict(directory)?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = entry.path();
        if !is_selected(&path) {
            continue;
        }
        let restricted = entry.file_type().and_then(|kind| match (kind.is_dir(), kind.is_file()) {
            (true, _) => restrict_directory(&path, |_| true),
            (_, true) => restrict(&path),
            // A link can lead out of the directory.
            _ => Ok(()),
        });
        // The other side of a transport takes files at any time.
        restricted
            .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

fn restrict(path: &Path) -> io::Result<()> {
    let metadata = fs::metadata(path)?;
    let mode = metadata.mode();
    if mode & GROUP_AND_OTHERS == 0
        || mode & STICKY != 0
        || metadata.uid() != rustix::process::geteuid().as_raw()
    {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !GROUP_AND_OTHERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_selected_entries_are_restricted() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        fs::create_dir_all(path("state/journal")).unwrap();
        fs::create_dir(path("shared")).unwrap();
        for file in ["state/journal/0", "state/notes", "shared/a.xml", "outside"] {
            fs::write(path(file), "").unwrap();
        }
        std::os::unix::fs::symlink(path("outside"), path("state/journal/link")).unwrap();
        let modes = [
            ("state", 0o755, 0o700),
            ("state/journal", 0o775, 0o700),
            ("state/journal/0", 0o664, 0o600),
            ("state/notes", 0o644, 0o644),
            ("outside", 0o644, 0o644),
            ("shared", 0o1777, 0o1777),
            ("shared/a.xml", 0o644, 0o600),
        ];
        for (name, before, _) in modes {
            fs::set_permissions(path(name), Permissions::from_mode(before)).unwrap();
        }
        restrict_directory(&path("state"), |entry| entry.ends_with("journal")).unwrap();
        restrict_directory(&path("shared"), |_| true).unwrap();
        for (name, _, after) in modes {
            assert_eq!(fs::metadata(path(name)).unwrap().mode() & 0o7777, after, "{name}");
        }
    }
}
