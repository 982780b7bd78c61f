//! The standard `process_*` metrics of the Prometheus client libraries, read from `/proc`. Values that the
//! system does not report are omitted.

use rustix::process::{Resource, getrlimit};
use std::fmt::Write as _;

/// Linux reports times to programs in hundredths of a second, regardless of the kernel's tick rate.
const TICKS_PER_SECOND: u64 = 100;

/// Returns a field of `/proc/self/stat`, numbered as in proc(5). The second, the program name, may contain
/// spaces and parentheses.
fn parse_proc_stat_field(stat: &str, number: usize) -> Option<u64> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(number - 3)?.parse().ok()
}

/// Returns the number that follows a name at the start of a line.
fn parse_number_after_name(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

fn format_ticks_as_seconds(ticks: u64) -> String {
    format!("{}.{:02}", ticks / TICKS_PER_SECOND, ticks % TICKS_PER_SECOND)
}

/// Appends the metrics in the Prometheus text format.
pub(super) fn write_process_metrics(text: &mut String) {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let (stat, status) = (read("/proc/self/stat"), read("/proc/self/status"));
    let cpu = parse_proc_stat_field(&stat, 14)
        .zip(parse_proc_stat_field(&stat, 15))
        .map(|(user, system)| user + system);
    let start = parse_number_after_name(&read("/proc/stat"), "btime ").zip(parse_proc_stat_field(&stat, 22));
    let start = start.map(|(boot, since_boot)| boot * TICKS_PER_SECOND + since_boot);
    let resident = parse_number_after_name(&status, "VmRSS:").map(|kibibytes| kibibytes << 10);
    let open_files = std::fs::read_dir("/proc/self/fd").ok().map(|entries| entries.count() as u64);
    let mut put = |name: &str, kind: &str, help: &str, value: Option<String>| {
        if let Some(value) = value {
            writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}")
                .expect("writing to a String cannot fail");
        }
    };
    put("process_cpu_seconds_total", "counter", "User and system CPU time", cpu.map(format_ticks_as_seconds));
    put(
        "process_start_time_seconds",
        "gauge",
        "Start time since the Unix epoch",
        start.map(format_ticks_as_seconds),
    );
    for (name, help, value) in [
        ("process_resident_memory_bytes", "Resident memory size", resident),
        ("process_virtual_memory_bytes", "Virtual memory size", parse_proc_stat_field(&stat, 23)),
        ("process_threads", "Number of threads", parse_proc_stat_field(&stat, 20)),
        ("process_open_fds", "Number of open file descriptors", open_files),
        ("process_max_fds", "Maximum number of open file descriptors", getrlimit(Resource::Nofile).current),
    ] {
        put(name, "gauge", help, value.map(|value| value.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_fields_are_counted_after_the_program_name() {
        let stat = "7 (fen) x) S 4 5 6 7 8 9 10 11 12 13 1405 15";
        assert_eq!(parse_proc_stat_field(stat, 14).map(format_ticks_as_seconds).as_deref(), Some("14.05"));
        assert_eq!((parse_proc_stat_field(stat, 4), parse_proc_stat_field(stat, 22)), (Some(4), None));
    }
}
