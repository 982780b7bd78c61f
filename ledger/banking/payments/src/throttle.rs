//! How a file steps back while others pay: one thread reads it, it has fewer commands under way, and it leaves the processors and
//! the books a third of the time.
//!
//! What others hand over is noticed by what the books count beside the file's own. Alone, a file goes as fast as it can.

use crate::ledger::BatchLimits;
use crate::item::{FileElement, Format, ItemSource};
use crate::reason::FileError;
use fen_store::background::lower_priority;
use std::panic::resume_unwind;
use std::time::Duration;
use tokio::time::Instant;

/// After a payment so lately, another one may follow.
const CONTENTION_WINDOW: Duration = Duration::from_millis(100);
/// While others pay: one command is carried out, the next one is on its way.
const SHARED_IN_FLIGHT_MAX: usize = 2;
/// The longest rest between two commands.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// So many pieces are read between two rests.
const ELEMENTS_PER_PAUSE: usize = 256;

/// Works on a file where others pay on the same machine: on a thread of its own, which the processors take up when no payment waits for
/// them.
pub fn run_at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let worker = scope.spawn(|| {
            lower_priority();
            work()
        });
        worker.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// See the module's words. The commands are those that the books have had from anybody.
pub(crate) struct Throttle {
    /// What the books had counted after the file's last command, and when that was.
    commands: u64,
    since: Instant,
    /// When somebody else's command was noticed last.
    last_other_command: Option<Instant>,
}

impl Throttle {
    pub(crate) fn new(commands: u64) -> Self {
        Self { commands, since: Instant::now(), last_other_command: None }
    }

    /// Before a command is sent: how many may be under way with it.
    pub(crate) fn in_flight_max(&mut self, commands: u64, capacity: BatchLimits) -> usize {
        self.observe(commands);
        if self.is_shared() { SHARED_IN_FLIGHT_MAX } else { capacity.in_flight }
    }

    /// After it: half as long as it took is left to others, if there are any.
    pub(crate) fn pause(&mut self, commands: impl Fn() -> u64) {
        if self.is_shared() {
            std::thread::sleep((self.since.elapsed() / 2).min(PAUSE_MAX));
        }
        (self.commands, self.since) = (commands(), Instant::now());
    }

    fn observe(&mut self, commands: u64) {
        if commands != self.commands {
            self.last_other_command = Some(Instant::now());
        }
    }

    fn is_shared(&self) -> bool {
        self.last_other_command.is_some_and(|seen_at| seen_at.elapsed() < CONTENTION_WINDOW)
    }
}

/// A file that is read so before anything of it is sent.
pub(crate) struct ThrottledSource<'a, S> {
    source: S,
    commands: &'a dyn Fn() -> u64,
    throttle: Throttle,
    element_count: usize,
}

impl<'a, S: ItemSource> ThrottledSource<'a, S> {
    pub(crate) fn new(source: S, commands: &'a dyn Fn() -> u64) -> Self {
        Self { source, commands, throttle: Throttle::new(commands()), element_count: 0 }
    }
}

impl<S: ItemSource> ItemSource for ThrottledSource<'_, S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        self.element_count += 1;
        if self.element_count.is_multiple_of(ELEMENTS_PER_PAUSE) {
            self.throttle.observe((self.commands)());
            self.source.set_shared(self.throttle.is_shared());
            self.throttle.pause(self.commands);
        }
        self.source.next_element()
    }

    fn format(&self) -> Format {
        self.source.format()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How far this thread steps back; the name before it may hold spaces.
    #[cfg(target_os = "linux")]
    fn nice() -> i32 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        stat.rsplit(')').next().unwrap().split_whitespace().nth(16).unwrap().parse().unwrap()
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn only_the_worker_thread_gets_low_priority() {
        let before = nice();
        assert_eq!(run_at_low_priority(nice), before.max(10));
        assert_eq!(nice(), before);
    }

    #[test]
    fn file_is_throttled_only_under_other_traffic() {
        let capacity = BatchLimits { transfers: 1, orders: 1, chain: 1, in_flight: 12 };
        let (mut command_count, mut throttle) = (7, Throttle::new(7));
        for _ in 0..3 {
            assert_eq!(throttle.in_flight_max(command_count, capacity), 12, "its own commands are no one else's");
            command_count += 1;
            throttle.pause(|| command_count);
        }
        assert_eq!(throttle.in_flight_max(command_count + 1, capacity), SHARED_IN_FLIGHT_MAX);
        throttle.last_other_command = Instant::now().checked_sub(CONTENTION_WINDOW);
        throttle.pause(|| command_count + 1);
        assert_eq!(throttle.in_flight_max(command_count + 1, capacity), 12, "nobody came since");
    }
}
