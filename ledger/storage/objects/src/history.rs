//! Old history in a bucket: a data directory in which `journal/archive` continues at the URL in `journal/archive.url`.
//!
//! New files of that directory go to the bucket. Files that were there before stay on the disk. A segment is encrypted in
//! blocks, each bound to the segment's name, its number and the segment's length, so that a query downloads only the
//! blocks that it reads.
//!
//! A shard's replicas share the URL. Their segments are identical and named by their hash, so each is stored once. An empty
//! local file marks every segment that a replica has moved, and the replica sees no others. One that lags or has diverged
//! therefore cannot affect the rest.
//!
//! **Invariants.** An object is read back and compared before the move is reported complete, because the caller then deletes
//! the original. No object is ever deleted.
//! An unreachable bucket looks like an unmounted disk: its segments are missing, and everything else works.

use crate::bucket::Bucket;
use crate::memory_file::TemporaryFiles;
use crate::outage::CircuitBreaker;
use crate::url::open_bucket_with_read_timeout;
use crate::{invalid_input, load_backup_key, missing_key_error};
use fen_encryption::Keys;
use fen_encryption::keys::ENCRYPTION_OVERHEAD_BYTES;
use fen_store::disk::{Disk, File};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const ARCHIVE_DIRECTORY: &str = "journal/archive";
const URL_EXTENSION: &str = "url";
/// Appended to the name of a file that is in the bucket, for its local marker.
const REMOTE_MARKER_SUFFIX: &str = ".remote";
const BLOCK_BYTES: u64 = 64 << 10;
const ENCRYPTED_BLOCK_BYTES: u64 = BLOCK_BYTES + ENCRYPTION_OVERHEAD_BYTES;
/// The timeout of a read, including retries. It is short because a starting node or a state machine may be waiting.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The object that is requested during an outage. It need not exist.
const PROBE_OBJECT_NAME: &str = "probe";

/// Wraps a node's data directory, so that it follows the URLs that [`set_history_url`] records.
pub fn with_remote_history(disk: Arc<dyn Disk>, backup_key_file: Option<PathBuf>) -> Arc<dyn Disk> {
    // All shards use the same server, and a node starts them one after the other.
    let breaker = CircuitBreaker::default();
    let connect = move |url: &Path| HistoryBucket::open(url, backup_key_file.as_deref(), breaker.clone());
    Arc::new(HistoryDisk::new(disk, Box::new(connect)))
}

/// Returns whether a journal's `archive` directory continues in a bucket.
pub fn has_history_url(archive: &Path) -> bool {
    archive.with_extension(URL_EXTENSION).exists()
}

/// Makes a journal's `archive` directory continue in a bucket. The URL cannot be changed afterwards.
pub fn set_history_url(archive: &Path, url: &Path) -> io::Result<()> {
    open_bucket_with_read_timeout(url, READ_TIMEOUT)?.list(Path::new(""))?;
    let (path, url) = (archive.with_extension(URL_EXTENSION), url.to_string_lossy());
    match fs::read_to_string(&path) {
        Ok(recorded) if recorded == url => return Ok(()),
        Ok(recorded) => {
            return Err(invalid_input(format!("the old history of this replica is in {recorded}")));
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    let draft = archive.with_extension("draft");
    let mut file = fs::File::create(&draft)?;
    file.write_all(url.as_bytes())?;
    file.sync_all()?;
    fs::rename(&draft, &path)?;
    fs::File::open(archive.parent().unwrap_or(Path::new(".")))?.sync_all()
}

/// The bucket of one journal, and its keys.
pub(crate) struct HistoryBucket {
    pub(crate) bucket: Arc<dyn Bucket>,
    /// Without them, the files that are still on the disk stay readable.
    pub(crate) keys: Option<Keys>,
    pub(crate) breaker: CircuitBreaker,
}

fn block_associated_data(name: &Path, block: u64, size: u64) -> String {
    format!("{}#{block}/{size}", name.display())
}

impl HistoryBucket {
    fn open(url: &Path, backup_key_file: Option<&Path>, breaker: CircuitBreaker) -> io::Result<Self> {
        let bucket = open_bucket_with_read_timeout(url, READ_TIMEOUT)?;
        Ok(Self { bucket, keys: load_backup_key(backup_key_file).ok().flatten(), breaker })
    }

    fn keys(&self) -> io::Result<&Keys> {
        self.keys.as_ref().ok_or_else(missing_key_error)
    }

    /// Runs a read of the bucket, unless its server has an outage.
    fn run_read<T>(&self, read: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let bucket = self.bucket.clone();
        self.breaker.run(read, move || bucket.size(Path::new(PROBE_OBJECT_NAME)).map(drop))
    }

    fn open_object(self: &Arc<Self>, name: &Path) -> io::Result<RemoteFile> {
        let stored_size = self.run_read(|| self.bucket.size(name))?;
        Ok(RemoteFile { bucket: self.clone(), name: name.to_owned(), stored_size })
    }

    /// Uploads a file, unless another replica has. Encryption is randomised, so the plain bytes are compared.
    fn upload(self: &Arc<Self>, name: &Path, bytes: &[u8]) -> io::Result<()> {
        let download = || self.open_object(name)?.read_all();
        if download().is_ok_and(|stored| stored == bytes) {
            return Ok(());
        }
        let mut sealed = Vec::new();
        for (number, block) in
            (0..).zip(bytes.chunks(usize::try_from(BLOCK_BYTES).map_err(io::Error::other)?))
        {
            let name = block_associated_data(name, number, bytes.len() as u64);
            sealed.extend(self.keys()?.seal(&name, block).map_err(io::Error::other)?);
        }
        self.bucket.put(name, &sealed)?;
        if download()? != bytes {
            return Err(io::Error::other("the bucket returned other bytes than were uploaded"));
        }
        Ok(())
    }
}

struct RemoteFile {
    bucket: Arc<HistoryBucket>,
    name: PathBuf,
    /// The length of the object.
    stored_size: u64,
}

impl File for RemoteFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let (size, end) = (self.size()?, offset.saturating_add(buffer.len() as u64));
        if end > size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if buffer.is_empty() {
            return Ok(());
        }
        let first = offset / BLOCK_BYTES;
        let range = first * ENCRYPTED_BLOCK_BYTES
            ..(end.div_ceil(BLOCK_BYTES) * ENCRYPTED_BLOCK_BYTES).min(self.stored_size);
        let sealed = self.bucket.run_read(|| self.bucket.bucket.get_range(&self.name, range))?;
        let to_index = |offset: u64| usize::try_from(offset).map_err(io::Error::other);
        let mut plain = Vec::new();
        for (number, block) in (first..).zip(sealed.chunks(to_index(ENCRYPTED_BLOCK_BYTES)?)) {
            let opened =
                self.bucket.keys()?.open(&block_associated_data(&self.name, number, size), block.to_vec());
            plain.extend(opened.map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))?);
        }
        let start = to_index(offset % BLOCK_BYTES)?;
        let source = plain.get(start..start + buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(source);
        Ok(())
    }

    fn write_at(&self, _buffer: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self
            .stored_size
            .saturating_sub(self.stored_size.div_ceil(ENCRYPTED_BLOCK_BYTES) * ENCRYPTION_OVERHEAD_BYTES))
    }

    fn allocate(&self, _size: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }
}

