//! A circuit breaker for the reads of old history, so that an unavailable server delays few callers.
//!
//! A failed read has blocked its thread through all its retries. Without a breaker, a starting node would repeat that
//! wait for every segment, and queries would occupy all of a node's blocking threads.
//!
//! **Invariants.** During an outage reads fail without a request, and one thread probes the server until it responds.
//! A rejected read never reports `NotFound`.

use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// The maximum number of concurrent reads: a quarter of a node's blocking threads. It limits the reads that wait for
/// a hung server until the first of them times out.
const READS_IN_FLIGHT_MAX: usize = 128;
/// The delay after a failed probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// See the module documentation. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct CircuitBreaker(Arc<Mutex<BreakerState>>);

#[derive(Default)]
struct BreakerState {
    reads_in_flight: usize,
    /// The message of the error that started the current outage.
    outage_reason: Option<String>,
}

fn lock_state(state: &Mutex<BreakerState>) -> MutexGuard<'_, BreakerState> {
    state.lock()
}

/// Returns whether an error concerns the server. A missing or forbidden object is reported without a delay.
fn is_outage(error: &io::Error) -> bool {
    !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied)
}

impl CircuitBreaker {
    /// Runs a read, unless there is an outage. If the read starts one, `probe` is repeated until the server responds.
    pub(crate) fn run<T>(
        &self,
        read: impl FnOnce() -> io::Result<T>,
        probe: impl Fn() -> io::Result<()> + Send + 'static,
    ) -> io::Result<T> {
        self.admit_read()?;
        let result = read();
        let mut state = lock_state(&self.0);
        state.reads_in_flight -= 1;
        if let Err(error) = &result
            && is_outage(error)
            && state.outage_reason.is_none()
            && self.spawn_prober(probe).is_ok()
        {
            state.outage_reason = Some(error.to_string());
        }
        result
    }

    fn admit_read(&self) -> io::Result<()> {
        let mut state = lock_state(&self.0);
        if let Some(reason) = &state.outage_reason {
            return Err(io::Error::other(format!("the bucket is unavailable: {reason}")));
        }
        if state.reads_in_flight >= READS_IN_FLIGHT_MAX {
            return Err(io::Error::other("too many reads are waiting for the bucket"));
        }
        state.reads_in_flight += 1;
        Ok(())
    }

    /// Starts the thread that ends an outage. It also exits when the breaker is dropped.
    fn spawn_prober(&self, probe: impl Fn() -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let breaker = Arc::downgrade(&self.0);
        let probe_until_available = move || {
            while breaker.strong_count() > 0 && probe().is_err_and(|error| is_outage(&error)) {
                thread::sleep(PROBE_INTERVAL);
            }
            if let Some(state) = breaker.upgrade() {
                lock_state(&state).outage_reason = None;
            }
        };
        thread::Builder::new().name("bucket-probe".to_owned()).spawn(probe_until_available).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    fn read_error_kind(breaker: &CircuitBreaker, kind: io::ErrorKind) -> io::ErrorKind {
        breaker.run::<()>(|| Err(kind.into()), || Ok(())).unwrap_err().kind()
    }

    #[test]
    fn reads_fail_without_a_request_until_a_probe_succeeds() {
        let breaker = CircuitBreaker::default();
        let (server, responses) = mpsc::channel::<()>();
        let probe = move || responses.recv().map_err(io::Error::other);
        breaker.run::<()>(|| Err(io::ErrorKind::TimedOut.into()), probe).unwrap_err();
        assert_eq!(read_error_kind(&breaker, io::ErrorKind::NotFound), io::ErrorKind::Other);
        server.send(()).unwrap();
        while breaker.run(|| Ok(()), || Ok(())).is_err() {
            thread::yield_now();
        }
    }

    #[test]
    fn missing_or_forbidden_object_starts_no_outage() {
        let breaker = CircuitBreaker::default();
        for kind in [io::ErrorKind::NotFound, io::ErrorKind::PermissionDenied, io::ErrorKind::NotFound] {
            assert_eq!(read_error_kind(&breaker, kind), kind);
        }
    }

    /// Starts reads within each other until one is rejected, and returns their number.
    fn count_admitted_reads(breaker: &CircuitBreaker) -> usize {
        breaker.run(|| Ok(count_admitted_reads(breaker) + 1), || Ok(())).unwrap_or(0)
    }

    #[test]
    fn concurrent_reads_are_limited() {
        let breaker = CircuitBreaker::default();
        for _repetition in 0..2 {
            assert_eq!(count_admitted_reads(&breaker), READS_IN_FLIGHT_MAX);
        }
    }
}
