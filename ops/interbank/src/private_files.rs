//! Keeps the program's files from other users: the umask covers new ones, and their directory covers existing ones.
//!
//! **Limits.** A directory that belongs to another user stays as it is, and so does one that all users share, such as `/tmp`.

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

/// Creates a directory if it is missing, and removes other users' access to it.
pub(crate) fn restrict_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    let metadata = fs::metadata(path)?;
    let (mode, is_own) = (metadata.mode(), metadata.uid() == rustix::process::geteuid().as_raw());
    if !is_own || mode & GROUP_AND_OTHERS == 0 || mode & STICKY != 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !GROUP_AND_OTHERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_restricted_unless_all_users_share_it() {
        let directory = tempfile::tempdir().unwrap();
        for (before, after) in [(0o775, 0o700), (0o1777, 0o1777)] {
            fs::set_permissions(directory.path(), Permissions::from_mode(before)).unwrap();
            restrict_directory(directory.path()).unwrap();
            assert_eq!(fs::metadata(directory.path()).unwrap().mode() & 0o7777, after);
        }
    }
}
