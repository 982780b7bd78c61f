//! The trace of one run: a line per notable event, a hash of all events, and named fault and coverage
//! counters.

use crate::rng::splitmix64;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::time::Instant;

/// The trace of one run. Clones share the same state.
#[derive(Clone)]
pub struct RunTrace {
    started_at: Instant,
    shared_trace_data: Arc<Mutex<TraceState>>,
    is_verbose: bool,
}

#[derive(Default)]
struct TraceState {
    trace_hash: u64,
    injected_fault_counts: BTreeMap<String, u64>,
    coverage_counts: BTreeMap<String, u64>,
    failure_messages: Vec<String>,
}

impl RunTrace {
    /// Starts a trace now. If `is_verbose` is set, each line is printed as it is recorded.
    pub fn start(is_verbose: bool) -> Self {
        Self { started_at: Instant::now(), shared_trace_data: Arc::default(), is_verbose }
    }

    fn lock_state(&self) -> MutexGuard<'_, TraceState> {
        self.shared_trace_data.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the virtual milliseconds since the start.
    pub fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Mixes a value into the hash without logging a line.
    pub fn mix_into_hash(&self, number: u64) {
        let now = self.elapsed_ms();
        let mut state = self.lock_state();
        state.trace_hash = splitmix64(state.trace_hash ^ splitmix64(number ^ now.rotate_left(40)));
    }

    /// Logs a line.
    pub fn log(&self, message: &str) {
        self.mix_into_hash(u64::from(crc32c::crc32c(message.as_bytes())));
        if self.is_verbose {
            println!("{:>9.3} s  {message}", self.started_at.elapsed().as_secs_f64());
        }
    }

    /// Records an injected fault.
    pub fn record_fault(&self, kind: &str, message: &str) {
        *self.lock_state().injected_fault_counts.entry(kind.to_owned()).or_default() += 1;
        self.log(&format!("FAULT {kind}: {message}"));
    }

    /// Records that a rare condition was covered.
    pub fn record_coverage(&self, name: &str) {
        *self.lock_state().coverage_counts.entry(name.to_owned()).or_default() += 1;
    }

    /// Records an oracle failure.
    pub fn record_failure(&self, message: &str) {
        self.log(&format!("VIOLATION {message}"));
        self.lock_state().failure_messages.push(message.to_owned());
    }

    /// Returns whether any oracle has failed.
    pub fn has_failed(&self) -> bool {
        !self.lock_state().failure_messages.is_empty()
    }

    /// Returns the first failure, the hash, and the fault and coverage counters.
    pub fn summary(&self) -> (Option<String>, u64, BTreeMap<String, u64>, BTreeMap<String, u64>) {
        let state = self.lock_state();
        (
            state.failure_messages.first().cloned(),
            state.trace_hash,
            state.injected_fault_counts.clone(),
            state.coverage_counts.clone(),
        )
    }
}
