//! Checks that a location gives the guarantees that backups, the log archive and the fence rely on.
//!
//! [`probe_storage_guarantees`] tests those that one machine can observe. It cannot observe whether a synced file has left the machine, so
//! [`reject_mounted_bucket`] rejects by name the file systems that emulate a directory on a bucket.

use crate::archive_disk::create_exclusive;
use fen_store::disk::Disk;
use std::io;
use std::path::{Path, PathBuf};

/// The type or source of a mount, as the kernel lists it, and the product's name.
const BUCKET_FILESYSTEM_TYPES: [(&str, &str); 7] = [
    ("fuse.rclone", "rclone mount"),
    ("fuse.s3fs", "s3fs"),
    ("mountpoint-s3", "Mountpoint for Amazon S3"),
    ("fuse.goofys", "goofys"),
    ("fuse.geesefs", "GeeseFS"),
    ("fuse.gcsfuse", "Cloud Storage FUSE"),
    ("blobfuse2", "BlobFuse"),
];

/// A location that does not give the required guarantees.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// The location is on a mounted bucket.
    #[error(
        "{} is a bucket mounted with {mount_software}, which does not guarantee that a synced file is durable and visible \
         to other machines: use an s3:// URL or a network file system",
        location.display()
    )]
    MountedBucket {
        /// The location that was checked.
        location: PathBuf,
        /// The product that provides the mount.
        mount_software: &'static str,
    },
    /// The storage violated a guarantee.
    #[error("the storage does not support {guarantee}")]
    Unsupported {
        /// The guarantee's name.
        guarantee: &'static str,
    },
    /// An operation failed while a guarantee was being checked.
    #[error("the storage failed the check for {guarantee}: {source}")]
    Io {
        /// The guarantee's name.
        guarantee: &'static str,
        /// The underlying I/O error.
        source: io::Error,
    },
}

/// Rejects a directory on a mounted bucket. The directory need not exist yet.
pub fn reject_mounted_bucket(location: &Path) -> Result<(), ProbeError> {
    if crate::is_url(location) {
        return Ok(());
    }
    let absolute = std::path::absolute(location).unwrap_or_default();
    let Some(directory) = absolute.ancestors().find_map(|ancestor| ancestor.canonicalize().ok()) else {
        return Ok(());
    };
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    mounted_bucket_product(&mounts, &directory).map_or(Ok(()), |product| {
        Err(ProbeError::MountedBucket { location: location.to_owned(), mount_software: product })
    })
}

/// Returns the product that provides a directory, if it is a mounted bucket.
pub(crate) fn mounted_bucket_product(mounts: &str, directory: &Path) -> Option<&'static str> {
    let containing = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ');
        let (source, point, kind) = (fields.next()?, fields.next()?.replace("\\040", " "), fields.next()?);
        directory.starts_with(&point).then_some((point.len(), source, kind))
    });
    // Of two mounts on one point, the later hides the earlier.
    let (_, source, kind) = containing.max_by_key(|(length, _, _)| *length)?;
    BUCKET_FILESYSTEM_TYPES
        .iter()
        .find(|(name, _)| *name == kind || *name == source)
        .map(|(_, product)| *product)
}

/// Exercises an existing directory with a temporary file. The error names the first guarantee that it lacks.
/// Concurrent callers need different `writer` numbers.
pub fn probe_storage_guarantees(disk: &dyn Disk, directory: &Path, writer: u64) -> Result<(), ProbeError> {
    let name = format!("probe-{writer}");
    let (path, draft) = (directory.join(&name), directory.join(format!("draft-{}", u64::MAX - writer)));
    let holds = |content: &[u8]| Ok(disk.open(&path)?.read_all()? == content);
    let is_listed = || disk.list(directory).map(|names| names.contains(&name));
    let is_rejected = |created: io::Result<()>| match created {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => holds(b"first"),
        created => created.map(|()| false),
    };
    let replace = || {
        disk.create(&draft)?.write_durable_at(b"third", 0)?;
        disk.rename(&draft, &path)?;
        holds(b"third")
    };
    // An earlier probe may have been interrupted.
    drop((disk.remove(&path), disk.remove(&draft)));
    let checked = (|| {
        require_guarantee(
            "read-after-write consistency",
            create_exclusive(disk, &path, b"first").and_then(|()| holds(b"first")),
        )?;
        require_guarantee("listing a new file", is_listed())?;
        require_guarantee("conditional writes", is_rejected(create_exclusive(disk, &path, b"second")))?;
        require_guarantee("replacing a file", replace())?;
        require_guarantee(
            "deleting a file",
            disk.remove(&path).and_then(|()| is_listed()).map(|is_listed| !is_listed),
        )
    })();
    if checked.is_err() {
        drop((disk.remove(&path), disk.remove(&draft)));
    }
    checked
}

fn require_guarantee(guarantee: &'static str, observed: io::Result<bool>) -> Result<(), ProbeError> {
    match observed {
        Ok(true) => Ok(()),
        Ok(false) => Err(ProbeError::Unsupported { guarantee }),
        Err(source) => Err(ProbeError::Io { guarantee, source }),
    }
}
