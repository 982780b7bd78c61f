//! Tests on an in-memory bucket. `ops/runbooks/check/object_storage.py` runs against a real server.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::archive_disk::{ArchiveBackend, ArchiveDisk};
use crate::bucket::Bucket;
use crate::history::{HistoryBucket, HistoryDisk};
use crate::outage::CircuitBreaker;
use crate::probe::mounted_bucket_product;
use crate::url::parse_url;
use crate::{ProbeError, create_exclusive, probe_storage_guarantees};
use fen_encryption::Keys;
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::log_archive::{read, write_file_atomically};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Default)]
struct MemoryBucket {
    objects: Mutex<BTreeMap<PathBuf, Vec<u8>>>,
    ignores_put_preconditions: bool,
}

impl Bucket for MemoryBucket {
    fn get(&self, path: &Path) -> io::Result<Vec<u8>> {
        Ok(self.objects.lock().get(path).ok_or(io::ErrorKind::NotFound)?.clone())
    }

    fn get_range(&self, path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
        Ok(self.get(path)?[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()]
            .to_vec())
    }

    fn size(&self, path: &Path) -> io::Result<u64> {
        Ok(self.get(path)?.len() as u64)
    }

    fn put(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.objects.lock().insert(path.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn put_if_absent(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        if self.get(path).is_ok() && !self.ignores_put_preconditions {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.put(path, bytes)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let name =
            |path: &PathBuf| Some(path.strip_prefix(directory).ok()?.iter().next()?.to_str()?.to_owned());
        Ok(self.objects.lock().keys().filter_map(name).collect())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.objects.lock().remove(path);
        Ok(())
    }
}

fn test_keys(digit: &str) -> Keys {
    Keys::read(&digit.repeat(64)).unwrap()
}

fn history_bucket(bucket: Arc<MemoryBucket>) -> HistoryBucket {
    HistoryBucket { bucket, keys: Some(test_keys("1")), breaker: CircuitBreaker::default() }
}

#[test]
fn archive_files_are_encrypted_and_bound_to_their_path() {
    let bucket = Arc::new(MemoryBucket::default());
    let disk = ArchiveDisk::new(ArchiveBackend::Bucket(bucket.clone()), Some(test_keys("1")));
    let (path, other) = (Path::new("c/1/reached"), Path::new("c/2/reached"));
    write_file_atomically(&disk, path, b"a customer's key", 7).unwrap();
    assert_eq!(read(&disk, path).unwrap(), b"a customer's key");
    assert_eq!(disk.list(Path::new("c/1")).unwrap(), ["reached"]);
    let stored = bucket.get(path).unwrap();
    assert!(!stored.windows(8).any(|bytes| bytes == b"customer"));
    for foreign in [&stored[..], &b"not encrypted"[..]] {
        bucket.put(other, foreign).unwrap();
        assert_eq!(read(&disk, other).unwrap(), b"");
    }
    let stranger = ArchiveDisk::new(ArchiveBackend::Bucket(bucket), Some(test_keys("2")));
    assert!(read(&stranger, path).unwrap_err().to_string().contains("backup key that was not given"));
}

#[test]
fn a_directory_keeps_its_unencrypted_files_and_needs_the_key_for_the_others() {
    let directory: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    let plain = ArchiveDisk::new(ArchiveBackend::Directory(directory.clone()), None);
    let encrypted = ArchiveDisk::new(ArchiveBackend::Directory(directory), Some(test_keys("1")));
    write_file_atomically(&plain, Path::new("old"), b"before", 1).unwrap();
    write_file_atomically(&encrypted, Path::new("new"), b"after", 1).unwrap();
    assert_eq!(read(&encrypted, Path::new("old")).unwrap(), b"before");
    assert_eq!(read(&encrypted, Path::new("new")).unwrap(), b"after");
    assert!(read(&plain, Path::new("new")).unwrap_err().to_string().contains("is encrypted"));
}

#[test]
fn the_probe_accepts_only_storage_with_conditional_writes() {
    let directory = || ArchiveBackend::Directory(Arc::new(MemoryDisk::new()));
    let bucket = ArchiveBackend::Bucket(Arc::new(MemoryBucket::default()));
    for (backend, keys) in
        [(directory(), None), (directory(), Some(test_keys("1"))), (bucket, Some(test_keys("1")))]
    {
        let (disk, fence) = (ArchiveDisk::new(backend, keys), Path::new("c/fence"));
        disk.create_dir(Path::new("c")).unwrap();
        probe_storage_guarantees(&disk, Path::new("c"), 1).unwrap();
        create_exclusive(&disk, fence, b"north").unwrap();
        assert_eq!(
            create_exclusive(&disk, fence, b"south").unwrap_err().kind(),
            io::ErrorKind::AlreadyExists
        );
        assert_eq!(read(&disk, fence).unwrap(), b"north");
        assert_eq!(disk.list(Path::new("c")).unwrap(), ["fence"]);
    }
    let careless = Arc::new(MemoryBucket { ignores_put_preconditions: true, ..MemoryBucket::default() });
    let disk = ArchiveDisk::new(ArchiveBackend::Bucket(careless), Some(test_keys("1")));
    let error = probe_storage_guarantees(&disk, Path::new("c"), 1).unwrap_err();
    assert!(matches!(error, ProbeError::Unsupported { .. }), "{error:?}");
    assert_eq!(error.to_string(), "the storage does not support conditional writes");
}

#[test]
fn mounted_buckets_are_recognised() {
    let mounts = "/dev/sda1 / ext4 rw 0 0\n\
                  store:fen /mnt/my\\040bucket fuse.rclone rw 0 0\n\
                  nas:/fen /mnt/my\\040bucket/nfs nfs4 rw 0 0\n\
                  mountpoint-s3 /mnt/s3 fuse rw 0 0\n";
    let product = |directory: &str| mounted_bucket_product(mounts, Path::new(directory));
    assert_eq!(product("/mnt/my bucket/fen"), Some("rclone mount"));
    assert_eq!(product("/mnt/s3"), Some("Mountpoint for Amazon S3"));
    assert_eq!((product("/mnt/my bucket/nfs/fen"), product("/mnt/s3-copy")), (None, None));
}

#[test]
fn urls_are_validated() {
    assert_eq!(parse_url(Path::new("s3://bank/fen/logs/")).unwrap(), ("bank", "fen/logs"));
    assert_eq!(parse_url(Path::new("s3://bank")).unwrap(), ("bank", ""));
    for invalid in
        ["s3://", "s3:///fen", "s3://bank//fen", "s3://bank/../other", "s3://id:secret@bank", "/bank"]
    {
        assert!(parse_url(Path::new(invalid)).is_err(), "{invalid}");
    }
}

#[test]
fn replicas_store_old_history_once_and_see_only_their_own_segments() {
    let (bucket, archive) = (Arc::new(MemoryBucket::default()), Path::new("1/journal/archive"));
    let [first, second] = [(); 2].map(|()| {
        let bucket = bucket.clone();
        let connect = move |_url: &Path| Ok(history_bucket(bucket.clone()));
        let disk = HistoryDisk::new(Arc::new(MemoryDisk::new()), Box::new(connect));
        disk.create_dir(archive).unwrap();
        write_file_atomically(&disk, Path::new("1/journal/archive.url"), b"s3://bank/history", 1).unwrap();
        disk
    });
    let (name, path) = (Path::new("segment"), archive.join("segment"));
    let move_segment = |disk: &HistoryDisk| write_file_atomically(disk, &path, b"records", 1).unwrap();
    move_segment(&first);
    assert!(second.list(archive).unwrap().is_empty() && second.open(&path).is_err());
    let stored = bucket.get(name).unwrap();
    move_segment(&second);
    assert_eq!(bucket.get(name).unwrap(), stored, "an intact object is not uploaded again");
    bucket.put(name, &stored[1..]).unwrap();
    move_segment(&second);
    second.remove(&path).unwrap();
    assert!(second.list(archive).unwrap().is_empty());
    assert_eq!(first.open(&path).unwrap().read_all().unwrap(), b"records");
    assert_eq!(bucket.list(Path::new("")).unwrap(), ["segment"]);
}

#[test]
fn old_history_is_read_from_the_bucket_at_any_offset() {
    let (local, bucket) = (Arc::new(MemoryDisk::new()), Arc::new(MemoryBucket::default()));
    let (archive, shared) = (Path::new("1/journal/archive"), bucket.clone());
    let disk = HistoryDisk::new(local.clone(), Box::new(move |_url| Ok(history_bucket(shared.clone()))));
    disk.create_dir(archive).unwrap();
    write_file_atomically(&disk, &archive.join("earlier"), b"on the disk", 1).unwrap();
    write_file_atomically(&disk, Path::new("1/journal/archive.url"), b"s3://bank/history", 1).unwrap();
    let (path, content) = (archive.join("segment"), (0..=250).cycle().take(150_000).collect::<Vec<u8>>());
    write_file_atomically(&disk, &path, &content, 1).unwrap();
    assert_eq!(local.list(archive).unwrap(), ["earlier", "segment.remote"]);
    assert_eq!(disk.list(archive).unwrap(), ["earlier", "segment"]);
    let file = disk.open(&path).unwrap();
    assert_eq!(file.read_all().unwrap(), content);
    for range in [0..1, 65_535..65_537, 65_536..131_072, 149_999..150_000] {
        let mut buffer = vec![0; range.len()];
        file.read_at(&mut buffer, range.start as u64).unwrap();
        assert_eq!(buffer, content[range]);
    }
    assert_eq!(file.read_at(&mut [0; 2], 149_999).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    let stored = bucket.get(Path::new("segment")).unwrap();
    bucket.put(Path::new("segment"), &stored[..65_600]).unwrap();
    assert!(disk.open(&path).unwrap().read_all().is_err(), "a truncated object fails authentication");
}
