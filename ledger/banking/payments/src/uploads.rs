//! Files that somebody has sent to be looked at, until they are submitted. They lie beside the payment files, and are kept as these are:
//! encrypted, where the bank asked for that, and with the same modes.
//!
//! One is removed as soon as it was submitted or refused; one about which nobody decides, after [`KEPT_FOR`].

use crate::encrypted::{self, PaymentFilePart, UPLOADS};
use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// What nobody submits in this time is removed: it can be sent again.
pub const RETENTION: Duration = Duration::from_mins(30);

/// See the module.
#[derive(Clone, Debug)]
pub struct Uploads(PathBuf);

impl Uploads {
    /// Those beside the payment files of a folder.
    pub fn in_dir(files: &Path) -> Self {
        Self(files.join(UPLOADS))
    }

    /// Where one lies, or would.
    pub fn path(&self, name: u128) -> PathBuf {
        self.0.join(format!("{name:032x}"))
    }

    /// Keeps a file under a name.
    ///
    /// # Errors
    /// It cannot be written, or the key cannot be read.
    pub fn store(&self, name: u128, bytes: &[u8]) -> io::Result<PathBuf> {
        fs::create_dir_all(&self.0)?;
        let path = self.path(name);
        let mut part = PaymentFilePart::create(&path)?;
        part.write_all(bytes).and_then(|()| part.finish())?;
        Ok(path)
    }

    /// Removes one; nothing is wrong where it is gone already.
    ///
    /// # Errors
    /// The disk does not let go of it.
    pub fn remove(&self, name: u128) -> io::Result<()> {
        let removed = fs::remove_file(self.path(name));
        removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
    }

    /// Removes those about which nobody decided in time. What cannot be removed is tried again by the next call.
    pub fn remove_expired(&self) {
        let is_expired = |path: &Path| {
            let modified = path.metadata().and_then(|metadata| metadata.modified());
            modified.is_ok_and(|modified| SystemTime::now().duration_since(modified).is_ok_and(|age| age > RETENTION))
        };
        let paths = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|file| file.path());
        for path in paths.filter(|path| is_expired(path)) {
            drop(fs::remove_file(path));
        }
    }
}

/// Opens a file as its sender wrote it, whether it lies here encrypted or comes from elsewhere.
///
/// # Errors
/// It cannot be read, or there is no key.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    let file = File::open(path)?;
    // A pipe cannot be looked into: it is read as it is.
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
        let uploads = Uploads::in_dir(&files);
        let plain = uploads.store(7, sent).unwrap();
        assert_eq!((fs::read(&plain).unwrap(), read(&plain)), (sent.to_vec(), sent.to_vec()));

        let key = directory.path().join("key");
        fs::write(&key, "11".repeat(32)).unwrap();
        encrypt_all(&files, &KeySource::Key(key)).unwrap();
        assert!(!plain.exists(), "nothing stays in the clear");
        let sealed = uploads.store(8, sent).unwrap();
        assert!(fs::read(&sealed).unwrap().starts_with(b"FENPARTS"));
        assert_eq!(read(&sealed), sent);

        uploads.remove_expired();
        assert!(sealed.exists(), "somebody may still submit it");
        let long_ago = SystemTime::now() - 2 * RETENTION;
        File::options().write(true).open(&sealed).unwrap().set_modified(long_ago).unwrap();
        uploads.remove_expired();
        assert!(!sealed.exists());
        uploads.remove(8).unwrap();
    }
}
