//! An external sort that orders an import's rows by day in bounded memory, whatever the order of the files.
//!
//! Rows are collected into runs. Each run is sorted and, if there are several, written to a file next to the
//! ledger; the runs are then merged. The rows can be iterated repeatedly and cannot change in between.
//!
//! **Limits.** Memory holds [`ROWS_PER_SORTED_RUN`] rows plus the rows of one day. A run file takes less than 150
//! bytes per row.

use crate::error::{AccessError, ImportError};
use crate::row::ImportRow;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The number of rows per run, about 40 MB.
const ROWS_PER_SORTED_RUN: usize = 1 << 17;

/// An external sorter of import rows. See the module documentation.
pub(crate) struct RowSpool {
    buffered_rows: Vec<ImportRow>,
    rows_per_run: usize,
    parent_dir: PathBuf,
    directory: Option<TempDir>,
    run_files: Vec<PathBuf>,
}

impl RowSpool {
    /// Creates an empty spool that writes any temporary files to the given directory.
    pub(crate) fn new(parent_dir: Option<&Path>) -> Self {
        let parent_dir = parent_dir.map_or_else(std::env::temp_dir, Path::to_path_buf);
        Self {
            buffered_rows: Vec::new(),
            rows_per_run: ROWS_PER_SORTED_RUN,
            parent_dir,
            directory: None,
            run_files: Vec::new(),
        }
    }

    /// Adds a row.
    pub(crate) fn push(&mut self, entry: ImportRow) -> Result<(), ImportError> {
        self.buffered_rows.push(entry);
        if self.buffered_rows.len() < self.rows_per_run {
            return Ok(());
        }
        self.write_sorted_run().map_err(|error| self.temporary_file_error(error))
    }

    /// Finishes the input and sorts the last run.
    pub(crate) fn finish(&mut self) -> Result<(), ImportError> {
        self.buffered_rows.sort_by_key(sort_key);
        if self.run_files.is_empty() {
            return Ok(());
        }
        self.write_sorted_run().map_err(|error| self.temporary_file_error(error))
    }

    fn temporary_file_error(&self, error: io::Error) -> ImportError {
        ImportError::in_file(&self.parent_dir, AccessError::Sort(error))
            .with_help("free disk space there; nothing was posted")
    }

    fn write_sorted_run(&mut self) -> io::Result<()> {
        if self.directory.is_none() {
            self.directory = Some(TempDir::with_prefix_in("sorting-", &self.parent_dir)?);
        }
        let Some(directory) = &self.directory else { return Ok(()) };
        let path = directory.path().join(self.run_files.len().to_string());
        let mut file = BufWriter::with_capacity(1 << 18, File::create(&path)?);
        self.buffered_rows.sort_by_key(sort_key);
        for entry in self.buffered_rows.drain(..) {
            bincode::encode_into_std_write(entry, &mut file, bincode::config::standard())
                .map_err(io::Error::other)?;
        }
        file.flush()?;
        self.run_files.push(path);
        Ok(())
    }

    /// Iterates over all rows, oldest day first and in file order within a day.
    pub(crate) fn sorted_rows(&self) -> Result<SpooledRows<'_>, ImportError> {
        let mut rows = SpooledRows {
            in_memory_rows: self.buffered_rows.iter(),
            runs: Vec::new(),
            merge_heap: BinaryHeap::new(),
            spool: self,
        };
        for path in &self.run_files {
            let file = File::open(path).map_err(|error| self.temporary_file_error(error))?;
            rows.runs.push(SortedRun { reader: BufReader::with_capacity(1 << 16, file), next_row: None });
            rows.advance_run(rows.runs.len() - 1)?;
        }
        Ok(rows)
    }
}

/// Returns the sort key of a row.
fn sort_key(entry: &ImportRow) -> (u32, u64) {
    (entry.day, entry.number)
}

/// A merging iterator over the rows of a [`RowSpool`].
pub(crate) struct SpooledRows<'s> {
    in_memory_rows: std::slice::Iter<'s, ImportRow>,
    runs: Vec<SortedRun>,
    /// The sort key of the next row of each run that has one, with the index of the run.
    merge_heap: BinaryHeap<Reverse<((u32, u64), usize)>>,
    spool: &'s RowSpool,
}

struct SortedRun {
    reader: BufReader<File>,
    next_row: Option<ImportRow>,
}

impl SortedRun {
    fn read_row(&mut self) -> io::Result<Option<ImportRow>> {
        if self.reader.fill_buf()?.is_empty() {
            return Ok(None);
        }
        bincode::decode_from_std_read(&mut self.reader, bincode::config::standard())
            .map(Some)
            .map_err(io::Error::other)
    }
}

impl SpooledRows<'_> {
    /// Returns the next row.
    pub(crate) fn next(&mut self) -> Result<Option<ImportRow>, ImportError> {
        match self.merge_heap.pop() {
            Some(Reverse((_, index))) => self.advance_run(index),
            None => Ok(self.in_memory_rows.next().cloned()),
        }
    }

    /// Returns the next row of a run, and reads the one after it.
    fn advance_run(&mut self, index: usize) -> Result<Option<ImportRow>, ImportError> {
        let run = &mut self.runs[index];
        let row = run.read_row().map_err(|error| self.spool.temporary_file_error(error))?;
        self.merge_heap.extend(row.as_ref().map(|row| Reverse((sort_key(row), index))));
        Ok(std::mem::replace(&mut run.next_row, row))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::RowKey;
    use crate::row::DirectionIndicator;

    fn sample_row(number: u64, day: u32) -> ImportRow {
        ImportRow {
            number,
            line: number + 1,
            export_index: 4,
            day,
            account_index: 7,
            amount: -i128::from(number),
            side: DirectionIndicator::Debit,
            fee: 3,
            balance: number.is_multiple_of(2).then_some(-5),
            contra_rule_index: 2,
            code: 9,
            user_data: (u128::MAX, 5, 6),
            key: RowKey {
                text: format!("Größe {number}").into(),
                raw: number.is_multiple_of(3).then(|| format!("{number}").into()),
                alternatives: "x".repeat(usize::try_from(number % 4).unwrap()).into(),
            },
        }
    }

    #[test]
    fn rows_are_sorted_by_day_for_any_run_size() {
        let directory = tempfile::tempdir().unwrap();
        let days = [3, 1, 2, 1, 3, 2, 2, 1, 5, 4, 1];
        let mut expected: Vec<ImportRow> =
            days.into_iter().zip(1..).map(|(day, number)| sample_row(number, day)).collect();
        for rows_per_run in [1, 2, 3, 100] {
            let mut spool = RowSpool { rows_per_run, ..RowSpool::new(Some(directory.path())) };
            expected.sort_by_key(|entry| entry.number);
            for entry in &expected {
                spool.push(entry.clone()).unwrap();
            }
            spool.finish().unwrap();
            expected.sort_by_key(sort_key);
            for _ in 0..2 {
                let mut rows = spool.sorted_rows().unwrap();
                let read: Vec<ImportRow> = std::iter::from_fn(|| rows.next().unwrap()).collect();
                assert_eq!(read, expected);
            }
        }
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "temporary files are removed");
    }
}
