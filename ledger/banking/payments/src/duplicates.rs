//! Finds duplicates among any number of hashes in bounded memory. Sorted runs are written to an anonymous
//! temporary file and merged at the end.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use zerocopy::IntoBytes as _;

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
    spilled_run_count: usize,
}

impl DuplicateDetector {
    pub(crate) fn push(&mut self, hash: u64) -> io::Result<()> {
        self.buffered_hashes.push(hash);
        if self.buffered_hashes.len() < HASHES_PER_SORTED_RUN {
            return Ok(());
        }
        self.buffered_hashes.sort_unstable();
        let file = match &mut self.spill_file {
            Some(file) => file,
            None => self.spill_file.insert(tempfile::tempfile()?),
        };
        file.write_all(self.buffered_hashes.as_bytes())?;
        self.spilled_run_count += 1;
        self.buffered_hashes.clear();
        Ok(())
    }

    /// Returns the hashes that were pushed more than once.
    pub(crate) fn into_duplicate_hashes(mut self) -> io::Result<HashSet<u64>> {
        self.buffered_hashes.sort_unstable();
        let mut runs: Vec<SortedRun<'_>> = vec![Box::new(self.buffered_hashes.into_iter().map(Ok))];
        if let Some(file) = &self.spill_file {
            runs.extend((0..self.spilled_run_count).map(|run| read_run(file, run)));
        }
        let mut heap = BinaryHeap::new();
        for (number, run) in runs.iter_mut().enumerate() {
            heap.extend(run.next().transpose()?.map(|hash| Reverse((hash, number))));
        }
        let (mut duplicates, mut last) = (HashSet::new(), None);
        while let Some(Reverse((hash, number))) = heap.pop() {
            if last.replace(hash) == Some(hash) {
                duplicates.insert(hash);
            }
            heap.extend(runs[number].next().transpose()?.map(|hash| Reverse((hash, number))));
        }
        Ok(duplicates)
    }
}

type SortedRun<'a> = Box<dyn Iterator<Item = io::Result<u64>> + 'a>;

fn read_run(file: &File, run: usize) -> SortedRun<'_> {
    let mut block = [0_u64; HASHES_PER_READ];
    Box::new((run * HASHES_PER_SORTED_RUN..(run + 1) * HASHES_PER_SORTED_RUN).map(move |index| {
        if index % HASHES_PER_READ == 0 {
            file.read_exact_at(block.as_mut_bytes(), (index * size_of::<u64>()) as u64)?;
        }
        Ok(block[index % HASHES_PER_READ])
    }))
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
