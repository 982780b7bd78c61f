//! The node processes and cgroups of a scale-out run, which must not outlive it.
//!
//! They are registered process-wide, so that both the end of a run and the Ctrl-C handler can remove them.
//!
//! **Invariants.** A registered process is a child that has not been reaped, so its id cannot belong to another
//! process. A registered cgroup was created by this process. At most one scale-out run is active at a time.

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// How long a cgroup may stay busy after its process was killed.
const CGROUP_REMOVE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) static TEARDOWN_REGISTRY: Mutex<TeardownRegistry> =
    Mutex::new(TeardownRegistry { processes: Vec::new(), cgroups: Vec::new() });

/// The node processes to kill and the cgroups to remove when a scale-out run ends or is interrupted.
pub(crate) struct TeardownRegistry {
    pub(crate) processes: Vec<u32>,
    pub(crate) cgroups: Vec<PathBuf>,
}

/// Sends a signal to a child process. The error for a process that has exited is ignored.
pub(crate) fn send_signal(process: u32, signal: Signal) {
    if let Some(process) = i32::try_from(process).ok().and_then(Pid::from_raw) {
        let _exited = kill_process(process, signal);
    }
}

impl TeardownRegistry {
    /// Kills the processes, including paused ones, and removes the cgroups.
    pub(crate) fn kill_processes_and_remove_cgroups(&mut self) {
        for process in self.processes.drain(..) {
            send_signal(process, Signal::KILL);
        }
        let deadline = Instant::now() + CGROUP_REMOVE_TIMEOUT;
        for cgroup in self.cgroups.drain(..) {
            while std::fs::remove_dir(&cgroup).is_err() && cgroup.exists() && Instant::now() < deadline {
                std::thread::sleep(POLL_INTERVAL);
            }
        }
    }
}
