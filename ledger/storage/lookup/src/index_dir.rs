//! The directory of an index: a file for each run, the run lists in sled, and recovery when either fails.
//!
//! sled 0.34 may panic on bytes that it did not write, and it flushes only on request. Every call into it is
//! wrapped to catch panics, and any failure marks the index as broken. A run's file is durable before the
//! run list refers to the run, and the list is flushed before the replaced runs are removed. Each index is a
//! directory `index-N`. A broken one is not deleted until its successor is opened, because sled may still
//! hold its files.

use crate::merge::merge_runs;
use crate::run::{
    HashedEntry, IndexRun, RUN_LIST_KEY, bucket_bits_for, decode_run_list, encode_run_list, hash_key,
    runs_to_merge, sorted_by_hash,
};
use crate::{BrokenIndex, IndexKind, IndexSource, IndexUpdateError, run_file};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::fmt::Display;
use std::fs;
use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size of sled's cache.
const SLED_CACHE_BYTES: u64 = 1 << 20;
const INDEX_DIRECTORY_PREFIX: &str = "index-";

/// The sled tree and the runs of one index kind.
#[derive(Clone)]
struct SingleKindIndex {
    sled_tree: sled::Tree,
    /// The directory of the runs' files.
    run_directory: Arc<Path>,
    runs: Arc<Vec<IndexRun>>,
    /// Whether the runs have been verified against the source since the directory was opened.
    is_verified: bool,
}

/// An open index directory: its sled database and the index of each kind.
#[derive(Clone)]
struct OpenIndex {
    db: sled::Db,
    indexes_by_kind: [SingleKindIndex; 2],
}

enum IndexState {
    /// Nothing is indexed until the first update.
    Closed,
    Open(Box<OpenIndex>),
    Broken(BrokenIndex),
}

/// A secondary index. See the module documentation.
pub struct Lookup {
    directory: PathBuf,
    state: Mutex<IndexState>,
    /// Held while the indexes are being updated.
    update_lock: Mutex<()>,
}

fn broken_index_error(reason: &dyn Display) -> BrokenIndex {
    BrokenIndex(Arc::from(reason.to_string()))
}

fn file_error(path: &Path, error: &io::Error) -> BrokenIndex {
    broken_index_error(&format!("{}: {error}", path.display()))
}

/// Calls into sled, treating a panic like an error.
fn catch_sled_panic<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, BrokenIndex> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(broken_index_error(&error)),
        Err(_panic) => Err(broken_index_error(&"its files are corrupt")),
    }
}

fn position_of_kind(kind: IndexKind) -> usize {
    match kind {
        IndexKind::ExternalReference => 0,
        IndexKind::Customer => 1,
    }
}

impl OpenIndex {
    fn open_dir(directory: &Path) -> Result<Self, BrokenIndex> {
        catch_sled_panic(|| {
            let config = sled::Config::default().path(directory).cache_capacity(SLED_CACHE_BYTES);
            let db = config.flush_every_ms(None).open()?;
            let tree = |kind: IndexKind| -> sled::Result<SingleKindIndex> {
                let tree = db.open_tree(kind.sled_tree_name())?;
                let run_directory = Arc::from(directory.join(kind.sled_tree_name()));
                Ok(SingleKindIndex {
                    sled_tree: tree,
                    run_directory,
                    runs: Arc::default(),
                    is_verified: false,
                })
            };
            let indexes_by_kind = [tree(IndexKind::ExternalReference)?, tree(IndexKind::Customer)?];
            Ok(Self { db, indexes_by_kind })
        })
        .and_then(Self::load_run_lists)
    }

    fn load_run_lists(mut self) -> Result<Self, BrokenIndex> {
        for indexed in &mut self.indexes_by_kind {
            if let Some(list) = catch_sled_panic(|| indexed.sled_tree.get(RUN_LIST_KEY))? {
                let runs =
                    decode_run_list(&list).ok_or_else(|| broken_index_error(&"its run list is corrupt"))?;
                indexed.runs = Arc::new(runs);
            }
            indexed.prepare_directory().map_err(|error| file_error(&indexed.run_directory, &error))?;
        }
        Ok(self)
    }
}

impl SingleKindIndex {
    /// Returns the runs that may serve queries.
    fn queryable_runs(&self) -> &[IndexRun] {
        if self.is_verified { &self.runs } else { &[] }
    }

    fn path(&self, run: &IndexRun) -> PathBuf {
        self.run_directory.join(format!("{}-{}.run", run.first_unit, run.last_unit))
    }

