//! Divides read-only work on many loans among threads.

use core::ops::Range;
use std::num::NonZero;
use std::panic::resume_unwind;
use std::thread;

const THREADS_MAX: usize = 8;

/// The fewest loans whose folds are worth a thread.
pub(crate) const FOLDS_PER_THREAD_MIN: usize = 256;

/// Calls `work` for consecutive parts of a range, each of at least `part_len_min`, and returns the results in order.
pub(crate) fn map_parts<R: Send>(
    range: Range<usize>,
    part_len_min: usize,
    work: impl Fn(Range<usize>) -> R + Sync,
) -> Vec<R> {
    if range.len() <= part_len_min {
        return vec![work(range)];
    }
    let thread_count = thread::available_parallelism().map_or(1, NonZero::get).min(THREADS_MAX);
    let (len, end, work) = (range.len().div_ceil(thread_count).max(part_len_min), range.end, &work);
    thread::scope(|scope| {
        let spawn = |first: usize| scope.spawn(move || work(first..end.min(first.saturating_add(len))));
        let workers: Vec<_> = range.step_by(len).map(spawn).collect();
        workers.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}
