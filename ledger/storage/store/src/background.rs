//! Throttling for background work (segments, checkpoints, spare log files, indexes), so that it does not
//! delay the latency-critical path: writing a payment to the log.

use std::time::{Duration, Instant};

/// The maximum size of a background write before it yields. On a 250 MB/s disk this takes one millisecond,
/// which bounds the added latency of a log write.
pub const WRITE_CHUNK_BYTES: usize = 256 << 10;

/// A write that takes longer than this either kept the disk busy or had to wait for it.
const SLOW_WRITE_THRESHOLD: Duration = Duration::from_micros(200);
const WRITE_PAUSE_MAX: Duration = Duration::from_millis(20);

/// The nice value of background threads, which gives them about a tenth of a fully contended CPU.
const BACKGROUND_NICE_VALUE: i32 = 10;

/// Performs a write, then pauses for as long as it took, to leave the disk to other threads. Write throughput
/// is often capped per time interval, and a thread that exhausts the quota stalls all others until the next
/// interval.
pub fn write_throttled<T>(write: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let written = write();
    let elapsed = started.elapsed();
    if elapsed > SLOW_WRITE_THRESHOLD {
        std::thread::sleep(elapsed.min(WRITE_PAUSE_MAX));
    }
    written
}

/// Lowers the calling thread's priority, so that other threads run first when CPUs are contended.
pub fn lower_priority() {
    // On Linux this affects only the calling thread. On other systems it would affect the entire process. A
    // process started at a lower priority keeps it.
    let has_higher_priority =
        || rustix::process::getpriority_process(None).is_ok_and(|nice| nice < BACKGROUND_NICE_VALUE);
    if cfg!(target_os = "linux") && has_higher_priority() {
        let _may_be_forbidden = rustix::process::setpriority_process(None, BACKGROUND_NICE_VALUE);
    }
}