    /// Creates the directory of the runs, or removes the unlisted files that a crash left in it.
    fn prepare_directory(&self) -> io::Result<()> {
        fs::create_dir_all(&self.run_directory)?;
        let listed: Vec<PathBuf> = self.runs.iter().map(|run| self.path(run)).collect();
        for entry in fs::read_dir(&self.run_directory)? {
            let path = entry?.path();
            if !listed.contains(&path) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Writes the file of a run. `entries` must be sorted.
    fn write(&self, run: &IndexRun, entries: &[HashedEntry]) -> Result<(), BrokenIndex> {
        let path = self.path(run);
        run_file::write_run_file(&path, run, entries).map_err(|error| file_error(&path, &error))
    }

    fn remove_run_file(&self, run: &IndexRun) -> Result<(), BrokenIndex> {
        if run.bucket_count() == 0 {
            return Ok(());
        }
        let path = self.path(run);
        fs::remove_file(&path).map_err(|error| file_error(&path, &error))
    }
}

fn source_fingerprint<S: IndexSource>(
    source: &S,
    units: Range<u32>,
) -> Result<Option<[u8; 32]>, IndexUpdateError> {
    let mut hasher = Sha256::new();
    for unit in units {
        match source.unit_fingerprint(unit).map_err(|error| source_error(&error))? {
            Some(name) => hasher.update(name),
            None => return Ok(None),
        }
    }
    Ok(Some(hasher.finalize().into()))
}

/// Verifies that the runs were built from the source's current units.
fn verify_runs<S: IndexSource>(runs: &[IndexRun], source: &S) -> Result<(), IndexUpdateError> {
    let unit_count = source.unit_count().map_err(|error| source_error(&error))?;
    for run in runs {
        if run.last_unit >= unit_count {
            return Err(broken_index_error(&"it covers more records than the ledger contains").into());
        }
        if source_fingerprint(source, run.first_unit..run.last_unit + 1)?
            .is_some_and(|name| name != run.source_hash)
        {
            return Err(broken_index_error(&"it was built from a different ledger").into());
        }
    }
    Ok(())
}

fn source_error(error: &dyn Display) -> IndexUpdateError {
    IndexUpdateError::SourceReadFailed(Arc::from(error.to_string()))
}

/// Returns the numbers of the index directories in ascending order.
fn list_index_numbers(directory: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let number: Option<u64> = name
            .to_str()
            .and_then(|name| name.strip_prefix(INDEX_DIRECTORY_PREFIX))
            .and_then(|name| name.parse().ok());
        numbers.extend(number);
    }
    numbers.sort_unstable();
    Ok(numbers)
}

impl Lookup {
    /// Creates a handle for the index in a directory. The index is created by the first update and covers
    /// nothing until then.
    pub fn new(directory: &Path) -> Self {
        let state = Mutex::new(IndexState::Closed);
        Self { directory: directory.to_path_buf(), state, update_lock: Mutex::default() }
    }

    fn current_open_index(&self) -> Result<Option<OpenIndex>, BrokenIndex> {
        match &*self.state.lock() {
            IndexState::Closed => Ok(None),
            IndexState::Open(open) => Ok(Some(OpenIndex::clone(open))),
            IndexState::Broken(reason) => Err(reason.clone()),
        }
    }

    /// Marks the index as broken. Until it is rebuilt, queries fall back to a full scan.
    fn mark_broken(&self, reason: BrokenIndex) -> BrokenIndex {
        let mut state = self.state.lock();
        let previous = std::mem::replace(&mut *state, IndexState::Broken(reason.clone()));
        drop(state);
        // sled may panic again when it is closed.
        let _closed = catch_unwind(AssertUnwindSafe(|| drop(previous)));
        reason
    }

    /// Returns the number of leading positions that are indexed.
    pub fn indexed_position_count(&self, kind: IndexKind) -> u64 {
        match &*self.state.lock() {
            IndexState::Open(open) => {
                covered_position_count(open.indexes_by_kind[position_of_kind(kind)].queryable_runs())
            }
            IndexState::Closed | IndexState::Broken(_) => 0,
        }
    }

    /// Returns a reader of the covered positions that may hold a key. The caller must check each one against
    /// the key.
    ///
    /// # Errors
    /// Returns [`BrokenIndex`] if the index cannot serve the query.
    pub fn find(
        &self,
        kind: IndexKind,
        key: u128,
        is_reversed: bool,
    ) -> Result<KeyPositions<'_>, BrokenIndex> {
        let indexed =
            self.current_open_index()?.map(|open| open.indexes_by_kind[position_of_kind(kind)].clone());
        let indexed = indexed.filter(|indexed| indexed.is_verified);
        let runs = indexed.as_ref().map_or_default(|indexed| Arc::clone(&indexed.runs));
        let unvisited_runs = 0..runs.len();
        Ok(KeyPositions {
            lookup: self,
            kind_index: indexed,
            runs,
            unvisited_runs,
            key_hash: hash_key(key),
            is_reversed,
        })
    }

