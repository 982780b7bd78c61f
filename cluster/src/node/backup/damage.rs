//! Finds the files of a folder's backups that have rotted or are gone.
//!
//! Each backup sees that all files are there, and reads a seventh of them. What was found damaged is read again each time, until it is
//! mended or no backup needs it: so the nightly job does not pass again by itself.

use super::{BackupFault, Folder, ShardPart, hash_of, write_whole};
use crate::shard::snapshot::Contents;
use fen_encryption::keys;
use fen_store::segment::{self, SegmentHash};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The names of the files that were found damaged last, one a line.
const DAMAGED: &str = "DAMAGED";

/// Which files of a folder are read this time: all of them within a week of nightly backups, or all at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Turn {
    All,
    OfDay(u64),
}

impl Turn {
    const DAYS: u64 = 7;

    pub(super) fn today() -> Self {
        let seconds = u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0);
        Self::OfDay(seconds / 86_400 % Self::DAYS)
    }

    /// Names are hashes, and fall on all days alike.
    pub(super) fn is_of(self, path: &Path) -> bool {
        match self {
            Self::All => true,
            Self::OfDay(day) => {
                let sum =
                    Folder::name(path).bytes().fold(0, |sum, byte| sum * 31 % 1_000_003 + u64::from(byte));
                sum % Self::DAYS == day
            }
        }
    }
}

impl Folder {
    /// Files of all backups that are gone, or not what their names say; the latter of those whose turn it is.
    pub(super) fn damaged(&self, turn: Turn) -> Result<Vec<PathBuf>, BackupFault> {
        let list = self.path.join(DAMAGED);
        let before = fs::read_to_string(&list).unwrap_or_default();
        let before: BTreeSet<&str> = before.lines().collect();
        let (needed, mut damaged) = self.needed()?;
        let is_due = |path: &PathBuf| turn.is_of(path) || before.contains(Self::name(path).as_str());
        damaged.extend(
            needed.into_iter().filter(|path| !path.exists() || is_due(path) && !self.is_as_named(path)),
        );
        let names: Vec<String> = damaged.iter().map(|path| Self::name(path)).collect();
        if !names.is_empty() {
            write_whole(&list, names.join("\n").as_bytes())?;
        } else if !before.is_empty() {
            fs::remove_file(&list).map_err(super::at(&list))?;
        }
        Ok(damaged)
    }

    /// The files that the backups need, and the backups' own files that are damaged.
    fn needed(&self) -> Result<(BTreeSet<PathBuf>, Vec<PathBuf>), BackupFault> {
        let (mut needed, mut damaged) = (BTreeSet::new(), Vec::new());
        for backup in self.backups()? {
            let manifest = match self.read_manifest(&backup) {
                Ok(manifest) => manifest,
                // One of a later release.
                Err(BackupFault::Refused(_)) => continue,
                Err(_unreadable) => {
                    // Somebody else's `.json` is no backup.
                    damaged.extend(is_name_of_backup(&backup).then(|| self.path.join(backup)));
                    continue;
                }
            };
            needed.insert(self.contents(&manifest.directory));
            for ShardPart { contents, .. } in manifest.shards {
                if !needed.insert(self.contents(&contents)) {
                    continue;
                }
                // What a damaged list names, nobody knows; that it is damaged is told.
                let listed =
                    self.read_contents(&contents).ok().and_then(|listed| Contents::decode(listed.into()));
                let Some(listed) = listed else { continue };
                let segments = listed.segments.iter().map(|part| segment::file_name(part.number, &part.hash));
                needed.extend(segments.map(|name| self.segment(&name)));
                needed.extend(listed.pages.iter().map(|part| self.page(part.hash)));
            }
        }
        Ok((needed, damaged))
    }

    fn is_as_named(&self, path: &Path) -> bool {
        let (name, bytes) = match (Self::name(path), self.read(path)) {
            (name, Ok(bytes)) => (name, bytes),
            // Under a key that others have.
            (_, Err(BackupFault::Refused(reason))) => return reason.contains(keys::NOT_GIVEN),
            (_, Err(_)) => return false,
        };
        match segment::parse_file_name(&name) {
            Some((_, hash)) => SegmentHash::of(&bytes) == hash,
            None => hash_of(&bytes).starts_with(&name),
        }
    }
}

/// Whether it ends with a time and a hash.
fn is_name_of_backup(name: &str) -> bool {
    name.rsplit_once("Z-").is_some_and(|(_, end)| end.len() == 16 + ".json".len())
}
