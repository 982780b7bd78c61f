//! Decides when and on which thread a chunk is sealed.
//!
//! Sealing takes tens of milliseconds of CPU time and several MiB of buffers. A chunk that filled slowly may be delayed
//! by three quarters of its fill time, which is used in one of two ways:
//!
//! - **Under a CPU quota**, as in a container, sealing is spread over the delay. A low thread priority does not help
//!   there: a burst uses up the quota, and the kernel then suspends the threads that serve payments too. If the
//!   load rises, pauses are skipped so that sealing keeps pace with the next chunk and needs no burst at the end.
//! - **Otherwise** the chunk waits for one thread that all shards of the process share. That thread reuses its buffers,
//!   whereas the allocator would fault in and keep a set for each shard's thread.
//!
//! A chunk that filled within a second, or that something waits for, is sealed at once on its shard's own thread.

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded, select};
use fen_book::CHUNK_RECORDS;
use std::sync::LazyLock;
use std::time::Duration;

/// The name of every thread that seals chunks. Benchmarks use it to attribute CPU time.
pub const SEALER_THREAD_NAME: &str = "fen-seal";

/// Chunks that fill faster than this are not delayed.
const DELAYED_FILL_TIME_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(20);
/// The number of pauses for a typical chunk: 32 while it is encoded, and the rest while it is hashed, written and
/// indexed. A larger segment's further writes are not paced.
const PAUSES_PER_CHUNK: u32 = 50;
/// Sealing must advance by one pause for this many records in the next chunk, so that it ends when that is three
/// quarters full.
const NEXT_CHUNK_RECORDS_PER_PAUSE: usize = CHUNK_RECORDS * 3 / 4 / PAUSES_PER_CHUNK as usize;

/// The approximate size of the buffers for sealing one chunk.
const SEAL_BUFFER_BYTES: usize = 16 << 20;

type SealJob = Box<dyn FnOnce() + Send>;

/// Hands a job to the shared thread when it is idle. The thread inherits the low priority of the sealer that starts it.
static SHARED_THREAD: LazyLock<Sender<SealJob>> = LazyLock::new(|| {
    let (sender, jobs) = bounded::<SealJob>(0);
    let thread = std::thread::Builder::new().name(SEALER_THREAD_NAME.to_owned());
    // glibc keeps twice the size of the largest block that was ever freed, and returns the rest of a heap's free end
    // to the kernel. After this untouched block it keeps the buffers, instead of faulting them in for each chunk.
    drop(std::hint::black_box(Vec::<u8>::with_capacity(SEAL_BUFFER_BYTES)));
    // Without the thread, sending fails and each shard uses its own.
    drop(thread.spawn(move || jobs.into_iter().for_each(|job| job())));
    sender
});

/// Returns how long the sealing of a chunk may be delayed, given the time that the chunk took to fill.
pub(super) fn allowed_seal_delay(fill_time: Duration) -> Duration {
    if fill_time < DELAYED_FILL_TIME_MIN { Duration::ZERO } else { (fill_time * 3 / 4).min(DELAY_MAX) }
}

/// Runs `work` on the shared thread and returns its result. Returns `None` if that thread stays busy for `delay` or
/// has panicked, or if `hurry` receives a message or loses its sender first.
pub(super) fn run_on_shared_thread<T: Send + 'static>(
    delay: Duration,
    hurry: &Receiver<()>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (result_sender, result) = bounded(1);
    let job: SealJob = Box::new(move || drop(result_sender.send(work())));
    select! {
        send(SHARED_THREAD, job) -> sent => sent.ok()?,
        recv(hurry) -> _ => return None,
        default(delay) => return None,
    }
    result.recv().ok()
}

/// The pauses during the sealing of one chunk.
pub(super) struct SealingThrottle {
    pause: Duration,
    pauses_left: u32,
}

impl SealingThrottle {
    /// Returns pauses that add up to `delay`.
    pub(super) fn spread_over(delay: Duration) -> Self {
        Self { pause: delay / PAUSES_PER_CHUNK, pauses_left: PAUSES_PER_CHUNK }
    }

    /// Returns the length of the next pause, which is zero if the next chunk fills faster than this one is sealed.
    fn next_pause(&self, next_chunk_record_count: usize) -> Duration {
        let pauses_done = (PAUSES_PER_CHUNK - self.pauses_left) as usize;
        let is_behind = next_chunk_record_count / NEXT_CHUNK_RECORDS_PER_PAUSE > pauses_done;
        if is_behind { Duration::ZERO } else { self.pause }
    }

    /// Pauses once. A message on `hurry`, or the loss of its sender, ends all pauses for this chunk.
    pub(super) fn pause(&mut self, hurry: &Receiver<()>, next_chunk_record_count: usize) {
        if self.pauses_left > 0 {
            let pause = self.next_pause(next_chunk_record_count);
            let is_hurried = hurry.recv_timeout(pause) != Err(RecvTimeoutError::Timeout);
            self.pauses_left = if is_hurried { 0 } else { self.pauses_left - 1 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_is_three_quarters_of_the_fill_time_within_limits() {
        let delay_ms = |fill_ms| allowed_seal_delay(Duration::from_millis(fill_ms)).as_millis();
        assert_eq!([0, 999, 1_000, 10_000, 3_600_000].map(delay_ms), [0, 0, 750, 7_500, 20_000]);
    }

    #[test]
    fn pauses_are_skipped_until_sealing_has_caught_up_with_the_next_chunk() {
        let skipped_pause_count = |next_chunk_record_count| {
            let mut throttle = SealingThrottle::spread_over(DELAY_MAX);
            while throttle.pauses_left > 0 && throttle.next_pause(next_chunk_record_count).is_zero() {
                throttle.pause(&crossbeam_channel::never(), next_chunk_record_count);
            }
            PAUSES_PER_CHUNK - throttle.pauses_left
        };
        let eighths = [0, 3, 6, 8].map(|eighths| skipped_pause_count(CHUNK_RECORDS * eighths / 8));
        assert_eq!(eighths, [0, PAUSES_PER_CHUNK / 2, PAUSES_PER_CHUNK, PAUSES_PER_CHUNK]);
    }

    #[test]
    fn a_request_to_hurry_or_a_shutdown_ends_the_pauses() {
        let (sender, hurry) = bounded(1);
        let pauses_left_after_one = || {
            let mut throttle = SealingThrottle::spread_over(DELAYED_FILL_TIME_MIN);
            throttle.pause(&hurry, 0);
            throttle.pauses_left
        };
        assert_eq!(pauses_left_after_one(), PAUSES_PER_CHUNK - 1);
        sender.send(()).unwrap();
        assert_eq!(pauses_left_after_one(), 0);
        drop(sender);
        assert_eq!(pauses_left_after_one(), 0);
    }

    #[test]
    fn a_blocked_shared_thread_does_not_block_another_shard() {
        const HOUR: Duration = Duration::from_hours(1);
        let (hurry_sender, hurry) = bounded(1);
        let while_blocked = run_on_shared_thread(HOUR, &crossbeam_channel::never(), move || {
            let after_timeout = run_on_shared_thread(Duration::from_millis(1), &hurry, || ());
            hurry_sender.send(()).unwrap();
            [after_timeout, run_on_shared_thread(HOUR, &hurry, || ())]
        });
        assert_eq!(while_blocked, Some([None, None]));
    }
}
