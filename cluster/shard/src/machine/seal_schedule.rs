//! Decides when and on which thread a chunk is sealed.
//!
//! Sealing takes tens of milliseconds of CPU time and several MiB of buffers. A chunk that filled slowly may be delayed
//! by three quarters of its fill time, which is used in one of two ways:
//!
//! - **Under a CPU quota**, as in a container, sealing is spread over the delay. A low thread priority does not help
//!   there: a burst uses up the quota, and the kernel then suspends the threads that serve payments too. If the
//!   load rises, pauses are skipped so that sealing keeps pace with the next chunk and needs no burst at the end.
//!   A pause that ends late shows that the process was suspended, so payments are probably waiting. The step is then
//!   postponed until a pause ends on time, and later pauses make up the time. Each is shortened by at most half, because
//!   the process is probably still near its quota. Up to an eighth of the delay may be outstanding before pauses are
//!   skipped, so sealing still ends before the next chunk is full.
//!   A chunk that needs more CPU time than expected continues at twice the speed, for up to a quarter of the delay more.
//!   Shards with equal loads fill their chunks together, so they start at different times.
//! - **Otherwise** the chunk waits for one thread that all shards of the process share. That thread reuses its buffers,
//!   whereas the allocator would fault in and keep a set for each shard's thread.
//!
//! A chunk that filled within a second, or that something waits for, is sealed at once on its shard's own thread.

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded, select};
use fen_book::CHUNK_RECORDS;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// The name of every thread that seals chunks. Benchmarks use it to attribute CPU time.
pub const SEALER_THREAD_NAME: &str = "fen-seal";

/// Chunks that fill faster than this are not delayed.
const DELAYED_FILL_TIME_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(20);
/// The CPU time that a shard's first chunk is expected to take.
pub(super) const TYPICAL_SEAL_CPU_TIME: Duration = Duration::from_millis(50);
/// Sealing that was not postponed should end before the next chunk has this many records.
const NEXT_CHUNK_RECORDS_AT_END: u128 = CHUNK_RECORDS as u128 * 3 / 4;
/// Sealing that exceeds its expected CPU time does not pause once the next chunk has more records than this.
const NEXT_CHUNK_RECORDS_MAX: usize = CHUNK_RECORDS * 7 / 8;
/// Steps beyond the expected CPU time may extend the chunk's delay by the delay divided by this number.
const DELAY_PER_EXTENSION: u32 = 4;
/// The pauses after those steps are divided by this number.
const OVERRUN_SPEEDUP: u32 = 2;
/// A pause that ends this much too late was extended by the CPU quota.
const SUSPENSION_MIN: Duration = Duration::from_millis(3);
/// The pause after a suspension. A suspension ends with the quota's period, which is normally 100 ms, so this one ends in the middle of the next.
const PAUSE_AFTER_SUSPENSION: Duration = Duration::from_millis(50);
/// Steps are postponed by at most the chunk's delay divided by this number.
const DELAY_PER_POSTPONEMENT: u32 = 8;

/// The number of different start times, and the delay divided by the time between them.
const START_TIMES: u32 = 4;
const DELAY_PER_START_INTERVAL: u32 = 32;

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

/// The pauses during the sealing of one chunk. Each is in proportion to the CPU time of the step before it, so that the
/// load is even although the steps differ in size.
pub(super) struct SealingThrottle {
    delay: Duration,
    delay_left: Duration,
    /// The time by which steps were postponed and that shorter pauses have not made up yet.
    postponed: Duration,
    expected_cpu_time: Duration,
    used_cpu_time: Duration,
}

impl SealingThrottle {
    /// Returns pauses that add up to at most `delay`, given the CPU time that the previous chunk took. They extend the
    /// delay only if this chunk takes longer than expected.
    pub(super) fn spread_over(delay: Duration, previous_cpu_time: Duration) -> Self {
        // The margin leaves pauses for the last steps if this chunk takes a little longer.
        let expected_cpu_time = (previous_cpu_time * 9 / 8).max(Duration::from_millis(1));
        Self {
            delay,
            delay_left: delay + delay / DELAY_PER_EXTENSION,
            postponed: Duration::ZERO,
            expected_cpu_time,
            used_cpu_time: Duration::ZERO,
        }
    }

