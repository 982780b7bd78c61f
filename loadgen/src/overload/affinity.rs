//! Gives the load generator and the nodes separate CPUs.
//!
//! Sending three times as much takes three times the CPU time. On shared CPUs, the generator would take that from the
//! nodes, and the benchmark would measure the generator. Needs Linux, `taskset` and at least two CPUs.

use std::process::{Command, Stdio};

/// One in this many CPUs is reserved for the load generator, which always gets at least one.
const LOAD_GENERATOR_CPU_ONE_IN: usize = 4;

/// Restricts this process to the generator's CPUs until it is dropped.
pub(super) struct CpuAffinityGuard {
    original_cpus: Vec<u32>,
}

impl CpuAffinityGuard {
    /// Divides this process's CPUs between itself and the node processes. Returns `None` if that is not possible.
    pub(super) fn divide_cpus_with_nodes(nodes: &[u32]) -> Option<Self> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        let original_cpus =
            parse_cpu_list(status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?)?;
        if original_cpus.len() < 2 {
            return None;
        }
        let separate = Self { original_cpus };
        let (generator, others) = separate
            .original_cpus
            .split_at((separate.original_cpus.len() / LOAD_GENERATOR_CPU_ONE_IN).max(1));
        let is_assigned =
            pin_to_cpus(std::process::id(), generator) && nodes.iter().all(|node| pin_to_cpus(*node, others));
        is_assigned.then_some(separate)
    }
}

impl Drop for CpuAffinityGuard {
    fn drop(&mut self) {
        pin_to_cpus(std::process::id(), &self.original_cpus);
    }
}

/// Parses the kernel's list format, such as `0-3,8`.
fn parse_cpu_list(list: &str) -> Option<Vec<u32>> {
    let mut cpus = Vec::new();
    for range in list.trim().split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        cpus.extend(first.parse::<u32>().ok()?..=last.parse().ok()?);
    }
    Some(cpus)
}

/// Restricts all threads of a process to these CPUs, and returns whether that succeeded.
fn pin_to_cpus(process: u32, cpus: &[u32]) -> bool {
    let list = cpus.iter().map(u32::to_string).collect::<Vec<_>>().join(",");
    let mut taskset = Command::new("taskset");
    taskset.args(["--all-tasks", "--pid", "--cpu-list", &list, &process.to_string()]);
    taskset.stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_lists_have_ranges_and_single_cpus() {
        assert_eq!(parse_cpu_list("\t0-2,8,10-11"), Some(vec![0, 1, 2, 8, 10, 11]));
        assert_eq!(parse_cpu_list("0-"), None);
    }
}
