//! Finds corrupt or missing files in a backup directory, and backups that omit history.
//!
//! Each backup checks that all files exist and verifies a seventh of them. A file found corrupt is verified
//! again on every run until it is repaired or no backup needs it, so the nightly job keeps failing until
//! then.

use super::{BackupDirectory, BackupError, file_error, is_manifest_name, sha256_hex};
use crate::rolling_scrub::RollingScrub;
use fen_store::segment::{self, SegmentHash};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The file that lists the files last found corrupt, one per line.
const CORRUPT_LIST_FILE: &str = "DAMAGED";

/// The files to verify in this run: a daily share that covers all files in a week of nightly backups, or all
/// at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum VerificationScope {
    AllFiles,
    DailyShareOfFiles(u64),
}

impl VerificationScope {
    const FULL_VERIFICATION_CYCLE_DAYS: u64 = 7;

    pub(super) fn for_today() -> Self {
        let seconds = u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0);
        Self::DailyShareOfFiles(seconds / 86_400 % Self::FULL_VERIFICATION_CYCLE_DAYS)
    }

    /// Returns whether a file is verified in this run. Names are hashes, so they are spread evenly over the
    /// days.
    pub(super) fn includes_file(self, path: &Path) -> bool {
        match self {
            Self::AllFiles => true,
            Self::DailyShareOfFiles(day) => {
                let sum = BackupDirectory::name(path)
                    .bytes()
                    .fold(0, |sum, byte| sum * 31 % 1_000_003 + u64::from(byte));
                sum % Self::FULL_VERIFICATION_CYCLE_DAYS == day
            }
        }
    }
}

/// The defects of the backups in a directory.
#[derive(Default)]
pub(super) struct BackupDefects {
    /// The files that are missing or do not match their hash.
    pub(super) corrupt_files: Vec<PathBuf>,
    /// A message for each shard of a backup that omits history. It names the manifest and the missing segments.
    pub(super) incomplete_backups: Vec<String>,
}

impl BackupDirectory {
    /// Returns the names of the files that the last run found corrupt.
    pub(super) fn known_corrupt_names(&self) -> BTreeSet<String> {
        let list = self.storage.read(&self.path.join(CORRUPT_LIST_FILE)).unwrap_or_default();
        String::from_utf8_lossy(&list).lines().map(str::to_owned).collect()
    }

    /// Verifies all backups. Hashes are checked only for the files due in this run.
    pub(super) fn find_defects(&self, scope: VerificationScope) -> Result<BackupDefects, BackupError> {
        let list = self.path.join(CORRUPT_LIST_FILE);
        let previously_corrupt = self.known_corrupt_names();
        let (referenced_files, mut defects) = self.referenced_files(self.list_backups()?);
        let is_due = |path: &PathBuf| {
            scope.includes_file(path) || previously_corrupt.contains(Self::name(path).as_str())
        };
        for path in referenced_files {
            if !self.storage.exists(&path)? || is_due(&path) && !self.matches_hash(&path) {
                defects.corrupt_files.push(path);
            }
        }
        let names: Vec<String> = defects.corrupt_files.iter().map(|path| Self::name(path)).collect();
        if !names.is_empty() {
            self.storage.write(&list, names.join("\n").as_bytes())?;
        } else if !previously_corrupt.is_empty() {
            self.storage.remove(&list).map_err(file_error(&list))?;
        }
        Ok(defects)
    }

    /// Checks that a backup exists, and that the keys decrypt it.
    pub(crate) fn check_readable(&self, name: &str) -> Result<(), BackupError> {
        self.read_by_hash(&self.read_manifest(name)?.cluster_directory_hash).map(drop)
    }

