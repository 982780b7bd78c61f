//! Process resource usage as reported by the kernel: memory, CPU and disk.

use fen_cluster::shard::machine::SEALER_THREAD_NAME;
use rustix::time::{ClockId, clock_gettime};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A process is idle while it uses at most this much CPU time and writes at most this much per interval.
const IDLE_CPU_MAX: Duration = Duration::from_millis(20);
const IDLE_WRITTEN_BYTES_MAX: u64 = 1 << 20;
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The maximum delay before a node starts to add a sealed journal segment to its secondary indexes.
pub(crate) const INDEXING_INTERVAL: Duration = Duration::from_millis(2_200);
const BACKGROUND_WORK_TIMEOUT: Duration = Duration::from_mins(2);

fn read_cpu_clock(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// Returns the CPU time of all threads of this process.
pub fn process_cpu() -> Duration {
    read_cpu_clock(ClockId::ProcessCPUTime)
}

/// Returns the CPU time of the current thread.
pub fn thread_cpu() -> Duration {
    read_cpu_clock(ClockId::ThreadCPUTime)
}

/// Resident memory of this process, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ResidentMemory {
    /// The current resident set size (`VmRSS`).
    pub current: u64,
    /// The peak resident set size (`VmHWM`).
    pub peak: u64,
}

/// Reads resident memory from `/proc/self/status`. Returns zeros if the file does not exist.
pub fn read_resident_memory() -> ResidentMemory {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    ResidentMemory {
        current: parse_kb_field_as_bytes(&status, "VmRSS:"),
        peak: parse_kb_field_as_bytes(&status, "VmHWM:"),
    }
}

/// Resets the peak resident memory. Has no effect if the kernel does not support it.
pub fn reset_peak_resident_memory() {
    drop(std::fs::write("/proc/self/clear_refs", "5"));
}

/// Parses a line such as `VmRSS:     1234 kB` and returns its value in bytes.
pub(crate) fn parse_kb_field_as_bytes(text: &str, name: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let value =
        line.and_then(|line| line.split_whitespace().next()).and_then(|field| field.parse::<u64>().ok());
    value.unwrap_or(0) * 1_024
}

/// Returns the bytes sent over the loopback interface by all processes since boot, or `None` if the kernel
/// does not report it.
pub fn loopback_bytes_sent() -> Option<u64> {
    bytes_sent_by_interface(&std::fs::read_to_string("/proc/net/dev").ok()?, "lo")
}

/// Returns the bytes sent by an interface: the ninth field of its line in `/proc/net/dev`.
fn bytes_sent_by_interface(table: &str, interface: &str) -> Option<u64> {
    let line = table.lines().find_map(|line| line.trim().strip_prefix(interface)?.strip_prefix(':'))?;
    line.split_whitespace().nth(8)?.parse().ok()
}

/// The combined resource usage of a set of processes.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ProcessUsage {
    /// Resident memory, in bytes.
    pub resident_bytes: u64,
    /// The sum of the processes' peak resident memory.
    pub resident_peak_bytes: u64,
    /// CPU time since each process started.
    pub cpu: Duration,
    /// Bytes written to storage since each process started.
    pub bytes_written: u64,
    /// The part of `cpu` used by the background threads that seal journal segments.
    pub sealing_cpu: Duration,
}

impl ProcessUsage {
    /// Returns the combined usage of these processes. A process that has exited counts as zero.
    pub fn read_for_processes(processes: &[u32]) -> Self {
        processes
            .iter()
            .map(|process| Self::read_for_process(*process))
            .fold(Self::default(), Self::combined_with)
    }

    fn combined_with(self, other: Self) -> Self {
        Self {
            resident_bytes: self.resident_bytes + other.resident_bytes,
            resident_peak_bytes: self.resident_peak_bytes + other.resident_peak_bytes,
            cpu: self.cpu + other.cpu,
            bytes_written: self.bytes_written + other.bytes_written,
            sealing_cpu: self.sealing_cpu + other.sealing_cpu,
        }
    }

    fn read_for_process(process: u32) -> Self {
        let text =
            |file: &str| std::fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default();
        let (status, io) = (text("status"), text("io"));
        let written = io.lines().find_map(|line| line.strip_prefix("write_bytes:"));
        Self {
            resident_bytes: parse_kb_field_as_bytes(&status, "VmRSS:"),
            resident_peak_bytes: parse_kb_field_as_bytes(&status, "VmHWM:"),
            cpu: parse_cpu_time(&text("stat")),
            bytes_written: written.and_then(|field| field.trim().parse().ok()).unwrap_or(0),
            sealing_cpu: sealing_cpu(&cpu_by_thread(process)),
        }
    }
}

/// Returns the CPU time of each live thread of a process, by the thread's directory in `/proc`.
pub(crate) fn cpu_by_thread(process: u32) -> BTreeMap<PathBuf, Duration> {
    let tasks = std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let read = |task: std::fs::DirEntry| {
        let schedstat = std::fs::read_to_string(task.path().join("schedstat")).ok()?;
        Some((task.path(), Duration::from_nanos(schedstat.split(' ').next()?.parse().ok()?)))
    };
    tasks.filter_map(read).collect()
}

