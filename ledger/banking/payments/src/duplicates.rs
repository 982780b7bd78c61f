//! Finds duplicates among any number of hashes in bounded memory. Sorted runs are written to an anonymous
//! temporary file and merged at the end.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;

/// The number of hashes in a run (one megabyte). A payment file with fewer items writes no run to disk.
const HASHES_PER_SORTED_RUN: usize = 1 << 17;

/// The number of hashes read from a run at a time during the merge.
const HASHES_PER_READ: usize = 512;

/// A duplicate detector for hashes, based on an external merge sort.
#[derive(Default)]
pub(crate) struct DuplicateDetector {
    buffered_hashes: Vec<u64>,
    spill_file: Option<File>,
    /// The number of runs in the file. Each has [`HASHES_PER_SORTED_RUN`] hashes.
    spilled_run_count: u64,
}

impl DuplicateDetector {
    pub(crate) fn push(&mut self, hash: u64) -> io::Result<()> {
        self.buffered_hashes.push(hash);
        if self.buffered_hashes.len() < HASHES_PER_SORTED_RUN {
            return Ok(());
        }
        self.buffered_hashes.sort_unstable();
        if self.spill_file.is_none() {
            self.spill_file = Some(tempfile::tempfile()?);
        }
        let Some(file) = &mut self.spill_file else { return Ok(()) };
        let bytes: Vec<u8> = self.buffered_hashes.iter().flat_map(|hash| hash.to_le_bytes()).collect();
        file.write_all(&bytes)?;
        self.spilled_run_count += 1;
        self.buffered_hashes.clear();
        Ok(())
    }

    /// Returns the hashes that were pushed more than once.
    pub(crate) fn into_duplicate_hashes(mut self) -> io::Result<HashSet<u64>> {
        self.buffered_hashes.sort_unstable();
        let in_file = self
            .spill_file
            .iter()
            .flat_map(|file| (0..self.spilled_run_count).map(move |run| SortedRun::from_file(file, run)));
        let mut runs: Vec<SortedRun<'_>> = in_file.collect();
        runs.push(SortedRun {
            file: None,
            buffer: self.buffered_hashes,
            buffer_index: 0,
            offset: 0,
            end_offset: 0,
        });
        let mut heap = BinaryHeap::new();
        for (number, run) in runs.iter_mut().enumerate() {
            heap.extend(run.next()?.map(|hash| Reverse((hash, number))));
        }
        let (mut duplicates, mut last) = (HashSet::new(), None);
        while let Some(Reverse((hash, number))) = heap.pop() {
            if last.replace(hash) == Some(hash) {
                duplicates.insert(hash);
            }
            let run = runs.get_mut(number).map_or(Ok(None), SortedRun::next)?;
            heap.extend(run.map(|hash| Reverse((hash, number))));
        }
        Ok(duplicates)
    }
}

/// A sequential reader of one sorted run.
struct SortedRun<'a> {
    file: Option<&'a File>,
    buffer: Vec<u64>,
    buffer_index: usize,
    /// The byte range of the file that has not been read yet.
    offset: u64,
    end_offset: u64,
}

impl<'a> SortedRun<'a> {
    fn from_file(file: &'a File, run: u64) -> Self {
        let bytes = HASHES_PER_SORTED_RUN as u64 * 8;
        Self {
            file: Some(file),
            buffer: Vec::new(),
            buffer_index: 0,
            offset: run * bytes,
            end_offset: (run + 1) * bytes,
        }
    }

    fn next(&mut self) -> io::Result<Option<u64>> {
        if self.buffer_index == self.buffer.len()
            && let Some(file) = self.file.filter(|_| self.offset < self.end_offset)
        {
            let mut bytes = [0; HASHES_PER_READ * 8];
            file.read_exact_at(&mut bytes, self.offset)?;
            self.offset += bytes.len() as u64;
            self.buffer.clear();
            let words = bytes.chunks_exact(8).map(|word| word.try_into().unwrap_or_default());
            self.buffer.extend(words.map(u64::from_le_bytes));
            self.buffer_index = 0;
        }
        let hash = self.buffer.get(self.buffer_index).copied();
        self.buffer_index += 1;
        Ok(hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_are_found_across_runs() {
        for count in [0, 5, HASHES_PER_SORTED_RUN as u64, 3 * HASHES_PER_SORTED_RUN as u64 + 5] {
            let mut hashes = DuplicateDetector::default();
            // Push each hash once in shuffled order, then repeat a few.
            for number in 0..count {
                hashes.push(number.wrapping_mul(0x9e37_79b9_7f4a_7c15)).unwrap();
            }
            let repeated: HashSet<u64> = [1, count / 2, count.saturating_sub(1)]
                .map(|number| number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
                .into();
            let repeated: HashSet<u64> = repeated.into_iter().filter(|_| count > 1).collect();
            for hash in &repeated {
                hashes.push(*hash).unwrap();
                hashes.push(*hash).unwrap();
            }
            assert_eq!(hashes.into_duplicate_hashes().unwrap(), repeated, "{count}");
        }
    }
}
