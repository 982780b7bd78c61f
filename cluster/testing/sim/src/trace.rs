//! The trace of one run: a line per notable event, a hash of all events, and named fault and coverage
//! counters.

use crate::rng::splitmix64;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::time::Instant;

/// The trace of one run. Clones share the same state.
#[derive(Clone)]
pub struct RunTrace {
    started: Instant,
    state: Arc<Mutex<TraceState>>,
    verbose: bool,
}

#[derive(Default)]
struct TraceState {
    hash: u64,
    faults: BTreeMap<String, u64>,
    coverage: BTreeMap<String, u64>,
    failures: Vec<String>,
}

impl RunTrace {
    /// Starts a trace now. If `verbose` is set, each line is printed as it is recorded.
    pub fn start(verbose: bool) -> Self {
        Self { started: Instant::now(), state: Arc::default(), verbose }
    }

    fn lock_state(&self) -> MutexGuard<'_, TraceState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the virtual milliseconds since the start.
    pub fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Mixes a value into the hash without logging a line.
    pub fn mix_into_hash(&self, number: u64) {
        let now = self.elapsed_ms();
        let mut state = self.lock_state();
        state.hash = splitmix64(state.hash ^ splitmix64(number ^ now.rotate_left(40)));
    }

    /// Logs a line.
    pub fn log(&self, message: &str) {
        self.mix_into_hash(u64::from(crc32c::crc32c(message.as_bytes())));
        if self.verbose {
            println!("{:>9.3} s  {message}", self.started.elapsed().as_secs_f64());
        }
    }

    /// Records an injected fault.
    pub fn record_fault(&self, kind: &str, message: &str) {
        *self.lock_state().faults.entry(kind.to_owned()).or_default() += 1;
        self.log(&format!("FAULT {kind}: {message}"));
    }

    /// Records that a rare condition was covered.
    pub fn record_coverage(&self, name: &str) {
        *self.lock_state().coverage.entry(name.to_owned()).or_default() += 1;
    }

    /// Records an oracle failure.
    pub fn record_failure(&self, message: &str) {
        self.log(&format!("VIOLATION {message}"));
        self.lock_state().failures.push(message.to_owned());
    }

    /// Returns whether any oracle has failed.
    pub fn has_failed(&self) -> bool {
        !self.lock_state().failures.is_empty()
    }

    /// Returns the first failure, the hash, and the fault and coverage counters.
    pub fn summary(&self) -> (Option<String>, u64, BTreeMap<String, u64>, BTreeMap<String, u64>) {
        let state = self.lock_state();
        (state.failures.first().cloned(), state.hash, state.faults.clone(), state.coverage.clone())
    }
}
