//! Waits for the disk to become idle between runs. A run that starts while the other program's files are
//! still being written back is half as fast.

use std::time::Duration;

/// The disk is idle when the machine writes less than this in one polling interval.
const IDLE_WRITTEN_KIB_MAX: u64 = 1 << 10;
const DISK_IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Number of polls after which a run starts even if the disk is never idle.
const IDLE_POLLS_MAX: u32 = 60;

/// Returns the amount that the machine has written to its disks since boot.
fn written_kib() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/vmstat").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("pgpgout "))?.parse().ok()
}

/// Flushes all pending writes and returns once the disk is idle.
pub(crate) fn wait_until_idle() {
    rustix::fs::sync();
    for _poll in 0..IDLE_POLLS_MAX {
        let before = written_kib();
        std::thread::sleep(DISK_IDLE_POLL_INTERVAL);
        if before.zip(written_kib()).is_none_or(|(before, now)| now - before < IDLE_WRITTEN_KIB_MAX) {
            return;
        }
    }
    eprintln!("the disk is not idle: other processes are writing to it, which will affect the results");
}
