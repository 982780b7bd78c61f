//! Rereads a set of files in turn, at a bounded rate however many there are.

/// The bytes to read per round, on average.
const BYTES_PER_ROUND: u64 = 4 << 20;
/// What a smaller file counts for, because each read is a request to the storage.
const FILE_BYTES_MIN: u64 = 32 << 10;

/// The position in a sorted set of files, which may change between rounds.
#[derive(Clone)]
pub(crate) struct RollingScrub<T> {
    next_file: Option<T>,
    /// The bytes read in this round, including those by which earlier rounds exceeded their share.
    bytes_read: u64,
}

impl<T> Default for RollingScrub<T> {
    fn default() -> Self {
        Self { next_file: None, bytes_read: 0 }
    }
}

impl<T: Ord + Clone> RollingScrub<T> {
    /// Runs one round, and returns the first corrupt file. The next round starts with that file. `verify` returns the
    /// size of an intact file.
    pub(crate) fn find_corrupt(&mut self, files: &[T], verify: impl Fn(&T) -> Option<u64>) -> Option<T> {
        self.bytes_read = self.bytes_read.saturating_sub(BYTES_PER_ROUND);
        let (done, due) = files.split_at(files.partition_point(|file| Some(file) < self.next_file.as_ref()));
        for file in due.iter().chain(done) {
            self.next_file = Some(file.clone());
            if self.bytes_read >= BYTES_PER_ROUND {
                break;
            }
            let Some(bytes) = verify(file) else { return Some(file.clone()) };
            self.bytes_read += bytes.max(FILE_BYTES_MIN);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_reach_every_file_and_stay_at_a_corrupt_one() {
        let mut scrub = RollingScrub::default();
        // Two files fit into a round.
        let mut round = |corrupt: u8| {
            scrub.find_corrupt(&[1, 2, 3, 4, 5], |file| (*file != corrupt).then_some(BYTES_PER_ROUND / 2))
        };
        assert_eq!([5, 5, 5, 5, 0, 2].map(&mut round), [None, None, Some(5), Some(5), None, Some(2)]);
    }
}
