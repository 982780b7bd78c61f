//! Describes the machine on which a run took place, so that reports can be compared.

use crate::measure::parse_kb_field_as_bytes;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The CPUs, memory, kernel and file system of the machine on which a benchmark ran.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Machine {
    /// The CPU model name.
    #[serde(rename = "processor")]
    pub cpu_model: String,
    /// The number of CPUs available to this process.
    #[serde(rename = "processors")]
    pub cpu_count: u64,
    /// Total memory, in bytes.
    pub memory_bytes: u64,
    /// The kernel release.
    pub kernel: String,
    /// The file system that holds the data.
    pub file_system: String,
}

fn read_file_or_empty(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

impl Machine {
    /// Describes the current machine, with its data stored at the given path.
    pub fn detect(data_dir: &Path) -> Self {
        let cpu_model = read_file_or_empty("/proc/cpuinfo")
            .lines()
            .find(|line| line.starts_with("model name"))
            .and_then(|line| line.split_once(':'))
            .map_or_else(|| std::env::consts::ARCH.to_owned(), |(_, name)| name.trim().to_owned());
        let cpu_count = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            cpu_model,
            cpu_count: u64::try_from(cpu_count).unwrap_or(1),
            memory_bytes: parse_kb_field_as_bytes(&read_file_or_empty("/proc/meminfo"), "MemTotal:"),
            kernel: read_file_or_empty("/proc/sys/kernel/osrelease").trim().to_owned(),
            file_system: file_system(data_dir).to_owned(),
        }
    }
}

/// Returns the name of the file system that contains a path. The magic numbers are from `statfs(2)`.
pub fn file_system(path: &Path) -> &'static str {
    let Ok(stats) = rustix::fs::statfs(path) else { return "unknown" };
    match u64::try_from(stats.f_type).unwrap_or(0) {
        0xef53 => "ext4",
        0x5846_5342 => "xfs",
        0x9123_683e => "btrfs",
        0x2fc1_2fc1 => "zfs",
        0x794c_7630 => "overlay",
        0x6969 => "nfs",
        TMPFS_MAGIC => "tmpfs",
        0x8584_58f6 => "ramfs",
        _ => "unknown",
    }
}

const TMPFS_MAGIC: u64 = 0x0102_1994;

/// Returns whether the path is on an in-memory file system.
pub fn is_on_in_memory_file_system(path: &Path) -> bool {
    matches!(file_system(path), "tmpfs" | "ramfs")
}
