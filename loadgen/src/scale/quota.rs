//! Limits each node process to the same share of one CPU.
//!
//! The preferred mechanism is a new cgroup per node, directly below this process's own, in the v1 or the v2
//! hierarchy. If none can be created with a CPU controller, a thread pauses each node while it is over its quota.
//!
//! **Invariants.** Nothing is written to an existing cgroup; in particular, no controller is enabled in one.
//! Dropping the quota lifts it and leaves no process paused. The cgroups are removed with the processes.

use super::plan::CpuQuotaMechanism;
use crate::error::{LoadError, LoadResult};
use crate::measure::coarse_process_cpu_time;
use crate::teardown::{self, send_signal};
use fen_cluster::cgroup::{CgroupVersion, own_cpu_cgroup};
use rustix::process::Signal;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The period of a cgroup's quota, in microseconds.
const CGROUP_PERIOD_US: u32 = 100_000;
/// The interval at which the pausing thread reads the nodes' CPU time.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum unused CPU time that a node can accumulate when its quota is enforced by pausing: two ticks of
/// the kernel's process clock.
const CPU_BURST_SECONDS_MAX: f64 = 0.02;

/// Sets a cgroup's quota in microseconds per period, or lifts it.
fn set_cpu_quota(version: CgroupVersion, cgroup: &Path, quota_us: Option<u32>) -> io::Result<()> {
    match (version, quota_us) {
        (CgroupVersion::V1, Some(quota)) => {
            write_cgroup_file(cgroup, "cpu.cfs_period_us", &CGROUP_PERIOD_US.to_string())?;
            write_cgroup_file(cgroup, "cpu.cfs_quota_us", &quota.to_string())
        }
        (CgroupVersion::V1, None) => write_cgroup_file(cgroup, "cpu.cfs_quota_us", "-1"),
        (CgroupVersion::V2, Some(quota)) => {
            write_cgroup_file(cgroup, "cpu.max", &format!("{quota} {CGROUP_PERIOD_US}"))
        }
        (CgroupVersion::V2, None) => write_cgroup_file(cgroup, "cpu.max", "max"),
    }
}

/// Writes to a control file, which must exist.
fn write_cgroup_file(cgroup: &Path, file: &str, value: &str) -> io::Result<()> {
    std::fs::File::options().write(true).open(cgroup.join(file))?.write_all(value.as_bytes())
}

/// A CPU quota that is in force until it is dropped.
#[derive(Default)]
pub(super) struct CpuQuota {
    cgroups: Vec<(CgroupVersion, PathBuf)>,
    /// The thread that pauses nodes that exceed their quota, if cgroups are not used. It ends when the sender
    /// is dropped.
    pausing_thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl CpuQuota {
    /// Limits each of these child processes to `percent` of one CPU.
    pub(super) fn apply(processes: &[u32], percent: u32, mechanism: CpuQuotaMechanism) -> LoadResult<Self> {
        if mechanism == CpuQuotaMechanism::Auto
            && let Ok(quota) = Self::with_cgroups(processes, percent)
        {
            return Ok(quota);
        }
        let ((stop, stopped), processes) = (channel(), processes.to_vec());
        let thread = std::thread::Builder::new()
            .name("cpu-quota".to_owned())
            .spawn(move || pause_processes_over_quota(&processes, f64::from(percent) / 100.0, &stopped))
            .map_err(|error| LoadError::ChildProcess(format!("cannot start a thread: {error}")))?;
        Ok(Self { cgroups: Vec::new(), pausing_thread: Some((stop, thread)) })
    }

    fn with_cgroups(processes: &[u32], percent: u32) -> io::Result<Self> {
        let (version, parent) = own_cpu_cgroup().ok_or(io::ErrorKind::NotFound)?;
        let (mut quota, mut registry) = (Self::default(), teardown::TEARDOWN_REGISTRY.lock());
        for process in processes {
            let cgroup = parent.join(format!("fen-bench-{}-{process}", std::process::id()));
            std::fs::create_dir(&cgroup)?;
            registry.cgroups.push(cgroup.clone());
            quota.cgroups.push((version, cgroup.clone()));
            set_cpu_quota(version, &cgroup, Some(CGROUP_PERIOD_US / 100 * percent))?;
            write_cgroup_file(&cgroup, "cgroup.procs", &process.to_string())?;
        }
        Ok(quota)
    }

    /// Returns the name of the mechanism in use.
    pub(super) fn mechanism_name(&self) -> &'static str {
        match self.cgroups.first() {
            Some((CgroupVersion::V1, _)) => "cgroup v1",
            Some((CgroupVersion::V2, _)) => "cgroup v2",
            None => "pausing",
        }
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        for (version, cgroup) in &self.cgroups {
            // If this fails, the node stays slow until it is killed.
            let _lifted = set_cpu_quota(*version, cgroup, None);
        }
        if let Some((stop, thread)) = self.pausing_thread.take() {
            drop(stop);
            let _joined = thread.join();
        }
    }
}

/// A token bucket of CPU seconds for one process.
struct CpuBudget {
    pid: u32,
    cpu_time_used: Duration,
    available_cpu_seconds: f64,
    is_paused: bool,
}

/// Pauses each process while it has used more than `share` of a CPU, until the channel is closed.
fn pause_processes_over_quota(processes: &[u32], share: f64, stopped: &Receiver<()>) {
    let budget = |&pid| CpuBudget {
        pid,
        cpu_time_used: coarse_process_cpu_time(pid),
        available_cpu_seconds: 0.0,
        is_paused: false,
    };
    let mut budgets: Vec<CpuBudget> = processes.iter().map(budget).collect();
    let mut polled = Instant::now();
    while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let now = Instant::now();
        let earned = (now - std::mem::replace(&mut polled, now)).as_secs_f64() * share;
        for budget in &mut budgets {
            let used = coarse_process_cpu_time(budget.pid);
            let spent = used.saturating_sub(std::mem::replace(&mut budget.cpu_time_used, used)).as_secs_f64();
            budget.available_cpu_seconds =
                (budget.available_cpu_seconds + earned - spent).min(CPU_BURST_SECONDS_MAX);
            if budget.is_paused != (budget.available_cpu_seconds < 0.0) {
                budget.is_paused = !budget.is_paused;
                send_signal(budget.pid, if budget.is_paused { Signal::STOP } else { Signal::CONT });
            }
        }
    }
    for pid in processes {
        send_signal(*pid, Signal::CONT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_quota_fails_without_a_cgroup_cpu_controller() {
        let cgroup = tempfile::tempdir().unwrap();
        assert!(set_cpu_quota(CgroupVersion::V2, cgroup.path(), Some(5_000)).is_err());
        std::fs::write(cgroup.path().join("cpu.max"), "").unwrap();
        set_cpu_quota(CgroupVersion::V2, cgroup.path(), Some(5_000)).unwrap();
        assert_eq!(std::fs::read_to_string(cgroup.path().join("cpu.max")).unwrap(), "5000 100000");
    }
}
