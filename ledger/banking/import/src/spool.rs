//! An external sort that orders an import's rows by day in bounded memory, whatever the order of the files.
//!
//! Rows are collected into runs. Each run is sorted and, if there are several, written to a file next to the
//! ledger; the runs are then merged. The rows can be iterated repeatedly and cannot change in between.
//!
//! **Limits.** Memory holds [`ROWS_PER_SORTED_RUN`] rows plus the rows of one day. A run file takes about 150 bytes
//! per row.

use crate::error::ImportError;
use crate::key::RowKey;
use crate::row::{DirectionIndicator, ImportRow};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The number of rows per run, about 40 MB.
const ROWS_PER_SORTED_RUN: usize = 1 << 17;

/// The size of an entry's fixed fields in a run file, before its key.
const FIXED_FIELDS_BYTES: usize = 16 * 7 + 12;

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
        self.write_sorted_run().map_err(|error| self.temporary_file_error(&error))
    }

    /// Finishes the input and sorts the last run.
    pub(crate) fn finish(&mut self) -> Result<(), ImportError> {
        self.buffered_rows.sort_by_key(sort_key);
        if self.run_files.is_empty() {
            return Ok(());
        }
        self.write_sorted_run().map_err(|error| self.temporary_file_error(&error))
    }

    fn temporary_file_error(&self, error: &io::Error) -> ImportError {
        ImportError::unreachable(format!(
            "{}: cannot write temporary files to sort the rows: {error}",
            self.parent_dir.display()
        ))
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
            write(&mut file, &entry)?;
        }
        file.flush()?;
        self.run_files.push(path);
        Ok(())
    }

    /// Iterates over all rows, oldest day first and in file order within a day.
    pub(crate) fn sorted_rows(&self) -> Result<SpooledRows<'_>, ImportError> {
        let mut rows = SpooledRows {
            in_memory_rows: self.buffered_rows.iter(),
            run_readers: Vec::new(),
            merge_heap: BinaryHeap::new(),
            spool: self,
        };
        for path in &self.run_files {
            let file = File::open(path).map_err(|error| self.temporary_file_error(&error))?;
            rows.run_readers.push(BufReader::with_capacity(1 << 16, file));
        }
        for run in 0..rows.run_readers.len() {
            rows.refill_from_run(run)?;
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
    run_readers: Vec<BufReader<File>>,
    merge_heap: BinaryHeap<Reverse<SortedRunHead>>,
    spool: &'s RowSpool,
}

/// The first unconsumed row of a run.
struct SortedRunHead {
    entry: ImportRow,
    run_index: usize,
}

impl PartialEq for SortedRunHead {
    fn eq(&self, other: &Self) -> bool {
        sort_key(&self.entry) == sort_key(&other.entry)
    }
}

impl Eq for SortedRunHead {}

impl PartialOrd for SortedRunHead {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for SortedRunHead {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        sort_key(&self.entry).cmp(&sort_key(&other.entry))
    }
}

impl SpooledRows<'_> {
    /// Returns the next row.
    pub(crate) fn next(&mut self) -> Result<Option<ImportRow>, ImportError> {
        if self.run_readers.is_empty() {
            return Ok(self.in_memory_rows.next().cloned());
        }
        let Some(Reverse(next)) = self.merge_heap.pop() else { return Ok(None) };
        self.refill_from_run(next.run_index)?;
        Ok(Some(next.entry))
    }

    fn refill_from_run(&mut self, run_index: usize) -> Result<(), ImportError> {
        let entry = read(&mut self.run_readers[run_index])
            .map_err(|error| self.spool.temporary_file_error(&error))?;
        self.merge_heap.extend(entry.map(|entry| Reverse(SortedRunHead { entry, run_index })));
        Ok(())
    }
}

