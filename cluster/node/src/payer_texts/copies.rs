//! Copies texts and tombstones between a node, the archive and a backup, which all name their files alike.
//!
//! **Invariants.** A tombstone on either side applies to both sides' texts. It is written after the data that it covers
//! is gone. Files are replaced whole, because the archive cannot modify one.

use crate::log_archive::{list_directory, read_file};
use crate::text_store::{
    ERASED_EXTENSION, REMITTANCE_TEXTS_DIR, is_stored_name, parse_file_name, parse_partial_erasure,
};
use fen_store::disk::Disk;
use fen_store::log_archive::write_file_atomically;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

/// Returns whether a stored name is that of a tombstone.
pub(crate) fn is_tombstone(name: &str) -> bool {
    parse_file_name(name).is_some_and(|(_, kind)| kind.starts_with(ERASED_EXTENSION))
}

/// The erasures that some tombstones record.
#[derive(Default)]
pub(crate) struct TextErasures {
    whole: BTreeSet<u128>,
    ranges: BTreeMap<u128, Vec<(u64, u64)>>,
}

impl TextErasures {
    pub(crate) fn from_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut erasures = Self::default();
        for name in names {
            if let Some((key, offset, length)) = parse_partial_erasure(name) {
                erasures.ranges.entry(key).or_default().push((offset, length));
            } else if let Some((key, ERASED_EXTENSION)) = parse_file_name(name) {
                erasures.whole.insert(key);
            }
        }
        erasures
    }

    fn key_of_texts(name: &str) -> Option<u128> {
        parse_file_name(name).filter(|_| !is_tombstone(name)).map(|(key, _)| key)
    }

    /// Returns whether all texts in the file of this name are erased.
    pub(crate) fn covers(&self, name: &str) -> bool {
        Self::key_of_texts(name).is_some_and(|key| self.whole.contains(&key))
    }

    /// Returns the offsets and lengths that are erased in the file of this name.
    pub(crate) fn ranges_in(&self, name: &str) -> &[(u64, u64)] {
        Self::key_of_texts(name).and_then(|key| self.ranges.get(&key)).map_or(&[], Vec::as_slice)
    }

    fn redact(&self, name: &str, mut bytes: Vec<u8>) -> Vec<u8> {
        for &(offset, length) in self.ranges_in(name) {
            let [start, end] = [offset, offset.saturating_add(length)]
                .map(|position| usize::try_from(position).unwrap_or(usize::MAX).min(bytes.len()));
            bytes[start..end].fill(0);
        }
        bytes
    }
}

/// A directory of texts.
pub(crate) struct TextDirectory<'a> {
    disk: &'a dyn Disk,
    path: PathBuf,
}

impl<'a> TextDirectory<'a> {
    /// Returns the directory in a node's data.
    pub(crate) fn of_node(disk: &'a dyn Disk) -> Self {
        Self { disk, path: REMITTANCE_TEXTS_DIR.into() }
    }

    /// Returns a cluster's directory in a log archive.
    pub(crate) fn of_archive(disk: &'a dyn Disk, cluster: &str) -> Self {
        Self { disk, path: Path::new(cluster).join(REMITTANCE_TEXTS_DIR) }
    }

    pub(crate) fn names(&self) -> io::Result<BTreeSet<String>> {
        let names = list_directory(self.disk, &self.path).map_err(io::Error::other)?;
        Ok(names.into_iter().filter(|name| is_stored_name(name)).collect())
    }

    /// Returns a file's contents, which are empty if it was erased meanwhile or is corrupt.
    pub(crate) fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        Ok(read_file(self.disk, &self.path.join(name)).map_err(io::Error::other)?.unwrap_or_default())
    }

    /// Adds those of `names` that this directory lacks. `read` returns the contents of a file that is no tombstone.
    /// `writer` distinguishes the temporary files of concurrent callers.
    pub(crate) fn merge(
        &self,
        names: &BTreeSet<String>,
        read: &dyn Fn(&str) -> io::Result<Vec<u8>>,
        writer: u64,
    ) -> io::Result<()> {
        let own = self.names()?;
        let (tombstones, texts): (Vec<&str>, Vec<&str>) =
            names.difference(&own).map(String::as_str).partition(|name| is_tombstone(name));
        let all_erasures = TextErasures::from_names(own.union(names).map(String::as_str));
        let new_erasures = TextErasures::from_names(tombstones.iter().copied());
        let write = |name: &str, bytes: Vec<u8>| {
            self.disk.create_dir(&self.path)?;
            let bytes = all_erasures.redact(name, bytes);
            write_file_atomically(self.disk, &self.path.join(name), &bytes, writer).map_err(io::Error::other)
        };
        for name in &own {
            if all_erasures.covers(name) {
                self.disk.remove(&self.path.join(name))?;
            } else if !new_erasures.ranges_in(name).is_empty() {
                write(name, self.read(name)?)?;
            }
        }
        tombstones.into_iter().try_for_each(|name| write(name, Vec::new()))?;
        for name in texts.into_iter().filter(|name| !all_erasures.covers(name)) {
            let bytes = read(name)?;
            if !bytes.is_empty() {
                write(name, bytes)?;
            }
        }
        Ok(())
    }

    /// Adds the files of another directory.
    pub(crate) fn merge_from(&self, source: &TextDirectory<'_>, writer: u64) -> io::Result<()> {
        self.merge(&source.names()?, &|name| source.read(name), writer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    #[test]
    fn tombstones_of_either_side_apply_to_both() {
        let disk = MemoryDisk::new();
        let directory = TextDirectory::of_node(&disk);
        let merge = |names: &[&str]| {
            let names = names.iter().map(|name| (*name).to_owned()).collect();
            directory.merge(&names, &|_| Ok(b"abcdef".to_vec()), 1).unwrap();
        };
        merge(&["1.plain", "2.plain", "3.erased", "4.erased-0-2"]);
        merge(&["1.erased", "2.erased-4-9", "3.plain", "4.loans"]);
        let names = ["1.erased", "2.erased-4-9", "2.plain", "3.erased", "4.erased-0-2", "4.loans"];
        assert!(directory.names().unwrap().iter().eq(names));
        assert_eq!(directory.read("2.plain").unwrap(), b"abcd\0\0");
        assert_eq!(directory.read("4.loans").unwrap(), b"\0\0cdef");
    }
}
