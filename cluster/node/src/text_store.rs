//! Per-node storage of the payers' texts from payment files: names, accounts and remittance information.
//!
//! This is personal data, so it is kept out of logs and history. A file's sender uploads its texts
//! to all nodes, and each node stores them in a separate file that can be erased. Backups and the archive have copies of
//! these files (`payer_texts/copies.rs`). The history only has a
//! payment's id, a hash that reveals nothing once the text is erased. `fen-payments` defines the meaning of
//! the bytes.
//!
//! **Invariants.** Texts are readable once their last chunk is durable. Erased data never reappears: an empty
//! tombstone file remains, whose name gives the key and, for a partial erasure, the range. A node never returns
//! data for which it has a tombstone, not even from a peer that missed the erasure. Uploading a chunk
//! is idempotent. A node that is new or was down catches up from the others (`payer_texts/catch_up.rs`), and reads
//! go to them until then.
//!
//! **Cost.** The directory has an entry for every payment file ever submitted. Uploads and comparisons with peers therefore
//! use cached summaries of its names, which are computed again after a change. Each round of catch-up also recomputes
//! the digest, so that a lost file is copied again.
//!
//! **Limits.** Chunks of up to `CHUNK_BYTES_MAX`.

use bytes::Bytes;
use fen_api::{ErrorCause, records, wire};
use fen_base::error::{ErrorDetail, ServeError};
use fen_base::peer_request::{RemittanceTextsRequest, Sha256Digest};
use fen_raft::Executor;
use fen_store::disk::{Disk, File};
use parking_lot::Mutex;
use prost::Message;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The subdirectory of the node's data directory that holds the texts.
pub(crate) const REMITTANCE_TEXTS_DIR: &str = "texts";

/// The maximum chunk size.
pub(crate) const CHUNK_BYTES_MAX: usize = 256 << 10;

/// The maximum number of keys per response.
pub(crate) const TEXT_KEYS_PER_RESPONSE_MAX: usize = 10_000;

/// The file extensions of a key: while uploading, when complete (with a separate one for files with loans),
/// and when erased.
const UPLOADING_EXTENSION: &str = "coming";
pub(crate) const PLAIN_TEXTS_FILE_EXTENSION: &str = "plain";
pub(crate) const LOAN_TEXTS_FILE_EXTENSION: &str = "loans";
pub(crate) const ERASED_EXTENSION: &str = "erased";

/// The extensions of the files that contain texts.
const DATA_EXTENSIONS: [&str; 3] =
    [UPLOADING_EXTENSION, PLAIN_TEXTS_FILE_EXTENSION, LOAN_TEXTS_FILE_EXTENSION];

/// A node's local text store. Cheap to clone.
#[derive(Clone)]
pub struct RemittanceTextStore {
    pub(crate) disk: Arc<dyn Disk>,
    executor: Executor,
    /// Held while a file is modified or renamed.
    pub(crate) write_lock: Arc<Mutex<()>>,
    /// Whether [`Self::complete_interrupted_erasures`] has succeeded.
    are_erasures_complete: Arc<AtomicBool>,
    pub(crate) names_digest: Cached<Sha256Digest>,
    /// The key, offset and length of every partial erasure.
    pub(crate) partial_erasures: Cached<Arc<BTreeSet<(u128, u64, u64)>>>,
}

/// A value that is derived from the file names. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Cached<T>(Arc<Mutex<Option<T>>>);

impl<T: Clone> Cached<T> {
    /// The lock is held while the value is computed, so that an invalidation cannot be overwritten by an older value.
    fn get_or_compute(&self, compute: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let mut cached = self.0.lock();
        let value = cached.take().map_or_else(compute, Ok)?;
        *cached = Some(value.clone());
        Ok(value)
    }

    /// Must follow every attempt to change the names, because a call that fails may have taken effect.
    pub(crate) fn invalidate(&self) {
        *self.0.lock() = None;
    }
}

fn path(key: u128, kind: &str) -> PathBuf {
    Path::new(REMITTANCE_TEXTS_DIR).join(format!("{key:032x}.{kind}"))
}

/// Parses the key and the extension from a file name.
pub(crate) fn parse_file_name(name: &str) -> Option<(u128, &str)> {
    let (key, kind) = name.split_once('.')?;
    Some((u128::from_str_radix(key, 16).ok()?, kind))
}