fn write(file: &mut impl Write, entry: &ImportRow) -> io::Result<()> {
    let side = match entry.side {
        DirectionIndicator::Signed => 0_u8,
        DirectionIndicator::Credit => 1,
        DirectionIndicator::Debit => 2,
    };
    let size = |text: &str| u32::try_from(text.len()).map_err(io::Error::other);
    let RowKey { text, raw: written, alternatives: others } = &entry.key;
    let written = written.as_deref().unwrap_or_default();
    let mut head = Vec::with_capacity(FIXED_FIELDS_BYTES);
    head.extend(entry.number.to_le_bytes());
    head.extend(entry.line.to_le_bytes());
    head.extend(entry.export_index.to_le_bytes());
    head.extend(entry.day.to_le_bytes());
    head.extend(entry.account_index.to_le_bytes());
    head.extend(entry.contra_rule_index.to_le_bytes());
    head.extend(entry.code.to_le_bytes());
    head.extend([side, u8::from(entry.balance.is_some())]);
    head.extend(entry.amount.to_le_bytes());
    head.extend(entry.fee.to_le_bytes());
    head.extend(entry.balance.unwrap_or_default().to_le_bytes());
    head.extend(entry.user_data.0.to_le_bytes());
    head.extend(entry.user_data.1.to_le_bytes());
    head.extend(entry.user_data.2.to_le_bytes());
    head.extend(size(text)?.to_le_bytes());
    head.extend(size(written)?.to_le_bytes());
    head.extend(size(others)?.to_le_bytes());
    debug_assert_eq!(head.len(), FIXED_FIELDS_BYTES);
    file.write_all(&head)?;
    file.write_all(text.as_bytes())?;
    file.write_all(written.as_bytes())?;
    file.write_all(others.as_bytes())
}

fn read(file: &mut impl Read) -> io::Result<Option<ImportRow>> {
    let mut head = [0; FIXED_FIELDS_BYTES];
    if file.read(&mut head[..1])? == 0 {
        return Ok(None);
    }
    file.read_exact(&mut head[1..])?;
    let mut rest = &head[..];
    let entry = ImportRow {
        number: u64::from_le_bytes(take_bytes(&mut rest)?),
        line: u64::from_le_bytes(take_bytes(&mut rest)?),
        export_index: u32::from_le_bytes(take_bytes(&mut rest)?),
        day: u32::from_le_bytes(take_bytes(&mut rest)?),
        account_index: u32::from_le_bytes(take_bytes(&mut rest)?),
        contra_rule_index: u32::from_le_bytes(take_bytes(&mut rest)?),
        code: u16::from_le_bytes(take_bytes(&mut rest)?),
        side: DirectionIndicator::Signed,
        balance: None,
        amount: 0,
        fee: 0,
        user_data: (0, 0, 0),
        key: "".into(),
    };
    let [side, has_balance] = take_bytes(&mut rest)?;
    let (amount, fee) =
        (i128::from_le_bytes(take_bytes(&mut rest)?), i128::from_le_bytes(take_bytes(&mut rest)?));
    let balance = i128::from_le_bytes(take_bytes(&mut rest)?);
    let user_data = (
        u128::from_le_bytes(take_bytes(&mut rest)?),
        u64::from_le_bytes(take_bytes(&mut rest)?),
        u32::from_le_bytes(take_bytes(&mut rest)?),
    );
    let (text, written) =
        (u32::from_le_bytes(take_bytes(&mut rest)?), u32::from_le_bytes(take_bytes(&mut rest)?));
    let others = u32::from_le_bytes(take_bytes(&mut rest)?);
    let text = read_text(file, text)?;
    let written = if written > 0 { Some(read_text(file, written)?) } else { None };
    let others = read_text(file, others)?;
    let side = match side {
        1 => DirectionIndicator::Credit,
        2 => DirectionIndicator::Debit,
        _ => DirectionIndicator::Signed,
    };
    let balance = (has_balance == 1).then_some(balance);
    Ok(Some(ImportRow {
        side,
        balance,
        amount,
        fee,
        user_data,
        key: RowKey { text, raw: written, alternatives: others },
        ..entry
    }))
}

fn read_text(file: &mut impl Read, length: u32) -> io::Result<Box<str>> {
    let mut text = String::new();
    file.take(u64::from(length)).read_to_string(&mut text)?;
    Ok(text.into())
}

fn take_bytes<const N: usize>(bytes: &mut &[u8]) -> io::Result<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk().ok_or(io::ErrorKind::UnexpectedEof)?;
    *bytes = rest;
    Ok(*taken)
}

#[cfg(test)]
mod tests {
    use super::*;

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
