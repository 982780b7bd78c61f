//! Files that were uploaded for review and are not yet submitted. They are stored next to the payment files
//! and protected in the same way, with the same file modes and with encryption if the bank has enabled it.
//!
//! An upload is removed as soon as it is submitted or rejected, or otherwise after [`UPLOAD_RETENTION`].

use crate::encrypted::{self, StorePartWriter, UPLOADS_DIR};
use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The time after which an unsubmitted upload is removed. It can be uploaded again.
pub const UPLOAD_RETENTION: Duration = Duration::from_mins(30);

/// The directory of uploads. See the module documentation.
#[derive(Clone, Debug)]
pub struct UploadDirectory(PathBuf);

impl UploadDirectory {
    /// Returns the uploads of a payment files directory.
    pub fn in_dir(files: &Path) -> Self {
        Self(files.join(UPLOADS_DIR))
    }

    /// Returns the path of an upload, whether or not it exists.
    pub fn path(&self, name: u128) -> PathBuf {
        self.0.join(format!("{name:032x}"))
    }

    /// Stores an upload under a name.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written or the key cannot be read.
    pub fn store(&self, name: u128, bytes: &[u8]) -> io::Result<PathBuf> {
        fs::create_dir_all(&self.0)?;
        let path = self.path(name);
        let mut part = StorePartWriter::create(&path)?;
        part.write_all(bytes).and_then(|()| part.finish())?;
        Ok(path)
    }

    /// Removes an upload. Succeeds if it no longer exists.
    ///
    /// # Errors
    /// Returns an error if the file cannot be deleted.
    pub fn remove(&self, name: u128) -> io::Result<()> {
        let removed = fs::remove_file(self.path(name));
        removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
    }

    /// Removes expired uploads. Any that cannot be removed are retried by the next call.
    pub fn remove_expired(&self) {
        let is_expired = |path: &Path| {
            let modified = path.metadata().and_then(|metadata| metadata.modified());
            modified.is_ok_and(|modified| {
                SystemTime::now().duration_since(modified).is_ok_and(|age| age > UPLOAD_RETENTION)
            })
        };
        let paths = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|file| file.path());
        for path in paths.filter(|path| is_expired(path)) {
            drop(fs::remove_file(path));
        }
    }
}

/// Opens a file for reading its original contents, whether it is an encrypted upload or an external file.
///
/// # Errors
/// Returns an error if the file cannot be read or the key is missing.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    let file = File::open(path)?;
    // A pipe cannot be probed for encryption, so it is read as is.
    let is_encrypted = fen_encryption::chunked::is_encrypted(&file).unwrap_or(false);
    if is_encrypted { Ok(Box::new(encrypted::read(path)?)) } else { Ok(Box::new(file)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encrypted::{KeySource, encrypt_all};

    fn read(path: &Path) -> Vec<u8> {
        let mut bytes = Vec::new();
        open(path).unwrap().read_to_end(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn uploads_are_encrypted_like_payment_files_and_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        let (files, sent) = (directory.path().join("files"), b"1001,1002,12.50\n");
        let uploads = UploadDirectory::in_dir(&files);
        let plain = uploads.store(7, sent).unwrap();
        assert_eq!((fs::read(&plain).unwrap(), read(&plain)), (sent.to_vec(), sent.to_vec()));

        let key = directory.path().join("key");
        fs::write(&key, "11".repeat(32)).unwrap();
        encrypt_all(&files, &KeySource::Key(key)).unwrap();
        assert!(!plain.exists(), "no plaintext remains");
        let sealed = uploads.store(8, sent).unwrap();
        assert!(fs::read(&sealed).unwrap().starts_with(b"FENPARTS"));
        assert_eq!(read(&sealed), sent);

        uploads.remove_expired();
        assert!(sealed.exists(), "a recent upload can still be submitted");
        let long_ago = SystemTime::now() - 2 * UPLOAD_RETENTION;
        File::options().write(true).open(&sealed).unwrap().set_modified(long_ago).unwrap();
        uploads.remove_expired();
        assert!(!sealed.exists());
        uploads.remove(8).unwrap();
    }
}
