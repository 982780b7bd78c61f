//! Merges adjacent runs into one. It holds one bucket of each run at a time, so its memory does not grow with the runs,
//! except for a key that has a large share of their entries.

use crate::run::{HashedEntry, IndexRun, bucket_bits_for};
use crate::run_file::{RunReader, RunWriter};
use std::io;
use std::path::{Path, PathBuf};

/// The number of entries that are merged between two pauses.
pub(crate) const ENTRIES_PER_PAUSE: usize = 16_384;

/// The path of a run's file and the I/O error that occurred on it.
pub(crate) type MergeError = (PathBuf, io::Error);

fn error_with_path(path: &Path) -> impl Fn(io::Error) -> MergeError {
    |error| (path.to_owned(), error)
}

/// Writes the entries of the runs `old` as the run `merged`. Returns `merged` with its bucket count set.
pub(crate) fn merge_runs(
    old: &[IndexRun],
    merged: IndexRun,
    path_of: impl Fn(&IndexRun) -> PathBuf,
    pause: impl Fn(),
) -> Result<IndexRun, MergeError> {
    let mut sources = Vec::new();
    for run in old.iter().filter(|run| run.bucket_count() > 0) {
        let path = path_of(run);
        let reader = RunReader::open(&path, run).map_err(error_with_path(&path))?;
        let first_offset =
            u32::try_from(run.global_position(0) - merged.global_position(0)).unwrap_or(u32::MAX);
        sources.push((reader, first_offset, path));
    }
    let count = sources.iter().map(|(reader, ..)| reader.entry_count()).sum();
    let merged = IndexRun { bucket_count_log2: bucket_bits_for(count), ..merged };
    if sources.is_empty() {
        return Ok(merged);
    }
    let path = path_of(&merged);
    let mut writer = RunWriter::create(&path, &merged).map_err(error_with_path(&path))?;
    let mut entries: Vec<HashedEntry> = Vec::new();
    let mut entries_since_pause = 0;
    for bucket in 0..merged.bucket_count() {
        entries.clear();
        for (reader, first_offset, path) in &mut sources {
            let is_in_bucket = |hash| merged.bucket_of(hash) == Some(bucket);
            let read = reader
                .visit_while(is_in_bucket, |(hash, offset)| entries.push((hash, *first_offset + offset)));
            read.map_err(error_with_path(path))?;
        }
        entries.sort_unstable_by_key(|(hash, offset)| u64::from(*hash) << 32 | u64::from(*offset));
        writer.push_bucket(&entries).map_err(error_with_path(&path))?;
        entries_since_pause += entries.len();
        if entries_since_pause >= ENTRIES_PER_PAUSE {
            entries_since_pause = 0;
            pause();
        }
    }
    writer.finish().map_err(error_with_path(&path))?;
    Ok(merged)
}