    /// Indexes the units that the source has and the index lacks. The callback is called after each unit to
    /// decide whether to continue.
    ///
    /// # Errors
    /// Returns a [`IndexUpdateError`]. The call can be retried after any error.
    pub fn catch_up<S: IndexSource>(
        &self,
        kind: IndexKind,
        source: &S,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<(), IndexUpdateError> {
        let _guard = self.update_lock.lock();
        let result = self.index_missing_units(kind, source, should_continue);
        if let Err(IndexUpdateError::Broken(reason)) = &result {
            self.mark_broken(reason.clone());
        }
        result
    }

    fn index_missing_units<S: IndexSource>(
        &self,
        kind: IndexKind,
        source: &S,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<(), IndexUpdateError> {
        let open = self.open_for_update()?;
        let mut indexed = open.indexes_by_kind[position_of_kind(kind)].clone();
        if !indexed.is_verified {
            verify_runs(&indexed.runs, source)?;
            indexed.is_verified = true;
            self.publish_index(kind, &indexed);
        }
        while should_continue() {
            let unit = indexed.runs.last().map_or(0, |run| run.last_unit + 1);
            if unit >= source.unit_count().map_err(|error| source_error(&error))? {
                break;
            }
            let Some(name) = source_fingerprint(source, unit..unit + 1)? else {
                return Err(source_error(&format!(
                    "cannot index journal segment or account range {unit}: its fingerprint is not available"
                )));
            };
            let entries = source.entries(unit).map_err(|error| source_error(&error))?;
            let pause = || {
                if let Ok(unit_count) = source.unit_count() {
                    source.pause_indexing(unit_count.saturating_sub(unit) as usize);
                }
            };
            pause();
            let entries = sorted_by_hash(&entries);
            pause();
            let run = IndexRun {
                first_unit: unit,
                last_unit: unit,
                bucket_count_log2: bucket_bits_for(entries.len()),
                source_hash: name,
            };
            indexed.write(&run, &entries)?;
            let mut runs = Vec::clone(&indexed.runs);
            runs.push(run);
            self.replace_runs(kind, &open.db, &mut indexed, runs, &[])?;
            while let Some(range) = runs_to_merge(&indexed.runs) {
                if !self.merge(kind, &open.db, &mut indexed, range, source)? {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Merges several runs into one. Returns `false` if the source cannot identify their units now; the merge
    /// is retried later.
    fn merge<S: IndexSource>(
        &self,
        kind: IndexKind,
        db: &sled::Db,
        indexed: &mut SingleKindIndex,
        range: Range<usize>,
        source: &S,
    ) -> Result<bool, IndexUpdateError> {
        let old: Vec<IndexRun> = indexed.runs[range.clone()].to_vec();
        let (Some(first), Some(last)) = (old.first(), old.last()) else { return Ok(false) };
        let Some(name) = source_fingerprint(source, first.first_unit..last.last_unit + 1)? else {
            return Ok(false);
        };
        let run = IndexRun {
            first_unit: first.first_unit,
            last_unit: last.last_unit,
            bucket_count_log2: None,
            source_hash: name,
        };
        let indexed_unit_count = indexed.runs.last().map_or(0, |run| run.last_unit + 1);
        let pause = || {
            if let Ok(unit_count) = source.unit_count() {
                source.pause_merge(unit_count.saturating_sub(indexed_unit_count) as usize);
            }
        };
        let run = merge_runs(&old, run, |run| indexed.path(run), pause)
            .map_err(|(path, error)| file_error(&path, &error))?;
        let mut runs = Vec::clone(&indexed.runs);
        runs.splice(range, [run]);
        self.replace_runs(kind, db, indexed, runs, &old)?;
        Ok(true)
    }

    /// Installs a new run list, then removes the runs that it no longer contains.
    fn replace_runs(
        &self,
        kind: IndexKind,
        db: &sled::Db,
        indexed: &mut SingleKindIndex,
        runs: Vec<IndexRun>,
        obsolete: &[IndexRun],
    ) -> Result<(), BrokenIndex> {
        catch_sled_panic(|| indexed.sled_tree.insert(RUN_LIST_KEY, encode_run_list(&runs)))?;
        catch_sled_panic(|| db.flush())?;
        indexed.runs = Arc::new(runs);
        self.publish_index(kind, indexed);
        obsolete.iter().try_for_each(|run| indexed.remove_run_file(run))
    }

    fn publish_index(&self, kind: IndexKind, indexed: &SingleKindIndex) {
        if let IndexState::Open(open) = &mut *self.state.lock() {
            open.indexes_by_kind[position_of_kind(kind)] = indexed.clone();
        }
    }

    /// Opens the index, creating a new one if there is none or it is broken.
    fn open_for_update(&self) -> Result<OpenIndex, BrokenIndex> {
        let is_broken = match self.current_open_index() {
            Ok(Some(open)) => return Ok(open),
            Ok(None) => false,
            Err(_) => true,
        };
        let io_error = |error: io::Error| file_error(&self.directory, &error);
        fs::create_dir_all(&self.directory).map_err(io_error)?;
        let existing = list_index_numbers(&self.directory).map_err(io_error)?;
        let newest = existing.last().copied().unwrap_or(0);
        let index_dir = |number: u64| self.directory.join(format!("{INDEX_DIRECTORY_PREFIX}{number}"));
        let reopened = if is_broken {
            None
        } else {
            OpenIndex::open_dir(&index_dir(newest)).ok().map(|open| (newest, open))
        };
        let (number, open) = match reopened {
            Some(reopened) => reopened,
            None => (newest + 1, OpenIndex::open_dir(&index_dir(newest + 1))?),
        };
        for old in existing.into_iter().filter(|old| *old != number) {
            fs::remove_dir_all(index_dir(old)).map_err(io_error)?;
        }
        *self.state.lock() = IndexState::Open(Box::new(open.clone()));
        Ok(open)
    }
}

fn covered_position_count(runs: &[IndexRun]) -> u64 {
    runs.last().map_or(0, |run| run.covered_range().end)
}

/// An iterator that yields, for each run, the positions that may hold the key, in order. See
/// [`Lookup::find`].
pub struct KeyPositions<'a> {
    lookup: &'a Lookup,
    kind_index: Option<SingleKindIndex>,
    runs: Arc<Vec<IndexRun>>,
    unvisited_runs: Range<usize>,
    key_hash: u32,
    is_reversed: bool,
}

impl KeyPositions<'_> {
    /// Returns the number of leading positions that this reader covers.
    pub fn indexed_position_count(&self) -> u64 {
        covered_position_count(&self.runs)
    }

    /// Returns the covered positions that have not been yielded yet.
    pub fn unsearched_range(&self) -> Range<u64> {
        let runs = &self.runs[self.unvisited_runs.clone()];
        match (runs.first(), runs.last()) {
            (Some(first), Some(last)) => first.covered_range().start..last.covered_range().end,
            _ => 0..0,
        }
    }

    fn read_positions_in_run(&self, run: &IndexRun) -> Result<Vec<u64>, BrokenIndex> {
        let mut positions = Vec::new();
        if let (Some(indexed), Some(bucket)) = (&self.kind_index, run.bucket_of(self.key_hash)) {
            let path = indexed.path(run);
            run_file::read_bucket(&path, run, bucket, |(hash, offset)| {
                if hash == self.key_hash {
                    positions.push(run.global_position(offset));
                }
            })
            .map_err(|error| file_error(&path, &error))?;
        }
        if self.is_reversed {
            positions.reverse();
        }
        Ok(positions)
    }
}

impl Iterator for KeyPositions<'_> {
    type Item = Result<Vec<u64>, BrokenIndex>;

    fn next(&mut self) -> Option<Self::Item> {
        let next =
            if self.is_reversed { self.unvisited_runs.next_back()? } else { self.unvisited_runs.next()? };
        let run = *self.runs.get(next)?;
        match self.read_positions_in_run(&run) {
            Ok(positions) => Some(Ok(positions)),
            // A merge may have removed the run in the meantime. The next reader sees the merged run.
            Err(reason) if self.is_run_replaced(&run) => Some(Err(reason)),
            Err(reason) => Some(Err(self.lookup.mark_broken(reason))),
        }
    }
}

impl KeyPositions<'_> {
    /// Returns whether the run is no longer in use, because it was merged or the index is closed or broken.
    fn is_run_replaced(&self, run: &IndexRun) -> bool {
        let Some(indexed) = &self.kind_index else { return false };
        match &*self.lookup.state.lock() {
            IndexState::Open(open) => open.indexes_by_kind.iter().any(|current| {
                current.sled_tree.name() == indexed.sled_tree.name() && !current.runs.contains(run)
            }),
            IndexState::Closed | IndexState::Broken(_) => true,
        }
    }
}