/// Returns whether a file name is that of complete texts or of a tombstone.
pub(crate) fn is_stored_name(name: &str) -> bool {
    parse_file_name(name).is_some_and(|(_, kind)| {
        [PLAIN_TEXTS_FILE_EXTENSION, LOAN_TEXTS_FILE_EXTENSION, ERASED_EXTENSION].contains(&kind)
            || parse_erased_range(kind).is_some()
    })
}

/// Returns the tombstone extension of an erased range.
fn tombstone_extension(offset: u64, length: u64) -> String {
    format!("{ERASED_EXTENSION}-{offset}-{length}")
}

/// Parses the erased range from a tombstone extension.
pub(crate) fn parse_erased_range(kind: &str) -> Option<(u64, u64)> {
    let (offset, length) = kind.strip_prefix(ERASED_EXTENSION)?.strip_prefix('-')?.split_once('-')?;
    Some((offset.parse().ok()?, length.parse().ok()?))
}

/// Parses the key, offset and length from the name of a partial erasure's tombstone.
pub(crate) fn parse_partial_erasure(name: &str) -> Option<(u128, u64, u64)> {
    let (key, kind) = parse_file_name(name)?;
    let (offset, length) = parse_erased_range(kind)?;
    Some((key, offset, length))
}

fn digest_of_file_names(names: &BTreeSet<String>) -> Sha256Digest {
    let mut hash = Sha256::new();
    for name in names {
        hash.update(name);
        hash.update("\n");
    }
    hash.finalize().into()
}

fn invalid_input_error(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, reason)
}

