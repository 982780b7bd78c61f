//! Work that nobody waits for (segments, checkpoints, spare log files, indexes) leaves the way free for what somebody does
//! wait for: a payment on its way into the log.

use std::time::{Duration, Instant};

/// The most that it hands to the disk before it lets others have their turn. On a disk of 250 MB/s that is a millisecond, which
/// is what a write of the log then waits.
pub const WRITE_CHUNK_BYTES: usize = 256 << 10;

/// A write that takes longer kept the disk busy, or waited for it.
const PAUSE_THRESHOLD: Duration = Duration::from_micros(200);
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// How far its threads step back: a tenth of a processor that others want all of.
const NICE: i32 = 10;

/// Writes something, then leaves the disk to others for as long as that took. What a machine may write in a moment is often
/// limited, and a thread that uses it up keeps all others waiting until the next.
pub fn write_with_pauses<T>(write: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let written = write();
    let elapsed = started.elapsed();
    if elapsed > PAUSE_THRESHOLD {
        std::thread::sleep(elapsed.min(PAUSE_MAX));
    }
    written
}

/// Lets everybody else's threads go first where processors are short.
pub fn lower_priority() {
    // Of this thread alone, on Linux; elsewhere it would be the whole process's. A program that was started behind others stays there.
    let has_higher_priority = || rustix::process::getpriority_process(None).is_ok_and(|nice| nice < NICE);
    if cfg!(target_os = "linux") && has_higher_priority() {
        let _may_be_forbidden = rustix::process::setpriority_process(None, NICE);
    }
}
