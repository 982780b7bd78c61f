//! Throttles a file while other clients are paying: it has fewer commands in flight, and leaves the CPUs
//! and the ledger idle a third of the time.
//!
//! Other traffic is detected when the ledger's command count grows by more than the file's own commands.
//! Without other traffic, a file runs at full speed.

use crate::item::{FileElement, ItemSource, PaymentFileFormat};
use crate::ledger::BatchLimits;
use crate::reason::FileError;
use fen_store::background::lower_priority;
use std::panic::resume_unwind;
use std::time::Duration;
use tokio::time::Instant;

/// How long after another client's payment further payments are expected.
const CONTENTION_WINDOW: Duration = Duration::from_millis(100);
/// In-flight limit while throttled: one command executing and the next one queued.
const THROTTLED_IN_FLIGHT_MAX: usize = 2;
/// Maximum pause between two commands.
const THROTTLE_PAUSE_MAX: Duration = Duration::from_millis(20);
/// Number of file elements read between two pauses.
const FILE_ELEMENTS_BETWEEN_PAUSES: usize = 256;

/// Runs work on a file on a separate low-priority thread, so that payments on the same machine get the CPUs
/// first.
pub fn run_at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let worker = scope.spawn(|| {
            lower_priority();
            work()
        });
        worker.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Throttling state; see the module documentation. Command counts cover all of the ledger's clients.
pub(crate) struct Throttle {
    /// The ledger's command count after the file's last command, and the time it was read.
    ledger_command_count: u64,
    sampled_at: Instant,
    /// When a command from another client was last observed.
    other_client_seen_at: Option<Instant>,
}

impl Throttle {
    pub(crate) fn new(ledger_command_count: u64) -> Self {
        Self { ledger_command_count, sampled_at: Instant::now(), other_client_seen_at: None }
    }

    /// Returns the in-flight limit. Called before a command is sent.
    pub(crate) fn in_flight_max(&mut self, commands: u64, capacity: BatchLimits) -> usize {
        self.observe_command_count(commands);
        if self.is_contended() { THROTTLED_IN_FLIGHT_MAX } else { capacity.commands_in_flight_max }
    }

    /// Called after a command. If there is other traffic, pauses for half the time that the command took.
    pub(crate) fn pause_if_contended(&mut self, commands: impl Fn() -> u64) {
        if self.is_contended() {
            std::thread::sleep((self.sampled_at.elapsed() / 2).min(THROTTLE_PAUSE_MAX));
        }
        (self.ledger_command_count, self.sampled_at) = (commands(), Instant::now());
    }

    fn observe_command_count(&mut self, commands: u64) {
        if commands != self.ledger_command_count {
            self.other_client_seen_at = Some(Instant::now());
        }
    }

    fn is_contended(&self) -> bool {
        self.other_client_seen_at.is_some_and(|seen_at| seen_at.elapsed() < CONTENTION_WINDOW)
    }
}

/// A throttled item source, for reading a file before any of it is sent.
pub(crate) struct ThrottledSource<'a, S> {
    source: S,
    read_command_count: &'a dyn Fn() -> u64,
    throttle: Throttle,
    element_count: usize,
}

impl<'a, S: ItemSource> ThrottledSource<'a, S> {
    pub(crate) fn new(source: S, commands: &'a dyn Fn() -> u64) -> Self {
        Self { source, read_command_count: commands, throttle: Throttle::new(commands()), element_count: 0 }
    }
}

impl<S: ItemSource> ItemSource for ThrottledSource<'_, S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        self.element_count += 1;
        if self.element_count.is_multiple_of(FILE_ELEMENTS_BETWEEN_PAUSES) {
            self.throttle.observe_command_count((self.read_command_count)());
            self.throttle.pause_if_contended(self.read_command_count);
        }
        self.source.next_element()
    }

    fn format(&self) -> PaymentFileFormat {
        self.source.format()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns this thread's nice value. The thread name that precedes it may contain spaces.
    #[cfg(target_os = "linux")]
    fn current_thread_nice_value() -> i32 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        stat.rsplit(')').next().unwrap().split_whitespace().nth(16).unwrap().parse().unwrap()
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn only_the_worker_thread_gets_low_priority() {
        let before = current_thread_nice_value();
        assert_eq!(run_at_low_priority(current_thread_nice_value), before.max(10));
        assert_eq!(current_thread_nice_value(), before);
    }

    #[test]
    fn file_is_throttled_only_under_other_traffic() {
        let capacity = BatchLimits {
            transfers_max: 1,
            loan_events_max: 1,
            linked_transfers_max: 1,
            commands_in_flight_max: 12,
        };
        let (mut command_count, mut throttle) = (7, Throttle::new(7));
        for _ in 0..3 {
            assert_eq!(
                throttle.in_flight_max(command_count, capacity),
                12,
                "the file's own commands do not count as other traffic"
            );
            command_count += 1;
            throttle.pause_if_contended(|| command_count);
        }
        assert_eq!(throttle.in_flight_max(command_count + 1, capacity), THROTTLED_IN_FLIGHT_MAX);
        throttle.other_client_seen_at = Instant::now().checked_sub(CONTENTION_WINDOW);
        throttle.pause_if_contended(|| command_count + 1);
        assert_eq!(throttle.in_flight_max(command_count + 1, capacity), 12, "no other traffic since then");
    }
}