    /// Waits before the first step, which is one of the largest, so that it does not coincide with those of other shards.
    pub(super) fn wait_for_start(&mut self, hurry: &Receiver<()>) {
        static CHUNKS_STARTED: AtomicU32 = AtomicU32::new(0);
        let pause = self.start_pause(CHUNKS_STARTED.fetch_add(1, Ordering::Relaxed));
        self.sleep(pause, hurry);
    }

    /// Returns the pause before this process's chunk with this number. Later pauses make up the time.
    fn start_pause(&mut self, chunks_started: u32) -> Duration {
        let pause = self.delay / DELAY_PER_START_INTERVAL * (chunks_started % START_TIMES);
        self.postponed += pause;
        pause
    }

    /// Returns the CPU time of all steps so far.
    pub(super) fn used_cpu_time(&self) -> Duration {
        self.used_cpu_time
    }

    /// Records a step and returns the pause after it, which is zero if the next chunk fills faster than this one is sealed.
    fn next_pause(&mut self, step_cpu_time: Duration, next_chunk_record_count: usize) -> Duration {
        self.used_cpu_time += step_cpu_time;
        // Postponed steps count as done. Otherwise a steady load would skip the pauses that are to make up the time.
        let postponed = self.postponed.min(self.delay / DELAY_PER_POSTPONEMENT);
        let postponed_cpu_nanos =
            self.expected_cpu_time.as_nanos() * postponed.as_nanos() / self.delay.as_nanos().max(1);
        let is_behind = next_chunk_record_count as u128 * self.expected_cpu_time.as_nanos()
            > NEXT_CHUNK_RECORDS_AT_END * (self.used_cpu_time.as_nanos() + postponed_cpu_nanos);
        if is_behind || next_chunk_record_count > NEXT_CHUNK_RECORDS_MAX {
            return Duration::ZERO;
        }
        let speedup = if self.used_cpu_time > self.expected_cpu_time { OVERRUN_SPEEDUP } else { 1 };
        let share_of_delay = self.delay.mul_f64(step_cpu_time.div_duration_f64(self.expected_cpu_time));
        let pause = (share_of_delay / speedup).min(self.delay_left);
        self.delay_left = self.delay_left.saturating_sub(pause);
        pause
    }

    /// Returns what remains of a pause after up to half of it has made up postponed time.
    fn shorten_pause(&mut self, pause: Duration) -> Duration {
        let made_up = (pause / 2).min(self.postponed);
        self.postponed = self.postponed.saturating_sub(made_up);
        pause.saturating_sub(made_up)
    }

    /// Returns a further pause, if the last one ended this much too late and the step may still be postponed.
    fn postpone_if_suspended(&mut self, lateness: Duration) -> Option<Duration> {
        if lateness < SUSPENSION_MIN || self.postponed >= self.delay / DELAY_PER_POSTPONEMENT {
            return None;
        }
        self.postponed += lateness + PAUSE_AFTER_SUSPENSION;
        Some(PAUSE_AFTER_SUSPENSION)
    }

    /// Pauses after a step. A message on `hurry`, or the loss of its sender, ends all pauses for this chunk.
    pub(super) fn pause(
        &mut self,
        step_cpu_time: Duration,
        hurry: &Receiver<()>,
        next_chunk_record_count: usize,
    ) {
        let has_delay_left = !self.delay_left.is_zero();
        let pause = self.next_pause(step_cpu_time, next_chunk_record_count);
        if has_delay_left {
            let pause = self.shorten_pause(pause);
            self.sleep(pause, hurry);
        }
    }

