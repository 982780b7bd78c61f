//! Waits for the disk between two runs: one that begins while the other program's files are still written back is half as fast.

use std::time::Duration;

/// The disk has settled when the machine writes less than this within a look.
const IDLE_KIB: u64 = 1 << 10;
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// On a machine that never comes to rest, a run begins after so many looks.
const POLLS_MAX: u32 = 30;

/// What the machine has written to its disks since it was started.
fn written_kib() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/vmstat").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("pgpgout "))?.parse().ok()
}

/// Has all that waits written, and comes back when nothing more is.
pub(crate) fn wait_until_idle() {
    rustix::fs::sync();
    for _poll in 0..POLLS_MAX {
        let before = written_kib();
        std::thread::sleep(POLL_INTERVAL);
        if before.zip(written_kib()).is_none_or(|(before, now)| now - before < IDLE_KIB) {
            return;
        }
    }
    eprintln!("the disk does not come to rest: others write to it, and the figures will show that");
}
