//! Tar archives, and the tarball for systems without a package manager.

use crate::contents::{PackageFile, gzip};
use crate::{PackageError, Release};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use tar::{Builder, EntryType, Header};

/// The user and group id of files and directories that root does not own.
pub(crate) const FEN_UID: u64 = 10_001;

/// A reproducible tar archive that contains no details of the build machine.
pub(crate) struct ReproducibleTar {
    builder: Builder<Vec<u8>>,
    directories: BTreeSet<String>,
}

impl ReproducibleTar {
    pub(crate) fn new() -> Self {
        Self { builder: Builder::new(Vec::new()), directories: BTreeSet::new() }
    }

    fn append(&mut self, path: &str, header: &mut Header, bytes: &[u8]) -> Result<(), PackageError> {
        header.set_mtime(0);
        header.set_size(bytes.len() as u64);
        Ok(self.builder.append_data(header, path, bytes)?)
    }

    /// Adds a directory and any missing parent directories.
    pub(crate) fn add_directory(&mut self, path: &str, mode: u32, owner: u64) -> Result<(), PackageError> {
        if let Some((parent, _)) = path.trim_end_matches('/').rsplit_once('/')
            && !self.directories.contains(parent)
            && parent != "."
        {
            self.add_directory(parent, 0o755, 0)?;
        }
        if self.directories.insert(path.to_owned()) {
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Directory);
            header.set_mode(mode);
            header.set_uid(owner);
            header.set_gid(owner);
            self.append(&format!("{path}/"), &mut header, &[])?;
        }
        Ok(())
    }

    /// Adds a file owned by root, and its parent directories.
    pub(crate) fn add_file(&mut self, path: &str, mode: u32, bytes: &[u8]) -> Result<(), PackageError> {
        if let Some((parent, _)) = path.rsplit_once('/')
            && parent != "."
        {
            self.add_directory(parent, 0o755, 0)?;
        }
        let mut header = Header::new_gnu();
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        self.append(path, &mut header, bytes)
    }

    pub(crate) fn finish(self) -> Result<Vec<u8>, PackageError> {
        Ok(self.builder.into_inner()?)
    }
}

/// Builds `fen-VERSION-MACHINE-linux.tar.gz`: the package contents in one directory, which can be copied to
/// `/` or `/usr/local` or run in place.
pub(crate) fn build_tarball(
    release: &Release,
    files: &[PackageFile],
    out: &Path,
) -> Result<PathBuf, PackageError> {
    let name = format!("fen-{}-{}-linux", release.version, release.cpu_architecture);
    let mut archive = ReproducibleTar::new();
    for file in files {
        let path = file.path.strip_prefix("usr/").unwrap_or(&file.path);
        archive.add_file(&format!("{name}/{path}"), file.mode, &file.bytes)?;
    }
    let path = out.join(format!("{name}.tar.gz"));
    std::fs::write(&path, gzip(&archive.finish()?)?)?;
    Ok(path)
}
