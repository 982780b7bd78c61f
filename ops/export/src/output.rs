//! Standard output, whose reader may go away when he has seen enough: `fen export | head`.
//!
//! That is no fault. Writing fails then as it always does, which ends the command; [`reader_has_gone`] tells the caller, who reports how it ended.

use std::io::{self, StdoutLock, Write};
use std::sync::atomic::{AtomicBool, Ordering};

static PIPE_CLOSED: AtomicBool = AtomicBool::new(false);

/// Whether standard output could not be written as nobody reads it any more.
pub fn is_pipe_closed() -> bool {
    PIPE_CLOSED.load(Ordering::Relaxed)
}

/// Standard output; see the module.
#[derive(Debug)]
pub struct Output(StdoutLock<'static>);

/// Standard output, for one writer at a time.
pub fn output() -> Output {
    Output(io::stdout().lock())
}

fn detect_broken_pipe<T>(result: io::Result<T>) -> io::Result<T> {
    if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe) {
        PIPE_CLOSED.store(true, Ordering::Relaxed);
    }
    result
}

impl Write for Output {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        detect_broken_pipe(self.0.write(buffer))
    }

    fn flush(&mut self) -> io::Result<()> {
        detect_broken_pipe(self.0.flush())
    }
}
