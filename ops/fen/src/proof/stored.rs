//! The signed digests stored alongside the ledger. Proofs are made against the newest, and `fen verify`
//! checks the ledger against all of them.

use crate::errors::ledger_stopped_failure;
use crate::exit::{Failure, file_failure};
use fen_ledger::Ledger;
use fen_proof::{Digest, TreeHash};
use std::fmt::Display;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

const DIGEST_DIR_NAME: &str = "digests";
const DIGEST_FILE_EXTENSION: &str = ".digest";

/// A digest and its signed note.
pub(super) struct StoredDigest {
    pub(super) digest: Digest,
    pub(super) signed_note: String,
}

/// Returns the digest directory of a ledger's data directory.
pub(super) fn digest_dir(directory: &Path) -> PathBuf {
    directory.join(DIGEST_DIR_NAME)
}

/// Returns the digest directory of one shard of a cluster, under the directory specified for digests.
pub(super) fn shard_digest_dir(digests: &Path, shard: u32) -> PathBuf {
    digests.join(format!("shard-{shard}"))
}

/// Durably writes a digest into the directory. An existing one with the same size and date is replaced.
pub(super) fn store_digest(dir: &Path, digest: &Digest, note: &str) -> Result<PathBuf, Failure> {
    let date = digest.date.as_deref().unwrap_or("none");
    let path = dir.join(format!("{:020}-{date}{DIGEST_FILE_EXTENSION}", digest.head.size));
    let draft = path.with_extension("draft");
    let write = || -> io::Result<()> {
        fs::create_dir_all(dir)?;
        let mut file = fs::File::create(&draft)?;
        file.write_all(note.as_bytes())?;
        file.sync_all()?;
        fs::rename(&draft, &path)?;
        fs::File::open(dir)?.sync_all()
    };
    write().map_err(file_failure(&path))?;
    Ok(path)
}

/// Returns the paths of all stored digests, shortest history first.
fn list_digest_paths(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let failure = |error: io::Error| Failure::unreachable(format!("{}: {error}", dir.display()));
    let items = match fs::read_dir(dir) {
        Ok(items) => items,
        Err(absent) if absent.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(failure(error)),
    };
    let paths = items.map(|item| item.map(|item| item.path())).collect::<io::Result<Vec<_>>>();
    let mut paths = paths.map_err(failure)?;
    paths.retain(|path| path.to_string_lossy().ends_with(DIGEST_FILE_EXTENSION));
    paths.sort_unstable();
    Ok(paths)
}

/// Returns the newest stored digest.
pub(super) fn read_newest_digest(dir: &Path) -> Result<Option<StoredDigest>, Failure> {
    list_digest_paths(dir)?.pop().as_deref().map(read_digest).transpose()
}

/// Reads a digest without checking its signature.
pub(super) fn read_digest(path: &Path) -> Result<StoredDigest, Failure> {
    let signed_note = super::read(path)?;
    let digest = Digest::read_unchecked(&signed_note)
        .map_err(|error| Failure::rejected(format!("{}: {error}", path.display())))?;
    Ok(StoredDigest { digest, signed_note })
}

/// Returns a description of each mismatch between the ledger and its stored digests.
pub(crate) fn check_stored_digests(ledger: &Ledger, directory: &Path) -> Result<Vec<String>, Failure> {
    let dir = digest_dir(directory);
    if list_digest_paths(&dir)?.is_empty() {
        return Ok(Vec::new());
    }
    let mut tree = ledger.record_tree().map_err(|error| ledger_stopped_failure(&error))?;
    let root = |digest: &Digest| tree.root(digest.head.size).map(|root| (root, tree.size()));
    check_digests_in(&dir, root).map(|(_, mismatches)| mismatches)
}

/// Checks every digest in a directory against the ledger. `root` returns the root over the records that a
/// digest covers, and the ledger's record count. Returns the number of digests and a description of each
/// mismatch.
pub(super) fn check_digests_in<E: Display>(
    dir: &Path,
    mut root: impl FnMut(&Digest) -> Result<(Option<TreeHash>, u64), E>,
) -> Result<(usize, Vec<String>), Failure> {
    let (paths, mut mismatches) = (list_digest_paths(dir)?, Vec::new());
    let count = paths.len();
    for path in paths {
        let digest = match read_digest(&path) {
            Ok(stored) => stored.digest,
            Err(failure) => {
                mismatches.push(failure.to_string());
                continue;
            }
        };
        match root(&digest) {
            Ok((root, _)) if root == Some(digest.head.root) => {}
            Ok((None, records)) => mismatches.push(format!(
                "{}: it covers {} records, but the journal has {records}: history was truncated",
                path.display(),
                digest.head.size
            )),
            Ok((Some(root), _)) => mismatches.push(format!(
                "{}: its root is {}, but the root of the same {} records in the journal is {root}: \
                 history was modified",
                path.display(),
                digest.head.root,
                digest.head.size
            )),
            Err(error) => mismatches.push(format!("{}: {error}", path.display())),
        }
    }
    Ok((count, mismatches))
}
