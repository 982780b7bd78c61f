//! The relay's state directory: the lock of the active process, each webhook's position and the relay's
//! instance id.
//!
//! **Invariants.** Only one process holds the directory at a time. Others wait and take over when it exits,
//! for any reason. Positions are replaced atomically.

use crate::error::RelayError;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The relay's state directory. See the module documentation.
pub(crate) struct StateDir {
    path: PathBuf,
    lock: File,
}

/// Writes a file atomically and durably.
pub(crate) fn write_atomically(path: &Path, text: &str) -> io::Result<()> {
    let dir = path.parent().unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(dir)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}

/// Returns the error for a file or directory that cannot be read or written.
pub(crate) fn io_error(path: &Path, error: &io::Error) -> RelayError {
    RelayError::unreachable(format!("{}: {error}", path.display()))
}

impl StateDir {
    /// Opens the directory, creating it if necessary.
    pub(crate) fn open(path: &Path) -> Result<Self, RelayError> {
        let file = path.join("lock");
        let open = || {
            std::fs::create_dir_all(path)?;
            OpenOptions::new().create(true).truncate(false).read(true).write(true).open(&file)
        };
        let lock = open().map_err(|error| io_error(&file, &error))?;
        Ok(Self { path: path.to_owned(), lock })
    }

    /// Tries to lock the directory and returns whether this process is now the active one.
    pub(crate) fn try_lock(&self) -> Result<bool, RelayError> {
        match self.lock.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(io_error(&self.path.join("lock"), &error)),
        }
    }

    /// Returns the id that distinguishes this relay from others that deliver to the same Kafka cluster.
    #[cfg(feature = "kafka")]
    pub(crate) fn instance_id(&self) -> Result<String, RelayError> {
        let file = self.path.join("instance");
        match std::fs::read_to_string(&file) {
            Ok(name) => Ok(name),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let name = uuid::Uuid::new_v4().to_string();
                write_atomically(&file, &name).map_err(|error| io_error(&file, &error))?;
                Ok(name)
            }
            Err(error) => Err(io_error(&file, &error)),
        }
    }

    /// Returns the state directory of a webhook.
    pub(crate) fn webhook_dir(&self, name: &str) -> Result<PathBuf, RelayError> {
        let dir = self.path.join("webhooks").join(name);
        std::fs::create_dir_all(&dir).map_err(|error| io_error(&dir, &error))?;
        Ok(dir)
    }
}

/// Reads a webhook's position, or returns `None` before its first run.
pub(crate) fn read_position(dir: &Path) -> Result<Option<String>, RelayError> {
    let file = dir.join("position");
    match std::fs::read_to_string(&file) {
        Ok(position) => Ok(Some(position.trim().to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_error(&file, &error)),
    }
}

/// Persists a webhook's position.
pub(crate) fn write_position(dir: &Path, position: &str) -> io::Result<()> {
    write_atomically(&dir.join("position"), &format!("{position}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_acquires_the_lock_after_the_holder_exits() {
        let dir = tempfile::tempdir().unwrap();
        let first = StateDir::open(dir.path()).unwrap();
        let second = StateDir::open(dir.path()).unwrap();
        assert!(first.try_lock().unwrap() && !second.try_lock().unwrap());
        drop(first);
        assert!(second.try_lock().unwrap());
        let webhook = second.webhook_dir("shop").unwrap();
        assert_eq!(read_position(&webhook), Ok(None));
        write_position(&webhook, "1:2.3.4").unwrap();
        assert_eq!(read_position(&webhook), Ok(Some("1:2.3.4".to_owned())));
    }
}
