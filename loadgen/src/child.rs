//! A child process of the benchmark, which reads its task as JSON from standard input and reports line by line.

use crate::error::{LoadError, LoadResult};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{BufRead as _, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// In a child process, reads the task that [`ChildProcess::start`] sent.
pub(crate) fn read_task<T: DeserializeOwned>() -> LoadResult<T> {
    serde_json::from_reader(std::io::stdin())
        .map_err(|error| LoadError::ChildProcess(format!("invalid task: {error}")))
}

/// A child process that is killed on drop.
pub(crate) struct ChildProcess {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl ChildProcess {
    /// Starts a hidden subcommand of `fen bench`, and sends it a task.
    pub(crate) fn start(program: &Path, subcommand: &str, task: &impl Serialize) -> LoadResult<Self> {
        let error = |error| LoadError::ChildProcess(format!("cannot start a child process: {error}"));
        let mut command = Command::new(program);
        command.args(["bench", subcommand]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().map_err(error)?;
        let (stdin, stdout) = child.stdin.take().zip(child.stdout.take()).expect("both streams are piped");
        let process = Self { child, output: BufReader::new(stdout).lines() };
        serde_json::to_writer(stdin, task).map_err(std::io::Error::from).map_err(error)?;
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
