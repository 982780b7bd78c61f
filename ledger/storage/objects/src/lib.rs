//! Storage outside the node, for backups, the log archive and old history.
//!
//! A *location* is a directory or an `s3://bucket/prefix` URL. Both are passed as a [`Path`].
//!
//! | module | purpose |
//! |---|---|
//! | `archive_disk` | the log archive as a disk of whole, encrypted files |
//! | `history` | a node's data directory whose old segments are in a bucket |
//! | `outage` | fails the reads of those segments immediately while the server is unavailable |
//! | `bucket`, `url`, `s3` | the operations on a bucket, and their implementation with `object_store` |
//! | `probe` | checks that a location gives the guarantees that Fen needs |
//!
//! **Invariants.** The endpoint and the credentials come only from the standard `AWS_*` environment variables: there is
//! no default endpoint, and no instance metadata service is queried. Archives and history are never written to a bucket
//! unencrypted. All calls block.

mod archive_disk;
mod bucket;
mod history;
mod memory_file;
mod outage;
mod probe;
#[cfg(feature = "s3")]
mod s3;
#[cfg(test)]
mod tests;
mod url;

pub use archive_disk::{create_exclusive, open_archive};
pub use bucket::Bucket;
pub use history::{has_history_url, set_history_url, with_remote_history};
pub use probe::{ProbeError, probe_storage_guarantees, reject_mounted_bucket};
pub use url::open_bucket;

use fen_encryption::Keys;
use std::io;
use std::path::{Path, PathBuf};

const S3_URL_PREFIX: &str = "s3://";

/// Returns whether a location is in a bucket.
pub fn is_url(location: &Path) -> bool {
    location.to_str().is_some_and(|text| text.starts_with(S3_URL_PREFIX))
}

/// Resolves a location that is relative to `directory`. A URL is returned unchanged.
pub fn resolve_location(directory: &Path, location: &Path) -> PathBuf {
    if is_url(location) { location.to_owned() } else { directory.join(location) }
}

/// Makes a location independent of the working directory.
pub fn absolute_location(location: &Path) -> io::Result<PathBuf> {
    if is_url(location) { Ok(location.to_owned()) } else { std::path::absolute(location) }
}

/// Loads the backup key from its file, if the cluster has one.
pub fn load_backup_key(file: Option<&Path>) -> io::Result<Option<Keys>> {
    file.map(Keys::from_file).transpose().map_err(|reason| {
        invalid_input(format!(
            "cannot read the backup key: {reason}; copy backup.key there from the CA's directory, where `fen cluster issue` \
             creates it"
        ))
    })
}

fn missing_key_error() -> io::Error {
    invalid_input("data in a bucket must be encrypted, but the backup key is missing")
}

fn invalid_input(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, reason.into())
}
