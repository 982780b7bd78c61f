//! The file in which a node stores the cluster directory: a JSON object whose last member is a checksum of the others.
//!
//! Earlier releases ignore the checksum, and their files have none.

use fen_store::disk::Disk;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The text before the checksum's eight hexadecimal digits, and after them.
const CHECKSUM_PREFIX: &[u8] = br#","crc32c":""#;
const CHECKSUM_SUFFIX: &[u8] = br#""}"#;
const CHECKSUM_MEMBER_BYTES: usize = CHECKSUM_PREFIX.len() + 8 + CHECKSUM_SUFFIX.len();

pub(super) struct DirectoryFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

/// Appends a checksum to a JSON object that has at least one member.
fn with_checksum(json: &[u8]) -> Vec<u8> {
    let members = json.strip_suffix(b"}").unwrap_or(json);
    let checksum = format!("{:08x}", crc32c::crc32c(members));
    [members, CHECKSUM_PREFIX, checksum.as_bytes(), CHECKSUM_SUFFIX].concat()
}

impl DirectoryFile {
    pub(super) fn open(disk: Arc<dyn Disk>, directory: &Path) -> io::Result<Self> {
        disk.create_dir(directory)?;
        Ok(Self { disk, path: directory.join("directory.json") })
    }

    /// Returns the stored JSON without its checksum, or `None` if there is no file.
    pub(super) fn read(&self) -> io::Result<Option<Vec<u8>>> {
        let file = match self.disk.open(&self.path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let bytes = file.read_all()?;
        let (members, last_member) = bytes.split_at(bytes.len().saturating_sub(CHECKSUM_MEMBER_BYTES));
        if !last_member.starts_with(CHECKSUM_PREFIX) {
            return Ok(Some(bytes));
        }
        let json = [members, b"}"].concat();
        if with_checksum(&json) != bytes {
            let message = format!(
                "{} is corrupt: its checksum does not match. Replace this node with `fen cluster replace-node`",
                self.path.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        Ok(Some(json))
    }

    /// Replaces the file atomically.
    pub(super) fn write(&self, json: &[u8]) -> io::Result<()> {
        self.disk.replace(&self.path, &self.path.with_extension("draft"), &with_checksum(json)).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    #[test]
    fn changed_content_is_detected_and_the_file_stays_json() {
        let (disk, json) = (Arc::new(MemoryDisk::new()), br#"{"slots":[0,2048]}"#);
        let file = DirectoryFile::open(disk.clone(), Path::new("d")).unwrap();
        file.write(json).unwrap();
        assert_eq!(file.read().unwrap().unwrap(), json);
        let parsed: serde_json::Value = serde_json::from_slice(&with_checksum(json)).unwrap();
        assert_eq!(parsed["slots"][1], 2_048);
        assert!(disk.flip_bit(&file.path, 15, 0));
        assert!(file.read().unwrap_err().to_string().contains("is corrupt"));
    }
}
