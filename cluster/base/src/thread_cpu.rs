//! Measures the calling thread's CPU time, so that background work can pause in proportion to it. Elapsed time is
//! useless for that under a CPU quota, because it includes the time for which the kernel suspended the thread.

use rustix::time::{ClockId, clock_gettime};
use std::cell::Cell;
use std::marker::PhantomData;
use std::time::Duration;

/// A stopwatch for the CPU time of the thread that started it.
pub struct ThreadCpuStopwatch {
    lap_started_at: Cell<Duration>,
    _not_send: PhantomData<*const ()>,
}

impl ThreadCpuStopwatch {
    /// Starts measuring on the current thread.
    pub fn start() -> Self {
        Self { lap_started_at: Cell::new(thread_cpu_time()), _not_send: PhantomData }
    }

    /// Returns the CPU time since the start or the previous call.
    pub fn lap(&self) -> Duration {
        let now = thread_cpu_time();
        now.saturating_sub(self.lap_started_at.replace(now))
    }
}

fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}
