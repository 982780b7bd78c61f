//! Standard output, whose reader may close the pipe early, as in `fen export | head`.
//!
//! That is not an error. The write still fails as usual, which ends the command, and the caller checks
//! [`is_pipe_closed`] to decide how to report it.

use std::io::{self, StdoutLock, Write};
use std::sync::atomic::{AtomicBool, Ordering};

static PIPE_CLOSED: AtomicBool = AtomicBool::new(false);

/// Returns whether a write to standard output failed because the pipe was closed.
pub fn is_pipe_closed() -> bool {
    PIPE_CLOSED.load(Ordering::Relaxed)
}

/// A standard output writer that detects a closed pipe.
#[derive(Debug)]
pub struct StdoutWriter(StdoutLock<'static>);

/// Locks standard output for exclusive use.
pub fn lock_stdout() -> StdoutWriter {
    StdoutWriter(io::stdout().lock())
}

fn detect_broken_pipe<T>(result: io::Result<T>) -> io::Result<T> {
    if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe) {
        PIPE_CLOSED.store(true, Ordering::Relaxed);
    }
    result
}

impl Write for StdoutWriter {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        detect_broken_pipe(self.0.write(buffer))
    }

    fn flush(&mut self) -> io::Result<()> {
        detect_broken_pipe(self.0.flush())
    }
}
