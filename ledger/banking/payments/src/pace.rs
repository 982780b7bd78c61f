//! How a file steps back while others pay: one thread reads it, it has fewer commands under way, and it leaves the processors and
//! the books a third of the time.
//!
//! What others hand over is noticed by what the books count beside the file's own. Alone, a file goes as fast as it can.

use crate::books::Room;
use crate::item::{FilePiece, Format, ItemSource};
use crate::reason::FileFault;
use fen_store::background::step_back;
use std::panic::resume_unwind;
use std::time::Duration;
use tokio::time::Instant;

/// After a payment so lately, another one may follow.
const SHARED_FOR: Duration = Duration::from_millis(100);
/// While others pay: one command is carried out, the next one is on its way.
const SHARED_UNDER_WAY: usize = 2;
/// The longest rest between two commands.
const REST_MAX: Duration = Duration::from_millis(20);
/// So many pieces are read between two rests.
const PIECES: usize = 256;

/// Works on a file where others pay on the same machine: on a thread of its own, which the processors take up when no payment waits for
/// them.
pub fn behind_payments<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| {
            step_back();
            work()
        });
        working.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// See the module's words. The commands are those that the books have had from anybody.
pub(crate) struct RunPace {
    /// What the books had counted after the file's last command, and when that was.
    commands: u64,
    since: Instant,
    /// When somebody else's command was noticed last.
    others_came: Option<Instant>,
}

impl RunPace {
    pub(crate) fn new(commands: u64) -> Self {
        Self { commands, since: Instant::now(), others_came: None }
    }

    /// Before a command is sent: how many may be under way with it.
    pub(crate) fn under_way_max(&mut self, commands: u64, room: Room) -> usize {
        self.notice(commands);
        if self.is_shared() { SHARED_UNDER_WAY } else { room.under_way }
    }

    /// After it: half as long as it took is left to others, if there are any.
    pub(crate) fn rest(&mut self, commands: impl Fn() -> u64) {
        if self.is_shared() {
            std::thread::sleep((self.since.elapsed() / 2).min(REST_MAX));
        }
        (self.commands, self.since) = (commands(), Instant::now());
    }

    fn notice(&mut self, commands: u64) {
        if commands != self.commands {
            self.others_came = Some(Instant::now());
        }
    }

    fn is_shared(&self) -> bool {
        self.others_came.is_some_and(|came| came.elapsed() < SHARED_FOR)
    }
}

/// A file that is read so before anything of it is sent.
pub(crate) struct Paced<'a, S> {
    source: S,
    commands: &'a dyn Fn() -> u64,
    pace: RunPace,
    pieces: usize,
}

impl<'a, S: ItemSource> Paced<'a, S> {
    pub(crate) fn new(source: S, commands: &'a dyn Fn() -> u64) -> Self {
        Self { source, commands, pace: RunPace::new(commands()), pieces: 0 }
    }
}

impl<S: ItemSource> ItemSource for Paced<'_, S> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        self.pieces += 1;
        if self.pieces.is_multiple_of(PIECES) {
            self.pace.notice((self.commands)());
            self.source.share(self.pace.is_shared());
            self.pace.rest(self.commands);
        }
        self.source.next_piece()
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
    fn work_on_a_file_steps_back_and_its_caller_does_not() {
        let before = nice();
        assert_eq!(behind_payments(nice), before.max(10));
        assert_eq!(nice(), before);
    }

    #[test]
    fn a_file_steps_back_while_others_pay_and_only_then() {
        let room = Room { transfers: 1, orders: 1, chain: 1, under_way: 12 };
        let (mut counted, mut pace) = (7, RunPace::new(7));
        for _ in 0..3 {
            assert_eq!(pace.under_way_max(counted, room), 12, "its own commands are no one else's");
            counted += 1;
            pace.rest(|| counted);
        }
        assert_eq!(pace.under_way_max(counted + 1, room), SHARED_UNDER_WAY);
        pace.others_came = Instant::now().checked_sub(SHARED_FOR);
        pace.rest(|| counted + 1);
        assert_eq!(pace.under_way_max(counted + 1, room), 12, "nobody came since");
    }
}
