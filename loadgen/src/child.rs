//! A child process of the benchmark, which reports to it line by line.

use crate::error::{LoadError, LoadResult};
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};

/// A child process that is killed on drop.
pub(crate) struct ChildProcess {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl ChildProcess {
    /// Starts a command with `input` as its standard input.
    pub(crate) fn start(command: &mut Command, input: &str) -> LoadResult<Self> {
        let error = |error| LoadError::ChildProcess(format!("cannot start a child process: {error}"));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(error)?;
        let (mut stdin, stdout) =
            child.stdin.take().zip(child.stdout.take()).expect("both streams are piped");
        let process = Self { child, output: BufReader::new(stdout).lines() };
        stdin.write_all(input.as_bytes()).map_err(error)?;
        Ok(process)
    }

    /// Returns the next line of output, or `None` once the process has exited and all its output has been read.
    pub(crate) fn read_line(&mut self) -> LoadResult<Option<String>> {
        let line = self.output.next().transpose();
        line.map_err(|error| LoadError::ChildProcess(format!("cannot read from a child process: {error}")))
    }

    /// Waits until the process has exited.
    pub(crate) fn wait(&mut self) {
        let _status = self.child.wait();
    }

    /// Kills the process with SIGKILL, unless it has exited already.
    pub(crate) fn kill(&mut self) {
        let _killed = self.child.kill();
        self.wait();
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