/// Returns the CPU time of those threads from [`cpu_by_thread`] that seal journal segments.
pub(crate) fn sealing_cpu(threads: &BTreeMap<PathBuf, Duration>) -> Duration {
    let is_sealer = |thread: &Path| {
        std::fs::read_to_string(thread.join("comm")).is_ok_and(|name| name.trim_end() == SEALER_THREAD_NAME)
    };
    threads.iter().filter(|(thread, _)| is_sealer(thread)).map(|(_, cpu)| *cpu).sum()
}

/// Returns the CPU time of a process, in steps of 10 ms, or zero if it has exited.
pub(crate) fn coarse_process_cpu_time(process: u32) -> Duration {
    parse_cpu_time(&std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default())
}

/// Waits until `processes` processes have finished their background work, such as indexing, compaction and
/// checkpoints. `usage` returns their combined usage. Returns the time until the work ended, and the usage then.
///
/// The work has ended once the processes have been nearly idle for longer than their indexing interval and have sealed
/// nothing, because paced sealing looks idle. The wait is bounded, and skipped in a debug build, which is not measured.
pub fn wait_for_background_work(
    processes: u32,
    usage: impl Fn() -> ProcessUsage,
) -> (Duration, ProcessUsage) {
    let started = Instant::now();
    let (mut busy_until, mut previous) = (started, usage());
    let mut settled = previous;
    while !cfg!(debug_assertions)
        && busy_until.elapsed() < INDEXING_INTERVAL
        && started.elapsed() < BACKGROUND_WORK_TIMEOUT
    {
        std::thread::sleep(IDLE_POLL_INTERVAL);
        let now = usage();
        let is_busy = now.cpu.saturating_sub(previous.cpu) > IDLE_CPU_MAX * processes
            || now.bytes_written.saturating_sub(previous.bytes_written) > IDLE_WRITTEN_BYTES_MAX
            || now.sealing_cpu > previous.sealing_cpu;
        if is_busy {
            (busy_until, settled) = (Instant::now(), now);
        }
        previous = now;
    }
    (busy_until - started, settled)
}

/// Parses user and system time from `/proc/N/stat`: fields 14 and 15, in hundredths of a second. The name in
/// field 2 may contain any character, but ends at the last parenthesis.
fn parse_cpu_time(stat: &str) -> Duration {
    let after = stat.rsplit_once(')').map_or("", |(_, after)| after);
    let ticks: u64 =
        after.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * 10)
}

/// Returns the disk usage of a file, or recursively of a directory, in bytes of allocated blocks.
pub fn disk_bytes(path: &Path) -> u64 {
    let Ok(metadata) = std::fs::symlink_metadata(path) else { return 0 };
    let entry_bytes = metadata.blocks() * 512;
    if !metadata.is_dir() {
        return entry_bytes;
    }
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entry_bytes + entries.map(|entry| disk_bytes(&entry.path())).sum::<u64>()
}

/// Converts a count to a float for division. Counts above 2^53 lose low digits, which no report prints.
#[allow(clippy::cast_precision_loss, reason = "reports round to far less precision than f64 has")]
pub fn to_f64(count: u64) -> f64 {
    count as f64
}

/// Returns the ratio, or zero if the divisor is not positive.
pub fn ratio_or_zero(dividend: f64, divisor: f64) -> f64 {
    if divisor > 0.0 { dividend / divisor } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_read_by_process_id() {
        let stat = "7 (a) b) R 1 1 1 0 -1 0 1 0 0 0 150 50 0 0 20 0 1";
        assert_eq!(parse_cpu_time(stat), Duration::from_secs(2));
        assert!(ProcessUsage::read_for_processes(&[std::process::id(), u32::MAX]).resident_bytes > 100_000);
    }

    #[test]
    fn bytes_sent_are_parsed_from_proc_net_dev() {
        let table = "Inter-| Receive | Transmit\n  lo: 1 2 3 4 5 6 7 8 9 10\nlo2:1 2 3 4 5 6 7 8 7 10\n";
        assert_eq!(
            (
                bytes_sent_by_interface(table, "lo"),
                bytes_sent_by_interface(table, "lo2"),
                bytes_sent_by_interface(table, "eth0")
            ),
            (Some(9), Some(7), None)
        );
    }

    #[test]
    fn usage_is_read_from_the_kernel() {
        let mut sum = 0u64;
        for number in 0..3_000_000u64 {
            sum = std::hint::black_box(sum ^ number);
        }
        assert!(process_cpu() >= thread_cpu() && thread_cpu() > Duration::ZERO, "{sum}");
        let memory = read_resident_memory();
        assert!(
            memory.peak >= memory.current && memory.current > 100_000,
            "from a single reading, since other tests allocate memory concurrently"
        );
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("a"), vec![1; 100_000]).unwrap();
        assert!(disk_bytes(directory.path()) >= 100_000);
    }
}
