//! What happened in one run: a line for each event of note, a hash of everything, faults and coverage by name.

use crate::rng::mix;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::time::Instant;

/// See the module. Clones are the same story.
#[derive(Clone)]
pub struct Trace {
    started: Instant,
    lock_state: Arc<Mutex<TraceState>>,
    verbose: bool,
}

#[derive(Default)]
struct TraceState {
    hash: u64,
    faults: BTreeMap<String, u64>,
    coverage: BTreeMap<String, u64>,
    failures: Vec<String>,
}

impl Trace {
    /// Begins now; aloud, every line is printed as it happens.
    pub fn start(verbose: bool) -> Self {
        Self { started: Instant::now(), lock_state: Arc::default(), verbose }
    }

    fn lock_state(&self) -> MutexGuard<'_, TraceState> {
        self.lock_state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Virtual milliseconds since the beginning.
    pub fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Part of the hash, not worth a line.
    pub fn mix(&self, number: u64) {
        let now = self.elapsed_ms();
        let mut lock_state = self.lock_state();
        lock_state.hash = mix(lock_state.hash ^ mix(number ^ now.rotate_left(40)));
    }

    /// A line.
    pub fn log(&self, message: &str) {
        self.mix(u64::from(crc32c::crc32c(message.as_bytes())));
        if self.verbose {
            println!("{:>9.3} s  {message}", self.started.elapsed().as_secs_f64());
        }
    }

    /// A fault was done.
    pub fn fault(&self, kind: &str, message: &str) {
        *self.lock_state().faults.entry(kind.to_owned()).or_default() += 1;
        self.log(&format!("FAULT {kind}: {message}"));
    }

    /// Something rare was reached.
    pub fn cover(&self, name: &str) {
        *self.lock_state().coverage.entry(name.to_owned()).or_default() += 1;
    }

    /// An oracle speaks.
    pub fn fail(&self, message: &str) {
        self.log(&format!("WRONG {message}"));
        self.lock_state().failures.push(message.to_owned());
    }

    /// Whether an oracle has spoken.
    pub fn has_failed(&self) -> bool {
        !self.lock_state().failures.is_empty()
    }

    /// The first failure, the hash, faults and marks.
    pub fn summary(&self) -> (Option<String>, u64, BTreeMap<String, u64>, BTreeMap<String, u64>) {
        let lock_state = self.lock_state();
        (lock_state.failures.first().cloned(), lock_state.hash, lock_state.faults.clone(), lock_state.coverage.clone())
    }
}