    fn sleep(&mut self, pause: Duration, hurry: &Receiver<()>) {
        let mut next = Some(pause);
        while let Some(pause) = next {
            let ends_at = Instant::now() + pause;
            if hurry.recv_deadline(ends_at) != Err(RecvTimeoutError::Timeout) {
                self.delay_left = Duration::ZERO;
                return;
            }
            // Without a pause, sealing is behind the next chunk.
            next = if pause.is_zero() { None } else { self.postpone_if_suspended(ends_at.elapsed()) };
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

    /// Returns the pauses after these steps, all in milliseconds, for a delay of 9 s and an expected CPU time of 72 ms.
    fn pauses_ms(steps_ms: &[u64], next_chunk_record_count: usize) -> Vec<u128> {
        let mut throttle = SealingThrottle::spread_over(Duration::from_secs(9), Duration::from_millis(64));
        let pause =
            |ms: &u64| throttle.next_pause(Duration::from_millis(*ms), next_chunk_record_count).as_millis();
        steps_ms.iter().map(pause).collect()
    }

    #[test]
    fn pauses_follow_the_cpu_time_of_each_step_and_add_up_to_the_delay() {
        assert_eq!(pauses_ms(&[9, 36, 18, 9], 0), [1_125, 4_500, 2_250, 1_125]);
    }

    #[test]
    fn steps_beyond_the_expected_cpu_time_are_paced_until_the_extension_is_used_up() {
        assert_eq!(pauses_ms(&[72, 18, 36, 9], 0), [9_000, 1_125, 1_125, 0]);
    }

    #[test]
    fn the_extension_ends_before_the_next_chunk_is_full() {
        assert_eq!(pauses_ms(&[72, 18], NEXT_CHUNK_RECORDS_MAX), [0, 1_125]);
        assert_eq!(pauses_ms(&[72, 18], NEXT_CHUNK_RECORDS_MAX + 1), [0, 0]);
    }

    #[test]
    fn pauses_are_skipped_until_sealing_has_caught_up_with_the_next_chunk() {
        let skipped_pause_count = |eighths| {
            pauses_ms(&[9; 8], CHUNK_RECORDS * eighths / 8).into_iter().take_while(|ms| *ms == 0).count()
        };
        assert_eq!([0, 3, 6, 8].map(skipped_pause_count), [0, 3, 7, 8]);
    }

    #[test]
    fn suspensions_postpone_steps_within_a_limit_and_later_pauses_make_up_the_time() {
        let mut throttle = SealingThrottle::spread_over(Duration::from_secs(2), TYPICAL_SEAL_CPU_TIME);
        let further_pauses =
            [1, 80, 70, 80].map(|ms| throttle.postpone_if_suspended(Duration::from_millis(ms)));
        assert_eq!(further_pauses.map(|pause| pause.is_some()), [false, true, true, false]);
        let shortened = [0, 202, 100, 100, 100, 100]
            .map(|ms| throttle.shorten_pause(Duration::from_millis(ms)).as_millis());
        assert_eq!(shortened, [0, 101, 50, 50, 51, 100]);
    }

    #[test]
    fn postponed_time_skips_no_pause_up_to_an_eighth_of_the_delay() {
        let pause_ms = |postponed_ms, next_chunk_record_count| {
            let mut throttle =
                SealingThrottle::spread_over(Duration::from_secs(9), Duration::from_millis(64));
            throttle.postponed = Duration::from_millis(postponed_ms);
            throttle.next_pause(Duration::from_millis(9), next_chunk_record_count).as_millis()
        };
        let records = CHUNK_RECORDS * 3 / 16;
        assert_eq!(
            [pause_ms(0, records), pause_ms(1_125, records), pause_ms(9_000, records + 1)],
            [0, 1_125, 0]
        );
    }

    #[test]
    fn consecutive_chunks_start_at_different_times_and_make_up_the_wait() {
        let start_and_next_pause_ms = |chunks_started| {
            let mut throttle = SealingThrottle::spread_over(Duration::from_secs(16), TYPICAL_SEAL_CPU_TIME);
            [throttle.start_pause(chunks_started), throttle.shorten_pause(Duration::from_secs(2))]
                .map(|pause| pause.as_millis())
        };
        assert_eq!(
            [0, 1, 3, 4].map(start_and_next_pause_ms),
            [[0, 2_000], [500, 1_500], [1_500, 1_000], [0, 2_000]]
        );
    }

    #[test]
    fn a_request_to_hurry_or_a_shutdown_ends_the_pauses() {
        let (sender, hurry) = bounded(1);
        let has_delay_left_after_a_pause = || {
            let mut throttle = SealingThrottle::spread_over(DELAYED_FILL_TIME_MIN, TYPICAL_SEAL_CPU_TIME);
            throttle.pause(Duration::from_millis(1), &hurry, 0);
            !throttle.delay_left.is_zero()
        };
        assert!(has_delay_left_after_a_pause());
        sender.send(()).unwrap();
        assert!(!has_delay_left_after_a_pause());
        drop(sender);
        assert!(!has_delay_left_after_a_pause());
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