/// Maps a missing file to `None`.
fn none_if_not_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(result) => Ok(Some(result)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

impl RemittanceTextStore {
    /// Creates the store on a disk.
    pub fn new(disk: Arc<dyn Disk>, executor: Executor) -> Self {
        Self {
            disk,
            executor,
            write_lock: Arc::default(),
            are_erasures_complete: Arc::default(),
            names_digest: Cached::default(),
            partial_erasures: Cached::default(),
        }
    }

    /// Handles a request for this node's texts.
    pub(crate) async fn serve(&self, request: RemittanceTextsRequest) -> Result<Bytes, ServeError> {
        self.run_blocking(move |store| store.handle_request(request)).await
    }

    /// Runs a job that accesses the disk.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ServeError> {
        let store = self.clone();
        let result = self.executor.run_blocking(move || job(&store)).await.flatten();
        result.map_err(|error| {
            let (kind, text) = (error.kind(), error.to_string());
            if kind == io::ErrorKind::InvalidInput {
                ServeError::invalid_input(text)
            } else if kind == io::ErrorKind::StorageFull {
                ServeError::DiskFull(ErrorDetail::new(ErrorCause::StorageFailure, text))
            } else {
                ServeError::storage_failure(text)
            }
        })
    }

    fn handle_request(&self, request: RemittanceTextsRequest) -> io::Result<Bytes> {
        self.complete_interrupted_erasures()?;
        Ok(match request {
            RemittanceTextsRequest::Store(chunk) => {
                self.write_chunk(&chunk)?;
                Bytes::new()
            }
            RemittanceTextsRequest::Read(query) => self.read(&query)?.encode_to_vec().into(),
            RemittanceTextsRequest::List(query) => {
                let keys = self.list_keys_after(records::u128_from_wire(query.key), query.of_loans)?;
                keys_to_wire_ids(keys).encode_to_vec().into()
            }
            RemittanceTextsRequest::Erase(query) => {
                self.erase(&query)?;
                Bytes::new()
            }
            RemittanceTextsRequest::ListFileNames(peer_digest, after) => {
                if peer_digest == self.digest_of_stored_names()? {
                    return Ok(Bytes::new());
                }
                let names = self.list_stored_names()?;
                let remaining = names.range::<str, _>((Bound::Excluded(&*after), Bound::Unbounded));
                remaining
                    .take(TEXT_KEYS_PER_RESPONSE_MAX)
                    .fold(String::new(), |lines, name| lines + name + "\n")
                    .into()
            }
        })
    }

    /// Erases the data that remains beside a tombstone, once per start. Releases up to 0.3.0 write the tombstone first,
    /// so a crash can leave both.
    fn complete_interrupted_erasures(&self) -> io::Result<()> {
        if self.are_erasures_complete.load(Ordering::Acquire) {
            return Ok(());
        }
        let _guard = self.write_lock.lock();
        let names = none_if_not_found(self.disk.list(Path::new(REMITTANCE_TEXTS_DIR)))?.unwrap_or_default();
        let files: BTreeSet<(u128, &str)> = names.iter().filter_map(|name| parse_file_name(name)).collect();
        for &(key, kind) in &files {
            if kind == ERASED_EXTENSION && DATA_EXTENSIONS.iter().any(|data| files.contains(&(key, *data))) {
                self.remove_texts(key)?;
            } else if let Some((offset, length)) = parse_erased_range(kind)
                && let Some(file) = self.open(key)?
                && !is_zeroed(&*file, offset, length)?
            {
                overwrite_with_zeros(&*file, offset, length)?;
                file.sync()?;
            }
        }
        self.are_erasures_complete.store(true, Ordering::Release);
        Ok(())
    }

    /// Applies this node's tombstones to a chunk from a peer, which may have missed the erasures.
    pub(crate) fn redact(
        &self,
        mut chunk: wire::RemittanceTextChunk,
    ) -> io::Result<wire::RemittanceTextChunk> {
        let key = records::u128_from_wire(chunk.key);
        if none_if_not_found(self.disk.open(&path(key, ERASED_EXTENSION)))?.is_some() {
            return Ok(wire::RemittanceTextChunk::default());
        }
        for (offset, length) in self.erased_ranges(key)? {
            let [start, end] = [offset, offset.saturating_add(length)].map(|position| {
                let index = usize::try_from(position.saturating_sub(chunk.offset)).unwrap_or(usize::MAX);
                index.min(chunk.content.len())
            });
            chunk.content[start..end].fill(0);
        }
        Ok(chunk)
    }

    fn write_chunk(&self, chunk: &wire::RemittanceTextChunk) -> io::Result<()> {
        let _guard = self.write_lock.lock();
        let key = records::u128_from_wire(chunk.key);
        let end = chunk.offset + chunk.content.len() as u64;
        if key == 0 || chunk.content.is_empty() || chunk.content.len() > CHUNK_BYTES_MAX || end > chunk.size {
            return Err(invalid_input_error(
                "a text chunk needs a key and 1 to 262144 bytes within the total size",
            ));
        }
        self.disk.create_dir(Path::new(REMITTANCE_TEXTS_DIR))?;
        if none_if_not_found(self.disk.open(&path(key, ERASED_EXTENSION)))?.is_some() {
            return Err(invalid_input_error("the payer texts of this file were erased"));
        }
        let upload_path = path(key, UPLOADING_EXTENSION);
        let existing = none_if_not_found(self.disk.open(&upload_path))?;
        let file = match existing {
            Some(file) => file,
            // Erased ranges refer to the stored layout, which another release's upload may not have.
            None if self.open(key)?.is_some() && !self.erased_ranges(key)?.is_empty() => return Ok(()),
            // The last chunk may be resent after a lost response.
            None if self
                .open(key)?
                .is_some_and(|complete| complete.size().is_ok_and(|size| size == chunk.size)) =>
            {
                return Ok(());
            }
            None => self.disk.create(&upload_path)?,
        };
        if chunk.offset > file.size()? {
            return Err(invalid_input_error(
                "an earlier text chunk is missing: restart from the first chunk",
            ));
        }
        file.write_at(&chunk.content, chunk.offset)?;
        if end < chunk.size {
            return Ok(());
        }
        for (offset, length) in self.erased_ranges(key)? {
            overwrite_with_zeros(&*file, offset, length)?;
        }
        file.sync()?;
        let renamed = self.disk.rename(
            &upload_path,
            &path(key, if chunk.has_loans { LOAN_TEXTS_FILE_EXTENSION } else { PLAIN_TEXTS_FILE_EXTENSION }),
        );
        self.names_digest.invalidate();
        renamed?;
        self.disk.sync_dir(Path::new(REMITTANCE_TEXTS_DIR))
    }

    /// Returns the names of the stored texts and tombstones, excluding incomplete uploads.
    pub(crate) fn list_stored_names(&self) -> io::Result<BTreeSet<String>> {
        let names = none_if_not_found(self.disk.list(Path::new(REMITTANCE_TEXTS_DIR)))?.unwrap_or_default();
        Ok(names.into_iter().filter(|name| !name.ends_with(UPLOADING_EXTENSION)).collect())
    }

    pub(crate) fn digest_of_stored_names(&self) -> io::Result<Sha256Digest> {
        self.names_digest.get_or_compute(|| Ok(digest_of_file_names(&self.list_stored_names()?)))
    }

    /// Recomputes the digest from the directory, which may have lost files since the last change.
    pub(crate) fn refresh_names_digest(&self) -> io::Result<Sha256Digest> {
        self.complete_interrupted_erasures()?;
        self.names_digest.invalidate();
        self.digest_of_stored_names()
    }

    /// Returns the erased ranges of a file's texts.
    fn erased_ranges(&self, key: u128) -> io::Result<Vec<(u64, u64)>> {
        let erasures = self.partial_erasures.get_or_compute(|| {
            let names = self.list_stored_names()?;
            Ok(Arc::new(names.iter().filter_map(|name| parse_partial_erasure(name)).collect()))
        })?;
        let of_file = erasures.range((key, 0, 0)..=(key, u64::MAX, u64::MAX));
        Ok(of_file.map(|(_, offset, length)| (*offset, *length)).collect())
    }

    /// Opens a file's texts, if they are complete.
    fn open(&self, key: u128) -> io::Result<Option<Arc<dyn File>>> {
        let plain = none_if_not_found(self.disk.open(&path(key, PLAIN_TEXTS_FILE_EXTENSION)))?;
        if plain.is_some() {
            Ok(plain)
        } else {
            none_if_not_found(self.disk.open(&path(key, LOAN_TEXTS_FILE_EXTENSION)))
        }
    }

    pub(crate) fn read(&self, query: &wire::RemittanceTextQuery) -> io::Result<wire::RemittanceTextChunk> {
        let Some(file) = self.open(records::u128_from_wire(query.key))? else {
            return Ok(wire::RemittanceTextChunk::default());
        };
        let size = file.size()?;
        let offset = query.offset.min(size);
        let length = query.length.min(size - offset).min(CHUNK_BYTES_MAX as u64);
        let mut content = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_at(&mut content, offset)?;
        Ok(wire::RemittanceTextChunk { key: query.key, has_loans: false, offset, content, size })
    }

    /// Returns the keys greater than `after`, in order.
    fn list_keys_after(&self, after: u128, loans_only: bool) -> io::Result<BTreeSet<u128>> {
        let names = none_if_not_found(self.disk.list(Path::new(REMITTANCE_TEXTS_DIR)))?.unwrap_or_default();
        let keys = names.iter().filter_map(|name| {
            let (key, kind) = parse_file_name(name)?;
            let matches =
                kind == LOAN_TEXTS_FILE_EXTENSION || (kind == PLAIN_TEXTS_FILE_EXTENSION && !loans_only);
            (matches && key > after).then_some(key)
        });
        Ok(keys.take(TEXT_KEYS_PER_RESPONSE_MAX).collect())
    }

    fn erase(&self, query: &wire::RemittanceTextQuery) -> io::Result<()> {
        let _guard = self.write_lock.lock();
        let key = records::u128_from_wire(query.key);
        if query.length > 0 {
            return self.erase_range(key, query.offset, query.length);
        }
        self.disk.create_dir(Path::new(REMITTANCE_TEXTS_DIR))?;
        self.remove_texts(key)?;
        self.write_tombstone(key, ERASED_EXTENSION)
    }

    fn remove_texts(&self, key: u128) -> io::Result<()> {
        for kind in DATA_EXTENSIONS {
            let removed = self.disk.remove(&path(key, kind));
            self.names_digest.invalidate();
            none_if_not_found(removed)?;
        }
        self.disk.sync_dir(Path::new(REMITTANCE_TEXTS_DIR))
    }

    /// Writes a tombstone. The erasure must be durable first: catch-up repeats only the erasures whose tombstones
    /// this node lacks.
    fn write_tombstone(&self, key: u128, kind: &str) -> io::Result<()> {
        self.disk.create_dir(Path::new(REMITTANCE_TEXTS_DIR))?;
        let created = self.disk.create(&path(key, kind));
        self.names_digest.invalidate();
        self.partial_erasures.invalidate();
        match created {
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
        self.disk.sync_dir(Path::new(REMITTANCE_TEXTS_DIR))
    }

    /// Erases a range, even of texts that have not been uploaded yet.
    fn erase_range(&self, key: u128, offset: u64, length: u64) -> io::Result<()> {
        let file = self.open(key)?;
        let size = file.as_ref().map(|file| file.size()).transpose()?;
        let is_within = offset.checked_add(length).is_some_and(|end| size.is_none_or(|size| end <= size));
        if !is_within || length > CHUNK_BYTES_MAX as u64 * 4 {
            return Err(invalid_input_error("invalid range of the texts"));
        }
        if let Some(file) = file {
            overwrite_with_zeros(&*file, offset, length)?;
            file.sync()?;
        }
        self.write_tombstone(key, &tombstone_extension(offset, length))
    }
}

/// Returns whether the part of a range that lies within the file has only zeros.
fn is_zeroed(file: &dyn File, offset: u64, length: u64) -> io::Result<bool> {
    let length = length.min(file.size()?.saturating_sub(offset));
    if length == 0 {
        return Ok(true);
    }
    let mut content = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_at(&mut content, offset)?;
    Ok(content.iter().all(|byte| *byte == 0))
}

fn overwrite_with_zeros(file: &dyn File, offset: u64, length: u64) -> io::Result<()> {
    let length = length.min(file.size()?.saturating_sub(offset));
    file.write_at(&vec![0; usize::try_from(length).map_err(io::Error::other)?], offset)
}

pub(crate) fn keys_to_wire_ids(keys: impl IntoIterator<Item = u128>) -> wire::Ids {
    wire::Ids { ids: keys.into_iter().map(|key| records::u128_to_wire(key).unwrap_or_default()).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::{InjectedFault, InjectedFaultEffect, MemoryDisk};

    fn sample_chunk(offset: u64, content: &[u8], size: u64) -> wire::RemittanceTextChunk {
        let key = records::u128_to_wire(7);
        wire::RemittanceTextChunk { key, has_loans: true, offset, content: content.to_vec(), size }
    }

    /// Catch-up does not repeat an erasure whose tombstone exists.
    #[test]
    fn interrupted_erasure_leaves_no_tombstone_beside_the_text() {
        let key = records::u128_to_wire(7);
        let query = |length| wire::RemittanceTextQuery { key, offset: 0, length, of_loans: false };
        for (length, seed) in [0, 4].into_iter().flat_map(|length| (0..8).map(move |seed| (length, seed))) {
            for calls_before_fault in 0..100 {
                let disk = MemoryDisk::new();
                let store = RemittanceTextStore::new(Arc::new(disk.clone()), Executor::Threads);
                store.write_chunk(&sample_chunk(0, b"AnnaLi", 6)).unwrap();
                let effect = InjectedFaultEffect::Halt;
                disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
                let is_acknowledged = store.erase(&query(length)).is_ok();
                disk.simulate_power_loss(seed);
                let names = store.list_stored_names().unwrap();
                let has_tombstone = names.iter().any(|name| name.contains(ERASED_EXTENSION));
                let has_text = store.read(&query(4)).unwrap().content == b"Anna";
                assert!(
                    !(has_tombstone && has_text),
                    "length {length}, seed {seed}, call {calls_before_fault}"
                );
                if is_acknowledged {
                    assert!(has_tombstone);
                    break;
                }
            }
        }
    }

    #[test]
    fn remittance_texts_are_readable_from_upload_until_erasure() {
        let store = RemittanceTextStore::new(Arc::new(MemoryDisk::new()), Executor::Threads);
        let read = |offset, length| {
            store
                .read(&wire::RemittanceTextQuery {
                    key: records::u128_to_wire(7),
                    offset,
                    length,
                    of_loans: false,
                })
                .unwrap()
        };
        assert!(store.write_chunk(&sample_chunk(4, b"Li", 6)).is_err(), "the first chunk is missing");
        store.write_chunk(&sample_chunk(0, b"Anna", 6)).unwrap();
        assert_eq!(read(0, 9).size, 0, "the upload is incomplete");
        for _again in 0..2 {
            store.write_chunk(&sample_chunk(4, b"Li", 6)).unwrap();
        }
        assert_eq!((read(2, 9).content, read(9, 9).content), (b"naLi".to_vec(), Vec::new()));
        assert_eq!(store.list_keys_after(0, true).unwrap(), [7].into());
        assert_eq!(store.list_keys_after(7, false).unwrap(), BTreeSet::new());
        let part = wire::RemittanceTextQuery {
            key: records::u128_to_wire(7),
            offset: 0,
            length: 4,
            of_loans: false,
        };
        store.erase(&part).unwrap();
        assert_eq!(read(0, 9).content, b"\0\0\0\0Li");
        store.write_chunk(&sample_chunk(0, b"Ms. AnnaLi", 10)).unwrap();
        assert_eq!(read(0, 10).content, b"\0\0\0\0Li", "another layout does not undo the erasure");
        assert!(store.erase(&wire::RemittanceTextQuery { offset: 4, ..part }).is_err());
        let name = "00000000000000000000000000000007";
        let names = [format!("{name}.erased-0-4"), format!("{name}.loans")];
        assert_eq!(store.list_stored_names().unwrap(), names.into());
        store.erase(&wire::RemittanceTextQuery { length: 0, ..part }).unwrap();
        assert_eq!((read(0, 9).size, store.list_keys_after(0, false).unwrap()), (0, BTreeSet::new()));
        assert!(store.write_chunk(&sample_chunk(0, b"Anna", 6)).unwrap_err().to_string().contains("erased"));
    }

    #[test]
    fn text_beside_a_tombstone_is_erased_before_the_first_request() {
        let query = wire::RemittanceTextQuery {
            key: records::u128_to_wire(7),
            offset: 0,
            length: 6,
            of_loans: false,
        };
        for (kind, remaining) in [
            ("erased", ""),
            ("erased-0-4", "\0\0\0\0Li"),
            ("erased-4-9", "Anna\0\0"),
            ("erased-8-1", "AnnaLi"),
        ] {
            let store = RemittanceTextStore::new(Arc::new(MemoryDisk::new()), Executor::Threads);
            store.write_chunk(&sample_chunk(0, b"AnnaLi", 6)).unwrap();
            store.write_tombstone(7, kind).unwrap();
            let response = store.handle_request(RemittanceTextsRequest::Read(query)).unwrap();
            assert_eq!(
                wire::RemittanceTextChunk::decode(response).unwrap().content,
                remaining.as_bytes(),
                "{kind}"
            );
            assert_eq!(store.read(&query).unwrap().content, remaining.as_bytes(), "{kind}");
        }
    }

    #[test]
    fn unchanged_store_is_compared_without_listing_its_files() {
        let disk = MemoryDisk::new();
        let store = RemittanceTextStore::new(Arc::new(disk.clone()), Executor::Threads);
        let erase = |length| {
            let key = records::u128_to_wire(7);
            store.erase(&wire::RemittanceTextQuery { key, offset: 0, length, of_loans: false }).unwrap();
        };
        let current_digest = || {
            let digest = digest_of_file_names(&store.list_stored_names().unwrap());
            assert_eq!(store.digest_of_stored_names().unwrap(), digest);
            digest
        };
        current_digest();
        store.write_chunk(&sample_chunk(0, b"AnnaLi", 6)).unwrap();
        current_digest();
        erase(4);
        current_digest();
        erase(0);
        let digest = current_digest();
        let compare =
            || store.handle_request(RemittanceTextsRequest::ListFileNames(digest.to_vec(), String::new()));
        assert!(compare().unwrap().is_empty());
        assert_eq!(store.erased_ranges(7).unwrap(), [(0, 4)]);

        let effect = InjectedFaultEffect::Halt;
        disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault: 0, effect });
        assert!(disk.sync_dir(Path::new(REMITTANCE_TEXTS_DIR)).is_err());
        assert!(store.list_stored_names().is_err(), "any listing now fails");
        assert!(compare().unwrap().is_empty());
        assert_eq!(store.erased_ranges(7).unwrap(), [(0, 4)]);
        assert!(store.erased_ranges(8).unwrap().is_empty());
    }

    #[test]
    fn lost_file_changes_the_refreshed_digest() {
        let disk = MemoryDisk::new();
        let store = RemittanceTextStore::new(Arc::new(disk.clone()), Executor::Threads);
        store.write_chunk(&sample_chunk(0, b"AnnaLi", 6)).unwrap();
        let before = store.digest_of_stored_names().unwrap();
        disk.remove(&path(7, LOAN_TEXTS_FILE_EXTENSION)).unwrap();
        assert_ne!(store.refresh_names_digest().unwrap(), before);
    }

    #[test]
    fn tombstones_apply_to_chunks_from_peers() {
        let store = RemittanceTextStore::new(Arc::new(MemoryDisk::new()), Executor::Threads);
        let erase = |offset, length| {
            let key = records::u128_to_wire(7);
            store.erase(&wire::RemittanceTextQuery { key, offset, length, of_loans: false }).unwrap();
        };
        let redacted = || store.redact(sample_chunk(10, b"AnnaLi", 30)).unwrap();
        erase(0, 10);
        erase(16, 4);
        assert_eq!(redacted(), sample_chunk(10, b"AnnaLi", 30));
        erase(8, 4);
        erase(15, 9);
        assert_eq!(redacted(), sample_chunk(10, b"\0\0naL\0", 30));
        erase(0, 0);
        assert_eq!(redacted(), wire::RemittanceTextChunk::default());
    }
}