type BucketConnector = Box<dyn Fn(&Path) -> io::Result<HistoryBucket> + Send + Sync>;

pub(crate) struct HistoryDisk {
    local_disk: Arc<dyn Disk>,
    bucket_connector: BucketConnector,
    /// By archive directory.
    buckets_by_directory: Mutex<BTreeMap<PathBuf, Arc<HistoryBucket>>>,
    temporary_files: TemporaryFiles,
}

fn is_missing<T>(result: &io::Result<T>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

fn file_name_of(path: &Path) -> &Path {
    Path::new(path.file_name().unwrap_or_default())
}

fn remote_marker_path(path: &Path) -> PathBuf {
    let mut marker = path.as_os_str().to_owned();
    marker.push(REMOTE_MARKER_SUFFIX);
    marker.into()
}

impl HistoryDisk {
    pub(crate) fn new(local_disk: Arc<dyn Disk>, bucket_connector: BucketConnector) -> Self {
        Self {
            local_disk,
            bucket_connector,
            buckets_by_directory: Mutex::default(),
            temporary_files: TemporaryFiles::default(),
        }
    }

    /// Returns the bucket in which a directory continues, if any.
    fn remote_bucket_for(&self, directory: &Path) -> io::Result<Option<Arc<HistoryBucket>>> {
        if !directory.ends_with(ARCHIVE_DIRECTORY) {
            return Ok(None);
        }
        let mut remotes = self.buckets_by_directory.lock();
        if let Some(remote) = remotes.get(directory) {
            return Ok(Some(remote.clone()));
        }
        let file = self.local_disk.open(&directory.with_extension(URL_EXTENSION));
        if is_missing(&file) {
            return Ok(None);
        }
        let url = String::from_utf8(file?.read_all()?).map_err(io::Error::other)?;
        let remote = Arc::new((self.bucket_connector)(Path::new(&url))?);
        remotes.insert(directory.to_owned(), remote.clone());
        Ok(Some(remote))
    }

    fn remote_bucket_for_file(&self, path: &Path) -> io::Result<Option<Arc<HistoryBucket>>> {
        path.parent().map_or(Ok(None), |directory| self.remote_bucket_for(directory))
    }
}

impl Disk for HistoryDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let local = self.local_disk.open(path);
        if !is_missing(&local) {
            return local;
        }
        let Some(remote) = self.remote_bucket_for_file(path)? else { return local };
        self.local_disk.open(&remote_marker_path(path))?;
        let file = remote.open_object(file_name_of(path));
        Ok(Arc::new(file.map_err(|error| io::Error::new(io::ErrorKind::NotFound, error))?))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        if self.remote_bucket_for_file(path)?.is_some() {
            return Ok(self.temporary_files.create(path));
        }
        self.local_disk.create(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.local_disk.create_dir(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let mut names = self.local_disk.list(directory)?;
        if self.remote_bucket_for(directory)?.is_none() {
            return Ok(names);
        }
        for name in &mut names {
            name.truncate(name.strip_suffix(REMOTE_MARKER_SUFFIX).unwrap_or(name).len());
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        match (self.temporary_files.take(from), self.remote_bucket_for_file(to)?) {
            (Some(draft), Some(remote)) => {
                remote.upload(file_name_of(to), &draft.lock_bytes())?;
                let marker = remote_marker_path(to);
                self.local_disk.open(&marker).or_else(|_| self.local_disk.create(&marker))?.sync()
            }
            (None, _) | (_, None) => self.local_disk.rename(from, to),
        }
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        if self.temporary_files.take(path).is_some() {
            return Ok(());
        }
        let local = self.local_disk.remove(path);
        match self.remote_bucket_for_file(path)? {
            Some(_) if is_missing(&local) => self.local_disk.remove(&remote_marker_path(path)),
            Some(_) | None => local,
        }
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.local_disk.sync_dir(directory)
    }
}