    /// Checks that the keys decrypt one backup and that all its files exist, and verifies the next share of them.
    pub(crate) fn check_restorable(
        &self,
        name: &str,
        scrub: &mut RollingScrub<PathBuf>,
    ) -> Result<(), BackupError> {
        self.check_readable(name)?;
        self.find_omitted_history(&self.read_manifest(name)?)?.into_iter().try_for_each(Err)?;
        let files: Vec<PathBuf> = self.referenced_files(vec![name.to_owned()]).0.into_iter().collect();
        for siblings in files.chunk_by(|one, other| one.parent() == other.parent()) {
            let directory = siblings[0].parent().unwrap_or(&self.path);
            let names = self.storage.list_names(directory).map_err(file_error(directory))?;
            let names: BTreeSet<String> = names.into_iter().collect();
            if let Some(missing) = siblings.iter().find(|path| !names.contains(&Self::name(path))) {
                return Err(file_error(missing)(std::io::ErrorKind::NotFound.into()));
            }
        }
        let verify = |path: &PathBuf| self.storage.file_size(path).ok().filter(|_| self.matches_hash(path));
        scrub
            .find_corrupt(&files, verify)
            .map_or(Ok(()), |path| Err(BackupError::Corrupt(path.display().to_string())))
    }

    /// Returns the files that these backups need, and the defects of their manifests and contents lists.
    pub(super) fn referenced_files(&self, backups: Vec<String>) -> (BTreeSet<PathBuf>, BackupDefects) {
        let (mut referenced_files, mut defects) = (BTreeSet::new(), BackupDefects::default());
        // Backups of an unchanged shard share its contents list. A complete list is read only once.
        let mut complete_lists = BTreeSet::new();
        for backup in backups {
            let manifest = match self.read_manifest(&backup) {
                Ok(manifest) => manifest,
                // A backup from a later release.
                Err(BackupError::InvalidRequest(_)) => continue,
                Err(_invalid) => {
                    // An unrelated `.json` file is not a backup.
                    defects.corrupt_files.extend(is_manifest_name(&backup).then(|| self.path.join(backup)));
                    continue;
                }
            };
            referenced_files.insert(self.contents_list_path(&manifest.cluster_directory_hash));
            if let Some(listing) = &manifest.personal_data {
                referenced_files.insert(self.chunk_path(listing));
                // A corrupt listing is reported itself.
                if let Ok(listing) = self.read_listing(listing) {
                    referenced_files.extend(listing.chunks().map(|chunk| self.chunk_path(chunk)));
                }
            }
            for shard in manifest.shards {
                if complete_lists.contains(&shard.table_of_contents_hash) {
                    continue;
                }
                referenced_files.insert(self.contents_list_path(&shard.table_of_contents_hash));
                // If a contents list is corrupt, the files that it names are unknown, but the list itself is reported.
                let Ok(listed) = self.read_contents_list(&shard) else { continue };
                if let Err(error) = shard.check_history_is_complete(&listed) {
                    defects
                        .incomplete_backups
                        .push(format!("{}: {error}", self.path.join(&backup).display()));
                } else {
                    complete_lists.insert(shard.table_of_contents_hash);
                }
                let segments = listed.segments.iter().map(|part| segment::file_name(part.number, &part.hash));
                referenced_files.extend(segments.map(|name| self.segment_path(&name)));
                referenced_files.extend(listed.pages.iter().map(|part| self.page_path(part.hash)));
            }
        }
        (referenced_files, defects)
    }

    fn matches_hash(&self, path: &Path) -> bool {
        let (name, bytes) = match (Self::name(path), self.read(path)) {
            (name, Ok(bytes)) => (name, bytes),
            // A file that is encrypted with a key that was not supplied cannot be checked.
            (_, Err(BackupError::InvalidRequest(_))) => {
                let Some(keys) = &self.encryption_keys else { return false };
                return self.storage.read(path).is_ok_and(|sealed| keys.lacks_key_for(&sealed));
            }
            (_, Err(_)) => return false,
        };
        match segment::parse_file_name(&name) {
            Some((_, hash)) => SegmentHash::compute(&bytes) == hash,
            None => sha256_hex(&bytes).starts_with(&name),
        }
    }
}
